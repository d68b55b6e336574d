/* Finds out whether this node has the object store that holds the cluster's records.
 *
 *     a node starts with a store ─► its metadata is confirmed, and has no id
 *                                ─► it reads its store's id, or gives it one, and names it in its beats
 *                                ─► the metadata's leader records the id that most of them have ─► uploads begin
 *
 * From then on each node looks for that id, every ten seconds. A node *lacks the store* if its store answers and does not have the id, or if it
 * has segments and no store. Its beats say so, and other nodes lead (controller/disk_health.c). A store that does not answer changes nothing.
 * Uploads, deletions and backups do not rely on this verdict: each looks for the id itself. If one misses it, the next look comes at once.
 *
 * Each look also asks whether a recovery has taken the store over. The node then fences itself, since its new records would be lost.
 * A recovery marks the directories that it finds in the store. So a cluster's node, which may make no backups, announces its own.
 * And it tells the store of repairs and of the cluster's own recoveries, since a restore of an earlier backup must pass their gaps.
 *
 * Owner: shard 0's thread; `look` is the job's while one is under way. */
#include "broker/housekeeping/store_watch.h"

#include <stdio.h>

#include "broker/shard/look.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "broker/housekeeping/backup.h"
#include "broker/housekeeping/backup_keep.h"
#include "broker/housekeeping/op_backup.h"
#include "replication/meta/keeps.h"
#include "replication/meta/tiering.h"
#include "broker/shard/peers.h"
#include "broker/shard/problems.h"
#include "broker/shard/store_record.h"

#define LOOK_NS UINT64_C(10000000000)

enum {
    TICKS_IN_ROUND = 5,  /* a round is store_check_ms */
    RETRY_TICKS = 10,    /* between looks, after a failure, and until the id is recorded */
    UNDECIDED_TICKS = 50 /* until it is a problem that the nodes disagree */
};

struct cnk_store_watch {
    cnk_shard *shard;
    cnk_deadline deadline;
    uint64_t look_ns;   /* of the next look */
    uint32_t undecided; /* ticks */
    cnk_uuid found;     /* before an id is recorded: the one of this node's store; zero: not known */
    bool busy;
    bool wanted;    /* the store is to be recorded before a segment is due */
    bool told_none; /* that the node has no store, though one is recorded */
    bool told_retention;
    atomic_bool doubted; /* a job has missed the id; any thread */
    struct {
        chronik_job job;
        cnk_store_target target;
        cnk_uuid found;
        uint32_t used_up; /* the store is to learn that this number is used up, */
        uint32_t told;    /* and knows of this one */
        bool chosen;      /* no id is to be found */
        bool announced;   /* the store knows this directory */
        bool probes;      /* it asks whether the store ignores put if absent, */
        bool unprotected; /* and the store does */
        int code;
        chronik_error error;
    } look;
};
typedef struct cnk_store_watch watch;

static void on_due(cnk_deadline *deadline);
static void record(watch *w);

int cnk_housekeeping_store_watch_new(cnk_broker *broker) {
    watch *w = broker->store_watch = cnk_calloc(1, sizeof *w);
    if (w == NULL) return CHRONIK_ENOMEM;
    w->shard = broker->shards;
    w->deadline.fire = on_due;
    return 0;
}

void cnk_housekeeping_store_watch_free(cnk_broker *broker) { cnk_free(broker->store_watch); }

bool cnk_broker_lacks_store(const cnk_broker *broker) {
    return atomic_load_explicit(&broker->lacks_store, memory_order_relaxed);
}

bool cnk_housekeeping_store_chosen(const cnk_shard *shard) { return !cnk_uuid_is_zero(&shard->image->store_id); }

/* The image of shard 0 may lag behind its confirmation. */
static bool is_confirmed(const cnk_shard *shard) {
    if (!cnk_shard_peers_confirmed(shard)) return false;
    return shard->index > 0 ||
           cnk_uuid_is_zero(&cnk_meta_image_now(cnk_publisher_meta(shard->broker->publisher))->store_id);
}

cnk_store_target cnk_shard_store_target(const cnk_shard *shard) {
    const cnk_meta_image *image = shard->image;
    const bool single = shard->broker->nodes == NULL;
    return (cnk_store_target){.cluster_id = image->cluster_id,
                              .store_id = image->store_id,
                              .single = single,
                              .unsure = !single && cnk_uuid_is_zero(&image->store_id) && !is_confirmed(shard)};
}

int cnk_broker_store_claim(const cnk_broker *broker, const cnk_store_target *target, chronik_error *err) {
    const cnk_broker_options *o = &broker->options;
    int rc = cnk_backup_store_id_check(o->store, o->store_self, &target->store_id, o->tier, err);
    if (rc == CHRONIK_EEXIST) atomic_store(&broker->store_watch->doubted, true);
    if (rc) return rc;
    if (!target->unsure)
        return cnk_backup_claim(o->store, o->store_self, &target->cluster_id, target->single ? &o->directory_id : NULL,
                                o->tier, err, NULL);
    chronik_error why = CHRONIK_ERROR_INIT;
    rc = cnk_backup_owner_check(o->store, o->store_self, &target->cluster_id, o->tier, &why, NULL);
    return rc == CHRONIK_ENOTFOUND ? CHRONIK_EAGAIN : rc ? cnk_error_because(err, rc, &why) : 0;
}

static uint64_t tick_ns(const watch *w) {
    return (uint64_t)w->shard->broker->options.store_check_ms * UINT64_C(1000000) / TICKS_IN_ROUND;
}

static void due_in(watch *w, uint64_t ns) {
    cnk_shard *shard = w->shard;
    if (shard->stopping || shard->fenced || w->deadline.slot != 0) return;
    if (cnk_shard_deadline_set(shard, &w->deadline, cnk_shard_now_ns(shard) + ns) != 0) cnk_shard_retry_later(shard);
}

void cnk_housekeeping_store_watch_start(cnk_shard *shard) {
    const cnk_meta_image *image = shard->image;
    watch *w = shard->broker->store_watch;
    if (shard->index != 0 || cnk_backup_is_read_only(shard->broker->options.store)) return;
    if (cnk_broker_only_looks(shard->broker)) return;
    const bool founded = !cnk_uuid_is_zero(&image->cluster_id) && (shard->nodes == NULL || image->nodes != NULL);
    if (image->features[CNK_FEATURE_SEGMENTS] > 0 || cnk_meta_knows_store(image) || (founded && w && w->wanted))
        due_in(w, 0);
}

void cnk_broker_record_store(cnk_broker *broker) {
    broker->store_watch->wanted = true;
    broker->store_watch->look.probes = broker->nodes != NULL; /* the start of a single node has asked */
    cnk_housekeeping_store_watch_start(broker->shards);
}

/* ---- this node ---- */

static bool has_segments(const watch *w) {
    cnk_tier *tier = w->shard->broker->options.tier;
    return tier && cnk_tier_has_segments(tier);
}

/* `why` NULL: the node does not lack the store. */
static void judge(watch *w, const char *why) {
    if (atomic_exchange(&w->shard->broker->lacks_store, why != NULL) == (why != NULL)) return;
    if (why)
        cnk_shard_problem(w->shard, CNK_PROBLEM_STORE_LACKING, "",
                          "this node cannot read old records from its object store: %s", why);
    else
        cnk_shard_problem_clear(w->shard, CNK_PROBLEM_STORE_LACKING, "");
}

static void tell_others(const watch *w) {
    const cnk_nodes *n = w->shard->nodes;
    if (n == NULL) return;
    cnk_condition own = cnk_cluster_condition(n->cluster, n->broker->options.node_id);
    const bool lacks = cnk_broker_lacks_store(n->broker);
    if (own.lacks_store == lacks && cnk_uuid_equal(&own.store_id, &w->found)) return;
    own.lacks_store = lacks;
    own.store_id = w->found;
    cnk_cluster_condition_set(n->cluster, own);
}

static int find(watch *w) {
    const cnk_broker *broker = w->shard->broker;
    const cnk_broker_options *o = &broker->options;
    uint8_t entropy[16];
    cnk_uuid spare;
    broker->io->entropy(broker->io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &spare);
    return cnk_backup_store_id_find(o->store, o->store_self, &spare, &w->look.error, &w->look.found);
}

static int64_t look_step(chronik_job *job) {
    watch *w = CNK_CONTAINER(job, watch, look.job);
    const cnk_broker_options *o = &w->shard->broker->options;
    const cnk_store_target *t = &w->look.target;
    chronik_error *err = &w->look.error;
    int rc = cnk_uuid_is_zero(&t->store_id)
                 ? cnk_backup_claim(o->store, o->store_self, &t->cluster_id, t->single ? &o->directory_id : NULL,
                                    o->tier, err, w->look.probes ? &w->look.unprotected : NULL)
                 : cnk_backup_store_id_check(o->store, o->store_self, &t->store_id, o->tier, err);
    if (rc == 0) rc = cnk_backup_superseded(o->store, o->store_self, &o->directory_id, o->recoveries, err);
    if (rc == 0 && !w->look.chosen) rc = find(w);
    if (rc == 0 && !t->single && !w->look.announced)
        w->look.announced = cnk_backup_announce(o->store, o->store_self, &o->directory_id, o->recoveries, NULL) == 0;

    const bool is_untold = w->look.used_up > w->look.told && w->look.used_up > o->recoveries;
    if (rc == 0 && is_untold &&
        cnk_backup_use_up(o->store, o->store_self, &o->directory_id, w->look.used_up, NULL) == 0)
        w->look.told = w->look.used_up;

    w->look.code = rc;
    return CHRONIK_JOB_DONE;
}

/* No upload is tried before a store is chosen, so a failure counts as one then. */
static void look_failed(const watch *w) {
    if (!w->look.chosen) cnk_tier_upload_failed(w->shard->broker->options.tier);
    cnk_shard_problem(w->shard, CNK_PROBLEM_STORE_FAILING, "",
                      "the object store could not be used, and will be tried again: %s",
                      w->look.error.text[0] ? w->look.error.text : chronik_strerror(w->look.code));
}

static void look_done(chronik_job *job) {
    watch *w = CNK_CONTAINER(job, watch, look.job);
    const bool checked = !cnk_uuid_is_zero(&w->look.target.store_id), chosen = w->look.chosen;
    const int code = w->look.code;
    w->busy = false;
    w->look_ns = cnk_shard_now_ns(w->shard) + (chosen && code == 0 ? LOOK_NS : RETRY_TICKS * tick_ns(w));
    if (code == CHRONIK_EFENCED && !w->shard->stopping) cnk_wal_fence(w->shard->broker->wal, &w->look.error);
    if (w->look.unprotected) cnk_shard_notice(w->shard, CHRONIK_EEXIST, "the object store " CNK_BACKUP_UNPROTECTED);
    if (code == 0 || w->look.unprotected) w->look.probes = w->look.unprotected = false;
    const bool has_verdict = code == 0 || (checked && code == CHRONIK_EEXIST);
    if (has_verdict) cnk_shard_problem_clear(w->shard, CNK_PROBLEM_STORE_FAILING, "");
    if (checked && has_verdict) judge(w, code ? w->look.error.text : NULL);
    if (!chosen && code == 0) w->found = w->look.found;
    if (!has_verdict && code != CHRONIK_EFENCED && !w->shard->stopping) look_failed(w);
    if (!chosen && code == 0 && w->wanted && !w->shard->stopping && !w->shard->fenced) { /* a short run counts, too */
        tell_others(w);
        if (!cnk_housekeeping_store_chosen(w->shard)) record(w);
    }
    cnk_shard_release(w->shard);
}

static void look(watch *w) {
    cnk_shard *shard = w->shard;
    const chronik_io *io = shard->broker->io;
    const cnk_store_target target = cnk_shard_store_target(shard);
    if (w->busy || target.unsure) return;
    const bool doubted = atomic_exchange(&w->doubted, false) && !cnk_broker_lacks_store(shard->broker);
    const bool chosen = cnk_housekeeping_store_chosen(shard);
    const uint32_t used_up = cnk_log_leap_restores_used(shard->image->epoch_floor);
    const bool changed = chosen != w->look.chosen || used_up != w->look.used_up ||
                         !cnk_uuid_equal(&target.store_id, &w->look.target.store_id);
    if (!doubted && !changed && cnk_shard_now_ns(shard) < w->look_ns) return;
    w->look.job = (chronik_job){.loop = shard->loop, .step = look_step, .done = look_done};
    w->look.target = target;
    w->look.chosen = chosen;
    w->look.used_up = used_up;
    w->look.error = (chronik_error)CHRONIK_ERROR_INIT;
    w->busy = true;
    cnk_shard_hold(shard);
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &w->look.job);
}

/* ---- the metadata's leader ---- */

/* The id of more than half of the nodes that are up and have a store. Zero: there is none. */
static cnk_uuid id_of_most(const cnk_nodes *n) {
    const cnk_meta_nodes *all = n->shard->image->nodes;
    cnk_uuid ids[CNK_META_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++) {
        const cnk_condition its = cnk_cluster_condition(n->cluster, all->at[i].who.node);
        if (its.has_store && cnk_cluster_up(n->cluster, all->at[i].who.node)) ids[count++] = its.store_id;
    }
    for (size_t i = 0; i < count; i++) {
        size_t same = 0;
        for (size_t k = 0; k < count; k++) same += cnk_uuid_equal(&ids[i], &ids[k]);
        if (same * 2 > count) return ids[i];
    }
    return (cnk_uuid){{0}};
}

static void record(watch *w) {
    const cnk_nodes *n = w->shard->image->nodes ? w->shard->nodes : NULL;
    cnk_publisher *pub = w->shard->broker->publisher;
    if (cnk_replica_role_of(cnk_publisher_replica(pub)) != CNK_ROLE_LEADER ||
        !cnk_uuid_is_zero(&cnk_meta_image_head(cnk_publisher_meta(pub))->store_id))
        return;
    const cnk_uuid id = n ? id_of_most(n) : w->found;
    if (cnk_uuid_is_zero(&id) || (n && !has_segments(w) && !cnk_shard_all_have_a_store(w->shard))) return;
    (void)cnk_shard_store_propose(w->shard->broker, &id); /* else later */
}

/* Each node with a store counts for itself, since the metadata's leader may have none. */
static void count_undecided(watch *w) {
    const cnk_shard *shard = w->shard;
    const bool could_decide =
        shard->image->nodes && cnk_shard_peers_confirmed(shard) && cnk_shard_controller(shard) >= 0;
    if (could_decide && shard->broker->options.store && w->undecided < UNDECIDED_TICKS) w->undecided++;
}

void cnk_housekeeping_store_survey(cnk_shard *first) {
    if (first->broker->store_watch->undecided < UNDECIDED_TICKS) return;

    if (!cnk_housekeeping_store_chosen(first))
        cnk_shard_problem(first, CNK_PROBLEM_OPTIONS_DIFFER, "object.store.url",
                          "no records go to the object store until the nodes reach the same one: give all of them "
                          "the same object.store.url");
}

/* Without segments it can serve all records, so a store may be given up. */
static void judge_storeless(watch *w) {
    const bool lacks = has_segments(w);
    judge(w, lacks ? "it has been started without one. Set object.store.url as it was before" : NULL);
    if (lacks || w->told_none || !cnk_meta_knows_store(w->shard->image)) return;
    w->told_none = true;
    cnk_shard_notice(w->shard, CHRONIK_EEXIST,
                     "this node has been started without the object store, so it makes no backups. %sSet "
                     "object.store.url as it was before",
                     w->shard->image->store_tiers ? "Records still expire only where a retention is set. " : "");
}

/* A store may change the default retention, so each start with one names it. */
static void tell_retention(watch *w) {
    const cnk_meta_options *o = cnk_publisher_meta_options(w->shard->broker->publisher);
    const bool tiers = cnk_meta_has_tiering(w->shard->image, o);
    const cnk_keeps keeps = cnk_keeps_of_node(w->shard->image, o);
    const cnk_topic_settings s =
        cnk_keeps_settings(w->shard->image, o->node_id, &keeps, tiers, &(cnk_meta_topic){.expires = true});
    char age[48] = "for ever", size[64] = "";
    const char *why = "that is the default, and the object store is only for backups";

    if (s.delete_ && s.retention_ms >= 0 && s.retention_ms % 3600000 == 0)
        snprintf(age, sizeof age, "for %lld h", (long long)s.retention_ms / 3600000);
    else if (s.delete_ && s.retention_ms >= 0)
        snprintf(age, sizeof age, "for %lld ms", (long long)s.retention_ms);
    else if (s.delete_ && s.frees_space)
        snprintf(age, sizeof age, "until disk space is low");
    if (s.delete_ && s.retention_bytes >= 0)
        snprintf(size, sizeof size, ", up to %lld bytes a partition", (long long)s.retention_bytes);

    if (!s.delete_)
        why = "log.cleanup.policy lacks delete";
    else if (s.retention_asked)
        why = "the options log.retention.* say so";
    else if (tiers)
        why = "object.store.tiering is on. log.retention.ms sets a limit";
    else if (!w->shard->image->store_tiers &&
             cnk_meta_broker_config(w->shard->image, CNK_META_FOUNDED, "log.retention.ms"))
        why = "this directory's program has kept them so long";
    else if (s.retention_ms < 0)
        why = "the object store has been used for tiering. log.retention.ms sets a limit";

    w->told_retention = true;
    cnk_shard_notice(w->shard, 0, "topics without a retention of their own keep their records %s%s: %s", age, size,
                     why);
}

static void on_due(cnk_deadline *deadline) {
    watch *w = CNK_CONTAINER(deadline, watch, deadline);
    const cnk_shard *shard = w->shard;
    const bool chosen = cnk_housekeeping_store_chosen(shard);
    if (shard->stopping || shard->fenced) return;
    if (shard->broker->options.store == NULL)
        judge_storeless(w);
    else
        look(w);
    tell_others(w);
    if (!chosen) {
        record(w);
        count_undecided(w);
    }
    if (!w->told_retention && cnk_shard_peers_confirmed(shard)) tell_retention(w);
    cnk_housekeeping_backup_keep_record(shard);
    cnk_housekeeping_backup_if_wanted(shard->broker);
    due_in(w, tick_ns(w));
}
