/* Users over HTTP.
 *
 *     GET    /admin/users          {"users":["alice"]}: those in the metadata, also if an option hides their password
 *     POST   /admin/users          {"user":"alice","password":"…"}: makes one, or gives it another password
 *     DELETE /admin/users/{user}
 *
 * A user that sasl.users names on some node can be changed only there, so the answer is 409. DELETE still removes a stored password,
 * which would work again without that option. A new user gets 409 too while other machines need no login: open_port.h.
 *
 * A password becomes a credential for each mechanism, in a job, for that takes milliseconds; then it is wiped.
 *
 * Owner: shard 0's thread; the job has the credentials while it runs. */
#include "node/admin_routes/handlers.h"

#include <stdio.h>
#include <string.h>

#include "platform/auth/auth.h"
#include "node/dispatch/api.h"
#include "node/dispatch/host_request.h"
#include "node/admin_routes/open_port.h"
#include "node/runtime/guards.h"
#include "platform/base/crc32c.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"
#include "platform/http/text.h"

enum { ITERATIONS = 8192, SALT_BYTES = 24, WHY_BYTES = 160 };

typedef struct user_change {
    cnk_api_call call;
    char name[CNK_USER_BYTES_MAX + 1], password[CNK_MANAGE_PASSWORD_MAX + 1];
    size_t password_len;
    cnk_credential credentials[2];
    cnk_alter_user user;
    cnk_alter_users op;
    cnk_kafka_open_port open_port;
    int status;          /* of success */
    char why[WHY_BYTES]; /* not empty: the answer is this error, even after a success */
} user_change;

int cnk_manage_users_get(cnk_http_request *r) {
    const cnk_meta_users *users = cnk_shard_image(cnk_api_of(r)->rt->shards[0].broker)->users;
    const cnk_text only = cnk_http_arg_text(r->arguments, "user");
    cnk_text last = {NULL, 0};
    uint32_t digest = 0; /* of the salts, which SCRAM shows to every client */

    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "users");
    for (size_t i = 0; users && i < users->count; i++) {
        const cnk_text name = {users->at[i].name, users->at[i].name_len};
        if (only.p && !cnk_text_equal(only, name)) continue;

        digest = cnk_crc32c(digest, users->at[i].credential.salt, users->at[i].credential.salt_len);
        if (last.p && cnk_text_equal(last, name)) continue; /* another mechanism */
        cnk_json_text(r->body, NULL, name);
        last = name;
    }
    cnk_json_array_end(r->body);

    if (only.p) cnk_json_stringf(r->body, "digest", "%08x", (unsigned)digest);
    cnk_json_finish(r->body);
    return 200;
}

/* ---- changes ---------------------------------------------------------------------------------------------------------- */

/* Returns whether sasl.users names the user on some node, and the error for that. */
static bool is_configured(const cnk_api *rest, cnk_text name, bool deleted, char ret_why[WHY_BYTES]) {
    const int32_t node = cnk_users_find(rest->transport->users, name, CNK_PLAIN)
                             ? rest->rt->identity.node_id
                             : cnk_runtime_guards_naming_node(rest->rt->shards[0].broker, name);
    if (node < 0) return false;
    snprintf(ret_why, WHY_BYTES, "%sthe option sasl.users of node %d names this user: change it there",
             deleted ? "the stored password is deleted, but " : "", (int)node);
    return true;
}

static void finish(cnk_service_task *task) {
    user_change *c = cnk_api_call_of(task);
    const char *why = task->error ? chronik_strerror(task->error) : c->why;

    int status = task->error ? 503 : c->status;
    if (task->error == CHRONIK_ENOTFOUND) status = 404;
    if (task->error == CHRONIK_EINVAL || task->error == CHRONIK_EINVALIDREQUEST) status = 400;

    cnk_json_object(&c->call.body, NULL);
    if (why[0]) cnk_json_string(&c->call.body, "error", why);
    cnk_json_finish(&c->call.body);
    cnk_api_host_cause(c->call.waiter, task->error);
    cnk_api_answer(&c->call, status);
}

static void altered(cnk_alter_users *op) { cnk_service_task_end(op->arg, op->users->error, NULL); }

static void alter(cnk_service_task *task) {
    user_change *c = cnk_api_call_of(task);
    if (task->error) {
        finish(task);
        return;
    }

    c->user.credentials = c->credentials;
    c->op = (cnk_alter_users){.context = &c->call.caller.context,
                              .timeout_ms = CNK_API_CHANGE_MS,
                              .users = &c->user,
                              .user_count = 1,
                              .done = altered,
                              .arg = task};
    cnk_service_task_begin(task, NULL, finish);
    const int rc = cnk_broker_alter_users(task->shard, &c->op);
    if (rc != CNK_PENDING) cnk_service_task_end(task, rc < 0 ? rc : c->user.error, NULL);
}

static int hash(cnk_service_task *task) {
    user_change *c = cnk_api_call_of(task);
    int rc = 0;
    for (size_t i = 0; i < 2 && rc == 0; i++)
        rc = cnk_credential_hash(&c->credentials[i], (cnk_text){c->password, c->password_len});
    return rc;
}

static void wipe(cnk_api_call *call) {
    user_change *c = (user_change *)call;
    cnk_wipe(c->password, sizeof c->password);
    cnk_wipe(c->credentials, sizeof c->credentials);
}

/* A string without a NUL in it, that fits. */
static bool take(const cnk_json_value *body, const char *name, char *to, size_t size, size_t *ret_len) {
    const cnk_json_value *v = cnk_json_member(body, name);
    if (!v || v->type != CNK_JSON_STRING || v->text.len == 0 || v->text.len >= size || strlen(v->text.p) != v->text.len)
        return false;
    memcpy(to, v->text.p, v->text.len + 1);
    *ret_len = v->text.len;
    return true;
}

static void store(user_change *c) {
    const chronik_io *io = c->call.rt->io;

    c->status = 201;
    c->user.credential_count = 2;
    for (size_t i = 0; i < 2; i++) {
        cnk_credential *to = &c->credentials[i];
        to->mechanism = i ? CNK_SCRAM_SHA_512 : CNK_SCRAM_SHA_256;
        to->iterations = ITERATIONS;
        to->salt_len = SALT_BYTES;
        io->entropy(io->entropy_self, to->salt, SALT_BYTES);
    }
    cnk_service_compute(&c->call.task, io, hash, alter);
}

static void on_open_port(cnk_kafka_open_port *port) {
    user_change *c = CNK_CONTAINER(port, user_change, open_port);

    if (port->error)
        cnk_api_end(&c->call, port->error, -1);
    else if (port->bars_users)
        cnk_api_refuse(&c->call, 409, "%s", port->text);
    else
        store(c);
}

static int post_run(cnk_api_call *call, cnk_http_request *r) {
    user_change *c = (user_change *)call;
    const cnk_json_value *body = NULL;

    const int rc = cnk_json_tree(r->content.p, r->content.len, &call->arena, NULL, &body);
    const bool right = rc == 0 && body->count == 2 && take(body, "user", c->name, sizeof c->name, &c->user.name.len) &&
                       take(body, "password", c->password, sizeof c->password, &c->password_len);
    if (rc == CHRONIK_ENOMEM) return cnk_http_refuse(r, 503, "out of memory");
    if (!right)
        return cnk_http_refuse(r, 400, "send a JSON object with the strings user and password, and nothing else");

    c->user.name.p = c->name;
    if (is_configured(call->rest, c->user.name, false, c->why)) return cnk_http_refuse(r, 409, c->why);

    c->open_port.names_clients =
        cnk_runtime_caller_sees(&call->caller, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME));
    c->open_port.done = on_open_port;
    const bool is_new = !cnk_meta_user_find(cnk_shard_image(call->task.shard), c->user.name, CNK_PLAIN);
    const int found = is_new ? cnk_manage_find_open_port(call->rest, call->task.shard, &c->open_port) : CNK_DONE;
    if (found < 0) return cnk_http_refuse(r, 503, "out of memory");

    if (found == CNK_DONE) store(c);
    return CNK_HTTP_LATER;
}

static int delete_run(cnk_api_call *call, cnk_http_request *r) {
    user_change *c = (user_change *)call;
    c->user.name = cnk_text_of(r->name);
    for (cnk_mechanism m = CNK_SCRAM_SHA_256; m <= CNK_SCRAM_SHA_512; m++) {
        const cnk_credential *known = cnk_meta_user_find(cnk_shard_image(call->task.shard), c->user.name, m);
        if (known && known->mechanism == m) c->credentials[c->user.credential_count++].mechanism = m;
    }

    const bool is_stored = c->user.credential_count > 0;
    const bool stays = is_configured(call->rest, c->user.name, is_stored, c->why);
    if (!is_stored)
        return stays ? cnk_http_refuse(r, 409, c->why)
                     : cnk_http_refuse(r, 404, "there is no such user in the metadata");

    c->status = stays ? 409 : 200;
    alter(&call->task);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_manage_user_post = {.size = sizeof(user_change), .run = post_run, .free = wipe};
const cnk_api_handler cnk_manage_user_delete = {.size = sizeof(user_change), .run = delete_run};
