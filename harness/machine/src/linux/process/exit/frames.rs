//! Asks the unwinder how a function has called `exit`, before anything unwinds.

use std::ffi::{c_int, c_void};

// The standard library links the unwinder.
unsafe extern "C" {
    fn _Unwind_Backtrace(visit: unsafe extern "C" fn(*mut c_void, *mut c_void) -> c_int, state: *mut c_void) -> c_int;
    fn _Unwind_GetRegionStart(frame: *mut c_void) -> usize;
    fn _Unwind_GetLanguageSpecificData(frame: *mut c_void) -> *const c_void;
}

/// The frames from a caller down to a callee, without the callee's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Frames {
    /// The caller is not on the stack, or was inlined.
    Absent,
    /// Unwinding passes them, because they have nothing to drop.
    Plain,
    /// One has a table of landing pads. Unwinding aborts at a call that the table omits.
    WithCleanup,
}

struct Frame {
    function: usize,
    has_cleanup: bool,
}

/// Examines the stack of this thread between two functions.
pub(crate) fn between(caller: *const (), callee: *const ()) -> Frames {
    let stack = stack();
    let callers = stack.iter().skip_while(|frame| frame.function != callee as usize).skip(1);

    let mut found = Frames::Plain;
    for frame in callers {
        if frame.has_cleanup {
            found = Frames::WithCleanup;
        }
        if frame.function == caller as usize {
            return found;
        }
    }
    Frames::Absent
}

/// The frames of this thread, the innermost first.
fn stack() -> Vec<Frame> {
    /// Returns 0, which continues the walk.
    unsafe extern "C" fn visit(frame: *mut c_void, stack: *mut c_void) -> c_int {
        // SAFETY: the unwinder passes a valid frame, and the list below, which nothing else uses during the call.
        unsafe {
            let function = _Unwind_GetRegionStart(frame);
            let has_cleanup = !_Unwind_GetLanguageSpecificData(frame).is_null();
            (*stack.cast::<Vec<Frame>>()).push(Frame { function, has_cleanup });
        }
        0
    }

    let mut stack = Vec::new();
    // SAFETY: `visit` expects a list of this type.
    unsafe { _Unwind_Backtrace(visit, (&raw mut stack).cast()) };
    stack
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    #[inline(never)]
    fn callee(caller: *const ()) -> Frames {
        black_box(between(caller, callee as *const ()))
    }

    #[inline(never)]
    fn plain() -> Frames {
        black_box(callee(plain as *const ()))
    }

    #[inline(never)]
    fn with_a_value() -> Frames {
        let _value = black_box(String::new());
        // Otherwise, the optimiser may prove that the call never unwinds.
        black_box(callee as fn(*const ()) -> Frames)(with_a_value as *const ())
    }

    #[test]
    fn a_caller_with_something_to_drop_is_noticed() {
        assert_eq!(plain(), Frames::Plain);
        assert_eq!(with_a_value(), Frames::WithCleanup);
        assert_eq!(callee(plain as *const ()), Frames::Absent);
    }
}
