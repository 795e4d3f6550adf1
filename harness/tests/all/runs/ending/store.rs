//! A store for every workload, with one flaw at a time. Clients reach its data directly, so nothing but the flaw can go
//! wrong.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use shakedown::prelude::*;
use shakedown_workloads::Workload;
use shakedown_workloads::txn::Found;

pub type Data = BTreeMap<u32, Found>;

/// An operation that the store can execute.
pub trait Applied<R> {
    fn apply(&self, data: &mut Data) -> Outcome<R>;
}

/// Each flaw but `NeverReplicates` begins with a restart of n1.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Flaw {
    None,
    ForgetsEverything,
    ForgetsLastWrite,
    DropsOldestKey,
    /// n3 has data of its own.
    NeverReplicates,
    /// n3 gets no more writes of the others.
    StopsReplicating,
    /// n3 answers from an empty copy for this time.
    Lags(Duration),
    /// n3 accepts writes, and refuses reads.
    RefusesReads,
}

pub struct Store(Arc<Mutex<State>>);

struct State {
    flaw: Flaw,
    data: Data,
    before_last_write: Data,
    /// The keys in the order of their last change.
    ages: Vec<u32>,
    /// The data of n3, while it differs from that of the others.
    apart: Option<Data>,
    has_restarted: bool,
}

impl Store {
    pub fn with(flaw: Flaw) -> Store {
        Store(Arc::new(Mutex::new(State {
            flaw,
            data: Data::new(),
            before_last_write: Data::new(),
            ages: Vec::new(),
            apart: (flaw == Flaw::NeverReplicates).then(Data::new),
            has_restarted: false,
        })))
    }
}

impl State {
    fn restart(&mut self) -> Flaw {
        self.has_restarted = true;
        match self.flaw {
            Flaw::ForgetsEverything => self.data.clear(),
            Flaw::ForgetsLastWrite => self.data = self.before_last_write.clone(),
            Flaw::DropsOldestKey => _ = self.data.remove(&self.ages[0]),
            Flaw::StopsReplicating => self.apart = Some(self.data.clone()),
            Flaw::Lags(_) => self.apart = Some(Data::new()),
            Flaw::None | Flaw::NeverReplicates | Flaw::RefusesReads => {}
        }
        self.flaw
    }

    fn execute<R>(&mut self, is_at_n3: bool, operation: &dyn Applied<R>) -> Outcome<R> {
        if is_at_n3 && let Some(apart) = &mut self.apart {
            return operation.apply(apart);
        }

        let before = self.data.clone();
        let outcome = operation.apply(&mut self.data);
        // A client can't tell these values from a missing key.
        self.data.retain(|_, value| ![Found::Nothing, Found::List(Vec::new())].contains(value));
        if self.data == before {
            let refuses = is_at_n3 && self.has_restarted && self.flaw == Flaw::RefusesReads;
            return if refuses { Outcome::Fail("still loading".to_owned()) } else { outcome };
        }

        self.ages.retain(|key| self.data.get(key) == before.get(key));
        self.ages.extend(self.data.keys().filter(|key| self.data.get(key) != before.get(key)));
        self.before_last_write = before;
        outcome
    }
}

impl System for Store {
    type Client = Caller;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let state = Arc::clone(&self.0);
        async move {
            let flaw = if node.start > 1 { state.lock().expect("nothing panics").restart() } else { Flaw::None };
            if let Flaw::Lags(time) = flaw {
                tokio::time::sleep(time).await;
                state.lock().expect("nothing panics").apart = None;
            }
            std::future::pending().await
        }
    }

    fn client(&self, client: Client) -> Caller {
        Caller { state: Arc::clone(&self.0), is_at_n3: &**client.home() == "n3" }
    }
}

/// Like most clients of users, it knows only its home.
pub struct Caller {
    state: Arc<Mutex<State>>,
    is_at_n3: bool,
}

impl<W: Workload<Operation: Applied<W::Value>>> Invoke<W> for Caller {
    async fn invoke(&mut self, operation: &W::Operation) -> Outcome<W::Value> {
        tokio::time::sleep(Duration::from_millis(1)).await;
        self.state.lock().expect("nothing panics").execute(self.is_at_n3, operation)
    }
}
