//! The edits of a plan. The search, both reducers, experiments and variants share them.

use std::ops::Range;

use super::{Branch, ClientPlan, Fault, LASTING_MS, Onset, Plan, Step};

/// The limit of a delay or period in the parameters of a fault.
const MINUTE_MS: u64 = 60_000;

/// An operation that [`Plan::keep_operations`] keeps.
pub struct KeptStep {
    pub client: usize,
    /// The position among the client's steps.
    pub position: usize,
    pub new_client: usize,
    /// From the invocation to the beginning of the next pause. Without it, the operation keeps its pause.
    pub busy_ms: Option<Range<u64>>,
}

impl Plan {
    /// A copy with a change.
    #[must_use]
    pub fn edited(&self, edit: impl FnOnce(&mut Plan)) -> Plan {
        let mut plan = self.clone();
        edit(&mut plan);
        plan
    }

    pub fn steps_mut(&mut self) -> impl Iterator<Item = &mut Step> {
        self.clients.iter_mut().flat_map(|client| &mut client.operations)
    }

    pub(crate) fn next_fault_id(&self) -> u32 {
        self.faults.iter().map(|fault| fault.id + 1).max().unwrap_or(0)
    }

    /// Adds faults, and gives them the next numbers.
    pub(crate) fn add_faults(&mut self, faults: impl IntoIterator<Item = Fault>) {
        self.faults.extend((self.next_fault_id()..).zip(faults).map(|(id, fault)| Fault { id, ..fault }));
    }

    pub fn remove_fault(&mut self, id: u32) {
        self.faults.retain(|fault| fault.id != id);
    }

    pub fn remove_all_faults(&mut self) {
        self.faults.clear();
        self.search.releases.clear();
        self.search.hits.clear();
        self.heal_all();
    }

    pub fn heal_all(&mut self) {
        self.healed.clone_from(&self.nodes);
    }

    pub fn remove_node(&mut self, node: &str) {
        self.nodes.retain(|other| other != node);
        self.healed.retain(|other| other != node);
    }

    pub fn remove_holds(&mut self) {
        self.search.holds.clear();
        self.search.reads.clear();
    }

    /// Keeps only these operations. New pauses put them at their times, for clients that begin at `from_ms`.
    pub fn keep_operations(&mut self, from_ms: u64, kept: Vec<KeptStep>) {
        let mut clients = vec![ClientPlan::IDLE; self.clients.len()];
        let mut free_ms = vec![from_ms; clients.len()];

        for KeptStep { client, position, new_client, busy_ms } in kept {
            let mut step = self.clients[client].operations[position].clone();
            if let Some(busy_ms) = busy_ms {
                step.after_ms = busy_ms.start.saturating_sub(free_ms[new_client]);
                free_ms[new_client] = busy_ms.end;
            }
            clients[new_client].operations.push(step);
        }

        self.clients = clients;
        self.edit_harsh(|harsh| harsh.not_before_ms.clear());
    }

    /// Moves both ends of each fault with a fixed time.
    pub fn move_faults(&mut self, moved: &dyn Fn(u64) -> u64) {
        for fault in &mut self.faults {
            if let Onset::At { at_ms } = &mut fault.begins {
                let begins_ms = moved(*at_ms);
                let ends_ms = moved(*at_ms + fault.lasts_ms);
                assert!(begins_ms <= ends_ms, "`moved` keeps the order of times");

                fault.lasts_ms = ends_ms - begins_ms;
                *at_ms = begins_ms;
            }
        }
    }

    /// Adds an operation that is due too late to be invoked, so that its client waits until `stop_ms`, and the faults
    /// last. Returns false if the plan has no operation to repeat.
    pub fn wait_until(&mut self, stop_ms: u64) -> bool {
        for client in &mut self.clients {
            if let Some(last) = client.operations.last() {
                client.operations.push(Step { after_ms: stop_ms, ..last.clone() });
                self.stop_ms = stop_ms;
                return true;
            }
        }
        false
    }

    /// Draws latencies and choices from another seed. `nth` counts from 1.
    pub fn reseed(&mut self, nth: u64) {
        let seed = self.branch.map_or(0, |branch| branch.seed).wrapping_add(nth);
        self.branch = Some(Branch { at_ms: 0, seed });
    }

    /// Slows all clocks down, and lengthens the phases, pauses and faults alike, up to their limits. Latencies and syncs
    /// keep their durations.
    pub fn stretch(&mut self, factor: u32) {
        self.deployment.timeout_factor = factor;
        let stretch = |time: &mut u64, most: u64| *time = time.saturating_mul(factor.into()).min(most);

        self.steps_mut().for_each(|step| stretch(&mut step.after_ms, LASTING_MS));
        let of_triggers = self.search.triggers.iter_mut().map(|trigger| &mut trigger.after_ms);
        let of_holds = self.search.holds.iter_mut().flat_map(|hold| [&mut hold.after_ms, &mut hold.lasts_ms]);
        for time in of_triggers.chain(of_holds).chain([&mut self.stop_ms, &mut self.recovery_ms, &mut self.quiet_ms]) {
            stretch(time, LASTING_MS);
        }

        self.search.releases.iter_mut().for_each(|release| stretch(&mut release.within_ms, MINUTE_MS));
        for fault in &mut self.faults {
            let (Onset::At { at_ms: start } | Onset::On { plus_ms: start, .. }) = &mut fault.begins;
            stretch(start, LASTING_MS);
            if fault.lasts_ms < LASTING_MS {
                stretch(&mut fault.lasts_ms, LASTING_MS - 1);
            }
            if let Some(time) = fault.fault.delay_or_period() {
                stretch(time, MINUTE_MS);
            }
        }
    }
}

/// The new time of each old one, if no gap between the busy times may exceed `gap_ms`.
pub fn close_gaps(mut busy: Vec<Range<u64>>, gap_ms: u64) -> impl Fn(u64) -> u64 {
    busy.sort_by_key(|span| span.start);

    // The middle of a gap is removed, so the times near its edges keep their distances.
    let mut removed = Vec::new();
    let mut free_ms = 0;
    for span in busy {
        if span.start > free_ms + gap_ms {
            removed.push(free_ms + gap_ms / 2..span.start - gap_ms.div_ceil(2));
        }
        free_ms = free_ms.max(span.end);
    }
    removed.push(free_ms + gap_ms..u64::MAX);

    move |at_ms| at_ms - removed.iter().map(|gap| at_ms.clamp(gap.start, gap.end) - gap.start).sum::<u64>()
}

#[cfg(test)]
mod tests {
    use super::close_gaps;

    #[test]
    fn only_the_middle_of_a_long_gap_is_removed() {
        let moved = close_gaps(vec![1_000..1_050, 40..60, 50..100], 100);

        assert_eq!([40, 100, 120, 500, 990, 1_000, 1_050, 9_000].map(moved), [40, 100, 120, 150, 190, 200, 250, 350]);
    }
}
