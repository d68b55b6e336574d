/* Reads the terms of a split in their order. README.md has the bytes. */
#ifndef CNK_INDEX_DICTIONARY_H
#define CNK_INDEX_DICTIONARY_H

#include "search/index/pages.h"
#include "search/index/term.h"

enum {
    ENTRY_FIELDS_MAX = 63, /* a block numbers so many fields; this number says that an id follows */
    ENTRY_APART = 0x80,    /* in the length of an entry's list: the list lies outside of the dictionary */
    ENTRY_BYTES_MAX = 2 + WORD_BYTES + 4 + ENTRY_APART
};

typedef struct dictionary_entry {
    index_term term;
    bool apart;
    cnk_reader list; /* valid until the next entry is read */
} dictionary_entry;

typedef struct dictionary_cursor { /* zeroed, but for the source */
    split_source *source;
    split_window window;
    uint32_t next, end; /* the blocks that are left */
    cnk_reader rest;
    uint32_t fields[ENTRY_FIELDS_MAX], field_count;
    dictionary_entry entry;
} dictionary_cursor;

/* These move to an entry. False: there is none, or the source has an error. */
bool cnk_dictionary_next(dictionary_cursor *c);
/* To the first entry from `low` on. The cursor ends somewhere behind `high`. */
bool cnk_dictionary_seek(dictionary_cursor *c, const index_word *low, const index_word *high);

#endif
