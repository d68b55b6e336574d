/* See refusal.h. The error stands at the outermost level of the response that has a code in this version. A level without
 * one gets an element for each element of the request, with its name or index. */
#include "testkit/controls/refusal.h"

#include "broker/protocol/messages.h"
#include "platform/base/assert.h"
#include "platform/http/arguments.h"
#include "testkit/controls/names.h"

#define CODES "ErrorCode PartitionErrorCode"
#define UNKNOWN_NUMBERS "NodeId Port CommittedOffset LowWatermark ProducerId ProducerEpoch" /* Kafka sends -1 */

/* The descriptors do not say which field of the request a field of the response repeats or answers. */
static const struct {
    const char *response, *request;
} pairs[] = {
    {"Topics", "Topics"},
    {"Partitions", "Partitions PartitionIndexes"},
    {"Groups", "Groups GroupIds"},
    {"Responses", "Resources Topics TopicNames"},
    {"Results", "Creations Deletions Dirs GroupsNames Resources Topics Upsertions Users"},
    {"Coordinators", "CoordinatorKeys"},
    {"Entries", "Entries"},
    {"FilterResults", "Filters"},
    {"Markers", "Markers"},
    {"PartitionResult", "Partitions"},
    {"ReplicaElectionResults", "TopicPartitions"},
    {"ResultsByPartition", "Partitions"},
    {"ResultsByTopicV3AndBelow", "V3AndBelowTopics"},
    {"TransactionStates", "TransactionalIds"},
};

static const struct {
    const char *response, *request;
} identities[] = {
    {"Name Topic TopicName User", "Name Topic"},
    {"Partition PartitionIndex", "Partition PartitionIndex"},
    {"TopicId", "TopicId"},
    {"GroupId", "GroupId"},
    {"ProducerId", "ProducerId"},
    {"ResourceType", "ResourceType"},
    {"ResourceName", "ResourceName"},
    {"Entity", "Entity"}, /* its items have the same layout in both messages */
};

typedef struct builder {
    cnk_arena *arena;
    int version;
    int16_t error;
    bool has_failed;
} builder;

static void fill(builder *b, const cnk_kafka_struct *s, uint8_t *out, const cnk_kafka_struct *asked, const void *in);

static bool is_present(const builder *b, const cnk_kafka_field *f) {
    return b->version >= f->version_min && b->version <= f->version_max;
}

static void begin(const builder *b, const cnk_kafka_struct *s, uint8_t *out) {
    static const cnk_kafka_string text = {CNK_KAFKA_FAULT_TEXT, sizeof CNK_KAFKA_FAULT_TEXT - 1};
    cnk_kafka_defaults(s, out);

    for (const cnk_kafka_field *f = s->fields; f < s->fields + s->field_count; f++) {
        const cnk_text name = cnk_text_of(f->name);
        if (!is_present(b, f)) continue;

        if (cnk_http_is_among(name, CODES)) memcpy(out + f->offset, &b->error, sizeof b->error);
        if (cnk_text_is(name, "ErrorMessage")) memcpy(out + f->offset, &text, sizeof text);
        if (cnk_http_is_among(name, UNKNOWN_NUMBERS)) memset(out + f->offset, 0xff, cnk_kafka_element_size(f));
    }
}

static void copy_identity(const builder *b, const cnk_kafka_struct *s, uint8_t *out, const cnk_kafka_struct *asked,
                          const uint8_t *in) {
    for (size_t i = 0; i < sizeof identities / sizeof *identities; i++) {
        const cnk_kafka_field *to = cnk_testkit_field(s, identities[i].response, b->version);
        const cnk_kafka_field *from = cnk_testkit_field(asked, identities[i].request, b->version);
        if (!to || !from) continue;

        const cnk_kafka_string *string = (const void *)(in + from->offset);
        if (from->type == CNK_KAFKA_STRING && string->len < 0) continue; /* the response may not allow null */

        CNK_ASSERT(to->type == from->type && cnk_kafka_element_size(to) == cnk_kafka_element_size(from));
        memcpy(out + to->offset, in + from->offset, to->array ? sizeof(testkit_items) : cnk_kafka_element_size(to));
    }
}

/* A bare name or index goes into the first field of its type. */
static void copy_scalar(const builder *b, const cnk_kafka_struct *s, uint8_t *out, const cnk_kafka_field *from,
                        const void *in) {
    for (const cnk_kafka_field *f = s->fields; f < s->fields + s->field_count; f++) {
        if (f->type != from->type || !is_present(b, f) || strcmp(f->name, "ErrorMessage") == 0) continue;

        memcpy(out + f->offset, in, cnk_kafka_element_size(f));
        return;
    }
}

/* Fills an element of `list` for each element of the request's fields `sources`, unless `out` is NULL. Returns their number. */
static size_t answer_each(builder *b, const cnk_kafka_field *list, uint8_t *out, const char *sources,
                          const cnk_kafka_struct *asked, const void *in) {
    size_t count = 0;

    for (const cnk_kafka_field *f = asked->fields; f < asked->fields + asked->field_count; f++) {
        if (!is_present(b, f) || !cnk_http_is_among(cnk_text_of(f->name), sources)) continue;

        const testkit_items items = cnk_testkit_items(f, in);
        for (int32_t i = 0; i < items.count; i++) {
            const void *item = cnk_testkit_item(f, items, i);
            uint8_t *element = out ? out + count * list->sub->size : NULL;
            if (strcmp(f->name, "Dirs") == 0) { /* the response lacks this level */
                count += answer_each(b, list, element, sources, f->sub, item);
                continue;
            }

            count++;
            if (!element) continue;

            begin(b, list->sub, element);
            if (!f->sub) {
                copy_scalar(b, list->sub, element, f, item);
                continue;
            }

            copy_identity(b, list->sub, element, f->sub, item);
            fill(b, list->sub, element, f->sub, item);
        }
    }
    return count;
}

/* Clients read the errors of these two from the elements, whatever the top level says. */
static bool repeats_code(const cnk_kafka_struct *s) {
    return s == cnk_metadata_response_message.root || s == cnk_describe_user_scram_credentials_response_message.root;
}

static void fill(builder *b, const cnk_kafka_struct *s, uint8_t *out, const cnk_kafka_struct *asked, const void *in) {
    if (cnk_testkit_field(s, CODES, b->version) && !repeats_code(s)) return;

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs && !b->has_failed; i++) {
        const cnk_kafka_field *list = cnk_testkit_field(s, pairs[i].response, b->version);
        if (!list) continue;

        const size_t count = answer_each(b, list, NULL, pairs[i].request, asked, in);
        uint8_t *elements = cnk_arena_alloc(b->arena, (count + 1) * list->sub->size);
        b->has_failed = elements == NULL;
        if (b->has_failed) return;

        (void)answer_each(b, list, elements, pairs[i].request, asked, in);
        memcpy(out + list->offset, &(testkit_items){elements, (int32_t)count}, sizeof(testkit_items));
    }
}

const void *cnk_testkit_refusal(const cnk_kafka_intercepted *request, int16_t error) {
    const cnk_kafka_struct *root = cnk_kafka_response_to(request->api)->root;
    builder b = {request->arena, request->version, error, false};
    uint8_t *out = cnk_arena_alloc(b.arena, root->size);
    if (!out) return NULL;

    begin(&b, root, out);
    fill(&b, root, out, request->api->root, request->message);
    return b.has_failed ? NULL : out;
}
