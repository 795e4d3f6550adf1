//! rslock 0.10.0 without Shakedown: one of three servers accepts connections and does not answer. A lock of one second, as in
//! the README, can't be taken, although the other two answer at once.
use std::time::{Duration, Instant};

use rslock::LockManager;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// A Redis server that agrees to everything, or does not answer.
async fn redis(answers: bool) -> std::io::Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let uri = format!("redis://{}", listener.local_addr()?);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut received = [0; 4096];
                while let Ok(length @ 1..) = stream.read(&mut received).await {
                    // One answer for each command. A command begins with the number of its words.
                    let commands = received[..length].iter().filter(|byte| **byte == b'*').count();
                    if answers && stream.write_all("+OK\r\n".repeat(commands).as_bytes()).await.is_err() {
                        return;
                    }
                }
            });
        }
    });
    Ok(uri)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let mut fails = false;
    for hangs in [false, true] {
        let manager = LockManager::new(vec![redis(true).await?, redis(true).await?, redis(!hangs).await?]);
        let begun = Instant::now();
        let lock = manager.lock("my_mutex", Duration::from_millis(1000)).await;
        fails |= hangs && lock.is_err();
        let result = lock.map(|lock| format!("locked for {} ms", lock.validity_time));
        println!("with {} of 3 servers: {result:?} after {:.1?}", 3 - u8::from(hangs), begun.elapsed());
    }
    std::process::exit(i32::from(fails));
}
