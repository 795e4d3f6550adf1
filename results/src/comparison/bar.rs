//! A bar in front of a number.

pub(super) struct Bar {
    pub width: u32,
    pub text: String,
}

impl Bar {
    /// Creates a bar that is filled to `share` of its length.
    pub(crate) fn new(share: f64, text: String) -> Bar {
        Bar { width: (share.clamp(0.0, 1.0) * 60.0).round() as u32, text }
    }
}
