//! The writes of a primary on their way to the others. Each node gets one message at a time, which is repeated until the
//! node has confirmed it.

use std::collections::VecDeque;
use std::time::Duration;

use litemap::LiteMap;

use crate::consensus::raft::NodeId;
use crate::runtime::tuning::{Switch, Tuning};

use super::message::Write;

/// The time after which an unconfirmed message is repeated.
pub(crate) const REPEAT: Duration = Duration::from_millis(60);
/// The maximum number of writes in a message.
const BATCH: usize = 64;
/// The maximum number of writes that are sent ahead of a node's confirmation. The node keeps all that arrive too early.
const WINDOW: usize = 512;

/// The writes of a primary that some other node lacks.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Outbox {
    writes: VecDeque<Write>,
    /// The number of the last write.
    end: u64,
    peers: LiteMap<NodeId, Progress>,
    pub(crate) tuning: Tuning,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Progress {
    /// The number of writes that the node has on disk.
    confirmed: u64,
    /// The number of the last write that was sent ahead of the confirmations. Only a comparison pipelines.
    sent: u64,
    /// The time at which the current message is repeated; `None` if there is none.
    repeat_at: Option<Duration>,
}

impl Outbox {
    /// Creates the outbox of a primary with `end` writes. All nodes have those before the first of `writes`.
    pub(crate) fn new(peers: impl Iterator<Item = NodeId>, writes: VecDeque<Write>, end: u64) -> Outbox {
        let progress = Progress { confirmed: end - writes.len() as u64, sent: 0, repeat_at: None };
        Outbox { writes, end, peers: peers.map(|peer| (peer, progress)).collect(), tuning: Tuning::default() }
    }

    /// Adds a write.
    pub(crate) fn push(&mut self, write: Write) {
        self.writes.push_back(write);
        self.end += 1;
    }

    /// Records the number of writes that a node has on disk.
    pub(crate) fn confirm(&mut self, peer: NodeId, confirmed: u64) {
        let Some(progress) = self.peers.get_mut(&peer) else { return };
        if confirmed > progress.confirmed {
            *progress = Progress { confirmed: confirmed.min(self.end), repeat_at: None, ..*progress };
        }
        let first = self.end - self.writes.len() as u64;
        let by_all = self.peers.values().map(|progress| progress.confirmed).min().unwrap_or(self.end);
        self.writes.drain(..by_all.saturating_sub(first) as usize);
    }

    /// Returns the writes to send now.
    pub(crate) fn due(&mut self, now: Duration) -> Vec<(NodeId, Vec<Write>)> {
        if self.tuning.has(Switch::WideWindows) {
            return self.pipelined(now);
        }

        let first = self.end - self.writes.len() as u64;
        let is_due = |progress: &Progress| {
            progress.confirmed < self.end && progress.repeat_at.is_none_or(|repeat_at| now >= repeat_at)
        };
        let mut due = Vec::new();
        for (peer, progress) in self.peers.iter_mut().filter(|(_, progress)| is_due(progress)) {
            progress.repeat_at = Some(now + REPEAT);
            let known = (progress.confirmed - first) as usize;
            due.push((*peer, self.writes.iter().skip(known).take(BATCH).cloned().collect()));
        }
        due
    }

    /// Returns the writes in the window that were not sent yet. If confirmations stop, it goes back to the last one.
    fn pipelined(&mut self, now: Duration) -> Vec<(NodeId, Vec<Write>)> {
        let first = self.end - self.writes.len() as u64;
        let window = self.tuning.capacity(WINDOW) as u64;
        let writes = self.writes.make_contiguous();
        let mut due = Vec::new();

        for (peer, progress) in self.peers.iter_mut().filter(|(_, progress)| progress.confirmed < self.end) {
            let is_silent = progress.repeat_at.take_if(|repeat_at| now >= *repeat_at).is_some();
            if is_silent {
                // One batch at a time probes the node. The rest follows its confirmation.
                progress.sent = 0;
                let unconfirmed = &writes[(progress.confirmed - first) as usize..];
                due.extend(unconfirmed.chunks(BATCH).next().map(|batch| (*peer, batch.to_vec())));
            } else if progress.sent > 0 || progress.repeat_at.is_none() {
                let last = self.end.min(progress.confirmed + window);
                let unsent = &writes[(progress.sent.max(progress.confirmed) - first) as usize..(last - first) as usize];
                due.extend(unsent.chunks(BATCH).map(|batch| (*peer, batch.to_vec())));
                progress.sent = last;
            }
            progress.repeat_at.get_or_insert(now + REPEAT);
        }
        due
    }

    /// The next time at which a message must be repeated.
    pub(crate) fn deadline(&self) -> Duration {
        self.peers.values().filter_map(|progress| progress.repeat_at).min().unwrap_or(Duration::MAX)
    }

    /// The writes that some node has not confirmed, oldest first.
    pub(crate) fn unconfirmed(&self) -> impl Iterator<Item = &Write> {
        self.writes.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::{Update, VersionVector};
    use super::*;

    #[test]
    fn writes_are_repeated_until_every_node_has_confirmed_them() {
        let write = |key| Write { key, update: Update::Count(1), after: VersionVector::new(3) };
        let keys = |due: Vec<(NodeId, Vec<Write>)>| -> Vec<(NodeId, Vec<u32>)> {
            due.into_iter().map(|(to, writes)| (to, writes.iter().map(|write| write.key).collect())).collect()
        };
        let mut outbox = Outbox::new([1, 2].into_iter(), VecDeque::from([write(7)]), 7);
        outbox.push(write(8));
        let now = Duration::from_secs(1);
        assert_eq!(keys(outbox.due(now)), [(1, vec![7, 8]), (2, vec![7, 8])]);
        assert_eq!(keys(outbox.due(now)), []);
        outbox.confirm(1, 8);
        outbox.confirm(2, 7);
        assert_eq!(keys(outbox.due(now)), [(2, vec![8])]);
        assert_eq!((outbox.deadline(), outbox.unconfirmed().count()), (now + REPEAT, 1));
        assert_eq!(keys(outbox.due(now + REPEAT)), [(2, vec![8])]);
        outbox.confirm(2, 8);
        assert_eq!((outbox.deadline(), outbox.unconfirmed().count()), (Duration::MAX, 0));
    }

    #[test]
    fn a_pipeline_stays_within_its_window() {
        let write = Write { key: 0, update: Update::Count(1), after: VersionVector::new(2) };
        let mut outbox = Outbox::new([1].into_iter(), vec![write; 2 * WINDOW].into(), 2 * WINDOW as u64);
        outbox.tuning = Tuning::new(&[Switch::WideWindows]);
        let count = |due: Vec<(NodeId, Vec<Write>)>| due.iter().map(|(_, writes)| writes.len()).sum::<usize>();

        assert_eq!(count(outbox.due(Duration::ZERO)), WINDOW);
        outbox.confirm(1, 10);
        assert_eq!(count(outbox.due(Duration::ZERO)), 10);
    }
}
