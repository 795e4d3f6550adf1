//! A workload from your own operations and results, with rules as closures over them.
//!
//! ```text
//!   draw ──► O ──Invoke::invoke──► Outcome<R> ──┬── as `Debug` prints them ──► history, rows and pages
//!                                               └── as values ───────────────► rules
//! ```

mod calls;
mod draw;
mod model;
mod printed;
mod rules;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::{Arc, Mutex, PoisonError};

use rand::Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use shakedown_checkers::measure::time_figure;
use shakedown_checkers::{Budget, History, Rule, Undecided, Value, Verdict};

use crate::{Check, FinalRead, Invocation, Outcome, Reader, Workload, nodes_read_last};
use calls::Log;

pub use calls::{Call, Calls};
pub use draw::Draw;
pub use printed::rule_of;

type Drawing<O> = Arc<dyn Fn(&mut Draw) -> O + Send + Sync>;
type Judging<O, R> = Arc<dyn Fn(&History, &Calls<'_, O, R>, &Budget) -> Verdict + Send + Sync>;
type Reaching<O, R> = Arc<dyn Fn(&Calls<'_, O, R>) -> bool + Send + Sync>;

/// Operations of the type `O` with results of the type `R`. A client performs them by implementing
/// [`Invoke`](crate::Invoke) for this type. Every rule counts, without a claim.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use shakedown_workloads::Operations;
///
/// #[derive(Clone, Debug, Serialize, Deserialize)]
/// enum Account {
///     Pay(i64),
///     Balance,
/// }
///
/// let account = Operations::new(|draw| if draw.chance(0.7) { Account::Pay(draw.range(1..=9)) } else { Account::Balance })
///     .always("the balance is never negative", |calls| match calls.ok().find(|(_, balance)| **balance < 0) {
///         Some((operation, balance)) => Err(format!("{operation:?} left {balance}")),
///         None => Ok(()),
///     })
///     .model("the replicas act as one account", 100, |balance: &mut i64, operation| {
///         if let Account::Pay(amount) = operation && amount <= balance {
///             *balance -= amount;
///         }
///         *balance
///     })
///     .sometimes("the account is empty", |calls| calls.ok().any(|(_, balance)| *balance == 0));
/// ```
pub struct Operations<O, R> {
    draw: Drawing<O>,
    probe: Drawing<O>,
    setup: Vec<O>,
    final_reads: Vec<O>,
    /// The rules of [`Operations::finally`].
    final_rules: Vec<Rule>,
    rules: Vec<(Rule, Judging<O, R>)>,
    goals: Vec<(Rule, Reaching<O, R>)>,
    /// The operations and results of one run. A history holds only their text.
    log: Arc<Mutex<Log<O, R>>>,
}

impl<O: Clone, R> Clone for Operations<O, R> {
    fn clone(&self) -> Self {
        Operations {
            draw: self.draw.clone(),
            probe: self.probe.clone(),
            setup: self.setup.clone(),
            final_reads: self.final_reads.clone(),
            final_rules: self.final_rules.clone(),
            rules: self.rules.clone(),
            goals: self.goals.clone(),
            log: self.log.clone(),
        }
    }
}

impl<O: Debug + Serialize + Send + Sync + 'static, R: Debug + Send + Sync + 'static> Operations<O, R> {
    /// Clients invoke the operations that this function draws. It must take all chance from the [`Draw`].
    pub fn new(draw: impl Fn(&mut Draw) -> O + Send + Sync + 'static) -> Self {
        let draw: Drawing<O> = Arc::new(draw);
        Operations {
            probe: draw.clone(),
            draw,
            setup: Vec::new(),
            final_reads: Vec::new(),
            final_rules: Vec::new(),
            rules: Vec::new(),
            goals: Vec::new(),
            log: Arc::default(),
        }
    }

    /// Sets operations that one client performs before all others start, and before any fault.
    #[must_use]
    pub fn first(self, setup: impl IntoIterator<Item = O>) -> Self {
        Operations { setup: setup.into_iter().collect(), ..self }
    }

    /// Sets the operations of which one must succeed for each client after all faults have ended. By default any will
    /// do, so a service that only answers reads counts as recovered.
    #[must_use]
    pub fn recovered_by(self, draw: impl Fn(&mut Draw) -> O + Send + Sync + 'static) -> Self {
        Operations { probe: Arc::new(draw), ..self }
    }

    fn with_rule(
        mut self,
        rule: Rule,
        judge: impl Fn(&History, &Calls<'_, O, R>, &Budget) -> Verdict + Send + Sync + 'static,
    ) -> Self {
        self.rules.push((rule, Arc::new(judge)));
        self
    }

    /// Adds a rule over all calls of a run. Its error says what is wrong.
    ///
    /// After an error, it is also called with fewer calls, to find those that give the same error.
    #[must_use]
    pub fn always(
        self,
        rule: &str,
        holds: impl Fn(&Calls<'_, O, R>) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        let rule = rule_of(rule);
        self.with_rule(rule, move |_, calls, _| rules::judge(rule, calls, &[], &holds))
    }

    /// Adds a rule over the final state. When all faults are healed, the clients perform the `reads` at every node,
    /// before and after the operations that show the recovery. The reads must not change the state.
    ///
    /// The rule is called for each client and node: with the reads, in this order and all with a result, and with the
    /// earlier calls that are no final reads. While it fails, the reads are repeated until the time to recover is over.
    #[must_use]
    pub fn finally(
        mut self,
        rule: &str,
        reads: impl IntoIterator<Item = O>,
        holds: impl Fn(&Calls<'_, O, R>, &Calls<'_, O, R>) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        let rule = rule_of(rule);
        self.final_rules.push(rule);

        let first = self.final_reads.len();
        self.final_reads.extend(reads);
        let own = first..self.final_reads.len();
        self.with_rule(rule, move |history, calls, _| rules::judge_final(rule, history, calls, own.clone(), &holds))
    }

    /// Adds the rule that the service acts as one copy of this state (linearizability). `step` performs an operation on
    /// the state and returns its result.
    #[must_use]
    pub fn model<S>(self, rule: &str, initial: S, step: impl Fn(&mut S, &O) -> R + Send + Sync + 'static) -> Self
    where
        S: Clone + Eq + Hash + Debug + Send + Sync + 'static,
        R: PartialEq,
    {
        self.model_of_each(rule, |_| (), initial, step)
    }

    /// Like [`Operations::model`], with one state for each key. The search is much faster than with one state for all.
    #[must_use]
    pub fn model_of_each<K: Ord, S>(
        self,
        rule: &str,
        key: impl Fn(&O) -> K + Send + Sync + 'static,
        initial: S,
        step: impl Fn(&mut S, &O) -> R + Send + Sync + 'static,
    ) -> Self
    where
        S: Clone + Eq + Hash + Debug + Send + Sync + 'static,
        R: PartialEq,
    {
        self.with_rule(rule_of(rule), move |history, calls, budget| {
            let mut objects: BTreeMap<K, Vec<_>> = BTreeMap::new();
            calls.iter().for_each(|call| objects.entry(key(call.operation)).or_default().push(call.id));
            model::judge(history, calls, objects.into_values(), (&initial, &step), budget)
        })
    }

    /// Adds something that must happen in at least one run of a test. Otherwise the test fails, because its other rules
    /// may not have been exercised.
    ///
    /// A test also repeats some of the runs in which it happened, with a fault moved to that moment.
    #[must_use]
    pub fn sometimes(
        mut self,
        goal: &str,
        is_reached: impl Fn(&Calls<'_, O, R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.goals.push((rule_of(goal), Arc::new(is_reached)));
        self
    }
}

fn unknown(reason: impl Into<String>) -> Verdict {
    Verdict::Unknown(Undecided { reason: reason.into() })
}

impl<O, R> Workload for Operations<O, R>
where
    O: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static,
    R: Debug + Send + Sync + 'static,
{
    type Planned = O;
    type Operation = O;
    type Value = R;
    type Memory = ();

    fn name(&self) -> &'static str {
        "operations"
    }

    /// Each run calls this, and gets a log of its own.
    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Self, String> {
        match parameters.is_null() {
            true => Ok(Operations { log: Arc::default(), ..self.clone() }),
            false => Err("operations has no parameters".to_owned()),
        }
    }

    fn setup(&self) -> Vec<O> {
        self.setup.clone()
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<O> {
        let mut draw = Draw::for_plan(client, clients, chance.next_u64());
        (0..operations).map(|nth| (self.draw)(draw.at(nth))).collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<O> {
        vec![(self.probe)(&mut Draw::for_probe(client, attempt))]
    }

    fn last_look(&self, _: u32, clients: u32, _: &[String]) -> Vec<FinalRead<O>> {
        let mut log = self.log.lock().unwrap_or_else(PoisonError::into_inner);
        log.clients = clients;
        log.reads_per_node = self.final_reads.len();

        self.final_reads.iter().map(|read| FinalRead { operation: read.clone(), at: None }).collect()
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<O>> {
        let Reader { client, clients, nodes, .. } = reader;
        let reads = self.last_look(client, clients, nodes);

        let mut all = Vec::new();
        for node in nodes_read_last(client, clients, nodes) {
            all.extend(reads.iter().map(|read| FinalRead { at: Some(node.clone()), ..read.clone() }));
        }
        all
    }

    fn may_converge_to(&self, rule: Rule) -> bool {
        self.final_rules.contains(&rule)
    }

    /// A probe of its own says that other operations need not succeed after the faults.
    fn may_repeat_operations(&self) -> bool {
        Arc::ptr_eq(&self.probe, &self.draw)
    }

    fn resolve(planned: &O, (): &()) -> O {
        planned.clone()
    }

    fn invocation(operation: &O) -> Invocation {
        printed::invocation(&format!("{operation:?}"))
    }

    fn completion(_: &O, result: &R) -> Value {
        printed::value(&format!("{result:?}"))
    }

    fn witness(&self, index: u64, operation: &O, outcome: Option<Outcome<R>>) {
        let outcome = outcome.unwrap_or_else(|| Outcome::Info("the run ended first".to_owned()));
        self.log.lock().unwrap_or_else(PoisonError::into_inner).calls.insert(index, (operation.clone(), outcome));
    }

    fn checks(&self) -> Vec<Check> {
        let check = |(rule, judge): &(Rule, Judging<O, R>)| {
            let (log, judge) = (Arc::clone(&self.log), Arc::clone(judge));
            Check::claim(*rule, move |history, budget| {
                match Calls::new(history, &log.lock().unwrap_or_else(PoisonError::into_inner)) {
                    Some(calls) => judge(history, &calls, budget),
                    None => unknown("typed rules judge only the runs of their own test"),
                }
            })
        };
        self.rules.iter().map(check).collect()
    }

    fn rules(&self) -> Vec<Rule> {
        self.rules.iter().map(|(rule, _)| *rule).collect()
    }

    fn goals(&self) -> Vec<Rule> {
        self.goals.iter().map(|(goal, _)| *goal).collect()
    }

    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        let log = self.log.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(calls) = Calls::new(history, &log) else { return Vec::new() };
        let figure = |(goal, is_reached): &(Rule, Reaching<O, R>)| {
            Some((crate::interned(&time_figure(goal.name)), rules::reached_at(&calls, &**is_reached)?))
        };
        self.goals.iter().filter_map(figure).collect()
    }
}
