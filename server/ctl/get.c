/* Within a partition the highest offset wins, and between partitions the latest timestamp. chronikd tells the record's
 * place over HTTP. Without that answer all partitions are read, since clients differ in where they put a key.
 * A key that no record has as bytes is sought again among the decoded keys. */
#include "get.h"

#include <stdlib.h>
#include <string.h>

#include "common/search.h"
#include "daemon.h"
#include "decode.h"
#include "encode.h"
#include "format.h"
#include "options.h"
#include "platform/base/json_view.h"
#include "print.h"
#include "range.h"

enum { ASK_TIMEOUT_S = 30, INTERRUPTED = 130, SAMPLE_OFFSETS = 100 };

typedef struct hit {
    ctl_spot range; /* of the one record; topic NULL: there is none */
    int64_t time_ms;
    bool deleted;
} hit;

typedef struct lookup {
    const ctl *c;
    const char *topic;
    cnk_text key;
    int64_t read, total;
    hit last;            /* in the partition that is being read */
    bool has_schema;     /* some key that was read has one */
    bool decodes;        /* such keys are compared as text */
    const char *example; /* of a decoded key; NULL: there was none */
    int64_t undecoded;
} lookup;

/* The route takes 3-120 for a partition and an offset, and 3-120/value for that record's value. */
static bool suits_http(const char *key) {
    const size_t number = strspn(key, "0123456789-");
    if (!*key || !ctl_is_text(key, strlen(key))) return false;
    return key[number] ? key[number] != '/' : !strchr(key, '-');
}

/* Narrows the ranges to the key's record, or to nothing, if the node can tell. */
static void ask_node(const ctl *c, const lookup *l, ctl_spots *ranges) {
    const char *body = ctl_node_try_get(c, ctl_text("/%s/_doc/%s", l->topic, ctl_url_encoded(l->key.p)), ASK_TIMEOUT_S);
    search_tell_notes(cnk_json_view_member(body, "_chronik"));
    if (cnk_json_view_member(cnk_json_view_member(body, "_chronik"), "warnings")) return; /* it lacks a partition */

    const char *found = cnk_json_view_member(body, "found"), *source = cnk_json_view_member(body, "_source");
    const char *partition = cnk_json_view_member(source, "partition"), *offset = cnk_json_view_member(source, "offset");
    ctl_spot *s = partition ? ctl_spots_get(ranges, l->topic, (int32_t)strtol(partition, NULL, 10)) : NULL;
    if (found && *found == 'f') ranges->count = 0;
    if (!s || !offset) return;
    s = memcpy(ctl_alloc(1, sizeof *s), s, sizeof *s);
    s->at = strtoll(offset, NULL, 10);
    s->end = s->at + 1;
    *ranges = (ctl_spots){s, 1};
}

static bool has_schema(const rd_kafka_message_t *m) {
    rd_kafka_headers_t *headers;
    return m->key && (ctl_frame_id((cnk_text){m->key, m->key_len}) ||
                      (!rd_kafka_message_headers(m, &headers) && ctl_schema_header_in(headers, true).p));
}

static void note_schema(void *arg, const rd_kafka_message_t *m) { ((lookup *)arg)->has_schema |= has_schema(m); }

static cnk_text key_of(lookup *l, const rd_kafka_message_t *m) {
    note_schema(l, m);
    if (!l->decodes || !has_schema(m)) return (cnk_text){m->key, m->key_len};
    const cnk_text key = ctl_decode(l->c, m).key;
    l->undecoded += !key.p;
    if (key.p && !l->example && ctl_is_text(key.p, key.len)) l->example = ctl_text("%.200s", key.p);
    return key;
}

static void compare(void *arg, const rd_kafka_message_t *m) {
    lookup *l = arg;
    if (ctl_interrupted) ctl_die(INTERRUPTED, "interrupted");
    if (l->total > 1) ctl_progress("records", ++l->read, l->total);
    const cnk_text key = key_of(l, m);
    if (!key.p || !cnk_text_equal(l->key, key)) return;
    l->last = (hit){{.topic = l->topic, .partition = m->partition, .at = m->offset, .end = m->offset + 1},
                    rd_kafka_message_timestamp(m, NULL),
                    !m->payload};
}

static hit scan(ctl_range_reader *reader, lookup *l, const ctl_spots *ranges) {
    hit newest = {0};
    l->read = l->total = 0;
    for (int i = 0; i < ranges->count; i++) l->total += ranges->spots[i].end - ranges->spots[i].at;
    for (int i = 0; i < ranges->count; i++) {
        ctl_range_read(reader, &ranges->spots[i]);
        if (!newest.range.topic || l->last.time_ms > newest.time_ms) newest = l->last;
    }
    ctl_progress_end();
    return newest;
}

/* Looks at both ends of each partition for a key with a schema. */
static void sample(ctl_range_reader *reader, const lookup *l, const ctl_spots *ranges) {
    reader->take = note_schema;
    for (int i = 0; i < ranges->count && !l->has_schema; i++) {
        ctl_spot first = ranges->spots[i], last = first;
        if (first.end - first.at > 2 * (int64_t)SAMPLE_OFFSETS) {
            first.end = first.at + SAMPLE_OFFSETS;
            last.at = last.end - SAMPLE_OFFSETS;
            ctl_range_read(reader, &last);
        }
        ctl_range_read(reader, &first);
    }
    reader->take = compare;
}

static _Noreturn void tell_missing(const lookup *l, const char *key, bool is_deleted) {
    if (is_deleted || !l->decodes || !l->has_schema)
        ctl_die(CTL_FAILED, "topic %s has no value for the key %s", l->topic, key);
    if (l->undecoded)
        ctl_die(CTL_FAILED,
                "the key %s was not found in topic %s, where %s cannot be decoded. Ask for the key's bytes with "
                "--key-type hex, long or int",
                key, l->topic, ctl_counted(l->undecoded, "key"));
    ctl_die(
        CTL_FAILED,
        "topic %s has no key that is written %s. Its keys have a schema; write one as consume --decode prints it%s%s",
        l->topic, key, l->example ? ", like " : "", l->example ? l->example : "");
}

int ctl_get(const ctl *c) {
    const char *key = c->words[1];
    ctl_format format = ctl_format_of(c);
    lookup l = {.c = c, .key = ctl_key_from_text(format.key_type, cnk_text_of(key))};
    if (!l.key.p) ctl_die(CTL_USAGE, "'%s' does not fit --key-type %s", key, ctl_key_type_names[format.key_type]);
    const ctl_topics topics = ctl_topics_to_read(c->words, 1);
    if (topics.count != 1) ctl_die(CTL_USAGE, "name one topic; this command takes no pattern");
    l.topic = topics.topics[0].name;
    const ctl_spots all = ctl_spots_chosen(c, &topics, &(ctl_position){.kind = CTL_START});
    ctl_spots ranges = all;
    (void)ctl_spots_warn_of_held(&all);
    if (format.key_type == CTL_KEY_TEXT && !ctl_value(c, CTL_PARTITION) && suits_http(key)) ask_node(c, &l, &ranges);
    ctl_range_reader reader = {.c = c, .take = compare, .arg = &l, .committed = true};
    hit newest = scan(&reader, &l, &ranges);
    if (!newest.range.topic && format.key_type == CTL_KEY_TEXT) {
        const bool is_read = ranges.spots == all.spots && ranges.count == all.count;
        if (!is_read && !format.decodes) sample(&reader, &l, &all);
        l.decodes = l.has_schema || (!is_read && format.decodes);
        if (l.has_schema && !format.decodes) ctl_note("the keys have a schema, so they are compared as with --decode");
        if (l.decodes) newest = scan(&reader, &l, &all);
    }
    if (!newest.range.topic || newest.deleted) tell_missing(&l, key, newest.deleted);
    reader.take = ctl_format_print;
    reader.arg = &format;
    if (ctl_range_read(&reader, &newest.range) == 0) ctl_die(CTL_FAILED, "the record has just been removed; try again");
    ctl_range_close(&reader);
    return CTL_OK;
}
