use super::connection::{self, Segment, Side};
use super::hpack::Decoder;
use Side::{Client, Server};

/// The labels of a connection whose segments are sent one step apart, in the order of their last segments. Overhead is
/// in parentheses.
fn labels(writes: &[(Side, &[u8])]) -> Vec<String> {
    let segments = writes.iter().enumerate();
    let segments: Vec<_> =
        segments.map(|(at, &(side, bytes))| Segment { number: at, side, step: at as u64, bytes }).collect();
    let mut messages = connection::messages(&segments);
    messages.sort_by_key(|message| message.last);
    let text = |message: &connection::Joined| {
        let text = format!("{}|{}", message.label.kind, message.label.detail);
        if message.is_overhead { format!("({text})") } else { text }
    };
    messages.iter().map(text).collect()
}

type Conversation = Vec<(Side, Vec<u8>)>;

fn labels_of(conversation: &Conversation) -> Vec<String> {
    labels(&conversation.iter().map(|(side, bytes)| (*side, &bytes[..])).collect::<Vec<_>>())
}

fn hex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

fn http() -> Conversation {
    vec![
        (
            Client,
            b"PUT /seats/7 HTTP/1.1\r\nAuthorization: secret\r\nIf-Match: \"3\"\r\nContent-Length: 15\r\n\r\n".into(),
        ),
        (Client, b"{\"buyer\":\"ann\"}".into()),
        (Server, b"HTTP/1.1 409 Conflict\r\ntransfer-encoding: chunked\r\n\r\n2\r\nso\r\n".into()),
        (Server, b"2\r\nld\r\n0\r\n\r\n".into()),
        (Client, b"HEAD / HTTP/1.1\r\n\r\nGET /seats HTTP/1.0\r\n\r\n".into()),
        (Server, b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nHTTP/1.0 200 OK\r\n\r\n[7,8]".into()),
    ]
}

#[test]
fn each_chunk_of_a_feed_is_a_message() {
    let mut conversation: Conversation = vec![
        (Client, b"GET /watch HTTP/1.1\r\n\r\n".into()),
        (Server, b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n".into()),
    ];
    conversation.extend(vec![(Server, b"5\r\nput 7\r\n".into()); 100]);

    assert_eq!(labels_of(&conversation), [vec!["GET|/watch", "200 OK|"], vec!["put|7"; 100]].concat());
}

#[test]
fn http_requests_and_responses_are_joined() {
    let expected =
        ["PUT|/seats/7 if-match=3 buyer=ann", "409 Conflict|sold", "HEAD|/", "GET|/seats", "200 OK|", "200 OK|[7,8]"];
    assert_eq!(labels_of(&http()), expected);
}

#[test]
fn credentials_are_hidden() {
    let request =
        b"POST /login?api_key=k1&user=ann HTTP/1.1\r\ncontent-length: 27\r\n\r\n{\"password\":\"k2\",\"token\":7}";
    assert_eq!(labels(&[(Client, request)]), ["POST|/login?api_key=***&user=ann password=*** token=7"]);
    assert_eq!(labels(&[(Client, b"AUTH k3\nCookie: k4\n")]), ["AUTH|***", "Cookie|***"]);
}

#[test]
fn hpack_decodes_the_examples_of_its_rfc() {
    let mut decoder = Decoder::default();
    let mut values =
        |block| decoder.decode(&hex(block)).into_iter().map(|header| header.1).collect::<Vec<_>>().join("|");
    // Appendix C.6, whose table is so small that entries are evicted.
    let first =
        "488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3";
    assert_eq!(values(first), "302|private|Mon, 21 Oct 2013 20:13:21 GMT|https://www.example.com");
    assert_eq!(values("4883640effc1c0bf"), "307|private|Mon, 21 Oct 2013 20:13:21 GMT|https://www.example.com");
}

fn grpc() -> Conversation {
    let frame = |kind: u8, flags: u8, call: u8, payload: &[u8]| {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, call][..], payload].concat()
    };
    let head = frame(1, 4, 1, b"\x83\x44\x12/shop.v1.Seats/Buy\x5f\x10application/grpc");
    let body = |call| frame(0, 1, call, b"\0\0\0\0\x07\x0a\x03ann\x10\x07");
    let answer = [frame(1, 4, 1, b"\x88\x5f\x10application/grpc"), frame(0, 0, 1, b"\0\0\0\0\x02\x08\x01")].concat();
    vec![
        (Client, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into()),
        (Client, head),
        (Client, body(1)),
        (Server, [answer, frame(1, 5, 1, b"\x40\x0bgrpc-status\x010")].concat()),
        (Client, [frame(1, 4, 3, b"\x83\xbf\xbe"), body(3)].concat()),
        (Server, frame(1, 5, 3, b"\x88\xbf\x7e\x016\x00\x0cgrpc-message\x0bis%20booked")),
    ]
}

#[test]
fn grpc_calls_have_their_method_and_status() {
    let buy = "Seats/Buy|1=ann 2=7";
    assert_eq!(labels_of(&grpc()), ["(HTTP/2|)", buy, "OK|1=1", buy, "ALREADY_EXISTS|is booked"]);
}

fn postgres() -> Conversation {
    let all = |messages: &[(u8, &[u8])]| {
        let message =
            |(kind, body): &(u8, &[u8])| [&[*kind][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat();
        messages.iter().flat_map(message).collect::<Vec<u8>>()
    };
    let columns = b"\0\x01price\0\0\0\0\0\0\0\0\0\0\x17\0\x04\0\0\0\0\0\0";
    let bind = b"\0s1\0\0\x01\0\x01\0\x01\0\0\0\x02\xff\xf9\0\x01\0\x01";
    vec![
        (Client, b"\0\0\0\x10\0\x03\0\0user\0a\0\0".into()),
        (Server, all(&[(b'R', b"\0\0\0\x03")])),
        (Client, all(&[(b'p', b"secret\0")])),
        (Server, all(&[(b'R', b"\0\0\0\0"), (b'Z', b"I")])),
        (Client, all(&[(b'P', b"s1\0select price from seats where id = $1\0\0\0"), (b'D', b"Ss1\0"), (b'S', b"")])),
        (Server, all(&[(b'1', b""), (b't', b"\0\x01\0\0\0\x15"), (b'T', columns), (b'Z', b"I")])),
        (Client, all(&[(b'B', bind), (b'E', b"\0\0\0\0\0"), (b'S', b"")])),
        (Server, all(&[(b'2', b""), (b'D', b"\0\x01\0\0\0\x04\0\0\0\x28"), (b'C', b"SELECT 1\0"), (b'Z', b"I")])),
        (Client, all(&[(b'Q', b"COMMIT\0")])),
        (Server, all(&[(b'E', b"SERROR\0C40001\0Mcould not serialize\0\0"), (b'Z', b"I")])),
    ]
}

#[test]
fn sql_statements_have_their_parameters_and_results() {
    let labels = labels_of(&postgres());
    assert_eq!(labels[..4], ["(startup|)", "(ready|)", "(authenticate|)", "(ready|)"]);
    assert_eq!(labels[4..6], ["(prepare|select price from seats where id = $1)", "(ready|)"]);
    let expected =
        ["SELECT|price from seats where id = -7", "1 row|price=40", "COMMIT|", "ERROR|40001 could not serialize"];
    assert_eq!(labels[6..], expected);
}

fn redis() -> Conversation {
    vec![
        (Client, b"*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n*2\r\n$3\r\nget\r\n".into()),
        (Client, b"$4\r\nseat\r\n".into()),
        (Server, b"+OK\r\n$-1\r\n*2\r\n:1\r\n*1\r\n$1\r\na\r\n-ERR no\r\n".into()),
    ]
}

#[test]
fn redis_commands_have_their_arguments_and_replies() {
    assert_eq!(labels_of(&redis()), ["(AUTH|)", "GET|seat", "(OK|)", "reply|nil", "reply|[1 a]", "error|ERR no"]);
}

#[test]
fn json_is_found_in_lines_and_behind_a_length() {
    let lines = b"{\"id\":1,\"body\":{\"type\":\"put\",\"keys\":[1,2]}}\n{\"Ack\":{\"term\":2}}\n\"Ping\"\n";
    assert_eq!(labels(&[(Client, lines)]), ["put|id=1 keys=[1,2]", "Ack|term=2", "Ping|"]);
    assert_eq!(labels(&[(Client, b"\0\0\0\x08"), (Client, b"{\"Ok\":5}")]), ["Ok|5"]);
    assert_eq!(labels(&[(Client, b"\x07\0\0\0{\"a\":1}")]), ["JSON|a=1"]);
    assert_eq!(labels(&[(Client, b"{\"a\":1}{\"a\""), (Client, b":2}")]), ["JSON|a=1", "JSON|a=2"]);
}

#[test]
fn other_data_shows_its_first_printable_bytes() {
    assert_eq!(labels(&[(Client, b"set 1"), (Client, b" 5\n"), (Server, b"17\n")]), ["set|1 5", "text|17"]);
    assert_eq!(
        labels(&[(Client, b"\xff\x1b[2Jseat\x01"), (Server, b"\x01\xfe")]),
        ["data|10 bytes: [2Jseat", "data|2 bytes"]
    );
}

#[test]
fn damaged_conversations_get_short_printable_labels() {
    let mut random = fastrand::Rng::with_seed(61);
    let noise = vec![(Client, vec![0; 24]), (Server, b"{\"type\":\"a\\u001b\",\"b\":[{}]}\n".into())];
    for original in [http(), grpc(), postgres(), redis(), noise].iter().cycle().take(10_000) {
        let mut conversation = original.clone();
        for _ in 0..random.usize(1..8) {
            let bytes = &mut conversation[random.usize(..original.len())].1;
            let at = random.usize(..=bytes.len());
            match (random.u8(..4), bytes.get_mut(at)) {
                (0, Some(byte)) => *byte = random.u8(..),
                (1, Some(byte)) => *byte = [0, 0xff, b'9'][random.usize(..3)],
                (2, _) => bytes.truncate(at),
                _ => drop(bytes.splice(at..at, std::iter::repeat_n(random.u8(..), random.usize(..24)))),
            }
        }
        for label in labels_of(&conversation) {
            assert!(label.chars().count() <= 160 && !label.contains(char::is_control), "{label:?}");
        }
    }
}
