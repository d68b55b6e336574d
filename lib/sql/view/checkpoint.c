/* A checkpoint is URL-safe base64, because a group's metadata must be text. Numbers without a type are zigzag varints:
 *
 *     u8 version (1 or 2) · output_end · closed_ms · spoiled_ms · inputs, each:
 *         table · partition · first · cut - first · max_ms · hidden ranges, each: distance from the one before · length
 *     only in version 2, which needs level 2 of the feature `views`:
 *         the definition's number · from_ms · the oldest open window's end · late · untimed · unreadable · left_out ·
 *         sufficient grace_ms · sufficient idle_ms · knows_fields · text unseen · for each input:
 *             max_ms - time_ms · ahead_ms + VIEW_NEVER · was_ahead
 *         text of gaps.c, only if there are gaps or warnings
 *     le32 CRC-32C of all before it
 *
 * A view without windows has caught_up_ms in the place of spoiled_ms, and least_tombstones_ms in that of the oldest open
 * window's end.
 *
 * The crash rule: a checkpoint is good only as long as no batch follows `output_end`. A runner that lost its lead may
 * still commit one to the group. That one either continues the last batch, or is ignored. */
#include "sql/view/checkpoint.h"

#include "platform/base/base64.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "sql/view/gaps.h"
#include "sql/view/round.h"

enum { CRC_BYTES = 4 };

static void write_input(const view_input *in, cnk_writer *w) {
    const size_t hidden = in->hidden.count;
    cnk_write_varint(w, in->table);
    cnk_write_varint(w, in->partition);
    cnk_write_varint(w, in->first);
    cnk_write_varint(w, in->cut - in->first);
    cnk_write_varint(w, in->max_ms);
    cnk_write_varint(w, (int64_t)hidden);
    for (size_t i = 0; i < hidden; i++) {
        cnk_write_varint(w, in->hidden.at[i].from - (i > 0 ? in->hidden.at[i - 1].to : 0));
        cnk_write_varint(w, in->hidden.at[i].to - in->hidden.at[i].from);
    }
}

static void write_version_2(view_state *s, cnk_writer *w) {
    const view_counts *c = &s->counts;
    char warnings[VIEW_WARNINGS_BYTES];
    const int64_t numbers[] = {s->number,
                               s->from_ms,
                               s->rules.kind == VIEW_PLAIN ? s->least_tombstones_ms : cnk_view_round_next_end(s),
                               (int64_t)c->late,
                               (int64_t)c->untimed,
                               (int64_t)c->unreadable,
                               (int64_t)c->left_out,
                               c->grace_ms,
                               c->idle_ms,
                               c->knows_fields};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) cnk_write_varint(w, numbers[i]);
    cnk_write_text(w, (cnk_text){c->unseen, c->unseen_len});
    for (size_t i = 0; i < s->input_count; i++) {
        const view_input *in = &s->inputs[i];
        cnk_write_varint(w, in->max_ms - in->time_ms);
        cnk_write_varint(w, in->ahead_ms + VIEW_NEVER);
        cnk_write_varint(w, in->was_ahead);
    }

    cnk_view_gaps_write(c, warnings);
    if (warnings[0]) cnk_write_text(w, cnk_text_of(warnings));
}

void cnk_view_checkpoint_write(view_state *s, cnk_writer *to) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_view_firsts_find(s);
    cnk_write_u8(&w, s->version == 2 ? 2 : 1);
    cnk_write_varint(&w, s->output_end);
    cnk_write_varint(&w, s->closed_ms);
    cnk_write_varint(&w, s->rules.kind == VIEW_PLAIN ? s->caught_up_ms : s->spoiled_ms);
    cnk_write_varint(&w, (int64_t)s->input_count);
    for (size_t i = 0; i < s->input_count; i++) write_input(&s->inputs[i], &w);
    if (s->version == 2) write_version_2(s, &w);
    if (w.error == 0) cnk_write_le32(&w, cnk_crc32c(0, w.data, w.len));
    if (w.error == 0)
        cnk_base64_write(to, CNK_BASE64_URL, w.data, w.len);
    else
        to->error = w.error;
    cnk_writer_free(&w);
}

int64_t cnk_view_checkpoint_for_batch(view_state *s, int64_t rows, cnk_writer *to) {
    s->output_end += rows;
    cnk_view_checkpoint_write(s, to);
    return s->output_end - rows;
}

static int64_t read_within(cnk_reader *r, int64_t low, int64_t high) {
    const int64_t value = cnk_read_varint(r);
    if (value >= low && value <= high) return value;
    cnk_reader_fail(r);
    return 0;
}

static int read_input(view_state *s, cnk_reader *r) {
    const uint32_t table = (uint32_t)read_within(r, 0, VIEW_PARTITIONS_MAX - 1);
    const int32_t partition = (int32_t)read_within(r, 0, VIEW_PARTITIONS_MAX - 1);
    if (cnk_view_input_find(s, table, partition)) return CHRONIK_ECORRUPT;
    view_input *in = cnk_view_input_add(s, table, partition);
    if (!in) return CHRONIK_ENOMEM;
    in->position = read_within(r, 0, INT64_MAX);
    in->cut = in->position + read_within(r, 0, INT64_MAX - in->position);
    in->time_ms = in->max_ms = read_within(r, -VIEW_NEVER, VIEW_NEVER);
    view_range range = {0, 0};
    for (int64_t left = read_within(r, 0, VIEW_HIDDEN_MAX); left > 0 && r->error == 0; left--) {
        range.from = range.to + read_within(r, 0, in->cut - range.to);
        range.to = range.from + read_within(r, 1, in->cut - range.from);
        if (cnk_view_ranges_add(&in->hidden, range) != 0) return CHRONIK_ENOMEM;
    }
    return 0;
}

static void read_counts(view_counts *c, cnk_reader *r) {
    uint64_t *const counts[] = {&c->late, &c->untimed, &c->unreadable, &c->left_out};
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) *counts[i] = (uint64_t)read_within(r, 0, INT64_MAX);
    c->grace_ms = read_within(r, 0, VIEW_NEVER);
    c->idle_ms = read_within(r, 0, VIEW_NEVER);
    c->knows_fields = read_within(r, 0, 1);
    const cnk_text unseen = cnk_read_text(r);
    size_t names = 0;
    for (size_t i = 0; i < unseen.len; i++) names += unseen.p[i] == 0;
    if (unseen.len == 0) return;
    if (unseen.len > sizeof c->unseen || unseen.p[unseen.len - 1] != 0 || names % 2 != 0)
        cnk_reader_fail(r);
    else
        memcpy(c->unseen, unseen.p, c->unseen_len = unseen.len);
}

static void read_version_2(view_state *s, cnk_reader *r) {
    s->number = read_within(r, 0, VIEW_NEVER);
    s->from_ms = read_within(r, -VIEW_NEVER, VIEW_NEVER);
    s->least_tombstones_ms = s->next_end_ms = read_within(r, -VIEW_NEVER, VIEW_NEVER);
    read_counts(&s->counts, r);
    for (size_t i = 0; i < s->input_count; i++) {
        view_input *in = &s->inputs[i];
        in->time_ms = in->max_ms - read_within(r, in->max_ms - VIEW_NEVER, in->max_ms + VIEW_NEVER);
        in->ahead_ms = read_within(r, 0, 2 * VIEW_NEVER) - VIEW_NEVER;
        in->was_ahead = read_within(r, 0, 1);
    }
    if (cnk_reader_left(r) == 0) return;
    const cnk_text lines = cnk_read_text(r);
    if (lines.len == 0 || lines.len >= VIEW_WARNINGS_BYTES || memchr(lines.p, 0, lines.len) ||
        lines.p[lines.len - 1] != '\n')
        cnk_reader_fail(r);
    else
        cnk_view_gaps_read(&s->counts, lines);
}

static int read_body(view_state *s, cnk_reader r) {
    int rc = 0;
    s->version = cnk_read_u8(&r);
    if (s->version != 1 && s->version != 2) return CHRONIK_EUNSUPPORTED;
    s->next_end_ms = VIEW_NEVER;
    s->output_end = read_within(&r, 0, INT64_MAX);
    s->closed_ms = read_within(&r, -VIEW_NEVER, VIEW_NEVER);
    s->caught_up_ms = s->spoiled_ms = read_within(&r, -VIEW_NEVER, VIEW_NEVER);
    for (int64_t left = read_within(&r, 0, VIEW_PARTITIONS_MAX); left > 0 && rc == 0; left--) rc = read_input(s, &r);
    if (rc == 0 && s->version == 2) read_version_2(s, &r);
    return rc == 0 && (r.error != 0 || cnk_reader_left(&r) > 0) ? CHRONIK_ECORRUPT : rc;
}

int cnk_view_checkpoint_read(view_state *s, cnk_text text) {
    size_t len = 0;
    uint8_t *bytes = cnk_malloc(text.len + 1);
    if (!bytes) return CHRONIK_ENOMEM;
    const bool intact = text.len > 0 && cnk_base64_decode(CNK_BASE64_URL, text, bytes, &len) && len > CRC_BYTES &&
                        cnk_load_le32(bytes + len - CRC_BYTES) == cnk_crc32c(0, bytes, len - CRC_BYTES);
    const int rc = intact ? read_body(s, cnk_reader_of(bytes, len - CRC_BYTES)) : CHRONIK_ECORRUPT;
    cnk_free(bytes);
    return rc;
}

int cnk_view_checkpoint_load(view_state *s, cnk_text of_record, cnk_text of_group, int64_t output_end) {
    int rc = of_record.len > 0 ? cnk_view_checkpoint_read(s, of_record) : 0;
    if (rc != 0) return rc;
    const int64_t last_batch_end = s->output_end; /* below `output_end` if a recovery has left offsets out */
    cnk_view_state_free(s);
    rc = cnk_view_checkpoint_read(s, of_group);
    if (rc != CHRONIK_ENOMEM && (rc != 0 || s->output_end < last_batch_end || s->output_end > output_end)) {
        cnk_view_state_free(s);
        rc = of_record.len > 0 ? cnk_view_checkpoint_read(s, of_record) : CHRONIK_ENOTFOUND;
    }
    s->output_end = output_end;
    return rc;
}
