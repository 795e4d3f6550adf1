//! Faults as clauses of a sentence.

use shakedown_checkers::sorting::SharedSort;

use crate::page::text::{clipped, counted, listed, seconds};
use crate::record::{FaultRecord, RunRecord};

/// The maximum number of faults in a sentence.
pub const MOST: usize = 2;

/// Describes faults as clauses: `n2 was cut off and n1 lost power`. Returns `None` if there are none.
pub fn clauses(faults: &[&FaultRecord], record: &RunRecord) -> Option<String> {
    let mut clauses: Vec<String> = Vec::new();
    for fault in faults {
        let clause = clause(fault, record);
        if !clauses.contains(&clause) {
            clauses.push(clause);
        }
    }
    let more = clauses.len().saturating_sub(MOST);
    clauses.truncate(MOST);
    match (clauses.is_empty(), more) {
        (true, _) => None,
        (_, 0) => Some(listed(&clauses)),
        _ => Some(format!("{}, among {}", clauses.join(", "), counted(faults.len() as u64, "fault"))),
    }
}

/// Names the nodes of a description such as `n4 clients-1 n3 (leader)` in order. Clients are left out.
fn side(text: &str) -> String {
    let is_node = |word: &&str| !word.starts_with('(') && !word.starts_with("clients-");
    let mut nodes: Vec<&str> = text.split(' ').filter(is_node).collect();
    nodes.shared_sort_by_key(|node| (node.len(), *node));
    if nodes == ["all"] { "all nodes".to_owned() } else { clipped(&listed(&nodes), 40) }
}

/// Describes a fault in the past tense, without its time: `n2 was cut off from the others`.
pub fn clause(fault: &FaultRecord, record: &RunRecord) -> String {
    let targets: Vec<&str> = fault
        .targets
        .iter()
        .map(String::as_str)
        .filter(|target| record.nodes.iter().any(|node| node == target))
        .collect();
    let is_plural = targets.len() != 1;
    let nodes = match targets.len() {
        0 => "some machines".to_owned(),
        all if all == record.nodes.len() && all > 1 => "all nodes".to_owned(),
        _ => listed(&targets),
    };
    let (was, their) = if is_plural { ("were", "their") } else { ("was", "its") };
    // The amount is behind the nodes: `n1, 400 ms more`.
    let counts = |effect| fault.effects.get(effect).is_some_and(|count| *count > 0);
    let is_refused = counts("commands refused") && !counts("commands done");
    let amount = || clipped(fault.description.rsplit_once(", ").map_or("", |(_, amount)| amount), 40);
    match fault.kind.as_str() {
        "partition" if fault.description.ends_with("| clients") => format!("{nodes} {was} cut off from clients"),
        "partition" if fault.description.ends_with("| the others") => format!("{nodes} {was} cut off from the others"),
        "partition" => match fault.description.split(" | ").map(side).collect::<Vec<_>>().as_slice() {
            [one, other] => {
                let was = if one.contains(' ') { "were" } else { "was" };
                format!("{one} {was} cut off from {other}")
            }
            sides => format!("the network was split into {}", sides.join(" | ")),
        },
        "one-way" => match fault.description.split_once(" not heard by ") {
            Some((from, to)) => {
                let (from, to) = (side(from), if to == "all" { "the others".to_owned() } else { side(to) });
                format!("{from} could not reach {to}, but messages from {to} still arrived")
            }
            None => "messages in one direction were lost".to_owned(),
        },
        "bridge" => match fault.description.split(" | ").map(side).collect::<Vec<_>>().as_slice() {
            [one, bridge, other] => format!("{one} could not reach {other}, only {bridge} reached all"),
            _ => "some nodes could not reach each other".to_owned(),
        },
        "ring" => "each node could only reach its neighbours on a ring".to_owned(),
        "flapping" => format!("{nodes} {was} repeatedly cut off"),
        "slow-link" => {
            let way = ["to", "from"].into_iter().find(|way| fault.description.starts_with(&format!("{way} ")));
            format!("messages {} {nodes} took {}", way.unwrap_or("of"), amount().replace(" more", " longer"))
        }
        "loss" => "messages were lost".to_owned(),
        "delay" | "reorder" | "late-message" => "messages were late".to_owned(),
        "duplicate" => "messages were duplicated".to_owned(),
        "corrupt" => "messages were corrupted".to_owned(),
        "stall" | "reset" => "connections broke".to_owned(),
        "crash" | "kill" => format!("{nodes} crashed and restarted"),
        "rolling-restart" => "the nodes were restarted in turn".to_owned(),
        "crash-loop" => format!("{nodes} crashed repeatedly"),
        "twin" => format!("{nodes} ran two processes"),
        "pause" => format!("{nodes} {was} paused"),
        "slow-node" => format!("{nodes} {was} slow"),
        "power-loss" => format!("{nodes} lost power"),
        "slow-sync" => format!("writing to the disk of {nodes} took {}", amount().replace(" more", " longer")),
        "failing-sync" => format!("fsync failed on {nodes}"),
        "lying-sync" => format!("fsync persisted nothing on {nodes}"),
        "full" => format!("the disk of {nodes} was full"),
        "misread" | "rot" => format!("the disk of {nodes} returned wrong data"),
        "lost-entry" => format!("the disk of {nodes} lost a file"),
        "wipe" => format!("{nodes} lost {their} disk"),
        "clock-jump" => match offset(fault) {
            Some(offset) if offset < 0 => format!("the clock of {nodes} was {} ms behind", -offset),
            Some(offset) => format!("the clock of {nodes} was {offset} ms ahead"),
            None => format!("the clock of {nodes} was wrong"),
        },
        "clock-drift" => format!("the clock of {nodes} ran {}", amount()),
        "clock-freeze" => format!("the clock of {nodes} stood still"),
        "clock-strobe" => format!("the clock of {nodes} was wrong"),
        "churn" => "clients reconnected".to_owned(),
        "burst" => "more requests arrived".to_owned(),
        "empty-cache" => format!("the {} of {nodes} {was} emptied", if is_plural { "caches" } else { "cache" }),
        "remove" | "reconfigure" | "transfer" if is_refused => {
            let command = match fault.kind.as_str() {
                "remove" => format!("remove {nodes} from the cluster"),
                "reconfigure" => "change the members of the cluster".to_owned(),
                _ => "hand over leadership".to_owned(),
            };
            format!("an attempt to {command} failed")
        }
        "remove" => format!("{nodes} {was} removed from the cluster"),
        "reconfigure" => "the members of the cluster were changed".to_owned(),
        "transfer" => "leadership was handed over".to_owned(),
        "snapshot" => format!("{nodes} took a snapshot"),
        "compact" => format!("{nodes} compacted {their} data"),
        "flag" => format!("the flag of new features was turned {}", clipped(&fault.description, 20)),
        "upgrade" => format!("{nodes} {was} upgraded"),
        "rollback" => format!("{nodes} {was} rolled back"),
        kind => format!("{} ({}) was active", clipped(kind, 40), clipped(&fault.description, 60)),
    }
}

/// Describes a fault, and says when it was active. A crash after which the nodes were down for long has two times:
/// `n2 crashed`, `at 0.141 s and restarted at 0.621 s`.
pub fn clause_and_time(fault: &FaultRecord, record: &RunRecord, at: u64) -> (String, String) {
    const LONG: u64 = 100_000_000;
    let (what, when) = (clause(fault, record), when(fault, at));
    let ended = fault.ended.filter(|ended| ended - fault.began.unwrap_or(*ended) >= LONG);
    match (what.strip_suffix(" and restarted"), ended) {
        (Some(crashed), Some(ended)) if ended <= at => {
            (crashed.to_owned(), format!("{when} and restarted at {} s", seconds(ended)))
        }
        (Some(crashed), Some(_)) => (crashed.to_owned(), format!("{when}, and was not up again yet")),
        _ => (what, when),
    }
}

/// Says when a fault was active, as seen at a later time: `at 0.300 s`, `from 0.300 s on`, `from 0.300 to 0.500 s`.
pub fn when(fault: &FaultRecord, at: u64) -> String {
    const INSTANT: [&str; 14] = [
        "flag",
        "crash",
        "kill",
        "power-loss",
        "wipe",
        "remove",
        "reconfigure",
        "transfer",
        "snapshot",
        "compact",
        "upgrade",
        "rollback",
        "empty-cache",
        "churn",
    ];
    let began = fault.began.unwrap_or_default();
    match fault.ended {
        _ if INSTANT.contains(&&*fault.kind) => format!("at {} s", seconds(began)),
        Some(ended) if ended < at => format!("from {} to {} s", seconds(began), seconds(ended)),
        _ => format!("from {} s on", seconds(began)),
    }
}

/// Returns true if the fault stops processes.
pub fn stops(fault: &FaultRecord) -> bool {
    const KINDS: [&str; 8] =
        ["crash", "kill", "power-loss", "wipe", "upgrade", "rollback", "rolling-restart", "crash-loop"];
    KINDS.contains(&&*fault.kind)
}

/// Returns true if the fault cuts one node off from the other.
pub fn separates(fault: &FaultRecord, one: &str, other: &str) -> bool {
    if !matches!(fault.kind.as_str(), "partition" | "flapping") {
        return false;
    }
    let sides: Vec<&str> = fault.description.split(" | ").collect();
    let side = |node: &str| {
        let named = sides.iter().position(|side| side.split([' ', ',']).any(|word| word == node));
        named.or(sides.iter().position(|side| side.starts_with("the others")))
    };
    match (side(one), side(other)) {
        (Some(one), Some(other)) => one != other,
        _ => false,
    }
}

/// Returns true if no message of one node reaches the other during the fault.
pub fn silences(fault: &FaultRecord, one: &str, other: &str) -> bool {
    let names = |side: &str, node: &str| side.split([' ', ',']).any(|word| word == node || word == "all");
    let one_way = fault.description.split_once(" not heard by ").filter(|_| fault.kind == "one-way");
    // A flapping link works in between.
    let is_cut = fault.kind == "partition" && separates(fault, one, other);
    one != other && (is_cut || one_way.is_some_and(|(from, to)| names(from, one) && names(to, other)))
}

/// Returns the milliseconds by which a clock was moved.
fn offset(fault: &FaultRecord) -> Option<i64> {
    fault.description.rsplit_once(", ")?.1.strip_suffix(" ms")?.parse().ok()
}

/// Describes a clock fault: `its clock 5000 ms behind`. Returns `None` for other faults.
pub fn wrong_clock(fault: &FaultRecord) -> Option<String> {
    match fault.kind.as_str() {
        "clock-jump" => Some(match offset(fault) {
            Some(offset) if offset < 0 => format!("its clock {} ms behind", -offset),
            Some(offset) => format!("its clock {offset} ms ahead"),
            None => "a wrong clock".to_owned(),
        }),
        "clock-drift" | "clock-strobe" => Some("a wrong clock".to_owned()),
        "clock-freeze" => Some("its clock stopped".to_owned()),
        _ => None,
    }
}
