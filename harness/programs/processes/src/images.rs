//! Finds container images, and unpacks each one once into the user's cache. Nothing here needs root, or starts an image.
//!
//! ```text
//!   an archive of the user ────────┐
//!                                  ├─► its layers ──► its tree of files
//!   `docker save`, `podman save` ──┘
//! ```

mod archive;
mod layers;
mod store;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use chrono::DateTime;
use serde::Deserialize;
use serde::de::IgnoredAny;
use shakedown_results::visible;

use crate::cache::cache;
use archive::{Archive, Manifest};
use layers::{Layer, Size, Tree};
use store::{CONFIGURATION, Store};

const ENGINES: [&str; 2] = ["docker", "podman"];
/// The start of 2013, in which Docker appeared, in seconds since 1970.
const FIRST_BUILD: u64 = 1_356_998_400;

#[derive(Clone, Debug)]
pub(crate) struct Image {
    pub name: String,
    /// That of its configuration, which is its id in most engines.
    pub digest: String,
    pub root: PathBuf,
    pub settings: Settings,
    /// `None` if its build has left that out, or has fixed it for the sake of reproducibility.
    pub created: Option<SystemTime>,
    /// See [`Store::hold`].
    _hold: Arc<File>,
}

/// See "Image Configuration" in the image specification of OCI. `Healthcheck` is an addition of Docker.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Settings {
    pub entrypoint: Option<Vec<String>>,
    pub cmd: Option<Vec<String>>,
    pub env: Option<Vec<String>>,
    pub working_dir: Option<String>,
    pub user: Option<String>,
    pub volumes: Option<BTreeMap<PathBuf, IgnoredAny>>,
    pub exposed_ports: Option<BTreeMap<String, IgnoredAny>>,
    pub healthcheck: Option<Healthcheck>,
    pub stop_signal: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Healthcheck {
    pub test: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Configuration {
    os: String,
    architecture: String,
    created: Option<String>,
    config: Option<Settings>,
    rootfs: Layers,
}

#[derive(Deserialize)]
struct Layers {
    /// The digest of each layer without its compression.
    diff_ids: Vec<String>,
}

pub(crate) enum Search {
    Found(Box<Image>),
    /// With a line on each place that was searched.
    Missing(Vec<String>),
}

/// The places in which images are looked for.
pub(crate) struct Sources {
    archives: Vec<Archive>,
    store: Store,
}

impl Sources {
    pub(crate) fn open(archives: &[PathBuf]) -> io::Result<Sources> {
        let store = Store::open(cache()?.join("images"))?;
        let archives = archives.iter().map(|path| Archive::open(path, &store.folder).map_err(at(path)));
        Ok(Sources { archives: archives.collect::<io::Result<_>>()?, store })
    }

    /// Takes the first of these names that an archive has, or else an engine.
    pub(crate) fn find(&self, names: &[String]) -> io::Result<Search> {
        let _lock = self.store.lock()?;
        let mut searched = Vec::new();

        for archive in &self.archives {
            for name in names {
                if let Some(manifest) = archive.find(name) {
                    let digest = self.unpack(name, archive, manifest).map_err(at(&archive.path))?;
                    return self.found(name, digest);
                }
            }
            searched.push(format!("{} has {}", archive.path.display(), archive.names()));
        }

        for engine in ENGINES {
            for (nth, name) in names.iter().enumerate() {
                match ask(Command::new(engine).args(["image", "inspect", "--format", "{{.Id}}", "--", name])) {
                    Ok(id) => return self.found(name, self.take_from(engine, name, &id)?),
                    Err(error) if nth == 0 => searched.push(format!("{engine}: {error}")),
                    Err(_) => {}
                }
            }
        }
        Ok(Search::Missing(searched))
    }

    /// Keeps the cache within its bound. The images that were found, here or by another campaign, stay.
    pub(crate) fn trim(&self) -> io::Result<()> {
        let _lock = self.store.lock()?;
        self.store.trim()
    }

    fn found(&self, name: &str, digest: String) -> io::Result<Search> {
        let folder = self.store.image(&digest)?;
        let configuration: Configuration = serde_json::from_slice(&fs::read(folder.join(CONFIGURATION))?)?;

        Ok(Search::Found(Box::new(Image {
            name: name.to_owned(),
            digest,
            root: folder.join("root"),
            created: configuration.created(),
            settings: configuration.config.unwrap_or_default(),
            _hold: Arc::new(self.store.hold(&folder)?),
        })))
    }

    /// Returns the digest of the image.
    fn take_from(&self, engine: &str, name: &str, id: &str) -> io::Result<String> {
        let known = self.store.id(id)?;
        if let Ok(digest) = fs::read_to_string(&known)
            && self.store.image(&digest).is_ok_and(|image| image.exists())
        {
            return Ok(digest);
        }

        // The next command removes it, should this one be interrupted.
        let folder = self.store.folder.join("saved");
        layers::remove(&folder)?;
        fs::create_dir(&folder)?;
        let digest = self.save(engine, name, id, &folder);
        layers::remove(&folder)?;

        let digest = digest?;
        fs::create_dir_all(known.parent().expect("it is in the cache"))?;
        fs::write(known, &digest)?;
        Ok(digest)
    }

    fn save(&self, engine: &str, name: &str, id: &str, folder: &Path) -> io::Result<String> {
        let file = folder.join("image.tar");
        let saved = ask(Command::new(engine).args(["save", "--output"]).arg(&file).arg(id));
        saved.map_err(|error| io::Error::other(format!("`{engine} save` failed: {error}")))?;

        let archive = Archive::open(&file, folder)?;
        let manifest = archive.manifests.first().ok_or_else(|| io::Error::other(format!("{engine} saved no image")))?;
        self.unpack(name, &archive, manifest)
    }

    /// Unpacks those parts of an image that the cache lacks. Returns its digest.
    fn unpack(&self, name: &str, archive: &Archive, manifest: &Manifest) -> io::Result<String> {
        let text = archive.read(&manifest.config)?;
        let digest = digest_of(&text);

        self.store.fill(&self.store.image(&digest)?, |folder| {
            _ = writeln!(io::stderr(), "note: unpacking {} once, into {}", visible(name), self.store.folder.display());
            self.build_tree(archive, manifest, &serde_json::from_slice(&text)?, folder.join("root"))?;
            fs::write(folder.join(CONFIGURATION), &text)
        })?;
        Ok(digest)
    }

    fn build_tree(
        &self,
        archive: &Archive,
        manifest: &Manifest,
        configuration: &Configuration,
        root: PathBuf,
    ) -> io::Result<()> {
        let Configuration { os, architecture, rootfs, .. } = configuration;
        if os != "linux" || architecture != "amd64" {
            return Err(io::Error::other(format!("it is for {os}/{architecture}, and only linux/amd64 is simulated")));
        }
        if rootfs.diff_ids.len() != manifest.layers.len() {
            return Err(io::Error::other("its manifest and its configuration list different layers"));
        }

        let mut tree = Tree::create(root)?;
        let mut size = Size::default();
        for (member, digest) in manifest.layers.iter().zip(&rootfs.diff_ids) {
            let folder = self.store.layer(digest)?;
            self.store
                .fill(&folder, |empty| Layer::unpack(archive.member(member)?, digest, empty, size))
                .map_err(at(member))?;

            let layer = Layer::open(folder)?;
            size = size.with(layer.size)?;
            tree.apply(&layer).map_err(at(member))?;
        }
        Ok(())
    }
}

impl Configuration {
    fn created(&self) -> Option<SystemTime> {
        let date = DateTime::parse_from_rfc3339(self.created.as_ref()?).ok()?;
        let seconds = u64::try_from(date.timestamp()).ok().filter(|seconds| *seconds >= FIRST_BUILD)?;
        Some(SystemTime::UNIX_EPOCH + Duration::new(seconds, date.timestamp_subsec_nanos()))
    }
}

/// The output of a tool. An error has its last words.
pub(crate) fn ask(command: &mut Command) -> io::Result<String> {
    let output = command.stdin(Stdio::null()).output().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => io::Error::other("it is not installed"),
        _ => error,
    })?;

    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(errors.trim().lines().last().map_or(output.status.to_string(), visible)))
}

fn digest_of(bytes: &[u8]) -> String {
    written_out(hmac_sha256::Hash::hash(bytes))
}

fn written_out(hash: [u8; 32]) -> String {
    format!("sha256:{}", hash.map(|byte| format!("{byte:02x}")).concat())
}

/// Puts a path before the message of an error.
fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", visible(&path.to_string_lossy())))
}

#[cfg(test)]
#[cfg(unix)]
mod tests;
