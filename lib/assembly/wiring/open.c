/* Opening a node's storage, broker and protocol: here each module gets its options and hooks. On shard 0's thread, before any
 * loop runs; on a host's loop, in chronik_node_start. */
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "broker/erase/erase.h"
#include "broker/kafka/instances.h"
#include "links/link/links.h"
#include "assembly/wiring/restarts.h"
#include "testkit/controls/testkit.h"
#include "node/dispatch/events.h"
#include "node/datadir/copied.h"
#include "node/datadir/foreign.h"
#include "node/datadir/identity.h"
#include "node/datadir/test_mark.h"
#include "node/admin_routes/connection_report.h"
#include "node/admin_routes/findings.h"
#include "node/admin_routes/open_port.h"
#include "node/runtime/disk_status.h"
#include "node/runtime/queue.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/runtime/store.h"
#include "assembly/multiprocess/server.h"
#include "node/telemetry/span_export.h"
#include "node/transport/announce.h"
#include "node/transport/conn.h"
#include "node/transport/limits.h"
#include "node/transport/listen.h"
#include "node/transport/peer.h"
#include "node/transport/peer_security.h"
#include "node/transport/transport.h"
#include "assembly/wiring/links.h"
#include "assembly/wiring/look.h"
#include "assembly/wiring/missing_packs.h"
#include "assembly/wiring/no_space.h"
#include "assembly/wiring/node.h"
#include "assembly/wiring/option_rows.h"
#include "assembly/wiring/protections.h"
#include "assembly/wiring/read_only.h"
#include "assembly/wiring/settle.h"
#include "assembly/wiring/shards.h"
#include "assembly/wiring/start_watch.h"
#include "assembly/wiring/survey.h"
#include "assembly/wiring/tokens.h"
#include "assembly/wiring/topics.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/pattern.h"
#include "platform/conf/test_defaults.h"
#include "platform/io/file_limits.h"
#include "platform/io/file_system.h"
#include "platform/io/posix.h"
#include "platform/io/stalls.h"
#include "platform/io/system.h"
#include "platform/net/certificates.h"
#include "platform/problem/list.h"
#include "replication/meta/features.h"
#include "replication/meta/roles.h"
#include "schemas/decode/decode.h"
#include "schemas/decode/guard.h"
#include "schemas/registry/registry.h"
#include "search/indexer/copy_send.h"
#include "search/indexer/erase.h"
#include "search/indexer/indexer.h"
#include "search/query/scatter.h"
#include "search/query/cache.h"
#include "sql/executor/scratch.h"
#include "storage/segment/pack.h"
#include "storage/tier/ballast.h"
#include "storage/tier/tier.h"
#include "storage/wal/hang.h"
#include "storage/wal/lock.h"
#include "storage/wal/twin.h"
#include "storage/wal/used.h"

enum {
    DIR_NAME_MAX = 4096,
    DESCRIPTORS_KEPT = 256, /* besides packs and files of the log: HTTP, listeners, loops, files on their way */
    WAL_FILES_OF_DISK = 32, /* by default, a file of the log takes one such part of the disk at most */
    WAL_FILE_BYTES_MIN = 8000000,
    WAL_FILE_MS = 6000,       /* a file of the log is sized to last so long */
    PRESSED_BYTES = 1088,     /* a file may stay if it has four times as much for each entry: over a page */
    WINDOW_BYTES = 2 << 20,   /* of an unsorted pack, read at once for all its readers; a huge page */
    PACK_END_BYTES = 64 << 10 /* what is read of a pack when it is opened */
};

/* ---- the log and packs ------------------------------------------------------------------------------------------- */

static void tell_progress(chronik_node *node, uint64_t done, uint64_t all) {
    cnk_node_start_watch_progress(node);
    chronik_event *event = cnk_runtime_event_new(CHRONIK_EVENT_PROGRESS);
    if (event) {
        event->a = (int64_t)done;
        event->b = (int64_t)all;
        cnk_queue_push(node->rt.queue, event);
    }
}

static void on_progress(void *arg, uint64_t done, uint64_t all) {
    chronik_node *node = arg;
    tell_progress(node, done, all);
    cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO, "recovering: %llu of %llu MB read",
                    (unsigned long long)(done / 1000000), (unsigned long long)(all / 1000000));
}

static void on_tier_paused(void *arg, const chronik_error *why) {
    cnk_problem_raise(cnk_runtime_of(arg)->problems, CNK_PROBLEM_PACKS_FAILING, "",
                      "packs cannot be written for now, so the write-ahead log keeps its files: %s", why->text);
}

static void on_tier_resumed(void *arg) {
    cnk_problem_clear(cnk_runtime_of(arg)->problems, CNK_PROBLEM_PACKS_FAILING, "");
}

/* For each pack the end is read, which is of some such length. */
static void on_tier_progress(void *arg, uint64_t done, uint64_t all) {
    tell_progress(arg, done * PACK_END_BYTES, all * PACK_END_BYTES);
    cnk_runtime_log(cnk_runtime_of(arg), CHRONIK_LOG_INFO, "recovering: %llu of %llu packs opened",
                    (unsigned long long)done, (unsigned long long)all);
}

static void on_tier_rested(void *arg) {
    const chronik_node *node = arg;
    cnk_shard_memory_freed(cnk_broker_shard(node->rt.broker, 0));
}

static void on_tier_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    cnk_runtime_damaged(cnk_runtime_of(arg), stream, what);
}

/* Clients must not take the descriptors without which the log and packs could not go on: of what the process may have,
 * connections get what is left by storage, and half at least. */
static void share_descriptors(chronik_node *node, const cnk_wal_options *wal, cnk_tier_options *tier) {
    struct rlimit files = {0, 0};
    node->transport.connections_room = UINT64_MAX;
    node->index_descriptors = INDEX_DESCRIPTORS_MAX;
    if (getrlimit(RLIMIT_NOFILE, &files) || files.rlim_cur == RLIM_INFINITY) return;
    uint64_t limit = files.rlim_cur;
    if (tier->open_files_max > limit / 8 + 1) tier->open_files_max = (uint32_t)(limit / 8) + 1;
    uint64_t storage = DESCRIPTORS_KEPT + tier->open_files_max + wal->budget_bytes / wal->file_bytes;
    storage += (node->rt.shard_count - 1) * node->rt.peer_count * 2 * CNK_PEER_LINK_CLASSES; /* links between shards */
    if (storage > limit / 2) storage = limit / 2;
    const uint64_t spare = (limit / 2 - storage) / 4;
    if (node->index_descriptors > spare) node->index_descriptors = (size_t)spare;
    node->transport.connections_room = limit - storage - node->index_descriptors;
}

/* The log keeps three files even when it is empty. On a small disk, default files would leave no room for records. */
static void fit_to_disk(chronik_node *node, cnk_wal_options *o) {
    const cnk_conf *c = node->rt.conf;
    chronik_disk_space space = {0};
    if (cnk_conf_source_of(c, CNK_CONF_WAL_ROTATION_SIZE) != CNK_CONF_FROM_DEFAULT ||
        node->rt.io->disk_ops->space(node->rt.io->disk, cnk_conf_text(c, CNK_CONF_DATA_DIR), NULL, &space) != 0)
        return;
    const uint64_t share = space.total_bytes / WAL_FILES_OF_DISK;
    if (share == 0 || share >= o->file_bytes) return;
    const uint64_t bytes = share > WAL_FILE_BYTES_MIN ? share : WAL_FILE_BYTES_MIN;
    if (cnk_conf_source_of(c, CNK_CONF_WAL_BUDGET) == CNK_CONF_FROM_DEFAULT)
        o->budget_bytes = o->budget_bytes * bytes / o->file_bytes;
    o->file_bytes = bytes;
    cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO,
                    "the disk has %llu MB, so a file of the log gets %llu MB (wal.rotation.size)",
                    (unsigned long long)(space.total_bytes / 1000000), (unsigned long long)(bytes / 1000000));
}

static void fit_to_file_limit(chronik_node *node, cnk_wal_options *o) {
    const uint64_t bytes = cnk_file_bytes_within_limit(o->file_bytes);
    if (bytes == o->file_bytes) return;
    o->file_bytes = bytes;
    cnk_runtime_log(
        &node->rt, CHRONIK_LOG_WARN,
        "the size of files is limited (ulimit -f), so a file of the log gets %llu bytes (wal.rotation.size)",
        (unsigned long long)bytes);
}

static uint64_t shard_budget(const chronik_node *node, cnk_budget_share share, uint64_t bytes) {
    return cnk_budget_scale(&node->rt.budget, share, cnk_node_shards_part(node, bytes, CNK_BUDGET_SHARD_BYTES_MIN));
}

static uint64_t wal_cache_bytes(const chronik_node *node) {
    return shard_budget(node, CNK_BUDGET_WAL_CACHE, (uint64_t)cnk_conf_int(node->rt.conf, CNK_CONF_WAL_CACHE));
}

static void set_fetch_budgets(const chronik_node *node, cnk_broker_options *o) {
    const cnk_budget *budget = &node->rt.budget;
    o->fetch_pinned_bytes_max = shard_budget(node, CNK_BUDGET_FETCH_MEMORY, o->fetch_pinned_bytes_max);
    o->fetch_held_bytes_max = o->fetch_pinned_bytes_max + wal_cache_bytes(node);

    const uint64_t cold = cnk_node_shards_part(node, o->fetch_cold_bytes_max, CNK_BUDGET_SHARD_COLD_BYTES_MIN);
    o->fetch_cold_bytes_max = cnk_budget_scale(budget, CNK_BUDGET_FETCH_FILES, cold);
    o->fetch_ahead_bytes_max = o->fetch_cold_bytes_max / 2;
    o->fetch_cold_answer_max = (uint32_t)cnk_budget_scale(budget, CNK_BUDGET_FETCH_FILES, o->fetch_cold_answer_max);
}

static void set_tier_budgets(const cnk_budget *budget, cnk_tier_options *o) {
    o->row_cache_bytes = cnk_budget_scale(budget, CNK_BUDGET_PACK_CACHES, o->row_cache_bytes);
    o->open_bytes_max = cnk_budget_scale(budget, CNK_BUDGET_PACK_CACHES, o->open_bytes_max);

    o->pool_bytes = (size_t)cnk_budget_scale(budget, CNK_BUDGET_PACK_WRITERS, CNK_PACK_POOL_BYTES);
    o->pool_bytes -= o->pool_bytes % CNK_PACK_POOL_CHUNK_BYTES;

    o->window_bytes = (uint32_t)cnk_budget_scale(budget, CNK_BUDGET_READ_AHEAD, o->window_bytes);
    o->window_bytes -= o->window_bytes % CNK_PACK_ALIGN;
}

static cnk_wal_options wal_options(chronik_node *node) {
    static const uint32_t linger_us[] = {500, 2000, 10000, 50000, 100000}; /* adaptive, low, medium, high, ultra */
    const cnk_conf *c = node->rt.conf;
    int64_t profile = cnk_conf_int(c, CNK_CONF_WAL_PROFILE);
    cnk_wal_options o = CNK_WAL_OPTIONS_INIT;
    o.dir = node->rt.wal_dir;
    o.file_bytes = (uint64_t)cnk_conf_int(c, CNK_CONF_WAL_ROTATION_SIZE);
    o.budget_bytes = (uint64_t)cnk_conf_int(c, CNK_CONF_WAL_BUDGET);
    fit_to_disk(node, &o);
    fit_to_file_limit(node, &o);
    if (o.budget_bytes < 4 * o.file_bytes) o.budget_bytes = 4 * o.file_bytes; /* not set: conf has seen to that */
    const bool copied = node->rt.store.ops && cnk_conf_int(c, CNK_CONF_STORE_BACKUP) > 0;
    if (copied && cnk_conf_source_of(c, CNK_CONF_WAL_BUDGET) == CNK_CONF_FROM_DEFAULT)
        o.budget_bytes += 2 * o.file_bytes; /* a copy holds some while it is stored */
    if (node->rt.peer_count > 0 && cnk_conf_source_of(c, CNK_CONF_WAL_BUDGET) == CNK_CONF_FROM_DEFAULT)
        o.budget_bytes *= 4;
    o.cache_bytes = wal_cache_bytes(node);
    o.unsynced_bytes_max =
        shard_budget(node, CNK_BUDGET_WAL_UNSYNCED, (uint64_t)cnk_conf_int(c, CNK_CONF_WAL_UNSYNCED));
    o.seal_after_ms = (uint32_t)cnk_conf_int(c, CNK_CONF_WAL_ROTATION_MS);
    o.linger_us = linger_us[profile];
    o.linger_always = profile > 0;
    o.first_file_bytes = CNK_WAL_SMALL_FILE_BYTES;
    /* With a store, each file costs an object for each partition. So its files grow large, and are not recycled soon. */
    o.file_ms = node->rt.store.ops ? 0 : WAL_FILE_MS;
    o.profile = node->rt.peer_count > 0 ? CNK_WAL_OF_CLUSTER_NODE : CNK_WAL_OF_SINGLE_NODE;
    node->in_force.wal_file_bytes = o.file_bytes;
    node->in_force.wal_budget_bytes = o.budget_bytes;
    return o;
}

/* A release that lacks the level would misread the directory, or ignore a security setting in it. */
static void note_level(void *arg, uint16_t level) {
    chronik_node *node = arg;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (cnk_directory_level_note(node->rt.io, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), level, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "%s: until the next start, releases that cannot read this directory do not refuse it",
                        why.text);
}

/* The next start tries again where this fails. */
static void note_log(chronik_node *node) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_wal_stats wal;
    cnk_wal_stats_get(node->rt.wal, &wal);
    if (wal.files_live + wal.files_spare == 0) return; /* the disk is full */

    /* A store or other nodes know whether a copy lacks records. A look leaves the warning to the directory's program. */
    const char *dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    const bool notes_birth = node->own_io && node->rt.peer_count == 0 && !cnk_node_only_looks(node);
    if (notes_birth && !node->rt.store.ops && cnk_directory_is_copy(node->rt.io, dir))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, CNK_DIRECTORY_COPY_TEXT);

    if (notes_birth) cnk_node_restarts_mark(node);

    const uint64_t birth_ns = notes_birth ? cnk_file_birth_ns(node->rt.wal_dir) : 0;
    node->expiring_new = node->rt.identity.expiring_since_ms < 0;
    if (cnk_directory_log_note(node->rt.io, dir, &node->rt.identity, cnk_wall_ms(), birth_ns, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "cannot record that the write-ahead log exists, so its loss would not be noticed: %s",
                        why.text);

    /* A cluster's node is marked when the level is committed, so a node that was upgraded too early can go back. */
    if (node->rt.peer_count == 0 && !cnk_node_only_looks(node)) note_level(node, CNK_META_BASE_LEVEL);
}

static void report_twin(chronik_node *node) {
    chronik_error finding = CHRONIK_ERROR_INIT;
    if (cnk_wal_twin_was_needed(node->rt.wal, &finding))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "%s", finding.text);
}

static void sleep_ns(const chronik_io *io, uint64_t ns) {
    (void)io;
    cnk_job_progress();
    nanosleep(&(struct timespec){(time_t)(ns / 1000000000), (long)(ns % 1000000000)}, NULL);
}

/* A new node has no folder yet, and a full disk may take no lock file. The lock of the data directory holds meanwhile. */
static int lock_log(chronik_node *node, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = node->wal_lock ? 0 : cnk_wal_lock(node->rt.io, node->rt.wal_dir, true, &why, &node->wal_lock);
    return rc == CHRONIK_EBUSY || rc == CHRONIK_ENOMEM ? cnk_error_because(err, rc, &why) : 0;
}

/* A full disk can rewrite only packs that fit into the ballast, so a small disk gets small packs. */
static uint64_t pack_bytes_max(const chronik_node *node, uint64_t wal_file_bytes, uint64_t usual_bytes) {
    enum { PACKS_OF_DISK = 16 };
    chronik_disk_space space = {0};
    (void)node->rt.io->disk_ops->space(node->rt.io->disk, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), NULL,
                                       &space);

    const uint64_t share = space.total_bytes / PACKS_OF_DISK;
    const uint64_t bytes = share > wal_file_bytes ? share : wal_file_bytes;
    return share > 0 && bytes < usual_bytes ? bytes : usual_bytes;
}

static int open_storage(chronik_node *node, chronik_error *err) {
    static const cnk_tier_events events = {on_tier_paused, on_tier_resumed, on_tier_damaged, on_tier_progress,
                                           on_tier_rested};
    cnk_wal_options wal = wal_options(node);
    cnk_tier_options tier = CNK_TIER_OPTIONS_INIT;
    tier.dir = node->pack_dir;
    tier.objects = cnk_objects_io(node->rt.objects);
    tier.local_bytes = cnk_runtime_store_local_bytes(&node->rt);
    tier.calm_bytes_per_s = 0;
    tier.merge_bytes_max = cnk_file_bytes_within_limit(pack_bytes_max(node, wal.file_bytes, tier.merge_bytes_max));
    tier.pressed_bytes = PRESSED_BYTES;
    tier.window_bytes = node->rt.store.ops ? 0 : WINDOW_BYTES; /* uploads need sorted packs */
    tier.has_lane = cnk_io_gate_has_packs_lane(node->world);
    if (tier.has_lane) tier.sleep = sleep_ns; /* a host's threads may have other work */
    set_tier_budgets(&node->rt.budget, &tier);
    share_descriptors(node, &wal, &tier);
    int rc =
        cnk_directory_log_check(node->rt.io, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), &node->rt.identity, err);
    if (!rc) rc = cnk_directory_foreign_save(&node->rt, err);
    if (!rc) rc = lock_log(node, err);
    /* The log syncs the data directory when it opens, and so this name, too. cnk_tier_open reports a failure. */
    if (!rc && !node->rt.identity.log_made) (void)node->rt.io->disk_ops->mkdir(node->rt.io->disk, node->pack_dir, NULL);
    if (!rc) rc = cnk_wal_open(node->rt.io, &wal, on_progress, node, err, &node->rt.wal);
    if (!rc) cnk_wal_hang_watch(node->rt.wal, cnk_runtime_hang_log, &node->rt);
    if (!rc) rc = lock_log(node, err);
    if (!rc) report_twin(node);
    if (!rc) note_log(node);
    if (!rc && cnk_wal_was_torn(node->rt.wal))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "the last write to the log is incomplete or missing; until this node has caught up, it helps "
                        "to elect leaders only when all nodes take part, or after a minute");
    else if (!rc && cnk_wal_end_was_dropped(node->rt.wal))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, CNK_WAL_DROPPED_TEXT);
    if (!rc) rc = cnk_tier_open(node->rt.io, node->rt.wal, &tier, &events, node, err, &node->rt.tier);
    if (!rc) cnk_tier_ballast_enable(node->rt.tier);
    return rc;
}

/* ---- the broker: its hooks --------------------------------------------------------------------------------------- */

/* Open, but never to be ready: says so, and stops. Any thread. */
static void fail_start(chronik_node *node, int code, const chronik_error *why) {
    pthread_mutex_lock(&node->rt.mutex);
    chronik_event *event = node->failed_event;
    node->failed_event = NULL;
    pthread_mutex_unlock(&node->rt.mutex);
    cnk_runtime_notify(&node->rt, &event, code, why->text);
    cnk_runtime_ready_set(&node->rt, code, why);
    chronik_node_stop(node, 0);
}

static void on_sealed(void *arg, uint32_t file_seq) {
    chronik_node *node = arg;
    cnk_tier_sealed(node->rt.tier, file_seq);
}

static void on_fenced(void *arg, const chronik_error *why) {
    chronik_node *node = arg;
    pthread_mutex_lock(&node->rt.mutex);
    chronik_event *event = node->fenced_event;
    node->fenced_event = NULL;
    pthread_mutex_unlock(&node->rt.mutex);
    if (!event) return;
    int code = why->code ? why->code : CHRONIK_EFENCED;
    cnk_problem_raise(node->rt.problems, CNK_PROBLEM_FENCED, "", "fenced: %s; no write is accepted until a restart",
                      why->text);
    cnk_runtime_notify(&node->rt, &event, code, why->text);
    if (atomic_load(&node->rt.state) == CNK_RUNTIME_OPENING)
        fail_start(node, code, why); /* it will never lead anything */
}

/* Without its program's options, a node would delete indexes, and might store other rows in views. */
static void update_derived(chronik_node *node) {
    if (cnk_node_only_looks(node)) return;

    cnk_indexer_changed(node->searches.indexer);
    cnk_views_changed(&node->views);
}

enum { ADDRESSES_BYTES = TRANSPORT_LISTENERS_MAX * (TRANSPORT_ADDRESS_TEXT + 66) };

static void write_addresses(chronik_node *node, char text[ADDRESSES_BYTES]) {
    text[0] = '\0';
    for (size_t i = 0; i < node->transport.listener_count; i++) {
        const char *name = node->transport.listeners[i].name;
        size_t n = strlen(text);
        snprintf(text + n, ADDRESSES_BYTES - n, "%s%s=%s", n ? " " : "", name, node->transport.listeners[i].text);
    }
    cnk_node_read_only_tell(node, text, ADDRESSES_BYTES);
}

/* A topic that cannot be created does not stop Kafka either. But a test would go on with an automatic topic of one partition. */
static void on_topics(chronik_node *node, const chronik_error *failure) {
    char text[ADDRESSES_BYTES];

    if (failure && cnk_conf_is_for_test(node->rt.conf)) {
        fail_start(node, failure->code, failure);
        return;
    }

    write_addresses(node, text);
    cnk_runtime_ready_set(&node->rt, 0, NULL);
    cnk_runtime_notify(&node->rt, &node->ready_event, 0, text);
}

/* The broker serves: so do we. On shard 0's thread. */
static void serve(chronik_node *node) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char text[ADDRESSES_BYTES];
    if (node->stop_begun || cnk_runtime_ready_known(&node->rt)) return;
    cnk_node_start_watch_end(node);
    int rc = cnk_node_protections_keep(node, &err);
    if (!rc) rc = cnk_transport_accept_start(&node->transport, &err);
    if (rc) {
        cnk_runtime_log(&node->rt, CHRONIK_LOG_ERROR, "cannot start: %s", err.text);
        fail_start(node, rc, &err);
        return;
    }
    write_addresses(node, text);
    if (cnk_shared_server_start(node->shared, text)) {
        fail_start(node, cnk_error(&err, CHRONIK_ENOMEM, 0, "out of memory"), &err);
        return;
    }
    cnk_runtime_state_set(&node->rt, CNK_RUNTIME_READY);
    cnk_broker_accepts_clients(node->rt.broker);
    cnk_runtime_damages_log(&node->rt);
    update_derived(node);
    cnk_links_start(node->rt.links);
    cnk_testkit_start(node->rt.testkit);
    cnk_node_survey(&node->rt);
    if (!cnk_node_only_looks(node)) cnk_node_warn_of_size(node);
    cnk_node_warn_of_parts(node);
    cnk_node_in_force_write(node);
    cnk_node_topics_create(node, on_topics);
}

static void on_ready(void *arg) { cnk_node_settle(arg, serve); }

/* A read waits for memory. A few events cannot hold all of it: then other readers do, and they go on. On any shard's thread. */
static void warn_of_events(chronik_node *node, const chronik_loop *loop) {
    enum { EVENTS_MIN = 4, PAUSE_MS = 60000 };
    const int64_t calls = (int64_t)atomic_load(&node->rt.client->room.used[CHRONIK_ROOM_CALLS]);
    const int64_t events = calls - (int64_t)atomic_load(&node->rt.calls_open);
    if (events < EVENTS_MIN) return;
    const uint64_t now_ns = loop->ops->now_ns(loop->self), next_ns = now_ns + PAUSE_MS * UINT64_C(1000000);
    uint64_t due_ns = atomic_load(&node->warn_of_events_ns);
    if (now_ns < due_ns || !atomic_compare_exchange_strong(&node->warn_of_events_ns, &due_ns, next_ns)) return;
    cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                    "fetches, polls, state machines, searches and SQL wait for the memory of fetched records, while "
                    "%lld events are not freed. FETCHED events hold that memory, and no option raises its bound: copy "
                    "their records, and free them. See BOUNDS in libchronik(3)",
                    (long long)events);
}

static void on_crowded(void *arg, cnk_shard *shard) {
    chronik_node *node = arg;
    warn_of_events(node, cnk_shard_loop(shard));
    cnk_kafka_crowded(node->transport.shards[cnk_shard_index(shard)].kafka);
}

static void on_writable(void *arg, cnk_shard *shard) {
    chronik_node *node = arg;
    if (cnk_shard_index(shard) == 0 && atomic_load(&node->rt.state) == CNK_RUNTIME_OPENING) {
        chronik_error why = CHRONIK_ERROR_INIT;
        const int code = cnk_node_check_space(node, &why);
        if (code) fail_start(node, code, &why);
    }
    cnk_runtime_room_wanted(cnk_runtime_of(arg), cnk_shard_loop(shard));
}

static void on_metadata(void *arg) {
    chronik_node *node = arg;
    update_derived(node);
    cnk_node_warn_of_parts(node);
    cnk_node_in_force_write(node);
}

static void on_met(void *arg, const cnk_meta_node *other) {
    chronik_node *node = arg;
    cnk_transport_peer_met(&node->transport, other);
}

static int open_eraser(chronik_node *node) {
    const cnk_erase_options options = {
        .data_dir = cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR),
        .calls_open = &node->rt.calls_open,
        .indexer = node->searches.indexer,
        .index = {cnk_indexer_erase_begin, cnk_indexer_erase_advance, cnk_indexer_erase_strays, cnk_indexer_erase_end}};
    return cnk_erase_open(node->rt.broker, &options, &node->rest.eraser);
}

static int on_search(void *arg, const cnk_asked *asked, cnk_reader question) {
    chronik_node *node = arg;
    if (cnk_broker_is_findings_question(asked)) return cnk_manage_findings_serve(&node->rest, asked);
    if (cnk_broker_is_connections_question(asked)) return cnk_connection_report_serve(&node->rest, asked, question);
    if (cnk_erase_is_question(asked)) return cnk_erase_serve(node->rest.eraser, asked, question);
    if (cnk_indexer_is_copy_question(question)) return cnk_indexer_copy_serve(node->searches.indexer, asked, question);
    return cnk_query_serve_peer(&node->searches, asked, question);
}

static void on_notice(void *arg, int code, const char *text) {
    cnk_runtime_log(cnk_runtime_of(arg),
                    code == CHRONIK_ECORRUPT ? CHRONIK_LOG_ERROR
                    : code                   ? CHRONIK_LOG_WARN
                                             : CHRONIK_LOG_INFO,
                    "%s", text);
}

static int on_space(void *arg, uint64_t *ret_total_bytes, uint64_t *ret_usable_bytes) {
    const chronik_node *node = arg;
    chronik_disk_space space = {0};
    int rc =
        node->rt.io->disk_ops->space(node->rt.io->disk, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), NULL, &space);
    *ret_total_bytes = space.total_bytes;
    *ret_usable_bytes = space.usable_bytes;
    return rc;
}

/* All nodes of a cluster that was founded without a secret have one now. */
static void on_proved(void *arg) {
    chronik_node *node = arg;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_founding f = node->rt.identity.founding;
    f.proofs = true;
    if (cnk_directory_found(node->rt.io, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), &node->rt.identity, &f, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN,
                        "%s: after its next start this node accepts unauthenticated nodes again", why.text);
    cnk_runtime_log(&node->rt, CHRONIK_LOG_INFO,
                    "all nodes of the cluster authenticate; from now on, unauthenticated nodes are refused");
}

/* The metadata has the same keys, so the next start can do without the file. */
static void on_keyring_changed(void *arg) {
    chronik_node *node = arg;
    chronik_error why = CHRONIK_ERROR_INIT;
    if (cnk_transport_keyring_store(&node->transport, &why))
        cnk_runtime_log(&node->rt, CHRONIK_LOG_WARN, "cannot store the keys of the other nodes: %s", why.text);
}

/* ---- the broker -------------------------------------------------------------------------------------------------- */

/* The directory's absolute name, where it has one: clients are told it. */
static char *name_of_dir(const chronik_node *node, const char *dir) {
    char name[DIR_NAME_MAX];
    bool has_one = cnk_disk_absolute(node->rt.io->disk_ops, node->rt.io->disk, dir, name, sizeof name) == 0;
    return cnk_strdup(has_one ? name : dir);
}

/* Where clients reach the nodes: as each says itself; until then at the names by which the nodes know each other. */
static void set_cluster(chronik_node *node, cnk_broker_options *o, cnk_meta_node *addresses) {
    const cnk_founding *f = &node->rt.identity.founding;
    o->default_replication_factor = (int16_t)cnk_conf_replicas(node->rt.conf, node->rt.peer_count);
    o->replication_implied = cnk_conf_source_of(node->rt.conf, CNK_CONF_REPLICATION_FACTOR) == CNK_CONF_FROM_DEFAULT;
    o->scrub_ms = cnk_conf_int(node->rt.conf, CNK_CONF_SCRUB_MS);
    o->rack_reads = cnk_conf_int(node->rt.conf, CNK_CONF_REPLICA_SELECTOR) != 0;
    o->admits = cnk_conf_int(node->rt.conf, CNK_CONF_CLUSTER_ADMIT) != 0;
    o->ids_by_pattern = cnk_conf_has_pattern(node->rt.conf);
    o->release = CHRONIK_VERSION_NUMBER;
    o->voter_timeout_ms = cnk_conf_int(node->rt.conf, CNK_CONF_VOTER_TIMEOUT);
    o->balance_ms = cnk_conf_int(node->rt.conf, CNK_CONF_BALANCE_MS);
    o->met = on_met;
    o->nodes = f->nodes;
    o->founding_number = f->number;
    o->secrets = node->transport.secrets;
    o->proofs = f->proofs;
    o->proved = on_proved;
    o->claim = node->transport.claim;
    o->keyring = node->rt.peer_count > 0 ? &node->transport.keyring : NULL;
    o->keyring_changed = on_keyring_changed;
    o->addresses = addresses;
    for (size_t p = 0; p < node->rt.peer_count; p++) {
        cnk_meta_node at = {.port = node->transport.peers[p].kafka};
        memcpy(at.host, node->transport.peers[p].host, sizeof at.host);
        for (size_t i = 0; i < f->nodes.count; i++)
            if (node->transport.peers[p].id == f->nodes.voter[i].node) addresses[i] = at;
        if (node->transport.peers[p].id != o->node_id) continue;
        o->self = at;
        memcpy(o->self.link.host, at.host, sizeof at.host);
        snprintf(o->self.rack, sizeof o->self.rack, "%s", cnk_conf_text(node->rt.conf, CNK_CONF_RACK));
        o->self.link.wal = node->transport.peers[p].wal;
        o->self.link.raft = node->transport.peers[p].raft;
        o->self.own = o->self.link;
        o->self.role = (uint8_t)cnk_conf_int(node->rt.conf, CNK_CONF_NODE_ROLE);
        cnk_transport_listeners_describe(&node->transport, &o->self);
    }
}

int cnk_node_broker_grow(chronik_node *node, chronik_error *err) {
    cnk_broker_options o = *cnk_broker_settings(node->rt.broker);
    set_cluster(node, &o, node->addresses);
    const int rc = cnk_broker_grow(node->rt.broker, &o, err);
    if (!rc) cnk_runtime_guards_tell(&node->rt, node->transport.users);
    return rc;
}

static int open_broker(chronik_node *node, chronik_error *err) {
    const cnk_conf *c = node->rt.conf;
    const char *hours = cnk_conf_text(c, CNK_CONF_CLEANER_HOURS);
    if (cnk_broker_option_check("log.cleaner.hours", hours, strlen(hours), CNK_META_ALL_BROKERS, err))
        return CHRONIK_EINVAL;
    cnk_broker_options o = CNK_BROKER_OPTIONS_INIT;
    o.node_id = node->rt.identity.node_id;
    o.debug_follower = (int32_t)cnk_conf_int(c, CNK_CONF_DEBUG_FOLLOWER);
    o.directory_id = node->rt.identity.directory_id;
    o.cluster_id = node->rt.identity.cluster_id;
    o.loops = node->loops;
    o.shard_count = node->rt.shard_count;
    o.by_range = node->rt.by_range;
    o.num_partitions = (int32_t)cnk_conf_int(c, CNK_CONF_NUM_PARTITIONS);
    set_cluster(node, &o, node->addresses);
    o.lowers_min_insync = cnk_conf_lacks_replicas(c, node->rt.peer_count);
    o.trusts_compressed = cnk_conf_bool(c, CNK_CONF_TRUST_COMPRESSED);
    o.auto_create_topics = cnk_conf_bool(c, CNK_CONF_AUTO_CREATE);
    const int64_t per_principal = cnk_conf_int(c, CNK_CONF_PARTITIONS_PER_PRINCIPAL);
    o.partitions_per_tenant = per_principal < INT32_MAX ? (int32_t)per_principal : 0;
    o.delete_topics = cnk_conf_bool(c, CNK_CONF_DELETE_TOPIC);
    if (cnk_conf_source_of(c, CNK_CONF_UNDO_MS) == CNK_CONF_FROM_DEFAULT || cnk_conf_int(c, CNK_CONF_UNDO_MS) > 0)
        o.undo_founding_ms = cnk_conf_int(c, CNK_CONF_UNDO_FOUNDING);
    o.producer_expiration_ms = cnk_conf_int(c, CNK_CONF_PRODUCER_EXPIRATION);
    o.producer_check_ms = cnk_conf_int(c, CNK_CONF_PRODUCER_CHECK);
    o.retention_check_ms = cnk_conf_int(c, CNK_CONF_RETENTION_CHECK);
    o.graces = true;
    o.grace_ms = cnk_conf_int(c, CNK_CONF_EXPIRY_GRACE);
    o.embedded = cnk_conf_bool(c, CNK_CONF_EMBEDDED);
    o.retention_new = node->expiring_new;
    o.compaction = cnk_conf_bool(c, CNK_CONF_CLEANER_ENABLE);
    o.compaction_backoff_ms = cnk_conf_int(c, CNK_CONF_CLEANER_BACKOFF);
    o.compaction_keys_bytes = cnk_budget_option(&node->rt.budget, c, CNK_CONF_CLEANER_MEMORY);
    if (node->rt.identity.expiring_since_ms > 0) o.retention_since_ms = node->rt.identity.expiring_since_ms;
    o.offsets_partitions = (int32_t)cnk_conf_int(c, CNK_CONF_OFFSETS_PARTITIONS);
    o.offsets_segment_bytes = cnk_conf_int(c, CNK_CONF_OFFSETS_SEGMENT);
    o.transactions_partitions = (int32_t)cnk_conf_int(c, CNK_CONF_TXN_PARTITIONS);
    o.transactions_segment_bytes = cnk_conf_int(c, CNK_CONF_TXN_SEGMENT);
    o.share_partitions = (int32_t)cnk_conf_int(c, CNK_CONF_SHARE_PARTITIONS);
    o.share_segment_bytes = cnk_conf_int(c, CNK_CONF_SHARE_SEGMENT);
    o.groups.transaction_max_ms = (int32_t)cnk_conf_int(c, CNK_CONF_TXN_TIMEOUT);
    o.groups.transaction_idle_ms = cnk_conf_int(c, CNK_CONF_TXN_EXPIRATION);
    o.groups.transaction_check_ms = cnk_conf_int(c, CNK_CONF_TXN_CHECK);
    o.groups.offset_metadata_max = (int32_t)cnk_conf_int(c, CNK_CONF_OFFSETS_METADATA);
    o.groups.offsets_retention_ms = cnk_conf_int(c, CNK_CONF_OFFSETS_RETENTION) * 60000;
    o.groups.in_grace = cnk_shared_server_grace_begin(node->shared);
    o.groups.session_min_ms = (int32_t)cnk_conf_int(c, CNK_CONF_GROUP_MIN_SESSION);
    o.groups.session_max_ms = (int32_t)cnk_conf_int(c, CNK_CONF_GROUP_MAX_SESSION);
    o.groups.initial_delay_ms = (int32_t)cnk_conf_int(c, CNK_CONF_GROUP_DELAY);
    o.groups.members_max = (int32_t)cnk_conf_int(c, CNK_CONF_GROUP_MAX_SIZE);
    o.groups.offsets_check_ms = cnk_conf_int(c, CNK_CONF_OFFSETS_CHECK);
    cnk_free(node->data_dir); /* of a start that failed */
    node->data_dir = name_of_dir(node, cnk_conf_text(c, CNK_CONF_DATA_DIR));
    if (!node->data_dir || cnk_node_rows_make(node)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    o.configs = node->rows;
    o.config_count = node->row_count;
    o.data_dir = node->data_dir;
    o.space = on_space;
    set_fetch_budgets(node, &o);
    o.cold = cnk_tier_cold(node->rt.tier);
    o.tier = node->rt.tier;
    o.store = node->rt.store.ops;
    o.store_self = node->rt.store.self;
    o.store_local_bytes = cnk_runtime_store_local_bytes(&node->rt);
    o.store_page_segments = (uint32_t)cnk_conf_int(c, CNK_CONF_DEBUG_PAGE);
    o.store_orphan_ms = cnk_conf_int(c, CNK_CONF_DEBUG_ORPHAN);
    o.backups_only = !cnk_conf_bool(c, CNK_CONF_STORE_TIERING);
    o.only_looks = cnk_node_only_looks(node);
    o.tiering_unset = cnk_conf_source_of(c, CNK_CONF_STORE_TIERING) == CNK_CONF_FROM_DEFAULT;
    o.backup_ms = cnk_conf_int(c, CNK_CONF_STORE_BACKUP);
    o.backup_keep_ms = cnk_conf_int(c, CNK_CONF_STORE_BACKUP_KEEP);
    o.wal_dir = node->rt.wal_dir;
    o.identity = node->identity_path;
    o.recoveries = node->rt.identity.recoveries;
    o.sealed = on_sealed;
    o.ready = on_ready;
    o.fenced = on_fenced;
    o.crowded = on_crowded;
    o.writable = on_writable;
    o.metadata = on_metadata;
    o.notice = on_notice;
    o.upgraded = note_level;
    o.search = on_search;
    node->rt.authorizer.configured = node->transport.users;
    o.authorizer = &node->rt.authorizer;
    o.problems = node->rt.problems;
    o.hook_arg = node;
    int rc = cnk_broker_open(node->rt.io, node->rt.wal, &o, err, &node->rt.broker);
    if (rc) return rc;
    cnk_runtime_guards_tell(&node->rt, node->transport.users);
    cnk_broker_on_options(node->rt.broker, cnk_transport_limits_read, &node->transport);
    cnk_transport_limits_read(&node->transport);
    return 0;
}

/* ---- shards ------------------------------------------------------------------------------------------------------ */

static void set_receive_budgets(const chronik_node *node, cnk_kafka_options *o) {
    const cnk_budget *budget = &node->rt.budget;
    o->frame_bytes_max = (uint32_t)budget->frame_bytes;
    o->frame_bytes_legal = (uint32_t)cnk_conf_int(node->rt.conf, CNK_CONF_REQUEST_MAX);
    o->frame_bytes_own = budget->frame_own_bytes < o->frame_bytes_legal ? (uint32_t)budget->frame_own_bytes : 0;
    o->loan_bytes = budget->frame_loan_bytes;

    const int64_t option = cnk_conf_int(node->rt.conf, CNK_CONF_RECEIVE_MEMORY);
    uint64_t full =
        cnk_node_shards_part(node, option > 0 ? (uint64_t)option : o->produce_bytes_max, CNK_BUDGET_SHARD_BYTES_MIN);
    if (full < o->frame_bytes_legal) full = o->frame_bytes_legal;
    o->produce_bytes_max = cnk_budget_scale(budget, CNK_BUDGET_RECEIVE_PRODUCE, full);
    o->control_bytes_max = cnk_budget_scale(budget, CNK_BUDGET_RECEIVE_OTHER, full);

    o->chunks_max = (uint32_t)cnk_budget_scale(budget, CNK_BUDGET_RECEIVE_BUFFERS, o->chunks_max);
    o->spare_bytes_max = cnk_budget_scale(budget, CNK_BUDGET_RECEIVE_BUFFERS, o->spare_bytes_max);
    o->session_bytes_max = cnk_budget_scale(budget, CNK_BUDGET_FETCH_SESSIONS, o->session_bytes_max);
}

static int open_shards(chronik_node *node, chronik_error *err) {
    const cnk_conf *c = node->rt.conf;
    cnk_kafka_options o = CNK_KAFKA_OPTIONS_INIT;
    o.fetch_bytes_max = (int32_t)cnk_conf_int(c, CNK_CONF_FETCH_MAX);
    set_receive_budgets(node, &o);
    o.lender = &node->rt.budget.requests;
    o.frames_refused = &node->rt.budget.frames_refused;
    o.advertised_host = node->transport.advertised_host;
    if (cnk_conf_text(node->rt.conf, CNK_CONF_RACK)[0]) o.rack = cnk_conf_text(node->rt.conf, CNK_CONF_RACK);
    o.advertised_port = node->transport.advertised_port;
    o.io = node->rt.io;
    o.tracer = node->rt.tracer;
    o.greeted = cnk_transport_waiting_greeted;
    o.greeted_arg = &node->transport;
    o.users = node->transport.users;
    o.find_open_port = cnk_manage_find_open_port;
    o.open_port_arg = &node->rest;
    o.delegation.secret = cnk_text_of(cnk_conf_text(c, CNK_CONF_DELEGATION_SECRET));
    o.delegation.expiry_ms = cnk_conf_int(c, CNK_CONF_DELEGATION_EXPIRY);
    o.delegation.lifetime_max_ms = cnk_conf_int(c, CNK_CONF_DELEGATION_LIFETIME);
    o.instances = node->transport.instances;
    o.log_level = &node->rt.log_level;
    o.login_secret = (cnk_text){(const char *)&node->rt.identity.cluster_id, sizeof node->rt.identity.cluster_id};
    o.authorizer = node->rt.authorizer.enforced || node->rt.authorizer.audit ? &node->rt.authorizer : NULL;
    o.cluster_rights.own = &node->rt.authorizer;
    o.cluster_rights.narrow = cnk_runtime_guards_narrow;
    o.cluster_rights.naming_node = cnk_runtime_guards_naming_node;
    o.login_delay_ms = (uint32_t)cnk_conf_int(c, CNK_CONF_SASL_FAILED_DELAY);
    uint64_t slots = (uint64_t)cnk_conf_int(c, CNK_CONF_FETCH_SESSIONS);
    o.session_slots = (uint32_t)((slots + node->rt.shard_count - 1) / node->rt.shard_count);
    for (size_t i = 0; i < node->rt.shard_count; i++) {
        node->rt.io->entropy(node->rt.io->entropy_self, &o.session_seed, sizeof o.session_seed);
        cnk_transport_shard *s = &node->transport.shards[i];
        s->base->broker = cnk_broker_shard(node->rt.broker, i);
        o.counts = &s->counts;
        int rc = cnk_kafka_new(s->base->broker, &o, &s->kafka);
        if (!rc) rc = cnk_transport_shard_conns_init(s);
        if (rc) return cnk_error(err, rc, 0, "out of memory");
    }
    return 0;
}

/* ---- all of it --------------------------------------------------------------------------------------------------- */

static int open_decode(cnk_runtime *rt, chronik_error *err) {
    const cnk_decode given = {.shard = rt->shards[0].broker,
                              .loop = rt->shards[0].loop,
                              .io = rt->io,
                              .registry = rt->registry,
                              .calls_open = &rt->calls_open};
    return cnk_decode_open(&given, rt->conf, err, &rt->decode);
}

int cnk_node_open(chronik_node *node, chronik_error *err) {
    cnk_executor_scratch_clear(&node->executor); /* first: the log may need their space */
    int rc = cnk_runtime_store_open(&node->rt, err);
    if (!rc) rc = cnk_node_read_only_open(node, err);
    if (!rc && (rc = cnk_runtime_store_check_first(&node->rt, err)) != 0)
        cnk_directory_forget(node->rt.io, cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR), &node->rt.identity);
    if (!rc) rc = open_storage(node, err);
    cnk_node_start_watch_progress(node);
    if (!rc) rc = open_broker(node, err);
    if (!rc) rc = cnk_node_look_open(node, err);
    if (!rc) rc = cnk_node_check_packs(node, err);
    if (!rc) rc = cnk_runtime_store_claim(&node->rt, err);
    cnk_node_start_watch_progress(node);
    if (!rc && cnk_instances_new(cnk_conf_int(node->rt.conf, CNK_CONF_TELEMETRY_MAX), &node->transport.instances))
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc) cnk_telemetry_tracing_open(&node->telemetry);
    if (!rc) rc = open_shards(node, err);
    if (!rc) rc = cnk_node_tokens_open(node, err);
    if (!rc && (rc = cnk_runtime_disk_watch(&node->rt)) != 0) cnk_error(err, rc, 0, "out of memory");
    if (!rc && (rc = cnk_node_survey_open(node)) != 0) cnk_error(err, rc, 0, "out of memory");
    if (!rc && (rc = cnk_net_certificates_watch(node->transport.certificates, node->rt.io, node->loops[0],
                                                cnk_broker_settings(node->rt.broker)->self.link.host)) != 0)
        cnk_error(err, rc, 0, "out of memory");
    if (!rc && cnk_registry_open(node->rt.shards[0].broker, node->rt.io, &node->rt.calls_open, &node->rt.registry))
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc) rc = open_decode(&node->rt, err);
    if (!rc && (rc = cnk_guard_open(node->rt.decode, &node->rt.guard)) != 0) cnk_error(err, rc, 0, "out of memory");
    if (node->rt.peer_count > 0 && cnk_conf_int(node->rt.conf, CNK_CONF_NODE_ROLE) == CNK_NODE_QUERY)
        cnk_query_service_size(&node->searches, cnk_processors());
    if (!rc && (rc = cnk_indexer_open(&node->rt, node->index_descriptors, &node->searches.indexer)) != 0)
        cnk_error(err, rc, 0, "out of memory");
    if (!rc && (rc = open_eraser(node)) != 0) cnk_error(err, rc, 0, "out of memory");
    if (!rc) rc = cnk_node_links_open(node, err);
    if (!rc) cnk_testkit_attach(node->rt.testkit);
    if (!rc && !cnk_node_only_looks(node)) rc = cnk_datadir_test_mark_update(&node->rt, err);
    if (!rc && (rc = cnk_transport_peers_open(&node->transport)) != 0) cnk_error(err, rc, 0, "out of memory");
    if (!rc) rc = cnk_transport_peers_accept_start(&node->transport, err);
    cnk_runtime_damages_log(&node->rt); /* with the topics' names, where these are known */
    if (!rc && !cnk_node_only_looks(node)) cnk_node_warn(node);
    return rc;
}

void cnk_node_close(chronik_node *node) {
    cnk_views_close(&node->views);
    cnk_links_free(node->rt.links);
    node->rt.links = NULL;
    cnk_query_caches_drop(&node->searches);
    cnk_erase_free(node->rest.eraser);
    node->rest.eraser = NULL;
    cnk_indexer_free(node->searches.indexer);
    node->searches.indexer = NULL;
    cnk_decode_free(node->rt.decode);
    node->rt.decode = NULL;
    cnk_registry_free(node->rt.registry);
    node->rt.registry = NULL;
    cnk_node_survey_close(node);
    cnk_runtime_disk_unwatch(&node->rt);
    cnk_net_certificates_unwatch(node->transport.certificates);
    cnk_node_tokens_close(node);
    cnk_api_events_free(&node->rest);
    cnk_console_close(&node->console);
    cnk_transport_peers_free(&node->transport);
    for (size_t i = 0; i < node->rt.shard_count; i++) {
        node_thread *s = &node->threads[i];
        /* The last connection may have ended between two ticks. */
        if (s->tick) node->loops[i]->ops->timer_free(node->loops[i]->self, s->tick);
        s->tick = NULL;
        cnk_transport_shard_free(&node->transport.shards[i]);
    }
    cnk_telemetry_tracing_close(&node->telemetry);
    cnk_instances_free(node->transport.instances);
    node->transport.instances = NULL;
    cnk_broker_free(node->rt.broker);
    cnk_guard_free(node->rt.guard);
    node->rt.guard = NULL;
    cnk_tier_free(node->rt.tier);
    cnk_wal_free(node->rt.wal);
    node->rt.broker = NULL;
    node->rt.tier = NULL;
    node->rt.wal = NULL;
    cnk_runtime_store_close(&node->rt);
}
