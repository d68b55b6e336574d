/* Packs of entries that other nodes have: for replicas that begin as copies.
 *
 * Their streams are not there yet. So nothing relies on such a pack until the stream is made, and a start that does not find the stream deletes
 * it.
 *
 * Owner: the home port's thread. intake.c has the job's part. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/intake.h"
#include "storage/tier/internal.h"

enum { SMALL_BYTES = 256 << 10, SMALL_ROWS = 1024 }; /* of a taking that may share its pack */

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
    CNK_INVARIANTS(cnk_tier_home_check(t));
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

static void answer_first(cnk_tier *t, int code, const chronik_error *why) {
    cnk_tier_taking *x = CNK_CONTAINER(cnk_list_pop_front(&t->takings), cnk_tier_taking, link);
    takings_told(t);
    if (why) x->error = *why;
    answer(x, code);
}

/* Returns true if the taking is small, and has a whole section. */
static bool may_share(cnk_tier *t, const cnk_tier_taking *x) {
    if (x->more || x->bytes_len > SMALL_BYTES || x->count > SMALL_ROWS) return false;

    cnk_tier_lock(t);
    const bool continues = cnk_tier_intake_exists_locked(t, x->stream);
    cnk_tier_unlock(t);
    return !continues;
}

/* A pack costs a file and two fsyncs, however small it is. */
static void find_company(cnk_tier *t, tier_job *j) {
    if (!may_share(t, j->taking)) return;

    for (cnk_list *l = j->taking->link.next; l != &t->takings && j->company_count < TIER_TAKINGS_MAX - 1; l = l->next) {
        const cnk_tier_taking *x = CNK_CONTAINER(l, cnk_tier_taking, link);
        if (!may_share(t, x)) return;
        j->company[j->company_count++] = x;
    }
}

bool cnk_tier_take_next(cnk_tier *t) {
    tier_job *j = &t->job;
    j->intake = cnk_tier_intake_dropped(t);
    while (!j->intake && !j->taking) {
        if (cnk_list_empty(&t->takings)) return false;
        j->taking = CNK_CONTAINER(t->takings.next, cnk_tier_taking, link);
        if (cnk_tier_intake_begin(t, j) == 0) break;
        j->taking = NULL;
        answer_first(t, CHRONIK_ENOMEM, NULL);
    }
    if (j->taking) find_company(t, j);
    j->what = j->taking ? JOB_TAKE : JOB_DISCARD;
    cnk_tier_phase_set(t, TIER_TAKING);
    t->aside = true;
    cnk_tier_job_submit(t);
    return true;
}

void cnk_tier_take_done(cnk_tier *t) {
    tier_job *j = &t->job;
    if (j->made && (j->code = cnk_tier_pack_add(t, j->made)) != 0) { /* the next start deletes it */
        cnk_error(&j->error, j->code, 0, "%s: no memory to use it", j->made->path);
        cnk_pack_unref(j->made);
    }
    j->made = NULL;
    cnk_tier_intake_end(t, j);
    for (uint32_t i = 0; j->taking && i <= j->company_count; i++) answer_first(t, j->code, &j->error);
    cnk_tier_job_clear(j);
    cnk_tier_phase_set(t, TIER_IDLE);
    cnk_tier_move(t);
}

void cnk_tier_take_stop(cnk_tier *t) {
    for (cnk_list *l; (l = cnk_list_pop_front(&t->takings));)
        answer(CNK_CONTAINER(l, cnk_tier_taking, link), CHRONIK_ESHUTDOWN);
}

bool cnk_tier_knows(cnk_tier *t, uint64_t name) {
    cnk_tier_lock(t);
    bool known = cnk_tier_stream_locked(t, name, false) != NULL || cnk_tier_intake_exists_locked(t, name);
    for (const cnk_list *l = t->packs.next; l != &t->packs && !known; l = l->next)
        known = cnk_pack_find(CNK_CONTAINER(l, tier_pack, link)->pack, name) != NULL; /* though nobody wants it */
    cnk_tier_unlock(t);
    return known;
}
