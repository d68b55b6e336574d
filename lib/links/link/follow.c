/* Following (L3): starts and stops a partition's follower, and runs the fetchers. follow_queue.h has the picture.
 *
 * Invariants
 *  - A fetcher's partitions were checked on its present connection. When that ends, they all rest, and the fetcher ends.
 *  - Only `run` and the last follower's stop free a fetcher.
 *
 * Owner: the link's shard. */
#include <stdio.h>

#include "links/link/follow_check.h"
#include "links/link/follow_copy.h"
#include "links/link/follow_fetch.h"
#include "links/link/follow_status.h"
#include "links/link/follow_tail.h"

enum { LANE = 0x666f6c, ARENA_BYTES = 16384 };
enum { AUDIT_MS = 10000, HOLD_MS = 2000 }; /* so long a partition without room holds up the others */
enum { LOAD_MS = 50 };                     /* between two looks at a follower that reads its last batch */

#define TOO_SLOW ". It may be too slow for the next batch, which must arrive within 15 minutes"

static void run(void *arg);

/* ---- fetchers ------------------------------------------------------------------------------------------------------- */

static void fetcher_free(follow_fetcher *fetcher) {
    const cnk_link *link = fetcher->source->link;
    cnk_kclient_cancel(link->client, &fetcher->call);
    cnk_kclient_disconnect(link->client, fetcher->node, LANE);
    cnk_follow_fetch_release(fetcher);
    link->loop->ops->timer_free(link->loop->self, fetcher->timer);
    cnk_free(fetcher);
}

static void fail_all(follow_fetcher *fetcher, cnk_link_state state, const char *why) {
    for (follow_phase phase = 0; phase < FOLLOW_QUEUES; phase++) cnk_follow_fail(fetcher, phase, state, why);
}

static void fail_call(follow_fetcher *fetcher, const cnk_kclient_call *call) {
    const bool denied = call->status == CHRONIK_ECLUSTERAUTH;
    const bool is_slow =
        call->status == CHRONIK_ETIMEDOUT && fetcher->asked >= FOLLOW_IN_TAIL && fetcher->source->timeouts > 1;

    char why[CNK_LINK_REASON_BYTES];
    snprintf(why, sizeof why, "%.400s%s", call->why, denied ? CNK_LINK_RESTART : is_slow ? TOO_SLOW : "");
    fail_all(fetcher, denied ? CNK_LINK_DENIED : CNK_LINK_WAITING, why);
}

static void on_answer(cnk_kclient_call *call) {
    follow_fetcher *fetcher = call->arg;
    if (fetcher->node != CNK_KCLIENT_ANY_NODE) fetcher->connection = call->connection;
    if (call->status == CHRONIK_ETIMEDOUT && fetcher->asked >= FOLLOW_IN_TAIL) fetcher->source->timeouts++;
    if (call->status != 0)
        fail_call(fetcher, call);
    else if (fetcher->asked >= FOLLOW_IN_FETCH)
        cnk_follow_fetch_answered(fetcher);
    else if (fetcher->asked == FOLLOW_IN_TAIL)
        cnk_follow_tail_answered(fetcher);
    else
        cnk_follow_check_answered(fetcher);
    run(fetcher);
}

/* The queues take turns, so partitions that fail again and again do not stop the fetches. */
static bool choose_queue(follow_fetcher *fetcher) {
    follow_phase phase = fetcher->asked;
    for (int turn = 0; turn <= FOLLOW_IN_FETCH; turn++) {
        phase = phase == FOLLOW_IN_FETCH ? FOLLOW_IN_LEADER : phase + 1;
        fetcher->asked = phase;
        if (cnk_follow_first(fetcher, phase)) return true;
        if (phase == FOLLOW_IN_FETCH && cnk_follow_first(fetcher, FOLLOW_IN_SESSION)) return true;
    }
    return false;
}

static void run(void *arg) {
    follow_fetcher *fetcher = arg;
    follow_source *s = fetcher->source;
    const uint64_t held_until_ns = fetcher->answered_ns + HOLD_MS * FOLLOW_MS;
    if (cnk_kclient_busy(&fetcher->call)) return;
    if (cnk_follow_first(fetcher, FOLLOW_IN_HELD) && cnk_follow_now_ns(s) < held_until_ns) {
        cnk_follow_wake(fetcher, held_until_ns);
        return;
    }
    cnk_follow_fail(fetcher, FOLLOW_IN_HELD, CNK_LINK_WAITING,
                    "The copy cannot be written: this node's disk is slow or full, or the other replicas lag");
    cnk_follow_fetch_release(fetcher);
    if (!choose_queue(fetcher)) {
        cnk_map_remove(&s->fetchers, (uint32_t)fetcher->node);
        fetcher_free(fetcher);
        return;
    }
    fetcher->call = (cnk_kclient_call){
        .node = fetcher->node, .lane = LANE, .only_connection = fetcher->connection, .done = on_answer, .arg = fetcher};
    const int rc = fetcher->asked == FOLLOW_IN_FETCH  ? cnk_follow_fetch_send(fetcher)
                   : fetcher->asked == FOLLOW_IN_TAIL ? cnk_follow_tail_send(fetcher)
                                                      : cnk_follow_check_send(fetcher);
    if (rc != 0) fail_all(fetcher, CNK_LINK_WAITING, "This node is out of memory");
    cnk_arena_reset(&s->arena);
}

/* ---- the source ----------------------------------------------------------------------------------------------------- */

static void on_timer(void *arg) {
    follow_source *s = arg;
    const uint64_t now_ns = cnk_follow_now_ns(s);
    s->timer_ns = UINT64_MAX;
    if (now_ns >= s->audit_ns) {
        s->audit_ns = now_ns + AUDIT_MS * FOLLOW_MS;
        cnk_follow_check_audit(s);
        cnk_arena_reset(&s->arena);
    }
    cnk_follow_remind(s, s->audit_ns);
    CNK_LIST_EACH (it, &s->resting) {
        follower *f = CNK_CONTAINER(it, follower, node);
        if (f->due_ns <= now_ns && !cnk_follow_tail_load(f)) f->due_ns = now_ns + LOAD_MS * FOLLOW_MS;
        if (f->due_ns <= now_ns)
            cnk_follow_assign(f, CNK_KCLIENT_ANY_NODE);
        else
            cnk_follow_remind(s, f->due_ns);
    }
}

static follow_source *source_of(cnk_link *link) {
    if (link->follow) return link->follow;
    follow_source *s = cnk_malloc(sizeof *s);
    if (!s) return NULL;
    *s = (follow_source){.link = link, .run = run, .timer_ns = UINT64_MAX};
    if (link->loop->ops->timer_new(link->loop->self, on_timer, s, &s->timer) != 0) {
        cnk_free(s);
        return NULL;
    }
    cnk_list_init(&s->resting);
    cnk_arena_init(&s->arena, ARENA_BYTES, 0);
    link->follow = s;
    return s;
}

static void free_if_unused(follow_source *s) {
    cnk_link *link = s->link;
    follow_fetcher *fetcher;
    if (s->by_name.count > 0) return;
    for (size_t it = 0; (fetcher = cnk_map_next(&s->fetchers, &it)) != NULL;) fetcher_free(fetcher);
    cnk_kclient_cancel(link->client, &s->audit);
    link->loop->ops->timer_free(link->loop->self, s->timer);
    cnk_map_free(&s->fetchers);
    cnk_map_free(&s->by_name);
    cnk_map_free(&s->by_id);
    cnk_arena_free(&s->arena);
    cnk_free(s);
    link->follow = NULL;
}

/* ---- followers ------------------------------------------------------------------------------------------------------ */

static void changed(cnk_link_worker *w) {
    follower *f = w->own;
    const cnk_link_settings *settings = &w->link->settings;
    if (f->state.diverged_at >= 0) {
        cnk_follow_copy_diverged(f, f->state.diverged_at);
    } else if (f->state.stop != FOLLOW_STOP_NONE) {
        cnk_follow_copy_stop(f, f->state.stop, f->state.stop_skip_to);
    } else if (f->unreadable) {
        cnk_link_worker_say(w, CNK_LINK_DAMAGED, "A later release has written the copy's state. Upgrade this node");
    } else if (!cnk_follow_mark_is_matched(w->topic, settings)) {
        cnk_link_worker_say(w, CNK_LINK_UNCONFIGURED,
                            "The link's `follow` does not match the topic. Add it there, or promote the copy");
        cnk_follow_halt(f);
    } else if (settings->paused) {
        cnk_link_worker_set(w, CNK_LINK_PAUSED);
        cnk_follow_halt(f);
    } else if (f->phase == FOLLOW_HALTED) {
        f->failures = f->damages = 0;
        f->at_old_format = false;
        cnk_link_worker_set(w, CNK_LINK_STARTING);
        cnk_follow_rest(f);
    }
}

static int start(cnk_link_worker *w) {
    follow_source *s = source_of(w->link);
    follower *f = s ? cnk_malloc(sizeof *f) : NULL;
    int rc = CHRONIK_ENOMEM;
    if (f) {
        *f = (follower){.worker = w, .source = s, .phase = FOLLOW_HALTED};
        f->name.partition = f->id.partition = w->number;
        snprintf(f->name.topic, sizeof f->name.topic, "%s", w->topic);
        f->id.topic = cnk_follow_mark_id(cnk_follow_topic(f));
        rc = cnk_follow_register(f);
    }
    if (rc != 0) {
        cnk_free(f);
        if (s) free_if_unused(s);
        return rc;
    }
    w->own = f;
    cnk_follow_copy_load(f);
    changed(w);
    return 0;
}

static void stop(cnk_link_worker *w) {
    follower *f = w->own;
    cnk_follow_halt(f);
    cnk_follow_tail_stop(f);
    cnk_follow_unregister(f);
    free_if_unused(f->source);
    cnk_free(f);
}

static void moved(cnk_link_worker *w) { cnk_follow_copy_moved(w->own); }

static int command(cnk_link_worker *w, const cnk_link_command *c, char text[CNK_LINK_REASON_BYTES]) {
    if (c->verb != CNK_LINK_SKIP) {
        snprintf(text, CNK_LINK_REASON_BYTES, "A copy goes on at its end. You can " FOLLOW_DELETE);
        return c->verb == CNK_LINK_RESET ? CHRONIK_EINVAL : CHRONIK_ENOTFOUND;
    }
    const int rc = cnk_follow_copy_skip(w->own, text);
    if (rc != 0) return rc;
    cnk_follow_halt(w->own);
    changed(w);
    return 0;
}

const cnk_link_direction cnk_link_follow = {.start = start,
                                            .stop = stop,
                                            .moved = moved,
                                            .changed = changed,
                                            .describe = cnk_follow_status_describe,
                                            .command = command};
