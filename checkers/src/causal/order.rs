//! The **order relation** on operations: process order, reads-from and inferred edges, and a topological walk over
//! them.

use super::limits::Exhausted;
use super::sessions::{NONE, Node, Read, Sessions};
use super::stopped::Stopped;
use crate::components::for_each_component;

/// The kind of an edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EdgeKind {
    /// The same process issued both operations.
    Process,
    /// The second operation read a write of the first.
    Reads,
    Inferred,
}

/// Inferred edges, indexed by target.
#[derive(Clone, Debug, Default)]
pub(super) struct Edges {
    starts: Vec<u32>,
    from: Vec<Node>,
}

impl Edges {
    pub(crate) fn into_nodes(nodes: usize, pairs: &[(Node, Node)]) -> Edges {
        let mut starts = vec![0_u32; nodes + 2];
        for &(_, to) in pairs {
            starts[to as usize + 2] += 1;
        }
        for at in 2..starts.len() {
            starts[at] += starts[at - 1];
        }
        let mut from = vec![0; pairs.len()];
        for &(before, to) in pairs {
            let at = &mut starts[to as usize + 1];
            from[*at as usize] = before;
            *at += 1;
        }
        starts.pop();
        Edges { starts, from }
    }

    /// Returns the sources of the edges into a node.
    pub(crate) fn before(&self, node: Node) -> &[Node] {
        &self.from[self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize]
    }
}

/// A relation on nodes: the kinds of edges that it includes.
#[derive(Clone, Copy)]
pub(super) struct Relation<'a> {
    pub sessions: &'a Sessions,
    /// Includes process order.
    pub process: bool,
    /// Includes only the reads in the view of this session; `None` includes all reads.
    pub reader: Option<usize>,
    pub inferred: Option<&'a Edges>,
}

impl<'a> Relation<'a> {
    /// Causal order: process order and reads-from.
    pub(crate) fn causal(sessions: &'a Sessions) -> Relation<'a> {
        Relation { sessions, process: true, reader: None, inferred: None }
    }

    pub(crate) fn with(self, inferred: &'a Edges) -> Relation<'a> {
        Relation { inferred: Some(inferred), ..self }
    }

    /// Returns the source of the next edge into a node, skipping sources that `is_wanted` rejects. `visited` is the
    /// position among these edges: it starts at 0, and each call advances it.
    #[inline]
    fn next_source(&self, node: Node, visited: &mut usize, is_wanted: impl Fn(Node) -> bool) -> Option<Node> {
        let (reads, inferred) = (self.reads(node), self.inferred(node));
        loop {
            let from = match visited.checked_sub(1) {
                None if self.process => self.sessions.before(node),
                None => NONE,
                Some(nth) if nth < reads.len() => reads[nth].source,
                Some(nth) => *inferred.get(nth - reads.len())?,
            };
            *visited += 1;
            if from != NONE && is_wanted(from) {
                return Some(from);
            }
        }
    }

    pub(crate) fn edges_into(&self, node: Node) -> impl Iterator<Item = (Node, EdgeKind)> {
        let before = self.process.then(|| (self.sessions.before(node), EdgeKind::Process));
        let reads = self.reads(node).iter().map(|read| (read.source, EdgeKind::Reads));
        let inferred = self.inferred(node).iter().map(|from| (*from, EdgeKind::Inferred));
        before.into_iter().chain(reads).chain(inferred).filter(|(from, _)| *from != NONE)
    }

    /// The reads of a node that the relation includes.
    #[inline]
    fn reads(&self, node: Node) -> &'a [Read] {
        let is_included = self.reader.is_none_or(|reader| self.sessions.is_in_view(node, reader));
        if is_included { self.sessions.reads(node) } else { &[] }
    }

    #[inline]
    fn inferred(&self, node: Node) -> &'a [Node] {
        self.inferred.map_or(&[], |edges| edges.before(node))
    }

    /// Visits `roots` and all their predecessors in topological order.
    ///
    /// # Errors
    /// [`Stopped::Cycle`] with a cycle in which each node comes before the next and the last before the first, or the
    /// error of a visit.
    pub(crate) fn walk(
        &self,
        roots: impl IntoIterator<Item = Node>,
        mut visit: impl FnMut(Node) -> Result<(), Exhausted>,
    ) -> Result<(), Stopped> {
        const NEW: u8 = 0;
        const OPEN: u8 = 1;
        const DONE: u8 = 2;
        let mut state = vec![NEW; self.sessions.len()];
        let mut open: Vec<(Node, usize)> = Vec::new();
        for root in roots {
            if state[root as usize] == NEW {
                state[root as usize] = OPEN;
                open.push((root, 0));
            }
            while let Some((node, nth)) = open.last_mut() {
                let node = *node;
                let Some(from) = self.next_source(node, nth, |from| state[from as usize] != DONE) else {
                    state[node as usize] = DONE;
                    visit(node)?;
                    open.pop();
                    continue;
                };
                if state[from as usize] == OPEN {
                    let begin = open.iter().rposition(|(node, _)| *node == from).expect("an open node is on the stack");
                    return Err(Stopped::Cycle(open[begin..].iter().rev().map(|(node, _)| *node).collect()));
                }
                state[from as usize] = OPEN;
                open.push((from, 0));
            }
        }
        Ok(())
    }

    /// Returns the number of the strongly connected component of each node.
    pub(crate) fn components(&self) -> Vec<u32> {
        let mut component = vec![NONE; self.sessions.len()];
        let mut count = 0;
        let number = |members: &[Node]| {
            members.iter().for_each(|member| component[*member as usize] = count);
            count += 1;
        };
        // Reversing all edges does not change the components.
        let next_source = |node, visited: &mut usize| self.next_source(node, visited, |_| true);
        for_each_component(self.sessions.len(), |_| 0, next_source, number);
        component
    }

    /// Returns the edges of a path between two nodes with the fewest edges that are not process order; from a node to
    /// itself, the path is a cycle.
    pub(crate) fn path(&self, from: Node, to: Node) -> Option<Vec<(Node, Node, EdgeKind)>> {
        let spans = self.search_backward(from, to)?;

        let mut path = Vec::new();
        let mut here = from;
        let mut span = spans.last()?;
        loop {
            if here != span.top {
                path.push((here, span.top, EdgeKind::Process));
            }
            let Some(exit) = span.exit else { return Some(path) };
            path.push((span.top, exit.to, exit.kind));
            here = exit.to;
            span = &spans[exit.span];
        }
    }

    /// Searches breadth-first from `to` against the edges. Returns the spans that it reached, if `from` leads to the
    /// top of the last one.
    fn search_backward(&self, from: Node, to: Node) -> Option<Vec<Span>> {
        let sessions = self.sessions;
        let home = sessions.session(from);
        let is_goal = |node: Node| node == from || self.process && sessions.session(node) == home && node > from;

        let mut visited = Visited::new(self);
        let low = visited.add(sessions, to).expect("no node has been visited yet");
        let mut spans = vec![Span { low, top: to, exit: None }];
        if from != to && is_goal(to) {
            return Some(spans);
        }

        let mut at = 0;
        while let Some(&Span { low, top, .. }) = spans.get(at) {
            for node in (low..=top).rev() {
                for (before, kind) in self.edges_between_spans(node) {
                    let exit = Some(Exit { to: node, kind, span: at });
                    if is_goal(before) {
                        spans.push(Span { low: before, top: before, exit });
                        return Some(spans);
                    }
                    if let Some(low) = visited.add(sessions, before) {
                        spans.push(Span { low, top: before, exit });
                    }
                }
            }
            at += 1;
        }
        None
    }

    /// The edges into a node, without the process order within its session, which a span already covers.
    fn edges_between_spans(&self, node: Node) -> impl Iterator<Item = (Node, EdgeKind)> {
        self.edges_into(node).filter(move |&(before, kind)| {
            kind != EdgeKind::Process || self.sessions.session(before) != self.sessions.session(node)
        })
    }
}

/// The nodes `low..=top` of one session, which the search for a path reaches together.
struct Span {
    low: Node,
    top: Node,
    /// `None` if the path ends at `top`.
    exit: Option<Exit>,
}

/// The edge by which a path leaves the top of a span.
#[derive(Clone, Copy)]
struct Exit {
    to: Node,
    kind: EdgeKind,
    /// The index of the span that contains `to`.
    span: usize,
}

/// The nodes that the search for a path has reached.
enum Visited {
    /// With process order, they are a prefix of each session. This is the end of each prefix.
    Prefixes(Vec<Node>),
    /// Without it, each node is reached on its own.
    Nodes(Vec<bool>),
}

impl Visited {
    fn new(relation: &Relation<'_>) -> Visited {
        let sessions = relation.sessions;
        if relation.process {
            Visited::Prefixes(sessions.starts[..sessions.count()].to_vec())
        } else {
            Visited::Nodes(vec![false; sessions.len()])
        }
    }

    /// Adds a node, and those that precede it in process order. Returns the lowest new one, if there is any.
    fn add(&mut self, sessions: &Sessions, node: Node) -> Option<Node> {
        match self {
            Visited::Prefixes(ends) => {
                let end = &mut ends[sessions.session(node)];
                if node >= *end { Some(std::mem::replace(end, node + 1)) } else { None }
            }
            Visited::Nodes(is_visited) => {
                let was_visited = std::mem::replace(&mut is_visited[node as usize], true);
                if was_visited { None } else { Some(node) }
            }
        }
    }
}
