/* See forward_rows.h. */
#include "broker/request/forward_rows.h"

#include "broker/request/fetch_row.h"
#include "broker/request/forward_groups.h"
#include "broker/request/forward_partitions.h"
#include "broker/request/forward_produce.h"
#include "broker/request/forward_serve.h"
#include "broker/request/forward_txns.h"
#include "broker/request/state.h"
#include "broker/request/watch_forward.h"

static const cnk_forward_row *const rows[CNK_FORWARD_KINDS] = {
    [CNK_FORWARD_OFFSETS] = &cnk_request_offsets_row,
    [CNK_FORWARD_DESCRIBE] = &cnk_request_describe_row,
    [CNK_FORWARD_DELETE_RECORDS] = &cnk_request_delete_records_row,
    [CNK_FORWARD_GROUP] = &cnk_request_group_row,
    [CNK_FORWARD_TXN] = &cnk_request_txn_row,
    [CNK_FORWARD_PRODUCE] = &cnk_request_produce_row,
    [CNK_FORWARD_FETCH] = &cnk_request_fetch_row,
    [CNK_FORWARD_WATCH] = &cnk_request_watch_row,
    [CNK_FORWARD_SHARE_STATE] = &cnk_request_share_state_row,
    [CNK_FORWARD_MEASURE] = &cnk_request_measure_row,
};

const cnk_forward_row *cnk_request_forward_row(unsigned kind) { return kind < CNK_FORWARD_KINDS ? rows[kind] : NULL; }

static bool reply(void *to, const cnk_writer *head, const struct iovec *slices, size_t slice_count) {
    return cnk_calls_answer(to, 0, head, slices, slice_count);
}

static void on_serve(void *arg, cnk_calls_served *call, cnk_calls_message *question) {
    cnk_shard *shard = arg;
    const cnk_forward_row *row = cnk_request_forward_row(call->kind);
    if (call->kind == CNK_FORWARD_SHARE) row = shard->broker->hooks->share_row;
    if (call->kind == CNK_FORWARD_SCHEDULE) row = shard->broker->hooks->schedule_row;
    cnk_forward_service *service = NULL;
    const int rc = row ? cnk_request_service_new(shard, row, question, &service) : CHRONIK_EUNSUPPORTED;
    cnk_counter_add(&shard->request->stats.forward_served, 1);
    call->user = service;
    if (rc == 0)
        cnk_request_service_start(service, reply, call);
    else
        (void)cnk_calls_answer(call, rc, NULL, NULL, 0);
}

static void on_cancelled(void *arg, cnk_calls_served *call) {
    (void)arg;
    cnk_request_service_cancel(call->user);
}

static void on_released(void *arg, cnk_calls_served *call) {
    (void)arg;
    cnk_request_service_release(call->user);
}

void cnk_request_forward_offer(cnk_shard *shard, cnk_cluster *cluster) {
    cnk_calls_offer(cluster, &(cnk_calls_hooks){on_serve, on_cancelled, on_released, shard});
}
