/* A client's calls, from the public function to the event. */
#include "assembly/multiprocess/client_state.h"

#include "node/client/call_sync.h"
#include "node/runtime/state.h"
#include "assembly/multiprocess/reply.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/io/posix.h"

/* Behind so many calls under way, the thread sends small frames together. */
enum { DIRECT_CALLS_MAX = 16, SMALL_FRAME_BYTES = 4096, FRAME_ID_AT = FRAME_KIND_AT + 1 };

static shared_call *call_at(cnk_list *link) { return CNK_CONTAINER(link, shared_call, link); }

/* ---- writing ------------------------------------------------------------------------------------------------------ */

static void leave_rest_to_thread(shared_client *c) {
    if (c->is_flushing || (cnk_shared_stream_unsent(&c->stream) == 0 && !c->stream.out.error)) return;

    c->is_flushing = true;
    cnk_wakeup_send(&c->wake);
}

void cnk_shared_call_write(shared_client *c, shared_call *sc) {
    shared_stream *s = &c->stream;
    CNK_ASSERT(c->is_connected && sc->stream_end == 0);

    cnk_shared_events_tell_taken(c);
    sc->stream_end = s->sent_bytes + cnk_shared_stream_unsent(s) + sc->frame.len;
    if (c->call_of.count > DIRECT_CALLS_MAX && sc->frame.len < SMALL_FRAME_BYTES)
        cnk_write_bytes(&s->out, sc->frame.data, sc->frame.len);
    else
        cnk_shared_stream_send(s, sc->frame.data, sc->frame.len);
    leave_rest_to_thread(c);
}

/* After a stop, FRAME_BYE frees all that is left, and its jobs lose no attempt. */
void cnk_shared_note(shared_client *c, shared_frame_kind kind, uint64_t id) {
    if (!c->is_connected || (c->stop_ns != 0 && kind != FRAME_BYE)) return;

    cnk_shared_events_tell_taken(c);
    cnk_shared_frame_put(&c->stream.out, kind, id);
    cnk_shared_stream_flush(&c->stream);
    leave_rest_to_thread(c);
}

/* ---- ending ------------------------------------------------------------------------------------------------------- */

static void set_error(client_call *call, const chronik_error *why) {
    call->error = *why;
    call->event.error = why->code;
    call->event.text = call->error.text;
}

static void finish(shared_client *c, shared_call *sc, cnk_list *done) {
    if (sc->handle) cnk_shared_handle_answered(c, sc);

    cnk_writer_free(&sc->frame);
    cnk_map_remove(&c->call_of, sc->id);
    cnk_list_remove(&sc->link);
    cnk_list_push_back(done, &sc->link);
}

void cnk_shared_call_fail(shared_client *c, shared_call *sc, const chronik_error *why, cnk_list *done) {
    set_error(sc->call, why);
    finish(c, sc, done);
}

/* ENOMEM would tell the program that a write is not stored. */
void cnk_shared_call_answer(shared_client *c, shared_call *sc, const cnk_reader *body, cnk_list *done) {
    const unsigned traits = cnk_shared_rows[sc->op].traits;
    chronik_error why;

    int rc = cnk_shared_reply_read(body, sc->call, &sc->tie);
    if (!rc && sc->op == CNK_PROXY_CONSUMER_POLL && sc->tie.hold != CNK_EVENT_LOOSE) rc = cnk_shared_event_hold(c, sc);

    if (rc) {
        cnk_shared_note(c, traits & CALL_MAKES ? FRAME_FREE_HANDLE : FRAME_FREE_EVENT, sc->id);
        if (sc->handle && !(traits & CALL_REPEATS)) sc->handle->is_lost = true;
        cnk_error(&why, traits & CALL_REPEATS ? rc : CHRONIK_ESTORAGE, 0, "cannot read the call's outcome: %s",
                  chronik_strerror(rc));
        set_error(sc->call, &why);
    }
    finish(c, sc, done);
}

void cnk_shared_calls_deliver(cnk_list *done) {
    for (cnk_list *l; (l = cnk_list_pop_front(done));) {
        shared_call *sc = call_at(l);
        chronik_error why;

        if (sc->backup.path && cnk_shared_backup_check(sc, &why)) set_error(sc->call, &why);
        cnk_call_deliver(sc->call);
    }
}

static void call_free(client_call *call) {
    shared_call *sc = call->sent;

    if (call->copy) cnk_shared_event_release(sc);
    cnk_shared_reply_free(call);
    cnk_shared_handle_unref(sc->handle);
    cnk_writer_free(&sc->frame);
}

/* ---- beginning ---------------------------------------------------------------------------------------------------- */

/* Returns the poll of the handle that this event answers, or NULL. */
static const shared_call *poll_of(const chronik_event *event, const shared_handle *h) {
    const client_call *call = event && event->type == CHRONIK_EVENT_FETCHED ? cnk_call_of(event) : NULL;
    return call && call->copy && call->sent->handle == h ? call->sent : NULL;
}

/* The id is filled in later. */
static int encode(shared_call *sc, const cnk_argument *given) {
    const shared_row *row = &cnk_shared_rows[sc->op];
    cnk_argument arguments[SHARED_ARGUMENTS_MAX] = {{0}};
    memcpy(arguments, given, strlen(row->arguments) * sizeof *given);

    if (row->arguments[0] == 'e') {
        const shared_call *poll = poll_of(given[0].p, sc->handle);
        if (!poll) return CHRONIK_EINVAL;
        arguments[0].n = (int64_t)poll->id;
        sc->event_id = poll->id;
    }

    if (sc->op == CNK_PROXY_NODE_BACKUP && given[0].p) {
        arguments[0].p = cnk_shared_backup_route(sc, given[0].p);
        if (!arguments[0].p) return CHRONIK_ENOMEM;
    }

    if (sc->op == CNK_PROXY_PRODUCER_NEW) {
        const shared_handle *consumer = given[1].p;
        if (consumer && consumer->as.rt != sc->call->rt) return CHRONIK_EINVAL;
        sc->handle->consumer_id = consumer ? consumer->id : 0;
        arguments[1].n = (int64_t)sc->handle->consumer_id;
    }

    cnk_shared_frame_begin(&sc->frame, FRAME_CALL, 0);
    cnk_write_le16(&sc->frame, (uint16_t)sc->op);
    cnk_write_le64(&sc->frame, row->target == TARGET_NODE ? 0 : sc->handle->id);
    const int rc = cnk_shared_arguments_write(&sc->frame, sc->op, arguments);
    cnk_shared_frame_end(&sc->frame, 0);
    return rc == CHRONIK_ETOOLARGE && row->event == CHRONIK_EVENT_PRODUCED ? CHRONIK_EMESSAGETOOLARGE : rc;
}

/* With the mutex. Returns the errors that a node in the process returns at once. */
static int admit(shared_client *c, shared_call *sc) {
    const bool is_alone = cnk_shared_rows[sc->op].traits & CALL_IS_ALONE;
    shared_handle *h = sc->handle;

    if (c->stop_ns != 0) return CHRONIK_ESHUTDOWN;
    if (atomic_load(&c->rt->state) != CNK_RUNTIME_READY) return CHRONIK_EBUSY;
    if (h && h->is_busy && (is_alone || sc->op == CNK_PROXY_PRODUCER_SEND)) return CHRONIK_EBUSY;
    if (h && sc->op == CNK_PROXY_CONSUMER_POLL && !h->is_subscribed) return CHRONIK_EINVAL;

    sc->id = ++c->last_id;
    if (cnk_map_put(&c->call_of, sc->id, sc)) return CHRONIK_ENOMEM;

    cnk_store_le64(sc->frame.data + FRAME_ID_AT, sc->id);
    cnk_list_push_back(&c->calls, &sc->link);
    if (h) h->is_busy |= is_alone;
    if (h && sc->op == CNK_PROXY_CONSUMER_SEEK) h->moved_id = sc->id;
    if (h) h->has_sent |= sc->op == CNK_PROXY_PRODUCER_SEND;
    return 0;
}

static int submit(shared_client *c, shared_call *sc, const cnk_argument *arguments) {
    const bool has_event = cnk_shared_rows[sc->op].arguments[0] == 'e';
    const shared_call *poll = has_event ? poll_of(arguments[0].p, sc->handle) : NULL;
    chronik_error why;
    cnk_list done;
    cnk_list_init(&done);

    pthread_mutex_lock(&c->mutex);
    const int rc = admit(c, sc);
    if (rc == 0 && cnk_shared_handle_check(sc, poll && poll->is_held, &why))
        cnk_shared_call_fail(c, sc, &why, &done);
    else if (rc == 0 && c->is_connected)
        cnk_shared_call_write(c, sc);
    else
        sc->unserved_ns = cnk_posix_now_ns();
    pthread_mutex_unlock(&c->mutex);

    cnk_shared_calls_deliver(&done);
    return rc;
}

/* The event names the topic and the partition even if no server fills it in. */
static int call_new(cnk_runtime *rt, const shared_row *row, const cnk_argument *arguments, chronik_queue *queue,
                    void *opaque, client_call **ret_call) {
    const bool has_partition = strncmp(row->arguments, "tn", 2) == 0 && row->event != CHRONIK_EVENT_DONE;
    const char *topic = has_partition || row->event == CHRONIK_EVENT_TOPIC ? arguments[0].p : NULL;
    const int32_t partition = has_partition ? (int32_t)arguments[1].n : -1;

    if (row == &cnk_shared_rows[CNK_PROXY_CONSUMER_PASS_ON]) topic = arguments[2].p;
    return cnk_call_new(cnk_runtime_node(rt), row->event, topic, partition, queue, opaque, ret_call);
}

static int begin(cnk_runtime *rt, shared_handle *h, cnk_proxy_op op, const cnk_argument *arguments,
                 chronik_queue *queue, void *opaque) {
    const int room = cnk_shared_room_of(op);
    client_call *call;

    int rc = call_new(rt, &cnk_shared_rows[op], arguments, queue, opaque, &call);
    if (!rc && room != CHRONIK_ROOM_CALLS) rc = cnk_call_admit(call, room);
    if (rc) return rc;

    shared_call *sc = call->sent = cnk_arena_alloc(&call->arena, sizeof *sc);
    if (!sc) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }

    *sc = (shared_call){.call = call, .op = op, .handle = h};
    cnk_writer_growing(&sc->frame, FRAME_BYTES_MAX);
    if (h) atomic_fetch_add(&h->refs, 1);
    call->free = call_free;
    if (call->event.type == CHRONIK_EVENT_FETCHED) call->event.fetched = &call->u.fetch.got;

    rc = encode(sc, arguments);
    cnk_call_charge(call, sc->frame.len);
    if (!rc) rc = submit(cnk_shared_client_of(rt), sc, arguments);
    if (rc) cnk_call_free(call);
    return rc;
}

/* Another thread may free the handle while the call waits for room. */
int cnk_shared_call(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_queue *queue, void *opaque) {
    if (cnk_shared_rows[op].target == TARGET_NODE)
        return begin(cnk_runtime_of(cnk_proxy_here(target)), NULL, op, arguments, queue, opaque);

    shared_handle *h = target;
    atomic_fetch_add(&h->refs, 1);

    const int rc = begin(h->as.rt, h, op, arguments, queue, opaque);
    if (op == CNK_PROXY_PRODUCER_SEND && rc && rc != CHRONIK_EAGAIN && rc != CHRONIK_EBUSY)
        atomic_store(&h->as.producer.refused, rc);

    cnk_shared_handle_unref(h);
    return rc;
}

/* ---- functions without an event ----------------------------------------------------------------------------------- */

static int make(chronik_node *node, cnk_proxy_op op, const cnk_argument *arguments, chronik_queue *waiter,
                chronik_error *err, void *ret_handle) {
    cnk_runtime *rt = cnk_runtime_of(cnk_proxy_here(node));
    shared_handle *h = cnk_shared_handle_new(rt);
    if (h && op == CNK_PROXY_CONSUMER_NEW && arguments[0].p) h->as.consumer.group = (char *)"";

    const int rc = cnk_client_await(waiter, h ? begin(rt, h, op, arguments, waiter, NULL) : CHRONIK_ENOMEM, err, NULL);
    if (rc)
        cnk_shared_handle_unref(h);
    else
        memcpy(ret_handle, &h, sizeof(shared_handle *));
    return rc;
}

int cnk_shared_ask(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_error *err, void *ret_handle) {
    chronik_queue *waiter;
    const int rc = cnk_queue_new_waiter(err, &waiter);
    if (rc) return rc;

    if (ret_handle) return make(target, op, arguments, waiter, err, ret_handle);
    return cnk_client_await(waiter, cnk_shared_call(target, op, arguments, waiter, NULL), err, NULL);
}

/* The server ends the calls that it has. The others would wait for the next server in vain. */
void cnk_shared_handle_free(void *handle) {
    shared_handle *h = handle;
    shared_client *c = cnk_shared_client_of(h->as.rt);
    chronik_error why;
    cnk_list done;
    cnk_list_init(&done);

    pthread_mutex_lock(&c->mutex);
    cnk_map_remove(&c->handle_of, h->id);
    cnk_list_remove(&h->link);
    cnk_shared_note(c, FRAME_FREE_HANDLE, h->id);
    if (cnk_shared_handle_producer(h)) cnk_shared_events_withdraw(c, h); /* its commit could not cover their records */
    CNK_LIST_EACH (l, &c->calls)
        if (!c->is_connected && call_at(l)->handle == h && cnk_shared_handle_check(call_at(l), false, &why))
            cnk_shared_call_fail(c, call_at(l), &why, &done);
    pthread_mutex_unlock(&c->mutex);

    cnk_shared_calls_deliver(&done);
    cnk_shared_handle_unref(h);
}
