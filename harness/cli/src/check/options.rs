//! Converts the arguments of `shakedown check` to the options of the library.

use std::path::Path;
use std::sync::Arc;

use clap::Args;
use shakedown_checkers::file::internal::model_names;
use shakedown_checkers::file::{ErrorKind, Limits};
use shakedown_checkers::history::Mapping;
use shakedown_checkers::{CheckOptions, Consistency, invariants, parallel, transactions};
use shakedown_history::internal::parse_value;

use super::output::Order;
use super::own_model::ModelCommand;
use super::{CheckArguments, locks, memory, reading, requests};
use crate::options::list::unknown;
use crate::output::CliError;

/// Up to this many bytes, a second thread would not read a file faster, because counting the cores itself reads several
/// files.
const SHORT_FILE: u64 = 64 << 10;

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

impl CheckArguments {
    /// The options for each file. Fails if they contradict each other.
    pub(super) fn options(&self) -> Result<CheckOptions, CliError> {
        let mut options = CheckOptions::default();
        options.model.clone_from(&self.model);
        options.model_program = self.model_command.clone().map(|command| Arc::new(ModelCommand(command)) as _);
        options.consistency = self.consistency.as_deref().map(consistency).transpose()?;
        options.initial = self.initial.as_deref().map(parse_value);
        options.missing = self.missing.as_deref().map(parse_value);
        options.transactions = transactions::Options {
            linearizable_keys: self.linearizable_keys,
            sequential_keys: self.sequential_keys,
            wfr_keys: self.wfr_keys,
        };
        options.by_commits = self.output.order_by == Some(Order::Commit);
        options.invariants = self.invariant_options();
        options.max_lost = self.invariants.max_lost;
        options.at_least = self.at_least;

        options.reader = reading::reader(self)?;
        options.renames = !self.rename.is_empty();
        options.strict = self.reading.strict;
        options.partial = self.partial;
        options.limits = self.limits();
        options.limits.memory /= self.files_at_once() as u64;

        match options.validate() {
            Err(error) if error.kind() == ErrorKind::UnknownModel => {
                let names = [model_names(), vec![requests::MODEL, locks::MODEL]].concat();
                Err(unknown(
                    "model",
                    self.model.as_deref().or(options.reader.mapping().and_then(Mapping::model)).unwrap_or_default(),
                    &names,
                ))
            }
            _ if self.output.reduce.is_some() && (self.files.len() != 1 || self.follow) => {
                Err(CliError("--reduce: expected one file, and no --follow".to_owned()))
            }
            Err(error) => Err(error.into()),
            Ok(()) => Ok(options),
        }
    }

    fn invariant_options(&self) -> invariants::Options {
        let given = &self.invariants;
        invariants::Options {
            initial: self.initial.as_deref().and_then(|number| number.parse().ok()),
            total: given.total,
            accounts: None,
            negative_balances: given.negative_balances,
            linearizable: given.linearizable,
            duplicates: given.duplicates,
            max_versions: given.max_versions,
            max_nanoseconds: given.max_staleness.map(|milliseconds| milliseconds.saturating_mul(1_000_000)),
        }
    }

    /// The memory for all files together, and the time and the threads for each.
    pub(super) fn limits(&self) -> Limits {
        let mut limits = Limits::default();
        limits.memory = self.max_memory.unwrap_or_else(memory::usual).as_u64();
        limits.time = self.max_seconds;
        limits.threads = match &*self.files {
            [file] if !self.follow && is_short(file) => None,
            _ => Some(parallel::cores() / self.files_at_once()),
        };
        limits
    }

    /// The number of files to check in parallel.
    pub(super) fn files_at_once(&self) -> usize {
        if self.join || self.files.len() <= 1 { 1 } else { parallel::cores().min(self.files.len()).max(1) }
    }
}

fn is_short(file: &Path) -> bool {
    file.metadata().is_ok_and(|about| about.is_file() && about.len() <= SHORT_FILE)
}

fn consistency(name: &str) -> Result<Consistency, CliError> {
    Consistency::from_name(name).ok_or_else(|| unknown("consistency", name, &Consistency::names()))
}
