/* See names.h. The walk follows the descriptors, and knows fields by the names that Kafka publishes. Without a message
 * it visits each field once, which tells the names that an API can have. */
#include "testkit/controls/names.h"

#include "broker/protocol/messages.h"
#include "platform/http/arguments.h"

enum { KEY_OF_GROUP = 0, KEY_OF_TRANSACTION = 1 }; /* FindCoordinator's KeyType */

typedef struct walk {
    const cnk_kafka_intercepted *request;
    void (*each)(void *arg, const testkit_name *name);
    void *arg;
} walk;

static bool is_among(const cnk_kafka_field *f, const char *names, int version) {
    return (version < 0 || (version >= f->version_min && version <= f->version_max)) &&
           cnk_http_is_among(cnk_text_of(f->name), names);
}

const cnk_kafka_field *cnk_testkit_field(const cnk_kafka_struct *s, const char *names, int version) {
    for (int i = 0; i < s->field_count; i++)
        if (is_among(&s->fields[i], names, version)) return &s->fields[i];
    return NULL;
}

testkit_items cnk_testkit_items(const cnk_kafka_field *field, const void *owner) {
    testkit_items items = {owner ? (const uint8_t *)owner + field->offset : NULL, 1};
    if (owner && field->array) memcpy(&items, (const uint8_t *)owner + field->offset, sizeof items);
    return items;
}

/* Returns the address of a single value, or NULL. */
static const void *member_of(const cnk_kafka_struct *s, const void *owner, const char *names, int version) {
    const cnk_kafka_field *f = owner ? cnk_testkit_field(s, names, version) : NULL;
    return f ? (const uint8_t *)owner + f->offset : NULL;
}

static cnk_text text_of(const cnk_kafka_string *string) { return string ? cnk_kafka_text_of(*string) : (cnk_text){0}; }

cnk_text cnk_testkit_string(const cnk_kafka_intercepted *request, const char *name) {
    return text_of(member_of(request->api->root, request->message, name, request->version));
}

static void visit_strings(const walk *w, const cnk_kafka_field *f, const void *owner, testkit_kind kind) {
    const testkit_items items = cnk_testkit_items(f, owner);
    for (int32_t i = 0; i < items.count; i++)
        w->each(w->arg, &(testkit_name){kind, text_of(cnk_testkit_item(f, items, i)), -1, -1});
}

static void visit_topic(const walk *w, const cnk_kafka_struct *s, const void *topic) {
    const int version = w->request->version;
    const cnk_uuid *id = member_of(s, topic, "TopicId", version);
    testkit_name name = {TESTKIT_TOPIC, text_of(member_of(s, topic, "Name Topic TopicName", version)), -1, -1};

    const cnk_meta_topic *known = id ? cnk_meta_topic_by_id(cnk_shard_image(w->request->shard), id) : NULL;
    if (known) name.text = (cnk_text){known->name, known->name_len};
    w->each(w->arg, &name);

    const cnk_kafka_field *f = cnk_testkit_field(s, "Partitions PartitionData PartitionIndexes", version);
    const testkit_items items = f ? cnk_testkit_items(f, topic) : (testkit_items){0};
    for (int32_t i = 0; i < items.count; i++) {
        const void *item = cnk_testkit_item(f, items, i);
        const int32_t *index = f->sub ? member_of(f->sub, item, "Index Partition PartitionIndex", version) : item;
        const int64_t *offset = f->sub ? member_of(f->sub, item, "CommittedOffset", version) : NULL;
        w->each(w->arg, &(testkit_name){TESTKIT_PARTITION, name.text, index ? *index : -1, offset ? *offset : -1});
    }
}

static void visit_keys(const walk *w, const cnk_kafka_field *f, const cnk_find_coordinator_request *in) {
    if (!in || in->key_type == KEY_OF_GROUP) visit_strings(w, f, in, TESTKIT_GROUP);
    if (!in || in->key_type == KEY_OF_TRANSACTION) visit_strings(w, f, in, TESTKIT_TRANSACTIONAL_ID);
}

/* A ShareFetch and a heartbeat name topics only when these change, so a rule would match by chance. */
static bool lists_topics(const walk *w, const cnk_kafka_field *f) {
    const int key = w->request->api->api_key;
    return key != CNK_KAFKA_API_SHARE_FETCH && key != CNK_KAFKA_API_CONSUMER_GROUP_HEARTBEAT &&
           is_among(f, "Topics TopicData TopicPartitions V3AndBelowTopics", w->request->version);
}

static void visit_struct(const walk *w, const cnk_kafka_struct *s, const void *value) {
    const int version = w->request->version;

    for (const cnk_kafka_field *f = s->fields; f < s->fields + s->field_count; f++) {
        const testkit_items items = cnk_testkit_items(f, value);

        if (f->sub && lists_topics(w, f)) {
            for (int32_t i = 0; i < items.count; i++) visit_topic(w, f->sub, cnk_testkit_item(f, items, i));
        } else if (f->sub && is_among(f, "Groups Transactions Markers Dirs", version)) {
            for (int32_t i = 0; i < items.count; i++) visit_struct(w, f->sub, cnk_testkit_item(f, items, i));
        } else if (is_among(f, "GroupId GroupIds Groups GroupsNames", version)) {
            visit_strings(w, f, value, TESTKIT_GROUP);
        } else if (is_among(f, "TransactionalId TransactionalIds V3AndBelowTransactionalId", version)) {
            visit_strings(w, f, value, TESTKIT_TRANSACTIONAL_ID);
        } else if (is_among(f, "TopicNames", version)) {
            visit_strings(w, f, value, TESTKIT_TOPIC);
        } else if (s == cnk_find_coordinator_request_message.root && is_among(f, "Key CoordinatorKeys", version)) {
            visit_keys(w, f, value);
        }
    }
}

void cnk_testkit_names_visit(const cnk_kafka_intercepted *request, void (*each)(void *arg, const testkit_name *name),
                             void *arg) {
    visit_struct(&(walk){request, each, arg}, request->api->root, request->message);
}

static void add_kind(void *kinds, const testkit_name *name) { *(unsigned *)kinds |= 1u << name->kind; }

unsigned cnk_testkit_names_of_api(const cnk_kafka_message *api) {
    unsigned kinds = 0;
    cnk_testkit_names_visit(&(cnk_kafka_intercepted){.api = api, .version = -1}, add_kind, &kinds);
    return kinds;
}
