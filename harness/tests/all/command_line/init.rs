//! `shakedown init` adds to a project, and keeps what is there.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{folder, shakedown, text, trouble};

const PACKAGE: &str = "[package]\nname = \"shop\" # mine\nedition = \"2021\"\n";
const INIT: [&str; 3] = ["init", "--git", "file:///shakedown"];

fn project(files: &[(&str, &str)]) -> tempfile::TempDir {
    let project = folder();
    for (name, content) in files {
        let file = project.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, content).unwrap();
    }
    project
}

fn read(project: &tempfile::TempDir, name: &str) -> String {
    fs::read_to_string(project.path().join(name)).unwrap()
}

fn init(folder: &Path, options: &[&str]) -> String {
    let output = shakedown(folder, &[&INIT, options].concat());
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout).to_owned()
}

#[test]
fn changes_are_shown_and_made_once() {
    let saved_on_windows = format!("\u{feff}{}", PACKAGE.replace('\n', "\r\n"));
    let project = project(&[("Cargo.toml", &saved_on_windows), ("src/lib.rs", "")]);

    let shown = init(project.path(), &["--dry-run"]);
    let entry = r#"+ shakedown = { git = "file:///shakedown", default-features = false, features = ["awaits"] }"#;
    assert!(shown.contains(entry), "{shown}");
    assert_eq!(read(&project, "Cargo.toml"), saved_on_windows);

    init(project.path(), &[]);
    let manifest = read(&project, "Cargo.toml");
    assert!(manifest.starts_with(&saved_on_windows) && manifest.contains("[profile.dev.package]\r\n"), "{manifest}");

    fs::write(project.path().join("tests/shakedown.rs"), "// mine").unwrap();
    assert_eq!(init(project.path(), &[]).matches("keep ").count(), 3);
    assert_eq!([read(&project, "Cargo.toml"), read(&project, "tests/shakedown.rs")], [&*manifest, "// mine"]);
}

#[test]
fn a_workspace_gets_the_profile_and_keeps_its_flags() {
    let project = project(&[
        ("Cargo.toml", "[workspace]\nmembers = [\"shop\"]\n[profile.dev.package.tokio]\nopt-level = 3\n"),
        (".cargo/config.toml", "[target.'cfg(unix)']\nrustflags = \"-g --cfg=tokio_unstable\" # why\n"),
        ("shop/Cargo.toml", &format!("{PACKAGE}autotests = false\n")),
        ("shop/src/lib.rs", ""),
    ]);
    assert!(trouble(project.path(), &INIT).contains("name the directory of the member"));

    init(project.path(), &["shop"]);
    let root = read(&project, "Cargo.toml");
    assert!(root.contains("turmoil = ") && root.contains("opt-level = 3") && !root.contains("tokio = "), "{root}");
    let member = read(&project, "shop/Cargo.toml");
    assert!(member.contains("[[test]]") && !member.contains("profile"), "{member}");
    assert!(read(&project, ".cargo/config.toml").contains("\"-g --cfg=tokio_unstable --cfg rustix_use_libc\" # why"));
}

#[test]
fn a_mistake_in_one_file_changes_none() {
    let project =
        project(&[("Cargo.toml", PACKAGE), ("src/lib.rs", ""), (".cargo/config.toml", "build.rustflags = 1")]);
    assert!(trouble(project.path(), &INIT).contains("rustflags"));
    assert_eq!(read(&project, "Cargo.toml"), PACKAGE);
}

/// A workspace whose member `shop` has its own configuration.
fn member_with(config: &str) -> tempfile::TempDir {
    let workspace = ("Cargo.toml", "[workspace]\nmembers = [\"shop\"]\n");
    project(&[workspace, ("shop/Cargo.toml", PACKAGE), ("shop/src/main.rs", ""), ("shop/.cargo/config.toml", config)])
}

#[test]
fn changes_that_cargo_refuses_are_undone() {
    let project = member_with("build.rustflags = '-Dwarnings'");
    let output = shakedown(&project.path().join("shop"), &INIT);
    assert!(output.status.code() == Some(2) && text(&output.stderr).contains("they were undone"));
    assert_eq!(read(&project, "shop/Cargo.toml"), PACKAGE);
    assert!(!project.path().join(".cargo/config.toml").exists());
}

#[test]
fn flags_without_an_effect_and_a_missing_library_are_named() {
    for (config, warns) in [("target.'cfg(all())'.rustflags = ['-g']", true), ("build.rustflags = ['-g']", false)] {
        let output = shakedown(&member_with(config).path().join("shop"), &INIT);
        let said = text(&output.stderr);
        assert_eq!(said.contains("add `--cfg tokio_unstable --cfg rustix_use_libc` there"), warns, "{said}");
        assert!(said.contains("src/lib.rs"), "{said}");
    }
}

#[test]
fn a_dependency_of_another_platform_is_not_enough() {
    let manifest = format!("{PACKAGE}[target.'cfg(windows)'.dependencies]\ntokio = \"1.2\"\n");
    let project = project(&[("Cargo.toml", &manifest), ("src/lib.rs", "")]);
    init(project.path(), &[]);
    assert_eq!(read(&project, "Cargo.toml").matches("tokio = \"1.2\"").count(), 2);
}

#[test]
fn cargo_still_reads_a_project_with_unusual_settings() {
    let dependencies =
        "[dependencies]\ntokio = { git = 'file:///tokio', optional = true }\n[dev_dependencies]\nrand = '0.9'\n";
    let project = project(&[
        (".cargo/config.toml", "build.rustflags = '-g'"),
        ("shop/Cargo.toml", &format!("{PACKAGE}{dependencies}")),
        ("shop/tests/shakedown/main.rs", ""),
    ]);
    init(project.path(), &["shop"]);

    let output = Command::new("cargo")
        .args(["metadata", "--no-deps"])
        .current_dir(project.path().join("shop"))
        .output()
        .unwrap();
    assert!(text(&output.stdout).contains(r#""name":"rand""#), "{}", text(&output.stderr));
    assert!(read(&project, "shop/.cargo/config.toml").contains("-g --cfg tokio_unstable"));
}

/// Projects with an old lock file. A folder replaces crates.io, and a repository replaces Shakedown.
#[cfg(unix)]
mod old_lock {
    use std::process::Output;

    use super::*;

    const CONFIG: &str = "source.crates-io.replace-with = 'local'\nsource.local.directory = 'crates'\n";
    const LIBRARY: &str = "[package]\nname = 'shakedown'\n[features]\nawaits = []\n[dependencies]\ntokio = '1.1'\n";

    fn publish(root: &Path, name: &str, version: &str) {
        let folder = root.join(format!("crates/{name}-{version}"));
        fs::create_dir_all(folder.join("src")).unwrap();
        fs::write(folder.join("src/lib.rs"), "").unwrap();
        fs::write(folder.join("Cargo.toml"), format!("[package]\nname = '{name}'\nversion = '{version}'\n")).unwrap();
        fs::write(folder.join(".cargo-checksum.json"), r#"{"files":{}}"#).unwrap();
    }

    fn run(root: &Path, folder: &str, program: &str, arguments: &[&str]) -> Output {
        let mut command = Command::new(program);
        command.env("CARGO_HOME", root.join(".cargo")).env("GIT_CONFIG_GLOBAL", "/dev/null");
        command.args(arguments).current_dir(root.join(folder)).output().unwrap()
    }

    fn succeed(root: &Path, folder: &str, program: &str, arguments: &[&str]) {
        let output = run(root, folder, program, arguments);
        assert!(output.status.success(), "{}", text(&output.stderr));
    }

    /// Locks serde and tokio at 1.0.0, publishes 1.1.0 of both, and runs `init` with a library that needs the new tokio.
    fn init_with_tokio(requirement: &str) -> (tempfile::TempDir, Output) {
        let project = project(&[
            (".cargo/config.toml", CONFIG),
            ("library/Cargo.toml", LIBRARY),
            ("library/src/lib.rs", ""),
            ("shop/Cargo.toml", &format!("{PACKAGE}[dependencies]\nserde = '1'\ntokio = '{requirement}'\n")),
            ("shop/src/lib.rs", ""),
        ]);
        let root = project.path();

        for name in ["cpu-time", "serde", "tokio"] {
            publish(root, name, "1.0.0");
        }
        succeed(root, "shop", "cargo", &["update"]);
        publish(root, "serde", "1.1.0");
        publish(root, "tokio", "1.1.0");

        succeed(root, "library", "git", &["init"]);
        succeed(root, "library", "git", &["add", "."]);
        succeed(root, "library", "git", &["-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-m", "a"]);

        let url = format!("file://{}/library", root.display());
        let output = run(root, "shop", env!("CARGO_BIN_EXE_shakedown"), &["init", "--git", &url]);
        (project, output)
    }

    #[test]
    fn only_the_crates_in_conflict_move() {
        let (project, output) = init_with_tokio("1");
        let said = text(&output.stderr);
        assert!(output.status.success() && said.contains("these crates in Cargo.lock: tokio\n"), "{said}");

        assert!(read(&project, "shop/Cargo.lock").contains("name = \"serde\"\nversion = \"1.0.0\""));
        assert!(!read(&project, "shop/Cargo.toml").contains("cpu-time"));
        succeed(project.path(), "shop", "cargo", &["update", "--workspace", "--locked"]);
    }

    #[test]
    fn a_conflict_that_remains_is_undone() {
        let (project, output) = init_with_tokio("=1.0.0");
        let said = text(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains("run `cargo update`"), "{said}");

        assert!(read(&project, "shop/Cargo.toml").ends_with("tokio = '=1.0.0'\n"));
        succeed(project.path(), "shop", "cargo", &["update", "--workspace", "--locked"]);
    }
}
