/* See session_calls.h. */
#include "assembly/multiprocess/session_calls.h"

#include <chronik/jobs.h>

#include "node/client/worker_progress.h"
#include "node/runtime/state.h"
#include "assembly/multiprocess/claim_codec.h"
#include "assembly/multiprocess/invoke.h"
#include "assembly/multiprocess/reply.h"
#include "platform/base/error.h"

typedef struct served_handle {
    uint64_t id;
    shared_target kind;
    void *object;
    uint64_t consumer_id; /* its own, or that of a producer's consumer; 0: none */
    bool is_new;          /* it has had no call yet */
    bool may_reclaim;     /* it has had only its state */
    cnk_list events;
} served_handle;

typedef struct held_event {
    cnk_list link;
    uint64_t id;
    chronik_event *event;
    bool is_withdrawn;
    int64_t *jobs; /* the offsets of those that the client has taken */
    size_t job_count, job_capacity;
} held_event;

typedef struct served_call {
    shared_session *session;
    uint64_t id, consumer_id;
    cnk_proxy_op op;
    uint64_t event_id; /* with the next: the job that it takes or answers; 0: none */
    int64_t offset;
    uint8_t bytes[]; /* of an argument `b`, which the call borrows */
} served_call;

/* ---- handles and held events -------------------------------------------------------------------------------------- */

static served_handle *find_handle(const shared_session *s, uint64_t id, shared_target kind) {
    served_handle *h = cnk_map_get(&s->handles, id);
    return h && h->kind == kind ? h : NULL;
}

static void free_event(shared_session *s, uint64_t id) {
    held_event *held = cnk_map_remove(&s->events, id);
    if (!held) return;

    cnk_list_remove(&held->link);
    chronik_event_free(held->event);
    cnk_free(held->jobs);
    cnk_free(held);
}

static void free_handle(shared_session *s, served_handle *h) {
    if (!h) return;

    cnk_shared_invoke_free(h->kind, h->object);
    CNK_LIST_EACH (l, &h->events) free_event(s, CNK_CONTAINER(l, held_event, link)->id);
    cnk_free(h);
}

/* Jobs that are acknowledged already refuse this. */
static void answer_jobs(served_handle *h, int how) {
    CNK_LIST_EACH (l, &h->events) {
        const held_event *held = CNK_CONTAINER(l, held_event, link);
        for (size_t i = 0; i < held->job_count; i++)
            (void)chronik_consumer_ack(h->object, held->event, held->jobs[i], how, -1, NULL);
    }
}

void cnk_shared_session_release(shared_session *s, bool is_orderly) {
    size_t it = 0;

    for (served_handle *h; (h = cnk_map_next(&s->handles, &it));) {
        if (!is_orderly && h->kind == TARGET_CONSUMER) cnk_client_claims_orphan(h->object);
        if (!s->is_handed_over) answer_jobs(h, is_orderly ? CHRONIK_ACK_RETURN : CHRONIK_ACK_RELEASE);
        free_handle(s, h);
    }
    cnk_map_free(&s->handles);
    cnk_map_free(&s->events);
}

size_t cnk_shared_session_settle(shared_session *s, bool confirms) {
    size_t it = 0, busy_count = 0;

    for (served_handle *h; (h = cnk_map_next(&s->handles, &it));) {
        if (h->kind != TARGET_CONSUMER) continue;

        const cnk_worker_progress progress = cnk_client_worker_settle(h->object);
        busy_count += progress == CNK_WORKER_BUSY;
        if (confirms && progress == CNK_WORKER_SETTLED) cnk_shared_frame_put(&s->stream.out, FRAME_SETTLED, h->id);
    }
    return busy_count;
}

bool cnk_shared_session_needs_this_server(const shared_session *s) {
    size_t it = 0;

    for (const served_handle *h; (h = cnk_map_next(&s->handles, &it));)
        if (h->kind == TARGET_PRODUCER || h->kind == TARGET_CURSOR) return true;
    return s->statement_count > 0;
}

void cnk_shared_session_hand_over(shared_session *s) {
    size_t it = 0;

    s->is_handed_over = s->server->is_replaced = true;
    for (served_handle *h; (h = cnk_map_next(&s->handles, &it));)
        if (h->kind == TARGET_CONSUMER) cnk_client_claims_hand_over(h->object);
}

bool cnk_shared_session_is_reclaiming(const shared_session *s) {
    size_t it = 0;

    for (served_handle *h; (h = cnk_map_next(&s->handles, &it));)
        if (h->kind == TARGET_CONSUMER && cnk_client_is_reclaiming(h->object)) return true;
    return s->may_reclaim;
}

/* Frees the new handle after a failure. */
static int keep_handle(shared_session *s, const served_call *call, const shared_invocation *v) {
    served_handle *h = cnk_malloc(sizeof *h);
    if (!h || cnk_map_put(&s->handles, call->id, h)) {
        cnk_shared_invoke_free(v->made_kind, v->made);
        cnk_free(h);
        return CHRONIK_ENOMEM;
    }

    *h = (served_handle){.id = call->id, .kind = v->made_kind, .object = v->made, .is_new = true};
    h->consumer_id = h->kind == TARGET_CONSUMER ? h->id : call->consumer_id;
    cnk_list_init(&h->events);
    return 0;
}

static int keep_event(shared_session *s, const served_call *call, chronik_event *event) {
    served_handle *h = find_handle(s, call->consumer_id, TARGET_CONSUMER);
    if (!h || cnk_map_get(&s->events, call->id)) return CHRONIK_ECANCELED;

    held_event *held = cnk_malloc(sizeof *held);
    if (!held || cnk_map_put(&s->events, call->id, held)) {
        cnk_free(held);
        return CHRONIK_ENOMEM;
    }

    *held = (held_event){.id = call->id, .event = event};
    cnk_list_push_back(&h->events, &held->link);
    cnk_client_claims_name_event(event, held->id);
    return 0;
}

/* Tells the client, before the reply, how a call has moved its consumer. */
static void tell_state(shared_session *s, const served_call *call) {
    const bool is_for_a_record = call->op == CNK_PROXY_EVENT_RECORD || call->op == CNK_PROXY_CONSUMER_ACK ||
                                 call->op == CNK_PROXY_CONSUMER_EXPLAIN ||
                                 cnk_shared_rows[call->op].event == CHRONIK_EVENT_PRODUCED;
    served_handle *h = is_for_a_record ? NULL : find_handle(s, call->consumer_id, TARGET_CONSUMER);
    cnk_writer *to = &s->stream.out;
    if (!h) return;

    CNK_LIST_EACH (l, &h->events) {
        held_event *held = CNK_CONTAINER(l, held_event, link);
        if (held->is_withdrawn || !cnk_client_event_is_withdrawn(held->event)) continue;
        held->is_withdrawn = true;
        cnk_shared_frame_put(to, FRAME_WITHDRAWN, held->id);
    }

    const size_t at = cnk_shared_frame_begin(to, FRAME_STATE, h->id);
    cnk_client_consumer_export(h->object, to);
    cnk_shared_frame_end(to, at);
}

/* The reply must follow at once. A call for one job tells only of that, since a poll may have thousands. */
static void tell_claims(shared_session *s, const served_call *call) {
    const served_handle *h = s->has_mark ? find_handle(s, call->consumer_id, TARGET_CONSUMER) : NULL;
    cnk_writer *to = &s->stream.out;
    if (!h || call->op == CNK_PROXY_PRODUCER_SEND) return;

    const size_t at = cnk_shared_frame_begin(to, FRAME_CLAIMS, h->id);
    cnk_write_u8(to, call->event_id == 0);
    if (call->event_id == 0)
        cnk_client_claims_each(h->object, cnk_shared_claim_write, to);
    else
        cnk_client_claims_of_job(h->object, call->event_id, call->offset, cnk_shared_claim_write, to);
    cnk_shared_frame_end(to, at);
}

/* ---- replies ------------------------------------------------------------------------------------------------------ */

/* Returns whether the session keeps the event. The next server gets the reads that this one's stop has ended. */
static bool reply(shared_session *s, const served_call *call, chronik_event *event) {
    const bool is_cut_off = event->error == CHRONIK_ESHUTDOWN && !cnk_shared_server_serves(s->server);
    cnk_writer *to = &s->stream.out;

    tell_state(s, call);
    if (is_cut_off && (cnk_shared_rows[call->op].traits & CALL_REPEATS)) return false;

    tell_claims(s, call);
    if (is_cut_off) {
        cnk_shared_reply_write_plain(to, call->id, CHRONIK_ESTORAGE,
                                     "the directory's server has stopped during the call, so its outcome is unknown",
                                     -1, -1);
        return false;
    }

    const cnk_event_tie tie = cnk_client_event_tie(event);
    const int rc = tie.hold == CNK_EVENT_LOOSE ? 0 : keep_event(s, call, event);
    if (rc) {
        cnk_shared_reply_write_plain(to, call->id, rc, "", -1, -1);
        return false;
    }

    if (cnk_client_event_is_withdrawn(event)) event->fetched->limit = event->fetched->wanted;
    cnk_shared_reply_write(to, call->id, call->op, event, &tie);
    return tie.hold != CNK_EVENT_LOOSE;
}

static void end_call(shared_session *s, chronik_event *event) {
    served_call *call = event->opaque;
    const bool is_room = event->type == CHRONIK_EVENT_ROOM;

    if (is_room) s->lacks_room = false;
    if (is_room || s->state != SESSION_OPEN || !reply(s, call, event)) chronik_event_free(event);
    s->call_count--;
    s->statement_count -= !is_room && call->op == CNK_PROXY_SQL;
    cnk_free(call);
}

void cnk_shared_session_reply(shared_session *s) {
    while (!cnk_list_empty(&s->unanswered) && cnk_shared_stream_unsent(&s->stream) < SESSION_REPLY_BYTES)
        end_call(s, CNK_CONTAINER(cnk_list_pop_front(&s->unanswered), chronik_event, link));
}

shared_session *cnk_shared_session_answer(chronik_event *event) {
    shared_session *s = ((served_call *)event->opaque)->session;

    cnk_list_push_back(&s->unanswered, &event->link);
    cnk_shared_session_reply(s);
    return s;
}

/* ---- calls -------------------------------------------------------------------------------------------------------- */

/* Replaces the ids of the target, of an event and of a consumer. */
static int resolve(shared_session *s, served_call *call, uint64_t handle_id, shared_invocation *v,
                   held_event **ret_held) {
    const shared_row *row = &cnk_shared_rows[call->op];
    const bool is_new_producer = call->op == CNK_PROXY_PRODUCER_NEW;
    served_handle *h = is_new_producer ? find_handle(s, (uint64_t)v->arguments[1].n, TARGET_CONSUMER)
                                       : find_handle(s, handle_id, row->target);
    if (!h && (row->target != TARGET_NODE || (is_new_producer && v->arguments[1].n != 0)))
        return cnk_error(&v->error, CHRONIK_EINVAL, 0, "the server does not know this handle. Make a new one");

    if (h) h->is_new = h->may_reclaim = false;
    call->consumer_id = h ? h->consumer_id : 0;
    v->target = h && !is_new_producer ? h->object : cnk_runtime_node(s->server->rt);
    if (is_new_producer) v->arguments[1].p = h ? h->object : NULL;
    if (row->arguments[0] != 'e') return 0;

    held_event *held = *ret_held = cnk_map_get(&s->events, (uint64_t)v->arguments[0].n);
    if (!held) return CHRONIK_ERECORDSTATE;
    v->arguments[0].p = held->event;
    return cnk_array_reserve((void **)&held->jobs, &held->job_capacity, held->job_count + 1, sizeof *held->jobs);
}

static int check_bounds(const shared_session *s, cnk_proxy_op op, chronik_error *err) {
    if (op == CNK_PROXY_CONSUMER_POLL && s->events.count >= SESSION_OBJECTS_MAX)
        return cnk_error(err, CHRONIK_EAGAIN, 0, "the program holds %d events of polls. Free some",
                         SESSION_OBJECTS_MAX);
    if ((cnk_shared_rows[op].traits & CALL_MAKES) && s->handles.count >= SESSION_OBJECTS_MAX)
        return cnk_error(err, CHRONIK_EAGAIN, 0, "the program has %d handles. Free some", SESSION_OBJECTS_MAX);
    return 0;
}

/* Renewals can go on without end, so they replace the client's claims, and add none. */
static void note_job(served_call *call, const held_event *held, const shared_invocation *v) {
    if (call->op == CNK_PROXY_CONSUMER_ACK && v->arguments[2].n == CHRONIK_ACK_RENEW) return;

    call->event_id = held->id;
    call->offset = cnk_shared_rows[call->op].arguments[1] == 'n' ? v->arguments[1].n : v->offset;
}

/* Returns the call's result. */
static int perform(shared_session *s, served_call *call, uint64_t handle_id, shared_invocation *v) {
    held_event *held = NULL;

    /* An event has no more jobs during a stop (X9), or after its server's end. */
    if (call->op == CNK_PROXY_EVENT_RECORD &&
        (s->server->drain_until_ns != 0 || !cnk_map_get(&s->events, (uint64_t)v->arguments[0].n)))
        return 0;

    int rc = check_bounds(s, call->op, &v->error);
    if (!rc) rc = resolve(s, call, handle_id, v, &held);
    if (!rc) rc = cnk_shared_invoke(call->op, v);
    if (!rc && v->made) rc = keep_handle(s, call, v);
    if (!rc && held && v->offset >= 0) held->jobs[held->job_count++] = v->offset;
    if (!rc && held) note_job(call, held, v);
    if (held && call->op == CNK_PROXY_EVENT_FREE) free_event(s, held->id);
    return rc;
}

static served_call *call_new(shared_session *s, uint64_t id, cnk_proxy_op op, cnk_argument *arguments) {
    const char *letters = cnk_shared_rows[op].arguments, *letter = strchr(letters, 'b');
    cnk_argument *bytes = letter ? &arguments[letter - letters] : NULL;
    const size_t len = bytes ? (size_t)bytes[1].n : 0;

    served_call *call = cnk_malloc(sizeof *call + len);
    if (!call) return NULL;

    *call = (served_call){.session = s, .id = id, .op = op};
    if (bytes && bytes->p) bytes->p = memcpy(call->bytes, bytes->p, len);
    return call;
}

static void refuse_unknown(shared_session *s, uint64_t id) {
    chronik_error why;

    cnk_error(&why, CHRONIK_EUNSUPPORTED, 0,
              "the directory's server is of version %s, and lacks this call of version %u.%u.%u. Upgrade chronikd, "
              "and send the server SIGTERM",
              chronik_version(), s->version / 10000, s->version / 100 % 100, s->version % 100);
    cnk_shared_reply_write_plain(&s->stream.out, id, why.code, why.text, -1, -1);
}

/* A call that the node has no room for holds up the later ones, so that their order stays. */
static int run_call(shared_session *s, shared_frame *frame) {
    cnk_shared_server *server = s->server;
    const unsigned op = cnk_read_le16(&frame->body);
    const uint64_t handle_id = cnk_read_le64(&frame->body);
    if (op >= CNK_PROXY_OP_COUNT) {
        refuse_unknown(s, frame->id);
        return 0;
    }

    shared_invocation v = {.queue = server->queue, .offset = -1, .deliveries = -1};
    int rc = cnk_shared_arguments_read(&frame->body, op, &server->arguments, v.arguments);
    if (rc) return rc;
    if (cnk_map_get(&s->handles, frame->id)) return CHRONIK_EPROTO;

    const bool is_remake = frame->kind == FRAME_REMAKE;
    if (is_remake && op == CNK_PROXY_PRODUCER_NEW && !cnk_map_get(&s->handles, (uint64_t)v.arguments[1].n))
        v.arguments[1].n = 0; /* the program has freed its consumer */

    served_call *call = v.opaque = call_new(s, frame->id, op, v.arguments);
    if (!call) return CHRONIK_ENOMEM;

    rc = perform(s, call, handle_id, &v);
    s->lacks_room = v.has_event && rc == CHRONIK_EAGAIN;
    if (s->lacks_room) rc = chronik_node_room(cnk_runtime_node(server->rt), cnk_shared_room_of(op), v.queue, call);
    if (v.has_event && rc == 0) {
        s->call_count++;
        s->statement_count += !s->lacks_room && op == CNK_PROXY_SQL;
        return 0;
    }

    if (!is_remake && !s->lacks_room) {
        tell_state(s, call);
        tell_claims(s, call);
        cnk_shared_reply_write_plain(&s->stream.out, call->id, rc, v.error.text, v.offset, v.deliveries);
    }
    cnk_free(call);
    return s->lacks_room || (is_remake && rc == CHRONIK_ENOMEM) ? CHRONIK_ENOMEM : 0;
}

/* A consumer with half of its state could skip records. After ENOMEM, the next connection tries again. */
static int import_state(shared_session *s, shared_frame *frame) {
    served_handle *h = find_handle(s, frame->id, TARGET_CONSUMER);
    if (!h || !h->is_new) return 0;

    h->is_new = false;
    h->may_reclaim = s->may_reclaim;
    const int rc = cnk_client_consumer_import(h->object, &frame->body);
    if (rc) free_handle(s, cnk_map_remove(&s->handles, h->id));
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

static bool is_listed(cnk_reader ids, uint64_t id) {
    while (cnk_reader_left(&ids) >= sizeof id)
        if (cnk_read_le64(&ids) == id) return true;
    return false;
}

/* Of an event that the program has freed, only the acknowledgements count. */
static int reclaim_event(shared_session *s, served_handle *h, cnk_client_claim *jobs, size_t count, bool is_in_use) {
    const served_call poll = {.id = jobs->job.event_id, .consumer_id = h->id};
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (jobs[i].job.ack != CHRONIK_ACK_RETURN && (is_in_use || jobs[i].job.ack != CHRONIK_ACK_RENEW))
            jobs[kept++] = jobs[i];
    if (kept == 0) return 0;

    chronik_event *event = NULL;
    int rc = cnk_client_reclaim_jobs(h->object, jobs, kept, s->server->queue, &event);
    if (!rc) rc = keep_event(s, &poll, event);
    if (rc) {
        chronik_event_free(event);
        return rc;
    }

    held_event *held = cnk_map_get(&s->events, poll.id);
    rc = cnk_array_reserve((void **)&held->jobs, &held->job_capacity, kept, sizeof *held->jobs);
    for (size_t i = 0; !rc && i < kept; i++) held->jobs[held->job_count++] = jobs[i].job.offset;
    if (!is_in_use) free_event(s, poll.id);
    return rc;
}

/* A failure ends the session. The next one may not reclaim, so the program hears of its loss. */
static int reclaim(shared_session *s, shared_frame *frame) {
    served_handle *h = find_handle(s, frame->id, TARGET_CONSUMER);
    const cnk_text bytes = cnk_read_text(&frame->body);
    if (!h) return 0;
    if (!h->may_reclaim || !bytes.p) return CHRONIK_EPROTO;

    cnk_client_claim *claims = NULL;
    size_t count = 0;
    int rc = cnk_shared_claims_read(cnk_reader_of(bytes.p, bytes.len), &claims, &count);
    h->may_reclaim = false;

    for (size_t i = 0, end = 1; !rc && i < count; i = end++) {
        if (claims[i].kind == CNK_CLAIM_JOB) {
            while (end < count && claims[end].job.event_id == claims[i].job.event_id) end++;
            rc = reclaim_event(s, h, &claims[i], end - i, is_listed(frame->body, claims[i].job.event_id));
        } else {
            rc = cnk_client_reclaim(h->object, &claims[i]);
        }
    }

    cnk_free(claims);
    return rc;
}

static int give_way(shared_session *s) {
    if (!cnk_shared_session_may_replace(s)) return CHRONIK_EPROTO;

    cnk_runtime_log(s->server->rt, CHRONIK_LOG_INFO, "a program (pid %ld) replaces the server, to change its options",
                    s->pid);
    chronik_node_stop(cnk_runtime_node(s->server->rt), -1);
    return 0;
}

static void note_taken(shared_session *s, shared_frame *frame) {
    const held_event *held = cnk_map_get(&s->events, frame->id);
    const int64_t offset = cnk_read_varint(&frame->body);

    if (held) cnk_client_event_was_taken(held->event, offset, cnk_read_u8(&frame->body));
}

int cnk_shared_session_run(shared_session *s, shared_frame *frame) {
    int rc = 0;

    switch (frame->kind) {
    case FRAME_CALL:
    case FRAME_REMAKE:
        rc = run_call(s, frame);
        cnk_arena_reset(&s->server->arguments);
        break;
    case FRAME_STATE: rc = import_state(s, frame); break;
    case FRAME_RECLAIM: rc = reclaim(s, frame); break;
    case FRAME_RECLAIMED: s->may_reclaim = false; break;
    case FRAME_REPLACE: rc = give_way(s); break;
    case FRAME_TAKEN: note_taken(s, frame); break;
    case FRAME_FREE_EVENT: free_event(s, frame->id); break;
    case FRAME_FREE_HANDLE: free_handle(s, cnk_map_remove(&s->handles, frame->id)); break;
    default: break;
    }
    return rc;
}
