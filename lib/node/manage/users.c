/* Users over HTTP.
 *
 *     GET    /admin/users          {"users":["alice"]}: those in the metadata, also if an option hides their password
 *     POST   /admin/users          {"user":"alice","password":"…"}: makes one, or gives it another password
 *     DELETE /admin/users/{user}
 *
 * A user that sasl.users names on some node can be changed only there, so the answer is 409. DELETE still removes a stored password,
 * which would work again once the option no longer hides it.
 *
 * A password becomes a credential for each mechanism, in a job, for that takes milliseconds; then it is wiped.
 *
 * Owner: shard 0's thread; the job has the credentials while it runs. */
#include "node/manage/users.h"

#include <stdio.h>
#include <string.h>

#include "broker/auth/auth.h"
#include "node/api/api.h"
#include "node/api/host_request.h"
#include "node/runtime/guards.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/http/server.h"

enum { ITERATIONS = 8192, SALT_BYTES = 24, WHY_BYTES = 160 };

typedef struct user_change {
    cnk_api *rest;
    cnk_http_conn *waiter; /* NULL: gone */
    chronik_job job;
    char name[CNK_USER_BYTES_MAX + 1], password[CNK_REST_PASSWORD_MAX + 1];
    size_t password_len;
    cnk_credential credentials[2];
    cnk_alter_user user;
    cnk_alter_users op;
    int code, status;    /* status: of success */
    char why[WHY_BYTES]; /* not empty: the answer is this error, even after a success */
} user_change;

static int refuse(const cnk_http_request *r, int status, const char *why) {
    cnk_json_message(r->body, "error", why);
    return status;
}

int cnk_rest_users_get(cnk_http_request *r) {
    const cnk_meta_users *users = cnk_shard_image(cnk_api_of(r)->rt->shards[0].broker)->users;
    cnk_text last = {NULL, 0};
    cnk_json_object(r->body, NULL);
    cnk_json_array(r->body, "users");
    for (size_t i = 0; users && i < users->count; i++) {
        const cnk_text name = {users->at[i].name, users->at[i].name_len};
        if (last.p && cnk_text_equal(last, name)) continue; /* another mechanism */
        cnk_json_text(r->body, NULL, name);
        last = name;
    }
    cnk_json_array_end(r->body);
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

static void finish(user_change *c, int code) {
    cnk_api *rest = c->rest;
    cnk_writer body;
    const bool missing = code == CHRONIK_ENOTFOUND, wrong = code == CHRONIK_EINVAL || code == CHRONIK_EINVALIDREQUEST;
    cnk_writer_growing(&body, 0);
    const char *why = code ? chronik_strerror(code) : c->why;
    cnk_json_object(&body, NULL);
    if (why[0]) cnk_json_string(&body, "error", why);
    cnk_json_finish(&body);
    cnk_api_host_cause(c->waiter, code);
    if (c->waiter)
        cnk_http_answer_with(c->waiter,
                             code == 0 ? c->status
                             : missing ? 404
                             : wrong   ? 400
                                       : 503,
                             "application/json", &body);
    cnk_writer_free(&body);
    rest->admin_count--;
    cnk_wipe(c, sizeof *c);
    cnk_free(c);
    atomic_fetch_sub(&rest->rt->calls_open, 1); /* a stop has waited for it */
}

static void altered(cnk_alter_users *op) { finish(op->arg, op->users->error); }

static void alter(user_change *c) {
    c->user.name = (cnk_text){c->name, strlen(c->name)};
    c->user.credentials = c->credentials;
    c->op = (cnk_alter_users){.timeout_ms = 9000, .users = &c->user, .user_count = 1, .done = altered, .arg = c};
    const int rc = cnk_broker_alter_users(c->rest->rt->shards[0].broker, &c->op);
    if (rc != CNK_PENDING) finish(c, rc < 0 ? rc : c->user.error);
}

static int64_t hash(chronik_job *job) {
    user_change *c = CNK_CONTAINER(job, user_change, job);
    for (size_t i = 0; i < 2 && c->code == 0; i++)
        c->code = cnk_credential_hash(&c->credentials[i], (cnk_text){c->password, c->password_len});
    cnk_wipe(c->password, sizeof c->password);
    return CHRONIK_JOB_DONE;
}

static void hashed(chronik_job *job) {
    user_change *c = CNK_CONTAINER(job, user_change, job);
    if (c->code)
        finish(c, c->code);
    else
        alter(c);
}

static user_change *change_new(const cnk_http_request *r, int status) {
    user_change *c = cnk_calloc(1, sizeof *c);
    if (!c) return NULL;
    c->rest = cnk_api_of(r);
    cnk_http_keep(r->waiter, &c->waiter);
    c->status = status;
    c->rest->admin_count++;
    atomic_fetch_add(&cnk_api_of(r)->rt->calls_open, 1);
    cnk_http_wait(r->waiter, 0);
    return c;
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

int cnk_rest_user_post(cnk_http_request *r) {
    char name[CNK_USER_BYTES_MAX + 1], password[CNK_REST_PASSWORD_MAX + 1], why[WHY_BYTES];
    const cnk_json_value *body = NULL;
    const chronik_io *io = cnk_api_of(r)->rt->io;
    size_t name_len, password_len;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    const int rc = cnk_json_tree(r->content.p, r->content.len, &arena, NULL, &body);
    const bool right = rc == 0 && body->count == 2 && take(body, "user", name, sizeof name, &name_len) &&
                       take(body, "password", password, sizeof password, &password_len);
    cnk_arena_free(&arena);
    if (rc == CHRONIK_ENOMEM) return refuse(r, 503, "out of memory");
    if (!right) return refuse(r, 400, "send a JSON object with the strings user and password, and nothing else");
    if (is_configured(cnk_api_of(r), (cnk_text){name, name_len}, false, why)) {
        cnk_wipe(password, sizeof password);
        return refuse(r, 409, why);
    }
    user_change *c = change_new(r, 201);
    if (!c) return refuse(r, 503, "out of memory");
    memcpy(c->name, name, name_len + 1);
    memcpy(c->password, password, password_len + 1);
    cnk_wipe(password, sizeof password);
    c->password_len = password_len;
    c->user.credential_count = 2;
    for (size_t i = 0; i < 2; i++) {
        cnk_credential *to = &c->credentials[i];
        to->mechanism = i ? CNK_SCRAM_SHA_512 : CNK_SCRAM_SHA_256;
        to->iterations = ITERATIONS;
        to->salt_len = SALT_BYTES;
        io->entropy(io->entropy_self, to->salt, SALT_BYTES);
    }
    c->job = (chronik_job){.loop = cnk_api_of(r)->rt->shards[0].loop, .step = hash, .done = hashed};
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_COMPUTE, &c->job);
    return CNK_HTTP_LATER;
}

int cnk_rest_user_delete(cnk_http_request *r) {
    const cnk_meta_image *image = cnk_shard_image(cnk_api_of(r)->rt->shards[0].broker);
    const cnk_text name = {r->name, strlen(r->name)};
    cnk_credential gone[2];
    size_t count = 0;
    for (cnk_mechanism m = CNK_SCRAM_SHA_256; m <= CNK_SCRAM_SHA_512; m++) {
        const cnk_credential *known = cnk_meta_user_find(image, name, m);
        if (known && known->mechanism == m) gone[count++] = (cnk_credential){.mechanism = m};
    }
    char why[WHY_BYTES] = "";
    const bool stays = is_configured(cnk_api_of(r), name, count > 0, why);
    if (count == 0) return stays ? refuse(r, 409, why) : refuse(r, 404, "there is no such user in the metadata");
    user_change *c = change_new(r, stays ? 409 : 200);
    if (!c) return refuse(r, 503, "out of memory");
    memcpy(c->why, why, sizeof why);
    memcpy(c->name, r->name, strlen(r->name) + 1);
    memcpy(c->credentials, gone, sizeof gone);
    c->user.credential_count = count;
    alter(c);
    return CNK_HTTP_LATER;
}
