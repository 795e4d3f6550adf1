# Runs every mode of every built-in system under each of its workloads, with seeds that no earlier night had.
name: nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
env:
  RUSTUP_TOOLCHAIN: 1.100.1
jobs:
  campaign:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - uses: Swatinem/rust-cache@v2
      # This build has overflow checks.
      - run: cargo shakedown --version
      - run: .ci/nightly target/debug/shakedown --for 2h --seed-offset "$((GITHUB_RUN_NUMBER * 1000000))" --out target/nightly
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: nightly
          path: target/nightly
          include-hidden-files: true
