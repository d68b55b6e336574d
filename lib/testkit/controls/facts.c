/* See facts.h. A 64-bit hash stands for a fact's identity. */
#include "testkit/controls/facts.h"

#include <chronik/error.h>

#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"

typedef struct entry {
    cnk_list node;
    testkit_fact fact;
    char texts[];
} entry;

typedef struct field {
    const char *name;
    size_t offset;
} field;

#define FIELD(name)                                                                                                    \
    { #name, offsetof(testkit_fact, name) }
static const field texts[] = {FIELD(group), FIELD(topic), FIELD(member), FIELD(client_id)};
static const field numbers[] = {FIELD(partition), FIELD(connection), FIELD(number), FIELD(value),
                                FIELD(first_ns),  FIELD(last_ns),    FIELD(due_ns)};
enum { TEXTS = sizeof texts / sizeof *texts, NUMBERS = sizeof numbers / sizeof *numbers, IDENTIFYING_NUMBERS = 3 };

static cnk_text *text_at(testkit_fact *f, size_t i) { return (void *)((char *)f + texts[i].offset); }
static int64_t *number_at(testkit_fact *f, size_t i) { return (void *)((char *)f + numbers[i].offset); }

static uint64_t identity_of(testkit_fact f) {
    uint64_t hash = f.kind;

    for (size_t i = 0; i < TEXTS; i++) {
        const cnk_text text = *text_at(&f, i);
        hash = cnk_hash_u64(hash) + (text.len > 0 ? cnk_hash_bytes(text.p, text.len) : 0);
    }
    for (size_t i = 0; i < IDENTIFYING_NUMBERS; i++) hash = cnk_hash_u64(hash) + (uint64_t)*number_at(&f, i);
    return hash;
}

void cnk_testkit_facts_init(testkit_facts *set) {
    cnk_list_init(&set->list);
    set->by_identity = (cnk_map){0};
}

void cnk_testkit_facts_clear(testkit_facts *set) {
    CNK_LIST_EACH (node, &set->list) cnk_free(CNK_CONTAINER(node, entry, node));
    cnk_map_free(&set->by_identity);
    cnk_testkit_facts_init(set);
}

testkit_fact *cnk_testkit_facts_find(const testkit_facts *set, const testkit_fact *like) {
    return cnk_map_get(&set->by_identity, identity_of(*like));
}

testkit_fact *cnk_testkit_facts_add(testkit_facts *set, const testkit_fact *fact) {
    testkit_fact *known = cnk_testkit_facts_find(set, fact);
    if (known || set->by_identity.count >= TESTKIT_FACTS_MAX) return known;

    entry *e = cnk_malloc(sizeof *e + fact->group.len + fact->topic.len + fact->member.len + fact->client_id.len);
    if (!e || cnk_map_put(&set->by_identity, identity_of(*fact), &e->fact) != 0) {
        cnk_free(e);
        return NULL;
    }

    char *room = e->texts;
    e->fact = *fact;
    for (size_t i = 0; i < TEXTS; i++) {
        cnk_text *text = text_at(&e->fact, i);
        text->p = text->len > 0 ? memcpy(room, text->p, text->len) : "";
        room += text->len;
    }

    cnk_list_push_back(&set->list, &e->node);
    return &e->fact;
}

void cnk_testkit_facts_remove(testkit_facts *set, testkit_fact *fact) {
    entry *e = CNK_CONTAINER(fact, entry, fact);

    (void)cnk_map_remove(&set->by_identity, identity_of(*fact));
    cnk_list_remove(&e->node);
    cnk_free(e);
}

testkit_fact *cnk_testkit_facts_next(const testkit_facts *set, const testkit_fact *fact) {
    const cnk_list *at = fact ? (const void *)((const char *)fact - offsetof(entry, fact)) : &set->list;
    return at->next == &set->list ? NULL : &CNK_CONTAINER(at->next, entry, node)->fact;
}

void cnk_testkit_fact_write(cnk_writer *to, const testkit_fact *fact) {
    testkit_fact f = *fact;

    cnk_json_object(to, NULL);
    cnk_json_int(to, "kind", f.kind);
    for (size_t i = 0; i < TEXTS; i++)
        if (text_at(&f, i)->len > 0) cnk_json_text(to, texts[i].name, *text_at(&f, i));
    for (size_t i = 0; i < NUMBERS; i++)
        if (*number_at(&f, i) > 0) cnk_json_int(to, numbers[i].name, *number_at(&f, i));
    cnk_json_object_end(to);
}

void cnk_testkit_facts_write(cnk_writer *to, const testkit_facts *set) {
    cnk_json_array(to, "facts");
    TESTKIT_FACTS_EACH (f, set) cnk_testkit_fact_write(to, f);
    cnk_json_array_end(to);
}

static void merge(testkit_fact *known, const testkit_fact *f) {
    if (f->first_ns && f->first_ns < known->first_ns) {
        known->first_ns = f->first_ns;
        known->value = f->value;
    }
    if (f->last_ns > known->last_ns) known->last_ns = f->last_ns;
}

int cnk_testkit_facts_read(testkit_facts *set, const cnk_json_value *object) {
    const cnk_json_value *array = cnk_json_member(object, "facts");

    for (const cnk_json_value *v = array ? array->first : NULL; v; v = v->next) {
        const int64_t kind = cnk_api_number(v, "kind");
        if (kind < 0 || kind >= TESTKIT_FACT_KINDS) continue;

        testkit_fact f = {.kind = (testkit_fact_kind)kind};
        for (size_t i = 0; i < TEXTS; i++) *text_at(&f, i) = cnk_api_text(v, texts[i].name);
        for (size_t i = 0; i < NUMBERS; i++) {
            const int64_t number = cnk_api_number(v, numbers[i].name);
            *number_at(&f, i) = number > 0 ? number : 0;
        }

        testkit_fact *known = cnk_testkit_facts_add(set, &f);
        if (!known) return CHRONIK_ENOMEM;
        merge(known, &f);
    }
    return 0;
}
