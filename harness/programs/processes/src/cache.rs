//! The place of all that one command keeps for later ones: built clients, unpacked images, and the user's consent.

use std::path::PathBuf;
use std::{env, io};

/// Shakedown's folder in the user's cache.
pub(crate) fn cache() -> io::Result<PathBuf> {
    let chosen = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|cache| cache.is_absolute());
    let cache = chosen.or_else(|| Some(env::home_dir()?.join(".cache"))).ok_or(io::Error::other("HOME is not set"))?;
    Ok(cache.join("shakedown"))
}
