/* Raises the problems of a full or hung disk and of damaged data, and reports them to probes. */
#ifndef CNK_RUNTIME_DISK_STATUS_H
#define CNK_RUNTIME_DISK_STATUS_H

#include "node/runtime/runtime.h"

/* Prepares the watch for a full disk. Returns 0 or ENOMEM. Shard 0's thread, or no loop runs. */
int cnk_runtime_disk_watch(cnk_runtime *rt);
/* Ends that watch, also one that never began, and logs the remaining damage. Shard 0's thread, or no loop runs. */
void cnk_runtime_disk_unwatch(cnk_runtime *rt);
/* Asks shard 0 to look whether the disk is full, after data has found no room. `from` is the caller's loop. Any
 * thread. */
void cnk_runtime_room_wanted(cnk_runtime *rt, const chronik_loop *from);
/* Returns whether producers are refused because the disk is full, and raises or clears that problem. Shard 0's
 * thread. */
bool cnk_runtime_check_full(cnk_runtime *rt);
/* Renews the figures in the problem of a full disk, if that is listed. Shard 0's thread. */
void cnk_runtime_full_update(cnk_runtime *rt);
enum { CNK_ACCOUNT_TEXT_BYTES = 256 };
/* Writes the account of disk space as a sentence, and returns `text`. Any thread. */
const char *cnk_runtime_account_text(const cnk_runtime *rt, char text[CNK_ACCOUNT_TEXT_BYTES]);
/* Returns why the node does not serve producers, in the words of /ready; or NULL if it does. Shard 0's thread. */
const char *cnk_runtime_why_unready(cnk_runtime *rt);
/* Returns the status of /health, which is "ok", "full", "hung" or "fenced". Any thread. */
const char *cnk_runtime_health(const cnk_runtime *rt);
/* Raises or clears the problem of a hang; for cnk_wal_hang_watch. */
void cnk_runtime_hang_log(void *runtime, bool is_hung);
/* Counts a damaged place, and queues it for shard 0 to log. Any thread. */
void cnk_runtime_damaged(cnk_runtime *rt, uint64_t stream, const chronik_error *what);
/* Logs the damaged places that are queued. Shard 0's thread, or no loop runs. */
void cnk_runtime_damages_log(cnk_runtime *rt);
/* Returns the number of damaged places found since the start. The broker must be open. */
uint64_t cnk_runtime_damage_count(const cnk_runtime *rt);

#endif
