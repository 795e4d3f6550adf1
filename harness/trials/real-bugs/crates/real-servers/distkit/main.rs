//! distkit 0.7.1, whose `RwLock` consists of Redis scripts. Promise: "Many readers may hold the lock at once; a writer
//! holds it alone". The requests of a node share the `Arc` that `RwLock::new` returns, as they would share tokio's lock.
//!
//! The rule compares different nodes only, because a test of the crate shows that one owner may write twice. The
//! documentation warns that a lease can expire, so clocks are right, and a guard counts only early in its lease.
//!
//! Options: `separate` creates an `RwLock` for each request.
use std::mem::ManuallyDrop;

use distkit::lock::{LockGuardState, LockOptions, RwLock};
use distkit::{DistkitError, DistkitRedisKey};
use parts::STORE;
use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
use shakedown::stand_ins::Redis;
use tokio::time::{Instant, sleep};

const LEASE: Duration = Duration::from_secs(2);
const WORK: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Access {
    Read,
    Write,
}

struct Locks {
    separate: bool,
}

impl System for Locks {
    type Client = User;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(self.separate)
    }

    fn client(&self, client: Client) -> User {
        User(client)
    }
}

async fn serve(separate: bool) -> Result<(), Failure> {
    let connection = redis::Client::open("redis://cache")?.get_connection_manager().await?;
    let key = DistkitRedisKey::try_from("config".to_owned())?;
    let new_lock = move || RwLock::new(LockOptions::builder(key.clone(), connection.clone()).ttl(LEASE).build());
    let shared = new_lock();
    let handler = move |access| {
        let lock = if separate { new_lock() } else { shared.clone() };
        async move { Ok(work(&lock, access).await.is_ok()) }
    };
    Ok(parts::serve(STORE, handler).await?)
}

async fn work(lock: &RwLock, access: Access) -> Result<LockGuardState, DistkitError> {
    let asked = Instant::now();
    let hold = |state, writes: u64| {
        if matches!(state, LockGuardState::Acquired) && asked.elapsed() < LEASE / 2 {
            shakedown::tracing::info!(event = "locked", writes);
        }
        sleep(WORK)
    };
    // A killed process does not release its locks.
    match access {
        Access::Read => {
            let guard = ManuallyDrop::new(lock.try_read().await?);
            hold(guard.get_state(), 0).await;
            ManuallyDrop::into_inner(guard).release().await
        }
        Access::Write => {
            let guard = ManuallyDrop::new(lock.try_write().await?);
            hold(guard.get_state(), 1).await;
            ManuallyDrop::into_inner(guard).release().await
        }
    }
}

struct User(Client);

impl Invoke<Operations<Access, bool>> for User {
    async fn invoke(&mut self, access: &Access) -> Outcome<bool> {
        sleep(Duration::from_millis(50)).await;
        let answer = parts::call((self.0.home(), STORE), access, Duration::from_millis(900)).await;
        answer.map_or_else(|error| Outcome::Info(error.to_string()), Outcome::Ok)
    }
}

struct Holder {
    node: String,
    writes: bool,
    until: Duration,
}

fn main() {
    let separate = std::env::args().any(|argument| argument == "separate");
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(20);
    shakedown::test(Locks { separate })
        .with(Redis::named("cache").durable())
        .nodes(2)
        .restarts(true)
        .workload(Operations::<_, bool>::new(|draw| if draw.chance(0.6) { Access::Read } else { Access::Write }))
        .on_event("a writer holds the lock alone", "locked", |holders: &mut Vec<Holder>, event| {
            let (node, now) = (event.node().to_owned(), Duration::from_nanos(event.at()));
            let writes = event.number("writes") == Some(1);
            holders.retain(|holder| now < holder.until);
            if let Some(other) = holders.iter().find(|other| other.node != node && (writes || other.writes)) {
                let [new, old] = [writes, other.writes].map(|writes| if writes { "write" } else { "read" });
                return Err(format!("{node} got a {new} guard while {} held a {old} guard", other.node));
            }
            holders.push(Holder { node, writes, until: now + WORK });
            Ok(())
        })
        .faults(&["partition", "reset", "kill"])
        .seeds(0..seeds)
        .run();
}
