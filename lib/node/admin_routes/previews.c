/* Two routes that change nothing:
 *
 *     GET /admin/topics/{topic}/deletion                 the topic's size, and whether a deletion could be undone
 *     GET /admin/topics/{topic}/expiry?retention.ms=…    how much these options would delete now
 *
 * Owner: shard 0's thread. */
#include "node/admin_routes/handlers.h"

#include "broker/core/undo.h"
#include "node/admin_routes/tally.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

static const char *const limits[] = {"retention.ms", "retention.bytes", "cleanup.policy"};
enum { LIMITS = sizeof limits / sizeof *limits };

typedef struct preview {
    manage_tally_call counting;
    manage_tally tally;
    bool of_expiry;
    cnk_topic_setting settings[LIMITS];
    size_t setting_count;
} preview;

static void put_deletion(cnk_writer *w, const cnk_shard *shard, const manage_tally *tally) {
    cnk_final final = cnk_broker_deletion_final(tally->topic);
    if (final == CNK_FINAL_NO && tally->known &&
        cnk_broker_undo_may_lack_room(shard, tally->topic, (uint64_t)tally->bytes))
        final = CNK_FINAL_NO_ROOM;
    cnk_manage_put_id(w, "id", &tally->topic->id);
    cnk_json_int_or_null(w, "messages", tally->known, tally->messages);
    cnk_json_int_or_null(w, "bytes", tally->known, tally->bytes);
    cnk_json_int_or_null(w, "end_offset_sum", tally->known, tally->end_offset_sum);
    if (final == CNK_FINAL_NO)
        cnk_json_int(w, "restorable_for_ms", tally->topic->settings.undo_ms);
    else
        cnk_json_string(w, "final", cnk_meta_final_text(final));
}

static void put_expiry(cnk_writer *w, const manage_tally *tally) {
    cnk_json_int_or_null(w, "messages", tally->known, tally->expiring_messages);
    cnk_json_int_or_null(w, "bytes", tally->known, tally->expiring_bytes);
    cnk_json_int_or_null(w, "messages_total", tally->known, tally->messages);
    cnk_json_int_or_null(w, "bytes_total", tally->known, tally->bytes);
    cnk_json_int_or_null(w, "start_offset_sum", tally->known, tally->start_offset_sum);
}

static void counted(cnk_service_task *task) {
    preview *p = cnk_api_call_of(task);
    cnk_api_call *call = &p->counting.call;
    if (p->tally.gone) {
        cnk_api_end(call, CHRONIK_EUNKNOWNTOPIC, -1);
        return;
    }
    cnk_json_object(&call->body, NULL);
    if (p->of_expiry)
        put_expiry(&call->body, &p->tally);
    else
        put_deletion(&call->body, call->task.shard, &p->tally);
    cnk_api_answer(call, cnk_api_missing_close(&call->missing, "missing", 200, &call->body));
}

static void count(cnk_service_task *task) {
    preview *p = cnk_api_call_of(task);
    manage_tally_call *t = &p->counting;
    p->tally = cnk_manage_tally_of(cnk_meta_topic_by_name(t->image, t->call.name, strlen(t->call.name)));
    int rc = p->tally.topic ? 0 : CHRONIK_EUNKNOWNTOPIC;
    if (!rc && p->of_expiry) rc = cnk_manage_tally_limit(t, &p->tally, p->settings, p->setting_count);
    t->tallies = &p->tally;
    t->count = 1;
    if (rc)
        cnk_api_end(&t->call, rc, -1);
    else
        cnk_manage_tally(t, counted);
}

static int deletion_begin(cnk_api_call *call, cnk_http_request *r) {
    (void)r;
    return cnk_manage_tally_begin(call, count);
}

/* An empty value leaves the option as it is, and "default" takes it back. */
static int take_limit(preview *p, const cnk_http_request *r, const char *name, chronik_error *err) {
    const cnk_text value = cnk_http_arg_text(r->arguments, name);
    if (value.len == 0) return 0;

    cnk_topic_setting *s = &p->settings[p->setting_count++];
    s->name = cnk_text_of(name);
    if (cnk_text_is(value, "default")) return 0;

    s->value = value;
    return cnk_topic_option_check(cnk_topic_option_find(name, s->name.len), value.p, value.len, err);
}

static int expiry_begin(cnk_api_call *call, cnk_http_request *r) {
    preview *p = (preview *)call;
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = 0;
    p->of_expiry = true;
    for (size_t i = 0; i < LIMITS && !rc; i++) rc = take_limit(p, r, limits[i], &err);
    if (rc) return cnk_http_refuse(r, rc == CHRONIK_ENOMEM ? 503 : 400, err.code ? err.text : chronik_strerror(rc));
    return cnk_manage_tally_begin(call, count);
}

const cnk_api_handler cnk_manage_deletion_get = {
    .size = sizeof(preview), .run = deletion_begin, .free = cnk_manage_tally_free};
const cnk_api_handler cnk_manage_expiry_get = {
    .size = sizeof(preview), .run = expiry_begin, .free = cnk_manage_tally_free};
