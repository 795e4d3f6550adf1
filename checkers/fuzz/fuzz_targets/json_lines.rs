//! Reads bytes as JSON Lines: events, or an operation behind one that leaves a stencil.

#![no_main]

mod claims;

const HEADS: [&[u8]; 2] = [
    br#"{"process":0,"type":"invoke","#,
    br#"{"client":1,"op":"put","key":"x","value":[1,2],"host":{"n":3},"start":1.5,"end":2.5}
{"client":"#,
];

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| match bytes.split_first() {
    Some((first, rest)) => claims::check(HEADS[usize::from(first % 2)], rest),
    None => {}
});
