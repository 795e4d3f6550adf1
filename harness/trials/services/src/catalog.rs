//! An axum service that keeps its prices in Redis, over a pool of connections.

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use deadpool_redis::redis::{AsyncCommands, cmd, pipe};
use deadpool_redis::{Config, Pool, Runtime};
use tokio::net::TcpListener;
use tokio::time::Duration;

#[derive(Clone)]
pub struct Catalog {
    cache: Pool,
    /// True if nobody else can change a price between the comparison and the change.
    is_atomic: bool,
}

/// Any failure of the cache. The request may have changed it.
pub struct Unknown;

impl<E: std::error::Error> From<E> for Unknown {
    fn from(_: E) -> Unknown {
        Unknown
    }
}

impl axum::response::IntoResponse for Unknown {
    fn into_response(self) -> axum::response::Response {
        StatusCode::INTERNAL_SERVER_ERROR.into_response()
    }
}

impl Catalog {
    /// A catalog with its prices in the Redis at this URL.
    pub fn new(cache: &str, is_atomic: bool) -> Catalog {
        let wait = Some(Duration::from_millis(300));
        let pool = Config::from_url(cache).builder().expect("the URL is valid").max_size(4).runtime(Runtime::Tokio1);
        let pool = pool.wait_timeout(wait).create_timeout(wait).recycle_timeout(wait);
        Catalog { cache: pool.build().expect("a runtime is set"), is_atomic }
    }

    /// Serves HTTP on port 80.
    pub async fn serve(self) -> std::io::Result<()> {
        let app = Router::new().route("/{key}", get(read).put(write).post(change)).with_state(self);
        axum::serve(TcpListener::bind("0.0.0.0:80").await?, app).await
    }
}

async fn read(State(catalog): State<Catalog>, Path(key): Path<u32>) -> Result<Json<Option<i64>>, Unknown> {
    Ok(Json(catalog.cache.get().await?.get(key).await?))
}

async fn write(State(catalog): State<Catalog>, Path(key): Path<u32>, Json(price): Json<i64>) -> Result<(), Unknown> {
    Ok(catalog.cache.get().await?.set(key, price).await?)
}

/// Changes a price if it is the expected one.
async fn change(
    State(catalog): State<Catalog>,
    Path(key): Path<u32>,
    Json((expected, new)): Json<(Option<i64>, i64)>,
) -> Result<StatusCode, Unknown> {
    let mut cache = catalog.cache.get().await?;
    if catalog.is_atomic {
        () = cmd("WATCH").arg(key).query_async(&mut cache).await?;
    }
    let found: Option<i64> = cache.get(key).await?;
    if found != expected {
        return Ok(StatusCode::CONFLICT);
    }
    // The answer is nil if somebody else has changed the price.
    let changed: Option<()> = pipe().atomic().set(key, new).ignore().query_async(&mut cache).await?;
    Ok(if changed.is_some() { StatusCode::OK } else { StatusCode::CONFLICT })
}
