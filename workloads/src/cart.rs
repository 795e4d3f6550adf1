//! **Shopping carts**: an added item stays until a client that has seen it removes it, and then it stays removed.

use std::collections::BTreeMap;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::{History, ModelName, Subject, Value};

use crate::check::figures_of;
use crate::final_state::EarlierReads;
use crate::set::WRITES_KEPT;
use crate::workload::{nodes_read_last, unique, unique_for_probe};
use crate::{Check, FinalRead, Invocation, Outcome, Reader, Workload};

/// Clients share a few carts. They add each item once, and remove items that they have seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cart {
    /// Number of carts.
    pub carts: u32,
}

impl Default for Cart {
    /// Four carts.
    fn default() -> Cart {
        Cart { carts: 4 }
    }
}

/// An operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CartOperation {
    /// Reads all items in a cart.
    Read {
        /// The cart.
        cart: u32,
    },
    /// Adds an item.
    Add {
        /// The cart.
        cart: u32,
        /// The item. It is never added again, to any cart.
        item: i64,
    },
    /// Removes an item that this client has seen in the cart.
    Remove {
        /// The cart.
        cart: u32,
        /// The item.
        item: i64,
    },
}

/// A planned operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Planned {
    /// Reads a cart.
    Read {
        /// The cart.
        cart: u32,
    },
    /// Adds an item.
    Add {
        /// The cart.
        cart: u32,
        /// The item.
        item: i64,
    },
    /// Removes the oldest item that this client's last read of the cart showed, or reads the cart if there is none.
    RemoveSeen {
        /// The cart.
        cart: u32,
    },
}

/// The items that a client last saw in each cart and has not removed since.
pub type Memory = BTreeMap<u32, Vec<i64>>;

impl Workload for Cart {
    type Planned = Planned;
    type Operation = CartOperation;
    /// The items that a read returned, in any order; empty for other operations.
    type Value = Vec<i64>;
    type Memory = Memory;

    fn name(&self) -> &'static str {
        "cart"
    }

    fn summary(&self) -> &'static str {
        "add items to four shared carts, and remove items seen there: no item is lost, and none comes back"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"carts": self.carts})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Cart, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            carts: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { carts: 0 } => Err("expected `carts` from 1".to_owned()),
            Parameters { carts } => Ok(Cart { carts }),
        }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Planned> {
        let mut draw = |nth| {
            let cart = chance.random_range(0..self.carts);
            match chance.random_range(0..10) {
                0..3 => Planned::Read { cart },
                3..6 => Planned::RemoveSeen { cart },
                _ => Planned::Add { cart, item: unique(client, clients, nth) },
            }
        };
        (0..operations).map(&mut draw).collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Planned> {
        vec![Planned::Add { cart: client % self.carts, item: unique_for_probe(client, attempt) }]
    }

    /// All clients together read every cart at every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Planned>> {
        let look = |cart, node: &String| FinalRead { operation: Planned::Read { cart }, at: Some(node.clone()) };
        nodes_read_last(client, clients, nodes)
            .flat_map(|node| (0..self.carts).map(move |cart| look(cart, node)))
            .collect()
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Planned>> {
        let further = reader.share_of_keys_from(self.carts, |cart| Planned::Read { cart });
        [self.last_look(reader.client, reader.clients, reader.nodes), further].concat()
    }

    fn resolve(planned: &Planned, memory: &Memory) -> CartOperation {
        match *planned {
            Planned::Read { cart } => CartOperation::Read { cart },
            Planned::Add { cart, item } => CartOperation::Add { cart, item },
            Planned::RemoveSeen { cart } => match memory.get(&cart).and_then(|items| items.first()) {
                Some(&item) => CartOperation::Remove { cart, item },
                None => CartOperation::Read { cart },
            },
        }
    }

    fn remember(memory: &mut Memory, operation: &CartOperation, outcome: &Outcome<Vec<i64>>) {
        match (operation, outcome) {
            (CartOperation::Read { cart }, Outcome::Ok(items)) => {
                let mut items = items.clone();
                items.sort_unstable();
                memory.insert(*cart, items);
            }
            (CartOperation::Remove { cart, item }, _) => {
                memory.entry(*cart).or_default().retain(|known| known != item);
            }
            _ => {}
        }
    }

    fn invocation(operation: &CartOperation) -> Invocation {
        let (function, cart, value) = match *operation {
            CartOperation::Read { cart } => ("read", cart, Value::Nil),
            CartOperation::Add { cart, item } => ("add", cart, Value::Int(item)),
            CartOperation::Remove { cart, item } => ("remove", cart, Value::Int(item)),
        };
        Invocation { function, key: Some(Value::Int(cart.into())), value }
    }

    fn completion(operation: &CartOperation, items: &Vec<i64>) -> Value {
        match operation {
            CartOperation::Read { .. } => Value::List(items.iter().copied().map(Value::Int).collect()),
            CartOperation::Add { .. } | CartOperation::Remove { .. } => Cart::invocation(operation).value,
        }
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::Levels(Subject::Objects(ModelName::Set)),
            Check::invariant(WRITES_KEPT, Invariant::Set, Options::default()).on_each_final_answer(EarlierReads::Shown),
        ]
    }

    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        figures_of(history, Invariant::Set, &Options::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::Ok;
    use crate::testing::{Judged, all_differ, distinct_final_reads, planned, round_trips_through_json};

    #[test]
    fn items_are_distinct_and_every_cart_is_read_at_every_node() {
        assert!(all_differ(planned(&Cart::default()).into_iter().filter_map(|planned| match planned {
            Planned::Add { item, .. } => Some(item),
            _ => None,
        })));
        assert_eq!(distinct_final_reads(&Cart::default(), 3), 5 * 4);
        round_trips_through_json(&Cart::default());
    }

    #[test]
    fn clients_remove_each_seen_item_once() {
        let mut memory = Memory::default();
        let remove = Planned::RemoveSeen { cart: 1 };
        assert_eq!(Cart::resolve(&remove, &memory), CartOperation::Read { cart: 1 });
        Cart::remember(&mut memory, &CartOperation::Read { cart: 1 }, &Ok(vec![8, 5]));
        let first = Cart::resolve(&remove, &memory);
        assert_eq!(first, CartOperation::Remove { cart: 1, item: 5 });
        Cart::remember(&mut memory, &first, &Outcome::Info("timeout".to_owned()));
        assert_eq!(Cart::resolve(&remove, &memory), CartOperation::Remove { cart: 1, item: 8 });
    }

    #[test]
    fn lost_and_reappearing_items_are_found() {
        let broken = |items: &[i64]| {
            let add = |item| (0, CartOperation::Add { cart: 1, item }, Ok(Vec::new()));
            let remove = (1, CartOperation::Remove { cart: 1, item: 5 }, Ok(Vec::new()));
            let read = (2, CartOperation::Read { cart: 1 }, Ok(items.to_vec()));
            Judged::new(&Cart::default(), &[add(5), add(6), remove, read]).broken()
        };
        assert!(broken(&[6]).is_empty());
        assert_eq!(broken(&[]), ["lost-element"]);
        assert_eq!(broken(&[5, 6]), ["resurrected-element"]);
    }
}
