/* What a node tells of its storage while it serves: that the disk is full or hangs, and when that is over; what is damaged.
 *
 * A full disk. The log says `full` when it finds no space for its next file; producers are refused once there is no room left
 * in those that it has. Whoever was refused is woken from time to time, and that is when we look: nothing runs for it on a
 * node that has room. While it is full a timer looks for the end.
 * In a cluster, leaders stop sending data before the log has to refuse any. So a node is full there as soon as it tells the others
 * so (controller/disk_health.c), and the timer always runs.
 *
 * Damage is noticed on any thread, also while the node opens. Lines are written on shard 0's thread, which knows the topics'
 * names: at once, or when the node is open.
 *
 * Owner: shard 0's thread, but for cnk_runtime_damaged and cnk_runtime_room_wanted. */
#include "node/runtime/disk_status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/core/undo.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "platform/base/mem.h"
#include "platform/problem/list.h"
#include "replication/meta/stream_names.h"
#include "storage/tier/space.h"
#include "storage/wal/hang.h"
#include "storage/wal/refusal.h"

enum { FULL_LOOK_MS = 100 /* at most so often */, FULL_TICK_MS = 1000, MB = 1000000 };

/* ---- a full disk -------------------------------------------------------------------------------------------------- */

const char *cnk_runtime_account_text(const cnk_runtime *rt, char text[CNK_ACCOUNT_TEXT_BYTES]) {
    const cnk_space_account a = cnk_tier_space_account(rt->tier);
    char lack[80] = "";
    if (a.lacking_bytes > 0)
        snprintf(lack, sizeof lack, ". Reclaiming cannot begin until %" PRIu64 " MB are free",
                 a.lacking_bytes / MB + 1);

    snprintf(text, CNK_ACCOUNT_TEXT_BYTES,
             "%" PRIu64 " MB are live, %" PRIu64 " MB reclaimable, and %" PRIu64 " MB held by backups or uploads%s",
             a.live_bytes / MB, a.reclaimable_bytes / MB, a.held_bytes / MB, lack);
    return text;
}

static void tell_full(cnk_runtime *rt, chronik_disk_space space) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (cnk_wal_refusal(rt->wal, CHRONIK_ENOSPC, &why) != CHRONIK_ENOSPC) {
        cnk_problem_raise(rt->problems, CNK_PROBLEM_DISK_FULL, "",
                          "producers are refused until the log can make its next file: %s", why.text);
        return;
    }
    const uint64_t needed = cnk_wal_space_needed(rt->wal);
    char figures[160], account[CNK_ACCOUNT_TEXT_BYTES];
    if (space.usable_bytes < needed)
        snprintf(figures, sizeof figures,
                 "needs %" PRIu64 " free bytes for its next file (wal.rotation.size), and has %" PRIu64, needed,
                 space.usable_bytes);
    else
        snprintf(figures, sizeof figures,
                 "was refused its next file (wal.rotation.size), though %" PRIu64
                 " bytes are free now. If that lasts, check quotas and inodes",
                 space.usable_bytes);
    cnk_problem_raise(rt->problems, CNK_PROBLEM_DISK_FULL, "", "the disk is full: the log in %s %s; %s. %s",
                      rt->wal_dir, figures,
                      rt->peer_count > 0 ? "this node takes no records until there is room"
                                         : "producers are refused until there is room, consumers are served",
                      cnk_runtime_account_text(rt, account));
}

void cnk_runtime_full_update(cnk_runtime *rt) {
    if (cnk_problem_count(rt->problems, CNK_PROBLEM_DISK_FULL) > 0) tell_full(rt, rt->surveyed.space);
}

static bool is_reported_full(const cnk_runtime *rt) {
    return rt->peer_count > 0 && strcmp(cnk_broker_node_state(rt->broker, rt->identity.node_id), "full") == 0;
}

static void check_unwritable(cnk_runtime *rt) {
    if (cnk_wal_is_stalled(rt->wal))
        cnk_problem_raise(rt->problems, CNK_PROBLEM_DISK_UNWRITABLE, "",
                          "the log in %s has no space for any write, so this node cannot even delete records",
                          rt->wal_dir);
    else
        cnk_problem_clear(rt->problems, CNK_PROBLEM_DISK_UNWRITABLE, "");
}

bool cnk_runtime_check_full(cnk_runtime *rt) {
    const chronik_loop *loop = rt->shards[0].loop;
    cnk_wal_stats wal;
    cnk_wal_stats_get(rt->wal, &wal);
    const bool was_full = cnk_problem_count(rt->problems, CNK_PROBLEM_DISK_FULL) > 0;
    const bool refuses = wal.full && (was_full || wal.room_bytes == 0 || wal.room_refused > rt->disk.room_refused);
    const bool full = !wal.fenced && (refuses || is_reported_full(rt));
    if (full && !was_full) {
        chronik_disk_space space = {0};
        (void)rt->io->disk_ops->space(rt->io->disk, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), NULL, &space);
        cnk_tier_space_report(rt->tier, &space);
        rt->surveyed.space = space;
        tell_full(rt, space);
    }
    check_unwritable(rt);
    if (!full && !wal.fenced) cnk_problem_clear(rt->problems, CNK_PROBLEM_DISK_FULL, "");
    if (!wal.full || wal.fenced) rt->disk.room_refused = wal.room_refused;
    if ((wal.full || rt->peer_count > 0) && !wal.fenced && atomic_load(&rt->state) == CNK_RUNTIME_READY)
        loop->ops->timer_set(loop->self, rt->disk.full_timer,
                             loop->ops->now_ns(loop->self) + (uint64_t)FULL_TICK_MS * 1000000u);
    return full;
}

const char *cnk_runtime_why_unready(cnk_runtime *rt) {
    const int state = atomic_load(&rt->state);
    if (state > CNK_RUNTIME_READY) return "not ready";
    if (cnk_wal_is_fenced(rt->wal)) return "fenced";
    if (cnk_wal_is_hung(rt->wal)) return "hung";
    if (state == CNK_RUNTIME_READY && cnk_runtime_check_full(rt)) return "full";
    if (!cnk_broker_has_majority(rt->broker)) return "without a majority";
    return state < CNK_RUNTIME_READY ? "not ready" : NULL;
}

const char *cnk_runtime_health(const cnk_runtime *rt) {
    if (cnk_wal_is_fenced(rt->wal)) return "fenced";
    if (cnk_wal_is_hung(rt->wal)) return "hung";
    return cnk_wal_is_full(rt->wal) ? "full" : "ok";
}

static void on_tick(void *arg) { (void)cnk_runtime_check_full(arg); }

static void look(chronik_post *post) {
    cnk_runtime *rt = CNK_CONTAINER(post, cnk_runtime, disk.full_post);
    atomic_store(&rt->disk.full_posted, false);
    if (atomic_load(&rt->state) != CNK_RUNTIME_READY) return;
    (void)cnk_runtime_check_full(rt);
    cnk_broker_undo_room_wanted(rt->shards[0].broker);
}

void cnk_runtime_room_wanted(cnk_runtime *rt, const chronik_loop *from) {
    const chronik_loop *home = rt->shards[0].loop;
    const uint64_t now = from->ops->now_ns(from->self);
    if (atomic_load(&rt->state) != CNK_RUNTIME_READY) return;
    if (now - atomic_load(&rt->disk.full_looked_ns) < (uint64_t)FULL_LOOK_MS * 1000000u) return;
    if (atomic_exchange(&rt->disk.full_posted, true)) return;
    atomic_store(&rt->disk.full_looked_ns, now);
    home->ops->post(home->self, &rt->disk.full_post);
}

/* ---- a hung disk -------------------------------------------------------------------------------------------------- */

void cnk_runtime_hang_log(void *runtime, bool is_hung) {
    cnk_runtime *rt = runtime;
    if (is_hung)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_DISK_HUNG, "",
                          "the disk hangs: the log in %s has waited five seconds for it. This node stores nothing "
                          "until it answers",
                          rt->wal_dir);
    else
        cnk_problem_clear(rt->problems, CNK_PROBLEM_DISK_HUNG, "");
}

/* ---- damage ------------------------------------------------------------------------------------------------------- */

typedef struct damage {
    cnk_list link;
    uint64_t stream; /* 0: a whole pack */
    chronik_error what;
} damage;

static void tell_damage(cnk_runtime *rt, uint64_t stream, const chronik_error *what) {
    const cnk_meta_image *image = rt->broker ? cnk_shard_image(cnk_broker_shard(rt->broker, 0)) : NULL;
    int32_t partition = 0;
    const cnk_meta_topic *topic = image && stream ? cnk_meta_topic_any_by_stream(image, stream, &partition) : NULL;
    char text[CNK_META_NAMED_BYTES];
    cnk_meta_name_streams(image, topic ? stream : 0, what->text, text);

    char place[CNK_TOPIC_NAME_MAX + 64] = "";
    if (topic) snprintf(place, sizeof place, "partition %" PRId32 " of topic %s is damaged: ", partition, topic->name);

    /* A survey lists the replicas that other nodes repair. */
    if (rt->peer_count > 0 && (!topic || topic->partitions[partition].replica_count > 1))
        cnk_runtime_log(rt, CHRONIK_LOG_ERROR, "%s%s", place, text);
    else
        cnk_problem_raise(rt->problems, CNK_PROBLEM_DATA_DAMAGED, topic ? topic->name : "", "%s%s", place, text);
}

static damage *next_damage(cnk_runtime *rt) {
    pthread_mutex_lock(&rt->mutex);
    cnk_list *l = cnk_list_pop_front(&rt->disk.damages);
    if (!l) rt->disk.damage_posted = false;
    pthread_mutex_unlock(&rt->mutex);
    return l ? CNK_CONTAINER(l, damage, link) : NULL;
}

void cnk_runtime_damages_log(cnk_runtime *rt) {
    for (damage *d; (d = next_damage(rt)) != NULL; cnk_free(d)) tell_damage(rt, d->stream, &d->what);
}

static void tell_damages(chronik_post *post) {
    cnk_runtime_damages_log(CNK_CONTAINER(post, cnk_runtime, disk.damage_post));
}

void cnk_runtime_damaged(cnk_runtime *rt, uint64_t stream, const chronik_error *what) {
    const chronik_loop *home = rt->shards[0].loop;
    damage *d = cnk_malloc(sizeof *d);
    atomic_fetch_add(&rt->disk.damaged, 1);
    if (!d) {
        cnk_runtime_log(rt, CHRONIK_LOG_ERROR, "%s", what->text);
        return;
    }
    *d = (damage){.stream = stream, .what = *what};
    pthread_mutex_lock(&rt->mutex);
    cnk_list_push_back(&rt->disk.damages, &d->link);
    const bool post = atomic_load(&rt->state) == CNK_RUNTIME_READY && !rt->disk.damage_posted;
    rt->disk.damage_posted |= post;
    pthread_mutex_unlock(&rt->mutex);
    if (post) home->ops->post(home->self, &rt->disk.damage_post);
}

uint64_t cnk_runtime_damage_count(const cnk_runtime *rt) {
    uint64_t n = atomic_load(&rt->disk.damaged);
    for (size_t i = 0; i < rt->shard_count; i++) {
        cnk_shard_stats one;
        cnk_shard_stats_get(rt->shards[i].broker, &one);
        n += one.damaged_places;
    }
    return n;
}

/* ---- life --------------------------------------------------------------------------------------------------------- */

int cnk_runtime_disk_watch(cnk_runtime *rt) {
    const chronik_loop *loop = rt->shards[0].loop;
    rt->disk.full_post.run = look;
    rt->disk.damage_post.run = tell_damages;
    rt->disk.room_refused = 0;
    atomic_store(&rt->disk.full_posted, false);
    return loop->ops->timer_new(loop->self, on_tick, rt, &rt->disk.full_timer);
}

void cnk_runtime_disk_unwatch(cnk_runtime *rt) {
    const chronik_loop *loop = rt->shards[0].loop;
    if (rt->disk.full_timer) loop->ops->timer_free(loop->self, rt->disk.full_timer);
    rt->disk.full_timer = NULL;
    cnk_runtime_damages_log(rt);
}
