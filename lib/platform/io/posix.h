/* The parts of the POSIX world, put together by chronik_io_posix_new (chronik/io_posix.h) in posix.c. */
#ifndef CNK_IO_POSIX_H
#define CNK_IO_POSIX_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include <chronik/io.h>
#include <chronik/io_posix.h>

#include "platform/io/bell.h"
#include "platform/io/descriptors.h"
#include "platform/io/held.h"

/* ---- disk.c: `self` is a cnk_posix_disk ------------------------------------------------------------------------- */

typedef struct cnk_posix_disk {
    bool buffered;           /* ignore CHRONIK_OPEN_DIRECT */
    cnk_descriptors *opened; /* NULL: not noted */
    cnk_held *held;          /* the directories of its locks; NULL: it takes no locks */
} cnk_posix_disk;

extern const chronik_disk_ops cnk_posix_disk_ops;

/* Any disk's `absolute`; ENOTFOUND where it has none. */
int cnk_disk_absolute(const chronik_disk_ops *ops, void *disk, const char *path, char *ret_text, size_t text_size);

/* Any disk's `link`; EUNSUPPORTED where it has none. */
int cnk_disk_link(const chronik_disk_ops *ops, void *disk, const char *from, const char *to, chronik_error *err);

/* Returns any disk's link count of an open file, or an error if the count is unknown. */
int cnk_disk_names(const chronik_disk_ops *ops, void *disk, chronik_file *file);

/* Returns whether the open file at `path` was deleted or replaced. A lookup of the path must confirm the link count.
 * A positive count needs no lookup. */
bool cnk_disk_is_deleted(const chronik_disk_ops *ops, void *disk, chronik_file *file, const char *path);

/* Returns whether the kernel confirms that a file on ext4 or XFS has one name, and is open only through this handle. */
bool cnk_disk_may_overwrite(const chronik_disk_ops *ops, const chronik_file *file);

/* Returns the descriptor of a file that this disk reads directly, or -1 for any other file or disk. */
int cnk_disk_direct_fd(const chronik_disk_ops *ops, const chronik_file *file);

/* Any disk's `in_place`, where it has one. */
void cnk_disk_in_place(const chronik_disk_ops *ops, void *disk, const char *path);

/* The working directory, for making paths absolute. Returns false if it has no name that fits, or none that this process may use. */
bool cnk_working_directory(char *ret_path, size_t size);

/* ---- net.c: `self` is a cnk_descriptors, or NULL ---------------------------------------------------------------- */

extern const chronik_net_ops cnk_posix_net_ops;

/* Makes a socket that somebody else has connected like those that `accept` gives. An address stays "" where the socket has none.
 * EINVAL: it is no stream socket, or not connected. */
int cnk_socket_adopt(int fd, chronik_error *err, chronik_address *ret_local, chronik_address *ret_peer);

/* ---- jobs.c: lanes of threads ----------------------------------------------------------------------------------- */

/* The library's own lane for writing packs. A host's table of jobs never gets it. */
#define CNK_LANE_PACKS CHRONIK_LANE_COUNT
#define CNK_LANE_COUNT (CNK_LANE_PACKS + 1)
#define CNK_LANE_PACKS_THREADS 3 /* a conversion, its reads, and a job on old packs */

#define CNK_LANE_THREADS_MAX 64
#define CNK_LANE_REMOTE_THREADS 192 /* they only wait; searches take up to 128 */
#define CNK_LANE_IDLE 20            /* as `nice` */

/* The fields behind `mutex` are under it. */
typedef struct cnk_lane {
    const char *name;
    unsigned threads_max;
    size_t stack_bytes;
    int nice; /* more than the process's; CNK_LANE_IDLE: only processors that would do nothing */
    pthread_mutex_t mutex;
    cnk_bell wake;
    pthread_t threads[CNK_LANE_REMOTE_THREADS];
    unsigned thread_count, idle_count, ready_count;
    chronik_post *ready, **ready_end; /* FIFO of jobs to step now, linked through post.next */
    chronik_post *delayed;            /* by due_ns, ascending; equal ones in the order of their coming */
    bool stopping;
    struct cnk_worker *workers; /* those that run */
    uint64_t aged_ns;           /* when their ages were last counted */
} cnk_lane;

typedef struct cnk_posix_jobs {
    cnk_lane lanes[CNK_LANE_COUNT];
    unsigned lane_count; /* initialised ones */
} cnk_posix_jobs;

extern const chronik_jobs_ops cnk_posix_jobs_ops;

int cnk_posix_jobs_init(cnk_posix_jobs *jobs, unsigned read_threads, chronik_error *err);
void cnk_posix_jobs_free(cnk_posix_jobs *jobs); /* joins the threads; accepts a half-made one */

/* Starts the first thread of each lane whose bit is set, so that no later job needs a new thread. Does nothing for a
 * host's own jobs. Returns 0, or EAGAIN at the limit on threads. */
int cnk_jobs_reserve(const chronik_io *io, unsigned lanes, chronik_error *err);

/* CLOCK_MONOTONIC, the clock of jobs and loops. */
uint64_t cnk_posix_now_ns(void);

/* Makes each fork close the child's copies of the descriptors of an io that the library has made for itself. */
void cnk_posix_close_at_fork(chronik_io *io);

#endif
