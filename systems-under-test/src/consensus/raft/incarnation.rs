//! Incarnations: a machine with an empty disk replaces another of the same name, whose messages may still arrive.
//! Every message passes [`Raft::screen`] before it can change the term, the vote or the log.
//!
//! ```text
//!   Append, InstallSnapshot                 must name this incarnation
//!   Vote, Matched, Conflict, SnapshotWants  must come from the incarnation that the configuration lists
//!   Join                                    admits only a later incarnation than the listed one
//!   TimeoutNow                              is obeyed only if the configuration lists this incarnation
//!   AskPreVote, PreVote                     promise nothing
//!   RequestVote                             may win a vote for the sender's successor. The successor campaigns only
//!                                           after its admission has committed, so its log is the newer of the two
//!   AskReadIndex, ReadIndex                 carry an id that no other process uses
//! ```

use super::{Body, Bug, Command, Life, NodeId, Output, Progress, Raft, RaftEvent, Role};

impl<C: Command> Raft<C> {
    /// Filters a message by incarnation (`life`), which tells a machine from earlier ones of the same name whose disks
    /// were lost. Returns true if the protocol may process the message. It also handles requests to be admitted.
    pub(super) fn screen(&mut self, from: NodeId, body: &Body<C>, out: &mut Vec<Output<C>>) -> bool {
        match *body {
            Body::Append { life, .. } | Body::InstallSnapshot { life, .. } => {
                self.screen_leader_message(from, life, out)
            }

            // A machine with an empty disk takes part in nothing else until a leader has admitted it.
            _ if self.is_joining => false,

            // The votes and entries of a replaced machine were lost with its disk, so its responses must not count.
            Body::Vote { life, .. }
            | Body::Matched { life, .. }
            | Body::Conflict { life, .. }
            | Body::SnapshotWants { life, .. } => life == self.configuration().life(from),

            // An incarnation that the configuration does not list asks to replace the listed one.
            Body::Join { life } if life != self.configuration().life(from) => {
                self.admit(from, life, out);
                false
            }
            Body::TimeoutNow => self.screen_timeout_now(out),

            Body::Join { .. }
            | Body::AskPreVote { .. }
            | Body::PreVote { .. }
            | Body::RequestVote { .. }
            | Body::AskReadIndex { .. }
            | Body::ReadIndex { .. } => true,
        }
    }

    /// Returns true if a leader's message is addressed to this incarnation of the node. The first such message tells a
    /// machine with an empty disk that it is admitted.
    fn screen_leader_message(&mut self, leader: NodeId, addressed: Life, out: &mut Vec<Output<C>>) -> bool {
        let life = self.state.life;
        if addressed != life {
            // The leader does not know this incarnation, so the entry that admitted it may have been truncated. Ask
            // this leader directly: the election timer asks only the members in this node's own, possibly old,
            // configuration, and only if this node is one of them.
            let may_have_lost_admission = !self.is_joining && !self.may_campaign();
            if may_have_lost_admission {
                self.send(leader, Body::Join { life }, out);
            }
            return false;
        }

        if self.is_joining {
            self.is_joining = false;
            self.persist_state(out);
            self.report(RaftEvent::Joined, out);
        }
        true
    }

    /// Returns true if this machine may obey a `TimeoutNow`. The message names no incarnation. If the configuration
    /// lists another incarnation of this node, the message was meant for that one.
    fn screen_timeout_now(&self, out: &mut Vec<Output<C>>) -> bool {
        if self.is_listed() {
            return true;
        }

        if self.has_bug(Bug::LateTimeoutNow) {
            self.report_defect(out);
            return true;
        }
        false
    }

    /// Returns true if the configuration lists this machine's incarnation for this node. Until it does, the node's vote
    /// belongs to an earlier machine of the same name.
    pub(super) fn is_listed(&self) -> bool {
        self.configuration().life(self.me) == self.state.life
    }

    /// Asks all other members to admit this incarnation. Only a leader can do so.
    pub(super) fn ask_to_join(&self, out: &mut Vec<Output<C>>) {
        for peer in self.configuration().members() {
            if peer != self.me {
                self.send(peer, Body::Join { life: self.state.life }, out);
            }
        }
    }

    /// Admits `life`, a new incarnation of a member whose disk was lost. The member has forgotten its votes and
    /// entries, so it becomes a learner. A removed node is not admitted: only an operator can add it again.
    fn admit(&mut self, node: NodeId, life: Life, out: &mut Vec<Output<C>>) {
        let current = self.configuration();
        if !self.leads() || !current.is_member(node) {
            return;
        }

        // A delayed request of an earlier machine must not displace the current one.
        if life < current.life(node) {
            if self.has_bug(Bug::LateJoin) {
                self.report_defect(out);
            } else {
                return;
            }
        }

        let mut next = current.without(node);
        next.learners.insert(node);
        next.lives.insert(node, life);

        // The only voter cannot become a learner: nobody could commit the change.
        if next.voters.is_empty() {
            return;
        }

        // While another change is in progress this one is refused, and the machine asks again.
        if self.begin_change(next, out).is_err() {
            return;
        }

        // The new machine has none of the entries that its predecessor acknowledged.
        if let Role::Leader { progress, .. } = &mut self.role {
            progress.insert(node, Progress::unknown(self.log.last_index() + 1, self.time.now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_node::*;
    use super::super::{HardState, Start, Time};
    use super::*;

    /// Node 0 in incarnation 77, admitted in term 5, but still without entries.
    fn admitted() -> Node {
        let state = HardState { term: 5, vote: None, life: 77 };
        Raft::new(Start { state, ..start(0, 5, &[]) }, Time::default())
    }

    fn commit(leader: &mut Node) {
        let end = leader.log().last_index();
        leader.synced(end, &mut Vec::new());
        deliver(leader, 1, 5, matched(end, 0));
    }

    /// A leader that has committed the admission of node 2 in incarnation 77.
    fn leader() -> Node {
        let mut raft = elected(&[]);
        commit(&mut raft);
        deliver(&mut raft, 2, 0, Body::Join { life: 77 });
        commit(&mut raft);
        raft
    }

    #[test]
    fn a_new_machine_does_not_take_over_for_its_predecessor() {
        for (bug, term) in [(None, 5), (Some(Bug::LateTimeoutNow), 6)] {
            let mut raft = Raft { bug, ..admitted() };
            deliver(&mut raft, 1, 5, Body::TimeoutNow);
            assert_eq!(raft.term(), term, "{bug:?}");
        }
    }

    #[test]
    fn only_a_later_incarnation_replaces_the_listed_one() {
        for (bug, life, listed) in [(None, 76, 77), (None, 0, 77), (None, 78, 78), (Some(Bug::LateJoin), 76, 76)] {
            let mut raft = Raft { bug, ..leader() };
            deliver(&mut raft, 2, 0, Body::Join { life });
            assert_eq!(raft.configuration().life(2), listed, "{bug:?}");
        }
    }

    #[test]
    fn the_term_of_an_earlier_incarnation_deposes_no_leader() {
        let mut raft = leader();
        assert_eq!(deliver(&mut raft, 2, 9, Body::Conflict { term: None, first: 1, round: 0, life: 0 }), []);
        assert!(raft.leads());
    }

    #[test]
    fn a_machine_asks_again_if_the_leader_does_not_know_of_its_admission() {
        let mut raft = admitted();
        let out = deliver(&mut raft, 1, 6, append((0, 0), &[6], 0));
        assert_eq!(answer(&out), Some(&Body::Join { life: 77 }));
        assert_eq!(raft.log().last_index(), 0);
    }
}
