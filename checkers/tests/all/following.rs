//! A history that is checked while it grows must have the same verdict as the complete history, wherever its source
//! pauses.

use std::io::{self, Read};

use shakedown_checkers::history::{Next, ReadOptions, SoFar, read_growing, write_json_lines};
use shakedown_checkers::{Budget, History, ModelName, Outcome, Verdict, linearizability};

use crate::definition;
use crate::registers::{Chance, Mixture, simulate};

/// A source that delivers its text in parts of random length.
struct Pausing<'a> {
    text: &'a [u8],
    chance: Chance,
    paused: bool,
}

impl Read for Pausing<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // Do not pause within the first bytes, which determine the format.
        if buffer.len() > 4 && !self.text.is_empty() && !self.paused && self.chance.percent(50) {
            self.paused = true;
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.paused = false;
        let length = self.text.len().min(buffer.len()).min(1 + self.chance.below(20_000) as usize);
        let (now, later) = self.text.split_at(length);
        buffer[..length].copy_from_slice(now);
        self.text = later;
        Ok(length)
    }
}

fn verdict(history: &History) -> Verdict {
    linearizability::check(history, ModelName::Kv, None, Budget::default()).expect("it is of a store")
}

/// Returns true if the history is linearizable, and the largest number of operations kept between two checks.
fn followed(text: &[u8], seed: u64) -> (bool, usize) {
    let (mut is_broken, mut held) = (false, 0);
    let mut look = |so_far: &SoFar<'_>| {
        let history = so_far.history();
        is_broken = matches!(verdict(&history), Verdict::Invalid(_));
        if is_broken {
            return Next::Enough;
        }
        let settled = linearizability::settled(&history, ModelName::Kv, None).expect("it is of a store");
        held = held.max(settled.iter().filter(|settled| !**settled).count());
        Next::Forget(settled)
    };
    let source = Pausing { text, chance: Chance::new(seed), paused: false };
    let rest = read_growing("h", source, &ReadOptions::default(), &mut look).expect("it is a history");
    (!is_broken && verdict(&rest) == Verdict::Valid, held)
}

#[test]
fn a_growing_history_has_the_final_verdict() {
    let histories = crate::effort::histories(300);
    let mut broken = 0;
    for seed in 0..histories {
        let mut chance = Chance::new(seed);
        let mixture = Mixture {
            keys: 1 + chance.below(3) as i64,
            // Mostly distinct values.
            values: chance.percent(20).then(|| 3 + chance.below(2_000) as i64),
            cas: [0, 0, 20, 50][chance.below(4) as usize],
            info: [0, 1, 5][chance.below(3) as usize],
            fail: chance.below(10),
            skewed: chance.percent(50),
            ..Mixture::new(400 + chance.below(1_500) as usize, 2 + chance.below(8) as usize)
        };
        let mut ops = simulate(mixture, &mut chance);
        // Give some reads the result of another read.
        let reads = |at: &usize| ops[*at].function == "read" && ops[*at].outcome == Outcome::Ok;
        let reads: Vec<usize> = (0..ops.len()).filter(reads).collect();
        for _ in 0..chance.below(3).min(reads.len() as u64) {
            let at = chance.of_range(0..reads.len());
            let near = (at + chance.below(8) as usize).min(reads.len() - 1);
            let other = if chance.percent(70) { near } else { chance.of_range(0..reads.len()) };
            if ops[reads[at]].key == ops[reads[other]].key {
                ops[reads[at]].answer = ops[reads[other]].answer.clone();
            }
        }
        let history = definition::history(ModelName::Kv, &ops, true);
        let mut text = Vec::new();
        write_json_lines(&history, &mut text).expect("writing to a vector succeeds");
        let is_valid = verdict(&history) == Verdict::Valid;
        broken += u64::from(!is_valid);
        assert_eq!(followed(&text, seed).0, is_valid, "seed {seed}, {mixture:?}");
    }
    assert!(broken > histories / 10 && broken < histories * 9 / 10, "{broken} of {histories} are broken");
}

#[test]
fn few_operations_are_kept_in_memory() {
    for cas in [0, 20] {
        let ops = simulate(Mixture { keys: 3, cas, ..Mixture::new(60_000, 10) }, &mut Chance::new(1));
        let mut text = Vec::new();
        write_json_lines(&definition::history(ModelName::Kv, &ops, true), &mut text)
            .expect("writing to a vector succeeds");
        let (is_valid, held) = followed(&text, 1);
        assert!(is_valid);
        assert!(held < 300, "{held} operations were held");
    }
}
