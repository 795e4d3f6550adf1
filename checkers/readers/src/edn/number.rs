//! Parses numbers in Clojure's syntax: `7`, `-0x1F`, `017`, `16rFF`, `12N`, `1.5e3`, `1.50M`, `1/2`.

use shakedown_history::Value;
use shakedown_history::internal::parse_decimal;

/// Parses a token that starts like a number.
pub(crate) fn number(token: &str) -> Result<Value, String> {
    if let Some(number) = small(token.as_bytes()) {
        return Ok(Value::Int(number));
    }

    let (sign, digits) = match token.as_bytes() {
        [b'-', ..] => ("-", &token[1..]),
        [b'+', ..] => ("", &token[1..]),
        _ => ("", token),
    };
    // Clojure's integers: `7N`, `0x1F`, the octal `017`, and `2r101` with its radix.
    if let Some(digits) = digits.strip_suffix('N').filter(|digits| is_digits(digits)) {
        return whole(token, sign, digits, 10);
    }
    if let Some(hexadecimal) = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        return whole(token, sign, hexadecimal, 16);
    }
    if is_digits(digits) {
        return match digits.strip_prefix('0') {
            Some(octal) if !octal.is_empty() => whole(token, sign, octal, 8),
            _ => whole(token, sign, digits, 10),
        };
    }
    if let Some((radix, digits)) = digits.split_once(['r', 'R']).filter(|(radix, _)| is_digits(radix)) {
        return match radix.parse() {
            Ok(radix @ 2..=36) => whole(token, sign, digits, radix),
            _ => Err(format!("found the radix {radix}: expected one from 2 to 36")),
        };
    }

    // A ratio such as `1/3` stays text.
    if let Some((numerator, denominator)) = digits.split_once('/') {
        let is_ratio = is_digits(numerator) && is_digits(denominator) && denominator.bytes().any(|digit| digit != b'0');
        return if is_ratio { Ok(Value::text(&format!("{sign}{digits}"))) } else { Err(no_number(token)) };
    }
    if is_name(token) {
        return Ok(Value::text(token));
    }
    decimal(token)
}

/// The fast path for short decimal integers, which nearly all numbers are.
fn small(token: &[u8]) -> Option<i64> {
    let (negative, digits) = match token {
        [b'-', digits @ ..] => (true, digits),
        digits => (false, digits),
    };
    if !(1..=18).contains(&digits.len()) || (digits[0] == b'0' && digits.len() > 1) {
        return None;
    }
    let mut number = 0;
    for digit in digits {
        if !digit.is_ascii_digit() {
            return None;
        }
        number = number * 10 + i64::from(digit - b'0');
    }
    Some(if negative { -number } else { number })
}

/// True for the names of nodes and dates that start with a digit: `47-1`, `2026-01-31`.
fn is_name(token: &str) -> bool {
    token.trim_start_matches(['-', '+']).split_once('-').is_some_and(|(before, after)| {
        !before.ends_with(['e', 'E']) && after.starts_with(|c: char| c.is_ascii_alphanumeric())
    })
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn whole(token: &str, sign: &str, digits: &str, radix: u32) -> Result<Value, String> {
    if digits.is_empty() || !digits.chars().all(|digit| digit.is_digit(radix)) {
        return Err(no_number(token));
    }
    let signed = format!("{sign}{digits}");
    match i64::from_str_radix(&signed, radix) {
        Ok(number) => Ok(Value::Int(number)),
        Err(_) if radix == 10 => Ok(Value::large(&signed)),
        Err(_) => Err(format!("found the number {token}: expected one that fits into 64 bits")),
    }
}

fn decimal(token: &str) -> Result<Value, String> {
    let written = token.strip_suffix('M').unwrap_or(token);
    match parse_decimal(written) {
        Some(number) => Ok(number),
        None if written.parse::<f64>().is_ok() => {
            Err(format!("found the number {token}: expected one that fits into 64 bits"))
        }
        None => Err(no_number(token)),
    }
}

fn no_number(token: &str) -> String {
    format!("found `{token}`: expected a number such as `7`, `0x1F`, `16rFF`, `12N`, `1.5`, `1.5M` or `1/2`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_of_every_radix_are_parsed() {
        for (token, value) in [
            ("0", 0),
            ("-0", 0),
            ("+7", 7),
            ("-12", -12),
            ("999999999999999999", 999_999_999_999_999_999),
            ("9223372036854775807", i64::MAX),
            ("-9223372036854775808", i64::MIN),
            ("9223372036854775807N", i64::MAX),
            ("12N", 12),
            ("0x1F", 31),
            ("-0X1f", -31),
            ("017", 15),
            ("2r1010", 10),
            ("-16rFF", -255),
            ("36RZ", 35),
            ("-1.", -1),
            ("1e3", 1_000),
            ("5M", 5),
        ] {
            assert_eq!(number(token), Ok(Value::Int(value)), "{token}");
        }
    }

    #[test]
    fn decimals_use_their_shortest_form() {
        for (token, text) in
            [("1.50", "1.5"), ("15E-1", "1.5"), ("1.50M", "1.5"), ("0.1234567890123456789M", "0.1234567890123456789")]
        {
            assert_eq!(number(token), Ok(Value::Decimal(text.into())), "{token}");
        }
        assert_eq!(number("-1/2"), Ok(Value::text("-1/2")));
        for large in ["9223372036854775808", "-9223372036854775809", "100000000000000000000000000000"] {
            assert_eq!(number(large), Ok(Value::Decimal(large.into())));
            assert_eq!(number(&format!("{large}N")), Ok(Value::Decimal(large.into())));
        }
    }

    #[test]
    fn invalid_and_oversized_numbers_are_rejected() {
        for token in ["1x", "08", "0x", "0xG", "2r2", "1r0", "37r1", "1/0", "1/", "1.5.2", "1e", "1e+", "--1", "1NM"] {
            assert!(number(token).is_err(), "{token}");
        }
        for token in ["0xffffffffffffffff", "1e30", "1e999"] {
            assert!(number(token).is_err_and(|problem| problem.contains("fits into 64 bits")), "{token}");
        }
    }
}
