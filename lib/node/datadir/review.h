/* Reviews a node's log for fsck (wal/review.h), so that a node can start from the repair, and serves all that is whole. */
#ifndef CNK_DATADIR_REVIEW_H
#define CNK_DATADIR_REVIEW_H

#include "node/runtime/runtime.h"
#include "storage/wal/review.h"

typedef struct cnk_review {
    const chronik_io *io;
    const cnk_identity *identity; /* zeros: it is damaged */
    cnk_tier *newer_packs;        /* they are about to be given up, so no partition's end is known; or NULL */
    uint32_t copy_gaps;           /* above 0, with the same effect: it is an older copy, and gets so many gaps */
    bool is_restore;              /* from a store, whose first start leaves out offsets */
    const char *repaired_dir;     /* the data directory, if a repair follows; or NULL */
    void (*say)(void *arg, const char *text);
    void *arg;
    cnk_meta *meta;   /* the result, for the caller to free; NULL: there is no metadata */
    cnk_map outcomes; /* a result, too: of transactions, for cnk_log_outcomes_free */
} cnk_review;

/* Returns whether the whole directory is older than its node has been. */
static inline bool cnk_review_went_back(const cnk_review *r) { return r->newer_packs || r->copy_gaps > 0; }

/* Reads the metadata, and mends a single node's streams. Returns ECORRUPT if no repair can help. */
int cnk_directory_review(cnk_review *r, cnk_fsck *k, chronik_error *err);
/* Leaves out offsets in a single node's streams whose end is unknown. It may add to `command`, for the metadata. */
int cnk_review_gaps(const cnk_review *r, cnk_fsck *k, cnk_meta_command *command, chronik_error *err);
/* Rebuilds the lost markers of transactions, and names the transactions whose outcome is unknown. */
int cnk_review_markers(cnk_review *r, cnk_fsck *k);

#endif
