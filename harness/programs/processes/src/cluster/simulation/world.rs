//! Answers the questions of the supervisor during the turn of one host.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use shakedown_machine::Socket;
use shakedown_results::record::traffic::{POSITION, THREAD_PREEMPTED};
use shakedown_results::visible;
use shakedown_simulator::run::runner::{MILLISECOND, ProgramHosts};
use shakedown_simulator::simulation::host::host_context::FieldValue;
use shakedown_supervisor::files::{Delay, FileChange, Intent, SyncCall, SyncReply};
use shakedown_supervisor::{Crash, FileNote, Gap, GapKind, ProgramId, SwitchNote, World, split_point};

use super::{Simulation, file_uses, gaps};
use crate::verdict::STRUCK;

pub(crate) struct OfHost<'a> {
    simulation: &'a Simulation,
    hosts: &'a ProgramHosts,
    host: usize,
    /// Counts the calls for files by name and descriptor.
    calls: RefCell<BTreeMap<(&'static str, i32), u64>>,
}

impl<'a> OfHost<'a> {
    pub(crate) fn new(simulation: &'a Simulation, hosts: &'a ProgramHosts, host: usize) -> OfHost<'a> {
        OfHost { simulation, hosts, host, calls: RefCell::default() }
    }

    fn note_preemption(&self, nth: u32, switch: &Switch) {
        let wait = self.hosts.preemption(self.host, split_point(nth)).unwrap_or_default();
        self.simulation.recorder.nemesis.borrow_mut().start_delays.add(self.host, wait);

        let describe = || switch.fields();
        if let Some(listed) = self.hosts.record_preemption(self.host, split_point(nth), describe) {
            self.simulation.recorder.emit(self.host, listed.event, listed.fields);
        }
    }

    fn note_park(&self, site: String, wait_ms: u64, switch: &Switch) {
        let Simulation { recorder, switches, lists_sites, .. } = self.simulation;
        if *lists_sites {
            let mut fields = switch.fields();
            fields.push(("wait_ms", FieldValue::Number(wait_ms)));
            recorder.emit(self.host, THREAD_PREEMPTED, fields);
        }

        let now_ms = recorder.now() / MILLISECOND;
        switches.borrow_mut().push((now_ms..now_ms + wait_ms, site));
    }
}

/// The place at which a thread has lost its turn.
struct Switch {
    program: String,
    call: String,
    file: Option<String>,
    position: u64,
}

impl Switch {
    fn fields(&self) -> Vec<(&'static str, FieldValue)> {
        let text = |name, text: &str| (name, FieldValue::Text(visible(text)));
        let mut fields = vec![text("when", "before"), text("call", &self.call), text("program", &self.program)];
        fields.extend(self.file.as_deref().map(|file| text("file", file)));
        fields.push((POSITION, FieldValue::Number(self.position)));
        fields
    }
}

impl World for OfHost<'_> {
    fn socket(&self, program: ProgramId, is_stream: bool) -> Box<dyn Socket> {
        let socket = self.hosts.socket(self.host, program.number(), is_stream);
        match &self.simulation.wire {
            Some(wire) if is_stream => wire.tap(socket, self.host, program.number()),
            _ => socket,
        }
    }

    fn preemption(&self, nth: u32) -> Option<Duration> {
        if self.simulation.recorder.nemesis.borrow().start_delays.is_spent(self.host) {
            return None;
        }
        self.hosts.preemption(self.host, split_point(nth))
    }

    fn ends_turn(&self) -> bool {
        self.hosts.fire_triggers(&mut self.simulation.recorder.nemesis.borrow_mut())
            || self.simulation.is_frozen(self.host)
    }

    fn watches_files(&self) -> bool {
        match &self.simulation.wire {
            Some(wire) => self.simulation.time_under_load().is_some() && wire.tape().watches(self.host),
            None => self.hosts.watches_files(self.host, &self.simulation.recorder.nemesis.borrow()),
        }
    }

    fn before_change(&self, Intent { call, file }: Intent, path: Option<&str>) -> Option<Delay> {
        if let Some(wire) = &self.simulation.wire {
            let name = path.or(file.as_ref().map(|(_, name)| name.as_str()));
            return wire.tape().before_change(self.host, call, name);
        }

        let descriptor = file.as_ref().map_or(-1, |(descriptor, _)| *descriptor);
        let earlier = *self.calls.borrow_mut().entry((call, descriptor)).and_modify(|count| *count += 1).or_default();
        self.hosts.announce_change(self.host, call, descriptor, earlier, path);

        let strikes = self.ends_turn();
        if strikes {
            let object = file.map(|(_, name)| format!(" for {}", visible(&name))).unwrap_or_default();
            self.simulation.recorder.emit_text(self.host, STRUCK, "call", format!("`{call}`{object}"));
        }
        strikes.then_some(Delay::Turn)
    }

    fn mirror(&self, change: FileChange) {
        self.simulation.disks.borrow_mut().apply(change);
    }

    fn sync(&self, call: SyncCall) -> SyncReply {
        self.simulation.disks.borrow_mut().begin_sync(self.host, call)
    }

    fn note_switch(&self, note: SwitchNote) {
        match note {
            SwitchNote::Excluded(code) => self.simulation.recorder.unswitched.borrow_mut().extend([code]),
            SwitchNote::Preempted { position, nth, program, call, file } => {
                let file = file.map(|file| self.simulation.recorder.secrets.mask(&file).into_owned());
                self.note_preemption(nth, &Switch { program, call, file, position });
            }
            SwitchNote::Parked { position, program, site, wait } => {
                let switch = Switch { program, call: format!("atomic instruction at {site}"), file: None, position };
                self.note_park(site, wait.as_millis() as u64, &switch);
            }
            SwitchNote::ParkedAtCall { position, program, call, wait } => {
                let switch = Switch { program, call: call.clone(), file: None, position };
                self.note_park(call, wait.as_millis() as u64, &switch);
            }
        }
    }

    fn note_file(&self, note: FileNote) {
        let Simulation { recorder, files, .. } = self.simulation;
        let mut files = files.borrow_mut();
        if let Some(node) = recorder.nodes.get(self.host)
            && files.len() < file_uses::MAX_FILES
        {
            files.push((node.clone(), recorder.now(), note));
        }
    }

    fn note_crash(&self, program: ProgramId, crash: Crash) {
        self.simulation.pipes.borrow().note_crash(program, crash);
    }

    fn note_gap(&self, gap: Gap) {
        let gap = Gap { what: self.simulation.recorder.secrets.mask(&gap.what).into_owned(), ..gap };
        let at = self.simulation.time_under_load();
        // A program that ignores the error may break a guarantee, so the story needs the refusal.
        if gap.kind == GapKind::Refused && at.is_some() {
            let line = format!("[shakedown] the simulation refused {}", gaps::words(&gap));
            self.simulation.recorder.emit_text(self.host, "log", "message", line);
        }
        self.simulation.slots[self.host].gaps.borrow_mut().note(gap, at);
    }
}
