/* See kept_keys.h. Kept keys describe a partition from its log's start up to `end`, a last stable offset. They hold while its stamp is
 * the same. So trims, compaction, erasure, added partitions and a new topic of the same name need no hooks.
 *
 * A search has the keys alone while it extends them. Another search of the partition then reads all keys. So does one that begins behind
 * the log's start, since earlier keys must not cause its warning `moved_keys`. */
#include "search/query/kept_keys.h"

#include <string.h>

#include "search/query/cache.h"
#include "storage/tier/tier.h"

enum { KEYS_CHUNK_BYTES = 16 << 10 };

typedef struct partition_name {
    cnk_uuid topic_id;
    int32_t partition;
} partition_name;

typedef struct kept_keys {
    search_cached entry;
    partition_name name;
    search_stamp stamp;
    int64_t end;
    search_keys keys;
    search_zones zones;
    uint8_t ruled_out;
    int64_t *replaced;
    size_t replaced_count;
} kept_keys;

uint64_t cnk_query_keys_bytes(const search_keys *k) {
    return k->arena.total + k->newest.capacity * sizeof(cnk_map_slot) +
           (k->filter ? k->filter->size * sizeof(uint32_t) : 0);
}

static search_keys keys_move(search_keys *from) {
    const search_keys moved = *from;
    *from = (search_keys){0};
    cnk_arena_init(&from->arena, KEYS_CHUNK_BYTES, 0);
    return moved;
}

void cnk_query_keys_clear(search_keys *keys) {
    search_keys k = keys_move(keys);
    cnk_free(k.filter);
    cnk_map_free(&k.newest);
    cnk_arena_free(&k.arena);
}

static void kept_free(search_cached *entry) {
    kept_keys *k = (kept_keys *)entry;
    cnk_query_keys_clear(&k->keys);
    cnk_free(k->replaced);
    cnk_free(k);
}

static search_stamp stamp_of(const query_search *s, const search_target *t) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(s->rt->shards[0].broker), &t->topic_id);
    const uint64_t stream = topic && t->partition < topic->partition_count ? topic->partitions[t->partition].stream : 0;
    return (search_stamp){.stream = stream,
                          .version = s->rt->tier ? cnk_tier_dirt_of(s->rt->tier, stream, 0).version : 0,
                          .start = t->floor,
                          .partitions = t->topic_partitions,
                          .key_partitions = t->key_partitions};
}

static bool may_keep(const search_target *t) { return t->floor == t->log_start && !t->unconfirmed; }

void cnk_query_keys_resume(query_search *s) {
    search_live *l = &s->live;
    search_target *t = l->target;
    const partition_name name = {t->topic_id, t->partition};
    kept_keys *k = (kept_keys *)cnk_query_cache_find(&s->service->keys, (cnk_text){(const char *)&name, sizeof name});
    l->stamp = stamp_of(s, t);
    if (!k || !may_keep(t)) return;

    cnk_query_cache_remove(&s->service->keys, &k->entry);
    l->is_resumed =
        memcmp(&k->stamp, &l->stamp, sizeof k->stamp) == 0 && k->end <= t->log_end && k->zones.shift == t->zones->shift;
    if (l->is_resumed) {
        l->keys = keys_move(&k->keys);
        l->pass = l->keys.filter ? PASS_FILTER : PASS_ALL;
        l->at = k->end;
        l->capacity = l->sorted = t->replaced_count = k->replaced_count;
        l->replaced += k->replaced_count;
        t->replaced = k->replaced;
        k->replaced = NULL;
        *t->zones = k->zones;
        t->ruled_out |= k->ruled_out;
    }
    kept_free(&k->entry);
}

void cnk_query_keys_keep(query_search *s) {
    search_live *l = &s->live;
    const search_target *t = l->target;
    const size_t list_bytes = t->replaced_count * sizeof *t->replaced;
    const uint64_t bytes = sizeof(kept_keys) + cnk_query_keys_bytes(&l->keys) + list_bytes;
    kept_keys *k = may_keep(t) && bytes <= s->service->keys.bytes_max ? cnk_malloc(sizeof *k) : NULL;
    if (!k) return;

    *k = (kept_keys){.entry = {.key = {(const char *)&k->name, sizeof k->name}, .bytes = bytes, .free = kept_free},
                     .name = {t->topic_id, t->partition},
                     .stamp = l->stamp,
                     .end = t->log_end,
                     .keys = keys_move(&l->keys),
                     .zones = *t->zones,
                     .ruled_out = t->ruled_out,
                     .replaced = list_bytes > 0 ? cnk_malloc(list_bytes) : NULL,
                     .replaced_count = t->replaced_count};
    if (k->replaced) memcpy(k->replaced, t->replaced, list_bytes);

    if (k->replaced || list_bytes == 0)
        cnk_query_cache_keep(&s->service->keys, &k->entry);
    else
        kept_free(&k->entry);
}
