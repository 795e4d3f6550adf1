//! The workloads and checks that only the servers of a system file have.

mod commands;
mod deleting;
mod lock;
mod own;
mod program;
mod queue;
mod rules;

use shakedown_checkers::Rule;
use shakedown_checkers::locks::TOKENS_GROW;
use shakedown_workloads::bank::{NO_OVERDRAFT, TOTALS_CONSTANT};

pub(crate) use commands::Commands;
pub(crate) use commands::draw_start;
pub(crate) use deleting::Deleting;
pub(crate) use lock::Lock;
pub(crate) use own::Own;
pub(crate) use own::{OWN, was_refused};
pub(crate) use program::SystemFile;
pub(crate) use queue::Queue;
pub(crate) use rules::Rules;
pub(crate) use rules::WRONG_FINAL_STATE;

/// The rules of these workloads and of the bank, which a mode can claim.
pub(crate) const RULES: [Rule; 5] = [TOTALS_CONSTANT, NO_OVERDRAFT, queue::EXACTLY_ONCE, lock::EXCLUSIVE, TOKENS_GROW];
