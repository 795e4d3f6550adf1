//! A real connection to a server, with all bytes that went through it.

use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::Path;

use super::gate::Pid;

/// The most bytes that a server may send on one connection. It ends a query with endless output before memory does.
pub(crate) const MAX_OUTPUT: usize = 512 << 20;

pub(crate) struct Connection {
    stream: UnixStream,
    /// The process that serves it.
    pub owner: Pid,
    /// The bytes of the client.
    pub input: Vec<u8>,
    /// The bytes of the server.
    pub output: Vec<u8>,
    /// The part of `input` that the socket has taken.
    written: usize,
    /// True if the end of the input has yet to be passed on.
    is_closing: bool,
    pub is_closed_by_server: bool,
}

impl Connection {
    pub(crate) fn open(socket: &Path, owner: Pid) -> io::Result<Connection> {
        let stream = UnixStream::connect(socket)?;
        stream.set_nonblocking(true)?;
        let (input, output) = Default::default();
        Ok(Connection { stream, owner, input, output, written: 0, is_closing: false, is_closed_by_server: false })
    }

    /// The server reads the end of the stream after the input so far.
    pub(crate) fn end_input(&mut self) {
        self.is_closing = true;
    }

    /// The server's further writes fail, as on a connection that was reset.
    pub(crate) fn reset(&self) {
        _ = self.stream.shutdown(Shutdown::Both);
    }

    /// Passes on as much input as the socket takes. Returns true if the server has something new to read.
    pub(crate) fn write(&mut self) -> bool {
        let before = self.written;
        while self.written < self.input.len() {
            match self.stream.write(&self.input[self.written..]) {
                Ok(length) => self.written += length,
                Err(_) => return self.written > before,
            }
        }
        let ends = std::mem::take(&mut self.is_closing);
        if ends {
            _ = self.stream.shutdown(Shutdown::Write);
        }
        ends || self.written > before
    }

    /// Collects the server's output. Returns true if there was any.
    pub(crate) fn read(&mut self) -> bool {
        let before = self.output.len();
        let read = self.stream.read_to_end(&mut self.output);
        self.is_closed_by_server = !read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        self.output.len() > before
    }
}
