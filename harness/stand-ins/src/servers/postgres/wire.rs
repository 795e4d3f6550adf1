//! The few messages of PostgreSQL's protocol that the setup and the search for lock waits need.

/// A startup message of protocol 3.0.
pub(crate) fn startup(parameters: &[(&str, &str)]) -> Vec<u8> {
    let parameters: String = parameters.iter().map(|(name, value)| format!("{name}\0{value}\0")).collect();
    with_length(format!("\0\x03\0\0{parameters}\0").as_bytes())
}

pub(crate) fn query(sql: &str) -> Vec<u8> {
    [vec![b'Q'], with_length(format!("{sql}\0").as_bytes())].concat()
}

pub(crate) fn terminate() -> Vec<u8> {
    [vec![b'X'], with_length(&[])].concat()
}

fn with_length(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

/// Reads a length and a body at `offset`, and advances it. Returns `None` if they are incomplete.
pub(crate) fn body<'a>(bytes: &'a [u8], offset: &mut usize) -> Option<&'a [u8]> {
    let rest = bytes.get(*offset..)?;
    let body = rest.get(4..u32::from_be_bytes(*rest.first_chunk()?) as usize)?;
    *offset += 4 + body.len();
    Some(body)
}

/// The type and the body of each complete message from `offset` on, which advances.
pub(crate) fn messages<'a>(bytes: &'a [u8], offset: &mut usize) -> impl Iterator<Item = (u8, &'a [u8])> {
    std::iter::from_fn(move || {
        let mut next = *offset + 1;
        let message = (*bytes.get(*offset)?, body(bytes, &mut next)?);
        *offset = next;
        Some(message)
    })
}

/// A field of an `ErrorResponse`.
pub(crate) fn field(error: &[u8], code: u8) -> Option<String> {
    let text = error.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(&[code]))?;
    Some(String::from_utf8_lossy(text).into_owned())
}

/// The values of a `DataRow` in text format, up to the first NULL.
pub(crate) fn values(row: &[u8]) -> impl Iterator<Item = &str> {
    let mut rest = row.get(2..).unwrap_or_default();
    std::iter::from_fn(move || {
        let (length, after) = rest.split_first_chunk()?;
        let (value, after) = after.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        rest = after;
        str::from_utf8(value).ok()
    })
}
