/* The caller's end of a forwarded call: its tries, its deadline and its end (E6). See forward.h.
 *
 *   attempt ─┬─ send_there: the link ───┬─► arrived ─┬─► finish ─► (next turn) done
 *      ▲     └─ send_here: a service ───┘            │
 *      └────────── a pause ◄─────────── failed ◄─────┘
 *
 * One try is under way at most. `abandon` takes it back before the next one leaves, and before the call ends.
 *
 * Owner: the shard that started the call. A call holds the shard's stop until `done`. */
#include "broker/request/forward.h"

#include "broker/request/forward_envelope.h"
#include "broker/request/forward_events.h"
#include "broker/request/forward_rights.h"
#include "broker/request/forward_serve.h"
#include "broker/request/state.h"
#include "broker/shard/read_index.h"
#include "platform/base/assert.h"

#define NS_OF_MS UINT64_C(1000000)

typedef struct cnk_forward_state {
    cnk_forward *call;
    cnk_shard *shard;
    cnk_list node;             /* in shard->request->forward.calls, until the call has ended */
    cnk_calls_call there;      /* the try, if another node leads */
    cnk_forward_service *here; /* the try, if this node leads */
    cnk_forward_pause pause;
    cnk_deadline deadline;
    chronik_post post;
    uint64_t failing_ns; /* when the first try failed */
    uint64_t missing;    /* for cnk_shard_metadata_current */
    uint64_t stream;     /* of the last try */
    bool ran;            /* a leader has started the operation, and has given a retriable answer */
    bool counted;        /* in forward_calls */
    void *memory;        /* of ret_payload */
} state;

/* ---- the end of a call ------------------------------------------------------------------------------------------ */

static void abandon(state *s) {
    cnk_forward_service *here = s->here;
    if (s->there.request) {
        cnk_calls_cancel(&s->there);
        s->call->uncertain |= s->there.sent;
    } else if (here) {
        s->here = NULL;
        s->call->uncertain = true;
        cnk_request_service_abandon(here);
    }
}

static void run_done(chronik_post *post) {
    const state *s = CNK_CONTAINER(post, state, post);
    cnk_shard *shard = s->shard;
    s->call->done(s->call);
    cnk_shard_release(shard);
}

static void finish(state *s, int error) {
    cnk_list_remove(&s->node);
    cnk_request_forward_pause_clear(&s->pause);
    cnk_shard_deadline_clear(s->shard, &s->deadline);
    abandon(s);
    s->call->error = error;
    s->post.run = run_done;
    s->shard->loop->ops->defer(s->shard->loop->self, &s->post);
}

static void give_up(state *s, int error) {
    cnk_counter_add(&s->shard->request->stats.forward_failures, 1);
    finish(s, error);
}

static void on_deadline(cnk_deadline *deadline) {
    state *s = CNK_CONTAINER(deadline, state, deadline);
    abandon(s);
    if (s->call->cause == CHRONIK_ESTORAGE)
        give_up(s, CHRONIK_ESTORAGE);
    else if (s->call->uncertain || s->ran)
        give_up(s, CHRONIK_ETIMEDOUT);
    else
        give_up(s, s->call->row->coordinator ? CHRONIK_ECOORDINATORUNAVAILABLE : CHRONIK_ELEADERUNAVAILABLE);
}

/* ---- the end of a try ------------------------------------------------------------------------------------------- */

static void drop_answer(state *s) {
    cnk_arena_reset(&s->call->arena);
    cnk_free(s->memory);
    s->memory = NULL;
    s->call->ret_payload = (struct iovec){NULL, 0};
    s->call->answered = false;
}

/* A call without a deadline may wait at its leader for ever, but it does not fail for ever. */
static void try_later(state *s) {
    const uint64_t now = cnk_shard_now_ns(s->shard);
    if (s->failing_ns == 0) s->failing_ns = now;
    if (s->deadline.slot == 0 && now - s->failing_ns >= CNK_FORWARD_TIMEOUT_MS * NS_OF_MS) {
        on_deadline(&s->deadline);
        return;
    }
    const int rc = cnk_request_forward_pause(s->shard, &s->pause, s->call->route);
    if (rc != 0) finish(s, rc);
}

/* A refused try has not run. After each change of the metadata, a healthy leader may refuse for a moment. */
static bool may_repeat(const state *s, int cause) {
    const uint64_t waited_ns = s->failing_ns ? cnk_shard_now_ns(s->shard) - s->failing_ns : 0;
    const bool is_refused = cause == CHRONIK_ENOTLEADER && !s->call->answered;
    return s->call->row->repeats || (is_refused && waited_ns < s->call->refusals_ms * NS_OF_MS);
}

static void failed(state *s, int cause) {
    cnk_forward *call = s->call;
    call->cause = cause;
    /* Only an operator ends a halt. A halted node may also refuse the call, since it has lost its newest epoch. */
    const int as_halt = cause == CHRONIK_ENOTLEADER ? CHRONIK_ESTORAGE : cause;
    if (!call->row->coordinator && cnk_shard_route_is_halted(s->shard, call->route, as_halt)) {
        give_up(s, as_halt);
        return;
    }
    cnk_counter_add(&s->shard->request->stats.forward_retries, 1);
    if (!may_repeat(s, cause)) {
        finish(s, CHRONIK_ELEADERUNAVAILABLE);
        return;
    }
    s->ran |= call->answered;
    drop_answer(s);
    try_later(s);
}

static void judge(state *s, int error) {
    if (cnk_request_forward_retriable(error))
        failed(s, error);
    else
        finish(s, error);
}

static void arrived(state *s, cnk_calls_message *answer) {
    cnk_forward *call = s->call;
    cnk_forward_outcome outcome;
    int rc = cnk_request_fields_read(&answer->head, cnk_request_outcome_fields, &call->arena, &outcome);
    if (rc == 0) rc = cnk_request_fields_read(&answer->head, call->row->answered, &call->arena, call->answer);
    if (rc != 0) {
        call->uncertain = true;
        give_up(s, rc);
        return;
    }
    if (answer->payload.iov_len > 0) {
        call->ret_payload = answer->payload;
        s->memory = answer->memory;
        answer->memory = NULL;
    }
    call->answered = true;
    judge(s, outcome.error);
}

/* ---- a try at another node -------------------------------------------------------------------------------------- */

static void on_answer_there(cnk_calls_call *there, int code, cnk_calls_message *answer) {
    state *s = CNK_CONTAINER(there, state, there);
    s->call->uncertain |= answer == NULL && there->sent;
    if (answer && code == 0)
        arrived(s, answer);
    else
        judge(s, code < 0 ? code : CHRONIK_EPROTO);
}

static int send_there(state *s, const cnk_writer *head) {
    const cnk_forward *call = s->call;
    s->there = (cnk_calls_call){.kind = (uint16_t)call->row->kind,
                                .coordinator = call->row->coordinator,
                                .payload = call->payload,
                                .payload_count = call->payload_count,
                                .stream = call->route->stream,
                                .tenant = call->context->tenant,
                                .done = on_answer_there};
    if (!s->counted) cnk_counter_add(&s->shard->request->stats.forward_calls, 1);
    s->counted = true;
    return cnk_calls_send(s->shard->nodes->cluster, call->route->leader.id, head, &s->there);
}

/* ---- a try at this node ----------------------------------------------------------------------------------------- */

/* The payload is copied, since either end may outlive the other. The caller frees the memory, also after an error. */
static int message_of(const cnk_writer *head, const struct iovec *slices, size_t count, cnk_calls_message *ret) {
    cnk_writer all;
    cnk_writer_growing(&all, 0);
    for (size_t i = 0; i < count; i++) cnk_write_bytes(&all, slices[i].iov_base, slices[i].iov_len);
    *ret = (cnk_calls_message){cnk_reader_of(head->data, head->len), {all.data, all.len}, all.data};
    return head->error != 0 ? head->error : all.error;
}

static bool on_answer_here(void *to, const cnk_writer *head, const struct iovec *slices, size_t slice_count) {
    state *s = to;
    cnk_calls_message answer;
    s->here = NULL;
    if (message_of(head, slices, slice_count, &answer) == 0) {
        arrived(s, &answer);
    } else { /* as if a link had lost it */
        s->call->uncertain = true;
        failed(s, CHRONIK_ECLOSED);
    }
    cnk_free(answer.memory);
    return false;
}

static int send_here(state *s, const cnk_writer *head) {
    cnk_calls_message question;
    int rc = message_of(head, s->call->payload, s->call->payload_count, &question);
    if (rc == 0) rc = cnk_request_service_new(s->shard, s->call->row, &question, &s->here);
    cnk_free(question.memory);
    if (rc == 0) cnk_request_service_start(s->here, on_answer_here, s);
    return rc;
}

/* ---- the start of a try ----------------------------------------------------------------------------------------- */

static uint32_t left_ms(const state *s) {
    if (s->deadline.slot == 0) return 0;
    const uint64_t now = cnk_shard_now_ns(s->shard);
    const uint64_t ms = s->deadline.at_ns > now ? (s->deadline.at_ns - now) / NS_OF_MS + 1 : 1;
    return ms < INT32_MAX ? (uint32_t)ms : INT32_MAX;
}

static void write_question(const state *s, const cnk_meta_topic *topic, cnk_writer *head) {
    const cnk_context *c = s->call->context;
    const cnk_route *route = s->call->route;
    const cnk_forward_envelope e = {.topic_id = topic->id,
                                    .partition = route->partition,
                                    .stream = route->stream,
                                    .leader_epoch = route->leader.epoch,
                                    .image_version = s->shard->image->version,
                                    .left_ms = left_ms(s),
                                    .asker = c->anywhere,
                                    .principal = c->principal,
                                    .host = c->asker ? c->asker->host : cnk_text_of(c->peer ? c->peer->host : ""),
                                    .client_id = c->client_id,
                                    .listener = c->listener};
    cnk_request_fields_write(head, cnk_request_envelope_fields, &e);
    cnk_request_fields_write(head, s->call->row->asked, s->call->question);
}

static void send_try(state *s, const cnk_meta_topic *topic) {
    const cnk_route *route = s->call->route;
    cnk_writer head;
    s->stream = route->stream;
    if (s->call->row->repeats) (void)cnk_request_forward_await_leader(s->shard, &s->pause, route);
    cnk_writer_growing(&head, 0);
    write_question(s, topic, &head);
    const int rc = route->leader.id == s->shard->broker->options.node_id ? send_here(s, &head) : send_there(s, &head);
    cnk_writer_free(&head);
    if (rc == CHRONIK_EAGAIN) /* E5 */
        give_up(s, rc);
    else if (rc != 0)
        judge(s, rc);
}

static void attempt(state *s) {
    cnk_forward *call = s->call;
    const cnk_meta_topic *topic = NULL;
    const int rc = cnk_request_forward_admit(s->shard, call->context, call->row, call->question, call->route, &topic);
    const bool unknown = rc == CHRONIK_EUNKNOWNTOPIC || rc == CHRONIK_EUNKNOWNTOPICID;
    if (unknown && !cnk_shard_metadata_current(s->shard, &s->missing))
        try_later(s);
    else if (rc != 0)
        finish(s, rc);
    else if ((call->uncertain || s->ran) && call->route->stream != s->stream)
        finish(s, CHRONIK_EUNKNOWNTOPIC); /* it must not run on a new topic of that name as well */
    else if (call->route->leader.id < 0)
        failed(s, CHRONIK_ELEADERUNAVAILABLE);
    else
        send_try(s, topic);
}

/* The pause has passed, or another leader is announced. */
static void on_pause_over(cnk_forward_pause *pause) {
    state *s = CNK_CONTAINER(pause, state, pause);
    if (s->there.request || s->here) cnk_counter_add(&s->shard->request->stats.forward_retries, 1);
    if (pause->due.at_ns > cnk_shard_now_ns(s->shard)) pause->last_ms = 0; /* a new coordinator loads only briefly */
    abandon(s);
    attempt(s);
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

int cnk_request_forward(cnk_shard *shard, cnk_forward *call) {
    CNK_ASSERT(cnk_request_forwards(shard, call->context));
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    uint64_t at_ns = call->deadline_ns != 0 ? call->deadline_ns : call->context->deadline_ns;
    if (at_ns == 0) at_ns = cnk_shard_now_ns(shard) + CNK_FORWARD_TIMEOUT_MS * NS_OF_MS;
    state *s = cnk_malloc(sizeof *s);
    if (s == NULL) return CHRONIK_ENOMEM;
    *s = (state){.call = call, .shard = shard, .pause.over = on_pause_over, .deadline.fire = on_deadline};
    if (at_ns != CNK_FORWARD_NEVER && cnk_shard_deadline_set(shard, &s->deadline, at_ns) != 0) {
        cnk_free(s);
        return CHRONIK_ENOMEM;
    }
    call->state = s;
    call->error = call->cause = 0;
    call->answered = call->uncertain = false;
    call->ret_payload = (struct iovec){NULL, 0};
    cnk_arena_init(&call->arena, CNK_FORWARD_ARENA_CHUNK, CNK_FORWARD_DECODED_MAX);
    cnk_list_push_back(&shard->request->forward.calls, &s->node);
    cnk_shard_hold(shard);
    attempt(s);
    return 0;
}

void cnk_request_forward_cancel(cnk_forward *call) {
    if (call->state && cnk_list_linked(&call->state->node)) finish(call->state, CHRONIK_ECANCELED);
}

cnk_arena cnk_request_forward_take_arena(cnk_forward *call) {
    const cnk_arena arena = call->arena;
    cnk_arena_init(&call->arena, arena.chunk_size, arena.limit);
    return arena;
}

void cnk_request_forward_end(cnk_forward *call) {
    cnk_arena_free(&call->arena);
    cnk_free(call->state->memory);
    cnk_free(call->state);
    call->state = NULL;
}

void cnk_request_forward_stop(cnk_shard *shard) {
    while (!cnk_list_empty(&shard->request->forward.calls))
        finish(CNK_CONTAINER(shard->request->forward.calls.next, state, node), CHRONIK_ESHUTDOWN);
    cnk_request_forward_wake(shard);
}
