name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # .ci/install-clients needs root on Debian 12. Some tests mount disks and create namespaces.
    container:
      image: node:20-bookworm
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
          go-version: "1.26.8"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -q
          apt-get install -y -q --no-install-recommends iproute2 python3-dev python3-venv
          npm install --global npm@11
      - run: .ci/run
