//! The names of functions and processes in a batch, as small integers.

use rustc_hash::FxHashMap;

use crate::words::is_same;

/// An index into the [`Names`] of its batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Name(pub u32);

/// The distinct names of functions and processes in a batch, usually only a few.
#[derive(Clone, Default)]
pub(crate) struct Names {
    names: Vec<Box<str>>,
    /// The index of each name after the first [`FEW`].
    many: FxHashMap<Box<str>, u32>,
}

/// The number of names to search linearly before using the hash map.
const FEW: usize = 8;

impl Names {
    #[inline(always)]
    pub(crate) fn id_of(&mut self, name: &str) -> Name {
        for (at, known) in (0..FEW as u32).zip(&self.names) {
            if is_same(known, name) {
                return Name(at);
            }
        }
        self.id_of_rare(name)
    }

    #[cold]
    pub(crate) fn id_of_number(&mut self, number: u64) -> Name {
        self.id_of(&number.to_string())
    }

    #[cold]
    fn id_of_rare(&mut self, name: &str) -> Name {
        if let Some(&known) = self.many.get(name) {
            return Name(known);
        }
        let id = u32::try_from(self.names.len()).expect("a piece of text is shorter than 4 GiB");
        self.names.push(name.into());
        if self.names.len() > FEW {
            self.many.insert(name.into(), id);
        }
        Name(id)
    }

    pub(crate) fn get(&self, name: Name) -> &str {
        &self.names[name.0 as usize]
    }

    pub(crate) fn len(&self) -> usize {
        self.names.len()
    }

    pub(crate) fn clear(&mut self) {
        self.names.clear();
        self.many.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_names_have_equal_ids() {
        let mut names = Names::default();
        for round in 0..2 {
            for n in 0..50 {
                assert_eq!(names.id_of(&format!("f{n}")), Name(n), "in round {round}");
            }
        }
        assert_eq!((names.get(Name(3)), names.get(Name(40)), names.len()), ("f3", "f40", 50));
    }
}
