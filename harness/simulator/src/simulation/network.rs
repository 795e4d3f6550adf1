//! The network between the hosts. Every message passes through the `fabric`, whichever socket has sent it.
//!
//! | module | content |
//! | --- | --- |
//! | `fabric` | numbers each message, and decides its delivery from seed, sender, receiver, number and faults |
//! | `kernel` | the TCP and UDP of the harsh simulation, which behave as those of Linux |
//! | `streams` | the TCP of the mild simulation: turmoil's, with connections that can be reset |
//! | `sockets` | answers the system calls for those streams and `epoll`, so that tokio's reactor runs unchanged |
//! | `net` | the public types of those streams |
//! | `mailboxes` | datagrams between sender and receiver |
//! | `udp` | the turmoil sockets that carry those datagrams, with `--network turmoil` |
//! | `boundaries` | the calls of a node at which a fault can begin |

pub mod boundaries;
pub mod fabric;
pub(crate) mod kernel;
pub(crate) mod mailboxes;
pub mod net;
pub(crate) mod sockets;
pub(crate) mod streams;
pub(crate) mod udp;
