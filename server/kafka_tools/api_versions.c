/* kafka-broker-api-versions. Health checks use it, and it does not wait for a broker. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/admin.h"
#include "ctl/client.h"
#include "ctl/print.h"
#include "tools.h"

static const front_flag flags[] = {{0}};

/* The requests that Kafka's client knows, with their versions. */
static const struct api {
    const char *name;
    int key, oldest, latest;
} apis[] = {
    {"Produce", 0, 3, 13},
    {"Fetch", 1, 4, 18},
    {"ListOffsets", 2, 1, 11},
    {"Metadata", 3, 0, 13},
    {"OffsetCommit", 8, 2, 10},
    {"OffsetFetch", 9, 1, 10},
    {"FindCoordinator", 10, 0, 6},
    {"JoinGroup", 11, 0, 9},
    {"Heartbeat", 12, 0, 4},
    {"LeaveGroup", 13, 0, 5},
    {"SyncGroup", 14, 0, 5},
    {"DescribeGroups", 15, 0, 6},
    {"ListGroups", 16, 0, 5},
    {"SaslHandshake", 17, 0, 1},
    {"ApiVersions", 18, 0, 5},
    {"CreateTopics", 19, 2, 7},
    {"DeleteTopics", 20, 1, 6},
    {"DeleteRecords", 21, 0, 2},
    {"InitProducerId", 22, 0, 6},
    {"OffsetForLeaderEpoch", 23, 2, 4},
    {"AddPartitionsToTxn", 24, 0, 5},
    {"AddOffsetsToTxn", 25, 0, 4},
    {"EndTxn", 26, 0, 5},
    {"WriteTxnMarkers", 27, 1, 2},
    {"TxnOffsetCommit", 28, 0, 6},
    {"DescribeAcls", 29, 1, 3},
    {"CreateAcls", 30, 1, 3},
    {"DeleteAcls", 31, 1, 3},
    {"DescribeConfigs", 32, 1, 4},
    {"AlterConfigs", 33, 0, 2},
    {"AlterReplicaLogDirs", 34, 1, 2},
    {"DescribeLogDirs", 35, 1, 5},
    {"SaslAuthenticate", 36, 0, 2},
    {"CreatePartitions", 37, 0, 3},
    {"CreateDelegationToken", 38, 1, 3},
    {"RenewDelegationToken", 39, 1, 2},
    {"ExpireDelegationToken", 40, 1, 2},
    {"DescribeDelegationToken", 41, 1, 3},
    {"DeleteGroups", 42, 0, 3},
    {"ElectLeaders", 43, 0, 2},
    {"IncrementalAlterConfigs", 44, 0, 1},
    {"AlterPartitionReassignments", 45, 0, 1},
    {"ListPartitionReassignments", 46, 0, 0},
    {"OffsetDelete", 47, 0, 0},
    {"DescribeClientQuotas", 48, 0, 1},
    {"AlterClientQuotas", 49, 0, 1},
    {"DescribeUserScramCredentials", 50, 0, 0},
    {"AlterUserScramCredentials", 51, 0, 0},
    {"DescribeQuorum", 55, 0, 2},
    {"UpdateFeatures", 57, 0, 2},
    {"DescribeCluster", 60, 0, 2},
    {"DescribeProducers", 61, 0, 0},
    {"UnregisterBroker", 64, 0, 0},
    {"DescribeTransactions", 65, 0, 0},
    {"ListTransactions", 66, 0, 2},
    {"ConsumerGroupHeartbeat", 68, 0, 1},
    {"ConsumerGroupDescribe", 69, 0, 1},
    {"GetTelemetrySubscriptions", 71, 0, 0},
    {"PushTelemetry", 72, 0, 0},
    {"ListConfigResources", 74, 0, 1},
    {"DescribeTopicPartitions", 75, 0, 0},
    {"ShareGroupHeartbeat", 76, 1, 1},
    {"ShareGroupDescribe", 77, 1, 1},
    {"ShareFetch", 78, 1, 2},
    {"ShareAcknowledge", 79, 1, 2},
    {"AddRaftVoter", 80, 0, 1},
    {"RemoveRaftVoter", 81, 0, 0},
    {"InitializeShareGroupState", 83, 0, 0},
    {"ReadShareGroupState", 84, 0, 0},
    {"WriteShareGroupState", 85, 0, 1},
    {"DeleteShareGroupState", 86, 0, 0},
    {"ReadShareGroupStateSummary", 87, 0, 1},
    {"StreamsGroupHeartbeat", 88, 0, 1},
    {"StreamsGroupDescribe", 89, 0, 1},
    {"DescribeShareGroupOffsets", 90, 0, 1},
    {"AlterShareGroupOffsets", 91, 0, 0},
    {"DeleteShareGroupOffsets", 92, 0, 0},
    {"StreamsGroupTopologyDescriptionUpdate", 93, 0, 0},
    {"UnregisterController", 94, 0, 0},
};

static void complain(const char *exception, const char *message) {
    if (!strstr(exception, "Timeout")) {
        fprintf(stderr, "%s\n", message);
        return;
    }
    fputs("Request METADATA failed on brokers [", stderr);
    int id = 0;
    for (char *rest = ctl_text("%s", front_value("bootstrap-server")); rest;) {
        const char *address = front_trimmed(strsep(&rest, ","));
        fprintf(stderr, "%s (id: %d rack: null isFenced: false)%s", address, --id, rest ? ", " : "]\n");
    }
}

static void print_api(const struct api *api, int min, int max) {
    printf("\t%s(%d): ", api->name, api->key);
    if (max < 0) {
        fputs("UNSUPPORTED", stdout);
        return;
    }
    if (min != max) printf("%d to ", min);
    if (api->latest < min || max < api->oldest)
        printf("%d [unusable: node too %s]", max, api->latest < min ? "new" : "old");
    else
        printf("%d [usable: %d]", max, max < api->latest ? max : api->latest);
}

static void print_node(int32_t id, const char *rack) {
    const bool reached = ctl_reaches(id);
    printf("%s (id: %" PRId32 " rack: %s isFenced: false) -> %s", ctl_address(id), id, *rack ? rack : "null",
           reached ? "(\n" : "ERROR: org.apache.kafka.common.errors.DisconnectException\n\n");
    for (size_t i = 0; reached && i < sizeof apis / sizeof *apis; i++) {
        int min;
        const int max = ctl_versions(id, apis[i].key, &min);
        print_api(&apis[i], min, max);
        puts(i + 1 < sizeof apis / sizeof *apis ? "," : "\n)");
    }
}

static int run(void) {
    front_require("bootstrap-server");
    front_connect(NULL, NULL);
    const ctl_topics cluster = ctl_topics_of((char *[]){NULL}, 0);
    if (!cluster.node_count) ctl_die(CTL_FAILED, "the cluster has no broker that serves");
    for (int i = 0; i < cluster.node_count; i++) print_node(cluster.nodes[i], cluster.racks[i]);
    return CTL_OK;
}

const front_tool front_api_versions = {"kafka-broker-api-versions",
                                       "This tool helps to retrieve broker version information.", flags, run, complain};
