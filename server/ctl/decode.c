/* See decode.h. A search for a window of offsets brings the records decoded. So the node's schemas and the topic's
 * value.schema apply, and the user needs no right but READ. The route for records has other rules: it keeps a string's quotes, and decodes
 * fewer values of 8 bytes. Each response is parsed once. */
#include "decode.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/http_client.h"
#include "common/search.h"
#include "common/text.h"
#include "daemon.h"
#include "platform/base/json.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "print.h"

enum { WINDOW_FIRST = 64, WINDOW_MAX = 4096 };
enum { KEY, VALUE, PARTS };
enum { DEPTH_RESPONSE = 1, DEPTH_HITS, DEPTH_LIST, DEPTH_HIT, DEPTH_MEMBER, DEPTH_PART };

typedef struct hit {
    int64_t offset;
    struct hit_part {
        bool has_format;
        cnk_text text, message; /* in the response, with escapes */
    } parts[PARTS];
} hit;

static struct {
    chronik_config *config;
    char topic[256];
    int32_t partition;
    int64_t offset, size; /* of the last record; of the window */
    http_response answer;
    hit hits[WINDOW_MAX];
    size_t count, next; /* next: the first hit that has not been passed */
    char *texts[PARTS], *messages[PARTS];
} window;

static const char *member_of(const char *object, const char *outer, const char *name) {
    return cnk_json_view_member(cnk_json_view_member(object, outer), name);
}

static void check_answer(const char *body) {
    size_t len;
    const char *failure = cnk_json_view_next(member_of(body, "_shards", "failures"), NULL);
    const char *late = cnk_json_view_member(body, "timed_out");
    if (window.answer.status == 200 && !failure && late && *late == 'f') return;
    const char *why =
        text_from_json(failure ? member_of(failure, "reason", "reason") : member_of(body, "error", "reason"), &len);
    ctl_die(CTL_FAILED, "cannot decode %s/%" PRId32 ": %s", window.topic, window.partition,
            why ? why : "the node refused the search, or did not end it in time");
}

/* Takes the member that `names` leads to, if it belongs to a hit. */
static void take_member(const cnk_json *json, const cnk_text names[DEPTH_PART + 1]) {
    hit *h = &window.hits[window.count - 1];
    if (json->depth == DEPTH_MEMBER && cnk_text_is(names[DEPTH_HIT], "_source") &&
        cnk_text_is(names[DEPTH_MEMBER], "offset"))
        h->offset = strtoll(json->text.p, NULL, 10);
    if (json->depth != DEPTH_PART || !cnk_text_is(names[DEPTH_HIT], "_decoded")) return;

    struct hit_part *part = &h->parts[cnk_text_is(names[DEPTH_MEMBER], "key") ? KEY : VALUE];
    if (cnk_text_is(names[DEPTH_PART], "format")) part->has_format = true;
    if (cnk_text_is(names[DEPTH_PART], "text")) part->text = json->text;
    if (cnk_text_is(names[DEPTH_PART], "message")) part->message = json->text;
}

static void take_hits(const char *body) {
    cnk_text names[DEPTH_PART + 1] = {{0}}; /* of the member at hand, at each depth */
    bool in_hits = false;
    cnk_json json;
    cnk_json_open(&json, body, strlen(body));
    window.count = window.next = 0;

    for (cnk_json_type type; (type = cnk_json_next(&json)) > CNK_JSON_END;) {
        if (type == CNK_JSON_NAME && json.depth <= DEPTH_PART) {
            names[json.depth] = json.text;
            if (json.depth <= DEPTH_HITS)
                in_hits = json.depth == DEPTH_HITS && cnk_text_is(names[DEPTH_RESPONSE], "hits");
        } else if (type == CNK_JSON_OBJECT && json.depth == DEPTH_HITS &&
                   cnk_text_is(names[DEPTH_RESPONSE], "_chronik")) {
            search_tell_notes((const char *)json.p - 1);
        } else if (in_hits && type == CNK_JSON_OBJECT && json.depth == DEPTH_HIT) {
            if (window.count == WINDOW_MAX) ctl_die(CTL_FAILED, "the node has sent more records than were asked for");
            window.hits[window.count++] = (hit){.offset = -1};
        } else if (in_hits && window.count > 0 && (type == CNK_JSON_STRING || type == CNK_JSON_NUMBER)) {
            take_member(&json, names);
        }
    }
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
    take_hits(window.answer.body);
    check_answer(window.answer.body);
}

/* Returns whether the window has the offset. */
static bool seek(int64_t offset) {
    while (window.next < window.count && window.hits[window.next].offset < offset) window.next++;
    return window.next < window.count && window.hits[window.next].offset == offset;
}

/* The result has a NUL, and lives in `room`. */
static cnk_text unescaped(cnk_text text, char **room) {
    if (!text.p) return text;
    if (!(*room = realloc(*room, text.len + 1))) ctl_die(CTL_FAILED, "out of memory");

    const size_t len = cnk_json_unescape(text, (uint8_t *)*room);
    (*room)[len] = '\0';
    return (cnk_text){*room, len};
}

static cnk_text text_of(int which) {
    const struct hit_part *part = &window.hits[window.next].parts[which];
    if (!part->text.p && part->has_format)
        ctl_note("%s/%" PRId32 "/%" PRId64 " is too large to decode", window.topic, window.partition, window.offset);
    return unescaped(part->text, &window.texts[which]);
}

static const char *message_of(int which) {
    return unescaped(window.hits[window.next].parts[which].message, &window.messages[which]).p;
}

ctl_decoded ctl_decode(const ctl *c, const rd_kafka_message_t *m) {
    const char *topic = rd_kafka_topic_name(m->rkt);
    const bool follows =
        m->partition == window.partition && m->offset > window.offset && strcmp(topic, window.topic) == 0;
    if (!window.config) window.config = ctl_node_config(c);
    if (!follows) snprintf(window.topic, sizeof window.topic, "%s", topic);
    window.partition = m->partition;
    window.offset = m->offset;
    if (!follows || !seek(m->offset)) {
        window.size = !follows ? WINDOW_FIRST : window.size < WINDOW_MAX ? window.size * 4 : WINDOW_MAX;
        ask_from(m->offset);
    }
    if (seek(m->offset)) return (ctl_decoded){text_of(KEY), text_of(VALUE), message_of(KEY), message_of(VALUE)};
    ctl_note("%s/%" PRId32 "/%" PRId64 " is not decoded: it was deleted meanwhile, or is not committed", topic,
             m->partition, m->offset);
    return (ctl_decoded){0};
}
