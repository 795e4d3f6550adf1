//! Classifies every system call of x86-64. The seccomp filter and the dispatch of calls are both made from this table.

mod filter;

use std::sync::LazyLock;

use libc::*;

use super::calls::arguments::typed;
use super::calls::disks::syncs;
use super::calls::network::{connections, options};
use super::calls::{
    Handler, aio, blocking, clocks, files, futex, machine, own_proc, polling, processes, signals, status, timers,
    transfer,
};
use Class::{Fixed, Free, Handled, HandledIf, Kernel, Preemptible, Unsupported};
use Test::{HasBit, IsOneOf, LacksBit};
pub(crate) use filter::filter;

#[derive(Clone, Copy)]
pub(crate) enum Class {
    /// The kernel performs the call, and the thread does not stop.
    Kernel,
    /// The call does nothing, and returns this error, as on many real machines.
    Fixed(i32),
    Handled(Handler),
    /// Handled, but it takes no time and is no step. The handler lets the kernel perform it.
    Free(Handler),
    /// Handled, and a preemption point: another thread could interfere with the call.
    Preemptible(Handler),
    /// Handled if the argument at this position passes the test, and otherwise left to the kernel.
    HandledIf(usize, Test, Handler),
    /// The call ends the run.
    Unsupported,
}

#[derive(Clone, Copy)]
pub(crate) enum Test {
    HasBit(i32),
    LacksBit(i32),
    IsOneOf(&'static [i32]),
}

pub(crate) struct Row {
    pub number: i64,
    constant: &'static str,
    class: Class,
}

macro_rules! table {
    ($($class:expr => $($call:ident)+;)*) => {
        &[$($(Row { number: $call, constant: stringify!($call), class: $class },)+)*]
    };
}

/// The kernel performs these, but they can take long, since they wait for all CPUs to forget a mapping.
pub(crate) const OF_MAPPINGS: [i64; 2] = [SYS_munmap, SYS_mremap];

/// The entrypoint of an image may become another user. A host has only one, so these calls succeed there without an effect.
pub(crate) const OF_USERS: [i64; 7] =
    [SYS_setuid, SYS_setreuid, SYS_setresuid, SYS_setgid, SYS_setregid, SYS_setresgid, SYS_setgroups];

const LOCK_COMMANDS: &[i32] = &[F_SETLK, F_SETLKW, F_OFD_SETLK, F_OFD_SETLKW];
const SOCKET_REQUESTS: &[i32] =
    &[FIONREAD as i32, TIOCOUTQ as i32, SIOCGIFADDR as i32, SIOCGIFBRDADDR as i32, SIOCGIFNETMASK as i32];

pub(crate) static TABLE: &[Row] = table! {
    // Memory
    Kernel => SYS_brk SYS_mprotect SYS_munmap SYS_mremap SYS_madvise SYS_mincore SYS_mlock SYS_mlock2
        SYS_munlock SYS_mlockall SYS_munlockall SYS_membarrier SYS_memfd_create SYS_remap_file_pages SYS_pkey_alloc
        SYS_pkey_free SYS_pkey_mprotect SYS_process_vm_readv SYS_process_vm_writev;
    HandledIf(3, LacksBit(MAP_ANONYMOUS), typed!(files::map)) => SYS_mmap;
    HandledIf(2, HasBit(MS_SYNC), typed!(syncs::of_mappings)) => SYS_msync;

    // Descriptors
    Kernel => SYS_close SYS_close_range SYS_dup SYS_dup2 SYS_dup3 SYS_pipe SYS_pipe2 SYS_socketpair SYS_lseek
        SYS_eventfd SYS_eventfd2 SYS_epoll_create SYS_epoll_create1 SYS_epoll_ctl;
    Preemptible(transfer::receive) => SYS_read SYS_readv SYS_pread64 SYS_preadv SYS_recvfrom SYS_recvmsg SYS_recvmmsg;
    Preemptible(transfer::send) => SYS_write SYS_writev SYS_pwrite64 SYS_pwritev SYS_sendto SYS_sendmsg SYS_sendmmsg;
    Preemptible(transfer::send_file) => SYS_sendfile;
    Handled(polling::wait) => SYS_poll SYS_ppoll SYS_select SYS_pselect6 SYS_epoll_wait SYS_epoll_pwait;

    // Files
    Kernel => SYS_access SYS_faccessat SYS_faccessat2 SYS_getcwd SYS_chdir SYS_fchdir SYS_getdents SYS_readlink
        SYS_readlinkat SYS_umask SYS_readahead SYS_fadvise64 SYS_setxattr SYS_lsetxattr SYS_fsetxattr SYS_getxattr SYS_lgetxattr
        SYS_fgetxattr SYS_listxattr SYS_llistxattr SYS_flistxattr SYS_removexattr SYS_lremovexattr SYS_fremovexattr
        SYS_inotify_init SYS_inotify_init1 SYS_inotify_rm_watch;
    Preemptible(files::open) => SYS_open SYS_openat SYS_creat;
    Preemptible(files::create) => SYS_mkdir SYS_mkdirat SYS_mknod SYS_mknodat SYS_symlink SYS_symlinkat;
    Preemptible(files::change_names) => SYS_rename SYS_renameat SYS_renameat2 SYS_link SYS_linkat SYS_unlink
        SYS_unlinkat SYS_rmdir;
    Preemptible(files::resize) => SYS_truncate SYS_ftruncate;
    Preemptible(typed!(files::allocate)) => SYS_fallocate;
    Preemptible(typed!(syncs::of_file)) => SYS_fsync SYS_fdatasync;
    Handled(syncs::of_all_disks) => SYS_sync;
    Handled(typed!(syncs::of_disk)) => SYS_syncfs;
    // It flushes neither metadata nor the cache of the disk, so it makes nothing durable.
    Handled(machine::ignore) => SYS_sync_file_range;
    Handled(files::set_times) => SYS_utime SYS_utimes SYS_futimesat SYS_utimensat;
    Free(files::change_mode) => SYS_chmod SYS_fchmod SYS_fchmodat;
    Free(files::change_owner) => SYS_chown SYS_fchown SYS_lchown SYS_fchownat;
    Free(own_proc::list) => SYS_getdents64;
    Handled(files::watch) => SYS_inotify_add_watch;
    Handled(status::stat) => SYS_stat SYS_lstat SYS_fstat SYS_newfstatat;
    Handled(status::statx) => SYS_statx;
    Handled(status::statfs) => SYS_statfs SYS_fstatfs;

    // Linux AIO. Like the kernel, it can't cancel a request for a file.
    Handled(typed!(aio::set_up)) => SYS_io_setup;
    Handled(typed!(aio::destroy)) => SYS_io_destroy;
    Preemptible(typed!(aio::submit)) => SYS_io_submit;
    Handled(typed!(aio::take_events)) => SYS_io_getevents;
    Fixed(EINVAL) => SYS_io_cancel;

    // Locks and System V
    Kernel => SYS_set_robust_list SYS_get_robust_list SYS_shmget SYS_shmat SYS_shmdt SYS_shmctl SYS_semget SYS_semctl
        SYS_msgget SYS_msgctl;
    Preemptible(futex::futex) => SYS_futex;
    Preemptible(blocking::acquire) => SYS_flock SYS_semop SYS_semtimedop SYS_msgsnd SYS_msgrcv;
    HandledIf(1, IsOneOf(LOCK_COMMANDS), blocking::lock_range) => SYS_fcntl;

    // Sockets
    Handled(typed!(connections::socket)) => SYS_socket;
    Handled(connections::bind) => SYS_bind;
    Handled(connections::listen) => SYS_listen;
    Preemptible(connections::connect) => SYS_connect;
    Preemptible(connections::accept) => SYS_accept SYS_accept4;
    Preemptible(connections::shut_down) => SYS_shutdown;
    Handled(connections::name) => SYS_getsockname SYS_getpeername;
    Handled(typed!(options::set)) => SYS_setsockopt;
    Handled(typed!(options::get)) => SYS_getsockopt;
    HandledIf(1, IsOneOf(SOCKET_REQUESTS), typed!(options::control)) => SYS_ioctl;

    // Time
    Handled(clocks::clock_gettime) => SYS_clock_gettime;
    Handled(clocks::gettimeofday) => SYS_gettimeofday;
    Handled(clocks::time) => SYS_time;
    Kernel => SYS_clock_getres;
    Handled(typed!(clocks::adjust)) => SYS_adjtimex;
    Handled(typed!(clocks::adjust_clock)) => SYS_clock_adjtime;
    Handled(clocks::sleep) => SYS_nanosleep SYS_clock_nanosleep;
    Handled(clocks::yield_now) => SYS_sched_yield;
    Handled(timers::alarm) => SYS_alarm;
    Handled(typed!(timers::interval_timer)) => SYS_getitimer SYS_setitimer;
    Handled(typed!(timers::create)) => SYS_timer_create;
    Handled(timers::posix_timer) => SYS_timer_settime SYS_timer_gettime SYS_timer_getoverrun SYS_timer_delete;
    Handled(timers::create_file) => SYS_timerfd_create;
    Handled(timers::file_timer) => SYS_timerfd_settime SYS_timerfd_gettime;

    // Processes. ptrace reports new ones without the filter.
    Kernel => SYS_clone SYS_fork SYS_vfork SYS_getpid SYS_getppid SYS_gettid SYS_getpgid SYS_getpgrp SYS_setpgid
        SYS_getsid SYS_setsid SYS_pidfd_open SYS_pidfd_getfd SYS_arch_prctl SYS_set_thread_area SYS_get_thread_area
        SYS_modify_ldt SYS_personality SYS_getrlimit SYS_setrlimit SYS_prlimit64 SYS_kcmp;
    Kernel => SYS_getuid SYS_geteuid SYS_getresuid SYS_getgid SYS_getegid SYS_getresgid SYS_getgroups SYS_setuid
        SYS_setreuid SYS_setresuid SYS_setfsuid SYS_setgid SYS_setregid SYS_setresgid SYS_setfsgid SYS_setgroups
        SYS_capget SYS_capset;
    Handled(processes::execute) => SYS_execve SYS_execveat;
    Handled(processes::exit_thread) => SYS_exit;
    Handled(processes::exit_process) => SYS_exit_group;
    Handled(processes::wait) => SYS_wait4 SYS_waitid;
    Handled(processes::set_tid_address) => SYS_set_tid_address;
    HandledIf(0, IsOneOf(&[PR_SET_PDEATHSIG, PR_SET_TSC, PR_SET_SECCOMP]), typed!(processes::control)) => SYS_prctl;

    // Signals
    Kernel => SYS_rt_sigaction SYS_rt_sigprocmask SYS_rt_sigpending SYS_rt_sigreturn SYS_sigaltstack SYS_restart_syscall;
    Preemptible(signals::send) => SYS_kill SYS_tkill SYS_tgkill SYS_rt_sigqueueinfo SYS_rt_tgsigqueueinfo
        SYS_pidfd_send_signal;
    Handled(signals::wait) => SYS_pause SYS_rt_sigsuspend SYS_rt_sigtimedwait;
    Handled(signals::create_file) => SYS_signalfd SYS_signalfd4;

    // The machine
    Kernel => SYS_uname SYS_getpriority SYS_ioprio_get SYS_sched_getparam SYS_sched_getscheduler SYS_sched_getattr
        SYS_sched_get_priority_max SYS_sched_get_priority_min;
    Handled(machine::ignore) => SYS_sched_setaffinity SYS_sched_setparam SYS_sched_setscheduler SYS_sched_setattr
        SYS_setpriority SYS_ioprio_set;
    Handled(machine::getrandom) => SYS_getrandom;
    Handled(machine::getrusage) => SYS_getrusage;
    Handled(machine::times) => SYS_times;
    Handled(machine::sysinfo) => SYS_sysinfo;
    Handled(machine::getcpu) => SYS_getcpu;
    Handled(typed!(machine::affinity)) => SYS_sched_getaffinity;

    // The C library does without these.
    Fixed(ENOSYS) => SYS_rseq SYS_clone3;

    // Most programs expect kernels or files without these, and fall back to other calls.
    Handled(machine::refuse::<ENOSYS>) => SYS_openat2 SYS_epoll_pwait2 SYS_preadv2 SYS_pwritev2 SYS_copy_file_range
        SYS_io_uring_setup SYS_io_uring_enter SYS_io_uring_register SYS_io_pgetevents
        SYS_futex_waitv SYS_futex_wake SYS_futex_wait SYS_futex_requeue
        SYS_mbind SYS_get_mempolicy SYS_set_mempolicy SYS_set_mempolicy_home_node SYS_migrate_pages SYS_move_pages
        SYS_userfaultfd SYS_perf_event_open SYS_seccomp SYS_landlock_create_ruleset SYS_landlock_add_rule
        SYS_landlock_restrict_self SYS_add_key SYS_request_key SYS_keyctl SYS_name_to_handle_at SYS_memfd_secret
        SYS_process_madvise SYS_process_mrelease SYS_cachestat SYS_fchmodat2 SYS_map_shadow_stack SYS_statmount
        SYS_listmount SYS_lsm_get_self_attr SYS_lsm_set_self_attr SYS_lsm_list_modules SYS_mseal SYS_setxattrat
        SYS_getxattrat SYS_listxattrat SYS_removexattrat SYS_file_getattr SYS_file_setattr SYS_sched_rr_get_interval;
    Handled(machine::refuse::<EINVAL>) => SYS_splice SYS_tee SYS_vmsplice;

    // Linux has removed these, or never had them.
    Fixed(ENOSYS) => SYS_uselib SYS_ustat SYS_sysfs SYS__sysctl SYS_nfsservctl SYS_getpmsg SYS_putpmsg SYS_afs_syscall
        SYS_tuxcall SYS_security SYS_lookup_dcookie SYS_epoll_ctl_old SYS_epoll_wait_old SYS_vserver;

    // These need privileges.
    Fixed(EPERM) => SYS_settimeofday SYS_clock_settime SYS_sethostname SYS_setdomainname SYS_syslog SYS_vhangup SYS_acct
        SYS_swapon SYS_swapoff SYS_reboot SYS_iopl SYS_ioperm SYS_init_module SYS_finit_module SYS_delete_module
        SYS_kexec_load SYS_kexec_file_load SYS_quotactl SYS_quotactl_fd SYS_open_by_handle_at;

    Unsupported => SYS_ptrace SYS_bpf SYS_unshare SYS_setns SYS_chroot SYS_pivot_root SYS_mount SYS_umount2
        SYS_mount_setattr SYS_move_mount SYS_open_tree SYS_open_tree_attr SYS_fsopen SYS_fsconfig SYS_fsmount SYS_fspick
        SYS_fanotify_init SYS_fanotify_mark SYS_mq_open SYS_mq_unlink SYS_mq_timedsend SYS_mq_timedreceive SYS_mq_notify
        SYS_mq_getsetattr;
};

macro_rules! numbers {
    ($($call:ident = $number:literal)*) => { $(#[allow(non_upper_case_globals)] const $call: i64 = $number;)* };
}

// The calls that the crate libc does not name.
numbers! {
    SYS_io_pgetevents = 333 SYS_cachestat = 451 SYS_map_shadow_stack = 453 SYS_futex_wake = 454 SYS_futex_wait = 455
    SYS_futex_requeue = 456 SYS_statmount = 457 SYS_listmount = 458 SYS_lsm_get_self_attr = 459
    SYS_lsm_set_self_attr = 460 SYS_lsm_list_modules = 461 SYS_setxattrat = 463 SYS_getxattrat = 464
    SYS_listxattrat = 465 SYS_removexattrat = 466 SYS_open_tree_attr = 467 SYS_file_getattr = 468 SYS_file_setattr = 469
}

static BY_NUMBER: LazyLock<[Option<&Row>; 512]> = LazyLock::new(|| {
    let mut rows = [None; _];
    for row in TABLE {
        let earlier = rows[row.number as usize].replace(row);
        assert!(earlier.is_none(), "{} is classified twice", row.constant);
    }
    rows
});

pub(crate) fn row(number: i64) -> Option<&'static Row> {
    *BY_NUMBER.get(number as usize)?
}

pub(crate) fn class(number: i64) -> Class {
    row(number).map_or(Unsupported, |row| row.class)
}

pub(crate) fn name(number: i64) -> &'static str {
    row(number).map_or("unknown", |row| &row.constant["SYS_".len()..])
}
