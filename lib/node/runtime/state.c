/* What a node tells: its state, for which threads wait, events of its own, and lines of its log. Any thread. */
#include "node/runtime/state.h"

#include <stdarg.h>
#include <stdio.h>

#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "platform/base/error.h"
#include "platform/base/logger.h"
#include "platform/base/mem.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "platform/problem/list.h"

enum { LOG_LINE_MAX = 1024 };

int cnk_runtime_forked(chronik_error *err) {
    return cnk_error(err, CHRONIK_EFORKED, 0, "%s: open one here", chronik_strerror(CHRONIK_EFORKED));
}

int cnk_runtime_not_shared(const char *function, chronik_error *err) {
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                     "%s is not offered with shared=true. Open the directory with shared=serve in this one process",
                     function);
}

void cnk_runtime_log_to_host(cnk_runtime *rt, int level, int64_t time_ms, const char *line, const char *const *values) {
    if (rt->queue)
        cnk_queue_log_values(rt->queue, level, time_ms, line, values);
    else
        cnk_logger_tell(level, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), line);
}

void cnk_runtime_log(cnk_runtime *rt, int level, const char *format, ...) {
    if (level > atomic_load_explicit(&rt->log_level, memory_order_relaxed)) return;
    char line[LOG_LINE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    cnk_runtime_log_to_host(rt, level, cnk_wall_ms(), line, NULL);
    if (level <= CHRONIK_LOG_WARN) cnk_queue_log(rt->warnings, level, cnk_wall_ms(), line);
}

/* The end passes log.level whenever the beginning does, so a host can keep a copy of the list. */
static void log_problem(void *arg, const cnk_problem *p, bool has_ended, const char *line) {
    cnk_runtime *rt = arg;
    const int level = p->severity == CNK_SEVERITY_ERROR ? CHRONIK_LOG_ERROR : CHRONIK_LOG_WARN;
    char since[24];

    if (p->severity == CNK_SEVERITY_NOTE) { /* a host takes each event with a code for a problem */
        cnk_runtime_log(rt, CHRONIK_LOG_INFO, "%s", line);
        return;
    }
    if (level > atomic_load(&rt->log_level)) return;

    snprintf(since, sizeof since, "%lld", (long long)p->since_ms);
    const char *const values[] = {"code",     p->code,
                                  "state",    has_ended ? "ended" : "open",
                                  "severity", cnk_problem_severity_name(p->severity),
                                  "subject",  p->subject,
                                  "since_ms", since,
                                  "cause",    p->cause,
                                  "remedy",   p->remedy,
                                  NULL};
    cnk_runtime_log_to_host(rt, has_ended ? CHRONIK_LOG_INFO : level, cnk_wall_ms(), line, values);
    cnk_queue_log_values(rt->warnings, has_ended ? CHRONIK_LOG_INFO : level, cnk_wall_ms(), line, values);
}

cnk_problems *cnk_runtime_problems_new(cnk_runtime *rt) {
    return cnk_problems_new(&(cnk_problems_hooks){cnk_posix_now_ns, cnk_wall_ms, log_problem, rt});
}

typedef struct node_event {
    chronik_event event;
    char text[512];
} node_event;

static void release_event(chronik_event *event) { cnk_free(CNK_CONTAINER(event, node_event, event)); }

chronik_event *cnk_runtime_event_new(int type) {
    node_event *e = cnk_calloc(1, sizeof *e);
    if (!e) return NULL;
    e->event = (chronik_event){.type = type, .text = e->text, .release = release_event};
    return &e->event;
}

void cnk_runtime_notify(cnk_runtime *rt, chronik_event **which, int error, const char *text) {
    chronik_event *event = *which;
    if (!event) return;
    *which = NULL;
    node_event *e = CNK_CONTAINER(event, node_event, event);
    event->error = error;
    snprintf(e->text, sizeof e->text, "%s", text ? text : "");
    cnk_queue_push(rt->queue, event);
}

void cnk_runtime_state_set(cnk_runtime *rt, int state) {
    pthread_mutex_lock(&rt->mutex);
    atomic_store(&rt->state, state);
    pthread_cond_broadcast(&rt->changed);
    pthread_mutex_unlock(&rt->mutex);
}

void cnk_runtime_ready_set(cnk_runtime *rt, int code, const chronik_error *why) {
    pthread_mutex_lock(&rt->mutex);
    if (!rt->ready_known) {
        rt->ready_known = true;
        rt->ready_code = code;
        if (why) rt->ready_error = *why;
    }
    pthread_cond_broadcast(&rt->changed);
    pthread_mutex_unlock(&rt->mutex);
}

bool cnk_runtime_ready_known(cnk_runtime *rt) {
    pthread_mutex_lock(&rt->mutex);
    bool known = rt->ready_known;
    pthread_mutex_unlock(&rt->mutex);
    return known;
}

bool cnk_runtime_was_ready(cnk_runtime *rt) {
    pthread_mutex_lock(&rt->mutex);
    const bool was = rt->ready_known && rt->ready_code == 0;
    pthread_mutex_unlock(&rt->mutex);
    return was;
}

void cnk_runtime_release(cnk_runtime *rt, uint64_t holders) {
    if (atomic_fetch_sub(&rt->holders, holders) == holders) rt->free(rt);
}
