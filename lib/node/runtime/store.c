/* A node's object store; and chronik_store_check, which tries one out. */
#include "node/runtime/store.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include <chronik/io_posix.h>
#include <chronik/store.h>

#include "node/runtime/config.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/sized.h"
#include "platform/problem/list.h"
#include "storage/backup/behind.h"
#include "storage/backup/damage.h"
#include "storage/backup/kept.h"
#include "storage/backup/read_only.h"
#include "storage/backup/verify.h"
#include "storage/store/handle.h"
#include "storage/store/store.h"

enum { URL_BYTES = 4096, LINE_BYTES = 200, TIMEOUT_MS = 15000 }; /* who looks on wants to know soon */
enum { READ_TIMEOUT_MS = 15000 }; /* clients wait for 30 s, and try again after an error */
enum { CURRENT_MS = 1800000 };    /* an older copy may name segments that retention has deleted */
#define CANNOT_BE_USED "the object store cannot be used: %s"

enum { START_TIMEOUT_MS = 5000, FIRST_TIMEOUT_MS = 1000 }; /* a store that is down must not keep a node down */

const char *cnk_runtime_time_text(int64_t ms, char ret_text[CNK_TIME_TEXT]) {
    const time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    strftime(ret_text, CNK_TIME_TEXT, "%Y-%m-%d %H:%M:%S UTC", gmtime_r(&seconds, &utc));
    return ret_text;
}

int chronik_store_open(const chronik_config *config, const char *url, chronik_error *err, chronik_store **ret_store) {
    CNK_DEFER_CANCEL();
    if (!ret_store) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_store must not be NULL");

    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_store_handle_open(config ? cnk_config_conf(config) : NULL, url, &why, ret_store);
    return cnk_error_if_failed(err, rc, &why);
}

static int open_to_look(const chronik_config *config, const char *url, void (*line)(void *arg, const char *text),
                        void *arg, chronik_error *err, cnk_store *ret_store) {
    char configured[URL_BYTES];
    cnk_store_options options;
    if (!config || !line) return cnk_error(err, CHRONIK_EINVAL, 0, "a config and a line callback are needed");
    const cnk_conf *conf = cnk_config_conf(config);
    if (!url && cnk_store_url_of(conf, configured, sizeof configured))
        return cnk_error(err, CHRONIK_EINVAL, 0, "the configured store's URL is too long");
    cnk_store_options_of(conf, &options);
    options.timeout_ms = TIMEOUT_MS;
    options.tell = line;
    options.tell_arg = arg;
    return cnk_store_open(url ? url : configured, &options, err, ret_store);
}

int chronik_store_check(const chronik_config *config, const char *url, void (*line)(void *arg, const char *text),
                        void *arg, chronik_error *err) {
    CNK_DEFER_CANCEL();

    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store store = {0};
    uint64_t nonce;
    int rc = open_to_look(config, url, line, arg, &why, &store);
    if (rc) return cnk_error_if_failed(err, rc, &why);
    chronik_io *io = NULL;
    rc = chronik_io_posix_new(NULL, &why, &io);
    if (!rc) {
        io->entropy(io->entropy_self, &nonce, sizeof nonce);
        rc = cnk_store_check(&store, nonce, line, arg, &why);
    }
    chronik_io_posix_free(io);
    cnk_store_close(&store);
    return cnk_error_if_failed(err, rc, &why);
}

/* `newest`: no other directory has a later one. `verifier` may be NULL. Returns 1 if it is the copy of a damaged directory. */
static int show_copy(const cnk_store *store, cnk_backup_copy *copy, bool newest, cnk_backup_verifier *verifier,
                     void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    cnk_backup_result result;
    char text[LINE_BYTES], when[CNK_TIME_TEXT], id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&copy->directory_id, id);
    snprintf(text, sizeof text, "%s backup is as of %s, of directory %s%s", newest ? "the newest" : "another",
             cnk_runtime_time_text(copy->moment_ms, when), id,
             copy->superseded > copy->recoveries ? ", which has been recovered since" : "");
    line(arg, text);
    int rc = verifier ? cnk_backup_verify(verifier, copy, err) : 0;
    if (!rc) rc = cnk_backup_look(store->ops, store->self, copy, err, &result);
    if (rc) return rc;
    const int damaged = cnk_backup_damage_tell(store->ops, store->self, copy, line, arg, err);
    if (damaged < 0) return damaged;

    snprintf(text, sizeof text, "it has %llu files of %llu MB%s%s", (unsigned long long)result.files,
             (unsigned long long)((result.bytes + 999999) / 1000000), result.single ? "" : " of a cluster's node",
             verifier && !damaged ? ", all of them intact" : "");
    line(arg, text);
    return damaged;
}

static bool is_current(const cnk_backup_copies *newest, const cnk_backup_copy *c) {
    return c->superseded <= c->recoveries && c->made_ms >= newest->at->made_ms - CURRENT_MS;
}

/* The kept copies of a node that is gone stay for ever, so they may name deleted segments. */
static bool is_tended(const cnk_backup_copies *newest, const cnk_backup_copy *kept) {
    for (const cnk_backup_copy *c = newest->at; c < newest->at + newest->listed; c++)
        if (cnk_uuid_equal(&c->directory_id, &kept->directory_id)) return is_current(newest, c);
    return false;
}

static int show_kept(const cnk_store *store, const cnk_backup_copies *newest, cnk_backup_verifier *verifier,
                     void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    cnk_backup_copies kept = {0};
    int rc = cnk_backup_kept_find(store->ops, store->self, &kept, err);
    if (!rc && !verifier) rc = cnk_backup_earlier_add(store->ops, store->self, newest, &kept, err);
    for (size_t i = kept.count; !rc && i-- > 0;) {
        cnk_backup_copy *c = &kept.at[i];
        char text[LINE_BYTES], when[CNK_TIME_TEXT], id[CNK_UUID_TEXT_SIZE];
        cnk_uuid_format(&c->directory_id, id);
        snprintf(text, sizeof text, "%s backup is as of %s, of directory %s%s",
                 i < kept.listed ? "a kept" : "an earlier", cnk_runtime_time_text(c->moment_ms, when), id,
                 i < kept.listed ? "" : "; only a newer backup of that directory deletes it");
        line(arg, text);
        if (verifier) rc = cnk_backup_verify(verifier, c, err);
        if (!rc && verifier) rc = cnk_backup_damage_tell(store->ops, store->self, c, line, arg, err);
        if (rc > 0) rc = 0; /* only the newest copies count */
        if (!rc && verifier && is_tended(newest, c))
            rc = cnk_backup_segments_check(store->ops, store->self, c, line, arg, err);
        if (rc && cnk_backup_is_deleted(store->ops, store->self, c)) rc = 0; /* while it was read */
    }
    if (!rc && !verifier && newest->listed > 1)
        line(arg,
             "each node deletes only its own backups. Those of a replaced or removed node stay until you delete them: "
             "see RECOVERING A CLUSTER in chronik-recovery(7)");
    cnk_free(kept.at);
    return rc;
}

/* It goes on behind a copy with losses, so that one run has all nodes repair theirs. */
static int show_newest(const cnk_store *store, const cnk_backup_copies *copies, cnk_backup_verifier *verifier,
                       void (*line)(void *arg, const char *text), void *arg, chronik_error *err, bool *ret_damaged) {
    int rc = 0;
    for (size_t i = 0; i < copies->listed; i++) {
        cnk_backup_copy *c = &copies->at[i];
        chronik_error why = CHRONIK_ERROR_INIT;
        const int shown = show_copy(store, c, i == 0, verifier, line, arg, &why);
        *ret_damaged |= shown > 0 && (i == 0 || is_current(copies, c));
        if (shown >= 0) continue;

        if (!rc) rc = cnk_error_because(err, shown, &why);
        if (!c->losses) break;

        if (cnk_backup_is_deleted(store->ops, store->self, c))
            line(arg, "its node has replaced this backup meanwhile: verify again");
        else if (c->superseded > c->recoveries)
            line(arg, "once the restored node has a backup, delete this one if it is still listed: see RECOVERING A "
                      "CLUSTER in chronik-recovery(7)");
        else
            line(arg, "its node repairs this with its next backup: run 'chronikd backup now' there, and verify again. "
                      "If the node is lost, see ERRORS in chronik-recovery(7)");
    }
    return rc;
}

int chronik_store_backup(const chronik_config *config, const char *url, int verify,
                         void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    CNK_DEFER_CANCEL();

    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store store = {0};
    cnk_backup_copies copies = {0};
    int rc = open_to_look(config, url, line, arg, &why, &store);
    if (!rc) rc = cnk_backup_find(store.ops, store.self, &copies, &why);

    cnk_backup_verifier verifier = {
        .store = store.ops, .store_self = store.self, .line = line, .arg = arg, .marks = true};
    bool damaged = false;
    if (!rc) rc = show_newest(&store, &copies, verify ? &verifier : NULL, line, arg, &why, &damaged);
    for (size_t i = 0; !rc && verify && i < copies.listed; i++) {
        const cnk_backup_copy *c = &copies.at[i];
        if (is_current(&copies, c)) rc = cnk_backup_segments_check(store.ops, store.self, c, line, arg, &why);
    }
    if (!rc) rc = show_kept(&store, &copies, verify ? &verifier : NULL, line, arg, &why);
    if (!rc && verify && damaged)
        rc = cnk_error(&why, CHRONIK_ECORRUPT, 0,
                       "the backup was made of a damaged data directory. " CNK_BACKUP_SEE_DAMAGE);
    cnk_backup_verifier_free(&verifier);
    cnk_free(copies.at);
    cnk_store_close(&store);
    return cnk_error_if_failed(err, rc, &why);
}

/* ---- the node's ------------------------------------------------------------------------------------------------------ */

int chronik_node_store_set(chronik_node *node, chronik_store *store, chronik_error *err) {
    cnk_runtime *rt = cnk_runtime_of(node);
    char url[URL_BYTES];
    if (!rt) return cnk_error(err, CHRONIK_EINVAL, 0, "there is no node");
    if (rt->proxy) return cnk_runtime_not_shared(__func__, err);
    if (cnk_forked(rt->process)) return cnk_runtime_forked(err);
    if (atomic_load(&rt->state) != CNK_RUNTIME_NEW)
        return cnk_error(err, CHRONIK_EINVAL, 0, "the node has been started; set its store before that");
    if (cnk_store_wanted(rt->conf) &&
        (cnk_store_url_of(rt->conf, url, sizeof url) || strcmp(url, CNK_STORE_HOST_URL) != 0))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the node's options name another store; remove them, or set object.store.url=host:");
    int rc = cnk_store_handle_ref(store, err);
    if (rc) return rc;
    rc = cnk_conf_set(rt->conf, "object.store.url", CNK_STORE_HOST_URL, CNK_CONF_FROM_PROGRAM, NULL, err);
    chronik_store_free(rc ? store : rt->host_store);
    if (!rc) rt->host_store = store;
    return rc;
}

static void on_told(void *arg, const char *text) {
    cnk_runtime_log(arg, CHRONIK_LOG_WARN, "the object store: %s", text);
}

/* On the disk that has the packs already, a directory that was not asked for as a store would only take their space again. */
static bool is_same_disk(const cnk_runtime *rt, const char *url) {
    struct stat here, there;
    return !cnk_conf_text(rt->conf, CNK_CONF_STORE_URL)[0] && !strstr(url, "://") &&
           stat(cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), &here) == 0 && stat(url, &there) == 0 &&
           here.st_dev == there.st_dev;
}

/* A node may be recovered from one store and go on in a new one, unless records would stay behind. That store gets the recorded id. */
static int claim(const cnk_runtime *rt, const cnk_store *store, chronik_error *err, bool *ret_unprotected) {
    const cnk_identity *id = &rt->identity;
    const cnk_uuid *store_id = &cnk_shard_image(cnk_broker_shard(rt->broker, 0))->store_id;
    const bool adopts = rt->recovered && !cnk_uuid_is_zero(store_id) && !cnk_tier_has_segments(rt->tier);
    cnk_uuid found;
    if (rt->peer_count > 0 &&
        cnk_uuid_is_zero(store_id)) { /* the others may know an id, so the store is claimed later */
        const int rc = cnk_backup_owner_check(store->ops, store->self, &id->cluster_id, rt->tier, err, ret_unprotected);
        return rc == CHRONIK_ENOTFOUND ? 0 : rc;
    }
    int rc = adopts ? 0 : cnk_backup_store_id_check(store->ops, store->self, store_id, rt->tier, err);
    if (!rc)
        rc = cnk_backup_claim(store->ops, store->self, &id->cluster_id, rt->peer_count ? NULL : &id->directory_id,
                              rt->tier, err, ret_unprotected);
    if (rc || !adopts) return rc;
    rc = cnk_backup_store_id_find(store->ops, store->self, store_id, err, &found);
    return rc ? rc : cnk_backup_store_id_check(store->ops, store->self, store_id, rt->tier, err);
}

static int open_briefly(const cnk_runtime *rt, const char *url, uint32_t timeout_ms, chronik_error *err,
                        cnk_store *ret_store) {
    cnk_store_options options;
    cnk_store_options_of(rt->conf, &options);
    options.host = rt->host_store;
    options.timeout_ms = timeout_ms;
    return cnk_store_open(url, &options, err, ret_store);
}

/* With a log, the refused directory would count as a single node's: it could neither join a cluster nor be recovered. */
int cnk_runtime_store_check_first(cnk_runtime *rt, chronik_error *err) {
    char url[URL_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store store = {0};
    if (rt->identity.log_made || rt->peer_count > 0 || !rt->store.ops || cnk_store_url_of(rt->conf, url, sizeof url))
        return 0;
    int rc = open_briefly(rt, url, FIRST_TIMEOUT_MS, &why, &store);
    if (!rc) rc = cnk_backup_owner_check(store.ops, store.self, &rt->identity.cluster_id, NULL, &why, NULL);
    cnk_store_close(&store);
    return rc == CHRONIK_EEXIST ? cnk_error(err, CHRONIK_EACCES, 0, CANNOT_BE_USED, why.text) : 0;
}

static int check_not_behind(const cnk_runtime *rt, const cnk_store *store, chronik_error *err) {
    const cnk_backup_options of = {.io = rt->io,
                                   .wal = rt->wal,
                                   .wal_dir = rt->wal_dir,
                                   .store = store->ops,
                                   .store_self = store->self,
                                   .directory_id = rt->identity.directory_id,
                                   .recoveries = rt->identity.recoveries};
    return rt->identity.founding.stage == CNK_FOUND_FRESH ? cnk_backup_behind_check(&of, err) : 0;
}

/* A directory that knows no store may be a snapshot from before the first one. A full disk must not prevent a start. */
static void defer_behind_check(cnk_runtime *rt) {
    if (rt->identity.founding.stage != CNK_FOUND_FRESH) return;

    const cnk_backup_options of = {
        .io = rt->io, .wal = rt->wal, .wal_dir = rt->wal_dir, .recoveries = rt->identity.recoveries};
    const int rc = cnk_backup_behind_defer(&of);
    if (rc)
        cnk_runtime_log(
            rt, CHRONIK_LOG_WARN,
            "%s/unchecked cannot be written: %s. If this directory is an old snapshot, it may replace newer backups",
            rt->wal_dir, chronik_strerror(rc));
}

/* The start goes on, since the object may be lost for good, or other nodes may have deleted it by their retention. */
static void warn_if_outdated(cnk_runtime *rt, const cnk_store *store) {
    char key[CNK_TIER_KEY_BYTES];
    if (!rt->tier || !cnk_backup_store_is_outdated(store->ops, store->self, rt->tier, key)) return;
    cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                    "the object store lacks recent records, as an outdated copy does. If it is a copy, keep the "
                    "original, and copy its newer segments here. `chronikd backup verify` lists what is missing, such "
                    "as %s",
                    key);
}

/* A read-only node claims nothing, and no recovery supersedes it. */
static int check_read_only(const cnk_runtime *rt, const char *url, chronik_error *err) {
    cnk_store store = {0};
    const bool wrong = open_briefly(rt, url, START_TIMEOUT_MS, NULL, &store) == 0 &&
                       cnk_backup_has_other_owner(store.ops, store.self, &rt->identity.cluster_id);
    cnk_store_close(&store);
    if (!wrong) return 0;
    return cnk_error(err, CHRONIK_EACCES, 0, CANNOT_BE_USED,
                     "it belongs to another cluster. Name the store that this directory was restored from");
}

/* Only the store's answer stops the start: it is not this node's, the node has a successor, or its backup is newer than its directory.
 * Every upload and copy asks again. */
int cnk_runtime_store_claim(cnk_runtime *rt, chronik_error *err) {
    const cnk_identity *id = &rt->identity;
    char url[URL_BYTES];
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_store store = {0};
    bool unprotected = false;
    if (!rt->store.ops || cnk_store_url_of(rt->conf, url, sizeof url)) {
        defer_behind_check(rt);
        return 0;
    }
    if (cnk_backup_is_read_only(rt->store.ops)) return check_read_only(rt, url, err);
    int rc = open_briefly(rt, url, START_TIMEOUT_MS, &why, &store);
    if (!rc) rc = claim(rt, &store, &why, &unprotected);
    if (!rc) rc = cnk_backup_superseded(store.ops, store.self, &id->directory_id, id->recoveries, &why);
    if (!rc) rc = check_not_behind(rt, &store, &why);
    if (!rc) warn_if_outdated(rt, &store);
    cnk_store_close(&store);
    if (rc == CHRONIK_EEXIST || rc == CHRONIK_EFENCED)
        return cnk_error(err, CHRONIK_EACCES, 0, CANNOT_BE_USED, why.text);
    if (rc) defer_behind_check(rt);
    cnk_broker_record_store(rt->broker);
    if (rc)
        cnk_problem_raise(rt->problems, CNK_PROBLEM_STORE_FAILING, "",
                          "the object store cannot be used now, and will be tried again: %s", why.text);
    if (unprotected) cnk_runtime_log(rt, CHRONIK_LOG_WARN, "%s " CNK_BACKUP_UNPROTECTED, url);
    return 0;
}

int cnk_runtime_store_open(cnk_runtime *rt, chronik_error *err) {
    char url[URL_BYTES];
    cnk_store_options options;
    int rc = 0;
    if (cnk_store_wanted(rt->conf)) {
        if (rt->io->net_ops->size < CNK_SIZED_FIRST(chronik_net_ops, connect))
            return cnk_error(
                err, CHRONIK_EUNSUPPORTED, 0,
                "an object store needs the thread pool for network jobs, which the host's io does not have");
        if (cnk_store_url_of(rt->conf, url, sizeof url))
            return cnk_error(err, CHRONIK_EINVAL, 0, "the object store's URL is too long");
        cnk_store_options_of(rt->conf, &options);
        atomic_store(&rt->remote.given_up, false);
        atomic_store(&rt->remote.reads_given_up, false);
        options.given_up = &rt->remote.given_up;
        options.host = rt->host_store;
        options.tell = on_told;
        options.tell_arg = rt;
        if (is_same_disk(rt, url))
            cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                            "%s is not used: it is on the data directory's own disk, so everything would be stored "
                            "twice. To use it anyway, set object.store.url=file://%s",
                            url, url);
        else
            rc = cnk_store_open(url, &options, err, &rt->store);
        options.timeout_ms = READ_TIMEOUT_MS;
        options.times_reads = cnk_conf_int(rt->conf, CNK_CONF_JOBS) == 0;
        options.given_up = &rt->remote.reads_given_up;
        options.tell = NULL;
        if (!rc && rt->store.ops) rc = cnk_store_open(url, &options, err, &rt->store_to_read);
        rt->remote.kind = cnk_store_kind(url);
    }
    const bool ahead = cnk_conf_int(rt->conf, CNK_CONF_JOBS) == 0; /* inline jobs would hold up the loop */
    if (!rc && (rc = cnk_objects_new(rt->io, &rt->store_to_read, ahead, &rt->objects)) != 0)
        cnk_error(err, rc, 0, "out of memory");
    if (!rc && cnk_budget_reduces(&rt->budget, CNK_BUDGET_READ_AHEAD))
        cnk_objects_limit(rt->objects, rt->budget.shares[CNK_BUDGET_READ_AHEAD].bytes);
    return rc;
}

static void go_on_without_copy(cnk_runtime *rt, const char *what, const char *why) {
    cnk_error(&rt->remote.last_copy_error, CHRONIK_ESTORAGE, 0,
              "the final backup to the object store %s, so keep this disk: %s", what, why);
    cnk_runtime_log(rt, CHRONIK_LOG_WARN, "%s", rt->remote.last_copy_error.text);
}

static uint64_t copy_deadline_ns(const cnk_runtime *rt, int deadline_ms) {
    const chronik_loop *loop = rt->shards[0].loop;
    return loop->ops->now_ns(loop->self) + (uint64_t)deadline_ms * 750000u;
}

void cnk_runtime_store_stop(cnk_runtime *rt, int deadline_ms) {
    const bool writes =
        rt->store.ops && !cnk_backup_is_read_only(rt->store.ops) && !cnk_conf_bool(rt->conf, CNK_CONF_LOOK);
    const bool is_due =
        writes && cnk_conf_int(rt->conf, CNK_CONF_STORE_BACKUP) > 0 && atomic_load(&rt->state) == CNK_RUNTIME_READY;
    const char *obstacle = deadline_ms == 0                             ? "the stop's deadline is 0"
                           : cnk_conf_int(rt->conf, CNK_CONF_JOBS) != 0 ? "with jobs=inline, it would block the loop"
                                                                        : NULL;
    if (is_due && obstacle) go_on_without_copy(rt, "is left out", obstacle);

    const bool copies = is_due && !obstacle;
    rt->remote.last_copy_until_ns = copies ? copy_deadline_ns(rt, deadline_ms) : 0;
    rt->remote.last_copy_ms = 0;
    atomic_store(&rt->remote.reads_given_up, true);
    atomic_store(&rt->remote.given_up, !copies);
}

void cnk_runtime_store_hurry(cnk_runtime *rt, int deadline_ms) {
    const uint64_t until_ns = copy_deadline_ns(rt, deadline_ms);
    if (until_ns < rt->remote.last_copy_until_ns) rt->remote.last_copy_until_ns = until_ns;
}

/* Why the stop goes on without the copy; "": it has the copy; NULL: it waits. */
static const char *last_copy_outcome(const cnk_runtime *rt) {
    const chronik_loop *loop = rt->shards[0].loop;
    const char *failure = cnk_broker_copy_failure(rt->broker);
    chronik_error fenced;
    cnk_wal_fenced_by(rt->wal, &fenced);
    if (rt->remote.last_copy_ms > 0 && cnk_broker_copied_ms(rt->broker) >= rt->remote.last_copy_ms) return "";
    if (rt->remote.last_copy_ms > 0 && failure[0]) return failure;
    if (fenced.code) return "the node is fenced";
    return loop->ops->now_ns(loop->self) >= rt->remote.last_copy_until_ns ? "shutdown.timeout.ms has expired" : NULL;
}

bool cnk_runtime_store_await_copy(cnk_runtime *rt, bool quiet) {
    const chronik_loop *loop = rt->shards[0].loop;
    if (rt->remote.last_copy_until_ns == 0) return false;
    const char *outcome = last_copy_outcome(rt);
    if (!outcome && quiet && rt->remote.last_copy_ms == 0) {
        rt->remote.last_copy_ms = loop->ops->wall_ms(loop->self);
        (void)cnk_broker_copy_now(rt->broker);
    }
    if (!outcome) return true;
    if (outcome[0]) go_on_without_copy(rt, "failed", outcome);
    rt->remote.last_copy_until_ns = 0;
    atomic_store(&rt->remote.given_up, true);
    return false;
}

void cnk_runtime_store_close(cnk_runtime *rt) {
    cnk_objects_free(rt->objects);
    rt->objects = NULL;
    cnk_store_close(&rt->store_to_read);
    cnk_store_close(&rt->store);
}

const char *cnk_runtime_store_name(const cnk_runtime *rt) { return rt->store.ops ? rt->remote.kind : NULL; }

uint64_t cnk_runtime_store_local_bytes(const cnk_runtime *rt) {
    chronik_disk_space space = {0};
    const uint64_t bytes = (uint64_t)cnk_conf_int(rt->conf, CNK_CONF_STORE_LOCAL);
    if (!rt->store.ops || bytes > 0) return bytes;
    (void)rt->io->disk_ops->space(rt->io->disk, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), NULL, &space);
    return space.total_bytes / 2;
}
