name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

# Together, the jobs run all that make test-all does, with more seeds.
jobs:
  go:
    strategy:
      fail-fast: false
      matrix:
        target: [test-long, race, sim, lint]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make ${{ matrix.target }}

  # The other jobs use the toolchain that go.mod names.
  newest-go:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
      - run: make test-long

  # These tests need root on Debian, to install packages and create namespaces.
  system:
    runs-on: ubuntu-latest
    timeout-minutes: 45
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
      - run: make test-system
