//! Incidents of systems with a primary and replicas.

use super::super::act::{Incident, Suits, Target, What, act, incident};

pub(in crate::scenario::incidents) const FAILOVERS: &[Incident] = &[
    // A primary reaches only the last node, the witness, and dies before any replica has its latest writes.
    incident(
        &[
            act(What::Isolate, Target::RoleHolderAnd(&Target::Last)).lasts(500, 700),
            act(What::Kill, Target::RoleHolder).beside(480, 600).lasts(600, 900),
        ],
        50,
        300,
    )
    .suits(Suits::Primaries)
    .weight(6),
    // A primary and a replica write entries that are removed later. Then the primary leads again, with another replica.
    incident(
        &[
            act(What::Isolate, Target::RoleHolderAnd(&Target::Second)).lasts(600, 700),
            act(What::Kill, Target::RoleHolder).after(1, 40).lasts(500, 600),
            act(What::Isolate, Target::RoleHolderAnd(&Target::Random)).beside(510, 650).lasts(600, 800),
        ],
        10,
        100,
    )
    .suits(Suits::PrimariesOfMany)
    .weight(20),
];
