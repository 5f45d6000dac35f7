name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    # A new runner first installs and builds the third-party programs.
    timeout-minutes: 120
    # .ci/install-clients needs root on Debian 12. Some tests mount disks and create namespaces.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size=2g
    env:
      LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -q
          apt-get install -y -q --no-install-recommends iproute2
          micromamba create -q -y -p /opt/languages -c conda-forge python=3.15 pip openjdk=25
          echo /opt/languages/bin >>"$GITHUB_PATH"
      # A release's tag, or a start by hand, gets all checks for a release.
      - run: ${{ (github.ref_type == 'tag' || github.event_name == 'workflow_dispatch') && '.ci/all' || '.ci/run' }}
