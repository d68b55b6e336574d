/* Several searches in one request (_msearch). Shard 0's thread. */
#ifndef CNK_ELASTIC_MSEARCH_H
#define CNK_ELASTIC_MSEARCH_H

#include "node/dispatch/api.h"
#include "platform/http/server.h"
#include "search/query/query.h"

struct search_many {
    cnk_http_request request; /* as each search sees it */
    cnk_text content;         /* the connection's, as long as it waits */
    size_t at, count;
    char index[SEARCH_INDEX_TEXT]; /* of the path; "": all */
    bool documents;
    char address[256];            /* of the search at hand */
    size_t shared_len;            /* so much of it comes from the request's address */
    cnk_reservation *reservation; /* of the search that has just ended, while the next begins; NULL at first */
    cnk_writer answer;
    uint64_t begun_ns;
};

search_many *cnk_elastic_msearch_new(const cnk_http_request *r, const char *index); /* NULL: no memory */
void cnk_elastic_msearch_free(search_many *many);                                   /* NULL-safe */
/* Takes the parameters that hold for each search. EINVAL with a sentence. */
int cnk_elastic_msearch_read_address(search_many *many, cnk_http_request *r, chronik_error *err);
/* The next search: `request` has it, and `index` where to look; or *ret_status says that it is wrong. False: there is none, and `answer` is whole. */
bool cnk_elastic_msearch_next(search_many *many, char *index, size_t size, int *ret_status, chronik_error *err);
void cnk_elastic_msearch_take(search_many *many, int status, const cnk_writer *answer);
void cnk_elastic_msearch_refuse(search_many *many, int status, const char *why);

#endif
