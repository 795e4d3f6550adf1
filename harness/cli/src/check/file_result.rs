//! The result of `shakedown check` for one file, as text and as JSON.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::Path;
use std::time::Instant;

use serde::Serialize;
use shakedown_checkers::check::{AllWrong, Subject, Wrong, all_wrong};
use shakedown_checkers::file::internal::OperationCounts;
use shakedown_checkers::measure::{Measure, Unit};
use shakedown_checkers::model::{Etcd, ModelName};
use shakedown_checkers::{Anomaly, Checked, Consistency, History, Level, Undecided, Verdict};
use shakedown_results::record::names::common_name_in;
use shakedown_results::record::nemesis::{self, RecordedFault};
use shakedown_results::{ExplanationRecord, RuledOut, terminal, visible};
use shakedown_simulator::run::judge;

use super::hints::hints;
use super::{OutputArguments, own_model, reading};
use crate::output::{CliError, Status};

/// Number of anomalies to show in full.
const SHOWN: usize = 3;
/// Number of faults to show for each anomaly.
const FAULTS: usize = 4;

pub(super) struct FileResult {
    pub file: String,
    /// With `--follow`, the history has the operations that remained at the end.
    pub checked: Checked,
    /// Possible causes other than a bug in the system, and the location of requested files.
    pub hints: Vec<String>,
    /// All wrong operations, with `--all`.
    pub all_wrong: Option<AllWrong>,
    /// With `--as`: the whole history in another format.
    pub converted: Option<String>,
    pub seconds: f64,
}

impl FileResult {
    /// Adds the hints to a verdict, and the output that the options ask for.
    pub(crate) fn new(
        file: &Path,
        checked: Checked,
        output: &OutputArguments,
        begun: Instant,
    ) -> Result<FileResult, CliError> {
        let file = file.display().to_string();
        let mut result =
            FileResult { file, checked, hints: Vec::new(), all_wrong: None, converted: None, seconds: 0.0 };
        result.explain(output)?;

        if let Some(question) = &result.checked.question {
            result.converted = output.converted(&result.checked.history, question)?;
            if question.subject == Subject::Objects(ModelName::Etcd) {
                result.checked.history = Etcd::readable(&result.checked.history);
            }
        }
        result.seconds = begun.elapsed().as_secs_f64();
        Ok(result)
    }

    /// Asks the checkers further questions: for hints, `--reduce` and `--all`.
    fn explain(&mut self, output: &OutputArguments) -> Result<(), CliError> {
        let checked = &self.checked;
        let Some(question) = &checked.question else { return Ok(()) };
        if checked.depends_on_order {
            return Ok(());
        }

        self.hints = hints(checked, question);
        self.hints.extend(output.reduce(checked, question)?);
        if output.all {
            self.all_wrong = Some(all_wrong(&checked.history, question, &checked.answer, &checked.budget));
        }

        if output.all || output.reduce.is_some() {
            own_model::confirm(question).map_err(|CliError(error)| format!("{}: {error}", self.file))?;
        }
        Ok(())
    }

    pub(crate) fn status(&self) -> Status {
        Status::for_file(self.checked.kind())
    }

    fn is_fingerprint(&self) -> bool {
        self.checked.consistency == Consistency::Fingerprint
    }

    /// For a fingerprint: the levels directly above the strongest ones that hold.
    pub(crate) fn ruled_out_by(&self) -> Vec<RuledOut> {
        if self.is_fingerprint() {
            judge::ruled_out_by(self.checked.answer.fingerprint(), &self.checked.history)
        } else {
            Vec::new()
        }
    }

    pub(crate) fn json(&self) -> Result<String, CliError> {
        let names = |levels: &[Level]| levels.iter().map(|level| level.name()).collect();
        let (verdict, fingerprint) = (self.checked.verdict(), self.checked.answer.fingerprint());
        let consistency = self.checked.consistency.name();
        let line = Line {
            schema: "shakedown/verdict/1",
            file: &self.file,
            model: self.checked.model,
            consistency,
            verdict: verdict.word(),
            operations: self.checked.counts.operations(),
            seconds: self.seconds,
            anomalies: verdict
                .anomalies()
                .iter()
                .map(|a| AnomalyLine::new(a, consistency, &self.checked.history))
                .collect(),
            ruled_out: names(&fingerprint.ruled_out()),
            strongest: names(&fingerprint.strongest()),
            undecided: match verdict {
                Verdict::Unknown(undecided) => Some(&undecided.reason),
                _ => None,
            },
            unrecorded_reads: self.checked.answer.unrecorded_reads(),
            unread_writes: self.checked.unconfirmed.unread,
            lost_writes: self.checked.unconfirmed.lost,
            guessed: self.checked.guessed.is_some(),
            functions: FunctionLine::all(&self.checked.counts),
            notes: self.checked.notes().collect(),
            read: reading::json(&self.checked.reading),
            ruled_out_by: &self.ruled_out_by(),
            figures: self
                .checked
                .answer
                .figures()
                .iter()
                .map(|(name, count)| ((*name).to_owned(), (*count).into()))
                .collect(),
            hints: &self.hints,
            wrong: self.all_wrong.iter().flat_map(|all| &all.operations).map(|one| self.wrong_line(one)).collect(),
        };
        Ok(serde_json::to_string(&line)?)
    }

    /// The text for standard output. If that text is a converted history, the verdict goes to standard error.
    pub(crate) fn text(&self) -> String {
        match &self.converted {
            Some(history) => {
                anstream::eprintln!("{}", self.summary());
                history.clone()
            }
            None => self.summary(),
        }
    }

    fn summary(&self) -> String {
        let verdict = self.checked.verdict();
        let mut lines = vec![reading::headline(&self.checked.reading, &self.file, verdict.word())];
        if let (Some(guessed), Some(model)) = (self.checked.guessed, self.checked.model) {
            let level = if self.is_fingerprint() { "at every level" } else { self.checked.consistency.name() };
            lines.push(format!("  checked as {model}, {level} ({guessed})"));
        }

        lines.extend(reading::lines(&self.checked.reading));
        lines.extend(
            self.checked.history.notes().iter().map(|note| terminal::wrapped(&format!("note: {}", visible(note)))),
        );
        if let Some(counts) = self.checked.counts.sentence()
            && verdict.anomalies().is_empty()
        {
            lines.push(terminal::wrapped(&counts));
        }
        lines.extend(self.readable_hints().map(|hint| terminal::wrapped(&hint)));

        let nil_reads = self.checked.answer.unrecorded_reads();
        if nil_reads > 0 {
            let (returned, were) = match nil_reads {
                1 => ("1 read returned nil, which no register held: it counts as".to_owned(), "was"),
                more => (format!("{more} reads returned nil, which no register held: they count as"), "were"),
            };
            lines.push(format!("  {returned} not recorded, and {were} not checked"));
        }

        let figures = self.checked.answer.figures().iter().map(|(name, count)| match Measure::from_figure(name) {
            Measure { name, unit: Unit::Nanoseconds, .. } => format!("{name} {:.3} s", *count as f64 / 1e9),
            _ => format!("{name} {count}"),
        });
        let figures: Vec<String> = figures.collect();
        if !figures.is_empty() {
            lines.push(terminal::wrapped(&figures.join(", ")));
        }

        let anomalies = verdict.anomalies();
        let strongest = self.checked.answer.fingerprint().strongest();
        let has_levels = !strongest.is_empty() || self.checked.answer.fingerprint().undecided().next().is_some();
        if self.is_fingerprint() && (has_levels || !anomalies.is_empty()) {
            self.add_fingerprint(&mut lines);
        } else if let Verdict::Unknown(undecided) = verdict {
            lines.push(terminal::wrapped(&undecided.reason));
        }

        let proofs = distinct_proofs(anomalies);
        lines.extend(proofs.iter().take(SHOWN).flat_map(|proof| self.lines_of(proof)));
        if proofs.len() > SHOWN && self.all_wrong.is_none() {
            lines.push(format!(
                "  and {} more: --all lists them, --format json includes every detail",
                proofs.len() - SHOWN
            ));
        }
        lines.extend(self.all_wrong.iter().flat_map(|all| self.lines_of_all(all)));

        if !self.is_fingerprint() && !anomalies.is_empty() && !strongest.is_empty() {
            lines.push(terminal::wrapped(&format!("known to hold: {}", names_of(&strongest))));
        }
        lines.join("\n")
    }

    pub(super) fn readable_hints(&self) -> impl Iterator<Item = String> {
        self.hints.iter().map(|hint| {
            let shown = self.checked.verdict().anomalies().iter().take(SHOWN);
            shown.fold(hint.clone(), |hint, anomaly| terminal::shorten_values(&hint, &self.checked.history, anomaly))
        })
    }

    /// The proof of an anomaly, and the faults between its first and its last event.
    fn lines_of(&self, Proof { anomaly, names }: &Proof<'_>) -> Vec<String> {
        let history = &self.checked.history;
        let common = common_name_in(&judge::proved(anomaly, "", true, history), history);
        let mut lines = vec![terminal::named_anomaly(history, anomaly, &names.join(", "), common)];
        lines.extend(faults_around(anomaly, history).map(|sentence| terminal::wrapped(&sentence)));
        lines
    }

    /// One line for each wrong operation.
    fn lines_of_all(&self, all: &AllWrong) -> Vec<String> {
        let mut lines = vec![match &*all.operations {
            [] => "  no operation is wrong".to_owned(),
            [first, others @ ..] => {
                let began = self.checked.history.operation(first.operation).ended();
                format!("  wrong operations: {}, the first {began}", 1 + others.len())
            }
        }];
        lines.extend(all.operations.iter().map(|one| {
            let operation = self.checked.history.operation(one.operation);
            let sentence =
                visible(&terminal::shorten_values(&one.anomaly.sentence, &self.checked.history, &one.anomaly));
            format!("    {} #{} {}: {sentence}", operation.end(), operation.index(), one.anomaly.name)
        }));
        if !all.is_complete {
            lines.push("    there may be more: time or memory ran out".to_owned());
        }
        lines
    }

    fn wrong_line<'a>(&self, one: &'a Wrong) -> WrongLine<'a> {
        let operation = self.checked.history.operation(one.operation);
        let time = operation.completed_at();
        WrongLine { operation: operation.index(), time, name: one.anomaly.name, sentence: &one.anomaly.sentence }
    }

    fn add_fingerprint(&self, lines: &mut Vec<String>) {
        let fingerprint = self.checked.answer.fingerprint();
        let strongest = fingerprint.strongest();
        let held = if strongest.is_empty() { "nothing".to_owned() } else { names_of(&strongest) };
        lines.push(terminal::wrapped(&format!("strongest that held: {held}")));
        let above: Vec<String> = self.ruled_out_by().iter().map(terminal::ruled_out).collect();
        if !above.is_empty() {
            lines.push(terminal::wrapped(&format!("broken just above: {}", above.join(", "))));
        }
        for (level, Undecided { reason }) in fingerprint.undecided() {
            lines.push(terminal::wrapped(&format!("{}: undecided: {reason}", level.name())));
        }
    }
}

/// Names the faults during the proof of an anomaly, or else the last one before it.
fn faults_around(anomaly: &Anomaly, history: &History) -> Option<String> {
    let from = anomaly.proof.iter().map(|id| history.operation(*id).invoked()).min()?;
    let to = anomaly.proof.iter().map(|id| history.operation(*id).completed()).max()?;
    let faults = nemesis::faults(history);
    if faults.is_empty() {
        return None;
    }

    let begun = faults.iter().filter(|fault| fault.events().0 < to);
    let during: Vec<_> = begun.clone().filter(|fault| fault.events().1 > from).collect();
    if !during.is_empty() {
        return Some(format!("meanwhile: {}", latest_faults(&during, history)));
    }

    Some(match begun.max_by_key(|fault| fault.events().1) {
        Some(last) => format!("after {}", last.words(history)),
        None => "before the first fault".to_owned(),
    })
}

fn latest_faults(faults: &[&RecordedFault<'_>], history: &History) -> String {
    let left_out = faults.len().saturating_sub(FAULTS);
    let mut words: Vec<String> = faults[left_out..].iter().map(|fault| fault.words(history)).collect();
    if left_out > 0 {
        words.push(format!("and {left_out} earlier"));
    }
    words.join("; ")
}

fn names_of(levels: &[Level]) -> String {
    let names: Vec<&str> = levels.iter().map(|level| level.name()).collect();
    names.join(", ")
}

#[derive(Serialize)]
struct Line<'a> {
    schema: &'static str,
    file: &'a str,
    model: Option<&'a str>,
    consistency: &'static str,
    verdict: &'static str,
    operations: usize,
    seconds: f64,
    anomalies: Vec<AnomalyLine<'a>>,
    ruled_out: Vec<&'static str>,
    strongest: Vec<&'static str>,
    undecided: Option<&'a str>,
    unrecorded_reads: usize,
    unread_writes: usize,
    lost_writes: usize,
    guessed: bool,
    functions: BTreeMap<&'a str, FunctionLine>,
    /// Notes about the way the file was read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<&'a str>,
    read: serde_json::Value,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    ruled_out_by: &'a [RuledOut],
    #[serde(skip_serializing_if = "serde_json::Map::is_empty")]
    figures: serde_json::Map<String, serde_json::Value>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    hints: &'a [String],
    #[serde(skip_serializing_if = "Vec::is_empty")]
    wrong: Vec<WrongLine<'a>>,
}

/// The outcomes of the operations of one function.
#[derive(Serialize)]
struct FunctionLine {
    ok: usize,
    fail: usize,
    info: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    unrecorded: Option<NonZeroUsize>,
}

impl FunctionLine {
    fn all(counts: &OperationCounts) -> BTreeMap<&str, FunctionLine> {
        let lines = counts.functions().map(|(name, of)| {
            (
                name,
                FunctionLine { ok: of.ok, fail: of.fail, info: of.info, unrecorded: NonZeroUsize::new(of.unrecorded) },
            )
        });
        lines.collect()
    }
}

/// A wrong operation, by its index. The time is in nanoseconds.
#[derive(Serialize)]
struct WrongLine<'a> {
    operation: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<u64>,
    name: &'static str,
    sentence: &'a str,
}

/// An anomaly in JSON, with operations by index.
#[derive(Serialize)]
struct AnomalyLine<'a> {
    name: &'static str,
    operations: Vec<u64>,
    sentence: &'a str,
    why: &'a [String],
    sources: Vec<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    common_name: Option<&'static str>,
    #[serde(flatten)]
    explanation: ExplanationRecord,
}

impl<'a> AnomalyLine<'a> {
    fn new(anomaly: &'a Anomaly, consistency: &str, history: &History) -> AnomalyLine<'a> {
        let proof = judge::proved(anomaly, consistency, true, history);
        AnomalyLine {
            name: anomaly.name,
            common_name: common_name_in(&proof, history),
            operations: proof.operations,
            sentence: &anomaly.sentence,
            why: &anomaly.why,
            sources: proof.sources,
            explanation: proof.explanation,
        }
    }
}

/// An anomaly, with the names of all anomalies that have the same cycle.
struct Proof<'a> {
    anomaly: &'a Anomaly,
    names: Vec<&'static str>,
}

/// One cycle may fit several definitions, such as G2-item and G-update.
fn distinct_proofs(anomalies: &[Anomaly]) -> Vec<Proof<'_>> {
    let mut proofs: Vec<Proof<'_>> = Vec::new();
    for anomaly in anomalies {
        match proofs.iter_mut().find(|proof| is_same_cycle(proof.anomaly, anomaly)) {
            Some(proof) if proof.names.contains(&anomaly.name) => {}
            Some(proof) => proof.names.push(anomaly.name),
            None => proofs.push(Proof { anomaly, names: vec![anomaly.name] }),
        }
    }
    proofs
}

/// The cycles may begin at different edges.
fn is_same_cycle(one: &Anomaly, other: &Anomaly) -> bool {
    !one.edges.is_empty()
        && one.edges.len() == other.edges.len()
        && one.edges.iter().all(|edge| other.edges.contains(edge))
}
