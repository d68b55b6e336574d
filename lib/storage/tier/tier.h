/* tier: converts sealed WAL files into packs; reads, merges, thins out, compacts and deletes packs.
 *
 * Write order (S20, S21):
 *
 *     pack durable under its name → streams release its entries → WAL checkpoint → WAL file freed
 *
 * After a crash, each entry is in the WAL, in a pack, or in both. When a stream is attached again, the tier releases
 * from the WAL what packs hold.
 *
 * Threads. A function runs on the thread that owns its first argument: the port's thread, or the home port's for a
 * cnk_tier. Comments name the exceptions. The home port is the one that was opened first; its cnk_wal_port is also the
 * WAL's first. Any thread may use the cold table. Background jobs do all writing and deleting, one job at a time.
 * Beside it, one may rewrite old packs (side.c), and one frees the space of deleted ones.
 *
 * lib/storage/tier/README.md has the write order step by step, and the limits. */
#ifndef CNK_TIER_TIER_H
#define CNK_TIER_TIER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/io.h>

#include <chronik/store.h>

#include "platform/base/list.h"
#include "platform/base/map.h"
#include "storage/log/log.h"
#include "storage/segment/key.h"
#include "storage/segment/pack.h"
#include "storage/wal/wal.h"

/* A stream's name on this disk: a group's id, and in the upper 16 bits which of its replicas here it is, for each begins anew. */
#define CNK_STREAM_GROUP(name) ((name) & ((UINT64_C(1) << 48) - 1))

typedef struct cnk_tier cnk_tier;
typedef struct cnk_tier_port cnk_tier_port;

/* What the node is told, on the home port's thread; `damaged` also from cnk_tier_open, cnk_tier_stream_attach and the
 * cold vtable, on their caller's, and from jobs. */
typedef struct cnk_tier_events {
    /* Packs cannot be written (disk full, over the budget, an error): nothing is lost, sealed files wait in the WAL,
     * and the tier tries again by itself. Once for each pause. */
    void (*paused)(void *arg, const chronik_error *why);
    void (*resumed)(void *arg);
    /* A pack, or a part of it, cannot be used. `stream` 0: the whole pack. Any thread. */
    void (*damaged)(void *arg, uint64_t stream, const chronik_error *what);
    /* Opening takes long; each second, from cnk_tier_open, on its caller's thread. */
    void (*progress)(void *arg, uint64_t packs_done, uint64_t packs_all);
    /* All that there was to do is done, or has to wait: the memory that it took has been freed. Home's thread. */
    void (*rested)(void *arg);
} cnk_tier_events;

typedef struct cnk_tier_options {
    const char *dir;           /* made where missing, with its parent there */
    uint64_t budget_bytes;     /* all packs; over it conversion pauses; 0: no limit but the disk */
    uint64_t calm_bytes_per_s; /* a limit for conversion besides the pace, while at most one file waits; 0: none */
    uint32_t retry_ms;         /* after a failure, doubling up to 64 times that */
    uint64_t row_cache_bytes;  /* row blocks kept in memory */
    uint32_t open_files_max;   /* of packs, that stay open, besides those that are being read; one pack's in any case */
    uint64_t open_bytes_max;   /* rows of blocks of these; one may have more. As much again for cached pages */
    size_t pool_bytes;         /* a pack writer's pool; 0: its default */
    uint32_t merge_packs;      /* so many small ones become one; at most CNK_TIER_MERGE_MAX; 0: never */
    uint64_t merge_bytes_max;  /* of what they become */
    uint32_t spread_bytes;     /* full packs whose sections are smaller, on average, are sorted by stream; 0: never */
    uint32_t stay_bytes;       /* DATA of that length stay in their WAL file, where it has little else; 0: never */
    const chronik_io *objects; /* whose disk has the store's objects; NULL: there are no segments */
    uint64_t local_bytes; /* of packs; over it those go whose entries the store has, the oldest first; 0: none does */
    uint32_t
        pressed_bytes; /* takes the place of stay_bytes under pressure, and for files that stay unsorted; 0: never */
    bool has_lane;     /* the jobs have CNK_LANE_PACKS, so old packs are rewritten beside conversions */
    void (*sleep)(const chronik_io *io, uint64_t ns); /* blocks an upload for the pace; NULL: uploads have none */
    bool inspects; /* for fsck: opening changes nothing on disk, and no port is opened */
    /* Readers share scattered packs in pieces of this length, a multiple of 4 KiB. 0: they do not, so all such packs are sorted. */
    uint32_t window_bytes;
} cnk_tier_options;

#define CNK_TIER_OPTIONS_INIT                                                                                          \
    {                                                                                                                  \
        NULL, 0, UINT64_C(64) << 20, 250, UINT64_C(8) << 20, 1024, UINT64_C(32) << 20, 0, 8, UINT64_C(256) << 20,      \
            256u << 10, 64u << 10, NULL, 0, 0, false, NULL, false, 0                                                   \
    }

/* Limits. */
#define CNK_TIER_READ_BYTES (2u << 20) /* of a WAL file, at once */
#define CNK_TIER_WALK_ROWS_MAX 131072u /* entries that all ports together list for one pack */
#ifdef CNK_TEST_HOOKS
#define CNK_TIER_WALK_SLICE 3u
#else
#define CNK_TIER_WALK_SLICE 2048u /* of them, listed in one turn of a loop */
#endif
#define CNK_TIER_SOURCES_MAX 255u                 /* WAL files from which one pack takes entries */
#define CNK_TIER_SCRATCHES_KEPT 2u                /* of CNK_PACK_BLOCK_BUFFER_BYTES, in which row blocks are read */
#define CNK_TIER_WINDOWS 32u                      /* of window_bytes, in memory */
#define CNK_TIER_UNSORTED_SECTIONS_MAX 256u       /* with more, a window has too little for each reader */
#define CNK_TIER_HOLES_MAX 8u                     /* missing ranges remembered for a stream */
#define CNK_TIER_MERGE_MAX 16u                    /* packs that become one at a time */
#define CNK_TIER_HORIZONS_MAX 12u                 /* times noted for the tombstones of a stream */
#define CNK_TIER_OPENED_MAX (UINT64_C(256) << 20) /* of one compressed batch, for compaction */

/* ---- opening and closing ---- */

/* Lists the directory, removes temporary files, reads the catalog file, opens the packs that it does not tell of (two reads
 * for each) and syncs the directory. Blocks; at start-up, after cnk_wal_open and before any stream is attached. A pack that
 * cannot be opened is reported (`damaged`) and left out. `events` may be NULL. EIO, ENOMEM, ENOSPC. */
int cnk_tier_open(const chronik_io *io, cnk_wal *wal, const cnk_tier_options *options, const cnk_tier_events *events,
                  void *events_arg, chronik_error *err, cnk_tier **ret_tier);
/* After cnk_tier_drain and with all ports closed, no cold read under way. NULL-safe. */
void cnk_tier_free(cnk_tier *tier);

/* A shard's door; the first one is home. `loop` and `wal_port` are borrowed until it is closed. */
int cnk_tier_port_open(cnk_tier *tier, const chronik_loop *loop, cnk_wal_port *wal_port, cnk_tier_port **ret_port);
void cnk_tier_port_close(cnk_tier_port *port); /* after cnk_tier_drain; NULL-safe */

/* Before a recovered stream is used. ECORRUPT: packs hold entries behind its end, so the WAL is older than they are. The stream must then take
 * no entries: a later start would read the packs' in their place. */
int cnk_tier_stream_admit(cnk_tier *tier, const cnk_wal_stream *stream, chronik_error *err);
/* The stream is in use: every stream of the port is attached, right after it was made or recovered. For a recovered
 * one, releases from the WAL what packs hold already, and checks that the packs hold all that has left the WAL.
 * ECORRUPT: something is missing; err says what; the stream is attached, and reads of the missing range fail. ENOMEM.
 */
int cnk_tier_stream_attach(cnk_tier_port *port, cnk_wal_stream *stream, chronik_error *err);
/* The log start has moved (after cnk_wal_trim) or a snapshot was installed: what lies below it is given back. */
void cnk_tier_stream_trimmed(cnk_tier_port *port, cnk_wal_stream *stream);
/* The index of the last entry in packs that, with all before it, lies before the offset, by sections, and in an open pack by blocks of rows; 0:
 * none. Any thread. */
uint64_t cnk_tier_last_index_before(cnk_tier_port *port, uint64_t id, int64_t offset);
/* The last entry that packs have of the stream, without a gap after this one; the same, where they have none. Any thread. */
uint64_t cnk_tier_packed_to(cnk_tier *tier, uint64_t id, uint64_t index);
/* The stream has been dropped (right after cnk_wal_stream_drop): its space is given back once that is durable. */
void cnk_tier_stream_dropped(cnk_tier_port *port, uint64_t id);

/* Home, before cnk_tier_start: a stream that should be there but is not in the WAL (lost, R4): what packs have of it is not
 * given back, so that it can be repaired. */
void cnk_tier_stream_keep(cnk_tier *tier, uint64_t id);

/* Home: all recovered streams have been attached. Packs' sections of streams that nobody attached are given back, and
 * conversion starts. */
void cnk_tier_start(cnk_tier *tier);

/* Home: the WAL sealed a file (cnk_wal_port_events.sealed); also before cnk_tier_start, in any order, more than once.
 */
void cnk_tier_sealed(cnk_tier *tier, uint32_t file_seq);

/* Home: stops converting and collecting, and calls back once no job and no message is under way. What was not converted
 * stays in the WAL. */
void cnk_tier_drain(cnk_tier *tier, void (*drained)(void *arg), void *arg);

/* What packs have of a stream. Any thread, and quick. */
typedef struct cnk_tier_kept {
    uint64_t bytes;
    int64_t oldest_ms; /* the newest record of its oldest part; -1: there is none with a time */
} cnk_tier_kept;
cnk_tier_kept cnk_tier_kept_of(cnk_tier *tier, uint64_t id);

/* ---- compaction ---- */

/* How much of a stream's records, before an offset, has not been compacted yet. */
typedef struct cnk_tier_dirt {
    uint64_t clean_bytes, dirty_bytes;
    int64_t clean_ms; /* the newest record that was there when it was compacted last; -1: never, or there is none */
    int64_t clean_to; /* the offset up to which it has been compacted */
    uint64_t version; /* grows at each moment at which compaction removes records */
    int64_t tombstones_end, tombstones_ms; /* the oldest tombstones or markers end here, and may go then; end 0: none */
    int64_t tombstones_to;                 /* compaction has left no tombstone from this offset on */
    bool has_spared;                       /* the oldest is an overdue tombstone that a round has spared */
} cnk_tier_dirt;
cnk_tier_dirt cnk_tier_dirt_of(cnk_tier *tier, uint64_t id, int64_t end); /* any thread */
/* Records before this offset may have replaced older ones, also in a round that has not ended. Any thread. */
int64_t cnk_tier_compaction_reach(cnk_tier *tier, uint64_t id);

/* One round over what packs have of a stream: of each key that has a record in the part that is not compacted yet the newest one
 * stays. The caller's, until `done`. */
typedef struct cnk_tier_compaction {
    uint64_t stream;  /* at the end its name */
    int64_t end;      /* records from there on stay as they are, */
    int64_t young_ms; /* and so does the first batch with a record of this time or later, and all behind it */
    int64_t now_ms;   /* the trusted time */
    int64_t wall_ms;  /* if it is later, it may prove right, so new tombstones age from it */
    int64_t delete_retention_ms;
    bool corrects_times;         /* no stored horizon may be later than that of a new tombstone */
    int64_t tombstones_end;      /* from there on tombstones stay, however old they are */
    int64_t spared_end;          /* and so does one just before this offset; 0: none does */
    const cnk_log_span *aborted; /* transactions whose records go; borrowed until `done` */
    size_t aborted_count;
    uint64_t keys_bytes;                         /* memory for keys; what does not fit waits for the next round */
    uint64_t bytes_per_s;                        /* read at most; 0: no limit */
    void (*done)(struct cnk_tier_compaction *c); /* on the port's thread */
    /* What has become of it. */
    int code; /* 0, ENOSPC, ENOMEM, ECORRUPT, EIO, ESHUTDOWN, … */
    chronik_error error;
    bool more; /* there was no room for all keys */
    uint64_t read_bytes, removed_records, unreadable_batches;
    int64_t freed_bytes;
    int64_t removed_to; /* behind the last tombstone that has expired in it; 0: none has */
    /* The tier's. */
    chronik_post post;
    cnk_list link;
    cnk_tier_port *port;
} cnk_tier_compaction;

/* Returns the time to which `corrects_times` moves later horizons. It reads only the round's times. Any thread. */
int64_t cnk_tier_latest_horizon_ms(const cnk_tier_compaction *c);
void cnk_tier_compact(cnk_tier_port *port, cnk_tier_compaction *c);

/* ---- segments: what an object store has of a stream ----
 *
 * A segment is a pack of one section, an object. Whoever owns the group says which there are, by the group's id. Entries are read from here as
 * long as packs here have them, and else from there. */

/* One more segment or page, behind all others, which the store has. ENOMEM. */
int cnk_tier_segment_add(cnk_tier *tier, uint64_t group, const cnk_segment *row, const cnk_segment_name *name);
/* Those up to the index are so for good: packs here may let go of what they hold, once they have been looked at. */
void cnk_tier_segments_commit(cnk_tier *tier, uint64_t group, uint64_t last_index);
/* Those that end before first_index, or begin behind last_index, are none any more. first_index UINT64_MAX: forgets the group. */
void cnk_tier_segments_cut(cnk_tier *tier, uint64_t group, uint64_t first_index, uint64_t last_index);

/* What packs here have from the index on, and no segment yet. Any thread, and quick. */
typedef struct cnk_tier_pending {
    uint64_t bytes;
    bool presses; /* it keeps the oldest pack here, whose space is wanted */
} cnk_tier_pending;
cnk_tier_pending cnk_tier_pending_of(cnk_tier *tier, uint64_t group, uint64_t index);

/* Makes a segment of what packs here have, puts it into the store, and opens it there as readers will. Blocks, from a job; also while others do. */
typedef struct cnk_tier_upload {
    const chronik_store_ops *store;
    void *store_self;
    uint64_t group, first_index; /* from there on */
    int64_t end;                 /* no record from there on */
    uint64_t bytes_max;          /* of records, but for one batch */
    uint32_t term;               /* of who uploads */
    /* Its name in the store, where it has room for CNK_TIER_KEY_BYTES. */
    void (*key)(void *arg, const cnk_segment *segment, char *ret_key);
    void *arg;
    cnk_segment segment;
} cnk_tier_upload;
#define CNK_TIER_KEY_BYTES CNK_SEGMENT_KEY_BYTES
/* ENOTFOUND: there is nothing to upload. ECORRUPT: what packs here have is damaged. Else what the store says. */
int cnk_tier_upload_run(cnk_tier *tier, cnk_tier_upload *upload, chronik_error *err);

/* Looks whether the store has the group's next segment that is new, or whose entries are to leave the packs here. Then these leave.
 * ENOTFOUND: no look is due. ECORRUPT: the object is missing or damaged. Else the store's errors. Blocks. */
int cnk_tier_segment_check(cnk_tier *tier, uint64_t group, chronik_error *err);
bool cnk_tier_segment_unchecked(cnk_tier *tier, uint64_t group); /* a look is due. Any thread, and quick */
/* After ECORRUPT: makes the same object from the packs here, and puts it. ECORRUPT: they do not have all of it. Blocks. */
int cnk_tier_segment_replace(cnk_tier *tier, uint64_t group, const chronik_store_ops *store, void *store_self,
                             chronik_error *err);
/* The key of the newest segment of the n-th group that has one. False: there are fewer groups. Any thread. */
bool cnk_tier_segment_key(cnk_tier *tier, size_t n, char ret_key[CNK_TIER_KEY_BYTES]);
bool cnk_tier_has_segments(cnk_tier *tier); /* Any thread. */
/* Returns whether the store has segments of the group. Any thread. */
bool cnk_tier_group_has_segments(cnk_tier *tier, uint64_t group);
typedef struct cnk_tier_range { /* a group's committed segments; or its pages */
    int64_t first_offset, end_offset;
    size_t count;
    const char *key;       /* of the last one; borrowed */
    int64_t max_timestamp; /* of the last one */
} cnk_tier_range;
/* Any thread. `each` runs with the tier's mutex held. */
void cnk_tier_segments_each(cnk_tier *tier, void (*each)(void *arg, const cnk_tier_range *range), void *arg);
void cnk_tier_upload_failed(cnk_tier *tier); /* counts a failure outside cnk_tier_upload_run. Any thread */
/* What the store has as well need not stay here: batches older than that, and those that have more than so many bytes behind them in packs. */
void cnk_tier_let_go(cnk_tier *tier, uint64_t group, int64_t since_ms, uint64_t bytes);
/* The first offset that packs here have, or `start`, where no segment has it: packs go without gaps to the log. */
int64_t cnk_tier_local_start(cnk_tier *tier, uint64_t group, int64_t start);
uint64_t cnk_tier_unstored_index(cnk_tier *tier, uint64_t group,
                                 uint64_t index); /* from it on, the first that no segment has */

/* Any thread. The tier has found entries of the group missing or unreadable, by itself. The count grows with each finding. */
bool cnk_tier_stream_damaged(cnk_tier *tier, uint64_t group);
uint64_t cnk_tier_damage_count(cnk_tier *tier);

/* The packs with something that is wanted, and that the store does not have: what is taken can be read until it is given back. The array is the
 * caller's. ENOMEM. Any thread, like the next two; reading blocks. */
int cnk_tier_packs_take(cnk_tier *tier, cnk_pack ***ret_packs, size_t *ret_count);
void cnk_tier_pack_give(cnk_tier *tier, cnk_pack *pack);
int cnk_tier_pack_read(cnk_tier *tier, cnk_pack *pack, uint64_t pos, size_t len, void *buf, chronik_error *err,
                       size_t *ret_skew); /* as cnk_pack_read */

/* Gives `take` the file of each roster, until that fails. The bytes are its own then (cnk_free). A roster fits the packs that are taken
 * afterwards, but not those taken before. Any thread; blocks. */
typedef int cnk_tier_roster_taker(void *arg, uint64_t stream, uint8_t *bytes, size_t len);
int cnk_tier_rosters_take(cnk_tier *tier, cnk_tier_roster_taker *take, void *arg, chronik_error *err);

/* ---- entries from elsewhere ---- */

/* Streams are named as the WAL has them. Who asks about one may also use the group's id, which is the lower part of the name. */

/* Does anything here go by the name? Any thread. */
bool cnk_tier_knows(cnk_tier *tier, uint64_t name);

/* Entries of another node's replica become a pack. Their stream need not be there yet; if it never comes, the next start deletes them. The caller's,
 * until `done`. */
typedef struct cnk_tier_taking {
    uint64_t stream;
    const struct cnk_wal_place *rows; /* in order; compaction may have left gaps */
    size_t count;
    const uint8_t *bytes; /* their payloads, one after the other */
    /* The pack stands for all from first_index to last_index. first_offset: where the first of them begins. */
    uint64_t first_index, last_index;
    int64_t first_offset;
    bool throttled; /* the sender keeps to a rate that the user has chosen, so no other rate counts */
    /* The stream's next taking goes on in the same pack. These entries are durable only with the first taking without `more`. A failure, or
     * cnk_tier_stream_dropped, discards the unfinished pack. */
    bool more;
    void (*done)(struct cnk_tier_taking *taking); /* on the port's thread */
    int code;                                     /* 0: durable; ENOSPC, ENOMEM, ECORRUPT, EIO, ESHUTDOWN */
    chronik_error error;
    /* The tier's. */
    uint64_t bytes_len;
    chronik_post post;
    cnk_list link;
    cnk_tier_port *port;
} cnk_tier_taking;
void cnk_tier_take(cnk_tier_port *port, cnk_tier_taking *taking);

/* ---- reading ---- */

/* For cnk_log_shard.cold. Valid as long as the tier. */
const cnk_log_cold *cnk_tier_cold(cnk_tier *tier);

/* The entries that one fault hides: those of a payload, a row block, a section or a hole. */
typedef struct cnk_tier_stretch {
    uint64_t last_index; /* 0: its extent is unknown */
    int64_t first_offset, end_offset;
} cnk_tier_stretch;

/* Entries of every kind that have left the log, as the log had them. Zeroed: empty. */
typedef struct cnk_tier_entries {
    cnk_wal_place *rows; /* entry and crc */
    size_t count, capacity;
    cnk_writer bytes;        /* their payloads, one after the other */
    cnk_tier_stretch unread; /* after cnk_tier_entries_left has failed: it follows the rows */
} cnk_tier_entries;
/* Those from the index on, without a gap, as far as packs have them and `bytes_max` goes, but one. ENOTFOUND: that one is not there. Blocks;
 * any thread. */
int cnk_tier_entries_read(cnk_tier *tier, uint64_t stream, uint64_t index, uint32_t bytes_max,
                          cnk_tier_entries *ret_entries, chronik_error *err);
/* Up to `last`, and over what compaction has removed; *ret_next: the index behind them. ECORRUPT: something is missing. */
int cnk_tier_entries_left(cnk_tier *tier, uint64_t stream, uint64_t index, uint64_t last, uint32_t bytes_max,
                          cnk_tier_entries *ret_entries, uint64_t *ret_next, chronik_error *err);
void cnk_tier_entries_free(cnk_tier_entries *entries);

/* ---- looking ---- */

typedef struct cnk_tier_stats {
    uint64_t packs, pack_bytes; /* on disk */
    uint64_t packs_open;        /* of them: each takes a descriptor, or two where it is in place */
    uint64_t live_bytes;        /* payloads of streams that are there */
    uint64_t files_waiting;     /* sealed WAL files to convert */
    uint64_t files_kept;        /* converted, but for what is not committed yet or cannot be read */
    uint64_t files_converted, packs_written, bytes_converted;
    uint64_t packs_in_place; /* of those written: the WAL file stays with them */
    uint64_t packs_deleted, packs_rewritten, packs_merged, packs_spread;
    uint64_t packs_scattered;  /* their files stayed with short entries, and are not sorted */
    uint64_t catalog_failures; /* the catalog file could not be written */
    uint64_t compactions, compacted_bytes, compacted_records; /* rounds; read; removed */
    uint64_t cold_reads, cold_bytes;
    uint64_t segments, segment_bytes; /* in the object store */
    uint64_t pages, page_reads;
    uint64_t uploads, uploaded_bytes, upload_failures;
    uint64_t evicted_bytes; /* that the store has, and that are not here any more */
    bool paused;
} cnk_tier_stats;
void cnk_tier_stats_get(cnk_tier *tier, cnk_tier_stats *ret_stats); /* any thread */

/* For fsck, with no node running: checks every pack in the directory, and the catalog file. `say` gets a sentence for each
 * thing that is wrong, and one for each pack. `quarantine`: damaged packs, and a catalog file in which something is wrong, are renamed to
 * ….damaged. 0: all sound or repaired, or a catalog file that ends early (which does no harm); ECORRUPT, EIO.
 * `outcomes`: of log/markers.h, by stream; a repair rebuilds the markers of transactions from them. May be NULL. */
int cnk_tier_check(const chronik_io *io, const char *dir, const cnk_map *outcomes, bool quarantine,
                   void (*say)(void *arg, const char *sentence), void *say_arg, chronik_error *err);

/* For fsck: makes the checks of a start between a tier that `inspects` and the WAL's streams, which ascend by their ids. The tier must know
 * their segments. ECORRUPT: they disagree. `quarantine`: repairs a part of that, and returns EAGAIN; open the tier anew, and call again. */
int cnk_tier_check_streams(cnk_tier *tier, cnk_wal_stream *const *streams, size_t count, const cnk_map *outcomes,
                           bool quarantine, void (*say)(void *arg, const char *sentence), void *say_arg,
                           chronik_error *err);

#endif
