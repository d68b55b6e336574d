/* The metadata on shard 0: turns commits into images, sends these to every shard, and brings topics online.
 *
 *    propose ─► commit ─► image on shard 0 ─► a message to each other shard ─► its acknowledgement
 *                                    │
 *              TOPIC record: each shard makes its streams and tells shard 0 when they lead; when all do: propose ONLINE
 *
 * One image at a time is on its way to each shard. The next one sent is always the newest.
 *
 * Operations can wait until an index is committed, until every shard has a version, or until a topic is online on every
 * shard.
 *
 * Owner: shard 0's thread; the opening thread before the loops run. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/shard/configs.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/refused_topics.h"
#include "broker/shard/rules.h"
#include "broker/shard/undo_state.h"
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/cluster/keyring.h"
#include "replication/meta/addresses.h"
#include "replication/meta/deleted.h"
#include "replication/meta/features.h"

typedef struct target { /* a shard that gets images */
    chronik_post post;  /* there, then back */
    cnk_publisher *publisher;
    cnk_shard *shard;
    cnk_meta_image *sending;
    uint64_t sent, acked;
    bool busy;
} target;

struct cnk_publisher {
    cnk_broker *broker;
    cnk_meta *meta;
    cnk_meta_options meta_options;
    cnk_replica *replica;
    cnk_list committed_waits, everywhere_waits, online_waits;
    size_t partitions_starting;
    int failed; /* not 0: nothing more will be committed, nor come online, for this reason */
    bool leads, ready, online_due;
    struct { /* topics whose partitions all lead: one command for all that come in one turn of the loop */
        chronik_post post;
        bool posted;
        cnk_uuid *ids;
        size_t count, capacity;
    } led;
    atomic_int_least32_t epoch; /* that it leads in; -1: it does not */
    cnk_uuid cluster_id;
    cnk_refusals refusals;
    cnk_undo_state undo_state;
    void (*options_changed)(void *arg); /* or NULL */
    void *options_arg;
    char retention_ms[24], roll_ms[24];    /* where the broker was started with minutes or hours; "": it was not */
    target targets[CNK_BROKER_SHARDS_MAX]; /* [0] serves producer ids alone */
};

static void convert_times(cnk_publisher *pub);
static const char *broker_value(void *arg, const char *name);
static bool same_options(const cnk_publisher *pub, const cnk_meta_image *a, const cnk_meta_image *b);
static void on_published(void *arg, cnk_meta_image *image);
static int on_apply(void *arg, cnk_replica *r, uint64_t index, const uint8_t *command, size_t len);
static int on_snapshot(void *arg, cnk_writer *out);
static int on_restore(void *arg, const uint8_t *state, size_t len, uint64_t applied_index);
static void on_committed(void *arg, cnk_replica *replica, uint64_t commit_index);
static void on_truncated(void *arg, cnk_replica *replica, uint64_t last_index_kept);
static int on_received(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
static void on_taken_back(void *arg, cnk_replica *replica, uint64_t last_index_kept);
static int on_committing(void *arg, uint64_t commit_index);
static void on_role(void *arg, cnk_replica *replica, cnk_replica_role role, uint32_t term);
static bool is_founding_due(const cnk_publisher *pub);
static void propose_founding(cnk_publisher *pub);
static bool raise_level(cnk_publisher *pub);
static void online_check(cnk_publisher *pub, const cnk_meta_topic *topic);
static void run_led(chronik_post *post);
static void send_image(target *t);
static void image_arrived(chronik_post *post);
static void image_acked(chronik_post *post);
static uint64_t version_everywhere(const cnk_publisher *pub);
static void waits_check(cnk_publisher *pub);
static void ready_check(cnk_publisher *pub);
static void fail_waits(cnk_list *waits, int code);

static const cnk_replica_events meta_events = {.committed = on_committed,
                                               .truncated = on_truncated,
                                               .role = on_role,
                                               .apply = on_apply,
                                               .snapshot = on_snapshot,
                                               .restore = on_restore,
                                               .received = on_received,
                                               .taken_back = on_taken_back,
                                               .committing = on_committing};

static int64_t wall_ms(void *arg) { return cnk_shard_wall_ms(&((const cnk_publisher *)arg)->broker->shards[0]); }

int cnk_publisher_new(cnk_broker *broker, chronik_error *err) {
    cnk_publisher *pub = cnk_calloc(1, sizeof *pub);
    if (pub == NULL) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory for the metadata");
    pub->broker = broker;
    pub->led.post.run = run_led;
    atomic_init(&pub->epoch, -1);
    pub->meta_options = (cnk_meta_options){.broker_value = broker_value,
                                           .published = on_published,
                                           .arg = pub,
                                           .node_id = broker->options.node_id,
                                           .stores = broker->options.store && !broker->options.backups_only};
    pub->meta_options.tiering_unset = broker->options.tiering_unset;
    pub->meta_options.wall_ms = broker->options.graces ? wall_ms : NULL;
    pub->meta_options.grace_ms = broker->options.grace_ms;
    pub->meta_options.change_grace_ms = broker->options.retention_check_ms;
    convert_times(pub);
    cnk_list_init(&pub->committed_waits);
    cnk_list_init(&pub->everywhere_waits);
    cnk_list_init(&pub->online_waits);
    for (size_t i = 0; i < broker->shard_count; i++) {
        pub->targets[i].publisher = pub;
        pub->targets[i].shard = &broker->shards[i];
    }
    int rc = cnk_meta_new(&pub->meta_options, &pub->meta);
    if (rc != 0) {
        cnk_free(pub);
        return cnk_error(err, rc, 0, "out of memory for the metadata");
    }
    broker->publisher = pub;
    return 0;
}

void cnk_publisher_free(cnk_publisher *pub) {
    if (pub == NULL) return;
    for (size_t i = 0; i < pub->broker->shard_count; i++) cnk_meta_image_unref(pub->targets[i].sending);
    cnk_meta_free(pub->meta);
    cnk_free(pub->led.ids);
    cnk_free(pub);
}

int cnk_publisher_recover(cnk_broker *broker, cnk_wal_stream *stream, chronik_error *err) {
    cnk_publisher *pub = broker->publisher;
    cnk_replica_shard *shard = broker->shards[0].replicas;
    int rc = stream ? cnk_replica_recover(shard, stream, &meta_events, pub, err, &pub->replica)
                    : cnk_replica_create(shard, CNK_META_STREAM, &meta_events, pub, err, &pub->replica);
    if (rc == CHRONIK_EUNSUPPORTED && cnk_meta_newer(pub->meta)[0])
        return cnk_error(err, rc, 0,
                         "the metadata was written by a later version: it has %s, which this one does not know; start "
                         "that version again",
                         cnk_meta_newer(pub->meta));
    if (rc != 0) return rc;
    const cnk_uuid *found = &cnk_meta_image_now(pub->meta)->cluster_id, *asked = &broker->options.cluster_id;
    if (!cnk_uuid_is_zero(found) && !cnk_uuid_is_zero(asked) && !cnk_uuid_equal(found, asked))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the data directory's metadata belongs to another cluster than the one in its identity file");
    pub->cluster_id = *asked;
    if (cnk_uuid_is_zero(asked)) {
        uint8_t entropy[16];
        broker->io->entropy(broker->io->entropy_self, entropy, sizeof entropy);
        cnk_uuid_make(entropy, &pub->cluster_id);
    }
    return 0;
}

int cnk_publisher_start(cnk_broker *broker, size_t partitions_starting, chronik_error *err) {
    cnk_publisher *pub = broker->publisher;
    const cnk_voters *nodes = &broker->options.nodes;
    pub->partitions_starting = partitions_starting;
    cnk_meta_lead(pub->meta, nodes->count == 0);
    for (size_t i = 0; i < broker->shard_count; i++)
        pub->targets[i].sent = pub->targets[i].acked = cnk_meta_image_now(pub->meta)->version;
    if (cnk_replica_is_vacant(pub->replica)) return 0; /* it waits for a copy */
    /* What a single node has begun has this entry in term 0. Raft takes no such entry from others, so each node writes it. */
    const uint32_t term = nodes->count > 1;
    const int rc = nodes->count > 0 ? cnk_replica_found(pub->replica, nodes, term) : 0;
    if (rc != 0) return cnk_error(err, rc, 0, "the metadata cannot be initialized");
    return cnk_replica_start(pub->replica, cnk_shard_epoch_floor(broker), err);
}

int cnk_publisher_retire(cnk_publisher *pub) {
    const int rc =
        cnk_replica_role_of(pub->replica) == CNK_ROLE_FOLLOWER ? cnk_replica_state_keep(pub->replica) : CHRONIK_EBUSY;
    if (rc != 0) return rc;
    cnk_replica_retire(pub->replica);
    cnk_publisher_vacate(pub);
    return 0;
}

/* The copy may have other commands at the indexes that were not committed here. */
void cnk_publisher_vacate(cnk_publisher *pub) {
    pub->replica = cnk_replica_vacant(pub->broker->shards[0].replicas);
    cnk_meta_truncated(pub->meta, 0);
    fail_waits(&pub->committed_waits, CHRONIK_ENOTCONTROLLER);
}

int cnk_publisher_copy(cnk_publisher *pub, const cnk_wal_origin *origin, const uint8_t *state, size_t len,
                       chronik_error *err) {
    cnk_replica_shard *shard = pub->broker->shards[0].replicas;
    const int rc = cnk_replica_create_copy(shard, cnk_replica_new_name(shard, CNK_META_STREAM), origin, state, len,
                                           &meta_events, pub, err, &pub->replica);
    if (rc == 0) on_committed(pub, pub->replica, origin->last_index);
    return rc;
}

cnk_meta *cnk_publisher_meta(const cnk_publisher *pub) { return pub->meta; }

cnk_refusals *cnk_publisher_refusals(cnk_publisher *pub) { return &pub->refusals; }
cnk_undo_state *cnk_publisher_undo_state(cnk_publisher *pub) { return &pub->undo_state; }
int32_t cnk_publisher_epoch(const cnk_publisher *pub) {
    return atomic_load_explicit(&pub->epoch, memory_order_relaxed);
}
const cnk_meta_options *cnk_publisher_meta_options(const cnk_publisher *pub) { return &pub->meta_options; }
cnk_replica *cnk_publisher_replica(const cnk_publisher *pub) { return pub->replica; }

bool cnk_publisher_retry(cnk_publisher *pub) {
    if (is_founding_due(pub)) propose_founding(pub);
    const bool raise_due = raise_level(pub);
    const bool rules_due = cnk_shard_rules_record(pub->broker);
    pub->online_due = false;
    const cnk_meta_image *now = cnk_meta_image_now(pub->meta);
    for (size_t i = 0; i < now->held_count; i++) cnk_publisher_led(pub, now->by_id[i]);
    return pub->online_due || raise_due || rules_due || is_founding_due(pub);
}

void cnk_publisher_grown(cnk_publisher *pub) {
    if (cnk_publisher_retry(pub)) cnk_shard_retry_later(&pub->broker->shards[0]);
}

void cnk_publisher_fail(cnk_publisher *pub, int code) {
    pub->failed = code;
    fail_waits(&pub->committed_waits, code);
    fail_waits(&pub->everywhere_waits, code);
    for (cnk_list *node; (node = cnk_list_pop_front(&pub->online_waits)) != NULL;) {
        cnk_topic_wait *wait = CNK_CONTAINER(node, cnk_topic_wait, node);
        wait->run(wait, code);
    }
}

void cnk_publisher_when_committed(cnk_publisher *pub, cnk_wait *wait, uint64_t index) {
    wait->at = index;
    if (pub->failed != 0)
        wait->run(wait, pub->failed);
    else
        cnk_list_push_back(&pub->committed_waits, &wait->node);
}

void cnk_publisher_when_everywhere(cnk_publisher *pub, cnk_wait *wait, uint64_t version) {
    wait->at = version;
    cnk_list_push_back(&pub->everywhere_waits, &wait->node);
    waits_check(pub);
}

void cnk_publisher_when_online(cnk_publisher *pub, cnk_topic_wait *wait, const cnk_uuid *id, uint64_t from) {
    wait->id = *id;
    wait->from = from;
    wait->at = 0;
    cnk_list_push_back(&pub->online_waits, &wait->node);
    waits_check(pub);
}

void cnk_publisher_led(cnk_publisher *pub, const cnk_meta_topic *topic) {
    if (pub->leads && !cnk_meta_topic_whole(topic)) online_check(pub, topic);
}

void cnk_publisher_look(cnk_publisher *pub) {
    waits_check(pub);
    ready_check(pub);
}

void cnk_publisher_tell_up(cnk_partition *p) {
    cnk_up_message *up = p->up;
    p->up = NULL;
    if (up) { /* always by message: shard 0's own partitions must not propose inside a commit */
        const chronik_loop *loop = p->shard->broker->shards[0].loop;
        if (p->shard->index == 0)
            loop->ops->defer(loop->self, &up->post);
        else
            loop->ops->post(loop->self, &up->post);
    }
}

void cnk_publisher_partition_up(chronik_post *post) {
    cnk_up_message *up = CNK_CONTAINER(post, cnk_up_message, post);
    cnk_publisher *pub = up->broker->publisher;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_meta_image_now(pub->meta), &up->topic_id);
    if (up->online && pub->partitions_starting > 0) pub->partitions_starting--;
    cnk_free(up);
    if (topic) cnk_publisher_led(pub, topic);
    ready_check(pub);
}

/* ---- the machine's events --------------------------------------------------------------------------------------- */

static const char *started_with(const cnk_publisher *pub, const char *name) {
    const cnk_broker_config_row *row = cnk_broker_config_find(pub->broker, name);
    return row && row->set ? row->value : NULL;
}

/* Topics have these options in milliseconds alone. */
static void convert_times(cnk_publisher *pub) {
    const char *minutes = started_with(pub, "log.retention.minutes"), *hours = started_with(pub, "log.retention.hours");
    const char *roll = started_with(pub, "log.roll.hours");
    const long long kept = minutes ? strtoll(minutes, NULL, 10) * 60000
                           : hours ? strtoll(hours, NULL, 10) * 3600000
                                   : 0;
    if (minutes || hours) snprintf(pub->retention_ms, sizeof pub->retention_ms, "%lld", kept < 0 ? -1 : kept);
    if (roll) snprintf(pub->roll_ms, sizeof pub->roll_ms, "%lld", strtoll(roll, NULL, 10) * 3600000);
}

static const char *broker_value(void *arg, const char *name) {
    const cnk_publisher *pub = arg;
    const char *value = started_with(pub, name);
    if (value == NULL && pub->retention_ms[0] && strcmp(name, "log.retention.ms") == 0) return pub->retention_ms;
    if (value == NULL && pub->roll_ms[0] && strcmp(name, "log.roll.ms") == 0) return pub->roll_ms;
    return value;
}

const cnk_meta_options *cnk_broker_meta_options(const cnk_broker *broker) { return &broker->publisher->meta_options; }

void cnk_broker_on_options(cnk_broker *broker, void (*changed)(void *arg), void *arg) {
    broker->publisher->options_changed = changed;
    broker->publisher->options_arg = arg;
}

static bool same_options(const cnk_publisher *pub, const cnk_meta_image *a, const cnk_meta_image *b) {
    const int32_t self = pub->broker->options.node_id;
    return cnk_meta_broker_find(a, self) == cnk_meta_broker_find(b, self) &&
           cnk_meta_broker_find(a, CNK_META_ALL_BROKERS) == cnk_meta_broker_find(b, CNK_META_ALL_BROKERS);
}

static void on_published(void *arg, cnk_meta_image *image) { /* several may come before on_committed, which acts */
    (void)arg;
    (void)image;
}

static int on_apply(void *arg, cnk_replica *r, uint64_t index, const uint8_t *command, size_t len) {
    return cnk_meta_apply(((cnk_publisher *)arg)->meta, r, index, command, len);
}

static int on_snapshot(void *arg, cnk_writer *out) { return cnk_meta_snapshot(((cnk_publisher *)arg)->meta, out); }

static int on_restore(void *arg, const uint8_t *state, size_t len, uint64_t applied_index) {
    return cnk_meta_restore(((cnk_publisher *)arg)->meta, state, len, applied_index);
}

static void on_committed(void *arg, cnk_replica *replica, uint64_t commit_index) {
    cnk_publisher *pub = arg;
    cnk_shard *shard = &pub->broker->shards[0];
    cnk_meta_image *now = cnk_meta_image_now(pub->meta);
    (void)replica;
    if (shard->image != now) {
        const bool options = pub->options_changed && !same_options(pub, shard->image, now);
        pub->broker->hooks->image_apply(shard, cnk_meta_image_ref(now));
        if (options) pub->options_changed(pub->options_arg);
        if (pub->broker->options.metadata) pub->broker->options.metadata(pub->broker->options.hook_arg);
        for (size_t i = 1; i < pub->broker->shard_count; i++) send_image(&pub->targets[i]);
    }
    cnk_shard_peers_image(shard);
    while (!cnk_list_empty(&pub->committed_waits)) {
        cnk_wait *wait = CNK_CONTAINER(pub->committed_waits.next, cnk_wait, node);
        if (wait->at > commit_index) break; /* in order of index */
        cnk_list_remove(&wait->node);
        wait->run(wait, 0);
    }
    waits_check(pub);
    ready_check(pub);
}

/* Another leader's command. */
static int on_received(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len) {
    return cnk_meta_received(((cnk_publisher *)arg)->meta, replica, index, command, len);
}

static void on_taken_back(void *arg, cnk_replica *replica, uint64_t last_index_kept) {
    (void)replica;
    cnk_meta_truncated(((cnk_publisher *)arg)->meta, last_index_kept);
}

static int on_committing(void *arg, uint64_t commit_index) {
    return cnk_meta_committing(((cnk_publisher *)arg)->meta, commit_index);
}

/* What others wait for under such an index is not what will stand there. */
static void on_truncated(void *arg, cnk_replica *replica, uint64_t last_index_kept) {
    cnk_publisher *pub = arg;
    cnk_list rest, *node;
    (void)replica;
    cnk_list_move(&pub->online_waits, &rest);
    while ((node = cnk_list_turn(&rest, &pub->online_waits)) != NULL) {
        cnk_topic_wait *wait = CNK_CONTAINER(node, cnk_topic_wait, node);
        if (wait->from <= last_index_kept) continue;
        cnk_list_remove(node);
        wait->run(wait, CHRONIK_ENOTCONTROLLER);
    }
    while (!cnk_list_empty(&pub->committed_waits)) {
        cnk_wait *wait = CNK_CONTAINER(pub->committed_waits.prev, cnk_wait, node);
        if (wait->at <= last_index_kept) return;
        cnk_list_remove(&wait->node);
        wait->run(wait, CHRONIK_ENOTCONTROLLER);
    }
}

static void on_role(void *arg, cnk_replica *replica, cnk_replica_role role, uint32_t term) {
    cnk_publisher *pub = arg;
    (void)replica;
    pub->leads = role == CNK_ROLE_LEADER;
    atomic_store_explicit(&pub->epoch, pub->leads ? (int32_t)term : -1, memory_order_relaxed);
    if (pub->broker->options.nodes.count > 0) cnk_meta_lead(pub->meta, pub->leads);
    if (!pub->leads) return;
    if (cnk_publisher_retry(pub)) cnk_shard_retry_later(&pub->broker->shards[0]);
}

/* The log says it, not a note of what was proposed: another leader may have cut that off, or proposed it itself. It is also due where a
 * single node has written the log, which is to be a cluster's from now on. */
static bool is_founding_due(const cnk_publisher *pub) {
    const cnk_meta_image *head = cnk_meta_image_head(pub->meta);
    return pub->leads &&
           (cnk_uuid_is_zero(&head->cluster_id) || (pub->broker->options.nodes.count > 0 && head->nodes == NULL));
}

static void propose_founding(cnk_publisher *pub) {
    cnk_meta_command command;
    uint64_t index;
    const cnk_meta_image *head = cnk_meta_image_head(pub->meta);
    cnk_meta_command_init(&command);
    const cnk_broker_options *o = &pub->broker->options;
    const bool is_new = cnk_uuid_is_zero(&head->cluster_id);
    if (is_new) cnk_meta_command_cluster(&command, &pub->cluster_id);
    if (is_new && o->undo_founding_ms > 0) cnk_meta_command_undo_default(&command, o->undo_founding_ms);
    const bool lacks_keys = o->keyring && o->keyring->count == 0; /* a founder ran 0.1.6 */
    const uint16_t level = lacks_keys ? CNK_META_BASE_LEVEL : CNK_META_CLUSTER_LEVEL;
    if (o->nodes.count > 0) cnk_meta_command_feature(&command, CNK_FEATURE_CLUSTER, level);
    if (o->nodes.count > 0) cnk_meta_command_feature(&command, CNK_FEATURE_TRIM, 1);
    for (size_t i = 0; i < o->nodes.count; i++) {
        cnk_meta_node node = o->addresses[i];
        node.who = o->nodes.voter[i];
        const cnk_uuid *key = o->keyring ? cnk_keyring_find(o->keyring, &node.who.directory) : NULL;
        if (key) node.key = *key;
        if (node.who.node == o->node_id) cnk_meta_node_update(&node, &o->self);
        cnk_meta_command_node(&command, &node);
    }
    (void)cnk_meta_propose(pub->meta, pub->replica, &command, &index); /* it stays due if that fails */
    cnk_meta_command_free(&command);
}

/* It needs only a majority, since nodes that lack the level are ignored. True: it is still due. */
static bool raise_level(cnk_publisher *pub) {
    int rc = 0;
    while (rc == 0 && pub->leads && cnk_meta_level_is_below(cnk_meta_image_head(pub->meta), CNK_META_BASE_LEVEL)) {
        cnk_meta_command command;
        uint64_t index;
        cnk_meta_command_init(&command);
        cnk_meta_command_raise(&command, cnk_meta_image_head(pub->meta));
        rc = cnk_meta_propose(pub->meta, pub->replica, &command, &index);
        cnk_meta_command_free(&command);
    }
    return rc != 0;
}

/* ---- topics on their way ---------------------------------------------------------------------------------------- */

/* Not online, and nothing about that is on its way; all its partitions have been led, also those that have been proposed meanwhile. */
static bool comes_online(const cnk_publisher *pub, const cnk_meta_topic *topic) {
    const cnk_meta_topic *head = cnk_meta_topic_any_by_id(cnk_meta_image_head(pub->meta), &topic->id);
    return topic->leaders->led == topic->partition_total && head && !cnk_meta_topic_whole(head) &&
           head->partition_total == topic->partition_total;
}

static void online_later(cnk_publisher *pub) {
    pub->online_due = true;
    cnk_shard_retry_later(&pub->broker->shards[0]);
}

/* A topic whose partitions have all been led is proposed to be online, once, however many of them tell at that moment; what stands in the way is tried
 * again. */
static void online_check(cnk_publisher *pub, const cnk_meta_topic *topic) {
    const chronik_loop *loop = pub->broker->shards[0].loop;
    int32_t *led = &topic->leaders->led;
    while (*led < topic->partition_total && cnk_leader_of(topic->partitions[*led].leader).epoch >= 0) (*led)++;
    if (topic->leaders->told || !comes_online(pub, topic)) return;
    if (cnk_array_reserve((void **)&pub->led.ids, &pub->led.capacity, pub->led.count + 1, sizeof *pub->led.ids) != 0) {
        online_later(pub);
        return;
    }
    pub->led.ids[pub->led.count++] = topic->id;
    topic->leaders->told = true;
    if (pub->led.posted) return;
    pub->led.posted = true;
    loop->ops->defer(loop->self, &pub->led.post);
}

/* Each command makes an image, which takes the longer the more topics there are. */
static void run_led(chronik_post *post) {
    cnk_publisher *pub = CNK_CONTAINER(post, cnk_publisher, led.post);
    cnk_meta_command command;
    uint64_t index;
    size_t count = 0;
    cnk_meta_command_init(&command);
    for (size_t i = 0; i < pub->led.count; i++) {
        const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_meta_image_now(pub->meta), &pub->led.ids[i]);
        if (topic == NULL) continue;
        topic->leaders->told = false;
        if (!comes_online(pub, topic)) continue;
        cnk_meta_command_online(&command, &topic->id);
        if (topic->online) cnk_meta_command_growth(&command, topic, cnk_shard_wall_ms(pub->broker->shards));
        count++;
    }
    pub->led.posted = false;
    pub->led.count = 0;
    if (pub->leads && count > 0 && cnk_meta_propose(pub->meta, pub->replica, &command, &index) != 0) online_later(pub);
    cnk_meta_command_free(&command);
}

/* ---- images to the other shards --------------------------------------------------------------------------------- */

static void send_image(target *t) {
    cnk_meta_image *now = cnk_meta_image_now(t->publisher->meta);
    if (t->busy || t->sent >= now->version) return;
    t->busy = true;
    t->sent = now->version;
    t->sending = cnk_meta_image_ref(now);
    t->post.run = image_arrived;
    t->shard->loop->ops->post(t->shard->loop->self, &t->post);
}

static void image_arrived(chronik_post *post) {
    target *t = CNK_CONTAINER(post, target, post);
    const chronik_loop *home = t->publisher->broker->shards[0].loop;
    t->shard->broker->hooks->image_apply(t->shard, t->sending);
    cnk_shard_peers_image(t->shard);
    t->sending = NULL;
    t->post.run = image_acked;
    home->ops->post(home->self, &t->post);
}

static void image_acked(chronik_post *post) {
    target *t = CNK_CONTAINER(post, target, post);
    t->busy = false;
    t->acked = t->sent;
    if (t->shard->nodes) cnk_cluster_version(cnk_broker_cluster(t->shard->broker), cnk_publisher_version(t->publisher));
    send_image(t);
    waits_check(t->publisher);
    ready_check(t->publisher);
}

uint64_t cnk_publisher_version(const cnk_publisher *pub) {
    uint64_t least = pub->broker->shards[0].image->version;
    for (size_t i = 1; i < pub->broker->shard_count; i++)
        if (pub->targets[i].acked < least) least = pub->targets[i].acked;
    return least;
}

static uint64_t version_everywhere(const cnk_publisher *pub) {
    return cnk_shard_peers_version(pub->broker, cnk_publisher_version(pub));
}

static void waits_check(cnk_publisher *pub) {
    uint64_t everywhere = version_everywhere(pub);
    const cnk_meta_image *now = pub->broker->shards[0].image;
    cnk_list rest, *node, *it;
    cnk_list_move(&pub->everywhere_waits, &rest);
    while ((node = cnk_list_turn(&rest, &pub->everywhere_waits)) != NULL) {
        cnk_wait *wait = CNK_CONTAINER(node, cnk_wait, node);
        if (wait->at > everywhere) continue;
        cnk_list_remove(&wait->node);
        wait->run(wait, 0);
    }
    cnk_list_move(&pub->online_waits, &rest);
    while ((it = cnk_list_turn(&rest, &pub->online_waits)) != NULL) {
        cnk_topic_wait *wait = CNK_CONTAINER(it, cnk_topic_wait, node);
        bool seen = now->version >= wait->from;
        const cnk_meta_topic *topic = seen ? cnk_meta_topic_any_by_id(now, &wait->id) : NULL;
        if (topic && topic->deleted) topic = NULL;
        bool whole = topic && cnk_meta_topic_whole(topic);
        if (whole && wait->at == 0) wait->at = now->version;
        bool open = !seen || (topic && (wait->at == 0 || wait->at > everywhere));
        if (open && pub->failed == 0) continue;
        cnk_list_remove(&wait->node);
        wait->run(wait, open ? pub->failed : topic ? 0 : CHRONIK_ENOTFOUND);
    }
}

/* Topics that are made once all nodes are ready go by their racks. Clients must be told this node's present addresses. */
static bool is_registered(const cnk_broker *broker) {
    const cnk_meta_node *self = cnk_meta_node_find(broker->shards[0].image, broker->options.node_id);
    const cnk_meta_node *says = &broker->options.self;
    if (self == NULL) return true;
    return says->own.host[0] ? cnk_meta_node_is_current(self, says) : strcmp(self->rack, says->rack) == 0;
}

static void ready_check(cnk_publisher *pub) {
    /* Topics that were being created when the last run ended are not waited for: nobody was told that they exist. */
    const bool alone = pub->broker->nodes == NULL;
    if (pub->ready || (alone && !pub->leads) || !cnk_shard_peers_ready(pub->broker) || pub->partitions_starting > 0 ||
        !is_registered(pub->broker) || cnk_uuid_is_zero(&pub->broker->shards[0].image->cluster_id) ||
        cnk_publisher_version(pub) < pub->broker->shards[0].image->version)
        return;
    pub->ready = true;
    cnk_shard_rules_log_start(&pub->broker->shards[0]);
    if (pub->broker->options.ready) pub->broker->options.ready(pub->broker->options.hook_arg);
}

static void fail_waits(cnk_list *waits, int code) {
    for (cnk_list *node; (node = cnk_list_pop_front(waits)) != NULL;) {
        cnk_wait *wait = CNK_CONTAINER(node, cnk_wait, node);
        wait->run(wait, code);
    }
}
