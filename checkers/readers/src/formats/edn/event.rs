//! Reads an event in EDN: a map with fields in any order.

use std::borrow::Cow;

use shakedown_history::{EventType, Item, Value};

use super::super::batch::Batch;
use super::super::batched::{BatchedEvent, BatchedValue, Lists, ParsedProcess, function_of, node_of};
use super::super::names::Names;
use super::super::rebalances::with_rebalances;
use crate::edn::number::number;
use crate::edn::token::{Bracket, Token};
use crate::edn::value::{Depth, Forms, unescape};
use crate::problem::Problem;
use crate::records::{Cell, Record, Rejection, moment};

/// The fields of an event.
#[derive(Clone, Copy, PartialEq)]
enum Field {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Error,
    Final,
    Node,
    Rebalances,
}

impl Field {
    fn named(name: &str) -> Option<Field> {
        Some(match name {
            "index" => Field::Index,
            "time" => Field::Time,
            "process" => Field::Process,
            "type" => Field::Type,
            "f" => Field::F,
            "key" => Field::Key,
            "value" => Field::Value,
            "error" => Field::Error,
            "node" => Field::Node,
            "final?" => Field::Final,
            "rebalance-log" => Field::Rebalances,
            _ => return None,
        })
    }
}

/// Reads an event that ends a line of a log, after any prefix.
pub(crate) fn event_in(line: &str, batch: &mut Batch) -> Option<BatchedEvent> {
    let begin = line.find("{:")?;
    let mut forms = Forms::new(&line[begin..]);
    let (at, token) = forms.first_token(Depth::TOP).ok()?;
    let known = batch.lists.bytes.len();
    // The rest of the line may hold another event, which would be lost.
    let closes = |rest: &str| rest.chars().all(|char| char.is_whitespace() || "}])\"',".contains(char));
    if let Ok(Some(event)) = forms.event(at, token, batch)
        && closes(&line[begin + forms.at()..])
    {
        return Some(event);
    }

    batch.lists.bytes.truncate(known);
    None
}

impl<'a> Forms<'a> {
    /// Parses the form that starts with this token and stores its value in the batch.
    fn batched(
        &mut self,
        at: usize,
        token: Token<'a>,
        depth: Depth,
        lists: &mut Lists,
    ) -> Result<BatchedValue, Problem> {
        let Token::Open(Bracket::Square | Bracket::Round) = token else {
            return Ok(lists.take(self.value(at, token, depth)?));
        };
        let begin = lists.bytes.len();
        self.pack(at, token, depth, &mut lists.bytes)?;
        lists.may_spell_numbers |= self.may_spell_numbers;
        Ok(lists.packed_since(begin))
    }

    /// Reads the event that starts with this token. Returns `None` for a record that the mapping skips.
    pub(crate) fn event(
        &mut self,
        begin: usize,
        token: Token<'a>,
        batch: &mut Batch,
    ) -> Result<Option<BatchedEvent>, Problem> {
        if batch.renaming.is_empty() {
            return self.jepsens_event(begin, token, batch).map(Some);
        }

        self.skip(begin, token, Depth::TOP)?;
        let text = self.tokens.text(begin, self.at());
        let source = &text[text.find('{').unwrap_or_default()..];
        let fields = Cell::Edn(source).contents();
        let is_renamed = |name: &str, content: &str| {
            let renaming = &batch.renaming;
            let is_old = |(old, _): (&str, &str)| old.split([':', '.']).any(|part| part.eq_ignore_ascii_case(name));
            name == "error" && renaming.error(content).is_some()
                || renaming.pairs().any(is_old) && (Field::named(name).is_some() || renaming.of(name) != "ignored")
        };

        if batch.renaming.mapping().is_none() && !fields.iter().any(|field| is_renamed(&field.name, &field.cell.text()))
        {
            self.tokens.go_back(begin);
            let (_, token) = self.first_token(Depth::TOP)?;
            return self.jepsens_event(begin, token, batch).map(Some);
        }
        match batch.decoded_event(&Record { fields, source, preset: None, at: begin, line: 0 }) {
            Ok(event) => Ok(Some(event)),
            Err(Rejection::Noise | Rejection::Other) if batch.renaming.mapping().is_some() => {
                batch.tally.add_noise(begin, text);
                Ok(None)
            }
            Err(Rejection::Wrong(problem) | Rejection::Partial(problem)) => Err(problem.shifted(begin)),
            Err(_) => Err(Problem::new(begin, "found no event: expected a map with :process, :type and :f")),
        }
    }

    /// Reads an event as Jepsen defines it. Its further fields are remarks.
    fn jepsens_event(&mut self, begin: usize, token: Token<'a>, batch: &mut Batch) -> Result<BatchedEvent, Problem> {
        let Batch { names, nodes, lists, decoder, .. } = batch;
        let mut depth = Depth::TOP;
        let (mut at, mut token) = (begin, token);
        while let Token::Tag(_) = token {
            depth = depth.inside(at)?;
            (at, token) = self.first_token(depth)?;
        }
        if token != Token::Open(Bracket::Curly) {
            let found = token.kind();
            return Err(Problem::new(at, format_args!("found {found}: expected a map with :process, :type and :f")));
        }
        let (mut index, mut time, mut process, mut event_type) = (None, None, None, None);
        let (mut function, mut key, mut value, mut error) = (None, None, None, None);
        let (mut tuple, mut in_seconds, mut is_final, mut rebalances) = (None, false, false, None);
        let (mut node, mut known) = (None, 0_u16);
        while let Some((key_at, name)) = self.item(Bracket::Curly, depth)? {
            let field = match name {
                Token::Keyword(name) | Token::Symbol(name) | Token::String(name) => Field::named(name),
                _ => {
                    self.skip(key_at, name, depth)?;
                    None
                }
            };
            let (at, token) = self.value_of_key(depth)?;
            let Some(field) = field else {
                self.skip(at, token, depth)?;
                if let Token::Keyword(name) | Token::Symbol(name) | Token::String(name) = name {
                    decoder.proposer.survey.list(name, begin);
                }
                continue;
            };
            if known & (1 << field as u8) != 0 {
                let name = self.tokens.text(key_at, at).trim_end();
                return Err(Problem::new(key_at, format_args!("found {name} twice in an event: expected it once")));
            }
            known |= 1 << field as u8;
            match field {
                Field::Index => index = counted(at, token, ":index")?,
                Field::Time => {
                    time = counted(at, token, TIME)?;
                    in_seconds = matches!(token, Token::Number(seconds) if seconds.contains('.'));
                }
                Field::Process | Field::F if token == Token::Nil => {}
                Field::Process => process = Some(self.process(at, token, names)?),
                Field::Type => event_type = Some(self.event_type(at, token)?),
                Field::F => match name_of(at, token)? {
                    Some(name) => function = Some(names.id_of(&name)),
                    // Composed nemeses have a vector as their function, such as `[:storage :start]`.
                    None if token == Token::Open(Bracket::Square) => {
                        function = Some(names.id_of(&self.value(at, token, depth)?.to_string()));
                    }
                    None => {
                        let found = token.kind();
                        return Err(Problem::new(at, format_args!("found {found} as :f: expected a keyword")));
                    }
                },
                Field::Key => key = Some(self.value(at, token, depth)?),
                Field::Value => {
                    tuple = matches!(token, Token::Tag(tag) if TUPLES.contains(&tag)).then_some(at);
                    value = Some(self.batched(at, token, depth, lists)?);
                }
                Field::Error => error = Some(Box::new(self.value(at, token, depth)?)),
                Field::Rebalances => rebalances = Some(self.value(at, token, depth)?),
                Field::Node => {
                    let name = self.value(at, token, depth)?;
                    node = Item::from_plain(&name).and_then(|name| node_of(name, nodes));
                }
                Field::Final => is_final = self.value(at, token, depth)? == Value::Bool(true),
            }
        }
        let mut value = value.unwrap_or(BatchedValue::Nil);
        if let Some(log) = rebalances {
            let shown = lists.item(value).to_value();
            value = lists.take(with_rebalances(shown, &log));
        }
        if let Some(at) = tuple.filter(|_| key.is_none()) {
            let Some((tuple_key, tuple_value)) = lists.item(value).as_pair() else {
                let found = lists.item(value).to_value().kind();
                let problem = format_args!("found {found} as an independent tuple: expected [key value]").to_string();
                return Err(Problem::new(at, problem));
            };
            let tuple_value = tuple_value.to_value();
            (key, value) = (Some(tuple_key.to_value()), lists.take(tuple_value));
        }
        let missing =
            |name| Problem::new(begin, format_args!("found no {name}: expected a map with :process, :type and :f"));
        Ok(BatchedEvent {
            at: begin as u32,
            index,
            time,
            in_seconds,
            process: process.unwrap_or(ParsedProcess::Missing),
            event_type: event_type.ok_or_else(|| missing(":type"))?,
            function: function
                .or_else(|| function_of(lists.item(value)).map(|name| names.id_of(name)))
                .ok_or_else(|| missing(":f"))?,
            key: key.map(|key| lists.take(key)),
            value,
            error,
            is_final,
            node,
        })
    }

    fn process(&mut self, at: usize, token: Token<'a>, names: &mut Names) -> Result<ParsedProcess, Problem> {
        let process = match token {
            Token::Int(number) => u64::try_from(number).ok().map(|number| ParsedProcess::numbered(number, names)),
            Token::Number(_) => match self.value(at, token, Depth::TOP)? {
                Value::Int(number) => u64::try_from(number).ok().map(|number| ParsedProcess::numbered(number, names)),
                // `47-1`
                Value::Text(name) => ParsedProcess::named(&name, names),
                _ => None,
            },
            _ => name_of(at, token)?.and_then(|name| ParsedProcess::named(&name, names)),
        };
        process.ok_or_else(|| {
            let found = self.found(at, token);
            Problem::new(
                at,
                format_args!("found {found} as :process: expected a non-negative integer, or a name such as :nemesis"),
            )
        })
    }

    fn event_type(&mut self, at: usize, token: Token<'a>) -> Result<EventType, Problem> {
        name_of(at, token)?.as_deref().and_then(EventType::from_name).ok_or_else(|| {
            let found = self.found(at, token);
            Problem::new(at, format_args!("found {found} as :type: expected :invoke, :ok, :fail or :info"))
        })
    }

    /// The token as written, or its kind if it may be long.
    fn found(&self, at: usize, token: Token<'a>) -> String {
        match token {
            Token::Int(_) | Token::Number(_) | Token::Keyword(_) | Token::Symbol(_) | Token::String(_)
                if self.at() < at + 50 =>
            {
                format!("`{}`", self.tokens.text(at, self.at()))
            }
            _ => token.kind().to_owned(),
        }
    }
}

const TUPLES: [&str; 2] = ["jepsen.independent/tuple", "clojure.lang.MapEntry"];

/// The name given by a keyword, symbol or string.
fn name_of(at: usize, token: Token<'_>) -> Result<Option<Cow<'_, str>>, Problem> {
    Ok(match token {
        Token::Keyword(name) | Token::Symbol(name) | Token::String(name) => Some(Cow::Borrowed(name)),
        Token::Escaped(name) => Some(Cow::Owned(unescape(at, name)?)),
        _ => None,
    })
}

/// The field that may also contain a date.
const TIME: &str = ":time";

/// Parses `:index` or `:time`. Nil and Jepsen's -1 mean that there is none.
fn counted(at: usize, token: Token<'_>, field: &str) -> Result<Option<u64>, Problem> {
    let refused =
        |found: &str| Problem::new(at, format_args!("found {found} as {field}: expected a non-negative integer"));
    let number = match token {
        Token::Nil => return Ok(None),
        Token::Int(number) => number,
        Token::Number(seconds) if field == TIME && seconds.contains('.') => {
            let moment = seconds.parse().ok().and_then(moment::of_seconds);
            return moment.map(Some).ok_or_else(|| refused(seconds));
        }
        Token::Number(written) => match number(written).map_err(|sentence| Problem::new(at, sentence))? {
            Value::Int(number) => number,
            _ => return Err(refused(written)),
        },
        Token::String(text) if field == TIME => {
            return moment::of_text(text).map(Some).ok_or_else(|| refused(text));
        }
        _ => return Err(refused(token.kind())),
    };
    match u64::try_from(number) {
        Ok(number) => Ok(Some(number)),
        Err(_) if number == -1 => Ok(None),
        Err(_) => Err(refused(&number.to_string())),
    }
}
