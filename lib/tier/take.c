/* Packs of entries that other nodes have: for replicas that begin as copies.
 *
 * Their streams are not there yet. So nothing relies on such a pack until the stream is made, and a start that does not find the stream deletes
 * it.
 *
 * Owner: the home port's thread; the job lists the rows. */
#include "base/error.h"
#include "base/mem.h"
#include "tier/internal.h"

static void answered(chronik_post *post) {
    cnk_tier_taking *x = CNK_CONTAINER(post, cnk_tier_taking, post);
    x->done(x);
}

static void answer(cnk_tier_taking *x, int code) {
    x->code = code;
    x->post.run = answered;
    x->port->loop->ops->post(x->port->loop->self, &x->post);
}

static void takings_told(cnk_tier *t) {
    const cnk_tier_taking *x =
        cnk_list_empty(&t->takings) ? NULL : CNK_CONTAINER(t->takings.next, cnk_tier_taking, link);
    atomic_store_explicit(&t->takes, x != NULL, memory_order_relaxed);
    atomic_store_explicit(&t->takes_throttled, x && x->throttled, memory_order_relaxed);
}

static void asked(chronik_post *post) {
    cnk_tier_taking *x = CNK_CONTAINER(post, cnk_tier_taking, post);
    cnk_tier *t = x->port->tier;
    if (atomic_load_explicit(&t->stopping, memory_order_relaxed)) {
        answer(x, CHRONIK_ESHUTDOWN);
        return;
    }
    cnk_list_push_back(&t->takings, &x->link);
    takings_told(t);
    cnk_tier_move(t);
}

void cnk_tier_take(cnk_tier_port *port, cnk_tier_taking *x) {
    const chronik_loop *home = port->tier->ports[0]->loop;
    x->port = port;
    x->error = (chronik_error)CHRONIK_ERROR_INIT;
    x->bytes_len = 0;
    for (size_t i = 0; i < x->count; i++) x->bytes_len += x->rows[i].entry.len;
    x->post.run = asked;
    home->ops->post(home->self, &x->post);
}

bool cnk_tier_take_next(cnk_tier *t) {
    tier_job *j = &t->job;
    if (cnk_list_empty(&t->takings)) return false;
    j->taking = CNK_CONTAINER(t->takings.next, cnk_tier_taking, link);
    j->what = JOB_TAKE;
    j->seq = t->next_seq++;
    t->phase = TIER_TAKING;
    t->aside = true;
    cnk_tier_job_submit(t);
    return true;
}

void cnk_tier_take_done(cnk_tier *t) {
    tier_job *j = &t->job;
    cnk_tier_taking *x = CNK_CONTAINER(cnk_list_pop_front(&t->takings), cnk_tier_taking, link);
    int rc = j->code;
    takings_told(t);
    x->error = j->error;
    if (rc == 0 && (rc = cnk_tier_pack_add(t, j->made)) != 0) { /* the next start deletes it */
        cnk_error(&x->error, rc, 0, "%s: no memory to use it", j->made->path);
        cnk_pack_unref(j->made);
    }
    j->made = NULL;
    j->taking = NULL;
    cnk_tier_job_clear(j);
    t->phase = TIER_IDLE;
    answer(x, rc);
    cnk_tier_move(t);
}

void cnk_tier_take_stop(cnk_tier *t) {
    for (cnk_list *l; (l = cnk_list_pop_front(&t->takings));)
        answer(CNK_CONTAINER(l, cnk_tier_taking, link), CHRONIK_ESHUTDOWN);
}

/* Where the first entry or the last one is gone an empty one stands in its place, as after compaction. */
int cnk_tier_take_list(tier_job *j) {
    const cnk_tier_taking *x = j->taking;
    uint64_t at = 0;
    int rc = cnk_pack_list_section(&j->list, x->stream);
    if (rc == 0 && (x->count == 0 || x->rows[0].entry.index > x->first_index))
        rc = cnk_pack_list_lost(&j->list, x->first_index, x->count > 0 ? x->rows[0].entry.term : 1, x->first_offset,
                                x->first_offset);
    for (size_t i = 0; rc == 0 && i < x->count; i++) {
        const cnk_pack_row row = cnk_tier_row_of(&x->rows[i].entry, x->rows[i].crc);
        rc = cnk_pack_list_row(&j->list, &row, at);
        at += row.len;
    }
    if (rc == 0 && j->list.last.index < x->last_index)
        rc = cnk_pack_list_lost(&j->list, x->last_index, j->list.last.term, j->list.next_offset, j->list.next_offset);
    if (rc == 0) rc = cnk_pack_list_end(&j->list);
    j->lists[0] = &j->list;
    j->list_count = 1;
    return rc;
}

bool cnk_tier_knows(cnk_tier *t, uint64_t name) {
    cnk_tier_lock(t);
    bool known = cnk_tier_stream_locked(t, name, false) != NULL;
    for (const cnk_list *l = t->packs.next; l != &t->packs && !known; l = l->next)
        known = cnk_pack_find(CNK_CONTAINER(l, tier_pack, link)->pack, name) != NULL; /* though nobody wants it */
    cnk_tier_unlock(t);
    return known;
}
