//! A host in real time: the connection to its keeper.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader};
use std::net::{Ipv4Addr, Shutdown};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::rc::Rc;
use std::sync::{LazyLock, mpsc};
use std::{env, thread};

use shakedown_system::Local;
use tokio::net::unix::pipe;
use tokio::sync::oneshot;

use super::host::{Failed, Host, Running};
use super::keeper::protocol::{self, ARGUMENT, Answer, Order, Program, Site};
use crate::error::HostError;
use crate::output::Lines;

/// The reason why nodes get no namespaces on this machine, and how to allow them. It continues "…namespaces, but".
pub fn missing_namespaces() -> Option<&'static str> {
    static REASON: LazyLock<Option<String>> = LazyLock::new(|| {
        if env::var_os("SHAKEDOWN_NAMESPACES").is_some_and(|value| value == "off") {
            return Some("SHAKEDOWN_NAMESPACES is off".to_owned());
        }
        let site = Site {
            address: Ipv4Addr::new(10, 77, 0, 1),
            hosts_file: Some("/etc/hosts".into()),
            ..Site::plain("trial", Path::new("/"))
        };
        match KeptHost::open(&site) {
            // Removing namespaces takes longer than creating them.
            Ok(trial) => thread::Builder::new().spawn(|| drop(trial)).err().map(|error| error.to_string()),
            Err(error) => Some(error.to_string()),
        }
    });
    REASON.as_deref()
}

/// The reason why this machine can't filter the syncs of nodes.
pub(crate) fn missing_sync_filter() -> Option<&'static str> {
    static REASON: LazyLock<Option<String>> = LazyLock::new(|| {
        let site = Site { copy: Some("/nowhere".into()), ..Site::plain("trial", Path::new("/")) };
        KeptHost::open(&site).err().map(|error| error.to_string())
    });
    REASON.as_deref()
}

/// Dropping it ends all processes of the host.
pub(crate) struct KeptHost {
    keeper: Child,
    orders: UnixStream,
    files: UnixStream,
    last_order: Cell<u64>,
    awaited: mpsc::Sender<(u64, oneshot::Sender<Answer>)>,
}

impl KeptHost {
    /// Starts a keeper. Also returns the link of its network, if it has namespaces.
    pub(crate) fn open(site: &Site) -> io::Result<(KeptHost, Option<OwnedFd>)> {
        let (orders, input) = UnixStream::pair()?;
        let (files, output) = UnixStream::pair()?;
        // This path still works after cargo has replaced the program.
        let program = if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { env::current_exe()? };
        let keeper = Command::new(program)
            .arg0("shakedown")
            .args([ARGUMENT, &serde_json::to_string(site)?])
            .stdin(OwnedFd::from(input))
            .stdout(OwnedFd::from(output))
            .process_group(0)
            .spawn()?;

        let lines = BufReader::new(orders.try_clone()?).lines();
        let mut replies = lines.map_while(|line| serde_json::from_str::<(u64, Answer)>(&line.ok()?).ok());
        let (awaited, new_waiters) = mpsc::channel();
        let host = KeptHost { keeper, orders, files, last_order: Cell::new(0), awaited };
        // The keeper's first reply says whether it has started.
        replies.next().map_or(Err(HostError::Gone), |(_, reply)| reply).map_err(io::Error::other)?;

        // Passes each later reply to the waiter for its order.
        thread::spawn(move || {
            let mut waiting = BTreeMap::new();
            for (id, reply) in replies {
                waiting.extend(new_waiters.try_iter());
                waiting.remove(&id).map(|waiter| waiter.send(reply));
            }
        });

        let link = site.hosts_file.as_ref().map(|_| protocol::receive_files(&host.files)).transpose()?;
        Ok((host, link.map(|[link]| link)))
    }

    /// If the keeper has ended, its running programs report that.
    fn send(&self, order: &Order) {
        self.last_order.update(|last| last + 1);
        _ = protocol::send(&self.orders, &(self.last_order.get(), order));
    }
}

impl Host for KeptHost {
    fn query(&self, order: &Order) -> Local<'static, Answer> {
        let (waiter, reply) = oneshot::channel();
        _ = self.awaited.send((self.last_order.get() + 1, waiter));
        self.send(order);
        Box::pin(async { reply.await.unwrap_or(Err(HostError::Gone)) })
    }

    fn run(self: Rc<Self>, program: &Program) -> io::Result<Running> {
        let ((its_input, input), (output, its_output), (errors, its_errors)) = (io::pipe()?, io::pipe()?, io::pipe()?);
        protocol::send_files(&self.files, &[its_input.as_fd(), its_output.as_fd(), its_errors.as_fd()])?;
        let ended = self.query(&Order::Run(program.clone()));
        let guard = Guard { host: Rc::clone(&self), order: self.last_order.get() };
        let ended = Box::pin(async move {
            let _guard = guard;
            let status = ended.await.map_err(|error| Failed::Other(error.to_string()))?;
            Failed::unless_success(ExitStatus::from_raw(status.parse().expect("the keeper is this program")))
        });
        Ok(Running {
            input: Box::new(pipe::Sender::from_owned_fd(input.into())?),
            output: Lines::new(pipe::Receiver::from_owned_fd(output.into())?),
            errors: Lines::new(pipe::Receiver::from_owned_fd(errors.into())?),
            ended,
            crashes: tokio::sync::mpsc::unbounded_channel().1,
        })
    }
}

impl Drop for KeptHost {
    fn drop(&mut self) {
        _ = self.orders.shutdown(Shutdown::Both);
        _ = self.keeper.wait();
    }
}

struct Guard {
    host: Rc<KeptHost>,
    order: u64,
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.host.send(&Order::Cancel(self.order));
    }
}
