/* One node deletes the segments that another node's kept backups need. So all go by one value, which the metadata has.
 *
 * Beats tell each node's option (meta/keeps.h). The value rises as soon as one node has a greater one. It falls only when all nodes
 * have told theirs, since a node that is down may have the greatest. */
#include "broker/housekeeping/backup_keep.h"

#include "broker/housekeeping/expiry_log.h"
#include "broker/housekeeping/grace.h"
#include "broker/shard/op_peers.h"
#include "broker/shard/publish.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/guards.h"
#include "replication/meta/keeps.h"

static int64_t greater(int64_t a, int64_t b) { return a > b ? a : b; }

int64_t cnk_housekeeping_backup_keep_ms(cnk_shard *shard) {
    const int64_t ms = greater(shard->image->backup_keep_ms, shard->broker->options.backup_keep_ms);
    const int64_t wall_ms = cnk_shard_wall_ms(shard);
    const cnk_limit_verdict v = cnk_housekeeping_grace_of_node(shard, CNK_LIMIT_BACKUPS, ms);
    if (v.limit < 0 || v.limit >= CNK_KEEP_BACKUP_MS_MAX) return CNK_KEEP_BACKUP_MS_MAX;

    if (shard->index == 0)
        cnk_housekeeping_expiry_log_held(shard, CNK_LIMIT_BACKUPS, NULL, (uint64_t)(v.limit - v.rule) / 3600000, &v);
    return v.limit > 0 ? v.limit + greater(wall_ms - v.now_ms, 0) : 0;
}

static int64_t wanted_ms(const cnk_shard *shard, const cnk_meta_image *head) {
    const cnk_broker_options *o = &shard->broker->options;
    const size_t count = cnk_shard_cluster(shard) && head->nodes ? head->nodes->count : 0;
    int64_t ms = o->backup_keep_ms;
    for (size_t i = 0; i < count; i++) {
        const int32_t node = head->nodes->at[i].who.node;
        if (node == o->node_id) continue;
        const cnk_guards *told = cnk_cluster_guards(cnk_shard_cluster(shard), node);
        ms = greater(ms, told->keeps_told ? told->keeps.value[CNK_KEEP_BACKUP_MS] : head->backup_keep_ms);
    }
    return ms < CNK_KEEP_BACKUP_MS_MAX ? ms : CNK_KEEP_BACKUP_MS_MAX;
}

void cnk_housekeeping_backup_keep_record(const cnk_shard *shard) {
    cnk_publisher *pub = shard->broker->publisher;
    cnk_meta_command command;
    uint64_t index;
    if (cnk_replica_role_of(cnk_publisher_replica(pub)) != CNK_ROLE_LEADER) return;
    const cnk_meta_image *head = cnk_meta_image_head(cnk_publisher_meta(pub));
    const int64_t ms = wanted_ms(shard, head);
    if (ms == head->backup_keep_ms) return;
    cnk_meta_command_init(&command);
    cnk_meta_command_backup_keep(&command, ms);
    (void)cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index); /* else later */
    cnk_meta_command_free(&command);
}
