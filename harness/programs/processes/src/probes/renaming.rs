//! A request that is sent again gets new ids and tokens. Later requests must use those in place of the recorded ones.

use std::collections::{BTreeSet, VecDeque};

use memchr::memmem;
use serde_json::Value as Json;
use shakedown_engine::failure::capture::{HttpRequest, HttpResponse};

use super::state::{is_id, leaves};
use super::suite::{Exchange, is_variable};

/// A shorter value may also be part of a request by chance.
const MIN_NAME_LENGTH: usize = 6;
/// Requests mostly use recent names, and each one costs a search.
const MAX_RENAMED: usize = 1_000;
/// The prober has its own connections, and wants whole answers without compression.
const DROPPED_HEADERS: [&str; 6] =
    ["connection", "content-length", "transfer-encoding", "expect", "accept-encoding", "if-none-match"];

#[derive(Default)]
pub(crate) struct Renaming {
    /// The recorded names that an answer has had. The first such answer decides, since a list may have another order.
    known: BTreeSet<String>,
    /// Each recorded name that has changed, with its present one.
    renamed: VecDeque<(String, String)>,
}

impl Renaming {
    pub(crate) fn learn(&mut self, recorded: &Exchange, response: &HttpResponse) {
        for (old, new) in pairs(recorded, response) {
            if self.known.insert(old.clone()) && old != new {
                self.renamed.push_front((old, new));
                self.renamed.truncate(MAX_RENAMED);
            }
        }
    }

    /// The bytes of a recorded request, with the present names.
    pub(crate) fn encode(&self, HttpRequest { method, target, headers, body }: &HttpRequest) -> Vec<u8> {
        let body = self.apply(body);
        let mut head = format!("{method} {target} HTTP/1.1\r\n");
        for (name, value) in headers {
            // Without a condition, a write would mean something else.
            let is_condition = name == "if-none-match" && method != "GET";
            if is_condition || !DROPPED_HEADERS.contains(&name.as_str()) {
                head += &format!("{name}: {value}\r\n");
            }
        }

        let length = if body.is_empty() && method == "GET" {
            String::new()
        } else {
            format!("content-length: {}\r\n", body.len())
        };
        [self.apply(head.as_bytes()), format!("{length}connection: close\r\n\r\n").into_bytes(), body].concat()
    }

    /// Replaces all names at once, since a new one may equal another old one.
    fn apply(&self, bytes: &[u8]) -> Vec<u8> {
        let mut found = Vec::new();
        for (old, new) in &self.renamed {
            found.extend(places_of(old, bytes).map(|start| (start, start + old.len(), new)));
        }
        found.sort_by_key(|(start, end, _)| (*start, usize::MAX - end));

        let mut result = Vec::new();
        let mut copied = 0;
        for (start, end, new) in found {
            if start >= copied {
                result.extend([&bytes[copied..start], new.as_bytes()].concat());
                copied = end;
            }
        }
        result.extend_from_slice(&bytes[copied..]);
        result
    }
}

/// The number of names in which an answer differs from the recorded one.
pub(crate) fn changed_names(recorded: &Exchange, response: &HttpResponse) -> usize {
    pairs(recorded, response).iter().filter(|(old, new)| old != new).count()
}

/// True if a read needs a name that only the answer to this write has told.
pub(crate) fn needs_answer(read: &Exchange, write: &Exchange) -> bool {
    let mentions = |request: &HttpRequest, name: &str| {
        [request.target.as_bytes(), &request.body].iter().any(|bytes| places_of(name, bytes).next().is_some())
    };
    let names = names_in(&write.request, &write.response);
    names.iter().any(|(_, name)| mentions(&read.request, name) && !mentions(&write.request, name))
}

fn places_of<'a>(name: &'a str, bytes: &'a [u8]) -> impl Iterator<Item = usize> {
    memmem::find_iter(bytes, name).filter(|start| !bytes.get(start + name.len()).is_some_and(u8::is_ascii_alphanumeric))
}

/// Each name of the recorded answer, with that at the same place of another one.
fn pairs(recorded: &Exchange, response: &HttpResponse) -> Vec<(String, String)> {
    let [old, new] = [&recorded.response, response].map(|response| names_in(&recorded.request, response));
    let alike = old.into_iter().zip(new).take_while(|((old_place, _), (new_place, _))| old_place == new_place);
    alike.map(|((_, old), (_, new))| (old, new)).collect()
}

/// The values of an answer that a server may have made up, each with its place.
fn names_in(request: &HttpRequest, response: &HttpResponse) -> Vec<(String, String)> {
    let mut names = Vec::new();
    for (header, value) in &response.headers {
        names.extend(name_in_header(header, value).map(|name| (header.clone(), name.to_owned())));
    }

    let body = serde_json::from_slice(&response.body)
        .unwrap_or_else(|_| Json::from(String::from_utf8_lossy(&response.body).trim()));
    for (path, leaf) in leaves(&body) {
        match leaf {
            Json::String(text) if is_name(text) => names.push((path, text.clone())),
            // A bare number is too common, so it counts only after the name of its collection.
            Json::Number(id) if request.method == "POST" && is_id(&path) && !path.contains('_') => {
                names.push((path, format!("/{}/{id}", collection(&request.target))));
            }
            _ => {}
        }
    }
    names
}

fn name_in_header<'a>(header: &str, value: &'a str) -> Option<&'a str> {
    let name = match header {
        "set-cookie" => value.split([';', '=']).nth(1)?,
        "location" | "etag" => value,
        _ => return None,
    };
    is_name(name).then_some(name)
}

/// The last segment of the path: `orders` for `/api/orders/?page=2`.
fn collection(target: &str) -> &str {
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    path.split('/').rfind(|segment| !segment.is_empty()).unwrap_or_default()
}

fn is_name(text: &str) -> bool {
    text.len() >= MIN_NAME_LENGTH && is_variable(text) && !text.contains(char::is_whitespace)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probes::choice::tests::exchange;

    #[test]
    fn later_requests_get_the_present_names() {
        let mut renaming = Renaming::default();
        for (old, new) in
            [(r#"{"id": 1, "key": "key-001"}"#, r#"{"id": 2, "key": "key-002"}"#), (r#"{"id": 2}"#, r#"{"id": 4}"#)]
        {
            renaming.learn(&exchange("POST /users", old, &[]), &exchange("POST /users", new, &[]).response);
        }

        let renamed = renaming.apply(b"/users/1 /users/2 /users/12 /items/1 key-001");
        assert_eq!(renamed, b"/users/2 /users/4 /users/12 /items/1 key-002");
    }

    #[test]
    fn a_read_by_a_new_id_needs_the_answer() {
        let write = exchange("POST /users", r#"{"id": 7}"#, &[]);

        assert!(needs_answer(&exchange("GET /users/7", "", &[]), &write));
        assert!(!needs_answer(&exchange("GET /users", "", &[]), &write));
    }
}
