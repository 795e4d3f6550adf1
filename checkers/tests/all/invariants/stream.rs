//! Tests of queues with `publish` and `fetch`.

use crate::serial::word;

const PUBLISHED: &str = "0 publish 1\n0 publish 2\n0 publish 3\n";

#[test]
fn messages_may_come_in_batches_and_again() {
    assert_eq!(word(&format!("{PUBLISHED}1 fetch null [1]\n1 fetch null [2,3]\n2 next-message null 1")), "valid");
    assert_eq!(word("0 publish 1 1 info\n0 crash null null info\n1 publish 2\n1 fetch null [2]"), "valid");
}

#[test]
fn a_message_is_lost_only_if_a_consumer_passed_it() {
    for (fetches, verdict) in [
        ("1 fetch null [1,3]", "invalid"),
        ("1 fetch null [1,2]\n1 fetch null []", "invalid"),
        ("1 fetch null [1,2]", "unknown"),
        ("1 fetch null []\n1 fetch null [1,2]", "unknown"),
        ("2 fetch null null info\n1 fetch null [1,3]", "unknown"),
        ("", "unknown"),
    ] {
        assert_eq!(word(&format!("{PUBLISHED}{fetches}")), verdict, "{fetches}");
    }
}

#[test]
fn a_message_must_have_been_published() {
    assert_eq!(word(&format!("{PUBLISHED}1 fetch null [1,2,3,4]")), "invalid");
    assert_eq!(word("1 fetch null [1]\n0 publish 1"), "invalid");
}
