/* Notes of the readers whose positions did not start from a deleted topic's offset. Owner: the instance's shard. */
#ifndef CNK_COORD_READERS_H
#define CNK_COORD_READERS_H

#include "broker/coord/groups.h"

#define CNK_READER_NOTE_PREFIX "late reader/"

typedef struct cnk_reader_note { /* its record borrows its texts */
    cnk_coord_key key;
    cnk_coord_offset_value value;
    char name[sizeof CNK_READER_NOTE_PREFIX + CNK_UUID_TEXT_SIZE], topic[CNK_UUID_TEXT_SIZE];
} cnk_reader_note;

/* Builds the note that the caller has missed its offset for this topic and partition. */
void cnk_coord_reader_note(const cnk_group_request *call, const cnk_uuid *topic, int32_t partition,
                           cnk_reader_note *ret_note);
/* Returns whether the offsets under this name are notes. */
bool cnk_coord_reader_is_note(cnk_text name);
/* Returns the id of the topic that a note's reader has missed. */
cnk_uuid cnk_coord_reader_topic(const cnk_group_offset *note);
/* Returns whether the step may add a note, and logs if not. */
bool cnk_coord_reader_fits(const cnk_group *g, const cnk_coord_out *out);
/* Logs the refusal of such a reader's commit. Returns the error that makes a member rejoin and fetch its offsets. */
int cnk_coord_reader_refuse(const cnk_group *g, cnk_text name, uint64_t now_ns);

#endif
