//! The settings of a test that describe how its service is operated, and the rules over the service's events.

use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::{Claim, Rule};
use shakedown_simulator::plan::LASTING_MS;
use shakedown_simulator::run::runner::{HUNG_REQUEST, Supervisor, THREAD_PANIC};
use shakedown_simulator::search::LONGEST_GRACE;
use shakedown_simulator::simulation::host::host_context::advice::AS_PROGRAM;
use shakedown_simulator::stand_ins::{NewInvariant, UNSUPPORTED};
use shakedown_system::{Invariant, Observation, Violation};
use shakedown_workloads::operations::rule_of;

use super::{Summary, Test};

#[derive(Clone, Default)]
pub(crate) struct Service {
    pub supervisor: Supervisor,
    /// Parts of the refusals that do not fail the test.
    pub allowed: Vec<String>,
    pub grace: Option<Duration>,
    pub idle: Option<Duration>,
    pub recovery: Option<Duration>,
    pub reread_after: Option<Duration>,
    pub is_mild: bool,
    pub has_fixed_addresses: bool,
    pub fails_accepts: bool,
    pub sync_may_lose_name: bool,
    pub requires_flags: bool,
    /// The kinds of faults, if the test restricts them.
    pub kinds: Option<Vec<&'static str>>,
    /// True if the workload lets the ending repeat its operations.
    pub may_repeat: bool,
    /// True if the system has invariants of its own.
    pub has_invariants: bool,
    /// Each rule over events, with the name of its event.
    event_rules: Vec<(Rule, &'static str, NewInvariant)>,
}

impl<S, W> Test<S, W> {
    /// Sets whether a supervisor starts a process again, 100 ms after it has returned or called `exit`. Without one,
    /// which is the default, such an end fails the test. A panic does in any case, and so does a node that can't
    /// start even after the cluster has recovered.
    pub fn restarts(mut self, restarts: bool) -> Test<S, W> {
        self.service.supervisor.restarts = restarts;
        self
    }

    /// Sets a variable in the environment of all nodes. `std::env::var` reads it; `std::env::vars` does not list it.
    pub fn env(self, name: &str, value: impl Into<String>) -> Test<S, W> {
        let value = value.into();
        self.env_of_each(name, move |_| value.clone())
    }

    /// Like [`Test::env`], with a value that depends on the name of the node.
    pub fn env_of_each(mut self, name: &str, value: impl Fn(&str) -> String + Send + Sync + 'static) -> Test<S, W> {
        self.service.supervisor.variables.push((name.to_owned(), Arc::new(value)));
        self
    }

    /// Accepts each refusal whose description contains this text: a statement that a stand-in does not know, or a call
    /// that is not simulated. The service still gets its error. Any other refusal fails the test.
    pub fn allow(mut self, refusal: &str) -> Test<S, W> {
        self.service.allowed.push(refusal.to_owned());
        self
    }

    /// Adds a graceful stop to the faults of each seed. All nodes get SIGTERM, and may then end without an error. Each starts
    /// again 100 ms later. The others are killed and started again after the `grace` period. The pauses that may fall into it
    /// are added to it.
    ///
    /// All nodes share the handlers of signals. So the signal can't spare a node, and the seeds run one at a time.
    pub fn graceful_stop(mut self, grace: Duration) -> Test<S, W> {
        self.service.grace = Some(grace);
        self
    }

    /// Sets how long the healed service is idle before the final reads, so that its background work can finish. The
    /// default is 800 ms.
    pub fn idle(mut self, time: Duration) -> Test<S, W> {
        self.service.idle = Some(time);
        self
    }

    /// Sets the time that the service has for its own timeouts and backoff, once all faults have ended. It must then
    /// answer again, and meet its final rules. The default is two minutes, the longest outage, or four times the
    /// longest of its [`timeouts`](shakedown_system::Properties::timeouts). The time for which TCP may back off is added.
    pub fn recovery(mut self, time: Duration) -> Test<S, W> {
        self.service.recovery = Some(time);
        self
    }

    /// Limits the idle time after which the final reads are done once more, to show what timers do later. The default is
    /// five minutes. Set it below the lifetime of data that expires by design; with zero, there are no such reads.
    pub fn reread_after(mut self, longest: Duration) -> Test<S, W> {
        self.service.reread_after = Some(longest);
        self
    }

    /// Lets each node and stand-in keep its address. By default, some come back from a restart under a new one, as pods do,
    /// so that a service must look up a name for each connection.
    pub fn fixed_addresses(mut self) -> Test<S, W> {
        self.service.has_fixed_addresses = true;
        self
    }

    /// Lets some calls of `accept` fail in half of the seeds, as when descriptors run out for a moment. This is not the
    /// default, because it ends every server that has `listener.accept().await?`.
    pub fn failing_accepts(mut self) -> Test<S, W> {
        self.service.fails_accepts = true;
        self
    }

    /// Sets whether the sync of a file also makes its name durable, as on ext4 and XFS. That is the default. POSIX does not
    /// promise it, so with `false` a new file needs a sync of its directory.
    pub fn sync_keeps_name(mut self, keeps: bool) -> Test<S, W> {
        self.service.sync_may_lose_name = !keeps;
        self
    }

    /// Fails the test if the build lacks `--cfg tokio_unstable`, without which tasks do not race. By default, that is only
    /// a warning. The variable `RUSTFLAGS`, which CI often sets, replaces the flags of the project.
    pub fn require_flags(mut self) -> Test<S, W> {
        self.service.requires_flags = true;
        self
    }

    /// Uses the mild simulation: tasks run in one order, every write arrives whole, a pause spares spawned tasks, and
    /// outages last a second or two. The service has five seconds to recover.
    pub fn mild(mut self) -> Test<S, W> {
        self.service.is_mild = true;
        self
    }

    /// Adds a rule over the `tracing` events whose field `event` has this value, from all nodes and in their order. The
    /// first argument of the rule is its state, which each run starts with the default. Its error says what is wrong.
    ///
    /// The test also fails if no run has such an event. Events of other threads, as in `spawn_blocking`, are not seen.
    pub fn on_event<T: Default + 'static>(
        mut self,
        rule: &str,
        event: &'static str,
        holds: impl Fn(&mut T, &dyn Observation) -> Result<(), String> + Send + Sync + 'static,
    ) -> Test<S, W> {
        let (rule, holds) = (rule_of(rule), Arc::new(holds));
        let new = move || {
            let (holds, mut state) = (Arc::clone(&holds), T::default());
            Box::new(EventRule { rule, event, seen: 0, holds: Box::new(move |seen| holds(&mut state, seen)) }) as _
        };
        self.service.event_rules.push((rule, event, Arc::new(new)));
        self
    }
}

impl Service {
    pub(crate) fn rules(&self) -> Vec<Rule> {
        self.event_rules.iter().map(|(rule, ..)| *rule).collect()
    }

    /// A sentence for each time that is longer than a plan allows.
    pub(crate) fn cut_settings(&self) -> Vec<String> {
        let limits = [
            ("recovery", self.recovery, Duration::from_millis(LASTING_MS)),
            ("reread_after", self.reread_after, Duration::from_millis(LASTING_MS)),
            ("graceful_stop", self.grace, LONGEST_GRACE),
        ];
        let cut = limits.into_iter().filter(|(_, time, longest)| *time > Some(*longest));
        cut.map(|(name, _, longest)| format!("the time of .{name}(…) is cut to its limit of {longest:?}")).collect()
    }

    pub(crate) fn invariants(&self) -> Vec<NewInvariant> {
        let allowed: Arc<[String]> = self.allowed.clone().into();
        let supported: NewInvariant = Arc::new(move || Box::new(Supported(Arc::clone(&allowed))));
        self.event_rules.iter().map(|(.., new)| Arc::clone(new)).chain([supported]).collect()
    }

    /// A sentence for each rule that never saw its event.
    pub(crate) fn untested(&self, summary: &Summary) -> Vec<String> {
        let is_idle = |rule: &Rule| summary.runs.iter().all(|run| run.unexercised().any(|idle| idle == rule.name));
        let sentence = |(rule, event, _): &(Rule, &str, _)| {
            let rule = rule.summary;
            format!("the rule `{rule}` was never tested: no task emitted `tracing::info!(event = {event:?}, …)`")
        };

        let mut untested: Vec<String> =
            self.event_rules.iter().filter(|(rule, ..)| is_idle(rule)).map(sentence).collect();
        if is_idle(&HUNG_REQUEST) {
            let advice = "use .faults(&[]), without .versions(…) or .graceful_stop(…)";
            untested.push(format!("`hung-request` was never tested, because every run had faults: {advice}"));
        }
        if is_idle(&THREAD_PANIC) {
            untested.push("`thread-panic` was never tested, because the program calls `panic::set_hook`".to_owned());
        }
        untested
    }
}

type Observing = Box<dyn FnMut(&dyn Observation) -> Result<(), String>>;

struct EventRule {
    rule: Rule,
    event: &'static str,
    seen: u64,
    holds: Observing,
}

impl Invariant for EventRule {
    fn name(&self) -> &'static str {
        self.rule.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(self.rule.into())
    }

    /// A run without the event may pass, as long as another one has it.
    fn judged(&self) -> u64 {
        self.seen.max(1)
    }

    fn is_exercised(&self) -> bool {
        self.seen > 0
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        if observation.event() != self.event {
            return Ok(());
        }
        self.seen += 1;
        (self.holds)(observation).map_err(Violation)
    }
}

pub(crate) const NOT_SIMULATED: &str = "not-simulated";

/// Fails a run in which the service used something that is not simulated, unless it contains one of these texts.
struct Supported(Arc<[String]>);

impl Invariant for Supported {
    fn name(&self) -> &'static str {
        NOT_SIMULATED
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        let what = if observation.event() == UNSUPPORTED { observation.text("what") } else { None };
        match what.filter(|what| !self.0.iter().any(|allowed| what.contains(allowed))) {
            Some(what) => Err(Violation(format!(
                "on {}, {what}. If the service works without it, add .allow(\"…\") with a part of this text. {AS_PROGRAM}",
                observation.node()
            ))),
            None => Ok(()),
        }
    }
}
