/* The entry points: each sets up a walk or an output, and calls the schema's format. */
#include "schemas/schema/schema.h"

#include "platform/base/error.h"
#include "platform/base/put.h"
#include "schemas/schema/avro.h"
#include "schemas/schema/json_schema.h"
#include "schemas/schema/proto.h"
#include "schemas/schema/tree.h"

enum { SCRATCH_CHUNK_BYTES = 16 << 10 };

static const char *const type_names[] = {
    [CNK_SCHEMA_AVRO] = "AVRO", [CNK_SCHEMA_PROTOBUF] = "PROTOBUF", [CNK_SCHEMA_JSON] = "JSON"};

const char *cnk_schema_type_name(cnk_schema_type type) { return type_names[type]; }

bool cnk_schema_type_read(cnk_text name, cnk_schema_type *ret_type) {
    for (size_t i = 0; i < sizeof type_names / sizeof *type_names; i++) {
        if (!cnk_text_is(name, type_names[i])) continue;
        *ret_type = (cnk_schema_type)i;
        return true;
    }
    return false;
}

/* Returns the first error. After one, the writer is put back to its state `before`. */
static int settle(cnk_writer *to, const cnk_writer *before, int rc) {
    if (!rc) rc = to->error;
    if (rc) to->len = before->len;
    to->error = before->error;
    return rc;
}

static cnk_text rest_of(const cnk_reader *r) { return (cnk_text){(const char *)r->p, cnk_reader_left(r)}; }

/* ---- schemas ------------------------------------------------------------------------------------------------------ */

static void add_references(cnk_schema_walk *w, cnk_schema *schema, const cnk_schema_reference *references,
                           size_t count) {
    if (count > CNK_SCHEMA_REFERENCES_MAX) cnk_schema_exceed(w, CNK_SCHEMA_REFERENCES_MAX, "references");
    for (size_t i = 0; i < count && !w->rc; i++) {
        if (references[i].schema->type != schema->type)
            cnk_schema_fail(w, "the reference \"%s\" must have the type %s", cnk_schema_copy(w, references[i].name),
                            type_names[schema->type]);
        cnk_schema_add_reference(w, schema, references[i]);
    }
    for (size_t i = 0; i < count; i++) {
        const cnk_schema *direct = references[i].schema;
        for (size_t j = 0; j < direct->reference_count && !w->rc; j++)
            if (!direct->references[j].schema->built_in) cnk_schema_add_reference(w, schema, direct->references[j]);
    }
}

/* A descriptor is printed and parsed again. So both forms of a file pass the same checks, and become the same tree. */
static void parse_protobuf(cnk_schema_walk *w, cnk_schema *schema, cnk_text text) {
    cnk_schema *described = cnk_schema_new(w, CNK_SCHEMA_PROTOBUF);
    cnk_writer printed;
    if (!described) return;
    described->flaw = schema->flaw;
    cnk_writer_growing(&printed, CNK_SCHEMA_TEXT_BYTES_MAX);
    add_references(w, described, schema->references, schema->reference_count);
    if (cnk_proto_load_descriptor(w, described, text) && !w->rc) {
        cnk_proto_print(w, described->proto, CNK_SCHEMA_CANONICAL, &printed);
        if (printed.error == CHRONIK_ETOOLARGE) cnk_schema_exceed(w, CNK_SCHEMA_TEXT_BYTES_MAX, "bytes in a schema");
        text = (cnk_text){(const char *)printed.data, printed.len};
    }
    cnk_schema_unref(described);
    w->arena = &schema->arena;
    w->steps = 0;
    if (cnk_schema_ok(w, printed.error)) cnk_proto_load(w, schema, text);
    cnk_writer_free(&printed);
}

static int parse(cnk_schema_type type, cnk_text text, const cnk_schema_reference *references, size_t count,
                 const char *flaw, chronik_error *err, cnk_schema **ret_schema) {
    static void (*const parsers[])(cnk_schema_walk *, cnk_schema *,
                                   cnk_text) = {[CNK_SCHEMA_AVRO] = cnk_avro_parse,
                                                [CNK_SCHEMA_PROTOBUF] = parse_protobuf,
                                                [CNK_SCHEMA_JSON] = cnk_json_schema_parse};
    cnk_schema_walk w = {.err = err, .depth_max = CNK_SCHEMA_DEPTH_MAX};
    cnk_schema *schema = cnk_schema_new(&w, type);
    if (text.len == 0) cnk_schema_fail(&w, "the schema is empty");
    if (text.len > CNK_SCHEMA_TEXT_BYTES_MAX) cnk_schema_exceed(&w, CNK_SCHEMA_TEXT_BYTES_MAX, "bytes in a schema");
    if (!w.rc && flaw) schema->flaw = cnk_schema_copy(&w, cnk_text_of(flaw));
    if (!w.rc) add_references(&w, schema, references, count);
    if (!w.rc) parsers[type](&w, schema, text);
    if (w.rc)
        cnk_schema_unref(schema);
    else
        *ret_schema = schema;
    return w.rc;
}

int cnk_schema_parse(cnk_schema_type type, cnk_text text, const cnk_schema_reference *references, size_t count,
                     chronik_error *err, cnk_schema **ret_schema) {
    return parse(type, text, references, count, NULL, err, ret_schema);
}

/* The strict parser comes first, so leniency never changes the meaning of a valid schema. */
int cnk_schema_parse_leniently(cnk_schema_type type, cnk_text text, const cnk_schema_reference *references,
                               size_t count, chronik_error *err, cnk_schema **ret_schema) {
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = parse(type, text, references, count, NULL, &why, ret_schema);
    if (rc == CHRONIK_EINVAL) {
        const int again = parse(type, text, references, count, why.text, NULL, ret_schema);
        if (again == 0 || again == CHRONIK_ENOMEM) rc = again;
    }
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

const char *cnk_schema_flaw(const cnk_schema *schema) { return schema->flaw; }

static bool drop_visibility(cnk_proto_node *node) {
    bool had = node->visibility != 0;
    node->visibility = 0;
    for (cnk_proto_node *child = node->first; child; child = child->next) had |= drop_visibility(child);
    return had;
}

bool cnk_schema_drop_visibility(cnk_schema *schema) {
    return schema->type == CNK_SCHEMA_PROTOBUF && drop_visibility(schema->proto);
}

static int print_descriptor(const cnk_schema *schema, cnk_writer *to) {
    cnk_writer bytes;
    cnk_writer_growing(&bytes, CNK_SCHEMA_MEMORY_BYTES_MAX);
    cnk_proto_write_descriptor(schema->proto, &bytes);
    cnk_base64_write(to, CNK_BASE64_STANDARD, bytes.data, bytes.len);
    cnk_writer_free(&bytes);
    return bytes.error;
}

/* The JSON gets a writer of its own, since a comma would follow the caller's earlier bytes. */
static void print_json(cnk_schema_walk *w, const cnk_schema *schema, cnk_schema_form form, cnk_writer *to) {
    cnk_writer text;
    cnk_writer_growing(&text, to->limit);
    if (schema->type == CNK_SCHEMA_AVRO)
        cnk_avro_print(w, schema, form, &text);
    else
        cnk_schema_tree_print(w, schema->json, cnk_schema_is_sorted(form), &text);
    if (!to->error) to->error = text.error;
    cnk_write_bytes(to, text.data, text.len);
    cnk_writer_free(&text);
}

int cnk_schema_print(const cnk_schema *schema, cnk_schema_form form, cnk_writer *to) {
    const cnk_writer before = *to;
    cnk_arena scratch;
    cnk_schema_walk w = {.arena = &scratch, .depth_max = CNK_SCHEMA_WALK_DEPTH_MAX};
    if (schema->type == CNK_SCHEMA_PROTOBUF && form == CNK_SCHEMA_SERIALIZED)
        return settle(to, &before, print_descriptor(schema, to));
    cnk_arena_init(&scratch, SCRATCH_CHUNK_BYTES, 0);
    if (schema->type == CNK_SCHEMA_PROTOBUF)
        cnk_proto_print(&w, schema->proto, form, to);
    else
        print_json(&w, schema, form, to);
    cnk_arena_free(&scratch);
    return settle(to, &before, to->len - before.len > CNK_SCHEMA_TEXT_BYTES_MAX ? CHRONIK_ETOOLARGE : w.rc);
}

int cnk_schema_check(const cnk_schema *reader, const cnk_schema *writer, cnk_writer *reasons, chronik_error *err) {
    const cnk_writer before = reasons ? *reasons : (cnk_writer){0};
    cnk_arena scratch;
    cnk_schema_checker c = {.walk = {.err = err, .arena = &scratch, .depth_max = CNK_SCHEMA_WALK_DEPTH_MAX},
                            .reasons = reasons};
    cnk_arena_init(&scratch, SCRATCH_CHUNK_BYTES, 0);
    if (reader->type != writer->type)
        cnk_schema_reason(&c, "SCHEMA_TYPE_CHANGED", "the reader is %s, and the writer %s", type_names[reader->type],
                          type_names[writer->type]);
    else if (reader->type == CNK_SCHEMA_AVRO)
        cnk_avro_check(&c, reader->avro, writer->avro);
    else if (reader->type == CNK_SCHEMA_PROTOBUF)
        cnk_proto_check(&c, reader, writer);
    else
        cnk_json_schema_check(&c, reader->json, writer->json);
    cnk_map_free(&c.seen);
    cnk_map_free(&c.indexes);
    cnk_arena_free(&scratch);
    if (reasons) cnk_schema_ok(&c.walk, settle(reasons, &before, c.walk.rc));
    return c.walk.rc ? c.walk.rc : c.count;
}

/* ---- records ------------------------------------------------------------------------------------------------------ */

static int settle_json(cnk_writer *to, const cnk_writer *before) {
    return settle(to, before, to->len - before->len > CNK_SCHEMA_JSON_BYTES_MAX ? CHRONIK_ETOOLARGE : 0);
}

static void decode_protobuf(cnk_schema_output *o, const cnk_schema *schema, const char *name, cnk_reader *r) {
    const cnk_proto_node *message =
        name ? cnk_proto_message_named(schema, name) : cnk_proto_read_indexes(schema->proto, r);
    if (message)
        cnk_proto_decode(o, message, rest_of(r));
    else
        cnk_schema_output_fail(o, r->error ? r->error : CHRONIK_ENOTFOUND);
}

static int decode(cnk_schema_output *o, const char *message, cnk_text data) {
    const cnk_writer before = *o->to;
    cnk_reader r = cnk_reader_of(data.p, data.len);
    switch (o->schema->type) {
    case CNK_SCHEMA_AVRO: cnk_avro_decode(o, o->schema->avro, !message, &r); break;
    case CNK_SCHEMA_PROTOBUF: decode_protobuf(o, o->schema, message, &r); break;
    case CNK_SCHEMA_JSON: cnk_json_schema_decode(o, data.p, data.len); break;
    }
    return settle_json(o->to, &before);
}

/* A record that exceeds a limit only with its annotations goes without them, and says so. */
int cnk_schema_json_as(const cnk_schema *schema, cnk_schema_style style, const char *message, cnk_text data,
                       cnk_writer *hidden, cnk_writer *to) {
    const cnk_writer before = *to;
    cnk_schema_output o = {.to = to, .start = to->len, .schema = schema, .style = style, .hidden = hidden};
    int rc = decode(&o, message, data);
    if (rc != CHRONIK_ETOOLARGE || !o.is_annotated) return rc;
    o = (cnk_schema_output){.to = to, .start = to->len, .schema = schema, .style = CNK_SCHEMA_PLAIN, .hidden = hidden};
    rc = decode(&o, message, data);
    if (rc || to->data[to->len - 1] != '}') return rc;
    to->len--;
    if (to->data[to->len - 1] != '{') cnk_write_u8(to, ',');
    cnk_put(to, "\"" CNK_SCHEMA_LOST "\":true}");
    return settle(to, &before, 0);
}

int cnk_schema_json(const cnk_schema *schema, const char *message, const void *data, size_t len, cnk_writer *to) {
    return cnk_schema_json_as(schema, CNK_SCHEMA_ANNOTATED, message, (cnk_text){data, len}, NULL, to);
}

int cnk_schema_json_by_numbers(bool framed, const void *data, size_t len, cnk_writer *to) {
    const cnk_writer before = *to;
    cnk_reader r = cnk_reader_of(data, len);
    if (framed) cnk_proto_read_indexes(NULL, &r);
    if (!cnk_reader_left(&r)) return CHRONIK_EPROTO;
    cnk_proto_guess(&(cnk_schema_output){.to = to, .start = to->len}, rest_of(&r));
    return settle_json(to, &before);
}

const char *cnk_schema_message_of(const cnk_schema *schema, const void *payload, size_t len) {
    cnk_reader r = cnk_reader_of(payload, len);
    const cnk_proto_node *message =
        schema->type == CNK_SCHEMA_PROTOBUF ? cnk_proto_read_indexes(schema->proto, &r) : NULL;
    return message ? message->full_name : "";
}

static void encode_protobuf(cnk_schema_walk *w, const cnk_schema *schema, const char *name, bool framed,
                            const cnk_json_value *value, cnk_writer *to) {
    const cnk_proto_node *message = cnk_proto_message_named(schema, name);
    if (!message) {
        w->rc = cnk_error(w->err, CHRONIK_ENOTFOUND, 0, "the schema has no message \"%s\"", name ? name : "");
        return;
    }
    if (framed) cnk_proto_write_indexes(message, to);
    cnk_proto_encode(w, message, value, to);
}

static int encode(const cnk_schema *schema, const char *message, bool framed, bool tagged, cnk_text json,
                  cnk_writer *to, chronik_error *err) {
    const cnk_writer before = *to;
    cnk_arena scratch;
    cnk_schema_walk w = {.err = err, .arena = &scratch, .schema = schema, .depth_max = CNK_SCHEMA_JSON_DEPTH_MAX};
    cnk_arena_init(&scratch, SCRATCH_CHUNK_BYTES, 0);
    if (json.len > CNK_SCHEMA_JSON_BYTES_MAX) cnk_schema_exceed(&w, CNK_SCHEMA_JSON_BYTES_MAX, "bytes in a record");
    const cnk_json_value *value = cnk_schema_read_json(&w, json);
    if (value && schema->type == CNK_SCHEMA_AVRO) cnk_avro_encode(&w, schema->avro, framed, tagged, value, to);
    if (value && schema->type == CNK_SCHEMA_PROTOBUF) encode_protobuf(&w, schema, message, framed, value, to);
    if (value && schema->type == CNK_SCHEMA_JSON) cnk_write_bytes(to, json.p, json.len);
    cnk_arena_free(&scratch);
    cnk_schema_ok(&w, settle(to, &before, w.rc));
    return w.rc;
}

int cnk_schema_encode(const cnk_schema *schema, const char *message, bool framed, cnk_text json, cnk_writer *to,
                      chronik_error *err) {
    return encode(schema, message, framed, false, json, to, err);
}

int cnk_schema_encode_avro_json(const cnk_schema *schema, bool framed, cnk_text json, cnk_writer *to,
                                chronik_error *err) {
    return encode(schema, "", framed, true, json, to, err);
}
