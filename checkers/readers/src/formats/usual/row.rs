//! The rows of a table that has only the standard columns of an event, with plain numbers and words in them.

use csv::StringRecord;
use shakedown_history::EventType;

use crate::formats::batch::{Batch, BatchedEvent, BatchedValue, Lists, ParsedProcess};
use crate::formats::column::Column::{self, Function, Index, Key, Process, Time, Type, Value};
use crate::formats::predictions::Columns;
use crate::records::{Cell, plain};

impl Columns {
    pub fn of(names: &[String]) -> Option<Columns> {
        let is = |name: &str, column: Column| {
            Column::with_unit(name) == Some((column, None)) && !matches!(&*plain(name), "status" | "outcome")
        };
        let places = [Index, Time, Process, Type, Function, Key, Value]
            .map(|column| names.iter().position(|name| is(name, column)));

        let [index, time, process, event_type, function, key, value] = places;
        let columns = Columns {
            index,
            time,
            process: process?,
            event_type: event_type?,
            function: function?,
            key,
            value: value?,
        };
        (places.iter().flatten().count() == names.len()).then_some(columns)
    }

    pub fn event(self, row: &StringRecord, at: usize, batch: &mut Batch) -> Option<BatchedEvent> {
        let optional = |column: Option<usize>| column.map_or(Some(None), |column| number(&row[column]).map(Some));
        let key = self.key.map(|column| value(&row[column], &mut batch.lists));
        Some(BatchedEvent {
            at: at as u32,
            index: optional(self.index)?,
            time: optional(self.time)?,
            in_seconds: false,
            process: ParsedProcess::numbered(number(&row[self.process])?, &mut batch.names),
            event_type: EventType::from_name(&row[self.event_type])?,
            function: batch.names.id_of(word(&row[self.function])?),
            key: match key {
                None | Some(Some(BatchedValue::Nil)) => None,
                Some(key) => Some(key?),
            },
            value: value(&row[self.value], &mut batch.lists)?,
            error: None,
            is_final: false,
            node: None,
        })
    }
}

fn number(cell: &str) -> Option<u64> {
    let is_plain = matches!(cell.as_bytes(), b"0" | [b'1'..=b'9', ..]);
    if is_plain { cell.parse::<i64>().ok().map(i64::cast_unsigned) } else { None }
}

fn word(cell: &str) -> Option<&str> {
    let is_plain =
        cell.starts_with(char::is_alphabetic) && cell.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"');
    (is_plain && !Cell::bare(cell).is_empty()).then_some(cell)
}

fn value(cell: &str, lists: &mut Lists) -> Option<BatchedValue> {
    Some(match number(cell) {
        Some(number) => BatchedValue::Int(number.cast_signed()),
        None if cell.is_empty() => BatchedValue::Nil,
        None => lists.take(Cell::bare(word(cell)?).value().ok()?),
    })
}

#[cfg(test)]
mod tests {
    use crate::read;

    #[test]
    fn an_unused_column_changes_nothing() {
        let cells = ["", "0", "7", "007", "+7", "-7", "7.0", "a", " a", "a b", "true", "NULL", "9223372036854775808"];
        let table = |more: &str| {
            let mut text = format!("time,client,type,op,key,value{more}\n");
            for (time, (key, value)) in (1..).zip(cells.iter().flat_map(|key| cells.map(|value| (key, value)))) {
                text +=
                    &format!("{time}0,1,invoke,write,{key},{value}{more}\n{time}5,1,ok,write,{key},{value}{more}\n");
            }

            let history = read("h", text.as_bytes()).unwrap();
            Vec::from_iter(history.operations().map(|one| (one.period(), one.key().cloned(), one.argument().clone())))
        };
        assert_eq!(table(""), table(",host"));
    }
}
