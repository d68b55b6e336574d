/* Rewinds groups to their last covered commits, before a forced promotion marks its topics (L23).
 *
 *     list the groups here ─► read each one's covered commits ─► read its commits ─► write those that go back
 *
 * It needs neither the source nor the memory of an earlier round, and may be repeated. If the promotion is abandoned,
 * the link copies the commits again.
 *
 * Owner: shard 0. */
#include "links/link/sync_covered.h"
#include "links/link/sync_history.h"

enum { COORDINATORS_MS = 30000 }; /* so long a failover waits for a coordinator that fails */

static void ask_next(cnk_sync *s);

static void on_written(cnk_sync *s) {
    cnk_sync_promotion *p = &s->promotion;
    if (!s->round.commits_unknown)
        p->rewind_failed_ms = 0;
    else if (p->rewind_failed_ms == 0)
        p->rewind_failed_ms = cnk_sync_now_ms(s);

    if (s->round.commits_unknown && s->round.begun_ms - p->rewind_failed_ms < COORDINATORS_MS)
        cnk_sync_give_up(s, "Some groups cannot be rewound, since their coordinator here fails. Start its nodes.");
    else
        cnk_sync_continue(s);
}

/* A commit before the copy's start could make the group skip to the end. The log gets the old commits first. */
static void on_compared(cnk_sync *s) {
    for (const cnk_sync_group *g = s->round.rewound; g; g = g->next)
        for (cnk_sync_commit *c = g->commits; c < g->commits + g->commit_count; c++) {
            const cnk_sync_partition *p = c->partition;
            c->is_ahead = !c->has_local || c->local >= c->offset;
            c->is_trimmed = c->offset < p->start;
            if (c->is_trimmed) {
                c->offset = p->start;
                c->metadata = cnk_text_of("");
            }

            c->due = c->due && c->local > c->offset;
            if (c->due)
                cnk_link_log(s->link, true,
                             "promotion: Group %.200s goes back from offset %lld to %lld in partition %d of %s, unless "
                             "it has moved.",
                             g->id.p, (long long)c->local, (long long)c->offset, (int)p->number, p->topic->meta->name);
        }
    cnk_sync_write_groups(s, s->round.rewound, on_written);
}

static void end_call(cnk_sync *s) {
    s->round.commits_unknown |= s->task.error != 0 && s->task.error != CHRONIK_EGROUPNOTFOUND;
    cnk_sync_release(s);
    ask_next(s);
}

static void on_covered(cnk_sync *s) {
    const cnk_group_request *call = &s->op.group.call;
    const size_t topics = s->task.error == 0 ? call->topic_count : 0;
    const cnk_sync_group *listed = s->round.listed;
    size_t count = 0;
    s->round.listed = listed->next;

    for (size_t t = 0; t < topics; t++) count += call->topics[t].offset_count;
    cnk_sync_group *g = cnk_sync_add_group(s, &s->round.rewound, listed->id, count);
    if (g == NULL) return;
    g->share = listed->share;

    for (size_t t = 0; t < topics; t++)
        for (size_t i = 0; i < call->topics[t].offset_count; i++) {
            const cnk_coord_offset *o = &call->topics[t].offsets[i];
            cnk_sync_partition *p = cnk_sync_partition_of(s, call->topics[t].name, o->partition);
            if (o->offset < 0 || p == NULL || !p->topic->ordered || !p->topic->follows) continue;

            const cnk_text metadata = {o->metadata.len > 0 ? cnk_sync_copy(s, o->metadata) : "", o->metadata.len};
            if (metadata.p == NULL) return;
            g->commits[g->commit_count++] = (cnk_sync_commit){.partition = p,
                                                              .offset = o->offset,
                                                              .local = -1,
                                                              .leader_epoch = -1,
                                                              .metadata = metadata,
                                                              .due = true};
        }
    end_call(s);
}

static void on_listed(cnk_sync *s) {
    if (cnk_sync_take_listed(s)) end_call(s);
}

static void ask_next(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    if (r->listed) {
        const cnk_group_request covered = {
            .head = {.kind = CNK_GROUP_OFFSET_FETCH, .key = cnk_sync_covered_id(s, r->listed->id)},
            .generation = -1,
            .all_topics = true};
        if (covered.head.key.p) cnk_sync_call_group(s, -1, &covered, on_covered);
    } else if (r->coordinator_count > 0) {
        cnk_sync_call_group(s, --r->coordinator_count, &(cnk_group_request){.head.kind = CNK_GROUP_LIST}, on_listed);
    } else {
        cnk_sync_compare_groups(s, r->rewound, on_compared);
    }
}

static void on_measured(cnk_sync *s) {
    if (!cnk_promote_has_leaders(s)) return;

    s->round.coordinator_count = cnk_broker_group_partitions(s->link->shard);
    ask_next(s);
}

/* Without snapshots, no later round copies a commit ahead again while the mark is in doubt. */
void cnk_promote_rewind(cnk_sync *s) {
    cnk_sync_history_clear(s);
    cnk_sync_measure(s, on_measured);
}
