//! [`Test`]: runs your own system under drawn faults, from an ordinary test function.

mod claims;
mod execution;
mod progress;
mod seeds;

use std::cell::Cell;
use std::env;
use std::fmt;
use std::ops::Range;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::{Claim, Level};
use shakedown_results::{Place, RunRecord, plural};
use shakedown_system::{FaultName, System, SystemInfo};
use shakedown_workloads::{Check, Invoke, OpenLoad, Workload};

use crate::catalogue::{Deployed, Pairing, pair_with};
use crate::judge::judged_claims;
use crate::plan::{FaultKind, PlanError, Regions, invalid_at, offered, refusal};
use crate::scenario::{Rollout, Scenario};
use crate::simulation::machine::Schedules;
use crate::stand_ins::{StandIn, Surrounded};

pub use claims::{ClaimFor, Recovers};
use execution::{CALL, ErasedTest, REPLAY, folder_of, name_of_the_test, target, test_failure};
pub use seeds::parse_shard;

/// A test of a system. The defaults are three nodes, five clients, six simulated seconds and seeds 0 to 39.
///
/// [`test()`] creates it. The front page of the crate `shakedown` has a complete example.
#[must_use = "a test does nothing until it is run"]
#[derive(Clone)]
pub struct Test<S, W> {
    system: S,
    workload: W,
    claims: Vec<Claim>,
    seeds: Range<u64>,
    nodes: Option<u32>,
    regions: Option<Regions>,
    clients: u32,
    operations: Option<usize>,
    time: Duration,
    /// The time that the claims need, if that is longer.
    least_time: Duration,
    faults: Option<Vec<String>>,
    heal_all: bool,
    verify_determinism: bool,
    schedules: Schedules,
    versions: Option<Vec<S>>,
    rollout: Option<Rollout>,
    stand_ins: Vec<Arc<dyn StandIn>>,
    out: Option<PathBuf>,
    limit: Option<Duration>,
}

/// Returns a test of a system with the default settings. Choose its operations with [`Test::workload`].
pub fn test<S: System + Send + Sync>(system: S) -> Test<S, ()> {
    Test {
        system,
        workload: (),
        claims: Vec::new(),
        seeds: 0..40,
        nodes: None,
        regions: None,
        clients: 5,
        operations: None,
        time: Duration::from_secs(6),
        least_time: Duration::ZERO,
        faults: None,
        heal_all: false,
        verify_determinism: false,
        schedules: Schedules::Fair,
        versions: None,
        rollout: None,
        stand_ins: Vec::new(),
        out: None,
        limit: None,
    }
}

impl<S> Test<S, ()> {
    /// Sets the operations that clients invoke.
    pub fn workload<W: Workload>(self, workload: W) -> Test<S, W> {
        let Test { system, workload: (), claims, seeds, nodes, clients, operations, time, faults, limit, .. } = self;
        let Test { least_time, heal_all, verify_determinism, schedules, versions, rollout, stand_ins, out, .. } = self;
        Test {
            system,
            workload,
            claims,
            seeds,
            nodes,
            regions: self.regions,
            clients,
            operations,
            time,
            least_time,
            faults,
            heal_all,
            verify_determinism,
            schedules,
            versions,
            rollout,
            stand_ins,
            out,
            limit,
        }
    }
}

impl<S, W> Test<S, W> {
    /// Adds a guarantee to verify: a consistency level, or a rule that the workload checks. Without any claim, a test
    /// fails only on a panic, a broken invariant, or a cluster that does not recover. A claim with settings, such as
    /// [`Recovers`], comes after its workload.
    pub fn claim(mut self, claim: impl ClaimFor<W>) -> Test<S, W> {
        self.least_time = self.least_time.max(claim.least_time());
        let (workload, claim) = claim.with(self.workload);
        self.claims.push(claim);
        Test { workload, ..self }
    }

    /// Sets the seeds. Each seed draws one plan.
    pub fn seeds(self, seeds: Range<u64>) -> Test<S, W> {
        Test { seeds, ..self }
    }

    /// Sets the number of nodes.
    pub fn nodes(self, nodes: u32) -> Test<S, W> {
        Test { nodes: Some(nodes), ..self }
    }

    /// Places the nodes in regions, which also sets their number. Clients are spread over the regions round-robin, and
    /// [`Client::home`](shakedown_system::Client::home) is the nearest node. Stand-ins run in the first region.
    ///
    /// The timeouts of the service are under test, so they do not grow with the round trips.
    pub fn regions(self, regions: Regions) -> Test<S, W> {
        Test { regions: Some(regions), ..self }
    }

    /// Sets the number of clients.
    pub fn clients(self, clients: u32) -> Test<S, W> {
        Test { clients, ..self }
    }

    /// Sets the number of operations for each client. By default, clients invoke operations until the time is over.
    pub fn operations(self, operations: usize) -> Test<S, W> {
        Test { operations: Some(operations), ..self }
    }

    /// Sets the simulated time during which clients invoke operations and faults occur.
    pub fn time(self, time: Duration) -> Test<S, W> {
        Test { time, ..self }
    }

    /// Restricts the faults to these kinds, named as in `shakedown list faults`. The default is every kind that the
    /// system supports; an empty list injects none.
    pub fn faults(self, faults: &[&str]) -> Test<S, W> {
        Test { faults: Some(faults.iter().map(|name| (*name).to_owned()).collect()), ..self }
    }

    /// Like [`Test::faults`], with names that the compiler checks: `.inject([FaultName::Partition, FaultName::Kill])`.
    pub fn inject(self, faults: impl IntoIterator<Item = FaultName>) -> Test<S, W> {
        self.faults(&faults.into_iter().map(FaultName::name).collect::<Vec<_>>())
    }

    /// Heals all nodes at the end of each run. By default, some seeds heal only as many nodes as the system needs to
    /// recover.
    pub fn heal_all(self) -> Test<S, W> {
        Test { heal_all: true, ..self }
    }

    /// Sets how the tasks of a node take turns. Random schedules find races between tasks, and repeat.
    pub fn schedules(self, schedules: Schedules) -> Test<S, W> {
        Test { schedules, ..self }
    }

    /// Sets the versions of the service, the oldest first. All nodes start with the first one. Each seed upgrades them to
    /// the next one by another strategy, and often rolls some of them back, on the same files and while other faults occur.
    /// The system that was passed to [`test()`] provides the clients.
    ///
    /// For two releases of a crate, add both as dependencies: `old = { package = "store", version = "1" }`. Let your type
    /// choose between them, and pass a value for each.
    pub fn versions(self, versions: impl IntoIterator<Item = S>) -> Test<S, W> {
        Test { versions: Some(versions.into_iter().collect()), ..self }
    }

    /// Upgrades the nodes by this strategy in each seed. By default, each seed takes another one. The nodes need two
    /// [`versions`](Test::versions). [`Rollout::BlueGreen`] and [`Rollout::Flag`] also need
    /// [operator commands](System::operate) of the service.
    pub fn rollout(self, rollout: Rollout) -> Test<S, W> {
        Test { rollout: Some(rollout), ..self }
    }

    /// Adds a service on which the tested one depends, such as the `ObjectStore` of `shakedown::stand_ins`. The tested
    /// service reaches it by its name.
    pub fn with(mut self, stand_in: impl StandIn) -> Test<S, W> {
        self.stand_ins.push(Arc::new(stand_in));
        self
    }

    /// Runs each plan twice, and the first one in another process too. A service that is not deterministic fails, and
    /// the message names the first event that differs.
    pub fn verify_determinism(self) -> Test<S, W> {
        Test { verify_determinism: true, ..self }
    }

    /// Starts no further seed after this wall-clock time. The summary counts the seeds that ran. At least one always does.
    pub fn time_limit(self, limit: Duration) -> Test<S, W> {
        Test { limit: Some(limit), ..self }
    }

    /// Sets the directory for the first failing run. The default is below `target/shakedown`.
    pub fn out(self, out: impl Into<PathBuf>) -> Test<S, W> {
        Test { out: Some(out.into()), ..self }
    }
}

/// The result of a test that passed.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary {
    /// All runs, ordered by seed.
    pub runs: Vec<RunRecord>,
    /// The wall-clock time of all runs.
    pub took: Duration,
}

/// The report of a failed test, as printed.
#[derive(Clone, PartialEq, Eq)]
pub struct TestFailure(String);

impl fmt::Display for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// `unwrap` prints this, so it is the readable report.
impl fmt::Debug for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for TestFailure {}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(first) = self.runs.first() else { return f.write_str("no runs") };
        let count = |of: fn(&RunRecord) -> usize| self.runs.iter().map(of).sum::<usize>();
        let claims: Vec<&str> = first.claims.iter().map(|claim| claim.claim.as_str()).collect();
        let claims = if claims.is_empty() { "no claims".to_owned() } else { claims.join(", ") };
        write!(
            f,
            "{}: {} passed ({claims}), {} ({} ok), {} of {} took effect, {:.1} s",
            first.system,
            plural(self.runs.len(), "run"),
            plural(count(|run| run.operations.ok + run.operations.fail + run.operations.info), "operation"),
            count(|run| run.operations.ok),
            count(|run| run.applied_faults.iter().filter(|fault| fault.was_felt()).count()),
            plural(count(|run| run.faults), "fault"),
            self.took.as_secs_f64(),
        )?;
        let is_idle = |claim: &&str| self.runs.iter().all(|run| run.unexercised().any(|idle| idle == *claim));
        for claim in first.unexercised().filter(is_idle) {
            write!(f, "\n  never exercised: {claim}")?;
        }
        for mark in first.reach.keys().filter(|mark| self.runs.iter().all(|run| run.reach.get(*mark) == Some(&0))) {
            write!(f, "\n  never reached: {mark}")?;
        }
        Ok(())
    }
}

impl<S, W> Test<S, W>
where
    S: System + Send + Sync,
    W: Workload,
    S::Client: Invoke<W>,
{
    /// Runs the test and prints a summary. With `SHAKEDOWN_SEEDS=1000`, it runs that many seeds, from its first one on;
    /// with `SHAKEDOWN_SHARD=2/4`, the second of four parts of them.
    ///
    /// # Panics
    /// At the first seed that breaks a claim. The message explains the violation and says how to replay it.
    /// Also panics if the settings are invalid.
    #[track_caller]
    #[expect(clippy::print_stdout, reason = "the output of a test is its own")]
    pub fn run(self) {
        let checked = match seeds::asked_for(self.seeds.clone()) {
            Ok(seeds) if seeds.is_empty() && !self.seeds.is_empty() => {
                return println!("no seeds in this part");
            }
            Ok(seeds) => Test { seeds, ..self }.check(),
            Err(problem) => Err(TestFailure(problem)),
        };
        match checked {
            Ok(summary) => println!("{summary}"),
            // `unwrap` would put a prefix before the report.
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Runs the test and returns the result instead of panicking.
    ///
    /// # Errors
    /// At the first seed that breaks a claim, or if the settings are invalid.
    #[track_caller]
    pub fn check(self) -> Result<Summary, TestFailure> {
        let asked = Location::caller();
        let faults = self.faults.as_deref().map(known_kinds).transpose().map_err(test_failure)?;
        self.validate_workload().map_err(test_failure)?;
        let rollout = self.validate_versions().map_err(test_failure)?;
        let nodes = number_of_nodes(self.nodes, self.regions.as_ref()).map_err(test_failure)?;
        let Test { system, workload, claims, seeds, clients, operations, .. } = self;
        let time = self.time.max(self.least_time);
        let system = Surrounded { system, versions: self.versions.unwrap_or_default(), stand_ins: self.stand_ins };
        let pairing = pair_with(system, &claims, workload, self.schedules);
        let pairing = Deployed::new(&*pairing, self.regions);
        validate_for(pairing.system(), faults.as_deref().unwrap_or_default(), rollout).map_err(test_failure)?;
        if seeds.is_empty() {
            return Err(test_failure(invalid_at("seeds", format!("the range {seeds:?} is empty"))));
        }
        let scenario = Scenario {
            nodes: Some(nodes),
            clients,
            operations,
            stop_ms: time.as_millis() as u64,
            faults,
            heal_all: self.heal_all,
            place: Some(Place { file: asked.file().to_owned(), line: asked.line() }),
            ..Scenario::new(&pairing.system().name, "only")
        }
        .with_rollout(rollout);
        let name = name_of_the_test();
        let out = self.out.unwrap_or_else(|| target().join("shakedown").join(folder_of(&name)));
        let call = CALLS.replace(CALLS.get() + 1) + 1;
        let test = ErasedTest { pairing: &pairing, scenario, out, name, call };
        let wanted = env::var(CALL).ok().and_then(|call| call.parse().ok()).unwrap_or(1);
        if let Some(path) = env::var_os(REPLAY).filter(|_| call == wanted) {
            return test.replay(Path::new(&path));
        }
        if self.verify_determinism {
            test.diagnose(seeds.start)?;
        }
        test.seeds(seeds, self.verify_determinism, self.limit)
    }

    /// Checks that the workload can judge the claims, and that a simulation can carry its load.
    fn validate_workload(&self) -> Result<(), PlanError> {
        let inside: Vec<Claim> = self.system.invariants().iter().filter_map(|invariant| invariant.claim()).collect();
        let checks = self.workload.checks();
        let judged = judged_claims(&self.claims, &checks, &inside);
        if let Some(unjudged) = self.claims.iter().find(|claim| !judged.contains(claim)) {
            return Err(invalid_at("claim", cannot_judge(self.workload.name(), *unjudged, &checks)));
        }
        match self.workload.open_load() {
            Some(OpenLoad { rate }) if !(1..=OpenLoad::MAX_RATE).contains(&rate) => {
                let most = OpenLoad::MAX_RATE;
                let problem = format!("the rate is {rate}, but a simulation carries 1 to {most} requests per second");
                Err(invalid_at("workload", problem))
            }
            _ => Ok(()),
        }
    }

    /// Returns the strategy for changing the version, if there are two.
    fn validate_versions(&self) -> Result<Option<Rollout>, PlanError> {
        match (self.versions.as_ref().map(Vec::len), self.rollout) {
            (None, None) => Ok(None),
            (None, Some(_)) => {
                let problem = "the nodes have one version; add .versions([old, new])".to_owned();
                Err(invalid_at("rollout", problem))
            }
            (Some(2), rollout) => Ok(Some(rollout.unwrap_or(Rollout::Any))),
            (Some(found), _) => {
                let problem = format!("expected two, the old one and the new one, but found {found}");
                Err(invalid_at("versions", problem))
            }
        }
    }
}

/// Checks the regions, and that they agree with the number of nodes.
fn number_of_nodes(nodes: Option<u32>, regions: Option<&Regions>) -> Result<u32, PlanError> {
    regions.map_or(Ok(()), Regions::check).map_err(|problem| invalid_at("regions", problem.to_string()))?;
    match (nodes, regions.map(|regions| regions.nodes() as u32)) {
        (Some(nodes), Some(placed)) if nodes != placed => {
            Err(invalid_at("nodes", format!("found {nodes}, but the regions have {placed}; remove .nodes({nodes})")))
        }
        (Some(0), None) => Err(invalid_at("nodes", "expected at least one".to_owned())),
        (nodes, placed) => Ok(nodes.or(placed).unwrap_or(3)),
    }
}

fn known_kinds(names: &[String]) -> Result<Vec<&'static str>, PlanError> {
    let known: Vec<&'static str> = FaultKind::ALL.iter().map(|(name, _)| *name).collect();
    let kind = |name: &String| {
        let unknown = || invalid_at("faults", format!("there is no fault {name:?}; {}", offered(name, &known)));
        known.iter().copied().find(|known| known == name).ok_or_else(unknown)
    };
    names.iter().map(kind).collect()
}

/// Checks that the system supports the faults and the strategy for changing its version.
fn validate_for(system: &SystemInfo, faults: &[&str], rollout: Option<Rollout>) -> Result<(), PlanError> {
    let mode = &system.modes[0];
    if let Some(problem) = faults.iter().find_map(|kind| refusal(kind, system, mode)) {
        return Err(invalid_at("faults", problem));
    }
    match rollout.and_then(|rollout| rollout.refusal(&system.name, mode)) {
        Some(problem) => {
            let problem = format!("{problem}; implement `System::operate`, and name it in `Properties::operator`");
            Err(invalid_at("rollout", problem))
        }
        None => Ok(()),
    }
}

/// Names a claim that nothing in the test can judge, and those that the workload does judge.
fn cannot_judge(workload: &str, claim: Claim, checks: &[Check]) -> String {
    let judges = |claim: &Claim| judged_claims(&[*claim], checks, &[]).contains(claim);
    let levels = Level::ALL.iter().map(|level| Claim::Level(*level)).filter(judges);
    let rules = checks.iter().filter_map(|check| match check {
        Check::Claim { claim: rule @ Claim::Rule(_), .. } => Some(*rule),
        _ => None,
    });
    let known: Vec<&str> = levels.chain(rules).map(|claim| claim.name()).collect();
    format!("the workload `{workload}` can't judge `{}`; it judges {}", claim.name(), known.join(", "))
}

thread_local! {
    /// Number of tests that the current test function has started.
    static CALLS: Cell<u32> = const { Cell::new(0) };
}
