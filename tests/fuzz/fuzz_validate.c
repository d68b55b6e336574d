/* A byte for the schema's type, the schema's text, the byte 0, and a record. A record that passes must also decode. */
#include <stdlib.h>

#include "schemas/schema/validate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data + 1, *end = size > 1 ? memchr(text, 0, size - 1) : NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_schema *schema;
    cnk_schema_validator *validator;
    cnk_writer json;
    if (!end || cnk_schema_parse((cnk_schema_type)(data[0] % 3), (cnk_text){text, (size_t)(end - text)}, NULL, 0, NULL,
                                 &schema))
        return 0;
    const cnk_text record = {end + 1, (size_t)((const char *)data + size - end - 1)};
    if (cnk_schema_validator_new(schema, &validator)) abort();
    const int rc = cnk_schema_validate(validator, "", record, &(uint64_t){0}, &err);
    cnk_writer_growing(&json, 0);
    if (rc ? !err.text[0] : cnk_schema_json(schema, "", record.p, record.len, &json) == CHRONIK_EPROTO) abort();
    cnk_writer_free(&json);
    cnk_schema_validator_unref(validator);
    cnk_schema_unref(schema);
    return 0;
}
