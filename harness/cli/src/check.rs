//! `shakedown check`: judges recorded histories of any system.
//!
//! [`check_file`] decides the verdict on each file, and a [`FileResult`] prints it with hints and further output.
//! [`follow`] watches a file that is still being written. Logs of locks and requests have [`rules`] instead.

mod clients;
mod file_result;
mod follow;
mod hints;
mod locks;
mod mapping;
mod memory;
mod options;
mod output;
mod own_model;
mod page;
mod reading;
mod reduction;
mod requests;
mod rules;
mod suspects;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use shakedown_checkers::file::internal::{check_joined, propose};
use shakedown_checkers::{CheckOptions, check_file, parallel};

use crate::failure::latest;
use crate::output::help::HelpLayout;
use crate::output::{CliError, Status, print, print_error, warn};
use clients::Recording;
use file_result::FileResult;

#[derive(Args)]
#[command(
    brief("files", "Histories as JSON, EDN, CSV or logs; `-` is standard input"),
    brief("model", "What the operations mean [default: guessed]"),
    brief("consistency", "The guarantee to check, such as causal"),
    brief("mapping", "A TOML file that says what your fields mean"),
    brief("propose", "Print such a mapping, and judge nothing"),
    brief("report", "Write HTML reports into this directory"),
    section("Model", &["model_command", "initial", "missing", "at_least"]),
    section("Input", &["rename", "pattern", "skip_unreadable", "strict", "order_by", "join"]),
    section("Growing files", &["partial", "follow", "idle"]),
    section("Transactions", &["linearizable_keys", "sequential_keys", "wfr_keys"]),
    section("Banks, sets and queues", &["total", "negative_balances", "linearizable", "duplicates", "max_lost"]),
    section("Staleness", &["max_versions", "max_staleness"]),
    section("Logs of requests", &["trigger", "within", "timeout", "retry_budget", "breaker"]),
    section("Limits", &["max_seconds", "max_memory"]),
    section("Output", &["all", "reduce", "as"]),
    index_of_aliases()
)]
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
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["model", "initial", "missing"])]
    pub(crate) model_command: Option<String>,
    /// The guarantee to check: a level of `shakedown list consistency`; `fingerprint` for the strongest levels that
    /// hold; `invariant` for a workload's own check [default: linearizable; for transactions strict-serializable]
    #[arg(long, visible_aliases = ["claim", "need"], value_name = "LEVEL")]
    pub(crate) consistency: Option<String>,
    /// The initial value of registers or counters, as JSON (0, true, "a") or plain text; an object such as
    /// {"x":10,"y":20} gives each key its own [default: nil; 0]
    #[arg(long, value_name = "V", allow_hyphen_values = true)]
    pub(crate) initial: Option<String>,
    /// The answer that stands for nothing, such as -1 for an empty queue or (nil) for a missing key [default: null]
    #[arg(long, value_name = "V", allow_hyphen_values = true)]
    pub(crate) missing: Option<String>,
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
    /// Write a report with a timeline for each history into this directory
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

pub(crate) use options::InvariantArguments;
pub(crate) use output::OutputArguments;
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
    let options = arguments.options()?;
    if arguments.reading.propose {
        let [file] = &*arguments.files else { return Err(CliError("--propose: expected one file".to_owned())) };
        print(propose(file, &options)?.trim_end());
        return Ok(Status::Held);
    }
    if !arguments.follow {
        return Ok(check_all(arguments, &options, json));
    }

    let [file] = &*arguments.files else {
        return Err(CliError("--follow: expected one file".to_owned()));
    };
    let result = result_of(arguments, &options, file)?;
    print(if json { result.json()? } else { result.text() });
    Ok(result.status())
}

/// Prints the result for each file in order, and returns the worst status.
fn check_all(arguments: &CheckArguments, options: &CheckOptions, json: bool) -> Status {
    let files = if arguments.join {
        let names: Vec<String> = arguments.files.iter().map(|file| file.display().to_string()).collect();
        vec![PathBuf::from(names.join(" + "))]
    } else {
        arguments.files.clone()
    };

    let mut printer = Printer { json, worst: Status::Held, recordings: Vec::new() };
    match arguments.files_at_once() {
        1 => files.iter().for_each(|file| printer.print(file, printout(arguments, options, file, json))),
        at_once => parallel::for_each(
            at_once,
            files.iter(),
            |file| (file, printout(arguments, options, file, json)),
            |(file, printout)| {
                printer.print(file, printout);
                ControlFlow::Continue(())
            },
        ),
    }

    if let Some(note) = clients::of_one_history(&printer.recordings) {
        warn(format_args!("note: {note}"));
    }
    printer.worst
}

/// Prints the result of each file, and keeps what concerns all files together.
struct Printer {
    json: bool,
    worst: Status,
    recordings: Vec<Recording>,
}

impl Printer {
    fn print(&mut self, file: &Path, printout: Result<Printout, CliError>) {
        match printout {
            Ok(Printout { status, text, recording }) => {
                print(text);
                self.recordings.extend(recording);
                self.worst = graver(self.worst, status);
            }
            Err(CliError(trouble)) => {
                if self.json {
                    print(
                        json!({"schema": "shakedown/verdict/1", "file": file.display().to_string(), "error": trouble}),
                    );
                }
                print_error(&trouble);
                self.worst = Status::Bad;
            }
        }
    }
}

/// The status and text of a result, without its history.
struct Printout {
    status: Status,
    text: String,
    recording: Option<Recording>,
}

fn printout(arguments: &CheckArguments, options: &CheckOptions, file: &Path, json: bool) -> Result<Printout, CliError> {
    let result = result_of(arguments, options, file)?;
    let page = match &arguments.report {
        Some(out) => format!("\n  report   {}", page::write(&result, out)?.display()),
        None => String::new(),
    };

    Ok(Printout {
        status: result.status(),
        text: if json { result.json()? } else { result.text() + &page },
        recording: (arguments.files.len() > 1).then(|| Recording::new(&result.file, &result.checked.history)),
    })
}

/// Judges one history. With `--join`, `file` is only its name.
fn result_of(arguments: &CheckArguments, options: &CheckOptions, file: &Path) -> Result<FileResult, CliError> {
    let begun = Instant::now();
    let checked = if arguments.follow {
        follow::follow(file, options, arguments.idle)?
    } else if arguments.join {
        check_joined(&arguments.files, file, options)?
    } else {
        check_file(file, options)?
    };
    FileResult::new(file, checked, &arguments.output, begun)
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
