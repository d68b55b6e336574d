/* What the files of the index share. README.md says what each does.
 *
 * Everything belongs to shard 0's thread, but for what a job has while it is under way. */
#ifndef CNK_NODE_INDEX_H
#define CNK_NODE_INDEX_H

#include "base/map.h"
#include "log/batch_reader.h"
#include "node/internal.h"
#include "search/index.h"

enum {
    INDEX_READ_BYTES =
        1 << 20, /* fetched at a time: so much of the log's memory is held, and only while it is copied */
    INDEX_RECORDS_BYTES = 4 << 20,   /* copied at a time; a record more may come */
    INDEX_OPENED_BYTES = 64 << 20,   /* as searches open: SEARCH_OPENED_BYTES */
    INDEX_STEP_NS = 2 * 1000 * 1000, /* of a job */
    INDEX_VISIT_LOOKS = 60,          /* a partition without news has a turn after so many times cnk_index_look_ms */
    INDEX_LIST_VISITS = 10,          /* a follower lists objects after so many such turns */
    INDEX_SHARE = 10,                /* of the file system, where no option says it; and as much stays free */
    INDEX_NAME_BYTES = 32
};

/* The newest records are scanned until there are so many bytes of them; so many go into a run; so soon after news somebody looks. Tests make it
 * less, and do not wait for a processor that nobody wants. */
#ifdef CNK_TEST_HOOKS
extern uint64_t cnk_index_tail_bytes, cnk_index_run_bytes, cnk_index_look_ms;
extern unsigned cnk_index_lane;
#else
#define cnk_index_look_ms UINT64_C(1000)
#define cnk_index_tail_bytes (UINT64_C(4) << 20)
#define cnk_index_run_bytes ((uint64_t)CNK_RUN_TEXT_MAX)
#define cnk_index_lane CHRONIK_LANE_IDLE
#endif

/* Bytes of records in a split that is merged no further. */
static inline uint64_t cnk_index_full_bytes(void) { return cnk_index_run_bytes * 64; }

typedef struct index_split {
    cnk_list link;       /* index_part.found or .unwanted, or node_index.dead */
    unsigned refs;       /* views that have it; with none its file goes */
    atomic_bool damaged; /* it could not be read */
    bool scanned;        /* the log's records cannot be read there: searches are to tell that */
    bool stale;          /* it has words of deleted records, and is to be made again */
    bool local;          /* it has a file */
    uint64_t number;     /* its file's */
    char *key;           /* of its object; NULL: it has none. Without a file it never changes */
    unsigned listing;    /* the last that had the object */
    uint64_t bytes;      /* 0: there is neither, for no record is there to be found */
    uint32_t tail;       /* of them, its directory */
    cnk_split_place place;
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
    cnk_list link;     /* node_index.due */
    cnk_list found;    /* index_split.link: files and objects, the widest first, until the log has been compared */
    cnk_list unwanted; /* likewise: objects to be deleted */
    index_view *view;  /* NULL: nothing is covered */
    unsigned round;    /* when it was last seen among the topics */
    bool looked;       /* since the start */
    uint64_t messages, bytes; /* produced, when it was last looked at */
    uint64_t record_bytes;    /* about, of each offset; 0: not known yet */
    uint64_t empty_offsets;   /* of its last run, if that had no records */
    bool fresh;               /* records have come since its last split was made */
    uint64_t visited_ns;
    cnk_leader leader;
    bool leads, compacted;
    bool retired;  /* its topic is not searchable any more, and the objects have to go */
    bool list_due; /* the store may have other objects than those in the view */
    unsigned listings, visits;
    int64_t week; /* of the last look for words of deleted records */
    char topic[]; /* its name */
} index_part;

typedef struct index_reader { /* a split's file, open */
    const chronik_io *io;
    chronik_file *file;
    uint8_t *tail;
    cnk_split directory;
} index_reader;

typedef struct index_batch {
    int64_t offset, end, newest_ms;
    uint32_t crc;
} index_batch;

typedef struct node_index node_index;
struct node_index {
    chronik_node *node;
    chronik_timer *timer;
    uint64_t look_ms; /* until the next look */
    char *dir;
    cnk_map parts;              /* index_part, by key */
    cnk_list due, dead, handed; /* handed: to a job that deletes files, or from the one that has read them */
    unsigned round;
    uint64_t next_number;
    uint64_t *numbers; /* of the files that were there at the start, until they have been read */
    size_t number_count;
    bool found;                /* they have been read, and their splits stand with their partitions */
    uint64_t bytes, bytes_max; /* of the files in the partitions' views */
    uint64_t spare_bytes;      /* of those that the store has too */
    uint64_t brim_bytes;       /* of the others, when the budget last dropped one of them */
    uint64_t stored_bytes, splits;
    bool store_down; /* until the next look */
    cnk_uuid cluster_id;
    uint64_t ours_ns; /* until then the store is taken to be this cluster's */
    bool crowded;     /* the disk is: nothing is written until the next look */
    bool working;
    int64_t pause_ns; /* between two steps of the lane IDLE; index_step.c sets it */
    struct {
        uint64_t at_ns, bytes; /* of all records that the node had taken by then */
        uint64_t rate_max;     /* bytes a second */
        bool always;           /* jobs=inline has no processor but the loop's */
    } pace;
    atomic_bool stopped;
    void (*then)(node_index *x);
    void (*after)(node_index *x);                             /* the job */
    void (*turn)(node_index *x), (*turn_over)(node_index *x); /* steps: the turn goes on; the next one begins */
    bool going;
    /* the partition at hand */
    index_part *now;
    int64_t start, end; /* of its records */
    int64_t stored_end; /* of those in the store; -1: none is there */
    index_split *split; /* that is compared, made or deleted */
    index_split *uploading;
    char *upload_key;
    struct index_merge *merge;
    cnk_offsets wanted;
    int64_t at;        /* of them, what has been taken up to here */
    index_batch batch; /* whose records are taken */
    index_batch last;  /* the last one with records in the run */
    int64_t newest_ms;
    bool full, any;
    int error;
    cnk_list_offsets list;
    cnk_list_offsets_part asked[3];
    cnk_fetch fetch;
    cnk_fetch_part part;
    bool fetch_open;
    cnk_fetched fetched;
    chronik_job job;
    cnk_writer records; /* copied; index_part.c says how */
    size_t taken;       /* of them */
    int64_t next;       /* the offset behind them */
    cnk_run *run;
    cnk_text made;
    cnk_counter text, merges, damaged, store_failures, store_reads, store_read_bytes;
};

/* ---- index_step.c -------------------------------------------------------------------------------------------------------- */

extern const cnk_context cnk_index_context;
static inline const chronik_loop *cnk_index_loop(const node_index *x) { return x->node->shards[0].loop; }
void cnk_index_pace_begin(node_index *x);
/* The next step, also from inside of the one before. */
void cnk_index_then(node_index *x, void (*step)(node_index *x));
void cnk_index_job(node_index *x, unsigned lane, int64_t (*step)(chronik_job *job), void (*then)(node_index *x));
void cnk_index_go_on(node_index *x);                /* with the turn */
void cnk_index_part_end(node_index *x, bool again); /* again: it has another, after the others */
void cnk_index_part_failed(node_index *x);          /* it has another at the next look */
void cnk_index_written(node_index *x);              /* ends the turn: x->split has its file, unless x->error */

/* ---- index.c, index_turn.c ------------------------------------------------------------------------------------------ */

void cnk_index_damaged(node_index *x, const index_key *key); /* a search has found that */
void cnk_index_part(node_index *x);                          /* a step: the turn of x->now begins */

/* ---- index_part.c --------------------------------------------------------------------------------------------------- */

void cnk_index_run(node_index *x); /* makes a split of x->wanted, and ends the turn */
/* `done` follows, possibly from inside, finds the result in x->part, and calls cnk_index_fetch_end. */
void cnk_index_fetch(node_index *x, int64_t offset, uint32_t bytes, void (*done)(cnk_fetch *op));
void cnk_index_fetch_end(node_index *x);

/* ---- index_merge.c, index_store.c: true: a job has begun, and goes on with the turn; false: nothing is due ------------ */

bool cnk_index_merge(node_index *x);
bool cnk_index_list_objects(node_index *x);
bool cnk_index_remove_object(node_index *x);
bool cnk_index_upload(node_index *x);

/* ---- index_cover.c -------------------------------------------------------------------------------------------------- */

index_split *cnk_index_object_of(const index_split *split,
                                 const char *key); /* a copy without a file; NULL: no memory */
bool cnk_index_places_equal(const cnk_split_place *a, const cnk_split_place *b);
void cnk_index_split_free(index_split *split);
void cnk_index_splits_free(cnk_list *list);
void cnk_index_found(index_part *part, index_split *split);           /* into part->found */
void cnk_index_key_set(node_index *x, index_split *split, char *key); /* of a split in its partition's view; taken */
size_t cnk_index_before(const index_view *view, int64_t offset);      /* how many splits begin below it; NULL-safe */
index_split *cnk_index_same(const index_part *part, const index_split *split); /* in the view; NULL: none is */
/* Covers its offsets from now on, instead of all that overlap them, and owns it. Over the budget files go. False: no memory. */
bool cnk_index_cover(node_index *x, index_part *part, index_split *split);
/* Drops what is below x->start, damaged or stale. `all`: everything, but objects stay in the store. */
void cnk_index_uncover(node_index *x, index_part *part, bool all);
/* The newest range to index next. False: there is none that is worth it. */
bool cnk_index_gap(const node_index *x, const index_part *part, cnk_offsets *ret_gap);
void cnk_index_view_free(node_index *x, index_view *view); /* gives a reference back; NULL-safe */

/* ---- index_file.c --------------------------------------------------------------------------------------------------- */

void cnk_index_list(node_index *x); /* at the start of the node, on any thread: the names of the files that are there */
void cnk_index_read_found(node_index *x, void (*then)(node_index *x));
void cnk_index_write(node_index *x, void (*then)(node_index *x)); /* x->made, as x->split; x->error */
void cnk_index_delete_dead(node_index *x, void (*then)(node_index *x));

/* The rest is for jobs. */
int cnk_index_directory(const index_split *split, const uint8_t *tail, cnk_split *ret_directory); /* borrows `tail` */
int cnk_index_reader_open(const node_index *x, const index_split *split, index_reader *reader);   /* zeroed before */
int cnk_index_read(void *reader, uint64_t pos, void *to, size_t len);
void cnk_index_reader_close(index_reader *reader);  /* also after an error */
int cnk_index_blame(index_split *split, int error); /* marks it as damaged if the error says so, and returns that */
int cnk_index_create(node_index *x, uint64_t number, chronik_file **ret_file);
/* Counts split->bytes; `last`: these have the directory. */
int cnk_index_append(const node_index *x, chronik_file *file, index_split *split, cnk_text bytes, bool last);
/* Closes the file, which may be NULL. Without an error it gets its name; else it is deleted. */
int cnk_index_publish(const node_index *x, uint64_t number, chronik_file *file, int error);

/* ---- index_look.c --------------------------------------------------------------------------------------------------- */

typedef struct index_far index_far;

/* What an index says of a partition to one search. Ranges come newest first; what lies between them, down to `below`, need not be scanned. */
typedef struct index_look {
    node_index *index;
    index_key key;
    index_view *view;
    bool damaged;       /* a split that it has */
    bool counted;       /* the taker has got all that matches between the ranges */
    int64_t exact_from; /* splits that begin before it may have records that the log has not */
    int64_t below;
    size_t count, next, room; /* of the ranges; next: not taken yet */
    cnk_split_range *ranges;
} index_look;

static inline bool cnk_index_is_far(const index_split *s) { return !s->local && s->key && !atomic_load(&s->damaged); }

/* NULL: there is no index of this partition. */
index_look *cnk_index_look_new(chronik_node *node, const cnk_uuid *topic, int32_t partition, int64_t below);
void cnk_index_look_free(index_look *look);                              /* NULL-safe */
bool cnk_index_look_waits(const index_look *look, const index_far *far); /* for the store, before it can go on */
/* In a job: the next ranges below look->below, and from question.within.from on. Returns soon, perhaps without one. */
void cnk_index_look_on(index_look *look, cnk_split_question question, const index_far *far);

bool cnk_index_look_has_counted(const index_look *look, int64_t offset); /* of a record that matches */

/* ---- index_far.c: begin → add … → fetch → done ------------------------------------------------------------------------- */

/* For one search; borrows all. NULL: no memory. */
index_far *cnk_index_far_new(node_index *x, const cnk_terms *terms, const atomic_bool *stopped);
void cnk_index_far_begin(index_far *far);
bool cnk_index_far_add(index_far *far, const index_look *look,
                       int64_t floor); /* its next splits. False: the wave is full */
bool cnk_index_far_fetch(index_far *far, void (*done)(void *arg), void *arg); /* false: it is empty */
void cnk_index_far_free(index_far *far); /* between waves; NULL-safe, as are these: */
bool cnk_index_far_has(const index_far *far, const index_look *look, const index_split *split);
int cnk_index_far_find(const index_far *far, const index_look *look, const index_split *split,
                       const cnk_split_question *question, cnk_split_answer *answer);

#endif
