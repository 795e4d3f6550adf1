//! A cache with the protocol of Redis.

mod commands;
mod data;

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use redis_protocol::resp2::decode::decode;
use redis_protocol::resp2::encode::encode;
use redis_protocol::resp2::types::{OwnedFrame as Frame, Resp2Frame};
use shakedown_simulator::simulation::disk::fs::{File, OpenOptions};
use shakedown_simulator::stand_ins::{Listener, StandIn, Stream};
use shakedown_system::{Failure, Local, Node};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Mutex;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use commands::{Request, execute, ok, refused};
use data::{Data, Key, QualifiedKey};

/// A stand-in for a cache such as Redis or Valkey. It listens on port 6379, and its name is its host name.
///
/// It has strings, counters, expiry, conditional writes, 16 databases, transactions with `WATCH`, and channels. Like a
/// cache without persistence, it is empty after a crash, unless it is [durable](Cache::durable).
///
/// Any other command or option fails, and so does the test, unless it allows that. For hashes, lists, scripts and the
/// rest of Redis, run the real server: `Redis::named(…)` with the feature `redis`.
///
/// ```no_run
/// # use {shakedown_checkers::Level::Linearizable, shakedown_system::System, shakedown_workloads::{Invoke, Kv}};
/// # mod shakedown { pub use {shakedown_engine::test, shakedown_stand_ins as stand_ins}; }
/// # fn test_of<S: System<Client: Invoke<Kv>> + Send + Sync>(service: S) {
/// use shakedown::stand_ins::Cache;
///
/// shakedown::test(service).with(Cache::named("cache")).workload(Kv::default()).claim(Linearizable).run();
/// # }
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Cache {
    name: String,
    is_durable: bool,
}

impl Cache {
    /// A cache on a host with this name.
    pub fn named(name: impl Into<String>) -> Cache {
        Cache { name: name.into(), is_durable: false }
    }

    /// Makes the cache write each change to disk before it answers, as Redis does with `appendfsync always`.
    pub fn durable(self) -> Cache {
        Cache { is_durable: true, ..self }
    }
}

impl StandIn for Cache {
    fn name(&self) -> &str {
        &self.name
    }

    fn node(&self, node: Node) -> Local<'static, Result<(), Failure>> {
        let is_durable = self.is_durable;
        Box::pin(async move {
            let listener = Listener::bind(6379).await?;
            let mut data = Data::new(node.clock.clone());
            let log = if is_durable { Some(open(&mut data).await?) } else { None };
            let server = Rc::new(Server { state: Mutex::new(State { data, log, channels: BTreeMap::new() }) });
            for id in 1.. {
                let stream = listener.accept().await?;
                let server = Rc::clone(&server);
                node.spawn(async move {
                    // A client may disconnect at any time.
                    let _ = server.serve(stream, id).await;
                });
            }
            Ok(())
        })
    }
}

/// The file of a durable cache.
const LOG: &str = "appendonly";

/// Restores the data of an earlier process. An incomplete record was never acknowledged, and is removed.
async fn open(data: &mut Data) -> io::Result<File> {
    let mut file = OpenOptions::new().create(true).read(true).append(true).open(LOG).await?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).await?;
    let mut at = 0;
    while let Ok(Some((Frame::Array(changes), length))) = decode(&bytes[at..]) {
        changes.into_iter().for_each(|change| data.restore(change));
        at += length;
    }
    file.set_len(at as u64).await?;
    file.sync_all().await?;
    File::open(".").await?.sync_all().await?;
    Ok(file)
}

struct Server {
    state: Mutex<State>,
}

struct State {
    data: Data,
    log: Option<File>,
    /// The connections that listen to each channel.
    channels: BTreeMap<Key, Vec<UnboundedSender<Frame>>>,
}

/// The state of a connection.
struct Session {
    id: i64,
    database: i64,
    /// The keys that must not change before the next transaction, with the numbers of their last changes.
    watched: Vec<(QualifiedKey, u64)>,
    /// The commands of an open transaction.
    queued: Option<Vec<Request>>,
    /// True if the open transaction got an invalid command.
    is_aborted: bool,
    messages: UnboundedSender<Frame>,
    subscriptions: i64,
}

fn put(frame: &Frame, into: &mut Vec<u8>) -> io::Result<()> {
    let at = into.len();
    into.resize(at + frame.encode_len(false), 0);
    encode(&mut into[at..], frame, false).map_err(io::Error::other)?;
    Ok(())
}

impl Server {
    async fn serve(&self, mut stream: Box<dyn Stream>, id: i64) -> io::Result<()> {
        let (messages, mut published) = unbounded_channel();
        let mut session = Session {
            id,
            database: 0,
            watched: Vec::new(),
            queued: None,
            is_aborted: false,
            messages,
            subscriptions: 0,
        };
        let (mut received, mut answers) = (Vec::new(), Vec::new());
        loop {
            while let Some((frame, length)) = decode(&received).map_err(io::Error::other)? {
                received.drain(..length);
                let request = Request::new(frame)?;
                if request.name == "QUIT" {
                    put(&ok(), &mut answers)?;
                    return stream.write_all(&answers).await;
                }
                for answer in self.answer(&mut session, request).await? {
                    put(&answer, &mut answers)?;
                }
            }
            if !answers.is_empty() {
                stream.write_all(&answers).await?;
                answers.clear();
            }
            tokio::select! {
                biased;
                Some(message) = published.recv() => put(&message, &mut answers)?,
                length = stream.read_buf(&mut received) => {
                    if length? == 0 {
                        return Ok(());
                    }
                }
            }
        }
    }

    /// The replies to a request. Only channel commands have more than one.
    async fn answer(&self, session: &mut Session, request: Request) -> io::Result<Vec<Frame>> {
        if let Err(why) = request.validate() {
            session.is_aborted = true;
            return Ok(vec![refused(why)]);
        }
        let mut state = self.state.lock().await;
        let answer = match (&*request.name, &mut session.queued) {
            ("SUBSCRIBE", None) => return Ok(state.subscribe(session, request.arguments)),
            ("UNSUBSCRIBE", None) => return Ok(state.unsubscribe(session, request.arguments)),
            _ if session.subscriptions > 0 => answer_subscriber(&request),
            ("MULTI", Some(_)) => refused("MULTI calls can not be nested".to_owned()),
            ("WATCH", Some(_)) => refused("WATCH inside MULTI is not allowed".to_owned()),
            ("MULTI", None) => {
                (session.queued, session.is_aborted) = (Some(Vec::new()), false);
                ok()
            }
            ("DISCARD", Some(_)) => {
                (session.queued, session.watched) = (None, Vec::new());
                ok()
            }
            ("EXEC", Some(queued)) => {
                let queued = std::mem::take(queued);
                session.queued = None;
                let watched = std::mem::take(&mut session.watched);
                if session.is_aborted {
                    let error = "EXECABORT Transaction discarded because of previous errors.";
                    return Ok(vec![Frame::Error(error.to_owned())]);
                }
                if watched.iter().any(|(key, change)| state.data.last_change(key) != *change) {
                    return Ok(vec![Frame::Null]);
                }
                let answers = queued.iter().map(|request| state.perform(session, request)).collect();
                Frame::Array(answers)
            }
            ("EXEC" | "DISCARD", None) => refused(format!("{} without MULTI", request.name)),
            (_, Some(queued)) => {
                queued.push(request);
                return Ok(vec![Frame::SimpleString(b"QUEUED".to_vec())]);
            }
            ("WATCH", None) => {
                let keys = request.arguments.iter().map(|key| (session.database, key.clone()));
                session.watched.extend(keys.map(|key| (key.clone(), state.data.last_change(&key))));
                ok()
            }
            ("UNWATCH", None) => {
                session.watched.clear();
                ok()
            }
            _ => state.perform(session, &request),
        };
        state.keep_changes().await?;
        Ok(vec![answer])
    }
}

impl State {
    fn perform(&mut self, session: &mut Session, request: &Request) -> Frame {
        match (&*request.name, &request.arguments[..]) {
            ("PUBLISH", [channel, message]) => {
                let listeners = self.channels.entry(channel.clone()).or_default();
                let message = Frame::Array(vec![text(b"message"), text(channel), text(message)]);
                listeners.retain(|listener| listener.send(message.clone()).is_ok());
                Frame::Integer(listeners.len() as i64)
            }
            ("CLIENT", [subcommand]) if subcommand.eq_ignore_ascii_case(b"ID") => Frame::Integer(session.id),
            _ => {
                self.data.selected = session.database;
                let answer = execute(&mut self.data, request).unwrap_or_else(refused);
                session.database = self.data.selected;
                answer
            }
        }
    }

    fn subscribe(&mut self, session: &mut Session, channels: Vec<Key>) -> Vec<Frame> {
        let mut answers = Vec::new();
        for channel in channels {
            let listeners = self.channels.entry(channel.clone()).or_default();
            if !listeners.iter().any(|known| known.same_channel(&session.messages)) {
                listeners.push(session.messages.clone());
                session.subscriptions += 1;
            }
            answers.push(Frame::Array(vec![text(b"subscribe"), text(&channel), Frame::Integer(session.subscriptions)]));
        }
        answers
    }

    /// Unsubscribes from `channels`, or from all channels if the list is empty.
    fn unsubscribe(&mut self, session: &mut Session, mut channels: Vec<Key>) -> Vec<Frame> {
        let is_own = |known: &UnboundedSender<Frame>| known.same_channel(&session.messages);
        if channels.is_empty() {
            let own = self.channels.iter().filter(|(_, listeners)| listeners.iter().any(is_own));
            channels = own.map(|(channel, _)| channel.clone()).collect();
        }

        let mut answers = Vec::new();
        for channel in channels {
            if let Some(listeners) = self.channels.get_mut(&channel)
                && let Some(at) = listeners.iter().position(is_own)
            {
                listeners.remove(at);
                session.subscriptions -= 1;
            }
            let remaining = Frame::Integer(session.subscriptions);
            answers.push(Frame::Array(vec![text(b"unsubscribe"), text(&channel), remaining]));
        }

        // Redis answers even if there was no channel to leave.
        if answers.is_empty() {
            answers.push(Frame::Array(vec![text(b"unsubscribe"), Frame::Null, Frame::Integer(0)]));
        }
        answers
    }

    /// Makes the changes durable before they are acknowledged.
    async fn keep_changes(&mut self) -> io::Result<()> {
        let changes = self.data.take_changes();
        if let (Some(log), false) = (&mut self.log, changes.is_empty()) {
            let mut bytes = Vec::new();
            // The changes are one record, so that a torn write keeps no part of a transaction.
            put(&Frame::Array(changes), &mut bytes)?;
            log.write_all(&bytes).await?;
            log.sync_data().await?;
        }
        Ok(())
    }
}

/// A connection with subscriptions may only ping.
fn answer_subscriber(request: &Request) -> Frame {
    if request.name == "PING" {
        return Frame::Array(vec![text(b"pong"), text(&request.arguments.concat())]);
    }
    let allowed = "(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET";
    refused(format!("Can't execute '{}': only {allowed} are allowed in this context", request.name.to_lowercase()))
}

fn text(bytes: &[u8]) -> Frame {
    Frame::BulkString(bytes.to_vec())
}
