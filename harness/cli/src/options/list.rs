//! `shakedown list`: lists everything that has a name on the command line.

use std::collections::BTreeSet;
use std::ffi::OsStr;

use crate::built_in::{QUORUM_FORMS, pairings};
use crate::comparison::guarantees::table;
use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::{Arg, Args, Command, ValueEnum};
use serde_json::json;
use shakedown_checkers::file::internal::{MAELSTROM_WORKLOADS, converges};
use shakedown_checkers::invariants::Invariant;
use shakedown_checkers::levels::Level;
use shakedown_checkers::model::ModelName;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::transactions::Workload;
use shakedown_checkers::{Claim, Rule, Subject};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::terminal::listed;
use shakedown_simulator::faults::{Group, Kind, Need, Tag};
use shakedown_simulator::plan::{FEW_NAMES, nearest_names, offered};
use shakedown_system::{DefectInfo, ModeInfo, SystemInfo};

use super::selection::nodes_for_defect;
use crate::output::{CliError, Status, print, program};

#[derive(Args)]
pub(crate) struct ListArguments {
    /// The kind of names to list, or a system for all its names [default: the kinds, with the number of names]
    /// [possible values: systems, servers, modes, workloads, faults, models, consistency, rules, defects, marks]
    #[arg(value_name = "KIND", value_parser = KindOrSystem, hide_possible_values = true)]
    what: Option<String>,
    /// Only the names of this system
    #[arg(value_name = "SYSTEM")]
    system: Option<String>,
    /// List the names of all kinds
    #[arg(long, short)]
    verbose: bool,
}

/// Accepts any text, because [`selection`] gives better suggestions than clap. Shells still complete the names of
/// kinds.
#[derive(Clone)]
struct KindOrSystem;

impl TypedValueParser for KindOrSystem {
    type Value = String;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        StringValueParser::new().parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(What::value_variants().iter().filter_map(What::to_possible_value)))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum What {
    Systems,
    Servers,
    Modes,
    Workloads,
    Faults,
    Models,
    Consistency,
    Rules,
    Defects,
    Marks,
}

struct Item {
    what: &'static str,
    name: String,
    summary: String,
    /// For a rule, the systems that claim it.
    claimed_by: Vec<String>,
}

impl Item {
    /// The name without that of its system.
    fn own_name(&self) -> &str {
        self.name.rsplit(' ').next().unwrap_or_default()
    }

    /// `wanted` is a system, or a system with a mode: `raft-kv log`.
    fn belongs_to(&self, wanted: &str) -> bool {
        match self.what {
            "rules" => self.claimed_by.iter().any(|system| system == wanted),
            _ => self.name == wanted || self.name.split(' ').next() == Some(wanted),
        }
    }
}

/// The error for an unknown name, with the nearest known ones. `noun` is the singular of its kind.
pub(crate) fn unknown(noun: &str, name: &str, known: &[&str]) -> CliError {
    let problem = format!("there is no {noun} {name:?}");
    let kind = What::value_variants().iter().find(|what| what.name().trim_end_matches('s') == noun);
    let Some(kind) = kind.filter(|_| known.len() > 1) else {
        return CliError(format!("{problem}; {}", offered(name, known)));
    };

    let mut items = items(*kind);
    if *kind == What::Systems {
        let all = super::real::all_pairings();
        items = systems(&all).iter().map(|system| item("systems", &system.name, &system.summary)).collect();
    }
    let meaning = |name: &str| items.iter().find(|item| item.own_name() == name).map_or("", |item| &item.summary);
    let mut nearest = nearest_names(name, known, &meaning);

    let others = if known.len() > FEW_NAMES {
        format!("`{} list {}` describes all", program(), kind.name())
    } else {
        nearest.truncate(1);
        format!("available: {}", known.join(", "))
    };
    let question = if nearest.is_empty() { String::new() } else { format!("did you mean {}? ", nearest.join(", ")) };
    CliError(format!("{problem}; {question}{others}"))
}

/// The name under which a mode such as `raft-kv/log` is listed.
fn mode_named(name: &str) -> Result<String, CliError> {
    let modes: Vec<String> = items(What::Modes).into_iter().map(|item| item.name.replace(' ', "/")).collect();
    let modes: Vec<&str> = modes.iter().map(String::as_str).collect();
    if modes.contains(&name) { Ok(name.replace('/', " ")) } else { Err(unknown("mode", name, &modes)) }
}

/// Returns the kind and the system to list. Both may be given in any order.
fn selection(arguments: &ListArguments) -> Result<(Option<What>, Option<String>), CliError> {
    // A name such as `raft-kv/log` selects one mode.
    if let (Some(name), None) = (arguments.what.as_ref().filter(|name| name.contains('/')), &arguments.system) {
        return Ok((Some(What::Modes), Some(mode_named(name)?)));
    }

    let systems: Vec<String> = items(What::Systems).into_iter().map(|item| item.name).collect();
    let systems: Vec<&str> =
        systems.iter().map(String::as_str).chain(shakedown_processes::INCLUDED.map(|(name, _)| name)).collect();
    let kinds: Vec<String> = What::value_variants().iter().map(What::name).collect();
    let kinds: Vec<&str> = kinds.iter().map(String::as_str).collect();

    let is_system = |name: Option<&str>| name.is_some_and(|name| systems.contains(&name));
    let (kind, system) = match (arguments.what.clone(), arguments.system.clone()) {
        (first, second) if is_system(first.as_deref()) => (second, first),
        given => given,
    };

    // A single unknown word may be a misspelled kind or a misspelled system.
    let kind = match kind {
        None => None,
        Some(name) => {
            let known = What::from_str(&name, false).ok();
            let candidates = if system.is_none() { [&kinds[..], &systems[..]].concat() } else { kinds };
            Some(known.ok_or_else(|| unknown("kind", &name, &candidates))?)
        }
    };

    match system {
        Some(name) if !systems.contains(&&*name) => Err(unknown("system", &name, &systems)),
        system => Ok((kind, system)),
    }
}

pub(crate) fn list(arguments: &ListArguments, json: bool) -> Result<Status, CliError> {
    let (kind, system) = selection(arguments)?;
    if kind.is_none() && system.is_none() && !json && !arguments.verbose {
        print_kinds();
        return Ok(Status::Held);
    }

    for what in kind.as_ref().map_or(What::value_variants(), std::slice::from_ref) {
        let mut items = items(*what);
        if let Some(system) = &system {
            items.retain(|item| item.belongs_to(system));
            if kind.is_some() && items.is_empty() {
                let expected = "expected modes, workloads, defects or marks";
                return Err(CliError(format!("{system} has no names of this kind: {expected}")));
            }
        }

        if json { print_json(&items) } else { print_items(*what, &items) }
    }
    Ok(Status::Held)
}

fn print_kinds() {
    for what in What::value_variants() {
        let items = items(*what);
        let count = match what {
            // Several systems serve the same workload.
            What::Workloads => items.iter().map(Item::own_name).collect::<BTreeSet<_>>().len(),
            _ => items.len(),
        };
        print(format_args!("{:<12} {count:>3}  {}", what.name(), what.meaning()));
    }
    print("\n`shakedown list KIND` lists the names of a kind, `shakedown list SYSTEM` those of a system");
}

fn print_json(items: &[Item]) {
    for item in items {
        print(json!({"schema": "shakedown/list/1", "kind": item.what, "name": item.name, "summary": item.summary}));
    }
}

fn print_items(what: What, items: &[Item]) {
    let Some(first) = items.first() else { return };
    print(first.what);

    let width = items.iter().map(|item| item.name.len()).max().unwrap_or(0);
    for item in items {
        print(listed(&format!("  {:width$} ", item.name), width + 4, &item.summary));
    }

    if what == What::Modes && items.iter().filter(|item| item.name.starts_with("quorum-cache ")).count() > 1 {
        print(listed("  quorum-cache also has the modes ", 4, QUORUM_FORMS));
    }
}

impl What {
    fn name(&self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    fn meaning(self) -> &'static str {
        match self {
            What::Systems => "built-in systems to test",
            What::Servers => "the modes of the included real servers",
            What::Modes => "variants of the systems, each with its own guarantees",
            What::Workloads => "operations that clients invoke",
            What::Faults => "faults to inject, for --faults",
            What::Models => "sequential specifications, for `check --model`",
            What::Consistency => "guarantees, for `check --consistency`",
            What::Rules => "other guarantees, which modes promise and runs are judged by",
            What::Defects => "bugs to plant, for `run --defect`",
            What::Marks => "coverage points of runs, for `run --require-reach`",
        }
    }
}

fn items(what: What) -> Vec<Item> {
    let pairings = pairings();
    let systems = systems(&pairings);
    match what {
        What::Systems => systems.iter().map(|system| item("systems", &system.name, &system.summary)).collect(),
        What::Servers => {
            let mut real = super::real::all_pairings();
            real.retain(|pairing| pairing.is_real());
            modes(&real).into_iter().map(|mode| Item { what: "servers", ..mode_item(mode) }).collect()
        }
        What::Modes => modes(&pairings).into_iter().map(mode_item).collect(),
        What::Workloads => pairings
            .iter()
            .map(|p| item("workloads", &format!("{} {}", p.system().name, p.workload()), p.workload_summary()))
            .collect(),
        What::Faults => Kind::ALL.iter().copied().map(fault_item).collect(),
        What::Models => models(),
        What::Consistency => {
            Level::ALL.iter().map(|level| item("consistency", level.name(), level.summary())).collect()
        }
        What::Rules => rules(&systems),
        What::Defects => systems
            .iter()
            .flat_map(|system| system.defects.iter().map(|defect| defect_item(&system.name, defect)))
            .collect(),
        What::Marks => marks(&systems),
    }
}

fn item(what: &'static str, name: &str, summary: &str) -> Item {
    Item { what, name: name.to_owned(), summary: summary.to_owned(), claimed_by: Vec::new() }
}

fn mode_item((system, mode, workloads): (&SystemInfo, &ModeInfo, Vec<&'static str>)) -> Item {
    let mut facts = vec![format!("promises {}", table::promise(mode))];
    let implied = table::implied(system, mode);
    facts.extend((!implied.is_empty()).then(|| format!("implies {}", implied.join(", "))));
    facts.extend(excluded_faults(mode).map(|kinds| format!("no guarantees under {kinds}")));
    facts.push(format!("workloads {}", workloads.join(", ")));

    item("modes", &format!("{} {}", system.name, mode.name), &format!("{} ({})", mode.summary, facts.join("; ")))
}

/// Lists the faults under which a mode claims nothing, if there are any.
pub(crate) fn excluded_faults(mode: &ModeInfo) -> Option<String> {
    let mut kinds: Vec<String> = mode.properties.excludes.iter().map(|kind| kind.name().to_owned()).collect();
    let drift = |bound| format!("clock-drift beyond {:.0} %, clock-freeze", bound * 100.0);
    kinds.extend(mode.properties.drift_bound.map(drift));
    (!kinds.is_empty()).then(|| kinds.join(", "))
}

fn fault_item(kind: Kind) -> Item {
    let group = Group::ALL.iter().find(|(_, group)| kind.group() == *group).map_or("", |(name, _)| name);
    let is_restricted = kind.has(Tag::BeyondMost) || kind.needs(Need::Signals);
    let restriction = if is_restricted { "; only for systems that support it" } else { "" };

    item("faults", kind.name(), &format!("{} ({group}{restriction})", kind.summary()))
}

/// Everything that `check --model` accepts.
fn models() -> Vec<Item> {
    let objects = ModelName::all().map(|model| item("models", model.name(), model.summary()));
    let transactions = Workload::ALL.iter().map(|workload| item("models", workload.name(), workload.summary()));
    // Some rules are listed among the objects already.
    let is_rule = |rule: &&Invariant| ModelName::from_name(rule.name()).is_none();
    let rules = Invariant::ALL.iter().filter(is_rule).map(|rule| item("models", rule.name(), rule.summary()));
    let requests = item("models", "requests", "logs of requests, judged by the rules for retries and overload");
    let locks = item("models", "locks", "logs of locks, judged by the rules for leases and fencing tokens");
    let of_maelstrom = MAELSTROM_WORKLOADS.map(maelstrom_item);
    objects.chain(transactions).chain(rules).chain([requests, locks]).chain(of_maelstrom).collect()
}

fn maelstrom_item((name, subject): (&str, Subject)) -> Item {
    let reads = if converges(name) { ", by its last reads only" } else { "" };
    item("models", name, &format!("Maelstrom's workload: judged as {}{reads}", subject.name()))
}

fn defect_item(system: &str, defect: &DefectInfo) -> Item {
    let nodes = nodes_for_defect(defect.name).map(|least| format!(", at least {least} nodes"));
    let summary = format!(
        "{} (in {}, difficulty {}{}; {})",
        defect.wrong,
        defect.mode,
        defect.difficulty,
        nodes.unwrap_or_default(),
        defect.source
    );
    item("defects", &format!("{system} {}", defect.name), &summary)
}

/// Each mark once, even if several modes have it.
fn marks(systems: &[&SystemInfo]) -> Vec<Item> {
    let mut marks: Vec<Item> = Vec::new();
    for system in systems {
        for (name, summary) in system.modes.iter().flat_map(|mode| mode.properties.marks) {
            let mark = item("marks", &format!("{} {name}", system.name), summary);
            if marks.iter().all(|known| known.name != mark.name) {
                marks.push(mark);
            }
        }
    }
    marks
}

/// The claimed guarantees that are not consistency levels, each with the systems that claim it.
fn rules(systems: &[&SystemInfo]) -> Vec<Item> {
    let mut rules: Vec<(Rule, Vec<&str>)> = Vec::new();
    for system in systems {
        for claim in system.modes.iter().flat_map(|mode| &mode.claims) {
            let Claim::Rule(rule) = claim else { continue };
            match rules.iter_mut().find(|(known, _)| known == rule) {
                Some((_, names)) if names.contains(&&*system.name) => {}
                Some((_, names)) => names.push(&system.name),
                None => rules.push((*rule, vec![&system.name])),
            }
        }
    }
    let item = |(rule, systems): (Rule, Vec<&str>)| Item {
        what: "rules",
        name: rule.name.to_owned(),
        summary: format!("{} ({})", rule.summary, systems.join(", ")),
        claimed_by: systems.into_iter().map(str::to_owned).collect(),
    };
    rules.into_iter().map(item).collect()
}

fn systems(pairings: &[Box<dyn Pairing>]) -> Vec<&SystemInfo> {
    let mut systems: Vec<&SystemInfo> = Vec::new();
    for system in pairings.iter().map(|pairing| pairing.system()) {
        if systems.iter().all(|known| known.name != system.name) {
            systems.push(system);
        }
    }
    systems
}

/// Each mode with its system and its workloads.
fn modes(pairings: &[Box<dyn Pairing>]) -> Vec<(&SystemInfo, &ModeInfo, Vec<&'static str>)> {
    let mut modes: Vec<(&SystemInfo, &ModeInfo, Vec<&'static str>)> = Vec::new();
    for pairing in pairings {
        for mode in &pairing.system().modes {
            let own = pairing.system();
            match modes.iter_mut().find(|(system, known, _)| system.name == own.name && known.name == mode.name) {
                Some((.., workloads)) => workloads.push(pairing.workload()),
                None => modes.push((own, mode, vec![pairing.workload()])),
            }
        }
    }
    modes.shared_sort_by_key(|(system, ..)| pairings.iter().position(|pairing| pairing.system().name == system.name));
    modes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_accepted_model_is_listed() {
        let listed = models();
        let accepted = shakedown_checkers::file::internal::model_names();
        assert!(accepted.contains(&"g-counter"));
        for name in accepted {
            // `queue` is another name of `fifo-queue`.
            let name = ModelName::from_name(name).map_or(name, |model| model.name());
            assert!(listed.iter().any(|model| model.name == name), "{name} is missing");
        }
    }

    #[test]
    fn every_claimed_rule_has_a_meaning() {
        let rules = items(What::Rules);
        assert!(rules.iter().all(|rule| rule.summary.len() > 20));
        for name in ["loss-bounded", "copied-writes-kept", "one-primary", "fenced", "sagas-whole"] {
            assert!(rules.iter().any(|rule| rule.name == name), "{name} is missing");
        }
    }
}
