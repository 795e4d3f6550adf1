//! The units of figures and of the effects of faults. Records store a unit as a part of a name, and only this module
//! reads it from there.

const FIGURE_IN_NANOSECONDS: &str = "-ns";
const EFFECT_IN_MILLISECONDS: &str = "milliseconds of ";

/// The unit of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// A number of things or events.
    Count,
    /// The unit of times among figures.
    Nanoseconds,
    /// The unit of times among the effects of faults.
    Milliseconds,
}

/// What a number measures, and in which unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Measure<'a> {
    /// The name without the unit.
    pub name: &'a str,
    /// The unit.
    pub unit: Unit,
}

impl Measure<'_> {
    /// Decodes the stored name of a figure, such as `recovery-ns`.
    pub fn from_figure(stored: &str) -> Measure<'_> {
        match stored.strip_suffix(FIGURE_IN_NANOSECONDS) {
            Some(name) => Measure { name, unit: Unit::Nanoseconds },
            None => Measure { name: stored, unit: Unit::Count },
        }
    }

    /// Decodes the stored name of a fault's effect, such as `milliseconds of skew`.
    pub fn from_effect(stored: &str) -> Measure<'_> {
        match stored.strip_prefix(EFFECT_IN_MILLISECONDS) {
            Some(name) => Measure { name, unit: Unit::Milliseconds },
            None => Measure { name: stored, unit: Unit::Count },
        }
    }
}

/// The stored name of a figure that is a time in nanoseconds.
pub fn time_figure(name: &str) -> String {
    format!("{name}{FIGURE_IN_NANOSECONDS}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_names_have_units() {
        assert_eq!(time_figure("recovery"), "recovery-ns");
        assert_eq!(Measure::from_figure("recovery-ns"), Measure { name: "recovery", unit: Unit::Nanoseconds });
        assert_eq!(Measure::from_figure("elections"), Measure { name: "elections", unit: Unit::Count });
        assert_eq!(Measure::from_effect("milliseconds of skew"), Measure { name: "skew", unit: Unit::Milliseconds });
        assert_eq!(Measure::from_effect("messages lost").unit, Unit::Count);
    }
}
