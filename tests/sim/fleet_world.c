/* The nodes of sim_fleet, and their connections. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim/fleet.h"

enum { TICK_MS = 5, DIAL_STEPS = 40, SEEDS = 3, VOTER_TIMEOUT_MS = 600 };

/* ---- connections ---- */

static void on_wake(void *arg) {
    fleet_end *e = arg;
    if (e->open && !cnk_list_linked(&e->due)) cnk_list_push_back(&e->node->due, &e->due);
}

static void end_close(fleet_end *e) {
    if (!e->open) return;
    e->open = false;
    if (e->link) cnk_peer_link_close(e->link);
    e->link = NULL;
    cnk_list_remove(&e->due);
    cnk_writer_free(&e->inbox);
    on_wake(e->other);
}

static void end_open(fleet_end *e, fleet_node *n, fleet_end *other) {
    *e = (fleet_end){.node = n, .other = other, .open = true};
    cnk_list_init(&e->due);
    cnk_writer_growing(&e->inbox, 0);
    on_wake(e);
}

static void dial_all(fleet_node *n) {
    cnk_cluster *cluster = cnk_broker_cluster(n->sim.broker);
    for (int i = 0; i < n->fleet->count * FLEET_LINKS; i++) {
        fleet_node *to = n->fleet->nodes[i / FLEET_LINKS];
        const cnk_peer_link_class class_ = (cnk_peer_link_class)(i % FLEET_LINKS);
        fleet_end *out = &n->out[to->id - 1][class_], *in = &to->in[n->id - 1][class_];
        if (out->open || in->open || n->cut_off != to->cut_off || !cnk_cluster_has(cluster, to->id)) continue;
        if (!fleet_runs(to)) {
            cnk_cluster_refused(cluster, to->id);
            continue;
        }
        end_open(out, n, in);
        end_open(in, to, out);
        if (cnk_peer_link_dialled(cluster, to->id, class_, on_wake, out, &out->link) != 0) abort();
    }
}

static void exchange(fleet_end *e) {
    struct iovec piece;
    void *to;
    size_t len;
    if (!e->link && cnk_peer_link_accepted(cnk_broker_cluster(e->node->sim.broker), on_wake, e, &e->link) != 0) abort();
    while (e->inbox.len > 0 && cnk_peer_link_space(e->link, &to, &len)) {
        if (len > e->inbox.len) len = e->inbox.len;
        memcpy(to, e->inbox.data, len);
        e->inbox.len -= len;
        memmove(e->inbox.data, e->inbox.data + len, e->inbox.len);
        cnk_peer_link_added(e->link, len);
    }
    while (e->other->open && fleet_runs(e->node) && cnk_peer_link_send(e->link, &piece, 1) > 0) {
        cnk_write_bytes(&e->other->inbox, piece.iov_base, piece.iov_len);
        cnk_peer_link_sent(e->link, piece.iov_len);
        on_wake(e->other);
    }
}

static void run_network(void *arg) {
    fleet_node *n = arg;
    cnk_list due;
    if ((n->fleet->step + (uint64_t)n->id) % DIAL_STEPS == 0) dial_all(n);
    cnk_list_move(&n->due, &due);
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;) {
        fleet_end *e = CNK_CONTAINER(node, fleet_end, due);
        const bool passes = n->cut_off == e->other->node->cut_off && fleet_below(n->fleet, 4) != 0;
        if (passes)
            exchange(e);
        else
            on_wake(e);
        if ((e->link && cnk_peer_link_over(e->link)) || (passes && !e->other->open)) end_close(e);
    }
}

static void run_close_all(void *arg) {
    fleet_node *n = arg;
    for (int i = 0; i < n->fleet->count * FLEET_LINKS; i++) {
        end_close(&n->out[i / FLEET_LINKS][i % FLEET_LINKS]);
        end_close(&n->in[i / FLEET_LINKS][i % FLEET_LINKS]);
    }
}

/* ---- nodes ---- */

static cnk_voter voter_of(int32_t id, uint8_t disks) { return (cnk_voter){id, {{(uint8_t)id, disks, 1}}}; }

static cnk_meta_node address_of(const fleet_node *n) {
    const cnk_meta_link link = {.host = "host", .wal = (uint16_t)n->id, .raft = (uint16_t)n->id};
    cnk_meta_node self = {.host = "host", .port = (uint16_t)n->id, .link = link, .own = link, .role = n->role};
    if (n->fleet->racks > 0) self.rack[0] = (char)('a' + n->id % n->fleet->racks);
    if (n->rack) self.rack[0] = n->rack;
    return self;
}

static void on_notice(void *arg, int code, const char *text) {
    const fleet_node *n = arg;
    if (sim_node_dead(&n->sim)) return;
    if (n->fleet->run->trace) printf("%llu node %d says: %s\n", (unsigned long long)n->fleet->step, n->id, text);
    if (code == CHRONIK_ECORRUPT && !n->fleet->halts) FLEET_WRONG(n->fleet, "node %d: %s", n->id, text);
}

static int on_space(void *arg, uint64_t *ret_total_bytes, uint64_t *ret_usable_bytes) {
    const fleet_node *n = arg;
    *ret_total_bytes = n->disk_bytes;
    *ret_usable_bytes = n->disk_bytes > n->used_bytes ? n->disk_bytes - n->used_bytes : 0;
    return 0;
}

static void disk_new(fleet_node *n) {
    fleet *f = n->fleet;
    cnk_broker_options *o = &n->sim.options;
    sim_node_init(&n->sim, f->run, &f->rng);
    n->sim.stores = false;
    n->sim.wal_options.profile = CNK_WAL_OF_CLUSTER_NODE;
    o->node_id = n->id;
    o->directory_id = voter_of(n->id, n->disks++).directory;
    o->cluster_id.bytes[0] = 77;
    for (int i = 0; i < f->founders; i++) o->nodes.voter[o->nodes.count++] = voter_of(i + 1, 0);
    o->addresses = f->addresses;
    o->default_replication_factor = 3;
    o->admits = true;
    o->compaction = f->compacts && n->role != CNK_NODE_QUERY;
    o->tick_ms = TICK_MS;
    o->voter_timeout_ms = VOTER_TIMEOUT_MS;
    o->notice = on_notice;
    if (f->compacts || f->sized) n->sim.wal_options.seal_after_ms = 500;
    o->release = f->halts || f->sized;
    o->space = f->halts || f->sized ? on_space : NULL;
    if (f->halts) {
        o->default_replication_factor = 1;
        o->data_dir = "data";
        if (sim_disk_mkdir(n->sim.disk, o->data_dir) != 0 || sim_disk_sync_dir(n->sim.disk, ".") != 0) abort();
    }
    if (f->sized) o->balance_ms = FLEET_BALANCE_MS;
}

fleet_node *fleet_add(fleet *f, uint8_t role) {
    fleet_node *n = f->nodes[f->count++] = calloc(1, sizeof *n);
    if (n == NULL) abort();
    n->fleet = f;
    n->id = f->count;
    n->role = role;
    n->state = n->id <= f->founders ? FLEET_MEMBER : FLEET_WAITS;
    if (n->state == FLEET_MEMBER) f->addresses[n->id - 1] = (cnk_meta_node){.host = "host", .port = (uint16_t)n->id};
    cnk_list_init(&n->due);
    disk_new(n);
    return n;
}

static void start(fleet_node *n) {
    n->sim.options.self = address_of(n);
    sim_node_boot(&n->sim);
    n->sim.shards = 1;
    (void)sim_node_start(&n->sim);
}

void fleet_kill(fleet_node *n, uint64_t back_at) {
    n->back_at = back_at;
    if (n->sim.world == NULL) return;
    if (n->fleet->run->trace) printf("%llu node %d dies\n", (unsigned long long)n->fleet->step, n->id);
    sim_node_kill(&n->sim);
    sim_world_on(n->sim.world, 0, run_close_all, n);
    sim_node_end(&n->sim);
    sim_node_free(&n->sim);
}

void fleet_lose_disk(fleet_node *n) {
    fleet_kill(n, 0);
    n->fleet->failed |= !sim_node_over(&n->sim);
    disk_new(n);
    n->state = FLEET_WAITS;
}

/* Only the first nodes that it reaches, as with a short list of peers. */
static void ask_to_join(fleet_node *n) {
    const uint16_t port = (uint16_t)n->id;
    const cnk_stranger s = {.who = {n->id, n->sim.options.directory_id},
                            .host = "host",
                            .kafka = port,
                            .wal = port,
                            .raft = port,
                            .proven = true,
                            .role = n->role};
    for (int i = 0, asked = 0; i < n->fleet->count && asked < SEEDS; i++) {
        const fleet_node *to = n->fleet->nodes[i];
        if (!fleet_runs(to) || to->cut_off != n->cut_off) continue;
        const cnk_meta_node *known = cnk_meta_node_find(fleet_image(to), n->id);
        asked++;
        if (known && cnk_uuid_equal(&known->who.directory, &s.who.directory))
            n->state = FLEET_MEMBER;
        else
            cnk_cluster_stranger_heard(cnk_broker_cluster(to->sim.broker), &s);
    }
}

static void step(fleet_node *n) {
    fleet *f = n->fleet;
    if (n->state == FLEET_WAITS && f->step % DIAL_STEPS == 0) ask_to_join(n);
    if (n->sim.world && sim_node_dead(&n->sim)) fleet_kill(n, f->step + (uint64_t)fleet_below(f, 300));
    if (n->state == FLEET_MEMBER && n->sim.world == NULL && f->step >= n->back_at) start(n);
    if (fleet_runs(n)) sim_world_run(n->sim.world, SIM_MILLISECOND);
    if (fleet_runs(n)) sim_world_on(n->sim.world, 0, run_network, n);
    f->failed |= n->sim.failed;
}

void fleet_steps(fleet *f, int count) {
    for (; count > 0 && !f->failed; count--) {
        f->step++;
        for (int i = 0; i < f->count && !f->failed; i++) step(f->nodes[i]);
        fleet_produce(f);
    }
}

void fleet_free(fleet *f) {
    for (int i = 0; i < f->count; i++) fleet_kill(f->nodes[i], 0);
    for (int i = 0; i < f->count; i++) {
        (void)sim_node_over(&f->nodes[i]->sim);
        free(f->nodes[i]);
    }
    for (int i = 0; i < f->lane_count; i++) cnk_writer_free(&f->lanes[i].bytes);
    free(f);
}
