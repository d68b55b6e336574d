/* What a node tells: its state, for which threads wait, events of its own, and lines of its log. Any thread. */
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "base/mem.h"
#include "base/error.h"
#include "node/internal.h"

enum { LOG_LINE_MAX = 1024 };

int64_t cnk_node_wall_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

int cnk_node_forked(chronik_error *err) {
    return cnk_error(err, CHRONIK_EFORKED, 0, "%s: open one here", chronik_strerror(CHRONIK_EFORKED));
}

void cnk_node_log(chronik_node *node, int level, const char *format, ...) {
    if (level > atomic_load_explicit(&node->log_level, memory_order_relaxed)) return;
    char line[LOG_LINE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    cnk_queue_log(node->queue, level, cnk_node_wall_ms(), line);
}

typedef struct node_event {
    chronik_event event;
    char text[512];
} node_event;

static void release_event(chronik_event *event) { cnk_free(CNK_CONTAINER(event, node_event, event)); }

chronik_event *cnk_node_event_new(int type) {
    node_event *e = cnk_calloc(1, sizeof *e);
    if (!e) return NULL;
    e->event = (chronik_event){.type = type, .text = e->text, .release = release_event};
    return &e->event;
}

void cnk_node_tell(chronik_node *node, chronik_event **which, int error, const char *text) {
    chronik_event *event = *which;
    if (!event) return;
    *which = NULL;
    node_event *e = CNK_CONTAINER(event, node_event, event);
    event->error = error;
    snprintf(e->text, sizeof e->text, "%s", text ? text : "");
    cnk_queue_push(node->queue, event);
}

void cnk_node_state_set(chronik_node *node, int state) {
    pthread_mutex_lock(&node->mutex);
    atomic_store(&node->state, state);
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->mutex);
}

void cnk_node_ready_set(chronik_node *node, int code, const chronik_error *why) {
    pthread_mutex_lock(&node->mutex);
    if (!node->ready_known) {
        node->ready_known = true;
        node->ready_code = code;
        if (why) node->ready_error = *why;
    }
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->mutex);
}

bool cnk_node_ready_known(chronik_node *node) {
    pthread_mutex_lock(&node->mutex);
    bool known = node->ready_known;
    pthread_mutex_unlock(&node->mutex);
    return known;
}

bool cnk_node_was_ready(chronik_node *node) {
    pthread_mutex_lock(&node->mutex);
    const bool was = node->ready_known && node->ready_code == 0;
    pthread_mutex_unlock(&node->mutex);
    return was;
}
