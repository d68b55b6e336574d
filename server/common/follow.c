/* See follow.h. A partition that a response lacks keeps its position: its leader may be down, or its topic restored. */
#include "follow.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "text.h"

typedef struct follow_position {
    char topic[252]; /* its id as JSON; its name if the node tells no ids */
    int64_t partition, offset;
} follow_position;

static int by_partition(const void *left, const void *right) {
    const follow_position *a = left, *b = right;
    const int order = strcmp(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static cnk_text member_text(const char *object, const char *name) {
    const char *value = cnk_json_view_member(object, name);
    return value ? (cnk_text){value, (size_t)(cnk_json_view_end(value) - value)} : cnk_text_of("");
}

static bool add(follow_positions *p, const follow_position *position) {
    if (p->count == p->capacity) {
        const size_t capacity = 2 * p->capacity + 16;
        follow_position *more = realloc(p->at, capacity * sizeof *more);
        if (!more) return false;
        p->at = more;
        p->capacity = capacity;
    }
    p->at[p->count++] = *position;
    return true;
}

static void put_range(cnk_writer *to, cnk_text topic, int64_t from, const follow_position *end) {
    cnk_json_object(to, NULL);
    cnk_json_key(to, "topic");
    cnk_json_splice(to, topic.p, topic.len);
    cnk_json_int(to, "partition", end->partition);
    cnk_json_int(to, "from", from);
    cnk_json_int(to, "to", end->offset);
    cnk_json_object_end(to);
}

char *follow_advance(follow_positions *p, const char *own, bool from_start) {
    const char *ends = cnk_json_view_member(own, "ends"), *topics = cnk_json_view_member(own, "topics");
    const char *topic = cnk_json_view_next(topics, NULL); /* both lists have the same order */
    const size_t sorted = p->count;
    cnk_writer ranges;
    cnk_writer_growing(&ranges, 0);
    cnk_json_array(&ranges, NULL);

    for (const char *entry = NULL; (entry = cnk_json_view_next(ends, entry));) {
        const cnk_text name = member_text(entry, "topic");
        while (topic && !cnk_text_equal(member_text(topic, "topic"), name)) topic = cnk_json_view_next(topics, topic);

        const cnk_text id = topic ? member_text(topic, "id") : name;
        follow_position end = {.partition = strtoll(member_text(entry, "partition").p, NULL, 10),
                               .offset = strtoll(member_text(entry, "from").p, NULL, 10)};
        snprintf(end.topic, sizeof end.topic, "%.*s", (int)id.len, id.p);

        follow_position *known = sorted > 0 ? bsearch(&end, p->at, sorted, sizeof end, by_partition) : NULL;
        const int64_t from = known ? known->offset : 0;
        if (from < end.offset && (known || from_start)) put_range(&ranges, name, from, &end);
        if (known)
            known->offset = end.offset;
        else if (!add(p, &end))
            ranges.error = CHRONIK_ENOMEM;
    }

    if (p->count > sorted) qsort(p->at, p->count, sizeof *p->at, by_partition);
    cnk_json_array_end(&ranges);
    return text_take(&ranges);
}
