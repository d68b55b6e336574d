/* What the files of a search share. search.c has its paths and turns, search_request.c what is asked, search_walk.c the way through the partitions,
 * search_index.c what the index is asked, and search_page.c hits and answers. */
#ifndef CNK_NODE_SEARCH_H
#define CNK_NODE_SEARCH_H

#include "base/mem.h"
#include "cluster/cluster.h"
#include "log/batch_reader.h"
#include "indexer/indexer.h"
#include "node/internal.h"
#include "search/search.h"

enum {
    SEARCHES_RUNNING_MAX = 4,     /* the others wait for their turn */
    SEARCH_PAGE_MAX = 10000,      /* from + size */
    SEARCH_PAGE_DEFAULT = 10,     /* size */
    SEARCH_INDEX_TEXT = 2048,     /* of names and patterns */
    SEARCH_FIELDS_OF = 200,       /* records whose fields _mapping tells */
    SEARCH_TOTAL_DEFAULT = 10000, /* counted where no hits are asked for */
    SEARCH_TARGETS_MAX = 100000,  /* partitions */
    SEARCH_TIMEOUT_MS = 10000,    /* unless the request says otherwise */
    SEARCH_TIMEOUT_MAX_MS = 600000,
    SEARCH_FETCH_BYTES = 4 << 20,     /* read at a time */
    SEARCH_HITS_BYTES = 32 << 20,     /* memory of the hits */
    SEARCH_OPENED_BYTES = 64 << 20,   /* a batch's records, decompressed */
    SEARCH_ANSWER_BYTES = 15 << 20,   /* a page ends where it would be longer */
    SEARCH_STEP_NS = 2 * 1000 * 1000, /* of a job, before others have their turn */
    SEARCH_NEAR_SHARE = 64,           /* of a step: offsets that lie closer are read together */
    SEARCH_IDLE_READS_MAX = 20,       /* in a row that bring nothing */
    SEARCH_WINDOW_MAX = 1 << 30,      /* offsets */
    SEARCH_BARS = 120
};
#define SEARCH_READ_BYTES_MAX (UINT64_C(4) << 30) /* by one request, on one node */
#define SEARCH_NOW_MS_MAX (INT64_C(1) << 50)

/* A partition, or a range of it. What is read goes from the newest records back, window by window:
 *
 *     floor ──── not looked at ──── low ── looked at ── at ── being read ── high ──── looked at ──── end */
typedef struct search_target {
    cnk_text topic;
    int32_t partition;
    int error;          /* it cannot be read here */
    int64_t start, end; /* what is asked for */
    int64_t floor, low, at, high;
    int64_t newest_ms;  /* about the time of what is next */
    int64_t settled_ms; /* nothing older than this is looked for any more */
    uint64_t step;      /* offsets in one read */
    uint64_t window;    /* in the next window, if that is less */
    bool afar;          /* another node has searched it */
    bool held;          /* an open transaction hides what follows */
    int idle;           /* reads in a row that brought nothing */
    cnk_uuid topic_id;
    const char *mappings; /* for _mapping: those that the topic was made with; NULL: none */
    index_look *look;     /* what an index says of it; NULL: all is scanned */
} search_target;

/* An index is one topic's, and no later one's of the same name. */
static inline cnk_route cnk_search_route(const search_target *t) {
    const cnk_text none = {NULL, 0};
    return (cnk_route){.topic = t->look ? none : t->topic, .topic_id = t->topic_id, .partition = t->partition};
}

typedef struct search_hit {
    const search_target *target;
    size_t bytes;
    int32_t value_from, value_size; /* the record's value is a piece of it */
    float score;
    bool bare;         /* the record has its offset and timestamp alone */
    cnk_text rank;     /* in `data`; null: the order is by time alone */
    cnk_record record; /* in `data` */
    uint8_t data[];
} search_hit;

typedef struct search_after { /* search_after: hits behind this one */
    bool set;
    int64_t timestamp, offset;
    cnk_text topic;
    int32_t partition;
    const char *rank;
} search_after;

typedef struct search_sample { /* search_sample.c */
    size_t targets;            /* that have been begun */
    int64_t at, end;
    uint64_t bytes;
    bool settled;
} search_sample;

typedef struct search_bare { /* search_fill.c */
    search_hit **hits;
    size_t count, next;
    bool begun;
} search_bare;

typedef struct search_bars { /* hits over time */
    bool wanted;
    size_t step;          /* among the widths */
    int64_t first, count; /* of bars; first: times the width since 1970 */
    uint64_t hits[SEARCH_BARS];
    uint64_t others; /* whose time makes no sense */
} search_bars;

typedef struct search_page {
    const cnk_query *query; /* a value that is cut is shown from shortly before what it was found by */
    int32_t value_from;     /* or from there; -1 */
    int32_t value_bytes;    /* so much of each value; 0: all */
    search_hit **hits;      /* a heap: the one that comes last in the order is the first */
    size_t count, capacity, wanted, bytes;
    search_after after;
    cnk_order *order; /* NULL: by time alone */
    cnk_order_kind kind;
    bool cut; /* there was no room for all that was wanted */
} search_page;

typedef enum search_answer {
    SEARCH_HITS,
    SEARCH_COUNT,
    SEARCH_DOCUMENT,
    SEARCH_VALUE,
    SEARCH_TOPICS,
    SEARCH_FIELDS,
    SEARCH_MANY /* of a path alone: each of them is one for hits */
} search_answer;

typedef struct search_request { /* as it came; kept in a cluster alone */
    cnk_text address, body;     /* address: behind the '?' */
    cnk_text key;               /* of a document; null: none */
    int64_t now_ms;
} search_request;

typedef struct search_share { /* the partitions that one other node searches */
    cnk_cluster_call call;
    struct node_search *search; /* NULL: no answer is waited for */
    int32_t node;
    uint64_t number;
    search_target **targets;
    size_t count, capacity;
    uint8_t *answer; /* NULL: there is none */
    size_t answer_len;
} search_share;
enum { SHARE_BEGIN = 1, SHARE_END };

typedef struct search_afar {
    search_share *shares;
    size_t count, capacity, missing;
    chronik_timer *timer;
    uint64_t until_ns;
    uint64_t bytes; /* that other nodes have read */
    bool timed_out; /* one of them has */
} search_afar;

typedef struct search_many search_many; /* search_many.c */

enum {
    SOURCE_TOPIC = 1,
    SOURCE_PARTITION = 2,
    SOURCE_OFFSET = 4,
    SOURCE_TIMESTAMP = 8,
    SOURCE_KEY = 16,
    SOURCE_VALUE = 32,
    SOURCE_HEADERS = 64,
    SOURCE_ALL = 127
};

typedef struct node_search {
    cnk_list link; /* in a list of node_searches */
    chronik_node *node;
    struct http_conn *waiter;              /* NULL: gone */
    search_many *many;                     /* it is one of these; NULL: it is alone */
    void (*walked)(struct node_search *s); /* it lives on until the next event */
    cnk_asked asked;                       /* by another node, */
    uint64_t number;                       /* which calls it so; 0: it is a client's */
    atomic_bool stopped;                   /* the job under way may end */
    /* what is asked */
    search_answer kind;
    search_request request;
    cnk_arena arena;
    cnk_query *query;
    cnk_terms *terms;   /* of the query; NULL: no index helps */
    index_far *far;     /* NULL: no split has been in the store alone */
    cnk_scorer *scorer; /* NULL: no scores are asked for */
    search_sample sample;
    bool skipped;   /* records were passed over for their scores, and not counted */
    cnk_aggs *aggs; /* NULL: only hits are asked for */
    size_t from, size;
    int64_t track; /* count up to so many; INT64_MAX: all; -1: the total is not told */
    int64_t timeout_ms;
    unsigned source;
    bool text, head_line; /* of _cat: not JSON; with names above the columns */
    bool by_key;          /* of a document: a tombstone means that there is none */
    bool tracks_scores;   /* although hits are not sorted by them */
    bool tells_ends;      /* where each partition ends */
    bool header_list;     /* headers as they are, not by their names */
    search_bars bars;
    search_page page;
    search_bare bare;
    /* where it is */
    search_afar afar;
    search_target *targets;
    size_t target_count;
    uint64_t begun_ns, deadline_ns;
    int64_t begun_ms; /* wall clock */
    bool timed_out;
    int error;
    search_target *now;   /* which is read */
    search_target **open; /* the others of which something is left */
    size_t open_count;
    int lists;                           /* questions about offsets that have been asked of all */
    void (*step)(struct node_search *s); /* of the walk */
    bool going, again;
    bool asked_index; /* for `now`, which therefore stays */
    uint64_t reads;
    node_caller caller;
    cnk_list_offsets list;
    cnk_list_offsets_part *parts;
    cnk_fetch fetch;
    cnk_fetch_part part;
    bool fetched_open;
    /* the job's, while there is one */
    chronik_job job;
    cnk_fetched fetched;
    cnk_scan scan;
    bool scanning;
    cnk_matcher matcher;
    int64_t next;                  /* the offset to go on with */
    uint64_t found, bytes, unread; /* unread: batches that could not be opened */
    uint64_t judged;               /* of those found, by the index alone */
    uint64_t asked_ns;
    cnk_writer answer;
    int status;
} node_search;

enum { SEARCH_WHOLE, SEARCH_PARTIAL, SEARCH_FAILED, SEARCH_ABANDONED, SEARCH_OUTCOMES };

struct node_searches {
    cnk_list running, waiting, for_others; /* node_search.link */
    uint64_t shares;                       /* that other nodes have been asked for */
    size_t running_count;
    cnk_counter outcomes[SEARCH_OUTCOMES], bytes;
    cnk_latency latency;
};

/* ---- search_life.c --------------------------------------------------------------------------------------------------- */

node_search *cnk_search_new(const node_http_request *r, search_answer kind); /* NULL: no memory */
void cnk_search_kind_set(node_search *s, search_answer kind);                /* with the defaults of that kind */
void cnk_search_clock_start(node_search *s);
void cnk_search_afar_free(node_search *s);
void cnk_search_free(node_search *s);

/* ---- search.c -------------------------------------------------------------------------------------------------------- */

bool cnk_search_id_is_place(const char *id, int32_t *ret_partition, int64_t *ret_offset); /* {partition}-{offset} */

/* ---- search_many.c --------------------------------------------------------------------------------------------------- */

struct search_many {
    node_http_request request; /* as each search sees it */
    cnk_text content;          /* the connection's, as long as it waits */
    size_t at, count;
    char index[SEARCH_INDEX_TEXT]; /* of the path; "": all */
    cnk_writer answer;
    uint64_t begun_ns;
};

search_many *cnk_search_many_new(const node_http_request *r, const char *index); /* NULL: no memory */
void cnk_search_many_free(search_many *many);                                    /* NULL-safe */
/* The next search: `request` has it, and `index` where to look; or *ret_status says that it is wrong. False: there is none, and `answer` is whole. */
bool cnk_search_many_next(search_many *many, char *index, size_t size, int *ret_status, chronik_error *err);
void cnk_search_many_take(search_many *many, int status, const cnk_writer *answer);
void cnk_search_many_refuse(search_many *many, int status, const char *why);

/* ---- search_fields.c ------------------------------------------------------------------------------------------------- */

void cnk_search_fields_put(node_search *s, cnk_writer *w);

/* ---- search_request.c --------------------------------------------------------------------------------------------- */

/* `index`: topics, as the path names them; NULL: all. 200, or the status of the error. */
int cnk_search_read(node_search *s, const node_http_request *r, char *index, chronik_error *err);
int cnk_search_read_request(node_search *s, const search_request *request, chronik_error *err); /* all but the topics */
int cnk_search_read_key(node_search *s, cnk_text key); /* instead of its query */
bool cnk_search_keep_text(node_search *s, cnk_text text,
                          cnk_text *ret_copy); /* with a NUL behind it. False: no memory */

/* ---- search_afar.c, search_share.c ----------------------------------------------------------------------------------- */

void cnk_search_afar(node_search *s); /* asks other nodes, where they are needed; then walks */
void cnk_share_ask(const node_search *s, const search_share *share, int64_t timeout_ms, cnk_writer *to);
int cnk_share_read(node_search *s,
                   cnk_reader *question); /* from behind its number. Its targets lack their topics' names */
void cnk_share_answer(const node_search *s, cnk_writer *to);
int cnk_share_take(node_search *s, const search_share *share, cnk_reader *answer); /* EPROTO, ENOMEM, ETOOLARGE */

/* ---- search_walk.c: shard 0's thread ------------------------------------------------------------------------------- */

void cnk_search_walk(node_search *s); /* until s->walked, possibly from inside */

/* ---- search_step.c --------------------------------------------------------------------------------------------------- */

void cnk_search_go_on(node_search *s);
/* `done` follows, possibly from inside, and finds the result in s->part. cnk_search_hand_over gives that to a job. Then comes cnk_search_fetch_end. */
void cnk_search_fetch(node_search *s, const search_target *t, int64_t offset, uint32_t bytes,
                      void (*done)(cnk_fetch *op));
/* Why reads bring nothing, again and again. */
static inline int cnk_search_idle_error(const node_search *s) {
    return s->part.put_off ? CHRONIK_ETIMEDOUT : CHRONIK_ECORRUPTMESSAGE;
}
void cnk_search_hand_over(node_search *s, int64_t offset, int64_t (*step)(chronik_job *job),
                          void (*done)(chronik_job *job));
void cnk_search_fetch_end(node_search *s);
uint32_t cnk_search_bytes_for(const search_target *t, int64_t offsets); /* that a fetch of so many asks for */
int64_t cnk_search_window_take(search_target *t); /* offsets in the next window; the one after it may be larger */
/* These also in a job. The page is full, and as many have been counted as somebody wants to know of. */
bool cnk_search_has_enough(const node_search *s);
/* A record of s->now, for the aggregations and the page. `known` NULL: it is whole; else it is bare. */
int cnk_search_take_match(node_search *s, const cnk_record *record, const cnk_values *known);

/* ---- search_index.c -------------------------------------------------------------------------------------------------- */

void cnk_search_terms_make(node_search *s);
void cnk_search_look_begin(node_search *s, search_target *t);
/* The next window, further back, passing over what the index rules out. False: it is asked first, and the walk goes on then. */
bool cnk_search_window_named(node_search *s, search_target *t);
/* Ranges are left of an answer in which the index has counted. Once they are read, the target moves on to the answer's end. NULL-safe. */
bool cnk_search_is_counting(search_target *t);

/* ---- search_fill.c --------------------------------------------------------------------------------------------------- */

bool cnk_search_fill(node_search *s); /* true: it reads, and then goes on with the walk; false: no hit is bare */
void cnk_search_bare_free(search_bare *bare);

/* ---- search_sample.c ------------------------------------------------------------------------------------------------ */

bool cnk_search_sample(
    node_search *s); /* true: it reads, and then goes on with the walk; false: the scorer is settled */

/* ---- search_bars.c ------------------------------------------------------------------------------------------------ */

void cnk_bars_add(search_bars *bars, int64_t time_ms, int64_t now_ms);
void cnk_bars_write(const search_bars *bars, cnk_writer *to); /* for another node, which adds them to its own */
void cnk_bars_take(search_bars *bars, cnk_reader *from);      /* an error stays in the reader */
void cnk_bars_put(cnk_writer *to, const search_bars *bars);

/* ---- search_page.c ------------------------------------------------------------------------------------------------ */

/* `rank` is by page->order. 0 or ENOMEM. */
int cnk_page_offer(search_page *page, const search_target *target, const cnk_record *record, cnk_text rank,
                   float score);
int cnk_page_offer_hit(search_page *page, const search_hit *hit); /* with its value as it is; it is copied */
void cnk_page_cut(search_page *page, size_t count);               /* hits behind so many may be missing */
int cnk_page_take_bare(search_page *page, search_hit ***ret_hits, size_t *ret_count); /* off the page. ENOMEM */
/* What the target's records below the offset must score to get onto a full page whose first key is the score. */
cnk_bar cnk_page_bar(const search_page *page, const search_target *target, int64_t below);
bool cnk_page_is_full(const search_page *page);
void cnk_page_free(search_page *page);
void cnk_search_answer(node_search *s); /* writes s->answer; in a job */
void cnk_search_error_put(cnk_writer *to, int status, const char *text);
void cnk_search_error_put_as(cnk_writer *to, int status, const char *type, const char *text);

#endif
