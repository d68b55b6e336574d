/* The tier's internal types and functions.
 *
 *     data                                                          owner
 *     catalog: packs, streams, row cache, scratches, statistics     the holder of tier->mutex, never during I/O
 *     cnk_tier_port                                                 the port's thread
 *     the members of cnk_tier from `ports` on                       the home port's thread
 *     cnk_tier.job, .side.job                                       the job while it runs, else the home port's thread
 *
 * Members with another owner say so. */
#ifndef CNK_TIER_INTERNAL_H
#define CNK_TIER_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "platform/base/assert.h"
#include "platform/base/list.h"
#include "platform/base/map.h"
#include "platform/io/cut.h"
#include "storage/segment/pack.h"
#include "storage/tier/pages.h"
#include "storage/tier/space.h"
#include "storage/tier/tier.h"
#include "storage/tier/written.h"
#include "storage/wal/pace.h"

/* ---- the catalog ---- */

typedef struct tier_page {
    cnk_segment row;
    uint64_t checked_to;   /* up to this index, looks have found the segments whose entries are here too */
    bool is_beyond_repair; /* it is lost, and could not be made from its segments */
    /* while it is cached */
    cnk_list link; /* tier->pages */
    cnk_segment *segments;
    struct tier_pack **packs; /* one for each segment; NULL until it is used */
    size_t bytes;
} tier_page;

typedef enum tier_sort {
    SORT_NOT_NEEDED,
    SORT_DUE,           /* when there is nothing else to do */
    SORT_FOR_COMPACTION /* before the next round of compaction */
} tier_sort;

typedef struct tier_window {
    enum { WINDOW_FREE, WINDOW_READING, WINDOW_READY, WINDOW_FAILED } state;
    bool is_lent;            /* to ropes, while its pages have further references */
    uint64_t start, used_ns; /* start: a place */
    cnk_rope_pages *pages;
} tier_window;

typedef struct tier_pack {
    cnk_list link;      /* tier->packs, ascending by seq */
    cnk_list open_link; /* tier->open, where its file is open */
    cnk_pack *pack;     /* whose owner this is */
    uint32_t instance;  /* names this opening of it in the row cache */
    uint32_t backups;   /* that have taken it */
    /* These two change under the mutex. Any shard may lower them when it attaches a stream, and collect.c reads them without it. */
    _Atomic uint32_t live_sections;
    _Atomic uint64_t live_bytes;
    uint64_t payload_bytes, entries;
    uint64_t place;           /* of its source, if it is scattered: windows.h */
    uint64_t compacted_bytes; /* that compaction has read from a scattered pack */
    uint64_t seen_ns;         /* when slack.c first counted it */
    uint64_t thin_at_ns;      /* it is not thinned out before; 0: not decided yet */
    uint64_t delete_at_ns;    /* its deletion has failed twice, and waits until then; else 0 */
    tier_sort sort;           /* whether a scattered pack is to be sorted */
    bool spreading;           /* its streams go to new packs, a part of them after the other */
    bool followed;            /* it has been tried with the packs that hold its streams' earlier entries */
    bool sort_tried;          /* it is scattered, and is not sorted again before the next start */
    bool suspect;             /* it may have bytes of deleted records, and is to be written anew: erase.c */
    bool has_failed;          /* a job has met an I/O error in reading it; after a second one it is spoilt */
    bool has_failed_deletion;
    bool is_loading;         /* a thread reads its long directory */
    bool spoilt;             /* damaged, which has been told: neither thinned out, merged nor deleted */
    bool far;                /* a segment: in a tier_stored, not in tier->packs */
    bool checked, committed; /* of a segment: the last look has found it; it is one for good */
    /* Neither merged nor spread with the pack before it: what lies between them is elsewhere or missing, there was no room, or nothing
     * would be won. */
    bool apart;
    tier_page *page; /* the row is a page: its pack is never opened, and its section sums up its segments */
} tier_pack;

/* Returns whether no job can be counted on to free the pack's space. */
static inline bool cnk_tier_pack_is_stuck(const tier_pack *p) { return p->spoilt || p->delete_at_ns != 0; }

typedef struct tier_section {
    tier_pack *in;
    const cnk_pack_section *s; /* in->pack's */
} tier_section;

typedef struct tier_found {
    cnk_pack *pack; /* in use */
    const cnk_pack_section *s;
    uint32_t instance;
    bool open, page;
} tier_found;

typedef struct tier_spot {
    uint64_t stream;
    uint64_t index; /* 0: by the offset */
    int64_t offset;
} tier_spot;

typedef struct tier_hole {
    int64_t first_offset, end_offset;
    uint64_t first_index, last_index;
} tier_hole;

enum { TIER_READERS = 4 };
enum { TIER_TAKINGS_MAX = 128 }; /* in one pack */

typedef struct tier_reader { /* where one group reads a stream */
    uint64_t place, lately_until_ns;
} tier_reader;

/* The deleted front of a section, as its rows show it. */
typedef struct tier_front {
    uint64_t first_index, end_index; /* the section's first entry; the first one behind the front. 0: none is known */
    uint64_t data_bytes;
} tier_front;

typedef struct tier_stream {
    uint64_t id;
    cnk_list dropped_link; /* in tier->dropped */
    uint64_t group;        /* under which it is in tier->groups; 0: it is not */
    bool attached, dropped;
    bool damaged;           /* entries are missing or unreadable */
    bool stuck;             /* the WAL's copy of an entry is damaged: it stays where it is, for fsck */
    uint64_t bytes;         /* of all sections, as far as they are wanted */
    uint64_t first_wanted;  /* what lies before it has been trimmed, and that is durable */
    tier_front front;       /* counts in `bytes` */
    tier_front found_front; /* takes its place with the next death */
    uint64_t evict_to;      /* entries up to it are chosen to leave the disk */
    uint64_t seen_to;       /* and up to it, a look has found their segments since then */
    tier_section *sections; /* ascending */
    size_t count, capacity;
    tier_hole holes[CNK_TIER_HOLES_MAX];
    uint32_t hole_count;
    uint64_t missing_to;      /* the last index of the last hole that has offsets; 0: there is none */
    int64_t compaction_reach; /* see cnk_tier_compaction_reach */
    uint64_t version;         /* see cnk_tier_dirt */
    /* its reads from scattered packs: sweep.c */
    tier_reader readers[TIER_READERS];
    uint64_t alone_bytes;
} tier_stream;

typedef struct tier_stored { /* what the object store has of a group */
    uint64_t group;
    uint64_t first_index; /* what lies before it was in segments that nobody wants any more */
    uint64_t lost_page;   /* the first index of a page that was missing or damaged; 0: none */
    cnk_segment_name name;
    tier_section *segments; /* and pages; ascending, and apart */
    size_t count, capacity;
} tier_stored;

/* A drop or a trim that is not durable yet: until then, a crash would bring the sections back to life. */
typedef struct tier_death {
    cnk_wal_port *port;
    uint64_t appended; /* durable once cnk_wal_port_durable has reached this */
    uint64_t stream;
    uint64_t first_index; /* of a drop: UINT64_MAX, or 0 if the stream has no sections */
    bool awaited;         /* an erasure marks no pack before it */
} tier_death;

/* The catalog file, as catalog_file.c keeps it: of the job while one is under way, else home's. */
typedef struct tier_catalog {
    uint8_t uid[16];
    uint64_t bytes;    /* of the file */
    bool whole;        /* it ends with a whole record, and so can be appended to */
    bool due;          /* it is to be written anew */
    cnk_map *cleaned;  /* reading: what it tells of compacted streams goes there; NULL: nowhere */
    atomic_bool wrong; /* a pack was not what it told: removed, and not written before the next start */
} tier_catalog;

typedef struct tier_name_list {
    uint64_t *seqs;
    size_t count, capacity;
} tier_name_list;

#define TIER_ROWS_OVERHEAD 64u /* the bytes that a cached row block counts for, beside its own */

typedef struct tier_rows { /* a cached row block, or a cached sheet: sheets.h */
    cnk_list link;         /* tier->rows, the newest first */
    atomic_uint refs;
    uint64_t key;
    uint32_t len;
    bool is_reading; /* a sheet that has no bytes yet; under the mutex */
    uint8_t bytes[];
} tier_rows;

/* ---- compaction ---- */

/* keys.c */
#define CNK_TIER_KEYS_BYTES_MIN (UINT64_C(1) << 20)
typedef struct tier_keys {
    struct tier_key *places;
    uint64_t capacity, count;
    uint64_t secret[2];
} tier_keys;
int cnk_tier_keys_new(tier_keys *k, const chronik_io *io, uint64_t records, uint64_t bytes_max); /* ENOMEM */
void cnk_tier_keys_free(tier_keys *k);                                                           /* leaves it empty */
/* Offsets come in order. False: there is no room for another key. */
bool cnk_tier_keys_put(tier_keys *k, const void *key, size_t len, int64_t offset);
bool cnk_tier_keys_newer(const tier_keys *k, const void *key, size_t len, int64_t offset); /* than this offset */

/* What has been compacted of a stream. */
typedef struct tier_cleaned {
    uint64_t stream;
    int64_t to;     /* every record before it */
    uint64_t bytes; /* of the batches that the last round has left before `to`; 0 if that is unknown */
    uint32_t horizon_count;
    uint32_t tombstone_gap; /* at least so many offsets before `to` have no tombstone; UINT32_MAX: none has */
    struct {
        int64_t end, at_ms; /* tombstones before `end` may go from this time on */
    } horizons[CNK_TIER_HORIZONS_MAX];
} tier_cleaned;

/* The compaction of a stream that is under way: home's, and the job's while there is one. */
typedef struct tier_round {
    cnk_tier_compaction *asked; /* NULL: none is */
    enum { ROUND_MAP, ROUND_CLEAN, ROUND_NOTE } phase;
    bool begun, full;      /* full: more keys than there is room for */
    uint64_t next_index;   /* the next group of sections begins there */
    int64_t from, end;     /* the records whose keys are wanted; */
    int64_t mapped;        /* before it they are in the map */
    int64_t dead_end;      /* tombstones before it go */
    int64_t tombstones_to; /* behind the last one that stays; 0: none does */
    bool has_spared;       /* that one is overdue, and stays for asked->spared_end */
    uint64_t kept_bytes;   /* of the batches before `mapped` that stay */
    uint64_t markers;      /* that stay, though nothing of their transactions is left */
    cnk_map unended;       /* producers: CLEAN has kept something of a transaction, and has not come to its marker */
    uint64_t link_index;   /* of the last forward position that MAP has seen; it outdates the earlier ones */
    tier_keys keys;
    tier_cleaned cleaned; /* what is noted at the end */
    bool has_corrected;   /* a horizon there, so it is noted even without other work */
    bool in_aborted;      /* the batch at hand is of an aborted transaction */
} tier_round;

/* Neighbouring sections of one stream, whose packs are the job's `old`, and what is made of them (clean.c). */
typedef struct tier_group {
    const cnk_pack_section *sections[CNK_TIER_MERGE_MAX];
    uint64_t first_index; /* the first that is wanted */
    int64_t tail_end;     /* the end of all that packs have of the stream */
    /* where the walk is */
    uint32_t at, block;
    bool in_block, walked;
    uint64_t next_index;
    int64_t next_offset;
    cnk_pack_cursor cursor;
    uint8_t *rows;
    /* payloads that have been read */
    uint8_t *window;
    size_t window_capacity;
    uint64_t window_from, window_len;
    uint32_t window_of;
    /* what is written: payloads go to a file that stays with the pack */
    chronik_file *file;
    uint8_t *buffer;
    size_t buffered;
    uint64_t written;
    cnk_writer thinned;
    bool changed;                 /* some of it will not be there */
    uint64_t removed, unreadable; /* records; batches */
    uint32_t term;                /* of the last row */
} tier_group;

/* ---- ports and conversion ---- */

typedef enum tier_asked { ASK_WALK, ASK_WALK_ON, ASK_RELEASE, ASK_REWRITE } tier_asked;

typedef struct tier_walk {
    cnk_wal_walk it;
    uint64_t stream;   /* the one at hand; 0: none yet */
    uint64_t expected; /* the index that comes next in it */
    bool listed;       /* some of it is */
    bool stuck;
} tier_walk;

struct cnk_tier_port {
    cnk_tier *tier;
    const chronik_loop *loop;
    cnk_wal_port *wal_port;
    cnk_map streams; /* id → cnk_wal_stream of those that are attached */
    /* what home asks for; between ask and reply the port's, else home's */
    chronik_post ask, reply;
    chronik_post nudge; /* to home: something died */
    atomic_bool nudged;
    tier_asked asked;
    uint32_t file_seq;
    uint32_t rows_max;
    uint32_t stay_bytes; /* entries of this length stay in the file; 0: the file does not stay */
    int result;
    tier_walk walk;
    bool more;      /* the walk ended before the file did */
    bool left_over; /* not all that is uncommitted could be rewritten */
    cnk_pack_list list;
    uint32_t sources[CNK_TIER_SOURCES_MAX]; /* further WAL files from which entries come */
    uint32_t source_count;
    chronik_error error;
};

/* A copy's source: which file in the top bits (0: the sealed one, else 1 + its place in the job's sources), where
 * below. */
#define TIER_SOURCE_SHIFT 48
#define TIER_PORTS_MAX 256

typedef enum tier_phase {
    TIER_IDLE,
    TIER_WALKING,
    TIER_WRITING,
    TIER_RELEASING,
    TIER_REWRITING,
    TIER_COLLECTING, /* a pack is deleted or rewritten, or the catalog file is */
    TIER_COMPACTING,
    TIER_TAKING,
    TIER_PAUSED /* the timer says when to go on */
} tier_phase;

typedef enum tier_side_state { SIDE_NONE, SIDE_RUNS, SIDE_WAITS } tier_side_state; /* side.c */

/* How a job has ended. Only the last two say anything about the files that it has read. */
typedef enum tier_result {
    RESULT_DONE,
    RESULT_STOPPED,       /* the tier drains */
    RESULT_PUT_OFF,       /* it gave way to sealed files, or another job's failed sync left its names in doubt */
    RESULT_CANCELLED,     /* its sources do not suit it, or not any more */
    RESULT_NO_ROOM,       /* it lacked disk space, memory or descriptors */
    RESULT_WRITE_FAILED,  /* any other failure but a read of its sources */
    RESULT_READ_FAILED,   /* an I/O error in a source, which may pass */
    RESULT_SOURCE_DAMAGED /* a source is missing, or has wrong bytes */
} tier_result;

/* One pack being written, by a job: from WAL files, or from older packs. */
typedef struct tier_job {
    chronik_job job;
    cnk_tier *tier;
    enum tier_job_kind {
        JOB_CONVERT,
        JOB_TAKE,
        JOB_DISCARD,
        JOB_REWRITE,
        JOB_DELETE,
        JOB_CATALOG,
        JOB_ROSTERS, /* and lone sources */
        JOB_LOOK,    /* at the free space, for the ballast */
        JOB_MAP,
        JOB_CLEAN,
        JOB_NOTE
    } what;
    enum { STEP_OPEN, STEP_COPY, STEP_FINISH, STEP_NAME, STEP_END } step;
    uint64_t seq;
    char *path, *temporary;
    char *source_path; /* CONVERT: where the WAL file stays with the pack */
    cnk_pack_list *lists[TIER_PORTS_MAX];
    size_t list_count;
    uint32_t *sources; /* CONVERT: numbers of WAL files; and the files, pinned */
    cnk_wal_file **files;
    size_t source_count, source_capacity;
    cnk_pack *old[CNK_TIER_MERGE_MAX]; /* REWRITE, DELETE: in use */
    uint32_t old_count;
    uint32_t old_at;    /* the one at hand when something was wrong */
    bool stops_at_gaps; /* REWRITE: sections behind a gap in their stream stay in the old packs */
    bool spreads;       /* REWRITE: of several full packs the streams from `stream_from` on, as many as make a pack; */
    uint64_t stream_from, stream_next;                    /* and where the next one begins; 0: there is none */
    cnk_pack_list list;                                   /* REWRITE, CLEAN, TAKE: its own */
    const cnk_tier_taking *taking;                        /* TAKE */
    const cnk_tier_taking *company[TIER_TAKINGS_MAX - 1]; /* TAKE: small ones behind it, which share its pack */
    uint32_t company_count;
    tier_group *group;          /* MAP, CLEAN */
    bool same;                  /* CLEAN: nothing would change, and no pack is made */
    bool cuts;                  /* DELETE: the space may be freed a piece at a time */
    bool sorts;                 /* REWRITE: of a scattered pack */
    bool reclaims;              /* REWRITE: space.c has chosen the pack */
    bool is_gentle;             /* REWRITE: it reclaims little, and that is not urgent */
    bool erases;                /* REWRITE: it sorts for an erasure */
    bool may_stay;              /* CONVERT: the file could stay under pressure */
    bool beside;                /* it runs beside other jobs, up to STEP_NAME: side.c */
    bool source_unnamed;        /* the name of its source is not synced yet */
    uint64_t failed_syncs;      /* the tier's, before its first file was made */
    struct tier_intake *intake; /* TAKE, DISCARD: the pack that several takings share, or NULL */
    uint32_t waits;             /* DELETE: for readers, so far */
    size_t step_bytes;          /* to read or write at once */
    uint64_t moved_bytes;       /* read and written, and not paid for yet */
    struct { /* CONVERT: a read on another thread, which has `buf` and this struct while it is `busy` */
        chronik_job job;
        atomic_bool busy;
        uint64_t source, pos, begun_ns;
        size_t len; /* 0: there is none */
        int64_t result;
        chronik_error error;
    } read;
    cnk_pack_writer *writer;
    uint8_t *buf;
    const cnk_pack_copy *copies;
    size_t copy_count, copy_next;
    uint32_t copy_done, copy_crc;
    cnk_pack *made;        /* the new pack, open */
    chronik_file *catalog; /* CATALOG: the new one */
    uint8_t catalog_uid[16];
    uint64_t catalog_bytes;
    cnk_list *catalog_next; /* the pack that comes next; packs neither come nor go meanwhile */
    uint64_t bad_stream;
    bool has_failed_read; /* the failure is that of a source, such as old[old_at] */
    tier_result result;
    int code; /* and `error`: for messages and callers */
    chronik_error error;
} tier_job;

/* The files of a deleted pack, whose space is being freed: its job's while that is under way, else the tier's job's. */
typedef struct tier_cutting {
    chronik_job job;
    bool busy; /* home's: the job is under way */
    void (*then)(cnk_tier *tier);
    cnk_cut cut;
} tier_cutting;

struct cnk_tier {
    const chronik_io *io;
    cnk_wal *wal;
    cnk_tier_options options;
    char *dir;
    cnk_tier_events events;
    void *events_arg;
    cnk_log_cold cold;
    const struct cnk_tier_names *found; /* while the start adds packs; else NULL */
    tier_name_list unread;              /* packs that the start could not open */
    cnk_map missed;                     /* seq → the description of a pack that the start has missed: missed.c */
    atomic_bool has_rosters;            /* the directory may have one */

    pthread_mutex_t mutex;
    cnk_list packs;
    cnk_list open;       /* those whose file is open, the one used last first */
    uint64_t open_bytes; /* their rows of blocks */
    uint64_t open_files;
    cnk_map streams;     /* name → tier_stream */
    cnk_map groups;      /* the group's id → tier_stream, where that is not its name */
    cnk_map stored;      /* the group's id → tier_stored */
    bool evicts;         /* something has changed since nothing more could be let go of */
    tier_name_list seen; /* groups whose seen_to has grown */
    uint64_t wanted_seq; /* the space of packs up to this one is wanted, but the store does not have all of them */
    cnk_list dropped;    /* streams; those without sections are forgotten */
    cnk_map cleaned;     /* id → tier_cleaned */
    cnk_list intakes;    /* intake.c */
    uint64_t damage_count;
    bool has_offline_streams; /* nobody has looked for their holes */
    uint32_t next_instance;
    tier_death *deaths;
    size_t death_count, death_capacity;
    cnk_list pages; /* cached ones, the one used last first */
    uint64_t pages_bytes;
    cnk_list rows;
    cnk_map rows_of;
    uint64_t rows_bytes;
    uint8_t *scratches[CNK_TIER_SCRATCHES_KEPT];
    uint32_t scratch_count;
    tier_window windows[CNK_TIER_WINDOWS];
    uint64_t next_place;
    bool home_listens;         /* readers may nudge it */
    uint64_t crowded_until_ns; /* a stream has been read at places that are far apart */
    cnk_tier_stats stats;
    uint64_t recount_debt; /* invariants.c */
    bool converting;       /* between the walk and the release: dropped streams are remembered */

    /* home's */
    cnk_tier_port **ports;
    size_t port_count, port_capacity;
    uint64_t next_seq;      /* each attempt to write a pack takes one, whatever becomes of it */
    uint64_t first_own_seq; /* packs below it were found at the start */
    uint32_t *sealed;       /* FIFO */
    size_t sealed_count, sealed_capacity;
    uint32_t *later; /* converted files with uncommitted entries that cannot be rewritten yet: looked at again */
    size_t later_count, later_capacity;
    uint32_t missed_first, missed_last; /* the range of the files that found no memory in these lists; 0: none */
    uint64_t later_at_ns;
    tier_phase phase;
    size_t asked_count; /* replies that are missing */
    bool started, more, left_over;
    uint32_t stay_bytes; /* of the file under way, as in a port */
    bool may_stay;       /* it is copied, but could stay under pressure */
    bool stays_unsorted; /* it stays without pressure, if its entries turn out to suit that */
    uint64_t file_used;  /* bytes that it has */
    bool worked;         /* a job was submitted since the last rest */
    size_t rewriting;    /* the port whose turn it is */
    chronik_timer *timer;
    uint64_t wake_at_ns; /* 0: the timer is off */
    uint32_t retries;
    bool paused_told;
    void (*drained)(void *arg);
    void *drained_arg;
    chronik_post drained_post;
    bool drained_posted;
    tier_job job;
    struct {
        tier_side_state state;
        tier_phase phase;
        tier_job job;
    } side;
    uint64_t failed_syncs; /* of the directory; it belongs to `job` */
    struct {
        uint64_t sealed_ns;         /* when the last file came */
        uint64_t until_ns, span_ns; /* it lasts until then; a file that comes in time adds the span */
        uint32_t files;             /* that may still stay */
    } pressure;
    tier_cutting cutting;
    tier_name_list dead_rosters; /* streams whose drop is durable; it belongs to a job that removes their rosters */
    tier_name_list lone_sources; /* that the start has found, and that job is to remove: missed.c */
    cnk_list takings;            /* the first is under way in phase TIER_TAKING */
    cnk_list compactions;        /* asked for, and not begun */
    tier_round round;
    bool marks_due;        /* an erasure waits for the suspect packs to be marked */
    uint64_t marked_below; /* packs with lower numbers were looked at then; 0: no erasure runs */
    uint64_t spread_from;  /* of packs that are spreading: the next stream */
    bool aside;            /* the last job was of a compaction, or thinned a pack out: sealed files have their turn */
    tier_catalog catalog;
    cnk_pack_pool pool; /* the job's; given back when there is nothing to do */
    atomic_bool stopping, hurry;
    atomic_bool crowded;                /* the disk is nearly full: space.c */
    atomic_bool takes, takes_throttled; /* of the first in `takings` */
    struct {
        bool enabled;
        bool may_exist;                     /* it belongs to `job`, which alone changes the file */
        _Atomic uint64_t bytes, lent_bytes; /* in the file; taken from it, and not returned yet */
    } ballast;
    struct {
        atomic_bool is_known, is_reclaiming;
        _Atomic uint64_t free_bytes, spare_bytes; /* of the disk, at the last look */
        _Atomic uint64_t refused_bytes;           /* a copy of this size has failed since then; 0: none has */
        _Atomic uint64_t copy_bytes;              /* of the rewrite under way, which are on the disk twice */
        uint64_t unlinked_bytes;                  /* of deleted packs that are in use; under the mutex */
        uint64_t held_bytes;                      /* at the last count */
        bool is_look_due;
    } space;
    struct {
        _Atomic uint64_t bytes;
        uint64_t counted_ns;
        uint64_t first_file_bytes, file_bytes; /* the WAL's usual size: its own, and the one that was set */
        size_t small_packs;                    /* that stay unsorted */
    } slack;
    _Atomic uint64_t written_bytes[CNK_TIER_CAUSES];
};

static inline void cnk_tier_lock(cnk_tier *t) { CNK_ASSERT(pthread_mutex_lock(&t->mutex) == 0); }
static inline void cnk_tier_unlock(cnk_tier *t) { CNK_ASSERT(pthread_mutex_unlock(&t->mutex) == 0); }

static inline cnk_pack_row cnk_tier_row_of(const cnk_wal_entry *e, uint32_t crc) {
    cnk_pack_row r = {.index = e->index,
                      .term = e->term,
                      .kind = e->kind,
                      .count = e->count,
                      .base_offset = e->base_offset,
                      .max_timestamp = e->max_timestamp,
                      .len = e->len,
                      .crc = e->len > 0 ? crc : 0};
    memcpy(r.aux, e->aux, sizeof r.aux);
    return r;
}

/* catalog.c: with the mutex held by the caller where the name says so */
tier_stream *cnk_tier_stream_locked(cnk_tier *t, uint64_t name, bool make); /* NULL: not there, or no memory */
tier_stream *cnk_tier_found_locked(cnk_tier *t, uint64_t id);               /* by its name, or its group's id */
tier_stream *cnk_tier_group_locked(cnk_tier *t, tier_stream *s); /* found by both from now on; NULL: no memory */
/* Takes the reference on success. Sections of other packs that it holds as well are dead from then on. */
int cnk_tier_pack_add(cnk_tier *t, cnk_pack *pack);
/* The first of its entries that is wanted; 0: none. */
uint64_t cnk_tier_section_wanted_locked(cnk_tier *t, const cnk_pack *pack, const cnk_pack_section *x);
uint64_t cnk_tier_wanted_bytes(const tier_stream *s, const cnk_pack_section *x);
uint32_t cnk_tier_open_files(const tier_pack *p); /* that it counts for while it is open */
/* The stream's first section that begins at the index or after it. */
size_t cnk_tier_section_from(const tier_stream *s, uint64_t first_index);
void cnk_tier_pack_remove(cnk_tier *t, tier_pack *p);
void cnk_tier_pack_left_locked(cnk_tier *t, tier_pack *p); /* it is not among the open ones any more */
/* Drops the cached rows of a pack or segment that leaves the catalog. */
void cnk_tier_rows_forget_locked(cnk_tier *t, const tier_pack *p);
/* A reference to the pack, which stays open, or can be opened, until it is given back. */
cnk_pack *cnk_tier_pack_use_locked(cnk_tier *t, tier_pack *p);
void cnk_tier_pack_unuse(cnk_tier *t, cnk_pack *pack);
/* Any thread: a deleted pack lets go of its files; false: somebody reads it. The kernel frees their space then, unless they are open
 * elsewhere, which takes it long enough to hold a loop up. */
bool cnk_tier_pack_close(cnk_tier *t, cnk_pack *pack);
/* Blocks, without the mutex: a pack in use is opened, unless it is, and must be what it was, or what the catalog file told;
 * else ECORRUPT, and it is told (`damaged`). */
int cnk_tier_pack_load(cnk_tier *t, cnk_pack *pack, chronik_error *err);
void cnk_tier_pack_spoilt(cnk_tier *t, const cnk_pack *pack, const chronik_error *why); /* tells it, once */
/* Is a trim worth being noted: does it let go of a section, or of half of what is wanted of one? */
bool cnk_tier_trim_counts_locked(const tier_stream *s, uint64_t first_index);
void cnk_tier_sections_kill_locked(cnk_tier *t, tier_stream *s, uint64_t first_index);
bool cnk_tier_deaths_reserve_locked(cnk_tier *t); /* one more, besides one for the drop of each stream */
bool cnk_tier_deaths_settle(cnk_tier *t);         /* those that are durable now; false: some are not */
void cnk_tier_damage_note(cnk_tier *t, uint64_t name);
void cnk_tier_stream_dropped_locked(cnk_tier *t, tier_stream *s);
void cnk_tier_stream_forget_locked(cnk_tier *t, tier_stream *s);
void cnk_tier_streams_forget_dropped(cnk_tier *t);
void cnk_tier_catalog_free(cnk_tier *t);
/* With a reference; blocks that are not cached are read, with those that follow before `end`. */
int cnk_tier_rows_get(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint32_t block, uint32_t end,
                      chronik_error *err, tier_rows **ret_rows);
void cnk_tier_rows_unref(tier_rows *rows);
/* Returns an entry of the cache with one reference, to be filled. NULL: no memory. */
tier_rows *cnk_tier_rows_new(uint64_t key, uint32_t len);
/* Adds a reference to a cached entry, and makes it the newest. */
void cnk_tier_rows_use_locked(cnk_tier *t, tier_rows *rows);
/* Caches the entry, unless its key is there. Drops the oldest ones over the limit. */
void cnk_tier_rows_keep_locked(cnk_tier *t, tier_rows *rows);
/* Drops the entry with the key, if there is one. */
void cnk_tier_rows_evict_locked(cnk_tier *t, uint64_t key);
uint8_t *cnk_tier_scratch_get(cnk_tier *t);
void cnk_tier_scratch_put(cnk_tier *t, uint8_t *scratch);

/* catalog_file.c */
char *cnk_tier_catalog_path(const char *dir, const char *suffix);
/* Blocks. Adds what the file tells of to `packs`, by seq, and says the highest seq that is in it. Whatever the error (ENOTFOUND: no
 * file; ECORRUPT, EUNSUPPORTED, EIO, ENOMEM: it was read up to some place), `packs` has what came before. */
int cnk_tier_catalog_read(const chronik_io *io, const char *dir, tier_catalog *c, cnk_map *packs, uint64_t *ret_seq_max,
                          chronik_error *err);
#define TIER_BEFORE ".before" /* behind the name of a catalog file that describes missed packs */
/* Returns whether a read of a catalog file with this result has found all that the file can tell. */
bool cnk_tier_catalog_was_read(int code);
/* Damage ends the file, and is no error. */
int cnk_tier_catalog_before_read(const chronik_io *io, const char *dir, cnk_map *packs, chronik_error *err);
int cnk_tier_catalog_keep(const cnk_tier *t); /* gives the file that name */
void cnk_tier_catalog_packs_free(cnk_map *packs);
void cnk_tier_catalog_note(cnk_tier *t, const cnk_pack *made,
                           const cnk_pack *gone);                  /* job: appends; either may be NULL */
void cnk_tier_catalog_cleaned(cnk_tier *t, const tier_cleaned *c); /* job: likewise */
bool cnk_tier_catalog_due(cnk_tier *t);                            /* home: it is to be written anew */
int cnk_tier_catalog_step(tier_job *j);                            /* job: writes it anew; EAGAIN: step again */
void cnk_tier_catalog_failed(cnk_tier *t);
void cnk_tier_catalog_distrust(cnk_tier *t); /* blocks; any thread */

/* tier.c: makes the directory durably, unless it is there */
int cnk_tier_dir_make(const chronik_io *io, const char *dir, chronik_error *err);
/* Returns whether a described pack's file is there, and has that length. */
bool cnk_tier_length_fits(const chronik_io *io, const cnk_pack *pack);

/* holes.c: of a stream, with the mutex held */
/* What has left the WAL must be in packs, from the first wanted entry on. Only what the WAL's own checkpoint says has left can be
 * missed. err tells of the last stretch. */
void cnk_tier_holes_find(const cnk_tier *t, tier_stream *s, const cnk_wal_state *state, chronik_error *err);
/* ECORRUPT: packs hold entries behind the WAL's end. No crash leaves that, since only durable entries get into packs. `s` may be NULL. */
int cnk_tier_end_check(const tier_stream *s, const cnk_wal_state *state, chronik_error *err);
/* ECORRUPT: the offset is known to be missing. */
int cnk_tier_hole_check(const tier_stream *s, int64_t offset, chronik_error *err);
/* Of the missing stretch that has the offset; else the offset. */
int64_t cnk_tier_hole_end(const tier_stream *s, int64_t offset);

/* segments.c: with the mutex held */
const tier_stored *cnk_tier_stored_locked(const cnk_tier *t, uint64_t id);
/* Who has the offset, or the first one behind it: a pack here, where one has it, else a segment. `s` may be NULL. NULL: nobody. */
const tier_section *cnk_tier_section_at_locked(const cnk_tier *t, const tier_stream *s, uint64_t id, int64_t offset);
const tier_section *cnk_tier_section_of_locked(const cnk_tier *t, const tier_stream *s, uint64_t id, uint64_t index);
/* Up to where segments have all entries from the index on; the one before it, where they do not have it. */
uint64_t cnk_tier_stored_to_locked(const cnk_tier *t, uint64_t id, uint64_t index,
                                   bool safe); /* safe: to let go of them here */
void cnk_tier_segments_free(cnk_tier *t);
uint64_t cnk_tier_front_locked(const tier_stream *s); /* the first index that stays here, so far; s has sections */
/* The row with the segment that is due for a look, an index that leads to it, and whether it has had one. NULL: none is due. */
const tier_section *cnk_tier_row_due_locked(cnk_tier *t, uint64_t group, uint64_t *ret_index, bool *ret_checked);
/* A segment or a page, which is in no list yet. NULL: no memory. */
tier_pack *cnk_tier_far_new_locked(cnk_tier *t, const cnk_segment_name *name, const cnk_segment *row);
void cnk_tier_far_free_locked(cnk_tier *t, tier_pack *p);                                   /* NULL-safe */
tier_page *cnk_tier_page_locked(const cnk_tier *t, uint64_t group, const cnk_segment *row); /* NULL: not in the list */
void cnk_tier_page_unload_locked(cnk_tier *t, tier_page *page);

/* looks.c */
/* Takes into use the segment that is due for a look, as cnk_tier_use_locked does. ENOTFOUND: none is. */
int cnk_tier_segment_due_locked(cnk_tier *t, uint64_t group, chronik_error *err, tier_found *ret_found,
                                bool *ret_checked);

/* pages.c */
tier_found cnk_tier_row_use_locked(cnk_tier *t, const tier_section *x); /* a page stays a page */
/* Takes the section's pack into use; of a page, the segment at the spot. Releases the mutex while it reads a page, so `x` and all else
 * that the caller has found are stale afterwards. Errors as cnk_tier_page_get. */
int cnk_tier_use_locked(cnk_tier *t, const tier_section *x, tier_spot spot, chronik_error *err, tier_found *ret_found);

/* page_store.c */
const tier_section *cnk_tier_page_lost_locked(const cnk_tier *t, uint64_t group); /* NULL: none is known */
int cnk_tier_page_replace(cnk_tier *t, cnk_tier_upload *u, chronik_error *err);   /* ENOTFOUND: likewise */

/* deaths.c: home looks what there is to do. Any thread */
void cnk_tier_nudge(cnk_tier_port *p);
/* erase.c: home, while no job runs */
void cnk_tier_erase_mark(cnk_tier *t);
void cnk_tier_erase_choose(cnk_tier *t, tier_job *j); /* takes a suspect pack into use, if there is one */
/* evict.c: home */
void cnk_tier_evict(cnk_tier *t);

/* cold.c */
extern const cnk_log_cold cnk_tier_cold_ops;

/* take.c */
bool cnk_tier_take_next(cnk_tier *t); /* home: as cnk_tier_compact_next */
void cnk_tier_take_done(cnk_tier *t);
void cnk_tier_take_stop(cnk_tier *t);

/* invariants.c: for CNK_INVARIANTS */
void cnk_tier_home_check(const cnk_tier *t); /* home, at the end of a callback of its loop */
void cnk_tier_catalog_check_locked(cnk_tier *t);

/* phase.c: home */
void cnk_tier_phase_set(cnk_tier *t, tier_phase next);
/* Returns whether the first sealed file is being converted. */
static inline bool cnk_tier_converts(const cnk_tier *t) { return t->phase > TIER_IDLE && t->phase < TIER_COLLECTING; }

/* convert.c */
void cnk_tier_move(cnk_tier *t); /* home: starts what is to be done next, where nothing is under way */
void cnk_tier_pause(cnk_tier *t, const chronik_error *why); /* ends what is under way; goes on when the timer fires */
void cnk_tier_timer(void *arg);
void cnk_tier_wake(cnk_tier *t, uint64_t delay_ms);
void cnk_tier_enqueue(cnk_tier *t, uint32_t file_seq);
void cnk_tier_port_run(chronik_post *ask);
void cnk_tier_port_reply(chronik_post *reply);

/* copy.c */
void cnk_tier_job_submit(cnk_tier *t); /* tier->job is filled; ends in cnk_tier_job_done */
void cnk_tier_job_clear(tier_job *j);
/* Passes on the result of reading a source, or of listing its rows. Only a failure that comes through here is blamed on it. */
static inline int cnk_tier_job_source(tier_job *j, int rc) {
    j->has_failed_read |= rc < 0;
    return rc;
}
static inline bool cnk_tier_job_thins(const tier_job *j) {
    return j->what == JOB_REWRITE && j->old_count == 1 && !j->sorts;
}
/* Returns whether the job frees space that cannot wait. It then runs alone, and without a pace. */
static inline bool cnk_tier_job_makes_room(const cnk_tier *t, const tier_job *j) {
    return cnk_tier_job_thins(j) && !j->is_gentle && atomic_load(&t->crowded);
}
static inline cnk_pack_pool *cnk_tier_job_pool(tier_job *j) { return j->beside ? NULL : &j->tier->pool; }
void cnk_tier_job_done(chronik_job *job); /* convert.c */
int cnk_tier_copy_step(tier_job *j);      /* the next read, and what it brings; EAGAIN: there is more */
int cnk_tier_finish_step(tier_job *j);    /* rows and directory, then the sync; EAGAIN: again */

/* delete.c */
int cnk_tier_delete_step(tier_job *j);
bool cnk_tier_delete_waits(tier_job *j); /* for a reader of the pack */
/* Home: begins to free the space of what has been deleted; `then` comes when it is freed. */
void cnk_tier_cut(cnk_tier *t, void (*then)(cnk_tier *tier));

/* compact.c */
bool cnk_tier_compact_next(cnk_tier *t); /* home: starts the next job of a compaction; false: there is none */
void cnk_tier_compact_done(cnk_tier *t);
void cnk_tier_compact_stop(cnk_tier *t); /* home, with no job under way: nobody is left waiting */

/* clean.c: steps of jobs; EAGAIN: again */
int cnk_tier_map_step(tier_job *j);
int cnk_tier_clean_step(tier_job *j); /* ends with a writer for the pack, or `same` */
void cnk_tier_group_free(cnk_tier *t, tier_group *g);

/* collect.c */
/* home: starts a job where there is something of the kind to do; false: there is not */
typedef enum tier_collecting {
    TIER_COLLECT_DEAD, /* packs of which nothing is live are deleted */
    TIER_COLLECT_THIN, /* and others are thinned out */
    TIER_COLLECT_ALL   /* and merged, and spread; and the catalog file is written */
} tier_collecting;
bool cnk_tier_collect(cnk_tier *t, tier_collecting what);
void cnk_tier_collect_done(cnk_tier *t);
/* Returns whether compactions or packs from other nodes come before the sorting and erasing of packs. */
static inline bool cnk_tier_rewrites_wait(const cnk_tier *t) {
    return t->round.asked || !cnk_list_empty(&t->compactions) || !cnk_list_empty(&t->takings);
}

/* slack.c: home. The decisions rest on the last count */
void cnk_tier_slack_count(cnk_tier *t);
void cnk_tier_slack_limit_reuse(cnk_tier *t, uint64_t taken_bytes); /* of the spare space */
bool cnk_tier_slack_admits(const cnk_tier *t, uint64_t bytes);
uint64_t cnk_tier_slack_wait_ms_locked(cnk_tier *t, tier_pack *p);        /* before it is thinned out; 0: none */
bool cnk_tier_slack_spares_locked(const cnk_tier *t, const tier_pack *p); /* from merging and spreading */

/* space.c: any thread, unless noted */
void cnk_tier_space_look(cnk_tier *t);            /* job: measures the disk, and fits the ballast */
void cnk_tier_space_count(cnk_tier *t);           /* home: begins or ends reclaiming */
tier_pack *cnk_tier_space_choose(cnk_tier *t);    /* home: the pack to rewrite for its space, or NULL */
uint64_t cnk_tier_space_free(const cnk_tier *t);  /* UINT64_MAX: unknown */
uint64_t cnk_tier_space_spare(const cnk_tier *t); /* 0 if that is unknown */
bool cnk_tier_space_is_urgent(const cnk_tier *t); /* reclaiming comes before conversions */

/* written.c: job */
void cnk_tier_written_add(const tier_job *j, uint64_t bytes);

/* merge.c: home */
void cnk_tier_merge_choose(cnk_tier *t, tier_job *j); /* takes the packs into use, if there are any */

/* spread.c: home */
void cnk_tier_spread_choose(cnk_tier *t, tier_job *j); /* takes the packs into use, if there are any */
void cnk_tier_spread_done(cnk_tier *t, const tier_job *j);
void cnk_tier_spread_cancel(cnk_tier *t); /* between two jobs; as after a failure */

/* names.c */
#define TIER_ASIDE ".damaged" /* behind the name of what fsck has put aside; its number is not given again */
#define TIER_ROSTER ".roster"
typedef struct cnk_tier_names {
    const chronik_io *io;
    const char *dir;
    tier_name_list packs, temporary, sources; /* packs: ascending */
    tier_name_list roster_names;              /* their streams */
    cnk_map rosters;                          /* stream → tier_roster, once they are read */
    struct tier_replaced *replaced;           /* replaced.c */
    size_t replaced_count, replaced_capacity;
    bool has_catalog_before, is_before_unread;
    uint64_t seq_max; /* of all names, also of what has been put aside */
} cnk_tier_names;
char *cnk_tier_path(const char *dir, uint64_t seq, const char *suffix); /* NULL: no memory */
int cnk_tier_names_list(cnk_tier_names *n, chronik_error *err);         /* io and dir are filled, the rest is zero */
void cnk_tier_names_free(cnk_tier_names *n);
int cnk_tier_name_add(tier_name_list *list, uint64_t seq); /* ENOMEM */
int cnk_tier_sync_dir(cnk_tier *t, chronik_error *err);    /* from tier->job only; counts failures */
int cnk_tier_seq_order(const void *a, const void *b);
int cnk_tier_name_remove(const cnk_tier_names *n, uint64_t seq, const char *suffix, chronik_error *err);
/* The n-th WAL file stays with a pack that is not there: the conversion did not end, or the pack has been deleted. */
bool cnk_tier_source_alone(const cnk_tier_names *n, size_t i);

/* missed.c */
/* Fills t->missed, once the start has added its packs. `told` has the descriptions of all others, and `before` those of
 * `catalog.before`. Then it removes the sources without a pack, or notes them. */
int cnk_tier_missed_find(cnk_tier *t, const cnk_tier_names *n, const cnk_map *told, const cnk_map *before,
                         chronik_error *err);
/* Home, once all streams are attached: keeps and reports the noted sources, or leaves them to a job. */
void cnk_tier_lone_sources_decide(cnk_tier *t);
void cnk_tier_lone_sources_remove(cnk_tier *t); /* blocks; a failure is left to the next start */
/* Returns whether no pack in use has the section's last entry. */
bool cnk_tier_section_is_missing(cnk_tier *t, const cnk_pack_section *x);

/* replaced.c */
/* Returns whether the stream has been compacted, and has no roster. */
bool cnk_tier_lacks_roster(const cnk_tier_names *n, const cnk_map *cleaned, uint64_t stream);
/* Notes the sections of such streams that a lost pack has replaced. `described` is one catalog file. ENOMEM. */
int cnk_tier_replaced_find(cnk_tier *t, cnk_tier_names *n, const cnk_map *described);
bool cnk_tier_is_replaced(const cnk_tier_names *n, const cnk_pack *pack, const cnk_pack_section *x);

/* roster.c */
typedef struct tier_roster {
    uint64_t stream, next_seq, last_index;
    bool needed; /* it has shut a section out */
    size_t count;
    uint64_t seqs[];
} tier_roster;
int cnk_tier_roster_parse(const uint8_t *bytes, size_t len, tier_roster **ret_roster); /* ECORRUPT, ENOMEM */
/* Reads the rosters, and raises seq_max. It passes over one that fails twice, unless `wal` cannot be read either; NULL: no such test. */
int cnk_tier_rosters_read(cnk_tier_names *n, cnk_wal *wal, chronik_error *err);
bool cnk_tier_roster_admits(const cnk_tier_names *n, const cnk_pack *pack, const cnk_pack_section *x);
/* Those that could not be read; or, with `needless`, those that have admitted all. */
int cnk_tier_rosters_remove(const cnk_tier_names *n, bool needless, chronik_error *err);
int cnk_tier_roster_write(tier_job *j, uint64_t stream); /* job; takes the job's number */
/* Home: the stream's drop is durable, so its roster may go. Without memory to note that, it goes at the next start. */
void cnk_tier_roster_dead(cnk_tier *t, uint64_t stream);
int cnk_tier_rosters_step(tier_job *j); /* job: removes some of the dead rosters */

#endif
