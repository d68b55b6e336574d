/* Goes through a batch. Where bytes are known that a match must have, they are looked for in all of its records at once, and those without them
 * are passed over. */
#include "schemas/decode/connect.h"
#include "search/match/query.h"

#include "search/match/values.h"

int cnk_scan_open(cnk_scan *s, const cnk_query *query, cnk_matcher *matcher, const cnk_search_place *place,
                  const cnk_batch *batch, int64_t from, int64_t to, uint64_t decompressed_bytes_max) {
    *s = (cnk_scan){.query = query, .matcher = matcher, .place = *place, .from = from, .to = to};
    return cnk_records_open(batch, decompressed_bytes_max, &s->records);
}

/* Of the record that was read last, which begins at `begin`. */
static bool may_match(cnk_scan *s, const uint8_t *begin, const cnk_record *r) {
    if (!s->next || s->next < begin) s->next = cnk_search_needles_find(s->query, s->places, begin, s->records.end);
    return s->next < s->records.p || cnk_search_key_may_match(s->query, r);
}

int cnk_scan_next(cnk_scan *s, cnk_record *ret) {
    cnk_records *records = &s->records;
    const cnk_query_times times = s->query->times;
    const uint8_t *begun = records->p;
    while (records->p - begun < (ptrdiff_t)CNK_SCAN_STEP_BYTES) {
        const uint8_t *begin = records->p;
        int rc = cnk_records_next(records, ret);
        if (rc != 1) return rc;
        if (ret->offset >= s->to) return CNK_SCAN_END;
        if (ret->offset < s->from || ret->timestamp < times.from_ms || ret->timestamp > times.to_ms) continue;
        if (s->skips && s->skips(s->arg, ret->offset)) continue;
        if (s->skips_tombstones && !ret->value) continue;
        const bool may = may_match(s, begin, ret);
        if (s->judge && (s->judges_all || may || cnk_search_has_envelope(ret))) {
            rc = s->judge(s, ret, may);
            if (rc == CHRONIK_EAGAIN) cnk_scan_take_back(s, begin);
            if (rc) return rc;
            continue;
        }
        s->unreadable += cnk_search_is_unreadable(ret);
        s->met_cut |= !may && cnk_search_is_cut(ret); /* the matcher notices the others */
        if (!may) continue;
        rc = cnk_query_match(s->query, s->matcher, &s->place, ret);
        if (rc) return rc < 0 ? rc : CNK_SCAN_FOUND;
    }
    return CNK_SCAN_GOES_ON;
}

void cnk_scan_take_back(cnk_scan *s, const uint8_t *begin) {
    s->records.p = begin;
    s->records.done--;
}

void cnk_scan_close(cnk_scan *s) { cnk_records_close(&s->records); }
