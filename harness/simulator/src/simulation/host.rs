//! Types that the simulation, the nemesis and the runner share: hosts, delivery of messages, and exits of processes.
//!
//! | module | content |
//! | --- | --- |
//! | `host_context` | runs a future as part of a host: attributes its events and panics, and suspends it |
//! | `current` | the host, operation and time of the code that runs on this thread |
//! | `machine` | answers the system calls for clocks, randomness and threads |
//! | `process` | the variables of a process, its calls of `exit`, and calls that are not simulated |
//! | `second_process` | a copy of a machine, which runs under the same name |
//! | `shared` | facts about a run for the threads that nodes start |
//! | `real_resources` | the real files that a run writes outside its hosts |
//! | `time` | the time since the start of the simulation |

pub mod current;
pub mod host_context;
pub mod machine;
pub mod process;
pub mod real_resources;
pub(crate) mod second_process;
pub(crate) mod shared;
pub mod time;

pub use shakedown_record::fault_description::HALVES;

/// The index of a host. Nodes come first, in the order of the plan, followed by the hosts of the clients.
pub type Host = usize;

/// The largest number of nodes in a plan.
pub const MAX_NODES: usize = 500;
/// The largest number of regions.
pub(crate) const MAX_REGIONS: usize = 12;

/// A process of a host. A node can have a second one that sends and receives under the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instance {
    pub host: Host,
    pub is_second: bool,
}

impl Instance {
    /// The first process of a host. Most hosts have no other.
    pub fn first(host: Host) -> Instance {
        Instance { host, is_second: false }
    }
}

/// The name that stands for all clients in a plan.
pub const CLIENTS: &str = "clients";

/// Stands for code that runs outside any host.
pub const NOBODY: Host = usize::MAX;

/// The delivery of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// Delayed by this time, in milliseconds. 0 is on time.
    Late(u64),
    /// Lost because of the fault with this number.
    Lost(u32),
}

/// Additional effects of faults on a datagram.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Extra {
    /// The additional delay, in milliseconds.
    pub late_by: u64,
    /// The delays of additional copies, in milliseconds after the time at which the datagram would arrive.
    pub copies_after: Vec<u64>,
    /// A random number that selects a bit to flip.
    pub altered_by: Option<u64>,
    /// Present if the datagram or a copy waits for [`LinkRules::take_released`].
    pub held: Option<Ticket>,
}

/// Identifies a datagram that waits for an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// The number of earlier tickets.
    pub number: usize,
    pub is_copy: bool,
}

/// The active faults, as the network consults them.
pub trait LinkRules {
    /// Decides the delivery of a message. Chance depends only on the active faults and the number of the message, so
    /// that no message affects another.
    fn delivery(&mut self, from: Host, to: Host, number: u64, datagram: Option<&[u8]>) -> Delivery;

    /// Returns the additional effects on a datagram that is not lost.
    fn extra(&mut self, from: Host, to: Host, number: u64, datagram: &[u8]) -> Extra;

    /// The held datagrams that are now on their way, each with its delay in milliseconds. A copy may come several times.
    fn take_released(&mut self) -> Vec<(Ticket, u64)>;

    /// True if streams between these hosts are held back.
    fn holds(&mut self, from: Host, to: Host) -> bool;

    /// True if a `stall` keeps a TCP segment from arriving, until it is sent again.
    fn stalls(&mut self, from: Host, to: Host) -> bool;

    /// True if datagrams of one process reach the other. This matters only for hosts with two processes.
    fn are_linked(&mut self, from: Instance, to: Instance) -> bool;

    fn is_down(&self, host: Host) -> bool;
}

/// The exit of a process that no fault stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessExit {
    /// In simulated nanoseconds.
    pub time: u64,
    pub host: Host,
    pub how: Exit,
    /// The message of the panic or error, with its location.
    pub message: String,
    /// The file and line of a panic.
    pub place: Option<String>,
}

impl ProcessExit {
    /// The part that stays the same in smaller plans: the place, or else the message without its numbers, which may be
    /// node numbers or values.
    pub fn reason(&self) -> String {
        self.place.clone().unwrap_or_else(|| without_numbers(&self.message))
    }
}

pub(crate) fn without_numbers(message: &str) -> String {
    message.replace(|c: char| c.is_ascii_digit(), "")
}

/// The message of the errors that the blocking tasks of a killed process get.
pub(crate) const KILLED: &str = "the process was killed";

/// The way in which a process exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Panic,
    /// Its future completed with an error, or it called `exit` with a status that means one.
    Failure,
    /// Its future completed without an error, or it called `exit` with a status that means none.
    Success,
}

impl Exit {
    /// The name in findings.
    pub fn name(self) -> &'static str {
        match self {
            Exit::Panic => "panic",
            // A service must not end unasked, however it does.
            Exit::Failure | Exit::Success => "failure",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exit_for_another_reason_is_another_failure() {
        let reason = |message: &str, place: Option<&str>| {
            let (message, place) = (message.to_owned(), place.map(str::to_owned));
            ProcessExit { time: 0, host: 0, how: Exit::Failure, message, place }.reason()
        };
        assert_eq!(reason("no entry 12", None), reason("no entry 7", None));
        assert_ne!(reason("no entry 12", None), reason("a cluster needs two nodes", None));
        assert_eq!(reason("left 1", Some("log.rs:7")), reason("left x", Some("log.rs:7")));
        assert_ne!(reason("left 1", Some("log.rs:7")), reason("left 1", Some("log.rs:9")));
    }
}
