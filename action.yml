name: bluegreen
description: Release a manifest blue-green, with a rollback if a gate fails or the job is cancelled. Or lint, promote or undo.

inputs:
  files:
    description: The manifest files or directories, one on each line. `run` and `lint` need them.
  command:
    description: >-
      `run` releases the manifest. `lint` only checks it, and annotates its errors and warnings. `promote` ends a
      release's manual pause. `undo` rolls back.
    default: run
  backend:
    description: "`kubernetes`, or `local` for processes on a self-hosted runner."
    default: kubernetes
  context:
    description: The kubeconfig context. The default is the current context.
  namespace:
    description: The Kubernetes namespace. The default is the namespace of the context.
  state-dir:
    description: The state directory of the local backend.
  name:
    description: The rollout to release, promote or undo. For `run`, the default is all rollouts in the files.
  revision:
    description: The revision that `promote` promotes, such as the output `revision` of an earlier step.
  to-revision:
    description: The ID or number of the revision that `undo` goes back to. The default is the last good one.
  image:
    description: The image to release, instead of the image in the manifest.
  container:
    description: The container that gets `image`, if the pod has several.
  secrets:
    description: A directory of secrets for metrics and hooks, with one file per value, as DIRECTORY/NAME/KEY.
  until:
    description: The point at which the step ends, as for `--until`. The default is `retired` for `run`, else `healthy`.
  timeout:
    description: The maximum time to wait for the release, such as `600` (seconds) or `10m`. The default is no limit.
  abort-on-stop:
    description: If `true`, a timeout or a cancellation aborts a release that is not yet Healthy, but never an undo.
    default: "true"
  rollback-timeout:
    description: The maximum time to wait for the rollback after such an abort, such as `90` (seconds) or `5m`.
  reports:
    description: Report files to write, one on each line. The suffix `.xml`, `.md` or `.html` selects the format.
  strict:
    description: If `true`, `lint` treats warnings as errors.
    default: "false"
  python:
    description: The Python 3.14 or newer that runs bluegreen.
    default: python3
  extras:
    description: More extras of bluegreen to install, such as `aws`, separated by spaces.
  plugins:
    description: Packages with gates, routers or metric providers to install, as the lines of a requirements file.

outputs:
  exit-code:
    description: The exit code of bluegreen. The step fails unless it is 0.
    value: ${{ steps.run.outputs.exit-code }}
  phase:
    description: The phase of the rollout at the end, such as Healthy. Empty if several rollouts were released.
    value: ${{ steps.run.outputs.phase }}
  revision:
    description: The ID of the revision that the step released, promoted or went back to. Empty if there were several.
    value: ${{ steps.run.outputs.revision }}
  stable-revision:
    description: The ID of the stable revision at the end. Empty if there is none, or if several rollouts were released.
    value: ${{ steps.run.outputs.stable-revision }}
  executable:
    description: The path of the installed `bluegreen` command, for later steps of the job.
    value: ${{ steps.install.outputs.bin }}/bluegreen

# Inputs reach the scripts only as environment variables, so that the shell never interprets them.
runs:
  using: composite
  steps:
    - id: install
      name: Install bluegreen
      shell: bash
      env:
        INPUT_PYTHON: ${{ inputs.python }}
        INPUT_EXTRAS: ${{ inputs.extras }}
        INPUT_PLUGINS: ${{ inputs.plugins }}
      run: exec bash "$GITHUB_ACTION_PATH/deploy/action/install.sh"
    - id: run
      name: Run bluegreen
      shell: bash
      env:
        ACTION_BIN: ${{ steps.install.outputs.bin }}
        INPUT_FILES: ${{ inputs.files }}
        INPUT_COMMAND: ${{ inputs.command }}
        INPUT_BACKEND: ${{ inputs.backend }}
        INPUT_CONTEXT: ${{ inputs.context }}
        INPUT_NAMESPACE: ${{ inputs.namespace }}
        INPUT_STATE_DIR: ${{ inputs.state-dir }}
        INPUT_NAME: ${{ inputs.name }}
        INPUT_REVISION: ${{ inputs.revision }}
        INPUT_TO_REVISION: ${{ inputs.to-revision }}
        INPUT_IMAGE: ${{ inputs.image }}
        INPUT_CONTAINER: ${{ inputs.container }}
        INPUT_SECRETS: ${{ inputs.secrets }}
        INPUT_UNTIL: ${{ inputs.until }}
        INPUT_TIMEOUT: ${{ inputs.timeout }}
        INPUT_ABORT_ON_STOP: ${{ inputs.abort-on-stop }}
        INPUT_ROLLBACK_TIMEOUT: ${{ inputs.rollback-timeout }}
        INPUT_REPORTS: ${{ inputs.reports }}
        INPUT_STRICT: ${{ inputs.strict }}
      # The runner sends its cancellation signals only to the step's first process, so the script replaces the shell.
      run: exec "$ACTION_BIN/python" -I "$GITHUB_ACTION_PATH/deploy/action/run.py"
