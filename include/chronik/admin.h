/* chronik/admin.h: search and administration inside the process.
 *
 * These calls search topics, restore deleted ones, back up a node, change users, ACLs and the cluster's nodes, and run any route of the HTTP API. They need no
 * HTTP port and no Kafka port, and work on any node of a cluster.
 *
 *     chronik_search_sync(node, "orders", "refund", &err, &event);
 *     while ((rc = chronik_event_record(event, &record)) == 1) show(chronik_event_topic(event), &record);
 *     if (rc < 0) fprintf(stderr, "%s\n", chronik_strerror(rc));
 *     chronik_event_free(event);
 *
 * Each is a call as in node.h: any thread; exactly one event follows, unless it returns an error. A `_sync` form waits
 * for that event, so never use one on a thread of the node's loops. All arguments are copied. An invalid argument is
 * reported by the event, with a sentence that says why. After ETIMEDOUT or ESHUTDOWN a change may still take effect.
 * So it may after ENOTCONTROLLER, which means that the metadata has no leader: repeat the call.
 *
 * The host has all rights. The audit log names it "Host:program".
 *
 * Errors, order of frees and fork: as in node.h. */
#ifndef CHRONIK_ADMIN_H
#define CHRONIK_ADMIN_H

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Searches, requests, and changes of users and nodes that may be under way on one node. Further ones end with EAGAIN. */
#define CHRONIK_REQUESTS_MAX 1024

/* chronik_search is done. */
enum { CHRONIK_EVENT_FOUND = 26 };

/* Searches the committed records of `topics`: names and patterns with commas, "orders,logs-*"; NULL: all topics.
 * A `query` that begins with '{' is the body of _search, of up to 1 MiB. Any other has words as for `chronikd search`,
 * and gives the newest 10 hits. NULL matches all records.
 *
 * CHRONIK_EVENT_FOUND follows. chronik_event_record gives the hits in their order, byte for byte, unless the query cuts
 * values. After each, chronik_event_topic and chronik_event_partition give its place. The text is the JSON of _search,
 * with scores and aggregations. `a` counts the matches. `b` is 1 if that count is exact, and 0 if there may be more:
 * words are counted to 10,000, and a body as far as its track_total_hits says.
 *
 * chronik_event_missing counts the partitions that could not be searched, or not in time. chronik_event_next_partition
 * visits each with its error, and replaces the event's text. Batches that could not be opened count as the partition -1
 * of the topic "".
 *
 * EINVAL: the query is malformed. EUNKNOWNTOPIC. ETOOLARGE: the query, the list of topics or an aggregation is too
 * large. ETIMEDOUT: the search did not get its turn; four run at a time. */
CHRONIK_API int chronik_search(chronik_node *node, const char *topics, const char *query, chronik_queue *queue,
                               void *opaque);
/* Calls chronik_search, and waits. The caller frees *ret_event. */
CHRONIK_API int chronik_search_sync(chronik_node *node, const char *topics, const char *query, chronik_error *err,
                                    chronik_event **ret_event);

/* Undoing a deletion: see chronik-undo(7). With the option undo.ms, a topic can be restored after chronik_topic_delete.
 * That call's event then has the last time for this as `a`, in milliseconds since 1970; 0 means that the deletion is final.
 *
 * CHRONIK_EVENT_DONE follows each of the next four calls. Its text is the JSON of the route that the call names. A figure
 * is null if a partition's leader has not answered in two seconds, and the member "missing" then says why. */

/* Says how much the topic would lose, and changes nothing. With NULL `settings` it previews a deletion, as GET
 * /admin/topics/{topic}/deletion does. Otherwise it previews these options, as GET /admin/topics/{topic}/expiry does: name,
 * value, …, NULL, of retention.ms, retention.bytes and cleanup.policy. EUNKNOWNTOPIC. EINVAL: an option is wrong. */
CHRONIK_API int chronik_topic_preview(chronik_node *node, const char *topic, const char *const *settings,
                                      chronik_queue *queue, void *opaque);
/* Calls chronik_topic_preview, and waits. The caller frees *ret_event. */
CHRONIK_API int chronik_topic_preview_sync(chronik_node *node, const char *topic, const char *const *settings,
                                           chronik_error *err, chronik_event **ret_event);

/* Lists the deleted topics that can be restored, the newest deletion first: GET /admin/deleted-topics. */
CHRONIK_API int chronik_topic_list_deleted(chronik_node *node, chronik_queue *queue, void *opaque);
/* Calls chronik_topic_list_deleted, and waits. The caller frees *ret_event. */
CHRONIK_API int chronik_topic_list_deleted_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event);

/* The flags of chronik_topic_restore. */
enum {
    CHRONIK_RESTORE_REPLACE = 1,     /* delete the topic that has the name now; it can be restored in turn */
    CHRONIK_RESTORE_DRY_RUN = 2,     /* change nothing; the event has the report */
    CHRONIK_RESTORE_ACCEPT_SKIPS = 4 /* go on though running consumers may skip records */
};

/* Restores a deleted topic with its records, options and groups' offsets: POST /admin/deleted-topics/{topic}/restore. `id`
 * is one from the list; NULL means the newest deletion of that name. `settings` is NULL, or options as for
 * chronik_topic_alter, which change in the same commit.
 *
 * The topic's retention applies at once, and deletes the report's "expiring_messages". A dry run shows that figure first,
 * and retention.ms=-1 keeps them.
 *
 * EUNKNOWNTOPIC: there is no such deleted topic. ETOPICEXISTS: another topic has the name. EINVALIDCONFIG. EINVAL: the id
 * is malformed. ESUBSCRIBED: running consumers may hold positions of another topic of the name; stop them first.
 * ECOORDINATORUNAVAILABLE: it is unknown whether there are such consumers. */
CHRONIK_API int chronik_topic_restore(chronik_node *node, const char *topic, const char *id,
                                      const char *const *settings, unsigned flags, chronik_queue *queue, void *opaque);
/* Calls chronik_topic_restore, and waits. The caller frees *ret_event. ret_event may be NULL. */
CHRONIK_API int chronik_topic_restore_sync(chronik_node *node, const char *topic, const char *id,
                                           const char *const *settings, unsigned flags, chronik_error *err,
                                           chronik_event **ret_event);

/* Removes a deleted topic for good: DELETE /admin/deleted-topics/{topic}. A NULL `id` means all deleted topics of that
 * name. It never touches a topic that clients see. EUNKNOWNTOPIC: there is no such deleted topic. EINVAL: the id is malformed. */
CHRONIK_API int chronik_topic_purge(chronik_node *node, const char *topic, const char *id, chronik_queue *queue,
                                    void *opaque);
/* Calls chronik_topic_purge, and waits. */
CHRONIK_API int chronik_topic_purge_sync(chronik_node *node, const char *topic, const char *id, chronik_error *err);

/* Copies the data of a running node into the new directory `path`, whose parent must exist. CHRONIK_EVENT_DONE follows when
 * the copy is durable. It is a data directory with everything that was acknowledged before the call, and opens as after a
 * crash. It lacks the node's options and admin.key, and builds its search index again.
 *
 * The copy is written as PATH.partial-N and renamed, so `path` is whole or missing. A failure deletes those files; after a
 * kill, delete them yourself.
 *
 * EEXIST: `path` exists. ENOTFOUND: its parent is missing. EBUSY: another backup is under way. EUNSUPPORTED: the node is in a
 * cluster, or has an object store; see chronik-recovery(7). ECORRUPT: the copy is written, but the node's files are damaged,
 * so keep your older backups. ESHUTDOWN: a stop has ended it. ENOSPC, EIO, EINVAL. */
CHRONIK_API int chronik_node_backup(chronik_node *node, const char *path, chronik_queue *queue, void *opaque);
/* Calls chronik_node_backup, and waits. */
CHRONIK_API int chronik_node_backup_sync(chronik_node *node, const char *path, chronik_error *err);

/* Lists the nodes as this node sees them. CHRONIK_EVENT_DONE follows. chronik_event_next_value gives each node's id and
 * state: "up", "down", or its disk's "hung", "full" or "fenced". A node that asks to join a cluster is "waiting". `a` is
 * the leader of the metadata, or -1; `b` is this node. */
CHRONIK_API int chronik_cluster_describe(chronik_node *node, chronik_queue *queue, void *opaque);
/* Calls chronik_cluster_describe, and waits. The caller frees *ret_event. */
CHRONIK_API int chronik_cluster_describe_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event);

enum {
    CHRONIK_CLUSTER_ADD = 1,     /* admit a waiting node */
    CHRONIK_CLUSTER_REMOVE = 2,  /* move a node's partitions to the others, then remove it */
    CHRONIK_CLUSTER_REPLACE = 3, /* admit a waiting node with an empty disk in the place of a lost one */
    CHRONIK_CLUSTER_CANCEL = 4,  /* keep a node that is being removed */
    /* These may be added to a change with `|`. A refusal's text calls them --force and --accept-loss. */
    CHRONIK_CLUSTER_FORCE = 256,      /* begin a removal though nodes or room are lacking; it loses no record */
    CHRONIK_CLUSTER_ACCEPT_LOSS = 512 /* give up a disk that may have the last copy of acknowledged records */
};

/* Changes the cluster's nodes. CHRONIK_EVENT_DONE follows when the change has begun; chronik_cluster_describe shows when
 * it has ended. EINVAL: the change is not possible, and the text says why. EBUSY: another change is being committed.
 * ENOTCONTROLLER, ECLOSED: the metadata has no leader; try again. EUNSUPPORTED: this is a single node. The request
 * POST /admin/nodes?begin=HOST:9092:9291:5001 makes it the first of a cluster. The address is its entry in the other
 * nodes' cluster.peers. */
CHRONIK_API int chronik_cluster_change(chronik_node *node, int change, int32_t node_id, chronik_queue *queue,
                                       void *opaque);
/* Calls chronik_cluster_change, and waits. */
CHRONIK_API int chronik_cluster_change_sync(chronik_node *node, int change, int32_t node_id, chronik_error *err);

/* The flags of chronik_cluster_recover. A refusal's text calls them yes, empty and accept-loss. */
enum {
    CHRONIK_RECOVER_CARRY_OUT = 1,  /* without it nothing changes, and the event has the plan */
    CHRONIK_RECOVER_EMPTY = 2,      /* partitions without a surviving replica begin again, without their records */
    CHRONIK_RECOVER_ACCEPT_LOSS = 4 /* alone, and with no lost nodes: this node's halted partitions go on at once */
};

/* Lets a cluster go on without the majority that it has lost, as `chronikd cluster recover` does. This may give up acknowledged records,
 * and the lost nodes' data directories can never return: read chronik-recovery(7), and the plan. `lost` has up to 128 node ids.
 * The node must be started, and need not be ready.
 *
 * CHRONIK_EVENT_DONE follows. Its text is the report, the JSON of POST /admin/recover. EINVAL: the recovery is not possible, and the text
 * says why. EBUSY: the node is still starting, or another change of the nodes is under way; try again. EUNSUPPORTED: this is a single
 * node. After any other error, repeat the call. */
CHRONIK_API int chronik_cluster_recover(chronik_node *node, const int32_t *lost, size_t lost_count, unsigned flags,
                                        chronik_queue *queue, void *opaque);
/* Calls chronik_cluster_recover, and waits. The caller frees *ret_event. ret_event may be NULL. */
CHRONIK_API int chronik_cluster_recover_sync(chronik_node *node, const int32_t *lost, size_t lost_count, unsigned flags,
                                             chronik_error *err, chronik_event **ret_event);

/* Makes a user for PLAIN, SCRAM and HTTP, or changes its password. A NULL password deletes the user, and keeps its ACLs.
 * CHRONIK_EVENT_DONE follows when the change is durable. EINVAL: the name must have 1 to 255 bytes of UTF-8, and the
 * password 1 to 1,000; or the user is new, and the cluster serves other machines without any login. Then the text names
 * the anonymous clients. ENOTFOUND: there is no such user to delete. */
CHRONIK_API int chronik_user_set(chronik_node *node, const char *user, const char *password, chronik_queue *queue,
                                 void *opaque);
/* Calls chronik_user_set, and waits. */
CHRONIK_API int chronik_user_set_sync(chronik_node *node, const char *user, const char *password, chronik_error *err);

/* Adds ACLs, or removes them if `present` is 0. Doing either twice is no error. `acl` is name, value, …, NULL, with the
 * fields of `chronik-ctl acl add`. Each may stand once, with up to 32,000 bytes:
 *
 *     user              "alice", "User:alice" or "*"; required
 *     operation         "produce", "consume", "all", "read", "describe-configs", …; required
 *     topic             a name, a prefix such as "orders-*", or "*"
 *     group             a name, a prefix, or "*"
 *     transactional-id  a name, a prefix, or "*"
 *     cluster           "true": the cluster is a resource; at least one of these four is required
 *     host              the client's address, or a range; default "*"
 *     deny              "true": forbid the operation; default "false"
 *
 * The ACLs of all named resources change together. CHRONIK_EVENT_DONE follows when they are durable, and hold on this
 * node. EINVAL: a field is unknown, missing or wrong. EUNSUPPORTED: authorizer.class.name is not set, so no ACL would
 * hold. EINVALIDREQUEST: all ACLs together would exceed 4 MiB. */
CHRONIK_API int chronik_acl_set(chronik_node *node, const char *const *acl, int present, chronik_queue *queue,
                                void *opaque);
/* Calls chronik_acl_set, and waits. */
CHRONIK_API int chronik_acl_set_sync(chronik_node *node, const char *const *acl, int present, chronik_error *err);

/* Runs a route of the HTTP API without a socket. `path` is percent-encoded, and may have a query. `body` may be NULL.
 * GET /openapi.json describes all routes.
 *
 * A NULL principal is the host. "User:alice" is a user whom the host has authenticated. The request then has that
 * user's ACLs and quotas, and no address: an ACL for certain hosts does not apply, even if it denies. Without
 * authorizer.class.name there are no ACLs, and a user may then do everything but change the nodes.
 *
 * CHRONIK_EVENT_DONE follows. `a` is the HTTP status; a refusal such as 403 is no error of the call. The text is the
 * response's body, and `b` its length, because a record's value may contain NUL.
 *
 * A node of a cluster that waits for a majority already answers /ready and /admin/recover.
 *
 * EINVAL: the principal, method or path is malformed. ETOOLARGE: the path has more than 2,047 bytes, or the body more
 * than 1 MiB. ETIMEDOUT. */
CHRONIK_API int chronik_request(chronik_node *node, const char *principal, const char *method, const char *path,
                                const char *body, chronik_queue *queue, void *opaque);
/* Calls chronik_request, and waits. The caller frees *ret_event. */
CHRONIK_API int chronik_request_sync(chronik_node *node, const char *principal, const char *method, const char *path,
                                     const char *body, chronik_error *err, chronik_event **ret_event);

/* Lists what would change or not work if Chronik took over another schema registry's topic _schemas. It needs no node,
 * and runs on the calling thread.
 *
 * `next` gives the topic's records in their order, and NULL at the end; each is borrowed until its next call. `finding`
 * gets a sentence, with its subject and version, or "" and 0; the texts are borrowed for the call.
 *
 * Returns the number of findings. EINVAL: a callback is NULL, or a record's size is not set. ENOMEM. */
CHRONIK_API int chronik_schemas_check_move(const chronik_record *(*next)(void *arg),
                                           void (*finding)(void *arg, const char *subject, int32_t version,
                                                           const char *text),
                                           void *arg, chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
