/* Limits the unanswered payloads for one node; see calls_window.h. */
#include "replication/cluster/calls_window.h"

#include "platform/base/mem.h"
#include "replication/cluster/calls.h"

void cnk_calls_window_init(cnk_calls_window *w) {
    *w = (cnk_calls_window){.whole.bytes_max = CNK_CALLS_WINDOW_BYTES};
    cnk_list_init(&w->whole.waiting);
    cnk_list_init(&w->admitted);
}

void cnk_calls_window_free(cnk_calls_window *w) {
    for (unsigned stage = 0; stage < CNK_CALLS_WHOLE; stage++) cnk_map_free(&w->shares[stage]);
}

static bool fits(const cnk_calls_share *s, const cnk_calls_ticket *t) {
    return s->bytes == 0 || s->bytes + t->bytes <= s->bytes_max;
}

static void advance(cnk_calls_window *w, cnk_calls_ticket *t) {
    for (; t->passed < CNK_CALLS_STAGES; t->passed++) {
        cnk_calls_share *s = t->shares[t->passed];
        if (s == NULL) continue;
        if (!cnk_list_empty(&s->waiting) || !fits(s, t)) {
            cnk_list_push_back(&s->waiting, &t->node);
            return;
        }
        s->bytes += t->bytes;
    }
    cnk_list_push_back(&w->admitted, &t->node);
}

static void advance_waiting(cnk_calls_window *w, cnk_calls_share *s) {
    CNK_LIST_EACH (node, &s->waiting) {
        cnk_calls_ticket *t = CNK_CONTAINER(node, cnk_calls_ticket, node);
        if (!fits(s, t)) return;
        cnk_list_remove(node);
        s->bytes += t->bytes;
        t->passed++;
        advance(w, t);
    }
}

static bool share_join(cnk_calls_window *w, cnk_calls_ticket *t, unsigned stage, uint64_t key) {
    if (key == 0) return true;
    cnk_calls_share *s = cnk_map_get(&w->shares[stage], key);
    if (s == NULL) {
        s = cnk_malloc(sizeof *s);
        if (s == NULL || cnk_map_put(&w->shares[stage], key, s) != 0) {
            cnk_free(s);
            return false;
        }
        *s = (cnk_calls_share){.key = key, .bytes_max = CNK_CALLS_SHARE_BYTES};
        cnk_list_init(&s->waiting);
    }
    s->tickets++;
    t->shares[stage] = s;
    return true;
}

int cnk_calls_window_enter(cnk_calls_window *w, cnk_calls_ticket *t, uint64_t stream, uint64_t tenant, size_t bytes) {
    if (!share_join(w, t, CNK_CALLS_BY_STREAM, stream) || !share_join(w, t, CNK_CALLS_BY_TENANT, tenant)) {
        cnk_calls_window_leave(w, t);
        return CHRONIK_ENOMEM;
    }
    t->shares[CNK_CALLS_WHOLE] = &w->whole;
    t->bytes = bytes;
    advance(w, t);
    return 0;
}

void cnk_calls_window_leave(cnk_calls_window *w, cnk_calls_ticket *t) {
    cnk_list_remove(&t->node);
    for (unsigned stage = CNK_CALLS_STAGES; stage-- > 0;) {
        cnk_calls_share *s = t->shares[stage];
        if (s == NULL) continue;
        if (stage < t->passed) s->bytes -= t->bytes;
        advance_waiting(w, s);
        if (stage < CNK_CALLS_WHOLE && --s->tickets == 0) cnk_free(cnk_map_remove(&w->shares[stage], s->key));
    }
    *t = (cnk_calls_ticket){0};
}
