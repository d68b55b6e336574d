/* Calls to coordinators, and the services that a coordinator needs from its partition.
 *
 *   caller's shard: cnk_request_coordinator_ask ──call──► owner of the partition: cnk_coord_call_start … done
 *        ▲                                           │
 *        └──────────────── the answer ◄──────────────┘
 *
 * Call and answer are always messages, even within one shard, so `over` never runs inside the starting call. A
 * cancelled call is over when both its answer and the cancellation are back.
 *
 * A coordinator loads its state by ordinary fetches from its own partition, one at a time.
 *
 * Owner of a trip: the caller's shard. The call in it belongs to the coordinator's shard between the two messages. */
#include "broker/coord/restored.h"
#include "broker/request/coordinators.h"
#include "broker/request/markers.h"
#include "broker/request/op_fetch.h"
#include "broker/request/state.h"
#include "broker/shard/read_index.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"

#define CHECKPOINTS_NOTED 4u

struct cnk_coordinator {
    const cnk_coord_machine *machine;
    cnk_shard *shard;
    cnk_partition *p; /* NULL: gone, while its log was read */
    cnk_coord *coord; /* NULL: not begun */
    cnk_list node;    /* in shard->request->coordinators.begun */
    uint8_t *state;   /* from a checkpoint, until it begins; NULL: none */
    size_t state_len;
    /* Snapshots that checkpoints have: when so many were complete, the log from this offset on went with it. */
    struct {
        uint64_t checkpoints;
        int64_t offset;
    } saved[CHECKPOINTS_NOTED];
    uint32_t saved_count;
    struct {
        bool busy;
        chronik_post post;
        cnk_context context;
        cnk_fetch fetch;
        cnk_fetch_part part;
    } read;
};

static void send(cnk_shard *from, cnk_shard *to, chronik_post *post);
static void run_at_owner(chronik_post *post);
static void call_done(cnk_coord_call *call);
static void run_at_home(chronik_post *post);
static void run_cancel(chronik_post *post);
static void run_cancel_home(chronik_post *post);
static void over(cnk_coordinator_trip *trip);
static int on_read(void *arg, int64_t offset, uint32_t bytes);
static void on_notice(void *arg, int code, const char *text);
static int on_mark(void *arg, const cnk_marker *marker, const cnk_txn_partition *partitions, size_t count,
                   void (*done)(void *arg, int code), void *done_arg, cnk_coord_marks **ret_marks);
static void on_unmark(void *arg, cnk_coord_marks *marks);
static void on_fetched(cnk_fetch *op);
static void run_fetched(chronik_post *post);

/* ---- the caller's shard ----------------------------------------------------------------------------------------- */

bool cnk_request_coordinator_find(cnk_shard *home, const char *topic_name, int32_t partition,
                                  cnk_coordinator_trip *trip) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(home->image, topic_name, strlen(topic_name));
    cnk_coord_call *call = trip->call;
    trip->home = home;
    trip->back = trip->canceling = trip->canceled = false;
    cnk_list_init(&trip->node);
    cnk_list_init(&call->node);
    cnk_arena_init(&call->arena, 1024, 0);
    call->done = call_done;
    call->arg = trip;
    call->error = CHRONIK_ENOTCOORDINATOR;
    if (topic == NULL || partition >= topic->partition_count) return false;
    if (partition < 0) partition = cnk_coord_partition_of(call->key, topic->partition_count);
    trip->partition = partition;
    trip->stream = topic->partitions[partition].stream;
    return true;
}

void cnk_request_coordinator_ask(cnk_coordinator_trip *trip) {
    trip->post.run = run_at_owner;
    cnk_list_push_back(&trip->home->request->coordinators.calls,
                       &trip->node); /* bounded: one request for each connection */
    send(trip->home, cnk_shard_owner(trip->home->broker, trip->stream), &trip->post);
}

void cnk_request_coordinator_cancel(cnk_coordinator_trip *trip) {
    if (trip->back || trip->canceling || !cnk_list_linked(&trip->node)) return;
    trip->canceling = true;
    trip->cancel_post.run = run_cancel;
    send(trip->home, cnk_shard_owner(trip->home->broker, trip->stream), &trip->cancel_post);
}

static void run_at_home(chronik_post *post) {
    cnk_coordinator_trip *trip = CNK_CONTAINER(post, cnk_coordinator_trip, post);
    trip->back = true;
    if (!trip->canceling) over(trip);
}

static void run_cancel_home(chronik_post *post) {
    cnk_coordinator_trip *trip = CNK_CONTAINER(post, cnk_coordinator_trip, cancel_post);
    trip->canceling = false;
    if (trip->back) over(trip);
}

static void over(cnk_coordinator_trip *trip) {
    cnk_list_remove(&trip->node);
    trip->over(trip);
}

static void send(cnk_shard *from, cnk_shard *to, chronik_post *post) {
    if (from == to)
        to->loop->ops->defer(to->loop->self, post);
    else
        to->loop->ops->post(to->loop->self, post);
}

/* ---- the coordinator's shard ------------------------------------------------------------------------------------ */

static void run_at_owner(chronik_post *post) {
    cnk_coordinator_trip *trip = CNK_CONTAINER(post, cnk_coordinator_trip, post);
    cnk_shard *owner = cnk_shard_owner(trip->home->broker, trip->stream);
    const cnk_partition *p = cnk_shard_partition(owner, trip->stream);
    const cnk_coordinator *c = p ? p->coordinator : NULL;
    const bool goes = c && c->coord && !(trip->outdated && trip->outdated(owner, trip));
    if (!goes)
        call_done(trip->call); /* ENOTCOORDINATOR still */
    else if (trip->first)
        trip->first(c->p, trip);
    else
        cnk_coord_call_start(c->coord, trip->call);
}

void cnk_request_coordinator_go_on(cnk_coordinator_trip *trip, int code) {
    const cnk_partition *p = cnk_shard_partition(cnk_shard_owner(trip->home->broker, trip->stream), trip->stream);
    const cnk_coordinator *c = p ? p->coordinator : NULL;
    if (code == CHRONIK_ENOTLEADER) code = CHRONIK_ENOTCOORDINATOR; /* whoever leads the partition has its groups */
    trip->call->error = trip->canceled ? CHRONIK_ECANCELED : code ? code : CHRONIK_ENOTCOORDINATOR;
    if (code == 0 && !trip->canceled && c && c->coord)
        cnk_coord_call_start(c->coord, trip->call);
    else
        call_done(trip->call);
}

static void call_done(cnk_coord_call *call) {
    cnk_coordinator_trip *trip = call->arg;
    trip->post.run = run_at_home;
    send(cnk_shard_owner(trip->home->broker, trip->stream), trip->home, &trip->post);
}

static void run_cancel(chronik_post *post) {
    cnk_coordinator_trip *trip = CNK_CONTAINER(post, cnk_coordinator_trip, cancel_post);
    trip->canceled = true;
    if (trip->claimant && cnk_list_linked(&trip->claimant->node)) { /* on a full disk, the claim may never end */
        cnk_list_remove(&trip->claimant->node);
        cnk_request_coordinator_go_on(trip, CHRONIK_ECANCELED);
    } else {
        cnk_coord_call_cancel(trip->call);
    }
    trip->cancel_post.run = run_cancel_home;
    send(cnk_shard_owner(trip->home->broker, trip->stream), trip->home, &trip->cancel_post);
}

/* ---- a partition's coordinator ---------------------------------------------------------------------------------- */

int cnk_request_coordinator_new(cnk_partition *p, const cnk_meta_topic *topic) {
    const cnk_coord_machine *machine =
        topic->internal ? cnk_coord_machine_of((cnk_text){topic->name, topic->name_len}) : NULL;
    if (machine == NULL) return 0;
    cnk_coordinator *c = cnk_calloc(1, sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;
    c->machine = machine;
    c->shard = p->shard;
    c->p = p;
    c->read.post.run = run_fetched;
    cnk_list_init(&c->node);
    p->coordinator = c;
    return 0;
}

static cnk_meta_image *on_image(void *arg) { return ((const cnk_coordinator *)arg)->shard->image; }

static bool on_image_current(void *arg, uint64_t *since) {
    cnk_shard *shard = ((const cnk_coordinator *)arg)->shard;
    return shard->nodes == NULL || cnk_shard_metadata_current(shard, since);
}

static int64_t job_step(chronik_job *head) {
    cnk_coord_job *job = CNK_CONTAINER(head, cnk_coord_job, job);
    job->run(job);
    return CHRONIK_JOB_DONE;
}

static void job_done(chronik_job *head) {
    cnk_coord_job *job = CNK_CONTAINER(head, cnk_coord_job, job);
    cnk_shard *shard = job->owner;
    job->done(job);
    cnk_shard_release(shard);
}

static void on_job_start(void *arg, cnk_coord_job *job) {
    cnk_shard *shard = ((const cnk_coordinator *)arg)->shard;
    const chronik_io *io = shard->broker->io;
    job->owner = shard;
    job->job = (chronik_job){.loop = shard->loop, .step = job_step, .done = job_done};
    cnk_shard_hold(shard);
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_COMPUTE, &job->job);
}

static int on_share_order(void *arg, const struct cnk_share_state_request *order, void (*done)(void *arg, int code),
                          void *done_arg) {
    return cnk_request_share_order(((const cnk_coordinator *)arg)->shard, order, done, done_arg);
}

int cnk_request_coordinator_begin(cnk_partition *p) {
    cnk_coordinator *c = p->coordinator;
    if (c &&
        strcmp(cnk_coord_machine_topic(c->machine), CNK_COORD_TXN_TOPIC) != 0) /* consumers go on with a full disk */
        cnk_wal_stream_prioritize(cnk_replica_stream(p->replica));
    if (c == NULL || c->coord) return 0;
    const cnk_coord_host host = {on_read,          on_notice,    on_mark,        on_unmark, on_image,
                                 on_image_current, on_job_start, on_share_order, c};
    cnk_coord_shard_restored(c->shard->coord_shard, cnk_shard_producer_floor(c->shard->broker));
    int rc = cnk_coord_new(c->shard->coord_shard, c->machine, p->replica, &host, &c->coord);
    if (rc != 0) return rc;
    cnk_list_push_back(&c->shard->request->coordinators.begun, &c->node);
    if (c->state) cnk_coord_restore(c->coord, c->state, c->state_len);
    c->state = NULL;
    return 0;
}

void cnk_request_coordinator_free(cnk_partition *p) {
    cnk_coordinator *c = p->coordinator;
    if (c == NULL) return;
    p->coordinator = NULL;
    cnk_list_remove(&c->node);
    cnk_coord_free(c->coord);
    cnk_free(c->state);
    c->coord = NULL;
    c->state = NULL;
    c->p = NULL;
    if (c->read.busy && !c->shard->closing)
        cnk_broker_fetch_cancel(&c->read.fetch); /* frees it in the end */
    else
        cnk_free(c);
}

const cnk_coord *cnk_request_coordinator_of(const cnk_partition *p) {
    return p->coordinator ? p->coordinator->coord : NULL;
}

void cnk_request_coordinator_lead(cnk_partition *p) {
    if (p->coordinator && p->coordinator->coord) cnk_coord_lead(p->coordinator->coord);
}

void cnk_request_coordinator_resign(cnk_partition *p) {
    if (p->coordinator && p->coordinator->coord) cnk_coord_resign(p->coordinator->coord);
}

void cnk_request_coordinator_committed(cnk_partition *p, uint64_t commit_index) {
    if (p->coordinator && p->coordinator->coord) cnk_coord_committed(p->coordinator->coord, commit_index);
}

int cnk_request_coordinator_marker(cnk_partition *p, const cnk_marker *marker, cnk_replica_place *ret_place) {
    return p->coordinator->coord ? cnk_coord_marker(p->coordinator->coord, marker, ret_place) : CHRONIK_EAGAIN;
}

void cnk_request_coordinators_stop(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->request->coordinators.begun)
        cnk_coord_resign(CNK_CONTAINER(node, cnk_coordinator, node)->coord);
}

void cnk_request_coordinators_writable(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->request->coordinators.begun)
        cnk_coord_writable(CNK_CONTAINER(node, cnk_coordinator, node)->coord);
}

void cnk_request_coordinators_topic_removed(cnk_shard *shard, const cnk_meta_topic *topic) {
    cnk_text name = {topic->name, topic->name_len};
    if (shard->stopping || shard->fenced) return;
    CNK_LIST_EACH (node, &shard->request->coordinators.begun)
        cnk_coord_topic_deleted(CNK_CONTAINER(node, cnk_coordinator, node)->coord, name, &topic->id);
}

/* ---- snapshots -------------------------------------------------------------------------------------------------- */

static void snapshot_note(cnk_coordinator *c) {
    cnk_wal_stats wal;
    cnk_wal_stats_get(c->shard->broker->wal, &wal);
    if (c->saved_count == CHECKPOINTS_NOTED) /* the second takes the place of the first: an earlier offset is as safe */
        memmove(&c->saved[1], &c->saved[2], (--c->saved_count - 1) * sizeof c->saved[0]);
    c->saved[c->saved_count].checkpoints = wal.checkpoints;
    c->saved[c->saved_count++].offset = cnk_coord_snapshot_offset(c->coord);
}

/* One of the last two checkpoints is loaded, or one that is being written. The one that was begun when there were two fewer, and
 * all after it, are those, or as old. */
int64_t cnk_request_coordinator_tombstones_end(const cnk_partition *p) {
    const cnk_coordinator *c = p->coordinator;
    cnk_wal_stats wal;
    int64_t end = 0;
    if (c == NULL) return INT64_MAX;
    cnk_wal_stats_get(c->shard->broker->wal, &wal);
    for (uint32_t i = 0; i < c->saved_count; i++) {
        const bool old = c->saved[i].checkpoints + 2 <= wal.checkpoints;
        if (old || (end > 0 && c->saved[i].offset < end)) end = c->saved[i].offset;
    }
    return end;
}

int cnk_request_coordinator_snapshot(void *partition, cnk_writer *out) {
    cnk_coordinator *c = ((const cnk_partition *)partition)->coordinator;
    if (c && c->coord) {
        snapshot_note(c);
        return cnk_coord_snapshot(c->coord, out);
    }
    if (c && c->state) cnk_write_bytes(out, c->state, c->state_len); /* not begun yet */
    return out->error;
}

int cnk_request_coordinator_restore(void *partition, const uint8_t *state, size_t len, uint64_t applied_index) {
    cnk_coordinator *c = ((const cnk_partition *)partition)->coordinator;
    (void)applied_index;
    if (c == NULL) return 0;
    c->state = cnk_memdup(state, len);
    c->state_len = len;
    return c->state ? 0 : CHRONIK_ENOMEM;
}

/* ---- reading for a coordinator ---------------------------------------------------------------------------------- */

enum { ROOM_WAIT_MS = 2000 }; /* for memory that other readers hold: a load that is put off begins anew */

static int on_read(void *arg, int64_t offset, uint32_t bytes) {
    cnk_coordinator *c = arg;
    CNK_ASSERT(!c->read.busy);
    c->read.part = (cnk_fetch_part){.route.topic_id = c->p->topic_id,
                                    .route.partition = c->p->number,
                                    .leader_epoch = -1,
                                    .offset = offset,
                                    .bytes_max = bytes};
    c->read.fetch = (cnk_fetch){.context = &c->read.context,
                                .max_wait_ms = ROOM_WAIT_MS,
                                .bytes_max = bytes,
                                .parts = &c->read.part,
                                .part_count = 1,
                                .done = on_fetched,
                                .arg = c};
    int rc = cnk_broker_fetch(c->shard, &c->read.fetch);
    if (rc < 0) return rc;
    c->read.busy = true;
    cnk_shard_hold(c->shard);
    if (rc == CNK_DONE) send(c->shard, c->shard, &c->read.post);
    return 0;
}

static void on_notice(void *arg, int code, const char *text) {
    const cnk_coordinator *c = arg;
    cnk_shard_notice(c->shard, code, "partition %d of %s: %s", (int)c->p->number, cnk_coord_machine_topic(c->machine),
                     text);
}

static int on_mark(void *arg, const cnk_marker *marker, const cnk_txn_partition *partitions, size_t count,
                   void (*done)(void *arg, int code), void *done_arg, cnk_coord_marks **ret_marks) {
    cnk_shard *shard = ((const cnk_coordinator *)arg)->shard;
    return cnk_request_markers_send(shard, marker, partitions, count, done, done_arg, ret_marks);
}

static void on_unmark(void *arg, cnk_coord_marks *marks) {
    (void)arg;
    cnk_request_markers_forget(marks);
}

static void on_fetched(cnk_fetch *op) { run_fetched(&((cnk_coordinator *)op->arg)->read.post); }

static void run_fetched(chronik_post *post) {
    cnk_coordinator *c = CNK_CONTAINER(post, cnk_coordinator, read.post);
    const cnk_fetch_part *part = &c->read.part;
    cnk_shard *shard = c->shard;
    const int code = part->put_off ? CHRONIK_EAGAIN : part->error;
    if (c->p) cnk_coord_read_done(c->coord, code, part->slices, part->slice_count);
    cnk_broker_fetch_end(&c->read.fetch);
    c->read.busy = false;
    if (c->p)
        cnk_coord_load_next(c->coord);
    else
        cnk_free(c);
    cnk_shard_release(shard);
}
