/* What nodes tell each other of an erasure, and its sum as JSON.
 *
 *     question  u8 order · le64 id · u8 1, without which 0.1.6 sends no warnings · u8 a key is binary · le64 each key's hash
 *     answer    le64 id · u8 step · u8 backed up · le64 left · le64 remains that are not listed · text waits for · remains
 *     a remain  le32 node, or -1 · text kind · text detail. A warning has this form too
 *
 * A report counts only if it has this erasure's id, so the result of an earlier one is never taken for it. */

#include "broker/erase/round.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"

static const char *const step_names[] = {"metadata", "replicas", "wal",   "packs", "index",
                                         "files",    "backup",   "nodes", "store", "done"};

static const char no_answer[] = "The node did not answer. Erase again when it is up, or remove it and wipe its disk.";

static void obey(cnk_eraser *e, cnk_erase_order order, uint64_t id, const cnk_erase_keys *keys) {
    if (id != 0 && id != e->id && (order == CNK_ERASE_BEGIN || (order == CNK_ERASE_JOIN && e->id == 0)))
        cnk_erase_begin(e, id, keys);
}

static void write_report(const cnk_eraser *e, cnk_writer *w) {
    static const erase_run begun = {.step = ERASE_METADATA};
    const erase_run *r = e->begins ? &begun : &e->run;
    cnk_writer_growing(w, 0);
    cnk_write_le64(w, e->id);
    cnk_write_u8(w, (uint8_t)r->step);
    cnk_write_u8(w, r->backed_up);
    cnk_write_le64(w, r->left);
    cnk_write_le64(w, r->remains.error ? r->remain_count : r->unlisted);
    cnk_write_text(w, cnk_text_of(r->waits_for));
    if (!r->remains.error && r->remains.len > 0) cnk_write_bytes(w, r->remains.data, r->remains.len);
    if (!r->warnings.error && r->warnings.len > 0) cnk_write_bytes(w, r->warnings.data, r->warnings.len);
}

bool cnk_erase_is_question(const cnk_asked *asked) { return asked->kind == CNK_ASK_ERASE; }

int cnk_erase_serve(cnk_eraser *e, const cnk_asked *asked, cnk_reader question) {
    const uint8_t order = cnk_read_u8(&question);
    const uint64_t id = cnk_read_le64(&question);
    cnk_writer w;
    if (question.error || order > CNK_ERASE_BEGIN) return CHRONIK_EPROTO;

    (void)cnk_read_u8(&question);
    cnk_erase_keys keys = {.has_binary = cnk_read_u8(&question) == 1};
    while (!question.error && cnk_reader_left(&question) >= sizeof *keys.hashes && keys.count < CNK_ERASE_KEYS_MAX)
        keys.hashes[keys.count++] = cnk_read_le64(&question);

    obey(e, (cnk_erase_order)order, id, &keys);
    write_report(e, &w);
    const int rc = w.error;
    if (rc == 0) cnk_cluster_answer(cnk_broker_cluster(e->broker), asked, 0, &w);
    cnk_writer_free(&w);
    return rc;
}

/* ---- rounds ---- */

/* Returns its kind. */
static cnk_text skip_remain(cnk_reader *r) {
    (void)cnk_read_le32(r);
    const cnk_text kind = cnk_read_text(r);
    (void)cnk_read_text(r);
    return kind;
}

void cnk_erase_report_read(erase_report *report) {
    cnk_reader r = cnk_reader_of(report->bytes.data, report->bytes.len);
    const uint64_t id = cnk_read_le64(&r);
    const uint8_t step = cnk_read_u8(&r);
    report->step = step < ERASE_DONE ? (erase_step)step : ERASE_DONE;
    report->backed_up = cnk_read_u8(&r) != 0;
    report->left = cnk_read_le64(&r);
    report->unlisted = cnk_read_le64(&r);
    report->waits_for = cnk_read_text(&r);
    report->remains = r;
    while (!r.error && cnk_reader_left(&r) > 0) (void)skip_remain(&r);
    if (report->bytes.error || r.error || step > ERASE_DONE)
        report->absence = no_answer;
    else if (id != report->round->id)
        report->absence = "The node has restarted, or has missed the beginning. Erase again.";
}

static void answered(cnk_cluster_call *call, int code, cnk_reader answer) {
    erase_report *report = CNK_CONTAINER(call, erase_report, call);
    cnk_erase_round *round = report->round;
    const cnk_eraser *e = round->eraser;
    if (code == 0) {
        const size_t len = cnk_reader_left(&answer);
        cnk_writer_growing(&report->bytes, 0);
        cnk_write_bytes(&report->bytes, cnk_read_bytes(&answer, len), len);
        cnk_erase_report_read(report);
    } else {
        report->absence = no_answer;
    }
    if (--round->open > 0) return;
    round->done(round->arg);
    atomic_fetch_sub(e->of.calls_open, 1);
}

static void ask(cnk_erase_round *round, int32_t node, cnk_erase_order order) {
    erase_report *report = &round->reports[round->count++];
    const cnk_erase_keys *keys = &round->eraser->keys;
    uint8_t bytes[11 + sizeof keys->hashes];
    cnk_writer w;
    *report = (erase_report){.call.done = answered, .round = round, .node = node};
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, (uint8_t)order);
    cnk_write_le64(&w, round->id);
    cnk_write_u8(&w, 1);
    cnk_write_u8(&w, keys->has_binary);
    for (uint32_t i = 0; order != CNK_ERASE_REPORT && i < keys->count; i++) cnk_write_le64(&w, keys->hashes[i]);

    cnk_cluster *cluster = cnk_broker_cluster(round->eraser->broker);
    const int rc = cluster ? cnk_cluster_ask(cluster, node, CNK_ASK_ERASE, &w, &report->call) : CHRONIK_ECLOSED;
    if (rc == 0)
        round->open++;
    else
        report->absence = no_answer;
}

cnk_erase_round *cnk_erase_round_begin(cnk_eraser *e, cnk_erase_order order, const cnk_erase_keys *keys,
                                       void (*done)(void *arg), void *arg) {
    const cnk_meta_nodes *nodes = cnk_erase_shard(e)->image->nodes;
    const size_t count = nodes ? nodes->count : 0;
    const int32_t self = cnk_erase_node(e);
    cnk_erase_round *round = cnk_calloc(1, sizeof *round + (count + 1) * sizeof *round->reports);
    if (!round) return NULL;
    if (order == CNK_ERASE_BEGIN) {
        uint64_t id;
        e->broker->io->entropy(e->broker->io->entropy_self, &id, sizeof id);
        cnk_erase_begin(e, id | 1, keys);
    }
    *round = (cnk_erase_round){.eraser = e, .id = e->id, .done = done, .arg = arg, .count = 1};
    round->reports[0] = (erase_report){.round = round, .node = self};
    write_report(e, &round->reports[0].bytes);
    cnk_erase_report_read(&round->reports[0]);
    for (size_t i = 0; i < count && e->id != 0; i++)
        if (nodes->at[i].who.node != self) ask(round, nodes->at[i].who.node, order);
    if (round->open > 0) atomic_fetch_add(e->of.calls_open, 1); /* a stop waits for the answers */
    return round;
}

bool cnk_erase_round_is_over(const cnk_erase_round *round) { return round->open == 0; }

void cnk_erase_round_free(cnk_erase_round *round) {
    for (size_t i = 0; round && i < round->count; i++) cnk_writer_free(&round->reports[i].bytes);
    cnk_free(round);
}

/* ---- JSON ---- */

static void put_node(cnk_writer *w, const erase_report *report) {
    cnk_json_object(w, NULL);
    cnk_json_int(w, "node_id", report->node);
    cnk_json_string(w, "step", report->absence ? "absent" : step_names[report->step]);
    cnk_json_uint(w, "left", report->absence ? 0 : report->left);
    if (!report->absence && report->waits_for.len > 0) cnk_json_text(w, "waits_for", report->waits_for);
    cnk_json_object_end(w);
}

static void gather_remains(const erase_report *report, cnk_writer *all, cnk_writer *warnings) {
    if (report->absence) {
        cnk_erase_remain_write(all, report->node, "node", report->absence);
        return;
    }

    for (cnk_reader r = report->remains; cnk_reader_left(&r) > 0;) {
        cnk_reader entry = r;
        cnk_writer *to = cnk_text_is(skip_remain(&r), ERASE_WARNING) ? warnings : all;
        const size_t len = cnk_reader_left(&entry) - cnk_reader_left(&r);
        cnk_write_bytes(to, cnk_read_bytes(&entry, len), len);
    }

    if (report->unlisted > 0)
        cnk_erase_remain_write(all, report->node, "more",
                               "More remains than this list has room for. Mend those above, and erase again.");
}

/* Several nodes may tell of the same. */
static void put_remains(cnk_writer *w, const cnk_writer *all) {
    cnk_reader r = cnk_reader_of(all->data, all->len);
    cnk_map seen = {0};
    while (!all->error && cnk_reader_left(&r) > 0) {
        const uint8_t *entry = all->data + all->len - cnk_reader_left(&r);
        const int32_t node = (int32_t)cnk_read_le32(&r);
        const cnk_text kind = cnk_read_text(&r), detail = cnk_read_text(&r);
        const size_t len = (size_t)(all->data + all->len - cnk_reader_left(&r) - entry);
        if (cnk_map_get_bytes(&seen, entry, len)) continue;
        (void)cnk_map_put_bytes(&seen, entry, len, w); /* without memory it may be listed twice */
        cnk_json_line(w);
        cnk_json_object(w, NULL);
        cnk_json_text(w, "kind", kind);
        cnk_json_text(w, "detail", detail);
        if (node != ERASE_ALL_NODES) cnk_json_int(w, "node_id", node);
        cnk_json_object_end(w);
    }
    cnk_map_free(&seen);
}

void cnk_erase_round_write(const cnk_erase_round *round, cnk_writer *w) {
    const size_t count = round->id != 0 ? round->count : 0;
    bool running = false;
    cnk_writer all, warnings;
    cnk_writer_growing(&warnings, 0);
    cnk_writer_growing(&all, 0);
    for (size_t i = 0; i < count; i++) {
        running |= !round->reports[i].absence && round->reports[i].step < ERASE_DONE;
        gather_remains(&round->reports[i], &all, &warnings);
    }
    cnk_json_object(w, NULL);
    cnk_json_string(w, "state", count == 0 ? "idle" : running ? "running" : "done");
    cnk_json_bool(w, "complete", count > 0 && !running && all.len == 0 && !all.error);
    cnk_json_array(w, "nodes");
    for (size_t i = 0; i < count; i++) put_node(w, &round->reports[i]);
    cnk_json_array_end(w);
    cnk_json_array(w, "remains");
    put_remains(w, &all);
    cnk_json_array_end(w);
    if (warnings.len > 0) {
        cnk_json_array(w, "warnings");
        put_remains(w, &warnings);
        cnk_json_array_end(w);
    }
    cnk_json_string(
        w, "not_covered",
        "The metadata's history, internal topics, the nodes' logs, and copies that clients or links have made.");
    cnk_json_int(w, "node_id", round->reports[0].node);
    cnk_json_finish(w);
    if (all.error) w->error = all.error;
    if (warnings.error) w->error = warnings.error;
    cnk_writer_free(&all);
    cnk_writer_free(&warnings);
}
