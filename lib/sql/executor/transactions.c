/* The ends of a statement's partitions are from different moments. A transaction that is visible in one partition had all its
 * records in their logs when that end was read. So a later look finds any missing part between the statement's ends and the
 * present ones. If no transactional batch lies there, each visible transaction is whole. */
#include "sql/executor/transactions.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "sql/executor/read.h"

enum { READ_BYTES = 1 << 20, READS_MAX = 8 }; /* behind one partition's end */

/* Offsets that cannot be read count as a transaction's. */
static bool may_have_transaction(executor_run *run, const executor_topic *topic, int32_t partition, cnk_offsets left) {
    executor_read r = {.topic = topic, .partition = partition};

    for (int reads = 0; left.from < left.to && reads < READS_MAX; reads++) {
        r.offsets = left;
        cnk_executor_read_send(run, &r, READ_BYTES, r.fetch.idle);
        if (cnk_executor_read_wait(&r, NULL) != 0) break;

        int rc;
        do rc = cnk_log_batch_reader_batch(&r.batches);
        while (rc == 1 && !cnk_batch_transactional(&r.batches.batch));
        if (rc != 0) break;

        left.from = r.offsets.to;
    }

    cnk_executor_read_free(&r);
    return left.from < left.to;
}

static int check_topic(executor_run *run, const executor_topic *topic, chronik_error *err) {
    cnk_service_bound *present = cnk_calloc((size_t)topic->meta->partition_count + 1, sizeof *present);
    if (!present) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");

    size_t count = 0;
    for (int32_t i = 0; i < topic->meta->partition_count; i++)
        if (!topic->bounds[i].error) present[count++].route = topic->bounds[i].route;

    const int rc = cnk_executor_bounds_find(run, present, count, err);
    for (size_t i = 0; rc == 0 && i < count && !run->may_split_transaction; i++) {
        const cnk_service_bound *b = &present[i];
        const cnk_offsets unseen = {topic->bounds[b->route.partition].end, b->end};
        run->may_split_transaction = b->error || b->unconfirmed || b->end < b->high_watermark ||
                                     may_have_transaction(run, topic, b->route.partition, unseen);
    }

    cnk_free(present);
    return rc;
}

/* No client's transaction writes to a view. */
static bool takes_part(const executor_topic *topic) { return topic->bounds && !topic->meta->settings.view; }

int cnk_executor_transactions_check(executor_run *run, chronik_error *err) {
    if (!run->reads_transactions || run->has_checked_ends || run->x->for_view) return 0;
    run->has_checked_ends = true;

    int64_t partitions = 0;
    for (size_t i = 0; i < run->topic_count; i++)
        if (takes_part(&run->topics[i])) partitions += run->topics[i].meta->partition_count;
    if (partitions < 2) return 0;

    int rc = 0;
    for (size_t i = 0; rc == 0 && i < run->topic_count && !run->may_split_transaction; i++)
        if (takes_part(&run->topics[i])) rc = check_topic(run, &run->topics[i], err);
    return rc;
}
