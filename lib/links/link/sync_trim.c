/* See sync_trim.h. A group whose commit lies before the copy's start would skip to the end after a failover. So a trim
 * uses the source's start of the round before, which is older than this round's commits, and stops at each one that waits. */
#include "links/link/sync_trim.h"

#include "links/link/follow_mark.h"
#include "links/link/sync_history.h"

/* Returns -1 if the round may not trim the partition. */
static int64_t wanted_start(const cnk_sync *s, const cnk_sync_partition *p) {
    const cnk_sync_old_offsets *old = cnk_sync_history_offsets(s->history[0], p);
    if (!old || !p->topic->follows || p->state != CNK_LINK_FOLLOWING || p->error != 0) return -1;
    if (!cnk_follow_mark_trims_after_commits(p->topic->meta, &s->link->settings)) return -1;
    return old->start <= p->source_start && old->start <= p->end ? old->start : -1;
}

/* `local` is -1 where either commit is unknown. */
static void spare_commits(const cnk_sync_group *g) {
    for (size_t i = 0; i < g->commit_count && !g->moved; i++) {
        const cnk_sync_commit *c = &g->commits[i];
        const bool waits = c->due || (g->obstacle && (c->offset < 0 || (c->local >= 0 && c->local < c->offset)));
        if (waits && c->local < c->partition->trim_to) c->partition->trim_to = c->local;
    }
}

static void on_trimmed(cnk_sync *s) {
    int error = s->task.error;
    for (size_t i = 0; error == 0 && i < s->op.trim.part_count; i++) error = s->op.trim.parts[i].error;

    if (error != 0)
        cnk_link_duty_note(s->duty, "retention", "The source's deletions are not copied: %s.", chronik_strerror(error));
    cnk_sync_continue(s);
}

void cnk_sync_trim(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    for (size_t i = 0; i < r->partition_count; i++)
        r->partitions[i].trim_to = r->commits_unknown ? -1 : wanted_start(s, &r->partitions[i]);
    for (const cnk_sync_group *g = r->groups; g; g = g->next) spare_commits(g);
    cnk_sync_history_add(s);

    size_t count = 0;
    for (size_t i = 0; i < r->partition_count; i++) count += r->partitions[i].trim_to > r->partitions[i].start;
    if (count == 0) {
        cnk_sync_continue(s);
        return;
    }

    cnk_delete_records_part *part = cnk_sync_array(s, count, sizeof *part);
    if (part == NULL) return;
    s->op.trim = (cnk_delete_records){.context = &s->context, .parts = part, .part_count = count};
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++)
        if (p->trim_to > p->start)
            *part++ = (cnk_delete_records_part){.route = {.topic_id = p->topic->meta->id, .partition = p->number},
                                                .offset = p->trim_to};
    cnk_service_delete_records(&s->task, &s->op.trim, cnk_sync_then(s, on_trimmed));
}
