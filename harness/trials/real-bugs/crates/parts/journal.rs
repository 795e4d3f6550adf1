//! A log of records in a file, for services that keep their state in it.
use std::fs::{File, OpenOptions, create_dir_all, read};
use std::io::{Result, Write};

/// The file. After a power loss, it ends with the last record that is whole.
pub struct Journal(File);

impl Journal {
    /// Opens the journal, or creates it, and returns its records.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn open() -> Result<(Journal, Vec<Vec<u8>>)> {
        create_dir_all("data")?;
        let bytes = read("data/journal").unwrap_or_default();
        let (mut records, mut whole) = (Vec::new(), 0);
        while let Some(record) = whole_record(&bytes[whole..]) {
            records.push(record.to_vec());
            whole += record.len() + 8;
        }
        let file = OpenOptions::new().create(true).append(true).open("data/journal")?;
        file.set_len(whole as u64)?;
        file.sync_all()?;
        for directory in ["data", "."] {
            File::open(directory)?.sync_all()?;
        }
        Ok((Journal(file), records))
    }

    /// Appends records and syncs them.
    ///
    /// # Errors
    /// If the disk fails. The process must then end: a later sync may succeed without these records.
    pub fn append(&mut self, records: &[Vec<u8>]) -> Result<()> {
        let bytes = records.iter().flat_map(|record| {
            let length = (record.len() as u32).to_be_bytes();
            [&length[..], &crc32fast::hash(record).to_be_bytes(), record].concat()
        });
        self.0.write_all(&bytes.collect::<Vec<u8>>())?;
        self.0.sync_data()
    }
}

/// The first record, unless it is torn. A record has a length, a checksum and its bytes, of which there is at least one.
fn whole_record(bytes: &[u8]) -> Option<&[u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (sum, rest) = rest.split_first_chunk::<4>()?;
    let record = rest.get(..u32::from_be_bytes(*length) as usize).filter(|record| !record.is_empty())?;
    (crc32fast::hash(record) == u32::from_be_bytes(*sum)).then_some(record)
}
