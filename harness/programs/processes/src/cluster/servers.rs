//! The servers of a system file as the driver's [`Nodes`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::Write;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use shakedown_results::record::coverage::{Coverage, Erasure};
use shakedown_simulator::faults::FaultKind;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::nemesis::Action;
use shakedown_simulator::run::nemesis::excuses::RESTART_MS;
use shakedown_system::Local;
use tokio::task::{JoinSet, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use super::archive;
use super::clients::ClientPool;
use super::docker;
use super::evidence::Evidence;
use super::host::{Host, Symptom};
use super::keeper::protocol::{Order, SyncFault};
use super::node::{Container, Node, Step};
use super::recipe::Recipe;
use super::simulation;
use super::testbed::{Hosts, Testbed};
use super::tester::{Aftermath, Tester};
use crate::definition::compose::Awaited;
use crate::definition::{Definition, Role};
use crate::driver::{Nodes, Recorder, Rounds, Suspect, until};
use crate::error::Error;
use crate::protocol::session::Transport;

const SYNCS_FAILED: &str = "syncs failed";
/// The time in which servers may write their files after the run.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(5);

pub(crate) struct Servers<'a> {
    definition: &'a Definition,
    plan: &'a Plan,
    recorder: &'a Rc<Recorder>,
    evidence: &'a Evidence,
    nodes: Vec<Rc<Node>>,
    /// The position of a node that did not get ready after the faults.
    unready: Cell<Option<usize>>,
    /// Each node whose disk is full, with the fault.
    full: RefCell<BTreeSet<(usize, u32)>>,
    testbed: &'a dyn Testbed,
    /// The first host of the clients.
    outside: &'a Rc<dyn Host>,
    pool: Rc<ClientPool>,
}

impl<'a> Servers<'a> {
    pub(crate) fn new(
        definition: &'a Definition,
        plan: &'a Plan,
        recorder: &'a Rc<Recorder>,
        hosts: &'a Hosts,
        evidence: &'a Evidence,
    ) -> Result<Servers<'a>, Error> {
        let count = plan.nodes.len();
        let compared = plan.terms.map(|terms| definition.detecting_after(terms.policy.detect_ms));
        let mut recipes = Recipe::for_nodes(
            compared.as_ref().unwrap_or(definition),
            &plan.system.mode,
            &hosts.addresses[..count],
            &hosts.circumstances,
        )?;
        hosts.testbed.prepare(plan, &mut recipes)?;

        let programs =
            recipes.iter().enumerate().filter_map(|(at, recipe)| Some((at, recipe.client.clone()?))).collect();
        // A transaction on a new connection takes many round trips.
        let rtt_ms = plan.deployment.rtt_ms.iter().map(|(.., rtt)| *rtt).max().unwrap_or(0);
        let timeout = Duration::from_millis(
            plan.terms.map_or(definition.client.timeout_ms + 10 * rtt_ms, |terms| terms.policy.timeout_ms),
        );
        let mut pool =
            ClientPool::new(recorder, plan, &hosts.all[count..], programs, timeout, definition.client.reconnects);

        let mut nodes = Vec::new();
        for (at, recipe) in recipes.into_iter().enumerate() {
            let log = evidence.add_node(&plan.nodes[at], &recipe)?;
            nodes.push(Node::new(
                at,
                Rc::clone(&hosts.all[at]),
                recipe,
                Rc::clone(recorder),
                Rc::clone(&hosts.testbed),
                log,
            ));
        }

        if !definition.tests.is_empty() {
            let log = evidence.log("tests.output")?;
            pool.tester = Some(Tester::new(
                definition,
                plan,
                recorder,
                &nodes,
                &hosts.all[count..],
                Rc::clone(&hosts.testbed),
                log,
            ));
        }

        if let Some(requests) = hosts.testbed.take_docker_requests() {
            spawn_local(docker::serve(requests, nodes.clone(), Rc::clone(recorder), definition.compose_files()));
        }

        Ok(Servers {
            definition,
            plan,
            recorder,
            evidence,
            unready: Cell::new(None),
            nodes,
            full: RefCell::default(),
            testbed: &*hosts.testbed,
            outside: &hosts.all[count],
            pool: Rc::new(pool),
        })
    }

    /// Sends SIGTERM and waits, because programs write their coverage when they exit.
    pub(crate) async fn shut_down(&self) {
        _ = timeout(SHUTDOWN_LIMIT, join_all(self.nodes.iter().map(|node| node.shut_down()))).await;
    }

    /// Ends the nodes, and packs their directories.
    pub(crate) async fn keep_data(&self) -> Result<(), Error> {
        self.nodes.iter().for_each(|node| node.kill(false));
        for node in &self.nodes {
            let mut file = self.evidence.file(&format!("{}.data.tar.gz", node.name()))?;
            let packed = match node.recipe.service {
                // Its image may lack `tar`.
                Some(_) => {
                    archive::pack(self.outside, &simulation::directory().join(node.name()), "-czf", &mut file).await
                }
                None => archive::pack(&node.host, &node.recipe.servers[0].directory, "-czf", &mut file).await,
            };
            if let Err(error) = packed {
                writeln!(std::io::stderr(), "warning: `tar` could not pack all data of {}: {error}", node.name())?;
            }
        }
        Ok(())
    }

    pub(crate) fn tester(&self) -> Option<&Tester> {
        self.pool.tester.as_ref()
    }

    /// Kills nodes for a probe. As after a stop by a test, `restart` then excuses the exits of the others.
    pub(crate) fn kill(&self, nodes: &[usize]) {
        self.recorder.stopped_by_test_at.set(Some(Instant::now()));
        for node in nodes {
            self.nodes[*node].kill(false);
            self.recorder.emit(*node, "stopped", Vec::new());
        }
    }

    /// Starts killed nodes in the order of their first start, and waits until all nodes are ready.
    pub(crate) async fn recover(&self, nodes: &[usize]) -> Result<(), Error> {
        let patience = Duration::from_millis(self.definition.ready_ms);
        let stage_of = |node: &usize| self.definition.role_at(*node).stage;
        let mut nodes = nodes.to_vec();
        nodes.sort_by_key(stage_of);

        sleep(Duration::from_millis(RESTART_MS)).await;
        for stage in nodes.chunk_by(|one, other| stage_of(one) == stage_of(other)) {
            for node in stage {
                self.nodes[*node].start();
                self.recorder.emit(*node, "started", Vec::new());
            }
            try_join_all(stage.iter().map(|node| self.nodes[*node].started(Instant::now() + patience))).await?;
        }
        self.await_ready(Instant::now() + patience).await
    }

    /// Runs the tests without faults, and erases all nodes under them.
    pub(crate) async fn erase_under_tests(&self, passed: &Coverage) -> Result<Erasure, Error> {
        let tester =
            self.pool.tester.as_ref().ok_or_else(|| Error::Inconclusive("the file has no tests".to_owned()))?;
        self.start_servers().await?;
        tester.try_erasure(passed, &async || self.erase().await).await
    }

    /// Describes the mistake, if it also shows without faults.
    pub(crate) async fn find_mistake_in(&self, suspect: Suspect) -> Option<String> {
        self.start_servers().await.ok()?;
        match suspect {
            Suspect::Test(test) => self.pool.tester.as_ref()?.find_mistake(&test).await,
            Suspect::Job { node, life } => {
                let node = &self.nodes[node];
                tokio::time::timeout(life, until(|| node.container() == Container::Completed)).await.ok()?;
                Some(format!(
                    "{} is a job that outlasts half of `ready_ms`, so it meets the faults. Let a service wait for it with \
                     `service_completed_successfully`, or raise `ready_ms`",
                    node.name()
                ))
            }
        }
    }

    /// Returns the role and the problem of a server that shows no such round without faults.
    pub(crate) async fn refute_rounds(&self, all: &[Rounds]) -> Result<Option<(String, String)>, Error> {
        self.start_servers().await?;

        for Rounds { node, max_length, patience, problem } in all {
            let node = &self.nodes[*node];
            // A daemon may exit a few times while the project starts.
            let earlier_exits = node.exits();
            let has_round = || node.round_since(earlier_exits).is_some_and(|length| length <= *max_length);

            if tokio::time::timeout(*patience, until(has_round)).await.is_err() {
                return Ok(Some((node.role().to_string(), problem.clone())));
            }
        }
        Ok(None)
    }

    /// Replaces all nodes by new ones. A service that only runs tests restarts with its files, which may list what they wrote.
    async fn erase(&self) -> Result<(), Error> {
        let mut erased = Vec::new();
        for role in &self.definition.roles {
            let loses_files = !self.definition.only_tests_others(role);
            for node in &self.nodes[role.among(self.nodes.len())] {
                node.kill(loses_files);
                erased.extend(loses_files.then_some(node));
            }
        }

        self.recorder.assertions.borrow_mut().is_setup_complete = false;
        try_join_all(erased.iter().map(|node| node.host.ask(&Order::Erase))).await?;
        self.start_servers().await?;

        self.recorder.await_start("its tests, after all nodes were erased".to_owned());
        Ok(())
    }

    /// Waits until all are ready, and prepares the cluster.
    async fn start_servers(&self) -> Result<(), Error> {
        let roles = &self.definition.roles;
        for stage in 0..roles.len() {
            try_join_all(roles.iter().filter(|role| role.stage == stage).map(|role| self.start_role(role))).await?;
        }

        if self.definition.has_services() {
            self.await_services().await?;
        }

        // A power loss that takes the prepared tables hides all other losses, so some seeds have an older installation.
        let is_prepared = |node: &Rc<Node>| !node.recipe.prepare.is_empty() || node.recipe.migrate.is_some();
        if self.plan.seed.is_multiple_of(2) && self.nodes.iter().any(is_prepared) {
            try_join_all(self.nodes.iter().map(|node| node.host.ask(&Order::Settle))).await?;
        }

        if self.pool.tester.is_some() {
            self.testbed.publish_ports(self.nodes.iter().map(|node| Rc::clone(&node.host)).collect()).await?;
        }
        Ok(())
    }

    /// Waits until all services are healthy, and makes all durable that they have written so far.
    async fn await_services(&self) -> Result<(), Error> {
        let patience = Duration::from_millis(self.definition.ready_ms);
        if self.definition.tests.iter().any(|test| test.template.is_some() && test.role.is_some()) {
            // Antithesis starts no command before that signal. An image may have been built without its SDK.
            self.recorder.await_start("`setup_complete` of Antithesis".to_owned());
            _ = timeout(patience, until(|| self.recorder.assertions.borrow().is_setup_complete)).await;
        }

        let deadline = Instant::now() + patience;
        for node in &self.nodes {
            self.recorder.await_start(format!("{} to get ready", node.name()));
            node.ready(deadline).await?;
        }
        for node in self.nodes.iter().filter(|node| node.recipe.service.is_some()) {
            node.host.ask(&Order::Settle).await?;
        }
        Ok(())
    }

    async fn start_role(&self, role: &Role) -> Result<(), Error> {
        let all = &self.nodes[role.among(self.nodes.len())];
        self.recorder.await_start(format!("the command `version` on {}", all[0].name()));
        let version = all[0].version().await;
        write!(self.evidence.versions()?, "\n# {}: {}\n{version}", all[0].name(), all[0].recipe.servers[0].words[0])?;

        let deadline = Instant::now() + Duration::from_millis(self.definition.ready_ms);
        let needs_preparation = !all[0].recipe.prepare.is_empty() || all[0].recipe.migrate.is_some();
        let may_get_ready_later =
            !needs_preparation && role.service.as_ref().is_some_and(|service| service.awaited == Awaited::Start);

        let (first, followers) = all.split_at(usize::from(role.has_followers()));
        for nodes in [first, followers] {
            nodes.iter().for_each(Node::start);
            for node in nodes {
                self.recorder.await_start(format!("{} to get ready", node.name()));
                if may_get_ready_later { node.started(deadline).await? } else { node.ready(deadline).await? }
            }
        }

        if needs_preparation {
            self.recorder.await_start(format!("`prepare` on {}", all[0].name()));
        }
        all[0].prepare(&role.migrations, deadline).await
    }

    async fn start_client_programs(&self) -> Result<(), Error> {
        // One client goes first, so that a program which compiles at its start does so only once.
        self.recorder.await_start("the clients to answer `init`".to_owned());
        self.pool.prepare(0).await?;

        let mut others = JoinSet::new();
        let is_idle = |client: usize| self.plan.timeline().is_some() && self.plan.clients[client].operations.is_empty();
        for client in (1..self.plan.clients.len()).filter(|client| !is_idle(*client)) {
            let pool = Rc::clone(&self.pool);
            others.spawn_local(async move { pool.prepare(client as u32).await });
        }
        others.join_all().await.into_iter().collect()
    }

    /// Begins or ends a fault on one host, for the kinds whose work depends on their parameters.
    fn inject(&self, host: usize, fault: u32, begins: bool) {
        let planned = self.plan.faults.iter().find(|planned| planned.id == fault).expect("the plan has the fault");
        let seed = planned.seed;
        let harmless = SyncFault { delay_ms: 0, failure: 0.0, seed };

        match &planned.fault {
            FaultKind::DiskFull(_) => self.fill(host, fault, begins),
            FaultKind::SlowSync(slow) => {
                let slow = SyncFault { delay_ms: slow.by_ms, ..harmless };
                self.disturb_syncs(host, fault, begins.then_some(slow), "syncs delayed");
            }
            FaultKind::FailingSync(failing) => {
                let failing = SyncFault { failure: failing.probability, ..harmless };
                self.disturb_syncs(host, fault, begins.then_some(failing), SYNCS_FAILED);
            }
            FaultKind::Rot(rot) if begins => {
                self.nodes[host].enqueue(Step::Damage { fault, bits: Some(rot.bits), seed })
            }
            FaultKind::Truncate(_) if begins => self.nodes[host].enqueue(Step::Damage { fault, bits: None, seed }),
            FaultKind::PauseClients(_) => self.pool.pause(host - self.nodes.len(), fault, begins),
            FaultKind::OwnCommand(command) => {
                let limit = Duration::from_millis(self.definition.ready_ms);
                self.nodes[host].enqueue(Step::Command {
                    fault,
                    name: command.name.clone(),
                    begins,
                    stops: command.stops,
                    limit,
                });
            }
            _ => {}
        }
    }

    /// The first answer counts no sync. It only tells the nemesis that the fault may explain an exit.
    fn disturb_syncs(&self, node: usize, fault: u32, what: Option<SyncFault>, effect: &'static str) {
        let server = Rc::clone(&self.nodes[node]);
        let answer = server.host.query(&Order::Syncs(fault, what));
        let recorder = Rc::clone(self.recorder);
        spawn_local(async move {
            let count = answer.await.ok().and_then(|count| count.parse().ok()).unwrap_or(0);
            recorder.nemesis.borrow_mut().count_disk_effect(node, fault, effect, count);
            if effect == SYNCS_FAILED && count > 0 {
                server.note_failed_syncs();
            }
        });
    }

    fn fill(&self, node: usize, fault: u32, begins: bool) {
        let mut full = self.full.borrow_mut();
        _ = if begins { full.insert((node, fault)) } else { full.remove(&(node, fault)) };
        let done = self.nodes[node].host.ask(&Order::Fill(full.iter().any(|(known, _)| *known == node)));
        let recorder = Rc::clone(self.recorder);
        spawn_local(async move {
            match done.await {
                Ok(()) => recorder.nemesis.borrow_mut().count_disk_effect(node, fault, "disks filled", begins.into()),
                Err(error) => recorder.abort(format!("the fault `full` failed: {error}")),
            }
        });
    }
}

impl Nodes for Servers<'_> {
    fn start(&self) -> Local<'_, Result<(), Error>> {
        Box::pin(async {
            self.start_servers().await?;
            self.nodes.iter().for_each(|node| _ = spawn_local(Rc::clone(node).watch_role()));
            if let Some(tester) = &self.pool.tester {
                tester.begin().await?;
            }
            if self.definition.has_only_tests() { Ok(()) } else { self.start_client_programs().await }
        })
    }

    fn are_tests_done(&self) -> bool {
        self.pool.tester.as_ref().is_some_and(Tester::is_done)
    }

    fn finish_tests(&self, recovery: Duration) -> Local<'_, Result<(), Error>> {
        Box::pin(async move {
            let Some(tester) = &self.pool.tester else { return Ok(()) };
            let serving = self.nodes.iter().filter(|node| node.recipe.serves);
            let aftermath = Aftermath {
                recovery,
                quiet: Duration::from_millis(self.plan.quiet_ms),
                nodes: serving.enumerate().filter(|(_, node)| !node.has_refused()).map(|(at, _)| at).collect(),
                excuse: self.excuse_for_outage().or_else(|| self.suspect_gap()),
            };
            tester.finish(&aftermath).await
        })
    }

    fn transport(&self) -> Rc<dyn Transport> {
        self.pool.clone()
    }

    fn perform(&self, action: Action) {
        let Some(action) = self.testbed.perform(action) else { return };

        match action {
            Action::Stop { node, .. } | Action::Terminate { node } | Action::Start { node } => {
                self.nodes[node].enqueue(Step::Process(action));
            }
            Action::Pause { node, suspended } => {
                self.nodes[node].pause(suspended);
                self.recorder.trace_action(&action);
            }
            Action::Disk { node, fault: (fault, _), what } => self.inject(node, fault, what.is_some()),
            Action::Real { host, fault, begins } => self.inject(host, fault, begins),
            other => self.recorder.abort(format!("real processes do not support {other:?}")),
        }
    }

    fn deliver(&self) {
        self.testbed.deliver();
    }

    /// Each process of the client program belongs to one node. Under an open load, clients change their node.
    fn beyond_session_of(&self, client: u32) -> Vec<String> {
        let mut nodes = self.plan.nodes.clone();
        if !self.plan.deployment.open_load && !self.definition.has_only_tests() {
            nodes.remove(self.pool.home(client));
        }
        nodes
    }

    fn serves(&self, node: usize) -> bool {
        self.nodes[node].recipe.serves && !self.nodes[node].has_refused()
    }

    fn are_ready(&self) -> bool {
        self.nodes.iter().all(|node| node.is_ready())
    }

    fn has_lost_node(&self) -> bool {
        self.unready.get().is_some_and(|node| self.nodes[node].must_come_back.get())
    }

    fn unready_role(&self) -> Option<&str> {
        Some(self.nodes[self.unready.get()?].role())
    }

    fn excuse_for_outage(&self) -> Option<String> {
        let damaged = self.nodes.iter().find(|node| node.has_refused())?;
        Some(format!("{} refused to run on its damaged files", damaged.name()))
    }

    fn suspect_gap(&self) -> Option<String> {
        self.nodes.iter().find_map(|node| node.suspicion(Symptom::Hang))
    }

    fn gaps(&self) -> Option<String> {
        self.nodes.iter().find_map(|node| node.host.gaps())
    }

    fn await_ready(&self, deadline: Instant) -> Local<'_, Result<(), Error>> {
        Box::pin(async move {
            for node in &self.nodes {
                let readiness = node.ready(deadline).await;
                self.unready.set(readiness.is_err().then_some(node.position));
                readiness.map_err(|problem| Error::Program(format!("after the faults, {problem}")))?;
                self.recorder.refusals.update(|count| count + u64::from(node.has_refused()));
            }
            Ok(())
        })
    }

    fn stay_up(&self, patience: Duration) -> Local<'_, Result<(), Error>> {
        Box::pin(async move {
            for node in &self.nodes {
                node.stay_up(patience).await.inspect_err(|_| self.unready.set(Some(node.position)))?;
            }
            Ok(())
        })
    }

    fn settle(&self, _: Instant) -> Local<'_, ()> {
        Box::pin(sleep(Duration::from_millis(self.plan.quiet_ms)))
    }
}
