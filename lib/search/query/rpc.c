/* What one node asks another for a search, and what it gets back. Little-endian; texts as cnk_write_text has them.
 *
 *   question  u8 1, 3, 4 or 5 · u64 number · u8 kind · i64 now, ms · i64 timeout, ms · text address · text body · text key · u32 targets,
 *             each: uuid topic · i32 partition · i64 start · i64 end · if they change a name in the request: text mappings
 *             for a confined user: the mappings, which may be null · text principal · text host · u8 open
 *   or        u8 2 · u64 number: that search may end
 *   answer    u64 found, judged, bytes, batches not opened · u8 flags: 1 timed out, 2 skipped, 4 cut, 8 unreadable, 16 unindexed, 32 decoded
 *             each target: i32 error · u8 flags: 1 held, 2 stale · i64 start, end, floor, low, at, high
 *             u32 hits, each: u32 target · i64 offset · i64 timestamp · f32 score · i32 value_from · i32 value_size · u32 headers ·
 *             texts: key, value, headers, rank · with flag 32: text decoded (hit_decoded.c)
 *             the bars and the aggregations, if the search has them · with flag 8: u64 unreadable records · with flag 16: u64 unindexed records
 *             with flag 32: text note
 *             if has_differences holds for the search: u32 differences · each target: u8 partitioners that are ruled out
 *             if aggregations have skipped values: u64 their fields
 *
 * A node asks with 5. Release 0.1.6 also asks with 1, 3 and 4, which mean the same. So the search, and not that number, decides the
 * answer's fields. After a refusal the asking node reads the records itself. */
#include "search/query/rpc.h"

#include "platform/base/mem.h"
#include "search/query/histogram.h"
#include "search/query/hits.h"
#include "search/query/parse.h"
#include "search/query/query.h"

enum {
    FLAG_TIMED_OUT = 1,
    FLAG_SKIPPED = 2,
    FLAG_CUT = 4,
    FLAG_UNREADABLE = 8,
    FLAG_UNINDEXED = 16,
    FLAG_DECODED = 32
};
enum { TARGET_HELD = 1, TARGET_STALE = 2 };
enum { TARGET_BYTES = 16 + 4 + 8 + 8 }; /* in a question */

static int64_t take_offset(cnk_reader *r) {
    const uint64_t offset = cnk_read_le64(r);
    if (offset > INT64_MAX) cnk_reader_fail(r);
    return r->error ? 0 : (int64_t)offset;
}

/* ---- the question ------------------------------------------------------------------------------------------------------- */

void cnk_query_subquery_ask(const query_search *s, const search_share *share, int64_t timeout_ms, cnk_writer *w) {
    cnk_write_u8(w, SHARE_BEGIN);
    cnk_write_le64(w, share->number);
    cnk_write_u8(w, (uint8_t)s->kind);
    cnk_write_le64(w, (uint64_t)s->request.now_ms);
    cnk_write_le64(w, (uint64_t)timeout_ms);
    cnk_write_text(w, s->request.address);
    cnk_write_text(w, s->request.body);
    cnk_write_text(w, s->request.key);
    cnk_write_le32(w, (uint32_t)share->count);
    for (size_t i = 0; i < share->count; i++) {
        const search_target *t = share->targets[i];
        cnk_write_uuid(w, &t->topic_id);
        cnk_write_le32(w, (uint32_t)t->partition);
        cnk_write_le64(w, (uint64_t)t->start);
        cnk_write_le64(w, (uint64_t)t->end);
    }

    const bool is_confined = cnk_shard_is_confined(&s->caller.context);
    if (s->request.mappings.p || is_confined) cnk_write_text(w, s->request.mappings);
    if (!is_confined) return;

    cnk_write_text(w, s->caller.asker.principal);
    cnk_write_text(w, s->caller.asker.host);
    cnk_write_u8(w, cnk_shard_standing(&s->caller.asker).open);
}

static int read_user(query_search *s, cnk_reader *r) {
    const cnk_text principal = cnk_read_text(r), host = cnk_read_text(r);
    s->decoding.user.open = cnk_read_u8(r) != 0;
    if (r->error) return CHRONIK_EPROTO;

    const bool kept = cnk_query_keep_text(s, principal, &s->decoding.user.principal) &&
                      cnk_query_keep_text(s, host, &s->decoding.user.host);
    return kept ? 0 : CHRONIK_ENOMEM;
}

int cnk_query_subquery_read(query_search *s, cnk_reader *r) {
    const uint8_t kind = cnk_read_u8(r);
    search_request request = {.now_ms = take_offset(r)};
    const int64_t timeout_ms = take_offset(r);
    request.address = cnk_read_text(r);
    request.body = cnk_read_text(r);
    request.key = cnk_read_text(r);
    const uint32_t count = cnk_read_le32(r);
    if (r->error || kind >= SEARCH_MANY || timeout_ms > SEARCH_TIMEOUT_MAX_MS || count > SEARCH_TARGETS_MAX ||
        request.now_ms > SEARCH_NOW_MS_MAX)
        return CHRONIK_EPROTO;
    chronik_error err = CHRONIK_ERROR_INIT;
    const size_t skipped = (size_t)count * TARGET_BYTES, left = cnk_reader_left(r);
    if (left > skipped) {
        cnk_reader rest = cnk_reader_of(r->p + skipped, left - skipped);
        request.mappings = cnk_read_text(&rest);
        const int rc = cnk_reader_left(&rest) > 0 ? read_user(s, &rest) : 0;
        if (rc) return rc;
    }
    cnk_query_kind_set(s, (search_answer)kind);
    if (cnk_query_read_request(s, &request, &err) != 200) return CHRONIK_EUNSUPPORTED; /* it is of another release */
    s->timeout_ms = timeout_ms;
    cnk_free(s->targets);
    s->targets = cnk_calloc((size_t)count + 1, sizeof *s->targets);
    s->target_count = s->targets ? count : 0;
    for (size_t i = 0; i < s->target_count; i++) {
        search_target *t = &s->targets[i];
        t->topic_id = cnk_read_uuid(r);
        t->partition = (int32_t)cnk_read_le32(r);
        t->start = take_offset(r);
        t->end = take_offset(r);
    }
    return !s->targets ? CHRONIK_ENOMEM : r->error ? CHRONIK_EPROTO : 0;
}

/* ---- the answer --------------------------------------------------------------------------------------------------------- */

/* Returns whether the answer has the fields for warnings. Both nodes decide that, so it is part of the format. */
static bool has_differences(const query_search *s) {
    const bool of_records = s->kind != SEARCH_TOPICS && s->kind != SEARCH_FIELDS && s->kind != SEARCH_FIELD_CAPS;
    return (s->form.documents && of_records && !s->by_key) || cnk_query_takes_dotted_words(s->query, s->aggs);
}

static void put_hit(const query_search *s, const search_hit *hit, cnk_writer *w) {
    const cnk_record *r = &hit->record;
    uint32_t score;
    memcpy(&score, &hit->score, sizeof score);
    cnk_write_le32(w, (uint32_t)(hit->target - s->targets));
    cnk_write_le64(w, (uint64_t)r->offset);
    cnk_write_le64(w, (uint64_t)r->timestamp);
    cnk_write_le32(w, score);
    cnk_write_le32(w, (uint32_t)hit->value_from);
    cnk_write_le32(w, (uint32_t)hit->value_size);
    cnk_write_le32(w, (uint32_t)r->header_count);
    cnk_write_text(w, (cnk_text){(const char *)r->key, (size_t)r->key_len});
    cnk_write_text(w, (cnk_text){(const char *)r->value, (size_t)r->value_len});
    cnk_write_text(w, (cnk_text){(const char *)r->headers, r->headers_len});
    cnk_write_text(w, hit->rank);
    if (s->decoding.session.decode) cnk_write_text(w, hit->decoded);
}

void cnk_query_subquery_answer(const query_search *s, cnk_writer *w) {
    const uint64_t sums[] = {s->found, s->judged, s->bytes, s->unread};
    for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++) cnk_write_le64(w, sums[i]);
    cnk_write_u8(w, (s->timed_out ? FLAG_TIMED_OUT : 0) | (s->skipped ? FLAG_SKIPPED : 0) |
                        (s->page.cut ? FLAG_CUT : 0) | (s->unreadable ? FLAG_UNREADABLE : 0) |
                        (s->unindexed ? FLAG_UNINDEXED : 0) | (s->decoding.session.decode ? FLAG_DECODED : 0));
    for (const search_target *t = s->targets; t < s->targets + s->target_count; t++) {
        const int64_t offsets[] = {t->start, t->end, t->floor, t->low, t->at, t->high};
        cnk_write_le32(w, (uint32_t)t->error);
        cnk_write_u8(w, (t->held ? TARGET_HELD : 0) | (t->stale ? TARGET_STALE : 0));
        for (size_t i = 0; i < sizeof offsets / sizeof offsets[0]; i++) cnk_write_le64(w, (uint64_t)offsets[i]);
    }
    cnk_write_le32(w, (uint32_t)s->page.count);
    for (size_t i = 0; i < s->page.count; i++) put_hit(s, s->page.hits[i], w);
    if (s->bars.wanted) cnk_query_histogram_write(&s->bars, w);
    if (s->aggs) cnk_aggs_write(s->aggs, w);
    if (s->unreadable) cnk_write_le64(w, s->unreadable);
    if (s->unindexed) cnk_write_le64(w, s->unindexed);
    if (s->decoding.session.decode) cnk_write_text(w, cnk_text_of(s->decoding.note));
    if (has_differences(s)) {
        cnk_write_le32(w, cnk_query_differences(s->query, s->aggs, s->page.order));
        for (size_t i = 0; i < s->target_count; i++) cnk_write_u8(w, s->targets[i].ruled_out);
    }
    if (s->aggs && cnk_aggs_skipped_fields(s->aggs)) cnk_write_le64(w, cnk_aggs_skipped_fields(s->aggs));
}

static void take_target(search_target *t, cnk_reader *r) {
    int64_t *const offsets[] = {&t->start, &t->end, &t->floor, &t->low, &t->at, &t->high};
    t->error = (int32_t)cnk_read_le32(r);
    const uint8_t flags = cnk_read_u8(r);
    t->held = flags & TARGET_HELD;
    t->stale = flags & TARGET_STALE;
    for (size_t i = 0; i < sizeof offsets / sizeof offsets[0]; i++) *offsets[i] = take_offset(r);
    t->afar = true;
}

static int take_hit(query_search *s, const search_share *share, uint8_t flags, cnk_reader *r) {
    const uint32_t target = cnk_read_le32(r);
    search_hit hit = {.record.offset = take_offset(r)};
    hit.record.timestamp = (int64_t)cnk_read_le64(r);
    const uint32_t score = cnk_read_le32(r);
    memcpy(&hit.score, &score, sizeof score);
    hit.value_from = (int32_t)cnk_read_le32(r);
    hit.value_size = (int32_t)cnk_read_le32(r);
    hit.record.header_count = (int32_t)cnk_read_le32(r);
    const cnk_text key = cnk_read_text(r), value = cnk_read_text(r), headers = cnk_read_text(r);
    hit.rank = cnk_read_text(r);
    if (flags & FLAG_DECODED) hit.decoded = cnk_read_text(r);
    if (r->error || target >= share->count || !cnk_score_is_sound(hit.score) ||
        (s->page.order && !cnk_order_is_rank(s->page.order, hit.rank)))
        return CHRONIK_EPROTO;
    hit.target = share->targets[target];
    hit.record.key = (const uint8_t *)key.p;
    hit.record.key_len = key.p ? (int32_t)key.len : -1;
    hit.record.value = (const uint8_t *)value.p;
    hit.record.value_len = value.p ? (int32_t)value.len : -1;
    hit.record.headers = (const uint8_t *)headers.p;
    hit.record.headers_len = (uint32_t)headers.len;
    cnk_query_hits_admit_tie(s, &hit);
    return cnk_query_hits_offer_hit(&s->page, &hit);
}

static void take_note(query_search *s, cnk_text note) {
    if (note.len > 0 && note.len < sizeof s->decoding.note && !s->decoding.note[0])
        memcpy(s->decoding.note, note.p, note.len);
}

int cnk_query_subquery_take(query_search *s, const search_share *share, cnk_reader *r) {
    uint64_t *const sums[] = {&s->found, &s->judged, &s->afar.bytes, &s->unread};
    int rc = 0;
    for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++) *sums[i] += cnk_read_le64(r);
    const uint8_t flags = cnk_read_u8(r);
    s->afar.timed_out |= (flags & FLAG_TIMED_OUT) != 0;
    s->skipped |= (flags & FLAG_SKIPPED) != 0;
    for (size_t i = 0; i < share->count; i++) take_target(share->targets[i], r);
    const uint32_t hits = cnk_read_le32(r);
    for (uint32_t i = 0; i < hits && !rc; i++) rc = take_hit(s, share, flags, r);
    if (flags & FLAG_CUT && hits > 0) cnk_query_hits_cut(&s->page, hits);
    if (!rc && s->bars.wanted) cnk_query_histogram_take(&s->bars, r);
    if (!rc && s->aggs) rc = cnk_aggs_take(s->aggs, r);
    if (flags & FLAG_UNREADABLE) s->unreadable += cnk_read_le64(r);
    if (flags & FLAG_UNINDEXED) s->unindexed += cnk_read_le64(r);
    if (flags & FLAG_DECODED) take_note(s, cnk_read_text(r));
    if (has_differences(s)) {
        s->differences |= cnk_read_le32(r);
        for (size_t i = 0; i < share->count; i++) share->targets[i]->ruled_out |= cnk_read_u8(r);
    }
    if (!rc && s->aggs && cnk_reader_left(r) > 0) cnk_aggs_skipped_fields_add(s->aggs, cnk_read_le64(r));
    return rc ? rc : r->error ? CHRONIK_EPROTO : 0;
}
