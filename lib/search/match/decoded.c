/* Strings stand in Avro and Protobuf as they are. Names, symbols, numbers and times appear only in the JSON. So a record
 * whose stored bytes lack the query's needles is passed over only if its schemas cannot add one (U2). Where only an
 * enum of Avro can, a look at the record's enums decides. */
#include "search/match/decoded.h"

#include "search/match/values.h"

_Static_assert(CNK_DECODE_PADDING_BYTES >= CNK_QUERY_PADDING_BYTES, "needles are sought in decoded texts");

/* Frees the writer. */
static bool search_and_free(const cnk_query *q, cnk_writer *words) {
    static const uint8_t padding[CNK_QUERY_PADDING_BYTES];
    const size_t len = words->len;
    cnk_write_bytes(words, padding, sizeof padding);
    const bool has = words->error || cnk_search_needles_in(q, words->data, len);
    cnk_writer_free(words);
    return has;
}

static bool symbol_has_needle(const void *query, cnk_text symbol) {
    cnk_writer word;
    cnk_writer_growing(&word, 0);
    cnk_write_bytes(&word, symbol.p, symbol.len);
    return search_and_free(query, &word);
}

/* Protobuf's unknown fields appear as 0x and hexadecimal digits. */
static bool has_hexadecimal_needle(const cnk_query *q) {
    for (const search_needle *n = q->needles; n < q->needles + q->needle_count; n++) {
        size_t i = 0;
        while (i < n->len && (n->mask[i] == 0 || strchr("0123456789abcdefx", n->want[i] | 0x20))) i++;
        if (i == n->len) return true;
    }
    return false;
}

/* Besides those in e->symbols. */
static bool may_add_needle(const cnk_query *q, cnk_decode_entry *e) {
    cnk_writer words;
    if (q->numerals || q->contains || (e->type == CNK_SCHEMA_PROTOBUF && has_hexadecimal_needle(q))) return true;
    cnk_writer_growing(&words, 0);
    e->symbols = (cnk_schema_symbols){.sought = symbol_has_needle, .arg = q};
    const bool listed = cnk_schema_words(e->schema, &e->symbols, &words);
    return search_and_free(q, &words) || !listed;
}

static inline bool may_hide_needle(const cnk_query *q, const cnk_decoder *d, unsigned part) {
    cnk_decode_entry *e = d->parts[part].entry;
    if (!(d->known >> part & 1)) return false;
    if (!e->needles)
        e->needles = e->resolved || e->renames || may_add_needle(q, e) ? CNK_NEEDLES_ADDED : CNK_NEEDLES_STORED;
    return e->needles == CNK_NEEDLES_ADDED ||
           (e->symbols.count > 0 && !cnk_schema_lacks_symbols(e->schema, &e->symbols, d->frames[part].data));
}

static bool has_needle(const cnk_query *q, const cnk_decoder *d) {
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++)
        if ((d->known | d->converted) >> i & 1 && cnk_search_needles_in(q, d->parts[i].text.data, d->parts[i].text.len))
            return true;
    return cnk_search_key_may_match(q, &d->record);
}

/* A document's key is compared as it is stored. */
static bool needs_json(const cnk_query *q, const cnk_decoder *d, bool may_match) {
    if (!(d->known | d->converted) || q->key.p || !(q->parts & SEARCH_DECODED_PARTS)) return false;
    return may_match || d->converted || may_hide_needle(q, d, CNK_DECODE_VALUE) ||
           may_hide_needle(q, d, CNK_DECODE_KEY);
}

static int judge(cnk_scan *s, const cnk_record *r, bool may_match) {
    cnk_decoder *d = s->decoder;
    int rc = cnk_decoder_find(d, r);
    if (rc) return rc;
    if (needs_json(s->query, d, may_match)) {
        r = cnk_decoder_read(d, r);
        if (!r) return CHRONIK_ENOMEM;
        may_match = may_match || has_needle(s->query, d);
    }
    if (!(d->known >> CNK_DECODE_VALUE & 1)) {
        s->unreadable += cnk_search_is_unreadable(r);
        s->met_cut |= !may_match && cnk_search_is_cut(r);
    }
    if (may_match) rc = cnk_query_match(s->query, s->matcher, &s->place, r);
    return rc || d->work < CNK_SCAN_STEP_BYTES ? rc : CNK_SCAN_GOES_ON;
}

void cnk_decode_scan_attach(cnk_scan *scan, cnk_decoder *d) {
    scan->judge = d->wanted || (d->asked && d->schemas.reads_envelopes) ? judge : NULL;
    scan->judges_all = d->wanted != 0;
    scan->decoder = d;
}

bool cnk_decode_field_wants(const search_field *field, const search_leaf *leaf, cnk_text name, bool nested) {
    const cnk_text path = field->path;
    if (leaf && (leaf->kind == LEAF_EMPTY || leaf->kind == LEAF_CONTAINS || leaf->kind == LEAF_NAME)) return true;
    if (field->reach == REACH_ROOT) return false;
    if (field->reach != REACH_PATH) return nested || !leaf || cnk_search_looks_at(leaf, PART_VALUE, name);
    if (field->part != PART_VALUE) return field->part == PART_ANY;
    const char *point = path.len > 0 ? memchr(path.p, '.', path.len) : NULL;
    return path.len == 0 || cnk_text_equal(name, (cnk_text){path.p, point ? (size_t)(point - path.p) : path.len});
}

bool cnk_decode_query_wants(const cnk_query *q, cnk_text name, bool nested) {
    for (uint32_t i = 0; i < q->leaf_count; i++)
        if (cnk_decode_field_wants(&q->leaves[i]->field, q->leaves[i], name, nested)) return true;
    return false;
}
