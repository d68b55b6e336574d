/* chronik_log_read: what a log without a broker has read, as an event. Nobody else has the event, so it is freed at once. */
#include <chronik/log.h>

#include "node/client/call.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/log/batch_reader.h"
#include "storage/log/public.h"

typedef struct log_event {
    chronik_event event;
    client_row row;
    cnk_log_batch_reader got;
    struct iovec slice;
} log_event;

static void release(chronik_event *event) {
    log_event *e = CNK_CONTAINER(event, log_event, event);
    cnk_log_batch_reader_free(&e->got);
    cnk_free(e->slice.iov_base);
    cnk_free(e);
}

int chronik_log_read(chronik_log *log, int64_t offset, uint32_t bytes_max, chronik_error *err,
                     chronik_event **ret_event) {
    CNK_DEFER_CANCEL();
    if (!log || !ret_event) return cnk_error(err, CHRONIK_EINVAL, 0, "log and ret_event must not be NULL");
    log_event *e = cnk_calloc(1, sizeof *e);
    if (!e) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for an event");
    cnk_log_batches batches;
    int rc = cnk_log_batches_read(log, offset, bytes_max, err, &batches);
    if (rc) {
        cnk_free(e);
        return rc;
    }
    e->row = CLIENT_ROW(NULL, -1);
    e->row.offset = batches.offset;
    e->row.start = batches.start;
    e->row.end = batches.end;
    e->slice = (struct iovec){batches.data, batches.len};
    cnk_log_batch_reader_set(&e->got, &e->slice, batches.len > 0, batches.offset, INT64_MAX);
    e->event = (chronik_event){.type = CHRONIK_EVENT_FETCHED,
                               .a = batches.end,
                               .b = batches.start,
                               .process = cnk_process(),
                               .text = "",
                               .release = release,
                               .fetched = &e->got,
                               .row = &e->row};
    *ret_event = &e->event;
    return 0;
}
