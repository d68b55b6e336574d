/* Keeps the top hits of a search on a page of bounded size, and writes the response. One thread at a time. */
#ifndef CNK_QUERY_HITS_H
#define CNK_QUERY_HITS_H

#include "search/query/query.h"

/* Copies a record onto the page if it belongs among the top hits. `rank` is by page->order. The decoder has found the
 * record's schemas. 0 or ENOMEM. */
int cnk_query_hits_offer(search_page *page, const search_target *target, const cnk_record *record, cnk_decoder *decoder,
                         cnk_text rank, float score);
/* Copies a finished hit onto the page if it belongs there, and does not cut its value. Returns 0 or ENOMEM. */
int cnk_query_hits_offer_hit(search_page *page, const search_hit *hit);
/* Makes room for a second record of a requested key, if it has the timestamp of the first. Call it before the offer. */
void cnk_query_hits_admit_tie(query_search *s, const search_hit *hit);
/* Limits the page to its first `count` hits, and marks it as cut, since later ones may be missing. */
void cnk_query_hits_cut(search_page *page, size_t count);
/* Takes the bare hits off the page. The caller owns them and their array. Returns 0 or ENOMEM. */
int cnk_query_hits_take_bare(search_page *page, search_hit ***ret_hits, size_t *ret_count);
/* Returns the score that the target's records below the offset need to get onto a full page whose first key is the
 * score. */
cnk_bar cnk_query_hits_bar(const search_page *page, const search_target *target, int64_t below);
/* Returns the hit that a new one has to precede, or NULL if any hit gets a place. */
const search_hit *cnk_query_hits_last(const search_page *page);
/* Gives a task's page the order, the size and the last hit of the search's. ENOMEM. */
int cnk_query_hits_follow(search_page *part, const search_page *page);
/* Moves the hits of `part` to `page`, and leaves `part` empty. Returns 0 or ENOMEM. */
int cnk_query_hits_join(search_page *page, search_page *part);
/* Frees the hits, and keeps the page usable. */
void cnk_query_hits_clear(search_page *page);
/* Frees the page's hits, its bar and its order. */
void cnk_query_hits_free(search_page *page);
/* Sorts the hits, and writes s->answer and s->status. It runs in a job. */
void cnk_query_answer(query_search *s);
/* Returns whether the search has covered all records of all targets, so that its count is exact. */
bool cnk_query_is_whole(const query_search *s);
/* Returns the error for which hits of the target may be missing, or 0. */
int cnk_query_target_error(const query_search *s, const search_target *target);
/* Returns a constant text that explains a target's error. */
const char *cnk_query_failure_text(int error);
/* Writes an error in Elasticsearch's form, with a type that fits the status. */
void cnk_query_error_put(cnk_writer *to, int status, const char *text);
/* Writes an error in Elasticsearch's form, with the given type. */
void cnk_query_error_put_as(cnk_writer *to, int status, const char *type, const char *text);

/* Writes the bytes as the string `name`, or as `coded_name` in base64 if they are not UTF-8. NULL gives null. */
void cnk_query_bytes_put(cnk_writer *to, const char *name, const char *coded_name, const uint8_t *p, size_t len);
/* Writes a header's value as an element of an array: a string, null, or {"base64": …}. */
void cnk_query_header_bytes_put(cnk_writer *to, const uint8_t *bytes, int32_t len);

#endif
