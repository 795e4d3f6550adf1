//! Facts that don't change the verdict of a test: what Maelstrom would reject, and what the test did not show.

use clap::{Args, Command};
use shakedown_checkers::{Operation, Outcome};
use shakedown_results::{RunRecord, plural, visible};
use shakedown_simulator::faults::Kind;

use super::Options;
use crate::workloads::checks::by_function;
use crate::workloads::{Ledger, WorkloadKind};

/// The number of failures in a row at the end of a test that is worth a warning.
const LONG_OUTAGE: usize = 10;

pub(crate) fn of_options(options: &Options) -> Vec<String> {
    let mut warnings: Vec<String> = options.arguments.iter().filter_map(|argument| mistyped_flag(argument)).collect();

    if let Some(name) = options.unusable_name() {
        warnings.push(format!("{name:?} can't be the name of a node, so the nodes are called n0, n1 and so on"));
    }
    if options.workload == WorkloadKind::LinKv && !options.clients().is_multiple_of(2 * options.nodes().len()) {
        warnings.push("Maelstrom runs lin-kv only if --concurrency is a multiple of 2n".to_owned());
    }
    warnings
}

/// Web pages and editors turn hyphens into dashes. The flag then becomes an argument of the program.
fn mistyped_flag(argument: &str) -> Option<String> {
    let flags = Options::augment_args(Command::new("test"));
    let problem = match argument.chars().next()? {
        '–' => "begins with an en dash (U+2013) instead of a hyphen".to_owned(),
        dash @ ('\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{ff0d}') => {
            format!("begins with a dash (U+{:04X}) instead of a hyphen", u32::from(dash))
        }
        _ if flags.get_arguments().any(|flag| flag.get_long() == Some(argument)) => "lacks `--`".to_owned(),
        _ => return None,
    };
    Some(format!("`{}` {problem}, so it was not read as a flag, but passed to the program", visible(argument)))
}

pub(crate) fn of_faults(options: &Options, record: &RunRecord) -> Vec<String> {
    let mut warnings = Vec::new();
    for kind in options.faults() {
        let is_drawn = record
            .applied_faults
            .iter()
            .any(|fault| fault.kind == kind.name() || kind == Kind::Partition && fault.kind == Kind::Ring.name());

        if !kind.is_felt_by(record.nodes.len()) {
            warnings.push(format!("no {kind} was injected: it needs more than {}", plural(record.nodes.len(), "node")));
        } else if !is_drawn {
            warnings.push(format!("no {kind} was injected: raise --time-limit, or lower --nemesis-interval"));
        }
    }

    if !record.applied_faults.is_empty() && record.applied_faults.iter().all(|fault| fault.effects.is_empty()) {
        warnings.push("no fault took effect, so this test shows no more than one without faults".to_owned());
    }
    warnings
}

/// Warns of what the requests of a test left untested.
pub(crate) fn of_requests(workload: WorkloadKind, requests: &[Operation<'_>], ledger: &Ledger) -> Vec<String> {
    let mut warnings = Vec::new();
    if !matches!(workload, WorkloadKind::Echo | WorkloadKind::UniqueIds) && !ledger.has_acknowledged_write() {
        warnings.push("no write was acknowledged, so none could be lost".to_owned());
    }
    if by_function(requests).get("cas").is_some_and(|all| all.iter().all(|cas| cas.outcome() != Outcome::Ok)) {
        warnings.push("no cas succeeded, and Maelstrom does not pass such a test".to_owned());
    }

    for (function, all) in by_function(requests) {
        let last_failures = all.iter().rev().take_while(|request| request.outcome() != Outcome::Ok).count();
        if last_failures >= LONG_OUTAGE && function != "cas" {
            warnings.push(format!(
                "the last {last_failures} `{function}` requests did not succeed, so no recovery was seen"
            ));
        }
    }

    if ledger.commits.incomplete_lists > 0 {
        let times = plural(ledger.commits.incomplete_lists, "time");
        warnings.push(format!("list_committed_offsets left out a log with an acknowledged commit {times}"));
    }
    warnings
}

/// Only for a valid test, whose claims allow all of this.
pub(crate) fn of_final_reads(nodes: &[String], ledger: &Ledger) -> Vec<String> {
    let all = plural(ledger.objects.len(), "key");
    let mut warnings = Vec::new();

    for node in nodes {
        let readings = ledger.objects.values().filter_map(|object| object.readings.get(node));
        let (answered, unanswered): (Vec<_>, Vec<_>) = readings.partition(|reading| reading.is_answered);
        if !unanswered.is_empty() {
            warnings.push(format!("{node} did not serve the final read of {} of {all}", unanswered.len()));
        }

        let lacking = answered.iter().filter(|reading| !reading.missing.is_empty()).count();
        if lacking > 0 {
            warnings.push(format!(
                "in the end, {node} lacks acknowledged writes to {lacking} of {all}; the checked levels allow that"
            ));
        }
    }

    let differing = ledger.objects.values().filter(|object| object.differs_between_nodes()).count();
    if differing > 0 {
        warnings.push(format!("in the end, the nodes disagree on {differing} of {all}; the checked levels allow that"));
    }
    warnings
}
