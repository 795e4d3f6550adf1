//! Assigns numbers to clients, some of which have names in the source, and distinguishes them from the nemesis.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use shakedown_history::{BrokenRule, EventType};

#[derive(Default)]
pub(crate) struct Clients {
    /// The order of appearance of each named client.
    named: FxHashMap<Box<str>, u32>,
    /// The greatest client number in the source.
    greatest: Option<u32>,
}

/// A process with this name is never a client.
const NEMESIS: &str = "nemesis";

/// The number of the first named client while the history is being read.
const FIRST_NAMED: u32 = 1 << 31;

impl Clients {
    /// Records a client with a number.
    #[inline]
    pub(crate) fn number(&mut self, number: u32) -> u32 {
        self.greatest = self.greatest.max(Some(number));
        number
    }

    /// Returns the number of a named process, or `None` if it is not a client. Jepsen logs all nemesis events as
    /// `info`, even at the start of an operation, whereas the first event of a client is `invoke`, or a completion of a
    /// transaction in histories without invocations.
    pub(crate) fn name(&mut self, name: &str, event_type: EventType, function: &str) -> Option<u32> {
        if let Some(place) = self.named.get(name) {
            return Some(FIRST_NAMED + place);
        }
        if name == NEMESIS || event_type == EventType::Info && function != "txn" {
            return None;
        }
        let place = self.named.len() as u32;
        self.named.insert(name.into(), place);
        Some(FIRST_NAMED + place)
    }

    /// True if a client has a name.
    pub(crate) fn have_names(&self) -> bool {
        !self.named.is_empty()
    }

    /// The final number of a client. Named clients follow the numbered ones.
    pub(crate) fn renumbered(&self, process: u32) -> u32 {
        match process.checked_sub(FIRST_NAMED) {
            Some(place) if place < self.named.len() as u32 => {
                self.greatest.map_or(place, |greatest| greatest.saturating_add(1 + place))
            }
            _ => process,
        }
    }

    /// The names of clients by their final number.
    pub(crate) fn names(&self) -> BTreeMap<u32, Box<str>> {
        self.named.iter().map(|(name, place)| (self.renumbered(FIRST_NAMED + place), name.clone())).collect()
    }

    /// The sentence for a broken rule, with the client as the source writes it.
    pub(crate) fn describe(&self, rule: BrokenRule) -> String {
        use BrokenRule::{NothingOpen, OtherFunction, OtherKey, StillOpen, TooLong};
        let named = match rule {
            StillOpen { process, function, open, opened } => {
                StillOpen { process: self.label(process), function, open, opened }
            }
            NothingOpen { process, function } => NothingOpen { process: self.label(process), function },
            OtherFunction { process, function, open, opened } => {
                OtherFunction { process: self.label(process), function, open, opened }
            }
            OtherKey { process, function, key, opened_key } => {
                OtherKey { process: self.label(process), function, key, opened_key }
            }
            TooLong => TooLong,
        };
        named.to_string()
    }

    /// The name of the client with this temporary number, or the number if the client has no name.
    fn label(&self, process: u32) -> String {
        let named = self.named.iter().find(|(_, place)| process.checked_sub(FIRST_NAMED) == Some(**place));
        named.map_or_else(|| process.to_string(), |(name, _)| name.to_string())
    }
}

#[cfg(test)]
mod tests {
    use crate::read;

    #[test]
    fn a_written_history_keeps_the_names_of_its_clients() {
        let text = r#"{"index":0,"process":"worker-1","type":"invoke","f":"write","value":1}
{"index":1,"process":4,"type":"invoke","f":"read","value":null}
{"index":2,"process":"worker-1","type":"ok","f":"write","value":1}
{"index":3,"process":4,"type":"ok","f":"read","value":1}
"#;
        let mut written = Vec::new();
        shakedown_history::write_json_lines(&read("h", text.as_bytes()).unwrap(), &mut written).unwrap();
        assert_eq!(String::from_utf8(written).unwrap(), text);
    }

    #[test]
    fn clients_may_have_numbers_names_or_a_mix() {
        let event = |process: &str, kind: &str| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"write\",\"value\":1}}\n")
        };
        let text = |processes: &[&str]| {
            let invoked: String = processes.iter().map(|process| event(process, "invoke")).collect();
            invoked + &processes.iter().map(|process| event(process, "ok")).collect::<String>()
        };
        for (processes, expected) in [
            (["3", "1", "7"], [3, 1, 7]),
            (["\"a\"", "\"47-1\"", "\"a-1\""], [0, 1, 2]),
            (["\"a\"", "4", "\"b\""], [5, 4, 6]),
            (["\"3\"", "0", "\"b\""], [3, 0, 4]),
            // Threads have long numbers.
            (["140234234234112", "\"140234234234880\"", "7"], [8, 9, 7]),
        ] {
            let history = read("h", text(&processes).as_bytes()).unwrap();
            assert_eq!(history.operations().map(|one| one.process()).collect::<Vec<_>>(), expected, "{processes:?}");
        }
        let with_nemesis = event("\"partitioner\"", "info") + &text(&["0"]) + &event("\"partitioner\"", "info");
        let history = read("h", with_nemesis.as_bytes()).unwrap();
        assert_eq!((history.len(), history.nemesis().len()), (1, 2));
        let twice = event("\"a\"", "invoke").repeat(2);
        let error = read("h", twice.as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with("h:2:1: client a invokes write while its write"), "{error}");
    }
}
