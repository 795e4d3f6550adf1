//! Reads and rewrites trees of files while no program runs.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use rustix::fs::{CWD, FileType, Mode, SeekFrom, mknodat, seek};

use crate::DIRECTORY;
use crate::files::{Data, Extent, Listed, Name};

/// The longest extent.
const PIECE: usize = 64 << 10;

pub(crate) fn write_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    fs::write(path, bytes)
}

pub(crate) fn write_script(path: &Path, text: &str) -> io::Result<()> {
    write_file(path, text.as_bytes())?;
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o755))
}

pub(crate) fn empty_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;

    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// The name at a path, and all names below it, in order.
pub(crate) fn names(path: &Path) -> io::Result<Vec<Name>> {
    let Ok(status) = fs::symlink_metadata(path) else { return Ok(Vec::new()) };
    let target = if status.is_symlink() { Some(fs::read_link(path)?.into()) } else { None };

    let mut all = vec![Name { path: path.to_owned(), file: status.ino(), mode: status.mode(), target }];
    if status.is_dir() {
        all.extend(names_below(path)?);
    }
    Ok(all)
}

pub(crate) fn names_below(directory: &Path) -> io::Result<Vec<Name>> {
    let mut paths: Vec<_> = fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
    paths.sort();

    let mut all = Vec::new();
    for path in paths {
        all.extend(names(&path)?);
    }
    Ok(all)
}

/// Reads a range of a file, without its holes and long runs of zeros.
pub(crate) fn read(path: &Path, range: Range<usize>) -> io::Result<Data> {
    static ZEROS: [u8; PIECE] = [0; _];

    let file = File::open(path)?;
    let mut data = Data { length: file.metadata()?.len() as usize, ..Data::default() };
    let end = range.end.min(data.length);

    let mut next = range.start;
    while let Ok(at) = seek(&file, SeekFrom::Data(next as u64)).map(|at| at as usize)
        && at < end
    {
        next = end.min(at + PIECE);
        let mut bytes = vec![0; next - at];
        file.read_exact_at(&mut bytes, at as u64)?;

        if !ZEROS.starts_with(&bytes) {
            data.extents.push(Extent { at, bytes });
        }
    }
    Ok(data)
}

/// Moves all files aside under their numbers, and builds the tree from them.
pub(crate) fn restore(directory: &Path, tree: &[Listed]) -> io::Result<()> {
    let aside = Path::new(DIRECTORY).join(".aside");
    fs::create_dir(&aside)?;

    for name in names_below(directory)?.iter().rev() {
        let place = aside.join(name.file.to_string());
        match place.symlink_metadata() {
            Ok(_) => fs::remove_file(&name.path)?,
            Err(_) => fs::rename(&name.path, place)?,
        }
    }

    for Listed { name, data } in tree {
        let place = aside.join(name.file.to_string());
        if place.symlink_metadata().is_err() {
            recreate(&place, name)?;
        }

        match (FileType::from_raw_mode(name.mode), data) {
            (FileType::Directory, _) => fs::rename(place, &name.path)?,
            (FileType::RegularFile, Some(data)) => {
                rewrite(&place, data)?;
                fs::hard_link(place, &name.path)?;
            }
            _ => fs::hard_link(place, &name.path)?,
        }
    }
    fs::remove_dir_all(aside)
}

pub(crate) fn recreate(place: &Path, name: &Name) -> io::Result<()> {
    match FileType::from_raw_mode(name.mode) {
        FileType::Symlink => return symlink(name.target.as_ref().ok_or(ErrorKind::InvalidInput)?, place),
        FileType::Directory => fs::create_dir(place)?,
        other => mknodat(CWD, place, other, Mode::empty(), 0)?,
    }
    fs::set_permissions(place, Permissions::from_mode(name.mode))
}

pub(crate) fn rewrite(path: &Path, data: &Data) -> io::Result<()> {
    let file = File::create(path)?;
    file.set_len(data.length as u64)?;
    data.extents.iter().try_for_each(|extent| file.write_all_at(&extent.bytes, extent.at as u64))
}
