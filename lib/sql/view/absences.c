/* A run alone cannot tell that a field is gone: a filter on that field hides all records from it. So a second query reads
 * some of them without a filter.
 *
 * An optional field is absent now and then. So a field is gone only if its absence is far longer than each earlier one.
 * The checkpoint has just the verdict, which ends with the next record that has the field. */
#include "sql/view/absences.h"

#include <stdio.h>

#include "platform/base/put.h"
#include "sql/engine/usage.h"
#include "sql/view/counts.h"
#include "sql/view/gaps.h"

enum { QUERY_ROWS_MAX = 100, GONE_RECORDS_MIN = 3, GONE_FACTOR = 4, NAMES_BYTES = 160 };

static void name_field(const cnk_sql_table *table, const char *path, char ret_name[VIEW_ABSENCE_NAME_BYTES]) {
    snprintf(ret_name, VIEW_ABSENCE_NAME_BYTES, "\"%.60s\" of %.60s", path, table->topic);
}

static view_absence *find(view_absences *all, const char *name) {
    for (view_absence *a = all->at; a < all->at + all->count; a++)
        if (strcmp(a->name, name) == 0) return a;
    return NULL;
}

/* A full list forgets a field that has come back. NULL: it has none. */
static view_absence *add(view_absences *all, const char *name, const view_counts *counts) {
    view_absence *a = all->at;
    if (all->count < VIEW_ABSENCES_MAX)
        a += all->count++;
    else
        while (a < all->at + all->count && (a->records > 0 || a->suspected > 0 || a->is_gone)) a++;
    if (a == all->at + VIEW_ABSENCES_MAX) return NULL;

    *a = (view_absence){.is_gone = strstr(counts->gaps[VIEW_GAP_FIELDS], name) != NULL};
    snprintf(a->name, sizeof a->name, "%s", name);
    return a;
}

static void end_absence(view_absence *a) {
    if (a->records > a->longest) a->longest = a->records;
    a->records = a->suspected = 0;
    a->is_gone = false;
}

/* It reads the same fields as the run, so the decoder follows the same renames (U15). */
static void put_query(const cnk_sql_table *table, cnk_writer *to) {
    const char *path;
    bool seen;

    cnk_put(to, cnk_sql_table_is_read_whole(table) ? "SELECT _decoded_value" : "SELECT 0");
    for (size_t it = 0; (path = cnk_sql_table_next_field(table, &it, &seen));) {
        cnk_put(to, ", \"");
        for (const char *at = path; *at; at++) cnk_write_bytes(to, *at == '"' ? "\"\"" : at, *at == '"' ? 2 : 1);
        cnk_put(to, "\"");
    }
    cnk_putf(to, " FROM topic('%s') WHERE _value IS NOT NULL LIMIT %d", table->topic, QUERY_ROWS_MAX);
    cnk_write_u8(to, 0);
}

bool cnk_view_absences_suspect(view_absences *all, const view_counts *counts, const cnk_sql_table *table,
                               cnk_writer *query) {
    char name[VIEW_ABSENCE_NAME_BYTES];
    const char *path;
    bool seen, suspects = false;

    for (size_t it = 0; (path = cnk_sql_table_next_field(table, &it, &seen));) {
        const bool is_met = cnk_sql_table_has_met(table, it);
        if (is_met && all->count == 0) continue;

        name_field(table, path, name);
        view_absence *a = find(all, name);
        if (is_met && a) end_absence(a);
        if (is_met || cnk_view_counts_never_met(counts, table->topic, path)) continue;

        if (!a) a = add(all, name, counts);
        if (a) a->suspected = cnk_sql_table_may_lack(table, it);
        suspects |= a && a->suspected > 0;
    }

    if (suspects) put_query(table, query);
    return suspects;
}

void cnk_view_absences_confirm(view_absences *all, const cnk_sql_table *table, uint64_t rows) {
    char name[VIEW_ABSENCE_NAME_BYTES];
    const char *path;
    bool seen;

    for (size_t it = 0; (path = cnk_sql_table_next_field(table, &it, &seen));) {
        name_field(table, path, name);
        view_absence *a = find(all, name);
        if (!a) continue;

        if (cnk_sql_table_has_met(table, it)) end_absence(a);
        a->records += rows < a->suspected ? rows : a->suspected;
        a->suspected = 0;
        a->is_gone |= a->records >= GONE_RECORDS_MIN && a->records > GONE_FACTOR * a->longest;
    }
}

void cnk_view_absences_conclude(view_absences *all, view_counts *counts) {
    char names[NAMES_BYTES] = "";
    size_t len = 0;

    for (view_absence *a = all->at; a < all->at + all->count; a++) {
        a->suspected = 0;
        if (a->is_gone && len + strlen(a->name) + sizeof ", " <= sizeof names)
            len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len > 0 ? ", " : "", a->name);
    }

    cnk_view_gap_end(counts, VIEW_GAP_FIELDS);
    if (len > 0)
        cnk_view_gap_note(counts, VIEW_GAP_FIELDS,
                          "reads %s, which its newest records lack. If the field was renamed, use CREATE OR REPLACE.",
                          names);
}
