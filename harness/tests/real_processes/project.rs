//! A temporary directory in which the command runs.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::{Condvar, Mutex};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

/// A short run of the system that `shakedown new` writes.
pub const RUN: &str = "run --system store/store.toml --seed 0 --time 2s --clients 3";

/// The words for a failure that an overload may explain.
pub const WITHDRAWN: &str = "may only have needed more time";

/// Runs mostly wait, but too many at once would miss their deadlines.
const RUNS_PER_CORE: usize = 3;

pub struct Project {
    directory: TempDir,
    pub namespaces: &'static str,
    /// The assumed load, so that the real one does not excuse a failure.
    machine: &'static str,
}

impl Project {
    pub fn empty() -> Project {
        let directory = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o755)).tempdir().unwrap();
        fs::create_dir(directory.path().join("tmp")).unwrap();
        Project { directory, namespaces: "on", machine: "idle" }
    }

    /// A project with the files of `shakedown new`, in real time.
    pub fn new(language: &str) -> Project {
        let project = Project::empty();
        project.expect(&format!("new store --client {language}"), 0, "store/store.toml");
        // Few and long faults leave a busy machine the time for a restart.
        let project = project.edit("store/store.toml", "# fault_ms = 2000", "fault_ms = 1000");
        let project = project.in_real_time("store/store.toml");
        if language != "python" {
            return project;
        }

        // The bugs that tests plant in this server compute with numbers.
        let project = project.edit("store/client.py", r#"["delete", "text"]"#, "[]");

        // A tenth of the operations must succeed. With slow failures they do, however long a restart takes.
        project.edit(
            "store/client.py",
            "return error(code, cause)",
            "import time; time.sleep(0.3); return error(code, cause)",
        )
    }

    pub fn in_real_time(self, system_file: &str) -> Project {
        self.edit(system_file, "\nsimulate = ", "\n# simulate = ")
    }

    /// A project with the files of `harness/trials/findings`.
    pub fn for_findings() -> Project {
        let project = Project::empty();
        for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/findings")).unwrap().flatten() {
            _ = fs::copy(entry.path(), project.path("").join(entry.file_name()));
        }
        project
    }

    pub fn overloaded(self) -> Project {
        Project { machine: "overloaded", ..self }
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    pub fn edit(self, file: &str, old: &str, new: &str) -> Project {
        let text = self.read(file);
        assert!(text.contains(old), "{file} lacks {old}");
        fs::write(self.path(file), text.replacen(old, new, 1)).unwrap();
        self
    }

    pub fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_shakedown"));
        // Probes take longer than the seeds of most tests, so only their own tests have them.
        let arguments = match arguments.strip_prefix("run ") {
            Some(options) if !options.contains("--probes") => format!("run --probes 0 {options}"),
            _ => arguments.to_owned(),
        };
        command.args(arguments.split(' ')).current_dir(self.path("")).env("TMPDIR", self.path("tmp"));
        command.env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR")).env("SHAKEDOWN_NAMESPACES", self.namespaces);
        command.env("SHAKEDOWN_ASSUME_MACHINE", self.machine);
        command
    }

    /// Checks the exit status and a part of the output. Returns the output on one line.
    #[track_caller]
    pub fn expect(&self, arguments: &str, status: i32, part: &str) -> String {
        let output = run_in_turn(&mut self.command(arguments));
        let line = on_one_line(&output);
        assert!(output.status.code() == Some(status) && line.contains(part), "{arguments}: {}\n{line}", output.status);
        line
    }

    /// Checks that the final reads break a claim.
    #[track_caller]
    pub fn expect_loss(&self, arguments: &str, claim: &str) {
        let output = self.expect(arguments, 1, "FAILED");
        assert!(crate::broken_stores::breaks(&self.record(), claim), "{arguments}: {output}");
    }

    /// The record of the latest run.
    pub fn record(&self) -> Value {
        serde_json::from_str(self.read("results/runs/runs.jsonl").lines().last().unwrap()).unwrap()
    }

    /// The directory of the latest run.
    pub fn run(&self) -> String {
        format!("results/runs/{}", self.record()["run"].as_str().unwrap())
    }

    /// The number of processes that work in the project.
    pub fn processes(&self) -> usize {
        let directories =
            fs::read_dir("/proc").unwrap().flatten().flat_map(|entry| fs::read_link(entry.path().join("cwd")));
        directories.filter(|directory| directory.starts_with(self.directory.path())).count()
    }
}

/// Runs a command once, as soon as few enough others run.
pub fn run_in_turn(command: &mut Command) -> Output {
    static RUNNING: Mutex<usize> = Mutex::new(0);
    static ENDED: Condvar = Condvar::new();

    let limit = RUNS_PER_CORE * shakedown_checkers::parallel::cores();
    *ENDED.wait_while(RUNNING.lock().unwrap(), |running| *running >= limit).unwrap() += 1;
    let output = command.output();

    *RUNNING.lock().unwrap() -= 1;
    ENDED.notify_one();
    output.unwrap()
}

pub fn on_one_line(output: &Output) -> String {
    let text = String::from_utf8([&output.stdout[..], &output.stderr].concat()).unwrap();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub fn eventually(holds: impl Fn() -> bool) -> bool {
    (0..600).inspect(|_| std::thread::sleep(Duration::from_millis(100))).any(|_| holds())
}
