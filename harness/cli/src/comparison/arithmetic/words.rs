//! A path in words: `at the leader: one round trip to a majority, no sync`.

use shakedown_system::paths::{Leg, Path, Placement, Quorum};

pub(crate) fn of(path: Path, placement: Placement) -> String {
    let mut parts = round_trips(path.legs, placement);
    if parts.is_empty() {
        parts.push("no further round trip".to_owned());
    }
    parts.push(syncs(path.legs).unwrap_or_else(|| "no sync".to_owned()));

    let entry = if path.begins_at_leader { "leader" } else { "nearest node" };
    let mut words = format!("at the {entry}: {}", parts.join(", "));
    if path.on_one_shard.is_some() {
        words += "; less on one shard";
    }
    if let Some((condition, legs)) = path.detour {
        let mut parts = round_trips(legs, placement);
        parts.extend(syncs(legs));
        words += &format!("; {condition}, also {}", parts.join(" and "));
    }
    words
}

/// Equal legs are named once, with their number.
fn round_trips(legs: &[Leg], placement: Placement) -> Vec<String> {
    let goals: Vec<String> = legs.iter().filter_map(|leg| goal(*leg, placement)).collect();
    let mut parts = Vec::new();
    for (_, goal) in goals.iter().enumerate().filter(|(at, goal)| !goals[..*at].contains(goal)) {
        let count = goals.iter().filter(|other| *other == goal).count();
        let trips = if parts.is_empty() { counted(count, "round trip") } else { number(count) };
        parts.push(format!("{trips} {goal}"));
    }

    if legs.iter().any(|leg| matches!(leg, Leg::Heartbeat(_))) {
        parts.push("a wait for the next heartbeat".to_owned());
    }
    parts
}

fn goal(leg: Leg, placement: Placement) -> Option<String> {
    let words = match (leg, placement) {
        (Leg::Sync | Leg::Heartbeat(_), _) => return None,
        (Leg::Client, _) => "to the client",
        (Leg::Leader, _) => "to the leader",
        (Leg::Majority, _) => "to a majority",
        (Leg::ReadQuorum, Placement::Ring { read: quorum, .. })
        | (Leg::WriteQuorum, Placement::Ring { write: quorum, .. }) => match quorum {
            Quorum::Local => "to a majority of the region's copies (of all if it has none)",
            Quorum::Each => "to a majority of the copies in each region",
            Quorum::Of(1) | Quorum::LocalOne => "to the nearest copy",
            Quorum::Of(size) => return Some(format!("to {} copies", number(size))),
        },
        (Leg::Shards | Leg::ReadQuorum | Leg::WriteQuorum, _) => "to the shards",
        (Leg::Acceptors, _) => "through the shards and a majority",
    };
    Some(words.to_owned())
}

fn syncs(legs: &[Leg]) -> Option<String> {
    let count = legs.iter().filter(|leg| **leg == Leg::Sync).count();
    (count > 0).then(|| counted(count, "sync"))
}

fn counted(count: usize, noun: &str) -> String {
    format!("{} {noun}{}", number(count), if count == 1 { "" } else { "s" })
}

fn number(count: usize) -> String {
    ["no", "one", "two", "three", "four"].get(count).map_or_else(|| count.to_string(), |word| (*word).to_owned())
}
