//! `shakedown compare`: measures several modes under the same load and failures.

mod options;
mod question;
mod runs;
mod selection;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use shakedown_checkers::parallel;
use shakedown_compare::contestant::Contestant;
use shakedown_compare::guarantees;
use shakedown_engine::plan::offered;
use shakedown_results::comparison::{COMPARISON_SCHEMA, LEAST_REQUESTS, LoadRecord, MeasuredMode, Report, Study};
use shakedown_results::{directory, plural};

use super::{CliError, Status, command, print, print_line, real};
use options::Options;
use question::Question;
use runs::Outcome;

/// The share of time spent in syncs, at one sync per write, above which a note warns of queueing.
const BUSY_DISK: f64 = 0.15;

#[derive(Args)]
pub(super) struct CompareArguments {
    #[command(flatten)]
    options: Options,
    /// A TOML file that sets the options above by their names, and the systems as `compare`. Flags override it
    #[arg(long, value_name = "FILE")]
    scenario: Option<PathBuf>,
    /// Directory for the page and the runs that it links to
    #[arg(long, default_value = "results/compare", value_name = "DIR")]
    out: PathBuf,
    /// Number of parallel runs [default: the number of cores; with real servers 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,
    /// Print a row for each mode, with all measurements
    #[arg(long, short)]
    verbose: bool,
}

pub(super) fn compare(arguments: &CompareArguments, json: bool) -> Result<Status, CliError> {
    let of_file = arguments.scenario.as_deref().map(Options::read).transpose()?;
    let mut options = arguments.options.clone().or(of_file.unwrap_or_default());
    // The checks know only flags, although the value may come from the file.
    let located = |CliError(error)| match &arguments.scenario {
        Some(file) => CliError(format!("{error}\n{} sets options by the names of their flags", file.display())),
        None => CliError(error),
    };
    let pairings = selection::load(&mut options)?;
    let question = Question::new(&options).map_err(located)?;
    let contestants = selection::contestants(&options, &question, &pairings).map_err(located)?;
    let need = need(&options, &contestants)?;
    let _root = directory::prepare(&arguments.out)?;

    // Real runs would slow each other down, and so change their figures.
    let has_real = contestants.iter().any(|contestant| contestant.pairing.is_real());
    let threads = arguments.jobs.map_or(if has_real { 1 } else { parallel::cores() }, |jobs| jobs as usize);
    let mut outcomes = match runs::measure(&contestants, &question.seeds, threads, json) {
        Ok(outcomes) => outcomes,
        Err(aborted) => return Ok(real::print_error(aborted)),
    };
    for (outcome, contestant) in outcomes.iter_mut().zip(&contestants) {
        guarantees::add_implied(&mut outcome.mode.record, contestant.mode, &need);
    }
    let unwritten = runs::save_examples(&contestants, &mut outcomes, &pairings, (&arguments.out, threads))?;

    let study = Study {
        schema: COMPARISON_SCHEMA.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        command: command(),
        seeds: question.plans(),
        nodes: question.setting.nodes as u32,
        scenario: question.record(need, notes(&question, &outcomes)),
        modes: outcomes.into_iter().map(|outcome| outcome.mode).collect(),
    };

    let report = Report::new(&study, contestants.iter().map(Contestant::sections).collect());
    let page = directory::write_beside(&arguments.out, "compare.html", &report.page())?;
    let examples = study.modes.iter().flat_map(|mode| &mode.record.guarantees).filter_map(|of| of.example.as_ref());
    let folders: BTreeSet<&String> = examples.filter_map(|example| example.run.as_ref()).collect();
    let link = |folder| directory::link_comparison(&arguments.out.join(folder), &page);
    super::ending::warn_if_unlinked(folders.into_iter().try_for_each(link));

    if json {
        print(serde_json::to_string(&study)?);
    } else {
        print(if arguments.verbose { report.text() + "\n" } else { report.summary() });
        print_line(format_args!("Report  {}", page.display()));
    }

    Ok(match study.modes.iter().any(|mode| mode.failed > 0) {
        true => Status::Broken,
        false if unwritten > 0 => Status::Bad,
        false => Status::Held,
    })
}

/// Checks that each needed guarantee applies to one of the systems.
fn need(options: &Options, contestants: &[Contestant<'_>]) -> Result<Vec<String>, CliError> {
    let known = contestants.iter().flat_map(|contestant| guarantees::names(contestant.pairing.system()));
    let known: Vec<&str> = known.collect::<BTreeSet<_>>().into_iter().collect();
    let check = |name: &String| match known.contains(&name.trim()) {
        true => Ok(name.trim().to_owned()),
        false => {
            Err(CliError(format!("--need {name}: these systems have no such guarantee; {}", offered(name, &known))))
        }
    };
    options.need.iter().map(check).collect()
}

/// The caveats that stand below the tables.
fn notes(question: &Question, outcomes: &[Outcome]) -> Vec<String> {
    let (plans, nodes) = (question.plans(), question.setting.nodes);
    let loads = || outcomes.iter().filter_map(|outcome| outcome.mode.load.as_ref());
    let mut notes = Vec::from_iter(provenance(outcomes));
    if plans < nodes && loads().next().is_some() {
        notes.push(format!("Not every node had its turn to lead and to fail: use --seeds {nodes}"));
    }
    let short = outcomes
        .iter()
        .filter(|outcome| lacks_requests(&outcome.mode))
        .filter_map(|outcome| outcome.mode.load.as_ref());
    if let Some(rate) = short.map(|load| load.rate).reduce(f64::min) {
        let enough = ((question.sufficient_rate(1) / rate).ceil() as usize).max(plans + 1).next_multiple_of(nodes);
        notes.push(format!("Figures of fewer than {LEAST_REQUESTS} requests are left out: use --seeds {enough}"));
    }
    let syncing = |load: &LoadRecord| load.rate * (1.0 - load.reads) * question.setting.sync_ms[0] as f64 / 1e3;
    if loads().any(|load| syncing(load) > BUSY_DISK) {
        notes.push("Nodes handle nothing while they sync, so requests queue at this --rate and --sync".to_owned());
    }
    for Outcome { mode, undecided, .. } in outcomes {
        let Some(reason) = undecided.first() else { continue };
        notes.push(format!(
            "A promise of {} is undecided in {}: {reason}",
            mode.name(),
            plural(undecided.len(), "run")
        ));
    }
    notes
}

/// Says which figures are of real servers, if any are.
fn provenance(outcomes: &[Outcome]) -> Option<String> {
    let [real, simulated] = [true, false].map(|is_real| {
        let modes = outcomes.iter().map(|outcome| &outcome.mode).filter(|mode| mode.is_real == is_real);
        Vec::from_iter(modes.map(|mode| mode.record.system.as_str()).collect::<BTreeSet<_>>()).join(", ")
    });
    let simulated =
        if simulated.is_empty() { simulated } else { format!(". Simulated, without time for computing: {simulated}") };
    (!real.is_empty()).then(|| format!("Real: {real}, on this machine with the same network delays; its figures vary, and its messages are IP packets{simulated}"))
}

/// Returns true if a group of clients sent too few reads or writes, although the mix has both.
fn lacks_requests(mode: &MeasuredMode) -> bool {
    let reads = mode.load.as_ref().map_or(0.0, |load| load.reads);
    let groups = mode.situations.iter().flat_map(|one| [&one.all].into_iter().chain(&one.regions).chain(&one.sides));
    let mut services = groups.flat_map(|group| [(group.reads, reads), (group.writes, 1.0 - reads)]);
    services.any(|(service, share)| share > 0.0 && service.requests < LEAST_REQUESTS)
}
