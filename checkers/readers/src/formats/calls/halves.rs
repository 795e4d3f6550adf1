//! Joins the two events that Porcupine records for an operation to one record.
//!
//! ```text
//!   {"ClientId":0,"Kind":false,"Value":{"Op":"get"},"Id":7}     {"ClientId":0,"Input":{"Op":"get"},"Call":1,
//!   {"ClientId":0,"Kind":true,"Value":{"Value":5},"Id":7}   ──►  "Output":{"Value":5},"Return":2}
//! ```

use std::collections::HashMap;

use crate::formats::column::Column;
use crate::formats::tools::is_return;
use crate::problem::Problem;
use crate::records::{Cell, Named, Record};

#[derive(Default)]
pub(super) struct Halves {
    /// The calls that have not returned, by id.
    open: HashMap<String, Joined>,
    /// The number of events so far, which serves as their time.
    events: u64,
}

pub(super) struct Joined {
    /// The names and the JSON of its fields.
    fields: Vec<(String, String)>,
    called: u64,
    pub line: u32,
}

/// The id of a record that is one of Porcupine's events, and true if it is a return.
pub(super) fn half_of(record: &Record<'_>) -> Option<(String, bool)> {
    let is_return = is_return(&kind_of(record)?.cell.text())?;
    Some((field(record, "id")?.cell.text().into_owned(), is_return))
}

/// The field whose content may make a record one of Porcupine's events.
pub(super) fn kind_of<'a, 'r>(record: &'a Record<'r>) -> Option<&'a Named<'r>> {
    field(record, "kind")
}

fn field<'a, 'r>(record: &'a Record<'r>, name: &str) -> Option<&'a Named<'r>> {
    record.fields.iter().find(|field| field.name.eq_ignore_ascii_case(name))
}

impl Halves {
    pub(crate) fn are_used(&self) -> bool {
        self.events > 0
    }

    pub(crate) fn len(&self) -> usize {
        self.open.len()
    }

    /// Returns the operation that a return completes.
    pub(crate) fn add(
        &mut self,
        record: &Record<'_>,
        (id, is_return): (String, bool),
    ) -> Result<Option<Joined>, Problem> {
        let [value, time] = if is_return { ["Output", "Return"] } else { ["Input", "Call"] };
        self.events += 1;

        let mut fields = vec![(time.to_owned(), self.events.to_string())];
        for field in record.fields.iter().filter(|field| !matches!(&*field.name.to_ascii_lowercase(), "kind" | "id")) {
            let name = if Column::from_name(&field.name) == Some(Column::Value) { value } else { field.written() };
            let json = match field.cell {
                Cell::Json(json) => json.to_owned(),
                _ => serde_json::json!(field.cell.text()).to_string(),
            };
            fields.push((name.to_owned(), json));
        }

        if !is_return {
            return match self.open.insert(id.clone(), Joined { fields, called: self.events, line: record.line }) {
                Some(_) => Err(format!("found a second call of operation {id}: expected each id once").into()),
                None => Ok(None),
            };
        }

        let missing = || format!("found the return of operation {id} without a call before it");
        let mut call = self.open.remove(&id).ok_or_else(missing)?;
        call.fields.retain(|(name, _)| {
            Column::from_name(name) == Some(Column::Process) || fields.iter().all(|(other, _)| other != name)
        });
        fields.retain(|(name, _)| call.fields.iter().all(|(other, _)| other != name));
        call.fields.append(&mut fields);
        Ok(Some(call))
    }

    /// The calls that never returned, in their order.
    pub(crate) fn rest(&mut self) -> Vec<Joined> {
        let mut open: Vec<Joined> = std::mem::take(&mut self.open).into_values().collect();
        open.sort_unstable_by_key(|call| call.called);
        open
    }
}

impl Joined {
    pub(crate) fn fields(&self) -> Vec<Named<'_>> {
        self.fields.iter().map(|(name, json)| Named::new(name, Cell::Json(json))).collect()
    }
}
