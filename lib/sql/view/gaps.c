/* A checkpoint has the gaps among the warnings of runs, one on each line:
 *
 *     the query's CRC-32C, in hexadecimal
 *     LABEL: It TEXT       a gap. The labels are part of the format
 *     RUN: SENTENCE        the warning of a run
 *
 * Gaps get their space first. */
#include "sql/view/gaps.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"

typedef enum gap_span { UNTIL_NEW_QUERY, UNTIL_NEW_START, UNTIL_DROP } gap_span;

static const struct {
    const char *label, *summary;
    gap_span span;
    bool is_fatal; /* the view's rows are wrong for good, so a SELECT fails */
} kinds[VIEW_GAPS] = {
    [VIEW_GAP_RECOVERY] = {"a recovery: It ", "may have rows of lost records. Drop it, and create it again", UNTIL_DROP,
                           true},
    [VIEW_GAP_TOMBSTONES] = {"a compaction: It ",
                             "may have missed tombstones, and so keep deleted keys. Drop it, and create it again",
                             UNTIL_DROP, true},
    [VIEW_GAP_SOURCE] = {"a new source: It ",
                         "may lack records of a source that was deleted. SHOW VIEWS names that source", UNTIL_NEW_START,
                         false},
    [VIEW_GAP_FIELDS] =
        {"a change of fields: It ",
         "reads a field that its newest records lack, so its rows may be incomplete. SHOW VIEWS names it",
         UNTIL_NEW_QUERY, false},
    [VIEW_GAP_KEYS] = {"keys have moved: It ", "may have the rows of a key out of order. SHOW VIEWS gives the remedy",
                       UNTIL_NEW_QUERY, false},
    [VIEW_GAP_WAIT] = {"a wait: It ", "waits, so it may lack rows. SHOW VIEWS gives the reason", UNTIL_NEW_QUERY,
                       false}};

void cnk_view_gap_note(view_counts *c, view_gap gap, const char *format, ...) {
    char *text = c->gaps[gap];
    if (text[0]) return;

    va_list args;
    va_start(args, format);
    vsnprintf(text, VIEW_GAP_BYTES, format, args);
    va_end(args);
    for (char *at = text; (at = strchr(at, '\n')) != NULL;) *at = ' ';
}

const char *cnk_view_gap_summary(view_gap gap) { return kinds[gap].summary; }

const char *cnk_view_gaps_refusal(const view_counts *c) {
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++)
        if (c->gaps[gap][0] && kinds[gap].is_fatal) return kinds[gap].summary;
    return NULL;
}

void cnk_view_gaps_take_query(view_counts *c, const char *query) {
    const uint32_t crc = cnk_crc32c(0, query, strlen(query));
    if (crc == c->query_crc) return;

    c->query_crc = crc;
    c->warnings[0] = 0;
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++)
        if (kinds[gap].span == UNTIL_NEW_QUERY) cnk_view_gap_end(c, gap);
}

void cnk_view_gaps_inherit(view_counts *c, const view_counts *earlier) {
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++)
        if (kinds[gap].span == UNTIL_DROP) memcpy(c->gaps[gap], earlier->gaps[gap], VIEW_GAP_BYTES);
}

/* ---- the stored text ------------------------------------------------------------------------------------------------ */

/* Writes whole lines, as many as fit. */
static void put_warnings(const char *lines, char *to, size_t room) {
    size_t len = strlen(lines);
    const bool is_cut = len >= room;
    CNK_ASSERT(room >= sizeof VIEW_MORE_WARNINGS);

    if (is_cut) len = room - sizeof VIEW_MORE_WARNINGS;
    while (len > 0 && lines[len - 1] != '\n') len--;
    snprintf(to, room, "%.*s%s", (int)len, lines, is_cut ? VIEW_MORE_WARNINGS : "");
}

void cnk_view_gaps_write(const view_counts *c, char ret_text[VIEW_WARNINGS_BYTES]) {
    size_t left = 0;
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++) left += c->gaps[gap][0] != 0;
    ret_text[0] = 0;
    if (left == 0 && !c->warnings[0]) return;

    size_t len = (size_t)snprintf(ret_text, VIEW_WARNINGS_BYTES, "%08" PRIx32 "\n", c->query_crc);
    for (view_gap gap = 0; gap < VIEW_GAPS && left > 0; gap++) {
        if (!c->gaps[gap][0]) continue;

        const size_t share = (VIEW_WARNINGS_BYTES - sizeof VIEW_MORE_WARNINGS - len) / left--;
        const int most = (int)(share - strlen(kinds[gap].label) - 1);
        len += (size_t)snprintf(ret_text + len, share + 1, "%s%.*s\n", kinds[gap].label, most, c->gaps[gap]);
    }
    put_warnings(c->warnings, ret_text + len, VIEW_WARNINGS_BYTES - len);
}

/* Returns false if the line is the warning of a run. */
static bool read_gap(view_counts *c, const char *line, size_t len) {
    for (view_gap gap = 0; gap < VIEW_GAPS; gap++) {
        const size_t label_len = strlen(kinds[gap].label);
        if (len <= label_len || memcmp(line, kinds[gap].label, label_len) != 0) continue;

        cnk_view_gap_note(c, gap, "%.*s", (int)(len - label_len), line + label_len);
        return true;
    }
    return false;
}

void cnk_view_gaps_read(view_counts *c, cnk_text text) {
    char lines[VIEW_WARNINGS_BYTES];
    size_t kept = 0;
    snprintf(lines, sizeof lines, "%.*s", (int)text.len, text.p);
    c->query_crc = (uint32_t)strtoul(lines, NULL, 16);

    for (const char *at = strchr(lines, '\n'); at && at[1]; at = strchr(at + 1, '\n')) {
        const size_t len = strcspn(at + 1, "\n");
        if (read_gap(c, at + 1, len)) continue;

        memcpy(c->warnings + kept, at + 1, len + 1);
        kept += len + 1;
    }
    c->warnings[kept] = 0;
}
