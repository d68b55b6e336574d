/* All that a follower writes to its log: batches, fillers, trims and its state. The partition's shard. */
#ifndef CNK_LINK_FOLLOW_COPY_H
#define CNK_LINK_FOLLOW_COPY_H

#include "links/link/follow_queue.h"

/* Reads the state from the log. */
void cnk_follow_copy_load(follower *f);
/* Appends `f->fetched`, which has just come, and follows the source's log start. It moves the follower on. */
void cnk_follow_copy_begin(follower *f, int64_t source_start, int64_t source_stable);
/* Notes that the source's end has not moved by the fetcher's last request. */
void cnk_follow_copy_unchanged(follower *f);
/* Goes on after a commit, or when the log has room. */
void cnk_follow_copy_moved(follower *f);
/* Fetches the next batch again, or halts after the third time. A skip would go on at `skip_to`. */
void cnk_follow_copy_damaged(follower *f, int64_t skip_to);
/* Halts for good: the source has lost the copy's records from this offset on. */
void cnk_follow_copy_diverged(follower *f, int64_t offset);
/* Halts until a skip, which goes on at `skip_to`. Restarts and other options do not end that (L22). */
void cnk_follow_copy_stop(follower *f, follow_stop stop, int64_t skip_to);
/* Stores `f->state`, at once or when the log has room. No batch is appended before it. */
void cnk_follow_copy_save(follower *f);
/* Lets the copy of a scheduling topic go on at the source's new start (L5). Returns false if it cannot, or is no such copy. */
bool cnk_follow_copy_joins_pass(follower *f, int64_t source_start);
/* Leaves out the offsets that have stopped the follower, and says which. Returns ENOTFOUND if none have. */
int cnk_follow_copy_skip(follower *f, char text[CNK_LINK_REASON_BYTES]);

#endif
