//! How hard a run of programs has tried. It is a part of its [`Evidence`](super::evidence::Evidence).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::FaultRecord;
use crate::text::{counted, grouped};

/// Of one run, or of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Severity {
    /// The faults that began during another one.
    pub overlaps: u64,
    /// The stops of a node that was not ready yet after its last start.
    pub in_recovery: u64,
    /// The duration of the longest fault that stopped, paused or cut off a node.
    pub longest_outage_ms: u64,
    /// The same for each [`Outage`]. Both are 0 in the records of earlier releases.
    pub longest_kill_ms: u64,
    pub longest_silence_ms: u64,
    /// The switches of threads between system calls.
    pub switches: u64,
    /// The kinds of faults that find many bugs, and that the system could meet.
    pub important: BTreeSet<String>,
    /// The code in which threads could not be switched, each with the reason.
    pub unswitched: BTreeSet<String>,
}

/// Peers notice the two in different ways: connections are refused, or they hang.
#[derive(Clone, Copy, PartialEq)]
pub enum Outage {
    Kill,
    /// A pause, or a cut of links.
    Silence,
}

impl Severity {
    /// Measures the faults that took effect.
    pub fn for_faults(faults: &[FaultRecord], outage_of: impl Fn(&FaultRecord) -> Option<Outage>) -> Severity {
        let span = |fault: &FaultRecord| Some(fault.began?..fault.ended?);
        let effective = || faults.iter().filter(|fault| fault.took_effect());
        let [longest_kill_ms, longest_silence_ms] = [Outage::Kill, Outage::Silence].map(|outage| {
            let spans = effective().filter(|fault| outage_of(fault) == Some(outage)).filter_map(span);
            spans.map(|span| span.end.saturating_sub(span.start) / 1_000_000).max().unwrap_or(0)
        });

        Severity {
            overlaps: count_overlaps(effective().filter_map(span).collect()),
            longest_outage_ms: longest_kill_ms.max(longest_silence_ms),
            longest_kill_ms,
            longest_silence_ms,
            ..Severity::default()
        }
    }

    pub(super) fn add(&mut self, run: Severity) {
        self.overlaps = self.overlaps.saturating_add(run.overlaps);
        self.in_recovery = self.in_recovery.saturating_add(run.in_recovery);
        self.longest_outage_ms = self.longest_outage_ms.max(run.longest_outage_ms);
        self.longest_kill_ms = self.longest_kill_ms.max(run.longest_kill_ms);
        self.longest_silence_ms = self.longest_silence_ms.max(run.longest_silence_ms);
        self.switches = self.switches.saturating_add(run.switches);
        self.important.extend(run.important);
        self.unswitched.extend(run.unswitched);
    }

    pub(super) fn words(&self) -> String {
        let mut text = format!(
            "{} during another; {} during a recovery; ",
            counted(self.overlaps, "fault"),
            counted(self.in_recovery, "stop")
        );
        text += &self.outages();
        if self.switches > 0 {
            text += &format!("; {} parked between system calls", counted(self.switches, "thread"));
        }
        text
    }

    fn outages(&self) -> String {
        let up_to = |what: &str, ms: u64| match ms {
            0 => format!("no {what} that lasted"),
            1..10_000 => format!("{what} of up to {} ms", grouped(ms)),
            _ => format!("{what} of up to {} s", grouped(ms / 1_000)),
        };

        match (self.longest_outage_ms, self.longest_kill_ms, self.longest_silence_ms) {
            (0, ..) => "no outage".to_owned(),
            (any_ms, 0, 0) => up_to("outages", any_ms),
            (_, kill_ms, silence_ms) => format!("{}; {}", up_to("kills", kill_ms), up_to("pauses or cuts", silence_ms)),
        }
    }

    /// Names what these runs have left out. `effective` counts the faults of each kind.
    pub(super) fn untried(&self, effective: &BTreeMap<String, u64>) -> Option<String> {
        let is_untried = |kind: &&String| effective.get(*kind).is_none_or(|count| *count == 0);
        let kinds: Vec<&str> = self.important.iter().filter(is_untried).map(String::as_str).collect();

        let of_faults = (!kinds.is_empty()).then(|| format!("{} (see --faults)", kinds.join(", ")));
        let of_code = self.unswitched.iter().map(|file| format!("parking a thread in {file}"));
        of_faults.into_iter().chain(of_code).reduce(|all, next| format!("{all}; {next}"))
    }
}

/// The number of spans that begin during an earlier one.
fn count_overlaps(mut spans: Vec<Range<u64>>) -> u64 {
    spans.sort_by_key(|span| span.start);

    let mut overlaps = 0;
    let mut busy_until = 0;
    for span in spans {
        overlaps += u64::from(span.start < busy_until);
        busy_until = busy_until.max(span.end);
    }
    overlaps
}
