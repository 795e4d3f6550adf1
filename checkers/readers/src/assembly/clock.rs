//! Detects timestamps that run backwards. Small steps are normal if several machines write a history; large ones
//! indicate that files of several clients were concatenated.

use shakedown_history::{History, Place};

use crate::formats::moment;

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
    /// The first and the latest timestamp.
    range: Option<(u64, u64)>,
    /// The largest step backwards that counts as far, and the place where it occurred.
    back: Option<(u64, Place)>,
}

impl Clock {
    /// The tolerance in nanoseconds: clocks of different machines differ, and events are logged late.
    const TOLERANCE: u64 = 1_000_000_000;

    /// Records the timestamp of the next event.
    pub fn record(&mut self, time: u64, place: impl Fn() -> Place) {
        let (first, latest) = self.range.get_or_insert((time, time));
        if time >= *latest {
            *latest = time;
            return;
        }
        let back = *latest - time;
        // A timestamp before the first one indicates a separate recording.
        let is_far = back > Clock::TOLERANCE || time <= *first;
        if is_far && self.back.is_none_or(|(farthest, _)| farthest < back) {
            self.back = Some((back, place()));
        }
    }

    /// True if a step backwards exceeded the tolerance.
    pub fn is_far_back(&self) -> bool {
        self.back.is_some()
    }

    /// A note for the user, if timestamps run far backwards.
    pub fn note(&self) -> Option<String> {
        let (back, place) = self.back?;
        let back = if back < 1_000_000 { format!("{back}") } else { format!("{:.3} s", back as f64 / 1e9) };
        Some(format!(
            "times run backwards by {back} at line {}, so events keep the order of their lines (`check --join` merges the files of several clients by time)",
            place.line
        ))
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

    #[test]
    fn large_backward_steps_are_reported() {
        let note = |times: &[&str]| {
            let event = |(process, time): (usize, &&str)| {
                format!("{{\"process\":{process},\"type\":\"invoke\",\"f\":\"read\",\"time\":{time}}}\n")
            };
            let text: String = times.iter().enumerate().map(event).collect();
            read("h", text.as_bytes()).unwrap().notes().concat()
        };
        let far = note(&["1000000000", "5000000000", "2000000000"]);
        assert!(far.starts_with("times run backwards by 3.000 s at line 3"), "{far}");
        assert!(note(&["10", "20", "3"]).starts_with("times run backwards by 17 at line 3"));
        for usual in [&["1000000000", "1500000000", "1400000000"][..], &["0", "0", "0"], &["10", "20", "15"]] {
            assert_eq!(note(usual), "", "{usual:?}");
        }
        assert_eq!(note(&["1", "2.5", "3"]), "");
    }
}
