//! The column beside the explanation: facts about the run, claims, remaining guarantees and other anomalies.

use serde_json::Value as Json;
use shakedown_checkers::History;

use super::RunPage;
use super::analysis::Analysis;
use crate::explain::explanation::Explanation;
use crate::explain::transactions::ShortNames;
use crate::explain::verdict::is_precaution;
use crate::record::names::{both_names, common_name_in};
use crate::record::replay::ReplayCommand;
use crate::record::{AnomalyRecord, ClaimRecord, RunRecord, VerdictWord};
use crate::text::{anomaly_words, clipped, counted, grouped, seconds, shortened, visible};

/// The content of the column.
pub(crate) struct Aside {
    pub replay: String,
    /// True if the command runs a test of the user's own service, which `shakedown replay` does not know.
    pub replays_test: bool,
    pub facts: Vec<Fact>,
    pub claims: Vec<Claim>,
    /// Explains why the run is invalid although claims held.
    pub claims_note: Option<&'static str>,
    pub fingerprint: Vec<String>,
    pub above: Vec<Above>,
    pub others: Vec<Other>,
}

impl Aside {
    pub(crate) fn new(analysis: &Analysis<'_>) -> Aside {
        let RunPage { record, history, trace, plan, .. } = analysis.page;
        let named = analysis.failing.filter(|anomaly| common_name_in(anomaly, history).is_some());
        let name = named.map(|anomaly| Fact::new("anomaly", both_names(anomaly, history)));
        let facts = name.into_iter().chain(facts(record, history, trace.len(), analysis.end));
        let timing = analysis.explanation.and_then(Explanation::steadiness).map(|words| Fact::new("plan", words));
        Aside {
            replay: visible(&record.replay),
            replays_test: ReplayCommand::from_record(record).is_test(),
            facts: timing.into_iter().chain(facts).chain(regions(record, plan)).collect(),
            claims: claims(record, analysis.explanation),
            claims_note: claims_note(record, analysis.explanation),
            fingerprint: fingerprint(record),
            above: above(record),
            others: others(analysis),
        }
    }
}

pub(crate) struct Fact {
    pub name: &'static str,
    pub value: String,
    pub code: bool,
}

impl Fact {
    fn new(name: &'static str, value: String) -> Fact {
        Fact { name, value, code: false }
    }

    fn code(name: &'static str, value: String) -> Fact {
        Fact { name, value, code: true }
    }
}

pub(crate) struct Claim {
    pub claim: String,
    pub summary: String,
    pub class: &'static str,
    pub verdict: &'static str,
}

/// An additional anomaly.
pub(crate) struct Other {
    pub names: Vec<String>,
    pub breaks: Vec<String>,
    pub claimed: bool,
    /// True for an invariant that stands for no guarantee.
    pub is_invariant: bool,
    /// True if only an invariant that protects the guarantee was broken.
    pub is_risk: bool,
    pub sentence: String,
    pub indices: Vec<u64>,
    pub more: usize,
}

/// A guarantee just above those that held.
pub(crate) struct Above {
    pub level: String,
    pub anomaly: String,
    pub sentence: String,
    pub index: Option<u64>,
}

fn facts(record: &RunRecord, history: &History, lines: usize, end: u64) -> Vec<Fact> {
    let mut facts = identity(record);
    facts.push(size(record, history));
    if !record.nodes.is_empty() {
        facts.push(extent(record, lines, end));
        // Maelstrom's nodes and most reduced runs have no probes, so they do not show a recovery.
        let is_unmeasured = record.has_programs() && record.recovered && record.phases.recovered.is_none();
        facts.extend(
            (record.faults > 0 && !is_unmeasured && !(record.is_reduced() && record.recovered))
                .then(|| recovery(record)),
        );
    }
    facts
}

fn repetition(record: &RunRecord) -> String {
    match record.difference() {
        Some(difference) => format!("in simulated time, but this run does not repeat: {}", visible(difference)),
        None if record.is_real() => "real, so this run does not repeat".to_owned(),
        None if let Some(second_run) = record.second_run() => {
            format!("in simulated time; {} was the same", second_run.extent())
        }
        None => "in simulated time".to_owned(),
    }
}

/// Returns what was run: seed, workload and defect.
fn identity(record: &RunRecord) -> Vec<Fact> {
    let mut facts = match record.nodes.is_empty() {
        true => vec![Fact::new("model", visible(&record.workload))],
        false => vec![
            Fact::code("seed", record.seed.to_string()),
            Fact::code("event hash", visible(&record.events_hash)),
            Fact::new("workload", visible(&record.workload)),
        ],
    };
    facts.extend(record.has_programs().then(|| Fact::new("processes", repetition(record))));
    if let [Some(first), Some(second)] = [0, 1].map(|process| record.client_id(process)) {
        facts.push(Fact::new("clients", format!("the nodes know client 0 as {first}, 1 as {second}, and so on")));
    }
    facts.extend(record.repetitions().map(|repetitions| Fact::new("plan", repetitions)));
    if let Some(defect) = &record.defect {
        facts.push(Fact::new("defect", format!("{} (planted)", visible(defect))));
    }
    if let Some(shrunk) = &record.shrunk {
        facts.push(Fact::new("needs", record.needs().unwrap_or_default() + shrunk.minimality()));
        facts.push(Fact::code("shrunk from", visible(&shrunk.from)));
    }
    facts
}

/// Counts the operations. Those of the workload stand apart, so that their number agrees with the rest of the report.
fn size(record: &RunRecord, history: &History) -> Fact {
    let all = history.len() as u64;
    let of_workload = match (record.evidence.as_ref(), &record.shrunk) {
        (Some(evidence), _) => all.min(evidence.operations_run),
        (None, Some(shrunk)) => all.min(shrunk.operations[1] as u64),
        (None, None) => all,
    };

    let mut operations = counted(of_workload, "operation");
    if of_workload < all {
        let others = grouped(all - of_workload);
        operations += &format!(", and {others} for setup, liveness checks or final reads; together");
    }

    let outcomes = record.operations;
    let [ok, fail, info] = [outcomes.ok, outcomes.fail, outcomes.info].map(|count| grouped(count as u64));
    Fact::new("size", format!("{operations}: {ok} ok, {fail} fail, {info} info"))
}

/// Returns the duration, and the numbers of nodes, faults and events.
fn extent(record: &RunRecord, lines: usize, end: u64) -> Fact {
    let [nodes, faults, lines] = [(record.nodes.len(), "node"), (record.faults, "fault"), (lines, "trace line")]
        .map(|(count, what)| counted(count as u64, what));
    Fact::new("", format!("{} s, {nodes}, {faults}, {lines}", seconds(end)))
}

/// Lists the regions of the plan with their nodes, the round trips, and the factor of the timeouts.
fn regions(record: &RunRecord, plan: &Json) -> Option<Fact> {
    let deployment = &plan["deployment"];
    // A comparison without regions uses these to place its nodes and clients.
    let names: Vec<&str> =
        deployment["regions"].as_array()?.iter().filter_map(|region| region["name"].as_str()).collect();
    if matches!(names[..], ["all"] | ["majority", "minority"] | ["minority", "majority"]) {
        return None;
    }

    let region = |region: &Json| {
        // A region still lists the nodes that shrinking has removed.
        let nodes = region["nodes"].as_array()?.iter().filter_map(Json::as_str);
        let nodes: Vec<&str> = nodes.filter(|node| record.nodes.iter().any(|kept| kept == node)).collect();
        let nodes = if nodes.is_empty() { "only clients".to_owned() } else { nodes.join(" ") };
        Some(format!("{} ({nodes})", region["name"].as_str()?))
    };
    let round_trip =
        |pair: &Json| Some(format!("{}-{} {} ms", pair[0].as_str()?, pair[1].as_str()?, pair[2].as_u64()?));

    let regions: Vec<String> = deployment["regions"].as_array()?.iter().filter_map(region).collect();
    let round_trips: Vec<String> =
        deployment["rtt_ms"].as_array().into_iter().flatten().filter_map(round_trip).collect();
    let factor = deployment["timeout_factor"].as_u64().filter(|factor| *factor > 1);
    let timeouts = factor.map(|factor| format!("timeouts {factor} times as long")).unwrap_or_default();

    let mut parts = vec![regions.join(", "), round_trips.join(", "), timeouts];
    parts.retain(|part| !part.is_empty());
    (!regions.is_empty()).then(|| Fact::new("regions", clipped(&parts.join("; "), 400)))
}

fn recovery(record: &RunRecord) -> Fact {
    let after = match record.phases.recovered {
        Some(_) if record.anomalies.iter().any(|anomaly| anomaly.name == "metastable-failure") => {
            "not while the load lasted".to_owned()
        }
        _ if !record.recovered => "no".to_owned(),
        Some(recovered) => {
            format!("within {} s after the faults ended", seconds(recovered.saturating_sub(record.phases.healed)))
        }
        None => "yes".to_owned(),
    };
    Fact::new("recovered", after)
}

fn claims(record: &RunRecord, explanation: Option<&Explanation>) -> Vec<Claim> {
    let was_broken = |claim: &ClaimRecord| explanation.is_some_and(|explanation| explanation.was_broken(&claim.claim));
    record
        .claims
        .iter()
        .map(|claim| Claim {
            claim: visible(&claim.claim),
            summary: visible(&claim.summary),
            class: if was_broken(claim) { VerdictWord::Invalid } else { claim.verdict }.as_str(),
            verdict: match claim.verdict {
                VerdictWord::Valid if was_broken(claim) => "held here, ✗ broken before shrinking",
                VerdictWord::Valid => "✓ held",
                VerdictWord::Unknown if record.unexercised().any(|idle| idle == claim.claim) => "– not exercised",
                VerdictWord::Unknown => "? undecided",
                VerdictWord::Invalid if is_at_risk(record, &claim.claim) => "✗ at risk",
                VerdictWord::Invalid => "✗ broken",
            },
        })
        .collect()
}

/// Says why a run is invalid although some or all of its claims held.
fn claims_note(record: &RunRecord, explanation: Option<&Explanation>) -> Option<&'static str> {
    if record.verdict != VerdictWord::Invalid || record.example().is_some() {
        return None;
    }

    let is = |verdict: VerdictWord| move |claim: &&ClaimRecord| claim.verdict == verdict;
    let held = record.claims.iter().filter(is(VerdictWord::Valid)).count();
    let broken: Vec<&ClaimRecord> = record.claims.iter().filter(is(VerdictWord::Invalid)).collect();
    let have_others_held = held > 0 && held + broken.len() == record.claims.len();

    match &broken[..] {
        _ if explanation.is_some_and(|explanation| explanation.has_lost_harm(record)) => {
            Some("Clients saw harm in the original run that the shrunk run does not show.")
        }
        [] if held > 0 => Some(match record.anomalies.iter().find(|anomaly| anomaly.claimed)?.name.as_str() {
            "no-recovery" => {
                "Invalid all the same: at the end, a request did not succeed in time. All answers were right."
            }
            crate::record::STUCK_ADMINISTRATION => {
                "Invalid all the same: at the end, an operator's command did not succeed. All answers were right."
            }
            "panic" | "failure" => "Invalid all the same: a node crashed. What clients were told was right.",
            _ => "Invalid all the same: a check inside the system failed.",
        }),
        [_, ..] if broken.iter().all(|claim| is_at_risk(record, &claim.claim)) => {
            Some("At risk: an invariant that protects this guarantee was broken, but no result of this run shows it.")
        }
        [_, _, ..] if have_others_held => Some("Each broken guarantee fails the run. The others held in this run."),
        [_] if have_others_held => Some("One broken guarantee fails the run. The others held in this run."),
        _ => None,
    }
}

/// Returns true if only invariants were broken that protect the claim.
fn is_at_risk(record: &RunRecord, claim: &str) -> bool {
    let mut broken = record.anomalies.iter().filter(|anomaly| anomaly.claimed && anomaly.breaks == claim).peekable();
    broken.peek().is_some() && broken.all(|anomaly| is_precaution(record, anomaly))
}

/// A history can satisfy a level although it shows too little to decide the claim.
fn fingerprint(record: &RunRecord) -> Vec<String> {
    let words = |level: &String| {
        let is_open = record.claims.iter().any(|claim| claim.claim == *level && claim.verdict == VerdictWord::Unknown);
        visible(level) + if is_open { " (only as far as the history goes)" } else { "" }
    };
    record.fingerprint.iter().map(words).collect()
}

fn above(record: &RunRecord) -> Vec<Above> {
    let rows = record.ruled_out_by.iter().map(|ruled| Above {
        level: clipped(&ruled.level, 60),
        // Some anomalies are named after the guarantee that they break.
        anomaly: if ruled.anomaly == ruled.level { String::new() } else { anomaly_words(&ruled.anomaly) },
        sentence: shortened(&ruled.sentence, 400),
        // The last operation is usually the read that should have seen the write.
        index: ruled.operations.last().copied(),
    });
    rows.collect()
}

/// Returns the other anomalies. Those with the same sentence share an entry: a cycle often breaks several guarantees.
fn others(analysis: &Analysis<'_>) -> Vec<Other> {
    const INDICES: usize = 6;
    let Analysis { page: RunPage { record, history, .. }, failing, .. } = *analysis;

    let mut others: Vec<Other> = Vec::new();
    for anomaly in &record.anomalies {
        let is_failing = failing.is_some_and(|failing| std::ptr::eq(failing, anomaly));
        if is_failing || repeats_claimed(record, anomaly) {
            continue;
        }

        let name = both_names(anomaly, history);
        let breaks = visible(&anomaly.breaks);
        let sentence = other_sentence(analysis, anomaly);
        let same = others.iter_mut().find(|other| other.sentence == sentence && other.claimed == anomaly.claimed);
        if let Some(same) = same {
            add_name(&mut same.names, name);
            add_name(&mut same.breaks, breaks);
            continue;
        }

        let is_claim = record.claims.iter().any(|claim| claim.claim == anomaly.breaks);
        others.push(Other {
            names: vec![name],
            breaks: vec![breaks],
            claimed: anomaly.claimed,
            is_invariant: anomaly.claimed && anomaly.name == anomaly.breaks && !is_claim,
            is_risk: is_at_risk(record, &anomaly.breaks),
            sentence,
            indices: anomaly.operations.iter().copied().take(INDICES).collect(),
            more: anomaly.operations.len().saturating_sub(INDICES),
        });
    }
    others
}

/// An anomaly that breaks a claim is not allowed, even if it also breaks a guarantee that is not claimed.
fn repeats_claimed(record: &RunRecord, anomaly: &AnomalyRecord) -> bool {
    let mut claimed = record.anomalies.iter().filter(|other| other.claimed);
    !anomaly.claimed && claimed.any(|other| other.name == anomaly.name && other.operations == anomaly.operations)
}

fn other_sentence(analysis: &Analysis<'_>, anomaly: &AnomalyRecord) -> String {
    let is_repeated = analysis.failing.is_some_and(|failing| failing.sentence == anomaly.sentence);
    if is_repeated && !anomaly.operations.is_empty() {
        return "in the same operations as the main failure".to_owned();
    }

    shortened(&ShortNames::new(&analysis.transactions).apply(&anomaly.sentence), 400)
}

fn add_name(names: &mut Vec<String>, name: String) {
    if !names.contains(&name) {
        names.push(name);
    }
}
