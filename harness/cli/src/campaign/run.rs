//! `shakedown run`: runs a campaign, judges it, and shrinks the failures.

mod arguments;
mod destination;
mod reporter;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::built_in::explore::explorers;
use shakedown_checkers::parallel;
use shakedown_checkers::sorting::SharedSort;
use shakedown_engine::campaign::{self, Campaign, Job, cause};
use shakedown_engine::catalogue::{JudgedRun, Network, Pairing};
use shakedown_engine::failure::kept::Accepting;
use shakedown_engine::failure::shrink::shrink_and_report;
use shakedown_engine::reproduce::Effort;
use shakedown_processes::Programs;
use shakedown_results::page::index::Again;
use shakedown_results::store::directory;
use shakedown_results::store::directory::WriteError;
use shakedown_results::store::journal::{CAMPAIGN_SCHEMA, CampaignRecord, Subject, write_whole};
use shakedown_results::{RunRecord, Tally, VerdictWord, plural};
use shakedown_simulator::search::Scenario;
use shakedown_workloads::OpenLoad;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::failure::stored::stored_reduction;

use super::against::EarlierCampaign;
use super::ending::{Ending, link_to_index, next_steps};
use super::guarantees::{self, MAIN_SYSTEMS};
use crate::failure::kept::{self, Regressions};
use crate::failure::{acceptances, latest};
use crate::options::durations::wall_time;
use crate::options::list::excluded_faults;
use crate::options::selection::{ScenarioArguments, Selected, wanted};
use crate::options::{real, suite};
use crate::output::interrupts::{STATUS_OF_INTERRUPT, on_interrupt};
use crate::output::progress::{Activity, Progress};
use crate::output::{CliError, Status, command, print, program, warn, warn_if_unlinked};
pub(crate) use arguments::{Keep, RunArguments};
use destination::Destination;
pub(crate) use destination::take_over;
use reporter::Reporter;

/// Set by Ctrl-C, SIGTERM and the end of a terminal session.
static INTERRUPTED: AtomicBool = AtomicBool::new(false);
/// True once all runs have ended and only the summary is left.
static RUNS_ENDED: AtomicBool = AtomicBool::new(false);
/// The first failure of each cause, printed if the campaign is interrupted before its summary.
static FOUND: Mutex<Vec<String>> = Mutex::new(Vec::new());
/// After an interrupt, running simulations have this time to finish.
const GRACE_PERIOD: Duration = Duration::from_millis(800);

pub(crate) fn run(arguments: &RunArguments, json: bool) -> Result<Status, CliError> {
    let (status, is_interrupted) = run_campaign(arguments, json)?;
    if is_interrupted {
        std::process::exit(STATUS_OF_INTERRUPT);
    }
    Ok(status)
}

/// Returns the status, and true if the campaign was interrupted before it had run and reduced everything.
fn run_campaign(arguments: &RunArguments, json: bool) -> Result<(Status, bool), CliError> {
    let begun = Instant::now();
    let rows = arguments.suite.as_deref().map_or_else(|| vec![arguments.what.clone()], suite::rows);
    let modes: Vec<&str> = rows.iter().flat_map(ScenarioArguments::modes).collect();
    let origins: Vec<_> = rows.iter().filter_map(ScenarioArguments::origin).collect();
    let overrides = real::Overrides {
        keeps_data: arguments.keep_data,
        is_simulated: arguments.simulate,
        probe_budget: arguments.probes,
    };
    let pairings = real::pairings_under(&modes, &origins, overrides)?;
    let mut request = Request::read(arguments, &pairings)?;
    let mut of = request.record()?;
    // After a change of a system file, `--resume` and `merge` must not mix old and new runs.
    let files = origins.iter().filter_map(real::description);
    of.build.extend(files.map(|file| format!("-{:016x}", xxh3_64(&file))));
    request.regressions.test_acceptances(&request.wanted, &pairings);
    request.regressions.mark(&mut of)?;

    let mut destination = Destination::open(arguments, &of)?;
    let mut kept = match request.shard {
        (0, _) => request.regressions.run(&request.wanted, kept::effort(threads(arguments)), destination.out),
        _ => Vec::new(),
    };
    let campaign_out = if destination.is_closer_look { None } else { destination.out };
    if let Some(out) = campaign_out {
        kept::store(&kept, &of, out)?;
        acceptances::store(&request.regressions.in_force, out)?;
    }

    let Finished { runs, planned, took, unwritten, findings, at_hand, is_interrupted } =
        run_missing(arguments, json, begun, &request, &of, &mut destination)?;
    acceptances::add_jumps(&request.regressions.in_force, &runs, &mut kept);

    let runs = runs.with_kept(kept).of_shard(request.shard.1 > 1);
    let out = destination.out;
    let smaller = match out {
        Some(out) if !json => shrink_failures(runs.listed(), at_hand, out, &request, arguments),
        _ => Vec::new(),
    };
    let is_cut_short =
        !is_interrupted && INTERRUPTED.load(Ordering::Relaxed) && out.is_some() && runs.new_failures() > 0;
    if arguments.verify_determinism && !json {
        print_determinism(&runs);
    }
    if let Some(out) = out.filter(|_| destination.is_closer_look) {
        link_to_index(out, runs.listed().iter().chain(&smaller));
    }
    let guarantees = match campaign_out {
        Some(out) if arguments.makes_examples() && !json && !INTERRUPTED.load(Ordering::Relaxed) => {
            guarantees::with_examples(&runs, out, threads(arguments))?
        }
        Some(_) => guarantees::of(&runs),
        None => Default::default(),
    };
    let ending = Ending {
        runs: &runs,
        guarantees: &guarantees,
        smaller: &smaller,
        planned,
        interrupted: is_interrupted,
        took,
        out: campaign_out,
        again: Again { command: command(), options: options(&request.wanted) },
        marks: &request.marks,
        against: request.against.as_ref(),
        verbose: arguments.verbose,
        findings: &findings,
        exclusions: exclusions(&request.wanted).or_else(|| dropped_faults(&request.wanted)),
        advice: advice(arguments, request.seeds.start, runs.listed()),
    };
    let status = ending.report(json)?;
    let status = if unwritten > 0 && status == Status::Held { Status::Bad } else { status };
    let is_missed = status == Status::Held && runs.with_verdict(VerdictWord::Invalid) == 0 && !runs.has_accepted_kept();
    if let Some(defect) = arguments.what.defect.as_ref().filter(|_| is_missed && arguments.verbose && !json) {
        print(format_args!("the defect {defect} was not found in {}", plural(runs.totals().runs, "run")));
    }
    if status == Status::Held && arguments.is_trying_out() && !json {
        print(next_steps());
    }
    if is_cut_short {
        warn("interrupted while shrinking: the shrunk run may be larger than necessary");
    }
    Ok((status, is_interrupted || is_cut_short))
}

/// The campaign that the arguments describe.
struct Request<'a> {
    wanted: Vec<Selected<'a>>,
    seeds: Range<u64>,
    /// The number of this shard, from 0, and of all shards.
    shard: (u64, u64),
    /// The wall-clock limit.
    limit: Option<Duration>,
    stop_after: Option<usize>,
    /// States that at least one run must reach.
    marks: Vec<String>,
    against: Option<EarlierCampaign>,
    regressions: Regressions,
}

impl<'a> Request<'a> {
    fn read(arguments: &RunArguments, pairings: &'a [Box<dyn Pairing>]) -> Result<Request<'a>, CliError> {
        let (mut wanted, of_suite) = match &arguments.suite {
            Some(file) => suite::read(file, pairings)?,
            None => (wanted(&arguments.what, pairings)?, None),
        };
        if arguments.is_default_suite() && arguments.what.network.is_none() {
            use_turmoil_for_main_systems(&mut wanted);
        }
        if arguments.is_default_suite() {
            add_aimed_runs(&mut wanted);
        }
        if let Some((pairing, _)) = wanted.iter().find(|(pairing, _)| !pairing.repeats()) {
            arguments.verify_determinism.then(|| real::refuse(pairing, "--verify-determinism")).transpose()?;
            real::note_missing_namespaces();
        }
        real::note_settings(&wanted, pairings);
        note_longer_runs(&wanted);
        note_regions(&wanted);

        let against = arguments.against.as_deref().map(|typed| latest::campaign(typed, &arguments.out));
        Ok(Request {
            seeds: arguments.seeds(of_suite.as_deref(), &wanted)?,
            shard: arguments.shard()?,
            limit: arguments.at_most.as_deref().map(wall_time).transpose()?.map(Duration::from_millis),
            stop_after: arguments.stop_after.or(arguments.what.defect.as_ref().map(|_| 3)),
            marks: arguments.required_marks(&wanted)?,
            against: against.map(EarlierCampaign::read).transpose()?.flatten(),
            regressions: Regressions::read(arguments.regressions.as_deref())?,
            wanted,
        })
    }

    /// The description of the campaign for its journal.
    fn record(&self) -> Result<CampaignRecord, CliError> {
        let (shard, shards) = self.shard;
        Ok(CampaignRecord {
            open_ended: self.limit.is_some() || self.stop_after.is_some(),
            part: (shards > 1).then_some([shard + 1, shards]),
            ..record_of(&self.wanted, self.seeds.clone())?
        })
    }
}

/// The default suite runs the main systems over turmoil's hosts and links. The direct network gives the same runs in
/// less time, so all other campaigns use that.
fn use_turmoil_for_main_systems(wanted: &mut [Selected<'_>]) {
    for (pairing, scenario) in wanted {
        if MAIN_SYSTEMS.contains(&scenario.system.as_str()) {
            *pairing = pairing.clone().with_network(Network::Turmoil);
        }
    }
}

/// The default suite also runs some modes under the one fault that exercises a guarantee of theirs.
fn add_aimed_runs(wanted: &mut Vec<Selected<'_>>) {
    for (system, mode, fault) in crate::built_in::AIMED_RUNS {
        let is_usual =
            |scenario: &Scenario| scenario.system == system && scenario.mode == mode && scenario.faults.is_none();
        let usual = wanted.iter().find(|(_, scenario)| is_usual(scenario)).cloned();
        wanted.extend(usual.map(|(pairing, scenario)| (pairing, Scenario { faults: Some(vec![fault]), ..scenario })));
    }
}

fn threads(arguments: &RunArguments) -> usize {
    arguments.jobs.map_or_else(parallel::cores, |jobs| jobs as usize)
}

/// The runs of a campaign, with those of the interrupted one that `--resume` continues.
struct Finished {
    runs: Tally,
    planned: usize,
    took: Duration,
    /// Runs whose files or journal line could not be written.
    unwritten: usize,
    /// Descriptions of failing runs whose files were not kept, by run name.
    findings: BTreeMap<String, String>,
    /// The first failure of simulated programs for each cause. Running it again would take seconds.
    at_hand: Vec<JudgedRun>,
    is_interrupted: bool,
}

/// Runs everything that the directory does not hold yet.
fn run_missing(
    arguments: &RunArguments,
    json: bool,
    begun: Instant,
    request: &Request<'_>,
    of: &CampaignRecord,
    destination: &mut Destination<'_>,
) -> Result<Finished, CliError> {
    let (out, known) = (destination.out, std::mem::take(&mut destination.known));
    let failed_before = known.iter().filter(|record| record.effect() == VerdictWord::Invalid).count();
    let stop_after = request.stop_after.map(|enough| enough.saturating_sub(failed_before));
    let files = &request.regressions.in_force;
    let subjects: Vec<_> =
        request.wanted.iter().map(|(pairing, scenario)| (Accepting::new(pairing, files), scenario)).collect();
    let jobs = match stop_after {
        Some(0) => Vec::new(),
        _ => missing_jobs(arguments, &subjects, request.seeds.clone(), request.shard, &known),
    };
    handle_interrupts(out);
    let campaign = Campaign {
        out,
        threads: threads(arguments),
        verify_determinism: arguments.verify_determinism,
        reduces_failures: out.is_some() && !json,
        stop_after,
        replay: &campaign::replay,
        interrupted: &INTERRUPTED,
    };
    let progress = Progress::new(jobs.len(), json);
    let mut reporter = Reporter::new(progress, destination.journal.as_mut(), json, arguments.verbose);
    let end = request.limit.map(|limit| begun + limit);
    let wanted = known.iter().filter(|run| !run.marks.is_probe).count() + jobs.len();
    // Usually the new runs follow the known ones. If they fill gaps, all are sorted before they are counted.
    let (mut runs, mut unsorted) = match is_followed_by(&known, jobs.first(), of) {
        true => (known.into_iter().collect(), None),
        false => (Tally::default(), Some(known)),
    };
    let mut at_hand: Vec<JudgedRun> = Vec::new();
    let is_over = run_until(end, &campaign, &jobs, |judged, error| {
        reporter.take(&judged, error);

        let is_dear = campaign.reduces_failures && judged.record.has_programs() && !judged.record.is_real();
        let is_new = || at_hand.iter().all(|known| cause(&known.record) != cause(&judged.record));
        if is_dear && judged.record.effect() == VerdictWord::Invalid && at_hand.len() < SHRUNK_CAUSES && is_new() {
            at_hand.push(judged.clone());
        }
        match &mut unsorted {
            Some(unsorted) => unsorted.push(judged.record),
            None => runs.add(judged.record),
        }
    });
    let Reporter { progress, journal, unwritten, findings, .. } = reporter;
    progress.end();
    let took = begun.elapsed();
    if let Some(mut records) = unsorted {
        records.shared_sort_by_key(|record| position(record.seed, &record.run, of));
        if let Some(out) = out.filter(|_| journal.is_some()) {
            write_whole(out, of, &records)?;
        }
        runs = records.into_iter().collect();
    }
    let done = runs.count(|run| !run.marks.is_probe);
    let is_interrupted = INTERRUPTED.load(Ordering::Relaxed) && done < wanted;
    let planned = if is_over { done } else { wanted };
    Ok(Finished { runs, planned, took, unwritten, findings, at_hand, is_interrupted })
}

/// Warns about plans that were made longer than requested, to give the system time to recover before the load ends.
fn note_longer_runs(wanted: &[Selected<'_>]) {
    let is_longer =
        |(pairing, scenario): &&Selected<'_>| pairing.has_open_load() && scenario.stop_ms < OpenLoad::MIN_MS;
    if let Some((pairing, _)) = wanted.iter().find(is_longer) {
        let (name, least) = (&pairing.system().name, OpenLoad::MIN_MS / 1_000);
        warn(format_args!("note: {name} runs for {least}s, since the load must go on after a fault"));
    }
}

/// States each set of regions, with the factor by which it lengthens the timeouts and the run.
fn note_regions(wanted: &[Selected<'_>]) {
    let mut noted = HashSet::new();
    for (pairing, _) in wanted {
        let Some(regions) = pairing.regions().filter(|_| noted.insert(pairing.region_arguments())) else { continue };
        let sizes: Vec<String> = regions.sizes().iter().map(|(name, nodes)| format!("{name}={nodes}")).collect();
        let (rtt, factor) = (regions.longest_rtt_ms(), pairing.timeout_factor());
        if factor > 1 {
            let sizes = sizes.join(",");
            warn(format_args!(
                "note: {sizes} are up to {rtt}ms apart, so timeouts and runs are {factor} times as long"
            ));
        }
    }
}

/// The runs of this shard that have not finished yet. All systems take turns for each seed, so that an interrupted
/// campaign has covered every system.
fn missing_jobs<'a>(
    arguments: &RunArguments,
    wanted: &'a [(Accepting<'a>, &'a Scenario)],
    seeds: Range<u64>,
    shard: (u64, u64),
    known: &[RunRecord],
) -> Vec<Job<'a>> {
    let is_known: HashSet<&str> = known.iter().map(|record| record.run.as_str()).collect();
    let first = seeds.start;
    let mut systems = HashSet::new();
    let firsts: Vec<bool> = wanted.iter().map(|(pairing, _)| systems.insert(&pairing.system().name)).collect();
    seeds
        .filter(|seed| seed % shard.1 == shard.0)
        .flat_map(|seed| {
            wanted.iter().zip(&firsts).map(move |((pairing, scenario), is_first_of_system)| {
                let keep = arguments.keeps(seed == first, *is_first_of_system);
                Job { pairing, scenario, seed, keep, is_probed: seed == first }
            })
        })
        .filter(|job| known.is_empty() || !is_known.contains(&*job.run_name()))
        .collect()
}

/// Runs the jobs, but starts none after `end`. Returns true if the time was over before the last one.
fn run_until(
    end: Option<Instant>,
    campaign: &Campaign<'_>,
    jobs: &[Job<'_>],
    mut finished: impl FnMut(JudgedRun, Option<WriteError>),
) -> bool {
    let enough = AtomicBool::new(false);
    let interrupted = if end.is_some() { &enough } else { campaign.interrupted };
    let mut is_over = false;
    Campaign { interrupted, ..*campaign }.for_each(jobs, |judged, error| {
        is_over |= end.is_some_and(|end| Instant::now() >= end);
        enough.store(is_over || INTERRUPTED.load(Ordering::Relaxed), Ordering::Relaxed);
        finished(judged, error);
    });
    RUNS_ENDED.store(true, Ordering::SeqCst);
    is_over
}

fn print_determinism(runs: &Tally) {
    let differ = runs.count(|run| run.anomalies.first().is_some_and(|anomaly| anomaly.name == "nondeterminism"));
    let verb = if differ == 1 { "differs" } else { "differ" };
    print(format_args!("determinism: {} run twice, {differ} {verb}\n", plural(runs.totals().runs, "plan")));
}

/// Names the faults that a campaign of one mode has left out, because the mode claims nothing under them.
fn exclusions(wanted: &[Selected<'_>]) -> Option<String> {
    let (pairing, first) = wanted.first()?;
    let is_alike = |scenario: &Scenario| (&scenario.system, &scenario.mode) == (&first.system, &first.mode);
    let is_one_mode = wanted.iter().all(|(_, scenario)| is_alike(scenario) && scenario.faults.is_none());
    let excluded = excluded_faults(pairing.system().mode(&first.mode).filter(|_| is_one_mode)?)?;
    Some(format!("No guarantees under these faults: {excluded}"))
}

/// Names the requested faults that no plan of some mode has: it excludes them, and tolerates others of the list.
fn dropped_faults(wanted: &[Selected<'_>]) -> Option<String> {
    let mut dropped = BTreeSet::new();
    for (pairing, scenario) in wanted {
        let mode = pairing.system().mode(&scenario.mode)?;
        dropped.extend(scenario.dropped_kinds(mode).into_iter().map(|kind| kind.name()));
    }

    let names = Vec::from_iter(dropped).join(", ");
    (!names.is_empty()).then(|| format!("Left out where a mode excludes them, unless named alone: {names}"))
}

/// Suggests more seeds after a campaign with the default number of seeds.
fn advice(arguments: &RunArguments, first: u64, records: &[RunRecord]) -> Option<String> {
    let is_default = arguments.seed.is_none() && arguments.seeds.is_none() && arguments.suite.is_none();
    let seeds = records.iter().map(|record| record.seed + 1 - first).max()?;
    let is_defect = arguments.what.defect.is_some();
    (is_default && arguments.at_most.is_none()).then(|| match is_defect {
        true => format!("More: --seeds {seeds}..{}{}", 10 * seeds, exploration(&records[0]).unwrap_or_default()),
        false if seeds == 1 => "1 seed per mode is a smoke test. More: --seeds 0..100".to_owned(),
        false => format!("{seeds} seeds per mode are a smoke test. More: --seeds 0..100"),
    })
}

/// Suggests `explore` for a planted defect, which may need an order of events that few seeds have.
fn exploration(RunRecord { system, mode, defect, .. }: &RunRecord) -> Option<String> {
    let explorer = explorers().into_iter().find(|explorer| explorer.system().name == *system)?;
    let command = format!("{} explore {system}/{mode} --defect {}", program(), defect.as_ref()?);
    explorer.explores(explorer.system().mode(mode)?).then(|| format!(", or every order of a few events: {command}"))
}

/// Stops the campaign at the first interrupt, and the process at the second.
fn handle_interrupts(out: Option<&Path>) {
    let out = out.map(Path::to_owned);
    on_interrupt(move || {
        if INTERRUPTED.swap(true, Ordering::SeqCst) {
            out.as_deref().into_iter().for_each(real::keep_logs_of_open_runs);
            std::process::exit(STATUS_OF_INTERRUPT);
        }
        // Runs that take longer are repeated by `--resume`. The journal holds all finished ones.
        let out = out.clone();
        std::thread::spawn(move || {
            std::thread::sleep(GRACE_PERIOD);
            if !RUNS_ENDED.load(Ordering::SeqCst) {
                warn(if out.is_some() {
                    "interrupted; --resume continues with the remaining runs"
                } else {
                    "interrupted"
                });
                out.as_deref().into_iter().for_each(real::keep_logs_of_open_runs);
                for finding in &*FOUND.lock().unwrap_or_else(PoisonError::into_inner) {
                    print(finding);
                }
                std::process::exit(STATUS_OF_INTERRUPT);
            }
        });
    });
}

/// Identifies the running binary. Hashing all of it takes as long as a run, so only the first block is hashed if it
/// contains the linker's build ID.
fn hash_of_program() -> io::Result<u64> {
    let mut program = File::open(std::env::current_exe()?)?;
    let (mut hasher, mut piece) = (Xxh3::new(), vec![0; 128 << 10]);
    let mut length = program.read(&mut piece)?;
    let is_enough = has_build_id(&piece[..length]);
    while length > 0 {
        hasher.update(&piece[..length]);
        length = if is_enough { 0 } else { program.read(&mut piece)? };
    }
    Ok(hasher.digest())
}

/// True if this is the beginning of an ELF file with the note `NT_GNU_BUILD_ID` in its first page.
fn has_build_id(program: &[u8]) -> bool {
    const TYPE_AND_OWNER: &[u8] = b"\x03\0\0\0GNU\0";
    program.starts_with(b"\x7fELF") && program.windows(8).take(4096).any(|bytes| bytes == TYPE_AND_OWNER)
}

/// The description of the campaign for its journal.
fn record_of(wanted: &[Selected<'_>], seeds: Range<u64>) -> Result<CampaignRecord, CliError> {
    let subject = |(pairing, scenario): &Selected<'_>| Subject {
        runs: pairing.run_name(scenario, "{seed}"),
        command: pairing.command(scenario, "{seed}"),
    };
    Ok(CampaignRecord {
        schema: CAMPAIGN_SCHEMA.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        build: format!("{:016x}", hash_of_program()?),
        has_kept_results: false,
        seeds: [seeds.start, seeds.end],
        open_ended: false,
        subjects: wanted.iter().map(subject).collect(),
        part: None,
    })
}

/// The position that a run would have in an uninterrupted, unsharded campaign.
fn position(seed: u64, run: &str, of: &CampaignRecord) -> (u64, usize) {
    // The runs of probes have no subject, and come last.
    (seed, of.subjects.iter().position(|subject| subject.run(seed) == run).unwrap_or(usize::MAX))
}

/// True if the known runs are in order, and the next job comes after all of them.
fn is_followed_by(known: &[RunRecord], next: Option<&Job<'_>>, of: &CampaignRecord) -> bool {
    let next = next.map(|job| position(job.seed, &job.run_name(), of));
    known.iter().map(|record| position(record.seed, &record.run, of)).chain(next).is_sorted()
}

/// The options that all runs share. Users append them to system, mode and workload.
fn options(wanted: &[Selected<'_>]) -> String {
    let mut all: Vec<String> =
        wanted.iter().map(|(pairing, scenario)| scenario.arguments() + &pairing.arguments()).collect();
    all.dedup();
    if let [options] = &*all { options.clone() } else { " …".to_owned() }
}

/// Number of causes to shrink.
const SHRUNK_CAUSES: usize = 3;

/// Shrinks the first failing run of each cause. A resumed campaign reuses earlier results. In real time, that takes
/// minutes, so it is left to `shakedown shrink`.
fn shrink_failures(
    records: &[RunRecord],
    mut at_hand: Vec<JudgedRun>,
    out: &Path,
    request: &Request<'_>,
    arguments: &RunArguments,
) -> Vec<RunRecord> {
    let threads = threads(arguments);
    let mut causes: Vec<String> = Vec::new();
    let mut smaller = Vec::new();
    for record in records.iter().filter(|record| record.effect() == VerdictWord::Invalid && !record.is_real()) {
        let (cause, Some(folder)) = (cause(record), &record.directory) else { continue };
        if causes.contains(&cause) || causes.len() == SHRUNK_CAUSES || INTERRUPTED.load(Ordering::Relaxed) {
            continue;
        }
        if campaign::harm::is_superseded(record, records) {
            continue;
        }
        causes.push(cause);
        if let Some(known) = arguments.resume.then(|| stored_reduction(record)).flatten() {
            smaller.push(known);
            continue;
        }
        // The files may have been removed since the run.
        let Ok(crate::failure::replay::Found { plan, pairing, .. }) =
            crate::failure::replay::find(Path::new(folder), out, &Programs::default())
        else {
            continue;
        };
        let pairing = Accepting::new(&*pairing, &request.regressions.in_force);
        let failing = at_hand.extract_if(.., |known| known.record.run == record.run).next();
        let Some(failing) = failing.or_else(|| pairing.run(plan).ok()) else { continue };

        let activity = Activity::reducing(&failing.plan_as_run());
        let effort = Effort { interrupted: Some(&INTERRUPTED), ..kept::effort(threads) };
        let shrunk = shrink_and_report(&pairing, failing, effort, &|state| activity.left(state.plan.operations()));
        let Some(mut shrunk) = shrunk else {
            drop(activity);
            warn(format_args!("note: {} was not shrunk, because its failure did not repeat", record.run));
            continue;
        };
        if INTERRUPTED.load(Ordering::Relaxed) && !is_smaller(&shrunk.record) {
            break;
        }
        drop(activity);

        #[cfg(unix)]
        if arguments.keep_data && shrunk.record.has_programs() && !INTERRUPTED.load(Ordering::Relaxed) {
            add_data(&mut shrunk, &request.wanted);
        }
        match shrunk.save(out, &campaign::replay) {
            Ok(reduced) => warn_if_unlinked(directory::link_reduction(Path::new(folder), &reduced)),
            Err(error) => {
                warn(format_args!("error: {} was not saved: {error}", shrunk.record.run));
                shrunk.record.replay.clone_from(&record.replay);
            }
        }
        if arguments.verbose {
            print("shrunk run:");
            print(shrunk.verbose_block(program()));
        }
        smaller.push(shrunk.record);
    }
    smaller
}

/// Packing the nodes' data would slow down each candidate, so only the result runs again under `--keep-data`.
#[cfg(unix)]
fn add_data(shrunk: &mut JudgedRun, wanted: &[Selected<'_>]) {
    let plan = &shrunk.plan;
    let selected = wanted.iter().find(|(pairing, scenario)| {
        scenario.system == plan.system.name
            && scenario.mode == plan.system.mode
            && pairing.workload() == plan.workload.name
    });

    match selected.and_then(|(pairing, _)| pairing.run(plan.clone()).ok()) {
        Some(again) if cause(&again.record) == cause(&shrunk.record) => {
            shrunk.execution.server_files = again.execution.server_files;
        }
        _ => warn(format_args!("note: {} has no data, because its failure did not repeat", shrunk.record.run)),
    }
}

fn is_smaller(reduced: &RunRecord) -> bool {
    let mut sizes = reduced.shrunk.iter().flat_map(|shrunk| [shrunk.operations, shrunk.faults]);
    sizes.any(|[before, after]| after < before)
}
