/* A request of an API, or a version, that is not offered, that has too many elements, or that wants a login first, and a login that has
 * failed: the connection is closed, and this says what for. */
#include <stdio.h>

#include "broker/kafka/login.h"

/* All of Kafka's APIs by their keys, from 3.9 to 4.4. */
/* clang-format off */
static const char *const names[] = {
    "Produce", "Fetch", "ListOffsets", "Metadata", "LeaderAndIsr", "StopReplica", "UpdateMetadata",
    "ControlledShutdown", "OffsetCommit", "OffsetFetch", "FindCoordinator", "JoinGroup", "Heartbeat", "LeaveGroup",
    "SyncGroup", "DescribeGroups", "ListGroups", "SaslHandshake", "ApiVersions", "CreateTopics", "DeleteTopics",
    "DeleteRecords", "InitProducerId", "OffsetForLeaderEpoch", "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn",
    "WriteTxnMarkers", "TxnOffsetCommit", "DescribeAcls", "CreateAcls", "DeleteAcls", "DescribeConfigs",
    "AlterConfigs", "AlterReplicaLogDirs", "DescribeLogDirs", "SaslAuthenticate", "CreatePartitions",
    "CreateDelegationToken", "RenewDelegationToken", "ExpireDelegationToken", "DescribeDelegationToken",
    "DeleteGroups", "ElectLeaders", "IncrementalAlterConfigs", "AlterPartitionReassignments",
    "ListPartitionReassignments", "OffsetDelete", "DescribeClientQuotas", "AlterClientQuotas",
    "DescribeUserScramCredentials", "AlterUserScramCredentials", "Vote", "BeginQuorumEpoch", "EndQuorumEpoch",
    "DescribeQuorum", "AlterPartition", "UpdateFeatures", "Envelope", "FetchSnapshot", "DescribeCluster",
    "DescribeProducers", "BrokerRegistration", "BrokerHeartbeat", "UnregisterBroker", "DescribeTransactions",
    "ListTransactions", "AllocateProducerIds", "ConsumerGroupHeartbeat", "ConsumerGroupDescribe",
    "ControllerRegistration", "GetTelemetrySubscriptions", "PushTelemetry", "AssignReplicasToDirs",
    "ListConfigResources", "DescribeTopicPartitions", "ShareGroupHeartbeat", "ShareGroupDescribe", "ShareFetch",
    "ShareAcknowledge", "AddRaftVoter", "RemoveRaftVoter", "UpdateRaftVoter", "InitializeShareGroupState",
    "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState", "ReadShareGroupStateSummary",
    "StreamsGroupHeartbeat", "StreamsGroupDescribe", "DescribeShareGroupOffsets", "AlterShareGroupOffsets",
    "DeleteShareGroupOffsets", "StreamsGroupTopologyDescriptionUpdate", "UnregisterController",
};
/* clang-format on */

/* Names come from strangers: what is no plain character is shown as a dot. */
static void tell_login(const cnk_kafka_conn *c, const char *port, char *text, size_t size) {
    char name[33];
    const cnk_sasl *s = &c->login->sasl;
    const size_t len = s->user_len < sizeof name ? s->user_len : sizeof name - 1;
    for (size_t i = 0; i < len; i++) name[i] = (char)(s->user[i] >= ' ' && s->user[i] <= '~' ? s->user[i] : '.');
    name[len] = '\0';
    snprintf(text, size, "%s%s could not log in as '%s' with %s%s%s", c->peer.host, port, name,
             cnk_mechanism_name(s->mechanism), c->login->refused ? ": " : "",
             c->login->refused ? c->login->refused : "");
}

bool cnk_kafka_conn_refused(const cnk_kafka_conn *conn, char *text, size_t size) {
    const cnk_kafka_api *api = cnk_kafka_api_find(conn->refused_key);
    const int key = conn->refused_key, version = conn->refused_version;
    const bool failed = conn->login && conn->login->sasl.state == CNK_SASL_FAILED;
    if (!conn->refused && !failed && !conn->refused_mechanism) return false;
    const bool known = key >= 0 && (size_t)key < sizeof names / sizeof *names;
    char port[16] = ""; /* a guest may have none */
    if (conn->peer.port) snprintf(port, sizeof port, " port %u", (unsigned)conn->peer.port);
    if (failed) {
        tell_login(conn, port, text, size);
        return true;
    }
    int len = snprintf(text, size, "%s%s asked for ", conn->peer.host, port);
    if (len < 0 || (size_t)len >= size) return true;
    text += len;
    size -= (size_t)len;
    if (conn->refused_mechanism)
        snprintf(text, size, "a login with %s, which sasl.enabled.mechanisms does not name", conn->refused_mechanism);
    else if (conn->refused_limit)
        snprintf(text, size, "%s with more than %zu elements; the client has to split the request",
                 known ? names[key] : "an API", conn->refused_limit);
    else if (conn->withdrawn)
        snprintf(text, size, "%s after %s", known ? names[key] : "an API", conn->withdrawn);
    else if (conn->expired)
        snprintf(text, size, "%s after its login had expired (%sconnections.max.reauth.ms)",
                 known ? names[key] : "an API",
                 conn->delegated || conn->mechanism == CNK_OAUTHBEARER ? "its token's end, or " : "");
    else if (api && conn->locked && !cnk_kafka_login_takes(api->key))
        snprintf(text, size,
                 "%s without a login, which the listener %s wants; set security.protocol and the user in the client",
                 known ? names[key] : "an API", conn->listener);
    else if (api)
        snprintf(text, size, "version %d of %s, of which %d to %d are offered", version, known ? names[key] : "an API",
                 api->version_min, api->version_max);
    else if (known)
        snprintf(text, size, "%s (API %d), which is not offered", names[key], key);
    else
        snprintf(text, size, "API %d, which Kafka does not have", key);
    return true;
}
