//! The requests of one run of the tests, each with its answer and with the statements that it has caused.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value as Json;
use shakedown_engine::failure::capture::{HttpRequest, HttpResponse};
use shakedown_results::{plural, prefix, visible};
use shakedown_simulator::plan::RequestName;

use super::state::leaves;
use super::statements::{self, Statement};
use super::wire::{Caller, Connection, Tape, Transfer};
use crate::secrets::Secrets;

/// A request with a larger body or answer is not probed.
const MAX_BODY_BYTES: usize = 1 << 20;
/// A part of a path with this many characters is a name that somebody has made up.
const MIN_MADE_UP: usize = 24;
const MAX_ROUTE_LENGTH: usize = 120;
/// The first byte of a handshake.
const TLS: u8 = 0x16;

#[derive(Default)]
pub(crate) struct Suite {
    /// In the order in which they were sent.
    pub exchanges: Vec<Exchange>,
    /// The transfer with which the tests have read each answer, in any protocol.
    pub answers: Vec<Answer>,
    /// A sentence for each kind of traffic that is missing from the exchanges.
    pub gaps: BTreeSet<String>,
}

#[derive(Clone, Copy)]
pub(crate) struct Answer {
    pub order: u64,
    pub host: usize,
    /// True if the test reads nothing more on this connection.
    pub is_last: bool,
}

impl Answer {
    fn new(connection: &Connection, last: Transfer) -> Answer {
        Answer { order: last.order, host: connection.caller.host, is_last: last.end == connection.received.bytes.len() }
    }
}

pub(crate) struct Exchange {
    pub name: RequestName,
    pub caller: Caller,
    pub request: HttpRequest,
    pub response: HttpResponse,
    /// The first transfer of the request, and the last one of its answer.
    pub sent: Transfer,
    pub answered: Transfer,
    /// Up to the next request, so that background work is among them.
    pub statements: Vec<Statement>,
}

impl Exchange {
    pub(crate) fn route(&self) -> &str {
        &self.name.route
    }

    pub(crate) fn is_accepted(&self) -> bool {
        is_accepted(self.response.status)
    }

    pub(crate) fn duration(&self) -> Duration {
        Duration::from_millis(self.answered.at_ms - self.sent.at_ms)
    }

    /// The statements before the answer.
    pub(crate) fn own_statements(&self) -> &[Statement] {
        &self.statements[..self.statements.partition_point(|statement| statement.order < self.answered.order)]
    }
}

pub(crate) fn is_accepted(status: u16) -> bool {
    status < 400
}

/// True for the status of a redirect to a login, of a session that has ended, or of a rate limit.
pub(crate) fn is_turned_away(status: u16) -> bool {
    matches!(status, 300..=399 | 401 | 403 | 429)
}

impl Suite {
    pub(crate) fn read(tape: &Tape) -> Suite {
        let mut suite = Suite::default();
        let mut unread: BTreeMap<&str, usize> = BTreeMap::new();

        for connection in tape.connections.iter().filter(|connection| connection.is_of_test) {
            if let Err(reason) = suite.read_http(connection) {
                *unread.entry(reason).or_default() += 1;
            }
        }
        for (reason, count) in unread {
            suite.gaps.insert(format!("{} of the tests had {reason}", plural(count, "connection")));
        }

        suite.exchanges.sort_by_key(|exchange| exchange.sent.order);
        suite.answers.sort_by_key(|answer| answer.order);
        suite.name_exchanges(&tape.secrets);

        for statement in statements::since(tape, 0) {
            let later = suite.exchanges.partition_point(|exchange| exchange.sent.order < statement.order);
            if let Some(cause) = later.checked_sub(1) {
                suite.exchanges[cause].statements.push(statement);
            }
        }
        suite
    }

    pub(crate) fn position(&self, name: &RequestName) -> Option<usize> {
        self.exchanges.iter().position(|exchange| exchange.name == *name)
    }

    /// An error names what the connection had besides requests that can be probed.
    fn read_http(&mut self, connection: &Connection) -> Result<(), &'static str> {
        let Connection { caller, sent, received, has_ended, .. } = connection;
        let mut result = Ok(());
        let mut asked = 0;
        let mut answered = 0;

        while asked < sent.bytes.len() {
            let Some((request, length)) = HttpRequest::read(&sent.bytes[asked..]) else {
                self.read_turns(connection, answered);
                return Err(if sent.bytes[asked] == TLS { "TLS" } else { "another protocol than HTTP/1" });
            };
            let (response, answer_length) =
                HttpResponse::read(&received.bytes[answered..], &request.method, *has_ended)
                    .ok_or("a request without a whole answer")?;

            answered += answer_length;
            let transfers = sent.transfer_of(asked).zip(received.transfer_of(answered - 1));
            let (first, last) = transfers.expect("each byte has its transfer");
            asked += length;
            self.answers.push(Answer::new(connection, last));

            if request.body.len().max(response.body.len()) > MAX_BODY_BYTES {
                result = Err("a body of more than 1 MiB");
            } else if response.status >= 200 {
                self.exchanges.push(Exchange {
                    name: RequestName { route: String::new(), nth: 0 },
                    caller: *caller,
                    request,
                    response,
                    sent: first,
                    answered: last,
                    statements: Vec::new(),
                });
            }
        }
        result
    }

    /// In any protocol, an answer is whole if the test sends something before it reads again.
    fn read_turns(&mut self, connection: &Connection, offset: usize) {
        let Connection { sent, received, .. } = connection;
        let sends_before = |receipt: &Transfer| sent.transfers.partition_point(|send| send.order < receipt.order);

        for turn in received.transfers.chunk_by(|one, next| sends_before(one) == sends_before(next)) {
            let last = turn.last().filter(|last| last.end > offset);
            self.answers.extend(last.map(|last| Answer::new(connection, *last)));
        }
    }

    /// A part of a path is variable if it looks so, or if an earlier body had it as a value.
    fn name_exchanges(&mut self, secrets: &Secrets) {
        let mut values = BTreeSet::new();
        let mut counts: BTreeMap<String, u32> = BTreeMap::new();

        for Exchange { name, request, response, .. } in &mut self.exchanges {
            let path = path_pattern(&secrets.mask(&request.target), |part| values.contains(part));
            let procedure =
                procedure_in(&request.body).map(|name| format!(" {}", secrets.mask(&name))).unwrap_or_default();
            let route = visible(prefix(&format!("{} {path}{procedure}", request.method), MAX_ROUTE_LENGTH));
            let nth = counts.entry(route.clone()).or_default();
            *nth += 1;
            *name = RequestName { route, nth: *nth };

            if !statements::is_reading(&request.method) {
                values.extend(strings_in(&request.body).chain(strings_in(&response.body)));
            }
        }
    }
}

/// JSON-RPC and GraphQL have one path, and name their procedure in the body.
fn procedure_in(body: &[u8]) -> Option<String> {
    let json: Json = serde_json::from_slice(body).ok()?;
    let field = if json.get("jsonrpc").is_some() { "method" } else { "operationName" };
    Some(json.get(field)?.as_str()?.to_owned())
}

fn strings_in(body: &[u8]) -> impl Iterator<Item = String> {
    let json: Json = serde_json::from_slice(body).unwrap_or_default();
    Vec::from_iter(leaves(&json).into_iter().filter_map(|(_, leaf)| leaf.as_str().map(str::to_owned))).into_iter()
}

/// The path of a target with `*` for its variable parts: `/orders/*/pay`.
pub(crate) fn path_pattern(target: &str, is_value: impl Fn(&str) -> bool) -> String {
    let path = target.split('?').next().unwrap_or(target);
    let parts = path.split('/').enumerate().map(|(position, part)| {
        let is_named_by_test = position > 1 && !part.is_empty() && is_value(part);
        if is_variable(part) || is_named_by_test { "*" } else { part }
    });
    Vec::from_iter(parts).join("/")
}

/// True for an id, a number or a token, but not for a version such as `v2`.
pub(crate) fn is_variable(word: &str) -> bool {
    let is_version = word.len() == 2 && word.starts_with('v');
    !is_version && word.contains(|letter: char| letter.is_ascii_digit() || letter == '%') || word.len() >= MIN_MADE_UP
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_has_no_ids_values_or_parameters() {
        let is_value = |part: &str| ["ann", "users"].contains(&part);

        assert_eq!(path_pattern("/v1/orders/17/pay?token=abc", is_value), "/v1/orders/*/pay");
        assert_eq!(path_pattern("/users/ann/", is_value), "/users/*/");
    }
}
