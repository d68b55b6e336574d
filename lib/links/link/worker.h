/* What the two directions and the duties of a link work with.
 *
 *   cnk_link         a link of the node's options, on one shard. It lives until the node is freed
 *   cnk_link_worker  a marked partition that this node leads, on its shard (L1)
 *   cnk_link_duty    a link's work for the whole cluster, on shard 0 of the metadata's leader
 *
 * All functions are for the link's shard. `stop` cancels its calls of the client, and lets go of the worker or duty at
 * once. Its own memory may stay until a job or an operation has ended, if it counts itself in `calls_open`. */
#ifndef CNK_LINK_WORKER_H
#define CNK_LINK_WORKER_H

#include "broker/core/link.h"
#include "broker/kclient/kclient.h"
#include "links/link/forward_line.h"
#include "links/link/status.h"
#include "platform/conf/link_settings.h"

#define CNK_LINK_BUFFER_BYTES (UINT64_C(64) << 20) /* of all links of a node */
#define CNK_LINK_FORWARDED_MAX 1000                /* partitions that a node forwards */
#define CNK_LINK_NOTES_MAX 1000                    /* of one duty */

/* Ends the reason for a failed handshake or login. */
#define CNK_LINK_RESTART ". Changes take a restart, except for a password in the file `config`"

typedef struct cnk_link_source_topic {
    const struct cnk_link_source_topic *next;
    cnk_uuid id;
    int32_t partitions;
    char name[];
} cnk_link_source_topic;

typedef struct cnk_link {
    cnk_links *links;
    const char *name;
    cnk_shard *shard;
    const cnk_broker_options *broker_options;
    const chronik_io *io;
    const chronik_loop *loop;
    _Atomic uint64_t *calls_open;
    cnk_kclient *client;        /* NULL once the shard has stopped, which is after each `stop` */
    cnk_link_settings settings; /* its texts are valid until the caller returns to the loop */
    cnk_context context;        /* has all rights, `link`, and CNK_ANYWHERE_BROKER */
    bool has_registry_url;      /* schema.registry.url is set */
    void *follow, *forward;     /* each direction's own; its last worker's `stop` clears it */
    cnk_forward_line line;
    /* Discovery's last list of the source's topics, for a forced promotion. It is valid until the caller returns to the loop. */
    const cnk_link_source_topic *source_topics;
    const char *listed_cluster; /* the id of the cluster that gave that list; NULL: there is no list */
    bool awaits_acls;           /* discovery makes no copy until the ACLs are copied again */
} cnk_link;

/* Logs "link NAME: " and the text, without its control characters. */
void cnk_link_log(const cnk_link *link, bool warning, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Keeps the client open for a call that outlives its worker. The node's stop waits for the release. */
void cnk_link_client_hold(const cnk_link *link);
/* Ends such a hold. */
void cnk_link_client_release(const cnk_link *link);
/* Takes bytes of the node's buffers. Returns false if they lack: try again after a pause. A lone taker gets any size. */
bool cnk_link_buffer_take(const cnk_link *link, uint64_t bytes);
/* Gives such bytes back. */
void cnk_link_buffer_give(const cnk_link *link, uint64_t bytes);
/* Charges bytes to the link's bytes.per.second on this node, and returns the ms until more may move. 0 bytes only ask. */
int64_t cnk_link_throttle(const cnk_link *link, uint64_t bytes);

/* ---- workers ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_link_worker {
    cnk_link *link;
    cnk_partition *partition;
    const char *topic;
    cnk_uuid topic_id;
    int32_t number; /* of the partition */
    cnk_link_progress progress;
    void *own; /* the direction's */
    cnk_link_state state;
    bool has_dropped; /* it has left out records without a command, and the problems do not say so yet */
    char reason[CNK_LINK_REASON_BYTES];
} cnk_link_worker;

/* `paused` is the direction's to obey. A link without a pattern of the direction has no running workers. */
typedef struct cnk_link_direction {
    int (*start)(cnk_link_worker *worker); /* after an error it is called again in a second, without `stop` */
    void (*stop)(cnk_link_worker *worker); /* must not append */
    void (*moved)(cnk_link_worker *worker);
    void (*changed)(cnk_link_worker *worker); /* the link has other settings */
    /* Completes the row, which has all that the broker and the counts tell. It may be NULL. */
    void (*describe)(const cnk_link_worker *worker, cnk_link_row *row);
    /* Carries out SKIP, RESET or FLUSHED, and writes what it did or why not. ENOTFOUND: there was nothing to do.
     * It appends its entry before it returns, and the survey awaits the commit. */
    int (*command)(cnk_link_worker *worker, const cnk_link_command *command, char text[CNK_LINK_REASON_BYTES]);
} cnk_link_direction;

extern const cnk_link_direction cnk_link_follow, cnk_link_forward;

/* Sets the state, and clears the reason. It is cheap if nothing changes. */
void cnk_link_worker_set(cnk_link_worker *worker, cnk_link_state state);
/* Sets the state with its cause and remedy. It logs a stop at once, and a wait when that lasts. */
void cnk_link_worker_say(cnk_link_worker *worker, cnk_link_state state, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Adds to a count of the worker's row, and of the link's metrics. */
void cnk_link_worker_count(cnk_link_worker *worker, cnk_link_count count, uint64_t more);

/* ---- duties ------------------------------------------------------------------------------------------------------- */

typedef struct cnk_link_duty {
    cnk_link *link;
    void *own;
    int64_t late_records;              /* promotion: records that the source has got since; a metric shows them */
    size_t differences;                /* promotion: those of the last comparison that need a decision */
    char risks[CNK_LINK_REASON_BYTES]; /* promotion: what "a failover would" do beside the lag (L30); "": no verdict */
} cnk_link_duty;

/* A promotion that a user asks for. It lives until `done`, which must be called once, at the latest inside `stop`. */
typedef struct cnk_link_order {
    const char *topics; /* patterns */
    bool force;
    cnk_writer *answer; /* takes members of a JSON object */
    void (*done)(struct cnk_link_order *order, int error, const char *text);
} cnk_link_order;

/* A duty has its own task and pace. For a moment, a former leader may run it too. */
typedef struct cnk_link_duty_ops {
    int (*start)(cnk_link_duty *duty); /* after an error it is called again soon, without `stop` */
    void (*stop)(cnk_link_duty *duty);
    void (*changed)(cnk_link_duty *duty); /* the link has other settings */
    /* Adds members to the link's object in the status. It may be NULL. */
    void (*describe)(const cnk_link_duty *duty, cnk_writer *json);
    void (*promote)(cnk_link_duty *duty, cnk_link_order *order); /* only cnk_link_promotion has it */
} cnk_link_duty_ops;

/* Discovery runs while `follow` is set, promotion while `forward` is not, and marking while `forward` is. */
extern const cnk_link_duty_ops cnk_link_discovery, cnk_link_promotion, cnk_link_marking;

/* Reports a problem in the status, and logs it if it is new. `subject` is a topic or a group, or "" for the whole link.
 * The note replaces the duty's earlier one on that subject. */
void cnk_link_duty_note(cnk_link_duty *duty, const char *subject, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Ends a round: removes the duty's notes that were not made again since the last call. */
void cnk_link_duty_sweep(cnk_link_duty *duty);
/* Removes all its notes, since no round will check them. */
void cnk_link_duty_forget(cnk_link_duty *duty);

#endif
