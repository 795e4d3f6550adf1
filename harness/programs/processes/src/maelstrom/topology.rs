//! The neighbours that the workload `broadcast` offers to each node.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Topology {
    Grid,
    Line,
    Total,
    #[value(alias = "tree")]
    Tree2,
    Tree3,
    Tree4,
}

impl Topology {
    pub(crate) fn request(self, nodes: &[String]) -> Json {
        let neighbours = |node: usize| -> Json {
            let others = (0..nodes.len())
                .filter(|other| *other != node && self.links(node.min(*other), node.max(*other), nodes.len()));
            others.map(|other| nodes[other].as_str()).collect()
        };
        let topology: Json = nodes.iter().enumerate().map(|(node, name)| (name, neighbours(node))).collect();
        json!({"type": "topology", "topology": topology})
    }

    fn links(self, low: usize, high: usize, nodes: usize) -> bool {
        let side = (nodes - 1).isqrt() + 1;
        match self {
            Topology::Grid => high == low + side || high == low + 1 && !high.is_multiple_of(side),
            Topology::Line => high == low + 1,
            Topology::Total => true,
            Topology::Tree2 => (high - 1) / 2 == low,
            Topology::Tree3 => (high - 1) / 3 == low,
            Topology::Tree4 => (high - 1) / 4 == low,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grid_fills_its_rows_and_a_tree_its_levels() {
        let nodes = ["a", "b", "c", "d", "e"].map(str::to_owned);
        let grid = json!({"a": ["b", "d"], "b": ["a", "c", "e"], "c": ["b"], "d": ["a", "e"], "e": ["b", "d"]});
        assert_eq!(Topology::Grid.request(&nodes)["topology"], grid);
        assert_eq!(Topology::Tree3.request(&nodes)["topology"]["b"], json!(["a", "e"]));
    }
}
