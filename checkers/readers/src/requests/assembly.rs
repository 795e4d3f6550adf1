//! Turns the fields of all lines into attempts, once it is clear which unit plain numbers have and what a missing field
//! means. Each guess is named in the notes of the log.

use std::sync::Arc;

use shakedown_history::internal::quoted;
use shakedown_history::requests::{Attempt, AttemptOutcome, Trigger};

use super::fields::Field;
use super::record::{Request, Requests};
use super::{RequestLog, RetriesShown, last_numbers, outcome};
use crate::account::Account;
use crate::problem::Problem;
use crate::records::{Times, Timestamp, plain};

/// The meaning of the fields in this log.
struct Conventions {
    is_grpc: bool,
    /// The outcome of a request that states none.
    unstated: AttemptOutcome,
    retries: RetriesShown,
    /// Some clients count attempts from 0.
    counts_from_zero: bool,
}

/// The names for a request that states none.
struct DefaultNames {
    caller: Arc<str>,
    callee: Arc<str>,
    class: Arc<str>,
}

impl Conventions {
    /// The outcome that the status stands for. Load generators write 0 if there was no answer.
    fn by_status(&self, record: &Request) -> Option<AttemptOutcome> {
        match record.status {
            Some(code) if self.is_grpc => Some(outcome::of_grpc_code(code)),
            Some(status) if status > 0 => Some(outcome::of_http_status(status)),
            _ => None,
        }
    }

    /// The outcome. What the client says counts more than the status, because an answer may be incomplete or wrong.
    fn outcome(&self, record: &Request) -> Option<AttemptOutcome> {
        use AttemptOutcome::{Failed, Ok, TimedOut};
        // An error says more than that the request failed.
        let stated = record
            .outcome
            .filter(|outcome| *outcome != Failed || record.by_error != Some(TimedOut))
            .or(record.by_error);
        match (self.by_status(record), stated) {
            // The status says more than that it failed.
            (Some(status), Some(Failed)) if status != Ok => Some(status),
            (Some(status), Some(_)) if record.outcome.is_none() && status != Ok => Some(status),
            (_, Some(stated)) => Some(stated),
            // Servers and load generators write 0 if there was no answer.
            (status, None) => status.or(record.status.map(|_| TimedOut)),
        }
    }

    /// True if the status says something else than the outcome that counts.
    fn is_contradicted(&self, record: &Request) -> bool {
        let both = self.by_status(record).zip(self.outcome(record));
        both.is_some_and(|(status, outcome)| (status == AttemptOutcome::Ok) != (outcome == AttemptOutcome::Ok))
    }

    /// Returns the attempt that a line describes. `other` is a number for a request without an identifier.
    fn attempt(&self, record: Request, other: u64, log: &Requests, names: &DefaultNames) -> Result<Attempt, String> {
        let (start, end) = start_and_end(&record, &log.times);
        if end.is_some_and(|end| end < start) {
            return Err(format!("the request in line {} ends before it starts", record.line));
        }

        let number = match self.retries {
            RetriesShown::ByCount => record.total,
            _ => record.number.or(record.total),
        };
        Ok(Attempt {
            // Requests without an identifier get numbers that no other request has.
            request: record.id.unwrap_or(u64::MAX - other),
            outcome: self.outcome(&record).unwrap_or(self.unstated),
            caller: record.caller.unwrap_or_else(|| Arc::clone(&names.caller)),
            callee: record.callee.unwrap_or_else(|| Arc::clone(&names.callee)),
            class: record.class.unwrap_or_else(|| Arc::clone(&names.class)),
            number: number.map_or(1, |number| number.saturating_add(self.counts_from_zero.into()).max(1)),
            start,
            end,
            deadline: log.later_time(record.deadline, start, record.timeout),
            work_began: log.later_time(record.work_began, start, record.queued),
        })
    }
}

/// In nanoseconds. The duration supplies the time that a request lacks.
fn start_and_end(record: &Request, times: &Times) -> (u64, Option<u64>) {
    let end = record.end.map(|end| times.nanoseconds(end));
    let Some(start) = record.start.map(|start| times.nanoseconds(start)) else {
        let end = end.unwrap_or_default();
        return (end.saturating_sub(record.duration.unwrap_or_default()), Some(end));
    };
    (start, end.or(record.duration.map(|duration| start.saturating_add(duration))))
}

impl Requests {
    /// Turns the requests into attempts.
    pub(crate) fn finish(mut self, account: &mut Account) -> Result<RequestLog, Problem> {
        self.notes.extend(last_numbers::resolve(&self.last_numbers, &mut self.all));
        if self.all.iter().all(|record| record.end.is_none() && record.duration.is_none()) {
            return Err(Problem::new(0, "no request has an end: expected `end`, or a duration such as `latency_ms`"));
        }

        let mut notes: Vec<String> = self.notes.iter().map(|note| (*note).to_owned()).collect();
        let omitting = self.preset.filter(|preset| preset.omits_unanswered);
        notes.extend(omitting.map(|preset| format!("{} leaves out requests without an answer", preset.tool)));

        self.settle_times(account, &mut notes)?;
        account.tool = self.preset.map(|preset| preset.tool);
        account.unit = self.times.assumed_unit();

        let conventions = self.conventions()?;
        self.note_conventions(&conventions, &mut notes);
        self.check_later_times()?;
        account.doubt = self.doubt_about_queueing(&conventions);

        let (attempts, lines) = self.take_attempts(&conventions)?.into_iter().unzip();
        Ok(RequestLog {
            attempts,
            lines,
            trigger: Trigger::for_faults(self.trigger_times(true), self.trigger_times(false)),
            other_lines: account.noise as usize,
            notes,
            retries: conventions.retries,
            omits_unanswered: omitting.is_some(),
            callers_by_service: self.names_services && !self.fields.contains_key(&Field::Caller),
            fields: self.fields.into_keys().collect(),
        })
    }

    /// Decides the order of dates and the unit of plain numbers.
    fn settle_times(&mut self, account: &mut Account, notes: &mut Vec<String>) -> Result<(), Problem> {
        self.times.check()?;
        self.later_times.check()?;

        self.times.order_dates(&self.renaming, account)?;
        self.later_times.order_dates(&self.renaming, account)?;

        self.times.unit = self.unit_of_times(notes)?;
        self.later_times.unit = self.later_times.calendar_unit().unwrap_or(self.times.unit);
        Ok(())
    }

    /// Names a request that was served too late, and lacks the time in the queue that other requests have.
    fn doubt_about_queueing(&self, conventions: &Conventions) -> Option<String> {
        let name = self.fields.get(&Field::Queued)?;
        let mut late =
            self.all.iter().filter(|request| request.timeout.is_some() && request.duration > request.timeout);
        let Request { line, .. } =
            late.find(|request| conventions.outcome(request) == Some(AttemptOutcome::Ok) && request.queued.is_none())?;
        Some(format!("line {line} was answered after its timeout, but has no `{name}`, which other lines have"))
    }

    /// Returns all attempts in the order of their starts, each with its line.
    fn take_attempts(&mut self, conventions: &Conventions) -> Result<Vec<(Attempt, u32)>, String> {
        // `--rename normal=batch` also concerns requests without a class.
        let names = DefaultNames { caller: "client".into(), callee: "service".into(), class: self.text("normal") };

        let all = std::mem::take(&mut self.all);
        let mut attempts = Vec::with_capacity(all.len() + self.unlisted);
        for (record, other) in all.into_iter().zip(0..) {
            let line = record.line;
            let last = conventions.attempt(record, other, self, &names)?;
            if conventions.retries == RetriesShown::ByCount {
                // Only their number is known.
                let earlier = |number| Attempt { number, end: None, outcome: AttemptOutcome::Failed, ..last.clone() };
                attempts.extend((1..last.number).map(|number| (earlier(number), line)));
            }
            attempts.push((last, line));
        }

        attempts.sort_by_key(|(attempt, _)| attempt.start);
        Ok(attempts)
    }

    /// A time that a request states either itself, or as a delay after its start.
    fn later_time(&self, time: Option<Timestamp>, start: u64, delay: Option<u64>) -> Option<u64> {
        time.map(|time| self.later_times.nanoseconds(time)).or(delay.map(|delay| start.saturating_add(delay)))
    }

    /// The times at which the trigger begins, or else those at which it ends.
    fn trigger_times(&self, begins: bool) -> impl Iterator<Item = u64> {
        let changes = self.trigger.iter().filter(move |(is_beginning, _)| *is_beginning == begins);
        changes.map(|(_, time)| self.times.nanoseconds(*time))
    }

    fn conventions(&self) -> Result<Conventions, String> {
        let has = |field: Field| self.fields.contains_key(&field);
        let unstated = if has(Field::Outcome) || has(Field::Status) {
            AttemptOutcome::TimedOut
        } else if has(Field::Error) {
            AttemptOutcome::Ok
        } else {
            return Err("no request has an outcome: expected `outcome` or `status`".to_owned());
        };

        let retries = if has(Field::Attempt) || has(Field::Retry) || self.repeat_identifiers() {
            RetriesShown::ByLine
        } else if has(Field::Attempts) || has(Field::Retries) {
            RetriesShown::ByCount
        } else {
            RetriesShown::No
        };
        let counts_from_zero =
            retries == RetriesShown::ByLine && self.all.iter().any(|record| record.number.or(record.total) == Some(0));

        Ok(Conventions { is_grpc: self.has_grpc_codes(), unstated, retries, counts_from_zero })
    }

    /// HTTP statuses begin at 100. A 0 alone is a success only in a `code`, and without an error beside it.
    fn has_grpc_codes(&self) -> bool {
        match self.greatest_status() {
            Some(0) => {
                let is_code = self.fields.get(&Field::Status).is_some_and(|name| plain(name) == "code");
                let mut outcomes = self.all.iter().flat_map(|record| [record.outcome, record.by_error]).flatten();
                is_code && outcomes.all(|outcome| outcome == AttemptOutcome::Ok)
            }
            Some(greatest) => greatest <= 16,
            None => false,
        }
    }

    fn greatest_status(&self) -> Option<u32> {
        self.all.iter().filter_map(|record| record.status).max()
    }

    fn note_conventions(&self, conventions: &Conventions, notes: &mut Vec<String>) {
        notes.extend(self.contradictions(&self.all, conventions));

        let unknown = self.all.iter().filter(|record| conventions.outcome(record).is_none()).count();
        if unknown > 0 {
            notes.push(match conventions.unstated {
                AttemptOutcome::Ok => "requests without an `error` count as successful".to_owned(),
                _ if unknown == 1 => "1 request has no outcome, and counts as unanswered".to_owned(),
                _ => format!("{unknown} requests have no outcome, and count as unanswered"),
            });
        }

        if conventions.is_grpc {
            notes.push("the statuses were read as codes of gRPC, where 0 is a success".to_owned());
        } else if self.greatest_status() == Some(0) {
            notes.push("status 0 was read as a request without an answer; for codes of gRPC, --rename the field to grpc_status".to_owned());
        }

        if conventions.retries == RetriesShown::ByCount {
            notes.push("each line was read as a request with all its attempts".to_owned());
        }
    }

    /// Names the requests whose status contradicts another field.
    fn contradictions(&self, all: &[Request], conventions: &Conventions) -> Option<String> {
        let mut contradicted = all.iter().filter(|record| conventions.is_contradicted(record));
        let first = contradicted.next()?;
        let field = if first.outcome.is_some() { Field::Outcome } else { Field::Error };
        let [status, other] = [Field::Status, field].map(|field| self.fields.get(&field).map_or("", String::as_str));
        let (line, more) = (first.line, contradicted.count());
        let count = if more == 0 { "1 request has".to_owned() } else { format!("{} requests have", more + 1) };
        Some(format!(
            "{count} a `{status}` that contradicts `{other}`, as in line {line}; `{other}` counts. To \
             judge by `{status}`: --rename {}",
            quoted(&format!("{other}=ignored"))
        ))
    }

    /// Reports durations that were taken for times, such as `"deadline":500`.
    fn check_later_times(&self) -> Result<(), Problem> {
        for (field, right) in [(Field::Deadline, "deadline_ms"), (Field::WorkBegan, "queue_ms")] {
            let is_early = |request: &Request| {
                let time = if field == Field::Deadline { request.deadline } else { request.work_began };
                let time = self.later_times.nanoseconds(time.filter(|time| time.plain().is_some())?);
                Some(time < self.times.nanoseconds(request.start.or(request.end)?))
            };
            let (all, early) = self
                .all
                .iter()
                .filter_map(is_early)
                .fold((0, 0), |(all, early), is| (all + 1, early + usize::from(is)));
            if let Some(name) = self.fields.get(&field).filter(|_| 2 * early > all) {
                let problem = format!("`{name}` is earlier than the start of most requests, and may count from there");
                return Err(Problem::from(problem).or_rename([(name, right)]));
            }
        }
        Ok(())
    }
}
