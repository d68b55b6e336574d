/* A worker's memory, settings and subscriptions. See worker.h. */
#include "node/client/worker.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/error.h"
#include "replication/meta/group_config.h"

enum {
    RECORDS_DEFAULT = 100,
    RECORDS_MAX = 10000, /* a partition has no more unfinished records */
    BYTES_DEFAULT = 1 << 20,
    POLL_INTERVAL_DEFAULT_MS = 300000,
    CLIENT_ID_MAX = 255
};

static bool is_share_protocol(const char *name, const char *value) {
    return strcmp(name, "group.protocol") == 0 && strcmp(value, "share") == 0;
}

bool cnk_client_worker_is_wanted(const char *const *s) {
    for (; s && s[0] && s[1]; s += 2)
        if (is_share_protocol(s[0], s[1])) return true;
    return false;
}

static bool is_group_option(const char *name) {
    cnk_topic_option option;
    return (strncmp(name, "share.", 6) == 0 || strncmp(name, "errors.", 7) == 0) &&
           cnk_group_option_find(name, &option);
}

static bool take_number(const char *value, int32_t least, int32_t *ret_number) {
    char *end;
    const long long number = strtoll(value, &end, 10);
    if (end == value || *end != 0 || number < least || number > INT32_MAX) return false;
    *ret_number = (int32_t)number;
    return true;
}

/* The copy ends with NUL. */
static cnk_text keep(cnk_copier *memory, const char *text) {
    const size_t len = strlen(text);
    return (cnk_text){cnk_copier_text(memory, (cnk_text){text, len + 1}).p, len};
}

static bool take_setting(client_worker *w, cnk_copier *memory, const char *name, const char *value) {
    if (strcmp(name, "max.poll.records") == 0) return take_number(value, 1, &w->records_max);
    if (strcmp(name, "fetch.max.bytes") == 0) return take_number(value, 1, &w->bytes_max);
    if (strcmp(name, "max.poll.interval.ms") == 0) return take_number(value, 1, &w->poll_interval_ms);
    if (strcmp(name, "lock.renew.ms") == 0) return take_number(value, -1, &w->renew_ms);
    if (strcmp(name, "isolation.level") == 0) name = WORKER_ISOLATION_OPTION;
    if (strcmp(name, "client.id") == 0 && strlen(value) <= CLIENT_ID_MAX)
        w->context.client_id = keep(memory, value);
    else if (is_group_option(name) && w->option_count < WORKER_OPTIONS_MAX)
        w->options[w->option_count++] = (cnk_topic_setting){keep(memory, name), keep(memory, value)};
    else
        return is_share_protocol(name, value);
    return true;
}

static int take_settings(client_worker *w, const char *group, const char *const *s, chronik_error *err) {
    cnk_copier memory = {&w->arena, 0};
    w->group = keep(&memory, group);
    for (; s[0]; s += 2) {
        if (!s[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", s[0]);
        if (!take_setting(w, &memory, s[0], s[1]))
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "%s=%s: a share consumer takes fetch.max.bytes, max.poll.records, max.poll.interval.ms (1 "
                             "to 2147483647), lock.renew.ms (from -1), client.id, isolation.level, and the "
                             "group's options in chronik-queues(7)",
                             s[0], s[1]);
    }
    if (w->records_max > RECORDS_MAX) w->records_max = RECORDS_MAX;
    return memory.error ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory") : 0;
}

int cnk_client_worker_new(cnk_runtime *rt, const cnk_context *context, const char *group, const char *const *settings,
                          chronik_error *err, client_worker **ret_worker) {
    if (!group) return cnk_error(err, CHRONIK_EINVAL, 0, "group.protocol=share needs a group");
    client_worker *w = cnk_calloc(1, sizeof *w);
    if (!w) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    w->rt = rt;
    w->refs = 1;
    w->context = *context;
    w->records_max = RECORDS_DEFAULT;
    w->bytes_max = BYTES_DEFAULT;
    w->poll_interval_ms = POLL_INTERVAL_DEFAULT_MS;
    w->waking = true; /* until its shard has started it */
    pthread_mutex_init(&w->mutex, NULL);
    cnk_arena_init(&w->arena, 512, 0);
    cnk_list_init(&w->topics);
    cnk_list_init(&w->sources);
    cnk_list_init(&w->claimed);
    cnk_list_init(&w->commits);
    cnk_list_init(&w->takes.waiting);
    const int rc = take_settings(w, group, settings, err);
    if (rc)
        cnk_client_worker_unref(w);
    else
        *ret_worker = w;
    return rc;
}

void cnk_client_worker_unref(client_worker *w) {
    if (!w || atomic_fetch_sub(&w->refs, 1) != 1) return;
    for (cnk_list *l; (l = cnk_list_pop_front(&w->sources));) {
        worker_source *s = CNK_CONTAINER(l, worker_source, node);
        cnk_free(s->acks);
        cnk_free(s);
    }
    for (cnk_list *l; (l = cnk_list_pop_front(&w->topics));) {
        worker_topic *topic = CNK_CONTAINER(l, worker_topic, node);
        cnk_free(topic->paused);
        cnk_free(topic);
    }
    cnk_free(w->takes.user);
    cnk_arena_free(&w->arena);
    pthread_mutex_destroy(&w->mutex);
    cnk_free(w);
}

bool cnk_client_worker_is_excused(const client_worker *w) {
    pthread_mutex_lock(&w->rt->mutex);
    const bool stops = w->rt->stop_asked;
    pthread_mutex_unlock(&w->rt->mutex);
    return stops && !w->deserted;
}

/* The worker cannot end while `waking` is set, so its loop is there. */
void cnk_client_worker_wake(client_worker *w) {
    pthread_mutex_lock(&w->mutex);
    if (!w->waking && !w->ended) {
        w->waking = true;
        w->shard->loop->ops->post(w->shard->loop->self, &w->turn);
    }
    pthread_mutex_unlock(&w->mutex);
}

static int add_topic(client_worker *w, const char *name, bool from_start, chronik_error *err) {
    const size_t size = strlen(name) + 1;
    if (w->topic_count > 0 && w->from_start != from_start)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a share group has one start: give all topics the same offset");
    CNK_LIST_EACH (l, &w->topics)
        if (strcmp(CNK_CONTAINER(l, worker_topic, node)->name, name) == 0) return 0;
    worker_topic *topic = cnk_calloc(1, sizeof *topic + size);
    if (!topic) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    memcpy(topic->name, name, size);
    cnk_list_push_back(&w->topics, &topic->node);
    if (w->topic_count++ == 0) w->from_start = from_start; /* constant before the first poll */
    return 0;
}

int cnk_client_worker_subscribe(client_worker *w, const char *topic, int32_t partition, int64_t offset,
                                chronik_error *err) {
    if (partition != -1 || (offset != CHRONIK_OFFSET_START && offset != CHRONIK_OFFSET_END))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a share consumer takes partition -1, and the start or the end as its offset. For an age, "
                         "set share.auto.offset.reset");
    pthread_mutex_lock(&w->mutex);
    const int rc = add_topic(w, topic, offset == CHRONIK_OFFSET_START, err);
    pthread_mutex_unlock(&w->mutex);
    cnk_client_worker_wake(w);
    return rc;
}

int cnk_client_worker_pause(client_worker *w, const char *topic, int32_t partition, bool paused, chronik_error *err) {
    bool found = false;
    pthread_mutex_lock(&w->mutex);
    CNK_LIST_EACH (l, &w->sources) {
        worker_source *s = CNK_CONTAINER(l, worker_source, node);
        if ((topic && strcmp(s->topic->name, topic) != 0) || (partition >= 0 && s->route.partition != partition))
            continue;
        s->paused = paused;
        found = true;
    }
    CNK_LIST_EACH (l, &w->topics) {
        worker_topic *t = CNK_CONTAINER(l, worker_topic, node);
        for (size_t i = 0; i < t->paused_count; i++) {
            if ((topic && strcmp(t->name, topic) != 0) || (partition >= 0 && i != (size_t)partition)) continue;
            t->paused[i] = paused;
            found = true;
        }
    }
    pthread_mutex_unlock(&w->mutex);
    cnk_client_worker_wake(w);
    return found ? 0 : cnk_error(err, CHRONIK_ENOTFOUND, 0, "the consumer has not polled this partition");
}
