//! The workload of a system file with `[rules]`. Its client program draws the operations and names the final reads.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use shakedown_checkers::history::NEVER;
use shakedown_checkers::{History, Operation, Rule, Value};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_workloads::{
    Check, FinalRead, Invocation, Outcome, Reader, Workload, interned, unique, unique_for_probe,
};

use super::program::{Program, SystemFile};
use super::rules::{self, Rules};
use crate::protocol::bodies;
use crate::protocol::session::{Served, Session};

pub(crate) const OWN: &str = "own";

/// The types of the protocol itself.
const RESERVED: [&str; 4] = ["init", "draw", "final_reads", "judge"];
/// Begins the error of an operation that a rule of the application has refused.
const REFUSED: &str = "refused: ";
/// The operations among which a probe looks for each type.
const PROBE_DRAWS: i64 = 50;

#[derive(Clone)]
pub(crate) struct Own {
    pub(super) program: Arc<Program>,
    round: Arc<Mutex<Round>>,
}

/// The latest round of final reads.
#[derive(Default)]
pub(super) struct Round {
    pub reads: Vec<Request>,
    /// True if a judgement of it has said that the service is still at work.
    pub has_open_work: bool,
    pub breaks_rule: bool,
    /// Each client with the types of operations that were answered since.
    answered: BTreeSet<(u32, String)>,
}

/// An operation, in plans and as a request.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Request {
    #[serde(rename = "type", deserialize_with = "own_type")]
    kind: String,
    #[serde(flatten)]
    fields: Map<String, Json>,
}

fn own_type<'de, D: serde::Deserializer<'de>>(text: D) -> Result<String, D::Error> {
    match String::deserialize(text)? {
        kind if RESERVED.contains(&&*kind) => Err(serde::de::Error::custom(format!("the type {kind} is reserved"))),
        kind => Ok(kind),
    }
}

#[derive(Deserialize)]
struct Drawn {
    operation: Request,
}

#[derive(Deserialize)]
struct FinalReads {
    operations: Vec<Request>,
}

/// True if the application has answered an operation with "no", as a shop that is sold out does. The format of
/// histories has only the error to store that in.
pub(crate) fn was_refused(operation: &Operation<'_>) -> bool {
    matches!(operation.error(), Some(Value::Text(error)) if error.starts_with(REFUSED))
}

impl Own {
    pub(crate) fn new(file: Arc<dyn SystemFile>) -> Own {
        Own { program: Arc::new(Program::new(file, "", Arc::default())), round: Arc::default() }
    }

    pub(super) fn rules_of_file(&self) -> &Rules {
        self.program.file.rules().expect("only a file with rules has this workload")
    }

    pub(super) fn round(&self) -> MutexGuard<'_, Round> {
        self.round.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// After a mistake the operations are empty, and the run reports that mistake.
    fn draw(&self, client: u32, uniques: impl Iterator<Item = i64>, chance: &mut impl Rng) -> Vec<Request> {
        let request = |(nth, unique)| json!({"type": "draw", "seed": chance.next_u32(), "client": client, "nth": nth, "unique": unique});
        let requests: Vec<Json> = uniques.enumerate().map(request).collect();

        match self.program.ask(&requests) {
            Some(all) => all.into_iter().map(|Drawn { operation }| operation).collect(),
            None => vec![Request::default(); requests.len()],
        }
    }
}

impl Workload for Own {
    type Planned = Request;
    type Operation = Request;
    type Value = Value;
    type Memory = ();

    fn name(&self) -> &'static str {
        OWN
    }

    fn summary(&self) -> &'static str {
        "the operations that the client program draws"
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Request> {
        self.draw(client, (0..operations).map(|nth| unique(client, clients, nth)), chance)
    }

    /// Nothing says which operations write, so each type must get an answer. A refusal is one.
    fn probe(&self, client: u32, attempt: u32) -> Vec<Request> {
        let first = unique_for_probe(client, attempt);
        let uniques = (0..PROBE_DRAWS).map(|nth| first + nth * 1_000_000);
        let mut drawn = self.draw(client, uniques, &mut Seed(first as u64).stream("probe"));

        let mut covered = if attempt == 0 { BTreeSet::new() } else { self.round().answered.clone() };
        drawn.retain(|request| self.mistake().is_none() && covered.insert((client, request.kind.clone())));
        drawn
    }

    /// One client reads, so the answers of each node follow each other in the history.
    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Request>> {
        if reader.client > 0 {
            return Vec::new();
        }

        let request = json!({"type": "final_reads", "calls": rules::calls_before(reader.history, NEVER)});
        let answers = self.program.ask(&[request]).unwrap_or_default();
        let reads: Vec<Request> = answers.into_iter().flat_map(|FinalReads { operations }| operations).collect();
        *self.round() = Round { reads: reads.clone(), ..Round::default() };

        let mut all = Vec::new();
        for node in reader.nodes {
            all.extend(reads.iter().map(|read| FinalRead { operation: read.clone(), at: Some(node.clone()) }));
        }
        all
    }

    fn may_converge_to(&self, rule: Rule) -> bool {
        self.rules_of_file().is_final(rule)
    }

    fn resolve(planned: &Request, (): &()) -> Request {
        planned.clone()
    }

    fn invocation(request: &Request) -> Invocation {
        Invocation { function: interned(&request.kind), key: None, value: bodies::value(&json!(request.fields)) }
    }

    fn completion(_: &Request, reply: &Value) -> Value {
        reply.clone()
    }

    fn goals(&self) -> Vec<Rule> {
        self.rules_of_file().goals()
    }

    fn checks(&self) -> Vec<Check> {
        rules::checks(self)
    }
}

impl Served for Own {
    async fn perform(&self, session: &Session, node: Option<&str>, request: &Request) -> Outcome<Value> {
        let body = json!(request);
        let read = |reply: &Json| {
            if !bodies::is_outage(reply) {
                self.round().answered.insert((session.client, request.kind.clone()));
            }
            Ok(match bodies::outcome_with(&body, reply, |reply| Ok(content(reply)))? {
                Outcome::Fail(reason) if reply["code"] == bodies::REFUSED => {
                    Outcome::Fail(format!("{REFUSED}{reason}"))
                }
                outcome => outcome,
            })
        };
        session.call(node, &body, &read).await
    }

    fn has_open_work(&self) -> bool {
        self.round().has_open_work
    }

    fn breaks_final_rule(&self) -> bool {
        self.round().breaks_rule
    }

    fn in_mode(&self, mode: &str) -> Own {
        let program = Program::new(Arc::clone(&self.program.file), mode, Arc::clone(&self.program.mistake));
        Own { program: Arc::new(program), round: Arc::default() }
    }

    fn mistake(&self) -> Option<String> {
        self.program.mistake.get().cloned()
    }

    fn reached(&self, history: &History) -> Vec<&'static str> {
        let goals = self.goals().into_iter().map(|goal| goal.name);
        goals.filter(|goal| rules::is_reached(&self.program, goal, history)).collect()
    }
}

/// A reply without the fields of the protocol.
fn content(reply: &Json) -> Value {
    let mut fields = reply.as_object().cloned().unwrap_or_default();
    fields.retain(|name, _| !["type", "msg_id", "in_reply_to"].contains(&name.as_str()));
    bodies::value(&fields.into())
}
