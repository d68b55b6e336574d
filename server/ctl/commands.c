/* The table of commands, and that of options. Parsing, help, completion and the manual follow them. */
#include "commands.h"

#include <stddef.h>

#include "acl.h"
#include "complete.h"
#include "config.h"
#include "consume.h"
#include "daemon.h"
#include "group.h"
#include "produce.h"
#include "retry.h"
#include "token.h"
#include "topic.h"
#include "user.h"

#define O(option) (UINT64_C(1) << CTL_##option)

const ctl_option_row ctl_option_rows[CTL_OPTIONS] = {
    [CTL_BROKERS] =
        {'b', "bootstrap-servers", "HOST:PORT,…",
         "The broker, or several brokers of a cluster. Unset: $CHRONIK_BOOTSTRAP_SERVERS, or localhost:9092."},
    [CTL_COMMAND_CONFIG] = {0, "command-config", "FILE",
                            "Properties of a Kafka client, for logins and TLS. Unset: $CHRONIK_COMMAND_CONFIG."},
    [CTL_PROPERTY] = {'X', "property", "NAME=VALUE", "A property of a Kafka client. May be given more than once."},
    [CTL_TOKEN_FILE] = {0, "token-file", "FILE", "Log in with the token (JWT) in this file."},
    [CTL_JSON] = {0, "json", NULL, "Print JSON; produce: read a line of JSON for each record, as consume prints it."},
    [CTL_YES] = {'y', "yes", NULL, "Do not ask for confirmation."},
    [CTL_TIMEOUT] = {0, "timeout", "SECONDS", "How long to wait for an answer. Default: 30."},
    [CTL_HELP] = {'h', "help", NULL, "Print the command's usage."},
    [CTL_PARTITIONS] = {'p', "partitions", "COUNT", "The number of partitions. Unset: the broker's default."},
    [CTL_REPLICAS] = {'r', "replication-factor", "COUNT",
                      "The number of replicas of each partition. Unset: the broker's default."},
    [CTL_CONFIG] = {'c', "config", "NAME=VALUE",
                    "An option of the topic, for example retention.ms=7d. May be given more than once."},
    [CTL_IF_NOT_EXISTS] = {0, "if-not-exists", NULL, "Leave a topic that exists as it is."},
    [CTL_IF_EXISTS] = {0, "if-exists", NULL, "Do not fail if it does not exist."},
    [CTL_ALL] = {'a', "all", NULL, "Include internal topics, or options at their defaults."},
    [CTL_BROKER] = {0, "broker", "ID", "Options of this broker instead of a topic's; all: those of every broker."},
    [CTL_TOPIC] = {'t', "topic", "NAME", "Only this topic. orders-* means all topics with that prefix."},
    [CTL_GROUP] = {'g', "group", "NAME", "The group. consume resumes at its offsets; config takes its options."},
    [CTL_SHARE] = {0, "share", NULL, "The group is a share group: a queue."},
    [CTL_TO] = {0, "to", "POSITION",
                "The group's new position: start, end, an offset, -10 (ten before the end), +1 (skip a record), 2h "
                "(two hours ago), or a time."},
    [CTL_DRY_RUN] = {0, "dry-run", NULL, "Print the changes without making them."},
    [CTL_PARTITION] = {'p', "partition", "NUMBER", "Only this partition."},
    [CTL_KEY] = {'k', "key", "KEY", "The key of all records."},
    [CTL_KEY_SEPARATOR] = {'K', "key-separator", "TEXT", "Each line is a key, this text, and a value."},
    [CTL_HEADER] = {'H', "header", "NAME=VALUE", "A header of all records. May be given more than once."},
    [CTL_COMPRESSION] = {'z', "compression", "CODEC", "gzip, snappy, lz4 or zstd."},
    [CTL_FROM] =
        {0, "from", "POSITION",
         "Where to begin: start, end, an offset, -10 (the last ten of each partition), 2h (two hours ago), or a time "
         "like 2026-12-24T18:30."},
    [CTL_FOLLOW] = {'f', "follow", NULL, "Wait for new records until Ctrl-C. Without --from, print only new records."},
    [CTL_COUNT] = {'n', "count", "NUMBER", "Stop after this number of records."},
    [CTL_LONG] = {'l', "long", NULL, "A line with time, topic/partition/offset, key, headers and value."},
    [CTL_FORMAT] = {'F', "format", "TEXT",
                    "The format of each record: %t topic, %p partition, %o offset, %T time, %k key, %v or %s value, %h "
                    "headers, \\n, \\t."},
    [CTL_TRANSACTIONAL_ID] = {0, "transactional-id", "NAME", "The ACL applies to this transactional id."},
    [CTL_CLUSTER] = {0, "cluster", NULL, "The ACL applies to the cluster."},
    [CTL_HOST] = {0, "host", "ADDRESS", "The ACL applies only to clients at this address."},
    [CTL_DENY] = {0, "deny", NULL, "Deny the operation, even if another ACL allows it."},
    [CTL_KEY_FILE] = {0, "key-file", "FILE", "The private key. Default: token-key.pem."},
    [CTL_JWKS_FILE] = {0, "jwks-file", "FILE", "The public keys, to which the new one is added. Default: jwks.json."},
    [CTL_FOR] = {0, "for", "TIME", "How long the token is valid, for example 15m or 30d. Default: 1h."},
    [CTL_ISSUER] = {0, "issuer", "NAME", "The token's claim iss. Default: chronik."},
    [CTL_AUDIENCE] = {0, "audience", "NAME", "The token's claim aud. Default: chronik."},
    [CTL_MECHANISM] = {0, "mechanism", "NAME", "SCRAM-SHA-256 or SCRAM-SHA-512. Unset: both."},
};

const ctl_command ctl_commands[] = {
    {"topic", "create", "TOPIC…", 1, -1, O(PARTITIONS) | O(REPLICAS) | O(CONFIG) | O(IF_NOT_EXISTS), ctl_topic_create,
     "Make topics.", false},
    {"topic", "list", "", 0, 0, O(ALL), ctl_topic_list, "All topics.", false},
    {"topic", "describe", "TOPIC…", 1, -1, 0, ctl_topic_describe, "Partitions, offsets, and the options that are set.",
     false},
    {"topic", "alter", "TOPIC", 1, 1, O(PARTITIONS) | O(CONFIG), ctl_topic_alter, "Add partitions, or set options.",
     false},
    {"topic", "delete", "TOPIC…", 1, -1, O(IF_EXISTS), ctl_topic_delete, "Delete topics and all their records.", false},
    {"group", "list", "", 0, 0, 0, ctl_group_list, "All groups, with their lag and type.", false},
    {"group", "describe", "GROUP…", 1, -1, 0, ctl_group_describe,
     "A group's offset, lag and consumer for each partition.", false},
    {"group", "reset", "GROUP", 1, 1, O(TO) | O(SHARE) | O(TOPIC) | O(PARTITION) | O(DRY_RUN), ctl_group_reset,
     "Move a group's committed offsets.", false},
    {"group", "retry", "GROUP", 1, 1, O(DRY_RUN), ctl_group_retry, "Produce a share group's dead letters again.",
     false},
    {"group", "delete", "GROUP…", 1, -1, 0, ctl_group_delete, "Delete groups and their committed offsets.", false},
    {"produce", NULL, "TOPIC [VALUE…]", 1, -1, O(KEY) | O(KEY_SEPARATOR) | O(HEADER) | O(PARTITION) | O(COMPRESSION),
     ctl_produce, "Write records: the values, or each line of standard input.", false},
    {"consume", NULL, "TOPIC…", 1, -1,
     O(FROM) | O(FOLLOW) | O(COUNT) | O(GROUP) | O(SHARE) | O(PARTITION) | O(LONG) | O(FORMAT), ctl_consume,
     "Print the records up to the current end.", false},
    {"config", "get", "[TOPIC] [OPTION…]", 0, -1, O(BROKER) | O(GROUP) | O(ALL), ctl_config_get,
     "The options that are set.", false},
    {"config", "set", "[TOPIC] NAME=VALUE…", 1, -1, O(BROKER) | O(GROUP), ctl_config_set,
     "Set options: retention.ms=7d.", false},
    {"config", "unset", "[TOPIC] OPTION…", 1, -1, O(BROKER) | O(GROUP), ctl_config_unset,
     "Reset options to their defaults.", false},
    {"acl", "list", "[USER]", 0, 1, O(TOPIC) | O(GROUP) | O(TRANSACTIONAL_ID) | O(CLUSTER), ctl_acl_list,
     "The ACLs: each user's allowed and denied operations.", false},
    {"acl", "add", "USER OPERATION…", 2, -1, O(TOPIC) | O(GROUP) | O(TRANSACTIONAL_ID) | O(CLUSTER) | O(HOST) | O(DENY),
     ctl_acl_add, "Allow a user to produce, to consume, or a single operation like read.", false},
    {"acl", "remove", "USER [OPERATION…]", 1, -1,
     O(TOPIC) | O(GROUP) | O(TRANSACTIONAL_ID) | O(CLUSTER) | O(HOST) | O(DENY), ctl_acl_remove,
     "Remove ACLs that allow or deny.", false},
    {"user", "list", "", 0, 0, 0, ctl_user_list, "Users who log in with SCRAM.", false},
    {"user", "add", "USER", 1, 1, O(MECHANISM), ctl_user_add,
     "Create a user, or change a password. The password comes from a prompt, or from the first line of standard input.",
     false},
    {"user", "delete", "USER…", 1, -1, 0, ctl_user_delete, "Delete users, so that they cannot log in.", false},
    {"token", "key", "", 0, 0, O(KEY_FILE) | O(JWKS_FILE), ctl_token_key,
     "Make a key that signs tokens. It prints the options with which a broker accepts them.", false},
    {"token", "sign", "USER", 1, 1, O(KEY_FILE) | O(FOR) | O(ISSUER) | O(AUDIENCE), ctl_token_sign,
     "Print a token that logs in as this user.", false},
    {"cluster", "status", "", 0, 0, 0, ctl_cluster, "The nodes, and partitions that need attention.", true},
    {"cluster", "add-node", "ID", 1, 1, 0, ctl_cluster, "Add a new node that waits with an empty data directory.",
     true},
    {"cluster", "replace-node", "ID", 1, 1, 0, ctl_cluster, "Replace a node that has lost its disk with an empty one.",
     true},
    {"cluster", "remove-node", "ID", 1, 1, 0, ctl_cluster, "Move a node's partitions to other nodes, then remove it.",
     true},
    {"cluster", "shrink", "COUNT [--wait]", 1, 2, 0, ctl_cluster, "Remove the highest ids until COUNT nodes are left.",
     true},
    {"cluster", "may-stop", "[--wait]", 0, 1, 0, ctl_cluster, "Check that all majorities hold without this node.",
     true},
    {"cluster", "rebalance", "", 0, 0, 0, ctl_cluster, "Spread the partitions evenly over the nodes.", true},
    {"cluster", "upgrade", "", 0, 0, 0, ctl_cluster, "Use a new release's features, once all nodes run it.", true},
    {"cluster", "recover", "--lost ID,ID [--empty]", 0, -1, 0, ctl_cluster,
     "Go on after a majority is lost for good. Without --yes it prints the plan.", true},
    {"backup", "now", "", 0, 0, 0, ctl_backup,
     "Copy the broker's data directory to its object store, and wait until the backup is complete.", true},
    {"backup", "list", "[URL]", 0, 1, 0, ctl_backup, "Describe the backup in an object store.", true},
    {"backup", "verify", "[URL]", 0, 1, 0, ctl_backup, "Read the whole backup, and check that it is intact.", true},
    {"search", NULL, "TEXT", 0, -1, 0, ctl_search, "Find messages, the newest first.", true},
    {"sql", NULL, "STATEMENT", 0, -1, 0, ctl_sql, "Count, group and join topics with SQL.", true},
    {"completion", NULL, "bash|zsh|fish", 1, 1, 0, ctl_completion,
     "Print the script that completes commands in a shell.", false},
    {"complete", NULL, NULL, 1, 1, 0, ctl_complete, NULL, false}, /* for these scripts */
    {0},
};
