/* The first process of `chronikd test`. See fixture.h. */
#include "fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/program.h"
#include "fixture_keeper.h"
#include "platform/base/port.h"

#ifdef CNK_LINUX
#include <sys/prctl.h>
#endif

enum { EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127, EXIT_BY_SIGNAL = 128 }; /* as a shell's */
enum { PARENT_CHECK_MS = 200, VARIABLES_BYTES_MAX = 16384 };

static const int caught[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGCHLD};
enum { CAUGHT = sizeof caught / sizeof *caught };

typedef struct front {
    char **words;   /* of the command; NULL: there is none */
    pid_t parent;   /* 0: it has died */
    pid_t keeper;   /* 0: it has ended */
    pid_t command;  /* 0: it does not run */
    int lifeline;   /* closing it ends the keeper */
    int report;     /* the command's variables come from it; -1 after their end */
    int signals[2]; /* a pipe of `notice` */
    bool nohup;
    bool is_interrupted; /* a SIGINT has come */
    int exit_code;       /* -1: not known yet */
    char variables[VARIABLES_BYTES_MAX];
    size_t variables_len;
} front;

typedef struct notice {
    int number;
    int from_terminal;
} notice;

static volatile sig_atomic_t notices_fd;

static void on_signal(int number, siginfo_t *info, void *context) {
    const int saved = errno;
    const bool is_key = number == SIGINT || number == SIGQUIT;
    const notice n = {number, is_key && info->si_pid == 0 && info->si_code != SI_USER};

    (void)context;
    (void)!write(notices_fd, &n, sizeof n);
    errno = saved;
}

static bool is_ignored(int number) {
    struct sigaction now;
    return number != SIGCHLD && sigaction(number, NULL, &now) == 0 && now.sa_handler == SIG_IGN;
}

static void mask_signals(int how) {
    sigset_t set;

    sigemptyset(&set);
    for (int i = 0; i < CAUGHT; i++) sigaddset(&set, caught[i]);
    sigprocmask(how, &set, NULL);
}

static bool catch_signals(front *f) {
    const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    if (!fixture_pipe(f->signals) || fcntl(f->signals[1], F_SETFL, O_NONBLOCK) != 0) return false;

    notices_fd = f->signals[1];
    f->nohup = is_ignored(SIGHUP);
    for (int i = 0; i < CAUGHT; i++)
        if (!is_ignored(caught[i]) && sigaction(caught[i], &action, NULL) != 0) return false;

    mask_signals(SIG_UNBLOCK);
    return true;
}

static void end_keeper(front *f, int exit_code) {
    if (f->exit_code < 0) f->exit_code = exit_code;
    if (f->lifeline >= 0) close(f->lifeline);
    f->lifeline = -1;
}

/* A variable without a value is removed, so that no test reaches the developer's own registry. */
static bool set_variables(char *lines) {
    for (char *rest = NULL, *name = strtok_r(lines, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest)) {
        char *value = strchr(name, '=');
        if (!value) return false;

        *value++ = '\0';
        if ((value[0] ? setenv(name, value, 1) : unsetenv(name)) != 0) return false;
    }
    return true;
}

static _Noreturn void become_command(front *f) {
    for (int i = 0; i < CAUGHT; i++)
        if (!is_ignored(caught[i])) signal(caught[i], SIG_DFL);
    mask_signals(SIG_UNBLOCK);
#ifdef CNK_LINUX
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
#endif

    if (set_variables(f->variables)) execvp(f->words[0], f->words);

    const int cause = errno;
    fprintf(stderr, "chronikd: cannot run %s: %s\n", f->words[0], strerror(cause));
    _exit(cause == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

/* The keeper sends the variables when the nodes serve, and nothing if they fail to. */
static void read_report(front *f) {
    const ssize_t len = read(f->report, f->variables + f->variables_len, sizeof f->variables - 1 - f->variables_len);
    if (len < 0 && errno == EINTR) return;
    if (len > 0) {
        f->variables_len += (size_t)len;
        return;
    }

    close(f->report);
    f->report = -1;
    if (f->variables_len == 0 || f->lifeline < 0) return;

    mask_signals(SIG_BLOCK);
    const pid_t child = fork();
    if (child == 0) become_command(f);
    if (child < 0) end_keeper(f, program_fail("cannot start the command", strerror(errno)));
    if (child > 0) f->command = child;
    mask_signals(SIG_UNBLOCK);
}

static int exit_code_of(int status) {
    return WIFSIGNALED(status) ? EXIT_BY_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
}

/* The keeper's exit code is then the fixture's. It may have died, so its pipe may have no reader. */
static void ask_for_verdict(front *f) {
    signal(SIGPIPE, SIG_IGN);
    (void)!write(f->lifeline, "v", 1);
}

static void reap(front *f) {
    int status;

    /* A container's first process also inherits all orphans. */
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (pid == f->command) {
            f->command = 0;
            if (status == 0 && f->keeper)
                ask_for_verdict(f);
            else
                end_keeper(f, exit_code_of(status));
        } else if (pid == f->keeper) {
            if (WIFSIGNALED(status)) kill(-f->keeper, SIGKILL); /* the nodes are in its process group */
            f->keeper = 0;
            if (!f->command) end_keeper(f, exit_code_of(status));
        }
    }
}

static void take_signal(front *f) {
    notice n;
    if (read(f->signals[0], &n, sizeof n) != (ssize_t)sizeof n || n.number == SIGCHLD) return;

    if (f->command) {
        if (!n.from_terminal) kill(f->command, n.number); /* the terminal has sent it there too */
    } else if (f->words) {
        end_keeper(f, EXIT_BY_SIGNAL + n.number);
    } else if (n.number == SIGINT && !f->is_interrupted && !isatty(STDIN_FILENO)) {
        f->is_interrupted = true; /* after one Ctrl-C, a test's teardown still needs the broker */
    } else {
        end_keeper(f, 0);
    }
}

/* The end of standard input is not enough: a forked child of the test may hold the pipe open. */
static void check_parent(front *f) {
    if (!f->parent || getppid() == f->parent || (f->words && f->nohup)) return;

    f->parent = 0;
    if (f->command)
        kill(f->command, SIGTERM);
    else
        end_keeper(f, f->words ? EXIT_BY_SIGNAL + SIGTERM : 0);
}

static void watch(front *f) {
    while (f->keeper || f->command) {
        struct pollfd fds[] = {{f->signals[0], POLLIN, 0}, {f->report, POLLIN, 0}};
        if (poll(fds, 2, PARENT_CHECK_MS) < 0) continue;

        if (fds[0].revents) take_signal(f);
        if (fds[1].revents) read_report(f);
        reap(f);
        check_parent(f);
    }
}

/* The path is absolute, because the test may change its directory. */
static bool make_directory(char ret_path[PATH_MAX]) {
    char base[PATH_MAX];
    const char *named = getenv("TMPDIR");

    if (!named || access(named, W_OK | X_OK) != 0 || !realpath(named, base)) snprintf(base, sizeof base, "/tmp");
    return snprintf(ret_path, PATH_MAX, "%s/chronik-XXXXXX", base) < PATH_MAX && mkdtemp(ret_path);
}

/* Returns false if no keeper has started. */
static bool start_keeper(front *f, fixture_keeper_setup *setup) {
    int lifeline[2], report[2] = {-1, -1};
    if (!fixture_pipe(lifeline) || (f->words && !fixture_pipe(report))) return false;

    if (lifeline[0] >= FD_SETSIZE) { /* the keeper gives it to select(2) */
        errno = EMFILE;
        return false;
    }

    setup->lifeline = lifeline[0];
    setup->report = report[1];
    f->lifeline = lifeline[1];
    f->report = report[0];
    f->keeper = fork();
    if (f->keeper == 0) {
        close(f->lifeline);
        if (f->report >= 0) close(f->report);
        exit(fixture_keeper_run(setup));
    }

    close(setup->lifeline);
    if (setup->report >= 0) close(setup->report);
    return f->keeper > 0;
}

/* Otherwise a pipe or a socket would take the number of a closed standard stream. */
static void open_standard_streams(void) {
    int fd = open("/dev/null", O_RDWR);
    while (fd >= 0 && fd <= STDERR_FILENO) fd = dup(fd);
    if (fd >= 0) close(fd);
}

int fixture_own_words(int argc, char **argv) {
    int count = 0;
    while (count < argc && strcmp(argv[count], "--") != 0) count++;
    return count;
}

int fixture_run(int argc, char **argv, fixture_serve *serve) {
    char directory[PATH_MAX];
    const int own = fixture_own_words(argc, argv);
    front f = {.words = own < argc ? argv + own + 1 : NULL, .parent = getppid(), .lifeline = -1, .exit_code = -1};
    fixture_keeper_setup setup = {.count = own - 2, .words = argv + 2, .directory = directory, .serve = serve};

    if (f.words && !f.words[0]) {
        (void)program_fail("no command follows --", "write, for example, chronikd test -- pytest");
        return FIXTURE_EXIT_USAGE;
    }

    open_standard_streams();
    mask_signals(SIG_BLOCK);
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, no exit code can be read */
    if (!make_directory(directory)) return program_fail("cannot create a directory in TMPDIR", strerror(errno));

    if (start_keeper(&f, &setup) && catch_signals(&f))
        watch(&f);
    else
        end_keeper(&f, program_fail("cannot start the broker's process", strerror(errno)));

    fixture_remove(directory);
    return f.exit_code;
}
