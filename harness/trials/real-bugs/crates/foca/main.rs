//! foca 2.0.0, cluster membership by the SWIM protocol. Promise: `periodic_announce_to_down_members` lets it "(eventually)
//! recover from network partitions without additional hand-holding", "particularly" with identities that rejoin and with
//! `notify_down_members` (`Config`). All nodes have these settings, and a client gets an answer from a node that sees the
//! whole cluster.
//!
//! Options: `three` has three nodes in place of two.
use std::time::Duration;

use foca::{AccumulatingRuntime, Config, Foca, Identity, OwnedNotification, PeriodicParams, PostcardCodec, Timer};
use rand::SeedableRng;
use serde::{Deserialize, Serialize};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use tokio::sync::mpsc;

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

/// The settings of `Config::new_lan` for small clusters, with a tenth of each time.
fn config(nodes: usize) -> Config {
    let lan = Config::new_lan(u32::try_from(nodes).ok().and_then(std::num::NonZeroU32::new).expect("it has nodes"));
    let faster = |periodic: Option<PeriodicParams>, by: u32| {
        periodic.map(|periodic| PeriodicParams { frequency: periodic.frequency / by, ..periodic })
    };
    Config {
        probe_period: lan.probe_period / 10,
        probe_rtt: lan.probe_rtt / 10,
        suspect_to_down_after: lan.suspect_to_down_after / 10,
        periodic_announce: faster(lan.periodic_announce, 100),
        periodic_announce_to_down_members: faster(lan.periodic_announce_to_down_members, 100),
        periodic_gossip: faster(lan.periodic_gossip, 10),
        ..lan
    }
}

struct Cluster;

impl System for Cluster {
    type Client = Asker;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        run(node)
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client)
    }
}

async fn run(node: Node) -> Result<(), Failure> {
    let (gossip, clients) = (node.bind(7946)?, node.bind(80)?);
    let me = Member { node: node.number(), joined: node.start * 1_000 };
    let random = rand::rngs::StdRng::seed_from_u64(node.chance.next_u64());
    let mut foca = Foca::new(me.clone(), config(node.cluster.len()), random, PostcardCodec);
    let mut todo = AccumulatingRuntime::new();
    let (timers, mut fired) = mpsc::unbounded_channel::<Timer<Member>>();
    let mut known = node.cluster.len() == 1;
    let mut joins = tokio::time::interval(Duration::from_millis(100));
    loop {
        tokio::select! {
            biased;
            (_, data) = gossip.receive() => drop(foca.handle_data(&data, &mut todo)),
            Some(timer) = fired.recv() => foca.handle_timer(timer, &mut todo)?,
            (from, _) = clients.receive() => clients.send(&from, &[foca.num_members() as u8 + 1]),
            // Until it knows another node, a new process announces itself to all.
            _ = joins.tick(), if !known => for other in (0..node.cluster.len()).filter(|other| *other != me.node) {
                foca.announce(Member { node: other, joined: 0 }, &mut todo)?;
            },
        }
        while let Some((to, data)) = todo.to_send() {
            gossip.send(&Address { host: node.cluster[to.node].clone(), port: 7946 }, &data);
        }
        while let Some((after, timer)) = todo.to_schedule() {
            let timers = timers.clone();
            tokio::spawn(async move {
                tokio::time::sleep(after).await;
                timers.send(timer)
            });
        }
        while let Some(notification) = todo.to_notify() {
            known |= matches!(notification, OwnedNotification::Active);
            shakedown::tracing::info!(event = "notification", text = format!("{notification:?}"));
        }
    }
}

struct Asker(Client);

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
        socket.send(&Address { host: self.0.home().clone(), port: 80 }, b"members");
        match tokio::time::timeout(Duration::from_millis(200), socket.receive()).await {
            Ok((_, answer)) if usize::from(answer[0]) == self.0.cluster.len() => Outcome::Ok(None),
            Ok((_, answer)) => {
                tokio::time::sleep(Duration::from_millis(50)).await;
                Outcome::Fail(format!("{} members", answer[0]))
            }
            Err(_) => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn main() {
    let nodes = if std::env::args().any(|argument| argument == "three") { 3 } else { 2 };
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    shakedown::test(Cluster).nodes(nodes).workload(Kv::default()).seeds(0..seeds).heal_all().run();
}
