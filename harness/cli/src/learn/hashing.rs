//! Measures how evenly a ring spreads keys, and how many move when a machine joins.

use std::collections::BTreeSet;

use comfy_table::{CellAlignment, Table, presets};
use shakedown_systems::stores::quorum_cache::ring::{NodeId, Ring, token};

use crate::output::{Status, print};

const KEYS: u32 = 100_000;
const MACHINES: NodeId = 10;
/// Numbers of positions of each machine on the ring.
const POSITIONS: [u32; 3] = [1, 10, 150];

pub(super) fn run() -> Status {
    print(format_args!("{KEYS} keys on {MACHINES} machines; then one more machine joins\n"));
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["placement", "keys that move", "fullest machine", "emptiest machine"]);
    let modulo = |machines: NodeId| move |key: u32| (token(key) % u64::from(machines)) as NodeId;
    table.add_row(row("hash modulo machines", modulo(MACHINES), modulo(MACHINES + 1)));
    for positions in POSITIONS {
        let on_ring = |machines: NodeId| {
            let ring = Ring::new(&(0..machines).collect::<BTreeSet<NodeId>>(), positions);
            move |key: u32| ring.preference(key)[0]
        };
        let name = match positions {
            1 => "ring, 1 position each".to_owned(),
            _ => format!("ring, {positions} positions each"),
        };
        table.add_row(row(&name, on_ring(MACHINES), on_ring(MACHINES + 1)));
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    print(table);
    Status::Held
}

/// Compares two placements of all keys.
fn row(name: &str, before: impl Fn(u32) -> NodeId, after: impl Fn(u32) -> NodeId) -> [String; 4] {
    let mut loads = [0_u32; MACHINES as usize];
    let mut moved = 0;
    for key in 0..KEYS {
        let machine = before(key);
        loads[usize::from(machine)] += 1;
        moved += u32::from(after(key) != machine);
    }
    let percent = |keys: u32| format!("{} %", (f64::from(keys) * 100.0 / f64::from(KEYS)).round());
    let (most, least) = (loads.iter().max().copied(), loads.iter().min().copied());
    [name.to_owned(), percent(moved), percent(most.unwrap_or(0)), percent(least.unwrap_or(0))]
}
