//! The [grammar](super) of EDN. Large histories take almost three times as long to read with the tokenizer alone.

use shakedown_history::internal::{OpenList, pack_item};
use shakedown_history::{EventType, Item};

use super::{Cursor, Grammar};
use crate::edn::token::digits;
use crate::formats::batched::{Lists, ParsedProcess};
use crate::formats::names::Names;
use crate::formats::predictions::{ByNotation, Field, Next, Predictions};

pub(crate) struct Edn;

#[inline(always)]
fn skip_blanks(cursor: &mut Cursor<'_>) {
    cursor.skip_all(|byte| matches!(byte, b' ' | b','));
}

#[inline(always)]
fn ends_token(cursor: &Cursor<'_>) -> bool {
    matches!(cursor.rest.first(), Some(b' ' | b',' | b']' | b'}'))
}

impl Grammar for Edn {
    #[inline(always)]
    fn predictions(all: &mut ByNotation) -> &mut Predictions {
        &mut all.edn
    }

    fn gap(cursor: &mut Cursor<'_>, is_first: bool) -> Option<Next> {
        (!is_first || cursor.skip("{")).then_some(())?;
        skip_blanks(cursor);
        if cursor.skip("}") {
            return Some(Next::End);
        }
        let next = Next::Field(Field::named(Edn::name(cursor)?)?);
        // A blank must end the gap, or it would also match the beginning of a longer name.
        cursor.skip(" ").then_some(())?;
        skip_blanks(cursor);
        Some(next)
    }

    #[inline(always)]
    fn unsigned(cursor: &mut Cursor<'_>) -> Option<u64> {
        let (number, length) = digits(cursor.rest)?;
        cursor.advance(length);
        Some(number as u64)
    }

    /// Parses a keyword of letters, digits and hyphens.
    #[inline(always)]
    fn name<'a>(cursor: &mut Cursor<'a>) -> Option<&'a str> {
        cursor.skip(":").then_some(())?;
        let length = cursor.rest.iter().position(|byte| !byte.is_ascii_alphanumeric() && *byte != b'-')?;
        let name = cursor.take(length);
        (length > 0 && ends_token(cursor)).then_some(name)
    }

    #[inline(always)]
    fn event_type(cursor: &mut Cursor<'_>) -> Option<EventType> {
        if cursor.skip(":invoke") {
            ends_token(cursor).then_some(EventType::Invoke)
        } else if cursor.skip(":ok") {
            ends_token(cursor).then_some(EventType::Ok)
        } else {
            EventType::from_name(Edn::name(cursor)?)
        }
    }

    #[inline(always)]
    fn process(cursor: &mut Cursor<'_>, names: &mut Names) -> Option<ParsedProcess> {
        Some(ParsedProcess::numbered(Edn::unsigned(cursor)?, names))
    }

    #[inline(always)]
    fn scalar<'a>(cursor: &mut Cursor<'a>, _: &mut bool) -> Option<Item<'a>> {
        match cursor.rest.first()? {
            b'n' => (cursor.skip("nil") && ends_token(cursor)).then_some(Item::Nil),
            _ => Some(Item::Int(Edn::unsigned(cursor)? as i64)),
        }
    }

    fn list<'a>(mut cursor: Cursor<'a>, depth: usize, lists: &mut Lists) -> Option<Cursor<'a>> {
        cursor.advance(1);
        let list = OpenList::begin(&mut lists.bytes);
        let mut items = 0;
        loop {
            skip_blanks(&mut cursor);
            match cursor.rest.first()? {
                b']' => break,
                b'[' if depth > 0 => cursor = Edn::list(cursor, depth - 1, lists)?,
                b':' => pack_item(Item::Text(Edn::name(&mut cursor)?), &mut lists.bytes),
                _ => pack_item(Edn::scalar(&mut cursor, &mut false)?, &mut lists.bytes),
            }
            items += 1;
        }
        cursor.advance(1);
        list.end(items, &mut lists.bytes);
        Some(cursor)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::*;
    use crate::edn::value::{Depth, Forms};
    use crate::formats::batch::Batch;
    use crate::formats::batched::BatchedEvent;
    use crate::formats::usual;

    fn event(text: &str, at: usize, batch: &mut Batch) -> Option<(BatchedEvent, usize)> {
        usual::event::<Edn>(Cursor::new(text, at), batch).map(|(event, end)| (event, end.at()))
    }

    proptest! {
        #[test]
        fn plain_parser_agrees_with_the_tokenizer((before, text) in similar_events()) {
            let (mut batch, mut other) = (Batch::default(), Batch::default());
            // The parser predicts an event from the one before it.
            event(&before, 1, &mut batch);
            other.names = batch.names.clone();
            if let Some((event, end)) = event(&text, 1, &mut batch) {
                let mut forms = Forms::new(&text);
                let (at, token) = forms.first_token(Depth::TOP).unwrap();
                let read = forms.event(at, token, &mut other);
                prop_assert!(read.is_ok() && forms.at() == end, "{text}");
                let fields = |event: &BatchedEvent, batch: &Batch| format!(
                    "{:?} {:?} {:?} {:?} {:?} {:?} {:?} {:?}",
                    event.at, event.event_type, event.process, event.index, event.time,
                    event.key.map(|key| batch.lists.item(key).to_value()),
                    batch.names.get(event.function), batch.lists.item(event.value).to_value()
                );
                prop_assert_eq!(fields(&event, &batch), fields(&read.unwrap().unwrap(), &other));
            }
        }
    }

    /// Two events that differ in at most one part, and sometimes in their separators.
    fn similar_events() -> impl Strategy<Value = (String, String)> {
        let between = || select(&[", ", " ", ",", " , "][..]);
        let change = (any::<Index>(), proptest::option::of(a_part()), proptest::option::weighted(0.2, between()));
        (proptest::collection::vec(a_part(), 0..6), between(), change).prop_map(|(mut parts, between, change)| {
            let text = |parts: &[String], between| format!(" {{{}}}{:16}", parts.join(between), "");
            parts.insert(0, ":type :invoke".to_owned());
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
                "-3",
                "01",
                "1.5",
                "7N",
                "1/2",
                "999999999999999999",
                "9999999999999999999",
                "4294967296",
                "nil",
                "nill",
                "true",
                ":ok",
                ":a-b",
                ":a/b",
                ":é",
                ":",
                "\"x\"",
                "[]",
                "[ ]",
                "[1 nil]",
                "[1, -2]",
                "[7 nil;\n]",
                "[[:r 1 nil] [:append 2 3]]",
                "[[[[[1]]]]]",
                "#{1}",
                "{:a 1}",
                "#_1 2",
                "[",
                "",
            ][..],
        );
        let usual = select(
            &[":index 3", ":process 1", ":type :ok", ":f :read", ":f :txn", ":time 5", ":time  5", ":value nil"][..],
        );
        prop_oneof![
            3 => usual.prop_map(str::to_owned),
            1 => (field, value).prop_map(|(field, value)| format!(":{field} {value}")),
        ]
    }

    #[test]
    fn common_events_take_the_fast_path() {
        for text in [
            "{:process 0, :type :invoke, :f :read, :value [7 nil], :index 0, :time 134364}",
            "{:type :ok, :f :txn, :value [[:append 9 1] [:r 8 [1 2]]], :process 1, :time 3, :index 1}",
            "{:index 7 :process 1 :type :fail :f :cas :key 3 :value [1 2]}",
        ] {
            assert_eq!(event(text, 0, &mut Batch::default()).map(|(_, end)| end), Some(text.len()), "{text}");
        }
    }
}
