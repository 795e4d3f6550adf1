//! The modes that ran the same workload and can therefore be compared, and the scenario in words.

use std::fmt::Display;

use super::cell::{duration, number, percent};
use super::{LoadRecord, MeasuredMode, Report, Study, distinct};
use crate::text::{counted, visible};

/// The modes of one table.
pub(super) struct Workload<'a> {
    pub name: String,
    pub modes: Vec<&'a MeasuredMode>,
    /// Says why the modes stand apart from the main table, and states their load.
    pub apart: Option<String>,
}

impl LoadRecord {
    /// Example: `500 requests/s, 95 % reads, 1,000 keys, skew 0.99`.
    fn words(&self) -> String {
        let keys = self.keys.map(|keys| format!(", {}", counted(keys.into(), "key"))).unwrap_or_default();
        let skew = if self.skew > 0.0 { format!(", skew {}", self.skew) } else { String::new() };
        format!("{} requests/s, {} % reads{keys}{skew}", number(self.rate), percent(100.0 * self.reads))
    }
}

impl MeasuredMode {
    /// Returns true if the mode is in a main table. Overloads and rollouts are not, because they have other faults.
    pub(super) fn has_row(&self) -> bool {
        !self.has_open_load() && self.rollout.is_none()
    }
}

impl Study {
    /// Returns the first mode's workload first.
    pub(super) fn workloads(&self) -> Vec<Workload<'_>> {
        let modes = || self.modes.iter().filter(|mode| mode.has_row());
        let names = distinct(modes().map(|mode| &mode.workload));
        let workload = |name: &&String| {
            let modes: Vec<&MeasuredMode> = modes().filter(|mode| mode.workload == **name).collect();
            let load = modes[0].load.as_ref().map(|load| format!(": {}", load.words())).unwrap_or_default();
            let apart = format!("Cannot serve the workload {}, so measured with {name}{load}", names[0]);
            Workload { name: visible(name), modes, apart: (*name != names[0]).then(|| visible(&apart)) }
        };
        names.iter().map(workload).collect()
    }
}

impl Report<'_> {
    /// States the regions, the load of the main table, and the times. Returns `None` without a load.
    pub(super) fn setting(&self) -> Option<Vec<String>> {
        let main = *self.workloads().first()?.modes.first()?;
        let (load, scenario) = (main.load.as_ref()?, &self.scenario);
        let regions: Vec<String> = scenario.regions.iter().map(|(name, nodes)| format!("{name}={nodes}")).collect();
        let nodes = if regions.is_empty() { counted(self.nodes.into(), "node") } else { regions.join(", ") };
        let mut parts = vec![nodes, format!("{}: {}", main.workload, load.words())];
        parts.push(format!("deadline {}", duration(scenario.deadline_ms)));
        let has_failures = self.modes.iter().any(|mode| !mode.failures().is_empty());
        parts.extend(has_failures.then(|| format!("failures last {}", duration(scenario.failure_ms))));
        match &self.method {
            Some(method) => parts.extend(method.words()),
            None => {
                parts.extend((scenario.timeout_factor > 1).then(|| format!("timeouts ×{}", scenario.timeout_factor)))
            }
        }
        Some(parts.iter().map(|part| visible(part)).collect())
    }

    /// States the times of the network and the disks. Returns `None` if the record has none.
    pub(super) fn hardware(&self) -> Option<String> {
        let scenario = &self.scenario;
        let times = self.method.as_ref().map(|method| &method.times);

        let sync = match times.map_or(scenario.sync_ms.map(|time| time as f64), |times| times.sync_ms) {
            [_, 0.0] => None,
            [least, most] if least == most => Some(format!("A sync takes {least} ms.")),
            [least, most] => Some(format!("A sync takes {least} to {most} ms.")),
        };

        let trips: Vec<String> = match times {
            Some(times) if scenario.regions.is_empty() => vec![format!("{} ms", times.local_rtt_ms)],
            Some(times) => times.rtt_ms.iter().map(round_trip).collect(),
            None => scenario.rtt_ms.iter().map(round_trip).collect(),
        };
        let trips = (!trips.is_empty()).then(|| format!("Round trips: {}.", visible(&trips.join(", "))));
        trips.into_iter().chain(sync).reduce(|trips, sync| format!("{trips} {sync}"))
    }
}

fn round_trip((one, other, time): &(String, String, impl Display)) -> String {
    format!("{one}–{other} {time} ms")
}
