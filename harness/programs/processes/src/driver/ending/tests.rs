//! The deadlines of a `finally` rule. The driver runs on tokio's paused clock, so minutes pass at once.

use std::process::Command;
use std::rc::Rc;

use serde_json::{Value as Json, json};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::ending::{Ended, FinalState};
use shakedown_simulator::run::nemesis::Action;
use shakedown_system::{Local, ModeInfo, Properties};

use shakedown_simulator::plan::WorkloadPlan;

use super::*;
use crate::driver::{Nodes, Recorder};
use crate::protocol::session::{Accept, Clients, NoReply, Transport};
use crate::workloads::served::{Own, Rules, SystemFile};

/// Its rule holds once a read has shown that the job is done.
const CLIENT: &str = r#"
while read -r request; do
    case $request in
        *'"init"'*) echo '{"type": "init_ok"}' ;;
        *'"draw"'*) echo '{"type": "draw_ok", "operation": {"type": "read"}}' ;;
        *'"final_reads"'*) echo '{"type": "final_reads_ok", "operations": [{"type": "read"}]}' ;;
        *'"done":true'*) echo '{"type": "judge_ok", "holds": true}' ;;
        *) echo '{"type": "judge_ok", "holds": false}' ;;
    esac
done
"#;

struct Application(Rules);

impl SystemFile for Application {
    fn rules(&self) -> Option<&Rules> {
        Some(&self.0)
    }

    fn client(&self, _mode: &str) -> (&[String], Json) {
        (&[], json!({"type": "init"}))
    }

    fn command(&self, _mode: &str, _words: &[String]) -> Result<Command, Error> {
        let mut shell = Command::new("sh");
        shell.args(["-c", CLIENT]);
        Ok(shell)
    }
}

/// A node with one job.
#[derive(Clone, Copy)]
struct Worker {
    done_at: Instant,
}

impl Transport for Worker {
    fn call<'a>(&'a self, _: u32, _: Option<&str>, _: &Json, accept: Accept<'a>) -> Local<'a, Result<(), NoReply>> {
        accept(&json!({"type": "read_ok", "done": Instant::now() >= self.done_at})).unwrap();
        Box::pin(async { Ok(()) })
    }
}

impl Nodes for Worker {
    fn start(&self) -> Local<'_, Result<(), Error>> {
        self.await_ready(Instant::now())
    }

    fn transport(&self) -> Rc<dyn Transport> {
        Rc::new(*self)
    }

    fn perform(&self, _: Action) {}

    fn deliver(&self) {}

    fn await_ready(&self, _: Instant) -> Local<'_, Result<(), Error>> {
        Box::pin(async { Ok(()) })
    }

    fn settle(&self, _: Instant) -> Local<'_, ()> {
        Box::pin(async {})
    }
}

fn end_with_job_after(delay: Duration, convergence_ms: Option<u64>) -> Ended {
    let rules: Rules = toml::from_str("finally = ['the job is done']").unwrap();
    let mode = ModeInfo::new(Properties::default(), "", "", &Vec::from_iter(rules.claims()));
    let workload = Own::new(Arc::new(Application(rules)));
    let terms = Terms { state: FinalState::new(&mode, &workload), convergence_ms, ..Terms::default() };
    let clients: Arc<dyn Clients> = Arc::new(workload);

    let plan = Plan {
        workload: WorkloadPlan::new(OWN, json!(null)),
        recovery_ms: 30_000,
        ..Plan::new(0, vec!["n1".to_owned()])
    };
    let recorder = Recorder::new(&plan, Shared::new(1, plan.stop_ms));
    let run = async {
        tokio::time::pause();
        let worker = Worker { done_at: Instant::now() + delay };
        let driver = Driver { plan: &plan, recorder: &recorder, nodes: &worker, clients: &clients, terms: &terms };
        driver.through_all_phases().await.unwrap();
    };
    recorder.block_on(run).unwrap();

    clients.check().unwrap();
    assert_eq!(recorder.unfinished.take(), None);
    recorder.ended.take()
}

#[test]
fn a_broken_final_rule_gets_two_minutes() {
    assert!(end_with_job_after(Duration::from_secs(115), None).has_converged);

    let overdue = end_with_job_after(Duration::from_secs(125), None).overdue.unwrap();
    assert!(overdue.words.contains("for 120 s"), "{overdue:?}");
}

#[test]
fn converge_ms_replaces_the_two_minutes() {
    let overdue = end_with_job_after(Duration::from_secs(5), Some(3_000)).overdue.unwrap();
    assert!(overdue.words.contains("for 3 s"), "{overdue:?}");
}
