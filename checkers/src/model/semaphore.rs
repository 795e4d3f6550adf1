//! The semaphore model.

use crate::history::Value;
use crate::words::counted;

use super::{Call, Model};

/// A semaphore: `acquire n` takes permits if enough are left, `release n` returns them, from any process; one permit if
/// `n` is nil. No more permits can be returned than were taken. With one permit, it is a [`Mutex`](super::Mutex).
#[derive(Clone, Copy, Debug)]
pub struct Semaphore {
    /// The total number of permits; `None` if the given value is not a number of permits.
    permits: Option<i64>,
}

impl Semaphore {
    /// Creates a semaphore with this number of permits, or with one by default.
    pub fn new(permits: Option<&Value>) -> Semaphore {
        let permits = match permits {
            None | Some(Value::Nil) => Some(1),
            Some(Value::Int(permits)) => Some(*permits).filter(|permits| *permits >= 0),
            Some(_) => None,
        };
        Semaphore { permits }
    }
}

impl Model for Semaphore {
    /// The permits that are left.
    type State = i64;

    fn initial(&self) -> i64 {
        self.permits.unwrap_or(0)
    }

    fn step(&self, left: &i64, call: Call<'_>) -> Option<i64> {
        let permits = match call.argument {
            Value::Int(permits) => *permits,
            _ => 1,
        };
        match call.function {
            "acquire" => left.checked_sub(permits).filter(|left| *left >= 0),
            "release" => left.checked_add(permits).filter(|left| *left <= self.initial()),
            _ => None,
        }
    }

    fn describe(&self, left: &i64) -> String {
        format!("{left} of {} left", counted(self.initial(), "permit"))
    }

    fn refuses(&self, call: Call<'_>) -> Option<String> {
        match (call.function, call.argument) {
            _ if self.permits.is_none() => {
                Some("expected a number of permits, 0 or more, as the initial value".to_owned())
            }
            ("acquire" | "release", Value::Nil) => None,
            ("acquire" | "release", Value::Int(permits)) if *permits > 0 => None,
            ("acquire" | "release", other) => {
                Some(format!("expected a number of permits, 1 or more, or nil as its argument, found {other}"))
            }
            _ => Some("expected acquire or release".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permits_are_limited_by_the_total() {
        let semaphore = Semaphore::new(Some(&Value::Int(3)));
        let step = |left: i64, function, permits: Option<i64>| {
            let argument = permits.map_or(Value::Nil, Value::Int);
            semaphore.step(&left, Call { process: 0, function, argument: &argument, result: None })
        };
        assert_eq!(step(3, "acquire", Some(2)), Some(1));
        assert_eq!(step(1, "acquire", Some(2)), None);
        assert_eq!(step(1, "acquire", None), Some(0));
        assert_eq!(step(1, "release", Some(2)), Some(3));
        assert_eq!(step(2, "release", Some(2)), None);
    }
}
