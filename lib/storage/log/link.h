/* The log of a partition that a link follows or forwards: its LINK state, and batches that are copied from another log.
 * The thread of the stream's shard. */
#ifndef CNK_LOG_LINK_H
#define CNK_LOG_LINK_H

#include "storage/log/log.h"

enum { CNK_LOG_LINK_BYTES_MAX = 512, CNK_LOG_LINKS_PENDING_MAX = 64 };

/* A LINK entry replaces the whole state. */
typedef struct cnk_log_link {
    bool forwards;     /* false: it follows */
    bool promoted;     /* it has followed, and takes records from clients. The entry forgets all producers */
    int64_t confirmed; /* forward: the target has the records below this offset, so they may be deleted here.
                          follow: the highest end of the source that was heard; 0: none */
    uint16_t len;
    uint8_t bytes[CNK_LOG_LINK_BYTES_MAX]; /* only lib/links/link reads them */
} cnk_log_link;

/* Returns the committed state, or NULL if there is none. It is borrowed until the next commit. */
const cnk_log_link *cnk_log_link_committed(const cnk_log *log);
/* Returns the state of the last LINK entry, committed or not, or NULL. It is borrowed until the log changes. */
const cnk_log_link *cnk_log_link_newest(const cnk_log *log);
/* Returns the least confirmed position of the committed state and of all later ones; 0 if none is committed. */
int64_t cnk_log_link_held(const cnk_log *log);
/* Returns whether a row is the LINK entry of a forwarded partition. Any later one replaces its whole effect. Any thread. */
bool cnk_log_link_is_position(uint16_t kind, const uint8_t aux[16]);
/* Makes the entry for a state, whose bytes are the payload. Returns EAGAIN at CNK_LOG_LINKS_PENDING_MAX. */
int cnk_log_check_link(const cnk_log *log, const cnk_log_link *state, cnk_wal_entry *ret_entry);
/* Copies the payload of a command if it is a LINK. It must precede the command's append. Returns ENOMEM or ECORRUPT. */
int cnk_log_link_ready(cnk_log *log, const cnk_wal_entry *entry, const void *payload);

/* Does cnk_log_check's work for a parsed batch or marker of another log (L3). It checks neither records nor sequences.
 * A batch without records, and a control batch of no transaction, become fillers. Returns EOFFSETRANGE unless the batch
 * begins at the log's end, EINVALIDRECORD if its header is impossible, ECORRUPTMESSAGE, ENOMEM or EAGAIN. */
int cnk_log_check_copy(cnk_log *log, const cnk_batch *batch, uint32_t term, int64_t now_ms, cnk_log_append *ret_append);

/* Works like cnk_log_aborted_in, for the idempotency keys of the batches that begin in [from, end) (L31). */
size_t cnk_log_keys_in(const cnk_log *log, int64_t from, int64_t end, cnk_log_aborted *rows, size_t max);
/* Returns the base offset of such a row's batch, and its key. The hash is 0 if the row names no key. */
int64_t cnk_log_key_of_row(cnk_log_aborted row, cnk_log_key *ret_key);
/* Adds a key to a checked copy. Returns 0 or ENOMEM. */
int cnk_log_copy_add_key(cnk_log *log, cnk_log_key key, cnk_log_append *append);

/* Writes a filler: a batch without records that takes so many offsets. `ret_batch` points into `bytes`. */
void cnk_log_filler(int64_t base_offset, int32_t offsets, uint8_t bytes[CNK_BATCH_HEADER_BYTES], cnk_batch *ret_batch);
/* Makes the row of a stored batch again, but for its index and its idempotency key. Any thread. */
void cnk_log_entry_of(const cnk_batch *batch, cnk_wal_entry *ret_entry);
/* Writes a filler that follows the stream's last entry, and its row. Any thread. */
void cnk_log_filler_entry(const cnk_wal_state *state, int32_t offsets, uint8_t bytes[CNK_BATCH_HEADER_BYTES],
                          cnk_wal_entry *ret_entry);
/* Counts the open transactions, with uncommitted entries. If there is one, *ret_abort aborts the oldest. */
size_t cnk_log_open_transactions(const cnk_log *log, cnk_marker *ret_abort);
/* Returns whether an entry that moves the log's start is uncommitted. */
bool cnk_log_has_pending_trim(const cnk_log *log);

#endif
