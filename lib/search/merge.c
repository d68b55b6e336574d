/* Joins neighbouring splits into one. Their documents and columns stay what they are, and documents are numbered on. It holds one block of each split at a time. */
#include "base/mem.h"
#include "search/column.h"

enum { BLOCK_BYTES = 16384, STEP_BYTES = 128 << 10 };

typedef struct input {
    split_cursor cursor;
    uint32_t first; /* the new number of its first document */
    bool more;      /* the cursor stands at a term */
} input;

struct cnk_merge {
    cnk_split_place place;
    split_writer writer;
    input inputs[CNK_MERGE_MAX];
    size_t count, failed;
    bool begun;
    int64_t *starts; /* these five: one for each document */
    uint32_t *marks, *list;
    split_records *records;
    uint8_t *impacts;
};

int cnk_merge_new(const cnk_merge_input *inputs, size_t count, cnk_merge **ret) {
    uint64_t documents = 0;
    if (count == 0 || count > CNK_MERGE_MAX) return CHRONIK_EINVAL;
    for (size_t i = 0; i < count; i++) {
        if (i > 0 && inputs[i].split->place.offsets.from < inputs[i - 1].split->place.offsets.to) return CHRONIK_EINVAL;
        documents += inputs[i].split->documents;
    }
    if (documents > CNK_SPLIT_DOCUMENTS_MAX) return CHRONIK_ETOOLARGE;
    cnk_merge *m = cnk_calloc(1, sizeof *m);
    if (!m) return CHRONIK_ENOMEM;
    m->count = count;
    m->place = inputs[count - 1].split->place;
    m->place.offsets.from = inputs[0].split->place.offsets.from;
    m->place.text = 0;
    for (uint32_t i = 0, first = 0; i < count; first += inputs[i++].split->documents) {
        const cnk_split_place *p = &inputs[i].split->place;
        m->inputs[i] = (input){{.split = inputs[i].split, .read = inputs[i].read, .arg = inputs[i].arg}, first, false};
        m->place.text += p->text;
        if (p->newest_ms > m->place.newest_ms) m->place.newest_ms = p->newest_ms;
        if (p->made_ms < m->place.made_ms) m->place.made_ms = p->made_ms;
    }
    cnk_writer_growing(&m->writer.blocks, 0);
    cnk_writer_growing(&m->writer.directory, 0);
    cnk_split_write_begin(&m->writer, (uint32_t)documents, BLOCK_BYTES);
    m->starts = cnk_malloc(documents * sizeof *m->starts);
    m->marks = cnk_malloc(documents * sizeof *m->marks);
    m->records = cnk_malloc(documents * sizeof *m->records);
    m->list = cnk_malloc(documents * sizeof *m->list);
    m->impacts = cnk_malloc(documents);
    if (!m->starts || !m->marks || !m->records || !m->list || !m->impacts) {
        cnk_merge_free(m);
        return CHRONIK_ENOMEM;
    }
    *ret = m;
    return 0;
}

void cnk_merge_free(cnk_merge *m) {
    if (!m) return;
    for (size_t i = 0; i < m->count; i++) cnk_free(m->inputs[i].cursor.block);
    cnk_writer_free(&m->writer.blocks);
    cnk_writer_free(&m->writer.directory);
    cnk_free(m->starts);
    cnk_free(m->marks);
    cnk_free(m->records);
    cnk_free(m->list);
    cnk_free(m->impacts);
    cnk_free(m);
}

const cnk_split_place *cnk_merge_place(const cnk_merge *m) { return &m->place; }
size_t cnk_merge_failed(const cnk_merge *m) { return m->failed; }

static void begin(cnk_merge *m) {
    m->begun = true;
    for (size_t i = 0; i < m->count; i++) {
        input *in = &m->inputs[i];
        in->cursor.error = cnk_split_documents(in->cursor.split, m->starts + in->first, m->marks + in->first);
        in->cursor.end = cnk_split_blocks_before(in->cursor.split, cnk_column_term(COLUMN_TIMES, 0));
        in->more = cnk_cursor_next(&in->cursor);
    }
}

/* The least term that is left. False: there is none. */
static bool join_term(cnk_merge *m) {
    const input *least = NULL;
    uint32_t count = 0;
    for (const input *in = m->inputs; in < m->inputs + m->count; in++)
        if (in->more && (!least || cnk_term_compare(in->cursor.term, least->cursor.term) < 0)) least = in;
    if (!least) return false;
    const search_term term = least->cursor.term;
    for (input *in = m->inputs + (least - m->inputs); in < m->inputs + m->count; in++) {
        const uint8_t *impacts;
        if (!in->more || cnk_term_compare(in->cursor.term, term) != 0) continue;
        const uint32_t n = cnk_cursor_list(&in->cursor, m->list + count, m->records + count, &impacts);
        for (uint32_t i = 0; i < n; i++, count++) {
            m->list[count] += INDEX_BUG(WRONG_FIRST) && in->first > 0 ? in->first - 1 : in->first;
            m->impacts[count] = impacts[i];
        }
        in->more = cnk_cursor_next(&in->cursor);
    }
    if (count > 0) cnk_split_write_term(&m->writer, term, &(split_postings){m->list, m->records, m->impacts, count});
    return true;
}

static search_term column_next(const input *in) {
    const search_term term = cnk_split_block_term(in->cursor.split, in->cursor.next);
    return (search_term){term.head, term.tail + in->first};
}

/* The block with the least term that is left. False: there is none. */
static bool copy_column(cnk_merge *m) {
    input *least = NULL;
    for (input *in = m->inputs; in < m->inputs + m->count; in++) {
        if (in->cursor.error) return false;
        if (in->cursor.next < in->cursor.split->blocks &&
            (!least || cnk_term_compare(column_next(in), column_next(least)) < 0))
            least = in;
    }
    if (!least) return false;
    split_cursor *c = &least->cursor;
    cnk_split_write_block(&m->writer, column_next(least));
    cnk_cursor_read(c, c->next++);
    cnk_write_bytes(&m->writer.blocks, c->rest.p, cnk_reader_left(&c->rest));
    cnk_split_write_block_end(&m->writer);
    return true;
}

int cnk_merge_next(cnk_merge *m, cnk_text *ret) {
    split_writer *w = &m->writer;
    bool more = true;
    if (!m->begun) begin(m);
    w->passed += w->blocks.len;
    w->blocks.len = 0;
    while (more && !w->blocks.error && (w->open || w->blocks.len < STEP_BYTES)) more = join_term(m) || copy_column(m);
    for (m->failed = 0; m->failed < m->count; m->failed++)
        if (m->inputs[m->failed].cursor.error) return m->inputs[m->failed].cursor.error;
    if (!more) cnk_split_write_end(w, &m->place, m->starts, m->marks);
    if (w->directory.error) return w->directory.error;
    if (!more) cnk_write_bytes(&w->blocks, w->directory.data, w->directory.len);
    if (w->blocks.error) return w->blocks.error;
    *ret = (cnk_text){(const char *)w->blocks.data, w->blocks.len};
    return more;
}
