//! Stands in for the functions of libm that the binary uses, so that it need not load that library.
//!
//! Only the binary is linked with `--wrap` for them (`harness/build.rs`). Other programs never call these definitions.
//! The last bit of a result may differ from that of glibc. Plans round these results to far coarser integers.

#[unsafe(no_mangle)]
extern "C" fn __wrap_exp(x: f64) -> f64 {
    libm::exp(x)
}

#[unsafe(no_mangle)]
extern "C" fn __wrap_hypot(x: f64, y: f64) -> f64 {
    libm::hypot(x, y)
}

#[unsafe(no_mangle)]
extern "C" fn __wrap_log(x: f64) -> f64 {
    libm::log(x)
}

#[unsafe(no_mangle)]
extern "C" fn __wrap_log10(x: f64) -> f64 {
    libm::log10(x)
}

#[unsafe(no_mangle)]
extern "C" fn __wrap_pow(x: f64, y: f64) -> f64 {
    libm::pow(x, y)
}
