/* Makes backups until the store has none of this node from before the erasure.
 *
 *     a checkpoint ─► a backup ─► list the store ─► … until no older list is left
 *
 * The first of these backups is of a clean directory, so every list from its key on is clean. No clock is needed for that. A backup
 * deletes older lists and their parts by itself, but only if it differs from the last one; the checkpoint sees to that. */
#include <stdio.h>

#include "broker/erase/state.h"

enum { CHANGE, COPY, COPIED, LISTED };
enum { CHANGES_MAX = 2, RETRY_MS = 1000 }; /* the store has the last two backups */

#define PREFIX "backup/"

static bool is_of_a_node(const cnk_meta_image *image, const cnk_uuid *directory) {
    for (size_t i = 0; image->nodes && i < image->nodes->count; i++)
        if (cnk_uuid_equal(&image->nodes->at[i].who.directory, directory)) return true;
    return false;
}

static void note_own(erase_run *r, const char *key, const char *rest) {
    const bool is_list = strncmp(rest, "lists/", 6) == 0;
    if (is_list) snprintf(r->backups.newest, sizeof r->backups.newest, "%s", key);
    r->backups.older += !r->backups.is_made || (is_list && strcmp(key, r->backups.clean) < 0);
}

/* backup/{directory id}/… */
static int note_key(void *arg, const chronik_store_object *object) {
    cnk_eraser *e = arg;
    erase_run *r = &e->run;
    const char *id = object->key + strlen(PREFIX), *slash = strchr(id, '/');
    char text[CNK_UUID_TEXT_SIZE];
    cnk_uuid directory;
    if (cnk_erase_stops(e)) return CHRONIK_ESHUTDOWN;
    if (!slash || strncmp(slash + 1, "recovered-", 10) == 0) return 0;
    snprintf(text, sizeof text, "%.*s", (int)(slash - id), id);
    if (cnk_uuid_parse(text, &directory) != 0) return 0;
    if (cnk_uuid_equal(&directory, &e->broker->options.directory_id)) {
        note_own(r, object->key, slash + 1);
    } else if (!is_of_a_node(r->image, &directory) && strcmp(text, r->backups.foreign) != 0) {
        memcpy(r->backups.foreign, text, sizeof text);
        r->backups.foreign_count++;
    }
    return 0;
}

static int64_t list_step(chronik_job *job) {
    cnk_eraser *e = CNK_CONTAINER(job, cnk_eraser, job);
    erase_run *r = &e->run;
    r->backups.older = r->backups.foreign_count = 0;
    r->backups.foreign[0] = '\0';
    r->code = e->broker->options.store->list(e->broker->options.store_self, PREFIX, NULL, note_key, e, &r->error);
    return CHRONIK_JOB_DONE;
}

/* Returns true if patience is over. */
static bool try_again(cnk_eraser *e, const char *why) {
    erase_run *r = &e->run;
    r->stage = CHANGE;
    r->backups.not_before_ns = cnk_shard_now_ns(cnk_erase_shard(e)) + RETRY_MS * UINT64_C(1000000);
    if (cnk_erase_wait(e, CHANGES_MAX - r->backups.changes, "a backup: %s", why) < ERASE_PATIENCE_MS) return false;
    cnk_erase_remain(e, cnk_erase_node(e), "backup", "The older backups stay, since no new one could be made: %s", why);
    return true;
}

static void tell(cnk_eraser *e) {
    const erase_run *r = &e->run;
    if (r->backups.older > 0)
        cnk_erase_remain(
            e, cnk_erase_node(e), "backup", "%s",
            r->backups.is_made
                ? "Backups from before this erasure are kept. They go when object.store.backup.keep.ms has passed."
                : "The node makes no backups, so its last ones stay. Delete them in the object store.");
    if (r->backups.foreign_count > 0)
        cnk_erase_remain(e, ERASE_ALL_NODES, "backup",
                         "Backups of removed or recovered nodes stay (%zu), such as " PREFIX
                         "%s/. Delete their lists/ and parts/ in the object store, and keep their recovered-*.",
                         r->backups.foreign_count, r->backups.foreign);
}

static bool listed(cnk_eraser *e) {
    erase_run *r = &e->run;
    if (r->code) return try_again(e, cnk_erase_job_failure(e));
    const bool is_first = !r->backups.clean[0], changed = strcmp(r->backups.newest, r->backups.before) != 0;
    memcpy(r->backups.before, r->backups.newest, sizeof r->backups.before);
    if (r->backups.is_made) {
        if (!changed) return try_again(e, "it is the same as the last one");
        if (is_first) memcpy(r->backups.clean, r->backups.newest, sizeof r->backups.clean);
        r->backups.changes += !is_first;
        r->stage = CHANGE;
        if (is_first || (r->backups.older > 0 && r->backups.changes < CHANGES_MAX)) return false;
    }
    r->backed_up = r->backups.older == 0;
    tell(e);
    return true;
}

bool cnk_erase_backup_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    cnk_broker *broker = e->broker;
    if (!e->broker->options.store) return r->backed_up = true;
    if (r->stage == LISTED) return listed(e);
    if (r->stage == CHANGE) {
        if (cnk_shard_now_ns(cnk_erase_shard(e)) < r->backups.not_before_ns) return false;
        if (!r->waits_for[0]) (void)cnk_erase_wait(e, CHANGES_MAX, "backups");
        cnk_wal_checkpoint(cnk_shard_port(cnk_erase_shard(e)));
        r->stage = COPY;
        return false;
    }
    if (r->stage == COPY) {
        r->backups.due = atomic_load(&broker->backup_tries.begun) + 1;
        r->backups.is_made = cnk_broker_copy_now(broker);
        r->stage = COPIED;
    }
    if (r->backups.is_made && atomic_load(&broker->backup_tries.ended) < r->backups.due) return false;
    if (cnk_broker_copy_failure(broker)[0]) return try_again(e, cnk_broker_copy_failure(broker));
    return cnk_erase_job(e, CHRONIK_LANE_REMOTE, list_step, LISTED);
}
