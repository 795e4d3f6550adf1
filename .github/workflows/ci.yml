name: ci
on:
  push:
  pull_request:
permissions:
  contents: read
env:
  # The weekly workflow tries newer compilers.
  RUSTUP_TOOLCHAIN: 1.100.1
jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        stages: [tests, lint, packages, main manual browser, surface unsafe, servers, long]
    name: ${{ matrix.stages }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.stages }}
      - uses: mamba-org/setup-micromamba@v2
      - run: bash .ci/run ${{ matrix.stages }}
      - uses: actions/upload-artifact@v4
        if: always() && startsWith(matrix.stages, 'main')
        with:
          name: runs
          path: target/ci-suite
      - uses: actions/upload-artifact@v4
        if: startsWith(matrix.stages, 'main')
        with:
          name: manual
          path: target/manual

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - uses: Swatinem/rust-cache@v2
      - run: cargo check --locked --package shakedown --no-default-features --features command-line
