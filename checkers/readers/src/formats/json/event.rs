//! Reads an event from a JSON object. serde_json calls the visitors below for each token, without building a tree.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor};
use shakedown_history::internal::AValue;
use shakedown_history::{EventType, Value};

use super::super::batch::{Batch, BatchedEvent, ParsedProcess, function_of};
use super::super::moment;
use super::super::names::{Name, Names};
use super::super::outcome::{is_error, word_of};
use super::super::rebalances::with_rebalances;
use super::super::table::moment_of;
use super::alternatives::{Alternative, Alternatives};
use super::value::json_of;
use crate::formats::event_type;
use crate::renaming::Renaming;

/// Deserializes the event at offset `at` of its piece.
pub(super) struct AnEvent<'b> {
    /// The batch that stores the names and lists of the event.
    pub batch: &'b mut Batch,
    pub at: u32,
}

impl<'de> DeserializeSeed<'de> for AnEvent<'_> {
    type Value = BatchedEvent;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<BatchedEvent, D::Error> {
        json.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for AnEvent<'_> {
    type Value = BatchedEvent;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an event: an object with process, type and f")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<BatchedEvent, A::Error> {
        fn once<T, E: serde::de::Error>(slot: &mut Option<T>, name: &'static str, value: T) -> Result<(), E> {
            match slot.replace(value) {
                None => Ok(()),
                Some(_) => Err(E::custom(format_args!("found the field {name} twice: expected it once"))),
            }
        }
        let (mut index, mut time, mut process, mut event_type) = (None, None, None, None);
        let (mut function, mut key, mut value, mut error) = (None, None, None, None);
        let (mut in_seconds, mut is_final, mut rebalances) = (false, false, None);
        let mut others = Alternatives::default();
        while let Some(field) = fields.next_key_seed(AField(&self.batch.renaming))? {
            match field {
                Field::Index => once(&mut index, "index", fields.next_value_seed(ANumber("index"))?.0)?,
                Field::Time => {
                    let (read, is_fraction) = fields.next_value_seed(ANumber("time"))?;
                    in_seconds = is_fraction;
                    once(&mut time, "time", read)?;
                }
                Field::Process => {
                    once(&mut process, "process", fields.next_value_seed(AProcess(&mut self.batch.names))?)?
                }
                Field::Type => once(&mut event_type, "type", fields.next_value_seed(AType)?)?,
                Field::F => once(&mut function, "f", fields.next_value_seed(AFunction(&mut self.batch.names))?)?,
                Field::Key => once(&mut key, "key", fields.next_value_seed(AValue::outermost())?)?,
                Field::Value => once(&mut value, "value", fields.next_value_seed(AValue::outermost())?)?,
                Field::Error => once(&mut error, "error", Box::new(fields.next_value_seed(AValue::outermost())?))?,
                Field::Final => is_final = fields.next_value_seed(AValue::outermost())? == Value::Bool(true),
                Field::Rebalances => rebalances = Some(fields.next_value_seed(AValue::outermost())?),
                Field::Alternative(other) => others.add(other, fields.next_value_seed(AValue::outermost())?),
                Field::Other => drop(fields.next_value::<IgnoredAny>()?),
            }
        }
        let missing =
            |name| A::Error::custom(format_args!("found no {name}: expected an event with process, type and f"));
        let Batch { names, lists, .. } = self.batch;
        if let (None, Some((read, is_fraction))) = (time, others.time()) {
            (time, in_seconds) = (Some(Some(read)), is_fraction);
        }
        // An answer with an error does not tell whether the operation took effect.
        let is_refused = others.is_refused || error.as_deref().is_some_and(|error| is_error(&word_of(error)));
        let event_type = event_type.or_else(|| others.event_type());
        let event_type = event_type.map(|(named, is_end)| if is_end && is_refused { EventType::Info } else { named });
        let value = value.or_else(|| others.value(event_type == Some(EventType::Invoke)));
        let (operation, other_key, other_value) = others.operation(function.flatten(), names);
        let value = value.or(other_value).unwrap_or_default();
        let value = lists.take(rebalances.iter().fold(value, with_rebalances));
        let shown = || function_of(lists.item(value)).map(|name| names.id_of(name));
        let function = function.flatten().or_else(shown).or(operation);
        Ok(BatchedEvent {
            at: self.at,
            index: index.flatten(),
            time: time.flatten(),
            in_seconds,
            process: process.flatten().or_else(|| others.process(names)).unwrap_or(ParsedProcess::Missing),
            event_type: event_type.ok_or_else(|| missing("type"))?,
            function: function.ok_or_else(|| missing("f"))?,
            key: key.or(other_key).map(|key| lists.take(key)),
            value,
            error,
            is_final,
        })
    }
}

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
    Rebalances,
    Alternative(Alternative),
    Other,
}

struct AField<'r>(&'r Renaming);

impl<'de> DeserializeSeed<'de> for AField<'_> {
    type Value = Field;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Field, D::Error> {
        json.deserialize_identifier(self)
    }
}

impl Visitor<'_> for AField<'_> {
    type Value = Field;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a field")
    }

    fn visit_str<E>(self, name: &str) -> Result<Field, E> {
        let name = self.0.of(name);
        Ok(match name {
            "index" => Field::Index,
            "time" => Field::Time,
            "process" => Field::Process,
            "type" => Field::Type,
            "f" => Field::F,
            "key" => Field::Key,
            "value" => Field::Value,
            "error" => Field::Error,
            "final?" | "final" => Field::Final,
            "rebalance-log" => Field::Rebalances,
            _ if name.eq_ignore_ascii_case("index") => Field::Index,
            _ if name.eq_ignore_ascii_case("time") => Field::Time,
            _ => Alternative::named(name).map_or(Field::Other, Field::Alternative),
        })
    }
}

/// `index` or `time`, a number from 0. Null and Jepsen's -1 mean that there is none. The flag is true for fractional
/// seconds.
struct ANumber(&'static str);

impl<'de> DeserializeSeed<'de> for ANumber {
    type Value = (Option<u64>, bool);

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Self::Value, D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ANumber {
    type Value = (Option<u64>, bool);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            "time" => f.write_str("time: nanoseconds from 0, seconds with a fraction, or a date"),
            name => write!(f, "{name}: a non-negative integer"),
        }
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<Self::Value, E> {
        // Data frames write whole numbers as `7.0` in columns that also have empty cells.
        if let Some(whole) = if self.0 == "time" { moment::integer_in(number) } else { whole(number) } {
            return Ok((Some(whole), false));
        }
        let moment = moment::of_seconds(number).filter(|_| self.0 == "time");
        let refused = || E::invalid_value(serde::de::Unexpected::Float(number), &self);
        moment.map(|moment| (Some(moment), true)).ok_or_else(refused)
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Self::Value, E> {
        if let Ok(number) = text.parse() {
            return Ok((Some(number), false));
        }
        // A time without a date is ignored: events keep the order of their lines. Joining files then reports an error.
        if self.0 == "time" && moment::lacks_date(text) {
            return Ok((None, false));
        }
        let moment = moment_of(text, None).filter(|_| self.0 == "time");
        let refused = || E::invalid_value(serde::de::Unexpected::Str(text), &self);
        moment.map(|(moment, is_fraction)| (Some(moment), is_fraction)).ok_or_else(refused)
    }

    /// Databases and serializers write dates as objects.
    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Self::Value, A::Error> {
        let moment = moment::of_object(&json_of(&AValue::outermost().visit_map(fields)?)).filter(|_| self.0 == "time");
        let refused = || A::Error::invalid_type(serde::de::Unexpected::Map, &self);
        moment.map(|moment| (Some(moment), false)).ok_or_else(refused)
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok((Some(number), false))
    }

    fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<Self::Value, E> {
        match number {
            -1 => Ok((None, false)),
            _ => u64::try_from(number)
                .map(|number| (Some(number), false))
                .map_err(|_| E::invalid_value(serde::de::Unexpected::Signed(number), &self)),
        }
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok((None, false))
    }
}

/// The integer that a float represents exactly.
fn whole(number: f64) -> Option<u64> {
    const EXACT: f64 = 9e15;
    (number.fract() == 0.0 && (0.0..EXACT).contains(&number)).then_some(number as u64)
}

struct AProcess<'n>(&'n mut Names);

impl<'de> DeserializeSeed<'de> for AProcess<'_> {
    type Value = Option<ParsedProcess>;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Option<ParsedProcess>, D::Error> {
        json.deserialize_any(self)
    }
}

impl Visitor<'_> for AProcess<'_> {
    type Value = Option<ParsedProcess>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("process: a non-negative integer, or a name")
    }

    fn visit_u64<E>(self, number: u64) -> Result<Option<ParsedProcess>, E> {
        Ok(Some(ParsedProcess::numbered(number, self.0)))
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<Option<ParsedProcess>, E> {
        match whole(number) {
            Some(number) => self.visit_u64(number),
            None => Err(E::invalid_value(serde::de::Unexpected::Float(number), &self)),
        }
    }

    fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<Option<ParsedProcess>, E> {
        Err(E::invalid_value(serde::de::Unexpected::Signed(number), &self))
    }

    fn visit_str<E: serde::de::Error>(self, name: &str) -> Result<Option<ParsedProcess>, E> {
        ParsedProcess::named(name, self.0)
            .map(Some)
            .ok_or_else(|| E::invalid_value(serde::de::Unexpected::Str(name), &self))
    }

    fn visit_unit<E>(self) -> Result<Option<ParsedProcess>, E> {
        Ok(None)
    }
}

struct AFunction<'n>(&'n mut Names);

impl<'de> DeserializeSeed<'de> for AFunction<'_> {
    type Value = Option<Name>;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Option<Name>, D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for AFunction<'_> {
    type Value = Option<Name>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("f: the name of a function")
    }

    fn visit_str<E>(self, name: &str) -> Result<Option<Name>, E> {
        Ok(Some(self.0.id_of(name)))
    }

    /// Composed nemeses have an array as their function, such as `["storage", "start"]`.
    fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Option<Name>, A::Error> {
        let mut names = Vec::new();
        while let Some(part) = parts.next_element_seed(AValue::outermost())? {
            names.push(part);
        }
        Ok(Some(self.0.id_of(&Value::List(names.into()).to_string())))
    }

    fn visit_unit<E>(self) -> Result<Option<Name>, E> {
        Ok(None)
    }
}

/// Deserializes the type of an event. The flag is true if the type says only that the operation ended.
struct AType;

impl<'de> DeserializeSeed<'de> for AType {
    type Value = (EventType, bool);

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Self::Value, D::Error> {
        json.deserialize_str(self)
    }
}

impl Visitor<'_> for AType {
    type Value = (EventType, bool);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("type: invoke, ok, fail or info")
    }

    fn visit_str<E: serde::de::Error>(self, name: &str) -> Result<Self::Value, E> {
        let named =
            event_type::spelled(name).ok_or_else(|| E::invalid_value(serde::de::Unexpected::Str(name), &self))?;
        Ok((named, event_type::is_end(name)))
    }
}
