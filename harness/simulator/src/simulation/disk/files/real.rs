//! The real files that a run can see. They lie below the simulated disk, which gets a copy of each before it changes.

use std::ffi::OsString;
use std::fs::Metadata;
use std::io;
use std::path::{Path, PathBuf};

use shakedown_machine::unsimulated;

/// Describes the real file at an absolute path, unless the run must not see it.
pub(crate) fn metadata(path: &Path) -> Option<Metadata> {
    unsimulated(|| {
        // The standard library reads the program's own file to describe a panic.
        let is_program = || std::env::current_exe().is_ok_and(|program| program == path);
        let is_hidden = is_temporary(path, &std::env::temp_dir(), &std::env::current_dir().ok()?) && !is_program();
        if is_hidden { None } else { std::fs::metadata(path).ok() }
    })
}

pub(crate) fn read(path: &Path) -> io::Result<Vec<u8>> {
    unsimulated(|| std::fs::read(path))
}

/// The paths in a real directory.
pub(crate) fn list(path: &Path) -> Vec<PathBuf> {
    let entries = || unsimulated(|| Some(std::fs::read_dir(path).ok()?.flatten().map(|entry| entry.path()).collect()));
    metadata(path).and_then(|_| entries()).unwrap_or_default()
}

/// True for the files through which the kernel describes itself. They are read as they are, and have no copies.
pub(crate) fn is_of_kernel(path: &Path) -> bool {
    path.starts_with("/proc") || path.starts_with("/sys")
}

/// True for the devices to which a run may write.
pub(crate) fn is_output(path: &Path) -> bool {
    ["/dev/null", "/dev/stderr", "/dev/stdout"].iter().any(|device| path == Path::new(device))
}

/// True for a path in the temporary directory, where a service may have left files outside the simulation. If the
/// project itself is in that directory, the project's files do not count as temporary.
fn is_temporary(path: &Path, temporary: &Path, here: &Path) -> bool {
    let top = |path: &Path| path.strip_prefix(temporary).ok().map(|inside| inside.iter().next().map(OsString::from));
    top(path).is_some_and(|of_path| of_path.is_none() || Some(of_path) != top(here))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_a_project_in_the_temporary_directory_are_not_temporary() {
        let is_temporary = |path: &str, here: &str| is_temporary(Path::new(path), Path::new("/tmp"), Path::new(here));
        for (path, here) in
            [("/tmp/log", "/home/shop"), ("/tmp/log", "/tmp/shop"), ("/tmp", "/tmp"), ("/tmp/log", "/tmp")]
        {
            assert!(is_temporary(path, here), "{path} from {here}");
        }
        for (path, here) in [("/home/shop/config", "/home/shop"), ("/tmp/shop/config", "/tmp/shop/server")] {
            assert!(!is_temporary(path, here), "{path} from {here}");
        }
    }
}
