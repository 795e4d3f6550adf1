//! Runs raft-kv in Shakedown, with everything that it records: the history, the events of the nodes, and invariants.

use cluster::{CLIENTS, NODES, OPERATIONS, report, seeds};
use cpu_time::ProcessTime;
use shakedown_cli::built_in::pairings;
use shakedown_simulator::run::runner;
use shakedown_simulator::search::Scenario;
use shakedown_system::SystemWithModes;
use shakedown_systems::RaftKv;
use shakedown_systems::stores::raft_kv::{Reads, Settings};
use shakedown_workloads::{Kv, Workload};

fn main() {
    let pairings = pairings();
    let kv = pairings.iter().find(|pairing| pairing.workload() == "kv").expect("it is listed");
    let scenario = Scenario {
        nodes: Some(NODES as u32),
        clients: CLIENTS as u32,
        operations: Some(OPERATIONS),
        faults: Some(Vec::new()),
        ..Scenario::new("raft-kv", "log")
    };
    let plan = |seed| {
        let plan = scenario.plan(&Kv::default(), seed, kv.system());
        let workload = Kv::default().with_parameters(&plan.workload.parameters).expect("they are its own");
        (plan, workload)
    };
    let plans: Vec<_> = (0..seeds()).map(plan).collect();
    let (mut answered, mut messages) = (0, 0);
    let began = ProcessTime::now();
    for (plan, workload) in &plans {
        let system = RaftKv::new(Settings::reading(Reads::Log), None);
        let execution = runner::run(plan, workload, system).expect("the plan makes sense");
        let [ok, fail, _] = execution.history.outcomes();
        answered += (ok + fail) as u64;
        messages += execution.messages.sent;
    }
    report("shakedown", answered, messages, began.elapsed());
}
