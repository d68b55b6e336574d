/* Turns local records into batches for the target (L9). It has no state and does no I/O: any thread. */
#ifndef CNK_LINK_FORWARD_CHUNK_H
#define CNK_LINK_FORWARD_CHUNK_H

#include "platform/base/list.h"
#include "platform/base/uuid.h"
#include "storage/log/batch_reader.h"

#define CNK_FORWARD_ORIGIN_HEADER "chronik.origin"

enum {
    CNK_FORWARD_CHUNK_BYTES = 512 << 10, /* before compression; so a request stays below 1,000,000 bytes */
    CNK_FORWARD_BUILD_CHUNKS_MAX = 8,    /* from one read */
    CNK_FORWARD_ORIGIN_MAX = 320
};

/* The last part of an origin: the hash of the record's content. Early releases sent none, and then it is empty. */
typedef struct cnk_forward_content {
    char text[13];
} cnk_forward_content;

/* A batch for one partition of the target. It has no producer yet. */
typedef struct cnk_forward_batch {
    int32_t partition, count;
    uint8_t *data;
    uint32_t len, plain_bytes;
    uint32_t last_origin; /* a hash of its last record's origin */
    int64_t *offsets;     /* the local offset of each record */
    int64_t least_base;   /* the owner's: the partition had reached this offset when the batch left */
} cnk_forward_batch;

/* The records of the local offsets [from, to), in at most one batch for each partition. It may have no batch. */
typedef struct cnk_forward_chunk {
    cnk_list node;
    int64_t from, to;
    int64_t oldest_ms; /* the least time of its records; INT64_MAX if none has one */
    uint64_t records, plain_bytes, bytes;
    uint64_t reserved; /* the owner's: bytes of the node's buffers */
    size_t requests;   /* the owner's: requests that have no response yet */
    size_t batch_count;
    cnk_forward_batch batches[];
} cnk_forward_chunk;

typedef enum cnk_forward_refusal {
    CNK_FORWARD_SENDS,
    CNK_FORWARD_CIRCLE, /* the record has come back to its topic */
    CNK_FORWARD_EXPIRED,
    CNK_FORWARD_SCHEMA_ID
} cnk_forward_refusal;

typedef struct cnk_forward_build {
    /* asked */
    char origin[CNK_FORWARD_ORIGIN_MAX]; /* the header's value before the offset: "EDGE/TOPIC-ID/PARTITION/" */
    size_t topic_len;                    /* of its part "EDGE/TOPIC-ID/" */
    int32_t partitions, home;            /* of the target; `home` takes the records that no key places */
    bool by_key, transactional, refuses_schema_ids;
    int64_t expired_before_ms; /* older records are refused; 0: none is */
    unsigned codec;
    uint32_t chunk_bytes, batch_bytes; /* limits before compression, which only a single record exceeds */
    const int64_t *left_out;           /* offsets, ascending */
    size_t left_out_count;
    const int64_t *acknowledged; /* for each partition: it has its records below this offset already. May be NULL */
    /* answered */
    cnk_list chunks;             /* they follow each other from the reader's first offset; the caller frees them */
    int64_t damaged_end;         /* with an error: the end of the records that cannot be sent; 0 if that is unknown */
    cnk_forward_refusal refusal; /* with EPOLICY */
} cnk_forward_build;

/* Builds chunks from the reader's records, perhaps not from all. A damaged batch ends them. Returns 0, ENOMEM, or the
 * reader's error if the damage comes first. Records that must not be sent end them likewise, with EPOLICY.
 * After an error there are no chunks. */
int cnk_forward_chunks_build(cnk_forward_build *build, cnk_log_batch_reader *reader);
/* Takes a chunk out of its list, and frees it. */
void cnk_forward_chunk_free(cnk_forward_chunk *chunk);
/* Frees all chunks of a list. */
void cnk_forward_chunks_free(cnk_list *chunks);
/* Returns the end of the origin that a local record gets. */
cnk_forward_content cnk_forward_content_of(const cnk_record *r);
/* Returns the hash of an origin, which is never 0. */
uint32_t cnk_forward_origin_hash(const cnk_record_header *origin);
/* Writes the producer into the batch, and corrects its CRC. */
void cnk_forward_batch_stamp(cnk_forward_batch *batch, int64_t producer_id, int16_t epoch, int32_t sequence);
/* Returns the partition for the records that no key places. The local topic's id chooses it, because the edge's name
 * may change with the leader or the host. The topic's partitions go to different ones, if there are enough. */
int32_t cnk_forward_home_partition(const cnk_uuid *topic_id, int32_t local_partition, int32_t partitions);

#endif
