//! The one-time faults of a disk, which damage what it has stored.

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::State;

impl State {
    /// Each durable byte is equally likely to be hit, whatever its file.
    pub(super) fn flip_durable_bit(&mut self, fault: u32, chance: &mut Xoshiro256PlusPlus) {
        let in_files: usize = self.files.values().map(|file| file.durable).sum();
        let in_inodes: usize = self.file_system.files().map(|inode| inode.content().durable_length()).sum();
        let total = in_files + in_inodes;
        if total == 0 {
            return;
        }

        let mut at = chance.random_range(0..total);
        let bit = chance.random_range(0..8);
        self.effects.push((fault, "bits flipped", 1));

        for file in self.files.values_mut() {
            if at < file.durable {
                file.content[at] ^= 1 << bit;
                return;
            }
            at -= file.durable;
        }
        for inode in self.file_system.files() {
            let mut content = inode.content();
            if at < content.durable_length() {
                content.flip(at, bit);
                return;
            }
            at -= content.durable_length();
        }
    }

    pub(super) fn lose_last_file(&mut self, fault: u32) {
        let is_empty = if let Some((name, _)) = self.files.pop_last() {
            self.names.remove(&name);
            self.removed.remove(&name);
            self.files.is_empty() || self.names.is_empty()
        } else if self.file_system.lose_last() {
            self.file_system.files().next().is_none()
        } else {
            return;
        };

        // A disk that is empty, now or after a power loss, counts as replaced. An operator would notice that.
        self.is_replacement |= is_empty;
        self.effects.push((fault, "files lost", 1));
    }
}
