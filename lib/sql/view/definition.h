/* A view's definition (V1): the options of its topic, and the tables of its statement. */
#ifndef CNK_VIEW_DEFINITION_H
#define CNK_VIEW_DEFINITION_H

#include "broker/core/broker.h"
#include "node/runtime/caller.h"
#include "platform/base/json.h"
#include "replication/meta/view_topic.h"
#include "sql/view/succession.h"

#define VIEW_TABLES                                                                                                    \
    CNK_VIEW_TABLES /* JSON: [{topic, id, followed, fields, slot, since, shape, types, revised, resolves}], in order */
#define VIEW_DIALECT "view.dialect"   /* without it, the view runs as in the release that made it (V12) */
#define VIEW_CHECKED "checked"        /* the dialect of new views. With any other, a view is pinned (V34) */
#define VIEW_STRICT " strict"         /* behind the dialect of a strict view (V24) */
#define VIEW_RESOLVES " resolves"     /* likewise, behind that, if a table resolves (V28) */
#define VIEW_COLUMNS CNK_VIEW_COLUMNS /* as sql/engine/stored_types.h has it (V25) */
/* JSON: [{topic, field, had}], the fields that had fractions when the query was stored, or else "dates" or "numbers". */
#define VIEW_DECIMALS CNK_VIEW_DECIMALS
#define VIEW_UNREADABLE "view.unreadable"
#define VIEW_GRACE "view.grace"
#define VIEW_IDLE "view.idle"
#define VIEW_START CNK_VIEW_START /* the first checkpoint with the present sources and windows */
#define VIEW_OWNER "view.owner"   /* empty: the admin key or the host program */
#define VIEW_OWNER_HOST "view.owner.host"
#define VIEW_FAILED "view.failed" /* the name of the run that failed */
#define VIEW_SKIP "view.skip"     /* the name of a run to leave out */

enum { VIEW_TRAITS_MAX = 1024 };

typedef struct view_table {
    const char *topic;
    cnk_uuid id;
    bool followed;     /* else each run reads all of it */
    bool resolves;     /* its topic had sql.reader.schema=latest when the query was stored */
    uint32_t slot;     /* the `table` of its inputs. It stays when a new query moves the table */
    const char *shape; /* of its windows; NULL: the view is older than this member */
    const char **fields;
    size_t field_count;
} view_table;

typedef struct view_definition {
    cnk_arena arena; /* has all texts */
    const char *query;
    cnk_sql_dialect dialect;
    const char *columns; /* the list of VIEW_COLUMNS; NULL: the types of its rows are unknown */
    bool is_pinned, is_strict, nulls_unreadable;
    bool is_revised;        /* its query was stored by 0.1.5 or later (V26, V29) */
    cnk_sql_traits *traits; /* the stored ones, and what the runs have learned since the load */
    size_t traits_count;
    view_lineage lineage;
    view_rules rules;
    view_table tables[CNK_SQL_TABLES_MAX];
    cnk_sql_topic sources[CNK_SQL_TABLES_MAX]; /* of a strict view: the types of each table's fields */
    size_t table_count;
} view_definition;

void cnk_view_definition_init(view_definition *definition);
const char *cnk_view_definition_copy(view_definition *definition, cnk_text text); /* NULL: no memory */

/* These fail with ENOMEM, or with EINVAL and a sentence. */
int cnk_view_rules_read_times(view_rules *rules, cnk_text grace, cnk_text idle, chronik_error *err);
int cnk_view_definition_read_windows(view_definition *definition, const cnk_sql *sql, chronik_error *err);
int cnk_view_definition_of_statement(view_definition *definition, const cnk_sql *sql, chronik_error *err); /* no ids */
int cnk_view_definition_of_topic(view_definition *definition, const cnk_meta_topic *topic,
                                 chronik_error *err); /* no windows */
/* Checks the sources, and the owner's right to read them. Returns the number of followed partitions. Shard 0's thread. */
int cnk_view_definition_check(const view_definition *definition, const cnk_meta_image *image, const cnk_context *owner,
                              chronik_error *err);
/* Checks that the owner may write the view's topic (V22). Returns 0, or `error` with a sentence. Shard 0's thread. */
int cnk_view_owner_check(const cnk_context *owner, const char *view, int error, chronik_error *err);

void cnk_view_definition_put_tables(const view_definition *definition, cnk_writer *to);
/* Notes what the statement knows of the values of its fields, so that the next one need not guess. ENOMEM. */
int cnk_view_definition_learn(view_definition *definition, const cnk_sql *sql);
void cnk_view_definition_put_decimals(const view_definition *definition, cnk_writer *to);
/* Returns the followed table with this slot, or NULL. */
const view_table *cnk_view_definition_table(const view_definition *definition, uint32_t slot);
/* Returns the first table of this topic, or NULL. */
const view_table *cnk_view_definition_topic(const view_definition *definition, const char *topic);
/* Returns true if a view with these rules follows that table of its statement. */
bool cnk_view_follows(const view_rules *rules, const cnk_sql_table *table);

/* Returns the request that runs the definition's query. */
cnk_sql_request cnk_view_request_of(const view_definition *definition);
int64_t cnk_view_number_of(const cnk_meta_topic *topic);
/* Takes the values of the options view.owner and view.owner.host, which may be NULL. Shard 0's thread. */
void cnk_view_owner_init(cnk_runtime_caller *caller, cnk_runtime *rt, const char *owner, const char *host);

/* Returns true if clients see all topics that the view reads. */
bool cnk_view_definition_has_sources(const view_definition *d, const cnk_meta_image *image);

/* Returns the least delete.retention.ms of the compacted topics that the view follows, or VIEW_NEVER. */
int64_t cnk_view_definition_tombstones_ms(const view_definition *d, const cnk_meta_image *image);

/* Part of the stored reason of a pause, by which the view's runner knows that it may end that pause (V20). */
#define VIEW_AWAITS_RESTORE "The view goes on if that topic is restored."
bool cnk_view_awaits_restore(const cnk_meta_topic *view);
/* Returns why the view is paused, or NULL. A restore or a purge outdates the stored reason, so it may be made in `room`. */
const char *cnk_view_pause_reason(const cnk_meta_topic *view, const view_definition *d, const cnk_meta_image *image,
                                  chronik_error *room);

#endif
