//! Encodes a list of integers as postcard does, but without a call for each element: `#[serde(with = "integers")]`.
//!
//! postcard writes an `i64` in zigzag encoding, seven bits a byte, and a tuple as its fields without a length. Each element
//! is therefore passed as a tuple of these bytes. Text formats get an ordinary list. Other binary formats are not
//! supported, because the tuples are shorter than announced.

use std::fmt;

use serde::de::{DeserializeSeed, Error, SeqAccess, Visitor};
use serde::ser::{SerializeSeq, SerializeTuple};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The maximum number of bytes of an element.
const LONGEST: usize = 10;
/// Marks each byte of an element but the last.
const MORE: u8 = 0x80;

pub(crate) fn serialize<S: Serializer>(list: &[i64], serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        return list.serialize(serializer);
    }
    let mut elements = serializer.serialize_seq(Some(list.len()))?;
    for element in list {
        elements.serialize_element(&Zigzag((element << 1 ^ element >> 63) as u64))?;
    }
    elements.end()
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<i64>, D::Error> {
    if deserializer.is_human_readable() { Vec::deserialize(deserializer) } else { deserializer.deserialize_seq(List) }
}

struct Zigzag(u64);

impl Serialize for Zigzag {
    #[inline(always)]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (mut bytes, mut rest) = (serializer.serialize_tuple(LONGEST)?, self.0);
        while rest >= u64::from(MORE) {
            bytes.serialize_element(&(rest as u8 | MORE))?;
            rest >>= 7;
        }
        bytes.serialize_element(&(rest as u8))?;
        bytes.end()
    }
}

struct List;

impl<'de> Visitor<'de> for List {
    type Value = Vec<i64>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of integers")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Vec<i64>, A::Error> {
        // postcard gives no hint that exceeds the number of bytes left.
        let mut list = Vec::with_capacity(elements.size_hint().unwrap_or(0));
        while let Some(element) = elements.next_element_seed(Element)? {
            list.push(element);
        }
        Ok(list)
    }
}

struct Element;

impl<'de> DeserializeSeed<'de> for Element {
    type Value = i64;

    #[inline(always)]
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<i64, D::Error> {
        deserializer.deserialize_tuple(LONGEST, self)
    }
}

impl<'de> Visitor<'de> for Element {
    type Value = i64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes of an integer")
    }

    #[inline(always)]
    fn visit_seq<A: SeqAccess<'de>>(self, mut bytes: A) -> Result<i64, A::Error> {
        let (mut zigzag, mut shift) = (0_u64, 0);
        while let Some(byte) = bytes.next_element::<u8>()? {
            if shift == 63 && byte > 1 {
                break;
            }
            zigzag |= u64::from(byte & !MORE) << shift;
            if byte < MORE {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
            shift += 7;
        }
        Err(A::Error::custom("an integer has more than 64 bits"))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Fast(#[serde(with = "super")] Vec<i64>);

    #[test]
    fn an_integer_of_more_than_64_bits_is_rejected() {
        let list = |last: u8| [&[1][..], &[0xff; LONGEST - 1], &[last]].concat();
        assert_eq!(postcard::from_bytes(&list(1)), Ok(Fast(vec![i64::MIN])));
        assert!(postcard::from_bytes::<Fast>(&list(2)).is_err());
    }

    proptest! {
        #[test]
        fn the_bytes_are_those_of_postcard(list in vec((any::<i64>(), 0..64).prop_map(|(all, by)| all >> by), 0..200)) {
            let bytes = postcard::to_vec(&list).unwrap();
            let list = Fast(list);
            prop_assert_eq!(&postcard::to_vec(&list).unwrap(), &bytes);
            prop_assert_eq!(postcard::from_bytes(&bytes), Ok(list));
            prop_assert!(postcard::from_bytes::<Fast>(&bytes[..bytes.len() - 1]).is_err());
        }
    }
}
