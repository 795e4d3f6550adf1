//! Reads bytes as a mapping and, behind the first zero, as a file under that mapping.

#![no_main]

use shakedown_checkers::history::{Mapping, ReadOptions, Reader};

const HEAD: &str = r#"schema = "shakedown/mapping/1"
take = { process = "p", f = "f", value = "a.0", result = "r.v", start = "s", end = "e" }
"#;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let (rules, records) = bytes.split_at(bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len()));
    match Mapping::parse(&format!("{HEAD}{}", String::from_utf8_lossy(rules))) {
        Err(error) => assert!(error.line() >= 1),
        Ok(mapping) => {
            assert!(Mapping::parse(&mapping.to_string()).is_ok(), "a printed mapping can be parsed");

            let file = std::env::temp_dir().join(format!("shakedown-fuzz-{}", std::process::id()));
            std::fs::write(&file, records.get(1..).unwrap_or_default()).expect("files can be written");
            _ = Reader::default().with_mapping(mapping).history(&file, &ReadOptions::default());
        }
    }
});
