/* The assignor `uniform`: first balance, then as few moves as possible.
 *
 * With equal subscriptions, quotas give the best result at once. Otherwise it is a minimum-cost flow from topics to
 * members. A member costs the square of its load, and a moved partition costs less than any imbalance:
 *   1. Each topic in turn is dealt anew, always to its subscriber with the least load.
 *   2. Cycles of negative cost are cancelled (Bellman-Ford). The result is optimal unless the limit of work ends this.
 *
 * Any thread. */
#include "broker/coord/assignor.h"

#define NOBODY CNK_ASSIGN_NOBODY
#define DEAL_ROUNDS_MAX 16
#define CANCEL_WORK_MAX 2000000 /* subscriptions looked at; about 10 ms */

typedef struct share { /* of one member in one topic */
    uint32_t member, topic;
    uint32_t had, gets;
} share;

typedef struct vertex { /* the members, the topics, and a sink */
    int64_t distance;
    uint32_t from, walk;
    share *via; /* NULL: to or from the sink */
} vertex;

typedef struct plan {
    cnk_assign *a;
    uint32_t *owners, *loads;
    share *shares;  /* by topic */
    size_t *starts; /* of each topic's shares, and their end */
    share **by_member, **heap;
    vertex *vertices;
} plan;

/* Members begin with those of their partitions that still exist and are still subscribed. */
static void keep_old(plan *p) {
    const cnk_assign *a = p->a;
    for (uint32_t m = 0; m < a->member_count; m++) {
        const cnk_assign_member *member = &a->members[m];
        for (size_t i = 0, s = 0; i < member->old.count && s < member->topic_count;) {
            const cnk_assign_topic *t = &a->topics[member->topics[s]];
            const uint32_t number = (uint32_t)member->old.at[i].partition;
            const int order = memcmp(&member->old.at[i].topic, &t->id, sizeof t->id);
            s += order > 0;
            i += order <= 0;
            if (order != 0 || number >= t->partitions || p->owners[t->first + number] != NOBODY) continue;
            p->owners[t->first + number] = m;
            p->loads[m]++;
        }
    }
}

/* ---- equal subscriptions ---------------------------------------------------------------------------------------- */

/* The larger quotas go first to members that can fill them with their own partitions. */
static void quotas_set(const plan *p, uint32_t *quotas) {
    const uint32_t count = p->a->member_count, least = p->a->partition_count / count;
    uint32_t extra = p->a->partition_count % count;
    for (uint32_t m = 0; m < count; m++) {
        quotas[m] = least + (extra > 0 && p->loads[m] > least);
        extra -= quotas[m] - least;
    }
    for (uint32_t m = 0; extra > 0; m++) {
        extra -= quotas[m] == least;
        quotas[m] = least + 1;
    }
}

/* Drafts an owner for each partition. A member gives up partitions at even distances, and takers take turns. So each
 * topic stays spread over the members. */
static void draft_fill(plan *p, uint32_t *draft) {
    cnk_assign *a = p->a;
    uint32_t *quotas = cnk_copier_array(&a->memory, a->member_count, 3 * sizeof *quotas), count = 0;
    if (quotas == NULL) return;
    for (uint32_t i = 0; i < a->partition_count; i++) draft[i] = p->owners[i];
    uint32_t *debts = quotas + a->member_count, *takers = debts + a->member_count;
    quotas_set(p, quotas);
    for (uint32_t m = 0; m < a->member_count; m++) {
        if (p->loads[m] < quotas[m]) takers[count++] = m;
        if (p->loads[m] > 0) debts[m] = m % p->loads[m];
    }
    for (uint32_t i = 0, turn = 0; i < a->partition_count && count > 0; i++) {
        uint32_t m = p->owners[i];
        if (m != NOBODY) {
            if (p->loads[m] > quotas[m]) debts[m] += p->loads[m] - quotas[m];
            if (debts[m] < p->loads[m]) continue;
            debts[m] -= p->loads[m];
        }
        turn %= count;
        draft[i] = m = takers[turn];
        if (++p->loads[m] == quotas[m])
            takers[turn] = takers[--count];
        else
            turn++;
    }
}

/* Each member gets as many of a topic's partitions as the draft gives it. As in Kafka, it keeps its lowest ones, and
 * takes free ones in a row. `counts` is zero before and after. */
static void draft_apply(const uint32_t *draft, uint32_t partitions, uint32_t *counts, uint32_t *owners) {
    for (uint32_t i = 0; i < partitions; i++) counts[draft[i]]++;
    for (uint32_t i = 0; i < partitions; i++) {
        if (owners[i] != NOBODY && counts[owners[i]] > 0)
            counts[owners[i]]--;
        else
            owners[i] = NOBODY;
    }
    for (uint32_t i = 0; i < partitions; i++) {
        if (owners[i] != NOBODY) continue;
        while (counts[*draft] == 0) draft++;
        owners[i] = *draft;
        counts[*draft]--;
    }
}

static void assign_equal(plan *p) {
    cnk_assign *a = p->a;
    uint32_t *draft = cnk_copier_array(&a->memory, a->partition_count, sizeof *draft);
    uint32_t *counts = cnk_copier_array(&a->memory, a->member_count, sizeof *counts);
    if (a->memory.error || a->partition_count == 0) return;
    draft_fill(p, draft);
    for (const cnk_assign_topic *t = a->topics; t < a->topics + a->topic_count && a->memory.error == 0; t++)
        draft_apply(draft + t->first, t->partitions, counts, p->owners + t->first);
}

/* ---- different subscriptions ------------------------------------------------------------------------------------ */

static void shares_index(plan *p, uint32_t topic) {
    for (size_t i = p->starts[topic]; i < p->starts[topic + 1]; i++) p->by_member[p->shares[i].member] = &p->shares[i];
}

static void shares_fill(plan *p) {
    const cnk_assign *a = p->a;
    for (uint32_t m = 0; m < a->member_count; m++)
        for (uint32_t i = 0; i < a->members[m].topic_count; i++) p->starts[a->members[m].topics[i]]++;
    for (uint32_t t = 0; t < a->topic_count; t++) p->starts[t + 1] += p->starts[t];
    for (uint32_t m = a->member_count; m-- > 0;)
        for (uint32_t i = 0; i < a->members[m].topic_count; i++)
            p->shares[--p->starts[a->members[m].topics[i]]] = (share){m, a->members[m].topics[i], 0, 0};
    for (uint32_t t = 0; t < a->topic_count; t++) {
        const uint32_t *owners = p->owners + a->topics[t].first;
        shares_index(p, t);
        for (uint32_t i = 0; i < a->topics[t].partitions; i++)
            if (owners[i] != NOBODY) p->by_member[owners[i]]->gets = ++p->by_member[owners[i]]->had;
    }
}

static uint32_t rank_of(const plan *p, const share *s) { return 2 * p->loads[s->member] + (s->gets >= s->had); }

static void sift_down(plan *p, size_t at, size_t count) {
    share *moved = p->heap[at];
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        child += child + 1 < count && rank_of(p, p->heap[child + 1]) < rank_of(p, p->heap[child]);
        if (rank_of(p, moved) <= rank_of(p, p->heap[child])) break;
        p->heap[at] = p->heap[child];
    }
    p->heap[at] = moved;
}

/* With `anew`, all partitions of the topic are dealt; else the free ones. */
static void deal(plan *p, uint32_t topic, bool anew) {
    const size_t count = p->starts[topic + 1] - p->starts[topic];
    uint32_t left = count > 0 ? p->a->topics[topic].partitions : 0;
    for (size_t i = 0; i < count; i++) {
        share *s = p->heap[i] = &p->shares[p->starts[topic] + i];
        if (anew) {
            p->loads[s->member] -= s->gets;
            s->gets = 0;
        }
        left -= s->gets;
    }
    for (size_t i = count / 2; i-- > 0;) sift_down(p, i, count);
    while (left-- > 0) {
        p->heap[0]->gets++;
        p->loads[p->heap[0]->member]++;
        sift_down(p, 0, count);
    }
}

static void deal_all(plan *p) {
    uint64_t before = UINT64_MAX;
    for (int round = 0; round < DEAL_ROUNDS_MAX; round++) {
        uint64_t squares = 0;
        for (uint32_t t = 0; t < p->a->topic_count; t++) deal(p, t, round > 0);
        for (uint32_t m = 0; m < p->a->member_count; m++) squares += (uint64_t)p->loads[m] * p->loads[m];
        if (squares == before) return;
        before = squares;
    }
}

static bool relax(vertex *v, uint32_t from, uint32_t to, int64_t cost, share *via) {
    if (v[from].distance + cost >= v[to].distance) return false;
    v[to] = (vertex){v[from].distance + cost, from, 0, via};
    return true;
}

/* An arc from a topic gives the member a partition, and the opposite arc takes one. Arcs at the sink change a load. */
static bool relax_all(plan *p, uint32_t sink) {
    const uint32_t members = p->a->member_count;
    bool changed = false;
    for (uint32_t m = 0; m < members; m++) {
        const int64_t load = p->loads[m];
        changed |= relax(p->vertices, m, sink, (2 * load + 1) * members, NULL);
        if (load > 0) changed |= relax(p->vertices, sink, m, (1 - 2 * load) * members, NULL);
    }
    for (share *s = p->shares; s < p->shares + p->starts[p->a->topic_count]; s++) {
        if (s->gets > 0) changed |= relax(p->vertices, s->member, members + s->topic, s->gets <= s->had, s);
        changed |= relax(p->vertices, members + s->topic, s->member, s->gets < s->had ? -1 : 0, s);
    }
    return changed;
}

/* A cycle among the predecessors has a negative cost. Returns one of its vertices, or NOBODY. */
static uint32_t cycle_find(vertex *v, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) v[i].walk = NOBODY;
    for (uint32_t start = 0; start < count; start++) {
        uint32_t at = start;
        for (; at != NOBODY && v[at].walk == NOBODY; at = v[at].from) v[at].walk = start;
        if (at != NOBODY && v[at].walk == start) return at;
    }
    return NOBODY;
}

static void cycle_cancel(plan *p, uint32_t start) {
    uint32_t at = start;
    do {
        share *s = p->vertices[at].via;
        if (s && s->member == at) {
            s->gets++;
            p->loads[s->member]++;
        } else if (s) {
            s->gets--;
            p->loads[s->member]--;
        }
        at = p->vertices[at].from;
    } while (at != start);
}

static void improve(plan *p) {
    const uint32_t sink = p->a->member_count + p->a->topic_count;
    bool restart = true;
    for (size_t work = 0; work < CANCEL_WORK_MAX; work += p->starts[p->a->topic_count] + sink) {
        for (uint32_t i = 0; restart && i <= sink; i++) p->vertices[i] = (vertex){.from = NOBODY};
        if (!relax_all(p, sink)) return;
        const uint32_t cycle = cycle_find(p->vertices, sink + 1);
        restart = cycle != NOBODY;
        if (restart) cycle_cancel(p, cycle);
    }
}

/* Turns the counts into partitions. A member keeps its own as far as its count goes. */
static void hand_out(plan *p, uint32_t topic) {
    uint32_t *owners = p->owners + p->a->topics[topic].first;
    shares_index(p, topic);
    for (uint32_t i = 0; i < p->a->topics[topic].partitions; i++) {
        if (owners[i] != NOBODY && p->by_member[owners[i]]->gets > 0)
            p->by_member[owners[i]]->gets--;
        else
            owners[i] = NOBODY;
    }
    for (share *s = p->shares + p->starts[topic]; s < p->shares + p->starts[topic + 1]; s++)
        for (; s->gets > 0; s->gets--) {
            while (*owners != NOBODY) owners++;
            *owners = s->member;
        }
}

static void assign_different(plan *p, size_t subscriptions) {
    cnk_assign *a = p->a;
    p->shares = cnk_copier_array(&a->memory, subscriptions, sizeof *p->shares);
    p->starts = cnk_copier_array(&a->memory, a->topic_count + 1, sizeof *p->starts);
    p->by_member = cnk_copier_array(&a->memory, a->member_count, sizeof(share *));
    p->heap = cnk_copier_array(&a->memory, a->member_count, sizeof(share *));
    p->vertices = cnk_copier_array(&a->memory, a->member_count + a->topic_count + 1, sizeof *p->vertices);
    if (a->memory.error) return;
    shares_fill(p);
    deal_all(p);
    improve(p);
    for (uint32_t t = 0; t < a->topic_count; t++) hand_out(p, t);
}

int cnk_assign_uniform(cnk_assign *a) {
    plan p = {.a = a, .owners = cnk_assign_owners(a)};
    size_t subscriptions = 0;
    p.loads = cnk_copier_array(&a->memory, a->member_count, sizeof *p.loads);
    if (a->memory.error || a->member_count == 0) return a->memory.error;
    for (uint32_t m = 0; m < a->member_count; m++) subscriptions += a->members[m].topic_count;
    keep_old(&p);
    if (subscriptions == (size_t)a->member_count * a->topic_count)
        assign_equal(&p);
    else
        assign_different(&p, subscriptions);
    return cnk_assign_targets(a, p.owners);
}
