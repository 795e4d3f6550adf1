//! Maps records to the events and leases of locks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::FxHashSet;
use shakedown_history::locks::LockEntry;

use super::fields::{Field, Kind, is_refusal, is_shared};
use crate::account::{Account, Suspect};
use crate::problem::Problem;
use crate::records::{Fields, Found, Lexicon, Model, Moment, Record, Rejection, Tally, Times};
use crate::renaming::Renaming;

/// An event, or a lease with its beginning and its end.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub line: u32,
    pub lock: Option<Arc<str>>,
    pub holder: Arc<str>,
    pub token: Option<u64>,
    pub kind: Kind,
    pub is_shared: bool,
    pub at: Moment,
    pub asked: Option<Moment>,
    pub renewed: Option<Moment>,
    pub released: Option<Moment>,
    pub expires: Option<Moment>,
    /// The length of the lease in nanoseconds.
    pub lasts: Option<u64>,
}

#[derive(Default)]
pub(super) struct Rows {
    renaming: Renaming,
    lexicon: Lexicon<Field>,
    pub all: Vec<Row>,
    pub times: Times,
    texts: FxHashSet<Arc<str>>,
    pub has_roles: bool,
    tool: Option<&'static str>,
    /// The names of the fields with the end of a lease, and with a name of the lock that may mean something else.
    expiry: Option<String>,
    vague_name: Option<(String, u32)>,
}

impl Model for Rows {
    fn add(&mut self, record: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        let mut fields = self.lexicon.fields(record);
        let is_foreign = |found: &Found<'_, Field>| match found.field {
            Field::Mode => is_shared(self.renaming.of(&found.text)).is_none(),
            // Nodes have many states, and resources return many results.
            Field::Event if matches!(&*found.named.name, "state" | "role") => {
                Kind::of(self.renaming.of(&found.text)).is_none()
            }
            Field::Status if found.named.name == "result" => {
                found.count().is_some_and(|number| !(400..600).contains(&number))
            }
            field => {
                found.cell().is_nested()
                    && matches!(field, Field::Lock | Field::Holder | Field::Event | Field::Status | Field::Lasts)
            }
        };
        fields.ignore(|found| !found.text.is_empty() && is_foreign(found));
        self.tool = self.tool.or(record.preset.map(|preset| preset.tool));
        let (kind, time) = self.kind(&fields)?;
        fields.are_distinct()?;
        let mut is_refused = kind == Kind::Refused;
        for found in [Field::Outcome, Field::Status, Field::Error].into_iter().flat_map(|field| fields.all(field)) {
            let expected = "an outcome: ok or refused, to which --rename translates other words";
            is_refused |=
                is_refusal(found.field, self.renaming.of(&found.text)).ok_or_else(|| found.wrong(expected))?;
        }
        if !is_refused {
            let row = self.row(&fields, kind, time, record.line)?;
            self.all.push(row);
        }
        fields.account(tally);
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.all.len() * 3 * (size_of::<Row>() + size_of::<LockEntry>()) / 2 + self.texts.len() * 64
    }
}

impl Rows {
    pub fn new(renaming: &Renaming) -> Rows {
        Rows { renaming: renaming.clone(), ..Rows::default() }
    }

    /// The meaning of a record, and the field with its time.
    fn kind(&self, fields: &Fields<'_, Field>) -> Result<(Kind, Field), Rejection> {
        let has = |field| fields.get(field).is_some();
        let words = || fields.all(Field::Event).map(|found| (found, self.renaming.of(&found.text)));
        // Any of several events may be a refusal, and any may be a known one.
        let kinds = || words().filter_map(|(found, word)| Some((found.rank, Kind::of(word)?)));
        let named = kinds().min_by_key(|(rank, kind)| (*kind != Kind::Refused, *rank)).map(|(_, kind)| kind);
        let by_status = || fields.all(Field::Status).filter_map(|found| Kind::of(self.renaming.of(&found.text))).next();
        let is_specific = |field| fields.get(field).is_some_and(|found| found.rank <= 3);
        let is_of_lock = has(Field::Token) || is_specific(Field::Holder) || is_specific(Field::Lock);
        let problem = match (named.or_else(|| by_status().filter(|_| !has(Field::Event))), words().next()) {
            _ if words().any(|(_, word)| word == "ignored") => return Err(Rejection::Other),
            // Kubernetes keeps a lease that was given up, without a holder.
            (None, _) if has(Field::Acquired) && has(Field::Renewed) && !has(Field::Holder) => {
                return Ok((Kind::Vacated, Field::Acquired));
            }
            (None | Some(Kind::Acquired), _) if has(Field::Acquired) => return Ok((Kind::Acquired, Field::Acquired)),
            (Some(Kind::Released | Kind::Expired | Kind::Renewed), _)
                if has(Field::Acquired) && (has(Field::Released) || !has(Field::Time)) =>
            {
                return Ok((Kind::Acquired, Field::Acquired));
            }
            (None, None) if has(Field::Renewed) => return Ok((Kind::Renewed, Field::Renewed)),
            (Some(kind), _) if has(Field::Time) && (is_of_lock || has(Field::Holder) || kind != Kind::Refused) => {
                return Ok((kind, Field::Time));
            }
            (None, None) if has(Field::Time) && has(Field::Token) && !ENDS.into_iter().any(has) => {
                return Ok((Kind::Wrote, Field::Time));
            }
            (Some(_), _) if is_of_lock || has(Field::Holder) => {
                Problem::new(0, "found an event without a time: expected `time`")
            }
            (None, Some((found, _))) if is_of_lock || has(Field::Holder) => {
                let expected = "an event, such as acquired, renewed, released or write. --rename translates other words; \
                                WORD=ignored makes such lines noise";
                found.wrong(expected)
            }
            _ if is_of_lock || has(Field::Released) && has(Field::Holder) => Problem::new(
                0,
                "found neither an `event`, nor `acquired`, nor a `token` with its `time`: --rename translates names",
            ),
            _ => return Err(Rejection::Noise),
        };
        Err(Rejection::Partial(problem))
    }

    fn row(&mut self, fields: &Fields<'_, Field>, kind: Kind, time: Field, line: u32) -> Result<Row, Problem> {
        let token = fields
            .get(Field::Token)
            .map(|found| found.count().ok_or_else(|| found.wrong("a whole number")))
            .transpose()?;
        // A role is that of the node that reports it, whoever its leader is.
        let is_role = matches!(kind, Kind::Leads | Kind::Follows);
        let holder =
            fields.all(Field::Holder).min_by_key(|found| (is_role && found.named.name == "leader", found.rank));
        // The resource may log only the token of an access.
        let is_anonymous = kind == Kind::Vacated || matches!(kind, Kind::Wrote | Kind::Read) && token.is_some();
        let holder = holder.map(|found| &*found.text).or(is_anonymous.then_some("a client"));
        let holder =
            self.text(holder.ok_or_else(|| Problem::new(0, "found no `holder`: --rename OLD=holder names it"))?);
        let lock = fields.get(Field::Lock);
        if let Some(found) =
            lock.filter(|found| self.vague_name.is_none() && found.rank > 0 && found.named.name == "name")
        {
            self.vague_name = Some((found.name().to_owned(), line));
        }
        let lock = lock.map(|lock| match fields.get(Field::Namespace) {
            Some(namespace) => self.text(&format!("{}/{}", namespace.text, lock.text)),
            None => self.text(&lock.text),
        });
        if let Some(found) = fields.get(Field::Expires).filter(|_| self.expiry.is_none()) {
            self.expiry = Some(found.name().to_owned());
        }
        self.has_roles |= is_role;
        let mut moment =
            |field| fields.get(field).filter(|found| found.text != "-").map(|found| self.times.read(found)).transpose();
        Ok(Row {
            at: moment(time)?.ok_or_else(|| Problem::new(0, "found no time"))?,
            asked: moment(Field::Asked)?,
            renewed: moment(Field::Renewed)?,
            released: moment(Field::Released)?,
            expires: moment(Field::Expires)?,
            lasts: fields.get(Field::Lasts).filter(|found| found.text != "-").map(Found::duration).transpose()?,
            is_shared: fields.get(Field::Mode).and_then(|found| is_shared(self.renaming.of(&found.text))) == Some(true),
            line,
            lock,
            holder,
            token,
            kind,
        })
    }

    fn text(&mut self, text: &str) -> Arc<str> {
        self.texts.get(text).cloned().unwrap_or_else(|| {
            let text: Arc<str> = text.into();
            self.texts.insert(Arc::clone(&text));
            text
        })
    }

    /// Decides the unit of times, and applies the rules that need all records.
    pub fn finish(&mut self, account: &mut Account) -> Result<(), Problem> {
        self.times.check()?;
        let is_reversed = |row: &&Row| {
            row.kind == Kind::Acquired
                && [row.released, row.expires].into_iter().flatten().any(|end| end.is_before(row.at))
        };
        if let Some(row) = self.all.iter().find(is_reversed) {
            let problem = format!(
                "the lease in line {} ends before it begins: expected a time, or its length as `ttl`",
                row.line
            );
            let lengths = self.expiry.iter().flat_map(|name| ["ttl_s", "ttl_ms"].map(|new| [(name, new)]));
            return Err(lengths.fold(problem.into(), Problem::or_rename));
        }
        // Small whole numbers may have any unit, which matters only beside times and durations that have one.
        let has_units = self.times.has_units || self.all.iter().any(|row| row.lasts.is_some());
        let unit = self.times.evident_unit().or((!has_units || !self.times.has_numbers()).then_some(1));
        self.times.unit =
            unit.ok_or_else(|| self.times.lacks_unit(": expected dates, or names with a unit", &["s", "ms"]))?;
        (account.tool, account.unit) = (self.tool, self.times.assumed_unit());
        account.known_suspects.extend(self.splitting_name());
        Ok(())
    }

    /// Loggers have a `name`, too. If it divides the holders among several locks, no two of them ever meet.
    fn splitting_name(&self) -> Option<Suspect> {
        let (field, line) = self.vague_name.clone()?;
        let mut locks: BTreeMap<Option<&Arc<str>>, BTreeSet<&str>> = BTreeMap::new();
        self.all.iter().for_each(|row| _ = locks.entry(row.lock.as_ref()).or_default().insert(&row.holder));
        let meaning = Some("ignored".to_owned());
        (locks.len() > 1).then_some(Suspect {
            field,
            line: line as usize,
            meaning,
            understood: "lock",
            is_likely: false,
        })
    }
}

const ENDS: [Field; 3] = [Field::Released, Field::Expires, Field::Lasts];
