//! A machine on which the run starts programs, in real or in simulated time.

use std::io;
use std::rc::Rc;

use shakedown_system::Local;
use tokio::io::AsyncWrite;

use super::keeper::protocol::{Answer, Order, Program, Reply};
use super::output::Lines;

pub trait Host {
    /// Sends an order at once. The future only waits for the answer.
    fn query(&self, order: &Order) -> Local<'static, Answer>;

    /// Starts a program.
    fn run(self: Rc<Self>, program: &Program) -> io::Result<Running>;

    /// A system call that the simulation has refused, and whose failure may have ended a program.
    fn refused_call(&self) -> Option<&'static str> {
        None
    }

    /// Like [`Host::query`], for an order that returns no text.
    fn ask(&self, order: &Order) -> Local<'static, Reply> {
        let answer = self.query(order);
        Box::pin(async { answer.await.map(drop) })
    }

    /// Sends an order whose reply does not matter.
    fn tell(&self, order: &Order) {
        drop(self.query(order));
    }
}

pub type Input = Box<dyn AsyncWrite + Unpin>;

/// A started program. Dropping `ended` kills it.
pub struct Running {
    pub input: Input,
    pub output: Lines,
    pub errors: Lines,
    pub ended: Local<'static, Reply>,
}
