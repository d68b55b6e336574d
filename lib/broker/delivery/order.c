/* See order.h. */
#include "broker/delivery/order.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/base/siphash.h"

enum {
    MALLOC_BYTES = 16,  /* that the allocator adds to a key or a run */
    KEPT_CAPACITY = 256 /* entries of an empty index */
};

/* ---- keys ------------------------------------------------------------------------------------------------------- */

static void key_free(cnk_order_key *key) {
    for (cnk_order_run *run = key->run.next, *next; run; run = next) {
        next = run->next;
        cnk_free(run);
    }
    cnk_free(key);
}

static void heads_free(cnk_order_heads *heads) {
    for (size_t i = 0; i < heads->count; i++) key_free(heads->at[i].key);
    cnk_free(heads->at);
    *heads = (cnk_order_heads){0};
}

void cnk_delivery_order_free(cnk_order *order) {
    heads_free(&order->free);
    heads_free(&order->held);
    cnk_map_free(&order->keys);
    *order = (cnk_order){0};
}

uint64_t cnk_delivery_order_bytes(const cnk_order *order) {
    const uint64_t keys = order->free.count + order->held.count;
    return keys * (sizeof(cnk_order_key) + MALLOC_BYTES) +
           ((uint64_t)order->runs - keys) * (sizeof(cnk_order_run) + MALLOC_BYTES) +
           order->keys.capacity * sizeof(cnk_map_slot) +
           (order->free.capacity + order->held.capacity) * sizeof(cnk_order_head);
}

uint64_t cnk_delivery_order_hash(const cnk_order *order, cnk_text key) {
    return cnk_siphash_of(order->secret, key.p, key.len).part[0];
}

/* Returns the first offset from this one on that is not finished. */
static int64_t first_unfinished(const cnk_delivery_window *w, int64_t offset) {
    if (offset < w->start) offset = w->start;
    for (const cnk_window_span *s; (s = cnk_delivery_window_span_at(w, offset)) && s->state == CNK_SHARE_ACKNOWLEDGED;)
        offset = s->last + 1;
    return offset;
}

/* Moves the key's head past its finished offsets. Returns false if none is left. */
static bool pass_finished(cnk_order *order, const cnk_delivery_window *w, cnk_order_key *key) {
    for (cnk_order_run *run = &key->run;;) {
        const int64_t unfinished = first_unfinished(w, run->first);
        const int64_t passed = (unfinished <= run->last ? unfinished : run->last + 1) - run->first;
        run->first += passed;
        key->jobs -= passed;
        order->jobs -= passed;
        if (passed > 0) key->skipped = false;
        if (run->first <= run->last) return true;

        cnk_order_run *next = run->next;
        order->runs--;
        if (next == NULL) return false;

        *run = *next;
        if (key->last_run == next) key->last_run = run;
        cnk_free(next);
    }
}

static bool has_lock_behind(const cnk_delivery_window *w, const cnk_order_key *key) {
    for (const cnk_order_run *run = &key->run; run && run->first <= key->last_locked; run = run->next) {
        const cnk_window_span *s;
        for (int64_t offset = run->first; offset <= run->last && (s = cnk_delivery_window_span_at(w, offset));
             offset = s->last + 1)
            if (s->state == CNK_SHARE_ACQUIRED) return true;
    }
    return false;
}

static cnk_share_key_state state_of(const cnk_delivery_window *w, cnk_order_key *key) {
    const cnk_window_span *s = cnk_delivery_window_span_at(w, key->run.first);
    if (s && s->state == CNK_SHARE_ARCHIVING)
        return key->kind != CNK_ORDER_KEYED || key->skipped || w->rules.skips_failed ? CNK_KEY_LEAVING
                                                                                     : CNK_KEY_STOPPED;

    key->skipped = false;
    if (key->last_locked > 0 && !has_lock_behind(w, key)) key->last_locked = 0;
    if (key->last_locked > 0 || (s && s->state == CNK_SHARE_ACQUIRED)) return CNK_KEY_RUNNING;
    return s && s->due_ms != 0 ? CNK_KEY_DELAYED : CNK_KEY_WAITING;
}

/* ---- entries ---------------------------------------------------------------------------------------------------- */

static void heap_push(cnk_order_heads *heap, cnk_order_head head) {
    size_t i = heap->count++;
    for (; i > 0 && heap->at[(i - 1) / 2].offset > head.offset; i = (i - 1) / 2) heap->at[i] = heap->at[(i - 1) / 2];
    heap->at[i] = head;
}

static void heap_pop(cnk_order_heads *heap) {
    const cnk_order_head last = heap->at[--heap->count];
    size_t i = 0;
    for (size_t child = 1; child < heap->count; i = child, child = 2 * i + 1) {
        child += child + 1 < heap->count && heap->at[child + 1].offset < heap->at[child].offset;
        if (last.offset < heap->at[child].offset) break;
        heap->at[i] = heap->at[child];
    }
    heap->at[i] = last;
}

static void count_state(cnk_order *order, cnk_share_key_state state, int change) {
    if (state == CNK_KEY_STOPPED) order->stopped += change;
    if (state == CNK_KEY_LEAVING) order->leaving += change;
}

/* Gives a key without an entry its new one, or frees it if all its jobs are finished. */
static void place(cnk_order *order, const cnk_delivery_window *w, cnk_order_key *key) {
    if (!pass_finished(order, w, key)) {
        CNK_ASSERT(key->jobs == 0);
        if (key->kind == CNK_ORDER_KEYED) (void)cnk_map_remove(&order->keys, key->hash);
        cnk_free(key);
        return;
    }

    const cnk_order_head head = {key->run.first, key, state_of(w, key)};
    CNK_ASSERT(order->free.count < order->free.capacity && order->held.count < order->held.capacity);
    count_state(order, head.state, 1);
    if (head.state == CNK_KEY_WAITING)
        heap_push(&order->free, head);
    else
        order->held.at[order->held.count++] = head;
}

/* ---- growing ---------------------------------------------------------------------------------------------------- */

static int reserve_entry(cnk_order *order) {
    const size_t keys = order->free.count + order->held.count + 1;
    const int rc = cnk_array_reserve((void **)&order->free.at, &order->free.capacity, keys, sizeof(cnk_order_head));
    return rc ? rc : cnk_array_reserve((void **)&order->held.at, &order->held.capacity, keys, sizeof(cnk_order_head));
}

static int add_key(cnk_order *order, const cnk_delivery_window *w, cnk_order_kind kind, uint64_t hash) {
    cnk_order_key *key = reserve_entry(order) == 0 ? cnk_malloc(sizeof *key) : NULL;
    if (key == NULL || (kind == CNK_ORDER_KEYED && cnk_map_put(&order->keys, hash, key) != 0)) {
        cnk_free(key);
        return CHRONIK_ENOMEM;
    }

    *key = (cnk_order_key){
        .hash = hash, .run = {order->end, order->end, NULL}, .last_run = &key->run, .jobs = 1, .kind = (uint8_t)kind};
    order->runs++;
    order->keyless += kind == CNK_ORDER_KEYLESS;
    place(order, w, key);
    return 1;
}

static int add_behind(cnk_order *order, const cnk_delivery_window *w, cnk_order_key *key) {
    if (key->last_run->last + 1 < order->end) {
        cnk_order_run *run = cnk_malloc(sizeof *run);
        if (run == NULL) return CHRONIK_ENOMEM;

        *run = (cnk_order_run){.first = order->end};
        key->last_run->next = run;
        key->last_run = run;
        order->runs++;
    }

    const cnk_window_span *s = cnk_delivery_window_span_at(w, order->end);
    if (s && s->state == CNK_SHARE_ACQUIRED) key->last_locked = order->end;
    key->last_run->last = order->end;
    key->jobs++;
    return 0;
}

int cnk_delivery_order_add(cnk_order *order, const cnk_delivery_window *w, cnk_order_kind kind, cnk_text key) {
    CNK_ASSERT(first_unfinished(w, order->end) == order->end);
    const uint64_t hash = kind == CNK_ORDER_KEYED ? cnk_delivery_order_hash(order, key) : 0;
    cnk_order_key *known = kind == CNK_ORDER_KEYED ? cnk_map_get(&order->keys, hash) : NULL;

    const int rc = known ? add_behind(order, w, known) : add_key(order, w, kind, hash);
    if (rc < 0) return rc;

    order->jobs++;
    order->end = first_unfinished(w, order->end + 1);
    return rc;
}

/* ---- following the window --------------------------------------------------------------------------------------- */

void cnk_delivery_order_advance(cnk_order *order, const cnk_delivery_window *w) {
    order->end = first_unfinished(w, order->end);

    while (order->free.count > 0) {
        const cnk_order_head top = order->free.at[0];
        if (first_unfinished(w, top.offset) == top.offset && state_of(w, top.key) == CNK_KEY_WAITING) return;

        heap_pop(&order->free);
        place(order, w, top.key);
    }
}

/* An idle queue gives the memory of a large index back. */
static void shrink_if_empty(cnk_order *order) {
    if (order->runs > 0 || order->free.capacity <= KEPT_CAPACITY) return;

    CNK_ASSERT(order->jobs == 0 && order->stopped == 0 && order->leaving == 0 && order->keys.count == 0);
    heads_free(&order->free);
    heads_free(&order->held);
    cnk_map_free(&order->keys);
}

void cnk_delivery_order_review(cnk_order *order, const cnk_delivery_window *w, cnk_window_range changed) {
    /* From the back, since an entry that stays held goes to the back again. */
    for (size_t i = order->held.count; i-- > 0;) {
        const cnk_order_head head = order->held.at[i];
        const bool may_have_changed = head.offset >= changed.first && head.offset <= changed.last;
        if (!may_have_changed && (head.state != CNK_KEY_RUNNING || head.key->last_locked == 0)) continue;

        const bool has_failed = head.state == CNK_KEY_STOPPED || head.state == CNK_KEY_LEAVING;
        if (has_failed && head.key->kind != CNK_ORDER_KEYLESS && first_unfinished(w, head.offset) > head.offset)
            cnk_counter_add(&w->stats[CNK_QUEUE_BREAKS], 1);

        order->held.at[i] = order->held.at[--order->held.count];
        count_state(order, head.state, -1);
        place(order, w, head.key);
    }

    cnk_delivery_order_advance(order, w);
    shrink_if_empty(order);
}

int64_t cnk_delivery_order_skip_below(cnk_order *order, const cnk_delivery_window *w, int64_t offset) {
    const int64_t stopped = order->stopped;
    for (size_t i = 0; i < order->held.count; i++) {
        const cnk_order_head *head = &order->held.at[i];
        if (head->state == CNK_KEY_STOPPED && head->offset < offset) head->key->skipped = true;
    }

    cnk_delivery_order_review(order, w, (cnk_window_range){0, offset - 1});
    return stopped - order->stopped;
}

int64_t cnk_delivery_order_next(const cnk_order *order, const cnk_delivery_window *w) {
    return order->free.count > 0 && w->totals.locked_end <= order->end ? order->free.at[0].offset : CNK_WINDOW_NEVER;
}
