// The connection of a process to the scheduler.

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "gate.h"

// Without a scheduler, the date is 2025-01-01, before every run.
struct reply now = {.pid = 2, .uptime = SECOND, .date = 1735689600 * SECOND};
__thread bool is_simulated;
static int scheduler = -1;
static bool has_waited_to_write;

bool is_scheduled(void) { return is_simulated && scheduler >= 0; }

// The scheduler kills a server by closing its connections. As after SIGKILL, none of the server's code runs any more.
// Children are reaped here, because the first process of a container often reaps no orphans.
static void die(void) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    while (syscall(SYS_wait4, -1, NULL, 0, NULL) > 0) {
    }
    _exit(EXIT_FAILURE);
}

static void receive(void) {
    ssize_t length;
    do {
        length = recv(scheduler, &now, sizeof now, MSG_WAITALL);
    } while (length < 0 && errno == EINTR);
    if (length != sizeof now) {
        die();
    }
}

void join(void) {
    // This ends a process that is busy, and would not notice a closed connection.
    syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL);
    close(scheduler);
    scheduler = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "gate.socket"};
    if (syscall(SYS_connect, scheduler, &address, sizeof address) != 0) {
        die();
    }
    receive();
}

int64_t ask(enum request request, int64_t value) {
    int64_t words[] = {request, value, now.date};
    if (send(scheduler, words, sizeof words, MSG_NOSIGNAL) != sizeof words) {
        die();
    }
    receive();
    return now.value;
}

// Only such a signal interrupts a call. Whether an ignored one is still pending depends on the other threads.
static bool has_handler(int number) {
    struct sigaction action;
    return sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN;
}

static bool has_signal_outside(const sigset_t *blocked) {
    sigset_t pending;
    sigpending(&pending);
    for (int number = 1; number <= SIGSYS; number++) {
        if (sigismember(&pending, number) && !sigismember(blocked, number) && has_handler(number)) {
            return true;
        }
    }
    return false;
}

bool park(int64_t deadline) {
    // A handler of a signal must not run during the turn of another process.
    sigset_t all, blocked;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &blocked);
    int64_t ended_child = ask(has_waited_to_write ? WAITS_TO_WRITE : WAITS, alarm_at < deadline ? alarm_at : deadline);
    if (ended_child) {
        // The scheduler sees a child's connection close before the kernel sends SIGCHLD.
        siginfo_t status;
        waitid(P_PID, (id_t)ended_child, &status, WEXITED | WNOWAIT);
    }
    if (now.uptime >= alarm_at) {
        alarm_at = NEVER;
        raise(SIGALRM);
    }
    bool is_interrupted = has_signal_outside(&blocked);
    sigprocmask(SIG_SETMASK, &blocked, NULL);
    if (is_interrupted) {
        errno = EINTR;
    }
    return !is_interrupted;
}

REPLACES int epoll_ctl(int set, int operation, int file, struct epoll_event *event) {
    REAL(epoll_ctl);
    has_waited_to_write |= operation == EPOLL_CTL_MOD && event->events & EPOLLOUT;
    return real(set, operation, file, event);
}

// Redis hashes addresses, and Lua prints them. Some containers forbid this call; addresses then stay random.
static void restart_with_fixed_addresses(char **arguments) {
    unsigned persona = (unsigned)personality(0xffffffff);
    if (!(persona & ADDR_NO_RANDOMIZE) && personality(persona | ADDR_NO_RANDOMIZE) != -1) {
        execv(arguments[0], arguments);
    }
}

__attribute__((constructor)) static void begin(int count, char **arguments) {
    is_simulated = true;
    if (count > 0 && getenv("SHAKEDOWN_FIXED_ADDRESSES")) {
        unsetenv("SHAKEDOWN_FIXED_ADDRESSES");
        restart_with_fixed_addresses(arguments);
    }
    if (getenv("SHAKEDOWN_SCHEDULED")) {
        join();
    } else {
        syscall(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL);
    }
}
