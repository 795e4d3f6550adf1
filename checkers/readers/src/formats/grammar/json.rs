//! The [grammar](super) of JSON.

use shakedown_history::internal::{OpenList, pack_int, pack_item, pack_text};
use shakedown_history::{EventType, Item};

use super::{Cursor, Grammar};
use crate::formats::batched::{Lists, ParsedProcess};
use crate::formats::names::Names;
use crate::formats::predictions::{ByNotation, Field, Next, Predictions};
use crate::integer::integer;

pub(crate) struct Json;

#[inline(always)]
fn skip_spaces(cursor: &mut Cursor<'_>) {
    cursor.skip_all(|byte| byte == b' ');
}

/// Skips a bracket or separator, and the spaces before it.
#[inline(always)]
fn punctuation(cursor: &mut Cursor<'_>, sign: &str) -> bool {
    cursor.skip(sign) || {
        skip_spaces(cursor);
        cursor.skip(sign)
    }
}

fn ends_plain_text(byte: &u8) -> bool {
    matches!(byte, b'"' | b'\\' | 0..=0x1f)
}

/// The position of the first quote, backslash or control character. Tests eight bytes at once, as one word.
#[inline(always)]
fn plain_length(text: &[u8]) -> Option<usize> {
    const fn each(byte: u8) -> u64 {
        u64::from_le_bytes([byte; 8])
    }
    /// Sets the high bit of the first byte below the limit. Its borrow changes only later bytes.
    const fn below(word: u64, limit: u8) -> u64 {
        word.wrapping_sub(each(limit)) & !word & each(0x80)
    }

    let (words, tail) = text.as_chunks();
    for (nth, bytes) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*bytes);
        let ends = below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1) | below(word, b' ');
        if ends != 0 {
            return Some(8 * nth + ends.trailing_zeros() as usize / 8);
        }
    }
    Some(8 * words.len() + tail.iter().position(ends_plain_text)?)
}

impl Grammar for Json {
    #[inline(always)]
    fn predictions(all: &mut ByNotation) -> &mut Predictions {
        &mut all.json
    }

    fn gap(cursor: &mut Cursor<'_>, is_first: bool) -> Option<Next> {
        if !is_first && punctuation(cursor, "}") {
            return Some(Next::End);
        }
        cursor.skip(if is_first { "{" } else { "," }).then_some(())?;
        skip_spaces(cursor);
        let next = Next::Field(Field::named(Json::name(cursor)?)?);
        punctuation(cursor, ":").then_some(())?;
        skip_spaces(cursor);
        Some(next)
    }

    /// If a fraction or an exponent follows, the caller finds no comma or bracket.
    #[inline(always)]
    fn unsigned(cursor: &mut Cursor<'_>) -> Option<u64> {
        let (number, length) = integer(cursor.rest)?;
        cursor.advance(length);
        Some(number)
    }

    #[inline(always)]
    fn name<'a>(cursor: &mut Cursor<'a>) -> Option<&'a str> {
        cursor.skip("\"").then_some(())?;
        let length = plain_length(cursor.rest)?;
        let name = cursor.take(length);
        cursor.skip("\"").then_some(name)
    }

    #[inline(always)]
    fn event_type(cursor: &mut Cursor<'_>) -> Option<EventType> {
        if cursor.skip("\"invoke\"") {
            Some(EventType::Invoke)
        } else if cursor.skip("\"ok\"") {
            Some(EventType::Ok)
        } else {
            EventType::from_name(Json::name(cursor)?)
        }
    }

    #[inline(always)]
    fn process(cursor: &mut Cursor<'_>, names: &mut Names) -> Option<ParsedProcess> {
        match cursor.rest.first()? {
            b'"' => match Json::name(cursor)? {
                // The decoder takes these for no process, and for a number.
                name if name.is_empty() || name.ends_with(".0") => None,
                name => ParsedProcess::named(name.trim_start_matches(':'), names),
            },
            _ => Some(ParsedProcess::numbered(Json::unsigned(cursor)?, names)),
        }
    }

    #[inline(always)]
    fn scalar<'a>(cursor: &mut Cursor<'a>, may_spell_numbers: &mut bool) -> Option<Item<'a>> {
        Some(match cursor.rest {
            [b'0'..=b'9', ..] => Item::Int(Json::unsigned(cursor)? as i64),
            [b'"', first, ..] => {
                *may_spell_numbers |= matches!(first, b'0'..=b'9' | b'-');
                Item::Text(Json::name(cursor)?)
            }
            // `-0` is a float.
            [b'-', b'1'..=b'9', ..] => {
                cursor.advance(1);
                Item::Int(-(Json::unsigned(cursor)? as i64))
            }
            [b'n', ..] => cursor.skip("null").then_some(Item::Nil)?,
            [b't', ..] => cursor.skip("true").then_some(Item::Bool(true))?,
            _ => cursor.skip("false").then_some(Item::Bool(false))?,
        })
    }

    fn list<'a>(mut cursor: Cursor<'a>, depth: usize, lists: &mut Lists) -> Option<Cursor<'a>> {
        // Two levels, as in a transaction, need no further call.
        items(&mut cursor, lists, |cursor, lists| {
            items(cursor, lists, |cursor, lists| {
                *cursor = Json::list(*cursor, depth.checked_sub(2)?, lists)?;
                Some(())
            })
            .filter(|()| depth > 0)
        })?;
        Some(cursor)
    }
}

/// Packs the list at the cursor. `inner` packs each list in it.
#[inline(always)]
fn items<'a>(
    cursor: &mut Cursor<'a>,
    lists: &mut Lists,
    inner: impl Fn(&mut Cursor<'a>, &mut Lists) -> Option<()>,
) -> Option<()> {
    cursor.advance(1);
    let list = OpenList::begin(&mut lists.bytes);
    let mut items = 0;
    loop {
        match cursor.rest {
            [b'0'..=b'9', ..] => pack_int(Json::unsigned(cursor)? as i64, &mut lists.bytes),
            [b'[', ..] => inner(cursor, lists)?,
            [b'"', word @ (b'r' | b'w'), b'"', rest @ ..] => {
                pack_text(if *word == b'r' { "r" } else { "w" }, &mut lists.bytes);
                cursor.rest = rest;
            }
            [b' ', rest @ ..] => {
                cursor.rest = rest;
                continue;
            }
            [b']', ..] if items == 0 => break,
            _ => pack_item(Json::scalar(cursor, &mut lists.may_spell_numbers)?, &mut lists.bytes),
        }
        items += 1;
        if cursor.rest.first() == Some(&b']') || !punctuation(cursor, ",") {
            break;
        }
    }
    cursor.skip("]").then(|| list.end(items, &mut lists.bytes))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::*;
    use crate::formats::batch::Batch;
    use crate::formats::batched::BatchedEvent;
    use crate::formats::usual;
    use crate::formats::vocabulary::VOCABULARY;
    use crate::records::Scanner;
    use crate::settings::USUAL;

    fn event(text: &str, at: usize, batch: &mut Batch) -> Option<(BatchedEvent, usize)> {
        usual::event::<Json>(Cursor::new(text, at), batch).map(|(event, end)| (event, end.at()))
    }

    proptest! {
        #[test]
        fn a_text_ends_where_a_search_of_single_bytes_ends(text in proptest::collection::vec(any::<u8>(), 0..30)) {
            prop_assert_eq!(plain_length(&text), text.iter().position(ends_plain_text));
        }

        #[test]
        fn plain_parser_agrees_with_the_reader_of_records((before, text) in similar_events()) {
            let (mut batch, mut serde_batch) = (Batch::default(), Batch::default());
            // The parser predicts an event from the one before it.
            event(&before, 0, &mut batch);
            serde_batch.names = batch.names.clone();
            if let Some((event, end)) = event(&text, 0, &mut batch) {
                // The fast parser does not skip a tab.
                let slow = text.replacen('{', "{\t", 1);
                let scanner = Scanner::new(&mut slow.clone(), &VOCABULARY, &USUAL, false);
                serde_batch.scan(&scanner, &slow, 0, |scan| scan.read(scanner.beginning(), false));
                let read = serde_batch.events.pop();
                prop_assert!(read.is_some() && end == text.trim_end().len(), "{text}");
                let name = |event: &BatchedEvent, batch: &Batch| batch.names.get(event.function).to_owned();
                let fields = |event: &BatchedEvent, batch: &Batch| format!(
                    "{:?} {:?} {:?} {:?} {:?} {:?} {:?}",
                    event.at, event.event_type, event.process, event.index, event.time,
                    event.key.map(|key| batch.lists.item(key).to_value()),
                    batch.lists.item(event.value).to_value()
                );
                let read = read.unwrap();
                prop_assert_eq!(fields(&event, &batch), fields(&read, &serde_batch));
                prop_assert_eq!(name(&event, &batch), name(&read, &serde_batch));
            }
        }
    }

    /// Two events that differ in at most one part, and sometimes in their separators.
    fn similar_events() -> impl Strategy<Value = (String, String)> {
        let between = || select(&[",", ",", ", ", " ,", " "][..]);
        let change = (any::<Index>(), proptest::option::of(a_part()), proptest::option::weighted(0.2, between()));
        (proptest::collection::vec(a_part(), 0..6), between(), change).prop_map(|(mut parts, between, change)| {
            let text = |parts: &[String], between| format!("{{{}}}{:16}", parts.join(between), "");
            parts.insert(0, r#""type":"invoke""#.to_owned());
            let before = text(&parts, between);
            if let (at, Some(part), _) = &change {
                *at.get_mut(&mut parts) = part.clone();
            }
            (before, text(&parts, change.2.unwrap_or(between)))
        })
    }

    fn a_part() -> impl Strategy<Value = String> {
        let field = select(&["index", "time", "process", "type", "f", "key", "value", "error", "other"][..]);
        let value = select(
            &[
                "0",
                "7",
                "-0",
                "-3",
                "01",
                "-",
                "1.5",
                "1e3",
                "999999999999999999",
                "9999999999999999999",
                "18446744073709551616",
                "4294967296",
                "null",
                "nul",
                "true",
                "false",
                "\"invoke\"",
                "\"ok\"",
                "\"é\"",
                "\"a\\n\"",
                "\"\n\"",
                "[]",
                "[ ]",
                "[1,]",
                "[1 , -2,null]",
                "[[\"r\",1,null],[\"append\", \"x\" ,2]]",
                "[[[[[1]]]]]",
                "{\"a\":1}",
                "\"",
                "",
                " 4 ",
                "4\t",
                "\t4",
            ][..],
        );
        let usual = select(
            &[
                "\"index\":3",
                "\"process\":1",
                "\"type\":\"ok\"",
                "\"f\":\"read\"",
                "\"time\": 5",
                "\"time\":5",
                "\"value\":null",
            ][..],
        );
        prop_oneof![
            3 => usual.prop_map(str::to_owned),
            1 => (field, value).prop_map(|(field, value)| format!("\"{field}\":{value}")),
        ]
    }

    #[test]
    fn common_events_take_the_fast_path() {
        for text in [
            r#"{"index":0,"time":134364,"process":0,"type":"invoke","f":"read","key":7,"value":null}"#,
            r#"{"index": 1, "process": 1, "type": "ok", "f": "txn", "value": [["append", "x", 1], ["r", 8, [1, 2]]]}"#,
            r#"{"process":1,"type":"ok","value":[["append","x",-1]]}"#,
            r#"{"process":"47-1","type":"ok","f":"read","value":1}"#,
            r#"{"process":140234234234112,"type":"ok","f":"read","value":1}"#,
        ] {
            assert_eq!(event(text, 0, &mut Batch::default()).map(|(_, end)| end), Some(text.len()), "{text}");
        }
    }

    #[test]
    fn consecutive_lines_are_parsed_up_to_an_unusual_or_unfinished_one() {
        let usual = "{\"type\":\"ok\",\"f\":\"put\"}\n  {\"type\": \"ok\", \"f\": \"set\"} \r\n{\"f\":\"del\",\"type\":\"ok\"}\n";
        for rest in ["", "{}\n", r#"{"type":"ok","f":"d""#] {
            let mut batch = Batch::default();
            assert_eq!(usual::events::<Json>(&format!("{usual}{rest}"), 0, &mut batch), usual.len(), "{rest}");
            let events: Vec<_> = batch.events.iter().map(|event| (event.at, batch.names.get(event.function))).collect();
            assert_eq!(events, [(0, "put"), (26, "set"), (55, "del")]);
        }
    }
}
