//! The harm that a mode risks: writes at risk, lost writes and stale reads. The released records have no fields for
//! these, so this file stores them among the figures of a mode, as `NAME:SITUATION`.

use super::cell::{Cell, DASH, milliseconds, number};
use super::{Figure, MeasuredMode, ModeRecord, Situation};
use crate::percentile;
use crate::text::grouped;

const AT_RISK: &str = "writes-at-risk";
const MEAN_AT_RISK: &str = "mean-thousandths-at-risk";
const RPO: &str = "rpo-ns";
const WITHOUT_COPY: &str = "writes-without-copy";
const READS: &str = "answered-reads";
const WRITES: &str = "checked-writes";
const NEVER_STALE: &str = "never-stale";
const NEVER_LOST: &str = "never-lost";
/// The end of the name of an exclusion with that condition.
const WHILE_CLOCKS_AGREE: &str = "-while-clocks-agree";

/// The text of such an exclusion, and its footnote.
pub(super) const NEVER_WITH_CLOCKS: [&str; 2] = ["never*", "* while clocks agree"];

/// The acknowledged writes that only the failing nodes had, in the time before a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
#[derive(Clone, Copy, Debug)]
pub struct Exclusions {
    /// The condition under which no read misses an acknowledged write. `None` if the mode allows stale reads.
    pub stale_reads: Option<Exclusion>,
    /// The condition under which no acknowledged write is lost. `None` if the mode allows such a loss.
    pub lost_writes: Option<Exclusion>,
}

/// The condition under which a mode rules out stale reads or lost writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exclusion {
    /// Under all faults.
    Always,
    /// As long as the clocks stay within the mode's bounds.
    WhileClocksAgree,
}

impl ModeRecord {
    /// Stores the risks of a situation's plans.
    #[doc(hidden)]
    pub fn set_risks(&mut self, situation: &str, plans: &[Risk]) {
        if plans.contains(&Risk::WithoutCopy) {
            self.figures.insert(format!("{WITHOUT_COPY}:{situation}"), 1);
            return;
        }

        let bounded = plans.iter().filter_map(|risk| match *risk {
            Risk::Bounded { mean_thousandths, most, longest_ns } => Some([mean_thousandths, most, longest_ns]),
            Risk::WithoutCopy => None,
        });
        for (at, name) in [MEAN_AT_RISK, AT_RISK, RPO].into_iter().enumerate() {
            let mut values: Vec<u64> = bounded.clone().map(|figures| figures[at]).collect();
            values.sort_unstable();
            let name = format!("{name}:{situation}");
            self.most.extend(values.last().map(|most| (name.clone(), *most)));
            self.figures.extend(percentile(&values, 50).map(|median| (name, median)));
        }
    }

    /// Stores the numbers of reads and writes among which stale and lost ones were counted.
    #[doc(hidden)]
    pub fn set_answers(&mut self, situation: &str, reads: u64, writes: u64) {
        self.figures.extend([(format!("{READS}:{situation}"), reads), (format!("{WRITES}:{situation}"), writes)]);
    }

    #[doc(hidden)]
    pub fn set_exclusions(&mut self, Exclusions { stale_reads, lost_writes }: Exclusions) {
        for (name, exclusion) in [(NEVER_STALE, stale_reads), (NEVER_LOST, lost_writes)] {
            let name = match exclusion {
                Some(Exclusion::Always) => name.to_owned(),
                Some(Exclusion::WhileClocksAgree) => format!("{name}{WHILE_CLOCKS_AGREE}"),
                None => continue,
            };
            self.figures.insert(name, 1);
        }
    }

    /// The risk in the worst plan of a situation, if it was measured.
    pub(super) fn risk(&self, situation: &str) -> Option<Risk> {
        if self.figures.contains_key(&format!("{WITHOUT_COPY}:{situation}")) {
            return Some(Risk::WithoutCopy);
        }
        let most = |name: &str| self.most.get(&format!("{name}:{situation}")).copied();
        Some(Risk::Bounded { mean_thousandths: most(MEAN_AT_RISK)?, most: most(AT_RISK)?, longest_ns: most(RPO)? })
    }

    fn exclusion(&self, name: &str) -> Option<Exclusion> {
        if self.failed > 0 {
            None
        } else if self.figures.contains_key(name) {
            Some(Exclusion::Always)
        } else {
            self.figures.get(&format!("{name}{WHILE_CLOCKS_AGREE}")).and(Some(Exclusion::WhileClocksAgree))
        }
    }
}

impl Risk {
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
    /// The figures with the number of chances for it, and with its exclusion.
    chances: &'static str,
    exclusion: &'static str,
}

pub(super) const LOST_WRITES: Harm =
    Harm { measure: |situation| situation.lost_writes, show: Cell::number, chances: WRITES, exclusion: NEVER_LOST };
pub(super) const STALE_READS: Harm =
    Harm { measure: |situation| situation.stale_reads, show: Cell::percent, chances: READS, exclusion: NEVER_STALE };

impl Harm {
    /// Returns the situation with the most harm, or `None` if no run showed any.
    pub fn worst<'a>(&self, mode: &'a MeasuredMode) -> Option<(&'a Situation, Figure)> {
        let figures = mode.situations.iter().filter_map(|situation| Some((situation, (self.measure)(situation)?)));
        figures.filter(|(_, figure)| figure.most > 0.0).max_by(|one, other| one.1.mean.total_cmp(&other.1.mean))
    }

    pub fn is_excluded(&self, mode: &MeasuredMode) -> bool {
        mode.exclusion(self.exclusion).is_some()
    }

    /// The worst of these situations. Without any harm, it says `never`, or among how many requests there was none.
    pub fn cell(&self, mode: &MeasuredMode, situations: &[&Situation]) -> Cell {
        let figures = situations.iter().filter_map(|situation| (self.measure)(situation));
        let worst = figures.max_by(|one, other| one.mean.total_cmp(&other.mean));
        let cell = (self.show)(worst);

        match (worst, mode.exclusion(self.exclusion)) {
            (None, _) => cell,
            (Some(figure), _) if figure.most > 0.0 => Cell { class: "reduced", ..cell },
            (_, Some(Exclusion::Always)) => Cell::text("never"),
            (_, Some(Exclusion::WhileClocksAgree)) => Cell::text(NEVER_WITH_CLOCKS[0]),
            (_, None) => {
                let measured = situations.iter().filter(|situation| (self.measure)(situation).is_some());
                let chances =
                    measured.map(|situation| mode.figures.get(&format!("{}:{}", self.chances, situation.name)));
                chances.sum::<Option<u64>>().map_or(cell, |chances| Cell::text(format!("0 of {}", grouped(chances))))
            }
        }
    }
}
