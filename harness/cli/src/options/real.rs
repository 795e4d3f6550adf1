//! The parts of the commands that differ for real systems: loading them by name, and reporting runs that do not repeat.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use crate::built_in::pairings_with;
use serde_json::json;
use shakedown_checkers::Claim;
use shakedown_engine::campaign;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_processes::{Definition, INCLUDED, Origin, Programs, keep_open_logs, missing_namespaces};
use shakedown_results::record::evidence::{Evidence, labelled};
use shakedown_results::record::programs::{Excuses, ProgramFacts};
use shakedown_results::store::directory;
use shakedown_results::terminal::wrapped;
use shakedown_results::{Outcomes, RunRecord, Tally, VerdictWord, plural, prefix, probe_lines, visible};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::search::Scenario;

use super::selection::{Selected, is_file, split_name};
use crate::output::{CliError, Status, print, print_line, program, warn};

/// The origin of a name such as `etcd/serializable-reads` or `./store.toml`. `None` for a simulated system.
pub(crate) fn origin(name: &str, claims: &[String]) -> Option<Origin> {
    let (system, _) = split_name(name);
    let is_real = is_file(system) || INCLUDED.iter().any(|(known, _)| *known == system);
    is_real.then(|| Origin { claims: claims.to_vec(), ..Origin::named(system) })
}

/// The pairings of the built-in systems, with these modes, and those of some real systems in real time.
pub(crate) fn pairings(modes: &[&str], real: &[Origin]) -> Result<Vec<Box<dyn Pairing>>, CliError> {
    pairings_under(modes, real, Overrides { is_simulated: Some(false), ..Overrides::default() })
}

/// The options that take precedence over a system file.
#[derive(Clone, Copy, Default)]
pub(crate) struct Overrides {
    pub keeps_data: bool,
    pub is_simulated: Option<bool>,
    pub probe_budget: Option<Duration>,
}

pub(crate) fn pairings_under(
    modes: &[&str],
    real: &[Origin],
    overrides: Overrides,
) -> Result<Vec<Box<dyn Pairing>>, CliError> {
    if overrides.is_simulated == Some(true) && real.is_empty() {
        return Err("--simulate is for real programs; the built-in systems are always simulated".into());
    }
    if overrides.probe_budget.is_some_and(|budget| !budget.is_zero()) && real.is_empty() {
        return Err("--probes is for programs with tests".into());
    }
    if overrides.keeps_data && real.is_empty() {
        return Err("--keep-data is for real processes".into());
    }

    let mut all = pairings_with(modes)?;
    for (_, origin) in real.iter().enumerate().filter(|(at, origin)| !real[..*at].contains(origin)) {
        let mut definition = Definition::named(origin.clone())?;
        if let Some(is_simulated) = overrides.is_simulated {
            definition.set_simulated(is_simulated);
        }
        if let Some(budget) = overrides.probe_budget {
            definition.set_probe_budget(budget)?;
        }
        if overrides.keeps_data {
            definition.keep_data();
        }
        if all.iter().any(|pairing| pairing.system().name == definition.name) {
            return Err(CliError(format!("{}: another system is named {}; set `name`", origin.file, definition.name)));
        }
        all.extend(definition.pairings()?);
    }
    Ok(all)
}

/// The pairings that may run the plan in `file`: those of the programs that it names, or the built-in ones.
pub(crate) fn pairings_of_plan(
    plan: &Plan,
    file: &Path,
    programs: &Programs,
) -> Result<Vec<Box<dyn Pairing>>, CliError> {
    let real = programs.pairings(plan, file)?;
    if real.is_empty() {
        return pairings(&[&plan.system.mode], &[]);
    }

    let unused = shakedown_processes::unused_settings(plan);
    if !unused.is_empty() {
        warn(format_args!("note: real processes run without these settings of the plan: {}", unused.join(", ")));
    }
    Ok(real)
}

/// The pairings of everything that has a name.
pub(crate) fn all_pairings() -> Vec<Box<dyn Pairing>> {
    let included: Vec<Origin> = INCLUDED.iter().filter_map(|(name, _)| origin(name, &[])).collect();
    pairings(&[], &included).expect("the included system files are valid")
}

/// Replaces the path of a system file by the name of its system.
pub(crate) fn system_name(name: &str) -> Result<String, CliError> {
    let Some(origin) = origin(name, &[]) else { return Ok(name.to_owned()) };
    let mode = &name[split_name(name).0.len()..];
    Ok(Definition::read(origin)?.name + mode)
}

/// The bytes that describe a system: its file, its Compose files, and the command that tests those.
pub(crate) fn description(origin: &Origin) -> Option<Vec<u8>> {
    let mut bytes = std::fs::read(&origin.file).ok()?;
    for file in Definition::compose_files_of(origin.clone()) {
        bytes.extend(std::fs::read(file).ok()?);
    }
    bytes.extend(origin.command.join("\0").into_bytes());
    Some(bytes)
}

/// Looks for a system file that a suite names: in the current directory, and then from that file upwards.
pub(crate) fn near(file: &Path, system: String) -> String {
    let file = std::path::absolute(file).unwrap_or_default();
    let mut folders = [Path::new("")].into_iter().chain(file.ancestors());
    let path = split_name(&system).0;
    let found = folders.find(|folder| is_file(path) && folder.join(Origin::named(path).file).is_file());
    found.map_or(system.clone(), |folder| folder.join(&system).display().to_string())
}

/// Refuses a command or an option that compares two runs of a plan.
pub(crate) fn refuse(pairing: &dyn Pairing, what: &str) -> Result<(), CliError> {
    let refusal = || CliError(format!("{what} needs runs that repeat, but {} is real", pairing.system().name));
    if pairing.repeats() { Ok(()) } else { Err(refusal()) }
}

pub(crate) fn note_missing_namespaces() {
    if let Some(reason) = missing_namespaces() {
        warn(format_args!("note: faults of the network are left out. They need namespaces, but {reason}"));
    }
}

/// Names each setting of a real system that the campaign can't follow.
pub(crate) fn note_settings(wanted: &[Selected<'_>], pairings: &[Box<dyn Pairing>]) {
    let mut notes = BTreeSet::new();
    for (pairing, scenario) in wanted.iter().filter(|(pairing, _)| pairing.is_real()) {
        notes.extend(pairing.notes(scenario));

        let Scenario { system, mode, .. } = scenario;
        let of_mode = wanted.iter().filter(|(_, other)| other.mode == *mode);
        let judged: Vec<&Claim> = of_mode.flat_map(|(pairing, _)| claims(pairing, scenario)).collect();
        for claim in pairings.iter().flat_map(|pairing| claims(&**pairing, scenario)) {
            if !judged.contains(&claim) {
                notes.insert(format!("{system}/{mode} also promises `{claim}`, which only another workload can judge"));
            }
        }
    }

    for note in notes {
        warn(format_args!("note: {note}"));
    }
}

/// The claims of a scenario's mode that a pairing judges.
fn claims<'a>(pairing: &'a dyn Pairing, scenario: &Scenario) -> &'a [Claim] {
    match pairing.system().mode(&scenario.mode) {
        Some(mode) if pairing.system().name == scenario.system => &mode.claims,
        _ => &[],
    }
}

/// Prints an error that may end with the last lines of a program.
pub(crate) fn print_error(error: impl std::fmt::Display) -> Status {
    format!("error: {error}").lines().for_each(warn);
    Status::Bad
}

/// Lines on the anomalies of real runs that their modes allow, each with an example.
pub(crate) fn notes(runs: &Tally) -> Vec<String> {
    let mut modes: BTreeMap<(&str, &str), Vec<(&RunRecord, usize)>> = BTreeMap::new();
    for (run, count) in runs.weighted().filter(|(run, _)| run.has_programs()) {
        modes.entry((&run.system, &run.mode)).or_default().push((run, count));
    }

    let mut lines = Vec::new();
    for ((system, mode), runs) in &modes {
        let run_count: usize = runs.iter().map(|(_, count)| count).sum();
        // For each anomaly: the number of its runs, and the first example with its run.
        let mut seen = BTreeMap::new();
        for (run, count) in runs {
            for (name, anomaly) in run.allowed_anomalies() {
                seen.entry(name).or_insert((0, anomaly, run)).0 += count;
            }
        }
        lines.extend(missed_waits(runs, &format!("{} of {system}/{mode}", plural(run_count, "run"))));

        let mut pages = Vec::new();
        for (name, (count, anomaly, run)) in seen {
            lines.push(format!(
                "SEEN    {name} in {count} of {} of {system}/{mode}, which allows it",
                plural(run_count, "run")
            ));
            lines.extend(wrapped(&anomaly).lines().map(|line| format!("    {line}")));
            pages.extend(run.directory.as_ref().filter(|folder| !pages.contains(folder)));
        }

        lines.extend(reasons_for_undecided(runs));
        lines.extend(final_state(runs));
        lines.extend(exits(runs));
        lines.extend(by_message(
            runs,
            |excuses| &excuses.dead_threads,
            "Threads these died of a panic or an uncaught exception:",
        ));
        lines.extend(by_message(
            runs,
            |excuses| &excuses.failed_starts,
            "Excused these starts failed under faults, which `may_fail` allows:",
        ));
        lines.extend(out_of_reach(runs));
        lines.extend(repetition(runs.iter().map(|(run, _)| *run)));
        let worst = runs.iter().rev().map(|(run, _)| *run).max_by_key(|run| run.verdict);
        lines.extend(worst.and_then(logs));
        lines.extend(pages.iter().map(|folder| format!("Report  {folder}/report.html")));
    }

    if modes.values().flatten().any(|(run, _)| !run.is_real()) {
        lines.extend(probe_lines(runs).iter().flat_map(|(label, words)| labelled(label, words)));
        lines.extend(unreached(runs));
    }

    let sum =
        |count: fn(&Outcomes) -> usize| modes.values().flatten().map(|(run, _)| count(&run.operations)).sum::<usize>();
    let ok = sum(|outcomes| outcomes.ok);
    let fail = sum(|outcomes| outcomes.fail);
    let info = sum(|outcomes| outcomes.info);
    let is_complete = !modes.is_empty() && runs.listed().len() == runs.totals().runs;
    // The summary of a pass already counts its operations.
    let has_passed = runs.with_verdict(VerdictWord::Valid) == runs.totals().runs;
    if is_complete && !has_passed {
        lines.push(format!("Operations: {ok} ok, {fail} fail, {info} info"));
    }
    if modes.values().flatten().any(|(run, _)| run.is_real()) {
        lines.push("Runs in real time do not repeat: `replay` and `shrink` run their plans several times".to_owned());
    }
    lines
}

/// Names the states of rules and assertions that no run has reached.
fn unreached(runs: &Tally) -> Option<String> {
    const NAMED: usize = 5;

    let states = runs.reach().into_iter().filter(|(_, reached)| reached.times == 0);
    let mut names: Vec<String> = states.map(|(state, _)| format!("“{}”", visible(state))).collect();
    if names.len() > NAMED {
        let others = names.split_off(NAMED).len();
        names.push(format!("and {others} more"));
    }
    (!names.is_empty()).then(|| format!("Missed  no run reached {}", names.join(", ")))
}

/// A line on the second runs of simulated programs.
pub(crate) fn repetition<'a>(runs: impl Iterator<Item = &'a RunRecord> + Clone) -> Option<String> {
    if let Some((seed, difference)) = runs.clone().find_map(|run| Some((run.seed, run.difference()?))) {
        return Some(format!("Differs seed {seed} does not repeat: {}", visible(difference)));
    }

    let (seed, second_run) =
        runs.filter_map(|run| Some((run.seed, run.second_run()?))).min_by_key(|(seed, _)| *seed)?;
    Some(format!("Repeats {} of seed {seed} made the same system calls", second_run.extent()))
}

/// The line that leads to the files of the servers, for a kept run that did not pass.
pub(crate) fn logs(run: &RunRecord) -> Option<String> {
    let folder = Path::new(run.directory.as_ref()?).join("servers");
    (run.verdict != VerdictWord::Valid && folder.is_dir()).then(|| format!("Logs    {}", folder.display()))
}

/// Saves the logs of the servers whose runs an interrupt ends.
pub(crate) fn keep_logs_of_open_runs(out: &Path) {
    match keep_open_logs(out) {
        Ok(folders) => folders.iter().for_each(|folder| warn(format_args!("Logs    {}", folder.display()))),
        Err(error) => warn(format_args!("warning: the logs of the unfinished runs were not kept: {error}")),
    }
}

fn facts<'a>(runs: &[(&'a RunRecord, usize)]) -> impl Iterator<Item = &'a ProgramFacts> {
    runs.iter().filter_map(|(run, _)| run.programs.as_deref())
}

/// A line on the files that nodes changed, and that their power losses could not reach.
fn out_of_reach(runs: &[(&RunRecord, usize)]) -> Option<String> {
    const SHOWN: usize = 3;

    let files: BTreeSet<&String> = facts(runs).flat_map(|facts| &facts.out_of_reach).collect();
    if files.is_empty() {
        return None;
    }

    let shown = Vec::from_iter(files.iter().take(SHOWN).map(|file| visible(file))).join(", ");
    let others = if files.len() > SHOWN { " and others" } else { "" };
    Some(format!("Shared  no power loss reaches {shown}{others}: keep data in {{dir}}, or in a volume of one node"))
}

/// Lines on the exits that did not fail a run.
fn exits(runs: &[(&RunRecord, usize)]) -> impl Iterator<Item = String> {
    let most = |count: fn(&Excuses) -> u64, noun| match facts(runs).map(|facts| count(&facts.excuses)).max() {
        None | Some(0) => None,
        Some(most) => Some(plural(most as usize, noun)),
    };
    let restarts =
        most(|excuses| excuses.restarts, "exit").map(|exits| format!("`restart` started a server again after {exits}"));
    let refusals =
        most(|excuses| excuses.refusals, "node").map(|nodes| format!("{nodes} stayed down with damaged files"));
    let crashes = most(|excuses| excuses.child_crashes, "time")
        .map(|times| format!("a child process crashed {times}, which is allowed"));
    restarts.into_iter().chain(refusals).chain(crashes).map(|text| format!("Exits   {text}, in the worst run"))
}

/// A heading, and a line for each message of this kind. Rare messages come first, because the
/// common ones are the usual errors of an outage.
fn by_message(
    runs: &[(&RunRecord, usize)],
    kind: fn(&Excuses) -> &BTreeMap<String, u64>,
    heading: &str,
) -> Vec<String> {
    const SHOWN: usize = 8;
    const LONGEST: usize = 100;

    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for (message, count) in facts(runs).flat_map(|facts| kind(&facts.excuses)) {
        *counts.entry(message).or_default() += count;
    }
    if counts.is_empty() {
        return Vec::new();
    }

    let sorted = BTreeSet::from_iter(counts.into_iter().map(|(message, count)| (count, message)));
    let mut lines = vec![heading.to_owned()];
    lines.extend(
        sorted.iter().take(SHOWN).map(|(count, message)| format!("{count:>7} {}", visible(prefix(message, LONGEST)))),
    );
    if sorted.len() > SHOWN {
        lines.push(format!(
            "        and {} in the records of the runs",
            plural(sorted.len() - SHOWN, "further message")
        ));
    }
    lines
}

/// Real runs are few, and each may have another reason.
fn reasons_for_undecided(runs: &[(&RunRecord, usize)]) -> Vec<String> {
    const MAX_LISTED_RUNS: usize = 10;

    let undecided = runs.iter().filter(|(run, _)| run.verdict == VerdictWord::Unknown && run.abort_reason().is_none());
    let mut lines = Vec::new();
    for (run, _) in undecided.clone().take(MAX_LISTED_RUNS) {
        lines.push(format!("UNDECIDED  {}", visible(&run.run)));
        for part in run.undecided.as_deref().unwrap_or_default().lines() {
            lines.extend(wrapped(&visible(part)).lines().map(|line| format!("    {line}")));
        }
    }
    let more = undecided.count().saturating_sub(MAX_LISTED_RUNS);
    lines
        .extend((more > 0).then(|| format!("The report has the reasons of {}", plural(more, "further undecided run"))));
    lines
}

/// Lines on the losses and differences that final reads have shown.
fn final_state(runs: &[(&RunRecord, usize)]) -> Vec<String> {
    let mut has_diverged = false;
    let mut worst = None;
    for (run, _) in runs {
        if run.anomalies.iter().any(|anomaly| anomaly.name == "divergence") {
            // The figures are those of one node, and another one may have the writes.
            has_diverged = true;
        } else if run.anomalies.iter().any(|anomaly| anomaly.breaks == "writes-kept") {
            worst = worst.max(run.figures.get("lost").zip(run.figures.get("acknowledged")));
        }
    }

    let mut lines = Vec::new();
    if let Some((lost @ 1.., all)) = worst {
        let has_commits = runs.iter().flat_map(|(run, _)| &run.anomalies).any(|anomaly| anomaly.name == "lost-commit");
        let writes = if has_commits { "commits" } else { "writes" };
        lines.push(format!("Lost    {lost} of {all} acknowledged {writes}, in the worst run"));
    }
    if has_diverged {
        lines.push("Limit   replicas still differed at the end. If they may lag, see `converge_ms`".to_owned());
    }
    lines
}

/// Lines on the runs in which a wait reached its limit. `all` describes the runs.
fn missed_waits(runs: &[(&RunRecord, usize)], all: &str) -> Vec<String> {
    let mut without_leader = 0;
    let mut without_service = 0;
    for (run, count) in runs {
        let waited = run.programs.as_ref().map(|facts| facts.waited).unwrap_or_default();
        without_leader += count * usize::from(waited.missed_leader);
        without_service += count * usize::from(waited.missed_service);
    }

    let mut lines = Vec::new();
    if without_leader > 0 {
        lines.push(format!("Limit   no new leader served within `failover_ms` in {without_leader} of {all}"));
        lines.push("    Raise it in the system file, or set it to 0 if the system has no failover.".to_owned());
    }
    if without_service > 0 {
        lines.push(format!("Limit   no operation succeeded in time between faults in {without_service} of {all}"));
        lines.push("    A simulated run then leaves out its other faults. `ready_ms` sets that time.".to_owned());
    }
    lines
}

/// Reports the repetitions of a plan. The worst `run` is kept beside the original.
pub(crate) fn report_replay(
    mut run: JudgedRun,
    records: Vec<RunRecord>,
    out: &Path,
    verbose: bool,
    json: bool,
) -> Result<Status, CliError> {
    let _root = directory::prepare(out)?;
    let folder = run.save(out, &campaign::replay)?;
    let status = Status::new(run.record.verdict);
    if json {
        print(json!({"schema": "shakedown/replay/1", "identical": null, "run": run.record}));
        return Ok(status);
    }

    let runs: Tally = records.into_iter().collect();
    if run.record.verdict == VerdictWord::Valid {
        runs.evidence().into_iter().flat_map(Evidence::lines).for_each(print);
    } else if verbose {
        print(run.verbose_finding(program()));
    } else {
        print(run.finding(program()));
    }
    print_line(format_args!("Report  {}/report.html", folder.display()));

    notes(&runs).into_iter().for_each(print_line);
    let undecided = runs.with_verdict(VerdictWord::Unknown);
    let undecided = if undecided > 0 { format!(", {undecided} undecided") } else { String::new() };
    print(format_args!("replayed: {}{undecided}", run.record.repetitions().unwrap_or_default()));
    Ok(status)
}

pub(crate) fn print_progress(record: &RunRecord) {
    let Outcomes { ok, fail, info } = record.operations;
    let (faults, operations) = (plural(record.faults, "fault"), plural(ok + fail + info, "operation"));
    warn(format_args!("  {faults}, {operations}: {}", record.verdict.heading()));
}
