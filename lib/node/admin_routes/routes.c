/* The routes below /admin that the calls of chronik/admin.h run. */
#include "node/admin_routes/handlers.h"

#define TOPIC_ID "\"id\":\"b0yfQ0mVQ3mzYtDbXh0d5g\""
#define LIMIT(name) CNK_API_TEXT(name, "a value, or default; left out, it stays as it is")
#define BARE(name)                                                                                                     \
    { name, CNK_HTTP_FLAG, .words = CNK_HTTP_EMPTY_WORD "yes", .description = "without a value" }

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("POST", "/admin/nodes", ADMIN_CHANGE, CHANGES_NODES, CLUSTER, ALTER), .handler = &cnk_manage_nodes,
     .flags = CNK_API_PATIENT,
     CNK_API_PARAMETERS(
         CNK_API_TEXT("add", "the id of a node, or the host of one that waits"), CNK_API_TEXT("remove", "an id"),
         CNK_API_TEXT("replace", "an id"), BARE("rebalance"), BARE("upgrade"),
         CNK_API_TEXT("begin", "on a single node: its address, at which the nodes of its new cluster reach it"),
         CNK_API_TEXT("cancel", "the id of a node that is being removed, or all"),
         CNK_API_FLAG("force", "with remove: begin though nodes or room are lacking"),
         CNK_API_FLAG("accept-loss", "with replace or remove: give up the last copy of records")),
     .summary =
         "Let a node in, take it out, give it an empty disk, spread the partitions, or use a new release's features",
     .status = 202, .type = "Progress", .example = "{\"status\":\"node 4 is let in\"}"},

    {CNK_API_ROUTE("POST", "/admin/shrink", ADMIN_CHANGE, CHANGES_NODES, CLUSTER, ALTER), .handler = &cnk_manage_shrink,
     .flags = CNK_API_PATIENT,
     CNK_API_PARAMETERS({"nodes", CNK_HTTP_NUMBER, 1, INT32_MAX, .description = "how many stay"}),
     .summary = "Remove the nodes with the highest ids, one step at a time. Repeat it while the status is 202",
     .type = "Progress", .example = "{\"done\":true,\"status\":\"the cluster has 3 nodes\"}"},

    {CNK_API_ROUTE("POST", "/admin/recover", RECOVERY, CHANGES_NODES, CLUSTER, ALTER), .handler = &cnk_manage_recover,
     .flags = CNK_API_BEFORE_READY | CNK_API_PLAIN_TEXT,
     CNK_API_PARAMETERS(
         {"lost", CNK_HTTP_TEXTS, .description = "the ids of the lost nodes: 2,3"},
         CNK_API_FLAG("yes", "true carries the plan out"),
         CNK_API_FLAG("empty", "true lets partitions without a surviving replica begin empty"),
         CNK_API_FLAG("accept-loss", "true, alone: this node's halted partitions give up their lost records")),
     .summary = "Go on from the surviving replicas after a majority is lost for good. Acknowledged records may be lost",
     .type = "Recovery",
     .example = "{\"changed\":false,\"complete\":true,\"aborted\":0,\"metadata_node\":1,\"partitions\":[{\"state\":"
                "\"survives\",\"topic\":\"orders\",\"partition\":0,\"node\":1,\"end_offset\":48121,\"newest_ms\":"
                "1798106400000}]}"},

    {CNK_API_ROUTE("GET", "/admin/topics/{topic}/deletion", ADMIN_READ, READS, TOPIC, DESCRIBE),
     .handler = &cnk_manage_deletion_get, CNK_API_PARAMETERS(CNK_API_PARTIAL),
     .summary = "How much a deletion of the topic would remove, and whether it could be undone",
     .type = "DeletionPreview",
     .example = "{" TOPIC_ID ",\"messages\":48121,\"bytes\":9624200,\"end_offset_sum\":50000,"
                "\"restorable_for_ms\":86400000}"},

    {CNK_API_ROUTE("GET", "/admin/topics/{topic}/expiry", ADMIN_READ, READS, TOPIC, DESCRIBE),
     .handler = &cnk_manage_expiry_get,
     CNK_API_PARAMETERS(LIMIT("retention.ms"), LIMIT("retention.bytes"), LIMIT("cleanup.policy"), CNK_API_PARTIAL),
     .summary = "About how much retention would delete now, with these options", .type = "ExpiryPreview",
     .example = "{\"messages\":40000,\"bytes\":8000000,\"messages_total\":48121,\"bytes_total\":9624200,"
                "\"start_offset_sum\":41879}"},

    {CNK_API_ROUTE("GET", "/admin/deleted-topics", ADMIN_READ, READS, ANY, NONE), .handler = &cnk_manage_deleted_get,
     CNK_API_PARAMETERS(CNK_API_TEXT("topic", "only those of this name"), CNK_API_PARTIAL),
     .summary = "The deleted topics that can be restored, the newest deletion first", .type = "DeletedTopics",
     .example = "{\"topics\":[{\"topic\":\"orders\"," TOPIC_ID
                ",\"user\":\"User:alice\",\"deleted_ms\":1798106400000,\"until_ms\":1798192800000,\"partitions\":6,"
                "\"messages\":48121,\"bytes\":9624200}]}"},

    {CNK_API_ROUTE("DELETE", "/admin/deleted-topics/{topic}", ADMIN_CHANGE, DISCARDS, TOPIC, DELETE),
     .handler = &cnk_manage_purge, .flags = CNK_API_AUDITS_ITSELF,
     CNK_API_PARAMETERS(CNK_API_TEXT("id", "only the one with this id")),
     .summary = "Remove the deleted topics of this name for good", .type = "Purged",
     .example = "{\"purged\":[\"b0yfQ0mVQ3mzYtDbXh0d5g\"]}"},

    {CNK_API_ROUTE("POST", "/admin/deleted-topics/{topic}/restore", ADMIN_CHANGE, DISCARDS, ANY, NONE),
     .handler = &cnk_manage_restore_post, .flags = CNK_API_AUDITS_ITSELF | CNK_API_OPTIONAL_BODY,
     .summary =
         "Restore a deleted topic, by default the newest of this name. Its retention then deletes expiring_messages",
     CNK_API_BODY("Restore", "{\"config\":{\"retention.ms\":\"-1\"}}"), .type = "Restored",
     .example = "{\"topic\":\"orders\"," TOPIC_ID
                ",\"partitions\":6,\"messages\":48121,\"expiring_messages\":0,\"groups_to_restart\":[]}"},

    {CNK_API_ROUTE("GET", "/admin/users", ADMIN_READ, READS, CLUSTER, DESCRIBE), .respond = cnk_manage_users_get,
     CNK_API_PARAMETERS(CNK_API_TEXT("user", "only this one. It adds `digest`, which differs after each new password")),
     .summary = "The users that have a stored password", .type = "Users", .example = "{\"users\":[\"alice\"]}"},

    {CNK_API_ROUTE("POST", "/admin/users", ADMIN_CHANGE, CHANGES, CLUSTER, ALTER), .handler = &cnk_manage_user_post,
     .summary = "Make a user, or give one another password",
     .body = "{\"type\":\"object\",\"required\":[\"user\",\"password\"],\"additionalProperties\":false,\"properties\":{"
             "\"user\":{\"type\":\"string\",\"minLength\":1},\"password\":{\"type\":\"string\",\"minLength\":1}},"
             "\"example\":{\"user\":\"alice\",\"password\":\"wonderland\"}}",
     .status = 201, .type = "Empty", .example = "{}"},

    {CNK_API_ROUTE("DELETE", "/admin/users/{user}", ADMIN_CHANGE, DISCARDS, CLUSTER, ALTER),
     .handler = &cnk_manage_user_delete, .summary = "Delete a user", .type = "Empty", .example = "{}"},

    {0}};

const cnk_api_table cnk_manage_routes = {CNK_API_ADMIN_TABLE, .routes = routes};
