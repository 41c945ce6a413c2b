#!/bin/bash
# Installs bluegreen from the Action's own checkout into a new virtual environment, and leaves the job's Python alone.
# Every package except the user's plugins is pinned by hash in requirements.lock.
set -euo pipefail

if ! "$INPUT_PYTHON" -I -c 'import sys; sys.exit(sys.version_info < (3, 14))'; then
  echo "::error::bluegreen needs Python 3.14 or newer. Add actions/setup-python before this step, or set the input python."
  exit 1
fi

home=$(mktemp -d "$RUNNER_TEMP/bluegreen.XXXXXX")
"$INPUT_PYTHON" -I -m venv "$home"
# In a submodule, uv would find the settings and the workspace sources of the repository around it.
install=("$home/bin/uv" pip install --no-config --no-sources --quiet --python "$home/bin/python")
read -r -a names <<<"cli kubernetes ${INPUT_EXTRAS//[$'\n',]/ }"
(
  cd "$GITHUB_ACTION_PATH"
  sed -n '/^uv==/,/# via/p' requirements.lock >"$home/uv.txt"
  "$home/bin/pip" install --quiet --disable-pip-version-check --require-hashes --requirement "$home/uv.txt"
  "${install[@]}" --require-hashes --constraint requirements.lock --requirement pyproject.toml "${names[@]/#/--extra=}"
  "${install[@]}" --no-deps --build-constraint requirements.lock .
)
if [ -n "$INPUT_PLUGINS" ]; then
  # The constraint stops a plugin from replacing bluegreen with a package of the same name from an index.
  "$home/bin/pip" list --disable-pip-version-check --format=freeze | grep -i '^bluegreen==' >"$home/keep.txt"
  printf '%s\n' "$INPUT_PLUGINS" >"$home/plugins.txt"
  "$home/bin/pip" install --quiet --disable-pip-version-check --constraint "$home/keep.txt" -r "$home/plugins.txt"
fi
echo "bin=$home/bin" >>"$GITHUB_OUTPUT"
