//! The options of `shakedown run`.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use indexmap::IndexSet;
use shakedown_checkers::file::internal::ITEM;
use shakedown_engine::catalogue::Pairing;
use shakedown_engine::parse_shard;
use shakedown_processes::ComposeName;
use shakedown_results::store::journal::MAX_SEEDS;
use shakedown_simulator::search::programs::THEME_COUNT;

use crate::options::durations::probe_budget;
use crate::options::list::unknown;
use crate::options::selection::{ScenarioArguments, Selected, is_default_suite, split_name};
use crate::options::{real, seeds};
use crate::output::CliError;
use crate::output::help::HelpLayout;

#[derive(Args)]
#[command(
    brief("system", "raft-kv, raft-kv/log, etcd … Without one, the default suite"),
    brief("system_file", "A compose.yaml, or a file of `shakedown new`"),
    brief("command", "The tests of a Compose file"),
    brief("simulate", "Run programs in simulated time"),
    brief("workload", "The operations of the clients"),
    brief("faults", "Such as partition,kill"),
    brief("defect", "Plant a defect in a built-in system"),
    brief("seeds", "The seeds to run"),
    brief("at_most", "Stop after this time: 10m"),
    brief("out", "Where reports go"),
    section("System", &["mode", "claim", "nodes", "regions", "rtt", "network"]),
    section("Load and faults", &["clients", "operations", "time", "rollout", "heal_all"]),
    section("Campaign", &["seed", "seed_offset", "suite", "stop_after", "jobs", "shard", "resume"]),
    section("Further checks", &["probes", "regressions", "against", "require_reach", "verify_determinism"]),
    section("Output", &["keep", "keep_data", "verbose"]),
    index_of_aliases()
)]
pub(crate) struct RunArguments {
    #[command(flatten)]
    pub(crate) what: ScenarioArguments,
    /// Run a single seed
    #[arg(long, conflicts_with = "seeds", value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Run the first N seeds, or those from A up to but not including B [default: 12; in the default suite and for real processes 4, or 5 if
    /// they are simulated; with --defect 200]
    #[arg(long, visible_alias = "test-count", value_name = "N|A..B")]
    pub(crate) seeds: Option<String>,
    /// Add N to every seed, for example to give each night new ones
    #[arg(long, default_value_t = 0, value_name = "N")]
    seed_offset: u64,
    /// Directory of the kept failures, which run first [default: shakedown-regressions]
    #[arg(long, value_name = "DIR")]
    pub(crate) regressions: Option<PathBuf>,
    /// Read the runs from a suite file: see `docs/reference/file-formats.md`
    #[arg(long, value_name = "FILE", conflicts_with_all = ["system", "system_file", "claim", "mode", "workload", "faults", "nodes", "regions", "rtt", "network", "clients", "operations", "time", "rollout", "heal_all", "defect"])]
    pub(crate) suite: Option<PathBuf>,
    /// Continue an interrupted campaign in the same directory, or begin a new one; the time of --for starts over
    #[arg(long)]
    pub(crate) resume: bool,
    /// Report the changes since an earlier campaign: its directory, or a summary.json
    #[arg(long, value_name = "PATH")]
    pub(crate) against: Option<PathBuf>,
    /// Wall-clock limit: 10m, 8h. Without seeds, run as many as fit
    #[arg(long = "for", value_name = "D")]
    pub(crate) at_most: Option<String>,
    /// Run only shard K of N of the seeds, to spread a campaign over N machines: 2/8
    #[arg(long, value_name = "K/N")]
    pub(crate) shard: Option<String>,
    /// Coverage points that some run must reach, comma-separated: see `shakedown list marks`. If one is never reached,
    /// the exit status is 3
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    pub(crate) require_reach: Vec<String>,
    /// Number of parallel runs [default: the number of cores]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(crate) jobs: Option<u32>,
    /// Directory for the runs
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    pub(crate) out: PathBuf,
    /// The runs to save: failing runs and the first of each kind, all, or none [default: failing, and the examples
    /// that the campaign's report links to]
    #[arg(long, value_enum)]
    pub(crate) keep: Option<Keep>,
    /// For real processes: run them in simulated time, so that a seed repeats [default: `simulate` of the system file]
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL")]
    pub(crate) simulate: Option<bool>,
    /// For simulated tests: the CPU time for the probes of their data, as the simulation estimates it. 0 turns them off
    /// [default: 60s]
    #[arg(long, value_name = "D", value_parser = probe_budget)]
    pub(crate) probes: Option<Duration>,
    /// For real processes: pack the data directories of the nodes into each saved run
    #[arg(long)]
    pub(crate) keep_data: bool,
    /// Stop after N failing runs [default: 3 with --defect]
    ///
    /// If they break only lemmas of a built-in system, up to 20 more runs look for harm to clients.
    #[arg(long, value_name = "N")]
    pub(crate) stop_after: Option<usize>,
    /// Run each plan twice and compare the results
    #[arg(long)]
    pub(crate) verify_determinism: bool,
    /// Print each failure as it is found, with its steps, and a table of all modes
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// The command that tests the services of a Compose file, after `--`: pytest tests/integration. To prepare
    /// the data before it: ./migrate --then pytest
    #[arg(last = true, conflicts_with = "suite")]
    command: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Keep {
    Failing,
    All,
    None,
}

impl RunArguments {
    /// Makes the command a part of the name of its Compose file.
    pub(crate) fn with_command(mut self) -> Result<RunArguments, CliError> {
        let command = std::mem::take(&mut self.command);
        if command.is_empty() {
            return Ok(self);
        }

        let ScenarioArguments { system, system_file, .. } = &mut self.what;
        if let Some(typed) = system_file.as_mut().or(system.as_mut())
            && let Some(mut name) = ComposeName::parse(typed)
        {
            name.command.extend(command);
            *typed = name.to_string();
            return Ok(self);
        }

        match &command[..] {
            // As anywhere, `--` may also precede the name of a system.
            [name] if system.is_none() && (system_file.is_some() || is_system(name)) => *system = Some(name.clone()),
            _ => return Err(lacks_services(command)),
        }
        Ok(self)
    }

    /// The seeds of a campaign that runs each of `wanted`.
    pub(crate) fn seeds(&self, of_suite: Option<&str>, wanted: &[Selected<'_>]) -> Result<Range<u64>, CliError> {
        let Range { start, end } = self.seeds_without_offset(of_suite, wanted)?;
        let offset = self.seed_offset;
        let end =
            end.checked_add(offset).ok_or_else(|| CliError(format!("--seed-offset {offset}: a seed has 64 bits")))?;
        Ok(start + offset..end)
    }

    fn seeds_without_offset(&self, of_suite: Option<&str>, wanted: &[Selected<'_>]) -> Result<Range<u64>, CliError> {
        match (self.seed, self.seeds.as_deref().or(of_suite)) {
            (Some(seed), _) => Ok(seed..seed.saturating_add(1)),
            (None, Some(text)) => seeds::range(text),
            // More seeds than fit into any time limit.
            (None, None) if self.at_most.is_some() => Ok(0..MAX_SEEDS / wanted.len().max(1) as u64),
            (None, None) if self.what.defect.is_some() => Ok(0..200),
            (None, None) if self.what.origin().is_some() && wanted.iter().any(|(pairing, _)| pairing.repeats()) => {
                Ok(0..THEME_COUNT as u64)
            }
            (None, None) if self.is_default_suite() || self.what.origin().is_some() => Ok(0..4),
            (None, None) => Ok(0..12),
        }
    }

    /// True if nothing says how long the campaign is.
    pub(crate) fn has_usual_seeds(&self) -> bool {
        self.suite.is_none() && self.seed.is_none() && self.seeds.is_none() && self.at_most.is_none()
    }

    pub(crate) fn is_default_suite(&self) -> bool {
        self.suite.is_none() && is_default_suite(&self.what)
    }

    /// True if each allowed anomaly gets its page. In a smaller campaign, these pages would take most of the time.
    pub(crate) fn makes_examples(&self) -> bool {
        self.is_default_suite() && self.seed.is_none() && self.seeds.is_none() && self.shard.is_none()
    }

    /// False for a campaign of somebody who has gone beyond the first steps.
    pub(crate) fn is_trying_out(&self) -> bool {
        let is_scripted = self.suite.is_some() || self.shard.is_some() || self.resume || self.verbose;
        !is_scripted && self.what.origin().is_none() && self.what.defect.is_none()
    }

    /// True if a passing run is kept. `is_first_seed` and `is_first_of_system` give its place in the campaign.
    pub(crate) fn keeps(&self, is_first_seed: bool, is_first_of_system: bool) -> bool {
        match self.keep {
            Some(Keep::All) => true,
            Some(Keep::None) => false,
            None if self.is_default_suite() => is_first_seed && is_first_of_system,
            Some(Keep::Failing) | None => is_first_seed,
        }
    }

    /// The shard of this process: its remainder modulo the number of shards, and that number.
    pub(crate) fn shard(&self) -> Result<(u64, u64), CliError> {
        let Some(text) = &self.shard else { return Ok((0, 1)) };
        parse_shard(text).map_err(|expected| CliError(format!("--shard {text:?}: {expected}")))
    }

    /// Checks that some selected system has each required mark. The marks of a real system are its `sometimes` rules.
    pub(crate) fn required_marks(&self, wanted: &[Selected<'_>]) -> Result<Vec<String>, CliError> {
        let modes = wanted.iter().flat_map(|(pairing, _)| &pairing.system().modes);
        let mut known: Vec<&str> = modes.flat_map(|mode| mode.properties.marks).map(|(mark, _)| *mark).collect();
        known.sort_unstable();
        known.dedup();
        // The assertions of simulated programs are known only once they run.
        let knows_all = !wanted.iter().any(|(pairing, _)| pairing.is_real() && pairing.repeats());
        if knows_all && let Some(mark) = self.require_reach.iter().find(|mark| !known.contains(&mark.as_str())) {
            return Err(unknown("mark", mark, &known));
        }

        let mut required = self.require_reach.clone();
        let real = wanted.iter().filter(|(pairing, _)| pairing.is_real());
        required.extend(
            real.flat_map(|(pairing, _)| pairing.system().modes[0].properties.marks)
                .map(|(goal, _)| (*goal).to_owned()),
        );
        Ok(IndexSet::<String>::from_iter(required).into_iter().collect())
    }
}

fn is_system(name: &str) -> bool {
    let is_built_in = crate::built_in::pairings().iter().any(|pairing| pairing.system().name == split_name(name).0);
    is_built_in || real::origin(name, &[]).is_some()
}

fn lacks_services(command: Vec<String>) -> CliError {
    let file = ComposeName::usual_file().unwrap_or_else(|| "compose.yaml".to_owned());
    CliError(format!(
        "a command after `--` tests the services of a Compose file. Servers that the tests start themselves do not become \
         nodes:{ITEM}with services, run {}{ITEM}otherwise, describe the servers in a system file with [tests], as \
         `new --tests` shows",
        ComposeName { file, command }.options()
    ))
}
