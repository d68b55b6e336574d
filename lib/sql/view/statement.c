/* See statement.h. A run is one execution of the SELECT: for one window, or without windows for some new records. */
#include "sql/view/statement.h"

#include <stdio.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "sql/engine/usage.h"
#include "sql/executor/host.h"
#include "sql/view/checkpoint.h"
#include "sql/view/counts.h"
#include "sql/view/deletions.h"
#include "sql/view/gaps.h"
#include "sql/view/pass.h"
#include "sql/view/round.h"

enum { TURN_MS = 200, TURN_BYTES = 512 << 10 }; /* then the rows are written, and the next view has its turn */
enum { ABSENCE_QUERIES_MAX = 8 };               /* in one turn, so that an optional field hardly slows a backfill */

static view_runner *runner_of(cnk_execution *x) { return CNK_CONTAINER(x, view_runner, task.execution); }

static bool is_divisible(const view_runner *r) { return r->state.rules.kind == VIEW_PLAIN && r->span > 0; }

/* ---- the memory budget (V29) ------------------------------------------------------------------------------------------ */

#define EXCEED_SHARE "exceed SQL's share of memory.bytes. Raise that option, or set sql.memory.bytes"

static bool is_budgeted(const view_runner *r) {
    return r->definition.is_revised && cnk_conf_int(r->task.rt->conf, CNK_CONF_MEMORY) > 0;
}

static bool exceeds_share(const view_runner *r, size_t bytes) {
    return r->task.rt->budget.bytes > 0 && bytes > r->task.rt->budget.sql.limit;
}

/* Rows beyond SQL's share borrow the idle memory of requests, for themselves and for their batch. The loan ends with the
 * write. A run that can be halved borrows nothing. EINVAL: they can never fit. EBUSY. */
static int borrow(view_runner *r, size_t bytes, chronik_error *err) {
    const uint64_t loan_bytes = 2 * (bytes - r->task.rt->budget.sql.limit);
    if (is_divisible(r) || loan_bytes > cnk_reservation_max(&r->loan))
        return cnk_error(err, CHRONIK_EINVAL, 0, "its rows " EXCEED_SHARE);

    if (cnk_reservation_grow(&r->loan, loan_bytes, false) == 0) return 0;
    return cnk_error(err, CHRONIK_EBUSY, 0,
                     "its rows need memory that requests hold. If that lasts, raise memory.bytes");
}

static void warn_of_memory(const char *since, view_counts *counts) {
    cnk_view_counts_note_warning(counts, since,
                                 "It took more than SQL's share of memory.bytes, so the node may run out of memory.");
}

/* ---- the statement's tables ------------------------------------------------------------------------------------------ */

/* NULL: the table is read whole. */
static const view_table *followed_as(const view_runner *r, const cnk_sql_table *table) {
    for (size_t i = 0; i < r->definition.table_count; i++)
        if (r->followed[i] == table) return &r->definition.tables[i];
    return NULL;
}

static const view_ranges *chosen_of(const view_runner *r, const cnk_sql_table *table, int32_t partition) {
    static const view_ranges none;
    const view_table *t = followed_as(r, table);
    const view_input *in = t ? cnk_view_input_find(&r->state, t->slot, partition) : NULL;
    return in ? &in->chosen : t ? &none : NULL;
}

static void range(cnk_execution *x, const cnk_sql_table *table, int32_t partition, int64_t *from, int64_t *to) {
    const view_ranges *chosen = chosen_of(runner_of(x), table, partition);
    if (!chosen) return;
    *from = chosen->count > 0 ? chosen->at[0].from : *to;
    if (chosen->count > 0) *to = chosen->at[chosen->count - 1].to;
}

static bool skips(cnk_execution *x, const cnk_sql_table *table, int32_t partition, int64_t offset) {
    const view_ranges *chosen = chosen_of(runner_of(x), table, partition);
    return chosen && !cnk_view_ranges_have(chosen, offset);
}

static const char *field(cnk_execution *x, const char *topic, size_t n) {
    const view_table *t = cnk_view_definition_topic(&runner_of(x)->definition, topic);
    return t && n < t->field_count ? t->fields[n] : NULL;
}

static bool resolves(cnk_execution *x, const char *topic) {
    const view_table *t = cnk_view_definition_topic(&runner_of(x)->definition, topic);
    return t && t->resolves;
}

static int stock_open(cnk_execution *x, const cnk_sql_table *table, void **ret_reader) {
    view_runner *r = runner_of(x);
    const view_table *t = r->pass.ready ? followed_as(r, table) : NULL;
    if (!t) return 0;
    const view_spool_reader reader = {.spool = &r->pass.spool,
                                      .table = t->slot,
                                      .start_ms = cnk_view_start_of(&r->state.rules, r->end_ms),
                                      .end_ms = r->end_ms};
    *ret_reader = cnk_memdup(&reader, sizeof reader);
    return *ret_reader ? 0 : CHRONIK_ENOMEM;
}

static int stock_next(void *reader, chronik_error *err, int32_t *ret_partition, cnk_record *ret_record) {
    return cnk_view_spool_next(reader, err, ret_partition, ret_record);
}

static void stock_close(void *reader) {
    cnk_view_spool_reader_free(reader);
    cnk_free(reader);
}

/* Pairs the followed tables of the statement with those of the definition. A name may have come to mean another topic. */
static int match_tables(view_runner *r, const cnk_sql *sql, chronik_error *err) {
    const view_definition *d = &r->definition;
    const cnk_sql_table *table;
    bool same = true;
    size_t at = 0;
    for (size_t n = 0; same && (table = cnk_sql_table_at(sql, n)); n++) {
        same = cnk_view_definition_topic(d, table->topic) != NULL;
        if (!cnk_view_follows(&d->rules, table)) continue;
        while (at < d->table_count && !d->tables[at].followed) at++;
        same = at < d->table_count && strcmp(table->topic, d->tables[at].topic) == 0;
        if (same) r->followed[at++] = table;
    }
    while (same && at < d->table_count) same = !d->tables[at++].followed;
    return same ? 0
                : cnk_error(err, CHRONIK_EINVAL, 0,
                            "its query names other topics than at its creation. Mend it with CREATE OR REPLACE");
}

static int prepare(view_runner *r, cnk_sql_request request, chronik_error *err, cnk_sql **ret_sql) {
    memset(r->followed, 0, sizeof r->followed);
    return cnk_executor_prepare(&r->task.execution, request, err, ret_sql);
}

static void execute(view_runner *r, int (*work)(cnk_execution *x, chronik_error *err), bool is_run, view_step *next) {
    static const cnk_executor_stock stock = {stock_open, stock_next, stock_close};
    r->task.execution = (cnk_execution){.caller = &r->owner,
                                        .for_view = true,
                                        .is_slow = is_run && r->is_slow,
                                        .may_yield = is_run,
                                        .is_budgeted = is_budgeted(r),
                                        .is_pinned = r->definition.is_pinned,
                                        .decodes_plainly = r->definition.dialect == CNK_SQL_UNTYPED,
                                        .work = work,
                                        .range = range,
                                        .skips = r->state.rules.kind == VIEW_SESSIONS ? skips : NULL,
                                        .field = field,
                                        .resolves = resolves,
                                        .stock = &stock};
    cnk_view_task_execute(&r->task, r->views->executor, next);
}

static uint32_t hash_of_run(const view_runner *r) {
    return cnk_crc32c(cnk_crc32c(0, r->id.bytes, sizeof r->id.bytes), r->run, strlen(r->run));
}

static int note_begin(view_runner *r, chronik_error *err) {
    const cnk_runtime *rt = r->task.rt;
    if (cnk_view_crash_note_set(&r->views->note, rt->io, cnk_broker_settings(rt->broker)->data_dir, hash_of_run(r)))
        return 0;
    return cnk_error(err, CHRONIK_EPOLICY, 0, "the node has ended %d times while it ran this query", VIEW_CRASHES_MAX);
}

static void note_end(view_runner *r) { cnk_view_crash_note_clear(&r->views->note, r->task.rt->io, hash_of_run(r)); }

/* ---- times ---------------------------------------------------------------------------------------------------------- */

static int inspect(cnk_execution *x, chronik_error *err) {
    view_runner *r = runner_of(x);
    view_definition *d = &r->definition;
    cnk_sql *sql = NULL;
    int rc = note_begin(r, err);
    if (rc == 0) rc = prepare(r, cnk_view_request_of(d), err, &sql);
    if (rc == 0) rc = cnk_view_definition_read_windows(d, sql, err);
    if (rc == 0) rc = match_tables(r, sql, err);
    r->passes_deletions = rc == 0 && cnk_sql_view_of(sql)->key;
    for (size_t i = 0; i < d->table_count && rc == 0 && d->rules.kind != VIEW_PLAIN; i++)
        if (d->tables[i].followed) rc = cnk_sql_probe_new(r->followed[i], &r->probes[d->tables[i].slot]);
    cnk_sql_free(sql);
    note_end(r);
    return rc;
}

void cnk_view_statement_inspect(view_runner *r, view_step *next) { execute(r, inspect, false, next); }

static void advance(view_runner *r, int64_t offset) {
    if (r->pass.filling)
        r->reading->unspooled.from = cnk_view_max(r->reading->unspooled.from, offset);
    else
        cnk_view_round_advance(&r->state, r->reading, offset);
}

/* EAGAIN: the next probe begins with this record. */
static int probe_record(view_task *t, const cnk_record *record) {
    view_runner *r = cnk_view_runner_of(t);
    int64_t ms = 0;
    cnk_text key = {0};
    const cnk_record *decoded = record;
    const bool turn_over =
        t->decoder.work > CNK_DECODE_JOB_WORK || (r->pass.filling && cnk_view_spool_is_full(&r->pass.spool));
    const int rc = turn_over ? 0 : cnk_decoder_decode(&t->decoder, record, &decoded);
    r->needs_schema = rc == CHRONIK_EAGAIN;
    if (turn_over || r->needs_schema || t->decoder.schemas.unavailable) {
        advance(r, record->offset);
        return CHRONIK_EAGAIN;
    }
    const int timed =
        rc ? rc : cnk_sql_probe_read(r->probes[r->reading->table], r->reading->partition, record, decoded, &ms, &key);
    if (timed < 0) return timed;
    if (r->pass.filling) return timed ? cnk_view_pass_add(r, record, ms) : 0;
    return cnk_view_round_record(&r->state, r->reading, record->offset, timed ? ms : VIEW_NEVER, key);
}

static int probe(view_task *t) {
    view_runner *r = cnk_view_runner_of(t);
    const int rc = cnk_view_task_records(t, r->pass.filling ? r->reading->unspooled.to : r->reading->end, probe_record);
    if (rc == 0) advance(r, t->fetch.next);
    if (rc == 0) (void)cnk_view_round_is_due(&r->state); /* so the shard need not search for the next window */
    if (rc != 0 && rc != CHRONIK_EAGAIN && rc != CHRONIK_ETOOLARGE) return rc;

    const bool exceeds = exceeds_share(r, r->state.open_bytes);
    if (exceeds && !is_budgeted(r)) warn_of_memory("its open windows grew", &r->state.counts);
    if (rc != CHRONIK_ETOOLARGE && !(exceeds && is_budgeted(r))) return 0;

    snprintf(r->run, sizeof r->run, "the open windows after row %lld", (long long)r->state.output_end);
    if (strcmp(r->run, r->skip) != 0)
        return cnk_error(
            &t->err, CHRONIK_EINVAL, 0, "%s",
            rc != CHRONIK_ETOOLARGE
                ? "they " EXCEED_SHARE
                : "they are too many, or too many late records lie among them; see LIMITS in chronik-views(7)");
    cnk_view_round_abandon(&r->state);
    r->run[0] = 0;
    return 0;
}

void cnk_view_statement_decoding_end(view_runner *r) {
    cnk_decoder_free(&r->task.decoder);
    cnk_decode_session_end(&r->session);
    cnk_free(r->value_schema);
    r->value_schema = NULL;
}

static int decoding_begin(view_runner *r, uint32_t table) {
    if (r->task.decoder.schemas.topic && r->decoded_table == table) return 0;
    const view_table *source = cnk_view_definition_table(&r->definition, table);
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(r->task.shard), &source->id);
    const char *option = topic ? cnk_meta_topic_config(topic, CNK_DECODE_OPTION) : NULL;
    cnk_view_statement_decoding_end(r);
    if (option && !(r->value_schema = cnk_strdup(option))) return CHRONIK_ENOMEM;
    r->decoded_table = table;
    cnk_decode_session_begin(&r->session, r->task.rt->decode, true);
    r->session.is_plain |= r->definition.dialect == CNK_SQL_UNTYPED; /* V12 */
    r->session.is_for_view = true;
    cnk_permit_take(&r->session.permit, &r->owner.context);
    cnk_decoder_begin(&r->task.decoder, &r->session, source->topic, r->value_schema,
                      cnk_sql_probe_decodes(r->probes[table]));
    if (source->resolves) r->task.decoder.schemas.evolution = CNK_DECODE_RESOLVES;
    r->task.decoder.schemas.has_all_types = cnk_decode_has_all_types(topic, r->definition.is_pinned);
    r->task.decoder.schemas.reads_envelopes = !r->definition.is_pinned;
    r->task.decoder.schemas.followed_path = cnk_sql_reader_named_path;
    r->task.decoder.schemas.followed_arg = cnk_sql_probe_reader(r->probes[table]);
    return 0;
}

void cnk_view_statement_probe(view_runner *r, view_step *next) {
    const int rc = decoding_begin(r, r->reading->table);
    r->task.decoder.work = 0;
    r->needs_schema = false;
    if (rc)
        cnk_view_task_continue(&r->task, rc, next);
    else
        cnk_view_task_compute(&r->task, probe, next);
}

/* ---- runs ----------------------------------------------------------------------------------------------------------- */

typedef struct view_run {
    view_rows *rows;
    view_rows before;         /* the rows of earlier runs */
    view_deletions deletions; /* only if the view passes them on */
    view_counts counts;       /* the state's, with those of this run */
    const char *warning;      /* about a row */
    bool exceeds_budget;      /* with its rows */
    int64_t timestamp;
    cnk_writer
        absence_queries; /* each behind a byte: its table's place in the definition, or their number if it is read whole */
} view_run;

static void take_back(view_run *run) {
    run->warning = NULL;
    run->rows->count = run->before.count;
    run->rows->bytes.len = run->before.bytes.len;
    cnk_view_deletions_free(&run->deletions);
}

static int check_size(view_runner *r, view_run *run, size_t held_bytes, chronik_error *err) {
    const size_t bytes = run->rows->bytes.len - run->before.bytes.len + held_bytes;
    if (bytes > VIEW_ROWS_BYTES_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "its rows have more than %d MiB", VIEW_ROWS_BYTES_MAX >> 20);

    if (!exceeds_share(r, bytes)) return 0;
    if (is_budgeted(r)) return borrow(r, bytes, err);

    run->exceeds_budget = true;
    return 0;
}

static int check_key(const cnk_sql *sql, chronik_error *err) {
    const cnk_sql_value *key = cnk_view_row_find(sql, "_key");
    if (key && key->type != CNK_SQL_NULL) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "a row has no _key, which a compacted view needs. Leave out such rows with WHERE ... IS NOT NULL "
                     "in CREATE OR REPLACE, then RESUME");
}

/* V26. For a compacted view, pass_deletions meets all keys. */
static int watch_key(view_runner *r, const cnk_sql *sql) {
    const cnk_sql_view *view = cnk_sql_view_of(sql);
    if (!view->key || r->is_compacted || r->state.input_count == 1) return 0;

    const cnk_sql_value *key = cnk_view_row_find(sql, "_key");
    return key ? cnk_view_moved_keys_add(&r->moved_keys, key, &cnk_sql_row(sql)[view->shown_count]) : 0;
}

static int take_rows(view_runner *r, view_run *run, cnk_sql *sql, chronik_error *err) {
    int rc;
    while ((rc = cnk_sql_step(sql, err)) > 0) {
        if (rc == CNK_SQL_AGAIN) {
            take_back(run);
            continue;
        }
        if (r->is_compacted && (rc = check_key(sql, err)) != 0) break;
        if (!run->warning) run->warning = cnk_view_row_warning(sql);
        rc = cnk_sql_view_of(sql)->key ? cnk_view_deletions_hold(&run->deletions, sql, run->timestamp)
                                       : cnk_view_rows_add(run->rows, sql, run->timestamp);
        if (rc == 0) rc = watch_key(r, sql);
        if (rc == 0) rc = check_size(r, run, run->deletions.held.bytes.len, err);
        if (rc != 0) break;
    }
    return rc;
}

static void take_warnings(const view_runner *r, cnk_sql *sql, view_run *run) {
    const char *warning;
    cnk_view_counts_note_warning(&run->counts, r->run, cnk_sql_view_of(sql)->warning);
    cnk_view_counts_note_warning(&run->counts, r->run, run->warning);
    cnk_view_counts_note_warning(&run->counts, r->run, cnk_executor_schema_warning(&r->task.execution));
    for (size_t n = 0; (warning = cnk_sql_warning(sql, n)); n++)
        cnk_view_counts_note_warning(&run->counts, r->run, warning);
}

/* V26. A view without a dialect gets this warning too. */
static void note_repeated_keys(const view_runner *r, const cnk_sql *sql, view_counts *counts) {
    char text[VIEW_SENTENCE_BYTES];
    const cnk_sql_table *table;

    for (size_t n = 0; (table = cnk_sql_table_at(sql, n)); n++)
        if (cnk_sql_table_moved_keys_warning(table, text, sizeof text))
            cnk_view_counts_note_warning(counts, r->run, text);
}

static int take_notes(view_runner *r, const cnk_sql *sql, view_counts *counts) {
    note_repeated_keys(r, sql, counts);
    cnk_view_counts_note_fields(counts, sql);
    for (size_t i = 0; i < r->definition.table_count; i++)
        if (r->followed[i]) counts->unreadable += cnk_sql_table_unreadable(r->followed[i]);
    counts->unreadable += cnk_sql_view_of(sql)->unreadable;
    return cnk_view_definition_learn(&r->definition, sql);
}

/* ---- fields that are gone (V31) ------------------------------------------------------------------------------------- */

static void suspect_fields(view_runner *r, view_run *run, const cnk_sql *sql) {
    cnk_writer *queries = &run->absence_queries;
    const cnk_sql_table *table;

    for (size_t n = 0; (table = cnk_sql_table_at(sql, n)); n++) {
        const view_table *source = followed_as(r, table);
        const size_t len = queries->len;
        cnk_write_u8(queries, (uint8_t)(source ? (size_t)(source - r->definition.tables) : r->definition.table_count));
        if (!cnk_view_absences_suspect(&r->absences, &run->counts, table, queries)) queries->len = len;
    }
}

/* The rows do not depend on this query. So its failure fails nothing, and a later run asks again. */
static void confirm_absences(view_runner *r, size_t source, const char *text) {
    const cnk_sql_request request = {.text = cnk_text_of(text), .dialect = CNK_SQL_UNTYPED, .may_restart = true};
    chronik_error ignored = CHRONIK_ERROR_INIT;
    cnk_sql *sql = NULL;
    uint64_t rows = 0;

    int rc = prepare(r, request, &ignored, &sql);
    if (rc == 0 && source < r->definition.table_count) r->followed[source] = cnk_sql_table_at(sql, 0);
    while (rc >= 0 && (rc = cnk_sql_step(sql, &ignored)) > 0) rows = rc == CNK_SQL_AGAIN ? 0 : rows + 1;

    if (rc == 0) cnk_view_absences_confirm(&r->absences, cnk_sql_table_at(sql, 0), rows);
    cnk_sql_free(sql);
}

/* The view's own statement is freed by now. */
static void note_gone_fields(view_runner *r, view_run *run) {
    const cnk_writer *queries = &run->absence_queries;

    for (size_t at = 0; !queries->error && at < queries->len && r->absence_queries < ABSENCE_QUERIES_MAX;) {
        const char *text = (const char *)queries->data + at + 1;
        confirm_absences(r, queries->data[at], text);
        r->absence_queries++;
        at += strlen(text) + 2;
    }
    cnk_view_absences_conclude(&r->absences, &run->counts);
}

/* ---- tombstones ----------------------------------------------------------------------------------------------------- */

/* V32. It follows the reading, so compaction cannot come in between. */
static void note_missed_tombstones(const view_runner *r, view_run *run, const char *topic) {
    const bool has_rows = r->state.output_end + run->before.count > 0;
    if (!has_rows || !r->task.execution.has_met_holes) return;
    if (!cnk_view_round_outlasts_tombstones(&r->state, cnk_view_task_now_ms(&r->task))) return;

    cnk_view_gap_note(&run->counts, VIEW_GAP_TOMBSTONES,
                      "may keep deleted keys: %.60s was compacted while the view was behind for longer than its "
                      "delete.retention.ms. To remove them, create the view anew.",
                      topic);
}

/* V14. Frees the view's own statement first, since the two would share the memory. */
static int pass_deletions(view_runner *r, view_run *run, cnk_sql **sql, chronik_error *err) {
    char text[VIEW_DELETIONS_QUERY_BYTES];
    size_t source = 0;
    while (!r->definition.tables[source].followed) source++;
    cnk_view_deletions_query(&run->deletions, *sql, r->definition.tables[source].topic, r->is_compacted, text);
    cnk_sql_free(*sql);
    *sql = NULL;
    r->task.execution.has_met_holes = false;
    int rc = prepare(r, (cnk_sql_request){.text = cnk_text_of(text), .dialect = CNK_SQL_UNTYPED}, err, sql);
    if (rc == 0) r->followed[source] = cnk_sql_table_at(*sql, 0);
    while (rc == 0 && (rc = cnk_sql_step(*sql, err)) > 0) {
        rc = cnk_view_deletions_merge(&run->deletions, cnk_sql_row(*sql), run->timestamp, run->rows);
        if (rc == 0 && r->state.input_count > 1) rc = cnk_view_deletions_watch(cnk_sql_row(*sql), &r->moved_keys);
        if (rc == 0) rc = check_size(r, run, 0, err);
    }

    note_missed_tombstones(r, run, r->definition.tables[source].topic);
    if (r->moved_keys.is_found)
        cnk_view_gap_note(&run->counts, VIEW_GAP_KEYS,
                          "may have rows out of order. Keys of its source are in several partitions, so a key's last "
                          "row may not be its newest. Write the newest records of these keys again.");
    return rc ? rc : cnk_view_deletions_merge(&run->deletions, NULL, 0, run->rows);
}

/* ---- one run after the other ---------------------------------------------------------------------------------------- */

static int select_rows(view_runner *r, int64_t end_ms, view_rows *rows, chronik_error *err) {
    view_state *s = &r->state;
    view_run run = {.rows = rows,
                    .before = *rows,
                    .counts = s->counts,
                    .timestamp = s->rules.kind == VIEW_PLAIN ? s->wall_ms : end_ms - 1};
    cnk_sql_request request = cnk_view_request_of(&r->definition);
    cnk_sql *sql = NULL;
    request.cut = s->rules.kind == VIEW_WINDOWS;
    r->end_ms = request.window_end_min = request.window_end_max = end_ms;
    cnk_view_deletions_init(&run.deletions);
    cnk_writer_growing(&run.absence_queries, 0);

    int rc = note_begin(r, err);
    if (rc == 0) rc = prepare(r, request, err, &sql);
    if (rc == 0) rc = match_tables(r, sql, err);
    if (rc == 0) rc = take_rows(r, &run, sql, err);
    if (rc == 0 && request.for_view) take_warnings(r, sql, &run);
    if (rc == 0) rc = take_notes(r, sql, &run.counts);
    if (rc == 0) suspect_fields(r, &run, sql);
    if (rc == 0 && cnk_sql_view_of(sql)->key) rc = pass_deletions(r, &run, &sql, err);
    cnk_sql_free(sql);
    if (rc == 0) note_gone_fields(r, &run);
    note_end(r);

    if (run.exceeds_budget || r->task.execution.exceeds_budget) warn_of_memory(r->run, &run.counts);
    if (rc == 0)
        s->counts = run.counts;
    else
        take_back(&run);
    cnk_view_deletions_free(&run.deletions);
    cnk_writer_free(&run.absence_queries);
    return rc;
}

static void name_run(view_runner *r, int64_t end_ms) {
    const view_input *in = r->state.inputs;
    if (r->state.rules.kind != VIEW_PLAIN) {
        snprintf(r->run, sizeof r->run, "the window that ends at %lld", (long long)end_ms);
        return;
    }
    while (in->chosen.count == 0) in++;
    snprintf(r->run, sizeof r->run, "offset %lld of partition %d", (long long)in->position, (int)in->partition);
}

static int64_t longest_chosen(const view_state *s) {
    int64_t count = 0;
    for (const view_input *in = s->inputs; in < s->inputs + s->input_count; in++)
        if (in->chosen.count > 0) count = cnk_view_max(count, in->chosen.at->to - in->chosen.at->from);
    return count;
}

/* Without windows, a run that fails is halved until one record is left. Small runs grow again. */
static int run_next(view_runner *r, view_rows *rows, chronik_error *err) {
    const bool plain = r->state.rules.kind == VIEW_PLAIN, divisible = is_divisible(r);
    const int64_t begun_ms = cnk_view_task_now_ms(&r->task);
    const size_t bytes_before = rows->bytes.len;
    int64_t end_ms;
    int rc = cnk_view_round_choose(&r->state, r->span, &end_ms);
    if (rc > 0) name_run(r, end_ms);
    const bool skipped = rc > 0 && strcmp(r->run, r->skip) == 0;
    if (rc > 0) rc = skipped ? 0 : select_rows(r, end_ms, rows, err);
    if (divisible && (skipped || rc == CHRONIK_EINVAL || rc == CHRONIK_ETOOLARGE)) {
        r->span = longest_chosen(&r->state) / 2;
        return 0;
    }
    if (rc != 0) return rc;
    r->state.counts.left_out += skipped;
    cnk_view_round_close(&r->state, end_ms);
    if (plain && !cnk_view_round_unread(&r->state)) cnk_view_moved_keys_clear(&r->moved_keys);
    if (rows->bytes.len - bytes_before > TURN_BYTES || cnk_view_task_now_ms(&r->task) - begun_ms > TURN_MS) return 0;
    if (plain && r->span < VIEW_NEVER && cnk_view_round_unread(&r->state)) r->span = 2 * r->span + 1;
    return 0;
}

static int build_batch(view_runner *r, const view_rows *rows) {
    cnk_writer checkpoint;
    cnk_writer_growing(&checkpoint, 0);
    cnk_writer_growing(&r->batch, 0);
    r->batch_offset = cnk_view_checkpoint_for_batch(&r->state, rows->count, &checkpoint);
    const int rc = cnk_view_rows_build(rows, &checkpoint, &r->batch);
    cnk_writer_free(&checkpoint);
    return rc;
}

/* If a run fails, the rows of earlier runs are still written. The failure waits in `run_error`. */
static int run_due(cnk_execution *x, chronik_error *err) {
    view_runner *r = runner_of(x);
    const int64_t until_ms = cnk_view_task_now_ms(&r->task) + TURN_MS;
    view_rows rows = {0};
    int rc;
    (void)err;
    cnk_writer_growing(&rows.bytes, 0);
    do {
        r->run_error = (chronik_error)CHRONIK_ERROR_INIT;
        rc = cnk_view_pass_plan(r) ? 0 : run_next(r, &rows, &r->run_error);
    } while (rc == 0 && !r->pass.filling && cnk_view_round_is_due(&r->state) && rows.bytes.len < TURN_BYTES &&
             cnk_view_task_now_ms(&r->task) < until_ms);
    r->run_error.code = rc;
    if (rc == 0) r->run[0] = 0;
    rc = rc == CHRONIK_ENOMEM ? rc : rows.count > 0 ? build_batch(r, &rows) : 0;
    cnk_writer_free(&rows.bytes);
    return rc;
}

void cnk_view_statement_run(view_runner *r, view_step *next) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(r->task.shard), &r->id);
    r->is_compacted = topic && topic->settings.compact;
    r->absence_queries = 0;
    execute(r, run_due, true, next);
}
