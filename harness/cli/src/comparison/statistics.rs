//! Turns the samples of all plans into figures. A percentile is that of the pooled requests, and any other figure is
//! the mean over the plans.

use std::ops::Range;

use shakedown_results::comparison::{
    Course, Figure, Group, Interval, MIN_REQUESTS, PathRecord, PathRecords, Service, ServiceRecord, Situation,
};
pub(crate) use shakedown_results::percentile;
use shakedown_system::paths::Paths;

use super::arithmetic::words;
use super::failure::Failure;
use super::plans::LoadTest;
use super::sample::{MICROSECONDS, Request, Sample};

/// The number of intervals in the course of a run. A chart has no room for more.
const MIN_INTERVALS: u64 = 30;
const MAX_INTERVALS: u64 = 240;
/// The width of the sampling error of a percentile, to each side.
const STANDARD_ERRORS: f64 = 2.0;

/// Some requests of each plan.
pub(crate) struct Selection {
    plans: Vec<Vec<Request>>,
    deadline_ms: u64,
}

impl Selection {
    pub(crate) fn new(plans: Vec<Vec<Request>>, deadline_ms: u64) -> Selection {
        Selection { plans, deadline_ms }
    }

    /// The requests that count for a test.
    pub(crate) fn measured(samples: &[Sample], test: &LoadTest<'_>) -> Selection {
        let mut selection = Selection::within(samples, &test.measured(), test.setting.deadline_ms);
        // An answer after the end of a failure says nothing about the latency during it.
        let ends = if *test.failure == Failure::None { u64::MAX } else { test.setting.failure().end };
        for request in selection.plans.iter_mut().flatten() {
            if request.answered_at().is_some_and(|at| at > ends) {
                request.latency_us = None;
                request.staleness_us = None;
            }
            let at = request.at;
            request.accepted_us.take_if(|time| at + *time / MICROSECONDS > ends);
        }
        selection
    }

    fn within(samples: &[Sample], time: &Range<u64>, deadline_ms: u64) -> Selection {
        Selection { plans: samples.iter().map(|sample| sample.within(time).to_vec()).collect(), deadline_ms }
    }

    pub(crate) fn only(&self, keeps: impl Fn(&Request) -> bool) -> Selection {
        let plans = self.plans.iter().map(|plan| plan.iter().copied().filter(&keeps).collect());
        Selection { plans: plans.collect(), deadline_ms: self.deadline_ms }
    }

    /// Adds the requests of another selection to each plan.
    pub(crate) fn and(mut self, other: Selection) -> Selection {
        self.plans.iter_mut().zip(other.plans).for_each(|(plan, more)| plan.extend(more));
        self
    }

    fn is_in_time(&self, request: &Request) -> bool {
        request.latency_us.is_some_and(|latency| latency <= self.deadline_ms * MICROSECONDS)
    }

    fn all(&self) -> impl Iterator<Item = &Request> {
        self.plans.iter().flatten()
    }

    /// Summarises the sorted values of each plan. Returns `None` if there are too few.
    fn figure(&self, value: impl Fn(&Request) -> Option<u64>, summary: impl Fn(&[u64]) -> f64) -> Option<Figure> {
        let plans: Vec<Vec<u64>> = self.plans.iter().map(|plan| sorted(plan.iter().filter_map(&value))).collect();
        let is_enough = plans.iter().map(Vec::len).sum::<usize>() >= MIN_REQUESTS;
        Figure::from_values(plans.iter().filter(|values| is_enough && !values.is_empty()).map(|values| summary(values)))
    }

    /// The share of true among the requests for which `test` has an answer.
    fn share(&self, test: impl Fn(&Request) -> Option<bool>) -> Option<Figure> {
        self.figure(|request| test(request).map(u64::from), mean)
    }

    /// Latencies cluster around a few values, so all plans may agree on a percentile that is about to jump to the next
    /// cluster. The spread therefore includes the sampling error of each plan. Takes microseconds, and returns milliseconds.
    fn percentile(&self, value: impl Fn(&Request) -> Option<u64>, percent: usize) -> Option<Figure> {
        let share = percent as f64 / 100.0;
        let shifted = |errors: f64| {
            self.figure(&value, |values| {
                let error = (share * (1.0 - share) / values.len() as f64).sqrt();
                milliseconds(values[((share + errors * error).clamp(0.0, 1.0) * (values.len() - 1) as f64) as usize])
            })
        };

        // The mean of the plans' percentiles could lie between two clusters, where no request is.
        let pooled = milliseconds(percentile(&sorted(self.all().filter_map(&value)), percent)?);
        Some(Figure {
            mean: pooled,
            least: shifted(-STANDARD_ERRORS)?.least.min(pooled),
            most: shifted(STANDARD_ERRORS)?.most.max(pooled),
        })
    }

    /// With few answers in a plan, its p99 would be its slowest answer. The spread is then that of all plans as one.
    fn p99(&self) -> Option<Figure> {
        let latency = |request: &Request| request.latency_us;
        if self.all().filter_map(latency).count() >= MIN_REQUESTS * self.plans.len() {
            return self.percentile(latency, 99);
        }
        Selection::new(vec![self.plans.concat()], self.deadline_ms).percentile(latency, 99)
    }

    fn service(&self) -> Service {
        Service {
            requests: self.all().count(),
            availability: self.share(|request| Some(self.is_in_time(request))),
            p50_ms: self.percentile(|request| request.latency_us, 50),
            p99_ms: self.p99(),
        }
    }

    /// The service without a distinction between reads and writes.
    pub(crate) fn record(&self) -> ServiceRecord {
        let Service { requests, p50_ms, p99_ms, .. } = self.service();
        let served = self.all().filter(|request| self.is_in_time(request)).count();
        ServiceRecord {
            asked: requests,
            served,
            p50_ms: p50_ms.map(|p50| p50.mean),
            p99_ms: p99_ms.map(|p99| p99.mean),
        }
    }

    fn reads_and_writes(&self) -> [Selection; 2] {
        [true, false].map(|is_read| self.only(|request| request.is_read == is_read))
    }

    fn group(&self, name: &str) -> Group {
        let [reads, writes] = self.reads_and_writes().map(|selection| selection.service());
        Group { name: name.to_owned(), reads, writes, accepted: self.acceptance() }
    }

    fn by_region(&self, names: &[&str]) -> Vec<Group> {
        names.iter().enumerate().map(|(at, name)| self.only(|request| request.region == at).group(name)).collect()
    }

    fn by_side(&self) -> Vec<Group> {
        vec![
            self.only(|request| !request.is_in_minority).group("majority"),
            self.only(|request| request.is_in_minority).group("minority"),
        ]
    }

    /// The service for orders if it ended with their acceptance. Returns `None` without orders.
    fn acceptance(&self) -> Option<Service> {
        let mut orders = self.only(|request| request.is_order);
        orders.all().next()?;

        orders.plans.iter_mut().flatten().for_each(|order| order.latency_us = order.accepted_us);
        Some(orders.service())
    }

    /// The number of requests that got an answer.
    pub(crate) fn answers(&self) -> u64 {
        self.all().filter(|request| request.latency_us.is_some()).count() as u64
    }

    /// The sorted times of the answers that met the deadline.
    fn times_of_service(&self) -> Vec<u64> {
        sorted(self.all().filter(|request| self.is_in_time(request)).filter_map(Request::answered_at))
    }

    fn latencies(&self) -> Vec<u64> {
        sorted(self.all().filter_map(|request| request.latency_us))
    }

    fn median_latency_ms(&self) -> Option<f64> {
        percentile(&self.latencies(), 50).map(milliseconds)
    }

    fn mean_latencies(&self) -> Vec<f64> {
        let plans =
            self.plans.iter().map(|plan| plan.iter().filter_map(|request| request.latency_us).collect::<Vec<_>>());
        plans
            .filter(|latencies| !latencies.is_empty())
            .map(|latencies| mean(&latencies) / MICROSECONDS as f64)
            .collect()
    }

    fn path(&self, words: String) -> Option<PathRecord> {
        let answered = || self.all().filter_map(|request| Some((milliseconds(request.latency_us?), request.computed?)));
        let count = answered().count();
        let mean = |part: fn((f64, [f64; 2])) -> f64| answered().map(part).sum::<f64>() / count as f64;

        (count >= MIN_REQUESTS).then(|| PathRecord {
            words,
            computed_ms: [mean(|(_, [least, _])| least), mean(|(_, [_, most])| most)],
            measured_ms: mean(|(measured, _)| measured),
        })
    }

    fn distribution(&self) -> Vec<f64> {
        let latencies = self.latencies();
        let percents = (1..100).filter(|_| latencies.len() >= MIN_REQUESTS);
        percents.filter_map(|percent| percentile(&latencies, percent)).map(milliseconds).collect()
    }
}

/// Puts the arithmetic beside the measurement, for reads and for writes.
pub(crate) fn paths(samples: &[Sample], test: &LoadTest<'_>) -> Option<PathRecords> {
    let Paths { placement, read, write, .. } = test.paths()?;
    let [reads, writes] = Selection::measured(samples, test).reads_and_writes();
    Some(PathRecords {
        reads: reads.path(words::of(read, placement)),
        writes: writes.path(words::of(write, placement)),
    })
}

/// Summarises the runs of one test.
pub(crate) fn situation(samples: &[Sample], test: &LoadTest<'_>) -> Situation {
    let LoadTest { setting, failure, .. } = *test;
    let all = Selection::measured(samples, test);
    let [reads, writes] = all.reads_and_writes();

    let has_outage = *failure != Failure::None && writes.all().count() >= MIN_REQUESTS;
    let outages = if has_outage { write_outages(samples, test) } else { Vec::new() };
    let has_stopped = |plan: &usize| samples[*plan].is_endless(outages[*plan], &setting.failure());

    Situation {
        name: failure.to_string(),
        description: failure.description(setting),
        all: all.group("all"),
        regions: all.by_region(&setting.region_names()),
        sides: if matches!(failure, Failure::Partition(_)) { all.by_side() } else { Vec::new() },
        write_outage_ms: over_plans(outages.iter().copied()),
        stopped_plans: (0..outages.len()).filter(has_stopped).collect(),
        lost_writes: over_plans(samples.iter().filter_map(|sample| sample.lost_writes)),
        stale_reads: reads.share(|read| read.staleness_us.map(|age| age > 0)),
        staleness_p99_ms: reads.percentile(|read| read.staleness_us, 99),
        blocked_ms: over_plans(samples.iter().filter_map(|sample| sample.blocked_ms)),
        // `stopped_plans` indexes this list, so it has all plans or none.
        copies: samples.iter().map(|sample| sample.copies).collect::<Option<_>>().unwrap_or_default(),
        leaders: samples.iter().filter_map(|sample| sample.leader.clone()).collect(),
        mean_latencies_ms: all.mean_latencies(),
        course: course(samples, test),
        read_percentiles_ms: reads.distribution(),
        write_percentiles_ms: writes.distribution(),
        ..Situation::default()
    }
}

/// The outage of writes in each plan, in milliseconds.
fn write_outages(samples: &[Sample], test: &LoadTest<'_>) -> Vec<u64> {
    let failure = test.setting.failure();
    let has_consensus = test.design.consensus.is_some();
    samples.iter().map(|sample| sample.write_outage(&failure, test.setting.least_outage_ms(), has_consensus)).collect()
}

fn over_plans(values: impl Iterator<Item = u64>) -> Option<Figure> {
    Figure::from_values(values.map(|value| value as f64))
}

fn course(samples: &[Sample], test: &LoadTest<'_>) -> Course {
    let setting = test.setting;
    let loaded = test.loaded();
    let start = loaded.start.max(setting.calm().start);
    let duration_ms = loaded.end - start;
    let is_timed = *test.failure != Failure::None && !test.failure.follows_requests(test.mode);
    let failure = setting.failure();

    // A longer interval could contain both a failover and the late answers that make up for it.
    let within_failover_ms = setting.policy.detect_ms * 2 / 3;
    let interval_ms = within_failover_ms.clamp(duration_ms / MAX_INTERVALS, duration_ms / MIN_INTERVALS).max(1);
    let seconds = (interval_ms * samples.len() as u64) as f64 / 1e3;

    // Counted by their arrival, requests would hide every outage that is shorter than the deadline.
    let [read_answers, write_answers] =
        Selection::within(samples, &loaded, setting.deadline_ms).reads_and_writes().map(|of| of.times_of_service());

    let mut intervals = Vec::new();
    for nth in 0..duration_ms / interval_ms {
        let from = start + nth * interval_ms;
        let time = from..from + interval_ms;
        let [reads, writes] = Selection::within(samples, &time, setting.deadline_ms)
            .only(|request| !(is_timed && waits_for_end(request, failure.end, setting.least_outage_ms())))
            .reads_and_writes();

        intervals.push(Interval {
            reads_per_second: count_within(&read_answers, &time) as f64 / seconds,
            writes_per_second: count_within(&write_answers, &time) as f64 / seconds,
            read_p50_ms: reads.median_latency_ms(),
            write_p50_ms: writes.median_latency_ms(),
        });
    }

    Course {
        interval_ms: interval_ms as f64,
        failure_ms: is_timed.then(|| [failure.start, failure.end].map(|at| (at - start) as f64)),
        intervals,
    }
}

/// True for an early request that is answered only after a failure. It would show as service before the end.
fn waits_for_end(request: &Request, end_of_failure: u64, least_outage_ms: u64) -> bool {
    request.at + least_outage_ms < end_of_failure && request.answered_at().is_some_and(|at| at > end_of_failure)
}

fn count_within(sorted_times: &[u64], time: &Range<u64>) -> usize {
    sorted_times.partition_point(|at| *at < time.end) - sorted_times.partition_point(|at| *at < time.start)
}

fn milliseconds(microseconds: u64) -> f64 {
    microseconds as f64 / MICROSECONDS as f64
}

fn mean(values: &[u64]) -> f64 {
    values.iter().sum::<u64>() as f64 / values.len() as f64
}

pub(crate) fn sorted(values: impl Iterator<Item = u64>) -> Vec<u64> {
    let mut values: Vec<u64> = values.collect();
    values.sort_unstable();
    values
}
