//! The request of `shakedown check`: model, guarantee and options. It applies to every file of the command.

use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;
use shakedown_checkers::check::{
    DoesNotFit, Misfit, QuestionSpec, SubjectSpec, Unclear, Unconfirmed, with_last_reads_only, wrong_operations,
};
use shakedown_checkers::history::{Account, Reader, Target};
use shakedown_checkers::invariants::{self, Invariant};
use shakedown_checkers::model::{Etcd, Initial, ModelKind, ModelName, ModelSpec};
use shakedown_checkers::transactions::{self, Workload};
use shakedown_checkers::{Answer, Budget, Consistency, History, Level, Operation, Value, ValueId, Verdict};

use super::file_result::FileResult;
use super::hints::hints;
use super::operation_counts::{OperationCounts, without_written_values};
use super::output::{Order, OutputArguments};
use super::questions::Names;
use super::typed_value::value;
use super::{initial, micro_operations, names, own_model, stores, stricter};
use crate::check::CheckArguments;
use crate::options::list::unknown;
use crate::output::CliError;

/// After some violation was found, the time limit for finding the earliest one.
const SEARCH_FOR_THE_FIRST: Duration = Duration::from_secs(10);

// Options of invariants.
#[derive(Args)]
pub(crate) struct InvariantArguments {
    /// For bank: the total of all accounts [default: the total of most reads]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    total: Option<i64>,
    /// For bank: allow negative balances
    #[arg(long)]
    negative_balances: bool,
    /// For set-full: elements must be visible at once; for monotonic: check in real time, not only within processes;
    /// for bank: one order of the transfers must explain all reads
    #[arg(long)]
    linearizable: bool,
    /// For queue: elements may be dequeued more often than they were enqueued; for set: reads may contain duplicates
    #[arg(long)]
    duplicates: bool,
    /// For staleness: the number of versions that a read may be behind
    #[arg(long, value_name = "N")]
    max_versions: Option<u64>,
    /// For staleness: the number of milliseconds for which the value read may have been overwritten
    #[arg(long, value_name = "MS")]
    max_staleness: Option<u64>,
    /// For set and set-full: the number of acknowledged elements that may be lost, for example by a failover
    #[arg(long, value_name = "N")]
    pub(super) max_lost: Option<u64>,
}

#[derive(Clone)]
pub(super) struct CheckRequest {
    subject: Option<SubjectSpec>,
    consistency: Option<Consistency>,
    initial: Option<Value>,
    transactions: transactions::Options,
    invariants: invariants::Options,
    /// The number of acknowledged elements that may be lost.
    max_lost: Option<u64>,
    /// The least number of operations that must have succeeded for a valid verdict.
    at_least: usize,
    /// The command that starts the user's own model.
    model_command: Option<String>,
    /// True if the model is `store` although the user did not say so.
    has_become_store: bool,
    pub is_strict: bool,
    /// True if only the last reads count, as for the counters of Maelstrom.
    converges: bool,
    reader: Reader,
    /// True if `--rename` was given.
    pub renames: bool,
    output: OutputArguments,
}

impl CheckRequest {
    pub fn of(arguments: &CheckArguments) -> Result<CheckRequest, CliError> {
        // A linearizable set loses nothing, so `--max-lost` implies the rule of the workload.
        let rule = arguments.invariants.max_lost.map(|_| Consistency::Invariant);
        let consistency = arguments.consistency.as_deref().map(consistency).transpose()?.or(rule);
        let subject = arguments.model.as_deref().map(|name| subject(name, consistency)).transpose()?;
        let (subject, target) = match subject.and_then(SubjectSpec::model_kind) {
            _ if arguments.model_command.is_some() => (Some(SubjectSpec::Objects(ModelSpec::external())), Target::Raw),
            Some(ModelKind::Store) => (subject, Target::Store),
            _ => (subject, Target::Plain),
        };

        let options = &arguments.invariants;
        let request = CheckRequest {
            subject,
            consistency,
            initial: arguments.initial.as_deref().map(value),
            reader: super::reading::reader(arguments).with_target(target),
            renames: !arguments.rename.is_empty(),
            output: arguments.output.clone(),
            at_least: arguments.at_least.unwrap_or(1),
            model_command: arguments.model_command.clone(),
            has_become_store: false,
            is_strict: arguments.reading.strict,
            converges: arguments.model.as_deref().is_some_and(names::converges),
            max_lost: options.max_lost,
            transactions: transactions::Options {
                linearizable_keys: arguments.linearizable_keys,
                sequential_keys: arguments.sequential_keys,
                wfr_keys: arguments.wfr_keys,
            },
            invariants: invariants::Options {
                initial: arguments.initial.as_deref().and_then(|number| number.parse().ok()),
                total: options.total,
                accounts: None,
                negative_balances: options.negative_balances,
                linearizable: options.linearizable,
                duplicates: options.duplicates,
                max_versions: options.max_versions,
                max_nanoseconds: options.max_staleness.map(|milliseconds| milliseconds.saturating_mul(1_000_000)),
            },
        };
        if request.output.reduce.is_some() && (arguments.files.len() != 1 || arguments.follow) {
            return Err(CliError("--reduce: expected one file, and no --follow".to_owned()));
        }
        if let Some(subject) = subject {
            request.about(subject, true).validate().map_err(|error| misfit(&error))?;
            request.suits(subject)?;
        }
        Ok(request)
    }

    pub fn reader(&self) -> &Reader {
        &self.reader
    }

    pub fn renaming(&self, names: &Names) -> CheckRequest {
        CheckRequest { reader: self.reader.renaming(names), ..self.clone() }
    }

    /// The same request under the model `store`, if a history needs that.
    pub fn for_store(&self, history: &History, account: &Account) -> Option<CheckRequest> {
        stores::is_needed(history, account, self.subject, self.consistency, self.initial.as_ref()).then(|| {
            let namesakes = account.beyond_plain().namesakes.iter().map(|field| (field.clone(), "ignored".to_owned()));
            CheckRequest {
                subject: Some(SubjectSpec::Objects(ModelSpec::store())),
                has_become_store: true,
                reader: self.reader.renaming(&namesakes.collect::<Vec<_>>()).with_target(Target::Store),
                ..self.clone()
            }
        })
    }

    /// True if real time alone orders the operations, so that it does not matter which client made them.
    pub fn needs_no_processes(&self) -> bool {
        let has_owners = self.subject.is_some_and(|subject| subject.name().ends_with("-mutex"));
        matches!(self.consistency(), Consistency::Level(Level::Linearizable | Level::StrictSerializable)) && !has_owners
    }

    /// The same request for only a verdict.
    pub fn without_output(&self) -> CheckRequest {
        CheckRequest {
            output: OutputArguments { order_by: self.output.order_by, ..OutputArguments::default() },
            ..self.clone()
        }
    }

    /// Says which parts of the request had to be guessed.
    pub fn guessed(&self) -> Option<&'static str> {
        match (self.subject, self.consistency) {
            _ if self.has_become_store => Some("its operations need that model"),
            _ if self.model_command.is_some() => None,
            (None, None) => Some("guessed from the operations"),
            (None, Some(_)) => Some("the model is guessed from the operations"),
            (_, None) => Some("the consistency is guessed"),
            _ => None,
        }
    }

    /// True if the user named neither the model nor the level.
    fn guessed_all(&self) -> bool {
        self.subject.is_none() && self.consistency.is_none()
    }

    /// The name of the model, if the user gave one.
    pub fn model(&self) -> Option<&'static str> {
        self.subject.map(SubjectSpec::name)
    }

    /// The requested guarantee, or the usual one for the model.
    pub fn consistency(&self) -> Consistency {
        let usual = self.subject.map_or(Consistency::Level(Level::Linearizable), |subject| subject.usual(true));
        self.consistency.unwrap_or(usual)
    }

    /// Builds the question for the checkers.
    fn about(&self, subject: SubjectSpec, has_real_time: bool) -> QuestionSpec {
        let mut question = QuestionSpec::new(subject, self.consistency.unwrap_or(subject.usual(has_real_time)));
        question.initial = self.initial.clone();
        question.transactions = self.transactions;
        question.invariants = self.invariants.clone();
        question
    }

    /// Rejects options that do not apply to the subject and would be ignored.
    fn suits(&self, subject: SubjectSpec) -> Result<(), CliError> {
        let given = &self.invariants;
        let of = |invariants: &[Invariant]| matches!(subject, SubjectSpec::Invariant(one) if invariants.contains(&one));
        let of_registers = subject == SubjectSpec::Transactions(Workload::RwRegister);
        let of_transactions = matches!(subject, SubjectSpec::Transactions(_));

        let accepted = initial::accepted(subject);
        if matches!(self.initial, Some(Value::Map(_))) && accepted == Initial::Number {
            return Err(CliError(format!("--initial: expected a number for {}, found an object", subject.name())));
        }

        let with_initial = initial::models();
        let options = [
            ("--initial", self.initial.is_some(), accepted != Initial::Fixed, with_initial.as_str()),
            ("--total", given.total.is_some(), of(&[Invariant::Bank]), "bank"),
            ("--negative-balances", given.negative_balances, of(&[Invariant::Bank]), "bank"),
            (
                "--linearizable",
                given.linearizable,
                of(&[Invariant::SetFull, Invariant::Monotonic, Invariant::Bank]),
                "set-full, monotonic or bank",
            ),
            (
                "--duplicates",
                given.duplicates,
                of(&[Invariant::Queue, Invariant::Set]),
                "queue or set with --consistency invariant",
            ),
            ("--max-versions", given.max_versions.is_some(), of(&[Invariant::Staleness]), "staleness"),
            ("--max-staleness", given.max_nanoseconds.is_some(), of(&[Invariant::Staleness]), "staleness"),
            (
                "--max-lost",
                self.max_lost.is_some(),
                of(&[Invariant::Set, Invariant::SetFull]),
                "set or set-full with --consistency invariant",
            ),
            ("--linearizable-keys", self.transactions.linearizable_keys, of_transactions, "rw-register"),
            ("--sequential-keys", self.transactions.sequential_keys, of_transactions, "rw-register"),
            ("--wfr-keys", self.transactions.wfr_keys, of_registers, "rw-register"),
        ];
        match options.into_iter().find(|(_, is_asked, suits, _)| *is_asked && !suits) {
            None => Ok(()),
            Some((option, .., models)) => {
                Err(CliError(format!("{option} does not apply to {}: expected --model {models}", subject.name())))
            }
        }
    }

    /// Decides the question. A valid verdict that would mean little becomes unknown.
    fn decide(
        &self,
        history: &History,
        question: &QuestionSpec,
        counts: &OperationCounts,
        budget: &Budget,
    ) -> Result<Answer, Misfit> {
        let mut answer = match self.output.order_by {
            Some(Order::Commit) => question.answer_by_commits(history)?,
            // If the database recorded the start and commit of transactions, use them. Some levels do not depend on
            // them and are checked as usual.
            _ if history.has_commit_order() => {
                question.answer_by_commits(history).or_else(|_| question.answer(history, budget))?
            }
            _ => question.answer(history, budget)?,
        };
        if let Some(most) = self.max_lost {
            answer = answer.with_losses_allowed(most);
        }
        if let (Verdict::Valid, Some(missing)) = (answer.verdict(), counts.missing(self.at_least)) {
            answer = Answer::undecided(missing);
        }
        if self.guessed_all()
            && *answer.verdict() == Verdict::Valid
            && let Some(doubt) = stricter::doubt(history, question.subject, budget)
        {
            answer = Answer::undecided(doubt);
        }
        if let Some(missing) = without_written_values(history) {
            answer = Answer::undecided(missing);
        }
        let soon = Instant::now() + SEARCH_FOR_THE_FIRST;
        let brief = Budget { deadline: Some(budget.deadline.map_or(soon, |end| end.min(soon))), ..*budget };
        Ok(answer.earliest_first(history, question, &brief))
    }

    /// Also returns the subject, if the user or the original names imply one.
    fn with_known_names(&self, history: History) -> (History, Option<SubjectSpec>) {
        if self.subject.and_then(SubjectSpec::model_kind) == Some(ModelKind::Store) {
            return (names::with_pairs(history), self.subject);
        }

        let (history, subject) = names::known(micro_operations::as_lists(history), self.subject, self.consistency);
        (names::with_truths(names::with_pairs(history)), subject)
    }

    /// Judges a history. `before` counts operations that were judged earlier and dropped.
    pub fn answer(
        &self,
        file: &Path,
        history: History,
        before: &OperationCounts,
        budget: Budget,
    ) -> Result<FileResult, CliError> {
        let name = file.display();
        let trouble = |CliError(error)| CliError(format!("{name}: {error}"));
        let (external, (history, subject)) = match &self.model_command {
            Some(command) => {
                let (model, history) = own_model::start(command, history).map_err(trouble)?;
                (Some(model), (history, self.subject))
            }
            None => (None, self.with_known_names(history)),
        };

        let guessed = || {
            let found = SubjectSpec::guess(&history, self.consistency);
            found.map_err(|error| trouble(unclear(&error, &names::way_on(&history))))
        };
        let subject = subject.map_or_else(guessed, Ok)?;
        self.suits(subject).map_err(trouble)?;
        let converges = self.converges || self.guessed_all() && names::is_converging_counter(&history, subject);
        let subject = if converges { SubjectSpec::Invariant(Invariant::Counter) } else { subject };
        let all = history.len();
        let history = if converges { with_last_reads_only(&history) } else { history };
        let mut question = self.about(subject, history.has_real_time());
        question.external = external;
        question.initial = question.initial.map(|value| initial::spelled(&value, &history));
        let counts = OperationCounts::of(&history, subject, |_| true).and(before);
        let answer = self.decide(&history, &question, &counts, &budget).map_err(|error| trouble(misfit(&error)))?;
        let confirm = || own_model::confirm(&question).map_err(trouble);
        confirm()?;

        let mut hints = hints(&history, &question, &answer, &budget);
        // With `--follow`, the reads of a write may have been dropped.
        let unconfirmed = (before.operations() == 0).then(|| Unconfirmed::count(&history, &question, &answer));
        let unconfirmed = unconfirmed.unwrap_or_default();
        hints.extend(unconfirmed.sentences());
        if history.len() < all {
            let earlier = match all - history.len() {
                1 => "1 read was".to_owned(),
                more => format!("{more} reads were"),
            };
            hints.push(format!(
                "{earlier} not judged: replicas of such a counter may lag, so only the last reads count"
            ));
        }
        let anomalies_of = |part: &History| match question.answer(part, &budget) {
            Ok(again) => again.verdict().anomalies().to_vec(),
            Err(_) => Vec::new(),
        };
        hints.extend(self.output.reduce(&history, &question, &answer, anomalies_of)?);
        let all_wrong = self.output.all.then(|| wrong_operations(&history, &question, &answer, &budget));
        if self.output.all || self.output.reduce.is_some() {
            confirm()?;
        }

        let is_of_etcd = subject == SubjectSpec::Objects(ModelName::Etcd.spec());
        Ok(FileResult {
            counts,
            unconfirmed,
            hints,
            all_wrong,
            converted: self.output.converted(&history, &question)?,
            file: name.to_string(),
            history: if is_of_etcd { Etcd::readable(&history) } else { history },
            model: Some(subject.name()),
            consistency: question.consistency,
            question: Some(question),
            guessed: self.guessed(),
            total: self.invariants.total,
            answer,
            seconds: 0.0,
            reading: super::reading::Reading::default(),
        })
    }
}

impl CheckRequest {
    /// The operations that cannot affect later verdicts of a growing history, provided that it is valid so far, and
    /// their outcomes.
    pub fn droppable(&self, history: &History) -> Option<(Vec<bool>, OperationCounts)> {
        // The last judgement must see the results of writes, to choose a model that uses them.
        let has_result = |one: Operation<'_>| {
            one.function() == "write" && ![one.argument_id(), ValueId::NIL].contains(&one.result_id())
        };
        if history.operations().any(has_result) {
            return None;
        }

        let subject = self.subject.map_or_else(|| SubjectSpec::guess(history, self.consistency).ok(), Some)?;
        let droppable = self.about(subject, true).settled(history)?;
        let counts = OperationCounts::of(history, subject, |id| droppable[id.row()]);
        Some((droppable, counts))
    }
}

fn misfit(error: &Misfit) -> CliError {
    CliError(match error {
        Misfit::NotDecided(subject, consistency) => {
            let (name, found) = (subject.name(), consistency.name());
            format!("cannot check {found} for {name}: expected --consistency {}", subject.decided())
        }
        Misfit::Input(DoesNotFit::Initial(workload)) => {
            format!("--initial: the lists of {} are always empty at first", workload.name())
        }
        error => error.to_string(),
    })
}

fn unclear(error: &Unclear, way_on: &str) -> CliError {
    CliError(match error {
        Unclear::Invariant => {
            let names: Vec<&str> = Invariant::ALL.iter().map(|invariant| invariant.name()).collect();
            format!("{error}: expected --model {}", names.join(", "))
        }
        Unclear::Transactions => format!("{error}: expected --model list-append or rw-register"),
        Unclear::Objects(_) => format!("{error}; {way_on}"),
    })
}

fn consistency(name: &str) -> Result<Consistency, CliError> {
    Consistency::from_name(name).ok_or_else(|| unknown("consistency", name, &Consistency::names()))
}

/// Resolves the name of a model. Some names are ambiguous without the requested guarantee: a set is both an object and
/// an invariant.
fn subject(name: &str, consistency: Option<Consistency>) -> Result<SubjectSpec, CliError> {
    if let Some(subject) = names::of_maelstrom(name) {
        return Ok(subject);
    }
    let workload = || Workload::from_name(name).map(SubjectSpec::Transactions);
    let objects = || ModelSpec::named(name).map(SubjectSpec::Objects);
    let invariant = || Invariant::from_name(name).map(SubjectSpec::Invariant);
    let found = match consistency {
        Some(Consistency::Invariant) => invariant().or_else(workload).or_else(objects),
        _ => workload().or_else(objects).or_else(invariant),
    };
    found.ok_or_else(|| {
        let objects = ModelSpec::all().map(|model| model.name);
        let others = Workload::ALL.iter().map(|workload| workload.name());
        let invariants = Invariant::ALL.iter().map(|invariant| invariant.name());
        let mut names: Vec<&str> = Vec::new();
        for name in objects.chain(others).chain(invariants) {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        names.extend([super::requests::MODEL, super::locks::MODEL]);
        unknown("model", name, &names)
    })
}
