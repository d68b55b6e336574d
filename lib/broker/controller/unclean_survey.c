/* The survey of an unclean recovery: which replicas survive, and which groups can elect no leader.
 *
 * A survivor's answer: u8 it has current metadata · u8 it has the dismissal · its replicas · u64 zero · the set of lost directories
 * · its open transactions (unclean_txns.c). A replica: u64 stream · u8 flags · u32 term · u32 last term · u64 last index · i64 end
 * offset · i64 time of its last record · its new and its old voters, each: u8 count · the survivors among them, as bits: a u16 for
 * every 16 survivors.
 *
 * Owner: each shard's thread for its replicas; shard 0's for the verdicts. */
#include <stdlib.h>

#include "broker/controller/controller.h"
#include "broker/controller/halt.h"
#include "broker/controller/unclean.h"
#include "broker/shard/peers.h"
#include "platform/base/mem.h"

enum { LEADS = 1, CHANGES = 2, DAMAGED = 4, BROKEN = 8, HAS_LOST = 16 };

enum { WORD_BITS = 16, WORDS = CNK_META_NODES_MAX / WORD_BITS };

typedef struct places { /* a bit for each survivor */
    uint16_t word[WORDS];
} places;

typedef struct electorate {
    uint8_t count;
    places survivors;
} electorate;

typedef struct cnk_surveyed_replica {
    uint64_t stream, last_index;
    int64_t end_offset, newest_ms;
    uint32_t term, last_term;
    electorate voters[2];
    uint8_t flags, survivor;
} surveyed;

/* ---- sets of members ------------------------------------------------------------------------------------------------ */

static void places_add(places *p, size_t at) { p->word[at / WORD_BITS] |= (uint16_t)(1u << at % WORD_BITS); }
static bool places_have(const places *p, size_t at) { return p->word[at / WORD_BITS] >> at % WORD_BITS & 1; }

void cnk_controller_unclean_set_write(cnk_writer *w, const cnk_node_set *set) {
    cnk_write_u8(w, set->count);
    for (size_t i = 0; i < set->count; i++) {
        cnk_write_le32(w, (uint32_t)set->voter[i].node);
        cnk_write_uuid(w, &set->voter[i].directory);
    }
}

cnk_node_set cnk_controller_unclean_set_read(cnk_reader *r) {
    cnk_node_set set = {.count = 0};
    const uint8_t count = cnk_read_u8(r);
    if (count > CNK_META_NODES_MAX) cnk_reader_fail(r);
    for (; set.count < count && r->error == 0; set.count++) {
        set.voter[set.count].node = (int32_t)cnk_read_le32(r);
        set.voter[set.count].directory = cnk_read_uuid(r);
    }
    return set;
}

int cnk_controller_unclean_set_find(const cnk_node_set *set, const cnk_voter *who) {
    for (int i = 0; i < set->count; i++)
        if (set->voter[i].node == who->node && cnk_uuid_equal(&set->voter[i].directory, &who->directory)) return i;
    return -1;
}

void cnk_controller_unclean_set_add(cnk_node_set *set, const cnk_voter *who) {
    if (set->count < CNK_META_NODES_MAX && cnk_controller_unclean_set_find(set, who) < 0)
        set->voter[set->count++] = *who;
}

/* ---- a survivor's answer -------------------------------------------------------------------------------------------- */

static void write_replica(cnk_writer *w, size_t survivor_count, const surveyed *s) {
    cnk_write_le64(w, s->stream);
    cnk_write_u8(w, s->flags);
    cnk_write_le32(w, s->term);
    cnk_write_le32(w, s->last_term);
    cnk_write_le64(w, s->last_index);
    cnk_write_le64(w, (uint64_t)s->end_offset);
    cnk_write_le64(w, (uint64_t)s->newest_ms);
    for (int i = 0; i < 2; i++) {
        cnk_write_u8(w, s->voters[i].count);
        for (size_t at = 0; at * WORD_BITS < survivor_count; at++) cnk_write_le16(w, s->voters[i].survivors.word[at]);
    }
}

/* The log knows only committed records, and after a start these may be few. */
static int64_t newest_ms(const cnk_replica *r) {
    cnk_wal_stream *stream = cnk_replica_stream(r);
    cnk_wal_place place;
    int64_t offset;
    for (uint64_t i = cnk_wal_stream_state(stream)->last_index; i > cnk_replica_commit_index(r); i--)
        if (cnk_wal_find_index(stream, i, &place) == 0 && place.entry.max_timestamp >= 0)
            return place.entry.max_timestamp;
    const int64_t ms = cnk_log_max_timestamp(cnk_replica_log(r), &offset);
    return ms < 0 ? -1 : ms;
}

static void count_voters(surveyed *s, const cnk_replica_config *config, const cnk_node_set *survivors,
                         cnk_node_set *lost) {
    for (int i = 0; i < 2; i++) {
        const cnk_voters *set = i == 0 ? &config->new_ : &config->old;
        s->voters[i].count = set->count;
        for (const cnk_voter *v = set->voter; v < set->voter + set->count; v++) {
            const int place = cnk_controller_unclean_set_find(survivors, v);
            if (place >= 0) {
                places_add(&s->voters[i].survivors, (size_t)place);
            } else {
                s->flags |= HAS_LOST;
                cnk_controller_unclean_set_add(lost, v);
            }
        }
    }
}

static surveyed describe(const cnk_nodes *n, const cnk_replica *r) {
    const cnk_wal_state *state = cnk_wal_stream_state(cnk_replica_stream(r));
    surveyed s = {.stream = cnk_replica_stream_id(r),
                  .term = state->term,
                  .last_term = state->last_term,
                  .last_index = state->last_index,
                  .end_offset = state->next_offset,
                  .newest_ms = newest_ms(r)};
    const cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), s.stream);
    if (cnk_replica_role_of(r) == CNK_ROLE_LEADER || cnk_replica_is_halted(r)) s.flags |= LEADS;
    if (cnk_replica_leads(r) || state->durable_index < state->last_index) s.flags |= CHANGES;
    if (p && p->damaged) s.flags |= DAMAGED;
    return s;
}

/* Like a halted replica, it counts as led. So no recovery touches the partition while the right directory may come back. */
static void write_halted(const cnk_nodes *n, const cnk_unclean_question *q, uint64_t stream, cnk_node_set *lost,
                         cnk_writer *w) {
    const cnk_broker_options *o = &n->broker->options;
    const cnk_replica_config alone = {.new_ = {.count = 1, .voter = {{o->node_id, o->directory_id}}}};
    surveyed s = {.stream = stream, .flags = LEADS, .end_offset = -1, .newest_ms = -1};
    count_voters(&s, &alone, &q->survivors, lost);
    write_replica(w, q->survivors.count, &s);
}

void cnk_controller_survey_write(const cnk_nodes *n, const cnk_unclean_question *q, cnk_node_set *lost, cnk_writer *w) {
    const cnk_shard *shard = cnk_nodes_shard(n);
    const cnk_partition *p;
    for (size_t i = 0; shard->index == 0 && i < q->lost.count; i++) {
        const cnk_meta_node *node = cnk_meta_node_find(cnk_nodes_head(n), q->lost.node[i]);
        if (node && cnk_controller_unclean_set_find(&q->survivors, &node->who) < 0)
            cnk_controller_unclean_set_add(lost, &node->who);
    }
    if (shard->index == 0) cnk_write_bytes(w, (const uint8_t[]){1, 1}, 2); /* unless a shard says otherwise */
    if (w->error == 0 && !n->confirmed) w->data[0] = 0;
    if (w->error == 0 && shard->image->dismissed.id != q->id) w->data[1] = 0;
    for (const cnk_replica *r = NULL; (r = cnk_replica_shard_next(shard->replicas, r)) != NULL;) {
        if (cnk_replica_is_new(r)) continue;
        surveyed s = describe(n, r);
        count_voters(&s, cnk_replica_config_of(r), &q->survivors, lost);
        write_replica(w, q->survivors.count, &s);
    }
    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) {
        const bool renews = cnk_map_get(&n->controller->retired, p->stream) != NULL;
        const bool unmade = p->life == CNK_LIFE_CREATING && !renews;
        if (unmade && cnk_controller_halt_covers_missing(n, p)) write_halted(n, q, p->stream, lost, w);
        if (p->replica || p->life == CNK_LIFE_DROPPING || unmade) continue;
        write_replica(
            w, q->survivors.count,
            &(surveyed){
                .stream = p->stream, .flags = BROKEN | (renews ? CHANGES : 0), .end_offset = -1, .newest_ms = -1});
    }
}

/* ---- the driver's verdicts ------------------------------------------------------------------------------------------ */

int cnk_controller_survey_add(cnk_survey *survey, size_t survivor, size_t survivor_count, cnk_reader *r) {
    survey->current += cnk_read_u8(r) != 0;
    survey->informed += cnk_read_u8(r) != 0;
    for (uint64_t stream; (stream = cnk_read_le64(r)) != 0 && r->error == 0;) {
        surveyed s = {.stream = stream, .survivor = (uint8_t)survivor, .flags = cnk_read_u8(r)};
        s.term = cnk_read_le32(r);
        s.last_term = cnk_read_le32(r);
        s.last_index = cnk_read_le64(r);
        s.end_offset = (int64_t)cnk_read_le64(r);
        s.newest_ms = (int64_t)cnk_read_le64(r);
        for (int i = 0; i < 2; i++) {
            s.voters[i].count = cnk_read_u8(r);
            for (size_t at = 0; at * WORD_BITS < survivor_count; at++)
                s.voters[i].survivors.word[at] = cnk_read_le16(r);
        }
        if (cnk_array_reserve((void **)&survey->replicas, &survey->capacity, survey->count + 1, sizeof s) != 0)
            return CHRONIK_ENOMEM;
        survey->replicas[survey->count++] = s;
    }
    const cnk_node_set lost = cnk_controller_unclean_set_read(r);
    for (size_t i = 0; i < lost.count; i++) cnk_controller_unclean_set_add(&survey->lost, &lost.voter[i]);
    return r->error ? CHRONIK_EPROTO : 0;
}

/* As Raft compares logs. */
static bool is_newer(const surveyed *a, const surveyed *b) {
    return a->last_term != b->last_term ? a->last_term > b->last_term : a->last_index > b->last_index;
}

static bool is_better(const surveyed *a, const surveyed *b) {
    const int harm_a = a->flags & (DAMAGED | BROKEN), harm_b = b->flags & (DAMAGED | BROKEN);
    return harm_a != harm_b ? harm_a < harm_b : is_newer(a, b);
}

static bool has_majority(const surveyed *s, const places *votes) {
    for (const electorate *e = s->voters; e < s->voters + 2; e++) {
        int count = 0;
        for (size_t at = 0; at < WORDS; at++) count += __builtin_popcount(e->survivors.word[at] & votes->word[at]);
        if (e->count > 0 && count * 2 <= e->count) return false;
    }
    return true;
}

/* By its own configuration, which may be older than another survivor's. The survey is not of one moment, so a leader's followers may seem ahead. */
static bool can_lead(const surveyed *s, const surveyed *first, const surveyed *end) {
    places votes = {{0}};
    for (const surveyed *other = first; other < end; other++)
        if (!(other->flags & BROKEN) && ((s->flags & LEADS) || !is_newer(other, s)))
            places_add(&votes, other->survivor);
    return (places_have(&s->voters[0].survivors, s->survivor) || places_have(&s->voters[1].survivors, s->survivor)) &&
           has_majority(s, &votes);
}

static cnk_surveyed_group judge(const surveyed *first, const surveyed *end, const cnk_node_set *survivors) {
    const surveyed *best = first;
    bool led = false, elects = false;
    unsigned flags = 0;
    uint32_t term = 0;
    for (const surveyed *s = first; s < end; s++) {
        const bool can = can_lead(s, first, end);
        elects |= can;
        led |= can && (s->flags & LEADS);
        flags |= s->flags;
        if (s->term > term) term = s->term;
        if (is_better(s, best)) best = s;
    }
    return (cnk_surveyed_group){
        .verdict = led                    ? CNK_GROUP_LED
                   : elects               ? CNK_GROUP_ELECTS
                   : flags & CHANGES      ? CNK_GROUP_CHANGES
                   : best->flags & BROKEN ? CNK_GROUP_BROKEN
                   : flags & HAS_LOST     ? CNK_GROUP_STRANDED
                                          : CNK_GROUP_DESERTED,
        .order = {best->stream, survivors->voter[best->survivor].node, term + CNK_LOG_RECOVERY_TERMS, best->last_index},
        .end_offset = best->end_offset,
        .newest_ms = best->newest_ms,
        .first = first,
        .end = end,
        .damaged = best->flags & DAMAGED,
        .behind = first->survivor != 0 || is_newer(best, first)};
}

static int by_stream(const void *one, const void *other) {
    const surveyed *a = one, *b = other;
    return a->stream != b->stream ? (a->stream < b->stream ? -1 : 1) : a->survivor - b->survivor;
}

int cnk_controller_survey_judge(cnk_survey *survey, const cnk_node_set *survivors) {
    survey->groups = cnk_calloc(survey->count + 1, sizeof *survey->groups);
    if (survey->groups == NULL) return CHRONIK_ENOMEM;
    if (survey->count > 0) qsort(survey->replicas, survey->count, sizeof *survey->replicas, by_stream);
    for (size_t first = 0, end = 0; first < survey->count; first = end) {
        while (end < survey->count && survey->replicas[end].stream == survey->replicas[first].stream) end++;
        survey->groups[survey->group_count++] = judge(survey->replicas + first, survey->replicas + end, survivors);
    }
    return 0;
}

static int to_group(const void *key, const void *group) {
    const uint64_t a = *(const uint64_t *)key, b = ((const cnk_surveyed_group *)group)->order.stream;
    return a < b ? -1 : a > b;
}

const cnk_surveyed_group *cnk_controller_survey_find(const cnk_survey *survey, uint64_t stream) {
    return bsearch(&stream, survey->groups, survey->group_count, sizeof *survey->groups, to_group);
}

bool cnk_controller_survey_holds(const cnk_surveyed_group *g, size_t survivor) {
    for (const surveyed *s = g->first; s < g->end; s++)
        if (s->survivor == survivor) return true;
    return false;
}

void cnk_controller_survey_clear(cnk_survey *survey) {
    cnk_free(survey->replicas);
    cnk_free(survey->groups);
    *survey = (cnk_survey){0};
}
