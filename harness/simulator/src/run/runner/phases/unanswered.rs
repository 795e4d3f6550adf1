//! Describes which hosts wait for each other in a cluster that does not recover, based on the messages that they send.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use shakedown_checkers::sorting::SharedSort;
use shakedown_record::text::plural;

use crate::run::runner::{Passage, host_name};

/// The maximum number of pairs of hosts in a description.
const MAX_PAIRS: usize = 4;

/// One direction between two hosts, by their names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Link<'a> {
    from: &'a str,
    to: &'a str,
}

/// Describes the hosts that sent messages from step `since` on and got no reply. Returns `None` if all got replies.
pub(crate) fn describe(passages: &[Passage], since: u64, nodes: &[String]) -> Option<String> {
    let sent = count_messages(passages, since, nodes);
    if sent.is_empty() {
        return Some("no message was sent".to_owned());
    }

    let mut unanswered: Vec<Link> = sent.keys().copied().collect();
    unanswered.retain(|link| !sent.contains_key(&Link { from: link.to, to: link.from }));
    if unanswered.is_empty() {
        return None;
    }

    // Only the links with the most messages are named.
    unanswered.shared_sort_by_key(|link| Reverse(sent[link]));
    let mut parts = Vec::new();
    for link in unanswered.iter().take(MAX_PAIRS) {
        let messages = plural(sent[link], "message");
        parts.push(format!("{} sent {} {messages} and got none back", link.from, link.to));
    }
    if unanswered.len() > MAX_PAIRS {
        parts.push(format!("{} more", unanswered.len() - MAX_PAIRS));
    }
    Some(parts.join(", "))
}

/// The number of messages on each link from step `since` on.
fn count_messages<'a>(passages: &[Passage], since: u64, nodes: &'a [String]) -> BTreeMap<Link<'a>, usize> {
    let mut sent = BTreeMap::new();
    for passage in passages.iter().rev().take_while(|passage| passage.sent >= since) {
        let link = Link { from: host_name(nodes, passage.from), to: host_name(nodes, passage.to) };
        *sent.entry(link).or_default() += 1;
    }
    sent
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_hosts_are_named_with_those_that_wait_for_them() {
        let nodes = ["n1".to_owned(), "n2".to_owned()];
        let message = |from, to, sent| Passage { from, to, sent, arrived: None, bytes: 1, cause: None };
        let passages = [message(0, 1, 5), message(1, 0, 12), message(2, 0, 13), message(0, 2, 14), message(1, 0, 15)];
        let described = describe(&passages, 10, &nodes);
        assert_eq!(described.as_deref(), Some("n2 sent n1 2 messages and got none back"));
        assert_eq!(describe(&passages, 5, &nodes), None);
        assert_eq!(describe(&passages, 20, &nodes).as_deref(), Some("no message was sent"));
    }
}
