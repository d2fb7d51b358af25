name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  go:
    strategy:
      fail-fast: false
      matrix:
        target:
          - sim SIM_RUNS=5000
          - sim SIM_RUNS=5000 SIM_MENU=
          - sim-scenarios
          - mutants
          - race-full
          - vulncheck
          - release image
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      # Each day has its own 10,000 seeds.
      - run: make ${{ matrix.target }} SIM_FIRST="$(date -u +%Y%m%d)0000"

  # These tests need root on Debian, to install packages and create namespaces.
  system:
    strategy:
      fail-fast: false
      matrix:
        target: [chaos, test-kubernetes]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
      # The tests mount overlay file systems there, which the container's own overlay cannot hold.
      volumes: [/tmp, /var/cache/tocsin-test]
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make ${{ matrix.target }}
