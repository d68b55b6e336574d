/* A search's body, a line break, and a record's value. The request is refused, or the response with that record as its hit is JSON in UTF-8.
 * It still is with the value as filter_path. */
#include <stdio.h>
#include <string.h>

#include "search/elastic/shape.h"
#include "platform/base/assert.h"
#include "search/query/document.h"
#include "search/query/hits.h"
#include "search/query/parse.h"
#include "sim/io_sim.h"

#define MAPPINGS "{\"properties\":{\"k\":{\"type\":\"keyword\",\"fields\":{\"w\":{\"type\":\"text\"}}}}}"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const cnk_writer *answer) {
    cnk_json json;
    CNK_ASSERT(answer->error == 0 && cnk_query_is_utf8(answer->data, answer->len));
    cnk_json_open(&json, answer->data, answer->len);
    for (cnk_json_type type; (type = cnk_json_next(&json)) != CNK_JSON_END;) CNK_ASSERT(type != CNK_JSON_ERROR);
}

static void respond(query_search *s, const cnk_record *record) {
    char query[2048];
    s->targets = cnk_calloc(1, sizeof *s->targets);
    s->targets[s->target_count++] = (search_target){.topic = cnk_text_of("t"), .has_documents = true};
    s->page.query = s->query;
    CNK_ASSERT(cnk_query_hits_offer(&s->page, s->targets, record, &s->decoding.decoder, (cnk_text){NULL, 0}, 0) == 0);
    cnk_query_answer(s);
    check(&s->answer);
    snprintf(query, sizeof query, "filter_path=%.*s", (int)record->value_len, (const char *)record->value);
    cnk_elastic_shape(query, 200, &s->answer);
    check(&s->answer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const search_answer kinds[] = {SEARCH_HITS, SEARCH_FIELDS, SEARCH_FIELD_CAPS};
    static cnk_runtime_shard shard;
    static cnk_runtime rt = {.shards = &shard};
    cnk_query_service searches;
    const uint8_t *line = size ? memchr(data, '\n', size) : NULL;
    if (!line) return 0;
    if (!rt.io) rt.io = sim_world_io(sim_world_new(sim_disk_new(1, NULL), NULL)); /* for its clock */
    cnk_query_service_init(&searches, &rt);
    const int32_t len = (int32_t)(data + size - line - 1);
    const cnk_record record = {.key = line + 1, .key_len = len % 16, .value = line + 1, .value_len = len};
    for (size_t i = 0; i < 2 * sizeof kinds / sizeof kinds[0]; i++) {
        const search_request request = {.address = cnk_text_of(i % 2 ? SEARCH_DOCUMENTS_PARAMETER : ""),
                                        .body = {(const char *)data, (size_t)(line - data)},
                                        .mappings = cnk_text_of(MAPPINGS)};
        query_search *s = cnk_query_search_new(&searches, NULL, NULL, kinds[i / 2]);
        const bool read = cnk_query_read_request(s, &request, NULL) == 200;
        if (read && !s->page.order && !s->aggs && !s->targets) respond(s, &record); /* fuzz_share.c has the others */
        cnk_query_search_free(s);
    }
    return 0;
}
