/* See reads.h. Direct files on Linux use the kernel's asynchronous I/O. Every other file is read piece by piece, and so is any file
 * in a sandbox that refuses these calls. */
#include "platform/io/reads.h"

#include "platform/base/assert.h"
#include "platform/base/port.h"
#include "platform/io/posix.h"

#if defined(CNK_LINUX) && __has_include(<linux/aio_abi.h>)
#include <errno.h>
#include <linux/aio_abi.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The kernel needs tens of milliseconds to destroy a context. So the process keeps these, and all its nodes share them. */
static struct context {
    atomic_bool is_taken;
    aio_context_t id; /* 0: not made yet */
    pid_t pid;        /* a forked child does not inherit it */
} contexts[8];

static long await_events(aio_context_t id, long count, struct io_event *ret_events) {
    long got;
    do got = syscall(SYS_io_getevents, id, count, (long)CNK_READS_MAX, ret_events, NULL);
    while (got < 0 && errno == EINTR);
    return got;
}

/* A read that was submitted must be awaited, so a context counts only if both calls are allowed. */
static bool context_is_usable(struct context *c) {
    struct io_event none[CNK_READS_MAX];
    const pid_t pid = getpid();
    if (c->pid == pid) return c->id != 0;

    c->pid = pid;
    c->id = 0;
    if (syscall(SYS_io_setup, (long)CNK_READS_MAX, &c->id) != 0 || await_events(c->id, 0, none) != 0) c->id = 0;
    return c->id != 0;
}

/* Returns how many of the reads, from the first one on, the kernel has taken. All of those have ended. */
static size_t read_in_context(aio_context_t id, int fd, cnk_read *reads, size_t count) {
    struct iocb blocks[CNK_READS_MAX], *list[CNK_READS_MAX];
    struct io_event events[CNK_READS_MAX] = {{0}};

    for (size_t i = 0; i < count; i++) {
        blocks[i] = (struct iocb){.aio_data = i,
                                  .aio_lio_opcode = IOCB_CMD_PREAD,
                                  .aio_fildes = (uint32_t)fd,
                                  .aio_buf = (uintptr_t)reads[i].buf,
                                  .aio_nbytes = reads[i].len,
                                  .aio_offset = (int64_t)reads[i].pos};
        list[i] = &blocks[i];
    }

    const long taken = syscall(SYS_io_submit, id, (long)count, list);
    for (long left = taken; left > 0;) {
        const long got = await_events(id, left, events);
        CNK_ASSERT(got >= 0 && got <= left);

        for (long i = 0; i < got; i++) {
            cnk_read *ended = &reads[events[i].data];
            ended->is_whole = events[i].res == (int64_t)ended->len;
        }
        left -= got;
    }
    return taken > 0 ? (size_t)taken : 0;
}

static size_t read_at_once(int fd, cnk_read *reads, size_t count) {
    for (struct context *c = contexts; fd >= 0 && c < contexts + sizeof contexts / sizeof *contexts; c++) {
        if (atomic_exchange(&c->is_taken, true)) continue;

        const size_t done = context_is_usable(c) ? read_in_context(c->id, fd, reads, count) : 0;
        atomic_store(&c->is_taken, false);
        return done;
    }
    return 0;
}
#else
static size_t read_at_once(int fd, cnk_read *reads, size_t count) {
    (void)fd, (void)reads, (void)count;
    return 0;
}
#endif

void cnk_disk_read_together(const chronik_io *io, chronik_file *file, cnk_read *reads, size_t count) {
    CNK_ASSERT(count <= CNK_READS_MAX);
    for (size_t i = 0; i < count; i++) reads[i].is_whole = false;

    for (size_t i = read_at_once(cnk_disk_direct_fd(io->disk_ops, file), reads, count); i < count; i++) {
        cnk_read *r = &reads[i];
        r->is_whole = io->disk_ops->read(io->disk, file, r->buf, r->len, r->pos, NULL) == (int64_t)r->len;
        if (!r->is_whole) return; /* a failing disk may take long for each */
    }
}
