//! Checks that a plan gives the same run again, both in this process and in another one.

use std::fs;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};

use shakedown_checkers::history::write_json_lines;
use shakedown_results::TraceLine;
use shakedown_results::record::trace::MessageLine;
use shakedown_simulator::plan::{Plan, PlanError};

use crate::catalogue::{JudgedRun, Pairing, plan_text};

/// The trace and the history of a run, for comparison with another run of the same plan.
pub struct Recorded {
    trace: Vec<TraceLine>,
    history: Vec<String>,
    /// Empty in a run that was read from its directory.
    messages: Vec<MessageLine>,
    /// Covers everything that happened, including messages that no trace line mentions. Absent in old recordings.
    events_hash: Option<String>,
}

impl Recorded {
    pub fn new(judged: &JudgedRun) -> Recorded {
        let mut history = Vec::new();
        write_json_lines(&judged.execution.history, &mut history).expect("writing to memory cannot fail");
        let history = String::from_utf8_lossy(&history).lines().map(str::to_owned).collect();
        let events_hash = Some(judged.record.events_hash.clone());
        Recorded { trace: judged.trace(), history, messages: judged.messages(), events_hash }
    }

    /// Reads the directory of a run.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn read(folder: &Path) -> io::Result<Recorded> {
        let trace = fs::read_to_string(folder.join("trace.jsonl"))?;
        let trace = trace.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        let history = fs::read_to_string(folder.join("history.jsonl"))?.lines().map(str::to_owned).collect();
        let verdict: serde_json::Value = serde_json::from_slice(&fs::read(folder.join("verdict.json"))?)?;
        let events_hash = verdict["events_hash"].as_str().map(str::to_owned);
        Ok(Recorded { trace, history, messages: Vec::new(), events_hash })
    }

    /// Describes the first difference to another run.
    pub fn differs_from(&self, other: &Recorded) -> Option<String> {
        let traces = [self, other].map(Recorded::reported_lines);
        if let Some(at) = first_difference(&traces[0], &traces[1]) {
            let [one, other] = traces.map(|trace| describe(trace.get(at).copied()));
            return Some(format!("the first difference is in line {} of the trace: first {one}; then {other}", at + 1));
        }
        if let Some(at) = first_difference(&self.history, &other.history) {
            let [one, other] =
                [&self.history, &other.history].map(|lines| lines.get(at).map_or("nothing", String::as_str));
            return Some(format!(
                "the first difference is in line {} of the history: first {one}; then {other}",
                at + 1
            ));
        }
        match (&self.events_hash, &other.events_hash) {
            (Some(one), Some(two)) if one != two => Some(self.messages_differ_from(other)),
            _ => None,
        }
    }

    /// The trace without derived answers, since releases differ in how they derive them.
    fn reported_lines(&self) -> Vec<&TraceLine> {
        self.trace.iter().filter(|line| !is_derived(line)).collect()
    }

    /// Describes the first message that differs, in runs with the same trace and history.
    fn messages_differ_from(&self, other: &Recorded) -> String {
        let same = "trace and history are the same, but messages differ";
        let (one, other) = (&self.messages, &other.messages);
        // Ignores message sizes. They may differ, for example if a library counts its requests in a static variable.
        let passages = |messages: &[MessageLine]| {
            messages.iter().map(|message| MessageLine { bytes: 0, ..message.clone() }).collect::<Vec<_>>()
        };
        match first_difference(&passages(one), &passages(other)).filter(|_| !one.is_empty() && !other.is_empty()) {
            Some(at) => {
                let [one, other] = [one, other].map(|messages| describe_message(messages.get(at)));
                format!("{same}: first {one}; then {other}")
            }
            None => format!("{same} in their order or times"),
        }
    }
}

/// Returns true for an answer that was derived from messages: its only field is `operation`.
fn is_derived(line: &TraceLine) -> bool {
    line.event == "answered" && line.fields.len() == 1
}

fn describe_message(message: Option<&MessageLine>) -> String {
    let Some(MessageLine { sent, from, to, arrived, bytes }) = message else { return "no further message".to_owned() };
    let seconds = |time: u64| format!("{:.3} s", time as f64 / 1e9);
    let arrived = arrived.map_or_else(|| "did not arrive".to_owned(), |time| format!("arrived at {}", seconds(time)));
    format!("{from} sent {bytes} bytes to {to} at {}, which {arrived}", seconds(*sent))
}

fn first_difference<T: PartialEq>(one: &[T], other: &[T]) -> Option<usize> {
    let same = one.iter().zip(other).take_while(|(one, other)| one == other).count();
    (same < one.len().max(other.len())).then_some(same)
}

fn describe(line: Option<&TraceLine>) -> String {
    let Some(TraceLine { time, node, event, fields }) = line else { return "the trace ended".to_owned() };
    let fields: Vec<String> = fields.iter().map(|(name, value)| format!("{name} {value}")).collect();
    let with = if fields.is_empty() { String::new() } else { format!(" ({})", fields.join(", ")) };
    format!("{node} emitted {event}{with} at {:.3} s", *time as f64 / 1e9)
}

/// The result of [`diagnose`].
pub struct Diagnosis {
    /// The first run, with which the others were compared.
    pub judged: JudgedRun,
    /// The first difference.
    pub differs: Option<String>,
}

/// Runs a plan twice in this process and once in another one.
///
/// `elsewhere` receives the file of the plan and a directory. It returns a command that runs the plan and writes the
/// run below that directory.
///
/// # Errors
/// If the plan is invalid, or the other process does not write the run.
pub fn diagnose(
    pairing: &dyn Pairing,
    plan: Plan,
    elsewhere: impl FnOnce(&Path, &Path) -> io::Result<Command>,
) -> Result<Diagnosis, DiagnosisError> {
    let judged = pairing.run(plan.clone())?;
    let first = Recorded::new(&judged);
    if let Some(differs) = first.differs_from(&Recorded::new(&pairing.run(plan.clone())?)) {
        return Ok(Diagnosis { judged, differs: Some(format!("run twice in one process, {differs}")) });
    }
    let folder = tempfile::tempdir()?;
    let (file, out) = (folder.path().join("plan.json"), folder.path().join("runs"));
    fs::write(&file, plan_text(&plan))?;
    let output = elsewhere(&file, &out)?.stdin(Stdio::null()).output()?;
    let other = Recorded::read(&out.join(&judged.record.run)).map_err(|error| {
        let errors = String::from_utf8_lossy(&output.stderr);
        io::Error::other(format!("the other process did not write a run: {error}; its errors: {}", errors.trim()))
    })?;
    let differs = first.differs_from(&other).map(|differs| format!("run in another process, {differs}"));
    Ok(Diagnosis { judged, differs })
}

#[derive(Debug, thiserror::Error)]
pub enum DiagnosisError {
    /// The plan is invalid.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// The other process failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Runs a plan in the child process of [`diagnose`], and writes the run.
///
/// # Errors
/// If the plan is invalid, or the run cannot be written.
pub(crate) fn run_for_another(pairing: &dyn Pairing, plan: Plan, out: &Path) -> Result<(), DiagnosisError> {
    let judged = pairing.run(plan)?;
    fs::create_dir_all(out)?;
    judged.write(out).map_err(io::Error::other)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(time: u64, event: &str) -> TraceLine {
        TraceLine { time, node: "n2".to_owned(), event: event.to_owned(), fields: serde_json::Map::new() }
    }

    #[test]
    fn the_first_difference_names_event_and_node() {
        let recorded = |events: &[&str]| Recorded {
            trace: events.iter().map(|event| line(1_500_000_000, event)).collect(),
            history: Vec::new(),
            messages: Vec::new(),
            events_hash: None,
        };
        let differs = recorded(&["a", "b", "c"]).differs_from(&recorded(&["a", "x", "c"]));
        assert_eq!(
            differs.as_deref(),
            Some(
                "the first difference is in line 2 of the trace: first n2 emitted b at 1.500 s; then n2 emitted x at 1.500 s"
            )
        );
        let shorter = recorded(&["a", "b"]).differs_from(&recorded(&["a"]));
        assert!(shorter.is_some_and(|said| said.contains("the trace ended")));
        assert!(recorded(&["a"]).differs_from(&recorded(&["a"])).is_none());
    }
}
