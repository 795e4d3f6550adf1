# Runs the stages that plain `.ci/run` leaves to `--all`, and tries newer compilers.
name: weekly
on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  weekly:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { rust: 1.100.1, stages: trials clone }
          - { rust: 1.100.1, stages: platforms versions release }
          - { rust: 1.100.1, stages: containers conformance tutorial }
          - { rust: 1.100.1, stages: releases }
          - { rust: stable, stages: clone servers long }
          - { rust: beta, stages: clone servers long }
    runs-on: ubuntu-latest
    timeout-minutes: 180
    env:
      RUSTUP_TOOLCHAIN: ${{ matrix.rust }}
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy --no-self-update
      - uses: mamba-org/setup-micromamba@v2
      - run: bash .ci/run ${{ matrix.stages }}
