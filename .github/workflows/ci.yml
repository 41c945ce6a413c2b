name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      area:
        description: Folders of tests/ for make nightly. Leave it empty for all.
        required: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # .ci/debian installs Debian's packages, and the test cluster needs root to create namespaces.
    # The runners have cgroup v2, so the tests on real pods are left out.
    container:
      image: python:3.14-slim-bookworm # Debian 12
      options: --privileged --init
    env:
      NIGHTLY: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - name: Install the build tools
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends bzip2 ca-certificates curl git make procps zstd
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests run a released commit, and are skipped without it
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Cache the test cluster's programs
        uses: actions/cache@v4
        with:
          path: ~/.cache/bluegreen
          key: programs-${{ env.NIGHTLY }}-${{ hashFiles('tests/cluster/go/**', 'tests/cluster/conda.py') }}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run all checks
        if: env.NIGHTLY != 'true'
        run: .ci/run
      - name: Run the nightly tests
        if: env.NIGHTLY == 'true'
        env:
          AREA: ${{ inputs.area }}
        run: make nightly
