//! Starts the commands of the simulation, and serves their standard streams.

use std::collections::VecDeque;
use std::ffi::CString;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use libc::*;
use rustix::buffer::spare_capacity;
use shakedown_machine::rights::Right;

use super::Tracer;
use super::host::Source;
use super::thread::Process;
use crate::linux::calls::status::Inode;
use crate::linux::calls::transfer::message::Message;
use crate::linux::calls::{Call, Failure};
use crate::linux::protocol::Notice;
use crate::linux::sys::descriptors::is_ready;
use crate::linux::sys::process::Launch;
use crate::linux::sys::tracee::{self, Tid};
use crate::linux::{Context, Privileged};
use crate::{Command, Crash, Error, ProgramId, Stream};

/// The size of the stack decides where libraries are mapped. A core limit of 1 also stops dumps into a pipe.
const LIMITS: &[(u32, u64)] = &[(RLIMIT_STACK, 8 << 20), (RLIMIT_NOFILE, 65_536), (RLIMIT_CORE, 1)];

/// Turns off `rdrand` and `rdseed` in OpenSSL, for CPUs that can't trap `cpuid`.
const OPENSSL_MASK: &str = "~0x4000000000000000:~0x40000";

pub(crate) struct Program {
    pub host: usize,
    path: String,
    /// The first process, which leads the group.
    pub group: Tid,
    input: Option<OwnedFd>,
    queued_input: VecDeque<u8>,
    is_input_complete: bool,
    outputs: Vec<(Stream, OwnedFd)>,
    stage: Stage,
    /// The statuses with which its orphans may end after SIGTERM.
    harmless: Vec<i32>,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Running,
    /// Its host got SIGTERM.
    Terminating,
    /// Its first process has died of that signal, as a wrapper script does. The server may be among the orphans.
    Orphaned,
    Ended,
}

impl Tracer {
    /// With `streams_of`, the program gets the standard streams of that process, which may be on another host.
    pub(super) fn spawn(
        &mut self,
        id: ProgramId,
        host: usize,
        mut command: Command,
        streams_of: Option<Tid>,
    ) -> Result<(), Error> {
        self.hosts_interact |= streams_of.is_some();
        if !self.cpu.traps_cpuid {
            command.env.entry("OPENSSL_ia32cap".to_owned()).or_insert_with(|| OPENSSL_MASK.to_owned());
        }

        let program = match self.fork(id, host, &command, streams_of) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(self.out_of_processes()),
            forked => forked.context("starting a program")?,
        };
        let child = program.group;
        child.seize().needing(Right::Tracing)?;

        let process = Process::new(child, host, id, self.name_index(Path::new(&program.path)))
            .needing(Right::Call("pidfd_open"))?;
        process.duplicate(0).needing(Right::Call("pidfd_getfd"))?;

        self.programs.insert(id, program);
        self.processes.insert(child, process);
        self.add_thread(child, host, child);

        // This byte releases the child, which runs until its filter stops it at `execve`.
        self.write_input(id, &[0]);
        match self.await_stop(child).and_then(|_| self.read_call(child)) {
            Ok(call) => self.thread(child).call = Some(call),
            Err(Failure::Fatal(error)) => return Err(error),
            Err(Failure::Gone | Failure::Errno(_)) => {}
        }
        Ok(())
    }

    fn fork(&self, id: ProgramId, host: usize, command: &Command, streams_of: Option<Tid>) -> io::Result<Program> {
        let (their_input, input) = io::pipe()?;
        let (output, their_output) = io::pipe()?;
        let (errors, their_errors) = io::pipe()?;

        let ours: [OwnedFd; 3] = [input.into(), output.into(), errors.into()];
        for pipe in &ours {
            rustix::io::ioctl_fionbio(pipe, true)?;
            self.hosts[host].epoll.add(pipe, EPOLLIN | EPOLLOUT, Source::Pipes(id).token())?;
        }

        let lender = streams_of.and_then(|process| self.processes.get(&process));
        let stream = |number, own: OwnedFd| lender.and_then(|lender| lender.duplicate(number).ok()).unwrap_or(own);

        let variables = command.env.iter().map(|(name, value)| CString::new(format!("{name}={value}")));
        let has_image = self.views.root_of(host).is_some();
        let path = command.words.first().cloned().unwrap_or_default();
        let found = if has_image { search_path(&path, command) } else { None };
        let launch = Launch {
            path: CString::new(found.as_deref().unwrap_or(path.as_ref()).as_os_str().as_bytes())?,
            words: command.words.iter().map(|word| CString::new(word.as_str())).collect::<Result<_, _>>()?,
            variables: variables.collect::<Result<_, _>>()?,
            directory: CString::new(command.directory.as_os_str().as_bytes())?,
            gate: their_input.try_clone()?.into(),
            stdio: [stream(0, their_input.into()), stream(1, their_output.into()), stream(2, their_errors.into())],
            namespaces: self.hosts[host].namespaces.files(),
            has_read_only_root: self.views.root_of(host).is_some_and(|root| root.is_read_only),
            limits: LIMITS,
            filter: if has_image { &self.filter_in_images } else { &self.filter },
        };

        let [input, output, errors] = ours;
        Ok(Program {
            host,
            path,
            group: launch.fork()?,
            input: Some(input),
            queued_input: VecDeque::new(),
            is_input_complete: false,
            outputs: vec![(Stream::Output, output), (Stream::Errors, errors)],
            stage: Stage::Running,
            harmless: Vec::new(),
        })
    }

    pub(super) fn write_input(&mut self, id: ProgramId, bytes: &[u8]) {
        if let Some(program) = self.programs.get_mut(&id) {
            program.queued_input.extend(bytes);
            program.flush_input();
        }
    }

    pub(super) fn close_input(&mut self, id: ProgramId) {
        if let Some(program) = self.programs.get_mut(&id) {
            program.is_input_complete = true;
            program.flush_input();
        }
    }

    pub(super) fn serve_pipes(&mut self, id: ProgramId) {
        let Some(program) = self.programs.get_mut(&id) else { return };
        let notices = &mut self.hosts[program.host].notices;

        program.flush_input();
        program.outputs.retain(|(stream, pipe)| {
            let mut bytes = Vec::new();
            let is_open = drain(pipe, &mut bytes);

            if !bytes.is_empty() {
                notices.push(Notice::Wrote(id, *stream, bytes));
            }
            if !is_open {
                notices.push(Notice::Closed(id, *stream));
            }
            is_open
        });
    }

    /// If a call writes to a standard stream of its program, passes the bytes on without the pipe, which could be full.
    /// Returns their number.
    pub(super) fn pass_on_output(&mut self, call: &mut Call) -> Option<i64> {
        let target = call.descriptor.borrow().as_ref().map(|descriptor| descriptor.status)?;
        if ![SYS_write, SYS_writev].contains(&call.number) || target.st_mode & S_IFMT != S_IFIFO {
            return None;
        }

        let id = self.processes[&call.process].program;
        let is_target =
            |pipe: &OwnedFd| rustix::fs::fstat(pipe).is_ok_and(|own| Inode::new(&own) == Inode::new(&target));
        let &(stream, _) = self.programs.get(&id)?.outputs.iter().find(|(_, pipe)| is_target(pipe))?;

        let bytes = Message::new(call).ok()?.gather(0, usize::MAX).ok()?;
        let length = bytes.len() as i64;
        call.note_written(&bytes);

        self.serve_pipes(id);
        self.hosts[call.host].notices.push(Notice::Wrote(id, stream, bytes));
        Some(length)
    }

    pub(super) fn kill_program(&mut self, id: ProgramId) -> Result<(), Error> {
        let Some(&Program { host, group, .. }) = self.programs.get(&id) else { return Ok(()) };

        for process in self.processes_of(host) {
            if process == group || tracee::group_of(process) == Some(group) {
                self.kill_process(process)?;
            }
        }
        Ok(())
    }

    pub(super) fn watch_orphans(&mut self, host: usize, harmless: &[i32]) {
        for program in self.programs.values_mut() {
            if program.host == host && program.stage == Stage::Running {
                program.stage = Stage::Terminating;
                program.harmless = harmless.to_vec();
            }
        }
    }

    /// Reports the end of a program, if the death of this process decides it.
    pub(super) fn note_death_in_program(&mut self, id: Tid, process: &Process, status: i32) {
        let Some(program) = self.programs.get_mut(&process.program) else { return };
        let is_crash = WIFSIGNALED(status) && CRASHES.contains(&WTERMSIG(status));
        if is_crash && id != program.group {
            let name = self.journal.program_names[usize::from(process.name)].clone();
            self.crashes.push((process.program, Crash { name, signal: WTERMSIG(status) }));
        }

        let is_sigterm = WIFSIGNALED(status) && WTERMSIG(status) == libc::SIGTERM;
        let has_others = self.processes.values().any(|other| other.program == process.program);

        // A server may get its turn before its wrappers have had theirs to die in.
        let living_parent = process.parent.filter(|parent| self.processes.contains_key(parent));
        let is_failed_orphan =
            || !program.harmless.contains(&as_in_shell(status)) && living_parent.is_none_or(dies_of_sigterm);

        match program.stage {
            Stage::Terminating if id == program.group && is_sigterm && has_others => program.stage = Stage::Orphaned,
            Stage::Running | Stage::Terminating if id == program.group => {
                self.report_end(process.program, process.has_executed, status)
            }
            Stage::Terminating if dies_of_sigterm(program.group) && is_failed_orphan() => {
                self.report_end(process.program, true, status)
            }
            Stage::Orphaned if is_failed_orphan() => self.report_end(process.program, true, status),
            Stage::Orphaned if !has_others => self.report_end(process.program, true, libc::SIGTERM),
            _ => {}
        }
    }

    fn report_end(&mut self, id: ProgramId, has_executed: bool, status: i32) {
        self.serve_pipes(id);
        let Some(program) = self.programs.get_mut(&id) else { return };
        program.stage = Stage::Ended;

        // Without events, `poll` reports only that no reader is left.
        program.input.take_if(|pipe| is_ready(pipe, 0));

        let result = match WEXITSTATUS(status) {
            _ if WIFSIGNALED(status) => Err(format!("signal {}", WTERMSIG(status))),
            0 => Ok(()),
            code if has_executed => Err(format!("exit status {code}")),
            error => Err(format!("can't start {}: {}", program.path, io::Error::from_raw_os_error(error))),
        };
        let status = (has_executed || WIFSIGNALED(status)).then_some(status);
        self.hosts[program.host].notices.push(Notice::Ended { program: id, result, status });
    }
}

/// Finds a program in the entered view, as a shell does.
fn search_path(name: &str, command: &Command) -> Option<PathBuf> {
    if name.contains('/') {
        return None;
    }

    let mut files = command.env.get("PATH")?.split(':').map(|folder| command.directory.join(folder).join(name));
    files.find(|file| file.is_file() && rustix::fs::access(file, rustix::fs::Access::EXEC_OK).is_ok())
}

/// The signals that report a bug of the process itself.
const CRASHES: [i32; 5] = [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGABRT];

/// A status of `wait`, as a shell reports it.
fn as_in_shell(status: i32) -> i32 {
    const SIGNALLED: i32 = 128;

    if WIFSIGNALED(status) { SIGNALLED + WTERMSIG(status) } else { WEXITSTATUS(status) }
}

fn dies_of_sigterm(process: Tid) -> bool {
    let lacks_it =
        |set| process.proc_number("status", set, 16).is_some_and(|set| set & (1 << (libc::SIGTERM - 1)) == 0);
    ["SigBlk:", "SigIgn:", "SigCgt:"].into_iter().all(lacks_it)
}

impl Program {
    fn flush_input(&mut self) {
        while let Some(pipe) = &self.input
            && !self.queued_input.is_empty()
        {
            match rustix::io::write(pipe, self.queued_input.make_contiguous()) {
                Ok(written) => drop(self.queued_input.drain(..written)),
                Err(rustix::io::Errno::AGAIN) => return,
                Err(_) => self.input = None,
            }
        }

        self.queued_input.clear();
        if self.is_input_complete {
            self.input = None;
        }
    }
}

/// Reads all that a pipe holds. Returns false at its end.
fn drain(pipe: &OwnedFd, into: &mut Vec<u8>) -> bool {
    loop {
        into.reserve(PIPE_BUF);
        match rustix::io::read(pipe, spare_capacity(into)) {
            Ok(0) => return false,
            Ok(_) => {}
            Err(_) => return true,
        }
    }
}
