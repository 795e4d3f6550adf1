//! Keeps the code of the built-in nodes in this package.

use crate::system::Sent;

/// Boxes the future of a built-in node. Its code is then compiled in this package, with the functions that it calls,
/// and not again in each package that runs the system.
pub(crate) fn boxed<T>(node: impl Future<Output = T> + Send + 'static) -> Sent<'static, T> {
    Box::pin(node)
}
