//! A user of the service: sends a request to the gateway once, and waits until its deadline.

use std::sync::Arc;
use std::time::Duration;

use shakedown_workloads::requests::{REFUSED, RequestOperation};
use shakedown_workloads::{Invoke, Outcome, Requests};

use crate::clients::asker::Asker;
use crate::system::{Address, Client};

use super::PORT;
use super::caller::{Attempt, End};
use super::message::{Packet, Reply, Request};
use super::node::{on_wall_clock, report};
use super::server::Event;

/// The time after which a read of a balance is given up.
const PATIENCE: Duration = Duration::from_millis(500);

/// A client of the service.
pub struct User {
    context: Client,
    asker: Asker,
    /// The number of the next request. It is unique among all clients.
    next: u64,
}

impl User {
    /// Creates a client that has sent nothing yet.
    pub fn new(context: Client) -> User {
        // Nodes use the numbers below.
        let next = 0xff << 56 | u64::from(context.number) << 44 | u64::from(context.session) << 24;
        User { asker: Asker::new(&context, PORT), context, next }
    }
}

impl Invoke<Requests> for User {
    async fn invoke(&mut self, operation: &RequestOperation) -> Outcome<i64> {
        let cluster = Arc::clone(&self.context.cluster);
        let id = self.next;
        self.next += 1;
        match *operation {
            RequestOperation::Request { class, deadline_ms, key, writes } => {
                let patience = Duration::from_millis(deadline_ms.into());
                let deadline = self.context.clock.monotonic() + patience;
                let request = Request { id, key: id, object: key, class, writes, deadline };
                let gateway = [Address { host: Arc::clone(&cluster[0]), port: PORT }];
                report(Event::Attempt(Attempt { callee: 0, id: Some(id), number: 1, request }), &gateway);
                let sent = Request { deadline: on_wall_clock(&self.context.clock, deadline), ..request };
                let accept =
                    |packet| if let Packet::Answer(of, reply) = packet { (of == id).then_some(reply) } else { None };
                let reply = self.asker.ask(0, &Packet::Ask(id, sent), patience, accept).await;
                let (end, outcome) = match reply {
                    Some(Reply::Done(attempts)) => (End::Ok, Outcome::Ok(attempts.into())),
                    // A gateway that has restarted does not know what it refused, and may carry out a late copy.
                    Some(Reply::Refused) if writes => (End::Refused, Outcome::Info(REFUSED.to_owned())),
                    Some(Reply::Refused) => (End::Refused, Outcome::Fail(REFUSED.to_owned())),
                    Some(Reply::Failed) => (End::Failed, Outcome::Info("the service failed".to_owned())),
                    None => (End::TimedOut, Outcome::Info("no answer in time".to_owned())),
                };
                report(Event::Ended(id, end), &gateway);
                outcome
            }
            RequestOperation::Balance { key } => {
                let accept = |packet| {
                    if let Packet::Booked(of, balance) = packet { (of == id).then_some(balance) } else { None }
                };
                let database = cluster.len() - 1;
                match self.asker.ask(database, &Packet::Balance(id, key), PATIENCE, accept).await {
                    Some(balance) => Outcome::Ok(balance as i64),
                    None => Outcome::Fail("the database does not answer".to_owned()),
                }
            }
        }
    }
}
