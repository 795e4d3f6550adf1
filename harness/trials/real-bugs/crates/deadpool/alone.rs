//! deadpool 0.13.1 without Shakedown: a pool that is made smaller before it is full still creates as many objects as before.
use std::time::Duration;

use deadpool::managed::{Manager, Metrics, Pool, RecycleResult, Timeouts};

struct Units;

impl Manager for Units {
    type Type = ();
    type Error = ();

    async fn create(&self) -> Result<(), ()> {
        Ok(())
    }

    async fn recycle(&self, _: &mut (), _: &Metrics) -> RecycleResult<()> {
        Ok(())
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let pool: Pool<Units> = Pool::builder(Units).max_size(8).build().expect("it needs no runtime");
    pool.resize(2);
    let at_once = Timeouts { wait: Some(Duration::ZERO), ..Timeouts::default() };
    let mut objects = Vec::new();
    while let Ok(object) = pool.timeout_get(&at_once).await {
        objects.push(object);
    }
    let status = pool.status();
    println!("{} objects in use at once, and max_size is {}: {status:?}", objects.len(), status.max_size);
    std::process::exit(i32::from(objects.len() > status.max_size));
}
