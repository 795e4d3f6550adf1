//! Tells the harness how it was optimised, so that a slow test can say what would speed it up, and sets how the binary is
//! linked.

fn main() {
    let setting = |name: &str| std::env::var(name).unwrap_or_default();
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=SHAKEDOWN_OPT_LEVEL={}", setting("OPT_LEVEL"));
    // The loader would relocate 26,000 pointers at each start, which takes longer than the check of a small history. The
    // heap, the stack and the C library still have random addresses.
    let has_glibc = setting("CARGO_CFG_TARGET_OS") == "linux" && setting("CARGO_CFG_TARGET_ENV") == "gnu";
    if has_glibc && !setting("CARGO_CFG_TARGET_FEATURE").contains("crt-static") {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
