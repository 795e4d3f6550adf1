//! **Sequential consistency** (Lamport 1979): one total order of all operations respects the order of each process and
//! explains every read.
//!
//! ```text
//!   p0  ─[ x := 1 ]──[ y → nil ]─
//!   p1  ─[ y := 1 ]──[ x → nil ]─      not sequential: the process whose write came second must see the first one
//! ```
//!
//! *When to use it:* linearizability also respects real time. Causal memory and causal convergence are weaker:
//! processes need not agree on one order, or not on the place of reads in it.
//!
//! *Method:* four steps, each only if the previous one has not decided:
//!
//! 1. A violation of causal convergence is also one of sequential consistency.
//! 2. Saturation infers the constraints on every order (`saturation.rs`); a cycle proves that there is none.
//! 3. A greedy schedule (`schedule.rs`) nearly always finds an order if there is one.
//! 4. A depth-first search covers the rest, over the progress of each session. Legal reads run at once, which loses no
//!    solution. A write waits until the version that it overwrites has been read by all its readers. So the remaining
//!    work depends only on the progress of the sessions, and each such frontier is tried once.
//!
//! *Cost:* O(n · k · r) for n operations of k sessions and r rounds of inference. The problem is NP-complete even
//! without repeated values (Gibbons & Korach 1997), so the search counts frontiers against the budget.

use rustc_hash::FxHashSet;

use super::conflict;
use super::limits::{Exhausted, Limits};
use super::order::Relation;
use super::saturation::{self, Saturated};
use super::schedule;
use super::sessions::{NONE, Node, Sessions};
use super::violation::Violation;

/// Adds a violation if no order exists.
pub(super) fn check(sessions: &Sessions, limits: &Limits, found: &mut Vec<Violation>) -> Result<(), Exhausted> {
    conflict::check(sessions, limits, true, found)?;
    if !found.is_empty() {
        return Ok(());
    }
    let saturated = match saturation::saturate(sessions, limits)? {
        Ok(saturated) => saturated,
        Err(cycle) => {
            found.push(cycle);
            return Ok(());
        }
    };
    if schedule::order(sessions, &saturated, limits)?.is_some() {
        return Ok(());
    }
    if !search(sessions, &saturated, limits)? {
        let beside = (0..sessions.len() as Node).collect();
        found.push(Violation { name: "no-sequential-order", cycle: Vec::new(), support: Vec::new(), beside });
    }
    Ok(())
}

/// Returns true if an order exists.
fn search(sessions: &Sessions, saturated: &Saturated, limits: &Limits) -> Result<bool, Exhausted> {
    let frontier_bytes = (sessions.count() * size_of::<Node>() + 48) as u64;
    let mut progress = limits.start_phase("searching for an order", sessions.len());
    let mut search = Search::new(sessions, saturated);
    let mut visited: FxHashSet<Box<[Node]>> = FxHashSet::default();
    // For each open choice: the depth to undo to, and the sessions that are left to try.
    let mut choices: Vec<(usize, Vec<usize>)> = Vec::new();
    let mut deepest = 0;

    loop {
        search.observe();
        deepest = deepest.max(search.done.len());
        progress.reach(deepest);
        progress.pause()?;
        if search.done.len() == sessions.len() {
            return Ok(true);
        }

        let is_new = visited.insert(search.next.clone().into_boxed_slice());
        progress.check_configurations(visited.len() as u64)?;
        progress.check_bytes(visited.len() as u64 * frontier_bytes)?;
        let mut ready: Vec<usize> = Vec::new();
        if is_new {
            ready.extend((0..sessions.count()).filter(|&session| search.is_ready(session)));
            // Sorted in reverse, because `pop` takes the last one: the session with the earliest due time.
            ready.sort_unstable_by_key(|&session| std::cmp::Reverse(saturated.due[search.next[session] as usize]));
        }
        choices.push((search.done.len(), ready));

        // Take the next untried session of the deepest choice that has one.
        loop {
            let Some((depth, ready)) = choices.last_mut() else { return Ok(false) };
            search.undo_to(*depth);
            if let Some(session) = ready.pop() {
                search.take(session);
                break;
            }
            choices.pop();
        }
    }
}

struct Search<'a> {
    sessions: &'a Sessions,
    relation: Relation<'a>,
    /// Next node of each session.
    next: Vec<Node>,
    /// The writer of each key's current value.
    holds: Vec<Node>,
    /// The number of reads of each write that have not run yet, followed by those of each key's initial value.
    left: Vec<u32>,
    left_initial: Vec<u32>,
    /// The operations done, each with its offset in `held`, and the overwritten values of their keys.
    done: Vec<(Node, usize)>,
    held: Vec<Node>,
}

impl<'a> Search<'a> {
    fn new(sessions: &'a Sessions, saturated: &'a Saturated) -> Search<'a> {
        let (left, left_initial) = sessions.readers_of_writes();
        Search {
            sessions,
            relation: Relation::causal(sessions).with(&saturated.edges),
            next: sessions.starts[..sessions.count()].to_vec(),
            holds: vec![NONE; sessions.keys()],
            left,
            left_initial,
            done: Vec::new(),
            held: Vec::new(),
        }
    }

    /// Returns the number of reads of a version still to run.
    fn waiting(&mut self, key: u32, source: Node) -> &mut u32 {
        match source {
            NONE => &mut self.left_initial[key as usize],
            source => &mut self.left[self.sessions.write_slot(source, key)],
        }
    }

    fn is_ready(&self, session: usize) -> bool {
        let node = self.next[session];
        if node == self.sessions.starts[session + 1] {
            return false;
        }
        let is_done = |before: Node| before < self.next[self.sessions.session(before)];
        let reads = self.sessions.reads(node);
        self.relation.edges_into(node).all(|(before, _)| is_done(before))
            && reads.iter().all(|read| self.holds[read.key as usize] == read.source)
            && self.sessions.writes(node).iter().all(|&key| {
                let holds = self.holds[key as usize];
                let own = reads.iter().filter(|read| read.key == key && read.source == holds).count() as u32;
                own == match holds {
                    NONE => self.left_initial[key as usize],
                    holds => self.left[self.sessions.write_slot(holds, key)],
                }
            })
    }

    fn take(&mut self, session: usize) {
        let node = self.next[session];
        self.done.push((node, self.held.len()));
        for &read in self.sessions.reads(node) {
            *self.waiting(read.key, read.source) -= 1;
        }
        for &key in self.sessions.writes(node) {
            self.held.push(self.holds[key as usize]);
            self.holds[key as usize] = node;
        }
        self.next[session] += 1;
    }

    fn undo_to(&mut self, depth: usize) {
        while self.done.len() > depth {
            let (node, held) = self.done.pop().expect("there are more than wanted");
            for (&key, before) in self.sessions.writes(node).iter().zip(self.held.drain(held..)) {
                self.holds[key as usize] = before;
            }
            for &read in self.sessions.reads(node) {
                *self.waiting(read.key, read.source) += 1;
            }
            self.next[self.sessions.session(node)] = node;
        }
    }

    /// Runs all legal operations that only read.
    fn observe(&mut self) {
        loop {
            let mut more = false;
            for session in 0..self.sessions.count() {
                while self.is_ready(session) && self.sessions.writes(self.next[session]).is_empty() {
                    self.take(session);
                    more = true;
                }
            }
            if !more {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng, SeedableRng};

    use super::super::sessions::{NodeSpec, Read};
    use super::*;
    use crate::Budget;
    use crate::history::OperationId;

    /// Up to 14 operations in up to 4 sessions, some of which both read and write.
    fn random(seed: u64) -> Sessions {
        let mut chance = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut draw = |below: usize| (chance.next_u64() % below as u64) as u32;
        let (count, length, keys) = (2 + draw(3), 4 + draw(11), 1 + draw(3));
        let mut starts: Vec<Node> = (1..count).map(|_| draw(length as usize + 1)).chain([0, length]).collect();
        starts.sort_unstable();
        let writes: Vec<Vec<u32>> = (0..length).map(|_| (0..keys).filter(|_| draw(4) == 0).collect()).collect();
        let mut reads: Vec<Vec<Read>> = vec![Vec::new(); length as usize];
        for node in 0..length {
            for key in 0..keys {
                if draw(3) > 0 {
                    continue;
                }
                let writers: Vec<Node> =
                    (0..length).filter(|&other| other != node && writes[other as usize].contains(&key)).collect();
                let pick = draw(writers.len() + 1) as usize;
                reads[node as usize].push(Read { key, source: writers.get(pick).copied().unwrap_or(NONE) });
            }
        }
        let rows = writes.iter().zip(&reads).zip(0..);
        let specs = rows.map(|((writes, reads), node)| NodeSpec {
            operation: OperationId(node),
            begun: node,
            ended: node,
            reads,
            writes,
        });
        Sessions::build(specs, starts, vec![NONE; count as usize], (0..keys).collect())
    }

    #[test]
    fn saturation_and_schedule_match_a_plain_search() {
        let limits = Limits::new(&Budget::default());
        let histories = crate::effort::histories(30_000);
        let [mut cycles, mut put_together, mut searched, mut impossible] = [0; 4];
        for seed in 0..histories {
            let sessions = random(seed);
            let plain = search(&sessions, &Saturated::nothing(&sessions), &limits) == Ok(true);
            let Ok(saturated) = saturation::saturate(&sessions, &limits).expect("it is small") else {
                assert!(!plain, "seed {seed}");
                cycles += 1;
                continue;
            };
            assert_eq!(search(&sessions, &saturated, &limits), Ok(plain), "seed {seed}");
            match schedule::order(&sessions, &saturated, &limits).expect("it is small") {
                Some(order) => {
                    assert!(plain && schedule::is_legal(&sessions, &order), "seed {seed}");
                    put_together += 1;
                }
                None if plain => searched += 1,
                None => impossible += 1,
            }
        }
        println!("cycles {cycles}, put together {put_together}, only searched {searched}, impossible {impossible}");
        assert!(cycles > 0 && put_together > 0);
    }
}
