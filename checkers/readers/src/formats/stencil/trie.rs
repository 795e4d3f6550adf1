//! Finds the stencil that fits a text. Stencils that begin alike share the work on their beginning.

use super::holes::{Class, Contents};
use crate::words::are_same_bytes;

/// A text, and the ways in which a record may continue after it.
#[derive(Default)]
pub(super) struct Trie {
    text: Box<[u8]>,
    /// Further texts, each with another first byte.
    branches: Vec<Trie>,
    holes: Vec<(Class, Trie)>,
    /// The position of a stencil that ends here.
    end: Option<usize>,
}

/// A record that fits the text of a stencil.
pub(super) struct Fit {
    pub stencil: usize,
    pub end: usize,
}

impl Trie {
    /// Adds a stencil: its holes, each with the text before it, and its last text. Returns false if it is known.
    pub(super) fn insert(&mut self, holes: &[(&str, Class)], last: &str, stencil: usize) -> bool {
        let mut node = self;
        for (text, class) in holes {
            node = node.after_text(text.as_bytes()).after_hole(*class);
        }
        *node.after_text(last.as_bytes()).end.get_or_insert(stencil) == stencil
    }

    /// The node that ends with this text. It is added if need be.
    fn after_text(&mut self, text: &[u8]) -> &mut Trie {
        if self.branches.is_empty() && self.holes.is_empty() && self.end.is_none() {
            self.text = text.into();
        }

        let shared = self.text.iter().zip(text).take_while(|(known, new)| known == new).count();
        if shared < self.text.len() {
            let old = std::mem::take(self);
            self.text = old.text[..shared].into();
            self.branches.push(Trie { text: old.text[shared..].into(), ..old });
        }

        let rest = &text[shared..];
        let Some(first) = rest.first() else { return self };
        match self.branches.iter().position(|branch| branch.text[0] == *first) {
            Some(known) => self.branches[known].after_text(rest),
            None => self.branches.push_mut(Trie { text: rest.into(), ..Trie::default() }),
        }
    }

    fn after_hole(&mut self, class: Class) -> &mut Trie {
        match self.holes.iter().position(|(known, _)| *known == class) {
            Some(known) => &mut self.holes[known].1,
            None => &mut self.holes.push_mut((class, Trie::default())).1,
        }
    }

    /// Parses the record at an offset.
    #[inline]
    pub(super) fn find(&self, at: usize, contents: &mut Contents<'_>) -> Option<Fit> {
        contents.begin(at);
        self.follow(at, contents)
    }

    /// Texts come before holes, since a hole may parse a content that it does not admit. Only a choice needs a call.
    fn follow(&self, mut at: usize, contents: &mut Contents<'_>) -> Option<Fit> {
        let text = contents.text.as_bytes();
        let mut node = self;
        loop {
            if !are_same_bytes(text.get(at..at + node.text.len())?, &node.text) {
                return None;
            }
            at += node.text.len();

            let branch = node.branches.iter().find(|branch| text.get(at) == branch.text.first());
            node = match (branch, &node.holes[..], node.end) {
                (Some(branch), [], None) => branch,
                (None, [(class, later)], None) => {
                    at = contents.parse(*class, at)?;
                    later
                }
                _ => return node.choose(branch, at, contents),
            };
        }
    }

    fn choose(&self, branch: Option<&Trie>, at: usize, contents: &mut Contents<'_>) -> Option<Fit> {
        let known = contents.len();
        if let Some(fit) = branch.and_then(|branch| branch.follow(at, contents)) {
            return Some(fit);
        }

        for (class, later) in &self.holes {
            contents.truncate(known);
            if let Some(fit) = contents.parse(*class, at).and_then(|end| later.follow(end, contents)) {
                return Some(fit);
            }
        }
        contents.truncate(known);
        self.end.map(|stencil| Fit { stencil, end: at })
    }
}
