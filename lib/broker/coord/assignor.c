/* The assignors' common parts, and the assignor `range`. Any thread. */
#include "broker/coord/assignor.h"

#include <stdlib.h>

static int by_name(const void *a, const void *b) {
    const cnk_assign_member *x = a, *y = b;
    if (x->instance_id.p && y->instance_id.p) return cnk_names_compare(x->instance_id, y->instance_id);
    return x->instance_id.p ? -1 : y->instance_id.p ? 1 : cnk_names_compare(x->id, y->id);
}

void cnk_assign_sort_members(cnk_assign *a) { qsort(a->members, a->member_count, sizeof *a->members, by_name); }

static int by_id(const void *id, const void *topic) {
    return memcmp(id, &((const cnk_assign_topic *)topic)->id, sizeof(cnk_uuid));
}

uint32_t cnk_assign_topic_index(const cnk_assign *a, const cnk_uuid *id) {
    const cnk_assign_topic *found = bsearch(id, a->topics, a->topic_count, sizeof *a->topics, by_id);
    return found ? (uint32_t)(found - a->topics) : CNK_ASSIGN_NOBODY;
}

uint32_t *cnk_assign_owners(cnk_assign *a) {
    uint32_t *owners = cnk_copier_array(&a->memory, a->partition_count, sizeof *owners);
    for (uint32_t i = 0; owners && i < a->partition_count; i++) owners[i] = CNK_ASSIGN_NOBODY;
    return owners;
}

int cnk_assign_targets(cnk_assign *a, const uint32_t *owners) {
    cnk_assigned *room = cnk_copier_array(&a->memory, a->partition_count, sizeof *room);
    uint32_t *counts = cnk_copier_array(&a->memory, a->member_count, sizeof *counts);
    if (a->memory.error) return a->memory.error;
    for (uint32_t i = 0; i < a->partition_count; i++)
        if (owners[i] != CNK_ASSIGN_NOBODY) counts[owners[i]]++;
    for (uint32_t i = 0; i < a->member_count; room += counts[i++]) a->members[i].target = (cnk_assignment){room, 0};
    for (const cnk_assign_topic *t = a->topics; t < a->topics + a->topic_count; t++)
        for (uint32_t p = 0; p < t->partitions; p++) {
            if (owners[t->first + p] == CNK_ASSIGN_NOBODY) continue;
            cnk_assignment *target = &a->members[owners[t->first + p]].target;
            target->at[target->count++] = (cnk_assigned){t->id, (int32_t)p, 0};
        }
    return 0;
}

/* Each topic is cut into one range for each subscriber. So topics of equal size and with the same subscribers are
 * copartitioned, and static members keep their ranges. */
int cnk_assign_range(cnk_assign *a) {
    struct {
        uint32_t subscribers, next;
    } *left = cnk_copier_array(&a->memory, a->topic_count, sizeof *left);
    uint32_t *owners = cnk_assign_owners(a);
    if (owners == NULL) return CHRONIK_ENOMEM;
    for (uint32_t m = 0; m < a->member_count; m++)
        for (uint32_t i = 0; i < a->members[m].topic_count; i++) left[a->members[m].topics[i]].subscribers++;
    for (uint32_t m = 0; m < a->member_count; m++)
        for (uint32_t i = 0; i < a->members[m].topic_count; i++) {
            const uint32_t t = a->members[m].topics[i], subscribers = left[t].subscribers--;
            uint32_t share = (a->topics[t].partitions - left[t].next + subscribers - 1) / subscribers;
            while (share-- > 0) owners[a->topics[t].first + left[t].next++] = m;
        }
    return cnk_assign_targets(a, owners);
}
