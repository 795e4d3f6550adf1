//! Finds out whether the values of all operations are pairs of a key and a value.

use shakedown_history::{EventType, Item};

use super::timeline::Timeline;

pub(super) fn contain_keys(timeline: &Timeline) -> bool {
    let mut has_reads = false;
    // Otherwise, pairs may be values that clients make unique with their own number: `[client, 7]`.
    let mut writes_other_than_client = false;

    for call in &timeline.calls {
        let is_read = match timeline.functions.get(call.function) {
            "read" | "get" => true,
            "write" | "put" | "append" => false,
            _ => return false,
        };
        let [key, argument, result] = call.values.packed(&timeline.values).map(Item::from_packed);
        let value = if is_read { result } else { argument };

        match value.as_pair() {
            Some((first @ (Item::Int(_) | Item::Text(_)), _)) if key == Item::Nil => {
                has_reads |= is_read;
                writes_other_than_client |=
                    !is_read && first.to_string().trim_matches('"') != timeline.clients.get(call.client);
            }
            _ if is_read && value == Item::Nil && call.outcome != EventType::Ok => {}
            _ => return false,
        }
    }
    has_reads && writes_other_than_client
}
