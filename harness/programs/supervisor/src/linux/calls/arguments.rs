//! Decodes the arguments of a call for a handler that names them. The table wraps such a handler in [`typed`].
//!
//! ```text
//!   fn allocate(tracer: &mut Tracer, call: &mut Call, file: Descriptor, mode: i32, start: u64, length: u64) -> Handled
//! ```

use rustix::io::Errno;

use super::{Call, Descriptor, Handled};
use crate::linux::tracer::Tracer;

/// A pointer into the memory of the calling thread.
pub(crate) type Address = u64;

pub(crate) trait Argument: Sized {
    /// An error becomes the result of the call.
    fn decode(word: u64, tracer: &Tracer, call: &Call) -> Result<Self, Errno>;
}

macro_rules! integers {
    ($($integer:ty)*) => {$(
        impl Argument for $integer {
            fn decode(word: u64, _: &Tracer, _: &Call) -> Result<Self, Errno> {
                Ok(word as $integer)
            }
        }
    )*};
}

integers!(i32 u32 i64 u64 usize);

impl Argument for Descriptor {
    fn decode(word: u64, tracer: &Tracer, call: &Call) -> Result<Self, Errno> {
        tracer.descriptor(call, word as i32)
    }
}

/// A handler that takes the first arguments of its call, whose types are the tuple `Arguments`.
pub(crate) trait Typed<Arguments> {
    fn invoke(self, tracer: &mut Tracer, call: &mut Call) -> Handled;
}

macro_rules! handlers {
    ($(($($value:ident: $kind:ident),+))*) => {$(
        impl<Handler, $($kind: Argument),+> Typed<($($kind,)+)> for Handler
        where
            Handler: Fn(&mut Tracer, &mut Call, $($kind),+) -> Handled,
        {
            fn invoke(self, tracer: &mut Tracer, call: &mut Call) -> Handled {
                let [$($value,)+ ..] = call.arguments;
                $(let $value = $kind::decode($value, tracer, call)?;)+
                self(tracer, call, $($value),+)
            }
        }
    )*};
}

handlers!((a: A) (a: A, b: B) (a: A, b: B, c: C) (a: A, b: B, c: C, d: D) (a: A, b: B, c: C, d: D, e: E));

/// Turns a [`Typed`] handler into a plain one.
macro_rules! typed {
    ($handler:path) => {
        |tracer, call| $crate::linux::calls::arguments::Typed::invoke($handler, tracer, call)
    };
}

pub(crate) use typed;
