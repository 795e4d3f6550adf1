//! The requests that a process has handled. Datagrams can be duplicated and delayed, and no change may be made twice.

use std::collections::BTreeMap;

use crate::consensus::raft::NodeId;
use crate::stores::cells::message::{Ask, CellAnswer, Change, Reply, Request};

use super::primary::Start;

/// The action that a request calls for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Read the key.
    Read,
    /// Change the key.
    Change(Change),
    /// Send this reply.
    Reply(Reply),
    /// None: the change was requested before.
    Ignore,
}

/// The clients of a process.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Clients {
    me: NodeId,
    process: u32,
    /// The number of the last change in each session of a client.
    changes: BTreeMap<(u32, u32), u64>,
}

impl Clients {
    /// Creates the state of a new process.
    pub(crate) fn new(start: Start) -> Clients {
        Clients { me: start.me, process: start.process, changes: BTreeMap::new() }
    }

    /// Registers a request, and returns what to do.
    pub(crate) fn admit(&mut self, request: Request) -> Action {
        let sender = request.sender();
        let Request { number, ask, .. } = request;
        match ask {
            Ask::Read { .. } => Action::Read,
            Ask::Change(change, process) if process == self.process => {
                let last = self.changes.entry(sender).or_default();
                if number <= *last {
                    return Action::Ignore;
                }
                *last = number;
                Action::Change(change)
            }
            // An earlier process may have made the change.
            Ask::Greeting | Ask::Change(..) => Action::Reply(self.reply(number, CellAnswer::Greeting)),
        }
    }

    /// Creates a reply to the request with this number.
    pub(crate) fn reply(&self, number: u64, answer: CellAnswer) -> Reply {
        Reply { number, node: self.me, life: self.process, answer }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Policy;
    use super::*;

    #[test]
    fn a_change_is_made_once_and_only_by_the_process_that_it_is_meant_for() {
        let start = Start { me: 1, nodes: 3, process: 4, policy: Policy::Merge, bug: None, seed: 0 };
        let mut clients = Clients::new(start);
        let request = |number, process| Request {
            client: 7,
            number,
            key: 0,
            ask: Ask::Change(Change::Count(1), process),
            seen: 0,
        };
        assert_eq!(clients.admit(request(5, 4)), Action::Change(Change::Count(1)));
        assert_eq!(clients.admit(request(5, 4)), Action::Ignore);
        assert!(matches!(clients.admit(request(6, 3)), Action::Reply(Reply { life: 4, .. })));
        for session in [2, 1] {
            assert_eq!(clients.admit(request(session << 32 | 1, 4)), Action::Change(Change::Count(1)));
        }
    }
}
