/* cnk_broker_share on the caller's shard: sends the call on its tours, and waits between them. See call.h. */
#include "broker/delivery/call.h"

#include "broker/delivery/forward.h"
#include "broker/delivery/keys.h"
#include "broker/delivery/visit.h"
#include "broker/shard/route.h"
#include "broker/shard/slowness.h"
#include "platform/base/mem.h"
#include "replication/meta/group_settings.h"

#define NS_OF_MS UINT64_C(1000000)
enum { PATIENCE_MS = 1000 }; /* with a part that waits for its state, a read or a majority */

_Static_assert(CNK_BROKER_SHARDS_MAX <= 64, "a bit for each");

static void advance(cnk_delivery_call *c);

/* ---- tours ------------------------------------------------------------------------------------------------------ */

/* True: the call is at that shard already. False: it is on its way, and this shard must leave the tour alone. */
static bool go_to(cnk_delivery_call *c, cnk_shard *shard) {
    if (c->tour.at == shard) return true;
    c->tour.at = shard;
    shard->loop->ops->post(shard->loop->self, &c->tour.post);
    return false;
}

/* True: the tour is over, and this is its home. */
static bool travel(cnk_delivery_call *c) {
    const cnk_broker *broker = c->shard->broker;
    for (; c->tour.visited < broker->shard_count; c->tour.visited++) {
        const size_t index = (c->first_owner + c->tour.visited) % broker->shard_count;
        if (!(c->owners >> index & 1)) continue;
        if (!go_to(c, &broker->shards[index])) return false;
        cnk_delivery_visit(c);
    }
    if (!go_to(c, c->shard)) return false;
    c->home.touring = false;
    return true;
}

static void arrived(chronik_post *post) {
    cnk_delivery_call *c = CNK_CONTAINER(post, cnk_delivery_call, tour.post);
    if (travel(c)) advance(c);
}

/* Returns as `travel`. */
static bool tour(cnk_delivery_call *c, cnk_delivery_step step) {
    const uint64_t now = cnk_shard_now_ns(c->shard);
    if (step != c->step) c->home.blocked_until_ns = 0;
    const bool late = c->home.blocked_until_ns != 0 && now >= c->home.blocked_until_ns;
    c->step = step;
    c->tour = (struct cnk_delivery_tour){.post.run = arrived,
                                         .at = c->shard,
                                         .expired = now >= c->home.until_ns,
                                         .impatient = late,
                                         .give_up = c->home.canceled ? CHRONIK_ECANCELED
                                                    : late           ? CHRONIK_ETIMEDOUT
                                                                     : 0};
    c->home.touring = true;
    c->home.woken = false;
    return travel(c);
}

/* ---- between tours ---------------------------------------------------------------------------------------------- */

static bool fetches(const cnk_share_op *op) {
    for (size_t i = 0; i < op->part_count && !op->describe; i++)
        if (op->parts[i].fetch) return op->watch || op->keys.action || op->records_max > 0;
    return false;
}

/* A call that has waited must not take records that its user may read no longer. */
static bool has_lost_rights(const cnk_delivery_call *c) {
    const cnk_share_op *op = c->op;
    const cnk_right right = cnk_delivery_right(op);
    if (c->rights_version == c->shard->image->version) return false;
    for (size_t i = 0; i < op->part_count; i++)
        if (cnk_shard_route_is_denied(c->shard, op->context, right, &op->parts[i].route)) return true;
    return !cnk_shard_may_use(op->context, right, CNK_RESOURCE_GROUP, op->group);
}

static bool taking_is_over(const cnk_delivery_call *c) {
    if (has_lost_rights(c)) return true;
    return c->records > 0 || c->home.canceled || ((c->news || c->tour.expired) && !c->tour.blocked);
}

/* False: the call must go on at once. */
static bool rest(cnk_delivery_call *c) {
    const uint64_t most_ms = c->step == CNK_DELIVERY_TAKE ? PATIENCE_MS : CNK_SHARE_COMMIT_MS;
    if (!c->tour.blocked && !c->tour.impatient)
        c->home.blocked_until_ns = 0;
    else if (c->home.blocked_until_ns == 0)
        c->home.blocked_until_ns = cnk_shard_now_ns(c->shard) + (most_ms + cnk_shard_slowness_ms(c->shard)) * NS_OF_MS;
    if (c->home.woken) return false;
    const uint64_t at_ns = c->tour.blocked ? c->home.blocked_until_ns : c->home.until_ns;
    cnk_shard_deadline_clear(c->shard, &c->home.deadline);
    if (cnk_shard_deadline_set(c->shard, &c->home.deadline, at_ns) != 0) c->home.canceled = true;
    return !c->home.canceled;
}

static void finish(cnk_delivery_call *c) {
    cnk_shard *shard = c->shard;
    if (atomic_load(&c->waking)) return; /* the wake's arrival finishes it */
    cnk_shard_deadline_clear(shard, &c->home.deadline);
    c->home.done = true;
    if (!c->home.starting) c->op->done(c->op);
    cnk_shard_release(shard);
}

static void advance(cnk_delivery_call *c) {
    cnk_delivery_step next;
    do {
        next = c->step;
        if (next == CNK_DELIVERY_BEGIN) {
            next = fetches(c->op) ? CNK_DELIVERY_TAKE : CNK_DELIVERY_SETTLE;
        } else if (next == CNK_DELIVERY_TAKE && taking_is_over(c)) {
            next = CNK_DELIVERY_SETTLE;
        } else if (next == CNK_DELIVERY_SETTLE && !c->tour.blocked) {
            finish(c);
            return;
        } else if (rest(c)) {
            return;
        }
    } while (tour(c, next));
}

static void rouse(cnk_delivery_call *c) {
    c->home.woken = true;
    if (!c->home.touring && !c->home.done) advance(c);
}

static void on_deadline(cnk_deadline *deadline) { rouse(CNK_CONTAINER(deadline, cnk_delivery_call, home.deadline)); }

static void on_wake(chronik_post *post) {
    cnk_delivery_call *c = CNK_CONTAINER(post, cnk_delivery_call, wake);
    atomic_store(&c->waking, false);
    rouse(c);
}

/* On the queue's shard. */
static void wake(cnk_queue_waiter *waiter) {
    const cnk_delivery_part *part = CNK_CONTAINER(waiter, cnk_delivery_part, waiter);
    cnk_delivery_call *c = part->call;
    const chronik_loop *loop = c->shard->loop;
    if (!atomic_exchange(&c->waking, true))
        (part->owner == c->shard ? loop->ops->defer : loop->ops->post)(loop->self, &c->wake);
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

/* c->parts are in the order of their turns. */
static void route_parts(cnk_delivery_call *c, cnk_right right) {
    const cnk_share_op *op = c->op;
    for (size_t i = 0; i < op->part_count; i++) {
        cnk_share_part *asked = &op->parts[(op->first + i) % op->part_count];
        const cnk_meta_topic *topic;
        c->parts[i] = (cnk_delivery_part){.call = c, .asked = asked, .waiter.wake = wake};
        if (op->keys.action) asked->fetch = asked->fresh = true;
        asked->error = cnk_shard_route_find(c->shard, op->context, right, &asked->route, &topic);
        if (asked->error != 0) {
            asked->ack_error = asked->ack_count > 0 ? asked->error : 0;
            c->news |= asked->error != asked->known_error;
            continue;
        }
        c->parts[i].owner = asked->route.owner;
        if (c->owners == 0) c->first_owner = asked->route.owner->index;
        c->owners |= UINT64_C(1) << asked->route.owner->index;
    }
}

static int check_keys(const cnk_share_op *op, bool is_ordered) {
    const cnk_share_keys *keys = &op->keys;
    if (keys->action == CNK_KEYS_NONE) return 0;
    if (op->part_count != 1 || op->describe || op->watch) return CHRONIK_EINVAL;
    if (keys->action == CNK_KEYS_SKIP && keys->key.p == NULL && !keys->has_offset) return CHRONIK_EINVAL;
    return is_ordered ? 0 : CHRONIK_EINVALIDCONFIG;
}

int cnk_broker_share(cnk_shard *shard, cnk_share_op *op) {
    const cnk_right right = cnk_delivery_right(op);
    const cnk_group_settings settings = cnk_meta_group_settings(shard->image, op->group);
    op->call = NULL;
    op->forward = NULL;
    op->next = op->first;
    op->lock_ms = settings.lock_ms;
    if (shard->stopping) return CHRONIK_ESHUTDOWN;
    if (op->part_count > CNK_FETCH_PARTS_MAX) return CHRONIK_ETOOLARGE;
    int rc = cnk_request_forward_needs(op->context, right, CNK_RESOURCE_GROUP, op->group);
    if (rc == 0) rc = check_keys(op, settings.ordered);
    if (rc != 0) return rc;
    if (cnk_request_forwards(shard, op->context) && op->part_count == 1 &&
        !cnk_broker_is_led_here(shard, &op->parts->route))
        return cnk_delivery_forward(shard, op);
    cnk_delivery_call *c = cnk_calloc(1, sizeof *c + op->part_count * sizeof *c->parts);
    if (c == NULL) return CHRONIK_ENOMEM;
    op->call = c;
    c->op = op;
    c->shard = shard;
    c->tenant = op->context ? op->context->tenant : 0;
    c->rights_version = shard->image->version;
    c->wake.run = on_wake;
    c->home.deadline.fire = on_deadline;
    if (op->max_wait_ms > 0) c->home.until_ns = cnk_shard_now_ns(shard) + (uint64_t)op->max_wait_ms * NS_OF_MS;
    route_parts(c, right);
    cnk_shard_hold(shard);
    c->home.starting = true;
    if (tour(c, CNK_DELIVERY_BEGIN)) advance(c);
    c->home.starting = false;
    return c->home.done ? CNK_DONE : CNK_PENDING;
}

void cnk_broker_share_cancel(cnk_share_op *op) {
    if (op->forward) cnk_request_forward_cancel(op->forward);
    if (op->call == NULL) return;
    op->call->home.canceled = true;
    rouse(op->call);
}

void cnk_broker_share_hurry(cnk_share_op *op) {
    if (op->call == NULL || op->call->home.until_ns == 0) return;
    op->call->home.until_ns = 0;
    rouse(op->call);
}

void cnk_broker_share_end(cnk_share_op *op) {
    cnk_delivery_call *c = op->call;
    if (op->forward) cnk_delivery_forward_end(op);
    for (size_t i = 0; c && i < op->part_count; i++) {
        cnk_delivery_part *part = &c->parts[i];
        for (size_t n = 0; n < part->block_count; n++) cnk_delivery_block_unref(c->shard, part->blocks[n]);
        cnk_free(part->asked->acquired);
        cnk_free(part->asked->slices);
        cnk_writer_free(&part->cut.out);
        cnk_delivery_keys_free(part->asked);
        cnk_free((void *)(uintptr_t)part->asked->counts.letter_why.p);
        cnk_free((void *)(uintptr_t)part->asked->counts.trouble.p);
    }
    cnk_free(c);
    op->call = NULL;
}
