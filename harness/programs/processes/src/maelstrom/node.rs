//! The process of a node: starts it, feeds it, reads its messages, and names its mistakes.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::future::pending;
use std::io::Write;
use std::rc::Rc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use tokio::io::AsyncWriteExt;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use super::first_error::FirstError;
use super::network::{Network, Peer};
use super::schema;
use crate::cluster::{Host, Input, Order, Program, Running};
use crate::driver::until;
use crate::error::ProtocolError::{self, NoAnswer, WrongOutput};
use crate::output::{LONGEST_LINE, Lines, Tail, shortened};
use crate::protocol::bodies::check_type;
use crate::workloads::WorkloadKind;

/// The limit for `init`, as in Maelstrom.
pub(crate) const INIT_LIMIT: Duration = Duration::from_secs(10);
/// Messages of other nodes wait for `init_ok`, but a node may need them to start. It gets them this long after its own
/// first message, or shortly before [`INIT_LIMIT`].
const HOLD_LIMIT: Duration = Duration::from_secs(1);
/// The number of messages that a node may send in a second.
const MAX_MESSAGES: u32 = 100_000;
/// The number of bytes of a node's log that are kept.
const LONGEST_LOG: usize = 32 << 20;
/// The number of lines of all logs that the page shows.
const TRACED_LINES: usize = 10_000;

pub(crate) struct Node {
    position: usize,
    host: Rc<dyn Host>,
    program: Program,
    network: Rc<Network>,
    incarnation: Cell<Option<JoinHandle<()>>>,
    /// True from the answer to `init` until a kill.
    pub is_ready: Cell<bool>,
    has_sent: Cell<bool>,
    pub log: RefCell<String>,
    tail: RefCell<Tail>,
    first_error: RefCell<FirstError>,
    lines: Cell<usize>,
}

#[derive(Deserialize)]
struct Line<'a> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(borrow)]
    dest: Cow<'a, str>,
    #[serde(borrow)]
    body: &'a RawValue,
}

impl Node {
    pub(crate) fn new(position: usize, host: Rc<dyn Host>, program: Program, network: Rc<Network>) -> Rc<Node> {
        Rc::new(Node {
            position,
            host,
            program,
            network,
            incarnation: Default::default(),
            is_ready: Default::default(),
            has_sent: Default::default(),
            log: Default::default(),
            tail: Default::default(),
            first_error: Default::default(),
            lines: Default::default(),
        })
    }

    /// The node must answer `init` within `limit`.
    pub(crate) fn start(self: &Rc<Node>, limit: Duration) {
        let (node, inbox) = (Rc::clone(self), &self.network.inboxes[self.position]);
        inbox.is_up.set(true);
        inbox.held.replace(Some(String::new()));
        self.incarnation.set(Some(spawn_local(async move {
            let mistake = node.live(limit).await;
            node.network.blame(node.position, &mistake);
        })));
    }

    pub(crate) fn kill(&self) {
        self.host.tell(&Order::Kill);
        self.incarnation.take().inspect(|task| task.abort());
        self.is_ready.set(false);
        self.has_sent.set(false);
        self.first_error.take();
        self.network.disconnect(self.position);
    }

    pub(crate) fn pause(&self, is_paused: bool) {
        self.host.tell(if is_paused { &Order::Pause } else { &Order::Resume });
    }

    /// Runs the process until it makes a mistake, which the result describes.
    async fn live(self: &Rc<Node>, limit: Duration) -> String {
        let Running { input, output, errors, ended, .. } = match Rc::clone(&self.host).run(&self.program) {
            Ok(running) => running,
            Err(error) => return format!("can't be started: {error}"),
        };
        let node = Rc::clone(self);
        let logging = spawn_local(errors.for_each(move |line| node.write_log(line)));
        let exit = async {
            let status = ended.await;
            // Its last lines may still be in their pipe, which a child may keep open.
            _ = timeout(Duration::from_secs(1), logging).await;
            match status {
                Ok(()) => format!("exited (exit status 0), but a node must keep reading its input{}", self.excerpt()),
                Err(how) => format!("exited ({how}){}", self.excerpt()),
            }
        };
        tokio::select! {
            biased;
            mistake = self.feed(input) => mistake,
            Err(mistake) = self.initialise(limit) => mistake.to_string(),
            Err(mistake) = self.read(output) => mistake.to_string(),
            mistake = exit => mistake,
        }
    }

    /// Continues a sentence with the lines of the log that may explain a mistake.
    fn excerpt(&self) -> String {
        format!("{}{}", self.first_error.borrow(), self.tail.borrow())
    }

    async fn initialise(&self, limit: Duration) -> Result<(), ProtocolError> {
        let give_up = async {
            _ = timeout(INIT_LIMIT - 2 * HOLD_LIMIT, until(|| self.has_sent.get())).await;
            sleep(HOLD_LIMIT).await;
            self.release();
            pending::<()>().await;
        };
        tokio::select! {
            biased;
            greeted = self.greet(limit) => greeted?,
            () = give_up => {}
        }
        self.release();
        self.is_ready.set(true);
        Ok(())
    }

    async fn greet(&self, limit: Duration) -> Result<(), ProtocolError> {
        let Network { recorder, options, inboxes, .. } = &*self.network;
        let nodes = &recorder.nodes;
        self.ask(&json!({"type": "init", "node_id": nodes[self.position], "node_ids": nodes}), limit).await?;

        // As in Maelstrom, the messages of other nodes may arrive before the first `topology`.
        if !inboxes[self.position].has_started.replace(true) {
            self.release();
            until(|| inboxes.iter().all(|inbox| inbox.has_started.get())).await;
        }

        if options.workload == WorkloadKind::Broadcast {
            self.ask(&options.topology.request(nodes), limit).await?;
        }
        Ok(())
    }

    /// The clients `c0`, `c1`, … greet one node each.
    async fn ask(&self, request: &Json, limit: Duration) -> Result<(), ProtocolError> {
        let kind = &request["type"];
        let reply = match self.network.call((self.position, self.position), request, None, limit).await {
            Ok(reply) => reply.body,
            Err(unanswered) => {
                let hint = unanswered.reason().unwrap_or("print the reply as one line, and flush it".to_owned());
                return Err(NoAnswer(format!("did not answer {kind} within {limit:?}: {hint}{}", self.excerpt())));
            }
        };
        check_type(request, &reply).map_err(|problem| {
            WrongOutput(format!("answered {kind} with {}: {problem}", shortened(&reply.to_string())))
        })
    }

    fn release(&self) {
        let inbox = &self.network.inboxes[self.position];
        inbox.lines.borrow_mut().extend(inbox.held.take());
        inbox.has_lines.notify_one();
    }

    /// Never ends: if writing fails, the exit of the process says more.
    async fn feed(&self, mut input: Input) -> String {
        let inbox = &self.network.inboxes[self.position];
        while input.write_all(inbox.lines.take().as_bytes()).await.is_ok() {
            inbox.has_lines.notified().await;
        }
        pending().await
    }

    async fn read(&self, mut output: Lines) -> Result<(), ProtocolError> {
        let (mut count, mut since) = (0, Instant::now());
        while let Some(line) = output.next().await {
            self.route(&line).map_err(|problem| {
                WrongOutput(format!("printed `{}` to standard output: {problem}", shortened(&line)))
            })?;
            count = (count + 1) % MAX_MESSAGES;
            if count == 0 && std::mem::replace(&mut since, Instant::now()).elapsed() < Duration::from_secs(1) {
                return Err(WrongOutput(format!(
                    "floods the network with more than {MAX_MESSAGES} messages a second, such as {}",
                    shortened(&line)
                )));
            }
        }
        Ok(())
    }

    fn route(&self, line: &str) -> Result<(), ProtocolError> {
        let Line { src, dest, body } = serde_json::from_str(line).map_err(|error| match line.len() {
            LONGEST_LINE.. => WrongOutput(format!("a message may have at most {} MiB", LONGEST_LINE >> 20)),
            _ if error.is_data() && line.starts_with('{') => {
                WrongOutput("a message needs the texts `src` and `dest`, and a `body`".to_owned())
            }
            _ => WrongOutput("each line there must be one message in JSON; logs belong on standard error".to_owned()),
        })?;
        let nodes = &self.network.recorder.nodes;
        let source = Peer::named(&src, nodes).filter(|source| !matches!(source, Peer::Service(_)));
        let source = source.ok_or_else(|| WrongOutput("`src` must be the `node_id` of `init`".to_owned()))?;
        let to =
            Peer::named(&dest, nodes).ok_or_else(|| WrongOutput("`dest` is no node, client or service".to_owned()))?;

        // One function usually writes all envelopes, so only the first is parsed a second time.
        if !self.has_sent.replace(true) {
            self.network.state.borrow_mut().warnings.extend(schema::rejection_of_envelope(line));
        }
        self.network.send(Peer::Node(self.position), source, to, body.get());
        Ok(())
    }

    fn write_log(&self, line: &str) {
        let (Network { recorder, options, .. }, mut log) = (&*self.network, self.log.borrow_mut());
        self.tail.borrow_mut().push(line);
        self.first_error.borrow_mut().push(line);
        if log.len() < LONGEST_LOG {
            let end = if log.len() + line.len() + 1 < LONGEST_LOG { "\n" } else { "\n(further lines are left out)\n" };
            log.extend([line, end]);
        }
        if self.lines.replace(self.lines.get() + 1) < TRACED_LINES / recorder.nodes.len() {
            recorder.emit_text(self.position, "log", "message", shortened(line));
        }
        if options.log_stderr {
            _ = writeln!(std::io::stderr(), "{}: {}", recorder.nodes[self.position], shakedown_results::visible(line));
        }
    }
}
