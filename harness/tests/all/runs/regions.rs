//! Runs in regions: the round trips are those that were asked for, and failures are found, replayed and reduced.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use shakedown::kv::KvOperation;
use shakedown::net::{TcpListener, TcpStream};
use shakedown::prelude::*;
use shakedown::stand_ins::StandIn;
use shakedown::system::Local;
use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::{Deployed, Pairing};
use shakedown_engine::failure::shrink::{Effort, shrink};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::FaultKind;
use shakedown_simulator::plan::{LASTING_MS, Plan};
use shakedown_simulator::search::Scenario;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const PORT: u16 = 7000;

fn three_regions() -> Regions {
    let ms = Duration::from_millis;
    let regions = Regions::new([("eu", 2), ("us", 2), ("asia", 1)]);
    regions.rtt("eu", "us", ms(80)).rtt("eu", "asia", ms(211)).rtt("us", "asia", ms(150))
}

/// The measured round trips in milliseconds, by client and by the host that answered.
type RoundTrips = Arc<Mutex<BTreeMap<(u32, String), Vec<f64>>>>;

/// Nodes that return each byte, and clients that time this at each host in turn.
#[derive(Clone, Default)]
struct Echo {
    over_tcp: bool,
    round_trips: RoundTrips,
    homes: Arc<Mutex<BTreeMap<u32, String>>>,
}

async fn echo(node: Node) -> Result<(), Failure> {
    let (socket, listener) = (node.bind(PORT)?, TcpListener::bind(("0.0.0.0", PORT)).await?);
    node.spawn(async move {
        loop {
            let (from, bytes) = socket.receive().await;
            socket.send(&from, &bytes);
        }
    });
    loop {
        let (mut stream, _) = listener.accept().await?;
        node.spawn(async move {
            while let Ok(byte) = stream.read_u8().await {
                _ = stream.write_u8(byte).await;
            }
        });
    }
}

impl System for Echo {
    type Client = EchoClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        echo(node)
    }

    fn client(&self, client: Client) -> EchoClient {
        assert!(client.route().unwrap().iter().all(|node| *node < client.cluster.len()));
        self.homes.lock().unwrap().insert(client.number, client.home().to_string());
        EchoClient { client, echo: self.clone(), asked: 0 }
    }
}

struct Mirror;

impl StandIn for Mirror {
    fn name(&self) -> &str {
        "mirror"
    }

    fn node(&self, node: Node) -> Local<'static, Result<(), Failure>> {
        Box::pin(echo(node))
    }
}

struct EchoClient {
    client: Client,
    echo: Echo,
    asked: usize,
}

const HOSTS: [&str; 4] = ["n1", "n3", "n5", "mirror"];

impl EchoClient {
    async fn round_trip(&self, host: &str) -> Duration {
        let clock = &self.client.clock;
        if self.echo.over_tcp {
            let mut stream = TcpStream::connect((host, PORT)).await.unwrap();
            let sent = clock.monotonic();
            stream.write_u8(1).await.unwrap();
            stream.read_u8().await.unwrap();
            return clock.monotonic() - sent;
        }
        let (socket, sent) = (self.client.bind(0).unwrap(), clock.monotonic());
        socket.send(&Address { host: host.into(), port: PORT }, &[1]);
        socket.receive().await;
        clock.monotonic() - sent
    }
}

impl Invoke<Kv> for EchoClient {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        let host = HOSTS[self.asked % HOSTS.len()];
        self.asked += 1;
        let took_ms = self.round_trip(host).await.as_secs_f64() * 1e3;
        self.echo.round_trips.lock().unwrap().entry((self.client.number, host.to_owned())).or_default().push(took_ms);
        Outcome::Ok(None)
    }
}

#[test]
#[ignore = "long"]
fn an_echo_takes_the_round_trip_between_the_regions() {
    // A row for the client in each region, a column for each of `HOSTS`. Within a region, each way takes 1 to 3 ms.
    let expected = [[4.0, 80.0, 211.0, 4.0], [80.0, 4.0, 150.0, 80.0], [211.0, 150.0, 4.0, 211.0]];
    for over_tcp in [false, true] {
        let (echo, out) = (Echo { over_tcp, ..Echo::default() }, tempfile::tempdir().unwrap());
        let test = shakedown::test(echo.clone()).regions(three_regions()).with(Mirror).workload(Kv::default());
        test.clients(6).faults(&[]).seeds(0..3).out(out.path()).check().unwrap();
        let round_trips = echo.round_trips.lock().unwrap();
        assert_eq!(round_trips.len(), 6 * HOSTS.len());
        for ((client, host), times) in &*round_trips {
            let mean = times.iter().sum::<f64>() / times.len() as f64;
            let asked = expected[*client as usize % 3][HOSTS.iter().position(|known| known == host).unwrap()];
            assert!((mean - asked).abs() < 1.5, "client {client} to {host}, TCP {over_tcp}: {mean} ms, not {asked}");
        }
        let homes: Vec<String> = echo.homes.lock().unwrap().values().cloned().collect();
        assert_eq!(homes, ["n1", "n3", "n5", "n2", "n4", "n5"]);
    }
}

#[test]
fn a_test_refuses_regions_that_are_incomplete_or_contradict_its_nodes() {
    let test = || shakedown::test(Echo::default()).workload(Kv::default());
    let contradiction = test().regions(three_regions()).nodes(3).check().unwrap_err().to_string();
    assert_eq!(contradiction, "nodes: found 3, but the regions have 5; remove .nodes(3)");
    let incomplete = test().regions(Regions::new([("eu", 2), ("us", 1)])).check().unwrap_err().to_string();
    assert!(incomplete.starts_with("regions: each pair of regions needs a round-trip time"), "{incomplete}");
}

#[test]
fn plans_are_stretched_and_some_partitions_cut_off_a_region() {
    let pairings = pairings();
    let deployed = Deployed::new(&*pairings[0], Some(three_regions())).with_longer_timeouts();
    let scenario = Scenario { nodes: Some(5), operations: Some(1), ..Scenario::new("raft-kv", "log") };
    let mut cut_off = Vec::new();
    for seed in 0..200 {
        let (near, far) = (pairings[0].draw(&scenario, seed).unwrap(), deployed.draw(&scenario, seed).unwrap());
        assert_eq!((far.deployment.timeout_factor, far.stop_ms), (15, 15 * near.stop_ms));
        for (near, far) in near.faults.iter().zip(&far.faults) {
            assert_eq!(far.lasts_ms, (15 * near.lasts_ms).min(LASTING_MS));
            if let FaultKind::Partition(partition) = &far.fault {
                cut_off.push(partition.sides.iter().map(|side| side.join(" ")).collect::<Vec<_>>().join(" | "));
            }
        }
    }
    assert!(cut_off.iter().any(|sides| sides == "n3 n4 clients-us | n1 n2 clients-eu n5 clients-asia"), "{cut_off:?}");
    assert!(cut_off.iter().any(|sides| sides == "leader"), "{cut_off:?}");
}

/// Each node keeps its own values.
struct Unreplicated;

impl System for Unreplicated {
    type Client = HomeClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve_alone(node)
    }

    fn client(&self, client: Client) -> HomeClient {
        HomeClient(client)
    }
}

async fn serve_alone(node: Node) -> Result<(), Failure> {
    let (socket, mut values) = (node.bind(PORT)?, BTreeMap::new());
    loop {
        let (from, bytes) = socket.receive().await;
        let answer: Option<i64> = match serde_json::from_slice(&bytes)? {
            KvOperation::Read { key } => values.get(&key).copied(),
            KvOperation::Write { key, value } | KvOperation::Cas { key, new: value, .. } => values.insert(key, value),
        };
        socket.send(&from, &serde_json::to_vec(&answer)?);
    }
}

struct HomeClient(Client);

impl Invoke<Kv> for HomeClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        if matches!(operation, KvOperation::Cas { .. }) {
            return Outcome::Fail("not supported".to_owned());
        }
        let socket = self.0.bind(0).unwrap();
        socket.send(&Address { host: self.0.home().clone(), port: PORT }, &serde_json::to_vec(operation).unwrap());
        Outcome::Ok(serde_json::from_slice(&socket.receive().await.1).unwrap())
    }
}

#[test]
fn a_plan_with_an_open_load_is_reduced() {
    let pairing = shakedown_engine::catalogue::pair_of(Unreplicated, &[Claim::Level(Linearizable)], Kv::default());
    let deployed = Deployed::new(&*pairing, Some(three_regions()));
    let scenario = Scenario { faults: Some(Vec::new()), stop_ms: 500, ..Scenario::new(&pairing.system().name, "only") };
    let mut plan = deployed.draw(&scenario, 0).unwrap();
    plan.deployment.open_load = true;
    let failing = pairing.run(plan.sealed()).unwrap();
    let shrunk = shrink(&*pairing, failing, Effort { runs: 500, threads: 1, work: None, interrupted: None }).unwrap();
    assert_eq!(shrunk.record.verdict, VerdictWord::Invalid);
    assert!(shrunk.plan.deployment.open_load && shrunk.plan.operations() <= 2, "{:?}", shrunk.plan.clients);
}

/// Returns the exit status, and all that the command printed.
fn shakedown(folder: &Path, arguments: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shakedown"));
    let output = command.args(arguments.split(' ')).current_dir(folder).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

const TWO_REGIONS: &str = "--regions eu=2,us=1 --rtt eu-us=40ms";

#[test]
#[ignore = "long"]
fn a_defect_is_found_reduced_and_replayed_in_regions() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = format!("run raft-kv --defect ack-before-sync --time 2s --stop-after 1 --out runs {TWO_REGIONS}");
    let (status, printed) = shakedown(folder.path(), &arguments);
    assert_eq!(status, 1, "{printed}");
    let runs = std::fs::read_dir(folder.path().join("runs")).unwrap().map(|entry| entry.unwrap().path());
    let shrunk = runs.into_iter().find(|run| run.to_string_lossy().ends_with("-shrunk")).unwrap();
    let plan = Plan::read(&shrunk.join("plan.json")).unwrap();
    assert!(plan.deployment.regions.len() == 2 && plan.operations() < 20, "{} operations", plan.operations());
    let page = std::fs::read_to_string(shrunk.join("report.html")).unwrap();
    assert!(page.contains("eu-us 40 ms; timeouts 3 times as long"));
    let (status, printed) = shakedown(folder.path(), &format!("replay {} --out runs", plan.name));
    assert!(status == 1 && printed.contains("byte for byte"), "{printed}");
}

#[test]
fn commands_names_and_journals_carry_the_regions() {
    let folder = tempfile::tempdir().unwrap();
    let first_run = |arguments: &str| {
        let (status, printed) = shakedown(folder.path(), &format!("{arguments} --format json"));
        assert_eq!(status, 0, "{printed}");
        serde_json::from_str::<shakedown_results::RunRecord>(printed.lines().next().unwrap()).unwrap()
    };
    let campaign = "run raft-kv/log --workload kv --time 1s --seeds 1";
    let run = first_run(&format!("{campaign} {TWO_REGIONS} --keep none"));
    let again = first_run(run.replay.strip_prefix("shakedown ").unwrap());
    assert_eq!((&again.run, &again.events_hash), (&run.run, &run.events_hash));

    let row = "system = 'raft-kv/log'\nworkload = 'kv'\ntime = '1s'\nregions = 'eu=2,us=1'\nrtt = 'eu-us=40ms'";
    std::fs::write(folder.path().join("suite.toml"), format!("seeds = '1'\n[[run]]\n{row}")).unwrap();
    assert_eq!(first_run("run --suite suite.toml --out suite").events_hash, run.events_hash);

    let farther = format!("{campaign} --regions eu=2,us=1 --rtt eu-us=41ms");
    assert_ne!(first_run(&format!("{farther} --out farther")).run, run.run);
    for arguments in [format!("{farther} --out suite --resume"), "merge suite farther --out both".to_owned()] {
        let (status, printed) = shakedown(folder.path(), &arguments);
        assert_eq!(status, 2, "{arguments}: {printed}");
    }
}

#[test]
fn options_that_do_not_fit_the_regions_or_the_name_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    for (arguments, expected) in [
        (format!("run service-tiers {TWO_REGIONS}"), "run it without --regions"),
        (format!("run bft-kv {TWO_REGIONS}"), "--regions: found 3 nodes in all, expected at least 4"),
        (format!("run raft-kv --time 30m {TWO_REGIONS}"), "expected at most 1200s"),
        ("run raft-kv/log --mode lease".to_owned(), "already names the mode log"),
        ("doctor raft-kv/logs".to_owned(), "did you mean log?"),
        ("explore raft-kv/logs".to_owned(), "did you mean log?"),
        ("hunt raft-kv/logs".to_owned(), "did you mean log?"),
        ("list raft-kv/logs".to_owned(), "did you mean raft-kv/log"),
    ] {
        let (status, printed) = shakedown(folder.path(), &arguments);
        assert!(status == 2 && printed.contains(expected), "{arguments}: {printed}");
    }
}
