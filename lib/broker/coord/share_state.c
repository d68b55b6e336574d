/* The machine of share-partitions' states. share_state_request.h says what each call does.
 *
 * Calls arrive late and twice. Stamps order those of the group's coordinator. The opener fences earlier leaders, and
 * numbers order one leader's writes. Each OPEN lets the numbers leap, so a late OPEN does not revive its late WRITEs.
 *
 * Every step is clean: the state changes in `apply` alone. Owner: the instance's shard. */
#include "broker/coord/machine.h"
#include "broker/coord/share_state_records.h"
#include "platform/base/map.h"
#include "replication/meta/meta.h"
#include "replication/meta/position.h"

#define NUMBER_LEAP                                                                                                    \
    (UINT64_C(1) << 20) /* for each offset of the log; far more than a leader's failed WRITEs in a row */

enum {
    SWEEP_MS = 60000,           /* between looks for deletions that the instance has not heard of */
    SWEEP_BYTES_MAX = 256 << 10 /* of the names that one step removes */
};

typedef struct state {
    cnk_share_value snapshot;
    cnk_share_value update; /* has the newest start and number, also if only the snapshot was written */
    cnk_text name;
} state;

typedef struct states {
    cnk_coord_shard *shard;
    void *instance;
    cnk_map by_name;
    cnk_coord_timer sweep;
} states;

/* ---- records to state and back ---------------------------------------------------------------------------------- */

static void state_free(state *s) {
    if (s == NULL) return;
    cnk_share_value_free(&s->snapshot);
    cnk_share_value_free(&s->update);
    cnk_free(s);
}

static state *state_add(states *m, cnk_text name) {
    state *s = cnk_calloc(1, sizeof *s + name.len);
    if (s == NULL) return NULL;
    s->name = (cnk_text){memcpy(s + 1, name.p, name.len), name.len};
    if (cnk_map_put_bytes(&m->by_name, s->name.p, name.len, s) == 0) return s;
    cnk_free(s);
    return NULL;
}

static int apply(void *machine, const cnk_record *record, int64_t producer_id) {
    states *m = machine;
    cnk_share_record_type type;
    cnk_share_value v;
    cnk_text name;
    (void)producer_id;
    if (record->key_len < 0 || cnk_share_key_read(record->key, (size_t)record->key_len, &type, &name) != 0)
        return CHRONIK_ECORRUPT;
    if (record->value_len < 0) {
        if (type == CNK_SHARE_SNAPSHOT) state_free(cnk_map_remove_bytes(&m->by_name, name.p, name.len));
        return 0;
    }
    const int rc = cnk_share_value_read(record->value, (size_t)record->value_len, type, &v);
    if (rc != 0) return rc;
    state *s = cnk_map_get_bytes(&m->by_name, name.p, name.len);
    if (s == NULL && type == CNK_SHARE_SNAPSHOT) s = state_add(m, name);
    if (s == NULL || (type == CNK_SHARE_UPDATE && v.snapshot_epoch != s->snapshot.snapshot_epoch)) {
        cnk_share_value_free(&v);
        return type == CNK_SHARE_SNAPSHOT ? CHRONIK_ENOMEM : 0;
    }
    if (type == CNK_SHARE_SNAPSHOT) {
        cnk_share_value_free(&s->snapshot);
        s->snapshot = v;
        v.ranges = NULL;
        v.range_count = 0;
    }
    cnk_share_value_free(&s->update);
    s->update = v;
    return 0;
}

/* Gives the record to a step, or else to a saver. v NULL: a tombstone. */
static int emit(cnk_coord_out *out, cnk_coord_saver *saver, cnk_share_record_type type, cnk_text name,
                const cnk_share_value *v) {
    cnk_writer key, value;
    cnk_writer_growing(&key, 0);
    cnk_writer_growing(&value, 0);
    cnk_share_key_write(&key, type, name);
    if (v) cnk_share_value_write(&value, type, v);
    if (saver) cnk_coord_save(saver, &key, value.data, value.len, -1, -1);
    const int rc = saver ? value.error : cnk_coord_out_record(out, &key, v ? &value : NULL);
    cnk_writer_free(&key);
    cnk_writer_free(&value);
    return rc;
}

static int save(void *machine, cnk_coord_saver *saver) {
    const states *m = machine;
    const state *s;
    int rc = 0;
    for (size_t it = 0; rc == 0 && (s = cnk_map_next(&m->by_name, &it));) {
        rc = emit(NULL, saver, CNK_SHARE_SNAPSHOT, s->name, &s->snapshot);
        if (rc == 0) rc = emit(NULL, saver, CNK_SHARE_UPDATE, s->name, &s->update);
    }
    return rc;
}

static int32_t next_epoch(int32_t epoch) { return epoch < INT32_MAX ? epoch + 1 : 0; }

/* `v` has the epoch of the snapshot that it replaces. */
static int write_snapshot(cnk_coord_out *out, cnk_text name, cnk_share_value v) {
    v.snapshot_epoch = next_epoch(v.snapshot_epoch);
    v.written_ms = out->now_ms;
    return emit(out, NULL, CNK_SHARE_SNAPSHOT, name, &v);
}

static int write_tombstones(cnk_coord_out *out, cnk_text name) {
    const int rc = emit(out, NULL, CNK_SHARE_UPDATE, name, NULL);
    return rc != 0 ? rc : emit(out, NULL, CNK_SHARE_SNAPSHOT, name, NULL);
}

/* ---- deleted topics --------------------------------------------------------------------------------------------- */

static bool knows(const states *m, const cnk_uuid *topic) {
    return !cnk_meta_position_is_purged(cnk_coord_image(m->instance), topic);
}

static void sweep_in(states *m, const cnk_coord_out *out, uint64_t ms) {
    cnk_coord_timer_set(m->shard, &m->sweep, out->now_ns + ms * 1000000);
}

/* INIT needs its topic in the image. So a topic that a current image lacks has been deleted. */
static int step_sweep(void *machine, void *arg, cnk_coord_out *out) {
    states *m = machine;
    const state *s;
    size_t bytes = 0;
    int rc = 0;
    (void)arg;
    out->clean = true;
    for (size_t it = 0; rc == 0 && bytes < SWEEP_BYTES_MAX && (s = cnk_map_next(&m->by_name, &it));) {
        const cnk_uuid topic = cnk_share_name_topic(s->name);
        if (knows(m, &topic)) continue;
        bytes += s->name.len;
        if (!cnk_coord_image_current(m->instance)) break;
        rc = write_tombstones(out, s->name);
    }
    if (m->by_name.count > 0) sweep_in(m, out, bytes > 0 ? CNK_COORD_RETRY_MS : SWEEP_MS);
    return rc;
}

static void on_sweep(cnk_coord_timer *timer) {
    const states *m = timer->arg;
    cnk_coord_event(m->instance, timer, step_sweep, NULL);
}

/* The sweep has a timer of its own, since the shard may not have the new image yet. */
static int sweep_soon(void *machine, cnk_coord_out *out) {
    states *m = machine;
    out->clean = true;
    if (m->by_name.count > 0) sweep_in(m, out, 0);
    return 0;
}

static int topic_deleted(void *machine, cnk_text name, const cnk_uuid *id, cnk_coord_out *out) {
    (void)name;
    (void)id;
    return sweep_soon(machine, out);
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

static int describe(const state *s, cnk_share_state_request *call, int64_t now_ms) {
    const size_t room = s->snapshot.range_count + 2 * s->update.range_count + 1;
    cnk_share_range *ranges = cnk_arena_alloc(&call->head.arena, room * sizeof *ranges);
    cnk_share_stored *ret = &call->ret;
    if (ranges == NULL) return CHRONIK_ENOMEM;
    const size_t count = cnk_share_ranges_merge(&s->snapshot, &s->update, ranges);
    *ret = (cnk_share_stored){.start = s->update.start,
                              .state_epoch = s->snapshot.state_epoch,
                              .leader_epoch = s->snapshot.leader_epoch,
                              .opener = s->snapshot.opener,
                              .number = s->update.number,
                              .finished = cnk_share_ranges_finished(ranges, count),
                              .ranges = ranges,
                              .range_count = call->head.kind == CNK_SHARE_STATE_OPEN ? count : 0};
    for (const cnk_share_range *r = ranges; r < ranges + count; r++) {
        if (r->state == CNK_SHARE_ARCHIVING) ret->archiving += r->last - r->first + 1;
        if (r->state != CNK_SHARE_AVAILABLE) continue;
        if (r->due_ms > now_ms) ret->delayed += r->last - r->first + 1;
        if (r->count > ret->deliveries_max) ret->deliveries_max = r->count;
    }
    return 0;
}

/* The leader epoch stays, so that a deposed leader cannot open the new state. */
static int step_init(const state *s, cnk_text name, const cnk_share_state_request *call, cnk_coord_out *out) {
    if (s && call->stamp <= s->snapshot.stamp) return 0;
    return write_snapshot(out, name,
                          (cnk_share_value){.snapshot_epoch = s ? s->snapshot.snapshot_epoch : -1,
                                            .state_epoch = s ? next_epoch(s->snapshot.state_epoch) : 1,
                                            .leader_epoch = s ? s->snapshot.leader_epoch : 0,
                                            .start = call->start,
                                            .created_ms = out->now_ms,
                                            .stamp = call->stamp});
}

static int step_open(const state *s, cnk_share_state_request *call, cnk_coord_out *out) {
    cnk_share_value v = s->snapshot;
    const int rc = describe(s, call, out->now_ms);
    if (rc != 0 || call->opener == v.opener) return rc;
    v.leader_epoch = call->ret.leader_epoch = call->leader_epoch;
    v.opener = call->ret.opener = call->opener;
    v.number = call->ret.number = (uint64_t)out->log_end * NUMBER_LEAP;
    v.start = call->ret.start;
    v.ranges = call->ret.ranges;
    v.range_count = call->ret.range_count;
    return write_snapshot(out, s->name, v);
}

static int step_write(const state *s, const cnk_share_state_request *call, cnk_coord_out *out) {
    cnk_share_value v = s->snapshot;
    if (call->number <= s->update.number) return 0;
    v.number = call->number;
    v.start = call->start;
    v.ranges = call->ranges;
    v.range_count = call->range_count;
    return call->snapshot ? write_snapshot(out, s->name, v) : emit(out, NULL, CNK_SHARE_UPDATE, s->name, &v);
}

static int refusal(const states *m, const state *s, const cnk_share_state_request *call) {
    if (call->head.key.len > INT16_MAX || call->start < -1) return CHRONIK_EINVAL;
    switch (call->head.kind) {
    case CNK_SHARE_STATE_INIT: return knows(m, &call->topic_id) ? 0 : CHRONIK_ENOTFOUND;
    case CNK_SHARE_STATE_OPEN:
        if (call->opener == 0) return CHRONIK_EINVAL;
        if (s == NULL) return CHRONIK_ENOTFOUND;
        return call->leader_epoch < s->snapshot.leader_epoch ? CHRONIK_EFENCED : 0;
    case CNK_SHARE_STATE_WRITE:
        if (call->range_count > CNK_SHARE_RANGES_MAX || !cnk_share_ranges_are_sound(call->ranges, call->range_count))
            return CHRONIK_EINVAL;
        if (s == NULL || call->opener == 0 || call->opener != s->snapshot.opener) return CHRONIK_EFENCED;
        /* A late OPEN has made this opener the stored one again, and the writer knows nothing of the state between. */
        return call->number + NUMBER_LEAP / 2 < s->update.number ? CHRONIK_EFENCED : 0;
    case CNK_SHARE_STATE_READ: return s ? 0 : CHRONIK_ENOTFOUND;
    default: return 0;
    }
}

static int carry_out(const state *s, cnk_text name, cnk_share_state_request *call, cnk_coord_out *out) {
    if (call->head.kind == CNK_SHARE_STATE_INIT) return step_init(s, name, call, out);
    if (s == NULL) return 0;
    switch (call->head.kind) {
    case CNK_SHARE_STATE_OPEN: return step_open(s, call, out);
    case CNK_SHARE_STATE_WRITE: return step_write(s, call, out);
    case CNK_SHARE_STATE_READ: return describe(s, call, out->now_ms);
    default: return s->snapshot.stamp <= call->stamp ? write_tombstones(out, name) : 0;
    }
}

static int step(void *machine, cnk_coord_call *head, cnk_coord_out *out) {
    states *m = machine;
    cnk_share_state_request *call = CNK_CONTAINER(head, cnk_share_state_request, head);
    cnk_writer name;
    cnk_writer_growing(&name, 0);
    cnk_share_name_write(&name, head->key, &call->topic_id, call->partition);
    int rc = name.error;
    const state *s = rc == 0 ? cnk_map_get_bytes(&m->by_name, name.data, name.len) : NULL;
    out->clean = true;
    cnk_coord_out_answer(out, head, refusal(m, s, call));
    if (rc == 0 && head->error == 0) rc = carry_out(s, (cnk_text){(const char *)name.data, name.len}, call, out);
    if (out->records.count > 0 && !m->sweep.set) sweep_in(m, out, SWEEP_MS);
    cnk_writer_free(&name);
    return rc;
}

/* ---- the machine ------------------------------------------------------------------------------------------------ */

static int new_(cnk_coord_shard *shard, void *instance, void **ret_machine) {
    states *m = cnk_calloc(1, sizeof *m);
    if (m == NULL) return CHRONIK_ENOMEM;
    m->shard = shard;
    m->instance = instance;
    m->sweep = (cnk_coord_timer){.fire = on_sweep, .arg = m};
    *ret_machine = m;
    return 0;
}

static void free_(void *machine) {
    states *m = machine;
    state *s;
    for (size_t it = 0; (s = cnk_map_next(&m->by_name, &it));) state_free(s);
    cnk_coord_timer_clear(m->shard, &m->sweep);
    cnk_map_free(&m->by_name);
    cnk_free(m);
}

/* It holds no calls, so it has none to cancel. */
const cnk_coord_machine cnk_share_state_machine = {.topic = CNK_COORD_SHARE_TOPIC,
                                                   .new_ = new_,
                                                   .free = free_,
                                                   .apply = apply,
                                                   .loaded = sweep_soon,
                                                   .save = save,
                                                   .step = step,
                                                   .topic_deleted = topic_deleted};
