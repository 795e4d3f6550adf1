//! Compares the times of events with the order of their lines.

use shakedown_history::{EventType, History, Place};

use crate::records::moment;

/// Returns the unit of integer timestamps in nanoseconds. Milliseconds and microseconds since 1970, as JavaScript and Go
/// record them, would otherwise be nanoseconds of a clock that started less than an hour, or some weeks, ago.
///
/// Real nanoseconds in this range are recognised by the distance of the events, because few systems respond in less
/// than ten microseconds.
pub(super) fn unit(beginning: u64, history: &History) -> u64 {
    const SHORTEST: u64 = 10_000;
    let Some(unit @ (1_000 | 1_000_000)) = moment::calendar_unit(beginning) else { return 1 };
    let times = history.operations().flat_map(|operation| [operation.invoked_at(), operation.completed_at()]);
    let (latest, count) = times.flatten().fold((0, 0), |(latest, count), time| (time.max(latest), count + 1));
    if latest.saturating_sub(beginning) / SHORTEST < count { unit } else { 1 }
}

#[derive(Default)]
pub(crate) struct Clock {
    /// The first, the least and the greatest timestamp.
    range: Option<(u64, u64, u64)>,
    /// The first event whose time is before that of an earlier line.
    pub late: Option<Place>,
    /// True if such a step was too far for a logger's delay, as if files of several clients were concatenated.
    pub is_far_back: bool,
    /// True if an invocation has the time of the last completion before it.
    has_touching_calls: bool,
    last_completion: Option<u64>,
    /// The process of the last event, if that is a late invocation.
    awaited: Option<u32>,
    /// True if a late event is not an invocation directly before its completion, or if some event has no time.
    is_disordered: bool,
}

impl Clock {
    /// The tolerance in nanoseconds: clocks of different machines differ, and events are logged late.
    const TOLERANCE: u64 = 1_000_000_000;

    /// Records the timestamp of the next event.
    #[inline]
    pub(crate) fn record(&mut self, time: Option<u64>, process: u32, event_type: EventType, place: impl Fn() -> Place) {
        self.is_disordered |= time.is_none();
        let Some(time) = time else { return };
        if event_type == EventType::Invoke {
            self.has_touching_calls |= self.last_completion == Some(time);
        } else {
            self.last_completion = Some(time);
        }

        let (first, least, latest) = self.range.get_or_insert((time, time, time));
        self.is_disordered |= self.awaited.take().is_some_and(|awaited| awaited != process);
        if time >= *latest {
            *latest = time;
            return;
        }
        self.late.get_or_insert_with(place);
        // A timestamp before the first one indicates a separate recording.
        self.is_far_back |= *latest - time > Clock::TOLERANCE || time <= *first;
        *least = time.min(*least);
        self.is_disordered |= event_type != EventType::Invoke;
        self.awaited = Some(process);
    }

    /// True if two calls touch, or would if the next event had the latest time.
    pub(crate) fn calls_may_touch(&self) -> bool {
        self.has_touching_calls || self.range.is_some_and(|(_, _, latest)| self.last_completion == Some(latest))
    }

    pub(crate) fn change_times(&mut self, change: fn(u64) -> u64) {
        self.range = self.range.map(|(first, least, latest)| (change(first), change(least), change(latest)));
        self.last_completion = self.last_completion.map(change);
    }

    /// True if clients wrote both events of an operation when it had ended. Lines and times then agree, but only the
    /// times show when operations began.
    pub(crate) fn shows_late_invocations(&self) -> bool {
        self.late.is_some() && !self.is_disordered && self.awaited.is_none()
    }

    pub(crate) fn has_serial_dates(&self) -> bool {
        self.range
            .is_some_and(|(_, least, greatest)| moment::are_serial_dates(least as f64 / 1e9, greatest as f64 / 1e9))
    }

    pub(crate) fn mixes_units(&self) -> bool {
        self.range.is_some_and(|(_, least, greatest)| moment::mixes_units(least, greatest))
    }
}

#[cfg(test)]
mod tests {
    use crate::read;

    #[test]
    fn milliseconds_and_microseconds_since_1970_are_recognised() {
        let times = |begin: u64, step: u64| {
            let event = |n: u64| {
                let (kind, time) = (["invoke", "ok"][n as usize % 2], begin + n * step);
                format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"read\",\"value\":null,\"time\":{time}}}\n")
            };
            let text: String = (0..4).map(event).collect();
            let history = read("h", text.as_bytes()).unwrap();
            history.operations().map(|one| one.completed_at().unwrap()).collect::<Vec<_>>()
        };
        assert_eq!(times(1_764_583_200_123, 5), [5_000_000, 15_000_000]);
        assert_eq!(times(1_764_583_200_123_456, 5), [5_000, 15_000]);
        // Nanoseconds of a machine that was started half an hour ago.
        assert_eq!(times(1_764_583_200_123, 400_000), [1_764_583_600_123, 1_764_584_400_123]);
    }
}
