/* The file `failed-runs` counts the runs in a row that neither lasted ten minutes nor stopped cleanly: u8 count · u8 its complement.
 * Failures are ignored, since its loss only delays a warning. An embedded node has no such file: many programs exit without closing theirs. */
#include "assembly/wiring/restarts.h"

#include "broker/core/first_shard.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/node.h"
#include "platform/io/small_file.h"
#include "platform/problem/list.h"

#define STABLE_NS UINT64_C(600000000000)
enum { LOOP_RUNS = 3 };

static cnk_small_file file_of(const chronik_node *node) {
    return cnk_small_file_of(node->rt.io, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), CNK_FILE_FAILED_RUNS);
}

static int mark(const chronik_node *node, bool is_set) {
    const char *dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    return cnk_small_file_mark(cnk_small_file_of(node->rt.io, dir, CNK_FILE_RUNNING), is_set, NULL);
}

void cnk_node_restarts_mark(chronik_node *node) { node->restarts.is_marked = mark(node, true) == 0; }

void cnk_node_restarts_count(chronik_node *node) {
    uint8_t bytes[2];
    if (cnk_conf_bool(node->rt.conf, CNK_CONF_EMBEDDED) || cnk_node_only_looks(node)) return;

    const bool is_read = cnk_small_file_read(file_of(node), bytes, sizeof bytes, NULL) == (int64_t)sizeof bytes;
    if (!is_read || (bytes[0] ^ bytes[1]) != UINT8_MAX) bytes[0] = 0;
    node->restarts.failed_runs = bytes[0];

    if (bytes[0] < UINT8_MAX) bytes[0]++;
    bytes[1] = (uint8_t)~bytes[0];
    (void)cnk_small_file_write(file_of(node), bytes, sizeof bytes, NULL);

    node->restarts.is_counted = true;
    node->restarts.began_ns = node->loops[0]->ops->now_ns(node->loops[0]->self);
}

static int64_t remove_file(chronik_job *job) {
    (void)cnk_small_file_remove(file_of(CNK_CONTAINER(job, chronik_node, restarts.job)), NULL);
    return CHRONIK_JOB_DONE;
}

static void on_removed(chronik_job *job) {
    cnk_broker_first_release(CNK_CONTAINER(job, chronik_node, restarts.job)->rt.shards[0].broker);
}

void cnk_node_restarts_survey(chronik_node *node) {
    const chronik_loop *loop = node->loops[0];
    if (!node->restarts.is_counted) return;

    if (loop->ops->now_ns(loop->self) - node->restarts.began_ns < STABLE_NS) {
        if (node->restarts.failed_runs >= LOOP_RUNS)
            cnk_problem_raise(node->rt.problems, CNK_PROBLEM_RESTART_LOOP, "",
                              "the last %llu runs of this node crashed or failed, each within ten minutes",
                              (unsigned long long)node->restarts.failed_runs);
        return;
    }
    if (!cnk_broker_first_hold(node->rt.shards[0].broker)) return;

    node->restarts.is_counted = false;
    node->restarts.job = (chronik_job){.loop = loop, .step = remove_file, .done = on_removed};
    node->rt.io->jobs_ops->submit(node->rt.io->jobs, CHRONIK_LANE_READ, &node->restarts.job);
}

void cnk_node_restarts_reset(chronik_node *node) {
    if (node->stop_code != 0 || cnk_problem_count(node->rt.problems, CNK_PROBLEM_FENCED) > 0) return;

    if (node->restarts.is_counted) (void)remove_file(&node->restarts.job);
    if (node->restarts.is_marked) (void)mark(node, false);
    node->restarts.is_counted = node->restarts.is_marked = false;
}
