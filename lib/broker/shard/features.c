/* Brings a feature of the metadata into force when it is first needed. meta/features.c explains features.
 *
 *   any shard: is it in force? ── no ──► shard 0: the record is proposed ──► committed: every shard's image has it
 *
 * Code that needs a feature asks again later. Asking again repeats a failed attempt.
 *
 * Owner: shard 0, by message. */
#include "broker/shard/features.h"
#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"
#include "replication/meta/features.h"

enum { LEVELS = 2, LEVEL_BITS = 16, WORDS = 2 };
_Static_assert((int)CNK_FEATURE_COUNT <= WORDS * LEVEL_BITS, "each feature has a bit for each level");

struct cnk_features {
    cnk_broker *broker;
    _Atomic uint64_t wanted; /* bits */
    uint64_t tried;          /* the bits of the last attempt */
    uint64_t logged;         /* the bits whose failure the log has, since the last success */
    atomic_bool busy;        /* asked for, and not in force or refused yet */
    chronik_post post;
    cnk_wait wait;
    cnk_cluster_call call;
};

static void run_at_first(chronik_post *post);
static void propose(cnk_features *f);
static void committed(cnk_wait *wait, int code);

int cnk_shard_features_new(cnk_broker *broker) {
    broker->features = cnk_calloc(1, sizeof *broker->features);
    if (broker->features == NULL) return CHRONIK_ENOMEM;
    broker->features->broker = broker;
    broker->features->post.run = run_at_first;
    broker->features->wait.run = committed;
    return 0;
}

void cnk_shard_features_free(cnk_broker *broker) { cnk_free(broker->features); }

/* Each word of 32 bits has 16 features. */
static uint64_t bit_of(int feature, int level) {
    return UINT64_C(1) << ((feature / LEVEL_BITS * LEVELS + level - 1) * LEVEL_BITS + feature % LEVEL_BITS);
}

static uint16_t level_of(uint64_t wanted, int feature) {
    uint16_t level = LEVELS;
    while (level > 0 && !(wanted & bit_of(feature, level))) level--;
    return level;
}

bool cnk_shard_feature_ready(cnk_shard *shard, cnk_feature feature) {
    return cnk_shard_feature_level_ready(shard, feature, 1);
}

void cnk_shard_features_asked(cnk_shard *shard, uint64_t wanted) {
    for (int i = 0; i < CNK_FEATURE_COUNT; i++)
        (void)cnk_shard_feature_level_ready(shard, (cnk_feature)i, level_of(wanted, i));
}

bool cnk_shard_feature_level_ready(cnk_shard *shard, cnk_feature feature, uint16_t level) {
    cnk_features *f = shard->broker->features;
    if (shard->image->features[feature] >= level) return true;
    if (!cnk_meta_feature_allowed(shard->image->features, feature, level)) return false;
    atomic_fetch_or(&f->wanted, bit_of((int)feature, level));
    if (shard->stopping || atomic_exchange(&f->busy, true)) return false;
    cnk_shard_hold(&shard->broker->shards[0]); /* but not for the commit, which cnk_publisher_fail ends */
    const chronik_loop *first = shard->broker->shards[0].loop;
    first->ops->post(first->self, &f->post);
    return false;
}

static void over(cnk_features *f, int code) {
    cnk_shard *first = &f->broker->shards[0];
    atomic_store(&f->busy, false);

    if (code == 0) f->logged = 0;
    if (code == 0 || code == CHRONIK_ENOTCONTROLLER || first->stopping) return;

    const uint64_t unlogged = f->tried & ~f->logged;
    f->logged |= unlogged;
    for (int i = 0; i < CNK_FEATURE_COUNT; i++)
        if (level_of(unlogged, i) > 0)
            cnk_shard_notice(first, code, "the feature '%s' of this release cannot be used yet: %s",
                             cnk_meta_feature_name((cnk_feature)i), chronik_strerror(code));
}

static void run_at_first(chronik_post *post) {
    cnk_features *f = CNK_CONTAINER(post, cnk_features, post);
    cnk_shard *first = &f->broker->shards[0];
    if (first->stopping || first->fenced)
        over(f, 0);
    else
        propose(f);
    cnk_shard_release(first);
}

static void asked(cnk_cluster_call *call, int code, cnk_reader answer) {
    (void)answer;
    over(CNK_CONTAINER(call, cnk_features, call), code == CHRONIK_ECLOSED ? CHRONIK_ENOTCONTROLLER : code);
}

static void propose(cnk_features *f) {
    cnk_publisher *pub = f->broker->publisher;
    const uint64_t wanted = f->tried = atomic_exchange(&f->wanted, 0);
    cnk_meta_command command;
    uint64_t index = 0;
    f->call.done = asked;
    if (cnk_shard_rpc_features(f->broker, wanted, &f->call)) return;
    cnk_meta_command_init(&command);
    for (int i = 0; i < CNK_FEATURE_COUNT; i++) {
        /* A late wish must not lower the level. */
        const uint16_t level = level_of(wanted, i), has = cnk_meta_image_head(cnk_publisher_meta(pub))->features[i];
        if (level > 0) cnk_meta_command_feature(&command, (cnk_feature)i, level > has ? level : has);
    }
    const int rc = cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);
    if (rc != 0) {
        over(f, rc);
        return;
    }
    cnk_publisher_when_committed(pub, &f->wait, index);
}

static void committed(cnk_wait *wait, int code) { over(CNK_CONTAINER(wait, cnk_features, wait), code); }

void cnk_shard_feature_add_members(const cnk_broker *broker, cnk_meta_command *command) {
    if (cnk_meta_image_head(cnk_publisher_meta(broker->publisher))->features[CNK_FEATURE_MEMBERS] == 0)
        cnk_meta_command_feature(command, CNK_FEATURE_MEMBERS, 1);
}
