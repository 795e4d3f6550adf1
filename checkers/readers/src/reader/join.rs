//! Joins several files into one history, for example if each client writes its own log.
//!
//! ```text
//!   a.jsonl   10 p0 invokes write 1   20 p0 ok             ──►   10 p0 invokes write 1
//!   b.jsonl   15 p1 invokes read      30 p1 ok 1                 15 p1 invokes read
//!                                                                20 p0 ok
//!                                                                30 p1 ok 1
//! ```
//!
//! Events are ordered by index if each has a unique one, otherwise by time. Events of one file keep their order. At
//! equal times, invocations come first, so that the operations overlap and fewer orders are ruled out.

use std::path::PathBuf;

use shakedown_history::{History, ReadError};

use super::read::assemble;
use crate::account::Account;
use crate::assembly::{Assembly, FormatRules};
use crate::origin::{Origin, ReadOptions};
use crate::settings::Reader;
use crate::source::pieces::PIECE;
use crate::source::text::open;

impl Reader {
    /// Reads several files as one history; [`Format`](crate::Format) lists the formats. Each event needs a
    /// timestamp, or all need a unique index.
    ///
    /// # Errors
    /// The same as [`Reader::history`]; also if the order of events in different files is unknown.
    pub fn joined(&self, files: &[PathBuf], options: &ReadOptions) -> Result<(History, Account), ReadError> {
        let mut assembly = Assembly::new(FormatRules::KeysInPairs, &self.renaming).of_several_files();
        let names: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
        for (file, name) in files.iter().zip(&names) {
            let origin = Origin::with_reader(name, self);
            let mut source = open(file, options.deadline)?;
            assembly = assemble(origin, origin.text(&mut *source)?, options, PIECE, None, Some(assembly))?;
            assembly.begin_next_file();
        }
        let name = names.join(" + ");
        let origin = Origin::with_reader(&name, self);
        let wrong = |(file, place, problem): (usize, _, _)| Origin::new(&names[file]).malformed(place, problem);
        assembly.join().map_err(|error| assembly.account.first_error(wrong(error), origin))?;
        assembly.finish(origin)
    }
}

#[cfg(test)]
mod tests {
    use shakedown_history::write_json_lines;

    use super::*;

    fn joined(texts: &[&str]) -> Result<Vec<String>, String> {
        let folder = tempfile::tempdir().unwrap();
        let files: Vec<PathBuf> = (0..texts.len()).map(|n| folder.path().join(format!("{n}.jsonl"))).collect();
        files.iter().zip(texts).for_each(|(file, text)| std::fs::write(file, text).unwrap());
        let history = Reader::default()
            .joined(&files, &ReadOptions::default())
            .and_then(crate::account::whole)
            .map_err(|error| error.to_string())?;
        let mut lines = Vec::new();
        write_json_lines(&history, &mut lines).unwrap();
        let short = |line: &str| {
            let event: serde_json::Value = serde_json::from_str(line).unwrap();
            format!("{} {} {}", event["process"], event["type"].as_str().unwrap(), event["value"])
        };
        Ok(String::from_utf8(lines).unwrap().lines().map(short).collect())
    }

    fn event(fields: &str, process: u32, kind: &str, value: u32) -> String {
        format!("{{{fields},\"process\":{process},\"type\":\"{kind}\",\"f\":\"write\",\"value\":{value}}}\n")
    }

    #[test]
    fn files_are_joined_by_index_or_by_time() {
        for field in ["index", "time"] {
            let at = |number: u32| format!("\"{field}\":{number}");
            let one = event(&at(0), 0, "invoke", 1) + &event(&at(3), 0, "ok", 1);
            let other = event(&at(1), 1, "invoke", 2) + &event(&at(2), 1, "ok", 2);
            let order = ["0 invoke 1", "1 invoke 2", "1 ok 2", "0 ok 1"];
            assert_eq!(joined(&[&one, &other]).unwrap(), order);
            assert_eq!(joined(&[&other, &one]).unwrap(), order);
        }
    }

    #[test]
    fn a_process_in_two_files_at_once_is_split() {
        let at = |time: u32| format!("\"index\":0,\"time\":{time}");
        let one = event(&at(5), 0, "invoke", 1) + &event(&at(9), 0, "ok", 1);
        let other = event(&at(10), 0, "invoke", 2) + &event(&at(10), 0, "ok", 2);
        assert_eq!(joined(&[&one, &other]).unwrap(), ["0 invoke 1", "0 ok 1", "0 invoke 2", "0 ok 2"]);
        let other = event(&at(7), 0, "invoke", 2) + &event(&at(9), 0, "ok", 2);
        assert_eq!(joined(&[&one, &other]).unwrap(), ["0 invoke 1", "1 invoke 2", "0 ok 1", "1 ok 2"]);
    }

    #[test]
    fn files_without_a_common_order_are_rejected() {
        let one = event("\"time\":5", 0, "invoke", 1);
        let error = joined(&[&one, &event("\"index\":5", 1, "invoke", 1)]).unwrap_err();
        assert!(error.contains("1.jsonl:1:1: found an event without a time"), "{error}");
        let error = joined(&[&one, &event("\"time\":\"2026-01-31 12:00:00\"", 1, "invoke", 1)]).unwrap_err();
        assert!(error.contains("another origin"), "{error}");
        assert!(joined(&[&one, "w(7,1,0,0)\n"]).unwrap_err().contains("accesses without times"));
    }
}
