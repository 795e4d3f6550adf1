//! Follows `clone`, `execve` and the deaths of threads. Each is awaited in full before anything else runs.

use std::path::{Path, PathBuf};

use libc::*;

use super::Tracer;
use super::procfs::Mapping;
use super::scheduler::Step;
use super::thread::{Ending, Process, Reason, Thread, Wait};
use crate::Error;
use crate::linux::calls::{Failure, futex};
use crate::linux::sys::cpu::ARCH_SET_CPUID;
use crate::linux::sys::tracee::{self, Registers, SYSCALL_INSTRUCTION, Tid};

/// Where programs map the clock page. It lies far below their libraries, but within the range that ThreadSanitizer
/// leaves to a program.
const VDSO_ADDRESS: u64 = 0x7f00_0000_0000;

const CODE_SEGMENT_64: u64 = 0x33;
const WORD: u64 = 8;
/// Programs compute much more at their start than later, for each stop.
const STEPS_OF_EXEC: u64 = 500;

impl Tracer {
    pub(super) fn add_thread(&mut self, thread: Tid, host: usize, process: Tid) {
        self.threads.insert(thread, Box::new(Thread::new(host, process)));
        self.hosts[host].ready.push_back(thread);
    }

    fn remove_thread(&mut self, thread: Tid) -> Option<Box<Thread>> {
        self.wake(thread);

        let state = self.threads.remove(&thread)?;
        self.hosts[state.host].ready.retain(|ready| *ready != thread);
        Some(state)
    }

    pub(super) fn adopt_child(&mut self, creator: Tid, event: i32) -> Result<Step, Failure> {
        let child = creator.new_child()?;
        if !self.early_children.remove(&child) {
            rustix::io::retry_on_intr(|| tracee::wait(Some(child)))?;
        }

        self.check_count()?;
        let call = self.read_call(creator)?;
        let flags = if call.number == SYS_clone { call.int(0) } else { 0 };
        if flags & (CLONE_NEWUSER | CLONE_NEWPID) != 0 {
            return Err(self.unsupported(creator, "a new namespace"));
        }
        if flags & CLONE_THREAD != 0 {
            self.add_thread(child, call.host, call.process);
            self.process(call.process).has_threads = true;
            return Ok(Step::Continues);
        }

        let parent = self.process(call.process);
        let mut process = Process::new(child, call.host, parent.program, parent.name)?;
        process.parent = if flags & CLONE_PARENT == 0 { Some(call.process) } else { parent.parent };
        process.has_signalfd = parent.has_signalfd;
        process.breakpoints = parent.breakpoints.clone();
        if flags & CLONE_CHILD_CLEARTID != 0 {
            process.tid_address = call.arguments[3];
        }

        self.processes.insert(child, process);
        self.add_thread(child, call.host, child);
        if event != PTRACE_EVENT_VFORK {
            return Ok(Step::Continues);
        }

        self.process(child).vfork_caller = Some(creator);
        Ok(Step::Waits(Wait::because(Reason::Vfork)))
    }

    /// Prepares a process whose `execve` has succeeded. The caller continues as a new main thread.
    pub(super) fn begin_program(&mut self, caller: Tid) -> Result<Step, Failure> {
        let Thread { host, process: id, .. } = *self.thread(caller);
        for thread in self.threads_of(id) {
            self.remove_thread(thread);
        }
        self.add_thread(id, host, id);
        self.hosts[host].timers.remove_posix_timers(id);
        self.hosts[host].contexts.remove_all(id);
        self.note_program(id);
        self.steps += STEPS_OF_EXEC;

        id.step_call()?;
        self.await_stop(id)?;
        let registers = id.registers()?;
        if registers.cs != CODE_SEGMENT_64 {
            return Err(self.unsupported(id, "32-bit code"));
        }

        let segment = self.hosts[host].clock.segment;
        self.inject(id, &registers, SYS_shmat, [segment, VDSO_ADDRESS, SHM_EXEC as u64, 0])?;
        if self.cpu.traps_cpuid {
            self.inject(id, &registers, SYS_arch_prctl, [ARCH_SET_CPUID, 0, 0, 0])?;
        }
        self.rewrite_auxiliary_vector(id, host, registers.rsp)?;

        if let Some(waiting) = self.process(id).vfork_caller.take() {
            self.wake(waiting);
        }
        Err(Failure::Gone)
    }

    fn note_program(&mut self, id: Tid) {
        let path = std::mem::take(&mut self.process(id).requested_path);
        let name = self.name_index(&path);

        let process = self.process(id);
        process.name = name;
        process.has_executed = true;
        process.tid_address = 0;
        process.has_threads = false;
        process.first_ran = None;
        process.breakpoints = process.breakpoints.after_exec();
        process.rotation = None;

        if let Ok(path) = path.canonicalize() {
            self.note_executable(path);
        }
        for mapping in id.proc_text("maps").lines().filter_map(Mapping::parse) {
            if mapping.path.starts_with('/') {
                self.note_executable(mapping.path.into());
            }
        }
    }

    /// The files of an image need no entry, because its digest covers them.
    pub(crate) fn note_executable(&mut self, path: PathBuf) {
        self.journal.executables.extend(self.views.real_file(path));
    }

    pub(super) fn name_index(&mut self, path: &Path) -> u16 {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let names = &mut self.journal.program_names;

        if let Some(index) = names.iter().position(|known| *known == name) {
            return index as u16;
        }
        names.push(name.into_owned());
        (names.len() - 1) as u16
    }

    /// Makes a system call that no handler sees, in a thread that is not in a call of its own.
    pub(super) fn inject(
        &mut self,
        thread: Tid,
        saved: &Registers,
        number: i64,
        arguments: [u64; 4],
    ) -> Result<(), Failure> {
        let [code] = thread.read_words(saved.rip)?;
        let [rdi, rsi, rdx, r10] = arguments;
        thread.patch(saved.rip, SYSCALL_INSTRUCTION.into())?;
        thread.set_registers(&Registers { rax: number as u64, rdi, rsi, rdx, r10, ..*saved })?;

        // The thread stops at the entry and the exit of the call, and before them for each pending signal.
        let mut signals = Vec::new();
        let mut call_stops = 0;
        while call_stops < 2 {
            thread.step_call()?;
            let stop = self.await_stop(thread)?;
            if stop.signal == SIGTRAP | 0x80 {
                call_stops += 1;
            } else if stop.event == 0 {
                signals.push(stop.signal);
            }
        }

        thread.patch(saved.rip, code)?;
        thread.set_registers(saved)?;
        Ok(signals.into_iter().try_for_each(|signal| tracee::send_signal(thread, signal))?)
    }

    /// The stack begins with the number of arguments, the arguments, the environment and the auxiliary vector.
    fn rewrite_auxiliary_vector(&mut self, thread: Tid, host: usize, stack: u64) -> Result<(), Failure> {
        let [arguments] = thread.read_words(stack)?;
        let mut address = stack + WORD * (arguments + 2);
        while thread.read_words(address)? != [0] {
            address += WORD;
        }

        address += WORD;
        loop {
            match thread.read_words(address)? {
                [AT_NULL, _] => return Ok(()),
                [AT_SYSINFO_EHDR, _] => thread.write_words(address + WORD, [VDSO_ADDRESS as i64])?,
                [AT_RANDOM, bytes] => thread.write(bytes, &self.hosts[host].random_bytes(16))?,
                _ => {}
            }
            address += 2 * WORD;
        }
    }

    pub(super) fn note_death(&mut self, thread: Tid, status: i32) -> Result<(), Error> {
        let Some(state) = self.remove_thread(thread) else { return Ok(()) };

        if thread == state.process {
            futex::wake_changed(self);
            return self.note_process_death(thread, status);
        }

        // The threads of a dying process are reaped in any order, so they must have no effects.
        if state.ending == Some(Ending::Caller) {
            futex::wake_changed(self);
            self.wake_where(state.host, |wait| wait.reason == Reason::Exited);
        }
        Ok(())
    }

    fn note_process_death(&mut self, id: Tid, status: i32) -> Result<(), Error> {
        let process = self.processes.remove(&id).expect("a main thread has a process");
        self.hosts[process.host].timers.remove_all(id);
        self.hosts[process.host].contexts.remove_all(id);

        if let Some(waiting) = process.vfork_caller {
            self.wake(waiting);
        }
        if let Some(parent) = process.parent {
            self.notify_process(parent, SIGCHLD);
        }
        self.note_death_in_program(id, &process, status);

        for other in self.processes_of(process.host) {
            let Some(orphan) = self.processes.get_mut(&other).filter(|other| other.parent == Some(id)) else {
                continue;
            };
            orphan.parent = other.proc_number("status", "PPid:", 10).map(|parent| Tid(parent as i32));
            if let signal @ 1.. = orphan.parent_death_signal {
                self.signal_process(other, signal)?;
            }
        }

        // The supervisor inherits the children that had ended before.
        while let Some((zombie, status)) = tracee::try_wait() {
            self.note_death(zombie, status)?;
        }
        Ok(())
    }

    /// Processes die one at a time, or their descriptors would close in any order.
    pub(crate) fn kill_process(&mut self, process: Tid) -> Result<(), Error> {
        while self.processes.contains_key(&process) {
            _ = tracee::send_signal(process, SIGKILL);
            self.thread(process).ending = Some(Ending::AllThreads);

            if let Err(Failure::Fatal(error)) = self.await_stop(process) {
                return Err(error);
            }
        }
        Ok(())
    }

    pub(super) fn kill_host(&mut self, host: usize) -> Result<(), Error> {
        for process in self.processes_of(host) {
            self.kill_process(process)?;
        }
        self.programs.retain(|_, program| program.host != host);
        self.serve_descriptors(host);

        let host = &mut self.hosts[host];
        host.notices.clear();
        host.closed_sockets.clear();
        host.timers = Default::default();
        host.needs_turn = false;
        host.busy_period = Default::default();
        Ok(())
    }
}
