/* The copies of polls' events (X5). A consumer's records are taken here, and the server hears of it before the next call.
 * A job is taken by the server, which alone knows whether its lock holds. */
#include "assembly/multiprocess/client_state.h"

#include "node/client/call_sync.h"

static shared_call *call_of(cnk_event_copy *copy) { return CNK_CONTAINER(copy, shared_call, copy); }

/* ---- records ------------------------------------------------------------------------------------------------------ */

/* Returns false if the program must not get the records before the offset. */
static bool take(shared_call *sc, int64_t offset, bool has_records) {
    shared_client *c = cnk_shared_client_of(sc->call->rt);
    if (cnk_forked(c->rt->process)) return true;

    pthread_mutex_lock(&c->mutex);
    const bool gives = !sc->is_withdrawn;
    if (gives && sc->is_held && offset > sc->tie.next) {
        cnk_shared_handle_move(sc->handle, &sc->tie, offset);
        sc->tie.next = offset;
        sc->handle->moved_id = c->last_id;
        sc->has_taken_records |= has_records;
        if (!cnk_list_linked(&sc->taken_link)) cnk_list_push_back(&c->taken, &sc->taken_link);
    }
    pthread_mutex_unlock(&c->mutex);
    return gives;
}

static int next_record(cnk_event_copy *copy, chronik_record *ret_record) {
    client_call *call = call_of(copy)->call;
    int64_t offset = -1;
    if (call->reading.error == CHRONIK_ENOMEM) return 0; /* the reader may have passed that record */

    const int rc = cnk_log_batch_reader_record(call->event.fetched, ret_record, &offset);
    call->reading.error = rc < 0 ? rc : 0;
    return offset < 0 || take(call_of(copy), offset, rc == 1) ? rc : 0;
}

static bool take_all(cnk_event_copy *copy) { return !copy->has_jobs && take(call_of(copy), call_of(copy)->end, true); }

void cnk_shared_events_tell_taken(shared_client *c) {
    cnk_writer *to = &c->stream.out;

    for (cnk_list *l; (l = cnk_list_pop_front(&c->taken));) {
        shared_call *sc = CNK_CONTAINER(l, shared_call, taken_link);
        const size_t at = cnk_shared_frame_begin(to, FRAME_TAKEN, sc->id);

        cnk_write_varint(to, sc->tie.next);
        cnk_write_u8(to, sc->has_taken_records);
        cnk_shared_frame_end(to, at);
        sc->has_taken_records = false;
    }
}

/* ---- jobs --------------------------------------------------------------------------------------------------------- */

/* Without its server, its worker or its node, and in a forked child, the event has no more jobs. */
static int next_job(cnk_event_copy *copy, chronik_record *ret_record) {
    shared_call *sc = call_of(copy);
    cnk_log_batch_reader *reader = sc->call->event.fetched;
    chronik_queue *waiter;
    chronik_event *taken;
    if (cnk_forked(sc->call->rt->process)) return 0;

    int rc = cnk_queue_new_waiter(NULL, &waiter);
    if (rc) return rc;
    rc = cnk_shared_call(sc->handle, CNK_PROXY_EVENT_RECORD, &(cnk_argument){&sc->call->event}, waiter, NULL);
    rc = cnk_client_await(waiter, rc, NULL, &taken);
    if (rc == CHRONIK_ERECORDSTATE || rc == CHRONIK_ECANCELED || rc == CHRONIK_ESHUTDOWN) return 0;
    if (rc) return rc;

    const int64_t offset = taken->a;
    if (offset >= 0) copy->deliveries = (int)taken->b;
    chronik_event_free(taken);
    if (offset < 0) return 0;

    reader->wanted = offset;
    return cnk_log_batch_reader_record(reader, ret_record, &(int64_t){0});
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

int cnk_shared_event_hold(shared_client *c, shared_call *sc) {
    const bool has_jobs = sc->tie.hold == CNK_EVENT_HAS_JOBS;

    sc->copy = (cnk_event_copy){has_jobs ? next_job : next_record, take_all, has_jobs, 0};
    sc->call->copy = &sc->copy;
    sc->end = cnk_log_batch_reader_next_offset(sc->call->event.fetched);
    sc->is_held = cnk_map_put(&c->event_of, sc->id, sc) == 0;
    sc->is_withdrawn = !sc->is_held;
    return sc->is_held ? 0 : CHRONIK_ENOMEM;
}

void cnk_shared_events_withdraw(shared_client *c, const shared_handle *consumer) {
    size_t it = 0;
    for (shared_call *sc; (sc = cnk_map_next(&c->event_of, &it));) sc->is_withdrawn |= sc->handle == consumer;
}

void cnk_shared_events_untie(shared_client *c, bool is_withdrawn) {
    cnk_map claimed = {0};
    size_t it = 0;

    for (shared_call *sc; (sc = cnk_map_next(&c->event_of, &it));) {
        cnk_list_remove(&sc->taken_link);
        sc->is_held = sc->copy.has_jobs && sc->handle->claims.len > 0 && cnk_map_put(&claimed, sc->id, sc) == 0;
        sc->is_withdrawn |= is_withdrawn && sc->tie.next < sc->end;
    }
    cnk_map_free(&c->event_of);
    c->event_of = claimed;
}

/* Records that are left make the server withdraw later events, and the program must find that done. The client's own
 * thread frees only events that nobody has seen, and cannot wait. */
void cnk_shared_event_release(shared_call *sc) {
    shared_client *c = cnk_shared_client_of(sc->call->rt);
    const bool has_records_left = !sc->copy.has_jobs && sc->tie.next < sc->end;

    if (has_records_left && sc->call->event.process != 0)
        (void)cnk_shared_ask(sc->handle, CNK_PROXY_EVENT_FREE, &(cnk_argument){&sc->call->event}, NULL, NULL);

    pthread_mutex_lock(&c->mutex);
    if (sc->is_held) cnk_shared_note(c, FRAME_FREE_EVENT, sc->id);
    cnk_list_remove(&sc->taken_link);
    cnk_map_remove(&c->event_of, sc->id);
    pthread_mutex_unlock(&c->mutex);
}
