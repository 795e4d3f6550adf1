//! Summarises a packet for a message diagram, from the names that serde knows: `Append` with `term=2 prev=4 entries=1`.
//!
//! The kind is the outermost variant that is more than an envelope. The detail has the inner variants first, then the
//! numbers, and as much of the last element of a list as fits.

mod tree;

use serde::{Serialize, de::DeserializeOwned};

use crate::system::MessageSummary;

use super::packet;
use tree::{Compound, Shape, Tree};

/// For a struct or variant, the names of its first fields, separated by spaces. `_` leaves a field out, and `.` shows
/// it without a name. Fields without an entry keep the name that they have in the code.
pub type FieldNames = &'static [(&'static str, &'static str)];

/// The names for the types that several systems share.
const SHARED_NAMES: FieldNames = &[
    ("Request", "_ _"),
    ("Reply", "_ _ _"),
    ("Command", "_ _ . _"),
    ("Entry", "_"),
    ("Put", "value _"),
    ("Change", ". _"),
    ("Register", "stamp value"),
];

/// Variants that only say which layer a message belongs to.
const ENVELOPES: &[&str] = &["Node", "Log", "Raft", "Paxos"];
/// Variants that only say which type their content has.
const WRAPPERS: &[&str] = &["Int", "List", "Command", "Ok", "Cell"];
/// Fields that match answers to questions, or that only the receiver's bookkeeping needs.
const BOOKKEEPING: &[&str] = &[
    "number",
    "clock",
    "life",
    "round",
    "part",
    "age",
    "horizon",
    "settled",
    "chain",
    "context",
    "collected",
    "leads",
    "previous_term",
    "digest",
];
/// The length of a detail, in characters. Only its first word can make it longer.
const LENGTH: usize = 60;
/// The number of elements that are shown of a list of numbers.
const ELEMENTS: usize = 4;

/// Summarises a datagram that holds a packet of type `P`.
pub fn of_datagram<P: Serialize + DeserializeOwned>(datagram: &[u8], names: FieldNames) -> MessageSummary {
    match packet::decode::<P>(datagram) {
        Some(packet) => summarise(&Tree::of(&packet), names),
        None => MessageSummary::new("malformed", format!("{} bytes", datagram.len())),
    }
}

fn summarise(packet: &Tree, names: FieldNames) -> MessageSummary {
    let mut summary = Summary { names, kind: None, words: Vec::new() };
    summary.add("", packet, Rank::Field);
    summary.words.sort_by_key(|(rank, _)| *rank);
    let mut detail = String::new();
    for (_, word) in &summary.words {
        if !detail.is_empty() && detail.chars().count() + word.chars().count() >= LENGTH {
            break;
        }
        detail.extend([if detail.is_empty() { "" } else { " " }, word]);
    }
    MessageSummary::new(summary.kind.unwrap_or("packet"), detail)
}

/// The order of the words of a detail.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// An inner variant with its fields, such as the operation of a request.
    Variant,
    Field,
    /// The last element of a list.
    Element,
    /// A flag that is false, or an absent value.
    Unset,
}

struct Summary {
    names: FieldNames,
    kind: Option<&'static str>,
    words: Vec<(Rank, String)>,
}

impl Summary {
    fn add(&mut self, name: &str, value: &Tree, rank: Rank) {
        match value {
            Tree::Flag(true) if !name.is_empty() => self.words.push((rank, name.to_owned())),
            Tree::Flag(false) | Tree::None if rank == Rank::Field => self.push(Rank::Unset, name, &scalar(name, value)),
            Tree::Compound(compound) => self.add_compound(name, compound, rank),
            _ => self.push(rank, name, &scalar(name, value)),
        }
    }

    fn push(&mut self, rank: Rank, name: &str, value: &str) {
        let name = if name == "previous_index" { "prev" } else { name };
        self.words.push((rank, if name.is_empty() { value.to_owned() } else { format!("{name}={value}") }));
    }

    fn add_compound(&mut self, name: &str, compound: &Compound, rank: Rank) {
        match (compound.shape, &compound.fields[..]) {
            (Shape::List, _) => self.add_list(name, compound, rank),
            (Shape::Variant, _) if self.kind.is_none() => {
                self.kind = Some(compound.name).filter(|name| !ENVELOPES.contains(name));
                self.add_fields(compound, rank);
            }
            (Shape::Variant, [("", content)]) if WRAPPERS.contains(&compound.name) => self.add(name, content, rank),
            (Shape::Variant, _) => {
                self.words.push((Rank::Variant, kebab_case(compound.name)));
                self.add_fields(compound, Rank::Variant);
            }
            (Shape::Struct, [("secs", Tree::Number(seconds)), ("nanos", Tree::Number(nanos))]) => {
                self.push(rank, name, &format!("{}ms", seconds * 1_000 + nanos / 1_000_000));
            }
            // A named group of numbers is an identifier or a position, such as a ballot.
            (Shape::Struct, fields) if !name.is_empty() && fields.len() <= 3 && are_numbers(fields) => {
                self.push(rank, name, &joined(fields, "."));
            }
            (Shape::Struct, _) => self.add_fields(compound, rank),
        }
    }

    fn add_fields(&mut self, compound: &Compound, rank: Rank) {
        // A variant often has the name of the struct that it holds. The entry then belongs to the struct.
        let is_newtype = matches!(&compound.fields[..], [("", Tree::Compound(inner))] if inner.shape == Shape::Struct);
        let entry = self.names.iter().chain(SHARED_NAMES).find(|(of, _)| *of == compound.name && !is_newtype);
        let mut names = entry.into_iter().flat_map(|(_, names)| names.split(' '));
        for (own, value) in &compound.fields {
            match names.next().unwrap_or(own) {
                "_" => {}
                "." => self.add("", value, rank),
                // A numeric `id` only matches a response to its request. That of a transaction is a struct, and is shown.
                "id" if matches!(value, Tree::Number(_)) => {}
                name if BOOKKEEPING.contains(&name) => {}
                name => self.add(name, value, rank),
            }
        }
    }

    fn add_list(&mut self, name: &str, list: &Compound, rank: Rank) {
        let elements = &list.fields[..];
        let is_data = elements.len() > 2 * ELEMENTS && matches!(elements[0].1, Tree::Byte(_));
        match elements {
            [] if name.is_empty() || name == "value" => self.push(rank, name, "[]"),
            [] => self.push(rank, name, "0"),
            _ if is_data => self.push(rank, name, &format!("{}B", elements.len())),
            _ if are_numbers(elements) => {
                let skipped = elements.len().saturating_sub(ELEMENTS);
                let gap = if skipped > 0 { "…," } else { "" };
                self.push(rank, name, &format!("[{gap}{}]", joined(&elements[skipped..], ",")));
            }
            [earlier @ .., (_, last)] => {
                if !name.is_empty() || !earlier.is_empty() {
                    self.push(rank, if name.is_empty() { "count" } else { name }, &elements.len().to_string());
                }
                let mut element = Summary { names: self.names, kind: Some(""), words: Vec::new() };
                element.add("", last, Rank::Variant);
                let words: Vec<&str> = element.words.iter().take(ELEMENTS).map(|(_, word)| &**word).collect();
                let gap = if earlier.is_empty() { "" } else { "…, " };
                let rank = if rank == Rank::Variant { rank } else { Rank::Element };
                self.words.push((rank, format!("[{gap}{}]", words.join(" "))));
            }
        }
    }
}

fn are_numbers(fields: &[(&str, Tree)]) -> bool {
    fields.iter().all(|(_, value)| matches!(value, Tree::Byte(_) | Tree::Number(_)))
}

fn joined(fields: &[(&str, Tree)], separator: &str) -> String {
    fields.iter().map(|(name, value)| scalar(name, value)).collect::<Vec<_>>().join(separator)
}

fn scalar(name: &str, value: &Tree) -> String {
    match value {
        Tree::None | Tree::Compound(_) => "nil".to_owned(),
        Tree::Flag(flag) => flag.to_string(),
        Tree::Byte(depth) if name == "depth" => depth.to_string(),
        // Apart from bookkeeping and raw data, the other bytes in packets are of type `NodeId`.
        Tree::Byte(node) => format!("n{}", u32::from(*node) + 1),
        Tree::Number(number) => number.to_string(),
        Tree::Text(text) => text.clone(),
    }
}

fn kebab_case(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push('-');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
