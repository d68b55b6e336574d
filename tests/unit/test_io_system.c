/* What systems do differently (io/system.h), and sockets where the kernel is unkind. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef __linux__
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

#include "platform/io/posix.h"
#include "platform/io/system.h"

static char dir[64], groups[128];

static void put(const char *name, const char *text) {
    char path[256];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    for (char *p = path + strlen(dir) + 1; (p = strchr(p, '/')); p++) {
        *p = '\0';
        (void)mkdir(path, 0700);
        *p = '/';
    }
    FILE *file = fopen(path, "w");
    ck_assert_ptr_nonnull(file);
    fputs(text, file);
    fclose(file);
}

static void setup(void) {
    snprintf(dir, sizeof dir, "/tmp/chronik-system-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(groups, sizeof groups, "%s/groups", dir);
}

static void teardown(void) {
    char command[128];
    snprintf(command, sizeof command, "rm -r %s", dir);
    ck_assert_int_eq(system(command), 0);
}

/* ---- processors ------------------------------------------------------------------------------------------------- */

START_TEST(a_quota_counts_from_the_group_up) {
    put("groups", "0::/a/b\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 0); /* nothing is said */
    put("a/b/cpu.max", "max 100000\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 0);
    put("a/cpu.max", "350000 100000\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 4); /* rounded up */
    put("a/b/cpu.max", "50000 100000\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 1);
    put("a/b/cpu.max", "nonsense\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 4);
    ck_assert_uint_eq(cnk_processors_quota("/nowhere", dir), 0);
}
END_TEST

START_TEST(a_container_sees_its_group_as_the_root) {
    put("groups", "0::/\n");
    put("cpu.max", "200000 100000\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 2);
    put("groups", "0::/../../system.slice/docker-1234.scope\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 2);
}
END_TEST

START_TEST(version_1_has_a_hierarchy_for_processors) {
    put("groups", "5:cpuset:/x\n4:cpu,cpuacct:/docker/1234\n3:cpuacct:/y\n0::/\n");
    put("cpu/cpu.cfs_quota_us", "-1\n");
    put("cpu/cpu.cfs_period_us", "100000\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 0);
    put("cpu/cpu.cfs_quota_us", "300000\n"); /* the group's own path is the host's, and not there */
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 3);
    put("cpu/docker/1234/cpu.cfs_quota_us", "150000\n");
    put("cpu/docker/1234/cpu.cfs_period_us", "100000\n");
    ck_assert_uint_eq(cnk_processors_quota(groups, dir), 2);
}
END_TEST

START_TEST(memory_is_limited_by_the_smallest_group) {
    put("groups", "0::/a/b\n");
    ck_assert_uint_eq(cnk_memory_limit(groups, dir), 0);
    put("a/b/memory.max", "max\n");
    ck_assert_uint_eq(cnk_memory_limit(groups, dir), 0);
    put("a/memory.max", "536870912\n");
    ck_assert_uint_eq(cnk_memory_limit(groups, dir), 536870912);
    put("a/b/memory.high", "max\n");
    put("a/memory.high", "400000000\n");
    ck_assert_uint_eq(cnk_memory_limit(groups, dir), 400000000);
    put("groups", "7:memory:/docker/1234\n0::/\n");
    put("memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("memory/docker/1234/memory.limit_in_bytes", "268435456\n");
    ck_assert_uint_eq(cnk_memory_limit(groups, dir), 268435456);
    ck_assert_uint_ge(cnk_memory(), 1 << 20);
}
END_TEST

#ifdef __linux__
START_TEST(only_processors_that_may_be_used_count) {
    cpu_set_t all, one;
    ck_assert_int_eq(sched_getaffinity(0, sizeof all, &all), 0);
    ck_assert_uint_ge(cnk_processors(), 1);
    ck_assert_uint_le(cnk_processors(), (unsigned)CPU_COUNT(&all));
    CPU_ZERO(&one);
    for (size_t n = 0; CPU_COUNT(&one) == 0; n++)
        if (CPU_ISSET(n, &all)) CPU_SET(n, &one);
    ck_assert_int_eq(sched_setaffinity(0, sizeof one, &one), 0);
    unsigned got = cnk_processors();
    ck_assert_int_eq(sched_setaffinity(0, sizeof all, &all), 0);
    ck_assert_uint_eq(got, 1);
}
END_TEST
#endif

START_TEST(a_timed_wait_goes_by_the_monotonic_clock) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t condition;
    ck_assert_int_eq(cnk_condition_init(&condition), 0);
    const uint64_t until_ns = cnk_posix_now_ns() + 20000000;
    const struct timespec until = {(time_t)(until_ns / 1000000000), (long)(until_ns % 1000000000)};
    pthread_mutex_lock(&mutex);
    for (int early = 0; cnk_condition_wait(&condition, &mutex, &until) == 0; early++) ck_assert_int_lt(early, 10);
    ck_assert_uint_ge(cnk_posix_now_ns(), until_ns);
    ck_assert_int_eq(cnk_condition_wait(&condition, &mutex, &until), ETIMEDOUT);
    pthread_mutex_unlock(&mutex);
    pthread_cond_destroy(&condition);
}
END_TEST

START_TEST(a_wakeup_is_readable_until_it_is_taken) {
    cnk_wakeup w = CNK_WAKEUP_INIT;
    cnk_wakeup_close(&w);
    ck_assert_int_eq(cnk_wakeup_open(&w), 0);
    struct pollfd p = {.fd = w.read, .events = POLLIN};
    ck_assert_int_eq(poll(&p, 1, 0), 0);
    for (int n = 0; n < 10000; n++) cnk_wakeup_send(&w); /* more than a pipe holds */
    ck_assert_int_eq(poll(&p, 1, 0), 1);
    cnk_wakeup_take(&w);
    ck_assert_int_eq(poll(&p, 1, 0), 0);
    cnk_wakeup_close(&w);
}
END_TEST

/* ---- sockets ---------------------------------------------------------------------------------------------------- */

static int connect_to(const chronik_io *io, int listener, uint16_t port, int *ret_client, chronik_address *ret_peer) {
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = -1;
    chronik_address local;
    *ret_client = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(*ret_client, (const struct sockaddr *)&to, sizeof to)) return -1;
    int rc = io->net_ops->accept(io->net, listener, &fd, &local, ret_peer);
    return rc < 0 ? rc : fd;
}

START_TEST(sockets_have_keep_alive) {
    chronik_io *io;
    chronik_address local, peer;
    int listener, client, on = 0;
    socklen_t len = sizeof on;
    ck_assert_int_eq(chronik_io_posix_new(NULL, NULL, &io), 0);
    ck_assert_int_eq(io->net_ops->listen(io->net, "127.0.0.1", 0, NULL, &listener, &local), 0);
    int fd = connect_to(io, listener, local.port, &client, &peer);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(getsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, &len), 0);
    ck_assert_int_ne(on, 0);
    ck_assert((fcntl(fd, F_GETFL) & O_NONBLOCK) && (fcntl(fd, F_GETFD) & FD_CLOEXEC));
    close(client);
    close(fd);
    close(listener);
    chronik_io_posix_free(io);
}
END_TEST

#ifdef __linux__
static bool accept_says(int error) {
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_accept, 1, 0), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_accept4, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (unsigned)error), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    struct sock_fprog filter = {sizeof code / sizeof *code, code};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

/* accept(2): errors of the network are the waiting connection's, and the listener goes on; the last is the process's. */
static const int accept_errors[] = {ENETDOWN,   EPROTO,      ENOPROTOOPT, EHOSTDOWN, ENONET, EHOSTUNREACH,
                                    EOPNOTSUPP, ENETUNREACH, EPERM,       ETIMEDOUT, EMFILE};
enum { ACCEPT_ERRORS = sizeof accept_errors / sizeof *accept_errors };

START_TEST(errors_of_one_connection_pass) {
    pid_t child = fork();
    if (child == 0) {
        chronik_io *io;
        chronik_address local, peer;
        int listener, client;
        if (chronik_io_posix_new(NULL, NULL, &io)) _exit(1);
        if (io->net_ops->listen(io->net, "127.0.0.1", 0, NULL, &listener, &local)) _exit(2);
        if (!accept_says(accept_errors[_i])) _exit(77);
        int rc = connect_to(io, listener, local.port, &client, &peer);
        _exit((rc == CHRONIK_EAGAIN) == (_i < ACCEPT_ERRORS - 1) && rc < 0 ? 0 : 3);
    }
    int status;
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert(WIFEXITED(status));
    if (WEXITSTATUS(status) != 77) ck_assert_int_eq(WEXITSTATUS(status), 0); /* 77: no seccomp here */
}
END_TEST
#endif

int main(void) {
    Suite *suite = suite_create("io_system");
    TCase *t = tcase_create("all");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, a_quota_counts_from_the_group_up);
    tcase_add_test(t, a_container_sees_its_group_as_the_root);
    tcase_add_test(t, version_1_has_a_hierarchy_for_processors);
    tcase_add_test(t, memory_is_limited_by_the_smallest_group);
    tcase_add_test(t, a_timed_wait_goes_by_the_monotonic_clock);
    tcase_add_test(t, a_wakeup_is_readable_until_it_is_taken);
    tcase_add_test(t, sockets_have_keep_alive);
#ifdef __linux__
    tcase_add_test(t, only_processors_that_may_be_used_count);
    tcase_add_loop_test(t, errors_of_one_connection_pass, 0, ACCEPT_ERRORS);
#endif
    suite_add_tcase(suite, t);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
