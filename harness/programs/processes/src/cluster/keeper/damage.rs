//! Flips bits in a file of a stopped node, or cuts off its end.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rand::RngExt;
use rand::seq::IndexedRandom;
use shakedown_simulator::simulation::chance::Seed;
use walkdir::WalkDir;

use super::protocol::Damage;

/// Returns a description of what was changed.
pub(crate) fn apply(directory: &Path, Damage { bits, seed, since }: Damage) -> io::Result<String> {
    let chance = &mut Seed(seed).stream("damage");
    let files = written_files(directory, since)?;

    let chosen = files.choose_weighted(chance, |(_, length)| *length);
    let (path, length) = chosen.map_err(|_| io::Error::other("the server has written no file in its directory"))?;
    let name = path.strip_prefix(directory).unwrap_or(path).display();
    let file = File::options().read(true).write(true).open(path)?;

    let Some(bits) = bits else {
        let kept = chance.random_range(length / 2..*length);
        file.set_len(kept)?;
        return Ok(format!("cut {name} to {kept} of its {length} used bytes"));
    };

    let mut flipped = Vec::new();
    for _ in 0..bits {
        let offset = chance.random_range(0..*length);
        let bit = chance.random_range(0..8);
        let mut byte = [0];
        file.read_exact_at(&mut byte, offset)?;
        file.write_all_at(&[byte[0] ^ 1 << bit], offset)?;
        flipped.push(format!("bit {bit} of byte {offset}"));
    }
    Ok(format!("flipped in {name}: {}", flipped.join(", ")))
}

/// The files with their used lengths, in a fixed order. Links of either kind are left out, since they may lead to the
/// user's files.
fn written_files(directory: &Path, since: SystemTime) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut files = Vec::new();
    for entry in WalkDir::new(directory).sort_by_file_name() {
        // The message of walkdir would name the temporary directory, which differs from run to run.
        let path = entry.map_err(|error| error.into_io_error().expect("only followed links can loop"))?.into_path();
        let metadata = path.symlink_metadata()?;
        if metadata.is_file() && metadata.nlink() == 1 && metadata.modified()? > since {
            let length = used_length(&File::open(&path)?, metadata.len())?;
            files.push((path, length));
        }
    }
    Ok(files)
}

/// The length without the zeros at the end. Logs are often allocated in advance.
fn used_length(file: &File, mut length: u64) -> io::Result<u64> {
    static ZEROS: [u8; 1 << 16] = [0; 1 << 16];

    let mut buffer = ZEROS.to_vec();
    while length > 0 {
        let block = &mut buffer[..length.min(ZEROS.len() as u64) as usize];
        length -= block.len() as u64;
        file.read_exact_at(block, length)?;
        if !ZEROS.starts_with(block) {
            return Ok(length + block.iter().rposition(|byte| *byte != 0).unwrap_or(0) as u64 + 1);
        }
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use shakedown_simulator::stand_ins::installed::Scratch;

    use super::*;

    #[test]
    fn only_the_used_part_of_an_own_file_is_damaged() {
        let scratch = Scratch::new(None).unwrap();
        let [data, outside, log] = ["data", "outside", "data/log"].map(|name| scratch.path().join(name));
        fs::create_dir(&data).unwrap();
        fs::write(&outside, [1; 10_000]).unwrap();
        fs::hard_link(&outside, data.join("hard")).unwrap();
        std::os::unix::fs::symlink(&outside, data.join("soft")).unwrap();

        for seed in 0..10 {
            fs::write(&log, [vec![255; 8], vec![0; 100_000]].concat()).unwrap();
            let damage = |bits| apply(&data, Damage { bits, seed, since: SystemTime::UNIX_EPOCH }).unwrap();

            damage(Some(1));
            assert_eq!(fs::read(&log).unwrap().iter().map(|byte| byte.count_ones()).sum::<u32>(), 63);
            damage(None);
            assert!((4..8).contains(&fs::read(&log).unwrap().len()));
        }
    }
}
