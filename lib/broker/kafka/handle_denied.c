/* The answers to requests that are denied as a whole: who asks has no right to the cluster. Each has the shape that Kafka gives it. */
#include <string.h>

#include "broker/kafka/internal.h"

static cnk_kafka_string refusal(const cnk_kafka_request *r) {
    return cnk_kafka_string_of(cnk_shard_why_refused(&r->context, "Cluster authorization failed."));
}

static const cnk_kafka_field *field_of(const cnk_kafka_struct *s, const char *name, int version) {
    for (int i = 0; i < s->field_count; i++) {
        const cnk_kafka_field *f = &s->fields[i];
        if (strcmp(f->name, name) == 0 && version >= f->version_min && version <= f->version_max) return f;
    }
    return NULL;
}

/* Code and text, as far as the structure has them. */
static void say_why(const cnk_kafka_request *r, const cnk_kafka_struct *s, void *value) {
    const cnk_kafka_field *code = field_of(s, "ErrorCode", r->version), *text = field_of(s, "ErrorMessage", r->version);
    if (code) *(int16_t *)(void *)((char *)value + code->offset) = CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (text) *(cnk_kafka_string *)(void *)((char *)value + text->offset) = refusal(r);
}

/* Answers without a code of their own: each of what was asked for gets one. */
static int refuse_each(cnk_kafka_request *r, const char *list, int32_t count, void *out) {
    const cnk_kafka_struct *root = r->api->response->root;
    const cnk_kafka_field *f = field_of(root, list, r->version);
    CNK_ASSERT(f && f->array && f->sub);
    char *items = cnk_kafka_request_alloc(r, (size_t)count, f->sub->size);
    if (!items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < count; i++) {
        cnk_kafka_defaults(f->sub, items + (size_t)i * f->sub->size);
        say_why(r, f->sub, items + (size_t)i * f->sub->size);
    }
    memcpy((char *)out + f->offset, &items, sizeof items);
    memcpy((char *)out + f->offset + sizeof items, &count, sizeof count);
    return 0;
}

static int refuse_users(cnk_kafka_request *r, const cnk_alter_user_scram_credentials_request *in,
                        cnk_alter_user_scram_credentials_response *out) {
    const int code = refuse_each(r, "Results", in->deletions.count + in->upsertions.count, out);
    for (int32_t i = 0; i < out->results.count && code == 0; i++)
        out->results.items[i].user =
            i < in->deletions.count ? in->deletions.items[i].name : in->upsertions.items[i - in->deletions.count].name;
    return code;
}

static int refuse_quotas(cnk_kafka_request *r, const cnk_alter_client_quotas_request *in,
                         cnk_alter_client_quotas_response *out) {
    out->entries.items = cnk_kafka_request_alloc(r, (size_t)in->entries.count, sizeof *out->entries.items);
    if (!out->entries.items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < in->entries.count; i++) {
        cnk_alter_client_quotas_response_entry_data *to = &out->entries.items[out->entries.count++];
        const size_t count = (size_t)in->entries.items[i].entity.count;
        to->error_code = CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        to->error_message = refusal(r);
        to->entity.items = cnk_kafka_request_alloc(r, count, sizeof *to->entity.items);
        if (!to->entity.items) return CHRONIK_ENOMEM;
        for (size_t k = 0; k < count; k++) {
            to->entity.items[k].entity_type = in->entries.items[i].entity.items[k].entity_type;
            to->entity.items[k].entity_name = in->entries.items[i].entity.items[k].entity_name;
            to->entity.count++;
        }
    }
    return 0;
}

static int refuse_markers(cnk_kafka_request *r, const cnk_write_txn_markers_request *in,
                          cnk_write_txn_markers_response *out) {
    out->markers.items = cnk_kafka_request_alloc(r, (size_t)in->markers.count, sizeof *out->markers.items);
    if (!out->markers.items) return CHRONIK_ENOMEM;
    for (int32_t m = 0; m < in->markers.count; m++) {
        const cnk_write_txn_markers_request_writable_txn_marker *from = &in->markers.items[m];
        cnk_write_txn_markers_response_writable_txn_marker_result *to = &out->markers.items[out->markers.count++];
        to->producer_id = from->producer_id;
        to->topics.items = cnk_kafka_request_alloc(r, (size_t)from->topics.count, sizeof *to->topics.items);
        if (!to->topics.items) return CHRONIK_ENOMEM;
        for (int32_t t = 0; t < from->topics.count; t++) {
            const cnk_write_txn_markers_request_writable_txn_marker_topic *topic = &from->topics.items[t];
            cnk_write_txn_markers_response_writable_txn_marker_topic_result *told =
                &to->topics.items[to->topics.count++];
            const size_t count = (size_t)topic->partition_indexes.count;
            told->name = topic->name;
            told->partitions.items = cnk_kafka_request_alloc(r, count, sizeof *told->partitions.items);
            if (!told->partitions.items) return CHRONIK_ENOMEM;
            for (size_t i = 0; i < count; i++)
                told->partitions.items[told->partitions.count++] =
                    (cnk_write_txn_markers_response_writable_txn_marker_partition_result){
                        topic->partition_indexes.items[i], CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED};
        }
    }
    return 0;
}

static int refuse_elections(cnk_kafka_request *r, const cnk_elect_leaders_request *in,
                            cnk_elect_leaders_response *out) {
    const int32_t count = in->topic_partitions.count > 0 ? in->topic_partitions.count : 0;
    out->replica_election_results.items =
        cnk_kafka_request_alloc(r, (size_t)count, sizeof *out->replica_election_results.items);
    if (!out->replica_election_results.items) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < count; t++) {
        const cnk_elect_leaders_request_topic_partitions *from = &in->topic_partitions.items[t];
        cnk_elect_leaders_response_replica_election_result *to =
            &out->replica_election_results.items[out->replica_election_results.count++];
        to->topic = from->topic;
        to->partition_result.items =
            cnk_kafka_request_alloc(r, (size_t)from->partitions.count, sizeof *to->partition_result.items);
        if (!to->partition_result.items) return CHRONIK_ENOMEM;
        for (int32_t i = 0; i < from->partitions.count; i++)
            to->partition_result.items[to->partition_result.count++] = (cnk_elect_leaders_response_partition_result){
                from->partitions.items[i], CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED, refusal(r)};
    }
    return 0;
}

static int refuse_moves(cnk_kafka_request *r, const cnk_alter_partition_reassignments_request *in,
                        cnk_alter_partition_reassignments_response *out) {
    out->responses.items = cnk_kafka_request_alloc(r, (size_t)in->topics.count, sizeof *out->responses.items);
    if (!out->responses.items) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < in->topics.count; t++) {
        const cnk_alter_partition_reassignments_request_reassignable_topic *from = &in->topics.items[t];
        cnk_alter_partition_reassignments_response_reassignable_topic_response *to =
            &out->responses.items[out->responses.count++];
        to->name = from->name;
        to->partitions.items = cnk_kafka_request_alloc(r, (size_t)from->partitions.count, sizeof *to->partitions.items);
        if (!to->partitions.items) return CHRONIK_ENOMEM;
        for (int32_t i = 0; i < from->partitions.count; i++)
            to->partitions.items[to->partitions.count++] =
                (cnk_alter_partition_reassignments_response_reassignable_partition_response){
                    from->partitions.items[i].partition_index, CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED, refusal(r)};
    }
    return 0;
}

int cnk_kafka_handle_denied(cnk_kafka_request *r) {
    union {
        cnk_elect_leaders_request elect;
        cnk_alter_partition_reassignments_request moves;
        cnk_create_acls_request create;
        cnk_delete_acls_request delete_;
        cnk_alter_user_scram_credentials_request users;
        cnk_write_txn_markers_request markers;
        cnk_alter_client_quotas_request quotas;
    } in;
    void *out = cnk_kafka_request_alloc(r, 1, r->api->response->root->size);
    if (!out) return CHRONIK_ENOMEM;
    cnk_kafka_defaults(r->api->response->root, out);
    int code = 0;
    say_why(r, r->api->response->root, out);
    switch (r->api->key) {
    case CNK_KAFKA_API_ALTER_REPLICA_LOG_DIRS: return r->api->handle(r);
    case CNK_KAFKA_API_DESCRIBE_CLIENT_QUOTAS: ((cnk_describe_client_quotas_response *)out)->entries.count = -1; break;
    case CNK_KAFKA_API_ELECT_LEADERS:
        code = cnk_kafka_request_decode(r, &in.elect);
        if (code == 0) code = refuse_elections(r, &in.elect, out);
        break;
    case CNK_KAFKA_API_ALTER_PARTITION_REASSIGNMENTS:
        code = cnk_kafka_request_decode(r, &in.moves);
        if (code == 0) code = refuse_moves(r, &in.moves, out);
        break;
    case CNK_KAFKA_API_CREATE_ACLS:
        code = cnk_kafka_request_decode(r, &in.create);
        if (code == 0) code = refuse_each(r, "Results", in.create.creations.count, out);
        break;
    case CNK_KAFKA_API_DELETE_ACLS:
        code = cnk_kafka_request_decode(r, &in.delete_);
        if (code == 0) code = refuse_each(r, "FilterResults", in.delete_.filters.count, out);
        break;
    case CNK_KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS:
        code = cnk_kafka_request_decode(r, &in.users);
        if (code == 0) code = refuse_users(r, &in.users, out);
        break;
    case CNK_KAFKA_API_ALTER_CLIENT_QUOTAS:
        code = cnk_kafka_request_decode(r, &in.quotas);
        if (code == 0) code = refuse_quotas(r, &in.quotas, out);
        break;
    case CNK_KAFKA_API_WRITE_TXN_MARKERS:
        code = cnk_kafka_request_decode(r, &in.markers);
        if (code == 0) code = refuse_markers(r, &in.markers, out);
        break;
    default: break; /* an early version, which has nothing but an empty answer */
    }
    if (code == 0) code = cnk_kafka_answer(r, out);
    return code ? code : CNK_DONE;
}
