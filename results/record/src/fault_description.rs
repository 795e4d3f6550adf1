//! The notation of [`FaultRecord::description`](crate::FaultRecord::description). Histories and the hashes of events
//! contain it, so it can't change.
//!
//! ```text
//!   all                               all nodes
//!   n1 n2 | n3 n4 n5                  two sides that can't reach each other
//!   n3 (leader) | the others          a node in a role, against every host that is not named
//!   n1 | the others, every 40 ms      parameters follow as further words of the last side
//! ```

use std::fmt;

/// The names of the two halves of the clients (even and odd numbers). If a fault names one of them, each half gets a
/// host of its own.
pub const HALVES: [&str; 2] = ["clients-1", "clients-2"];

const ALL: &str = "all";
const OTHERS: &str = "the others";
const BETWEEN_SIDES: &str = " | ";
const BETWEEN_WORDS: &str = " ";

/// The hosts that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultDescription {
    /// A fault that does not divide the hosts has one side.
    pub sides: Vec<Side>,
}

impl FaultDescription {
    /// One side against all other hosts.
    pub fn isolating(side: Side) -> FaultDescription {
        FaultDescription { sides: vec![side, Side(OTHERS.to_owned())] }
    }

    /// The inverse of `to_string`. It accepts any text, because other tools describe their faults freely.
    pub fn parse(text: &str) -> FaultDescription {
        FaultDescription { sides: text.split(BETWEEN_SIDES).map(|side| Side(side.to_owned())).collect() }
    }

    /// True if the description is only [`Side::all_nodes`].
    pub fn is_all_nodes(&self) -> bool {
        self.sides == [Side::all_nodes()]
    }
}

impl fmt::Display for FaultDescription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sides: Vec<String> = self.sides.iter().map(Side::to_string).collect();
        f.write_str(&sides.join(BETWEEN_SIDES))
    }
}

/// A group of hosts, such as `n2 (leader) n4`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Side(String);

impl Side {
    /// The hosts with these names.
    pub fn new(names: &[String]) -> Side {
        Side(names.join(BETWEEN_WORDS))
    }

    /// Every node, and no client.
    pub fn all_nodes() -> Side {
        Side(ALL.to_owned())
    }

    /// The names, and the words of their roles and of the parameters.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.0.split(BETWEEN_WORDS)
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_reads_back_from_its_stored_text() {
        let description = FaultDescription::isolating(Side::new(&["n3 (leader)".to_owned(), HALVES[0].to_owned()]));

        assert_eq!(description.to_string(), "n3 (leader) clients-1 | the others");
        assert_eq!(FaultDescription::parse(&description.to_string()), description);
    }

    #[test]
    fn any_text_is_printed_as_it_was_read() {
        for text in ["", "all", "n1 |  | n2", "n1|n2", "n1 | the others, every 40 ms"] {
            let description = FaultDescription::parse(text);

            assert_eq!(description.to_string(), text);
            assert_eq!(description.is_all_nodes(), text == "all");
        }
    }
}
