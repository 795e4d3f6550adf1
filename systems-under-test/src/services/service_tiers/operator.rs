//! Administrative commands of the service: for caches, for the nodes that serve, and for the flag of the new features.

use std::sync::Arc;
use std::time::Duration;

use crate::runtime::packet;
use crate::system::{Address, Client, Command, Failure};

use super::PORT;
use super::message::Packet;

/// The supported commands.
pub(crate) const COMMANDS: &[&str] = &["empty-cache", "restore-cache", "reconfigure", "flag-on", "flag-off"];
/// The time to wait for one response.
const ATTEMPT: Duration = Duration::from_millis(25);
/// The number of attempts at a node. One that is down restores its cache when it starts.
const ATTEMPTS: u32 = 20;

/// Sends a command to the named nodes, or to all if it concerns the whole service. Nodes accept commands that have no
/// effect on them.
pub(crate) async fn operate(client: Client, command: Command) -> Result<(), Failure> {
    let is_named = |host: &Arc<str>| command.nodes.iter().any(|name| **name == **host);
    let (packet, is_for_all) = match command.name {
        "empty-cache" => (Packet::Cache(false), false),
        "restore-cache" => (Packet::Cache(true), false),
        "flag-on" => (Packet::Flag(true), true),
        "flag-off" => (Packet::Flag(false), true),
        "reconfigure" => {
            let named = client.cluster.iter().zip(0..).filter(|(host, _)| is_named(host));
            (Packet::Pool(named.fold(0, |bits, (_, number)| bits | 1_u64 << number)), true)
        }
        other => return Err(format!("unsupported command: {other}").into()),
    };
    let socket = client.bind(0)?;
    for host in client.cluster.iter().filter(|host| is_for_all || is_named(host)) {
        let to = Address { host: Arc::clone(host), port: PORT };
        let mut attempts = 0;
        let is_from = |from: &Address| from.host == to.host;
        loop {
            if attempts == ATTEMPTS {
                return Err(format!("{host} does not respond").into());
            }
            attempts += 1;
            packet::send(&socket, &to, &packet);
            let answered = async { while !is_from(&socket.receive().await.0) {} };
            tokio::select! {
                biased;
                () = answered => break,
                () = client.clock.sleep(ATTEMPT) => {}
            }
        }
    }
    Ok(())
}
