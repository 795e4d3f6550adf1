//! Translates a history of strings to one of a register whose values are the strings that gets returned.
//!
//! ```text
//!   put a, append b, append c; get → "ab"; put d, append e; get → "de"
//!
//!   a ──b──► ab        write a, cas a ab, read ab
//!   d ──e──► de        write d, cas d de, read de        append c: no get returned it, so it writes a value of its own
//! ```
//!
//! *Correctness:* each string splits into pieces in one way, and each piece comes from one change. So a put or append
//! whose text was observed has one place in the strings, and takes effect exactly when the register holds the string
//! before that place. A change that was not observed takes effect in any state, and leaves one that no get returns
//! until the next put, like a write of a value of its own. If only some operations are *bound*, the others may have
//! happened or not: unbound gets are ignored, and unbound changes count if a bound get observed them.

use rustc_hash::FxHashMap;

use crate::history::{NEVER, OperationId};
use crate::linearizability::automaton::{Effect, State};
use crate::linearizability::registers::Access;
use crate::linearizability::zones::{self, Clash, Zones};

use super::pieces::{Parse, Pieces};
use super::{Get, GrowingString};

/// The result of the translation.
pub(super) enum Judgement {
    Legal,
    Illegal(Blocks, Violation),
    /// Some string can be split in several ways, or a piece may come from several changes.
    Undecided,
}

/// A contradiction. Gets and changes are identified by their indices in the lists of the string.
#[derive(Clone, Debug)]
pub(super) enum Violation {
    /// A string cannot be split into pieces.
    NoPieces { get: u32 },
    /// A string contains a text twice that was put or appended once.
    Twice { get: u32, change: u32 },
    /// Two strings share a piece or a prefix, and neither extends the other.
    Apart { gets: [u32; 2] },
    /// Real time forbids the order.
    Clash { accesses: Vec<Access>, clash: Clash },
}

/// The returned strings and all their prefixes that end with a piece. They form a forest in which each tree is a chain.
pub(super) struct Blocks {
    nodes: Vec<Node>,
    /// For each change: the string that it led to, if a get observed it.
    places: Vec<u32>,
}

/// A string.
struct Node {
    /// The string that it extends.
    before: u32,
    /// The string that extends it.
    next: u32,
    /// Of the gets that returned it, the one that completed first.
    get: u32,
    /// A get that returned it or an extension of it.
    witness: u32,
}

const NONE: u32 = u32::MAX;

/// The initial empty string.
const NOTHING: u32 = 0;

/// The longest returned string that begins with an initial put, and the ends of its pieces.
#[derive(Default)]
struct Chain<'a> {
    shown: &'a str,
    ends: Vec<(usize, u32)>,
}

struct PlacedGets {
    /// The node of each returned string. [`NONE`] if it is ambiguous, or if no bound get returned it.
    node_by_shown: Vec<u32>,
    has_ambiguous: bool,
}

impl PlacedGets {
    /// Returns a get as a read of the register, if its string has a node.
    fn read(&self, get: &Get) -> Option<Access> {
        let &Get { operation, shown, invoked, completed } = get;
        let node = self.node_by_shown[shown as usize];
        (node != NONE).then_some(Access { operation, effect: Effect::Read(node), invoked, completed, must: true })
    }
}

impl Blocks {
    /// Decides the bound operations, or all operations if `bound` is `None`.
    pub(crate) fn judge(string: &GrowingString<'_>, pieces: &Pieces<'_>, bound: Option<&[OperationId]>) -> Judgement {
        assert!(bound.is_none_or(<[OperationId]>::is_sorted), "the bound operations are sorted");

        let is_bound = |id: OperationId| bound.is_none_or(|bound| bound.binary_search(&id).is_ok());
        let nothing = Node { before: NONE, next: NONE, get: NONE, witness: NONE };
        let mut blocks = Blocks { nodes: vec![nothing], places: vec![NONE; string.changes.len()] };

        let placed = match blocks.place_gets(string, pieces, is_bound) {
            Ok(placed) => placed,
            Err(violation) => return Judgement::Illegal(blocks, violation),
        };

        // Gets whose strings are ambiguous are left unbound: a violation without them is still a violation.
        let (accesses, states) = blocks.accesses(string, &placed, is_bound);
        match zones::judge(&accesses, states) {
            Zones::Legal if placed.has_ambiguous => Judgement::Undecided,
            Zones::Legal => Judgement::Legal,
            Zones::Illegal(clash) => Judgement::Illegal(blocks, Violation::Clash { accesses, clash }),
            Zones::Undecided => unreachable!("no string is left twice"),
        }
    }

    /// Adds the nodes of the strings that bound gets returned.
    fn place_gets(
        &mut self,
        string: &GrowingString<'_>,
        pieces: &Pieces<'_>,
        is_bound: impl Fn(OperationId) -> bool,
    ) -> Result<PlacedGets, Violation> {
        let mut placed = PlacedGets { node_by_shown: vec![NONE; string.shown.len()], has_ambiguous: false };
        let mut chains: FxHashMap<u32, Chain<'_>> = FxHashMap::default();

        for (at, get) in string.gets.iter().enumerate().filter(|(_, get)| is_bound(get.operation)) {
            let node = &mut placed.node_by_shown[get.shown as usize];
            if *node == NONE {
                let Some(place) = self.place(string.shown[get.shown as usize], at as u32, pieces, &mut chains)? else {
                    placed.has_ambiguous = true;
                    continue;
                };
                *node = place;
            }

            let first = &mut self.nodes[*node as usize].get;
            if *first == NONE || get.completed < string.gets[*first as usize].completed {
                *first = at as u32;
            }
        }
        Ok(placed)
    }

    /// Returns the node of a string that a get returned, or `None` if the string is ambiguous.
    fn place<'a>(
        &mut self,
        shown: &'a str,
        get: u32,
        pieces: &Pieces<'_>,
        chains: &mut FxHashMap<u32, Chain<'a>>,
    ) -> Result<Option<u32>, Violation> {
        let mut node = NOTHING;
        let mut from = 0; // The number of bytes of `shown` that `node` stands for.
        let mut chain_key = NONE; // The text of the initial put, if the string begins with one.
        if pieces.is_prefix_free() && !shown.is_empty() {
            let Some(begins) = pieces.first_piece(shown) else { return Err(Violation::NoPieces { get }) };
            chain_key = if begins.is_put { begins.text } else { NONE };
            // Strings with the same first piece share their prefix, which need not be split again.
            if let Some(chain) = chains.get(&chain_key) {
                let common = if shown.starts_with(chain.shown) {
                    chain.shown.len()
                } else if chain.shown.starts_with(shown) {
                    shown.len()
                } else {
                    0
                };
                let ends = chain.ends.partition_point(|(end, _)| *end <= common);
                if let Some(&(end, last)) = ends.checked_sub(1).map(|last| &chain.ends[last]) {
                    node = last;
                    from = end;
                }
            }
        }

        let found = match pieces.parse(shown, from) {
            Parse::Unique(found) => found,
            Parse::Ambiguous => return Ok(None),
            Parse::Impossible => return Err(Violation::NoPieces { get }),
        };
        // Checked before any change is placed: an ambiguous get must not influence the positions of others.
        if found.iter().any(|(piece, _)| pieces.only(*piece).is_none()) {
            return Ok(None);
        }

        let mut ends = Vec::with_capacity(found.len());
        for (piece, end) in found {
            let change = pieces.only(piece).expect("the piece was looked at above");
            node = self.extend(if piece.is_put { NONE } else { node }, change, get)?;
            ends.push((end, node));
        }

        // Only a string that extends the whole chain replaces it.
        if pieces.is_prefix_free() && !shown.is_empty() {
            let chain = chains.entry(chain_key).or_default();
            if from == chain.shown.len() {
                chain.shown = shown;
                chain.ends.extend(ends);
            }
        }
        Ok(Some(node))
    }

    /// Returns the string that a change leads to from `before`, which is `NONE` for a put.
    fn extend(&mut self, before: u32, change: u32, get: u32) -> Result<u32, Violation> {
        let place = self.places[change as usize];
        if place == NONE {
            let fresh = self.nodes.len() as u32;
            // A string has only one extension, because each tree is a chain.
            if before != NONE {
                let next = &mut self.nodes[before as usize].next;
                if *next != NONE {
                    let other = *next as usize;
                    return Err(Violation::Apart { gets: [self.nodes[other].witness, get] });
                }
                *next = fresh;
            }
            self.nodes.push(Node { before, next: NONE, get: NONE, witness: get });
            self.places[change as usize] = fresh;
            return Ok(fresh);
        }

        // The change has a place already, which this string must agree with.
        let node = &self.nodes[place as usize];
        if node.before == before {
            return Ok(place);
        }
        match self.prefixes(before).any(|prefix| prefix == place) {
            true => Err(Violation::Twice { get, change }),
            false => Err(Violation::Apart { gets: [node.witness, get] }),
        }
    }

    /// Iterates over a string and all strings that it extends.
    fn prefixes(&self, node: u32) -> impl Iterator<Item = u32> {
        let exists = |node: u32| (node != NONE).then_some(node);
        std::iter::successors(exists(node), move |&node| exists(self.nodes[node as usize].before))
    }

    /// Returns the operations as accesses to a register, and the number of states that they use.
    fn accesses(
        &self,
        string: &GrowingString<'_>,
        placed: &PlacedGets,
        is_bound: impl Fn(OperationId) -> bool,
    ) -> (Vec<Access>, usize) {
        assert!(string.changes.is_sorted_by_key(|change| change.invoked), "the changes are sorted by invocation");
        assert!(string.gets.is_sorted_by_key(|get| get.invoked), "the gets are sorted by invocation");

        let mut states = self.nodes.len() as State;
        let mut accesses = Vec::with_capacity(string.changes.len() + string.gets.len());
        let bound_gets = string.gets.iter().filter(|get| is_bound(get.operation));
        let mut reads = bound_gets.filter_map(|get| placed.read(get)).peekable();

        for (change, &place) in string.changes.iter().zip(&self.places) {
            // Zones need the accesses in the order of their invocations, so the two lists are merged.
            while let Some(read) = reads.next_if(|read| read.invoked < change.invoked) {
                accesses.push(read);
            }

            let must = change.must && is_bound(change.operation);
            let effect = match self.nodes.get(place as usize) {
                Some(node) if node.before == NONE => Effect::Write(place),
                Some(node) => Effect::Cas(node.before, place),
                // No get observed this change, so it writes a value of its own.
                None if must => {
                    states += 1;
                    Effect::Write(states - 1)
                }
                None => continue,
            };
            let completed = if must { change.completed } else { NEVER };
            accesses.push(Access { operation: change.operation, effect, invoked: change.invoked, completed, must });
        }

        accesses.extend(reads);
        (accesses, states as usize)
    }

    /// Returns the longest string that extends the one in this state.
    fn longest(&self, state: State) -> Option<&Node> {
        let mut node = self.nodes.get(state as usize)?;
        while node.next != NONE {
            node = &self.nodes[node.next as usize];
        }
        Some(node)
    }

    /// Returns gets and changes that together prove a violation. Gets that only show the positions of changes come
    /// first, so that the reduction tries to remove them first.
    pub(crate) fn witnesses(&self, string: &GrowingString<'_>, violation: &Violation) -> Vec<OperationId> {
        let get = |at: u32| string.gets.get(at as usize).map(|get| get.operation);
        let mut witnesses: Vec<OperationId> = match violation {
            Violation::NoPieces { get: one } | Violation::Twice { get: one, .. } => get(*one).into_iter().collect(),
            Violation::Apart { gets } => gets.iter().filter_map(|&at| get(at)).collect(),
            Violation::Clash { accesses, clash } => {
                let suspects = clash.suspects.iter().map(|&at| &accesses[at as usize]);
                let states = suspects.clone().flat_map(|access| [access.effect.needs(), access.effect.writes()]);
                let longest = states.flatten().filter_map(|state| get(self.longest(state)?.get));
                longest.chain(suspects.filter(|access| access.must).map(|access| access.operation)).collect()
            }
        };
        let mut seen = rustc_hash::FxHashSet::default();
        witnesses.reverse();
        witnesses.retain(|id| seen.insert(*id));
        witnesses.reverse();
        witnesses
    }
}
