//! One start of a test, up to its end.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;
use std::{fmt, fs};

use shakedown_engine::faults::CLIENTS;
use shakedown_engine::simulation::host::host_context::{FieldValue, current_operation};
use shakedown_results::record::traffic::{TEST_ENDED, TEST_STARTED};
use shakedown_supervisor::REPORTS;
use tokio::time::{Instant, sleep};

use super::{Test, Tester};
use crate::cluster::host::{Failed, LAST_LINES, Running, read_until_end};
use crate::cluster::keeper::protocol::Program;
use crate::definition::test_commands::When;
use crate::driver::assertions;
use crate::output::Tail;

/// An interpreter computes for about as long as this number of steps takes, before it runs the first test.
const STEPS_OF_START: u64 = 4_000;

pub struct Attempt {
    pub seed: u32,
    /// Its position among the hosts of the clients.
    pub host: usize,
    pub end: End,
    pub output: Tail,
    pub has_met_fault: bool,
}

#[derive(PartialEq)]
pub enum End {
    Passed,
    /// With its status, in words.
    Failed(String),
    TimedOut(Duration),
}

/// Continues a sentence about the test.
impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            End::Passed => f.write_str("passed"),
            End::Failed(status) => write!(f, "failed ({status})"),
            End::TimedOut(limit) => write!(f, "did not end within {limit:?}"),
        }
    }
}

impl Tester {
    pub(super) async fn attempt(&self, test: &Test, seed: u32, host: usize) -> Attempt {
        let _alone = if test.command.when == When::Serial { Some(self.turn.write().await) } else { None };
        let _shared = if test.command.when == When::Parallel { Some(self.turn.read().await) } else { None };

        self.starts.update(|starts| starts + 1);
        let number = self.starts.get();
        self.recorder.charge(STEPS_OF_START);
        let reports = self.folder_for_reports(host, number);
        let program = test.program(seed, &reports);

        let began = Instant::now();
        self.announce(test, number, TEST_STARTED, ("seed", seed.to_string()));
        let output = RefCell::<Tail>::default();
        let take = |line: &str| {
            self.log.borrow_mut().push(&format!("{number}| {line}"));
            output.borrow_mut().push(line);
        };

        let limit = Duration::from_millis(test.command.timeout_ms);
        let end = tokio::select! {
            biased;
            end = self.run_to_end(&program, host, take) => end,
            () = self.outwait(limit) => End::TimedOut(limit),
        };
        self.announce(test, number, TEST_ENDED, ("result", end.to_string()));
        test.has_ended.set(true);
        test.has_succeeded.update(|before| before || end == End::Passed);

        if !self.recorder.is_simulated() {
            self.read_reports(&reports, number);
        }

        let has_met_fault = self.recorder.time_since_fault().is_some_and(|time| time < began.elapsed());
        Attempt { seed, host, end, output: output.take(), has_met_fault }
    }

    /// The simulation reads the assertions of all programs by itself.
    fn folder_for_reports(&self, host: usize, start: u32) -> PathBuf {
        if self.recorder.is_simulated() {
            return REPORTS.into();
        }

        let folder = self.hosts[host].1.join(format!("start-{start}"));
        fs::create_dir(&folder).unwrap_or_else(|error| self.recorder.abort(format!("{}: {error}", folder.display())));
        folder
    }

    /// A command that was killed may have left half a line, so each start counts as another process.
    fn read_reports(&self, folder: &Path, start: u32) {
        let files = BTreeSet::from_iter(fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path()));
        for file in &files {
            if file.symlink_metadata().is_ok_and(|facts| facts.is_dir()) {
                self.read_reports(file, start);
                continue;
            }
            match fs::read(file) {
                Ok(lines) => self.recorder.read_assertions(start as i32, &lines, CLIENTS),
                Err(error) => self.recorder.give_up(format!("{}: {error}", file.display())),
            }
        }
    }

    async fn run_to_end(&self, program: &Program, host: usize, take: impl Fn(&str)) -> End {
        let ended = match Rc::clone(&self.hosts[host].0).run(program) {
            Ok(Running { input, output, errors, ended }) => {
                drop(input);
                read_until_end([output, errors], ended, take, |_| LAST_LINES).await
            }
            Err(error) => Err(Failed::Other(error.to_string())),
        };

        match ended {
            Ok(()) => End::Passed,
            Err(Failed::Other(reason)) => {
                self.recorder.abort(format!(
                    "the test `{}` can't run: {reason}{}",
                    program.name(),
                    flaw_of_script(program)
                ));
                End::Failed(reason)
            }
            Err(how) => End::Failed(how.to_string()),
        }
    }

    /// Ends once a command has had this time, and no fault can explain that it still runs.
    async fn outwait(&self, limit: Duration) {
        let began = Instant::now();
        sleep(limit).await;
        while self.recorder.time_since_fault().is_some() && self.recorder.may_explain_silence(began.elapsed()) {
            sleep(limit / 10).await;
        }
    }

    fn announce(&self, test: &Test, number: u32, event: &'static str, (field, text): (&'static str, String)) {
        let recorder = &self.recorder;
        let seconds = recorder.now() as f64 / 1e9;
        self.log.borrow_mut().push(&format!("[shakedown {seconds:.3} s] {number}| {}, {field}: {text}", test.name()));

        let mut fields = vec![("test", FieldValue::Text(test.name())), (field, FieldValue::Text(text))];
        fields.extend(current_operation().map(|index| ("operation", FieldValue::Number(index))));
        recorder.emit(recorder.nodes.len(), event, fields);
    }
}

impl Test {
    fn program(&self, seed: u32, reports: &Path) -> Program {
        let mut program = self.programs[seed as usize % self.programs.len()].clone();
        program.env.insert("SHAKEDOWN_SEED".to_owned(), seed.to_string());
        program.env.insert("ANTITHESIS_OUTPUT_DIR".to_owned(), reports.display().to_string());
        assertions::direct_to(reports, &mut program.env);
        program
    }
}

/// Continues an error. The kernel's own words for these mistakes point elsewhere.
fn flaw_of_script(program: &Program) -> &'static str {
    let text = fs::read_to_string(program.directory.join(&program.words[0])).unwrap_or_default();
    match text.split('\n').next() {
        Some(line) if line.ends_with('\r') => ". Its lines end in CR LF: convert them",
        Some(line) if !line.is_empty() && !line.starts_with("#!") => ". It lacks a first line such as #!/bin/sh",
        _ => "",
    }
}
