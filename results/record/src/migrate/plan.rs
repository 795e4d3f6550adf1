//! Converts `plan/1` and `plan/2`. The second kept all later settings among its `parameters`, under `shakedown:` keys.

use std::fmt;

use serde_json::{Map, Value as Json, json};
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

/// The present schema of plans.
pub const PLAN_SCHEMA: &str = "shakedown/plan/3";
/// It lacks `name`, `version`, `hash` and `parameters`.
const FIRST_SCHEMA: &str = "shakedown/plan/1";
const SECOND_SCHEMA: &str = "shakedown/plan/2";

const SETTING_PREFIX: &str = "shakedown:";
/// The key of parameters that are no object, and so have no room for settings.
const WRAPPED_PARAMETERS: &str = "shakedown:workload";

type Object = Map<String, Json>;

pub struct MigratedPlan {
    /// In the present schema. Unknown fields are still there, so that its reader refuses them.
    pub json: Json,
    /// True for an old plan that nobody has edited. An edited one keeps its hash, which does not match.
    pub needs_new_hash: bool,
    pub course_changes: Vec<CourseChange>,
}

/// A behaviour of an earlier release that a plan had, and that no longer exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CourseChange {
    SimpleDisk,
    CountedCallsTogether,
}

impl fmt::Display for CourseChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CourseChange::SimpleDisk => {
                "the disks now write back by themselves, and take a part of a write when they are full"
            }
            CourseChange::CountedCallsTogether => {
                "preemptions now count each kind of call apart, and output takes no time"
            }
        })
    }
}

#[derive(Debug, Error)]
pub enum MigrationError {
    #[error("schema: found {0}, expected {PLAN_SCHEMA:?}")]
    UnknownSchema(Json),
    #[error("parameters: unknown key {0:?}")]
    UnknownKey(String),
    #[error("parameters.{SETTING_PREFIX}{key}: {problem}")]
    Setting { key: &'static str, problem: String },
}

/// Converts a plan of any schema to the present one.
///
/// # Errors
/// If the schema or a setting is unknown.
pub fn plan(json: Json) -> Result<MigratedPlan, MigrationError> {
    let is_unedited = match json["schema"].as_str() {
        Some(PLAN_SCHEMA) => return Ok(MigratedPlan { json, needs_new_hash: false, course_changes: Vec::new() }),
        Some(FIRST_SCHEMA) => true,
        Some(SECOND_SCHEMA) => json["hash"] == old_hash(&json),
        _ => return Err(MigrationError::UnknownSchema(json["schema"].clone())),
    };
    let Json::Object(fields) = json else { unreachable!("only an object has a schema") };

    let mut old = OldPlan::new(fields);
    let json = old.convert()?;
    match old.settings.keys().next() {
        Some(key) => Err(MigrationError::UnknownKey(key.clone())),
        None => Ok(MigratedPlan { json, needs_new_hash: is_unedited, course_changes: old.course_changes }),
    }
}

fn old_hash(plan: &Json) -> String {
    let mut plan = plan.as_object().cloned().unwrap_or_default();
    plan.shift_remove("hash");

    // Releases before 0.2 hashed their version, which was always 0.1.0.
    if plan.get("version").is_some_and(|version| version != "") {
        plan["version"] = "0.1.0".into();
    }
    format!("{:016x}", xxh3_64(Json::Object(plan).to_string().as_bytes()))
}

/// The parts of an old plan that are not converted yet.
struct OldPlan {
    fields: Object,
    parameters: Json,
    settings: Object,
    course_changes: Vec<CourseChange>,
}

impl OldPlan {
    fn new(mut fields: Object) -> OldPlan {
        let mut settings = Object::new();
        let parameters = match fields.shift_remove("parameters").unwrap_or_default() {
            Json::Object(mut all) if all.contains_key(WRAPPED_PARAMETERS) => {
                let wrapped = all.shift_remove(WRAPPED_PARAMETERS).unwrap_or_default();
                settings = all;
                wrapped
            }
            Json::Object(all) if !all.is_empty() => {
                let own: Object;
                (settings, own) = all.into_iter().partition(|(key, _)| key.starts_with(SETTING_PREFIX));
                if own.is_empty() { Json::Null } else { own.into() }
            }
            other => other,
        };
        OldPlan { fields, parameters, settings, course_changes: Vec::new() }
    }

    /// Removes a setting.
    fn take(&mut self, key: &'static str) -> Result<Option<Object>, MigrationError> {
        match self.settings.shift_remove(&format!("{SETTING_PREFIX}{key}")) {
            None => Ok(None),
            Some(Json::Object(setting)) => Ok(Some(setting)),
            Some(other) => Err(invalid(key, format!("found {other}, expected an object"))),
        }
    }

    fn convert(&mut self) -> Result<Json, MigrationError> {
        let system = self.system()?;
        let has_programs = system.contains_key("file") || self.parameters.get("maelstrom").is_some();

        let mut simulation = self.take("simulation")?.unwrap_or_default();
        self.refine_faults(simulation.shift_remove("sigterm"))?;
        let runner = if has_programs { self.runner_of_programs()? } else { self.runner_of_rust(simulation)? };

        let mut plan = Object::new();
        set(&mut plan, "system", Some(system));
        set(&mut plan, "workload", Some(self.workload()?));
        set(&mut plan, "runner", Some(runner));
        set(&mut plan, "ending", Some(self.ending(has_programs)?));
        for key in ["deployment", "terms", "search"] {
            set(&mut plan, key, self.take(key)?);
        }

        // A page shows the fields in this order.
        let mut whole = moved(&mut self.fields, &["schema", "name", "version", "hash", "seed"]);
        whole["schema"] = PLAN_SCHEMA.into();
        whole.append(&mut plan);
        whole.append(&mut self.fields);
        Ok(whole.into())
    }

    fn system(&mut self) -> Result<Object, MigrationError> {
        let mut system = Object::new();
        set(&mut system, "name", self.fields.shift_remove("system"));
        system.append(&mut moved(&mut self.fields, &["mode", "defect"]));
        set(&mut system, "servers", self.take("servers")?);

        if let Some(mut origin) = self.take("processes")? {
            let Some(Json::String(name)) = origin.shift_remove("system") else {
                return Err(invalid("processes", "expected a `system`".to_owned()));
            };
            let (file, command) = file_and_command(&name);
            set(&mut system, "file", Some(file));
            set(&mut system, "command", command);
            system.append(&mut origin);
        }
        Ok(system)
    }

    fn workload(&mut self) -> Result<Object, MigrationError> {
        let mut workload = Object::new();
        set(&mut workload, "name", self.fields.shift_remove("workload"));
        set(&mut workload, "parameters", Some(self.parameters.take()));
        set(&mut workload, "values", self.take("values")?);
        workload.extend(self.take("template")?.unwrap_or_default());
        Ok(workload)
    }

    fn runner_of_rust(&mut self, mut details: Object) -> Result<Object, MigrationError> {
        let network = details.shift_remove("network").unwrap_or("direct".into());

        let mut runner = match (network.as_str(), self.take("harsh")?) {
            (Some("direct"), None) => of_kind("mild"),
            (Some("turmoil"), None) => of_kind("turmoil"),
            (Some("direct"), Some(harsh)) => {
                self.runner_with_machines("harsh", harsh, &["cpus", "switches", "hangs_before_power_loss"])
            }
            _ => return Err(invalid("simulation", format!("this plan can't have the network {network}"))),
        };
        set(&mut runner, "details", Some(details));
        Ok(runner)
    }

    /// Programs ignored all of the key `simulation`.
    fn runner_of_programs(&mut self) -> Result<Object, MigrationError> {
        let waits = self.take("waits")?;
        let Some(harsh) = self.take("harsh")? else {
            let mut runner = of_kind("real-time");
            set(&mut runner, "waits", waits);
            return Ok(runner);
        };

        let mut runner =
            self.runner_with_machines("programs", harsh, &["home", "closes_at_power_loss", "not_before_ms"]);
        match self.take("timeline")? {
            Some(mut timeline) => {
                // It now follows from the workload.
                timeline.shift_remove("plain_tracebacks");
                set(&mut runner, "timeline", Some(timeline));
            }
            None => self.course_changes.push(CourseChange::CountedCallsTogether),
        }
        Ok(runner)
    }

    /// One key served two runners. Each `ignored` the settings of the other.
    fn runner_with_machines(&mut self, kind: &str, mut harsh: Object, ignored: &[&str]) -> Object {
        if !harsh.contains_key("disk") {
            harsh.insert("disk".to_owned(), json!({"sync_keeps_name": false, "leaves_zeros": false}));
            self.course_changes.push(CourseChange::SimpleDisk);
        }
        let machines = moved(&mut harsh, &["chances", "choices", "disk", "nodes_without_zeros"]);
        harsh.retain(|key, _| !ignored.contains(&key.as_str()));

        let mut runner = of_kind(kind);
        set(&mut runner, "machines", Some(machines));
        runner.append(&mut harsh);
        runner
    }

    fn ending(&mut self, has_programs: bool) -> Result<Object, MigrationError> {
        let mut ending = self.take("ending")?.unwrap_or_default();

        // The releases that began with the probes stored a hash, but no ending.
        let was_drawn = self.fields["schema"] == FIRST_SCHEMA || self.fields.get("hash").is_some_and(|hash| hash != "");
        let reads_first = ending.shift_remove("reads_first").unwrap_or((!was_drawn).into());
        if reads_first == false && !has_programs {
            ending.insert("probes_first".to_owned(), true.into());
        }
        Ok(ending)
    }

    /// A later kind of fault was stored as an earlier one, with its own fields apart under the fault's id. These may
    /// have outlived their fault, since people remove faults by hand.
    fn refine_faults(&mut self, sigterm: Option<Json>) -> Result<(), MigrationError> {
        let mut refinements = self.take("faults")?.unwrap_or_default();
        refinements.extend(sigterm.map(|id| (id.to_string(), json!({"kind": "graceful-stop"}))));

        let faults = self.fields.get_mut("faults").and_then(Json::as_array_mut);
        for planned in faults.into_iter().flatten() {
            let id = planned["id"].to_string();
            let Some(Json::Object(fault)) = planned.get_mut("fault") else { continue };

            if fault.get("kind").is_some_and(|kind| kind == "disk-full") {
                fault["kind"] = "full".into();
            }
            match refinements.shift_remove(&id) {
                Some(Json::Object(refinement)) => fault.extend(refinement),
                Some(other) => return Err(invalid("faults", format!("found {other}, expected an object"))),
                None => {}
            }
        }
        Ok(())
    }
}

/// The name of a Compose project included its command: `compose.yaml -- pytest -q`.
fn file_and_command(name: &str) -> (&str, Option<Vec<String>>) {
    const SEPARATOR: &str = " -- ";

    for (at, _) in name.match_indices(SEPARATOR) {
        let file = &name[..at];
        if file.ends_with(".yaml") || file.ends_with(".yml") {
            return (file, shlex::split(&name[at + SEPARATOR.len()..]));
        }
    }
    (name, None)
}

fn of_kind(kind: &str) -> Object {
    Object::from_iter([("kind".to_owned(), kind.into())])
}

fn set(object: &mut Object, key: &str, value: Option<impl Into<Json>>) {
    if let Some(value) = value {
        object.insert(key.to_owned(), value.into());
    }
}

/// Removes these fields, and returns those that were present.
fn moved(from: &mut Object, keys: &[&str]) -> Object {
    keys.iter().filter_map(|key| from.shift_remove_entry(*key)).collect()
}

fn invalid(key: &'static str, problem: String) -> MigrationError {
    MigrationError::Setting { key, problem }
}
