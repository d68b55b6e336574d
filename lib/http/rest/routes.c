/* What administrators ask over HTTP: the paths below /admin, and /openapi.json, which describes them to programs. Both come from one table.
 *
 * With `Accept: text/plain` some of what is read comes as columns for people, else all of it as JSON.
 *
 * Who may: access.c admits a request; a user then needs the right that Kafka's protocol asks for the same thing.
 *
 * Owner: shard 0's thread. */
#include "http/rest/routes.h"

#include <stdio.h>
#include <string.h>

#include "http/rest/admin.h"
#include "http/rest/admin_acls.h"
#include "http/rest/admin_clients.h"
#include "http/rest/admin_compaction.h"
#include "http/rest/admin_compat.h"
#include "http/rest/admin_erase.h"
#include "http/rest/admin_groups.h"
#include "http/rest/admin_may_stop.h"
#include "http/rest/admin_partitions.h"
#include "http/rest/admin_problems.h"
#include "http/rest/admin_quotas.h"
#include "http/rest/admin_records.h"
#include "http/rest/admin_status.h"
#include "http/rest/admin_topics.h"
#include "links/routes/links.h"
#include "node/api/access.h"
#include "node/api/api.h"
#include "node/api/events.h"
#include "node/api/task.h"
#include "node/api/types.h"
#include "node/manage/deleted.h"
#include "node/manage/nodes.h"
#include "node/manage/previews.h"
#include "node/manage/recover.h"
#include "node/manage/users.h"
#include "platform/base/json_writer.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "schemas/routes/encode.h"

typedef struct route {
    const char *method, *path; /* {name} stands for one part of the path */
    int (*run)(cnk_http_request *r);
    cnk_resource resource; /* the cluster, or the one that the path names */
    cnk_right right;       /* that a user needs on it; NONE: `run` asks for rights itself */
    const char *summary;
    const char *query;  /* its parameters in the address: OpenAPI's objects, with commas */
    const char *body;   /* the schema of what is sent, with an example; NULL: nothing is */
    int status;         /* of success */
    const char *type;   /* of the answer; see types.c */
    const char *answer; /* an example */
} route;

#define ON(resource, right) CNK_RESOURCE_##resource, CNK_RIGHT_##right
#define CONFIG                                                                                                         \
    "\"config\":{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\"},\"description\":\"Kafka's topic "  \
    "options\"}"
#define PARTITIONS "\"partitions\":{\"type\":\"integer\",\"minimum\":1,\"maximum\":10000}"
#define NODE_ID "\"node_id\":{\"type\":\"integer\",\"minimum\":0,\"maximum\":2147483647}"
#define QUERY_HEAD(name) "{\"name\":\"" name "\","
#define QUERY(name, text)                                                                                              \
    QUERY_HEAD(name) "\"in\":\"query\",\"schema\":{\"type\":\"string\"},\"description\":\"" text "\"}"
#define PARTIAL                                                                                                        \
    QUERY("partial",                                                                                                   \
          "true: an incomplete answer counts as a success, with null for unknown figures and the list `missing`")
#define BODY_HEAD "{\"allOf\":[{\"$ref\":\"#/components/schemas/"
#define BODY(type, example) BODY_HEAD type "\"}],\"example\":" example "}"
#define AT_TIME QUERY("at", "milliseconds since 1970: adds offset_at, the first offset from that time on")
#define ACL_USER QUERY("principal", "User:alice") "," QUERY("host", "the client's address; may be left out")
#define ACL_ACTION QUERY("operation", "READ") "," QUERY("resource", "topic") "," QUERY("name", "of the resource")
#define ALL_NODES QUERY("nodes", "all: every node of the cluster compacts, and counts for `running`") "," PARTIAL
#define NODE_CANCEL QUERY("cancel", "the id of a node that is being removed, or all")
#define NODE_FORCE QUERY("force", "after remove: begin though nodes or room are lacking")
#define NODE_ACCEPT_LOSS QUERY("accept-loss", "after replace or remove: give up the last copy of records")
#define NODE_MORE "," NODE_CANCEL "," NODE_FORCE "," NODE_ACCEPT_LOSS
#define RECOVER_LOST QUERY("lost", "the ids of the lost nodes: 2,3")
#define RECOVER_YES QUERY("yes", "true carries the plan out")
#define RECOVER_EMPTY QUERY("empty", "true lets partitions without a surviving replica begin empty")
#define RECOVER_ACCEPT_LOSS                                                                                            \
    QUERY("accept-loss", "true, alone: this node's halted partitions give up their lost records")
#define TOPIC_ID "\"id\":\"b0yfQ0mVQ3mzYtDbXh0d5g\""
#define IF_ID QUERY("id", "only if the topic has this id")
#define LIMIT(name) QUERY(name, "a value, or default; left out, it stays as it is") ","
#define LINK_TOPICS QUERY("topics", "only the topics that match these patterns")
#define LINKS                                                                                                          \
    "{\"links\":[{\"link\":\"old\",\"direction\":\"follow\",\"options\":{\"follow\":\"orders*\"},\"warnings\":[],"     \
    "\"notes\":[],\"partitions\":[],\"lag\":0,\"state\":\"idle\"}],\"silent_nodes\":[]}"
#define LINK_OUTCOMES "{\"partitions\":[{\"topic\":\"orders\",\"partition\":0,\"changed\":true,\"outcome\":\"…\"}]}"

static const route routes[] = {
    {"GET", "/admin/status", cnk_rest_admin_status, ON(CLUSTER, DESCRIBE), "The nodes, and who leads which partition",
     QUERY("partitions", "unwell: only those with a replica missing or without a leader"), NULL, 200, "Status",
     "{\"node_id\":1,\"leader_id\":1,\"is_leader\":true,\"nodes\":[],\"waiting\":[],\"partitions\":[]}"},
    {"GET", "/admin/check", cnk_rest_check_get, ON(CLUSTER, DESCRIBE),
     "The problems of all nodes, and what is unfit for production", "", NULL, 200, "Check",
     "{\"node_id\":1,\"problems\":[]}"},
    {"POST", "/admin/nodes", cnk_rest_admin_nodes, ON(CLUSTER, ALTER),
     "Let a node in, take it out, give it an empty disk, spread the partitions, or use a new release's features",
     QUERY("add", "the id of a node, or the host of one that waits") "," QUERY("remove", "an id") "," QUERY(
         "replace",
         "an id") "," QUERY("rebalance",
                            "without a value") "," QUERY("upgrade",
                                                         "without a value") "," QUERY("begin",
                                                                                      "on a single node: its address, "
                                                                                      "at which the nodes of its new "
                                                                                      "cluster reach it") NODE_MORE,
     NULL, 202, "Progress", "{\"status\":\"node 4 is let in\"}"},
    {"GET", "/admin/may-stop", cnk_rest_admin_may_stop, ON(CLUSTER, DESCRIBE),
     "Whether the metadata and all partitions keep enough replicas in sync without this node", "", NULL, 200, "MayStop",
     "{\"node_id\":1,\"blocking\":[],\"blocking_count\":0,\"metadata_blocks\":false,\"may_stop\":true,"
     "\"reason\":\"node 1 may stop\"}"},
    {"POST", "/admin/shrink", cnk_rest_admin_shrink, ON(CLUSTER, ALTER),
     "Remove the nodes with the highest ids, one step at a time. Repeat it while the status is 202",
     QUERY("nodes", "how many stay"), NULL, 200, "Progress", "{\"done\":true,\"status\":\"the cluster has 3 nodes\"}"},
    {"POST", CNK_REST_RECOVER_PATH, cnk_rest_admin_recover, ON(CLUSTER, ALTER),
     "Go on from the surviving replicas after a majority is lost for good. Acknowledged records may be lost",
     RECOVER_LOST "," RECOVER_YES "," RECOVER_EMPTY "," RECOVER_ACCEPT_LOSS, NULL, 200, "Recovery",
     "{\"changed\":false,\"complete\":true,\"aborted\":0,\"metadata_node\":1,\"partitions\":[{\"state\":\"survives\","
     "\"topic\":\"orders\",\"partition\":0,\"node\":1,\"end_offset\":48121,\"newest_ms\":1798106400000}]}"},
    {"GET", "/admin/health", cnk_rest_admin_health, ON(CLUSTER, DESCRIBE),
     "Whether this node can write, and its place in the cluster", "", NULL, 200, "Health",
     "{\"status\":\"ok\",\"node_id\":1,\"is_leader\":true,\"cluster_nodes\":3}"},
    {"POST", "/admin/add-node", cnk_rest_admin_add_node, ON(CLUSTER, ALTER),
     "The same as /admin/nodes?add=ID. The node tells its own addresses, so those in the body have no effect", "",
     "{\"type\":\"object\",\"required\":[\"node_id\"],\"additionalProperties\":false,\"properties\":{" NODE_ID
     ",\"kafka_addr\":{\"type\":\"string\"},\"wal_addr\":{\"type\":\"string\"},\"raft_addr\":{\"type\":\"string\"}},"
     "\"example\":{\"node_id\":4}}",
     202, "Progress", "{\"status\":\"node 4 is let in\"}"},
    {"POST", "/admin/remove-node", cnk_rest_admin_remove_node, ON(CLUSTER, ALTER),
     "The same as /admin/nodes?remove=ID. Other nodes always get its partitions first, also with force", "",
     "{\"type\":\"object\",\"required\":[\"node_id\"],\"additionalProperties\":false,\"properties\":{" NODE_ID
     ",\"force\":{\"type\":\"boolean\"}},\"example\":{\"node_id\":4}}",
     202, "Progress", "{\"status\":\"…\"}"},
    {"POST", "/admin/rebalance", cnk_rest_admin_rebalance, ON(CLUSTER, ALTER), "The same as /admin/nodes?rebalance", "",
     NULL, 202, "Progress", "{\"status\":\"…\"}"},
    {"GET", "/admin/topics", cnk_rest_topics_get, ON(TOPIC, NONE), "All topics but internal ones", PARTIAL, NULL, 200,
     "Topics", "{\"topics\":[{\"topic\":\"orders\",\"partitions\":6,\"messages\":48121}]}"},
    {"POST", "/admin/topics", cnk_rest_topic_post, ON(TOPIC, NONE), "Make a topic", "",
     "{\"type\":\"object\",\"required\":[\"topic\"],\"additionalProperties\":false,\"properties\":{\"topic\":{\"type\":"
     "\"string\",\"pattern\":\"^[a-zA-Z0-9._-]{1,249}$\"}," PARTITIONS
     ",\"replication_factor\":{\"type\":\"integer\",\"minimum\":1,\"maximum\":7}," CONFIG
     "},\"example\":{\"topic\":\"orders\",\"partitions\":6,\"config\":{\"retention.ms\":\"86400000\"}}}",
     201, "PartitionCount", "{\"partitions\":6}"},
    {"GET", "/admin/topics/{topic}", cnk_rest_topic_get, ON(TOPIC, DESCRIBE),
     "A topic's partitions, and its options as they are in force", PARTIAL, NULL, 200, "Topic",
     "{\"partitions\":[{\"partition\":0,\"start\":0,\"end\":48121}],\"config\":{\"retention.ms\":\"86400000\"}}"},
    {"PATCH", "/admin/topics/{topic}", cnk_rest_topic_patch, ON(TOPIC, NONE),
     "Give a topic more partitions, or other options; null takes an option back", "",
     "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{" PARTITIONS
     ",\"config\":{\"type\":\"object\",\"additionalProperties\":{\"type\":\"string\",\"nullable\":true}}},\"example\":{"
     "\"partitions\":12,\"config\":{\"retention.ms\":null}}}",
     200, "PartitionCount", "{\"partitions\":12}"},
    {"DELETE", "/admin/topics/{topic}", cnk_rest_topic_delete, ON(TOPIC, DELETE),
     "Delete a topic with all its messages. The answer says until when it can be restored, or why it cannot",
     QUERY("purge", "true: it cannot be restored") "," IF_ID, NULL, 200, "Deletion",
     "{" TOPIC_ID ",\"restorable_until_ms\":1798192800000}"},
    {"GET", "/admin/topics/{topic}/deletion", cnk_rest_deletion_get, ON(TOPIC, DESCRIBE),
     "How much a deletion of the topic would remove, and whether it could be undone", PARTIAL, NULL, 200,
     "DeletionPreview", "{" TOPIC_ID ",\"messages\":48121,\"bytes\":9624200,\"restorable_for_ms\":86400000}"},
    {"GET", "/admin/topics/{topic}/expiry", cnk_rest_expiry_get, ON(TOPIC, DESCRIBE),
     "About how much retention would delete now, with these options",
     LIMIT("retention.ms") LIMIT("retention.bytes") LIMIT("cleanup.policy") PARTIAL, NULL, 200, "ExpiryPreview",
     "{\"messages\":40000,\"bytes\":8000000,\"messages_total\":48121,\"bytes_total\":9624200}"},
    {"GET", "/admin/topics/{topic}/partitions", cnk_rest_partitions_get, ON(TOPIC, DESCRIBE),
     "Each partition's leader, replicas, offsets and size", AT_TIME "," PARTIAL, NULL, 200, "Partitions",
     "{\"partitions\":[{\"partition\":0,\"leader\":1,\"replicas\":[1,2,3],\"isr\":[1,2],\"start\":0,\"end\":48121,"
     "\"newest_ms\":1798106400000,\"stable\":48121,\"stored_end\":-1,\"bytes\":9624200}]}"},
    {"GET", "/admin/topics/{topic}/options", cnk_rest_topic_options_get, ON(TOPIC, DESCRIBE_CONFIGS),
     "A topic's options, and whether each is its own or a default", "", NULL, 200, "TopicOptions",
     "{\"options\":[{\"name\":\"retention.ms\",\"value\":\"86400000\",\"default\":\"604800000\",\"own\":true,"
     "\"description\":null}]}"},
    {"POST", "/admin/topics/{topic}/records", cnk_rest_records_post, ON(TOPIC, WRITE),
     "Append records. The answer has the first new offset of each partition", "",
     BODY("Records", "{\"records\":[{\"key\":\"order-1\",\"value\":\"paid\",\"headers\":[[\"source\",\"shop\"]]}]}"),
     200, "Outcomes", "{\"partitions\":[{\"partition\":0,\"offset\":0}]}"},
    {"POST", "/admin/topics/{topic}/encode", cnk_rest_encode_post, ON(TOPIC, WRITE),
     "Turn JSON into a key or a value by a schema of the registry; stores nothing", "",
     BODY("Unencoded", "{\"id\":1,\"json\":\"7\"}"), 200, "Encoded", "{\"base64\":\"AAAAAAEO\",\"id\":1}"},
    {"POST", "/admin/topics/{topic}/trim", cnk_rest_trim_post, ON(TOPIC, DELETE),
     "Delete the records before these offsets", IF_ID, BODY("Trim", "{\"offsets\":[{\"partition\":0,\"offset\":0}]}"),
     200, "Outcomes", "{\"partitions\":[{\"partition\":0,\"offset\":0}]}"},
    {"GET", CNK_REST_DELETED_PATH, cnk_rest_deleted_get, ON(TOPIC, NONE),
     "The deleted topics that can be restored, the newest deletion first",
     QUERY("topic", "only those of this name") "," PARTIAL, NULL, 200, "DeletedTopics",
     "{\"topics\":[{\"topic\":\"orders\"," TOPIC_ID ",\"user\":\"User:alice\",\"deleted_ms\":1798106400000,"
     "\"until_ms\":1798192800000,\"partitions\":6,\"messages\":48121,\"bytes\":9624200}]}"},
    {"DELETE", CNK_REST_DELETED_PATH "/{topic}", cnk_rest_purge, ON(TOPIC, DELETE),
     "Remove the deleted topics of this name for good", QUERY("id", "only the one with this id"), NULL, 200, "Purged",
     "{\"purged\":[\"b0yfQ0mVQ3mzYtDbXh0d5g\"]}"},
    {"POST", CNK_REST_DELETED_PATH "/{topic}/restore", cnk_rest_restore_post, ON(TOPIC, NONE),
     "Restore a deleted topic, by default the newest of this name. Its retention then deletes expiring_messages", "",
     BODY("Restore", "{\"config\":{\"retention.ms\":\"-1\"}}"), 200, "Restored",
     "{\"topic\":\"orders\"," TOPIC_ID ",\"partitions\":6,\"messages\":48121,\"expiring_messages\":0,"
     "\"groups_to_restart\":[]}"},
    {"GET", "/admin/groups", cnk_rest_groups_get, ON(GROUP, NONE), "All groups", PARTIAL, NULL, 200, "Groups",
     "{\"groups\":[{\"group\":\"billing\",\"state\":\"Stable\",\"type\":\"classic\"}]}"},
    {"GET", "/admin/groups/{group}", cnk_rest_group_get, ON(GROUP, DESCRIBE), "How far a group is", PARTIAL, NULL, 200,
     "Group",
     "{\"group\":\"billing\",\"state\":\"Stable\",\"partitions\":[{\"topic\":\"orders\",\"partition\":0,\"offset\":"
     "48000,"
     "\"end\":48121,\"lag\":121}],\"lag\":121}"},
    {"DELETE", "/admin/groups/{group}", cnk_rest_group_delete, ON(GROUP, DELETE),
     "Delete a group that has no members, with its offsets", "", NULL, 200, "Empty", "{}"},
    {"POST", "/admin/groups/{group}/offsets", cnk_rest_group_offsets_post, ON(GROUP, READ),
     "Set the offsets of a group that has no members", "",
     BODY("GroupOffsets", "{\"offsets\":[{\"topic\":\"orders\",\"partition\":0,\"offset\":0}]}"), 200, "Empty", "{}"},
    {"GET", CNK_REST_LINKS_PATH, cnk_rest_links_get, ON(CLUSTER, DESCRIBE),
     "All links, with the state and the lag of each partition", LINK_TOPICS, NULL, 200, "Links", LINKS},
    {"GET", CNK_REST_LINKS_PATH "/{link}", cnk_rest_links_get, ON(CLUSTER, DESCRIBE), "The same for one link",
     LINK_TOPICS, NULL, 200, "Links", LINKS},
    {"PATCH", CNK_REST_LINKS_PATH "/{link}", cnk_rest_link_patch, ON(CLUSTER, ALTER),
     "Change a link's options on all nodes; null takes an option back", "",
     BODY("LinkChange", "{\"options\":{\"follow\":\"orders*\"}}"), 200, "Empty", "{}"},
    {"DELETE", CNK_REST_LINKS_PATH "/{link}", cnk_rest_link_delete, ON(CLUSTER, ALTER),
     "Remove a link's stored options, and stop forwarding its topics. No record is deleted",
     LINK_TOPICS "," QUERY("force", "true: also if records are not forwarded yet"), NULL, 200, "LinkRemoval",
     "{\"released\":[\"readings\"],\"unsent\":0,\"read_only\":[]}"},
    {"POST", CNK_REST_LINKS_PATH "/{link}/skip", cnk_rest_link_skip, ON(CLUSTER, ALTER),
     "Leave out the records at which partitions have stopped", "", BODY("LinkSkip", "{\"topics\":\"orders\"}"), 200,
     "LinkOutcomes", LINK_OUTCOMES},
    {"POST", CNK_REST_LINKS_PATH "/{link}/reset", cnk_rest_link_reset, ON(CLUSTER, ALTER),
     "Move the position from which partitions are forwarded", "",
     BODY("LinkReset", "{\"topics\":\"orders\",\"to\":\"earliest\"}"), 200, "LinkOutcomes", LINK_OUTCOMES},
    {"POST", CNK_REST_LINKS_PATH "/{link}/promote", cnk_rest_link_promote, ON(CLUSTER, ALTER),
     "Let following topics take records from clients. Repeat it until `done` is true", "",
     BODY("LinkPromote", "{\"topics\":\"orders*\"}"), 200, "LinkPromotion", "{\"done\":true}"},
    {"GET", "/admin/clients", cnk_rest_clients_get, ON(CLUSTER, DESCRIBE),
     "The clients that push their metrics to this node, each with its last push", "", NULL, 200, "Clients",
     "{\"node_id\":1,\"clients\":[{\"client_instance_id\":\"b0yfQ0mVQ3mzYtDbXh0d5g\",\"interval_ms\":10000,"
     "\"terminated\":false,\"client_id\":\"billing\",\"principal\":\"User:alice\",\"pushed_ms\":1760000000000,"
     "\"metrics\":[{\"name\":\"org.apache.kafka.producer.record.queue.time.avg\",\"labels\":{},\"value\":4.5}]}]}"},
    {"GET", "/admin/users", cnk_rest_users_get, ON(CLUSTER, DESCRIBE), "The users that have a stored password", "",
     NULL, 200, "Users", "{\"users\":[\"alice\"]}"},
    {"POST", "/admin/users", cnk_rest_user_post, ON(CLUSTER, ALTER), "Make a user, or give one another password", "",
     "{\"type\":\"object\",\"required\":[\"user\",\"password\"],\"additionalProperties\":false,\"properties\":{"
     "\"user\":{\"type\":"
     "\"string\",\"minLength\":1},\"password\":{\"type\":\"string\",\"minLength\":1}"
     "},"
     "\"example\":{\"user\":\"alice\",\"password\":\"wonderland\"}}",
     201, "Empty", "{}"},
    {"DELETE", "/admin/users/{user}", cnk_rest_user_delete, ON(CLUSTER, ALTER), "Delete a user", "", NULL, 200, "Empty",
     "{}"},
    {"GET", "/admin/acls", cnk_rest_acls_get, ON(CLUSTER, DESCRIBE), "All ACLs, and whether the node checks them", "",
     NULL, 200, "Acls",
     "{\"enforced\":true,\"acls\":[{\"principal\":\"User:alice\",\"operation\":\"READ\",\"resource\":\"topic\","
     "\"name\":\"orders\"}]}"},
    {"PATCH", "/admin/acls", cnk_rest_acls_patch, ON(CLUSTER, ALTER), "Add and remove ACLs, all at once", "",
     BODY("AclChange", "{\"add\":[{\"principal\":\"User:alice\",\"operation\":\"READ\",\"resource\":\"topic\",\"name\":"
                       "\"orders\"}]}"),
     200, "AclsChanged", "{}"},
    {"GET", "/admin/acls/check", cnk_rest_acls_check, ON(CLUSTER, DESCRIBE), "Whether a user may do something, and why",
     ACL_USER "," ACL_ACTION, NULL, 200, "Verdict", "{\"allowed\":true,\"reason\":\"an ACL allows it\"}"},
    {"GET", "/admin/quotas", cnk_rest_quotas_get, ON(CLUSTER, DESCRIBE_CONFIGS),
     "All quotas. An empty name stands for the default", "", NULL, 200, "Quotas",
     "{\"quotas\":[{\"user\":\"alice\",\"producer_byte_rate\":1000000}]}"},
    {"PATCH", "/admin/quotas", cnk_rest_quotas_patch, ON(CLUSTER, ALTER_CONFIGS),
     "Set the quotas of a user, a client or both; null removes one", "",
     BODY("QuotaChange", "{\"user\":\"alice\",\"producer_byte_rate\":1000000}"), 200, "Empty", "{}"},
    {"GET", "/admin/options", cnk_rest_options_get, ON(CLUSTER, DESCRIBE_CONFIGS),
     "The broker's options, as they stand", QUERY("prefix", "of their names"), NULL, 200, "Options",
     "{\"log.retention.ms\":\"604800000\"}"},
    {"POST", "/admin/options", cnk_rest_options_post, ON(CLUSTER, ALTER_CONFIGS),
     "Change options while the broker runs: the address has name=value for each; an empty value takes it back", "",
     NULL, 200, "Empty", "{}"},
    {"GET", "/admin/backup", cnk_rest_backup_get, ON(CLUSTER, DESCRIBE),
     "Of which time the object store has a copy of the data directory", "", NULL, 200, "Backup",
     "{\"made_ms\":1798101779283,\"failure\":\"\",\"node_id\":1}"},
    {"POST", "/admin/backup", cnk_rest_backup_post, ON(CLUSTER, ALTER), "Copy the data directory now", "", NULL, 202,
     "BackupBegun", "{\"since\":1798101779283}"},
    {"GET", "/admin/erase", cnk_rest_erase_get, ON(CLUSTER, ALTER),
     "The progress of the last erasure, and what remains", "", NULL, 200, "Erasure",
     "{\"state\":\"done\",\"complete\":true,\"nodes\":[{\"node_id\":1,\"step\":\"done\",\"left\":0}],\"remains\":[],"
     "\"not_covered\":\"…\",\"node_id\":1}"},
    {"POST", "/admin/erase", cnk_rest_erase_post, ON(CLUSTER, ALTER),
     "Remove the bytes of all deleted records, on all nodes", "", NULL, 202, "Progress", "{\"status\":\"erasing\"}"},
    {"GET", "/admin/compaction", cnk_rest_compaction_get, ON(CLUSTER, DESCRIBE),
     "What is still to be compacted on this node", ALL_NODES, NULL, 200, "Compaction",
     "{\"running\":false,\"partitions\":[],\"node_id\":1}"},
    {"POST", "/admin/compaction", cnk_rest_compaction_post, ON(CLUSTER, ALTER), "Compact all that there is, now",
     ALL_NODES, NULL, 202, "Progress", "{\"status\":\"compacting\"}"}};

enum { ROUTES = sizeof routes / sizeof routes[0], PARAMETER_BYTES = 64 };

/* ---- /openapi.json ---------------------------------------------------------------------------------------------------- */

#define MISSING                                                                                                        \
    "\"missing\":{\"description\":\"With 503: the partitions or nodes that did not answer. The known figures stand "   \
    "beside "                                                                                                          \
    "it\",\"type\":\"array\",\"items\":{\"type\":\"object\",\"required\":[\"node\",\"reason\"],\"properties\":{"       \
    "\"topic\":{\"type\":\"string\"},\"partition\":{\"type\":\"integer\"},"                                            \
    "\"node\":{\"type\":\"integer\",\"nullable\":true},\"reason\":{\"type\":\"string\"}}}}"

static void put_parameters(cnk_writer *w, const cnk_rest_route_doc *t, const cnk_writer *query) {
    const char *name = strchr(t->path, '{');
    if (!name && query->len == 0) return;
    cnk_json_array(w, "parameters");
    if (name) {
        cnk_json_object(w, NULL);
        cnk_json_text(w, "name", (cnk_text){name + 1, strcspn(name + 1, "}")});
        cnk_json_string(w, "in", "path");
        cnk_json_bool(w, "required", true);
        cnk_json_raw(w, "schema", "{\"type\":\"string\"}");
        cnk_json_object_end(w);
    }
    cnk_json_splice(w, query->data, query->len);
    cnk_json_array_end(w);
}

static void put_content(cnk_writer *w, const cnk_rest_route_doc *t, bool of_request) {
    cnk_json_object(w, "content");
    cnk_json_object(w, "application/json");
    if (of_request) {
        cnk_json_raw(w, "schema", t->body);
    } else {
        cnk_json_object(w, "schema");
        cnk_json_stringf(w, "$ref", "#/components/schemas/%s", t->type);
        cnk_json_object_end(w);
        cnk_json_raw(w, "example", t->answer);
    }
    cnk_json_object_end(w);
    cnk_json_object_end(w);
}

static void put_route(cnk_writer *w, const cnk_rest_route_doc *t, const cnk_writer *query) {
    char method[8], status[12];
    size_t n = 0;
    for (; t->method[n]; n++) method[n] = (char)(t->method[n] | 0x20);
    method[n] = '\0';
    snprintf(status, sizeof status, "%d", t->status);
    cnk_json_line(w);
    cnk_json_object(w, method);
    cnk_json_string(w, "summary", t->summary);
    if (strcmp(t->method, "GET") == 0)
        cnk_json_raw(w, "security", "[{\"key\":[]},{\"login\":[]},{}]"); /* for this machine */
    put_parameters(w, t, query);
    if (t->body) {
        cnk_json_object(w, "requestBody");
        cnk_json_bool(w, "required", true);
        put_content(w, t, true);
        cnk_json_object_end(w);
    }
    cnk_json_object(w, "responses");
    cnk_json_object(w, status);
    cnk_json_string(w, "description", "It is done, or has begun");
    put_content(w, t, false);
    cnk_json_object_end(w);
    cnk_json_raw(w, "default", "{\"$ref\":\"#/components/responses/Error\"}");
    cnk_json_object_end(w);
    cnk_json_object_end(w);
}

static bool next_admin_route(size_t *it, cnk_writer *parameters, cnk_rest_route_doc *ret_doc) {
    if (*it == ROUTES) return false;
    const route *t = &routes[(*it)++];
    cnk_write_bytes(parameters, t->query, strlen(t->query));
    *ret_doc = (cnk_rest_route_doc){t->method, t->path, t->summary, t->body, t->status, t->type, t->answer};
    return true;
}

static void put_paths(cnk_writer *w, cnk_rest_route_source *source) {
    const char *open = NULL; /* the path whose object is open */
    cnk_rest_route_doc t;
    cnk_writer query;
    cnk_writer_growing(&query, 0);
    for (size_t it = 0; source(&it, &query, &t); query.len = 0) {
        if (!open || strcmp(t.path, open) != 0) {
            if (open) cnk_json_object_end(w);
            cnk_json_line(w);
            cnk_json_object(w, open = t.path);
        }
        put_route(w, &t, &query);
    }
    if (open) cnk_json_object_end(w);
    if (query.error) w->error = query.error;
    cnk_writer_free(&query);
}

int cnk_rest_openapi(cnk_http_request *r, cnk_rest_route_source *more) {
    const char *why;
    const int status = cnk_api_admit(r, API_AREA_OPENAPI, &why);
    if (status != 200) return cnk_http_refuse(r, status, why);
    cnk_json_object(r->body, NULL);
    cnk_json_string(r->body, "openapi", "3.0.3");
    cnk_json_object(r->body, "info");
    cnk_json_string(r->body, "title", "Chronik");
    cnk_json_string(r->body, "version", CNK_VERSION);
    cnk_json_string(r->body, "description",
                    "What administrators ask. Show the key, or log in. Without users and ACLs, this machine may read "
                    "without either.");
    cnk_json_object_end(r->body);
    cnk_json_raw(r->body, "security", "[{\"key\":[]},{\"login\":[]}]");
    cnk_json_object(r->body, "components");
    cnk_json_raw(r->body, "securitySchemes",
                 "{\"login\":{\"type\":\"http\",\"scheme\":\"basic\"},"
                 "\"key\":{\"type\":\"apiKey\",\"in\":\"header\",\"name\":\"X-API-Key\"}}");
    cnk_json_raw(r->body, "responses",
                 "{\"Error\":{\"description\":\"It was refused, or could not be done\","
                 "\"content\":{\"application/json\":{\"schema\":{\"type\":\"object\",\"required\":[\"error\"],"
                 "\"properties\":{\"error\":{\"type\":\"string\"}," MISSING "}}}}}}");
    cnk_json_key(r->body, "schemas");
    cnk_api_types_put(r->body);
    cnk_json_object_end(r->body);
    cnk_json_object(r->body, "paths");
    put_paths(r->body, next_admin_route);
    put_paths(r->body, more);
    cnk_json_object_end(r->body);
    cnk_json_finish(r->body);
    return 200;
}

/* ---- requests ---------------------------------------------------------------------------------------------------------- */

/* Notes the path's name, if it has one. */
static bool match_route(cnk_http_request *r, const route *t) {
    const size_t len = strcspn(t->path, "{");
    r->name[0] = '\0';
    if (strncmp(r->path, t->path, len) != 0) return false;
    if (!t->path[len]) return !r->path[len];
    const char *name = r->path + len, *behind = name + strcspn(name, "/");
    char decoded[CNK_HTTP_TARGET_MAX];
    snprintf(decoded, sizeof decoded, "%.*s", (int)(behind - name), name);
    const size_t name_len = cnk_http_decode(decoded);
    if (strcmp(behind, t->path + strcspn(t->path, "}") + 1) != 0) return false;
    if (name_len != strlen(decoded) || name_len >= sizeof r->name) return false;
    memcpy(r->name, decoded, name_len);
    r->name[name_len] = '\0';
    return r->name[0] != '\0';
}

static bool changes_nodes(const route *t) {
    return t->run == cnk_rest_admin_nodes || t->run == cnk_rest_admin_add_node ||
           t->run == cnk_rest_admin_remove_node || t->run == cnk_rest_admin_rebalance ||
           t->run == cnk_rest_admin_recover || t->run == cnk_rest_admin_shrink;
}

/* Encoding changes nothing, and the operations of the other two write the audit log. */
static bool is_audited(const route *t) {
    return strcmp(t->method, "GET") != 0 && t->run != cnk_rest_encode_post && t->run != cnk_rest_restore_post &&
           t->run != cnk_rest_purge;
}

/* A request for a dry run is refused before it gets here, so a parameter of that name is switched off. */
static bool takes_parameter(const route *t, const char *name) {
    char entry[PARAMETER_BYTES + sizeof QUERY_HEAD("")];
    snprintf(entry, sizeof entry, QUERY_HEAD("%s"), name);
    return !name[0] || strstr(t->query, entry) || strcmp(name, "_") == 0 || strcmp(name, "pretty") == 0 ||
           strcmp(name, "partial") == 0 || cnk_http_asks_for_dry_run(name);
}

static bool may_discard(const route *t) {
    return strcmp(t->method, "DELETE") == 0 || t->run == cnk_rest_trim_post || t->run == cnk_rest_restore_post ||
           t->run == cnk_rest_erase_post || strstr(t->path, "{link}/");
}

/* Returns whether a parameter of this name stands for a member that the request's body lacks. */
static bool is_misplaced(const cnk_http_request *r, const route *t, const char *name) {
    char member[PARAMETER_BYTES + 2];
    snprintf(member, sizeof member, "%s\"", name);
    if (!t->body || cnk_http_text_has(r->content, cnk_text_of(member))) return false;
    if (strncmp(t->body, BODY_HEAD, strlen(BODY_HEAD)) == 0) {
        const char *type = t->body + strlen(BODY_HEAD);
        return cnk_api_type_has_member((cnk_text){type, strcspn(type, "\"")}, name);
    }
    for (const char *at = t->body; (at = strstr(at + 1, name));)
        if (at[-1] == '"' && strncmp(at + strlen(name), "\":{", 3) == 0) return true;
    return (t->run == cnk_rest_topic_post || t->run == cnk_rest_topic_patch) &&
           cnk_topic_option_find(name, strlen(name));
}

/* A body or a parameter may be meant to narrow a deletion. To ignore it would delete more than the user has asked for.
 * Other routes refuse only a parameter that belongs in the body, since released programs may send harmless ones. */
static int run_if_understood(cnk_http_request *r, const route *t) {
    char name[PARAMETER_BYTES], why[PARAMETER_BYTES + 160];
    if (may_discard(t) && !t->body && cnk_rest_has_body(r))
        return cnk_http_refuse(
            r, 400,
            "this request takes no body, so nothing was changed. /openapi.json lists the parameters of its address");
    for (const char *at = r->query; *at; at += strcspn(at, "&"), at += *at == '&') {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(at, "=&"), at);
        if (takes_parameter(t, name) || !(may_discard(t) || is_misplaced(r, t, name))) continue;
        snprintf(why, sizeof why, "this request has no parameter '%s', so nothing was changed. %s /openapi.json", name,
                 t->body ? "It takes its arguments as JSON in the body; see" : "See");
        return cnk_http_refuse(r, 400, why);
    }
    return t->run(r);
}

static int run(cnk_http_request *r, const route *t) {
    const char *name = t->resource == CNK_RESOURCE_CLUSTER ? CNK_CLUSTER_NAME : r->name;
    /* Without ACLs every client of Kafka can make itself a user. That must not let a node in. */
    if (changes_nodes(t) && r->principal && !cnk_api_of(r)->rt->authorizer.enforced) {
        cnk_api_audit_request(r, "refused");
        return cnk_http_refuse(r, 403,
                               "without an authorizer, a login may not change the nodes: send the key as X-API-Key");
    }
    r->route = t->path;
    const int status =
        t->right == CNK_RIGHT_NONE || cnk_api_authorize(r, t->right, t->resource, name) ? run_if_understood(r, t) : 403;
    if (status == 403)
        r->text = false;
    else if (is_audited(t) && (status == CNK_HTTP_LATER || status < 300))
        cnk_api_audit_request(r, "changed");
    return status;
}

int cnk_rest_admin(cnk_http_request *r) {
    const bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
    bool known = false;
    const char *why;
    const int status = cnk_api_admit(r, reads ? API_AREA_ADMIN_READ : API_AREA_ADMIN_CHANGE, &why);
    if (status == 401 || status == 403) cnk_api_audit_request(r, "refused");
    if (status != 200) return cnk_http_refuse(r, status, why);
    if (cnk_api_of(r)->admin_count >= CNK_API_WAITING_MAX) return cnk_http_refuse(r, 429, CNK_API_TOO_MANY);
    r->text = reads && cnk_http_wants_text(r->head);
    for (size_t i = 0; i < ROUTES; i++) {
        if (!match_route(r, &routes[i])) continue;
        known = true;
        if (strcmp(reads ? "GET" : r->method, routes[i].method) == 0) return run(r, &routes[i]);
    }
    r->text = false;
    if (!known) return cnk_http_refuse(r, 404, "there is no such path; /openapi.json has them all");
    size_t n = 0;
    for (size_t i = 0; i < ROUTES; i++)
        if (match_route(r, &routes[i]))
            n += (size_t)snprintf(r->allow + n, sizeof r->allow - n, "%s%s", n ? ", " : "Allow: ", routes[i].method);
    snprintf(r->allow + n, sizeof r->allow - n, "\r\n");
    r->headers = r->allow;
    return cnk_http_refuse(r, 405, "this path takes other methods; /openapi.json has them all");
}

bool cnk_rest_path_is_fixed(const char *path) {
    static const char *const fixed[] = {"/admin", "/health", "/metrics", "/openapi.json", "/ready"};
    for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++)
        if (strcmp(path, fixed[i]) == 0) return true;
    return false;
}
