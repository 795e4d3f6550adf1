//! The consumers of the workload `kafka`: their offsets, their commits and their final polls.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use serde_json::{Value as Json, json};
use shakedown_engine::clients::ClientRun;
use shakedown_engine::untyped::Planned;
use shakedown_workloads::Outcome;
use tokio::time::{Instant, sleep};

use super::operations::failure_in;
use super::{Answer, MaelstromWorkload, Operation};
use crate::bodies::field;
use crate::session::Session;

/// The number of logs in one final poll.
const LOGS_PER_POLL: usize = 16;
/// The time between two rounds of final polls, once each client has had its turn.
const INTERVAL: Duration = Duration::from_millis(300);

/// The pairs of an offset and a message, for each log that has any.
pub type Polled = BTreeMap<u32, Vec<[i64; 2]>>;

pub fn polled(reply: &Json) -> Result<Polled, String> {
    let logs: BTreeMap<u32, Option<Vec<[i64; 2]>>> = field(reply, "msgs")?;
    let logs = logs.into_iter().map(|(key, entries)| (key, entries.unwrap_or_default()));
    Ok(logs.filter(|(_, entries)| !entries.is_empty()).collect())
}

fn highest_offsets(polled: &Polled) -> BTreeMap<u32, i64> {
    polled.iter().filter_map(|(key, entries)| Some((*key, entries.iter().max()?[0]))).collect()
}

/// The next offset of each log that a client polls.
#[derive(Clone, Default, Serialize)]
pub struct Offsets(BTreeMap<u32, i64>);

impl Offsets {
    pub fn next(&self, key: u32) -> i64 {
        self.0.get(&key).copied().unwrap_or(0)
    }

    /// New logs begin at 0. Maelstrom asks for the committed offsets too, and does not use them either.
    pub fn assign(&mut self, keys: &[u32]) {
        self.0 = keys.iter().map(|key| (*key, self.next(*key))).collect();
    }

    pub fn advance(&mut self, polled: &Polled) {
        for (key, offset) in highest_offsets(polled) {
            self.0.insert(key, offset.saturating_add(1).max(self.next(key)));
        }
    }
}

/// Commits the highest offsets of a poll. The poll succeeds only if its commit does.
pub async fn commit(session: &Session, node: Option<&str>, poll: Answer) -> Outcome<Answer> {
    let body = json!({"type": "commit_offsets", "offsets": highest_offsets(&poll.polled)});
    match session.call(node, &body, &|reply| Ok(failure_in(&body, reply)?.unwrap_or(Outcome::Ok(())))).await {
        Outcome::Ok(()) => Outcome::Ok(poll),
        Outcome::Fail(reason) => Outcome::Fail(reason),
        Outcome::Info(reason) => Outcome::Info(reason),
    }
}

/// Polls the logs with acknowledged messages that nobody has seen. Each round asks other nodes, and all get their turn.
pub async fn poll_unseen(workload: &MaelstromWorkload, clients: &mut [&mut ClientRun], deadline: Instant) {
    let count = clients.len();
    for round in 0.. {
        let unseen = workload.ledger().unseen_logs();
        let all_have_tried = round >= count;
        if unseen.is_empty() || all_have_tried && Instant::now() > deadline {
            return;
        }
        if all_have_tried {
            sleep(INTERVAL).await;
        }

        let polls = clients.iter_mut().enumerate().map(async |(number, client)| {
            for keys in unseen.chunks(LOGS_PER_POLL).skip((number + round) % count).step_by(count) {
                read_logs(workload, client, keys).await;
            }
        });
        join_all(polls).await;
    }
}

/// Polls these logs from their beginning, until nothing new comes.
async fn read_logs(workload: &MaelstromWorkload, client: &mut ClientRun, keys: &[u32]) {
    let assign: Planned = Box::new(Operation::Assign(keys.to_vec()));
    client.open_session();
    if !client.perform(&assign, None).await {
        return;
    }

    let poll: Planned = Box::new(Operation::Poll);
    loop {
        let before = workload.ledger().advances(keys);
        client.perform(&poll, None).await;
        if workload.ledger().advances(keys) == before {
            return;
        }
    }
}
