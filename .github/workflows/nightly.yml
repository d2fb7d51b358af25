# These jobs pass on unchanged code, so a failure means a bug or a new vulnerability.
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
          - sim-scenarios
          - vet-macos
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
      - run: make ${{ matrix.target }}

  # These tests need root on Debian, to install packages and create namespaces.
  kubernetes:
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
      - run: make test-kubernetes
