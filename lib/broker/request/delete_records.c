/* DeleteRecords (KIP-107): moves a partition's start, and answers when that is durable.
 *
 *   caller's shard ── part ──► owner ─┬─ feature `trim` in force: propose the new start ── committed ──► cut the log ─┐
 *        ▲                            └─ otherwise: cut the log at once ──────────────────────────────────────────────┤
 *        └───────────────────── answer ◄── the port's rows up to the cut are durable ◄────────────────────────────────┘
 *
 * A part waits for the commit in its partition's `delete_records.waiting`. Then it waits for the sync in its shard's
 * `delete_records.cutting`, which is in the order of the cuts and so of their rows.
 *
 * Readers see the cut at once. A crash may undo a cut that is not durable, but nobody has been told of it yet.
 *
 * Owner: each part's current shard, by message. */
#include "broker/request/delete_records.h"
#include "broker/request/fetch.h"
#include "broker/request/forward_partitions.h"
#include "broker/request/link_events.h"
#include "broker/request/op_partitions.h"
#include "broker/request/state.h"
#include "broker/shard/early_ack.h"
#include "broker/shard/features.h"
#include "broker/shard/route.h"
#include "platform/base/assert.h"
#include "replication/replica/blocked.h"
#include "storage/backup/read_only.h"

static void run_at_owner(chronik_post *post);
static int cut(cnk_shard *shard, cnk_partition *p, cnk_delete_records_part *part);
static void finish_cut(cnk_shard *shard, cnk_partition *p, cnk_delete_records_part *part);
static void answer(cnk_shard *owner, cnk_delete_records_part *part, int error);
static void run_at_home(chronik_post *post);
static void finish(cnk_op *head);

int cnk_broker_delete_records(cnk_shard *shard, cnk_delete_records *op) {
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    cnk_op_begin(&op->head, shard, finish);
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_delete_records_part *part = &op->parts[i];
        const cnk_meta_topic *topic = NULL;
        part->op = op;
        part->barrier.passed = false;
        part->low_watermark = -1;
        cnk_list_init(&part->node);
        part->error = cnk_shard_route_find(shard, op->context, CNK_RIGHT_DELETE, &part->route, &topic);
        if (part->error == 0 && cnk_backup_is_read_only(shard->broker->options.store)) part->error = CHRONIK_EPOLICY;
        if (part->error == 0 && !topic->settings.delete_ && !op->by_test) part->error = CHRONIK_EPOLICY;
        if (part->error == 0 && topic->settings.schedules && !(op->context && op->context->scheduler))
            part->error = CHRONIK_EPOLICY;
        if (part->error == 0 && cnk_request_forward_timed(shard, op->context)) part->error = CHRONIK_ENOTLEADER;
        if (part->error != 0) {
            cnk_request_forward_delete_records(part);
            continue;
        }
        op->head.open++;
        part->post.run = run_at_owner;
        cnk_shard_post(shard, part->route.owner, &part->post);
    }
    return cnk_op_begun(&op->head);
}

void cnk_broker_delete_records_cancel(cnk_delete_records *op) { cnk_request_forward_parts_cancel(&op->head); }

/* Rows of the port are durable in order. */
void cnk_delete_records_durable(cnk_shard *shard) {
    if (cnk_list_empty(&shard->request->delete_records.cutting)) return;
    const uint64_t durable = cnk_wal_port_durable(cnk_shard_port(shard));
    while (!cnk_list_empty(&shard->request->delete_records.cutting)) {
        cnk_delete_records_part *part =
            CNK_CONTAINER(shard->request->delete_records.cutting.next, cnk_delete_records_part, node);
        if (part->rows > durable) return;
        cnk_list_remove(&part->node);
        answer(shard, part, 0);
    }
}

void cnk_delete_records_fail(cnk_shard *shard, int code) {
    for (cnk_list *node; (node = cnk_list_pop_front(&shard->request->delete_records.cutting)) != NULL;)
        answer(shard, CNK_CONTAINER(node, cnk_delete_records_part, node), code);
}

/* A blocked leader may have committed nothing in its term. Its high watermark may then lag (R7), unless that is the log's end. */
static bool can_judge(const cnk_replica *r, int64_t offset) {
    if (!cnk_replica_may_trim(r)) return false;
    if (cnk_replica_role_of(r) == CNK_ROLE_LEADER) return true;

    const int64_t high_watermark = cnk_log_high_watermark(cnk_replica_log(r));
    if (offset == CNK_DELETE_TO_HIGH_WATERMARK) return high_watermark == cnk_log_end(cnk_replica_log(r));
    return offset <= high_watermark;
}

static void run_at_owner(chronik_post *post) {
    cnk_delete_records_part *part = CNK_CONTAINER(post, cnk_delete_records_part, post);
    cnk_shard *shard = part->route.owner;
    cnk_partition *p;
    int error = cnk_shard_route_partition(shard, part->route.stream, &p);
    if (error == 0 && (shard->fenced || cnk_replica_is_unwritable(p->replica))) error = CHRONIK_ESTORAGE;
    if (error == 0 && !can_judge(p->replica, part->offset)) error = CHRONIK_ENOTLEADER;
    if (error == 0 && cnk_shard_early_ack_hold(p, &part->barrier, post)) return;
    if (error == 0 && (cnk_shard_early_ack_overdue(p) || (shard->stopping && cnk_shard_early_ack_any(shard))))
        error = CHRONIK_ENOTLEADER; /* the high watermark may lack acknowledged batches */
    if (error == 0) error = cut(shard, p, part);
    if (error != 0) answer(shard, part, error);
}

/* The part waits in one of the lists, or it is said why not. On a single node only
 * retention brings the feature into force. In a cluster all replicas have to hear of it, so there it is always an entry. */
static int cut(cnk_shard *shard, cnk_partition *p, cnk_delete_records_part *part) {
    const cnk_log *log = cnk_replica_log(p->replica);
    if (part->offset == CNK_DELETE_TO_HIGH_WATERMARK) part->offset = cnk_log_high_watermark(log);
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(shard->image, &p->topic_id);
    if (topic && topic->settings.view && part->offset == cnk_log_high_watermark(log) && part->offset > 0)
        part->offset--; /* the last record has the checkpoint */
    if (part->offset <= cnk_log_high_watermark(log) && part->offset > cnk_request_link_held(p)) return CHRONIK_EPOLICY;
    if (shard->broker->nodes && !cnk_shard_feature_ready(shard, CNK_FEATURE_TRIM))
        return CHRONIK_ENOTLEADER; /* clients try again */
    int rc;
    if (shard->image->features[CNK_FEATURE_TRIM] > 0 && part->offset > cnk_log_start(log)) {
        rc = cnk_replica_propose_trim(p->replica, part->offset, &part->rows);
        if (rc == 0) cnk_list_push_back(&p->request->delete_records.waiting, &part->node);
    } else {
        rc = cnk_replica_trim(p->replica, part->offset, &part->rows);
        if (rc == 0) finish_cut(shard, p, part);
    }
    return cnk_shard_route_error(rc);
}

/* The start has moved, by the last of the port's rows. */
static void finish_cut(cnk_shard *shard, cnk_partition *p, cnk_delete_records_part *part) {
    part->low_watermark = cnk_log_start(cnk_replica_log(p->replica));
    cnk_fetch_moved(p); /* who waits below the start has to hear of it */
    if (part->rows <= cnk_wal_port_durable(cnk_shard_port(shard)))
        answer(shard, part, 0);
    else
        cnk_list_push_back(&shard->request->delete_records.cutting, &part->node);
}

void cnk_delete_records_committed(cnk_partition *p, uint64_t commit_index) {
    while (!cnk_list_empty(&p->request->delete_records.waiting)) {
        cnk_delete_records_part *part =
            CNK_CONTAINER(p->request->delete_records.waiting.next, cnk_delete_records_part, node);
        if (part->rows > commit_index) return; /* here it is the entry's index */
        cnk_list_remove(&part->node);
        const int rc = cnk_replica_trim_again(p->replica); /* else it moves with the next commit */
        part->rows = cnk_wal_port_appended(cnk_shard_port(p->shard));
        if (rc == 0)
            finish_cut(p->shard, p, part);
        else
            answer(p->shard, part, cnk_shard_route_error(rc));
    }
}

void cnk_delete_records_gone(cnk_partition *p, int code) {
    for (cnk_list *node; (node = cnk_list_pop_front(&p->request->delete_records.waiting)) != NULL;)
        answer(p->shard, CNK_CONTAINER(node, cnk_delete_records_part, node), code);
}

static void answer(cnk_shard *owner, cnk_delete_records_part *part, int error) {
    part->error = error;
    if (error != 0) part->low_watermark = -1;
    part->post.run = run_at_home;
    cnk_shard_post(owner, part->op->head.home, &part->post);
}

static void run_at_home(chronik_post *post) {
    cnk_delete_records_part *part = CNK_CONTAINER(post, cnk_delete_records_part, post);
    if (part->error != 0) cnk_request_forward_delete_records(part);
    cnk_op_part_home(&part->op->head);
}

static void finish(cnk_op *head) {
    cnk_delete_records *op = CNK_CONTAINER(head, cnk_delete_records, head);
    op->done(op);
}
