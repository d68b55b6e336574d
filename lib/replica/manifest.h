/* manifest: which segments a partition has in the object store. The state machine of its group: every replica knows the same. */
#ifndef CNK_REPLICA_MANIFEST_H
#define CNK_REPLICA_MANIFEST_H

#include "replica/replica.h"
#include "tier/pages.h"

#define CNK_MANIFEST_ROWS_MAX 200000u /* segments and pages */

typedef struct cnk_stored_segment {
    cnk_segment segment;
    uint64_t entry;     /* the log's, that recorded it; 0: it has been committed */
    int64_t dropped_ms; /* of one that is to be deleted: since when, by its leader's clock */
    bool unfolded;      /* a dropped page that stands only for itself and its last segment */
} cnk_stored_segment;

typedef struct cnk_manifest_order { /* a command that is not committed yet, and records nothing new */
    uint64_t entry, first_index;
    int64_t at_ms;
    uint8_t kind;
    cnk_segment page;      /* FOLD, UNFOLD */
    cnk_segment *segments; /* UNFOLD: owned */
} cnk_manifest_order;

typedef struct cnk_manifest {
    cnk_tier *tier;
    uint64_t group;
    cnk_segment_name name;
    uint64_t end_index;           /* up to there something was recorded once; */
    uint64_t first_index;         /* before it nothing is wanted any more, as far as anybody has said */
    uint64_t folded_index;        /* the end of the last page that was made; 0: none was */
    cnk_segment unfolded;         /* a page whose segments are the first rows again; all 0: none */
    cnk_stored_segment *segments; /* and pages; ascending; the last ones may not be committed yet */
    size_t count, capacity;
    cnk_stored_segment *dropped; /* their records are gone, the objects may be there */
    size_t dropped_count, dropped_capacity;
    cnk_manifest_order *orders;
    size_t order_count, order_capacity;
} cnk_manifest;

/* The machine's part of the group's events (replica/replica.h). *manifest may be NULL, and is made when there is something in it. */
int cnk_replica_manifest_received(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                                  const uint8_t *command, size_t len);
int cnk_replica_manifest_apply(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                               const uint8_t *command, size_t len);
void cnk_replica_manifest_taken_back(cnk_manifest *manifest, uint64_t last_index_kept);
int cnk_replica_manifest_snapshot(const cnk_manifest *manifest, cnk_writer *out);
bool cnk_replica_manifest_is(const uint8_t *state, size_t len); /* such a snapshot */
/* The last segment of a snapshot: ENOTFOUND: it has none; ECORRUPT. */
int cnk_replica_manifest_last(const uint8_t *state, size_t len, cnk_segment *ret_segment);
int cnk_replica_manifest_restore(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, const uint8_t *state,
                                 size_t len);
void cnk_replica_manifest_free(cnk_manifest *manifest); /* NULL-safe; the tier forgets the segments */

/* The leader's: each proposes a command. What cnk_replica_propose_command says, or ENOMEM. */
int cnk_replica_manifest_record(cnk_manifest **manifest, cnk_tier *tier, cnk_replica *replica,
                                const cnk_segment_name *name, const cnk_segment *segment);
/* Segments that end before the index have no record that is wanted; */
int cnk_replica_manifest_drop(cnk_manifest *manifest, cnk_replica *replica, uint64_t first_index, int64_t now_ms);
int cnk_replica_manifest_forget(cnk_manifest *manifest, cnk_replica *replica,
                                uint64_t first_index); /* and their objects are deleted */

/* A page that the store has takes the place of its segments. */
int cnk_replica_manifest_fold(cnk_manifest *manifest, cnk_replica *replica, const cnk_segment *page);
/* The first row is a page. These are its segments, which take its place. */
int cnk_replica_manifest_unfold(cnk_manifest *manifest, cnk_replica *replica, const cnk_segment *page,
                                const cnk_segment *segments);

/* How many rows make the next page, of `size` at most, and which is the first of them. 0: no page is due. NULL-safe. */
uint32_t cnk_replica_manifest_foldable(const cnk_manifest *manifest, uint32_t size, size_t *ret_first);
/* The entry from which on nothing has been recorded. */
uint64_t cnk_replica_manifest_next(const cnk_manifest *manifest); /* NULL: 1 */
bool cnk_replica_manifest_busy(const cnk_manifest *manifest);     /* something is not committed yet */

#endif
