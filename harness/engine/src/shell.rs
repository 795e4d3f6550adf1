//! Quotes text for a shell, in commands that users copy.

pub use shakedown_history::internal::quoted;
