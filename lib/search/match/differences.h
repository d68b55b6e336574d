/* The reasons for which Elasticsearch may give another result, below /_documents. A query notes some when it is built, and others
 * when a value meets one of its conditions. Any thread. */
#ifndef CNK_SEARCH_DIFFERENCES_H
#define CNK_SEARCH_DIFFERENCES_H

#include "search/match/search.h"

typedef enum search_difference { /* nodes exchange these bits */
                                 DIFFERS_IN_ORDER = 1 << 0,
                                 DIFFERS_IN_SCORES = 1 << 1,
                                 DIFFERS_IN_WORDS = 1 << 2,
                                 DIFFERS_IN_WHOLE_VALUES = 1 << 3,
                                 DIFFERS_IN_PREFIXES = 1 << 4,
                                 DIFFERS_IN_CASE = 1 << 5,
                                 DIFFERS_IN_MILLISECONDS = 1 << 6,
                                 DIFFERS_IN_TYPES = 1 << 7,
                                 DIFFERS_IN_SEVERAL_FIELDS = 1 << 8,
                                 DIFFERS_IN_NAMES_OF_FIELDS = 1 << 9,
                                 DIFFERS_IN_ALL_FIELDS = 1 << 10,
                                 DIFFERS_IN_SUB_FIELDS = 1 << 11,
                                 DIFFERS_IN_TERMS = 1 << 12,
                                 DIFFERS_IN_EMPTY_BUCKETS = 1 << 13,
                                 DIFFERS_IN_ESTIMATES = 1 << 14,
                                 DIFFERS_IN_EMPTY_RESULTS = 1 << 15,
                                 DIFFERS_IN_OPERATOR = 1 << 16
} search_difference;

/* Returns the differences of a query, its aggregations and its order, by the records that they have met so far. The last two may be NULL. */
unsigned cnk_query_differences(const cnk_query *query, const cnk_aggs *aggs, const cnk_order *order);
/* Returns the differences of the aggregations' final results. */
unsigned cnk_aggs_differences(const cnk_aggs *aggs);
/* Returns the differences of an order, by the records that it and its forks have ranked. */
unsigned cnk_order_differences(const cnk_order *order);
/* Returns whether a dotted word may meet a condition of the query or of the filters of `aggs`, which may be NULL. */
bool cnk_query_takes_dotted_words(const cnk_query *query, const cnk_aggs *aggs);

#endif
