/* Matches holes (holes.c) with missed packs (missed.c), and checks a pack before its backup. */
#include "storage/tier/losses.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

static bool is_name_taken(const cnk_tier *t, uint64_t seq) {
    for (const cnk_list *l = t->packs.next; l != &t->packs; l = l->next)
        if (CNK_CONTAINER(l, tier_pack, link)->pack->seq == seq) return true;
    return false;
}

/* Offers each missed pack with entries of the range. Returns the index behind the copy that has `first`; without one, `first`. */
static uint64_t offer(const cnk_tier *t, uint64_t stream, uint64_t first, uint64_t last,
                      const cnk_tier_loss_visitor *v) {
    uint64_t next = first;
    size_t it = 0;
    for (const cnk_pack *pack; (pack = cnk_map_next(&t->missed, &it));) {
        const cnk_pack_section *x = cnk_pack_find(pack, stream);
        if (!x || x->last_index < first || x->first_index > last || is_name_taken(t, pack->seq)) continue;
        if (v->missed(v->arg, pack) && x->first_index <= first && x->last_index >= next) next = x->last_index + 1;
    }
    return next;
}

static bool is_covered(const cnk_tier *t, const tier_stream *s, uint64_t first, uint64_t last,
                       const cnk_tier_loss_visitor *v) {
    if (first < s->first_wanted) first = s->first_wanted;
    if (first <= last) (void)offer(t, s->id, first, last, v);

    while (first <= last) {
        const uint64_t next = offer(t, s->id, first, first, v);
        if (next == first) return false;
        first = next;
    }
    return true;
}

static void visit_stream(const cnk_tier *t, const tier_stream *s, const cnk_tier_loss_visitor *v) {
    for (const tier_hole *h = s->holes; h < s->holes + s->hole_count; h++)
        if (!is_covered(t, s, h->first_index, h->last_index, v) && h->end_offset > h->first_offset)
            v->hole(v->arg, s->id, h->last_index);

    /* A stream remembers only its first holes. */
    if (!is_covered(t, s, s->holes[s->hole_count - 1].last_index + 1, s->missing_to, v))
        v->hole(v->arg, s->id, s->missing_to);
}

void cnk_tier_losses_visit(cnk_tier *t, const cnk_tier_loss_visitor *visitor) {
    size_t it = 0;
    if (cnk_tier_damage_count(t) == 0) return;

    cnk_tier_lock(t);
    for (const tier_stream *s; (s = cnk_map_next(&t->streams, &it));)
        if (s->hole_count > 0 && !s->dropped) visit_stream(t, s, visitor);
    cnk_tier_unlock(t);
}

int cnk_tier_pack_verify(cnk_tier *t, cnk_pack *pack, chronik_error *err) {
    cnk_pack_report report = {0};
    cnk_pack_list whole;
    int rc = cnk_tier_pack_load(t, pack, err);
    if (rc) return rc;

    bool *dead = cnk_calloc(pack->section_count, sizeof *dead);
    if (!dead) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory to check it", pack->path);
    for (uint32_t i = 0; i < pack->section_count; i++) {
        cnk_tier_lock(t);
        dead[i] = cnk_tier_section_wanted_locked(t, pack, &pack->sections[i]) == 0;
        cnk_tier_unlock(t);
    }

    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_pack_list_init(&whole);
    rc = cnk_pack_salvage(pack, dead, &why, &whole, &report);
    cnk_pack_list_free(&whole);
    cnk_free(dead);
    if (rc) return cnk_error_because(err, rc, &why);
    if (report.bad_blocks == 0 && report.bad_entries == 0) return 0;

    /* A salvage counts unreadable bytes as lost. But only bytes that were read can show damage. */
    if (why.code == CHRONIK_EIO) return cnk_error_because(err, CHRONIK_EIO, &why);
    return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s is damaged", pack->path);
}

const char *cnk_tier_dir(const cnk_tier *t) { return t->dir; }
