/* The newest records give a table its first facts, and so the columns of `*`. */
#include "sql/engine/sample.h"

#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/declared.h"
#include "sql/engine/feed.h"
#include "sql/engine/fields.h"
#include "sql/engine/guess.h"
#include "sql/engine/stored_types.h"
#include "sql/engine/tree.h"

static unsigned type_bit(cnk_json_type type, cnk_text text) {
    switch (type) {
    case CNK_JSON_NULL: return 1 << CNK_SQL_NULL;
    case CNK_JSON_STRING: return 1 << CNK_SQL_TEXT;
    case CNK_JSON_NUMBER: return 1u << cnk_sql_value_of_number(text).type;
    case CNK_JSON_TRUE:
    case CNK_JSON_FALSE: return 1 << CNK_SQL_INTEGER;
    default: return 1 << CNK_SQL_BLOB;
    }
}

static uint16_t traits_of(cnk_json_type type, cnk_text text) {
    cnk_sql_value v = {.type = CNK_SQL_BLOB, .text = {type == CNK_JSON_TRUE || type == CNK_JSON_FALSE ? "t" : "{", 1}};
    if (type == CNK_JSON_ARRAY) v.text.p = "[";
    if (type == CNK_JSON_STRING) v = cnk_sql_text(text.p, text.len);
    if (type == CNK_JSON_NUMBER) v = cnk_sql_value_of_number(text);
    if (type == CNK_JSON_NULL) v.type = CNK_SQL_NULL;
    return cnk_sql_traits_of(&v);
}

static void note_value(sql_fact *fact, cnk_json_type type, cnk_text text) {
    const uint16_t traits = traits_of(type, text);
    fact->sampled |= (uint8_t)type_bit(type, text);
    fact->traits |= traits;

    if (traits & CNK_SQL_HAS_FRACTIONS) {
        fact->has_long_numbers |= text.len > SQL_DOUBLE_DIGITS && cnk_sql_is_too_long(text);
        fact->loses_digits |= fact->has_long_numbers || cnk_sql_is_padded(text);
    }
}

static void show_members(sql_budget *b, sql_table *t, cnk_text valid) {
    uint8_t room[6 * SQL_NAME_BYTES_MAX];
    cnk_json json;
    cnk_json_open(&json, valid.p, valid.len);
    for (cnk_json_type type; cnk_sql_work(b, 50) && (type = cnk_json_next(&json)) > CNK_JSON_END;) {
        t->has_nested_lists |= type == CNK_JSON_ARRAY;
        if (type != CNK_JSON_NAME || json.depth != 1) continue;
        cnk_text name = json.text;
        if (json.escaped && name.len <= sizeof room)
            name = (cnk_text){(const char *)room, cnk_json_unescape(name, room)};
        type = cnk_json_next(&json);
        sql_fact *fact = cnk_sql_fact_show(b, t, name);
        if (fact) note_value(fact, type, json.text);
        if (fact && fact->has_long_numbers && t->is_checked) fact->traits |= 1 << CNK_SQL_BLOB;
    }
}

typedef struct sampling {
    sql_feed feed;
    sql_table *table;
} sampling;

static void take_type(const cnk_sql_scan *scan, cnk_text path, const char *type) {
    const sampling *s = (const sampling *)((const char *)scan - offsetof(sampling, feed.scan.about));
    sql_declared_field *field = cnk_sql_declared_add(s->feed.budget, s->table, path);
    if (field) field->is_open |= !type;
    if (!field || !type) return;

    sql_lexer l = cnk_sql_lex(cnk_text_of(type));
    const sql_pg_type *named = cnk_sql_pg_type_take(&l);
    cnk_sql_declared_state(field, named->type, named->oid);
}

static void read_sample(sql_budget *b, sql_table *t) {
    static const uint16_t value = SQL_DECODED_VALUE, wanted[] = {SQL_KEY, SQL_DECODED_VALUE};
    /* Readers get a table of their own, since `t` grows while they run. */
    sql_column columns[SQL_FIRST_FIELD] = {0};
    sql_table plain = {.about = {.topic = t->about.topic}, .columns = columns, .column_count = SQL_FIRST_FIELD};
    sampling s = {{.budget = b, .scan = cnk_sql_scan_of(&plain, (sql_columns){wanted, 2})}, t};
    sql_feed *feed = &s.feed;
    cnk_sql_value row[SQL_FIRST_FIELD] = {0};
    sql_fields none = {0};
    feed->scan.about.sample = plain.compares_keys = true;
    const bool needs_values = t->declared && cnk_sql_declared_needs_values(t->declared);
    if (t->declared && !t->declared->is_fixed) feed->scan.about.take_type = take_type;
    if (!cnk_sql_feed_open(feed)) return;
    while (cnk_sql_feed_next(feed, row)) {
        const int rc = row[value].type == CNK_SQL_NULL ? 0 : cnk_sql_fields_read(&none, row[value].text);
        if (!cnk_sql_accept(b, rc, NULL) || rc != 1) continue;
        show_members(b, t, cnk_sql_behind_schema(row[value].text));
        if (needs_values) cnk_sql_declared_sample(b, t, cnk_sql_behind_schema(row[value].text));
    }
    cnk_sql_fields_free(&none);
    cnk_sql_feed_close(feed);
    t->key_formats[0] = plain.key_formats[0];
}

void cnk_sql_sample_decoded_keys(sql_budget *b, sql_table *t) {
    static const uint16_t key = SQL_DECODED_KEY;
    sql_column columns[SQL_FIRST_FIELD] = {0};
    sql_table plain = {.about = {.topic = t->about.topic}, .columns = columns, .column_count = SQL_FIRST_FIELD};
    sql_feed feed = {.budget = b, .scan = cnk_sql_scan_of(&plain, (sql_columns){&key, 1})};
    feed.scan.about.sample = plain.compares_keys = true;

    if (cnk_sql_feed_open(&feed)) (void)cnk_sql_feed_refill(&feed);
    cnk_sql_feed_close(&feed);
    t->key_formats[1] = plain.key_formats[1];
}

bool cnk_sql_sample(sql_budget *b, sql_table *t) {
    const char *name;
    if (!b->host->field) read_sample(b, t);
    for (size_t i = 0; b->host->field && (name = b->host->field(b->arg, t->about.topic, i)) != NULL; i++)
        (void)cnk_sql_fact_show(b, t, cnk_text_of(name));
    const char **fields = cnk_sql_pool_take(b, &t->pool, t->fact_count * sizeof *fields);
    for (size_t i = 0; fields && i < t->fact_count; i++) fields[i] = t->facts[i].path;
    t->about.fields = fields;
    t->about.field_count = t->fact_count;
    return cnk_sql_ok(b);
}

cnk_sql_topic cnk_sql_topic_named(const sql_budget *b, const char *wanted) {
    cnk_sql_topic topic = {0};
    const char *name;
    size_t i = 0;

    while (b->host->describe && (name = b->host->topic(b->arg, i)) != NULL && strcmp(name, wanted) != 0) i++;
    if (b->host->describe) (void)b->host->describe(b->arg, i, &topic);
    return topic;
}

static void declare_by_topic(sql_budget *b, sql_table *t, const cnk_sql_topic *topic) {
    cnk_text name;
    const sql_pg_type *type;
    t->declared->is_view = topic->types != NULL;
    cnk_sql_stored_types_read(b, t, topic->types);

    for (sql_lexer l = cnk_sql_lex(cnk_text_of(topic->columns)); cnk_sql_declaration_take(&l, &name, &type);) {
        if (t->fixes_star && !cnk_sql_fact_show(b, t, name)) continue;

        sql_declared_field *field = cnk_sql_declared_add(b, t, name);
        if (!field) continue;
        field->type = type->type;
        field->is_uuid = type->oid == SQL_OID_UUID;
        field->is_narrow = cnk_sql_oid_is_narrow(type->oid);
    }
}

/* A comparison of keys needs their format, so `_key` may only be a result. */
bool cnk_sql_sample_is_needless(sql_tree *t) {
    static const char *const parts[] = {"_topic", "_partition", "_offset", "_timestamp", "_value", "_headers"};
    const sql_select *s = t->query->first;
    const cnk_sql_request *r = t->request;
    if (!t->budget->is_checked || r->for_view || r->defines_view || t->queries->next || s->next) return false;
    if (!s->from || s->from->next || s->from->kind != FROM_NAME) return false;

    size_t needless = 0;
    for (size_t i = 0; i < s->results.count; i++) {
        if (s->results.at[i]->kind == EXPR_STAR) return false;

        const sql_expr *value = cnk_sql_expr_value(s->results.at[i]);
        needless += value->kind == EXPR_NAME && strcmp(value->name, "_key") == 0;
    }
    for (size_t i = 0; i < t->names.count; i++)
        for (size_t k = 0; k < sizeof parts / sizeof *parts; k++)
            needless += strcmp(t->names.at[i]->name, parts[k]) == 0;
    return needless == t->names.count;
}

/* The host still checks that the statement may read the topic, even if no scan follows. */
static bool sample_nothing(sql_budget *b, sql_table *t) {
    sql_feed feed = {.budget = b, .scan = cnk_sql_scan_of(t, (sql_columns){NULL, 0})};
    feed.scan.about.sample = true;
    feed.scan.about.partition_max = -1;

    (void)cnk_sql_feed_open(&feed);
    cnk_sql_feed_close(&feed);
    return cnk_sql_ok(b);
}

/* In a session, the option's columns are the table's first facts, and the only ones that `*` shows. */
bool cnk_sql_sample_declared(const sql_catalog *c, sql_table *t) {
    sql_budget *b = c->budget;
    const cnk_sql_request *r = c->request;
    const cnk_sql_topic topic = cnk_sql_topic_named(b, t->about.topic);
    t->declared = cnk_sql_pool_take(b, &t->pool, sizeof *t->declared);
    if (!t->declared) return false;
    if (c->only_lists && !topic.is_readable) return true;

    t->declared->applies = c->has_session || (r && r->is_strict);
    t->declared->is_fixed = r && r->source_count > 0;
    if (!t->declared->is_fixed) declare_by_topic(b, t, &topic);
    for (size_t i = 0; r && i < r->source_count; i++)
        if (strcmp(r->sources[i].name, t->about.topic) == 0) cnk_sql_stored_types_read(b, t, r->sources[i].types);

    const size_t count = t->fact_count;
    if (!cnk_sql_ok(b) || (count > 0 && c->only_lists)) return cnk_sql_ok(b);
    if (c->skips_samples) return sample_nothing(b, t);
    if (!cnk_sql_sample(b, t) || count == 0) return cnk_sql_ok(b);
    for (size_t i = count; i < t->fact_count; i++) t->facts[i].is_shown = false;
    t->shown_count = count;
    t->lacks_fields = false;
    t->declared->fills_star = true;
    return true;
}

bool cnk_sql_survey(sql_budget *b, sql_table *t) {
    sql_feed feed = {.budget = b, .scan = cnk_sql_scan_of(t, (sql_columns){NULL, 0})};
    feed.scan.only_looks = true;
    if (!cnk_sql_feed_open(&feed)) return false;
    while (cnk_sql_feed_refill(&feed)) feed.rows_left = 0;
    cnk_sql_feed_close(&feed);
    return cnk_sql_ok(b) && cnk_sql_guesses_end(b, t);
}
