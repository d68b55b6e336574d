/* The rarest word gives the positions at which the phrase may start. Each further word confirms some of them. */
#include "search/index/phrase.h"

#include "platform/base/mem.h"

#define CONFIRMED (UINT32_C(1) << 31)

/* Returns the number of starts. */
static uint32_t find_starts(finder *f, postings *p, uint32_t position, uint32_t document) {
    uint32_t first = 0, count = 0;
    const uint32_t times = cnk_postings_find(p, document, &first);
    void *starts = f->starts;
    if (times == 0 || !cnk_postings_positions(p)) return 0;
    if (times > f->start_room)
        cnk_source_note(&f->source, cnk_array_reserve(&starts, &f->start_room, times, sizeof *f->starts));
    f->starts = starts;
    for (uint32_t i = 0; i < times && !f->source.error; i++) {
        const uint32_t at = cnk_packed_at(p->positions, p->position_width, first + i);
        if (at >= position) f->starts[count++] = at - position;
    }
    return count;
}

static void confirm_starts(uint32_t *starts, uint32_t count, postings *p, uint32_t position, uint32_t document) {
    uint32_t at = 0;
    const uint32_t times = cnk_postings_find(p, document, &at), end = at + times;
    if (times == 0 || !cnk_postings_positions(p)) return;
    for (uint32_t i = 0; i < count && at < end;) {
        const uint32_t found = cnk_packed_at(p->positions, p->position_width, at);
        const uint32_t wanted = (starts[i] & ~CONFIRMED) + position;
        starts[i] |= found == wanted ? CONFIRMED : 0;
        at += found <= wanted;
        i += found >= wanted;
    }
}

static uint32_t times_in_field(finder *f, const found_option *phrase, found_list *rarest, uint32_t document) {
    uint32_t count = find_starts(f, &rarest->postings, phrase->words[0].position, document);
    for (const found_word *word = phrase->words + 1; count > 0 && word < phrase->words + phrase->count; word++) {
        uint32_t kept = 0;
        for (found_list *list = word->lists; list; list = list->next)
            if (list->field == rarest->field)
                confirm_starts(f->starts, count, &list->postings, word->position, document);
        for (uint32_t i = 0; i < count; i++)
            if (f->starts[i] & CONFIRMED) f->starts[kept++] = f->starts[i] & ~CONFIRMED;
        count = kept;
    }
    return count;
}

uint32_t cnk_phrase_times(finder *f, const found_option *phrase, uint32_t row) {
    const uint32_t document = f->run.first + row;
    uint32_t times = 0, start;
    for (found_list *list = phrase->words[0].lists; list; list = list->next)
        times += phrase->count == 1 ? cnk_postings_find(&list->postings, document, &start)
                                    : times_in_field(f, phrase, list, document);
    return times;
}

void cnk_phrase_filter(finder *f, const found_option *phrase, uint64_t *rows) {
    const bool has_pieces = cnk_finder_has_mark(f, MARK_PIECES);
    for (uint32_t row = f->run.rows; cnk_set_before(rows, &row);)
        if (!(has_pieces && cnk_set_has(f->pieces, row)) && cnk_phrase_times(f, phrase, row) == 0)
            cnk_set_remove(rows, row);
}
