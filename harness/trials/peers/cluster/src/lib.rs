//! Nodes and clients of raft-kv for any simulator, with disks in memory. The simulator provides time and network:
//!
//! ```text
//!   node, client ──send──► SocketQueue ──► the simulator's network ──deliver()──► SocketQueue ──► node, client
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cpu_time::ProcessTime;
use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_systems::RaftKv;
use shakedown_systems::stores::raft_kv::{Reads, Settings};
use shakedown_systems::system::{
    Address, Backend, Client, Clock, Datagrams, Disk, Failure, Files, Local, Node, SeededRng, Sent, Socket, System,
    SystemWithModes,
};
use shakedown_workloads::{Invoke, Kv, Outcome, Workload};
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

pub const NODES: usize = 5;
pub const CLIENTS: usize = 10;
/// Operations of each client.
pub const OPERATIONS: usize = 240;
/// The port of each host.
pub const PORT: u16 = 7000;
/// The shortest and longest latency of a message, in milliseconds.
pub const LATENCY_MS: [u64; 2] = [1, 3];

/// The time of a simulator.
#[derive(Clone, Copy)]
pub struct Time {
    /// The time since the simulation began.
    pub elapsed: fn() -> Duration,
    pub sleep: fn(Duration) -> Sent<'static, ()>,
}

/// The other side's host, and the content.
pub type Datagram = (Arc<str>, Vec<u8>);

/// The datagrams between a host's process and the simulator's network.
pub struct SocketQueue {
    host: Arc<str>,
    inbox: Mutex<VecDeque<Datagram>>,
    arrived: Notify,
    outbox: UnboundedSender<Datagram>,
}

impl SocketQueue {
    /// Also returns the datagrams that the host's process sends.
    pub fn new(host: Arc<str>) -> (Arc<SocketQueue>, UnboundedReceiver<Datagram>) {
        let (outbox, sent) = unbounded_channel();
        (Arc::new(SocketQueue { host, inbox: Mutex::default(), arrived: Notify::new(), outbox }), sent)
    }

    /// Passes a datagram to the process.
    pub fn deliver(&self, datagram: Datagram) {
        self.inbox().push_back(datagram);
        self.arrived.notify_one();
    }

    fn inbox(&self) -> std::sync::MutexGuard<'_, VecDeque<Datagram>> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct QueuedSocket(Arc<SocketQueue>);

static MESSAGES: AtomicU64 = AtomicU64::new(0);

impl Datagrams for QueuedSocket {
    fn address(&self) -> Address {
        Address { host: Arc::clone(&self.0.host), port: PORT }
    }

    fn send(&self, to: &Address, bytes: &[u8]) {
        MESSAGES.fetch_add(1, Ordering::Relaxed);
        _ = self.0.outbox.send((Arc::clone(&to.host), bytes.to_vec()));
    }

    fn readable(&self) -> Sent<'_, ()> {
        Box::pin(async {
            while self.0.inbox().is_empty() {
                self.0.arrived.notified().await;
            }
        })
    }

    fn try_receive(&self) -> Option<(Address, Vec<u8>)> {
        let (host, bytes) = self.0.inbox().pop_front()?;
        Some((Address { host, port: PORT }, bytes))
    }
}

/// A host with one socket.
struct Host(Arc<SocketQueue>);

impl Backend for Host {
    fn bind(&self, _: u16) -> io::Result<Socket> {
        Ok(Socket::new(Box::new(QueuedSocket(Arc::clone(&self.0)))))
    }

    fn spawn(&self, _: Local<'static, ()>) {
        unreachable!("raft-kv has no further tasks");
    }
}

/// A disk whose syncs take up to a millisecond, as in Shakedown's runs without faults.
struct Memory {
    files: Mutex<BTreeMap<String, Vec<u8>>>,
    syncs: AtomicU64,
    time: Time,
}

impl Memory {
    fn with<T>(&self, name: &str, change: impl FnOnce(&mut Vec<u8>) -> T) -> io::Result<T> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.get_mut(name).map(change).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    async fn wait(&self) -> io::Result<()> {
        let odd = self.syncs.fetch_add(1, Ordering::Relaxed) % 2;
        (self.time.sleep)(Duration::from_millis(odd)).await;
        Ok(())
    }
}

impl Files for Memory {
    fn list(&self) -> Vec<String> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner).keys().cloned().collect()
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.with(name, |file| file.clone())
    }

    fn append(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.entry(name.to_owned()).or_default().extend_from_slice(bytes);
        Ok(())
    }

    fn write_at(&self, name: &str, at: u64, bytes: &[u8]) -> io::Result<()> {
        let at = at as usize;
        self.with(name, |file| {
            file.resize(file.len().max(at + bytes.len()), 0);
            file[at..at + bytes.len()].copy_from_slice(bytes);
        })
    }

    fn truncate(&self, name: &str, length: u64) -> io::Result<()> {
        self.with(name, |file| file.truncate(length as usize))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        files.remove(name).map(drop).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn sync<'a>(&'a self, _: &'a str) -> Sent<'a, io::Result<()>> {
        Box::pin(self.wait())
    }

    fn sync_directory(&self) -> Sent<'_, io::Result<()>> {
        Box::pin(self.wait())
    }
}

/// The names of the nodes.
pub fn nodes() -> Arc<[Arc<str>]> {
    (1..=NODES).map(|number| format!("n{number}").into()).collect()
}

/// The names of the clients' hosts.
pub fn clients() -> Vec<Arc<str>> {
    (1..=CLIENTS).map(|number| format!("c{number}").into()).collect()
}

fn system() -> RaftKv {
    RaftKv::new(Settings::reading(Reads::Log), None)
}

fn chance(seed: u64, of: &str) -> SeededRng {
    let name = of.bytes().fold(seed, |sum, byte| sum.wrapping_mul(31).wrapping_add(u64::from(byte)));
    SeededRng::new(Xoshiro256PlusPlus::seed_from_u64(name))
}

pub async fn serve(socket: Arc<SocketQueue>, seed: u64, time: Time) -> Result<(), Failure> {
    let clock = Clock::with_sleep(time.elapsed, time.sleep);
    let disk = Disk::new(Arc::new(Memory { files: Mutex::default(), syncs: AtomicU64::new(0), time }));
    let (name, chance) = (Arc::clone(&socket.host), chance(seed, &socket.host));
    system().node(Node::new((name, 1), nodes(), clock, disk, chance, Arc::new(Host(socket)))).await
}

/// Runs a client with the operations and pauses that Shakedown plans. Returns the number of operations that were answered.
pub async fn operate(socket: Arc<SocketQueue>, number: usize, seed: u64, time: Time) -> u64 {
    let clock = Clock::with_sleep(time.elapsed, time.sleep);
    let workload = Kv::default().varied(&mut chance(seed, "workload"));
    let mut chance = chance(seed, &socket.host);
    let context = Client::new(number as u32, 0, nodes(), clock, chance.clone(), Arc::new(Host(socket)));
    let mut client = system().client(context);
    let (mut memory, mut answered) = (Default::default(), 0);
    for planned in workload.plan(number as u32, CLIENTS as u32, OPERATIONS, &mut chance) {
        (time.sleep)(Duration::from_millis(chance.random_range(0..=18))).await;
        let operation = Kv::resolve(&planned, &memory);
        let outcome = Invoke::<Kv>::invoke(&mut client, &operation).await;
        Kv::remember(&mut memory, &operation, &outcome);
        answered += u64::from(!matches!(outcome, Outcome::Info(_)));
    }
    answered
}

/// The number of clusters to simulate, from the command line.
pub fn seeds() -> u64 {
    let seeds = std::env::args().nth(1).unwrap_or_else(|| "20".to_owned());
    seeds.parse().ok().filter(|seeds| *seeds > 0).unwrap_or_else(|| panic!("found {seeds}, expected a number from 1"))
}

/// Simulates one cluster for each seed, and prints the operations per CPU second. `simulate` returns the number of
/// operations that were answered.
pub fn measure(simulator: &str, simulate: impl Fn(u64) -> u64) {
    let began = ProcessTime::now();
    let operations: u64 = (0..seeds()).map(simulate).sum();
    report(simulator, operations, MESSAGES.load(Ordering::Relaxed), began.elapsed());
}

pub fn report(simulator: &str, operations: u64, messages: u64, took: Duration) {
    let rate = operations as f64 / took.as_secs_f64();
    let each = messages as f64 / operations as f64;
    println!("{simulator:<20} {rate:>8.0} operations per CPU second, {each:.1} messages each, {operations} in all");
}
