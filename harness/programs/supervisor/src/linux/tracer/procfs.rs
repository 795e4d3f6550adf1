//! Reads the real state of a traced thread from `/proc`.

use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::linux::sys::tracee::Tid;

/// A line of `/proc/PID/maps`.
pub(crate) struct Mapping<'a> {
    pub addresses: Range<u64>,
    pub is_shared: bool,
    permissions: &'a str,
    pub offset: u64,
    pub device: &'a str,
    pub inode: u64,
    pub path: &'a str,
}

impl Mapping<'_> {
    pub(crate) fn parse(line: &str) -> Option<Mapping<'_>> {
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let permissions = fields.next()?;

        Some(Mapping {
            addresses: hexadecimal(start)?..hexadecimal(end)?,
            is_shared: permissions.ends_with('s'),
            permissions,
            offset: hexadecimal(fields.next()?)?,
            device: fields.next()?,
            inode: fields.next()?.parse().ok()?,
            path: fields.next().unwrap_or_default().trim_start(),
        })
    }

    /// True for code that the program can't change, and whose changes by a tracer stay in this process.
    pub(crate) fn is_code_of_file(&self) -> bool {
        self.permissions == "r-xp" && self.path.starts_with('/')
    }
}

fn hexadecimal(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

impl Tid {
    pub(crate) fn proc_path(self, name: &str) -> PathBuf {
        format!("/proc/{0}/task/{0}/{name}", self.0).into()
    }

    /// The text is empty if the thread is gone.
    pub(crate) fn proc_text(self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.proc_path(name)).unwrap_or_default()).into_owned()
    }

    /// The number on the line that begins with this label.
    pub(crate) fn proc_number(self, name: &str, label: &str, radix: u32) -> Option<u64> {
        let text = self.proc_text(name);
        let value = text.lines().find_map(|line| line.strip_prefix(label))?;
        u64::from_str_radix(value.trim(), radix).ok()
    }

    pub(crate) fn has_handler(self, signal: i32) -> bool {
        self.proc_number("status", "SigCgt:", 16).is_some_and(|caught| caught >> (signal - 1) & 1 == 1)
    }

    pub(crate) fn descriptor_path(self, descriptor: i32) -> PathBuf {
        self.proc_path(&format!("fd/{descriptor}"))
    }

    /// The path under which the supervisor finds the file that this thread names relative to a directory.
    pub(crate) fn resolve(self, directory: i32, path: &Path) -> PathBuf {
        if let Ok(own) = path.strip_prefix("/proc/self") {
            return self.proc_path("").join(own);
        }

        let base = if directory == libc::AT_FDCWD { self.proc_path("cwd") } else { self.descriptor_path(directory) };
        if path.as_os_str().is_empty() { base } else { base.join(path) }
    }
}
