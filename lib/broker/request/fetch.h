/* The two sides of a fetch: its state on the caller's shard, and a subfetch on each shard that owns partitions of it.
 *
 *   caller's shard (fetch.c)                            owner's shard (fetch_owner.c)
 *   state: deadline ───────COLLECT──► subfetch: for each want: references to hot data, places of cold data, errors;
 *        ▲      │   ▲                          arms a waiter on each partition
 *        │      │   └────reply─────────────┘        │
 *        │      │                                   │ high watermark moves
 *        │      └───────◄──────────WAKE─────────────┘ once for each COLLECT
 *        │
 *     enough data, an error, the deadline, a cancel: cut to max_bytes, read cold data by jobs, done
 *     given back: ──RELEASE──► drops references, disarms ──► the subfetch is freed at home
 *
 * Who may touch a subfetch
 *  - Its owner, from COLLECT or RELEASE until the reply. The caller's shard at all other times.
 *  - The waiters (`armed`, `woken`) are always the owner's.
 *
 * COLLECT, WAKE and RELEASE have a message each. Messages keep their order, so no WAKE can come after the reply to
 * RELEASE. That reply frees the state. */
#ifndef CNK_REQUEST_FETCH_H
#define CNK_REQUEST_FETCH_H

#include <stdatomic.h>

#include "broker/request/op_fetch.h"
#include "broker/request/read_cache.h"
#include "storage/record/marker.h"

#define CNK_FETCH_ABORTED_MAX                                                                                          \
    4096u /* aborted transactions told for one partition of one answer; it is cut to fewer offsets where there are more */
#define CNK_FETCH_FILE_PIECES_MAX 1024 /* batches read from WAL files for one partition of one answer */
#define CNK_FETCH_ROUNDS_MAX 8u        /* reads that follow the first one, for one response */

typedef struct cnk_fetch_state cnk_fetch_state;
typedef struct cnk_subfetch cnk_subfetch;

/* One partition's whole batches, in order. */
typedef struct cnk_fetch_data {
    const struct iovec *slices;
    size_t slice_count;
    uint32_t bytes;
    bool is_sparse;        /* a batch has fewer records than offsets */
    bool may_need_rewrite; /* cnk_batch_may_need_rewrite may hold for a batch */
} cnk_fetch_data;

typedef struct cnk_fetch_want {
    cnk_cold_want read; /* what is asked, and what is read of it from files */
    /* asked */
    int64_t asked_offset; /* read.offset moves on from here, over offsets without records */
    uint32_t bytes_max;
    int32_t leader_epoch;
    uint32_t doubt; /* the owner's: cnk_shard_route_raise_doubt */
    /* answered by the owner */
    int error;
    int64_t high_watermark, last_stable, log_start;
    int64_t end;      /* of the offsets that this response may have; read.end may lie before it */
    int64_t boundary; /* the found data ends here, and the log goes on in another place; 0: it does not */
    cnk_leader leader;
    int32_t read_replica;                /* to which the reader is sent; -1: none */
    bool from_follower;                  /* this node serves it as a follower in the reader's rack */
    size_t slice_first, slice_count;     /* in the subfetch */
    uint32_t hot_bytes, first_bytes;     /* first_bytes: of the first batch */
    uint32_t cold_bytes;                 /* of the pieces, or a hint */
    bool from_tier;                      /* cold data is in the cold tier, not in WAL files */
    bool is_hot_sparse;                  /* a hot batch has fewer records than offsets */
    bool may_hot_need_rewrite;           /* set only for a `portable` fetch */
    uint8_t hot_attributes;              /* the low bytes of the hot batches' attributes, ORed */
    bool is_full;                        /* the limit has ended the search, or the tier's hint has reached it */
    size_t piece_first;                  /* in the subfetch */
    size_t aborted_first, aborted_count; /* likewise */
    /* the owner's waiter */
    cnk_list armed; /* in the partition's list */
    cnk_subfetch *sub;
    const cnk_fetch_data *made;            /* home's: replaces the found data; NULL: nothing does */
    const struct cnk_fetch_shaped *shaped; /* home's: replaces the data; NULL: it goes as it is */
    uint32_t given;                        /* bytes that were answered; the owner counts them when it is released */
} cnk_fetch_want;

struct cnk_subfetch {
    cnk_fetch_state *state;
    cnk_shard *owner, *home;
    chronik_post collect_post, wake_post, release_post;
    cnk_list woken_node; /* in home->request->fetch.woken, where home is the owner */
    cnk_fetch_want *wants;
    size_t want_count;
    uint32_t bytes_max;
    struct iovec *slices;
    cnk_wal_slab **slabs;
    size_t slice_count, slice_capacity, slab_count, slab_capacity;
    cnk_file_piece *pieces;
    size_t piece_count, piece_capacity;
    uint8_t (*endings)[CNK_MARKER_BYTES]; /* one for each want; NULL until one is needed */
    cnk_log_aborted *aborted;
    size_t aborted_count, aborted_capacity;
    uint64_t pinned;          /* bytes that count against the owner's cap */
    uint64_t tenant, counted; /* of the fetch; the bytes in its share of that cap */
    uint64_t bytes;           /* that count toward min_bytes: hot and cold, of all wants */
    bool any_error, any_redirect;
    bool any_doubt;   /* a want is beyond the end, and its leader has asked whether it still leads */
    bool any_short;   /* a want has more data than one read brings, so waiting would add nothing */
    const char *rack; /* of the fetch */
    cnk_text listener;
    cnk_barrier barrier;
    cnk_fetch_shape shape;
    bool read_committed, lists_keys, any_replica, portable;
    bool continues;      /* another fetch, which has set the wants' `end` */
    bool woken;          /* the owner's: WAKE is out, nothing more to say */
    uint64_t wakes_sent; /* the owner's */
    /* home's; the owner looks at it at COLLECT, since a WAKE that is still on its way must not be sent again. Home may see one at
     * that very moment: then it collects again (`again`), whichever the owner has read. */
    _Atomic uint64_t wakes_seen;
    bool busy, again; /* home's: COLLECT is out; a WAKE has come since it was sent */
};

struct cnk_fetch_state {
    cnk_list node;      /* in home->request->fetch.open */
    cnk_list cold_node; /* in home->request->fetch.waiting */
    cnk_shard *home;    /* NULL: the broker is gone, and what it has lent is all that is left of it here */
    cnk_fetch *op;      /* NULL: given back */
    cnk_subfetch *subs;
    size_t sub_count;
    cnk_deadline deadline;
    uint64_t begun_ns;
    uint64_t rights_version; /* of the metadata at its beginning */
    size_t collecting, jobs, releasing;
    bool cold;                                   /* holds extents, or room */
    uint64_t reserved;                           /* room for a conversion or a rewrite */
    uint64_t tenant, counted;                    /* of the fetch; the bytes in its share of the memory for cold reads */
    uint64_t skipped_bytes;                      /* cold ones for which the answer has no room */
    uint32_t ahead_left;                         /* bytes that may still be read for the fetch after it */
    struct cnk_fetch_conversion *conversion;     /* NULL: none */
    struct cnk_fetch_shaping *shaping;           /* NULL: none */
    struct cnk_fetch_continuation *continuation; /* NULL: none */
    struct cnk_fetch_rewriting *rewriting;       /* NULL: none */
    unsigned round;                              /* 0: the caller's fetch; else it continues that of the round before */
    bool may_need_steps;                         /* the cut has met data that may not go out as it was found */
    bool waits_to_rewrite; /* it has found no room for a rewrite, and asks for that before it reads again */
    bool starting, waiting, expired, hurried, canceled, finishing, retried, done, part_error;
};

#define NO_SUBFETCH UINT32_MAX /* of a part that is answered without its owner */

/* Returns the want's batches, after the cut and its reads. */
static inline cnk_fetch_data cnk_fetch_data_of(const cnk_fetch_want *w) {
    if (w->made) return *w->made;
    if (w->hot_bytes > 0)
        return (cnk_fetch_data){&w->sub->slices[w->slice_first], w->slice_count, w->hot_bytes, w->is_hot_sparse,
                                w->may_hot_need_rewrite};
    return (cnk_fetch_data){w->read.slices, w->read.slice_count, w->read.len, w->read.is_sparse,
                            w->read.may_need_rewrite};
}

/* Returns whether a fetch that is done has found so much data that it would not have waited for `min_bytes`. */
bool cnk_fetch_has_enough(const cnk_fetch *op, uint32_t min_bytes);

/* fetch_cut.c */
bool cnk_request_fetch_cut(cnk_fetch_state *state); /* true: some of it must be read from files */
/* fetch_convert.c */
bool cnk_fetch_convert_begin(
    cnk_fetch_state *state); /* false: there is nothing to convert; else cnk_fetch_converted comes */
void cnk_fetch_convert_free(cnk_fetch_state *state); /* NULL-safe */
void cnk_fetch_converted(cnk_fetch_state *state);    /* fetch.c */
/* fetch_owner.c: messages to the owner */
void cnk_fetch_collect(chronik_post *post);
void cnk_fetch_release(chronik_post *post);
void cnk_fetch_owner_keep(cnk_subfetch *g); /* what it lends outlives the broker; while no loop runs */
/* fetch.c: messages home */
void cnk_fetch_collected(chronik_post *post);
void cnk_fetch_wake(chronik_post *post);
void cnk_fetch_released(chronik_post *post);

/* Events of partitions and shards. */
void cnk_fetch_moved(cnk_partition *p);
void cnk_fetch_admit(cnk_shard *shard); /* memory for cold reads may be free */
void cnk_fetch_flush(cnk_shard *shard);
void cnk_fetch_stop(cnk_shard *shard);
void cnk_fetch_keep(cnk_shard *shard); /* before any shard is closed */
void cnk_fetch_close(cnk_shard *shard);

#endif
