/* See ranges.h. Shard 0's thread makes and frees looks and lookups; the query thread steps them. */
#include "sql/executor/ranges.h"

#include "platform/base/error.h"
#include "search/query/query.h"
#include "sql/executor/decoding.h"

enum { NEAR_OFFSETS = 256, ROUND_BYTES = 8 << 20 }; /* closer ranges are read as one; of a split in the store */

typedef struct finder {
    executor_call call;
    index_key key;
    cnk_offsets left; /* not asked about yet */
    cnk_decode_schemas *schemas;
    index_look *look;
    index_stretch stretch;
    index_lookup *lookup; /* NULL: the stretch is scanned */
} finder;

/* ---- shard 0's thread ----------------------------------------------------------------------------------------------- */

static void stretch_next(executor_call *call) {
    finder *f = CNK_CONTAINER(call, finder, call);
    cnk_indexer *indexer = call->run->executor->searches->indexer;
    cnk_indexer_lookup_free(f->lookup);
    /* No split counts as exact, so all matches come as ranges. */
    if (!f->look && indexer) f->look = cnk_indexer_look_new(indexer, &f->key.topic, f->key.partition, INT64_MAX);
    f->stretch = cnk_indexer_stretch(f->look, f->left);
    f->lookup = f->stretch.covered ? cnk_indexer_lookup_new(f->look, f->stretch, &call->run->has_ended) : NULL;
    cnk_executor_call_done(call);
}

static void pieces_fetched(void *call) { cnk_executor_call_done(call); }

static void pieces_fetch(executor_call *call) {
    index_remote *remote = CNK_CONTAINER(call, finder, call)->lookup->remote;
    if (cnk_indexer_remote_bytes(remote).lacking > 0)
        cnk_indexer_remote_fetch(remote, pieces_fetched, call);
    else
        cnk_executor_call_done(call);
}

static void release(executor_call *call) {
    const finder *f = CNK_CONTAINER(call, finder, call);
    cnk_indexer_lookup_free(f->lookup);
    cnk_indexer_look_free(f->look);
    cnk_executor_call_done(call);
}

/* ---- the query thread ----------------------------------------------------------------------------------------------- */

static int ask(executor_run *run, finder *f, void (*begin)(executor_call *call), chronik_error *err) {
    cnk_executor_call_send(run, &f->call, begin, NULL);
    return cnk_executor_call_wait(&f->call, err);
}

static int add(executor_ranges *r, cnk_offsets range, chronik_error *err) {
    void *items = r->at;
    if (r->count > 0 && r->at[r->count - 1].from - range.to <= NEAR_OFFSETS) {
        if (range.from < r->at[r->count - 1].from) r->at[r->count - 1].from = range.from;
        return 0;
    }
    if (cnk_array_reserve(&items, &r->capacity, r->count + 1, sizeof *r->at))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    r->at = items;
    r->at[r->count++] = range;
    return 0;
}

static bool goes_on(void *run) { return cnk_executor_run_check(run, NULL) == 0; }

/* After a split's failure, the next stretch has its offsets without a lookup. */
static int look_up(executor_run *run, finder *f, const cnk_terms *terms, executor_ranges *ranges, chronik_error *err) {
    const cnk_split_taker taker = {.goes_on = goes_on, .arg = run};
    index_lookup *l = f->lookup;
    int rc = 0;
    l->round_bytes = ROUND_BYTES;
    l->schemas = f->schemas;
    while (!rc && f->left.to > f->stretch.offsets.from) {
        cnk_indexer_lookup_step(l, (cnk_split_question){.terms = terms, .within = f->left, .taker = &taker});
        if (l->error) break;
        for (size_t i = 0; !rc && i < l->count; i++)
            rc = add(ranges, (cnk_offsets){l->ranges[i].from, l->ranges[i].to}, err);
        f->left.to = l->below;
        if (!rc) rc = cnk_executor_run_check(run, err);
        if (!rc && l->waits) rc = cnk_executor_schemas_wait(run, l->schemas, err);
        if (!rc && l->remote) rc = ask(run, f, pieces_fetch, err);
    }
    return rc;
}

int cnk_executor_ranges_find(executor_run *run, index_key key, const cnk_terms *terms, cnk_decode_schemas *schemas,
                             cnk_offsets within, executor_ranges *ranges, chronik_error *err) {
    finder f = {.key = key, .left = within, .schemas = schemas};
    int rc = 0;
    while (!rc && f.left.from < f.left.to) {
        rc = ask(run, &f, stretch_next, err);
        if (!rc) rc = f.lookup ? look_up(run, &f, terms, ranges, err) : add(ranges, f.stretch.offsets, err);
        if (!f.lookup) f.left.to = f.stretch.offsets.from;
    }
    if (f.look) (void)ask(run, &f, release, NULL);
    return rc;
}
