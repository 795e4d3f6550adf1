//! Doubts about the names of locks. A wrong name splits one lock and hides a violation; a missed name joins several
//! locks and invents one.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use super::fields::{Field, Kind};
use super::rows::Row;
use crate::account::{Account, Suspect};
use crate::problem::Problem;
use crate::records::{Found, Record, plain};

/// Fewer records need not show two holders of one lock.
const FEW_RECORDS: u64 = 8;

#[derive(Default)]
pub(super) struct Names {
    /// The fields that named a lock, each with its first line, and true if the user chose it.
    fields: BTreeMap<String, (u32, bool)>,
    first_unnamed: Option<u32>,
    candidates: Vec<Candidate>,
}

/// A field that each row has, and that stays the same during a hold. Values and holders are hashes.
#[derive(Default)]
struct Candidate {
    name: String,
    /// The first holder that acquired with each value.
    values: FxHashMap<u64, u64>,
    holds: FxHashSet<(u64, u64)>,
    is_contended: bool,
    is_repeated: bool,
}

impl Candidate {
    /// Returns false if the row shows that the field is no name of a lock.
    fn add(&mut self, row: &Row, record: &Record<'_>) -> bool {
        let Some(named) = record.fields.iter().find(|named| named.name == self.name) else { return false };
        let [value, holder] = [&*named.cell.text(), &*row.holder].map(|text| FxBuildHasher.hash_one(text));
        if matches!(row.kind, Kind::Acquired | Kind::Leads | Kind::Follows | Kind::Asked) {
            self.is_contended |= *self.values.entry(value).or_insert(holder) != holder;
            self.holds.insert((value, holder));
            return true;
        }
        self.is_repeated = true;
        self.holds.contains(&(value, holder))
    }
}

impl Names {
    pub(crate) fn add(&mut self, row: &Row, lock: Option<&Found<'_, Field>>, record: &Record<'_>) {
        match lock {
            Some(found) if self.fields.contains_key(found.name()) => {}
            Some(found) => _ = self.fields.insert(found.name().to_owned(), (row.line, found.rank == 0)),
            None => {
                if self.first_unnamed.is_none() {
                    self.first_unnamed = Some(row.line);
                    let unknown = record.fields.iter().filter(|named| Field::from_name(&named.name).is_none());
                    self.candidates = unknown
                        .map(|named| Candidate { name: named.name.to_string(), ..Candidate::default() })
                        .collect();
                }
                self.candidates.retain_mut(|candidate| candidate.add(row, record));
            }
        }
    }

    /// Adds the fields that the verdict must not depend on to the suspects.
    pub(crate) fn finish(&self, rows: &[Row], account: &mut Account) -> Result<(), Problem> {
        let locks: BTreeSet<&str> = rows.iter().filter_map(|row| row.lock.as_deref()).collect();
        if let Some(line) = self.first_unnamed.filter(|_| locks.len() > 1) {
            let problem = format!("line {line} names no lock, although the log has several: expected a name in each");
            return Err(Problem::from(problem).or_rename(self.fields.keys().map(|field| (field, "ignored"))));
        }

        // The field that names the lock may mean something else, above all if some rows lack it.
        let is_partial = self.first_unnamed.is_some();
        for (field, &(line, is_chosen)) in &self.fields {
            // Loggers have a `name`, too, and a write may name the row that it changes.
            let is_vague = locks.len() > 1 && (self.fields.len() > 1 || plain(field) == "name");
            if !is_chosen && (is_partial || is_vague) {
                account.known_suspects.push(Suspect {
                    field: field.clone(),
                    line: line as usize,
                    meaning: Some("ignored".to_owned()),
                    understood: "lock",
                    is_likely: is_partial,
                });
            }
        }

        // Any contents raise the suspicion. It is likely if they behave like the names of locks, and dropped otherwise.
        let is_short = account.records < FEW_RECORDS;
        for ignored in &mut account.ignored {
            let Some((true, rank, "lock")) = ignored.suspected else { continue };
            let fits = |one: &Candidate| one.values.len() > 1 && (one.is_contended || is_short && one.is_repeated);
            let is_likely = self.candidates.iter().any(|one| one.name == ignored.name && fits(one));
            ignored.suspected = is_likely.then_some((false, rank, "lock"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::origin::ReadOptions;
    use crate::settings::Reader;

    #[test]
    fn fields_that_may_split_or_join_locks_are_suspects() {
        for (rows, expected) in [
            ("lock 1,lock,a,x 2,lock,b,", "lock=ignored"),
            ("Name 1,lock,a,x 2,lock,b,y", "Name=ignored"),
            ("lock,key 1,lock,a,x, 2,write,a,,y", "key=ignored lock=ignored"),
            ("topic 1,lock,a,x 2,lock,b,y 3,unlock,a,x", "topic=lock"),
            ("topic 1,lock,a,x 2,lock,b,y 3,unlock,a,z", ""),
            ("type 1,lock,a,read", "type=mode"),
            ("result 1,write,a,512", "result=status result=token"),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, format!("time_s,event,holder,{rows} ").replace(' ', "\n")).unwrap();
            let (_, account) = Reader::default().lock_events(file.path(), &ReadOptions::default()).unwrap();
            let found = account.suspects().into_iter().map(|one| format!("{}={}", one.field, one.meaning.unwrap()));
            assert_eq!(found.collect::<Vec<_>>().join(" "), expected, "{rows}");
        }
    }
}
