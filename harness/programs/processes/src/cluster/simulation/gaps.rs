//! The record of all that the simulation has refused or stubbed on a host. It tells whether a program may have failed
//! for that reason.
//!
//! Runtimes probe for calls such as `io_uring_setup` at every start. So only the first refusal of a kind is suspect: a
//! program that has outlived it has a fallback.

use std::time::Duration;

use shakedown_results::visible;
use shakedown_supervisor::{Gap, GapKind};

use crate::cluster::host::Symptom;

/// A program without a fallback ends within this time.
const SUSPECT: Duration = Duration::from_secs(1);
/// The number of gaps of each kind in a message.
const SHOWN: usize = 4;

/// The file of a run that has the whole record.
pub(crate) const FILE: &str = "gaps.txt";

/// In the order in which they were first met.
#[derive(Default)]
pub(crate) struct Gaps(Vec<Met>);

struct Met {
    gap: Gap,
    /// The time since the load began. `None` before that.
    at: Option<Duration>,
}

impl Gaps {
    pub(crate) fn note(&mut self, gap: Gap, at: Option<Duration>) {
        self.0.push(Met { gap, at });
    }

    /// The latest refusal for which the host has not yet shown a fallback.
    pub(crate) fn suspect(&self, symptom: Symptom, now: Option<Duration>) -> Option<String> {
        let is_suspect = |met: &&Met| match (met.gap.kind, met.at, now) {
            (GapKind::Stubbed, ..) => false,
            (_, _, None) => true,
            // The host has become ready since.
            (_, None, Some(_)) => false,
            (GapKind::Refused, ..) if symptom == Symptom::Hang => true,
            (_, Some(at), Some(now)) => now < at + SUSPECT,
        };
        self.0.iter().rfind(is_suspect).map(|met| words(&met.gap))
    }

    /// Names the latest gaps of each kind on which a failure may depend. A program that has outlived the lack of a call
    /// has done without it.
    pub(crate) fn summary(&self, now: Option<Duration>) -> Option<String> {
        let is_outlived = |met: &Met| {
            met.gap.kind == GapKind::Missing && now.is_some_and(|now| met.at.is_none_or(|at| now >= at + SUSPECT))
        };
        let list = |kind| {
            let of_kind = self.0.iter().rev().filter(|met| verb(met.gap.kind) == verb(kind) && !is_outlived(met));
            let all: Vec<&Gap> = of_kind.map(|met| &met.gap).collect();
            let mut shown: Vec<String> = all.iter().take(SHOWN).map(|gap| words(gap)).collect();
            if all.len() > SHOWN {
                shown.push(format!("{} more in {FILE}", all.len() - SHOWN));
            }
            (!all.is_empty()).then(|| format!("{} {}", verb(kind), shown.join(", ")))
        };

        [GapKind::Refused, GapKind::Stubbed]
            .into_iter()
            .filter_map(list)
            .reduce(|one, other| format!("{one}; it {other}"))
    }

    /// A line for each gap.
    pub(crate) fn lines(&self, host: &str) -> impl Iterator<Item = String> {
        self.0.iter().map(move |Met { gap, at }| {
            let time = at.map_or("start".to_owned(), |at| format!("{:.3} s", at.as_secs_f64()));
            format!("{host}\t{time}\t{} {}\n", verb(gap.kind), words(gap))
        })
    }
}

fn verb(kind: GapKind) -> &'static str {
    match kind {
        GapKind::Refused | GapKind::Missing => "refused",
        GapKind::Stubbed => "stubbed",
    }
}

pub(crate) fn words(gap: &Gap) -> String {
    visible(&format!("{} for `{}`", gap.what, gap.program))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Option<Duration> {
        Some(Duration::from_millis(ms))
    }

    fn gap(what: &str, kind: GapKind) -> Gap {
        Gap { program: "node".to_owned(), what: what.to_owned(), kind }
    }

    #[test]
    fn only_a_refusal_that_no_start_has_outlived_is_suspect() {
        let mut gaps = Gaps::default();

        gaps.note(gap("io_uring_setup", GapKind::Refused), None);
        assert_eq!(gaps.suspect(Symptom::Exit, None).unwrap(), "io_uring_setup for `node`");
        assert_eq!(gaps.suspect(Symptom::Hang, at(100)), None);

        gaps.note(gap("splice", GapKind::Refused), at(200));
        gaps.note(gap("TCP_CORK", GapKind::Stubbed), at(1_100));
        assert_eq!(gaps.suspect(Symptom::Exit, at(300)).unwrap(), "splice for `node`");
        assert_eq!(gaps.suspect(Symptom::Exit, at(1_200)), None);
        assert!(gaps.suspect(Symptom::Hang, at(60_000)).is_some());
    }

    #[test]
    fn a_call_that_kernels_may_lack_explains_only_a_prompt_end() {
        let mut gaps = Gaps::default();
        gaps.note(gap("io_uring_setup", GapKind::Missing), at(200));

        assert!(gaps.suspect(Symptom::Exit, at(300)).is_some() && gaps.summary(at(300)).is_some());
        assert_eq!(gaps.suspect(Symptom::Hang, at(60_000)), None);
        assert_eq!(gaps.summary(at(60_000)), None);
    }

    #[test]
    fn a_summary_has_the_latest_gaps_of_each_kind() {
        let mut gaps = Gaps::default();
        assert_eq!(gaps.summary(None), None);

        gaps.note(gap("a", GapKind::Stubbed), None);
        ["b", "c", "d", "e", "f"].into_iter().for_each(|what| gaps.note(gap(what, GapKind::Refused), None));
        assert_eq!(
            gaps.summary(None).unwrap().replace(" for `node`", ""),
            "refused f, e, d, c, 1 more in gaps.txt; it stubbed a"
        );
    }
}
