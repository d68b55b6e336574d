/* Two routes that change nothing:
 *
 *     GET /admin/topics/{topic}/deletion                 the topic's size, and whether a deletion could be undone
 *     GET /admin/topics/{topic}/expiry?retention.ms=…    how much these options would delete now
 *
 * Owner: shard 0's thread. */
#include "node/manage/previews.h"

#include "broker/core/undo.h"
#include "node/manage/tally.h"
#include "platform/base/json_writer.h"
#include "platform/http/text.h"

static const char *const limits[] = {"retention.ms", "retention.bytes", "cleanup.policy"};
enum { LIMITS = sizeof limits / sizeof *limits };

typedef struct preview {
    manage_tally_task counting;
    manage_tally tally;
    bool of_expiry;
    cnk_topic_setting settings[LIMITS];
    size_t setting_count;
} preview;

static void put_deletion(cnk_writer *w, const cnk_shard *shard, const manage_tally *tally) {
    cnk_final final = cnk_broker_deletion_final(shard, tally->topic);
    if (final == CNK_FINAL_NO && tally->known &&
        cnk_broker_undo_may_lack_room(shard, tally->topic, (uint64_t)tally->bytes))
        final = CNK_FINAL_NO_ROOM;
    cnk_manage_put_id(w, "id", &tally->topic->id);
    cnk_json_int_or_null(w, "messages", tally->known, tally->messages);
    cnk_json_int_or_null(w, "bytes", tally->known, tally->bytes);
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
}

static void counted(cnk_service_task *core) {
    preview *p = cnk_rest_task_of(core);
    rest_task *task = &p->counting.task;
    if (p->tally.gone) {
        cnk_rest_task_end(task, CHRONIK_EUNKNOWNTOPIC, -1);
        return;
    }
    cnk_json_object(&task->body, NULL);
    if (p->of_expiry)
        put_expiry(&task->body, &p->tally);
    else
        put_deletion(&task->body, task->shard, &p->tally);
    cnk_rest_task_answer(task, cnk_api_missing_close(&task->missing, "missing", 200, &task->body));
}

static void count(cnk_service_task *core) {
    preview *p = cnk_rest_task_of(core);
    manage_tally_task *t = &p->counting;
    p->tally = cnk_manage_tally_of(cnk_meta_topic_by_name(t->image, t->task.name, strlen(t->task.name)));
    int rc = p->tally.topic ? 0 : CHRONIK_EUNKNOWNTOPIC;
    if (!rc && p->of_expiry) rc = cnk_manage_tally_limit(t, &p->tally, p->settings, p->setting_count);
    t->tallies = &p->tally;
    t->count = 1;
    if (rc)
        cnk_rest_task_end(&t->task, rc, -1);
    else
        cnk_manage_tally(t, counted);
}

static int deletion_begin(rest_task *task, cnk_http_request *r) {
    (void)r;
    return cnk_manage_tally_begin(task, count);
}

/* An empty value leaves the option as it is, and "default" takes it back. */
static int take_limit(preview *p, const cnk_http_request *r, const char *name, chronik_error *err) {
    char value[CNK_HTTP_TARGET_MAX];
    if (!cnk_http_parameter(r->query, name, value)) return 0;
    cnk_topic_setting *s = &p->settings[p->setting_count++];
    const size_t len = strlen(value);
    s->name = cnk_text_of(name);
    if (strcmp(value, "default") == 0) return 0;
    char *copy = cnk_rest_task_array(&p->counting.task, len + 1, 1);
    if (!copy) return CHRONIK_ENOMEM;
    s->value = (cnk_text){memcpy(copy, value, len), len};
    return cnk_topic_option_check(cnk_topic_option_find(name, s->name.len), copy, len, err);
}

/* A misspelt option would be answered with "nothing goes". */
static bool has_other_parameter(const char *query) {
    for (const char *at = query; *at; at += strcspn(at, "&"), at += *at == '&') {
        const cnk_text name = {at, strcspn(at, "=&")};
        bool known = name.len == 0 || cnk_text_is(name, "partial");
        for (size_t i = 0; i < LIMITS; i++) known |= cnk_text_is(name, limits[i]);
        if (!known) return true;
    }
    return false;
}

static int expiry_begin(rest_task *task, cnk_http_request *r) {
    preview *p = (preview *)task;
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = 0;
    if (has_other_parameter(r->query))
        return cnk_http_refuse(r, 400, "the preview takes retention.ms, retention.bytes and cleanup.policy");
    p->of_expiry = true;
    for (size_t i = 0; i < LIMITS && !rc; i++) rc = take_limit(p, r, limits[i], &err);
    if (rc) return cnk_http_refuse(r, rc == CHRONIK_ENOMEM ? 503 : 400, err.code ? err.text : chronik_strerror(rc));
    return cnk_manage_tally_begin(task, count);
}

int cnk_rest_deletion_get(cnk_http_request *r) { return cnk_rest_task_run(r, sizeof(preview), NULL, deletion_begin); }
int cnk_rest_expiry_get(cnk_http_request *r) { return cnk_rest_task_run(r, sizeof(preview), NULL, expiry_begin); }
