//! The faults that belong to a failure: those that it needs, if this is known, or else those at the time.

use shakedown_checkers::sorting::SharedSort;

use crate::explain::witness::Witness;
use crate::record::{FaultRecord, RunRecord};
use crate::text::seconds;

/// The number of earlier faults listed if none was active at the time.
const EARLIER: usize = 4;

pub(crate) struct Circumstances<'a> {
    pub title: String,
    /// In order of time.
    pub faults: Vec<&'a FaultRecord>,
    /// The text for an empty list.
    pub none: &'static str,
}

impl<'a> Circumstances<'a> {
    /// Selects the faults to show: all of a reduced plan, else those during the witness, else the last ones before it.
    pub(crate) fn from_record(record: &'a RunRecord, witness: &Witness) -> Circumstances<'a> {
        let began = || record.applied_faults.iter().filter(|fault| fault.began.is_some());

        // The faults of a reduced plan belong to the failure even if they had ended.
        if record.is_reduced() {
            let title = if record.is_minimal() {
                "Faults that the failure or its harm needs under this timing"
            } else {
                "Remaining faults"
            };
            return Circumstances::new(title, began().collect(), "None: it also happens without any fault.");
        }

        let active = witness.faults(&record.applied_faults);
        if !active.is_empty() {
            let title = match witness.at.filter(|_| witness.proofs.is_empty()) {
                Some(at) => format!("Faults around {} s", seconds(at)),
                None => "Faults during or between these operations".to_owned(),
            };
            return Circumstances::new(title, active, "");
        }

        // A checked file doesn't record the effects of its faults.
        let is_relevant = |fault: &FaultRecord| fault.was_felt() || record.nodes.is_empty();
        let mut earlier: Vec<&FaultRecord> = began()
            .filter(|fault| is_relevant(fault) && fault.ended.is_some_and(|ended| ended < witness.from))
            .collect();
        earlier.shared_sort_by_key(|fault| fault.ended);
        let earlier = earlier.split_off(earlier.len().saturating_sub(EARLIER));

        let none = match began().next() {
            Some(_) => "Until then, none had taken effect during an operation.",
            None => "None had begun.",
        };
        Circumstances::new("Last faults before it, which had ended", earlier, none)
    }

    fn new(title: impl Into<String>, mut faults: Vec<&'a FaultRecord>, none: &'static str) -> Circumstances<'a> {
        faults.shared_sort_by_key(|fault| fault.began);
        let title = if faults.is_empty() { "Faults".to_owned() } else { title.into() };
        Circumstances { title, faults, none }
    }
}
