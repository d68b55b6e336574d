/* Keeps the differences that a comparison finds. The status, the list of problems and both kinds of promotion read this
 * one list. It lives in memory, and a comparison that fails leaves the last one.
 *
 *     difference  u8 severity · name · topics · reason; each text has its NUL
 *
 * Owner: shard 0. */
#include "links/link/compare.h"

#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>

#include "links/link/frame.h"
#include "links/link/sync_round.h"
#include "platform/base/crc32c.h"
#include "platform/base/json_writer.h"

enum { NAME_BYTES = 512, PAUSE_MS = 10000, PARTITION_PAUSE_MS = 50 };

bool cnk_compare_is_due(const cnk_sync *s) {
    const cnk_comparison *c = &s->comparison;
    const int64_t pause_ms = PAUSE_MS + PARTITION_PAUSE_MS * (int64_t)s->round.partition_count;
    const bool has_changed = c->image_version != s->round.image->version;

    if (!c->exists || c->is_outdated) return true;
    return cnk_sync_now_ms(s) - c->made_ms >= (has_changed ? pause_ms / 10 : pause_ms);
}

void cnk_compare_begin(cnk_sync *s) {
    cnk_sync_clear(&s->comparison.draft);
    s->comparison.next_topic = 0;
    s->round.is_comparing = true;
    cnk_sync_measure(s, cnk_sync_continue);
}

/* A group's name may have any characters, and `accept` must be able to spell it. */
static void make_name(const char *kind, const char *subject, char ret_name[NAME_BYTES]) {
    snprintf(ret_name, NAME_BYTES, "%.200s:%.300s", kind, subject);

    for (char *c = ret_name; *c; c++)
        if (*c <= ' ' || *c > '~' || strchr(",*?[\\'", *c)) *c = '_';
}

bool cnk_compare_is_accepted(const cnk_link *link, const char *kind, const char *subject) {
    char name[NAME_BYTES], pattern[NAME_BYTES];
    make_name(kind, subject, name);

    for (const char *p = cnk_link_option(link, "accept"); *(p += strspn(p, ", ")); p += strcspn(p, ", ")) {
        const int len = snprintf(pattern, sizeof pattern, "%.*s", (int)strcspn(p, ", "), p);
        if (len < NAME_BYTES && (*p == '!') == (*kind == '!') && fnmatch(pattern, name, 0) == 0) return true;
    }
    return false;
}

static void write_string(cnk_writer *w, const char *text) { cnk_write_text(w, (cnk_text){text, strlen(text) + 1}); }

void cnk_compare_add(cnk_sync *s, cnk_difference_severity severity, const char *kind, const char *subject,
                     const char *topics, const char *format, ...) {
    cnk_writer *w = &s->comparison.draft;
    char name[NAME_BYTES], reason[CNK_DIFFERENCE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);

    cnk_link_text_clean(reason);
    make_name(kind, subject, name);
    if (cnk_compare_is_accepted(s->link, kind, subject)) severity = CNK_DIFFERENCE_ACCEPTED;
    if (w->len > CNK_SYNC_ROUND_BYTES) w->error = CHRONIK_ENOMEM;

    cnk_write_u8(w, (uint8_t)severity);
    write_string(w, name);
    write_string(w, topics);
    write_string(w, reason);
}

bool cnk_compare_next(cnk_reader *r, cnk_difference *ret) {
    ret->severity = (cnk_difference_severity)cnk_read_u8(r);
    ret->name = cnk_read_text(r).p;
    ret->topics = cnk_read_text(r).p;
    ret->reason = cnk_read_text(r).p;
    return r->error == 0;
}

const char *cnk_compare_blocker(const cnk_sync *s, const char *kind, const char *subject) {
    char name[NAME_BYTES];
    cnk_difference d;
    make_name(kind, subject, name);

    for (cnk_reader r = cnk_reader_of(s->comparison.last.data, s->comparison.last.len); cnk_compare_next(&r, &d);)
        if (d.severity == CNK_DIFFERENCE_BLOCKS && strcmp(d.name, name) == 0) return d.reason;
    return NULL;
}

void cnk_compare_clear(cnk_sync *s) {
    cnk_sync_clear(&s->comparison.last);
    s->comparison.exists = false;
    s->duty->differences = 0;
}

void cnk_compare_end(cnk_sync *s) {
    cnk_comparison *c = &s->comparison;
    s->round.is_comparing = false;
    if (c->draft.error != 0) {
        cnk_sync_give_up(s, "Memory is short for the comparison of both sides.");
        return;
    }

    cnk_compare_clear(s);
    c->last = c->draft;
    cnk_writer_growing(&c->draft, 0);
    c->exists = true;
    c->is_outdated = false;
    c->made_ms = cnk_sync_now_ms(s);
    c->image_version = s->round.image->version;

    cnk_difference d;
    for (cnk_reader r = cnk_reader_of(c->last.data, c->last.len); cnk_compare_next(&r, &d);)
        s->duty->differences += d.severity >= CNK_DIFFERENCE_LISTED;
    cnk_sync_continue(s);
}

/* Differences have one cause if their reasons differ only in their subjects. The offsets of deleted commits and overdue
 * records do not count either. */
static uint32_t cause_of(const cnk_difference *d) {
    const size_t kind_len = strcspn(d->name, ":");
    const cnk_text kind = {d->name, kind_len};
    const char *subject = d->name + kind_len + (d->name[kind_len] == ':');
    uint32_t hash = cnk_crc32c((uint32_t)d->severity, kind.p, kind.len);
    if (d->severity == CNK_DIFFERENCE_NOTED && (cnk_text_is(kind, "commits") || cnk_text_is(kind, "retention")))
        return hash;

    for (const char *p = d->reason; *(p += strspn(p, ", ")); p += strcspn(p, ", ")) {
        cnk_text word = {p, strcspn(p, ", ")};
        word.len -= p[word.len - 1] == '.';
        if (!cnk_text_is(word, subject)) hash = cnk_crc32c(hash, word.p, word.len);
    }
    return hash;
}

static void put_difference(const cnk_difference *d, cnk_writer *json) {
    cnk_json_object(json, NULL);
    cnk_json_string(json, "name", d->name);
    cnk_json_bool(json, "blocks", d->severity >= CNK_DIFFERENCE_PENDING);
    cnk_json_bool(json, "accepted", d->severity == CNK_DIFFERENCE_ACCEPTED);
    cnk_json_string(json, "reason", d->reason);
    cnk_json_stringf(json, "cause_id", "%08x", (unsigned)cause_of(d));
    cnk_json_object_end(json);
}

/* The list is capped, so the gravest come first. */
void cnk_compare_put(const cnk_sync *s, cnk_writer *json) {
    const cnk_comparison *c = &s->comparison;
    size_t count = 0;
    cnk_difference d;

    cnk_json_int_or_null(json, "compared_ms_ago", c->exists, cnk_sync_now_ms(s) - c->made_ms);
    cnk_json_array(json, "differences");
    for (int severity = CNK_DIFFERENCE_BLOCKS; severity >= CNK_DIFFERENCE_ACCEPTED; severity--)
        for (cnk_reader r = cnk_reader_of(c->last.data, c->last.len); cnk_compare_next(&r, &d);)
            if ((int)d.severity == severity && count++ < CNK_SYNC_LINES_MAX) put_difference(&d, json);

    if (count > CNK_SYNC_LINES_MAX)
        put_difference(&(cnk_difference){.name = "(more)", .reason = "Only the gravest differences are shown."}, json);
    cnk_json_array_end(json);
}
