/* What members of a group exchange. The input is cut into the subscriptions of three members; a leader divides the topics' partitions.
 * Each partition goes to one member, or to none where nobody subscribes to its topic; and each assignment can be read. The whole input is
 * read as an assignment, too. */
#include <string.h>

#include "node/client/consumer_protocol.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MEMBERS = 3, PARTITIONS = 7, TOPICS = 256 };

static int32_t partitions_of(void *arg, cnk_text topic) {
    (void)arg;
    return topic.len == 1 ? PARTITIONS : topic.len == 2 ? 1 : 0;
}

typedef struct given {
    unsigned times[TOPICS][PARTITIONS];
} given;

static int note(void *arg, cnk_text topic, int32_t partition) {
    given *g = arg;
    CNK_ASSERT(partition >= 0 && partition < partitions_of(NULL, topic));
    if (topic.len == 1) g->times[(uint8_t)topic.p[0]][partition]++;
    return 0;
}

static int pass(void *arg, cnk_text topic, int32_t partition) {
    *(uint64_t *)arg += topic.len + (uint32_t)partition;
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_coord_member members[MEMBERS] = {{.id = {"b", 1}}, {.id = {"a", 1}}, {.id = {"c", 1}}};
    uint64_t sum = 0;
    given g;
    cnk_arena arena;
    (void)cnk_client_assignment_read((cnk_text){(const char *)data, size}, pass, &sum);
    for (size_t i = 0, at = 0; i < MEMBERS; i++) {
        const size_t left = size - at, len = i == MEMBERS - 1 || left == 0 ? left : data[at] < left ? data[at] : left;
        members[i].metadata = (cnk_text){(const char *)data + at, len};
        at += len;
    }
    memset(&g, 0, sizeof g);
    cnk_arena_init(&arena, 1024, 0);
    if (cnk_client_range_assign(&arena, members, MEMBERS, partitions_of, NULL) == 0) {
        for (size_t i = 0; i < MEMBERS; i++)
            CNK_ASSERT(cnk_client_assignment_read(members[i].assignment, note, &g) == 0);
        for (size_t t = 0; t < TOPICS; t++)
            for (size_t p = 0; p < PARTITIONS; p++) CNK_ASSERT(g.times[t][p] == g.times[t][0] && g.times[t][p] <= 1);
    }
    cnk_arena_free(&arena);
    return 0;
}
