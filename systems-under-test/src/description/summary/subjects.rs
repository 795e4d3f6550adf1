//! Finds the keys, entries and transactions in a value. A story follows them from step to step.

use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use super::tree::{Compound, Shape, Tree};
use crate::system::steps::Subject;

impl Tree {
    /// Hashes the numbers by which a client matches a reply to its request: the first field of a packet, or the
    /// counters in that field.
    pub(crate) fn request_id(&self) -> u64 {
        let Tree::Compound(packet) = self else { return 0 };
        match packet.fields.first() {
            Some((_, Tree::Number(number))) => FxBuildHasher.hash_one(number),
            Some((_, Tree::Compound(content))) => {
                let counters = content.fields.iter().filter_map(|field| match field {
                    ("session" | "sequence" | "number", Tree::Number(number)) => Some(number),
                    _ => None,
                });
                FxBuildHasher.hash_one(Vec::from_iter(counters))
            }
            _ => 0,
        }
    }

    /// `name` is that of the field that holds the value.
    pub(crate) fn subjects(&self, name: &str) -> Vec<Subject> {
        match self {
            Tree::Number(number) => Vec::from_iter(noun(name).map(|noun| (noun, *number as u64))),
            Tree::Compound(compound) if let Some(code) = compound.transaction() => vec![("transaction", code)],
            Tree::Compound(age)
                if let ("Age", [(_, Tree::Number(time)), (_, Tree::Number(client))]) = (age.name, &age.fields[..]) =>
            {
                vec![("age", FxBuildHasher.hash_one((time, client)))]
            }
            Tree::Compound(compound) => {
                let fields = compound.fields.iter().enumerate();
                fields.flat_map(|(nth, (_, value))| value.subjects(compound.name_of_field(nth, name))).collect()
            }
            _ => Vec::new(),
        }
    }
}

impl Compound {
    /// The identifier of a transaction, as `TransactionId::code` has it.
    pub(super) fn transaction(&self) -> Option<u64> {
        match self.fields[..] {
            [("coordinator", Tree::Byte(node)), ("epoch", Tree::Number(epoch)), ("number", Tree::Number(number))] => {
                Some((i128::from(node) << 56 | epoch << 32 | number) as u64)
            }
            _ => None,
        }
    }

    fn name_of_field<'a>(&self, nth: usize, outer: &'a str) -> &'a str {
        match (self.name, self.fields[nth].0) {
            // The steps of a transaction.
            ("r" | "w" | "append", "") if nth == 0 => "key",
            ("Int", "") => "value",
            ("Proposal" | "Vote", "sequence") => "index",
            ("", "") if nth == 0 || self.shape == Shape::List => outer,
            (_, own) => own,
        }
    }
}

fn noun(field: &str) -> Option<&'static str> {
    match field {
        "index" | "slots" | "applied" | "executed" | "learned" | "snapshot_index" => Some("index"),
        "value" | "element" => Some("value"),
        _ => ["key", "order", "token", "object"].into_iter().find(|noun| *noun == field),
    }
}
