//! Recognises keys of independent objects, which Jepsen's `independent` writes as `[key value]` in place of the value.
//!
//! EDN does not show the difference: `:f :cas, :value [1 2]` may be a cas from 1 to 2, or one on key 1. The decision is
//! therefore made once for each history:
//!
//! - Pairs may contain keys only if clients use nothing but operations on registers, sets, counters, queues and locks,
//!   and no event names a key explicitly.
//! - Pairs contain keys if invocations without an argument have pairs that end in nil, `:f :read, :value [7 nil]`, if
//!   a cas has three values, `[7 1 2]`, or if a set answers `[7 true]` to a question about `[7 1]`. Every invocation and every `:ok` must then have a key, except for the `nil`
//!   returned by a write; values of other completions may lack a key. If clients also add elements, a single value that
//!   is not a pair means that no pair contains a key, because Jepsen's set-full reads all elements of one set, `[0 1 2
//!   …]`.
//! - Pairs do not contain keys if invocations of reads have other values, such as `nil`.
//! - A history with both kinds of reads is an error.
//!
//! In any history, an event may name its key explicitly: by `:key 7`, or by a tag on the value,
//! `#jepsen.independent/tuple [7 nil]` or `#clojure.lang.MapEntry [7 nil]`.

use shakedown_history::internal::{ClientEvent, ColumnsMut, NO_KEY};
use shakedown_history::{BrokenRule, EventType, History, Item, List, Operation, Place, Value, ValueId};

use super::clients::Clients;
use crate::mapping::is_packed;

/// Inspects the events of a history in order to find out if its pairs contain keys.
#[derive(Default)]
pub(crate) struct IndependentKeys {
    pairs: Pairs,
    /// The first event that contradicts a history with keys in pairs.
    misfit: Option<(Place, String)>,
    /// True if the history has operations that registers do not support.
    has_other_operations: bool,
}

/// The meaning of pairs in a history, as far as its events show it.
#[derive(Clone, Copy, Default, PartialEq)]
enum Pairs {
    /// No read so far.
    #[default]
    Unknown,
    /// Reads of `[key nil]`: pairs contain keys, as long as each operation is a [`Function`].
    Tuples,
    /// Reads without a key: pairs are values.
    Values,
    /// An operation is no [`Function`], or names its key: pairs are values, whatever the reads look like.
    Other,
}

/// The properties of an operation on objects that may be independent.
#[derive(Clone, Copy)]
struct Function<'a> {
    name: &'a str,
    is_of_registers: bool,
    /// True if the function has no argument. In its invocations, only a key can precede nil.
    takes_nothing: bool,
    /// True if the function takes an element, and answers whether the element was present.
    is_of_elements: bool,
}

impl Function<'_> {
    /// Returns `None` for operations on other objects.
    #[inline(always)]
    fn named(name: &str) -> Option<Function<'_>> {
        let plain = Function { name, is_of_registers: false, takes_nothing: false, is_of_elements: false };
        Some(match name {
            "read" => Function { is_of_registers: true, takes_nothing: true, ..plain },
            "write" | "cas" => Function { is_of_registers: true, ..plain },
            "add" | "remove" | "contains" => Function { is_of_elements: true, ..plain },
            "get" | "dequeue" | "pop" | "delete-min" | "delete-max" | "acquire" | "release" => {
                Function { takes_nothing: true, ..plain }
            }
            "increment" | "decrement" | "put" | "append" | "enqueue" | "push" | "insert" => plain,
            _ => return None,
        })
    }
}

impl Pairs {
    /// The evidence from one client event. `open` is the open operation of its process.
    #[inline(always)]
    fn new(event: &ClientEvent, value: Item<'_>, function: Function<'_>, open: Option<Operation<'_>>) -> Pairs {
        if event.event_type != EventType::Invoke {
            let is_keyed = function.is_of_elements && open.is_some_and(|open| is_keyed_truth(value, open));
            return if is_keyed { Pairs::Tuples } else { Pairs::Unknown };
        }
        match split(value, function.name) {
            Some((_, Rest::Pair(..))) => Pairs::Tuples,
            Some((_, Rest::One(Item::Nil))) if function.takes_nothing => Pairs::Tuples,
            None if function.takes_nothing => Pairs::Values,
            _ => Pairs::Unknown,
        }
    }

    /// Adds the evidence from one event. `None` if it contradicts the earlier ones.
    #[inline(always)]
    fn with(self, evidence: Pairs) -> Option<Pairs> {
        match (self, evidence) {
            (Pairs::Other, _) | (_, Pairs::Unknown) => Some(self),
            (Pairs::Values, Pairs::Tuples) | (Pairs::Tuples, Pairs::Values) => None,
            _ => Some(evidence),
        }
    }
}

/// True for the answer `[7 true]` to a question about `[7 1]`. Without keys, the answer would be `true` or
/// `[[7 1] true]`.
fn is_keyed_truth(answer: Item<'_>, open: Operation<'_>) -> bool {
    let asked = open.history().item(open.argument_id());
    let (Some((key, truth)), Some((asked_key, element))) = (answer.as_pair(), asked.as_pair()) else { return false };
    matches!(truth, Item::Bool(_)) && key == asked_key && element != truth
}

/// The value after the key.
enum Rest<'a> {
    One(Item<'a>),
    /// The expected and the new value of a cas.
    Pair(Item<'a>, Item<'a>),
}

impl Rest<'_> {
    #[inline]
    fn to_value(&self) -> Value {
        match self {
            Rest::One(value) => value.to_value(),
            Rest::Pair(expected, new) => Value::pair(expected.to_value(), new.to_value()),
        }
    }
}

/// The items of a value that has the shape of a key and the rest.
#[inline(always)]
fn keyed<'a>(value: Item<'a>, function: &str) -> Option<List<'a>> {
    match value {
        Item::List(items) if items.len() == 2 || items.len() == 3 && function == "cas" => Some(items),
        _ => None,
    }
}

/// Splits a value into a key and the rest, if it has the right shape.
#[inline(always)]
fn split<'a>(value: Item<'a>, function: &str) -> Option<(Item<'a>, Rest<'a>)> {
    let mut items = keyed(value, function)?.iter();
    let (key, first) = (items.next()?, items.next()?);
    Some((key, items.next().map_or(Rest::One(first), |second| Rest::Pair(first, second))))
}

impl IndependentKeys {
    /// False once no further event can change the meaning of pairs, or contradict it.
    pub(crate) fn needs_events(&self) -> bool {
        self.pairs != Pairs::Other
    }

    /// Records an event before it is added to the history. `open` is the open operation of its process.
    ///
    /// # Errors
    /// If reads with and without keys are mixed.
    #[inline]
    pub(crate) fn record(
        &mut self,
        event: &ClientEvent,
        value: Item<'_>,
        function: &str,
        open: Option<Operation<'_>>,
        clients: &Clients,
        place: impl Fn() -> Place,
    ) -> Result<(), (Place, String)> {
        let (Some(function), None) = (Function::named(function), event.key) else {
            self.pairs = Pairs::Other;
            return Ok(());
        };
        // The invocation has the key, and `split_pairs` takes it out of the repeated argument.
        if event.event_type != EventType::Invoke && is_packed(value) {
            return Ok(());
        }
        self.has_other_operations |= !function.is_of_registers;

        // Once pairs are known to contain keys, a further pair cannot change that.
        let is_usual = self.pairs == Pairs::Tuples && matches!(value, Item::List(items) if items.len() == 2);
        if !is_usual {
            let problem = "found reads both with and without a key: expected `[key nil]` in all reads or in none";
            let evidence = Pairs::new(event, value, function, open);
            self.pairs = self.pairs.with(evidence).ok_or_else(|| (place(), problem.to_owned()))?;
        }

        if matches!(self.pairs, Pairs::Unknown | Pairs::Tuples)
            && self.misfit.is_none()
            && let Some(problem) = misfit(event, value, function, open, clients)
        {
            self.misfit = Some((place(), problem));
        }
        Ok(())
    }

    /// The first event that contradicts the rest, if pairs contain keys as far as known.
    pub(crate) fn misfit(&self) -> Option<(Place, String)> {
        self.misfit.clone().filter(|_| self.pairs == Pairs::Tuples && !self.has_other_operations)
    }

    /// Splits all pairs of the history into keys and values, and returns true, if they contain keys.
    pub(crate) fn split_pairs(&self, history: &mut History) -> bool {
        if self.pairs != Pairs::Tuples || self.misfit.is_some() {
            return false;
        }
        let ColumnsMut { function, key, argument, result, values, .. } = history.columns_mut();
        let cas = values.find(&Value::text("cas"));
        for (row, key) in key.iter_mut().enumerate() {
            let function = if Some(function[row]) == cas { "cas" } else { "" };
            let mut without_key = |pair: ValueId| {
                if is_packed(values.item(pair)) {
                    let packed = without_key_inside(values.item(pair).to_value(), function);
                    return values.intern(packed);
                }
                let Some((first, second)) = split(values.item(pair), function) else { return pair };
                let (first, second) = (first.to_value(), second.to_value());
                let id = values.intern(first);
                if *key == NO_KEY {
                    *key = id;
                }
                values.intern(second)
            };
            let asked = argument[row];
            argument[row] = without_key(asked);
            result[row] = if result[row] == asked { argument[row] } else { without_key(result[row]) };
        }
        true
    }
}

/// Removes the key from the `value` of a packed completion.
fn without_key_inside(mut packed: Value, function: &str) -> Value {
    let Value::Map(parts) = &mut packed else { return packed };
    for (_, value) in parts.iter_mut().filter(|(name, _)| *name == Value::text("value")) {
        match value {
            Value::List(items) if items.len() == 2 => *value = items[1].clone(),
            Value::List(items) if items.len() == 3 && function == "cas" => *value = Value::List(items[1..].into()),
            _ => {}
        }
    }
    packed
}

/// The reason why an event contradicts a history with keys in pairs, if it does.
#[inline(always)]
fn misfit(
    event: &ClientEvent,
    value: Item<'_>,
    function: Function<'_>,
    open: Option<Operation<'_>>,
    clients: &Clients,
) -> Option<String> {
    let Function { name: function, takes_nothing, .. } = function;
    let Some(items) = keyed(value, function) else {
        let needs_key = match event.event_type {
            EventType::Invoke => true,
            // A completion may leave out its value, unless the value is the answer.
            EventType::Ok => value != Item::Nil || takes_nothing,
            EventType::Fail | EventType::Info => false,
        };
        return needs_key.then(|| {
            let kind = value.to_value().kind();
            format!("found a {function} of {kind} in a history of independent keys: expected `[key value]`")
        });
    };

    // A completion must have the key of its invocation.
    let open = open.filter(|open| event.event_type != EventType::Invoke && open.argument_id() != event.value)?;
    let opened = keyed(open.history().item(open.argument_id()), function)?;
    let (key, opened_key) = (items.iter().next()?, opened.iter().next()?);
    let rule = || BrokenRule::OtherKey {
        process: open.process(),
        function: function.to_owned(),
        key: key.to_value(),
        opened_key: opened_key.to_value(),
    };
    (key != opened_key).then(|| clients.describe(rule()))
}
