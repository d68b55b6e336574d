/* manifest: which segments a partition has in the object store. The state machine of its group: every replica knows the same. */
#ifndef CNK_REPLICA_MANIFEST_H
#define CNK_REPLICA_MANIFEST_H

#include "replication/replica/replica.h"
#include "storage/tier/pages.h"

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
    uint64_t end_index;           /* segments were recorded up to this entry */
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

/* Notes a command that is appended, and not committed yet. Here and below, *manifest may be NULL, and is made when
 * needed. */
int cnk_replica_manifest_received(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                                  const uint8_t *command, size_t len);
/* Applies a committed command. `command` may be NULL if it was noted before. */
int cnk_replica_manifest_apply(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, uint64_t index,
                               const uint8_t *command, size_t len);
/* Forgets the uncommitted commands behind this index, which the log has lost. NULL-safe. */
void cnk_replica_manifest_taken_back(cnk_manifest *manifest, uint64_t last_index_kept);
/* Appends the committed state, or nothing if no segment was ever recorded. Returns the writer's error. NULL-safe. */
int cnk_replica_manifest_snapshot(const cnk_manifest *manifest, cnk_writer *out);
/* Returns whether the bytes begin like such a snapshot. */
bool cnk_replica_manifest_is(const uint8_t *state, size_t len);
/* Gives the last segment of a snapshot. Returns ENOTFOUND if it has none, or ECORRUPT. */
int cnk_replica_manifest_last(const uint8_t *state, size_t len, cnk_segment *ret_segment);
/* Replaces the manifest by a snapshot, and tells the tier its segments. Returns 0, ECORRUPT, EUNSUPPORTED or ENOMEM. */
int cnk_replica_manifest_restore(cnk_manifest **manifest, cnk_tier *tier, uint64_t group, const uint8_t *state,
                                 size_t len);
/* Frees the manifest, and makes the tier forget its segments. NULL-safe. */
void cnk_replica_manifest_free(cnk_manifest *manifest);

/* Proposes to record an uploaded segment. This and the next four are for the leader, and return ENOMEM or the result of
 * cnk_replica_propose_command. */
int cnk_replica_manifest_record(cnk_manifest **manifest, cnk_tier *tier, cnk_replica *replica,
                                const cnk_segment_name *name, const cnk_segment *segment);
/* Proposes to drop the segments that end before the index, since none of their records is wanted. */
int cnk_replica_manifest_drop(cnk_manifest *manifest, cnk_replica *replica, uint64_t first_index, int64_t now_ms);
/* Proposes to forget the dropped segments before the index, once their objects are deleted. */
int cnk_replica_manifest_forget(cnk_manifest *manifest, cnk_replica *replica, uint64_t first_index);

/* Proposes that a page, which the store has, takes the place of its segments. */
int cnk_replica_manifest_fold(cnk_manifest *manifest, cnk_replica *replica, const cnk_segment *page);
/* Proposes that these segments take the place of their page, which is the first row. */
int cnk_replica_manifest_unfold(cnk_manifest *manifest, cnk_replica *replica, const cnk_segment *page,
                                const cnk_segment *segments);

/* Returns how many rows make the next page, of `size` at most, and which is the first of them. 0: no page is due.
 * NULL-safe. */
uint32_t cnk_replica_manifest_foldable(const cnk_manifest *manifest, uint32_t size, size_t *ret_first);
/* Returns the index behind the last recorded entry, or 1 for NULL. */
uint64_t cnk_replica_manifest_next(const cnk_manifest *manifest);
/* Returns whether a command is not committed yet. NULL-safe. */
bool cnk_replica_manifest_busy(const cnk_manifest *manifest);

#endif
