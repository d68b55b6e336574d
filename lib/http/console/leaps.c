/* A leap is one batch of CNK_OFFSET_GAP offsets, so reads at that distance meet each leap once. Smaller lags cost no read.
 *
 * The broker reads in its own name, since the user learns only offsets. All reads of a response share one deadline.
 *
 * Owner: shard 0's thread. */
#include "http/console/leaps.h"

#include "broker/service/task.h"
#include "http/console/gaps.h"
#include "storage/log/leap.h"

typedef struct leap_search {
    cnk_service_task task;
    cnk_service_scan scan;
    page_ask *ask;
    page_offsets *offsets;
    size_t row;
    int64_t distance; /* of the next read from the group's position */
    uint64_t deadline_ns;
    void (*then)(page_ask *ask);
} leap_search;

static void read_next(leap_search *s);
static void on_read(cnk_service_task *task);

void cnk_console_leaps_find(page_ask *ask, page_offsets *offsets, void (*then)(page_ask *ask)) {
    leap_search *s = cnk_arena_alloc(&ask->arena, sizeof *s);
    if (s) *s = (leap_search){.ask = ask, .offsets = offsets, .then = then};
    if (!s || cnk_service_task_open(&s->task, cnk_console_shard(ask), &ask->rt->calls_open) != 0) {
        then(ask);
        return;
    }

    s->deadline_ns = cnk_console_step(ask)->deadline_ns;
    read_next(s);
}

/* A commit from before the recovery may lie a little way into its leap. */
static bool may_have_leap(const page_offset *o, int64_t distance) {
    return !o->missing && cnk_console_unread(o) > CNK_OFFSET_GAP / 2 && distance < o->end - cnk_console_next(o);
}

static void read_next(leap_search *s) {
    while (s->row < s->offsets->count && !may_have_leap(&s->offsets->at[s->row], s->distance)) {
        s->row++;
        s->distance = 0;
    }

    const chronik_loop *loop = s->ask->rt->shards[0].loop;
    if (s->row == s->offsets->count || !cnk_console_is_wanted(s->ask) ||
        loop->ops->now_ns(loop->self) >= s->deadline_ns) {
        cnk_service_task_close(&s->task);
        s->then(s->ask);
        return;
    }

    const page_offset *o = &s->offsets->at[s->row];
    s->scan = (cnk_service_scan){.context.anywhere = CNK_ANYWHERE_BROKER,
                                 .route = {.topic = o->topic, .partition = o->partition},
                                 .offset = cnk_console_next(o) + s->distance,
                                 .bytes = CNK_BATCH_HEADER_BYTES,
                                 .deadline_ns = s->deadline_ns,
                                 .uncommitted = true,
                                 .uncounted = true,
                                 .one_try = true};
    cnk_service_read(&s->task, &s->scan, on_read);
}

static void on_read(cnk_service_task *task) {
    leap_search *s = CNK_CONTAINER(task, leap_search, task);
    page_offset *o = &s->offsets->at[s->row];
    const int64_t position = cnk_console_next(o);

    const int64_t first = task->error ? -1 : cnk_log_leap_first(&s->scan.batches);
    if (first >= 0 && first <= s->scan.offset) {
        const int64_t skipped = first + CNK_OFFSET_GAP - (first > position ? first : position);
        o->skipped += skipped < cnk_console_unread(o) ? skipped : cnk_console_unread(o);
    }

    cnk_service_scan_end(&s->scan);
    s->distance += CNK_OFFSET_GAP;
    read_next(s);
}
