/* Passes the calls of web/retry_lock.js to a group's coordinator. A row's variant is the call's kind.
 *
 * The page locks a retry as `chronik-ctl group retry` does: it joins the group GROUP.retry with a random protocol. The coordinator
 * then refuses every other member, and every commit from outside. The node keeps no state, so any node serves each call.
 *
 * Owner: shard 0's thread. */
#include "http/console/routes.h"

#include <stdio.h>

#include "broker/core/broker.h"
#include "platform/base/json_writer.h"

enum { SESSION_MS = 30000, VERSION = 2 /* a join of this version takes one round */ };

typedef struct lock_call {
    cnk_api_call call;
    cnk_group_call op;
    cnk_coord_member leaver;
    cnk_coord_protocol protocol;
    char protocol_name[CNK_UUID_TEXT_SIZE], host[72];
} lock_call;

static void prepare_join(lock_call *c) {
    static const char subscription[10] = {0}; /* a consumer's, without topics, so that tools can describe the group */
    const chronik_io *io = c->call.rt->io;
    cnk_uuid id;
    io->entropy(io->entropy_self, id.bytes, sizeof id.bytes);
    cnk_uuid_format(&id, c->protocol_name);
    c->protocol = (cnk_coord_protocol){cnk_text_of(c->protocol_name), {subscription, sizeof subscription}};
    snprintf(c->host, sizeof c->host, "/%s", c->call.caller.peer.host);

    const cnk_coord_settings *limits = &cnk_broker_settings(c->call.rt->broker)->groups;
    int32_t session_ms = SESSION_MS;
    if (session_ms < limits->session_min_ms) session_ms = limits->session_min_ms;
    if (session_ms > limits->session_max_ms) session_ms = limits->session_max_ms;

    cnk_group_request *q = &c->op.call;
    q->client_id = cnk_text_of("chronik-console");
    q->client_host = cnk_text_of(c->host);
    q->session_timeout_ms = q->rebalance_timeout_ms = session_ms;
    q->protocol_type = cnk_text_of("consumer");
    q->protocols = &c->protocol;
    q->protocol_count = 1;
}

static void respond(cnk_service_task *task) {
    lock_call *c = cnk_api_call_of(task);
    const cnk_group_request *q = &c->op.call;
    const int error = q->head.error ? q->head.error : c->leaver.error;

    if (error == CHRONIK_EGROUPPROTOCOL || error == CHRONIK_EGROUPFULL) {
        cnk_api_refuse(&c->call, 409, "another retry is running, as a member of the group %s", c->call.name);
    } else if (error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_EGENERATION) {
        cnk_api_refuse(&c->call, 409, "this retry has lost its lock");
    } else if (error || q->head.kind != CNK_GROUP_JOIN) {
        cnk_api_end(&c->call, error, c->op.node);
    } else {
        cnk_json_object(&c->call.body, NULL);
        cnk_json_text(&c->call.body, "member", q->ret_member_id);
        cnk_json_int(&c->call.body, "generation", q->ret_generation);
        cnk_json_finish(&c->call.body);
        cnk_api_answer(&c->call, 200);
    }
    cnk_broker_group_end(&c->op);
}

static int run(cnk_api_call *call, cnk_http_request *r) {
    lock_call *c = (lock_call *)call;
    c->op = (cnk_group_call){.context = cnk_api_context(call, CNK_API_CHANGE_MS), .partition = -1};
    c->op.call = (cnk_group_request){.head = {.kind = r->variant, .key = cnk_text_of(call->name)},
                                     .version = VERSION,
                                     .member_id = cnk_text_of(cnk_http_arg_string(r->arguments, "member")),
                                     .generation = (int32_t)cnk_http_arg_number(r->arguments, "generation", -1)};

    if (r->variant == CNK_GROUP_JOIN) prepare_join(c);
    if (r->variant == CNK_GROUP_LEAVE) {
        c->leaver.id = c->op.call.member_id;
        c->op.call.members = &c->leaver;
        c->op.call.member_count = 1;
    }

    cnk_service_group(&call->task, &c->op, respond);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_console_retry_lock = {.size = sizeof(lock_call), .run = run};
