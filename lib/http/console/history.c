/* See history.h. */
#include "http/console/history.h"

#include "platform/base/json_writer.h"
#include "platform/base/mem.h"

enum { ABSENT = -2, KEY_HEAD = 2 };

typedef struct history_series {
    struct history_series *next;
    uint64_t round; /* of its last figure */
    int64_t figures[HISTORY_SLOTS];
    cnk_text group, topic; /* in the key */
    char key[];            /* the kind, the length of the group's name, and both names */
} history_series;

static int64_t sum_of(int64_t a, int64_t b) {
    if (a == ABSENT || b == ABSENT) return a == ABSENT ? b : a;
    return a < 0 || b < 0 || a > INT64_MAX - b ? HISTORY_UNKNOWN : a + b;
}

void cnk_console_history_begin(console_history *h, int64_t now_ms) {
    h->times_ms[h->rounds % HISTORY_SLOTS] = now_ms;
    h->full = false;
    for (history_series **at = &h->first, *s; (s = *at);) {
        s->figures[h->rounds % HISTORY_SLOTS] = ABSENT;
        if (h->rounds - s->round <= HISTORY_POINTS) {
            at = &s->next;
            continue;
        }
        *at = s->next;
        (void)cnk_map_remove_bytes(&h->by_key, s->key, KEY_HEAD + s->group.len + s->topic.len);
        cnk_free(s);
    }
}

/* NULL: there is no room for it. */
static history_series *series_of(console_history *h, history_kind kind, cnk_text group, cnk_text topic) {
    char key[KEY_HEAD + HISTORY_GROUP_BYTES_MAX + CNK_TOPIC_NAME_MAX] = {(char)kind, (char)group.len};
    const size_t len = KEY_HEAD + group.len + topic.len;
    memcpy(key + KEY_HEAD, group.p, group.len);
    memcpy(key + KEY_HEAD + group.len, topic.p, topic.len);
    history_series *s = cnk_map_get_bytes(&h->by_key, key, len);
    if (s || h->by_key.count == HISTORY_SERIES_MAX) return s;
    s = cnk_malloc(sizeof *s + len);
    if (!s) return NULL;
    memcpy(s->key, key, len);
    if (cnk_map_put_bytes(&h->by_key, s->key, len, s)) {
        cnk_free(s);
        return NULL;
    }
    s->group = (cnk_text){s->key + KEY_HEAD, group.len};
    s->topic = (cnk_text){s->group.p + group.len, topic.len};
    for (size_t i = 0; i < HISTORY_SLOTS; i++) s->figures[i] = ABSENT;
    s->next = h->first;
    return h->first = s;
}

void cnk_console_history_add(console_history *h, history_kind kind, cnk_text group, cnk_text topic, int64_t figure) {
    if (group.len > HISTORY_GROUP_BYTES_MAX || topic.len > CNK_TOPIC_NAME_MAX) return;
    history_series *s = series_of(h, kind, group, topic);
    h->full |= !s;
    if (!s) return;
    s->round = h->rounds;
    s->figures[h->rounds % HISTORY_SLOTS] = sum_of(s->figures[h->rounds % HISTORY_SLOTS], figure);
}

void cnk_console_history_end(console_history *h) { h->rounds++; }

static void put_list(const console_history *h, const char *name, const int64_t figures[HISTORY_SLOTS], cnk_writer *to) {
    const uint64_t first = h->rounds > HISTORY_POINTS ? h->rounds - HISTORY_POINTS : 0;
    cnk_json_array(to, name);
    for (uint64_t round = first; round < h->rounds; round++)
        cnk_json_int_or_null(to, NULL, figures[round % HISTORY_SLOTS] >= 0, figures[round % HISTORY_SLOTS]);
    cnk_json_array_end(to);
}

static void put_sums(const console_history *h, const cnk_runtime_caller *user, history_kind kind, cnk_text name,
                     cnk_writer *to) {
    static const char *const members[] = {[HISTORY_END] = "end", [HISTORY_LAG] = "lag", [HISTORY_NEXT] = "next"};
    const bool hidden = kind != HISTORY_END && !cnk_runtime_caller_sees(user, CNK_RESOURCE_GROUP, name);
    int64_t sums[HISTORY_SLOTS];
    for (size_t i = 0; i < HISTORY_SLOTS; i++) sums[i] = ABSENT;
    for (const history_series *s = h->first; s && !hidden; s = s->next) {
        if (s->key[0] != (char)kind || !cnk_text_equal(name, kind == HISTORY_END ? s->topic : s->group)) continue;
        if (!cnk_runtime_caller_sees(user, CNK_RESOURCE_TOPIC, s->topic)) continue;
        for (size_t i = 0; i < HISTORY_SLOTS; i++) sums[i] = sum_of(sums[i], s->figures[i]);
    }
    put_list(h, members[kind], sums, to);
}

void cnk_console_history_put(const console_history *h, const cnk_runtime_caller *user, cnk_text group, cnk_text topic,
                             cnk_writer *to) {
    cnk_json_bool(to, "full", h->full);
    put_list(h, "times", h->times_ms, to);
    if (topic.p) put_sums(h, user, HISTORY_END, topic, to);
    if (group.p) put_sums(h, user, HISTORY_LAG, group, to);
    if (group.p) put_sums(h, user, HISTORY_NEXT, group, to);
}

void cnk_console_history_free(console_history *h) {
    for (history_series *s = h->first, *next; s; s = next) {
        next = s->next;
        cnk_free(s);
    }
    cnk_map_free(&h->by_key);
    *h = (console_history){0};
}
