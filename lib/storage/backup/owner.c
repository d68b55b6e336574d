/* A store belongs to one cluster: the first that puts chronik.json there.
 *
 *     {"format": 1, "cluster_id": "…"}
 *
 * The object is read before it is written. So a store that ignores put if absent keeps its owner too, unless two clusters come at once.
 *
 * A node that has segments takes only a store that has some of them. An empty one is a wrong URL, or a directory that is not mounted. */
#include <stdio.h>

#include "platform/base/error.h"
#include "storage/backup/internal.h"

#define OWNER_KEY "chronik.json"
#define REMEDY                                                                                                         \
    "To join it, set cluster.peers. Or use another prefix. If all its nodes are lost, set recover.from: that "         \
    "ends them, and loses newer records"

enum { TEXT_BYTES = 160, OURS = 1, SEGMENTS_ASKED = 8 };

typedef struct copies {
    char ours[BACKUP_PREFIX_BYTES];
    bool foreign;
} copies;

static int note_copy(void *arg, const chronik_store_object *object) {
    copies *c = arg;
    if (strncmp(object->key, c->ours, strlen(c->ours)) == 0) return OURS;
    c->foreign |= strstr(object->key, "/lists/") != NULL;
    return 0;
}

/* Earlier releases made copies without chronik.json. A newer copy of another directory would hide them from a recovery. */
static int check_copies(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, chronik_error *err) {
    copies c = {0};
    cnk_backup_prefix(directory_id, c.ours);
    const int rc = store->list(self, "backup/", NULL, note_copy, &c, err);
    if (rc == 0 && c.foreign) return cnk_error(err, CHRONIK_EEXIST, 0, "it has the copy of another node. " REMEDY);
    return rc < 0 ? rc : 0;
}

int cnk_backup_has_segments(const chronik_store_ops *store, void *self, cnk_tier *tier, chronik_error *err) {
    char key[CNK_TIER_KEY_BYTES];
    for (size_t n = 0; n < SEGMENTS_ASKED && cnk_tier_segment_key(tier, n, key); n++) {
        chronik_error why = CHRONIK_ERROR_INIT;
        uint64_t len;
        const int64_t got = store->get(self, key, 0, NULL, 0, &why, &len);
        if (got != CHRONIK_ENOTFOUND) return got < 0 ? cnk_error_because(err, (int)got, &why) : 1;
    }
    return 0;
}

static int check_segments(const chronik_store_ops *store, void *self, cnk_tier *tier, chronik_error *err) {
    const int has = tier && cnk_tier_has_segments(tier) ? cnk_backup_has_segments(store, self, tier, err) : 1;
    if (has != 0) return has < 0 ? has : 0;
    return cnk_error(err, CHRONIK_EEXIST, 0,
                     "it has neither " OWNER_KEY " nor this node's old records. Correct the URL, or mount the "
                     "directory. If the store is lost, see chronik-recovery(7)");
}

static int compare(const chronik_store_ops *store, void *self, const char *ours, chronik_error *err) {
    char found[TEXT_BYTES] = "", id[CNK_UUID_TEXT_SIZE];
    const int64_t got = store->get(self, OWNER_KEY, 0, found, sizeof found - 1, err, NULL);
    if (got < 0) return (int)got;
    if (strcmp(found, ours) == 0) return 0;
    if (sscanf(found, "{\"format\": 1, \"cluster_id\": \"%22[-_A-Za-z0-9]", id) != 1 || strstr(ours, id))
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "its " OWNER_KEY " is damaged, or made by a later version");
    return cnk_error(err, CHRONIK_EEXIST, 0, "it belongs to another cluster (%s, says " OWNER_KEY "). " REMEDY, id);
}

static int take(const chronik_store_ops *store, void *self, const cnk_uuid *directory_id, const char *ours,
                chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = directory_id ? check_copies(store, self, directory_id, err) : 0;
    if (rc) return rc;
    rc = cnk_backup_put(store, self, OWNER_KEY, ours, strlen(ours), 1, &why, NULL);
    if (rc == CHRONIK_EEXIST) return compare(store, self, ours, err);
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

static void text_of(const cnk_uuid *cluster_id, char ret_text[TEXT_BYTES]) {
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(cluster_id, id);
    snprintf(ret_text, TEXT_BYTES, "{\"format\": 1, \"cluster_id\": \"%s\"}\n", id);
}

bool cnk_backup_has_other_owner(const chronik_store_ops *store, void *self, const cnk_uuid *cluster_id) {
    char ours[TEXT_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    text_of(cluster_id, ours);
    return compare(store, self, ours, &why) == CHRONIK_EEXIST;
}

/* The store has this text already, so the put changes nothing. */
static bool try_overwrite(const chronik_store_ops *store, void *self, const char *ours) {
    return cnk_backup_put(store, self, OWNER_KEY, ours, strlen(ours), 1, NULL, NULL) == 0;
}

int cnk_backup_owner_check(const chronik_store_ops *store, void *self, const cnk_uuid *cluster_id, cnk_tier *tier,
                           chronik_error *err, bool *ret_unprotected) {
    char ours[TEXT_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    text_of(cluster_id, ours);
    int rc = compare(store, self, ours, &why);
    if (!rc && ret_unprotected) *ret_unprotected = try_overwrite(store, self, ours);
    if (rc != CHRONIK_ENOTFOUND) return rc ? cnk_error_because(err, rc, &why) : 0;
    rc = check_segments(store, self, tier, err);
    return rc ? rc : cnk_error(err, CHRONIK_ENOTFOUND, 0, "it has no " OWNER_KEY);
}

int cnk_backup_claim(const chronik_store_ops *store, void *self, const cnk_uuid *cluster_id,
                     const cnk_uuid *directory_id, cnk_tier *tier, chronik_error *err, bool *ret_unprotected) {
    char ours[TEXT_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    text_of(cluster_id, ours);
    int rc = cnk_backup_owner_check(store, self, cluster_id, tier, &why, NULL);
    if (rc && rc != CHRONIK_ENOTFOUND) return cnk_error_because(err, rc, &why);
    if (rc) rc = take(store, self, directory_id, ours, err);
    if (!rc && ret_unprotected) *ret_unprotected = try_overwrite(store, self, ours);
    return rc;
}
