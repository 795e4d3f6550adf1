//! The failures that a mode is measured under without being asked, by what its system declares.

use shakedown_system::{ComparedUnder, Design, Mechanism, ModeInfo};

use crate::comparison::failure::{Failure, Target};
use crate::comparison::setting::Setting;

/// A mode in a table of modes with the same workload.
pub struct Row<'a> {
    pub system: &'a str,
    pub mode: &'a ModeInfo,
    pub design: Design,
}

impl Row<'_> {
    /// True if one node at a time has a role, other than that of holding a lock.
    pub(crate) fn has_leader(&self) -> bool {
        !self.mode.properties.roles.is_empty() && !self.design.has_lock()
    }
}

/// The failures in which the modes of a table differ most. All get the same ones, but only locks have a lock server.
pub(crate) fn failures(design: Design, table: &[Row<'_>], setting: &Setting) -> Vec<Failure> {
    let mut failures = match setting.regions {
        Some(_) => Failure::for_regions(false, None, setting).unwrap_or_default(),
        None => vec![Failure::Partition(None)],
    };

    match design.mechanism {
        Some(Mechanism::Lock { server, .. }) => {
            failures.extend([Failure::Node(Target::Named(server.to_owned())), Failure::Pause])
        }
        _ => failures.extend(of_table(table)),
    }
    failures
}

fn of_table(table: &[Row<'_>]) -> Vec<Failure> {
    let systems_differ = table.iter().any(|row| row.system != table[0].system);

    if table.iter().all(|row| row.mode.properties.compared_under == ComparedUnder::WrongClocks) {
        Vec::new()
    } else if table.iter().any(|row| matches!(row.mode.properties.compared_under, ComparedUnder::Failovers { .. })) {
        vec![Failure::Node(Target::Each), Failure::Node(Target::Leader)]
    } else if systems_differ && table.iter().all(Row::has_leader) {
        // Ways to agree on a log differ most when the leader is lost.
        vec![Failure::Node(Target::Leader), Failure::Bridge]
    } else {
        vec![Failure::Node(Target::Each)]
    }
}

/// The failures that follow one of any node, because its figures pool a slow leader with slow followers.
pub(crate) fn by_role(failure: &Failure, table: &[Row<'_>]) -> Vec<Failure> {
    let aimed_at = match failure {
        Failure::SlowNode(Target::Each) => Failure::SlowNode,
        Failure::SlowSync(Target::Each) => Failure::SlowSync,
        _ => return Vec::new(),
    };
    let roles = [Target::Leader, Target::Follower].map(aimed_at);
    if table.iter().any(Row::has_leader) { roles.into() } else { Vec::new() }
}

/// The failure that measures how long transactions block. It follows the others, even if the user chose those.
pub fn blocking(design: Design) -> Option<Failure> {
    match design.mechanism? {
        Mechanism::AtomicCommit { all_voted, .. } => Some(Failure::Coordinator { after: all_voted }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::plans::node_names;

    #[test]
    fn a_lock_names_its_nodes_and_loses_its_server() {
        let design = Design::new(Mechanism::Lock { server: "arbiter", resource: "printer" });
        let expected = [Failure::Partition(None), Failure::Node(Target::Named("arbiter".to_owned())), Failure::Pause];

        assert_eq!(failures(design, &[], &Setting::new(4, 2, Default::default())), expected);
        assert_eq!(node_names(design, 4), ["n1", "n2", "arbiter", "printer"]);
    }

    #[test]
    fn designs_name_roles_and_events_that_their_modes_have() {
        for pairing in crate::built_in::pairings() {
            for mode in &pairing.system().modes {
                let design = pairing.design(&mode.name);

                assert!(design.elected_role.is_none_or(|role| mode.properties.roles.contains(&role)), "{}", mode.name);
                if let Some(Failure::Coordinator { after }) = blocking(design) {
                    assert!(mode.properties.frequent_moments.contains(&after), "{}", mode.name);
                }
            }
        }
    }
}
