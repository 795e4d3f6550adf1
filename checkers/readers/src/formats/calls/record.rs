//! Finds the client, the function and the times of a record. The other leaves wait until all records are known.

use rustc_hash::FxHashMap;
use shakedown_history::internal::StoreFunction;
use shakedown_history::{EventType, Value};

use super::leaves::{Catalogue, Leaf};
use super::role::{Place, Role};
use super::times::{Span, Stamp};
use super::{times, tools};
use crate::formats::call_arguments;
use crate::formats::column::{Column, is_function};
use crate::formats::detail::map_of;
use crate::formats::ending::{EXPECTED, telling_part};
use crate::problem::{Problem, quoted};
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::records::outcome::is_error;
use crate::records::{Cell, Moment, Times};
use crate::renaming::{RAW_CALL, Renaming, Target};
use crate::survey::Survey;
use crate::words::{Answer, is_no_answer, is_only_no_answer, truth_of};

/// Porcupine needs a time of return, so its users give a pending operation the greatest.
const NO_RETURN: &str = "9223372036854775807";

/// An argument, a result and an outcome.
type WholeCall = (Value, Value, EventType);

/// An operation whose arguments and results are not interpreted yet.
pub(super) struct Record {
    pub line: u32,
    pub client: Box<str>,
    pub span: Span,
    /// The position in [`Parser::functions`].
    pub function: usize,
    /// True if its arguments stand apart from its results.
    pub has_input: bool,
    /// Set if a tool has a notation of its own.
    pub whole: Option<Box<WholeCall>>,
    pub parts: Vec<Part>,
}

pub(super) struct Part {
    pub field: u32,
    pub role: Role,
    pub value: Value,
}

/// A function, and the role that each field has in it.
pub(super) struct Function {
    pub name: String,
    pub of_store: Option<StoreFunction>,
    roles: FxHashMap<usize, Role>,
    /// Waits for a whole record: a line of totals may also have a number in the place of a function.
    question: Option<OpenQuestion>,
}

#[derive(Default)]
pub(super) struct Parser {
    pub renaming: Renaming,
    pub catalogue: Catalogue,
    pub times: Times,
    pub functions: Vec<Function>,
    by_word: FxHashMap<Box<str>, usize>,
    /// With lines in the place of offsets.
    pub survey: Survey,
    /// One of the first times as the source writes it.
    pub written_time: Option<Box<str>>,
    pub has_commit_order: bool,
}

impl Parser {
    /// `span` is given for formats without timestamps.
    pub fn record(&mut self, leaves: &mut Vec<Leaf<'_>>, span: Option<Span>, line: u32) -> Result<Record, Problem> {
        let has_input = leaves.iter().any(|leaf| self.catalogue.is_input(leaf));
        let (function, whole) = match self.whole(leaves, line)? {
            Some((name, whole)) => {
                self.catalogue.open_request(leaves, &self.renaming);
                (self.function_named(name, name.to_owned()), Some(Box::new(whole)))
            }
            None => (self.open(leaves)?, None),
        };

        if has_input {
            // Porcupine's operations have this field even if nobody uses it.
            leaves.retain(|leaf| self.catalogue.fields[leaf.field].path != "Metadata" || !leaf.cell.is_empty());
        }
        if has_input && whole.as_ref().is_none_or(|whole| whole.1 == Value::Nil) {
            leaves.retain(|leaf| leaf.role != Role::Of(Column::End) || leaf.cell.text() != NO_RETURN);
        }
        let span = span.map_or_else(|| self.take_span(leaves), Ok)?;
        if let Some(question) = self.functions[function].question.take() {
            self.survey.ask(line as usize, question);
        }

        if self.functions[function].name == "etcd" && whole.as_ref().is_some_and(|whole| tools::is_persisted(&whole.1))
        {
            self.doubt_persisted(line);
        }

        self.check_status(leaves, function, span)?;
        let client =
            self.take(leaves, Role::Of(Column::Process)).map(|leaf| leaf.cell.text().trim_start_matches(':').into());
        let mut parts = Vec::with_capacity(leaves.len());
        for leaf in leaves {
            parts.push(part(leaf)?);
        }

        let name = &self.functions[function].name;
        for part in parts.iter().filter(|part| part.role == Role::Arguments) {
            call_arguments::refuse_options(name, &part.value)?;
        }
        for Part { value, .. } in parts.iter_mut().filter(|part| part.role == Role::Of(Column::Result)) {
            *value = self.survey.results.read_truth(name, std::mem::take(value), line as usize, &self.renaming);
        }
        Ok(Record { line, client: client.unwrap_or_default(), span, function, has_input, whole, parts })
    }

    fn doubt_persisted(&mut self, line: u32) {
        const FIELD: &str = "Output.Persisted";
        self.survey.dismiss(FIELD, line as usize);
        if self.renaming.new_name(FIELD) != Some(IGNORED) {
            let finding = format!("`{FIELD}` was ignored, but it says that a request without an answer took effect");
            self.survey
                .ask(line as usize, OpenQuestion::new(finding, FIELD, IGNORED, &[]).at_stake(Stake::Open, Stake::None));
        }
    }

    /// The leaves that give the times of a record. A duration counts only if the start or the end is missing.
    fn stamps<'l, 'r>(&self, leaves: &'l [Leaf<'r>]) -> [Option<&'l Leaf<'r>>; 3] {
        let [start, end, duration] =
            [Column::Start, Column::End, Column::Duration].map(|column| self.catalogue.best(leaves, Role::Of(column)));
        let has_both = [start, end].iter().all(|stamp| stamp.is_some_and(|leaf| !leaf.cell.is_empty()));
        [start, end, if has_both { None } else { duration }]
    }

    fn take<'r>(&self, leaves: &mut Vec<Leaf<'r>>, role: Role) -> Option<Leaf<'r>> {
        let field = self.catalogue.best(leaves, role)?.field;
        Some(leaves.remove(leaves.iter().position(|leaf| leaf.field == field)?))
    }

    fn take_value(&self, leaves: &mut Vec<Leaf<'_>>, role: Role) -> Result<Value, String> {
        self.take(leaves, role).map_or(Ok(Value::Nil), |leaf| leaf.cell.value())
    }

    /// Takes the leaves that are not taken apart: for the user's own model, of etcd and of Chronos.
    fn whole(&mut self, leaves: &mut Vec<Leaf<'_>>, line: u32) -> Result<Option<(&'static str, WholeCall)>, Problem> {
        let has = |role| leaves.iter().any(|leaf| leaf.role == role);
        let input =
            leaves.iter().find(|leaf| self.catalogue.is_input(leaf)).filter(|_| !has(Role::Of(Column::Function)));
        let is_raw = self.renaming.target == Target::Raw;

        if input.is_some_and(|input| is_raw || tools::is_of_etcd(&input.cell)) {
            let input = self.take_value(leaves, Role::Of(Column::Value))?;
            let output = self.take_value(leaves, Role::Of(Column::Result))?;
            return Ok(Some(if is_raw {
                (RAW_CALL, (input, output, EventType::Ok))
            } else {
                ("etcd", tools::of_etcd(input, output))
            }));
        }
        if is_raw {
            return self.raw(leaves, line).map(|whole| Some((RAW_CALL, whole)));
        }
        if [Role::Snapshot, Role::Commit, Role::Steps].into_iter().all(has) {
            let steps = tools::of_chronos(&self.take_value(leaves, Role::Steps)?)?;
            self.take(leaves, Role::Id);
            self.has_commit_order = true;
            return Ok(Some(("txn", (steps.clone(), steps, EventType::Ok))));
        }
        Ok(None)
    }

    /// A flat record is both the input and the output. The model judges every outcome but a timeout and `fail`.
    fn raw(&mut self, leaves: &mut Vec<Leaf<'_>>, line: u32) -> Result<WholeCall, Problem> {
        let [status, error] = [Column::Type, Column::Error]
            .map(|column| self.filled(leaves, Role::Of(column)).map(|leaf| leaf.cell.text().into_owned()));
        let status = status.as_deref().map(|word| self.renaming.of(word));
        let error = error.as_deref().map(|error| self.renaming.error(error).unwrap_or(error));
        let outcome = match [status, error] {
            words if words.contains(&Some("fail")) => EventType::Fail,
            [Some("info" | "unknown"), _] | [_, Some("info")] => EventType::Info,
            words if words.into_iter().flatten().any(is_no_answer) => EventType::Info,
            _ => EventType::Ok,
        };
        match (outcome, error) {
            (EventType::Info, Some(error)) if is_no_answer(error) && !is_only_no_answer(error) => {
                let finding =
                    format!("the error `{error:.80}` was taken as no answer, but it may be one for your model");
                let question = OpenQuestion::new(finding, telling_part(error), "info", &["ok"]);
                self.survey.ask(line as usize, question.at_stake(Stake::Open, Stake::None));
            }
            (EventType::Info, None) => self.doubt_type(leaves, line),
            _ => {}
        }

        let client = self.catalogue.best(leaves, Role::Of(Column::Process));
        let ours: Vec<usize> =
            self.stamps(leaves).into_iter().chain([client]).flatten().map(|leaf| leaf.field).collect();
        let is_ours = |leaf: &Leaf<'_>| ours.contains(&leaf.field) || matches!(leaf.role, Role::Times | Role::Ignored);
        let mut fields = Vec::new();
        for leaf in leaves.extract_if(.., |leaf| !is_ours(leaf)) {
            fields.push((Value::text(&self.catalogue.fields[leaf.field].name), leaf.cell.value()?));
        }
        let record = map_of(fields);
        Ok((record.clone(), record, outcome))
    }

    /// A field such as `type` may belong to the user's model. Unless the user confirms it, it must not hide an answer.
    fn doubt_type(&mut self, leaves: &[Leaf<'_>], line: u32) {
        let Some(leaf) = self.filled(leaves, Role::Of(Column::Type)) else { return };
        let field = &self.catalogue.fields[leaf.field];
        if !names_outcome(&field.name) && self.filled(leaves, Role::Of(Column::End)).is_some() {
            let finding = format!(
                "`{}` was taken as the outcome, so your model gets no answer where it is `{:.40}`",
                field.path,
                leaf.cell.text()
            );
            let question = OpenQuestion::new(finding, &field.path, "status", &[]);
            self.survey.ask(line as usize, question.at_stake(Stake::Open, Stake::None));
        }
    }

    /// Opens the request and the reply, and gives each leaf its role. Returns the function.
    fn open(&mut self, leaves: &mut Vec<Leaf<'_>>) -> Result<usize, Problem> {
        let has_request = self.catalogue.open_request(leaves, &self.renaming);
        let function = self.function(leaves)?;
        let Function { name, of_store, roles, .. } = &mut self.functions[function];
        self.catalogue.open_reply(leaves, name, has_request, &self.renaming);

        for leaf in leaves {
            let field = &self.catalogue.fields[leaf.field];
            leaf.role = *roles.entry(leaf.field).or_insert_with(|| match self.renaming.within(name, &field.path) {
                // All results of a function show what `result` means in it.
                Some(new) if field.path != "result" || new == "ignored" => {
                    Role::of(new, field.place).within(*of_store, new, field.place)
                }
                _ if field.role == Role::Of(Column::Result) && self.renaming.has_status_in_result(name) => {
                    Role::Of(Column::Type)
                }
                _ if field.role == Role::Steps && name == "txn" => Role::Of(Column::Value),
                _ => field.role.within(*of_store, &field.name, field.place),
            });
        }
        Ok(function)
    }

    fn function(&mut self, leaves: &mut Vec<Leaf<'_>>) -> Result<usize, Problem> {
        let role = match self.filled(leaves, Role::Of(Column::Function)) {
            Some(leaf) if !leaf.cell.is_nested() => leaf.role,
            _ if leaves.iter().any(|leaf| leaf.role == Role::Steps && leaf.cell.text().starts_with('[')) => {
                return Ok(self.function_named("txn", "txn".to_owned()));
            }
            _ if leaves.iter().any(|leaf| self.catalogue.is_input(leaf) && leaf.cell.is_quoted()) => {
                Role::Of(Column::Value)
            }
            _ => return Err(self.without_function(leaves)),
        };

        let leaf = self.take(leaves, role).expect("the role was found");
        let word = leaf.cell.text();
        let word = word.trim_start_matches(':');
        if let Some(known) = self.by_word.get(word) {
            return Ok(*known);
        }

        let name = self.renaming.function(word).map_or_else(|| word.to_ascii_lowercase(), str::to_owned);
        if name.parse::<i64>().is_err() && name.parse::<bool>().is_err() {
            return Ok(self.function_named(word, name));
        }

        // Callers of `read` get no questions, and rely on the numbers of Porcupine's examples.
        let usual = tools::usual_function(&name);
        let finding = format!("`{}` is {name}, which names no function", self.catalogue.fields[leaf.field].path);
        let question = OpenQuestion::new(finding, &name, usual.unwrap_or("FUNCTION"), &[]);

        let function = self.function_named(word, usual.map_or(name, str::to_owned));
        self.functions[function].question = Some(question.at_stake(Stake::Open, Stake::Open));
        Ok(function)
    }

    fn function_named(&mut self, word: &str, name: String) -> usize {
        *self.by_word.entry(word.into()).or_insert_with(|| {
            self.functions.push(Function {
                of_store: StoreFunction::named(&name),
                name,
                roles: FxHashMap::default(),
                question: None,
            });
            self.functions.len() - 1
        })
    }

    fn filled<'l, 'r>(&self, leaves: &'l [Leaf<'r>], role: Role) -> Option<&'l Leaf<'r>> {
        self.catalogue.best(leaves, role).filter(|leaf| !leaf.cell.is_empty())
    }

    fn take_span(&mut self, leaves: &mut Vec<Leaf<'_>>) -> Result<Span, Problem> {
        if let [Some(snapshot), Some(commit)] =
            [Role::Snapshot, Role::Commit].map(|role| self.catalogue.best(leaves, role))
        {
            let start = Stamp::of(snapshot, &self.catalogue).hybrid_moment(&mut self.times)?;
            let end = Stamp::of(commit, &self.catalogue).hybrid_moment(&mut self.times)?;
            leaves.retain(|leaf| !matches!(leaf.role, Role::Snapshot | Role::Commit));
            return Ok(Span::Between(start, Some(end)));
        }

        let used = self.stamps(leaves);
        let stamps = used.map(|leaf| Some(Stamp::of(leaf?, &self.catalogue)));
        if self.written_time.is_none() {
            let first = stamps[..2].iter().flatten().find(|stamp| !stamp.cell.is_empty());
            let written =
                first.filter(|stamp| !stamp.field.name.eq_ignore_ascii_case("call")).map(|stamp| stamp.cell.text());
            self.written_time = written.filter(|time| time.parse() != Ok(0.0)).map(Box::from);
        }
        let span = times::span_of(stamps, &mut self.times)?;

        let used = used.map(|leaf| leaf.map(|leaf| leaf.field));
        leaves.retain(|leaf| !used.contains(&Some(leaf.field)));
        Ok(span)
    }

    /// Refuses an unknown status, and an answer without an end.
    fn check_status(&self, leaves: &mut [Leaf<'_>], function: usize, span: Span) -> Result<(), Problem> {
        let answer = |leaf: &Leaf<'_>| {
            let word = leaf.cell.text();
            let is_truth = leaf.role == Role::Of(Column::Success) && truth_of(&word).is_some();
            if is_truth { Some(Answer::Ok) } else { Answer::named(self.renaming.outcome(&word).unwrap_or(&word)) }
        };
        let is_status =
            |leaf: &Leaf<'_>| matches!(leaf.role, Role::Of(Column::Type | Column::Success)) && !leaf.cell.is_empty();
        let stated = leaves.iter().filter(|leaf| is_status(leaf)).find_map(answer);
        let is_nested = leaves.iter().any(|leaf| self.catalogue.fields[leaf.field].place != Place::Top);

        for leaf in leaves.iter_mut().filter(|leaf| is_status(leaf) && answer(leaf).is_none()) {
            let field = &self.catalogue.fields[leaf.field];
            let is_certain = names_outcome(&field.name);
            if is_certain || stated.is_none() && !is_nested {
                let problem =
                    Problem::from(format!("found `{}` in `{}`: expected {EXPECTED}", leaf.cell.text(), field.path));
                return Err(if is_certain { problem } else { problem.or_rename([(&field.path, IGNORED)]) });
            }
            leaf.role = Role::None;
        }

        let has_value =
            || [Column::Value, Column::Result].iter().any(|column| self.filled(leaves, Role::Of(*column)).is_some());
        let is_read = self.functions[function].of_store == Some(StoreFunction::Get) && !is_nested;
        let has_error = || self.filled(leaves, Role::Of(Column::Error)).is_some_and(|leaf| is_error(&leaf.cell.text()));
        if span.is_open()
            && stated.map_or(is_read && has_value(), |answer| answer != Answer::Unknown && !is_nested)
            && !has_error()
        {
            let problem = "found an operation with an answer, but without an end: expected `end` or a duration";
            return Err(self.advised(problem.to_owned(), leaves, "end", |text| Moment::of(text, None).is_some()));
        }
        Ok(())
    }

    fn without_function(&self, leaves: &[Leaf<'_>]) -> Problem {
        let path = |leaf: &Leaf<'_>| &*self.catalogue.fields[leaf.field].path;
        let paths = || leaves.iter().filter(|leaf| leaf.role != Role::Ignored).map(path);
        if let Some(name) = paths().find_map(|path| path.strip_suffix(".0").filter(|name| Column::of(name).is_some())) {
            let pandas = "as pandas writes them with `to_json(orient=\"records\")`";
            return format!("found an object in `{name}`: expected an object for each operation, {pandas}").into();
        }

        let problem = match self.catalogue.best(leaves, Role::Of(Column::Function)) {
            Some(leaf) if leaf.cell.is_empty() => format!("found nothing in `{}`: expected a function", path(leaf)),
            _ => format!(
                "found no `op` among {}: expected an operation with `op`, `start` and `end`, or `input` and `call`",
                quoted(paths().take(20))
            ),
        };
        self.advised(problem, leaves, "op", is_function)
    }

    /// Advises to give this name to each unknown field whose content fits.
    fn advised(&self, problem: String, leaves: &[Leaf<'_>], new: &str, fits: fn(&str) -> bool) -> Problem {
        let fitting = leaves.iter().filter(|leaf| !matches!(leaf.role, Role::Of(_)) && fits(&leaf.cell.text()));
        fitting.take(2).fold(problem.into(), |problem: Problem, leaf| {
            problem.or_rename([(&self.catalogue.fields[leaf.field].path, new)])
        })
    }
}

/// False for `type`, `event` and `phase`, which have other uses.
fn names_outcome(name: &str) -> bool {
    ["status", "outcome"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

fn part(leaf: &Leaf<'_>) -> Result<Part, String> {
    /// The number of bytes to keep of a field without a meaning.
    const KEPT: usize = 80;

    let value = match (leaf.role, &leaf.cell) {
        (Role::Ignored, _) => Value::Nil,
        (Role::Of(Column::Success), Cell::Json("true" | "false")) => leaf.cell.value()?,
        (Role::Of(Column::Type | Column::Success | Column::Error), cell) => {
            Value::text(cell.text().trim_start_matches(':'))
        }
        (Role::None, cell) if cell.is_nested() || cell.text().len() > KEPT => {
            let text = cell.text();
            if text == "[]" { Value::Nil } else { Value::text(&text[..text.floor_char_boundary(KEPT)]) }
        }
        (Role::None, cell) => cell.value().unwrap_or_else(|_| Value::text(&cell.text())),
        (_, cell) => cell.value()?,
    };
    Ok(Part { field: leaf.field as u32, role: leaf.role, value })
}
