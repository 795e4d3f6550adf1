//! Finds the date from which the certificates of a system are valid. Simulated runs begin at a fixed date, so that seeds
//! repeat on any day. Only a newer certificate moves it, and the date then depends on that file alone.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::NaiveDateTime;
use walkdir::{DirEntry, WalkDir};

use super::recipe::Recipe;

const ENDINGS: [&str; 6] = ["pem", "crt", "cer", "cert", "der", "jks"];
const LARGEST_FILE: u64 = 1 << 20;
/// The levels of folders that are searched below the project.
const DEPTH: usize = 2;

/// The latest beginning among the certificates that are valid by now: those in the project, and those that the recipes
/// name. A campaign looks only once, before any setup has run.
pub(crate) fn valid_from(project: &Path, recipes: &[Recipe]) -> Duration {
    static KNOWN: Mutex<BTreeMap<PathBuf, Duration>> = Mutex::new(BTreeMap::new());

    let search = || {
        let mut files = Vec::new();
        // An included system has the root as its project.
        if project.parent().is_some() {
            files.extend(candidates(project, DEPTH + 1));
        }
        files.extend(recipes.iter().flat_map(named_paths).flat_map(|path| candidates(&path, 1)));

        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let contents = files.iter().filter_map(|file| fs::read(file).ok());
        contents.flat_map(|content| beginnings(&content)).filter(|date| *date <= now).max().unwrap_or_default()
    };
    *KNOWN.lock().unwrap_or_else(PoisonError::into_inner).entry(project.to_owned()).or_insert_with(search)
}

/// The absolute paths in the commands, variables and files of a node. Anyone may put a file into a temporary folder.
fn named_paths(recipe: &Recipe) -> Vec<PathBuf> {
    let programs = recipe.servers.iter().chain(&recipe.setup).chain(&recipe.client);
    let texts =
        programs.flat_map(|program| program.words.iter().chain(program.env.values())).chain(recipe.files.values());

    let words = texts.flat_map(|text| text.split(|c: char| c.is_whitespace() || "=:,;'\"".contains(c)));
    let temporary = ["/tmp".into(), "/var/tmp".into(), std::env::temp_dir()];
    words.map(PathBuf::from).filter(|path| path.is_absolute() && !temporary.contains(path)).collect()
}

fn candidates(root: &Path, depth: usize) -> Vec<PathBuf> {
    let entries = WalkDir::new(root).follow_links(true).max_depth(depth).into_iter();
    let visible = entries.filter_entry(|entry| entry.depth() == 0 || !entry.is_hidden());
    visible.flatten().map(DirEntry::into_path).filter(|path| may_be_certificate(path)).collect()
}

fn may_be_certificate(path: &Path) -> bool {
    let has_ending = path.extension().is_some_and(|ending| ENDINGS.iter().any(|known| ending == *known));
    has_ending && path.metadata().is_ok_and(|status| status.is_file() && status.len() <= LARGEST_FILE)
}

/// The `notBefore` of each certificate in a file of PEM or DER.
fn beginnings(content: &[u8]) -> Vec<Duration> {
    let text = String::from_utf8_lossy(content);
    let blocks = text.split("CERTIFICATE-----").filter_map(|block| Some(block.split_once("-----END")?.0));
    let decoded = blocks.filter_map(|block| STANDARD.decode(block.replace(char::is_whitespace, "")).ok());

    decoded.chain([content.to_vec()]).flat_map(|der| Vec::from_iter(der.windows(17).filter_map(not_before))).collect()
}

/// A validity is a sequence of two times, the first a UTCTime until 2049 (RFC 5280, section 4.1.2.5).
fn not_before(bytes: &[u8]) -> Option<Duration> {
    let [0x30, 30 | 32, 0x17, 13, time @ ..] = bytes else { return None };
    let time = NaiveDateTime::parse_from_str(&format!("20{}", str::from_utf8(time).ok()?), "%Y%m%d%H%M%SZ").ok()?;
    u64::try_from(time.and_utc().timestamp()).ok().map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use rand::RngExt;
    use shakedown_simulator::simulation::chance::Seed;

    use super::*;

    const VALIDITY: &[u8] = b"\x30\x1e\x17\x0d270103120000Z\x17\x0d270202120000Z";

    fn pem() -> Vec<u8> {
        format!("-----BEGIN CERTIFICATE-----\r\n{}\r\n-----END CERTIFICATE-----\r\n", STANDARD.encode(VALIDITY)).into()
    }

    #[test]
    fn the_beginning_is_read_from_pem_and_der() {
        let noon = Duration::from_secs(1_798_977_600);
        assert_eq!(beginnings(VALIDITY), [noon]);
        assert_eq!(beginnings(&pem().repeat(2)), [noon, noon]);
    }

    #[test]
    fn a_damaged_file_has_at_most_its_one_certificate() {
        let chance = &mut Seed(1).stream("damage");
        for mut damaged in [pem(), VALIDITY.to_vec()].iter().cycle().take(2_000).cloned() {
            let at = chance.random_range(0..damaged.len());
            damaged[at] = chance.random();
            assert!(beginnings(&damaged).len() <= 1);
        }
    }
}
