//! redb runs unchanged on a simulated disk.

use std::cell::Cell;
use std::fs::File;

use redb::{ReadableTable, TableDefinition};

use crate::reporter::test_of;

/// Counts in a database, which must remember each number that it returned.
fn count_in_redb() -> String {
    const COUNTS: TableDefinition<u8, u64> = TableDefinition::new("counts");
    thread_local! { static LATEST: Cell<u64> = const { Cell::new(0) } }
    let database = redb::Database::create(std::env::temp_dir().join("counts.redb")).expect("it opens");
    // redb leaves it to its user to make the name of a new file durable.
    File::open(std::env::temp_dir()).and_then(|directory| directory.sync_all()).expect("the disk works");
    let change = database.begin_write().expect("nobody else writes");
    let count = {
        let mut counts = change.open_table(COUNTS).expect("it has this type");
        let count = counts.get(0).expect("the file is intact").map_or(1, |count| count.value() + 1);
        counts.insert(0, count).expect("the disk has space");
        count
    };
    change.commit().expect("the disk works");
    assert!(LATEST.replace(count) < count, "a commit was lost");
    count.to_string()
}

#[test]
fn redb_keeps_its_commits_on_a_simulated_disk() {
    let test = test_of(count_in_redb).nodes(1).faults(&["kill", "power-loss"]).seeds(0..20);
    test.verify_determinism().run();
}
