//! bb8 0.9.1 without Shakedown: a request that waits for a connection is forgotten when the attempt to connect is given up.
//! The database is back 100 ms later, and the request waits until its time is over.
use std::time::Duration;

use bb8::{ManageConnection, Pool};
use tokio::time::{Instant, sleep};

/// A database that is down until this time.
struct Database(Instant);

impl ManageConnection for Database {
    type Connection = ();
    type Error = &'static str;

    async fn connect(&self) -> Result<(), &'static str> {
        if Instant::now() < self.0 { Err("the database is down") } else { Ok(()) }
    }

    async fn is_valid(&self, (): &mut ()) -> Result<(), &'static str> {
        Ok(())
    }

    fn has_broken(&self, (): &mut ()) -> bool {
        false
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let begun = Instant::now();
    // The pool tries to connect after 0, 0.4, 0.9 and 1.4 s. Then the timeout is over, and it gives up.
    let back = begun + Duration::from_millis(1_500);
    let pool = Pool::builder().max_size(1).connection_timeout(Duration::from_secs(1)).build_unchecked(Database(back));
    let first = pool.clone();
    tokio::spawn(async move { first.get().await.map(drop) });
    sleep(Duration::from_millis(1_100)).await;
    let second = pool.get().await.map(drop);
    let waited = Instant::now() - back;
    println!("a request from 1.1 s on: {second:?}, {waited:.1?} after the database was back");
    println!("the next one, at once: {:?}", pool.get().await.map(drop));
    std::process::exit(i32::from(second.is_err()));
}
