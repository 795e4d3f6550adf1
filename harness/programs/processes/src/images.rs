//! Finds container images, and unpacks each one once into the user's cache. Nothing here needs root, or starts an image.
//!
//! ```text
//!   an archive of the user ────────┐                  CACHE/images/DIGEST/config.json
//!                                  ├─► its layers ──►
//!   `docker save`, `podman save` ──┘                  CACHE/images/DIGEST/root/
//! ```

mod archive;
mod layers;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;
use serde::de::IgnoredAny;
use shakedown_results::visible;

use crate::cache::cache;
use archive::{Archive, Manifest};

const ENGINES: [&str; 2] = ["docker", "podman"];

#[derive(Clone, Debug)]
pub struct Image {
    pub name: String,
    /// Its id, as `docker images --no-trunc` shows it.
    pub digest: String,
    pub root: PathBuf,
    pub settings: Settings,
}

/// See "Image Configuration" in the image specification of OCI. `Healthcheck` is an addition of Docker.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Settings {
    pub entrypoint: Option<Vec<String>>,
    pub cmd: Option<Vec<String>>,
    pub env: Option<Vec<String>>,
    pub working_dir: Option<String>,
    pub user: Option<String>,
    pub volumes: Option<BTreeMap<PathBuf, IgnoredAny>>,
    pub exposed_ports: Option<BTreeMap<String, IgnoredAny>>,
    pub healthcheck: Option<Healthcheck>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Healthcheck {
    pub test: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Configuration {
    os: String,
    architecture: String,
    config: Option<Settings>,
    rootfs: Layers,
}

#[derive(Deserialize)]
struct Layers {
    /// The digest of each layer without its compression.
    diff_ids: Vec<String>,
}

pub enum Search {
    Found(Box<Image>),
    /// With a line on each place that was searched.
    Missing(Vec<String>),
}

/// The places in which images are looked for.
pub struct Sources {
    archives: Vec<Archive>,
    cache: PathBuf,
}

impl Sources {
    pub fn open(archives: &[PathBuf]) -> io::Result<Sources> {
        let cache = cache()?.join("images");
        let mut builder = fs::DirBuilder::new();
        // Images may have secrets.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&cache).map_err(at(&cache))?;

        let archives = archives.iter().map(|path| Archive::open(path, &cache).map_err(at(path)));
        Ok(Sources { archives: archives.collect::<io::Result<_>>()?, cache })
    }

    /// Takes the first of these names that an archive has, or else an engine.
    pub fn find(&self, names: &[String]) -> io::Result<Search> {
        let mut searched = Vec::new();

        for archive in &self.archives {
            for name in names {
                if let Some(manifest) = archive.find(name) {
                    let digest = digest_of(&archive.read(&manifest.config)?);
                    let image = self.cached(name, digest, |folder| unpack(archive, manifest, folder));
                    return image.map_err(at(&archive.path));
                }
            }
            searched.push(format!("{} has {}", archive.path.display(), archive.names()));
        }

        for engine in ENGINES {
            for (nth, name) in names.iter().enumerate() {
                match ask(Command::new(engine).args(["image", "inspect", "--format", "{{.Id}}", "--", name])) {
                    Ok(id) => return self.cached(name, id.clone(), |folder| save(engine, &id, folder)),
                    Err(error) if nth == 0 => searched.push(format!("{engine}: {error}")),
                    Err(_) => {}
                }
            }
        }
        Ok(Search::Missing(searched))
    }

    /// Calls `fill` with an empty folder, unless the cache has the image.
    fn cached(&self, name: &str, digest: String, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<Search> {
        let digits = digest.trim_start_matches("sha256:");
        if digits.len() != 64 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return Err(io::Error::other(format!("expected a SHA-256 as the id of the image, but got {digest:?}")));
        }

        let folder = self.cache.join(digits);
        if !folder.exists() {
            // Another campaign may be unpacking the same image.
            let lock = File::create(self.cache.join("lock"))?;
            lock.lock()?;
            if !folder.exists() {
                _ = writeln!(io::stderr(), "note: unpacking {} once, into {}", visible(name), self.cache.display());
                self.fill_whole(&folder, fill)?;
            }
        }

        let configuration: Configuration = serde_json::from_slice(&fs::read(folder.join("config.json"))?)?;
        Ok(Search::Found(Box::new(Image {
            name: name.to_owned(),
            digest: format!("sha256:{digits}"),
            root: folder.join("root"),
            settings: configuration.config.unwrap_or_default(),
        })))
    }

    /// The folder appears only once it is complete.
    fn fill_whole(&self, folder: &Path, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        let partial = self.cache.join("partial");
        _ = fs::remove_dir_all(&partial);
        fs::create_dir(&partial)?;

        let filled = fill(&partial).and_then(|()| fs::rename(&partial, folder));
        filled.inspect_err(|_| _ = fs::remove_dir_all(&partial))
    }
}

fn save(engine: &str, id: &str, folder: &Path) -> io::Result<()> {
    let file = folder.join("saved.tar");
    let saved = ask(Command::new(engine).args(["save", "--output"]).arg(&file).arg(id));
    saved.map_err(|error| io::Error::other(format!("`{engine} save` failed: {error}")))?;

    let archive = Archive::open(&file, folder)?;
    let manifest = archive.manifests.first().ok_or_else(|| io::Error::other(format!("{engine} saved no image")))?;
    unpack(&archive, manifest, folder)?;
    fs::remove_file(file)
}

fn unpack(archive: &Archive, manifest: &Manifest, folder: &Path) -> io::Result<()> {
    let text = archive.read(&manifest.config)?;
    let Configuration { os, architecture, rootfs, .. } = serde_json::from_slice(&text)?;
    if os != "linux" || architecture != "amd64" {
        return Err(io::Error::other(format!("it is for {os}/{architecture}, and only linux/amd64 is simulated")));
    }
    if rootfs.diff_ids.len() != manifest.layers.len() {
        return Err(io::Error::other("its manifest and its configuration list different layers"));
    }

    let mut tree = layers::Tree::create(folder.join("root"))?;
    for (layer, digest) in manifest.layers.iter().zip(&rootfs.diff_ids) {
        tree.apply(archive.member(layer)?, digest).map_err(at(layer))?;
    }
    fs::write(folder.join("config.json"), text)
}

/// The output of a tool. An error has its last words.
pub fn ask(command: &mut Command) -> io::Result<String> {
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
