//! The choices that all real servers offer, and the template that results from them.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::template::Template;

#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub name: String,
    pub program: Option<PathBuf>,
    pub watchdog: Duration,
    /// The server's own settings, by name.
    pub values: Vec<(String, String)>,
}

impl Settings {
    pub(crate) fn new(name: String) -> Settings {
        Settings { name, program: None, watchdog: Duration::from_secs(20), values: Vec::new() }
    }

    /// All settings for a command line, on which later ones win. It is an error to choose one that is `fixed`.
    pub(crate) fn with<'a>(
        &'a self,
        defaults: &[(&'a str, &'a str)],
        fixed: &[(&'a str, &'a str)],
    ) -> io::Result<Vec<(&'a str, &'a str)>> {
        let chosen = self.values.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let plain = |name: &str| name.to_ascii_lowercase().replace('-', "_");
        for (name, _) in chosen.clone() {
            if name.is_empty() || name.contains(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)) {
                return Err(io::Error::other(format!("{name:?} is not the name of a setting")));
            }
            if fixed.iter().any(|(fixed, _)| plain(fixed) == plain(name)) {
                return Err(io::Error::other(format!("the setting `{name}` can't be changed in a simulation")));
            }
        }
        Ok(defaults.iter().copied().chain(chosen).chain(fixed.iter().copied()).collect())
    }
}

/// A template that is built at its first use. A clone builds its own, because its settings may change.
#[derive(Default)]
pub(crate) struct LazyTemplate(OnceLock<Result<Arc<Template>, String>>);

impl LazyTemplate {
    pub(crate) fn get(&self, build: impl FnOnce() -> io::Result<Template>) -> Result<Arc<Template>, String> {
        let build = || build().map(Arc::new).map_err(|error| error.to_string());
        shakedown_machine::unsimulated(|| self.0.get_or_init(build).clone())
    }
}

impl Clone for LazyTemplate {
    fn clone(&self) -> LazyTemplate {
        LazyTemplate::default()
    }
}

impl std::fmt::Debug for LazyTemplate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LazyTemplate").finish_non_exhaustive()
    }
}
