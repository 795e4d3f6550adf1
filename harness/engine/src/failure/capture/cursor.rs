//! Reads bytes from the front of a slice. Each method returns `None` if too few are left.

#[derive(Clone, Copy)]
pub(crate) struct Cursor<'a> {
    bytes: &'a [u8],
    /// The number of bytes that were read.
    pub offset: usize,
}

impl<'a> Cursor<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Cursor<'a> {
        Cursor { bytes, offset: 0 }
    }

    pub(crate) fn rest(&self) -> &'a [u8] {
        self.bytes.get(self.offset..).unwrap_or_default()
    }

    pub(crate) fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let taken = self.rest().get(..length)?;
        self.offset += length;
        Some(taken)
    }

    /// Takes `length` bytes, or all that are left.
    pub(crate) fn take_at_most(&mut self, length: usize) -> &'a [u8] {
        self.take(length.min(self.rest().len())).unwrap_or_default()
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        self.take(1).map(|bytes| bytes[0])
    }

    /// An unsigned big-endian number.
    pub(crate) fn number(&mut self, width: usize) -> Option<usize> {
        self.take(width).map(|bytes| bytes.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    /// A number with seven bits in each byte, lowest first, as in Protocol Buffers and HPACK.
    pub(crate) fn varint(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    /// The bytes before a delimiter, which is skipped.
    pub(crate) fn until(&mut self, delimiter: &[u8]) -> Option<&'a [u8]> {
        let length = self.rest().windows(delimiter.len()).position(|window| window == delimiter)?;
        self.take(length + delimiter.len()).map(|bytes| &bytes[..length])
    }

    /// Like [`Cursor::until`], for UTF-8.
    pub(crate) fn text_until(&mut self, delimiter: &[u8]) -> Option<&'a str> {
        str::from_utf8(self.until(delimiter)?).ok()
    }
}
