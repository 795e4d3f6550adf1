if ! grep -qsx 'name = "shakedown"' harness/Cargo.toml; then
  echo 'error: this workflow lacks the git address of Shakedown: print it again with --git URL' >&2
  exit 2
fi
cargo install --locked --path harness --no-default-features --features command-line --root shakedown-ci
