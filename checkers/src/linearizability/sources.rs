//! Finds the writes that each read could have observed. Writes of equal values that no read can confuse become distinct
//! values.
//!
//! ```text
//!   [ write 4 ]          [ write 4 ]                 a read of 4 that begins after `write 5` has ended cannot have
//!                [write 5]       [ read → 4 ]        seen the first write of 4: that one was overwritten
//! ```
//!
//! A read `r` may have seen any write `w` of its value, with two exceptions: `w` began after `r` had ended, or another
//! write certainly happened between them, because it began after `w` had ended and ended before `r` began. The
//! remaining writes are the candidates of `r`.
//!
//! Writes that are candidates of one read, directly or through other reads, share one state; all others get a state of
//! their own. This does not change which orders are legal: the source of each read is among its candidates, and equal
//! states still mean equal values. As a result, most values of long histories are written once, which
//! [zones](super::zones) require and which makes the [search](super::search) smaller.
//!
//! *Cost:* O(n log n): each write is merged with others once, and found to be overwritten once.

use crate::history::EventPosition;

use super::automaton::{Effect, State};
use super::registers::{Access, INITIAL};

/// The result of limiting, by real time, the writes from which each read can have its value.
pub(super) enum Sources {
    /// Accesses with new states, and the old state of each new one. Several new states may have the same value.
    Separated { accesses: Vec<Access>, states: Vec<State> },
    /// An access that no write can explain, and the write that overwrote all earlier writes of its value.
    None { access: usize, over: Option<usize> },
}

/// Separates equal values of different origin. `states` is the number of states that the accesses use.
pub(super) fn separate(accesses: &[Access], states: usize) -> Sources {
    assert!(accesses.is_sorted_by_key(|access| access.invoked), "the accesses are sorted by invocation");

    let mut writers = Writers::new(accesses, states);
    let overwriters = overwriters(accesses);
    let mut sources = vec![NONE; accesses.len()];
    for (at, access) in accesses.iter().enumerate() {
        let Some(value) = access.effect.needs() else { continue };
        match writers.unite_candidates(value, access.completed, overwriters[at]) {
            Some(source) => sources[at] = source,
            None if writers.has_none(value) || !access.must => {}
            None => {
                return Sources::None { access: at, over: overwriters[at].map(|(_, overwriter)| overwriter as usize) };
            }
        }
    }
    writers.rename(accesses, &sources, states)
}

const NONE: u32 = u32::MAX;

/// For each access: of the certain writes that completed before it was invoked, the one that was invoked last.
fn overwriters(accesses: &[Access]) -> Vec<Option<(EventPosition, u32)>> {
    let mut certain: Vec<(EventPosition, u32)> = accesses
        .iter()
        .enumerate()
        .filter(|(_, access)| access.must && access.effect.writes().is_some())
        .map(|(at, access)| (access.completed, at as u32))
        .collect();
    certain.sort_unstable();

    let mut certain = certain.into_iter().peekable();
    let mut latest: Option<(EventPosition, u32)> = None;
    let mut overwriters = Vec::with_capacity(accesses.len());
    for access in accesses {
        while let Some((_, at)) = certain.next_if(|&(completed, _)| completed < access.invoked) {
            latest = latest.max(Some((accesses[at as usize].invoked, at)));
        }
        overwriters.push(latest);
    }
    overwriters
}

/// All writes, by value and then by invocation. The initial value counts as a write before all others.
struct Writers {
    /// Index of the first write, by value.
    begins: Vec<u32>,
    /// Position of the event of each write plus one; 0 for the initial value.
    invoked: Vec<u64>,
    completed: Vec<u64>,
    /// A disjoint-set forest: writes with one root are one source.
    parent: Vec<u32>,
    /// For each write: an upper bound for the index of the latest write up to this one that is not overwritten, plus
    /// one. It is the write's own index plus one until the write is known to be overwritten.
    alive: Vec<u32>,
    /// For each value: the index up to which all writes that were not overwritten are merged.
    united: Vec<u32>,
    /// Index among the writes, by access.
    place: Vec<u32>,
}

impl Writers {
    fn new(accesses: &[Access], states: usize) -> Writers {
        // A counting sort by value. The initial value has one extra write, which comes first and keeps position 0.
        let mut begins = vec![0; states + 1];
        begins[INITIAL as usize + 1] = 1;
        for value in accesses.iter().filter_map(|access| access.effect.writes()) {
            begins[value as usize + 1] += 1;
        }
        for state in 0..states {
            begins[state + 1] += begins[state];
        }

        let writes = begins[states];
        let mut next = begins.clone();
        next[INITIAL as usize] += 1;
        let mut invoked = vec![0; writes as usize];
        let mut completed = vec![0; writes as usize];
        let mut place = vec![NONE; accesses.len()];
        for (at, access) in accesses.iter().enumerate() {
            let Some(value) = access.effect.writes() else { continue };
            let here = next[value as usize];
            next[value as usize] += 1;
            place[at] = here;
            invoked[here as usize] = u64::from(access.invoked) + 1;
            completed[here as usize] = u64::from(access.completed) + 1;
        }

        let united = begins[..states].to_vec();
        Writers {
            begins,
            invoked,
            completed,
            parent: (0..writes).collect(),
            alive: (1..=writes).collect(),
            united,
            place,
        }
    }

    fn has_none(&self, value: State) -> bool {
        self.begins[value as usize] == self.begins[value as usize + 1]
    }

    /// Merges all writes that an access could have observed, and returns one of them. Call it in the order of
    /// invocations: what was overwritten before one access began is overwritten for all later ones.
    fn unite_candidates(
        &mut self,
        value: State,
        seen_by: EventPosition,
        overwriter: Option<(EventPosition, u32)>,
    ) -> Option<u32> {
        // Positions are shifted by one, as in `invoked` and `completed`.
        let seen_by = u64::from(seen_by) + 1;
        let alive_at = overwriter.map_or(0, |(invoked, _)| u64::from(invoked) + 1);
        let begin = self.begins[value as usize] as usize;
        let end = self.begins[value as usize + 1] as usize;
        let begun_end = begin + self.invoked[begin..end].partition_point(|&invoked| invoked < seen_by);
        let source = self.latest_alive(begin, begun_end, alive_at)?;

        let united = self.united[value as usize] as usize;
        let mut at = source as usize;
        // The merged part is one source already, so one step into it is enough.
        while at >= united
            && let Some(other) = self.latest_alive(begin, at, alive_at)
        {
            let source_root = root(&mut self.parent, source);
            let other_root = root(&mut self.parent, other);
            self.parent[other_root as usize] = source_root;
            at = other as usize;
        }

        self.united[value as usize] = united.max(begun_end) as u32;
        Some(root(&mut self.parent, source))
    }

    /// Returns the latest write in `begin..end` that is not overwritten.
    fn latest_alive(&mut self, begin: usize, end: usize, alive_at: u64) -> Option<u32> {
        let mut at = end;
        while at > begin {
            let write = at - 1;
            let down = self.alive[write] as usize;
            if down == at {
                if self.completed[write] >= alive_at {
                    return Some(write as u32);
                }
                // Overwritten for all later accesses, too.
                self.alive[write] = write as u32;
                at = write;
            } else {
                // Path halving.
                if down > begin {
                    self.alive[write] = self.alive[down - 1].min(down as u32);
                }
                at = down;
            }
        }
        None
    }

    /// Gives each source a state of its own.
    fn rename(&mut self, accesses: &[Access], sources: &[u32], states: usize) -> Sources {
        let mut state_of = vec![NONE; self.parent.len()];
        // The initial value is the first write of the first value.
        let first = root(&mut self.parent, 0);
        state_of[first as usize] = INITIAL;
        let mut old_states = vec![INITIAL];
        // A value without a writer keeps one state.
        let mut unwritten = vec![NONE; states];

        let mut renamed = Vec::with_capacity(accesses.len());
        for (at, access) in accesses.iter().enumerate() {
            let mut new_state = |source: u32, value: State| {
                let place = match source {
                    NONE => &mut unwritten[value as usize],
                    source => &mut state_of[root(&mut self.parent, source) as usize],
                };
                if *place == NONE {
                    *place = old_states.len() as State;
                    old_states.push(value);
                }
                *place
            };
            let effect = match access.effect {
                Effect::Read(value) => Effect::Read(new_state(sources[at], value)),
                Effect::Write(value) => Effect::Write(new_state(self.place[at], value)),
                Effect::Cas(expected, new) => {
                    let expected = new_state(sources[at], expected);
                    Effect::Cas(expected, new_state(self.place[at], new))
                }
            };
            renamed.push(Access { effect, ..*access });
        }

        Sources::Separated { accesses: renamed, states: old_states }
    }
}

fn root(parent: &mut [u32], mut at: u32) -> u32 {
    while parent[at as usize] != at {
        parent[at as usize] = parent[parent[at as usize] as usize];
        at = parent[at as usize];
    }
    at
}
