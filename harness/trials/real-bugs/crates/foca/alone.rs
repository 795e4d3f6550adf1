//! foca 2.0.0 without Shakedown: two nodes with the settings of `Config::new_lan`, an outage of the network, and a day to
//! recover from it.
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use foca::{AccumulatingRuntime, Config, Foca, Identity, NoCustomBroadcast, PostcardCodec, Timer};
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};

/// A node and the number of times that it joined: the higher one replaces the lower one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Member {
    node: usize,
    joined: u32,
}

impl Identity for Member {
    type Addr = usize;

    fn renew(&self) -> Option<Member> {
        Some(Member { joined: self.joined + 1, ..*self })
    }

    fn addr(&self) -> usize {
        self.node
    }

    fn win_addr_conflict(&self, other: &Member) -> bool {
        self.joined > other.joined
    }
}

enum Event {
    Timer(Timer<Member>),
    Data(Vec<u8>),
}

struct Cluster {
    nodes: Vec<Foca<Member, PostcardCodec, StdRng, NoCustomBroadcast>>,
    /// What happens when, in the order in which it was caused, and to which node.
    events: BTreeMap<(Duration, u64), (usize, Event)>,
    caused: u64,
    now: Duration,
}

impl Cluster {
    fn schedule(&mut self, node: usize, mut todo: AccumulatingRuntime<Member>, is_connected: bool) {
        let mut add = |after, node, event| {
            self.caused += 1;
            self.events.insert((self.now + after, self.caused), (node, event));
        };
        while let Some((after, timer)) = todo.to_schedule() {
            add(after, node, Event::Timer(timer));
        }
        while let Some((to, data)) = todo.to_send() {
            if is_connected {
                add(Duration::from_millis(1), to.node, Event::Data(data.to_vec()));
            }
        }
        while let Some(notification) = todo.to_notify() {
            println!("{:>6} s  node {node}  {notification:?}", self.now.as_secs());
        }
    }

    fn run(&mut self, time: Duration, is_connected: bool) {
        let end = self.now + time;
        while let Some(event) = self.events.first_entry().filter(|event| event.key().0 <= end) {
            self.now = event.key().0;
            let (node, event) = event.remove();
            let mut todo = AccumulatingRuntime::new();
            _ = match event {
                Event::Timer(timer) => self.nodes[node].handle_timer(timer, &mut todo),
                Event::Data(data) => self.nodes[node].handle_data(&data, &mut todo),
            };
            self.schedule(node, todo, is_connected);
        }
        self.now = end;
    }
}

/// Returns the number of other nodes that each node knows a day after the outage.
fn recover_from(outage: Duration) -> [usize; 2] {
    println!("the network fails for {outage:?}");
    let start = |node| {
        let config = Config::new_lan(NonZeroU32::new(2).expect("it is not zero"));
        Foca::new(Member { node, joined: 0 }, config, StdRng::seed_from_u64(node as u64), PostcardCodec)
    };
    let nodes = vec![start(0), start(1)];
    let mut cluster = Cluster { nodes, events: BTreeMap::new(), caused: 0, now: Duration::ZERO };
    let mut todo = AccumulatingRuntime::new();
    cluster.nodes[0].announce(Member { node: 1, joined: 0 }, &mut todo).expect("it fits");
    cluster.schedule(0, todo, true);
    cluster.run(Duration::from_secs(60), true);
    cluster.run(outage, false);
    cluster.run(Duration::from_secs(24 * 60 * 60), true);
    [0, 1].map(|node| cluster.nodes[node].num_members())
}

fn main() {
    let known = [1, 3, 60].map(|seconds| recover_from(Duration::from_secs(seconds)));
    println!("a day after an outage of 1, 3 and 60 s, the nodes know {known:?} others");
    std::process::exit(i32::from(known.iter().flatten().any(|known| *known != 1)));
}
