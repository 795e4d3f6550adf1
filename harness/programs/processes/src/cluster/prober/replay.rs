//! Sends the recorded requests of the tests in their place, with the experiments and controls of a script among them.

use std::cell::RefCell;
use std::pin::pin;
use std::time::Duration;

use shakedown_checkers::history::EventType;
use shakedown_engine::failure::capture::HttpResponse;
use shakedown_simulator::plan::StatementName;
use tokio::time::{Instant, sleep, timeout};

use super::Prober;
use crate::error::Error;
use crate::probes::choice::MAX_PAUSE;
use crate::probes::renaming::{Renaming, changed_names};
use crate::probes::script::{Act, Observed, Side, Step};
use crate::probes::state::{FAILED_OBSERVER, Masks, State};
use crate::probes::statements::{self, Effect, Statement};
use crate::probes::suite::{Exchange, is_accepted};
use crate::probes::wire::Trap;

const REQUEST_LIMIT: Duration = Duration::from_secs(60);
/// The time in which a server finishes the requests of the tests that were ended.
const DRAIN: Duration = Duration::from_millis(100);
/// After a stop, each connection of a pool may fail one read.
const MAX_RETRIES: u32 = 16;
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// A field that counts seconds changes within this time.
const BETWEEN_ROUNDS: Duration = Duration::from_millis(1_100);
/// Decoding this much costs about as much as a step of the supervisor.
const DECODED_BYTES_PER_STEP: usize = 1_000;
/// Writes take no time in the simulation. With this delay, one that nobody awaits ends after the answer has arrived.
const SLOW_WRITE: Duration = Duration::from_millis(5);
/// The time in which a peek reads.
const PEEK: Duration = Duration::from_secs(2);
const MAX_TOLD_STATEMENTS: usize = 6;

type Response = Option<HttpResponse>;

struct Replay<'a> {
    prober: &'a Prober<'a>,
    renaming: RefCell<Renaming>,
}

impl Prober<'_> {
    pub(super) async fn replay(&self, steps: &[Step], max_steps: u64) -> Result<(), Error> {
        let exchanges = &self.suite.exchanges;
        let mut next = steps[0].request;

        // Dropping the tests kills them.
        self.run_tests_until(exchanges[next].sent.order, self.run_tests()).await?;
        self.note_operation(0, EventType::Ok, "tests", "");
        self.simulation.abandon_hold();
        sleep(DRAIN).await;

        let replay = Replay { prober: self, renaming: RefCell::default() };
        let last_step = self.recorder.steps_of_load.get().saturating_add(max_steps);
        for (position, step) in steps.iter().enumerate() {
            while next < step.request && self.recorder.steps_of_load.get() <= last_step {
                replay.repeat(next).await;
                next += 1;
            }
            if next < step.request || self.recorder.steps_of_load.get() > last_step && position > 0 {
                break;
            }

            let observed = replay.take_step(step).await?;
            self.notes.outcome.borrow_mut().observed.push(observed.clone());
            next = step.other + 1;

            // Later steps must find the state that the controls have left.
            if let Some(later) = steps.get(position + 1) {
                for request in undone_requests(step, &observed, later) {
                    replay.repeat(request).await;
                }
            }
        }
        Ok(())
    }
}

impl Replay<'_> {
    fn exchange(&self, request: usize) -> &Exchange {
        &self.prober.suite.exchanges[request]
    }

    /// Sends a request, and pauses as the tests did after it.
    async fn repeat(&self, request: usize) {
        let response = self.send(request).await;
        self.learn(request, [&response]);

        let next_ms = self.prober.suite.exchanges.get(request + 1).map_or(0, |next| next.sent.at_ms);
        let pause_ms = next_ms.saturating_sub(self.exchange(request).answered.at_ms);
        sleep(Duration::from_millis(pause_ms).min(MAX_PAUSE)).await;
    }

    async fn send(&self, request: usize) -> Response {
        let Exchange { caller, request, .. } = self.exchange(request);
        let bytes = self.renaming.borrow().encode(request);
        timeout(REQUEST_LIMIT, self.prober.simulation.ask(*caller, &request.method, &bytes)).await.ok()?
    }

    /// Of two copies of a request, later ones follow the one whose answer is more like the recorded one.
    fn learn<'r>(&self, request: usize, responses: impl IntoIterator<Item = &'r Response>) {
        let recorded = self.exchange(request);
        let accepted = responses.into_iter().flatten().filter(|response| is_accepted(response.status));

        if let Some(response) = accepted.min_by_key(|response| changed_names(recorded, response)) {
            self.renaming.borrow_mut().learn(recorded, response);
        }
    }

    /// Sends one of the two requests of a step, as an operation of the history.
    async fn invoke(&self, step: &Step, side: Side) -> Response {
        let Exchange { name, .. } = self.exchange(step.request_of(side));
        let (method, path) = name.route.split_once(' ').expect("a route has a method");

        self.prober.note_operation(side as u32, EventType::Invoke, method, path);
        let response = self.send(step.request_of(side)).await;
        self.prober.note_operation(side as u32, EventType::Ok, method, &answer_words(&response));
        response
    }

    async fn take_step(&self, step: &Step) -> Result<Observed, Error> {
        let earlier = self.read(step, 0).await;
        sleep(BETWEEN_ROUNDS).await;
        let before = self.read(step, 0).await;

        let restless = earlier.differences(&before, &Masks::default());
        let mut observed = Observed { before, restless, ..Observed::default() };
        let began = self.prober.wire.tape().order;

        let responses = match &step.act {
            Act::Serial { order, pause, .. } => self.send_in_order(step, order, *pause, &mut observed).await,
            Act::Peek(before) => self.peek(step, before, &mut observed).await,
            Act::Stop(nodes) => self.stop_after(step, nodes).await?,
            Act::Cut(before) => self.cut(step, before, &mut observed).await?,
            Act::Overlap { before, hold } => self.overlap(step, before.as_ref(), *hold, &mut observed).await,
        };
        self.learn_from(step, &responses);
        observed.answers =
            responses.iter().map(|(side, response)| (*side, response.as_ref().map(|one| one.status))).collect();
        if responses.len() == 2 {
            observed.effects = self.count_effects(step, began);
        }
        let decoded_bytes = std::mem::take(&mut self.prober.wire.tape().decoded_bytes);
        self.prober.recorder.charge((decoded_bytes / DECODED_BYTES_PER_STEP) as u64);

        sleep(step.wait).await;
        if let Act::Serial { restart, .. } = &step.act
            && !restart.is_empty()
        {
            self.prober.restart(restart).await?;
            sleep(step.wait).await;
        }

        let has_stopped = !self.prober.notes.stops.borrow().is_empty();
        let retries = if has_stopped { MAX_RETRIES } else { 0 };
        if step.rereads {
            self.read(step, retries).await;
        }
        Ok(Observed { after: self.read(step, retries).await, ..observed })
    }

    /// Only statements that the tests' own requests have made count, since a worker may poll meanwhile.
    fn count_effects(&self, step: &Step, since: u64) -> usize {
        let recorded = [step.request, step.other].map(|request| self.exchange(request).own_statements());
        let is_own = |one: &Statement| {
            recorded.iter().copied().flatten().any(|own| own.node == one.node && own.name == one.name)
        };

        let statements = statements::since(&self.prober.wire.tape(), since);
        statements.iter().filter(|one| one.writes() && !one.may_be_idle && is_own(one)).count()
    }

    fn learn_from(&self, step: &Step, responses: &[(Side, Response)]) {
        for request in [step.request, step.other] {
            let own = responses.iter().filter(|(side, _)| step.request_of(*side) == request);
            self.learn(request, own.map(|(_, response)| response));
        }
    }

    async fn read(&self, step: &Step, mut retries: u32) -> State {
        let mut state = State::default();

        for (reader, read) in step.reads.iter().enumerate().filter(|(reader, _)| !step.skipped_readers.contains(reader))
        {
            let mut response = self.send(*read).await;
            while retries > 0 && response.as_ref().is_none_or(|response| response.status >= 500) {
                retries -= 1;
                sleep(RETRY_PAUSE).await;
                response = self.send(*read).await;
            }
            let answer = response.map(|one| (one.status, String::from_utf8_lossy(&one.body).into_owned()));
            self.add_to(&mut state, reader, self.exchange(*read).route(), answer);
        }

        for (reader, (name, output)) in (step.reads.len()..).zip(self.prober.tester.observe_state().await) {
            let answer = output.map_or((FAILED_OBSERVER, String::new()), |output| (200, output));
            self.add_to(&mut state, reader, &name, Some(answer));
        }
        state
    }

    fn add_to(&self, state: &mut State, reader: usize, route: &str, answer: Option<(u16, String)>) {
        let masked = answer.as_ref().map(|(status, body)| (*status, self.prober.recorder.secrets.mask(body)));
        state.add(reader, route, masked.as_ref().map(|(status, body)| (*status, body.as_bytes())));
    }

    async fn send_in_order(
        &self,
        step: &Step,
        order: &[Side],
        pause: Option<Duration>,
        observed: &mut Observed,
    ) -> Vec<(Side, Response)> {
        let mut responses = Vec::new();
        for side in order {
            if let (Some(pause), false) = (pause, responses.is_empty()) {
                self.learn_from(step, &responses);
                observed.between = Some(self.read(step, 0).await);
                sleep(pause).await;
            }
            responses.push((*side, self.invoke(step, *side).await));
        }
        responses
    }

    async fn peek(&self, step: &Step, before: &StatementName, observed: &mut Observed) -> Vec<(Side, Response)> {
        self.set_trap(before, Some(PEEK));
        let mut request = pin!(self.invoke(step, Side::A));

        let (response, midway) = tokio::select! {
            biased;
            () = self.prober.until_caught() => {
                let (response, midway, ()) = tokio::join!(biased; request, self.read(step, 0), self.release_after(PEEK));
                (response, midway)
            }
            response = &mut request => (response, self.read(step, 0).await),
        };
        observed.between = Some(midway);
        vec![(Side::A, response)]
    }

    async fn stop_after(&self, step: &Step, nodes: &[usize]) -> Result<Vec<(Side, Response)>, Error> {
        let began = self.announce(step, "");
        self.prober.wire.tape().delay_of_writes = Some(SLOW_WRITE);
        let response = self.invoke(step, Side::A).await;
        self.prober.wire.tape().delay_of_writes = None;

        self.tell_statements(began, None, "it");
        self.tell_answer(step, "", &response);
        self.prober.restart(nodes).await?;
        Ok(vec![(Side::A, response)])
    }

    /// If the statement does not come, the node is stopped after the answer.
    async fn cut(
        &self,
        step: &Step,
        before: &StatementName,
        observed: &mut Observed,
    ) -> Result<Vec<(Side, Response)>, Error> {
        let node = self.set_trap(before, None);
        let began = self.announce(step, "");
        let mut request = pin!(self.invoke(step, Side::A));

        let early = tokio::select! {
            biased;
            () = self.prober.until_caught() => None,
            response = &mut request => Some(response),
        };
        self.tell_statements(began, early.is_none().then_some((node, before)), "it");
        observed.has_missed = early.is_some() && before.nth != u32::MAX;
        self.prober.wire.tape().set_trap(None);

        let answer = async { if let Some(response) = early { response } else { request.await } };
        let nodes = [node];
        let (restarted, response) = tokio::join!(biased; self.prober.restart(&nodes), answer);
        restarted.map(|()| vec![(Side::A, response)])
    }

    async fn overlap(
        &self,
        step: &Step,
        before: Option<&StatementName>,
        hold: Duration,
        observed: &mut Observed,
    ) -> Vec<(Side, Response)> {
        let node = before.map(|before| self.set_trap(before, Some(hold)));
        let began = self.announce(step, "request A: ");
        let mut first = pin!(async {
            let response = self.invoke(step, Side::A).await;
            self.tell_answer(step, " to A", &response);
            response
        });

        if let Some(caught) = node.zip(before) {
            tokio::select! {
                biased;
                () = self.prober.until_caught() => self.tell_statements(began, Some(caught), "A"),
                response = &mut first => {
                    self.prober.wire.tape().set_trap(None);
                    observed.has_missed = true;
                    return vec![(Side::A, response), (Side::B, self.invoke(step, Side::B).await)];
                }
            }
        }

        let second = async {
            let began = self.prober.wire.tape().order;
            let sent = Instant::now();
            let response = self.invoke(step, Side::B).await;

            // After the hold, the statements of both requests are mixed.
            let is_alone = before.is_some() && sent.elapsed() < hold;
            let statements = if is_alone { self.statement_words(began, None, "it") } else { None };
            let made = statements.map(|(node, words)| format!(". {} {words}", self.prober.recorder.nodes[node]));
            let route = self.exchange(step.other).route();
            self.tell_answer(step, &format!(" to request B: {route}{}", made.unwrap_or_default()), &response);
            response
        };
        let (first, second, ()) = tokio::join!(biased; first, second, self.release_after(hold));
        vec![(Side::A, first), (Side::B, second)]
    }

    async fn release_after(&self, hold: Duration) {
        sleep(hold).await;
        while !self.prober.simulation.release_hold() {
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns the node.
    fn set_trap(&self, before: &StatementName, hold: Option<Duration>) -> usize {
        let node =
            self.prober.recorder.nodes.iter().position(|node| *node == before.node).expect("the plan has the node");
        self.prober.wire.tape().set_trap(Some(Trap::Statement {
            node,
            name: before.statement.clone(),
            nth: before.nth,
            hold,
        }));
        node
    }

    /// Returns the order after which the statements of the request come.
    fn announce(&self, step: &Step, title: &str) -> u64 {
        let exchange = self.exchange(step.request);
        self.prober.tell(exchange.caller.host, format!("sent {title}{}", exchange.route()));
        self.prober.wire.tape().order
    }

    fn tell_answer(&self, step: &Step, suffix: &str, response: &Response) {
        self.prober.tell(self.exchange(step.request).caller.host, format!("got {}{suffix}", answer_words(response)));
    }

    fn tell_statements(&self, since: u64, caught: Option<(usize, &StatementName)>, request: &str) {
        if let Some((node, words)) = self.statement_words(since, caught, request) {
            self.prober.tell(node, words);
        }
    }

    /// The node that was caught before a statement, or else the last one that wrote, with the words for its statements.
    fn statement_words(
        &self,
        since: u64,
        caught: Option<(usize, &StatementName)>,
        request: &str,
    ) -> Option<(usize, String)> {
        let mut all = statements::since(&self.prober.wire.tape(), since);
        let last_writer = all.iter().rfind(|statement| statement.writes()).or(all.last());
        let node = caught.map(|(node, _)| node).or(last_writer.map(|statement| statement.node))?;

        all.retain(|statement| statement.node == node);
        if let Some((_, before)) = caught {
            all.truncate(all.iter().rposition(|statement| statement.name == before.statement).unwrap_or(all.len()));
        }

        all.retain(|statement| statement.effect != Effect::LockFile);
        all.dedup_by(|next, last| next.effect == Effect::WriteFile && next.name == last.name);

        let mut names = Vec::from_iter(all.iter().map(|statement| statement.name.as_str()));
        if names.len() > MAX_TOLD_STATEMENTS {
            names.splice(..=names.len() - MAX_TOLD_STATEMENTS, ["…"]);
        }
        let made = (!names.is_empty()).then(|| format!("made {} for {request}", names.join(", ")));
        let held = caught.map(|(_, before)| format!("was caught before {}", before.statement));
        Some((node, Vec::from_iter(made.into_iter().chain(held)).join(", and ")))
    }
}

/// The requests that a cut has undone, or that have lost a conflict. A further cut of the same request needs it undone.
fn undone_requests(step: &Step, observed: &Observed, later: &Step) -> Vec<usize> {
    match step.act {
        Act::Cut(_) if !observed.has_changed() && later.request != step.request => vec![step.request],
        Act::Overlap { .. } => {
            let lost = observed.answers.iter().filter(|(_, status)| matches!(status, None | Some(409 | 500..)));
            lost.map(|(side, _)| step.request_of(*side)).collect()
        }
        _ => Vec::new(),
    }
}

fn answer_words(response: &Response) -> String {
    response.as_ref().map_or("no answer".to_owned(), |response| format!("the answer {}", response.status))
}
