# These jobs look for unknown faults, and can fail on unchanged code. CONTRIBUTING.md says what to do then.
name: Search

on:
  schedule:
    - cron: "17 4 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    strategy:
      fail-fast: false
      matrix:
        target:
          - sim SIM_RUNS=5000
          - sim SIM_RUNS=5000 SIM_MENU=
          - sim-scenarios
          - compare SIM_RUNS=1000
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      # Each day has its own 10,000 seeds.
      - run: make ${{ matrix.target }} SIM_FIRST="$(date -u +%Y%m%d)0000"

  # make test runs each package with one thread, which hides some races.
  threads:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: GOMAXPROCS=4 go test -count=1 -timeout 60m ./...

  # These tests need root on Debian, to install packages and create namespaces.
  chaos:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
      # The tests mount overlay file systems on the first two, which the container's own overlay cannot hold.
      # A container's own /dev lacks the loop devices that the tests create.
      volumes: [/tmp, /var/cache/tocsin-test, "/dev:/dev"]
    steps:
      - uses: actions/checkout@v5
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make chaos
