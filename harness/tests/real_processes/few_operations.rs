//! A real pass shows its evidence, and a run of few operations is no pass.

use crate::maelstrom::nodes;

const ECHO: &str = "maelstrom test -w echo --bin echo.py --node-count 1 --time-limit 1";

#[test]
#[ignore = "needs Python"]
fn a_pass_counts_the_operations_of_all_seeds() {
    let output = nodes().expect(&format!("{ECHO} --rate 10 --seeds 2"), 0, " operations (");
    let count = output.split_whitespace().skip_while(|word| *word != "Ran").nth(1).expect("a count");
    assert!(matches!(count.parse::<u64>(), Ok(11..=20)), "{output}");
}

#[test]
#[ignore = "needs Python"]
fn a_node_that_serves_few_of_the_operations_does_not_pass() {
    let slow = nodes().edit("echo.py", "return {", "import time; time.sleep(0.1); return {");
    slow.expect(&format!("{ECHO} --rate 1000 --seed 1"), 2, "of 1000 planned operations ran");
}
