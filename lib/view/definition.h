/* A view's definition (V1): the options of its topic, and the tables of its statement. */
#ifndef CNK_VIEW_DEFINITION_H
#define CNK_VIEW_DEFINITION_H

#include "base/json.h"
#include "broker/broker.h"
#include "meta/view_topic.h"
#include "sql/sql.h"
#include "view/state.h"

#define VIEW_TABLES "view.tables" /* JSON: [{topic, id, followed, fields}], in the statement's order */
#define VIEW_GRACE "view.grace"
#define VIEW_IDLE "view.idle"
#define VIEW_START "view.start" /* the first checkpoint */
#define VIEW_OWNER "view.owner" /* empty: the admin key or the host program */
#define VIEW_OWNER_HOST "view.owner.host"
#define VIEW_FAILED "view.failed" /* the name of the run that failed */
#define VIEW_SKIP "view.skip"     /* the name of a run to leave out */

typedef struct view_table {
    const char *topic;
    cnk_uuid id;
    bool followed; /* else each run reads all of it */
    const char **fields;
    size_t field_count;
} view_table;

typedef struct view_definition {
    cnk_arena arena; /* has all texts */
    const char *query, *start;
    view_rules rules;
    view_table tables[CNK_SQL_TABLES_MAX];
    size_t table_count;
} view_definition;

void cnk_view_definition_init(view_definition *definition);
const char *cnk_view_definition_copy(view_definition *definition, cnk_text text); /* NULL: no memory */

/* These fail with ENOMEM, or with EINVAL and a sentence. */
int cnk_view_rules_read_times(view_rules *rules, cnk_text grace, cnk_text idle, chronik_error *err);
int cnk_view_rules_read_windows(view_rules *rules, const cnk_sql *sql, chronik_error *err);
int cnk_view_definition_of_statement(view_definition *definition, const cnk_sql *sql, chronik_error *err); /* no ids */
int cnk_view_definition_of_topic(view_definition *definition, const cnk_meta_topic *topic,
                                 chronik_error *err); /* no windows */
/* Checks the sources, and the owner's right to read them. Returns the number of followed partitions. Shard 0's thread. */
int cnk_view_definition_check(const view_definition *definition, const cnk_meta_image *image, const cnk_context *owner,
                              chronik_error *err);

void cnk_view_definition_put_tables(const view_definition *definition, cnk_writer *to);

#endif
