//! Administrative commands of the store: leadership transfers, membership changes and snapshots.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};

use crate::clients::asker::Asker;
use crate::consensus::raft::NodeId;
use crate::stores::store::call::ATTEMPT;
use crate::system::{Client, Command, Failure};

use super::PORT;
use super::message::{Ask, Packet, Told};

/// The time limit of a command, including retries.
const PATIENCE: Duration = Duration::from_secs(2);
/// The time limit for turning the flag, which old nodes never agree to.
const FLAG_PATIENCE: Duration = Duration::from_millis(600);
/// The delay before a retry.
const PAUSE: Duration = Duration::from_millis(25);

/// The supported commands.
pub(crate) const COMMANDS: &[&str] = &["transfer", "snapshot", "remove", "add", "reconfigure", "flag-on", "flag-off"];

/// The datagrams of a system with these commands.
pub trait OperatorPacket: Serialize + DeserializeOwned {
    /// The datagram with a request.
    fn ask(number: u64, ask: Ask) -> Self;

    /// The number of the request and the response in a datagram, if it is one.
    fn into_told(self) -> Option<(u64, Told)>;
}

impl OperatorPacket for Packet {
    fn ask(number: u64, ask: Ask) -> Packet {
        Packet::Ask(number, ask)
    }

    fn into_told(self) -> Option<(u64, Told)> {
        if let Packet::Told(number, told) = self { Some((number, told)) } else { None }
    }
}

/// Repeats a command until it is carried out.
pub async fn operate<P: OperatorPacket>(client: Client, command: Command) -> Result<(), Failure> {
    let nodes = node_ids(&client, &command.nodes);
    let first = *nodes.first().ok_or("no node was given")?;
    let ask = match command.name {
        "transfer" => Ask::Transfer(first),
        "snapshot" => Ask::Snapshot,
        "remove" => Ask::Remove(first),
        "add" => Ask::Add(first),
        "reconfigure" => Ask::Voters(nodes),
        "flag-on" => Ask::Flag(true),
        "flag-off" => Ask::Flag(false),
        other => return Err(format!("unsupported command: {other}").into()),
    };

    repeat_until_done::<P>(&client, ask, first).await
}

/// The ids of the nodes with these names. Unknown names are ignored.
fn node_ids(client: &Client, names: &[String]) -> BTreeSet<NodeId> {
    let mut ids = BTreeSet::new();
    for name in names {
        if let Some(position) = client.cluster.iter().position(|known| **known == **name) {
            ids.insert(position as NodeId);
        }
    }
    ids
}

/// Sends a request to the node `first`, and then to other nodes as needed, until one reports the outcome.
async fn repeat_until_done<P: OperatorPacket>(client: &Client, ask: Ask, first: NodeId) -> Result<(), Failure> {
    let mut asker = Asker::new(client, PORT);
    let patience = if matches!(ask, Ask::Flag(_)) { FLAG_PATIENCE } else { PATIENCE };
    let deadline = client.clock.now() + patience;
    // Later commands have higher numbers, so that an old one that arrives late cannot undo a newer one.
    let number = client.clock.now().as_micros() as u64;

    // Removed nodes may name each other as the leader for ever, so following every redirect could loop. Instead, the
    // nodes are asked round-robin, and only a redirect from the node whose turn it is gets followed.
    let mut round_robin_node = first;
    let mut target = first;
    while client.clock.now() < deadline {
        // All attempts have the same number, so a leftover response to an earlier one would be taken for a new one.
        asker.discard_received();
        let request = P::ask(number, ask.clone());
        let response = asker.ask(usize::from(target), &request, ATTEMPT, |packet| response_in(packet, number)).await;

        match response {
            Some(Told::Done) => return Ok(()),
            Some(Told::Refused) => return Err("the command was refused".into()),
            Some(Told::NotYet) => client.clock.sleep(PAUSE).await,
            Some(Told::Redirect(Some(leader))) if target == round_robin_node => target = leader,
            Some(Told::Redirect(_)) | None => {
                client.clock.sleep(PAUSE).await;
                // A snapshot must be taken by the requested node, so no other is asked.
                if ask != Ask::Snapshot {
                    round_robin_node = (round_robin_node + 1) % client.cluster.len() as NodeId;
                    target = round_robin_node;
                }
            }
        }
    }
    Err("the command timed out".into())
}

/// The response in a packet, if the packet answers the request with this number.
fn response_in<P: OperatorPacket>(packet: P, number: u64) -> Option<Told> {
    let (answered_number, response) = packet.into_told()?;
    if answered_number == number { Some(response) } else { None }
}
