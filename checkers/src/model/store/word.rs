//! A key, a value or a tag that is cheap to copy, to hash and to compare.

use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use rustc_hash::FxBuildHasher;

use crate::history::Value;

/// Equal pointers are equal without a look at the value, and the order is that of the values.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Word(Arc<(Value, u64)>);

impl Word {
    pub(crate) fn number(&self) -> Option<i64> {
        if let Value::Int(number) = **self { Some(number) } else { None }
    }

    pub(crate) fn is_nil(&self) -> bool {
        matches!(**self, Value::Nil)
    }
}

impl From<Value> for Word {
    fn from(value: Value) -> Word {
        let hash = FxBuildHasher.hash_one(&value);
        Word(Arc::new((value, hash)))
    }
}

impl From<&Value> for Word {
    fn from(value: &Value) -> Word {
        value.clone().into()
    }
}

impl From<i64> for Word {
    fn from(number: i64) -> Word {
        Value::Int(number).into()
    }
}

impl Deref for Word {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0.0
    }
}

impl Hash for Word {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.0.1);
    }
}
