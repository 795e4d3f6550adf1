//! Summarises a packet for a message diagram, from the names that serde knows: `Append` with `term=2 prev=4 commit=3`.
//!
//! The kind is the outermost variant that is more than an envelope. The detail has the inner variants first, then the
//! numbers, and as many of the last elements of a list as fit.

mod subjects;
mod texts;
mod tree;

use serde::{Serialize, de::DeserializeOwned};

use crate::system::{MessageSummary, WholeMessage};

use crate::runtime::packet;
use texts::{Texts, are_numbers, is_abort, is_data};
pub(crate) use tree::Tree;
use tree::{Compound, Shape};

/// For a struct or variant, the names of its first fields, separated by spaces. `_` leaves a field out, and `.` shows
/// it without a name. Fields without an entry keep the name that they have in the code. An entry in lower case renames
/// a field in all types: `("term", "ballot")`.
pub(crate) type FieldNames = &'static [(&'static str, &'static str)];

/// The names for the types that several systems share.
const SHARED_NAMES: FieldNames = &[
    ("Request", "_ _"),
    ("Reply", "_ _ _"),
    ("Command", "_ _ . _"),
    ("Entry", "_"),
    ("Put", "value _"),
    ("Change", ". _"),
    ("Conflict", "its_term"),
    ("SnapshotHead", "index its_term"),
    ("Yes", "at"),
    ("Configuration", "voters outgoing learners _ _ _ _"),
];

/// The names in a state, which has room for more than a message.
const STATE_NAMES: FieldNames =
    &[("Entry", "term"), ("Coordinated", "."), ("ClientRequest", "_ _"), ("Batch", "_"), ("Ended", "completed")];

/// The names in the records of a journal.
const RECORD_NAMES: FieldNames =
    &[("State", "term vote _"), ("Truncate", "from"), ("Entry", "term"), ("Ended", "completed")];

/// Variants that only say which layer a message belongs to.
const ENVELOPES: &[&str] = &["Node", "Log", "Raft", "Paxos"];
/// Variants that only say which type their content has.
const WRAPPERS: &[&str] = &["Int", "List", "Command", "Ok", "Cell", "Number"];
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
/// The length of the elements that are shown of a list. Only the last one can make it longer.
const LIST_LENGTH: usize = 64;

/// Summarises a datagram that holds a packet of type `P`. A reduction may leave gaps in the names of the `nodes`.
pub(crate) fn of_datagram<P: Serialize + DeserializeOwned>(
    datagram: &[u8],
    names: FieldNames,
    nodes: &[String],
) -> WholeMessage {
    match packet::decode::<P>(datagram) {
        Some(packet) => summarise(&Tree::new(&packet), names, nodes),
        None => WholeMessage {
            summary: MessageSummary::new("malformed", format!("{} bytes", datagram.len())),
            content: String::new(),
        },
    }
}

/// Summarises a variable of a node's state.
pub(crate) fn of_value(value: &Tree, renamed: FieldNames, nodes: &[String]) -> String {
    Summary { names: STATE_NAMES, renamed, texts: Texts { nodes }, kind: None, words: Vec::new() }.part(value)
}

/// Returns the kind and the content of a journal's record.
pub(crate) fn of_record(record: &Tree, renamed: FieldNames, nodes: &[String]) -> (String, String) {
    if !matches!(record, Tree::Compound(Compound { shape: Shape::Variant, .. })) {
        return (record.kind().to_owned(), of_value(record, renamed, nodes));
    }

    let mut summary = Summary { names: RECORD_NAMES, renamed, texts: Texts { nodes }, kind: None, words: Vec::new() };
    summary.add("", record, Rank::Field);
    let content = Vec::from_iter(summary.words.into_iter().map(|(_, word)| word)).join(" ");
    (summary.kind.unwrap_or(record.kind()).to_owned(), content)
}

/// Like [`of_value`], for the key of a table. An identifier is one word, as in messages.
pub(crate) fn of_key(key: &Tree, nodes: &[String]) -> String {
    let texts = Texts { nodes };
    match key {
        Tree::Compound(tuple) if tuple.name.is_empty() => {
            Vec::from_iter(tuple.fields.iter().map(|(_, part)| of_key(part, nodes))).join(", ")
        }
        _ => texts.whole("key", key),
    }
}

fn summarise(packet: &Tree, names: FieldNames, nodes: &[String]) -> WholeMessage {
    let texts = Texts { nodes };
    let mut summary = Summary { names, renamed: names, texts, kind: None, words: Vec::new() };
    summary.add("", packet, Rank::Field);
    summary.words.sort_by_key(|(rank, _)| *rank);

    let detail = Vec::from_iter(summary.words.iter().map(|(_, word)| &**word)).join(" ");
    WholeMessage {
        summary: MessageSummary::new(summary.kind.unwrap_or("packet"), detail),
        content: texts.whole("", packet),
    }
}

/// The order of the words of a detail.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// An inner variant with its fields, such as the operation of a request.
    Variant,
    Field,
    /// A list of more than numbers.
    Element,
    /// A flag that is false, or an absent value.
    Unset,
}

struct Summary<'a> {
    names: FieldNames,
    /// Only its entries in lower case count.
    renamed: FieldNames,
    texts: Texts<'a>,
    kind: Option<&'static str>,
    words: Vec<(Rank, String)>,
}

impl Summary<'_> {
    fn add(&mut self, name: &str, value: &Tree, rank: Rank) {
        match value {
            _ if is_abort(name, value) => self.words.push((Rank::Variant, "abort".to_owned())),
            Tree::Flag(true) if !name.is_empty() => self.words.push((rank, name.to_owned())),
            Tree::Flag(false) | Tree::None if rank == Rank::Field => {
                self.push(Rank::Unset, name, &self.texts.whole(name, value))
            }
            Tree::Compound(compound) => self.add_compound(name, compound, rank),
            _ => self.push(rank, name, &self.texts.whole(name, value)),
        }
    }

    fn push(&mut self, rank: Rank, name: &str, value: &str) {
        let name = if name == "previous_index" { "prev" } else { name };
        let name = self.renamed.iter().find(|(old, _)| *old == name).map_or(name, |(_, new)| new);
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
            (Shape::Variant, [(_, stamp), (_, value)]) if compound.name == "Register" => {
                self.add("value", value, Rank::Variant);
                self.add("stamp", stamp, rank);
            }
            (Shape::Variant, _) => {
                self.words.push((Rank::Variant, kebab_case(compound.name)));
                self.add_fields(compound, Rank::Variant);
            }
            // The incarnation of a writer is a long random number.
            (Shape::Struct, [(_, node), _]) if compound.name == "Actor" => self.add("by", node, rank),
            (Shape::Struct, _) if let Some(word) = self.texts.word(name, compound) => self.push(rank, name, &word),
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
        if is_data(list) {
            return self.push(rank, name, &format!("{}B", list.fields.len()));
        }

        let mut shown: Vec<String> = Vec::new();
        let mut length = 0;
        for (_, element) in list.fields.iter().rev() {
            let words = self.part(element);
            length += words.len() + 1;
            if length > LIST_LENGTH && !shown.is_empty() {
                shown.push(format!("{} more", list.fields.len() - shown.len()));
                break;
            }
            shown.push(words);
        }
        shown.reverse();

        let is_plain = are_numbers(&list.fields);
        let rank = if is_plain || rank == Rank::Variant { rank } else { Rank::Element };
        self.push(rank, name, &format!("[{}]", shown.join(if is_plain { "," } else { ", " })));
    }

    /// The words of a value, in the order of its fields.
    fn part(&self, value: &Tree) -> String {
        let mut part = Summary { kind: Some(""), words: Vec::new(), ..*self };
        part.add("", value, Rank::Variant);
        Vec::from_iter(part.words.into_iter().map(|(_, word)| word)).join(" ")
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
