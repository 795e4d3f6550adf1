//! The client of PostgreSQL, for `list-append` and `set`. Writes go to the primary `n1`, at the server's default
//! isolation level; read-only transactions can go to a standby.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::ExitCode;

use serde::Deserialize;
use shakedown_clients::{Attempt, Code, Driver, Error, Reply, Result, Step, ensure, password, probe, run, serve};
use tokio::task::JoinHandle;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{PgLsn, Type};
use tokio_postgres::{Client, Config, NoTls};

const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS lists (key bigint PRIMARY KEY, list bigint[] NOT NULL);
                      CREATE TABLE IF NOT EXISTS elements (element bigint NOT NULL)";
const READ_LIST: &str = "SELECT list FROM lists WHERE key = $1";
const APPEND: &str = "INSERT INTO lists VALUES ($1, ARRAY[$2]) ON CONFLICT (key) DO UPDATE SET list = lists.list || $2";
const READ_SET: &str = "SELECT ARRAY(SELECT element FROM elements ORDER BY element)";
const READ_LISTS: &str = "SELECT key, list FROM lists";
/// Longer read-only transactions use one statement. With a round trip for each key, a final read would time out.
const MAX_STATEMENTS: usize = 32;
const ADD: &str = "INSERT INTO elements VALUES ($1)";

fn main() -> ExitCode {
    run(async |arguments| match *arguments {
        ["serve", primary, local, reads @ ("primary" | "local")] => {
            let standby = (reads == "local" && local != primary).then_some(local.parse()?);
            serve(Postgres { primary: primary.parse()?, standby }).await
        }
        ["ready", primary, local] if primary == local => probe(create_tables(primary.parse()?)).await,
        ["ready", primary, local] => probe(caught_up(primary.parse()?, local.parse()?)).await,
        _ => Err(Error::other("usage: serve PRIMARY LOCAL {primary,local} | ready PRIMARY LOCAL")),
    })
}

async fn create_tables(primary: SocketAddr) -> Result<()> {
    // An early kill must not lose the tables, whatever the mode.
    let statements = format!("SET synchronous_commit = on; {SCHEMA}");
    Ok(Session::connect(primary).await?.client.batch_execute(&statements).await?)
}

async fn caught_up(primary: SocketAddr, standby: SocketAddr) -> Result<()> {
    let position = async |address, query| -> Result<PgLsn> {
        Ok(Session::connect(address).await?.client.query_one(query, &[]).await?.try_get(0)?)
    };
    let flushed = position(primary, "SELECT pg_current_wal_flush_lsn()").await?;
    let replayed = position(standby, "SELECT pg_last_wal_replay_lsn()").await?;
    ensure(replayed >= flushed, format!("the standby is at {replayed}, the primary at {flushed}"))
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Request {
    Txn { txn: Vec<Step> },
    Add { element: i64 },
    Read,
}

impl Request {
    fn is_read_only(&self) -> bool {
        match self {
            Self::Txn { txn } => txn.iter().all(Step::is_read),
            Self::Add { .. } => false,
            Self::Read => true,
        }
    }
}

struct Postgres {
    primary: SocketAddr,
    standby: Option<SocketAddr>,
}

/// Each session opens on first use, so that a standby serves reads while the primary is down.
#[derive(Default)]
struct Sessions {
    primary: Option<Session>,
    standby: Option<Session>,
}

impl Driver for Postgres {
    type Request = Request;
    type Connection = Sessions;

    async fn connect(&self) -> Result<Sessions> {
        Ok(Sessions::default())
    }

    async fn execute(&self, sessions: &mut Sessions, request: Request, attempt: &mut Attempt) -> Result<Reply> {
        let (session, address) = match self.standby {
            Some(standby) if request.is_read_only() => (&mut sessions.standby, standby),
            _ => {
                attempt.node = Some("n1".into());
                (&mut sessions.primary, self.primary)
            }
        };
        let session = match session {
            Some(session) => session,
            None => session.insert(Session::connect(address).await?),
        };
        match transact(&session.client, request, attempt).await {
            Err(error) if is_conflict(&error) => {
                // A failed commit has already ended the transaction.
                if !attempt.may_take_effect {
                    session.client.batch_execute("ROLLBACK").await?;
                }
                Err(Error::Rejected(Code::Conflict, error.as_db_error().map_or("conflict", |db| db.message()).into()))
            }
            result => Ok(result?),
        }
    }
}

fn is_conflict(error: &tokio_postgres::Error) -> bool {
    matches!(error.code(), Some(&SqlState::T_R_SERIALIZATION_FAILURE | &SqlState::T_R_DEADLOCK_DETECTED))
}

async fn transact(client: &Client, request: Request, attempt: &mut Attempt) -> Result<Reply, tokio_postgres::Error> {
    client.batch_execute("BEGIN").await?;
    let reply = match request {
        Request::Txn { mut txn } if txn.len() > MAX_STATEMENTS && txn.iter().all(Step::is_read) => {
            let mut lists = BTreeMap::new();
            for row in client.query_typed(READ_LISTS, &[]).await? {
                lists.insert(row.try_get::<_, i64>(0)?, row.try_get::<_, Vec<i64>>(1)?);
            }
            for step in &mut txn {
                if let Step::Read(_, key, list) = step {
                    *list = lists.get(key).cloned();
                }
            }
            Reply::TxnOk { txn }
        }
        Request::Txn { mut txn } => {
            for step in &mut txn {
                match step {
                    Step::Read(_, key, list) => {
                        let rows = client.query_typed(READ_LIST, &[(key, Type::INT8)]).await?;
                        *list = rows.first().map(|row| row.try_get(0)).transpose()?;
                    }
                    Step::Append(_, key, element) => {
                        client.query_typed(APPEND, &[(key, Type::INT8), (element, Type::INT8)]).await?;
                    }
                }
            }
            Reply::TxnOk { txn }
        }
        Request::Add { element } => {
            client.query_typed(ADD, &[(&element, Type::INT8)]).await?;
            Reply::AddOk
        }
        Request::Read => {
            let elements: Vec<i64> = client.query_one(READ_SET, &[]).await?.try_get(0)?;
            Reply::ReadOk { value: elements.into() }
        }
    };
    attempt.may_take_effect = true;
    client.batch_execute("COMMIT").await?;
    Ok(reply)
}

struct Session {
    client: Client,
    socket_task: JoinHandle<Result<(), tokio_postgres::Error>>,
}

impl Session {
    async fn connect(address: SocketAddr) -> Result<Self> {
        let mut config = Config::new();
        config.hostaddr(address.ip()).port(address.port()).user("postgres").password(password().unwrap_or_default());
        let (client, socket) = config.connect(NoTls).await?;
        Ok(Self { client, socket_task: tokio::spawn(socket) })
    }
}

impl Drop for Session {
    /// Otherwise the socket stays open until the server has answered every request.
    fn drop(&mut self) {
        self.socket_task.abort();
    }
}
