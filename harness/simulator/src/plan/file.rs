//! Reads a `plan.json`, and tells by its hash whether somebody has edited it.

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use shakedown_record::migrate;
use xxhash_rust::xxh3::xxh3_64;

use super::{Plan, PlanError, invalid_at, offered};

/// The present schema. [`migrate::plan`] converts the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Schema {
    #[default]
    #[serde(rename = "shakedown/plan/3")]
    Plan3,
}

/// The schema alone, read before the rest.
#[derive(Deserialize)]
struct Head {
    schema: String,
}

impl Plan {
    /// Reads a plan of any release from a file.
    ///
    /// # Errors
    /// If the file cannot be read or is not a plan. The error names the position.
    pub fn read(path: &Path) -> Result<Plan, PlanError> {
        let file = path.display().to_string();
        let text = std::fs::read_to_string(path).map_err(|source| PlanError::Io { file: file.clone(), source })?;
        let malformed = |error: serde_json::Error| PlanError::Malformed {
            file: file.clone(),
            line: error.line(),
            column: error.column(),
            problem: problem_of(&error),
        };

        // Editors on Windows begin files with a byte order mark.
        let text = text.trim_start_matches('\u{feff}');

        // Only an error in the text has a line, so the present schema takes no detour.
        let Head { schema } = serde_json::from_str(text).map_err(malformed)?;
        if schema == migrate::PLAN_SCHEMA {
            return serde_json::from_str(text).map_err(malformed);
        }

        let json = serde_json::from_str(text).map_err(malformed)?;
        Plan::from_json(json).map_err(|problem| invalid_at(&file, problem))
    }

    /// Reads a plan of any release.
    ///
    /// # Errors
    /// If the value is not a plan.
    pub fn from_json(json: Json) -> Result<Plan, String> {
        let migrated = migrate::plan(json).map_err(|error| error.to_string())?;

        let mut plan: Plan = serde_json::from_value(migrated.json).map_err(|error| problem_of(&error))?;
        plan.course_changes = migrated.course_changes;
        Ok(if migrated.needs_new_hash { plan.sealed() } else { plan })
    }

    /// Updates the hash, so that the plan no longer counts as edited.
    #[must_use]
    pub fn sealed(self) -> Plan {
        Plan { hash: self.content_hash(), ..self }
    }

    /// A hash of all fields except `hash` and `version`, so that every release gives the same plan the same hash.
    pub fn content_hash(&self) -> String {
        // A copy of the plan without these fields would cost as much as the text.
        let mut text = serde_json::to_string(self).expect("a plan has a JSON form");
        let left_out = format!(r#""version":{},"hash":{},"#, Json::from(&*self.version), Json::from(&*self.hash));
        let at = text.find(&left_out).expect("the serialized plan has these fields in this order");
        text.replace_range(at..at + left_out.len(), "");

        format!("{:016x}", xxh3_64(text.as_bytes()))
    }

    /// True if the plan was changed after it was drawn.
    pub fn is_edited(&self) -> bool {
        self.hash != self.content_hash()
    }

    /// True if a folder holds the recorded run of this plan. A folder may hold other plans too, such as `passing.json`.
    pub fn is_recorded_in(&self, folder: &Path) -> bool {
        let is_other = || Plan::read(&folder.join("plan.json")).is_ok_and(|recorded| recorded.hash != self.hash);
        !self.is_edited() && folder.join("history.jsonl").is_file() && !is_other()
    }

    /// The name of the run and the hash of the plan. An edited plan gets a name of its own, so that its run never
    /// replaces the original.
    pub fn name_and_hash(&self) -> (String, String) {
        let hash = self.content_hash();
        (self.run_name(&hash), hash)
    }

    /// The name of the run, given the hash of the plan's content.
    pub(crate) fn run_name(&self, content_hash: &str) -> String {
        let Plan { name, system, workload, seed, hash, .. } = self;
        let name = match name.as_str() {
            "" => format!("{}-{}-{}-{seed}", system.name, system.mode, workload.name),
            given => given.to_owned(),
        };
        if hash == content_hash { name } else { format!("{name}-edited-{}", &content_hash[..8]) }
    }

    /// A sentence on the ways in which this plan runs differently than in the release that stored it, if there are any.
    pub fn course_note(&self) -> Option<String> {
        let changes = Vec::from_iter(self.course_changes.iter().map(ToString::to_string));
        (!changes.is_empty())
            .then(|| format!("The migration from an earlier release may change its course: {}", changes.join("; ")))
    }
}

/// The message of an error without its position, and with advice.
fn problem_of(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let problem = message.split(" at line ").next().unwrap_or_default();

    match problem {
        "missing field `lasts_ms`" => format!("{problem}: every fault must end, after at most 3600000 ms"),
        _ => with_suggestion(problem).unwrap_or_else(|| problem.to_owned()),
    }
}

/// Adds the most similar known name to an error such as "unknown variant `x`, expected one of `a`, `b`".
fn with_suggestion(problem: &str) -> Option<String> {
    let names: Vec<&str> = problem.split('`').skip(1).step_by(2).collect();
    let (unknown, known) = names.split_first().filter(|_| problem.starts_with("unknown "))?;
    let what = problem.split('`').next()?;
    Some(format!("{what}`{unknown}`; {}", offered(unknown, known)))
}
