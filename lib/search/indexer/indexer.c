/* The index of searchable topics: which partitions there are, and which has its turn.
 *
 *     metadata changed, or time for a look ─► partitions with news are due ─► one after the other has a turn, which may begin a build
 *     or a merge ─► none is due, and all work has ended: memory is given back, until the next look
 *
 * It reads as a consumer does that reads committed records, and works on the lane IDLE. Where no topic is searchable there is nothing but a timer
 * that is off. Owner: shard 0's thread. */
#include "search/indexer/indexer.h"

#include <stdio.h>

#include "node/runtime/runtime.h"
#include "platform/base/backoff.h"
#include "platform/base/mem.h"
#include "replication/meta/roles.h"
#include "search/indexer/budget.h"
#include "search/indexer/build.h"
#include "search/indexer/cache.h"
#include "search/indexer/copy_receive.h"
#include "search/indexer/coverage.h"
#include "search/indexer/files.h"
#include "search/indexer/gaps.h"
#include "search/indexer/jobs.h"
#include "search/indexer/schedule.h"
#include "search/indexer/work.h"

enum { DISK_LOOKS = 5 }; /* the disk is measured after so many times cnk_index_look_ms at the latest */

static void next_turn(cnk_indexer *x);

/* ---- partitions --------------------------------------------------------------------------------------------------------- */

/* An earlier look stays, or frequent changes of the metadata would put it off for ever. */
static void look_in(cnk_indexer *x, uint64_t ms) {
    const chronik_loop *loop = cnk_indexer_loop(x);
    const uint64_t ns = loop->ops->now_ns(loop->self) + ms * 1000000u;
    if (x->look_ns != 0 && x->look_ns <= ns) return;
    x->look_ns = ns;
    loop->ops->timer_set(loop->self, x->timer, ns);
}

static index_part *part_of(cnk_indexer *x, const cnk_meta_topic *topic, int32_t partition) {
    const index_key key = {topic->id, partition};
    index_part *part = cnk_map_get_bytes(&x->parts, &key, sizeof key);
    if (part) return part;
    part = cnk_calloc(1, sizeof *part + topic->name_len + 1);
    if (!part) return NULL;
    part->key = key;
    part->list_due = true;
    memcpy(part->topic, topic->name, topic->name_len);
    cnk_list_init(&part->works);
    cnk_list_init(&part->found);
    cnk_list_init(&part->unwanted);
    if (cnk_map_put_bytes(&x->parts, &part->key, sizeof part->key, part) == 0) return part;
    cnk_free(part);
    return NULL;
}

static void part_empty(cnk_indexer *x, index_part *part) {
    cnk_indexer_uncover(x, part, true);
    for (cnk_list *l; (l = cnk_list_pop_front(&part->found));) cnk_list_push_back(&x->dead, l);
    cnk_indexer_splits_free(&part->unwanted);
}

/* Its topic is deleted or is not searchable any more, or this node has no replica of it any more. */
static void part_free(cnk_indexer *x, index_part *part) {
    cnk_map_remove_bytes(&x->parts, &part->key, sizeof part->key);
    cnk_list_remove(&part->link);
    part_empty(x, part);
    cnk_free(part);
}

/* True: its leader has something to index, or to try again. */
static bool take_news(const cnk_indexer *x, index_part *part, const cnk_meta_leader *leader, uint64_t now_ns) {
    const uint64_t messages =
        x->dedicated ? (uint64_t)atomic_load(&leader->high_watermark) : cnk_counter_get(&leader->messages_in);
    const uint64_t bytes = cnk_counter_get(&leader->bytes_in);
    if (part->looked && (part->messages == messages || !part->leads)) return false;
    /* Records may have become larger; compressed ones say little. */
    if (part->record_bytes > 0 && messages > part->messages &&
        (bytes - part->bytes) / (messages - part->messages) > part->record_bytes)
        part->record_bytes = (bytes - part->bytes) / (messages - part->messages);
    part->fresh |= part->messages != messages;
    if (part->messages != messages || part->news_ns == 0) part->news_ns = now_ns;
    part->messages = messages;
    part->bytes = bytes;
    part->looked = true;
    return true;
}

/* A query node keeps the index through a restart or a short lag. The partition's leader scans meanwhile. */
static cnk_leader index_leader(const cnk_indexer *x, index_part *part, const cnk_meta_topic *topic) {
    const cnk_shard *shard = x->rt->shards[0].broker;
    const cnk_voter *query = cnk_meta_query_node(cnk_shard_image(shard), topic, part->key.partition);
    if (query && cnk_shard_query_searcher(shard, topic, part->key.partition) >= 0) {
        part->query_node = query->node;
        part->query_until_ns = cnk_indexer_now_ns(x) + INDEX_QUERY_VISITS * cnk_indexer_visit_ms() * 1000000u;
    }
    if (query && query->node == part->query_node && cnk_indexer_now_ns(x) < part->query_until_ns)
        return (cnk_leader){query->node, -1};
    return cnk_leader_of(topic->partitions[part->key.partition].leader);
}

/* Without news, too, records expire and go to the store, and a leader elsewhere uploads splits. */
static void look_at(cnk_indexer *x, index_part *part, const cnk_meta_topic *topic) {
    const cnk_meta_leader *leader = topic->partitions[part->key.partition].leader;
    const cnk_leader now = index_leader(x, part, topic);
    const uint64_t now_ns = cnk_indexer_loop(x)->ops->now_ns(cnk_indexer_loop(x)->self);
    part->round = x->round;
    if (cnk_list_linked(&part->link) || part == x->now) return;
    if (now.id != part->leader.id || now.epoch != part->leader.epoch || part->retired == topic->settings.searchable) {
        part->looked = false;
        part->list_due = true;
        cnk_indexer_copy_reset(part);
    }
    part->leader = now;
    cnk_indexer_leads_set(x, part, now.id == x->rt->identity.node_id);
    part->retired = !topic->settings.searchable;
    part->compacted = topic->settings.compact;
    const bool tail_is_due = part->visited_ns < part->tail_due_ns && now_ns >= part->tail_due_ns;
    if (take_news(x, part, leader, now_ns))
        x->look_ms = cnk_index_look_ms + x->parts.count; /* looking at 10,000 takes a millisecond */
    else if (now_ns - part->visited_ns < cnk_indexer_visit_ms() * 1000000u && !tail_is_due)
        return;
    else if (!part->leads && ++part->visits % INDEX_LIST_VISITS == 0)
        part->list_due = true;
    part->visited_ns = now_ns;
    cnk_list_push_back(&x->due, &part->link);
}

static bool is_led_here(const cnk_indexer *x, const cnk_meta_partition *p) {
    return cnk_leader_of(p->leader).id == x->rt->identity.node_id;
}

/* As its leader, or as its query node. */
static bool may_index(const cnk_indexer *x, const cnk_meta_topic *topic, int32_t partition) {
    return is_led_here(x, &topic->partitions[partition]) ||
           (x->dedicated && cnk_shard_query_holds(x->rt->shards[0].broker, topic, partition));
}

static bool is_here(const cnk_indexer *x, const cnk_meta_topic *topic, int32_t partition) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    for (size_t i = 0; i < p->replica_count; i++)
        if (p->replicas[i] == x->rt->identity.node_id) return true;
    return may_index(x, topic, partition);
}

/* A leader deletes the objects of a topic that is not searchable any more, before it forgets the partition. */
static bool has_objects_left(const cnk_indexer *x, const index_part *part, const cnk_meta_topic *topic) {
    return is_led_here(x, &topic->partitions[part->key.partition]) && part->listings > 0 &&
           (!part->retired || part->list_due || !cnk_list_empty(&part->unwanted) || !cnk_list_empty(&part->found));
}

static size_t count_led(const cnk_indexer *x, const cnk_meta_topic *topic) {
    size_t led = 0;
    for (int32_t p = 0; p < topic->partition_count; p++) led += may_index(x, topic, p);
    return led;
}

/* True: there is a searchable topic. */
static bool look_at_all(cnk_indexer *x) {
    const cnk_view view = cnk_shard_view_of(x->rt->shards[0].broker, &cnk_indexer_context);
    size_t it = 0;
    bool any = false;
    x->round++;
    cnk_indexer_dedicate(x, cnk_shard_is_query_node(x->rt->shards[0].broker));
    if (!x->working) x->target = cnk_shard_store_target(x->rt->shards[0].broker);
    for (const cnk_meta_topic *topic; (topic = cnk_shard_view_next(&view, &it));) {
        if (!topic->settings.searchable || topic->internal) continue;
        const uint64_t tail_bytes = cnk_indexer_tail_share(count_led(x, topic));
        any = true;
        for (int32_t p = 0; p < topic->partition_count; p++) {
            index_part *part = is_here(x, topic, p) ? part_of(x, topic, p) : NULL;
            if (!part) continue;
            part->tail_bytes = tail_bytes;
            look_at(x, part, topic);
        }
    }
    return any;
}

static void forget_others(cnk_indexer *x) {
    cnk_list others; /* the map must not change while it is walked */
    size_t it = 0;
    cnk_list_init(&others);
    for (index_part *part; (part = cnk_map_next(&x->parts, &it));) {
        if (part->round == x->round || part == x->now || !cnk_list_empty(&part->works)) continue;
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(x->rt->shards[0].broker), &part->key.topic);
        if (topic && !topic->settings.searchable && has_objects_left(x, part, topic)) {
            look_at(x, part, topic);
            continue;
        }
        cnk_list_remove(&part->link);
        cnk_list_push_back(&others, &part->link);
    }
    for (cnk_list *l; (l = cnk_list_pop_front(&others));) part_free(x, CNK_CONTAINER(l, index_part, link));
}

/* Any topic may fill the disk, so an index that has to give way looks often. A query node waits for its replicas. */
static uint64_t look_ms_max(const cnk_indexer *x) {
    const uint64_t soon_ms = DISK_LOOKS * cnk_index_look_ms + x->parts.count;
    return x->dedicated || (x->disk.elastic && x->bytes > 0) ? soon_ms : cnk_indexer_visit_ms();
}

static void look(void *arg) {
    cnk_indexer *x = arg;
    x->look_ns = 0;
    if (atomic_load(&x->stopped)) return;
    x->look_ms = cnk_backoff(x->look_ms, 1, look_ms_max(x));
    x->crowded = x->store_down = false;
    const bool any = look_at_all(x);
    forget_others(x);
    cnk_indexer_cache_sweep(x);
    if (any || x->parts.count > 0) look_in(x, x->look_ms);
    if (x->work_count > 0) cnk_indexer_pace(x); /* a merge is one long job */
    x->disk.due = x->parts.count > 0;
    if (x->disk.due || !cnk_list_empty(&x->dead) || !x->found) cnk_indexer_wake(x);
}

static void look_soon(cnk_indexer *x, index_part *part) {
    if (!part || atomic_load(&x->stopped)) return;
    part->looked = false;
    look_in(x, cnk_index_look_ms);
}

void cnk_indexer_damaged(cnk_indexer *x, const index_key *key) {
    cnk_counter_add(&x->damaged, 1);
    look_soon(x, cnk_map_get_bytes(&x->parts, key, sizeof *key));
}

void cnk_indexer_mismatched(cnk_indexer *x, const index_key *key, index_split *split) {
    index_part *part = cnk_map_get_bytes(&x->parts, key, sizeof *key);
    split->stale = true;
    if (part) part->record_bytes = 0; /* other schemas give records another size */
    look_soon(x, part);
}

/* ---- turns -------------------------------------------------------------------------------------------------------------- */

static void rest(cnk_indexer *x) {
    x->turning = false;
    if (x->work_count > 0) return;
    cnk_indexer_builds_free(x);
    x->working = false;
    atomic_fetch_sub(&x->rt->calls_open, 1);
}

/* Files of an earlier start go to their partitions. After a crash one may have been merged of others. */
static void found_read(cnk_indexer *x) {
    x->found = true;
    for (cnk_list *l; (l = cnk_list_pop_front(&x->handed));) {
        index_split *split = CNK_CONTAINER(l, index_split, link);
        const index_key key = {split->place.topic, split->place.partition};
        index_part *part = cnk_map_get_bytes(&x->parts, &key, sizeof key);
        if (part)
            cnk_indexer_found(part, split);
        else
            cnk_list_push_back(&x->dead, &split->link);
    }
    cnk_indexer_then(x, next_turn);
}

static void measured(cnk_indexer *x) {
    cnk_indexer_budget_set(x);
    cnk_indexer_shrink(x);
    cnk_indexer_then(x, next_turn);
}

static void next_turn(cnk_indexer *x) {
    x->now = NULL;
    cnk_indexer_works_apply(x);
    if (atomic_load(&x->stopped)) {
        rest(x);
    } else if (!x->found) {
        cnk_indexer_read_found(x, found_read);
    } else if (!cnk_list_empty(&x->dead)) {
        cnk_indexer_delete_dead(x, next_turn);
    } else if (x->disk.due) {
        cnk_indexer_budget_measure(x, measured);
    } else if (!cnk_list_empty(&x->due) && cnk_indexer_has_thread(x)) {
        x->now = CNK_CONTAINER(cnk_list_pop_front(&x->due), index_part, link);
        cnk_indexer_turn_begin(x);
    } else {
        rest(x);
    }
}

/* ---- its life ------------------------------------------------------------------------------------------------------------- */

/* Half of the descriptors are for files. A read of the store takes up to three. */
static void reading_begin(cnk_indexer *x, size_t descriptors) {
    const size_t reads = INDEX_STORE_READS_MIN + descriptors / 2 / 3;
    x->cache.bytes_max = cnk_budget_scale(&x->rt->budget, CNK_BUDGET_INDEX_CACHE, INDEX_CACHE_BYTES);
    x->cache.files_max = descriptors / 2;
    x->reads.running_max = reads < INDEX_STORE_READS_MAX ? reads : INDEX_STORE_READS_MAX;
    cnk_list_init(&x->cache.unused);
    cnk_list_init(&x->reads.waiting);
}

int cnk_indexer_open(cnk_runtime *rt, size_t descriptors, cnk_indexer **ret_indexer) {
    const char *data = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR);
    const chronik_loop *loop = rt->shards[0].loop;
    cnk_indexer *x = cnk_calloc(1, sizeof *x);
    if (!x) return CHRONIK_ENOMEM;
    *ret_indexer = x;
    x->rt = rt;
    x->turn_over = next_turn;
    x->look_ms = cnk_index_look_ms;
    cnk_indexer_pace_begin(x);
    reading_begin(x, descriptors);
    cnk_indexer_budget_begin(x);
    cnk_list_init(&x->due);
    cnk_list_init(&x->dead);
    cnk_list_init(&x->handed);
    cnk_list_init(&x->ended);
    cnk_list_init(&x->spare_builds);
    x->dir = cnk_malloc(strlen(data) + sizeof "/index");
    if (!x->dir || loop->ops->timer_new(loop->self, look, x, &x->timer)) return CHRONIK_ENOMEM;
    sprintf(x->dir, "%s/index", data);
    cnk_indexer_list(x);
    x->found = x->number_count == 0;
    return 0;
}

void cnk_indexer_changed(cnk_indexer *x) {
    if (!x || atomic_load(&x->stopped) || atomic_load(&x->rt->state) != CNK_RUNTIME_READY) return;
    x->look_ms = cnk_index_look_ms;
    look_in(x, cnk_index_look_ms);
}

void cnk_indexer_stop(cnk_indexer *x) {
    if (x) atomic_store(&x->stopped, true);
}

void cnk_indexer_free(cnk_indexer *x) {
    size_t it = 0;
    if (!x) return;
    for (index_part *part; (part = cnk_map_next(&x->parts, &it));) {
        part_empty(x, part);
        cnk_free(part);
    }
    cnk_map_free(&x->parts);
    cnk_indexer_splits_free(&x->dead); /* their files stay, for the next start */
    cnk_indexer_splits_free(&x->handed);
    if (x->timer) cnk_indexer_loop(x)->ops->timer_free(cnk_indexer_loop(x)->self, x->timer);
    cnk_indexer_builds_free(x);
    cnk_free(x->numbers);
    cnk_free(x->dir);
    cnk_free(x);
}
