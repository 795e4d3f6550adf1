//! `shakedown replay`: runs a recorded plan again and compares the result.

use std::path::{Path, PathBuf};

use crate::comparison::examples;
use clap::Args;
use serde_json::json;
use shakedown_checkers::history::write_json_lines;
use shakedown_checkers::parallel;
use shakedown_engine::campaign;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::failure::explain::investigate;
use shakedown_engine::failure::kept::{Accepting, KeptFile, fails_nearby};
use shakedown_engine::reproduce::{Repetitions, Replay, RunError};
use shakedown_processes::Programs;
use shakedown_results::record::evidence::Evidence;
use shakedown_results::record::reduced_name;
use shakedown_results::record::replay::ReplayCommand;
use shakedown_results::store::directory::{self, write_lines};
use shakedown_results::terminal::{headline, still_overloaded};
use shakedown_results::{AnomalyRecord, RunRecord, VerdictWord};
use shakedown_simulator::plan::{Onset, Plan};

use super::{kept, latest};
use crate::options::list::unknown;
use crate::options::{limits, real};
use crate::output::{CliError, Status, print, print_line, warn};

#[derive(Args)]
pub(crate) struct ReplayArguments {
    /// `latest`, a run's directory, its name under --out, a plan.json, or a kept failure
    run: PathBuf,
    /// Directory of the runs
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
    /// For real processes: the number of runs of the plan
    #[arg(long, default_value_t = 5, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    times: u32,
    /// Print the steps that led to the failure, and the nearest run that passes
    #[arg(long, short, hide_short_help = true)]
    verbose: bool,
    #[command(flatten)]
    stopping: Stopping,
    #[command(flatten)]
    programs: Programs,
}

#[derive(Args)]
pub(super) struct Stopping {
    /// For simulated programs: stop at a step of the report (42), or at a time (1.25s)
    #[arg(long, value_name = "STEP|TIME")]
    stop_at: Option<String>,
    /// The node to look at; by default that of the step
    #[arg(long, value_name = "NAME", requires = "stop_at")]
    pub node: Option<String>,
    /// The command to run there instead of a shell, with $PID and its last thread in $TID
    #[arg(long, value_name = "COMMAND", requires = "stop_at")]
    pub exec: Option<String>,
}

pub(crate) fn replay(arguments: &ReplayArguments, json: bool) -> Result<Status, CliError> {
    let out = &arguments.out;
    let Found { file, plan, pairing } = find(&arguments.run, out, &arguments.programs)?;
    if KeptFile::is_at(&file) && arguments.stopping.stop_at.is_none() {
        return replay_kept(&file, &*pairing, out, json);
    }
    if let Some(note) = plan.course_note() {
        warn(format_args!("note: {note}"));
    }
    let explains_rate = plan.is_edited() && pairing.has_open_load();

    // The files of a recorded run stay unchanged. An edited plan has another name and gets a directory of its own.
    let folders = [file.parent().map(Path::to_owned), run_of(&plan, out)];
    let own = folders.into_iter().flatten().find(|folder| plan.is_recorded_in(folder));
    if let Some(stop_at) = &arguments.stopping.stop_at {
        return cfg_select! {
            unix => { super::stop::stop(&*pairing, plan, own.as_deref(), stop_at, &arguments.stopping) }
            _ => { Err(CliError(format!("--stop-at {stop_at} needs Linux"))) }
        };
    }
    let plan = if own.is_some() { plan } else { renamed_if_taken(plan, out) };

    match pairing.replay(plan, Repetitions::new(arguments.times as usize, &real::print_progress)) {
        Ok(Replay::Exact(run)) => report_exact(&*pairing, run, own.as_deref(), explains_rate, arguments, json),
        Ok(Replay::Sampled { worst, records }) => real::report_replay(worst, records, out, arguments.verbose, json),
        Err(error) => report_error(error, &file),
    }
}

fn replay_kept(file: &Path, pairing: &dyn Pairing, out: &Path, json: bool) -> Result<Status, CliError> {
    let files = [KeptFile::read(file)?];
    files[0].failure.plans().try_for_each(limits::check_plan)?;

    let effort = kept::effort(parallel::cores());
    let result = files[0].run(&Accepting::new(pairing, &files), effort, &|run| kept::report(run, Some(out)));
    print(if json { json!({"schema": "shakedown/replay/1", "kept": result}).to_string() } else { result.text() });
    Ok(Status::new(result.verdict()))
}

/// Reports why the plan in `file` could not be run.
pub(crate) fn report_error(error: RunError, file: &Path) -> Result<Status, CliError> {
    match error {
        RunError::Aborted { .. } => Ok(real::print_error(error)),
        _ => Err(CliError(format!("{}: {error}", file.display()))),
    }
}

/// Compares a run with the recording in its `own` directory, or saves it if it has none.
fn report_exact(
    pairing: &dyn Pairing,
    mut judged: JudgedRun,
    own: Option<&Path>,
    explains_rate: bool,
    ReplayArguments { out, verbose, .. }: &ReplayArguments,
    json: bool,
) -> Result<Status, CliError> {
    let (verdict, differs) = match own {
        Some(folder) => (recorded_verdict(folder)?, compare(folder, &judged)?),
        None => (None, None),
    };

    // The plan alone does not say whether the failure needs all of its faults.
    let recorded = own.and_then(|folder| directory::read_record(folder).ok());
    let has_moved = recorded.as_ref().is_some_and(|recorded| recorded.environment() != judged.record.environment());
    let recurrence = recorded.as_ref().and_then(|recorded| Recurrence::new(recorded, &judged.record));
    let release = recorded.as_ref().map(|recorded| recorded.version.clone()).filter(|it| *it != judged.record.version);
    let allowed = recorded.as_ref().and_then(RunRecord::example);
    let example = allowed.and_then(|anomaly| examples::replay(judged.plan.clone(), &anomaly.breaks));
    if recurrence != Some(Recurrence::Gone) {
        judged.record.shrunk = recorded.and_then(|recorded| recorded.shrunk);
    }
    match example {
        Some(example) => judged = example,
        None => investigate(pairing, &mut judged, parallel::cores()),
    }
    judged.set_original(own.and_then(|folder| directory::read_explanation(folder).ok()??.original));

    let folder = match own {
        // The logs of programs are worth a look, even if nothing else has changed.
        Some(_) if judged.record.has_programs() => {
            let root = next_replay(out);
            let _root = directory::prepare(&root)?;
            judged.save(&root, &campaign::replay)?
        }
        Some(folder) => {
            judged.settle(folder, campaign::replay(folder));
            folder.to_owned()
        }
        None => {
            let _root = directory::prepare(out)?;
            judged.save(out, &campaign::replay)?
        }
    };

    let status = if differs.is_some() { Status::Differs } else { Status::new(judged.record.verdict) };
    if json {
        let identical = own.map(|_| differs.is_none());
        let record = serde_json::to_value(&judged.record)?;
        let mut line = json!({"schema": "shakedown/replay/1", "identical": identical, "run": record});
        if let Some(recurrence) = recurrence {
            line["same_failure"] = (recurrence == Recurrence::Same).into();
        }
        print(line);
        return Ok(status);
    }

    if let Some(recurrence) = recurrence {
        print(recurrence.words());
    }
    print_result(&judged, &folder, *verbose);
    print_unstarted_faults(&judged);
    if explains_rate && let Some(note) = rate_note(&judged.plan) {
        print(note);
    }
    if let Some(was) = verdict.filter(|was| *was != judged.record.verdict) {
        print(format_args!("the recorded verdict was {}", was.heading()));
    }

    match (own, differs) {
        (_, Some(place)) if judged.record.has_programs() => {
            print(format_args!("replayed: DIFFERS from the recorded run, first at {place}"));
        }
        (_, Some(place)) => print(format_args!(
            "replayed: DIFFERS from the recorded run, first at {place}\nthe report shows the recorded run"
        )),
        (Some(_), None) => print(format_args!(
            "replayed: the same history and trace, byte for byte (hash {})",
            judged.record.events_hash
        )),
        (None, None) => print("replayed a plan without a recorded run: nothing to compare with"),
    }
    if let (Status::Differs, Some(release)) = (status, release) {
        print_line(format_args!("another release has recorded it ({release}), and runs repeat only within one"));
    }
    if has_moved
        && status == Status::Differs
        && let Some(recorded) = own
    {
        print("the machine, the programs or their variables are not those of its servers/environment.txt");
        print_changed_environment(recorded, &judged);
    }

    match own {
        Some(recorded) if recurrence == Some(Recurrence::Gone) => point_to_search(pairing, &judged, recorded),
        _ => warn_of_lucky_timing(pairing, &judged),
    }
    Ok(status)
}

/// The result of comparing the replay of a simulated program with its recorded failure.
#[derive(Clone, Copy, PartialEq)]
enum Recurrence {
    Same,
    Another,
    Gone,
}

impl Recurrence {
    /// The anomaly that clients see may change with the timing, so only its guarantee counts.
    fn new(recorded: &RunRecord, replayed: &RunRecord) -> Option<Recurrence> {
        let failure = recorded.anomalies.iter().find(|anomaly| anomaly.claimed && recorded.has_programs())?;
        let is_same = |other: &AnomalyRecord| {
            let are_seen = !other.operations.is_empty() && !failure.operations.is_empty();
            other.claimed && other.breaks == failure.breaks && (are_seen || other.name == failure.name)
        };

        Some(match replayed.verdict {
            VerdictWord::Invalid if replayed.anomalies.iter().any(is_same) => Recurrence::Same,
            VerdictWord::Invalid => Recurrence::Another,
            VerdictWord::Valid | VerdictWord::Unknown => Recurrence::Gone,
        })
    }

    fn words(self) -> &'static str {
        match self {
            Recurrence::Same => "The SAME FAILURE occurred as in the recorded run.",
            Recurrence::Another => "ANOTHER FAILURE occurred than in the recorded run.",
            Recurrence::Gone => "NO FAILURE was found, unlike in the recorded run.",
        }
    }
}

/// The first of `replays/1`, `replays/2` and so on that does not exist.
fn next_replay(out: &Path) -> PathBuf {
    let mut folders = (1_u64..).map(|number| out.join("replays").join(number.to_string()));
    folders.find(|folder| !folder.exists()).expect("the numbers do not end")
}

/// A changed program may pass this one plan by chance.
fn point_to_search(pairing: &dyn Pairing, judged: &JudgedRun, recorded: &Path) {
    match fails_nearby(pairing, &judged.plan, parallel::cores()) {
        Some(failing) => {
            print(format_args!("but the plan STILL FAILS with another timing:\n{}", headline(&failing.record)))
        }
        None => {
            print("that proves no fix, since a change also moves the timing. A kept failure searches around its plan:")
        }
    }
    let keep = ReplayCommand::new(recorded).keep(crate::output::program());
    keep.iter().for_each(|keep| print_line(format_args!("Keep    {keep}")));
}

#[cfg(not(unix))]
fn print_changed_environment(_: &Path, _: &JudgedRun) {}

/// The first word of each line of `environment.txt` is a hash, or the name of this program.
#[cfg(unix)]
fn print_changed_environment(folder: &Path, judged: &JudgedRun) {
    let read = |servers: &Path| std::fs::read_to_string(servers.join("environment.txt")).unwrap_or_default();
    let recorded = read(&folder.join("servers"));
    let present = judged.execution.server_files.as_ref().map(|files| read(files.path())).unwrap_or_default();

    let changed = present.lines().filter(|line| !recorded.contains(line));
    for (_, part) in changed.filter_map(|line| line.split_once(' ')).take(3) {
        match variables_in(part).zip(recorded.lines().find_map(variables_in)) {
            Some((now, before)) if now == before => print("  changed: the value of a variable"),
            Some((now, before)) => {
                let names = Vec::from_iter(now.symmetric_difference(&before).copied()).join(" ");
                print(format_args!("  changed: the variables that only one run has, {names:.100}"));
            }
            None => print(format_args!("  changed: {part:.100}")),
        }
    }
}

/// The names in a line of `environment.txt`. A recorded run stores them nowhere else.
#[cfg(unix)]
fn variables_in(line: &str) -> Option<std::collections::BTreeSet<&str>> {
    Some(line.split_once("the variables ")?.1.split(' ').collect())
}

/// A reduced plan is at the edge of its failure, so its pass does not show that the bug is gone.
fn warn_of_lucky_timing(pairing: &dyn Pairing, judged: &JudgedRun) {
    let was_reduced = judged.plan.name.ends_with(&reduced_name("")) && judged.record.example().is_none();
    if judged.record.verdict == VerdictWord::Valid
        && was_reduced
        && let Some(failing) = fails_nearby(pairing, &judged.plan, parallel::cores())
    {
        print("but the plan STILL FAILS with another timing:");
        print(headline(&failing.record));
        let keep = ReplayCommand::shortest(&judged.record).keep(crate::output::program());
        keep.iter().for_each(|keep| print_line(format_args!("Keep    {keep}")));
    }
}

fn print_result(judged: &JudgedRun, folder: &Path, verbose: bool) {
    if judged.record.verdict == VerdictWord::Valid && judged.record.example().is_none() {
        print_line(format_args!("PASSED  {}", judged.record.run));
        judged.record.evidence.iter().flat_map(Evidence::lines).for_each(print);
        still_overloaded(std::slice::from_ref(&judged.record)).into_iter().for_each(print);
    } else if verbose {
        print(judged.verbose_finding(crate::output::program()));
    } else {
        print(judged.finding(crate::output::program()));
    }
    print_line(format_args!("Report  {}/report.html", folder.display()));
    if judged.record.has_programs() {
        print_line(format_args!("Logs    {}/servers", folder.display()));
    }
}

fn print_unstarted_faults(judged: &JudgedRun) {
    for fault in judged.record.applied_faults.iter().filter(|fault| fault.began.is_none()) {
        let planned = judged.plan.faults.iter().find(|planned| planned.id == fault.id);
        let reason = match planned.map(|planned| &planned.begins) {
            Some(Onset::At { .. }) => "the clients had finished before, or no node had the role",
            _ => "the event that triggers it did not occur",
        };
        print_line(format_args!("fault {} ({} {}) never started: {reason}", fault.id, fault.kind, fault.description));
    }
}

/// The directory of the recorded run of a plan that was copied elsewhere.
fn run_of(plan: &Plan, out: &Path) -> Option<PathBuf> {
    let (name, hash) = plan.name_and_hash();
    let folder = out.join(name);
    let there = Plan::read(&folder.join("plan.json")).ok()?;
    (there.name_and_hash().1 == hash).then_some(folder)
}

/// Renames an external plan if a run of a different plan has the same name, so that the existing run is not replaced.
fn renamed_if_taken(plan: Plan, out: &Path) -> Plan {
    let (name, hash) = plan.name_and_hash();
    let there = Plan::read(&out.join(&name).join("plan.json"));
    if there.is_ok_and(|there| there.name_and_hash().1 != hash) {
        return Plan { name: format!("{name}-{}", &hash[..8]), ..plan }.sealed();
    }
    plan
}

/// If requests do not arrive at the plan's `rate`, returns a note that `rate` is used only to draw a plan.
fn rate_note(plan: &Plan) -> Option<String> {
    let rate = plan.workload.parameters.get("rate")?.as_u64()?;
    let last = plan.arrivals().max()?;
    let actual = plan.operations() as u64 * 1_000 / last.max(1);
    (4 * actual.abs_diff(rate) > rate).then(|| {
        format!(
            "note: the requests arrive at {actual}/s, as `after_ms` says; `rate` ({rate}) is used only to draw a plan"
        )
    })
}

/// The verdict recorded with a run. The comparison does not need it, so a damaged file causes only a warning.
fn recorded_verdict(folder: &Path) -> Result<Option<VerdictWord>, CliError> {
    let path = folder.join("verdict.json");
    let bytes = match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| CliError(format!("{}: {error}", path.display())))?,
    };
    match serde_json::from_slice::<RunRecord>(&bytes) {
        Ok(record) => Ok(Some(record.verdict)),
        Err(error) => {
            warn(format_args!("warning: {} is damaged and was ignored: {error}", path.display()));
            Ok(None)
        }
    }
}

pub(crate) struct Found {
    pub file: PathBuf,
    pub plan: Plan,
    pub pairing: Box<dyn Pairing>,
}

/// Finds the plan for a name or path given by the user, and the pairing that runs it.
pub(crate) fn find(typed: &Path, out: &Path, programs: &Programs) -> Result<Found, CliError> {
    let typed = &latest::run(typed, out)?;
    let candidates = [typed.to_owned(), typed.join("plan.json"), out.join(typed), out.join(typed).join("plan.json")];
    let file = candidates.into_iter().find(|path| path.is_file()).ok_or_else(|| {
        CliError(format!(
            "there is no run {}: expected a run's directory, its name under {}, or a plan.json",
            typed.display(),
            out.display()
        ))
    })?;
    let plan = if KeptFile::is_at(&file) { KeptFile::read(&file)?.failure.plan } else { Plan::read(&file)? };

    match limits::check_plan(&plan).and_then(|()| pairing_of(&plan, &file, programs)) {
        Ok(pairing) => Ok(Found { file, plan, pairing }),
        Err(CliError(problem)) => Err(CliError(format!("{}: {problem}", file.display()))),
    }
}

pub(crate) fn pairing_of(plan: &Plan, file: &Path, programs: &Programs) -> Result<Box<dyn Pairing>, CliError> {
    let pairings = real::pairings_of_plan(plan, file, programs)?;
    let (served, others): (Vec<_>, Vec<_>) =
        pairings.into_iter().partition(|pairing| pairing.system().name == plan.system.name);
    if served.is_empty() {
        let mut systems: Vec<&str> = others.iter().map(|pairing| pairing.system().name.as_str()).collect();
        systems.dedup();
        let CliError(problem) = unknown("system", &plan.system.name, &systems);
        return Err(CliError(format!("{problem} (for a run of a Rust test, use the command that the test printed)")));
    }

    let workloads: Vec<&str> = served.iter().map(|pairing| pairing.workload()).collect();
    // If no pairing has the mode, the first one reports that.
    let of_workload = served.into_iter().filter(|pairing| pairing.workload() == plan.workload.name);
    let best = of_workload.min_by_key(|pairing| pairing.system().mode(&plan.system.mode).is_none());
    best.ok_or_else(|| unknown("workload", &plan.workload.name, &workloads))
}

/// The first line at which the run differs from the recorded one.
fn compare(folder: &Path, judged: &JudgedRun) -> Result<Option<String>, CliError> {
    let (mut history, mut trace) = (Vec::new(), Vec::new());
    write_json_lines(&judged.execution.history, &mut history)?;
    write_lines(&judged.trace(), &mut trace)?;
    for (name, now) in [("history.jsonl", history), ("trace.jsonl", trace)] {
        let path = folder.join(name);
        let then = std::fs::read(&path).map_err(|error| {
            CliError(format!(
                "{}: {error}; to run the plan without a comparison, replay a copy of its plan.json",
                path.display()
            ))
        })?;
        if then != now {
            let lines = |bytes: &[u8]| bytes.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect::<Vec<_>>();
            let (then, now) = (lines(&then), lines(&now));
            let line = then.iter().zip(&now).take_while(|(then, now)| then == now).count() + 1;
            return Ok(Some(format!("{name} line {line}")));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shakedown_simulator::search::Scenario;

    #[test]
    fn the_run_of_another_plan_is_not_replaced() {
        let pairings = crate::built_in::pairings();
        let pairing = pairings.iter().find(|pairing| pairing.system().name == "raft-kv").expect("raft-kv is built in");
        let scenario = Scenario { operations: Some(3), ..Scenario::new("raft-kv", "log") };
        let plan = pairing.draw(&scenario, 1).expect("a valid plan");
        let out = tempfile::tempdir().unwrap();
        let folder = out.path().join(&plan.name);
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("plan.json"), serde_json::to_string(&plan).unwrap()).unwrap();
        assert_eq!(renamed_if_taken(plan.clone(), out.path()), plan);

        let mut other = plan.clone();
        other.clients[0].operations.pop();
        let renamed = renamed_if_taken(other.sealed(), out.path());
        assert!(renamed.name.starts_with(&format!("{}-", plan.name)), "{}", renamed.name);
        assert!(!renamed.is_edited());
    }
}
