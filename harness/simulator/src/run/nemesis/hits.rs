//! Decides which messages a fault with a rate hits: by chance, or as the plan lists them.

use std::collections::BTreeMap;

use super::links::ActiveRule;
use crate::faults::CLIENTS;
use crate::plan::Hit;
use crate::simulation::chance::{fraction, mix};
use crate::simulation::host::Host;

/// A message on its way.
#[derive(Clone, Copy)]
pub(super) struct Sent {
    pub from: Host,
    pub to: Host,
    pub number: u64,
    pub kind: Option<&'static str>,
}

#[derive(Default)]
pub(super) struct Hits {
    nodes: Vec<String>,
    listed: Vec<Hit>,
    /// All hits so far, if they are wanted.
    pub recorded: Option<Vec<Hit>>,
    /// The number of messages, by fault, link and kind.
    passed: BTreeMap<(u32, [Host; 2], Option<&'static str>), u32>,
}

impl Hits {
    pub(crate) fn new(nodes: &[String], listed: &[Hit]) -> Hits {
        Hits { nodes: nodes.to_vec(), listed: listed.to_vec(), ..Hits::default() }
    }

    /// False if the kinds of messages do not matter, which saves their decoding.
    pub(crate) fn are_counted(&self) -> bool {
        self.recorded.is_some() || !self.listed.is_empty()
    }

    /// Returns a random number for the effect, if the fault hits the message.
    pub(crate) fn draw(&mut self, rule: &ActiveRule, probability: f64, message: Sent) -> Option<u64> {
        let seed = mix(&[rule.seed, message.number]);
        let by_chance = (fraction(seed) < probability).then_some(seed);
        if !self.are_counted() {
            return by_chance;
        }

        let this = self.count(rule.fault, message);
        let seed = if self.of(rule.fault).next().is_none() {
            by_chance?
        } else {
            self.of(rule.fault).find(|hit| **hit == Hit { seed: hit.seed, ..this.clone() })?.seed
        };

        if let Some(recorded) = &mut self.recorded {
            recorded.push(Hit { seed, ..this });
        }
        Some(seed)
    }

    fn count(&mut self, fault: u32, Sent { from, to, kind, .. }: Sent) -> Hit {
        // All clients count as one host.
        let link = [from, to].map(|host| host.min(self.nodes.len()));
        let nth = self.passed.entry((fault, link, kind)).or_default();
        *nth += 1;

        let [from, to] = link.map(|host| self.nodes.get(host).map_or(CLIENTS, String::as_str).to_owned());
        Hit { fault, message: kind.map(str::to_owned), from, to, nth: *nth, seed: 0 }
    }

    fn of(&self, fault: u32) -> impl Iterator<Item = &Hit> {
        self.listed.iter().filter(move |hit| hit.fault == fault)
    }

    /// Example: `vote 1 from n1 to n2`. `None` if the fault hits by chance.
    pub(crate) fn describe(&self, fault: u32) -> Option<String> {
        let hits = self.of(fault).map(|Hit { message, from, to, nth, .. }| {
            format!("{} {nth} from {from} to {to}", message.as_deref().unwrap_or("message"))
        });
        hits.reduce(|all, hit| format!("{all}, {hit}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::LinkRule;

    #[test]
    fn a_listed_hit_meets_the_same_message_under_other_timings() {
        let nodes = ["n1".to_owned(), "n2".to_owned()];
        let rule = ActiveRule { fault: 3, seed: 7, began: 0, rule: LinkRule::Loss(0.3) };
        let draws = |hits: &mut Hits, first: u64| -> Vec<Option<u64>> {
            let kinds = (first..first + 40).zip(["vote", "append"].into_iter().cycle());
            kinds
                .map(|(number, kind)| hits.draw(&rule, 0.3, Sent { from: 0, to: 1, number, kind: Some(kind) }))
                .collect()
        };

        let mut by_chance = Hits { recorded: Some(Vec::new()), ..Hits::new(&nodes, &[]) };
        let original = draws(&mut by_chance, 0);
        assert_ne!(draws(&mut Hits::default(), 100), original);
        assert_eq!(draws(&mut Hits::new(&nodes, &by_chance.recorded.unwrap()), 100), original);
    }
}
