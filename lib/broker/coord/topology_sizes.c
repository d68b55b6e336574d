/* Derives the partitions of a topology's internal topics (KIP-1071):
 *
 *   1. A repartition topic without a fixed size is as large as the largest known input of its first writer.
 *   2. Copartitioned topics take the size of the fixed ones among them, else the largest.
 *   3. A subtopology has a task for each partition of its largest input. Its changelogs have as many partitions.
 *
 * Subtopologies may form a cycle, as those of a foreign-key join do, if a source feeds it.
 *
 * Any thread. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/coord/coord.h"
#include "broker/coord/topology.h"
#include "replication/meta/meta.h"

#define NAME(text) (int)(text).len, (text).p

typedef struct cursor {
    size_t subtopology, topic;
} cursor;

/* Walks the topics of one use in all subtopologies. */
static const cnk_topology_topic *topic_next(const cnk_topology *t, size_t use, cursor *c) {
    for (; c->subtopology < t->count; c->subtopology++, c->topic = 0) {
        const cnk_topology_topics *list = &t->at[c->subtopology].topics[use];
        if (c->topic < list->count) return &list->at[c->topic++];
    }
    return NULL;
}

CHRONIK_PRINTF(3, 4) static bool fail(cnk_topology *t, cnk_streams_status status, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(t->detail, sizeof t->detail, format, args);
    va_end(args);
    t->status = status;
    return false;
}

static int32_t largest_input(const cnk_subtopology *s) {
    int32_t largest = 0;
    for (size_t use = 0; use <= CNK_USE_REPARTITION; use++)
        for (size_t i = 0; i < s->topics[use].count; i++)
            if (s->topics[use].at[i].size->partitions > largest) largest = s->topics[use].at[i].size->partitions;
    return largest;
}

/* Without an image, each source has one partition. */
static bool size_sources(cnk_topology *t, const cnk_meta_image *image) {
    const cnk_topology_topic *topic;
    memset(t->sizes, 0, t->names.count * sizeof *t->sizes);
    for (cursor c = {0}; (topic = topic_next(t, CNK_USE_SOURCE, &c)) != NULL;) {
        const cnk_meta_topic *found = image ? cnk_meta_topic_by_name(image, topic->name.p, topic->name.len) : NULL;
        if (image && found == NULL)
            return fail(t, CNK_STREAMS_MISSING_SOURCE, "Source topic %.*s is missing. Create it.", NAME(topic->name));
        *topic->size = (cnk_topology_size){.partitions = found ? found->partition_count : 1, .fixed = true};
    }
    return true;
}

/* Returns whether a sink has got its size. */
static bool size_sinks(const cnk_subtopology *s) {
    const int32_t input = largest_input(s);
    bool progress = false;
    for (size_t i = 0; input > 0 && i < s->topics[CNK_USE_SINK].count; i++) {
        cnk_topology_size *size = s->topics[CNK_USE_SINK].at[i].size;
        if (size->partitions > 0) continue;
        size->partitions = input;
        progress = true;
    }
    return progress;
}

static bool size_repartitions(cnk_topology *t) {
    const cnk_topology_topic *topic;
    for (cursor c = {0}; (topic = topic_next(t, CNK_USE_REPARTITION, &c)) != NULL;)
        if (topic->partitions > 0) *topic->size = (cnk_topology_size){.partitions = topic->partitions, .fixed = true};
    for (bool progress = true; progress;) {
        progress = false;
        for (size_t i = 0; i < t->count; i++) progress |= size_sinks(&t->at[i]);
    }
    for (cursor c = {0}; (topic = topic_next(t, CNK_USE_REPARTITION, &c)) != NULL;)
        if (topic->size->partitions == 0)
            return fail(t, CNK_STREAMS_WRONG_PARTITIONS, "No source topic feeds the repartition topic %.*s.",
                        NAME(topic->name));
    return true;
}

static bool copartition(cnk_topology *t, const cnk_copartition *group) {
    if (group->count == 0) return true;
    const cnk_topology_topic *model = group->at[0];
    for (size_t i = 1; i < group->count && !model->size->fixed; i++)
        if (group->at[i]->size->fixed || group->at[i]->size->partitions > model->size->partitions) model = group->at[i];
    for (size_t i = 0; i < group->count; i++) {
        cnk_topology_size *size = group->at[i]->size;
        if (size->fixed && size->partitions != model->size->partitions)
            return fail(t, CNK_STREAMS_WRONG_PARTITIONS,
                        "Joined topics need the same number of partitions, but %.*s has %d and %.*s has %d.",
                        NAME(model->name), (int)model->size->partitions, NAME(group->at[i]->name),
                        (int)size->partitions);
        size->partitions = model->size->partitions;
    }
    return true;
}

static bool size_tasks(cnk_topology *t) {
    const cnk_topology_topic *topic;
    int64_t tasks = 0;
    for (size_t i = 0; i < t->count; i++)
        for (size_t n = 0; n < t->at[i].copartition_count; n++)
            if (!copartition(t, &t->at[i].copartitions[n])) return false;
    for (size_t i = 0; i < t->count; i++) {
        t->at[i].tasks = largest_input(&t->at[i]);
        tasks += t->at[i].tasks;
    }
    for (cursor c = {0}; (topic = topic_next(t, CNK_USE_CHANGELOG, &c)) != NULL;)
        if (topic->size->partitions < t->at[c.subtopology].tasks) topic->size->partitions = t->at[c.subtopology].tasks;
    return tasks <= CNK_TOPOLOGY_TASKS_MAX ||
           fail(t, CNK_STREAMS_WRONG_PARTITIONS, "The topics make %lld tasks. A group may have %d.", (long long)tasks,
                CNK_TOPOLOGY_TASKS_MAX);
}

/* Returns false if a topic has the wrong size. */
static bool compare_internal(cnk_topology *t, size_t use, const cnk_meta_image *image) {
    const cnk_topology_topic *topic;
    for (cursor c = {0}; (topic = topic_next(t, use, &c)) != NULL;) {
        const cnk_meta_topic *found = cnk_meta_topic_by_name(image, topic->name.p, topic->name.len);
        if (found == NULL) {
            topic->size->missing = topic;
            (void)fail(t, CNK_STREAMS_MISSING_INTERNAL, "Internal topic %.*s is being created.", NAME(topic->name));
        } else if (found->partition_count != topic->size->partitions) {
            return fail(t, CNK_STREAMS_WRONG_PARTITIONS,
                        "Internal topic %.*s has %d partitions, but needs %d. Reset the application.",
                        NAME(topic->name), (int)found->partition_count, (int)topic->size->partitions);
        }
    }
    return true;
}

void cnk_topology_resolve(cnk_topology *t, const cnk_meta_image *image) {
    t->status = CNK_STREAMS_READY;
    if (size_sources(t, image) && size_repartitions(t) && size_tasks(t) &&
        compare_internal(t, CNK_USE_REPARTITION, image))
        (void)compare_internal(t, CNK_USE_CHANGELOG, image);
}

bool cnk_topology_validate(cnk_topology *t) {
    const cnk_streams_status status = CNK_STREAMS_WRONG_PARTITIONS;
    const cnk_topology_topic *topic;
    for (const cnk_text *name = t->names.at; name < t->names.at + t->names.count; name++)
        if (cnk_topic_name_check(name->p, name->len, NULL) != 0 || cnk_coord_topic_is_internal(name->p, name->len))
            return fail(t, status, "A topic's name is invalid, or belongs to the broker: %.*s", NAME(*name));
    for (cursor c = {0}; (topic = topic_next(t, CNK_USE_CHANGELOG, &c)) != NULL;)
        if (topic->partitions != 0)
            return fail(t, status, "Send 0 as the partitions of changelog topic %.*s.", NAME(topic->name));
    if (t->reads_twice) return fail(t, status, "The topology reads a topic twice.");
    if (!size_sources(t, NULL) || !size_repartitions(t)) return false;
    for (size_t i = 0; i < t->count; i++)
        if (largest_input(&t->at[i]) == 0)
            return fail(t, status, "Subtopology %.*s reads no topic.", NAME(t->at[i].id));
    return true;
}
