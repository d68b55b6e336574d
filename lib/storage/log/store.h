/* A chronik_log's segments in its object store: put, check, read, remove. Their keys are
 *
 *     {prefix}/{stream}/{first offset}-{last offset}.{nonce}.segment
 *
 * Any thread but the WAL's, for the functions block. They pass on the store's errors. */
#ifndef CNK_LOG_STORE_H
#define CNK_LOG_STORE_H

#include <chronik/store.h>

#include "storage/log/public.h"
#include "storage/segment/pack.h"

typedef struct cnk_log_store cnk_log_store;

/* Takes a reference to the store, and borrows `io`. EINVAL, EFORKED, ENOMEM. */
int cnk_log_store_new(const chronik_io *io, chronik_store *store, const char *prefix, uint64_t stream,
                      chronik_error *err, cnk_log_store **ret_store);
void cnk_log_store_free(cnk_log_store *store); /* NULL-safe */

/* Puts the object, and checks it. again: an earlier try may have left it there, perhaps damaged or not durable. */
int cnk_log_store_put(cnk_log_store *store, const cnk_segment *segment, const chronik_store_body *body, bool again,
                      chronik_error *err);
/* Reads the object's index. ENOTFOUND; ECORRUPT: it is not this segment's. */
int cnk_log_store_check(cnk_log_store *store, const cnk_segment *segment, chronik_error *err);
int cnk_log_store_remove(cnk_log_store *store, const cnk_segment *segment, chronik_error *err);

/* Fills batches->data and ->len with whole batches, up to bytes_max but at least one. The first ends after batches->offset, and has a
 * record of since_ms or later (-1: of any time); len is 0 if there is none. They end before a damaged batch. ECORRUPT: that is the first. */
int cnk_log_store_read(cnk_log_store *store, const cnk_segment *segment, int64_t since_ms, uint32_t bytes_max,
                       chronik_error *err, cnk_log_batches *batches);

#endif
