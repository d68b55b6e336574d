/* A broker for tests and fuzzers of lib/broker/kafka: every function that the module calls, in memory, answered at once or
 * when the test says so. Including it replaces lib/broker/core: the linker then takes none of it from the library.
 *
 * Topics: "a" (3 partitions), "b" (1, whose partition has no leader). Each append gets the next offset of its
 * partition; a fetch answers with `fake.record_count` copies of a small text for partitions that exist, unless
 * `fake.logs` says less. */
#ifndef CNK_TESTS_KAFKA_FAKE_BROKER_H
#define CNK_TESTS_KAFKA_FAKE_BROKER_H

#include <stdlib.h>
#include <string.h>

#include "broker/delivery/op_share.h"
#include "broker/kafka/internal.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"

#define FAKE_WAITING_MAX 4096
#define FAKE_TOPICS 2

typedef enum fake_kind {
    FAKE_PRODUCE,
    FAKE_FETCH,
    FAKE_LIST,
    FAKE_CREATE,
    FAKE_DELETE,
    FAKE_PRODUCER,
    FAKE_SHARE,
    FAKE_GROW,
    FAKE_REASSIGN,
    FAKE_ALTER,
    FAKE_DESCRIBE,
    FAKE_RECORDS,
    FAKE_GROUP,
    FAKE_TXN,
    FAKE_LEVELS,
    FAKE_SHARE_OFFSETS,
    FAKE_USERS,
    FAKE_ACLS,
    FAKE_QUOTAS,
    FAKE_MARKER
} fake_kind;

typedef struct fake_wait {
    fake_kind kind;
    void *op;
} fake_wait;

typedef struct fake_log {
    int64_t high_watermark, log_start;
    int error;
    bool empty;
} fake_log;

typedef struct fake_broker {
    bool wait;                      /* operations wait for fake_complete */
    bool data_needed;               /* a waiting produce still needs its data */
    int start_error;                /* operations fail to begin */
    bool reads_wait;                /* for room */
    cnk_fetch_format fetch_format;  /* of the last fetch */
    bool fetch_no_zstd;             /* likewise */
    size_t fetch_first, fetch_next; /* likewise; what it is to be told */
    int64_t bounds[2];              /* of every log, where they are asked for */
    int part_error;                 /* parts fail */
    uint32_t faults;                /* records at fault in produced parts that fail, which are all odd ones */
    int64_t next_offset;
    uint64_t produced_parts, produced_bytes, connections;
    uint32_t data_crc; /* of everything produced, at completion */
    size_t record_count;
    int64_t producer_id;
    uint64_t fetches_open; /* begun and not ended */
    uint64_t fetch_parts;  /* of all fetches */
    uint64_t groups_open;  /* likewise */
    uint64_t txns_open;    /* likewise */
    cnk_txn_request txn;   /* the last one asked */
    int32_t group_partitions;
    int32_t node_down; /* of a cluster; 0: none */
    uint64_t describes_open;
    size_t acls_changed, quotas_changed;
    uint64_t throttle_ns;                 /* that everybody has to wait, where there are quotas */
    size_t altered_whole, altered_single; /* options, in the last change of configurations */
    fake_wait waiting[FAKE_WAITING_MAX];
    size_t waiting_count;
    cnk_meta_image image;
    cnk_meta_topic topics[FAKE_TOPICS];
    cnk_meta_topic *order[FAKE_TOPICS];
    cnk_meta_partition partitions[FAKE_TOPICS][3];
    cnk_meta_leader leaders[FAKE_TOPICS];
    fake_log logs[FAKE_TOPICS][3]; /* what a fetch finds */
    cnk_list watches[FAKE_TOPICS][3];
    bool watch_late; /* watches are taken off by fake_watches_off */
    cnk_list watches_off;
    cnk_broker_options options;
    /* the loop */
    uint64_t now_ns;
    void (*timer_fire)(void *arg);
    void *timer_arg;
    uint64_t timer_at;
    chronik_loop loop;
} fake_broker;

static fake_broker fake;

/* ---- the loop --------------------------------------------------------------------------------------------------- */

static uint64_t fake_now_ns(void *loop) {
    (void)loop;
    return fake.now_ns;
}
static int64_t fake_wall_ms(void *loop) {
    (void)loop;
    return 1700000000000;
}
static int fake_timer_new(void *loop, void (*fire)(void *arg), void *arg, chronik_timer **ret_timer) {
    (void)loop;
    fake.timer_fire = fire;
    fake.timer_arg = arg;
    fake.timer_at = UINT64_MAX;
    *ret_timer = (chronik_timer *)(void *)&fake.timer_at;
    return 0;
}
static void fake_timer_set(void *loop, chronik_timer *timer, uint64_t at_ns) {
    (void)loop;
    (void)timer;
    fake.timer_at = at_ns;
}
static void fake_timer_free(void *loop, chronik_timer *timer) {
    (void)loop;
    (void)timer;
    fake.timer_at = UINT64_MAX;
}

static const chronik_loop_ops fake_loop_ops = {.size = sizeof(chronik_loop_ops),
                                               .now_ns = fake_now_ns,
                                               .wall_ms = fake_wall_ms,
                                               .timer_new = fake_timer_new,
                                               .timer_set = fake_timer_set,
                                               .timer_free = fake_timer_free};

static inline void fake_advance(uint64_t ns) {
    fake.now_ns += ns;
    if (fake.timer_at > fake.now_ns) return;
    fake.timer_at = UINT64_MAX;
    fake.timer_fire(fake.timer_arg);
}

static inline void fake_reset(void) {
    memset(&fake, 0, sizeof fake);
    fake.now_ns = 1000;
    fake.timer_at = UINT64_MAX;
    fake.loop = (chronik_loop){&fake_loop_ops, &fake};
    fake.options = (cnk_broker_options)CNK_BROKER_OPTIONS_INIT;
    fake.options.node_id = 7;
    fake.producer_id = 1000;
    fake.record_count = 1;
    for (int t = 0; t < FAKE_TOPICS; t++) {
        cnk_meta_topic *topic = &fake.topics[t];
        topic->name = t == 0 ? "a" : "b";
        topic->name_len = 1;
        memset(topic->id.bytes, t + 1, sizeof topic->id.bytes);
        topic->online = true;
        topic->partition_count = topic->partition_total = t == 0 ? 3 : 1;
        topic->partitions = fake.partitions[t];
        cnk_leader_set(&fake.leaders[t], t == 0 ? (cnk_leader){7, 5} : (cnk_leader){-1, -1});
        for (int p = 0; p < topic->partition_count; p++)
            topic->partitions[p] = (cnk_meta_partition){
                .state = CNK_PARTITION_ONLINE, .replica_count = 1, .replicas = {7}, .leader = &fake.leaders[t]};
        for (int p = 0; p < 3; p++) {
            fake.logs[t][p].high_watermark = 100;
            cnk_list_init(&fake.watches[t][p]);
        }
        fake.order[t] = topic;
    }
    cnk_list_init(&fake.watches_off);
    atomic_init(&fake.image.refs, 1);
    memset(fake.image.cluster_id.bytes, 9, 16);
    fake.image.version = 42;
    fake.image.group_defaults.dead_letter_prefix = "";
    fake.image.topic_count = fake.image.held_count = FAKE_TOPICS;
    fake.image.by_name = fake.image.by_id = fake.order;
}

/* ---- what lib/broker/kafka asks ---------------------------------------------------------------------------------------- */

const chronik_loop *cnk_shard_loop(const cnk_shard *shard) {
    (void)shard;
    return &fake.loop;
}
bool cnk_shard_reads_wait(const cnk_shard *shard) {
    (void)shard;
    return fake.reads_wait;
}
const struct cnk_test_hooks *cnk_shard_test_hooks(const cnk_shard *shard) {
    (void)shard;
    return NULL;
}
cnk_broker *cnk_shard_broker(const cnk_shard *shard) { return (cnk_broker *)(uintptr_t)shard; }
const cnk_broker_options *cnk_broker_settings(const cnk_broker *broker) {
    (void)broker;
    return &fake.options;
}
cnk_meta_image *cnk_shard_image(const cnk_shard *shard) {
    (void)shard;
    return &fake.image;
}
uint64_t cnk_broker_connect(cnk_shard *shard, const chronik_address *peer) {
    (void)shard;
    (void)peer;
    return ++fake.connections;
}
void cnk_broker_disconnect(cnk_shard *shard, uint64_t connection) {
    (void)shard;
    (void)connection;
}

static inline cnk_meta_topic *fake_topic(cnk_text name, const cnk_uuid *id) {
    for (int t = 0; t < FAKE_TOPICS; t++) {
        cnk_meta_topic *topic = &fake.topics[t];
        if (name.p ? name.len == 1 && name.p[0] == topic->name[0] : id && cnk_uuid_equal(id, &topic->id)) return topic;
    }
    return NULL;
}

static inline int fake_part_error(cnk_text name, const cnk_uuid *id, int32_t partition) {
    const cnk_meta_topic *t = fake_topic(name, id);
    if (!t && !name.p) return CHRONIK_EUNKNOWNTOPICID;
    if (!t || partition < 0 || partition >= t->partition_count) return CHRONIK_EUNKNOWNTOPIC;
    if (cnk_leader_of(t->partitions[0].leader).id < 0) return CHRONIK_ENOTLEADER;
    return fake.part_error;
}

static inline void fake_wait_for(fake_kind kind, void *op) {
    if (fake.waiting_count == FAKE_WAITING_MAX) abort();
    fake.waiting[fake.waiting_count].kind = kind;
    fake.waiting[fake.waiting_count++].op = op;
}

static inline bool fake_forget(void *op) {
    for (size_t i = 0; i < fake.waiting_count; i++) {
        if (fake.waiting[i].op != op) continue;
        memmove(&fake.waiting[i], &fake.waiting[i + 1], (--fake.waiting_count - i) * sizeof *fake.waiting);
        return true;
    }
    return false;
}

static inline void fake_fault(const cnk_produce *op, cnk_produce_part *p) {
    p->fault_record = 1;
    p->error_text = "odd";
    if (!op->list_faults) return;
    p->faults = cnk_calloc(fake.faults, sizeof *p->faults);
    if (!p->faults) return;
    p->fault_count = fake.faults;
    for (uint32_t i = 0; i < fake.faults; i++) p->faults[i] = (cnk_record_fault){(int32_t)i * 2 + 1, i ? "odd" : "1"};
}

static inline void fake_do_produce(cnk_produce *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_produce_part *p = &op->parts[i];
        p->error = fake_part_error(p->route.topic, &p->route.topic_id, p->route.partition);
        p->fault_record = -1;
        if (p->error && fake.faults) fake_fault(op, p);
        p->route.leader.id = p->route.leader.epoch = p->error == CHRONIK_ENOTLEADER ? 7 : -1;
        p->base_offset = p->error ? -1 : fake.next_offset++;
        p->log_append_time_ms = -1;
        p->log_start_offset = 0;
        if (p->len) fake.data_crc = cnk_crc32c(fake.data_crc, p->data, p->len);
        fake.produced_parts++;
        fake.produced_bytes += p->len;
    }
}

static const char fake_record[] = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

static inline void fake_do_fetch(cnk_fetch *op, int error) {
    op->bytes = 0;
    fake.fetch_format = op->format;
    fake.fetch_no_zstd = op->no_zstd;
    fake.fetch_first = op->first;
    op->next = fake.fetch_next;
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_fetch_part *p = &op->parts[i];
        p->error = error ? error : fake_part_error(p->route.topic, &p->route.topic_id, p->route.partition);
        p->route.leader.id = p->route.leader.epoch = p->error == CHRONIK_ENOTLEADER ? 7 : -1;
        p->slice_count = 0;
        p->bytes = 0;
        if (p->error) continue;
        const fake_log *log =
            &fake.logs[fake_topic(p->route.topic, &p->route.topic_id) - fake.topics][p->route.partition];
        p->high_watermark = p->last_stable_offset = log->high_watermark;
        p->log_start_offset = log->log_start;
        p->error = log->error;
        if (p->error || log->empty) continue;
        struct iovec *v = calloc(fake.record_count + 1, sizeof *v);
        if (!v) abort();
        for (size_t n = 0; n < fake.record_count; n++) v[n] = (struct iovec){(void *)(uintptr_t)fake_record, 61};
        p->slices = v;
        p->slice_count = fake.record_count;
        p->bytes = (uint32_t)(61 * fake.record_count);
        op->bytes += p->bytes;
    }
}

static inline void fake_do_list(cnk_list_offsets *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_list_offsets_part *p = &op->parts[i];
        p->error = fake_part_error(p->route.topic, NULL, p->route.partition);
        p->offset = p->timestamp == CNK_OFFSET_LATEST ? 100 : 0;
        p->record_timestamp = p->timestamp >= 0 ? p->timestamp : -1;
        if (p->timestamp == CNK_OFFSET_BOUNDS) {
            p->start = fake.bounds[0];
            p->offset = fake.bounds[1];
            p->record_timestamp = 5000;
        }
        p->offset_epoch = 5;
    }
}

static inline void fake_do_create(cnk_create_topics *op) {
    for (size_t i = 0; i < op->topic_count; i++) {
        cnk_create_topic *t = &op->topics[i];
        t->error = fake_topic(t->name, NULL) ? CHRONIK_ETOPICEXISTS : fake.part_error;
        if (t->error) strcpy(t->error_text, "no");
        memset(t->topic_id.bytes, 3, 16);
        t->partitions_made = t->partitions < 0 ? 1 : t->partitions;
        t->replication_made = 1;
    }
}

static inline void fake_do_delete(cnk_delete_topics *op) {
    for (size_t i = 0; i < op->topic_count; i++) {
        cnk_delete_topic *t = &op->topics[i];
        const cnk_meta_topic *found = fake_topic(t->name, &t->topic_id);
        t->error = found ? fake.part_error : t->name.p ? CHRONIK_EUNKNOWNTOPIC : CHRONIK_EUNKNOWNTOPICID;
        if (!found) continue;
        strcpy(t->name_found, found->name);
        t->topic_id = found->id;
    }
}

/* Each fetched partition gets one record. Acknowledgements of an unknown type are refused. */
static inline void fake_do_share(cnk_share_op *op) {
    static char record[] = "record";
    static struct iovec slice = {record, sizeof record};
    static cnk_share_acquired acquired = {7, 7, 1};
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_share_part *p = &op->parts[i];
        p->error = fake.part_error;
        for (size_t n = 0; n < p->ack_count; n++)
            if (p->acks[n].type >= CNK_ACK_TYPES) p->ack_error = CHRONIK_EINVALIDREQUEST;
        if (!p->fetch || p->error) continue;
        p->slices = &slice;
        p->acquired = &acquired;
        p->slice_count = p->acquired_count = 1;
        p->bytes = sizeof record;
    }
}

static inline void fake_do_producer(cnk_init_producer *op) {
    op->error = op->transactional_id.p ? CHRONIK_ETXNIDAUTH : 0;
    op->ret_producer_id = fake.producer_id++;
    op->ret_producer_epoch = 0;
}

/* Of the coordinator: offsets are kept for nobody, and answered by partition. */
static inline void fake_do_group(cnk_group_call *op) {
    cnk_group_request *call = &op->call;
    call->head.error = fake.part_error;
    call->ret_generation = 1;
    call->ret_description.assignor = cnk_text_of("uniform");
    call->ret_leader = call->ret_member_id = (cnk_text){"m", 1};
    if (!call->protocol_type.p) call->protocol_type = (cnk_text){"consumer", 8};
    if (!call->protocol_name.p) call->protocol_name = (cnk_text){"range", 5};
    if (call->head.kind == CNK_GROUP_DESCRIBE || call->head.kind == CNK_GROUP_JOIN) call->member_count = 0;
    if (call->head.kind != CNK_GROUP_OFFSET_FETCH || call->head.error) return;
    for (size_t t = 0; t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count; i++) {
            cnk_coord_offset *o = &call->topics[t].offsets[i];
            o->offset = INT64_C(100) + o->partition;
            o->leader_epoch = 5;
            o->metadata = (cnk_text){"m", 1};
        }
}

static inline void fake_do_txn(cnk_txn_call *op) {
    static cnk_txn_listed listed[] = {{{"tx", 2}, 7, 5, CNK_TXN_ONGOING}, {{"ty", 2}, 8, -1, CNK_TXN_EMPTY}};
    cnk_txn_request *call = &op->call;
    fake.txn = *call;
    call->head.error = fake.part_error;
    call->ret_producer_id = 7;
    call->ret_producer_epoch = 3;
    call->ret_state = CNK_TXN_PREPARE_ABORT;
    call->ret_timeout_ms = 60000;
    call->ret_start_ms = 99;
    call->ret_listed = listed;
    call->ret_listed_count = 2;
}

static inline void fake_do_grow(cnk_create_partitions *op) {
    for (size_t i = 0; i < op->topic_count; i++) {
        cnk_grow_topic *t = &op->topics[i];
        const cnk_meta_topic *found = fake_topic(t->name, NULL);
        t->error = !found                               ? CHRONIK_EUNKNOWNTOPIC
                   : t->count <= found->partition_count ? CHRONIK_EINVALIDPARTITIONS
                                                        : fake.part_error;
        if (t->assigned && t->error == 0 && (int)t->assignment_count != t->count - found->partition_count)
            t->error = CHRONIK_EINVALIDASSIGNMENT;
        if (t->error) strcpy(t->error_text, "no");
    }
}

/* A node above 9 is unknown; nothing is ever under way. */
static inline void fake_do_reassign(cnk_reassign *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_reassign_part *p = &op->parts[i];
        const cnk_meta_topic *found = fake_topic(p->topic, NULL);
        p->error = !found || p->partition < 0 || p->partition >= found->partition_count ? CHRONIK_EUNKNOWNTOPIC
                   : p->cancel                                                          ? CHRONIK_ENOTFOUND
                                                                                        : fake.part_error;
        for (size_t n = 0; n < p->node_count; n++)
            if (p->error == 0 && p->nodes[n] > 9) p->error = CHRONIK_EINVALIDASSIGNMENT;
        if (p->error && !p->cancel) strcpy(p->error_text, "no");
    }
}

static inline void fake_do_alter(cnk_alter_configs *op) {
    fake.altered_whole = fake.altered_single = 0;
    for (size_t i = 0; i < op->topic_count; i++) {
        cnk_alter_topic *t = &op->topics[i];
        t->error = fake_topic(t->name, NULL) ? fake.part_error : CHRONIK_EUNKNOWNTOPIC;
        if (t->error) strcpy(t->error_text, "no");
        *(t->changes ? &fake.altered_single : &fake.altered_whole) += t->setting_count;
    }
}

static inline void fake_do_records(cnk_delete_records *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_delete_records_part *p = &op->parts[i];
        p->error = fake_part_error(p->route.topic, NULL, p->route.partition);
        if (p->error == 0 && p->offset > 100) p->error = CHRONIK_EOFFSETRANGE;
        p->low_watermark = p->offset < 0 ? 100 : p->offset;
    }
}

static inline void fake_do_describe(cnk_describe *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_describe_part *p = &op->parts[i];
        p->error = fake_part_error(p->route.topic, NULL, p->route.partition);
        p->bytes = 77;
        if (!op->producers || p->error) continue;
        cnk_log_producer *rows = calloc(2, sizeof *rows);
        if (!rows) abort();
        rows[0] = (cnk_log_producer){.id = 900, .last_timestamp = 5, .last_sequence = 3, .epoch = 2, .open_offset = 17};
        rows[1] = (cnk_log_producer){.id = 901, .last_timestamp = 6};
        p->producers = rows;
        p->producer_count = 2;
    }
}

static inline void fake_do_levels(cnk_set_levels *op) {
    for (size_t i = 0; i < op->count; i++) {
        op->error = op->levels[i].level > op->levels[i].newest ? CHRONIK_EINVALIDREQUEST : fake.part_error;
        op->refused = i;
    }
}

static inline void fake_do_users(cnk_alter_users *op) {
    for (size_t i = 0; i < op->user_count; i++) op->users[i].error = fake.part_error;
}

static inline void fake_do_acls(cnk_alter_acls *op) {
    fake.acls_changed += op->count;
    op->error = fake.part_error;
}

static inline void fake_do_quotas(cnk_alter_quotas *op) {
    fake.quotas_changed += op->count;
    op->error = fake.part_error;
}

static inline void fake_do_marker(cnk_write_marker *op) {
    op->marks = NULL;
    for (size_t i = 0; i < op->count; i++)
        op->errors[i] = fake_part_error(op->partitions[i].topic, NULL, op->partitions[i].partition);
}

/* Completes the i-th waiting operation. */
static inline void fake_complete(size_t i) {
    if (i >= fake.waiting_count) abort();
    const fake_wait w = fake.waiting[i];
    memmove(&fake.waiting[i], &fake.waiting[i + 1], (--fake.waiting_count - i) * sizeof w);
    switch (w.kind) {
    case FAKE_PRODUCE:
        fake_do_produce(w.op);
        ((cnk_produce *)w.op)->done(w.op);
        break;
    case FAKE_FETCH:
        fake_do_fetch(w.op, 0);
        ((cnk_fetch *)w.op)->done(w.op);
        break;
    case FAKE_LIST:
        fake_do_list(w.op);
        ((cnk_list_offsets *)w.op)->done(w.op);
        break;
    case FAKE_CREATE:
        fake_do_create(w.op);
        ((cnk_create_topics *)w.op)->done(w.op);
        break;
    case FAKE_DELETE:
        fake_do_delete(w.op);
        ((cnk_delete_topics *)w.op)->done(w.op);
        break;
    case FAKE_GROUP:
        fake_do_group(w.op);
        ((cnk_group_call *)w.op)->done(w.op);
        break;
    case FAKE_SHARE_OFFSETS: ((cnk_share_offsets *)w.op)->done(w.op); break;
    case FAKE_LEVELS:
        fake_do_levels(w.op);
        ((cnk_set_levels *)w.op)->done(w.op);
        break;
    case FAKE_USERS:
        fake_do_users(w.op);
        ((cnk_alter_users *)w.op)->done(w.op);
        break;
    case FAKE_ACLS:
        fake_do_acls(w.op);
        ((cnk_alter_acls *)w.op)->done(w.op);
        break;
    case FAKE_QUOTAS:
        fake_do_quotas(w.op);
        ((cnk_alter_quotas *)w.op)->done(w.op);
        break;
    case FAKE_MARKER:
        fake_do_marker(w.op);
        ((cnk_write_marker *)w.op)->done(w.op);
        break;
    case FAKE_TXN:
        fake_do_txn(w.op);
        ((cnk_txn_call *)w.op)->done(w.op);
        break;
    case FAKE_GROW:
        fake_do_grow(w.op);
        ((cnk_create_partitions *)w.op)->done(w.op);
        break;
    case FAKE_REASSIGN:
        fake_do_reassign(w.op);
        ((cnk_reassign *)w.op)->done(w.op);
        break;
    case FAKE_ALTER:
        fake_do_alter(w.op);
        ((cnk_alter_configs *)w.op)->done(w.op);
        break;
    case FAKE_RECORDS:
        fake_do_records(w.op);
        ((cnk_delete_records *)w.op)->done(w.op);
        break;
    case FAKE_DESCRIBE:
        fake_do_describe(w.op);
        ((cnk_describe *)w.op)->done(w.op);
        break;
    case FAKE_SHARE:
        fake_do_share(w.op);
        ((cnk_share_op *)w.op)->done(w.op);
        break;
    case FAKE_PRODUCER:
        fake_do_producer(w.op);
        ((cnk_init_producer *)w.op)->done(w.op);
        break;
    }
}

#define FAKE_START(KIND, op, now)                                                                                      \
    do {                                                                                                               \
        if (fake.start_error) return fake.start_error;                                                                 \
        if (fake.wait) {                                                                                               \
            fake_wait_for(KIND, op);                                                                                   \
            return CNK_PENDING;                                                                                        \
        }                                                                                                              \
        now;                                                                                                           \
        return CNK_DONE;                                                                                               \
    } while (0)

int cnk_broker_produce(cnk_shard *shard, cnk_produce *op) {
    (void)shard;
    op->data_needed = fake.data_needed;
    if (fake.wait && !fake.data_needed) { /* the data has been taken: it must not be looked at again */
        for (size_t i = 0; i < op->part_count; i++) {
            cnk_produce_part *p = &op->parts[i];
            if (p->len) fake.data_crc = cnk_crc32c(fake.data_crc, p->data, p->len);
            fake.produced_bytes += p->len;
            p->data = NULL;
            p->len = 0;
        }
    }
    FAKE_START(FAKE_PRODUCE, op, fake_do_produce(op));
}
/* The nth of those that wait needs its data no longer. */
static inline void fake_taken(size_t n) {
    cnk_produce *op = fake.waiting[n].op;
    for (size_t i = 0; i < op->part_count; i++) op->parts[i].data = NULL, op->parts[i].len = 0;
    if (op->taken) op->taken(op);
}
void cnk_broker_produce_cancel(cnk_produce *op) {
    if (!fake_forget(op)) return;
    for (size_t i = 0; i < op->part_count; i++) op->parts[i].error = CHRONIK_ECANCELED;
    op->done(op);
}
int cnk_broker_fetch(cnk_shard *shard, cnk_fetch *op) {
    (void)shard;
    if (!fake.start_error) fake.fetches_open++;
    fake.fetch_parts += op->part_count;
    FAKE_START(FAKE_FETCH, op, fake_do_fetch(op, 0));
}
void cnk_broker_fetch_cancel(cnk_fetch *op) {
    if (!fake_forget(op)) return;
    fake_do_fetch(op, CHRONIK_ECANCELED);
    op->done(op);
}
void cnk_broker_fetch_hurry(cnk_fetch *op) {
    if (!fake_forget(op)) return;
    fake_do_fetch(op, 0);
    op->done(op);
}
int cnk_broker_share(cnk_shard *shard, cnk_share_op *op) {
    (void)shard;
    FAKE_START(FAKE_SHARE, op, fake_do_share(op));
}
void cnk_broker_share_cancel(cnk_share_op *op) {
    if (fake_forget(op)) op->done(op);
}
void cnk_broker_share_hurry(cnk_share_op *op) { cnk_broker_share_cancel(op); }
void cnk_broker_share_end(cnk_share_op *op) { (void)op; }
uint64_t cnk_broker_share_holder(cnk_text group, cnk_text member, cnk_text principal, uint64_t connection) {
    return group.len + member.len + principal.len + connection;
}
bool cnk_broker_share_tenant_begin(cnk_shard *shard, uint64_t tenant) { return shard != NULL || tenant == 0; }
void cnk_broker_share_tenant_end(cnk_shard *shard, uint64_t tenant) { (void)shard, (void)tenant; }
bool cnk_broker_share_session_begin(cnk_shard *shard) { return shard != NULL; }
void cnk_broker_share_session_end(cnk_shard *shard, uint64_t holder, cnk_share_ending how) {
    (void)shard, (void)holder, (void)how;
}

void cnk_broker_fetch_end(cnk_fetch *op) {
    for (size_t i = 0; i < op->part_count; i++) {
        free((void *)(uintptr_t)op->parts[i].slices);
        op->parts[i].slices = NULL;
    }
    fake.fetches_open--;
}

/* Watches fire when fake_news is called. */
void cnk_watcher_init(cnk_watcher *watcher, cnk_shard *shard, void (*news)(cnk_watcher *watcher),
                      void (*off)(cnk_watch *watch)) {
    *watcher = (cnk_watcher){.shard = shard, .news = news, .off = off};
    cnk_list_init(&watcher->fired);
}
void cnk_watcher_close(cnk_watcher *watcher) {
    if (!cnk_list_empty(&watcher->fired)) abort();
}
bool cnk_watch_arm(cnk_watcher *watcher, cnk_watch *watch, int64_t high_watermark, int64_t log_start) {
    const cnk_route *route = &watch->route;
    if (watch->state != CNK_WATCH_IDLE) abort();
    if (fake_part_error(route->topic, &route->topic_id, route->partition) == CHRONIK_EUNKNOWNTOPIC) return false;
    watch->watcher = watcher;
    watch->high_watermark = high_watermark;
    watch->log_start = log_start;
    watch->state = CNK_WATCH_ARMED;
    cnk_list_push_back(&fake.watches[fake_topic(route->topic, &route->topic_id) - fake.topics][route->partition],
                       &watch->node);
    return true;
}
cnk_watch *cnk_watch_next(cnk_watcher *watcher) {
    cnk_list *node = cnk_list_pop_front(&watcher->fired);
    if (node) CNK_CONTAINER(node, cnk_watch, node)->state = CNK_WATCH_IDLE;
    return node ? CNK_CONTAINER(node, cnk_watch, node) : NULL;
}
bool cnk_watch_disarm(cnk_watch *watch) {
    if (watch->state == CNK_WATCH_ARMED && fake.watch_late) {
        cnk_list_remove(&watch->node);
        cnk_list_push_back(&fake.watches_off, &watch->node);
        watch->state = CNK_WATCH_DISARMING;
    }
    if (watch->state == CNK_WATCH_DISARMING) return false;
    cnk_list_remove(&watch->node);
    watch->state = CNK_WATCH_IDLE;
    return true;
}
static inline void fake_watches_off(void) {
    for (cnk_list *node; (node = cnk_list_pop_front(&fake.watches_off));) {
        cnk_watch *w = CNK_CONTAINER(node, cnk_watch, node);
        w->state = CNK_WATCH_IDLE;
        w->watcher->off(w);
    }
}
/* Fires what is not as it was told any more. */
static inline void fake_news(void) {
    for (int t = 0; t < FAKE_TOPICS; t++)
        for (int p = 0; p < 3; p++)
            for (cnk_list *it = fake.watches[t][p].next, *next; it != &fake.watches[t][p]; it = next) {
                cnk_watch *w = CNK_CONTAINER(it, cnk_watch, node);
                const fake_log *log = &fake.logs[t][p];
                next = it->next;
                if (!log->error && log->empty && w->high_watermark == log->high_watermark &&
                    w->log_start == log->log_start)
                    continue;
                cnk_list_remove(&w->node);
                cnk_list_push_back(&w->watcher->fired, &w->node);
                w->state = CNK_WATCH_FIRED;
                w->watcher->news(w->watcher);
                next = fake.watches[t][p].next; /* it may have changed the list */
            }
}
int cnk_broker_list_offsets(cnk_shard *shard, cnk_list_offsets *op) {
    (void)shard;
    FAKE_START(FAKE_LIST, op, fake_do_list(op));
}
void cnk_broker_list_offsets_cancel(cnk_list_offsets *op) { (void)op; } /* done comes later */
int cnk_broker_create_topics(cnk_shard *shard, cnk_create_topics *op) {
    (void)shard;
    FAKE_START(FAKE_CREATE, op, fake_do_create(op));
}
void cnk_broker_create_topics_cancel(cnk_create_topics *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_delete_topics(cnk_shard *shard, cnk_delete_topics *op) {
    (void)shard;
    FAKE_START(FAKE_DELETE, op, fake_do_delete(op));
}
void cnk_broker_delete_topics_cancel(cnk_delete_topics *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_init_producer(cnk_shard *shard, cnk_init_producer *op) {
    (void)shard;
    FAKE_START(FAKE_PRODUCER, op, fake_do_producer(op));
}
void cnk_broker_init_producer_cancel(cnk_init_producer *op) {
    if (fake_forget(op)) op->done(op);
}

bool cnk_broker_group_refuse_type(const cnk_shard *shard, cnk_group_request *call) {
    (void)shard, (void)call;
    return false;
}

int cnk_broker_group(cnk_shard *shard, cnk_group_call *op) {
    (void)shard;
    fake.groups_open++;
    FAKE_START(FAKE_GROUP, op, fake_do_group(op));
}
void cnk_broker_group_cancel(cnk_group_call *op) {
    if (fake_forget(op)) op->done(op);
}
void cnk_broker_group_end(cnk_group_call *op) {
    (void)op;
    fake.groups_open--;
}
int32_t cnk_broker_group_partitions(cnk_shard *shard) {
    (void)shard;
    return fake.group_partitions;
}
int cnk_broker_txn(cnk_shard *shard, cnk_txn_call *op) {
    (void)shard;
    if (!fake.start_error) fake.txns_open++;
    FAKE_START(FAKE_TXN, op, fake_do_txn(op));
}
void cnk_broker_txn_cancel(cnk_txn_call *op) {
    if (fake_forget(op)) op->done(op);
}
void cnk_broker_txn_end(cnk_txn_call *op) {
    (void)op;
    fake.txns_open--;
}
void cnk_broker_txn_expected(cnk_shard *shard) { (void)shard; }
int32_t cnk_broker_txn_partitions(cnk_shard *shard) {
    (void)shard;
    return fake.group_partitions;
}
int cnk_broker_share_offsets(cnk_shard *shard, cnk_share_offsets *op) {
    (void)shard;
    FAKE_START(FAKE_SHARE_OFFSETS, op, op->error = 0);
}
void cnk_broker_share_offsets_cancel(cnk_share_offsets *op) {
    if (fake_forget(op)) op->done(op);
}
void cnk_broker_share_offsets_end(cnk_share_offsets *op) { (void)op; }
int cnk_broker_set_levels(cnk_shard *shard, cnk_set_levels *op) {
    (void)shard;
    FAKE_START(FAKE_LEVELS, op, fake_do_levels(op));
}
void cnk_broker_set_levels_cancel(cnk_set_levels *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_alter_users(cnk_shard *shard, cnk_alter_users *op) {
    (void)shard;
    FAKE_START(FAKE_USERS, op, fake_do_users(op));
}
void cnk_broker_alter_users_cancel(cnk_alter_users *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_alter_token(cnk_shard *shard, cnk_alter_token *op) {
    (void)shard, (void)op;
    return CHRONIK_EUNSUPPORTED; /* as in a cluster that is not upgraded */
}
void cnk_broker_alter_token_cancel(cnk_alter_token *op) { (void)op; }
bool cnk_broker_tokens_current(cnk_shard *shard, uint64_t *since) {
    (void)shard;
    *since = 1;
    return true;
}
int cnk_broker_alter_acls(cnk_shard *shard, cnk_alter_acls *op) {
    (void)shard;
    FAKE_START(FAKE_ACLS, op, fake_do_acls(op));
}
void cnk_broker_alter_acls_cancel(cnk_alter_acls *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_alter_quotas(cnk_shard *shard, cnk_alter_quotas *op) {
    (void)shard;
    FAKE_START(FAKE_QUOTAS, op, fake_do_quotas(op));
}
void cnk_broker_alter_quotas_cancel(cnk_alter_quotas *op) {
    if (fake_forget(op)) op->done(op);
}
bool cnk_shard_has_quotas(const cnk_shard *shard) {
    (void)shard;
    return fake.image.quotas != NULL;
}
uint64_t cnk_shard_throttle_ns(cnk_shard *shard, cnk_quota_kind kind, cnk_text user, cnk_text id, uint64_t amount) {
    (void)shard;
    CNK_ASSERT(user.p != NULL && id.p != NULL);
    return kind != CNK_QUOTA_TIME && amount > 0 ? fake.throttle_ns : 0;
}
uint32_t cnk_shard_fetch_quota_bytes(const cnk_shard *shard, cnk_text user, cnk_text id) {
    (void)shard;
    CNK_ASSERT(user.p != NULL && id.p != NULL);
    return UINT32_MAX;
}
int cnk_broker_write_marker(cnk_shard *shard, cnk_write_marker *op) {
    (void)shard;
    op->marks = (struct cnk_coord_marks *)op; /* any but NULL, while it runs */
    FAKE_START(FAKE_MARKER, op, fake_do_marker(op));
}
void cnk_broker_write_marker_cancel(cnk_write_marker *op) {
    op->marks = NULL;
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_create_partitions(cnk_shard *shard, cnk_create_partitions *op) {
    (void)shard;
    FAKE_START(FAKE_GROW, op, fake_do_grow(op));
}
void cnk_broker_create_partitions_cancel(cnk_create_partitions *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_alter_configs(cnk_shard *shard, cnk_alter_configs *op) {
    (void)shard;
    FAKE_START(FAKE_ALTER, op, fake_do_alter(op));
}
void cnk_broker_alter_configs_cancel(cnk_alter_configs *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_reassign(cnk_shard *shard, cnk_reassign *op) {
    (void)shard;
    FAKE_START(FAKE_REASSIGN, op, fake_do_reassign(op));
}
void cnk_broker_reassign_cancel(cnk_reassign *op) {
    if (fake_forget(op)) op->done(op);
}
int cnk_broker_delete_records(cnk_shard *shard, cnk_delete_records *op) {
    (void)shard;
    FAKE_START(FAKE_RECORDS, op, fake_do_records(op));
}
int cnk_broker_describe(cnk_shard *shard, cnk_describe *op) {
    (void)shard;
    if (!fake.start_error) fake.describes_open++;
    FAKE_START(FAKE_DESCRIBE, op, fake_do_describe(op));
}
void cnk_broker_describe_end(cnk_describe *op) {
    for (size_t i = 0; i < op->part_count; i++) free((void *)(uintptr_t)op->parts[i].producers);
    fake.describes_open--;
}
bool cnk_shard_node_up(const cnk_shard *shard, int32_t node) {
    (void)shard;
    return fake.image.nodes ? node != fake.node_down : node == 7;
}
struct cnk_cluster *cnk_shard_cluster(const cnk_shard *shard) {
    (void)shard;
    return NULL;
}
bool cnk_shard_node_serves(const cnk_shard *shard, int32_t node) { return cnk_shard_node_up(shard, node); }

bool cnk_shard_node_listed(const cnk_shard *shard, int32_t node) { return cnk_shard_node_up(shard, node); }
bool cnk_shard_node_ended(const cnk_shard *shard, int32_t node) { return !cnk_shard_node_up(shard, node); }
bool cnk_shard_node_stops(const cnk_shard *shard, int32_t node) {
    (void)shard, (void)node;
    return false;
}
bool cnk_shard_in_sync(const cnk_shard *shard, const cnk_meta_partition *partition, int32_t node) {
    (void)partition;
    return cnk_shard_node_up(shard, node);
}
int32_t cnk_shard_controller(const cnk_shard *shard) {
    (void)shard;
    return 7;
}

void cnk_broker_quorum(cnk_shard *shard, cnk_quorum *ret_quorum) {
    (void)shard;
    *ret_quorum = (cnk_quorum){7, 4, 41, {1, {{7, fake.options.directory_id}}}, .index = {41}};
}

static inline int fake_rows(int (*each)(void *arg, const cnk_config_row *row), void *arg, uint8_t source) {
    const cnk_config_row rows[] = {
        {.name = "alpha.ms",
         .value = "5",
         .type = CNK_CONFIG_LONG,
         .source = source,
         .doc = "Alpha.",
         .synonyms = {{"alpha.ms", "5", source}, {"log.alpha.ms", "6", CNK_SOURCE_DEFAULT}},
         .synonym_count = 2},
        {.name = "beta", .value = NULL, .type = CNK_CONFIG_STRING, .source = CNK_SOURCE_DEFAULT, .doc = NULL},
        {.name = "secret",
         .value = "x",
         .type = CNK_CONFIG_PASSWORD,
         .source = source,
         .read_only = true,
         .sensitive = true},
    };
    int code = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows && code == 0; i++) code = each(arg, &rows[i]);
    return code;
}
int cnk_broker_topic_configs(cnk_shard *shard, const cnk_context *context, cnk_text topic,
                             int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    (void)shard;
    (void)context;
    if (topic.len == 7 && memcmp(topic.p, "missing", 7) == 0) return CHRONIK_EUNKNOWNTOPIC;
    return fake_rows(each, arg, CNK_SOURCE_TOPIC);
}
int cnk_broker_group_configs(cnk_shard *shard, const cnk_context *context, cnk_text group,
                             int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    (void)context;
    (void)group;
    return cnk_broker_node_configs(shard, each, arg);
}
int cnk_broker_node_configs(cnk_shard *shard, int (*each)(void *arg, const cnk_config_row *row), void *arg) {
    (void)shard;
    return fake_rows(each, arg, CNK_SOURCE_STATIC_BROKER);
}

#endif
