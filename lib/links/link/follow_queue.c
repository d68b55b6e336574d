/* Moves followed partitions between queues. A follower is in one queue at most, which its phase names.
 *
 * Owner: the link's shard. */
#include "links/link/follow_queue.h"

#include "platform/base/assert.h"
#include "platform/base/backoff.h"

enum { PAUSE_MIN_MS = 50, PAUSE_MAX_MS = 3200 };

const cnk_meta_topic *cnk_follow_topic(const follower *f) {
    const cnk_meta_topic *topic =
        cnk_meta_topic_any_by_id(cnk_shard_image(f->worker->link->shard), &f->worker->topic_id);
    CNK_ASSERT(topic != NULL);
    return topic;
}

static size_t key_bytes(size_t topic_bytes) { return offsetof(follow_key, topic) + topic_bytes; }

int cnk_follow_register(follower *f) {
    follow_source *s = f->source;
    const size_t len = key_bytes(strlen(f->name.topic));
    if (cnk_map_get_bytes(&s->by_name, &f->name, len) || cnk_map_get_bytes(&s->by_id, &f->id, sizeof f->id))
        return CHRONIK_EAGAIN;
    int rc = cnk_map_put_bytes(&s->by_name, &f->name, len, f);
    if (rc == 0 && !cnk_uuid_is_zero(&f->id.topic)) rc = cnk_map_put_bytes(&s->by_id, &f->id, sizeof f->id, f);
    if (rc != 0) cnk_follow_unregister(f);
    return rc;
}

void cnk_follow_unregister(follower *f) {
    cnk_map_remove_bytes(&f->source->by_name, &f->name, key_bytes(strlen(f->name.topic)));
    cnk_map_remove_bytes(&f->source->by_id, &f->id, sizeof f->id);
}

follower *cnk_follow_find(const follow_fetcher *fetcher, follow_phase phase, cnk_kafka_string name, const cnk_uuid *id,
                          int32_t partition) {
    follow_key key;
    if (id) name = (cnk_kafka_string){(const char *)id->bytes, sizeof id->bytes};
    if (name.len <= 0 || name.len > CNK_TOPIC_NAME_MAX) return NULL;
    key.partition = partition;
    memcpy(key.topic, name.data, (size_t)name.len);
    const follow_source *s = fetcher->source;
    follower *f = cnk_map_get_bytes(id ? &s->by_id : &s->by_name, &key, key_bytes((size_t)name.len));
    return f && f->fetcher == fetcher && f->phase == phase ? f : NULL;
}

void cnk_follow_wake(follow_fetcher *fetcher, uint64_t at_ns) {
    const chronik_loop *loop = fetcher->source->link->loop;
    loop->ops->timer_set(loop->self, fetcher->timer, at_ns);
}

void cnk_follow_remind(follow_source *s, uint64_t at_ns) {
    if (at_ns >= s->timer_ns) return;
    s->timer_ns = at_ns;
    s->link->loop->ops->timer_set(s->link->loop->self, s->timer, at_ns);
}

static bool is_fetching(follow_phase phase) { return phase >= FOLLOW_IN_FETCH && phase <= FOLLOW_IN_HELD; }

void cnk_follow_move(follower *f, follow_phase phase) {
    if (is_fetching(f->phase) && !is_fetching(phase)) f->fetcher->session_outdated = true;
    f->phase = phase;
    cnk_list_remove(&f->node);
    if (phase < FOLLOW_QUEUES) cnk_list_push_back(&f->fetcher->queues[phase], &f->node);
}

void cnk_follow_halt(follower *f) {
    cnk_follow_move(f, FOLLOW_HALTED);
    if (f->fetcher) cnk_follow_wake(f->fetcher, cnk_follow_now_ns(f->source));
    f->fetcher = NULL;
    f->out_of_range = false;
}

/* Pauses end on a grid, so that partitions share their next requests. */
void cnk_follow_rest(follower *f) {
    const uint64_t pause_ns = cnk_backoff(PAUSE_MIN_MS, f->failures++, PAUSE_MAX_MS) * FOLLOW_MS;
    cnk_follow_halt(f);
    f->phase = FOLLOW_RESTING;
    f->due_ns = (cnk_follow_now_ns(f->source) / pause_ns + 1) * pause_ns;
    cnk_list_push_back(&f->source->resting, &f->node);
    cnk_follow_remind(f->source, f->due_ns);
}

void cnk_follow_rest_in_doubt(follower *f) {
    f->worker->progress.source_end = -1;
    cnk_follow_rest(f);
}

static follow_fetcher *fetcher_of(follow_source *s, int32_t node) {
    const chronik_loop *loop = s->link->loop;
    follow_fetcher *fetcher = cnk_map_get(&s->fetchers, (uint32_t)node);
    if (fetcher) return fetcher;
    fetcher = cnk_calloc(1, sizeof *fetcher);
    if (!fetcher) return NULL;
    fetcher->source = s;
    fetcher->node = node;
    for (size_t i = 0; i < FOLLOW_QUEUES; i++) cnk_list_init(&fetcher->queues[i]);
    if (loop->ops->timer_new(loop->self, s->run, fetcher, &fetcher->timer) == 0 &&
        cnk_map_put(&s->fetchers, (uint32_t)node, fetcher) == 0)
        return fetcher;
    loop->ops->timer_free(loop->self, fetcher->timer);
    cnk_free(fetcher);
    return NULL;
}

void cnk_follow_assign(follower *f, int32_t node) {
    cnk_follow_halt(f);
    f->fetcher = fetcher_of(f->source, node);
    if (!f->fetcher) {
        cnk_follow_rest(f);
        return;
    }
    cnk_follow_move(f, FOLLOW_IN_LEADER);
    cnk_follow_wake(f->fetcher, cnk_follow_now_ns(f->source));
}

void cnk_follow_refused(follower *f, const char *api, int16_t code, const char *right) {
    if (code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED)
        cnk_link_worker_say(f->worker, CNK_LINK_DENIED, "The link's user needs %s on the topic %s at the source", right,
                            f->name.topic);
    else
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING, "The source answers %s with %s (%d)", api,
                            cnk_kafka_error_name(code), code);
    cnk_follow_rest(f);
}

void cnk_follow_fail(follow_fetcher *fetcher, follow_phase phase, cnk_link_state state, const char *why) {
    for (follower *f; (f = cnk_follow_first(fetcher, phase)) != NULL;) {
        /* Only a response of the source can disprove that its topic is gone. */
        if (f->worker->state != CNK_LINK_GONE || state != CNK_LINK_WAITING)
            cnk_link_worker_say(f->worker, state, "%s", why);
        cnk_follow_rest(f);
    }
}
