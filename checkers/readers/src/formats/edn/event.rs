//! Reads an event in EDN: a map with fields in any order.

use std::borrow::Cow;

use shakedown_history::{EventType, Item, Value};

use super::super::batch::Batch;
use super::super::batched::{BatchedEvent, BatchedValue, Lists, ParsedProcess, function_of, node_of};
use super::super::names::{Name, Names};
use super::super::rebalances::with_rebalances;
use crate::edn::number::number;
use crate::edn::token::{Bracket, Token};
use crate::edn::value::{Depth, Forms, Placed, unescape};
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

/// The contents of the fields of an event, as far as they have been read.
#[derive(Default)]
struct Contents {
    index: Option<u64>,
    time: Option<u64>,
    in_seconds: bool,
    process: Option<ParsedProcess>,
    event_type: Option<EventType>,
    function: Option<Name>,
    key: Option<Value>,
    value: Option<BatchedValue>,
    /// The offset of the value, if its tag says that it is `[key value]`.
    tuple_at: Option<usize>,
    error: Option<Box<Value>>,
    is_final: bool,
    node: Option<u16>,
    rebalances: Option<Value>,
}

impl Contents {
    fn into_event(self, begin: usize, Batch { names, lists, .. }: &mut Batch) -> Result<BatchedEvent, Problem> {
        let mut value = self.value.unwrap_or(BatchedValue::Nil);
        if let Some(log) = self.rebalances {
            let shown = lists.item(value).to_value();
            value = lists.take(with_rebalances(shown, &log));
        }

        let mut key = self.key;
        if key.is_none()
            && let Some(at) = self.tuple_at
        {
            let Some((tuple_key, tuple_value)) = lists.item(value).as_pair() else {
                let found = lists.item(value).to_value().kind();
                return Err(Problem::new(at, format!("found {found} as an independent tuple: expected [key value]")));
            };
            key = Some(tuple_key.to_value());
            value = lists.take(tuple_value.to_value());
        }

        let event_type = self.event_type.ok_or_else(|| no_event(begin, "no :type"))?;
        let function = self.function.or_else(|| function_of(lists.item(value)).map(|name| names.id_of(name)));
        Ok(BatchedEvent {
            at: begin as u32,
            index: self.index,
            time: self.time,
            in_seconds: self.in_seconds,
            process: self.process.unwrap_or(ParsedProcess::Missing),
            event_type,
            function: function.ok_or_else(|| no_event(begin, "no :f"))?,
            key: key.map(|key| lists.take(key)),
            value,
            error: self.error,
            is_final: self.is_final,
            node: self.node,
        })
    }
}

fn no_event(at: usize, found: &str) -> Problem {
    Problem::new(at, format_args!("found {found}: expected a map with :process, :type and :f"))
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
            Err(_) => Err(no_event(begin, "no event")),
        }
    }

    /// Reads an event as Jepsen defines it. Its further fields are remarks.
    fn jepsens_event(&mut self, begin: usize, token: Token<'a>, batch: &mut Batch) -> Result<BatchedEvent, Problem> {
        let depth = self.enter_map(begin, token)?;

        let mut contents = Contents::default();
        let mut seen_fields = 0_u16;
        while let Some((key_at, key)) = self.item(Bracket::Curly, depth)? {
            let name = match key {
                Token::Keyword(name) | Token::Symbol(name) | Token::String(name) => Some(name),
                _ => {
                    self.skip(key_at, key, depth)?;
                    None
                }
            };
            let (at, token) = self.value_of_key(depth)?;
            let Some(field) = name.and_then(Field::named) else {
                self.skip(at, token, depth)?;
                if let Some(name) = name {
                    batch.decoder.proposer.survey.list(name, begin);
                }
                continue;
            };

            let bit = 1 << field as u8;
            if seen_fields & bit != 0 {
                let name = self.tokens.text(key_at, at).trim_end();
                return Err(Problem::new(key_at, format_args!("found {name} twice in an event: expected it once")));
            }
            seen_fields |= bit;
            self.read_field(field, (at, token), depth, &mut contents, batch)?;
        }

        contents.into_event(begin, batch)
    }

    /// Skips any tags before the map of an event, and returns the depth that they leave.
    fn enter_map(&mut self, mut at: usize, mut token: Token<'a>) -> Result<Depth, Problem> {
        let mut depth = Depth::TOP;
        while let Token::Tag(_) = token {
            depth = depth.inside(at)?;
            (at, token) = self.first_token(depth)?;
        }
        if token == Token::Open(Bracket::Curly) { Ok(depth) } else { Err(no_event(at, token.kind())) }
    }

    #[inline]
    fn read_field(
        &mut self,
        field: Field,
        (at, token): Placed<'a>,
        depth: Depth,
        contents: &mut Contents,
        batch: &mut Batch,
    ) -> Result<(), Problem> {
        match field {
            Field::Index => contents.index = counted(at, token, ":index")?,
            Field::Time => {
                contents.time = counted(at, token, TIME)?;
                contents.in_seconds = matches!(token, Token::Number(seconds) if seconds.contains('.'));
            }
            Field::Process | Field::F if token == Token::Nil => {}
            Field::Process => contents.process = Some(self.process(at, token, &mut batch.names)?),
            Field::Type => contents.event_type = Some(self.event_type(at, token)?),
            Field::F => contents.function = Some(self.function(at, token, depth, &mut batch.names)?),
            Field::Key => contents.key = Some(self.value(at, token, depth)?),
            Field::Value => {
                contents.tuple_at = matches!(token, Token::Tag(tag) if TUPLES.contains(&tag)).then_some(at);
                contents.value = Some(self.batched(at, token, depth, &mut batch.lists)?);
            }
            Field::Error => contents.error = Some(Box::new(self.value(at, token, depth)?)),
            Field::Rebalances => contents.rebalances = Some(self.value(at, token, depth)?),
            Field::Node => {
                let name = self.value(at, token, depth)?;
                contents.node = Item::from_plain(&name).and_then(|name| node_of(name, &mut batch.nodes));
            }
            Field::Final => contents.is_final = self.value(at, token, depth)? == Value::Bool(true),
        }
        Ok(())
    }

    fn function(&mut self, at: usize, token: Token<'a>, depth: Depth, names: &mut Names) -> Result<Name, Problem> {
        match name_of(at, token)? {
            Some(name) => Ok(names.id_of(&name)),
            // Composed nemeses have a vector as their function, such as `[:storage :start]`.
            None if token == Token::Open(Bracket::Square) => {
                Ok(names.id_of(&self.value(at, token, depth)?.to_string()))
            }
            None => Err(Problem::new(at, format_args!("found {} as :f: expected a keyword", token.kind()))),
        }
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
