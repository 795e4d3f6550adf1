//! Searches all sequences of moves, those with few disturbances first.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_checkers::{Budget, Claim, Consistency, Level, Question, Verdict, check};
use shakedown_system::explored::{Explored, Party};
use shakedown_workloads::{Check, Workload};

pub use super::scope::Bounds;
use super::scope::Variant;
use super::story;
use super::world::{Move, World};

/// A counterexample.
#[derive(Debug)]
pub struct Found {
    /// The moves from the start.
    pub moves: Vec<Move>,
    /// The violation.
    pub wrong: String,
    /// The moves as sentences.
    pub story: Vec<String>,
    /// The start of the search.
    pub variant: Variant,
}

/// The extent of a search.
#[derive(Debug, Default)]
pub struct Coverage {
    /// Number of different states.
    pub worlds: usize,
    pub moves: u64,
    /// The length of the longest sequence.
    pub depth: u32,
    /// True if everything within the bounds was tried.
    pub is_complete: bool,
    /// The first violation.
    pub found: Option<Found>,
}

impl Coverage {
    /// Adds the numbers of another search.
    pub fn add(&mut self, other: Coverage) {
        self.worlds += other.worlds;
        self.moves += other.moves;
        self.depth = self.depth.max(other.depth);
        self.is_complete &= other.is_complete;
        self.found = self.found.take().or(other.found);
    }
}

/// The last move towards a state, linked to the moves before it.
struct Path {
    before: Option<Rc<Path>>,
    step: Move,
    length: u32,
}

/// A state, the remaining bounds, and the moves that led to it.
type Reached<E> = (World<E>, Bounds, Option<Rc<Path>>);

/// Judges client histories, and caches the results.
pub struct Judges {
    questions: Vec<Question>,
    known: FxHashMap<u64, Option<String>>,
}

impl Judges {
    /// Keeps the claims that an incomplete history can break.
    pub fn new(workload: &impl Workload, claims: &[Claim]) -> Judges {
        let mut questions = Vec::new();
        for one in workload.checks() {
            let Check::Levels(subject) = one else { continue };
            let levels = claims.iter().filter_map(|claim| claim.level()).filter(|level| *level != Level::Eventual);
            let asked = levels.map(Consistency::Level).filter(|consistency| subject.decides(*consistency));
            questions.extend(asked.map(|consistency| Question::new(subject, consistency)));
        }
        Judges { questions, known: FxHashMap::default() }
    }

    fn wrong<E: Explored>(&mut self, world: &World<E>) -> Option<String> {
        let judge = || {
            let history = world.history();
            self.questions.iter().find_map(|question| {
                match check(&history, question, &Budget::default()).ok()?.verdict() {
                    Verdict::Invalid(anomalies) => {
                        Some(anomalies.first().map_or_else(String::new, |one| one.sentence.clone()))
                    }
                    _ => None,
                }
            })
        };
        self.known.entry(world.history_hash()).or_insert_with(judge).clone()
    }
}

/// Searches all sequences of moves within the bounds, until it finds a violation or has seen `states` states.
pub fn search<E: Explored>(
    system: &E,
    begin: &World<E>,
    bounds: Bounds,
    judges: &mut Judges,
    (nodes, clients): (u8, u8),
    states: usize,
) -> Coverage {
    let mut coverage = Coverage { worlds: 1, ..Coverage::default() };
    let mut seen: FxHashSet<u128> = FxHashSet::default();
    // Indexed by the number of disturbances, so that those with fewer come first.
    let mut open: Vec<Vec<Reached<E>>> = vec![vec![(begin.clone(), bounds, None)]];
    let mut cost = 0;
    while cost < open.len() {
        let Some((world, left, path)) = open[cost].pop() else {
            cost += 1;
            continue;
        };
        for (step, left, more) in moves(system, &world, left, (nodes, clients)) {
            let mut next = world.clone();
            next.make(system, step);
            coverage.moves += 1;
            if !seen.insert(next.hash() ^ u128::from(fingerprint(left)) << 64) {
                continue;
            }
            coverage.worlds += 1;
            let length = path.as_ref().map_or(0, |path| path.length) + 1;
            coverage.depth = coverage.depth.max(length);
            let path = Rc::new(Path { before: path.clone(), step, length });
            let wrong = next
                .broken()
                .map(str::to_owned)
                .or_else(|| (next.history_hash() != world.history_hash()).then(|| judges.wrong(&next)).flatten());
            if let Some(wrong) = wrong {
                let mut moves: Vec<Move> = Vec::new();
                let mut at = Some(&path);
                while let Some(path) = at {
                    moves.push(path.step);
                    at = path.before.as_ref();
                }
                moves.reverse();
                let story = story::describe(system, begin.clone(), &moves);
                coverage.found = Some(Found { moves, wrong, story, variant: (0, None) });
                return coverage;
            }
            if open.len() <= cost + more {
                open.resize_with(cost + more + 1, Vec::new);
            }
            open[cost + more].push((next, left, Some(path)));
        }
        if coverage.worlds >= states {
            return coverage;
        }
    }
    coverage.is_complete = true;
    coverage
}

fn fingerprint(left: Bounds) -> u64 {
    use std::hash::{Hash, Hasher};
    let mut hasher = rustc_hash::FxHasher::default();
    left.hash(&mut hasher);
    hasher.finish()
}

/// The possible next moves, each with the remaining bounds and its number of disturbances.
fn moves<E: Explored>(
    system: &E,
    world: &World<E>,
    left: Bounds,
    (nodes, clients): (u8, u8),
) -> Vec<(Move, Bounds, usize)> {
    let mut all = Vec::new();
    if left.operations == 0 && (0..clients).all(|client| !world.is_waiting(client)) {
        // No later operation could observe a difference.
        return all;
    }
    if !world.is_quiet() {
        all.push((Move::Deliver, left, 0));
    }
    add_delays(&mut all, world, left);
    if world.is_quiet() {
        add_restarts(&mut all, world, left, nodes);
        add_operations(&mut all, system, world, left, (nodes, clients));
        add_isolation(&mut all, world, left, nodes);
        add_timers(&mut all, world, left);
    }
    all
}

/// The positions of messages or operations in a list.
fn places(count: usize) -> Range<u8> {
    0..count as u8
}

fn add_delays<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds) {
    if left.held > 0 {
        let less = Bounds { held: left.held - 1, ..left };
        // Delaying a request is the same as invoking it later.
        let is_request = |at: &u8| matches!(world.in_flight()[usize::from(*at)].from, Party::Client(_));
        let late = places(world.in_flight().len()).filter(|at| !is_request(at));
        all.extend(late.map(|at| (Move::Hold(at), less, 1)));
        if left.copies > 0 {
            let less = Bounds { copies: left.copies - 1, ..less };
            all.extend(places(world.in_flight().len()).map(|at| (Move::Copy(at), less, 1)));
        }
    }
    all.extend(places(world.held().len()).map(|at| (Move::Release(at), left, 1)));
}

fn add_restarts<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds, nodes: u8) {
    if left.restarts == 0 {
        return;
    }
    let less = Bounds { restarts: left.restarts - 1, ..left };
    // Restarting a node matters only if a delayed message involves it.
    let matters = |node: &u8| {
        let party = Party::Node(*node);
        world.held().is_empty() || world.held().iter().any(|late| late.from == party || late.to == party)
    };
    if left.restarts > left.replaced {
        all.extend((0..nodes).filter(matters).map(|node| (Move::Restart(node), less, 1)));
    }
    if left.replaced > 0 {
        // Losing a disk matters even if no message is delayed: the node sends other messages afterwards.
        let less = Bounds { replaced: left.replaced - 1, ..less };
        all.extend((0..nodes).map(|node| (Move::Replace(node), less, 1)));
    }
}

fn add_operations<E: Explored>(
    all: &mut Vec<(Move, Bounds, usize)>,
    system: &E,
    world: &World<E>,
    left: Bounds,
    (nodes, clients): (u8, u8),
) {
    if left.operations == 0 {
        return;
    }
    let less = Bounds { operations: left.operations - 1, ..left };
    // Clients of the same node are interchangeable. A later client is used only while the earlier ones are waiting.
    let is_free = |client: &u8| !world.is_waiting(*client);
    let is_next = |client: &u8| (client % nodes..*client).step_by(nodes.into()).all(|other| !is_free(&other));
    for client in (0..clients).filter(|client| is_free(client) && is_next(client)) {
        let offered = system.operations(client, world.done(client)).len();
        // The first client of a node may invoke anything. Later ones only read, and so does the last operation:
        // a write that nobody reads shows nothing.
        let choices = places(offered).skip(if client < nodes && left.operations > 1 { 0 } else { offered - 1 });
        all.extend(choices.map(|choice| (Move::Invoke(client, choice), less, 1)));
    }
}

fn add_isolation<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds, nodes: u8) {
    if world.isolated().is_some() {
        all.push((Move::Rejoin, left, 1));
    } else if left.isolated > 0 {
        let less = Bounds { isolated: left.isolated - 1, ..left };
        all.extend((0..nodes).map(|node| (Move::Isolate(node), less, 1)));
    }
}

/// Time matters only while a node is isolated or a message is delayed.
fn add_timers<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds) {
    let has_late_messages = !world.held().is_empty();
    if left.clocks > 0 && has_late_messages {
        all.push((Move::SetClocks, Bounds { clocks: left.clocks - 1, ..left }, 1));
    }
    if left.ticks > 0 && (world.isolated().is_some() || has_late_messages) {
        all.push((Move::Tick, Bounds { ticks: left.ticks - 1, ..left }, 0));
    }
    if left.waits > 0 && has_late_messages {
        all.push((Move::Wait, Bounds { waits: left.waits - 1, ..left }, 1));
    }
}

/// A cluster that is ready: it has a leader, and each client has completed an operation.
pub fn begun<E: Explored>(system: &E, mut world: World<E>, clients: u8) -> World<E> {
    // Nodes that started together have timers that fire together. A search that begins between two such timers would
    // spend its timer budget on the remaining ones.
    while world.time() < Duration::from_secs(1) || world.has_due_timer(system) {
        world.make(system, Move::Tick);
        world.settle(system);
    }
    for client in 0..clients {
        world.make(system, Move::Invoke(client, 0));
        world.settle(system);
        while world.is_waiting(client) && world.time() < Duration::from_secs(10) {
            world.make(system, Move::Tick);
            world.settle(system);
        }
    }
    world
}
