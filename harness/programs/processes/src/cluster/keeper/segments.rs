//! Removes the System V memory that killed servers leave on a host without namespaces. macOS has only 32 segments.

use std::process::Command;

#[derive(Debug, PartialEq)]
struct Segment {
    id: i32,
    creator: i32,
}

pub(crate) struct Segments {
    /// The creator of an earlier segment may have had the number of one of the host's processes.
    earlier: Vec<Segment>,
    pub processes: Vec<i32>,
}

impl Segments {
    pub(crate) fn watch() -> Segments {
        Segments { earlier: all(), processes: Vec::new() }
    }

    pub(crate) fn remove_own(&self) {
        for segment in all() {
            if self.processes.contains(&segment.creator) && !self.earlier.contains(&segment) {
                _ = Command::new("ipcrm").args(["-m", &segment.id.to_string()]).output();
            }
        }
    }
}

fn all() -> Vec<Segment> {
    if cfg!(target_os = "linux") {
        return parse(&std::fs::read("/proc/sysvipc/shm").unwrap_or_default(), 4);
    }
    Command::new("ipcs").args(["-m", "-p"]).output().map(|output| parse(&output.stdout, 6)).unwrap_or_default()
}

/// Both tables have the id in their second column.
fn parse(table: &[u8], column_of_creator: usize) -> Vec<Segment> {
    let segment = |line: &str| {
        let number = |column| line.split_whitespace().nth(column)?.parse().ok();
        Some(Segment { id: number(1)?, creator: number(column_of_creator)? })
    };
    String::from_utf8_lossy(table).lines().filter_map(segment).collect()
}
