name: The search

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: long

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    container: node:26-bookworm
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: |
          .ci/long --list >parts.txt
          parts=$(node -p "JSON.stringify(fs.readFileSync('parts.txt', 'utf8').match(/.+/g))")
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.part }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    # The kubelet needs cgroup v1. The variable names a runner that has it.
    runs-on: ${{ matrix.part == 'kubernetes' && vars.KUBERNETES_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 360
    # The same container as in ci.yml.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size=2g
    env:
      LANG: C.UTF-8
      PART: ${{ matrix.part }}
    steps:
      - uses: actions/checkout@v5
        with:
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
          git config --system --add safe.directory '*'
          apt-get update -q
          apt-get install -y -q --no-install-recommends iproute2
          micromamba create -q -y -p /opt/languages -c conda-forge python=3.15 pip openjdk=25
          echo /opt/languages/bin >>"$GITHUB_PATH"
      - run: .ci/long "$PART"
      # It has each run's seed, and the replay file of each seed that failed.
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: ${{ matrix.part }}
          path: .results
          include-hidden-files: true
          if-no-files-found: ignore
