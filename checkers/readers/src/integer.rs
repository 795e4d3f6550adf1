//! Parses decimal integers, eight digits at a time.

/// Parses the decimal integer at the start of a text, and returns it with its length. Returns `None` without a digit, for
/// a leading zero, and for more than 18 digits, which could overflow.
#[inline(always)]
pub(crate) fn integer(text: &[u8]) -> Option<(u64, usize)> {
    const POWERS: [u64; 9] = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000];
    let (mut number, mut length) = eight_digits(text);
    if length < 8 {
        return (length > 0 && (length == 1) | (text[0] != b'0')).then_some((number, length));
    }
    let mut last = length;
    while last == 8 && length <= 18 {
        let more;
        (more, last) = eight_digits(&text[length..]);
        (number, length) = (number.wrapping_mul(POWERS[last]).wrapping_add(more), length + last);
    }
    (length <= 18 && text[0] != b'0').then_some((number, length))
}

/// Parses up to eight digits at once, as the bytes of one word. A loop over the digits would mispredict the length of
/// most numbers. The multiplications are those of Lemire, Number Parsing at a Gigabyte per Second (2021).
#[inline(always)]
fn eight_digits(text: &[u8]) -> (u64, usize) {
    const EACH_BYTE: u64 = u64::MAX / 0xff;
    let bytes = text.first_chunk().copied().unwrap_or_else(|| padded(text));
    let digits = u64::from_le_bytes(bytes) ^ (EACH_BYTE * u64::from(b'0'));
    // Sets the high bit of the first byte above 9. Its carry changes only later bytes.
    let others = (digits.wrapping_add(EACH_BYTE * (0x80 - 10)) | digits) & (EACH_BYTE * 0x80);
    let length = others.trailing_zeros() / 8;
    // The last digit moves to the highest byte. Then neighbours are combined: pairs, fours, all eight.
    let digits = digits.unbounded_shl(64 - 8 * length);
    let pairs = (digits.wrapping_mul(1 + (10 << 8)) >> 8) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs.wrapping_mul(1 + (100 << 16)) >> 16) & 0x0000_ffff_0000_ffff;
    (fours.wrapping_mul(1 + (10_000 << 32)) >> 32, length as usize)
}

/// The last bytes of a text, followed by zeros.
#[cold]
fn padded(text: &[u8]) -> [u8; 8] {
    std::array::from_fn(|at| text.get(at).copied().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn integers_are_parsed_as_by_the_standard_library(digits in "[0-9]{0,26}", rest in any::<Vec<u8>>()) {
            let text = [digits.as_bytes(), &rest].concat();
            let length = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
            let digits = std::str::from_utf8(&text[..length]).unwrap();
            let expected = digits.parse().ok().filter(|number: &u64| length <= 18 && number.to_string() == digits);
            prop_assert_eq!(integer(&text), expected.map(|number| (number, length)));
        }
    }

    #[test]
    fn every_byte_but_a_digit_ends_a_number() {
        for byte in (0..=u8::MAX).filter(|byte| !byte.is_ascii_digit()) {
            for length in 1..=18 {
                let text = [&b"987654321987654321"[..length], &[byte], b"11111111"].concat();
                assert_eq!(integer(&text), Some((987_654_321_987_654_321 / 10_u64.pow(18 - length as u32), length)));
            }
        }
    }
}
