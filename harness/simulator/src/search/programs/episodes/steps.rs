//! The episodes that kill a node inside a rare step, such as a checkpoint or one of the user's commands.
//!
//! ```text
//!                                a rare change of a file
//!                                ▼
//!   faults    [ command ─────────[ kill ]]                         [ command ]
//!   clients   write write write            read ── write write ──
//! ```
//!
//! The step must run again afterwards, because it is often the next one that mishandles the remains of the first.

use std::ops::RangeInclusive;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::{Episodes, LEADER, LONGEST_WAIT_MS, PATIENCE_MS};
use crate::plan::{Aim, Until};
use crate::search::programs::Candidate;
use crate::search::programs::script::Want;
use crate::search::swarm::spread;

/// The operations that may bring a step about, and those between a strike and the next run of its command.
const WORK: RangeInclusive<u64> = 8..=32;
/// The least share of the commands that are struck, among those that allow it.
const STRUCK_COMMANDS: f64 = 0.5;
/// The time from the start of a command to the kill of another node. A command may first wait for an election.
const INTO_COMMAND_MS: RangeInclusive<u64> = 1..=500;

impl<'a> Episodes<'a> {
    /// Lets the run learn what a write changes, and what the commands change.
    pub(super) fn show_steps(&mut self) {
        self.await_service();
        for command in self.style.faults.iter().filter(|candidate| candidate.is_maintenance()) {
            for node in self.nodes.iter().filter(|node| command.is_for(node)) {
                self.run_command(command, node);
            }
        }
    }

    /// A fault that [`Episodes::strike_in_step`] takes in a sparse run.
    pub(super) fn candidate_for_step(&mut self) -> Candidate {
        let drawn = self.any_candidate();
        if drawn.kills() || drawn.is_maintenance() && self.may_strike_commands() {
            return drawn;
        }
        self.style.faults.iter().find(|other| other.kills()).expect("a sparse run has a kill").clone()
    }

    /// Perhaps adds an episode in place of the candidate's own. Returns true if it has.
    pub(super) fn strike_in_step(&mut self, candidate: &Candidate, subject: &str, aim: Aim) -> bool {
        let kills = self.kills_of(subject);
        let share = self.share_in_steps(candidate);
        // All changes are usual if a whole suite of tests is what shows that the system serves.
        if share == 0.0 || kills.is_empty() || subject == LEADER || self.script.has_commands || !self.happens(share) {
            return false;
        }

        let command = if candidate.is_maintenance() { Some(candidate) } else { self.command_beside_kill(subject) };
        let running = command.map(|command| self.begin_alone(command, subject));
        self.work_until_change(subject, aim, command.is_some());

        let drawn = *kills.choose(&mut self.script.chance).expect("there is a kill");
        self.kill_briefly(if candidate.kills() { candidate } else { drawn }, subject);
        if let Some(running) = running {
            self.script.end(running);
        }
        self.has_restarted = true;
        self.has_killed = true;

        if command.is_some() || self.is_sparse() {
            self.repeat_step(command, subject);
        }
        true
    }

    /// Perhaps kills another node while a command that allows it is under way, such as a change of members.
    pub(super) fn kill_peer_within(&mut self, candidate: &Candidate, subject: &str) {
        if !candidate.overlaps() || !self.happens(STRUCK_COMMANDS) {
            return;
        }

        let peers = Vec::from_iter(self.nodes.iter().filter(|node| *node != subject));
        let Some(&peer) = peers.choose(&mut self.script.chance) else { return };
        let Some(&kill) = self.kills_of(peer).choose(&mut self.script.chance) else { return };

        self.script.now_ms += spread(INTO_COMMAND_MS, &mut self.script.chance);
        self.script.wait(PATIENCE_MS, Until::Call { node: peer.clone(), percent: self.of_calls.next() });
        self.kill_briefly(kill, peer);
    }

    fn may_strike_commands(&self) -> bool {
        self.programs.overlap != Some(false)
    }

    fn share_in_steps(&self, candidate: &Candidate) -> f64 {
        if candidate.is_maintenance() && self.may_strike_commands() {
            self.style.in_steps.max(STRUCK_COMMANDS)
        } else if candidate.kills() {
            self.style.in_steps
        } else {
            0.0
        }
    }

    /// A sparse run has too few episodes to leave its command to chance.
    fn command_beside_kill(&self, subject: &str) -> Option<&'a Candidate> {
        if !self.is_sparse() || !self.may_strike_commands() {
            return None;
        }
        self.style.faults.iter().find(|other| other.is_maintenance() && other.is_for(subject))
    }

    fn work_until_change(&mut self, subject: &str, aim: Aim, has_command: bool) {
        let count = if has_command { self.script.chance.random_range(0..=2) } else { self.draw_work() };
        let within_ms = 4 * count;
        self.script.scatter(count, 0..within_ms);

        let longest_ms = within_ms + count * self.programs.timeout_ms + self.ready_ms;
        self.script.wait(longest_ms.min(LONGEST_WAIT_MS), Until::RareChange { node: subject.to_owned(), aim });
    }

    fn draw_work(&mut self) -> u64 {
        self.script.chance.random_range(if self.is_sparse() { self.style.load.clone() } else { WORK })
    }

    /// Clients read first, since a write could repair the damage. Then the data changes, so that the remains are stale.
    fn repeat_step(&mut self, command: Option<&Candidate>, subject: &str) {
        let callers = (self.programs.serving.len() as u32).max(self.style.objects);
        self.script.await_service(Want::Read, callers, self.ready_ms);

        let count = self.draw_work();
        self.load(count);
        if let Some(command) = command {
            self.run_command(command, subject);
        }
    }

    fn run_command(&mut self, command: &Candidate, node: &str) {
        let running = self.begin_alone(command, node);
        self.script.wait(self.ready_ms + self.programs.timeout_ms, Until::Ready);
        self.script.end(running);
    }
}
