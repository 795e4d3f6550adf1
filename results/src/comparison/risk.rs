//! The harm that a mode risks: writes at risk, lost writes and stale reads.

use serde::{Deserialize, Serialize};

use super::cell::{Cell, DASH, milliseconds, number};
use super::{Figure, MeasuredMode, Situation};
use crate::text::grouped;

/// The text of [`Exclusion::WhileClocksAgree`], and its footnote.
pub(super) const NEVER_WITH_CLOCKS: [&str; 2] = ["never*", "* while clocks agree"];

/// The acknowledged writes that only the failing nodes had, in the time before a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "risk", rename_all = "kebab-case")]
pub enum Risk {
    /// Every write reaches a surviving node in time.
    Bounded {
        /// The mean number of them over time, in thousandths of a write.
        mean_thousandths: u64,
        /// Their number at the worst moment.
        most: u64,
        /// The longest time from the acknowledgement of a write until a surviving node had it: the RPO.
        longest_ns: u64,
    },
    /// The failing nodes have all copies of some keys.
    WithoutCopy,
}

/// The harm that cannot happen in a mode, as opposed to harm that no run showed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Exclusions {
    /// The condition under which no read misses an acknowledged write. `None` if the mode allows stale reads.
    pub stale_reads: Option<Exclusion>,
    /// The condition under which no acknowledged write is lost. `None` if the mode allows such a loss.
    pub lost_writes: Option<Exclusion>,
}

/// The condition under which a mode rules out stale reads or lost writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exclusion {
    /// Under all faults.
    Always,
    /// As long as the clocks stay within the mode's bounds.
    WhileClocksAgree,
}

impl MeasuredMode {
    /// The worst risks of the plans of a situation, if they were measured.
    pub(super) fn risk(&self, situation: &str) -> Option<Risk> {
        self.situations.iter().find(|known| known.name == situation)?.risks.iter().copied().reduce(Risk::worst)
    }
}

impl Risk {
    fn worst(self, other: Risk) -> Risk {
        let (
            Risk::Bounded { mean_thousandths, most, longest_ns },
            Risk::Bounded { mean_thousandths: other_mean, most: other_most, longest_ns: other_ns },
        ) = (self, other)
        else {
            return Risk::WithoutCopy;
        };
        Risk::Bounded {
            mean_thousandths: mean_thousandths.max(other_mean),
            most: most.max(other_most),
            longest_ns: longest_ns.max(other_ns),
        }
    }

    pub(super) fn is_none(self) -> bool {
        matches!(self, Risk::Bounded { most: 0, .. })
    }

    /// The cells for the mean and the greatest number of writes, and for the RPO in milliseconds.
    pub(super) fn cells(risk: Option<Risk>) -> [Cell; 3] {
        match risk {
            None => [DASH; 3].map(Cell::text),
            Some(Risk::WithoutCopy) => {
                ["no copy", "no copy", "∞"].map(|text| Cell { class: "poor", ..Cell::text(text) })
            }
            Some(Risk::Bounded { mean_thousandths, most, longest_ns }) => {
                let class = if most > 0 { "reduced" } else { "" };
                [number(mean_thousandths as f64 / 1e3), grouped(most), milliseconds(longest_ns as f64 / 1e6)]
                    .map(|text| Cell { class, ..Cell::text(text) })
            }
        }
    }
}

/// A kind of harm that clients can see.
pub(super) struct Harm {
    measure: fn(&Situation) -> Option<Figure>,
    pub show: fn(Option<Figure>) -> Cell,
    /// The number of chances for it.
    chances: fn(&Situation) -> u64,
    exclusion: fn(&Exclusions) -> Option<Exclusion>,
}

pub(super) const LOST_WRITES: Harm = Harm {
    measure: |situation| situation.lost_writes,
    show: Cell::number,
    chances: |situation| situation.checked_writes,
    exclusion: |never| never.lost_writes,
};
pub(super) const STALE_READS: Harm = Harm {
    measure: |situation| situation.stale_reads,
    show: Cell::percent,
    chances: |situation| situation.answered_reads,
    exclusion: |never| never.stale_reads,
};

impl Harm {
    /// Returns the situation with the most harm, or `None` if no run showed any.
    pub(crate) fn worst<'a>(&self, mode: &'a MeasuredMode) -> Option<(&'a Situation, Figure)> {
        let figures = mode.situations.iter().filter_map(|situation| Some((situation, (self.measure)(situation)?)));
        figures.filter(|(_, figure)| figure.most > 0.0).max_by(|one, other| one.1.mean.total_cmp(&other.1.mean))
    }

    pub(crate) fn is_excluded(&self, mode: &MeasuredMode) -> bool {
        self.exclusion_in(mode).is_some()
    }

    fn exclusion_in(&self, mode: &MeasuredMode) -> Option<Exclusion> {
        if mode.failed > 0 { None } else { (self.exclusion)(&mode.never) }
    }

    /// The worst of these situations. Without any harm, it says `never`, or among how many requests there was none.
    pub(crate) fn cell(&self, mode: &MeasuredMode, situations: &[&Situation]) -> Cell {
        let figures = situations.iter().filter_map(|situation| (self.measure)(situation));
        let worst = figures.max_by(|one, other| one.mean.total_cmp(&other.mean));
        let cell = (self.show)(worst);

        match (worst, self.exclusion_in(mode)) {
            (None, _) => cell,
            (Some(figure), _) if figure.most > 0.0 => Cell { class: "reduced", ..cell },
            (_, Some(Exclusion::Always)) => Cell::text("never"),
            (_, Some(Exclusion::WhileClocksAgree)) => Cell::text(NEVER_WITH_CLOCKS[0]),
            (_, None) => {
                let measured = situations.iter().filter(|situation| (self.measure)(situation).is_some());
                match measured.map(|situation| (self.chances)(situation)).sum() {
                    0 => cell,
                    chances => Cell::text(format!("0 of {}", grouped(chances))),
                }
            }
        }
    }
}
