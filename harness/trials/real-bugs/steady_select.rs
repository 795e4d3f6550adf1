//! Replaces `random.rs` of futures-util, from which `select!` draws: the original has a generator for each thread, which
//! continues from one run to the next.

use std::cell::Cell;

std::thread_local! {
    static DRAWN: Cell<u64> = const { Cell::new(0) };
}

/// Resets the generator of this thread.
pub fn begin_anew() {
    DRAWN.set(0);
}

pub fn shuffle<T>(slice: &mut [T]) {
    for last in (1..slice.len()).rev() {
        let drawn = DRAWN.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
        DRAWN.set(drawn);
        let mixed = (drawn ^ (drawn >> 31)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 33;
        slice.swap(last, mixed as usize % (last + 1));
    }
}
