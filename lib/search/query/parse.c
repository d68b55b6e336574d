/* What a search is asked, in its address and in its body. Nothing is passed over: what is not offered is refused by its name. */
#include "search/query/parse.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/json_unique.h"
#include "platform/base/mem.h"
#include "platform/http/text.h"
#include "search/match/date_format.h"
#include "search/query/form.h"
#include "search/query/mapped.h"
#include "search/query/no_effect.h"
#include "search/query/query.h"

enum { PATTERNS_MAX = 100, BODY_MEMORY_MAX = 16 << 20 };
#define BY_SCORE "sort=_score&"
#define ONE_QUERY "the request has two queries: give either q or one query in the body"

typedef struct url_words { /* q, and the parameters that say how to read it */
    cnk_json_value options[4];
    size_t count;
    cnk_text q;
    bool has_source; /* _source, or its includes or excludes, have been seen */
} url_words;

static int refuse(chronik_error *err, const char *what, cnk_text name) {
    cnk_error(err, CHRONIK_EINVAL, 0, "%s '%.*s' is not offered", what, (int)(name.len < 60 ? name.len : 60), name.p);
    return 400;
}

static int wrong(chronik_error *err, const char *text) {
    cnk_error(err, CHRONIK_EINVAL, 0, "%s", text);
    return 400;
}

static int status_of(int rc) { return rc == 0 ? 200 : rc == CHRONIK_ENOMEM ? 503 : 400; }

static bool read_number(cnk_text text, int64_t high, int64_t *ret) {
    char copy[24] = "", *end;
    if (text.len == 0 || text.len > 19) return false;
    memcpy(copy, text.p, text.len);
    const long long n = strtoll(copy, &end, 10);
    if (*end || n < 0 || n > high) return false;
    *ret = n;
    return true;
}

/* ---- single values, from the address or the body -------------------------------------------------------------------- */

static int set_size(query_search *s, cnk_text text, bool from, chronik_error *err) {
    int64_t n;
    if (!read_number(text, SEARCH_PAGE_MAX, &n))
        return wrong(err, "from and size must be whole numbers, up to 10000 in sum; use search_after to go further");
    *(from ? &s->from : &s->size) = (size_t)n;
    return 200;
}

/* Of the value. */
static int set_bytes(cnk_text text, int32_t *ret, chronik_error *err) {
    int64_t n;
    if (!read_number(text, INT32_MAX, &n))
        return wrong(err, "a size or position within a value must be a number of bytes");
    *ret = (int32_t)n;
    return 200;
}

static int set_timeout(query_search *s, cnk_text text, chronik_error *err) {
    char copy[16] = "", unit[3] = "", more;
    long n = 0;
    if (text.len < sizeof copy) memcpy(copy, text.p, text.len);
    const int got = sscanf(copy, "%8ld%2[a-z]%c", &n, unit, &more);
    const int64_t ms = strcmp(unit, "ms") == 0  ? n
                       : strcmp(unit, "s") == 0 ? n * 1000
                       : strcmp(unit, "m") == 0 ? n * 60000
                                                : -1;
    if (got != 2 || ms < 1 || ms > SEARCH_TIMEOUT_MAX_MS)
        return wrong(err, "timeout must be from 1ms to 10m, such as 500ms or 10s");
    s->timeout_ms = ms;
    return 200;
}

static int set_track(query_search *s, cnk_text text, chronik_error *err) {
    s->track_given = true;
    if (cnk_text_is(text, "true") || cnk_text_is(text, "2147483647")) /* the numbers are the Java client's */
        s->track = INT64_MAX;
    else if (cnk_text_is(text, "false") || cnk_text_is(text, "-1"))
        s->track = -1;
    else if (!read_number(text, INT64_MAX - 1, &s->track))
        return wrong(err, "track_total_hits must be true, false or a number");
    return 200;
}

/* The next key. Without an order the best score comes first, and of fields the least value. */
static int add_sort(query_search *s, cnk_text field, cnk_text order, chronik_error *err) {
    s->sorted = true;
    const bool asc = order.len == 3 && strncasecmp(order.p, "asc", 3) == 0;
    if (order.p && !asc && !(order.len == 4 && strncasecmp(order.p, "desc", 4) == 0))
        return wrong(err, "the order must be asc or desc");
    if (cnk_text_is(field, "_doc")) { /* topic, partition and offset follow anyway */
        s->page.mirrored = asc;
        return 200;
    }
    const int rc = (s->form.documents ? cnk_order_add_for_documents : cnk_order_add)(
        &s->page.order, field, order.p ? !asc : cnk_text_is(field, "_score"), err);
    return status_of(rc);
}

/* field:desc,other */
static int set_sort(query_search *s, char *list, chronik_error *err) {
    int status = 200;
    for (char *save = NULL, *key = strtok_r(list, ",", &save); key && status == 200; key = strtok_r(NULL, ",", &save)) {
        char *colon = strrchr(key, ':');
        if (colon) *colon = '\0';
        cnk_text field = cnk_text_of(key);
        status = status_of(cnk_query_mapped_name(s, &field, err));
        if (status == 200) status = add_sort(s, field, colon ? cnk_text_of(colon + 1) : (cnk_text){NULL, 0}, err);
    }
    return status;
}

/* ---- the address ---------------------------------------------------------------------------------------------------- */

/* Returns whether the parameter is an option of the query query_string. */
static bool words_take(url_words *words, const char *name, cnk_text text) {
    const bool is_flag = strcmp(name, "lenient") == 0 || strcmp(name, "analyze_wildcard") == 0;
    const bool is_field = strcmp(name, "df") == 0;
    if ((!is_flag && !is_field && strcmp(name, "default_operator") != 0) ||
        words->count == sizeof words->options / sizeof words->options[0])
        return false;
    cnk_json_value *option = &words->options[words->count];
    *option = (cnk_json_value){.type = CNK_JSON_STRING,
                               .name = cnk_text_of(is_field ? "default_field" : name),
                               .text = text,
                               .next = words->count++ > 0 ? option - 1 : NULL};
    if (is_flag && cnk_text_is(text, "false")) option->type = CNK_JSON_FALSE;
    if (is_flag && (cnk_text_is(text, "true") || text.len == 0)) option->type = CNK_JSON_TRUE;
    return true;
}

static int set_query(query_search *s, const cnk_json_value *query, int64_t now_ms, chronik_error *err) {
    return status_of(
        (s->form.documents ? cnk_query_parse_for_documents : cnk_query_parse)(query, now_ms, err, &s->query));
}

static int set_words(query_search *s, url_words *words, int64_t now_ms, chronik_error *err) {
    cnk_text q = words->q;
    if (s->query && s->kind == SEARCH_COUNT) return wrong(err, ONE_QUERY);
    cnk_query_free(s->query);
    s->query = NULL;
    int rc = cnk_query_mapped_string(s, &q, err);
    for (cnk_json_value *o = words->options; !rc && o < words->options + words->count; o++)
        if (cnk_text_is(o->name, "default_field")) rc = cnk_query_mapped_name(s, &o->text, err);
    if (rc) return status_of(rc);
    cnk_json_value text = {.type = CNK_JSON_STRING,
                           .name = cnk_text_of("query"),
                           .text = q,
                           .next = words->count ? &words->options[words->count - 1] : NULL};
    cnk_json_value clause = {
        .type = CNK_JSON_OBJECT, .name = cnk_text_of("query_string"), .first = &text, .count = words->count + 1};
    const cnk_json_value query = {.type = CNK_JSON_OBJECT, .first = &clause, .count = 1};
    return set_query(s, &query, now_ms, err);
}

/* A parameter without a value is true. */
static int set_flag(const char *name, cnk_text text, bool if_true, bool *ret, chronik_error *err) {
    const bool is_false = strcasecmp(text.p, "false") == 0;
    if (!is_false && text.len > 0 && strcasecmp(text.p, "true") != 0) {
        cnk_error(err, CHRONIK_EINVAL, 0, "%s must be true or false", name);
        return 400;
    }
    *ret = is_false != if_true;
    return 200;
}

/* These would choose another record than the one that the path names. */
static bool is_for_searches_alone(const query_search *s, const char *name) {
    static const char *const names[] = {"q", "query", "from", "size", "sort", "search_after"};
    for (size_t i = 0; (s->kind == SEARCH_DOCUMENT || s->kind == SEARCH_VALUE) && i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0) return true;
    return false;
}

/* Takes only the parameters that choose the topics and the order of reading. */
static int set_early(query_search *s, const char *name, cnk_text text, chronik_error *err) {
    if (strcmp(name, "ignore_unavailable") == 0) return set_flag(name, text, true, &s->skips_missing, err);
    if (strcmp(name, "allow_no_indices") == 0) return set_flag(name, text, false, &s->needs_topics, err);
    s->form.documents |= strcmp(name, SEARCH_DOCUMENTS_PARAMETER) == 0 && text.len == 0;
    return 200;
}

static int set_parameter(query_search *s, const char *name, char *value, size_t len, url_words *words,
                         chronik_error *err) {
    const cnk_text text = {value, len};
    if (s->kind == SEARCH_VALUE && strcmp(name, "from") == 0) return set_bytes(text, &s->page.value_from, err);
    if (s->kind == SEARCH_VALUE && strcmp(name, "size") == 0) return set_bytes(text, &s->page.value_bytes, err);
    if (is_for_searches_alone(s, name)) return refuse(err, "for one document the parameter", cnk_text_of(name));
    if (strncmp(name, "_source", strlen("_source")) == 0 && !words->has_source) { /* instead of the body's */
        words->has_source = true;
        s->form.includes = s->form.excludes = NULL;
        s->form.no_source = false;
    }
    if (strcmp(name, "q") == 0 && !words->q.p) {
        words->q = text;
        return 200;
    }
    if (words_take(words, name, text)) return 200;
    if (s->kind == SEARCH_VALUE && strcmp(name, "decode") == 0) {
        s->decoding.wanted = !cnk_text_is(text, "false");
        return 200;
    }
    if (strcmp(name, "size") == 0 || strcmp(name, "from") == 0) return set_size(s, text, name[0] == 'f', err);
    if (strcmp(name, "ignore_unavailable") == 0 || strcmp(name, "allow_no_indices") == 0) return 200; /* set_early */
    if (strcmp(name, "typed_keys") == 0) return set_flag(name, text, true, &s->typed_keys, err);
    if (strcmp(name, "rest_total_hits_as_int") == 0) return set_flag(name, text, true, &s->total_as_int, err);
    if (strcmp(name, "track_scores") == 0) return set_flag(name, text, true, &s->tracks_scores, err);
    if (strcmp(name, "timeout") == 0) return set_timeout(s, text, err);
    if (strcmp(name, "track_total_hits") == 0) return set_track(s, text, err);
    if (strcmp(name, "sort") == 0) return set_sort(s, value, err);
    if (s->kind == SEARCH_TOPICS && strcmp(name, "format") == 0) {
        s->text = cnk_text_is(text, "text");
        return s->text || cnk_text_is(text, "json") ? 200 : wrong(err, "format must be text or json");
    }
    if (s->kind == SEARCH_TOPICS && strcmp(name, "v") == 0) {
        s->head_line = true;
        return 200;
    }
    if (cnk_query_parameter_has_no_effect(name, value)) return 200;
    if (strcmp(name, "expand_wildcards") == 0 && !s->form.documents) return 200; /* any value is released there */
    const int rc = cnk_query_form_parameter(s, name, value, err);
    return rc == CHRONIK_ENOTFOUND ? refuse(err, "the parameter", cnk_text_of(name)) : status_of(rc);
}

static int read_address(query_search *s, const search_request *request, bool early, chronik_error *err) {
    const cnk_text query = request->address;
    char copy[CNK_HTTP_TARGET_MAX + sizeof BY_SCORE], *rest = copy;
    url_words words = {0};
    int status = 200;
    snprintf(copy, sizeof copy, "%.*s", (int)query.len, query.p ? query.p : "");
    for (cnk_http_argument a; status == 200 && cnk_http_query_next(&rest, &a);) {
        char *value = copy + (a.text.p - copy);
        status = early ? set_early(s, a.name, a.text, err) : set_parameter(s, a.name, value, a.text.len, &words, err);
    }
    return status == 200 && words.q.p ? set_words(s, &words, request->now_ms, err) : status;
}

/* ---- the body ------------------------------------------------------------------------------------------------------- */

static cnk_text scalar(const cnk_json_value *v) {
    return v->type == CNK_JSON_TRUE    ? cnk_text_of("true")
           : v->type == CNK_JSON_FALSE ? cnk_text_of("false")
           : v->text.p                 ? v->text
                                       : cnk_text_of("");
}

/* "amount":"desc" or "amount":{"order":"desc"}. */
static int body_order(query_search *s, const cnk_json_value *member, chronik_error *err) {
    const cnk_json_value *order = member;
    if (order->type == CNK_JSON_OBJECT) {
        for (const cnk_json_value *m = order->first; m; m = m->next)
            if (!cnk_text_is(m->name, "order") && !cnk_text_is(m->name, "unmapped_type") &&
                !cnk_text_is(m->name, "format") && !(cnk_text_is(m->name, "missing") && cnk_json_is(m, "_last")))
                return refuse(err, "sort:", m->name);
        order = cnk_json_member(order, "order");
    }
    const int status = add_sort(s, member->name, order ? scalar(order) : (cnk_text){NULL, 0}, err);
    const cnk_json_value *format = s->form.documents ? cnk_json_member(member, "format") : NULL;
    if (status != 200 || !format) return status;
    if (cnk_text_is(member->name, "_doc") || cnk_text_is(member->name, "_score"))
        return refuse(err, "sort:", format->name);
    s->form.has_sort_formats = true;
    cnk_text *kept = &s->form.sort_formats[cnk_order_kind_of(s->page.order).keys - 1];
    return status_of(cnk_query_form_time_format(s, format, kept, err));
}

/* A name, or an object with a member for each key. */
static int body_key(query_search *s, const cnk_json_value *v, chronik_error *err) {
    int status = 200;
    if (v->type == CNK_JSON_STRING) return add_sort(s, v->text, (cnk_text){NULL, 0}, err);
    if (v->type != CNK_JSON_OBJECT || v->count == 0) return wrong(err, "each key of a sort must name a field");
    for (const cnk_json_value *m = v->first; m && status == 200; m = m->next) status = body_order(s, m, err);
    return status;
}

/* Instead of the address's. Below /_documents the address is read later, so its keys follow these. */
static int body_sort(query_search *s, const cnk_json_value *v, chronik_error *err) {
    int status = 200;
    if (v->type == CNK_JSON_ARRAY && v->count == 0 && s->form.documents) return 200;
    cnk_order_free(s->page.order);
    s->page.order = NULL;
    s->page.mirrored = s->form.has_sort_formats = false;
    memset(s->form.sort_formats, 0, sizeof s->form.sort_formats);
    if (v->type != CNK_JSON_ARRAY) return body_key(s, v, err);
    for (const cnk_json_value *key = v->first; key && status == 200; key = key->next) status = body_key(s, key, err);
    return status;
}

/* All keys are known. The order by time alone needs no ranks. */
static void sort_settle(search_page *page) {
    if (page->order) page->kind = cnk_order_kind_of(page->order);
    if (page->kind.descending) page->mirrored = false;
    if (!page->kind.by_time || page->kind.keys > 1) return;
    cnk_order_free(page->order);
    page->order = NULL;
}

/* Reads a value for each key. A time in its key's format becomes milliseconds again. */
static bool read_keys(query_search *s, const cnk_json_value *v, cnk_text *ret_rank, long long *ret_timestamp) {
    cnk_json_value keys[CNK_ORDER_KEYS_MAX] = {0};
    char digits[CNK_ORDER_KEYS_MAX][24];
    for (size_t i = 0; i < s->page.kind.keys; i++, v = v->next) {
        const cnk_text format = s->form.sort_formats[i];
        int64_t ms;
        keys[i] = *v;
        keys[i].next = &keys[i + 1];
        if (!format.p || v->type != CNK_JSON_STRING ||
            !cnk_date_format_read(format, v->text, &(cnk_date_rules){0}, &ms))
            continue;
        snprintf(digits[i], sizeof digits[i], "%lld", (long long)ms);
        keys[i].type = CNK_JSON_NUMBER;
        keys[i].text = cnk_text_of(digits[i]);
    }
    if (s->page.order) return cnk_order_read(s->page.order, keys, ret_rank);
    return keys[0].type == CNK_JSON_NUMBER && sscanf(keys[0].text.p, "%19lld", ret_timestamp) == 1;
}

/* A value for each key, and "topic/partition/offset", as a hit's sort has it. For documents the values are enough,
 * if the request `has_keys`: _doc is none. */
static int body_after(query_search *s, const cnk_json_value *v, bool has_keys, chronik_error *err) {
    char topic[CNK_TOPIC_NAME_MAX + 1];
    long long offset = 0, timestamp = 0;
    int partition = 0;
    cnk_text rank = {"", 0};
    const cnk_json_value *last = v->type == CNK_JSON_ARRAY && v->count == s->page.kind.keys + 1 ? v->first : NULL;
    while (last && last->next) last = last->next;
    const bool values_alone =
        s->form.documents && has_keys && v->type == CNK_JSON_ARRAY && v->count == s->page.kind.keys;
    const bool has_place = last && last->type == CNK_JSON_STRING &&
                           sscanf(last->text.p, "%249[^/]/%9d/%19lld", topic, &partition, &offset) == 3;
    if (!(has_place || values_alone) || !read_keys(s, v->first, &rank, &timestamp))
        return wrong(err, "search_after must be the sort values of the last hit");
    if (!cnk_query_keep_text(s, rank, &rank)) return 503;
    s->page.after =
        (search_after){.set = true, .timestamp = timestamp, .offset = offset, .partition = partition, .rank = rank.p};
    return !has_place || cnk_query_keep_text(s, cnk_text_of(topic), &s->page.after.topic) ? 200 : 503;
}

static bool number_of(const cnk_json_value *object, const char *name, int64_t fallback, int64_t *ret) {
    const cnk_json_value *v = cnk_json_member(object, name);
    *ret = fallback;
    return !v || (v->type == CNK_JSON_NUMBER && read_number(v->text, INT64_MAX, ret));
}

/* Ranges of partitions, as an answer's `left` and `ends` have them. */
static int body_only(query_search *s, const cnk_json_value *list, chronik_error *err) {
    if (list->type != CNK_JSON_ARRAY || list->count > SEARCH_TARGETS_MAX)
        return wrong(err, "_chronik.only must be a list, like _chronik.left in a response");
    s->targets = cnk_calloc(list->count + 1, sizeof *s->targets);
    if (!s->targets) return 503;
    for (const cnk_json_value *v = list->first; v; v = v->next) {
        search_target *t = &s->targets[s->target_count++];
        const cnk_json_value *topic = cnk_json_member(v, "topic");
        int64_t partition;
        if (!topic || topic->type != CNK_JSON_STRING || !number_of(v, "partition", 0, &partition) ||
            partition > INT32_MAX || !number_of(v, "from", 0, &t->start) || !number_of(v, "to", INT64_MAX, &t->end))
            return wrong(err, "_chronik.only must have a topic, a partition, from and to in each row");
        t->partition = (int32_t)partition;
        if (!cnk_query_keep_text(s, topic->text, &t->topic)) return 503;
    }
    return 200;
}

static int body_own(query_search *s, const cnk_json_value *v, chronik_error *err) {
    int status = 200;
    for (const cnk_json_value *m = v->first; m && status == 200; m = m->next)
        if (cnk_text_is(m->name, "only") && !s->targets)
            status = body_only(s, m, err);
        else if (cnk_text_is(m->name, "ends"))
            s->tells_ends = m->type == CNK_JSON_TRUE;
        else if (cnk_text_is(m->name, "bars"))
            s->bars.wanted = m->type == CNK_JSON_TRUE;
        else if (cnk_text_is(m->name, "header_list"))
            s->header_list = m->type == CNK_JSON_TRUE;
        else if (cnk_text_is(m->name, "value_bytes"))
            status = set_bytes(scalar(m), &s->page.value_bytes, err);
        else
            status = refuse(err, "_chronik:", m->name);
    return status;
}

static int body_member(query_search *s, const cnk_json_value *m, int64_t now_ms, chronik_error *err) {
    if (is_for_searches_alone(s, m->name.p)) return refuse(err, "for one document", m->name);
    if (cnk_text_is(m->name, "query") && s->query) return wrong(err, ONE_QUERY);
    if (cnk_text_is(m->name, "query")) return set_query(s, m, now_ms, err);
    if (cnk_text_is(m->name, "_chronik")) return 200; /* read_first has it */
    if (s->kind == SEARCH_COUNT) return refuse(err, "_count:", m->name);
    if (cnk_text_is(m->name, "size") || cnk_text_is(m->name, "from"))
        return set_size(s, scalar(m), m->name.p[0] == 'f', err);
    if (cnk_text_is(m->name, "timeout")) return set_timeout(s, scalar(m), err);
    if (cnk_text_is(m->name, "track_total_hits")) return set_track(s, scalar(m), err);
    if (cnk_text_is(m->name, "sort")) return body_sort(s, m, err);
    if (cnk_text_is(m->name, "search_after")) return 200; /* settle takes it once the order is known */
    if (cnk_text_is(m->name, "track_scores")) {
        s->tracks_scores = m->type == CNK_JSON_TRUE;
        return 200;
    }
    if ((cnk_text_is(m->name, "aggs") || cnk_text_is(m->name, "aggregations")) && !s->aggs) {
        const int rc = (s->form.documents ? cnk_aggs_parse_for_documents : cnk_aggs_parse)(m, now_ms, err, &s->aggs);
        return status_of(rc);
    }
    if (cnk_query_member_has_no_effect(m)) return 200;
    const int rc = cnk_query_form_member(s, m, err);
    return rc == CHRONIK_ENOTFOUND ? refuse(err, "in a search", m->name) : status_of(rc);
}

/* Reads what chooses the topics. *ret_body lives in the arena. It is NULL if there is none. */
static int read_first(query_search *s, const search_request *request, cnk_arena *arena, chronik_error *err,
                      const cnk_json_value **ret_body) {
    const cnk_text content = request->body;
    int status = read_address(s, request, true, err);
    *ret_body = NULL;
    if (status != 200 || content.len == 0) return status;
    status = status_of(cnk_json_tree_unique(content.p, content.len, arena, err, ret_body));
    if (status != 200) return status;
    if ((*ret_body)->type != CNK_JSON_OBJECT) return wrong(err, "the body of a search must be an object");
    for (const cnk_json_value *m = (*ret_body)->first; m && status == 200; m = m->next)
        if (cnk_text_is(m->name, "_chronik")) status = body_own(s, m, err);
    return status;
}

/* The later part wins. Below /_documents that is the address, as in Elasticsearch. */
static int read_rest(query_search *s, const search_request *request, const cnk_json_value *body, chronik_error *err) {
    int status =
        s->form.documents ? status_of(cnk_query_mapped_body(s, body, err)) : read_address(s, request, false, err);
    for (const cnk_json_value *m = body ? body->first : NULL; m && status == 200; m = m->next)
        status = body_member(s, m, request->now_ms, err);
    if (status != 200 || !s->form.documents) return status;
    status = read_address(s, request, false, err);
    if (status == 200 && s->kind == SEARCH_HITS) status = status_of(cnk_query_mapped_shown(s, s->form.fields, err));
    return status == 200 ? status_of(cnk_query_mapped_shown(s, s->form.highlights, err)) : status;
}

/* ---- topics --------------------------------------------------------------------------------------------------------- */

/* As in Elasticsearch, a minus excludes only behind a pattern with a *: a topic's name may begin with one. */
static bool excludes(char **patterns, size_t n) {
    for (size_t i = 0; i < n && patterns[n][0] == '-'; i++)
        if (strchr(patterns[i], '*')) return true;
    return false;
}

/* The last pattern that matches decides. */
static bool is_named(char **patterns, size_t count, const cnk_meta_topic *topic) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(patterns[i], topic->name) == 0) return true;
    return false;
}

static bool is_wanted(char **patterns, size_t count, const cnk_meta_topic *topic) {
    for (size_t i = count; i-- > 0;) {
        const bool minus = excludes(patterns, i);
        if (cnk_query_name_matches(cnk_text_of(patterns[i] + minus), cnk_text_of(topic->name)) &&
            (minus || !topic->internal || !strchr(patterns[i], '*')))
            return !minus;
    }
    return false;
}

static bool add_topic(query_search *s, const cnk_meta_topic *topic, size_t *room) {
    const size_t wanted = s->target_count + (size_t)topic->partition_count;
    const char *made_with = s->kind == SEARCH_FIELDS ? cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS) : NULL;
    cnk_text name, mappings = {NULL, 0};
    if (made_with && !cnk_query_keep_text(s, cnk_text_of(made_with), &mappings)) return false;
    if (wanted > *room) {
        void *more = cnk_realloc(s->targets, (wanted * 2) * sizeof *s->targets);
        if (!more) return false;
        s->targets = more;
        *room = wanted * 2;
    }
    if (!cnk_query_keep_text(s, (cnk_text){topic->name, topic->name_len}, &name)) return false;
    for (int32_t p = 0; p < topic->partition_count; p++)
        s->targets[s->target_count++] = (search_target){.topic = name,
                                                        .partition = p,
                                                        .end = INT64_MAX,
                                                        .topic_id = topic->id,
                                                        .mappings = mappings.p,
                                                        .schedules = topic->settings.schedules,
                                                        .is_view = topic->settings.view};
    return true;
}

static int find_topics(query_search *s, char *index, chronik_error *err) {
    const cnk_view view = cnk_shard_view_of(s->rt->shards[0].broker, &s->caller.context);
    char all[] = "*", *patterns[PATTERNS_MAX], *save = NULL;
    size_t count = 0, room = 0, it = 0;
    if (!index || strcmp(index, "_all") == 0) index = all;
    for (char *name = strtok_r(index, ",", &save); name; name = strtok_r(NULL, ",", &save)) {
        if (count == PATTERNS_MAX)
            return wrong(err, "up to 100 topics and patterns can be named; a pattern may have a *");
        patterns[count++] = name;
        if (strchr(name, '*') || excludes(patterns, count - 1)) continue;

        char why[CNK_RUNTIME_WHY_BYTES];
        if (!cnk_runtime_caller_may(&s->caller, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, name, why)) {
            cnk_error(err, CHRONIK_ETOPICAUTH, 0, "%s", why);
            return 403;
        }
        if (s->skips_missing || cnk_shard_view_topic(&view, cnk_text_of(name), NULL)) continue;
        cnk_error(err, CHRONIK_ENOTFOUND, 0, "there is no topic '%.249s'", name);
        return 404;
    }
    for (const cnk_meta_topic *t; (t = cnk_shard_view_next(&view, &it));) {
        if (!is_wanted(patterns, count, t) || cnk_shard_may(&s->caller.context, CNK_RIGHT_READ, t)) continue;
        if (t->settings.schedules && !is_named(patterns, count, t)) {
            s->skips_schedules = true;
            continue;
        }
        if (s->target_count + (size_t)t->partition_count > SEARCH_TARGETS_MAX)
            return wrong(err, "the search covers more than 100000 partitions: name fewer topics");
        if (!add_topic(s, t, &room)) return 503;
    }
    if (s->target_count > 0 || !s->needs_topics) return 200;
    cnk_error(err, CHRONIK_ENOTFOUND, 0, "no topic matches, and allow_no_indices is false");
    return 404;
}

/* Ranges name their topics themselves, which may have gone. */
static void check_targets(query_search *s) {
    const cnk_view view = cnk_shard_view_of(s->rt->shards[0].broker, &s->caller.context);
    for (size_t i = 0; i < s->target_count; i++) {
        const cnk_meta_topic *topic = cnk_shard_view_topic(&view, s->targets[i].topic, NULL);
        if (!topic || cnk_shard_may(&s->caller.context, CNK_RIGHT_READ, topic))
            s->targets[i].error = CHRONIK_ENOTFOUND;
        else
            s->targets[i].topic_id = topic->id;
        s->targets[i].schedules = topic && topic->settings.schedules;
        s->targets[i].is_view = topic && topic->settings.view;
    }
}

static int read_topics(query_search *s, char *index, chronik_error *err) {
    const cnk_meta_image *image = cnk_shard_image(s->rt->shards[0].broker);
    int status = 200;
    if (s->targets)
        check_targets(s);
    else
        status = find_topics(s, index, err);
    if (!s->form.documents || (s->kind != SEARCH_HITS && s->kind != SEARCH_COUNT)) return status;
    for (size_t i = 0; status == 200 && i < s->target_count; i++) {
        const search_target *t = &s->targets[i];
        if (t->error || (i > 0 && t->topic.p == t[-1].topic.p)) continue;
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(image, &t->topic_id);
        const char *mappings = topic ? cnk_meta_topic_config(topic, CNK_TOPIC_MAPPINGS) : NULL;
        status = status_of(cnk_query_mapped_add(s, t->topic, cnk_text_of(mappings ? mappings : ""), err));
    }
    return status;
}

int cnk_query_read_key(query_search *s, cnk_text key) {
    cnk_query_free(s->query);
    s->query = NULL;
    s->by_key = true;
    return cnk_query_keep_text(s, key, &s->request.key) && cnk_query_of_key(key, &s->query) == 0 ? 200 : 503;
}

/* ---- the whole request ---------------------------------------------------------------------------------------------- */

/* Returns whether the request leaves the order to its topics, and all of them have search.order=score. */
static bool topics_order_by_score(const query_search *s) {
    const cnk_meta_image *image = cnk_shard_image(s->rt->shards[0].broker);
    if (!s->form.documents || s->kind != SEARCH_HITS || s->sorted) return false;
    for (size_t i = 0; i < s->target_count; i++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(image, &s->targets[i].topic_id);
        if (topic && !topic->settings.orders_by_score) return false;
    }
    return s->target_count > 0;
}

static int track_settle(query_search *s, chronik_error *err) {
    if (s->kind != SEARCH_HITS) return 200;
    if (s->total_as_int && !s->track_given) s->track = INT64_MAX;
    if (s->total_as_int && s->track >= 0 && s->track < INT64_MAX)
        return wrong(err, "rest_total_hits_as_int needs an exact total: set track_total_hits to true or false");
    if (s->form.documents ? !s->track_given && !s->total_as_int : s->size == 0 && s->track == 0)
        s->track = SEARCH_TOTAL_DEFAULT;
    if (s->form.documents && s->track >= 0 && s->track < INT64_MAX) s->track++; /* see put_total in hits.c */
    return 200;
}

/* All parts of the request are known. */
static int settle(query_search *s, const search_request *request, const cnk_json_value *body, chronik_error *err) {
    const cnk_json_value *after = cnk_json_member(body, "search_after");
    const bool has_keys = s->page.order != NULL;
    sort_settle(&s->page);
    int status = after ? body_after(s, after, has_keys, err) : 200;
    if (status == 200 && s->from + s->size > SEARCH_PAGE_MAX)
        status = wrong(err, "from and size must be whole numbers, up to 10000 in sum; use search_after to go further");
    if (status == 200) status = status_of(cnk_query_form_settle(s, err));
    if (status == 200) status = track_settle(s, err);
    if (status == 200 && !s->query && cnk_query_parse(NULL, request->now_ms, err, &s->query)) status = 503;
    if (status != 200) return status;
    if (s->typed_keys && s->aggs) cnk_aggs_type_keys(s->aggs);
    s->page.wanted = s->from + s->size;
    if (s->kind == SEARCH_VALUE && (s->page.value_bytes == 0 || s->page.value_bytes > SEARCH_ANSWER_BYTES))
        s->page.value_bytes = SEARCH_ANSWER_BYTES;
    return request->key.p ? cnk_query_read_key(s, request->key) : 200;
}

int cnk_query_read_request(query_search *s, const search_request *request, chronik_error *err) {
    const cnk_json_value *body;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, BODY_MEMORY_MAX);
    int status = read_first(s, request, &arena, err, &body);
    if (status == 200 && request->mappings.p)
        status = status_of(cnk_query_mapped_add(s, cnk_text_of(""), request->mappings, err));
    if (status == 200) status = read_rest(s, request, body, err);
    if (status == 200) status = settle(s, request, body, err);
    cnk_arena_free(&arena);
    return status;
}

/* Other nodes get the topics' order as a parameter, since they search only some of the topics. */
static bool keep_request(query_search *s, const search_request *request, bool by_score) {
    char address[CNK_HTTP_TARGET_MAX + sizeof BY_SCORE];
    s->request.now_ms = request->now_ms;
    if (!s->rt->broker || !cnk_broker_cluster(s->rt->broker)) return true;
    snprintf(address, sizeof address, "%s%.*s", by_score ? BY_SCORE : "", (int)request->address.len,
             request->address.p ? request->address.p : "");
    return cnk_query_keep_text(s, cnk_text_of(address), &s->request.address) &&
           cnk_query_keep_text(s, request->body, &s->request.body);
}

int cnk_query_read(query_search *s, cnk_text address, cnk_text body, char *index, chronik_error *err) {
    const chronik_loop *loop = s->rt->shards[0].loop;
    const search_request request = {.address = address, .body = body, .now_ms = loop->ops->wall_ms(loop->self)};
    const cnk_json_value *tree;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, BODY_MEMORY_MAX);
    int status = read_first(s, &request, &arena, err, &tree);
    if (status == 200 && s->form.documents)
        status = read_topics(s, index, err); /* their mappings say what names mean */
    if (status == 200) status = read_rest(s, &request, tree, err);
    if (status == 200 && !s->form.documents) status = read_topics(s, index, err);
    const bool by_score = status == 200 && topics_order_by_score(s);
    if (by_score) status = add_sort(s, cnk_text_of("_score"), (cnk_text){NULL, 0}, err);
    if (status == 200) status = settle(s, &request, tree, err);
    cnk_arena_free(&arena);
    return status == 200 && !keep_request(s, &request, by_score) ? 503 : status;
}
