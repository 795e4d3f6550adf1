//! `shakedown compare`: measures several modes under the same load and failures.

mod capacity;
mod effects;
mod hardware;
mod measurement;
mod notes;
mod options;
mod question;
mod runs;
mod selection;
mod sweep;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::comparison::contestant::Contestant;
use crate::comparison::guarantees::table;
use crate::comparison::load::MAX_REQUESTS;
use clap::Args;
use shakedown_checkers::{Level, parallel};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::comparison::{Report, Study, Sweep, SweepPoint};
use shakedown_results::store::directory;
use shakedown_simulator::plan::offered;

use crate::options::real;
use crate::output::help::HelpLayout;
use crate::output::{CliError, Status, print, print_line};
use measurement::{Incident, Measurement};
use options::Options;
use question::Question;
use sweep::Points;

#[derive(Args)]
#[command(
    brief("compare", "Systems or modes: raft-kv, quorum-cache/n5-r2-w4"),
    brief("need", "The guarantees that you need"),
    brief("lose", "The failures to survive: leader, nodes:2, region:eu"),
    brief("regions", "The nodes in each region: eu=2,us=2,asia=1"),
    brief("rtt", "Round-trip times: 10ms, or eu-us=80ms,eu-asia=210ms"),
    brief("rate", "Requests per second"),
    brief("sweep", "Compare at several values: rate=100,1000,10000"),
    brief("scenario", "Read the options from a TOML file"),
    section("Designs", &["modes", "rollout"]),
    section("Cluster", &["nodes", "leader", "witness", "sync", "detect"]),
    section("Load", &["workload", "reads", "keys", "skew"]),
    section("Clients", &["clients", "timeout", "retries", "next_node"]),
    section("Measurement", &["time", "lose_for", "deadline", "seeds", "jobs"]),
    section("Output", &["out", "verbose"]),
    index_of_aliases()
)]
pub(crate) struct CompareArguments {
    #[command(flatten)]
    options: Options,
    /// A TOML file that sets the options by their names, and the systems as `compare`. Flags override it
    #[arg(long, value_name = "FILE")]
    scenario: Option<PathBuf>,
    /// Directory for the report and the runs that it links to
    #[arg(long, default_value = "results/compare", value_name = "DIR")]
    out: PathBuf,
    /// Number of parallel runs [default: the number of cores; with real servers 1]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,
    /// Print a row for each mode, with all measurements
    #[arg(long, short)]
    verbose: bool,
}

/// The reason why a comparison has no result.
enum Stop {
    Error(CliError),
    /// A run of real processes could not go on.
    Aborted(String),
}

impl From<CliError> for Stop {
    fn from(error: CliError) -> Stop {
        Stop::Error(error)
    }
}

pub(crate) fn compare(arguments: &CompareArguments, json: bool) -> Result<Status, CliError> {
    let of_file = arguments.scenario.as_deref().map(Options::read).transpose()?;
    let mut options = arguments.options.clone().or(of_file.unwrap_or_default());
    // The checks know only flags, although the value may come from the file.
    let located = |CliError(error)| match &arguments.scenario {
        Some(file) => CliError(format!("{error}\n{} sets options by the names of their flags", file.display())),
        None => CliError(error),
    };
    let pairings = selection::load(&mut options)?;

    // All points of a sweep are checked before the first one runs.
    let points = sweep::points(&options, &arguments.options).map_err(located)?;
    let all: Vec<&Options> =
        points.as_ref().map_or(vec![&options], |points| points.all.iter().map(|(_, of)| of).collect());
    let mut questions =
        all.iter().map(|options| Question::new(options)).collect::<Result<Vec<_>, _>>().map_err(located)?;
    // A high rate shortens the failures, which lowers the share of answers. The curves must not show that.
    if points.as_ref().is_some_and(|points| points.option == "rate") {
        let shortest_ms = questions[questions.len() - 1].setting.failure_ms;
        questions.iter_mut().for_each(|question| question.setting.failure_ms = shortest_ms);
    }
    // The curves must be those of the same failures.
    let fewest_nodes = questions[0].setting.nodes;
    questions.iter_mut().for_each(|question| question.fewest_nodes = fewest_nodes);

    let mut measurements = Vec::new();
    for (options, question) in all.iter().zip(&questions) {
        let contestants = selection::contestants(options, question, &pairings).map_err(located)?;
        let threads = arguments.jobs.map_or_else(|| threads(&contestants), |jobs| jobs as usize);
        measurements.push(Measurement { question, need: need(options, &contestants)?, contestants, threads, json });
    }
    effects::check(&all, &measurements).map_err(located)?;

    let _root = directory::prepare(&arguments.out)?;
    match answer(&mut measurements, points.as_ref(), &pairings, arguments) {
        Ok(status) => Ok(status),
        Err(Stop::Aborted(reason)) => Ok(real::print_error(reason)),
        Err(Stop::Error(error)) => Err(error),
    }
}

/// Real runs would slow each other down, and so change their figures. Large runs would fill the memory.
fn threads(contestants: &[Contestant<'_>]) -> usize {
    if contestants.iter().any(|contestant| contestant.pairing.is_real()) {
        return 1;
    }

    let requests =
        |one: &Contestant<'_>| Some(one.load.as_ref()?.record.rate * one.setting.longest_ms(true) as f64 / 1e3);
    let most = contestants.iter().filter_map(requests).fold(1.0, f64::max);
    ((MAX_REQUESTS / most).ceil() as usize).min(parallel::cores())
}

/// The first measurement fills the tables. The others are the further points of a sweep.
fn answer(
    measurements: &mut [Measurement<'_>],
    points: Option<&Points>,
    pairings: &[Box<dyn Pairing>],
    arguments: &CompareArguments,
) -> Result<Status, Stop> {
    let mut incidents = Vec::new();
    let mut notes = Vec::new();
    for measurement in &mut *measurements {
        notes.extend(capacity::adapt_rates(measurement, &mut incidents)?);
    }

    let first = &measurements[0];
    let mut outcomes = first.run()?;
    let mut examples = runs::find_examples(&first.contestants, &mut outcomes, pairings, first.threads)?;
    let paths = outcomes.iter_mut().filter_map(|outcome| Some((outcome.mode.name(), outcome.paths.take()?))).collect();
    let mut study = first.study(outcomes);
    study.scenario.notes.extend(notes);

    let names_winner = !first.need.is_empty() || points.is_some();
    let mut ahead = if names_winner { first.test_leads(&study, "", &mut incidents)? } else { BTreeMap::new() };

    let mut sweep = None;
    if let Some(Points { option, all }) = points {
        study.scenario.notes.extend(sweep::side_effects(option, all, measurements));
        let mut points = vec![SweepPoint::new(all[0].0.clone(), &first.report(&study, ahead.clone()))];
        for (measurement, (value, _)) in measurements.iter().zip(all).skip(1) {
            points.push(further_point(measurement, option, value, &mut study, &mut incidents)?);
        }
        sweep = Some(Sweep { option, points });
    }

    examples.extend(incidents.into_iter().filter_map(|incident| incident.add_to(&mut study)));
    study.drop_broken_leads(&mut ahead);
    sweep.iter_mut().for_each(|sweep| sweep.disqualify_broken(&study));
    let unwritten = runs::save_examples(examples, &mut study.modes, &arguments.out);

    let mut report = first.report(&study, ahead);
    report.sweep = sweep;
    report.paths = paths;
    publish(&report, arguments, first.json)?;

    Ok(match study.modes.iter().any(|mode| mode.failed > 0) {
        true => Status::Broken,
        false if unwritten > 0 => Status::Bad,
        false => Status::Held,
    })
}

/// Measures a point of a sweep, and adds its notes to the `main` study.
fn further_point(
    measurement: &Measurement<'_>,
    option: &str,
    value: &str,
    main: &mut Study,
    incidents: &mut Vec<Incident>,
) -> Result<SweepPoint, Stop> {
    let options = format!("--{option} {value}");
    let mut outcomes = measurement.run()?;
    incidents
        .extend(outcomes.iter_mut().enumerate().map(|(mode, outcome)| Incident::take_from(outcome, mode, &options)));

    let study = measurement.study(outcomes);
    for note in &study.scenario.notes {
        if !main.scenario.notes.contains(note) {
            main.scenario.notes.push(format!("At {options}: {note}"));
        }
    }

    let ahead = measurement.test_leads(&study, &options, incidents)?;
    Ok(SweepPoint::new(value.to_owned(), &measurement.report(&study, ahead)))
}

/// Writes the page, and prints the answer.
fn publish(report: &Report<'_>, arguments: &CompareArguments, json: bool) -> Result<(), CliError> {
    let page = directory::write_beside(&arguments.out, "compare.html", &report.page())?;
    let examples = report.modes.iter().flat_map(|mode| &mode.record.guarantees).filter_map(|of| of.example.as_ref());
    let folders: BTreeSet<&String> = examples.filter_map(|example| example.run.as_ref()).collect();
    let link = |folder| directory::link_comparison(&arguments.out.join(folder), &page);
    crate::output::warn_if_unlinked(folders.into_iter().try_for_each(link));

    if json {
        print(serde_json::to_string(report)?);
    } else {
        print(if arguments.verbose { report.text() + "\n" } else { report.summary() });
        if let Some(folder) = needed_example(report) {
            print_line(format_args!("Anomaly {}", arguments.out.join(folder).join("report.html").display()));
        }
        print_line(format_args!("Report  {}", page.display()));
    }
    Ok(())
}

/// The directory of the first run that shows how a mode breaks a needed guarantee.
fn needed_example<'a>(report: &'a Report<'_>) -> Option<&'a String> {
    let guarantees = report.modes.iter().flat_map(|mode| &mode.record.guarantees);
    let mut needed = guarantees.filter(|guarantee| report.scenario.need.contains(&guarantee.name));
    needed.find_map(|guarantee| guarantee.example.as_ref()?.run.as_ref())
}

/// Checks that each needed guarantee applies to one of the systems.
fn need(options: &Options, contestants: &[Contestant<'_>]) -> Result<Vec<String>, CliError> {
    let known = contestants.iter().flat_map(|contestant| table::names(contestant.pairing.system()));
    let known: Vec<&str> = known.collect::<BTreeSet<_>>().into_iter().collect();

    if let Some(name) = options.need.iter().find(|name| !applies(name.trim(), &known)) {
        let offer = offered(name, &known);
        return Err(CliError(format!("--need {name}: these systems have no such guarantee; {offer}")));
    }
    Ok(options.need.iter().map(|name| name.trim().to_owned()).collect())
}

/// True for a known guarantee, and for any level of the same kind of consistency as a known level.
fn applies(guarantee: &str, known: &[&str]) -> bool {
    if known.contains(&guarantee) {
        return true;
    }

    let Some(level) = Level::ALL.into_iter().find(|level| level.name() == guarantee) else { return false };
    let mut known_levels = known.iter().filter_map(|name| Level::from_name(name));
    known_levels.any(|known| known.is_transactional() == level.is_transactional())
}
