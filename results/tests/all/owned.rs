//! Only unchanged files of Shakedown are replaced or deleted.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::fs;
use std::io::Write;
use std::path::Path;

use shakedown_results::store::directory::{copy, prepare, write_beside, write_file};
use shakedown_results::store::owned::{Folder, GrowingFile, LIST, Origin, write_named};

fn names(folder: &Path) -> Vec<String> {
    let mut names: Vec<_> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort_unstable();
    names
}

#[test]
fn a_file_is_replaced_until_somebody_changes_it() {
    let root = tempfile::tempdir().unwrap();
    write_file(root.path(), "page.html", "first").unwrap();
    let page = write_file(root.path(), "page.html", "second").unwrap();
    fs::write(&page, "edited").unwrap();
    let error = write_file(root.path(), "page.html", "third").unwrap_err().to_string();
    assert!(error.contains("page.html: not replaced, because it was changed"), "{error}");
    assert!(Folder::lock(root.path()).unwrap().remove("page.html").is_err());
    for text in ["third", "fourth"] {
        assert_eq!(write_beside(root.path(), "page.html", text).unwrap(), root.path().join("page.2.html"));
    }
    assert_eq!(fs::read_to_string(page).unwrap(), "edited");
}

#[test]
fn an_earlier_version_that_the_user_restored_is_kept() {
    let root = tempfile::tempdir().unwrap();
    write_file(root.path(), "page.html", "first").unwrap();
    fs::write(write_file(root.path(), "page.html", "second").unwrap(), "first").unwrap();
    assert!(write_file(root.path(), "page.html", "third").is_err());
}

#[test]
#[cfg(target_os = "linux")]
fn a_named_descriptor_is_appended_to() {
    use std::os::fd::AsRawFd;
    let root = tempfile::tempdir().unwrap();
    let log = root.path().join("log");
    fs::write(&log, "mine, ").unwrap();
    let open = fs::File::options().append(true).open(&log).unwrap();
    write_named(format!("/dev/fd/{}", open.as_raw_fd()).as_ref(), b"more").unwrap();
    assert_eq!(fs::read_to_string(log).unwrap(), "mine, more");
}

#[test]
fn a_file_with_the_name_of_the_list_is_kept() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join(LIST), "mine").unwrap();
    assert!(write_file(root.path(), "page.html", "text").is_err());
    assert_eq!(fs::read_to_string(root.path().join(LIST)).unwrap(), "mine");
}

#[test]
#[cfg(unix)]
fn links_are_neither_replaced_nor_followed() {
    let root = tempfile::tempdir().unwrap();
    let page = write_file(root.path(), "page.html", "text").unwrap();
    let moved = root.path().join("moved.html");
    fs::rename(&page, &moved).unwrap();
    std::os::unix::fs::symlink(&moved, &page).unwrap();
    assert!(write_file(root.path(), "page.html", "other").is_err() && write_named(&page, b"other").is_err());
    assert!(page.is_symlink() && fs::read_to_string(moved).unwrap() == "text");
}

#[test]
#[cfg(unix)]
fn files_are_readable_by_all_users() {
    use std::os::unix::fs::PermissionsExt;
    let root = tempfile::tempdir().unwrap();
    let mode = fs::metadata(write_file(root.path(), "index.html", "runs").unwrap()).unwrap().permissions().mode();
    assert_eq!(mode & 0o044, 0o044, "{mode:o}");
}

#[test]
fn a_named_file_may_be_new_empty_or_written_before() {
    let root = tempfile::tempdir().unwrap();
    let [new, empty, mine] = ["new", "empty", "mine"].map(|name| root.path().join(name));
    fs::write(&empty, "").unwrap();
    fs::write(&mine, "mine").unwrap();
    for text in ["first", "second"] {
        for file in [&new, &empty] {
            write_named(file, text.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(file).unwrap(), text);
        }
    }
    assert!(write_named(&mine, b"other").is_err());
    assert_eq!(fs::read_to_string(mine).unwrap(), "mine");
}

#[test]
fn a_growing_file_is_own_after_each_write_unless_somebody_else_wrote_too() {
    let root = tempfile::tempdir().unwrap();
    let origin = || Folder::lock(root.path()).unwrap().origin("log");
    let mut file = GrowingFile::create(&mut Folder::lock(root.path()).unwrap(), "log", b"head\n").unwrap();
    file.write_all(b"line\n").unwrap();
    assert_eq!(origin(), Origin::Own);
    fs::File::options().append(true).open(file.path()).unwrap().write_all(b"note\n").unwrap();
    file.write_all(b"line\n").unwrap();
    assert_eq!(origin(), Origin::Changed);
}

#[test]
fn only_own_leftovers_are_removed_and_moved_runs_restored() {
    let root = tempfile::tempdir().unwrap();
    let path = |name: &str| root.path().join(name);
    let new = ".shakedown-new-0123456789ab.part";
    for folder in [new, ".shakedown-old-0123456789ab.part/kept", ".shakedown-old-ba9876543210.part/again", "again"] {
        fs::create_dir_all(path(folder)).unwrap();
    }
    for file in [".shakedown-file-0123456789ab.part", ".proberc", ".filed.part", "mine.trace.part"] {
        fs::write(path(file), "mine").unwrap();
    }
    write_file(root.path(), "run.1.trace.part", "events").unwrap();
    let busy = prepare(root.path()).unwrap();
    assert_eq!(names(root.path()), [".filed.part", ".lock", ".proberc", LIST, "again", "kept", "mine.trace.part"]);
    // While one campaign is running, another one leaves its files alone.
    fs::create_dir(path(new)).unwrap();
    let another = prepare(root.path()).unwrap();
    assert!(path(new).exists());
    drop((busy, another));
    prepare(root.path()).unwrap();
    assert!(!path(new).exists());
}

#[test]
fn a_copy_has_subdirectories_and_is_made_once() {
    let root = tempfile::tempdir().unwrap();
    let (run, merged) = (root.path().join("part/run"), root.path().join("merged"));
    fs::create_dir_all(run.join("store/run")).unwrap();
    fs::create_dir(&merged).unwrap();
    fs::write(run.join("store/run/history.edn"), "{}").unwrap();
    #[cfg(unix)]
    std::os::unix::fs::symlink("run", run.join("store/latest")).unwrap();
    (0..2).for_each(|_| copy(&run, &merged).unwrap());
    assert_eq!(names(&merged), [LIST, "run"]);
    assert_eq!(fs::read_to_string(merged.join("run/store/run/history.edn")).unwrap(), "{}");
    #[cfg(unix)]
    assert_eq!(fs::read_to_string(merged.join("run/store/latest/history.edn")).unwrap(), "{}");
}
