/* Groups: found, made, removed, counted. One is there while it has a record, offsets, or members.
 * A tombstone removes only its own record, so a group that changes its type keeps its offsets.
 *
 * Owner: the instance's shard. */
#include "broker/coord/parts.h"

#include "broker/coord/ids.h"
#include "platform/base/assert.h"

#ifdef CNK_TEST_HOOKS
int32_t cnk_coord_first_generation;
#endif

cnk_group *cnk_groups_find(const cnk_groups *m, cnk_text id) { return cnk_map_get_bytes(&m->groups, id.p, id.len); }

int cnk_groups_make(cnk_groups *m, cnk_text id, cnk_group **ret_group) {
    cnk_group *g = cnk_groups_find(m, id);
    if (g == NULL) {
        if (m->groups.count >= CNK_GROUPS_MAX) return CHRONIK_EAGAIN;
        CNK_ASSERT(id.len <= INT16_MAX);
        g = cnk_calloc(1, sizeof *g + id.len);
        if (g == NULL) return CHRONIK_ENOMEM;
        g->groups = m;
        g->generation = CNK_COORD_FIRST_GENERATION;
        g->state_ms = -1;
        g->id_len = (uint16_t)id.len;
        memcpy(g->id, id.p, id.len);
        cnk_list_init(&g->members);
        cnk_list_init(&g->pending_members);
        if (cnk_map_put_bytes(&m->groups, g->id, g->id_len, g) != 0) {
            cnk_free(g);
            return CHRONIK_ENOMEM;
        }
        g->holder = m->creator;
        m->creator = CNK_HOLDER_ANYBODY;
        cnk_coord_id_count(m->shard, g->holder, g->id_len, 1);
        cnk_list_push_back(&m->order, &g->node);
        cnk_counter_add(&m->shard->groups[g->state], 1);
    }
    *ret_group = g;
    return 0;
}

void cnk_group_state_set(cnk_group *g, cnk_coord_state to) {
    cnk_coord_shard *shard = g->groups->shard;
    cnk_counter_sub(&shard->groups[g->state], 1);
    cnk_counter_add(&shard->groups[to], 1);
    g->state = to;
}

void cnk_group_topic_free(cnk_group_topic *t) {
    cnk_group_offset *o;
    for (size_t it = 0; (o = cnk_map_next(&t->offsets, &it)) != NULL;) cnk_free(o);
    cnk_map_free(&t->offsets);
    cnk_free(t);
}

static void offsets_free(cnk_group *g) {
    cnk_group_topic *t;
    for (size_t it = 0; (t = cnk_map_next(&g->topics, &it)) != NULL;) cnk_group_topic_free(t);
    cnk_map_free(&g->topics);
}

void cnk_groups_remove(cnk_groups *m, cnk_group *g) {
    cnk_counter_sub(&m->shard->groups[g->state], 1);
    cnk_coord_id_count(m->shard, g->holder, g->id_len, -1);
    cnk_map_remove_bytes(&m->groups, g->id, g->id_len);
    cnk_list_remove(&g->node);
    cnk_classic_clear(g);
    offsets_free(g);
    cnk_free(g);
}

void cnk_groups_tidy(cnk_group *g) {
    if (g->record || g->topics.count > 0) return;
    for (size_t type = 0; type < CNK_GROUP_TYPES; type++)
        if (g->parts[type]) return;
    cnk_groups_remove(g->groups, g);
}

void cnk_classic_clear(cnk_group *g) {
    const cnk_groups *m = g->groups;
    cnk_coord_timer_clear(m->shard, &g->join_timer);
    cnk_coord_timer_clear(m->shard, &g->sync_timer);
    while (!cnk_list_empty(&g->members)) cnk_member_free(CNK_CONTAINER(g->members.next, cnk_member, node));
    while (!cnk_list_empty(&g->pending_members))
        cnk_member_free(CNK_CONTAINER(g->pending_members.next, cnk_member, node));
    cnk_map_free(&g->by_id);
    cnk_map_free(&g->by_instance);
    cnk_map_free(&g->pending);
    cnk_free(g->protocol_type);
    cnk_free(g->protocol);
    cnk_free(g->record);
    g->protocol_type = g->protocol = NULL;
    g->record = NULL;
    g->generation = CNK_COORD_FIRST_GENERATION;
    g->state_ms = -1;
    g->leaderless = g->delaying = g->member_added = false;
}

int cnk_groups_tombstone(cnk_group *g, cnk_coord_out *out) {
    return g->part ? cnk_part_tombstones(g->part, out) : cnk_classic_tombstone(g, out);
}

int cnk_classic_tombstone(const cnk_group *g, cnk_coord_out *out) {
    cnk_writer key;
    cnk_writer_growing(&key, 0);
    cnk_coord_group_key_write(&key, cnk_group_id(g));
    int rc = cnk_coord_out_record(out, &key, NULL);
    cnk_writer_free(&key);
    return rc;
}

void cnk_coord_stats_get(const cnk_coord_shard *shard, cnk_coord_stats *ret_stats) {
    for (size_t i = 0; i < CNK_COORD_STATES; i++) ret_stats->groups[i] = cnk_counter_get(&shard->groups[i]);
    uint64_t all = 0, parts = 0;
    for (size_t i = 0; i < CNK_COORD_STATES; i++) all += ret_stats->groups[i];
    for (size_t i = 0; i < CNK_GROUP_TYPES; i++) {
        ret_stats->types[i] = cnk_counter_get(&shard->parts[i]);
        parts += ret_stats->types[i];
    }
    ret_stats->types[CNK_GROUP_CLASSIC] = all > parts ? all - parts : 0; /* a loading group may have several parts */
    ret_stats->members = cnk_counter_get(&shard->members);
    ret_stats->rebalances = cnk_counter_get(&shard->rebalances);
    ret_stats->offset_commits = cnk_counter_get(&shard->offset_commits);
    ret_stats->txns_open = cnk_counter_get(&shard->txns_open);
    ret_stats->txns_committed = cnk_counter_get(&shard->txns_committed);
    ret_stats->txns_aborted = cnk_counter_get(&shard->txns_aborted);
    ret_stats->txns_timed_out = cnk_counter_get(&shard->txns_timed_out);
    ret_stats->txns_fenced = cnk_counter_get(&shard->txns_fenced);
}
