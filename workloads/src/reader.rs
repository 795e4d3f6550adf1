//! Divides the final reads among the clients, for workloads with many objects.

use std::collections::BTreeSet;

use shakedown_checkers::{History, Operation, Value, read_rounds};

use crate::{FinalRead, nodes_read_last};

/// A client at the beginning of a round.
#[derive(Clone, Copy)]
pub struct Reader<'a> {
    pub client: u32,
    pub clients: u32,
    pub nodes: &'a [String],
    /// The run so far.
    pub history: &'a History,
}

impl<'a> Reader<'a> {
    /// This client's part in performing each read at every node. Clients stay at their own node, because many can't
    /// contact another one.
    pub(crate) fn share_of<P: Clone>(self, reads: &[P]) -> Vec<FinalRead<P>> {
        let Reader { client, clients, nodes, .. } = self;
        // A single node has two teams, because agreement takes two reads.
        let teams = (nodes.len() as u32).max(2).min(clients);
        let members = (clients - client % teams).div_ceil(teams);

        let mut share = Vec::new();
        for node in nodes_read_last(client, clients, nodes) {
            let own = reads.iter().skip((client / teams) as usize).step_by(members as usize);
            share.extend(own.map(|read| FinalRead { operation: read.clone(), at: Some(node.clone()) }));
        }
        share
    }

    /// This client's reads of the keys from `first` on that were used. A plan may name more keys than its parameters.
    pub(crate) fn share_of_keys_from<P: Clone>(self, first: u32, read: fn(u32) -> P) -> Vec<FinalRead<P>> {
        let keys = self.history.operations().filter_map(|operation| operation.key());
        let further = numbers(keys.filter(|key| matches!(key, Value::Int(key) if *key >= first.into())));
        self.share_of(&Vec::from_iter(further.into_iter().map(read)))
    }

    /// The operations since the round before the probes, or all if there was none yet.
    pub(crate) fn unread(self) -> impl Iterator<Item = Operation<'a>> {
        let from = read_rounds::before_probes(self.history).map_or(0, |round| round.end);
        self.history.operations().filter(move |operation| operation.invoked() >= from)
    }
}

/// The distinct numbers among the keys of a history.
pub(crate) fn numbers<'a>(keys: impl Iterator<Item = &'a Value>) -> BTreeSet<u32> {
    keys.filter_map(|key| if let Value::Int(key) = key { u32::try_from(*key).ok() } else { None }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clients_read_each_object_once_at_every_node() {
        let history = &History::default();
        let nodes = &["n1", "n2", "n3"].map(str::to_owned);

        for clients in 1..9 {
            let shares =
                (0..clients).map(|client| Reader { client, clients, nodes, history }.share_of(&[1, 2, 3, 4, 5]));
            let reads: Vec<_> = shares.flatten().map(|read| (read.at, read.operation)).collect();
            assert_eq!(reads.len(), 15);
            assert!(crate::testing::all_differ(reads));
        }
    }
}
