//! Reads the output of `docker save` and `podman save`, and the layout of OCI: a tar file, compressed or not, or a folder.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use shakedown_readers::decompressed;
use shakedown_results::visible;
use shakedown_supervisor::containers::inside;

use super::at;
use super::layers::{MAX_BYTES, too_large};

const MAX_JSON_BYTES: u64 = 16 << 20;
/// An index lists the index of an image, which lists a manifest for each platform.
const DEEPEST_INDEX: usize = 3;
/// The annotations that may have the name of an image.
const NAMES: [&str; 2] = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];

pub(crate) struct Archive {
    pub path: PathBuf,
    /// `None` for a folder.
    tar: Option<Tar>,
    pub manifests: Vec<Manifest>,
}

struct Tar {
    file: File,
    members: BTreeMap<PathBuf, Extent>,
}

#[derive(Clone, Copy)]
struct Extent {
    start: u64,
    length: u64,
}

/// An entry of Docker's `manifest.json`. The paths are those of members.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Manifest {
    repo_tags: Option<Vec<String>>,
    pub config: PathBuf,
    pub layers: Vec<PathBuf>,
}

/// An index or a manifest of OCI.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Document {
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    platform: Option<Platform>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    architecture: String,
}

impl Descriptor {
    fn blob(&self) -> PathBuf {
        Path::new("blobs").join(self.digest.replace(':', "/"))
    }

    fn may_run_here(&self) -> bool {
        self.platform.as_ref().is_none_or(|platform| platform.os == "linux" && platform.architecture == "amd64")
    }
}

impl Archive {
    /// A compressed file needs room in `scratch` while it is open.
    pub(crate) fn open(path: &Path, scratch: &Path) -> io::Result<Archive> {
        let tar = if path.is_dir() { None } else { Some(Tar::open(path, scratch)?) };
        let mut archive = Archive { path: path.to_owned(), tar, manifests: Vec::new() };

        // In a folder of `podman save --format docker-dir`, that file has another format.
        let of_docker = archive.read(Path::new("manifest.json")).and_then(|text| Ok(serde_json::from_slice(&text)?));
        archive.manifests = match of_docker {
            Ok(manifests) => manifests,
            Err(_) if archive.member(Path::new("index.json")).is_ok() => {
                archive.manifests_of(Path::new("index.json"), &[], 0)?
            }
            Err(error) => {
                let expected = "expected the output of `docker save` or `podman save`, or an OCI layout";
                return Err(io::Error::other(format!("{expected} ({error})")));
            }
        };
        Ok(archive)
    }

    fn manifests_of(&self, document: &Path, names: &[String], depth: usize) -> io::Result<Vec<Manifest>> {
        let Document { manifests, config, layers } = serde_json::from_slice(&self.read(document)?)?;
        if let Some(config) = config {
            let layers = layers.iter().map(Descriptor::blob).collect();
            return Ok(vec![Manifest { repo_tags: Some(names.to_vec()), config: config.blob(), layers }]);
        }
        if depth == DEEPEST_INDEX {
            return Err(io::Error::other("its indexes are nested too deeply"));
        }

        // Only the outermost index lists different images.
        let count = if depth == 0 { usize::MAX } else { 1 };
        let mut all = Vec::new();
        for listed in manifests.iter().filter(|listed| listed.may_run_here()).take(count) {
            let own = NAMES.iter().filter_map(|key| listed.annotations.get(*key));
            let names = Vec::from_iter(names.iter().chain(own).cloned());
            all.extend(self.manifests_of(&listed.blob(), &names, depth + 1)?);
        }
        Ok(all)
    }

    pub(crate) fn find(&self, name: &str) -> Option<&Manifest> {
        let has_name = |manifest: &&Manifest| manifest.names().any(|own| short_name(own) == short_name(name));
        self.manifests.iter().find(has_name)
    }

    /// Those of all its images, for a message.
    pub(crate) fn names(&self) -> String {
        let all = Vec::from_iter(self.manifests.iter().flat_map(Manifest::names).map(|name| visible(name)));
        if all.is_empty() { "no image with a name".to_owned() } else { all.join(", ") }
    }

    /// A tar file has only one position, so read one member at a time.
    pub(crate) fn member(&self, name: &Path) -> io::Result<impl Read + Send + use<>> {
        let Some(Tar { file, members }) = &self.tar else {
            return Ok(File::open(inside(&self.path, name)?).map_err(at(name))?.take(u64::MAX));
        };

        let extent = members.get(&normalized(name)).ok_or_else(|| at(name)(io::ErrorKind::NotFound.into()))?;
        let mut file = file.try_clone()?;
        file.seek(SeekFrom::Start(extent.start))?;
        Ok(file.take(extent.length))
    }

    /// Reads a member that has JSON.
    pub(crate) fn read(&self, name: &Path) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        self.member(name)?.take(MAX_JSON_BYTES).read_to_end(&mut text)?;
        Ok(text)
    }
}

impl Manifest {
    fn names(&self) -> impl Iterator<Item = &String> {
        self.repo_tags.iter().flatten()
    }
}

impl Tar {
    fn open(path: &Path, scratch: &Path) -> io::Result<Tar> {
        let mut file = File::open(path)?;
        if !is_tar(&mut file)? {
            let mut plain = tempfile::tempfile_in(scratch)?;
            if io::copy(&mut decompressed(file)?.take(MAX_BYTES + 1), &mut plain)? > MAX_BYTES {
                return Err(too_large());
            }
            file = plain;
        }
        if !is_tar(&mut file)? {
            return Err(io::Error::other("expected a tar file, which may be compressed with gzip or zstd"));
        }

        let mut members = BTreeMap::new();
        let mut links = Vec::new();
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry = entry?;
            let name = normalized(&entry.path()?);
            match entry.link_name()? {
                // Docker stores a repeated layer as a link to the first one.
                Some(target) => links.push((normalized(&name.with_file_name("").join(target)), name)),
                None => _ = members.insert(name, Extent { start: entry.raw_file_position(), length: entry.size() }),
            }
        }

        for (target, name) in links {
            members.extend(members.get(&target).map(|extent| (name, *extent)));
        }
        Ok(Tar { file, members })
    }
}

/// Leaves the file at its start.
fn is_tar(file: &mut File) -> io::Result<bool> {
    const MAGIC_AT: u64 = 257;

    let mut magic = [0; 5];
    file.seek(SeekFrom::Start(MAGIC_AT))?;
    let has_magic = file.read_exact(&mut magic).is_ok() && magic == *b"ustar";
    file.rewind()?;
    Ok(has_magic)
}

fn normalized(name: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in name.components() {
        match part {
            Component::Normal(part) => plain.push(part),
            Component::ParentDir => _ = plain.pop(),
            _ => {}
        }
    }
    plain
}

/// `redis:latest` for `redis` and for `docker.io/library/redis`. Podman puts `localhost` before the images that it builds.
/// An archive does not keep the digest that an image has in a registry, so a tag takes precedence.
fn short_name(name: &str) -> String {
    let (mut name, digest) = name.split_once('@').unwrap_or((name, ""));
    for prefix in ["localhost/", "docker.io/", "library/"] {
        name = name.strip_prefix(prefix).unwrap_or(name);
    }

    let has_tag = name.rsplit('/').next().is_some_and(|last| last.contains(':'));
    match digest {
        _ if has_tag => name.to_owned(),
        "" => format!("{name}:latest"),
        _ => format!("{name}@{digest}"),
    }
}
