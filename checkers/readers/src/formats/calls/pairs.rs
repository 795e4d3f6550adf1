//! Finds out whether the values of all operations are pairs of a key and a value.

use shakedown_history::{EventType, Value};

use super::timeline::Operation;

#[derive(Default)]
pub(super) struct Pairs {
    reads: u32,
    writes: u32,
    /// True if the first item of some written pair is not the client. Otherwise, pairs may be values that clients make
    /// unique with their own number: `[client, 7]`.
    have_keys: bool,
    /// True if some value is not a pair, or if a key has its own field.
    have_exceptions: bool,
}

impl Pairs {
    pub fn record(&mut self, client: &str, function: &str, operation: &Operation) {
        let is_read = matches!(function, "read" | "get");
        let value = if is_read { &operation.result } else { &operation.argument };
        match value.as_pair() {
            Some((key @ (Value::Int(_) | Value::Text(_)), _)) if operation.key.is_none() => {
                *if is_read { &mut self.reads } else { &mut self.writes } += 1;
                self.have_keys |= !is_read && key.to_string().trim_matches('"') != client;
            }
            _ if is_read && *value == Value::Nil && operation.outcome != EventType::Ok => {}
            _ => self.have_exceptions = true,
        }
        self.have_exceptions |= !is_read && !matches!(function, "write" | "put" | "append");
    }

    pub fn contain_keys(&self) -> bool {
        self.reads > 0 && self.writes > 0 && self.have_keys && !self.have_exceptions
    }
}
