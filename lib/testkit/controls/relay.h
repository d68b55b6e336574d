/* Runs a job on every node of the cluster, this one too, and collects the responses. A job takes one JSON object, and gives one.
 * A single node takes the same path. The thread of the only shard. */
#ifndef CNK_CONTROLS_RELAY_H
#define CNK_CONTROLS_RELAY_H

#include "node/dispatch/call.h"
#include "replication/cluster/cluster.h"
#include "testkit/controls/kit.h"

/* One node's part of a control. It must end by itself, within seconds. */
typedef struct testkit_job {
    cnk_service_task task; /* an open one */
    cnk_testkit *kit;
    const cnk_json_value *asked;
    cnk_writer response; /* an open object, to which the job adds members */
    cnk_arena arena;     /* is freed with the job */
    /* relay.c's */
    struct testkit_reply *reply; /* NULL: another node has asked */
    cnk_asked from;
} testkit_job;

typedef struct testkit_job_kind {
    size_t size; /* of the job's struct, which begins with a testkit_job and is zeroed at first */
    void (*run)(testkit_job *job);
} testkit_job_kind;

/* Ends a job, and frees it. With an error, the response is dropped. */
void cnk_testkit_job_end(testkit_job *job, int error);

typedef struct testkit_reply {
    int32_t node;
    int error;                      /* the job's; ECLOSED: the node is down; EUNSUPPORTED: it has no controls */
    const cnk_json_value *response; /* NULL with an error */
    /* relay.c's */
    struct testkit_relay *relay;
    cnk_cluster_call call;
} testkit_reply;

typedef struct testkit_relay { /* zeroed at first */
    testkit_reply *replies;    /* this node's is the first */
    size_t count;
    /* relay.c's */
    cnk_service_task *task;
    size_t open;
    cnk_arena arena;
} testkit_relay;

/* Runs a job of relay.c's table on all nodes, as an operation of the task, which cannot be cancelled. `question` is a JSON object, and
 * is copied. The task's error is the first one other than ECLOSED. The replies live until the next run. */
void cnk_testkit_relay(testkit_relay *relay, cnk_testkit *kit, cnk_service_task *task, const testkit_job_kind *kind,
                       cnk_text question, cnk_service_step *next);
/* Frees the replies. */
void cnk_testkit_relay_free(testkit_relay *relay);
/* Serves another node's question, as the hook `serve`. */
int cnk_testkit_relay_serve(cnk_testkit *kit, const cnk_asked *asked, cnk_reader question);

/* The jobs. */
extern const testkit_job_kind cnk_testkit_roll_call_job, cnk_testkit_clients_job, cnk_testkit_prune_job;
extern const testkit_job_kind cnk_testkit_evidence_job, cnk_testkit_state_job;
extern const testkit_job_kind cnk_testkit_forget_job, cnk_testkit_trim_job, cnk_testkit_group_job, cnk_testkit_lead_job;
extern const testkit_job_kind cnk_testkit_add_rule_job, cnk_testkit_list_rules_job, cnk_testkit_clear_rules_job,
    cnk_testkit_chaos_job;

#endif
