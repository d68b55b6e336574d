/* See preview.h. */
#include "preview.h"

#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "common/http_client.h"
#include "options.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "print.h"

enum { METADATA_WITH_IDS = 10 };

typedef struct watch {
    const char *subject, *shown;
    ctl_look *look;
    const void *arg;
    struct watch *next;
} watch;

static watch *watches, **watches_end = &watches;

bool ctl_preview_is_asked(const ctl *c) { return !ctl_value(c, CTL_YES) && ctl_can_ask(); }

static void add_watch(const char *subject, ctl_look *look, const void *arg, const char *shown) {
    watch *w = ctl_alloc(1, sizeof *w);
    *w = (watch){.subject = subject, .shown = shown, .look = look, .arg = arg};
    *watches_end = w;
    watches_end = &w->next;
}

void ctl_preview_watch(const ctl *c, const char *subject, ctl_look *look, const void *arg) {
    if (ctl_preview_is_asked(c)) add_watch(subject, look, arg, look(arg));
}

void ctl_preview_check(void) {
    for (const watch *w = watches; w; w = w->next)
        if (strcmp(w->look(w->arg), w->shown) != 0)
            ctl_die(CTL_FAILED, "%s has changed since the preview, so this was not done. Run the command again",
                    w->subject);

    watches = NULL;
    watches_end = &watches;
}

/* ---- topics ------------------------------------------------------------------------------------------------------- */

/* The controller is the first to know of a new topic. Brokers before Kafka 2.8 have no ids. */
static cnk_uuid id_of(const char *name) {
    const int32_t controller = ctl_topics_of((char *[]){NULL}, 0).controller;
    const int32_t node = controller >= 0 && ctl_reaches(controller) ? controller : CTL_ANY_NODE;
    cnk_kafka_message with_ids = cnk_metadata_request_message;
    with_ids.version_min = METADATA_WITH_IDS;
    if (ctl_versions(node, with_ids.api_key, &(int){0}) < METADATA_WITH_IDS) return (cnk_uuid){{0}};

    cnk_metadata_request q = {.allow_auto_topic_creation = false};
    CTL_PUSH(q.topics, .name = ctl_string(name));
    const cnk_metadata_response *a = ctl_ask(node, &with_ids, &cnk_metadata_response_message, &q);
    const cnk_uuid id = a->topics.count == 1 ? a->topics.items->topic_id : (cnk_uuid){{0}};
    ctl_response_free(a);
    return id;
}

static const char *id_text(cnk_uuid id) {
    char text[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&id, text);
    return ctl_text("%s", text);
}

static const char *look_at_id(const void *name) { return id_text(id_of(name)); }

static cnk_uuid watch_topic(const char *name) {
    const cnk_uuid id = id_of(name);
    add_watch(ctl_text("topic %s", name), look_at_id, ctl_text("%s", name), id_text(id));
    return id;
}

const cnk_uuid *ctl_preview_watch_topics(const ctl *c, const ctl_topics *topics) {
    if (!ctl_preview_is_asked(c)) return NULL;

    cnk_uuid *ids = ctl_alloc((size_t)topics->count, sizeof *ids);
    for (int i = 0; i < topics->count; i++) ids[i] = watch_topic(topics->topics[i].name);
    return ids;
}

void ctl_preview_watch_spots(const ctl *c, const ctl_spots *spots) {
    for (int i = 0; i < spots->count && ctl_preview_is_asked(c); i++)
        if (i == 0 || strcmp(spots->spots[i].topic, spots->spots[i - 1].topic) != 0)
            (void)watch_topic(spots->spots[i].topic);
}

/* ---- HTTP --------------------------------------------------------------------------------------------------------- */

void ctl_preview_require(const ctl *c, const char *path, int status, cnk_writer *same) {
    char *facts = ctl_object_text(same);
    cnk_writer w = ctl_object();
    cnk_json_string(&w, "path", path);
    cnk_json_int(&w, "status", status);
    cnk_json_raw(&w, "same", facts);

    char *preview = ctl_object_text(&w);
    if (ctl_preview_is_asked(c)) http_previews = ctl_text("[%s]", preview);
    free(preview);
    free(facts);
}

/* JSON has line breaks only between its tokens. */
void ctl_preview_copy(cnk_writer *same, const char *object, const char *name) {
    const char *value = cnk_json_view_member(object, name);
    if (!value) {
        cnk_json_null(same, name);
        return;
    }

    char *text = ctl_text("%.*s", (int)(cnk_json_view_end(value) - value), value);
    for (char *p = text; (p = strpbrk(p, "\r\n")) != NULL;) *p = ' ';
    cnk_json_raw(same, name, text);
}
