//! The operator of a run. It sends the commands of faults to the system, one after the other.

use std::rc::Rc;
use std::time::Duration;

use shakedown_system::Client;

use crate::run::clients::Shared;
use crate::run::untyped::Cluster;

/// Sends the commands, each through a new client.
pub(crate) async fn run(shared: Rc<Shared>, cluster: Rc<dyn Cluster>, begin: impl Fn() -> Client) {
    let commands = &shared.commands;
    while commands.are_expected(shared.phase.get()) {
        tokio::time::sleep(Duration::from_millis(if shared.skips_idle_time { 10 } else { 1 })).await;
        let Some(first) = commands.first() else { continue };
        let (name, nodes) = (first.command.name, first.command.nodes.join(" "));
        let done = cluster.operate(begin(), first.command.clone()).await.map_err(|error| error.to_string());
        match &done {
            Ok(()) => tracing::info!(event = "operated", command = name, nodes),
            Err(error) => tracing::info!(event = "operated", command = name, nodes, error),
        }
        commands.complete(first, done);
    }
}
