/* The table of calls, and their arguments on the socket. Any thread.
 *
 * A row of client/proxy.h has a letter for each argument:
 *
 *     n  a number       t  a text           s  settings          o  a topic's options    f  a fetch's options
 *     r  records        b  bytes            q  SQL parameters    #  the count of these three
 *     e  a poll's event h  a consumer       The caller replaces the last two with their ids. */
#ifndef CNK_MULTIPROCESS_CALLS_H
#define CNK_MULTIPROCESS_CALLS_H

#include "node/client/proxy.h"
#include "platform/base/mem.h"

typedef enum shared_target { TARGET_NODE, TARGET_CONSUMER, TARGET_PRODUCER, TARGET_CURSOR } shared_target;

enum {
    CALL_REPEATS = 1,  /* it stores nothing, so the next server may get it again */
    CALL_WAITS = 2,    /* for others, so a stop ends it at once */
    CALL_IS_ALONE = 4, /* a handle has one such call under way */
    CALL_IS_LARGE = 8, /* its answer counts against CHRONIK_ROOM_ANSWERS */
    CALL_MAKES = 16    /* a handle */
};
enum { SHARED_ARGUMENTS_MAX = 5, SHARED_DECODED_BYTES_MAX = 512 << 20 };

typedef struct shared_row {
    const char *arguments;
    shared_target target;
    int event;
    unsigned traits;
} shared_row;

extern const shared_row cnk_shared_rows[CNK_PROXY_OP_COUNT];

/* Returns the CHRONIK_ROOM_… that a call needs. */
static inline int cnk_shared_room_of(cnk_proxy_op op) {
    if (cnk_shared_rows[op].event == CHRONIK_EVENT_PRODUCED) return CHRONIK_ROOM_RECORDS;
    return cnk_shared_rows[op].traits & CALL_IS_LARGE ? CHRONIK_ROOM_ANSWERS : CHRONIK_ROOM_CALLS;
}

/* Appends a call's arguments. Returns 0, EINVAL or the writer's error. */
int cnk_shared_arguments_write(cnk_writer *to, cnk_proxy_op op, const cnk_argument *arguments);
/* Reads them. They borrow from the reader and the arena. Returns 0, EPROTO or ENOMEM. */
int cnk_shared_arguments_read(cnk_reader *from, cnk_proxy_op op, cnk_arena *arena,
                              cnk_argument ret_arguments[SHARED_ARGUMENTS_MAX]);

/* Reads a count, and allocates zeroed items for it and one more. Each item takes a byte at least, which bounds the count.
 * After a failure the count is 0, and the reader has the error. */
void *cnk_shared_array_read(cnk_reader *from, cnk_arena *arena, size_t item_size, size_t *ret_count);

#endif
