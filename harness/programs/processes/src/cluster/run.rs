//! Runs a plan on the servers of a system file, and keeps only the effects that its faults really had.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use shakedown_results::record::coverage::{Coverage, Erasure};
use shakedown_results::{FaultRecord, visible};
use shakedown_simulator::faults::FaultKind;
use shakedown_simulator::plan::{Plan, Step};
use shakedown_simulator::run::clients::{Pace, Repeatable, Shared};
use shakedown_simulator::run::ending::NO_RECOVERY;
use shakedown_simulator::run::runner::Execution;

use super::evidence::Evidence;
use super::recipe;
use super::servers::Servers;
use super::simulation::Stop;
use super::testbed::{ServerRun, Testbed};
use crate::definition::Definition;
use crate::definition::terms::Terms;
use crate::driver::{Downtimes, Driver, Recorder, doubts, on_own_thread, severity};
use crate::error::Error;
use crate::protocol::session::Clients;
use crate::protocol::values::KEY_VALUE_WORKLOADS;
use crate::verdict::Ran;
use crate::workloads::further_load::FurtherLoad;
use crate::workloads::served::OWN;

/// Runs a valid plan. If that is not possible, the run counts as aborted.
pub(crate) fn execute(
    definition: &Definition,
    plan: &Plan,
    clients: &Arc<dyn Clients>,
    further: Option<FurtherLoad>,
    terms: &Terms,
) -> Ran {
    let stop = Stop::take_requested();
    on_own_thread(|| {
        let mut shared = Shared::new(plan.clients.len() as u32, plan.stop_ms).with_open_load(plan.deployment.open_load);
        if plan.workload.name == OWN {
            // The protocol demands that this type changes nothing.
            shared = shared.with_repeats(Repeatable::Reads("read"));
        } else if KEY_VALUE_WORKLOADS.contains(&plan.workload.name.as_str()) {
            shared = shared.with_repeats(Repeatable::FailedWrites);
        }
        if plan.timeline().is_some() {
            shared = shared.with_pace(Pace::Timeline);
        }
        if plan.waits().is_some() {
            shared = shared.with_further_steps(Box::new(move |client, done| {
                further.as_ref().map(|load| load.after(client, done)).unwrap_or_default()
            }));
        }

        let recorder = Rc::new(Recorder::new(plan, shared).with_secrets(&definition.secrets));
        let driven = drive(definition, plan, clients, terms, &recorder, stop)
            .inspect_err(|error| recorder.abort(error.to_string()));

        // The plans of a reduction have no windows, and come from a failure that has stood this trial.
        if (plan.timeline().is_none() || plan.has_windows())
            && recorder.findings.borrow().len() == 1
            && let Some(suspect) = recorder.suspect.take()
            && let Some(mistake) =
                without_faults(definition, plan, async |servers| servers.find_mistake_in(suspect).await)
        {
            recorder.findings.take();
            recorder.abort(mistake);
        }

        judge_rounds(definition, plan, &recorder);

        let mut ran = recorder.finish();
        ran.facts.waited = recorder.nemesis.borrow().waited();
        if let Ok(Driven { evidence, testbed }) = driven {
            evidence.add_files(&testbed.record_in(&mut ran));
            ran.execution.server_files = Some(evidence.folder);
        }

        ran.facts.excuses.restarts = recorder.restarts.get();
        ran.facts.excuses.refusals = recorder.refusals.get();
        ran.facts.excuses.child_crashes = recorder.allowed_crashes.get();

        // Other doubts would only be its symptoms.
        ran.doubt = if ran.is_cut_short { ran.doubt } else { too_calm(&recorder).or(ran.doubt) };
        ran.doubt = ran.doubt.or_else(|| misaddressed(definition, plan));
        ran.doubt = ran.doubt.or(discount(plan, &mut ran.execution.faults, recorder.spoiled.take()));
        ran.doubt = ran.doubt.or_else(|| unreached_sites(plan, &ran.execution));

        ran.facts.coverage = recorder.coverage.take();
        if plan.has_windows() {
            if ran.facts.waited.missed_service || recorder.has_lost_load.get() {
                ran.dropped_faults = count_dropped(&ran.execution.faults, &mut ran.facts.coverage);
            }
            drop_left_out(&mut ran.execution.faults);
        }

        let has_episodes = plan.has_windows() && !plan.faults.is_empty();
        let downtimes = if has_episodes { Downtimes::throughout() } else { recorder.downtimes.take() };
        ran.doubt = ran.doubt.or_else(|| doubts::first(&ran.execution, plan, &downtimes));

        let mut severity = severity::measure(plan, &ran.execution.faults);
        severity.in_recovery = recorder.stops_in_recovery.get();
        severity.switches = ran.execution.programs.switches.len() as u64;
        severity.unswitched = recorder.unswitched.take();
        ran.severity = Some(severity);
        ran
    })
}

/// Fails a run in which a server keeps exiting cleanly, unless it does the same without faults.
fn judge_rounds(definition: &Definition, plan: &Plan, recorder: &Recorder) {
    let rounds = recorder.unproven_rounds.take();
    if rounds.is_empty() || recorder.has_failed() {
        return;
    }

    match without_faults(definition, plan, async |servers| servers.refute_rounds(&rounds).await.ok()) {
        Some(None) => {}
        Some(Some((role, problem))) => {
            recorder.phases.borrow_mut().recovered = None;
            recorder.fail(NO_RECOVERY, None, problem, format!("{role} is not ready"));
        }
        None => recorder.give_up(format!(
            "{} keeps exiting cleanly, and the run without faults that would judge that has not got to its end",
            recorder.nodes[rounds[0].node]
        )),
    }
}

/// Tries whether the tests of a plan that has passed notice that all nodes have lost their data.
pub(crate) fn erase_under_tests(definition: &Definition, plan: &Plan, passed: &Coverage) -> Erasure {
    let erasure = without_faults(definition, plan, async |servers| servers.erase_under_tests(passed).await.ok());
    erasure.unwrap_or(Erasure::Untried)
}

/// Gives a trial new servers. Returns `None` if it does not get to its end.
fn without_faults<T: Send>(
    definition: &Definition,
    plan: &Plan,
    trial: impl AsyncFnOnce(&Servers<'_>) -> Option<T> + Send,
) -> Option<T> {
    let try_out = || -> Result<Option<T>, Error> {
        let recorder = &Rc::new(Recorder::new(plan, Shared::new(0, 0)).with_secrets(&definition.secrets));
        let evidence = Evidence::new(definition, &plan.name)?;
        let hosts =
            recorder.time.start_hosts(ServerRun { definition, plan, recorder, has_faketime: false, stop: None })?;

        let main = async {
            let servers = Servers::new(definition, plan, recorder, &hosts, &evidence)?;
            tokio::select! {
                biased;
                () = recorder.tick_until_aborted(drop, || {}) => Ok(None),
                result = trial(&servers) => Ok(result),
            }
        };
        hosts.testbed.block_on(main)?
    };
    on_own_thread(|| try_out().ok().flatten())
}

/// Counts the faults after the last one that began. Those of a timeline are in the order of their times.
fn count_dropped(faults: &[FaultRecord], coverage: &mut Coverage) -> u64 {
    let (reached, dropped) =
        faults.split_at(faults.iter().rposition(|fault| fault.began.is_some()).map_or(0, |at| at + 1));

    if let (Some(last), [_, ..]) = (reached.last(), dropped) {
        let overlapping = reached
            .iter()
            .filter(|fault| fault.began.is_some() && fault.ended.is_none_or(|end| Some(end) >= last.began));
        coverage.last_faults = overlapping.map(|fault| fault.kind.clone()).collect();
    }
    dropped.len() as u64
}

fn too_calm(recorder: &Recorder) -> Option<String> {
    let advice = recorder.time.advice_on_calm();
    let is_too_calm = recorder.was_asked_for_calm.get() && recorder.nemesis.borrow().is_too_calm();
    is_too_calm.then(|| format!("ANTITHESIS_STOP_FAULTS has dropped at least half of the faults: {advice}"))
}

/// A timeline has more faults than any run needs. One stays of each kind that never began, so that the summary names it.
fn drop_left_out(faults: &mut Vec<FaultRecord>) {
    let begun = faults.iter().filter(|fault| fault.began.is_some());
    let mut kinds: BTreeSet<String> = begun.map(|fault| fault.kind.clone()).collect();
    faults.retain(|fault| fault.began.is_some() || kinds.insert(fault.kind.clone()));
}

/// The instructions that a plan lists may have moved in another build of the program.
fn unreached_sites(plan: &Plan, execution: &Execution) -> Option<String> {
    let first = plan.programs()?.switches.as_ref()?.sites.as_ref()?.first()?;
    let reason = format!("no thread was parked at the instructions of the plan, such as {}", visible(first));
    execution.programs.switches.is_empty().then_some(reason)
}

/// An operation can reach only a node that has clients. Any other one goes to the node of its own client.
fn misaddressed(definition: &Definition, plan: &Plan) -> Option<String> {
    let serving = &plan.nodes[definition.serving_role().among(plan.nodes.len())];
    let mut named = plan.clients.iter().flat_map(|client| &client.operations).filter_map(Step::node);

    let node = named.find(|node| serving.iter().all(|other| other != node))?;
    Some(format!(
        "the plan has an operation at {}, but only these nodes have clients: {}",
        visible(node),
        serving.join(", ")
    ))
}

/// Clears the effects of spoiled faults. Returns a reason if a power loss that the user has asked for was spoiled, or each use
/// of a command: a cluster may refuse a command now and then.
fn discount(plan: &Plan, faults: &mut [FaultRecord], mut spoiled: BTreeMap<u32, Option<String>>) -> Option<String> {
    faults.iter_mut().filter(|fault| spoiled.contains_key(&fault.id)).for_each(|fault| fault.effects.clear());

    let command =
        |at: usize| if let FaultKind::OwnCommand(own) = &plan.faults[at].fault { Some(&own.name) } else { None };
    let working: Vec<&String> = (0..faults.len()).filter(|at| faults[*at].took_effect()).filter_map(command).collect();
    let is_demanded = |at: &usize| match command(*at) {
        Some(name) => !working.contains(&name),
        None => !plan.spares_unsynced(),
    };
    let mut others = (0..faults.len()).filter(is_demanded);
    others.find_map(|at| spoiled.remove(&faults[at].id).flatten())
}

struct Driven {
    evidence: Evidence,
    testbed: Rc<dyn Testbed>,
}

fn drive(
    definition: &Definition,
    plan: &Plan,
    clients: &Arc<dyn Clients>,
    terms: &Terms,
    recorder: &Rc<Recorder>,
    stop: Option<Stop>,
) -> Result<Driven, Error> {
    recipe::check(definition, plan, &plan.faults.iter().map(|fault| fault.kind()).collect::<Vec<_>>())?;
    let evidence = Evidence::new(definition, &plan.name)?;
    let run = ServerRun { definition, plan, recorder, has_faketime: terms.has_faketime, stop };
    let hosts = recorder.time.start_hosts(run)?;

    let main = async {
        let servers = Servers::new(definition, plan, recorder, &hosts, &evidence)?;
        if let Err(error) = (Driver { plan, recorder, nodes: &servers, clients, terms }).run().await {
            recorder.abort(error.to_string());
        }
        if !definition.keep_folders.is_empty() {
            hosts.testbed.keep_folders(&plan.name, Box::pin(servers.shut_down())).await?;
        }
        if definition.keep_data && !hosts.testbed.has_failed() {
            servers.keep_data().await?;
        }
        Ok::<_, Error>(())
    };
    hosts.testbed.block_on(main)??;
    Ok(Driven { evidence, testbed: hosts.testbed })
}
