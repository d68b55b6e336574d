/* A search over partitions and nodes: its state, and how it is made and freed. README.md says what each file does with it. */
#ifndef CNK_QUERY_QUERY_H
#define CNK_QUERY_QUERY_H

#include "broker/service/bounds.h"
#include "broker/service/scan.h"
#include "node/runtime/caller.h"
#include "node/runtime/runtime.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"
#include "schemas/decode/decoder.h"
#include "search/indexer/indexer.h"
#include "search/match/differences.h"
#include "search/match/search.h"
#include "search/query/names.h"

enum {
    SEARCHES_RUNNING_MAX = 4,     /* the others wait for their turn */
    SEARCH_PAGE_MAX = 10000,      /* from + size */
    SEARCH_PAGE_DEFAULT = 10,     /* size */
    SEARCH_INDEX_TEXT = 2048,     /* of names and patterns */
    SEARCH_FIELDS_OF = 200,       /* records whose fields _mapping tells */
    SEARCH_TOTAL_DEFAULT = 10000, /* counted for documents, and where no hits are asked for */
    SEARCH_TARGETS_MAX = 100000,  /* partitions */
    SEARCH_TIMEOUT_MS = 10000,    /* unless the request says otherwise */
    SEARCH_TIMEOUT_MAX_MS = 600000,
    SEARCH_FETCH_BYTES = 4 << 20,     /* read at a time */
    SEARCH_HITS_BYTES = 32 << 20,     /* memory of the hits */
    SEARCH_OPENED_BYTES = 64 << 20,   /* a batch's records, decompressed */
    SEARCH_ANSWER_BYTES = 15 << 20,   /* a page ends where it would be longer */
    SEARCH_STEP_NS = 2 * 1000 * 1000, /* of a job, before others have their turn */
    SEARCH_NEAR_SHARE = 64,           /* of a step: offsets that lie closer are read together */
    SEARCH_THREADS_MAX = 32,          /* of all searches together */
    SEARCH_FETCHES_BYTES = 32 << 20,  /* read at a time by all these threads */
    SEARCH_TASKS_MAX = 128,           /* of a search at a time; most wait for the store */
    SEARCH_STORE_BYTES = 64 << 20,    /* of splits that these hold, beside the first one's */
    SEARCH_ROUND_BYTES = 1 << 20,
    SEARCH_WINDOW_MAX = 1 << 30,   /* offsets */
    SEARCH_KEYS_BYTES = 128 << 20, /* to tell the live documents */
    SEARCH_ZONES = 1024,           /* equal ranges of a compacted partition's offsets */
    SEARCH_BARS = 120,
    SEARCH_TALLIES_BYTES = 4 << 20, /* kept between searches, for scores */
    SEARCH_TALLIES_IDLE_MS = 30000, /* without a scored search; then they are freed */
    SEARCH_KEPT_KEYS_BYTES =
        INDEX_CACHE_BYTES / 2, /* kept between searches for documents; the splits' cache lends it */
    SEARCH_KEPT_KEYS_IDLE_MS = 120000,
    SEARCH_CACHED_MAX = 512 /* entries of each of these two caches */
};
#define SEARCH_READ_BYTES_MAX (UINT64_C(4) << 30) /* by one request, on one node */
#define SEARCH_DOCUMENTS_PARAMETER "documents"
#define SEARCH_DOCUMENT_TYPE "_doc" /* Elasticsearch 7 has one type, and its Java client needs it in each answer */
#define SEARCH_ENOSCHEMAS CHRONIK_ECOORDINATORUNAVAILABLE /* of a target that lacks_schemas */
#define SEARCH_ENOFIELDS CHRONIK_ERECORDSTATE             /* of a target that lacks_fields */
#define SEARCH_NOW_MS_MAX (INT64_C(1) << 50)

/* A partition, or a range of it. What is read goes from the newest records back, window by window:
 *
 *     floor ──── not looked at ──── low ── looked at ── at ── not looked at ── high ──── looked at ──── end */
typedef struct search_target {
    cnk_text topic;
    int32_t partition;
    int error;          /* it cannot be read here */
    int unconfirmed;    /* as in cnk_service_bound; the replica is searched, and the partition counts as failed */
    int64_t local_end;  /* as in cnk_service_bound */
    int64_t start, end; /* what is asked for */
    int64_t floor, low, at, high;
    int64_t claimed;    /* tasks have the offsets from here up to `low` */
    int64_t pace;       /* offsets that a step of its tasks covers, about */
    int64_t queued_ms;  /* its place in query_search.open */
    int64_t newest_ms;  /* about the time of what is next */
    int64_t settled_ms; /* nothing older than this is looked for any more */
    uint64_t step;      /* offsets in one read */
    uint64_t window;    /* in the next window, if that is less */
    bool afar;          /* another node searches it */
    bool begun;         /* this node searches it */
    bool queued;        /* in query_search.open */
    bool settling;      /* a task asks for the first offset of `settled_ms` */
    bool held;          /* an open transaction hides what follows */
    bool schedules;     /* the topic is a scheduling topic */
    bool is_view;       /* its own round is a transaction, and no cause for a note */
    bool stale;         /* a link copies it, and lags or has stopped */
    cnk_uuid topic_id;
    const char *mappings;    /* for _mapping: those that the topic was made with; NULL: none */
    struct index_look *look; /* what an index says of it; NULL: all is scanned */
    cnk_text value_schema;   /* the topic's option; null: none */
    bool has_all_types;      /* the topic's schema.logical.types */
    bool reads_latest;       /* its sql.reader.schema */
    bool has_foreign_ids;    /* see cnk_decode_has_foreign_ids */
    bool lacks_schemas;      /* the registry is unavailable: bytes are searched, and the partition counts as failed */
    bool lacks_fields;       /* an aggregation needs the fields of unreadable records. That fails it too */
    /* live.c's */
    bool has_documents;         /* documents are asked for, and the topic is compacted */
    bool needs_values;          /* documents are asked for, so tombstones do not count */
    int64_t log_start, log_end; /* `start` and `end` may lie between them */
    int64_t *replaced;          /* offsets whose keys have newer records, or that have no record; sorted */
    size_t replaced_count;
    struct search_zones *zones; /* NULL: its keys have not been read */
    uint8_t ruled_out;          /* the partitioners that would have put one of its keys elsewhere; partitioners.h */
    int32_t topic_partitions, key_partitions; /* the second as in cnk_meta_key_partitions */
} search_target;

/* Returns the target's route. With an index it names the topic by id alone, since the index does not fit a later topic
 * of the same name. */
static inline cnk_route cnk_query_route(const search_target *t) {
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
    cnk_text decoded;  /* in `data`; hit_decoded.h reads it */
    uint8_t data[];
} search_hit;

typedef struct search_after { /* search_after: hits behind this one */
    bool set;
    int64_t timestamp, offset;
    cnk_text topic; /* null: behind all hits with these values */
    int32_t partition;
    const char *rank;
} search_after;

typedef struct search_job { /* jobs.c */
    chronik_job job;
    cnk_list link; /* cnk_query_service.jobs */
    struct query_search *search;
    void (*done)(struct search_job *job);
    int error;          /* a step's; it becomes the search's */
    cnk_decoder *waits; /* set by a step that ends for a schema; the job runs again when that is found */
} search_job;

typedef struct search_times { /* jobs.c */
    cnk_context context;
    cnk_list_offsets op;
} search_times;

typedef struct search_tasks {      /* schedule.c */
    cnk_list open, joining, spare; /* search_task.link */
    size_t wave;                   /* so many may run at a time */
    bool joined;                   /* at least one task has been joined */
    atomic_bool ending;
} search_tasks;

typedef struct search_sample { /* sample.c */
    size_t targets;            /* that have been begun */
    int64_t at, end;
    uint64_t bytes;
    bool settled;
    bool again;            /* the batch at hand is not done */
    cnk_writer key;        /* of the target's tallies */
    cnk_writer kept, rows; /* its tallies: an earlier search's, and this one's */
    size_t kept_at;        /* the rows before it are for lower offsets */
    uint64_t parsed;       /* records that are not in the service's count yet */
    cnk_service_scan fetch;
    search_job job;
} search_sample;

typedef struct search_cache { /* cache.c */
    cnk_runtime *rt;
    cnk_list kept; /* the least recently used come first */
    uint64_t bytes, bytes_max;
    uint32_t idle_ms;
    chronik_timer *timer; /* NULL: nothing is kept */
} search_cache;

typedef struct search_filter { /* key_filter.c */
    size_t size, count;
    bool has_repeats[SEARCH_ZONES];
    uint32_t slots[];
} search_filter;

typedef struct search_zones { /* live.c */
    int64_t first;            /* offset */
    unsigned shift;           /* a zone has 2^shift offsets */
    bool doubted[SEARCH_ZONES];
} search_zones;

typedef struct search_keys { /* of one partition */
    search_filter *filter;   /* NULL: the map has all keys, and not only the filter's suspects */
    cnk_map newest;          /* a key's offset, in `arena` */
    cnk_arena arena;
    size_t repeats; /* records whose key was in the map */
} search_keys;

typedef struct search_stamp { /* kept_keys.c; it has no padding */
    uint64_t stream, version; /* the second as in cnk_tier_dirt */
    int64_t start;
    int32_t partitions, key_partitions;
} search_stamp;

typedef struct search_live { /* live.c */
    search_target *target;   /* whose keys are read; NULL: none */
    size_t next;             /* in query_search.open */
    enum { PASS_ALL, PASS_FILTER, PASS_REPEATS } pass;
    int64_t at, seen; /* seen: behind the last record */
    int error;
    search_keys keys;
    search_stamp stamp;      /* from before the first read */
    bool is_resumed;         /* an earlier search has read the first keys */
    size_t capacity, sorted; /* of target->replaced */
    uint64_t taken;          /* records that are not in the service's count yet */
    uint64_t replaced;       /* of all targets */
    cnk_service_scan fetch;
    search_job job;
} search_live;

typedef struct search_bare { /* fetch_hits.c */
    search_hit **hits;
    size_t count, next;
    struct search_group *groups;
    size_t group_count, missing, filled; /* missing: fetches that are under way */
    bool again;                          /* the batch at hand is not done */
    search_job job;
} search_bare;

typedef struct search_decoding { /* decoding.c */
    bool wanted;                 /* the answer depends on schemas */
    bool compares;               /* it names fields, which a later schema may change */
    bool for_matches;            /* each match is decoded: for aggregations, the order or its score */
    struct {                     /* of a subquery: the confined user at the asking node. principal.p NULL: none */
        cnk_text principal, host;
        bool open;
    } user;
    cnk_decode_session session;
    cnk_decoder decoder; /* of the sample, and of bare hits */
    char note[CNK_DECODE_NOTE_BYTES];
    bool is_version_note; /* so a note about undecoded records replaces it */
} search_decoding;

typedef struct search_bars { /* hits over time */
    bool wanted;
    size_t step;          /* among the widths */
    int64_t first, count; /* of bars; first: times the width since 1970 */
    uint64_t hits[SEARCH_BARS];
    uint64_t others; /* whose time makes no sense */
} search_bars;

typedef struct search_page {
    const cnk_query *query; /* a value that is cut is shown from shortly before what it was found by */
    int32_t value_from;     /* or from this byte; -1: not given */
    int32_t value_bytes;    /* so much of each value; 0: all */
    search_hit **hits;      /* a heap: the one that comes last in the order is the first */
    size_t count, capacity, wanted, bytes;
    size_t shown; /* hits in the answer */
    search_after after;
    search_hit *bar;  /* of a task's page: no hit behind it is wanted; NULL: none */
    cnk_order *order; /* NULL: by time alone */
    cnk_order_kind kind;
    bool mirrored; /* ascending, also by _doc: the exact reverse of the descending order */
    bool last_one; /* of a task that looks for a key: the highest offset comes first, and there is no bar */
    bool cut;      /* there was no room for all that was wanted */
} search_page;

typedef enum search_answer {
    SEARCH_HITS,
    SEARCH_COUNT,
    SEARCH_DOCUMENT,
    SEARCH_VALUE,
    SEARCH_TOPICS,
    SEARCH_FIELDS,
    SEARCH_FIELD_CAPS,
    SEARCH_MANY /* of a path alone: each of them is one for hits */
} search_answer;

typedef struct search_request { /* as it came; kept in a cluster alone */
    cnk_text address, body;     /* address: behind the '?' */
    cnk_text key;               /* of a document; null: none */
    cnk_text mappings;          /* of one of its topics; null: they change no name in it */
    int64_t now_ms;
} search_request;

typedef struct search_share { /* the partitions that one other node searches */
    cnk_cluster_call call;
    struct query_search *search; /* NULL: no answer is waited for */
    int32_t node;
    uint64_t number;
    search_target **targets;
    size_t count, capacity;
    uint8_t *answer; /* NULL: there is none */
    size_t answer_len;
} search_share;
enum { SHARE_FIRST = 1, SHARE_END = 2, SHARE_BEGIN = 5 }; /* the numbers of questions; rpc.c */

typedef struct search_afar {
    search_share *shares;
    size_t count, capacity, missing;
    bool walking;                           /* this node searches its own partitions */
    void (*walked)(struct query_search *s); /* the search's, meanwhile */
    chronik_timer *timer;
    uint64_t until_ns;
    uint64_t bytes; /* that other nodes have read */
    bool timed_out; /* another node has timed out */
} search_afar;

typedef struct search_memory { /* reserve.c */
    cnk_reservation reservation;
    uint64_t own_bytes;      /* of results and work, at the last step */
    uint64_t aggs_bytes;     /* when no job had the aggregations */
    uint64_t received_bytes; /* of other nodes' responses */
    uint64_t earlier_bytes;  /* of the responses before it, in an _msearch */
} search_memory;

typedef struct search_many search_many; /* elastic/msearch.c */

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
#define SOURCE_NAMES "topic", "partition", "offset", "timestamp", "key", "value", "headers"

typedef struct search_form { /* how hits are shown; form.c */
    bool documents;          /* instead of records */
    bool no_source;
    unsigned members;     /* of a record in _source */
    bool adds_fields;     /* the value's fields follow them */
    bool fields_left_out; /* the page had no room for these */
    search_pattern *includes, *excludes, *fields, *highlights;
    size_t patterns;                           /* in all four lists */
    cnk_text sort_formats[CNK_ORDER_KEYS_MAX]; /* of documents, for each key; null: a time is milliseconds */
    bool has_sort_formats;
} search_form;

typedef struct query_search {
    cnk_list link; /* in a list of cnk_query_service */
    cnk_runtime *rt;
    struct cnk_query_service *service;
    void *waiter;                           /* the client, opaque here; NULL: gone */
    search_many *many;                      /* it is one of these; NULL: it is alone */
    void (*walked)(struct query_search *s); /* it lives on until the next event */
    cnk_asked asked;                        /* the question, if another node has asked */
    uint64_t number;                        /* that node's number for the search; 0: a client has asked */
    atomic_bool stopped;                    /* the job under way may end */
    /* what is asked */
    search_answer kind;
    search_request request;
    cnk_arena arena;
    struct search_mapping *mappings; /* mapped.c: each different one among its topics */
    cnk_query *query;
    cnk_terms *terms;   /* of the query; NULL: no index helps */
    cnk_scorer *scorer; /* NULL: no scores are asked for */
    search_sample sample;
    bool skipped;   /* records were passed over for their scores, and not counted */
    cnk_aggs *aggs; /* NULL: only hits are asked for */
    size_t from, size;
    int64_t track;     /* count up to so many; INT64_MAX: all; -1: the total is not told */
    bool track_given;  /* the request has track_total_hits */
    bool total_as_int; /* rest_total_hits_as_int */
    bool typed_keys;
    bool sorted; /* the request has a sort */
    int64_t timeout_ms;
    search_form form;
    bool text, head_line; /* of _cat: not JSON; with names above the columns */
    bool by_key;          /* of a document: a tombstone means that there is none */
    bool tracks_scores;   /* although hits are not sorted by them */
    bool tells_ends;      /* where each partition ends */
    bool skips_missing;   /* ignore_unavailable: a topic that does not exist is no error */
    bool needs_topics;    /* allow_no_indices=false: a search of no topic is an error */
    bool header_list;     /* headers as they are, not by their names */
    bool skips_schedules; /* a pattern has matched a scheduling topic */
    search_bars bars;
    search_page page;
    search_bare bare;
    search_live live;
    search_decoding decoding;
    /* where it is */
    search_memory memory;
    search_afar afar;
    search_target *targets;
    size_t target_count;
    uint64_t begun_ns, deadline_ns;
    int64_t begun_ms; /* wall clock */
    bool timed_out;
    int error;
    search_tasks tasks;
    search_target **open; /* those with offsets that no task has claimed */
    size_t open_count;
    int lists;                            /* questions about offsets that have been asked of all */
    void (*step)(struct query_search *s); /* of the walk */
    bool going, again;
    cnk_runtime_caller caller;
    cnk_service_bounds bounds;
    search_times times;
    cnk_list_offsets_part *parts;
    chronik_job job; /* before and after the walk; it has the whole search */
    cnk_matcher matcher;
    uint64_t found, bytes, unread; /* unread: batches that could not be opened */
    uint64_t unindexed;            /* offsets of searchable topics that no split covers */
    uint64_t unreadable;           /* records that are neither JSON nor text */
    uint64_t judged;               /* of those found, by the index alone */
    unsigned differences;          /* search_difference: those that other nodes have met */
    cnk_writer answer;
    cnk_text shape; /* the client's address, while a job applies its filter_path and pretty */
    int status;
} query_search;

enum { SEARCH_WHOLE, SEARCH_PARTIAL, SEARCH_FAILED, SEARCH_ABANDONED, SEARCH_OUTCOMES };

typedef struct cnk_query_service { /* all searches of a node; shard 0's */
    cnk_runtime *rt;
    cnk_indexer *indexer;                  /* NULL: all is scanned */
    cnk_list running, waiting, for_others; /* query_search.link */
    uint64_t shares;                       /* that other nodes have been asked for */
    size_t running_count, waiting_count;
    size_t threads;                 /* of the lane COMPUTE, for all searches */
    uint32_t fetch_bytes;           /* of one read */
    uint64_t round_bytes;           /* of one split from the store, in the first wave */
    uint64_t step_ns;               /* of a job that asks the index */
    cnk_list jobs;                  /* search_job.link: those that wait for a thread */
    size_t jobs_running, scheduled; /* scheduled: searches that have tasks */
    search_cache tallies, keys;
    cnk_counter outcomes[SEARCH_OUTCOMES], bytes, tasks, sampled, keys_read;
    cnk_latency latency;
} cnk_query_service;

/* Initializes the service, sized for half of the processors. It allocates nothing. */
void cnk_query_service_init(cnk_query_service *service, cnk_runtime *rt);
/* Sets the number of threads and the size of reads for so many processors. Call it before the first search. */
void cnk_query_service_size(cnk_query_service *service, size_t processors);
/* Appends the metrics of searches and of the index, in Prometheus' format. */
void cnk_query_metrics_put(const cnk_query_service *all, cnk_writer *w);
/* Makes a search with the defaults of its kind. `principal` and `peer`: as for cnk_runtime_caller_init. NULL: no
 * memory. */
query_search *cnk_query_search_new(cnk_query_service *service, const char *principal, const chronik_address *peer,
                                   search_answer kind);

/* Sets the kind of answer, with that kind's defaults. */
void cnk_query_kind_set(query_search *s, search_answer kind);
/* Copies a text into the search's arena, with a NUL behind it. Returns false if there is no memory. */
bool cnk_query_keep_text(query_search *s, cnk_text text, cnk_text *ret_copy);
/* Notes the search's start, and sets its deadline from `timeout_ms`. */
void cnk_query_clock_start(query_search *s);
/* Frees the shares of other nodes, with their answers. */
void cnk_query_scatter_free(query_search *s);
/* Frees the search and all that it owns. None of its jobs or operations may be under way. */
void cnk_query_search_free(query_search *s);

#endif
