/* fsck for an owner that knows what the streams mean. After the scan, the owner reviews the streams as a repair would leave
 * them, and may change them. Each change counts as damage, and only a repair writes it. One thread; all of it blocks. */
#ifndef CNK_WAL_REVIEW_H
#define CNK_WAL_REVIEW_H

#include "storage/wal/wal.h"

typedef struct cnk_fsck cnk_fsck;

/* After an error nothing is repaired. */
typedef int cnk_fsck_review(void *arg, cnk_fsck *k, chronik_error *err);

typedef struct cnk_fsck_view {
    cnk_wal_state state;
    const uint8_t *blob; /* as of cnk_wal_stream_blob */
    size_t blob_len;
    uint64_t applied_index;
    bool has_unknown_end; /* it may have lost its newest entries without a trace */
} cnk_fsck_view;

typedef enum cnk_fsck_remains { CNK_FSCK_WHOLE, CNK_FSCK_ROW, CNK_FSCK_NOTHING } cnk_fsck_remains;

/* Works as chronik_wal_fsck, for a caller that has locked the data directory. `review` may be NULL. */
int cnk_wal_fsck_locking(const chronik_io *io, const char *dir, unsigned flags, cnk_fsck_review *review,
                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err);

/* Returns true if the log needs a repair. */
bool cnk_fsck_has_damage(const cnk_fsck *k);
/* Returns true if blocks after the checkpoint are lost without a trace. They may have held ends of streams, or whole ones. */
bool cnk_fsck_has_lost_blocks(const cnk_fsck *k);
/* Marks the log as torn, durably. Unlike the other changes, this is written at once. */
int cnk_fsck_mark_torn(cnk_fsck *k);
/* Walks the streams, from *it = 0 on. Returns false at the end. No stream may be made meanwhile. */
bool cnk_fsck_view_next(const cnk_fsck *k, size_t *it, cnk_fsck_view *ret_view);
/* Looks at one stream. Returns false if there is no such one. */
bool cnk_fsck_view_get(const cnk_fsck *k, uint64_t stream, cnk_fsck_view *ret_view);

/* Reads an entry, whose payload is borrowed until the next call. ENOTFOUND: the log does not hold it. ECORRUPT: it is lost. */
int cnk_fsck_entry_read(cnk_fsck *k, uint64_t stream, uint64_t index, cnk_wal_entry *ret_entry,
                        const uint8_t **ret_payload);
/* Gives the row of an entry that the log holds. Of one without a row: its index, and the lowest term and offset possible. */
cnk_fsck_remains cnk_fsck_entry_row(const cnk_fsck *k, uint64_t stream, uint64_t index, cnk_wal_entry *ret_entry);
/* Counts an entry that could be read as lost. */
int cnk_fsck_entry_give_up(cnk_fsck *k, uint64_t stream, uint64_t index);
/* Appends an entry, or puts it in the place of a lost one. Its term is filled in, unless it begins a later one. So is
 * its base offset, unless it brings lost offsets back. A missing stream is made. */
int cnk_fsck_entry_put(cnk_fsck *k, uint64_t stream, const cnk_wal_entry *entry, const void *payload);

#endif
