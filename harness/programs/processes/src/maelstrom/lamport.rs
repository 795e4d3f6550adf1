//! Draws `messages.svg`: a column for each client, node and service, and an arrow for each of the first messages.

use std::collections::BTreeSet;
use std::fmt::Write;

use quick_xml::escape::partial_escape;

use super::network::{Envelope, Peer};
use crate::output::shortened;

const MAX_MESSAGES: usize = 1_000;
/// The number of characters of a label. Its tooltip has more.
const LABEL: usize = 48;
const COLUMN: usize = 240;
const ROW: usize = 16;

/// Time runs downwards, by one row for each sending and each arrival. A lost message is red, and ends halfway.
pub(crate) fn svg(journal: &[Envelope], nodes: &[String]) -> String {
    let shown = &journal[..journal.len().min(MAX_MESSAGES)];
    let peers = Vec::from_iter(shown.iter().flat_map(|one| [one.sender, one.to]).collect::<BTreeSet<Peer>>());
    let moments = Vec::from_iter(shown.iter().flat_map(moments_of).collect::<BTreeSet<MessageEnd>>());

    let width = COLUMN * (peers.len() + 1);
    let height = ROW * (moments.len() + 5);
    let mut svg = format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" font-family="sans-serif" font-size="11">
<marker id="head" orient="auto" markerWidth="8" markerHeight="6" refX="8" refY="3"><path d="M0 0L8 3L0 6"/></marker>
<rect width="100%" height="100%" fill="white"/><text x="8" y="{ROW}">The first {} messages</text>
"#,
        shown.len()
    );

    for peer in &peers {
        let x = column(&peers, *peer);
        _ = writeln!(svg, r#"<text x="{x}" y="{}" text-anchor="middle">{}</text>"#, 2 * ROW, peer.name(nodes));
        _ = writeln!(svg, r#"<path d="M{x} {}V{height}" stroke="silver"/>"#, 3 * ROW);
    }

    for message in shown {
        let [top, bottom] = moments_of(message).map(|moment| ROW * (4 + moments.partition_point(|one| *one < moment)));
        let from = column(&peers, message.sender);
        let to = column(&peers, message.to);
        let (end, colour) = if message.arrived.is_some() { (to, "steelblue") } else { (from.midpoint(to), "red") };
        _ = writeln!(svg, r#"<path d="M{from} {top}L{end} {bottom}" stroke="{colour}" marker-end="url(#head)"/>"#);

        let body = shortened(&message.body);
        let label = partial_escape(&body[..body.floor_char_boundary(LABEL)]);
        let tooltip = partial_escape(&body);
        _ = writeln!(svg, r#"<text x="{}" y="{}">{label}<title>{tooltip}</title></text>"#, from + 4, top - 3);
    }
    svg + "</svg>\n"
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MessageEnd {
    time: u64,
    message: u64,
    is_end: bool,
}

fn moments_of(message: &Envelope) -> [MessageEnd; 2] {
    let sent = MessageEnd { time: message.sent, message: message.id, is_end: false };
    [sent, MessageEnd { time: message.arrived.unwrap_or(message.sent), is_end: true, ..sent }]
}

fn column(peers: &[Peer], peer: Peer) -> usize {
    COLUMN / 4 + COLUMN * peers.partition_point(|other| *other < peer)
}
