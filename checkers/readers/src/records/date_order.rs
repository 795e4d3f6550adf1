//! Finds out whether a source writes the day or the month first, in dates such as `03/05/2026`.

use crate::account::Suspect;
use crate::question::{OpenQuestion, Stake};
use crate::renaming::Renaming;

/// The subject of the question about the order, and its answers.
const DATES: &str = "dates";
pub(crate) const DATE_ORDERS: [(&str, DateOrder); 2] =
    [("month-first", DateOrder::MonthFirst), ("day-first", DateOrder::DayFirst)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DateOrder {
    MonthFirst,
    DayFirst,
}

impl DateOrder {
    /// The order that the user has given, in a mapping or as a renaming.
    pub(crate) fn declared(renaming: &Renaming) -> Option<DateOrder> {
        let renamed = DATE_ORDERS.into_iter().find(|(name, _)| renaming.new_name(DATES) == Some(name));
        renaming.mapping().and_then(|mapping| mapping.dates).or(renamed.map(|(_, order)| order))
    }

    /// The order that some date with a time in this text shows.
    pub(crate) fn shown_in(text: &str) -> Option<DateOrder> {
        memchr::memchr2_iter(b'/', b'-', text.as_bytes()).find_map(|separator| {
            let before = text[..separator].trim_end_matches(|char: char| char.is_ascii_digit());
            let date = &text[before.len()..text.floor_char_boundary(separator + "/12/2026 at 12:".len())];
            let is_date = !before.ends_with(['/', '-']) && date.contains(':');
            if is_date { DayAndMonth::parse(date)?.evident_order() } else { None }
        })
    }

    /// The order of most sources that have this separator in their dates.
    pub(crate) fn usual(has_slashes: bool) -> DateOrder {
        if has_slashes { DateOrder::MonthFirst } else { DateOrder::DayFirst }
    }

    /// The name of this order, and the name of the other one.
    fn names(self) -> (&'static str, &'static str) {
        let [(month_first, _), (day_first, _)] = DATE_ORDERS;
        if self == DateOrder::MonthFirst { (month_first, day_first) } else { (day_first, month_first) }
    }
}

/// The positions of the year, the month and the day among the numbers of a date.
type Positions = [usize; 3];
const YEAR_FIRST: Positions = [0, 1, 2];
const DAY_FIRST: Positions = [2, 1, 0];
const MONTH_FIRST: Positions = [2, 0, 1];

/// The two numbers before the year, in the order of the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DayAndMonth {
    numbers: [u8; 2],
    separator: char,
    /// The third number, if it has only two digits.
    short_year: Option<u8>,
}

impl DayAndMonth {
    /// Parses the start of a text such as `3/5/2026`, `03-05-26` or `3.5.26`.
    pub(crate) fn parse(text: &str) -> Option<DayAndMonth> {
        let separator = text.chars().take(3).find(|char| matches!(char, '/' | '-' | '.'))?;
        let mut parts = text.splitn(3, separator);
        let mut number = || parts.next().filter(|part| part.len() <= 2)?.parse().ok();
        let numbers = [number()?, number()?];

        let rest = parts.next()?;
        let short_year = match rest.bytes().take_while(u8::is_ascii_digit).count() {
            0 | 1 => return None,
            2 => rest[..2].parse().ok(),
            _ => None,
        };
        Some(DayAndMonth { numbers, separator, short_year })
    }

    /// With dots, the day always comes first.
    pub(crate) fn is_ambiguous(self) -> bool {
        self.separator != '.' && self.evident_order().is_none()
    }

    /// True if two dates with years of two digits are closest to each other with the year first.
    fn may_have_year_first(self, other: DayAndMonth) -> bool {
        let Some(year_first) = self.days_until(other, YEAR_FIRST) else { return false };
        [DAY_FIRST, MONTH_FIRST]
            .into_iter()
            .filter_map(|order| self.days_until(other, order))
            .all(|days| year_first < days)
            && year_first > 0
    }

    /// The rough distance of two dates under an order. `None` if one is no date then, or has a whole year.
    fn days_until(self, other: DayAndMonth, order: Positions) -> Option<u32> {
        Some(self.days(order)?.abs_diff(other.days(order)?))
    }

    fn days(self, order: Positions) -> Option<u32> {
        let numbers = [self.numbers[0], self.numbers[1], self.short_year?];
        let [year, month, day] = order.map(|position| u32::from(numbers[position]));
        ((1..=12).contains(&month) && (1..=31).contains(&day)).then_some((year * 12 + month) * 31 + day)
    }

    fn evident_order(self) -> Option<DateOrder> {
        match self.numbers {
            _ if self.separator == '.' => None,
            [13..=31, 1..=12] => Some(DateOrder::DayFirst),
            [1..=12, 13..=31] => Some(DateOrder::MonthFirst),
            _ => None,
        }
    }
}

/// A summary of the dates in one or more sources.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dates {
    first: Option<DayAndMonth>,
    has_several_days: bool,
    may_have_year_first: bool,
    /// The order that some date has shown.
    pub evident: Option<DateOrder>,
    /// The order under which dates were read although nothing had shown it.
    pub assumed: Option<DateOrder>,
}

impl Dates {
    pub(crate) fn observe(&mut self, date: DayAndMonth) {
        let first = *self.first.get_or_insert(date);
        self.has_several_days |= first != date;
        self.may_have_year_first |= first.may_have_year_first(date);
        self.evident = self.evident.or(date.evident_order());
    }

    /// Returns the order under which to read these dates: the known one, or else the usual one. `None` without dates.
    pub(crate) fn decide(&mut self, known: Option<DateOrder>) -> Option<DateOrder> {
        if known.is_none() {
            self.assumed =
                self.first.filter(|date| date.separator != '.').map(|date| DateOrder::usual(date.separator == '/'));
        }
        known.or(self.assumed)
    }

    pub(crate) fn merge(&mut self, other: Dates) {
        other.first.into_iter().for_each(|date| self.observe(date));
        self.has_several_days |= other.has_several_days;
        self.may_have_year_first |= other.may_have_year_first;
        self.evident = self.evident.or(other.evident);
        self.assumed = self.assumed.or(other.assumed);
    }

    /// The problem, if a date contradicts the order that the user has given, or if neither order may be right.
    pub(crate) fn contradiction(self, renaming: &Renaming) -> Option<String> {
        if self.may_have_year_first && DateOrder::declared(renaming).is_none() {
            return Some(
                "found dates that seem to begin with a year of two digits: write it with four digits".to_owned(),
            );
        }

        let (evident, other) = self.evident?.names();
        let is_contradicted = DateOrder::declared(renaming)? != self.evident?;
        is_contradicted.then(|| format!("found a date that is {evident}: expected {other}, as `{DATES}` says"))
    }

    /// The assumed order, and the other one. Within one day, the order does not matter.
    fn doubt(self) -> Option<(&'static str, &'static str)> {
        if self.has_several_days { self.assumed.map(DateOrder::names) } else { None }
    }

    /// The question for a history.
    pub(crate) fn question(self) -> Option<OpenQuestion> {
        let (assumed, other) = self.doubt()?;
        let finding = format!("day and month could be swapped, and the `{DATES}` were read as {assumed}");
        Some(OpenQuestion::new(finding, DATES, assumed, &[other]).at_stake(Stake::Tried, Stake::Tried))
    }

    /// The question for a log of locks or requests.
    pub(crate) fn suspect(self) -> Option<Suspect> {
        let (understood, other) = self.doubt()?;
        Some(Suspect { field: DATES.to_owned(), line: 1, meaning: Some(other.to_owned()), understood, is_likely: true })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_above_12_shows_the_order() {
        for (text, shown) in [
            ("7;1/2/2026 9:00:00;13/02/2026 @ 12:00:00", Some(DateOrder::DayFirst)),
            ("12-13-26, 12:00", Some(DateOrder::MonthFirst)),
            ("1/2/2026 12:00:00 2026/13/01 12:00:00 key=13/01/26 /", None),
        ] {
            assert_eq!(DateOrder::shown_in(text), shown, "{text}");
        }
    }

    #[test]
    fn files_of_one_day_each_raise_a_question_together() {
        let [mut first, second] = ["12/03/2026", "13/03/2026"].map(|text| {
            let mut dates = Dates::default();
            dates.observe(DayAndMonth::parse(text).unwrap());
            dates.decide(dates.evident);
            dates
        });
        assert_eq!((first.question(), second.question()), (None, None));

        first.merge(second);
        assert_eq!(first.question().unwrap().others, ["day-first"]);
    }
}
