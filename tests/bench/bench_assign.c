/* The assignors' CPU time for 1,000 members and 50,000 partitions: a first target, and the one after a member has joined.
 * With different subscriptions, each member has a random half of the 100 topics. */
#include <stdio.h>
#include <time.h>

#include "broker/coord/assignor.h"
#include "platform/base/assert.h"
#include "platform/base/map.h"

enum { MEMBERS = 1000, TOPICS = 100, PARTITIONS = 500 };

static void measure(const char *name, cnk_assignor assignor, cnk_assign *a) {
    size_t least = SIZE_MAX, most = 0, moved = 0, total = 0;
    const clock_t begun = clock();
    CNK_ASSERT(assignor(a) == 0);
    const double ms = 1000.0 * (double)(clock() - begun) / CLOCKS_PER_SEC;
    for (cnk_assign_member *m = a->members; m < a->members + a->member_count; m++) {
        if (m->target.count < least) least = m->target.count;
        if (m->target.count > most) most = m->target.count;
        total += m->target.count;
        moved += m->old.count - cnk_assignment_common(m->old, m->target);
        m->old = m->target;
    }
    CNK_ASSERT(total == a->partition_count);
    printf("%-34s %4u members: %6.2f ms, %zu to %zu partitions each, %zu moved\n", name, a->member_count, ms, least,
           most, moved);
}

static void run(const char *name, cnk_assignor assignor, bool equal) {
    static cnk_assign_topic topics[TOPICS];
    static cnk_assign_member members[MEMBERS];
    static uint32_t subscriptions[MEMBERS][TOPICS];
    cnk_arena arena;
    cnk_assign a = {{&arena, 0}, topics, members, TOPICS, MEMBERS - 1, TOPICS * PARTITIONS};
    cnk_arena_init(&arena, 4096, 0);
    for (uint32_t t = 0; t < TOPICS; t++) topics[t] = (cnk_assign_topic){{{(uint8_t)t}}, PARTITIONS, t * PARTITIONS};
    for (uint32_t m = 0; m < MEMBERS; m++) {
        members[m] = (cnk_assign_member){.topics = subscriptions[m]};
        for (uint32_t t = 0; t < TOPICS; t++)
            if (equal || cnk_hash_u64(m * TOPICS + t) % 2) subscriptions[m][members[m].topic_count++] = t;
    }
    for (; a.member_count <= MEMBERS; a.member_count++) measure(name, assignor, &a);
    cnk_arena_free(&arena);
}

int main(void) {
    run("range", cnk_assign_range, true);
    run("uniform", cnk_assign_uniform, true);
    run("uniform, different subscriptions", cnk_assign_uniform, false);
    return 0;
}
