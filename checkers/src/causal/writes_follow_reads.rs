//! **Writes follow reads**: a process that sees a write also sees everything that its writer had read before.
//!
//! ```text
//!   p0  ─[ x := 1 ]──[ x := 2 ]─
//!   p1  ─[ x → 2 ]──[ y := 1 ]─
//!   p2  ─[ y → 1 ]──[ x → 1 ]─       broken: y := 1 followed the read of x := 2
//! ```
//!
//! *Method:* a cycle in causal order violates this guarantee. Without one, only a read that also violates causal
//! consistency can violate it. For each such read, and each session, take the newest write of that session that the
//! reader's process had seen, and ask: had the session read a newer write of the key before it issued that write? One
//! walk along causal order answers these questions. It carries, for each session and key, the merged past of all writes
//! of the key that the session has read.
//!
//! *Cost:* O(n · k), and k questions for each read that breaks causal consistency; up to some millions of questions
//! share one walk.

use rustc_hash::FxHashMap;

use super::clocks::{self, join};
use super::conflict::{broken_reads, cyclic_co};
use super::limits::{Exhausted, Limits, Progress};
use super::sessions::{NONE, Node, Read, Sessions};
use super::stopped::Stopped;
use super::violation::{Step, StepReason, Violation, causal_path};

/// Maximum number of questions that one walk answers.
const BATCH: usize = 4 << 20;

/// A question about one read that breaks causal consistency.
#[derive(Clone, Copy)]
struct Query {
    /// The newest write of a session that the reader's process had seen, and the node that read it.
    top: Node,
    seen_by: Node,
    reader: Node,
    key: u32,
    source: Node,
}

/// Finds a process that saw a write, but then missed a write that the writer of the first had read before.
pub(super) fn check(sessions: &Sessions, limits: &Limits) -> Result<Option<Violation>, Exhausted> {
    match broken(sessions, limits) {
        Ok(found) => Ok(found),
        Err(stopped) => Ok(Some(cyclic_co(sessions, stopped, limits)?)),
    }
}

fn broken(sessions: &Sessions, limits: &Limits) -> Result<Option<Violation>, Stopped> {
    let mut suspects = broken_reads(sessions, limits)?;
    suspects.sort_unstable();

    let progress = limits.start_phase("checking that writes follow reads", suspects.len());
    let mut batch = Batch { sessions, limits, progress, queries: Vec::new(), newest: Vec::new() };
    let mut newest: Vec<Option<(Node, Node)>> = vec![None; sessions.count()];
    for of_session in suspects.chunk_by(|(one, ..), (other, ..)| sessions.session(*one) == sessions.session(*other)) {
        let (first_reader, ..) = of_session[0];
        let session = sessions.session(first_reader);
        let mut view = sessions.view(session).peekable();
        newest.fill(None);

        for of_reader in of_session.chunk_by(|(one, ..), (other, ..)| one == other) {
            let (reader, ..) = of_reader[0];
            // In the view of a fork, nodes inherited from the parent session come before all of its own.
            while let Some(earlier) = view.next_if(|&node| node < reader || sessions.session(node) != session) {
                see(sessions, earlier, sessions.reads(earlier), &mut newest);
            }
            if let Some(found) = batch.ask(reader, of_reader, &newest)? {
                return Ok(Some(found));
            }
        }
    }
    answer(sessions, &mut batch.queries, limits)
}

/// Collects questions, so that many of them share one walk.
struct Batch<'a> {
    sessions: &'a Sessions,
    limits: &'a Limits,
    progress: Progress<'a>,
    queries: Vec<Query>,
    /// A buffer for the writes that the current reader has seen. See [`see`].
    newest: Vec<Option<(Node, Node)>>,
}

impl Batch<'_> {
    /// Adds the questions about the suspect reads of one node, and answers the batch whenever it is full.
    fn ask(
        &mut self,
        reader: Node,
        suspects: &[(Node, u32, Node)],
        seen_before: &[Option<(Node, Node)>],
    ) -> Result<Option<Violation>, Stopped> {
        seen_before.clone_into(&mut self.newest);
        let reads = self.sessions.reads(reader);
        let mut done = 0;
        for (until, key, source) in in_order_of(reads, suspects) {
            self.progress.step()?;

            // Later reads of the same transaction say nothing about what this one had to show.
            see(self.sessions, reader, &reads[done..until], &mut self.newest);
            done = until;
            let seen = self.newest.iter().flatten();
            self.queries.extend(seen.map(|&(top, seen_by)| Query { top, seen_by, reader, key, source }));

            if self.queries.len() >= BATCH {
                if let Some(found) = answer(self.sessions, &mut self.queries, self.limits)? {
                    return Ok(Some(found));
                }
                self.queries.clear();
            }
        }
        Ok(None)
    }
}

/// Sorts the suspects of one node. Each gets the number of its `reads` up to the last one with that key and source.
fn in_order_of(reads: &[Read], suspects: &[(Node, u32, Node)]) -> Vec<(usize, u32, Node)> {
    let ends: FxHashMap<(u32, Node), usize> = reads.iter().map(|read| (read.key, read.source)).zip(1..).collect();
    let with_end =
        |&(_, key, source): &(Node, u32, Node)| (*ends.get(&(key, source)).unwrap_or(&reads.len()), key, source);
    let mut sorted: Vec<_> = suspects.iter().map(with_end).collect();
    sorted.sort_unstable();
    sorted
}

/// Adds reads of `node` to `newest`, which holds the newest seen write of each session, and the node that read it.
fn see(sessions: &Sessions, node: Node, reads: &[Read], newest: &mut [Option<(Node, Node)>]) {
    for read in reads.iter().filter(|read| read.source != NONE) {
        let known = &mut newest[sessions.session(read.source)];
        if known.is_none_or(|(top, _)| top < read.source) {
            *known = Some((read.source, node));
        }
    }
}

/// For each session and key: everything that happened before the writes of this key that the session has read so far.
type Known = FxHashMap<(usize, u32), Vec<Node>>;

/// Returns the past of a write without the write itself.
fn without_itself<'a>(sessions: &Sessions, clock: &'a [Node], write: Node) -> impl Iterator<Item = Node> + use<'a> {
    let session = sessions.session(write);
    clock.iter().enumerate().map(move |(at, &end)| if at == session { write } else { end })
}

/// Answers a batch of queries in one walk, and returns a violation if one of them shows it.
fn answer(sessions: &Sessions, queries: &mut [Query], limits: &Limits) -> Result<Option<Violation>, Stopped> {
    if queries.is_empty() {
        return Ok(None);
    }

    queries.sort_unstable_by_key(|query| (query.top, query.reader));
    let mut is_asked = vec![false; sessions.len()];
    let mut is_key_asked = vec![false; sessions.keys()];
    for query in queries.iter() {
        is_asked[query.top as usize] = true;
        is_key_asked[query.key as usize] = true;
    }
    let mut is_forked = vec![false; sessions.len()];
    sessions.forks.iter().filter(|&&fork| fork != NONE).for_each(|&fork| is_forked[fork as usize] = true);

    let progress = limits.start_phase("checking that writes follow reads", queries.len());
    let mut known = Known::default();
    let mut broken: Option<Query> = None;
    clocks::walk(sessions, limits, |node, _, clocks| {
        let session = sessions.session(node);
        // The writes of a transaction also follow its own reads.
        for read in sessions.reads(node).iter().filter(|read| read.source != NONE && is_key_asked[read.key as usize]) {
            let past: Vec<Node> = without_itself(sessions, clocks.of(read.source), read.source).collect();
            match known.entry((session, read.key)) {
                std::collections::hash_map::Entry::Occupied(mut entry) => join(entry.get_mut(), &past),
                std::collections::hash_map::Entry::Vacant(entry) => _ = entry.insert(past),
            }
        }

        if is_asked[node as usize] {
            let begin = queries.partition_point(|query| query.top < node);
            for query in queries[begin..].iter().take_while(|query| query.top == node) {
                let Some(past) = known.get(&(session, query.key)) else { continue };
                let source = query.source;
                let is_older = source == NONE || source < past[sessions.session(source)];
                if is_older && broken.is_none_or(|broken| query.reader < broken.reader) {
                    broken = Some(*query);
                }
            }
        }

        if is_forked[node as usize] {
            // A session that forks here starts with the knowledge of this one.
            let forks: Vec<usize> = (0..sessions.count()).filter(|&other| sessions.forks[other] == node).collect();
            let inherited: Vec<(u32, Vec<Node>)> = known
                .iter()
                .filter(|((owner, _), _)| *owner == session)
                .map(|((_, key), past)| (*key, past.clone()))
                .collect();
            for (fork, (key, past)) in forks.iter().flat_map(|&fork| inherited.iter().map(move |known| (fork, known))) {
                known.insert((fork, *key), past.clone());
            }
        }

        progress.check_bytes((known.len() * (size_of::<Node>() * sessions.count() + 48)) as u64)
    })?;

    match broken {
        Some(query) => Ok(Some(explained(sessions, query, limits)?)),
        None => Ok(None),
    }
}

/// Finds the newest write that the session had read before `top` and that is newer than the one returned to the reader.
fn explained(sessions: &Sessions, query: Query, limits: &Limits) -> Result<Violation, Stopped> {
    let Query { top, seen_by, reader, key, source } = query;
    let mut followed: Option<(Node, Node)> = None;
    let top_session = sessions.session(top);
    let is_before =
        |node: Node| sessions.is_in_view(node, top_session) && (node < top || sessions.session(node) != top_session);
    clocks::walk(sessions, limits, |node, _, clocks| {
        if node != top && !is_before(node) {
            return Ok(());
        }
        for read in sessions.reads(node).iter().filter(|read| read.key == key && read.source != NONE) {
            let mut past = without_itself(sessions, clocks.of(read.source), read.source);
            if source == NONE || past.nth(sessions.session(source)).is_some_and(|end| source < end) {
                followed = Some((read.source, node));
            }
        }
        Ok(())
    })?;
    let (writer, read_by) = followed.expect("the query found such a write");

    let top_key = sessions.reads(seen_by).iter().find(|read| read.source == top).map_or(key, |read| read.key);
    let mut cycle = vec![Step { from: writer, to: read_by, why: StepReason::Reads { key } }];
    if read_by != top {
        cycle.push(Step { from: read_by, to: top, why: StepReason::Process });
    }
    cycle.push(Step { from: top, to: seen_by, why: StepReason::Reads { key: top_key } });
    if seen_by != reader {
        cycle.push(Step { from: seen_by, to: reader, why: StepReason::Process });
    }
    cycle.push(Step { from: reader, to: writer, why: StepReason::Overwrites { key } });

    let has_source = source != NONE;
    let support = if has_source { causal_path(sessions, source, writer).unwrap_or_default() } else { Vec::new() };
    let beside = if has_source { vec![source] } else { Vec::new() };
    Ok(Violation { name: "writes-follow-reads", cycle, support, beside })
}
