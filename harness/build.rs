//! Tells the harness how it was optimised, so that a slow test can say what would speed it up. Also links the binary so
//! that it starts fast, because a short check is mostly the start of the process.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=SHAKEDOWN_OPT_LEVEL={}", setting("OPT_LEVEL"));
    let has_glibc = setting("CARGO_CFG_TARGET_OS") == "linux" && setting("CARGO_CFG_TARGET_ENV") == "gnu";
    let has_64_bits = setting("CARGO_CFG_TARGET_POINTER_WIDTH") == "64";
    let is_static = setting("CARGO_CFG_TARGET_FEATURE").contains("crt-static");
    // GNU ld needs about 15 s for the linker script, which is too long for each debug build.
    let is_wanted = setting("PROFILE") == "release" && !setting("CARGO_FEATURE_COMMAND_LINE").is_empty();
    if !has_glibc || !has_64_bits || is_static || !is_wanted {
        return;
    }
    let out = PathBuf::from(setting("OUT_DIR"));
    let script = out.join("layout.ld");
    fs::write(&script, linker_script()).expect("cargo provides this directory");
    let arguments = [
        // The loader would relocate 26,000 pointers. The heap, the stack and the C library still have random addresses.
        "-no-pie",
        // With its own copy of the unwinder, the binary need not load libgcc_s. GNU ld keeps that library anyway.
        "-Wl,--push-state,--whole-archive,-lgcc_eh,--pop-state",
        // `shakedown_machine` has replacements for these, so the binary need not load libm.
        "-Wl,--wrap=exp,--wrap=hypot,--wrap=log,--wrap=log10,--wrap=pow",
        &format!("-T{}", script.display()),
    ];
    for argument in arguments.into_iter().filter(|argument| is_supported(argument, &out)) {
        println!("cargo::rustc-link-arg-bins={argument}");
    }
}

fn setting(name: &str) -> String {
    std::env::var(name).unwrap_or_default()
}

/// Places the functions of short checks side by side (see `layout/record`), and leaves the constructor of mimalloc to
/// `shakedown_machine::QuickStart`.
fn linker_script() -> String {
    let sections = |function| format!("    .text.{function} .text.unlikely.{function}\n");
    let group = |functions: &'static str| format!("  *(\n{}  )\n", functions.lines().map(sections).collect::<String>());
    let groups: String = include_str!("layout/functions.txt").split("\n\n").map(group).collect();
    format!(
        "SECTIONS {{ .text.check : {{\n{groups}}} }} INSERT BEFORE .text;\n\
         SECTIONS {{ deferred_constructors : {{\n\
           KEEP(*(deferred_constructors)) KEEP(*libmimalloc_sys-*.rlib:*(.init_array .init_array.*))\n\
         }} }} INSERT AFTER .data;\n"
    )
}

/// True if an empty program links with this argument. For example, gold rejects the linker script.
fn is_supported(argument: &str, out: &Path) -> bool {
    let source = out.join("empty.rs");
    fs::write(&source, "fn main() {}").expect("cargo provides this directory");
    let mut rustc = Command::new(setting("RUSTC"));
    rustc.arg(source).arg("--out-dir").arg(out).args(["--target", &setting("TARGET")]);
    rustc.args(setting("CARGO_ENCODED_RUSTFLAGS").split('\x1f').filter(|flag| !flag.is_empty()));
    rustc.args(std::env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    rustc.arg(format!("-Clink-arg={argument}")).output().is_ok_and(|output| output.status.success())
}
