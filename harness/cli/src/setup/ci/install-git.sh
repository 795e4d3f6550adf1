root=$PWD/shakedown-ci
# Leaves the checkout, whose rust-toolchain.toml may select an older Rust.
cd /
RUSTFLAGS='--cfg tokio_unstable' cargo install --locked @SOURCE@ shakedown --no-default-features --features command-line --root "$root"
