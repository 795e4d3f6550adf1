//! Measures a run on both networks, and compares it with turmoil alone with as many hosts, steps and messages.

use std::net::Ipv4Addr;
use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use shakedown_cli::built_in::pairings;
use shakedown_simulator::plan::{Plan, Runner};
use shakedown_simulator::run::runner;
use shakedown_simulator::search::Scenario;
use shakedown_system::SystemWithModes;
use shakedown_systems::RaftKv;
use shakedown_systems::stores::raft_kv::{Reads, Settings};
use shakedown_workloads::{Kv, Workload};

/// Takes ten seeds in turn, so that no single schedule dominates.
const SEEDS: u64 = 10;
const NODES: u32 = 5;
/// The clients share one host.
const HOSTS: u64 = NODES as u64 + 1;

fn runs(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("raft-kv, 5 nodes, 2400 operations, 6 simulated seconds");
    group.sample_size(10).measurement_time(Duration::from_secs(12));
    let scenario = Scenario { nodes: Some(NODES), ..Scenario::new("raft-kv", "log") };
    let pairings = pairings();
    let kv = pairings.iter().find(|pairing| pairing.workload() == "kv").expect("it is listed");
    let mut seed = 0;
    group.bench_function("plan, run and check", |bencher| {
        bencher.iter(|| {
            seed = (seed + 1) % SEEDS;
            kv.run(kv.draw(&scenario, seed).expect("it makes sense")).expect("it makes sense")
        });
    });
    let plan = |seed| {
        let plan = scenario.plan(&Kv::default(), seed, kv.system());
        let workload = Kv::default().with_parameters(&plan.workload.parameters).expect("they are its own");
        (plan, workload)
    };
    let plans: Vec<_> = (0..SEEDS).map(plan).collect();
    let (mut steps, mut messages) = (0, 0);
    for execution in plans.iter().map(run) {
        steps += execution.phases.ended / 1_000_000 / SEEDS;
        messages += execution.messages.sent / SEEDS;
    }
    for (name, is_turmoil) in [("direct", false), ("turmoil", true)] {
        let plans: Vec<_> = plans.iter().map(|plan| on(is_turmoil, plan)).collect();
        group.bench_function(format!("run alone, network {name}"), |bencher| {
            bencher.iter(|| {
                seed = (seed + 1) % SEEDS;
                run(&plans[seed as usize])
            });
        });
        let idle = without_load(&plans[0], steps);
        group.bench_function(format!("only heartbeats, network {name}"), |bencher| bencher.iter(|| run(&idle)));
    }
    group.bench_function("bare turmoil, as many hosts and steps, idle", |bencher| {
        bencher.iter(|| bare(HOSTS, steps, 0));
    });
    group.bench_function("bare turmoil, as many hosts, steps and messages", |bencher| {
        bencher.iter(|| bare(HOSTS, steps, messages));
    });
    group.finish();
}

fn run((plan, workload): &(Plan, Kv)) -> runner::Execution {
    runner::run(plan, workload, RaftKv::new(Settings::reading(Reads::Log), None)).expect("it makes sense")
}

/// The same plan on another network.
fn on(is_turmoil: bool, (plan, workload): &(Plan, Kv)) -> (Plan, Kv) {
    let mut plan = plan.clone();
    if is_turmoil {
        plan.runner = Runner::Turmoil { details: plan.details() };
    }
    (plan, workload.clone())
}

/// A plan without operations and faults, in which the cluster rests for this many steps.
fn without_load((plan, workload): &(Plan, Kv), steps: u64) -> (Plan, Kv) {
    let mut idle = Plan { faults: Vec::new(), healed: plan.nodes.clone(), quiet_ms: steps, ..plan.clone() };
    idle.clients.iter_mut().for_each(|client| client.operations.clear());
    (idle, workload.clone())
}

/// Hosts that send this many datagrams of 60 bytes to each other and receive them.
fn bare(hosts: u64, steps: u64, messages: u64) {
    let mut sim = turmoil::Builder::new()
        .tick_duration(Duration::from_millis(1))
        .simulation_duration(Duration::MAX)
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(3))
        .rng_seed(1)
        .udp_capacity(4096)
        .build();
    for host in 0..hosts {
        sim.host(format!("h{host}"), move || async move {
            let socket = turmoil::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 7000)).await?;
            if messages == 0 {
                std::future::pending::<()>().await;
            }
            let period = Duration::from_micros(steps * hosts * 1000 / messages.max(1));
            let mut buffer = [0; 64];
            let mut next = tokio::time::Instant::now();
            let mut to = host;
            loop {
                tokio::select! {
                    biased;
                    _ = socket.recv_from(&mut buffer) => {}
                    () = tokio::time::sleep_until(next) => {
                        next += period;
                        to = (to + 1) % hosts;
                        if to != host {
                            let address = turmoil::lookup(format!("h{to}"));
                            socket.send_to(&[0; 60], (address, 7000)).await?;
                        }
                    }
                }
            }
        });
    }
    for _ in 0..steps {
        sim.step().expect("the hosts never fail");
    }
}

criterion_group!(benches, runs);
criterion_main!(benches);
