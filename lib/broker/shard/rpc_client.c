/* What this node asks another, but administrative operations (broker/core/remote.c, which also has the answers). Little-endian; a text is u32 length
 * (0xffffffff: null) · bytes. The formats stand beside the functions that write them.
 *
 * rpc_client.h names the threads. */
#include "broker/shard/peers.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"

/* What cannot be asked is answered at once, with the code or, where that is 0, the reason. */
static bool ask(const cnk_nodes *n, int32_t node, uint16_t kind, const cnk_writer *question, int code,
                cnk_cluster_call *call) {
    const int rc = cnk_cluster_ask(n->cluster, node, kind, question, call);
    if (rc != 0) call->done(call, code ? code : rc, cnk_reader_of(NULL, 0));
    return true;
}

static void on_told(cnk_cluster_call *call, int code, cnk_reader answer) {
    (void)code;
    (void)answer;
    cnk_free(call);
}

void cnk_shard_rpc_notify_about(const cnk_nodes *n, int32_t node, uint64_t stream, uint16_t kind,
                                const cnk_writer *what) {
    cnk_cluster_call *call = cnk_calloc(1, sizeof *call);
    if (call == NULL) return;
    call->done = on_told;
    if (cnk_cluster_ask_about(n->cluster, node, stream, kind, what, call) != 0) cnk_free(call);
}

void cnk_shard_rpc_notify(const cnk_nodes *n, int32_t node, uint16_t kind, const cnk_writer *what) {
    cnk_shard_rpc_notify_about(n, node, CNK_META_STREAM, kind, what);
}

int cnk_broker_ask_search(cnk_broker *broker, int32_t node, const cnk_writer *question, cnk_cluster_call *call) {
    if (call) return cnk_cluster_ask(broker->nodes->cluster, node, CNK_ASK_SEARCH, question, call);
    cnk_shard_rpc_notify(broker->nodes, node, CNK_ASK_SEARCH, question);
    return 0;
}

int cnk_broker_ask_findings(cnk_broker *broker, int32_t node, cnk_cluster_call *call) {
    return cnk_cluster_ask(broker->nodes->cluster, node, CNK_ASK_FINDINGS, &(cnk_writer){0}, call);
}

int cnk_broker_ask_connections(cnk_broker *broker, int32_t node, const cnk_writer *query, cnk_cluster_call *call) {
    return cnk_cluster_ask(broker->nodes->cluster, node, CNK_ASK_CONNECTIONS, query, call);
}

bool cnk_broker_is_connections_question(const cnk_asked *asked) { return asked->kind == CNK_ASK_CONNECTIONS; }

int cnk_broker_ask_test(cnk_broker *broker, int32_t node, const cnk_writer *question, cnk_cluster_call *call) {
    return cnk_cluster_ask(broker->nodes->cluster, node, CNK_ASK_TEST, question, call);
}

bool cnk_broker_is_findings_question(const cnk_asked *asked) { return asked->kind == CNK_ASK_FINDINGS; }

int cnk_broker_ask_compaction(cnk_broker *broker, int32_t node, bool start, cnk_cluster_call *call) {
    uint8_t byte = start;
    return cnk_cluster_ask(broker->nodes->cluster, node, CNK_ASK_COMPACT, &(cnk_writer){.data = &byte, .len = 1}, call);
}

/* False: it is taken here. `call`, once: i64 the block's first id. */
bool cnk_shard_rpc_producer_ids(cnk_broker *broker, cnk_cluster_call *call) {
    const cnk_nodes *n = broker->nodes;
    const int32_t leader = n ? cnk_broker_controller(broker) : -1;
    const cnk_writer nothing = {0};
    if (n == NULL || leader == broker->options.node_id) return false;
    return ask(n, leader, CNK_ASK_PRODUCER_IDS, &nothing, 0, call);
}

bool cnk_shard_rpc_features(cnk_broker *broker, uint64_t wanted, cnk_cluster_call *call) {
    const cnk_nodes *n = broker->nodes;
    const int32_t leader = n ? cnk_broker_controller(broker) : -1;
    uint8_t bytes[8];
    cnk_writer w;
    if (n == NULL || leader == broker->options.node_id) return false;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le32(&w, (uint32_t)wanted);
    if (wanted >> 32) cnk_write_le32(&w, (uint32_t)(wanted >> 32));
    return ask(n, leader, CNK_ASK_FEATURES, &w, CHRONIK_ENOTCONTROLLER, call);
}

/* text id · u8 adds · i64 producer · i16 epoch · text topic · i32 partition */
bool cnk_shard_rpc_verify(cnk_shard *shard, const cnk_txn_request *what, uint64_t stream, cnk_cluster_call *call) {
    const cnk_nodes *n = shard->nodes;
    const cnk_meta_topic *topic =
        n ? cnk_meta_topic_by_name(shard->image, CNK_COORD_TXN_TOPIC, sizeof CNK_COORD_TXN_TOPIC - 1) : NULL;
    if (topic == NULL) return false;
    const int32_t partition = cnk_coord_partition_of(what->head.key, topic->partition_count);
    const int32_t leader = cnk_leader_of(topic->partitions[partition].leader).id;
    if (leader == shard->broker->options.node_id) return false;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_write_text(&w, what->head.key);
    cnk_write_u8(&w, what->head.kind == CNK_TXN_ADD);
    cnk_write_le64(&w, (uint64_t)what->producer_id);
    cnk_write_le16(&w, (uint16_t)what->producer_epoch);
    cnk_write_text(&w, what->partitions[0].topic);
    cnk_write_le32(&w, (uint32_t)what->partitions[0].partition);
    if (stream != 0) cnk_write_le64(&w, stream);
    (void)ask(n, leader, CNK_ASK_CLAIM, &w, CHRONIK_ENOTCOORDINATOR, call);
    cnk_writer_free(&w);
    return true;
}

/* i64 producer · i16 epoch · i32 coordinator's epoch · u8 flags (1 commit, 2 bumped) · u64 stream */
bool cnk_shard_rpc_marker(cnk_shard *shard, uint64_t stream, const cnk_marker *marker, int32_t leader,
                          cnk_cluster_call *call) {
    const cnk_nodes *n = shard->nodes;
    uint8_t bytes[32];
    cnk_writer w;
    if (n == NULL || leader == shard->broker->options.node_id) return false;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le64(&w, (uint64_t)marker->producer_id);
    cnk_write_le16(&w, (uint16_t)marker->producer_epoch);
    cnk_write_le32(&w, (uint32_t)marker->coordinator_epoch);
    cnk_write_u8(&w, (uint8_t)((marker->commit ? 1 : 0) | (marker->bumped ? 2 : 0)));
    cnk_write_le64(&w, stream);
    if (cnk_cluster_ask_about(n->cluster, leader, stream, CNK_ASK_MARKER, &w, call) != 0)
        call->done(call, CHRONIK_ENOTLEADER, cnk_reader_of(NULL, 0));
    return true;
}

/* u64 stream · u8 0: it has a replica, and only asks */
int cnk_shard_rpc_member(cnk_nodes *n, const cnk_partition *p, uint16_t kind, bool joins, cnk_cluster_call *call) {
    uint8_t bytes[9];
    cnk_store_le64(bytes, p->stream);
    bytes[8] = joins;
    const cnk_writer question = {.data = bytes, .len = sizeof bytes};
    const int32_t leader = cnk_leader_of(p->leader).id;
    if (call) return cnk_cluster_ask_about(n->cluster, leader, p->stream, kind, &question, call);
    cnk_shard_rpc_notify_about(n, leader, p->stream, kind, &question);
    return 0;
}

/* u64 stream */
int cnk_shard_rpc_state(cnk_nodes *n, int32_t node, uint64_t stream, cnk_cluster_call *call) {
    uint8_t bytes[8];
    cnk_store_le64(bytes, stream);
    return cnk_cluster_ask_about(n->cluster, node, stream, CNK_ASK_STATE,
                                 &(cnk_writer){.data = bytes, .len = sizeof bytes}, call);
}

/* u64 stream · u64 the last entry that the node has */
void cnk_shard_rpc_renew(const cnk_nodes *n, int32_t node, uint64_t stream, uint64_t has) {
    uint8_t bytes[16];
    cnk_store_le64(bytes, stream);
    cnk_store_le64(bytes + 8, has);
    cnk_shard_rpc_notify_about(n, node, stream, CNK_ASK_RENEW, &(cnk_writer){.data = bytes, .len = sizeof bytes});
}
