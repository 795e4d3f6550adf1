//! Checks the options of a comparison, and turns them into a setting, failures and loads.

use std::fmt::Display;
use std::ops::{Range, RangeInclusive};
use std::str::FromStr;

use crate::comparison::failure::Failure;
use crate::comparison::load::{Load, MAX_RATE, Requests};
use crate::comparison::setting::Setting;
use shakedown_results::comparison::{LoadRecord, MIN_REQUESTS, ScenarioRecord, Times};
use shakedown_simulator::plan::{MAX_NODES, MAX_RETRIES, NextNode, Policy, Regions, offered};

use super::hardware::{self, Rounding};
use super::options::Options;
use crate::options::durations::{milliseconds, simulated_time};
use crate::options::seeds;
use crate::output::CliError;

pub(super) const NODES: usize = 5;
pub(super) const CLIENTS: u32 = 10;
const PLANS: usize = 5;
/// The default rate before the timeout factor applies. The number of requests is thus independent of the latency.
const RATE: f64 = 200.0;
/// A long run lowers the default rate. Below this rate it is refused, unless the figures get enough requests.
const MIN_RATE: f64 = 50.0;
/// The least default of `--timeout` and `--detect` with real servers, which wait for cores and disks.
const REAL_TIMEOUT_MS: u64 = 300;
/// A run with more requests gets shorter default times.
const MANY_REQUESTS: f64 = 150_000.0;
/// The finer steps that a comparison tries, as their numbers in a millisecond.
const STEPS_PER_MS: [u64; 7] = [2, 4, 5, 10, 20, 50, 100];
const HOUR_MS: u64 = 3_600_000;

/// The checked options.
pub(super) struct Question {
    pub setting: Setting,
    pub seeds: Range<u64>,
    /// `None` for the failures that suit each system.
    pub failures: Option<Vec<Failure>>,
    pub workload: Option<Requests>,
    /// The value of `--time`.
    pub time_ms: Option<u64>,
    /// The value of `--clients`, for rollouts and workloads with a load of their own.
    pub clients: u32,
    pub rounding: Rounding,
    /// The number of nodes in the smallest cluster of a sweep.
    pub fewest_nodes: usize,
    /// The value of `--rate`.
    pub rate: Option<f64>,
    reads: f64,
    keys: Option<u32>,
    skew: f64,
}

impl Question {
    pub(crate) fn new(options: &Options) -> Result<Question, CliError> {
        let clients = number("--clients", &options.clients, 2..=1_000, "10")?.unwrap_or(CLIENTS);
        let time_ms = options.time.as_deref().map(simulated_time).transpose()?;
        let (mut setting, rounding) = finest_setting(options, clients, time_ms)?;
        let rate = number("--rate", &options.rate, 1.0..=MAX_RATE, "500")?;
        if let Some(rate) = rate.filter(|rate| rate * setting.longest_ms(true) as f64 / 1e3 > MANY_REQUESTS) {
            shorten(&mut setting, options, rate);
        }

        let failure = |name: &String| {
            Failure::parse(name.trim(), &setting).map_err(|problem| CliError(format!("--lose {name}: {problem}")))
        };
        let failures = options.lose.iter().map(failure).collect::<Result<Vec<_>, _>>()?.concat();
        let workload = |name: &String| {
            let known = Requests::ALL.into_iter().find(|known| known.name() == name);
            let names = Requests::ALL.map(Requests::name).join(", ");
            known.ok_or_else(|| CliError(format!("--workload {name}: compare generates a load only for {names}")))
        };
        Ok(Question {
            seeds: options.seeds.as_deref().map_or(Ok(0..usual_plans(setting.nodes)), seeds::range)?,
            failures: (!failures.is_empty()).then_some(failures),
            workload: options.workload.as_ref().map(workload).transpose()?,
            time_ms,
            clients,
            rate,
            reads: options.reads.as_deref().map_or(Ok(0.5), share_of_reads)?,
            keys: number("--keys", &options.keys, 1..=1_000_000, "1000")?,
            skew: number("--skew", &options.skew, 0.0..=4.0, "0.99")?.unwrap_or(0.0),
            fewest_nodes: setting.nodes,
            setting,
            rounding,
        })
    }

    /// The load of a table. Only the main table must carry the requested rate; the others state their own.
    pub(crate) fn load(&self, requests: Requests, is_main: bool) -> Result<Load, CliError> {
        let keys = requests.usual_keys().map(|usual| self.keys.unwrap_or(usual));
        let skew = if keys.is_some() { self.skew } else { 0.0 };
        let mut load = Load::new(requests, LoadRecord { rate: 0.0, reads: self.reads, keys, skew });

        // Transactions are always measured without their coordinator.
        let is_calm = self.failures.as_deref() == Some(&[Failure::None]) && requests == Requests::Registers;
        let longest_ms = self.setting.longest_ms(!is_calm);
        let most_waiting = if is_calm { f64::MAX } else { self.setting.most_rate_in_failure() };
        let most_usual = if self.rate.is_some() { f64::MAX } else { MANY_REQUESTS * 1e3 / longest_ms as f64 };
        let most = load.most_rate(longest_ms).min(most_waiting).min(most_usual).floor().max(1.0);
        if let Some(rate) = self.rate.filter(|rate| is_main && *rate > most) {
            let (name, seconds) = (requests.name(), longest_ms.div_ceil(1_000));
            return Err(CliError(format!(
                "--rate {rate}: the simulation cannot carry that many requests of the workload {name} for {seconds} s; \
                 use --rate {most}, or shorten --time and --lose-for"
            )));
        }
        if self.rate.is_none() && is_main && most < MIN_RATE.min(self.sufficient_rate(PLANS)) {
            let seconds = longest_ms.div_ceil(1_000);
            return Err(CliError(format!(
                "--time, --lose-for: in a run of {seconds} s the default rate would be only {most} requests a second; \
                 leave them out, or use --rate {most}"
            )));
        }
        let usual = (RATE / self.setting.network_factor as f64).max(self.sufficient_rate(self.plans().min(PLANS)));
        load.record.rate = self.rate.unwrap_or(usual.ceil()).min(most);
        Ok(load)
    }

    /// The rate at which each region and side gets enough reads and writes in these plans, with a margin for chance.
    pub(crate) fn sufficient_rate(&self, plans: usize) -> f64 {
        let groups = self.setting.region_names().len().max(2) as f64;
        let shares = [self.reads, 1.0 - self.reads].into_iter().filter(|share| *share > 0.0);
        let during = self.setting.during_failure();
        let seconds = (during.end - during.start).min(self.setting.time_ms) as f64 / 1e3;
        (1.5 * MIN_REQUESTS as f64 * groups / shares.fold(1.0, f64::min) / seconds / plans as f64).ceil()
    }

    pub(crate) fn plans(&self) -> usize {
        (self.seeds.end - self.seeds.start) as usize
    }

    pub(crate) fn record(&self, need: Vec<String>, notes: Vec<String>) -> ScenarioRecord {
        let Setting { deadline_ms, failure_ms, ref regions, .. } = self.setting;
        let Times { rtt_ms, sync_ms: [least, most], .. } = self.times();

        ScenarioRecord {
            need,
            regions: regions.iter().flat_map(Regions::sizes).cloned().collect(),
            rtt_ms: rtt_ms.into_iter().map(|(one, other, time)| (one, other, time.ceil() as u64)).collect(),
            sync_ms: [least.floor() as u64, most.ceil() as u64],
            deadline_ms,
            failure_ms,
            timeout_factor: self.setting.timeout_factor(),
            notes,
        }
    }

    pub(crate) fn times(&self) -> Times {
        let setting = &self.setting;
        let round_trips = setting.regions.iter().flat_map(Regions::round_trips).cloned();
        Times {
            steps_per_ms: setting.steps_per_ms,
            local_rtt_ms: setting.milliseconds(setting.latency_steps().iter().sum()),
            rtt_ms: round_trips.map(|(one, other, steps)| (one, other, setting.milliseconds(steps))).collect(),
            sync_ms: setting.sync_steps.map(|steps| setting.milliseconds(steps)),
        }
    }
}

/// The default number of plans. In a small cluster it is a multiple of the nodes, so that each leads equally often.
fn usual_plans(nodes: usize) -> u64 {
    (if nodes > 3 * PLANS { PLANS } else { PLANS.next_multiple_of(nodes) }) as u64
}

/// The setting with the longest steps that need no rounding, or else with the shortest ones that plans allow.
fn finest_setting(options: &Options, clients: u32, time_ms: Option<u64>) -> Result<(Setting, Rounding), CliError> {
    let with_steps = |steps_per_ms| {
        let mut rounding = Rounding::new(steps_per_ms);
        setting(options, clients, time_ms, &mut rounding).map(|setting| (setting, rounding))
    };

    let mut best = with_steps(1)?;
    for steps_per_ms in STEPS_PER_MS {
        if best.1.is_exact() || options.has_real_servers {
            break;
        }
        match with_steps(steps_per_ms) {
            Ok(finer) if finer.0.fits_into_plans() && finer.1.error() < best.1.error() => best = finer,
            _ => {}
        }
    }
    Ok(best)
}

fn setting(
    options: &Options,
    clients: u32,
    time_ms: Option<u64>,
    rounding: &mut Rounding,
) -> Result<Setting, CliError> {
    let nodes = number("--nodes", &options.nodes, 1..=MAX_NODES as u32, "5")?;
    let hardware = hardware::read(options, nodes, rounding)?;
    let nodes = hardware.regions.as_ref().map_or(nodes.map_or(NODES, |nodes| nodes as usize), Regions::nodes);

    let mut setting = Setting::new(nodes, clients as usize, hardware);
    setting.policy = policy(options, &setting)?;
    setting.leader = options.leader.as_deref().map(|name| region("--leader", name, &setting)).transpose()?;
    setting.witness = options.witness.as_deref().map(|name| region("--witness", name, &setting)).transpose()?;
    if let Some((regions, shared)) = setting.regions.as_ref().zip(setting.witness)
        && let (name, 1) = &regions.sizes()[shared]
        && setting.leader == setting.witness
    {
        return Err(CliError(format!("--witness {name}: its only node is the leader; name another region")));
    }

    setting.time_ms = time_ms.unwrap_or(setting.time_ms);
    setting.deadline_ms = duration("--deadline", &options.deadline, 60_000, "500ms")?.unwrap_or(setting.deadline_ms);
    // Only the requests until one deadline before its end count for a failure.
    let least = 2 * setting.deadline_ms;
    setting.failure_ms = match duration("--lose-for", &options.lose_for, HOUR_MS / 2, "30s")? {
        Some(time) if time < least => {
            return Err(CliError(format!(
                "--lose-for {time}ms: a failure must last for two deadlines; use --lose-for {least}ms, or a shorter \
                 --deadline"
            )));
        }
        time => time.unwrap_or(setting.failure_ms.max(least).max(setting.failover_ms())),
    };
    // The warm-up is part of the hour that a plan may last.
    setting.time_ms = setting.time_ms.min(HOUR_MS - setting.calm().start);
    Ok(setting)
}

/// Cuts the times that the user has not chosen. A failure still outlasts its failover.
fn shorten(setting: &mut Setting, options: &Options, rate: f64) {
    setting.is_brief = true;
    if options.time.is_none() {
        setting.time_ms = setting.time_ms.min((MANY_REQUESTS / 4.0 / rate * 1e3) as u64);
    }
    if options.lose_for.is_none() {
        setting.failure_ms = setting.least_failure_ms();
    }
}

fn policy(options: &Options, setting: &Setting) -> Result<Policy, CliError> {
    let usual = setting.policy;
    let time =
        |flag: &str, text: &Option<String>, usual_ms: u64, least_ms: u64| match duration(flag, text, 60_000, "1s")? {
            Some(time) if time < least_ms => Err(CliError(format!(
                "{flag} {time}ms: too short for round trips of {} ms; use at least {flag} {least_ms}ms",
                setting.milliseconds(setting.rtt_steps)
            ))),
            Some(time) => Ok(time),
            None if options.has_real_servers => Ok(usual_ms.max(REAL_TIMEOUT_MS)),
            None => Ok(usual_ms),
        };

    let next_node = match options.next_node.as_deref() {
        None | Some("nearest") => NextNode::Nearest,
        Some("random") => NextNode::Random,
        Some(other) => return Err(CliError(format!("--next-node {other}: expected nearest or random"))),
    };
    Ok(Policy {
        timeout_ms: time("--timeout", &options.timeout, usual.timeout_ms, setting.least_timeout_ms())?,
        // The test of a winner doubles them.
        retries: number("--retries", &options.retries, 0..=MAX_RETRIES / 2, "3")?.unwrap_or(usual.retries),
        next_node,
        detect_ms: time("--detect", &options.detect, usual.detect_ms, setting.least_detect_ms())?,
    })
}

fn region(flag: &str, name: &str, setting: &Setting) -> Result<usize, CliError> {
    let Some(regions) = &setting.regions else {
        return Err(CliError(format!("{flag} needs regions, such as --regions eu=2,us=1 --rtt eu-us=80ms")));
    };
    let with_nodes = || regions.sizes().iter().enumerate().filter(|(_, (_, nodes))| *nodes > 0);
    with_nodes().find(|(_, (known, _))| known == name).map(|(at, _)| at).ok_or_else(|| {
        let names: Vec<&str> = with_nodes().map(|(_, (name, _))| name.as_str()).collect();
        CliError(format!("{flag} {name}: no such region has nodes; {}", offered(name, &names)))
    })
}

fn number<N: FromStr + PartialOrd + Display>(
    flag: &str,
    text: &Option<String>,
    range: RangeInclusive<N>,
    example: &str,
) -> Result<Option<N>, CliError> {
    let Some(text) = text else { return Ok(None) };
    let number = text.trim().parse().ok().filter(|number| range.contains(number));
    let (least, most) = range.into_inner();
    let invalid = || CliError(format!("{flag} {text}: expected {least} to {most}, such as {flag} {example}"));
    number.map(Some).ok_or_else(invalid)
}

fn duration(flag: &str, text: &Option<String>, most_ms: u64, example: &str) -> Result<Option<u64>, CliError> {
    let Some(text) = text else { return Ok(None) };
    let seconds = most_ms / 1_000;
    let invalid =
        || CliError(format!("{flag} {text}: expected a time from 1ms to {seconds}s with its unit, such as {example}"));
    milliseconds(text.trim(), most_ms as f64).map(Some).ok_or_else(invalid)
}

/// Parses `95%` or `0.95`.
pub(super) fn share_of_reads(text: &str) -> Result<f64, CliError> {
    let (number, whole) = text.trim().strip_suffix('%').map_or((text, 1.0), |number| (number, 100.0));
    let share = number.trim().parse::<f64>().ok().map(|number| number / whole);
    let invalid = || CliError(format!("--reads {text}: expected a share from 0% to 100%, such as --reads 95%"));
    share.filter(|share| (0.0..=1.0).contains(share)).ok_or_else(invalid)
}
