//! Reads bytes as rows of a table: events, or operations with a start and an end.

#![no_main]

mod claims;

const HEADERS: [&[u8]; 2] =
    [b"time,process,type,f,key,value\n5,0,invoke,read,7,\n", b"client;op;key;value;start;end\n0;write;7;1;5;9\n"];

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| match bytes.split_first() {
    Some((first, rest)) => claims::check(HEADERS[usize::from(first % 2)], rest),
    None => {}
});
