//! [`Test`]: runs your own system under drawn faults, from an ordinary test function.

mod aims;
mod best_plan;
mod claims;
mod execution;
mod failure;
mod plans;
mod program;
mod progress;
mod regressions;
mod replay;
mod seeds;
mod service;
mod summary;
mod unserved;
mod validation;

use std::cell::Cell;
use std::env;
use std::io::{self, Write};
use std::ops::Range;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::Claim;
use shakedown_results::Place;
use shakedown_simulator::plan::{Regions, invalid_at};
use shakedown_simulator::search::{Rollout, Scenario};
use shakedown_simulator::simulation::host::machine::Schedules;
use shakedown_simulator::stand_ins::{Servers, StandIn, Surrounded};
use shakedown_system::{FaultName, System};
use shakedown_workloads::{Invoke, Workload};

use crate::catalogue::{Conditions, Deployed, MISSING_FLAG, Pairing, pair_with};
use crate::failure::kept::Accepting;

pub use claims::{ClaimFor, Recovers};
use execution::{CALL, ErasedTest, KEEP, REPLAY};
pub use failure::{FailureKind, TestFailure};
use plans::Plans;
use program::{folder_of, name_of_the_test, target};
use regressions::Regressions;
pub use seeds::parse_shard;
use service::Service;
pub use summary::Summary;
use validation::{known_kinds, number_of_nodes, validate_for};

/// A test of a system. The defaults are three nodes, five clients, six simulated seconds and seeds 0 to 39.
///
/// [`test()`] creates it from a [`System`]. Give it a [`workload`](Test::workload) and a [`claim`](Test::claim), and
/// [`run`](Test::run) it. This one finds that a store does not replicate. The examples of the methods use the same store.
///
/// ```
/// # mod context { include!("test/example_context.rs"); }
/// # use context::shakedown;
#[doc = include_str!("test/example.rs")]
/// # let out = tempfile::tempdir().unwrap();
///
/// let test = shakedown::test(Store).nodes(2).workload(Kv::default()).claim(Linearizable);
/// # let test = test.out(out.path());
/// let failure = test.faults(&["partition"]).check().expect_err("the nodes do not replicate");
/// assert!(failure.to_string().contains("linearizable is broken"));
/// ```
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
    service: Service,
    /// True for a shard with fewer seeds than the test names. Another shard may reach what this one misses.
    is_small_shard: bool,
    /// True if another shard has the first seed, and runs the kept failures.
    is_later_shard: bool,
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
        service: Service::default(),
        is_small_shard: false,
        is_later_shard: false,
    }
}

impl<S> Test<S, ()> {
    /// Sets the operations that clients invoke.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// # let test = shakedown::test(Store).out(out.path()).time(Duration::from_secs(2)).seeds(0..3).nodes(1).faults(&[]);
    /// // Reads, writes and compare-and-sets of a few keys.
    /// test.workload(Kv::default()).claim(Linearizable).run();
    /// ```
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
            service: self.service,
            is_small_shard: false,
            is_later_shard: false,
        }
    }
}

impl<S, W> Test<S, W> {
    /// Adds a guarantee to verify: a consistency level, or a rule that the workload checks. The rules of
    /// [`Operations`](shakedown_workloads::Operations) need no claim. Without either, a test
    /// fails only on a panic, a broken invariant, or a cluster that does not recover. A claim with settings, such as
    /// [`Recovers`], comes after its workload.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// # let test = shakedown::test(Store).out(out.path()).time(Duration::from_secs(2)).seeds(0..3).nodes(1).faults(&[]).workload(Kv::default());
    /// let summary = test.claim(Linearizable).check()?;
    /// assert_eq!(summary.runs[0].claims[0].claim, "linearizable");
    /// # Ok::<(), shakedown::TestFailure>(())
    /// ```
    pub fn claim(mut self, claim: impl ClaimFor<W>) -> Test<S, W> {
        self.least_time = self.least_time.max(claim.least_time());
        let (workload, claim) = claim.with(self.workload);
        self.claims.push(claim);
        Test { workload, ..self }
    }

    /// Sets the seeds. Each seed draws one plan.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// # let test = shakedown::test(Store).out(out.path()).time(Duration::from_secs(2)).seeds(0..3).nodes(1).faults(&[]).workload(Kv::default()).claim(Linearizable);
    /// let summary = test.seeds(10..12).check()?;
    /// assert_eq!(summary.runs.len(), 2);
    /// # Ok::<(), shakedown::TestFailure>(())
    /// ```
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

    /// Sets the number of clients. With five or ten, some plans use fewer, unless [`Test::operations`] is set.
    pub fn clients(self, clients: u32) -> Test<S, W> {
        Test { clients, ..self }
    }

    /// Sets the number of operations for each client. By default, clients invoke operations until the time is over.
    pub fn operations(self, operations: usize) -> Test<S, W> {
        Test { operations: Some(operations), ..self }
    }

    /// Sets the simulated time during which clients invoke operations and faults occur. Long outages are added to it, and
    /// the seeds that split a replicated service take three times as long.
    pub fn time(self, time: Duration) -> Test<S, W> {
        Test { time, ..self }
    }

    /// Restricts the faults to these kinds, named as in `shakedown list faults`. The default is every kind that the
    /// system supports and that can affect it. An empty list injects none, but tasks still race.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// # let test = shakedown::test(Store).out(out.path()).time(Duration::from_secs(2)).seeds(0..3).nodes(1).faults(&[]).workload(Kv::default()).claim(Linearizable);
    /// // A single node stays correct under lost messages and pauses.
    /// test.nodes(1).faults(&["loss", "pause"]).run();
    /// ```
    pub fn faults(self, faults: &[&str]) -> Test<S, W> {
        Test { faults: Some(faults.iter().map(|name| (*name).to_owned()).collect()), ..self }
    }

    /// Like [`Test::faults`], with names that the compiler checks: `.inject([FaultName::Partition, FaultName::Kill])`.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// # let test = shakedown::test(Store).out(out.path()).time(Duration::from_secs(2)).seeds(0..3).nodes(1).faults(&[]).workload(Kv::default()).claim(Linearizable);
    /// let failure = test.inject([FaultName::Kill]).check().expect_err("the values are only in memory");
    /// assert_eq!(failure.kind(), shakedown::FailureKind::Bug);
    /// ```
    pub fn inject(self, faults: impl IntoIterator<Item = FaultName>) -> Test<S, W> {
        self.faults(&faults.into_iter().map(FaultName::name).collect::<Vec<_>>())
    }

    /// Heals all nodes at the end of each run. By default, some seeds heal only as many nodes as the system needs to
    /// recover.
    pub fn heal_all(self) -> Test<S, W> {
        Test { heal_all: true, ..self }
    }

    /// Sets how the tasks of a node take turns.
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

    /// Adds a service on which the tested one depends, such as `Postgres` or `ObjectStore` of `shakedown::stand_ins`. The tested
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

impl<S, W> Test<S, W>
where
    S: System + Send + Sync,
    W: Workload,
    S::Client: Invoke<W>,
{
    /// Runs the test's kept failures in `shakedown-regressions` and then its seeds, and prints a summary. With
    /// `SHAKEDOWN_SEEDS=1000`, it runs that many seeds, from its first one on; with `SHAKEDOWN_SEEDS=500..600`, these;
    /// with `SHAKEDOWN_SHARD=2/4`, the second of four parts of them.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// shakedown::test(Store)
    ///     .nodes(1)
    ///     .workload(Kv::default())
    ///     .claim(Linearizable)
    ///     .faults(&["pause"])
    ///     .seeds(0..3)
    /// #   .out(out.path())
    ///     .run();
    /// ```
    ///
    /// # Panics
    /// At the first seed that breaks a claim. The message explains the violation and says how to replay it.
    /// Also panics if the settings are invalid.
    #[track_caller]
    #[expect(clippy::print_stdout, reason = "the output of a test is its own")]
    pub fn run(self) {
        let checked = match seeds::asked_for(self.seeds.clone()) {
            Ok(seeds) if seeds.is_empty() && !self.seeds.is_empty() => {
                CALLS.set(CALLS.get() + 1);
                return println!("no seeds in this shard");
            }
            Ok(seeds) => {
                let is_small_shard =
                    seeds::is_shard() && seeds.end - seeds.start < self.seeds.end.saturating_sub(self.seeds.start);
                let is_later_shard = seeds::of_all_shards(self.seeds.clone()).is_ok_and(|all| all.start < seeds.start);
                Test { seeds, is_small_shard, is_later_shard, ..self }.check()
            }
            Err(problem) => Err(TestFailure::setup(problem)),
        };
        match checked {
            Ok(summary) if !summary.needs_attention() => println!("{summary}"),
            // `cargo test` hides what a passing test prints with the macros.
            Ok(summary) => _ = writeln!(io::stderr(), "{}: {summary}", name_of_the_test()),
            // `unwrap` would put a prefix before the report.
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Runs the test and returns the result instead of panicking.
    ///
    /// ```
    /// # mod context { include!("test/example_context.rs"); }
    /// # use context::{Store, shakedown, shakedown::prelude::*};
    /// # let out = tempfile::tempdir().unwrap();
    /// use shakedown::FailureKind;
    ///
    /// let test = || shakedown::test(Store).nodes(2).workload(Kv::default()).claim(Linearizable);
    /// # let test = || test().out(out.path());
    ///
    /// let found = test().faults(&["partition"]).check().unwrap_err();
    /// assert_eq!(found.kind(), FailureKind::Bug);
    /// assert!(found.directory().unwrap().join("report.html").is_file());
    ///
    /// let misspelt = test().faults(&["partiton"]).check().unwrap_err();
    /// assert_eq!(misspelt.kind(), FailureKind::Setup);
    /// ```
    ///
    /// # Errors
    /// At the first seed that breaks a claim, or if the settings are invalid.
    #[track_caller]
    pub fn check(self) -> Result<Summary, TestFailure> {
        let asked = Location::caller();
        let faults = self.faults.as_deref().map(known_kinds).transpose().map_err(TestFailure::setup)?;
        self.validate_workload().and_then(|()| self.validate_names()).map_err(TestFailure::setup)?;
        let rollout = self.validate_versions().map_err(TestFailure::setup)?;
        let nodes = number_of_nodes(self.nodes, self.regions.as_ref()).map_err(TestFailure::setup)?;
        let servers = Servers::prepare(&self.stand_ins).map_err(TestFailure::setup)?;
        servers
            .check_kinds(faults.as_deref().unwrap_or_default(), &self.service.allowed)
            .map_err(TestFailure::setup)?;
        let Test { system, workload, claims, seeds, clients, operations, mut service, .. } = self;
        service.has_invariants = !system.invariants().is_empty();
        service.kinds.clone_from(&faults);
        service.may_repeat = workload.may_repeat_operations();
        if service.requires_flags && !cfg!(tokio_unstable) {
            return Err(TestFailure::setup(MISSING_FLAG));
        }
        for sentence in service.cut_settings() {
            _ = writeln!(io::stderr(), "{}: {sentence}", name_of_the_test());
        }

        let time = self.time.max(self.least_time);
        let claims: Vec<Claim> = claims.into_iter().chain(service.rules().into_iter().map(Claim::Rule)).collect();
        let (goals, has_final_rule) =
            (workload.goals(), !workload.rules().is_empty() && !workload.last_look(0, 1, &[]).is_empty());
        let system = Surrounded {
            system,
            versions: self.versions.unwrap_or_default(),
            stand_ins: self.stand_ins,
            invariants: service.invariants(),
        };
        let is_harsh = shakedown_machine::IS_SUPPORTED && !service.is_mild && !system.properties().shares_runtime;
        let conditions =
            Conditions { schedules: self.schedules, supervisor: service.supervisor.clone(), ..Conditions::default() };
        let is_alone = &Arc::clone(&conditions.is_alone);
        let pairing = pair_with(system, &claims, workload, conditions);
        let deployed = Deployed::new(&*pairing, self.regions);
        let pairing = Plans::new(&deployed, &service, self.schedules, servers);
        validate_for(pairing.system(), faults.as_deref().unwrap_or_default(), rollout).map_err(TestFailure::setup)?;
        if seeds.is_empty() {
            return Err(TestFailure::setup(invalid_at("seeds", format!("the range {seeds:?} is empty"))));
        }
        let scenario = Scenario {
            nodes: Some(nodes),
            clients,
            operations,
            stop_ms: time.as_millis() as u64,
            faults,
            heal_all: self.heal_all || has_final_rule,
            place: Some(Place { file: asked.file().to_owned(), line: asked.line() }),
            ..Scenario::new(&pairing.system().name, "only")
        }
        .with_rollout(rollout);
        let name = name_of_the_test();
        let out = self.out.unwrap_or_else(|| target().join("shakedown").join(folder_of(&name)));
        let call = CALLS.replace(CALLS.get() + 1) + 1;
        let regressions = Regressions::read(&name, call);
        let test = ErasedTest {
            pairing: &Accepting::new(&pairing, &regressions.files),
            plans: &pairing,
            scenario,
            out,
            name,
            call,
            verify_determinism: self.verify_determinism,
            is_alone,
        };
        let wanted = env::var(CALL).ok().and_then(|call| call.parse().ok()).unwrap_or(1);
        if let Some(path) = env::var_os(REPLAY).filter(|_| call == wanted) {
            return test.replay(&test.run_named(Path::new(&path)));
        }

        if is_harsh && pairing.make_harsh(&test.scenario).map_err(TestFailure::setup)?.turmoil {
            test.fall_back_to_mild();
        }
        if let Some(run) = env::var_os(KEEP).filter(|_| call == wanted) {
            return test.keep(&test.run_named(Path::new(&run)), seeds);
        }

        let in_force = regressions.in_force(&pairing);
        let test = ErasedTest { pairing: &Accepting::new(&pairing, &in_force.files), ..test };
        if !self.is_later_shard {
            test.run_kept(&regressions)?;
        }

        if self.verify_determinism {
            test.diagnose(seeds.start)?;
        }
        let summary = test.seeds(&seeds.collect::<Vec<_>>(), self.limit)?;
        in_force.check_rates(&test, &summary)?;
        let untested = [service.untested(&summary), aims::missed(&goals, &summary)].concat().join("\n");
        match untested.is_empty() {
            true => {}
            false if self.is_small_shard => _ = writeln!(io::stderr(), "{}, in this shard: {untested}", test.name),
            false => return Err(TestFailure::new(FailureKind::Undecided, format!("{untested}\n{summary}"))),
        }
        aims::run_aimed(&test, &goals, summary, self.limit)
    }
}

thread_local! {
    /// Number of tests that the current test function has started.
    static CALLS: Cell<u32> = const { Cell::new(0) };
}
