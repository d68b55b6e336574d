/* What a link does with a partition that this node leads. lib/links/link/README.md has the rules.
 *
 * Functions that take a partition are for its shard, between `lead` and `resign`. Those that append do so at once, in the
 * order of the calls, and call no hook. They return 0 or:
 *   EAGAIN, ENOSPC       there is no room: try again after `moved`
 *   ENOTLEADER, ENOMEM   the leader is handing over, or memory is short: try again after `moved`, unless `resign` comes
 *   EFENCED, ESHUTDOWN   `resign` follows
 * An entry is committed when cnk_log_commit_index has reached its index, and `resign` has not come before. */
#ifndef CNK_REQUEST_LINK_PARTITION_H
#define CNK_REQUEST_LINK_PARTITION_H

#include "broker/shard/link_hooks.h"
#include "replication/meta/link_topic.h"
#include "storage/log/link.h"

struct cnk_cluster_call;

/* Sets the hooks, after cnk_broker_open and before the loops run. They are borrowed until the broker has stopped. */
void cnk_link_hooks_set(cnk_broker *broker, const cnk_link_hooks *hooks);
/* Returns whether this node leads the metadata, and neither stops nor is fenced. For shard 0's thread. */
bool cnk_link_node_has_duties(const cnk_shard *first);
/* Sends a question to the hook `serve` of another node. Returns ECLOSED on a single node. For shard 0's thread. */
int cnk_link_node_ask(cnk_broker *broker, int32_t node, const cnk_writer *question, struct cnk_cluster_call *call);
/* Returns the result of `lead` for the stream's partition, or NULL if it has no worker. For the shard's thread. */
cnk_link_progress *cnk_link_partition_find(const cnk_shard *shard, uint64_t stream);

/* Returns the log. cnk_log_link_committed gives its LINK state. */
const cnk_log *cnk_link_partition_log(const cnk_partition *p);
/* Returns the index of the last appended entry, committed or not. */
uint64_t cnk_link_partition_last_index(const cnk_partition *p);
/* Counts the recoveries from a backup that the partition has been through. Every replica has the same count. */
uint32_t cnk_link_partition_recoveries(const cnk_partition *p);
/* Returns the committed LINK state, or NULL unless one of the mark's direction with bytes is stored. */
const cnk_log_link *cnk_link_partition_state(const cnk_partition *p);
/* Proposes a LINK entry with at most CNK_LOG_LINK_BYTES_MAX bytes. A following partition passes 0 for `confirmed`. The
 * entry takes the WAL's reserve, so it is written on a full disk too. */
int cnk_link_partition_store(cnk_partition *p, int64_t confirmed, const void *bytes, size_t len, uint64_t *ret_index);

/* ---- follow ---- */

/* Notes an end of the source. Returns true if the state must be stored now: the source has a gap that is not copied yet, and a forced
 * promotion must leap over it also after a restart. */
bool cnk_link_partition_hear(cnk_partition *p, int64_t source_end);
/* Appends a parsed batch or marker of the source. It also returns cnk_log_check_copy's errors, and ETOOLARGE if the WAL
 * takes no such entry. max.message.bytes does not apply. */
int cnk_link_partition_copy(cnk_partition *p, const cnk_batch *batch);
/* Does the same, and remembers the idempotency key that the batch came with at the source. A hash of 0 is none. */
int cnk_link_partition_copy_keyed(cnk_partition *p, const cnk_batch *batch, cnk_log_key key);
/* Appends fillers until the log ends at `end`. After an error it may have come part of the way. Returns EOFFSETRANGE
 * for a gap of more than 2^48 offsets. */
int cnk_link_partition_fill(cnk_partition *p, int64_t end);
/* Aborts the oldest open transaction, by a marker that takes one offset. Returns ENOTFOUND if none is open. */
int cnk_link_partition_abort(cnk_partition *p);
/* Proposes that the log starts at `start`, or at the high watermark if that is lower. Does nothing if it starts there
 * already, or while an earlier trim is uncommitted, so call it again after `moved`. */
int cnk_link_partition_trim(cnk_partition *p, int64_t start);

/* ---- forward ---- */

/* Sets the limit of the backlog; UINT64_MAX is none. At the limit, the broker refuses records. With `drops` it moves the
 * log's start past the confirmed position instead, and the worker reports the offsets between the two as lost. */
void cnk_link_partition_limit(cnk_partition *p, uint64_t backlog_bytes, bool drops);
/* Returns about how many bytes the log has from the confirmed position on. */
uint64_t cnk_link_partition_backlog(const cnk_partition *p);
/* Writes a warning if a backlog of so many bytes is full or nearly so; otherwise "". Returns whether it is full. */
bool cnk_link_partition_explain_backlog(const cnk_partition *p, const char *topic, uint64_t bytes, char *ret_text,
                                        size_t size);

#endif
