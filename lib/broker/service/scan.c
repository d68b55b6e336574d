/* One read of a scan: from this node's replica as far as that reaches, else from the leader. Owner: the caller's shard. */
#include "broker/service/scan.h"

#include "broker/shard/op_shard.h"
#include "storage/wal/pace.h"

static void pause_end(void *arg) {
    cnk_service_scan *f = arg;
    const chronik_loop *loop = cnk_shard_loop(f->op.shard);
    loop->ops->timer_free(loop->self, f->pause);
    f->pause = NULL;
    f->done(f);
}

/* The scan waits after its read, so no consumer waits behind it. Returns false if there is no pause. */
static bool pause_begin(cnk_service_scan *f) {
    if (!f->paced_by || f->cancelled || f->part.error || !cnk_broker_fetch_was_cold(&f->op)) return false;
    const chronik_loop *loop = cnk_shard_loop(f->op.shard);
    const uint64_t ns = cnk_wal_pace_pay(f->paced_by, CNK_WORK_SCAN, f->op.bytes);
    if (ns == 0 || loop->ops->timer_new(loop->self, pause_end, f, &f->pause) != 0) return false;
    loop->ops->timer_set(loop->self, f->pause, loop->ops->now_ns(loop->self) + ns);
    return true;
}

static void fetched(cnk_fetch *op) {
    cnk_service_scan *f = CNK_CONTAINER(op, cnk_service_scan, op);
    const cnk_fetch_part *p = &f->part;
    f->deleted = p->error == CHRONIK_EOFFSETRANGE && p->log_start_offset > f->offset;
    f->error = f->deleted ? 0 : p->error;
    f->next = f->deleted ? p->log_start_offset : f->offset;
    if (!p->error) {
        cnk_log_batch_reader_set(&f->batches, p->slices, p->slice_count, f->offset, INT64_MAX);
        cnk_log_batch_reader_set_aborted(&f->batches, p->aborted, p->aborted_count);
    }
    if (!p->error && !f->uncounted) {
        f->next = cnk_log_batch_reader_next_offset(&f->batches);
        f->idle = f->next > f->offset ? 0 : f->idle + 1;
        if (f->idle > CNK_SERVICE_SCAN_IDLE_MAX) f->error = p->put_off ? CHRONIK_ETIMEDOUT : CHRONIK_ECORRUPTMESSAGE;
    }
    if (!pause_begin(f)) f->done(f);
}

void cnk_service_scan_begin(cnk_shard *shard, cnk_service_scan *f) {
    const chronik_loop *loop = cnk_shard_loop(shard);
    const uint64_t timeout_ns = CNK_SERVICE_SCAN_TIMEOUT_MS * UINT64_C(1000000);
    f->context.deadline_ns = f->deadline_ns ? f->deadline_ns : loop->ops->now_ns(loop->self) + timeout_ns;
    f->part = (cnk_fetch_part){.route = f->route, .leader_epoch = -1, .offset = f->offset, .bytes_max = f->bytes};
    f->op = (cnk_fetch){.context = &f->context,
                        .read_committed = !f->uncommitted,
                        .one_try = f->one_try,
                        .any_replica = f->offset<f->local_end, .max_wait_ms = f->wait_ms, .min_bytes = f->wait_ms> 0,
                        .bytes_max = f->bytes,
                        .parts = &f->part,
                        .part_count = 1,
                        .done = fetched};
    const int rc = cnk_broker_fetch(shard, &f->op);
    f->open = rc >= 0;
    if (rc == CNK_PENDING) return;
    if (rc < 0) f->part.error = rc;
    fetched(&f->op);
}

void cnk_service_scan_cancel(cnk_service_scan *f) {
    f->cancelled = true;
    if (f->pause) {
        const chronik_loop *loop = cnk_shard_loop(f->op.shard);
        loop->ops->timer_set(loop->self, f->pause, loop->ops->now_ns(loop->self));
    } else {
        cnk_broker_fetch_cancel(&f->op);
    }
}

void cnk_service_scan_end(cnk_service_scan *f) {
    cnk_log_batch_reader_free(&f->batches);
    if (f->open) cnk_broker_fetch_end(&f->op);
    f->open = false;
}
