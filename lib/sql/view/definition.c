/* See definition.h. */
#include "sql/view/definition.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "replication/meta/position.h"
#include "sql/engine/stored_types.h"
#include "sql/engine/usage.h"

#define REFUSE(...) cnk_error(err, CHRONIK_EINVAL, 0, __VA_ARGS__)

void cnk_view_definition_init(view_definition *d) {
    *d = (view_definition){.dialect = CNK_SQL_UNTYPED, .is_pinned = true};
    cnk_arena_init(&d->arena, 4096, 0);
}

const char *cnk_view_definition_copy(view_definition *d, cnk_text text) {
    char *copy = cnk_arena_alloc(&d->arena, text.len + 1);
    if (!copy) return NULL;
    if (text.len > 0) memcpy(copy, text.p, text.len);
    copy[text.len] = 0;
    return copy;
}

static bool read_length(cnk_text text, int64_t *ret_ms) {
    return text.p && cnk_sql_duration_read(text, ret_ms) && *ret_ms <= VIEW_LENGTH_MAX_MS;
}

int cnk_view_rules_read_times(view_rules *rules, cnk_text grace, cnk_text idle, chronik_error *err) {
    rules->idle_ms = VIEW_NEVER;
    if (!read_length(grace, &rules->grace_ms)) return REFUSE("grace must be a length such as '2s'");
    if (cnk_text_is(idle, "never") || read_length(idle, &rules->idle_ms)) return 0;
    return REFUSE("idle must be a length such as '10s', or 'never'");
}

cnk_sql_request cnk_view_request_of(const view_definition *d) {
    return (cnk_sql_request){.text = cnk_text_of(d->query),
                             .dialect = d->dialect,
                             .is_pinned = d->is_pinned,
                             .is_strict = d->is_strict,
                             .shows_digits = d->is_strict,
                             .sources = d->sources,
                             .source_count = d->is_strict ? d->table_count : 0,
                             .may_restart = true,
                             .merges_partitions = d->is_revised,
                             .traits = d->traits,
                             .traits_count = d->traits_count,
                             .nulls_unreadable = d->nulls_unreadable,
                             .for_view = d->dialect != CNK_SQL_UNTYPED};
}

static bool has_windows(const cnk_sql_table *t) { return t->kind != CNK_SQL_TOPIC && t->kind != CNK_SQL_LATEST; }

bool cnk_view_follows(const view_rules *rules, const cnk_sql_table *t) {
    return rules->kind == VIEW_PLAIN ? t->kind == CNK_SQL_TOPIC : has_windows(t);
}

static int copy_zone(view_definition *d, const time_zone *zone) {
    const size_t bytes = sizeof *zone + zone->count * sizeof *zone->periods;
    void *copy = cnk_arena_alloc(&d->arena, bytes);
    d->rules.zone = copy ? memcpy(copy, zone, bytes) : NULL;
    return copy ? 0 : CHRONIK_ENOMEM;
}

static int check_plain(const cnk_sql *sql, size_t topics, chronik_error *err) {
    const char *part = cnk_sql_spans_rows(sql);
    if (part)
        return REFUSE("a view with %s needs a window, such as tumble(topic, _timestamp, '1m'). For running totals, "
                      "use Kafka Streams or Flink",
                      part);
    return topics == 1 ? 0
                       : REFUSE("a view without a window follows exactly one topic. Join a table of keys as "
                                "latest(topic), and topics of events in windows");
}

int cnk_view_definition_read_windows(view_definition *d, const cnk_sql *sql, chronik_error *err) {
    view_rules *rules = &d->rules;
    const cnk_sql_table *t, *first = NULL;
    size_t topics = 0;
    for (size_t i = 0; (t = cnk_sql_table_at(sql, i)); i++) {
        topics += t->kind == CNK_SQL_TOPIC;
        if (!has_windows(t)) continue;
        if (first && (first->kind == CNK_SQL_SESSION || t->kind == CNK_SQL_SESSION))
            return REFUSE("a view with session() can have no other windows");
        if (first && !cnk_sql_windows_are_same(first, t))
            return REFUSE("all windows of a view need the same size and step, and the same offset and zone. For joins "
                          "across windows, use Kafka "
                          "Streams or Flink");
        first = t;
    }
    rules->kind = !first ? VIEW_PLAIN : first->kind == CNK_SQL_SESSION ? VIEW_SESSIONS : VIEW_WINDOWS;
    if (!first) return check_plain(sql, topics, err);
    rules->size_ms = first->size_ms;
    rules->step_ms = rules->kind == VIEW_SESSIONS ? VIEW_STEP_MIN_MS : first->step_ms;
    if (rules->step_ms < VIEW_STEP_MIN_MS || rules->size_ms > VIEW_LENGTH_MAX_MS)
        return REFUSE("a view's windows need a step of at least 1 second, and a size of at most 10 years");
    if (rules->kind == VIEW_WINDOWS &&
        (rules->size_ms % rules->step_ms || rules->size_ms / rules->step_ms > VIEW_STEPS_MAX))
        return REFUSE("the size of a view's windows must be 1 to %d whole steps", VIEW_STEPS_MAX);
    rules->offset_ms = first->offset_ms;
    return first->zone ? copy_zone(d, first->zone) : 0;
}

static const char *text_of(view_definition *d, const cnk_sql_table *table,
                           void (*put)(const cnk_sql_table *table, cnk_writer *to)) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    put(table, &w);
    const char *text = w.error ? NULL : cnk_view_definition_copy(d, (cnk_text){(const char *)w.data, w.len});
    cnk_writer_free(&w);
    return text;
}

int cnk_view_definition_of_statement(view_definition *d, const cnk_sql *sql, chronik_error *err) {
    const int rc = cnk_view_definition_read_windows(d, sql, err);
    for (const cnk_sql_table *from; rc == 0 && (from = cnk_sql_table_at(sql, d->table_count));) {
        view_table *t = &d->tables[d->table_count];
        t->slot = (uint32_t)d->table_count++;
        t->followed = cnk_view_follows(&d->rules, from);
        t->shape = text_of(d, from, cnk_sql_table_put_shape);
        t->topic = cnk_view_definition_copy(d, cnk_text_of(from->topic));
        t->fields = cnk_arena_alloc(&d->arena, (from->field_count + 1) * sizeof *t->fields);
        t->field_count = from->field_count;
        const char *types = d->is_strict ? text_of(d, from, cnk_sql_stored_types_put_fields) : "";
        d->sources[t - d->tables] = (cnk_sql_topic){.name = t->topic, .types = types};
        if (!t->topic || !t->fields || !t->shape || !types) return CHRONIK_ENOMEM;
        for (size_t i = 0; i < t->field_count; i++)
            if (!(t->fields[i] = cnk_view_definition_copy(d, cnk_text_of(from->fields[i])))) return CHRONIK_ENOMEM;
    }
    return rc;
}

void cnk_view_definition_put_tables(const view_definition *d, cnk_writer *to) {
    cnk_json_array(to, NULL);
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        char id[CNK_UUID_TEXT_SIZE];
        cnk_uuid_format(&t->id, id);
        cnk_json_object(to, NULL);
        cnk_json_string(to, "topic", t->topic);
        cnk_json_string(to, "id", id);
        cnk_json_bool(to, "followed", t->followed);
        if (t->resolves) cnk_json_bool(to, "resolves", true);
        cnk_json_array(to, "fields");
        for (size_t i = 0; i < t->field_count; i++) cnk_json_string(to, NULL, t->fields[i]);
        cnk_json_array_end(to);
        if (d->is_strict) cnk_json_string(to, "types", d->sources[t - d->tables].types);
        if (d->is_revised) cnk_json_bool(to, "revised", true);
        if (t->followed) {
            cnk_json_uint(to, "slot", t->slot);
            cnk_json_uint(to, "since", (uint64_t)d->lineage.since[t->slot]);
            cnk_json_string(to, "shape", t->shape);
        }
        cnk_json_object_end(to);
    }
    cnk_json_array_end(to);
}

static int add_traits(view_definition *d, const char *topic, const char *path, uint16_t bits) {
    size_t at = 0;
    while (at < d->traits_count && (strcmp(d->traits[at].path, path) != 0 || strcmp(d->traits[at].topic, topic) != 0))
        at++;
    if (at < d->traits_count) d->traits[at].bits |= bits;
    if (at < d->traits_count || at == VIEW_TRAITS_MAX || bits == 0) return 0;
    if (!d->traits) d->traits = cnk_arena_alloc(&d->arena, VIEW_TRAITS_MAX * sizeof *d->traits);
    const cnk_sql_traits added = {cnk_view_definition_copy(d, cnk_text_of(topic)),
                                  cnk_view_definition_copy(d, cnk_text_of(path)), bits};
    if (!d->traits || !added.topic || !added.path) return CHRONIK_ENOMEM;
    d->traits[d->traits_count++] = added;
    return 0;
}

int cnk_view_definition_learn(view_definition *d, const cnk_sql *sql) {
    const cnk_sql_table *table;
    const char *path;
    bool seen;
    int rc = 0;
    for (size_t n = 0; d->dialect != CNK_SQL_UNTYPED && (table = cnk_sql_table_at(sql, n)); n++)
        for (size_t it = 0; rc == 0 && (path = cnk_sql_table_next_field(table, &it, &seen));)
            rc = add_traits(d, table->topic, path, cnk_sql_table_traits(table, it));
    return rc;
}

static void put_trait(const cnk_sql_traits *field, const char *had, cnk_writer *to) {
    cnk_json_object(to, NULL);
    cnk_json_string(to, "topic", field->topic);
    cnk_json_string(to, "field", field->path);
    if (had) cnk_json_string(to, "had", had);
    cnk_json_object_end(to);
}

/* An entry without "had" stands for fractions. Other numbers matter only beside dates. */
void cnk_view_definition_put_decimals(const view_definition *d, cnk_writer *to) {
    bool has_dates = false;
    for (size_t i = 0; i < d->traits_count; i++) has_dates |= (d->traits[i].bits & CNK_SQL_HAS_DATES) != 0;
    cnk_json_array(to, NULL);
    for (size_t i = 0; i < d->traits_count; i++) {
        const cnk_sql_traits *it = &d->traits[i];
        if (it->bits & CNK_SQL_HAS_FRACTIONS) put_trait(it, NULL, to);
        if (it->bits & CNK_SQL_HAS_DATES) put_trait(it, "dates", to);
        if (it->bits & CNK_SQL_HAS_NUMBERS && has_dates) put_trait(it, "numbers", to);
    }
    cnk_json_array_end(to);
}

const view_table *cnk_view_definition_table(const view_definition *d, uint32_t slot) {
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++)
        if (t->followed && t->slot == slot) return t;
    return NULL;
}

const view_table *cnk_view_definition_topic(const view_definition *d, const char *topic) {
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++)
        if (strcmp(t->topic, topic) == 0) return t;
    return NULL;
}

static const cnk_json_value *member(const cnk_json_value *object, const char *name, cnk_json_type type) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && value->type == type ? value : NULL;
}

static int read_table(view_definition *d, const cnk_json_value *from) {
    const cnk_json_value *topic = member(from, "topic", CNK_JSON_STRING), *id = member(from, "id", CNK_JSON_STRING);
    const cnk_json_value *fields = member(from, "fields", CNK_JSON_ARRAY);
    if (!topic || !id || !fields || d->table_count == CNK_SQL_TABLES_MAX) return CHRONIK_EINVAL;
    const cnk_json_value *slot = member(from, "slot", CNK_JSON_NUMBER), *since = member(from, "since", CNK_JSON_NUMBER);
    const cnk_json_value *shape = member(from, "shape", CNK_JSON_STRING),
                         *types = member(from, "types", CNK_JSON_STRING);
    view_table *t = &d->tables[d->table_count];
    t->slot = (uint32_t)(slot ? strtoul(slot->text.p, NULL, 10) : d->table_count);
    if (t->slot >= CNK_SQL_TABLES_MAX) return CHRONIK_EINVAL;
    if (since) d->lineage.since[t->slot] = strtoll(since->text.p, NULL, 10);
    d->sources[d->table_count++] = (cnk_sql_topic){.name = topic->text.p, .types = types ? types->text.p : ""};
    d->is_revised = member(from, "revised", CNK_JSON_TRUE) != NULL;
    t->shape = shape ? shape->text.p : NULL;
    t->topic = topic->text.p;
    t->followed = member(from, "followed", CNK_JSON_TRUE) != NULL;
    if (t->followed) d->lineage.topics[t->slot] = t->topic;
    t->resolves = member(from, "resolves", CNK_JSON_TRUE) != NULL;
    t->fields = cnk_arena_alloc(&d->arena, (fields->count + 1) * sizeof *t->fields);
    if (!t->fields) return CHRONIK_ENOMEM;
    for (const cnk_json_value *field = fields->first; field; field = field->next)
        t->fields[t->field_count++] = field->text.p;
    return cnk_uuid_parse(id->text.p, &t->id);
}

static int read_decimals(view_definition *d, cnk_text text) {
    const cnk_json_value *all = NULL;
    int rc = text.len > 0 ? cnk_json_tree(text.p, text.len, &d->arena, NULL, &all) : 0;
    for (const cnk_json_value *it = all && rc == 0 ? all->first : NULL; it && rc == 0; it = it->next) {
        const cnk_json_value *topic = member(it, "topic", CNK_JSON_STRING),
                             *field = member(it, "field", CNK_JSON_STRING);
        const cnk_json_value *had = member(it, "had", CNK_JSON_STRING);
        const uint16_t bits = !had                              ? CNK_SQL_HAS_FRACTIONS
                              : cnk_text_is(had->text, "dates") ? CNK_SQL_HAD_DATES
                                                                : CNK_SQL_HAD_NUMBERS;
        rc = topic && field ? add_traits(d, topic->text.p, field->text.p, bits) : CHRONIK_EINVAL;
    }
    return rc;
}

static cnk_text option(const cnk_meta_topic *topic, const char *name) {
    const char *value = cnk_meta_topic_config(topic, name);
    return cnk_text_of(value ? value : "");
}

int64_t cnk_view_number_of(const cnk_meta_topic *topic) { return strtoll(option(topic, CNK_VIEW_NUMBER).p, NULL, 10); }

void cnk_view_owner_init(cnk_runtime_caller *caller, cnk_runtime *rt, const char *owner, const char *host) {
    chronik_address peer = {0};
    snprintf(peer.host, sizeof peer.host, "%s", host ? host : "");
    if (owner && !*owner)
        cnk_runtime_caller_init(caller, rt, NULL, NULL);
    else
        cnk_runtime_caller_init(caller, rt, owner ? owner : "User:ANONYMOUS", &peer);
}

int cnk_view_owner_check(const cnk_context *owner, const char *view, int error, chronik_error *err) {
    const cnk_text name = cnk_text_of(view);
    if (cnk_shard_may_use(owner, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, name)) return 0;
    if (!cnk_shard_is_confined(owner) && !cnk_shard_is_denied(owner, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, name))
        return 0;

    cnk_shard_audit_refusal(owner, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, name);
    return cnk_error(err, error, 0, "the view's owner %s needs the permission WRITE on the topic '%s'",
                     owner->principal.p, view);
}

static bool take_suffix(cnk_text *text, const char *suffix) {
    const size_t len = strlen(suffix);
    const bool has = text->len >= len && memcmp(text->p + text->len - len, suffix, len) == 0;
    if (has) text->len -= len;
    return has;
}

static int read_dialect(view_definition *d, cnk_text text, chronik_error *err) {
    (void)take_suffix(&text, VIEW_RESOLVES);
    d->is_pinned = !cnk_text_is(text, VIEW_CHECKED);
    d->is_strict = take_suffix(&text, VIEW_STRICT) || !d->is_pinned;
    d->dialect = cnk_text_is(text, "released") ? CNK_SQL_RELEASED : CNK_SQL_POSTGRES;

    if (!d->is_pinned || d->dialect == CNK_SQL_RELEASED || cnk_text_is(text, "postgres")) return 0;
    return REFUSE("a later release has stored it. Upgrade this node");
}

int cnk_view_definition_of_topic(view_definition *d, const cnk_meta_topic *topic, chronik_error *err) {
    const cnk_text text = option(topic, VIEW_TABLES);
    const cnk_json_value *tables = NULL;
    d->query = cnk_view_definition_copy(d, option(topic, CNK_VIEW_QUERY));
    d->lineage.start = cnk_view_definition_copy(d, option(topic, VIEW_START));
    d->lineage.number = cnk_view_number_of(topic);
    const char *columns = cnk_view_definition_copy(d, option(topic, VIEW_COLUMNS));
    if (!d->query || !d->lineage.start || !columns) return CHRONIK_ENOMEM;
    d->columns = cnk_sql_stored_types_of_view(d->query, columns);
    int rc = cnk_json_tree(text.p, text.len, &d->arena, NULL, &tables);
    for (const cnk_json_value *t = rc ? NULL : tables->first; t && rc == 0; t = t->next) rc = read_table(d, t);
    if (rc == 0) rc = read_decimals(d, option(topic, VIEW_DECIMALS));
    if (rc == CHRONIK_EINVAL) return REFUSE("this release cannot read the option " VIEW_TABLES " or " VIEW_DECIMALS);
    d->nulls_unreadable = cnk_text_is(option(topic, VIEW_UNREADABLE), "null");
    if (rc == 0 && option(topic, VIEW_DIALECT).len > 0) rc = read_dialect(d, option(topic, VIEW_DIALECT), err);
    return rc ? rc : cnk_view_rules_read_times(&d->rules, option(topic, VIEW_GRACE), option(topic, VIEW_IDLE), err);
}

bool cnk_view_definition_has_sources(const view_definition *d, const cnk_meta_image *image) {
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++)
        if (!cnk_meta_topic_by_id(image, &t->id)) return false;
    return true;
}

int64_t cnk_view_definition_tombstones_ms(const view_definition *d, const cnk_meta_image *image) {
    int64_t ms = VIEW_NEVER;
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        const cnk_meta_topic *topic = t->followed ? cnk_meta_topic_by_id(image, &t->id) : NULL;
        if (topic && topic->settings.compact) ms = cnk_view_min(ms, topic->settings.delete_retention_ms);
    }
    return ms;
}

bool cnk_view_awaits_restore(const cnk_meta_topic *view) {
    const char *reason = cnk_meta_topic_config(view, CNK_VIEW_PAUSED);
    return reason && strstr(reason, VIEW_AWAITS_RESTORE);
}

/* Names are cut so that the sentence keeps VIEW_AWAITS_RESTORE. */
static int refuse_deleted(const view_table *t, const cnk_meta_image *image, chronik_error *err) {
    const cnk_position source = {.topic = cnk_text_of(t->topic), .topic_id = t->id};
    const cnk_position_verdict v = cnk_meta_position_judge(image, &source);

    if (v.state == CNK_POSITION_REPLACED && v.topic->restored_ms != 0)
        return REFUSE("'%.60s' was restored, but the view was reading another topic of that name, which was deleted. "
                      "%s RESUME",
                      t->topic, v.restorable ? VIEW_AWAITS_RESTORE " Otherwise" : "To take the restored one,");
    if (v.restorable)
        return REFUSE("its source '%.120s' was deleted. " VIEW_AWAITS_RESTORE " Otherwise create it again, and RESUME",
                      t->topic);
    return REFUSE("its source '%s' was deleted. Create that topic again, and RESUME; or change the query with "
                  "CREATE OR REPLACE",
                  t->topic);
}

const char *cnk_view_pause_reason(const cnk_meta_topic *view, const view_definition *d, const cnk_meta_image *image,
                                  chronik_error *room) {
    for (const view_table *t = d->tables; t < d->tables + d->table_count && cnk_view_awaits_restore(view); t++) {
        if (cnk_meta_topic_by_id(image, &t->id)) continue;
        (void)refuse_deleted(t, image, room);
        return room->text;
    }
    return cnk_meta_topic_config(view, CNK_VIEW_PAUSED);
}

int cnk_view_definition_check(const view_definition *d, const cnk_meta_image *image, const cnk_context *owner,
                              chronik_error *err) {
    const int64_t needed_ms = d->rules.size_ms + d->rules.grace_ms;
    int partitions = 0;
    for (const view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(image, &t->id);
        if (!topic) return refuse_deleted(t, image, err);
        if (cnk_shard_may(owner, CNK_RIGHT_READ, topic) != 0)
            return REFUSE("its owner %s needs the permission READ on the topic '%s'", owner->principal.p, t->topic);
        if (topic->settings.view)
            return REFUSE("'%s' is a view, and a view cannot read another. Read its source instead", t->topic);
        if (!t->followed) continue;
        if (d->rules.kind != VIEW_PLAIN && topic->settings.compact && topic->settings.lag_min_ms < needed_ms)
            return REFUSE("'%s' may be compacted before a window closes. Set its min.compaction.lag.ms well above %lld",
                          t->topic, (long long)needed_ms);
        partitions += topic->partition_count;
    }
    return partitions <= VIEW_PARTITIONS_MAX ? partitions
                                             : REFUSE("a view follows at most %d partitions", VIEW_PARTITIONS_MAX);
}
