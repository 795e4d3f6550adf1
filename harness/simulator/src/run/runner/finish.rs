//! Ends the processes of a run, and collects its [`Execution`].

use std::sync::Arc;

use super::phases::Outcome;
use super::{Execution, Run, warnings};
use crate::run::untyped::Cluster;
use crate::simulation::host::host_context;
use crate::simulation::trace::spans;
use crate::simulation::trace::usage::{self, Usage};

impl Run {
    /// Ends the processes, runs the checks that need the whole history, and moves all records into an [`Execution`].
    pub(super) fn finish(mut self, outcome: Outcome, cluster: &dyn Cluster) -> Execution {
        let Outcome { phases, ended } = outcome;

        // These records are taken while the processes still exist, so that their destructors add nothing to them.
        let tap = self.take_content(cluster);
        let usage = self.usage();
        let choices = match &self.host_facts.chooser {
            Some(chooser) => chooser.take_choices(),
            None => Vec::new(),
        };

        // These methods borrow the whole run, so they too must come before the engine is dropped.
        self.warn_of_restarts();
        let checked_warning_rules = self.judged_warnings();
        let unexercised_warning_rules = self.unexercised_warnings();
        let checks_for_hangs = self.may_judge_hangs();

        // Dropping the engine ends the processes. They go first, because some refer to other parts of the run.
        host_context::drop_tasks(|| drop(self.engine));

        // The history is complete now, so the checks that need all of it can run.
        let history = self.shared.history.take().finish();
        self.observers.check_history(&history, phases.ended, &mut self.findings);
        if checks_for_hangs {
            self.findings.extend(warnings::of_hung_requests(&history));
        }
        let hash = self.digest.finish(&history, self.fabric.digest.digest());

        Execution {
            history,
            trace: self.trace,
            trace_file: self.trace_file.map(Arc::new),
            hash,
            phases,

            // The results of the invariants and of the other checks inside the run.
            findings: self.findings,
            exits: self.exits,
            judged_inside: [self.observers.judged(), checked_warning_rules].concat(),
            unexercised: [self.observers.unexercised(), unexercised_warning_rules].concat(),
            figures: self.observers.figures(),
            evidence: self.observers.evidence,

            // Where the last round of final reads begins, and what the final reads have found.
            quiet: self.shared.last_round(),
            overdue: ended.overdue,
            before_probes: ended.allowed,
            unread: ended.unread,

            // The parts of the plan that took effect.
            faults: self.nemesis.records(),
            choices,
            hits: self.nemesis.take_hits(),
            fired: self.triggers.fired,
            held_reads: self.shared.holds.take_reads(),
            limits: self.size_limits.changed.take(),

            // Messages, spans and statistics.
            messages: self.fabric.counts,
            passages: self.fabric.passages,
            tap,
            spans: spans::take(),
            reach: self.reach.into_iter().collect(),
            usage,
            skipped_ms: self.skipped_ms,

            // Only runs of real servers or of whole programs have these.
            invoked_steps: Vec::new(),
            programs: Default::default(),
            #[cfg(unix)]
            server_files: None,
            system_calls: None,

            // Callers fill these in later.
            glossary: Default::default(),
        }
    }

    /// The parts of the simulation that the system has used. Only its own nodes count for disks and for messages
    /// between peers: clients and stand-ins for other services do not.
    fn usage(&self) -> Usage {
        let own_nodes = self.own_nodes;
        let disk = self.machines[..own_nodes].iter().any(|machine| machine.disk.is_used());
        let peers = self.fabric.passages.iter().any(|passage| passage.from < own_nodes && passage.to < own_nodes);
        Usage { disk, peers, ..usage::take() }
    }
}
