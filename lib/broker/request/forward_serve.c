/* See forward_serve.h.
 *
 * A call starts at once, or is refused. It never waits for the lead or for metadata, so calls start in the order of
 * their arrival. An epoch has one leader, so a late try cannot pass a newer one that went to another node (E2).
 *
 * Owner: the shard's thread. A service holds the shard's stop. */
#include "broker/request/forward_serve.h"

#include "broker/request/forward_envelope.h"
#include "broker/request/forward_rights.h"
#include "broker/shard/read_index.h"
#include "broker/shard/standing.h"

struct cnk_forward_service {
    cnk_forwarded call;
    const cnk_forward_row *row;
    cnk_arena arena;          /* the question's texts and arrays, and the asker */
    void *memory;             /* of the payload */
    cnk_forward_reply *reply; /* NULL: abandoned */
    void *to;
    chronik_post post;
    max_align_t args[];
};

static void service_free(cnk_forward_service *s) {
    cnk_arena_free(&s->arena);
    cnk_free(s->memory);
    cnk_free(s);
}

static int read_question(cnk_forward_service *s, cnk_reader r, cnk_forward_envelope *e) {
    int rc = cnk_request_fields_read(&r, cnk_request_envelope_fields, &s->arena, e);
    if (rc == 0) rc = cnk_request_fields_read(&r, s->row->asked, &s->arena, s->args);
    if (rc != 0) return rc;
    const bool named = e->asker == CNK_ANYWHERE_USER ? e->principal.p && e->host.p : e->asker != CNK_ANYWHERE_NO;
    return named && cnk_reader_left(&r) == 0 ? 0 : CHRONIK_EPROTO;
}

/* This node's authorizer judges the principal, whatever the caller's node has allowed (E8). */
static int set_context(cnk_forward_service *s, const cnk_forward_envelope *e) {
    cnk_shard *shard = s->call.shard;
    const cnk_authorizer *authorizer = shard->broker->options.authorizer;
    cnk_context *c = &s->call.context;
    *c = (cnk_context){.principal = e->principal, .listener = e->listener, .client_id = e->client_id};
    c->machine = e->asker == CNK_ANYWHERE_MACHINE;
    if (e->left_ms != 0) c->deadline_ns = cnk_shard_now_ns(shard) + e->left_ms * UINT64_C(1000000);
    if (e->asker != CNK_ANYWHERE_USER) return 0;

    const bool has_closed = authorizer && cnk_shard_has_closed_topics(shard);
    if (has_closed || cnk_shard_checks_acls(shard) || cnk_shard_restricts(shard, e->principal)) {
        c->asker = cnk_arena_alloc(&s->arena, sizeof *c->asker);
        if (c->asker == NULL) return CHRONIK_ENOMEM;
        cnk_shard_asker_init(c->asker, authorizer, shard, e->principal, e->host);
    }
    c->tenant = cnk_tenant_of(e->principal, c->asker);
    return 0;
}

static int admit(cnk_forward_service *s, const cnk_forward_envelope *e) {
    cnk_forwarded *call = &s->call;
    const cnk_broker *broker = call->shard->broker;
    const cnk_meta_topic *topic;
    if (!cnk_shard_peers_confirmed(call->shard)) return CHRONIK_ENOTLEADER;
    if (!cnk_shard_metadata_has(call->shard, e->image_version)) return CHRONIK_ENOTLEADER;
    call->route = (cnk_route){.topic_id = e->topic_id, .partition = e->partition};
    const int rc = cnk_request_forward_admit(call->shard, &call->context, s->row, s->args, &call->route, &topic);
    if (rc != 0) return rc;
    call->leader_epoch = call->route.leader.epoch;
    if (call->route.stream != e->stream || call->route.leader.id != broker->options.node_id) return CHRONIK_ENOTLEADER;
    return call->leader_epoch == e->leader_epoch ? 0 : CHRONIK_ENOTLEADER;
}

int cnk_request_service_new(cnk_shard *shard, const cnk_forward_row *row, cnk_calls_message *question,
                            cnk_forward_service **ret_service) {
    cnk_forward_envelope e;
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    cnk_forward_service *s = cnk_calloc(1, sizeof *s + row->args_size);
    if (s == NULL) return CHRONIK_ENOMEM;
    s->call.shard = shard;
    s->call.args = s->args;
    s->row = row;
    cnk_arena_init(&s->arena, CNK_FORWARD_ARENA_CHUNK, CNK_FORWARD_DECODED_MAX);
    int rc = read_question(s, question->head, &e);
    if (rc == 0) rc = set_context(s, &e);
    if (rc == 0) rc = admit(s, &e);
    if (rc != 0) {
        service_free(s);
        return rc;
    }
    if (question->payload.iov_len > 0) {
        s->call.payload = question->payload;
        s->memory = question->memory;
        question->memory = NULL;
    }
    *ret_service = s;
    return 0;
}

void cnk_request_service_start(cnk_forward_service *s, cnk_forward_reply *reply, void *to) {
    s->reply = reply;
    s->to = to;
    cnk_shard_hold(s->call.shard);
    s->row->serve(&s->call);
}

void cnk_request_service_cancel(cnk_forward_service *s) {
    if (s->row->cancel) s->row->cancel(&s->call);
}

void cnk_request_service_abandon(cnk_forward_service *s) {
    s->reply = NULL;
    cnk_request_service_cancel(s);
}

void cnk_request_forward_answer(cnk_forwarded *call, int error, const struct iovec *slices, size_t slice_count) {
    cnk_forward_service *s = CNK_CONTAINER(call, cnk_forward_service, call);
    cnk_writer head;
    cnk_writer_growing(&head, 0);
    cnk_request_fields_write(&head, cnk_request_outcome_fields, &(cnk_forward_outcome){error});
    cnk_request_fields_write(&head, s->row->answered, s->args);
    if (s->reply == NULL || !s->reply(s->to, &head, slices, slice_count)) cnk_request_service_release(s);
    cnk_writer_free(&head);
}

static void run_end(chronik_post *post) {
    cnk_forward_service *s = CNK_CONTAINER(post, cnk_forward_service, post);
    cnk_shard *shard = s->call.shard;
    if (s->row->end) s->row->end(&s->call);
    service_free(s);
    cnk_shard_release(shard);
}

void cnk_request_service_release(cnk_forward_service *s) {
    const chronik_loop *loop = s->call.shard->loop;
    s->post.run = run_end;
    loop->ops->defer(loop->self, &s->post);
}
