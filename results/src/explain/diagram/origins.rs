//! Finds the true order and the place in the code of events, log lines and faults.

use std::collections::{HashMap, VecDeque};

use crate::record::FaultRecord;
use crate::record::trace::TraceLine;
use crate::record::traffic::{Origin, Subject};

#[derive(PartialEq, Eq, Hash)]
enum Key<'a> {
    Event { node: &'a str, name: &'a str },
    Log { node: &'a str },
    Fault { description: &'a str },
}

/// Each origin is given out once, so equal events of one millisecond must ask in their order.
pub(crate) struct Origins<'a>(HashMap<(u64, Key<'a>), VecDeque<&'a Origin>>);

impl<'a> Origins<'a> {
    pub(crate) fn new(origins: &'a [Origin]) -> Origins<'a> {
        let mut queues: HashMap<_, VecDeque<_>> = HashMap::new();
        for origin in origins {
            let key = match &origin.subject {
                Subject::Event(name) => Key::Event { node: &origin.node, name },
                Subject::Log => Key::Log { node: &origin.node },
                Subject::Fault(description) => Key::Fault { description },
                Subject::Await { .. } => continue,
            };
            queues.entry((origin.at, key)).or_default().push_back(origin);
        }
        Origins(queues)
    }

    fn take(&mut self, at: u64, key: Key<'a>) -> Option<&'a Origin> {
        self.0.get_mut(&(at, key))?.pop_front()
    }

    pub(crate) fn of_event(&mut self, line: &'a TraceLine) -> Option<&'a Origin> {
        self.take(line.time, Key::Event { node: &line.node, name: &line.event })
    }

    pub(crate) fn of_log(&mut self, line: &'a TraceLine) -> Option<&'a Origin> {
        self.take(line.time, Key::Log { node: &line.node })
    }

    pub(crate) fn of_fault(&mut self, fault: &'a FaultRecord) -> Option<&'a Origin> {
        self.take(fault.began?, Key::Fault { description: &fault.description })
    }
}
