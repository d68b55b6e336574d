/* Session windows (V11). A session lists the offsets of its records. A run gets the records of all sessions that end
 * within one step, and the statement finds the same sessions in them. */
#include <stdlib.h>

#include "platform/base/mem.h"
#include "sql/view/windows.h"

typedef struct member {
    size_t input;
    int64_t offset;
} member;

typedef struct session_key {
    cnk_list sessions; /* the newest first */
    size_t len;
    char bytes[];
} session_key;

typedef struct session {
    cnk_list link, key_link;
    session_key *key;
    int64_t start_ms, end_ms, arrived_ms;
    member *members;
    size_t count, capacity;
} session;

static size_t key_bytes(const session_key *k) { return sizeof *k + k->len + 2 * sizeof(cnk_map_slot); }

static session_key *key_new(view_state *s, cnk_text key) {
    session_key *k = cnk_malloc(sizeof *k + key.len);
    if (!k) return NULL;
    cnk_list_init(&k->sessions);
    k->len = key.len;
    memcpy(k->bytes, key.p, key.len);
    if (cnk_map_put_bytes(&s->keys, k->bytes, k->len, k) != 0) {
        cnk_free(k);
        return NULL;
    }
    s->open_bytes += key_bytes(k);
    return k;
}

static void key_release(view_state *s, session_key *k) {
    if (!cnk_list_empty(&k->sessions)) return;
    cnk_map_remove_bytes(&s->keys, k->bytes, k->len);
    s->open_bytes -= key_bytes(k);
    cnk_free(k);
}

static void session_free(view_state *s, session *x) {
    cnk_list_remove(&x->link);
    cnk_list_remove(&x->key_link);
    s->open_bytes -= sizeof *x + x->capacity * sizeof(member);
    cnk_free(x->members);
    cnk_free(x);
}

static int append(view_state *s, session *x, const member *members, size_t count) {
    if (x->count + count > x->capacity) {
        const size_t capacity = x->count + count + x->count / 2;
        member *grown = cnk_realloc(x->members, capacity * sizeof *grown);
        if (!grown) return CHRONIK_ENOMEM;
        s->open_bytes += (capacity - x->capacity) * sizeof *grown;
        x->members = grown;
        x->capacity = capacity;
    }
    memcpy(&x->members[x->count], members, count * sizeof *members);
    x->count += count;
    return 0;
}

static session *session_at(const session_key *k, cnk_list *link) {
    return link == &k->sessions ? NULL : CNK_CONTAINER(link, session, key_link);
}

/* The newest session that a record of this time joins, or a new one. NULL: no memory. */
static session *session_for(view_state *s, session_key *k, int64_t ms) {
    cnk_list *link = k->sessions.next;
    session *x;
    while ((x = session_at(k, link)) && x->start_ms >= ms + s->rules.size_ms) link = link->next;
    if (x && ms < x->end_ms) return x;
    if (!(x = cnk_malloc(sizeof *x))) return NULL;
    *x = (session){.key = k, .start_ms = ms, .end_ms = ms};
    cnk_list_push_back(link, &x->key_link);
    cnk_list_push_back(&s->sessions, &x->link);
    s->open_bytes += sizeof *x;
    return x;
}

static int add(view_state *s, view_input *in, int64_t offset, int64_t ms, cnk_text key) {
    if (!key.p) key.p = "";
    session_key *k = cnk_map_get_bytes(&s->keys, key.p, key.len);
    if (!k && !(k = key_new(s, key))) return CHRONIK_ENOMEM;
    session *x = session_for(s, k, ms);
    if (!x) {
        key_release(s, k);
        return CHRONIK_ENOMEM;
    }
    x->start_ms = cnk_view_min(x->start_ms, ms);
    x->end_ms = cnk_view_max(x->end_ms, ms + s->rules.size_ms);
    x->arrived_ms = s->now_ms;
    int rc = append(s, x, &(member){(size_t)(in - s->inputs), offset}, 1);
    session *older = session_at(k, x->key_link.next);
    if (rc != 0 || !older || older->end_ms <= ms) return rc;
    rc = append(s, older, x->members, x->count); /* the record fills the gap between the two */
    older->end_ms = x->end_ms;
    older->arrived_ms = x->arrived_ms;
    session_free(s, x);
    return rc;
}

/* A load finds parts of closed sessions again. */
static bool is_open(const view_state *s, const session *x) { return x->end_ms > s->closed_ms; }

static int64_t next_end(const view_state *s) {
    int64_t end_ms = VIEW_NEVER;
    CNK_LIST_EACH (link, &s->sessions) {
        const session *x = CNK_CONTAINER(link, session, link);
        if (is_open(s, x)) end_ms = cnk_view_min(end_ms, x->end_ms);
    }
    return end_ms == VIEW_NEVER ? VIEW_NEVER : cnk_view_step_after(&s->rules, end_ms - 1);
}

static int64_t arrived(const view_state *s, int64_t end_ms) {
    int64_t last_ms = -VIEW_NEVER;
    CNK_LIST_EACH (link, &s->sessions) {
        const session *x = CNK_CONTAINER(link, session, link);
        if (is_open(s, x) && x->end_ms <= end_ms) last_ms = cnk_view_max(last_ms, x->arrived_ms);
    }
    return last_ms;
}

static bool is_whole(const view_state *s, const session *x) {
    for (size_t i = 0; i < x->count; i++)
        if (x->members[i].offset < s->inputs[x->members[i].input].start) return false;
    return x->start_ms - s->rules.size_ms >= s->spoiled_ms;
}

static int by_offset(const void *a, const void *b) {
    const view_range *x = a, *y = b;
    return (x->from > y->from) - (x->from < y->from);
}

static int choose(view_state *s, int64_t end_ms) {
    CNK_LIST_EACH (link, &s->sessions) {
        const session *x = CNK_CONTAINER(link, session, link);
        if (!is_open(s, x) || x->end_ms > end_ms) continue;
        const bool whole = is_whole(s, x);
        s->counts.left_out += !whole;
        for (const member *m = x->members; whole && m < x->members + x->count; m++)
            if (cnk_view_ranges_add(&s->inputs[m->input].chosen, (view_range){m->offset, m->offset + 1}) != 0)
                return CHRONIK_ENOMEM;
    }
    for (size_t i = 0; i < s->input_count; i++) {
        view_ranges *chosen = &s->inputs[i].chosen;
        if (chosen->count > 1) qsort(chosen->at, chosen->count, sizeof *chosen->at, by_offset);
    }
    return 0;
}

static void drop(view_state *s, int64_t end_ms) {
    CNK_LIST_EACH (link, &s->sessions) {
        session *x = CNK_CONTAINER(link, session, link);
        session_key *k = x->key;
        if (x->end_ms > end_ms) continue;
        session_free(s, x);
        key_release(s, k);
    }
}

static void lower_firsts(view_state *s) {
    CNK_LIST_EACH (link, &s->sessions) {
        const session *x = CNK_CONTAINER(link, session, link);
        for (const member *m = x->members; is_open(s, x) && m < x->members + x->count; m++)
            s->inputs[m->input].first = cnk_view_min(s->inputs[m->input].first, m->offset);
    }
}

const view_windows *cnk_view_sessions(void) {
    static const view_windows sessions = {add, next_end, arrived, choose, drop, lower_firsts};
    return &sessions;
}
