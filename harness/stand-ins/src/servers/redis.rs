//! A real Redis or Valkey.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use shakedown_simulator::stand_ins::{ServerBuild, ServerEvent, StandIn};
use shakedown_system::{Failure, Local, Node};

use super::installation::{Installation, Product};
use super::node::{self, Protocol};
use super::scheduler::{Launch, Scheduler};
use super::settings::{LazyTemplate, Settings};
use super::template::Template;

const PRODUCT: Product = Product {
    name: "Redis or Valkey",
    programs: &["valkey-server", "redis-server"],
    variable: "SHAKEDOWN_REDIS",
    install: "`sudo apt install redis-server` or `conda install -c conda-forge valkey-server`",
    refuses_root: false,
};

const SOCKET: &str = "redis.socket";
/// Commands whose effect is not stored with the data.
const NOT_STORED: [&str; 4] = ["ACL", "CONFIG", "MODULE", "SCRIPT"];
const DEFAULTS: [(&str, &str); 1] = [("save", "")];
const FIXED: [(&str, &str); 9] = [
    ("port", "0"),
    ("unixsocket", SOCKET),
    ("dir", "."),
    ("logfile", ""),
    ("pidfile", ""),
    ("daemonize", "no"),
    ("io-threads", "1"),
    ("cluster-enabled", "no"),
    ("jemalloc-bg-thread", "no"),
];

/// The installed Valkey or Redis, as a node of the simulation at `redis://NAME`. It needs 64-bit Linux with glibc.
///
/// The server gets the simulation's time and randomness, so its runs repeat. A kill loses all writes of the run, unless
/// the server is [`durable`](Redis::durable).
///
/// ```no_run
/// # use {shakedown_checkers::Level::Linearizable, shakedown_system::System, shakedown_workloads::{Invoke, Kv}};
/// # mod shakedown { pub use {shakedown_engine::test, shakedown_stand_ins as stand_ins}; }
/// # fn test_of<S: System<Client: Invoke<Kv>> + Send + Sync>(service: S) {
/// use shakedown::stand_ins::Redis;
///
/// shakedown::test(service).with(Redis::named("cache").durable()).workload(Kv::default()).claim(Linearizable).run();
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct Redis {
    settings: Settings,
    commands: Vec<String>,
    template: LazyTemplate,
}

impl Redis {
    /// A server on a host with this name.
    pub fn named(name: impl Into<String>) -> Redis {
        Redis { settings: Settings::new(name.into()), commands: Vec::new(), template: LazyTemplate::default() }
    }

    /// Keeps every acknowledged write in an append-only file, from which the server recovers after a kill.
    pub fn durable(self) -> Redis {
        self.setting("appendonly", "yes").setting("appendfsync", "always")
    }

    /// Adds commands that create the data with which every seed starts: one on each line, written as for `redis-cli`.
    pub fn setup(mut self, commands: &str) -> Redis {
        self.commands.extend(commands.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned));
        self
    }

    /// Sets a directive of `redis.conf`, such as `notify-keyspace-events` or `loadmodule`.
    pub fn setting(mut self, name: &str, value: &str) -> Redis {
        self.settings.values.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Sets the server's program. The default is `$SHAKEDOWN_REDIS`, or else `valkey-server` or `redis-server`.
    pub fn program(mut self, path: impl Into<PathBuf>) -> Redis {
        self.settings.program = Some(path.into());
        self
    }

    /// Sets the wall-clock time after which a command that still computes fails the test. The default is 20 seconds.
    pub fn watchdog(mut self, limit: Duration) -> Redis {
        self.settings.watchdog = limit;
        self
    }

    /// Runs the setup commands on a new server, and saves their data in the template.
    fn build(&self) -> io::Result<Template> {
        let is_lost = |command: &&String| {
            command.split_whitespace().next().is_some_and(|name| NOT_STORED.contains(&&*name.to_ascii_uppercase()))
        };
        if let Some(command) = self.commands.iter().find(is_lost) {
            return Err(io::Error::other(format!(
                "a setup keeps only data, so `{command}` would be lost; use .setting(…) or FUNCTION LOAD"
            )));
        }

        let settings = self.settings.with(&DEFAULTS, &FIXED)?;
        let directive = |(name, value): &(&str, &str)| {
            [format!("--{name}")].into_iter().chain(value.split(' ').map(str::to_owned)).collect::<Vec<_>>()
        };
        let launch = Launch {
            installation: Installation::find(&PRODUCT, self.settings.program.as_deref())?,
            arguments: settings.iter().flat_map(directive).collect(),
            variables: &["SHAKEDOWN_FIXED_ADDRESSES"],
            socket: SOCKET,
            lock_files: &[],
            forks_backends: false,
            watchdog: self.settings.watchdog,
        };

        let template = Template::new(launch, self.commands.iter().map(String::as_str))?;
        let mut server = template.open()?;
        if !self.commands.is_empty() {
            let password = settings.iter().rfind(|(name, _)| *name == "requirepass");
            let login = password.map(|(_, password)| format!("AUTH {password:?}"));
            let commands: Vec<&str> =
                login.iter().chain(&self.commands).map(String::as_str).chain(["SAVE", "QUIT"]).collect();
            let replies = server.exchange((commands.join("\r\n") + "\r\n").as_bytes())?;
            check_replies(&commands, &replies)?;
        }
        server.finish().map(|()| template)
    }
}

/// Fails with the first command whose reply is an error.
fn check_replies(commands: &[&str], mut replies: &[u8]) -> io::Result<()> {
    use redis_protocol::resp2::decode::decode;
    use redis_protocol::resp2::types::OwnedFrame;

    fn error_in(reply: &OwnedFrame) -> Option<&str> {
        match reply {
            OwnedFrame::Error(message) => Some(message),
            OwnedFrame::Array(replies) => replies.iter().find_map(error_in),
            _ => None,
        }
    }
    for command in commands {
        let failed = |problem: &str| io::Error::other(format!("the setup failed at `{command}`: {problem}"));
        let (reply, length) = decode(replies).ok().flatten().ok_or_else(|| failed("there is no reply in RESP 2"))?;
        error_in(&reply).map_or(Ok(()), |message| Err(failed(message)))?;
        replies = &replies[length..];
    }
    Ok(())
}

impl StandIn for Redis {
    fn name(&self) -> &str {
        &self.settings.name
    }

    fn node(&self, node: Node) -> Local<'static, Result<(), Failure>> {
        Box::pin(node::serve(node, self.template.get(|| self.build()), Replies::default()))
    }

    fn prepare_server(&self) -> Option<Result<ServerBuild, String>> {
        Some(self.template.get(|| self.build()).map(|template| template.build.clone()))
    }
}

/// The length of each connection's output so far. A command has taken effect when its reply is written.
#[derive(Default)]
struct Replies(BTreeMap<u32, usize>);

impl Protocol for Replies {
    const PORT: u16 = 6379;

    fn events(&mut self, server: &mut Scheduler, active: &BTreeSet<u32>) -> io::Result<Vec<ServerEvent>> {
        let has_replied = |id: &&u32| {
            let length = server.connections[id].output.len();
            self.0.insert(**id, length).unwrap_or(0) < length
        };
        Ok(active.iter().filter(has_replied).map(|_| ServerEvent::Committed).collect())
    }
}
