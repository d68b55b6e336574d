/* broker: Kafka's operations without its protocol: produce, fetch, list offsets, topics, configurations, producer ids,
 * and calls to coordinators.
 *
 * Shards
 *  - A cnk_shard is the broker's part of one shard.
 *  - An operation starts on its caller's shard, for example that of a connection. Messages carry the work to the shards
 *    that own the partitions. The completion comes back to the caller's shard.
 *  - Every function is for the shard's own thread, unless its comment says otherwise.
 *
 * Operations
 *  - The caller owns the operation's struct and its array of parts. It fills the `asked` fields and zeroes the rest.
 *  - The caller keeps these, and all memory that they point to, until the operation is done.
 *  - Starting an operation returns
 *      CNK_PENDING  `done` will be called once, later, never inside the starting call;
 *      CNK_DONE     everything is answered already, and `done` will not be called;
 *      negative     nothing has begun, and `done` will not be called: ENOMEM, ESHUTDOWN, EAGAIN (too many operations),
 *                   ETOOLARGE (too many parts).
 *  - `done` may start other operations.
 *  - Each part has an `error` of its own: 0 or CHRONIK_E*.
 *
 * Cancelling, for example because the connection is closed
 *  - `done` comes soon, possibly inside the cancelling call. Parts without an answer get ECANCELED.
 *  - Appended data stays appended.
 *  - A produce with acks=0 goes on, and so do lookups of offsets.
 *
 * Memory that the broker lends with an answer, such as fetched data, is valid until the operation's `_end` function. */
#ifndef CNK_BROKER_BROKER_H
#define CNK_BROKER_BROKER_H

#include "broker/admin/op_acls.h"
#include "broker/admin/op_configs.h"
#include "broker/admin/op_ensure_topic.h"
#include "broker/admin/op_logout.h"
#include "broker/admin/op_quotas.h"
#include "broker/admin/op_tokens.h"
#include "broker/admin/op_topics.h"
#include "broker/admin/op_users.h"
#include "broker/controller/op_nodes.h"
#include "broker/controller/op_readiness.h"
#include "broker/controller/op_unclean.h"
#include "broker/housekeeping/op_backup.h"
#include "broker/housekeeping/op_compaction.h"
#include "broker/housekeeping/op_overdue.h"
#include "broker/request/group_list.h"
#include "broker/request/op_fetch.h"
#include "broker/request/op_forward.h"
#include "broker/request/op_groups.h"
#include "broker/request/op_offsets.h"
#include "broker/request/op_partitions.h"
#include "broker/request/op_produce.h"
#include "broker/request/op_producer_ids.h"
#include "broker/request/op_share_offsets.h"
#include "broker/request/op_txns.h"
#include "broker/shard/configs.h"
#include "broker/shard/context.h"
#include "broker/shard/holder.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/op_shard.h"
#include "broker/shard/options.h"
#include "broker/shard/pauses.h"
#include "broker/shard/rights.h"
#include "broker/shard/slowness.h"
#include "broker/shard/standing.h"
#include "broker/shard/throttle.h"
#include "broker/shard/view.h"

/* Takes a WAL that has just been opened: restores the metadata and every partition, opens a port for each shard, drops
 * streams that the metadata does not know, and starts a new term for every group in one block (R13). Blocks; on the
 * opening thread, before the loops run. ECORRUPT, EINVAL (another cluster's directory), ENOMEM, what the WAL says. */
int cnk_broker_open(const chronik_io *io, cnk_wal *wal, const cnk_broker_options *options, chronik_error *err,
                    cnk_broker **ret_broker);
/* Shard 0's thread, of a single node that is ready: it becomes the only node of a cluster. The options differ from its own in what they say
 * of nodes and replicas. The other shards must stand still meanwhile. EUNSUPPORTED: it has several, without `by_range`; ENOMEM. */
int cnk_broker_grow(cnk_broker *broker, const cnk_broker_options *options, chronik_error *err);

/* Shard 0's thread: new operations get ESHUTDOWN, waiting fetches are answered, waiting produces finish; then all ports
 * are drained and closed, and `stopped` is called on shard 0's thread: 0, or what kept the WAL from being drained. */
void cnk_broker_stop(cnk_broker *broker, void (*stopped)(void *arg, int code), void *arg);

/* After `stopped`, with every operation done (fetches: ended) and the loops at rest; or where no loop has ever run.
 * NULL-safe. The WAL is its opener's. */
void cnk_broker_free(cnk_broker *broker);

size_t cnk_broker_shard_count(const cnk_broker *broker);                 /* any thread */
cnk_shard *cnk_broker_shard(cnk_broker *broker, size_t i);               /* any thread */
const cnk_broker_options *cnk_broker_settings(const cnk_broker *broker); /* any thread; a copy that lives as long */
/* Copies the shard's counters, which may be a little stale. Any thread. */
void cnk_shard_stats_get(cnk_shard *shard, cnk_shard_stats *ret_stats);
/* Returns the Unix time of the oldest idempotency keys that still count. A jump of the clock does not move it. */
int64_t cnk_broker_keys_kept_since_ms(cnk_shard *shard);
/* Returns the time from which the delay of a scheduled record counts (Y16). */
int64_t cnk_broker_schedule_ms(cnk_shard *shard);

#endif
