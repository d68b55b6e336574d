/* The one table of what is offered (K3): APIs, versions, handlers; and features. ApiVersions is made from it.
 *
 * Versions run from the oldest of Kafka 3.9, the last release that had them, to the newest stable one of 4.4. Produce
 * goes back to 0, for ever: librdkafka turns compression off where it is not offered (KAFKA-18659). */
#include <string.h>

#include "broker/kafka/faults.h"
#include "broker/kafka/internal.h"

#define HANDLER(name) cnk_kafka_handle_##name
enum { PLAIN, IN_PLACE, CHANGES }; /* which of a row's two flags is set */
#define API(NAME, name, min, max, kind, needs)                                                                         \
    {                                                                                                                  \
        CNK_KAFKA_API_##NAME, min, max, (kind) == IN_PLACE, (kind) == CHANGES, needs, HANDLER(denied),                 \
            &cnk_##name##_request_message, &cnk_##name##_response_message, HANDLER(name)                               \
    }

/* What whoever asks needs to be allowed. FREE: nothing. CLUSTER: without it the request is refused as a whole, before its handler sees it. The
 * others name resources: groups and transactional ids are looked at before their coordinator is asked, topics where they are looked up. Handlers
 * ask for whatever is needed besides. */
#define FREE                                                                                                           \
    { 0 }
#define CLUSTER(right)                                                                                                 \
    { CNK_RESOURCE_CLUSTER, CNK_RIGHT_##right, 0 }
#define TOPIC(right)                                                                                                   \
    { CNK_RESOURCE_TOPIC, CNK_RIGHT_##right, CNK_RIGHT_##right }
#define GROUP(right, of_topics)                                                                                        \
    { CNK_RESOURCE_GROUP, CNK_RIGHT_##right, CNK_RIGHT_##of_topics }
#define TXN_ID(right, of_topics)                                                                                       \
    { CNK_RESOURCE_TXN_ID, CNK_RIGHT_##right, CNK_RIGHT_##of_topics }

const cnk_kafka_api cnk_kafka_apis[] = {
    API(PRODUCE, produce, 0, 13, IN_PLACE, TOPIC(WRITE)),
    API(FETCH, fetch, 0, 18, PLAIN, TOPIC(READ)),
    API(LIST_OFFSETS, list_offsets, 0, 11, PLAIN, TOPIC(DESCRIBE)),
    API(METADATA, metadata, 0, 13, PLAIN, TOPIC(DESCRIBE)),
    API(OFFSET_COMMIT, offset_commit, 1, 10, PLAIN, GROUP(READ, READ)), /* 0 and OffsetFetch 0 were ZooKeeper's */
    API(OFFSET_FETCH, offset_fetch, 1, 10, PLAIN, GROUP(DESCRIBE, DESCRIBE)),
    API(FIND_COORDINATOR, find_coordinator, 0, 6, PLAIN, GROUP(DESCRIBE, NONE)),
    API(JOIN_GROUP, join_group, 0, 9, PLAIN, GROUP(READ, NONE)),
    API(HEARTBEAT, heartbeat, 0, 4, PLAIN, GROUP(READ, NONE)),
    API(LEAVE_GROUP, leave_group, 0, 5, PLAIN, GROUP(READ, NONE)),
    API(SYNC_GROUP, sync_group, 0, 5, PLAIN, GROUP(READ, NONE)),
    API(DESCRIBE_GROUPS, describe_groups, 0, 6, PLAIN, GROUP(DESCRIBE, NONE)),
    API(LIST_GROUPS, list_groups, 0, 5, PLAIN, GROUP(DESCRIBE, NONE)),
    API(API_VERSIONS, api_versions, 0, 5, PLAIN, FREE),
    API(CREATE_TOPICS, create_topics, 0, 7, CHANGES, TOPIC(CREATE)),
    API(DELETE_TOPICS, delete_topics, 0, 6, CHANGES, TOPIC(DELETE)),
    API(INIT_PRODUCER_ID, init_producer_id, 0, 5, PLAIN, TXN_ID(WRITE, NONE)), /* 6 is unstable in Kafka 4.4 */
    API(ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, 0, 5, PLAIN, TXN_ID(WRITE, WRITE)),
    API(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, 0, 4, PLAIN, TXN_ID(WRITE, NONE)),
    API(END_TXN, end_txn, 0, 5, PLAIN, TXN_ID(WRITE, NONE)),
    API(TXN_OFFSET_COMMIT, txn_offset_commit, 0, 6, PLAIN, GROUP(READ, READ)),
    API(DESCRIBE_TRANSACTIONS, describe_transactions, 0, 0, PLAIN, TXN_ID(DESCRIBE, DESCRIBE)),
    API(LIST_TRANSACTIONS, list_transactions, 0, 2, PLAIN, TXN_ID(DESCRIBE, NONE)),
    API(DESCRIBE_CONFIGS, describe_configs, 0, 4, PLAIN, TOPIC(DESCRIBE_CONFIGS)),
    API(DELETE_GROUPS, delete_groups, 0, 3, PLAIN, GROUP(DELETE, NONE)),
    API(OFFSET_DELETE, offset_delete, 0, 0, PLAIN, GROUP(DELETE, READ)),
    API(SHARE_FETCH, share_fetch, 1, 2, PLAIN, GROUP(READ, READ)),
    API(SHARE_ACKNOWLEDGE, share_acknowledge, 1, 2, PLAIN, GROUP(READ, READ)),
    API(DESCRIBE_CLUSTER, describe_cluster, 0, 2, PLAIN, FREE),
    API(CONSUMER_GROUP_HEARTBEAT, consumer_group_heartbeat, 0, 1, PLAIN, GROUP(READ, DESCRIBE)),
    API(CONSUMER_GROUP_DESCRIBE, consumer_group_describe, 0, 1, PLAIN, GROUP(DESCRIBE, DESCRIBE)),
    API(DELETE_RECORDS, delete_records, 0, 2, PLAIN, TOPIC(DELETE)),
    API(OFFSET_FOR_LEADER_EPOCH, offset_for_leader_epoch, 0, 4, PLAIN, TOPIC(DESCRIBE)),
    API(ALTER_CONFIGS, alter_configs, 0, 2, CHANGES, TOPIC(ALTER_CONFIGS)),
    API(DESCRIBE_LOG_DIRS, describe_log_dirs, 0, 5, PLAIN, CLUSTER(DESCRIBE)),
    API(CREATE_PARTITIONS, create_partitions, 0, 3, CHANGES, TOPIC(ALTER)),
    API(ELECT_LEADERS, elect_leaders, 0, 2, CHANGES, CLUSTER(ALTER)),
    API(INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, 0, 1, CHANGES, TOPIC(ALTER_CONFIGS)),
    API(LIST_PARTITION_REASSIGNMENTS, list_partition_reassignments, 0, 0, PLAIN, CLUSTER(DESCRIBE)),
    API(DESCRIBE_QUORUM, describe_quorum, 0, 2, PLAIN, CLUSTER(DESCRIBE)),
    API(UPDATE_FEATURES, update_features, 0, 2, CHANGES, CLUSTER(ALTER)),
    API(DESCRIBE_PRODUCERS, describe_producers, 0, 0, PLAIN, TOPIC(READ)),
    API(LIST_CONFIG_RESOURCES, list_config_resources, 0, 1, PLAIN, CLUSTER(DESCRIBE_CONFIGS)),
    API(DESCRIBE_TOPIC_PARTITIONS, describe_topic_partitions, 0, 0, PLAIN, TOPIC(DESCRIBE)),
    API(ALTER_PARTITION_REASSIGNMENTS, alter_partition_reassignments, 0, 1, CHANGES, CLUSTER(ALTER)),
    API(SASL_HANDSHAKE, sasl_handshake, 0, 1, PLAIN, FREE),
    API(SASL_AUTHENTICATE, sasl_authenticate, 0, 2, IN_PLACE, FREE),
    API(WRITE_TXN_MARKERS, write_txn_markers, 1, 2, PLAIN, CLUSTER(ALTER)),
    API(DESCRIBE_ACLS, describe_acls, 0, 3, PLAIN, CLUSTER(DESCRIBE)),
    API(CREATE_ACLS, create_acls, 0, 3, CHANGES, CLUSTER(ALTER)),
    API(DELETE_ACLS, delete_acls, 0, 3, CHANGES, CLUSTER(ALTER)),
    API(SHARE_GROUP_HEARTBEAT, share_group_heartbeat, 1, 1, PLAIN, GROUP(READ, DESCRIBE)),
    API(SHARE_GROUP_DESCRIBE, share_group_describe, 1, 1, PLAIN, GROUP(DESCRIBE, DESCRIBE)),
    API(DESCRIBE_SHARE_GROUP_OFFSETS, describe_share_group_offsets, 0, 1, PLAIN, GROUP(DESCRIBE, DESCRIBE)),
    API(ALTER_SHARE_GROUP_OFFSETS, alter_share_group_offsets, 0, 0, PLAIN, GROUP(READ, READ)),
    API(DELETE_SHARE_GROUP_OFFSETS, delete_share_group_offsets, 0, 0, PLAIN, GROUP(DELETE, READ)),
    API(STREAMS_GROUP_HEARTBEAT, streams_group_heartbeat, 0, 1, PLAIN, GROUP(READ, DESCRIBE)),
    API(STREAMS_GROUP_DESCRIBE, streams_group_describe, 0, 1, PLAIN, GROUP(DESCRIBE, DESCRIBE)),
    API(STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, streams_group_topology_description_update, 0, 0, PLAIN,
        GROUP(READ, NONE)),
    API(DESCRIBE_USER_SCRAM_CREDENTIALS, describe_user_scram_credentials, 0, 0, PLAIN, CLUSTER(DESCRIBE)),
    API(DESCRIBE_CLIENT_QUOTAS, describe_client_quotas, 0, 1, PLAIN, CLUSTER(DESCRIBE_CONFIGS)),
    API(ALTER_CLIENT_QUOTAS, alter_client_quotas, 0, 1, CHANGES, CLUSTER(ALTER_CONFIGS)),
    /* Users need no right for their own tokens; the handlers ask for those of others. */
    API(CREATE_DELEGATION_TOKEN, create_delegation_token, 0, 3, CHANGES, FREE),
    API(RENEW_DELEGATION_TOKEN, renew_delegation_token, 0, 2, PLAIN, FREE),
    API(EXPIRE_DELEGATION_TOKEN, expire_delegation_token, 0, 2, PLAIN, FREE),
    API(DESCRIBE_DELEGATION_TOKEN, describe_delegation_token, 0, 3, CHANGES, FREE), /* tokens work on every node */
    API(GET_TELEMETRY_SUBSCRIPTIONS, get_telemetry_subscriptions, 0, 0, PLAIN, FREE),
    API(PUSH_TELEMETRY, push_telemetry, 0, 0, PLAIN, FREE),
    API(ALTER_REPLICA_LOG_DIRS, alter_replica_log_dirs, 0, 2, PLAIN, CLUSTER(ALTER)),
    API(UNREGISTER_BROKER, unregister_broker, 0, 0, PLAIN, CLUSTER(ALTER)),
    API(UNREGISTER_CONTROLLER, unregister_controller, 0, 0, PLAIN, CLUSTER(ALTER)),
    API(ADD_RAFT_VOTER, add_raft_voter, 0, 1, PLAIN, CLUSTER(ALTER)),
    API(REMOVE_RAFT_VOTER, remove_raft_voter, 0, 0, PLAIN, CLUSTER(ALTER)),
    API(ALTER_USER_SCRAM_CREDENTIALS, alter_user_scram_credentials, 0, 0, CHANGES, CLUSTER(ALTER)),
};
const size_t cnk_kafka_api_count = sizeof cnk_kafka_apis / sizeof *cnk_kafka_apis;
_Static_assert(sizeof cnk_kafka_apis / sizeof *cnk_kafka_apis <= CNK_KAFKA_APIS_MAX, "each has a row in the counts");

const cnk_kafka_api *cnk_kafka_api_find(int16_t key) {
    for (size_t i = 0; i < cnk_kafka_api_count; i++)
        if (cnk_kafka_apis[i].key == key) return &cnk_kafka_apis[i];
    return NULL;
}

const cnk_kafka_message *cnk_kafka_api_by_name(cnk_text name) {
    for (size_t i = 0; i < cnk_kafka_api_count; i++)
        if (cnk_text_equal(cnk_kafka_name_of_api(cnk_kafka_apis[i].request), name)) return cnk_kafka_apis[i].request;
    return NULL;
}

const char *cnk_kafka_api_name(size_t row, size_t *ret_len) {
    if (row >= cnk_kafka_api_count) return NULL;
    const char *name = cnk_kafka_apis[row].request->root->name;
    *ret_len = strlen(name) - strlen("Request");
    return name;
}

enum { METADATA_4_4 = 33 }; /* 4.4-IV2, the level of a new cluster of Kafka 4.4. Tools read the version from it */

const cnk_kafka_feature cnk_kafka_features[] = {
    {"metadata.version", METADATA_4_4, METADATA_4_4, CNK_FEATURE_COUNT, true},
    {"transaction.version", 0, 2, CNK_FEATURE_TRANSACTION_VERSION, true},
    {"group.version", 0, 1, CNK_FEATURE_GROUP_VERSION, true},
    {"share.version", 0, 2, CNK_FEATURE_SHARE_VERSION, true},
    {"streams.version", 0, 1, CNK_FEATURE_STREAMS_VERSION, true},
};
const size_t cnk_kafka_feature_count = sizeof cnk_kafka_features / sizeof *cnk_kafka_features;

bool cnk_kafka_feature_shown(const cnk_kafka_feature *f, int version) {
    return f->served && version >= 3 && (version >= 4 || f->min > 0);
}
