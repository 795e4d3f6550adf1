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
use crate::records::{Timestamp, plain};

/// The meaning of the fields in this log.
struct Conventions {
    is_grpc: bool,
    /// The outcome of a request that states none.
    unstated: AttemptOutcome,
    retries: RetriesShown,
    /// Some clients count attempts from 0.
    counts_from_zero: bool,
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
    fn attempt(
        &self,
        record: Request,
        other: u64,
        log: &Requests,
        [client, service, normal]: &[Arc<str>; 3],
    ) -> Result<Attempt, String> {
        let at = |moment: Timestamp| log.times.nanoseconds(moment);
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
        let later = |moment: Timestamp| log.later_times.nanoseconds(moment);
        let number = match self.retries {
            RetriesShown::ByCount => record.total,
            _ => record.number.or(record.total),
        };
        Ok(Attempt {
            // Requests without an identifier get numbers that no other request has.
            request: record.id.unwrap_or(u64::MAX - other),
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
        self.times.check().and_then(|()| self.later_times.check())?;
        self.times.order_dates(&self.renaming, account)?;
        self.later_times.order_dates(&self.renaming, account)?;
        self.times.unit = self.unit_of_times(&mut notes)?;
        self.later_times.unit = self.later_times.calendar_unit().unwrap_or(self.times.unit);
        (account.tool, account.unit) = (self.preset.map(|preset| preset.tool), self.times.assumed_unit());
        let conventions = self.conventions(&self.all, &mut notes)?;
        self.check_later_times()?;
        let is_late = |request: &&Request| request.timeout.is_some() && request.duration > request.timeout;
        let was_served = |request: &&Request| conventions.outcome(request) == Some(AttemptOutcome::Ok);
        let unqueued = self.all.iter().filter(is_late).filter(was_served).find(|request| request.queued.is_none());
        account.doubt = unqueued.zip(self.fields.get(&Field::Queued)).map(|(request, name)| {
            format!("line {} was answered after its timeout, but has no `{name}`, which other lines have", request.line)
        });
        let all = std::mem::take(&mut self.all);
        // `--rename normal=batch` also concerns requests without a class.
        let names = [Arc::from("client"), Arc::from("service"), self.text("normal")];
        let mut attempts = Vec::with_capacity(all.len() + self.unlisted);
        for (record, other) in all.into_iter().zip(0..) {
            let line = record.line;
            let last = conventions.attempt(record, other, &self, &names)?;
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
            trigger.map(|(_, time)| self.times.nanoseconds(*time))
        };
        let trigger = Trigger::for_faults(times(true), times(false));
        let (attempts, lines) = attempts.into_iter().unzip();
        Ok(RequestLog {
            attempts,
            lines,
            trigger,
            other_lines: account.noise as usize,
            notes,
            retries: conventions.retries,
            omits_unanswered: omitting.is_some(),
            callers_by_service: self.names_services && !self.fields.contains_key(&Field::Caller),
            fields: self.fields.into_keys().collect(),
        })
    }

    fn conventions(&self, all: &[Request], notes: &mut Vec<String>) -> Result<Conventions, String> {
        let has = |field: Field| self.fields.contains_key(&field);
        let unstated = if has(Field::Outcome) || has(Field::Status) {
            AttemptOutcome::TimedOut
        } else if has(Field::Error) {
            AttemptOutcome::Ok
        } else {
            return Err("no request has an outcome: expected `outcome` or `status`".to_owned());
        };
        let codes = || all.iter().filter_map(|record| record.status);
        let retries = if has(Field::Attempt) || has(Field::Retry) || self.repeat_identifiers() {
            RetriesShown::ByLine
        } else if has(Field::Attempts) || has(Field::Retries) {
            RetriesShown::ByCount
        } else {
            RetriesShown::No
        };
        let counts_from_zero = all.iter().any(|record| record.number.or(record.total) == Some(0));
        let fails = |record: &Request| {
            [record.outcome, record.by_error].into_iter().flatten().any(|outcome| outcome != AttemptOutcome::Ok)
        };
        let is_code = self.fields.get(&Field::Status).is_some_and(|name| plain(name) == "code");
        let conventions = Conventions {
            // HTTP statuses begin at 100. A 0 alone is a success only in a `code`, and without an error beside it.
            is_grpc: codes().max().is_some_and(|most| most <= 16 && (most > 0 || is_code && !all.iter().any(fails))),
            unstated,
            retries,
            counts_from_zero: counts_from_zero && retries == RetriesShown::ByLine,
        };
        notes.extend(self.contradictions(all, &conventions));
        let unknown = all.iter().filter(|record| conventions.outcome(record).is_none()).count();
        if unknown > 0 {
            notes.push(match unstated {
                AttemptOutcome::Ok => "requests without an `error` count as successful".to_owned(),
                _ if unknown == 1 => "1 request has no outcome, and counts as unanswered".to_owned(),
                _ => format!("{unknown} requests have no outcome, and count as unanswered"),
            });
        }
        if conventions.is_grpc {
            notes.push("the statuses were read as codes of gRPC, where 0 is a success".to_owned());
        }
        if !conventions.is_grpc && codes().max() == Some(0) {
            notes.push("status 0 was read as a request without an answer; for codes of gRPC, --rename the field to grpc_status".to_owned());
        }
        if retries == RetriesShown::ByCount {
            notes.push("each line was read as a request with all its attempts".to_owned());
        }
        Ok(conventions)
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
