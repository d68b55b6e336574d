/* Calls for consumer groups. A topic never gets the offsets of a deleted topic with the same name.
 *
 * Reading offsets: the caller's shard looks up in its image which topic has the name now. Only offsets of that topic
 * are returned. Offsets of an earlier topic may still be stored, after a crash or if the log had no room for their
 * deletion.
 *
 * In a cluster, a client may have heard of a restore before this node. It would get no offset, or another topic's, and skip
 * records. So where a deleted topic has one of the names, the call waits until this node's metadata is current.
 *
 * Committing offsets: the caller's shard may not know yet that a topic is deleted. The coordinator's shard refuses such
 * a commit, so it cannot replace offsets of the new topic. The client asks again.
 *
 * Owner of an operation: the caller's shard. */
#include "broker/request/coordinators.h"
#include "broker/request/forward_groups.h"
#include "broker/request/groups.h"
#include "broker/request/txn_verify.h"
#include "broker/shard/features.h"
#include "broker/shard/holder.h"
#include "broker/shard/read_index.h"
#include "broker/shard/standing.h"
#include "broker/testing/hooks.h"
#include "replication/meta/deleted.h"

enum { CURRENT_LOOK_MS = 1, CURRENT_LOOKS_MAX = 1000 };

typedef struct current_wait { /* on the coordinator's shard, which it holds */
    cnk_shard *shard;
    cnk_list claimants; /* the call's, unless it is cancelled */
    cnk_deadline timer;
    uint64_t since;
    int looks;
} current_wait;

static bool outdated(const cnk_shard *owner, const cnk_coordinator_trip *trip);
static void over(cnk_coordinator_trip *trip);
static void claim(cnk_partition *p, cnk_coordinator_trip *trip);
static bool may_be_restored(const cnk_shard *shard, const cnk_group_request *call);
static void await_current(cnk_partition *p, cnk_coordinator_trip *trip);
static void ids_fill(const cnk_shard *shard, cnk_group_request *call);
static void offsets_sift(const cnk_shard *shard, cnk_group_request *call);

static bool is_forbidden(const cnk_group_call *op) {
    const cnk_coord_call *head = &op->call.head;
    if (head->kind == CNK_GROUP_OFFSET_FETCH || head->kind == CNK_GROUP_DESCRIBE || head->kind == CNK_GROUP_LIST ||
        head->kind == CNK_GROUP_MEMBER_DESCRIBE || head->kind == CNK_GROUP_SHARE_TOPICS)
        return false;
    return !op->by_owner && cnk_coord_group_is_reserved(head->key);
}

static const struct {
    cnk_feature records, version;
} features[CNK_GROUP_TYPES] = {
    [CNK_GROUP_CONSUMER] = {CNK_FEATURE_CONSUMER_GROUPS, CNK_FEATURE_GROUP_VERSION},
    [CNK_GROUP_SHARE] = {CNK_FEATURE_SHARE_GROUPS, CNK_FEATURE_SHARE_VERSION},
    [CNK_GROUP_STREAMS] = {CNK_FEATURE_STREAMS_GROUPS, CNK_FEATURE_STREAMS_VERSION},
};

bool cnk_broker_group_refuse_type(const cnk_shard *shard, cnk_group_request *call) {
    if (call->head.kind >= CNK_GROUP_SHARE_TOPICS && call->head.kind <= CNK_GROUP_SHARE_FORGET)
        call->type = CNK_GROUP_SHARE;
    if (call->head.kind < CNK_GROUP_MEMBER_HEARTBEAT || call->type == CNK_GROUP_CLASSIC) return false;
    if (cnk_meta_kafka_level(shard->image, features[call->type].version, 1) > 0) return false;

    call->head.error = CHRONIK_EUNSUPPORTEDVERSION;
    call->ret_message = cnk_text_of("This type of group is switched off. Raise its feature with kafka-features.sh.");
    return true;
}

/* No record of a group is written before the feature of its type is in force. */
static int check_feature(cnk_shard *shard, const cnk_context *context, const cnk_group_request *call) {
    const cnk_feature records = features[call->type].records;
    if (call->type == CNK_GROUP_CLASSIC) return 0;
    if (call->head.kind != CNK_GROUP_MEMBER_HEARTBEAT && call->head.kind != CNK_GROUP_SHARE_RESET) return 0;
    if (cnk_request_forwards(shard, context)) return 0; /* the coordinator's node asks, once the rights hold */
    return cnk_shard_feature_ready(shard, records) ? 0 : CHRONIK_ECOORDINATORLOADING;
}

static void asker_fill(const cnk_asker *asker, cnk_group_heartbeat *h) {
    if (asker == NULL || cnk_shard_standing(asker).super) return;
    h->principal = asker->principal;
    h->host = asker->host;
    h->open = cnk_shard_standing(asker).open;
}

/* Administrators' offsets have owners too, since a restricted user may take over an offset without one. */
static void user_fill(const cnk_shard *shard, const cnk_context *context, cnk_group_request *call) {
    const cnk_authorizer *own = shard->broker->options.authorizer;
    call->tenant = context ? context->tenant : 0;
    call->user = call->tenant != 0 && own && own->restricts && !cnk_shard_checks_acls(shard) ? call->tenant : 0;
    call->is_restricted = context && call->user != 0 && cnk_shard_restricts(shard, context->principal);
}

static uint64_t client_hash_of(const cnk_group_call *op) {
    const cnk_context *c = op->context;
    if (op->call.head.kind != CNK_GROUP_OFFSET_FETCH && op->call.head.kind != CNK_GROUP_OFFSET_COMMIT) return 0;
    if (c == NULL || op->by_owner || c->client_id.len == 0) return 0;

    const uint64_t address = c->peer ? cnk_hash_bytes(c->peer->host, strlen(c->peer->host)) : 0;
    return cnk_hash_bytes(c->client_id.p, c->client_id.len) + address;
}

int cnk_broker_group(cnk_shard *shard, cnk_group_call *op) {
    cnk_coord_call *head = &op->call.head;
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (shard->broker->test) shard->broker->test->group_called(shard->broker->test->kit, op->context, &op->call);
    /* A heartbeat is answered as by Kafka: no session ends while the coordinator loads. */
    head->while_loading = head->kind == CNK_GROUP_HEARTBEAT ? 0 : CHRONIK_ECOORDINATORLOADING;
    head->current =
        shard->broker->nodes && (head->kind == CNK_GROUP_OFFSET_FETCH || head->kind == CNK_GROUP_OFFSET_COMMIT ||
                                 head->kind >= CNK_GROUP_MEMBER_HEARTBEAT);
    op->image_version = shard->image->version;
    op->node = -1;
    op->call.stamp = 0;
    op->call.client_hash = client_hash_of(op);
    head->holder = cnk_holder_of(op->context);
    user_fill(shard, op->context, &op->call);
    op->forward = NULL;
    op->trip.call = head;
    op->trip.outdated = outdated;
    op->trip.over = over;
    op->trip.first = op->claim.transactional_id.p ? claim : NULL;
    op->trip.claimant = &op->claimant;
    cnk_list_init(&op->claimant.node);
    if (cnk_broker_group_refuse_type(shard, &op->call)) return CNK_DONE;
    if (!cnk_request_coordinator_find(shard, CNK_COORD_GROUPS_TOPIC, op->partition, &op->trip)) return CNK_DONE;
    const int refusal = is_forbidden(op) ? CHRONIK_EGROUPAUTH : check_feature(shard, op->context, &op->call);
    if (refusal != 0) {
        head->error = refusal;
        return CNK_DONE;
    }
    if (cnk_request_forwards(shard, op->context)) return cnk_request_forward_group(shard, op);
    if (head->kind == CNK_GROUP_OFFSET_FETCH && !op->call.all_topics) {
        if (may_be_restored(shard, &op->call))
            op->trip.first = await_current;
        else
            ids_fill(shard, &op->call);
    }
    if (head->kind == CNK_GROUP_MEMBER_HEARTBEAT && op->context) asker_fill(op->context->asker, &op->call.heartbeat);
    cnk_request_coordinator_ask(&op->trip);
    return CNK_PENDING;
}

static void claimed(cnk_claimant *claimant, int code) {
    cnk_coordinator_trip *trip = &CNK_CONTAINER(claimant, cnk_group_call, claimant)->trip;
    if (code == CNK_CLAIM_ANEW)
        claim(cnk_shard_partition(cnk_shard_owner(trip->home->broker, trip->stream), trip->stream), trip);
    else
        cnk_request_coordinator_go_on(trip, code);
}

static void claim(cnk_partition *p, cnk_coordinator_trip *trip) {
    cnk_group_call *op = CNK_CONTAINER(trip, cnk_group_call, trip);
    op->claimant.run = claimed;
    if (cnk_request_verify_join(p, op->claim.producer_id, op->claim.producer_epoch, &op->claimant)) return;
    const int rc = cnk_request_verify_begin(p, &op->claim, &op->claimant);
    if (rc != 0) claimed(&op->claimant, rc);
}

static bool may_be_restored(const cnk_shard *shard, const cnk_group_request *call) {
    for (size_t i = 0; shard->nodes && shard->image->deleted_count > 0 && i < call->topic_count; i++)
        if (cnk_meta_deleted_next(shard->image, call->topics[i].name, &(size_t){0})) return true;
    return false;
}

static void look_if_current(cnk_deadline *timer) {
    current_wait *w = CNK_CONTAINER(timer, current_wait, timer);
    cnk_shard *shard = w->shard;
    const bool wanted = !cnk_list_empty(&w->claimants) && !shard->stopping;
    const bool current = wanted && cnk_shard_metadata_current(shard, &w->since);
    if (wanted && !current && ++w->looks < CURRENT_LOOKS_MAX &&
        cnk_shard_deadline_set(shard, timer, cnk_shard_now_ns(shard) + CURRENT_LOOK_MS * UINT64_C(1000000)) == 0)
        return;
    if (!cnk_list_empty(&w->claimants)) {
        cnk_group_call *op = CNK_CONTAINER(cnk_list_pop_front(&w->claimants), cnk_group_call, claimant.node);
        if (current) ids_fill(shard, &op->call);
        cnk_request_coordinator_go_on(&op->trip, current ? 0 : CHRONIK_ECOORDINATORLOADING);
    }
    cnk_free(w);
    cnk_shard_release(shard);
}

static void await_current(cnk_partition *p, cnk_coordinator_trip *trip) {
    current_wait *w = cnk_malloc(sizeof *w);
    if (w == NULL) {
        cnk_request_coordinator_go_on(trip, CHRONIK_ECOORDINATORLOADING);
        return;
    }
    *w = (current_wait){.shard = p->shard, .timer.fire = look_if_current};
    cnk_list_init(&w->claimants);
    cnk_list_push_back(&w->claimants, &trip->claimant->node);
    cnk_shard_hold(w->shard);
    look_if_current(&w->timer);
}

void cnk_broker_group_cancel(cnk_group_call *op) {
    if (op->forward)
        cnk_request_forward_cancel(op->forward);
    else
        cnk_request_coordinator_cancel(&op->trip);
}

void cnk_broker_group_end(cnk_group_call *op) { cnk_arena_free(&op->call.head.arena); }

int32_t cnk_broker_group_partitions(cnk_shard *shard) {
    const cnk_meta_topic *topic =
        cnk_meta_topic_by_name(shard->image, CNK_COORD_GROUPS_TOPIC, sizeof CNK_COORD_GROUPS_TOPIC - 1);
    return topic ? topic->partition_count : 0;
}

static void over(cnk_coordinator_trip *trip) {
    cnk_group_call *op = CNK_CONTAINER(trip, cnk_group_call, trip);
    if (op->call.head.kind == CNK_GROUP_OFFSET_FETCH && op->call.all_topics && op->call.head.error == 0)
        offsets_sift(trip->home, &op->call);
    op->done(op);
}

static void ids_fill(const cnk_shard *shard, cnk_group_request *call) {
    for (size_t i = 0; i < call->topic_count; i++) {
        cnk_coord_topic *t = &call->topics[i];
        if (!cnk_uuid_is_zero(&t->id)) continue;
        const cnk_meta_topic *now = cnk_meta_topic_by_name(shard->image, t->name.p, t->name.len);
        if (now) t->id = now->id;
    }
}

/* Of all that a group has: topics that are there get their ids, and keep what is theirs. */
static void offsets_sift(const cnk_shard *shard, cnk_group_request *call) {
    size_t topics = 0;
    ids_fill(shard, call);
    for (size_t i = 0; i < call->topic_count; i++) {
        cnk_coord_topic *t = &call->topics[i];
        size_t offsets = 0;
        for (size_t n = 0; n < t->offset_count; n++)
            if (!cnk_coord_other_topic(&t->id, &t->offsets[n].topic_id)) t->offsets[offsets++] = t->offsets[n];
        t->offset_count = offsets;
        if (offsets > 0) call->topics[topics++] = *t;
    }
    call->topic_count = topics;
}

static bool outdated(const cnk_shard *owner, const cnk_coordinator_trip *trip) {
    return cnk_request_group_outdated(owner, CNK_CONTAINER(trip, cnk_group_call, trip));
}

bool cnk_request_group_outdated(const cnk_shard *shard, const cnk_group_call *op) {
    if (op->call.head.kind != CNK_GROUP_OFFSET_COMMIT || op->image_version >= shard->image->version) return false;
    for (size_t i = 0; i < op->call.topic_count; i++) {
        const cnk_uuid *id = &op->call.topics[i].id;
        if (!cnk_uuid_is_zero(id) && !cnk_meta_topic_by_id(shard->image, id)) return true;
    }
    return false;
}
