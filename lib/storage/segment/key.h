/* The keys of a partition's objects in the store:
 *
 *     segments/{topic}/{partition}/{first offset}-{last offset}.{topic id}-{term}-{nonce}.segment, or .page */
#ifndef CNK_SEGMENT_KEY_H
#define CNK_SEGMENT_KEY_H

#include "platform/base/uuid.h"
#include "storage/segment/pack.h"

#define CNK_SEGMENT_PLACE_BYTES 300
#define CNK_SEGMENT_KEY_BYTES 640
#define CNK_SEGMENT_NONCE_BYTES 8 /* the part of the uid that a key has */

/* The parts that all keys of a partition share. */
typedef struct cnk_segment_name {
    char place[CNK_SEGMENT_PLACE_BYTES]; /* segments/{topic}/{partition}/ */
    cnk_uuid topic_id;
} cnk_segment_name;

/* Writes a topic's id as it stands in a key: ".{topic id}-". */
void cnk_segment_key_id(const cnk_uuid *topic_id, char ret_text[2 * sizeof(cnk_uuid) + 3]);
/* Writes the key of the segment or page that a row describes. */
void cnk_segment_key(const cnk_segment_name *name, const cnk_segment *row, char ret_key[CNK_SEGMENT_KEY_BYTES]);
/* Fills a row that has this key: offsets, term, half of the uid, and a count of 1 for a page. False: the partition has no such keys. */
bool cnk_segment_key_parse(const cnk_segment_name *name, const char *key, cnk_segment *ret_row);

#endif
