/* The steps: read the options, prepare the SELECT, try it on a sample, find the first offsets, and create or alter the
 * topic. A change leaves out the steps that it does not need. */
#include "sql/view/create.h"

#include <stdio.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/put.h"
#include "platform/base/warnings.h"
#include "schemas/decode/evolution.h"
#include "sql/engine/stored_types.h"
#include "sql/executor/host.h"
#include "sql/view/alter.h"
#include "sql/view/checkpoint.h"
#include "sql/view/counts.h"
#include "sql/view/rows.h"
#include "sql/view/sources.h"

enum { RETRY_MS = 20, SAMPLE_TIMEOUT_MS = 5000, SAMPLE_ROWS_MAX = 100000, COLUMNS_BYTES_MAX = 30000 };
enum { GRACE, IDLE, START, DIALECT, STRICT, UNREADABLE, OWN_OPTIONS };

/* The broker's defaults must neither delete rows nor refuse them. WITH is stronger. */
static const char *const defaults[][2] = {{"cleanup.policy", "delete"},
                                          {"retention.ms", "-1"},
                                          {"retention.bytes", "-1"},
                                          {"max.message.bytes", "50331648"},
                                          {"message.timestamp.type", "CreateTime"},
                                          {"message.timestamp.before.max.ms", "9223372036854775807"},
                                          {"message.timestamp.after.max.ms", "9223372036854775807"}};

static view_command *command_of(cnk_execution *x) { return CNK_CONTAINER(x, view_command, task.execution); }
static bool has_new_query(const view_command *c) { return c->asked->command.verb == CNK_SQL_CREATE_VIEW; }

static bool has_new_owner(const view_command *c) {
    return has_new_query(c) || c->asked->command.verb == CNK_SQL_SET_OWNER;
}

static bool finish_on_error(view_command *c, int error) {
    if (error != 0) cnk_view_task_continue(&c->task, error, c->finish);
    return error != 0;
}

/* Frees the writer. Returns the value's copy, or NULL without memory. */
static const char *set_written(view_command *c, const char *name, cnk_writer *w) {
    const char *value =
        w->error ? NULL : cnk_view_definition_copy(&c->definition, (cnk_text){(const char *)w->data, w->len});
    cnk_writer_free(w);
    cnk_view_command_set(c, name, cnk_text_of(value));
    return value;
}

/* ---- options -------------------------------------------------------------------------------------------------------- */

static bool is_word(cnk_text text, const char *word) {
    return text.len == strlen(word) && strncasecmp(text.p, word, text.len) == 0;
}

/* Stores the option if the statement has it, or if the view is new. Returns its value. */
static cnk_text settle(view_command *c, const cnk_meta_topic *view, const char *name, cnk_text given,
                       const char *preset) {
    if (!given.p && view) return cnk_text_of(cnk_meta_topic_config(view, name));
    if (!given.p) given = cnk_text_of(preset);
    cnk_view_command_set(c, name, given);
    return given;
}

/* V34. Either option gives a pinned view the present rules, as a new query does. */
static int choose_dialect(view_command *c, cnk_text dialect, cnk_text strict, chronik_error *err) {
    view_definition *d = &c->definition;
    if ((dialect.p && !is_word(dialect, "postgres")) || (strict.p && !is_word(strict, "true")))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: " CNK_ONE_DIALECT_REFUSAL, strict.p ? "strict" : "dialect");

    c->binds_anew = has_new_query(c) || dialect.p || strict.p;
    d->dialect = c->binds_anew ? CNK_SQL_POSTGRES : c->old.dialect;
    d->is_pinned = !c->binds_anew && c->old.is_pinned;
    d->is_strict = c->binds_anew || c->old.is_strict;
    return 0;
}

/* V28. A new query takes each source's sql.reader.schema, and any other change keeps the stored ones. */
static int set_dialect(view_command *c, const cnk_meta_image *image) {
    view_definition *d = &c->definition;
    const bool is_new = c->binds_anew;
    bool resolves = false;
    cnk_writer name;

    for (view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        const view_table *old = cnk_view_definition_topic(&c->old, t->topic);
        t->resolves = old && old->resolves;
        if (is_new && has_new_query(c)) t->resolves = cnk_decode_reads_latest(cnk_meta_topic_by_id(image, &t->id));
        resolves |= t->resolves;
    }
    if (!is_new) return 0;

    cnk_writer_growing(&name, 0);
    cnk_putf(&name, VIEW_CHECKED "%s", resolves ? VIEW_RESOLVES : "");
    return set_written(c, VIEW_DIALECT, &name) ? 0 : CHRONIK_ENOMEM;
}

static int choose_unreadable(view_command *c, cnk_text given, chronik_error *err) {
    view_definition *d = &c->definition;
    d->nulls_unreadable = given.p ? is_word(given, "null") : c->old.nulls_unreadable;
    if (!given.p) return 0;
    if (!d->nulls_unreadable && !is_word(given, "pause"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "unreadable must be 'pause' or 'null'");
    if (d->dialect == CNK_SQL_UNTYPED)
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "a view without types reads all values. First give it the present rules, with CREATE OR REPLACE");
    cnk_view_command_set(c, VIEW_UNREADABLE, cnk_text_of(d->nulls_unreadable ? "null" : "pause"));
    return 0;
}

/* Takes the options of topics as settings, and returns the values of the view's own. */
static int sort_options(view_command *c, cnk_text own[OWN_OPTIONS], chronik_error *err) {
    static const char *const names[OWN_OPTIONS] = {"grace", "idle", "start", "dialect", "strict", "unreadable"};
    const cnk_sql_command *command = &c->asked->command;
    for (size_t i = 0; i < command->option_count; i++) {
        const cnk_text name = command->options[i].name, value = command->options[i].value;
        const cnk_topic_option *of_topic = cnk_topic_option_find(name.p, name.len);
        size_t n = 0;
        while (n < OWN_OPTIONS && !is_word(name, names[n])) n++;
        if (n < OWN_OPTIONS)
            own[n] = value;
        else if (of_topic)
            cnk_view_command_set(c, of_topic->name, value);
        else
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "'%.*s' is no option of a view. Use grace, idle, start, unreadable, or "
                             "an option of topics",
                             (int)name.len, name.p);
    }
    return 0;
}

static int read_options(view_command *c, const cnk_meta_topic *view, chronik_error *err) {
    cnk_text own[OWN_OPTIONS] = {{0}};
    for (size_t i = 0; !view && i < sizeof defaults / sizeof defaults[0]; i++)
        cnk_view_command_set(c, defaults[i][0], cnk_text_of(defaults[i][1]));
    int rc = sort_options(c, own, err);
    if (rc != 0) return rc;
    c->has_start = own[START].p != NULL;
    c->from_latest = is_word(own[START], "latest");
    if (c->has_start && !c->from_latest && !is_word(own[START], "earliest"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "start must be 'earliest' or 'latest'");
    const cnk_text grace = settle(c, view, VIEW_GRACE, own[GRACE], "2s"),
                   idle = settle(c, view, VIEW_IDLE, own[IDLE], "10s");
    rc = cnk_view_rules_read_times(&c->definition.rules, grace, idle, err);
    if (rc == 0) rc = choose_dialect(c, own[DIALECT], own[STRICT], err);
    return rc ? rc : choose_unreadable(c, own[UNREADABLE], err);
}

/* ---- storing -------------------------------------------------------------------------------------------------------- */

static void store(view_task *t);

/* The first view waits until the feature is in force. */
static void on_stored(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    if (t->err.code == CHRONIK_EAGAIN && !c->views->stopping && cnk_view_task_now_ms(t) < c->until_ms)
        cnk_view_task_sleep(t, RETRY_MS, store);
    else if (t->err.code == 0 && c->alters)
        cnk_view_alter_tell(c);
    else
        c->finish(t);
}

static void store(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    const cnk_create_topic topic = {.name = cnk_text_of(c->name),
                                    .partitions = 1,
                                    .replication = -1,
                                    .settings = c->settings,
                                    .setting_count = c->setting_count};
    if (c->alters)
        cnk_view_task_alter(t, c->name, &c->id, c->settings, c->setting_count, on_stored);
    else
        cnk_view_task_create(t, &c->context, &topic, on_stored);
}

static void set_definition(view_command *c) {
    const cnk_context *owner = &c->reader->context;
    cnk_writer tables, number, decimals;
    if (has_new_query(c)) cnk_view_command_set(c, CNK_VIEW_QUERY, c->asked->command.select);
    if (has_new_owner(c)) {
        cnk_view_command_set(c, VIEW_OWNER, owner->peer ? owner->principal : cnk_text_of(""));
        cnk_view_command_set(c, VIEW_OWNER_HOST, cnk_text_of(owner->peer ? owner->peer->host : ""));
    }
    if (c->asked->command.verb == CNK_SQL_RESUME_VIEW) {
        cnk_view_command_set(c, CNK_VIEW_PAUSED, (cnk_text){0});
        cnk_view_command_set(c, VIEW_FAILED, (cnk_text){0});
    }
    cnk_writer_growing(&tables, 0);
    cnk_view_definition_put_tables(&c->definition, &tables);
    bool good = set_written(c, VIEW_TABLES, &tables);
    if (good && c->binds_anew) {
        cnk_writer_growing(&decimals, 0);
        cnk_view_definition_put_decimals(&c->definition, &decimals);
        good = set_written(c, VIEW_DECIMALS, &decimals);
    }
    if (good) {
        cnk_writer_growing(&number, 0);
        cnk_putf(&number, "%lld", (long long)c->definition.lineage.number);
        good = set_written(c, CNK_VIEW_NUMBER, &number);
    }
    c->until_ms = cnk_view_task_now_ms(&c->task) + VIEW_CALL_TIMEOUT_MS;
    if (!finish_on_error(c, good && !c->warnings.error ? 0 : CHRONIK_ENOMEM)) store(&c->task);
}

/* ---- the first offsets ---------------------------------------------------------------------------------------------- */

static void on_bounds(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    view_lineage *lineage = &c->definition.lineage;
    cnk_writer w;
    if (finish_on_error(c, cnk_view_sources_error(&c->definition, &c->start, &t->bounds, &t->err))) return;
    for (size_t i = 0; i < c->start.input_count; i++) {
        view_input *in = &c->start.inputs[i];
        in->position = in->cut = c->from_latest ? t->bounds.parts[i].end : t->bounds.parts[i].start;
    }
    c->start.number = lineage->number;
    c->start.version = 2;
    cnk_writer_growing(&w, 0);
    cnk_view_checkpoint_write(&c->start, &w);
    lineage->start = set_written(c, VIEW_START, &w);
    if (!finish_on_error(c, lineage->start ? 0 : CHRONIK_ENOMEM)) set_definition(c);
}

static void find_start(view_command *c) {
    if (c->alters && !c->begins_anew)
        set_definition(c);
    else
        cnk_view_task_bounds(&c->task, on_bounds);
}

/* ---- the sample (V15) ----------------------------------------------------------------------------------------------- */

static void newest(cnk_execution *x, const cnk_sql_table *table, int32_t partition, int64_t *from, int64_t *to) {
    (void)x, (void)table, (void)partition;
    *from = cnk_view_max(*from, *to - CNK_SQL_SAMPLE_RECORDS);
}

static bool resolves_as_before(cnk_execution *x, const char *topic) {
    const view_table *t = cnk_view_definition_topic(&command_of(x)->old, topic);
    return t && t->resolves;
}

static int try_sample(cnk_execution *x, chronik_error *err) {
    view_command *c = command_of(x);
    cnk_sql *sql = NULL;
    const char *warning = NULL;
    cnk_sql_request request = cnk_view_request_of(&c->definition);
    request.defines_view = true;
    int rc = cnk_executor_prepare(x, request, err, &sql);
    for (int rows = 0; rc >= 0 && rows < SAMPLE_ROWS_MAX && (rc = cnk_sql_step(sql, err)) > 0; rows++)
        if (rc == 1 && !warning) warning = cnk_view_row_warning(sql);
    if (warning) cnk_view_command_warn(c, warning);
    for (size_t n = 0; rc >= 0 && (warning = cnk_sql_warning(sql, n)); n++) cnk_view_command_warn(c, warning);
    for (size_t n = 0; rc >= 0 && (warning = cnk_executor_warning(x, n)); n++) cnk_view_command_warn(c, warning);
    if (sql && cnk_view_definition_learn(&c->definition, sql) != 0) c->warnings.error = CHRONIK_ENOMEM;
    cnk_sql_free(sql);
    return rc < 0 ? rc : 0;
}

/* A failure refuses nothing, since the view may never meet these records, and can skip them. */
static void on_sampled(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    char sentence[VIEW_SENTENCE_BYTES];
    if (t->err.code != 0) {
        snprintf(sentence, sizeof sentence, "The query fails on the newest records: %s", t->err.text);
        cnk_view_command_warn(c, sentence);
    }
    if (!finish_on_error(c, c->views->stopping ? CHRONIK_ECANCELED : 0)) find_start(c);
}

/* ---- the query ------------------------------------------------------------------------------------------------------ */

static int find_sources(view_definition *d, const cnk_meta_image *image, chronik_error *err) {
    const int64_t needed_ms = d->rules.kind == VIEW_PLAIN ? 0 : d->rules.size_ms + d->rules.grace_ms;
    for (view_table *t = d->tables; t < d->tables + d->table_count; t++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(image, t->topic, strlen(t->topic));
        if (!topic) return CHRONIK_EUNKNOWNTOPIC;
        const cnk_topic_settings *s = &topic->settings;
        t->id = topic->id;
        if (t->followed && s->delete_ && s->retention_ms >= 0 && s->retention_ms < needed_ms)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "'%s' deletes records before their window closes. Set its retention.ms well above %lld",
                             t->topic, (long long)needed_ms);
    }
    return 0;
}

static bool asks_for_compaction(const view_command *c) {
    for (const cnk_topic_setting *s = c->settings; s < c->settings + c->setting_count; s++)
        if (cnk_text_is(s->name, "cleanup.policy") && memmem(s->value.p, s->value.len, "compact", strlen("compact")))
            return true;
    return false;
}

/* Of a view whose key is not its source's. A compacted one would keep the rows that a compacted source has deleted. */
static int check_own_key(view_command *c, const cnk_meta_image *image, chronik_error *err) {
    const cnk_meta_topic *view = cnk_meta_topic_by_id(image, &c->id);
    const bool is_compacted = (view && view->settings.compact) || asks_for_compaction(c);
    const char *source = NULL;
    for (const view_table *t = c->definition.tables; t < c->definition.tables + c->definition.table_count; t++)
        if (t->followed && cnk_meta_topic_by_id(image, &t->id)->settings.compact) source = t->topic;

    if (is_compacted && source && !c->reads_history)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the view would keep the rows that %.60s deletes, since it has another key. Select _key "
                         "unchanged, or write history('%.60s') if these rows may stay",
                         source, source);
    if (is_compacted || source)
        cnk_view_command_warn(
            c,
            "The view passes no deletions on, since its _key is not plainly the _key or _decoded_key of its source.");
    return 0;
}

static void on_inspected(view_task *t) {
    view_command *c = cnk_view_command_of(t);
    const cnk_meta_image *image = cnk_shard_image(t->shard);
    int rc = t->err.code;
    t->bounds.context = &c->reader->context;
    if (rc == 0) rc = find_sources(&c->definition, image, &t->err);
    if (rc == 0) rc = set_dialect(c, image);
    if (rc == 0 && c->has_own_key) rc = check_own_key(c, image, &t->err);
    if (rc == 0 && c->alters) rc = cnk_view_alter_compare(c, &t->err);
    if (rc == 0) rc = cnk_view_sources_list(&c->definition, image, &c->start, &t->bounds, &t->err);
    if (finish_on_error(c, rc)) return;
    t->execution = (cnk_execution){.caller = c->reader,
                                   .timeout_ms = SAMPLE_TIMEOUT_MS,
                                   .is_pinned = t->execution.is_pinned,
                                   .work = try_sample,
                                   .range = newest,
                                   .resolves = t->execution.resolves};
    if (c->binds_anew)
        cnk_view_task_execute(t, c->views->executor, on_sampled);
    else
        find_start(c);
}

static const char *old_field(cnk_execution *x, const char *topic, size_t n) {
    const view_table *t = cnk_view_definition_topic(&command_of(x)->old, topic);
    return t && n < t->field_count ? t->fields[n] : NULL;
}

/* V25. The rows of earlier queries stay, and so do their types. If those are unknown, so are the view's. */
static int set_columns(view_command *c, const cnk_sql *sql) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_sql_stored_types_begin(c->definition.query, &w);
    if (c->old.columns) cnk_put(&w, c->old.columns);
    cnk_sql_stored_types_put_results(sql, &w);

    if ((!c->alters || c->old.columns) && w.len <= COLUMNS_BYTES_MAX)
        return set_written(c, VIEW_COLUMNS, &w) ? 0 : CHRONIK_ENOMEM;

    cnk_writer_free(&w);
    if (c->alters) cnk_view_command_set(c, VIEW_COLUMNS, (cnk_text){0});
    return 0;
}

static int read_query(cnk_execution *x, view_definition *d, chronik_error *err) {
    view_command *c = command_of(x);
    cnk_sql_request request = cnk_view_request_of(d);
    cnk_sql *sql = NULL;
    request.defines_view = c->binds_anew;
    if (d->is_strict && !c->binds_anew) {
        request.sources = c->old.sources;
        request.source_count = c->old.table_count;
    }

    int rc = cnk_executor_prepare(x, request, err, &sql);
    if (rc == 0) rc = cnk_view_definition_of_statement(d, sql, err);
    if (rc == 0 && c->binds_anew && request.for_view) rc = set_columns(c, sql);
    if (rc == 0 && c->binds_anew && cnk_sql_view_of(sql)->fixes_star)
        cnk_view_command_warn(c, "With windows, * has only the fields that the newest records have now. To keep all "
                                 "fields, select _decoded_value.");
    const bool has_key = rc == 0 && cnk_view_row_find(sql, "_key");
    c->has_own_key =
        has_key && c->binds_anew && request.for_view && d->rules.kind == VIEW_PLAIN && !cnk_sql_view_of(sql)->key;
    c->reads_history = rc == 0 && cnk_sql_view_of(sql)->reads_history;
    if (rc == 0 && !has_key && d == &c->definition && asks_for_compaction(c))
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "a compacted view needs a key. Select _key, or a column AS _key");
    if (rc == 0 && d == &c->definition && has_new_query(c)) rc = cnk_sql_check_fields(sql, err);
    cnk_sql_free(sql);
    return rc;
}

/* A stored view may lack the shapes of its windows. If its query fails, they count as changed. */
static void find_old_shapes(cnk_execution *x, view_definition *old) {
    view_definition again;
    cnk_view_definition_init(&again);
    again.query = old->query;
    const int rc = read_query(x, &again, &(chronik_error)CHRONIK_ERROR_INIT);
    const view_table *from = again.tables, *end = from + (rc == 0 ? again.table_count : 0);
    for (view_table *t = old->tables; t < old->tables + old->table_count; t++) {
        while (from < end && !from->followed) from++;
        if (t->followed && from < end) t->shape = cnk_view_definition_copy(old, cnk_text_of(from++->shape));
    }
    cnk_arena_free(&again.arena);
}

static int inspect(cnk_execution *x, chronik_error *err) {
    view_command *c = command_of(x);
    bool lacks_shapes = false;
    for (const view_table *t = c->old.tables; t < c->old.tables + c->old.table_count; t++)
        lacks_shapes |= t->followed && !t->shape;
    if (lacks_shapes && has_new_query(c)) find_old_shapes(x, &c->old);
    return read_query(x, &c->definition, err);
}

static int read_statement(view_command *c, const cnk_meta_topic *view, chronik_error *err) {
    view_definition *d = &c->definition;
    int rc = view ? cnk_view_definition_of_topic(&c->old, view, err) : 0;
    if (rc == 0) rc = read_options(c, view, err);
    if (rc == 0 && !has_new_query(c)) rc = cnk_view_alter_choose_owner(c, view, err);
    if (rc == 0 && has_new_owner(c)) rc = cnk_view_owner_check(&c->reader->context, c->name, CHRONIK_ETOPICAUTH, err);
    /* A change is stored in the broker's own name, so the broker cannot check this. */
    for (size_t i = 0; rc == 0 && view && i < c->setting_count; i++)
        rc = cnk_admin_check_topic_setting(c->task.shard, &c->context, cnk_text_of(c->name), &c->settings[i], err);
    if (rc != 0) return rc;
    d->query = has_new_query(c) ? cnk_view_definition_copy(d, c->asked->command.select) : c->old.query;
    d->lineage.number = view ? c->old.lineage.number + 1 : 0;
    if (d->query && has_new_query(c) && strlen(d->query) != c->asked->command.select.len)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the query contains a NUL byte");
    if (!d->query) return CHRONIK_ENOMEM;

    /* A script may repeat CREATE OR REPLACE, which must change no result. */
    d->is_revised = !view || c->old.is_revised || strcmp(d->query, c->old.query) != 0;
    return 0;
}

void cnk_view_create(view_command *c, const cnk_meta_topic *view) {
    view_task *t = &c->task;
    c->reader = c->asked->caller;
    c->context = c->reader->context;
    c->context.view = true;
    c->alters = view != NULL;
    if (view) c->id = view->id;
    if (finish_on_error(c, read_statement(c, view, &t->err))) return;
    t->execution = (cnk_execution){.caller = c->reader, .work = inspect, .field = c->binds_anew ? NULL : old_field};
    t->execution.is_pinned = !c->binds_anew && c->old.is_pinned;
    if (!has_new_query(c)) t->execution.resolves = resolves_as_before;
    cnk_view_task_execute(t, c->views->executor, on_inspected);
}
