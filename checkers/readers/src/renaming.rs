//! New names for the columns, fields and functions of a source.
//!
//! ```text
//!   who,act,value,…                        ──►   client,op,value,…
//!   0,store,7,…                                  0,write,7,…          who=client, act=op, store=write
//! ```
//!
//! Readers ask for the new name wherever a word has a meaning: for fields, also nested ones such as `request.status`,
//! and for functions, events and outcomes. Values are never changed.

use std::sync::Arc;

use shakedown_history::internal::with_typed_bytes;

use crate::mapping::Mapping;
use crate::question::STATUS;
use crate::words::{Answer, truth_of};

/// The notation into which operations are translated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Target {
    /// One argument and one result, as Jepsen records them.
    #[default]
    Plain,
    /// That of the model `store`, with conditions and the parts of answers.
    Store,
    /// None: a model of the user's own gets inputs and outputs as they are.
    Raw,
}

/// The function of an operation whose input and output are kept as they are.
pub const RAW_CALL: &str = "call";

/// Pairs of an old and a new name. They apply at once, so that `a=b,b=a` exchanges two names.
#[derive(Clone, Debug, Default)]
pub struct Renaming {
    names: Vec<(String, String)>,
    /// True if a usual field of an event has another meaning.
    concerns_events: bool,
    pub(crate) target: Target,
    /// With a mapping, the names only tell the scanner which fields records have.
    mapping: Option<Arc<Mapping>>,
    /// True if every record must reach the proposer, so that its mapping is complete.
    pub(crate) is_proposing: bool,
}

/// The fields whose names are built into the fast parser.
const OF_EVENTS: [&str; 8] = ["index", "time", "process", "type", "f", "key", "value", "node"];

impl Renaming {
    pub(super) const NONE: Renaming = Renaming {
        names: Vec::new(),
        concerns_events: false,
        target: Target::Plain,
        mapping: None,
        is_proposing: false,
    };

    /// Creates a renaming from pairs of an old and a new name: `[("who", "client")]`.
    pub fn new(names: &[(String, String)]) -> Renaming {
        let is_usual = |old: &str| {
            let path = old.split_once(':').map_or(old, |(_, path)| path);
            OF_EVENTS.iter().any(|name| name.eq_ignore_ascii_case(path))
        };
        Renaming {
            names: names.iter().map(|(old, new)| (with_typed_bytes(old), new.clone())).collect(),
            concerns_events: names.iter().any(|(old, _)| is_usual(old)),
            ..Renaming::NONE
        }
    }

    pub(super) fn from_mapping(mapping: Mapping) -> Renaming {
        Renaming { names: mapping.outer_names(), mapping: Some(Arc::new(mapping)), ..Renaming::NONE }
    }

    pub(super) fn mapping(&self) -> Option<&Arc<Mapping>> {
        self.mapping.as_ref()
    }

    pub(super) fn has_opaque_values(&self) -> bool {
        self.mapping.as_deref().is_some_and(Mapping::has_opaque_values)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub(super) fn pairs(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        self.names.iter().map(|(old, new)| (&**old, &**new))
    }

    /// The last new name that was given. A name in another case is renamed, too, if none matches exactly.
    #[inline]
    pub(super) fn new_name(&self, name: &str) -> Option<&str> {
        let exact = self.pairs().rfind(|(old, _)| *old == name);
        exact.or_else(|| self.pairs().rfind(|(old, _)| old.eq_ignore_ascii_case(name))).map(|(_, new)| new)
    }

    /// The new name of an inner field, by its path or by its own name.
    pub(super) fn nested(&self, outer: &str, name: &str) -> Option<&str> {
        self.joined(outer, '.', name).or_else(|| self.new_name(name))
    }

    /// The new name that a field has only in one function: `put:result=previous`.
    pub(super) fn within(&self, function: &str, path: &str) -> Option<&str> {
        self.joined(function, ':', path)
    }

    /// The meaning that the user has given to the results of a function, unless they are its outcomes.
    pub(super) fn of_result(&self, function: &str) -> Option<&str> {
        match &self.mapping {
            Some(mapping) => mapping.result_of(function),
            None => self.within(function, "result").filter(|new| *new != STATUS),
        }
    }

    /// True if the user has said that the results of a function are its outcomes: `put:result=status`.
    pub(super) fn has_status_in_result(&self, function: &str) -> bool {
        self.within(function, "result") == Some(STATUS)
    }

    fn joined(&self, first: &str, sign: char, second: &str) -> Option<&str> {
        if self.is_empty() { None } else { self.new_name(&format!("{first}{sign}{second}")) }
    }

    /// The outcome that a status stands for. The same word may also stand for a function: `0=get,0=ok`.
    pub(super) fn outcome(&self, word: &str) -> Option<&str> {
        self.pairs()
            .rfind(|(old, new)| old.eq_ignore_ascii_case(word) && Answer::named(new).is_some())
            .map(|(_, new)| new)
    }

    /// The same for the result of a write. `true=ok,false=fail` is about a flag, and not about the result of a cas.
    pub(super) fn outcome_of_result(&self, word: &str) -> Option<Answer> {
        let new = self.outcome(word)?;
        let is_truth = word.eq_ignore_ascii_case("true") || word.eq_ignore_ascii_case("false");
        let is_true_refusal = self.outcome("true").and_then(Answer::named) == Some(Answer::NotApplied);
        let applies = if is_truth { is_true_refusal } else { truth_of(word).is_none() };
        if applies && word.contains(char::is_alphabetic) { Answer::named(new) } else { None }
    }

    /// True if a field inside this object has a new name, in some function or in all.
    pub(super) fn reaches_into(&self, path: &str) -> bool {
        let mut paths = self.pairs().flat_map(|(old, _)| [old, old.split_once(':').map_or(old, |(_, path)| path)]);
        paths.any(|old| old.strip_prefix(path).is_some_and(|rest| rest.starts_with('.')))
    }

    #[inline]
    pub(super) fn function(&self, word: &str) -> Option<&str> {
        if let Some(mapping) = &self.mapping {
            return mapping.functions.iter().find(|(known, _)| known == word).map(|(_, name)| &**name);
        }
        self.pairs()
            .rfind(|(old, new)| old.eq_ignore_ascii_case(word) && Answer::named(new).is_none())
            .map(|(_, new)| new)
    }

    /// The outcome that an error stands for. Errors name keys, so the longest old name that is a part of it counts.
    pub(super) fn error(&self, error: &str) -> Option<&str> {
        let is_phrase = |old: &str| old.len() > "false".len();
        let parts =
            self.pairs().filter(|(old, new)| is_phrase(old) && error.contains(old) && Answer::named(new).is_some());
        self.outcome(error).or_else(|| parts.max_by_key(|(old, _)| old.len()).map(|(_, new)| new))
    }

    /// The new name, or the same one.
    pub(super) fn of<'a>(&'a self, name: &'a str) -> &'a str {
        self.new_name(name).unwrap_or(name)
    }

    /// True if a usual field of an event has another meaning.
    pub(super) fn concerns_events(&self) -> bool {
        self.concerns_events
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use shakedown_history::History;

    use super::*;
    use crate::ReadOptions;

    fn renaming(names: &[(&str, &str)]) -> Renaming {
        Renaming::new(&names.iter().map(|(old, new)| ((*old).to_owned(), (*new).to_owned())).collect::<Vec<_>>())
    }

    fn told(history: &History) -> Vec<String> {
        let told = history.operations().map(|one| {
            let key = one.key().map(ToString::to_string).unwrap_or_default();
            format!("{} {} {key} {} {}", one.client(), one.function(), one.argument(), one.result())
        });
        told.collect()
    }

    fn read(names: &[(&str, &str)], text: &str) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("h");
        fs::write(&file, text).unwrap();
        told(&renaming(names).read_file(&file, &ReadOptions::default()).unwrap_or_else(|error| panic!("{error}")))
    }

    #[test]
    fn names_are_renamed_in_every_format_and_values_are_not() {
        let names = [("who", "process"), ("phase", "type"), ("act", "f"), ("store", "write"), ("fetch", "read")];
        let events = [("invoke", "store", "\"store\""), ("ok", "store", "\"store\""), ("invoke", "fetch", "null")];
        let json = events.map(|(phase, act, value)| {
            format!("{{\"who\":\"who\",\"phase\":\"{phase}\",\"act\":\"{act}\",\"value\":{value}}}")
        });
        let edn = events.map(|(phase, act, value)| {
            format!("{{:who \"who\", :phase :{phase}, :act :{act}, :value {}}}\n", value.replace("null", "nil"))
        });
        let rows = events.map(|(phase, act, value)| format!("who,{phase},{act},{}\n", value.replace("null", "")));
        for text in [
            json.join("\n"),
            format!("[{}]", json.join(",")),
            format!("{{\"seed\":1,\"history\":[{}]}}", json.join(",\n")),
            format!("INFO {}\n", json.join("\nINFO ")),
            edn.concat(),
            format!("who,phase,act,value\n{}", rows.concat()),
        ] {
            assert_eq!(read(&names, &text), ["who write  store store", "who read  nil nil"], "{text}");
        }
    }

    #[test]
    fn operations_are_read_under_their_new_functions() {
        let names = [("who", "client"), ("begun", "start"), ("done", "end"), ("store", "write"), ("fetch", "read")];
        let rows = "who,begun,done,op,value\na,10,20,STORE,1\nb,30,40,fetch,1\n";
        let json = r#"{"who":"a","begun":10,"done":20,"op":"STORE","value":1}
                      {"who":"b","begun":30,"done":40,"op":"fetch","value":1}"#;
        for text in [rows, json] {
            assert_eq!(read(&names, text), ["a write  1 1", "b read  nil 1"], "{text}");
        }
    }

    #[test]
    fn names_can_be_exchanged_and_replaced() {
        let text = "client,op,key,value,start,end\n0,write,1,7,10,20\n";
        assert_eq!(read(&[("key", "value"), ("value", "key")], text), ["0 write 7 1 1"]);
        let text = r#"{"process":0,"type":"invoke","f":"write","key":1,"value":7}"#;
        assert_eq!(read(&[("key", "value"), ("value", "key")], text), ["0 write 7 1 nil"]);
        let text = "client,op,v,wanted,start,end\n0,write,1,7,10,20\n";
        assert_eq!(read(&[("wanted", "value")], text), ["0 write  7 7"]);
        let text = r#"{"client":0,"op":"write","v":1,"wanted":7,"start":10,"end":20}"#;
        assert_eq!(read(&[("wanted", "value")], text), ["0 write  7 7"]);
    }

    /// If the duration and the start had different units, these operations would overlap, and a stale read be legal.
    #[test]
    fn a_renamed_start_has_the_unit_that_its_numbers_or_its_name_show() {
        let folder = tempfile::tempdir().unwrap();
        let read = |new: &str, times: [&str; 3]| {
            let rows = times.map(|time| format!("{time},0,write,1,5\n")).concat();
            let file = folder.path().join("h.csv");
            fs::write(&file, format!("timestamp,client,op,value,latency_ms\n{rows}")).unwrap();
            renaming(&[("timestamp", new)]).read_file(&file, &ReadOptions::default())
        };
        for (new, times) in [
            ("start", ["1764583200000", "1764583200010", "1764583200020"]),
            ("end", ["1764583200000", "1764583200010", "1764583200020"]),
            ("start", ["1764583200000000", "1764583200010000", "1764583200020000"]),
            ("start", ["1764583200000000000", "1764583200010000000", "1764583200020000000"]),
            ("start", ["1764583200", "1764583201", "1764583202"]),
            ("start", ["0", "0.01", "0.02"]),
            ("start", ["2026-01-31T12:00:00Z", "2026-01-31T12:00:00.01Z", "2026-01-31T12:00:00.02Z"]),
            ("start_ms", ["0", "10", "20"]),
        ] {
            let history = read(new, times).unwrap();
            let places: Vec<_> = history.operations().map(|one| (one.invoked(), one.completed())).collect();
            assert_eq!(places, [(0, 1), (2, 3), (4, 5)], "{new} {times:?}");
        }
        // The second may be nanoseconds of a machine that was started half an hour ago.
        for times in [["0", "10", "20"], ["1764583200000", "1764783200000", "1764983200000"]] {
            let error = read("start", times).unwrap_err().to_string();
            assert!(error.contains("--rename timestamp=start_ms"), "{error}");
        }
    }

    #[test]
    fn joined_and_growing_files_are_renamed() {
        let folder = tempfile::tempdir().unwrap();
        let files = [0, 1].map(|client| {
            let event = |kind: &str, at: u32| {
                format!("{{\"who\":{client},\"time\":{at},\"type\":\"{kind}\",\"f\":\"store\",\"value\":{client}}}\n")
            };
            let file = folder.path().join(client.to_string());
            fs::write(&file, event("invoke", client) + &event("ok", client + 2)).unwrap();
            file
        });
        let names = renaming(&[("who", "process"), ("store", "write")]);
        let options = ReadOptions::default();
        let reader = crate::Reader::from(&names);
        assert_eq!(told(&reader.joined(&files, &options).unwrap().0), ["0 write  0 0", "1 write  1 1"]);
        let look = &mut |_: &crate::SoFar<'_>| crate::Next::GoOn;
        assert_eq!(told(&reader.follow(&files[1], &options, &|_| true, look).unwrap().0), ["1 write  1 1"]);
    }
}
