/* Counts what matches, as Elasticsearch's aggregations do. All of it is exact: each record that matches is looked at.
 *
 *     {"by_hour":{"date_histogram":{"field":"timestamp","fixed_interval":"1h"},"aggs":{"cents":{"stats":{"field":"amount"}}}}}
 *
 * | buckets | terms, date_histogram, histogram, range, filter |
 * | numbers | stats, avg, min, max, sum, value_count, cardinality |
 *
 * The values of a record are gathered once, for all fields that are named. A value that comes twice in a record counts once for a bucket. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/list.h"
#include "base/map.h"
#include "search/date.h"
#include "search/values.h"

enum {
    FIELDS_MAX = 64,
    DEPTH_MAX = 8,
    BUCKETS_MAX = 65536, /* with the values that are told apart by cardinality */
    TEXT_MAX = 256,      /* longer ones have no bucket */
    SIZE_DEFAULT = 10,
    CHILDREN_MAX = 64,
    RANGES_MAX = 100
};

#define TIME_MS_MAX INT64_C(10000000000000000) /* as of times in text */

typedef enum agg_type {
    AGG_TERMS,
    AGG_DATES,
    AGG_HISTOGRAM,
    AGG_RANGE,
    AGG_FILTER,
    AGG_STATS, /* from here on there are no buckets */
    AGG_AVG,
    AGG_MIN,
    AGG_MAX,
    AGG_SUM,
    AGG_VALUE_COUNT,
    AGG_CARDINALITY
} agg_type;

static const char *const type_names[] = {
    "terms", "date_histogram", "histogram",  "range", "filter", "stats", "avg", "min", "max",
    "sum",   "value_count",    "cardinality"};

typedef struct agg_range {
    cnk_text key;
    double from, to;
    bool has_from, has_to;
} agg_range;

typedef struct agg { /* as it is asked */
    struct agg *next, *first;
    uint32_t children;
    agg_type type;
    cnk_text name;
    uint32_t field;
    uint64_t size;   /* TERMS */
    double interval; /* HISTOGRAM */
    int64_t step_ms; /* DATES; 0: by the calendar */
    int64_t zone_ms; /* east of Greenwich */
    char unit;       /* of the calendar */
    uint64_t least;  /* min_doc_count */
    bool by_key, ascending;
    agg_range *ranges;
    size_t range_count;
    cnk_query *filter;
} agg;

typedef struct agg_bucket agg_bucket;

typedef struct agg_result { /* what has come together for one of them, within one bucket */
    uint64_t count;
    double sum, min, max;
    cnk_map buckets;
    agg_bucket *last; /* that was looked for */
} agg_result;

struct agg_bucket {
    uint64_t seen, count; /* seen: the number of the last record */
    int64_t number;
    size_t text_len;
    char *text; /* behind the results */
    agg_result results[];
};

typedef struct agg_value {
    uint32_t field;
    size_t at, len; /* in `texts` */
} agg_value;

struct cnk_aggs {
    cnk_query names; /* its arena alone is used */
    bool forked;     /* the request is borrowed */
    agg *first;
    uint32_t count;
    search_field fields[FIELDS_MAX];
    uint32_t field_count;
    uint64_t times; /* a bit for each field that is the timestamp of a date_histogram: it needs no text */
    agg_result *results;
    cnk_matcher matcher, filters;
    /* of the record at hand */
    search_walk walk;
    agg_value *values;
    size_t value_count, value_capacity, before_json;
    cnk_writer texts;
    const cnk_values *known;
    uint64_t record;
    uint32_t buckets;
};

/* ---- what is asked ---------------------------------------------------------------------------------------------------- */

typedef struct agg_parser {
    cnk_aggs *a;
    search_builder b;
} agg_parser;

/* what.p NULL: the sentence alone. */
static bool refuse(agg_parser *p, const char *why, cnk_text what) {
    const int len = (int)(what.len < 60 ? what.len : 60);
    cnk_search_refuse(&p->b, "%s%s%.*s%s", why, what.p ? " '" : "", len, what.p ? what.p : "", what.p ? "'" : "");
    return false;
}

static const cnk_text nothing = {NULL, 0};

static double number_of(cnk_text text, bool *ret_ok) {
    double value = 0;
    *ret_ok = cnk_number_read(text, &value);
    return value;
}

static bool read_field(agg_parser *p, agg *to, cnk_text name) {
    cnk_aggs *a = p->a;
    if (a->field_count == FIELDS_MAX) return refuse(p, "aggregations name up to 64 fields", nothing);
    to->field = a->field_count;
    return cnk_search_field_read(&p->b, name, &a->fields[a->field_count++]);
}

/* 30s, 5m, 12h, 7d, and with `calendar` names and single units alone. */
static bool read_interval(agg_parser *p, agg *to, cnk_text text, bool calendar) {
    static const struct {
        const char *name, *unit;
        char letter;
        int64_t ms;
    } units[] = {{"second", "s", 's', 1000},  {"minute", "m", 'm', 60000},   {"hour", "h", 'h', 3600000},
                 {"day", "d", 'd', 86400000}, {"week", "w", 'w', 604800000}, {"month", "M", 'M', 0},
                 {"year", "y", 'y', 0},       {"milliseconds", "ms", ' ', 1}};
    size_t digits = 0;
    int64_t n = 0;
    while (digits < text.len && digits < 10 && text.p[digits] >= '0' && text.p[digits] <= '9')
        n = n * 10 + (text.p[digits++] - '0');
    const cnk_text unit = {text.p + digits, text.len - digits};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (!cnk_text_is(unit, units[i].unit) && !(digits == 0 && cnk_text_is(unit, units[i].name))) continue;
        if (digits == 0) n = 1;
        if (calendar && n == 1 && units[i].letter != ' ') {
            to->unit = units[i].letter;
            return true;
        }
        to->step_ms = calendar ? 0 : n * units[i].ms;
        if (to->step_ms > 0) return true;
    }
    return refuse(p,
                  calendar ? "a calendar_interval is minute, hour, day, week, month or year, not"
                           : "a fixed_interval is like 30s, 5m, 12h or 7d, not",
                  text);
}

static bool read_order(agg_parser *p, agg *to, const cnk_json_value *v) {
    if (v->type == CNK_JSON_ARRAY && v->count == 1) v = v->first;
    const cnk_json_value *m = v->type == CNK_JSON_OBJECT && v->count == 1 ? v->first : NULL;
    const bool key = m && (cnk_text_is(m->name, "_key") || cnk_text_is(m->name, "_term"));
    if (!m || m->type != CNK_JSON_STRING || (!key && !cnk_text_is(m->name, "_count")))
        return refuse(p, "buckets are ordered by _count or _key alone", nothing);
    to->by_key = key;
    to->ascending = cnk_text_is(m->text, "asc");
    return true;
}

static bool read_ranges(agg_parser *p, agg *to, const cnk_json_value *list) {
    bool ok = list->type == CNK_JSON_ARRAY && list->count > 0 && list->count <= RANGES_MAX;
    to->ranges = ok ? cnk_search_take(&p->b, list->count * sizeof *to->ranges) : NULL;
    for (const cnk_json_value *v = to->ranges ? list->first : NULL; v && ok; v = v->next) {
        agg_range *r = &to->ranges[to->range_count++];
        const cnk_json_value *from = cnk_json_member(v, "from"), *end = cnk_json_member(v, "to"),
                             *key = cnk_json_member(v, "key");
        r->has_from = from && from->type != CNK_JSON_NULL;
        r->has_to = end && end->type != CNK_JSON_NULL;
        if (r->has_from) r->from = number_of(from->text, &ok);
        if (r->has_to && ok) r->to = number_of(end->text, &ok);
        if (key && key->type == CNK_JSON_STRING) r->key = cnk_search_keep(&p->b, key->text, false);
    }
    return ok ? !p->b.error : refuse(p, "ranges are a list of objects with from and to, which are numbers", nothing);
}

static bool read_count(agg_parser *p, const cnk_json_value *m, uint64_t least, uint64_t *ret) {
    bool ok = m->type == CNK_JSON_NUMBER;
    const double n = ok ? number_of(m->text, &ok) : 0;
    ok &= n >= (double)least && n <= BUCKETS_MAX;
    if (ok) *ret = (uint64_t)n;
    return ok || refuse(p, "a number of up to 65536 is wanted for", m->name);
}

static bool read_option(agg_parser *p, agg *to, const cnk_json_value *m) {
    const bool dates = to->type == AGG_DATES, steps = dates || to->type == AGG_HISTOGRAM, terms = to->type == AGG_TERMS;
    bool ok = true;
    if (cnk_text_is(m->name, "field") && m->type == CNK_JSON_STRING) return read_field(p, to, m->text);
    if (dates && (cnk_text_is(m->name, "fixed_interval") || cnk_text_is(m->name, "interval")) &&
        m->type == CNK_JSON_STRING)
        return read_interval(p, to, m->text, false);
    if (dates && cnk_text_is(m->name, "calendar_interval")) return read_interval(p, to, m->text, true);
    if (dates && cnk_text_is(m->name, "time_zone"))
        return cnk_zone_read(m->text, &to->zone_ms) || cnk_text_is(m->text, "UTC") ||
               refuse(p, "time_zone is like +01:00 or UTC, not", m->text);
    if (dates && (cnk_text_is(m->name, "format") || cnk_text_is(m->name, "extended_bounds")))
        return true; /* of how it is shown */
    if (to->type == AGG_HISTOGRAM && cnk_text_is(m->name, "interval")) {
        to->interval = number_of(m->text, &ok);
        return (ok && to->interval > 0) || refuse(p, "interval is a number above 0, not", m->text);
    }
    if (to->type == AGG_RANGE && cnk_text_is(m->name, "ranges")) return read_ranges(p, to, m);
    if ((steps || terms) && cnk_text_is(m->name, "min_doc_count")) return read_count(p, m, 0, &to->least);
    if (terms && cnk_text_is(m->name, "size")) return read_count(p, m, 1, &to->size);
    if (terms && cnk_text_is(m->name, "order")) return read_order(p, to, m);
    return refuse(p, "not offered in an aggregation:", m->name);
}

static bool read_all(agg_parser *p, const cnk_json_value *list, unsigned depth, agg **ret_first, uint32_t *ret_count);

static bool read_one(agg_parser *p, const cnk_json_value *v, unsigned depth, agg *to) {
    const cnk_json_value *how = NULL, *more = NULL;
    to->name = cnk_search_keep(&p->b, v->name, false);
    for (const cnk_json_value *m = v->type == CNK_JSON_OBJECT ? v->first : NULL; m; m = m->next) {
        if (cnk_text_is(m->name, "aggs") || cnk_text_is(m->name, "aggregations")) {
            more = m;
            continue;
        }
        size_t type = 0;
        while (type <= AGG_CARDINALITY && !cnk_text_is(m->name, type_names[type])) type++;
        if (type > AGG_CARDINALITY || how) return refuse(p, "not offered as an aggregation:", m->name);
        to->type = (agg_type)type;
        how = m;
    }
    if (!how) return refuse(p, "nothing says what kind of aggregation this is:", v->name);
    to->size = SIZE_DEFAULT;
    to->least = to->type == AGG_TERMS;
    to->field = FIELDS_MAX;
    if (to->type == AGG_FILTER) {
        p->b.error = cnk_query_parse(how, p->b.now_ms, p->b.err, &to->filter);
        if (p->b.error) return false;
    }
    for (const cnk_json_value *m = to->type == AGG_FILTER ? NULL : how->first; m; m = m->next)
        if (!read_option(p, to, m)) return false;
    if (to->type != AGG_FILTER && to->field == FIELDS_MAX)
        return refuse(p, "no field is named in the aggregation", v->name);
    if ((to->type == AGG_DATES && !to->step_ms && !to->unit) || (to->type == AGG_HISTOGRAM && to->interval == 0) ||
        (to->type == AGG_RANGE && to->range_count == 0))
        return refuse(p, "an interval, or ranges, are missing in the aggregation", v->name);
    if (to->type == AGG_DATES && p->a->fields[to->field].part == PART_TIMESTAMP)
        p->a->times |= UINT64_C(1) << to->field;
    if (more && to->type >= AGG_STATS) return refuse(p, "what has no buckets can have no aggregations in it:", v->name);
    return !more || read_all(p, more, depth + 1, &to->first, &to->children);
}

static bool read_all(agg_parser *p, const cnk_json_value *list, unsigned depth, agg **ret_first, uint32_t *ret_count) {
    if (list->type != CNK_JSON_OBJECT || depth > DEPTH_MAX)
        return refuse(p, "aggregations are an object, and stand in each other up to 8 deep", nothing);
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        agg *one = cnk_search_take(&p->b, sizeof *one);
        if (!one) return false;
        if (*ret_count == CHILDREN_MAX) return refuse(p, "up to 64 aggregations may stand beside each other", nothing);
        *ret_first = one;
        ret_first = &one->next;
        ++*ret_count;
        if (!read_one(p, v, depth, one)) return false;
    }
    return !p->b.error;
}

int cnk_aggs_parse(const cnk_json_value *aggs, int64_t now_ms, chronik_error *err, cnk_aggs **ret_aggs) {
    cnk_aggs *a = cnk_calloc(1, sizeof *a);
    if (!a) return CHRONIK_ENOMEM;
    agg_parser p = {.a = a, .b = {.query = &a->names, .now_ms = now_ms, .err = err}};
    cnk_arena_init(&a->names.arena, 4096, CNK_QUERY_BYTES_MAX);
    cnk_writer_growing(&a->texts, 0);
    if (read_all(&p, aggs, 1, &a->first, &a->count)) {
        a->results = cnk_calloc(a->count + 1, sizeof *a->results);
        if (a->results) {
            *ret_aggs = a;
            return 0;
        }
    }
    cnk_aggs_free(a);
    return p.b.error ? p.b.error : CHRONIK_ENOMEM;
}

static bool filters_fields(const agg *first, search_field_visit *visit, void *arg) {
    for (const agg *x = first; x; x = x->next) {
        for (uint32_t i = 0; x->filter && i < x->filter->leaf_count; i++)
            if (!visit(arg, &x->filter->leaves[i]->field, x->filter->leaves[i])) return false;
        if (!filters_fields(x->first, visit, arg)) return false;
    }
    return true;
}

bool cnk_aggs_fields(const cnk_aggs *a, search_field_visit *visit, void *arg) {
    for (uint32_t i = 0; i < a->field_count; i++)
        if (!visit(arg, &a->fields[i], NULL)) return false;
    return filters_fields(a->first, visit, arg);
}

/* ---- the values of a record --------------------------------------------------------------------------------------------- */

static void add_value(cnk_aggs *a, uint32_t field, cnk_text text) {
    if (cnk_array_reserve((void **)&a->values, &a->value_capacity, a->value_count + 1, sizeof *a->values)) {
        a->walk.error = CHRONIK_ENOMEM;
        return;
    }
    a->values[a->value_count++] = (agg_value){field, a->texts.len, text.len};
    cnk_write_bytes(&a->texts, text.p, text.len);
}

static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_aggs *a = CNK_CONTAINER(w, cnk_aggs, walk);
    for (uint32_t i = 0; i < a->field_count && !piece; i++)
        if (a->fields[i].part == part && cnk_text_equal((cnk_text){a->fields[i].path.p, a->fields[i].path.len}, path))
            add_value(a, i, value);
}

/* What has come of a text that is not JSON after all goes again. */
static void on_json(search_walk *w, bool begins) {
    cnk_aggs *a = CNK_CONTAINER(w, cnk_aggs, walk);
    if (begins)
        a->before_json = a->value_count;
    else
        a->value_count = a->before_json;
}

static void gather(cnk_aggs *a, const cnk_search_place *place, const cnk_record *r) {
    unsigned parts = 0;
    char room[CNK_DIGITS_MAX];
    a->walk = (search_walk){.value = on_value, .json = on_json, .m = &a->matcher};
    a->value_count = 0;
    a->texts.len = 0;
    for (uint32_t i = 0; i < a->field_count; i++) {
        const search_part part = a->fields[i].part;
        parts |= 1u << part;
        if (part == PART_TOPIC) add_value(a, i, place->topic);
        if (part == PART_PARTITION) add_value(a, i, cnk_digits(place->partition, room));
        if (part == PART_OFFSET) add_value(a, i, cnk_digits(r->offset, room));
        if (part == PART_TIMESTAMP && !(a->times >> i & 1)) add_value(a, i, cnk_digits(r->timestamp, room));
    }
    if (parts & 1u << PART_KEY) cnk_search_walk_key(&a->walk, r);
    if (parts & 1u << PART_HEADER) cnk_search_walk_headers(&a->walk, r);
    if (parts & 1u << PART_VALUE) cnk_search_walk_value(&a->walk, r);
    cnk_search_walk_known(&a->walk, a->known);
    if (a->texts.error) a->walk.error = a->texts.error;
}

/* ---- counting ----------------------------------------------------------------------------------------------------------- */

static int count_in(cnk_aggs *a, const agg *first, agg_result *results, const cnk_search_place *place,
                    const cnk_record *r);

/* The bucket of this key, which is made where there is none. */
static int bucket_of(cnk_aggs *a, agg_result *to, uint32_t children, cnk_text key, int64_t number, agg_bucket **ret) {
    if (!to->last || !cnk_text_equal((cnk_text){to->last->text, to->last->text_len}, key))
        to->last = cnk_map_get_bytes(&to->buckets, key.p, key.len);
    *ret = to->last;
    if (*ret) return 0;
    if (a->buckets == BUCKETS_MAX) return CHRONIK_ETOOLARGE;
    agg_bucket *b = cnk_calloc(1, sizeof *b + children * sizeof b->results[0] + key.len + 1);
    if (!b) return CHRONIK_ENOMEM;
    b->number = number;
    b->text = (char *)&b->results[children];
    b->text_len = key.len;
    if (key.len) memcpy(b->text, key.p, key.len);
    if (cnk_map_put_bytes(&to->buckets, b->text, b->text_len, b)) {
        cnk_free(b);
        return CHRONIK_ENOMEM;
    }
    a->buckets++;
    *ret = b;
    return 0;
}

static int count_bucket(cnk_aggs *a, const agg *x, agg_result *to, cnk_text key, int64_t number,
                        const cnk_search_place *place, const cnk_record *r) {
    agg_bucket *b;
    const int rc = bucket_of(a, to, x->children, key, number, &b);
    if (rc || b->seen == a->record) return rc;
    b->seen = a->record;
    b->count++;
    return count_in(a, x->first, b->results, place, r);
}

static int count_step(cnk_aggs *a, const agg *x, agg_result *to, int64_t number, const cnk_search_place *place,
                      const cnk_record *r) {
    return count_bucket(a, x, to, (cnk_text){(const char *)&number, sizeof number}, number, place, r);
}

static int64_t step_of(double value, double interval) {
    const double at = value / interval;
    if (at >= 9e18 || at <= -9e18) return 0;
    const int64_t n = (int64_t)at;
    return (double)n > at ? n - 1 : n;
}

static int64_t date_bucket(const agg *x, int64_t ms) {
    const int64_t local = ms + x->zone_ms;
    if (x->unit) return cnk_date_start(local, x->unit) - x->zone_ms;
    const int64_t n = local / x->step_ms - (local % x->step_ms < 0);
    return n * x->step_ms - x->zone_ms;
}

static int count_value(cnk_aggs *a, const agg *x, agg_result *to, cnk_text text, const cnk_search_place *place,
                       const cnk_record *r) {
    int64_t number = 0;
    bool ok = true;
    double value = 0;
    int rc = 0;
    if (x->type == AGG_TERMS || x->type == AGG_CARDINALITY) {
        if (text.len > TEXT_MAX) return 0;
        return count_bucket(a, x, to, text, 0, place, r);
    }
    if (x->type == AGG_DATES) {
        if (!cnk_date_read(text, &(cnk_date_rules){0}, &number)) return 0;
        number = date_bucket(x, number);
    } else {
        value = number_of(text, &ok);
        if (!ok && x->type != AGG_VALUE_COUNT) return 0;
        if (x->type == AGG_HISTOGRAM) number = step_of(value, x->interval);
    }
    if (x->type == AGG_DATES || x->type == AGG_HISTOGRAM) return count_step(a, x, to, number, place, r);
    for (size_t i = 0; i < x->range_count && rc == 0; i++) {
        const agg_range *range = &x->ranges[i];
        if ((range->has_from && value < range->from) || (range->has_to && value >= range->to)) continue;
        rc = count_step(a, x, to, (int64_t)i, place, r);
    }
    if (x->type == AGG_RANGE) return rc;
    if (to->count == 0 || value < to->min) to->min = value;
    if (to->count == 0 || value > to->max) to->max = value;
    to->sum += value;
    to->count++;
    return 0;
}

static int count_in(cnk_aggs *a, const agg *first, agg_result *results, const cnk_search_place *place,
                    const cnk_record *r) {
    int rc = 0;
    for (const agg *x = first; x && rc == 0; x = x->next, results++) {
        if (x->type == AGG_FILTER) {
            const int met = cnk_search_match(x->filter, &a->filters, place, r, a->known);
            rc = met == 1 ? count_bucket(a, x, results, (cnk_text){"", 0}, 0, place, r) : met;
        } else if (a->times >> x->field & 1 && r->timestamp >= 0 && r->timestamp < TIME_MS_MAX) {
            rc = count_step(a, x, results, date_bucket(x, r->timestamp), place, r);
        }
        for (size_t i = 0; x->type != AGG_FILTER && i < a->value_count && rc == 0; i++) {
            const agg_value *v = &a->values[i];
            const cnk_text text = {v->len ? (const char *)a->texts.data + v->at : "", v->len};
            if (v->field == x->field) rc = count_value(a, x, results, text, place, r);
        }
    }
    return rc;
}

int cnk_aggs_add(cnk_aggs *a, const cnk_search_place *place, const cnk_record *record, const cnk_values *known) {
    a->record++;
    a->known = known;
    gather(a, place, record);
    return a->walk.error ? a->walk.error : count_in(a, a->first, a->results, place, record);
}

/* ---- between nodes ----------------------------------------------------------------------------------------------------- */

/* Of each aggregation: u64 count · f64 sum, min, max · u32 buckets, each: text key · u64 count · the aggregations in it. The key of a step or a range is
 * empty, and followed by its i64 number. */
static bool is_numbered(const agg *x) {
    return x->type == AGG_DATES || x->type == AGG_HISTOGRAM || x->type == AGG_RANGE;
}

static void write_results(const agg *first, const agg_result *results, cnk_writer *w) {
    for (const agg *x = first; x; x = x->next, results++) {
        const double numbers[] = {results->sum, results->min, results->max};
        uint64_t bits[3];
        size_t it = 0;
        memcpy(bits, numbers, sizeof bits);
        cnk_write_le64(w, results->count);
        for (int i = 0; i < 3; i++) cnk_write_le64(w, bits[i]);
        cnk_write_le32(w, (uint32_t)results->buckets.count);
        for (const agg_bucket *b; (b = cnk_map_next(&results->buckets, &it)) != NULL;) {
            cnk_write_text(w, (cnk_text){b->text, is_numbered(x) ? 0 : b->text_len});
            if (is_numbered(x)) cnk_write_le64(w, (uint64_t)b->number);
            cnk_write_le64(w, b->count);
            write_results(x->first, b->results, w);
        }
    }
}

void cnk_aggs_write(const cnk_aggs *a, cnk_writer *to) { write_results(a->first, a->results, to); }

static void take_metric(agg_result *to, cnk_reader *r) {
    const uint64_t count = cnk_read_le64(r);
    uint64_t bits[3];
    double numbers[3];
    for (int i = 0; i < 3; i++) bits[i] = cnk_read_le64(r);
    memcpy(numbers, bits, sizeof numbers);
    if (count == 0) return;
    if (to->count == 0 || numbers[1] < to->min) to->min = numbers[1];
    if (to->count == 0 || numbers[2] > to->max) to->max = numbers[2];
    to->sum += numbers[0];
    to->count += count;
}

static int take_results(cnk_aggs *a, const agg *first, agg_result *results, cnk_reader *r) {
    int rc = 0;
    for (const agg *x = first; x && !rc; x = x->next, results++) {
        const int64_t most = x->type == AGG_DATES ? 2 * TIME_MS_MAX : INT64_MAX - 1;
        take_metric(results, r);
        for (uint32_t left = cnk_read_le32(r); left > 0 && !rc; left--) {
            const cnk_text text = cnk_read_text(r);
            const int64_t number = is_numbered(x) ? (int64_t)cnk_read_le64(r) : 0;
            const cnk_text key = is_numbered(x) ? (cnk_text){(const char *)&number, sizeof number} : text;
            agg_bucket *b;
            if (r->error || !text.p || text.len > TEXT_MAX || number > most || number < -most) return CHRONIK_EPROTO;
            rc = bucket_of(a, results, x->children, key, number, &b);
            if (!rc) b->count += cnk_read_le64(r);
            if (!rc) rc = take_results(a, x->first, b->results, r);
        }
    }
    return rc;
}

int cnk_aggs_take(cnk_aggs *a, cnk_reader *from) { return take_results(a, a->first, a->results, from); }

int cnk_aggs_fork(const cnk_aggs *parent, cnk_aggs **ret_aggs) {
    cnk_aggs *a = cnk_calloc(1, sizeof *a);
    agg_result *results = a ? cnk_calloc(parent->count + 1, sizeof *results) : NULL;
    if (!results) {
        cnk_free(a);
        return CHRONIK_ENOMEM;
    }
    *a = (cnk_aggs){.forked = true,
                    .first = parent->first,
                    .count = parent->count,
                    .field_count = parent->field_count,
                    .times = parent->times,
                    .results = results};
    memcpy(a->fields, parent->fields, sizeof a->fields);
    cnk_writer_growing(&a->texts, 0);
    *ret_aggs = a;
    return 0;
}

int cnk_aggs_join(cnk_aggs *into, const cnk_aggs *part) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_aggs_write(part, &w);
    cnk_reader r = cnk_reader_of(w.data, w.len);
    const int rc = w.error ? w.error : cnk_aggs_take(into, &r);
    cnk_writer_free(&w);
    return rc;
}

/* ---- answers ------------------------------------------------------------------------------------------------------------- */

static void put_text(cnk_writer *w, const char *text) { cnk_write_bytes(w, text, strlen(text)); }

/* Whatever the host's locale has for a point. A sum may be too large for a number. */
static void put_number(cnk_writer *w, double value) {
    char text[40];
    if (!isfinite(value)) {
        put_text(w, "null");
        return;
    }
    snprintf(text, sizeof text, "%.15g", value);
    char *comma = strchr(text, ',');
    if (comma) *comma = '.';
    put_text(w, text);
}

static void put_int(cnk_writer *w, const char *name, int64_t value) {
    char text[64];
    snprintf(text, sizeof text, "%s%lld", name, (long long)value);
    put_text(w, text);
}

static void put_name(cnk_writer *w, cnk_text name, bool first) {
    put_text(w, first ? "" : ",");
    cnk_json_write(w, name.p, name.len);
    put_text(w, ":");
}

static void put_results(const cnk_aggs *a, cnk_writer *w, const agg *first, const agg_result *results);

/* Which members each of them has. */
static void put_metric(cnk_writer *w, const agg *x, const agg_result *r) {
    const double value = x->type == AGG_AVG   ? (r->count ? r->sum / (double)r->count : 0)
                         : x->type == AGG_MIN ? r->min
                         : x->type == AGG_MAX ? r->max
                         : x->type == AGG_SUM ? r->sum
                                              : (double)r->count;
    const bool none = r->count == 0 && x->type != AGG_SUM && x->type != AGG_VALUE_COUNT;
    if (x->type == AGG_CARDINALITY) {
        put_int(w, "{\"value\":", (int64_t)r->buckets.count);
    } else if (x->type != AGG_STATS) {
        put_text(w, "{\"value\":");
        if (none)
            put_text(w, "null");
        else
            put_number(w, value);
    } else {
        put_int(w, "{\"count\":", (int64_t)r->count);
        const double of[] = {r->min, r->max, r->count ? r->sum / (double)r->count : 0};
        static const char *const names[] = {",\"min\":", ",\"max\":", ",\"avg\":"};
        for (int i = 0; i < 3; i++) {
            put_text(w, names[i]);
            if (none)
                put_text(w, "null");
            else
                put_number(w, of[i]);
        }
        put_text(w, ",\"sum\":");
        put_number(w, r->sum);
    }
    put_text(w, "}");
}

static int by_number(const void *a, const void *b) {
    const agg_bucket *x = *(agg_bucket *const *)a, *y = *(agg_bucket *const *)b;
    return (x->number > y->number) - (x->number < y->number);
}

static int by_text(const void *a, const void *b) {
    const agg_bucket *x = *(agg_bucket *const *)a, *y = *(agg_bucket *const *)b;
    const size_t len = x->text_len < y->text_len ? x->text_len : y->text_len;
    const int order = len ? memcmp(x->text, y->text, len) : 0;
    return order ? order : (x->text_len > y->text_len) - (x->text_len < y->text_len);
}

static int by_count(const void *a, const void *b) {
    const agg_bucket *x = *(agg_bucket *const *)a, *y = *(agg_bucket *const *)b;
    return x->count != y->count ? (x->count > y->count ? -1 : 1) : by_text(a, b);
}

/* NULL: there is none, or no memory. */
static agg_bucket **sorted(const agg_result *r, int (*order)(const void *a, const void *b)) {
    agg_bucket **list = cnk_calloc(r->buckets.count + 1, sizeof *list), *b;
    size_t it = 0, n = 0;
    while (list && (b = cnk_map_next(&r->buckets, &it)) != NULL) list[n++] = b;
    if (list && n > 1) qsort(list, n, sizeof *list, order);
    return list;
}

/* b NULL: nothing is in it. */
static void put_rest(const cnk_aggs *a, cnk_writer *w, const agg *x, const agg_bucket *b) {
    static const agg_result none[CHILDREN_MAX];
    put_int(w, "\"doc_count\":", b ? (int64_t)b->count : 0);
    if (x->first) put_text(w, ",");
    put_results(a, w, x->first, b ? b->results : none);
    put_text(w, "}");
}

static void put_terms(const cnk_aggs *a, cnk_writer *w, const agg *x, agg_bucket **list, size_t count) {
    const search_part part = a->fields[x->field].part;
    const bool number = part == PART_PARTITION || part == PART_OFFSET || part == PART_TIMESTAMP;
    const bool back = x->by_key != x->ascending; /* the list has the fullest first, or the least key */
    uint64_t others = 0, shown = 0;
    put_text(w, "{\"doc_count_error_upper_bound\":0,\"buckets\":[");
    for (size_t i = 0; i < count; i++) {
        const agg_bucket *b = list[back ? count - 1 - i : i];
        if (b->count < x->least) continue;
        if (shown == x->size) {
            others += b->count;
            continue;
        }
        put_text(w, shown++ ? ",{\"key\":" : "{\"key\":");
        if (number)
            cnk_write_bytes(w, b->text, b->text_len);
        else
            cnk_json_write(w, b->text, b->text_len);
        put_text(w, ",");
        put_rest(a, w, x, b);
    }
    put_int(w, "],\"sum_other_doc_count\":", (int64_t)others);
    put_text(w, "}");
}

static void put_step(const cnk_aggs *a, cnk_writer *w, const agg *x, int64_t number, const agg_bucket *b, bool first) {
    char text[48];
    struct tm utc;
    const time_t seconds = (time_t)(number / 1000 - (number % 1000 < 0));
    put_text(w, first ? "{" : ",{");
    if (x->type == AGG_DATES && gmtime_r(&seconds, &utc)) {
        snprintf(text, sizeof text, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", utc.tm_year + 1900, utc.tm_mon + 1,
                 utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec, (int)(number - (int64_t)seconds * 1000));
        put_text(w, "\"key_as_string\":\"");
        put_text(w, text);
        put_int(w, "\",\"key\":", number);
    } else {
        put_text(w, "\"key\":");
        put_number(w, (double)number * x->interval);
    }
    put_text(w, ",");
    put_rest(a, w, x, b);
}

static int64_t next_step(const agg *x, int64_t number) {
    if (x->type == AGG_HISTOGRAM) return number + 1;
    if (x->unit) return cnk_date_move(number + x->zone_ms, x->unit, 1) - x->zone_ms;
    return number + x->step_ms;
}

/* Empty ones between the first and the last are there, too, unless min_doc_count says otherwise. They count against the limit. */
static void put_steps(const cnk_aggs *a, cnk_writer *w, const agg *x, agg_bucket **list, size_t count) {
    size_t shown = 0;
    put_text(w, "{\"buckets\":[");
    for (size_t i = 0; i < count && !w->error; i++) {
        int64_t gap = i > 0 && x->least == 0 ? next_step(x, list[i - 1]->number) : list[i]->number;
        for (; gap < list[i]->number && shown < BUCKETS_MAX; gap = next_step(x, gap))
            put_step(a, w, x, gap, NULL, shown++ == 0);
        if (list[i]->count >= x->least) put_step(a, w, x, list[i]->number, list[i], shown++ == 0);
        if (shown > BUCKETS_MAX && !w->error) w->error = CHRONIK_ETOOLARGE;
    }
    put_text(w, "]}");
}

static void put_range_key(cnk_writer *w, const agg_range *r) {
    if (r->key.len > 0) {
        cnk_json_write(w, r->key.p, r->key.len);
        return;
    }
    put_text(w, "\"");
    if (r->has_from) put_number(w, r->from);
    put_text(w, r->has_from ? "-" : "*-");
    if (r->has_to) put_number(w, r->to);
    put_text(w, r->has_to ? "\"" : "*\"");
}

static void put_ranges(const cnk_aggs *a, cnk_writer *w, const agg *x, const agg_result *r) {
    put_text(w, "{\"buckets\":[");
    for (size_t i = 0; i < x->range_count; i++) {
        const int64_t key = (int64_t)i;
        const agg_range *range = &x->ranges[i];
        put_text(w, i ? ",{\"key\":" : "{\"key\":");
        put_range_key(w, range);
        if (range->has_from) put_text(w, ",\"from\":");
        if (range->has_from) put_number(w, range->from);
        if (range->has_to) put_text(w, ",\"to\":");
        if (range->has_to) put_number(w, range->to);
        put_text(w, ",");
        put_rest(a, w, x, cnk_map_get_bytes(&r->buckets, &key, sizeof key));
    }
    put_text(w, "]}");
}

static void put_results(const cnk_aggs *a, cnk_writer *w, const agg *first, const agg_result *results) {
    for (const agg *x = first; x; x = x->next, results++) {
        put_name(w, x->name, x == first);
        if (x->type >= AGG_STATS) {
            put_metric(w, x, results);
        } else if (x->type == AGG_FILTER) {
            put_text(w, "{");
            put_rest(a, w, x, cnk_map_get_bytes(&results->buckets, "", 0));
        } else if (x->type == AGG_RANGE) {
            put_ranges(a, w, x, results);
        } else {
            const bool terms = x->type == AGG_TERMS;
            agg_bucket **list = sorted(results, !terms ? by_number : x->by_key ? by_text : by_count);
            if (!list)
                w->error = CHRONIK_ENOMEM;
            else if (terms)
                put_terms(a, w, x, list, results->buckets.count);
            else
                put_steps(a, w, x, list, results->buckets.count);
            cnk_free(list);
        }
    }
}

void cnk_aggs_put(const cnk_aggs *a, cnk_writer *to) {
    put_text(to, "{");
    put_results(a, to, a->first, a->results);
    put_text(to, "}");
}

/* ---- the end ------------------------------------------------------------------------------------------------------------- */

static void results_free(const agg *first, agg_result *results) {
    for (const agg *x = first; x; x = x->next, results++) {
        size_t it = 0;
        for (agg_bucket *b; (b = cnk_map_next(&results->buckets, &it)) != NULL;) {
            results_free(x->first, b->results);
            cnk_free(b);
        }
        cnk_map_free(&results->buckets);
    }
}

static void filters_free(const agg *first) {
    for (const agg *x = first; x; x = x->next) {
        cnk_query_free(x->filter);
        filters_free(x->first);
    }
}

void cnk_aggs_free(cnk_aggs *a) {
    if (!a) return;
    if (a->results) results_free(a->first, a->results);
    if (!a->forked) filters_free(a->first);
    cnk_free(a->results);
    cnk_free(a->values);
    cnk_writer_free(&a->texts);
    cnk_matcher_free(&a->matcher);
    cnk_matcher_free(&a->filters);
    cnk_arena_free(&a->names.arena);
    cnk_free(a);
}
