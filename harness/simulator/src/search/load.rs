//! Draws the operations of a plan's clients.

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::Value as Json;
use shakedown_workloads::{OpenLoad, Workload};

use super::swarm::Intensity;
use super::{Generator, operations_stream};
use crate::plan::{ClientPlan, Plan, Step};

/// A hold is too short for more distinct reads.
const MAX_READS: usize = 64;

/// The part of a plan that its workload draws.
pub(super) struct DrawnLoad {
    pub workload: &'static str,
    pub parameters: Json,
    pub clients: Vec<ClientPlan>,
    pub final_reads: Vec<Json>,
}

impl Generator<'_> {
    /// During a hold, clients invoke the final reads that the workload also plans amid faults. Any other one may rely on
    /// a healed cluster.
    pub(crate) fn fill_holds(&self, plan: &mut Plan, final_reads: Vec<Json>) {
        if self.scenario.operations.is_some() || plan.search.holds.is_empty() {
            return plan.remove_holds();
        }

        for read in final_reads {
            if !plan.search.reads.contains(&read) && plan.steps().any(|step| step.operation == read) {
                plan.search.reads.push(read);
            }
        }
    }

    pub(crate) fn load<W: Workload>(&self, workload: &W) -> DrawnLoad {
        let Generator { scenario, seed, .. } = self;
        let workload = &workload.varied(&mut seed.stream("workload"));
        let intensity = self.intensity();

        // A final read that can't be serialized can't be planned either.
        let final_reads = workload.last_look(0, 1, &["n1".to_owned()]);
        let final_reads = final_reads.iter().filter_map(|read| serde_json::to_value(&read.operation).ok());

        DrawnLoad {
            workload: workload.name(),
            parameters: workload.parameters(),
            clients: (0..scenario.clients).map(|client| self.client(workload, intensity, client)).collect(),
            final_reads: final_reads.take(MAX_READS).collect(),
        }
    }

    fn intensity(&self) -> Intensity {
        if !self.searches() || self.scenario.operations.is_some() {
            return Intensity::USUAL;
        }

        let chance = &mut self.seed.stream("pace");
        let intensity = Intensity::draw(self.scenario.clients, chance);
        if self.is_short() { intensity.lightened(chance) } else { intensity }
    }

    fn client<W: Workload>(&self, workload: &W, intensity: Intensity, client: u32) -> ClientPlan {
        let Generator { scenario, seed, .. } = self;
        if client >= intensity.active {
            return ClientPlan::IDLE;
        }

        let mut chance = operations_stream(*seed, client);
        let mut rests = seed.stream(&format!("rest/{client}"));
        let mut arrivals = workload.open_load().map(|load| Arrivals::new(load, scenario.clients));

        let count = match &arrivals {
            // No client sends a request after `stop_ms`, so none is planned after it.
            Some(arrivals) => {
                let arriving = (scenario.stop_ms as f64 / arrivals.mean_ms).ceil() as usize;
                scenario.operations.map_or(arriving, |most| most.min(arriving))
            }
            None => intensity.operations(scenario.operations_per_client()),
        };

        let planned = workload.plan(client, scenario.clients.min(intensity.active), count, &mut chance);
        let steps = planned.iter().map(|operation| Step {
            after_ms: match &mut arrivals {
                Some(arrivals) => arrivals.next_pause(&mut rests),
                None => rests.random_range(0..=intensity.longest_pause_ms),
            },
            operation: serde_json::to_value(operation).expect("a planned operation serializes to JSON"),
        });
        ClientPlan { operations: steps.collect() }
    }
}

/// The arrivals of one client's operations in an open load: a Poisson process.
struct Arrivals {
    /// The mean time between two arrivals, in milliseconds.
    mean_ms: f64,
    /// The time of the last arrival.
    at_ms: f64,
}

impl Arrivals {
    fn new(load: OpenLoad, clients: u32) -> Arrivals {
        Arrivals { mean_ms: 1_000.0 * f64::from(clients) / f64::from(load.rate), at_ms: 0.0 }
    }

    /// The whole milliseconds until the next arrival. Fractions are kept, so that they add up to the planned rate.
    fn next_pause(&mut self, chance: &mut Xoshiro256PlusPlus) -> u64 {
        let before = self.at_ms as u64;
        self.at_ms -= self.mean_ms * (1.0 - chance.random::<f64>()).ln();
        self.at_ms as u64 - before
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::chance::Seed;

    #[test]
    fn arrivals_keep_to_the_planned_rate() {
        let mut chance = Seed(3).stream("arrivals");
        let mut arrivals = Arrivals::new(OpenLoad { rate: 2_000 }, 10);
        let pauses: Vec<u64> = (0..20_000).map(|_| arrivals.next_pause(&mut chance)).collect();
        let seconds = pauses.iter().sum::<u64>() as f64 / 1_000.0;
        assert!((98.0..102.0).contains(&seconds), "20,000 arrivals at 200 a second took {seconds} s");
        let at_once = pauses.iter().filter(|pause| **pause == 0).count();
        assert!((1_700..2_050).contains(&at_once), "{at_once} arrivals in the same millisecond as another");
    }
}
