//! The sentence that names the best mode of a table and says why, or says why there is none. `compare.js` names the same
//! modes, without the reasons and never as the best, when the reader changes the guarantees.

use super::respects::{NAMED, Respect, predicate};
use super::{Lead, MeasuredMode, Report, distinct};
use crate::text::listed;

impl Report<'_> {
    /// Names the best of the ranked modes of a table, or those between which the figures do not decide.
    pub(super) fn verdict(&self, ranked: &[&MeasuredMode]) -> Option<String> {
        let verdict = self.verdict_of_study(ranked)?;
        Some(match &self.sweep {
            Some(sweep) => format!("{} (see the sweep for other values). {verdict}", sweep.scope()),
            None => verdict,
        })
    }

    fn verdict_of_study(&self, ranked: &[&MeasuredMode]) -> Option<String> {
        let (first, others) = ranked.split_first()?;
        if others.is_empty() || first.situations.is_empty() || self.scenario.need.is_empty() || self.qualified() == 0 {
            return None;
        }
        if ranked.iter().any(|mode| mode.is_withheld()) {
            return Some("Too few requests to name a winner".to_owned());
        }

        // A rival is a mode that the first one does not beat.
        let rivals: Vec<&MeasuredMode> = others.iter().copied().filter(|other| !self.beats(first, other)).collect();
        if rivals.is_empty() {
            let reasons = self.reasons(first, others);
            return Some(match self.ahead.get(&first.name()) {
                Some(Lead::Confirmed) => format!("Best: {reasons}"),
                Some(Lead::Depends { option, finding }) => {
                    format!(
                        "The choice depends on the settings. Ahead with these: {reasons}. But with {option}, {finding}"
                    )
                }
                Some(Lead::Untested { reason }) => {
                    format!("Ahead with these settings: {reasons}. No winner is named, because {reason}")
                }
                None => format!("Ahead with these settings: {reasons}"),
            });
        }

        // Rivals that another mode beats are left out, unless that leaves none.
        let is_unbeaten = |rival: &&MeasuredMode| !others.iter().any(|other| self.beats(other, rival));
        let unbeaten: Vec<&MeasuredMode> = rivals.iter().copied().filter(is_unbeaten).collect();
        let rivals = if unbeaten.is_empty() { rivals } else { unbeaten };
        Some(format!("No clear winner: {}", self.differences(first, &rivals).join("; ")))
    }

    /// Says why a mode beats all others. If the reasons differ, each of a few others is named with its reason.
    fn reasons(&self, mode: &MeasuredMode, others: &[&MeasuredMode]) -> String {
        let (name, common) = (self.label(mode), self.common_advantages(mode, others));
        if !common.is_empty() {
            return format!("{name}, which {}", predicate(&common, 1));
        }
        if others.len() <= NAMED {
            return format!("{name}; {}", self.comparisons(mode, "it", others).join("; "));
        }
        let reasons = distinct(others.iter().filter_map(|other| self.advantages(mode, other).first().copied()));
        let reasons: Vec<String> = reasons.iter().map(|respect| predicate(&[*respect], 1)).collect();
        format!("{name}; against each other mode, it {}", reasons.join(", or "))
    }

    /// Names the rivals that equal the first mode, and says in which respects it and the other rivals are better.
    fn differences(&self, first: &MeasuredMode, rivals: &[&MeasuredMode]) -> Vec<String> {
        let (equal, mut different): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) =
            rivals.iter().partition(|rival| self.advantages(rival, first).is_empty());
        different.truncate(NAMED);
        let name = self.label(first);

        let mut clauses = Vec::new();
        if !equal.is_empty() {
            let mut names: Vec<String> = [first].iter().chain(&equal).map(|mode| self.label(mode)).collect();
            if names.len() > NAMED + 1 {
                names.splice(NAMED + 1.., ["others".to_owned()]);
            }
            clauses.push(format!("{} do not differ clearly", listed(&names)));
        }

        // After a list of equals, a bare "is faster" would contradict that list.
        let common = self.common_advantages(first, &different);
        if common.is_empty() || !equal.is_empty() {
            clauses.extend(self.comparisons(first, &name, &different));
        } else {
            clauses.push(format!("{name} {}", predicate(&common, 1)));
        }

        for (respects, names) in self.grouped(&different, |rival| self.advantages(rival, first)) {
            clauses.push(format!("{} {}", listed(&names), predicate(&respects, names.len())));
        }
        clauses
    }

    /// Returns the respects in which a mode is better than each of the others.
    fn common_advantages<'a>(&self, mode: &'a MeasuredMode, others: &[&MeasuredMode]) -> Vec<Respect<'a>> {
        let each = others.iter().map(|other| self.advantages(mode, other));
        each.reduce(|common, own| common.into_iter().filter(|one| own.contains(one)).collect()).unwrap_or_default()
    }

    /// Gives the first advantage of a mode over each of the others: `against a and b, it does not block`.
    fn comparisons(&self, mode: &MeasuredMode, subject: &str, others: &[&MeasuredMode]) -> Vec<String> {
        let groups = self.grouped(others, |other| self.advantages(mode, other).into_iter().take(1).collect());
        let clause = |(respects, names): (Vec<Respect>, Vec<String>)| {
            format!("against {}, {subject} {}", listed(&names), predicate(&respects, 1))
        };
        groups.into_iter().map(clause).collect()
    }

    /// Returns each distinct list of respects with the names of its modes. Modes without any are left out.
    fn grouped<'a>(
        &self,
        modes: &[&'a MeasuredMode],
        respects: impl Fn(&'a MeasuredMode) -> Vec<Respect<'a>>,
    ) -> Vec<(Vec<Respect<'a>>, Vec<String>)> {
        let lists = distinct(modes.iter().map(|mode| respects(mode)).filter(|list| !list.is_empty()));
        let group = |list: Vec<Respect<'a>>| {
            let names = modes.iter().filter(|mode| respects(mode) == list).map(|mode| self.label(mode)).collect();
            (list, names)
        };
        lists.into_iter().map(group).collect()
    }
}
