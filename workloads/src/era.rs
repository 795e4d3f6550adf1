//! Fresh objects for each part of a run with many faults. On old objects, later writes overwrite a loss, and unanswered
//! writes excuse it.

/// The place of an operation among those that share their objects.
#[derive(Clone, Copy, Debug)]
pub struct Era {
    /// From 0.
    pub number: u32,
    /// The most objects that the era needs. A few operations meet only if they have few objects.
    pub objects: u32,
    /// The number of earlier writes in the run.
    pub writes: u32,
}

impl Era {
    /// The key that stands for one of a workload's `keys`. It is none of those, and belongs to no other era.
    pub(crate) fn key(self, key: u32, keys: u32) -> u32 {
        let objects = self.objects.min(keys);
        keys + self.number * objects + key % objects
    }

    /// A power of two, so that a sum tells which adds it has. Each further one doubles the states of a check.
    pub(crate) fn amount(self) -> i64 {
        1 << (self.writes % 10)
    }
}
