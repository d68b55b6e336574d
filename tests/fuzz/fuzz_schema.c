/* The parsers, decoders and encoders of schemas. An input has up to three parts, with a line "--" between them: a schema,
 * a record as bytes or JSON, and a second schema, which has the first as its reference "r". A schema's first byte is its
 * format: A for Avro, J for JSON Schema, D for a descriptor, and otherwise .proto text.
 *
 * Each form of a schema must parse again, be stable, and be compatible with the original. A decoded record must be JSON,
 * and an encoded one must decode. */
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/base64.h"
#include "platform/base/json.h"
#include "schemas/schema/resolve.h"

enum { OUTPUT_BYTES_MAX = 1 << 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static cnk_writer writer(void) {
    cnk_writer w;
    cnk_writer_growing(&w, OUTPUT_BYTES_MAX);
    return w;
}

static cnk_text text_of(const cnk_writer *w) { return (cnk_text){(const char *)w->data, w->len}; }

/* Returns a copy, so that a read past its end is noticed. */
static cnk_text take_part(cnk_reader *r) {
    const uint8_t *end = memmem(r->p, cnk_reader_left(r), "\n--\n", 4);
    const size_t len = (size_t)((end ? end : r->end) - r->p);
    const cnk_text part = {cnk_memdup(r->p, len), len};
    r->p = end ? end + 4 : r->end;
    return part;
}

static void check_form(const cnk_schema *schema, cnk_schema_form form, const cnk_schema_reference *reference) {
    cnk_writer first = writer(), second = writer();
    cnk_schema *again = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = cnk_schema_print(schema, form, &first);
    if (!rc)
        rc = (cnk_schema_flaw(schema) ? cnk_schema_parse_leniently : cnk_schema_parse)(
            cnk_schema_type_of(schema), text_of(&first), reference, reference->schema != NULL, &err, &again);
    if (!rc) rc = cnk_schema_print(again, form, &second);
    if (!rc) rc = !cnk_text_equal(text_of(&first), text_of(&second));
    if (!rc) rc = cnk_schema_check(again, schema, &second, &err);
    if (rc && rc != CHRONIK_ETOOLARGE) {
        cnk_write_bytes(&first, second.data, second.len);
        fprintf(stderr, "form %d: %s\n%.*s\n", (int)form, err.text, (int)first.len, text_of(&first).p);
        abort();
    }
    cnk_schema_unref(again);
    cnk_writer_free(&first);
    cnk_writer_free(&second);
}

static cnk_schema *parse(cnk_text part, cnk_schema *referenced) {
    const cnk_schema_reference reference = {cnk_text_of("r"), referenced};
    cnk_writer base64 = writer();
    cnk_schema *schema = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    if (!part.len) return NULL;
    const cnk_schema_type type = part.p[0] == 'A'   ? CNK_SCHEMA_AVRO
                                 : part.p[0] == 'J' ? CNK_SCHEMA_JSON
                                                    : CNK_SCHEMA_PROTOBUF;
    const cnk_text text = {part.p + 1, part.len - 1};
    if (part.p[0] == 'D') cnk_base64_write(&base64, CNK_BASE64_STANDARD, text.p, text.len);
    const int rc = cnk_schema_parse_leniently(type, base64.len ? text_of(&base64) : text, &reference,
                                              referenced != NULL, &err, &schema);
    CNK_ASSERT(rc == err.code);
    cnk_writer_free(&base64);
    if (schema) check_form(schema, CNK_SCHEMA_CANONICAL, &reference);
    if (schema) check_form(schema, CNK_SCHEMA_NORMALIZED, &reference);
    if (schema && type == CNK_SCHEMA_PROTOBUF) check_form(schema, CNK_SCHEMA_SERIALIZED, &reference);
    return schema;
}

static int check_json(int rc, const cnk_writer *output) {
    cnk_json json;
    CNK_ASSERT(!output->error && (rc == 0) == (output->len > 0));
    cnk_json_open(&json, output->data, output->len);
    for (cnk_json_type type; !rc && (type = cnk_json_next(&json)) != CNK_JSON_END;) CNK_ASSERT(type != CNK_JSON_ERROR);
    return rc;
}

static void encode(const cnk_schema *schema, const char *message, cnk_text json) {
    cnk_writer record = writer(), decoded = writer();
    if (cnk_schema_encode(schema, message, true, json, &record, &(chronik_error){0}) == 0) {
        const int rc = check_json(cnk_schema_json(schema, NULL, record.data, record.len, &decoded), &decoded);
        CNK_ASSERT(rc != CHRONIK_EPROTO);
    }
    record.len = decoded.len = 0;
    if (cnk_schema_type_of(schema) == CNK_SCHEMA_AVRO &&
        cnk_schema_encode_avro_json(schema, true, json, &record, NULL) == 0)
        (void)check_json(cnk_schema_json(schema, NULL, record.data, record.len, &decoded), &decoded);
    cnk_writer_free(&record);
    cnk_writer_free(&decoded);
}

static void try_record(const cnk_schema *schema, cnk_text record) {
    cnk_writer json = writer();
    if (!schema) return;
    if (check_json(cnk_schema_json(schema, NULL, record.p, record.len, &json), &json) == 0)
        encode(schema, cnk_schema_message_of(schema, record.p, record.len), text_of(&json));
    encode(schema, "", record);
    cnk_writer_free(&json);
}

static void resolve(const cnk_schema *reader, const cnk_schema *written, cnk_text record) {
    cnk_writer json = writer();
    cnk_schema *resolved = cnk_schema_resolve(reader, written, true);
    CNK_ASSERT(cnk_schema_changes(reader, written, NULL, "") >= 0 &&
               cnk_schema_changes(reader, written, "", "a.a") >= 0);
    (void)check_json(cnk_schema_json(resolved, NULL, record.p, record.len, &json), &json);
    cnk_schema_unref(resolved);
    cnk_writer_free(&json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_reader r = cnk_reader_of(data, size);
    cnk_writer output = writer();
    cnk_text parts[3];
    for (int i = 0; i < 3; i++) parts[i] = take_part(&r);
    cnk_schema *first = parse(parts[0], NULL), *second = parse(parts[2], first);
    check_json(cnk_schema_json_by_numbers(true, parts[1].p, parts[1].len, &output), &output);
    try_record(first, parts[1]);
    try_record(second, parts[1]);
    if (first && second) cnk_schema_check(first, second, &output, NULL);
    if (first && second) cnk_schema_check(second, first, NULL, NULL);
    if (first && second) resolve(first, second, parts[1]);
    if (first && second) resolve(second, first, parts[1]);
    if (second) cnk_schema_print(second, CNK_SCHEMA_RESOLVED, &output);
    if (first) cnk_schema_print(first, CNK_SCHEMA_UNORDERED, &output);
    cnk_schema_unref(first);
    cnk_schema_unref(second);
    cnk_writer_free(&output);
    for (int i = 0; i < 3; i++) cnk_free((void *)parts[i].p);
    return 0;
}
