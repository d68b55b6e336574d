/* A consumer's life, what it subscribes to, and where it is. consumer.h says who may touch what. */
#include "node/client/consumer.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/client/call.h"
#include "node/client/client.h"
#include "node/client/consumer_parts.h"
#include "node/client/proxy.h"
#include "node/client/worker.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { BYTES_DEFAULT = 1 << 20, POLL_INTERVAL_DEFAULT_MS = 300000, CLIENT_ID_MAX = 255 };

/* ---- life ---------------------------------------------------------------------------------------------------------- */

static void destroy(chronik_consumer *c) {
    for (cnk_list *l; (l = cnk_list_pop_front(&c->slots));) cnk_free(CNK_CONTAINER(l, client_slot, node));
    for (cnk_list *l; (l = cnk_list_pop_front(&c->subscriptions));)
        cnk_free(CNK_CONTAINER(l, client_subscription, node));
    cnk_map_free(&c->slot_of);
    cnk_client_worker_unref(c->worker);
    cnk_arena_free(&c->member.arena);
    cnk_free(c->member.id);
    cnk_free(c->member.beat_id);
    cnk_free(c->group);
    cnk_free(c->instance);
    cnk_free(c->client_id);
    pthread_mutex_destroy(&c->mutex);
    cnk_runtime *rt = c->rt;
    cnk_free(c);
    cnk_runtime_release(rt, CNK_RUNTIME_HOLDER);
}

void cnk_client_consumer_ref(chronik_consumer *c) { atomic_fetch_add(&c->refs, 1); }

void cnk_client_consumer_unref(chronik_consumer *c) {
    if (atomic_fetch_sub(&c->refs, 1) == 1) destroy(c);
}

uint64_t cnk_client_consumer_now(const chronik_consumer *c) {
    return c->shard->loop->ops->now_ns(c->shard->loop->self);
}

/* A message to the shard: counted as open before the state is looked at, as calls are (cnk_call_send). False: the node is not ready, or
 * not any more. */
static bool send(chronik_consumer *c, chronik_post *post, void (*run)(chronik_post *post)) {
    atomic_fetch_add(&c->rt->calls_open, 1);
    if (atomic_load(&c->rt->state) != CNK_RUNTIME_READY) {
        atomic_fetch_sub(&c->rt->calls_open, 1);
        return false;
    }
    cnk_client_consumer_ref(c);
    post->run = run;
    c->shard->loop->ops->post(c->shard->loop->self, post);
    return true;
}

static void sent(chronik_consumer *c) {
    cnk_runtime *rt = c->rt;
    cnk_client_consumer_unref(c);
    atomic_fetch_sub(&rt->calls_open, 1);
}

/* The shard forgets it. On the shard's thread; once. */
static void detach(chronik_consumer *c) {
    pthread_mutex_lock(&c->mutex);
    const bool gone = c->gone;
    c->gone = true;
    pthread_mutex_unlock(&c->mutex);
    if (gone) return;
    cnk_list_remove(&c->link);
    if (c->call) {
        c->call->canceled = true;
        cnk_client_poll_cancel(c->call);
    }
    if (c->worker) cnk_client_worker_close(c->worker, c->closed ? CHRONIK_ECANCELED : CHRONIK_ESHUTDOWN);
    cnk_client_remote_end(c);
    cnk_client_member_end(c);
    if (cnk_client_member_asks(c)) cnk_list_push_back(&cnk_client_shard_of(c->shard)->departing, &c->link);
    if (c->timer) c->shard->loop->ops->timer_free(c->shard->loop->self, c->timer);
    c->timer = NULL;
    cnk_client_consumer_unref(c);
}

void cnk_client_consumers_stop(cnk_runtime_shard *s) {
    while (!cnk_list_empty(&cnk_client_shard_of(s)->consumers))
        detach(CNK_CONTAINER(cnk_client_shard_of(s)->consumers.next, chronik_consumer, link));
    cnk_client_shared_workers_close(s);
}

void cnk_client_workers_stop(cnk_runtime_shard *s) {
    CNK_LIST_EACH (l, &cnk_client_shard_of(s)->consumers)
        if (CNK_CONTAINER(l, chronik_consumer, link)->worker) detach(CNK_CONTAINER(l, chronik_consumer, link));
    cnk_client_shared_workers_close(s);
}

/* A coordinator may be unable to answer, for the disk is full. */
void cnk_client_consumers_cancel(cnk_runtime_shard *s) {
    cnk_client_workers_cancel(s);
    CNK_LIST_EACH (l, &cnk_client_shard_of(s)->departing) {
        chronik_consumer *c = CNK_CONTAINER(l, chronik_consumer, link);
        cnk_client_consumer_ref(c); /* what is cancelled may be over at once */
        cnk_client_member_cancel(c);
        cnk_client_consumer_unref(c);
    }
}

static void run_attach(chronik_post *post) {
    chronik_consumer *c = CNK_CONTAINER(post, chronik_consumer, attach_post);
    cnk_list_push_back(&cnk_client_shard_of(c->shard)->consumers, &c->link);
    if (c->worker) cnk_client_worker_start(c->worker);
    if (c->shard->draining) detach(c);
    sent(c);
}

static void run_free(chronik_post *post) {
    chronik_consumer *c = CNK_CONTAINER(post, chronik_consumer, free_post);
    detach(c);
    sent(c);
}

static char *copy(const char *text) { return text ? cnk_memdup(text, strlen(text) + 1) : NULL; }

/* Returns false unless this is a setting with one of its choices. */
static bool take_choice(chronik_consumer *c, const char *name, const char *value) {
    static const char *const resets[] = {
        [RESET_EARLIEST] = "earliest", [RESET_LATEST] = "latest", [RESET_NONE] = "none"};
    if (strcmp(name, "isolation.level") == 0) {
        c->uncommitted = strcmp(value, "read_uncommitted") == 0;
        return c->uncommitted || strcmp(value, "read_committed") == 0;
    }
    if (strcmp(name, "auto.offset.reset") != 0) return false;
    for (c->reset = RESET_NONE; c->reset > RESET_NEARER; c->reset--)
        if (strcmp(value, resets[c->reset]) == 0) return true;
    return false;
}

/* The quotations are cut, so that the remedy fits into an error. */
static int refuse_setting(const char *name, const char *value, chronik_error *err) {
    static const char number[] = "Use a number from 1 to 2147483647";
    static const char *const remedies[][2] = {
        {"fetch.max.bytes", number},
        {"max.poll.records", number},
        {"max.poll.interval.ms", number},
        {"isolation.level", "Use read_committed or read_uncommitted"},
        {"auto.offset.reset", "Use earliest, latest or none"},
        {"client.id", "Give it only once"},
        {"group.instance.id", "Give it only once, with a name, and only in a group"},
        {"group.protocol", "Leave it out, or use share for a queue's worker"},
    };

    for (size_t i = 0; i < sizeof remedies / sizeof *remedies; i++)
        if (strcmp(name, remedies[i][0]) == 0)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s=%.80s is not valid. %s", name, value, remedies[i][1]);

    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%.70s is no setting of a consumer. Leave it out, or use fetch.max.bytes, max.poll.records, "
                     "max.poll.interval.ms, isolation.level, auto.offset.reset, client.id or group.instance.id",
                     name);
}

static int take_settings(chronik_consumer *c, const char *const *s, chronik_error *err) {
    for (; s && s[0]; s += 2) {
        char *end = NULL;
        const long long number = s[1] ? strtoll(s[1], &end, 10) : 0;
        const bool is_number = s[1] && end != s[1] && *end == 0 && number > 0 && number <= INT32_MAX;
        if (!s[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", s[0]);
        if (strcmp(s[0], "group.instance.id") == 0 && s[1][0] && c->group && !c->instance) {
            if (strlen(s[1]) > INT16_MAX)
                return cnk_error(err, CHRONIK_EINVAL, 0, "group.instance.id has more than %d bytes", INT16_MAX);
            if (!(c->instance = copy(s[1]))) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
        } else if (strcmp(s[0], "fetch.max.bytes") == 0 && is_number) {
            c->bytes_max = (uint32_t)number;
        } else if (strcmp(s[0], "max.poll.records") == 0 && is_number) {
            c->records_max = (int32_t)number;
        } else if (strcmp(s[0], "max.poll.interval.ms") == 0 && is_number) {
            c->poll_interval_ms = (int32_t)number;
        } else if (strcmp(s[0], "client.id") == 0 && !c->client_id) {
            if (strlen(s[1]) > CLIENT_ID_MAX)
                return cnk_error(err, CHRONIK_EINVAL, 0, "client.id has more than %d bytes", CLIENT_ID_MAX);
            if (!(c->client_id = copy(s[1]))) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
            c->context.client_id = cnk_text_of(c->client_id);
        } else if (!take_choice(c, s[0], s[1])) {
            return refuse_setting(s[0], s[1], err);
        }
    }
    return 0;
}

int chronik_consumer_new(chronik_node *node, const char *group, const char *const *settings, chronik_error *err,
                         chronik_consumer **ret_consumer) {
    cnk_runtime *rt = cnk_runtime_of(node);
    if (!node || !ret_consumer) return cnk_error(err, CHRONIK_EINVAL, 0, "a consumer needs a node");
    CNK_PROXY_ASK(node, CONSUMER_NEW, ret_consumer, {group}, {settings});
    if (cnk_forked(rt->process)) return cnk_runtime_forked(err);
    if (group && !group[0]) return cnk_error(err, CHRONIK_EINVALIDGROUP, 0, "the group's name is empty");
    if (group && strlen(group) > INT16_MAX)
        return cnk_error(err, CHRONIK_EINVALIDGROUP, 0, "the group's name has more than %d bytes", INT16_MAX);
    if (group && cnk_coord_group_is_reserved(cnk_text_of(group)))
        return cnk_error(err, CHRONIK_EINVALIDGROUP, 0, "the group's prefix is reserved. Choose another name than %s",
                         group);
    chronik_consumer *c = cnk_calloc(1, sizeof *c);
    if (!c) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    pthread_mutex_init(&c->mutex, NULL);
    c->rt = rt;
    atomic_fetch_add(&rt->holders, CNK_RUNTIME_HOLDER);
    c->refs = 2; /* the owner's and the shard's */
    c->bytes_max = BYTES_DEFAULT;
    c->poll_interval_ms = POLL_INTERVAL_DEFAULT_MS;
    c->member.generation = -1;
    c->context.principal = (cnk_text){"User:ANONYMOUS", 14};
    c->context.listener = (cnk_text){"INTERNAL", 8};
    c->context.client_id = (cnk_text){"libchronik", 10};
    c->context.anywhere = CNK_ANYWHERE_HOST;
    cnk_list_init(&c->commits);
    cnk_list_init(&c->remote.due);
    cnk_list_init(&c->remote.ready);
    cnk_list_init(&c->subscriptions);
    cnk_list_init(&c->slots);
    cnk_list_init(&c->link);
    cnk_arena_init(&c->member.arena, 1024, 0);
    int rc = 0;
    if (group && !(c->group = copy(group))) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc)
        rc = cnk_client_worker_is_wanted(settings)
                 ? cnk_client_worker_new(rt, &c->context, group, settings, err, &c->worker)
                 : take_settings(c, settings, err);
    const int state = atomic_load(&rt->state);
    if (!rc && state != CNK_RUNTIME_READY) {
        rc = state < CNK_RUNTIME_READY ? CHRONIK_EBUSY : CHRONIK_ESHUTDOWN;
        cnk_error(err, rc, 0, "the node is not ready");
    }
    if (!rc) {
        c->shard = &rt->shards[atomic_fetch_add(&rt->client->keyless, 1) % rt->shard_count];
        c->task = cnk_service_task_inner(c->shard->broker);
        c->member.joining = c->member.beating = c->member.leaving = c->member.creating = c->task;
        if (c->worker) c->worker->shard = c->shard;
        if (!send(c, &c->attach_post, run_attach)) rc = cnk_error(err, CHRONIK_ESHUTDOWN, 0, "the node is stopping");
    }
    if (rc)
        destroy(c);
    else
        *ret_consumer = c;
    return rc;
}

void chronik_consumer_free(chronik_consumer *c) {
    if (!c || cnk_forked(c->rt->process) || cnk_proxy_frees(c)) return;
    if (c->worker) c->worker->deserted = !cnk_client_worker_is_excused(c->worker);
    atomic_store(&c->closed, true);
    pthread_mutex_lock(&c->mutex);
    const bool gone = c->gone;
    pthread_mutex_unlock(&c->mutex);
    if (!gone) (void)send(c, &c->free_post, run_free); /* else the stopping shard detaches it */
    cnk_client_consumer_unref(c);
}

/* ---- what it reads ------------------------------------------------------------------------------------------------- */

enum { KEY_MAX = 4 + CNK_TOPIC_NAME_MAX };

static size_t key_of(char key[KEY_MAX], const char *topic, int32_t partition) {
    const size_t len = strlen(topic);
    memcpy(key, &partition, 4);
    memcpy(key + 4, topic, len);
    return 4 + len;
}

/* The first that names the partition, else the first of its whole topic. NULL: there is none. */
static const client_subscription *subscription_of(const chronik_consumer *c, const client_slot *slot) {
    const client_subscription *whole = NULL;
    CNK_LIST_EACH (l, &c->subscriptions) {
        const client_subscription *s = CNK_CONTAINER(l, client_subscription, node);
        if (s->partition == slot->partition && strcmp(s->topic, slot->topic) == 0) return s;
        if (!whole && s->partition == -1 && strcmp(s->topic, slot->topic) == 0) whole = s;
    }
    return whole;
}

/* Where reading begins if the group has no offset. The end is looked up once, or each rebalance would skip records. */
static int64_t first_position(const chronik_consumer *c, const client_subscription *s, const client_slot *slot) {
    if (!s) return CHRONIK_OFFSET_END;
    if (!s->begun || s->offset < CHRONIK_OFFSET_END) return s->offset; /* the start, or a time */
    const bool had_it = !cnk_uuid_is_zero(&slot->topic_id) && cnk_uuid_equal(&slot->topic_id, &s->topic_id);
    if (!had_it || s->offset >= 0) return slot->partition < s->partitions ? s->offset : CHRONIK_OFFSET_START;
    if (slot->taken >= 0 && !c->txn.producer) return slot->taken; /* a transaction may have lost its records */
    return slot->first >= 0 ? slot->first : slot->position;
}

client_slot *cnk_client_slot_own(chronik_consumer *c, const char *topic, int32_t partition) {
    char key[KEY_MAX];
    const size_t len = key_of(key, topic, partition);
    client_slot *slot = cnk_map_get_bytes(&c->slot_of, key, len);
    if (slot && slot->owned) return slot;
    if (!slot) {
        slot = cnk_calloc(1, sizeof *slot + len - 4 + 1);
        if (!slot) return NULL;
        memcpy(slot->topic, topic, len - 4);
        slot->partition = partition;
        cnk_list_init(&slot->events);
        if (cnk_map_put_bytes(&c->slot_of, &slot->partition, len, slot)) {
            cnk_free(slot);
            return NULL;
        }
        cnk_list_push_back(&c->slots, &slot->node);
    }
    const client_subscription *s = subscription_of(c, slot);
    slot->owned = true;
    slot->paused = slot->outside = slot->missing = false;
    slot->ask_group = c->group != NULL;
    slot->position = first_position(c, s, slot);
    slot->end = -1;
    slot->taken = slot->first = -1;
    slot->epoch++;
    slot->topic_id = s ? s->topic_id : (cnk_uuid){{0}};
    return slot;
}

static void run_wake(chronik_post *post) {
    chronik_consumer *c = CNK_CONTAINER(post, chronik_consumer, wake_post);
    pthread_mutex_lock(&c->mutex);
    c->waking = false;
    pthread_mutex_unlock(&c->mutex);
    cnk_client_poll_heed_interrupt(c);
    cnk_client_member_resume(c);
    cnk_client_poll_hurry(c);
    cnk_client_consumer_schedule(c);
    sent(c);
}

/* The poll under way looks again. With the mutex. */
static void wake(chronik_consumer *c) {
    if (c->gone || c->waking || !c->polling) return;
    c->waking = send(c, &c->wake_post, run_wake);
}

void cnk_client_consumer_wake(chronik_consumer *c) {
    pthread_mutex_lock(&c->mutex);
    if (!c->gone && !c->waking) c->waking = send(c, &c->wake_post, run_wake);
    pthread_mutex_unlock(&c->mutex);
}

void chronik_consumer_interrupt(chronik_consumer *c) {
    if (!c || cnk_forked(c->rt->process)) return;

    if (c->rt->proxy) {
        (void)c->rt->proxy->ask(c, CNK_PROXY_CONSUMER_INTERRUPT, &(const cnk_argument){0}, NULL, NULL);
    } else if (c->worker) {
        atomic_store(&c->worker->is_interrupted, true);
        cnk_client_worker_wake(c->worker);
    } else {
        atomic_store(&c->is_interrupted, true);
        cnk_client_consumer_wake(c);
    }
}

static bool is_offset(int64_t offset) {
    int64_t timestamp;
    return offset >= 0 || cnk_client_offset_asked(offset, &timestamp);
}

int chronik_consumer_subscribe(chronik_consumer *c, const char *topic, int32_t partition, int64_t offset,
                               chronik_error *err) {
    CNK_PROXY_ASK(c, CONSUMER_SUBSCRIBE, NULL, {topic}, {.n = partition}, {.n = offset});
    chronik_error why;
    if (!c || !topic || partition < -1 || !is_offset(offset))
        return cnk_error(err, CHRONIK_EINVAL, 0, "a topic, a partition from 0 or -1, and an offset are needed");
    if (cnk_forked(c->rt->process)) return cnk_runtime_forked(err);
    const size_t len = strlen(topic);
    if (cnk_topic_name_check(topic, len, &why)) return cnk_error(err, CHRONIK_EINVALIDTOPIC, 0, "%s", why.text);
    if (c->worker) return cnk_client_worker_subscribe(c->worker, topic, partition, offset, err);
    client_subscription *s = cnk_calloc(1, sizeof *s + len + 1);
    if (!s) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    memcpy(s->topic, topic, len);
    s->partition = partition;
    if (offset == CHRONIK_OFFSET_END && c->reset == RESET_EARLIEST) offset = CHRONIK_OFFSET_START;
    if (offset == CHRONIK_OFFSET_START && c->reset == RESET_LATEST) offset = CHRONIK_OFFSET_END;
    s->offset = offset;
    int rc = 0;
    pthread_mutex_lock(&c->mutex);
    if (c->group && !cnk_list_empty(&c->subscriptions) && c->shares != (partition == -1))
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "a consumer in a group cannot subscribe to both whole topics and single partitions");
    if (!rc) cnk_list_push_back(&c->subscriptions, &s->node);
    if (!rc && partition >= 0 && !cnk_client_slot_own(c, topic, partition)) {
        cnk_list_remove(&s->node);
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    if (!rc) {
        c->shares = partition == -1;
        c->resubscribed = true;
        wake(c);
    }
    pthread_mutex_unlock(&c->mutex);
    if (rc) cnk_free(s);
    return rc;
}

static void rest(client_slot *slot, int64_t on) { slot->paused = on; }

/* For the partitions that are meant, with the mutex: topic NULL or partition -1: all. */
static int for_each(chronik_consumer *c, const char *topic, int32_t partition, chronik_error *err,
                    void (*change)(client_slot *slot, int64_t offset), int64_t offset) {
    if (!c) return cnk_error(err, CHRONIK_EINVAL, 0, "a consumer is needed");
    if (cnk_forked(c->rt->process)) return cnk_runtime_forked(err);
    if (c->worker && change == rest) return cnk_client_worker_pause(c->worker, topic, partition, offset, err);
    if (c->worker) return cnk_error(err, CHRONIK_EINVAL, 0, "a share consumer cannot seek. Reset its group instead");
    bool found = false;
    pthread_mutex_lock(&c->mutex);
    CNK_LIST_EACH (l, &c->slots) {
        client_slot *slot = CNK_CONTAINER(l, client_slot, node);
        if (!slot->owned || (topic && strcmp(slot->topic, topic) != 0) ||
            (partition >= 0 && slot->partition != partition))
            continue;
        change(slot, offset);
        found = true;
    }
    if (found) wake(c);
    pthread_mutex_unlock(&c->mutex);
    if (found) return 0;
    return cnk_error(err, CHRONIK_ENOTFOUND, 0,
                     "the partition is not assigned to the consumer. A whole topic's partitions come with a poll, so "
                     "poll first, or subscribe with an offset or a partition's number");
}

static void move(client_slot *slot, int64_t offset) {
    slot->position = offset;
    slot->outside = slot->ask_group = false;
    slot->epoch++;
    slot->first = -1;
    slot->taken = offset >= 0 ? offset : -1;
}

int chronik_consumer_seek(chronik_consumer *c, const char *topic, int32_t partition, int64_t offset,
                          chronik_error *err) {
    CNK_PROXY_ASK(c, CONSUMER_SEEK, NULL, {topic}, {.n = partition}, {.n = offset});
    if (!is_offset(offset)) return cnk_error(err, CHRONIK_EINVAL, 0, CNK_NO_OFFSET_FORMAT, (long long)offset);
    return for_each(c, topic, partition, err, move, offset);
}

int chronik_consumer_pause(chronik_consumer *c, const char *topic, int32_t partition, chronik_error *err) {
    CNK_PROXY_ASK(c, CONSUMER_PAUSE, NULL, {topic}, {.n = partition});
    return for_each(c, topic, partition, err, rest, true);
}

int chronik_consumer_resume(chronik_consumer *c, const char *topic, int32_t partition, chronik_error *err) {
    CNK_PROXY_ASK(c, CONSUMER_RESUME, NULL, {topic}, {.n = partition});
    return for_each(c, topic, partition, err, rest, false);
}
