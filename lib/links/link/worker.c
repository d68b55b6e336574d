/* The life of a worker, and its state. A worker exists while this node leads a marked partition. Its direction runs
 * only while the link has a pattern of that direction; otherwise the worker says what is missing (L2).
 *
 * The log names each kind of trouble once, however often the direction tries again, and then the recovery.
 *
 * Owner: the partition's shard. */
#include <stdarg.h>
#include <stdio.h>

#include "links/link/frame.h"
#include "platform/base/mem.h"
#include "platform/problem/list.h"

#define QUIET_NS UINT64_C(3000000000) /* a shorter wait, such as an election, is not logged */

static link_worker *whole_of(cnk_link_worker *worker) { return CNK_CONTAINER(worker, link_worker, worker); }

/* ---- the state ------------------------------------------------------------------------------------------------------ */

const char *cnk_link_state_name(cnk_link_state state) {
    static const char *const names[CNK_LINK_STATES] = {"unknown", "starting", "following",   "forwarding", "paused",
                                                       "waiting", "denied",   "overtaken",   "diverged",   "gone",
                                                       "damaged", "refused",  "unconfigured"};
    return names[state];
}

static void log_state(link_worker *w) {
    const cnk_link_worker *worker = &w->worker;
    const bool unwell = worker->state >= CNK_LINK_WAITING;
    w->logged = unwell ? worker->state : CNK_LINK_UNKNOWN;
    if (cnk_link_line_take(cnk_link_local_of(worker->link)))
        cnk_link_log(worker->link, unwell, "partition %d of topic %s is %s%s%s", (int)worker->number, w->topic,
                     cnk_link_state_name(worker->state), unwell ? ": " : " again", unwell ? worker->reason : "");
}

static void enter(link_worker *w, cnk_link_state state) {
    w->worker.state = state;
    if (state >= CNK_LINK_DENIED) w->worker.progress.source_end = -1; /* the source goes on without a stopped copy */
    if (state >= CNK_LINK_WAITING) {
        if (w->unwell_since_ns == 0) w->unwell_since_ns = cnk_shard_now_ns(w->worker.link->shard);
        if (state > CNK_LINK_WAITING && state != w->logged) log_state(w);
    } else if (state == CNK_LINK_FOLLOWING || state == CNK_LINK_FORWARDING) {
        w->unwell_since_ns = 0;
        if (w->logged != CNK_LINK_UNKNOWN) log_state(w);
    }
}

void cnk_link_worker_set(cnk_link_worker *worker, cnk_link_state state) {
    worker->reason[0] = '\0';
    enter(whole_of(worker), state);
}

void cnk_link_worker_say(cnk_link_worker *worker, cnk_link_state state, const char *format, ...) {
    char reason[sizeof worker->reason]; /* an argument may be the old reason */
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    cnk_link_text_clean(reason);
    memcpy(worker->reason, reason, strlen(reason) + 1);
    enter(whole_of(worker), state);
}

void cnk_link_worker_count(cnk_link_worker *worker, cnk_link_count count, uint64_t more) {
    whole_of(worker)->counts[count] += more;
    cnk_counter_add(&cnk_link_local_of(worker->link)->counts[count], more);
}

cnk_link_row cnk_link_worker_row(const link_worker *w) {
    const cnk_log *log = cnk_link_partition_log(w->worker.partition);
    const int64_t held = cnk_log_link_held(log), start = cnk_log_start(log), end = cnk_log_high_watermark(log);
    cnk_link_row row = {.link = w->link_name,
                        .topic = w->topic,
                        .reason = w->worker.reason,
                        .topic_id = w->worker.topic_id,
                        .partition = w->worker.number,
                        .forwards = w->forwards,
                        .state = w->worker.state,
                        .position = end,
                        .end = w->forwards ? end : w->worker.progress.source_end,
                        .outcome = ""};
    if (w->forwards) row.position = held > start ? held : start;
    if (!w->forwards && row.state == CNK_LINK_PAUSED) row.end = -1; /* nobody asks the source */
    memcpy(row.counts, w->counts, sizeof row.counts);
    if (w->direction && w->direction->describe) w->direction->describe(&w->worker, &row);
    row.lag = row.end < 0 || row.position < 0 ? -1 : row.end > row.position ? row.end - row.position : 0;
    return row;
}

/* A full backlog stays an error after its producers have given up. That error covers its drops while it lasts. */
static void raise_problems(link_worker *w) {
    cnk_problems *problems = w->worker.link->broker_options->problems;
    char text[CNK_LINK_REASON_BYTES];
    const bool is_full =
        cnk_link_partition_explain_backlog(w->worker.partition, w->topic, w->backlog_bytes, text, sizeof text);

    if (text[0])
        cnk_problem_raise(problems, is_full ? CNK_PROBLEM_BACKLOG_FULL : CNK_PROBLEM_BACKLOG_HIGH, w->topic,
                          "link %s: %s", w->link_name, text);
    if (is_full || !w->worker.has_dropped) return;

    w->worker.has_dropped = false;
    cnk_problem_raise(problems, CNK_PROBLEM_LINK_DROPPED, w->topic, "link %s has left out records of topic %s",
                      w->link_name, w->topic);
}

void cnk_link_workers_review(link_local *local, bool measures) {
    const uint64_t now = cnk_shard_now_ns(local->link.shard);
    uint64_t partitions[CNK_LINK_STATES] = {0}, lag = 0, backlog_bytes = 0;
    CNK_LIST_EACH (node, &local->workers) {
        link_worker *w = CNK_CONTAINER(node, link_worker, node);
        const cnk_link_row row = cnk_link_worker_row(w);
        if (w->worker.state == CNK_LINK_WAITING && w->logged == CNK_LINK_UNKNOWN &&
            now - w->unwell_since_ns >= QUIET_NS)
            log_state(w);
        if (!w->forwards || row.lag == 0)
            w->backlog_bytes = 0;
        else if (measures || w->backlog_bytes == 0)
            w->backlog_bytes = cnk_link_partition_backlog(w->worker.partition);
        if (w->forwards) raise_problems(w);

        partitions[row.state]++;
        lag += row.lag > 0 ? (uint64_t)row.lag : 0;
        backlog_bytes += w->backlog_bytes;
    }
    for (size_t i = 0; i < CNK_LINK_STATES; i++) atomic_store(&local->partitions[i], partitions[i]);
    atomic_store(&local->lag, lag);
    atomic_store(&local->backlog_bytes, backlog_bytes);
}

/* ---- starting and stopping ------------------------------------------------------------------------------------------ */

static void start(link_worker *w) {
    cnk_link_worker *worker = &w->worker;
    const cnk_link_direction *direction = w->forwards ? &cnk_link_forward : &cnk_link_follow;
    _Atomic uint64_t *forwarded = &worker->link->links->forwarded;
    if (w->forwards && atomic_fetch_add(forwarded, 1) >= CNK_LINK_FORWARDED_MAX) {
        cnk_link_worker_say(worker, CNK_LINK_UNCONFIGURED,
                            "a node forwards at most %d partitions. Forward fewer, or add nodes",
                            CNK_LINK_FORWARDED_MAX);
    } else {
        cnk_link_worker_set(worker, CNK_LINK_STARTING);
        int rc = cnk_link_client_open(cnk_link_local_of(worker->link));
        if (rc == 0) rc = direction->start(worker);
        if (rc == 0)
            w->direction = direction;
        else
            cnk_link_worker_say(worker, CNK_LINK_WAITING, "it cannot start: %s", chronik_strerror(rc));
    }
    if (w->forwards && !w->direction) atomic_fetch_sub(forwarded, 1);
}

static void stop(link_worker *w) {
    const cnk_link_direction *direction = w->direction;
    if (!direction) return;
    w->direction = NULL;
    direction->stop(&w->worker);
    w->worker.own = NULL;
    w->worker.progress.source_end = -1;
    if (w->forwards) atomic_fetch_sub(&w->worker.link->links->forwarded, 1);
}

static void say_unconfigured(link_worker *w) {
    const link_local *local = cnk_link_local_of(w->worker.link);
    const char *name = w->link_name;
    if (local->problem.code)
        cnk_link_worker_say(&w->worker, CNK_LINK_UNCONFIGURED, "%s", local->problem.text);
    else if (!local->shared)
        cnk_link_worker_say(
            &w->worker, CNK_LINK_UNCONFIGURED,
            "node %d lacks the option link.%s.bootstrap.servers. Restart it with the link's options, %s",
            (int)local->link.broker_options->node_id, name,
            w->forwards ? "or run 'chronik-ctl link remove'" : "or promote the topic with --force");
    else if (w->forwards)
        cnk_link_worker_say(&w->worker, CNK_LINK_UNCONFIGURED,
                            "link.%s.forward is not set. Set it, or run 'chronik-ctl link remove %s'", name, name);
    else
        cnk_link_worker_say(&w->worker, CNK_LINK_UNCONFIGURED,
                            "link.%s.follow is not set. Set it, promote the topic with --force, or delete it", name);
}

static void update(link_worker *w, bool changed) {
    const cnk_link_settings *settings = &w->worker.link->settings;
    if (!(w->forwards ? settings->forward : settings->follow)[0]) {
        if (!changed) return;
        stop(w);
        if (w->forwards) cnk_link_partition_limit(w->worker.partition, settings->backlog_bytes, false);
        say_unconfigured(w);
    } else if (!w->direction) {
        start(w);
    } else if (changed && w->direction->changed) {
        w->direction->changed(&w->worker);
    }
}

void cnk_link_workers_update(link_local *local, bool changed) {
    CNK_LIST_EACH (node, &local->workers) update(CNK_CONTAINER(node, link_worker, node), changed);
}

link_worker *cnk_link_worker_open(link_shard *s, const cnk_link_lead *lead) {
    const cnk_meta_topic *topic = lead->topic;
    link_worker *w = cnk_calloc(1, sizeof *w + topic->name_len + 1);
    if (!w) return NULL;
    memcpy(w->topic, topic->name, topic->name_len);
    snprintf(w->link_name, sizeof w->link_name, "%s", cnk_meta_link_of(topic) ? cnk_meta_link_of(topic) : "");
    link_local *local = &s->locals[cnk_link_index(s->links, w->link_name)];
    w->worker = (cnk_link_worker){.link = &local->link,
                                  .partition = lead->partition,
                                  .topic = w->topic,
                                  .topic_id = topic->id,
                                  .number = lead->number,
                                  .progress = {.source_end = -1}};
    w->serial = ++s->workers_made;
    w->forwards = lead->forwards;
    cnk_list_push_back(&local->workers, &w->node);
    update(w, true);
    return w;
}

void cnk_link_worker_retire(link_worker *w) {
    stop(w);
    cnk_list_remove(&w->node);
}
