//! The rights that namespaces and tracing need, and how each is granted. Containers and some distributions withhold them.

use std::{fmt, io};

const ON_UBUNTU: &str = "on Ubuntu, run `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`";
const WITH_PROFILE: &str = "a container needs the seccomp profile that the manual has under \"Containers\"";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// A system call that only a seccomp profile denies.
    Call(&'static str),
    UserNamespaces,
    /// The privileges that a process has within its own user namespace.
    Privileges(&'static str),
    /// Only root needs a capability to map its id.
    MappingRoot,
    Mounts,
    Proc,
    Tracing,
}

/// The failure of a step that needs a right.
#[derive(Debug)]
pub struct Denied {
    pub right: Right,
    pub error: io::Error,
}

impl Right {
    /// Makes the error of a step that needs this right.
    pub fn denied(self) -> impl Fn(io::Error) -> Denied {
        move |error| Denied { right: self, error }
    }

    fn remedy(self) -> String {
        match self {
            Right::Call(_) => WITH_PROFILE.to_owned(),
            Right::UserNamespaces | Right::Privileges(_) => format!("{ON_UBUNTU}; {WITH_PROFILE}"),
            Right::MappingRoot => format!("a container needs `--user` or `--cap-add SETFCAP`; {ON_UBUNTU}"),
            Right::Mounts => format!("{ON_UBUNTU}; {WITH_PROFILE}, and `--security-opt apparmor=unconfined`"),
            Right::Proc => {
                "a container needs a /proc without masks: `--security-opt systempaths=unconfined` in Docker, \
                            `procMount: Unmasked` in Kubernetes"
                    .to_owned()
            }
            Right::Tracing => {
                format!("set `kernel.yama.ptrace_scope` to 2 or less, and use no debugger; {WITH_PROFILE}")
            }
        }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Right::Call(name) => write!(formatter, "the system call {name}"),
            Right::UserNamespaces => formatter.write_str("the system call unshare for a user namespace"),
            Right::Privileges(step) => write!(formatter, "{step} in a user namespace"),
            Right::MappingRoot => formatter.write_str("mapping root's id in a user namespace"),
            Right::Mounts => formatter.write_str("the system call mount in a user namespace"),
            Right::Proc => formatter.write_str("a new mount of /proc"),
            Right::Tracing => formatter.write_str("the system call ptrace"),
        }
    }
}

impl Denied {
    /// True if the machine's settings explain the error. Containers also deny calls with `ENOSYS`, and
    /// `user.max_user_namespaces = 0` denies with `ENOSPC`.
    pub fn is_policy(&self) -> bool {
        use io::ErrorKind::{PermissionDenied, StorageFull, Unsupported};

        matches!(self.error.kind(), PermissionDenied | Unsupported | StorageFull)
    }
}

impl fmt::Display for Denied {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Only a seccomp profile makes a call look absent.
        let is_filtered = self.error.kind() == io::ErrorKind::Unsupported;
        let remedy = if is_filtered { WITH_PROFILE.to_owned() } else { self.right.remedy() };
        write!(formatter, "{} is not allowed: {} ({remedy})", self.right, self.error)
    }
}
