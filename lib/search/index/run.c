/* Turns records into a split. All memory is taken at first: the thread that does it may be stopped for seconds at any point, while others need
 * the allocator.
 *
 *     record ─► tokens ─► terms with fields and positions (invert.c), and values for the columns
 *
 * The values of one field in a record share their positions, with a free one between two values. So no phrase spans two values. */
#include "platform/base/assert.h"
#include "platform/base/map.h"
#include "search/index/columns.h"
#include "search/index/invert.h"
#include "search/match/dotted.h"
#include "search/match/score.h"
#include "search/match/tokens.h"

enum {
    FIELD_SLOTS = 4 * SPLIT_FIELDS_MAX,
    ROW_MARKS_MAX = 4, /* without a field */
    JOINED_SLOTS = 1024,
    DICTIONARY_BLOCK_BYTES = 4096,
    BUFFER_BYTES = 512 << 10, /* holds all names, or the blocks of the longest list */
    GAP_BYTES_MAX = 9,
    SPLIT_BYTES_MAX = RUN_ROWS_MAX * (1 + GAP_BYTES_MAX) + INVERTER_TERMS_MAX * (WORD_BYTES + 16) +
                      INVERTER_OCCURRENCES_MAX * 8 + CHUNKS_BYTES_MAX + 2 * BUFFER_BYTES +
                      CNK_RUN_SCHEMAS_MAX * CNK_SPLIT_SCHEMA_BYTES
};
_Static_assert((int)INVERTER_TERMS_MAX <= (int)DOCUMENT_POSITIONS_MAX, "a record's positions fit into a block");

typedef struct run_field {
    split_field field;          /* path.p NULL: it has no name, since that is too long or shares the id */
    uint32_t row;               /* the last that has it, from 1 */
    uint32_t position, marks;   /* in that row: the next position, and a bit for each mark so far */
    uint32_t value_term;        /* the number of its MARK_VALUE, from 1; 0: not known yet */
    struct run_field *follower; /* the field that came after it last time; never `other` */
} run_field;

struct cnk_run {
    int64_t begin, last_offset;
    uint64_t text;
    split_run run;
    cnk_split_schemas schemas;
    bool last_is_unknown, has_unnamed;
    enum { STAGE_ADDING, STAGE_TERMS, STAGE_CHUNKS, STAGE_DONE } stage;
    chunk_writer *chunks;
    uint32_t field_count, name_bytes;
    run_field *before; /* of the last value */
    run_field other;   /* stands for all fields that the table has no room for */
    run_field fields[SPLIT_FIELDS_MAX];
    uint16_t field_slots[FIELD_SLOTS]; /* from 1 */
    char names[SPLIT_FIELDS_MAX * SPLIT_NAME_BYTES_MAX];
    uint8_t lengths[RUN_ROWS_MAX], gaps[RUN_ROWS_MAX * GAP_BYTES_MAX];
    struct run_joined { /* recent terms of cnk_joined_word, which need no second occurrence */
        uint64_t word;
        uint32_t field;
    } joined[JOINED_SLOTS];
    split_writer writer;
    uint32_t positions[BLOCK_POSITIONS_MAX];
    uint8_t buffers[WRITER_BUFFERS][BUFFER_BYTES];
    inverter inverter;
    cnk_tokens tokens;
    uint8_t out[SPLIT_BYTES_MAX];
};

/* ---- fields --------------------------------------------------------------------------------------------------------- */

static run_field *field_add(cnk_run *r, uint32_t id, const token_value *v, uint16_t *slot) {
    if (r->field_count == SPLIT_FIELDS_MAX) {
        r->other.field.id = id;
        r->other.marks = r->other.value_term = 0;
        return &r->other;
    }
    run_field *f = &r->fields[r->field_count++];
    *slot = (uint16_t)r->field_count;
    *f = (run_field){.field = {id, v->part, {NULL, 0}}};
    if (v->path.len >= SPLIT_NAME_BYTES_MAX) return f;
    f->field.path = (cnk_text){memcpy(r->names + r->name_bytes, v->path.p, v->path.len), v->path.len};
    r->name_bytes += (uint32_t)v->path.len;
    return f;
}

static bool is_named(const run_field *f, const token_value *v) {
    return f->field.part == v->part && cnk_text_equal(f->field.path, v->path);
}

static run_field *field_find(cnk_run *r, const token_value *v) {
    const uint32_t id = cnk_field_id(v->part, v->path);
    uint32_t at = id % FIELD_SLOTS;
    while (r->field_slots[at] && r->fields[r->field_slots[at] - 1].field.id != id) at = (at + 1) % FIELD_SLOTS;
    run_field *f = r->field_slots[at] ? &r->fields[r->field_slots[at] - 1] : field_add(r, id, v, &r->field_slots[at]);
    if (!is_named(f, v)) {
        f->field.path.p = NULL;
        r->has_unnamed = true;
    }
    return f;
}

/* Fields mostly come in the same order in all records. */
static run_field *field_of(cnk_run *r, const token_value *v) {
    run_field *f = r->before->follower;
    if (!f || !is_named(f, v)) {
        f = field_find(r, v);
        r->before->follower = f == &r->other ? NULL : f;
    }
    r->before = f;

    if (f->row != r->run.rows) f->position = f->marks = 0;
    f->row = r->run.rows;
    return f;
}

/* Sorts them by insertion, since qsort may allocate. */
static void write_fields(cnk_run *r) {
    for (uint32_t i = 1; i < r->field_count; i++) {
        const run_field f = r->fields[i];
        uint32_t at = i;
        for (; at > 0 && r->fields[at - 1].field.id > f.field.id; at--) r->fields[at] = r->fields[at - 1];
        r->fields[at] = f;
    }
    for (uint32_t i = 0; i < r->field_count; i++)
        if (r->fields[i].field.path.p) cnk_split_write_field(&r->writer, &r->fields[i].field);
}

/* ---- records in ----------------------------------------------------------------------------------------------------- */

static void set_short_term(index_term *term, uint64_t bytes, uint32_t field) {
    cnk_store_le64(term->word.bytes, bytes);
    memset(term->word.bytes + 8, 0, WORD_BYTES - 8);
    term->field = field;
}

static void add_mark(cnk_run *r, index_mark mark, uint32_t field) {
    set_short_term(cnk_inverter_add(&r->inverter, 0), mark, field);
    if (field == FIELD_NONE) r->run.marks |= 1u << mark;
}

/* Nearly every value has this mark, so its field keeps the term's number. */
static void mark_value(cnk_run *r, run_field *f) {
    if (f->value_term == 0)
        f->value_term = 1 + cnk_inverter_number(&r->inverter, &(index_term){cnk_mark_word(MARK_VALUE), f->field.id});
    cnk_inverter_add_number(&r->inverter, f->value_term - 1, 0);
}

static void add_value(cnk_run *r, const token_value *v) {
    const index_mark mark = v->kind == TOKEN_EMPTY ? MARK_EMPTY : MARK_VALUE;
    run_field *f = field_of(r, v);
    const uint32_t id = f->field.id, position = f->position;
    const cnk_text *words = r->tokens.terms + v->first;
    const bool is_marked = f->marks >> mark & 1;
    if (!is_marked && mark == MARK_VALUE) mark_value(r, f);
    if (!is_marked && mark == MARK_EMPTY) add_mark(r, mark, id);
    f->marks |= 1u << mark;
    for (uint32_t i = 0, count = v->count; i < count; i++) {
        index_term *term = cnk_inverter_add(&r->inverter, position + i);
        if (words[i].len <= 8) /* tokens have padding */
            set_short_term(term, cnk_load_le64(words[i].p) & UINT64_MAX >> (64 - 8 * words[i].len), id);
        else
            *term = (index_term){cnk_index_word(words[i]), id};
    }
    f->position += v->count + 1;
    if (v->kind == TOKEN_TEXT || v->kind == TOKEN_NUMBER)
        cnk_chunks_put(r->chunks, v->part, v->path, v->text, r->tokens.has_pieces && !cnk_text_is_plain(v->text));
}

static void add_row(cnk_run *r, int64_t offset, int64_t timestamp) {
    split_run *run = &r->run;
    if (run->rows == 0)
        run->offsets.from = offset;
    else
        run->gaps.len =
            (uint64_t)(cnk_varint_put(r->gaps + run->gaps.len, (uint64_t)(offset - r->last_offset - 1)) - r->gaps);
    if (timestamp < run->times.from_ms) run->times.from_ms = timestamp;
    if (timestamp > run->times.to_ms) run->times.to_ms = timestamp;
    r->lengths[run->rows++] = 0;
    r->last_offset = offset;
    r->last_is_unknown = false;
    cnk_inverter_row(&r->inverter);
    cnk_chunks_row(r->chunks, offset, timestamp);
}

static void mark_unknown(cnk_run *r) {
    if (!r->last_is_unknown) add_mark(r, MARK_UNKNOWN, FIELD_NONE);
    r->last_is_unknown = true;
    cnk_chunks_doubt(r->chunks);
}

static void add_joined(cnk_run *r, uint32_t term, uint32_t field) {
    const cnk_text text = r->tokens.terms[term];
    const uint64_t word = cnk_joined_word(cnk_load_le64(text.p) & UINT64_MAX >> (text.len < 8 ? 64 - 8 * text.len : 0));
    struct run_joined *slot = &r->joined[cnk_hash_u64(word + field) % JOINED_SLOTS];
    if (slot->word == word && slot->field == field) return;

    *slot = (struct run_joined){word, field};
    set_short_term(cnk_inverter_add(&r->inverter, term), word, field);
}

static inline bool joins_previous(const cnk_text *word) {
    const char *gap = word[-1].p + word[-1].len;
    return *gap != ' ' && (gap == word->p || cnk_dotted_joins(word[-1], *word));
}

/* Returns a bound for the terms of a record, without its marks. Any word may get a second term. The joins are counted only if that
 * guess would keep the record out of the index. */
static uint32_t terms_bound(const cnk_tokens *t) {
    uint32_t terms = t->term_count + t->value_count;
    if (terms + t->term_count + ROW_MARKS_MAX <= INVERTER_TERMS_MAX) return terms + t->term_count;

    for (const token_value *v = t->values; v < t->values + t->value_count; v++)
        for (uint32_t i = v->first + 1; v->kind == TOKEN_TEXT && i < v->first + v->count; i++)
            if (joins_previous(&t->terms[i])) terms += 2;
    return terms;
}

/* Elasticsearch would not find these words alone, so a search for one of them warns. Adds each term once at most. */
static void add_joined_words(cnk_run *r, const token_value *v) {
    uint32_t field = FIELD_NONE;
    for (uint32_t i = v->first + 1; v->kind == TOKEN_TEXT && i < v->first + v->count; i++) {
        if (!joins_previous(&r->tokens.terms[i])) continue;

        if (field == FIELD_NONE) field = cnk_field_id(v->part, v->path);
        add_joined(r, i - 1, field);
        add_joined(r, i, field);
    }
}

static void add_tokens(cnk_run *r, const cnk_record *record) {
    const cnk_tokens *t = &r->tokens;
    for (uint32_t i = 0; i < t->value_count; i++) add_value(r, &t->values[i]);
    for (uint32_t i = 0; i < t->value_count; i++) add_joined_words(r, &t->values[i]);
    if (!record->value) add_mark(r, MARK_TOMBSTONE, FIELD_NONE);
    r->lengths[r->run.rows - 1] = (uint8_t)cnk_length_class(t->length);
    if (t->has_pieces) add_mark(r, MARK_PIECES, FIELD_NONE);
    if (!cnk_search_is_unreadable(record)) return;
    add_mark(r, MARK_UNREADABLE, FIELD_NONE);
    r->run.unreadable++;
}

static bool has_room(const cnk_run *r, uint32_t occurrences) {
    return cnk_inverter_has_room(&r->inverter, occurrences + ROW_MARKS_MAX) && cnk_chunks_have_room(r->chunks);
}

bool cnk_run_add(cnk_run *r, const cnk_record *record) {
    const uint64_t bytes = 16 + (uint64_t)(record->key_len > 0 ? record->key_len : 0) +
                           (uint64_t)(record->value_len > 0 ? record->value_len : 0) + record->headers_len;
    const cnk_tokens *t = &r->tokens;
    if (r->text > 0 && r->text + bytes > CNK_RUN_TEXT_MAX) return false;
    if (record->offset <= r->last_offset)
        return cnk_run_add_unknown(r, r->begin); /* its batch numbers records wrongly */

    const bool is_read = bytes <= CNK_RUN_RECORD_MAX && cnk_tokens_read(&r->tokens, record) && !t->is_broken;
    const uint32_t terms = is_read ? terms_bound(t) : 0;
    const bool known = is_read && terms + ROW_MARKS_MAX <= INVERTER_TERMS_MAX;
    if (!has_room(r, known ? terms : 0)) return false;

    add_row(r, record->offset, record->timestamp);
    if (known)
        add_tokens(r, record);
    else
        mark_unknown(r);
    r->text += bytes;
    return true;
}

bool cnk_run_add_unknown(cnk_run *r, int64_t offset) {
    if (offset < r->begin) offset = r->begin;
    if (offset > r->last_offset && !has_room(r, 0)) return false;
    if (offset > r->last_offset) add_row(r, offset, r->run.rows > 0 ? r->run.times.to_ms : 0);
    mark_unknown(r);
    return true;
}

uint64_t cnk_run_text(const cnk_run *r) { return r->text; }

void cnk_run_schemas_set(cnk_run *r, cnk_split_schemas schemas) {
    r->schemas = schemas;
    r->run.listed = true;
}

/* ---- a split out ---------------------------------------------------------------------------------------------------- */

static void write_begin(cnk_run *r) {
    split_writer *w = &r->writer;
    *w = (split_writer){.lengths = r->lengths,
                        .positions = r->positions,
                        .dictionary_block_bytes = DICTIONARY_BLOCK_BYTES,
                        .has_unnamed = r->has_unnamed,
                        .schemas = r->schemas};
    cnk_writer_fixed(&w->pages.out, r->out, sizeof r->out);
    for (size_t i = 0; i < WRITER_BUFFERS; i++) cnk_writer_fixed(&w->buffers[i], r->buffers[i], BUFFER_BYTES);
    if (r->run.rows == 0) return;
    if (r->last_offset - r->run.offsets.from < r->run.rows) r->run.gaps.len = 0;
    cnk_paged_write(&w->pages, r->lengths, r->run.rows);
    cnk_paged_write(&w->pages, r->gaps, (size_t)r->run.gaps.len);
    cnk_split_write_run(w, &r->run);
    write_fields(r);
}

/* False: none was left. */
static bool write_chunk(cnk_run *r) {
    uint32_t name;
    cnk_text bytes;
    if (r->run.rows == 0 || !cnk_chunks_next(r->chunks, &name, &bytes)) return false;
    cnk_split_write_chunk_bytes(&r->writer, bytes.p, bytes.len);
    cnk_split_write_chunk_end(&r->writer, name, 0);
    return true;
}

static void write_end(cnk_run *r, cnk_split_place place) {
    place.offsets.from = r->begin;
    place.text = r->text;
    cnk_split_write_end(&r->writer, &place);
    CNK_ASSERT(cnk_split_write_error(&r->writer) == 0);
}

bool cnk_run_finish(cnk_run *r, const cnk_split_place *place, cnk_text *ret) {
    switch (r->stage) {
    case STAGE_ADDING: write_begin(r); break;
    case STAGE_TERMS:
        if (!cnk_inverter_write(&r->inverter, &r->writer)) return false;
        cnk_split_write_terms_end(&r->writer);
        break;
    case STAGE_CHUNKS:
        if (write_chunk(r)) return false;
        write_end(r, *place);
        break;
    case STAGE_DONE: *ret = (cnk_text){(const char *)r->out, r->writer.pages.out.len}; return true;
    }
    r->stage++;
    return false;
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

static cnk_run *run_new(bool is_sparse) {
    cnk_run *r = cnk_pages_alloc(sizeof *r);
    if (r && is_sparse) cnk_pages_make_sparse(r, sizeof *r);
    if (r) r->chunks = cnk_chunks_new();
    if (!r || !r->chunks) {
        cnk_run_free(r);
        return NULL;
    }
    if (is_sparse) cnk_chunks_make_sparse(r->chunks);
    cnk_run_begin(r, 0);
    return r;
}

cnk_run *cnk_run_new(void) { return run_new(false); }
cnk_run *cnk_run_new_sparse(void) { return run_new(true); }

void cnk_run_free(cnk_run *r) {
    if (!r) return;
    cnk_chunks_free(r->chunks);
    cnk_pages_free(r, sizeof *r);
}

void cnk_run_begin(cnk_run *r, int64_t offset) {
    r->begin = offset;
    r->last_offset = offset - 1;
    r->text = r->field_count = r->name_bytes = r->other.row = 0;
    r->run = (split_run){.times = {INT64_MAX, INT64_MIN}, .for_documents = true, .reads_envelopes = true};
    r->before = &r->other;
    r->other.follower = NULL;
    r->has_unnamed = false;
    r->schemas = (cnk_split_schemas){0};
    r->stage = STAGE_ADDING;
    memset(r->field_slots, 0, sizeof r->field_slots);
    memset(r->joined, 0, sizeof r->joined);
    cnk_inverter_begin(&r->inverter);
    cnk_chunks_begin(r->chunks);
}
