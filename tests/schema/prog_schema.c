/* Serves lib/schemas/schema to formats.py. A request is a line of words in base64, with a comma behind each. Its answer is the
 * result's code, a comma, and the output or the error's text in base64. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "platform/base/base64.h"
#include "platform/base/put.h"
#include "schemas/schema/validate.h"

enum { WORDS_MAX = 256, SCHEMAS_MAX = 100000 };

static cnk_schema *schemas[SCHEMAS_MAX];
static int schema_count;

static cnk_schema *schema_of(cnk_text word) { return schemas[atoi(word.p)]; }

/* TYPE TEXT [NAME SCHEMA]…; returns the schema's number. */
static int parse(const cnk_text *words, chronik_error *err) {
    cnk_schema_reference references[WORDS_MAX / 2];
    cnk_schema_type type;
    size_t count = 0;
    if (!cnk_schema_type_read(words[0], &type) || schema_count == SCHEMAS_MAX) abort();
    for (const cnk_text *pair = words + 2; pair->p; pair += 2)
        references[count++] = (cnk_schema_reference){pair[0], schema_of(pair[1])};
    const int rc = cnk_schema_parse(type, words[1], count ? references : NULL, count, err, &schemas[schema_count]);
    return rc ? rc : schema_count++;
}

/* Decodes records that each have their length before them. Returns the CPU time in microseconds. */
static int measure(const cnk_schema *schema, cnk_text records, cnk_writer *to) {
    const clock_t start = clock();
    for (cnk_reader r = cnk_reader_of(records.p, records.len); r.p < r.end; to->len = 0) {
        const cnk_text record = cnk_read_text(&r);
        if (cnk_schema_json(schema, "", record.p, record.len, to)) abort();
    }
    return (int)((clock() - start) * 1000000 / CLOCKS_PER_SEC);
}

static int validate(const cnk_schema *schema, const char *message, cnk_text data, chronik_error *err) {
    cnk_schema_validator *validator;
    if (cnk_schema_validator_new(schema, &validator)) abort();
    const int rc = cnk_schema_validate(validator, message, data, &(uint64_t){0}, err);
    cnk_schema_validator_unref(validator);
    return rc;
}

static int serve(cnk_text verb, const cnk_text *words, cnk_writer *to, chronik_error *err) {
    if (cnk_text_is(verb, "parse")) return parse(words, err);
    const cnk_schema *schema = schema_of(words[0]);
    if (cnk_text_is(verb, "print")) return cnk_schema_print(schema, (cnk_schema_form)atoi(words[1].p), to);
    if (cnk_text_is(verb, "check")) return cnk_schema_check(schema, schema_of(words[1]), to, err);
    if (cnk_text_is(verb, "decode"))
        return cnk_schema_json_as(schema, (cnk_schema_style)atoi(words[3].p), words[2].p, words[1], NULL, to);
    if (cnk_text_is(verb, "encode")) return cnk_schema_encode(schema, words[2].p, false, words[1], to, err);
    if (cnk_text_is(verb, "validate")) return validate(schema, words[2].p, words[1], err);
    return measure(schema, words[1], to);
}

static void split(char *line, cnk_text *words) {
    size_t count = 0, len;
    for (char *comma; (comma = strchr(line, ',')) != NULL; line = comma + 1) {
        if (count == WORDS_MAX ||
            !cnk_base64_decode(CNK_BASE64_STANDARD, (cnk_text){line, (size_t)(comma - line)}, line, &len))
            abort();
        line[len] = '\0';
        words[count++] = (cnk_text){line, len};
    }
}

int main(void) {
    char *line = NULL;
    size_t capacity = 0;
    cnk_writer output, answer;
    cnk_writer_growing(&output, 0);
    cnk_writer_growing(&answer, 0);
    for (; getline(&line, &capacity, stdin) > 0; output.len = answer.len = 0) {
        cnk_text words[WORDS_MAX + 2] = {{0}};
        chronik_error err = CHRONIK_ERROR_INIT;
        split(line, words);
        const int rc = serve(words[0], words + 1, &output, &err);
        if (rc < 0) cnk_put(&output, err.code ? err.text : chronik_strerror(rc));
        cnk_putf(&answer, "%d,", rc);
        cnk_base64_write(&answer, CNK_BASE64_STANDARD, output.data, output.len);
        printf("%.*s\n", (int)answer.len, (const char *)answer.data);
        fflush(stdout);
    }
    while (schema_count > 0) cnk_schema_unref(schemas[--schema_count]);
    cnk_writer_free(&output);
    cnk_writer_free(&answer);
    free(line);
    return 0;
}
