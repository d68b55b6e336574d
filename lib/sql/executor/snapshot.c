/* See snapshot.h. The first statement that opens a topic fixes the offsets of all topics, so that they are of one moment. */
#include "sql/executor/snapshot.h"

#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "sql/executor/read.h"

struct cnk_executor_snapshot {
    unsigned refs;
    pthread_mutex_t taking;   /* two cursors may begin at once. Only query threads wait for it */
    cnk_service_bound *parts; /* sorted by route; NULL until it is taken, and constant then */
    size_t count;
};

cnk_executor_snapshot *cnk_executor_snapshot_new(void) {
    cnk_executor_snapshot *s = cnk_malloc(sizeof *s);
    if (s) *s = (cnk_executor_snapshot){.refs = 1, .taking = PTHREAD_MUTEX_INITIALIZER};
    return s;
}

cnk_executor_snapshot *cnk_executor_snapshot_ref(cnk_executor_snapshot *s) {
    if (s) s->refs++;
    return s;
}

void cnk_executor_snapshot_unref(cnk_executor_snapshot *s) {
    if (!s || --s->refs > 0) return;

    pthread_mutex_destroy(&s->taking);
    cnk_free(s->parts);
    cnk_free(s);
}

static int by_route(const void *one, const void *other) {
    const cnk_route *a = &((const cnk_service_bound *)one)->route, *b = &((const cnk_service_bound *)other)->route;
    const int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int find_bounds(executor_run *run, cnk_executor_snapshot *s, chronik_error *err) {
    const executor_topic *end = run->topics + run->topic_count;
    size_t count = 0;
    for (const executor_topic *t = run->topics; t < end; t++) count += (size_t)t->meta->partition_count;

    cnk_service_bound *parts = cnk_calloc(count + 1, sizeof *parts), *part = parts;
    if (!parts) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (const executor_topic *t = run->topics; t < end; t++)
        for (int32_t i = 0; i < t->meta->partition_count; i++)
            part++->route = (cnk_route){.topic_id = t->meta->id, .partition = i};

    qsort(parts, count, sizeof *parts, by_route);
    const int rc = cnk_executor_bounds_find(run, parts, count, err);
    if (rc) {
        cnk_free(parts);
        return rc;
    }

    s->parts = parts;
    s->count = count;
    return 0;
}

int cnk_executor_snapshot_take(executor_run *run, chronik_error *err) {
    cnk_executor_snapshot *s = run->x->snapshot;
    pthread_mutex_lock(&s->taking);
    const int rc = s->parts ? 0 : find_bounds(run, s, err);
    pthread_mutex_unlock(&s->taking);
    return rc;
}

/* A partition that the snapshot lacks had no records for this user then. */
void cnk_executor_snapshot_apply(const cnk_executor_snapshot *s, cnk_service_bound *b) {
    CNK_ASSERT(s->parts);
    const cnk_service_bound *then = bsearch(b, s->parts, s->count, sizeof *b, by_route);
    if (b->error) return;

    if (then && (then->error || then->unconfirmed))
        b->error = then->error ? then->error : CHRONIK_ELEADERUNAVAILABLE;
    else if (!then || then->start >= then->end)
        b->end = b->start;
    else if (b->start > then->start || b->end < then->end)
        b->error = CHRONIK_EOFFSETRANGE;
    else
        b->end = then->end;

    if (then) b->newest_ms = then->newest_ms; /* so that samples, and the types that they suggest, stay the same */
}
