//! Decides registers to which each value was written once, in one sweep (Gibbons & Korach 1997, "Testing shared
//! memories"; zones: Golab, Li & Shah 2011), extended to compare-and-set.
//!
//! A value and all operations on it form a *block*: its write, its reads, and, if a `cas` replaced it, that `cas` and
//! the block of the new value, which follows without a gap. A block has an inner order: each write or `cas` comes
//! before the reads of its value, and these come before the next `cas`. In any legal order the operations of a block
//! are contiguous, because no value comes back.
//!
//! ```text
//!   write 1  [------]                               first completion ▼    ▼ last invocation
//!   read 1        [-----------]                     forward zone:    [────]  the register held the value all this time
//!   read 1                  [---]
//!
//!   write 2      [---------]                        last invocation ▼   ▼ first completion
//!   read 2         [-----------]                    backward zone:  [───]   all operations fit at one instant in it
//! ```
//!
//! The operations are linearizable exactly when
//! 1. each value that was observed was written, and replaced at most once;
//! 2. inside each block, no operation completes before the invocation of one that its inner order puts first;
//! 3. no two forward zones overlap, and no backward zone lies completely inside a forward one.
//!
//! *Sufficiency:* place each operation of a forward block at the latest invocation among itself and its predecessors in
//! the block, but not before the zone begins; by 2, none is then too late. Forward blocks are disjoint, and each
//! backward block has an instant outside of them at which its operations follow each other in their inner order.
//!
//! The initial value has a write that completed before everything. An `info` write whose value was observed never
//! completes; it is still the only source of its value. If some values were written twice, the blocks of the others
//! must satisfy the rules all the same.
//!
//! *Cost:* O(n), and sorting the forward zones, which are almost sorted.

use rustc_hash::FxHashSet;

use crate::history::NEVER;

use super::automaton::{Effect, State};
use super::registers::{Access, INITIAL};

/// The result of the sweep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Zones {
    /// A legal order exists.
    Legal,
    /// No order is legal.
    Illegal(Clash),
    /// Some values were written more than once, and the others do not contradict each other.
    Undecided,
}

/// Operations that contradict each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Clash {
    /// Accesses that prove the violation, if they happened.
    pub suspects: Vec<u32>,
    /// The states involved.
    pub states: Vec<State>,
    /// The two zones, if zones collide.
    pub zones: Option<[Zone; 2]>,
}

/// The time in which a block must have held the register, or could have held it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Zone {
    /// The first value of the block.
    pub root: State,
    /// The position of the earliest completion plus one, and its access; `(0, NOBODY)` for the initial value.
    pub completed: (u32, u32),
    /// The position of the latest invocation plus one, and its access.
    pub invoked: (u32, u32),
}

impl Zone {
    /// True if the register held the block from the first completion to the last invocation.
    pub(crate) fn is_forward(&self) -> bool {
        self.completed.0 < self.invoked.0
    }
}

const NOBODY: u32 = u32::MAX;

/// Shifts an event by one, so that 0 is before everything.
fn after(event: u32) -> u32 {
    event.saturating_add(1)
}

/// Decides accesses that use the states below `states`.
pub(super) fn judge(accesses: &[Access], states: usize) -> Zones {
    assert!(accesses.is_sorted_by_key(|access| access.invoked), "the accesses are sorted by invocation");

    let values = Values::new(accesses, states);
    if let Some(clash) = values.clash() {
        return Zones::Illegal(clash);
    }
    let blocks = match values.blocks() {
        Ok(blocks) => blocks,
        Err(clash) => return Zones::Illegal(clash),
    };
    match collision(blocks.forward, &blocks.backward) {
        Some([one, other]) => Zones::Illegal(values.collided(one, other)),
        None if values.repeated => Zones::Undecided,
        None => Zones::Legal,
    }
}

/// The operations on one value.
#[derive(Clone, Copy)]
struct Use {
    writer: u32,
    writers: u32,
    /// The `cas` that replaced it.
    replaced_by: u32,
    /// The read that completed first, and the one that was invoked last.
    first_read: u32,
    last_read: u32,
}

impl Use {
    fn add_read(&mut self, at: u32, accesses: &[Access]) {
        if self.first_read == NOBODY || accesses[at as usize].completed < accesses[self.first_read as usize].completed {
            self.first_read = at;
        }
        self.last_read = at;
    }
}

/// Returns the use of each value, with only its writers filled in.
fn writers_by_value(accesses: &[Access], states: usize) -> Vec<Use> {
    let unused = Use { writer: NOBODY, writers: 0, replaced_by: NOBODY, first_read: NOBODY, last_read: NOBODY };
    let mut uses = vec![unused; states];
    uses[INITIAL as usize].writers = 1;

    for (at, access) in accesses.iter().enumerate() {
        let Some(value) = access.effect.writes() else { continue };
        let written = &mut uses[value as usize];
        written.writer = at as u32;
        written.writers += 1;
    }
    uses
}

struct Values<'a> {
    accesses: &'a [Access],
    uses: Vec<Use>,
    /// Two `cas` that replaced the same value, which was written once.
    replaced_twice: Option<(u32, u32)>,
    repeated: bool,
}

impl<'a> Values<'a> {
    fn new(accesses: &'a [Access], states: usize) -> Values<'a> {
        // The writers come first, because they show which `cas` of unknown outcome has certainly happened.
        let mut uses = writers_by_value(accesses, states);
        let is_certain = certain(accesses, &uses);

        let mut replaced_twice = None;
        for (at, access) in accesses.iter().enumerate() {
            match access.effect {
                Effect::Read(value) => uses[value as usize].add_read(at as u32, accesses),
                Effect::Cas(expected, _) if is_certain(at) => {
                    let replaced = &mut uses[expected as usize];
                    if replaced.replaced_by == NOBODY {
                        replaced.replaced_by = at as u32;
                    } else if replaced.writers <= 1 {
                        replaced_twice.get_or_insert((replaced.replaced_by, at as u32));
                    }
                }
                Effect::Write(_) | Effect::Cas(..) => {}
            }
        }

        let repeated = uses.iter().any(|value| value.writers > 1);
        Values { accesses, uses, replaced_twice, repeated }
    }

    fn access(&self, at: u32) -> &Access {
        &self.accesses[at as usize]
    }

    /// Finds values that were observed but never written, and values that were replaced twice.
    fn clash(&self) -> Option<Clash> {
        let unwritten =
            |value: &&Use| value.writers == 0 && (value.first_read != NOBODY || value.replaced_by != NOBODY);
        let shown = self.uses.iter().filter(unwritten).map(|value| value.first_read.min(value.replaced_by));
        if let Some(first) = shown.min_by_key(|&at| self.access(at).completed) {
            return Some(self.clash_of(&[first]));
        }
        self.replaced_twice.map(|(first, second)| self.clash_of(&[first, second]))
    }

    fn clash_of(&self, suspects: &[u32]) -> Clash {
        let effects = suspects.iter().map(|&suspect| self.access(suspect).effect);
        let states = effects.flat_map(|effect| [effect.writes(), effect.needs()]).flatten().collect();
        Clash { suspects: suspects.to_vec(), states, zones: None }
    }

    fn collided(&self, one: Zone, other: Zone) -> Clash {
        let mut suspects = vec![one.completed.1, one.invoked.1, other.completed.1, other.invoked.1];
        suspects.retain(|&at| at != NOBODY);
        suspects.sort_unstable();
        suspects.dedup();
        let mut states = self.chain(one.root);
        states.extend(self.chain(other.root));
        Clash { suspects, states, zones: Some([one, other]) }
    }

    /// Returns the values of a block.
    fn chain(&self, root: State) -> Vec<State> {
        let mut chain = vec![root];
        let mut value = root;
        while let Some(next) = self.next(value) {
            chain.push(next);
            value = next;
        }
        chain
    }

    /// Returns the value by which a `cas` replaced this one, unless another operation also wrote that value.
    fn next(&self, value: State) -> Option<State> {
        let replaced_by = self.uses[value as usize].replaced_by;
        let next = (replaced_by != NOBODY).then(|| self.access(replaced_by).effect.writes()).flatten()?;
        (self.uses[next as usize].writers == 1).then_some(next)
    }

    /// Returns the zones of all blocks, or a violation inside one.
    fn blocks(&self) -> Result<Blocks, Clash> {
        let mut blocks = Blocks { forward: Vec::new(), backward: Vec::new() };
        let mut seen = vec![false; self.uses.len()];
        for (root, value) in self.uses.iter().enumerate() {
            let root = root as State;
            // The value that a `cas` replaced by this one. If it belongs to a block, this one does not begin another.
            let from = if value.writer == NOBODY { None } else { self.access(value.writer).effect.needs() };
            let continues = |from: State| {
                let from = self.uses[from as usize];
                from.writers == 1 && from.replaced_by == value.writer
            };
            if value.writers != 1 || !from.is_none_or(continues) {
                // Skips blocks that begin with a value that was written twice, or with a `cas` that may not have
                // happened.
                self.follow(root, &mut seen);
                continue;
            }
            if from.is_some() {
                continue;
            }
            if let Some(zone) = self.zone(root, &mut seen)? {
                if zone.is_forward() { blocks.forward.push(zone) } else { blocks.backward.push(zone) }
            }
        }
        // Values that no block reaches were written by `cas` operations that form a cycle.
        match seen.iter().position(|seen| !seen) {
            None => Ok(blocks),
            Some(in_cycle) => Err(self.cycle(in_cycle as State)),
        }
    }

    fn follow(&self, root: State, seen: &mut [bool]) {
        seen[root as usize] = true;
        let mut value = root;
        while let Some(next) = self.next(value).filter(|&next| !seen[next as usize]) {
            seen[next as usize] = true;
            value = next;
        }
    }

    /// A cycle of values, each of which came from the one before it.
    fn cycle(&self, mut value: State) -> Clash {
        let from = |value: State| self.access(self.uses[value as usize].writer).effect.needs().unwrap_or(value);
        // Going back as many steps as there are values ends inside the cycle.
        for _ in 0..self.uses.len() {
            value = from(value);
        }
        let mut states = vec![value];
        while from(states[states.len() - 1]) != value {
            states.push(from(states[states.len() - 1]));
        }
        let suspects = states.iter().map(|&state| self.uses[state as usize].writer).collect();
        Clash { suspects, states, zones: None }
    }

    /// Returns the zone of the block that begins with `root`, if the block has any access.
    fn zone(&self, root: State, seen: &mut [bool]) -> Result<Option<Zone>, Clash> {
        let initial = root == INITIAL;
        let mut zone =
            Zone { root, completed: if initial { (0, NOBODY) } else { (NEVER, NOBODY) }, invoked: (0, NOBODY) };
        let mut value = root;
        let mut writer = if initial { NOBODY } else { self.uses[root as usize].writer };
        loop {
            seen[value as usize] = true;
            if writer != NOBODY {
                self.in_order(&zone, writer)?;
                zone.include(self.access(writer), writer);
            }
            let Use { first_read, last_read, replaced_by, writers, .. } = self.uses[value as usize];
            if writers > 1 {
                break;
            }
            if first_read != NOBODY {
                self.in_order(&zone, first_read)?;
                zone.include(self.access(first_read), first_read);
                zone.include(self.access(last_read), last_read);
            }
            if replaced_by == NOBODY {
                break;
            }
            writer = replaced_by;
            match self.access(writer).effect {
                Effect::Cas(_, new) => value = new,
                Effect::Read(_) | Effect::Write(_) => unreachable!("only a cas replaces"),
            }
        }
        Ok((zone.invoked.1 != NOBODY).then_some(zone))
    }

    /// Checks that an access can come after all of the block so far.
    fn in_order(&self, so_far: &Zone, at: u32) -> Result<(), Clash> {
        if so_far.invoked.1 == NOBODY || after(self.access(at).completed) > so_far.invoked.0 {
            return Ok(());
        }
        Err(self.clash_of(&[so_far.invoked.1, at]))
    }
}

impl Zone {
    fn include(&mut self, access: &Access, at: u32) {
        self.completed = self.completed.min((after(access.completed), at));
        self.invoked = self.invoked.max((after(access.invoked), at));
    }
}

struct Blocks {
    forward: Vec<Zone>,
    backward: Vec<Zone>,
}

/// Returns a predicate for accesses that certainly happened: those that completed, and the only sources of values that
/// such operations needed.
fn certain<'a>(accesses: &'a [Access], uses: &[Use]) -> impl Fn(usize) -> bool + use<'a> {
    let mut sources = FxHashSet::default();
    if accesses.iter().any(|access| !access.must) {
        let mut needed: Vec<State> =
            accesses.iter().filter(|access| access.must).filter_map(|access| access.effect.needs()).collect();
        while let Some(value) = needed.pop() {
            let Use { writer, writers, .. } = uses[value as usize];
            if writers == 1 && writer != NOBODY && !accesses[writer as usize].must && sources.insert(writer) {
                needed.extend(accesses[writer as usize].effect.needs());
            }
        }
    }
    move |at| accesses[at].must || sources.contains(&(at as u32))
}

/// Finds two forward zones that overlap, or a forward zone with a backward one inside it. If several zones collide with
/// the first such zone, returns the last of them, which is the nearest to the operation that reveals the violation.
fn collision(mut forward: Vec<Zone>, backward: &[Zone]) -> Option<[Zone; 2]> {
    // Almost sorted, which the stable sort exploits.
    forward.sort_by_key(|zone| zone.completed.0);
    let overlapping = forward.windows(2).find(|pair| pair[1].completed.0 < pair[0].invoked.0).map(|pair| pair[0]);
    let around = overlapping.or_else(|| {
        let around = |inside: &Zone| {
            let before = forward.partition_point(|zone| zone.completed.0 < inside.invoked.0);
            forward[..before].last().copied().filter(|around| inside.completed.0 < around.invoked.0)
        };
        backward.iter().find_map(around)
    })?;
    let inside = |zone: &&Zone| around.completed.0 < zone.invoked.0 && zone.completed.0 < around.invoked.0;
    let starts = forward.partition_point(|zone| zone.completed.0 < around.invoked.0);
    let last_forward = forward[..starts].last().filter(|zone| zone.completed.0 > around.completed.0);
    let last_backward = backward.iter().filter(inside).max_by_key(|zone| zone.completed.0);
    let other = last_forward.into_iter().chain(last_backward).max_by_key(|zone| zone.completed.0)?;
    Some([around, *other])
}
