/* chronik_io_posix_new: puts the parts of the POSIX world together. */
#include "platform/io/posix.h"

#include <errno.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "platform/base/assert.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/process.h"
#include "platform/base/sized.h"

typedef struct posix_io {
    chronik_io io; /* first: chronik_io_posix_free casts back */
    uint32_t process;
    cnk_descriptors opened;
    cnk_held held;
    cnk_posix_disk disk;
    cnk_posix_jobs jobs;
} posix_io;

enum { READ_THREADS_DEFAULT = 4, ENTROPY_BYTES_MAX = 256 };

static void entropy(void *self, void *buf, size_t len);

int chronik_io_posix_new(const chronik_io_posix_options *options, chronik_error *err, chronik_io **ret_io) {
    CNK_DEFER_CANCEL();
    if (!ret_io) return cnk_error(err, CHRONIK_EINVAL, 0, "nowhere to put the io");
    chronik_io_posix_options o = CHRONIK_IO_POSIX_OPTIONS_INIT;
    if (options && !cnk_sized_read(&o, sizeof o, options, CNK_SIZED_FIRST(chronik_io_posix_options, buffered)))
        return cnk_error(err, CHRONIK_EINVAL, 0, "chronik_io_posix_options.size: start from _INIT");
    if (o.read_threads > CNK_LANE_THREADS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "read_threads is %u, at most %d", o.read_threads,
                         CNK_LANE_THREADS_MAX);
    char probe;
    if (getentropy(&probe, sizeof probe))
        return cnk_error(err, CHRONIK_EIO, errno, "the kernel gives no random bytes (getentropy)");

    posix_io *p = cnk_calloc(1, sizeof *p);
    if (!p) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for the io");
    unsigned read_threads = o.read_threads ? o.read_threads : READ_THREADS_DEFAULT;
    int rc = cnk_descriptors_init(&p->opened);
    if (rc < 0)
        cnk_error(err, rc, 0, "no memory for the io");
    else
        rc = cnk_posix_jobs_init(&p->jobs, read_threads, err);
    if (rc < 0) {
        cnk_posix_jobs_free(&p->jobs);
        cnk_descriptors_free(&p->opened);
        cnk_free(p);
        return rc;
    }
    p->process = cnk_process();
    CNK_ASSERT(pthread_mutex_init(&p->held.mutex, NULL) == 0);
    p->held.opened = &p->opened;
    p->disk = (cnk_posix_disk){.buffered = o.buffered != 0, .opened = &p->opened, .held = &p->held};
    p->io = (chronik_io){.size = sizeof p->io,
                         .disk_ops = &cnk_posix_disk_ops,
                         .disk = &p->disk,
                         .net_ops = &cnk_posix_net_ops,
                         .net = &p->opened,
                         .jobs_ops = &cnk_posix_jobs_ops,
                         .jobs = &p->jobs,
                         .entropy = entropy,
                         .entropy_self = NULL};
    *ret_io = &p->io;
    return 0;
}

void cnk_posix_close_at_fork(chronik_io *io) { cnk_descriptors_close_at_fork(&((posix_io *)(void *)io)->opened); }

void chronik_io_posix_free(chronik_io *io) {
    CNK_DEFER_CANCEL();
    if (!io) return;
    posix_io *p = (posix_io *)(void *)io;
    if (cnk_forked(p->process)) { /* the rest is the parent's */
        cnk_descriptors_close_all(&p->opened);
        return;
    }
    cnk_posix_jobs_free(&p->jobs);
    pthread_mutex_destroy(&p->held.mutex);
    cnk_descriptors_free(&p->opened);
    cnk_free(p);
}

uint64_t cnk_posix_now_ns(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * UINT64_C(1000000000) + (uint64_t)t.tv_nsec;
}

/* Has no way to fail: _new has seen the kernel give bytes, and it gives them ever after. */
static void entropy(void *self, void *buf, size_t len) {
    (void)self;
    for (size_t at = 0; at < len; at += ENTROPY_BYTES_MAX) {
        const int rc = getentropy((char *)buf + at, len - at < ENTROPY_BYTES_MAX ? len - at : ENTROPY_BYTES_MAX);
        CNK_ASSERT(rc == 0);
    }
}
