//! The processes of the client program. Each belongs to one client and one node, and has one open request at a time.
//! A process whose node may still answer an earlier request is replaced, since it could take that answer for the next.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value as Json, json};
use shakedown_checkers::Value;
use shakedown_engine::failure::capture::label_of_json;
use shakedown_results::record::traffic::Message;
use shakedown_simulator::faults::CLIENTS;
use shakedown_simulator::plan::{NextNode, Plan, Policy};
use shakedown_simulator::run::clients::Phase;
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_simulator::simulation::host::host_context::{FieldValue, current_operation};
use shakedown_system::Local;
use shakedown_workloads::Outcome;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep, sleep_until};

use super::host::{Ended, Failed, Host, Input, Running};
use super::keeper::protocol::{Order, Program};
use super::tester::Tester;
use crate::driver::{Recorder, followed_by, until};
use crate::error::{Error, ProtocolError};
use crate::output::{LONGEST_LINE, Lines, Tail, shortened};
use crate::protocol::bodies;
use crate::protocol::session::{Accept, NoReply, Transport};
use crate::protocol::starts::Start;
use crate::protocol::values::{Supports, Texts};
use crate::secrets::Secrets;
use crate::workloads::served::OWN;

/// A program that is silent for this time beyond its own timeout hangs.
const PATIENCE: Duration = Duration::from_secs(10);
/// The limit for `init`, which may include compiling the program.
const START_LIMIT: Duration = Duration::from_secs(30);
/// The number of open requests of all clients under an open load. Each needs a process and three open files.
const MAX_OPEN: usize = 200;
/// The least time between two starts of a program, so that one which fails at once does not occupy the machine.
const RESTART_INTERVAL: Duration = Duration::from_millis(500);
/// Fifty of these pauses outlast the longest silence of TCP.
const PAUSE_AFTER_LONG_FAULTS: Duration = Duration::from_millis(2_500);

pub(crate) struct ClientPool {
    recorder: Rc<Recorder>,
    hosts: Vec<Rc<dyn Host>>,
    /// For each host, the number of faults that pause it.
    pauses: Vec<Rc<Cell<u32>>>,
    /// The command for each node that serves clients.
    programs: BTreeMap<usize, Program>,
    /// `None` if the file has no tests.
    pub tester: Option<Tester>,
    timeout: Duration,
    /// For each client, the nodes in the order of its preference.
    routes: RefCell<Vec<Vec<usize>>>,
    /// True in a load test, whose clients leave a node that does not serve. Otherwise they stay, to see what it does.
    fails_over: bool,
    /// The policy of a comparison, whose clients retry.
    policy: Option<Policy>,
    /// By client and node.
    idle: RefCell<BTreeMap<(u32, usize), Vec<ClientProcess>>>,
    /// True if the program protects itself against late answers, and is never replaced.
    reconnects: bool,
    /// By client and node, the earliest start of a process that replaces another.
    restarts: RefCell<BTreeMap<(u32, usize), Instant>>,
    open: Cell<usize>,
    has_timeline: bool,
    /// For a program that supports them. `None` if the user draws the operations.
    texts: Option<Texts>,
    /// The pause after a timeout in the ending, and its limit.
    backoff: Cell<Duration>,
    longest_backoff: Duration,
}

impl ClientPool {
    pub(crate) fn new(
        recorder: &Rc<Recorder>,
        plan: &Plan,
        hosts: &[Rc<dyn Host>],
        programs: BTreeMap<usize, Program>,
        timeout: Duration,
        reconnects: bool,
    ) -> ClientPool {
        let deployment = &plan.deployment;
        let serving: Vec<usize> = programs.keys().copied().collect();
        let in_turn = |client: usize| serving.iter().cycle().skip(client).take(serving.len()).copied().collect();
        let policy = plan.terms.map(|terms| terms.policy);
        let route = |client| {
            let mut route: Vec<usize> = deployment.route(&plan.nodes, client as u32).unwrap_or_else(|| in_turn(client));
            route.retain(|node| serving.contains(node));
            if policy.is_some_and(|policy| policy.next_node == NextNode::Random) && !route.is_empty() {
                route[1..].sort_by_cached_key(|node| Seed(plan.seed).below(&format!("route/{client}/{node}")).0);
            }
            route
        };

        ClientPool {
            recorder: Rc::clone(recorder),
            hosts: hosts.to_vec(),
            pauses: hosts.iter().map(|_| Rc::default()).collect(),
            programs,
            tester: None,
            timeout,
            routes: RefCell::new((0..plan.clients.len()).map(route).collect()),
            fails_over: deployment.open_load,
            policy,
            idle: RefCell::default(),
            reconnects,
            restarts: RefCell::default(),
            open: Cell::new(0),
            has_timeline: plan.timeline().is_some(),
            texts: (plan.workload.name != OWN).then(|| Texts { most_bytes: plan.workload.values.size_limit() }),
            backoff: Cell::default(),
            longest_backoff: Duration::from_millis(plan.recovery_ms / 10),
        }
    }

    pub(crate) fn home(&self, client: u32) -> usize {
        self.routes.borrow()[client as usize][0]
    }

    /// Begins or ends a pause of the programs on one of the clients' hosts.
    pub(crate) fn pause(&self, host: usize, fault: u32, begins: bool) {
        let pauses = &self.pauses[host];
        pauses.update(|count| if begins { count + 1 } else { count - 1 });
        self.hosts[host].tell(if pauses.get() > 0 { &Order::Pause } else { &Order::Resume });

        if begins {
            let clients = (host..self.routes.borrow().len()).step_by(self.hosts.len()).count();
            self.recorder.nemesis.borrow_mut().count_effect(fault, "clients paused", clients as u64);
        }
    }

    /// Starts the first process of a client, so that its first operation does not wait for that.
    pub(crate) async fn prepare(&self, client: u32) -> Result<(), Error> {
        let node = self.home(client);
        let process = self.start(client, node).await?;
        self.idle.borrow_mut().insert((client, node), vec![process]);
        Ok(())
    }

    async fn start(&self, client: u32, node: usize) -> Result<ClientProcess, Error> {
        self.unpaused(client).await;
        let host = client as usize % self.hosts.len();
        let started = Rc::clone(&self.hosts[host]).run(&self.programs[&node]);
        let Running { input, output, errors, ended, .. } =
            started.map_err(|source| Error::Step { step: "the client can't start".to_owned(), source })?;
        let tail = Rc::<RefCell<Tail>>::default();
        let mut process = ClientProcess {
            input,
            output,
            ended,
            tail: Rc::clone(&tail),
            secrets: Arc::clone(&self.recorder.secrets),
            last_id: 0,
            texts: None,
            started: Instant::now(),
            pauses: Rc::clone(&self.pauses[host]),
            recorder: self.has_timeline.then(|| Rc::clone(&self.recorder)),
        };
        let recorder = Rc::clone(&self.recorder);
        tokio::task::spawn_local(errors.for_each(move |line| tail.borrow_mut().push(&recorder.readable(line))));
        let (nodes, timeout_ms) = (&self.recorder.nodes, self.timeout.as_millis() as u64);
        let serving: Vec<&String> = self.programs.keys().map(|at| &nodes[*at]).collect();
        let init = json!({"type": "init", "node_id": nodes[node], "node_ids": serving, "timeout_ms": timeout_ms});

        let mut supports = Supports::default();
        let mut accept = |reply: &Json| {
            bodies::check_type(&init, reply)?;
            supports = Supports::new(reply)?;
            Ok(())
        };
        process
            .exchange(&init, START_LIMIT, &mut accept)
            .await
            .map_err(|error| error.reworded(|message| followed_by(message, self.hosts[host].gaps())))?;

        _ = self.recorder.supports.set(supports);
        process.texts = self.texts.filter(|_| supports.text);
        Ok(process)
    }

    /// Takes an idle process, or starts one.
    async fn process(&self, client: u32, node: usize) -> Result<ClientProcess, NoReply> {
        if let Some(idle) = self.idle.borrow_mut().get_mut(&(client, node)).and_then(Vec::pop) {
            return Ok(idle);
        }
        let Some(earliest) = self.restarts.borrow().get(&(client, node)).copied() else {
            return self.start(client, node).await.map_err(|error| self.abort(error.to_string()));
        };

        sleep_until(earliest).await;
        self.restarts.borrow_mut().insert((client, node), Instant::now() + RESTART_INTERVAL);
        // The program has started before, so it probably needs a node that is down.
        self.start(client, node).await.map_err(|error| {
            self.recorder.emit_text(node, "log", "message", error.to_string());
            NoReply::NotSent("the client program did not start again")
        })
    }

    fn abort(&self, error: String) -> NoReply {
        self.recorder.abort(followed_by(error, self.recorder.last_fault()));
        NoReply::Aborted("the client failed")
    }

    /// True if the node may still answer a request that the program has given up after this time.
    fn may_answer_late(&self, request: &Json, reply: &Json, took: Duration) -> bool {
        // Any code is right for a read that has timed out. After other errors of a read, the session goes on, so that its
        // guarantees are judged across a restart of the node.
        let has_timed_out = bodies::is_outage(reply) && (reply["code"] == bodies::TIMEOUT || took >= self.timeout / 2);
        let is_info = bodies::is_indefinite(reply) && request["type"] != "read";
        is_info || has_timed_out && bodies::only_reads(request)
    }

    /// Under a policy, repeats a request at the next node if it has certainly changed nothing.
    async fn perform_at_home(&self, client: u32, request: &Json, accept: Accept<'_>) -> Result<(), NoReply> {
        let began = Instant::now();
        loop {
            let asked = Instant::now();
            let reply = self.perform(client, self.home(client), request, accept).await?;
            let Some(policy) = self.policy else { return Ok(()) };

            let may_repeat =
                bodies::is_outage(&reply) && (bodies::only_reads(request) || !bodies::is_indefinite(&reply));
            let has_time = began.elapsed() < Duration::from_millis(policy.patience_ms());
            if !may_repeat || !has_time || self.recorder.clients.phase.get() != Phase::Faults {
                return Ok(());
            }
            self.recorder.moved.borrow_mut().extend(current_operation());
            sleep_until(asked + Duration::from_millis(policy.pause_ms())).await;
        }
    }

    async fn perform(&self, client: u32, node: usize, request: &Json, accept: Accept<'_>) -> Result<Json, NoReply> {
        let mut process = self.process(client, node).await?;
        let sent = self.recorder.now();
        let host = &self.hosts[client as usize % self.hosts.len()];
        let reply = process.exchange(request, self.timeout + PATIENCE, accept).await;
        let reply = reply.map_err(|error| self.abort(followed_by(error.to_string(), host.gaps())))?;

        let took = Duration::from_nanos(self.recorder.now() - sent);
        if !self.reconnects && self.may_answer_late(request, &reply, took) {
            self.restarts.borrow_mut().insert((client, node), process.started + RESTART_INTERVAL);
            self.recorder.clients.end_session();
            drop(process);
        } else {
            self.idle.borrow_mut().entry((client, node)).or_default().push(process);
        }

        if bodies::shows_service(request, &reply) {
            self.recorder.nemesis.borrow_mut().observe_write(sent / MILLISECOND);
        }
        if !bodies::is_outage(&reply) {
            if bodies::only_reads(request) {
                self.recorder.nemesis.borrow_mut().observe_read(sent / MILLISECOND);
            }
            if reply["type"] == "error" {
                self.recorder.clients.repeats.note_refusal();
            }
            self.record(node, sent, request, &reply);
            self.backoff.update(|backoff| backoff.saturating_sub(self.timeout / 4));
            return Ok(reply);
        }

        if self.fails_over && self.home(client) == node {
            self.routes.borrow_mut()[client as usize].rotate_left(1);
            // The guarantees of a session end with its node.
            self.recorder.clients.churns.update(|churns| churns + 1);
        }
        self.pause_before_retry(took).await;
        Ok(reply)
    }

    /// The ending repeats a failed request at once. Those that have timed out would pile up in a slow server.
    async fn pause_before_retry(&self, took: Duration) {
        let phase = self.recorder.clients.phase.get();
        if self.has_timeline && phase > Phase::Healed && took >= self.timeout / 2 {
            self.backoff.update(|backoff| self.longest_backoff.min(backoff + self.timeout));
            sleep(self.backoff.get()).await;
        } else if phase == Phase::Recovery {
            sleep(self.timeout / 5).await;
        }
    }

    /// Records a request that a node has answered, with the times at the client.
    fn record(&self, node: usize, sent: u64, request: &Json, reply: &Json) {
        let (recorder, operation) = (&self.recorder, current_operation());
        let node = recorder.nodes.iter().position(|name| reply["node"] == *name).unwrap_or(node);
        recorder.emit(node, "answered", vec![("operation", FieldValue::Number(operation.unwrap_or_default()))]);
        let message = |from: &str, to: &str, sent, body| {
            let (from, to, label) = (from.to_owned(), to.to_owned(), label_of_json(body));
            Message { from, to, sent, arrived: Some(sent), operation, label, ..Message::default() }
        };
        let (name, now) = (&recorder.nodes[node], shakedown_simulator::simulation::host::host_context::now());
        recorder
            .messages
            .borrow_mut()
            .extend([message(CLIENTS, name, sent.min(now), request), message(name, CLIENTS, now, reply)]);
    }
}

impl Transport for ClientPool {
    fn run_test<'a>(&'a self, client: u32, start: &'a Start) -> Local<'a, Outcome<Value>> {
        Box::pin(async move {
            self.unpaused(client).await;
            self.tester.as_ref().expect("the plan was checked").run(client, start).await
        })
    }

    fn unpaused(&self, client: u32) -> Local<'_, ()> {
        Box::pin(until(move || self.pauses[client as usize % self.hosts.len()].get() == 0))
    }

    fn after_long_faults(&self) -> Local<'_, ()> {
        Box::pin(async {
            if self.has_timeline {
                until(|| !self.recorder.nemesis.borrow().has_active_fault()).await;
                sleep(PAUSE_AFTER_LONG_FAULTS).await;
            }
        })
    }

    fn call<'a>(
        &'a self,
        client: u32,
        node: Option<&'a str>,
        request: &'a Json,
        accept: Accept<'a>,
    ) -> Local<'a, Result<(), NoReply>> {
        Box::pin(async move {
            if self.recorder.error.get().is_some() {
                return std::future::pending().await;
            }
            if self.fails_over && self.open.get() >= MAX_OPEN {
                return Err(NoReply::NotSent("too many requests are open"));
            }
            let named = self.programs.keys().copied().find(|at| Some(self.recorder.nodes[*at].as_str()) == node);
            self.open.update(|open| open + 1);
            let done = match named {
                Some(node) => self.perform(client, node, request, accept).await.map(drop),
                None => self.perform_at_home(client, request, accept).await,
            };
            self.open.update(|open| open - 1);
            done
        })
    }
}

/// Sleeps for a time in which the client's host is not paused.
async fn sleep_unpaused(time: Duration, pauses: &Cell<u32>) {
    for _ in 0..10 {
        until(|| pauses.get() == 0).await;
        sleep(time / 10).await;
    }
}

struct ClientProcess {
    input: Input,
    output: Lines,
    ended: Local<'static, Ended>,
    tail: Rc<RefCell<Tail>>,
    secrets: Arc<Secrets>,
    last_id: u64,
    /// Present if the program supports texts.
    texts: Option<Texts>,
    started: Instant,
    pauses: Rc<Cell<u32>>,
    /// Present if faults may last for minutes. A program without a timeout of its own then gets that time.
    recorder: Option<Rc<Recorder>>,
}

/// Ends once the program has had this time to answer, and no fault can explain its silence.
async fn outwait(limit: Duration, pauses: &Cell<u32>, recorder: Option<&Recorder>) {
    let since = Instant::now();
    sleep_unpaused(limit, pauses).await;

    let Some(recorder) = recorder else { return };
    while recorder.may_explain_silence(since.elapsed()) {
        sleep(limit).await;
    }
}

impl ClientProcess {
    /// Returns the reply, once `accept` has taken it. An error is a whole message for the user.
    async fn exchange(&mut self, request: &Json, limit: Duration, accept: Accept<'_>) -> Result<Json, ProtocolError> {
        self.last_id += 1;
        let mut request = request.clone();
        request["msg_id"] = self.last_id.into();
        let mut sent = request.clone();
        if let Some(texts) = self.texts {
            texts.encode(&mut sent);
        }

        let answer = async {
            // If the program has ended, its output says more than this error.
            _ = self.input.write_all(format!("{sent}\n").as_bytes()).await;
            match self.output.next().await {
                Some(line) => Ok(line),
                None => Err((&mut self.ended).await.err().unwrap_or(Failed::Status(0))),
            }
        };
        let answered = tokio::select! {
            biased;
            answer = answer => Some(answer),
            () = outwait(limit, &self.pauses, self.recorder.as_deref()) => None,
        };
        let problem = match answered {
            Some(Ok(line)) => match self.parse(&line).and_then(|reply| accept(&reply).map(|()| reply)) {
                Ok(reply) => return Ok(reply),
                Err(problem) => problem.reworded(|problem| {
                    format!(
                        "answered {request} with `{}`: {}",
                        shortened(&self.secrets.mask(&line)),
                        shortened(&self.secrets.mask(&problem))
                    )
                }),
            },
            Some(Err(how)) => ProtocolError::NoAnswer(format!("ended ({how}) instead of answering {request}")),
            None => ProtocolError::NoAnswer(format!(
                "did not answer {request} within {limit:?}; it must flush each line, and time out by itself"
            )),
        };
        // The last lines of its log may still be in their pipe.
        sleep(Duration::from_millis(50)).await;
        Err(problem.reworded(|problem| format!("the client {problem}{}", self.tail.borrow())))
    }

    fn parse(&self, line: &str) -> Result<Json, ProtocolError> {
        let mut reply: Json =
            serde_json::from_str(line.trim_start_matches('\u{feff}')).map_err(|_| match line.len() {
                LONGEST_LINE.. => {
                    ProtocolError::WrongOutput(format!("a line may have at most {} MiB", LONGEST_LINE >> 20))
                }
                _ => ProtocolError::NotJson,
            })?;
        // Any other field is judged, and must stay as it is.
        if let Some(Json::String(text)) = reply.get_mut("text") {
            *text = self.secrets.mask(text).into_owned();
        }
        bodies::check_supported(&reply)?;
        if let Some(texts) = self.texts {
            texts.decode(&mut reply);
        }

        match &reply["in_reply_to"] {
            id if id.is_null() || *id == self.last_id => Ok(reply),
            _ => Err(ProtocolError::WrongOutput("`in_reply_to` names another request".to_owned())),
        }
    }
}
