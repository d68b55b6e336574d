/* See printer.h. Schemas are looked up on shard 0, so a wait is a message to that shard, and one back. */
#include "http/gateway/printer.h"

#include "http/gateway/encoder.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "search/query/hits.h"

static const struct {
    const char *text, *base64, *schema;
} names[CNK_DECODE_PARTS] = {[CNK_DECODE_KEY] = {"key", "key_base64", "key_schema"},
                             [CNK_DECODE_VALUE] = {"value", "value_base64", "value_schema"}};

int cnk_gateway_printer_begin(cnk_gateway_printer *p, cnk_runtime *rt, const cnk_runtime_caller *caller,
                              const cnk_meta_topic *topic, bool raw) {
    if (raw) return 0;
    const int rc =
        cnk_gateway_printer_open(p, rt, caller, topic->name, cnk_meta_topic_config(topic, CNK_DECODE_OPTION));
    p->decoder.schemas.has_all_types = cnk_decode_has_all_types(topic, false);
    return rc;
}

int cnk_gateway_printer_open(cnk_gateway_printer *p, cnk_runtime *rt, const cnk_runtime_caller *caller,
                             const char *topic, const char *option) {
    cnk_decode_session_begin_on(&p->session, rt->decode, caller->shard, true);
    if (!p->session.decode) return 0;
    cnk_permit_take(&p->session.permit, &caller->context);
    p->topic = cnk_strdup(topic);
    p->option = option ? cnk_strdup(option) : NULL;
    if (!p->topic || (option && !p->option)) return CHRONIK_ENOMEM;
    cnk_decoder_begin(&p->decoder, &p->session, p->topic, p->option, CNK_DECODE_ALL);
    p->decoder.is_strict = true;
    return 0;
}

void cnk_gateway_printer_end(cnk_gateway_printer *p) {
    cnk_decoder_free(&p->decoder);
    cnk_decode_session_end(&p->session);
    cnk_free(p->topic);
    cnk_free(p->option);
    memset(p, 0, sizeof *p);
}

/* ---- one record ----------------------------------------------------------------------------------------------------- */

/* JSON may lose the order of fields, or text that is not UTF-8. The stored bytes then come with it. */
static void put_encoding(cnk_writer *w, cnk_decoder *d, unsigned i, const char *message) {
    const cnk_decode_part *part = &d->parts[i];
    const cnk_decode_frame *f = &d->frames[i];
    const cnk_gateway_encoder encoder = {
        .schema = part->entry->schema, .message = message, .bare = f->indexes.p != NULL};
    const int same =
        cnk_gateway_encodes_as(&encoder, (cnk_text){(const char *)part->text.data, part->text.len}, f->data);
    d->work += part->text.len;
    if (part->entry->name.kind == CNK_DECODE_BY_OPTION) {
        cnk_json_int(w, "id", part->entry->id);
        cnk_json_bool(w, "prefix", false);
    }
    if (same == 0) cnk_json_base64(w, "stored", f->data.p, f->data.len);
    if (same < 0) w->error = same;
}

static void put_schema(cnk_writer *w, cnk_decoder *d, unsigned i) {
    const cnk_decode_part *part = &d->parts[i];
    const char *message = part->problem ? "" : cnk_decoder_message(d, i);
    char name[CNK_DECODE_NAME_TEXT];
    cnk_json_object(w, names[i].schema);
    if (part->problem)
        cnk_json_string(w, "error", cnk_decode_problem_text(part->problem));
    else
        cnk_json_string(w, "format", cnk_schema_type_name(part->entry->type));
    cnk_decode_name_format(&part->entry->name, name);
    if (part->entry->name.kind == CNK_DECODE_BY_ID) cnk_json_raw(w, "id", name);
    if (part->entry->name.kind == CNK_DECODE_BY_GUID) cnk_json_string(w, "guid", name);
    if (message[0]) cnk_json_string(w, "message", message);
    if (!part->problem) put_encoding(w, d, i, message);
    cnk_json_object_end(w);
}

static void put_part(cnk_writer *w, cnk_decoder *d, unsigned i, const uint8_t *bytes, int32_t len) {
    if (bytes && d->parts[i].entry && d->parts[i].problem)
        cnk_json_base64(w, names[i].base64, bytes, (size_t)len);
    else
        cnk_query_bytes_put(w, names[i].text, names[i].base64, bytes, bytes ? (size_t)len : 0);
    if (d->parts[i].entry) put_schema(w, d, i);
}

/* Unlike in a search, a name that is not UTF-8 keeps its bytes. */
static void put_headers(cnk_writer *w, const cnk_record *r) {
    cnk_reader reader = cnk_record_headers(r);
    cnk_json_array(w, "headers");
    for (cnk_record_header h; cnk_record_header_next(&reader, &h) == 1;) {
        cnk_json_array(w, NULL);
        cnk_query_header_bytes_put(w, h.key, h.key_len);
        cnk_query_header_bytes_put(w, h.value, h.value_len);
        cnk_json_array_end(w);
    }
    cnk_json_array_end(w);
}

int cnk_gateway_printer_put(cnk_gateway_printer *p, cnk_writer *w, int32_t partition, const cnk_record *record) {
    cnk_decoder *d = &p->decoder;
    const cnk_record *r = NULL;
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) d->parts[i].problem = CNK_DECODE_FINE;
    const int rc = cnk_decoder_decode(d, record, &r);
    if (rc) return rc;
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++)
        if (d->parts[i].problem == CNK_DECODE_UNAVAILABLE) return CHRONIK_ELEADERUNAVAILABLE;
    cnk_json_int(w, "partition", partition);
    cnk_json_int(w, "offset", r->offset);
    cnk_json_int(w, "timestamp", r->timestamp);
    put_part(w, d, CNK_DECODE_KEY, r->key, r->key_len);
    put_part(w, d, CNK_DECODE_VALUE, r->value, r->value_len);
    put_headers(w, r);
    return w->error;
}

/* ---- waiting for a schema ------------------------------------------------------------------------------------------- */

static void post_to(const chronik_loop *loop, chronik_post *post, void (*run)(chronik_post *post)) {
    post->run = run;
    loop->ops->post(loop->self, post);
}

static void resume(chronik_post *post) {
    cnk_service_task_end(CNK_CONTAINER(post, cnk_gateway_printer, post)->waiter, 0, NULL);
}

static void on_schema(void *printer) {
    cnk_gateway_printer *p = printer;
    post_to(cnk_shard_loop(p->waiter->shard), &p->post, resume);
}

static void look_up(chronik_post *post) {
    cnk_gateway_printer *p = CNK_CONTAINER(post, cnk_gateway_printer, post);
    cnk_decode_schemas_wait(&p->decoder.schemas, on_schema, p);
}

void cnk_gateway_printer_wait(cnk_service_task *task, cnk_gateway_printer *p, cnk_service_step *next) {
    cnk_service_task_begin(task, NULL, next);
    p->waiter = task;
    post_to(p->session.decode->loop, &p->post, look_up);
}
