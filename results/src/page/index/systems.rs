//! A row for each system of a campaign. It unfolds to the modes, with their claims and the anomalies that they allowed.

use std::collections::BTreeSet;

use litemap::LiteMap;
use shakedown_checkers::Level;

use crate::page::failures::folder_of;
use crate::record::tally::{Group, Tally};
use crate::record::{ONLY_MODE, VerdictWord};
use crate::text::{anomaly_words, counted, grouped, visible};

pub(crate) struct SystemRow {
    pub name: String,
    pub result: WorstVerdict,
    /// Example: `12 modes`, `48 runs`, `9,120 operations`, `310 faults`.
    pub counts: [String; 4],
    /// Example: `allowed anomalies in 3 modes`.
    pub allowing: Option<String>,
    pub modes: Vec<ModeRow>,
}

pub(crate) struct ModeRow {
    pub name: String,
    pub result: WorstVerdict,
    pub claims: String,
    pub runs: String,
    /// Allowed anomalies, with the number of runs that showed each: `stale read (3)`.
    pub allowed: String,
    /// The directory and the seed of the first kept run.
    pub example: Option<(String, u64)>,
}

pub(crate) struct WorstVerdict {
    pub class: &'static str,
    pub words: String,
}

impl WorstVerdict {
    fn new(tally: &Tally, group: &Group<'_>) -> WorstVerdict {
        let count = |verdict| group.with_verdict(verdict) as u64;
        let (verdict, words) = match (count(VerdictWord::Invalid), count(VerdictWord::Unknown)) {
            (0, 0) if group.0.iter().any(|(run, _)| tally.has_shortfall_like(run)) => {
                (VerdictWord::Unknown, "? too little tested".to_owned())
            }
            (0, 0) => (VerdictWord::Valid, "✓ held".to_owned()),
            (0, undecided) => (VerdictWord::Unknown, format!("? {} undecided", grouped(undecided))),
            (failed, _) => (VerdictWord::Invalid, format!("✗ {} failed", grouped(failed))),
        };
        WorstVerdict { class: verdict.as_str(), words }
    }
}

/// Returns the systems in alphabetical order.
pub(crate) fn rows(tally: &Tally) -> Vec<SystemRow> {
    let mut systems: LiteMap<&str, Group<'_>> = LiteMap::new();
    for (run, runs) in tally.weighted() {
        systems.entry(&run.system).or_default().0.push((run, runs));
    }
    systems.into_iter().map(|(system, group)| system_row(tally, system, &group)).collect()
}

fn system_row(tally: &Tally, system: &str, group: &Group<'_>) -> SystemRow {
    let mut modes: LiteMap<&str, Group<'_>> = LiteMap::new();
    for &(run, runs) in &group.0 {
        modes.entry(&run.mode).or_default().0.push((run, runs));
    }
    let modes: Vec<ModeRow> = modes.into_iter().map(|(mode, group)| mode_row(tally, mode, &group)).collect();
    let allowing = modes.iter().filter(|mode| !mode.allowed.is_empty()).count() as u64;
    let totals = tally.tested(Some(system));
    let counts =
        [(modes.len(), "mode"), (totals.runs, "run"), (totals.operations, "operation"), (totals.faults, "fault")];
    SystemRow {
        name: visible(system),
        result: WorstVerdict::new(tally, group),
        counts: counts.map(|(count, noun)| counted(count as u64, noun)),
        allowing: (allowing > 0).then(|| format!("allowed anomalies in {}", counted(allowing, "mode"))),
        modes,
    }
}

fn mode_row(tally: &Tally, mode: &str, group: &Group<'_>) -> ModeRow {
    let allowed: Vec<String> =
        group.allowed().iter().map(|(name, runs)| format!("{} ({})", broken(name), grouped(*runs as u64))).collect();
    let claims: BTreeSet<&str> = group.0.iter().flat_map(|(run, _)| &run.claims).map(|claim| &*claim.claim).collect();
    let label = |claim: &str| match group.0.iter().all(|(run, _)| run.unexercised().any(|idle| idle == claim)) {
        true => format!("{claim} (not exercised)"),
        false => claim.to_owned(),
    };
    ModeRow {
        name: if mode == ONLY_MODE { "default".to_owned() } else { visible(mode) },
        result: WorstVerdict::new(tally, group),
        claims: visible(&claims.into_iter().map(label).collect::<Vec<_>>().join(", ")),
        runs: grouped(group.runs() as u64),
        allowed: allowed.join(", "),
        example: group.0.iter().find_map(|(run, _)| Some((folder_of(run)?.to_owned(), run.seed))),
    }
}

/// Some anomalies have the name of the guarantee that they break.
fn broken(name: &str) -> String {
    let words = anomaly_words(name);
    if Level::from_name(name).is_some() { format!("{words} broken") } else { words }
}
