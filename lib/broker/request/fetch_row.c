/* Serves a forwarded fetch (E14). It never waits for new records. It waits briefly for a read buffer, and for the
 * majority that must confirm the lead before an offset is called out of range.
 *
 * Owner: the shard that received the call. */
#include "broker/request/fetch_row.h"

#include "broker/request/fetch.h"
#include "broker/request/op_fetch.h"

enum { WAIT_MS = 500 };

typedef struct served_fetch {
    cnk_forward_fetch_args args; /* first: the tables describe it */
    cnk_fetch op;
    cnk_fetch_part part;
} served_fetch;

static void fetched(cnk_fetch *op);

static void fetch(cnk_forwarded *call, uint32_t min_bytes) {
    served_fetch *s = call->args;
    s->part = (cnk_fetch_part){.route = call->route,
                               .leader_epoch = call->leader_epoch,
                               .offset = s->args.offset,
                               .bytes_max = s->args.bytes_max};
    s->op = (cnk_fetch){.context = &call->context,
                        .max_wait_ms = WAIT_MS,
                        .min_bytes = min_bytes,
                        .bytes_max = s->args.bytes_max,
                        .read_committed = s->args.read_committed,
                        .parts = &s->part,
                        .part_count = 1,
                        .done = fetched,
                        .arg = call};
    const int rc = cnk_broker_fetch(call->shard, &s->op);
    if (rc == CNK_DONE) fetched(&s->op);
    if (rc < 0) cnk_request_forward_answer(call, rc, NULL, 0);
}

/* The caller waits for more data, as a fetch on this node would. With the greatest minimum it asks for no data. */
static bool withholds(const served_fetch *s) {
    const uint32_t bytes = s->part.bytes, min_bytes = s->args.min_bytes;
    return bytes > 0 && bytes < min_bytes && (min_bytes == UINT32_MAX || !cnk_fetch_has_enough(&s->op, min_bytes));
}

static void fetched(cnk_fetch *op) {
    cnk_forwarded *call = op->arg;
    served_fetch *s = call->args;
    const cnk_fetch_part *p = &s->part;
    const bool beyond = p->error == 0 && p->offset > p->high_watermark;
    if (beyond && op->min_bytes == 0) { /* only a fetch that waits hears the majority's answer */
        cnk_broker_fetch_end(op);
        fetch(call, 1);
        return;
    }
    s->args.high_watermark = p->high_watermark;
    s->args.last_stable_offset = p->last_stable_offset;
    s->args.log_start_offset = p->log_start_offset;
    s->args.compaction_reach = cnk_broker_fetch_compaction_reach(op);
    s->args.put_off = p->put_off || beyond;
    s->args.withheld = withholds(s);
    s->args.aborted = p->aborted;
    s->args.aborted_count = s->args.withheld ? 0 : p->aborted_count;
    cnk_request_forward_answer(call, p->error, p->slices, s->args.withheld ? 0 : p->slice_count);
}

static void serve(cnk_forwarded *call) { fetch(call, 0); }
static void cancel(cnk_forwarded *call) { cnk_broker_fetch_cancel(&((served_fetch *)call->args)->op); }
static void end(cnk_forwarded *call) { cnk_broker_fetch_end(&((served_fetch *)call->args)->op); }

static const cnk_field asked[] = {{CNK_FIELD(1, INT, cnk_forward_fetch_args, offset)},
                                  {CNK_FIELD(2, UINT, cnk_forward_fetch_args, bytes_max)},
                                  {CNK_FIELD(3, UINT, cnk_forward_fetch_args, min_bytes)},
                                  {CNK_FIELD(4, BOOL, cnk_forward_fetch_args, read_committed)},
                                  {0}};
static const cnk_field transaction[] = {
    {CNK_FIELD(1, INT, cnk_log_aborted, producer_id)}, {CNK_FIELD(2, INT, cnk_log_aborted, first_offset)}, {0}};
static const cnk_field answered[] = {{CNK_FIELD(1, INT, cnk_forward_fetch_args, high_watermark)},
                                     {CNK_FIELD(2, INT, cnk_forward_fetch_args, last_stable_offset)},
                                     {CNK_FIELD(3, INT, cnk_forward_fetch_args, log_start_offset)},
                                     {CNK_FIELD(4, BOOL, cnk_forward_fetch_args, put_off)},
                                     {CNK_FIELD(5, BOOL, cnk_forward_fetch_args, withheld)},
                                     {CNK_FIELD_ITEMS(6, cnk_forward_fetch_args, aborted, aborted_count, transaction)},
                                     {CNK_FIELD(7, INT, cnk_forward_fetch_args, compaction_reach)},
                                     {0}};

/* The caller repeats it, and holds no memory between its tries. */
const cnk_forward_row cnk_request_fetch_row = {.kind = CNK_FORWARD_FETCH,
                                               .asked = asked,
                                               .answered = answered,
                                               .args_size = sizeof(served_fetch),
                                               .right = CNK_RIGHT_READ,
                                               .serve = serve,
                                               .cancel = cancel,
                                               .end = end};
