/* A client's thread. It keeps a connection to the directory's server, from the node's start to its stop. */
#include "assembly/multiprocess/client_state.h"

#include <poll.h>

#include "node/runtime/state.h"
#include "assembly/multiprocess/options.h"
#include "platform/base/backoff.h"
#include "platform/base/error.h"
#include "platform/io/posix.h"

enum { TICK_MS = 1000, STOP_TICK_MS = 5, RETRY_FIRST_MS = 20, RETRY_MAX_MS = 500, LOG_VALUES_MAX = 32 };
enum { LOSSES_MAX = 5 }; /* of one read, which may be what crashes the server */

static shared_call *call_at(cnk_list *link) { return CNK_CONTAINER(link, shared_call, link); }

static void unlock_and_deliver(shared_client *c, cnk_list *done) {
    pthread_mutex_unlock(&c->mutex);
    cnk_shared_calls_deliver(done);
}

/* With the mutex. Ends the calls that have all of these traits. */
static void shut_calls_down(shared_client *c, unsigned traits, cnk_list *done) {
    chronik_error why;
    cnk_error(&why, CHRONIK_ESHUTDOWN, 0, "%s", chronik_strerror(CHRONIK_ESHUTDOWN));

    CNK_LIST_EACH (l, &c->calls)
        if ((cnk_shared_rows[call_at(l)->op].traits & traits) == traits)
            cnk_shared_call_fail(c, call_at(l), &why, done);
}

/* With the mutex. Returns whether a stop has waited long enough for the calls under way. */
static bool stop_is_due(shared_client *c, cnk_list *done) {
    if (c->stop_ns == 0) return false;

    shut_calls_down(c, CALL_WAITS, done);
    return cnk_list_empty(&c->calls) || cnk_posix_now_ns() >= c->stop_ns;
}

/* ---- without a server --------------------------------------------------------------------------------------------- */

/* With the mutex, as are the next three. */
static void drop_claims(shared_client *c) {
    CNK_LIST_EACH (l, &c->handles) CNK_CONTAINER(l, shared_handle, link)->claims.len = 0;
}

/* A claim fences these calls, so their repetition changes nothing. But a commit must not cover later records. */
static bool repeats_with_claims(const shared_call *sc) {
    if (sc->op == CNK_PROXY_CONSUMER_COMMIT) return sc->handle->moved_id < sc->id;
    return sc->op == CNK_PROXY_CONSUMER_ACK || sc->op == CNK_PROXY_EVENT_RECORD;
}

/* A call stays for the next server only if it has not run, or may run again (X2). */
static void sort_out(shared_client *c, shared_call *sc, cnk_list *done) {
    const bool has_claims = sc->handle && sc->handle->claims.len > 0;
    const bool is_open = sc->is_in_doubt && !(has_claims && repeats_with_claims(sc));
    chronik_error why;

    int refusal = cnk_shared_handle_check(sc, has_claims, &why);
    if (!refusal && sc->losses >= LOSSES_MAX)
        refusal = cnk_error(&why, CHRONIK_ESTORAGE, 0,
                            "the directory's server has ended %d times during this call. See its log", LOSSES_MAX);

    if (is_open && (!refusal || refusal == CHRONIK_ECANCELED || sc->op == CNK_PROXY_CONSUMER_PASS_ON))
        cnk_error(&why, CHRONIK_ESTORAGE, 0, "the outcome is unknown: %s", c->outage.text);
    if (is_open || refusal) cnk_shared_call_fail(c, sc, &why, done);
}

/* Gives up all that the last server had, and no claim covers. */
static void lose_unclaimed(shared_client *c, bool is_withdrawn, cnk_list *done) {
    cnk_shared_events_untie(c, is_withdrawn);

    CNK_LIST_EACH (l, &c->handles) {
        shared_handle *h = CNK_CONTAINER(l, shared_handle, link);
        if (h->claims.len > 0) continue;
        h->is_lost |= h->used_id != 0;
        h->used_id = 0;
    }
    CNK_LIST_EACH (l, &c->calls) sort_out(c, call_at(l), done);
}

static bool is_overdue(const shared_call *sc, uint64_t now_ns) {
    return now_ns > sc->unserved_ns + SHARED_SILENCE_MS * UINT64_C(1000000);
}

static bool dial_goes_on(shared_dial *dial) {
    shared_client *c = CNK_CONTAINER(dial, shared_client, dial);
    const uint64_t now_ns = cnk_posix_now_ns();
    chronik_error why;
    cnk_list done;
    cnk_list_init(&done);
    cnk_error(&why, CHRONIK_ELEADERUNAVAILABLE, 0, "the call has not run: %s", c->outage.text);

    pthread_mutex_lock(&c->mutex);
    if (!cnk_list_empty(&c->calls) && is_overdue(call_at(c->calls.next), now_ns)) {
        drop_claims(c);
        lose_unclaimed(c, true, &done);
    }
    CNK_LIST_EACH (l, &c->calls)
        if (is_overdue(call_at(l), now_ns)) cnk_shared_call_fail(c, call_at(l), &why, &done);
    const bool stops = stop_is_due(c, &done);
    unlock_and_deliver(c, &done);
    return !stops;
}

/* The program may still use the earlier texts. */
static void keep_addresses(shared_client *c, const char *text) {
    const size_t len = strlen(text);
    char *copy = len > 0 ? cnk_arena_alloc(&c->texts, len + 2) : NULL;

    for (size_t i = 0; copy && i < len + 2; i++) copy[i] = (char)(i < len && text[i] != ' ' ? text[i] : 0);
    atomic_store(&c->addresses, copy);
}

/* A server that somebody else runs is theirs to start again, with their options. */
static int connect_once(shared_client *c) {
    shared_stream stream;
    c->dial.may_start = atomic_load(&c->may_start);

    const int rc = cnk_shared_dial(&c->dial, &c->outage, &stream);
    if (rc) return rc;

    if (!c->dial.is_on_demand) atomic_store(&c->may_start, false);
    keep_addresses(c, c->dial.addresses);
    cnk_runtime_log(c->rt, CHRONIK_LOG_INFO, "connected to the server%s of %s", c->dial.server.text, c->path);

    cnk_list done;
    cnk_list_init(&done);

    pthread_mutex_lock(&c->mutex);
    if (!(c->dial.offers & WELCOME_RECLAIMS)) drop_claims(c);
    lose_unclaimed(c, true, &done);

    c->stream = stream;
    c->is_connected = true;
    cnk_shared_handles_remake(c);
    CNK_LIST_EACH (l, &c->calls) cnk_shared_call_write(c, call_at(l));
    CNK_LIST_EACH (l, &c->calls) {
        const uint64_t event_id = call_at(l)->event_id;
        if (event_id != 0 && !cnk_map_get(&c->event_of, event_id)) cnk_shared_note(c, FRAME_FREE_EVENT, event_id);
    }
    unlock_and_deliver(c, &done);
    return 0;
}

/* Only the first connection creates the directory, and insists on the program's options. */
static int open_first(shared_client *c) {
    cnk_writer options;
    cnk_writer_growing(&options, FRAME_LOGIN_BYTES_MAX - 64);
    cnk_shared_options_write(c->rt->conf, &options);
    c->dial.options = (cnk_text){(const char *)options.data, options.len};
    c->dial.may_create = true;
    c->dial.applies_options = cnk_conf_int(c->rt->conf, CNK_CONF_SHARED_OPTIONS) != 0;

    int rc = options.error;
    rc = rc ? cnk_error(&c->outage, rc, 0, "cannot pass the options on: %s", chronik_strerror(rc)) : connect_once(c);

    if (rc == CHRONIK_ETIMEDOUT) rc = c->outage.code = CHRONIK_ELEADERUNAVAILABLE; /* wait_ready's means "not yet" */

    c->dial.options = (cnk_text){0};
    c->dial.may_create = c->dial.applies_options = false;
    cnk_writer_free(&options);

    if (rc == 0) cnk_runtime_state_set(c->rt, CNK_RUNTIME_READY);
    if (rc == 0) cnk_runtime_notify(c->rt, &c->ready_event, 0, c->dial.addresses);
    if (rc != 0 && rc != CHRONIK_ESHUTDOWN) cnk_runtime_notify(c->rt, &c->failed_event, rc, c->outage.text);
    cnk_runtime_ready_set(c->rt, rc, rc ? &c->outage : NULL);
    return rc;
}

/* Returns false if the node stops first. */
static bool reconnect(shared_client *c) {
    uint64_t pause_ms = 0;

    for (int rc, told = 0; dial_goes_on(&c->dial); told = rc) {
        rc = connect_once(c);
        if (rc == 0) return true;
        if (rc != told && rc != CHRONIK_ESHUTDOWN) cnk_runtime_log(c->rt, CHRONIK_LOG_WARN, "%s", c->outage.text);

        pause_ms = cnk_backoff_next(pause_ms, RETRY_FIRST_MS, RETRY_MAX_MS);
        (void)cnk_shared_dial_wait(&c->dial, -1, 0, (int)pause_ms);
    }
    return false;
}

/* ---- with a server ------------------------------------------------------------------------------------------------ */

static void pass_log_on(shared_client *c, shared_frame *frame) {
    const char *values[LOG_VALUES_MAX + 1] = {NULL};
    const int64_t time_ms = cnk_read_varint(&frame->body);
    const char *text = cnk_shared_string_read(&frame->body);
    size_t count = 0;

    while (count < LOG_VALUES_MAX && (values[count] = cnk_shared_string_read(&frame->body))) count++;
    if (!text || count % 2 != 0 || frame->id > CHRONIK_LOG_INFO) return;

    /* The end of a problem has the level info, and passes where its beginning does. */
    if (frame->id == CHRONIK_LOG_ERROR || atomic_load(&c->rt->log_level) >= CHRONIK_LOG_WARN)
        cnk_runtime_log_to_host(c->rt, (int)frame->id, time_ms, text, values);
}

/* With the mutex. Returns 0, or why the connection ends: ESHUTDOWN after FRAME_GOODBYE. */
static int run_frame(shared_client *c, shared_frame *frame, cnk_list *done) {
    if (frame->kind == FRAME_REPLY) {
        shared_call *sc = cnk_map_get(&c->call_of, frame->id);
        if (sc) cnk_shared_call_answer(c, sc, &frame->body, done);
    } else if (frame->kind == FRAME_STATE) {
        shared_handle *h = cnk_map_get(&c->handle_of, frame->id);
        if (h) return cnk_shared_handle_state_set(h, &frame->body);
    } else if (frame->kind == FRAME_CLAIMS) {
        shared_handle *h = cnk_map_get(&c->handle_of, frame->id);
        if (h) return cnk_shared_handle_claims_set(h, &frame->body);
    } else if (frame->kind == FRAME_GOODBYE && frame->id == 0) {
        drop_claims(c);
    } else if (frame->kind == FRAME_WITHDRAWN) {
        shared_call *sc = cnk_map_get(&c->event_of, frame->id);
        if (sc) sc->is_withdrawn = true;
    } else if (frame->kind == FRAME_SETTLED) {
        shared_handle *h = cnk_map_get(&c->handle_of, frame->id);
        if (h) h->used_id = 0;
    } else if (frame->kind == FRAME_HEARTBEAT) { /* a call that waits for days may see many servers end */
        CNK_LIST_EACH (l, &c->calls)
            if (cnk_shared_rows[call_at(l)->op].traits & CALL_WAITS) call_at(l)->losses = 0;
    } else if (frame->kind == FRAME_LOG) {
        pass_log_on(c, frame);
    }
    return frame->kind == FRAME_GOODBYE ? CHRONIK_ESHUTDOWN : 0;
}

static bool lacks_second_frame(shared_stream stream) {
    cnk_shared_stream_pass(&stream);
    return cnk_shared_stream_peek(&stream, &(shared_frame){0}) == 0;
}

/* Claims count only together with their call's reply, since a call without one runs again. */
static int run_frames(shared_client *c, cnk_list *done) {
    shared_frame frame;
    int rc;

    while ((rc = cnk_shared_stream_peek(&c->stream, &frame)) == 1) {
        if (frame.kind == FRAME_CLAIMS && lacks_second_frame(c->stream)) return 0;

        cnk_shared_stream_pass(&c->stream);
        rc = run_frame(c, &frame, done);
        if (rc) break;
    }
    return rc;
}

/* Returns the time of the wait. A pause of this process does not count. */
static uint64_t wait_for(struct pollfd fds[2], int wait_ms) {
    const uint64_t began_ns = cnk_posix_now_ns(), most_ns = (uint64_t)wait_ms * 1000000;
    (void)poll(fds, 2, wait_ms);

    const uint64_t waited_ns = cnk_posix_now_ns() - began_ns;
    return waited_ns < most_ns ? waited_ns : most_ns;
}

/* With the mutex. */
static void beat_if_due(shared_client *c, uint64_t *last_ns) {
    const uint64_t now_ns = cnk_posix_now_ns();
    if (now_ns - *last_ns < SHARED_HEARTBEAT_MS * UINT64_C(1000000)) return;

    *last_ns = now_ns;
    if (cnk_shared_stream_unsent(&c->stream) == 0) cnk_shared_frame_put(&c->stream.out, FRAME_HEARTBEAT, 0);
}

/* Returns why the connection has ended. Calls that wait in the socket hold up FRAME_BYE, so from then on only the end
 * counts as an answer. */
static int converse(shared_client *c) {
    uint64_t beat_ns = cnk_posix_now_ns();
    bool has_said_bye = false;

    for (uint64_t silent_ns = 0; silent_ns < SHARED_SILENCE_MS * UINT64_C(1000000);) {
        cnk_list done;
        cnk_list_init(&done);

        pthread_mutex_lock(&c->mutex);
        int rc = run_frames(c, &done);
        if (!has_said_bye && stop_is_due(c, &done)) {
            cnk_shared_note(c, FRAME_BYE, 0);
            has_said_bye = true;
        }
        if (!has_said_bye) beat_if_due(c, &beat_ns);
        cnk_shared_stream_flush(&c->stream);
        c->is_flushing = cnk_shared_stream_unsent(&c->stream) > 0;

        struct pollfd fds[] = {{c->stream.fd, c->is_flushing ? POLLIN | POLLOUT : POLLIN, 0},
                               {c->wake.read, POLLIN, 0}};
        const int wait_ms = c->stop_ns != 0 && !has_said_bye ? STOP_TICK_MS : TICK_MS;
        unlock_and_deliver(c, &done);
        if (rc && !(has_said_bye && rc == CHRONIK_ESHUTDOWN)) return rc;

        silent_ns += wait_for(fds, wait_ms);
        if (fds[1].revents) cnk_wakeup_take(&c->wake);
        if (!(fds[0].revents & ~POLLOUT)) continue;

        if (!has_said_bye) silent_ns = 0;
        rc = cnk_shared_stream_receive(&c->stream);
        if (rc && rc != CHRONIK_EAGAIN) return rc;
    }
    return CHRONIK_ETIMEDOUT;
}

static void disconnect(shared_client *c, int cause) {
    const char *what = cause == CHRONIK_ETIMEDOUT ? "does not answer. Is it stopped?" : "has ended";
    cnk_list done;
    cnk_list_init(&done);
    cnk_error(&c->outage, cause, 0, "the directory's server%s %s", c->dial.server.text, what);

    pthread_mutex_lock(&c->mutex);
    const bool stops = stop_is_due(c, &done);
    c->is_connected = false;
    if (stops) drop_claims(c);
    if (stops) shut_calls_down(c, 0, &done);

    CNK_LIST_EACH (l, &c->calls) {
        shared_call *sc = call_at(l);
        const bool may_have_run = cause != CHRONIK_ESHUTDOWN && sc->stream_end <= c->stream.sent_bytes;

        sc->is_in_doubt |= may_have_run && !(cnk_shared_rows[sc->op].traits & CALL_REPEATS);
        sc->losses += may_have_run;
        sc->stream_end = 0;
        sc->unserved_ns = cnk_posix_now_ns();
    }
    lose_unclaimed(c, !stops, &done);

    cnk_descriptors_close(&c->opened, c->stream.fd);
    cnk_shared_stream_free(&c->stream);
    unlock_and_deliver(c, &done);

    const int level = cause == CHRONIK_ESHUTDOWN ? CHRONIK_LOG_INFO : CHRONIK_LOG_WARN;
    if (!stops) cnk_runtime_log(c->rt, level, "%s", c->outage.text);
}

static void stop(shared_client *c, int error) {
    cnk_list done;
    cnk_list_init(&done);

    pthread_mutex_lock(&c->mutex);
    c->stop_ns = 1;
    shut_calls_down(c, 0, &done);
    unlock_and_deliver(c, &done);

    if (c->dial.mark != 0) cnk_descriptors_close(&c->opened, c->dial.marked);
    cnk_runtime_state_set(c->rt, CNK_RUNTIME_STOPPING);
    cnk_room_announce(c->rt);
    cnk_runtime_notify(c->rt, &c->stopped_event, error, error ? chronik_strerror(error) : "");
    cnk_runtime_state_set(c->rt, CNK_RUNTIME_STOPPED);
}

void *cnk_shared_client_run(void *client) {
    shared_client *c = client;
    cnk_thread_name_set("chronik-shared");
    cnk_error(&c->outage, CHRONIK_ETIMEDOUT, 0, "the directory's server does not answer");
    c->dial = (shared_dial){.path = c->path,
                            .program = cnk_conf_text(c->rt->conf, CNK_CONF_SHARED_PROGRAM),
                            .opened = &c->opened,
                            .goes_on = dial_goes_on};

    const int rc = atomic_load(&c->rt->state) == CNK_RUNTIME_OPENING ? open_first(c) : 0;
    while (rc == 0 && (c->is_connected || reconnect(c))) disconnect(c, converse(c));

    stop(c, rc == CHRONIK_ESHUTDOWN ? 0 : rc);
    return NULL;
}
