//! `shakedown check`: judges recorded histories of any system.
//!
//! [`CheckRequest`] holds what to check, once for all files. Each file is read within its limits and judged, which
//! gives a [`FileResult`]. [`follow`] repeats this for a file that is still being written.

#[path = "../../../checkers/src/file/accounted.rs"]
mod accounted;
mod clients;
#[path = "../../../checkers/src/file/doubts.rs"]
mod doubts;
mod file_result;
mod follow;
mod hints;
#[path = "../../../checkers/src/file/initial.rs"]
mod initial;
mod locks;
mod mapping;
mod memory;
#[path = "../../../checkers/src/file/micro_operations.rs"]
mod micro_operations;
#[path = "../../../checkers/src/file/names.rs"]
mod names;
#[path = "../../../checkers/src/file/operation_counts.rs"]
mod operation_counts;
mod output;
mod own_model;
mod page;
#[path = "../../../checkers/src/file/questions.rs"]
mod questions;
mod reading;
mod reduction;
#[path = "../../../checkers/src/file/request.rs"]
mod request;
mod requests;
mod rules;
#[path = "../../../checkers/src/file/stores.rs"]
mod stores;
#[path = "../../../checkers/src/file/stricter.rs"]
mod stricter;
#[path = "../../../checkers/history/src/typed_value.rs"]
mod typed_value;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use shakedown_checkers::check::{Unconfirmed, values_exceed};
use shakedown_checkers::history::{Pipe, ReadError, ReadOptions, Reader};
use shakedown_checkers::requests::log::is_request_log;
use shakedown_checkers::transactions::Workload;
use shakedown_checkers::{Answer, Budget, History, Value, parallel};

use crate::failure::latest;
use crate::output::{CliError, Status, print, warn};
use accounted::{Again, Check};
use clients::Recording;
use file_result::FileResult;
use operation_counts::OperationCounts;
use request::CheckRequest;

#[derive(Args)]
pub(crate) struct CheckArguments {
    /// Histories: JSON, EDN, tables (CSV, TSV) with a header, logs of Jepsen, logs with events between other lines, or
    /// records of Porcupine, dbcop, Plume and AWDIT. They may be compressed with gzip or zstd. Also accepts the
    /// directory of a run of Shakedown or Jepsen, `latest`, and `-` for standard input
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// The sequential specification [default: guessed from the history]
    #[arg(long)]
    pub(crate) model: Option<String>,
    /// Check linearizability under your own model: a program that computes the next states. `shakedown new --model`
    /// writes one
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["model", "initial"])]
    pub(crate) model_command: Option<String>,
    /// The guarantee to check: a level of `shakedown list consistency`; `fingerprint` for the strongest levels that
    /// hold; `invariant` for the rule of a workload [default: linearizable; for transactions strict-serializable]
    #[arg(long, visible_aliases = ["claim", "need"])]
    pub(crate) consistency: Option<String>,
    /// The initial value of registers or counters, as JSON (0, true, "a") or plain text; an object such as
    /// {"x":10,"y":20} gives each key its own [default: nil; 0]
    #[arg(long, value_name = "V", allow_hyphen_values = true)]
    pub(crate) initial: Option<String>,
    /// For transactions: assume that each key on its own is linearizable, which orders its versions
    #[arg(long)]
    pub(crate) linearizable_keys: bool,
    /// For transactions: assume that each key on its own is sequentially consistent, which orders its versions
    #[arg(long)]
    pub(crate) sequential_keys: bool,
    /// For rw-register: assume that a transaction's read of a key precedes its write of that key
    #[arg(long)]
    pub(crate) wfr_keys: bool,
    /// Number of successful operations below which the verdict is unknown [default: 1]
    #[arg(long, value_name = "N")]
    pub(crate) at_least: Option<usize>,
    /// Rename fields, functions and outcomes to known names: who=client,reply.code=status,lock=acquire; the name
    /// `ignored` leaves a field out
    #[arg(long, value_delimiter = ',', value_name = "OLD=NEW", value_parser = mapping::renamed)]
    pub(crate) rename: Vec<(String, String)>,
    #[command(flatten)]
    pub(crate) reading: reading::ReadingArguments,
    /// Ignore an incomplete last line, in a file that is still being written or whose writer was killed
    #[arg(long)]
    pub(crate) partial: bool,
    /// Judge all files as one history, for clients that logged separately; events are ordered by index or time
    #[arg(long, conflicts_with = "follow")]
    pub(crate) join: bool,
    /// Judge the file while it grows, until a violation is final or the command is interrupted
    #[arg(long, conflicts_with = "report")]
    pub(crate) follow: bool,
    /// With --follow: stop when nothing was written for this time
    #[arg(long, value_name = "SECONDS", requires = "follow", value_parser = seconds)]
    pub(crate) idle: Option<Duration>,
    /// Write a page with a timeline for each history into this directory
    #[arg(long, value_name = "DIR")]
    pub(crate) report: Option<PathBuf>,
    /// Memory limit for all files together: 512MiB, 4GiB; beyond it the verdict is unknown [default: half of the
    /// memory]
    #[arg(long, value_name = "SIZE")]
    pub(crate) max_memory: Option<bytesize::ByteSize>,
    /// Time limit for each file; beyond it the verdict is unknown
    #[arg(long, default_value = "60", value_name = "SECONDS", value_parser = seconds)]
    pub(crate) max_seconds: Duration,
    #[command(flatten)]
    pub(crate) invariants: InvariantArguments,
    #[command(flatten)]
    pub(crate) requests: RequestArguments,
    #[command(flatten)]
    pub(crate) output: OutputArguments,
}

pub(crate) use output::OutputArguments;
pub(crate) use request::InvariantArguments;
pub(crate) use requests::RequestArguments;

/// Parses a number of seconds.
pub(crate) fn seconds(text: &str) -> Result<Duration, String> {
    let seconds: f64 = text.parse().map_err(|_| "expected a number of seconds".to_owned())?;
    Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string())
}

impl CheckArguments {
    pub(crate) fn with_latest_run(mut self) -> Result<CheckArguments, CliError> {
        for file in &mut self.files {
            *file = latest::run(file, Path::new(latest::RUNS))?;
        }
        Ok(self)
    }
}

pub(crate) fn check(arguments: &CheckArguments, json: bool) -> Result<Status, CliError> {
    if let Some(status) = requests::check(arguments, json)?.or(locks::check(arguments, json)?) {
        return Ok(status);
    }
    arguments.output.spare(&arguments.files)?;
    let request = CheckRequest::of(arguments)?;
    let limits = Limits::of(arguments)?;
    if arguments.follow {
        let [file] = &*arguments.files else {
            return Err(CliError("--follow: expected one file".to_owned()));
        };
        let result = follow::follow(&request, &limits, file, arguments.idle)?;
        print(if json { result.json()? } else { result.text() });
        return Ok(result.status());
    }
    let mut worst = Status::Held;
    let mut recordings = Vec::new();
    let joined =
        [PathBuf::from(arguments.files.iter().map(|file| file.display().to_string()).collect::<Vec<_>>().join(" + "))];
    let files = if arguments.join { &joined[..] } else { &arguments.files[..] };
    let judge = |file: &PathBuf| {
        let check_one = || {
            let result = match arguments.join {
                true => answer_joined(&request, &limits, &arguments.files, file)?,
                false => answer(&request, &limits, file)?,
            };
            let page = arguments.report.as_deref().map(|out| page::write(&result, out)).transpose()?;
            let page = page.map(|page| format!("\n  report   {}", page.display())).unwrap_or_default();
            let recording = (arguments.files.len() > 1).then(|| Recording::of(&result.file, &result.history));
            Ok((result.status(), if json { result.json()? } else { result.text() + &page }, recording))
        };
        check_one().map_err(|error| (file.display().to_string(), error))
    };
    let mut show = |result: Result<_, (String, CliError)>| match result {
        Ok((status, text, recording)) => {
            print(text);
            recordings.extend(recording);
            worst = graver(worst, status);
        }
        Err((file, CliError(trouble))) => {
            if json {
                print(json!({"schema": "shakedown/verdict/1", "file": file, "error": trouble}));
            }
            crate::output::print_error(&trouble);
            worst = Status::Bad;
        }
    };
    if limits.at_once == 1 {
        files.iter().map(judge).for_each(show);
    } else {
        parallel::for_each(limits.at_once, files.iter(), judge, |result| {
            show(result);
            ControlFlow::Continue(())
        });
    }
    if let Some(note) = clients::of_one_history(&recordings) {
        warn(format_args!("note: {note}"));
    }
    Ok(worst)
}

/// Judges several files as one history with this name.
fn answer_joined(
    request: &CheckRequest,
    limits: &Limits,
    files: &[PathBuf],
    name: &Path,
) -> Result<FileResult, CliError> {
    let begun = Instant::now();
    let read = |reader: &Reader| reader.joined(files, &limits.reading(begun));
    let again = files.iter().all(|file| doubts::is_repeatable(file)).then_some(&read as _);
    Check { request, limits, file: name, begun, before: &OperationCounts::default() }
        .settled(read(request.reader()), again)
}

/// Judges a file again with the ids of its operations as processes. Returns `None` if no such ids pair its events.
fn paired_by_ids(
    request: &CheckRequest,
    limits: &Limits,
    file: &Path,
    judge: &dyn Fn(&CheckRequest) -> Result<FileResult, CliError>,
) -> Option<Result<FileResult, CliError>> {
    if !doubts::is_repeatable(file) || !request.needs_no_processes() {
        return None;
    }

    let id = request.reader().id_of_operations(file, &limits.reading(Instant::now()))?;
    let mut result = judge(&request.renaming(&[(id.clone(), "process".to_owned())]));
    if let Ok(FileResult { reading, .. }) = &mut result {
        reading
            .notes
            .push(format!("the calls of a client overlap, so `{id}` pairs the events and names their processes"));
    }
    Some(result)
}

fn answer(request: &CheckRequest, limits: &Limits, file: &Path) -> Result<FileResult, CliError> {
    let begun = Instant::now();
    let options = limits.reading(begun);
    let from_file = |reader: &Reader| reader.history(file, &options);
    let is_repeatable = doubts::is_repeatable(file);

    if let Some((request, read)) = stores::read_at_once(request, file, &options) {
        let check = Check { request: &request, limits, file, begun, before: &OperationCounts::default() };
        return check.settled(Ok(read), Some(&from_file));
    }

    let mut pipe = None;
    let read = if is_repeatable {
        from_file(request.reader())
    } else {
        Pipe::open(file, &options).and_then(|opened| pipe.insert(opened).history(request.reader(), &options))
    };
    let from_copy = pipe.as_ref().and_then(|pipe| pipe.again(&options));
    let again: Again<'_> = if is_repeatable { Some(&from_file) } else { from_copy.as_ref().map(|read| read as _) };

    if matches!(read, Err(ReadError::Malformed { .. }))
        && let Some(result) = paired_by_ids(request, limits, file, &|request| answer(request, limits, file))
    {
        return result;
    }

    let is_broken = match &read {
        Ok((_, account)) => account.unreadable > 0,
        Err(error) => matches!(error, ReadError::Malformed { .. } | ReadError::BrokenOff { .. }),
    };
    if is_broken && !request.renames && is_repeatable && is_request_log(file) {
        let file = file.display();
        return Err(CliError(format!(
            "{file}: this is a log of requests and no history: use --model {}",
            requests::MODEL
        )));
    }
    // Runs with the workload `requests` record a history, too, but no model of an object explains it.
    let are_requests = matches!(&read, Ok((history, _)) if has_requests(history));
    let has_whole_lines = || {
        let read = request.reader().history(file, &ReadOptions { whole_lines: true, ..options });
        read.is_ok_and(|(history, account)| !history.is_empty() && account.unreadable == 0)
    };
    let may_leave_out = || is_broken && !limits.partial && is_repeatable && has_whole_lines();
    let check = Check { request, limits, file, begun, before: &OperationCounts::default() };
    check.settled(read, again).map_err(|CliError(trouble)| match may_leave_out() {
        true => CliError(format!("{trouble}; its last line is incomplete: --partial ignores it")),
        false if are_requests => CliError(format!("{trouble}; for retries and overload: --model {}", requests::MODEL)),
        false => CliError(trouble),
    })
}

fn has_requests(history: &History) -> bool {
    let request = history.id_of(&Value::text("request"));
    request.is_some_and(|request| history.operations().any(|operation| operation.function_id() == request))
}

/// Judges the result of reading a file. `before` counts operations that were judged earlier and dropped.
fn judged(
    request: &CheckRequest,
    limits: &Limits,
    file: &Path,
    read: Result<History, ReadError>,
    begun: Instant,
    before: &OperationCounts,
) -> Result<FileResult, CliError> {
    let exceeded = match read {
        Ok(history) => {
            let budget = limits.budget(&history, begun);
            // Guessing the model already unpacks values.
            match values_exceed(&history, &budget).filter(|_| Workload::guess(&history).is_none()) {
                None => return request.answer(file, history, before, budget),
                Some(exceeded) => exceeded,
            }
        }
        Err(over @ ReadError::OverBudget { .. }) => over.to_string(),
        Err(error) => return Err(error.into()),
    };
    Ok(FileResult {
        file: file.display().to_string(),
        history: History::default(),
        model: request.model(),
        consistency: request.consistency(),
        guessed: request.guessed(),
        total: None,
        answer: Answer::undecided(exceeded),
        counts: OperationCounts::default(),
        unconfirmed: Unconfirmed::default(),
        hints: Vec::new(),
        all_wrong: None,
        question: None,
        converted: None,
        seconds: 0.0,
        reading: reading::Reading::default(),
    })
}

/// Memory that the program needs apart from histories, in bytes.
const PROGRAM: u64 = 8 << 20;

/// Up to this many bytes, a second thread would not read a file faster, because counting the cores itself reads several
/// files.
const SHORT_FILE: u64 = 64 << 10;

/// The limits for each file, and the number of files to check in parallel.
#[derive(Clone, Copy)]
struct Limits {
    at_once: usize,
    /// The memory limit for each file, in bytes.
    memory: u64,
    /// The number of threads for each file. `None` if the only file is short and complete: one thread reads it, and the
    /// check counts the cores only if it needs them.
    threads: Option<usize>,
    /// The time limit for each file.
    time: Duration,
    /// Ignore an incomplete last line.
    partial: bool,
}

impl Limits {
    /// The limits for reading a file, counted from `begun`.
    fn reading(&self, begun: Instant) -> ReadOptions {
        ReadOptions {
            threads: self.threads.unwrap_or(1),
            max_bytes: Some(self.memory),
            deadline: begun.checked_add(self.time),
            whole_lines: self.partial,
        }
    }

    /// The limits for judging a history, counted from `begun`.
    fn budget(&self, history: &History, begun: Instant) -> Budget {
        let held = history.bytes() as u64 + PROGRAM.min(self.memory / 4);
        Budget {
            configurations: u64::MAX,
            bytes: Some(self.memory.saturating_sub(held)),
            deadline: begun.checked_add(self.time),
            threads: self.threads,
        }
    }

    fn of(arguments: &CheckArguments) -> Result<Limits, CliError> {
        let is_short = |file: &Path| file.metadata().is_ok_and(|about| about.is_file() && about.len() <= SHORT_FILE);
        let (at_once, threads) = match &*arguments.files {
            [file] if !arguments.follow && is_short(file) => (1, None),
            files => {
                let at_once = if arguments.join { 1 } else { parallel::cores().min(files.len()).max(1) };
                (at_once, Some(parallel::cores() / at_once))
            }
        };
        let memory = arguments.max_memory.unwrap_or_else(memory::usual);
        Ok(Limits {
            at_once,
            memory: memory.as_u64() / at_once as u64,
            threads,
            time: arguments.max_seconds,
            partial: arguments.partial,
        })
    }
}

/// Returns the worse status: a file that cannot be read, then a violation, then an undecided verdict.
fn graver(one: Status, other: Status) -> Status {
    let gravity = |status| match status {
        Status::Held => 0,
        Status::Undecided => 1,
        Status::Broken | Status::Differs => 2,
        Status::Bad => 3,
    };
    if gravity(other) > gravity(one) { other } else { one }
}
