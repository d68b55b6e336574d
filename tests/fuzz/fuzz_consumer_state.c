/* The state with which a shared directory's client makes its consumer again. The first byte chooses a reader, a member or
 * a worker. The export of an accepted state must be accepted too. The client keeps any state, and moves no place back. */
#include "node/client/worker.h"
#include "assembly/multiprocess/client_state.h"
#include "platform/base/assert.h"
#include "platform/base/process.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { READER, MEMBER, WORKER, KINDS };

static cnk_runtime runtime = {.holders = CNK_RUNTIME_HOLDER};

/* No shard knows it. */
static chronik_consumer *consumer_new(int kind) {
    chronik_consumer *c = cnk_calloc(1, sizeof *c);
    c->rt = &runtime;
    c->refs = 1;
    c->group = kind == READER ? NULL : cnk_strdup("g");
    runtime.holders += CNK_RUNTIME_HOLDER;
    pthread_mutex_init(&c->mutex, NULL);
    cnk_list_init(&c->subscriptions);
    cnk_list_init(&c->slots);
    if (kind != WORKER) return c;

    client_worker *w = c->worker = cnk_calloc(1, sizeof *w);
    w->refs = 1;
    w->ended = true;
    pthread_mutex_init(&w->mutex, NULL);
    cnk_list_init(&w->topics);
    cnk_list_init(&w->sources);
    return c;
}

static int pass_through_server(int kind, cnk_reader from, cnk_writer *to) {
    chronik_consumer *c = consumer_new(kind);
    const int rc = cnk_client_consumer_import(c, &from);

    cnk_writer_growing(to, 0);
    if (!rc) cnk_client_consumer_export(c, to);
    cnk_client_consumer_unref(c);
    return rc;
}

static cnk_consumer_place first_place(const shared_handle *h) {
    cnk_consumer_place place;
    memcpy(&place, h->state.data + 4, sizeof place);
    return place;
}

static void keep_in_client(const cnk_reader *state) {
    shared_handle *h = cnk_shared_handle_new(&runtime);

    if (cnk_shared_handle_state_set(h, state) == 0 && cnk_load_le32(state->p) > 0) {
        const cnk_consumer_place before = first_place(h);
        cnk_shared_handle_move(h, &(cnk_event_tie){.epoch = before.epoch, .next = 5}, 9);
        cnk_shared_handle_move(h, &(cnk_event_tie){.epoch = before.epoch, .next = 1}, 5);
        CNK_ASSERT(cnk_shared_handle_state_set(h, state) == 0);
        CNK_ASSERT(first_place(h).offset == (before.offset >= 1 && before.offset < 9 ? 9 : before.offset));
    }
    cnk_shared_handle_unref(h);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_reader from = cnk_reader_of(data, size);
    const int kind = cnk_read_u8(&from) % KINDS;
    cnk_writer first, second = {0};
    runtime.process = cnk_process();

    keep_in_client(&from);
    if (pass_through_server(kind, from, &first) == 0) {
        CNK_ASSERT(pass_through_server(kind, cnk_reader_of(first.data, first.len), &second) == 0);
        CNK_ASSERT(second.len == first.len);
    }

    cnk_writer_free(&first);
    cnk_writer_free(&second);
    return 0;
}
