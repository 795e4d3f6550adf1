//! The advice in the reason of a check that has reached a limit. Only `shakedown check` has flags for the limits, so
//! the question says whether the advice may name them.

/// The wording of advice about limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advice {
    /// For runs, comparisons and programs that call the checkers: `more memory`.
    WithoutFlags,
    /// For the check of a file: `more memory (--max-memory)`.
    WithFlags,
}

impl Advice {
    /// The words that follow the advice to allow more time.
    pub(crate) fn time_flag(self) -> &'static str {
        match self {
            Advice::WithoutFlags => "",
            Advice::WithFlags => " (--max-seconds)",
        }
    }

    /// The words that follow the advice to allow more memory.
    pub(crate) fn memory_flag(self) -> &'static str {
        match self {
            Advice::WithoutFlags => "",
            Advice::WithFlags => " (--max-memory)",
        }
    }
}
