/* Features: formats and commands that earlier releases do not know, by name and level (R16).
 *
 * Nothing that needs a feature is written before its record is committed. So a release that does not know the feature meets the
 * record first, and says what it lacks instead of calling the data damaged.
 *
 * FEATURES, a record of the metadata: u16 count, then each: u8 length · name · u16 level. It sets those that it names; level 0
 * takes one back.
 *
 * The nodes of a cluster are upgraded one by one. So a feature waits until the level of `cluster` says that all of them know
 * it. A release that adds a feature or a level raises CNK_META_CLUSTER_LEVEL, and adds a column to the table below.
 * Stored metadata may have any level. controller/upgrade.c says how a cluster leaves a low one. */
#include <stdio.h>

#include "platform/base/assert.h"
#include "replication/meta/features.h"
#include "replication/meta/internal.h"

static const struct {
    const char *name;
    uint16_t newest[CNK_META_CLUSTER_LEVEL]; /* in the releases whose `cluster` has level 1, 2, … */
} known[CNK_FEATURE_COUNT] = {
    [CNK_FEATURE_TRIM] = {"trim", {1, 1, 1, 1, 1, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_TRANSACTIONS] = {"transactions", {1, 1, 1, 1, 1, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_TRANSACTION_VERSION] = {"transaction.version", {3, 3, 3, 3, 3, 3, 3, 3, 3, 3}},
    [CNK_FEATURE_CLUSTER] = {"cluster", {1, 2, 3, 4, 5, 6, 7, 8, 9, 10}},
    [CNK_FEATURE_MEMBERS] = {"members", {1, 1, 1, 1, 1, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_SECURITY] = {"security", {1, 3, 3, 3, 3, 4, 4, 4, 4, 4}},
    [CNK_FEATURE_SEGMENTS] = {"segments", {0, 1, 2, 2, 2, 2, 2, 2, 2, 2}},
    [CNK_FEATURE_MACHINES] = {"machines", {0, 0, 0, 0, 1, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_VIEWS] = {"views", {0, 0, 0, 0, 1, 1, 1, 2, 2, 2}},
    [CNK_FEATURE_GROUP_CONFIGS] = {"group-configs", {0, 0, 0, 0, 0, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_CONSUMER_GROUPS] = {"consumer-groups", {0, 0, 0, 0, 0, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_SHARE_GROUPS] = {"share-groups", {0, 0, 0, 0, 0, 1, 1, 2, 2, 3}}, /* 2: retention.group; 3: order */
    [CNK_FEATURE_STREAMS_GROUPS] = {"streams-groups", {0, 0, 0, 0, 0, 1, 1, 1, 1, 1}},
    [CNK_FEATURE_GROUP_VERSION] = {"group.version", {0, 0, 0, 0, 0, 2, 2, 2, 2, 2}},
    [CNK_FEATURE_SHARE_VERSION] = {"share.version", {0, 0, 0, 0, 0, 3, 3, 3, 3, 3}},
    [CNK_FEATURE_STREAMS_VERSION] = {"streams.version", {0, 0, 0, 0, 0, 2, 2, 2, 2, 2}},
    [CNK_FEATURE_IDEMPOTENCY_KEYS] = {"idempotency-keys", {0, 0, 0, 0, 0, 0, 0, 1, 1, 1}},
    [CNK_FEATURE_UNDO] = {"undo", {0, 0, 0, 0, 0, 0, 0, 1, 1, 1}},
    [CNK_FEATURE_LINKS] = {"links", {0, 0, 0, 0, 0, 0, 0, 1, 1, 1}},
    [CNK_FEATURE_SCHEDULE] = {"schedule", {0, 0, 0, 0, 0, 0, 0, 0, 1, 1}},
};

const char *cnk_meta_feature_name(cnk_feature feature) { return known[feature].name; }

bool cnk_meta_feature_allowed(const uint16_t *levels, cnk_feature feature, uint16_t level) {
    const uint16_t cluster = levels[CNK_FEATURE_CLUSTER];
    return cluster == 0 || level <= known[feature].newest[cluster - 1];
}

void cnk_meta_features_write(const uint16_t *levels, cnk_writer *out) {
    uint16_t count = 0;
    for (int i = 0; i < CNK_FEATURE_COUNT; i++)
        if (levels[i] > 0) count++;
    cnk_write_le16(out, count);
    for (int i = 0; i < CNK_FEATURE_COUNT; i++) {
        if (levels[i] == 0) continue;
        const size_t len = strlen(known[i].name);
        cnk_write_u8(out, (uint8_t)len);
        cnk_write_bytes(out, known[i].name, len);
        cnk_write_le16(out, levels[i]);
    }
}

static int find(const uint8_t *name, size_t len) {
    for (int i = 0; i < CNK_FEATURE_COUNT; i++)
        if (strlen(known[i].name) == len && memcmp(known[i].name, name, len) == 0) return i;
    return -1;
}

int cnk_meta_features_apply(uint16_t *levels, cnk_reader *body, char *ret_newer) {
    const uint16_t count = cnk_read_le16(body);
    for (uint16_t n = 0; n < count; n++) {
        const uint8_t len = cnk_read_u8(body);
        const uint8_t *name = cnk_read_bytes(body, len);
        const uint16_t level = cnk_read_le16(body);
        if (body->error != 0 || len == 0) return CHRONIK_ECORRUPT;
        const int i = find(name, len);
        if (i < 0 ? level > 0 : level > known[i].newest[CNK_META_CLUSTER_LEVEL - 1]) {
            snprintf(ret_newer, CNK_META_NEWER_TEXT, "feature '%.*s' at level %u", (int)len, (const char *)name,
                     (unsigned)level);
            return CHRONIK_EUNSUPPORTED;
        }
        if (i >= 0) levels[i] = level;
    }
    return body->error ? CHRONIK_ECORRUPT : 0;
}
