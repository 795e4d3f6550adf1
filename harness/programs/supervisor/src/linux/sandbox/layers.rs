//! Reads and writes the layers that hold the changes of real files.
//!
//! Programs decide what a layer has, and the real files are in reach here. So no function follows a symbolic link.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use rustix::fs::{FileType, XattrFlags, lgetxattr, lsetxattr};

use crate::containers::below;
use crate::files::{Layer, Listed, Name, Scope};
use crate::linux::trees;

/// See "whiteouts and opaque directories" in the kernel's `overlayfs.rst`.
const OPAQUE: &str = "user.overlay.opaque";

/// Creates a directory and its ancestors in such a tree, with the modes of the real ones. Returns false if a file or a
/// link is in the way.
pub(crate) fn create_directory(root: &Path, directory: &Path) -> io::Result<bool> {
    for real in Vec::from_iter(directory.ancestors()).into_iter().rev() {
        let own = below(root, real);
        match own.symlink_metadata() {
            Ok(status) if status.is_dir() => continue,
            Ok(_) => return Ok(false),
            Err(_) => fs::create_dir(&own)?,
        }

        if let Ok(status) = real.metadata() {
            fs::set_permissions(&own, status.permissions())?;
        }
    }
    Ok(true)
}

impl Layer {
    pub(in crate::linux) fn read(root: &Path) -> io::Result<Layer> {
        let mut layer = Layer::default();
        for name in trees::names_below(root)? {
            let mut data = None;
            match FileType::from_raw_mode(name.mode) {
                FileType::RegularFile => data = Some(trees::read(&name.path, Scope::WHOLE)?),
                FileType::Directory if is_opaque(&name.path) => _ = layer.opaque.insert(name.file),
                _ => {}
            }

            let path = Path::new("/").join(name.path.strip_prefix(root).expect("the name is below the root"));
            layer.entries.push(Listed { name: Name { path, ..name }, data });
        }
        Ok(layer)
    }

    /// Writes the entries that pass a test into an empty directory. The parent of such an entry must pass too.
    pub(in crate::linux) fn write(&self, root: &Path, is_wanted: impl Fn(&Name) -> bool) -> io::Result<()> {
        for Listed { name, data } in self.entries.iter().filter(|listed| is_wanted(&listed.name)) {
            let place = below(root, &name.path);
            trees::recreate(&place, name)?;

            if let Some(data) = data {
                trees::rewrite(&place, data)?;
            }
            if self.opaque.contains(&name.file) {
                lsetxattr(&place, OPAQUE, b"y", XattrFlags::empty())?;
            }
        }
        Ok(())
    }
}

fn is_opaque(directory: &Path) -> bool {
    let mut value = [0];
    lgetxattr(directory, OPAQUE, &mut value).is_ok() && value == *b"y"
}

/// Frees the memory of the files below a directory. Removing them would also remove the mounts on them.
pub(crate) fn truncate_all(directory: &Path) -> io::Result<()> {
    for name in trees::names_below(directory)? {
        if FileType::from_raw_mode(name.mode) == FileType::RegularFile {
            File::create(name.path)?;
        }
    }
    Ok(())
}
