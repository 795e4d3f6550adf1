//! An axum service that keeps its values in a cache, with clients over hyper. All of them use `tokio::net`.

use std::io::{Error, Result};

use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use shakedown::kv::Operation;
use shakedown::prelude::*;
use shakedown::stand_ins::Cache;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// A connection to the cache.
struct Connection(BufReader<TcpStream>);

impl Connection {
    async fn open() -> Result<Connection> {
        Ok(Connection(BufReader::new(TcpStream::connect("cache:6379").await?)))
    }

    /// Sends a command, and returns the last value of the answer.
    async fn ask(&mut self, command: &[&str]) -> Result<Option<String>> {
        let parts: String = command.iter().map(|part| format!("${}\r\n{part}\r\n", part.len())).collect();
        self.0.write_all(format!("*{}\r\n{parts}", command.len()).as_bytes()).await?;
        let mut left = 1;
        let mut last = None;
        while left > 0 {
            let mut line = String::new();
            if self.0.read_line(&mut line).await? == 0 {
                return Err(std::io::ErrorKind::UnexpectedEof.into());
            }
            let (kind, rest) = line.trim_end().split_at(1);
            left -= 1;
            last = match kind {
                "*" => {
                    left += rest.parse::<i32>().map_err(Error::other)?;
                    None
                }
                "$" if rest == "-1" => None,
                "$" => {
                    let mut value = vec![0; rest.parse::<usize>().map_err(Error::other)? + 2];
                    self.0.read_exact(&mut value).await?;
                    Some(String::from_utf8_lossy(&value).trim_end().to_owned())
                }
                "-" => return Err(Error::other(rest.to_owned())),
                _ => Some(rest.to_owned()),
            };
        }
        Ok(last)
    }
}

/// Any failure of the cache. The request may have changed it.
fn unknown(_: Error) -> StatusCode {
    StatusCode::INTERNAL_SERVER_ERROR
}

type Answer<T> = std::result::Result<T, StatusCode>;

async fn read(Path(key): Path<String>) -> Answer<Json<Option<i64>>> {
    let mut cache = Connection::open().await.map_err(unknown)?;
    let value = cache.ask(&["GET", &key]).await.map_err(unknown)?;
    Ok(Json(value.and_then(|value| value.parse().ok())))
}

async fn write(Path(key): Path<String>, Json(value): Json<i64>) -> Answer<()> {
    let mut cache = Connection::open().await.map_err(unknown)?;
    cache.ask(&["SET", &key, &value.to_string()]).await.map_err(unknown)?;
    Ok(())
}

/// Changes a value if it is the expected one, and nobody else changes it meanwhile.
async fn change(Path(key): Path<String>, Json((expected, new)): Json<(Option<i64>, i64)>) -> Answer<StatusCode> {
    let change = async {
        let mut cache = Connection::open().await?;
        cache.ask(&["WATCH", &key]).await?;
        let found = cache.ask(&["GET", &key]).await?;
        if found.and_then(|value| value.parse().ok()) != expected {
            return Ok(false);
        }
        cache.ask(&["MULTI"]).await?;
        cache.ask(&["SET", &key, &new.to_string()]).await?;
        Ok(cache.ask(&["EXEC"]).await?.is_some())
    };
    Ok(if change.await.map_err(unknown)? { StatusCode::OK } else { StatusCode::CONFLICT })
}

async fn serve() -> std::result::Result<(), Failure> {
    let app = Router::new().route("/{key}", get(read).put(write).post(change));
    Ok(axum::serve(TcpListener::bind("0.0.0.0:80").await?, app).await?)
}

struct Shop;

impl System for Shop {
    type Client = Customer;

    fn node(&self, _: Node) -> impl Future<Output = std::result::Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> Customer {
        Customer(client)
    }
}

struct Customer(Client);

type Response = std::result::Result<(StatusCode, Option<i64>), Failure>;

impl Customer {
    async fn ask(&self, method: &str, key: u32, body: serde_json::Value) -> Response {
        let stream = TcpStream::connect((&**self.0.home(), 80)).await?;
        let (mut requests, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let request = Request::builder().method(method).uri(format!("/{key}")).header("host", "shop");
        let body = Full::new(Bytes::from(body.to_string()));
        let response = requests.send_request(request.header("content-type", "application/json").body(body)?).await?;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        Ok((status, serde_json::from_slice(&body).unwrap_or(None)))
    }
}

impl Invoke<Kv> for Customer {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        let answer = match *operation {
            Operation::Read { key } => self.ask("GET", key, serde_json::json!(null)).await,
            Operation::Write { key, value } => self.ask("PUT", key, serde_json::json!(value)).await,
            Operation::Cas { key, expected, new } => self.ask("POST", key, serde_json::json!([expected, new])).await,
        };
        match answer {
            Ok((StatusCode::OK, value)) => Outcome::Ok(value),
            Ok((StatusCode::CONFLICT, _)) => Outcome::Fail("it has another value".to_owned()),
            Ok((status, _)) => Outcome::Info(status.to_string()),
            Err(error) => Outcome::Info(error.to_string()),
        }
    }
}

#[test]
fn an_axum_service_with_a_cache_repeats() {
    let out = concat!(env!("CARGO_TARGET_TMPDIR"), "/web");
    let shop = shakedown::test(Shop).nodes(2).with(Cache::named("cache").durable()).workload(Kv::default());
    let summary = shop.claim(Linearizable).seeds(0..6).verify_determinism().out(out).check();
    let summary = summary.unwrap_or_else(|failure| panic!("{failure}"));
    let answered: usize = summary.runs.iter().map(|run| run.operations.ok).sum();
    assert!(answered > 0, "no request succeeded");
}
