/* Reads the committed records of a topic from a cursor on, for polls and for streams of events (N16).
 *
 *     read ─► wait ─► read ─► … ─► free
 *
 * Reads and waits are operations of the call's task. Between two reads the reader holds none of the log's memory. It
 * keeps no state on the broker, and moves its cursor only together with an `emit`, or over offsets without records.
 *
 * Owner: the call's shard. */
#ifndef CNK_GATEWAY_READER_H
#define CNK_GATEWAY_READER_H

#include "http/gateway/cursor.h"
#include "http/gateway/watches.h"
#include "node/dispatch/call.h"

enum { CNK_GATEWAY_READ_BYTES = 1 << 20 };         /* of output; the record that exceeds them is the last of a read */
enum { CNK_GATEWAY_RECORD_BYTES_MAX = 128 << 20 }; /* of one record as JSON */

typedef enum cnk_gateway_item {
    CNK_GATEWAY_RECORD,  /* as printer.h has it */
    CNK_GATEWAY_SKIPPED, /* {"partition", "from", "to"}: the offsets before `to` were deleted before they were read */
    CNK_GATEWAY_LOST,    /* the same members: the cursor had passed these offsets, and their records are lost */
} cnk_gateway_item;

/* Why a partition cannot be read now. The reader tries again, and goes on with the other partitions. */
typedef struct cnk_gateway_stall {
    int error;          /* 0: the partition is not stalled */
    int32_t node;       /* the leader that was asked; -1: none */
    bool of_registry;   /* the next record's schema is unavailable */
    bool has_copy;      /* the store or another replica may have the records that this node cannot read */
    bool is_halted;     /* the node with its only replica has lost data */
    bool reported;      /* the owner's; it is cleared when the stall ends */
    int64_t damage_end; /* the offset behind the unreadable records; 0: not known */
    uint64_t since_ns, pause_ms;
} cnk_gateway_stall;

typedef struct cnk_gateway_reader cnk_gateway_reader;

struct cnk_gateway_reader { /* zeroed at first */
    cnk_api_call call;      /* its name is the topic's */
    /* asked */
    const cnk_http_server *server; /* while its memory is spent, a read ends early */
    cnk_gateway_cursor cursor;
    bool raw;             /* records are not decoded */
    uint32_t records_max; /* of the next read. With 0 it fetches nothing */
    /* Takes one JSON object, with the cursor behind it. It may run in a job. Returns the bytes of output so far. */
    size_t (*emit)(cnk_gateway_reader *reader, cnk_gateway_item item, cnk_text json);
    /* answered by each read */
    uint32_t records;
    /* Unless it is 0, this is the HTTP status with which reading ends, and the read's output is void. With 503 the
     * same cursor may work later, or on another node. */
    int status;
    bool is_replaced; /* with 410: another topic has the name */
    char why[CNK_RUNTIME_WHY_BYTES];
    cnk_gateway_stall *stalls;   /* one for each partition of the cursor */
    cnk_gateway_watches watches; /* the owner waits with it */
    /* reader.c's */
    cnk_service_step *next;
    struct reader_pass *pass;
    size_t stall_capacity;
    uint32_t bytes_max;
    uint64_t begun_ns, metadata_asked;
    char registry_why[160];
};

/* Checks the topic and the caller's rights, gives the cursor offsets if it has none, and reads each due partition once,
 * in turns, up to the limits. `next` may run before this returns. */
void cnk_gateway_reader_read(cnk_gateway_reader *reader, cnk_service_step *next);
/* Returns the index of the first stalled partition from this index on, or -1. */
int cnk_gateway_reader_stalled(const cnk_gateway_reader *reader, uint32_t from);
/* Says why the partition of this index is stalled, and names a remedy. */
void cnk_gateway_reader_stall_why(const cnk_gateway_reader *reader, uint32_t index,
                                  char ret_why[CNK_RUNTIME_WHY_BYTES]);
/* Writes {"partition", "offset", "error"} for the stalled partition of this index. */
void cnk_gateway_reader_stall_put(const cnk_gateway_reader *reader, uint32_t index, cnk_writer *to);
/* Frees the reader's memory, and ends its watches. */
void cnk_gateway_reader_free(cnk_gateway_reader *reader);

#endif
