//! Maelstrom's nodes as the driver's [`Nodes`].

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use shakedown_checkers::Value;
use shakedown_checkers::sorting::SharedSort;
use shakedown_engine::clients::{Pace, Shared};
use shakedown_engine::installed::Scratch;
use shakedown_engine::nemesis::Action;
use shakedown_engine::runner::Execution;
use shakedown_engine::spec::RunSpec;
use shakedown_results::Messages;
use shakedown_system::Local;
use shakedown_workloads::{FINAL_READ_ATTEMPTS, Outcome};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::network::{Counts, Envelope, Network};
use super::node::{INIT_LIMIT, Node};
use super::options::Options;
use super::store::NET_FIGURES;
use super::transport::MessageTransport;
use crate::cluster::{Host, Program, Site};
use crate::driver::{Driver, Error, Nodes, Recorder, on_own_thread, until};
use crate::pairing::Ran;
use crate::session::{Clients, Served, Session, Transport};
use crate::terms::Terms;
use crate::workloads::checks::never_succeeded;
use crate::workloads::{MaelstromWorkload, Operation, Request, WorkloadKind};

/// The time between two looks at whether the nodes agree, and the silence that ends a broadcast.
const INTERVAL: Duration = Duration::from_millis(300);

pub struct Recorded {
    pub ran: Ran,
    /// In the order of sending.
    pub journal: Vec<Envelope>,
    pub logs: Vec<String>,
}

/// Runs a valid plan. If that is not possible, the run counts as aborted.
pub fn execute(options: &Options, spec: &RunSpec, workload: &MaelstromWorkload) -> Recorded {
    on_own_thread(|| {
        let clients = options.clients_with_readers() as u32;
        let recorder = Rc::new(Recorder::new(spec, Shared::new(clients, spec.stop_ms).with_pace(Pace::Scheduled)));
        let network = Rc::new(Network::new(Rc::clone(&recorder), options.clone(), spec.seed));
        let logs = drive(&network, spec, workload).inspect_err(|error| recorder.abort(error.to_string()));

        let mut ran = recorder.finish();
        if ran.doubt.is_none() {
            ran.doubt = never_succeeded(&ran.execution.history);
        }

        let mut state = network.state.take();
        count_messages(&mut ran.execution, state.counts);
        state.journal.shared_sort_by_key(|envelope| envelope.id);
        Recorded { ran, journal: state.journal, logs: logs.unwrap_or_default() }
    })
}

fn count_messages(execution: &mut Execution, [servers, clients]: [Counts; 2]) {
    let sent = servers.sent + clients.sent;
    let delivered = servers.received + clients.received;
    execution.messages = Messages { sent, delivered, lost: sent - delivered, bytes: 0 };

    let counts = [clients.sent, clients.received, servers.sent, servers.received];
    execution.figures.extend(NET_FIGURES.into_iter().zip(counts));
}

/// Returns the log of each node.
fn drive(network: &Rc<Network>, spec: &RunSpec, workload: &MaelstromWorkload) -> Result<Vec<String>, Error> {
    let Network { recorder, options, .. } = &**network;
    check_program(&options.bin).map_err(|problem| format!("{} {problem}", options.bin.display()))?;

    let scratch = Scratch::new(None)?;
    let mut nodes = Vec::new();
    for position in 0..spec.nodes.len() {
        nodes.push(create_node(network, position, scratch.path())?);
    }

    let transport = Rc::new(MessageTransport::new(network, &nodes));
    let cluster = MaelstromNodes { network, spec, workload, nodes: &nodes, transport };
    let clients: Arc<dyn Clients> = Arc::new(workload.clone());
    let terms = &Terms { followers_may_refuse_reads: !options.workload.converges(), ..Terms::default() };
    recorder.block_on(async {
        let ended = Driver { spec, recorder, nodes: &cluster, clients: &clients, terms }.run().await;
        nodes.iter().for_each(|node| node.kill());
        ended
    })??;

    Ok(nodes.iter().map(|node| node.log.take()).collect())
}

fn create_node(network: &Rc<Network>, position: usize, scratch: &Path) -> io::Result<Rc<Node>> {
    let Network { recorder, options, .. } = &**network;
    let name = &recorder.nodes[position];
    let directory = scratch.join(name);
    fs::create_dir(&directory)?;
    let (host, _) = Host::open(&Site::plain(name, &directory))?;

    let words = [options.bin.display().to_string()].into_iter().chain(options.arguments.clone()).collect();
    let env = [("SHAKEDOWN_DATA_DIR".to_owned(), directory.display().to_string())].into();
    Ok(Node::new(position, Rc::new(host), Program { words, env, directory }, Rc::clone(network)))
}

/// Names the usual reasons why a beginner's program does not start.
fn check_program(program: &Path) -> Result<(), String> {
    let mut start = Vec::new();
    let read =
        File::open(program).and_then(|file| (&file).take(256).read_to_end(&mut start).and_then(|_| file.metadata()));
    let mode = read.map_err(|error| format!("can't be read: {error}"))?.permissions().mode();
    let first_line = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
    Err(match first_line.strip_prefix(b"#!") {
        _ if mode & 0o111 == 0 => "is not executable: run `chmod +x` on it",
        None if !start.contains(&0) => {
            "is text without a first line such as `#!/usr/bin/env python3`: add one, or compile it"
        }
        Some(line) if line.ends_with(b"\r") => {
            "has the line ends of Windows, which break its first line: save it with LF"
        }
        _ => return Ok(()),
    }
    .to_owned())
}

struct MaelstromNodes<'a> {
    network: &'a Network,
    spec: &'a RunSpec<'a>,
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
        match action {
            Action::Stop { node, .. } => self.nodes[node].kill(),
            // A pause may hold up the start until the faults end.
            Action::Start { node } => self.nodes[node].start(INIT_LIMIT + Duration::from_millis(self.spec.stop_ms)),
            Action::Pause { node, suspended } => self.nodes[node].pause(suspended),
            other => self.network.recorder.abort(format!("these nodes do not support {other:?}")),
        }
    }

    fn deliver(&self) {
        self.network.flush();
    }

    fn patience(&self) -> Duration {
        INIT_LIMIT + FINAL_READ_ATTEMPTS as u32 * self.transport.timeout()
    }

    fn await_ready(&self) -> Local<'_, Result<(), Error>> {
        Box::pin(async {
            let ready = timeout(INIT_LIMIT, until(|| self.are_ready())).await;
            ready.map_err(|_| "a node did not answer `init` after its restart".into())
        })
    }

    fn settle(&self, deadline: Instant) -> Local<'_, ()> {
        let Network { options, state, .. } = self.network;
        Box::pin(async move {
            if options.workload.converges() {
                // Maelstrom has no reads during the wait, so they are not counted.
                let of_clients = state.borrow().counts[1];
                _ = timeout_at(deadline, self.await_agreement()).await;
                state.borrow_mut().counts[1] = of_clients;
            } else if options.workload == WorkloadKind::Kafka && options.full_recovery {
                sleep_until(deadline).await;
            }
        })
    }
}

impl MaelstromNodes<'_> {
    fn are_ready(&self) -> bool {
        self.nodes.iter().all(|node| node.is_ready.get())
    }

    /// Ends when the messages that were under way have arrived, and all nodes have the right value.
    async fn await_agreement(&self) {
        let Network { recorder, options, state, .. } = self.network;
        // Each read of seq-kv brings its node closer to the newest state, so extra reads would hide stale ones.
        if options.full_recovery || state.borrow().services.has_sequential_clients() {
            return std::future::pending().await;
        }

        let last_arrival = state.borrow().last_gossip;
        until(|| recorder.now() > last_arrival).await;

        loop {
            // Maelstrom counts the gossip of all ten seconds in the messages per operation.
            if options.workload == WorkloadKind::Broadcast {
                until(|| recorder.now() >= state.borrow().last_gossip + INTERVAL.as_nanos() as u64).await;
            }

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
        match self.workload.perform(&session, None, &Request::of(Operation::Read)).await {
            Outcome::Ok(answer) => Some(answer.value),
            Outcome::Fail(_) | Outcome::Info(_) => None,
        }
    }
}
