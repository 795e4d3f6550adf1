//! The servers of a system file as the driver's [`Nodes`].

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use shakedown_engine::clients::Shared;
use shakedown_engine::faults::DiskLoss;
use shakedown_engine::nemesis::Action;
use shakedown_engine::runner::MILLISECOND;
use shakedown_engine::spec::RunSpec;
use shakedown_system::Local;
use tokio::task::{JoinSet, spawn_local};
use tokio::time::{Instant, sleep};

use super::addresses::Hosts;
use super::clients::ClientPool;
use super::clock::{self, Clock};
use super::keeper::protocol::Order;
use super::missing_namespaces;
use super::node::Node;
use super::recipe::{self, Recipe};
use super::router::Router;
use crate::definition::Definition;
use crate::driver::{Driver, Error, Nodes, Recorder, doubts, on_own_thread};
use crate::further_load::FurtherLoad;
use crate::pairing::Ran;
use crate::session::{Clients, Transport};
use crate::terms::Terms;

/// The nodes that have read a wrong clock, each with the time at which that clock was set again.
type Misled = Vec<(usize, u64)>;

/// Runs a valid plan. If that is not possible, the run counts as aborted.
pub fn execute(
    definition: &Definition,
    spec: &RunSpec,
    clients: &Arc<dyn Clients>,
    further: Option<FurtherLoad>,
    terms: &Terms,
) -> Ran {
    let (mut ran, misled) = on_own_thread(|| {
        let mut shared = Shared::new(spec.clients.len() as u32, spec.stop_ms).with_open_load(spec.deployment.open_load);
        if spec.waits.is_some() {
            shared = shared.with_further_steps(Box::new(move |client, done| {
                further.as_ref().map(|load| load.after(client, done)).unwrap_or_default()
            }));
        }

        let recorder = Rc::new(Recorder::new(spec, shared));
        let misled =
            drive(definition, spec, clients, terms, &recorder).inspect_err(|error| recorder.abort(error.to_string()));

        let mut ran = recorder.finish();
        ran.facts.waited = recorder.nemesis.borrow().waited();
        (ran, misled.unwrap_or_default())
    });

    for fault in ran.execution.faults.iter_mut().filter(|fault| clock::is_moved_by(&fault.kind)) {
        let during = fault.began.unwrap_or(0) + 1..=fault.ended.unwrap_or(u64::MAX);
        if !misled.iter().any(|(node, at)| during.contains(at) && fault.targets.contains(&spec.nodes[*node])) {
            fault.effects.clear();
        }
    }

    ran.doubt = ran.doubt.or_else(|| doubts::first(&ran.execution));
    ran
}

fn drive(
    definition: &Definition,
    spec: &RunSpec,
    clients: &Arc<dyn Clients>,
    terms: &Terms,
    recorder: &Rc<Recorder>,
) -> Result<Misled, Error> {
    recipe::check(definition, spec, &spec.faults.iter().map(|fault| fault.kind()).collect::<Vec<_>>())?;
    if let Some(reason) = missing_namespaces().filter(|_| spec.latency_ms[1] > 0 || !spec.deployment.rtt_ms.is_empty())
    {
        return Err(format!("latencies and regions need namespaces, but {reason}").into());
    }

    let mut hosts = Hosts::open(spec, definition.refuses_root)?;
    recorder.block_on(async {
        let servers = Servers::new(definition, spec, recorder, &mut hosts)?;
        Driver { spec, recorder, nodes: &servers, clients, terms }.run().await?;
        Ok(servers.misled.take())
    })?
}

struct Servers<'a> {
    definition: &'a Definition,
    spec: &'a RunSpec<'a>,
    recorder: &'a Rc<Recorder>,
    misled: RefCell<Misled>,
    nodes: Vec<Rc<Node>>,
    /// Empty unless the plan moves a clock.
    clocks: Vec<Clock>,
    /// Each node whose disk is full, with the fault.
    full: RefCell<BTreeSet<(usize, u32)>>,
    router: Rc<Router>,
    pool: Rc<ClientPool>,
}

impl<'a> Servers<'a> {
    fn new(
        definition: &'a Definition,
        spec: &'a RunSpec<'a>,
        recorder: &'a Rc<Recorder>,
        hosts: &mut Hosts,
    ) -> Result<Servers<'a>, Error> {
        let (count, mut clocks) = (spec.nodes.len(), Vec::new());
        let compared = spec.terms.map(|terms| definition.detecting_after(terms.policy.detect_ms));
        let mut recipes =
            Recipe::of_all(compared.as_ref().unwrap_or(definition), spec.mode, &hosts.addresses[..count])?;
        let moves_clocks = spec.faults.iter().any(|fault| clock::is_moved_by(fault.kind().name()));
        for (recipe, address) in recipes.iter_mut().zip(&hosts.addresses).filter(|_| moves_clocks) {
            let clock = Clock::create(&address.directory.with_extension("clock"))?;
            let variables = clock.variables()?;
            recipe.servers.iter_mut().for_each(|server| server.env.extend(variables.clone()));
            clocks.push(clock);
        }

        let programs = recipes.iter().map(|recipe| recipe.client.clone()).collect();
        // A transaction on a new connection takes many round trips.
        let rtt_ms = spec.deployment.rtt_ms.iter().map(|(.., rtt)| *rtt).max().unwrap_or(0);
        let timeout = Duration::from_millis(
            spec.terms.map_or(definition.client.timeout_ms + 10 * rtt_ms, |terms| terms.policy.timeout_ms),
        );
        let pool = Rc::new(ClientPool::new(
            recorder,
            spec,
            &hosts.all[count..],
            programs,
            timeout,
            definition.client.reconnects,
        ));

        let node = |(at, recipe)| Node::new(at, Rc::clone(&hosts.all[at]), recipe, Rc::clone(recorder));
        let nodes = recipes.into_iter().enumerate().map(node).collect();
        let router = Router::start(recorder, spec, std::mem::take(&mut hosts.links))?;

        Ok(Servers {
            definition,
            spec,
            recorder,
            misled: RefCell::default(),
            nodes,
            clocks,
            full: RefCell::default(),
            router,
            pool,
        })
    }

    /// Waits until all are ready, and prepares the cluster.
    async fn start_servers(&self) -> Result<(), Error> {
        let definition = self.definition;
        let deadline = Instant::now() + Duration::from_millis(definition.ready_ms);
        let (first, followers) = self.nodes.split_at(usize::from(definition.follower.is_some()));
        for nodes in [first, followers] {
            nodes.iter().for_each(Node::start);
            for node in nodes {
                node.ready(deadline).await?;
            }
        }

        self.nodes[0].prepare(deadline).await?;
        self.nodes.iter().for_each(|node| _ = spawn_local(Rc::clone(node).watch_role()));
        Ok(())
    }

    async fn start_client_programs(&self) -> Result<(), Error> {
        // One client goes first, so that a program which compiles at its start does so only once.
        self.pool.prepare(0).await?;

        let mut others = JoinSet::new();
        for client in 1..self.spec.clients.len() as u32 {
            let pool = Rc::clone(&self.pool);
            others.spawn_local(async move { pool.prepare(client).await });
        }
        Ok(others.join_all().await.into_iter().collect::<Result<(), _>>()?)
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
            self.start_client_programs().await
        })
    }

    fn transport(&self) -> Rc<dyn Transport> {
        self.pool.clone()
    }

    fn perform(&self, action: Action) {
        match action {
            Action::Stop { node, loss, .. } => self.nodes[node].kill(loss == DiskLoss::Everything),
            Action::Terminate { node } => self.nodes[node].terminate(),
            Action::Start { node } => self.nodes[node].start(),
            Action::Pause { node, suspended } => self.nodes[node].pause(suspended),
            Action::Disk { node, fault: (fault, _), what } => self.fill(node, fault, what.is_some()),
            Action::MoveClock { node, by } => {
                let misled = self.clocks[node].has_misled().then_some((node, self.recorder.step.get() * MILLISECOND));
                self.misled.borrow_mut().extend(misled);
                self.clocks[node].move_by(by).unwrap_or_else(|error| self.recorder.abort(error.to_string()));
            }
            other => self.recorder.abort(format!("real processes do not support {other:?}")),
        }
    }

    fn deliver(&self) {
        self.router.flush();
    }

    /// Each process of the client program belongs to one node. Under an open load, clients change their node.
    fn beyond_session_of(&self, client: u32) -> Vec<String> {
        let mut nodes = self.spec.nodes.to_vec();
        if !self.spec.deployment.open_load {
            nodes.remove(self.pool.home(client));
        }
        nodes
    }

    fn await_ready(&self) -> Local<'_, Result<(), Error>> {
        Box::pin(async {
            let deadline = Instant::now() + Duration::from_millis(self.spec.recovery_ms);
            for node in &self.nodes {
                node.ready(deadline).await.map_err(|problem| format!("after the faults, {problem}"))?;
            }
            Ok(())
        })
    }

    fn settle(&self, _: Instant) -> Local<'_, ()> {
        Box::pin(sleep(Duration::from_millis(self.spec.quiet_ms)))
    }
}
