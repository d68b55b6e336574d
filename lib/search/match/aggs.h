/* Aggregations, as Elasticsearch has them: the request, and the results so far. aggs.c makes and frees results; index/COLUMNS.md lists the other files.
 *
 *     {"by_hour":{"date_histogram":{"field":"timestamp","fixed_interval":"1h"},"aggs":{"cents":{"stats":{"field":"amount"}}}}} */
#ifndef CNK_SEARCH_AGGS_H
#define CNK_SEARCH_AGGS_H

#include "platform/base/map.h"
#include "search/match/cell.h"
#include "search/match/sketch.h"
#include "search/match/values.h"
#include "search/match/zone.h"

enum {
    AGG_FIELDS_MAX = 64,
    AGG_NO_FIELD = AGG_FIELDS_MAX,
    AGG_FILTERS_MAX = 256,
    AGG_CHILDREN_MAX = 64,
    AGG_CASES_MAX = 100,     /* ranges, filters or percents of one aggregation */
    AGG_BUCKETS_MAX = 65536, /* beyond it, terms drop their worst buckets */
    AGG_TEXT_MAX = 32766,    /* of a term, as in Elasticsearch */
    AGG_QUOTED = 1           /* the places of a text's cell: terms must not take it for a number */
};

/* ---- the request ------------------------------------------------------------------------------------------------------ */

typedef enum agg_type {
    AGG_TERMS,
    AGG_DATES,
    AGG_HISTOGRAM,
    AGG_RANGE,
    AGG_FILTER,
    AGG_FILTERS,
    AGG_STATS, /* metrics from here on */
    AGG_EXTENDED_STATS,
    AGG_AVG,
    AGG_MIN,
    AGG_MAX,
    AGG_SUM,
    AGG_VALUE_COUNT,
    AGG_CARDINALITY,
    AGG_PERCENTILES,
    AGG_DERIVATIVE, /* pipelines from here on: they are computed from a histogram's buckets */
    AGG_SERIAL_DIFF,
    AGG_CUMULATIVE_SUM,
    AGG_TYPES
} agg_type;

/* Returns the type's name in Elasticsearch's requests. */
const char *cnk_aggs_type_name(agg_type type);

enum { NEEDS_SUM = 1, NEEDS_MIN = 2, NEEDS_MAX = 4, NEEDS_EACH_VALUE = 8 };

typedef struct agg agg;

typedef struct agg_case { /* a bucket that the request names: a range or a filter */
    cnk_text key;
    exact_number from, to;
    bool has_from, has_to;
    uint32_t filter;
} agg_case;

typedef struct agg_path { /* a number in a bucket */
    cnk_text text;        /* such as latency.avg or latency[99.0] */
    const agg *target;    /* NULL: the bucket's count */
    unsigned statistic;
    double percent;
} agg_path;

struct agg {
    agg *next, *first;
    uint32_t children, place; /* place: among its siblings */
    agg_type type;
    cnk_text name;
    uint32_t field;
    cnk_text field_name;
    bool as_written;  /* FIELD.keyword: 5 and 5.0 differ */
    bool timestamps;  /* the field's numbers are milliseconds, whatever their size */
    bool documents;   /* the request came by /_documents */
    bool of_times;    /* a date_range */
    cnk_text format;  /* of times; .p NULL: none is given */
    cnk_text missing; /* stands in for a record without a value; .p NULL: nothing does */
    uint64_t least;   /* min_doc_count */
    /* terms */
    uint64_t size, shard_size;
    bool by_key, ascending, numeric_keys;
    agg_path path; /* of the order; also a pipeline's input */
    /* histograms */
    double interval;
    int64_t step_ms, offset_ms; /* by the calendar, the step is a unit's usual length */
    char unit;                  /* of the calendar: y q M w d h m s; 0: the step is fixed */
    const time_zone *zone;
    int64_t first_step, last_step; /* extended_bounds; INT64_MAX and INT64_MIN: none */
    /* ranges and filters */
    agg_case *cases;
    uint32_t case_count;
    bool keyed; /* filters and percentiles: an object, not a list */
    /* metrics and pipelines */
    unsigned needs;
    double sigma;
    const double *percents;
    size_t percent_count;
    uint64_t lag;
};

/* Returns whether the aggregation makes buckets, unlike a metric or a pipeline. */
static inline bool cnk_aggs_has_buckets(const agg *x) { return x->type < AGG_STATS; }
/* Returns whether the aggregation is a histogram or a date_histogram. */
static inline bool cnk_aggs_has_steps(const agg *x) { return x->type == AGG_DATES || x->type == AGG_HISTOGRAM; }
/* Returns whether the aggregation is computed from a histogram's buckets. */
static inline bool cnk_aggs_is_pipeline(const agg *x) { return x->type >= AGG_DERIVATIVE; }

typedef struct agg_request { /* does not change once it is parsed */
    cnk_query names;         /* for its arena and its differences */
    agg *first;
    uint32_t count, field_count, filter_count;
    bool empty_terms; /* terms have min_doc_count 0, below /_documents */
    search_field fields[AGG_FIELDS_MAX];
    cnk_query *filters[AGG_FILTERS_MAX];
} agg_request;

/* ---- results ---------------------------------------------------------------------------------------------------------- */

typedef struct agg_bucket agg_bucket;

typedef struct agg_metric {
    uint64_t count;
    bool times; /* a value was a time in ISO 8601 */
    exact_number min, max;
    exact_sum sum;
    union {
        exact_sum squares; /* extended_stats */
        sketch sketch;     /* cardinality and percentiles */
    };
} agg_metric;

typedef union agg_result { /* of one aggregation within one bucket; zeroed at first */
    agg_metric metric;
    struct {
        cnk_map buckets;
        agg_bucket *last; /* of the numbered ones, the last that was looked for */
        uint64_t dropped; /* terms: the records of dropped buckets */
        uint64_t error;   /* terms: no count lacks more */
    };
} agg_result;

struct agg_bucket {
    exact_number number; /* a step, a case's place, or a term's value */
    cnk_text text;       /* of a term; it lies behind the results */
    bool is_number;      /* false for a term that is a text */
    bool is_address;     /* below /_documents, such terms are ordered as addresses */
    uint64_t seen;       /* the last record that was counted */
    uint64_t count;
    agg_result results[];
};

struct cnk_aggs {
    const agg_request *request;
    agg_request *owned; /* NULL in a fork */
    uint32_t buckets, prune_above;
    size_t term_bytes;
    sketch_budget budget;
    bool typed_keys;
    uint64_t skipped_fields; /* a bit for each field with a value that its aggregation cannot count */
    /* the rows at hand: one record, or a block of columns */
    const cell_rows *inputs[AGG_FIELDS_MAX];
    const uint64_t *matches[AGG_FILTERS_MAX];
    uint64_t record;
    uint64_t epoch; /* grows when texts get other places, or buckets go */
    struct agg_cached *cache;
    /* aggs_record.c */
    cnk_matcher matcher;
    cnk_writer values, bytes, cells, texts;
    cell_rows row[AGG_FIELDS_MAX];
    cell_span spans[AGG_FIELDS_MAX];
    agg_result results[];
};

/* Notes that the aggregation cannot count a value of its field, which fails the search. Returns 0. */
static inline int cnk_aggs_skip(cnk_aggs *a, const agg *x) {
    a->skipped_fields |= UINT64_C(1) << x->field;
    return 0;
}

/* Makes empty results that borrow the request. Returns 0 or ENOMEM. */
int cnk_aggs_new(const agg_request *request, cnk_aggs **ret_aggs);
/* Frees a request with its filters. */
void cnk_aggs_request_free(agg_request *request);

/* Finds or makes the bucket with this number: a step, or a case's place. Returns 0, ENOMEM or ETOOLARGE. */
int cnk_aggs_numbered(cnk_aggs *a, const agg *x, agg_result *in, int64_t number, agg_bucket **ret_bucket);
/* Finds or makes the bucket of a term. Returns 0, ENOMEM or ETOOLARGE. */
int cnk_aggs_named(cnk_aggs *a, const agg *x, agg_result *in, cnk_text term, agg_bucket **ret_bucket);
/* Frees a bucket with all results in it. The caller takes it out of its map. */
void cnk_aggs_bucket_free(cnk_aggs *a, const agg *x, agg_bucket *bucket);
/* Returns the results of a bucket's child aggregations. NULL stands for an empty bucket. */
const agg_result *cnk_aggs_results_of(const agg_bucket *bucket);

#endif
