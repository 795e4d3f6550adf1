use super::*;
use crate::faults::FaultKind;
use crate::faults::LateMessage;
use crate::plan::{Fault, Onset};
use crate::run::nemesis::Nemesis;

#[test]
fn datagrams_arrive_when_due_and_closed_sockets_free_their_port() {
    let names: Arc<[Arc<str>]> = Arc::from([Arc::from("n1"), Arc::from("n2")]);
    let mailboxes = Arc::new(Mailboxes::new(Arc::clone(&names)));
    let (mut fabric, mut nemesis) =
        (Fabric::new(1, None, &["n1", "n2", "n3"], [2, 2]), Nemesis::new(&["n1".to_owned()], false, &[]));
    let (one, other) = (mailboxes.bind(Instance::first(0), 0).unwrap(), mailboxes.bind(Instance::first(1), 7).unwrap());
    assert!(mailboxes.bind(Instance::first(1), 7).is_err());
    assert_eq!(other.address(), Address { host: Arc::clone(&names[1]), port: 7 });
    one.send(&Address { host: Arc::clone(&names[1]), port: 7 }, b"hello");
    mailboxes.carry(&mut fabric, &mut nemesis, 0);
    assert!(other.try_receive().is_none());
    mailboxes.carry(&mut fabric, &mut nemesis, 1);
    let (from, bytes) = other.try_receive().unwrap();
    assert_eq!((&*from.host, from.port, &bytes[..]), ("n1", FIRST_FREE_PORT, &b"hello"[..]));
    drop(other);
    assert!(mailboxes.bind(Instance::first(1), 7).is_ok());
}

#[test]
fn a_message_or_a_copy_can_be_delayed() {
    let arrivals = |copy| {
        let names: Arc<[Arc<str>]> = Arc::from([Arc::from("n1"), Arc::from("n2")]);
        let mailboxes = Arc::new(Mailboxes::new(Arc::clone(&names)));
        let (from, to) = (Vec::new(), vec!["n2".to_owned()]);
        let late = LateMessage { message: None, from, to, nth: 1, count: None, by_ms: 30, copy };
        let (begins, fault) = (Onset::At { at_ms: 0 }, FaultKind::LateMessage(late));
        let fault = Fault { id: 0, seed: 1, begins, lasts_ms: 10, fault };
        let mut nemesis = Nemesis::new(&["n1".to_owned(), "n2".to_owned()], false, &[fault]);
        nemesis.advance(0);
        let mut fabric = Fabric::new(1, None, &["n1", "n2", "clients"], [2, 2]);
        let (one, other) =
            (mailboxes.bind(Instance::first(0), 0).unwrap(), mailboxes.bind(Instance::first(1), 7).unwrap());
        one.send(&Address { host: Arc::clone(&names[1]), port: 7 }, b"hello");
        let mut carry = |step| mailboxes.carry(&mut fabric, &mut nemesis, step);
        carry(0);
        assert_eq!(mailboxes.last_arrival(), Some(32));
        (1..50).filter(|step| (carry(*step), other.try_receive()).1.is_some()).collect::<Vec<u64>>()
    };
    assert_eq!((arrivals(false), arrivals(true)), (vec![31], vec![1, 31]));
}
