/* The layout of a pack, for whoever makes one. Private to the module. */
#ifndef CNK_SEGMENT_PACK_LAYOUT_H
#define CNK_SEGMENT_PACK_LAYOUT_H

#include "storage/segment/pack_format.h"

typedef struct pack_layout {
    uint64_t seq;
    uint8_t uid[16]; /* the caller's */
    cnk_pack_list *const *lists;
    size_t list_count;
    cnk_pack_section *sections; /* of all lists, by position, absolute */
    size_t section_count;
    size_t block_total;
    cnk_pack_copy *copies; /* by section */
    size_t copy_count;
    bool in_place;
    uint64_t source_bytes;
    uint64_t payload_end, directory_pos, file_bytes;
    /* after cnk_pack_layout_tail; the lists' rows come before them */
    cnk_writer directory;
    uint8_t end[CNK_PACK_ALIGN + PACK_TRAILER_BYTES]; /* zeros and the trailer */
} pack_layout;

/* Borrows the lists' rows, and takes their copies. EINVAL, ENOMEM; `free` follows in any case. */
int cnk_pack_layout_make(pack_layout *l, uint64_t seq, cnk_pack_list *const *lists, size_t list_count,
                         chronik_error *err);
void cnk_pack_layout_free(pack_layout *l);
void cnk_pack_layout_header(const pack_layout *l, uint8_t h[CNK_PACK_ALIGN]);
/* Once: sorts the sections by stream. */
int cnk_pack_layout_tail(pack_layout *l, chronik_error *err, size_t *ret_end_len);

#endif
