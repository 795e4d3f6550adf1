//! The assertions inside programs, as the SDKs of Antithesis write them in their local mode: one JSON object a line.
//! Their documentation defines the format under "Fallback SDK".

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;
use serde_json::value::RawValue;
use shakedown_history::internal::quoted;
use shakedown_simulator::run::runner::Finding;
use shakedown_workloads::interned;

use crate::output::shortened;
use crate::secrets::Secrets;

/// The variable that names the file for those lines.
const VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// The variable that names a folder for such files. Programs may also put their logs there.
const FOLDER: &str = "ANTITHESIS_OUTPUT_DIR";
/// The keys of the lines that must be understood.
const KEYS: [&str; 2] = ["\"antithesis_assert\"", "\"shakedown_stop_faults\""];

/// The names of the script with which a program asks for a time without faults, and of the file that it writes.
pub(crate) const STOP_FAULTS: &str = "stop-faults.sh";
pub(crate) const REQUESTS: &str = "stop-faults.jsonl";

/// Makes a program write its assertions into a folder, unless the user has turned them off. `scripts` is the folder of
/// [`STOP_FAULTS`].
pub(crate) fn direct_to(folder: &Path, scripts: &Path, env: &mut BTreeMap<String, String>) {
    let is_off = env.get(VARIABLE).is_some_and(|file| file == "/dev/null");
    let keeps_folder = is_off && env.contains_key(FOLDER);
    let mut set = |name: &str, path: &Path| env.insert(name.to_owned(), path.display().to_string());

    set("ANTITHESIS_STOP_FAULTS", &scripts.join(STOP_FAULTS));
    if !keeps_folder {
        set(FOLDER, folder);
    }
    if !is_off {
        set(VARIABLE, &folder.join("assertions.jsonl"));
    }
}

/// Its argument is a number of seconds. It writes a [`Line`] into this folder.
pub(crate) fn script_to_stop_faults(folder: &Path) -> String {
    let file = quoted(&folder.join(REQUESTS).display().to_string());
    format!("#!/bin/sh\nprintf '{{\"shakedown_stop_faults\": %s}}\\n' \"$1\" >> {file}\n")
}

/// Other lines describe the SDK, or are events and hints for a search.
#[derive(Deserialize)]
struct Line {
    antithesis_assert: Option<Assertion>,
    antithesis_setup: Option<IgnoredAny>,
    /// In seconds.
    shakedown_stop_faults: Option<f64>,
}

#[derive(Deserialize)]
struct Assertion {
    assert_type: Kind,
    message: String,
    /// False if the line only declares the assertion.
    hit: bool,
    must_hit: bool,
    #[serde(deserialize_with = "truth")]
    condition: bool,
    location: Option<Location>,
    details: Option<Box<RawValue>>,
}

/// The SDK for Python passes on any value as the condition.
fn truth<'a, D: Deserializer<'a>>(deserializer: D) -> Result<bool, D::Error> {
    Ok(match Json::deserialize(deserializer)? {
        Json::Null => false,
        Json::Bool(truth) => truth,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) if text == "0" || text.eq_ignore_ascii_case("false") => {
            return Err(serde::de::Error::custom(format!("the condition {text:?} is a string")));
        }
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(fields) => !fields.is_empty(),
    })
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Always,
    Sometimes,
    /// `reachable` with `must_hit`, and otherwise `unreachable`.
    Reachability,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Location {
    file: String,
    begin_line: i64,
}

impl Assertion {
    /// The name of its kind, if it is broken.
    fn violation(&self) -> Option<&'static str> {
        match self.assert_type {
            Kind::Always if self.hit && !self.condition => Some("always"),
            Kind::Reachability if self.hit && !self.must_hit => Some("unreachable"),
            _ => None,
        }
    }

    fn is_reached(&self) -> bool {
        self.hit && (self.condition || !matches!(self.assert_type, Kind::Sometimes))
    }

    fn sentence(&self, host: &str, secrets: &Secrets) -> String {
        let mut sentence = format!("on {host}, the assertion failed");
        if let Some(Location { file, begin_line }) = self.location.as_ref().filter(|place| !place.file.is_empty()) {
            sentence += &format!(" at {}:{begin_line}", shortened(file));
        }
        if let Some(details) = self.details.as_ref().filter(|details| details.get() != "{}") {
            sentence += &format!(", with {}", shortened(&secrets.mask(details.get())));
        }
        sentence
    }
}

#[derive(Default)]
pub(crate) struct Assertions {
    /// The number of times that each state was reported as reached.
    pub reach: BTreeMap<String, u64>,
    /// The longest time without faults that was asked for, since this was last taken.
    pub calm_ms: Option<u64>,
    /// True once a program has said that the tests may begin.
    pub is_setup_complete: bool,
    broken: BTreeSet<String>,
    /// The beginning of the next line of each process.
    unfinished: BTreeMap<i32, Vec<u8>>,
}

#[derive(Debug, thiserror::Error)]
#[error("a line in {VARIABLE} or {FOLDER} was not understood ({cause}): {line}")]
pub(crate) struct Malformed {
    cause: serde_json::Error,
    line: String,
}

impl Assertions {
    /// Takes the bytes of one write. Returns the first violation of each assertion.
    pub(crate) fn read(
        &mut self,
        process: i32,
        bytes: &[u8],
        host: &str,
        at: u64,
        secrets: &Secrets,
    ) -> Result<Vec<Finding>, Malformed> {
        let mut violations = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let mut line = self.unfinished.remove(&process).unwrap_or_default();
            line.extend(piece);

            let text = String::from_utf8_lossy(&line);
            match serde_json::from_str(&text) {
                Ok(Line { antithesis_assert: Some(assertion), .. }) => {
                    violations.extend(self.judge(&assertion, host, at, secrets))
                }
                Ok(Line { shakedown_stop_faults: Some(seconds), .. }) => {
                    self.calm_ms = self.calm_ms.max(Some((seconds * 1e3) as u64));
                }
                Ok(Line { antithesis_setup: Some(_), .. }) => self.is_setup_complete = true,
                Ok(_) => {}
                Err(error) if error.is_eof() && !text.ends_with('\n') => _ = self.unfinished.insert(process, line),
                Err(_) if !KEYS.iter().any(|key| text.contains(key)) => {}
                Err(cause) => return Err(Malformed { cause, line: shortened(&secrets.mask(text.trim())) }),
            }
        }
        Ok(violations)
    }

    fn judge(&mut self, assertion: &Assertion, host: &str, at: u64, secrets: &Secrets) -> Option<Finding> {
        let message = shortened(&secrets.mask(&assertion.message));
        if assertion.must_hit {
            *self.reach.entry(message.clone()).or_default() += u64::from(assertion.is_reached());
        }

        let name = interned(&format!("{}: {message}", assertion.violation()?));
        self.broken.insert(message).then(|| Finding {
            name,
            claim: None,
            sentence: assertion.sentence(host, secrets),
            at,
        })
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;
    use shakedown_simulator::simulation::chance::Seed;

    use super::*;

    fn line(kind: &str, [must_hit, hit, condition]: [bool; 3]) -> Vec<u8> {
        let assertion = serde_json::json!({
            "assert_type": kind, "message": "m", "must_hit": must_hit, "hit": hit, "condition": condition,
            "location": {"file": "main.go", "begin_line": 7}, "details": {"term": 2},
        });
        serde_json::json!({"antithesis_assert": assertion}).to_string().into()
    }

    #[test]
    fn each_kind_has_its_meaning() {
        for (kind, flags, failure, reached) in [
            ("always", [true, false, false], None, Some(0)),
            ("always", [true, true, true], None, Some(1)),
            ("always", [false, true, false], Some("always: m"), None),
            ("sometimes", [true, true, false], None, Some(0)),
            ("sometimes", [true, true, true], None, Some(1)),
            ("reachability", [true, true, true], None, Some(1)),
            ("reachability", [false, false, false], None, None),
            ("reachability", [false, true, true], Some("unreachable: m"), None),
        ] {
            let mut assertions = Assertions::default();
            let finding = line(kind, flags)
                .iter()
                .find_map(|byte| assertions.read(1, &[*byte], "n1", 0, &Secrets::default()).unwrap().pop());
            assert_eq!(finding.map(|finding| finding.name), failure, "{kind} {flags:?}");
            assert_eq!(assertions.reach.get("m").copied(), reached, "{kind} {flags:?}");
        }
    }

    #[test]
    fn a_damaged_violation_is_found_or_refused() {
        let chance = &mut Seed(1).stream("damage");
        for _ in 0..2_000 {
            let mut damaged = line("always", [true, true, false]);
            let at = chance.random_range(r#"{"antithesis_assert""#.len()..damaged.len());
            damaged[at] = chance.random();
            damaged.push(b'\n');
            assert!(
                !Assertions::default()
                    .read(1, &damaged, "n1", 0, &Secrets::default())
                    .is_ok_and(|found| found.is_empty())
            );
        }
    }
}
