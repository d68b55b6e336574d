/* Cold reads: data that is not in memory, from files of the WAL and from the cold tier. read_cache.c shares the data among
 * all readers on the shard, and reads ahead of them. read_job.c is the job that reads. */
#ifndef CNK_REQUEST_READ_CACHE_H
#define CNK_REQUEST_READ_CACHE_H

#include "broker/shard/shard.h"

typedef struct cnk_extent cnk_extent;
typedef struct cnk_cold_want cnk_cold_want;

typedef struct cnk_file_piece { /* batches that lie in a WAL file */
    uint64_t pos;
    int64_t end_offset;
    uint32_t file_seq, bytes, crc, count; /* count: of offsets */
} cnk_file_piece;

/* One job's read: batches of one partition, from an offset on. */
typedef struct cnk_cold_read {
    /* asked */
    const cnk_broker *broker;
    uint64_t stream;
    int64_t offset, end;
    const cnk_file_piece *pieces; /* where they lie in WAL files; NULL: in the cold tier */
    size_t piece_count;
    uint32_t bytes_max;
    bool one_always;            /* the first batch, even if it does not fit */
    bool far;                   /* the object store has them */
    struct cnk_cold_read *with; /* the next read of a chain that shares one pass through a stride */
    /* answered */
    int code;
    int64_t next; /* the offset from which a reader goes on */
    cnk_rope rope;
    bool is_sparse;        /* a batch has fewer records than offsets */
    bool may_need_rewrite; /* cnk_batch_may_need_rewrite holds for a batch */
    chronik_error why;     /* of a code but ENOTFOUND: what is wrong with the first batch */
    chronik_job job;
} cnk_cold_read;

/* A reader's callbacks, which run on its shard's thread. */
typedef struct cnk_cold_client {
    void (*read)(cnk_cold_want *want); /* it has got what it waited for, or an error */
    void (*room)(cnk_shard *home);     /* there may be room for the readers that wait */
} cnk_cold_client;

/* A reader's place in a partition, and the data that it gets. */
struct cnk_cold_want {
    /* asked */
    const cnk_cold_client *client;
    cnk_shard *home;
    uint64_t stream;
    int64_t offset, end;          /* end: the first offset that the reader may not see */
    uint64_t version;             /* of the log's packs: see cnk_tier_dirt */
    const cnk_file_piece *pieces; /* where it lies in WAL files; NULL: in the cold tier */
    size_t piece_count;
    size_t behind_count;  /* pieces that follow those, for reading ahead */
    uint32_t allotted;    /* bytes */
    bool one_always;      /* the first batch, even if it does not fit */
    uint32_t ahead_max;   /* the most bytes that the reader asks for next */
    uint32_t *ahead_left; /* bytes that may still be read ahead, for all of the reader's wants */
    /* read_cache.c's */
    bool sequential; /* begins where an earlier one ended */
    cnk_list node;   /* in extent->wants, while it waits */
    cnk_extent *extent;
    struct iovec *cut;
    /* answered; the slices are the extent's, or cut from it */
    int code;
    const struct iovec *slices;
    size_t slice_count;
    uint32_t len;
    bool is_sparse, may_need_rewrite; /* as the extent's read */
    int64_t next;                     /* the offset behind it; without any: where the next one may be */
};

/* Submits the read as a job, on the lane for the disk or for the store. `done` runs on `loop`, for each read of a chain. */
void cnk_cold_read_start(cnk_cold_read *read, const chronik_loop *loop, void (*done)(chronik_job *job));

/* Evicts unused data to make room for so many bytes. Returns false if other readers hold too much. */
bool cnk_cold_room(cnk_shard *home, uint64_t bytes);
/* Counts bytes that belong to no extent against the budget. */
void cnk_cold_reserve(cnk_shard *home, uint64_t bytes);
/* Gives back the bytes of cnk_cold_reserve. */
void cnk_cold_unreserve(cnk_shard *home, uint64_t bytes);
/* Returns whether the wanted data is cached, or is being read. */
bool cnk_cold_known(const cnk_cold_want *want);
/* Begins to serve a want. Returns true if it has its answer; otherwise client->read follows. */
bool cnk_cold_begin(cnk_cold_want *want);
/* Releases the want's data, and clears its answer. It accepts a want without data. */
void cnk_cold_give_back(cnk_cold_want *want);
/* Lets the want's data outlive the broker. Call it while no loop runs. */
void cnk_cold_keep(cnk_cold_want *want);
/* Reads so many bytes ahead from the want's offset, for which the reader comes next. */
void cnk_cold_ahead(const cnk_cold_want *want, uint32_t bytes);

/* Drops the cached data that no reader holds. */
void cnk_cold_stop(cnk_shard *shard);
/* Frees the whole cache, also data that is still held. */
void cnk_cold_close(cnk_shard *shard);

#endif
