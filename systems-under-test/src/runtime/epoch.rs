//! **Epochs:** each process that starts on a disk begins the next epoch of that disk. Messages carry the epoch, so that
//! messages to or from an earlier process are recognised.

use std::io;

use crate::system::Disk;

/// The name of a file with one byte for each process.
const EPOCHS: &str = "epochs";

/// Begins the next epoch of a disk and returns its number, from 1. The number is durable then, so no later process
/// gets the same one.
///
/// # Errors
/// If the disk fails or is full.
pub(crate) async fn begin(disk: &Disk) -> io::Result<u32> {
    let is_known = disk.list().iter().any(|name| name == EPOCHS);
    let earlier = if is_known { disk.read(EPOCHS)?.len() } else { 0 };
    disk.append(EPOCHS, &[1])?;
    disk.sync(EPOCHS).await?;
    disk.sync_directory().await?;
    Ok(earlier as u32 + 1)
}
