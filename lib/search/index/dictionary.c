#include "search/index/dictionary.h"

#include "search/index/split.h"

static bool next_block(dictionary_cursor *c) {
    if (c->next >= c->end || c->source->error) return false;
    c->window.section = cnk_split_block(c->source->split, c->next++);
    const uint8_t *bytes = cnk_window_view(c->source, &c->window, 0, c->window.section.len);
    if (!bytes) return false;
    c->rest = cnk_reader_of(bytes, (size_t)c->window.section.len);
    c->field_count = 0;
    return true;
}

/* Keeps `shared` bytes of the word, and appends `len`. Copies of a fixed size are faster, and the window has padding for them. */
static void change_word(index_word *word, size_t shared, const uint8_t *suffix, size_t len) {
    uint8_t bytes[2 * WORD_BYTES];
    memcpy(bytes, word->bytes, WORD_BYTES);
    memcpy(bytes + shared, suffix, WORD_BYTES);
    memset(bytes + shared + len, 0, WORD_BYTES);
    memcpy(word->bytes, bytes, WORD_BYTES);
}

/* The word is only brought up to date if it shares at most `shared_max` bytes with the one before. */
static inline bool read_entry(dictionary_cursor *c, size_t shared_max, bool *ret_changed) {
    if (c->rest.p == c->rest.end && !next_block(c)) return false;
    const uint8_t *p = c->rest.p;
    const size_t head = cnk_load_le16(p), shared = head & 31, len = head >> 5 & 31, field = head >> 10;
    const size_t list_at = 2 + len + (field == ENTRY_FIELDS_MAX ? 4 : 0) + 1;
    if (shared + len > WORD_BYTES || (field < ENTRY_FIELDS_MAX && field >= c->field_count) ||
        list_at + p[list_at - 1] % ENTRY_APART > cnk_reader_left(&c->rest))
        return cnk_source_corrupt(c->source);
    *ret_changed = shared <= shared_max;
    if (*ret_changed) change_word(&c->entry.term.word, shared, p + 2, len);
    c->entry.term.field = field < ENTRY_FIELDS_MAX ? c->fields[field] : cnk_load_le32(p + 2 + len);
    if (field == ENTRY_FIELDS_MAX && c->field_count < ENTRY_FIELDS_MAX)
        c->fields[c->field_count++] = c->entry.term.field;
    c->entry.apart = p[list_at - 1] >= ENTRY_APART;
    c->entry.list = cnk_reader_of(p + list_at, p[list_at - 1] % ENTRY_APART);
    c->rest.p = c->entry.list.end;
    return true;
}

bool cnk_dictionary_next(dictionary_cursor *c) {
    bool changed;
    return read_entry(c, WORD_BYTES, &changed);
}

/* A word is still below `low` if it shares more with the word before than that shares with `low`. */
bool cnk_dictionary_seek(dictionary_cursor *c, const index_word *low, const index_word *high) {
    size_t shared = 0;
    bool changed;
    cnk_split_blocks(c->source->split, low, high, &c->next, &c->end);
    c->rest = cnk_reader_of(NULL, 0);
    while (read_entry(c, shared, &changed)) {
        if (!changed) continue;
        if (cnk_words_compare(&c->entry.term.word, low) >= 0) return true;
        shared = cnk_words_shared(&c->entry.term.word, low);
    }
    return false;
}
