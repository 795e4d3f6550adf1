use super::*;
use crate::faults::FaultKind;
use crate::faults::Loss;
use crate::plan::{Fault, Onset};
use crate::run::nemesis::Nemesis;

const HOSTS: [&str; 3] = ["n1", "n2", CLIENTS];

fn loss(probability: f64) -> Nemesis {
    let fault = Fault {
        id: 0,
        seed: 1,
        begins: Onset::At { at_ms: 0 },
        lasts_ms: 1000,
        fault: FaultKind::Loss(Loss { probability }),
    };
    let mut nemesis = Nemesis::new(&["n1".to_owned(), "n2".to_owned()], false, &[fault]);
    nemesis.advance(0);
    nemesis
}

#[test]
fn an_additional_message_changes_no_other() {
    let carry = |extra: bool| {
        let (mut fabric, mut nemesis) = (Fabric::new(9, None, &HOSTS, [1, 20]), loss(0.3));
        (0..50)
            .map(|step| {
                if extra {
                    fabric.take(&mut nemesis, 0, 1, Carriage::Datagram, step);
                    fabric.take(&mut nemesis, 1, 0, Carriage::Datagram, 2 * step);
                }
                fabric.take(&mut nemesis, 1, 0, Carriage::Datagram, 2 * step + 1)
            })
            .collect::<Vec<_>>()
    };
    assert_eq!(carry(false), carry(true));
}

#[test]
fn a_branch_keeps_earlier_messages() {
    let carry = |then: Option<(u64, u64)>| {
        let (mut fabric, mut nemesis) = (Fabric::new(9, then, &HOSTS, [1, 20]), loss(0.0));
        (0..50).map(|step| fabric.take(&mut nemesis, 0, 1, Carriage::Datagram, step)).collect::<Vec<_>>()
    };
    let (planned, other) = (carry(None), carry(Some((20, 7))));
    assert_eq!(planned[..20], other[..20]);
    assert_ne!(planned[20..], other[20..]);
}

#[test]
fn a_stream_is_reliable_and_ordered() {
    let (mut fabric, mut nemesis) = (Fabric::new(9, None, &HOSTS, [1, 20]), loss(0.5));
    let mut last = 0;
    for step in 0..100 {
        let Due::At(due) = fabric.take(&mut nemesis, 0, 1, Carriage::Stream, step) else { panic!("lost") };
        assert!(due >= last && due > step);
        last = due;
    }
}
