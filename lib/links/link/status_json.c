/* A survey as JSON. chronik-links(7) describes the members. A link is listed if a node's options, a dynamic option or
 * a topic's mark names it. Pure. */
#include <stdio.h>

#include "links/link/commands.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"
#include "platform/conf/link_settings.h"

enum { ANY_NODE = -1 };

typedef char link_name[CNK_LINK_NAME_MAX + 1];

/* Keeps the least name behind `after`. */
static void consider(const char *name, const char *after, link_name least) {
    if (strlen(name) <= CNK_LINK_NAME_MAX && strcmp(name, after) > 0 && (!least[0] || strcmp(name, least) < 0))
        memcpy(least, name, strlen(name) + 1);
}

static bool next_link(const cnk_link_survey *s, const cnk_meta_image *image, link_name name) {
    const cnk_meta_broker *all = cnk_meta_broker_find(image, CNK_META_ALL_BROKERS);
    link_name least = "", stored;
    for (size_t i = 0; i < s->row_count; i++) consider(s->rows[i].link, name, least);
    for (size_t i = 0; i < s->fact_count; i++) consider(s->facts[i].link, name, least);
    for (size_t i = 0; all && i < all->config_count; i++)
        if (cnk_link_option_split(all->configs[i].name, stored) && all->configs[i].value[0])
            consider(stored, name, least);
    memcpy(name, least, sizeof least);
    return name[0] != '\0';
}

static bool is_about(const cnk_link_fact *fact, cnk_link_fact_kind kind, const char *link) {
    return fact->kind == kind && strcmp(fact->link, link) == 0;
}

/* Returns the first such fact. A NULL `text` fits any. */
static const cnk_link_fact *find(const cnk_link_survey *s, cnk_link_fact_kind kind, const char *link, int32_t node,
                                 const char *text) {
    for (const cnk_link_fact *f = s->facts; f < s->facts + s->fact_count; f++)
        if (is_about(f, kind, link) && (node == ANY_NODE || f->node == node) && (!text || strcmp(f->text, text) == 0))
            return f;
    return NULL;
}

static void put_row(const cnk_link_row *row, cnk_writer *w) {
    static const char *const counts[CNK_LINK_COUNTS] = {"records", "bytes", "lost", "resent"};
    const bool known = row->state != CNK_LINK_UNKNOWN;
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_string(w, "topic", row->topic);
    cnk_json_int(w, "partition", row->partition);
    cnk_json_int_or_null(w, "node", row->node >= 0, row->node);
    cnk_json_string(w, "state", cnk_link_state_name(row->state));
    cnk_json_bool(w, "stopped", row->state >= CNK_LINK_DENIED);
    cnk_json_string(w, "reason", row->reason);
    cnk_json_int_or_null(w, "position", row->position >= 0, row->position);
    cnk_json_int_or_null(w, "end", row->end >= 0, row->end);
    cnk_json_int_or_null(w, "lag", row->lag >= 0, row->lag);
    if (row->forwards) cnk_json_int_or_null(w, "backlog_bytes", known, row->backlog_bytes);
    for (size_t i = 0; i < CNK_LINK_COUNTS; i++) cnk_json_int_or_null(w, counts[i], known, (int64_t)row->counts[i]);
    cnk_json_object_end(w);
}

/* Writes what a failover would lose of the mirrors, with a comma behind each part. Only a partition that follows at this
 * moment knows its lag. Stopped ones are counted apart, so that they do not hide the lag of the others. */
static void put_losses(const cnk_link_survey *s, const char *link, cnk_writer *text) {
    size_t stopped = 0, current = 0, others = 0;
    int64_t lag = 0;
    for (const cnk_link_row *row = s->rows; row && row < s->rows + s->row_count; row++) {
        if (strcmp(row->link, link) != 0) continue;

        const bool is_current = row->state == CNK_LINK_FOLLOWING && row->lag >= 0;
        ++*(is_current ? &current : row->state >= CNK_LINK_DENIED ? &stopped : &others);
        if (row->lag > 0 && __builtin_add_overflow(lag, row->lag, &lag)) lag = INT64_MAX;
    }

    const bool is_known = others == 0 && (current > 0 || stopped == 0);
    if (lag > 0)
        cnk_putf(text, "lose %s%lld offset%s, ", is_known ? "" : "at least ", (long long)lag, lag == 1 ? "" : "s");
    else if (!is_known)
        cnk_putf(text, "lose any records since the last contact, ");
    if (stopped > 0 && current + others > 0)
        cnk_putf(text, "lose any later records of %zu stopped partition%s, ", stopped, stopped == 1 ? "" : "s");
}

static void put_failover(const cnk_link_survey *s, const char *link, bool has_mirrors, cnk_writer *w) {
    const cnk_link_fact *duties = find(s, CNK_LINK_FACT_MEMBERS, link, ANY_NODE, NULL);
    const bool has_verdict = duties && duties->subject[0];
    const char *risks = has_verdict ? duties->subject : CNK_LINK_RISK_UNKNOWN;
    const bool has_risks = strcmp(risks, CNK_LINK_RISK_NONE) != 0;
    if (!has_mirrors && !(has_verdict && has_risks)) return;

    char losses[160] = "";
    cnk_writer text;
    cnk_writer_fixed(&text, losses, sizeof losses);
    put_losses(s, link, &text);

    const int len = (int)(has_risks || text.len == 0 ? text.len : text.len - strlen(", "));
    cnk_json_bool(w, "failover_is_safe", !has_risks && len == 0);
    cnk_json_stringf(w, "failover", "A failover would %.*s%s.", len, losses, has_risks || len == 0 ? risks : "");
}

/* The link's state is the worst of its partitions'. */
static void put_partitions(const cnk_link_survey *s, const char *link, cnk_writer *w) {
    cnk_link_state worst = CNK_LINK_UNKNOWN;
    bool unknown = false, lag_known = true, follows = false;
    int64_t lag = 0;
    cnk_json_array(w, "partitions");
    for (size_t i = 0; i < s->row_count; i++) {
        const cnk_link_row *row = &s->rows[i];
        if (strcmp(row->link, link) != 0) continue;
        put_row(row, w);
        if (row->state > worst) worst = row->state;
        unknown |= row->state == CNK_LINK_UNKNOWN;
        follows |= !row->forwards;
        if (row->lag < 0 || __builtin_add_overflow(lag, row->lag, &lag)) lag_known = false;
    }
    cnk_json_array_end(w);
    cnk_json_int_or_null(w, "lag", lag_known, lag);
    put_failover(s, link, follows, w);

    const char *state = cnk_link_state_name(unknown && worst < CNK_LINK_WAITING ? CNK_LINK_UNKNOWN : worst);
    if (!unknown && worst == CNK_LINK_UNKNOWN)
        state = find(s, CNK_LINK_FACT_NOTE, link, ANY_NODE, NULL) ? "waiting" : "idle";
    cnk_json_string(w, "state", worst >= CNK_LINK_DENIED ? "stopped" : state);
}

/* An outage fails the partitions, discovery and the rounds. Their notes say "ACTION: CAUSE", and a row has that cause. */
static bool repeats_row(const cnk_link_survey *s, const cnk_link_fact *note) {
    const char *colon = strstr(note->text, ": ");
    for (size_t i = 0; colon && (!note->subject[0] || strcmp(note->subject, "sync") == 0) && i < s->row_count; i++)
        if (strcmp(s->rows[i].link, note->link) == 0 && strstr(s->rows[i].reason, colon + 2)) return true;
    return false;
}

static void put_notes(const cnk_link_survey *s, const char *link, cnk_writer *w) {
    cnk_json_array(w, "notes");
    for (const cnk_link_fact *f = s->facts; f < s->facts + s->fact_count; f++) {
        if (!is_about(f, CNK_LINK_FACT_NOTE, link)) continue;
        cnk_json_object(w, NULL);
        cnk_json_string(w, "subject", f->subject);
        cnk_json_string(w, "reason", f->text);
        if (repeats_row(s, f)) cnk_json_bool(w, "repeats", true);
        cnk_json_object_end(w);
    }
    cnk_json_array_end(w);
}

static void put_warnings(const cnk_link_survey *s, const char *link, cnk_writer *w) {
    cnk_json_array(w, "warnings");
    for (const cnk_link_fact *f = s->facts; f < s->facts + s->fact_count; f++) {
        if (is_about(f, CNK_LINK_FACT_WARNING, link) && find(s, f->kind, link, ANY_NODE, f->text) == f)
            cnk_json_string(w, NULL, f->text);
        if (f->kind == CNK_LINK_FACT_ANSWERED && !find(s, CNK_LINK_FACT_NODE, link, f->node, NULL))
            cnk_json_stringf(w, NULL, "node %d lacks the option link.%s.bootstrap.servers; every node needs it",
                             (int)f->node, link);
        if (!is_about(f, CNK_LINK_FACT_NODE, link)) continue;
        const cnk_link_fact *first = find(s, f->kind, link, ANY_NODE, NULL);
        if (first && strcmp(first->subject, f->subject) != 0)
            cnk_json_stringf(w, NULL,
                             "nodes %d and %d were started with different options for the link; give them the same",
                             (int)first->node, (int)f->node);
    }
    cnk_json_array_end(w);
}

static void put_link(const cnk_link_survey *s, const char *link, cnk_writer *w) {
    const cnk_link_fact *settings = find(s, CNK_LINK_FACT_NODE, link, ANY_NODE, NULL);
    const cnk_link_fact *duties = find(s, CNK_LINK_FACT_MEMBERS, link, ANY_NODE, NULL);
    const char *members = settings ? settings->text : "\"direction\":null,\"options\":{}";
    cnk_json_line(w);
    cnk_json_object(w, NULL);
    cnk_json_string(w, "link", link);
    cnk_json_splice(w, members, strlen(members));
    put_warnings(s, link, w);
    put_notes(s, link, w);
    if (duties) cnk_json_splice(w, duties->text, strlen(duties->text));
    put_partitions(s, link, w);
    cnk_json_object_end(w);
}

size_t cnk_link_survey_put(const cnk_link_survey *s, const cnk_meta_image *image, cnk_writer *w) {
    size_t count = 0;
    cnk_json_array(w, "links");
    for (link_name name = ""; next_link(s, image, name);) {
        if (s->command.link && strcmp(s->command.link, name) != 0) continue;
        put_link(s, name, w);
        count++;
    }
    cnk_json_array_end(w);
    cnk_json_array(w, "silent_nodes");
    for (size_t i = 0; i < s->fact_count; i++)
        if (s->facts[i].kind == CNK_LINK_FACT_SILENT) cnk_json_int(w, NULL, s->facts[i].node);
    cnk_json_array_end(w);
    return count;
}
