//! Acquires the lock, and renews it while it is held.
//!
//! ```text
//!   Idle ──claims──► Asking ──majority grants──► Holding ──renews, or the lease ends──► Idle
//! ```
//!
//! For the holder, a lease begins when it sends the claim; for a voter, when the claim arrives. So the holder stops
//! first, unless its process is paused.

use std::time::Duration;

use rand::Rng;
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::consensus::backoff;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::system::SeededRng;

use super::message::{Claim, NodeId, Packet, Process, Token, Vote};
use super::policy::Policy;
use super::{Bug, Output};

/// The time between two renewals.
pub(crate) const RENEWAL: Duration = Duration::from_millis(80);
/// The time limit for the votes on a new claim. It grows if they keep arriving too late.
pub(crate) const PATIENCE: Duration = Duration::from_millis(100);
/// The minimum pause before another attempt. The maximum is twice as long, so that candidates rarely collide again.
pub(crate) const PAUSE: Duration = Duration::from_millis(40);

/// The time after which the witness receives the claim too.
const ALONE: Duration = Duration::from_millis(20);
/// The resulting time limits exceed a lease, after which a vote is useless.
const MAX_DOUBLINGS: u64 = 2;

/// The votes for one claim.
#[derive(Clone, Copy, Debug, Hash)]
struct Round {
    number: u32,
    claim: Claim,
    sent: Duration,
    /// One bit for each voter that granted the claim, or refused it.
    granted: u64,
    refused: u64,
    /// True if all voters have been asked.
    is_complete: bool,
}

#[derive(Clone, Copy, Debug, Hash)]
enum State {
    Idle {
        /// The time of the next attempt.
        next: Duration,
    },
    Asking(Round),
    Holding {
        claim: Claim,
        /// The end of the lease.
        until: Duration,
        /// The last renewal.
        round: Round,
    },
}

/// A process that wants to hold the lock, or holds it.
#[derive(Clone, Hash)]
pub(crate) struct Candidate {
    process: Process,
    voters: Vec<NodeId>,
    /// The witness, which receives a claim only if the other voters have not agreed.
    spare: Option<NodeId>,
    /// The time for which the lock is held without a renewal.
    hold: Duration,
    chance: Unhashed<Xoshiro256PlusPlus>,
    state: State,
    /// The greatest known token.
    highest: Token,
    /// The holder, as far as known.
    holder: Option<NodeId>,
    rounds: u32,
    /// True if a vote has missed its round since the last timeout.
    has_late_vote: bool,
    /// The rounds that timed out although votes were arriving, since the last quick one.
    slow_rounds: u64,
    bug: Option<Bug>,
}

impl Candidate {
    /// Creates a candidate that needs the votes of a majority. `last` is the last node.
    pub(crate) fn new(process: Process, policy: Policy, last: NodeId, now: Duration, chance: SeededRng) -> Candidate {
        Candidate {
            process,
            voters: policy.voters(last),
            spare: policy.spare(last),
            hold: policy.hold(),
            chance: Unhashed(chance.detached()),
            state: State::Idle { next: now },
            highest: 0,
            holder: None,
            rounds: process.first_number(),
            has_late_vote: false,
            slow_rounds: 0,
            bug: None,
        }
    }

    /// Asks only this lock server for the lock.
    #[must_use]
    pub(crate) fn with_server(self, server: NodeId) -> Candidate {
        Candidate { voters: vec![server], ..self }
    }

    /// Adds a planted defect.
    #[must_use]
    pub(crate) fn with_bug(self, bug: Option<Bug>) -> Candidate {
        Candidate { bug, ..self }
    }

    /// The token under which the process holds the lock now.
    pub(crate) fn held(&self, now: Duration) -> Option<Token> {
        match self.state {
            State::Holding { claim, until, .. } if now < until => Some(claim.token),
            _ => None,
        }
    }

    /// The holder, as far as known.
    pub(crate) fn holder(&self) -> Option<NodeId> {
        self.holder.filter(|holder| *holder != self.process.node)
    }

    /// The time of the next [`tick`](Candidate::tick).
    pub(crate) fn due(&self) -> Duration {
        let round_due = |round: Round, end| if round.is_complete { end } else { round.sent + ALONE };
        let factor = backoff::factor(self.slow_rounds, MAX_DOUBLINGS);
        match self.state {
            State::Idle { next } => next,
            State::Asking(round) => round_due(round, round.sent + PATIENCE * factor),
            State::Holding { until, round, .. } => {
                let interval = if self.is_won(round) { RENEWAL } else { RENEWAL * factor };
                until.min(round_due(round, round.sent + interval))
            }
        }
    }

    /// Handles timeouts.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<Output>) {
        match self.state {
            _ if now < self.due() => {}
            State::Idle { .. } => {
                let claim = Claim { process: self.process, token: self.highest + 1 };
                out.push(Output::Asked);
                self.state = State::Asking(self.ask(claim, now, out));
            }
            State::Holding { claim, until, round } if now >= until => {
                if self.bug != Some(Bug::MinorityKeepsLock) {
                    return self.lose(now, out);
                }
                // Planted defect: the other voters may have granted the lock to another process.
                out.push(Output::DefectTriggered);
                self.state = State::Holding { claim, until: now + self.hold, round };
            }
            State::Asking(Round { is_complete: false, .. })
            | State::Holding { round: Round { is_complete: false, .. }, .. } => {
                self.ask_spare(out);
            }
            State::Asking(round) => {
                self.count_timeout();
                self.withdraw(round, now, out);
            }
            State::Holding { claim, until, round } => {
                if !self.is_won(round) {
                    self.count_timeout();
                }
                self.state = State::Holding { claim, until, round: self.ask(claim, now, out) };
            }
        }
    }

    /// Silence alone does not count: the voters may be down, and a longer limit would delay the recovery.
    fn count_timeout(&mut self) {
        if std::mem::take(&mut self.has_late_vote) {
            self.slow_rounds += 1;
        }
    }

    fn is_won(&self, round: Round) -> bool {
        round.granted.count_ones() as usize > self.voters.len() / 2
    }

    /// Handles a vote.
    pub(crate) fn vote(&mut self, voter: NodeId, number: u32, vote: Vote, now: Duration, out: &mut Vec<Output>) {
        let Some(bit) = self.voters.iter().position(|known| *known == voter).map(|place| 1 << place) else { return };
        if let Vote::Refused(highest, holder) = vote {
            self.highest = self.highest.max(highest);
            self.holder = holder.or(self.holder);
        }

        let round = match &mut self.state {
            State::Asking(round) | State::Holding { round, .. } if round.number == number => round,
            _ => {
                self.has_late_vote = true;
                return;
            }
        };
        match vote {
            Vote::Granted => round.granted |= bit,
            Vote::Refused(..) => round.refused |= bit,
        }

        let (round, all) = (*round, self.voters.len() as u32);
        let is_won = self.is_won(round);
        let is_over = round.refused.count_ones() >= all - all / 2;
        if (is_won || is_over) && now < round.sent + RENEWAL {
            self.has_late_vote = false;
            self.slow_rounds = 0;
        }

        let mut until = round.sent.saturating_add(self.hold);
        if self.bug == Some(Bug::LockAfterLapse) && is_won && now >= until {
            out.push(Output::DefectTriggered);
            until = now + self.hold;
        }
        match &mut self.state {
            State::Asking(_) if is_won && now < until => {
                let round = Round { is_complete: true, ..round };
                self.state = State::Holding { claim: round.claim, until, round };
                self.highest = self.highest.max(round.claim.token);
                decide::here();
                out.push(Output::Acquired(round.claim.token));
            }
            State::Asking(_) if is_won || is_over => self.withdraw(round, now, out),
            State::Holding { until: end, round, .. } if is_won => {
                round.is_complete = true;
                *end = until.max(*end);
            }
            State::Holding { .. } if is_over => self.lose(now, out),
            _ => {}
        }
    }

    /// Continues under a new process identifier, because the resource refuses the old one.
    pub(crate) fn rejoin(&mut self, process: Process, now: Duration, out: &mut Vec<Output>) {
        match self.state {
            State::Holding { claim, .. } => {
                out.extend(self.voters.iter().map(|voter| send_release(*voter, claim)));
                self.lose(now, out);
            }
            // Planted defect: if the claim is granted, fencing will cut off the old identifier instead of the new one.
            State::Asking(_) if self.bug == Some(Bug::RejoinsWhileAsking) => out.push(Output::DefectTriggered),
            State::Asking(round) => self.withdraw(round, now, out),
            State::Idle { .. } => {}
        }
        self.process = process;
    }

    /// Handles the refusal of a token by the resource: another process has held the lock since.
    pub(crate) fn is_superseded(&mut self, by: Token, now: Duration, out: &mut Vec<Output>) {
        self.highest = self.highest.max(by);
        if let State::Holding { claim, .. } = self.state
            && claim.token <= by
        {
            self.lose(now, out);
        }
    }

    fn ask(&mut self, claim: Claim, now: Duration, out: &mut Vec<Output>) -> Round {
        self.rounds += 1;
        let first = self.voters.iter().filter(|voter| Some(**voter) != self.spare);
        out.extend(first.map(|voter| send_claim(*voter, self.rounds, claim)));
        let is_complete = self.spare.is_none();
        Round { number: self.rounds, claim, sent: now, granted: 0, refused: 0, is_complete }
    }

    fn ask_spare(&mut self, out: &mut Vec<Output>) {
        if let (State::Asking(round) | State::Holding { round, .. }, Some(spare)) = (&mut self.state, self.spare) {
            round.is_complete = true;
            out.push(send_claim(spare, round.number, round.claim));
        }
    }

    /// Withdraws a claim. Voters that granted it would otherwise refuse all others until the lease ends.
    fn withdraw(&mut self, round: Round, now: Duration, out: &mut Vec<Output>) {
        out.extend(self.voters.iter().map(|voter| send_release(*voter, round.claim)));
        self.highest = self.highest.max(round.claim.token);
        self.pause(now);
    }

    fn lose(&mut self, now: Duration, out: &mut Vec<Output>) {
        decide::here();
        out.push(Output::Lost);
        self.pause(now);
    }

    fn pause(&mut self, now: Duration) {
        let more = self.chance.0.next_u64() % PAUSE.as_micros() as u64;
        self.state = State::Idle { next: now + PAUSE + Duration::from_micros(more) };
    }
}

#[track_caller]
fn send_claim(voter: NodeId, round: u32, claim: Claim) -> Output {
    decide::send(Packet::Claim(round, claim));
    Output::Claim(voter, round, claim)
}

#[track_caller]
fn send_release(voter: NodeId, claim: Claim) -> Output {
    decide::send(Packet::Release(claim));
    Output::Release(voter, claim)
}

impl ShowState for Candidate {
    fn show_state(&self, state: &mut ShownState) {
        match &self.state {
            State::Idle { .. } => state.field("lock", &"idle"),
            State::Asking(round) => {
                state.field("lock", &"asking");
                state.field("token", &round.claim.token);
            }
            State::Holding { claim, until, .. } => {
                state.field("lock", &"holding");
                state.field("token", &claim.token);
                state.field("holds_until", until);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::SeedableRng;

    use super::*;

    #[test]
    fn a_vote_for_an_earlier_process_does_not_count() {
        let ask = |start| {
            let chance = SeededRng::new(Xoshiro256PlusPlus::seed_from_u64(1));
            let process = Process { node: 0, start };
            let mut candidate = Candidate::new(process, Policy::LEASE, 2, Duration::ZERO, chance);
            let mut out = Vec::new();
            candidate.tick(Duration::ZERO, &mut out);
            let asked = out.into_iter().find_map(|output| match output {
                Output::Claim(_, number, _) => Some(number),
                _ => None,
            });
            (candidate, asked.expect("it asks for the lock"))
        };
        let ((_, earlier), (mut candidate, number)) = (ask(1), ask(2));
        let now = Duration::from_millis(5);
        candidate.vote(2, earlier, Vote::Granted, now, &mut Vec::new());
        assert_eq!(candidate.held(now), None);
        candidate.vote(2, number, Vote::Granted, now, &mut Vec::new());
        assert_eq!(candidate.held(now), Some(1));
    }
}
