//! The network side of a client: sends a request to a node and waits for the response.
//!
//! The client decides which node to ask, and what to do without a response. Most clients do so in a pure state machine.

use std::sync::Arc;
use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};

use crate::system::{Address, Client, Socket};

use crate::runtime::packet;

/// A client's socket, opened for the first request.
pub(crate) struct Asker {
    context: Client,
    port: u16,
    socket: Option<Socket>,
}

impl Asker {
    /// Creates the network side of a client whose nodes listen on this port.
    pub(crate) fn new(context: &Client, port: u16) -> Asker {
        Asker { context: context.clone(), port, socket: None }
    }

    /// Sends a packet to a node, given by its index. Passes each packet that arrives to `accept`, also late responses
    /// to earlier requests, and returns the first result. Returns `None` after `patience`.
    pub(crate) async fn ask<P: Serialize + DeserializeOwned, T>(
        &mut self,
        node: usize,
        question: &P,
        patience: Duration,
        accept: impl FnMut(P) -> Option<T>,
    ) -> Option<T> {
        self.ask_all(&[(node, question)], patience, accept).await
    }

    /// Drops all packets that have arrived and were not read.
    pub(crate) fn discard_received(&mut self) {
        while self.socket.as_ref().and_then(Socket::try_receive).is_some() {}
    }

    /// Sends packets to several nodes, and waits as [`Asker::ask`] does.
    pub(crate) async fn ask_all<P: Serialize + DeserializeOwned, T>(
        &mut self,
        questions: &[(usize, &P)],
        patience: Duration,
        mut accept: impl FnMut(P) -> Option<T>,
    ) -> Option<T> {
        self.ask_nodes(questions, patience, |_, packet| accept(packet)).await
    }

    /// Like [`Asker::ask_all`], but also passes the index of each sender to `accept`.
    pub(crate) async fn ask_nodes<P: Serialize + DeserializeOwned, T>(
        &mut self,
        questions: &[(usize, &P)],
        patience: Duration,
        mut accept: impl FnMut(usize, P) -> Option<T>,
    ) -> Option<T> {
        let clock = &self.context.clock;
        if self.socket.is_none() {
            self.socket = self.context.bind(0).ok();
        }
        let Some(socket) = &self.socket else {
            clock.sleep(patience).await;
            return None;
        };
        for (node, question) in questions {
            let host = Arc::clone(&self.context.cluster[*node]);
            packet::send(socket, &Address { host, port: self.port }, question);
        }
        let answered = async {
            loop {
                let (from, bytes) = socket.receive().await;
                let sender = self.context.cluster.iter().position(|node| *node == from.host);
                if let Some(result) =
                    sender.zip(packet::decode(&bytes)).and_then(|(sender, packet)| accept(sender, packet))
                {
                    return result;
                }
            }
        };
        tokio::select! {
            biased;
            result = answered => Some(result),
            () = clock.sleep(patience) => None,
        }
    }
}
