//! Planted defects: known bugs that a system can be run with.

/// A bug found in real systems, reimplemented behind a switch. Off by default.
#[derive(Clone, Copy, Debug)]
pub struct Defect<B: 'static> {
    /// The description shown to users.
    pub info: DefectInfo,
    /// The value that enables the bug in the system's code.
    pub bug: B,
}

/// The description of a defect, as listed on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DefectInfo {
    /// The name on the command line.
    pub name: &'static str,
    /// A sentence that says what goes wrong.
    pub wrong: &'static str,
    /// A real system or paper in which the bug occurred.
    pub source: &'static str,
    /// The mode whose code contains the bug.
    pub mode: &'static str,
    /// The difficulty of detection, from 1 (most seeds show the bug) to 5 (needs a rare interleaving).
    pub difficulty: u8,
}
