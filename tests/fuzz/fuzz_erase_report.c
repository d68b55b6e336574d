/* The reports of an erasure that other nodes send. The halves of the input are two of them. Their sum is JSON in UTF-8, and it is
 * complete only if both nodes have finished this erasure without a remain. */
#include <string.h>

#include "broker/erase/round.h"
#include "platform/base/assert.h"
#include "platform/base/json.h"
#include "search/query/document.h"

enum { NODES = 2, ID = 1 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const cnk_writer *body, bool complete) {
    const cnk_json_value *sum = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, SIZE_MAX);
    CNK_ASSERT(body->error == 0 && cnk_query_is_utf8(body->data, body->len));
    for (size_t i = 0; i < body->len; i++) CNK_ASSERT(body->data[i] >= ' ' || body->data[i] == '\n');
    CNK_ASSERT(cnk_json_tree(body->data, body->len, &arena, NULL, &sum) == 0);
    CNK_ASSERT(cnk_json_member(sum, "nodes")->count == NODES);
    CNK_ASSERT(cnk_json_member(sum, "complete")->type == (complete ? CNK_JSON_TRUE : CNK_JSON_FALSE));
    /* An erasure that has ended is complete, or it says why not. */
    if (cnk_json_is(cnk_json_member(sum, "state"), "done"))
        CNK_ASSERT((cnk_json_member(sum, "remains")->count == 0) == complete);
    cnk_arena_free(&arena);
}

static bool is_clean(const uint8_t *data, size_t size) {
    cnk_reader r = cnk_reader_of(data, size);
    const uint64_t id = cnk_read_le64(&r);
    const uint8_t step = cnk_read_u8(&r);
    (void)cnk_read_bytes(&r, 9);
    const uint64_t unlisted = cnk_read_le64(&r);
    (void)cnk_read_text(&r);
    while (!r.error && cnk_reader_left(&r) > 0) {
        (void)cnk_read_le32(&r);
        if (!cnk_text_is(cnk_read_text(&r), ERASE_WARNING)) return false;
        (void)cnk_read_text(&r);
    }
    return !r.error && id == ID && step == ERASE_DONE && unlisted == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const size_t half = size / NODES;
    bool complete = true;
    cnk_writer body;
    if (half == 0) return 0;
    cnk_erase_round *round = cnk_calloc(1, sizeof *round + NODES * sizeof *round->reports);
    *round = (cnk_erase_round){.id = ID, .count = NODES};
    for (size_t i = 0; i < NODES; i++) {
        erase_report *report = &round->reports[i];
        *report = (erase_report){.round = round, .node = (int32_t)i + 1};
        cnk_writer_growing(&report->bytes, 0);
        cnk_write_bytes(&report->bytes, data + i * half, half);
        cnk_erase_report_read(report);
        complete &= is_clean(data + i * half, half);
    }
    cnk_writer_growing(&body, 0);
    cnk_erase_round_write(round, &body);
    check(&body, complete);
    cnk_writer_free(&body);
    cnk_erase_round_free(round);
    return 0;
}
