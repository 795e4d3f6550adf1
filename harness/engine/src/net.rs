//! Simulated TCP and UDP. Use these in place of `tokio::net` on platforms where that is not simulated.

#[doc(inline)]
pub use crate::simulation::streams::{OwnedReadHalf, OwnedWriteHalf, TcpListener, TcpStream};
pub use turmoil::net::{UdpSocket, lookup_host};
