/* See deliver.h. Freeing the event tells the machine that the host has applied it. That runs on the host's thread, and sends
 * the waiting DONEs from there, which saves two thread switches. */
#include "node/machine/deliver.h"

#include "node/machine/job.h"

typedef struct delivery {
    chronik_event event;
    client_row row;
    chronik_machine *machine;
    struct iovec data;
    cnk_log_batch_reader reader;
} delivery;

static void release(chronik_event *event) {
    delivery *d = CNK_CONTAINER(event, delivery, event);
    chronik_machine *m = d->machine;
    pthread_mutex_lock(&m->mutex);
    m->applied = event->a;
    cnk_machine_jobs_settle(m);
    cnk_machine_wake(m);
    pthread_mutex_unlock(&m->mutex);
    cnk_log_batch_reader_free(&d->reader);
    cnk_free(d->data.iov_base);
    cnk_free(d);
    cnk_machine_unref(m);
}

int cnk_machine_deliver(chronik_machine *m, int type, struct iovec data, int64_t next) {
    delivery *d = cnk_calloc(1, sizeof *d);
    /* With this room, reading a command allocates nothing, and so cannot fail. */
    if (!d || !(d->reader.headers = cnk_malloc(sizeof *d->reader.headers))) {
        cnk_free(d);
        return CHRONIK_ENOMEM;
    }
    d->reader.headers_capacity = 1;
    d->event = (chronik_event){.type = type,
                               .a = next,
                               .b = -1,
                               .opaque = m->opaque,
                               .release = release,
                               .fetched = &d->reader,
                               .row = &d->row};
    d->row = CLIENT_ROW(NULL, -1);
    d->machine = m;
    d->data = data;
    cnk_log_batch_reader_set(&d->reader, &d->data, 1, m->delivered, next);
    atomic_fetch_add(&m->refs, 1);
    m->reading = false;
    pthread_mutex_lock(&m->mutex);
    m->delivered = next;
    pthread_mutex_unlock(&m->mutex);
    cnk_queue_push(m->queue, &d->event); /* a freed queue releases it at once, which takes the mutex */
    return 0;
}
