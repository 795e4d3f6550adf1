//! Ends a run in which a host never rests. A loop of calls costs a million stops for each simulated second.

use std::collections::BTreeMap;

use super::Tracer;
use super::clock::{Nanos, SECOND};
use crate::Error;
use crate::linux::sys::tracee::Tid;
use crate::linux::table;

const LONGEST_BUSY_SECONDS: i64 = 2;

/// A period in which a host always had a ready thread.
pub struct BusyPeriod {
    cpu_time: Nanos,
    /// An index of the journal's entries.
    first_entry: usize,
}

impl Tracer {
    /// Adds a slice of a thread to the busy period of its host.
    pub(super) fn extend_busy_period(&mut self, host: usize, thread: Tid, cpu_time: Nanos) -> Result<(), Error> {
        let new = BusyPeriod { cpu_time: 0, first_entry: self.journal.entries.len() };
        let period = self.hosts[host].busy_period.get_or_insert(new);
        period.cpu_time += cpu_time;
        if period.cpu_time < LONGEST_BUSY_SECONDS * SECOND {
            return Ok(());
        }

        let first_entry = period.first_entry;
        let activity = self
            .describe_commonest_call(host, first_entry)
            .unwrap_or_else(|| format!("`{}` made no system call", self.program_name(thread)));
        Err(Error::Unsupported(format!("a busy loop of {LONGEST_BUSY_SECONDS} simulated seconds, in which {activity}")))
    }

    fn describe_commonest_call(&self, host: usize, first_entry: usize) -> Option<String> {
        let mut counts = BTreeMap::new();
        for entry in self.journal.entries.iter().skip(first_entry).filter(|entry| usize::from(entry.host) == host) {
            *counts.entry((entry.program_name, entry.call)).or_insert(0_u32) += 1;
        }

        let ((program, call), _) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        let program = &self.journal.program_names[usize::from(program)];
        Some(format!("`{program}` mostly called `{}`", table::name(call.into())))
    }
}
