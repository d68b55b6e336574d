/* The top hits, and the response. */
#ifndef CNK_QUERY_HITS_H
#define CNK_QUERY_HITS_H

#include "query/query.h"

/* `rank` is by page->order. The decoder has found the record's schemas. 0 or ENOMEM. */
int cnk_query_hits_offer(search_page *page, const search_target *target, const cnk_record *record, cnk_decoder *decoder,
                         cnk_text rank, float score);
int cnk_query_hits_offer_hit(search_page *page, const search_hit *hit); /* with its value as it is; it is copied */
void cnk_query_hits_cut(search_page *page, size_t count);               /* hits behind so many may be missing */
int cnk_query_hits_take_bare(search_page *page, search_hit ***ret_hits, size_t *ret_count); /* off the page. ENOMEM */
/* What the target's records below the offset must score to get onto a full page whose first key is the score. */
cnk_bar cnk_query_hits_bar(const search_page *page, const search_target *target, int64_t below);
const search_hit *cnk_query_hits_last(const search_page *page); /* a new hit has to come before it; NULL: any will do */
/* Gives a task's page the order, the size and the last hit of the search's. ENOMEM. */
int cnk_query_hits_follow(search_page *part, const search_page *page);
int cnk_query_hits_join(search_page *page, search_page *part); /* moves the hits. ENOMEM */
void cnk_query_hits_clear(search_page *page);
void cnk_query_hits_free(search_page *page);
void cnk_query_answer(query_search *s); /* writes s->answer; in a job */
bool cnk_query_is_whole(const query_search *s);
int cnk_query_target_error(const query_search *s, const search_target *target); /* why hits of it may be missing */
const char *cnk_query_failure_text(int error);                                  /* of a target; a constant */
void cnk_query_error_put(cnk_writer *to, int status, const char *text);
void cnk_query_error_put_as(cnk_writer *to, int status, const char *type, const char *text);

/* Writes the bytes as the string `name`, or as `coded_name` in base64 if they are not UTF-8. NULL gives null. */
void cnk_query_bytes_put(cnk_writer *to, const char *name, const char *coded_name, const uint8_t *p, size_t len);
/* Writes a header's value as an element of an array: a string, null, or {"base64": …}. */
void cnk_query_header_bytes_put(cnk_writer *to, const uint8_t *bytes, int32_t len);

#endif
