//! What the tests of fixed bugs share: a client, and their command line. They leave all settings at their defaults.
use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use shakedown::prelude::*;

use crate::{STORE, call};

/// A client that sends each operation to [`STORE`] of its home node, and waits for a second.
pub struct HomeClient(pub Client);

impl<Q, A> Invoke<Operations<Q, A>> for HomeClient
where
    Q: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static,
    A: Debug + DeserializeOwned + Send + Sync + 'static,
{
    async fn invoke(&mut self, request: &Q) -> Outcome<A> {
        let answer = call((self.0.home(), STORE), request, Duration::from_secs(1)).await;
        answer.map_or_else(|error| Outcome::Info(error.to_string()), Outcome::Ok)
    }
}

/// Selects the mild simulation if the program has the argument `mild`.
pub fn with_arguments<S: System, W>(test: Test<S, W>) -> Test<S, W> {
    if std::env::args().any(|argument| argument == "mild") { test.mild() } else { test }
}

/// The node after this one, in a ring.
pub fn neighbour(node: &Node) -> std::sync::Arc<str> {
    node.cluster[(node.number() + 1) % node.cluster.len()].clone()
}
