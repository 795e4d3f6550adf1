//! Reads decimal numbers without rounding them. Two spellings give the same value only if they are the same number.

use std::ops::RangeInclusive;

use crate::Value;

/// The most digits of a 64-bit integer.
const INTEGER_DIGITS: i64 = 19;

/// The positions of the point at which Rust writes a float without an exponent: from 0.0001 on.
const WITHOUT_EXPONENT: RangeInclusive<i64> = -3..=0;

/// The value of a number such as `-1.50` or `15e-1`. An integral one becomes an integer. Returns `None` for any other
/// text, and for a number that exceeds 64 bits before its point.
pub fn parse_decimal(written: &str) -> Option<Value> {
    let (mantissa, exponent) = written.split_once(['e', 'E']).unwrap_or((written, "0"));
    let sign = if mantissa.starts_with('-') { "-" } else { "" };
    let mantissa = mantissa.strip_prefix(['-', '+']).unwrap_or(mantissa);
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let padded = [whole, fraction].concat();
    if whole.is_empty() || !padded.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    // The number is 0.DIGITS times 10 to the power of `point`.
    let digits = padded.trim_start_matches('0');
    let point = i64::from(exponent.parse::<i32>().ok()?) + digits.len() as i64 - fraction.len() as i64;
    let digits = digits.trim_end_matches('0');

    let text = match point {
        _ if digits.is_empty() => return Some(Value::Int(0)),
        _ if point > INTEGER_DIGITS => return None,
        _ if point >= digits.len() as i64 => {
            return format!("{sign}{digits:0<width$}", width = point as usize).parse().ok().map(Value::Int);
        }
        1.. => format!("{sign}{}.{}", &digits[..point as usize], &digits[point as usize..]),
        _ if WITHOUT_EXPONENT.contains(&point) => format!("{sign}0.{}{digits}", "0".repeat(-point as usize)),
        _ if digits.len() == 1 => format!("{sign}{digits}e{}", point - 1),
        _ => format!("{sign}{}.{}e{}", &digits[..1], &digits[1..], point - 1),
    };
    Some(Value::Decimal(text.into()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn each_number_has_one_spelling() {
        for (written, value) in [
            ("1.50", "1.5"),
            ("+15e-1", "1.5"),
            ("-0.0", "0"),
            ("1.2E3", "1200"),
            ("0.00001", "1e-5"),
            ("1e-400", "1e-400"),
            ("9007199254740993.0", "9007199254740993"),
            ("0.100000000000000000010", "0.10000000000000000001"),
        ] {
            assert_eq!(parse_decimal(written).unwrap().to_string(), value);
        }
        for refused in ["", ".5", "1e", "1.x", "1e19", "9.3e18", "1e99999999999"] {
            assert_eq!(parse_decimal(refused), None, "{refused}");
        }
    }

    proptest! {
        #[test]
        fn a_float_has_the_value_of_its_text(mantissa in -1e3..1e3_f64, exponent in -20..12) {
            let float = mantissa * 10_f64.powi(exponent);
            prop_assert_eq!(parse_decimal(&format!("{float:e}")), Value::decimal(float));
        }
    }
}
