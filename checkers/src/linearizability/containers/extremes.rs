//! A segment tree that finds the greatest number in a range.

/// Numbers with range maximum; 0 stands for none.
pub(super) struct Extremes {
    leaves: usize,
    greatest: Vec<u32>,
}

impl Extremes {
    pub(super) fn new(numbers: Vec<u32>) -> Extremes {
        let leaves = numbers.len().next_power_of_two().max(1);
        let mut greatest = vec![0; 2 * leaves];
        greatest[leaves..leaves + numbers.len()].copy_from_slice(&numbers);
        for node in (1..leaves).rev() {
            greatest[node] = greatest[2 * node].max(greatest[2 * node + 1]);
        }
        Extremes { leaves, greatest }
    }

    pub(super) fn get(&self, at: usize) -> u32 {
        self.greatest[self.leaves + at]
    }

    pub(super) fn set(&mut self, at: usize, number: u32) {
        let mut node = self.leaves + at;
        self.greatest[node] = number;
        while node > 1 {
            node /= 2;
            self.greatest[node] = self.greatest[2 * node].max(self.greatest[2 * node + 1]);
        }
    }

    /// Returns the index and the value of the greatest number in `from..to`.
    pub(super) fn greatest(&self, from: usize, to: usize) -> Option<(usize, u32)> {
        let mut low = self.leaves + from;
        let mut high = self.leaves + to;
        // The node 0 is no part of the tree, and stays 0.
        let mut best = 0;
        while low < high {
            if low % 2 == 1 {
                best = self.greater(best, low);
            }
            if high % 2 == 1 {
                best = self.greater(best, high - 1);
            }
            low = low.div_ceil(2);
            high /= 2;
        }

        if self.greatest[best] == 0 {
            return None;
        }
        while best < self.leaves {
            best = if self.greatest[2 * best] == self.greatest[best] { 2 * best } else { 2 * best + 1 };
        }
        Some((best - self.leaves, self.greatest[best]))
    }

    fn greater(&self, one: usize, other: usize) -> usize {
        if self.greatest[other] > self.greatest[one] { other } else { one }
    }
}
