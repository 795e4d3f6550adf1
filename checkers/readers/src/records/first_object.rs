//! The names of the fields of the first object in a text, which tell the formats in JSON apart.

use crate::renaming::Renaming;

/// The field names of the first object in a text.
#[derive(Debug, Default)]
pub(crate) struct FirstObject<'a> {
    /// The number of enclosing arrays.
    pub arrays: usize,
    pub names: Vec<&'a str>,
    pub is_whole: bool,
    /// The rest of the text, starting at the first field whose value is an array of objects.
    pub array: Option<&'a str>,
}

impl<'a> FirstObject<'a> {
    /// Finds the first object, and renames its fields.
    pub(crate) fn new(text: &'a str, renaming: &'a Renaming) -> Option<FirstObject<'a>> {
        let mut object = FirstObject::default();
        let mut rest = text;
        while let Some(inner) = rest.strip_prefix('[') {
            object.arrays += 1;
            rest = inner.trim_start();
        }
        let fields = rest.strip_prefix('{')?;
        if !fields.trim_start().starts_with('"') {
            return None;
        }
        object.read_names(fields);
        object.names.iter_mut().for_each(|name| *name = renaming.of(name));
        Some(object)
    }

    /// The offset of an array of records that is a field of an object, as in `{"test":"a","history":[{"process":0, …`.
    pub(crate) fn records_in_field(text: &str, renaming: &Renaming, is_record: fn(&[&str]) -> bool) -> Option<usize> {
        let object = FirstObject::new(text.trim_start(), renaming)?;
        let array = object.array.filter(|_| object.arrays == 0 && !is_record(&object.names))?;
        is_record(&FirstObject::new(array, renaming)?.names).then(|| text.len() - array.len())
    }

    /// Reads names up to the end of the object, or to invalid JSON.
    fn read_names(&mut self, fields: &'a str) {
        let mut depth = 0;
        let mut at = 0;
        let mut is_name = true;
        while let Some(byte) = fields.as_bytes().get(at) {
            at += 1;
            match byte {
                b'"' => {
                    let Some(end) = end_of_string(fields.as_bytes(), at) else { return };
                    if depth == 0 && is_name {
                        self.names.extend(fields.get(at..end));
                        is_name = false;
                    }
                    at = end + 1;
                }
                b'{' | b'[' if is_name && depth == 0 => return,
                b'[' if depth == 0 && self.array.is_none() && fields[at..].trim_start().starts_with('{') => {
                    self.array = Some(&fields[at - 1..]);
                    depth += 1;
                }
                b'{' | b'[' => depth += 1,
                b'}' if depth == 0 => {
                    self.is_whole = true;
                    return;
                }
                b'}' | b']' => depth -= 1,
                b',' if depth == 0 => is_name = true,
                _ => {}
            }
        }
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.names.iter().any(|known| known.eq_ignore_ascii_case(name))
    }
}

/// The offset of the next quote that is not escaped. Without one, it is at or just beyond the end of the text.
fn end_of_string(bytes: &[u8], mut at: usize) -> Option<usize> {
    loop {
        match bytes.get(at) {
            None | Some(b'"') => return Some(at),
            // Strings do not span lines.
            Some(b'\n') => return None,
            Some(b'\\') => at += 2,
            Some(_) => at += 1,
        }
    }
}

/// The name of the field whose value follows this text.
pub(crate) fn name_before(text: &str) -> Option<String> {
    let name = text.trim_end().strip_suffix(':')?.trim_end().strip_suffix('"')?;
    Some(name.rsplit('"').next()?.to_owned())
}

/// The offset of the first array in a field with this name.
pub(super) fn array_named(text: &str, name: &str) -> Option<usize> {
    let ends = text.match_indices(name).map(|(at, _)| (&text[..at], &text[at + name.len()..]));
    let mut values = ends
        .filter(|(before, _)| before.ends_with('"'))
        .filter_map(|(_, rest)| Some(rest.strip_prefix('"')?.trim_start().strip_prefix(':')?.trim_start()));
    values.find(|value| value.starts_with('[')).map(|array| text.len() - array.len())
}

/// The error for a text with several such arrays.
pub(crate) const SEVERAL_ARRAYS: &str = "found a second array of records: expected all in one array. If the arrays are named \
    by their keys, `jq '[to_entries[] | .value[] + {key}]' FILE` prints that; otherwise `jq '[.[][]]' FILE`";
