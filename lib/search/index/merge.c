/* Joins neighbouring splits into one, in one pass. Documents are numbered on; runs, columns and full blocks are copied unchanged.
 *
 *     lengths ─► gaps ─► terms ─► chunks ─► directory
 *
 * It holds a few pages of each input, a byte for each document, and the blocks of one list. */
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "search/index/write.h"

enum {
    STEP_BYTES = 128 << 10,
    STEP_BLOCKS = 8192,
    COPIED_LEAST = SEQUENCE_MAX * 3 / 4 /* documents of a block that is copied */
};

typedef struct input {
    split_source source;
    dictionary_cursor cursor;
    postings list;
    uint32_t first_document, first_run; /* their new numbers */
    uint32_t word_documents;            /* that have the word at hand */
    uint32_t field, chunk, columns_crc; /* the next ones; the CRC so far */
} input;

typedef struct merged_word { /* so far */
    uint32_t fields, documents;
    uint32_t inputs; /* a bit for each */
} merged_word;

struct cnk_merge {
    cnk_split_place place;
    enum { STAGE_LENGTHS, STAGE_GAPS, STAGE_TERMS, STAGE_CHUNKS, STAGE_DONE } stage;
    size_t count, failed;
    size_t copying;  /* the input whose lengths or gaps are copied */
    uint64_t copied; /* bytes of them or of the chunk at hand, or blocks of the list at hand */
    input inputs[CNK_MERGE_MAX];
    input *queue[CNK_MERGE_MAX]; /* inputs with terms left, by their terms; the least is the last */
    size_t queued;
    merged_word word;
    uint32_t blocks; /* of lists, in this step */
    uint8_t *lengths, *buffer;
    cnk_writer schemas;
    split_writer writer;
};

static bool is_step_over(const cnk_merge *m) {
    return m->writer.pages.out.len >= STEP_BYTES || m->blocks >= STEP_BLOCKS;
}

/* ---- runs and fields ------------------------------------------------------------------------------------------------ */

/* The field with the least id that is left. Returns how many inputs name it; 0: it cannot keep its name; -1: none is left. */
static int next_field(cnk_merge *m, split_field *ret) {
    bool any = false, doubt = false;
    int named = 0;
    for (const input *in = m->inputs; in < m->inputs + m->count; in++) {
        if (in->field == in->source.split->fields.count) continue;
        const split_field field = cnk_split_field(in->source.split, in->field);
        if (!any || field.id < ret->id) *ret = field;
        any = true;
    }
    for (input *in = m->inputs; any && in < m->inputs + m->count; in++) {
        split_field field;
        const bool has = cnk_split_field_find(in->source.split, ret->id, &field);
        doubt |=
            has ? field.part != ret->part || !cnk_text_equal(field.path, ret->path) : in->source.split->has_unnamed;
        in->field += has;
        named += has;
    }
    return !any ? -1 : doubt ? 0 : named;
}

/* If there are too many, the fields that all inputs have come first. */
static void join_fields(cnk_merge *m) {
    split_field field = {0};
    int room = SPLIT_FIELDS_MAX;
    for (int named; (named = next_field(m, &field)) >= 0;) room -= named == (int)m->count;
    for (size_t i = 0; i < m->count; i++) m->inputs[i].field = 0;
    for (int named; (named = next_field(m, &field)) >= 0;) {
        if (named == (int)m->count || (named > 0 && room-- > 0))
            cnk_split_write_field(&m->writer, &field);
        else
            m->writer.has_unnamed = true;
    }
}

/* Each row once. Rows that contradict each other all stay, so that no search trusts the split. False: no memory. */
static bool join_schemas(cnk_merge *m) {
    uint64_t option = m->inputs[0].source.split->schemas.option;
    cnk_map seen = {0};
    int rc = 0;
    cnk_writer_growing(&m->schemas, 0);
    for (const input *in = m->inputs; in < m->inputs + m->count; in++) {
        const cnk_split_schemas *list = &in->source.split->schemas;
        if (list->option != option) option = SPLIT_OPTIONS_DIFFER;
        for (size_t i = 0; !rc && i < list->count; i++) {
            const uint8_t *row = list->rows + i * CNK_SPLIT_SCHEMA_BYTES;
            if (cnk_map_get_bytes(&seen, row, CNK_SPLIT_SCHEMA_BYTES)) continue;
            cnk_write_bytes(&m->schemas, row, CNK_SPLIT_SCHEMA_BYTES);
            rc = cnk_map_put_bytes(&seen, row, CNK_SPLIT_SCHEMA_BYTES, m);
        }
    }
    m->writer.schemas = (cnk_split_schemas){m->schemas.data, (uint32_t)seen.count, option};
    cnk_map_free(&seen);
    return !rc && !m->schemas.error;
}

static void add_input(cnk_merge *m, const cnk_merge_input *from) {
    const cnk_split *split = from->split;
    input *in = &m->inputs[m->count++];
    in->source = (split_source){split, from->read, from->arg, 0};
    in->cursor = (dictionary_cursor){.source = &in->source, .end = split->blocks.count};
    in->list.source = &in->source;
    in->first_document = m->writer.documents;
    in->first_run = (uint32_t)(m->writer.buffers[BUFFER_RUNS].len / SPLIT_RUN_BYTES);
    for (uint32_t i = 0; i < split->runs.count; i++) {
        const split_run run = cnk_split_run(split, i);
        cnk_split_write_run(&m->writer, &run);
    }
    m->writer.has_unnamed |= split->has_unnamed;
    m->place.text += split->place.text;
    if (split->place.newest_ms > m->place.newest_ms) m->place.newest_ms = split->place.newest_ms;
    if (split->place.made_ms < m->place.made_ms) m->place.made_ms = split->place.made_ms;
}

/* ---- terms ---------------------------------------------------------------------------------------------------------- */

static bool comes_before(const input *a, const input *b) {
    const int order = cnk_term_compare(&a->cursor.entry.term, &b->cursor.entry.term);
    return order ? order < 0 : a < b;
}

/* Moves an input to its next term, and into the queue. */
static void advance(cnk_merge *m, input *in) {
    const index_term before = in->cursor.entry.term;
    if (in->source.error || !cnk_dictionary_next(&in->cursor)) return;
    if (cnk_term_compare(&before, &in->cursor.entry.term) >= 0) {
        cnk_source_corrupt(&in->source);
        return;
    }
    size_t at = m->queued++;
    for (; at > 0 && comes_before(m->queue[at - 1], in); at--) m->queue[at] = m->queue[at - 1];
    m->queue[at] = in;
}

static bool append_block(split_writer *w, postings *p, uint32_t shift) {
    if (!cnk_postings_open_block(p) || !cnk_postings_positions(p)) return false;
    if (p->count >= COPIED_LEAST || p->packed_ends.span >= BLOCK_POSITIONS) {
        cnk_split_write_block(w, p, shift);
        return true;
    }
    if (!cnk_postings_unpack(p)) return false;
    occurrence all[BLOCK_POSITIONS];
    uint32_t at = 0;
    for (uint32_t i = 0; at < p->packed_ends.span; i += ++at == p->starts[i + 1])
        all[at] = (occurrence){p->numbers[i], cnk_packed_at(p->positions, p->position_width, at)};
    cnk_split_write_occurrences(w, all, at, shift);
    return true;
}

/* Appends the list of the input's entry, and counts its documents. False: the step is over, and a part of the list is left. */
static bool append_list(cnk_merge *m, input *in, uint32_t *ret_documents) {
    split_writer *w = &m->writer;
    const dictionary_entry *entry = &in->cursor.entry;
    const uint32_t shift = in->first_document;
    if (entry->apart || entry->term.field == FIELD_TOTAL) {
        bool read = entry->apart ? cnk_postings_open(&in->list, entry, AHEAD_FORWARD) : cnk_source_corrupt(&in->source);
        for (; read && m->copied < in->list.blocks; m->copied++, m->blocks++) {
            if (is_step_over(m)) return false;
            read = cnk_postings_choose(&in->list, (uint32_t)m->copied) && append_block(w, &in->list, shift);
        }
        m->copied = 0;
        *ret_documents = in->list.documents;
        return true;
    }
    occurrence all[SHORT_LIST_MAX];
    const uint32_t count = cnk_postings_short(&in->source, entry, all);
    *ret_documents = 0;
    for (uint32_t i = 0; i < count; i++) *ret_documents += i == 0 || all[i].document != all[i - 1].document;
    cnk_split_write_occurrences(w, all, count, shift);
    return true;
}

static const index_term *least_term(const cnk_merge *m) { return &m->queue[m->queued - 1]->cursor.entry.term; }

/* The least entry. An input's last entry of a word counts all its documents with that word. */
static void join_entry(cnk_merge *m) {
    input *in = m->queue[m->queued - 1];
    const index_term term = in->cursor.entry.term;
    const uint32_t bit = 1u << (in - m->inputs), before = m->word.inputs & bit ? in->word_documents : 0;
    if (!append_list(m, in, &in->word_documents)) return;
    m->word.documents += in->word_documents - before;
    m->word.inputs |= bit;
    m->queued--;
    advance(m, in);
    const bool same_word = m->queued > 0 && cnk_words_compare(&least_term(m)->word, &term.word) == 0;
    if (term.field != FIELD_TOTAL && !(same_word && least_term(m)->field == term.field)) {
        cnk_split_write_term(&m->writer, &term);
        m->word.fields++;
    }
    if (same_word) return;
    if (m->word.fields > 1) cnk_split_write_total(&m->writer, m->word.documents);
    m->word = (merged_word){0};
}

static void join_terms(cnk_merge *m) {
    while (m->queued > 0 && !is_step_over(m) && !m->writer.pages.out.error) join_entry(m);
    if (m->queued > 0) return;
    cnk_split_write_terms_end(&m->writer);
    m->stage++;
}

/* ---- copies --------------------------------------------------------------------------------------------------------- */

static size_t step_of(const cnk_merge *m, uint64_t len) {
    return len - m->copied < STEP_BYTES ? (size_t)(len - m->copied) : STEP_BYTES;
}

static cnk_split_piece gaps_of(const cnk_split *s) {
    if (s->runs.count == 0) return (cnk_split_piece){0, 0};
    const cnk_split_piece last = cnk_split_run(s, s->runs.count - 1).gaps;
    return (cnk_split_piece){s->documents, last.pos + last.len - s->documents};
}

static void copy_lengths_or_gaps(cnk_merge *m) {
    input *in = &m->inputs[m->copying];
    split_window *w = &in->cursor.window;
    w->section = m->stage == STAGE_GAPS ? gaps_of(in->source.split) : (cnk_split_piece){0, in->source.split->documents};
    const size_t len = step_of(m, w->section.len);
    const uint8_t *bytes = cnk_window_view(&in->source, w, m->copied, len);
    if (!bytes) return;
    if (m->stage == STAGE_LENGTHS) memcpy(m->lengths + in->first_document + m->copied, bytes, len);
    cnk_paged_write(&m->writer.pages, bytes, len);
    m->copied += len;
    if (m->copied < w->section.len) return;
    if (m->stage == STAGE_GAPS) advance(m, in);
    m->copied = 0;
    m->copying = (m->copying + 1) % m->count;
    if (m->copying == 0) m->stage++;
}

static void finish(cnk_merge *m) {
    for (input *in = m->inputs; in < m->inputs + m->count; in++)
        if (in->columns_crc != in->source.split->columns_crc) cnk_source_corrupt(&in->source);
    cnk_split_write_end(&m->writer, &m->place);
    m->stage++;
}

static void copy_chunk(cnk_merge *m) {
    input *least = NULL;
    split_chunk chunk = {0};
    for (input *in = m->inputs; in < m->inputs + m->count; in++) {
        if (in->chunk == in->source.split->chunks.count) continue;
        const split_chunk next = cnk_split_chunk(in->source.split, in->chunk);
        if (least && next.name >= chunk.name) continue;
        least = in;
        chunk = next;
    }
    if (!least) {
        finish(m);
        return;
    }
    split_source *s = &least->source;
    const size_t len = step_of(m, chunk.at.len);
    if (!cnk_source_note(s, s->read(s->arg, chunk.at.pos + m->copied, m->buffer, len))) return;
    least->columns_crc = cnk_crc32c(least->columns_crc, m->buffer, len);
    cnk_split_write_chunk_bytes(&m->writer, m->buffer, len);
    m->copied += len;
    if (m->copied < chunk.at.len) return;
    cnk_split_write_chunk_end(&m->writer, chunk.name, least->first_run + chunk.run);
    least->chunk++;
    m->copied = 0;
}

/* ---- its life ------------------------------------------------------------------------------------------------------- */

static int check_inputs(const cnk_merge_input *inputs, size_t count) {
    uint64_t documents = 0, runs = 0;
    if (count == 0 || count > CNK_MERGE_MAX) return CHRONIK_EINVAL;
    for (size_t i = 0; i < count; i++) {
        if (inputs[i].split->version != CNK_SPLIT_VERSION) return CHRONIK_EUNSUPPORTED;
        if (i > 0 && inputs[i].split->place.offsets.from < inputs[i - 1].split->place.offsets.to) return CHRONIK_EINVAL;
        documents += inputs[i].split->documents;
        runs += inputs[i].split->runs.count;
    }
    return documents > CNK_SPLIT_DOCUMENTS_MAX || runs > SPLIT_RUNS_MAX ? CHRONIK_ETOOLARGE : 0;
}

int cnk_merge_new(const cnk_merge_input *inputs, size_t count, cnk_merge **ret) {
    const int rc = check_inputs(inputs, count);
    cnk_merge *m = rc ? NULL : cnk_calloc(1, sizeof *m);
    if (!m) return rc ? rc : CHRONIK_ENOMEM;
    split_writer *w = &m->writer;
    cnk_writer_growing(&w->pages.out, 0);
    for (size_t i = 0; i < WRITER_BUFFERS; i++) cnk_writer_growing(&w->buffers[i], 0);
    m->place = inputs[count - 1].split->place;
    m->place.offsets.from = inputs[0].split->place.offsets.from;
    m->place.text = 0;
    for (size_t i = 0; i < count; i++) add_input(m, &inputs[i]);
    join_fields(m);
    w->dictionary_block_bytes = DICTIONARY_BLOCK_BYTES_MAX;
    w->lengths = m->lengths = cnk_malloc((size_t)w->documents + 1);
    w->positions = cnk_malloc(BLOCK_POSITIONS_MAX * sizeof *w->positions);
    m->buffer = cnk_malloc(STEP_BYTES);
    if (!m->lengths || !w->positions || !m->buffer || !join_schemas(m)) {
        cnk_merge_free(m);
        return CHRONIK_ENOMEM;
    }
    *ret = m;
    return 0;
}

static int first_error(cnk_merge *m) {
    for (m->failed = 0; m->failed < m->count; m->failed++)
        if (m->inputs[m->failed].source.error) return m->inputs[m->failed].source.error;
    return cnk_split_write_error(&m->writer);
}

int cnk_merge_next(cnk_merge *m, cnk_text *ret) {
    static void (*const stages[])(cnk_merge * m) = {copy_lengths_or_gaps, copy_lengths_or_gaps, join_terms, copy_chunk};
    cnk_writer *out = &m->writer.pages.out;
    int rc;
    out->len = m->blocks = 0;
    while (!(rc = first_error(m)) && m->stage < STAGE_DONE && !is_step_over(m)) stages[m->stage](m);
    if (rc) return rc;
    *ret = (cnk_text){(const char *)out->data, out->len};
    return m->stage < STAGE_DONE;
}

const cnk_split_place *cnk_merge_place(const cnk_merge *m) { return &m->place; }
size_t cnk_merge_failed(const cnk_merge *m) { return m->failed; }

void cnk_merge_free(cnk_merge *m) {
    if (!m) return;
    for (input *in = m->inputs; in < m->inputs + m->count; in++) {
        cnk_free(in->cursor.window.bytes);
        cnk_postings_close(&in->list);
    }
    for (size_t i = 0; i < WRITER_BUFFERS; i++) cnk_writer_free(&m->writer.buffers[i]);
    cnk_writer_free(&m->writer.pages.out);
    cnk_writer_free(&m->schemas);
    cnk_free(m->writer.positions);
    cnk_free(m->lengths);
    cnk_free(m->buffer);
    cnk_free(m);
}
