/* Matches patterns against the names of fields. A response shows a field under a name that finds it in a query. Any
 * thread. */
#ifndef CNK_QUERY_NAMES_H
#define CNK_QUERY_NAMES_H

#include <stdbool.h>

#include "platform/base/bytes.h"

enum {
    SEARCH_PATH_MAX = 1024, /* bytes; no query can name a longer path */
    SEARCH_NAME_MAX = SEARCH_PATH_MAX + sizeof "headers..keyword"
};

typedef enum search_time_format {
    TIME_AS_WRITTEN,
    TIME_ISO,
    TIME_ISO_NANOS,
    TIME_MILLIS,
    TIME_SECONDS,
    TIME_OTHER /* search/match/date_format.h writes it */
} search_time_format;

typedef struct search_fragments { /* the options of `highlight` */
    cnk_text pre_tag, post_tag;
    size_t bytes, count; /* count 0: whole values */
    bool any_field, html;
} search_fragments;

typedef struct search_pattern { /* fields that a request names */
    cnk_text text;              /* a * is any text */
    search_time_format format;
    bool doc_values; /* it stands in docvalue_fields */
    cnk_text other_format;
    search_fragments fragments;
    struct search_pattern *next;
} search_pattern;

typedef enum search_origin { ORIGIN_PLACE, ORIGIN_TIME, ORIGIN_KEY, ORIGIN_HEADER, ORIGIN_VALUE } search_origin;

/* Goes through the spellings of one field that the patterns ask for: user.id, value.user.id, and both with .keyword. */
typedef struct search_names {
    const search_pattern *patterns;
    search_origin origin;
    cnk_text path;    /* shorter than SEARCH_PATH_MAX. Of a header, the key, the time or the place: its name */
    bool has_keyword; /* a * also finds FIELD.keyword */
    bool documents;   /* a value's field keeps its short name, also where a part of the record has that name */
    unsigned next;    /* 0 at first */
    /* the spelling at hand */
    cnk_text name;
    bool keyword;
    const search_pattern *pattern;
    char room[SEARCH_NAME_MAX];
} search_names;

/* Moves to the next spelling that a pattern asks for. Returns false if there are no more. */
bool cnk_query_names_next(search_names *names);
/* Returns whether the whole name matches the pattern, in which * stands for any text. */
bool cnk_query_name_matches(cnk_text pattern, cnk_text name);

#endif
