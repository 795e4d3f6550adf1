//! Shows the parameters and columns of PostgreSQL as SQL writes them.

use shakedown_results::record::trace::START_SECONDS;

use crate::failure::capture::cursor::Cursor;
use crate::failure::capture::label;

/// The number of characters that are shown of a value.
const LENGTH: usize = 36;

// Object identifiers of types.
const BOOL: usize = 16;
const INT8: usize = 20;
const INT2: usize = 21;
const INT4: usize = 23;
const FLOAT4: usize = 700;
const FLOAT8: usize = 701;
const TIMESTAMP: usize = 1114;
const TIMESTAMPTZ: usize = 1184;
const NUMERIC: usize = 1700;
const UUID: usize = 2950;
const JSONB: usize = 3802;

/// The Unix time of 2000-01-01, from which PostgreSQL counts.
const EPOCH_SECONDS: u64 = 946_684_800;

/// `binary_type` is the type of a value in the binary format.
pub(crate) fn value(bytes: &[u8], binary_type: Option<usize>) -> String {
    let decoded = binary_type.and_then(|kind| binary(bytes, kind));
    decoded.unwrap_or_else(|| match label::text(bytes).map(|text| label::shortened(text, LENGTH)) {
        Some(text) if binary_type.is_none() && text.parse::<f64>().is_ok() => text,
        Some(text) => format!("'{text}'"),
        None => label::value(bytes),
    })
}

fn binary(bytes: &[u8], kind: usize) -> Option<String> {
    Some(match kind {
        BOOL => (bytes != [0]).to_string(),
        INT2 => i16::from_be_bytes(bytes.try_into().ok()?).to_string(),
        INT4 => i32::from_be_bytes(bytes.try_into().ok()?).to_string(),
        INT8 => i64::from_be_bytes(bytes.try_into().ok()?).to_string(),
        FLOAT4 => f32::from_be_bytes(bytes.try_into().ok()?).to_string(),
        FLOAT8 => f64::from_be_bytes(bytes.try_into().ok()?).to_string(),
        // As a time of the run, like all other times of a report.
        TIMESTAMP | TIMESTAMPTZ => {
            let seconds = i64::from_be_bytes(bytes.try_into().ok()?) as f64 / 1e6;
            format!("<{:.3} s>", seconds - (START_SECONDS - EPOCH_SECONDS) as f64)
        }
        NUMERIC => numeric(Cursor::new(bytes))?,
        UUID => format!("'{:032x}'", u128::from_be_bytes(bytes.try_into().ok()?)),
        JSONB => value(bytes.strip_prefix(&[1])?, None),
        _ => return None,
    })
}

/// A number with digits in base 10,000. `weight` is the exponent of the first one.
fn numeric(mut bytes: Cursor<'_>) -> Option<String> {
    let (count, weight, sign, scale) = (bytes.number(2)?, bytes.number(2)? as i16, bytes.number(2)?, bytes.number(2)?);
    let digits: Vec<usize> = (0..count).map(|_| bytes.number(2)).collect::<Option<_>>()?;
    let digit = |exponent: i32| usize::try_from(i32::from(weight) - exponent).ok().and_then(|at| digits.get(at));
    let group = |exponent| format!("{:04}", digit(exponent).unwrap_or(&0));
    let whole: String = (0..=weight.into()).rev().map(group).collect();
    let fraction: String = (1..=scale.div_ceil(4) as i32).map(|place| group(-place)).collect();
    let sign = match sign {
        0 => "",
        0x4000 => "-",
        _ => return None,
    };
    let text = format!("{sign}{:0>1}.{}", whole.trim_start_matches('0'), &fraction[..scale]);
    Some(label::shortened(text.trim_end_matches('.'), LENGTH))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_numbers_keep_their_scale() {
        let shown =
            |words: &[u16]| value(&words.iter().flat_map(|word| word.to_be_bytes()).collect::<Vec<_>>(), Some(NUMERIC));
        assert_eq!(shown(&[3, 1, 0x4000, 2, 1, 2345, 5000]), "-12345.50");
        assert_eq!(shown(&[1, 0xfffe, 0, 5, 7000]), "0.00007");
        assert_eq!(shown(&[1, 1, 0, 0, 2]), "20000");
    }
}
