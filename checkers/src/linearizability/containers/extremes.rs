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
        let (mut low, mut high) = (self.leaves + from, self.leaves + to);
        let mut best = 0;
        while low < high {
            for node in [low].into_iter().filter(|_| low % 2 == 1).chain((high % 2 == 1).then(|| high - 1)) {
                if best == 0 || self.greatest[node] > self.greatest[best] {
                    best = node;
                }
            }
            low = low.div_ceil(2);
            high /= 2;
        }
        if best == 0 || self.greatest[best] == 0 {
            return None;
        }
        while best < self.leaves {
            best = if self.greatest[2 * best] == self.greatest[best] { 2 * best } else { 2 * best + 1 };
        }
        Some((best - self.leaves, self.greatest[best]))
    }
}
