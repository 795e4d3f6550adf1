//! The times at which outputs leave, on a disk whose syncs take 10 ms.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use rand::SeedableRng;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::*;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::Journal;
use crate::runtime::packet;
use crate::system::tuning::{Terms, Tuning};
use crate::system::{Address, Backend, Datagrams, Disk, Files, Local, SeededRng, Sent, Socket};

thread_local! {
    static START: Instant = Instant::now();
}

fn elapsed() -> Duration {
    START.with(Instant::elapsed)
}

/// A packet that arrives at a time in milliseconds. The node may write a key, and then answers.
type Request = (u64, Option<(u64, Durability)>, Needs);

/// Its packets are positions in the list of requests.
struct Echo(Vec<Request>);

impl ShowState for Echo {
    fn show_state(&self, _: &mut ShownState) {}
}

impl Protocol for Echo {
    type Config = Vec<Request>;
    type Packet = usize;
    type Output = usize;
    type Storage = Journal<u64>;
    type Proof = ();

    fn recover(boot: Boot<Self>, _: &mut Context<Self>) -> Echo {
        Echo(boot.config)
    }

    fn handle(&mut self, _: Address, nth: usize, cx: &mut Context<Self>) {
        let (_, write, needs) = self.0[nth];
        cx.output(needs, nth);
        if let Some((key, durability)) = write {
            cx.write(key, durability);
        }
    }

    fn deadline(&self) -> Duration {
        Duration::MAX
    }

    fn emit(&mut self, nth: usize, cx: &mut Context<Self>) {
        cx.send_to_node(0, &nth);
    }

    fn key_of(key: &u64) -> Option<u64> {
        Some(*key)
    }
}

#[derive(Default)]
struct Timeline {
    arrivals: VecDeque<(usize, Duration)>,
    /// The time of the answer to each request, and the end of each sync, in milliseconds.
    answers: Vec<u128>,
    syncs: Vec<u128>,
}

#[derive(Clone, Default)]
struct Machine(Arc<Mutex<Timeline>>);

impl Backend for Machine {
    fn bind(&self, _: u16) -> io::Result<Socket> {
        Ok(Socket::new(Box::new(self.clone())))
    }
    fn spawn(&self, _: Local<'static, ()>) {
        unreachable!()
    }
}

impl Datagrams for Machine {
    fn send(&self, _: &Address, bytes: &[u8]) {
        self.0.lock().unwrap().answers[packet::decode::<usize>(bytes).unwrap()] = elapsed().as_millis();
    }
    fn readable(&self) -> Sent<'_, ()> {
        match self.0.lock().unwrap().arrivals.front() {
            Some((_, at)) => Box::pin(sleep_until(START.with(|start| *start + *at))),
            None => Box::pin(std::future::pending()),
        }
    }
    fn try_receive(&self) -> Option<(Address, Vec<u8>)> {
        let (nth, _) = self.0.lock().unwrap().arrivals.pop_front_if(|(_, at)| *at <= elapsed())?;
        Some((self.address(), packet::encode(&nth)))
    }
}

impl Files for Machine {
    fn list(&self) -> Vec<String> {
        Vec::new()
    }
    fn append(&self, _: &str, _: &[u8]) -> io::Result<()> {
        Ok(())
    }
    fn sync<'a>(&'a self, _: &'a str) -> Sent<'a, io::Result<()>> {
        Box::pin(async {
            sleep(Duration::from_millis(10)).await;
            self.0.lock().unwrap().syncs.push(elapsed().as_millis());
            Ok(())
        })
    }
    fn read(&self, _: &str) -> io::Result<Vec<u8>> {
        unreachable!()
    }
    fn write_at(&self, _: &str, _: u64, _: &[u8]) -> io::Result<()> {
        unreachable!()
    }
    fn truncate(&self, _: &str, _: u64) -> io::Result<()> {
        unreachable!()
    }
    fn remove(&self, _: &str) -> io::Result<()> {
        unreachable!()
    }
    fn sync_directory(&self) -> Sent<'_, io::Result<()>> {
        unreachable!()
    }
}

async fn serve(switches: &[Switch], requests: &[Request]) -> Timeline {
    let machine = Machine(Arc::new(Mutex::new(Timeline {
        arrivals: requests.iter().map(|(at, ..)| Duration::from_millis(*at)).enumerate().collect(),
        answers: vec![u128::MAX; requests.len()],
        syncs: Vec::new(),
    })));
    let disk = Disk::new(Arc::new(machine.clone()));
    let chance = SeededRng::new(SeedableRng::seed_from_u64(0));
    let terms = Arc::new(Terms { tuning: Tuning::new(switches), ..Terms::default() });
    let node =
        Node::new(("n1".into(), 1), ["n1".into()].into(), Clock::new(elapsed), disk, chance, Arc::new(machine.clone()));

    let socket = node.bind(0).unwrap();
    let opened = Journal::open(node.disk.clone(), None).await.unwrap();
    let process = run::<Echo>(node.with_terms(terms), socket, opened.into(), requests.to_vec());
    timeout(Duration::from_secs(1), process).await.expect_err("the node keeps running");

    std::mem::take(&mut machine.0.lock().unwrap())
}

const WRITES_AND_READS: [Request; 6] = [
    (1, Some((7, Durability::Forced)), Needs::Everything),
    (1, None, Needs::Nothing),
    (2, Some((8, Durability::Forced)), Needs::Written),
    (3, None, Needs::Key(7)),
    (4, None, Needs::Key(9)),
    (5, Some((9, Durability::Forced)), Needs::Key(9)),
];

#[tokio::test(start_paused = true)]
async fn without_group_commit_packets_wait_for_the_disk_but_outputs_only_for_their_records() {
    let timeline = serve(&[], &WRITES_AND_READS).await;
    assert_eq!(timeline.answers, [11, 1, 11, 11, 21, 21]);
    assert_eq!(timeline.syncs, [11, 21]);
}

#[tokio::test(start_paused = true)]
async fn with_group_commit_an_output_waits_only_for_a_sync_that_began_after_its_records() {
    let timeline = serve(&[Switch::GroupCommit], &WRITES_AND_READS).await;
    assert_eq!(timeline.answers, [11, 1, 2, 11, 4, 21]);
    assert_eq!(timeline.syncs, [11, 21]);
}

#[tokio::test(start_paused = true)]
async fn no_packet_passes_a_barrier() {
    let requests = [(1, Some((7, Durability::Barrier)), Needs::Everything), (2, None, Needs::Nothing)];
    assert_eq!(serve(&[Switch::GroupCommit], &requests).await.answers, [11, 11]);
}

#[tokio::test(start_paused = true)]
async fn no_output_waits_for_lazy_or_unforced_records() {
    let requests = [
        (1, Some((7, Durability::Lazy)), Needs::Everything),
        (255, Some((7, Durability::Unforced)), Needs::Everything),
    ];
    let timeline = serve(&[Switch::GroupCommit], &requests).await;
    assert_eq!(timeline.answers, [1, 255]);
    assert_eq!(timeline.syncs, [261]);
}
