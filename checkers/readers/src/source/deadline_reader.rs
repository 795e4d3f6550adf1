//! Reads a source that may block forever, such as a pipe, and gives up at a deadline.

use std::io::{self, Cursor, ErrorKind, Read};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Instant;

/// The number of bytes to read at once, and of such pieces to buffer.
const PIECE: usize = 256 << 10;
const WAITING: usize = 8;

/// A source that another thread reads.
pub(crate) struct DeadlineReader {
    pieces: Receiver<io::Result<Vec<u8>>>,
    rest: Cursor<Vec<u8>>,
    deadline: Option<Instant>,
}

impl DeadlineReader {
    /// Starts reading the source. After the deadline, the thread continues until the source ends, and its data is
    /// dropped.
    pub(crate) fn new(mut source: impl Read + Send + 'static, deadline: Option<Instant>) -> DeadlineReader {
        let (send, pieces) = sync_channel(WAITING);
        std::thread::spawn(move || {
            loop {
                let mut piece = vec![0; PIECE];
                let read = match source.read(&mut piece) {
                    Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                    Ok(0) => return,
                    read => read,
                };
                let is_broken = read.is_err();
                let piece = read.map(|length| {
                    piece.truncate(length);
                    piece
                });
                if send.send(piece).is_err() || is_broken {
                    return;
                }
            }
        });
        DeadlineReader { pieces, rest: Cursor::default(), deadline }
    }
}

impl DeadlineReader {
    /// Reads available data, or waits for some until a new deadline.
    pub(crate) fn read_until(&mut self, deadline: Instant, buffer: &mut [u8]) -> io::Result<usize> {
        self.deadline = Some(deadline);
        self.read(buffer)
    }
}

impl Read for DeadlineReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.rest.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let next = match self.deadline {
                None => self.pieces.recv().map_err(|_| RecvTimeoutError::Disconnected),
                Some(deadline) => self.pieces.recv_timeout(deadline.saturating_duration_since(Instant::now())),
            };
            self.rest = match next {
                Ok(piece) => Cursor::new(piece?),
                Err(RecvTimeoutError::Disconnected) => return Ok(0),
                Err(RecvTimeoutError::Timeout) => return Err(ErrorKind::TimedOut.into()),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_stops_at_the_deadline() {
        let mut all = Vec::new();
        DeadlineReader::new(&b"whole"[..], None).read_to_end(&mut all).unwrap();
        assert_eq!(all, b"whole");
        let (reader, _writer) = io::pipe().unwrap();
        let error = DeadlineReader::new(reader, Some(Instant::now())).read_to_end(&mut all).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::TimedOut);
    }
}
