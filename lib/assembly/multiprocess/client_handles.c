/* What a client knows of its consumers, producers and cursors, so that they outlive a server (X6). */
#include "assembly/multiprocess/client_state.h"

#include "node/runtime/state.h"
#include "platform/base/error.h"

#define RESTARTED "the directory's server has restarted"

enum { PLACES_AT = 4 };
enum { MOVED_HERE = 1, MOVED_EARLIER = 2 }; /* on this connection, or on an earlier one */

shared_handle *cnk_shared_handle_new(cnk_runtime *rt) {
    shared_handle *h = cnk_calloc(1, sizeof *h);
    if (!h) return NULL;

    h->as.rt = rt;
    cnk_writer_growing(&h->claims, 0);
    atomic_init(&h->refs, 1);
    atomic_fetch_add(&rt->holders, CNK_RUNTIME_HOLDER);
    return h;
}

void cnk_shared_handle_unref(shared_handle *h) {
    if (!h || atomic_fetch_sub(&h->refs, 1) != 1) return;
    cnk_runtime *rt = h->as.rt;

    cnk_writer_free(&h->recipe);
    cnk_writer_free(&h->state);
    cnk_writer_free(&h->claims);
    cnk_free(h->ahead);
    cnk_free(h);
    cnk_runtime_release(rt, CNK_RUNTIME_HOLDER);
}

/* ---- calls -------------------------------------------------------------------------------------------------------- */

const shared_handle *cnk_shared_handle_producer(const shared_handle *consumer) {
    CNK_LIST_EACH (l, &cnk_shared_client_of(consumer->as.rt)->handles) {
        const shared_handle *h = CNK_CONTAINER(l, shared_handle, link);
        if (h->consumer_id == consumer->id) return h;
    }
    return NULL;
}

/* The new server's producer does not know that it has sent. */
static bool has_lost_transaction(const shared_handle *consumer) {
    const shared_handle *producer = cnk_shared_handle_producer(consumer);
    return producer && producer->is_lost && producer->has_sent;
}

int cnk_shared_handle_check(const shared_call *sc, bool is_event_held, chronik_error *err) {
    const shared_row *row = &cnk_shared_rows[sc->op];
    const shared_handle *h = sc->handle;
    if (row->target == TARGET_NODE) return 0;

    if (!cnk_list_linked(&h->link)) return cnk_error(err, CHRONIK_ECANCELED, 0, "the handle was freed");
    if ((row->arguments[0] == 'e' && !is_event_held) || (sc->op == CNK_PROXY_CONSUMER_COMMIT && h->is_lost))
        return cnk_error(err, CHRONIK_ERECORDSTATE, 0, RESTARTED ", so the locks are lost. The jobs may come again");
    if (sc->op == CNK_PROXY_CONSUMER_COMMIT && has_lost_transaction(h))
        return cnk_error(err, CHRONIK_ETXNSTATE, 0, RESTARTED " during a transaction. Start the producer again");
    if (row->target == TARGET_CURSOR && h->is_lost)
        return cnk_error(err, CHRONIK_ESTORAGE, 0, RESTARTED ". Run the statement again");
    if (row->target == TARGET_PRODUCER && h->is_lost && sc->op != CNK_PROXY_PRODUCER_START)
        return cnk_error(err, CHRONIK_EPRODUCERMAPPING, 0,
                         RESTARTED ". Start the producer again: that finds the outcome of its transaction");

    const int refused = sc->op == CNK_PROXY_PRODUCER_COMMIT ? atomic_load(&h->as.producer.refused) : 0;
    if (refused == 0) return 0;
    return cnk_error(err, CHRONIK_ETXNABORTABLE, 0, "A send has failed: %s. Abort the transaction",
                     chronik_strerror(refused));
}

static void keep(shared_client *c, shared_call *sc) {
    shared_handle *h = sc->handle;
    if (cnk_map_put(&c->handle_of, sc->id, h)) {
        sc->call->event.error = CHRONIK_ENOMEM;
        cnk_shared_note(c, FRAME_FREE_HANDLE, sc->id);
        return;
    }

    h->id = sc->id;
    h->recipe = sc->frame;
    h->recipe.data[FRAME_KIND_AT] = FRAME_REMAKE;
    sc->frame = (cnk_writer){0};
    cnk_list_push_back(&c->handles, &h->link);
}

void cnk_shared_handle_answered(shared_client *c, shared_call *sc) {
    const unsigned traits = cnk_shared_rows[sc->op].traits;
    const int error = sc->call->event.error;
    shared_handle *h = sc->handle;

    if (traits & CALL_IS_ALONE) h->is_busy = false;
    if (sc->op == CNK_PROXY_CONSUMER_COMMIT) h->is_lost = false;
    if (error) return;
    if (traits & CALL_MAKES) keep(c, sc);
    if (traits & CALL_IS_ALONE) h->has_sent = false;

    switch (sc->op) {
    case CNK_PROXY_CONSUMER_SUBSCRIBE: h->is_subscribed = true; break;
    case CNK_PROXY_CONSUMER_POLL:
    case CNK_PROXY_CONSUMER_COMMIT:
        if (h->used_id < sc->id) h->used_id = 0; /* it has synced the earlier acknowledgements */
        break;
    case CNK_PROXY_PRODUCER_START:
    case CNK_PROXY_PRODUCER_ABORT:
        atomic_store(&h->as.producer.refused, 0);
        h->is_lost = false;
        h->used_id = sc->id;
        break;
    case CNK_PROXY_CONSUMER_ACK:
    case CNK_PROXY_CONSUMER_PASS_ON:
    case CNK_PROXY_SQL_CURSOR_NEXT:
        if (h->used_id < sc->id) h->used_id = sc->id;
        break;
    default: break;
    }
}

/* ---- a consumer's state ------------------------------------------------------------------------------------------- */

static size_t place_count(const cnk_writer *state) { return state->len > 0 ? cnk_load_le32(state->data) : 0; }

static cnk_consumer_place place_get(const cnk_writer *state, size_t i) {
    cnk_consumer_place place;
    memcpy(&place, state->data + PLACES_AT + i * sizeof place, sizeof place);
    return place;
}

static void place_set(cnk_writer *state, size_t i, cnk_consumer_place place) {
    memcpy(state->data + PLACES_AT + i * sizeof place, &place, sizeof place);
}

/* Returns false while the program has not taken an earlier record, which a place never passes. */
static bool pass_range(shared_handle *h, const shared_range *r) {
    if (r->from.place >= place_count(&h->state)) return true;

    const cnk_consumer_place place = place_get(&h->state, r->from.place);
    if (place.epoch != r->from.epoch || place.offset >= r->end) return true;
    if (place.offset < r->from.next) return false;

    place_set(&h->state, r->from.place, (cnk_consumer_place){r->end, place.epoch, MOVED_HERE});
    return true;
}

static void pass_ranges_ahead(shared_handle *h) {
    for (size_t i = 0; i < h->ahead_count;) {
        if (pass_range(h, &h->ahead[i])) {
            h->ahead[i] = h->ahead[--h->ahead_count];
            i = 0;
        } else {
            i++;
        }
    }
}

/* The program may have taken more since the server wrote the state. */
int cnk_shared_handle_state_set(shared_handle *h, const cnk_reader *state) {
    const size_t len = cnk_reader_left(state);
    if (len < PLACES_AT || cnk_load_le32(state->p) > (len - PLACES_AT) / sizeof(cnk_consumer_place))
        return CHRONIK_EPROTO;

    cnk_writer next;
    cnk_writer_growing(&next, 0);
    cnk_write_bytes(&next, state->p, len);
    if (next.error) return next.error;

    for (size_t i = 0; i < place_count(&next) && i < place_count(&h->state); i++) {
        const cnk_consumer_place own = place_get(&h->state, i), told = place_get(&next, i);
        if (own.is_moved == MOVED_HERE && own.epoch == told.epoch && own.offset > told.offset) place_set(&next, i, own);
    }

    cnk_writer_free(&h->state);
    h->state = next;
    return 0;
}

/* Without memory for a range, the next server gives its records again. */
void cnk_shared_handle_move(shared_handle *h, const cnk_event_tie *tie, int64_t offset) {
    const shared_range taken = {*tie, offset};
    if (pass_range(h, &taken)) {
        pass_ranges_ahead(h);
        return;
    }

    for (size_t i = 0; i < h->ahead_count; i++) {
        shared_range *r = &h->ahead[i];
        if (r->from.place != tie->place || r->from.epoch != tie->epoch || r->end != tie->next) continue;
        r->end = offset;
        return;
    }

    if (cnk_array_reserve((void **)&h->ahead, &h->ahead_capacity, h->ahead_count + 1, sizeof taken) == 0)
        h->ahead[h->ahead_count++] = taken;
}

/* The next server knows these places. It may move them back, if its log is shorter. */
static void hand_places_over(shared_handle *h) {
    for (size_t i = 0; i < place_count(&h->state); i++) {
        cnk_consumer_place place = place_get(&h->state, i);
        if (place.is_moved) place.is_moved = MOVED_EARLIER;
        place_set(&h->state, i, place);
    }
    h->ahead_count = 0;
}

int cnk_shared_handle_claims_set(shared_handle *h, cnk_reader *body) {
    if (cnk_read_u8(body)) h->claims.len = 0;
    if (cnk_reader_left(body) > 0) cnk_write_bytes(&h->claims, body->p, cnk_reader_left(body));
    if (!h->claims.error) return 0;

    cnk_writer_free(&h->claims);
    cnk_writer_growing(&h->claims, 0);
    return CHRONIK_ENOMEM;
}

/* A call may name an event that the program has freed since. */
static void reclaim(shared_client *c, const shared_handle *h) {
    cnk_writer *to = &c->stream.out;
    const size_t at = cnk_shared_frame_begin(to, FRAME_RECLAIM, h->id);
    size_t it = 0;
    cnk_write_text(to, (cnk_text){(const char *)h->claims.data, h->claims.len});

    for (const shared_call *poll; (poll = cnk_map_next(&c->event_of, &it));)
        if (poll->handle == h) cnk_write_le64(to, poll->id);
    CNK_LIST_EACH (l, &c->calls) {
        const shared_call *sc = CNK_CONTAINER(l, shared_call, link);
        if (sc->handle == h && sc->event_id != 0) cnk_write_le64(to, sc->event_id);
    }
    cnk_shared_frame_end(to, at);
}

void cnk_shared_handles_remake(shared_client *c) {
    cnk_writer *to = &c->stream.out;

    CNK_LIST_EACH (l, &c->handles) {
        shared_handle *h = CNK_CONTAINER(l, shared_handle, link);
        hand_places_over(h);
        cnk_write_bytes(to, h->recipe.data, h->recipe.len);
        if (h->state.len == 0) continue;

        const size_t at = cnk_shared_frame_begin(to, FRAME_STATE, h->id);
        cnk_write_bytes(to, h->state.data, h->state.len);
        cnk_shared_frame_end(to, at);
        if (h->claims.len > 0) reclaim(c, h);
    }
    if (c->dial.offers & WELCOME_RECLAIMS) cnk_shared_frame_put(to, FRAME_RECLAIMED, 0);
}
