# The checks of .ci/run. This workflow passes actionlint, but has not run on a hosting service.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

env:
  CARGO_INCREMENTAL: "0"

jobs:
  test:
    runs-on: ubuntu-24.04
    # The tests install Debian packages.
    container:
      image: rust:1.100-bookworm
      # Some tests create network namespaces and set sysctls in them. Chromium needs the shared memory.
      options: --init --privileged --shm-size=1g
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Without micromamba, the test tools are built from source.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: Swatinem/rust-cache@v2
        with:
          cache-on-failure: true
      - uses: actions/cache@v5
        with:
          path: ~/.cache/mcdns/tools
          key: tools-${{ runner.arch }}-${{ hashFiles('tests/tools/**') }}
      - run: cargo test --no-fail-fast
      - run: cargo xtask ci
      - run: cargo xtask test --only macos
