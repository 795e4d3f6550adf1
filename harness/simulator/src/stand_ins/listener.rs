//! The TCP listener of a stand-in, which has to work in both simulations and on every platform.

use std::io;
use std::net::Ipv4Addr;

use tokio::io::{AsyncRead, AsyncWrite};

use crate::simulation::network::{kernel, streams};

pub trait Stream: AsyncRead + AsyncWrite + Unpin {
    fn into_halves(self: Box<Self>) -> (Box<dyn AsyncRead + Unpin>, Box<dyn AsyncWrite + Unpin>);
}

impl Stream for tokio::net::TcpStream {
    fn into_halves(self: Box<Self>) -> (Box<dyn AsyncRead + Unpin>, Box<dyn AsyncWrite + Unpin>) {
        let (reader, writer) = self.into_split();
        (Box::new(reader), Box::new(writer))
    }
}

impl Stream for streams::TcpStream {
    fn into_halves(self: Box<Self>) -> (Box<dyn AsyncRead + Unpin>, Box<dyn AsyncWrite + Unpin>) {
        let (reader, writer) = self.into_split();
        (Box::new(reader), Box::new(writer))
    }
}

pub enum Listener {
    Harsh(tokio::net::TcpListener),
    Mild(streams::TcpListener),
}

impl Listener {
    pub async fn bind(port: u16) -> io::Result<Listener> {
        let address = (Ipv4Addr::UNSPECIFIED, port);
        match kernel::with(|_| ()) {
            Some(()) => tokio::net::TcpListener::bind(address).await.map(Listener::Harsh),
            None => streams::TcpListener::bind(address).await.map(Listener::Mild),
        }
    }

    pub async fn accept(&self) -> io::Result<Box<dyn Stream>> {
        Ok(match self {
            Listener::Harsh(listener) => Box::new(listener.accept().await?.0),
            Listener::Mild(listener) => Box::new(listener.accept().await?.0),
        })
    }
}
