/* The indexer, which builds, merges and stores the splits of searchable topics: its state and its life. README.md says
 * what each file does.
 *
 * Everything belongs to shard 0's thread, except the data of a job that is under way. */
#ifndef CNK_INDEXER_INDEXER_H
#define CNK_INDEXER_INDEXER_H

#include "broker/service/scan.h"
#include "node/runtime/runtime.h"
#include "platform/base/map.h"
#include "search/index/index.h"
#include "storage/log/batch_reader.h"
#include "storage/wal/pace.h"

enum {
    INDEX_READ_BYTES =
        1 << 20, /* fetched at a time: so much of the log's memory is held, and only while it is copied */
    INDEX_RECORDS_BYTES = 4 << 20,   /* copied at a time; a record more may come */
    INDEX_OPENED_BYTES = 64 << 20,   /* as searches open: SEARCH_OPENED_BYTES */
    INDEX_STEP_NS = 2 * 1000 * 1000, /* of a job */
    INDEX_VISIT_LOOKS = 60,          /* a partition without news has a turn after so many times cnk_index_look_ms */
    INDEX_LIST_VISITS = 10,          /* a follower lists objects after so many such turns */
    INDEX_QUERY_VISITS = 10,         /* a leader indexes again when the query node is missing for so many */
    INDEX_AGE_VISITS = 60,           /* a split is old after so many such turns: an hour */
    INDEX_FULL_RECORDS = 8 << 20,    /* of a split that is merged no further */
    INDEX_CACHE_BYTES = 64 << 20,    /* of directories in memory */
    INDEX_DESCRIPTORS_MAX = 4096,    /* for files that stay open, and for reads of the store */
    INDEX_STORE_READS_MIN = 32,      /* at a time, of all searches */
    INDEX_STORE_READS_MAX = 128,
    INDEX_NAME_BYTES = 32
};

/* The most bytes of a partition's tail, the bytes of a run, and the time from new records to the next look. Tests lower
 * them, and do not wait for an idle processor. */
#ifdef CNK_TEST_HOOKS
extern uint64_t cnk_index_tail_bytes, cnk_index_run_bytes, cnk_index_look_ms;
extern unsigned cnk_index_lane, cnk_index_threads; /* 0 threads: by the processors */
#else
#define cnk_index_look_ms UINT64_C(1000)
#define cnk_index_tail_bytes (UINT64_C(4) << 20)
#define cnk_index_run_bytes ((uint64_t)CNK_RUN_TEXT_MAX)
#define cnk_index_lane CHRONIK_LANE_IDLE
#define cnk_index_threads 0u
#endif

/* Returns the time after which a partition without new records gets a turn. */
static inline uint64_t cnk_indexer_visit_ms(void) { return cnk_index_look_ms * INDEX_VISIT_LOOKS; }

/* Returns a size of one build, reduced if the memory budget has less than one thread needs. */
static inline uint64_t cnk_indexer_scale(const cnk_runtime *rt, uint64_t full) {
    const uint64_t share = rt->budget.shares[CNK_BUDGET_INDEXER].bytes;
    return share > 0 && share < CNK_BUDGET_INDEXER_BYTES ? full * share / CNK_BUDGET_INDEXER_BYTES : full;
}

/* Returns the bytes of records in a split that is merged no further. */
static inline uint64_t cnk_indexer_full_bytes(void) { return cnk_index_run_bytes * 512; }

/* Returns the bytes of records in a split that is worth an upload or a copy. */
static inline uint64_t cnk_indexer_ripe_bytes(void) { return cnk_index_run_bytes * 4; }

typedef struct index_split {
    cnk_list link;       /* index_part.found or .unwanted, or cnk_indexer.dead */
    unsigned refs;       /* views that have it; with none its file goes */
    bool scanned;        /* the log's records cannot be read there: searches are to tell that */
    bool stale;          /* it has deleted records or other schemas, and is to be made again */
    bool outdated;       /* it has version 3: idle time replaces it */
    bool local;          /* it has a file */
    bool copied;         /* from another node */
    bool directory_here; /* its directory alone may have one */
    uint64_t number;     /* its file's */
    char *key;           /* of its object; NULL: it has none. Without a file it never changes */
    unsigned listing;    /* the last that had the object */
    bool hides_objects;  /* The store has objects of its parts. They stay until it is uploaded or dropped. */
    uint64_t bytes;      /* 0: there is neither, for no record is there to be found */
    uint32_t tail;       /* the bytes of its directory */
    cnk_split_place place;
    struct index_cached *cached; /* NULL: it is not open */
    /* It could not be read. Jobs set this, so it stands apart from the other flags, which a compiler may load as one word. */
    atomic_bool damaged;
    atomic_bool hides_tombstones; /* a search for documents has had to scan it: idle time replaces it */
} index_split;

typedef struct index_view { /* immutable: what is covered at a time */
    unsigned refs;
    size_t count;
    index_split *at[]; /* by offsets, which do not overlap */
} index_view;

typedef struct index_key {
    cnk_uuid topic;
    int32_t partition;
} index_key;

typedef struct index_part { /* a partition of a searchable topic */
    index_key key;
    cnk_list link;     /* cnk_indexer.due */
    cnk_list found;    /* index_split.link: files and objects, the widest first, until the log has been compared */
    cnk_list unwanted; /* index_split.link: objects to be deleted */
    cnk_list works;    /* index_work.claim */
    index_view *view;  /* NULL: nothing is covered */
    unsigned round;    /* when it was last seen among the topics */
    bool looked;       /* since the start */
    uint64_t messages, bytes; /* produced, when it was last looked at */
    uint64_t record_bytes;    /* about, of each offset; 0: not known yet */
    uint64_t empty_offsets;   /* of its last run, if that had no records */
    bool fresh;               /* records have come since its last split was made */
    uint64_t visited_ns, news_ns;
    cnk_offsets records;     /* at its last turn */
    uint64_t tail_bytes;     /* its share of the topic's tail: the newest records, which searches scan */
    uint64_t tail_due_ns;    /* from then on a shorter tail is indexed, too; 0: none waits */
    cnk_leader leader;       /* the index's: the partition's query node, else its leader */
    int32_t query_node;      /* the last one that was in sync */
    uint64_t query_until_ns; /* it leads the index until then */
    bool leads, compacted;
    bool retired;  /* its topic is not searchable any more, and the objects have to go */
    bool list_due; /* the store may have other objects than those in the view */
    unsigned listings, visits;
    int64_t week; /* of the last look for words of deleted records */
    struct {
        uint64_t due_ns; /* of the next round */
        size_t source;   /* the replica that is asked */
        int64_t below;   /* its newer splits have been seen; 0: no round is under way */
        bool running;
    } copy; /* copy_receive.c */
    struct {
        unsigned round; /* of the erasure that the next two belong to */
        int64_t start;  /* of the log */
        bool compacted; /* now or earlier */
    } erase;            /* erase.c */
    char topic[];       /* its name */
} index_part;

typedef struct index_reader { /* a split's file, open */
    const chronik_io *io;
    chronik_file *file;
    uint8_t *tail;
    cnk_split directory;
} index_reader;

typedef struct index_cache { /* cache.c */
    cnk_list unused;         /* entries, the least recently used first */
    uint64_t bytes, bytes_max;
    uint64_t lent_bytes; /* of that limit, to the keys that searches keep. Each search sets it */
    size_t files, files_max;
    uint64_t disk_bytes; /* of directories from the store */
    uint64_t swept_ns;
    cnk_counter misses;
} index_cache;

typedef struct cnk_indexer cnk_indexer;

typedef struct index_work { /* work.c */
    cnk_list claim;         /* index_part.works */
    cnk_list link;          /* cnk_indexer.ended or .spare_builds */
    cnk_indexer *index;
    index_part *part;
    cnk_offsets offsets; /* no other work takes them */
    uint64_t number;     /* for its file */
    index_split *split;  /* its result; NULL: none */
    int error;
    chronik_job job;
    void (*after)(struct index_work *work), (*apply)(struct index_work *work);
} index_work;

struct cnk_indexer {
    cnk_runtime *rt;
    chronik_timer *timer;
    uint64_t look_ms; /* until the next look */
    uint64_t look_ns; /* when the timer fires; 0: it is not set */
    char *dir;
    cnk_map parts;              /* index_part, by key */
    cnk_list due, dead, handed; /* handed: to a job that deletes files, or from the one that has read them */
    unsigned round;
    uint64_t next_number;
    uint64_t *numbers; /* of the files that were there at the start, until they have been read */
    size_t number_count;
    bool found;         /* they have been read, and their splits stand with their partitions */
    uint64_t bytes_max; /* the budget; 0: not known */
    struct {
        bool elastic;             /* no option fixes the budget */
        bool due;                 /* it is measured before the next turn */
        uint64_t room;            /* bytes that may be written */
        uint64_t promised;        /* to merges and copies under way */
        uint64_t brim_budget;     /* bytes_max when brim_bytes was set */
        _Atomic uint64_t used;    /* by all files of splits, also unfinished and dropped ones */
        atomic_bool full;         /* jobs stop writing */
        chronik_disk_space space; /* as measured; zeroed: not known */
        uint64_t measured_used;   /* `used` at that time */
    } disk;                       /* budget.c */
    uint64_t bytes;               /* of the files in the partitions' views */
    uint64_t spare_bytes;         /* of those that the store has too, or whose partition another node leads */
    uint64_t brim_bytes;          /* of the others, when the budget last dropped one of them */
    uint64_t stored_bytes, splits;
    bool store_down; /* until the next look */
    cnk_store_target target;
    uint64_t ours_ns;      /* until then the store is taken to be this cluster's */
    bool crowded;          /* the disk is nearly full: nothing is written until the next look */
    bool working, turning; /* a turn or a work is under way; a turn is */
    bool dedicated;        /* this is a query node: no producer needs its processors */
    unsigned threads, work_count;
    cnk_list ended, spare_builds; /* index_work.link */
    _Atomic int64_t pause_ns;     /* between two steps of the lane IDLE; jobs.c sets it */
    struct {
        cnk_wal_gauge producers;
        uint64_t rate_max; /* bytes a second */
        bool always;       /* jobs=inline has no processor but the loop's */
    } pace;
    struct {
        bool running;
        unsigned round;
        int64_t begun_ms;
        uint64_t number; /* of the first file since then */
    } erase;             /* erase.c */
    index_cache cache;
    struct {
        cnk_list waiting;
        size_t running, running_max;
    } reads;           /* of the store, for searches */
    size_t copy_reads; /* under way, for other nodes */
    atomic_bool stopped;
    void (*then)(cnk_indexer *x);
    void (*after)(cnk_indexer *x);                              /* runs when the job has ended */
    void (*turn)(cnk_indexer *x), (*turn_over)(cnk_indexer *x); /* steps: the turn goes on; the next one begins */
    bool going;
    /* the partition at hand */
    index_part *now;
    int64_t start, end; /* of its records */
    int64_t stored_end; /* of those in the store; -1: none is there */
    index_split *split; /* that is compared or deleted */
    index_split *uploading;
    char *upload_key;
    int error;
    cnk_list_offsets list;
    cnk_list_offsets_part asked[3];
    cnk_service_scan fetch;
    chronik_job job;
    cnk_counter text, merges, damaged, store_failures, store_reads, store_read_bytes, copied_bytes;
};

extern const cnk_context cnk_indexer_context;
/* Returns shard 0's loop, on which the indexer runs. */
static inline const chronik_loop *cnk_indexer_loop(const cnk_indexer *x) { return x->rt->shards[0].loop; }

/* Returns that loop's monotonic time in nanoseconds. */
static inline uint64_t cnk_indexer_now_ns(const cnk_indexer *x) {
    return cnk_indexer_loop(x)->ops->now_ns(cnk_indexer_loop(x)->self);
}

/* Returns that loop's Unix time in milliseconds. */
static inline int64_t cnk_indexer_wall_ms(const cnk_indexer *x) {
    return cnk_indexer_loop(x)->ops->wall_ms(cnk_indexer_loop(x)->self);
}

/* Returns the key's topic in shard 0's image, or NULL if it has been deleted. */
static inline const cnk_meta_topic *cnk_indexer_topic(const cnk_indexer *x, const index_key *key) {
    return cnk_meta_topic_by_id(cnk_shard_image(x->rt->shards[0].broker), &key->topic);
}

/* Counts a partition's offsets in `within` that no split of this version covers. Returns 0 if the topic is not
 * searchable. */
uint64_t cnk_indexer_unindexed(const cnk_indexer *x, const index_key *key, cnk_offsets within);
/* Counts such offsets in all partitions whose index this node leads. */
uint64_t cnk_indexer_unindexed_total(const cnk_indexer *x);
/* Notes that a search has found a damaged split, and gives its partition a turn soon. */
void cnk_indexer_damaged(cnk_indexer *x, const index_key *key);
/* Marks a split as stale because it has other schemas (U3), and gives its partition a turn soon. */
void cnk_indexer_mismatched(cnk_indexer *x, const index_key *key, index_split *split);

/* Makes the indexer and lists its files, before the loops run. Searches may keep so many descriptors open. ENOMEM: free
 * *ret_indexer all the same. */
int cnk_indexer_open(cnk_runtime *rt, size_t descriptors, cnk_indexer **ret_indexer);
/* Schedules a look at the topics after a change of the metadata, since one may have become searchable or be gone.
 * NULL-safe. */
void cnk_indexer_changed(cnk_indexer *x);
/* Tells the indexer and its jobs to stop, and does not wait. NULL-safe. */
void cnk_indexer_stop(cnk_indexer *x);
/* Frees the indexer while the loops are at rest. Its files stay for the next start. NULL-safe. */
void cnk_indexer_free(cnk_indexer *x);

#endif
