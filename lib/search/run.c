/* Turns records into a split. All memory is taken at first: the thread that does it may be stopped for seconds at any point, while others need
 * the allocator.
 *
 *     records ─► terms (a hash table) and postings, document by document ─► lists of documents ─► terms in order ─► blocks ─► columns ─► directory
 *
 * A document has up to DOCUMENT_OFFSETS records, and ends after DOCUMENT_BYTES of them. A posting says which of them have the term. */
#include "base/assert.h"
#include "base/list.h"
#include "search/column.h"
#include "search/values.h"

enum {
    DOCUMENT_BYTES = 4096,
    DOCUMENTS_MAX = RUN_DOCUMENTS_MAX,
    SLOTS = 1 << 18,
    TERMS_MAX = SLOTS / 4 * 3,
    POSTINGS_MAX = 1 << 20,
    RECORD_TERMS_MAX = 16384, /* of a record with more no words are kept */
    PIECES_BYTES_MAX = 65536, /* likewise, of bytes that are no text */
    BLOCK_BYTES = 4096,
    PENDING_MAX = 64,         /* terms whose slots are on their way into the cache */
    ENCODED_AT_A_TIME = 8192, /* terms */
    /* Each term with its length and its count; each posting with its records and its impact. A block is full, or ends before one that is. */
    LISTS_MAX = TERMS_MAX * (1 + TERM_BYTES + 2) + POSTINGS_MAX * 7,
    BLOCKS_MAX = LISTS_MAX / BLOCK_BYTES * 2 + 2 + COLUMN_FIELDS_MAX + 1,
    DIRECTORY_MAX = SPLIT_HEAD_BYTES + BLOCKS_MAX * SPLIT_ROW_BYTES + DOCUMENTS_MAX * 12 + CNK_SPLIT_TRAILER_BYTES,
    SPLIT_MAX = LISTS_MAX + COLUMN_BYTES_MAX + BLOCKS_MAX * 4 + DIRECTORY_MAX
};

typedef struct slot {
    uint64_t head; /* the term */
    uint32_t tail;
    uint32_t last; /* its newest posting, from 1; 0: the slot is free */
} slot;

typedef struct posting {
    uint32_t term : 24; /* by the order in which terms came */
    uint32_t impact : 8;
} posting;

typedef struct sorted {
    uint64_t head;
    uint32_t tail, term;
} sorted;

struct cnk_run {
    search_walk walk;
    cnk_matcher matcher; /* its memory is never too small, for no record is larger */
    uint64_t text, document_text;
    uint32_t documents, terms, postings, document_postings; /* the last: before the document at hand */
    bool closed;                                            /* the next record begins a document */
    /* the record at hand */
    int64_t next_offset;
    bool too_much, unsure, in_json;
    uint32_t values, values_before_json;
    uint32_t length, length_before_json, record_terms;
    uint32_t pending_count;
    search_term pending[PENDING_MAX];
    uint32_t touched[RECORD_TERMS_MAX]; /* its postings */
    uint8_t times[POSTINGS_MAX];        /* by posting; 0 between two records */
    /* finishing */
    uint32_t pass, encoded;
    split_writer writer;
    int64_t starts[DOCUMENTS_MAX];
    uint32_t marks[DOCUMENTS_MAX];
    uint32_t ends[DOCUMENTS_MAX]; /* of its postings */
    slot slots[SLOTS];
    uint32_t slot_of[TERMS_MAX];
    posting posted[POSTINGS_MAX];
    split_records posted_records[POSTINGS_MAX];
    uint32_t list_ends[TERMS_MAX];
    uint32_t lists[POSTINGS_MAX]; /* documents, term by term */
    split_records records[POSTINGS_MAX];
    uint8_t impacts[POSTINGS_MAX];
    column_writer columns;
    sorted order[2][TERMS_MAX];
    uint8_t directory[DIRECTORY_MAX];
    uint8_t out[SPLIT_MAX];
    uint8_t texts[2][CNK_RUN_RECORD_MAX]; /* the matcher's */
};

/* ---- records in ----------------------------------------------------------------------------------------------------- */

static uint64_t home_of(search_term term) {
    const uint64_t mixed = term.head ^ term.head >> 32 ^ (uint64_t)term.tail << 13;
    return mixed * UINT64_C(0x9e3779b97f4a7c15) >> 46;
}

static void post(cnk_run *r, search_term term) {
    uint64_t at = home_of(term);
    while (r->slots[at].last && (r->slots[at].head != term.head || r->slots[at].tail != term.tail))
        at = (at + 1) % SLOTS;
    slot *s = &r->slots[at];
    if (s->last <= r->document_postings) {
        const uint32_t number = s->last ? r->posted[s->last - 1].term : r->terms++;
        if (!s->last) r->slot_of[number] = (uint32_t)at;
        r->posted_records[r->postings] = 0;
        r->posted[r->postings++] = (posting){number & 0xffffff, 0};
        *s = (slot){term.head, term.tail, r->postings};
    }
    uint8_t *times = &r->times[s->last - 1];
    if (*times == 0) r->touched[r->record_terms++] = s->last - 1;
    if (*times < UINT8_MAX) ++*times;
}

static void post_pending(cnk_run *r) {
    for (uint32_t i = 0; i < r->pending_count; i++) post(r, r->pending[i]);
    r->pending_count = 0;
}

static void put_term(cnk_run *r, search_term term) {
    __builtin_prefetch(&r->slots[home_of(term)], 1);
    r->pending[r->pending_count++] = term;
    if (r->pending_count == PENDING_MAX) post_pending(r);
}

static void put_word(cnk_run *r, cnk_text word) {
    uint8_t bytes[TERM_BYTES] = {0}, all = 0;
    if (r->record_terms + r->pending_count >= RECORD_TERMS_MAX) {
        r->too_much = true;
        return;
    }
    for (size_t i = 0; i < word.len && i < TERM_BYTES; i++) {
        const uint8_t c = (uint8_t)word.p[i];
        bytes[i] = (uint8_t)(c + (c >= 'A' && c <= 'Z' ? 32 : 0));
        all |= c;
    }
    if (word.len <= TERM_BYTES && all < 0x80) {
        put_term(r, cnk_term_load(bytes));
        return;
    }
    uint8_t *folded = r->matcher.folded.p; /* a record's length, at least */
    put_term(r, cnk_term_of(folded, cnk_text_fold(word, folded)));
}

/* The words of a path have a mark of their own. */
static void on_name(search_walk *w, search_part part, cnk_text path, cnk_text value) {
    const uint8_t *p = (const uint8_t *)path.p, *end = p + path.len;
    char marked[TERM_HEAD_BYTES] = ".";
    cnk_run *r = CNK_CONTAINER(w, cnk_run, walk);
    (void)part, (void)value;
    for (cnk_text word; cnk_word_next(&p, end, &word);) {
        const size_t len = cnk_text_fold(word, r->matcher.folded.p),
                     kept = len < sizeof marked ? len : sizeof marked - 1;
        memcpy(marked + 1, r->matcher.folded.p, kept);
        put_word(r, (cnk_text){marked, 1 + kept});
    }
}

/* A piece has but two words that what it is a piece of has not: those at its ends. */
static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_run *r = CNK_CONTAINER(w, cnk_run, walk);
    const uint8_t *p = (const uint8_t *)value.p, *end = p + value.len;
    cnk_text word, last = {NULL, 0};
    char term[CNK_NUMBER_TERM_MAX];
    const cnk_text number = {term, cnk_number_term(value, term)};
    r->unsure |= piece;
    if (!piece) on_name(w, part, path, value);
    if (number.len > 0) {
        put_word(r, number);
        r->length += !piece;
        p = end;
    }
    if (!piece) {
        const bool opaque = !r->in_json && value.len <= COLUMN_TEXT_MAX && !cnk_text_is_plain(value);
        r->unsure |= !cnk_columns_put(&r->columns, part, path, value, opaque);
        r->values++;
        for (; !r->too_much && cnk_word_next(&p, end, &word); r->length++) put_word(r, word);
    } else if (!r->too_much && cnk_word_next(&p, end, &word)) {
        put_word(r, word);
        while (cnk_word_next(&p, end, &word)) last = word;
        if (last.p) put_word(r, last);
    }
}

static bool goes_into(search_walk *w, search_part part, cnk_text path, cnk_text value) {
    cnk_run *r = CNK_CONTAINER(w, cnk_run, walk);
    (void)part, (void)path;
    if (value.len <= PIECES_BYTES_MAX) return !r->too_much;
    r->too_much |= !cnk_text_is_plain(value);
    return false;
}

/* Words of a text that is not JSON after all come a second time. The length counts them once. */
static void on_json(search_walk *w, bool begins) {
    cnk_run *r = CNK_CONTAINER(w, cnk_run, walk);
    if (begins) r->length_before_json = r->length;
    if (begins) r->values_before_json = r->values;
    r->length = r->length_before_json;
    r->unsure |= r->values != r->values_before_json;
    r->in_json = begins;
}

static void record_end(cnk_run *r, split_records record) {
    const uint32_t length_class = cnk_length_class(r->length);
    post_pending(r);
    for (uint32_t i = 0; i < r->record_terms; i++) {
        posting *p = &r->posted[r->touched[i]];
        const uint8_t impact = cnk_impact_of(r->times[r->touched[i]], length_class);
        p->impact = INDEX_BUG(LOW_IMPACT) ? impact : cnk_impact_max(p->impact, impact);
        r->posted_records[r->touched[i]] |= record;
        r->times[r->touched[i]] = 0;
    }
    r->marks[r->documents - 1] |= record | (r->too_much ? DOCUMENT_UNKNOWN : 0u) | (r->unsure ? DOCUMENT_UNSURE : 0u);
    r->unsure = r->in_json = false;
    r->record_terms = r->length = 0;
}

static void document_begin(cnk_run *r, int64_t offset) {
    r->document_postings = r->postings;
    r->marks[r->documents] = 0;
    r->starts[r->documents++] = offset;
    r->document_text = 0;
    r->closed = false;
}

static bool has_room(const cnk_run *r) {
    return r->documents + 2 < DOCUMENTS_MAX && r->terms + RECORD_TERMS_MAX + 1 < TERMS_MAX &&
           r->postings + RECORD_TERMS_MAX + 1 < POSTINGS_MAX && cnk_columns_have_room(&r->columns);
}

bool cnk_run_add(cnk_run *r, const cnk_record *record) {
    const uint64_t bytes = 16 + (uint64_t)(record->key_len > 0 ? record->key_len : 0) +
                           (uint64_t)(record->value_len > 0 ? record->value_len : 0) + record->headers_len;
    if (!has_room(r) || (r->text > 0 && r->text + bytes > CNK_RUN_TEXT_MAX)) return false;
    if (record->offset < r->next_offset) { /* its batch numbers records wrongly */
        r->marks[r->documents - 1] |= DOCUMENT_UNKNOWN;
        return true;
    }
    if (r->closed || record->offset - r->starts[r->documents - 1] >= DOCUMENT_OFFSETS)
        document_begin(r, record->offset);
    r->next_offset = record->offset + 1;
    cnk_columns_row(&r->columns, record->timestamp);
    r->too_much = bytes > CNK_RUN_RECORD_MAX;
    if (!r->too_much) {
        cnk_search_walk_key(&r->walk, record);
        cnk_search_walk_headers(&r->walk, record);
        cnk_search_walk_value(&r->walk, record);
        CNK_ASSERT(r->walk.error == 0); /* no record needs more memory */
    }
    record_end(r, (split_records)(1u << (record->offset - r->starts[r->documents - 1])));
    r->text += bytes;
    r->document_text += bytes;
    r->ends[r->documents - 1] = r->postings;
    r->closed = r->document_text >= DOCUMENT_BYTES;
    return true;
}

bool cnk_run_add_unknown(cnk_run *r, int64_t offset) {
    if (!has_room(r)) return false;
    if (r->starts[r->documents - 1] < offset && r->next_offset <= offset) document_begin(r, offset);
    if (r->next_offset <= offset) r->next_offset = offset + 1;
    r->marks[r->documents - 1] |= DOCUMENT_UNKNOWN;
    r->ends[r->documents - 1] = r->postings;
    r->closed = true;
    return true;
}

uint64_t cnk_run_text(const cnk_run *r) { return r->text; }

/* ---- a split out ---------------------------------------------------------------------------------------------------- */

enum { PASS_LISTS = 1, PASS_SORT, PASS_ENCODE = PASS_SORT + TERM_BYTES, PASS_DONE };

/* list_ends has where each list begins, and moves on to its end while the list is filled. */
static void collect(cnk_run *r) {
    memset(r->list_ends, 0, r->terms * sizeof r->list_ends[0]);
    for (uint32_t i = 0; i < r->postings; i++) r->list_ends[r->posted[i].term]++;
    for (uint32_t i = 0, end = 0; i < r->terms; i++) {
        const slot *s = &r->slots[r->slot_of[i]];
        const uint32_t count = r->list_ends[i];
        r->order[0][i] = (sorted){s->head, s->tail, i};
        r->list_ends[i] = end;
        end += count;
    }
    cnk_writer_fixed(&r->writer.blocks, r->out, sizeof r->out);
    cnk_writer_fixed(&r->writer.directory, r->directory, sizeof r->directory);
    cnk_split_write_begin(&r->writer, r->documents, BLOCK_BYTES);
}

static void fill_lists(cnk_run *r) {
    uint32_t at = 0;
    for (uint32_t d = 0; d < r->documents; d++)
        for (; at < r->ends[d]; at++) {
            const uint32_t to = r->list_ends[r->posted[at].term]++;
            r->lists[to] = d;
            r->records[to] = r->posted_records[at];
            r->impacts[to] = r->posted[at].impact;
        }
}

/* By one byte of the terms, the last one first; equal ones stay in their order. */
static void sort_by(cnk_run *r, uint32_t byte) {
    const sorted *from = r->order[byte % 2];
    sorted *to = r->order[1 - byte % 2];
    const uint32_t shift = byte < 4 ? byte * 8 : (byte - 4) * 8;
    uint32_t begins[256] = {0}, sum = 0;
#define BYTE(s) ((byte < 4 ? (s).tail >> shift : (uint32_t)((s).head >> shift)) & 255)
    for (uint32_t i = 0; i < r->terms; i++) begins[BYTE(from[i])]++;
    for (size_t i = 0; i < 256; i++) {
        const uint32_t count = begins[i];
        begins[i] = sum;
        sum += count;
    }
    for (uint32_t i = 0; i < r->terms; i++) to[begins[BYTE(from[i])]++] = from[i];
#undef BYTE
}

static void encode(cnk_run *r, const sorted *s) {
    const uint32_t from = s->term > 0 ? r->list_ends[s->term - 1] : 0;
    const split_postings postings = {r->lists + from, r->records + from, r->impacts + from,
                                     r->list_ends[s->term] - from};
    cnk_split_write_term(&r->writer, (search_term){s->head, s->tail}, &postings);
}

static void put_directory(cnk_run *r, cnk_split_place place) {
    split_writer *w = &r->writer;
    place.offsets.from = r->starts[0];
    place.text = r->text;
    cnk_split_write_end(w, &place, r->starts, r->marks);
    cnk_write_bytes(&w->blocks, w->directory.data, w->directory.len);
    CNK_ASSERT(w->blocks.error == 0 && w->directory.error == 0);
}

bool cnk_run_finish(cnk_run *r, const cnk_split_place *place, cnk_text *ret) {
    const uint32_t pass = r->pass;
    if (pass < PASS_ENCODE) {
        if (pass == 0)
            collect(r);
        else if (pass == PASS_LISTS)
            fill_lists(r);
        else
            sort_by(r, pass - PASS_SORT);
        r->pass++;
        return false;
    }
    for (uint32_t i = 0; i < ENCODED_AT_A_TIME && r->encoded < r->terms; i++) encode(r, &r->order[0][r->encoded++]);
    if (r->encoded < r->terms || cnk_columns_write_next(&r->columns, &r->writer)) return false;
    if (pass == PASS_ENCODE) {
        put_directory(r, *place);
        r->pass = PASS_DONE;
    }
    *ret = (cnk_text){(const char *)r->out, r->writer.blocks.len};
    return true;
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

cnk_run *cnk_run_new(void) {
    cnk_run *r = cnk_pages_alloc(sizeof *r);
    if (!r) return NULL;
    r->walk =
        (search_walk){.value = on_value, .goes_into = goes_into, .json = on_json, .empty = on_name, .m = &r->matcher};
    r->matcher.plain = (struct cnk_matcher_text){r->texts[0], CNK_RUN_RECORD_MAX};
    r->matcher.folded = (struct cnk_matcher_text){r->texts[1], CNK_RUN_RECORD_MAX};
    cnk_run_begin(r, 0);
    return r;
}

void cnk_run_free(cnk_run *r) {
    if (r) cnk_pages_free(r, sizeof *r);
}

void cnk_run_begin(cnk_run *r, int64_t offset) {
    for (uint32_t i = 0; i < r->terms; i++) r->slots[r->slot_of[i]] = (slot){0};
    r->text = r->document_text = 0;
    r->documents = r->terms = r->postings = r->pass = r->encoded = 0;
    r->next_offset = offset;
    cnk_columns_begin(&r->columns);
    document_begin(r, offset);
    r->ends[0] = 0;
}
