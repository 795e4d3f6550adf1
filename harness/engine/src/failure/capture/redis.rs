//! Labels the protocol of Redis (RESP 2 and 3): a command with its arguments, and its reply.

use shakedown_results::record::traffic::{Part, SessionStep};

use super::connection::{Frame, Stream};
use super::cursor::Cursor;
use super::label;

/// The commands with which drivers set up a connection. Their arguments are not shown, as they may hold a password.
const HANDSHAKE: [&str; 4] = ["HELLO", "AUTH", "CLIENT", "SELECT"];
/// The number of scalars that are kept of a value: more than a whole label has room for.
const SCALARS: usize = 2_001;
/// The number of characters that are shown of an argument, so that a script leaves room for its keys.
const ARGUMENT_LENGTH: usize = 28;

pub(crate) fn frames(client: &Stream, server: &Stream) -> Option<[Vec<Frame>; 2]> {
    let mut cursor = Cursor::new(&client.bytes);
    let mut commands: Vec<Frame> = std::iter::from_fn(|| command(&mut cursor)).collect();
    let step = |statement, part| Some(SessionStep { connection: 0, backend: None, statement, part });
    for (statement, command) in commands.iter_mut().enumerate() {
        command.session = step(statement, Part::Request);
    }
    let mut cursor = Cursor::new(&server.bytes);
    let mut replies: Vec<Frame> = std::iter::from_fn(|| reply(&mut cursor)).collect();
    let (mut statement, mut in_transaction) = (0, false);
    for reply in &mut replies {
        // After a subscription, replies and commands no longer alternate.
        let is_push = server.bytes[reply.range.start] == b'>';
        let Some(command) =
            commands.get(statement).filter(|command| !is_push && !command.label.kind.ends_with("SUBSCRIBE"))
        else {
            reply.session = step(statement, Part::Notice);
            continue;
        };
        in_transaction = match &*command.label.kind {
            "WATCH" | "MULTI" => true,
            "UNWATCH" | "EXEC" | "DISCARD" => false,
            _ => in_transaction,
        };
        reply.is_overhead = command.is_overhead && reply.label.kind != "error";
        reply.session = step(statement, Part::Response { in_transaction });
        statement += 1;
    }
    let unpaired = commands.iter_mut().skip_while(|command| !command.label.kind.ends_with("SUBSCRIBE"));
    unpaired.for_each(|command| command.session = None);
    (!commands.is_empty()).then_some([commands, replies])
}

fn command(cursor: &mut Cursor<'_>) -> Option<Frame> {
    let start = cursor.offset;
    cursor.rest().first().filter(|first| **first == b'*')?;
    let words = scalars(cursor)?;
    let name = words.first()?.to_ascii_uppercase();
    let is_overhead = HANDSHAKE.contains(&&*name);
    let arguments: Vec<String> = words[1..].iter().map(|word| label::shortened(word, ARGUMENT_LENGTH)).collect();
    let [detail, whole] = if is_overhead { Default::default() } else { [arguments.join(" "), words[1..].join(" ")] };
    Some(Frame {
        range: start..cursor.offset,
        label: label::with_whole(label::with_detail_length(&name, &detail, 4 * ARGUMENT_LENGTH), &whole),
        is_overhead,
        session: None,
    })
}

fn reply(cursor: &mut Cursor<'_>) -> Option<Frame> {
    let (start, marker) = (cursor.offset, *cursor.rest().first()?);
    let text = scalars(cursor)?.join(" ");
    let label = match marker {
        b'+' => label::new(&text, ""),
        b'-' | b'!' => label::new("error", &text),
        b'*' | b'~' | b'%' | b'>' if text != "nil" => label::new("reply", &format!("[{text}]")),
        _ => label::new("reply", &text),
    };
    Some(Frame::new(start..cursor.offset, label))
}

/// Reads a value, and returns its first scalars in order.
fn scalars(cursor: &mut Cursor<'_>) -> Option<Vec<String>> {
    let (mut scalars, mut missing) = (Vec::new(), 1_usize);
    while missing > 0 {
        missing -= 1;
        let (marker, line) = (cursor.byte()?, cursor.text_until(b"\r\n")?);
        let scalar = match marker {
            b'+' | b'-' | b':' | b',' | b'(' | b'#' => line.to_owned(),
            b'_' => "nil".to_owned(),
            b'$' | b'*' if line == "-1" => "nil".to_owned(),
            b'$' | b'=' | b'!' => {
                let value = label::value(cursor.take(line.parse().ok()?)?);
                cursor.take(2)?;
                value
            }
            b'*' | b'~' | b'>' | b'%' => {
                let elements = line.parse::<usize>().ok()?.checked_mul(if marker == b'%' { 2 } else { 1 })?;
                missing = missing.checked_add(elements)?;
                continue;
            }
            _ => return None,
        };
        if scalars.len() < SCALARS {
            scalars.push(scalar);
        }
    }
    Some(scalars)
}
