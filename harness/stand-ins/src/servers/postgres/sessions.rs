//! Follows the connections to PostgreSQL, to report their commits and their waits for locks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use shakedown_simulator::stand_ins::ServerEvent;

use super::{ADMIN, wire};
use crate::servers::connection::Connection;
use crate::servers::node::Protocol;
use crate::servers::scheduler::Scheduler;

/// The connection on which the server is asked for its locks.
const MONITOR: u32 = 0;
/// Overrides the settings of the test that could end the monitor, or make it take part in conflicts.
const MONITOR_OPTIONS: &str = r"--statement_timeout=0 --default_transaction_isolation=read\ committed";
const PREPARE_WAITS: &str = "PREPARE waits (INT[]) AS SELECT pid, locktype, array_to_string(pg_blocking_pids(pid), ', c') \
                             FROM pg_lock_status() WHERE NOT granted AND pid = ANY ($1) ORDER BY pid";

#[derive(Default)]
pub(crate) struct Sessions(BTreeMap<u32, Session>);

#[derive(Default)]
struct Session {
    /// The parts of the input and of the output that were read.
    input: usize,
    output: usize,
    has_started: bool,
    /// The number of `ReadyForQuery` messages that the server owes.
    unanswered: usize,
    /// True if the latest statement succeeded, and was no `ROLLBACK`.
    has_succeeded: bool,
    /// The wait of the current statement that was reported last.
    wait: Option<ServerEvent>,
}

impl Session {
    /// Reads the new bytes. Returns true if they acknowledge a commit.
    fn advance(&mut self, Connection { input, output, .. }: &Connection) -> bool {
        while !self.has_started {
            match wire::body(input, &mut self.input) {
                Some([0, 3, ..]) => (self.has_started, self.unanswered) = (true, 1),
                // The server refuses encryption with a single byte.
                Some(_) => self.output += 1,
                None => return false,
            }
        }
        self.unanswered += wire::messages(input, &mut self.input).filter(|(kind, _)| b"QS".contains(kind)).count();
        let mut has_committed = false;
        for (kind, body) in wire::messages(output, &mut self.output) {
            match kind {
                b'C' => self.has_succeeded = body != b"ROLLBACK\0",
                b'E' => self.has_succeeded = false,
                b'Z' => {
                    has_committed |= std::mem::take(&mut self.has_succeeded) && body == b"I";
                    (self.unanswered, self.wait) = (self.unanswered.saturating_sub(1), None);
                }
                _ => {}
            }
        }
        has_committed
    }
}

impl Protocol for Sessions {
    const PORT: u16 = 5432;

    fn events(&mut self, server: &mut Scheduler, active: &BTreeSet<u32>) -> io::Result<Vec<ServerEvent>> {
        let (mut events, mut blocked) = (Vec::new(), BTreeMap::new());
        for id in active {
            let (session, connection) = (self.0.entry(*id).or_default(), &server.connections[id]);
            events.extend(session.advance(connection).then_some(ServerEvent::Committed));
            if connection.is_closed_by_server {
                self.0.remove(id);
            } else if session.unanswered > 0 {
                blocked.insert(connection.owner as u32, *id);
            }
        }
        if blocked.is_empty() {
            return Ok(events);
        }
        for (pid, wait) in lock_waits(server, blocked.keys().collect())? {
            let session = blocked.get(&pid).and_then(|id| self.0.get_mut(id));
            if let Some(session) = session.filter(|session| session.wait.as_ref() != Some(&wait)) {
                events.push(session.wait.insert(wait).clone());
            }
        }
        Ok(events)
    }
}

/// Asks the server which of these processes wait for locks. Returns none if the server has no room for another connection.
fn lock_waits(server: &mut Scheduler, pids: Vec<&u32>) -> io::Result<Vec<(u32, ServerEvent)>> {
    if server.connections.get(&MONITOR).is_none_or(|monitor| monitor.is_closed_by_server) {
        let parameters = [("user", ADMIN), ("application_name", "shakedown"), ("options", MONITOR_OPTIONS)];
        server.connect(MONITOR)?;
        server.send(MONITOR, &[wire::startup(&parameters), wire::query(PREPARE_WAITS)].concat());
    }
    let mut offset = server.connections[&MONITOR].output.len();
    server.send(MONITOR, &wire::query(&format!("EXECUTE waits (ARRAY{pids:?})")));
    server.run()?;
    let rows = wire::messages(&server.connections[&MONITOR].output, &mut offset).filter(|(kind, _)| *kind == b'D');
    Ok(rows.filter_map(|(_, row)| wait(row)).collect())
}

fn wait(row: &[u8]) -> Option<(u32, ServerEvent)> {
    let mut values = wire::values(row);
    let connection = values.next()?.parse().ok()?;
    let lock = match values.next()? {
        // A transaction waits for a row by waiting for the transaction that has written or locked it.
        "transactionid" | "tuple" | "spectoken" => "a row lock",
        "relation" => "a table lock",
        "advisory" => "an advisory lock",
        _ => "a lock",
    };
    Some((connection, ServerEvent::Waits { connection, lock, behind: format!("c{}", values.next()?) }))
}
