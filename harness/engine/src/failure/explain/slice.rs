//! Ranks the recorded steps by how closely the failure depends on them.
//!
//! The *roots* are the steps that show the failure, and the *topic* is their key, entry or transaction. The distance of a
//! step is the length of the shortest path to it from a root. Near steps come first, but a step waits if the run or the
//! story has many of its sort.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use shakedown_results::TraceLine;
use shakedown_results::explain::cause::Cause;
use shakedown_results::record::step::{Input, Step, Subject};
use shakedown_results::record::traffic::{self, Instant, Message, Traffic};

use crate::catalogue::JudgedRun;

/// The lengths of the links to a cause, to the reader of a message, and to earlier changes on the same node.
const CAUSE: u32 = 2;
const EFFECT: u32 = 4;
const SAME_STATE: u32 = 3;
const OTHER_STATE: u32 = 6;
/// The greatest distance of a notable step, and of any other.
const NOTABLE: u32 = 6;
const UNRELATED: u32 = 12;
/// What a step waits for each earlier one of its sort, and for each way in which it tells little.
const REPETITION: u32 = 4;
const DULLNESS: u32 = 2;
/// The distance that is added to the first step of a run. It falls to zero for the last one.
const AGE: usize = 3;
/// A field is stable if it changes in fewer than one of this many steps.
const SELDOM: usize = 50;

/// The fields of events that name a subject.
const NOUNS: [(&str, &str); 6] = [
    ("key", "key"),
    ("index", "index"),
    ("sequence", "index"),
    ("transaction", "transaction"),
    ("order", "order"),
    ("token", "token"),
];

/// Sets [`Step::rank`] up to the failure, and marks the changes of the topic.
pub(crate) fn rank(traffic: &mut Traffic, run: &JudgedRun, cause: &Cause) {
    let Some(slice) = Slice::new(traffic, run, cause) else { return };
    let distances = slice.distances();
    let ranks = slice.ranks(&distances);
    let unrelated = Vec::from_iter(slice.steps.iter().zip(distances).map(|(step, far)| slice.is_unrelated(step, far)));
    let topic = slice.topic;

    for ((step, rank), is_unrelated) in traffic.steps.iter_mut().zip(ranks).zip(unrelated) {
        step.is_unrelated = is_unrelated;
        step.rank = Some(rank);
        for change in &mut step.changes {
            change.is_on_topic = change.subjects.iter().any(|subject| topic.contains(subject));
        }
    }
}

struct Slice<'a> {
    traffic: &'a Traffic,
    /// Up to the failure.
    steps: &'a [Step],
    /// The operations of the proof.
    proof: &'a [u64],
    roots: Vec<usize>,
    topic: BTreeSet<Subject>,
    /// The number of changes of each field.
    changes: BTreeMap<&'a str, usize>,
}

/// The kind of a step's message, its lines, and the fields that it fills, changes or empties.
type Sort<'a> = (Option<&'a str>, &'a [String], Vec<(&'a str, bool, bool)>);

impl<'a> Slice<'a> {
    fn new(traffic: &'a Traffic, run: &'a JudgedRun, cause: &Cause) -> Option<Slice<'a>> {
        traffic.steps.first()?;
        let anomaly = run.record.anomalies.iter().find(|anomaly| anomaly.claimed)?;
        let proof = &anomaly.operations[..];
        let trace = run.described_trace();
        let instant = |line| instant_of(line, &trace, traffic);

        // A single event may lack its sequel until the failure is detected.
        let detected = anomaly.at.unwrap_or(u64::MAX);
        let trigger = cause.trigger.as_ref().filter(|line| line.time >= detected || cause.evidence.len() > 1);
        let operations = run.execution.history.operations().filter(|one| proof.contains(&one.index()));
        let at = operations.filter_map(|one| one.completed_at()).max().unwrap_or(detected);
        let end = trigger.and_then(instant).unwrap_or(Instant { at, order: u64::MAX });
        let steps = &traffic.steps[..traffic.steps.partition_point(|step| step.instant <= end)];

        let evidence = Vec::from_iter(cause.evidence.iter().filter_map(instant).map(|instant| instant.order));
        let answered = proof.iter().copied().chain(cause.evidence.iter().filter_map(|line| number(line, "operation")));
        let replies = Vec::from_iter(answered.filter_map(|operation| traffic.replies.get(&operation)?.last().copied()));
        let is_root = |step: &Step| {
            step.events.iter().any(|order| evidence.contains(order))
                || step.sent.iter().any(|sent| replies.contains(sent))
        };

        let mut roots = Vec::from_iter((0..steps.len()).filter(|step| is_root(&steps[*step])));
        if let (None, Some(exit)) = (roots.first(), &cause.trigger) {
            roots.extend(steps.iter().rposition(|step| step.node == exit.node));
        }

        let mut changes = BTreeMap::new();
        steps.iter().flat_map(|step| &step.changes).for_each(|change| *changes.entry(change.field).or_default() += 1);

        let slice = Slice { traffic, steps, proof, roots, changes, topic: BTreeSet::new() };
        Some(Slice { topic: slice.topic(&cause.evidence), ..slice })
    }

    /// The subjects of the proof's requests, and those that the evidence names, or else those of the roots.
    fn topic(&self, evidence: &[TraceLine]) -> BTreeSet<Subject> {
        let mut topic = BTreeSet::from_iter(evidence.iter().flat_map(subjects_in));
        if topic.is_empty() {
            topic = self.subjects_of_roots();
        }

        for request in self.steps.iter().filter(|step| self.serves_proof(step)) {
            // A request that only takes a place in a log, such as one for a session, is not what its operation is about.
            if request.subjects.iter().any(|(noun, _)| *noun != "index") {
                topic.extend(&request.subjects);
            }
        }
        topic
    }

    /// A root without subjects only passes on the work of its batch, which may otherwise be about anything.
    fn subjects_of_roots(&self) -> BTreeSet<Subject> {
        let mut subjects = BTreeSet::new();
        for root in self.roots.iter().map(|root| &self.steps[*root]) {
            if root.subjects.is_empty() {
                let batch = root.causes.iter().map(|cause| &self.steps[*cause]).filter(|cause| cause.node == root.node);
                subjects.extend(batch.flat_map(|step| &step.subjects));
            } else {
                subjects.extend(&root.subjects);
            }
        }
        subjects
    }

    fn input(&self, step: &Step) -> Option<&'a Message> {
        self.traffic.input(step)
    }

    fn serves_proof(&self, step: &Step) -> bool {
        self.input(step).and_then(|request| request.operation).is_some_and(|operation| self.proof.contains(&operation))
    }

    fn is_on_topic(&self, subjects: &[Subject]) -> bool {
        subjects.iter().any(|subject| self.topic.contains(subject))
    }

    /// True for a step on the topic, and for a change of a stable field, such as a role.
    fn is_notable(&self, step: &Step) -> bool {
        self.is_on_topic(&step.subjects)
            || step.changes.iter().any(|change| self.changes[change.field] * SELDOM < self.steps.len())
    }

    /// True for a distant step off the topic that changes nothing, or concerns only other keys.
    fn is_unrelated(&self, step: &Step, distance: u32) -> bool {
        let is_late = self.input(step).is_some_and(|input| input.is_late);
        if self.roots.is_empty() || distance < NOTABLE || is_late || self.is_notable(step) {
            return false;
        }

        let is_key = |(noun, _): &Subject| *noun == "key";
        step.changes.is_empty() || self.topic.iter().any(is_key) && step.subjects.iter().any(is_key)
    }

    fn ranks(&self, distances: &[u32]) -> Vec<u32> {
        let mut sorts: BTreeMap<Sort<'a>, Vec<(u32, Reverse<usize>)>> = BTreeMap::new();
        for (position, (step, distance)) in self.steps.iter().zip(distances.iter().copied()).enumerate() {
            let age = (AGE * (self.steps.len() - position) / self.steps.len()) as u32;
            let wait = if distance == 0 { 0 } else { distance + age + DULLNESS * self.dullness(step) };
            sorts.entry(self.sort_of(step)).or_default().push((wait, Reverse(position)));
        }

        let mut ranks = vec![0; self.steps.len()];
        for mut alike in sorts.into_values() {
            alike.sort_unstable();
            let routine = alike.len().ilog2();
            for (nth, (wait, Reverse(position))) in (0..).zip(alike) {
                ranks[position] = if wait == 0 { nth } else { wait + routine + REPETITION * nth };
            }
        }
        ranks
    }

    fn dullness(&self, step: &Step) -> u32 {
        match step.input {
            Input::Start if step.changes.is_empty() => 5,
            Input::Start => 0,
            _ => {
                let is_late = self.input(step).is_some_and(|input| input.is_late);
                let is_aside = !is_late && !self.is_notable(step);
                let is_passive = step.sources.is_empty() && !step.has_effects();
                [is_aside, step.changes.is_empty(), is_passive, is_passive].into_iter().map(u32::from).sum()
            }
        }
    }

    fn sort_of(&self, step: &'a Step) -> Sort<'a> {
        let mut fields =
            Vec::from_iter(step.changes.iter().map(|one| (one.field, one.before.is_some(), one.after.is_some())));
        fields.dedup();
        (self.input(step).map(|message| &*message.label.kind), &step.sources, fields)
    }

    fn distances(&self) -> Vec<u32> {
        let mut effects = vec![Vec::new(); self.steps.len()];
        let mut open = BinaryHeap::from_iter(self.roots.iter().map(|root| Reverse((0, *root))));
        for (position, step) in self.steps.iter().enumerate() {
            step.causes.iter().for_each(|cause| effects[*cause].push(position));
            if self.is_notable(step) {
                open.push(Reverse((if self.serves_proof(step) { CAUSE } else { NOTABLE }, position)));
            }
        }

        let mut distances = vec![UNRELATED; self.steps.len()];
        while let Some(Reverse((distance, position))) = open.pop() {
            if distance < distances[position] {
                distances[position] = distance;
                let links =
                    self.links(&self.steps[position]).chain(effects[position].iter().map(|effect| (EFFECT, *effect)));
                open.extend(links.map(|(length, other)| Reverse((distance + length, other))));
            }
        }
        distances
    }

    /// The earlier steps on which a step depends, each with the length of its link.
    fn links(&self, step: &'a Step) -> impl Iterator<Item = (u32, usize)> {
        // A step without a row only passes on the work of its causes.
        let to_cause = if step.has_effects() || self.input(step).is_some() { CAUSE } else { 0 };
        let causes =
            step.causes.iter().map(move |cause| (to_cause + u32::from(self.steps[*cause].changes.is_empty()), *cause));

        let memory = step.memory.iter().map(move |(earlier, subject)| {
            // A restart overwrites everything.
            let changes = &self.steps[*earlier].changes;
            let overwrites = step.input != Input::Start
                && step
                    .changes
                    .iter()
                    .any(|own| changes.iter().any(|old| (old.field, &old.key) == (own.field, &own.key)));
            (if overwrites || self.is_on_topic(subject.as_slice()) { SAME_STATE } else { OTHER_STATE }, *earlier)
        });
        causes.chain(memory)
    }
}

fn subjects_in(line: &TraceLine) -> impl Iterator<Item = Subject> {
    NOUNS.iter().filter_map(|(field, noun)| Some((*noun, number(line, field)?)))
}

fn number(line: &TraceLine, field: &str) -> Option<u64> {
    line.fields.get(field)?.as_u64()
}

/// Equally named events of one node and millisecond have the same order in the trace as among the origins.
fn instant_of(line: &TraceLine, trace: &[TraceLine], traffic: &Traffic) -> Option<Instant> {
    let mut alike =
        trace.iter().filter(|other| (other.time, &other.node, &other.event) == (line.time, &line.node, &line.event));
    let mut origins = traffic.origins.iter().filter(|origin| {
        (origin.at, &origin.node) == (line.time, &line.node)
            && matches!(origin.subject, traffic::Subject::Event(name) if name == line.event)
    });
    Some(Instant { at: line.time, order: origins.nth(alike.position(|other| other == line)?)?.order })
}
