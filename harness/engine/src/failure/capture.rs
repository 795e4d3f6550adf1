//! Runs a plan while recording the content of its messages, and labels each message. Explanations of failures use it.
//!
//! ```text
//!   simulation/tap ──► deliveries   lost, late and duplicated messages
//!                          │
//!                      connection   finds the protocol of a connection, and joins its segments
//!                          │
//!                      http, http2 (hpack), postgres, redis, plain (json)   ──► label
//!
//!   simulation/chronicle ──► order, marks   the true order, places in the code, states
//!                        ──► steps          the steps of built-in systems
//! ```

mod connection;
mod cursor;
mod deliveries;
mod disks;
mod hpack;
mod http;
mod http2;
mod json;
mod label;
mod marks;
mod order;
mod plain;
mod postgres;
mod redis;
mod steps;
#[cfg(test)]
mod tests;
pub mod wiretap;

use shakedown_results::record::step::Headline;
use shakedown_results::record::traffic::Traffic;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::simulation::host::Exit;
use shakedown_simulator::simulation::trace::tap::{self, Depth};

use self::marks::Places;
use crate::catalogue::{JudgedRun, Pairing};

pub use connection::{Protocol, Request, requests, unanswered_requests};
pub use disks::excerpt as excerpt_of_file;
pub use http::{HttpRequest, HttpResponse};
pub use json::label_of_json;
pub use label::is_credential;
pub(crate) use label::may_have_credential;
pub use plain::label as label_of_bytes;

/// Like [`Pairing::run`], but also returns the messages, syncs and log lines. Recording does not change the run.
///
/// # Errors
/// If the plan is invalid for this system and workload.
pub fn run(pairing: &dyn Pairing, plan: Plan) -> Result<(JudgedRun, Traffic), PlanError> {
    let mut judged = record(pairing, plan, Depth::MessagesAndLogs)?;
    // The arguments of a log line are evaluated only if it is recorded, and they may have side effects or panic.
    let has_logs = judged.execution.tap.as_ref().is_some_and(|tap| !tap.logs.is_empty() || tap.chronicle.has_states());
    if has_logs || judged.execution.findings.iter().any(|finding| finding.name == Exit::Panic.name()) {
        let without_logs = record(pairing, judged.plan.clone(), Depth::Messages)?;
        if without_logs.execution.hash != judged.execution.hash {
            judged = without_logs;
        }
    }
    let nodes = &judged.record.nodes;
    let logs = judged.execution.logs(nodes);
    let tap = judged.execution.tap.take().unwrap_or_default();
    let mut traffic =
        Traffic { syncs: disks::syncs(&tap, nodes), files: disks::changes(&tap, nodes), logs, ..Traffic::default() };

    let mut places = Places::new();
    if let Some(failure) = judged.record.anomalies.iter().find(|anomaly| anomaly.claimed) {
        places = marks::places(&tap.chronicle, failure.at.unwrap_or(u64::MAX));
        traffic.waits = marks::waits(&tap.chronicle, nodes);
    }
    traffic.messages = deliveries::messages(&tap, &judged.execution.passages, nodes, &places);
    marks::add_to(&mut traffic, &tap.chronicle, &places, nodes);
    traffic.source_files.clone_from(&tap.chronicle.source_files);
    if tap.chronicle.has_all_steps() {
        let headlines = judged.execution.glossary.declared_headlines().iter();
        traffic.headlines = headlines.map(|&(field, value, template)| Headline { field, value, template }).collect();
        steps::add_to(&mut traffic, &tap.chronicle, nodes);
    }
    Ok((judged, traffic))
}

pub(super) fn record(pairing: &dyn Pairing, plan: Plan, depth: Depth) -> Result<JudgedRun, PlanError> {
    tap::request(depth, || pairing.run(plan))
}
