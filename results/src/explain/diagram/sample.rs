//! The diagram of a run without a failure: some messages in their order.

use std::collections::{BTreeSet, HashMap};

use shakedown_checkers::History;

use super::scene::{Actor, CLIENTS};
use super::{Arrow, Delivery, Diagram, Kind, Lane, Row};
use crate::record::traffic::Message;

impl Diagram {
    /// Gives each message a row.
    pub fn for_messages(history: &History, messages: &[Message]) -> Diagram {
        let processes: HashMap<u64, u32> = history.operations().map(|one| (one.index(), one.process())).collect();
        let mut actors = BTreeSet::new();
        let mut rows = Vec::new();

        for (rank, message) in messages.iter().enumerate() {
            let [from, to] = [&message.from, &message.to].map(|machine| {
                match message.operation.and_then(|index| processes.get(&index)) {
                    Some(process) if machine == CLIENTS => Actor::Client(*process),
                    _ => Actor::Machine(machine),
                }
            });
            actors.extend([from, to]);

            let delivery = if message.arrived.is_some() { Delivery::Arrived } else { Delivery::Lost };
            let arrows = vec![Arrow { from: from.name(), to: to.name(), delivery }];
            let content = Row::from_message(message);
            rows.push(Row { at: message.sent, rank, kind: Kind::Message, count: 1, arrows, ..content });
        }

        let lane = |actor: Actor<'_>| Lane { name: actor.name(), is_client: actor.is_client(), states: Vec::new() };
        Diagram { lanes: actors.into_iter().map(lane).collect(), rows, ..Diagram::default() }
    }
}
