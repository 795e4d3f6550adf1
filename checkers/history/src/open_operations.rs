//! Finds the open operation of a process.

use rustc_hash::FxHashMap;

use super::OperationId;

/// The open operation of each process. Low process numbers, which most histories use, are stored in a vector.
#[derive(Debug, Default)]
pub(super) struct OpenOperations {
    low: Vec<u32>,
    high: FxHashMap<u32, OperationId>,
}

/// The number of processes stored in the vector, at most 4 MB.
const LOW: u32 = 1 << 20;

/// Marks a process without an open operation. Histories are too short to contain this id.
const NONE_OPEN: u32 = u32::MAX;

impl OpenOperations {
    #[inline]
    pub(crate) fn of(&self, process: u32) -> Option<OperationId> {
        if process < LOW {
            self.low.get(process as usize).filter(|&&id| id != NONE_OPEN).map(|&id| OperationId(id))
        } else {
            self.high.get(&process).copied()
        }
    }

    #[inline]
    pub(crate) fn begin(&mut self, process: u32, id: OperationId) {
        if process >= LOW {
            self.high.insert(process, id);
            return;
        }
        let place = process as usize;
        if place >= self.low.len() {
            self.low.resize((place + 1).next_power_of_two(), NONE_OPEN);
        }
        self.low[place] = id.0;
    }

    #[inline]
    pub(crate) fn end(&mut self, process: u32) {
        if process < LOW {
            self.low[process as usize] = NONE_OPEN;
        } else {
            self.high.remove(&process);
        }
    }
}
