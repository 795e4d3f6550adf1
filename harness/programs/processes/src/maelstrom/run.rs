//! Maelstrom's nodes as the driver's [`Nodes`].

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use shakedown_checkers::Value;
use shakedown_checkers::sorting::SharedSort;
use shakedown_results::Messages;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::clients::{Pace, Shared};
use shakedown_simulator::run::nemesis::Action;
use shakedown_simulator::run::runner::Execution;
use shakedown_system::Local;
use shakedown_workloads::Outcome;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::network::{Counts, Envelope, Network};
use super::node::{INIT_LIMIT, Node};
use super::options::Options;
use super::program::{self, Launch};
use super::store::NET_FIGURES;
use super::transport::MessageTransport;
use crate::cluster::simulation::Stop;
use crate::cluster::testbed::{NodeRun, PlainHost, PlainHosts, Testbed};
use crate::cluster::{Evidence, Program};
use crate::definition::terms::Terms;
use crate::driver::{Driver, Nodes, Recorder, on_own_thread, until};
use crate::error::Error;
use crate::protocol::session::{Clients, Served, Session, Transport};
use crate::verdict::Ran;
use crate::workloads::checks::{never_succeeded, requests};
use crate::workloads::{MaelstromWorkload, Operation, Request, WorkloadKind};

/// The time between two checks of whether the nodes agree.
const INTERVAL: Duration = Duration::from_millis(300);

pub(crate) struct Recorded {
    pub ran: Ran,
    /// In the order of sending.
    pub journal: Vec<Envelope>,
    pub logs: Vec<String>,
    pub warnings: Vec<String>,
    /// The node whose mistake has ended the run.
    pub culprit: Option<usize>,
}

/// Runs a valid plan. If that is not possible, the run counts as aborted.
pub(crate) fn execute(options: &Options, plan: &Plan, workload: &MaelstromWorkload) -> Recorded {
    let stop = Stop::take_requested();
    on_own_thread(|| {
        let clients = options.clients_with_readers() as u32;
        let recorder = Rc::new(Recorder::new(plan, Shared::new(clients, plan.stop_ms).with_pace(Pace::Scheduled)));
        let network = Rc::new(Network::new(Rc::clone(&recorder), options.clone(), plan.seed));
        let driven = drive(&network, plan, workload, stop).inspect_err(|error| recorder.abort(error.to_string()));

        let mut ran = recorder.finish();
        let mut logs = Vec::new();
        if let Ok(driven) = driven {
            complete_recording(&mut ran, &*driven.testbed);
            logs = driven.logs;
        }

        // Unlike the ending, the ledger can name the key of a failed final read.
        if ran.doubt.is_none() || !ran.is_cut_short && workload.ledger().unread().is_some() {
            ran.doubt = doubt(options, workload, &ran.execution);
        }

        let mut state = network.state.take();
        count_messages(&mut ran.execution, state.counts, state.final_counts.unwrap_or(state.counts));
        state.journal.shared_sort_by_key(|envelope| envelope.id);
        Recorded {
            ran,
            journal: state.journal,
            logs,
            warnings: Vec::from_iter(state.warnings),
            culprit: network.culprit.get().copied(),
        }
    })
}

/// A run gets a folder of evidence only if its testbed has files for it.
fn complete_recording(ran: &mut Ran, testbed: &dyn Testbed) {
    let files = testbed.record_in(ran);
    if files.is_empty() {
        return;
    }

    match Evidence::empty() {
        Ok(evidence) => {
            evidence.add_files(&files);
            ran.execution.server_files = Some(evidence.folder);
        }
        Err(error) => {
            ran.facts.is_aborted = true;
            ran.is_cut_short = true;
            ran.doubt = Some(error.to_string());
        }
    }
}

/// The first reason why a run shows too little for a pass.
fn doubt(options: &Options, workload: &MaelstromWorkload, execution: &Execution) -> Option<String> {
    if let Some(doubt) = never_succeeded(&requests(options.workload, &execution.history)) {
        return Some(doubt);
    }

    let ledger = workload.ledger();
    let has_transactions = matches!(options.workload, WorkloadKind::TxnListAppend | WorkloadKind::TxnRwRegister);
    if has_transactions && ledger.has_acknowledged_write() && !ledger.has_read_a_write {
        return Some("no write was ever read by another transaction, not even by the final reads".to_owned());
    }
    ledger.unread()
}

/// `reported` are the counts for Maelstrom's figures.
fn count_messages(execution: &mut Execution, [servers, clients]: [Counts; 2], reported: [Counts; 2]) {
    let sent = servers.sent + clients.sent;
    let delivered = servers.received + clients.received;
    execution.messages = Messages { sent, delivered, lost: sent.saturating_sub(delivered), bytes: 0 };

    let [servers, clients] = reported;
    let counts = [clients.sent, clients.received, servers.sent, servers.received];
    execution.figures.extend(NET_FIGURES.into_iter().zip(counts));
}

struct Driven {
    /// The standard error of each node.
    logs: Vec<String>,
    testbed: Rc<dyn Testbed>,
}

fn drive(
    network: &Rc<Network>,
    plan: &Plan,
    workload: &MaelstromWorkload,
    stop: Option<Stop>,
) -> Result<Driven, Error> {
    let Network { recorder, options, .. } = &**network;
    let launch = program::inspect(&options.bin)?;

    let project = options.bin.parent().unwrap_or(&options.bin);
    let PlainHosts { all, testbed } = recorder.time.start_plain_hosts(NodeRun { project, plan, recorder, stop })?;
    let mut nodes = Vec::new();
    for (position, host) in all.into_iter().enumerate() {
        nodes.push(create_node(network, position, launch, host));
    }

    let transport = Rc::new(MessageTransport::new(network, &nodes));
    let cluster = MaelstromNodes { network, plan, workload, nodes: &nodes, transport };
    let clients: Arc<dyn Clients> = Arc::new(workload.clone());
    // Maelstrom's final polls also get ten seconds after the recovery.
    let terms = &Terms { convergence_ms: Some(super::RECOVERY_MS), ..Terms::default() };
    let main = async {
        let ended = Driver { plan, recorder, nodes: &cluster, clients: &clients, terms }.run().await;
        nodes.iter().for_each(|node| node.kill());
        ended
    };
    testbed.block_on(main)??;

    if launch == Launch::WithShell && recorder.error.get().is_some() {
        let warning = "the program is text without a first line such as `#!/usr/bin/env python3`, so sh ran it";
        network.state.borrow_mut().warnings.insert(warning.to_owned());
    }
    Ok(Driven { logs: nodes.iter().map(|node| node.log.take()).collect(), testbed })
}

fn create_node(network: &Rc<Network>, position: usize, launch: Launch, host: PlainHost) -> Rc<Node> {
    let options = &network.options;
    let PlainHost { host, directory } = host;

    let mut words = if launch == Launch::WithShell { vec!["/bin/sh".to_owned()] } else { Vec::new() };
    words.push(options.bin.display().to_string());
    words.extend(options.arguments.clone());

    let env = [("SHAKEDOWN_DATA_DIR".to_owned(), directory.display().to_string())].into();
    let program = Program { words, env, unset: Vec::new(), directory, home: None, is_in_image: false };
    Node::new(position, host, program, Rc::clone(network))
}

struct MaelstromNodes<'a> {
    network: &'a Network,
    plan: &'a Plan,
    workload: &'a MaelstromWorkload,
    nodes: &'a [Rc<Node>],
    transport: Rc<MessageTransport>,
}

impl Nodes for MaelstromNodes<'_> {
    fn start(&self) -> Local<'_, Result<(), Error>> {
        Box::pin(async {
            // A node that misses the limit aborts the run.
            self.nodes.iter().for_each(|node| node.start(INIT_LIMIT));
            until(|| self.are_ready()).await;
            Ok(())
        })
    }

    fn transport(&self) -> Rc<dyn Transport> {
        self.transport.clone()
    }

    fn perform(&self, action: Action) {
        self.network.recorder.trace_action(&action);
        match action {
            Action::Stop { node, .. } => self.nodes[node].kill(),
            // A pause may hold up the start until the faults end.
            Action::Start { node } => self.nodes[node].start(INIT_LIMIT + Duration::from_millis(self.plan.stop_ms)),
            Action::Pause { node, suspended } => self.nodes[node].pause(suspended),
            other => self.network.recorder.abort(format!("these nodes do not support {other:?}")),
        }
    }

    fn deliver(&self) {
        self.network.flush();
    }

    fn has_lagging_node(&self) -> bool {
        self.workload.allows_lag() && self.workload.ledger().has_lagging_node()
    }

    fn await_ready(&self, _: Instant) -> Local<'_, Result<(), Error>> {
        Box::pin(async {
            let ready = timeout(INIT_LIMIT, until(|| self.are_ready())).await;
            ready.map_err(|_| Error::Program("a node did not answer `init` after its restart".to_owned()))
        })
    }

    fn settle(&self, deadline: Instant) -> Local<'_, ()> {
        let Network { options, state, .. } = self.network;
        Box::pin(async move {
            let counts = state.borrow().counts;
            if !options.workload.has_recovery() {
                state.borrow_mut().final_counts = Some(counts);
                return;
            }

            if options.workload.converges() {
                _ = timeout_at(deadline, self.await_agreement()).await;
                // Maelstrom has no reads during the wait, so they are not counted.
                state.borrow_mut().counts[1] = counts[1];
            }
            if self.needs_full_recovery() {
                sleep_until(deadline).await;
            }
        })
    }
}

impl MaelstromNodes<'_> {
    fn are_ready(&self) -> bool {
        self.nodes.iter().all(|node| node.is_ready.get())
    }

    /// Maelstrom's messages per operation include those of the whole wait, and no silence shows that a node's timer
    /// won't send more.
    fn needs_full_recovery(&self) -> bool {
        let [servers, _] = self.network.state.borrow().counts;
        self.network.options.full_recovery || servers.sent > 0
    }

    /// Ends when all nodes have the right value, or the wait can't be shortened.
    async fn await_agreement(&self) {
        while !self.needs_full_recovery() {
            let reads = join_all((0..self.nodes.len()).map(|node| self.peek(node))).await;
            let agree = reads.iter().all(|read| *read == reads[0]);
            if agree && reads[0].as_ref().is_some_and(|read| self.workload.ledger().is_complete(read)) {
                return;
            }
            sleep(INTERVAL).await;
        }
    }

    /// Reads the set or the counter of a node, without recording that.
    async fn peek(&self, node: usize) -> Option<Value> {
        let session = Session { transport: self.transport(), client: node as u32 };
        match self.workload.perform(&session, None, &Request::new(Operation::Read)).await {
            Outcome::Ok(answer) => Some(answer.value),
            Outcome::Fail(_) | Outcome::Info(_) => None,
        }
    }
}
