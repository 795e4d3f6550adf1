//! Translates the operations of a history to reads, writes and `cas` on registers. A lock is a register, too, which is
//! free or held: `acquire` is a `cas` from free to held, `release` one back.

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, OperationId, Outcome, Value, ValueId};
use crate::model::{ModelMismatch, ModelName};

use super::automaton::{Automaton, Call, Class, Effect, State};
use super::object::Object;

/// The state of the initial value, in every register.
pub(super) const INITIAL: State = 0;

/// The operations of a history as operations on registers.
pub(super) struct Registers<'a> {
    history: &'a History,
    read: Option<ValueId>,
    write: Option<ValueId>,
    cas: Option<ValueId>,
    acquire: Option<ValueId>,
    release: Option<ValueId>,
    initial: u32,
    /// For locks: the value that represents a held lock. `initial` represents a free one.
    held: u32,
    /// True if reads of nil are reads whose values were not recorded.
    unrecorded: bool,
    /// The expected and the new value, by argument of a `cas`.
    pairs: FxHashMap<ValueId, (u32, u32)>,
    /// Values that occur only inside arguments of `cas` or as the initial value. They are numbered after those of the
    /// history.
    more: IndexSet<Value, FxBuildHasher>,
}

impl<'a> Registers<'a> {
    /// Classifies the operations.
    ///
    /// # Errors
    /// The first operation that does not belong to this model.
    pub(crate) fn compile(
        history: &'a History,
        model: ModelName,
        initial: Option<&Value>,
    ) -> Result<Registers<'a>, ModelMismatch> {
        let mut registers = Registers::new(history, model, initial);

        let mut writes_nil = false;
        for operation in history.operations() {
            let written = registers.classify(operation, model)?;
            writes_nil |= written == Some(ValueId::NIL.0) && operation.outcome() != Outcome::Fail;
        }

        // If no register can hold nil, a read of nil has lost its value.
        registers.unrecorded = registers.initial != ValueId::NIL.0 && !writes_nil;
        Ok(registers)
    }

    fn new(history: &'a History, model: ModelName, initial: Option<&Value>) -> Registers<'a> {
        let mut registers = Registers {
            history,
            read: function_id(history, model, "read"),
            write: function_id(history, model, "write"),
            cas: function_id(history, model, "cas"),
            acquire: function_id(history, model, "acquire"),
            release: function_id(history, model, "release"),
            initial: 0,
            held: 0,
            unrecorded: false,
            pairs: FxHashMap::default(),
            more: IndexSet::default(),
        };

        registers.initial = initial.map_or(ValueId::NIL.0, |value| registers.number_of(value));
        if model == ModelName::Mutex {
            registers.initial = registers.number_of(&Value::text("free"));
            registers.held = registers.number_of(&Value::text("held"));
        }
        registers
    }

    /// Checks that an operation belongs to the model. Returns the new value of a `write` or a `cas`.
    #[inline]
    fn classify(&mut self, operation: Operation<'a>, model: ModelName) -> Result<Option<u32>, ModelMismatch> {
        let function = Some(operation.function_id());
        if function == self.read {
            return Ok(None);
        }
        if function == self.write {
            return Ok(Some(operation.argument_id().0));
        }
        if function == self.cas {
            return self.pair(operation).map(|(_, new)| Some(new));
        }

        let problem = if function != self.acquire && function != self.release {
            format!("expected one of {}", model.functions().join(", "))
        } else if operation.argument_id() != ValueId::NIL {
            format!("found the argument {}: expected none (`key` names the lock)", operation.argument())
        } else {
            return Ok(None);
        };
        Err(does_not_fit(operation, model, problem))
    }

    fn pair(&mut self, operation: Operation<'a>) -> Result<(u32, u32), ModelMismatch> {
        if let Some(&pair) = self.pairs.get(&operation.argument_id()) {
            return Ok(pair);
        }
        let Some((expected, new)) = operation.argument().as_pair() else {
            let found = operation.argument().kind();
            let problem = format!("expected [expected new] as its argument, found {found}");
            return Err(does_not_fit(operation, ModelName::CasRegister, problem));
        };
        let pair = (self.number_of(expected), self.number_of(new));
        self.pairs.insert(operation.argument_id(), pair);
        Ok(pair)
    }

    fn number_of(&mut self, value: &Value) -> u32 {
        match self.history.id_of(value) {
            Some(id) => id.0,
            None => (self.history.values().len() + self.more.insert_full(value.clone()).0) as u32,
        }
    }

    fn value(&self, number: u32) -> &Value {
        match (number as usize).checked_sub(self.history.values().len()) {
            None => self.history.value(ValueId(number)),
            Some(at) => &self.more[at],
        }
    }

    /// Number of reads that are ignored because their values were not recorded.
    pub(crate) fn unrecorded_reads(&self) -> usize {
        let unrecorded = |operation: &Operation<'_>| {
            Some(operation.function_id()) == self.read
                && operation.outcome() == Outcome::Ok
                && operation.result_id() == ValueId::NIL
        };
        if self.unrecorded { self.history.operations().filter(unrecorded).count() } else { 0 }
    }

    /// Returns one register with all operations that happened, and those of unknown outcome whose effect may have been
    /// observed.
    pub(crate) fn register(&self, object: &Object) -> Register<'_> {
        let mut numbering = Numbering::new(self, object.operations.len());
        let mut accesses = Vec::with_capacity(object.operations.len());
        let rows = object.operations.chunks(ROWS_AT_ONCE).flat_map(|ids| Row::load(self.history, ids));
        for Row { id, outcome, function, argument, result, invoked, completed } in rows {
            let must = match outcome {
                Outcome::Ok => true,
                Outcome::Info => false,
                Outcome::Fail => continue,
            };
            let function = Some(function);
            let effect = if function == self.read {
                if !must || (self.unrecorded && result == ValueId::NIL) {
                    continue;
                }
                Effect::Read(numbering.state_of(result.0))
            } else if function == self.cas {
                let (expected, new) = self.pairs[&argument];
                let (expected, new) = (numbering.state_of(expected), numbering.state_of(new));
                if expected == new {
                    if !must {
                        continue;
                    }
                    Effect::Read(expected)
                } else {
                    Effect::Cas(expected, new)
                }
            } else if function == self.acquire {
                Effect::Cas(numbering.state_of(self.initial), numbering.state_of(self.held))
            } else if function == self.release {
                Effect::Cas(numbering.state_of(self.held), numbering.state_of(self.initial))
            } else {
                Effect::Write(numbering.state_of(argument.0))
            };
            let completed = if must { completed } else { NEVER };
            accesses.push(Access { operation: id, effect, invoked, completed, must });
        }
        Register { registers: self, values: numbering.values, accesses }.without_unobserved()
    }

    /// Returns the operations on an object that write `value`, including failed ones.
    pub(crate) fn writers_of<'s>(&'s self, object: &'s Object, value: u32) -> impl Iterator<Item = Operation<'a>> + 's {
        object.operations.iter().map(|&id| self.history.operation(id)).filter(move |operation| {
            let function = Some(operation.function_id());
            if function == self.read {
                false
            } else if function == self.cas {
                let (expected, new) = self.pairs[&operation.argument_id()];
                new == value && expected != new
            } else if function == self.acquire || function == self.release {
                value == if function == self.acquire { self.held } else { self.initial }
            } else {
                operation.argument_id().0 == value
            }
        })
    }
}

/// The fields of an operation that a register needs.
struct Row {
    id: OperationId,
    outcome: Outcome,
    function: ValueId,
    argument: ValueId,
    result: ValueId,
    invoked: EventPosition,
    completed: EventPosition,
}

const ROWS_AT_ONCE: usize = 256;

impl Row {
    /// The operations of one key are spread over the history, so each field is a cache miss. In a loop without branches
    /// on the fields, the processor waits for many of them at once.
    fn load(history: &History, ids: &[OperationId]) -> Vec<Row> {
        let row = |operation: Operation<'_>| Row {
            id: operation.id(),
            outcome: operation.outcome(),
            function: operation.function_id(),
            argument: operation.argument_id(),
            result: operation.result_id(),
            invoked: operation.invoked(),
            completed: operation.completed(),
        };
        ids.iter().map(|&id| row(history.operation(id))).collect()
    }
}

/// Returns `None` if the model or the history lacks the function.
fn function_id(history: &History, model: ModelName, name: &str) -> Option<ValueId> {
    if model.functions().contains(&name) { history.id_of(&Value::text(name)) } else { None }
}

fn does_not_fit(operation: Operation<'_>, model: ModelName, problem: String) -> ModelMismatch {
    ModelMismatch {
        index: operation.index(),
        function: operation.function().to_owned(),
        model: model.name().to_owned(),
        problem,
    }
}

/// Numbers the values of one register, starting with the initial one at 0.
struct Numbering {
    places: Places,
    values: Vec<u32>,
}

/// A table if the register has enough operations to pay for it, otherwise a map.
enum Places {
    Table(Vec<State>),
    Map(FxHashMap<u32, State>),
}

impl Numbering {
    fn new(registers: &Registers<'_>, operations: usize) -> Numbering {
        let all = registers.history.values().len() + registers.more.len();
        let places = match operations >= all / 8 {
            true => Places::Table(vec![State::MAX; all]),
            false => Places::Map(FxHashMap::with_capacity_and_hasher(operations.min(1 << 12), FxBuildHasher)),
        };
        let mut numbering = Numbering { places, values: Vec::new() };
        numbering.state_of(registers.initial);
        numbering
    }

    fn state_of(&mut self, value: u32) -> State {
        let place = match &mut self.places {
            Places::Table(table) => &mut table[value as usize],
            Places::Map(map) => map.entry(value).or_insert(State::MAX),
        };
        if *place == State::MAX {
            *place = self.values.len() as State;
            self.values.push(value);
        }
        *place
    }
}

/// An operation on a register. Two kinds of operations are left out: those of unknown outcome whose effect no other
/// could have observed, and reads without a known value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Access {
    pub operation: OperationId,
    pub effect: Effect,
    pub invoked: EventPosition,
    /// [`NEVER`], if the operation may not have happened.
    pub completed: EventPosition,
    /// True if the operation certainly happened.
    pub must: bool,
}

/// One register. Its states are the values that it may hold.
pub(super) struct Register<'a> {
    registers: &'a Registers<'a>,
    /// The value behind each state.
    pub values: Vec<u32>,
    pub accesses: Vec<Access>,
}

/// Returns the values that may have been observed: those that an operation needs which certainly happened, and those
/// that an optional `cas` replaced by such a value. Each item is an effect, with true if the operation certainly
/// happened.
///
/// Optional operations that write other values can be ignored: only another write can follow them, which is also legal
/// without them.
fn observed(effects: impl Iterator<Item = (Effect, bool)> + Clone) -> FxHashSet<State> {
    let needed = effects.clone().filter(|(_, must)| *must).filter_map(|(effect, _)| effect.needs()).collect();
    origins(needed, effects.filter(|(_, must)| !must).map(|(effect, _)| effect))
}

/// Returns these values, and all that `cas` operations replaced by one of them, directly or in several steps.
fn origins(mut values: FxHashSet<State>, effects: impl Iterator<Item = Effect>) -> FxHashSet<State> {
    let mut replaced: FxHashMap<State, Vec<State>> = FxHashMap::default();
    for effect in effects {
        if let Effect::Cas(expected, new) = effect {
            replaced.entry(new).or_default().push(expected);
        }
    }
    let mut fresh: Vec<State> = replaced.keys().copied().filter(|new| values.contains(new)).collect();
    while let Some(new) = fresh.pop() {
        for expected in replaced.remove(&new).unwrap_or_default() {
            if values.insert(expected) {
                fresh.push(expected);
            }
        }
    }
    values
}

/// True if an optional operation leaves a value that can be observed.
fn leaves_one_of(effect: Effect, observed: &FxHashSet<State>) -> bool {
    effect.writes().is_some_and(|value| observed.contains(&value))
}

impl<'a> Register<'a> {
    /// Returns the same register with more states. `olds[new]` is the old state of each new one.
    pub(crate) fn with(&self, accesses: Vec<Access>, olds: &[State]) -> Register<'a> {
        let values = olds.iter().map(|&old| self.values[old as usize]).collect();
        Register { registers: self.registers, values, accesses }
    }

    /// Returns the accesses as calls for the search, and the automaton that interprets their classes.
    pub(crate) fn calls(&self) -> (Vec<Call>, RegisterAutomaton<'_>) {
        let mut effects: IndexSet<Effect, FxBuildHasher> = IndexSet::default();
        let calls = self
            .accesses
            .iter()
            .map(|access| Call {
                operation: access.operation,
                class: effects.insert_full(access.effect).0 as Class,
                invoked: access.invoked,
                closed: access.completed,
                must: access.must,
            })
            .collect();
        (calls, RegisterAutomaton { register: self, effects })
    }

    /// Returns the register as it was known after an event. Accesses that had not completed by then become optional.
    pub(crate) fn until(&self, event: EventPosition) -> Register<'a> {
        let begun = self.accesses.iter().take_while(|access| access.invoked <= event);
        let known = |access: &Access| match access.completed <= event {
            true => *access,
            false => Access { completed: NEVER, must: false, ..*access },
        };
        let accesses = begun.map(known).collect();
        Register { registers: self.registers, values: self.values.clone(), accesses }.without_unobserved()
    }

    fn without_unobserved(mut self) -> Register<'a> {
        if self.accesses.iter().any(|access| !access.must) {
            let observed = observed(self.accesses.iter().map(|access| (access.effect, access.must)));
            self.accesses.retain(|access| access.must || leaves_one_of(access.effect, &observed));
        }
        self
    }

    /// If the access with this completion needs a value, returns the latest access that wrote a different value before
    /// it began, and the access itself.
    pub(crate) fn written_over_before(&self, completion: EventPosition) -> Option<[u32; 2]> {
        let late = self.accesses.iter().rposition(|access| access.must && access.completed == completion)?;
        let Access { effect, invoked, .. } = self.accesses[late];
        let needs = effect.needs()?;
        let over = self.accesses[..late].iter().rposition(|over| {
            over.must && over.completed < invoked && over.effect.writes().is_some_and(|value| value != needs)
        })?;
        Some([over as u32, late as u32])
    }

    /// Returns the values that these accesses need or leave.
    pub(crate) fn shown_by(&self, accesses: &[u32]) -> Vec<State> {
        let effects = accesses.iter().map(|&at| self.accesses[at as usize].effect);
        effects.flat_map(|effect| [effect.needs(), effect.writes()]).flatten().collect()
    }

    /// Returns the completion by which an access certainly happened: its own, or that of an operation that observed its
    /// value.
    pub(crate) fn certain_by(&self, at: usize) -> EventPosition {
        let access = self.accesses[at];
        if access.must {
            return access.completed;
        }
        let saw = |other: &&Access| other.must && other.effect.needs() == access.effect.writes();
        self.accesses.iter().filter(saw).map(|other| other.completed).min().unwrap_or(NEVER)
    }

    /// Returns the operations that observe or leave one of these values, or one that led to them.
    pub(crate) fn leading_to(&self, states: &[State]) -> Vec<OperationId> {
        let effects = self.accesses.iter().map(|access| access.effect);
        let values = origins(states.iter().copied().collect(), effects);
        let touches =
            |effect: Effect| [effect.needs(), effect.writes()].into_iter().flatten().any(|v| values.contains(&v));
        self.accesses.iter().filter(|access| touches(access.effect)).map(|access| access.operation).collect()
    }

    /// Formats a state for messages.
    pub(crate) fn describe(&self, state: State) -> String {
        self.registers.value(self.values[state as usize]).to_string()
    }
}

/// A register as an automaton. The state is the value, so no step is memoised.
pub(super) struct RegisterAutomaton<'a> {
    register: &'a Register<'a>,
    effects: IndexSet<Effect, FxBuildHasher>,
}

impl Automaton for RegisterAutomaton<'_> {
    fn initial(&self) -> State {
        INITIAL
    }

    fn step(&mut self, state: State, class: Class) -> Option<State> {
        match self.effects[class as usize] {
            Effect::Read(value) => (state == value).then_some(state),
            Effect::Write(value) => Some(value),
            Effect::Cas(expected, new) => (state == expected).then_some(new),
        }
    }

    fn observes(&self, class: Class) -> bool {
        matches!(self.effects[class as usize], Effect::Read(_))
    }

    fn effect(&self, class: Class) -> Option<Effect> {
        Some(self.effects[class as usize])
    }

    fn without_unobserved(&self, mut calls: Vec<Call>) -> Vec<Call> {
        let effect = |call: &Call| self.effects[call.class as usize];
        let observed = observed(calls.iter().map(|call| (effect(call), call.must)));
        calls.retain(|call| call.must || leaves_one_of(effect(call), &observed));
        calls
    }

    fn describe(&self, state: State) -> String {
        self.register.describe(state)
    }
}
