/* Compares the record that a search has found at the target with the local one at its origin's offset. A node that has
 * gone back itself may have used that offset again, so the offset alone does not show what the target has (L18).
 *
 * A comparison counts in `calls_open`. So a worker can let go of it at any time, and it frees itself.
 * Owner: the partition's shard. */
#include <inttypes.h>
#include <stdatomic.h>

#include "links/link/forward.h"
#include "platform/base/assert.h"

typedef struct cnk_forward_comparison {
    cnk_service_task task;
    cnk_forward *owner; /* NULL: it has let go */
    const cnk_link *link;
    cnk_service_scan scan;
    cnk_forward_content content; /* of the target's record */
    cnk_forward_likeness likeness;
} comparison;

static bool is_lasting(int error) {
    return error == CHRONIK_EOFFSETRANGE || error == CHRONIK_ECORRUPT || error == CHRONIK_ECORRUPTMESSAGE;
}

static void finish(cnk_service_task *task) {
    comparison *c = CNK_CONTAINER(task, comparison, task);
    cnk_forward *f = c->owner;
    if (f) {
        f->comparison = NULL;
        cnk_forward_wake(f);
        if (task->error && !is_lasting(task->error))
            cnk_forward_fail(f, CNK_LINK_WAITING, "offset %" PRId64 " cannot be read here: %s", c->scan.offset,
                             chronik_strerror(task->error));
        else
            f->search.likeness = c->likeness;
    }

    cnk_service_scan_end(&c->scan);
    atomic_fetch_sub(c->link->calls_open, 1);
    cnk_free(c);
}

/* Runs on the lane COMPUTE, since the batch may be compressed. */
static int compare(cnk_service_task *task) {
    comparison *c = CNK_CONTAINER(task, comparison, task);
    cnk_log_batch_reader *batches = &c->scan.batches;
    cnk_record r;

    batches->limit = c->scan.offset + 1;
    const int rc = cnk_log_batch_reader_next(batches, &r);
    if (rc < 0) return rc == CHRONIK_ENOMEM ? rc : CHRONIK_ECORRUPTMESSAGE;
    if (rc == 0) return cnk_log_batch_reader_next_offset(batches) > c->scan.offset ? 0 : CHRONIK_EAGAIN;

    const bool is_same = strcmp(cnk_forward_content_of(&r).text, c->content.text) == 0;
    c->likeness = is_same ? CNK_FORWARD_SAME : CNK_FORWARD_OTHER;
    return 0;
}

static void on_read(cnk_service_task *task) {
    const comparison *c = CNK_CONTAINER(task, comparison, task);
    if (c->owner && !task->error)
        cnk_service_compute(task, c->link->io, compare, finish);
    else
        finish(task);
}

void cnk_forward_compare(cnk_forward *f, int64_t offset, cnk_forward_content content) {
    CNK_ASSERT(f->comparison == NULL && (offset < f->state.confirmed || offset < f->state.annex.moved_end));
    comparison *c = cnk_calloc(1, sizeof *c);
    if (!c) {
        cnk_forward_fail_memory(f);
        return;
    }

    c->task = cnk_service_task_inner(f->link->shard);
    c->owner = f;
    c->link = f->link;
    c->content = content;
    c->likeness = CNK_FORWARD_UNKNOWN;
    c->scan = (cnk_service_scan){.context = f->link->context,
                                 .route = {.topic_id = f->worker->topic_id, .partition = f->worker->number},
                                 .offset = offset,
                                 .local_end = INT64_MAX,
                                 .bytes = 1,
                                 .wait_ms = CNK_SERVICE_SCAN_WAIT_MS,
                                 .uncounted = true};

    atomic_fetch_add(f->link->calls_open, 1);
    f->comparison = c;
    cnk_service_read(&c->task, &c->scan, on_read);
}

void cnk_forward_compare_cancel(cnk_forward *f) {
    comparison *c = f->comparison;
    if (!c) return;

    f->comparison = NULL;
    c->owner = NULL;
    cnk_service_task_cancel(&c->task);
}
