//! The copies of the data that a failure takes. They usually show why a mode does not survive it.

use serde::{Deserialize, Serialize};

/// The copies of the key that a failure hits hardest, in one plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Copies {
    /// The number of nodes that store the key.
    pub all: usize,
    /// Those of them that are down, or on the smaller side of a partition.
    pub lost: usize,
    /// True if other keys lose fewer copies.
    pub differs_by_key: bool,
    /// True if the witness is lost too. `None` if the system has none.
    pub witness_lost: Option<bool>,
}

/// Describes the copies of some plans: `2 of 4 copies are left; the witness has none`. Returns `None` without plans.
pub(super) fn in_words(plans: &[Copies], is_partition: bool) -> Option<String> {
    let all = plans.first()?.all;
    if all == 1 {
        return Some("each key has only one copy".to_owned());
    }

    let counts = || plans.iter().map(|plan| if is_partition { plan.lost } else { all - plan.lost });
    let fewest = counts().min()?;
    let most = counts().max()?;

    let count = if fewest == most { most.to_string() } else { format!("{fewest} to {most}") };
    let keys = if plans.iter().any(|plan| plan.differs_by_key) { " of some keys" } else { "" };
    let verb = if fewest == 1 && most == 1 { "is" } else { "are" };
    let state = if is_partition { "cut off" } else { "left" };
    let witness = witness_in_words(plans, is_partition).map(|witness| format!("; {witness}")).unwrap_or_default();
    Some(format!("{count} of {all} copies{keys} {verb} {state}{witness}"))
}

fn witness_in_words(plans: &[Copies], is_partition: bool) -> Option<String> {
    let is_lost: Vec<bool> = plans.iter().map(|plan| plan.witness_lost).collect::<Option<_>>()?;
    let state = if is_partition { "cut off" } else { "down" };

    Some(match (is_lost.contains(&true), is_lost.contains(&false)) {
        (false, _) => "the witness has none".to_owned(),
        (true, false) => format!("the witness is {state}"),
        (true, true) => format!("the witness has none, and is {state} in some plans"),
    })
}
