/* See notes.h. */
#include "search/query/notes.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/service/stale_copy.h"
#include "platform/base/json_writer.h"
#include "platform/base/warnings.h"

enum { NOTE_BYTES = 2048 };

typedef struct notes {
    void (*take)(void *arg, const char *note);
    void *arg;
    size_t count;
} notes;

static __attribute__((format(printf, 2, 3))) void add(notes *to, const char *format, ...) {
    char text[NOTE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    if (to->take) to->take(to->arg, text);
    to->count++;
}

/* Returns the first key of the sort that no hit has; `p` is NULL if there is none. Records without a field come last, so
 * a later page proves nothing. */
static cnk_text unknown_sort_key(const search_page *page) {
    const bool is_first_page = page->order && page->count > 0 && !page->after.set;
    for (size_t key = 0; is_first_page && key < page->kind.keys; key++) {
        size_t i = 0;
        while (i < page->count && !cnk_order_has_value(page->hits[i]->rank.p, key)) i++;
        if (i == page->count) return cnk_order_name(page->order, key);
    }
    return (cnk_text){NULL, 0};
}

size_t cnk_query_notes_each(const query_search *s, void (*take)(void *arg, const char *note), void *arg) {
    notes to = {take, arg, 0};
    const char *name;
    for (size_t i = 0; !s->by_key && (name = cnk_query_shadowed(s->query, i)); i++)
        add(&to, "'%s' is a part of the record; a JSON field of that name is 'value.%s'", name, name);

    const cnk_text key = unknown_sort_key(&s->page);
    if (key.p) add(&to, "no hit has the field '%.*s', so the sort by it has no effect", (int)key.len, key.p);
    if (s->aggs && cnk_aggs_ask_for_empty_terms(s->aggs))
        add(&to, "terms has no empty buckets: min_doc_count 0 counts as 1");
    if (s->decoding.note[0]) add(&to, "%s", s->decoding.note);
    if (s->skips_schedules) add(&to, "scheduled records are not searched, unless their scheduling topic is named");

    for (size_t i = 0; i < s->target_count;) {
        const cnk_text topic = s->targets[i].topic;
        const bool schedules = s->targets[i].schedules;
        bool stale = false, held = false;
        for (; i < s->target_count && cnk_text_equal(s->targets[i].topic, topic); i++) {
            stale |= s->targets[i].stale;
            held |= s->targets[i].held && !s->targets[i].is_view;
        }

        if (schedules)
            add(&to,
                "this is the log of scheduling topic %s, with cancelled and delivered records and the scheduler's own. "
                "The topic's details in the console list the waiting ones, and so does chronik-ctl schedule list",
                topic.p);
        if (stale) add(&to, CNK_SERVICE_STALE_FORMAT, topic.p);
        if (held) add(&to, CNK_HELD_WARNING_FORMAT, topic.p);
    }
    return to.count;
}

static void put_note(void *to, const char *note) { cnk_json_string(to, NULL, note); }

void cnk_query_notes_put(cnk_writer *to, const query_search *s) {
    if (cnk_query_notes_each(s, NULL, NULL) == 0) return;

    cnk_json_array(to, "notes");
    (void)cnk_query_notes_each(s, put_note, to);
    cnk_json_array_end(to);
}
