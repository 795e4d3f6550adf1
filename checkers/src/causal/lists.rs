//! **Lists as registers**: each element is a register that is nil until the element is appended.
//!
//! ```text
//!   append x 1           x, element 1 := 1
//!   r x [1]              x, element 1 → 1, x, element 2 → nil
//! ```
//!
//! So a read that must see a write becomes a read that must show an appended element. The order of the elements within
//! a list is not checked here.
//!
//! *Cost:* for each read, the number of elements ever appended to its list.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, Outcome, Value};
use crate::model::ModelMismatch;

/// The elements of all lists, numbered.
#[derive(Default)]
pub(super) struct Elements<'a> {
    of_list: FxHashMap<&'a Value, Vec<u32>>,
    numbers: FxHashMap<(&'a Value, &'a Value), u32>,
    names: Vec<(&'a Value, &'a Value)>,
    /// True for the elements of the read that is being converted.
    is_shown: Vec<bool>,
}

/// True for an append, the list, and the appended element or the list that was read.
type Micro<'a> = (bool, &'a Value, &'a Value);

/// True for a write, the number of the element, and the value of its register.
type ElementAccess<'a> = (bool, u32, &'a Value);

impl<'a> Elements<'a> {
    pub(crate) fn new(history: &'a History) -> Result<Elements<'a>, ModelMismatch> {
        let mut elements = Elements::default();
        for operation in history.operations() {
            for (appends, list, value) in micro_operations(operation)? {
                if appends {
                    elements.number(list, value);
                }
            }
        }
        Ok(elements)
    }

    fn number(&mut self, list: &'a Value, element: &'a Value) -> u32 {
        *self.numbers.entry((list, element)).or_insert_with(|| {
            let number = self.names.len() as u32;
            self.names.push((list, element));
            self.is_shown.push(false);
            self.of_list.entry(list).or_default().push(number);
            number
        })
    }

    /// Returns the accesses of an operation to elements, in program order. Reads count only if the operation ended
    /// `ok`.
    pub(crate) fn accesses(&mut self, operation: Operation<'a>) -> Result<Vec<ElementAccess<'a>>, ModelMismatch> {
        let mut accesses = Vec::new();
        for (appends, list, value) in micro_operations(operation)? {
            if appends {
                accesses.push((true, self.number(list, value), value));
                continue;
            }
            if operation.outcome() != Outcome::Ok {
                continue;
            }
            let shown: &[Value] = if let Value::List(shown) = value { shown } else { &[] };
            for element in shown {
                let number = self.number(list, element);
                self.is_shown[number as usize] = true;
            }
            let all = self.of_list.get(list).map(Vec::as_slice).unwrap_or_default();
            // A list is read at one instant, so the reader misses an element after it has seen all that the list shows.
            let seen = all.iter().filter(|&&number| self.is_shown[number as usize]);
            accesses.extend(seen.map(|&number| (false, number, self.names[number as usize].1)));
            let missed = all.iter().filter(|&&number| !std::mem::take(&mut self.is_shown[number as usize]));
            accesses.extend(missed.map(|&number| (false, number, &Value::Nil)));
        }
        Ok(accesses)
    }

    /// Returns the list and the element of each register, as a map of one entry. See [`element_of`].
    pub(crate) fn names(&self) -> Vec<Option<Value>> {
        let name = |(list, element): &(&Value, &Value)| Value::Map([((*list).clone(), (*element).clone())].into());
        self.names.iter().map(|names| Some(name(names))).collect()
    }
}

/// The list and the element that the name of a register stands for, if it is one of an element.
pub(super) fn element_of(name: &Value) -> Option<(&Value, &Value)> {
    match name {
        Value::Map(names) => names.first().filter(|_| names.len() == 1).map(|(list, element)| (list, element)),
        _ => None,
    }
}

/// The accesses of a transaction. If its completion has no value, they come from its invocation.
pub(crate) fn micro_operations(operation: Operation<'_>) -> Result<Vec<Micro<'_>>, ModelMismatch> {
    let has_result = operation.outcome() == Outcome::Ok && *operation.result() != Value::Nil;
    let transaction = if has_result { operation.result() } else { operation.argument() };
    let items = match transaction {
        Value::List(items) => items,
        Value::Nil => return Ok(Vec::new()),
        other => return Err(mismatch(operation, other)),
    };

    items.iter().map(|item| micro_operation(item).ok_or_else(|| mismatch(operation, item))).collect()
}

fn micro_operation(item: &Value) -> Option<Micro<'_>> {
    let Value::List(parts) = item else { return None };
    let [Value::Text(word), arguments @ ..] = &**parts else { return None };
    match (&**word, arguments) {
        ("append", [key, element]) => Some((true, key, element)),
        ("r", [key, list]) => Some((false, key, list)),
        ("r", [key]) => Some((false, key, &Value::Nil)),
        _ => None,
    }
}

fn mismatch(operation: Operation<'_>, found: &Value) -> ModelMismatch {
    ModelMismatch {
        index: operation.index(),
        function: operation.function().to_owned(),
        model: "list-append".to_owned(),
        problem: format!("expected [\"r\" or \"append\", key, value], found {found}"),
    }
}
