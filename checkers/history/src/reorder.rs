//! Orders the events of a history by their times instead of their lines.

use rustc_hash::FxHashMap;

use super::{EventPosition, History, NEVER, NO_TIME, OperationId};

impl History {
    /// Returns the history with its events in the order of their times. The events of one process keep their order, and
    /// an event without a time keeps its place behind the previous one. At equal times, invocations come first, so that
    /// the operations overlap.
    #[doc(hidden)]
    #[must_use]
    pub fn in_order_of_times(&self) -> History {
        let mut events: Vec<(u64, Option<(u32, bool)>)> = vec![(NO_TIME, None); self.events as usize];
        for row in 0..self.len() {
            events[self.invoked[row] as usize] = (self.invoked_at[row], Some((self.process[row], false)));
            if self.completed[row] != NEVER {
                events[self.completed[row] as usize] = (self.completed_at[row], Some((self.process[row], true)));
            }
        }
        // The key of an event is its time and a rank, which is even for an invocation and odd for a completion.
        let mut latest: FxHashMap<u32, (u64, u32)> = FxHashMap::default();
        let mut previous = 0;
        let key = |(position, (time, client)): (usize, (u64, Option<(u32, bool)>))| {
            previous = if time == NO_TIME { previous } else { time };
            let Some((process, is_completion)) = client else { return ((previous, 0), position) };
            let own = (previous, u32::from(is_completion));
            (*latest.entry(process).and_modify(|key| *key = own.max((key.0, key.1 + 1))).or_insert(own), position)
        };
        let mut order: Vec<((u64, u32), usize)> = events.into_iter().enumerate().map(key).collect();
        order.sort_unstable();
        let mut places = vec![NEVER; order.len()];
        order.iter().zip(0..).for_each(|((_, position), place)| places[*position] = place);
        let moved = |position: EventPosition| places.get(position as usize).copied().unwrap_or(NEVER);

        let mut rows: Vec<usize> = (0..self.len()).collect();
        rows.sort_unstable_by_key(|row| moved(self.invoked[*row]));
        let mut ids = vec![OperationId(0); rows.len()];
        rows.iter().zip(0..).for_each(|(row, id)| ids[*row] = OperationId(id));
        let mut history = self.with_rows(&rows);
        history.invoked.iter_mut().chain(&mut history.completed).for_each(|position| *position = moved(*position));
        history.finals = self.finals.iter().map(|id| ids[id.row()]).collect();
        history.errors = self.errors.iter().map(|(id, error)| (ids[id.row()], *error)).collect();
        history.sort_errors();
        history.nemesis.clone_from(&self.nemesis);
        history.nemesis.iter_mut().for_each(|event| event.position = moved(event.position));
        history.nemesis.sort_by_key(|event| event.position);
        history
    }
}
