/* See sync_covered.h. The covered commits of the group G are copied commits of the group __producer.__link.G. That group
 * is hidden and guarded, and its offsets expire after the promotion.
 *
 *   no offset, or -1    G's commit is covered
 *   another offset      the lower of this one and G's commit is covered
 *
 * Crash rule: the stored offset holds both for G's present commit and for its next one, and is written first. A stored
 * offset that is too low repeats records, and skips none. */
#include "links/link/sync_covered.h"

#include "links/link/sync_hold.h"

cnk_text cnk_sync_covered_id(cnk_sync *s, cnk_text group) {
    char *id = cnk_sync_array(s, sizeof CNK_SYNC_COVERED_PREFIX + group.len, 1);
    if (id == NULL) return (cnk_text){NULL, 0};

    memcpy(id, CNK_SYNC_COVERED_PREFIX, sizeof CNK_SYNC_COVERED_PREFIX);
    memcpy(id + strlen(CNK_SYNC_COVERED_PREFIX), group.p, group.len);
    return (cnk_text){id, strlen(CNK_SYNC_COVERED_PREFIX) + group.len};
}

static cnk_sync_old_commit last_covered(const cnk_sync_round *r, const cnk_sync_commit *c,
                                        const cnk_sync_commit *stored) {
    cnk_sync_old_commit last = {.offset = c->local, .metadata = c->local_metadata};
    if (c->local < 0)
        last = (cnk_sync_old_commit){.offset = c->partition->error == 0 ? c->partition->start : 0};
    else if (stored->local >= 0 && stored->local < c->local)
        last = (cnk_sync_old_commit){.offset = stored->local, .metadata = stored->local_metadata};

    if (!r->behind && !r->uncopied && c->offset > last.offset)
        return (cnk_sync_old_commit){.offset = c->offset, .metadata = c->metadata};
    return c->covered && c->covered->offset > last.offset ? *c->covered : last;
}

static void on_stored(cnk_sync *s) {
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next) {
        if (g->reserved && !g->reserved->obstacle) continue;
        for (size_t i = 0; i < g->commit_count; i++) g->commits[i].passed = g->commits[i].covered;
    }
    s->round.after_covered(s);
}

static void on_read(cnk_sync *s) {
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next)
        for (size_t i = 0; g->reserved && !g->reserved->obstacle && i < g->commit_count; i++) {
            cnk_sync_commit *c = &g->commits[i], *stored = &g->reserved->commits[i];
            if (!stored->has_local) continue;

            const cnk_sync_old_commit last = last_covered(&s->round, c, stored);
            c->is_ahead = c->local > last.offset || (c->passed && c->passed->offset > last.offset);

            stored->offset = c->is_ahead ? last.offset : -1;
            stored->metadata = c->is_ahead && last.metadata.p ? last.metadata : cnk_text_of("");
            stored->due = stored->offset != stored->local;
        }
    cnk_sync_write_groups(s, s->round.reserved, on_stored);
}

void cnk_sync_covered_store(cnk_sync *s, cnk_sync_step *next) {
    cnk_sync_round *r = &s->round;
    r->after_covered = next;
    cnk_sync_hold_find_covered(s);

    for (cnk_sync_group *g = r->groups; g; g = g->next) {
        if (g->commit_count == 0 || g->id.len + strlen(CNK_SYNC_COVERED_PREFIX) > INT16_MAX) continue;

        const cnk_text id = cnk_sync_covered_id(s, g->id);
        g->reserved = id.p ? cnk_sync_add_group(s, &r->reserved, id, g->commit_count) : NULL;
        if (g->reserved == NULL) return;

        for (const cnk_sync_commit *c = g->commits; c < g->commits + g->commit_count; c++)
            g->reserved->commits[g->reserved->commit_count++] = (cnk_sync_commit){
                .partition = c->partition, .leader_epoch = -1, .metadata = cnk_text_of(""), .due = c->has_local};
    }
    cnk_sync_compare_groups(s, r->reserved, on_read);
}
