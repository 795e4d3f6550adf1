//! raft 0.7.0 without Shakedown: three nodes whose clocks tick together, with reads from the lease. The leader is cut off.
//! The others elect a new leader, which commits an entry, and the old one still answers a read without it.
use raft::prelude::{Config, Message};
use raft::storage::MemStorage;
use raft::{RawNode, ReadOnlyOption, StateRole};

struct Node {
    raft: RawNode<MemStorage>,
    log: MemStorage,
    /// Number of applied entries with data.
    applied: usize,
    reads: usize,
}

impl Node {
    fn new(id: u64) -> Node {
        let config = Config {
            check_quorum: true,
            pre_vote: true,
            read_only_option: ReadOnlyOption::LeaseBased,
            ..Config::new(id)
        };
        let log = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        let raft = RawNode::new(&config, log.clone(), &slog::Logger::root(slog::Discard, slog::o!()));
        Node { raft: raft.expect("it is valid"), log, applied: 0, reads: 0 }
    }

    fn leads(&self) -> bool {
        self.raft.raft.state == StateRole::Leader
    }

    /// Returns the messages to send.
    fn advance(&mut self) -> Vec<Message> {
        let mut messages = Vec::new();
        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            messages.extend(ready.take_messages());
            self.applied += ready.take_committed_entries().iter().filter(|entry| !entry.data.is_empty()).count();
            self.log.wl().append(ready.entries()).expect("it continues the log");
            if let Some(state) = ready.hs() {
                self.log.wl().set_hardstate(state.clone());
            }
            messages.extend(ready.take_persisted_messages());
            self.reads += ready.take_read_states().len();
            let mut light = self.raft.advance(ready);
            messages.extend(light.take_messages());
            self.applied += light.take_committed_entries().iter().filter(|entry| !entry.data.is_empty()).count();
            self.raft.advance_apply();
        }
        messages
    }
}

/// Delivers messages until there are none, except from and to the node that is cut off.
fn deliver(nodes: &mut [Node], cut_off: Option<u64>) {
    loop {
        let messages: Vec<Message> = nodes.iter_mut().flat_map(Node::advance).collect();
        if messages.is_empty() {
            return;
        }
        for message in messages {
            if ![message.from, message.to].iter().any(|id| Some(*id) == cut_off) {
                _ = nodes[message.to as usize - 1].raft.step(message);
            }
        }
    }
}

fn main() {
    let mut nodes: Vec<Node> = (1..=3).map(Node::new).collect();
    while !nodes.iter().any(Node::leads) {
        nodes.iter_mut().for_each(|node| _ = node.raft.tick());
        deliver(&mut nodes, None);
    }
    let old = nodes.iter().position(Node::leads).expect("one leads");
    let cut_off = Some(old as u64 + 1);
    let mut stale = 0;
    for tick in 1..=100 {
        nodes.iter_mut().for_each(|node| _ = node.raft.tick());
        deliver(&mut nodes, cut_off);
        if let Some(new) = (0..3).find(|node| *node != old && nodes[*node].leads()) {
            nodes[new].raft.propose(vec![], b"entry".to_vec()).expect("it leads");
            deliver(&mut nodes, cut_off);
            let (before, committed) = (nodes[old].reads, nodes[new].applied);
            nodes[old].raft.read_index(vec![tick]);
            deliver(&mut nodes, cut_off);
            if nodes[old].reads > before && nodes[old].applied < committed {
                stale += 1;
                println!(
                    "tick {tick}: node {} answers a read with {} of {committed} entries",
                    old + 1,
                    nodes[old].applied
                );
            }
        }
    }
    println!("{stale} stale reads");
    std::process::exit(i32::from(stale > 0));
}
