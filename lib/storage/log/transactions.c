/* Transactions in one partition's log: which are open, which were aborted, and how one ends.
 *
 * Invariants
 *  - The first of `open` is the one with the lowest offset: batches are committed in order, so one that opens a transaction comes last.
 *  - `aborted` is in the order of the markers. So are the offsets where everything before is decided (`stable`): they never fall.
 *  - Both follow from the committed entries alone, as producers do (producers.c).
 *
 * A reader of committed records gets offsets below the first open transaction, with the aborted ones among them by name: its client
 * leaves these out. Rows go when the log's start has passed them.
 *
 * Owner: the thread of the stream's shard. */
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/internal.h"

int64_t cnk_log_last_stable(const cnk_log *log) {
    if (cnk_list_empty(&log->open)) return log->high_watermark;
    const int64_t first = CNK_CONTAINER(log->open.next, producer, open)->committed.open;
    return first > log_start(log) ? first : log_start(log);
}

bool cnk_log_in_transaction(const cnk_log *log, int64_t producer_id) {
    return cnk_log_producer_newest(log, producer_id)->open >= 0;
}

void cnk_log_transaction_begun(cnk_log *log, producer *p) {
    cnk_list *before = log->open.prev; /* of a snapshot they come in another order */
    while (before != &log->open && CNK_CONTAINER(before, producer, open)->committed.open > p->committed.open)
        before = before->prev;
    cnk_list_push_front(before, &p->open);
}

/* Room for the rows of the markers that are pending, and one more. */
int cnk_log_aborted_reserve(cnk_log *log) {
    if (log->aborted_count + log->aborts < log->aborted_capacity) return 0;
    size_t gone = 0;
    while (gone < log->aborted_count && log->aborted[gone].last < log_start(log)) gone++;
    log->aborted_count -= gone;
    if (gone > 0) memmove(log->aborted, log->aborted + gone, log->aborted_count * sizeof *log->aborted);
    return cnk_array_reserve((void **)&log->aborted, &log->aborted_capacity, log->aborted_count + log->aborts + 1,
                             sizeof *log->aborted);
}

void cnk_log_transaction_ended(cnk_log *log, producer *p, int64_t first, const pending_entry *marker) {
    cnk_list_remove(&p->open);
    if (marker->part != PART_ABORT) return;
    const int64_t end = marker->end_offset;
    const int64_t open =
        cnk_list_empty(&log->open) ? end : CNK_CONTAINER(log->open.next, producer, open)->committed.open;
    CNK_ASSERT(log->aborted_count < log->aborted_capacity);
    log->aborted[log->aborted_count++] =
        (cnk_log_span){p->id, first, marker->seen.base_offset, open < end ? open : end};
}

static int by_first(const void *a, const void *b) {
    const int64_t x = ((const cnk_log_aborted *)a)->first_offset, y = ((const cnk_log_aborted *)b)->first_offset;
    return (x > y) - (x < y);
}

/* The first that ends at or after the offset. */
static size_t span_at(const cnk_log_span *spans, size_t count, int64_t offset) {
    size_t low = 0;
    while (low < count) {
        const size_t mid = low + (count - low) / 2;
        if (spans[mid].last < offset)
            low = mid + 1;
        else
            count = mid;
    }
    return low;
}

size_t cnk_log_aborted_in(const cnk_log *log, int64_t from, int64_t end, cnk_log_aborted *rows, size_t max) {
    size_t low = span_at(log->aborted, log->aborted_count, from), found = 0;
    for (bool more = true; more && low < log->aborted_count; low++) {
        const cnk_log_span *r = &log->aborted[low];
        if (r->first < end && found++ < max) rows[found - 1] = (cnk_log_aborted){r->producer_id, r->first};
        more = r->stable < end; /* all later ones began there, or behind it */
    }
    if (rows) qsort(rows, found < max ? found : max, sizeof *rows, by_first);
    return found;
}

int cnk_log_spans(const cnk_log *log, int64_t end, cnk_log_span **ret_spans, size_t *ret_count) {
    cnk_log_span *spans = log->aborted_count ? cnk_malloc(log->aborted_count * sizeof *spans) : NULL;
    if (log->aborted_count > 0 && spans == NULL) return CHRONIK_ENOMEM;
    *ret_count = 0;
    for (size_t i = 0; i < log->aborted_count; i++)
        if (log->aborted[i].first < end) spans[(*ret_count)++] = log->aborted[i];
    *ret_spans = spans;
    return 0;
}

bool cnk_log_in_spans(const cnk_log_span *spans, size_t count, const cnk_batch *batch) {
    if (!cnk_batch_transactional(batch)) return false;
    for (size_t i = span_at(spans, count, batch->base_offset); i < count; i++) {
        if (spans[i].producer_id == batch->producer_id && spans[i].first <= batch->base_offset) return true;
        if (spans[i].stable > batch->base_offset) return false; /* all later ones began behind it */
    }
    return false;
}

void cnk_log_cleaned(cnk_log *log, int64_t from, int64_t end) {
    const size_t ended = span_at(log->aborted, log->aborted_count, end);
    size_t kept = 0;
    for (size_t i = 0; i < ended; i++)
        if (log->aborted[i].first < from) log->aborted[kept++] = log->aborted[i];
    if (kept == ended) return;
    memmove(log->aborted + kept, log->aborted + ended, (log->aborted_count - ended) * sizeof *log->aborted);
    log->aborted_count -= ended - kept;
}
