//! Answers the questions of the supervisor during the turn of one host.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use shakedown_engine::run::runner::{MILLISECOND, ProgramHosts};
use shakedown_engine::simulation::host::host_context::FieldValue;
use shakedown_machine::Socket;
use shakedown_results::record::traffic::THREAD_PREEMPTED;
use shakedown_results::visible;
use shakedown_supervisor::files::{FileChange, Intent, SyncCall, SyncReply};
use shakedown_supervisor::{Gap, GapKind, ProgramId, SwitchNote, World};

use super::{Simulation, gaps};
use crate::verdict::STRUCK;

pub struct OfHost<'a> {
    simulation: &'a Simulation,
    hosts: &'a ProgramHosts,
    host: usize,
    /// Counts the calls for files by name and descriptor.
    calls: RefCell<BTreeMap<(&'static str, i32), u64>>,
}

impl<'a> OfHost<'a> {
    pub fn new(simulation: &'a Simulation, hosts: &'a ProgramHosts, host: usize) -> OfHost<'a> {
        OfHost { simulation, hosts, host, calls: RefCell::default() }
    }
}

impl World for OfHost<'_> {
    fn socket(&self, program: ProgramId, is_stream: bool) -> Box<dyn Socket> {
        self.hosts.socket(self.host, program.number(), is_stream)
    }

    fn preemption(&self, nth: u32) -> Option<Duration> {
        self.hosts.preemption(self.host, nth)
    }

    fn ends_turn(&self) -> bool {
        self.hosts.fire_triggers(&mut self.simulation.recorder.nemesis.borrow_mut())
    }

    fn watches_files(&self) -> bool {
        self.hosts.watches_files(self.host, &self.simulation.recorder.nemesis.borrow())
    }

    fn ends_turn_before(&self, Intent { call, file }: Intent) -> bool {
        let descriptor = file.as_ref().map_or(-1, |(descriptor, _)| *descriptor);
        let earlier = *self.calls.borrow_mut().entry((call, descriptor)).and_modify(|count| *count += 1).or_default();
        self.hosts.announce_change(self.host, call, descriptor, earlier);

        let strikes = self.ends_turn();
        if strikes {
            let object = file.map(|(_, name)| format!(" for {}", visible(&name))).unwrap_or_default();
            self.simulation.recorder.emit_text(self.host, STRUCK, "call", format!("`{call}`{object}"));
        }
        strikes
    }

    fn mirror(&self, change: FileChange) {
        self.simulation.disks.borrow_mut().apply(change);
    }

    fn sync(&self, call: SyncCall) -> SyncReply {
        self.simulation.disks.borrow_mut().begin_sync(self.host, call)
    }

    fn note_switch(&self, note: SwitchNote) {
        let Simulation { recorder, switches, lists_sites, .. } = self.simulation;
        let (program, site, wait_ms) = match note {
            SwitchNote::Excluded(code) => return recorder.unswitched.borrow_mut().extend([code]),
            SwitchNote::Parked { program, site, wait } => (program, site, wait.as_millis() as u64),
        };

        if *lists_sites {
            let texts = [
                ("when", "before".to_owned()),
                ("call", format!("atomic instruction at {site}")),
                ("program", program),
            ];
            let mut fields = Vec::from(texts.map(|(name, text)| (name, FieldValue::Text(text))));
            fields.push(("wait_ms", FieldValue::Number(wait_ms)));
            recorder.emit(self.host, THREAD_PREEMPTED, fields);
        }

        let now_ms = recorder.now() / MILLISECOND;
        switches.borrow_mut().push((now_ms..now_ms + wait_ms, site));
    }

    fn note_gap(&self, gap: Gap) {
        let at = self.simulation.time_under_load();
        // A program that ignores the error may break a guarantee, so the story needs the refusal.
        if gap.kind == GapKind::Refused && at.is_some() {
            let line = format!("[shakedown] the simulation refused {}", gaps::words(&gap));
            self.simulation.recorder.emit_text(self.host, "log", "message", line);
        }
        self.simulation.slots[self.host].gaps.borrow_mut().note(gap, at);
    }
}
