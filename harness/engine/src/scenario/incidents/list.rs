//! The incidents from which plans are drawn.

mod failovers;

pub(super) use failovers::FAILOVERS;

use super::act::{Incident, Suits, Target, What, act, incident};

pub(super) const INCIDENTS: &[Incident] = &[
    // Messages of a node reach only one other node, which restarts. The rest are connected again one after the other.
    incident(
        &[
            act(What::ReachesOne, Target::Main).size(30, 300),
            act(What::Restart, Target::Second).beside(2, 80).share(0.6),
        ],
        40,
        300,
    ),
    // Messages of one kind from a node arrive late, at different times.
    incident(
        &[
            act(What::LateKind, Target::RoleHolder).lasts(50, 500).size(10, 200),
            act(What::Restart, Target::Minority).beside(2, 200).share(0.3),
        ],
        20,
        200,
    ),
    // A minority misses writes. Then a node that has them restarts, and the other nodes that have them are unavailable.
    incident(
        &[
            act(What::Away, Target::Minority).lasts(60, 400),
            act(What::Restart, Target::Main).beside(20, 200).times(1, 3),
            act(What::Away, Target::Remaining).beside(1, 20).lasts(200, 700),
        ],
        40,
        400,
    ),
    // A minority misses writes. A node that has them fails to sync, or its disk rots, and it loses power. The other
    // nodes that have them are unavailable.
    incident(
        &[
            act(What::Isolate, Target::Minority).lasts(200, 450),
            act(What::FailingSync, Target::Main).beside(0, 50).lasts(150, 300).size(50, 95).share(0.5),
            act(What::Rot, Target::Main).beside(100, 250).share(0.5),
            act(What::PowerLoss, Target::Main).after(0, 10).lasts(1, 5),
            act(What::Away, Target::Remaining).beside(1, 10).lasts(400, 900),
        ],
        40,
        300,
    )
    .suits(Suits::Leaders)
    .weight(3),
    // A node restarts. Responses to its old process arrive at the new process, which misses newer messages.
    incident(
        &[
            act(What::SlowTo, Target::Main).after(2, 30).lasts(5, 30).size(120, 220),
            act(What::Restart, Target::Main).lasts(1, 6),
            act(What::OneWay, Target::Main).after(20, 110).lasts(60, 160).share(0.8),
        ],
        5,
        40,
    )
    .suits(Suits::Leaders)
    .weight(5),
    // The holder of a role is isolated from its peers but not from clients, and returns.
    incident(
        &[
            act(What::Isolate, Target::RoleHolder).lasts(150, 500),
            act(What::Snapshot, Target::All).beside(100, 500).share(0.3),
        ],
        40,
        300,
    )
    .suits(Suits::Leaders),
    // A leader with a slow clock is isolated from peers with fast ones.
    incident(
        &[act(What::Transfer, Target::Main), act(What::Isolate, Target::Main).after(20, 90).lasts(150, 230)],
        1,
        40,
    )
    .during(&[act(What::ClocksApart, Target::Main)])
    .suits(Suits::Clocks)
    .weight(8),
    // A leader hands over to another node, and is isolated at once.
    incident(
        &[
            act(What::Transfer, Target::Main),
            act(What::Transfer, Target::Second).after(30, 120),
            act(What::Isolate, Target::Main).beside(0, 8).lasts(200, 600),
        ],
        10,
        100,
    )
    .suits(Suits::Clocks)
    .weight(5),
    // The holder of a role pauses, and is isolated before it continues.
    incident(
        &[
            act(What::Pause, Target::RoleHolder).lasts(150, 400),
            act(What::Isolate, Target::RoleHolder).beside(1, 10).lasts(300, 900),
        ],
        40,
        200,
    )
    .suits(Suits::Clocks)
    .weight(5),
    // The holder of a role is unavailable, and nodes restart while they choose another one.
    incident(
        &[
            act(What::Away, Target::RoleHolder).lasts(200, 600),
            act(What::Kill, Target::Random).beside(10, 120).lasts(1, 4).times(3, 9),
        ],
        40,
        300,
    )
    .during(&[act(What::Delay, Target::Main).size(10, 80), act(What::Duplicate, Target::Main).size(20, 100).share(0.5)])
    .suits(Suits::Leaders)
    .weight(4),
    // The clock of a leader is set back while the leader is isolated.
    incident(
        &[
            act(What::Isolate, Target::RoleHolder).lasts(250, 700),
            act(What::ClockBack, Target::RoleHolder).beside(0, 60).lasts(300, 900).size(150, 1_500),
        ],
        40,
        200,
    )
    .suits(Suits::Clocks)
    .weight(2),
    // The clock of a leader stops, and the leader is isolated.
    incident(
        &[
            act(What::ClockFreeze, Target::RoleHolder).lasts(300, 900),
            act(What::Isolate, Target::RoleHolder).beside(0, 40).lasts(300, 900),
        ],
        40,
        200,
    )
    .suits(Suits::Leaders)
    .weight(2),
    // New data from a node reaches the others late, at different times. All other messages are on time.
    incident(&[act(What::LateMainKind, Target::Main).lasts(50, 400).size(10, 300)], 10, 150)
        .suits(Suits::Leaderless)
        .weight(2),
    // A node restarts several times in a row.
    incident(&[act(What::Restart, Target::Main).after(5, 120).lasts(1, 15).times(2, 8)], 40, 300),
    // A node restarts shortly after an event, sometimes before the event is durable.
    incident(&[act(What::Kill, Target::EventNode).after(0, 30).lasts(1, 200)], 0, 0)
        .during(&[
            act(What::Delay, Target::Main).size(10, 80).share(0.4),
            act(What::SlowSync, Target::All).size(3, 25).share(0.4),
        ])
        .follows_event()
        .weight(3),
    // After an event, messages from the event's node reach only one other node. Then the event's node becomes
    // unavailable.
    incident(
        &[
            act(What::ReachesOne, Target::EventNode).size(30, 400),
            act(What::Away, Target::EventNode).beside(2, 30).lasts(200, 700),
        ],
        0,
        0,
    )
    .follows_event()
    .weight(2),
    // A process pauses after an event, for longer than the timeouts of the others.
    incident(&[act(What::Pause, Target::EventNode).after(0, 4).lasts(100, 600)], 0, 0).follows_event(),
    // Messages of one kind arrive after the process that sent them has ended. Its other messages are on time.
    incident(
        &[
            act(What::LateKind, Target::Main).lasts(20, 150).size(30, 250),
            act(What::Restart, Target::Main).beside(5, 100).lasts(1, 6),
        ],
        10,
        150,
    )
    .weight(2),
    // Messages, or copies of them, arrive long after they are outdated.
    incident(&[act(What::OldMessages, Target::Random).lasts(20, 200).size(40, 1_500)], 5, 60).weight(2),
    // All processes pause together, as in a snapshot of the whole cluster. Their timeouts expire at the same time.
    incident(&[act(What::Pause, Target::All).lasts(120, 500)], 50, 300),
    // A minority is separated from the other nodes, and restarts before it is connected again.
    incident(
        &[
            act(What::Isolate, Target::Minority).lasts(80, 350),
            act(What::Kill, Target::Minority).beside(40, 300).lasts(1, 10),
        ],
        20,
        200,
    )
    .weight(3),
    // Responses to the holder of a role are late. The last ones arrive after it has been isolated.
    incident(
        &[
            act(What::SlowTo, Target::RoleHolder).lasts(80, 300).size(80, 350),
            act(What::Isolate, Target::RoleHolder).after(0, 5).lasts(250, 600),
        ],
        40,
        200,
    )
    .suits(Suits::Clocks)
    .weight(5),
    // New data from a node reaches one other node, which loses its disk before the rest receive the data.
    incident(
        &[
            act(What::ReachesFrail, Target::Main).lasts(80, 400).size(20, 200),
            act(What::Wipe, Target::Frail).beside(15, 150).lasts(1, 4),
        ],
        10,
        150,
    )
    .suits(Suits::Leaderless)
    .weight(5),
    // Clocks run fast, so that data expires within a short run. Messages from before the expiry arrive after it.
    incident(&[act(What::OldMainMessages, Target::Random).lasts(20, 200).size(400, 1_500)], 5, 60)
        .during(&[act(What::ClockRate, Target::All).size(400, 600)])
        .suits(Suits::Leaderless)
        .weight(4),
    // Clocks run fast, so that data expires within a short run. Messages to a node arrive long after the expiry, and
    // two nodes miss each other's messages. So the node misses updates for longer than data is kept.
    incident(
        &[
            act(What::SlowTo, Target::Main).lasts(30, 150).size(500, 1500),
            act(What::OneWay, Target::Main).beside(0, 0).lasts(500, 1000),
            act(What::OneWay, Target::Second).beside(0, 0).lasts(500, 1000),
            act(What::Isolate, Target::Main).after(0, 50).lasts(200, 500).share(0.7),
        ],
        40,
        200,
    )
    .during(&[act(What::ClockRate, Target::All).size(400, 600)])
    .suits(Suits::Leaderless)
    .weight(5),
    // A minority misses writes. A node that has them loses its disk, and all others restart before the writes are
    // copied.
    incident(
        &[
            act(What::Isolate, Target::Minority).lasts(100, 250),
            act(What::Wipe, Target::Main).beside(40, 120),
            act(What::Kill, Target::All).beside(0, 15).lasts(1, 5),
        ],
        40,
        150,
    )
    .suits(Suits::Leaderless)
    .weight(5),
    // Nodes are removed and added again, while another one may miss writes.
    incident(
        &[
            act(What::Isolate, Target::Second).lasts(50, 300).share(0.5),
            act(What::Remove, Target::Minority).beside(20, 200).lasts(150, 500),
        ],
        40,
        300,
    )
    .suits(Suits::Leaderless)
    .weight(4),
    // Messages overtake each other, but none is late enough to be considered lost.
    incident(&[act(What::SlowTo, Target::Main).lasts(50, 400).size(2, 10)], 10, 100)
        .during(&[act(What::Delay, Target::Main).size(12, 28)])
        .suits(Suits::Leaderless)
        .weight(2),
    // The clock of one node is behind for a while, so that its writes seem older than the values that they replace.
    incident(&[act(What::ClockBack, Target::Main).lasts(200, 900).size(20, 500)], 20, 200)
        .suits(Suits::Leaderless)
        .weight(2),
    // The clock of one node is far ahead for a while.
    incident(&[act(What::ClockJump, Target::Main).lasts(100, 900).size(3000, 6000)], 50, 400).suits(Suits::Leaders),
    // Clocks jump ahead together, so that all idle sessions expire at once, while datagrams arrive twice.
    incident(
        &[act(What::ClockJump, Target::All).beside(200, 350).lasts(1600, 1600).size(5000, 5000).times(5, 6)],
        0,
        0,
    )
    .during(&[act(What::Duplicate, Target::Main).size(90, 100), act(What::Delay, Target::Main).size(20, 50)])
    .suits(Suits::Leaders)
    .weight(2),
    // A node is removed while another one is isolated.
    incident(
        &[
            act(What::Transfer, Target::Main).share(0.5),
            act(What::Isolate, Target::Second).after(10, 80).lasts(100, 300),
            act(What::Remove, Target::Main).beside(1, 40).lasts(100, 500),
            act(What::Kill, Target::RoleHolder).beside(10, 300).lasts(1, 300).share(0.3),
        ],
        50,
        200,
    )
    .suits(Suits::Leaders)
    .weight(2),
    // A leader is isolated while a node is removed, and its successor restarts when it returns.
    incident(
        &[
            act(What::Transfer, Target::Main).share(0.5),
            act(What::Isolate, Target::Main).after(30, 80).lasts(240, 300),
            act(What::Remove, Target::Random).beside(3, 30).lasts(600, 900),
            act(What::Kill, Target::RoleHolder).beside(215, 300).lasts(200, 500),
        ],
        10,
        100,
    )
    .suits(Suits::Leaders)
    .weight(2),
    // Answers of a node are late, and it restarts before they arrive.
    incident(
        &[act(What::SlowFrom, Target::Main).lasts(3, 40).size(20, 200), act(What::Restart, Target::Main).lasts(1, 5)],
        10,
        150,
    ),
    // A node with a slow disk restarts while it writes a snapshot.
    incident(
        &[
            act(What::SlowSync, Target::Main).lasts(60, 120).size(5, 30),
            act(What::Snapshot, Target::Main).beside(1, 10),
            act(What::Kill, Target::Main).beside(1, 20).lasts(1, 200),
        ],
        20,
        150,
    )
    .suits(Suits::Leaders)
    .weight(2),
];
