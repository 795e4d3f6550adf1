//! The simulated cache answers as Redis does, or refuses the command.

use shakedown::prelude::*;
use shakedown::stand_ins::{Cache, StandIn};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::starter::{completing, report};

/// Sends a command, and returns the reply on one line.
async fn send(stream: &mut TcpStream, command: &str) -> Result<String, Failure> {
    let words: Vec<String> = command.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    stream.write_all(format!("*{}\r\n{}", words.len(), words.concat()).as_bytes()).await?;

    let mut reader = BufReader::new(stream);
    let mut reply = String::new();
    let mut lines_left = 1;
    while lines_left > 0 {
        let start = reply.len();
        reader.read_line(&mut reply).await?;
        lines_left -= 1;
        lines_left += match reply[start..].trim_end().split_at_checked(1) {
            Some((_, "-1")) => 0,
            Some(("$", _)) => 1,
            Some(("*", count)) => count.parse()?,
            _ => 0,
        };
    }
    Ok(reply.replace("\r\n", " "))
}

/// Executes lines of the form `COMMAND => START OF THE REPLY`.
async fn play(host: &str, script: &str) -> Result<(), Failure> {
    let mut stream = TcpStream::connect((host, 6379)).await?;
    for (command, expected) in script.lines().map(|line| line.trim().split_once(" => ").unwrap()) {
        let reply = send(&mut stream, command).await?;
        assert!(reply.starts_with(expected), "{command} => {reply}, expected: {expected}");
    }
    Ok(())
}

fn check(script: &'static str) {
    completing(move |_| play("cache", script)).with(Cache::named("cache")).run();
}

#[test]
fn arguments_are_validated() {
    check(
        "PSETEX k 0 v => -ERR invalid expire time in 'psetex' command
         SET k v XX NX => -ERR syntax error
         SET k v EX 5 KEEPTTL => -ERR syntax error
         SET k 07 PX 4400 => +OK
         TTL k => :4
         INCR k => -ERR value is not an integer
         PEXPIRE k -5 => :1
         SETNX k v => :1
         UNLINK k k => :1
         MGET => -ERR wrong number of arguments for 'mget' command
         FLUSHDB NOW => -ERR syntax error
         SUBSCRIBE c => *3
         GET k => -ERR Can't execute 'get'
         PING => *2 $4 pong $0",
    );
}

#[test]
fn each_database_has_its_own_keys() {
    check(
        "INCR k => :1
         WATCH k => +OK
         SELECT 3 => +OK
         INCR k => :1
         FLUSHDB => +OK
         MULTI => +OK
         SELECT 0 => +QUEUED
         INCR k => +QUEUED
         EXEC => *2 +OK :2
         SELECT 16 => -ERR DB index is out of range
         SELECT 3 => +OK
         FLUSHALL => +OK
         SELECT 0 => +OK
         DBSIZE => :0",
    );
}

#[test]
fn a_malformed_command_aborts_its_transaction() {
    check(
        "MULTI => +OK
         INCR k => +QUEUED
         INCRBY k => -ERR wrong number
         EXEC => -EXECABORT
         MULTI => +OK
         MULTI => -ERR MULTI calls can not be nested
         WATCH k => -ERR WATCH inside MULTI is not allowed
         INCR k => +QUEUED
         EXEC => *1 :1",
    );
}

#[test]
fn a_refusal_names_the_real_server() {
    for script in ["CLIENT PAUSE 10 => -ERR", "SET k v IFEQ w => -ERR", "EXPIRE k 1 NX => -ERR", "HLEN k => -ERR"] {
        let report = report(completing(move |_| play("cache", script)).with(Cache::named("cache")).check());
        assert!(report.contains("`Redis::named(…)` with the feature `redis`"), "{report}");
    }
}

#[test]
fn a_torn_log_loses_a_whole_transaction() {
    let before = "SELECT 2 => +OK
         MSET a 1 b 1 => +OK
         MULTI => +OK
         INCR a => +QUEUED
         INCR b => +QUEUED
         EXEC => *2";
    let after = "SELECT 2 => +OK
         MGET a b => *2 $1 1 $1 1";
    let test = completing(move |node| async move {
        for script in [before, after] {
            tokio::select! {
                biased;
                served = Cache::named("cache").durable().node(node.clone()) => served?,
                played = play("127.0.0.1", script) => played?,
            }
            let log = shakedown::fs::read("appendonly").await?;
            shakedown::fs::write("appendonly", &log[..log.len() - 3]).await?;
        }
        Ok(())
    });
    test.run();
}

#[test]
fn an_unknown_command_fails_the_test_unless_it_is_a_probe_or_allowed() {
    let sends = |command: &'static str| {
        let test = completing(move |_| async move {
            let reply = send(&mut TcpStream::connect("cache:6379").await?, command).await?;
            assert!(reply.starts_with('-'), "{reply}");
            Ok(())
        });
        test.with(Cache::named("cache"))
    };

    sends("HELLO").run();
    sends("LPUSH").allow("LPUSH").run();
    let report = report(sends("LPUSH").allow("RPUSH").check());
    assert!(report.contains("the simulated cache does not know LPUSH") && report.contains(".allow("), "{report}");
}
