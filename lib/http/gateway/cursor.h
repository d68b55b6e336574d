/* A reader's place in a topic, and the parameters `from` and `partition` that name it. No state; any thread.
 *
 *     from        start | end | a time | P:O,… | a cursor's text | a cursor's text,P:O,…
 *     partition   P or P-P, with commas between them
 *
 * A cursor's text is "c" and these bytes in URL-safe base64. Its numbers are unsigned varints.
 *
 *     u8 version 1 · topic id 16 · u8 whole · count · turn · count × (unless whole: partition · offset) · le32 CRC-32C
 *
 * A partition is written as the number of partitions between it and the one before. Clients store such texts, so
 * every later release reads this version. */
#ifndef CNK_GATEWAY_CURSOR_H
#define CNK_GATEWAY_CURSOR_H

#include <chronik/error.h>

#include "platform/base/uuid.h"

/* The cursor of so many partitions still fits into a request's target. */
enum { CNK_GATEWAY_CURSOR_PARTITIONS_MAX = 128 };
enum { CNK_GATEWAY_CURSOR_TEXT_MAX = 2 + (26 + CNK_GATEWAY_CURSOR_PARTITIONS_MAX * 14) * 4 / 3 + 2 }; /* with the NUL */

typedef struct cnk_gateway_cursor {
    cnk_uuid topic_id; /* zero: the client has named no cursor */
    bool whole;        /* it covers partitions 0 to count - 1, and those that are added later */
    bool has_offsets;  /* otherwise `timestamp` says where each partition begins */
    int64_t timestamp; /* ms, CNK_OFFSET_EARLIEST or CNK_OFFSET_LATEST */
    uint32_t count;
    uint32_t turn;                                         /* the index of the partition that is read first */
    int32_t partitions[CNK_GATEWAY_CURSOR_PARTITIONS_MAX]; /* ascending */
    int64_t offsets[CNK_GATEWAY_CURSOR_PARTITIONS_MAX];    /* of the next records */
} cnk_gateway_cursor;

/* Reads both parameters. `partitions.p` is NULL if the client has chosen none. Returns 0, or EINVAL with a sentence. */
int cnk_gateway_cursor_parse(cnk_text from, cnk_text partitions, int64_t now_ms, chronik_error *err,
                             cnk_gateway_cursor *ret_cursor);
/* Writes the text of a cursor that has offsets, with a NUL. Returns its length. */
size_t cnk_gateway_cursor_format(const cnk_gateway_cursor *cursor, char ret_text[CNK_GATEWAY_CURSOR_TEXT_MAX]);

#endif
