//! Finds where a failing and a passing run first differ in what a node did.
//!
//! An action is a difference if the other run lacks it. Its time does not matter, except that both runs are compared
//! only up to the failure. So a write that a node applies after the stale read counts as missing.

use std::collections::{BTreeSet, HashMap, HashSet};

use shakedown_checkers::Operation;
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::explanation::{Action, Difference};
use shakedown_results::traffic::Traffic;

use super::actions::{self, Act};
use super::operations;
use crate::catalogue::JudgedRun;
use crate::shrink::Failure;

/// The number of actions to show for each run.
const SHOWN: usize = 3;
/// The maximum length of an action's words, in characters.
const LONGEST: usize = 200;

type Recorded<'a> = (&'a JudgedRun, &'a Traffic);

/// The earliest difference, the first one on the node where the failure showed, and the result that a client got.
pub fn between(failure: &Failure, failing: Recorded<'_>, passing: Recorded<'_>) -> Vec<Difference> {
    let proof = operations::proof(failure, failing.0);
    let counterpart = |operation: &Operation<'_>| operations::counterpart(*operation, failing.0, passing.0);
    let until = failure.complete_at(failing.0).unwrap_or(u64::MAX);
    let passing_until =
        proof.iter().filter_map(|operation| counterpart(operation)?.completed_at()).max().unwrap_or(until);
    let (ours, theirs) = (actions::of(failing.0, failing.1), actions::of(passing.0, passing.1));
    let nodes: BTreeSet<&String> = ours.keys().chain(theirs.keys()).collect();
    let of_node = |node: &String| {
        let [ours, theirs] = [&ours, &theirs].map(|acts| acts.get(node).map_or(&[][..], Vec::as_slice));
        first_difference(node, (ours, until), (theirs, passing_until))
    };
    let mut all: Vec<(u64, Difference)> = nodes.into_iter().filter_map(of_node).collect();
    // Clients mostly react to nodes, and their results are shown anyway.
    all.shared_sort_by_key(|(at, difference)| (!failing.0.plan.nodes.contains(&difference.node), *at));
    let suspects = suspects(failure, failing, proof.last());
    let suspect = all.iter().position(|(_, difference)| suspects.contains(&difference.node));
    let chosen = all.into_iter().enumerate().filter(|(nth, _)| *nth == 0 || Some(*nth) == suspect);
    let result = proof.iter().rev().find_map(|operation| of_results(*operation, counterpart(operation)?));
    chosen.map(|(_, (_, difference))| difference).chain(result).collect()
}

/// The node that gave the wrong answer, or else those that acted when the invariant broke.
fn suspects(failure: &Failure, (failing, traffic): Recorded<'_>, wrong: Option<&Operation<'_>>) -> Vec<String> {
    let trace = failing.trace();
    let Some(wrong) = wrong.map(|wrong| wrong.index()) else {
        let at = failure.shown_by(failing).and_then(|anomaly| anomaly.at);
        let lines = trace.into_iter().filter(|line| Some(line.time) == at && actions::is_action(line));
        return lines.map(|line| line.node).collect();
    };
    let answered = trace.into_iter().rfind(|line| actions::answered(line) == Some(wrong)).map(|line| line.node);
    let mut answers = traffic.messages.iter().filter(|message| !failing.plan.nodes.contains(&message.to));
    let last = answers.rfind(|message| message.operation == Some(wrong) && message.arrived.is_some());
    answered.or(last.map(|message| message.from.clone())).into_iter().collect()
}

fn of_results(ours: Operation<'_>, theirs: Operation<'_>) -> Option<Difference> {
    let result = |one: Operation<'_>| Some(action(one.completed_at()?, operations::words(one)));
    let (failing, passing) = (result(ours)?, result(theirs)?);
    let node = format!("client {}", ours.process());
    (failing.words != passing.words).then(|| Difference { node, failing: vec![failing], passing: vec![passing] })
}

/// The actions of a node, and the time up to which they are compared.
type Compared<'a> = (&'a [Act], u64);

/// Returns the time and the actions with which a node first differs.
fn first_difference(node: &str, ours: Compared<'_>, theirs: Compared<'_>) -> Option<(u64, Difference)> {
    let [our_part, their_part] =
        [ours, theirs].map(|(acts, until)| &acts[..acts.partition_point(|act| act.at <= until)]);
    let (only_ours, only_theirs) = (missing(our_part, their_part), missing(their_part, our_part));
    let at = only_ours.first().into_iter().chain(only_theirs.first()).map(|act| act.at).min()?;
    // If the other run has all actions of a run, its next actions are shown, without repeats such as heartbeats.
    let next = |only: Vec<&Act>, all: &[Act]| match only.is_empty() {
        true => shown(all.iter().filter(|act| act.at >= at && !act.is_repeat)),
        false => shown(only.into_iter()),
    };
    let (failing, passing) = (next(only_ours, ours.0), next(only_theirs, theirs.0));
    Some((at, Difference { node: node.to_owned(), failing, passing }))
}

/// The actions that the other run lacks, without repeats. Events and syncs are matched one to one, because doing one
/// twice may be the mistake. A message matches any equal one, because a fault may cause a retransmission.
fn missing<'a>(ours: &'a [Act], theirs: &[Act]) -> Vec<&'a Act> {
    let timed = |acts: &[Act]| acts.iter().map(|act| (act.at, act.words.clone())).collect::<HashSet<_>>();
    let (our_times, their_times) = (timed(ours), timed(theirs));
    let sent: HashSet<_> = theirs.iter().map(|act| (&act.words, &act.to)).collect();
    // Equal actions at equal times are matched first. Otherwise an additional sync would always seem to be the last.
    let mut partners: HashMap<&str, usize> = HashMap::new();
    for act in theirs.iter().filter(|act| !our_times.contains(&(act.at, act.words.clone()))) {
        *partners.entry(&act.words).or_default() += 1;
    }
    let mut has_partner = |act: &Act| match (&act.to, partners.get_mut(act.words.as_str())) {
        (Some(_), _) => sent.contains(&(&act.words, &act.to)),
        _ if their_times.contains(&(act.at, act.words.clone())) => true,
        (None, Some(left)) if *left > 0 => {
            *left -= 1;
            true
        }
        (None, _) => false,
    };
    ours.iter().filter(|act| !has_partner(act) && !act.is_repeat).collect()
}

/// The first few distinct actions. A message to several receivers is one action.
fn shown<'a>(acts: impl Iterator<Item = &'a Act>) -> Vec<Action> {
    let mut groups: Vec<(&Act, Vec<&str>)> = Vec::new();
    for act in acts {
        match groups.iter().position(|(first, _)| first.words == act.words) {
            Some(nth) => {
                let (first, receivers) = &mut groups[nth];
                let to = act.to.as_deref().filter(|to| first.at == act.at && !receivers.contains(to));
                receivers.extend(to);
            }
            None if groups.len() == SHOWN => break,
            None => groups.push((act, act.to.as_deref().into_iter().collect())),
        }
    }
    let worded = |(act, receivers): (&Act, Vec<&str>)| match receivers.is_empty() {
        true => action(act.at, act.words.clone()),
        false => action(act.at, format!("{} to {}", act.words, receivers.join(", "))),
    };
    groups.into_iter().map(worded).collect()
}

fn action(at: u64, mut words: String) -> Action {
    if let Some((end, _)) = words.char_indices().nth(LONGEST) {
        words.replace_range(end.., "…");
    }
    Action { at, words }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acts(all: &[(u64, &str)]) -> Vec<Act> {
        all.iter().map(|(at, words)| Act { at: *at, words: (*words).to_owned(), ..Act::default() }).collect()
    }

    #[test]
    fn a_shift_in_time_is_no_difference() {
        let (ours, theirs) = (acts(&[(1, "voted"), (9, "synced")]), acts(&[(2, "synced"), (3, "voted")]));
        assert_eq!(first_difference("n1", (&ours, 9), (&theirs, 9)), None);
    }

    #[test]
    fn an_action_that_happens_twice_is_a_difference() {
        let (ours, theirs) = (acts(&[(1, "charged"), (5, "charged")]), acts(&[(5, "charged")]));
        let (at, difference) = first_difference("n1", (&ours, 9), (&theirs, 9)).unwrap();
        assert_eq!((at, difference.failing), (1, vec![action(1, "charged".to_owned())]));
    }

    #[test]
    fn a_broadcast_is_one_action() {
        let vote = |to: &str| Act { words: "sent Vote".to_owned(), to: Some(to.to_owned()), ..Act::default() };
        assert_eq!(shown([vote("n2"), vote("n3")].iter()), [action(0, "sent Vote to n2, n3".to_owned())]);
    }
}
