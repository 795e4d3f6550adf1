//! omnipaxos 0.2.4 without Shakedown: a late duplicate of a `PrepareReq` stalls its follower. With one from each
//! follower, the cluster decides nothing more.
use omnipaxos::macros::Entry;
use omnipaxos::messages::Message;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize, Entry)]
struct Value(u64);
type Node = OmniPaxos<Value, MemoryStorage<Value>>;

/// Ticks all nodes and delivers every message once, in order. Returns the `PrepareReq`s among them.
fn run(nodes: &mut [Node], ticks: u32) -> Vec<Message<Value>> {
    let mut requests = Vec::new();
    for _ in 0..ticks {
        nodes.iter_mut().for_each(Node::tick);
        loop {
            let mut messages = Vec::new();
            nodes.iter_mut().for_each(|node| node.take_outgoing_messages(&mut messages));
            if messages.is_empty() {
                break;
            }
            for message in messages {
                if format!("{message:?}").contains("PrepareReq") {
                    requests.push(message.clone());
                }
                nodes[message.get_receiver() as usize - 1].handle_incoming(message);
            }
        }
    }
    requests
}

/// Appends a value at the leader, and returns the number of values that each node has decided some time later.
fn append(nodes: &mut [Node], value: u64, ticks: u32) -> Vec<usize> {
    let leader = nodes[0].get_current_leader().expect("one leads").0 as usize - 1;
    nodes[leader].append(Value(value)).expect("the log is not sealed");
    run(nodes, ticks);
    nodes.iter().map(Node::get_decided_idx).collect()
}

fn main() {
    let start = |pid| {
        let cluster = ClusterConfig { configuration_id: 1, nodes: vec![1, 2, 3], flexible_quorum: None };
        let server =
            ServerConfig { pid, election_tick_timeout: 10, resend_message_tick_timeout: 20, ..Default::default() };
        cluster.build_for_server(server, MemoryStorage::default()).expect("it is valid")
    };
    let mut nodes: Vec<Node> = (1..=3).map(start).collect();
    run(&mut nodes, 100);
    println!("at first, decided: {:?}", append(&mut nodes, 1, 100));
    let leader = nodes[0].get_current_leader().expect("one leads").0;
    for follower in (1..=3).filter(|pid| *pid != leader) {
        nodes[follower as usize - 1].reconnected(leader);
    }
    let requests = run(&mut nodes, 100);
    println!("after the followers reconnected: {:?}", append(&mut nodes, 2, 100));
    for request in requests {
        nodes[leader as usize - 1].handle_incoming(request);
    }
    let decided = append(&mut nodes, 3, 100_000);
    println!("100,000 ticks after the same requests arrived again: {decided:?}");
    std::process::exit(i32::from(decided.iter().any(|decided| *decided < 3)));
}
