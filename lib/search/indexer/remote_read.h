/* Searches a split that only the object store has: find → fetch → find … Shard 0's thread, unless a function says otherwise. */
#ifndef CNK_INDEXER_REMOTE_READ_H
#define CNK_INDEXER_REMOTE_READ_H

#include "search/indexer/indexer.h"

enum { INDEX_REMOTE_BYTES = 32 << 20 }; /* of one split at a time, beside its directory */

typedef struct index_remote index_remote;
struct index_use;

typedef struct index_remote_bytes {
    uint64_t held, lacking;
    bool for_directory; /* the cache will keep those that are lacking */
} index_remote_bytes;

/* Prepares the search of one split, and borrows all arguments. NULL: no memory. */
index_remote *cnk_indexer_remote_new(cnk_indexer *x, struct index_use *use, const atomic_bool *canceled);
/* Frees the state and its fetched bytes. No fetch may be under way. NULL-safe. */
void cnk_indexer_remote_free(index_remote *remote);
/* Searches like cnk_split_find, in a job. While bytes are lacking, the answer covers no offsets. It asks for
 * `round_bytes` at most, if it can. */
int cnk_indexer_remote_find(index_remote *remote, cnk_split_question question, uint64_t round_bytes,
                            cnk_split_answer *answer);
/* Returns how many bytes are held and lacking, or zeros for NULL. Call it between jobs and fetches. */
index_remote_bytes cnk_indexer_remote_bytes(const index_remote *remote);
/* Reads the lacking bytes, and then calls `done`, never from inside. The next find returns any error. */
void cnk_indexer_remote_fetch(index_remote *remote, void (*done)(void *arg), void *arg);

#endif
