use std::os::unix::fs::{MetadataExt, PermissionsExt};

use rand::RngExt;
use serde_json::json;
use shakedown_simulator::simulation::chance::Seed;
use tar::{Builder, EntryType, Header};
use tempfile::TempDir;
use walkdir::WalkDir;

use super::*;

/// Each entry is `NAME/`, `NAME -> TARGET`, `NAME = TARGET` for a hard link, or the name of a file that contains it.
fn layer(entries: &[&str]) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for entry in entries {
        let (kind, name, target) = match (entry.split_once(" -> "), entry.split_once(" = ")) {
            (Some((name, target)), _) => (EntryType::Symlink, name, target),
            (_, Some((name, target))) => (EntryType::Link, name, target),
            _ if entry.ends_with('/') => (EntryType::Directory, *entry, ""),
            _ => (EntryType::Regular, *entry, ""),
        };
        let content = if kind.is_file() { name } else { "" };

        // The setters refuse `..`.
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
        header.set_entry_type(kind);
        header.set_mode(0o4000);
        header.set_mtime(1_000);
        header.set_size(content.len() as u64);
        header.set_cksum();
        builder.append(&header, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

fn configuration(layers: &[Vec<u8>], architecture: &str) -> Vec<u8> {
    let digests = Vec::from_iter(layers.iter().map(|layer| digest_of(layer)));
    let rootfs = json!({"diff_ids": digests});
    json!({"os": "linux", "architecture": architecture, "config": {"Cmd": ["serve"]}, "rootfs": rootfs})
        .to_string()
        .into()
}

fn tar_of(members: Vec<(String, Vec<u8>)>) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = Header::new_ustar();
        header.set_size(content.len() as u64);
        builder.append_data(&mut header, name, &content[..]).unwrap();
    }
    builder.into_inner().unwrap()
}

/// As `docker save` writes it.
fn saved(layers: &[Vec<u8>], configuration: Vec<u8>) -> Vec<u8> {
    let names = Vec::from_iter((0..layers.len()).map(|nth| format!("{nth}/layer.tar")));
    let manifest = json!([{"Config": "c.json", "RepoTags": ["docker.io/library/app:latest"], "Layers": names}]);

    let mut members = Vec::from_iter(names.into_iter().zip(layers.to_vec()));
    members.extend([("c.json".to_owned(), configuration), ("manifest.json".to_owned(), manifest.to_string().into())]);
    tar_of(members)
}

struct Folder(TempDir);

impl Folder {
    fn new() -> Folder {
        let folder = TempDir::new().unwrap();
        fs::create_dir(folder.path().join("cache")).unwrap();
        Folder(folder)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn store(&self) -> Store {
        Store::open(self.path("cache")).unwrap()
    }

    fn open(&self, archive: &[u8]) -> io::Result<Image> {
        fs::write(self.path("images.tar"), archive)?;
        let archive = Archive::open(&self.path("images.tar"), &self.path("cache"))?;
        archive.find("app").ok_or(io::ErrorKind::NotFound)?;

        match (Sources { archives: vec![archive], store: self.store() }).find(&["app".to_owned()])? {
            Search::Found(image) => Ok(*image),
            Search::Missing(_) => unreachable!("the archive has it"),
        }
    }

    fn unpack(&self, layers: &[&[&str]]) -> io::Result<Image> {
        let layers = Vec::from_iter(layers.iter().map(|entries| layer(entries)));
        self.open(&saved(&layers, configuration(&layers, "amd64")))
    }
}

/// All paths below a folder that are no directories.
fn files(root: &Path) -> Vec<String> {
    let entries = WalkDir::new(root).min_depth(1).into_iter().map(Result::unwrap);
    let files = entries.filter(|entry| !entry.file_type().is_dir());
    let mut all = Vec::from_iter(files.map(|file| file.relative_path().display().to_string()));
    all.sort();
    all
}

#[test]
fn a_whiteout_hides_only_the_files_of_earlier_layers() {
    let folder = Folder::new();
    let lower = ["a/gone", "a/kept", "b/sub/old", "b/old", "c/deep/old", "d/old", "e"];
    let upper = ["a/.wh.gone", "b/sub/new", "b/.wh..wh..opq", "b/new", ".wh.c", "d", "e/", "e/new", "f", ".wh.f"];

    let image = folder.unpack(&[&lower, &upper]).unwrap();
    assert_eq!(files(&image.root), ["a/kept", "b/new", "b/sub/new", "d", "e/new", "f"]);
}

#[test]
fn a_file_keeps_its_time_and_its_other_names_and_gets_the_rights_of_root() {
    let folder = Folder::new();
    let image = folder.unpack(&[&["one", "two = one"], &["one"]]).unwrap();

    let status = image.root.join("two").metadata().unwrap();
    assert_eq!(status.permissions().mode() & 0o7777, 0o600);
    assert_eq!(status.modified().unwrap().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs(), 1_000);
    assert_eq!(fs::read_to_string(image.root.join("two")).unwrap(), "one");
}

#[test]
fn no_entry_reaches_beyond_the_root() {
    let folder = Folder::new();
    fs::write(folder.path("mine"), "the user's").unwrap();
    let outside = format!("out -> {}", folder.0.path().display());

    let links = [&outside, "up -> ../../..", "file -> ../../../mine"];
    let writes =
        ["out/mine", "up/.wh.mine", "out/.wh..wh..opq", "../../../escaped", "/absolute", "file", ".wh..", ".wh..."];
    let image = folder.unpack(&[&links, &writes]).unwrap();
    assert!(image.root.join("escaped").is_file() && image.root.join("absolute").is_file());
    assert!(folder.unpack(&[&[&outside, "stolen = out/mine"]]).is_err());

    let mut left = files(folder.0.path());
    left.retain(|file| !file.starts_with("cache/"));
    assert_eq!(left, ["images.tar", "mine"]);
    assert_eq!(fs::read_to_string(folder.path("mine")).unwrap(), "the user's");
}

#[test]
fn an_image_that_cannot_run_is_refused_and_leaves_nothing() {
    let layers = [layer(&["file"])];
    let mut huge = Header::new_gnu();
    huge.set_size(layers::MAX_BYTES + 1);
    huge.set_cksum();
    let huge = [huge.as_bytes().to_vec()];

    for (archive, message) in [
        (saved(&[layer(&["other"])], configuration(&layers, "amd64")), "the layer is damaged"),
        (saved(&layers, configuration(&layers, "arm64")), "it is for linux/arm64"),
        (saved(&huge, configuration(&huge, "amd64")), "at most 20 GiB"),
        (layer(&["bin/sh"]), "expected the output of `docker save`"),
        (b"FROM scratch".to_vec(), "expected a tar file"),
    ] {
        let folder = Folder::new();
        let error = folder.open(&archive).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
        assert!(files(&folder.path("cache")).iter().all(|file| file == "lock"));
    }
}

#[test]
fn an_oci_archive_gives_the_image_for_this_platform() {
    let mut members = Vec::new();
    let mut blob = |content: Vec<u8>| {
        let digest = digest_of(&content);
        members.push((format!("blobs/{}", digest.replace(':', "/")), content));
        digest
    };

    let mut platforms = Vec::new();
    for architecture in ["arm64", "amd64"] {
        let layers = [layer(&[architecture])];
        let config = blob(configuration(&layers, architecture));
        let manifest = json!({"config": {"digest": config}, "layers": [{"digest": blob(layers[0].clone())}]});
        let platform = json!({"os": "linux", "architecture": architecture});
        platforms.push(json!({"digest": blob(manifest.to_string().into()), "platform": platform}));
    }
    let digest = blob(json!({"manifests": platforms}).to_string().into());
    let index =
        json!({"manifests": [{"digest": digest, "annotations": {"io.containerd.image.name": "localhost/app"}}]});
    members.push(("index.json".to_owned(), index.to_string().into()));

    let folder = Folder::new();
    let image = folder.open(&tar_of(members)).unwrap();
    assert_eq!(files(&image.root), ["amd64"]);
    assert_eq!(image.settings.cmd.unwrap(), ["serve"]);
}

#[test]
fn a_damaged_archive_is_refused_or_gives_the_same_files() {
    let layers = [layer(&["a/", "a/file", "link -> a"]), layer(&["link/.wh.file", "new"])];
    let intact = saved(&layers, configuration(&layers, "amd64"));
    let used = Vec::from_iter((0..intact.len()).filter(|at| intact[*at] != 0));

    let chance = &mut Seed(1).stream("damage");
    for _ in 0..200 {
        let mut damaged = intact.clone();
        damaged[used[chance.random_range(0..used.len())]] = chance.random();

        let folder = Folder::new();
        if let Ok(image) = folder.open(&damaged) {
            assert_eq!(files(&image.root), ["link", "new"]);
        }
    }
}

#[test]
fn images_share_the_files_of_their_layers() {
    let folder = Folder::new();
    let one = folder.unpack(&[&["base"], &["one"]]).unwrap();
    let other = folder.unpack(&[&["base"], &["other"]]).unwrap();

    let inode = |image: &Image| image.root.join("base").metadata().unwrap().ino();
    assert_eq!(inode(&one), inode(&other));
    assert_eq!(files(&other.root), ["base", "other"]);
}

#[test]
fn a_full_cache_loses_the_oldest_image_that_is_not_in_use() {
    let folder = Folder::new();
    let in_use = folder.unpack(&[&["base"], &["in-use"]]).unwrap();
    let [old, new] = ["old-01", "new-01"].map(|name| folder.unpack(&[&["base"], &[name]]).unwrap().root);

    let max_bytes = ("base".len() + "in-use".len() + "new-01".len()) as u64;
    Store { max_bytes, ..folder.store() }.trim().unwrap();

    assert_eq!([&in_use.root, &old, &new].map(|root| root.exists()), [true, false, true]);
    assert_eq!(fs::read_dir(folder.path("cache/layers")).unwrap().count(), 3);
}
