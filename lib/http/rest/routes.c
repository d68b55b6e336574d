/* The routes below /admin, but for those of node/admin_routes, links and schemas. A user needs the permission that Kafka's protocol asks for the
 * same thing. */
#include "http/rest/routes.h"

#include "broker/delivery/op_share.h"
#include "broker/erase/erase.h"
#include "broker/schedule/op_schedule.h"
#include "http/rest/handlers.h"
#include "node/admin_routes/connection_rows.h"
#include "platform/http/text.h"

#define CONFIG                                                                                                         \
    "\"config\":{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"},\"description\":\"Kafka's topic "  \
    "options\"}"
#define PARTITIONS "\"partitions\":{\"type\":\"integer\",\"minimum\":1,\"maximum\":10000}"
#define NODE_ID "\"node_id\":{\"type\":\"integer\",\"minimum\":0,\"maximum\":2147483647}"
#define TOPIC_ID "\"id\":\"b0yfQ0mVQ3mzYtDbXh0d5g\""
#define IF_ID CNK_API_TEXT("id", "only if the topic has this id")
#define ALL_NODES                                                                                                      \
    {                                                                                                                  \
        "nodes", CNK_HTTP_CHOICE, .words = "all",                                                                      \
                                  .description = "all: every node of the cluster compacts, and counts for `running`"   \
    }

/* A path such as /admin/_search means the topic of that name. */
static bool is_no_search(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return m->names[0].p[0] != '_';
}

static int refuse_path(cnk_http_request *r) {
    return cnk_http_refuse(r, 404, "there is no such path; /openapi.json has them all");
}

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("GET", "/admin/status", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_rest_admin_status,
     .flags = CNK_API_PLAIN_TEXT,
     CNK_API_PARAMETERS({"partitions", CNK_HTTP_CHOICE, .words = "unwell",
                         .description = "unwell: only those with a replica missing or without a leader"}),
     .summary = "The nodes, and who leads which partition", .type = "Status",
     .example = "{\"node_id\":1,\"leader_id\":1,\"is_leader\":true,\"nodes\":[],\"waiting\":[],\"partitions\":[]}"},

    {CNK_API_ROUTE("GET", "/admin/check", ADMIN_READ, READS, CLUSTER, DESCRIBE), .handler = &cnk_rest_check_get,
     .summary = "The problems of all nodes, and what is unfit for production", .type = "Check",
     .example = "{\"node_id\":1,\"problems\":[]}"},

    {CNK_API_ROUTE("GET", "/admin/may-stop", ADMIN_READ, READS, CLUSTER, DESCRIBE), .handler = &cnk_rest_admin_may_stop,
     .summary = "Whether the metadata and all partitions keep enough replicas in sync without this node",
     .type = "MayStop",
     .example = "{\"node_id\":1,\"blocking\":[],\"blocking_count\":0,\"metadata_blocks\":false,\"may_stop\":true,"
                "\"reason\":\"node 1 may stop\"}"},

    {CNK_API_ROUTE("GET", "/admin/health", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_rest_admin_health,
     .summary = "Whether this node can write, and its place in the cluster", .type = "Health",
     .example = "{\"status\":\"ok\",\"node_id\":1,\"is_leader\":true,\"cluster_nodes\":3}"},

    {CNK_API_ROUTE("POST", "/admin/add-node", ADMIN_CHANGE, CHANGES_NODES, CLUSTER, ALTER),
     .handler = &cnk_rest_node_change, .variant = CNK_NODE_ADD, .flags = CNK_API_PATIENT,
     .summary =
         "The same as /admin/nodes?add=ID. The node tells its own addresses, so those in the body have no effect",
     .body = "{\"type\":\"object\",\"required\":[\"node_id\"],\"additionalProperties\":false,\"properties\":{" NODE_ID
             ",\"kafka_addr\":{\"type\":\"string\"},\"wal_addr\":{\"type\":\"string\"},\"raft_addr\":{\"type\":"
             "\"string\"}},\"example\":{\"node_id\":4}}",
     .status = 202, .type = "Progress", .example = "{\"status\":\"node 4 is let in\"}"},

    {CNK_API_ROUTE("POST", "/admin/remove-node", ADMIN_CHANGE, CHANGES_NODES, CLUSTER, ALTER),
     .handler = &cnk_rest_node_change, .variant = CNK_NODE_REMOVE, .flags = CNK_API_PATIENT,
     .summary = "The same as /admin/nodes?remove=ID. Other nodes always get its partitions first, also with force",
     .body = "{\"type\":\"object\",\"required\":[\"node_id\"],\"additionalProperties\":false,\"properties\":{" NODE_ID
             ",\"force\":{\"type\":\"boolean\"}},\"example\":{\"node_id\":4}}",
     .status = 202, .type = "Progress", .example = "{\"status\":\"…\"}"},

    {CNK_API_ROUTE("POST", "/admin/rebalance", ADMIN_CHANGE, CHANGES_NODES, CLUSTER, ALTER),
     .handler = &cnk_rest_node_change, .variant = CNK_NODE_REBALANCE, .flags = CNK_API_PATIENT,
     .summary = "The same as /admin/nodes?rebalance", .status = 202, .type = "Progress",
     .example = "{\"status\":\"…\"}"},

    {CNK_API_ROUTE("GET", "/admin/topics", ADMIN_READ, READS, ANY, NONE), .handler = &cnk_rest_topics_get,
     CNK_API_PARAMETERS(CNK_API_PARTIAL), .summary = "All topics but internal ones", .type = "Topics",
     .example = "{\"topics\":[{\"topic\":\"orders\",\"partitions\":6,\"messages\":48121}]}"},

    {CNK_API_ROUTE("POST", "/admin/topics", ADMIN_CHANGE, CHANGES, ANY, NONE), .handler = &cnk_rest_topic_change,
     .summary = "Make a topic",
     .body = "{\"type\":\"object\",\"required\":[\"topic\"],\"additionalProperties\":false,\"properties\":{\"topic\":{"
             "\"type\":\"string\",\"pattern\":\"^[a-zA-Z0-9._-]{1,249}$\"}," PARTITIONS
             ",\"replication_factor\":{\"type\":\"integer\",\"minimum\":1,\"maximum\":7}," CONFIG
             "},\"example\":{\"topic\":\"orders\",\"partitions\":6,\"config\":{\"retention.ms\":\"86400000\"}}}",
     .status = 201, .type = "PartitionCount", .example = "{\"partitions\":6}"},

    {CNK_API_ROUTE("GET", "/admin/topics/{topic}", ADMIN_READ, READS, TOPIC, DESCRIBE), .handler = &cnk_rest_topics_get,
     CNK_API_PARAMETERS(CNK_API_PARTIAL), .summary = "A topic's partitions, and its options as they are in force",
     .type = "Topic",
     .example = "{\"partitions\":[{\"partition\":0,\"start\":0,\"end\":48121}],\"scheduling_topics\":[],"
                "\"config\":{\"retention.ms\":\"86400000\"}}"},

    {CNK_API_ROUTE("PATCH", "/admin/topics/{topic}", ADMIN_CHANGE, CHANGES, ANY, NONE),
     .handler = &cnk_rest_topic_change, CNK_API_PARAMETERS(IF_ID),
     .summary = "Give a topic more partitions, or other options; null takes an option back",
     .body = "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{" PARTITIONS
             ",\"config\":{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\",\"nullable\":true}}},"
             "\"example\":{\"partitions\":12,\"config\":{\"retention.ms\":null}}}",
     .type = "PartitionCount", .example = "{\"partitions\":12}"},

    {CNK_API_ROUTE("DELETE", "/admin/topics/{topic}", ADMIN_CHANGE, DISCARDS, TOPIC, DELETE),
     .handler = &cnk_rest_topic_delete, CNK_API_PARAMETERS(CNK_API_FLAG("purge", "true: it cannot be restored"), IF_ID),
     .summary = "Delete a topic with all its messages. The answer says until when it can be restored, or why it cannot",
     .type = "Deletion", .example = "{" TOPIC_ID ",\"restorable_until_ms\":1798192800000}"},

    {CNK_API_ROUTE("GET", "/admin/topics/{topic}/partitions", ADMIN_READ, READS, TOPIC, DESCRIBE),
     .handler = &cnk_rest_partitions_get,
     CNK_API_PARAMETERS({"at", CNK_HTTP_NUMBER, 0, INT64_MAX, .words = CNK_HTTP_EMPTY_WORD,
                         .description = "milliseconds since 1970: adds offset_at, the first offset from that time on"},
                        CNK_API_PARTIAL),
     .summary = "Each partition's leader, replicas, offsets and size", .type = "Partitions",
     .example = "{\"partitions\":[{\"partition\":0,\"leader\":1,\"replicas\":[1,2,3],\"isr\":[1,2],\"start\":0,\"end\":"
                "48121,\"newest_ms\":1798106400000,\"stable\":48121,\"stored_end\":-1,\"bytes\":9624200}]}"},

    {CNK_API_ROUTE("GET", "/admin/topics/{topic}/options", ADMIN_READ, READS, TOPIC, DESCRIBE_CONFIGS),
     .respond = cnk_rest_topic_options_get, .summary = "A topic's options, and whether each is its own or a default",
     .type = "TopicOptions",
     .example = "{\"options\":[{\"name\":\"retention.ms\",\"value\":\"86400000\",\"default\":\"604800000\",\"own\":"
                "true,\"description\":null}]}"},

    {CNK_API_ROUTE("POST", "/admin/topics/{topic}/records", ADMIN_CHANGE, CHANGES, TOPIC, WRITE),
     .handler = &cnk_rest_records_post, .flags = CNK_API_PRODUCE_QUOTA | CNK_API_IDEMPOTENCY_KEY,
     .summary = "Append records. The answer has the first new offset of each partition",
     CNK_API_BODY("Records",
                  "{\"records\":[{\"key\":\"order-1\",\"value\":\"paid\",\"headers\":[[\"source\",\"shop\"]]}]}"),
     .type = "Outcomes", .example = "{\"partitions\":[{\"partition\":0,\"offset\":0}]}"},

    {CNK_API_ROUTE("POST", "/admin/topics/{topic}/trim", ADMIN_CHANGE, DISCARDS, TOPIC, DELETE),
     .handler = &cnk_rest_trim_post, CNK_API_PARAMETERS(IF_ID), .summary = "Delete the records before these offsets",
     CNK_API_BODY("Trim", "{\"offsets\":[{\"partition\":0,\"offset\":0}]}"), .type = "Outcomes",
     .example = "{\"partitions\":[{\"partition\":0,\"offset\":0}]}"},

    {CNK_API_ROUTE("GET", "/admin/topics/{topic}/schedule", ADMIN_READ, READS, TOPIC, DESCRIBE),
     .handler = &cnk_rest_schedule, .variant = CNK_SCHEDULE_LIST,
     CNK_API_PARAMETERS({"limit", CNK_HTTP_NUMBER, 0, CNK_SCHEDULE_LIST_MAX,
                         .description = "how many records are listed; 20 by default. More than 0 needs READ"},
                        CNK_API_TEXT("after", "the field next of the previous page"),
                        CNK_API_FLAG("values", "true: the records have their values, as in a lookup"),
                        CNK_API_TEXT("key", "only the record with this key is listed"),
                        CNK_API_TEXT("key_base64", "the same, by the key's stored bytes")),
     .summary = "How many records wait in a scheduling topic, and a page of them, or the one with a key",
     .type = "Schedule",
     .example =
         "{\"topic\":\"orders.scheduled\"," TOPIC_ID ",\"target\":\"orders\",\"waiting\":1,\"refused\":0,\"late_ms\":0,"
         "\"blocked\":null,\"next\":null,\"records\":[{\"offset\":17,\"due_ms\":1798192800000,\"state\":\"waiting\","
         "\"bytes\":212,\"key\":\"cart-7\"}]}"},

    {CNK_API_ROUTE("POST", "/admin/topics/{topic}/schedule/cancel", ADMIN_CHANGE, DISCARDS, TOPIC, WRITE),
     .handler = &cnk_rest_schedule, .variant = CNK_SCHEDULE_WITHDRAW, CNK_API_PARAMETERS(IF_ID),
     .summary = "Cancel a scheduled record by its key or offset. A cancelled record never reaches the target",
     CNK_API_BODY("ScheduleCancel", "{\"key\":\"cart-7\"}"), .type = "ScheduleCancelled",
     .example = "{\"cancelled\":true}"},

    {CNK_API_ROUTE("POST", "/admin/topics/{topic}/schedule/trim", ADMIN_CHANGE, DISCARDS, TOPIC, DELETE),
     .handler = &cnk_rest_schedule, .variant = CNK_SCHEDULE_TRIM, CNK_API_PARAMETERS(IF_ID),
     .summary = "Delete the copied, replaced and cancelled records of a scheduling topic", .type = "Empty",
     .example = "{}"},

    {CNK_API_ROUTE("GET", "/admin/groups", ADMIN_READ, READS, ANY, NONE), .handler = &cnk_rest_groups_get,
     CNK_API_PARAMETERS(CNK_API_PARTIAL), .summary = "All groups", .type = "Groups",
     .example = "{\"groups\":[{\"group\":\"billing\",\"state\":\"Stable\",\"type\":\"classic\"}]}"},

    {CNK_API_ROUTE("GET", "/admin/groups/{group}", ADMIN_READ, READS, GROUP, DESCRIBE), .handler = &cnk_rest_groups_get,
     CNK_API_PARAMETERS(
         CNK_API_FLAG("digest", "true adds `digest`, which differs after a change of an offset or of a topic's id"),
         CNK_API_PARTIAL),
     .summary = "How far a group is", .type = "Group",
     .example = "{\"group\":\"billing\",\"state\":\"Stable\",\"partitions\":[{\"topic\":\"orders\",\"partition\":0,"
                "\"offset\":48000,\"end\":48121,\"lag\":121}],\"lag\":121}"},

    {CNK_API_ROUTE("DELETE", "/admin/groups/{group}", ADMIN_CHANGE, DISCARDS, GROUP, DELETE),
     .handler = &cnk_rest_group_delete, .summary = "Delete a group that has no members, with its offsets",
     .type = "Empty", .example = "{}"},

    {CNK_API_ROUTE("POST", "/admin/groups/{group}/offsets", ADMIN_CHANGE, CHANGES, GROUP, READ),
     .handler = &cnk_rest_group_offsets_post, .summary = "Set the offsets of a group that has no members",
     CNK_API_BODY("GroupOffsets", "{\"offsets\":[{\"topic\":\"orders\",\"partition\":0,\"offset\":0}]}"),
     .type = "Empty", .example = "{}"},

    {CNK_API_ROUTE("GET", "/admin/groups/{group}/keys", ADMIN_READ, READS, GROUP, READ), .handler = &cnk_rest_keys,
     .variant = CNK_KEYS_LIST,
     CNK_API_PARAMETERS(CNK_API_TEXT("key", "only this key"),
                        CNK_API_TEXT("key_base64", "the same, by the key's bytes"),
                        CNK_API_TEXT("topic", "only the keys of this topic"),
                        {"partition", CNK_HTTP_NUMBER, 0, INT32_MAX, .description = "with topic: only this partition"},
                        {"offset", CNK_HTTP_NUMBER, 0, INT64_MAX,
                         .description = "with partition: only the key whose oldest job has this offset"},
                        CNK_API_PARTIAL),
     .summary = "100 keys of an ordered share group: the stopped ones, then those with the most jobs. It needs READ on "
                "the topics",
     .type = "QueueKeys",
     .example =
         "{\"group\":\"workers\",\"dead_letters\":true,\"count\":1,\"stopped\":1,\"keys\":[{\"topic\":\"orders\","
         "\"partition\":0,"
         "\"offset\":812,\"key\":\"order-7\",\"key_bytes\":7,\"state\":\"stopped\",\"attempts\":10,\"behind\":41,"
         "\"timestamp\":1798106400000,\"reason\":\"no such customer\"}]}"},

    {CNK_API_ROUTE("POST", "/admin/groups/{group}/keys/retry", ADMIN_CHANGE, CHANGES, GROUP, READ),
     .handler = &cnk_rest_keys, .variant = CNK_KEYS_RETRY,
     .summary = "Run the job of a stopped key again, in its place. The body {} means all stopped keys",
     CNK_API_BODY("KeyChoice", "{\"key\":\"order-7\"}"), .type = "KeysRetried", .example = "{\"retried\":1}"},

    {CNK_API_ROUTE("POST", "/admin/groups/{group}/keys/skip", ADMIN_CHANGE, DISCARDS, GROUP, READ),
     .handler = &cnk_rest_keys, .variant = CNK_KEYS_SKIP,
     .summary = "Make the job of a stopped key a dead letter, so that the key goes on. With an offset, the request is "
                "safe to repeat",
     CNK_API_BODY("KeyChoice", "{\"topic\":\"orders\",\"partition\":0,\"offset\":812}"), .type = "KeySkipped",
     .example = "{\"topic\":\"orders\",\"partition\":0,\"offset\":812}"},

    {CNK_API_ROUTE("GET", "/admin/connections", ADMIN_READ, READS, CLUSTER, DESCRIBE),
     .handler = &cnk_rest_connections_get,
     CNK_API_PARAMETERS(
         {"node", CNK_HTTP_NUMBER, 0, INT32_MAX, .description = "only those of this node"},
         CNK_API_TEXT("ip", "only those from this address, without a port"),
         CNK_API_TEXT("listener", "only those of this listener"),
         CNK_API_TEXT("user", "only those of this user, such as alice or ANONYMOUS"),
         CNK_API_TEXT("client-id", "only those with this client id"),
         CNK_API_TEXT("text", "only those that have it in any of their texts, in any case"),
         {"sort", CNK_HTTP_CHOICE, .words = CNK_CONNECTION_KEY_NAMES,
          .description = "one of: " CNK_CONNECTION_KEY_NAMES ". The first is the default. Rates and the age descend"},
         CNK_API_FLAG("reverse", "true reverses the order"),
         {"limit", CNK_HTTP_NUMBER, 0, CNK_CONNECTIONS_LIMIT_MAX,
          .description = "list only the first so many; `count` includes the others"},
         CNK_API_PARTIAL),
     .summary = "The clients' connections on all nodes, with their rates in the last 5 to 10 seconds",
     .type = "Connections",
     .example = "{\"count\":1,\"connections\":[{\"node_id\":1,\"address\":\"10.0.0.7:50412\",\"listener\":\"SASL_SSL\","
                "\"protocol\":\"kafka\",\"tls\":true,\"user\":\"User:alice\",\"client_id\":\"billing\",\"software\":"
                "\"librdkafka\",\"version\":\"2.6.0\",\"age_ms\":93000,\"received_bytes_per_s\":120400,"
                "\"sent_bytes_per_s\":2650,\"requests_per_s\":48.2}]}"},

    {CNK_API_ROUTE("GET", "/admin/clients", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_rest_clients_get,
     .summary = "The clients that push their metrics to this node, each with its last push", .type = "Clients",
     .example =
         "{\"node_id\":1,\"clients\":[{\"client_instance_id\":\"b0yfQ0mVQ3mzYtDbXh0d5g\",\"interval_ms\":10000,"
         "\"terminated\":false,\"client_id\":\"billing\",\"principal\":\"User:alice\",\"pushed_ms\":1760000000000,"
         "\"metrics\":[{\"name\":\"org.apache.kafka.producer.record.queue.time.avg\",\"labels\":{},\"value\":4.5}]}]}"},

    {CNK_API_ROUTE("GET", "/admin/acls", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_rest_acls_get,
     .summary = "All ACLs, and whether the node checks them", .type = "Acls",
     .example = "{\"enforced\":true,\"acls\":[{\"principal\":\"User:alice\",\"operation\":\"READ\",\"resource\":"
                "\"topic\",\"name\":\"orders\"}]}"},

    {CNK_API_ROUTE("PATCH", "/admin/acls", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER), .handler = &cnk_rest_acls_patch,
     .summary = "Add and remove ACLs, all at once",
     CNK_API_BODY("AclChange", "{\"add\":[{\"principal\":\"User:alice\",\"operation\":\"READ\",\"resource\":\"topic\","
                               "\"name\":\"orders\"}]}"),
     .type = "AclsChanged", .example = "{}"},

    {CNK_API_ROUTE("GET", "/admin/acls/check", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_rest_acls_check,
     CNK_API_PARAMETERS(
         CNK_API_TEXT("principal", "User:alice"), CNK_API_TEXT("host", "the client's address; may be left out"),
         CNK_API_TEXT("operation", "READ"), CNK_API_TEXT("resource", "topic"), CNK_API_TEXT("name", "of the resource")),
     .summary = "Whether a user may do something, and why", .type = "Verdict",
     .example = "{\"allowed\":true,\"reason\":\"an ACL allows it\"}"},

    {CNK_API_ROUTE("GET", "/admin/quotas", ADMIN_READ, READS, CLUSTER, DESCRIBE_CONFIGS),
     .respond = cnk_rest_quotas_get, CNK_API_PARAMETERS(CNK_API_TEXT("user", "only those that name this user")),
     .summary = "All quotas. An empty name stands for the default", .type = "Quotas",
     .example = "{\"quotas\":[{\"user\":\"alice\",\"producer_byte_rate\":1000000}]}"},

    {CNK_API_ROUTE("PATCH", "/admin/quotas", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER_CONFIGS),
     .handler = &cnk_rest_quotas_patch, .summary = "Set the quotas of a user, a client or both; null removes one",
     CNK_API_BODY("QuotaChange", "{\"user\":\"alice\",\"producer_byte_rate\":1000000}"), .type = "QuotaChanged",
     .example = "{}"},

    {CNK_API_ROUTE("GET", "/admin/options", ADMIN_READ, READS, CLUSTER, DESCRIBE_CONFIGS),
     .respond = cnk_rest_options_get, .flags = CNK_API_PLAIN_TEXT,
     CNK_API_PARAMETERS(CNK_API_TEXT("prefix", "of their names")), .summary = "The broker's options, as they stand",
     .type = "Options", .example = "{\"log.retention.ms\":\"604800000\"}"},

    {CNK_API_ROUTE("POST", "/admin/options", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER_CONFIGS),
     .handler = &cnk_rest_options_post, .flags = CNK_API_PATIENT, CNK_API_PARAMETERS({.name = "*"}),
     .summary =
         "Change options while the broker runs: the address has name=value for each; an empty value takes it back",
     .type = "Empty", .example = "{}"},

    {CNK_API_ROUTE("GET", "/admin/backup", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_rest_backup_get,
     .summary = "Of which time the object store has a copy of the data directory", .type = "Backup",
     .example = "{\"made_ms\":1798101779283,\"failure\":\"\",\"node_id\":1}"},

    {CNK_API_ROUTE("POST", "/admin/backup", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER), .respond = cnk_rest_backup_post,
     .summary = "Copy the data directory now", .status = 202, .type = "BackupBegun",
     .example = "{\"since\":1798101779283}"},

    {CNK_API_ROUTE("GET", "/admin/erase", ADMIN_READ, READS, CLUSTER, ALTER), .handler = &cnk_rest_erase,
     .variant = CNK_ERASE_REPORT, .summary = "The progress of the last erasure, and what remains", .type = "Erasure",
     .example = "{\"state\":\"done\",\"complete\":true,\"nodes\":[{\"node_id\":1,\"step\":\"done\",\"left\":0}],"
                "\"remains\":[],\"not_covered\":\"…\",\"node_id\":1}"},

    {CNK_API_ROUTE("POST", "/admin/erase", ADMIN_CHANGE, DISCARDS, CLUSTER, ALTER), .handler = &cnk_rest_erase,
     .variant = CNK_ERASE_BEGIN, .summary = "Remove the bytes of all deleted records, on all nodes", .status = 202,
     .flags = CNK_API_OPTIONAL_BODY, CNK_API_BODY("DeletedKeys", "{\"keys\":[\"alice\"]}"), .type = "Progress",
     .example = "{\"status\":\"erasing\"}"},

    {CNK_API_ROUTE("GET", "/admin/compaction", ADMIN_READ, READS, CLUSTER, DESCRIBE), .handler = &cnk_rest_compaction,
     .flags = CNK_API_PLAIN_TEXT, CNK_API_PARAMETERS(ALL_NODES, CNK_API_PARTIAL),
     .summary = "What is still to be compacted on this node", .type = "Compaction",
     .example = "{\"running\":false,\"partitions\":[],\"node_id\":1}"},

    {CNK_API_ROUTE("POST", "/admin/compaction", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER), .handler = &cnk_rest_compaction,
     .variant = true, CNK_API_PARAMETERS(ALL_NODES, CNK_API_PARTIAL), .summary = "Compact all that there is, now",
     .status = 202, .type = "Progress", .example = "{\"status\":\"compacting\"}"},

    {CNK_API_REFUSAL("GET", "/admin/*", ADMIN_READ, refuse_path), .applies = is_no_search},
    {CNK_API_REFUSAL("*", "/admin/*", ADMIN_CHANGE, refuse_path), .applies = is_no_search},
    {0}};

const cnk_api_table cnk_rest_admin_routes = {CNK_API_ADMIN_TABLE, .routes = routes};
