/* Salvages a pack whose rows are lost, as far as its payloads can be found without them. */
#ifndef CNK_SEGMENT_RESCUE_H
#define CNK_SEGMENT_RESCUE_H

#include "storage/segment/pack.h"

typedef struct cnk_pack_rescuer {
    /* Gives rows for the section's DATA entries, ascending in offset and term, without indexes. Borrowed until the next call.
     * A row without a length is for `rebuild`. */
    int (*find)(void *find_arg, const cnk_pack_section *s, const cnk_pack_row **ret_rows, size_t *ret_count);
    /* Makes a lost payload from its row, and changes the row to it. Returns 1, or 0 if it cannot be made; ENOMEM. */
    int (*rebuild)(void *find_arg, cnk_pack_row *row);
    void *find_arg;
    void (*say)(void *say_arg, const char *sentence); /* of each range of offsets that is lost; may be NULL */
    void *say_arg;
} cnk_pack_rescuer;

/* Works as cnk_pack_salvage. The pack may be a description without blocks, if its files can be read. */
int cnk_pack_rescue(cnk_pack *pack, const bool *leave_out, const cnk_pack_rescuer *rescuer, chronik_error *err,
                    cnk_pack_list *ret_whole, cnk_pack_report *ret_report);

#endif
