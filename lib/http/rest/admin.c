/* Copies of the data directory and the broker's options, over HTTP. routes.c has the paths.
 *
 *     GET  /admin/backup       of which time there is a copy in the object store, and why the last try failed, if it did
 *     POST /admin/backup       makes one now: 202; what is stored by `since` is in the copy whose time is not before it
 *     GET  /admin/options      ?prefix=log.cleaner.: the broker's options, as they stand
 *     POST /admin/options      ?name=value&…: changes them while the broker runs, as kafka-configs.sh does; an empty value takes it back
 *
 * Owner: shard 0's thread. */
#include "http/rest/admin.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/api/api.h"
#include "node/api/missing.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "platform/io/system.h"
#include "storage/backup/read_only.h"

enum { CHANGES_MAX = 16, TEXT_BYTES = 2048 };

static int refuse(const cnk_http_request *r, int status, const char *why) {
    cnk_json_message(r->body, "error", why);
    return status;
}

/* ---- copies ------------------------------------------------------------------------------------------------------- */

int cnk_rest_backup_get(cnk_http_request *r) {
    const char *why = cnk_broker_copy_failure(cnk_api_of(r)->rt->broker);
    r->text = false;
    cnk_json_object(r->body, NULL);
    cnk_json_int(r->body, "made_ms", cnk_broker_copied_ms(cnk_api_of(r)->rt->broker));
    cnk_json_string(r->body, "failure", why);
    cnk_json_int(r->body, "node_id", cnk_api_of(r)->rt->identity.node_id);
    cnk_json_finish(r->body);
    return 200;
}

int cnk_rest_backup_post(cnk_http_request *r) {
    const int64_t now_ms = cnk_wall_ms();
    if (cnk_backup_is_read_only(cnk_api_of(r)->rt->store.ops)) return refuse(r, 409, CNK_READ_ONLY_REFUSAL);
    if (!cnk_broker_copy_now(cnk_api_of(r)->rt->broker))
        return refuse(r, 409, "backups are off: set object.store.url and object.store.backup.ms");
    cnk_json_object(r->body, NULL);
    cnk_json_int(r->body, "since", now_ms);
    cnk_json_finish(r->body);
    return 202;
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

typedef struct options_change {
    cnk_api *rest;
    cnk_http_conn *waiter; /* NULL: gone */
    cnk_context context;
    cnk_alter_configs op;
    cnk_alter_topic broker;
    cnk_topic_setting settings[CHANGES_MAX];
    uint8_t kinds[CHANGES_MAX];
    char id[16], text[TEXT_BYTES];
} options_change;

typedef struct rows_arg {
    const cnk_http_request *r;
    char prefix[64];
} rows_arg;

static void put_json_text(cnk_writer *w, const char *text) {
    cnk_put(w, "\"");
    for (const char *p = text; *p; p++)
        if (*p == '"' || *p == '\\' || (unsigned char)*p < 0x20)
            cnk_putf(w, "\\u%04x", (unsigned)*p);
        else
            cnk_write_u8(w, (uint8_t)*p);
    cnk_put(w, "\"");
}

static int put_option(void *arg, const cnk_config_row *row) {
    rows_arg *a = arg;
    if (strncmp(row->name, a->prefix, strlen(a->prefix)) != 0) return 0;
    const char *value = row->value ? row->value : "";
    if (a->r->text) {
        cnk_putf(a->r->body, "%-42s %s\n", row->name, value);
    } else {
        cnk_json_line(a->r->body);
        cnk_json_key_text(a->r->body, cnk_text_of(row->name));
        put_json_text(a->r->body, value);
    }
    return 0;
}

int cnk_rest_options_get(cnk_http_request *r) {
    rows_arg a = {.r = r};
    cnk_api_name_node(r);
    if (sscanf(r->query, "prefix=%63[a-z0-9.]", a.prefix) != 1) a.prefix[0] = '\0';
    if (!r->text) cnk_json_object(r->body, NULL);
    (void)cnk_broker_node_configs(cnk_broker_shard(cnk_api_of(r)->rt->broker, 0), put_option, &a);
    if (!r->text) cnk_json_finish(r->body);
    return 200;
}

static void change_free(options_change *c) {
    c->rest->admin_count--;
    cnk_free(c);
}

static void put_outcome(cnk_writer *w, const options_change *c, int error) {
    cnk_json_object(w, NULL);
    if (error) cnk_json_key(w, "error");
    if (error) put_json_text(w, c->broker.error_text[0] ? c->broker.error_text : chronik_strerror(error));
    cnk_json_finish(w);
}

static void change_done(cnk_alter_configs *op) {
    options_change *c = op->arg;
    if (c->waiter) {
        cnk_writer body;
        cnk_writer_growing(&body, 0);
        put_outcome(&body, c, c->broker.error);
        cnk_write_u8(&body, 0);
        cnk_http_answer(c->waiter, c->broker.error ? 400 : 200, body.error ? "{}" : (const char *)body.data);
        cnk_writer_free(&body);
    }
    change_free(c);
}

int cnk_rest_options_post(cnk_http_request *r) {
    if (strlen(r->query) >= TEXT_BYTES) return refuse(r, 414, "the URL is too long; change fewer options at once");
    options_change *c = cnk_calloc(1, sizeof *c);
    if (!c) return refuse(r, 503, "out of memory");
    snprintf(c->id, sizeof c->id, "%" PRId32, cnk_api_of(r)->rt->identity.node_id);
    snprintf(c->text, sizeof c->text, "%s", r->query);
    c->broker =
        (cnk_alter_topic){.broker = true, .name = {c->id, strlen(c->id)}, .settings = c->settings, .changes = c->kinds};
    for (char *save = NULL, *word = strtok_r(c->text, "&", &save); word; word = strtok_r(NULL, "&", &save)) {
        char *value = strchr(word, '=');
        const size_t n = c->broker.setting_count;
        if (!value || n == CHANGES_MAX) {
            cnk_free(c);
            return refuse(r, 400, "give up to 16 options, each as name=value");
        }
        *value++ = '\0';
        c->settings[n] = (cnk_topic_setting){{word, cnk_http_decode(word)}, {value, cnk_http_decode(value)}};
        c->kinds[n] = value[0] ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
        c->broker.setting_count++;
    }
    c->rest = cnk_api_of(r);
    cnk_http_keep(r->waiter, &c->waiter);
    c->rest->admin_count++;
    c->op = (cnk_alter_configs){.context = &c->context,
                                .timeout_ms = 9000,
                                .topics = &c->broker,
                                .topic_count = 1,
                                .done = change_done,
                                .arg = c};
    const int rc = cnk_broker_alter_configs(cnk_broker_shard(cnk_api_of(r)->rt->broker, 0), &c->op);
    if (rc == CNK_PENDING) return CNK_HTTP_LATER;
    const int error = rc < 0 ? rc : c->broker.error;
    put_outcome(r->body, c, error);
    change_free(c);
    return error ? 400 : 200;
}
