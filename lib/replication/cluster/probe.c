/* Probes: calls whose answer shows that another process runs now, and still talks to this node. A beat cannot show that, since it may
 * have waited in a socket. No node knows the kind of these calls, so every release answers them with an error. Two things rest on them.
 *
 * Standing still. The others may have recovered the cluster without this node while it was frozen. So shard 0 renews a lease at each tick.
 * Once the lease has run out, no shard acknowledges a record until each other node has answered or refused a connection, or DOUBT_TICKS
 * have passed. A survivor never answers: it ends the links, and tells of the dismissal in the next greeting.
 *
 * A node that was silent for DOUBT_TICKS before the pause has had that wait already, and a majority must be able to work without it. It is
 * dialled anew at once, and awaited for a part of the pause. Only a pause of more than twice the length extends that wait, so it ends.
 *
 * Twins. A greeting names a known node's directory, but another process, while the known process is up. The newcomer waits. If the known
 * process answers a later probe, both run at once, and the newcomer is told to end. If the known one goes down instead, the newcomer is in.
 *
 * Owner: shard 0's thread; any shard's for cnk_cluster_withhold and cnk_probe_resume. */
#include "replication/cluster/internal.h"

enum {
    REDIAL_TICKS = 20, /* without an answer: the other end may have closed the connection unnoticed */
    DOUBT_TICKS = 40,
    SILENT_PART = 4 /* of a pause: the wait for a silent node */
};

static cnk_moment now_of(const cnk_cluster *c) {
    const chronik_loop *loop = c->options.loop;
    return (cnk_moment){loop->ops->now_ns(loop->self), loop->ops->wall_ms(loop->self)};
}

/* The steady clock does not count while a machine sleeps. */
static bool is_after(cnk_moment a, cnk_moment b) { return a.ns >= b.ns || a.wall_ms >= b.wall_ms; }

static void lease_set(cnk_cluster *c, cnk_moment end) {
    atomic_store_explicit(&c->lease.ns, end.ns, memory_order_relaxed);
    atomic_store_explicit(&c->lease.wall_ms, end.wall_ms, memory_order_relaxed);
}

static bool has_lease(cnk_cluster *c) {
    cnk_cluster *first = c->options.first ? c->options.first : c;
    const cnk_moment end = {atomic_load_explicit(&first->lease.ns, memory_order_relaxed),
                            atomic_load_explicit(&first->lease.wall_ms, memory_order_relaxed)};
    return !is_after(now_of(c), end);
}

void cnk_probe_rest(cnk_cluster *c) {
    c->tick_due = (cnk_moment){UINT64_MAX, INT64_MAX};
    if (!c->doubts) lease_set(c, c->tick_due);
}

bool cnk_cluster_withhold(cnk_cluster *c) {
    if (has_lease(c)) return false;
    c->withheld = true;
    return true;
}

void cnk_probe_resume(cnk_cluster *c) {
    const cnk_cluster_hooks *h = &c->options.hooks;
    if (!c->withheld || !has_lease(c)) return;
    c->withheld = false;
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL;) cnk_peer_lost(p);
    if (h->resumed) h->resumed(h->arg);
}

/* ---- probes ---- */

static void probe_anew(cnk_peer *p) {
    p->probe.after = p->cluster->next_call;
    p->probe.answered = false;
    cnk_peer_probe(p);
}

/* The answer to any later call will do. The ids wrap around. */
void cnk_probe_answered(cnk_peer *p, uint32_t id) {
    if (id - p->probe.after - 1 >= p->cluster->next_call - p->probe.after) return;
    p->probe.answered = true;
    p->probe.wait_ticks = 0;
}

/* ---- standing still ---- */

static bool is_awaited(const cnk_peer *p) {
    return p->probe.wait_ticks > 0 && !cnk_uuid_is_zero(&p->who.directory) &&
           !cnk_cluster_is_dismissed(p->cluster, &p->who);
}

int32_t cnk_cluster_awaited(const cnk_cluster *c) {
    for (const cnk_peer *p = c->peers; p < c->peers + c->peer_count; p++)
        if (is_awaited(p)) return p->who.node;
    return -1;
}

static uint32_t wait_ticks_after(const cnk_peer *p, uint64_t pause_ms) {
    if (p->missed < DOUBT_TICKS) return DOUBT_TICKS;
    if (p->probe.wait_ticks > 0 && pause_ms / 2 <= p->probe.pause_ms) return 0;

    const uint64_t ticks = pause_ms / SILENT_PART / CNK_CLUSTER_BEAT_MS;
    return ticks < DOUBT_TICKS ? (uint32_t)ticks : DOUBT_TICKS;
}

static void doubt_begin(cnk_peer *p, uint64_t pause_ms) {
    const uint32_t ticks = wait_ticks_after(p, pause_ms);
    if (p->missed >= DOUBT_TICKS) cnk_peer_links_end(p); /* the wait may be too short for a later redial */
    if (ticks > p->probe.wait_ticks) p->probe.wait_ticks = ticks;
    if (ticks > 0) p->probe.pause_ms = pause_ms;
    probe_anew(p);
}

static void doubt_go_on(cnk_peer *p) {
    if (!is_awaited(p)) {
        p->probe.wait_ticks = 0;
        return;
    }

    if (p->probe.wait_ticks == DOUBT_TICKS - REDIAL_TICKS && !p->up) cnk_peer_links_end(p);
    cnk_peer_probe(p);
    p->probe.wait_ticks--;
}

/* Returns the time since the last tick, by the clock that has gone further. */
static uint64_t pause_ms_until(const cnk_cluster *c, cnk_moment now) {
    const uint64_t steady_ms = now.ns > c->tick_due.ns ? (now.ns - c->tick_due.ns) / 1000000 : 0;
    const uint64_t wall_ms = now.wall_ms > c->tick_due.wall_ms ? (uint64_t)(now.wall_ms - c->tick_due.wall_ms) : 0;
    return CNK_CLUSTER_SILENCE_MS + (steady_ms > wall_ms ? steady_ms : wall_ms);
}

void cnk_probe_tick(cnk_cluster *c) {
    const cnk_moment now = now_of(c);
    for (cnk_peer *p = c->peers; p < c->peers + c->peer_count; p++)
        if (is_after(now, c->tick_due))
            doubt_begin(p, pause_ms_until(c, now));
        else
            doubt_go_on(p);
    c->doubts = cnk_cluster_awaited(c) >= 0;

    /* The others take this node for down no sooner. */
    c->tick_due =
        (cnk_moment){now.ns + CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000), now.wall_ms + CNK_CLUSTER_SILENCE_MS};
    lease_set(c, c->doubts ? (cnk_moment){0, 0} : c->tick_due);
}

/* ---- twins ---- */

/* A process that answers at the node's address has taken the known one's place. */
cnk_twin cnk_probe_twin(cnk_peer *p, uint64_t incarnation) {
    if (incarnation == 0 || incarnation == p->incarnation || !p->up) return CNK_TWIN_NO;
    if (p->incarnation == 0 || p->out[CNK_PEER_LINK_FAST]->incarnation != p->incarnation) return CNK_TWIN_NO;
    if (p->probe.newcomer != incarnation || p->probe.known != p->incarnation) {
        p->probe.newcomer = incarnation;
        p->probe.known = p->incarnation;
        probe_anew(p);
    } else if (!p->probe.answered) {
        cnk_peer_probe(p);
    }
    return p->probe.answered ? CNK_TWIN_YES : CNK_TWIN_PERHAPS;
}
