//! Refuses the options that have no effect on the chosen modes. The figures would seem to answer a question that was
//! never measured.

use crate::comparison::contestant::Contestant;
use crate::comparison::failure::Failure;
use crate::comparison::setting::Setting;
use shakedown_system::Mechanism;

use super::measurement::Measurement;
use super::options::Options;
use super::question::CLIENTS;
use crate::output::CliError;

/// An option that only some modes or settings use.
struct Rule {
    flag: &'static str,
    is_set: fn(&Options) -> bool,
    has_effect: fn(&Contestant<'_>, &Options) -> bool,
    /// The reason why it has no effect on any mode.
    otherwise: &'static str,
}

const NO_TIMEOUTS: &str = "without a failure or a --timeout, no request is repeated";

const RULES: &[Rule] = &[
    Rule {
        flag: "--keys",
        is_set: |options| options.keys.is_some(),
        has_effect: |contestant, _| keys(contestant).is_some(),
        otherwise: "the workload of these modes has no keys",
    },
    Rule {
        flag: "--skew",
        is_set: |options| options.skew.is_some(),
        has_effect: |contestant, _| keys(contestant) > Some(1),
        otherwise: "the load has no keys to choose from",
    },
    Rule {
        flag: "--leader",
        is_set: |options| options.leader.is_some(),
        has_effect: |contestant, _| contestant.has_leader() && !contestant.pairing.is_real(),
        otherwise: "none of these modes has a leader that a comparison can place",
    },
    Rule {
        flag: "--leader",
        is_set: |options| options.leader.is_some(),
        has_effect: |contestant, _| has_several_sites(contestant.setting),
        otherwise: "all nodes are in one region",
    },
    Rule {
        flag: "--witness",
        is_set: |options| options.witness.is_some(),
        // The resource of a lock is the last node too.
        has_effect: |contestant, _| contestant.design().has_witness() || contestant.design().has_lock(),
        otherwise: "none of these modes has a witness",
    },
    Rule {
        flag: "--witness",
        is_set: |options| options.witness.is_some(),
        has_effect: |contestant, _| has_several_sites(contestant.setting),
        otherwise: "all nodes are in one region",
    },
    Rule {
        flag: "--lose-for",
        is_set: |options| options.lose_for.is_some(),
        has_effect: |contestant, _| has_failure(contestant),
        otherwise: "no failure is measured",
    },
    Rule {
        flag: "--retries",
        is_set: |options| options.retries.is_some(),
        has_effect: may_time_out,
        otherwise: NO_TIMEOUTS,
    },
    Rule {
        flag: "--next-node",
        is_set: |options| options.next_node.is_some(),
        has_effect: may_time_out,
        otherwise: NO_TIMEOUTS,
    },
    Rule {
        flag: "--next-node",
        is_set: |options| options.next_node.is_some(),
        has_effect: |contestant, _| nodes_for_clients(contestant) > 2,
        otherwise: "the clients of these modes have no choice between further nodes",
    },
    Rule {
        flag: "--detect",
        is_set: |options| options.detect.is_some(),
        has_effect: |contestant, _| !contestant.design().has_fixed_timers,
        otherwise: "the system files of these servers have no variable detect_ms",
    },
    Rule {
        flag: "--clients",
        is_set: |options| options.clients.is_some(),
        has_effect: |contestant, _| follows_clients(contestant),
        otherwise: "this rate and these regions give as many clients without it",
    },
];

/// `points` has the options of each measurement. In a sweep, an effect at one point suffices.
pub(super) fn check(points: &[&Options], measurements: &[Measurement<'_>]) -> Result<(), CliError> {
    for Rule { flag, is_set, has_effect, otherwise } in RULES {
        let is_used = |(options, measurement): (&&Options, &Measurement<'_>)| {
            !is_set(options) || measurement.contestants.iter().any(|contestant| has_effect(contestant, options))
        };
        if !points.iter().zip(measurements).any(is_used) {
            return Err(CliError(format!("{flag} has no effect: {otherwise}; leave it out")));
        }
    }
    check_contention(points, measurements)
}

/// For a saga, an item decides at most the node of the first step. Popular items would seem to cost nothing.
fn check_contention(points: &[&Options], measurements: &[Measurement<'_>]) -> Result<(), CliError> {
    let flag = if points.iter().any(|options| options.keys.is_some()) {
        "--keys"
    } else if points.iter().any(|options| options.skew.is_some()) {
        "--skew"
    } else {
        return Ok(());
    };

    if measurements.iter().flat_map(|measurement| &measurement.contestants).any(stores_keys) {
        return Ok(());
    }
    Err(CliError(format!(
        "{flag} has no effect on contention: a saga takes no lock and stores no stock; leave it out, or add \
         two-phase-commit"
    )))
}

fn stores_keys(contestant: &Contestant<'_>) -> bool {
    keys(contestant).is_some() && !matches!(contestant.design().mechanism, Some(Mechanism::Compensation))
}

fn keys(contestant: &Contestant<'_>) -> Option<u32> {
    contestant.load.as_ref()?.record.keys
}

fn has_several_sites(setting: &Setting) -> bool {
    let sizes = setting.regions.iter().flat_map(|regions| regions.sizes());
    sizes.filter(|(_, nodes)| *nodes > 0).count() > 1
}

fn has_failure(contestant: &Contestant<'_>) -> bool {
    contestant.failures.iter().any(|failure| *failure != Failure::None)
}

/// The default timeout suffices for any answer of a healthy simulated cluster.
fn may_time_out(contestant: &Contestant<'_>, options: &Options) -> bool {
    has_failure(contestant) || options.timeout.is_some() || contestant.pairing.is_real()
}

/// The number of nodes that a client may ask.
fn nodes_for_clients(contestant: &Contestant<'_>) -> usize {
    let design = contestant.design();
    if design.has_fixed_clients { 1 } else { contestant.setting.nodes - usize::from(design.has_witness()) }
}

fn follows_clients(contestant: &Contestant<'_>) -> bool {
    let Some(load) = &contestant.load else { return true };

    let setting = contestant.setting;
    let usual = Setting { clients: CLIENTS as usize, ..setting.clone() };
    setting.clients == usual.clients || setting.clients(&load.record) != usual.clients(&load.record)
}
