use super::*;
use crate::Verdict;
use crate::locks::{FENCED, LockEvent, ONE_HOLDER, ONE_SIDE_LIVES, RULES, SUCCESSOR_WAITS, TOKENS_GROW};

fn read(text: &str) -> LockLog {
    read_lock_log("log", text.as_bytes(), &LogOptions::default()).unwrap()
}

/// Returns the names of the anomalies, or the reason why the rule was not judged.
fn judged(log: &LockLog, rule: crate::Rule) -> Vec<&'static str> {
    match log.judge(rule) {
        Ok(judgement) => judgement.verdict.anomalies().iter().map(|anomaly| anomaly.name).collect(),
        Err(reason) => vec![reason],
    }
}

#[test]
fn events_and_leases_give_the_same_log() {
    let events = r#"
        {"time":1.0,"event":"acquired","holder":"n1","token":1}
        {"time":2.5,"event":"released","holder":"n1","token":1}
        {"time":2.0,"event":"acquired","holder":"n2","token":2}
        {"time":2.1,"event":"write","holder":"n2","token":2}
        {"time":2.2,"event":"write","holder":"n1","token":1}
        {"time":2.3,"event":"write","holder":"n1","token":1,"outcome":"refused"}
        {"time":3.0,"event":"unlock","holder":"n2","token":2}"#;
    let leases = "owner,fencing_token,acquired_ms,released_ms,ts_ms\n\
                  n1,1,1000,2500,\nn2,2,2000,3000,\nn2,2,,,2100\nn1,1,,,2200\n";
    for log in [read(events), read(leases)] {
        assert_eq!(log.entries.len(), 6, "{log:?}");
        assert_eq!(judged(&log, FENCED), ["old-token-accepted"]);
        assert_eq!(judged(&log, ONE_HOLDER), ["two-holders"]);
        assert_eq!(judged(&log, TOKENS_GROW), [""; 0]);
    }
}

#[test]
fn a_lease_ends_when_it_expires_unless_it_was_renewed() {
    let log = |renewal: &str| {
        read(&format!(
            "{{\"time_ns\":1,\"event\":\"acquired\",\"holder\":\"a\",\"ttl\":\"2ns\"}}\n{renewal}\n\
             {{\"time_ns\":4,\"event\":\"acquired\",\"holder\":\"b\",\"ttl\":\"2ns\"}}"
        ))
    };
    assert_eq!(judged(&log(""), ONE_HOLDER), [""; 0]);
    let renewed = log(r#"{"time_ns":3,"event":"renewed","holder":"a","ttl":"2ns"}"#);
    assert_eq!(judged(&renewed, ONE_HOLDER), ["two-holders"]);
    assert_eq!(judged(&renewed, TOKENS_GROW), ["not every lease has a `token`"]);
}

#[test]
fn a_holder_that_never_returned_proves_nothing() {
    let log = read(
        "{\"acquired\":1,\"holder\":\"a\",\"token\":1}\n{\"acquired\":4,\"holder\":\"b\",\"token\":2,\"released\":6}",
    );
    assert_eq!(judged(&log, ONE_HOLDER), [""; 0]);
    let ends = log.entries.iter().filter(|entry| matches!(entry.event, LockEvent::Lost { .. })).count();
    assert_eq!(ends, 1);
}

#[test]
fn each_lock_is_judged_alone() {
    let log = read(
        r#"{"lock":"x","acquired":1,"released":9,"holder":"a","token":7}
           {"lock":"y","acquired":2,"released":3,"holder":"b","token":4}
           {"lock":"y","acquired":5,"released":6,"holder":"c","token":4}"#,
    );
    assert_eq!(judged(&log, ONE_HOLDER), [""; 0]);
    let repeated = log.judge(TOKENS_GROW).unwrap();
    assert_eq!(repeated.sentence, "lock y: c got token 4 after token 4 had been given");
    let Verdict::Invalid(anomalies) = repeated.verdict else { panic!("it is broken") };
    let lines: Vec<u32> = anomalies[0].proof.iter().map(|id| log.lines[id.row()]).collect();
    assert_eq!(lines, [2, 3]);
    assert_eq!(RULES.iter().filter(|rule| log.judge(**rule).is_ok()).count(), 2);
}

#[test]
fn other_lines_are_counted_and_other_files_refused() {
    let log = read("{\"level\":\"info\"}\n{\"time\":1,\"holder\":\"a\",\"token\":1}");
    assert_eq!((log.other_lines, log.accesses()), (1, 1));
    for text in
        ["", "plain text", "{\"time\":1,\"event\":\"acquired\"}", "{\"time\":1,\"holder\":\"a\",\"token\":\"x\"}"]
    {
        let refused = read_lock_log("log", text.as_bytes(), &LogOptions::default());
        assert!(matches!(refused, Err(ReadError::Malformed { .. })), "{text}: {refused:?}");
    }
}

#[test]
fn an_overlap_that_depends_on_a_guessed_renewal_is_unknown() {
    for rows in [
        "1,acquired,a,,2s 3,expired,a,, 4,acquired,b,,5s 5,renewed,a,,2s",
        "0,acquired,a,5,4s 3,acquired,a,5, 6,acquired,b,6,4s",
    ] {
        let log = read(&format!("time_s,event,holder,token,ttl {rows}").replace(' ', "\n"));
        assert!(matches!(log.judge(ONE_HOLDER).unwrap().verdict, Verdict::Unknown(_)), "{rows}");
    }
}

/// Two accesses of the resource, before a third line that decides.
const TWO_WRITES: &str = r#"{"time_s":1,"event":"write","holder":"a","token":1}
    {"time_s":2,"event":"write","holder":"b","token":2}"#;

#[test]
fn a_log_is_invalid_only_if_it_proves_a_violation() {
    let third = |fields: &str| format!("{TWO_WRITES}\n{{\"time_s\":3,\"holder\":\"a\",\"token\":1,{fields}}}");
    let kubernetes = |holder: &str, transitions: u32, acquired: &str, renewed: &str| {
        format!(
            r#"{{"holderIdentity":"{holder}","leaseTransitions":{transitions},"acquireTime":"2026-12-20T14:{acquired}Z",
                "renewTime":"2026-12-20T14:{renewed}Z","leaseDurationSeconds":15}}"#
        )
        .replace('\n', "")
    };
    let message = |text: &str| format!("{TWO_WRITES}\n{{\"time_s\":3,\"holder\":\"a\",\"msg\":\"{text}\"}}");
    let holds = |rows: &str| format!("holder,start,end,mode {rows}").replace(' ', "\n");
    let cases: Vec<(&str, crate::Rule, String, &str)> = vec![
        ("an access", FENCED, third(r#""event":"write""#), "old-token-accepted"),
        ("a refusal as an event", FENCED, third(r#""event":"write_rejected""#), ""),
        ("a refusal beside an access", FENCED, third(r#""event":"write_rejected","op":"write""#), ""),
        ("an unknown event", FENCED, third(r#""event":"heartbeat""#), "expected an event"),
        ("a stale access", FENCED, third(r#""event":"stale_write""#), "expected an event"),
        ("a negated refusal", FENCED, third(r#""event":"write_not_rejected""#), "expected an event"),
        ("a long refusal", FENCED, third(r#""event":"StaleWriteRejected""#), ""),
        ("an unknown role", FENCED, third(r#""role":"boss""#), "expected a role"),
        ("a term without a role", FENCED, "time_s,node,term\n1,a,1".to_owned(), "without a `role`"),
        ("a level as the status", FENCED, third(r#""event":"write","status":"info""#), "old-token-accepted"),
        ("a message", FENCED, message("lock busy, retrying"), ""),
        ("a message with an event", FENCED, message("lock released"), "found neither"),
        ("a random token", FENCED, "time_s,holder,token\n1,a,9f".to_owned(), "--rename token=ignored"),
        ("a line without its lock", FENCED, "time_s,holder,token,lock\n1,a,1,x\n2,b,1,y\n3,c,1,".to_owned(), "no lock"),
        ("two clocks", FENCED, "time,holder,token\n2026-12-20T14:00:00Z,a,1\n2.5,b,2".to_owned(), "one clock"),
        ("a lease with its purpose", ONE_HOLDER, "holder,start,end,op\na,1,5,put\nb,3,6,put".to_owned(), "two-holders"),
        ("a flag for the mode", ONE_HOLDER, "holder,start,end,exclusive\na,1,5,no\nb,3,6,no".to_owned(), ""),
        ("a read inside a write", ONE_HOLDER, holds("a,1,9,write a,2,3,read b,4,5,read"), "two-holders"),
        ("a writer after a downgrade", ONE_HOLDER, holds("a,1,3,write a,2,9,read b,4,5,write"), "two-holders"),
        ("a reader after a downgrade", ONE_HOLDER, holds("a,1,3,write a,2,9,read b,4,5,read"), ""),
        ("a writer after an upgrade", ONE_HOLDER, holds("a,1,9,read a,2,3,write b,4,5,write"), "two-holders"),
        ("HTTP 200", FENCED, third(r#""event":"write","status":200"#), "old-token-accepted"),
        ("HTTP 403", FENCED, third(r#""event":"write","status":403"#), ""),
        ("HTTP 500", FENCED, third(r#""event":"write","status":"500 Internal Server Error""#), ""),
        ("a timeout", FENCED, third(r#""event":"write","outcome":"timed-out""#), ""),
        ("an error", FENCED, third(r#""event":"write","error":"old token""#), ""),
        ("no error", FENCED, third(r#""event":"write","error":null,"result":0"#), "old-token-accepted"),
        ("two outcomes", FENCED, third(r#""event":"write","accepted":false,"status":200"#), ""),
        ("a column of outcomes", FENCED, "time_s,holder,token,accepted\n1,a,1,1\n2,b,2,1\n3,a,1,0".to_owned(), ""),
        (
            "times without a unit",
            ONE_HOLDER,
            r#"{"time":0,"event":"acquired","holder":"a","token":1,"ttl":"10s"}
               {"time":11,"event":"acquired","holder":"b","token":2,"ttl":"10s"}"#
                .to_owned(),
            "`time` has no unit: expected dates, or names with a unit; try --rename time=time_s",
        ),
        (
            "a crashed holder returns",
            ONE_HOLDER,
            "holder,time_s,event\na,1,acquired\nb,4,acquired\nb,5,released\na,6,acquired\na,9,released".to_owned(),
            "",
        ),
        (
            "a holder renews by a new lease",
            ONE_HOLDER,
            "holder,token,acquired_s,ttl\na,1,0,10s\na,2,5,10s\nb,3,12,10s".to_owned(),
            "two-holders",
        ),
        (
            "an old lease is released late",
            ONE_HOLDER,
            "holder,token,acquired_s,released_s\na,1,0,6\na,2,5,15\nb,3,12,20".to_owned(),
            "two-holders",
        ),
        (
            "Kubernetes renews a lease",
            ONE_HOLDER,
            [kubernetes("a", 1, "00:00", "01:00"), kubernetes("b", 2, "00:30", "01:30")].join("\n"),
            "two-holders",
        ),
        (
            "Kubernetes gives up a lease",
            ONE_HOLDER,
            [
                kubernetes("a", 1, "00:00", "01:00"),
                kubernetes("", 1, "01:02", "01:02"),
                kubernetes("b", 2, "01:03", "01:30"),
            ]
            .join("\n"),
            "",
        ),
        (
            "two nodes report one leader",
            TOKENS_GROW,
            r#"{"time_s":1,"event":"elected","leader":"n1","term":3,"node":"n2"}
               {"time_s":2,"event":"elected","leader":"n1","term":3,"node":"n3"}"#
                .to_owned(),
            "",
        ),
        ("answers in one second", TOKENS_GROW, "holder,token,acquired_s\nb,2,5\na,1,5".to_owned(), ""),
        ("equal tokens", TOKENS_GROW, "holder,token,acquired_s\nb,2,5\na,2,5".to_owned(), "token-repeated"),
        (
            "a late answer",
            SUCCESSOR_WAITS,
            "time_s,event,holder,token,asked_s\n5,acquired,b,2,3\n6,acquired,a,1,2\n7,began,b,2,".to_owned(),
            "",
        ),
        (
            "work after a late answer",
            SUCCESSOR_WAITS,
            "time_s,event,holder,token,asked_s\n5,acquired,b,2,3\n6,acquired,a,1,2\n7,began,a,1,".to_owned(),
            "successor-did-not-wait",
        ),
        ("only a takeover", ONE_SIDE_LIVES, r#"{"time_s":5,"event":"fenced","holder":"n1"}"#.to_owned(), "no lease"),
        (
            "a takeover at the beginning",
            ONE_SIDE_LIVES,
            "time_s,event,holder\n5,fenced,n1\n6,acquired,n2".to_owned(),
            "",
        ),
        ("other names", ONE_HOLDER, "boss,seized,left\na,1,5\nb,3,6".to_owned(), "two-holders"),
    ];
    let renamed = [("boss", "holder"), ("seized", "acquired"), ("left", "released")];
    let renamed = renamed.map(|(old, new)| (old.to_owned(), new.to_owned())).to_vec();
    let options = LogOptions { renamed, ..LogOptions::default() };
    for (case, rule, text, expected) in cases {
        let found = match read_lock_log("log", (text + "\n").as_bytes(), &options) {
            Ok(log) => judged(&log, rule).join(", "),
            Err(error) => error.to_string(),
        };
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{case}: {found:?}");
    }
}
