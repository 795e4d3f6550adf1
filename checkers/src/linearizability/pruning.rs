//! Finds operations on registers that no later event can make relevant. A monitor drops them, so that it checks a
//! growing history in bounded memory.
//!
//! ```text
//!   p0  ├─ write 1 ─┤                                     at ┆ the register certainly holds 2. No later operation
//!   p1       ├─ read 1 ─┤                                 can read 1, and no operation on another value fits
//!   p0                      ├─ write 2 ─┤                 between those on 1: they are settled
//!   p1                                    ┆  ├─ read 2 ─┤
//! ```
//!
//! *Method:* the operations that write or read one value form a group, together with those on the values that a `cas`
//! replaced it by. A group occupies the register for one stretch of time, so two groups cannot both hold it at one
//! instant. A group *spans* an instant if one of its operations ended before it and another began after it. Every other
//! group with an operation that ended before that instant then lies completely before it, and is settled as soon as all
//! reads that were open then have ended. Of the reads of a value that stays, only the one that ended first and the one
//! that began last are kept, because they determine its zone (`zones.rs`).
//!
//! *Limits:* a register to which some value was written twice, which was emptied, or whose `cas` returned false, is
//! kept completely. So are operations of unknown outcome that no read has observed yet.
//!
//! *Cost:* near-linear in the operations.
//!
//! *Source:* the zones of Gibbons & Korach 1997, closed as time passes.

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, Outcome, Value, ValueId};
use crate::model::{ModelMismatch, ModelName, VersionedRegister};

use super::automaton::{Effect, State};
use super::object::Object;
use super::registers::{INITIAL, Register, Registers};

/// Returns for each row whether the operation can be dropped from a growing history. Dropping these operations never
/// changes whether the history is linearizable, whatever is appended later. The history must be linearizable so far.
/// Only register models have such operations.
///
/// # Errors
/// If an operation does not fit the model.
pub fn settled(history: &History, model: ModelName, initial: Option<&Value>) -> Result<Vec<bool>, ModelMismatch> {
    let mut settled = vec![false; history.len()];
    // A version counts all earlier changes, and a map may give each key its own initial value.
    if !model.is_register() || VersionedRegister::new(history, None).is_some() || matches!(initial, Some(Value::Map(_)))
    {
        return Ok(settled);
    }
    let registers = Registers::compile(history, model, initial)?;
    // Later events decide whether reads of nil are unrecorded reads.
    let keeps_nil = initial.is_some_and(|initial| *initial != Value::Nil);
    for object in Object::by_key(history) {
        settle(history, &registers, &object, keeps_nil, &mut settled);
    }
    Ok(settled)
}

/// The time span of the operations on one value, or on the values of one group.
#[derive(Clone, Copy)]
struct Extent {
    first_end: EventPosition,
    last_begin: EventPosition,
    /// True if an operation is still open, or if the value is nil and may turn out to be unrecorded.
    stays: bool,
}

const NOTHING: Extent = Extent { first_end: NEVER, last_begin: 0, stays: false };

impl Extent {
    fn with(self, other: Extent) -> Extent {
        Extent {
            first_end: self.first_end.min(other.first_end),
            last_begin: self.last_begin.max(other.last_begin),
            stays: self.stays || other.stays,
        }
    }
}

fn is_open(operation: &Operation<'_>) -> bool {
    operation.completed() == NEVER
}

/// Returns true for an operation that did not happen, and for a read without an answer.
fn is_nothing(operation: &Operation<'_>) -> bool {
    match operation.outcome() {
        Outcome::Ok => false,
        Outcome::Fail => true,
        Outcome::Info => operation.function() == "read" && !is_open(operation),
    }
}

fn settle(history: &History, registers: &Registers<'_>, object: &Object, keeps_nil: bool, settled: &mut [bool]) {
    let operations = || object.operations.iter().map(|&id| history.operation(id));
    for operation in operations().filter(is_nothing) {
        settled[operation.id().row()] = true;
    }

    // The accesses below would count a refused `cas` as a write.
    let refusal = history.id_of(&Value::Bool(false));
    if operations().any(|operation| operation.function() == "cas" && Some(operation.result_id()) == refusal) {
        return;
    }

    let register = registers.register(object);
    let mut groups = Groups::new(register.values.len());
    let Some(mut by_value) = extent_by_value(history, &register, &mut groups) else { return };
    if keeps_nil && let Some(nil) = register.values.iter().position(|value| *value == ValueId::NIL.0) {
        by_value[nil].stays = true;
    }
    let by_group = groups.merge(&by_value);

    // Open operations that may require any value.
    let needing = operations().filter(|operation| is_open(operation) && operation.function() != "write");
    let cut = Cut::latest(&by_group, needing.map(Operation::invoked).min().unwrap_or(NEVER));

    for access in &register.accesses {
        let value = access.effect.needs().or(access.effect.writes()).unwrap_or(INITIAL);
        let Extent { first_end, last_begin, stays } = by_value[value as usize];
        // Only the read that ended first and the one that began last determine the zone of a value.
        let is_inner_read = matches!(access.effect, Effect::Read(_))
            && access.completed != first_end
            && access.invoked != last_begin
            && !stays;
        settled[access.operation.row()] |= is_inner_read || cut.settles(groups.of_value(value) as usize, &by_group);
    }
}

/// Also joins the groups of the two values of each `cas`. Returns `None` if a value was written twice.
fn extent_by_value(history: &History, register: &Register<'_>, groups: &mut Groups) -> Option<Vec<Extent>> {
    let mut is_written = vec![false; register.values.len()];
    is_written[INITIAL as usize] = true;
    let mut extents = vec![NOTHING; register.values.len()];
    extents[INITIAL as usize].first_end = 0;

    for access in &register.accesses {
        if let Some(value) = access.effect.writes()
            && std::mem::replace(&mut is_written[value as usize], true)
        {
            return None;
        }

        let stays = is_open(&history.operation(access.operation));
        let extent = Extent { first_end: access.completed, last_begin: access.invoked, stays };
        for value in [access.effect.needs(), access.effect.writes()].into_iter().flatten() {
            extents[value as usize] = extents[value as usize].with(extent);
        }
        if let Effect::Cas(expected, new) = access.effect {
            groups.join(expected, new);
        }
    }
    Some(extents)
}

/// An instant, and the group that spans it.
#[derive(Default)]
struct Cut {
    instant: EventPosition,
    group: Option<usize>,
}

impl Cut {
    /// The latest instant that a group spans, but none after `limit`.
    fn latest(by_group: &[Extent], limit: EventPosition) -> Cut {
        let spanned = by_group.iter().enumerate().filter_map(|(group, extent)| {
            let instant = extent.last_begin.min(limit);
            (extent.first_end < instant).then_some(Cut { instant, group: Some(group) })
        });
        spanned.max_by_key(|cut| cut.instant).unwrap_or_default()
    }

    fn settles(&self, group: usize, by_group: &[Extent]) -> bool {
        let Extent { first_end, last_begin, stays } = by_group[group];
        Some(group) != self.group && !stays && first_end < self.instant && last_begin < self.instant
    }
}

/// Disjoint sets of values that belong together.
struct Groups(Vec<State>);

impl Groups {
    fn new(values: usize) -> Groups {
        Groups((0..values as State).collect())
    }

    fn of_value(&mut self, mut value: State) -> State {
        while self.0[value as usize] != value {
            self.0[value as usize] = self.0[self.0[value as usize] as usize];
            value = self.0[value as usize];
        }
        value
    }

    /// Returns the extent of each group, at the index of the value that represents it.
    fn merge(&mut self, by_value: &[Extent]) -> Vec<Extent> {
        let mut by_group = vec![NOTHING; by_value.len()];
        for (value, extent) in by_value.iter().enumerate() {
            let group = self.of_value(value as State) as usize;
            by_group[group] = by_group[group].with(*extent);
        }
        by_group
    }

    fn join(&mut self, one: State, other: State) {
        let (one, other) = (self.of_value(one), self.of_value(other));
        self.0[other as usize] = one;
    }
}
