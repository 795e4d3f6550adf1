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
pub const COMMANDS: &[&str] = &["transfer", "snapshot", "remove", "add", "reconfigure", "flag-on", "flag-off"];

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
    let numbers = |names: &[String]| -> BTreeSet<NodeId> {
        let place = |name: &String| client.cluster.iter().position(|known| **known == **name);
        names.iter().filter_map(place).map(|place| place as NodeId).collect()
    };
    let nodes = numbers(&command.nodes);
    let first = *nodes.first().ok_or("no node was given")?;
    let (ask, mut node) = match command.name {
        "transfer" => (Ask::Transfer(first), first),
        "snapshot" => (Ask::Snapshot, first),
        "remove" => (Ask::Remove(first), first),
        "add" => (Ask::Add(first), first),
        "reconfigure" => (Ask::Voters(nodes), first),
        "flag-on" | "flag-off" => (Ask::Flag(command.name == "flag-on"), first),
        other => return Err(format!("unsupported command: {other}").into()),
    };
    let mut asker = Asker::new(&client, PORT);
    let until = client.clock.now() + if matches!(ask, Ask::Flag(_)) { FLAG_PATIENCE } else { PATIENCE };
    // Later commands have higher numbers, so that an old one that arrives late cannot undo a newer one.
    let number = client.clock.now().as_micros() as u64;
    // Removed nodes may name each other as the leader for ever. So each node gets its turn, whatever the others say.
    let mut in_turn = first;
    while client.clock.now() < until {
        let accept = |packet: P| packet.into_told().filter(|(answered, _)| *answered == number).map(|(_, told)| told);
        // All attempts have the same number. Duplicated responses would pile up, and each would count for a later attempt.
        asker.discard_received();
        let told = asker.ask(usize::from(node), &P::ask(number, ask.clone()), ATTEMPT, accept).await;
        match told {
            Some(Told::Done) => return Ok(()),
            Some(Told::Refused) => return Err("the command was refused".into()),
            Some(Told::Redirect(Some(leader))) if node == in_turn => node = leader,
            // A snapshot must be taken by the requested node, so no other is asked.
            Some(Told::Redirect(_)) | None if ask != Ask::Snapshot => {
                client.clock.sleep(PAUSE).await;
                in_turn = (in_turn + 1) % client.cluster.len() as NodeId;
                node = in_turn;
            }
            Some(Told::NotYet | Told::Redirect(_)) | None => client.clock.sleep(PAUSE).await,
        }
    }
    Err("the command timed out".into())
}
