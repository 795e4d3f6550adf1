//! Labels the protocol of PostgreSQL: a statement with its parameters, and its result with the first row.
//!
//! A request is a simple query, or all messages up to a `Sync`. Its response is all messages up to `ReadyForQuery`.

mod values;

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_results::record::traffic::{Label, Part, SessionStep};

use super::connection::{Frame, Stream};
use super::cursor::Cursor;
use super::label;
use values::value;

/// The major version in a startup message.
const VERSION: usize = 3;
/// The same field in a request for encryption or cancellation.
const SPECIAL_REQUEST: usize = 1234;
/// The number of characters of a statement. Its conditions come last, and matter most.
const STATEMENT_LENGTH: usize = 240;

/// The frames of the client and of the server. Returns `None` if the client sent no startup message.
pub(crate) fn frames(client: &Stream, server: &Stream) -> Option<[Vec<Frame>; 2]> {
    let mut client = Cursor::new(&client.bytes);
    let mut server = Cursor::new(&server.bytes);
    let mut requests = Vec::new();
    let mut responses = Vec::new();

    let handshake = |range, kind| Frame { range, label: label::new(kind, ""), is_overhead: true, session: None };
    while let Some((range, version)) = startup(&mut client) {
        requests.push(handshake(range, "startup"));
        if version == VERSION {
            break;
        }
        // The server accepts or refuses encryption with a single byte.
        responses.extend(server.byte().map(|_| handshake(server.offset - 1..server.offset, "startup")));
    }
    if requests.is_empty() {
        return None;
    }

    let mut session = Session::default();
    // The response to the startup message comes first.
    let mut request = Some(Exchange::default());
    loop {
        responses.extend(std::iter::from_fn(|| session.notification(&mut server)));
        let response = Exchange::read(&mut server, ends_response);
        let (asked, answered) = match (&request, &response) {
            (None, None) => return Some([requests, responses]),
            _ => session.frames(request.unwrap_or_default(), response.unwrap_or_default()),
        };
        requests.extend(asked);
        responses.extend(answered);
        // A request ends with `Query`, `Sync`, `Terminate` or a password message.
        request = Exchange::read(&mut client, |kind, _| b"QSXp".contains(&kind));
    }
}

/// Reads a message without a type, and returns its version.
fn startup(cursor: &mut Cursor<'_>) -> Option<(Range<usize>, usize)> {
    let (start, mut ahead) = (cursor.offset, *cursor);
    let length = ahead.number(4)?.checked_sub(4)?;
    let body = ahead.take(length)?;
    let version = Cursor::new(body).number(2)?;
    let is_startup = version == VERSION && body.windows(5).any(|name| name == b"user\0");
    (is_startup || version == SPECIAL_REQUEST).then(|| {
        *cursor = ahead;
        (start..ahead.offset, version)
    })
}

/// True for `ReadyForQuery`, and for a request to authenticate.
fn ends_response(kind: u8, body: &[u8]) -> bool {
    const ACCEPTED: usize = 0;
    const SASL_FINAL: usize = 12;
    kind == b'Z' || kind == b'R' && !matches!(Cursor::new(body).number(4), Some(ACCEPTED | SASL_FINAL))
}

/// The messages of a request or of a response, each with its type.
#[derive(Default)]
struct Exchange<'a> {
    range: Range<usize>,
    messages: Vec<(u8, Cursor<'a>)>,
}

impl<'a> Exchange<'a> {
    fn read(cursor: &mut Cursor<'a>, is_last: fn(u8, &[u8]) -> bool) -> Option<Exchange<'a>> {
        let (start, mut ahead, mut messages) = (cursor.offset, *cursor, Vec::new());
        while let (Some(kind), Some(length)) = (ahead.byte(), ahead.number(4)) {
            let Some(body) = length.checked_sub(4).and_then(|length| ahead.take(length)) else { break };
            *cursor = ahead;
            messages.push((kind, Cursor::new(body)));
            if is_last(kind, body) {
                break;
            }
        }
        (!messages.is_empty()).then_some(Exchange { range: start..cursor.offset, messages })
    }

    fn first(&self, kind: u8) -> Option<Cursor<'a>> {
        self.messages.iter().find(|message| message.0 == kind).map(|message| message.1)
    }
}

/// A prepared statement. Types are object identifiers.
#[derive(Clone, Default)]
struct Statement<'a> {
    text: &'a str,
    parameters: Vec<usize>,
    columns: Vec<(&'a str, usize)>,
}

#[derive(Default)]
struct Session<'a> {
    statements: BTreeMap<&'a str, Statement<'a>>,
    /// The columns of the latest statement, and their formats.
    columns: Vec<(&'a str, usize)>,
    formats: Vec<usize>,
    backend: Option<u32>,
    /// The number of earlier exchanges.
    statement: usize,
}

impl<'a> Session<'a> {
    fn step(&self, part: Part) -> Option<SessionStep> {
        Some(SessionStep { connection: 0, backend: self.backend, statement: self.statement, part })
    }

    /// Reads a `NotificationResponse` between two responses.
    fn notification(&self, server: &mut Cursor<'a>) -> Option<Frame> {
        server.rest().first().filter(|kind| **kind == b'A')?;
        let notification = Exchange::read(server, |_, _| true)?;
        let mut body = notification.first(b'A')?;
        let (_sender, channel, payload) = (body.take(4)?, body.text_until(b"\0")?, body.text_until(b"\0")?);
        let label = label::new("notification", &format!("{channel} {payload}"));
        Some(Frame { session: self.step(Part::Notice), ..Frame::new(notification.range, label) })
    }

    /// Labels a request and its response. A side without bytes has no frame.
    fn frames(&mut self, request: Exchange<'a>, response: Exchange<'a>) -> (Option<Frame>, Option<Frame>) {
        let mut executed: Vec<String> = Vec::new();
        let mut prepared = None;
        for (kind, mut body) in request.messages.iter().copied() {
            // `Q` is a simple query. `P` and `B` are `Parse` and `Bind` of the extended protocol.
            match kind {
                b'Q' => {
                    self.formats.clear();
                    executed.extend(body.text_until(b"\0").map(str::to_owned));
                }
                b'P' => prepared = self.parse(body, &response),
                b'B' => executed.extend(self.bind(body)),
                _ => {}
            }
        }

        let error = response.first(b'E').map(error);
        let is_overhead = executed.is_empty() && error.is_none();
        let asked = match (executed.join("; ").trim(), prepared) {
            ("", Some(text)) => label::with_detail_length("prepare", text, STATEMENT_LENGTH),
            ("", None) if request.first(b'p').is_some() => label::new("authenticate", ""),
            ("", None) if request.first(b'X').is_some() => label::new("close", ""),
            ("", None) => label::new("sync", ""),
            (text, _) => {
                let (verb, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
                label::with_detail_length(&verb.trim_end_matches(';').to_ascii_uppercase(), rest, STATEMENT_LENGTH)
            }
        };
        let answered = error.unwrap_or_else(|| self.result(&response));

        // `K` holds the process id of the backend. `Z` is `ReadyForQuery`, with the status `I` outside a transaction.
        self.backend = self.backend.or_else(|| Some(response.first(b'K')?.number(4)? as u32));
        let ready = response.first(b'Z').map(|status| Part::Response { in_transaction: status.rest() != b"I" });
        let frame = |range: Range<usize>, label, part| {
            (!range.is_empty()).then_some(Frame { range, label, is_overhead, session: self.step(part) })
        };
        let frames = (
            frame(request.range, asked, Part::Request),
            frame(response.range, answered, ready.unwrap_or(Part::Notice)),
        );
        self.statement += 1;
        frames
    }

    /// Handles `Parse`, and returns the text of the statement.
    fn parse(&mut self, mut body: Cursor<'a>, response: &Exchange<'a>) -> Option<&'a str> {
        let (name, text) = (body.text_until(b"\0")?, body.text_until(b"\0")?);
        let parameters = numbers(&mut response.first(b't').unwrap_or(body), 4).unwrap_or_default();
        let columns = response.first(b'T').and_then(columns).unwrap_or_default();
        self.statements.insert(name, Statement { text, parameters, columns });
        Some(text)
    }

    /// Handles `Bind`, and returns the statement with the values in place of its parameters.
    fn bind(&mut self, mut body: Cursor<'a>) -> Option<String> {
        let (_portal, name) = (body.until(b"\0")?, body.text_until(b"\0")?);
        let statement = self.statements.get(name).cloned().unwrap_or(Statement { text: name, ..Statement::default() });
        let formats = numbers(&mut body, 2)?;
        let values = values(&mut body, &formats, |at| statement.parameters.get(at).copied())?;
        (self.columns, self.formats) = (statement.columns, numbers(&mut body, 2)?);
        let mut parts = statement.text.split('$');
        let mut text = parts.next()?.to_owned();
        for part in parts {
            let rest = part.trim_start_matches(|c: char| c.is_ascii_digit());
            let number = part[..part.len() - rest.len()].parse::<usize>().ok();
            match number.and_then(|number| values.get(number.checked_sub(1)?)) {
                Some(value) => text.extend([value.as_str(), rest]),
                None => text.extend(["$", part]),
            }
        }
        Some(text)
    }

    /// The last command tag, with the rows.
    fn result(&mut self, response: &Exchange<'a>) -> Label {
        if let Some(columns) = response.first(b'T').and_then(columns) {
            self.columns = columns;
        }
        let mut tags = response.messages.iter().filter(|message| message.0 == b'C').map(|message| message.1);
        let tag = tags.next_back().and_then(|mut tag| tag.text_until(b"\0"));
        let kind = match tag.unwrap_or("ready").split(' ').collect::<Vec<_>>()[..] {
            ["SELECT", "1"] => "1 row".to_owned(),
            ["SELECT", rows] => format!("{rows} rows"),
            // The middle word is an object identifier, always 0 since PostgreSQL 12.
            ["INSERT", _, rows] => format!("INSERT {rows}"),
            ref words => words.join(" "),
        };

        let rows = response.messages.iter().filter(|message| message.0 == b'D');
        let rows: Vec<String> = rows.map(|row| self.row(row.1)).collect();
        label::new(&kind, &rows.join("| "))
    }

    fn row(&self, mut row: Cursor<'a>) -> String {
        let type_of = |at: usize| self.columns.get(at).map(|column| column.1);
        let row = values(&mut row, &self.formats, type_of).unwrap_or_default();
        let named = row.iter().enumerate().map(|(at, value)| match self.columns.get(at) {
            Some((name, _)) => format!("{name}={value} "),
            None => format!("{value} "),
        });
        named.collect()
    }
}

/// The code and the message of an `ErrorResponse`.
fn error(body: Cursor<'_>) -> Label {
    let field = |code: u8| body.rest().split(|byte| *byte == 0).find_map(|field| field.strip_prefix(&[code]));
    let [code, message] = b"CM".map(|code| String::from_utf8_lossy(field(code).unwrap_or_default()));
    label::with_detail_length("ERROR", &format!("{code} {message}"), STATEMENT_LENGTH)
}

/// A list of numbers, after its length.
fn numbers(body: &mut Cursor<'_>, width: usize) -> Option<Vec<usize>> {
    (0..body.number(2)?).map(|_| body.number(width)).collect()
}

/// The names and types in a `RowDescription`.
fn columns(mut body: Cursor<'_>) -> Option<Vec<(&str, usize)>> {
    let columns = (0..body.number(2)?).map(|_| {
        let (name, _table, kind, _format) = (body.text_until(b"\0")?, body.take(6)?, body.number(4)?, body.take(8)?);
        Some((name, kind))
    });
    columns.collect()
}

/// The parameters in `Bind`, or the columns in `DataRow`. A single format holds for all values.
fn values(body: &mut Cursor<'_>, formats: &[usize], type_of: impl Fn(usize) -> Option<usize>) -> Option<Vec<String>> {
    const NULL: usize = u32::MAX as usize;
    let values = (0..body.number(2)?).map(|at| {
        let is_binary = formats.get(at).or(formats.first()) == Some(&1);
        match body.number(4)? {
            NULL => Some("NULL".to_owned()),
            length => body.take(length).map(|bytes| value(bytes, type_of(at).filter(|_| is_binary))),
        }
    });
    values.collect()
}
