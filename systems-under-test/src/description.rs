//! The descriptions of defects, events, messages and constants that reports show.

pub(crate) mod constants;
pub(crate) mod defects;
pub(crate) mod glossary;
pub(crate) mod state;
pub(crate) mod summary;

/// Implements the methods of `System` that describe a built-in system to reports: its name, its glossary, and the
/// summaries of its packets.
macro_rules! descriptions {
    ($glossary:path, $packet:ty, $field_names:expr) => {
        fn name(&self) -> String {
            <Self as $crate::system::SystemWithModes>::NAME.to_owned()
        }

        fn glossary(&self) -> $crate::system::Glossary {
            $glossary().invariants(&[$crate::runtime::proof::PERSISTENT_STATE.meaning])
        }

        fn describe_message(&self, datagram: &[u8]) -> Option<$crate::system::MessageSummary> {
            Some(self.whole_message(datagram, &[])?.summary)
        }

        fn whole_message(&self, datagram: &[u8], nodes: &[String]) -> Option<$crate::system::WholeMessage> {
            Some($crate::description::summary::of_datagram::<$packet>(datagram, $field_names, nodes))
        }
    };
}

pub(crate) use descriptions;
