//! The state of a Raft node, for the page of a failure.

use std::hash::Hash;

use super::{Command, Log, Raft, Role};
use crate::description::state::{ShowState, ShownState};

impl<C: Command + Hash> ShowState for Raft<C> {
    fn show_state(&self, state: &mut ShownState) {
        let role = match self.role {
            Role::Leader { .. } => "leader",
            Role::Candidate { is_pre_vote: true, .. } => "pre-candidate",
            Role::Candidate { .. } => "candidate",
            Role::Follower { .. } => "follower",
        };
        state.field("role", &role);
        state.field("term", &self.state.term);
        state.field("vote", &self.state.vote);
        self.log.show_state(state);
        state.field("commit", &self.commit);
        state.field("snapshot_index", &self.snapshot.as_ref().map(|snapshot| snapshot.index));

        let members = self.configuration();
        for (field, nodes) in
            [("voters", &members.voters), ("outgoing", &members.outgoing), ("learners", &members.learners)]
        {
            state.field(field, &(!nodes.is_empty()).then_some(nodes));
        }

        match &self.role {
            Role::Leader { progress, reads, transfer, .. } => {
                state.table("matched", "", progress.iter().map(|(peer, progress)| (peer, progress.matched)));
                state.field("successor", &transfer.as_ref().map(|transfer| transfer.to));
                reads.show_state(state);
                if self.lease {
                    state.field("lease_from", &reads.lease_from());
                }
            }
            Role::Candidate { voters, .. } => state.field("votes", voters),
            Role::Follower { .. } => {}
        }
    }
}

impl<C: Command + Hash> ShowState for Log<C> {
    fn show_state(&self, state: &mut ShownState) {
        state.table("log", "index", (self.base().index + 1..=self.last_index()).map(|index| (index, self.get(index))));
    }
}
