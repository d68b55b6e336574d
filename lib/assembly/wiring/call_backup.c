/* chronik_node_backup. Shard 0 begins and answers the call. In between, a job steps backup/directory.c; a stop waits for it. */
#include <stdio.h>

#include <chronik/admin.h>

#include "node/client/call.h"
#include "node/client/call_sync.h"
#include "node/client/proxy.h"
#include "assembly/wiring/node.h"
#include "platform/base/error.h"
#include "platform/io/posix.h"
#include "storage/backup/directory.h"

enum { PATH_BYTES = 4200 };

typedef struct backup_call { /* in its call's arena */
    client_call *call;
    const char *path;
    atomic_bool is_stopping;
    chronik_job job;
    cnk_backup_directory *copy; /* the job's, like the next two */
    int code;
    chronik_error error;
} backup_call;

static int64_t step(chronik_job *job) {
    backup_call *b = CNK_CONTAINER(job, backup_call, job);
    if (atomic_load(&b->is_stopping))
        b->code = cnk_error(&b->error, CHRONIK_ESHUTDOWN, 0, "the node has stopped before the backup was complete");
    else
        b->code = cnk_backup_directory_step(b->copy, &b->error);
    if (b->code > 0) return 0;

    cnk_backup_directory_free(b->copy);
    return CHRONIK_JOB_DONE;
}

static void done(chronik_job *job) {
    const backup_call *b = CNK_CONTAINER(job, backup_call, job);
    cnk_call_answer(b->call, b->code, b->error.text);
}

static void cancel(client_call *call) {
    backup_call *b = call->u.request.owner;
    atomic_store(&b->is_stopping, true);
}

static int check_node(const cnk_runtime *rt, chronik_error *err) {
    if (rt->peer_count > 0) return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, CNK_BACKUP_OF_CLUSTER);
    if (rt->store.ops || cnk_tier_has_segments(rt->tier))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "this node has an object store, which a copy of its directory would change too. Use the "
                         "backups in that store; see chronik-recovery(7)");

    CNK_LIST_EACH (l, &rt->client->shards[0].calls)
        if (CNK_CONTAINER(l, client_call, link)->cancel == cancel)
            return cnk_error(err, CHRONIK_EBUSY, 0, "another backup of this node is under way");
    return 0;
}

static void run(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    backup_call *b = call->u.request.owner;
    const cnk_runtime *rt = call->rt;
    const chronik_node *node = cnk_runtime_node(call->rt);
    if (!cnk_call_begin(call)) return;

    const cnk_backup_options options = {
        .io = rt->io, .wal = rt->wal, .tier = rt->tier, .wal_dir = rt->wal_dir, .identity = node->identity_path};
    int rc = check_node(rt, &b->error);
    if (!rc) rc = cnk_backup_directory_new(&options, node->data_dir, b->path, &b->error, &b->copy);
    if (rc) {
        cnk_call_answer(call, rc, b->error.text);
        return;
    }

    call->waits = true;
    call->cancel = cancel;
    b->job = (chronik_job){.loop = call->shard->loop, .step = step, .done = done};

    /* A slow target must not hold up cold reads. But a host's jobs may lack the lane REMOTE. */
    rt->io->jobs_ops->submit(rt->io->jobs, node->own_io ? CHRONIK_LANE_REMOTE : CHRONIK_LANE_READ, &b->job);
}

/* The host may change its working directory, and a shared directory's server has another one. A host's disk has names
 * of its own. */
static const char *anchor(const chronik_node *node, const char *path, char whole[2 * PATH_BYTES]) {
    char base[PATH_BYTES];
    if (!node || !path || !path[0] || path[0] == '/') return path;

    const cnk_runtime *rt = &node->rt;
    const bool is_posix =
        rt->proxy || (atomic_load(&rt->state) == CNK_RUNTIME_READY && rt->io->disk_ops == &cnk_posix_disk_ops);
    if (!is_posix || !cnk_working_directory(base, sizeof base)) return path;

    return snprintf(whole, 2 * PATH_BYTES, "%s/%s", base, path) < 2 * PATH_BYTES ? whole : path;
}

int chronik_node_backup(chronik_node *node, const char *path, chronik_queue *queue, void *opaque) {
    char whole[2 * PATH_BYTES];
    path = anchor(node, path, whole);
    CNK_PROXY_CALL(node, NODE_BACKUP, {path});

    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_DONE, NULL, -1, queue, opaque, &call);
    if (rc) return rc;
    if (!path || !path[0]) return cnk_call_refuse(call, CHRONIK_EINVAL, "a backup needs the path of a new directory");

    backup_call *b = cnk_arena_alloc(&call->arena, sizeof *b);
    if (b)
        *b = (backup_call){.call = call, .path = cnk_call_text(call, path, strlen(path)), .error = CHRONIK_ERROR_INIT};
    if (!b || !b->path) return cnk_call_refuse(call, CHRONIK_ENOMEM, NULL);

    call->u.request.owner = b;
    call->shard = &node->rt.shards[0];
    return cnk_call_send(call, run);
}

int chronik_node_backup_sync(chronik_node *node, const char *path, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_node_backup(node, path, queue, NULL), err, NULL);
}
