//! The clients that wait for entries of a log.

use std::collections::BTreeMap;

use super::message::Request;
use crate::system::Address;

/// A client that waits for an entry. It waits even after its node is deposed, since the entry may still be committed.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Waiting<T> {
    pub client: Address,
    pub request: Request,
    /// Tells the entry from one that another leader has put in its place.
    pub proposal: T,
}

#[derive(Clone, Debug, Hash)]
pub(crate) struct WaitingClients<T> {
    by_index: BTreeMap<u64, Waiting<T>>,
    /// The latest index of each request, by session and sequence number.
    indices: BTreeMap<(u64, u64), u64>,
}

impl<T> Default for WaitingClients<T> {
    fn default() -> WaitingClients<T> {
        WaitingClients { by_index: BTreeMap::new(), indices: BTreeMap::new() }
    }
}

impl<T> WaitingClients<T> {
    pub(crate) fn len(&self) -> usize {
        self.by_index.len()
    }

    /// The proposal of an earlier copy of a request. If a leader appended each retry, a backlog would cause ever more of
    /// them, and outlast its cause.
    pub(crate) fn proposal_of(&self, request: &Request) -> Option<&T> {
        let index = self.indices.get(&(request.session, request.sequence))?;
        Some(&self.by_index[index].proposal)
    }

    pub(crate) fn insert(&mut self, index: u64, waiting: Waiting<T>) {
        self.remove(index);
        self.indices.insert((waiting.request.session, waiting.request.sequence), index);
        self.by_index.insert(index, waiting);
    }

    pub(crate) fn remove(&mut self, index: u64) -> Option<Waiting<T>> {
        let waiting = self.by_index.remove(&index)?;
        let request = (waiting.request.session, waiting.request.sequence);
        if self.indices.get(&request) == Some(&index) {
            self.indices.remove(&request);
        }
        Some(waiting)
    }

    pub(crate) fn remove_up_to(&mut self, last: u64) -> Vec<Waiting<T>> {
        let indices = Vec::from_iter(self.by_index.range(..=last).map(|(index, _)| *index));
        indices.into_iter().filter_map(|index| self.remove(index)).collect()
    }
}
