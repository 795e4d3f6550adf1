//! The protected resource: a set of elements that a holder reads and writes as a whole, like a file on shared storage.
//!
//! If two holders each read it, add an element and write it back, one element is lost.

use std::collections::BTreeSet;

use litemap::LiteMap;

use super::message::{Access, Accessed, Process, Record, Token};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// The state of the resource.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Resource {
    /// True if it refuses tokens below the greatest that it has seen.
    checks_tokens: bool,
    seen: Token,
    content: Vec<i64>,
    /// The number of the last write of each process, so that a late copy of an access has no effect.
    written: LiteMap<Process, u32>,
    /// The processes that have been cut off.
    fenced: BTreeSet<Process>,
}

impl Resource {
    /// Creates an empty resource.
    pub(crate) fn new(checks_tokens: bool) -> Resource {
        Resource { checks_tokens, ..Resource::default() }
    }

    /// True if the process has been cut off.
    pub(crate) fn refuses(&self, process: Process) -> bool {
        self.fenced.contains(&process)
    }

    /// Applies a change from the disk.
    pub(crate) fn replay(&mut self, record: &Record) {
        match record {
            Record::Granted(_) => {}
            Record::Seen(token) => self.seen = *token,
            Record::Fenced(process) => _ = self.fenced.insert(*process),
            Record::Written { by: (process, number), kept, new } => {
                self.written.insert(*process, *number);
                self.content.truncate(*kept as usize);
                self.content.extend(new);
            }
        }
    }

    /// Answers an access; `None` if it is a late copy. The changes must be durable before the answer is sent.
    ///
    /// Reads raise the greatest token too. Otherwise, an earlier holder could still write after a later one has read.
    pub(crate) fn access(&mut self, access: Access, records: &mut Vec<Record>) -> Option<Accessed> {
        decide::here();
        if self.fenced.contains(&access.process) {
            return Some(Accessed::Fenced);
        }
        if self.checks_tokens && access.token < self.seen {
            return Some(Accessed::Refused(self.seen));
        }
        if access.token > self.seen {
            records.push(decide::write(Record::Seen(access.token)));
            self.seen = access.token;
        }
        let written = self.written.get(&access.process).copied().unwrap_or(0);
        let Some(new) = access.write else {
            return (access.number > written).then(|| Accessed::Content(self.content.clone()));
        };
        if access.number > written {
            let kept = self.content.iter().zip(&new).take_while(|(old, new)| old == new).count();
            let by = (access.process, access.number);
            let record = Record::Written { by, kept: kept as u32, new: new[kept..].to_vec() };
            self.replay(&record);
            records.push(decide::write(record));
        }
        (access.number >= written).then_some(Accessed::Written)
    }
}

impl ShowState for Resource {
    fn show_state(&self, state: &mut ShownState) {
        state.field("content", &self.content);
        state.field("highest_token", &self.seen);
        state.field("fenced", &self.fenced);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn access(node: u8, token: Token, number: u32, write: Option<&[i64]>) -> Access {
        Access { process: Process { node, start: 1 }, token, number, write: write.map(<[i64]>::to_vec) }
    }

    #[test]
    fn only_a_resource_that_compares_tokens_refuses_an_earlier_holder() {
        for (checks, answer) in [(true, Accessed::Refused(2)), (false, Accessed::Written)] {
            let (mut resource, mut records) = (Resource::new(checks), Vec::new());
            resource.access(access(0, 1, 1, Some(&[1, 2])), &mut records);
            assert_eq!(resource.access(access(1, 2, 1, None), &mut records), Some(Accessed::Content(vec![1, 2])));
            assert_eq!(resource.access(access(0, 1, 2, Some(&[1, 3])), &mut records), Some(answer), "{checks}");
        }
    }

    #[test]
    fn late_copies_have_no_effect_also_after_a_restart() {
        let (mut resource, mut records) = (Resource::new(true), Vec::new());
        let first = access(0, 1, 1, Some(&[1]));
        resource.access(first.clone(), &mut records);
        resource.access(access(0, 1, 2, Some(&[1, 2])), &mut records);
        let mut restarted = Resource::new(true);
        records.iter().for_each(|record| restarted.replay(record));
        for resource in [&mut resource, &mut restarted] {
            assert_eq!(resource.access(first.clone(), &mut Vec::new()), None);
            assert_eq!(resource.content, [1, 2]);
        }
    }
}
