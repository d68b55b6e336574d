/* The internals of the log, shared by its source files.
 *
 * Ownership. In cnk_wal and cnk_wal_port, the struct around a member, or the comment above it, names its owner.
 * Members of `locked` need the mutex beside it. The log's mutex may be held while a port's is taken, never the other
 * way round. Streams and slabs belong to their port's thread. Elsewhere a comment names the owner: [mutex] is the
 * holder of the log's mutex, [writer] the writer job, [background] the background job. */
#ifndef CNK_WAL_INTERNAL_H
#define CNK_WAL_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "platform/base/assert.h"
#include "platform/base/map.h"
#include "platform/base/metric.h"
#include "storage/wal/cap.h"
#include "storage/wal/checkpoint.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"
#include "storage/wal/marks.h"
#include "storage/wal/pace.h"
#include "storage/wal/schedule.h"
#include "storage/wal/sharing.h"
#include "storage/wal/space.h"
#include "storage/wal/wal.h"
#include "storage/wal/writer.h"

enum {
    CNK_WAL_SLAB_BYTES = 2 << 20,
    CNK_WAL_ZEROS_BYTES = 2 << 20, /* a huge page of them, for direct writes of half of it */
    CNK_WAL_COMMIT_BYTES_MAX = 16 << 20,
    CNK_WAL_COMMIT_BLOCKS_MAX = 512,
    CNK_WAL_FILE_ROWS_MAX = 262144,
    CNK_WAL_SPARES = 2,
    CNK_WAL_OLD_FILES_MAX = 256, /* that wait for their reuse */
    CNK_WAL_FOUND_OPEN_MAX = 20, /* of the small files that a start finds, so many keep their descriptors */
    CNK_WAL_FILE_BYTES_MIN = 100000,
    CNK_WAL_SPARES_RECYCLED = 3, /* in a node's log, freed files are kept up to so many spares */
#ifdef CNK_TEST_HOOKS
    CNK_WAL_LONG_COMMIT_BYTES = 8 << 10,
#else
    CNK_WAL_LONG_COMMIT_BYTES = 128 << 10,
#endif
    CNK_WAL_SLAB_POOL_MAX = 4,
    CNK_WAL_SLAB_AHEAD_BYTES = CNK_WAL_SLAB_BYTES / 4, /* when so much of a slab is used, the next one is made */
    CNK_WAL_USUAL_FILE_BYTES = 16 << 20,               /* the least size, except in a young log */
    CNK_WAL_LAST_RESORT_BYTES = 1 << 20,               /* the first file on a full disk */
    CNK_WAL_LEAST_FILE_BYTES = 64 << 10,               /* recovery takes no smaller file for a spare */
    CNK_WAL_RESERVE_BYTES = 4 << 20,                   /* for rows without data, or a quarter of a file */
    CNK_WAL_HEADROOM_SHARE = 8,                        /* one such part of the newest file is the headroom */
    CNK_WAL_MOVES_MAX = 64,                            /* entries that are read at once, to be moved */
    CNK_WAL_OVER_FILES = 2, /* by so many files at most the budget is exceeded: see spare.c */
    CNK_WAL_WITNESS_MS = 100,
    CNK_WAL_BUSY_MS = 100, /* after a commit of entries */
    CNK_WAL_FULL_RETRY_MS = 1000,
    CNK_WAL_SHRINK_RETRY_MS = 5000,
    CNK_WAL_WRITE_RETRY_MS = 10,            /* of a commit that found no space; then twice as long, up to the above */
    CNK_WAL_WRITE_TRIES = 6,                /* so many once the log is being closed */
    CNK_WAL_FREE_MS = 20,                   /* at least so long between checkpoints that free files */
    CNK_WAL_CHECKPOINT_SLICE = 256,         /* streams written down in one turn of the loop */
    CNK_WAL_CHECKPOINT_STEP_BYTES = 1 << 20 /* of a checkpoint, written in one step of the background job */
};

/* In a table of transitions, the entry of an event that cannot happen in a state. So states begin at 1. */
#define CNK_WAL_NEVER 0

#ifdef CNK_TEST_HOOKS
extern void (*cnk_wal_moved)(struct cnk_wal_stream *stream); /* a REWRITE row of the stream has been appended */
#endif

/* One entry in a stream's index. */
typedef struct cnk_wal_extent {
    cnk_wal_row row;    /* pos: unused */
    cnk_wal_file *file; /* NULL: not durable yet */
    uint32_t file_pos;
    uint32_t slab_seq, slab_pos;
    bool moving; /* it has been appended again, and that is not durable yet */
} cnk_wal_extent;

/* An entry that is read to be moved. */
typedef struct cnk_wal_move {
    cnk_wal_stream *stream; /* NULL: gone */
    uint64_t index;
    uint32_t file_pos, len, crc;
    const uint8_t *data; /* NULL: it cannot be read */
} cnk_wal_move;

typedef struct cnk_wal_extents {
    cnk_wal_extent *items; /* a ring */
    size_t head, count, capacity;
} cnk_wal_extents;

struct cnk_wal_stream {
    cnk_wal *wal;
    cnk_wal_port *port; /* NULL: not attached yet */
    void *owner;
    cnk_wal_state now;     /* what has been appended */
    cnk_wal_state durable; /* what is durable: goes into checkpoints */
    cnk_wal_extents extents;
    uint64_t data_bytes; /* payloads of DATA entries in extents; once it is attached */
    uint64_t commit_index;
    uint64_t committed_once;             /* the commit index that an earlier process noted: marks.c */
    uint64_t walked_commit, walked_last; /* the commit index and the last index when a walk was done with it */
    uint8_t *blob;
    size_t blob_len;
    uint64_t blob_applied;
    bool priority;         /* its data may use the headroom */
    bool exists;           /* its INIT is durable */
    bool dropped, touched; /* touched: in the list of a completion under way */
    uint32_t rows_in_flight;
    uint64_t rows_durable; /* since it was attached */
    /* What the newest checkpoint says of it: still true; not any more; being written down; written down for a checkpoint that
     * is not known to be durable. */
    enum { STREAM_CLEAN, STREAM_CHANGED, STREAM_WRITING, STREAM_WRITTEN } noted;
    cnk_list noted_link;     /* port->changed, ->writing or ->written; else unlinked */
    uint32_t cuts_in_flight; /* truncations and resets that are not durable yet */
    uint64_t cut_index;      /* the lowest index that they keep: later entries are others than those that are durable */
    cnk_list link;           /* port->streams */
    cnk_wal_stream *touched_next;
    /* recovery only */
    uint64_t as_of_lsn;
    bool settled, known;
    uint64_t extents_first;
    size_t recovered_at;
    uint64_t suspect_lsn;
};

struct cnk_wal_slab {
    cnk_wal_port *port; /* NULL: its log is closed, and readers alone have it */
    uint8_t *data;
    size_t size, used; /* used: with the port's mutex */
    uint32_t seq;
    uint32_t in_flight; /* blocks in it that are not durable yet */
    uint32_t refs;      /* the port's thread: the cache's, each block's, readers' */
    uint32_t readers;   /* of these, readers' */
    cnk_wal_slab *next;
};

typedef struct cnk_wal_block_row {
    cnk_wal_row row;
    cnk_wal_stream *stream;
} cnk_wal_block_row;

/* Entries that a truncation, trim or drop took out of the index: counted out of their file once it is durable. */
typedef struct cnk_wal_release {
    cnk_wal_file *file;
    uint32_t entries;
} cnk_wal_release;

typedef struct cnk_wal_block {
    cnk_wal_port *port;
    cnk_wal_slab *slab;
    uint8_t *data;
    size_t used, len; /* len: once sealed */
    cnk_wal_block_row *rows;
    size_t rows_count, rows_capacity;
    cnk_wal_release *releases;
    size_t releases_count, releases_capacity;
    uint64_t payload_bytes;
    uint64_t lsn;
    cnk_wal_file *file;
    uint64_t file_pos;
    bool failed;
    struct cnk_wal_block *next;
} cnk_wal_block;

typedef struct cnk_wal_block_queue {
    cnk_wal_block *first, *last;
} cnk_wal_block_queue;

struct cnk_wal_port {
    /* as it was opened */
    cnk_wal *wal;
    const chronik_loop *loop;
    cnk_wal_port_events events;
    void *arg;

    struct {                /* the port's thread: marks.c */
        bool commits_moved; /* since the last note */
        bool asked;         /* [wal->mutex] the draft of the next note waits for this port's streams */
    } synced;

    pthread_mutex_t mutex;
    struct {                          /* whoever holds the port's mutex: its thread, or the writer */
        cnk_wal_block *open;          /* being filled; may be NULL */
        cnk_wal_block_queue sealed;   /* wait for the writer */
        cnk_wal_block_queue done;     /* written and synced (or failed) */
        uint64_t first_lsn_in_flight; /* the oldest block taken and not yet completed; 0: none */
        uint32_t blocks_in_flight;
        uint32_t cuts_pending;                 /* truncations, resets and drops that are not durable */
        uint64_t unsynced_bytes;               /* appended and not completed */
        uint64_t pending_bytes;                /* appended and not taken by the writer */
        uint64_t refused_memory, refused_room; /* appends of data */
        bool done_posted;
    } locked;
    chronik_post done_post;
    chronik_post wake_post; /* from the writer or the background job: fenced, writable, sealed, drained */
    bool wake_posted;       /* [mutex] */
    chronik_post checkpoint_post;
    _Atomic uint64_t rows_durable; /* of rows_appended */

    /* the port's thread, from here on */
    uint64_t rows_appended;     /* of streams of this port, since it was opened */
    cnk_wal_block *free_blocks; /* kept for reuse */
    size_t free_blocks_count;
    cnk_list streams; /* a dropped one stays until the row that says so is durable */
    /* slabs in the cache: sequence numbers [slab_first, slab_first + slab_count) */
    cnk_wal_slab **slabs;
    uint32_t slab_first, slab_count, slabs_capacity;
    uint64_t slab_bytes, held_bytes; /* held: by readers, cached or not */
    cnk_wal_slab *pool;
    size_t pool_count;
    struct {
        chronik_job job;
        cnk_wal_slab *slab; /* a background job makes its pages; NULL: none is under way */
    } ahead;
    cnk_wal_walk *walk;   /* under way; NULL: none */
    uint32_t walked_file; /* of the last walk that came to its end; 0: none */
    bool fenced_told, blocked, draining;
    bool is_drained; /* under wal->mutex */
    void (*drained)(void *arg, int code);
    void *drained_arg;
    chronik_timer *timer; /* the first port's: witness, full, age */
    struct {
        void (*done)(void *arg, int code); /* NULL: nothing is under way */
        void *arg;
        int code;
        bool all;           /* what is committed, too */
        cnk_wal_file *file; /* pinned */
        cnk_list *at;       /* the stream that is next, and from which index on down */
        uint64_t index;
        chronik_job job;
        cnk_wal_move items[CNK_WAL_MOVES_MAX]; /* the job's while it runs, but for `stream` */
        size_t count;
        uint64_t bytes;
        uint8_t *buf;
    } rewrite;
    cnk_list changed, writing, written; /* streams, by their `noted` */
    uint64_t
        *gone; /* ids of streams dropped since the checkpoint before; there is room for all that are being dropped */
    size_t gone_count, gone_capacity, dropping;
    size_t gone_written; /* how many the checkpoint under way leaves out */
    bool checkpoint_begun;
    struct { /* what the port writes down: the background job's after the last slice, which frees it */
        cnk_writer rows;
        uint64_t *gone;
        size_t gone_count;
        uint64_t as_of, streams;
        int error;
    } checkpoint;
};

enum { CNK_WAL_PORTS_MAX = 256 };

typedef struct cnk_wal_near { /* what was read last of a file */
    uint32_t file_seq;
    uint64_t from;
    size_t len, size; /* size: of the memory */
    uint8_t *pages;
} cnk_wal_near;

typedef struct cnk_wal_pace { /* the holder of its mutex */
    pthread_mutex_t mutex;
    uint64_t rate, log_rate;          /* bytes a second: for background work; of commits */
    uint64_t baseline_ns, rest_at_ns; /* of a commit without background work; when that is measured again */
    uint64_t commit_begun_ns;         /* 0: none is under way */
    uint64_t paid_ns[CNK_WORK_COUNT]; /* when the bytes so far are paid for */
    struct cnk_wal_window {
        uint64_t begun_ns, work_bytes, log_bytes;
        uint64_t commits_ns; /* the sum of the commits' times, */
        double squares;      /* and of their squares */
        bool rests, bypassed;
    } window;
    cnk_wal_cap cap;
} cnk_wal_pace;

typedef struct cnk_wal_load { /* the bytes of commits, in windows of time: sizes.c */
    uint64_t window_bytes, window_begun_ns;
    uint64_t peak_bytes, peak_at_ns; /* of a recent window */
    uint64_t large_until_ns;         /* until then, an entry that is larger than a slab is not the only one */
} cnk_wal_load;

typedef struct cnk_wal_spares cnk_wal_spares; /* spare.c */
typedef struct cnk_wal_reuse cnk_wal_reuse;   /* reuse.c */

/* HANG_USUAL: the disk hangs, but no longer than it did a moment ago. */
typedef enum cnk_wal_hang_state { HANG_NONE, HANG_USUAL, HANG_REPORTED } cnk_wal_hang_state;

struct cnk_wal {
    /* As it was opened. */
    const chronik_io *io;
    cnk_wal_options options;
    char *dir;
    bool inspect; /* nothing on disk is changed or synced: fsck */
    uint64_t reserve_bytes, block_bytes_max;

    /* The state machines. Only the source file of each defines its struct. */
    cnk_wal_files *files;
    cnk_wal_space *space;
    cnk_wal_writer *writer;
    cnk_wal_checkpoints *checkpoints;
    cnk_wal_marks *marks;

    /* What works for them, with private state too. */
    cnk_wal_schedule *schedule;
    cnk_wal_spares *spares;
    cnk_wal_reuse *reuse;
    cnk_wal_checkpoint_file *checkpoint_file;

    /* Any thread. Appends read these directly, since a call would cost each record. */
    _Atomic bool fenced, shutdown; /* neither is ever cleared */
    _Atomic int64_t room;          /* bytes of data that may still be accepted; the reserves are taken off */
    _Atomic int64_t moves_room;    /* what may be moved beyond that */
    _Atomic int64_t priority_room; /* what streams with priority may append beyond `room` */
    _Atomic uint64_t next_lsn, durable_lsn, busy_until_ns;

    /* Measurements. */
    cnk_wal_pace pace;
    cnk_latency sync_latency;
    cnk_sizes sync_rows, sync_bytes;
    cnk_counter blocks, syncs, bytes_written, payload_bytes, rows, checkpoints_written;

    /* [writer] What decides whether the next commit lingers. */
    cnk_wal_sharing sharing;
    struct {
        size_t rows;
        uint64_t sync_begun_ns;
    } last_commit;

    pthread_mutex_t mutex;
    uint64_t usual_bytes; /* [mutex] see usual.h */
    struct {              /* whoever holds the mutex */
        cnk_wal_port *ports[CNK_WAL_PORTS_MAX];
        size_t ports_count;
        chronik_error why; /* of the fencing */
        cnk_wal_load load;
        uint64_t commit_bytes_average; /* of the last ones */
        cnk_map used_ids;
        size_t recovered_left; /* streams that no port has yet */
    } locked;

    struct {                                      /* hang.c; the first port's thread */
        _Atomic cnk_wal_hang_state state;         /* any thread reads it */
        void (*changed)(void *arg, bool is_hung); /* NULL: the log is not watched */
        void *arg;
        uint64_t lsn, looked_ns; /* the durable LSN at the last look, and its time */
        uint64_t stalled_looks;
        uint64_t slow_looks, slow_ended_ns; /* the length of the last hang, and its end */
    } hang;

    struct {                      /* recovery, and after it whoever takes the streams to their ports */
        cnk_map by_id;            /* until they are all known; later: none */
        cnk_wal_stream **streams; /* NULL: a port has it */
        size_t count, capacity;
        cnk_wal_near near;
        int header_code; /* of reading a file's header after a payload in it could not be read; see recovered.h */
    } recovered;
};

static inline bool cnk_wal_is_of_node(const cnk_wal *wal) { return wal->options.profile != CNK_WAL_OF_LIBRARY; }
static inline bool cnk_wal_is_of_cluster(const cnk_wal *wal) { return wal->options.profile == CNK_WAL_OF_CLUSTER_NODE; }
static inline uint64_t cnk_wal_now_ns(const cnk_wal *wal) { return wal->io->jobs_ops->now_ns(wal->io->jobs); }

/* wal.c: returns a log without files, which has not touched the disk; NULL without memory. */
cnk_wal *cnk_wal_new(const chronik_io *io, const cnk_wal_options *options);

/* invariants.c */
void cnk_wal_check(const cnk_wal *wal); /* [mutex] */

/* checkpoint_file.c: writes the newest checkpoint or its twin again, if one of them is damaged or missing. Blocks. */
void cnk_wal_twin_renew(cnk_wal *wal);

/* recovered.c */
void cnk_wal_recovered_done(cnk_wal *wal);

/* pace.c */
void cnk_wal_pace_init(cnk_wal *wal);
void cnk_wal_pace_commit_begin(cnk_wal *wal);                                /* [writer] before the write */
void cnk_wal_pace_commit_end(cnk_wal *wal, uint64_t bytes, uint64_t now_ns); /* [writer] after the sync */
/* Counts zeros that were written to a new file. Returns the nanoseconds to wait before the next ones. */
uint64_t cnk_wal_pace_pay_zeros(cnk_wal *wal, uint64_t bytes);

/* slab.c */
cnk_wal_slab *cnk_wal_slab_new(cnk_wal_port *port, size_t size);
void cnk_wal_slab_free(cnk_wal_slab *slab);
void cnk_wal_slab_ahead(cnk_wal_port *port); /* lets a job make the next one */
void cnk_wal_slabs_evict(cnk_wal_port *port);
void cnk_wal_slabs_free(cnk_wal_port *port);
const uint8_t *cnk_wal_port_cached(const cnk_wal_port *port, uint32_t seq, uint32_t pos, cnk_wal_slab **ret_slab);

static inline cnk_wal_slab *cnk_wal_slab_nth(const cnk_wal_port *port, uint32_t seq) {
    return port->slabs[seq & (port->slabs_capacity - 1)];
}

static inline void cnk_wal_slab_release(cnk_wal_slab *slab) {
    cnk_wal_port *port = slab->port;
    CNK_ASSERT(slab->refs > 0);
    if (--slab->refs > 0) return;
    if (slab->size == CNK_WAL_SLAB_BYTES && port->pool_count < CNK_WAL_SLAB_POOL_MAX) {
        slab->next = port->pool;
        port->pool = slab;
        port->pool_count++;
        return;
    }
    cnk_wal_slab_free(slab);
}

/* port.c */
void cnk_wal_block_free(cnk_wal_block *b);
void cnk_wal_block_done(cnk_wal_port *port, cnk_wal_block *b); /* gives it back; its slab stays in the cache */
cnk_wal_block *
cnk_wal_port_take(cnk_wal_port *port); /* port->mutex held: the next block for the writer, sealed; or NULL */
bool cnk_wal_port_peek(const cnk_wal_port *port, size_t *ret_len, size_t *ret_rows); /* port->mutex held */
int cnk_wal_port_append_row(cnk_wal_port *port, cnk_wal_stream *stream, cnk_wal_row *row,
                            const cnk_wal_payload *payload, const cnk_wal_release *releases, size_t releases_count,
                            uint32_t *ret_slab_seq, uint32_t *ret_slab_pos);
/* Returns the room that an entry of this length needs. */
uint64_t cnk_wal_entry_charge(const cnk_wal *wal, uint64_t len);
void cnk_wal_pending(const cnk_wal *wal, size_t *ret_rows,
                     uint64_t *ret_bytes); /* [mutex] not taken by the writer yet */
/* The first block that a port has not been told of yet: entries from there on are not counted as live in their file. With
 * wal->mutex held. cuts: a port has cut entries off, and not been told that this is durable. */
uint64_t cnk_wal_first_untold(const cnk_wal *wal, bool *ret_cuts);

/* Takes entries out of the index, which may be under way to their file: those are never counted live in it, so while the
 * row is not durable, live counts are too small. */
static inline bool cnk_wal_cuts(uint8_t frame) {
    return frame == CNK_FRAME_TRUNCATE || frame == CNK_FRAME_RESET || frame == CNK_FRAME_DROP;
}

/* extents.c */
cnk_wal_extent *cnk_wal_extents_at(const cnk_wal_extents *x, uint64_t index); /* NULL: not there */
int cnk_wal_extents_reserve(cnk_wal_extents *x);
void cnk_wal_extents_push(cnk_wal_extents *x, const cnk_wal_extent *extent); /* after reserve */
static inline cnk_wal_extent *cnk_wal_extents_nth(const cnk_wal_extents *x, size_t n) {
    return &x->items[(x->head + n) & (x->capacity - 1)];
}
void cnk_wal_state_apply(cnk_wal_state *state, const cnk_wal_row *row); /* what a row does to a stream's state */
void cnk_wal_walk_leave(cnk_wal_port *port, const cnk_wal_stream *s);   /* the stream is gone */

/* stream.c */
cnk_wal_stream *cnk_wal_stream_make(cnk_wal *wal, uint64_t id);
void cnk_wal_stream_destroy(cnk_wal_stream *s);

/* file.c */
char *cnk_wal_path(const cnk_wal *wal, uint64_t number, const char *suffix);
int cnk_wal_sync_dir(cnk_wal *wal, chronik_error *err); /* fences on failure */
int cnk_wal_file_new(cnk_wal *wal, uint64_t number, cnk_wal_file **ret_file);
void cnk_wal_file_destroy(cnk_wal_file *f);
/* Gives the file's handle, or opens one for this use alone. ENOMEM also stands for a lack of descriptors. Blocks. */
int cnk_wal_file_borrow(const cnk_wal_file *f, chronik_error *err, chronik_file **ret_handle);
void cnk_wal_file_return(const cnk_wal_file *f, chronik_file *handle);
/* Returns true if a pack or a hard-linked snapshot shares the file, so that a write would reach them too. Blocks. */
bool cnk_wal_has_second_name(const cnk_wal *wal, chronik_file *handle);
void cnk_wal_file_leave(cnk_wal_file *file,
                        uint32_t entries);             /* entries of streams have left it; any thread, no mutex */
bool cnk_wal_file_quarter_full(const cnk_wal_file *f); /* time to prepare the next one */

/* room.c */
typedef struct cnk_wal_room {
    int64_t data;            /* may be negative, since others may take more */
    int64_t priority, moves; /* beyond that */
    cnk_headroom headroom;
} cnk_wal_room;
/* `excess`: the bytes of files that data may not use. Also notes how much of the open file was used when the disk filled. [mutex] */
cnk_wal_room cnk_wal_room_compute(cnk_wal *wal, int64_t excess);
uint64_t cnk_wal_headroom_of(const cnk_wal *wal, uint64_t file_bytes);

/* sizes.c: wal->mutex held */
void cnk_wal_load_note(cnk_wal *wal, uint64_t commit_bytes, uint64_t now_ns);
uint64_t cnk_wal_size_least(const cnk_wal *wal); /* of the first file, and of an idle log's next one */
uint64_t cnk_wal_size_next(const cnk_wal *wal);
/* Returns how many bytes of a block count as load. */
uint64_t cnk_wal_load_of_block(cnk_wal *wal, uint64_t block_bytes, uint64_t now_ns);
/* Returns the least size for data where the wanted size does not fit; UINT64_MAX if the log makes no smaller files. */
uint64_t cnk_wal_size_floor(const cnk_wal *wal);
/* Returns the size to try on a disk that has too little space for the wanted one, or 0. */
uint64_t cnk_wal_size_reduced(const cnk_wal *wal, uint64_t wanted_bytes, uint64_t free_bytes, uint64_t floor_bytes);
/* Returns true if the load wants files of more than twice this size. */
bool cnk_wal_load_outgrows(const cnk_wal *wal, uint64_t file_bytes);
/* Returns true if spares of this size in all would be used up soon. */
bool cnk_wal_load_needs_more(const cnk_wal *wal, uint64_t spare_bytes);
/* Returns the time from which cnk_wal_shrinks may be true, or UINT64_MAX. */
uint64_t cnk_wal_shrink_due_ns(const cnk_wal *wal);
/* Lets the load age. Returns true if the open file should be sealed, so that the large files of an earlier load go. */
bool cnk_wal_shrinks(cnk_wal *wal, uint64_t now_ns);

/* spare.c: [mutex] */
cnk_wal_spares *cnk_wal_spares_new(void);
void cnk_wal_spares_free(cnk_wal *wal);
bool cnk_wal_filled_wanted(const cnk_wal *wal);       /* many short commits go to a file that was not filled */
uint64_t cnk_wal_spare_bytes(const cnk_wal *wal);     /* of the next one */
bool cnk_wal_spare_is_affordable(const cnk_wal *wal); /* the budget allows it */
bool cnk_wal_spare_due(const cnk_wal *wal);           /* it is wanted and affordable */
bool cnk_wal_spare_may_follow(const cnk_wal *wal);    /* there is one, or one may be made */
void cnk_wal_spares_yield(cnk_wal *wal);              /* where others are wanted, those that are there go */
/* Returns true if the timer has to wake the background job for another attempt. */
bool cnk_wal_spare_awaits_timer(const cnk_wal *wal);
void cnk_wal_spare_retry_later(cnk_wal *wal); /* one is due, and the last attempt has failed a moment ago */

/* spare.c: without the mutex. All but the first two are for the background job. */
bool cnk_wal_spent(cnk_wal *wal); /* data waits for room, and the budget has none for another file */
int cnk_wal_first_file(cnk_wal *wal, chronik_error *err);
typedef enum cnk_wal_spare_kind {
    SPARE_NONE,
    SPARE_WHOLE,
    SPARE_REDUCED, /* the disk had no space for the wanted size */
    SPARE_RELIEF   /* smaller still; it lets a mostly deleted open file be sealed */
} cnk_wal_spare_kind;
/* Returns the file that has its space and is being filled, or NULL. `ret_kind` may be NULL. */
const cnk_wal_file *cnk_wal_spare_under_way(const cnk_wal *wal, cnk_wal_spare_kind *ret_kind);
bool cnk_wal_spare_writes_zeros(const cnk_wal *wal);
uint64_t cnk_wal_spare_not_before_ns(const cnk_wal *wal); /* for the next attempt */
void cnk_wal_spare_step(cnk_wal *wal);
int64_t cnk_wal_spare_pause(cnk_wal *wal); /* nanoseconds before the next step */
void cnk_wal_free_step(cnk_wal *wal, cnk_wal_file *f);
bool cnk_wal_cut_is_pending(const cnk_wal *wal);
/* The space of files that were let go of is freed piece by piece, beside all else; where room is short, at once. Returns the
 * nanoseconds until the next piece is due, or CHRONIK_JOB_DONE. */
int64_t cnk_wal_cut_step(cnk_wal *wal);

/* reuse.c */
cnk_wal_reuse *cnk_wal_reuse_new(void);
void cnk_wal_reuse_free(cnk_wal_reuse *r);
uint64_t cnk_wal_reuse_bytes(const cnk_wal *wal);   /* [mutex] of the files that wait */
void cnk_wal_reuse_settled(cnk_wal *wal);           /* [mutex] the file that was taken is in the table, or gone */
uint64_t cnk_wal_reuse_retired(const cnk_wal *wal); /* [mutex] the files for which an erasure waits */
bool cnk_wal_reuse_drop_is_due(const cnk_wal *wal); /* [mutex] */
void cnk_wal_reuse_drop_step(cnk_wal *wal);         /* [background] deletes the oldest file */
/* Moves the oldest file to `to`, with at most `wanted_bytes`. After NULL, `to` may be another's file, and must be unlinked. [background] */
chronik_file *cnk_wal_reuse_take(cnk_wal *wal, const char *to, uint64_t wanted_bytes, uint64_t *ret_bytes);

/* footer.c */
uint64_t cnk_wal_file_room_needed(const cnk_wal_file *f, size_t more_blocks, size_t more_rows);
/* Remembers a block's rows for the footer. Without memory the file simply gets none. The writer's, or recovery's. */
void cnk_wal_file_note(cnk_wal_file *f, const uint8_t *block, size_t table, size_t rows, uint64_t file_pos);
void cnk_wal_file_forget_rows(cnk_wal_file *f);
cnk_wal_file *cnk_wal_footer_next(cnk_wal *wal); /* wal->mutex held */
void cnk_wal_footer_step(cnk_wal *wal, cnk_wal_file *f);

/* hang.c; the first port's thread */
#define CNK_WAL_HANG_LOOK_NS UINT64_C(250000000)
uint64_t cnk_wal_hang_due_ns(const cnk_wal *wal, uint64_t now_ns); /* [mutex] UINT64_MAX: no look is needed */
void cnk_wal_hang_look(cnk_wal *wal, uint64_t now_ns);

/* rewrite.c */
void cnk_wal_rewrite_forget(cnk_wal_port *port, const cnk_wal_stream *s); /* the stream is gone */

/* recover.c */
int cnk_wal_recover(cnk_wal *wal, void (*progress)(void *, uint64_t, uint64_t), void *progress_arg, chronik_error *err);

/* fsck.c: the work of chronik_wal_fsck on any disk; the caller holds the lock. */
int cnk_wal_fsck(const chronik_io *io, const char *dir, unsigned flags, void (*line)(void *arg, const char *text),
                 void *arg, chronik_error *err);

#endif
