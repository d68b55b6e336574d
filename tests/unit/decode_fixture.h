/* A session with schemas and without a node, for test_decode and fuzz_decode. */
#ifndef TESTS_DECODE_FIXTURE_H
#define TESTS_DECODE_FIXTURE_H

#include "platform/base/assert.h"
#include "schemas/decode/decoder.h"
#include "schemas/registry/draft.h"

#define EVERY_TYPE                                                                                                     \
    "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"a\",\"type\":\"int\"},"                               \
    "{\"name\":\"b\",\"type\":{\"type\":\"array\",\"items\":[\"null\",\"boolean\",\"int\",\"long\",\"float\","         \
    "\"double\",\"string\","                                                                                           \
    "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":9},{\"type\":\"fixed\",\"name\":\"F\",\"size\":2}," \
    "{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"ON\",\"OFF\"]},{\"type\":\"map\",\"values\":\"R\"}]}}]}"

/* The Avro schema gets the id 1 and the subject "t-key". NULL: the registry is empty. */
static inline void session_open(cnk_decode_session *s, const char *schema) {
    static cnk_decode node;
    const cnk_registry_version version = {.subject = "t-key",
                                          .version = 1,
                                          .id = 1,
                                          .type = "AVRO",
                                          .text = cnk_text_of(schema),
                                          .metadata = "",
                                          .rule_set = ""};
    *s = (cnk_decode_session){.decode = &node, .synced = true};
    CNK_ASSERT(cnk_registry_draft_new(NULL, &s->image) == 0);
    CNK_ASSERT(!schema || cnk_registry_draft_put(s->image, &version) == 0);
    CNK_ASSERT(cnk_registry_draft_finish(s->image) == 0);
}

static inline bool wants_a(const void *arg, cnk_text name, bool nested) {
    (void)arg;
    (void)nested;
    return cnk_text_is(name, "a");
}

static inline bool is_off(const void *arg, cnk_text symbol) {
    (void)arg;
    return cnk_text_is(symbol, "OFF");
}

/* A value of EVERY_TYPE passes for one without OFF only if its JSON has none, or a stored string has it. Returns whether it passed. */
static inline bool check_symbols(cnk_decoder *d, const cnk_record *record) {
    cnk_schema_symbols symbols = {.sought = is_off};
    cnk_writer words;
    CNK_ASSERT(cnk_decoder_find(d, record) == 0);
    if (!(d->known >> CNK_DECODE_VALUE & 1)) return false;
    const cnk_schema *schema = d->parts[CNK_DECODE_VALUE].entry->schema;
    const cnk_text data = d->frames[CNK_DECODE_VALUE].data;
    cnk_writer_growing(&words, 0);
    (void)cnk_schema_words(schema, &symbols, &words);
    cnk_writer_free(&words);
    CNK_ASSERT(symbols.count == 1 && symbols.fields == 2);
    if (!cnk_schema_lacks_symbols(schema, &symbols, data)) return false;
    const cnk_record *decoded = cnk_decoder_read_all(d, record);
    CNK_ASSERT(!memmem(decoded->value, (size_t)decoded->value_len, "\"OFF\"", 5) ||
               memmem(record->value, (size_t)record->value_len, "OFF", 3));
    return true;
}

/* A selection of EVERY_TYPE decodes only values that decode whole, and begins like them. Returns whether it was used. */
static inline bool check_selection(cnk_decoder *d, const cnk_record *record) {
    const cnk_record *decoded = record;
    char head[32];
    d->wants = wants_a;
    CNK_ASSERT(cnk_decoder_decode(d, record, &decoded) == 0);
    if (decoded->value == record->value || !d->is_partial) return false;
    const size_t len = (size_t)decoded->value_len - 1;
    CNK_ASSERT(len < sizeof head);
    memcpy(head, decoded->value, len);
    decoded = cnk_decoder_read_all(d, record);
    CNK_ASSERT(decoded->value != record->value && memcmp(decoded->value, head, len) == 0 && decoded->value[len] == ',');
    return true;
}

#endif
