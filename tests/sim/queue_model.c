/* See queue_model.h. */
#include "sim/queue_model.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/delivery/window.h"
#include "broker/request/op_share_state.h"
#include "broker/shard/shard.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"
#include "sim/order_model.h"
#include "storage/log/batch_reader.h"

#define GROUP QUEUE_GROUP
#define TOPIC QUEUE_TOPIC
#define LETTERS "dlq.jobs"
#define TEXT(literal)                                                                                                  \
    { literal, sizeof(literal) - 1 }

enum {
    PARTITIONS = QUEUE_PARTITIONS,
    MEMBERS = 15,
    OFFSETS = QUEUE_OFFSETS,
    ORDERED_OFFSETS = 1000, /* one key has them one by one */
    BATCH_MAX = 400,
    LOCK_MS = QUEUE_LOCK_MS,
    DELIVERIES = 5,
    CODECS = 5,
    PASSES_MAX = 60000
};

typedef struct job {
    uint32_t id; /* in its value; 0: not known yet */
    bool accepted, lettered;
    uint64_t finished_at, counted_at; /* ticks of the answers */
    int16_t counted;
    uint64_t holder, counted_holder;
    int64_t locked_ms, due_ms; /* until then at least */
} job;

typedef struct member {
    queue_model *model;
    int place; /* of its operation; -1: none is under way, and no answer is kept */
    bool busy, repeats;
    uint64_t holder, old_holder; /* old: of a connection that is not closed yet; 0: none */
    uint64_t begun_at;
    int64_t begun_ms;
    order_moment begun;
    cnk_share_op op;
    cnk_share_part parts[PARTITIONS];
    struct held {
        bool verified, has[OFFSETS];
        cnk_share_ack acks[OFFSETS];
        size_t ack_count;
    } held[PARTITIONS];
} member;

/* The steps of the set-up, in order. Members start before the dead-letter topic exists. */
enum { MAKE_TOPIC, MAKE_STATE, SET_OPTIONS, INIT_0, INIT_1, MAKE_LETTERS, RUNNING };

struct queue_model {
    queue_host host;
    cnk_rng rng;
    bool trace, calm, over;
    bool scatters;      /* large batches, of which every other record waits long */
    order_model *order; /* NULL: the group has no order */
    uint64_t tick;
    int place;
    cnk_shard *shard; /* of that place, inside `at` */
    job jobs[PARTITIONS][OFFSETS];
    int64_t first[PARTITIONS], end[PARTITIONS]; /* the offsets that the group must finish */
    int64_t sent[PARTITIONS];
    member members[MEMBERS];
    struct {
        int step, place;
        bool busy;
        int64_t stamp;
        cnk_create_topics create;
        cnk_create_topic topic;
        cnk_alter_configs alter;
        cnk_alter_topic group;
        cnk_share_state_call init;
    } setup;
    struct {
        int place;
        bool busy;
        uint32_t id, count;
        member *cancels; /* at the answer; NULL: none */
        cnk_produce op;
        cnk_produce_part part;
        cnk_writer bytes;
    } producer;
    struct {
        bool busy;
        int64_t offset;
        cnk_fetch op;
        cnk_fetch_part part;
    } reader;
};

struct queue_totals queue_totals;
static const cnk_context anywhere = {.anywhere = CNK_ANYWHERE_HOST};

static int below(queue_model *m, int n) { return (int)cnk_rng_below(&m->rng, (uint64_t)n); }
static bool one_in(queue_model *m, int n) { return !m->calm && below(m, n) == 0; }
static bool heard(const queue_model *m, int place) { return m->host.alive(m->host.self, place); }
static int64_t now_ms(const cnk_shard *shard) { return (int64_t)(cnk_shard_now_ns(shard) / 1000000); }

static void check(queue_model *m, bool good, const char *what, int partition, int64_t offset) {
    char text[200];
    if (good) return;
    snprintf(text, sizeof text, "queue %d, offset %lld: %s", partition, (long long)offset, what);
    m->host.wrong(m->host.self, text);
}

/* place -1: any. */
static void at(queue_model *m, int place, void (*run)(void *arg), void *arg) {
    m->place = place >= 0 ? place : below(m, m->host.places);
    m->shard = m->host.shard(m->host.self, m->place);
    if (m->shard) m->host.on(m->host.self, m->place, run, arg);
}

static void identify(queue_model *m, int partition, int64_t offset, uint32_t id) {
    job *j = &m->jobs[partition][offset];
    check(m, id != 0 && (j->id == 0 || j->id == id), "another record stands in its place", partition, offset);
    j->id = id;
    if (m->order) order_model_produced(m->order, partition, offset, id);
}

static uint32_t id_of(const chronik_record *r) { return r->value_len >= 4 ? cnk_load_be32(r->value) : 0; }

/* ---- the set-up ------------------------------------------------------------------------------------------------- */

static void set_up(queue_model *m, int error) {
    if (m->trace) printf("set-up %d: %s\n", m->setup.step, chronik_error_name(error));
    m->setup.busy = false;
    m->setup.step += heard(m, m->setup.place) && (error == 0 || error == CHRONIK_ETOPICEXISTS);
}

static void on_made(cnk_create_topics *op) { set_up(op->arg, op->topics->error); }
static void on_altered(cnk_alter_configs *op) { set_up(op->arg, op->topics->error); }

static void on_init(cnk_share_state_call *op) {
    set_up(op->arg, op->call.head.error);
    cnk_broker_share_state_end(op);
}

static int make(queue_model *m, const char *name, int32_t partitions) {
    static const cnk_topic_setting letters = {TEXT("errors.deadletterqueue.group.enable"), TEXT("true")};
    m->setup.topic = (cnk_create_topic){.name = cnk_text_of(name),
                                        .partitions = partitions,
                                        .replication = -1,
                                        .settings = &letters,
                                        .setting_count = m->setup.step == MAKE_LETTERS};
    m->setup.create = (cnk_create_topics){.timeout_ms = 1000,
                                          .automatic = partitions < 0,
                                          .coordinator = partitions < 0,
                                          .topics = &m->setup.topic,
                                          .topic_count = 1,
                                          .done = on_made,
                                          .arg = m};
    const int rc = cnk_broker_create_topics(m->shard, &m->setup.create);
    if (rc == CNK_DONE) on_made(&m->setup.create);
    return rc;
}

static int set_options(queue_model *m) {
    static const cnk_topic_setting options[] = {{TEXT("errors.deadletterqueue.topic.name"), TEXT(LETTERS)},
                                                {TEXT("errors.deadletterqueue.copy.record.enable"), TEXT("true")},
                                                {TEXT("share.redelivery.delay.ms"), TEXT("5")},
                                                {TEXT("share.partition.max.record.locks"), TEXT("100")},
                                                {TEXT("share.order"), TEXT("key")}};
    const size_t count = m->order ? 5 : m->scatters ? 2 : 4;
    m->setup.group = (cnk_alter_topic){.group = true, .name = TEXT(GROUP), .settings = options, .setting_count = count};
    m->setup.alter = (cnk_alter_configs){
        .timeout_ms = 1000, .topics = &m->setup.group, .topic_count = 1, .done = on_altered, .arg = m};
    const int rc = cnk_broker_alter_configs(m->shard, &m->setup.alter);
    if (rc == CNK_DONE) on_altered(&m->setup.alter);
    return rc;
}

/* At first, partition 1 starts at its end. */
static int init(queue_model *m, int32_t partition) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(m->shard->image, TOPIC, strlen(TOPIC));
    if (topic == NULL) return CHRONIK_EUNKNOWNTOPIC;
    m->setup.init = (cnk_share_state_call){.call = {.head = {.kind = CNK_SHARE_STATE_INIT, .key = TEXT(GROUP)},
                                                    .topic_id = topic->id,
                                                    .partition = partition,
                                                    .stamp = m->setup.stamp,
                                                    .start = m->first[partition] == OFFSETS ? -1 : m->first[partition]},
                                           .done = on_init,
                                           .arg = m};
    const int rc = cnk_broker_share_state(m->shard, &m->setup.init);
    if (rc == CNK_DONE) on_init(&m->setup.init);
    return rc;
}

static void run_setup(void *arg) {
    queue_model *m = arg;
    int rc;
    m->setup.place = m->place;
    switch (m->setup.step) {
    case MAKE_TOPIC: rc = make(m, TOPIC, PARTITIONS); break;
    case MAKE_STATE: rc = make(m, CNK_COORD_SHARE_TOPIC, -1); break;
    case SET_OPTIONS: rc = set_options(m); break;
    case MAKE_LETTERS: rc = make(m, LETTERS, 1); break;
    default: rc = init(m, m->setup.step - INIT_0);
    }
    m->setup.busy = rc == CNK_PENDING;
}

/* ---- the producer, and the reader of dead letters --------------------------------------------------------------- */

static void on_produced(cnk_produce *op) {
    queue_model *m = op->arg;
    const int p = op->parts->route.partition;
    m->producer.busy = false;
    if (op->parts->error != 0 || !heard(m, m->producer.place)) return;
    for (uint32_t i = 0; i < m->producer.count; i++) identify(m, p, op->parts->base_offset + i, m->producer.id + i);
    m->end[p] = op->parts->base_offset + m->producer.count;
    if (m->producer.cancels) cnk_broker_share_cancel(&m->producer.cancels->op);
}

static void run_produce(void *arg) {
    queue_model *m = arg;
    const int p = m->calm ? 0 : below(m, PARTITIONS);
    uint8_t value[400] = {0};
    cnk_batch_builder b;
    if (m->sent[p] + BATCH_MAX >= (m->order ? ORDERED_OFFSETS : OFFSETS) && !m->calm) return;
    m->producer.id += BATCH_MAX;
    m->producer.count = m->calm ? 1
                                : 1 + (uint32_t)below(m, m->scatters && one_in(m, 4) ? BATCH_MAX
                                                         : m->host.cluster           ? 30
                                                                                     : 8);
    m->sent[p] += m->producer.count;
    m->producer.bytes.len = 0;
    cnk_batch_builder_init(&b, m->order && one_in(m, 2) ? (unsigned)below(m, CODECS) : 0, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (uint32_t i = 0; i < m->producer.count; i++) {
        cnk_store_be32(value, m->producer.id + i);
        cnk_record_spec record = {.timestamp = 1, .value = value, .value_len = m->scatters ? 4 : sizeof value};
        uint8_t key[ORDER_KEY_BYTES];
        const int key_len = m->order ? order_model_key(m->order, m->producer.id + i, key) : -1;
        if (key_len >= 0) record.key = key;
        if (key_len >= 0) record.key_len = (size_t)key_len;
        if (cnk_batch_builder_add(&b, &record) != 0) abort();
    }
    if (cnk_batch_builder_finish(&b, &m->producer.bytes) != 0) abort();
    cnk_batch_builder_free(&b);
    m->producer.place = m->place;
    m->producer.part = (cnk_produce_part){.route = {.topic = TEXT(TOPIC), .partition = p},
                                          .data = m->producer.bytes.data,
                                          .len = (uint32_t)m->producer.bytes.len};
    m->producer.op = (cnk_produce){.acks = -1,
                                   .timeout_ms = 500,
                                   .version = CNK_PRODUCE_VERSION_INTERNAL,
                                   .parts = &m->producer.part,
                                   .part_count = 1,
                                   .done = on_produced,
                                   .arg = m};
    m->producer.busy = cnk_broker_produce(m->shard, &m->producer.op) == CNK_PENDING;
    if (!m->producer.busy) m->sent[p] -= m->producer.count;
}

static int number_in(const chronik_header *h) {
    int number = 0;
    for (size_t i = 0; i < h->value_len; i++) number = number * 10 + (((const char *)h->value)[i] - '0');
    return number;
}

static void on_letters(cnk_fetch *op) {
    queue_model *m = op->arg;
    cnk_log_batch_reader reader = {0};
    chronik_record r = {.size = sizeof r};
    cnk_log_batch_reader_set(&reader, op->parts->slices, op->parts->slice_count, m->reader.offset, INT64_MAX);
    while (cnk_log_batch_reader_record(&reader, &r, &m->reader.offset) == 1) {
        const int p = number_in(&r.headers[1]), offset = number_in(&r.headers[2]);
        identify(m, p, offset, id_of(&r));
        m->jobs[p][offset].lettered = true;
        if (m->order) order_model_lettered(m->order, p, offset);
        queue_totals.letters++;
    }
    cnk_log_batch_reader_free(&reader);
    cnk_broker_fetch_end(op);
    m->reader.busy = false;
}

static void run_read_letters(void *arg) {
    queue_model *m = arg;
    m->reader.part = (cnk_fetch_part){
        .route.topic = TEXT(LETTERS), .leader_epoch = -1, .offset = m->reader.offset, .bytes_max = 1 << 20};
    m->reader.op =
        (cnk_fetch){.bytes_max = 1 << 20, .parts = &m->reader.part, .part_count = 1, .done = on_letters, .arg = m};
    const int rc = cnk_broker_fetch(m->shard, &m->reader.op);
    m->reader.busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_letters(&m->reader.op);
}

/* ---- a member's answers ----------------------------------------------------------------------------------------- */

static void judge_acks(member *w, const cnk_share_part *part) {
    queue_model *m = w->model;
    const int p = part->route.partition;
    check(m, part->ack_error != CHRONIK_EINVALIDREQUEST, "sound acknowledgements are refused", p, -1);
    w->repeats |= part->ack_error == CHRONIK_ECANCELED;
    for (size_t i = 0; i < part->ack_count && part->ack_error == 0; i++) {
        const cnk_share_ack *a = &part->acks[i];
        job *j = &m->jobs[p][a->first];
        const bool finishes = a->type == CNK_ACK_ACCEPT || (a->type == CNK_ACK_REJECT && !m->order);
        if (finishes && j->finished_at == 0) j->finished_at = m->tick;
        if (j->holder != w->holder) continue;
        if (a->own_delay && !m->order) j->due_ms = w->begun_ms + a->delay_ms;
        if (a->type == CNK_ACK_RENEW) j->locked_ms = w->begun_ms + LOCK_MS;
    }
}

static void judge_delivery(member *w, int p, int64_t offset, int16_t deliveries) {
    queue_model *m = w->model;
    job *j = &m->jobs[p][offset];
    check(m, j->finished_at == 0 || j->finished_at > w->begun_at, "a finished record comes again", p, offset);
    const int excused = 1 + (m->host.cluster || m->order ? CNK_OUTLIVED_MAX : 0); /* at most (J8) */
    check(m, deliveries >= 1 && deliveries <= DELIVERIES + excused, "its count is out of range", p, offset);
    check(m, deliveries > j->counted || j->counted_at > w->begun_at, "a committed count is forgotten", p, offset);
    if (w->op.count_first && !m->order) { /* a retry takes counts and delays back */
        j->counted = deliveries;
        j->counted_at = m->tick;
        j->counted_holder = w->holder;
    }
    const cnk_shard *shard = m->host.cluster ? NULL : m->host.shard(m->host.self, w->place);
    if (shard && now_ms(shard) < w->begun_ms + LOCK_MS) { /* else the answer may be older than the next delivery */
        check(m, now_ms(shard) >= j->locked_ms, "two members hold it", p, offset);
        check(m, now_ms(shard) >= j->due_ms, "it comes before its delay ends", p, offset);
        j->holder = w->holder;
        j->locked_ms = w->begun_ms + LOCK_MS;
    }
    if (offset < m->first[p]) m->first[p] = offset;
    if (m->order) order_model_delivered(m->order, &w->op, w->begun, p, offset, m->first[p]);
    w->held[p].has[offset] = true;
    queue_totals.delivered++;
    queue_totals.again += deliveries > 1;
}

/* Returns the number of records. */
static int judge_records(member *w, const cnk_share_part *part) {
    queue_model *m = w->model;
    const int p = part->route.partition;
    cnk_log_batch_reader reader = {0};
    chronik_record r = {.size = sizeof r, .offset = -1};
    int64_t taken = 0;
    int count = 0;
    cnk_log_batch_reader_set(&reader, part->slices, part->slice_count, 0, INT64_MAX);
    for (size_t i = 0; i < part->acquired_count; i++) {
        const cnk_share_acquired *a = &part->acquired[i];
        if (m->trace) printf("  gets %lld-%lld, count %d\n", (long long)a->first, (long long)a->last, a->deliveries);
        for (int64_t offset = a->first; offset <= a->last; offset++, count++) {
            while (r.offset < offset && cnk_log_batch_reader_record(&reader, &r, &taken) == 1) continue;
            identify(m, p, offset, r.offset == offset ? id_of(&r) : 0);
            judge_delivery(w, p, offset, a->deliveries);
        }
        check(m, a->deliveries < DELIVERIES || count == 1, "a last attempt has company", p, a->first);
    }
    cnk_log_batch_reader_free(&reader);
    return count;
}

static void on_answer(cnk_share_op *op) {
    member *w = op->arg;
    queue_model *m = w->model;
    int count = 0;
    w->busy = false;
    m->tick++;
    for (size_t i = 0; i < op->part_count && heard(m, w->place); i++) {
        const cnk_share_part *part = &op->parts[i];
        if (m->trace)
            printf("member %d at %d, queue %d: error %d; %zu acknowledgements: %d\n", (int)(w - m->members), w->place,
                   part->route.partition, part->error, part->ack_count, part->ack_error);
        w->held[part->route.partition].verified = !part->fresh;
        judge_acks(w, part);
        count += judge_records(w, part);
    }
    check(m, !op->exact || count <= op->records_max, "an answer has too many records", -1, -1);
}

/* ---- a member's requests ---------------------------------------------------------------------------------------- */

static cnk_share_ack choose_ack(queue_model *m, const job *j, int64_t offset, bool all_fine) {
    static const uint8_t others[] = {CNK_ACK_RELEASE, CNK_ACK_RELEASE, CNK_ACK_REJECT, CNK_ACK_RENEW, CNK_ACK_UNTAKEN};
    cnk_share_ack a = {.first = offset, .last = offset, .type = CNK_ACK_ACCEPT};
    if (m->calm || all_fine) return a;
    if (one_in(m, 6)) a.type = others[below(m, sizeof others)];
    if (j->id % (m->scatters ? 2 : 31) == 0) a.type = CNK_ACK_RELEASE;
    a.own_delay = a.type == CNK_ACK_RELEASE && (m->scatters || one_in(m, 4));
    a.delay_ms = m->scatters ? 1500 : below(m, 100);
    return a;
}

static void note_sent(member *w, int p, const cnk_share_ack *a) {
    job *j = &w->model->jobs[p][a->first];
    w->held[p].has[a->first] = a->type == CNK_ACK_RENEW;
    j->accepted |= a->type == CNK_ACK_ACCEPT;
    if (w->model->trace && w->model->order)
        printf("member %d sends %d for queue %d, offset %lld\n", (int)(w - w->model->members), a->type, p,
               (long long)a->first);
    if (w->model->order) order_model_acknowledges(w->model->order, w->holder, p, a);
    if (a->type == CNK_ACK_UNTAKEN) j->counted = 0;
    if (a->type != CNK_ACK_RENEW && j->holder == w->holder) j->locked_ms = 0;
}

static void fill_part(member *w, cnk_share_part *part, int p) {
    queue_model *m = w->model;
    struct held *h = &w->held[p];
    const bool keeps = one_in(m, 5), all_fine = !m->scatters && one_in(m, 2);
    if (!w->repeats) h->ack_count = 0;
    for (int64_t offset = 0; offset < m->sent[p] && !w->repeats && !keeps; offset++)
        if (h->has[offset]) h->acks[h->ack_count++] = choose_ack(m, &m->jobs[p][offset], offset, all_fine);
    for (size_t i = 0; i < h->ack_count; i++) note_sent(w, p, &h->acks[i]);
    *part = (cnk_share_part){.route = {.topic = TEXT(TOPIC), .partition = p},
                             .acks = h->acks,
                             .ack_count = h->ack_count,
                             .fetch = !w->repeats && !one_in(m, 4),
                             .fresh = !h->verified};
}

static void start(member *w, bool forwarded, int32_t max_wait_ms) {
    queue_model *m = w->model;
    w->op = (cnk_share_op){.context = forwarded ? &anywhere : NULL,
                           .group = TEXT(GROUP),
                           .holder = w->holder,
                           .max_wait_ms = max_wait_ms,
                           .first = w->op.next,
                           .parts = w->parts,
                           .part_count = forwarded ? 1 : PARTITIONS,
                           .done = on_answer,
                           .arg = w};
    w->op.min_bytes = one_in(m, 10) ? 2000 : 1;
    w->op.bytes_max = one_in(m, 10) ? 1 : 1 << 20;
    w->op.records_max = m->calm ? BATCH_MAX : 1 + below(m, m->scatters ? BATCH_MAX : 12);
    w->op.exact = one_in(m, 2);
    w->op.count_first = one_in(m, 4);
    w->op.watch = one_in(m, 20);
    w->op.remote = m->order && (w - m->members) % 3 != 0;
    w->op.connected = m->order && (w - m->members) % 3 == 1;
    for (int i = 0; i < (int)w->op.part_count; i++) fill_part(w, &w->parts[i], forwarded ? below(m, PARTITIONS) : i);
    w->repeats = false;
    w->place = m->place;
    w->begun_at = ++m->tick;
    w->begun_ms = now_ms(m->shard);
    if (m->order) w->begun = order_model_moment(m->order);
#ifdef CNK_TEST_HOOKS
    if (!m->host.cluster && one_in(m, 10)) cnk_mem_fail_at(below(m, 14));
#endif
    const int rc = cnk_broker_share(m->shard, &w->op);
#ifdef CNK_TEST_HOOKS
    cnk_mem_fail_at(-1);
#endif
    w->busy = rc == CNK_PENDING;
    if (rc == CNK_DONE) on_answer(&w->op);
}

static void run_request(void *arg) {
    member *w = arg;
    const bool forwarded = w->model->host.cluster && !one_in(w->model, 4);
    start(w, forwarded, below(w->model, 30));
}

static void run_brief(void *arg) { start(arg, false, 0); }
static void run_long(void *arg) { start(arg, false, INT32_MAX); }
static void run_cancel(void *arg) { cnk_broker_share_cancel(&((member *)arg)->op); }

static void run_end(void *arg) {
    member *w = arg;
    cnk_broker_share_end(&w->op);
    w->place = -1;
}

static void run_close(void *arg) {
    member *w = arg;
    queue_model *m = w->model;
    const bool by_member = w->old_holder % 2 == 0;
    for (int p = 0; p < PARTITIONS && !by_member; p++)
        for (job *j = m->jobs[p]; j < m->jobs[p] + OFFSETS; j++)
            if (j->counted_holder == w->old_holder) j->counted = 0;

    cnk_share_ending how = by_member ? CNK_SHARE_CLOSED : CNK_SHARE_CUT;
    if (m->order && by_member && w->old_holder % 4 == 0) how = CNK_SHARE_LOST;
    if (m->order && how == CNK_SHARE_CLOSED) order_model_closes(m->order, w->old_holder);
    if (cnk_broker_share_session_begin(m->shard)) cnk_broker_share_session_end(m->shard, w->old_holder, how);
    w->old_holder = 0;
}

/* The old connection is closed later, or never. */
static void reconnect(member *w) {
    queue_model *m = w->model;
    const char name = (char)('a' + (w - m->members));
    for (int p = 0; p < PARTITIONS; p++) {
        for (int64_t offset = 0; offset < m->sent[p]; offset++)
            if (m->jobs[p][offset].holder == w->holder) m->jobs[p][offset].locked_ms = 0;
        memset(w->held[p].has, 0, sizeof w->held[p].has);
        w->held[p].verified = false;
        w->held[p].ack_count = 0;
    }
    w->repeats = false;
    w->old_holder = w->holder;
    w->holder = cnk_broker_share_holder(cnk_text_of(GROUP), (cnk_text){&name, 1}, cnk_text_of(""), ++m->tick);
}

static void member_step(member *w) {
    queue_model *m = w->model;
    if (w->old_holder && one_in(m, 30)) at(m, -1, run_close, w);
    if (w->busy) {
        if (one_in(m, 40)) at(m, w->place, run_cancel, w);
    } else if (w->place >= 0) {
        at(m, w->place, run_end, w);
    } else if (one_in(m, 200)) {
        reconnect(w);
    } else if (!m->over && below(m, 6) == 0) {
        at(m, -1, run_request, w);
    }
}

/* ---- the run ---------------------------------------------------------------------------------------------------- */

queue_model *queue_model_new(const queue_host *host, uint64_t seed, bool trace) {
    queue_model *m = calloc(1, sizeof *m);
    if (m == NULL) abort();
    m->host = *host;
    m->trace = trace;
    cnk_rng_seed(&m->rng, seed * 77 + 5);
    m->order = seed % 1000000 >= 500000 ? order_model_new(host, seed) : NULL;
    m->scatters = !m->order && one_in(m, 4);
    m->first[1] = OFFSETS;
    m->setup.stamp = 1;
    cnk_writer_growing(&m->producer.bytes, 0);
    for (member *w = m->members; w < m->members + MEMBERS; w++) {
        w->model = m;
        w->place = -1;
        reconnect(w);
    }
    return m;
}

void queue_model_free(queue_model *m) {
    if (m) cnk_writer_free(&m->producer.bytes);
    if (m) order_model_free(m->order);
    free(m);
}

void queue_model_options(cnk_broker_options *options) {
    static const cnk_broker_config_row rows[] = {
        {.name = "group.share.min.record.lock.duration.ms", .value = "1000", .type = CNK_CONFIG_INT, .set = true},
        {.name = "group.share.record.lock.duration.ms", .value = "1000", .type = CNK_CONFIG_INT, .set = true},
        {.name = "log.cleaner.min.cleanable.ratio", .value = "0", .type = CNK_CONFIG_DOUBLE, .set = true}};
    options->configs = rows;
    options->config_count = sizeof rows / sizeof *rows;
    options->share_partitions = PARTITIONS;
}

static void step(queue_model *m) {
    const bool waits = m->setup.step == MAKE_LETTERS && !m->calm && below(m, 300) != 0;
    if (m->setup.step < RUNNING && !m->setup.busy && !waits) at(m, -1, run_setup, m);
    if (m->setup.step < MAKE_LETTERS) return;
    if (!m->producer.busy && one_in(m, 4)) at(m, -1, run_produce, m);
    if (m->calm && !m->over && !m->reader.busy) at(m, -1, run_read_letters, m);
    if (m->order) order_model_step(m->order, m->calm, m->over);
    const int members = m->host.cluster ? MEMBERS : MEMBERS / 3; /* in a cluster, many wait at a node that has failed */
    for (int i = 0; i < members; i++) member_step(&m->members[i]);
}

void queue_model_step(queue_model *m) {
    if (!m->calm) step(m);
}

void queue_model_rest(queue_model *m, bool rests) { m->over = rests; }

void queue_model_fetch_at(queue_model *m, int place) {
    for (member *w = m->members; w < m->members + MEMBERS && !m->calm && m->setup.step >= MAKE_LETTERS; w++)
        if (w->place < 0) at(m, place, run_brief, w);
}

void queue_model_lost(queue_model *m, int place) {
    if (m->order) order_model_lost(m->order, place);
    for (member *w = m->members; w < m->members + MEMBERS; w++) {
        if (w->place != place) continue;
        check(m, !w->busy, "a broker has stopped without answering", -1, -1);
        run_end(w);
    }
    for (int p = 0; p < PARTITIONS; p++)
        for (int64_t offset = 0; offset < m->sent[p]; offset++)
            m->jobs[p][offset].locked_ms = m->jobs[p][offset].due_ms = 0;
}

static bool pass(queue_model *m) {
    step(m);
    return m->host.pass(m->host.self);
}

static bool is_quiet(const queue_model *m) {
    for (int i = 0; i < MEMBERS; i++)
        if (m->members[i].place >= 0) return false;
    if (m->order && !order_model_is_quiet(m->order)) return false;
    return !m->producer.busy && !m->reader.busy && m->setup.step == RUNNING;
}

static bool until_quiet(queue_model *m) {
    m->over = true;
    for (int i = 0; !is_quiet(m); i++) {
        check(m, i < PASSES_MAX, "an operation does not end", -1, -1);
        if (!pass(m)) return false;
    }
    return true;
}

/* Goes on until no lock or delay can be left. */
static bool drain(queue_model *m) {
    if (!until_quiet(m)) return false;
    m->over = false;
    for (int i = 0; i < 500; i++)
        if (!pass(m)) return false;
    for (int p = 0; p < PARTITIONS; p++)
        for (int64_t offset = m->first[p], passes = 0; offset < m->end[p]; offset++)
            while (!m->jobs[p][offset].accepted && !m->jobs[p][offset].lettered) {
                check(m, passes++ < (m->host.cluster || m->order ? PASSES_MAX : PASSES_MAX / 10),
                      "it is neither accepted nor a dead letter", p, offset);
                if (!pass(m)) return false;
            }
    return until_quiet(m);
}

static void reset(queue_model *m) {
    for (int p = 0; p < PARTITIONS; p++) {
        m->first[p] = m->end[p] * 3 / 4;
        for (job *j = m->jobs[p]; j < m->jobs[p] + OFFSETS; j++) *j = (job){.id = j->id};
    }
    for (int i = 0; i < MEMBERS; i++) reconnect(&m->members[i]);
    if (m->order) order_model_reset(m->order);
    m->setup.stamp++;
    m->setup.step = INIT_0;
}

/* Two members wait. The first is cancelled just when a record comes, so the second must get it. */
static void pass_the_wake(queue_model *m) {
    member *first = &m->members[0], *second = &m->members[1];
    for (int i = 0; i < 300 && pass(m); i++)
        if (i == 0 || i == 100) at(m, 0, run_long, i == 0 ? first : second);
    if (!first->busy || !second->busy) return;
    m->producer.cancels = first;
    at(m, 0, run_produce, m);
    for (int i = 0; i < 1000 && second->busy && pass(m); i++) continue;
    check(m, !second->busy || m->producer.part.error != 0, "a waiting member is not woken", 0, m->end[0] - 1);
}

void queue_model_finish(queue_model *m) {
    m->calm = true;
    if (!drain(m)) return;
    reset(m);
    if (drain(m) && !m->host.cluster && !m->order) pass_the_wake(m);
}
