/* The kinds of problems. A released code keeps its meaning. chronik-problems(7) explains each.
 *
 *     X(name, code, severity, scope, life, seconds until the log names it, the log's line at its end, remedy) */
#ifndef CNK_PROBLEM_KINDS_H
#define CNK_PROBLEM_KINDS_H

/* Nodes exchange the numbers of these two enums. */
typedef enum cnk_problem_severity {
    CNK_SEVERITY_ERROR,   /* clients are refused, or data is unreadable */
    CNK_SEVERITY_WARNING, /* that may follow */
    CNK_SEVERITY_UNFIT,   /* a setup that does not suit production; only a check looks for these */
    CNK_SEVERITY_NOTE,    /* it needs no action, and is shown apart from the problems */
    CNK_SEVERITIES
} cnk_problem_severity;

typedef enum cnk_problem_scope {
    CNK_SCOPE_NODE,  /* it names no topic */
    CNK_SCOPE_TOPIC, /* the subject is a topic, and the problem ends with that */
    CNK_SCOPE_DATA,  /* the subject and the cause may name any topic */
    CNK_SCOPE_GROUP  /* the subject is a group, and the cause names no topic */
} cnk_problem_scope;

/* A positive life is the seconds after the last raise at which the problem ends by itself. */
enum { CNK_UNTIL_CLEARED = 0, CNK_SURVEYED = -1 /* it ends when a survey does not raise it again */ };
/* In place of a delay: the log gets each new cause at once. */
enum { CNK_EACH_CAUSE = -1 };

#define CNK_FREE_SPACE_REMEDY                                                                                          \
    "Reclaimable and held space returns by itself. If that is too little: 'chronik-ctl topic list --long' shows "      \
    "sizes, and 'chronik-ctl topic trim TOPIC --to 1d' deletes older records."
#define CNK_DISK_REMEDY "Check the disk, its mount and the kernel's log."
#define CNK_STORE_REMEDY "If it is a bucket or a directory, 'chronikd store check' tests the object store."
#define CNK_CERTIFICATE_REMEDY "Replace the files. The node reads them every tls.reload.ms."
#define CNK_KEY_STOPPED_REMEDY                                                                                         \
    "'chronik-ctl group keys GROUP' lists the keys. 'group retry' runs such a job again, and 'group skip' makes it a " \
    "dead letter."
#define CNK_LINK_REMEDY "'chronik-ctl link status' gives the reason and the remedy."

// clang-format off
#define CNK_PROBLEM_KINDS(X)                                                                                           \
    X(FENCED, "fenced", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "",                                                         \
      "Remove the cause, then restart the node.")                                                                      \
    X(RESTART_LOOP, "restart-loop", WARNING, NODE, CNK_SURVEYED, 5, "the node has run for ten minutes",                \
      "The log before each start, and the kernel's log, show why. Look for failed writes and the OOM killer.")         \
    X(DISK_HUNG, "disk-hung", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "the disk works again",                               \
      CNK_DISK_REMEDY)                                                                                                 \
    X(DISK_UNWRITABLE, "disk-unwritable", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "the disk takes writes again",            \
      "Enlarge the disk, or delete snapshots or other files on it.")                                                   \
    X(DISK_FULL, "disk-full", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "the disk has room again: producers are served",      \
      CNK_FREE_SPACE_REMEDY)                                                                                           \
    X(DISK_LOW, "disk-low", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "the disk has enough free space",                     \
      CNK_FREE_SPACE_REMEDY)                                                                                           \
    X(DISK_RECLAIMABLE, "disk-reclaimable", NOTE, NODE, CNK_SURVEYED, 15, "deleted data takes no disk space",          \
      "The node frees that space when the disk needs it.")                                                             \
    X(DISK_STALLED, "disk-stalled", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "the stalled jobs go on",                       \
      CNK_DISK_REMEDY)                                                                                                 \
    X(DISK_SLOW, "disk-slow", WARNING, NODE, 30, 0, "no fsyncs have been slow for 30 s",                               \
      "Check the disk's load and its burst credits, or use a faster disk.")                                            \
    X(NODE_PAUSED, "node-paused", WARNING, NODE, 30, CNK_EACH_CAUSE, "the node has not paused for 30 s",               \
      "Check the machine's CPU quota, burst credits and swap.")                                                        \
    X(MEMORY_EXCEEDED, "memory-overcommitted", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "",                                \
      "See chronik-sizing(7).")                                                                                        \
    X(MEMORY_REFUSED, "memory-short", WARNING, NODE, 30, 0, "no request has lacked memory for 30 s",                   \
      "Send fewer or smaller requests, or raise memory.bytes or the node's memory limit.")                             \
    X(START_STALLED, "start-stalled", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "the start goes on",                        \
      CNK_DISK_REMEDY)                                                                                                 \
    X(PACKS_FAILING, "packs-failing", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "packs are being written again",            \
      "Free disk space, or remove the named cause, before the write-ahead log fills.")                                 \
    X(INDEX_FAILING, "index-failing", WARNING, TOPIC, 60, 0, "indexing has stopped failing",                           \
      "Check the folder 'index' in data.dir, and the free memory. Indexing retries by itself.")                        \
    X(COMPACTION_FAILING, "compaction-failing", WARNING, TOPIC, 180, 0, "compaction has stopped failing",              \
      "Remove the cause. Compaction retries every minute.")                                                            \
    X(COMPACTION_PARTIAL, "compaction-partial", WARNING, TOPIC, CNK_SURVEYED, 0, "compaction skips no segments",       \
      "Copy the records to a new compacted topic, or trim those in the object store.")                                 \
    X(GAP_AT_END, "gap-at-end", NOTE, DATA, 12, 0, "the partition ends with a record, or is gone",                     \
      "If a consumer hangs, write a tombstone for an unused key to that partition. See chronik-recovery(7).")          \
    X(DATA_DAMAGED, "data-damaged", ERROR, TOPIC, CNK_UNTIL_CLEARED, CNK_EACH_CAUSE, "the damaged topic is deleted",   \
      "Restore the data, or stop the node and run 'chronikd fsck'. Then restart it.")                                  \
    X(REPLICA_DAMAGED, "replica-damaged", WARNING, NODE, CNK_SURVEYED, 0, "no replica waits for a repair",             \
      "Start all nodes: the repair is automatic. Check this node's disk.")                                             \
    X(NO_MAJORITY, "no-majority", ERROR, NODE, CNK_SURVEYED, 5, "this node reaches a majority",                        \
      "Start the others. If they are lost for good, 'chronikd cluster recover' goes on without them, and may lose "    \
      "acknowledged records.")                                                                                         \
    X(NODE_REFUSED, "node-refused", ERROR, NODE, CNK_SURVEYED, 5, "no node refuses this one",                          \
      "If that node's status does not list this one, it was removed: stop it. Else compare cluster.secret.")           \
    X(KEY_UNKNOWN, "node-key-unknown", ERROR, NODE, CNK_SURVEYED, 0, "the cluster knows this node's key",              \
      "Restore identity.pem in its data directory, or run 'chronikd cluster replace-node ID' on another node. Both "   \
      "keep its data. If a majority has lost its keys, follow 'A lost key' in chronik-cluster(7).")                    \
    X(CLEAR_TEXT, "clear-text", WARNING, NODE, CNK_SURVEYED, 0, "no connection to that node is in clear text",         \
      "Upgrade that node. Once all nodes run this release: chronikd cluster upgrade")                                  \
    X(FOREIGN_CLUSTER, "foreign-cluster", ERROR, NODE, 25, 0, "the other cluster has left the address",                \
      "Stop that process, and keep its data directory. Then see 'A node is down' in chronik-problems(7).")             \
    X(ADDRESS_SHARED, "address-shared", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "this node has its own address",          \
      "Give each node its own address in advertised.listeners or advertised.addr.")                                    \
    X(NODE_DOWN, "node-down", WARNING, NODE, CNK_SURVEYED, 15, "the node is back, or removed",                         \
      "Start it. If its disk is lost, list all nodes in its cluster.peers, start it empty, and run "                   \
      "'chronikd cluster replace-node ID'.")                                                                           \
    X(NODE_HALTED, "node-halted", ERROR, NODE, CNK_SURVEYED, 15, "the halt has ended, or its node has stopped",        \
      "Start it on the right directory. If that is gone, run 'chronikd cluster recover --accept-loss' on that node, "  \
      "which discards for ever the records that these partitions have got since the copy.")                            \
    X(LEADERLESS, "partition-leaderless", ERROR, TOPIC, CNK_SURVEYED, 5, "the topic's partitions have leaders",        \
      "Start the nodes of its replicas, or fix their problems. 'chronik-ctl cluster status' lists them.")              \
    X(MAJORITY_LOST, "majority-lost", ERROR, NODE, 10, 3, "no partition here has lost its majority",                   \
      "'chronikd cluster recover' gives them leaders, and may lose acknowledged records.")                             \
    X(MOVE_WAITING, "move-waiting", WARNING, DATA, 10, 5, "the move has stopped waiting",                              \
      "Remove the cause, or use 'chronik-ctl partition move --cancel' or 'chronikd cluster cancel'.")                  \
    X(SNAPSHOT_STALLED, "snapshot-stalled", WARNING, TOPIC, 10, 0, "the snapshot goes on, or has ended",               \
      "Check the network, both disks, and leader.replication.throttled.rate.")                                         \
    X(UPGRADE_DUE, "upgrade-due", NOTE, NODE, CNK_SURVEYED, 0, "the cluster is upgraded",                              \
      "Once all nodes run this release: chronikd cluster upgrade")                                                     \
    X(UPGRADE_BLOCKED, "upgrade-blocked", ERROR, NODE, CNK_SURVEYED, 5, "the upgrade has stopped waiting",             \
      "See chronik-upgrade(7). This needs no recovery.")                                                               \
    X(UNDER_REPLICATED, "under-replicated", WARNING, NODE, CNK_SURVEYED, 25, "no leader misses a replica",             \
      "Start their nodes, or fix the problems there. 'chronik-ctl cluster status' lists the partitions.")              \
    X(STORE_FAILING, "store-failing", WARNING, DATA, CNK_UNTIL_CLEARED, 0, "the object store responds again",          \
      CNK_STORE_REMEDY)                                                                                                \
    X(STORE_STALLED, "store-stalled", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "the stalled jobs go on",                     \
      "Check the store's mount or server, and the network.")                                                           \
    X(STORE_LACKING, "store-lacking", ERROR, DATA, CNK_UNTIL_CLEARED, 0, "this node no longer lacks the object store", \
      "Give object.store.url the store that has the cluster's records.")                                               \
    X(UPLOAD_FAILING, "upload-failing", WARNING, TOPIC, 600, 0, "uploads have stopped failing",                        \
      CNK_STORE_REMEDY)                                                                                                \
    X(READ_FAILING, "read-failing", ERROR, TOPIC, 30, 0, "reads have stopped failing",                                 \
      CNK_STORE_REMEDY)                                                                                                \
    X(BACKUP_FAILING, "backup-failing", WARNING, DATA, CNK_UNTIL_CLEARED, 0, "backups work again",                     \
      CNK_STORE_REMEDY)                                                                                                \
    X(BACKUP_STORE_FULL, "backup-store-full", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "the store has space for backups",  \
      "Enlarge the store, or delete older backups: see A FULL STORE in chronik-recovery(7).")                          \
    X(BACKUP_REPAIRED, "backup-repaired", WARNING, NODE, 3600, CNK_EACH_CAUSE, "no object was lost for an hour",       \
      "Check the store's lifecycle rules and its disk. 'chronikd backup verify' checks the older backups.")            \
    X(BACKUP_THROTTLED, "backup-throttled", WARNING, NODE, CNK_SURVEYED, 0, "the upload rate suffices for backups",    \
      "Raise object.store.upload.rate, or let producers send larger batches (linger.ms).")                             \
    X(BACKUP_OLD, "backup-old", WARNING, NODE, CNK_SURVEYED, 0, "there is a new backup",                               \
      "Check the object store, and object.store.upload.rate.")                                                         \
    X(CLOCK_JUMPED, "clock-jumped", WARNING, NODE, CNK_SURVEYED, 5, "the clock is trusted",                            \
      "If the clock is wrong, correct it before then.")                                                                \
    X(CLOCK_DIFFERS, "clock-differs", WARNING, NODE, CNK_SURVEYED, 5, "the clock agrees with the majority's",          \
      "Compare the nodes' clocks, correct the wrong one, and run NTP.")                                                \
    X(TIMESTAMPS, "timestamps-refused", WARNING, TOPIC, 60, 0, "no timestamp has been refused for a minute",           \
      "Correct the clock of this node or of the producer, or raise the topic's message.timestamp.after.max.ms or "     \
      "message.timestamp.before.max.ms.")                                                                              \
    X(DELETION_PENDING, "deletion-pending", WARNING, DATA, 12, 15, "the deletion has stopped waiting",                 \
      "Keep the data or delete it now. See 'Grace period' in chronik.toml(5).")                                        \
    X(DELETION_DEFERRED, "deletion-deferred", NOTE, DATA, 12, 15, "the deletion has stopped waiting",                  \
      "No action is needed.")                                                                                          \
    X(RETENTION_BLOCKED, "retention-blocked", WARNING, TOPIC, 12, 0, "retention goes on, or the disk has space",       \
      "Run the group's workers. To delete the jobs, remove the topic's retention.group, and run: chronik-ctl config "  \
      "set TOPIC retention.ms=7d")                                                                                     \
    X(NO_RETENTION, "no-retention", WARNING, TOPIC, CNK_UNTIL_CLEARED, 0, "the disk has space, or the topic a limit",  \
      "Give the disk more space, or delete old records: chronik-ctl config set TOPIC retention.ms=7d")                 \
    X(EXPIRED_ON_ARRIVAL, "expired-on-arrival", WARNING, TOPIC, 600, 0, "no such record has come for ten minutes",     \
      "To keep such records, raise the topic's retention.ms. To refuse them, set its "                                 \
      "message.timestamp.before.max.ms.")                                                                              \
    X(IDEMPOTENCE_LIMIT, "idempotence-limit", WARNING, NODE, 60, 0, "no write has been refused for a minute",          \
      "Reuse producers, put more records into each request with a key, or add shards or nodes.")                       \
    X(UNREAD_EXPIRED, "unread-expired", WARNING, GROUP, CNK_SURVEYED, 0, "the group has moved on",                     \
      "Run its consumers, and raise the retention. If it is unused: chronik-ctl group delete GROUP")                   \
    X(TXN_HANGING, "transaction-hanging", ERROR, TOPIC, CNK_SURVEYED, 0, "no transaction hangs here",                  \
      "'chronik-ctl txn list' shows it, and 'chronik-ctl txn abort' discards its records.")                            \
    X(QUEUE_BLOCKED, "queue-blocked", WARNING, GROUP, 30, 5, "the queue has not been blocked for 30 s",                \
      "/admin/groups/GROUP and the console give the details and the remedy.")                                          \
    X(QUEUE_KEY_STOPPED, "queue-key-stopped", WARNING, GROUP, 3, 0, "no key of the group is stopped here",             \
      CNK_KEY_STOPPED_REMEDY)                                                                                          \
    X(LINK_STOPPED, "link-stopped", ERROR, NODE, CNK_SURVEYED, 0, "no partition of the link is stopped here",          \
      CNK_LINK_REMEDY)                                                                                                 \
    X(BACKLOG_FULL, "backlog-full", ERROR, TOPIC, 30, 0, "the backlog has refused or dropped nothing for 30 s",        \
      "'chronik-ctl link status' shows why it is not sent.")                                                           \
    X(BACKLOG_HIGH, "backlog-high", WARNING, TOPIC, 5, 0, "the backlog has shrunk, or is full",                        \
      "'chronik-ctl link status' shows why it is not sent. Fix that, or raise the link's backlog.bytes.")              \
    X(LINK_DROPPED, "link-dropped", WARNING, TOPIC, 3600, 0, "the link has left out no record for an hour",            \
      "'chronik-ctl link status' counts them, and the log has their offsets and the cause.")                           \
    X(LINK_WAITING, "link-waiting", WARNING, NODE, CNK_SURVEYED, 15, "the link has stopped waiting",                   \
      CNK_LINK_REMEDY)                                                                                                 \
    X(VIEW_PAUSED, "view-paused", WARNING, TOPIC, CNK_SURVEYED, 5, "the view is resumed, or dropped",                  \
      "SHOW VIEWS gives the reason. Resume the view before its sources delete the records that it needs.")             \
    X(VIEW_WAITING, "view-waiting", WARNING, DATA, 60, 0, "the view has stopped waiting",                              \
      "Remove the cause. The view retries by itself.")                                                                 \
    X(SCHEDULE_OVERDUE, "schedule-overdue", WARNING, DATA, 25, 0, "no record is overdue here",                         \
      "Remove the cause. The records wait, and the scheduler retries by itself.")                                      \
    X(SCHEDULE_REFUSED, "schedule-refused", WARNING, DATA, 25, 0, "no refused record waits here",                      \
      "Change the target's options, or cancel the record. It is tried again every minute.")                            \
    X(SCHEDULE_LOSS, "schedule-loss", WARNING, DATA, 3600, CNK_EACH_CAUSE, "the last loss is an hour old",             \
      "Compare the target with your own data. See 'Recoveries' in chronik-schedule(7).")                               \
    X(SCHEDULE_UNSET, "schedule-unset", NOTE, TOPIC, 900, 0, "the topic has no future records",                        \
      "If they are meant to be scheduled, create the topic again with schedule.target, and send them again.")          \
    X(CERT_EXPIRING, "certificate-expiring", WARNING, NODE, CNK_SURVEYED, CNK_EACH_CAUSE,                              \
      "the certificate is renewed, or past its end", CNK_CERTIFICATE_REMEDY)                                           \
    X(CERT_EXPIRED, "certificate-expired", ERROR, NODE, CNK_SURVEYED, 0, "the certificate is renewed",                 \
      CNK_CERTIFICATE_REMEDY)                                                                                          \
    X(CERT_UNUSABLE, "certificate-unusable", WARNING, NODE, CNK_UNTIL_CLEARED, CNK_EACH_CAUSE,                         \
      "the certificate's files are valid", CNK_CERTIFICATE_REMEDY)                                                     \
    X(CONNECTIONS, "connections-refused", ERROR, NODE, 30, 0, "new connections are accepted",                          \
      "Raise max.connections or the limit of open files, or find the client that leaks connections.")                  \
    X(TOKEN_KEYS, "token-keys-missing", ERROR, NODE, CNK_SURVEYED, 5, "there are keys for OAuth tokens",               \
      "Check the issuer and sasl.oauthbearer.jwks.endpoint.url. The log says why the fetch fails.")                    \
    X(AUDIT_FAILING, "audit-failing", ERROR, NODE, CNK_UNTIL_CLEARED, 0, "the audit log is being written again",       \
      "Free space on its disk, or remove the named cause.")                                                            \
    X(SECURITY_GAP, "security-gap", WARNING, NODE, CNK_SURVEYED, 0, "the gap is closed",                               \
      "See chronik-security(7).")                                                                                      \
    X(OPTIONS_DIFFER, "options-differ", WARNING, NODE, CNK_SURVEYED, 25, "the options agree, or the node has stopped", \
      "Restart the nodes one by one, with the same options.")                                                          \
    X(NODE_UNCHECKED, "node-unchecked", WARNING, NODE, CNK_UNTIL_CLEARED, 0, "",                                       \
      "Start or upgrade it, and check again.")                                                                         \
    X(OPEN_PORT, "open-port", UNFIT, NODE, CNK_UNTIL_CLEARED, 0, "",                                                   \
      "Set up authentication as in chronik-security(7), or set bind.addr to 127.0.0.1.")                               \
    X(OLD_ADMINISTRATOR, "old-administrator", UNFIT, NODE, CNK_UNTIL_CLEARED, 0, "",                                   \
      "If it is an application, delete it and add it again. If it administers, name it in super.users.")               \
    X(NO_BACKUP, "no-backup", UNFIT, NODE, CNK_UNTIL_CLEARED, 0, "",                                                   \
      "If the node has no store, set object.store.url and object.store.tiering=false. "                                \
      "Leave object.store.backup.ms above 0. See chronik-recovery(7).")                                                \
    X(ONE_REPLICA, "one-replica", UNFIT, DATA, CNK_UNTIL_CLEARED, 0, "",                                               \
      "With three nodes, run 'chronik-ctl topic alter TOPIC -r 3'.")                                                   \
    X(PEERS_UNSET, "peers-unset", UNFIT, NODE, CNK_UNTIL_CLEARED, 0, "",                                               \
      "Give it the cluster.peers of the other nodes, and restart it.")                                                 \
    X(FEW_DESCRIPTORS, "low-descriptor-limit", UNFIT, NODE, CNK_UNTIL_CLEARED, 0, "",                                  \
      "Raise it to 65536: LimitNOFILE in systemd, or ulimit -n.")                                                      \
    X(FILE_SYSTEM, "doubtful-file-system", UNFIT, NODE, CNK_UNTIL_CLEARED, 0, "",                                      \
      "Move data.dir to a local disk with ext4 or XFS.")
// clang-format on

#define CNK_PROBLEM_NAME(name, ...) CNK_PROBLEM_##name,
typedef enum cnk_problem_kind { CNK_PROBLEM_KINDS(CNK_PROBLEM_NAME) CNK_PROBLEM_KIND_COUNT } cnk_problem_kind;

#endif
