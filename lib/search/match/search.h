/* search: finds records by what they say. A query is a predicate on one record, and needs no index.
 *
 * It does no I/O: batches in, matching records out. README.md says what matches what.
 *
 *     cnk_query_parse → for each batch: cnk_scan_open → cnk_scan_next … → cnk_scan_close
 *
 * A query does not change once it is made, and any threads may use it; a scan belongs to one thread at a time. */
#ifndef CNK_SEARCH_SEARCH_H
#define CNK_SEARCH_SEARCH_H

#include "storage/record/record.h"
#include "platform/base/json.h"

#define CNK_QUERY_LEAVES_MAX 1024        /* conditions in one query */
#define CNK_QUERY_DEPTH_MAX 64           /* of clauses within clauses */
#define CNK_QUERY_BYTES_MAX (8u << 20)   /* of a query's memory */
#define CNK_SCAN_NEEDLES_MAX 16          /* byte sequences that are looked for at a time */
#define CNK_SCAN_STEP_BYTES (256u << 10) /* looked at by one cnk_scan_next, beside the record that it is at */
#define CNK_QUERY_PADDING_BYTES 96       /* zeros behind a short text, so that needles are looked for in whole blocks */

typedef struct cnk_query cnk_query;
typedef struct cnk_aggs cnk_aggs;
typedef struct cnk_order cnk_order;

/* Parses a query. `query` is the member of that name in a request, in Elasticsearch's query language; NULL: everything
 * matches. EINVAL with a sentence that names what is wrong or not offered; ENOMEM. */
int cnk_query_parse(const cnk_json_value *query, int64_t now_ms, chronik_error *err, cnk_query **ret_query);
/* Parses like cnk_query_parse, for a request below /_documents: README.md says what differs. */
int cnk_query_parse_for_documents(const cnk_json_value *query, int64_t now_ms, chronik_error *err,
                                  cnk_query **ret_query);
typedef enum cnk_query_syntax {
    CNK_QUERY_PLAIN,  /* text that people type; it has no syntax errors */
    CNK_QUERY_LUCENE, /* query_string */
    CNK_QUERY_SIMPLE  /* simple_query_string; it has no syntax errors */
} cnk_query_syntax;
/* Parses a query in a text syntax. Words without a field match anywhere. The errors are those of cnk_query_parse. */
int cnk_query_parse_text(cnk_text text, cnk_query_syntax syntax, int64_t now_ms, chronik_error *err,
                         cnk_query **ret_query);
/* Makes a query for the records with exactly this key, and copies the key. */
int cnk_query_of_key(cnk_text key, cnk_query **ret_query);
/* Returns the first position in these bytes of a text that the query looks for, or 0 if there is none. It serves to
 * choose an excerpt. */
size_t cnk_query_first(const cnk_query *query, const uint8_t *p, size_t len);
/* Returns how the typed parts of the query were read: "status matches declined, amount above 100". Empty if it has
 * none. */
cnk_text cnk_query_reading(const cnk_query *query);
/* Returns the nth name, from 0, that the query took for a part of the record, though a value may have a field of that
 * name. NULL: no more. */
const char *cnk_query_shadowed(const cnk_query *query, size_t n);
/* Returns whether a query would take this path of a value for a part of the record. */
bool cnk_query_is_reserved(cnk_text path);
/* Returns whether the name is one of Elasticsearch's own fields, such as _id. _index does not count. */
bool cnk_query_is_meta(cnk_text name);
/* Returns the record's value, without a schema's id before JSON. A null value gives "". */
cnk_text cnk_search_json_of(const cnk_record *record);
/* Reads an id of the form {partition}-{offset}. Returns false for any other id. */
bool cnk_query_id_is_place(cnk_text id, int32_t *ret_partition, int64_t *ret_offset);
/* Frees the query and all its parts. NULL-safe. */
void cnk_query_free(cnk_query *query);

/* No record with an earlier or a later timestamp can match; INT64_MIN and INT64_MAX: nothing is known. */
typedef struct cnk_query_times {
    int64_t from_ms, to_ms;
} cnk_query_times;
/* Returns the range of timestamps outside of which no record matches. */
cnk_query_times cnk_query_times_of(const cnk_query *query);

typedef struct cnk_search_place {
    cnk_text topic;
    int32_t partition;
} cnk_search_place;

/* The working memory of matching, kept from record to record. Zeroed at first. */
typedef struct cnk_matcher {
    uint64_t met[CNK_QUERY_LEAVES_MAX / 64];
    struct cnk_matcher_text {
        uint8_t *p;
        size_t size;
    } plain, folded;
    char path[1024]; /* names from the outermost object on, with points between them */
    size_t path_len;
    bool met_broken; /* a value began as a JSON object and was none. Only the owner clears it */
} cnk_matcher;
/* Frees the matcher's buffers and zeroes it, so that it can be used again. */
void cnk_matcher_free(cnk_matcher *matcher);

/* Tests a record. Returns 1 if it matches, 0 if not, or ENOMEM. */
int cnk_query_match(const cnk_query *query, cnk_matcher *matcher, const cnk_search_place *place,
                    const cnk_record *record);

/* Values that the index has of a record. They stand for its key, value and headers, which are not read then. */
typedef struct cnk_value {
    unsigned part; /* a search_part */
    cnk_text path, text;
} cnk_value;
typedef struct cnk_values {
    const cnk_value *at;
    size_t count;
} cnk_values;

/* ---- counting what matches ------------------------------------------------------------------------------------------ */

/* Parses aggregations. `aggs` is the member of that name in a request; aggs_parse.c says what is offered. EINVAL with a
 * sentence, ENOMEM. */
int cnk_aggs_parse(const cnk_json_value *aggs, int64_t now_ms, chronik_error *err, cnk_aggs **ret_aggs);
/* Parses like cnk_aggs_parse, for a request below /_documents. Keys and times are answered as Elasticsearch does for
 * fields of their type. */
int cnk_aggs_parse_for_documents(const cnk_json_value *aggs, int64_t now_ms, chronik_error *err, cnk_aggs **ret_aggs);
/* Returns whether a request below /_documents asks for terms with min_doc_count 0. */
bool cnk_aggs_ask_for_empty_terms(const cnk_aggs *aggs);
/* Returns a bit for each aggregation that has met values which it cannot count. cnk_aggs_write leaves them out. */
uint64_t cnk_aggs_skipped_fields(const cnk_aggs *aggs);
/* Adds such bits of another node. */
void cnk_aggs_skipped_fields_add(cnk_aggs *aggs, uint64_t fields);
/* Returns 0 if there are no such bits. Otherwise EINVAL, with a sentence that names the field. */
int cnk_aggs_check_skips(const cnk_aggs *aggs, chronik_error *err);
/* Turns typed_keys on: the answer has the type before each name, as in sterms#shops. */
void cnk_aggs_type_keys(cnk_aggs *aggs);
/* Counts a record that matches; `known` may be NULL. ENOMEM; ETOOLARGE: more buckets than there may be. One thread at a
 * time. */
int cnk_aggs_add(cnk_aggs *aggs, const cnk_search_place *place, const cnk_record *record, const cnk_values *known);
/* Returns whether a record since the last call began as a JSON object and was none. */
bool cnk_aggs_met_broken(cnk_aggs *aggs);
/* Writes the value of the answer's member `aggregations`. */
void cnk_aggs_put(const cnk_aggs *aggs, cnk_writer *to);
/* Appends the results so far, as bytes for cnk_aggs_take on another node. */
void cnk_aggs_write(const cnk_aggs *aggs, cnk_writer *to);
/* Adds the results that cnk_aggs_write wrote for the same request. Returns 0, EPROTO, ENOMEM or ETOOLARGE. */
int cnk_aggs_take(cnk_aggs *aggs, cnk_reader *from);
/* Makes empty aggregations for another thread. They borrow the parent's request, and the parent may count meanwhile.
 * ENOMEM. */
int cnk_aggs_fork(const cnk_aggs *parent, cnk_aggs **ret_aggs);
/* Adds the results of `part`, which has the same request, and stays the caller's. Returns 0, ENOMEM or ETOOLARGE. */
int cnk_aggs_join(cnk_aggs *into, const cnk_aggs *part);
/* Frees the results, and the request unless they are a fork. NULL-safe. */
void cnk_aggs_free(cnk_aggs *aggs);
/* Returns about how much memory the buckets and sketches have. */
size_t cnk_aggs_bytes(const cnk_aggs *aggs);

/* ---- scores: one thread at a time ------------------------------------------------------------------------------------ */

/*     cnk_scorer_new → cnk_scorer_learn for each record of a sample → cnk_scorer_settle → cnk_scorer_score … */
typedef struct cnk_scorer cnk_scorer;
/* Makes a scorer that borrows the query. Returns 0 or ENOMEM. */
int cnk_scorer_new(const cnk_query *query, cnk_scorer **ret_scorer);
/* Adds a record of the sample to the statistics, whether it matches or not. Returns 0 or ENOMEM. */
int cnk_scorer_learn(cnk_scorer *scorer, cnk_matcher *matcher, const cnk_search_place *place, const cnk_record *record);
/* Computes the weights of BM25 from the statistics. Call it before the first score. */
void cnk_scorer_settle(cnk_scorer *scorer);
/* Copies a settled scorer for another thread. Returns 0 or ENOMEM. */
int cnk_scorer_fork(const cnk_scorer *settled, cnk_scorer **ret_scorer);
/* Computes the score of the record that `matcher` has just found to match. ENOMEM. */
int cnk_scorer_score(cnk_scorer *scorer, cnk_matcher *matcher, const cnk_record *record, float *ret_score);
/* Frees the scorer, but not its query. NULL-safe. */
void cnk_scorer_free(cnk_scorer *scorer);
/* Returns whether the score is a number from 0 to below 1e38. */
static inline bool cnk_score_is_sound(float score) { return score >= 0 && score < 1e38f; }
/* Writes a score as a JSON number. */
void cnk_score_put(cnk_writer *to, float score);

/* ---- the order of hits: one thread at a time -------------------------------------------------------------------------- */

#define CNK_ORDER_KEYS_MAX 8
#define CNK_ORDER_TEXT_MAX 256 /* bytes of a value that count */

typedef struct cnk_order_kind {
    size_t keys;
    bool scores;                        /* one of them is _score */
    bool by_score, by_time, descending; /* these describe the first key */
} cnk_order_kind;

/* Adds the next key: a field, or _score. Makes *order if that is NULL. EINVAL with a sentence, ENOMEM. */
int cnk_order_add(cnk_order **order, cnk_text name, bool descending, chronik_error *err);
/* Adds a key like cnk_order_add, for a request below /_documents. A time counts, and is written, as whole milliseconds
 * since 1970, and true as 1. */
int cnk_order_add_for_documents(cnk_order **order, cnk_text name, bool descending, chronik_error *err);
/* Makes an order for another thread, which borrows the parent's keys. Returns 0 or ENOMEM. */
int cnk_order_fork(const cnk_order *parent, cnk_order **ret_order);
/* Returns the name of the key with this index, as it was added. A fork has no names. */
cnk_text cnk_order_name(const cnk_order *order, size_t key);
/* Returns whether the record of this rank has a value for the key with this index. */
bool cnk_order_has_value(const char *rank, size_t key);
/* Returns a summary of the order's keys. */
cnk_order_kind cnk_order_kind_of(const cnk_order *order);
/* Makes a record's rank: its values for all keys. It lives until the next rank is made. `known` may be NULL. ENOMEM. */
int cnk_order_rank(cnk_order *order, cnk_matcher *matcher, const cnk_search_place *place, const cnk_record *record,
                   const cnk_values *known, float score, cnk_text *ret_rank);
/* Returns whether bytes from another node are a valid rank of this order. */
bool cnk_order_is_rank(const cnk_order *order, cnk_text bytes);
/* Compares two ranks. The result is negative if `rank` comes first, and 0 for a tie. */
int cnk_order_compare(const cnk_order *order, const char *rank, const char *other);
/* Writes a rank's values as elements of a JSON array. */
void cnk_order_put(const cnk_order *order, const char *rank, cnk_writer *to);
/* Makes a rank from the values that cnk_order_put wrote; the list has one for each key. Returns false if they do not
 * fit the keys. */
bool cnk_order_read(cnk_order *order, const cnk_json_value *first, cnk_text *ret_rank);
/* Frees the order. NULL-safe. */
void cnk_order_free(cnk_order *order);

/* ---- a batch ------------------------------------------------------------------------------------------------------ */

enum { CNK_SCAN_END = 0, CNK_SCAN_FOUND = 1, CNK_SCAN_GOES_ON = 2 };

typedef struct cnk_scan {
    const cnk_query *query;
    cnk_matcher *matcher;
    cnk_search_place place;
    int64_t from, to;                               /* offsets; `to` is not looked at any more */
    bool (*skips)(const void *arg, int64_t offset); /* may be set after the open: offsets that are not looked at */
    const void *arg;
    bool skips_tombstones; /* may be set after the open */
    /* May be set after the open, and then counts and matches records. `may_match`: by its stored bytes. Returns 0, or the
     * result of cnk_scan_next. After EAGAIN the next call takes the same record. */
    int (*judge)(struct cnk_scan *scan, const cnk_record *record, bool may_match);
    bool judges_all; /* if not, only the records that may match, and Kafka Connect's */
    void *decoder;
    uint64_t unreadable; /* binary values among these offsets and within the query's times, so far */
    bool met_cut;        /* one of these values is a JSON object without its end */
    cnk_records records;
    const uint8_t *next;                             /* the first of `places` */
    const uint8_t *places[CNK_SCAN_NEEDLES_MAX + 1]; /* where bytes stand next that a match must have */
} cnk_scan;

/* Begins a scan of the offsets [from, to) in a batch, with the errors of cnk_records_open. The batch, the query and the
 * matcher are borrowed until the end. */
int cnk_scan_open(cnk_scan *scan, const cnk_query *query, cnk_matcher *matcher, const cnk_search_place *place,
                  const cnk_batch *batch, int64_t from, int64_t to, uint64_t decompressed_bytes_max);
/* Looks for the next match. Returns CNK_SCAN_FOUND with *ret_record, CNK_SCAN_GOES_ON after a step without a match,
 * CNK_SCAN_END, ECORRUPTMESSAGE or ENOMEM. */
int cnk_scan_next(cnk_scan *scan, cnk_record *ret_record);
/* Steps back, so that the last record, which starts at `begin`, comes again. */
void cnk_scan_take_back(cnk_scan *scan, const uint8_t *begin);
/* Ends the scan, and frees its decompressed records. */
void cnk_scan_close(cnk_scan *scan);

#endif
