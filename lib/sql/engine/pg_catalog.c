/* The tables of pg_catalog and information_schema. Each is a SELECT of ours, which is bound like a subquery of the user's.
 * Every topic is a table of the schema public. */
#include "sql/engine/binder.h"
#include "sql/engine/pg_forms.h"

enum { FIRST_OID = 12000 }; /* of these tables; those of topics are greater */

#define PG "pg_catalog"
#define INFORMATION "information_schema"

static const sql_pg_table tables[] = {
    {PG, "pg_class",
     "SELECT oid, topic relname, 2200 relnamespace, 0 reltype, 0 reloftype, 10 relowner, 2 relam, 0 reltablespace, "
     "0 relpages, -1::float reltuples, 0 reltoastrelid, false relhasindex, false relisshared, 'p' relpersistence, "
     "'r' relkind, 0 relchecks, false relhasrules, false relhastriggers, false relhassubclass, false "
     "relrowsecurity, false relforcerowsecurity, true relispopulated, 'd' relreplident, false relispartition, NULL "
     "relacl, NULL reloptions, NULL relpartbound",
     SQL_PG_TOPICS},
    {PG, "pg_attribute",
     "SELECT oid attrelid, name attname, type_oid atttypid, -1 attstattarget, bytes attlen, number attnum, 0 "
     "attndims, -1 atttypmod, 'p' attstorage, '' attcompression, never_null attnotnull, false atthasdef, '' "
     "attidentity, '' attgenerated, false attisdropped, true attislocal, 0 attinhcount, collation attcollation, NULL "
     "attacl, NULL attoptions, NULL attfdwoptions",
     SQL_PG_COLUMNS},
    {PG, "pg_type",
     "SELECT oid, name typname, 11 typnamespace, 10 typowner, bytes typlen, 'b' typtype, true typisdefined, "
     "','::pg_char "
     "typdelim, 0 typrelid, element typelem, array_oid typarray, CASE element WHEN 0 THEN name || 'in' ELSE 'array_in' "
     "END typinput, 'p' typstorage, false "
     "typnotnull, 0 typbasetype, -1 typtypmod, 0 typndims, collation typcollation, NULL typdefault, category "
     "typcategory, "
     "CASE element WHEN 0 THEN name || 'out' ELSE 'array_out' END typoutput",
     SQL_PG_TYPES},
    {PG, "pg_namespace",
     "SELECT column1 oid, column2 nspname, 10 nspowner, NULL nspacl FROM (VALUES (11, 'pg_catalog'), (2200, "
     "'public'), (11999, 'information_schema'))",
     SQL_PG_NONE},
    {PG, "pg_database",
     "SELECT 1 oid, current_database() datname, 10 datdba, 6 encoding, 'c' datlocprovider, false datistemplate, "
     "true datallowconn, -1 datconnlimit, 1663 dattablespace, 'C' datcollate, 'C' datctype, NULL daticulocale, NULL "
     "datacl",
     SQL_PG_NONE},
    {PG, "pg_roles",
     "SELECT 9 oid, current_user rolname, false rolsuper, true rolinherit, false rolcreaterole, false rolcreatedb, "
     "true rolcanlogin, false rolreplication, -1 rolconnlimit, NULL rolvaliduntil, false rolbypassrls",
     SQL_PG_NONE},
    {PG, "pg_tablespace", "SELECT 1663 oid, 'pg_default' spcname", SQL_PG_NONE},
    {PG, "pg_am", "SELECT 2 oid, 'heap' amname, 't' amtype", SQL_PG_NONE},
    {PG, "pg_settings", "SELECT name, setting", SQL_PG_SETTINGS},
    {PG, "pg_cursors", "SELECT name", SQL_PG_CURSORS},
    {PG, "pg_tables",
     "SELECT 'public' schemaname, topic tablename, 'chronik' tableowner, NULL tablespace, false hasindexes, false "
     "hasrules, false hastriggers, false rowsecurity",
     SQL_PG_TOPICS},
    {INFORMATION, "schemata",
     "SELECT current_database() catalog_name, nspname schema_name, 'chronik' schema_owner FROM "
     "pg_catalog.pg_namespace",
     SQL_PG_NONE},
    {INFORMATION, "tables",
     "SELECT current_database() table_catalog, 'public' table_schema, topic table_name, 'BASE TABLE' table_type, "
     "'NO' is_insertable_into",
     SQL_PG_TOPICS},
    {INFORMATION, "columns",
     "SELECT current_database() table_catalog, 'public' table_schema, topic table_name, name column_name, number "
     "ordinal_position, NULL column_default, CASE WHEN never_null THEN 'NO' ELSE 'YES' END is_nullable, type_title "
     "data_type, NULL::int character_maximum_length, NULL::int numeric_precision, NULL::int numeric_scale, "
     "NULL::int datetime_precision, 'pg_catalog' udt_schema, type_name udt_name, 'NO' is_identity, 'NEVER' "
     "is_generated, 'NO' is_updatable",
     SQL_PG_COLUMNS},
    {PG, "pg_attrdef", "oid adrelid adnum adbin", SQL_PG_NONE},
    {PG, "pg_auth_members", "roleid member grantor admin_option", SQL_PG_NONE},
    /* Texts sort by bytes. postgres_fdw must know that, or it takes our order for that of its own database. */
    {PG, "pg_collation",
     "SELECT 950 oid, 'C' collname, 11 collnamespace, 10 collowner, 'c' collprovider, true collisdeterministic, -1 "
     "collencoding, 'C' collcollate, 'C' collctype, NULL colliculocale",
     SQL_PG_NONE},
    {PG, "pg_constraint", "oid conname connamespace contype conrelid contypid conindid confrelid conkey confkey",
     SQL_PG_NONE},
    {PG, "pg_conversion", "oid conname conforencoding contoencoding", SQL_PG_NONE},
    {PG, "pg_depend", "classid objid objsubid refclassid refobjid refobjsubid deptype", SQL_PG_NONE},
    {PG, "pg_description", "objoid classoid objsubid description", SQL_PG_NONE},
    {PG, "pg_enum", "oid enumtypid enumsortorder enumlabel", SQL_PG_NONE},
    {PG, "pg_extension", "oid extname extnamespace extversion", SQL_PG_NONE},
    {PG, "pg_index", "indexrelid indrelid indisunique indisprimary indisvalid indkey", SQL_PG_NONE},
    {PG, "pg_indexes", "schemaname tablename indexname indexdef", SQL_PG_NONE},
    {PG, "pg_inherits", "inhrelid inhparent inhseqno", SQL_PG_NONE},
    {PG, "pg_matviews", "schemaname matviewname definition", SQL_PG_NONE},
    {PG, "pg_opclass", "oid opcname opcdefault", SQL_PG_NONE},
    {PG, "pg_policies", "schemaname tablename policyname", SQL_PG_NONE},
    {PG, "pg_policy", "oid polname polrelid", SQL_PG_NONE},
    {PG, "pg_proc", "oid proname pronamespace prokind", SQL_PG_NONE},
    {PG, "pg_publication", "oid pubname", SQL_PG_NONE},
    {PG, "pg_range", "rngtypid rngsubtype rngmultitypid", SQL_PG_NONE},
    {PG, "pg_rewrite", "oid rulename ev_class", SQL_PG_NONE},
    {PG, "pg_sequence", "seqrelid seqtypid", SQL_PG_NONE},
    {PG, "pg_shdescription", "objoid classoid description", SQL_PG_NONE},
    {PG, "pg_statistic_ext", "oid stxrelid stxname", SQL_PG_NONE},
    {PG, "pg_trigger", "oid tgrelid tgname", SQL_PG_NONE},
    {PG, "pg_views", "schemaname viewname definition", SQL_PG_NONE},
    {INFORMATION, "key_column_usage", "constraint_schema constraint_name table_schema table_name column_name",
     SQL_PG_NONE},
    {INFORMATION, "table_constraints", "constraint_schema constraint_name table_schema table_name constraint_type",
     SQL_PG_NONE},
    {INFORMATION, "views", "table_catalog table_schema table_name view_definition", SQL_PG_NONE},
};
enum { COUNT = sizeof tables / sizeof *tables };

const sql_pg_table *cnk_sql_pg_table_find(const char *schema, const char *name) {
    for (const sql_pg_table *it = tables; it < tables + COUNT; it++)
        if (strcmp(schema ? schema : PG, it->schema) == 0 && cnk_sql_names_match(name, it->name)) return it;
    return NULL;
}

static bool is_always_empty(const sql_pg_table *table) { return table && strncmp(table->text, "SELECT", 6) != 0; }

static void give_no_rows(sql_tree *t, sql_select *s, sql_exprs results) {
    *s = (sql_select){.at = s->at, .results = results, .has_no_rows = true};
    s->where = cnk_sql_expr(t, EXPR_BOOLEAN, s->at, "FALSE");
}

static void add_null(sql_tree *t, const char *at, const char *name, sql_exprs *results) {
    sql_expr *result = cnk_sql_expr_result(t, cnk_sql_expr(t, EXPR_NULL, at, ""), name);
    result->is_alias = true;
    cnk_sql_exprs_add(t, results, result);
}

sql_query *cnk_sql_pg_empty_query(sql_tree *t, const sql_from *f, const sql_pg_table *table) {
    if (!is_always_empty(table)) return NULL;
    sql_select *empty = cnk_sql_select(t, f->at);
    sql_exprs results = {0};
    for (sql_lexer l = cnk_sql_lex(cnk_text_of(table->text)); l.kind != SQL_END; cnk_sql_lex_next(&l))
        add_null(t, f->at, cnk_sql_tree_text(t, l.text), &results);
    give_no_rows(t, empty, results);
    return cnk_sql_query_of(t, empty);
}

uint32_t cnk_sql_pg_table_oid(const sql_budget *b, const char *schema, const char *name) {
    const sql_pg_table *table = cnk_sql_pg_table_find(schema, name);
    cnk_sql_topic topic;
    if (table) return FIRST_OID + (uint32_t)(table - tables);
    for (size_t i = 0; (!schema || strcmp(schema, "public") == 0) && b->host->describe(b->arg, i, &topic); i++)
        if (strcmp(name, topic.name) == 0) return topic.oid;
    return 0;
}

void cnk_sql_pg_check_with(sql_tree *t, const char *at, const char *name) {
    if (t->request->session && cnk_sql_pg_table_find(NULL, name))
        cnk_sql_refuse(t, at, "pg_catalog has a table %.60s" SQL_PLACE ". Give the table of WITH another name", name);
}

/* ---- SELECTs that have no rows -------------------------------------------------------------------------------------- */

static bool is_empty(const sql_from *f) {
    if (f->kind == FROM_QUERY) return f->query->first->has_no_rows && !f->query->first->next;
    return f->kind == FROM_NAME && is_always_empty(cnk_sql_pg_table_find(f->schema, f->name));
}

static bool joins_no_rows(const sql_from *first) {
    bool has_none = false;
    for (const sql_from *f = first; f; f = f->next) {
        if (f->join == JOIN_RIGHT || f->join == JOIN_FULL) return false;
        has_none |= f->join != JOIN_LEFT && is_empty(f);
    }
    return has_none;
}

/* Aggregates without GROUP BY give a row, and `*` needs the tables for its columns. */
void cnk_sql_pg_prune(sql_tree *t, sql_select *s) {
    sql_exprs results = {0};
    if (!t->request->session || !cnk_sql_ok(t->budget) || !joins_no_rows(s->from)) return;

    sql_from *starred = NULL;
    for (size_t i = 0; i < s->results.count; i++) {
        sql_expr *result = s->results.at[i];
        if (!s->groups.count && (s->having || cnk_sql_has_aggregate(t, result))) return;
        if (result->kind == EXPR_STAR) {
            starred = s->from;
            cnk_sql_exprs_add(t, &results, result);
        } else {
            add_null(t, result->at, result->name, &results);
        }
    }

    give_no_rows(t, s, results);
    s->from = starred;
    for (sql_from *f = starred; f; f = f->next) f->on = NULL;
}
