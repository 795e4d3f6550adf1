//! The history of a state. States share its beginning with their predecessors.

use std::rc::Rc;

use shakedown_checkers::history::{Event, EventType, History, HistoryBuilder, Process};
use shakedown_workloads::Invocation;

use crate::explorer::world::hash_of;

#[derive(Clone, Default)]
pub(crate) struct Past(Option<Rc<Link>>);

/// The latest event, linked to the earlier ones.
struct Link {
    before: Past,
    event: Event,
    hash: u64,
}

impl Past {
    pub(crate) fn record(
        &mut self,
        process: u32,
        event_type: EventType,
        Invocation { function, key, value }: Invocation,
    ) {
        let hash = hash_of(&(self.hash(), process, event_type.name(), function, format!("{key:?} {value:?}")));
        let (process, function) = (Process::Client(process), function.to_owned());
        let event = Event { index: None, time: None, process, event_type, function, key, value, error: None };
        self.0 = Some(Rc::new(Link { before: std::mem::take(self), event, hash }));
    }

    /// Identifies the history.
    pub(crate) fn hash(&self) -> u64 {
        self.0.as_ref().map_or(0, |link| link.hash)
    }

    pub(crate) fn history(&self) -> History {
        let links: Vec<&Rc<Link>> = std::iter::successors(self.0.as_ref(), |link| link.before.0.as_ref()).collect();
        let mut history = HistoryBuilder::new();
        for link in links.into_iter().rev() {
            history.push(link.event.clone()).expect("a client has at most one operation in progress");
        }
        history.finish()
    }
}
