/* See dead_letters.h, and the rule J6 in README.md. A queue has one batch of letters under way.
 *
 *   choose the records ─► their ARCHIVING is committed ─► check the topic ─► read ─► build ─► produce ─► archive
 *                                                              ▲                     │ a queue's job does not fit
 *                                                              └── raise its limit ◄─┘
 *
 * The check creates a missing topic. A default topic gets the mark of the jobs' topic before their first letter (meta/letter_sources.h).
 *
 * After any failure the records stay ARCHIVING, and all steps begin again after a pause. The group may be deleted or
 * reset during that pause, so the next try first checks the state's opener. */
#include "broker/delivery/dead_letters.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/op_configs.h"
#include "broker/delivery/letter_batch.h"
#include "broker/delivery/letter_rights.h"
#include "broker/delivery/letter_topic.h"
#include "broker/delivery/reasons.h"
#include "broker/request/op_produce.h"
#include "broker/request/request.h"
#include "broker/shard/hand_over.h"
#include "broker/shard/publish.h"
#include "broker/shard/rights.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/group_config.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/retention_group.h"

#define TEXT(s) s, sizeof(s) - 1
enum { TIMEOUT_MS = 10000, READ_BYTES = 1 << 20 };
enum { HEADERS_BYTES_MAX = 64 << 10 }; /* that a letter adds to its record */
enum { LIMIT_SETTING = CNK_LETTER_TOPIC_SETTINGS - 1 };

static const cnk_context as_broker = {.anywhere = CNK_ANYWHERE_BROKER};

typedef struct cnk_letters {
    cnk_share_queue *queue; /* a reference */
    uint64_t version;       /* of the window, when the records were chosen */
    uint64_t verify;        /* the queue's call that must find its opener; 0: none */
    uint64_t image_version; /* of the options by which they were chosen */
    bool started;
    char target[CNK_TOPIC_NAME_MAX + 1];
    uint32_t topic_bytes_max; /* its limit, for which the batch is built */
    cnk_letter_batch batch;
    size_t chosen; /* its first count, which the job lowers */
    cnk_turn turn;
    int error; /* the job's */
    cnk_writer data;
    cnk_produce produce;
    cnk_produce_part part;
    cnk_context creator;
    cnk_create_topics create;
    cnk_create_topic created;
    cnk_alter_configs alter;
    cnk_alter_topic altered;
    cnk_letter_topic options;                                   /* of `created` or `altered` */
    char source[sizeof CNK_LETTER_SOURCE + CNK_TOPIC_NAME_MAX]; /* the mark of the jobs' topic */
} letters;

/* ---- the end of a batch ----------------------------------------------------------------------------------------- */

static void letters_free(letters *l) {
    cnk_share_queue *q = l->queue;
    q->letters.open = NULL;
    cnk_delivery_block_unref(q->shard, l->batch.block);
    cnk_writer_free(&l->data);
    cnk_free(l);
    if (cnk_delivery_unref(q)) cnk_delivery_work_soon(q);
}

static void forget_failure(cnk_share_queue *q) {
    cnk_free(q->letters.why);
    q->letters.why = NULL;
    q->letters.retry = (cnk_queue_retry){0};
}

/* Without memory, the remaining records get a second letter. */
static void archive(letters *l, bool written) {
    cnk_share_queue *q = l->queue;
    int rc = 0;
    for (size_t i = 0; i < l->batch.count && rc == 0; i++) {
        rc = cnk_delivery_window_archive(&q->window, l->batch.letters[i].offset, written);
        if (rc == 0) cnk_delivery_reason_forget(q, l->batch.letters[i].offset);
    }
    forget_failure(q);
    if (q->p && rc != 0) cnk_delivery_retry_later(q, &q->letters.retry);
    if (q->p) cnk_delivery_changed(q);
    q->letters.archived = q->window.version;
    letters_free(l);
}

static void try_later(letters *l) {
    cnk_share_queue *q = l->queue;
    if (q->p) {
        cnk_delivery_refresh(q);
        cnk_delivery_retry_later(q, &q->letters.retry);
    }
    letters_free(l);
}

/* Each new reason is logged once. */
static void fail(letters *l, int code, const char *reason) {
    cnk_share_queue *q = l->queue;
    char why[CNK_DELIVERY_WHY_BYTES];
    const int len = snprintf(why, sizeof why, "dead letters wait, because topic %s cannot take them: %.200s", l->target,
                             reason ? reason : chronik_strerror(code));
    if (why[len - 1] == '.') why[len - 1] = 0; /* it stands inside other sentences */
    cnk_counter_add(&q->window.stats[CNK_QUEUE_LETTER_FAILURES], 1);
    if (q->p && (q->letters.why == NULL || strcmp(q->letters.why, why) != 0)) {
        cnk_delivery_notice(q, code, why);
        cnk_free(q->letters.why);
        q->letters.why = cnk_strdup(why);
    }
    try_later(l);
}

/* ---- read, build, produce --------------------------------------------------------------------------------------- */

static void produced(cnk_produce *op) {
    letters *l = CNK_CONTAINER(op, letters, produce);
    if (l->part.error != 0) {
        fail(l, l->part.error, l->part.error_text);
        return;
    }
    cnk_counter_add(&l->queue->window.stats[CNK_QUEUE_LETTERS], l->batch.count);
    cnk_delivery_letters_charge(l->queue->shard, l->queue->group, l->target, l->data.len);
    archive(l, true);
}

static void produce(letters *l) {
    l->part.data = l->data.data;
    l->part.len = (uint32_t)l->data.len;
    l->produce = (cnk_produce){.context = &as_broker,
                               .acks = -1,
                               .timeout_ms = TIMEOUT_MS,
                               .version = CNK_PRODUCE_VERSION_INTERNAL,
                               .parts = &l->part,
                               .part_count = 1,
                               .done = produced};
    const int rc = cnk_broker_produce(l->queue->shard, &l->produce);
    if (rc < 0) l->part.error = rc;
    if (rc != CNK_PENDING) produced(&l->produce);
}

static int64_t build_step(chronik_job *job) {
    letters *l = CNK_CONTAINER(job, letters, turn.job);
    l->error = cnk_delivery_letter_batch_build(&l->batch, &l->data);
    return CHRONIK_JOB_DONE;
}

static void raise_limit_or_produce(letters *l);

static void built(chronik_job *job) {
    letters *l = CNK_CONTAINER(job, letters, turn.job);
    cnk_turn_end(l->queue->shard);
    cnk_delivery_block_unref(l->queue->shard, l->batch.block);
    l->batch.block = NULL;
    if (l->queue->p == NULL)
        letters_free(l);
    else if (l->error != 0)
        fail(l, l->error, l->error == CHRONIK_ETOOLARGE ? "raise its max.message.bytes" : NULL);
    else if (l->batch.uncopied_bytes > 0)
        raise_limit_or_produce(l);
    else
        produce(l);
}

static void build(letters *l) {
    cnk_shard *shard = l->queue->shard;
    l->batch.now_ms = shard->broker->hooks->majority_ms(shard); /* another leader refuses a time from its future */
    l->turn.job = (chronik_job){.loop = shard->loop, .step = build_step, .done = built};
    cnk_turn_take(shard, &l->turn);
}

static void read_records(letters *l, uint32_t bytes);

static void on_read(cnk_block *b) {
    letters *l = b->arg;
    cnk_delivery_block_unref(b->shard, l->batch.block);
    l->batch.block = b;
    if (l->queue->p == NULL || b->error == CHRONIK_EAGAIN)
        try_later(l);
    else if (b->error == CHRONIK_ECORRUPTMESSAGE && b->bytes_max > 1)
        read_records(l, 1); /* the damage may be in a later batch */
    else if (b->error == 0 || b->error == CHRONIK_ECORRUPTMESSAGE || b->error == CHRONIK_EOFFSETRANGE)
        build(l);
    else
        fail(l, b->error, "the records to copy cannot be read; check the disk and the object store");
}

static void read_records(letters *l, uint32_t bytes) {
    const cnk_block asked = {
        .from = l->batch.letters[0].offset, .bytes_max = bytes, .tenant = l->queue->tenant, .done = on_read, .arg = l};
    if (cnk_delivery_block_read(l->queue->p, &asked) != 0) try_later(l);
}

/* ---- the topic -------------------------------------------------------------------------------------------------- */

/* The broker's default policy may be to compact. A codec takes a sixteenth of the limit (see send_to). */
size_t cnk_delivery_letter_topic(const cnk_shard *shard, uint32_t job_bytes_max, cnk_letter_topic *ret) {
    const cnk_meta_options *options = cnk_publisher_meta_options(shard->broker->publisher);
    const char *usual = cnk_meta_broker_value(shard->image, options, "message.max.bytes");
    const int64_t needed = ((int64_t)job_bytes_max + HEADERS_BYTES_MAX) * 16 / 15;
    snprintf(ret->bytes_max, sizeof ret->bytes_max, "%d", needed < INT32_MAX ? (int)needed : INT32_MAX);
    ret->settings[0] = (cnk_topic_setting){{TEXT(CNK_TOPIC_TAKES_LETTERS)}, {TEXT("true")}};
    ret->settings[1] = (cnk_topic_setting){{TEXT("cleanup.policy")}, {TEXT("delete")}};
    ret->settings[2] = (cnk_topic_setting){{TEXT("retention.ms")}, {TEXT("-1")}};
    ret->settings[LIMIT_SETTING] = (cnk_topic_setting){{TEXT("max.message.bytes")}, cnk_text_of(ret->bytes_max)};
    if (!usual) usual = cnk_topic_option_find("max.message.bytes", strlen("max.message.bytes"))->default_value;
    return CNK_LETTER_TOPIC_SETTINGS - (strtoll(usual, NULL, 10) >= needed);
}

static void prepare_topic(letters *l);

static void created(cnk_create_topics *op) {
    letters *l = CNK_CONTAINER(op, letters, create);
    if (l->created.error == 0 || l->created.error == CHRONIK_ETOPICEXISTS)
        prepare_topic(l);
    else
        fail(l, l->created.error, l->created.error_text[0] ? l->created.error_text : NULL);
}

/* The topic counts for the user whose fetch has loaded the queue. The leader of the metadata needs only the tenant. */
static void create_topic(letters *l) {
    const cnk_shard *shard = l->queue->shard;
    const cnk_meta_topic *jobs = cnk_meta_topic_any_by_id(shard->image, &l->queue->p->topic_id);
    const size_t count = cnk_delivery_letter_topic(shard, jobs ? jobs->settings.max_message_bytes : 0, &l->options);
    l->created = (cnk_create_topic){.name = cnk_text_of(l->target),
                                    .partitions = -1,
                                    .replication = -1,
                                    .settings = l->options.settings,
                                    .setting_count = count};
    l->creator = (cnk_context){.tenant = l->queue->tenant, .principal = cnk_text_of("")};
    l->create = (cnk_create_topics){.context = &l->creator,
                                    .timeout_ms = TIMEOUT_MS,
                                    .lenient = true,
                                    .topics = &l->created,
                                    .topic_count = 1,
                                    .done = created};
    const int rc = cnk_broker_create_topics(l->queue->shard, &l->create);
    if (rc < 0) l->created.error = rc;
    if (rc != CNK_PENDING) created(&l->create);
}

bool cnk_delivery_letter_limit_follows(const cnk_meta_image *image, const cnk_meta_topic *jobs, cnk_text group) {
    const char *keeper = cnk_meta_retention_group(jobs);
    return (keeper && cnk_text_is(group, keeper)) || !cnk_meta_group_settings(image, group).dead_letter_topic_set;
}

static void raised(cnk_alter_configs *op) {
    letters *l = CNK_CONTAINER(op, letters, alter);
    char text[CNK_DELIVERY_WHY_BYTES];
    if (l->altered.error != 0) {
        snprintf(text, sizeof text, "raise its max.message.bytes to %s. The broker could not: %.140s",
                 l->options.bytes_max,
                 l->altered.error_text[0] ? l->altered.error_text : chronik_strerror(l->altered.error));
        fail(l, l->altered.error, text);
        return;
    }

    snprintf(text, sizeof text, "max.message.bytes of topic %s is raised to %s, so that dead letters keep their jobs",
             l->target, l->options.bytes_max);
    if (l->queue->p) cnk_delivery_notice(l->queue, 0, text);
    try_later(l);
}

/* Fills l->options, and returns whether the topic's limit is below that of the queue. The job may be older than a lower
 * limit of its own topic. */
static bool is_limit_behind(letters *l) {
    const cnk_share_queue *q = l->queue;
    const cnk_meta_topic *jobs = cnk_meta_topic_any_by_id(q->shard->image, &q->p->topic_id);
    if (!jobs || !cnk_delivery_letter_limit_follows(q->shard->image, jobs, q->group)) return false;

    const uint32_t most = jobs->settings.max_message_bytes;
    (void)cnk_delivery_letter_topic(q->shard, most > l->batch.uncopied_bytes ? most : l->batch.uncopied_bytes,
                                    &l->options);
    return strtoll(l->options.bytes_max, NULL, 10) > l->topic_bytes_max;
}

static void set_option(letters *l, const cnk_topic_setting *option, void (*done)(cnk_alter_configs *op)) {
    static const uint8_t set = CNK_CHANGE_SET;
    l->altered =
        (cnk_alter_topic){.name = cnk_text_of(l->target), .settings = option, .changes = &set, .setting_count = 1};
    l->alter = (cnk_alter_configs){
        .context = &as_broker, .timeout_ms = TIMEOUT_MS, .topics = &l->altered, .topic_count = 1, .done = done};

    const int rc = cnk_broker_alter_configs(l->queue->shard, &l->alter);
    if (rc < 0) l->altered.error = rc;
    if (rc != CNK_PENDING) done(&l->alter);
}

static void marked(cnk_alter_configs *op) {
    letters *l = CNK_CONTAINER(op, letters, alter);
    char text[CNK_DELIVERY_WHY_BYTES];
    if (l->altered.error != 0) {
        fail(l, l->altered.error, l->altered.error_text[0] ? l->altered.error_text : NULL);
        return;
    }

    snprintf(text, sizeof text, "failed jobs are kept in topic %s. 'chronik-ctl group retry' runs them again",
             l->target);
    if (l->queue->p) cnk_delivery_notice(l->queue, CHRONIK_ERECORDSTATE, text);
    prepare_topic(l);
}

static void mark_source(letters *l) {
    l->options.settings[0] = (cnk_topic_setting){cnk_text_of(l->source), {TEXT("true")}};
    set_option(l, l->options.settings, marked);
}

/* The first letter was built without its record. */
static void raise_limit_or_produce(letters *l) {
    if (!is_limit_behind(l)) {
        char text[CNK_DELIVERY_WHY_BYTES];
        snprintf(text, sizeof text,
                 "the dead letter of offset %lld has no copy of its record. Raise max.message.bytes of topic %s",
                 (long long)l->batch.letters[0].offset, l->target);
        cnk_delivery_notice(l->queue, CHRONIK_EMESSAGETOOLARGE, text);
        produce(l);
        return;
    }

    set_option(l, &l->options.settings[LIMIT_SETTING], raised);
}

static void send_to(letters *l, const cnk_meta_topic *topic, bool copy) {
    const uint32_t most = topic->settings.max_message_bytes;
    l->topic_bytes_max = most;
    l->part.route = (cnk_route){.topic_id = topic->id, .partition = l->batch.partition % topic->partition_count};
    /* A codec makes random data a little larger. */
    l->batch.bytes_max = topic->settings.codec == CNK_TOPIC_CODEC_PRODUCER ? most : most - most / 16;
    if (copy)
        read_records(l, l->batch.count > 1 ? READ_BYTES : 1);
    else
        build(l);
}

/* The batch starts again after that call. */
static void await_opener(letters *l) {
    cnk_share_queue *q = l->queue;
    l->started = false;
    if (q->state.wanted < l->verify) q->state.wanted = l->verify;
}

/* Returns false if the letters have to wait for a permission. */
static bool check_owner(cnk_share_queue *q, char ret_lack[CNK_LETTER_LACK_BYTES]) {
    const bool lacks =
        cnk_delivery_letters_lack_right(q->shard, q->group, cnk_text_of(cnk_delivery_topic_name(q)), ret_lack);
    if (lacks && cnk_shard_is_multi_tenant(q->shard)) return false;

    if (lacks && !q->letters.warned) {
        char text[2 * CNK_LETTER_LACK_BYTES];
        snprintf(text, sizeof text, "dead letters go on, although %s. " CNK_LETTER_LACK_REMEDY, ret_lack);
        cnk_delivery_notice(q, CHRONIK_ETOPICAUTH, text);
    }
    q->letters.warned = lacks;
    return true;
}

/* A stop waits only for the batch under way, so that batch goes on after each change. It tries a change once. */
static void prepare_topic(letters *l) {
    const cnk_share_queue *q = l->queue;
    const cnk_group_settings s = cnk_meta_group_settings(q->shard->image, q->group);
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(q->shard->image, l->target, strlen(l->target));
    const bool lacks_mark = topic && !s.dead_letter_topic_set && !cnk_meta_topic_config(topic, l->source);
    const bool has_tried = topic ? lacks_mark && l->alter.done : l->create.done != NULL;

    if (!q->p || has_tried || strcmp(s.dead_letter_topic, l->target) != 0 ||
        cnk_group_letter_topic_check(q->shard->image, &s, &(const char *){NULL}) != 0)
        try_later(l);
    else if (topic == NULL)
        create_topic(l);
    else if (lacks_mark)
        mark_source(l);
    else
        send_to(l, topic, s.dead_letter_copy);
}

static void start(letters *l) {
    const cnk_share_queue *q = l->queue;
    const cnk_group_settings s = cnk_meta_group_settings(q->shard->image, q->group);
    snprintf(l->target, sizeof l->target, "%s", s.dead_letter_topic);
    snprintf(l->source, sizeof l->source, CNK_LETTER_SOURCE "%s", cnk_delivery_topic_name(q));
    l->started = true;
    char lack[CNK_LETTER_LACK_BYTES];
    const char *why = NULL;
    const int rc = cnk_group_letter_topic_check(q->shard->image, &s, &why);
    if (!q->window.rules.dead_letters)
        archive(l, false);
    else if (rc != 0)
        fail(l, rc, why);
    else if (cnk_shard_hands_over(q->p))
        try_later(l);
    else if (q->state.verified < l->verify)
        await_opener(l);
    else if (!check_owner(l->queue, lack))
        fail(l, CHRONIK_ETOPICAUTH, lack);
    else
        prepare_topic(l);
}

/* ---- the start of a batch --------------------------------------------------------------------------------------- */

static cnk_letter letter_of(const cnk_share_queue *q, const cnk_window_span *s, int64_t offset) {
    CNK_ASSERT(s && s->state == CNK_SHARE_ARCHIVING);
    return (cnk_letter){offset, s->count, s->cause, cnk_delivery_reason_find(q, offset)};
}

static void choose_archiving(const cnk_share_queue *q, cnk_letter_batch *b) {
    for (const cnk_window_span *s = q->window.spans; s < q->window.spans + q->window.count; s++) {
        if (s->state != CNK_SHARE_ARCHIVING) continue;
        for (int64_t offset = s->first; offset <= s->last && b->count < CNK_LETTERS_MAX; offset++)
            b->letters[b->count++] = letter_of(q, s, offset);
    }
}

static int by_offset(const void *a, const void *b) {
    const int64_t x = ((const cnk_letter *)a)->offset, y = ((const cnk_letter *)b)->offset;
    return (x > y) - (x < y);
}

/* A stopped job gets no letter (J18). */
static void choose_leaving(const cnk_share_queue *q, cnk_letter_batch *b) {
    for (size_t i = 0; i < q->order.held.count && b->count < CNK_LETTERS_MAX; i++) {
        const cnk_order_head *head = &q->order.held.at[i];
        if (head->state != CNK_KEY_LEAVING) continue;
        b->letters[b->count++] = letter_of(q, cnk_delivery_window_span_at(&q->window, head->offset), head->offset);
    }
    qsort(b->letters, b->count, sizeof *b->letters, by_offset);
}

static void choose(cnk_share_queue *q) {
    const cnk_delivery_window *w = &q->window;
    letters *l = cnk_calloc(1, sizeof *l);
    if (l == NULL) {
        cnk_delivery_retry_later(q, &q->letters.retry);
        return;
    }
    cnk_letter_batch *b = &l->batch;
    (w->rules.ordered ? choose_leaving : choose_archiving)(q, b);
    l->chosen = b->count;
    b->group = q->group;
    b->partition = q->p->number;
    snprintf(b->topic, sizeof b->topic, "%s", cnk_delivery_topic_name(q));
    cnk_uuid_format(&q->p->topic_id, b->topic_id);
    cnk_writer_growing(&l->data, 0);
    l->verify = q->letters.retry.pause_ms > 0 ? q->state.calls + 1 : 0;
    l->version = w->version;
    l->image_version = q->image_version;
    l->queue = q;
    q->letters.open = l;
    q->refs++;
}

void cnk_delivery_letters_send(cnk_share_queue *q) {
    const bool is_ordered = q->window.rules.ordered;
    if (is_ordered && q->letters.open && q->letters.open->image_version != q->image_version)
        cnk_delivery_letters_cancel(q); /* its jobs may now stop their keys */

    const int64_t due = is_ordered ? q->order.leaving : q->window.totals.archiving;
    if (due == 0 && q->letters.open == NULL && q->letters.why) forget_failure(q);
    if (due == 0 || q->window.now_ms < q->letters.retry.at_ms) return;
    if (q->letters.open == NULL) choose(q);
    letters *l = q->letters.open;
    if (l && !l->started && q->state.committed >= l->version) start(l);
}

bool cnk_delivery_letters_have(const cnk_share_queue *q, int64_t offset) {
    const letters *l = q->letters.open;
    for (size_t i = 0; l && i < l->chosen; i++)
        if (l->batch.letters[i].offset == offset) return true;
    return false;
}

void cnk_delivery_letters_pin(cnk_share_queue *q) {
    const bool is_sending = q->letters.open && q->letters.open->started;
    const bool is_storing = q->state.committed < q->letters.archived && !cnk_delivery_keeps_failing(&q->state.retry);
    if (q->letters.pins_lead == (is_sending || is_storing)) return;

    q->letters.pins_lead = !q->letters.pins_lead;
    if (q->letters.pins_lead)
        cnk_shard_lead_pin(q->p);
    else
        cnk_shard_lead_unpin(q->p);
}

void cnk_delivery_letters_cancel(cnk_share_queue *q) {
    if (q->letters.open && !q->letters.open->started) letters_free(q->letters.open);
}
