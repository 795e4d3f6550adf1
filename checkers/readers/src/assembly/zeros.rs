//! Reads of 0 in formats whose registers start as 0.

use rustc_hash::FxHashSet;
use shakedown_history::{History, Item, List, Outcome, Value, ValueId};

/// Replaces reads of nil by reads of 0, for keys to which a committed transaction writes 0.
pub(super) fn read_written(history: &mut History) {
    fn accesses(history: &History, value: ValueId) -> impl Iterator<Item = (Item<'_>, Item<'_>, Item<'_>)> {
        let list = if let Item::List(list) = history.item(value) { list } else { List::default() };
        list.iter().filter_map(|access| {
            let mut parts = if let Item::List(parts) = access { parts.iter() } else { return None };
            Some((parts.next()?, parts.next()?, parts.next()?))
        })
    }

    let committed = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    let written = committed.flat_map(|operation| accesses(history, operation.argument_id()));
    let zeros = written.filter(|access| matches!(access, (Item::Text("w"), _, Item::Int(0))));
    let keys: FxHashSet<Value> = zeros.map(|(_, key, _)| key.to_value()).collect();
    if keys.is_empty() {
        return;
    }

    for row in 0..history.len() {
        let value = history.columns_mut().argument[row];
        let reads_zero = |word, key: Item<'_>, value| {
            (word, value) == (Item::Text("r"), Item::Nil) && keys.contains(&key.to_value())
        };
        if accesses(history, value).any(|(word, key, value)| reads_zero(word, key, value)) {
            let with_zeros = accesses(history, value).map(|(word, key, value)| {
                let value = if reads_zero(word, key, value) { Item::Int(0) } else { value };
                Value::List([word, key, value].map(Item::to_value).into())
            });
            let with_zeros = Value::List(with_zeros.collect());
            let columns = history.columns_mut();
            let id = columns.values.intern(with_zeros);
            (columns.argument[row], columns.result[row]) = (id, id);
        }
    }
}
