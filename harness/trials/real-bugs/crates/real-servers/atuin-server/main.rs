//! atuin-server 18.8.0, a web service over axum, sqlx and PostgreSQL. Promise: "Atuin can back up your history to a server,
//! and use this to ensure multiple machines have the same shell history" (manual of `atuin sync`). So a download from any
//! replica has every record that was acknowledged before, once. Each replica runs the crate's migrations when it starts.
//!
//! Options: `unsynced` turns `synchronous_commit` off, to show that the rule can fail.
use atuin_server::Settings;
use atuin_server_database::Database;
use atuin_server_database::models::{NewSession, NewUser};
use atuin_server_postgres::Postgres as Backend;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use shakedown::prelude::*;
use shakedown::stand_ins::Postgres;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const HOST: &str = "00000000-0000-0000-0000-000000000001";
const PORT: u16 = 8888;
const TOKEN: &str = "token";

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    Upload(i64),
    Download,
}

struct Atuin;

impl System for Atuin {
    type Client = Shell;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> Shell {
        Shell(client.home().to_string())
    }
}

async fn serve() -> Result<(), Failure> {
    // The crate reads `ATUIN_DB_URI` through `env::vars`, which lacks the variables of a node.
    std::fs::write("server.toml", "db_uri = 'postgres://me@db'")?;
    let settings = Settings::new()?;
    create_account(Backend::new(&settings.db_settings).await?).await?;
    Ok(atuin_server::launch::<Backend>(settings, ([0, 0, 0, 0], PORT).into()).await?)
}

/// Avoids `/register`, which would compute an Argon2 hash in each run. A replica that loses the race starts again.
async fn create_account(backend: Backend) -> Result<(), Failure> {
    let user = NewUser { username: "me".into(), email: "me@example.com".into(), password: String::new() };
    let user_id = match backend.get_user("me").await {
        Ok(user) => user.id,
        Err(_) => backend.add_user(&user).await?,
    };
    if backend.get_session(TOKEN).await.is_err() {
        backend.add_session(&NewSession { user_id, token: TOKEN.into() }).await?;
    }
    Ok(())
}

struct Shell(String);

impl Shell {
    async fn http(&self, target: &str, body: &str) -> Result<String, Failure> {
        let mut stream = TcpStream::connect((&*self.0, PORT)).await?;
        let headers = format!("Authorization: Token {TOKEN}\r\nContent-Type: application/json");
        let request = format!("{target} HTTP/1.0\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        stream.write_all(request.as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        let (head, body) = answer.split_once("\r\n\r\n").ok_or("no answer")?;
        if head.starts_with("HTTP/1.0 200") { Ok(body.to_owned()) } else { Err(body.into()) }
    }

    async fn ask(&self, request: &Request) -> Result<Vec<i64>, Failure> {
        let Request::Upload(index) = request else {
            let body = self.http(&format!("GET /api/v0/record/next?host={HOST}&tag=history&count=1000"), "").await?;
            let records: Vec<Value> = serde_json::from_str(&body)?;
            return Ok(records.iter().filter_map(|record| record["idx"].as_i64()).collect());
        };
        let records = json!([{
            "id": format!("{index:032x}"), "idx": index, "host": { "id": HOST, "name": "" }, "timestamp": 0,
            "version": "v0", "tag": "history", "data": { "data": "ls", "content_encryption_key": "" },
        }]);
        self.http("POST /api/v0/record", &records.to_string()).await.map(|_| Vec::new())
    }
}

impl Invoke<Operations<Request, Vec<i64>>> for Shell {
    async fn invoke(&mut self, request: &Request) -> Outcome<Vec<i64>> {
        // The second attempt may upload a record that is already stored.
        for _ in 0..2 {
            sleep(Duration::from_millis(100)).await;
            if let Ok(Ok(indexes)) = timeout(Duration::from_millis(600), self.ask(request)).await {
                return Outcome::Ok(indexes);
            }
        }
        Outcome::Info("two attempts failed".to_owned())
    }
}

fn syncs() -> Operations<Request, Vec<i64>> {
    let uploads = Operations::<Request, Vec<i64>>::new(|draw| Request::Upload(draw.unique()));
    uploads.finally("every acknowledged record is stored once", [Request::Download], |reads, earlier| {
        let Some((_, stored)) = reads.ok().next() else { return Err("no download".to_owned()) };
        for (request, _) in earlier.ok() {
            let Request::Upload(index) = request else { continue };
            let copies = stored.iter().filter(|other| *other == index).count();
            if copies != 1 {
                return Err(format!("record {index} is stored {copies} times"));
            }
        }
        Ok(())
    })
}

fn main() {
    let synchronous = if std::env::args().any(|argument| argument == "unsynced") { "off" } else { "on" };
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(20);
    shakedown::test(Atuin)
        .with(Postgres::named("db").setting("synchronous_commit", synchronous))
        .env("ATUIN_CONFIG_DIR", ".")
        .nodes(2)
        .clients(2)
        .restarts(true)
        .workload(syncs())
        .faults(&["partition", "reset", "kill"])
        .seeds(0..seeds)
        .run();
}
