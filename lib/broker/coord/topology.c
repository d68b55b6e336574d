/* Decodes a topology. It is a flexible structure, like those of part_records.c:
 *
 *   topology      i32 epoch · subtopologies
 *   subtopology   text id · names of sources · expressions · changelog topics · names of sinks · repartition topics ·
 *                 copartition groups, each: three arrays of i16, the indexes of sources, expressions, repartition topics
 *   topic         text name · i32 partitions · i16 replication · pairs, each: text key · text value
 *
 * Any thread. */
#include "broker/coord/topology.h"

#include <stdlib.h>

#include "broker/coord/part_records.h"
#include "platform/base/siphash.h"

cnk_uuid cnk_topology_key(cnk_text subtopology_id) {
    static const uint64_t no_secret[2]; /* a topology with two equal keys is refused */
    const cnk_siphash hash = cnk_siphash_of(no_secret, subtopology_id.p ? subtopology_id.p : "", subtopology_id.len);
    cnk_uuid key;
    memcpy(&key, &hash, sizeof key);
    return key;
}

cnk_key_values cnk_topology_pairs_read(cnk_reader *r, cnk_copier *memory) {
    const size_t count = cnk_compact_count(r, 3);
    cnk_key_values pairs = {cnk_copier_array(memory, count, sizeof *pairs.at), 0};
    for (; pairs.at && pairs.count < count; pairs.count++) {
        pairs.at[pairs.count].key = cnk_compact_required(r);
        pairs.at[pairs.count].value = cnk_compact_required(r);
        (void)cnk_compact_tag(r, 0);
    }
    return pairs;
}

typedef struct decoder {
    cnk_reader r;
    cnk_copier *memory;
    size_t topics; /* so far; a name counts each time */
} decoder;

static cnk_topology_topics read_topics(decoder *d, bool internal) {
    const size_t count = cnk_compact_count(&d->r, 1);
    d->topics += count;
    if (d->topics > CNK_GROUP_TOPICS_MAX) cnk_reader_fail(&d->r);
    cnk_topology_topics list = {d->r.error ? NULL : cnk_copier_array(d->memory, count, sizeof *list.at), 0};
    while (list.at && list.count < count) {
        cnk_topology_topic *topic = &list.at[list.count++];
        topic->name = cnk_compact_required(&d->r);
        if (!internal) continue;
        topic->partitions = (int32_t)cnk_read_be32(&d->r);
        topic->replication = (int16_t)cnk_read_be16(&d->r);
        topic->configs = cnk_topology_pairs_read(&d->r, d->memory);
        (void)cnk_compact_tag(&d->r, 0);
    }
    return list;
}

static cnk_reader read_indexes(cnk_reader *r) {
    const size_t bytes = cnk_compact_count(r, 2) * 2;
    return cnk_reader_of(cnk_read_bytes(r, bytes), bytes);
}

static void read_copartition(decoder *d, const cnk_subtopology *s, cnk_copartition *group) {
    cnk_reader lists[CNK_USE_REPARTITION + 1];
    lists[CNK_USE_SOURCE] = read_indexes(&d->r);
    (void)read_indexes(&d->r);
    lists[CNK_USE_REPARTITION] = read_indexes(&d->r);
    (void)cnk_compact_tag(&d->r, 0);
    group->at =
        cnk_copier_array(d->memory, (cnk_reader_left(&lists[0]) + cnk_reader_left(&lists[1])) / 2, sizeof *group->at);
    for (size_t use = 0; group->at && use <= CNK_USE_REPARTITION; use++)
        while (cnk_reader_left(&lists[use]) > 0) {
            const uint16_t index = cnk_read_be16(&lists[use]);
            if (index < s->topics[use].count)
                group->at[group->count++] = &s->topics[use].at[index];
            else
                cnk_reader_fail(&d->r);
        }
}

static void read_subtopology(decoder *d, cnk_topology *t, cnk_subtopology *s) {
    const size_t left = cnk_reader_left(&d->r);
    s->id = cnk_compact_required(&d->r);
    s->key = cnk_topology_key(s->id);
    s->topics[CNK_USE_SOURCE] = read_topics(d, false);
    t->has_expression |= read_topics(d, false).count > 0;
    s->topics[CNK_USE_CHANGELOG] = read_topics(d, true);
    s->topics[CNK_USE_SINK] = read_topics(d, false);
    s->topics[CNK_USE_REPARTITION] = read_topics(d, true);
    const size_t count = cnk_compact_count(&d->r, 4);
    s->copartitions = cnk_copier_array(d->memory, count, sizeof *s->copartitions);
    while (s->copartitions && s->copartition_count < count)
        read_copartition(d, s, &s->copartitions[s->copartition_count++]);
    (void)cnk_compact_tag(&d->r, 0);
    s->bytes = (cnk_text){t->bytes.p + t->bytes.len - left, left - cnk_reader_left(&d->r)};
}

/* Gives the topics of one name the same size, and notes their reader. */
static void link_sizes(decoder *d, cnk_topology *t) {
    t->names.at = cnk_copier_array(d->memory, d->topics, sizeof *t->names.at);
    t->sizes = cnk_copier_array(d->memory, d->topics, sizeof *t->sizes);
    t->readers = cnk_copier_array(d->memory, d->topics, sizeof *t->readers);
    if (d->memory->error) return;
    for (size_t i = 0; i < t->count * CNK_USES; i++) {
        const cnk_topology_topics list = t->at[i / CNK_USES].topics[i % CNK_USES];
        for (size_t n = 0; n < list.count; n++) t->names.at[t->names.count++] = list.at[n].name;
    }
    cnk_names_sort(&t->names);
    for (size_t i = 0; i < t->count * CNK_USES; i++) {
        const cnk_topology_topics list = t->at[i / CNK_USES].topics[i % CNK_USES];
        for (size_t n = 0; n < list.count; n++) {
            const ptrdiff_t index = cnk_names_find(t->names, list.at[n].name) - t->names.at;
            list.at[n].size = &t->sizes[index];
            if (i % CNK_USES > CNK_USE_REPARTITION) continue;
            t->reads_twice |= t->readers[index] != NULL;
            t->readers[index] = &t->at[i / CNK_USES];
        }
    }
}

static int against_key(const void *key, const void *entry) {
    return memcmp(key, &(*(cnk_subtopology *const *)entry)->key, sizeof(cnk_uuid));
}

static int by_key(const void *a, const void *b) { return against_key(&(*(cnk_subtopology *const *)a)->key, b); }

cnk_topology *cnk_topology_read(cnk_text bytes, cnk_copier *memory) {
    decoder d = {cnk_reader_of(bytes.p, bytes.len), memory, 0};
    cnk_topology *t = cnk_copier_array(memory, 1, sizeof *t);
    if (t == NULL || bytes.len > CNK_TOPOLOGY_BYTES_MAX) return NULL;
    t->bytes = bytes;
    t->epoch = (int32_t)cnk_read_be32(&d.r);
    t->count = cnk_compact_count(&d.r, 8);
    if (t->count > CNK_TOPOLOGY_SUBTOPOLOGIES_MAX) return NULL;
    t->at = cnk_copier_array(memory, t->count, sizeof *t->at);
    t->by_key = cnk_copier_array(memory, t->count, sizeof *t->by_key);
    if (t->at == NULL || t->by_key == NULL) return NULL;
    for (size_t i = 0; i < t->count; i++) {
        read_subtopology(&d, t, &t->at[i]);
        t->by_key[i] = &t->at[i];
    }
    (void)cnk_compact_tag(&d.r, 0);
    if (d.r.error || t->epoch < 0) return NULL;
    qsort(t->by_key, t->count, sizeof *t->by_key, by_key);
    for (size_t i = 1; i < t->count; i++)
        if (by_key(&t->by_key[i - 1], &t->by_key[i]) == 0) return NULL;
    link_sizes(&d, t);
    return memory->error ? NULL : t;
}

bool cnk_topology_equal(const cnk_topology *a, const cnk_topology *b) {
    if (a->epoch != b->epoch || a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++)
        if (!cnk_text_equal(a->by_key[i]->bytes, b->by_key[i]->bytes)) return false;
    return true;
}

const cnk_subtopology *cnk_topology_find(const cnk_topology *t, const cnk_uuid *key) {
    cnk_subtopology *const *found = t ? bsearch(key, t->by_key, t->count, sizeof *t->by_key, against_key) : NULL;
    return found ? *found : NULL;
}
