#include "search/index/postings.h"

#include "platform/base/mem.h"
#include "search/index/row_set.h"

enum {
    FINDS_PACKED_MAX = 12, /* for more documents of a block, unpacking it is faster */
    SEEK_FORWARD_BLOCKS = 32
};

/* ---- a list --------------------------------------------------------------------------------------------------------- */

uint32_t cnk_postings_short(split_source *s, const dictionary_entry *entry, occurrence to[SHORT_LIST_MAX]) {
    cnk_reader r = entry->list;
    uint32_t count = 0;
    for (uint32_t document = 0; r.p < r.end && count < SHORT_LIST_MAX;) {
        const uint32_t number = cnk_varint_get(&r), position = number & 1 ? cnk_varint_get(&r) : 0;
        document += number >> 1;
        if (document >= s->split->documents || position >> PACKED_WIDTH_MAX) return cnk_source_corrupt(s);
        to[count++] = (occurrence){document, position};
    }
    return r.error || r.p < r.end || count == 0 ? cnk_source_corrupt(s) : count;
}

static bool open_short(postings *p, const dictionary_entry *entry) {
    occurrence all[SHORT_LIST_MAX];
    const uint32_t count = cnk_postings_short(p->source, entry, all);
    if (count == 0) return false;
    p->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || all[i].document != all[i - 1].document) p->numbers[p->count++] = all[i].document;
        p->starts[p->count] = (uint32_t)i + 1;
        cnk_store_le32(p->short_positions + 3 * i, all[i].position);
    }
    p->documents = p->count;
    p->blocks = 1;
    p->block = 0;
    p->skip = (postings_skip){.to = all[count - 1].document + 1, .impact.times = (uint8_t)(count - p->count + 1)};
    p->open = p->has_numbers = p->has_starts = true;
    p->positions = p->short_positions;
    p->position_width = 24;
    return true;
}

bool cnk_postings_open(postings *p, const dictionary_entry *entry, window_ahead ahead) {
    split_window *const windows[] = {&p->position_window, &p->block_window, &p->skip_window};
    const cnk_split *split = p->source->split;
    cnk_reader r = entry->list;
    p->apart = entry->apart;
    if (!p->apart) return open_short(p, entry);
    p->documents = cnk_varint_get(&r);
    p->block = p->blocks = 0;
    p->skip = (postings_skip){0};
    if (p->documents == 0 || p->documents > split->documents) return cnk_source_corrupt(p->source);
    if (entry->term.field == FIELD_TOTAL) return true;
    uint64_t pos = cnk_read_uvarint(&r);
    for (size_t i = 0; i < 3; i++) {
        windows[i]->section = (cnk_split_piece){pos, cnk_varint_get(&r)};
        windows[i]->ahead = ahead;
        if (!cnk_split_piece_has((cnk_split_piece){0, split->stream_bytes}, windows[i]->section)) cnk_reader_fail(&r);
        pos += windows[i]->section.len;
    }
    p->block = p->blocks = (uint32_t)(p->skip_window.section.len / SKIP_BYTES);
    return (!r.error && p->blocks > 0) || cnk_source_corrupt(p->source);
}

void cnk_postings_close(postings *p) {
    cnk_free(p->skip_window.bytes);
    cnk_free(p->block_window.bytes);
    cnk_free(p->position_window.bytes);
}

/* ---- a block -------------------------------------------------------------------------------------------------------- */

bool cnk_postings_choose(postings *p, uint32_t block) {
    static const uint8_t zeros[SKIP_BYTES];
    if (block == p->block) return true;
    const size_t back = block > 0 ? SKIP_BYTES : 0;
    const uint8_t *rows =
        cnk_window_view(p->source, &p->skip_window, (uint64_t)block * SKIP_BYTES - back, back + SKIP_BYTES);
    if (!rows) return false;
    const uint8_t *row = rows + back, *before = block > 0 ? rows : zeros;
    const uint32_t from = cnk_load_le32(before), to = cnk_load_le32(row);
    const uint32_t block_at = cnk_load_le32(before + 4), positions_at = cnk_load_le32(before + 8);
    if (from >= to || to > p->source->split->documents) return cnk_source_corrupt(p->source);
    p->skip.from = from;
    p->skip.to = to;
    p->skip.block = (cnk_split_piece){block_at, cnk_load_le32(row + 4) - block_at};
    p->skip.positions = (cnk_split_piece){positions_at, cnk_load_le32(row + 8) - positions_at};
    memcpy(&p->skip.impact, row + 12, sizeof p->skip.impact);
    p->block = block;
    p->open = p->has_numbers = p->has_starts = false;
    p->finds = 0;
    p->positions = NULL;
    return true;
}

static bool ends_behind(postings *p, uint32_t block, uint32_t document) {
    const uint8_t *row = cnk_window_view(p->source, &p->skip_window, (uint64_t)block * SKIP_BYTES, SKIP_BYTES);
    return row && cnk_load_le32(row) > document;
}

/* Gallops backwards, since most seeks go to the block before. Seeks forwards stay within a run. */
bool cnk_postings_seek(postings *p, uint32_t document) {
    uint32_t block = p->block < p->blocks ? p->block : p->blocks - 1, step = 1;
    while (document >= p->skip.to && block < p->blocks - 1 && !ends_behind(p, block, document))
        block = p->blocks - block > SEEK_FORWARD_BLOCKS ? block + SEEK_FORWARD_BLOCKS : p->blocks - 1;
    if (document < p->skip.from) block--;
    for (; step <= block && ends_behind(p, block - step, document); step *= 2) block -= step;
    while (step /= 2) block -= step <= block && ends_behind(p, block - step, document) ? step : 0;
    return cnk_postings_choose(p, block);
}

bool cnk_postings_open_block(postings *p) {
    if (p->open) return true;
    p->bytes = cnk_window_view(p->source, &p->block_window, p->skip.block.pos, p->skip.block.len);
    if (!p->bytes || p->skip.block.len < 2) return cnk_source_corrupt(p->source);
    cnk_reader r = cnk_reader_of(p->bytes + 2, (size_t)p->skip.block.len - 2);
    p->count = p->bytes[0];
    p->position_width = p->bytes[1];
    if (p->count == 0 || p->count > SEQUENCE_MAX || p->position_width > PACKED_WIDTH_MAX ||
        !cnk_sequence_open(&r, p->count, &p->packed_documents) || !cnk_sequence_open(&r, p->count, &p->packed_ends) ||
        p->packed_documents.span > p->skip.to - p->skip.from || p->packed_ends.span > BLOCK_POSITIONS_MAX ||
        (p->packed_ends.span * p->position_width + 7) / 8 != p->skip.positions.len)
        return cnk_source_corrupt(p->source);
    p->open = true;
    return true;
}

static uint32_t first_document(const postings *p) { return p->skip.to - p->packed_documents.span; }

static bool unpack_numbers(postings *p) {
    if (!p->has_numbers) p->has_numbers = cnk_sequence_unpack(&p->packed_documents, first_document(p), p->numbers);
    return p->has_numbers || cnk_source_corrupt(p->source);
}

static bool unpack_starts(postings *p) {
    if (!p->has_starts) p->has_starts = cnk_sequence_unpack(&p->packed_ends, 1, p->starts + 1);
    return p->has_starts || cnk_source_corrupt(p->source);
}

bool cnk_postings_unpack(postings *p) { return unpack_numbers(p) && unpack_starts(p); }

/* ---- documents ------------------------------------------------------------------------------------------------------ */

/* Chooses the next lower block that may have asked rows below `end`. False: there is none. */
static bool seek_asked(postings *p, uint32_t first, uint32_t end, const uint64_t *asked) {
    if (end == 0 || (asked && !cnk_set_before(asked, &end))) return false;
    const uint32_t document = first + end - !asked;
    return cnk_postings_seek(p, document) && p->skip.from <= document && p->skip.to > first;
}

void cnk_postings_mark(postings *p, uint32_t first, uint32_t count, const uint64_t *asked, uint64_t *bitmap) {
    for (uint32_t end = count; seek_asked(p, first, end, asked);
         end = p->skip.from > first ? p->skip.from - first : 0) {
        if (!cnk_postings_open_block(p)) return;
        if (p->apart && first_document(p) >= first && p->skip.to <= first + count) {
            cnk_sequence_mark(&p->packed_documents, first_document(p) - first, bitmap);
            continue;
        }
        if (!unpack_numbers(p)) return;
        for (uint32_t i = 0; i < p->count; i++) {
            const uint32_t bit = p->numbers[i] - first;
            if (bit < count) bitmap[bit / 64] |= UINT64_C(1) << bit % 64;
        }
    }
}

static bool index_of(postings *p, uint32_t document, uint32_t *ret) {
    uint32_t i = 0;
    if (p->apart && p->packed_documents.width == 0)
        return cnk_sequence_rank(&p->packed_documents, document - first_document(p), ret);
    if (!unpack_numbers(p)) return false;
    for (uint32_t left = p->count; left > 1; left -= left / 2) i += (p->numbers[i + left / 2] <= document) * (left / 2);
    *ret = i;
    return p->numbers[i] == document;
}

uint32_t cnk_postings_find(postings *p, uint32_t document, uint32_t *ret_start) {
    uint32_t i;
    if ((document < p->skip.from || document >= p->skip.to) && !cnk_postings_seek(p, document)) return 0;
    if ((!p->open && !cnk_postings_open_block(p)) || !index_of(p, document, &i)) return 0;
    if (!p->has_starts && p->packed_ends.width == 0 && ++p->finds <= FINDS_PACKED_MAX) {
        const uint32_t last = cnk_sequence_select(&p->packed_ends, i, ret_start);
        return last + 1 - *ret_start;
    }
    if (!unpack_starts(p)) return 0;
    *ret_start = p->starts[i];
    return p->starts[i + 1] - p->starts[i];
}
