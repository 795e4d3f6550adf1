//! A node and its disk: the start from the records, their summary, and the loss of all data.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use litemap::LiteMap;

use super::super::QuorumCache;
use super::super::cache::NearCache;
use super::super::collector::Collector;
use super::super::defects::Bug;
use super::super::hints::Hints;
use super::super::levels::ZonedLevels;
use super::super::mint::Mint;
use super::super::operation::id_base;
use super::super::record::{Record, Remembered};
use super::super::replica::Replica;
use super::super::ring::View;
use super::super::version::Actor;
use super::{CacheEvent, Output, Server, Start, Time};
use crate::runtime::decide;
use crate::runtime::process::Process;
use crate::system::tuning::Terms;

/// The increment of `Server::next_disk`. With an increment of 1, the second disk of process 1 would get the same number
/// as the first disk of process 2.
const DISK_STEP: u32 = 0x9e37_79b9;

/// Offers of handed-over data are numbered in the upper half of a process's ids, and offers of hints in the lower half.
/// Both get the same kind of acknowledgement, which only its number tells apart.
const HANDOVER_ID_OFFSET: u64 = 1 << 31;

impl Server {
    /// Creates a node from the records on its disk. A machine that replaces a lost one starts to recover its data from
    /// the other nodes.
    pub fn recover(start: Start, terms: &Terms, time: Time, out: &mut Vec<Output>) -> Server {
        let Start { is_replaced, nth_start, .. } = start;
        let is_disk_empty = start.records.is_empty();
        let mut server = Server::from_records(start, terms, time);

        let is_restart = !is_disk_empty || is_replaced;
        if server.bug == Some(Bug::ActorIdsCollide) && is_restart {
            // Planted defect: write identifiers depend only on the time, and two nodes may start in the same second.
            server.mint.replace_actor(Actor { node: 0, life: time.wall.as_secs() as u32 });
            out.push(Output::Tell(CacheEvent::DefectTriggered));
        }

        server.cache.tune(terms.tuning);

        if is_replaced {
            // The lost disk may have held acknowledged writes, so the node is no replica until it has them again.
            server.epochs.skip_earlier_machines(Process { node: server.me, start: nth_start });
            server.discard_data(out);
        } else if is_disk_empty {
            // This is the node's first start, so the journal begins with a snapshot of the initial state.
            out.push(Output::Write(decide::write(server.all())));
        }

        server.enter_view(time, out);
        server.finish_step(time, out);
        server
    }

    /// Restores the durable state. The caller must then call `enter_view`.
    fn from_records(start: Start, terms: &Terms, time: Time) -> Server {
        let Start { me, nodes, records, life, system, .. } = start;
        let QuorumCache { settings, bug, levels, .. } = system;
        let remembered = Remembered::new(records);
        let id_base = id_base(life);

        // An actor is the author named in a write identifier: the process for stamps, the disk for dots and counts.
        let process_actor = Actor { node: me, life };
        let disk_actor = Actor { node: me, life: remembered.epochs.of(me).disk() };

        let mut hints = Hints::new(id_base);
        for ((home, key), (cell, since)) in remembered.hints {
            hints.keep(home, key, cell, since);
        }

        Server {
            me,
            nodes,
            life,
            next_disk: life,
            settings,
            copies: system.copies(),
            bug,
            view: remembered.view.unwrap_or_else(|| View::first(nodes)),
            rings: Vec::new(),
            replica: Replica::new(remembered.cells, bug),
            lacking: remembered.is_refilling.then(BTreeSet::new),
            hints,
            handover: Hints::new(id_base + HANDOVER_ID_OFFSET),
            collector: Collector::new(id_base),
            epochs: remembered.epochs,
            cache: NearCache::new(settings.caching, bug),
            changed: Vec::new(),
            invalidations: 0,
            mint: Mint::new(process_actor, disk_actor, remembered.given),
            operations: LiteMap::new(),
            last_changes: BTreeMap::new(),
            last: id_base,
            loopback: VecDeque::new(),
            compare_at: time.now,
            last_compared: me,
            offer_at: time.now,
            tuning: terms.tuning,
            zones: terms.zones.clone(),
            zoned: levels.map(|levels| ZonedLevels::new(levels, me, nodes, &terms.zones)),
        }
    }

    /// Discards all data. The node becomes a new replica, to which the others must return the data that belongs to it.
    /// The caller must then call `enter_view`.
    pub(super) fn discard_data(&mut self, out: &mut Vec<Output>) {
        self.replica = Replica::new(BTreeMap::new(), self.bug);
        self.hints.clear();
        self.lacking = Some(BTreeSet::new());

        // The emptied disk counts as a new one. Its number is part of later write identifiers, so it must differ each
        // time that this process discards its data.
        self.epochs.replace_disk(self.me, self.next_disk);
        self.next_disk = self.next_disk.wrapping_add(DISK_STEP);
        self.replace_actor(out);

        out.push(Output::Write(decide::write(self.all())));
    }

    /// Switches to a new actor after a lost disk. A write identifier consists of an actor and a counter. The counters
    /// were on the disk and restart from 1, so the old actor would repeat its identifiers.
    fn replace_actor(&mut self, out: &mut Vec<Output>) {
        match self.bug {
            // Planted defect: the node keeps its actor, which after a restart is derived from the clock.
            Some(Bug::ActorIdsCollide) => {}
            Some(Bug::ActorCounterReused) => {
                // Planted defect: the actor of the first disk counts from 1 again. Other nodes remember these
                // identifiers, and treat new writes that use them as already known.
                self.mint.replace_actor(Actor { node: self.me, life: 0 });
                out.push(Output::Tell(CacheEvent::DefectTriggered));
            }
            _ => self.mint.replace_actor(Actor { node: self.me, life: self.epochs.of(self.me).disk() }),
        }
    }

    /// The state that must be on the disk, as a single record.
    pub fn all(&self) -> Record {
        let cells = self.replica.cells().map(|(key, cell)| (key, cell.clone()));
        let hints = self.hints.all().map(|(home, key, cell, since)| ((home, key), (cell.clone(), since)));

        let remembered = Remembered {
            view: Some(self.view.clone()),
            cells: cells.collect(),
            hints: hints.collect(),
            is_refilling: self.is_refilling(),
            epochs: self.epochs.clone(),
            given: self.mint.given().clone(),
        };
        remembered.record()
    }
}
