//! Says where the tasks of a service wait, if it hangs.

use std::collections::BTreeMap;

use shakedown_results::record::STUCK_ADMINISTRATION;
use shakedown_results::record::traffic::{Subject, TaskWait, Traffic};
use shakedown_results::{RunRecord, plural};
use shakedown_simulator::run::runner::{HUNG_REQUEST, NO_SETUP};

/// The number of awaits that are named.
const NAMED: usize = 5;

pub(crate) fn fact(record: &RunRecord, traffic: &Traffic) -> Option<String> {
    let waits = &traffic.waits[..];
    if let [wait @ TaskWait { is_spinning: true, .. }] = waits {
        return Some(format!("Shortly before {} was ended, a task of it was {}", wait.node, place(wait)?));
    }

    let hangs = ["no-recovery", STUCK_ADMINISTRATION, NO_SETUP, HUNG_REQUEST.name];
    record.anomalies.iter().find(|anomaly| anomaly.claimed && hangs.contains(&&*anomaly.name))?;
    if !traffic.origins.iter().any(|origin| matches!(origin.subject, Subject::Await { .. })) {
        return Some("To see where the tasks wait, give shakedown the feature `awaits`".to_owned());
    }

    let mut starts: BTreeMap<(&str, String), Vec<u64>> = BTreeMap::new();
    for wait in waits {
        let Some(place) = place(wait) else { continue };
        starts.entry((&wait.node, place)).or_default().push(wait.since);
    }

    // The others often wait for the task that has waited longest.
    let mut groups = Vec::from_iter(starts.iter().map(|(place, starts)| (starts.iter().min(), starts.len(), place)));
    groups.sort_unstable();
    let named = groups.into_iter().take(NAMED).filter_map(|(since, count, (node, place))| {
        Some(format!("{} of {node} {place}, from {:.3} s on", plural(count, "task"), *since? as f64 / 1e9))
    });
    Some(format!("Among the tasks that wait at the end: {}", named.reduce(|all, one| format!("{all}; {one}"))?))
}

fn place(wait: &TaskWait) -> Option<String> {
    match &wait.place {
        Some(place) => Some(format!("at {place}")),
        None => Some(format!("within the `spawn` at {}", wait.spawned_at.as_ref()?)),
    }
}
