//! Begins, repeats and ends the effect of each fault.

use shakedown_system::Command;

use crate::faults::{ClockFault, DiskLoss, Effect, Kind};
use crate::plan::Fault;
use crate::simulation::host::Host;

use super::links::ActiveRule;
use super::{Action, ActiveFault, Nemesis};

/// A millisecond in nanoseconds.
pub(super) const MILLISECOND: i64 = 1_000_000;
/// The speed of a stopped clock. It cannot be zero.
const FROZEN: f64 = 1e-6;
/// The effect of a pause.
pub(super) const STANDING_STILL: &str = "milliseconds of standing still";

impl Nemesis {
    pub(super) fn begin(&mut self, at: usize, actions: &mut Vec<Action>) {
        let Fault { id, seed, fault, .. } = self.faults[at].planned.clone();
        self.cluster.there = self.faults[at].there;

        let effect = fault.begin(&self.cluster);
        self.apply(&effect, id, seed, actions);

        let mut description = self.hits.describe(id).unwrap_or_else(|| fault.describe(&self.cluster));
        if fault.kind() == Kind::LateMessage
            && let Some(release) = self.held.release_of(id)
        {
            description = format!("{}, or at its deadline: {description}", release.on.words());
        }
        actions
            .push(Action::Note { function: format!("start-{}", fault.kind().noted_as()), value: description.clone() });

        let active = &mut self.faults[at];
        active.began = Some(self.now);
        active.held = affected_nodes(&effect);
        active.effect = Some(effect);
        active.description = description;
        active.targets = fault.targets(&self.cluster).into_iter().map(|host| self.cluster.name(host)).collect();

        self.update_periodic(at, 0, actions);
    }

    /// Begins an effect. Its periodic parts follow in [`Nemesis::update_periodic`].
    fn apply(&mut self, effect: &Effect, id: u32, seed: u64, actions: &mut Vec<Action>) {
        match effect {
            Effect::Network(rule) => {
                self.rules.push(ActiveRule { fault: id, seed, began: self.now, rule: rule.clone() });
            }
            Effect::Stop { nodes, loss } => nodes.iter().for_each(|&node| self.take_down(node, *loss, id, actions)),
            Effect::Terminate { nodes } => nodes.iter().for_each(|&node| self.terminate(node, id, actions)),
            Effect::Install { nodes, release } => {
                for &node in nodes {
                    self.take_down(node, DiskLoss::Nothing, id, actions);
                    self.install(node, *release, id);
                }
            }
            Effect::Twin { nodes, apart } => {
                nodes.iter().for_each(|&node| self.begin_twin(node, id, *apart, actions));
            }
            Effect::Pause { nodes, .. } => nodes.iter().for_each(|&node| self.suspend(node, actions)),
            Effect::Disk { nodes, fault } => {
                actions.extend(nodes.iter().map(|&node| Action::Disk { node, fault: (id, seed), what: Some(*fault) }));
            }
            Effect::Clock { nodes, fault } => self.disturb_clocks(nodes, fault, id, actions),
            Effect::Reset { hosts } => actions.push(Action::Reset { hosts: hosts.clone(), fault: id }),
            Effect::Churn => {
                actions.push(Action::Churn);
                self.count_effect(id, "sessions begun anew", 1);
            }
            Effect::Burst { more } => actions.push(Action::Burst { by: i64::from(*more) }),
            Effect::Operate { command, nodes, .. } => {
                let command = Command { name: command, nodes: nodes.clone() };
                actions.push(Action::Operate { fault: id, command, ends_fault: false });
            }
            Effect::Real { hosts, stops } => {
                for &host in hosts {
                    if *stops {
                        self.take_down(host, DiskLoss::Nothing, id, actions);
                    }
                    actions.push(Action::Real { host, fault: id, begins: true });
                }
            }
            Effect::Repeat { .. } | Effect::Rolling { .. } => {}
        }
    }

    fn disturb_clocks(&mut self, nodes: &[Host], fault: &ClockFault, id: u32, actions: &mut Vec<Action>) {
        for &node in nodes {
            match fault {
                ClockFault::Jump(by) | ClockFault::Strobe(by, _) => {
                    actions.push(Action::MoveClock { node, by: by * MILLISECOND });
                }
                ClockFault::Drift(rate) => actions.push(Action::SpeedClock { node, factor: *rate }),
                ClockFault::Freeze => self.stop_clock(node, actions),
            }
        }
        if let ClockFault::Jump(by) | ClockFault::Strobe(by, _) = fault {
            self.record_skew(id, by.unsigned_abs());
        }
    }

    /// Updates the periodic parts of a fault, `since` milliseconds after its start.
    pub(super) fn update_periodic(&mut self, at: usize, since: u64, actions: &mut Vec<Action>) {
        let id = self.faults[at].planned.id;
        let Some(effect) = self.faults[at].effect.as_ref().filter(|effect| is_periodic(effect)) else { return };
        // An effect that is added here must be added to `is_periodic`, too.
        match effect.clone() {
            Effect::Repeat { nodes, every_ms } if since.is_multiple_of(every_ms) => {
                for node in nodes {
                    self.take_down(node, DiskLoss::Nothing, id, actions);
                    self.bring_up(node, actions);
                }
            }
            Effect::Rolling { nodes, each_ms } if since.is_multiple_of(each_ms) => {
                for node in std::mem::take(&mut self.faults[at].held) {
                    self.bring_up(node, actions);
                }
                if let Some(&node) = nodes.get((since / each_ms) as usize) {
                    self.take_down(node, DiskLoss::Nothing, id, actions);
                    self.faults[at].held.push(node);
                }
            }
            Effect::Pause { nodes, rhythm_ms } => {
                if let Some((still, running)) = rhythm_ms {
                    match since % (still + running) {
                        0 if since > 0 => nodes.iter().for_each(|&node| self.suspend(node, actions)),
                        phase if phase == still => nodes.iter().for_each(|&node| self.resume(node, actions)),
                        _ => {}
                    }
                }
                let is_still = rhythm_ms.is_none_or(|(still, running)| since % (still + running) < still);
                self.count_effect(id, STANDING_STILL, u64::from(is_still && !nodes.is_empty()));
            }
            Effect::Clock { nodes, fault: ClockFault::Strobe(by, each_ms) }
                if since > 0 && since.is_multiple_of(each_ms) =>
            {
                let by = if (since / each_ms).is_multiple_of(2) { by } else { -by };
                actions.extend(nodes.iter().map(|&node| Action::MoveClock { node, by: by * MILLISECOND }));
                self.record_skew(id, by.unsigned_abs());
            }
            Effect::Burst { .. } => self.count_effect(id, "milliseconds of additional load", 1),
            _ => {}
        }
    }

    pub(super) fn end(&mut self, at: usize, actions: &mut Vec<Action>) {
        let fault = &mut self.faults[at];
        fault.ended = Some(self.now);
        let id = fault.planned.id;
        let held = std::mem::take(&mut fault.held);
        let gave_up = std::mem::take(&mut fault.gave_up);
        let note = Action::Note {
            function: format!("stop-{}", fault.planned.kind().noted_as()),
            value: fault.description.clone(),
        };

        self.rules.retain(|active| active.fault != id);
        self.end_on(at, held, actions);
        for node in gave_up {
            self.bring_up(node, actions);
        }

        match self.faults[at].effect.take() {
            Some(Effect::Operate { undo: Some((name, nodes)), .. }) => {
                actions.push(Action::Operate { fault: id, command: Command { name, nodes }, ends_fault: true });
            }
            Some(Effect::Burst { more }) => actions.push(Action::Burst { by: -i64::from(more) }),
            _ => {}
        }
        actions.push(note);

        if let Some(timetable) = &mut self.timetable {
            timetable.forget_service(self.now);
        }
    }

    /// Ends the fault on these nodes.
    pub(super) fn end_on(&mut self, at: usize, nodes: Vec<Host>, actions: &mut Vec<Action>) {
        let ActiveFault { planned, effect, began, .. } = &self.faults[at];
        let Fault { id, seed, .. } = *planned;
        let since = self.now - began.unwrap_or(self.now);
        let Some(effect) = effect.clone() else { return };

        for node in nodes {
            match &effect {
                Effect::Stop { .. } | Effect::Terminate { .. } | Effect::Install { .. } | Effect::Rolling { .. } => {
                    self.bring_up(node, actions);
                }
                Effect::Real { stops, .. } => {
                    actions.push(Action::Real { host: node, fault: id, begins: false });
                    if *stops {
                        self.bring_up(node, actions);
                    }
                }
                Effect::Twin { .. } => self.end_twin(node, id, actions),
                Effect::Pause { rhythm_ms, .. } => {
                    // In the running phase of a rhythm, the node has been resumed already.
                    if rhythm_ms.is_none_or(|(still, running)| since == 0 || (since - 1) % (still + running) < still) {
                        self.resume(node, actions);
                    }
                }
                Effect::Disk { .. } => actions.push(Action::Disk { node, fault: (id, seed), what: None }),
                Effect::Clock { fault, .. } => self.restore_clock(node, fault, id, since, actions),
                Effect::Network(_) | Effect::Repeat { .. } | Effect::Reset { .. } => {}
                Effect::Churn | Effect::Burst { .. } | Effect::Operate { .. } => {}
            }
        }
    }

    /// Ends the fault of a clock, `since` milliseconds after its start.
    fn restore_clock(&mut self, node: Host, fault: &ClockFault, id: u32, since: u64, actions: &mut Vec<Action>) {
        match *fault {
            // In its odd phases, a strobe shows the correct time already.
            ClockFault::Strobe(_, each_ms) if !(since.saturating_sub(1) / each_ms).is_multiple_of(2) => {}
            ClockFault::Jump(by) | ClockFault::Strobe(by, _) => {
                actions.push(Action::MoveClock { node, by: -by * MILLISECOND });
            }
            ClockFault::Drift(rate) => {
                actions.push(Action::SpeedClock { node, factor: 1.0 / rate });
                self.record_skew(id, ((rate - 1.0).abs() * since as f64) as u64 / self.timeout_factor);
            }
            ClockFault::Freeze => {
                self.resume_clock(node, actions);
                self.record_skew(id, since / self.timeout_factor);
            }
        }
    }

    /// Records the largest error of any single clock, not the sum over all nodes.
    fn record_skew(&mut self, id: u32, milliseconds: u64) {
        const SKEW: &str = "milliseconds of skew";
        let fault = self.faults.iter().find(|fault| fault.planned.id == id);
        let known = fault.and_then(|fault| fault.effects.get(SKEW)).copied().unwrap_or(0);
        self.count_effect(id, SKEW, milliseconds.saturating_sub(known));
    }

    fn take_down(&mut self, node: Host, loss: DiskLoss, fault: u32, actions: &mut Vec<Action>) {
        let runs = self.in_grace.remove(&node).is_some() || self.down[node] == 0;
        if runs || loss != DiskLoss::Nothing {
            self.count_effect(fault, "processes stopped", u64::from(runs));
            actions.push(Action::Stop { node, loss, fault });
        }
        self.down[node] += 1;
    }

    pub(super) fn bring_up(&mut self, node: Host, actions: &mut Vec<Action>) {
        if self.down[node] == 1 {
            self.kill_in_grace(node, actions);
            self.start(node, actions);
        }
        self.down[node] = self.down[node].saturating_sub(1);
    }

    fn suspend(&mut self, node: Host, actions: &mut Vec<Action>) {
        if self.suspended[node] == 0 {
            actions.push(Action::Pause { node, suspended: true });
        }
        self.suspended[node] += 1;
    }

    fn stop_clock(&mut self, node: Host, actions: &mut Vec<Action>) {
        let (holders, since) = &mut self.frozen[node];
        if *holders == 0 {
            *since = self.now;
            actions.push(Action::SpeedClock { node, factor: FROZEN });
        }
        *holders += 1;
    }

    /// Restarts and corrects a clock once no fault stops it any more.
    fn resume_clock(&mut self, node: Host, actions: &mut Vec<Action>) {
        let (holders, since) = &mut self.frozen[node];
        if *holders == 1 {
            let stood = (self.now - *since) as i64 * MILLISECOND / self.timeout_factor as i64;
            actions.push(Action::SpeedClock { node, factor: 1.0 / FROZEN });
            actions.push(Action::MoveClock { node, by: stood });
        }
        *holders = holders.saturating_sub(1);
    }

    fn resume(&mut self, node: Host, actions: &mut Vec<Action>) {
        if self.suspended[node] == 1 {
            actions.push(Action::Pause { node, suspended: false });
            self.resumed[node] = self.now;
        }
        self.suspended[node] = self.suspended[node].saturating_sub(1);
    }
}

/// Returns the nodes to restore when the effect ends.
fn affected_nodes(effect: &Effect) -> Vec<Host> {
    match effect {
        Effect::Stop { nodes, .. }
        | Effect::Terminate { nodes }
        | Effect::Install { nodes, .. }
        | Effect::Real { hosts: nodes, .. }
        | Effect::Twin { nodes, .. }
        | Effect::Pause { nodes, .. }
        | Effect::Disk { nodes, .. }
        | Effect::Clock { nodes, .. } => nodes.clone(),
        Effect::Network(_) | Effect::Repeat { .. } | Effect::Rolling { .. } => Vec::new(),
        Effect::Reset { .. } | Effect::Churn | Effect::Burst { .. } | Effect::Operate { .. } => Vec::new(),
    }
}

/// True if [`Nemesis::update_periodic`] may act on an effect between its beginning and its end.
pub(super) fn is_periodic(effect: &Effect) -> bool {
    use Effect::{Burst, Clock, Pause, Repeat, Rolling};
    matches!(
        effect,
        Repeat { .. } | Rolling { .. } | Pause { .. } | Burst { .. } | Clock { fault: ClockFault::Strobe(..), .. }
    )
}
