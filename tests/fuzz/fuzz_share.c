/* What nodes tell each other for a search. Byte 0 chooses: even, a question; odd, an answer to one of the searches below. Either is refused, or
 * leaves a search whose answer can be written. */
#include <string.h>

#include "node/runtime/runtime.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "search/query/hits.h"
#include "search/query/parse.h"
#include "search/query/query.h"
#include "search/query/rpc.h"
#include "sim/io_sim.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *const bodies[] = {
    "{\"size\":2,\"_chronik\":{\"bars\":true,\"ends\":true}}", "{\"sort\":[\"n\",\"_score\"]}",
    "{\"size\":0,\"aggs\":{\"t\":{\"terms\":{\"field\":\"k\"},\"aggs\":{\"d\":{\"date_histogram\":{\"field\":"
    "\"timestamp\","
    "\"calendar_interval\":\"month\",\"min_doc_count\":1}},\"s\":{\"stats\":{\"field\":\"n\"}}}}}}"};

static void take_answer(query_search *s, const char *body, cnk_reader *r) {
    CNK_ASSERT(cnk_query_read_request(s, &(search_request){.body = cnk_text_of(body)}, NULL) == 200);
    search_target *target = s->targets = cnk_calloc(1, sizeof *s->targets);
    target->topic = cnk_text_of("t");
    s->target_count = 1;
    const int rc = cnk_query_subquery_take(s, &(search_share){.targets = &target, .count = 1}, r);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EPROTO || rc == CHRONIK_ETOOLARGE);
    if (rc == 0) cnk_query_answer(s);
    CNK_ASSERT(s->page.count <= s->page.wanted && s->answer.error == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static cnk_runtime_shard shard;
    static cnk_runtime rt = {.shards = &shard};
    cnk_query_service searches;
    if (size == 0) return 0;
    if (!rt.io) rt.io = sim_world_io(sim_world_new(sim_disk_new(1, NULL), NULL)); /* for its clock */
    cnk_query_service_init(&searches, &rt);
    query_search *s = cnk_query_search_new(&searches, NULL, NULL, SEARCH_HITS);
    cnk_reader r = cnk_reader_of(data + 1, size - 1);
    if (data[0] % 2)
        take_answer(s, bodies[(size_t)data[0] / 2 % (sizeof bodies / sizeof bodies[0])], &r);
    else if (cnk_query_subquery_read(s, &r) == 0)
        cnk_query_subquery_answer(s, &s->answer);
    cnk_query_search_free(s);
    return 0;
}
