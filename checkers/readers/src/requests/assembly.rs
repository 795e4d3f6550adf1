//! Turns the fields of all lines into attempts, once it is clear which unit plain numbers have and what a missing field
//! means. Each guess is named in the notes of the log.

use std::sync::Arc;

use shakedown_history::requests::{Attempt, AttemptOutcome, Trigger};

use super::fields::Field;
use super::record::{Record, Records};
use super::time::{Moment, calendar_unit};
use super::{RequestLog, RetriesShown, last_numbers, outcome};

/// The meaning of the fields in this log.
struct Conventions {
    /// The unit of times that are plain numbers, in nanoseconds.
    unit: f64,
    /// The unit of deadlines and of the times at which work began, in nanoseconds.
    later_unit: f64,
    is_grpc: bool,
    /// The outcome of a request that states none.
    unstated: AttemptOutcome,
    retries: RetriesShown,
    /// Some clients count attempts from 0.
    counts_from_zero: bool,
}

impl Conventions {
    /// The outcome that the status stands for. Load generators write 0 if there was no answer.
    fn by_status(&self, record: &Record) -> Option<AttemptOutcome> {
        match record.status {
            Some(code) if self.is_grpc => Some(outcome::of_grpc_code(code)),
            Some(status) if status > 0 => Some(outcome::of_http_status(status)),
            _ => None,
        }
    }

    /// The outcome. What the client says counts more than the status, because an answer may be incomplete or wrong.
    fn outcome(&self, record: &Record) -> Option<AttemptOutcome> {
        use AttemptOutcome::{Failed, Ok};
        let stated = record.outcome.or(record.by_error);
        match (self.by_status(record), stated) {
            // The status says more than that it failed.
            (Some(status), Some(Failed)) if status != Ok => Some(status),
            (Some(status), Some(_)) if record.outcome.is_none() && status != Ok => Some(status),
            (_, Some(stated)) => Some(stated),
            // A load generator that got no answer writes 0.
            (status, None) => status.or(record.status.map(|_| Failed)),
        }
    }

    /// True if the status says something else than the outcome that counts.
    fn is_contradicted(&self, record: &Record) -> bool {
        let both = self.by_status(record).zip(self.outcome(record));
        both.is_some_and(|(status, outcome)| (status == AttemptOutcome::Ok) != (outcome == AttemptOutcome::Ok))
    }

    /// Returns the attempt that a line describes. `other` is a number for a request without an identifier.
    fn attempt(
        &self,
        record: Record,
        other: u64,
        [client, service, normal]: &[Arc<str>; 3],
    ) -> Result<Attempt, String> {
        let at = |moment: Moment| moment.nanoseconds(self.unit);
        let (start, end) = match (record.start.map(at), record.end.map(at), record.duration) {
            (Some(start), Some(end), _) => (start, Some(end)),
            (Some(start), None, duration) => (start, duration.map(|duration| start.saturating_add(duration))),
            (None, end, duration) => {
                let end = end.unwrap_or_default();
                (end.saturating_sub(duration.unwrap_or_default()), Some(end))
            }
        };
        if end.is_some_and(|end| end < start) {
            return Err(format!("the request in line {} ends before it starts", record.line));
        }
        let after = |time: u64| start.saturating_add(time);
        let later = |moment: Moment| moment.nanoseconds(self.later_unit);
        let number = match self.retries {
            RetriesShown::ByCount => record.total,
            _ => record.number.or(record.total),
        };
        Ok(Attempt {
            // Requests without an identifier get numbers that no other request has.
            request: record.request.unwrap_or(u64::MAX - other),
            outcome: self.outcome(&record).unwrap_or(self.unstated),
            caller: record.caller.unwrap_or_else(|| Arc::clone(client)),
            callee: record.callee.unwrap_or_else(|| Arc::clone(service)),
            class: record.class.unwrap_or_else(|| Arc::clone(normal)),
            number: number.map_or(1, |number| number.saturating_add(self.counts_from_zero.into()).max(1)),
            start,
            end,
            deadline: record.deadline.map(later).or(record.timeout.map(after)),
            work_began: record.work_began.map(later).or(record.queued.map(after)),
        })
    }
}

impl Records<'_> {
    /// Turns the records into attempts.
    pub fn finish(mut self) -> Result<RequestLog, String> {
        let mut all = std::mem::take(&mut self.all);
        self.notes.extend(last_numbers::resolve(&self.last_numbers, &mut all));
        if all.iter().all(|record| record.end.is_none() && record.duration.is_none()) {
            return Err("no request has an end: expected `end`, or a duration such as `latency_ms`".to_owned());
        }
        let mut notes: Vec<String> = self.notes.iter().map(|note| (*note).to_owned()).collect();
        let conventions = self.conventions(&all, &mut notes)?;
        self.check_later_times(&all, &conventions)?;
        // `--rename normal=batch` also concerns requests without a class.
        let names = [Arc::from("client"), Arc::from("service"), self.text("normal")];
        let mut attempts = Vec::with_capacity(all.len() + self.unlisted);
        for (record, other) in all.into_iter().zip(0..) {
            let line = record.line;
            let last = conventions.attempt(record, other, &names)?;
            if conventions.retries == RetriesShown::ByCount {
                // Only their number is known.
                let earlier = |number| Attempt { number, end: None, outcome: AttemptOutcome::Failed, ..last.clone() };
                attempts.extend((1..last.number).map(|number| (earlier(number), line)));
            }
            attempts.push((last, line));
        }
        attempts.sort_by_key(|(attempt, _)| attempt.start);
        let times = |begins: bool| {
            let trigger = self.trigger.iter().filter(move |(is, _)| *is == begins);
            trigger.map(|(_, time)| time.nanoseconds(conventions.unit))
        };
        let trigger = Trigger::of_faults(times(true), times(false));
        let (attempts, lines) = attempts.into_iter().unzip();
        Ok(RequestLog {
            attempts,
            lines,
            trigger,
            other_lines: self.other_lines,
            notes,
            retries: conventions.retries,
            omits_unanswered: self.omits_unanswered,
            callers_by_service: self.names_services && !self.fields.contains(&Field::Caller),
            fields: self.fields,
        })
    }

    fn conventions(&self, all: &[Record], notes: &mut Vec<String>) -> Result<Conventions, String> {
        let has = |field: Field| self.fields.contains(&field);
        let unstated = if has(Field::Outcome) || has(Field::Status) {
            AttemptOutcome::TimedOut
        } else if has(Field::Error) {
            AttemptOutcome::Ok
        } else {
            return Err("no request has an outcome: expected `outcome` or `status`".to_owned());
        };
        let codes = || all.iter().filter_map(|record| record.status);
        let unit = self.unit_of_times(all, notes)?;
        let later = all.iter().flat_map(|record| [record.deadline, record.work_began]).flatten();
        let retries = if has(Field::Attempt) || has(Field::Retry) || self.repeat_identifiers(all) {
            RetriesShown::ByLine
        } else if has(Field::Attempts) || has(Field::Retries) {
            RetriesShown::ByCount
        } else {
            RetriesShown::No
        };
        let counts_from_zero = all.iter().any(|record| record.number.or(record.total) == Some(0));
        let fails = |record: &Record| {
            [record.outcome, record.by_error].into_iter().flatten().any(|outcome| outcome != AttemptOutcome::Ok)
        };
        let conventions = Conventions {
            unit,
            later_unit: calendar_unit(later.filter_map(Moment::plain)).unwrap_or(unit),
            // HTTP statuses begin at 100. Load generators write 0 beside an error.
            is_grpc: codes().max().is_some_and(|most| most <= 16 && (most > 0 || !all.iter().any(fails))),
            unstated,
            retries,
            counts_from_zero: counts_from_zero && retries == RetriesShown::ByLine,
        };
        notes.extend(self.contradictions(all, &conventions));
        let unknown = all.iter().filter(|record| conventions.outcome(record).is_none()).count();
        if unknown > 0 {
            notes.push(match unstated {
                AttemptOutcome::Ok => "requests without an `error` count as successful".to_owned(),
                _ => format!("{unknown} requests have no outcome, and count as unanswered"),
            });
        }
        if conventions.is_grpc {
            notes.push("the statuses were read as codes of gRPC, where 0 is a success".to_owned());
        }
        if retries == RetriesShown::ByCount {
            notes.push("each line was read as a request with all its attempts".to_owned());
        }
        Ok(conventions)
    }

    /// Names the requests whose status contradicts another field.
    fn contradictions(&self, all: &[Record], conventions: &Conventions) -> Option<String> {
        let mut contradicted = all.iter().filter(|record| conventions.is_contradicted(record));
        let first = contradicted.next()?;
        let field = if first.outcome.is_some() { Field::Outcome } else { Field::Error };
        let name = |field| self.columns.iter().find(|(_, column)| column.is_some_and(|column| column.field == field));
        let [status, other] = [Field::Status, field].map(|field| name(field).map_or("", |(name, _)| name.as_str()));
        let (line, more) = (first.line, contradicted.count());
        let count = if more == 0 { "1 request has".to_owned() } else { format!("{} requests have", more + 1) };
        Some(format!(
            "{count} a `{status}` that contradicts `{other}`, as in line {line}; `{other}` counts. To \
             judge by `{status}`: --rename {other}=ignored"
        ))
    }

    /// Reports durations that were taken for times, such as `"deadline":500`.
    fn check_later_times(&self, all: &[Record], conventions: &Conventions) -> Result<(), String> {
        for (field, right) in [(Field::Deadline, "deadline_ms"), (Field::WorkBegan, "queue_ms")] {
            let of = |record: &Record| if field == Field::Deadline { record.deadline } else { record.work_began };
            let plain = |record: &Record| {
                let time = of(record).filter(|time| time.plain().is_some())?.nanoseconds(conventions.later_unit);
                Some(time < record.start.or(record.end)?.nanoseconds(conventions.unit))
            };
            let (all, early) =
                all.iter().filter_map(plain).fold((0, 0), |(all, early), is| (all + 1, early + usize::from(is)));
            if 2 * early > all {
                let names = self.without_unit(&[field]);
                let name = names.first().copied().unwrap_or_default();
                return Err(format!(
                    "`{name}` is earlier than the start of {early} requests: if it counts from the start, --rename \
                     {name}={right}"
                ));
            }
        }
        Ok(())
    }
}
