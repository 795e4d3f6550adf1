//! The parts of a packet as text, with the names that the trace has for nodes and transactions.

use super::tree::{Compound, Shape, Tree};

/// A longer list of bytes is raw data, and a shorter one holds nodes.
const MAX_NODES: usize = 8;

#[derive(Clone, Copy)]
pub(crate) struct Texts<'a> {
    pub nodes: &'a [String],
}

impl Texts<'_> {
    pub(crate) fn whole(self, name: &str, value: &Tree) -> String {
        match value {
            Tree::None => "nil".to_owned(),
            Tree::Flag(flag) => flag.to_string(),
            Tree::Byte(number) if matches!(name, "depth" | "part" | "round") => number.to_string(),
            // Apart from raw data, the other bytes in packets are of type `NodeId`.
            Tree::Byte(node) => match self.nodes.get(usize::from(*node)) {
                Some(name) => name.clone(),
                None => format!("n{}", u32::from(*node) + 1),
            },
            Tree::Number(number) => number.to_string(),
            Tree::Text(text) => text.clone(),
            Tree::Compound(compound) => self.word(name, compound).unwrap_or_else(|| self.compound(name, compound)),
        }
    }

    fn compound(self, name: &str, compound: &Compound) -> String {
        if is_data(compound) || name == "bytes" {
            return format!("{}B", compound.fields.len());
        }

        let field = |(name, value): &(&str, Tree)| match *name {
            "" => self.whole(name, value),
            _ if is_abort(name, value) => "abort".to_owned(),
            _ => format!("{name}={}", self.whole(name, value)),
        };
        // These hold the number of a client, which a page would take for that of a transaction.
        let shown = compound.fields.iter().filter(|(name, _)| !matches!(*name, "client" | "age"));
        let fields = shown.map(field).collect::<Vec<_>>().join(" ");
        match compound.shape {
            Shape::List => format!("[{fields}]"),
            Shape::Struct => format!("{{{fields}}}"),
            Shape::Variant if fields.is_empty() => compound.name.to_owned(),
            Shape::Variant => format!("{}({fields})", compound.name),
        }
    }

    /// A struct that reads best as one word.
    pub(crate) fn word(self, name: &str, compound: &Compound) -> Option<String> {
        match &compound.fields[..] {
            _ if compound.shape != Shape::Struct => None,
            [("secs", Tree::Number(seconds)), ("nanos", Tree::Number(nanos))] => {
                if *seconds == u64::MAX.into() {
                    return Some("forever".to_owned());
                }
                Some(format!("{}ms", seconds * 1_000 + nanos / 1_000_000))
            }
            _ if let Some(code) = compound.transaction() => Some(code.to_string()),
            // A named group of numbers is an identifier or a position, such as a ballot.
            fields if !name.is_empty() && fields.len() <= 3 && are_numbers(fields) => Some(self.joined(fields, ".")),
            _ => None,
        }
    }

    pub(crate) fn joined(self, fields: &[(&str, Tree)], separator: &str) -> String {
        fields.iter().map(|(name, value)| self.whole(name, value)).collect::<Vec<_>>().join(separator)
    }
}

/// A decision on a transaction is its commit timestamp, if it has one.
pub(crate) fn is_abort(name: &str, value: &Tree) -> bool {
    name == "commit" && *value == Tree::None
}

pub(crate) fn are_numbers(fields: &[(&str, Tree)]) -> bool {
    fields.iter().all(|(_, value)| matches!(value, Tree::Byte(_) | Tree::Number(_)))
}

pub(crate) fn is_data(list: &Compound) -> bool {
    list.shape == Shape::List && list.fields.len() > MAX_NODES && matches!(list.fields[0].1, Tree::Byte(_))
}
