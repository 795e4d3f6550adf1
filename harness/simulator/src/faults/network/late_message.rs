//! Delays messages of one kind, so that they arrive after later messages, a restart, an election, a lease or a delete.

use crate::faults::*;

/// Messages of one kind arrive late, or a second time. All other messages take their usual time.
///
/// Messages are counted from the start of the fault, and lost messages are not counted: `"nth": 3, "count": 1` delays
/// only the third message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LateMessage {
    /// The kind of message, as named by the system; any kind if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The senders: nodes, roles or clients; any sender if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub from: Vec<String>,
    /// The receivers; any receiver if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub to: Vec<String>,
    /// The first message to delay, from 1.
    #[serde(default = "first")]
    pub nth: u32,
    /// The number of consecutive messages to delay. If absent, all messages until the fault ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u32>,
    /// The delay, in milliseconds.
    pub by_ms: u64,
    /// True if the message itself arrives on time and only a copy is late.
    #[serde(default)]
    pub copy: bool,
}

fn first() -> u32 {
    1
}

impl FaultFamily for LateMessage {
    const NAME: &'static str = "late-message";
    const SUMMARY: &'static str =
        "datagrams of one kind, all or a few, arrive up to seconds late, or a late copy does; others are on time";
    const GROUP: Group = Group::Network;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Maelstrom];
    const NEEDS: &[Need] = &[];
    const TAGS: &[Tag] = &[];

    /// Leaves the kind of message open, because only the scenario knows the system's kinds. Usually all messages are
    /// delayed by about a timeout, so that later messages overtake them. Otherwise a few are delayed until they are
    /// obsolete.
    fn draw(draw: &mut Draw<'_>) -> LateMessage {
        let nodes = if draw.way(1, 4) == 0 { vec![draw.role()] } else { draw.one_node() };
        let (from, to) = match draw.chance.random_range(0..4) {
            0 => (nodes, Vec::new()),
            1 => (Vec::new(), nodes),
            _ => (Vec::new(), Vec::new()),
        };

        let mut log_uniform = |least: f64, most: f64| draw.chance.random_range(least.ln()..most.ln()).exp() as u64;
        let all_by_ms = log_uniform(8.0, 400.0);
        let few_by_ms = log_uniform(50.0, 4_000.0);
        let few_count = log_uniform(1.0, 12.0) as u32;
        let is_all = draw.chance.random_bool(0.75);

        LateMessage {
            message: None,
            from,
            to,
            nth: 1,
            count: (!is_all).then_some(few_count),
            by_ms: if is_all { all_by_ms } else { few_by_ms },
            copy: !is_all && draw.chance.random_bool(0.5),
        }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.from, &self.to]
    }

    fn check(&self, _: &[String]) -> Result<(), ParameterError> {
        between("nth", self.nth.into(), 1, u32::MAX.into())?;
        between("count", self.count.unwrap_or(1).into(), 1, u32::MAX.into())?;
        between("by_ms", self.by_ms, 1, 60_000)
    }

    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        match (&self.to[..], &self.from[..]) {
            ([], []) => (0..cluster.nodes.len()).collect(),
            ([], from) => cluster.hosts(from),
            (to, _) => cluster.hosts(to),
        }
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let set = |names: &[String]| if names.is_empty() { HostSet::ALL } else { cluster.set(names) };
        Effect::Network(LinkRule::Late {
            message: self.message.clone(),
            from: set(&self.from),
            to: set(&self.to),
            passed: 0,
            nth: self.nth,
            count: self.count,
            by_ms: self.by_ms,
            copy: self.copy,
        })
    }

    fn describe(&self, cluster: &Cluster) -> String {
        let message = self.message.as_deref().unwrap_or("message");
        let which = match (self.nth, self.count) {
            (1, None) => format!("every {message}"),
            (nth, None) => format!("every {message} from the {nth}. on"),
            (nth, Some(1)) => format!("{message} {nth}"),
            (nth, Some(count)) => format!("{message} {nth} to {}", nth.saturating_add(count - 1)),
        };
        let of = |word: &str, names: &[String]| match names {
            [] => String::new(),
            names => format!(" {word} {}", cluster.list(names)),
        };
        let (from, to, copy) = (of("from", &self.from), of("to", &self.to), if self.copy { "a copy " } else { "" });
        format!("{which}{from}{to}, {copy}{} ms late", self.by_ms)
    }

    fn delay_or_period(&mut self) -> Option<&mut u64> {
        Some(&mut self.by_ms)
    }
}
