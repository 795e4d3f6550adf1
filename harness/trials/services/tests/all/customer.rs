//! A client over reqwest.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use shakedown::kv::Operation;
use shakedown::prelude::*;

/// A client of the services that have prices.
pub struct Customer {
    server: String,
    http: reqwest::Client,
}

impl Customer {
    pub fn new(client: Client) -> Customer {
        // A proxy of the machine that runs the test is not part of the simulation.
        let http = reqwest::Client::builder().no_proxy().timeout(Duration::from_millis(500));
        Customer { server: client.home().to_string(), http: http.build().expect("the settings are valid") }
    }

    async fn ask(&self, method: Method, key: u32, body: Value) -> reqwest::Result<(StatusCode, Option<i64>)> {
        let answer = self.http.request(method, format!("http://{}/{key}", self.server)).json(&body).send().await?;
        let status = answer.status();
        // Answers to writes have no body.
        Ok((status, serde_json::from_slice(&answer.bytes().await?).unwrap_or(None)))
    }
}

impl Invoke<Kv> for Customer {
    async fn invoke(&mut self, operation: &Operation) -> Outcome<Option<i64>> {
        let answer = match *operation {
            Operation::Read { key } => self.ask(Method::GET, key, json!(null)).await,
            Operation::Write { key, value } => self.ask(Method::PUT, key, json!(value)).await,
            Operation::Cas { key, expected, new } => self.ask(Method::POST, key, json!([expected, new])).await,
        };
        match answer {
            Ok((StatusCode::OK, value)) => Outcome::Ok(value),
            Ok((StatusCode::CONFLICT, _)) => Outcome::Fail("it has another price".to_owned()),
            Ok((status, _)) => Outcome::Info(status.to_string()),
            Err(error) => Outcome::Info(error.to_string()),
        }
    }
}
