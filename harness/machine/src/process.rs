//! The process of a simulated machine: what the operating system keeps apart for each program.

/// The process that a simulated machine runs. Its environment and its current directory begin as those of the program,
/// and its changes affect no other process.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Process {
    /// The name of the machine.
    pub host_name: String,
    /// The variables that it has in addition to those of the program.
    pub variables: Vec<(String, String)>,
    /// Called with the status when its code calls `exit`. The calling thread then unwinds, as in a panic.
    pub on_exit: fn(i32),
    /// Called with a description when its code makes a call that is not simulated. That call fails.
    pub on_refusal: fn(&str),
}

impl Process {
    /// A process without variables of its own. The functions are called from within C functions, and must not panic.
    pub fn new(host_name: String, on_exit: fn(i32), on_refusal: fn(&str)) -> Process {
        Process { host_name, variables: Vec::new(), on_exit, on_refusal }
    }
}
