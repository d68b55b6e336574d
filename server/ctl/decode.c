/* See decode.h. A search for a window of offsets brings the records decoded. So the node's schemas and the topic's
 * value.schema apply, and the user needs no right but READ. */
#include "decode.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/http_client.h"
#include "common/search.h"
#include "common/text.h"
#include "daemon.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "print.h"

enum { WINDOW_FIRST = 64, WINDOW_MAX = 4096 };

static struct {
    chronik_config *config;
    char topic[256];
    int32_t partition;
    int64_t offset, size; /* of the last record; of the window */
    http_response answer;
    const char *hits, *hit; /* the first that has not been passed */
    char *key, *value, *key_message, *value_message;
} window;

static const char *member_of(const char *object, const char *outer, const char *name) {
    return cnk_json_view_member(cnk_json_view_member(object, outer), name);
}

static void check_answer(const char *body) {
    size_t len;
    const char *failure = cnk_json_view_next(member_of(body, "_shards", "failures"), NULL);
    const char *late = cnk_json_view_member(body, "timed_out");
    search_tell_notes(body);
    if (window.answer.status == 200 && !failure && late && *late == 'f') return;
    const char *why =
        text_from_json(failure ? member_of(failure, "reason", "reason") : member_of(body, "error", "reason"), &len);
    ctl_die(CTL_FAILED, "cannot decode %s/%" PRId32 ": %s", window.topic, window.partition,
            why ? why : "the node refused the search, or did not end it in time");
}

static void ask_from(int64_t offset) {
    cnk_writer w = ctl_object();
    cnk_json_int(&w, "size", window.size);
    cnk_json_raw(&w, "sort", "[{\"offset\":\"asc\"}]");
    cnk_json_raw(&w, "_source", "[\"offset\",\"key\",\"value\"]");
    cnk_json_object(&w, "_chronik");
    cnk_json_array(&w, "only");
    cnk_json_object(&w, NULL);
    cnk_json_string(&w, "topic", window.topic);
    cnk_json_int(&w, "partition", window.partition);
    cnk_json_int(&w, "from", offset);
    cnk_json_int(&w, "to", offset + window.size);
    cnk_json_object_end(&w);
    cnk_json_array_end(&w);
    cnk_json_object_end(&w);
    char *request = ctl_object_text(&w);
    free(window.answer.all);
    if (http_post_json(window.config, "/_search", request, &window.answer))
        ctl_die(CTL_FAILED, "--decode needs the node's HTTP port");
    free(request);
    check_answer(window.answer.body);
    window.hits = member_of(window.answer.body, "hits", "hits");
    window.hit = cnk_json_view_next(window.hits, NULL);
}

/* Returns whether the window has the offset. */
static bool seek(int64_t offset) {
    for (; window.hit; window.hit = cnk_json_view_next(window.hits, window.hit)) {
        const char *number = member_of(window.hit, "_source", "offset");
        const int64_t found = number ? strtoll(number, NULL, 10) : -1;
        if (found >= offset) return found == offset;
    }
    return false;
}

static cnk_text text_of(const char *part, char **room) {
    const char *decoded = member_of(window.hit, "_decoded", part);
    size_t len = 0;
    free(*room);
    *room = text_from_json(cnk_json_view_member(decoded, "text"), &len);
    if (!*room && cnk_json_view_member(decoded, "format"))
        ctl_note("%s/%" PRId32 "/%" PRId64 " is too large to decode", window.topic, window.partition, window.offset);
    return (cnk_text){*room, len};
}

static const char *message_of(const char *part, char **room) {
    size_t len;
    free(*room);
    return *room = text_from_json(cnk_json_view_member(member_of(window.hit, "_decoded", part), "message"), &len);
}

ctl_decoded ctl_decode(const ctl *c, const rd_kafka_message_t *m) {
    const char *topic = rd_kafka_topic_name(m->rkt);
    const bool follows =
        m->partition == window.partition && m->offset > window.offset && strcmp(topic, window.topic) == 0;
    if (!window.config) window.config = ctl_node_config(c);
    snprintf(window.topic, sizeof window.topic, "%s", topic);
    window.partition = m->partition;
    window.offset = m->offset;
    if (!follows || !seek(m->offset)) {
        window.size = !follows ? WINDOW_FIRST : window.size < WINDOW_MAX ? window.size * 4 : WINDOW_MAX;
        ask_from(m->offset);
    }
    if (seek(m->offset))
        return (ctl_decoded){text_of("key", &window.key), text_of("value", &window.value),
                             message_of("key", &window.key_message), message_of("value", &window.value_message)};
    ctl_note("%s/%" PRId32 "/%" PRId64 " is not decoded: it was deleted meanwhile, or is not committed", topic,
             m->partition, m->offset);
    return (ctl_decoded){0};
}
