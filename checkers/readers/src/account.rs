//! Counts the used, skipped and unreadable lines of a source, and lists its ignored fields.

use std::fmt;
use std::sync::Arc;

use shakedown_history::{EventPosition, History, Place, ReadError, Value};

use crate::mapping::{Mapping, Tool};
use crate::origin::Origin;
use crate::problem::quoted;
use crate::proposal::{Proposer, Survey};
use crate::question::{OpenQuestion, Stake, Unjudged};
use crate::records::date_order::Dates;
use crate::records::{Ignored, Tally};

/// How a source was understood. Each line was used, or is noise, or was not understood.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Account {
    /// The number of records that were used.
    pub records: u64,
    /// The number of lines without any field of a record.
    pub noise: u64,
    /// The number of lines that were not understood. Unless it is 0, the rest cannot show that a rule holds.
    pub unreadable: u64,
    /// The number of incomplete last lines that were left out on request, at most one for each file.
    pub incomplete_lines: usize,
    /// The tool whose format was recognised.
    pub tool: Option<&'static str>,
    /// The unit that was assumed for times without one.
    pub unit: Option<&'static str>,
    /// For a history: the number of events before the first line that was not understood, if that line cannot hold an
    /// earlier one.
    pub sound_events: EventPosition,
    /// For a history without indices: the first line whose time is before that of an earlier line.
    pub out_of_order: Option<usize>,
    /// An empty cell that was read as a missing value, but may be a loss: it rules out that a rule holds.
    pub doubt: Option<String>,
    /// True if a followed file was replaced, so that the file no longer has all records.
    pub was_rotated: bool,
    pub(crate) has_overlapping_client: bool,
    pub(crate) has_skipped_all_reads: bool,
    pub(crate) first_noise: Option<(Place, String)>,
    first_unreadable: Option<(String, Place, String)>,
    pub(crate) ignored: Vec<Ignored>,
    pub(crate) known_suspects: Vec<Suspect>,
    pub(crate) dates: Dates,
    pub(crate) survey: Survey,
    pub(crate) beyond_plain: BeyondPlain,
    /// The history before its conversion for a model.
    pub(crate) draft: Draft,
    /// The settings that followed from the whole history.
    pub(crate) inferred: Mapping,
    /// Set only if a proposal was asked for.
    pub(crate) proposer: Option<Box<Proposer>>,
}

/// What a history has beyond one argument for each write and one result for each read.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct BeyondPlain {
    pub functions: Vec<String>,
    /// True if it has conditions or parts of answers in fields of their own, and if it has them inside of values.
    pub has_fields: bool,
    pub has_parts: bool,
    /// A question for each write with results. The flag is true if those are all truth values.
    pub results: Vec<(OpenQuestion, bool)>,
    /// The conditions and results that the history lacks, unless it is written for the model `store`.
    pub dropped: Vec<OpenQuestion>,
    /// The arguments and results that no model of registers, queues or locks would use.
    pub unjudged: Vec<Unjudged>,
}

/// A field that may have another meaning, with which the verdict could change.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Suspect {
    /// The name of the field in the source.
    pub field: String,
    /// The first line that has it.
    pub line: usize,
    /// The name to try for it. `None` if no name has the meaning that it seems to have.
    pub meaning: Option<String>,
    /// The name that says that it was understood correctly. Without a name to try, a sentence of advice.
    pub understood: &'static str,
    /// True if its name suggests the meaning, and not only its contents.
    pub is_likely: bool,
}

/// Gives a new name the unit in which the name of the source's field ends.
fn with_unit_of(field: &str, name: &str) -> String {
    match ["_ns", "_us", "_ms", "_s"].into_iter().find(|unit| field.ends_with(unit)) {
        Some(unit) => name.trim_end_matches("_ms").to_owned() + unit,
        None => name.to_owned(),
    }
}

/// The number of lines that are not understood after which the rest is not worth reading.
const HOPELESS: u64 = 1_000;

/// A decoded history whose conditions and results are still packed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Draft {
    pub has_packed_values: bool,
    /// True if a completion has no value of its own, so that it repeats the argument of a write.
    pub has_whole_operations: bool,
    pub tool: Option<Tool>,
    /// `None` if the plain history has lost nothing.
    pub history: Option<Arc<History>>,
}

impl Account {
    /// The error for the first line that was not understood.
    pub fn error(&self) -> Option<ReadError> {
        let (file, place, problem) = self.first_unreadable.clone()?;
        Some(ReadError::Malformed { file, place, problem })
    }

    /// The names of the fields that were not used.
    pub fn ignored(&self) -> impl Iterator<Item = &str> {
        self.ignored.iter().map(|field| &*field.name).chain(self.survey.names())
    }

    /// What had to be assumed about a history.
    pub fn questions(&self) -> &[OpenQuestion] {
        &self.survey.questions
    }

    /// The meanings that the ignored fields of a history could have.
    pub fn alternatives(&self) -> &[OpenQuestion] {
        &self.survey.alternatives
    }

    pub fn beyond_plain(&self) -> &BeyondPlain {
        &self.beyond_plain
    }

    /// True if the source names its clients, and answered calls of one overlap.
    pub fn has_overlapping_client(&self) -> bool {
        self.has_overlapping_client
    }

    /// True if the rules of a mapping have left no read.
    pub fn has_skipped_all_reads(&self) -> bool {
        self.has_skipped_all_reads
    }

    /// The fields that may change the verdict, the likely ones first.
    pub fn suspects(&self) -> Vec<Suspect> {
        let mut suspects: Vec<Suspect> = self.ignored.iter().filter_map(|field| self.suspect(field)).collect();
        suspects.extend(self.known_suspects.iter().cloned().chain(self.dates.suspect()));
        let of_fields = self.questions().iter().filter(|question| question.assumed == "ignored");
        suspects.extend(of_fields.filter(|one| one.for_valid.max(one.for_invalid) > Stake::Noted).map(|question| {
            Suspect {
                field: question.subject.clone(),
                line: question.line,
                meaning: question.others.first().map(|name| (*name).to_owned()),
                understood: if question.others.is_empty() { "may carry meaning: rename it" } else { question.assumed },
                is_likely: question.for_valid == Stake::Open,
            }
        }));
        suspects.sort_by_key(|suspect| !suspect.is_likely);
        suspects
    }

    fn suspect(&self, field: &Ignored) -> Option<Suspect> {
        let (is_guess, _, name) = field.suspected?;
        let meaning = Some(with_unit_of(&field.name, name));
        Some(Suspect {
            field: field.name.clone(),
            line: field.at,
            meaning,
            understood: "ignored",
            is_likely: !is_guess,
        })
    }

    /// Adds the tally of the next piece of text. `place` converts its offsets.
    pub(crate) fn add(
        &mut self,
        tally: Tally,
        origin: Origin<'_>,
        place: &dyn Fn(usize) -> Place,
    ) -> Result<(), ReadError> {
        self.records += tally.used;
        self.noise += tally.noise;
        self.inferred.records = self.inferred.records.take().or(tally.envelope);
        if let (None, Some((at, line))) = (&self.first_noise, tally.first_noise) {
            self.first_noise = Some((place(at), line));
        }
        self.unreadable += tally.unreadable;
        if let (None, Some(problem)) = (&self.first_unreadable, tally.first_unreadable) {
            self.first_unreadable = Some((origin.file.to_owned(), place(problem.at), origin.with_advice(&problem)));
        }
        for field in &tally.ignored {
            let is_new = self.ignored.iter().all(|known| known.name != field.name);
            let line = if is_new { place(field.at).line } else { 0 };
            if let Some(known) = Ignored::among(&mut self.ignored, &field.name, line, field.suspected) {
                field.contents.iter().for_each(|(content, count)| known.count(content, *count));
            }
        }

        match self.unreadable >= HOPELESS && !origin.reader.skips_unreadable {
            true => self.error().map_or(Ok(()), Err),
            false => Ok(()),
        }
    }

    /// The mapping under which the history was read.
    pub(crate) fn proposal(&self) -> Mapping {
        let mut mapping = self.proposer.as_ref().map(|proposer| proposer.tidy_mapping()).unwrap_or_default();
        if mapping.common == Default::default() && mapping.rules.is_empty() {
            mapping.tool = Some(Tool::Jepsen);
        }
        mapping.with_settings_of(&self.inferred)
    }

    /// Names the model and its first values in the proposal.
    pub fn propose_model(&mut self, name: Option<&str>, initial: Option<&Value>, missing: Option<Value>) {
        self.inferred.missing = missing;
        self.inferred.model = name.map(str::to_owned);
        self.inferred.initial = initial.cloned();
    }

    /// Returns the first error in the text: `later`, unless a line before it was not understood.
    pub(crate) fn first_error(&self, later: ReadError, origin: Origin<'_>) -> ReadError {
        let is_malformed = matches!(later, ReadError::Malformed { .. });
        self.error().filter(|_| is_malformed && !origin.reader.skips_unreadable).unwrap_or(later)
    }
}

/// Returns what was read only if each line was understood.
pub(crate) fn whole<T>((read, account): (T, Account)) -> Result<T, ReadError> {
    account.error().map_or(Ok(read), Err)
}

/// Says in one line how the source was understood.
impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN: usize = 8;
        let counted = |count: u64, one: &str| format!("{count} {one}{}", if count == 1 { "" } else { "s" });

        write!(f, "read {}", counted(self.records, "record"))?;
        if let Some(tool) = self.tool {
            write!(f, " of {tool}")?;
        }
        match self.noise {
            0 => write!(f, ", no other lines")?,
            lines => write!(f, ", {}", counted(lines, "other line"))?,
        }
        if self.unreadable > 0 {
            write!(f, ", {} not understood", counted(self.unreadable, "line"))?;
        }

        match self.ignored().count() {
            0 => write!(f, ", no field ignored")?,
            1..=SHOWN => write!(f, "; ignored {}", quoted(self.ignored()))?,
            all => write!(f, "; ignored {} and {} more", quoted(self.ignored().take(SHOWN)), all - SHOWN)?,
        }
        self.unit.map_or(Ok(()), |unit| write!(f, "; times in {unit}"))
    }
}
