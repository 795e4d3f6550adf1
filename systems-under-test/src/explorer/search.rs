//! Searches all sequences of moves, those with few disturbances first.

use std::rc::Rc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_checkers::{Budget, Claim, Consistency, Level, Question, Verdict, check};
use shakedown_system::explored::Explored;
use shakedown_workloads::{Check, Workload};

use crate::explorer::moves::moves;
pub use crate::explorer::scope::Bounds;
use crate::explorer::scope::Variant;
use crate::explorer::story;
use crate::explorer::world::{Move, World};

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

impl Path {
    fn moves(&self) -> Vec<Move> {
        let mut moves: Vec<Move> =
            std::iter::successors(Some(self), |path| path.before.as_deref()).map(|path| path.step).collect();
        moves.reverse();
        moves
    }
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

/// The length at which a sequence is given up. Only nodes that exchange messages endlessly reach it.
const LONGEST: u32 = 300;

/// Searches all sequences of moves within the bounds, until it finds a violation or has seen `states` states. They all
/// follow the moves of the `prelude`.
pub fn search<E: Explored>(
    system: &E,
    (begin, prelude): (&World<E>, &[Move]),
    bounds: Bounds,
    judges: &mut Judges,
    (nodes, clients): (u8, u8),
    states: usize,
) -> Coverage {
    let mut coverage = Coverage { worlds: 1, ..Coverage::default() };
    let mut seen: FxHashSet<u128> = FxHashSet::default();
    let mut first = begin.clone();
    prelude.iter().for_each(|step| first.make(system, *step));
    // Indexed by the number of disturbances, so that those with fewer come first.
    let mut open: Vec<Vec<Reached<E>>> = vec![vec![(first, bounds, None)]];
    let (mut cost, mut is_cut) = (0, false);
    while cost < open.len() {
        let Some((world, left, path)) = open[cost].pop() else {
            cost += 1;
            continue;
        };
        for (step, left, more) in moves(system, &world, left, (nodes, clients)) {
            let mut next = world.clone();
            next.make(system, step);
            coverage.moves += 1;
            // A wrong step may lead to a known state.
            if !seen.insert(next.hash() ^ u128::from(fingerprint(left)) << 64) && next.broken().is_none() {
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
                let moves = [prelude, &path.moves()].concat();
                let story = story::describe(system, begin.clone(), &moves);
                coverage.found = Some(Found { moves, wrong, story, variant: Variant::default() });
                return coverage;
            }
            if length == LONGEST {
                is_cut = true;
                continue;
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
    coverage.is_complete = !is_cut;
    coverage
}

fn fingerprint(left: Bounds) -> u64 {
    use std::hash::{Hash, Hasher};
    let mut hasher = rustc_hash::FxHasher::default();
    left.hash(&mut hasher);
    hasher.finish()
}

/// The time within which a new cluster has a leader.
const WARM_UP: Duration = Duration::from_secs(1);

/// Runs a new cluster until its first leader has committed an entry. A leader that has just been elected does not yet
/// know that a node is absent, and so still counts on it.
pub(crate) fn await_first_commit<E: Explored>(system: &E, world: &mut World<E>) {
    while world.time() < WARM_UP && world.committed(system) == 0 {
        world.make(system, Move::Tick);
        world.settle(system);
    }
}

/// Runs a new cluster until it has a leader and is idle.
pub(crate) fn warm_up<E: Explored>(system: &E, world: &mut World<E>) {
    // Nodes that started together have timers that fire together. A search that begins between two such timers would
    // spend its timer budget on the remaining ones.
    while world.time() < WARM_UP || world.has_due_timer(system) {
        world.make(system, Move::Tick);
        world.settle(system);
    }
}

/// A cluster in which each client has completed an operation.
pub(crate) fn begun<E: Explored>(system: &E, mut world: World<E>, clients: u8) -> World<E> {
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

/// The number of writes that a node has missed when it has fallen behind.
const MISSED: usize = 3;

/// The moves with which a node misses some writes, and is then connected again.
pub(crate) fn falling_behind<E: Explored>(system: &E, mut world: World<E>, node: u8) -> Vec<Move> {
    let (mut moves, mut writes) = (Vec::new(), 0);
    let mut step = Move::Isolate(node);
    loop {
        world.make(system, step);
        moves.push(step);
        step = match step {
            Move::Rejoin => return moves,
            _ if !world.is_quiet() => Move::Deliver,
            _ if world.is_waiting(0) => Move::Tick,
            _ if writes == MISSED => Move::Rejoin,
            _ => {
                writes += 1;
                Move::Invoke(0, 0)
            }
        };
    }
}
