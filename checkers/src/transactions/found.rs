//! Collects direct anomalies, which need no cycle of dependencies.

use crate::history::OperationId;
use crate::verdict::Anomaly;

/// The first few anomalies of each name.
#[derive(Default)]
pub(super) struct Found(pub Vec<Anomaly>);

/// The most direct anomalies of one name that are reported.
const REPORTED: usize = 5;

impl Found {
    pub(crate) fn add(&mut self, name: &'static str, rows: &[u32], sentence: impl FnOnce() -> String) {
        if self.0.iter().filter(|anomaly| anomaly.name == name).count() >= REPORTED {
            return;
        }
        let mut proof: Vec<OperationId> = rows.iter().map(|&row| OperationId(row)).collect();
        proof.sort_unstable();
        proof.dedup();
        self.0.push(Anomaly { name, proof, sentence: sentence(), ..Anomaly::default() });
    }

    /// Adds a read of an aborted or intermediate write. Blames the reader, even if the writer ends later.
    pub(crate) fn add_read(
        &mut self,
        name: &'static str,
        [reader, writer]: [u32; 2],
        sentence: impl FnOnce() -> String,
    ) {
        let known = self.0.len();
        self.add(name, &[reader, writer], sentence);
        if let Some(added) = self.0.get_mut(known).filter(|_| reader != writer) {
            added.sources.push(OperationId(writer));
        }
    }
}
