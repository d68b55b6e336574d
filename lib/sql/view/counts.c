/* Each warning names its remedy. One about late records ends when the options have become sufficient. */
#include "sql/view/counts.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "sql/engine/usage.h"
#include "sql/view/gaps.h"

typedef struct teller {
    void (*tell)(void *arg, const char *sentence);
    void *arg;
} teller;

static const char *behind(const char *text) { return text + strlen(text) + 1; }

/* Returns the field's place in the list, or the list's length. */
static size_t find(const view_counts *c, const char *topic, const char *path) {
    const char *at = c->unseen;
    while (at < c->unseen + c->unseen_len && (strcmp(at, topic) != 0 || strcmp(behind(at), path) != 0))
        at = behind(behind(at));
    return (size_t)(at - c->unseen);
}

static void note_field(view_counts *c, const char *topic, const char *path, bool seen) {
    const size_t at = find(c, topic, path), topic_bytes = strlen(topic) + 1, bytes = topic_bytes + strlen(path) + 1;
    if (seen && at < c->unseen_len) {
        c->unseen_len -= bytes;
        memmove(c->unseen + at, c->unseen + at + bytes, c->unseen_len - at);
    } else if (!seen && at == c->unseen_len && at + bytes <= sizeof c->unseen) {
        memcpy(c->unseen + at, topic, topic_bytes);
        memcpy(c->unseen + at + topic_bytes, path, bytes - topic_bytes);
        c->unseen_len += bytes;
    }
}

static void note_fields(view_counts *c, const cnk_sql *sql, bool those_seen) {
    const cnk_sql_table *table;
    const char *path;
    bool seen;
    for (size_t n = 0; (table = cnk_sql_table_at(sql, n)); n++)
        for (size_t it = 0; (path = cnk_sql_table_next_field(table, &it, &seen));)
            if (seen == those_seen) note_field(c, table->topic, path, seen);
}

/* The first run lists the fields that it has missed. Each run takes those off the list that it has met. */
void cnk_view_counts_note_fields(view_counts *c, const cnk_sql *sql) {
    if (!c->knows_fields) note_fields(c, sql, false);
    if (c->unseen_len > 0) note_fields(c, sql, true);
    c->knows_fields = true;
}

bool cnk_view_counts_never_met(const view_counts *c, const char *topic, const char *path) {
    return find(c, topic, path) < c->unseen_len;
}

void cnk_view_counts_note_warning(view_counts *c, const char *run, const char *sentence) {
    char line[VIEW_SENTENCE_BYTES];
    if (!sentence || strstr(c->warnings, VIEW_MORE_WARNINGS)) return;

    snprintf(line, sizeof line, "%s", sentence);
    for (char *at = line; (at = strchr(at, '\n')) != NULL;) *at = ' ';
    if (strstr(c->warnings, line)) return;

    const size_t len = strlen(c->warnings), room = sizeof c->warnings - len;
    if (room < sizeof VIEW_MORE_WARNINGS) return;
    if ((size_t)snprintf(c->warnings + len, room, "%s: %s\n", run, line) + sizeof VIEW_MORE_WARNINGS > room)
        snprintf(c->warnings + len, room, "%s", VIEW_MORE_WARNINGS);
}

size_t cnk_view_counts_summarize(const view_counts *c, const char *ret_texts[VIEW_SUMMARY_MAX]) {
    const struct {
        bool applies;
        const char *text;
    } counted[VIEW_SUMMARY_MAX - VIEW_GAPS] = {
        {c->late > 0, "has dropped late records, so its rows may be incomplete. SHOW VIEWS counts them"},
        {c->untimed > 0,
         "has dropped records without a valid time, so its rows may be incomplete. SHOW VIEWS counts them"},
        {c->unreadable > 0,
         "has taken unreadable values as NULL, so its rows may be incomplete. SHOW VIEWS counts them"},
        {c->left_out > 0, "has left out windows or records, so its rows may be incomplete. SHOW VIEWS counts them"}};
    size_t count = 0;

    for (size_t i = 0; i < sizeof counted / sizeof counted[0]; i++)
        if (counted[i].applies) ret_texts[count++] = counted[i].text;
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++)
        if (c->gaps[gap][0]) ret_texts[count++] = cnk_view_gap_summary(gap);
    return count;
}

CHRONIK_PRINTF(2, 3) static void say(teller to, const char *format, ...) {
    char sentence[VIEW_SENTENCE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(sentence, sizeof sentence, format, args);
    va_end(args);
    to.tell(to.arg, sentence);
}

/* Rounds up, in the largest unit that keeps two digits. */
static void put_option(char *to, size_t size, const char *name, int64_t ms) {
    static const struct {
        char sign;
        int64_t ms;
    } units[] = {{'d', 86400000}, {'h', 3600000}, {'m', 60000}, {'s', 1000}};
    size_t i = 0;
    while (units[i].sign != 's' && ms < 10 * units[i].ms) i++;
    const size_t len = strlen(to);
    snprintf(to + len, size - len, "%s%s='%" PRId64 "%c'", len > 0 ? ", " : "", name,
             (ms + units[i].ms - 1) / units[i].ms, units[i].sign);
}

static void tell_late(teller to, const view_counts *c, const char *name, const view_rules *rules) {
    char options[80] = "";
    if (c->grace_ms > VIEW_LENGTH_MAX_MS) {
        say(to,
            "The view %s lacks late records: %" PRIu64
            ". No grace would have sufficed. Load old records before you create a view.",
            name, c->late);
        return;
    }
    if (c->grace_ms > rules->grace_ms) put_option(options, sizeof options, "grace", c->grace_ms);
    if (c->idle_ms > rules->idle_ms) put_option(options, sizeof options, "idle", c->idle_ms);
    if (options[0])
        say(to,
            "The view %s lacks late records: %" PRIu64
            ". This would have sufficed: ALTER MATERIALIZED VIEW %s SET (%s)",
            name, c->late, name, options);
}

void cnk_view_counts_tell(const view_counts *c, const char *name, const view_rules *rules,
                          void (*tell)(void *arg, const char *sentence), void *arg) {
    const teller to = {tell, arg};
    if (c->late > 0) tell_late(to, c, name, rules);
    if (c->untimed > 0)
        say(to,
            "The view %s lacks records that have no time, or are over an hour ahead: %" PRIu64
            ". Check the time column of its windows.",
            name, c->untimed);
    if (c->unreadable > 0)
        say(to, "The view %s has met values that it cannot read: %" PRIu64 ". It took them, or their fields, as NULL.",
            name, c->unreadable);
    if (c->left_out > 0)
        say(to,
            "The view %s has left out windows or records: %" PRIu64
            ". They were skipped, their records were deleted too early, or they "
            "began before the view was changed.",
            name, c->left_out);
    for (const char *at = c->unseen; at < c->unseen + c->unseen_len; at = behind(behind(at)))
        say(to,
            "No record that the view %s has read from %s has the field \"%s\". If that is a mistake, use CREATE OR "
            "REPLACE.",
            name, at, behind(at));
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++)
        if (c->gaps[gap][0]) say(to, "The view %s %s", name, c->gaps[gap]);
    for (const char *at = c->warnings; *at; at += strcspn(at, "\n") + 1)
        say(to, "The view %s warns since %.*s", name, (int)strcspn(at, "\n"), at);
}

const char *cnk_view_time_text(int64_t ms, char text[VIEW_TIME_TEXT_BYTES]) {
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    if (!gmtime_r(&seconds, &parts) || strftime(text, VIEW_TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0)
        snprintf(text, VIEW_TIME_TEXT_BYTES, "%" PRId64, ms);
    return text;
}
