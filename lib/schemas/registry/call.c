/* See call.h. An attempt goes through these steps (G3):
 *
 *     WAITING ─► SYNCING ─► RUNNING, in a job ─► APPENDING ─► done
 *        ▲                    │  └─► CREATING       │
 *        └────────────────────┴─────────┴───────────┘  no leader; the topic is new; another node wrote first
 *
 * A request that may change something first runs like any other, because most registrations find their schema. If it has
 * records, it queues, so that one node's changes do not conflict with each other.
 *
 * The timer begins the next attempt while the call waits. Otherwise it marks the deadline. */
#include "schemas/registry/call.h"

#include "broker/shard/holder.h"
#include "broker/shard/rights.h"
#include "platform/base/offset_gap.h"
#include "replication/meta/deleted.h"
#include "replication/meta/promotion.h"
#include "schemas/registry/share.h"
#include "schemas/registry/state.h"
#include "storage/backup/backup.h"

enum { RETRY_MS = 100, REPLICAS = 3 };
enum { YIELD_EVERY = 8, YIELD_ATTEMPTS = 3, YIELD_MS_MAX = 250 }; /* G6 */

#define TEXT(literal)                                                                                                  \
    { literal, sizeof(literal) - 1 }
#define QUOTED(number) #number
#define DIGITS(macro) QUOTED(macro)

static void create(cnk_registry_call *c, int16_t replicas);

cnk_text cnk_registry_topic_of(const char *subject) { return cnk_shard_topic_of_subject(cnk_text_of(subject)); }

static void set_timer(const cnk_registry_call *c, uint64_t at_ns) {
    const chronik_loop *loop = c->registry->loop;
    loop->ops->timer_set(loop->self, c->timer, at_ns < c->context.deadline_ns ? at_ns : c->context.deadline_ns);
}

/* Counts the recoveries and forced promotions since the registry's last record. Each has left out offsets behind it. */
static int64_t losses_of(const cnk_registry_call *c) {
    const cnk_meta_topic *topic = cnk_registry_topic(c->registry);
    if (topic == NULL || c->image == NULL) return 0;
    int64_t losses = (c->image->end - c->image->last_offset) / CNK_OFFSET_GAP;

    if (c->image->highest_id ==
        0) { /* The backup may be older than the topic. Epochs and producer ids count its recoveries. */
        const int64_t by_epoch = c->registry->epoch / (1 << CNK_LOG_RESTORE_BITS);
        const int64_t by_producer = cnk_shard_image(c->registry->shard)->next_producer_id >> CNK_BACKUP_PRODUCER_BITS;
        if (losses < by_epoch) losses = by_epoch;
        if (losses < by_producer) losses = by_producer;
    }

    if (losses > 0 || topic->settings.link != CNK_TOPIC_PROMOTED) return losses;
    const cnk_meta_promotion promotion = cnk_meta_promotion_of(topic);
    return promotion.forced && c->image->last_offset - CNK_OFFSET_GAP < promotion.ends;
}

/* The lost records may have given out ids. So the next change leaps past them. */
static int32_t id_leap_of(const cnk_registry_call *c) {
    enum { ID_LEAP = 100000 };
    const int64_t losses = losses_of(c);
    return ID_LEAP * (int32_t)(losses < CNK_BACKUP_RECOVERIES_MAX ? losses : CNK_BACKUP_RECOVERIES_MAX);
}

static void drop_image(cnk_registry_call *c) {
    cnk_registry_image_unref(c->image);
    cnk_free(c->hidden);
    cnk_permit_release(&c->request.permit);
    c->request.image = c->image = NULL;
    c->request.hidden = c->hidden = NULL;
}

static void wait_until(cnk_registry_call *c, uint64_t at_ns) {
    drop_image(c);
    c->step = CALL_WAITING;
    set_timer(c, c->request.abandoned ? 0 : at_ns);
}

static void retry_in(cnk_registry_call *c, uint64_t ms) { wait_until(c, cnk_registry_time_ns(c->registry, ms)); }

static void finish(cnk_registry_call *c) {
    cnk_registry *r = c->registry;
    const bool first = r->changes.next == &c->link;
    cnk_list_remove(&c->link);
    if (first && !cnk_list_empty(&r->changes))
        wait_until(CNK_CONTAINER(r->changes.next, cnk_registry_call, link), r->next_change_ns);
    cnk_registry_sync_cancel(&c->sync);
    r->loop->ops->timer_free(r->loop->self, c->timer);
    drop_image(c);
    if (c->request.denied[0])
        cnk_shard_audit_refusal(c->user, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, cnk_text_of(c->request.denied));
    if (cnk_registry_status(c->request.code) >= 500) r->failures++;
    r->call_count--;
    c->done(c);
    atomic_fetch_sub(r->calls_open, 1);
}

static void fail(cnk_registry_call *c, const char *verb, int error, const char *text) {
    const int code = error == CHRONIK_ETIMEDOUT            ? REGISTRY_TIMEOUT
                     : error == CHRONIK_ELEADERUNAVAILABLE ? REGISTRY_NO_LEADER
                                                           : REGISTRY_STORE_ERROR;
    cnk_registry_refuse(
        &c->request, code,
        "Cannot %s the topic " CNK_REGISTRY_TOPIC " (%s). It needs a majority of its replicas%s. Try again.%s", verb,
        text && text[0] ? text : chronik_strerror(error), c->step >= CALL_CREATING ? ", with room on their disks" : "",
        c->step == CALL_APPENDING ? " The change may have happened." : "");
    finish(c);
}

static int32_t left_ms(const cnk_registry_call *c) {
    const uint64_t now_ns = cnk_registry_time_ns(c->registry, 0), end_ns = c->context.deadline_ns;
    return end_ns > now_ns ? (int32_t)((end_ns - now_ns) / 1000000) + 1 : 1;
}

/* ---- writing ------------------------------------------------------------------------------------------------------ */

static void note_append(const cnk_registry_call *c) {
    cnk_registry *r = c->registry;
    if (++r->appends % YIELD_EVERY != 0 || !cnk_registry_in_cluster(r)) return;
    const uint64_t ms = (cnk_registry_time_ns(r, 0) - c->attempt_ns) * YIELD_ATTEMPTS / 1000000 + 1;
    r->next_change_ns = cnk_registry_time_ns(r, ms < YIELD_MS_MAX ? ms : YIELD_MS_MAX);
}

static void on_appended(cnk_service_task *t) {
    cnk_registry_call *c = CNK_CONTAINER(t, cnk_registry_call, task);
    const cnk_produce_part *part = &c->part;
    if (part->error == CHRONIK_ECONFLICT) {
        const bool stuck = part->expected_end == c->conflict_end; /* behind an open transaction */
        c->conflict_end = part->expected_end;
        c->registry->conflicts++;
        retry_in(c, stuck ? RETRY_MS : 0);
    } else if (part->error == CHRONIK_EMESSAGETOOLARGE) {
        cnk_registry_refuse(&c->request, REGISTRY_TOO_LARGE,
                            "The change exceeds max.message.bytes of " CNK_REGISTRY_TOPIC ".");
        finish(c);
    } else if (part->error) {
        fail(c, "write", part->error, part->error_text);
    } else {
        note_append(c);
        finish(c);
    }
}

static void append(cnk_registry_call *c) {
    c->part = (cnk_produce_part){.route = {.topic_id = c->image->topic_id},
                                 .data = c->request.batch.data,
                                 .len = (uint32_t)c->request.batch.len,
                                 .compares = true,
                                 .expected_end = c->image->end};
    c->produce = (cnk_produce){.context = &c->context,
                               .acks = -1,
                               .timeout_ms = left_ms(c),
                               .version = CNK_PRODUCE_VERSION_INTERNAL,
                               .joinable = true,
                               .parts = &c->part,
                               .part_count = 1};
    c->step = CALL_APPENDING;
    cnk_service_produce(&c->task, &c->produce, on_appended);
}

static void on_created(cnk_service_task *t) {
    cnk_registry_call *c = CNK_CONTAINER(t, cnk_registry_call, task);
    const int error = c->topic.error;
    if (error == CHRONIK_EINVALIDREPLICATION && c->topic.replication == REPLICAS && !c->request.abandoned)
        create(c, -1);
    else if (error == 0 || error == CHRONIK_ETOPICEXISTS || error == CHRONIK_ENOTCONTROLLER)
        retry_in(c, cnk_registry_topic(c->registry) ? 0 : RETRY_MS);
    else
        fail(c, "create", error, c->topic.error_text);
}

/* With three replicas if there are three nodes, whatever the broker's default is. */
static void create(cnk_registry_call *c, int16_t replicas) {
    static const cnk_topic_setting settings[] = {
        {TEXT("cleanup.policy"), TEXT("compact")},
        {TEXT("max.message.bytes"), TEXT(DIGITS(CNK_REGISTRY_BATCH_BYTES_MAX))}};
    c->topic = (cnk_create_topic){.name = TEXT(CNK_REGISTRY_TOPIC),
                                  .partitions = 1,
                                  .replication = replicas,
                                  .settings = settings,
                                  .setting_count = sizeof settings / sizeof settings[0]};
    c->create =
        (cnk_create_topics){.context = &c->context, .timeout_ms = left_ms(c), .topics = &c->topic, .topic_count = 1};
    c->step = CALL_CREATING;
    cnk_service_create_topics(&c->task, &c->create, on_created);
}

/* G10. An empty topic counts as none, since a client may have created it automatically. */
static bool awaits_restore(const cnk_registry_call *c) {
    size_t it = 0;
    const bool is_empty = c->image ? c->image->end == 0 : !cnk_registry_topic(c->registry);
    return is_empty && cnk_meta_deleted_next(cnk_shard_image(c->registry->shard), cnk_text_of(CNK_REGISTRY_TOPIC), &it);
}

/* NULL: this node may write the topic. */
static const char *objection(const cnk_registry_call *c) {
    const cnk_meta_topic *topic = cnk_registry_topic(c->registry);
    if (c->sync.caught_up_ns != UINT64_MAX)
        return "A link copies the topic " CNK_REGISTRY_TOPIC ". Change schemas at its source, or promote the topic.";
    if (!c->takes_over && c->has_outside)
        return "schema.registry.url names another registry. Change schemas there, or set schema.registry=on.";
    if (!c->takes_over && c->image && c->image->foreign)
        return "Another registry writes the topic " CNK_REGISTRY_TOPIC
               ". To move in, stop it and set schema.registry=on.";
    if (awaits_restore(c))
        return "The topic " CNK_REGISTRY_TOPIC " was deleted, and new schemas would get the ids of its schemas. "
               "Restore it: chronik-ctl topic restore " CNK_REGISTRY_TOPIC ". "
               "Or give up its schemas: chronik-ctl topic purge " CNK_REGISTRY_TOPIC;
    if (topic && topic->settings.delete_)
        return "Retention would delete schemas. Run: chronik-ctl config set " CNK_REGISTRY_TOPIC
               " cleanup.policy=compact";
    return NULL;
}

static void commit(cnk_registry_call *c) {
    cnk_registry *r = c->registry;
    if (!cnk_list_linked(&c->link)) cnk_list_push_back(&r->changes, &c->link);
    if (r->changes.next != &c->link || c->request.abandoned)
        wait_until(c, UINT64_MAX);
    else if (cnk_registry_time_ns(r, 0) < r->next_change_ns)
        wait_until(c, r->next_change_ns);
    else if (c->image)
        append(c);
    else if (cnk_registry_topic(r)) /* it is new, or this node has yet to hear of its deletion (G10) */
        retry_in(c, RETRY_MS);
    else
        create(c, REPLICAS);
}

/* ---- an attempt --------------------------------------------------------------------------------------------------- */

static int run(cnk_service_task *t) {
    cnk_registry_call *c = CNK_CONTAINER(t, cnk_registry_call, task);
    cnk_registry_route_run(&c->request, c->now_ms);
    return 0;
}

/* A change through an alias needs the right on both subjects. */
static void check_alias(cnk_registry_call *c) {
    cnk_registry_request *q = &c->request;
    const cnk_text topic = cnk_registry_topic_of(q->subject);
    if (q->batch.len == 0 || cnk_text_equal(topic, cnk_registry_topic_of(q->named))) return;
    if (!c->vouched && cnk_shard_may_use(c->user, q->right, CNK_RESOURCE_TOPIC, topic)) return;
    cnk_shard_audit_refusal(c->user, q->right, CNK_RESOURCE_TOPIC, topic);
    cnk_registry_refuse(q, REGISTRY_DENIED,
                        "'%s' is an alias. Change '%s' itself, which needs the permission %s on its topic.", q->named,
                        q->subject, cnk_right_name(q->right));
}

/* G11. A consumer may have a record whose schema is still on its way. */
static bool awaits_link(const cnk_registry_call *c) {
    const uint64_t began_ns = c->context.deadline_ns - CNK_REGISTRY_CALL_TIMEOUT_MS * UINT64_C(1000000);
    return c->request.route->kind == REGISTRY_FETCHES && cnk_registry_status(c->request.code) == 404 &&
           c->sync.caught_up_ns < began_ns;
}

static void on_ran(cnk_service_task *t) {
    cnk_registry_call *c = CNK_CONTAINER(t, cnk_registry_call, task);
    check_alias(c);
    cnk_registry_share_check(c);
    const char *why = c->request.batch.len > 0 ? objection(c) : NULL;
    if (why) cnk_registry_refuse(&c->request, REGISTRY_NOT_PERMITTED, "%s", why);
    if (awaits_link(c) && left_ms(c) < CNK_REGISTRY_CALL_TIMEOUT_MS - CNK_REGISTRY_LINK_WAIT_MS)
        cnk_registry_refuse(&c->request, REGISTRY_STORE_ERROR,
                            "The schema may still come: " CNK_REGISTRY_LINK_LAGS ".");
    if ((c->read_error && c->request.code) || awaits_link(c)) /* an old image cannot tell that a schema is missing */
        retry_in(c, RETRY_MS);
    else if (c->request.batch.len > 0 && !c->dry_run)
        commit(c);
    else
        finish(c);
}

/* ACLs belong to the shard, so they are looked up before the job. */
static bool mark_hidden(cnk_registry_call *c) {
    const cnk_registry_range all = cnk_registry_versions(c->image, NULL);
    if (c->request.route->kind != REGISTRY_LISTS || !c->user->asker || all.count == 0) return true;
    c->request.hidden = c->hidden = cnk_calloc(all.count, sizeof *c->hidden);
    for (size_t i = 0; c->hidden && i < all.count; i++) {
        const char *subject = all.at[i]->subject;
        if (i > 0 && strcmp(subject, all.at[i - 1]->subject) == 0)
            c->hidden[i] = c->hidden[i - 1];
        else
            c->hidden[i] =
                !cnk_shard_may_use(c->user, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, cnk_registry_topic_of(subject));
    }
    return c->hidden != NULL;
}

static void on_synced(cnk_registry_sync *sync) {
    cnk_registry_call *c = CNK_CONTAINER(sync, cnk_registry_call, sync);
    cnk_registry *r = c->registry;
    const bool takes_old = c->request.route->kind == REGISTRY_FETCHES && !cnk_registry_wants_latest(&c->request);
    c->read_error = sync->error;
    c->request.image = c->image = cnk_registry_image_ref(r->image);
    if ((c->read_error && !takes_old) || !mark_hidden(c)) {
        retry_in(c, RETRY_MS);
        return;
    }
    const cnk_meta_image *metadata = cnk_shard_image(r->shard);
    cnk_permit_take(&c->request.permit, c->user);
    c->request.denied[0] = '\0';
    c->request.id_leap = id_leap_of(c);
    c->request.cluster_id = metadata->cluster_id;
    c->step = CALL_RUNNING;
    c->now_ms = r->loop->ops->wall_ms(r->loop->self);
    cnk_service_compute(&c->task, r->io, run, on_ran);
}

static void on_timer(void *arg) {
    cnk_registry_call *c = arg;
    const uint64_t now_ns = cnk_registry_time_ns(c->registry, 0);
    const bool has_turn = !cnk_list_linked(&c->link) || c->registry->changes.next == &c->link;
    if (c->step != CALL_WAITING || !has_turn || now_ns >= c->context.deadline_ns) c->request.abandoned = true;
    if (c->step >= CALL_RUNNING) return; /* these steps end by themselves */
    if (c->request.abandoned && c->read_error) {
        fail(c, "read", c->read_error, NULL);
    } else if (c->request.abandoned) {
        cnk_registry_fail(&c->request, CHRONIK_ETIMEDOUT);
        finish(c);
    } else {
        c->step = CALL_SYNCING;
        c->attempt_ns = now_ns;
        set_timer(c, UINT64_MAX);
        if (cnk_registry_sync_begin(c->registry, &c->sync) == CNK_DONE) on_synced(&c->sync);
    }
}

int cnk_registry_call_begin(cnk_registry *r, cnk_registry_call *c) {
    r->requests++;
    const uint64_t reserve =
        cnk_holder_of(c->user) == CNK_HOLDER_ADMIN ? cnk_holder_reserve(CNK_REGISTRY_CALLS_MAX) : 0;
    if (r->call_count >= CNK_REGISTRY_CALLS_MAX + reserve ||
        r->loop->ops->timer_new(r->loop->self, on_timer, c, &c->timer)) {
        r->failures++;
        return cnk_registry_refuse(&c->request, REGISTRY_BUSY, "Too many requests are under way. Try again.");
    }
    r->call_count++;
    atomic_fetch_add(r->calls_open, 1);
    c->registry = r;
    c->task = cnk_service_task_inner(r->shard);
    c->context = cnk_registry_context(cnk_registry_time_ns(r, CNK_REGISTRY_CALL_TIMEOUT_MS));
    c->sync = (cnk_registry_sync){.confirm = true, .done = on_synced};
    c->conflict_end = -1;
    c->request.may_import =
        cnk_shard_may_use(c->user, CNK_RIGHT_ALTER, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME));
    retry_in(c, 0);
    return 0;
}

void cnk_registry_call_cancel(cnk_registry_call *c) {
    c->request.abandoned = true;
    if (c->step >= CALL_CREATING)
        cnk_service_task_cancel(&c->task);
    else
        set_timer(c, 0);
}
