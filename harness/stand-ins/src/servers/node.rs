//! The node of a real server: carries bytes between simulated connections and real ones, and keeps the server's time.
//!
//! Everything real happens within `unsimulated`, which includes closing files.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use shakedown_machine::unsimulated;
use shakedown_results::record::trace::START_SECONDS;
use shakedown_simulator::stand_ins::{Listener, ServerEvent, Stream, unsupported};
use shakedown_system::{Failure, Node};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::directory::Directory;
use super::gate::{Pid, Time};
use super::scheduler::{BOOT, Scheduler};
use super::template::Template;

/// The knowledge about a server's protocol.
pub(crate) trait Protocol: 'static {
    const PORT: u16;

    /// Returns what happened on the `active` connections. It may open a connection of its own, with the id 0.
    fn events(&mut self, server: &mut Scheduler, active: &BTreeSet<u32>) -> io::Result<Vec<ServerEvent>>;
}

/// The state of a node that survives a kill.
struct Machine {
    template: Arc<Template>,
    data: Option<Directory>,
    next_pid: Pid,
    /// True once the watchdog has stopped the server. Another start would only wait for it again.
    is_stuck: bool,
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.data.take().into_iter().for_each(|data| self.template.recycle(data));
    }
}

thread_local! {
    /// The machines of this thread's run, by name. The thread ends with the run.
    static MACHINES: RefCell<BTreeMap<Arc<str>, Machine>> = const { RefCell::new(BTreeMap::new()) };
}

/// Kills the server when a fault drops the node's process.
struct Running {
    name: Arc<str>,
    server: Option<Scheduler>,
    is_stuck: bool,
}

impl Running {
    fn start(node: &Node, template: &Arc<Template>) -> io::Result<Running> {
        let time = time_of(node);
        let start = |machines: &mut BTreeMap<Arc<str>, Machine>| {
            let new = || Machine { template: Arc::clone(template), data: None, next_pid: 100, is_stuck: false };
            let machine = machines.entry(node.name.clone()).or_insert_with(new);
            let data = match &mut machine.data {
                _ if machine.is_stuck => return Ok(None),
                Some(data) => data,
                none => none.insert(template.copy()?),
            };
            Scheduler::start(&template.launch, data, time, node.rng(), machine.next_pid).map(Some)
        };
        let server = unsimulated(|| MACHINES.with_borrow_mut(start))?;
        Ok(Running { name: node.name.clone(), server, is_stuck: false })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let Some(server) = self.server.take() else { return };
        MACHINES.with_borrow_mut(|machines| {
            if let Some(machine) = machines.get_mut(&self.name) {
                (machine.next_pid, machine.is_stuck) = (server.next_pid, self.is_stuck);
            }
        });
        unsimulated(|| drop(server));
    }
}

/// Something that a simulated client did.
enum Input {
    Connected(UnboundedSender<Vec<u8>>),
    /// No bytes mean the end of the stream.
    Sent(Vec<u8>),
    Reset,
}

/// The way back to a simulated client.
struct Client {
    output: UnboundedSender<Vec<u8>>,
    /// The part of the server's output that the client has got.
    delivered: usize,
}

/// The process of a real server's node.
pub(crate) async fn serve<P: Protocol>(
    node: Node,
    template: Result<Arc<Template>, String>,
    protocol: P,
) -> Result<(), Failure> {
    let mut running = Running::start(&node, &template?)?;
    let Some(server) = &mut running.server else { return std::future::pending().await };
    let (inputs, arrived) = unbounded_channel();
    node.spawn(accept(node.clone(), Listener::bind(P::PORT).await?, inputs));
    let error = drive(&node, server, protocol, arrived).await;
    if error.kind() == ErrorKind::TimedOut {
        running.is_stuck = true;
        ServerEvent::Stuck.emit();
    }
    Err(error.into())
}

/// Runs the server after each input and timeout, until it fails.
async fn drive(
    node: &Node,
    server: &mut Scheduler,
    mut protocol: impl Protocol,
    mut arrived: UnboundedReceiver<(u32, Input)>,
) -> io::Error {
    let mut clients = BTreeMap::new();
    loop {
        let mut inputs = Vec::new();
        let timeout =
            server.next_timeout().map_or(Duration::from_secs(60), |at| at.saturating_sub(time_of(node).uptime));
        tokio::select! {
            biased;
            _ = arrived.recv_many(&mut inputs, usize::MAX) => {}
            () = node.clock.sleep(timeout.max(Duration::from_millis(1))) => {}
        }
        server.set_time(time_of(node));
        match unsimulated(|| step(server, &mut protocol, &mut clients, inputs)) {
            Ok((active, events)) => {
                events.into_iter().for_each(ServerEvent::emit);
                active.into_iter().for_each(|id| deliver(server, &mut clients, id));
            }
            Err(error) => return error,
        }
        std::mem::take(&mut server.refusals).into_iter().for_each(unsupported);
    }
}

/// Lets the server handle the inputs. Returns the connections that may have new output, and the events.
fn step(
    server: &mut Scheduler,
    protocol: &mut impl Protocol,
    clients: &mut BTreeMap<u32, Client>,
    inputs: Vec<(u32, Input)>,
) -> io::Result<(BTreeSet<u32>, Vec<ServerEvent>)> {
    for (id, input) in inputs {
        match input {
            Input::Connected(output) => {
                clients.insert(id, Client { output, delivered: 0 });
                server.connect(id)?;
            }
            Input::Sent(bytes) => server.send(id, &bytes),
            Input::Reset => server.reset(id),
        }
    }
    server.run()?;
    let (mut all, mut events) = (BTreeSet::new(), Vec::new());
    // The protocol's own queries may wake further processes.
    while !server.active.is_empty() {
        let mut active = std::mem::take(&mut server.active);
        active.retain(|id| clients.contains_key(id));
        events.extend(protocol.events(server, &active)?);
        all.extend(active);
    }
    Ok((all, events))
}

fn deliver(server: &mut Scheduler, clients: &mut BTreeMap<u32, Client>, id: u32) {
    let (Some(client), Some(connection)) = (clients.get_mut(&id), server.connections.get(&id)) else { return };
    if client.delivered < connection.output.len() {
        _ = client.output.send(connection.output[client.delivered..].to_vec());
        client.delivered = connection.output.len();
    }
    if connection.is_closed_by_server {
        clients.remove(&id);
        unsimulated(|| drop(server.connections.remove(&id)));
    }
}

fn time_of(node: &Node) -> Time {
    let uptime = 2 * BOOT + node.clock.monotonic();
    Time { uptime, date: Duration::from_secs(START_SECONDS) + node.clock.now() }
}

async fn accept(node: Node, listener: Listener, inputs: UnboundedSender<(u32, Input)>) {
    for id in 1..=u32::MAX {
        if let Ok(stream) = listener.accept().await {
            node.spawn(relay(id, stream, inputs.clone()));
        }
    }
}

/// Carries the bytes of one connection, until it breaks or the server closes it.
async fn relay(id: u32, stream: Box<dyn Stream>, inputs: UnboundedSender<(u32, Input)>) {
    let (mut reader, mut writer) = stream.into_halves();
    let (output, mut outputs) = unbounded_channel::<Vec<u8>>();
    _ = inputs.send((id, Input::Connected(output)));
    let read = async {
        let mut buffer = vec![0; 16 << 10];
        while let Ok(length) = reader.read(&mut buffer).await {
            _ = inputs.send((id, Input::Sent(buffer[..length].to_vec())));
            if length == 0 {
                // The client may still read.
                return std::future::pending().await;
            }
        }
    };
    let write = async {
        while let Some(bytes) = outputs.recv().await {
            if writer.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        biased;
        () = write => {}
        () = read => {}
    }
    _ = inputs.send((id, Input::Reset));
}
