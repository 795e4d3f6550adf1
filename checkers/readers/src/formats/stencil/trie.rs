//! Finds the stencil that fits a text. Stencils that begin alike share the work on their beginning.

use super::holes::{Class, Contents};
use crate::words::is_same;

/// The ways in which a record may continue.
#[derive(Default)]
pub(super) struct Trie(Vec<Edge>);

struct Edge {
    text: Box<str>,
    next: Next,
}

enum Next {
    Hole(Class, Trie),
    /// The position of a stencil.
    End(usize),
}

impl Trie {
    /// Adds a stencil: its holes, each with the text before it, and its last text. Returns false if it is known.
    pub(crate) fn insert(&mut self, holes: &[(&str, Class)], last: &str, stencil: usize) -> bool {
        let Some((&(text, class), later)) = holes.split_first() else {
            let is_known = self.0.iter().any(|edge| *edge.text == *last && matches!(edge.next, Next::End(_)));
            if !is_known {
                self.add(Edge { text: last.into(), next: Next::End(stencil) });
            }
            return !is_known;
        };

        for edge in self.0.iter_mut().filter(|edge| *edge.text == *text) {
            if let Next::Hole(known, rest) = &mut edge.next
                && *known == class
            {
                return rest.insert(later, last, stencil);
            }
        }

        let mut rest = Trie::default();
        rest.insert(later, last, stencil);
        self.add(Edge { text: text.into(), next: Next::Hole(class, rest) });
        true
    }

    /// Longer texts come first. A hole may parse a content that it does not admit, and that is a part of such a text.
    fn add(&mut self, edge: Edge) {
        let place = self.0.partition_point(|known| known.text.len() >= edge.text.len());
        self.0.insert(place, edge);
    }

    /// Parses the record at an offset. Returns the position of its stencil, and its end.
    #[inline]
    pub(crate) fn find(&self, at: usize, contents: &mut Contents<'_>) -> Option<(usize, usize)> {
        contents.begin(at);
        self.follow(at, contents)
    }

    fn follow(&self, at: usize, contents: &mut Contents<'_>) -> Option<(usize, usize)> {
        let rest = &contents.text[at..];
        let is_next = |edge: &&Edge| rest.get(..edge.text.len()).is_some_and(|next| is_same(next, &edge.text));
        for edge in self.0.iter().filter(is_next) {
            let at = at + edge.text.len();
            let (class, later) = match &edge.next {
                Next::End(stencil) => return Some((*stencil, at)),
                Next::Hole(class, later) => (*class, later),
            };

            let Some(end) = contents.parse(class, at) else { continue };
            if let Some(found) = later.follow(end, contents) {
                return Some(found);
            }
            contents.pop();
        }
        None
    }
}
