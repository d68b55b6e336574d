/* Reads the member `aggs` of a request. Two tables say which aggregations and options are offered; all others are refused by name. */
#include "search/match/aggs_metric.h"
#include "search/match/aggs_step.h"

enum { DEPTH_MAX = 8, SIZE_DEFAULT = 10, NEEDS_STATS = NEEDS_SUM | NEEDS_MIN | NEEDS_MAX };
#define DAY_MS INT64_C(86400000)

static const double usual_percents[] = {1, 5, 25, 50, 75, 95, 99};

static const struct {
    const char *name;
    agg defaults;
} types[AGG_TYPES] = {
    [AGG_TERMS] = {"terms", {.size = SIZE_DEFAULT, .least = 1}},
    [AGG_DATES] = {"date_histogram", {.by_key = true, .ascending = true}},
    [AGG_HISTOGRAM] = {"histogram", {.by_key = true, .ascending = true}},
    [AGG_RANGE] = {.name = "range"},
    [AGG_FILTER] = {.name = "filter"},
    [AGG_FILTERS] = {.name = "filters"},
    [AGG_STATS] = {"stats", {.needs = NEEDS_STATS}},
    [AGG_EXTENDED_STATS] = {"extended_stats", {.needs = NEEDS_STATS | NEEDS_EACH_VALUE, .sigma = 2}},
    [AGG_AVG] = {"avg", {.needs = NEEDS_SUM}},
    [AGG_MIN] = {"min", {.needs = NEEDS_MIN}},
    [AGG_MAX] = {"max", {.needs = NEEDS_MAX}},
    [AGG_SUM] = {"sum", {.needs = NEEDS_SUM}},
    [AGG_VALUE_COUNT] = {.name = "value_count"},
    [AGG_CARDINALITY] = {"cardinality", {.needs = NEEDS_EACH_VALUE}},
    [AGG_PERCENTILES] = {"percentiles",
                         {.needs = NEEDS_MIN | NEEDS_MAX | NEEDS_EACH_VALUE,
                          .keyed = true,
                          .percents = usual_percents,
                          .percent_count = sizeof usual_percents / sizeof usual_percents[0]}},
    [AGG_DERIVATIVE] = {"derivative", {.lag = 1}},
    [AGG_SERIAL_DIFF] = {"serial_diff", {.lag = 1}},
    [AGG_CUMULATIVE_SUM] = {.name = "cumulative_sum"},
};

const char *cnk_aggs_type_name(agg_type type) { return types[type].name; }

typedef struct parser {
    agg_request *request;
    search_builder b;
} parser;

static const cnk_text nothing = {NULL, 0};

/* With the culprit in quotes, unless it is `nothing`. */
static bool refuse(parser *p, const char *why, cnk_text culprit) {
    if (culprit.p)
        cnk_search_refuse(&p->b, "%s '%.*s'", why, (int)(culprit.len < 60 ? culprit.len : 60), culprit.p);
    else
        cnk_search_refuse(&p->b, "%s", why);
    return false;
}

/* ---- values; Grafana sends many numbers as strings ------------------------------------------------------------------- */

static cnk_text text_of(const cnk_json_value *v) {
    return v->type == CNK_JSON_STRING || v->type == CNK_JSON_NUMBER ? v->text : cnk_text_of("");
}

static bool number_in(const cnk_json_value *v, double least, double most, double *ret) {
    return cnk_number_read(text_of(v), ret) && *ret >= least && *ret <= most;
}

static bool read_count(parser *p, const cnk_json_value *m, double least, uint64_t *ret) {
    double n;
    if (!number_in(m, least, AGG_BUCKETS_MAX, &n)) return refuse(p, "a number of up to 65536 is wanted for", m->name);
    *ret = (uint64_t)n;
    return true;
}

typedef struct duration {
    int64_t count, unit_ms;
    char unit;  /* of the calendar; 0: none */
    bool fixed; /* the unit has one length */
} duration;

/* 30s, 5m, 1M, or a unit's name. Zeroed: it is none. */
static duration duration_of(cnk_text text) {
    static const struct {
        const char *name, *letters;
        int64_t ms;
    } units[] = {{"milliseconds", "ms", 1},   {"second", "s", 1000},         {"minute", "m", 60000},
                 {"hour", "h", 3600000},      {"day", "d", DAY_MS},          {"week", "w", 7 * DAY_MS},
                 {"month", "M", 31 * DAY_MS}, {"quarter", "q", 92 * DAY_MS}, {"year", "y", 365 * DAY_MS}};
    size_t digits = 0;
    int64_t n = 0;
    while (digits < text.len && digits < 12 && text.p[digits] >= '0' && text.p[digits] <= '9')
        n = n * 10 + (text.p[digits++] - '0');
    const cnk_text unit = {text.p + digits, text.len - digits};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++)
        if ((cnk_text_is(unit, units[i].letters) || cnk_text_is(text, units[i].name)) &&
            n <= AGG_TIME_MS_MAX / units[i].ms)
            return (duration){digits ? n : 1, units[i].ms, (char)(i ? units[i].letters[0] : 0),
                              units[i].ms <= 7 * DAY_MS};
    return (duration){0};
}

/* ---- options ---------------------------------------------------------------------------------------------------------- */

static bool read_field(parser *p, agg *x, const cnk_json_value *m) {
    agg_request *request = p->request;
    search_field field;
    if (m->type != CNK_JSON_STRING) return refuse(p, "a string is wanted for", m->name);
    if (request->field_count == AGG_FIELDS_MAX) return refuse(p, "aggregations name up to 64 fields", nothing);
    const bool counts_hits = x->documents && x->type == AGG_VALUE_COUNT && cnk_text_is(m->text, "_id");
    if (!cnk_search_field_read(&p->b, counts_hits ? cnk_text_of("_partition") : m->text, &field)) return false;
    x->field = request->field_count++;
    request->fields[x->field] = field;
    x->field_name = cnk_search_keep(&p->b, m->text, false);
    x->as_written = field.whole;
    x->timestamps = field.part == PART_TIMESTAMP;
    x->numeric_keys |= x->timestamps || field.part == PART_PARTITION || field.part == PART_OFFSET;
    return true;
}

static bool read_missing(parser *p, agg *x, const cnk_json_value *m) {
    if (m->type == CNK_JSON_TRUE || m->type == CNK_JSON_FALSE)
        x->missing = cnk_text_of(m->type == CNK_JSON_TRUE ? "true" : "false");
    else if (m->type == CNK_JSON_STRING || m->type == CNK_JSON_NUMBER)
        x->missing = cnk_search_keep(&p->b, m->text, false);
    return x->missing.p || refuse(p, "a string or a number is wanted for", m->name);
}

static bool read_fixed_interval(parser *p, agg *x, const cnk_json_value *m) {
    const duration d = duration_of(text_of(m));
    x->unit = 0;
    x->step_ms = d.count * d.unit_ms;
    return (d.fixed && d.count > 0) || refuse(p, "a fixed_interval is like 30s, 5m, 12h or 7d, not", text_of(m));
}

static bool read_calendar_interval(parser *p, agg *x, const cnk_json_value *m) {
    const duration d = duration_of(text_of(m));
    x->unit = d.unit;
    x->step_ms = d.unit_ms;
    return (d.unit && d.count == 1) ||
           refuse(p, "a calendar_interval is minute, hour, day, week, month, quarter or year, not", text_of(m));
}

/* The older option: one unit of the calendar, or else a fixed length. The older routes take 1d and 1w as lengths. */
static bool read_any_interval(parser *p, agg *x, const cnk_json_value *m) {
    const duration d = duration_of(text_of(m));
    return (d.unit && d.count == 1 && (x->documents || !d.fixed) ? read_calendar_interval : read_fixed_interval)(p, x,
                                                                                                                 m);
}

static bool read_format(parser *p, agg *x, const cnk_json_value *m) {
    x->format = cnk_search_keep(&p->b, text_of(m), false);
    return cnk_date_format_is_known(x->format) ||
           refuse(p, "a format is epoch_millis or a pattern for times such as yyyy-MM-dd, not", text_of(m));
}

static bool read_offset(parser *p, agg *x, const cnk_json_value *m) {
    const cnk_text text = text_of(m);
    if (m->type == CNK_JSON_NUMBER && cnk_date_of_epoch(text, false, &x->offset_ms) && x->offset_ms < AGG_TIME_MS_MAX &&
        x->offset_ms > -AGG_TIME_MS_MAX)
        return true;
    const size_t sign = text.len > 0 && (text.p[0] == '-' || text.p[0] == '+');
    const duration d = duration_of((cnk_text){text.p + sign, text.len - sign});
    x->offset_ms = d.count * d.unit_ms * (sign && text.p[0] == '-' ? -1 : 1);
    return d.fixed || cnk_text_is(text, "0") || refuse(p, "an offset is like +6h or -1d, not", text);
}

static bool read_zone(parser *p, agg *x, const cnk_json_value *m) {
    return cnk_search_zone(&p->b, text_of(m), &x->zone);
}

static bool read_interval(parser *p, agg *x, const cnk_json_value *m) {
    return (cnk_number_read(text_of(m), &x->interval) && x->interval > 0) ||
           refuse(p, "interval is a number above 0, not", text_of(m));
}

static bool read_least(parser *p, agg *x, const cnk_json_value *m) { return read_count(p, m, 0, &x->least); }
static bool read_size(parser *p, agg *x, const cnk_json_value *m) { return read_count(p, m, 1, &x->size); }
static bool read_shard_size(parser *p, agg *x, const cnk_json_value *m) { return read_count(p, m, 1, &x->shard_size); }
static bool read_lag(parser *p, agg *x, const cnk_json_value *m) { return read_count(p, m, 1, &x->lag); }

static bool read_value_type(parser *p, agg *x, const cnk_json_value *m) {
    const bool numeric = cnk_json_is(m, "long") || cnk_json_is(m, "double") || cnk_json_is(m, "number");
    x->numeric_keys |= numeric;
    return numeric || cnk_json_is(m, "string") ||
           refuse(p, "value_type is string, long, double or number, not", text_of(m));
}

/* A list may end in {"_key":"asc"}, which breaks ties anyway. */
static bool read_order(parser *p, agg *x, const cnk_json_value *v) {
    if (v->type == CNK_JSON_ARRAY &&
        (v->count == 1 || (v->count == 2 && cnk_json_is(cnk_json_member(v->first->next, "_key"), "asc"))))
        v = v->first;
    if (v->type == CNK_JSON_OBJECT && v->count == 0) return true;
    if (v->type != CNK_JSON_OBJECT || v->count > 1 || v->first->type != CNK_JSON_STRING)
        return refuse(p, "buckets are ordered by one of _count, _key or a metric, as in {\"_count\":\"desc\"}",
                      nothing);
    x->by_key = cnk_text_is(v->first->name, "_key") || cnk_text_is(v->first->name, "_term");
    x->ascending = cnk_text_is(v->first->text, "asc") || cnk_text_is(v->first->text, "ASC");
    x->path.text = x->by_key ? nothing : cnk_search_keep(&p->b, v->first->name, false);
    return true;
}

static bool read_path(parser *p, agg *x, const cnk_json_value *m) {
    x->path.text = cnk_search_keep(&p->b, text_of(m->type == CNK_JSON_ARRAY && m->count == 1 ? m->first : m), false);
    return true;
}

static bool read_sigma(parser *p, agg *x, const cnk_json_value *m) {
    return number_in(m, 0, 1e9, &x->sigma) || refuse(p, "sigma is a number from 0 on, not", text_of(m));
}

static bool read_keyed(parser *p, agg *x, const cnk_json_value *m) {
    x->keyed = m->type == CNK_JSON_TRUE;
    return x->keyed || m->type == CNK_JSON_FALSE || refuse(p, "true or false is wanted for", m->name);
}

/* Room for the list's elements. */
static void *list_room(parser *p, const cnk_json_value *list, size_t size) {
    if (list->first && list->count <= AGG_CASES_MAX) return cnk_search_take(&p->b, list->count * size);
    refuse(p, "a list of 1 to 100 elements is wanted for", list->name);
    return NULL;
}

static bool read_percents(parser *p, agg *x, const cnk_json_value *list) {
    double *percent = list_room(p, list, sizeof *percent);
    x->percents = percent;
    x->percent_count = list->count;
    for (const cnk_json_value *v = list->first; v && percent; v = v->next)
        if (!number_in(v, 0, 100, percent++)) return refuse(p, "percents are numbers from 0 to 100, not", text_of(v));
    return percent != NULL;
}

/* A number of JSON is milliseconds, or seconds by the format epoch_second. */
static bool read_time(const parser *p, const agg *x, const cnk_json_value *v, int64_t *ret_ms) {
    const cnk_date_rules rules = {.now_ms = p->b.now_ms, .zone = x->zone, .math = true};
    if (v->type == CNK_JSON_NUMBER) return cnk_date_of_epoch(v->text, cnk_text_is(x->format, "epoch_second"), ret_ms);
    return cnk_date_format_read(x->format, text_of(v), &rules, ret_ms);
}

static bool read_limit(const parser *p, const agg *x, const cnk_json_value *v, bool *ret_set, exact_number *ret) {
    *ret_set = v && v->type != CNK_JSON_NULL;
    return !*ret_set || (x->of_times ? read_time(p, x, v, &ret->digits) : cnk_exact_parse(text_of(v), ret));
}

/* By the lower limit, then by the upper one. */
static bool comes_before(const agg_case *a, const agg_case *b) {
    if (a->has_from != b->has_from) return b->has_from;
    if (cnk_exact_less(a->from, b->from) || cnk_exact_less(b->from, a->from)) return cnk_exact_less(a->from, b->from);
    return a->has_to && (!b->has_to || cnk_exact_less(a->to, b->to));
}

static void sort_ranges(agg *x) {
    for (agg_case *next = x->cases; next < x->cases + x->case_count; next++) {
        const agg_case moved = *next;
        agg_case *at = next;
        for (; at > x->cases && comes_before(&moved, at - 1); at--) *at = at[-1];
        *at = moved;
    }
}

static bool read_ranges(parser *p, agg *x, const cnk_json_value *list) {
    agg_case *range = x->cases = list_room(p, list, sizeof *range);
    x->case_count = (uint32_t)list->count;
    for (const cnk_json_value *v = list->first; v && range; v = v->next, range++) {
        const cnk_json_value *key = cnk_json_member(v, "key");
        if (v->type != CNK_JSON_OBJECT ||
            !read_limit(p, x, cnk_json_member(v, "from"), &range->has_from, &range->from) ||
            !read_limit(p, x, cnk_json_member(v, "to"), &range->has_to, &range->to))
            return refuse(p,
                          x->of_times ? "ranges are a list of objects with from and to, which are times in the format"
                                      : "ranges are a list of objects with from and to, which are numbers",
                          nothing);
        if (key) range->key = cnk_search_keep(&p->b, text_of(key), false);
    }
    if (range && (x->documents || x->of_times)) sort_ranges(x);
    return range != NULL;
}

static bool read_filter(parser *p, const cnk_json_value *query, agg_case *to) {
    agg_request *request = p->request;
    if (request->filter_count == AGG_FILTERS_MAX) return refuse(p, "aggregations have up to 256 filters", nothing);
    if (!to || p->b.error) return false;
    to->filter = request->filter_count++;
    p->b.error = (p->b.documents ? cnk_query_parse_for_documents : cnk_query_parse)(query, p->b.now_ms, p->b.err,
                                                                                    &request->filters[to->filter]);
    return !p->b.error;
}

static bool read_filters(parser *p, agg *x, const cnk_json_value *list) {
    agg_case *filter = x->cases = list_room(p, list, sizeof *filter);
    x->case_count = (uint32_t)list->count;
    x->keyed = list->type == CNK_JSON_OBJECT;
    for (const cnk_json_value *v = list->first; v && read_filter(p, v, filter); v = v->next, filter++)
        if (x->keyed) filter->key = cnk_search_keep(&p->b, v->name, false);
    return !p->b.error;
}

/* ---- options that query builders write out, and that are offered with their default alone ---------------------------- */

static bool only(parser *p, const cnk_json_value *m, bool is_default) {
    return is_default || refuse(p, "offered only with its default in an aggregation:", m->name);
}

static bool only_zero(parser *p, agg *x, const cnk_json_value *m) {
    (void)x;
    return only(p, m, number_in(m, 0, 0, &(double){0}));
}

static bool only_false(parser *p, agg *x, const cnk_json_value *m) {
    (void)x;
    return only(p, m, m->type == CNK_JSON_FALSE);
}

static bool only_skip(parser *p, agg *x, const cnk_json_value *m) {
    (void)x;
    return only(p, m, cnk_json_is(m, "skip"));
}

static bool only_by_key(parser *p, agg *x, const cnk_json_value *m) {
    return read_order(p, x, m) && only(p, m, x->by_key && x->ascending);
}

#define FOR(type) (1u << AGG_##type)
#define FOR_DATE_RANGE FOR(TYPES)
#define FOR_STEPS (FOR(DATES) | FOR(HISTOGRAM))
#define FOR_PIPELINES (FOR(DERIVATIVE) | FOR(SERIAL_DIFF) | FOR(CUMULATIVE_SUM))
#define FOR_TIMES                                                                                                      \
    (FOR(TERMS) | FOR(DATES) | FOR(STATS) | FOR(AVG) | FOR(MIN) | FOR(MAX) | FOR(SUM) | FOR(PERCENTILES) |             \
     FOR_DATE_RANGE)
#define FOR_FIELDS (~(FOR(FILTER) | FOR(FILTERS) | FOR_PIPELINES))

static const struct {
    const char *name;
    unsigned types;
    bool (*read)(parser *p, agg *x, const cnk_json_value *member);
} options[] = {
    {"field", FOR_FIELDS, read_field},
    {"missing", FOR_FIELDS, read_missing},
    {"min_doc_count", FOR_STEPS | FOR(TERMS), read_least},
    {"size", FOR(TERMS), read_size},
    {"shard_size", FOR(TERMS), read_shard_size},
    {"order", FOR(TERMS), read_order},
    {"value_type", FOR(TERMS), read_value_type},
    {"fixed_interval", FOR(DATES), read_fixed_interval},
    {"interval", FOR(DATES), read_any_interval},
    {"calendar_interval", FOR(DATES), read_calendar_interval},
    {"offset", FOR(DATES), read_offset},
    {"time_zone", FOR_TIMES, read_zone},
    {"format", FOR_TIMES, read_format},
    {"extended_bounds", FOR_STEPS, NULL}, /* are read once the interval is known */
    {"interval", FOR(HISTOGRAM), read_interval},
    {"ranges", FOR(RANGE), NULL}, /* are read once the format is known */
    {"filters", FOR(FILTERS), read_filters},
    {"sigma", FOR(EXTENDED_STATS), read_sigma},
    {"precision_threshold", FOR(CARDINALITY), NULL}, /* Elasticsearch's greatest lies below SKETCH_EXACT_MAX */
    {"percents", FOR(PERCENTILES), read_percents},
    {"keyed", FOR(PERCENTILES) | FOR(RANGE), read_keyed},
    {"buckets_path", FOR_PIPELINES, read_path},
    {"lag", FOR(SERIAL_DIFF), read_lag},
    {"shard_min_doc_count", FOR(TERMS), only_zero},
    {"show_term_doc_count_error", FOR(TERMS), only_false},
    {"offset", FOR(HISTOGRAM), only_zero},
    {"order", FOR_STEPS, only_by_key},
    {"keyed", FOR_STEPS, only_false},
    {"other_bucket", FOR(FILTERS), only_false},
    {"other_bucket_key", FOR(FILTERS), NULL},
    {"gap_policy", FOR_PIPELINES, only_skip},
    {"tdigest", FOR(PERCENTILES), NULL}, /* this and the next two choose a method, and do not change what is asked */
    {"execution_hint", FOR(TERMS), NULL},
    {"collect_mode", FOR(TERMS), NULL},
};

static bool read_option(parser *p, agg *x, const cnk_json_value *m) {
    const unsigned own = 1u << x->type | (x->of_times ? FOR_DATE_RANGE : 0);
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)
        if (options[i].types & own && cnk_text_is(m->name, options[i].name))
            return !options[i].read || m->type == CNK_JSON_NULL || options[i].read(p, x, m);
    return refuse(p, "not offered in an aggregation:", m->name);
}

static bool read_bound(parser *p, const agg *x, const cnk_json_value *how, const char *side, int64_t *ret_step) {
    const cnk_json_value *v = cnk_json_member(cnk_json_member(how, "extended_bounds"), side);
    if (!v || v->type == CNK_JSON_NULL) return true;
    const cnk_text text = text_of(v);
    if (x->type == AGG_HISTOGRAM)
        return cnk_aggs_step_of(x, (value_cell){.form = FORM_TEXT}, &text, ret_step) ||
               refuse(p, "extended_bounds are numbers, not", text);
    int64_t ms;
    const bool is_time = read_time(p, x, v, &ms) || cnk_date_of_epoch(text, false, &ms);
    return (is_time && cnk_aggs_step_of_time(x, ms, ret_step)) || refuse(p, "extended_bounds are times, not", text);
}

static bool read_options(parser *p, agg *x, const cnk_json_value *how) {
    if (x->type == AGG_FILTER) {
        x->case_count = 1;
        x->cases = cnk_search_take(&p->b, sizeof *x->cases);
        return read_filter(p, how, x->cases);
    }
    for (const cnk_json_value *m = how->first; m; m = m->next)
        if (!read_option(p, x, m) || p->b.error) return false;
    const cnk_json_value *ranges = cnk_json_member(how, "ranges");
    if (ranges && !read_ranges(p, x, ranges)) return false;
    if (cnk_json_member(how, "other_bucket_key") && !cnk_json_member(how, "other_bucket"))
        return refuse(p, "not offered in an aggregation:", cnk_text_of("other_bucket_key"));
    x->numeric_keys |= x->documents && !x->as_written && !cnk_json_is(cnk_json_member(how, "value_type"), "string");
    if (FOR_FIELDS >> x->type & 1 && x->field == AGG_NO_FIELD)
        return refuse(p, "no field is named in the aggregation", x->name);
    if (cnk_aggs_has_buckets(x) && x->type != AGG_TERMS && !x->step_ms && x->interval == 0 && !x->cases)
        return refuse(p, "an interval, ranges or filters are missing in the aggregation", x->name);
    if (cnk_aggs_is_pipeline(x) && !x->path.text.p)
        return refuse(p, "buckets_path is missing in the aggregation", x->name);
    p->request->empty_terms |= x->documents && x->type == AGG_TERMS && x->least == 0;
    if (x->shard_size < x->size) x->shard_size = x->size;
    x->first_step = INT64_MAX;
    x->last_step = INT64_MIN;
    return read_bound(p, x, how, "min", &x->first_step) && read_bound(p, x, how, "max", &x->last_step);
}

/* ---- the tree --------------------------------------------------------------------------------------------------------- */

/* NAME, NAME.MEMBER or NAME[MEMBER], among the aggregations of one bucket. */
static bool resolve(parser *p, agg_path *path, const agg *first) {
    const cnk_text text = path->text;
    if (!text.p || cnk_text_is(text, "_count")) return true;
    for (path->target = first; path->target; path->target = path->target->next) {
        const cnk_text name = path->target->name;
        if (text.len < name.len || !cnk_text_equal(name, (cnk_text){text.p, name.len})) continue;
        cnk_text member = {text.p + name.len, text.len - name.len};
        const bool brackets = member.len > 1 && member.p[0] == '[' && member.p[member.len - 1] == ']';
        if (member.len > 0 && !brackets && member.p[0] != '.') continue;
        if (member.len > 0) member = (cnk_text){member.p + 1, member.len - 1 - brackets};
        if (cnk_aggs_path_member(path, member)) return true;
    }
    return refuse(p, "no metric of the bucket has the number", text);
}

static bool resolve_pipelines(parser *p, agg *parent) {
    for (agg *x = parent->first; x; x = x->next) {
        if (!cnk_aggs_is_pipeline(x)) continue;
        if (!cnk_aggs_has_steps(parent)) return refuse(p, "a histogram or date_histogram is needed around", x->name);
        if (!resolve(p, &x->path, parent->first)) return false;
        for (const agg *input = x->path.target; input; input = input->path.target)
            if (input == x) return refuse(p, "buckets_path leads in a circle at", x->name);
    }
    return true;
}

static bool read_children(parser *p, const cnk_json_value *list, unsigned depth, agg *parent);

static bool read_one(parser *p, const cnk_json_value *v, unsigned depth, agg *x) {
    const cnk_json_value *how = NULL, *children = NULL;
    size_t type = 0;
    for (const cnk_json_value *m = v->type == CNK_JSON_OBJECT ? v->first : NULL; m; m = m->next) {
        if (cnk_text_is(m->name, "aggs") || cnk_text_is(m->name, "aggregations")) {
            children = m;
            continue;
        }
        const cnk_text name = cnk_text_is(m->name, "date_range") ? cnk_text_of("range") : m->name;
        while (type < AGG_TYPES && !cnk_text_is(name, types[type].name)) type++;
        if (type == AGG_TYPES || how) return refuse(p, "not offered as an aggregation:", m->name);
        how = m;
    }
    if (!how) return refuse(p, "nothing says what kind of aggregation this is:", v->name);
    *x = types[type].defaults;
    x->type = (agg_type)type;
    x->field = AGG_NO_FIELD;
    x->documents = p->b.documents;
    x->of_times = cnk_text_is(how->name, "date_range");
    x->name = cnk_search_keep(&p->b, v->name, false);
    if (p->b.error || !read_options(p, x, how)) return false;
    if (children && !cnk_aggs_has_buckets(x))
        return refuse(p, "a metric has no buckets, so no aggregations fit into", v->name);
    if (children && !read_children(p, children, depth + 1, x)) return false;
    return x->type != AGG_TERMS || resolve(p, &x->path, x->first);
}

static bool read_children(parser *p, const cnk_json_value *list, unsigned depth, agg *parent) {
    agg **link = &parent->first;
    if (list->type != CNK_JSON_OBJECT || depth > DEPTH_MAX)
        return refuse(p, "aggregations are an object, and stand in each other up to 8 deep", nothing);
    if (list->count > AGG_CHILDREN_MAX) return refuse(p, "up to 64 aggregations may stand beside each other", nothing);
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        agg *x = *link = cnk_search_take(&p->b, sizeof *x);
        if (!x || !read_one(p, v, depth, x)) return false;
        x->place = parent->children++;
        link = &x->next;
    }
    return resolve_pipelines(p, parent);
}

static int parse(const cnk_json_value *aggs, bool documents, int64_t now_ms, chronik_error *err, cnk_aggs **ret_aggs) {
    agg_request *request = cnk_calloc(1, sizeof *request);
    if (!request) return CHRONIK_ENOMEM;
    parser p = {.request = request,
                .b = {.query = &request->names, .now_ms = now_ms, .err = err, .documents = documents}};
    agg root = {.type = AGG_FILTER};
    cnk_arena_init(&request->names.arena, 4096, CNK_QUERY_BYTES_MAX);
    (void)read_children(&p, aggs, 1, &root);
    request->first = root.first;
    request->count = root.children;
    const int rc = p.b.error ? p.b.error : cnk_aggs_new(request, ret_aggs);
    if (rc)
        cnk_aggs_request_free(request);
    else
        (*ret_aggs)->owned = request;
    return rc;
}

int cnk_aggs_parse(const cnk_json_value *aggs, int64_t now_ms, chronik_error *err, cnk_aggs **ret_aggs) {
    return parse(aggs, false, now_ms, err, ret_aggs);
}

int cnk_aggs_parse_for_documents(const cnk_json_value *aggs, int64_t now_ms, chronik_error *err, cnk_aggs **ret_aggs) {
    return parse(aggs, true, now_ms, err, ret_aggs);
}
