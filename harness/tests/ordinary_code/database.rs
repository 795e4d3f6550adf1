//! Sessions of the simulated database see what those of PostgreSQL see.
//!
//! With `--include-ignored`, the same statements also run on the installed PostgreSQL.

use std::fmt::Write;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use shakedown::kv::Operation;
use shakedown::prelude::*;
use shakedown::stand_ins::{Database, StandIn};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio_postgres::types::Type;
use tokio_postgres::{Error, NoTls, SimpleQueryMessage};

/// How long a statement may take before it counts as waiting for another session.
const PATIENCE: Duration = Duration::from_millis(150);

/// The answer to a statement: its rows, or the code of the error.
fn told(answer: Result<Vec<SimpleQueryMessage>, Error>) -> String {
    let messages = match answer {
        Ok(messages) => messages,
        Err(error) => return error.code().map_or_else(|| error.to_string(), |code| code.code().to_owned()),
    };
    let row = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => {
            Some((0..row.len()).map(|at| row.get(at).unwrap_or("null")).collect::<Vec<_>>().join(" "))
        }
        _ => None,
    };
    let rows: Vec<String> = messages.iter().filter_map(row).collect();
    let count = messages.iter().find_map(|message| match message {
        SimpleQueryMessage::CommandComplete(count) => Some(count),
        _ => None,
    });
    match &rows[..] {
        [] => count.unwrap_or(&0).to_string(),
        [row] if row.is_empty() => "done".to_owned(),
        _ => rows.join(", "),
    }
}

/// Executes lines of the form `SESSION STATEMENT => ANSWER`, and returns them with the answers that were given.
pub async fn play(server: &str, script: &str) -> Result<String, Failure> {
    let (mut sessions, mut played) =
        (Vec::<(UnboundedSender<String>, Arc<Mutex<Option<String>>>)>::new(), String::new());
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let statement = line.split(" => ").next().unwrap_or_default();
        let (session, text) = statement.split_once(' ').ok_or("expected SESSION STATEMENT")?;
        let nth: usize = session.parse()?;
        while sessions.len() < nth {
            let (client, connection) = tokio_postgres::connect(server, NoTls).await?;
            tokio::spawn(connection);
            let (asked, mut asks) = unbounded_channel::<String>();
            let answer = Arc::new(Mutex::new(None));
            let to = Arc::clone(&answer);
            tokio::spawn(async move {
                while let Some(text) = asks.recv().await {
                    let answered = told(client.simple_query(&text).await);
                    *to.lock().unwrap() = Some(answered);
                }
            });
            sessions.push((asked, answer));
        }
        let (asked, answer) = &sessions[nth - 1];
        // `...` asks for the answer to the statement before.
        if text != "..." {
            asked.send(text.to_owned())?;
        }
        tokio::time::sleep(PATIENCE).await;
        let answer = answer.lock().unwrap().take().unwrap_or_else(|| "waits".to_owned());
        writeln!(played, "{statement} => {answer}")?;
    }
    Ok(played)
}

/// Its node executes a script and reports the result.
#[derive(Clone)]
struct Player(&'static str);

impl System for Player {
    type Client = Nobody;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let script = self.0;
        async move {
            let played = play("host=db user=me", script).await?;
            tracing::info!(event = "played", played);
            std::future::pending().await
        }
    }

    fn client(&self, _: Client) -> Nobody {
        Nobody
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(AsWritten { script: self.0, is_played: false })]
    }
}

struct Nobody;

impl Invoke<Kv> for Nobody {
    async fn invoke(&mut self, _: &Operation) -> Outcome<Option<i64>> {
        tokio::time::sleep(Duration::from_millis(300)).await;
        Outcome::Ok(None)
    }
}

/// The answers are those of the script.
struct AsWritten {
    script: &'static str,
    is_played: bool,
}

impl Invariant for AsWritten {
    fn name(&self) -> &'static str {
        "as-written"
    }

    fn observe(&mut self, said: &dyn Observation) -> Result<(), Violation> {
        let Some(played) = said.text("played").filter(|_| said.event() == "played") else { return Ok(()) };
        self.is_played = true;
        let differs = |(played, line): (&str, &str)| (played != line).then(|| format!("{played}, expected: {line}"));
        let lines = self.script.lines().map(str::trim).filter(|line| !line.is_empty());
        match played.lines().zip(lines).find_map(differs) {
            Some(problem) => Err(Violation(problem)),
            None => Ok(()),
        }
    }

    fn finish(&mut self) -> Result<(), Violation> {
        if self.is_played { Ok(()) } else { Err(Violation("the script did not end".to_owned())) }
    }
}

pub fn check(server: impl StandIn, script: &'static str) {
    let out = tempfile::tempdir().unwrap();
    let test = shakedown::test(Player(script)).nodes(1).with(server).workload(Kv::default());
    let test = test.seeds(0..1).time(Duration::from_secs(8)).faults(&[]).allow("was refused");
    test.out(out.path()).check().unwrap_or_else(|failure| panic!("{failure}"));
}

/// Defines two tests of a script: on the imitation, and on the server that it imitates.
macro_rules! on_both_servers {
    ($name:ident, $script:literal) => {
        mod $name {
            #[test]
            fn imitated() {
                $crate::database::check(shakedown::stand_ins::Database::named("db"), $script);
            }

            #[cfg(feature = "postgres")]
            #[test]
            #[ignore = "needs PostgreSQL"]
            fn needs_postgres() {
                $crate::database::check(shakedown::stand_ins::Postgres::named("db"), $script);
            }
        }
    };
}
pub(crate) use on_both_servers;

/// Parameters and results in the binary format, as typed clients send them.
async fn use_types(server: &str) -> Result<(), Failure> {
    let (client, connection) = tokio_postgres::connect(server, NoTls).await?;
    tokio::spawn(connection);
    client.batch_execute("drop table if exists things").await?;
    client
        .batch_execute(
            "create table things (id bigint primary key, name varchar(20), weight real, data bytea, small smallint, at timestamptz, is_new bool)",
        )
        .await?;
    let now = std::time::SystemTime::UNIX_EPOCH + Duration::from_secs(1_767_225_600);
    let insert = client.prepare("insert into things values ($1, $2, $3, $4, $5, $6, $7) returning id + $8").await?;
    let row = client.query_one(&insert, &[&5i64, &"ü", &0.5f32, &&b"\0x"[..], &-3i16, &now, &true, &2i64]).await?;
    assert_eq!(row.get::<_, i64>(0), 7);
    let found = client
        .query_one(
            "select name, weight, data, small, at + $2::float8 * interval '1 second', is_new from things where id = $1",
            &[&5i64, &1.5f64],
        )
        .await?;
    assert_eq!((found.get(0), found.get(1), found.get(3), found.get(5)), ("ü", 0.5f32, -3i16, true));
    assert_eq!((found.get::<_, &[u8]>(2), found.get(4)), (&b"\0x"[..], now + Duration::from_millis(1_500)));
    let none = client.query_opt("select id from things where name = $1 limit $2", &[&"x", &1i64]).await?;
    assert!(none.is_none());
    let error = client.execute("update things set small = $1", &[&"no number"]).await.err();
    assert!(error.is_some_and(|error| error.to_string().contains("serializ")), "the parameter is a smallint");
    let some = client.query_one("select count(*) from things where id = any($1)", &[&vec![4i64, 5]]).await?;
    assert_eq!(some.get::<_, i64>(0), 1);
    // sqlx chooses the types of parameters itself.
    let typed = client.prepare_typed("select name from things where id = $1", &[Type::INT4]).await?;
    assert_eq!(client.query_one(&typed, &[&5i32]).await?.get::<_, &str>(0), "ü");
    // A prepared statement follows its table.
    let all = client.prepare("select id from things").await?;
    client.batch_execute("drop table things; create table things (name text, id bigint)").await?;
    client.batch_execute("insert into things values ('x', 8)").await?;
    assert_eq!(client.query_one(&all, &[]).await?.get::<_, i64>(0), 8);
    client.batch_execute("drop table things").await?;
    Ok(())
}

async fn use_types_once() -> Result<(), Failure> {
    use_types("host=db user=me").await?;
    tracing::info!(event = "played", played = "");
    std::future::pending().await
}

/// Its node uses each type once.
#[derive(Clone)]
struct Typed;

impl System for Typed {
    type Client = Nobody;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        use_types_once()
    }

    fn client(&self, _: Client) -> Nobody {
        Nobody
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(AsWritten { script: "", is_played: false })]
    }
}

fn check_types(server: impl StandIn) {
    let out = tempfile::tempdir().unwrap();
    let test = shakedown::test(Typed).nodes(1).with(server).workload(Kv::default());
    test.seeds(0..1).faults(&[]).out(out.path()).check().unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn typed_clients_get_and_send_values() {
    check_types(Database::named("db"));
}

#[cfg(feature = "postgres")]
#[test]
#[ignore = "needs PostgreSQL"]
fn needs_postgres_typed_clients_get_the_same_values() {
    check_types(shakedown::stand_ins::Postgres::named("db"));
}

on_both_servers!(
    statements_give_the_answers_of_postgresql,
    "1 drop table if exists accounts => 0
     1 create table accounts (id serial primary key, owner text not null unique, money bigint not null default 0 check (money >= 0), since timestamptz default now()) => 0
     1 insert into accounts (owner, money) values ('ann', 10), ('bob', 20), ('cy', 30) => 3
     1 insert into accounts (owner) values ('ann') => 23505
     1 insert into accounts (owner, money) values ('dan', -1) => 23514
     1 insert into accounts (money) values (1) => 23502
     1 select owner, money from accounts order by money desc limit 2 => cy 30, bob 20
     1 update accounts set money = money - 5 where owner = 'bob' returning id, money => 2 15
     1 select count(*), sum(money)::bigint, min(owner), max(money) from accounts => 3 55 ann 30
     1 select money > 12 as rich, count(*) from accounts group by rich order by 1 => f 1, t 2
     1 insert into accounts (owner, money) values ('ann', 5) on conflict (owner) do update set money = accounts.money + excluded.money returning money => 15
     1 insert into accounts (owner) values ('ann') on conflict do nothing => 0
     1 select owner from accounts where money in (15, 30) and owner like '%n%' => ann
     1 select a.owner, b.owner from accounts a left join accounts b on b.money = a.money + 15 order by a.owner => ann cy, bob cy, cy null
     1 select exists (select 1 from accounts where money > 100), (select max(money) from accounts) => f 30
     1 select coalesce(null, 2) + 3 * 2, 7 / 2, 7 % 2, 1.5::float8 * 2, 'a' || 1, null is null => 8 3 1 3 a1 t
     1 select '2026-01-01'::timestamptz + interval '90 minutes', '1'::int2 => 2026-01-01 01:30:00+00 1
     1 select case when money > 20 then 'much' else 'little' end from accounts order by id => little, little, much
     1 select 1 / 0 => 22012
     1 select 2147483647 + 1 => 22003
     1 select nothing from accounts => 42703
     1 select 1 from nowhere => 42P01
     1 selec 1 => 42601
     1 select 'x'::int => 22P02
     1 delete from accounts where money = 30 returning owner => cy
     1 select count(*) from accounts => 2
     1 select owner from accounts where owner > 'a' offset 1 => bob
     1 insert into accounts (id, owner) values (1, 'ann') on conflict (owner) do nothing => 0
     1 insert into accounts (id, owner) values (1, 'eve') on conflict (owner) do nothing => 23505
     1 insert into accounts (id, owner) values (9) => 42601
     1 select owner from accounts where id = $1 => 42P02
     1 insert into accounts (owner, money) values ('fay', 1), ('fay', 2) on conflict (owner) do update set money = 3 => 21000
     1 select (coalesce(sum(money), 0) + 1)::bigint, greatest(0, max(money)) from accounts having sum(money) > 0 => 31 15
     1 select case when money > 12 then money else null end from accounts order by owner => 15, 15
     1 begin => 0
     1 create table more (id int) => 0
     1 rollback => 0
     1 select id from more => 42P01
     1 truncate accounts => 0
     1 select count(*) from accounts => 0
     1 drop table accounts => 0"
);

// The tests of Hermitage (Kleppmann 2014) that tell PostgreSQL's levels apart.
on_both_servers!(
    each_isolation_level_has_the_anomalies_of_postgresql,
    "1 drop table if exists test => 0
     1 create table test (id int primary key, value int) => 0
     1 insert into test values (1, 10), (2, 20) => 2
     1 begin => 0
     2 begin => 0
     1 update test set value = 11 where id = 1 => 1
     2 update test set value = 12 where id = 1 => waits
     1 update test set value = 21 where id = 2 => 1
     1 commit => 0
     2 ... => 1
     2 select value from test order by id => 12, 21
     2 rollback => 0
     1 begin => 0
     2 begin => 0
     1 update test set value = value + 1 => 2
     2 delete from test where value = 21 => waits
     1 commit => 0
     2 ... => 0
     2 commit => 0
     1 update test set value = id * 10 => 2
     1 begin isolation level repeatable read => 0
     2 begin isolation level repeatable read => 0
     1 select value from test where id = 1 => 10
     2 select value from test where id = 1 => 10
     1 update test set value = 11 where id = 1 => 1
     2 update test set value = 11 where id = 1 => waits
     1 commit => 0
     2 ... => 40001
     2 select 1 => 25P02
     2 commit => 0
     1 begin isolation level repeatable read => 0
     2 begin isolation level repeatable read => 0
     1 select value from test order by id => 11, 20
     2 select value from test order by id => 11, 20
     1 update test set value = 11 where id = 1 => 1
     2 update test set value = 21 where id = 2 => 1
     1 commit => 0
     2 commit => 0
     1 begin isolation level serializable => 0
     2 begin isolation level serializable => 0
     1 select value from test order by id => 11, 21
     2 select value from test order by id => 11, 21
     1 update test set value = 12 where id = 1 => 1
     2 update test set value = 22 where id = 2 => 1
     1 commit => 0
     2 commit => 40001
     1 begin isolation level repeatable read => 0
     2 update test set value = 30 where id = 1 => 1
     1 select value from test where id = 1 => 30
     2 update test set value = 31 where id = 1 => 1
     1 select value from test where id = 1 => 30
     1 commit => 0
     1 set default_transaction_isolation = 'repeatable read' => 0
     1 begin => 0
     1 select value from test where id = 1 => 31
     2 update test set value = 32 where id = 1 => 1
     1 update test set value = 33 where id = 1 => 40001
     1 rollback => 0
     1 drop table test => 0"
);

on_both_servers!(
    locks_and_savepoints_are_those_of_postgresql,
    "1 drop table if exists jobs => 0
     1 create table jobs (id int primary key, state text) => 0
     1 insert into jobs values (1, 'new'), (2, 'new'), (3, 'new') => 3
     1 begin => 0
     2 begin => 0
     1 update jobs set state = 'ann' where id = (select id from jobs where state = 'new' order by id limit 1 for update skip locked) returning id => 1
     2 update jobs set state = 'bob' where id = (select id from jobs where state = 'new' order by id limit 1 for update skip locked) returning id => 2
     2 select id from jobs where id = 1 for update nowait => 55P03
     2 rollback => 0
     1 savepoint before => 0
     1 delete from jobs => 3
     1 insert into jobs values (2, 'again'), (2, 'again') => 23505
     1 select 1 => 25P02
     1 rollback to before => 0
     1 select state from jobs order by id => ann, new, new
     2 insert into jobs values (4, 'new') => 1
     1 insert into jobs values (5, 'new') => 1
     2 insert into jobs values (5, 'other') => waits
     1 rollback => 0
     2 ... => 1
     1 begin => 0
     1 savepoint before => 0
     1 update jobs set state = 'old' where id = 1 => 1
     2 set lock_timeout = '50ms' => 0
     2 update jobs set state = 'other' where id = 1 => 55P03
     1 rollback to before => 0
     2 update jobs set state = 'other' where id = 1 => 1
     1 rollback => 0
     2 set lock_timeout = 0 => 0
     1 begin => 0
     2 begin => 0
     2 set deadlock_timeout = '20ms' => 0
     1 select id from jobs where id = 1 for update => 1
     2 select id from jobs where id = 2 for update => 2
     1 select id from jobs where id = 2 for update => waits
     2 select id from jobs where id = 1 for update => 40P01
     1 ... => 2
     1 commit => 0
     2 rollback => 0
     1 select pg_try_advisory_lock(7) => t
     2 select pg_try_advisory_lock(7) => f
     2 select pg_advisory_lock(7) => waits
     1 select pg_advisory_unlock(7) => t
     2 ... => done
     1 drop table jobs => 0"
);

/// Clients that keep their values in the database.
#[derive(Clone, Copy)]
struct Stock {
    /// Locks a row before it is changed.
    locks: bool,
}

impl System for Stock {
    type Client = Clerk;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }

    fn client(&self, _: Client) -> Clerk {
        Clerk { database: None, locks: self.locks }
    }
}

struct Clerk {
    database: Option<tokio_postgres::Client>,
    locks: bool,
}

impl Clerk {
    async fn execute(&mut self, operation: &Operation) -> Result<Outcome<Option<i64>>, Error> {
        let database = match &mut self.database {
            Some(database) if !database.is_closed() => database,
            database => {
                let (client, connection) = tokio_postgres::connect("host=db user=me", NoTls).await?;
                tokio::spawn(connection);
                let create = "create table if not exists stock (key int primary key, value bigint not null)";
                client.batch_execute(create).await?;
                database.insert(client)
            }
        };
        let value = |row: Option<tokio_postgres::Row>| row.map(|row| row.get(0));
        Ok(match *operation {
            Operation::Read { key } => {
                let found = database.query_opt("select value from stock where key = $1", &[&(key as i32)]).await?;
                Outcome::Ok(value(found))
            }
            Operation::Write { key, value } => {
                let write = "insert into stock values ($1, $2) on conflict (key) do update set value = excluded.value";
                database.execute(write, &[&(key as i32), &value]).await?;
                Outcome::Ok(None)
            }
            Operation::Cas { key, expected, new } => {
                let change = database.transaction().await?;
                let lock = if self.locks { " for update" } else { "" };
                let read = format!("select value from stock where key = $1{lock}");
                let found: Option<i64> = value(change.query_opt(&read, &[&(key as i32)]).await?);
                if found.is_none() || found != expected {
                    return Ok(Outcome::Fail("it has another value".to_owned()));
                }
                change.execute("update stock set value = $2 where key = $1", &[&(key as i32), &new]).await?;
                change.commit().await?;
                Outcome::Ok(None)
            }
        })
    }
}

impl Invoke<Kv> for Clerk {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        match tokio::time::timeout(Duration::from_secs(1), self.execute(operation)).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(error)) => Outcome::Info(error.to_string()),
            Err(_) => {
                // The next answer may be that to this request.
                self.database = None;
                Outcome::Info("no answer".to_owned())
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn a_change_without_a_lock_loses_updates() {
    let out = concat!(env!("CARGO_TARGET_TMPDIR"), "/stock");
    let test = |locks| {
        let test = shakedown::test(Stock { locks }).nodes(1).with(Database::named("db")).workload(Kv::default());
        test.claim(Linearizable).seeds(0..6).time(Duration::from_secs(2)).out(out).check()
    };
    let found = test(false).expect_err("two clients change the same value").to_string();
    assert!(found.contains("linearizable is broken"), "{found}");
    let held = test(true).unwrap_or_else(|failure| panic!("{failure}"));
    assert!(held.runs.iter().all(|run| run.operations.ok > 0), "nothing succeeded");
}
