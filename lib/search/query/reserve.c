/* See reserve.h. The size of hits is unknown at the start, so a search begins with an estimate, and grows between its steps. */
#include "search/query/reserve.h"

enum {
    BASE_BYTES = 1 << 20,       /* the query, the sample, a decompressed batch */
    HIT_BYTES_GUESS = 48 << 10, /* with its part of the response */
    AGGS_BYTES_GUESS = 4 << 20,
    HIT_JSON_BYTES = 256, /* around a hit's record */
    RESPONSE_FACTOR = 3,  /* a record stands in the response as text with escapes, and as fields */
    SPARED_PART = 4       /* of the pool, which an estimate leaves, so that `_bulk` goes on beside a long search */
};

static uint64_t smaller(uint64_t a, uint64_t b) { return a < b ? a : b; }

uint64_t cnk_query_reserve_estimate(const query_search *s) {
    const uint64_t limit = cnk_reservation_max(&s->memory.reservation);
    const uint64_t hits = smaller((uint64_t)s->page.wanted * HIT_BYTES_GUESS, SEARCH_HITS_BYTES + SEARCH_ANSWER_BYTES);
    return smaller(BASE_BYTES + hits + (s->aggs ? AGGS_BYTES_GUESS : 0), limit - limit / SPARED_PART);
}

/* Small subqueries always run: each other node has only a few searches at a time. Any single record stays readable. */
static int grow(query_search *s, uint64_t bytes) {
    bytes += s->memory.received_bytes + s->memory.earlier_bytes;
    if (s->number != 0 && bytes <= BASE_BYTES) return 0;

    const bool is_one_record = s->kind == SEARCH_DOCUMENT || s->kind == SEARCH_VALUE;
    return cnk_reservation_grow(&s->memory.reservation, BASE_BYTES + bytes, is_one_record);
}

void cnk_query_reserve_work(query_search *s, uint64_t work_bytes) {
    if (s->error) return;

    s->memory.own_bytes = s->page.bytes + s->memory.aggs_bytes + work_bytes;
    const int rc = grow(s, s->memory.own_bytes);
    s->error = rc == CHRONIK_ETOOLARGE ? SEARCH_ENOFIT : rc;
}

void cnk_query_reserve_response(query_search *s) {
    if (s->aggs) s->memory.aggs_bytes = cnk_aggs_bytes(s->aggs);

    uint64_t bytes = s->memory.aggs_bytes;
    if (s->number != 0)
        bytes = 2 * (bytes + s->page.bytes); /* the connection copies it */
    else if (s->kind != SEARCH_FIELDS && s->kind != SEARCH_FIELD_CAPS)
        bytes += smaller(RESPONSE_FACTOR * s->page.bytes + s->page.count * HIT_JSON_BYTES, SEARCH_ANSWER_BYTES);

    cnk_query_reserve_work(s, bytes);
}

/* The hits in it are copied to the page, which this node's own partitions may fill meanwhile. */
bool cnk_query_reserve_received(query_search *s, uint64_t bytes) {
    if (grow(s, s->memory.own_bytes + 2 * bytes) != 0) return false;

    s->memory.received_bytes += bytes;
    return true;
}
