/* Copies of the data directory and the broker's options, over HTTP. routes.c has the paths.
 *
 *     GET  /admin/backup       of which time there is a copy in the object store, and why the last try failed, if it did
 *     POST /admin/backup       makes one now: 202; what is stored by `since` is in the copy whose time is not before it
 *     GET  /admin/options      ?prefix=log.cleaner.: the broker's options, as they stand
 *     POST /admin/options      ?name=value&…: changes them while the broker runs, as kafka-configs.sh does; an empty value takes it back
 *
 * Owner: shard 0's thread. */
#include "http/rest/handlers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/dispatch/api.h"
#include "node/dispatch/missing.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/http/server.h"
#include "platform/http/text.h"
#include "platform/io/system.h"
#include "storage/backup/read_only.h"

enum { CHANGES_MAX = 16 };

/* ---- copies ------------------------------------------------------------------------------------------------------- */

int cnk_rest_backup_get(cnk_http_request *r) {
    const char *why = cnk_broker_copy_failure(cnk_api_of(r)->rt->broker);
    cnk_json_object(r->body, NULL);
    cnk_json_int(r->body, "made_ms", cnk_broker_copied_ms(cnk_api_of(r)->rt->broker));
    cnk_json_string(r->body, "failure", why);
    cnk_json_int(r->body, "node_id", cnk_api_of(r)->rt->identity.node_id);
    cnk_json_finish(r->body);
    return 200;
}

int cnk_rest_backup_post(cnk_http_request *r) {
    const int64_t now_ms = cnk_wall_ms();
    if (cnk_backup_is_read_only(cnk_api_of(r)->rt->store.ops)) return cnk_http_refuse(r, 409, CNK_READ_ONLY_REFUSAL);
    cnk_store_forget_refusal(&cnk_api_of(r)->rt->store);
    if (!cnk_broker_copy_now(cnk_api_of(r)->rt->broker))
        return cnk_http_refuse(r, 409, "backups are off: set object.store.url and object.store.backup.ms");
    cnk_json_object(r->body, NULL);
    cnk_json_int(r->body, "since", now_ms);
    cnk_json_finish(r->body);
    return 202;
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

typedef struct options_change {
    cnk_api_call call;
    cnk_alter_configs op;
    cnk_alter_topic broker;
    cnk_topic_setting settings[CHANGES_MAX];
    uint8_t kinds[CHANGES_MAX];
    char id[16];
} options_change;

typedef struct rows_arg {
    const cnk_http_request *r;
    const char *prefix;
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
    rows_arg a = {r, cnk_http_arg_string(r->arguments, "prefix")};
    cnk_api_name_node(r);
    if (!r->text) cnk_json_object(r->body, NULL);
    (void)cnk_broker_node_configs(cnk_broker_shard(cnk_api_of(r)->rt->broker, 0), put_option, &a);
    if (!r->text) cnk_json_finish(r->body);
    return 200;
}

static void changed(cnk_service_task *task) {
    cnk_api_call *call = cnk_api_call_of(task);
    if (task->error)
        cnk_api_refuse(call, 400, "%s", task->text && task->text[0] ? task->text : chronik_strerror(task->error));
    else
        cnk_api_end(call, 0, -1);
}

static int change_run(cnk_api_call *call, cnk_http_request *r) {
    options_change *c = (options_change *)call;
    for (size_t i = 0; i < r->arguments->count; i++) {
        const cnk_http_argument *a = &r->arguments->at[i];
        if (!a->has_value || i == CHANGES_MAX)
            return cnk_http_refuse(r, 400, "give up to 16 options, each as name=value");

        c->settings[i] = (cnk_topic_setting){cnk_text_of(a->name), a->text};
        c->kinds[i] = a->text.len > 0 ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    }

    snprintf(c->id, sizeof c->id, "%" PRId32, call->rt->identity.node_id);
    c->broker = (cnk_alter_topic){.broker = true,
                                  .name = cnk_text_of(c->id),
                                  .settings = c->settings,
                                  .changes = c->kinds,
                                  .setting_count = r->arguments->count};
    c->op = (cnk_alter_configs){
        .context = &call->caller.context, .timeout_ms = CNK_API_CHANGE_MS, .topics = &c->broker, .topic_count = 1};
    cnk_service_alter_configs(&call->task, &c->op, changed);
    return CNK_HTTP_LATER;
}

const cnk_api_handler cnk_rest_options_post = {.size = sizeof(options_change), .run = change_run};
