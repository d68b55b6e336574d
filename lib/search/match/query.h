/* A query as it is held: conditions on one value each (leaves), and a tree that says how many of them a record has to meet.
 * build.c makes both, for all languages; match.c judges by them, needle.c finds out which bytes a match must have. */
#ifndef CNK_SEARCH_QUERY_H
#define CNK_SEARCH_QUERY_H

#include <stdatomic.h>

#include "search/match/address.h"
#include "search/match/differences.h"
#include "search/match/search.h"
#include "search/match/text.h"

typedef enum search_part {           /* of a record */
                           PART_ANY, /* key, value and headers */
                           PART_KEY,
                           PART_VALUE,
                           PART_HEADER,
                           PART_TOPIC,
                           PART_PARTITION,
                           PART_OFFSET,
                           PART_TIMESTAMP
} search_part;

enum { SEARCH_DECODED_PARTS = 1 << PART_ANY | 1 << PART_KEY | 1 << PART_VALUE }; /* a schema may change these */

typedef enum search_reach { /* the fields that a condition looks at, beside the one that part and path name */
                            REACH_PATH,
                            REACH_SUFFIX,    /* all in key, headers and value whose path ends in this one */
                            REACH_ALSO_KEY,  /* the path is key.REST: also REST in the key */
                            REACH_ALSO_ROOT, /* also a value that has no path */
                            REACH_ROOT       /* only such a value */
} search_reach;

typedef struct search_field {
    search_part part;
    cnk_text path; /* of a header its name, of a value in JSON its path; "": any */
    bool whole;    /* FIELD.keyword: no word alone will do */
    float boost;   /* FIELD^2; 0: none */
    search_reach reach;
    bool as_text; /* FIELD.keyword below /_documents: ranges and the order see no number in it */
    struct {      /* what stands in for the field in a record that lacks it; PART_ANY: nothing */
        search_part part;
        cnk_text path;
        atomic_uint *differences; /* of the query, order or aggregations that name the field */
    } instead;
} search_field;

/* Notes a difference that a record has shown. `differences` may be NULL. Any thread. */
static inline void cnk_search_note(atomic_uint *differences, unsigned difference) {
    if (differences && difference & ~atomic_load_explicit(differences, memory_order_relaxed))
        atomic_fetch_or(differences, difference);
}

/* Splits a field into ret[0], the field alone, and ret[1], its stand-in. Returns false if it has no stand-in. */
static inline bool cnk_search_field_split(const search_field *f, search_field ret[2]) {
    if (f->instead.part == PART_ANY) return false;
    ret[0] = *f;
    ret[0].instead.part = PART_ANY;
    ret[1] = ret[0];
    ret[1].part = f->instead.part;
    ret[1].path = f->instead.path;
    ret[1].as_text = false;
    return true;
}

/* Returns whether this part and path are the field's stand-in. */
static inline bool cnk_search_stands_in(const search_field *f, search_part part, cnk_text path) {
    return f->instead.part == part && cnk_text_equal(f->instead.path, path);
}

typedef enum search_kind {
    LEAF_WORDS,  /* the terms `texts`, one behind the other; or the term numbers[0] */
    LEAF_EXACT,  /* one of `texts` is the value, or a word of it; or one of `numbers` is its term */
    LEAF_PREFIX, /* the value, or a word, begins with texts[0] */
    LEAF_GLOB,   /* the value, or a word, matches the pattern texts[0] with * and ? */
    LEAF_EXISTS,
    LEAF_RANGE,
    LEAF_SPANS, /* the value is a time or an address in one of `spans`. If there are `texts`, it has one of these words */
    LEAF_IDS,
    LEAF_NAME,    /* the words `texts` stand in the path of a field, which may be empty */
    LEAF_EMPTY,   /* the term texts[0]: #null, #[] or #{} */
    LEAF_CONTAINS /* one of `texts` stands anywhere, also within a word */
} search_kind;

typedef enum search_scale { SCALE_NUMBER, SCALE_TIME, SCALE_ADDRESS, SCALE_TEXT } search_scale;

typedef struct search_bound {
    bool set, inclusive;
    cnk_text text;
    cnk_text word; /* the bound for a value's words; .p NULL: they do not count */
    cnk_decimal number;
    int64_t ms;
    uint8_t ip[IP_BYTES];
} search_bound;

typedef union search_span { /* both ends belong to it */
    struct {
        int64_t from_ms, to_ms;
    };
    struct {
        uint8_t first[IP_BYTES], last[IP_BYTES];
    };
} search_span;

typedef struct search_id {
    int32_t partition;
    int64_t offset;
} search_id;

typedef struct search_leaf {
    search_kind kind;
    search_field field;
    bool open;         /* WORDS, NAME: the last word may go on, and so may the number's term */
    bool fold;         /* EXACT, PREFIX, GLOB, CONTAINS: case does not matter, and the texts are in lower case */
    bool any_number;   /* PREFIX, GLOB: a number may meet it as it is written, whatever its term */
    size_t label;      /* WORDS: so many of them, which may be none, are in every record that has the field */
    cnk_text *texts;   /* WORDS, NAME: in lower case */
    size_t count;      /* of texts, or ids */
    cnk_text *numbers; /* WORDS, EXACT: the terms of the texts that are numbers */
    size_t number_count;
    cnk_text *spellings; /* of each number, if a string must have the same; else empty. NULL: none has one */
    search_id *ids;
    search_scale scale;
    search_bound low, high;
    bool or_times; /* RANGE of numbers: a time in ISO 8601 counts, too, by the bounds' `ms` */
    bool slashes;  /* RANGE: a time may be written as 2026/12/24 */
    bool any_time; /* SPANS of times: a number counts, too */
    const search_span *spans;
    size_t span_count;
    bool dotted;              /* EXACT, PREFIX, GLOB: a dotted word may meet it where none of its parts does */
    atomic_uint *differences; /* the query's, if values may add to them; else NULL */
    cnk_text written;         /* WORDS with `differences`: in lower case, with their punctuation */
} search_leaf;

typedef struct search_node {
    enum { NODE_LEAF, NODE_SOME, NODE_NOT } type;
    uint32_t leaf;
    uint32_t least, count; /* SOME: so many of so many have to match; 0 of 0: everything does */
    enum { SCORING_SUM, SCORING_BEST, SCORING_CONSTANT } scoring; /* of the children that match; constant: 1 */
    float boost;                                                  /* multiplies its score; 0: it is a filter */
    struct search_node *first, *last, *next;
    atomic_uint *stand_in; /* the query's differences, if only the stand-in of a field meets the node; else NULL */
} search_node;

enum { NEEDLE_BYTES_MAX = 32 };

typedef struct search_needle {
    uint8_t len, a, b; /* a, b: where its two rarest bytes are */
    bool number;       /* digits, perhaps with a point among them; b is the last that is not 0 */
    uint8_t want[NEEDLE_BYTES_MAX], mask[NEEDLE_BYTES_MAX];
} search_needle;

struct cnk_query {
    cnk_arena arena;
    search_leaf **leaves;
    uint32_t leaf_count;
    unsigned parts; /* a bit for each search_part that a leaf names */
    const search_node *root;
    uint32_t *scoring; /* the leaves that add to a score */
    uint32_t scoring_count;
    cnk_query_times times;
    /* A record without any of these does not match; 0: every one has to be judged. */
    search_needle needles[CNK_SCAN_NEEDLES_MAX];
    size_t needle_count;
    bool never;              /* no record can match */
    bool numeric_keys;       /* a key that is a binary number may match without a needle */
    bool numerals;           /* a needle may be a piece of a number or a time */
    bool contains;           /* a leaf is LEAF_CONTAINS */
    cnk_text key;            /* .p not NULL: a match must also have exactly these bytes as its key */
    cnk_text reading;        /* how its typed parts were read, for people */
    unsigned shadowed;       /* a bit for each name of cnk_query_shadowed */
    bool negates;            /* it has a NODE_NOT */
    atomic_uint differences; /* search_difference. The only member that changes while records are matched */
};

/* ---- build.c: all functions return NULL after an error, which stays in the builder, and take NULL for that -------- */

typedef struct search_builder {
    cnk_query *query;
    int64_t now_ms;
    int error;
    chronik_error *err;
    unsigned depth;
    bool documents;     /* the request came by /_documents */
    bool tells_strings; /* the text at hand is a string of Elasticsearch's languages: "1.1" does not find "1.10" */
    cnk_text zone_name; /* the last zone that was loaded */
    const struct time_zone *zone;
} search_builder;

/* Fails the builder with EINVAL and this message, unless it has failed already. Returns NULL. */
search_node *cnk_search_refuse(search_builder *b, const char *format, ...) CHRONIK_PRINTF(2, 3);
/* Notes that Elasticsearch may give another result, if the request came by /_documents. */
void cnk_search_differs(search_builder *b, search_difference difference);
/* Returns zeroed memory that lives as long as the query. */
void *cnk_search_take(search_builder *b, size_t size);
/* Makes a node that matches if at least `least` of its children do. It has no children yet. */
search_node *cnk_search_some(search_builder *b, uint32_t least);
/* Appends a child to a node. Does nothing if either is NULL. */
void cnk_search_add(search_node *some, search_node *child);
/* Makes the node require all the children that it has so far, and returns it. */
search_node *cnk_search_all(search_builder *b, search_node *some);
/* Makes a node of whose children one has to match, and the best one gives the score. */
search_node *cnk_search_best(search_builder *b);
/* Multiplies the node's boost by the number in `factor`, and returns the node. An invalid factor fails the builder. */
search_node *cnk_search_boost(search_builder *b, search_node *node, cnk_text factor);
/* Makes a node with a new leaf, which the caller completes. `field` is copied, and may be NULL. */
search_node *cnk_search_leaf(search_builder *b, search_kind kind, const search_field *field, search_leaf **ret_leaf);
/* Makes a node that matches if its child does not. */
search_node *cnk_search_not(search_builder *b, search_node *child);
/* Copies a text into the query, in lower case with `fold`. Returns "" after an error. */
cnk_text cnk_search_keep(search_builder *b, cnk_text text, bool fold);
/* Loads a time zone into the query, or reuses the last one. Returns false after an error. */
bool cnk_search_zone(search_builder *b, cnk_text name, const struct time_zone **ret_zone);
/* Parses a field's name, with an optional .keyword. Returns false after an error. */
bool cnk_search_field_read(search_builder *b, cnk_text name, search_field *ret_field);
/* Joins the conditions on a field and on its stand-in. `own` is a condition on two[0], and `other` the same on two[1],
 * which counts in records that lack two[0]. */
search_node *cnk_search_own_or(search_builder *b, const search_field two[2], search_node *own, search_node *other);

typedef struct search_words {
    bool phrase;                  /* all of it is one; else each part between blanks is */
    bool open;                    /* the last word may go on */
    bool all;                     /* else one of the parts will do */
    cnk_text least;               /* minimum_should_match; "": none */
    const struct time_zone *zone; /* of a time that names none */
    size_t label;                 /* so many bytes of a phrase are a field's name, perhaps: then each record has it */
} search_words;
/* Makes a condition on the words of a text, combined as `how` says. */
search_node *cnk_search_text(search_builder *b, const search_field *field, cnk_text text, const search_words *how);
/* Makes a condition of the kind EXACT, PREFIX, GLOB or CONTAINS on copies of the texts. */
search_node *cnk_search_exact(search_builder *b, search_kind kind, const search_field *field, const cnk_text *texts,
                              size_t count, bool fold);
/* Makes the condition that the text's words stand in a field's path. Also returns NULL if the text has no word. */
search_node *cnk_search_name(search_builder *b, cnk_text text, bool open, size_t label);
/* Makes the condition that the text stands anywhere in the field, in any case. An empty text is refused. */
search_node *cnk_search_contains(search_builder *b, const search_field *field, cnk_text text);
/* Makes the condition that the field, or its stand-in, has a value. */
search_node *cnk_search_exists(search_builder *b, const search_field *field);
/* Makes the condition that the field of this name has a value. Below /_documents, every record has an _id. */
search_node *cnk_search_exists_named(search_builder *b, cnk_text name);
/* Makes the condition that a record has one of these ids. An id is {partition}-{offset}, or else a key. */
search_node *cnk_search_ids(search_builder *b, const cnk_text *ids, size_t count);
typedef struct search_limits { /* .p NULL: none */
    cnk_text above, from, below, to;
    cnk_text zone;
    cnk_text format; /* with one, the bounds are times */
    bool lenient;    /* a mistyped time matches nothing, and is no error */
    bool fold;       /* beside words, the bounds count in lower case */
    bool has_number; /* a bound is a number of JSON, so it is not meant as text */
} search_limits;
/* Makes the condition that the field's value lies within the limits. */
search_node *cnk_search_range(search_builder *b, const search_field *field, const search_limits *limits);
/* Reads minimum_should_match, such as "2", "-1" or "75%", for `count` clauses. Returns false after an error. */
bool cnk_search_least(search_builder *b, cnk_text text, uint32_t count, uint32_t *ret_least);

/* ---- equal.c ----------------------------------------------------------------------------------------------------- */

/* Widens `node`, so that it also matches a value that is one of these times or addresses in another spelling, or lies
 * in one of these days or networks. */
search_node *cnk_search_or_equal(search_builder *b, const search_field *field, const cnk_text *texts, size_t count,
                                 search_node *node);
/* Makes the condition of Elasticsearch's `match`: the words; or a time or an address; on FIELD.keyword the whole
 * value. */
search_node *cnk_search_value(search_builder *b, const search_field *field, cnk_text text, const search_words *how);

/* ---- the languages ------------------------------------------------------------------------------------------------- */

typedef struct search_syntax {
    cnk_query_syntax syntax;
    const search_field *fields; /* where no field is named */
    size_t field_count;
    bool all; /* default_operator */
    bool lenient;
    cnk_text zone;
} search_syntax;
/* Builds the tree of a query in Elasticsearch's JSON language (dsl.c). */
search_node *cnk_search_dsl(search_builder *b, const cnk_json_value *query);
/* Builds the tree of a query_string or a simple_query_string (string.c). */
search_node *cnk_search_string(search_builder *b, cnk_text text, const search_syntax *syntax);
/* Builds the tree of a text that a person typed, and notes how it was read (plain.c). An empty text matches
 * everything. */
search_node *cnk_search_plain(search_builder *b, cnk_text text);

/* ---- match.c ------------------------------------------------------------------------------------------------------- */

/* Returns whether the matcher's current record meets the leaf. */
static inline bool cnk_search_is_met(const cnk_matcher *m, uint32_t leaf) {
    return (m->met[leaf / 64] >> (leaf % 64)) & 1;
}
/* Returns whether the condition looks at the values of this field; for LEAF_NAME, whether the field meets it. */
bool cnk_search_looks_at(const search_leaf *leaf, search_part part, cnk_text path);
/* Returns whether the node matches, by the leaves that the matcher has found to be met. */
bool cnk_search_decide(const cnk_matcher *m, const search_node *node);
/* Returns whether the score depends on how often a record meets the leaf. */
static inline bool cnk_search_counts(const search_leaf *leaf) { return leaf->kind == LEAF_WORDS && !leaf->open; }
/* Returns how often the value meets the leaf, or 0 if the score does not depend on that or the field is another one. */
uint32_t cnk_search_times(const search_leaf *leaf, search_part part, cnk_text path, cnk_text value);
/* Compares two texts byte by byte, like memcmp. A prefix comes before the longer text. */
int cnk_search_compare_texts(cnk_text a, cnk_text b);
/* Tests a value of the leaf's field. Returns 1 if it meets the leaf, 0 if not, or ENOMEM. */
int cnk_search_meets(const search_leaf *leaf, cnk_matcher *m, cnk_text value);
/* Matches like cnk_query_match. Unless `known` is NULL, its values stand for the record's key, value and headers. */
int cnk_search_match(const cnk_query *query, cnk_matcher *m, const cnk_search_place *place, const cnk_record *record,
                     const cnk_values *known);
/* Returns whether the time lies within the bounds of a range. */
static inline bool cnk_search_time_is_in(const search_leaf *range, int64_t ms) {
    return (!range->low.set || ms > range->low.ms || (ms == range->low.ms && range->low.inclusive)) &&
           (!range->high.set || ms < range->high.ms || (ms == range->high.ms && range->high.inclusive));
}

/* ---- aggs.c, order.c: what they look at ---------------------------------------------------------------------------- */

/* Gives each field, and the condition that names it, if one does. False ends it, and is returned. */
typedef bool search_field_visit(void *arg, const search_field *field, const search_leaf *leaf);
/* Visits each field that the aggregations or their filters read. Returns false if `visit` did. */
bool cnk_aggs_fields(const cnk_aggs *aggs, search_field_visit *visit, void *arg);
/* Returns the query of the aggregations' filter `i`, or NULL if there are no more. */
const cnk_query *cnk_aggs_filter(const cnk_aggs *aggs, uint32_t i);
/* Visits the field of each sort key. Returns false if `visit` did, or if a key is the score. */
bool cnk_order_fields(const cnk_order *order, search_field_visit *visit, void *arg);
/* Returns a rank's value for the first key, which is no score. `p` is NULL if the value is missing. */
cnk_text cnk_order_first_value(const char *rank);
/* Compares a value with a rank by the first key, which is no score. The result is negative if `value` comes first. */
int cnk_order_compare_first(const cnk_order *order, cnk_text value, const char *rank);

/* ---- needle.c ------------------------------------------------------------------------------------------------------ */

/* Finds the query's needles: byte sequences of which every match has one. It sets none if there is no small set of
 * them. */
void cnk_search_needles_make(cnk_query *query);
/* Returns the first place from p on where a needle may stand, or an escape that could hide one; `end`: there is none.
 * `places` keeps from call to call where each is found next, so that nothing is looked through twice; all are NULL at
 * first. */
const uint8_t *cnk_search_needles_find(const cnk_query *query, const uint8_t *places[CNK_SCAN_NEEDLES_MAX + 1],
                                       const uint8_t *p, const uint8_t *end);
/* Returns false if the needles rule out a match in these bytes. CNK_QUERY_PADDING_BYTES must follow the bytes. */
bool cnk_search_needles_in(const cnk_query *query, const uint8_t *p, size_t len);

/* Returns whether the key is a binary number that may match without a needle. */
static inline bool cnk_search_key_may_match(const cnk_query *query, const cnk_record *r) {
    return query->numeric_keys && (r->key_len == 4 || r->key_len == 8) &&
           !cnk_text_is_plain((cnk_text){(const char *)r->key, (size_t)r->key_len});
}

#endif
