//! Maps records to the events and leases of locks.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use shakedown_history::locks::LockEntry;

use super::fields::{Field, Kind, is_level_or_state, is_refusal, is_shared, mode_in};
use super::names::Names;
use crate::account::{Account, Suspect};
use crate::problem::Problem;
use crate::records::{Fields, Found, Lexicon, Model, Record, Rejection, SECOND, Tally, Times, Timestamp, plain};
use crate::renaming::Renaming;

/// An event, or a lease with its beginning and its end.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub line: u32,
    pub lock: Option<Arc<str>>,
    pub holder: Arc<str>,
    pub token: Option<u64>,
    pub kind: Kind,
    /// `None` if the record has no mode.
    pub is_shared: Option<bool>,
    pub at: Timestamp,
    pub asked: Option<Timestamp>,
    pub renewed: Option<Timestamp>,
    pub released: Option<Timestamp>,
    pub expires: Option<Timestamp>,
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
    /// The name of the field with the end of a lease.
    expiry: Option<String>,
    names: Names,
    /// Fields with a known name that were ignored, but may have a meaning.
    suspects: Vec<Suspect>,
    /// The status `info` may be the level of a logger, but beside `ok` also an unknown outcome.
    first_info_line: Option<u32>,
    has_ok_status: bool,
}

impl Model for Rows {
    fn add(&mut self, record: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        let mut fields = self.lexicon.fields(record);
        // An unknown word such as `role=joining` is a problem only if the record would otherwise count as a write.
        let foreign = fields.all(Field::Event).chain(fields.all(Field::Mode)).find(|found| self.is_foreign(found));
        let unknown_role = foreign.filter(|found| !found.cell().is_nested()).map(|found| {
            found.wrong("a role, such as leader or follower, or an `event`").or_rename([(found.name(), "ignored")])
        });

        for found in fields.all(Field::Status) {
            let is = |word| self.renaming.of(&found.text).eq_ignore_ascii_case(word);
            self.first_info_line = self.first_info_line.or(is("info").then_some(record.line));
            self.has_ok_status = self.has_ok_status || is("ok");
        }

        fields.ignore(|found| !found.text.is_empty() && self.is_foreign(found));
        self.tool = self.tool.or(record.preset.map(|preset| preset.tool));
        let (kind, time) = self.kind(&fields, record)?;
        if kind == Kind::Wrote && fields.get(Field::Event).is_none() {
            unknown_role.or_else(|| report_of_node(&fields)).map_or(Ok(()), Err)?;
        }
        fields.are_distinct()?;
        self.ignore_ambiguous(&mut fields, kind, record.line);

        // A refused request has changed nothing, so it gets no row.
        let mut is_refused = kind == Kind::Refused;
        for found in [Field::Outcome, Field::Status, Field::Error].into_iter().flat_map(|field| fields.all(field)) {
            let expected = "an outcome: ok or refused, to which --rename translates other words";
            is_refused |=
                is_refusal(found.field, self.renaming.of(&found.text)).ok_or_else(|| found.wrong(expected))?;
        }
        if !is_refused {
            let row = self.row(&fields, kind, time, record.line)?;
            self.names.add(&row, fields.get(Field::Lock), record);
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
    pub(crate) fn new(renaming: &Renaming) -> Rows {
        Rows { renaming: renaming.clone(), ..Rows::default() }
    }

    /// True if the name of a field is known, but its content shows that it means something else.
    fn is_foreign(&self, found: &Found<'_, Field>) -> bool {
        let word = || self.renaming.of(&found.text);
        match found.field {
            Field::Mode => mode_in(&found.named.name, word()).is_none(),
            // Nodes have many states.
            Field::Event if matches!(&*found.named.name, "state" | "role") => Kind::from_word(word()).is_none(),
            Field::Status => found.cell().is_nested() || is_level_or_state(word()),
            Field::Lock | Field::Holder | Field::Event | Field::Lasts => found.cell().is_nested(),
            _ => false,
        }
    }

    /// Ignores a `result` that may be data or an outcome, and a `read` beside a hold, which may be its purpose or its
    /// mode. Both become suspects.
    fn ignore_ambiguous(&mut self, fields: &mut Fields<'_, Field>, kind: Kind, line: u32) {
        let is_data = |found: &Found<'_, Field>| {
            found.field == Field::Status
                && found.named.name == "result"
                && (found.count().is_some()
                    || kind == Kind::Read && Kind::from_word(self.renaming.of(&found.text)).is_none())
        };

        // As an outcome, such a result would matter only if it is a refusal.
        let refusals = fields.all(Field::Status).filter(|found| is_data(found));
        let refusals = refusals.filter(|found| is_refusal(Field::Status, self.renaming.of(&found.text)) == Some(true));
        let modes = fields.all(Field::Event).filter(|found| {
            kind == Kind::Acquired && !fields.has(Field::Mode) && is_shared(self.renaming.of(&found.text)) == Some(true)
        });

        for (found, meaning) in refusals.map(|found| (found, "status")).chain(modes.map(|found| (found, "mode"))) {
            if self.suspects.iter().all(|suspect| suspect.field != found.name()) {
                self.suspects.push(Suspect {
                    field: found.name().to_owned(),
                    line: line as usize,
                    meaning: Some(meaning.to_owned()),
                    understood: "ignored",
                    is_likely: true,
                });
            }
        }
        fields.ignore(is_data);
    }

    /// The meaning of a record, and the field with its time.
    fn kind(&self, fields: &Fields<'_, Field>, record: &Record<'_>) -> Result<(Kind, Field), Rejection> {
        if fields.all(Field::Event).any(|found| self.renaming.of(&found.text) == "ignored") {
            return Err(Rejection::Other);
        }

        let stated = self.stated_kind(fields);
        if let Some(kind) = kind_of_lease(stated, fields) {
            return Ok((kind, Field::Acquired));
        }
        kind_of_event(stated, fields).ok_or_else(|| self.rejection(stated, fields, record))
    }

    /// The kind that the event of a record names, or its status if it has no event.
    fn stated_kind(&self, fields: &Fields<'_, Field>) -> Option<Kind> {
        let kind_in = |found: &Found<'_, Field>| Kind::from_word(self.renaming.of(&found.text));
        if fields.get(Field::Event).is_none() {
            return fields.all(Field::Status).find_map(kind_in);
        }

        // Any of several events may be a refusal, and any may be a known one.
        let kinds = fields.all(Field::Event).filter_map(|found| Some((found.rank, kind_in(found)?)));
        kinds.min_by_key(|(rank, kind)| (*kind != Kind::Refused, *rank)).map(|(_, kind)| kind)
    }

    /// The reason why a record is neither a lease nor an event.
    fn rejection(&self, stated: Option<Kind>, fields: &Fields<'_, Field>, record: &Record<'_>) -> Rejection {
        let has = |field| fields.get(field).is_some();
        let is_of_lock = is_of_lock(fields);

        if is_of_lock || has(Field::Holder) {
            if stated.is_some() {
                return Rejection::Partial(Problem::new(0, "found an event without a time: expected `time`"));
            }
            if let Some(event) = fields.all(Field::Event).next() {
                let expected = "an event, such as acquired, renewed, released or write. --rename translates other words; \
                                WORD=ignored skips such lines";
                return Rejection::Partial(event.wrong(expected));
            }
        }

        if !has(Field::Token) && !ENDS.into_iter().any(has) && self.is_message(record) {
            return Rejection::Noise;
        }
        if is_of_lock || has(Field::Released) && has(Field::Holder) {
            let problem =
                "found neither an `event`, nor `acquired`, nor a `token` with its `time`: --rename translates names";
            return Rejection::Partial(Problem::new(0, problem));
        }
        Rejection::Noise
    }

    /// True for a message of a logger that mentions no event.
    fn is_message(&self, record: &Record<'_>) -> bool {
        let mut others = record
            .fields
            .iter()
            .filter(|named| !matches!(Field::from_name(&named.name), Some(Field::Lock | Field::Holder)));
        record.fields.iter().any(|named| matches!(&*plain(&named.name), "msg" | "message"))
            && !others.any(|named| Kind::is_mentioned(self.renaming.of(&named.cell.text())))
    }

    /// Reads the fields of a record of this kind. `time` is the field that says when it happened.
    fn row(&mut self, fields: &Fields<'_, Field>, kind: Kind, time: Field, line: u32) -> Result<Row, Problem> {
        let token = fields
            .get(Field::Token)
            .map(|found| {
                found.count().ok_or_else(|| found.wrong("a whole number").or_rename([(found.name(), "ignored")]))
            })
            .transpose()?;

        // A role describes the node that logged the line, so prefer any other holder field to `leader`.
        let is_role = matches!(kind, Kind::Leads | Kind::Follows);
        let holder =
            fields.all(Field::Holder).min_by_key(|found| (is_role && found.named.name == "leader", found.rank));
        // The resource may log only the token of an access.
        let is_anonymous = kind == Kind::Vacated || matches!(kind, Kind::Wrote | Kind::Read) && token.is_some();
        let holder = holder.map(|found| &*found.text).or(is_anonymous.then_some("a client"));
        let holder =
            self.text(holder.ok_or_else(|| Problem::new(0, "found no `holder`: --rename OLD=holder names it"))?);

        let lock = fields.get(Field::Lock).map(|lock| match fields.get(Field::Namespace) {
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
            is_shared: fields
                .get(Field::Mode)
                .and_then(|found| mode_in(&found.named.name, self.renaming.of(&found.text))),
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
    pub(crate) fn finish(&mut self, account: &mut Account) -> Result<(), Problem> {
        self.times.check()?;
        self.times.order_dates(&self.renaming, account)?;

        let is_reversed = |row: &&Row| {
            row.kind == Kind::Acquired
                && [row.released, row.expires].into_iter().flatten().any(|end| end.is_before(row.at))
        };
        if let Some(row) = self.all.iter().find(is_reversed) {
            let problem = format!(
                "the lease in line {} ends before it begins: expected a time, or its length as `ttl`",
                row.line
            );
            return Err(self.ends_as_lengths(problem));
        }

        if self.has_ok_status
            && let Some(line) = self.first_info_line
        {
            let problem = format!(
                "the status `info` in line {line} may be an unknown outcome, since others are `ok`: --rename translates it to ok or refused"
            );
            return Err(problem.into());
        }

        let is_date = |row: &Row| matches!(row.at, Timestamp::Exact(time) | Timestamp::MonthFirst(time) if time > 1_000_000_000 * SECOND);
        if self.times.has_numbers() && self.times.calendar_unit().is_none() && self.all.iter().any(is_date) {
            let problem = "found dates beside numbers that do not count from 1970: expected all times from one clock";
            return Err(self.ends_as_lengths(problem.to_owned()));
        }

        // Small whole numbers may have any unit, which matters only beside times and durations that have one.
        let has_units = self.times.has_units || self.all.iter().any(|row| row.lasts.is_some());
        let unit = self.times.evident_unit().or((!has_units || !self.times.has_numbers()).then_some(1));
        self.times.unit =
            unit.ok_or_else(|| self.times.lacks_unit(": expected dates, or names with a unit", &["s", "ms"]))?;

        account.tool = self.tool;
        account.unit = self.times.assumed_unit();
        account.known_suspects.append(&mut self.suspects);
        self.names.finish(&self.all, account)
    }

    /// A problem that advises to read the ends of leases as their lengths.
    fn ends_as_lengths(&self, problem: String) -> Problem {
        let lengths = self.expiry.iter().flat_map(|name| ["ttl_s", "ttl_ms"].map(|new| [(name, new)]));
        lengths.fold(problem.into(), Problem::or_rename)
    }
}

/// The meaning of a record whose time is that of the field `acquired`.
fn kind_of_lease(stated: Option<Kind>, fields: &Fields<'_, Field>) -> Option<Kind> {
    let has = |field| fields.get(field).is_some();
    if !has(Field::Acquired) {
        return None;
    }

    match stated {
        // Kubernetes keeps a lease that was given up, without a holder.
        None if has(Field::Renewed) && !has(Field::Holder) => Some(Kind::Vacated),
        None | Some(Kind::Acquired) => Some(Kind::Acquired),
        // The word in a lease says what it was for, or how it ended.
        Some(kind) if !has(Field::Time) && kind != Kind::Refused => Some(Kind::Acquired),
        Some(Kind::Released | Kind::Expired | Kind::Renewed) if has(Field::Released) => Some(Kind::Acquired),
        Some(_) => None,
    }
}

/// The meaning of any other record, and the field with its time.
fn kind_of_event(stated: Option<Kind>, fields: &Fields<'_, Field>) -> Option<(Kind, Field)> {
    let has = |field| fields.get(field).is_some();
    match stated {
        Some(Kind::Refused) if !is_of_lock(fields) && !has(Field::Holder) => None,
        Some(kind) => has(Field::Time).then_some((kind, Field::Time)),
        None if has(Field::Event) => None,
        None if has(Field::Renewed) => Some((Kind::Renewed, Field::Renewed)),
        None if has(Field::Time) && has(Field::Token) && !ENDS.into_iter().any(has) => Some((Kind::Wrote, Field::Time)),
        None => None,
    }
}

/// True if a record has a token, or a holder or a lock under one of their first names.
fn is_of_lock(fields: &Fields<'_, Field>) -> bool {
    let is_specific = |field| fields.get(field).is_some_and(|found| found.rank <= 3);
    fields.get(Field::Token).is_some() || is_specific(Field::Holder) || is_specific(Field::Lock)
}

/// Without an event, a `term` or a `leader` is more likely the view of a node than an access of the resource.
fn report_of_node(fields: &Fields<'_, Field>) -> Option<Problem> {
    let mut named = fields.all(Field::Token).chain(fields.all(Field::Holder));
    let found = named.find(|found| found.rank > 0 && matches!(&*plain(found.name()), "term" | "leader"))?;
    let meaning = if found.field == Field::Token { "token" } else { "holder" };
    let name = found.name();
    Some(Problem::from(format!(
        "found `{name}` without a `role` or an `event`: expected one, or --rename {name}={meaning} if the line is an access of the resource"
    )))
}

const ENDS: [Field; 3] = [Field::Released, Field::Expires, Field::Lasts];
