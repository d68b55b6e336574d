/* See decoder.h. */
#include "schemas/decode/decoder.h"

#include "schemas/decode/hidden.h"
#include "schemas/decode/renames.h"
#include "schemas/schema/proto.h"

enum { TEXT_KEPT_BYTES = 1 << 20 };

void cnk_decoder_begin(cnk_decoder *d, cnk_decode_session *session, const char *topic, const char *option,
                       unsigned wanted) {
    if (d->schemas.topic == topic) return;
    cnk_decoder_free(d);
    cnk_decode_schemas_begin(&d->schemas, session, topic, option);
    d->asked = wanted;
    d->wanted = session->decode ? wanted : 0;
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
        cnk_writer_growing(&d->parts[i].text, 0);
        cnk_writer_growing(&d->parts[i].hidden, 0);
    }
    cnk_writer_growing(&d->headers, 0);
}

void cnk_decoder_free(cnk_decoder *d) {
    if (!d->schemas.topic) return;
    cnk_decode_schemas_free(&d->schemas);
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
        cnk_connect_free(&d->parts[i].envelope);
        cnk_writer_free(&d->parts[i].text);
        cnk_writer_free(&d->parts[i].hidden);
    }
    cnk_writer_free(&d->headers);
    memset(d, 0, sizeof *d);
}

/* ---- one key or value ----------------------------------------------------------------------------------------------- */

const char *cnk_decoder_message(const cnk_decoder *d, unsigned i) {
    const cnk_decode_entry *e = d->parts[i].entry;
    const cnk_text indexes = d->frames[i].indexes.p ? d->frames[i].indexes : d->frames[i].data;
    return e == d->schemas.of_option ? d->schemas.message : cnk_schema_message_of(e->schema, indexes.p, indexes.len);
}

const cnk_schema *cnk_decoder_schema(const cnk_decoder *d, unsigned i) {
    const cnk_decode_entry *e = d->parts[i].entry;
    if (!e->resolved) return e->schema;
    if (e->type != CNK_SCHEMA_PROTOBUF) return e->resolved;

    const char *message = cnk_decoder_message(d, i);
    return message[0] && cnk_proto_message_named(e->resolved, message) ? e->resolved : e->schema;
}

static void empty(cnk_writer *w) {
    if (w->capacity > TEXT_KEPT_BYTES) cnk_writer_free(w);
    w->len = 0;
    w->error = 0;
}

static int pad(cnk_writer *w) {
    if (w->error || cnk_writer_reserve(w, CNK_DECODE_PADDING_BYTES)) return CHRONIK_ENOMEM;

    memset(w->data + w->len, 0, CNK_DECODE_PADDING_BYTES);
    return 0;
}

static int write_json(cnk_decoder *d, const cnk_schema *schema, const char *message, cnk_text data,
                      cnk_decode_part *part) {
    const cnk_schema_style style = cnk_decode_style(&d->schemas);
    cnk_writer *hidden = d->is_for_search && style != CNK_SCHEMA_PLAIN ? &part->hidden : NULL;
    empty(&part->text);
    empty(&part->hidden);
    const int rc = cnk_schema_json_as(schema, style, message, data, hidden, &part->text);
    /* Resolution takes the text of dropped fields back. */
    d->work += rc || (part->entry && part->entry->resolved) ? part->text.capacity : part->text.len;
    return rc ? rc : part->hidden.error;
}

static int unquote(cnk_writer *w) {
    if (cnk_writer_reserve(w, w->len)) return CHRONIK_ENOMEM;
    uint8_t *plain = w->data + w->len;
    w->len = cnk_json_unescape((cnk_text){(const char *)w->data + 1, w->len - 2}, plain);
    memcpy(w->data, plain, w->len);
    return 0;
}

static bool write_selected(cnk_decoder *d, cnk_decode_entry *e, cnk_text data, cnk_writer *to) {
    if (!e->selected)
        e->selection = cnk_schema_select(cnk_decoder_schema(d, CNK_DECODE_VALUE), cnk_decode_style(&d->schemas),
                                         d->wants, d->wants_arg);
    e->selected = true;
    to->len = d->parts[CNK_DECODE_VALUE].hidden.len = 0;
    d->is_partial = e->selection && cnk_schema_json_selected(e->selection, data.p, data.len, to);
    d->work += to->len;
    return d->is_partial;
}

static int decode_part(cnk_decoder *d, unsigned i, bool all) {
    const cnk_decode_frame *f = &d->frames[i];
    cnk_decode_entry *e = d->parts[i].entry;
    cnk_writer *to = &d->parts[i].text;
    const char *message = f->indexes.p ? cnk_decoder_message(d, i) : NULL;
    if (message && !message[0] && f->indexes.len > 0 && e->type == CNK_SCHEMA_PROTOBUF) return CHRONIK_ENOTFOUND;

    const cnk_schema *schema = cnk_decoder_schema(d, i);
    cnk_text data = f->data;
    if (schema != e->schema && !message && e->type == CNK_SCHEMA_PROTOBUF) { /* the indexes are the writer's */
        cnk_reader payload = cnk_reader_of(data.p, data.len);
        message = cnk_proto_read_indexes(e->schema->proto, &payload)->full_name;
        data = (cnk_text){(const char *)payload.p, cnk_reader_left(&payload)};
    }

    const bool renames = e->renames && i == CNK_DECODE_VALUE;
    const bool is_selected = !all && !renames && write_selected(d, e, data, to);
    int rc = is_selected ? 0 : write_json(d, schema, message, data, &d->parts[i]);
    if (!rc && renames) rc = cnk_decode_renames_apply(e, schema, cnk_decoder_message(d, i), to);
    if (!rc && !d->is_strict && to->data[0] == '"' && to->data[to->len - 1] == '"') rc = unquote(to);
    return rc ? rc : pad(to);
}

/* JSON has its fields without a schema, and a number of 8 bytes only looks like a frame. */
static bool is_harmless(const cnk_decode_frame *f, cnk_decode_problem problem) {
    const cnk_text data = f->data;
    if (data.len >= 2 && data.p[0] == '{' && data.p[data.len - 1] == '}') return true;
    return problem != CNK_DECODE_UNAVAILABLE && !f->indexes.p && data.len + CNK_SCHEMA_FRAME_BYTES == sizeof(int64_t);
}

static void leave_bytes(cnk_decoder *d, unsigned i, cnk_decode_problem problem) {
    cnk_decode_part *part = &d->parts[i];
    d->known &= ~(1u << i);
    part->problem = problem;
    if (is_harmless(&d->frames[i], problem)) {
        part->entry = NULL;
        return;
    }
    d->schemas.undecoded++;
    cnk_decode_schemas_note(&d->schemas, part->entry, problem);
}

/* ---- schemas -------------------------------------------------------------------------------------------------------- */

/* *entry is the last answer, or NULL. */
static inline int get(cnk_decoder *d, const cnk_decode_name *name, cnk_decode_entry **entry) {
    const bool same = *entry && memcmp(&(*entry)->name, name, sizeof *name) == 0;
    const int rc = same ? 0 : cnk_decode_schemas_get(&d->schemas, name, entry);
    if (!rc && (*entry)->number > d->number_max) d->number_max = (*entry)->number;
    return rc;
}

static void note_message(cnk_decode_entry *e, const char *message) {
    if (e->message == message || e->has_other_messages) return;

    e->has_other_messages = e->message != NULL;
    e->message = message;
    e->is_checked = false;
}

static inline int find_named(cnk_decoder *d, unsigned i) {
    const cnk_decode_name name = cnk_decode_name_for(d->frames[i].name, i);
    d->schemas.part = i;
    const int rc = get(d, &name, &d->schemas.recent[i]);
    d->schemas.part = CNK_DECODE_VALUE;
    if (rc) return rc;

    cnk_decode_entry *e = d->parts[i].entry = d->schemas.recent[i];
    if (e->is_outdated && e->type == CNK_SCHEMA_PROTOBUF) note_message(e, cnk_decoder_message(d, i));
    return 0;
}

/* Most keys that begin with 0 are numbers. So a frame counts only where the subject TOPIC-key exists. */
static int find_key(cnk_decoder *d) {
    if (d->frames[CNK_DECODE_KEY].indexes.p) return find_named(d, CNK_DECODE_KEY);
    const int rc = get(d, &(cnk_decode_name){.kind = CNK_DECODE_KEY_SUBJECT}, &d->schemas.of_keys);
    if (rc || !d->schemas.of_keys->problem) return rc ? rc : find_named(d, CNK_DECODE_KEY);
    if (d->schemas.of_keys->problem == CNK_DECODE_UNAVAILABLE) d->parts[CNK_DECODE_KEY].entry = d->schemas.of_keys;
    return 0;
}

/* A value of 8 bytes may be a number too. */
static int find_value(cnk_decoder *d, const cnk_record *r) {
    cnk_decode_entry *subject = NULL;
    if (!d->is_strict || d->frames[CNK_DECODE_VALUE].indexes.p || r->value_len != sizeof(int64_t))
        return find_named(d, CNK_DECODE_VALUE);
    const int rc = get(d, &(cnk_decode_name){.kind = CNK_DECODE_VALUE_SUBJECT}, &subject);
    if (rc || !subject->problem) return rc ? rc : find_named(d, CNK_DECODE_VALUE);
    if (subject->problem == CNK_DECODE_UNAVAILABLE) d->parts[CNK_DECODE_VALUE].entry = subject;
    return 0;
}

/* Avro without a frame may begin with 0. Such a value is framed only if it does not fit value.schema. */
static int find_by_option(cnk_decoder *d, const cnk_record *r, bool named) {
    cnk_decode_frame *f = &d->frames[CNK_DECODE_VALUE];
    cnk_decode_part *part = &d->parts[CNK_DECODE_VALUE];
    const cnk_text value = {(const char *)r->value, (size_t)r->value_len};
    int rc = get(d, &(cnk_decode_name){.kind = CNK_DECODE_BY_OPTION}, &d->schemas.of_option);
    if (rc || !r->value || (named && (f->indexes.p || !d->schemas.of_option->schema))) return rc;
    if (named) rc = write_json(d, d->schemas.of_option->schema, d->schemas.message, value, part);
    if (rc) return rc == CHRONIK_ENOMEM ? rc : 0;
    *f = (cnk_decode_frame){.data = value, .indexes = {"", 0}};
    part->entry = d->schemas.of_option;
    return 0;
}

static inline int find_envelope(cnk_decoder *d, unsigned i, const uint8_t *bytes, int32_t len) {
    if (!cnk_search_is_envelope(bytes, len) || !(d->asked >> i & 1) || !d->schemas.reads_envelopes) return 0;

    const int rc = cnk_connect_find(&d->parts[i].envelope, (cnk_text){(const char *)bytes, (size_t)len});
    if (rc <= 0) return rc;

    d->enveloped |= 1u << i;
    d->converted |= (unsigned)d->parts[i].envelope.root->converts << i;
    return 0;
}

int cnk_decoder_find(cnk_decoder *d, const cnk_record *r) {
    const unsigned named = d->wanted ? cnk_decode_frames(r, d->frames) & d->wanted : 0;
    const bool value_named = named >> CNK_DECODE_VALUE & 1;
    d->parts[CNK_DECODE_KEY].entry = d->parts[CNK_DECODE_VALUE].entry = NULL;
    d->number_max = d->known = d->enveloped = d->converted = 0;
    d->is_read = false;

    int rc = find_envelope(d, CNK_DECODE_KEY, r->key, r->key_len);
    if (!rc) rc = find_envelope(d, CNK_DECODE_VALUE, r->value, r->value_len);
    if (rc || !d->wanted || (!named && !d->schemas.option)) return rc;

    if (d->schemas.count > CNK_DECODE_SCHEMAS_MAX) cnk_decode_schemas_trim(&d->schemas);
    rc = d->schemas.option && d->wanted >> CNK_DECODE_VALUE & 1 ? find_by_option(d, r, value_named) : 0;
    if (!rc && named >> CNK_DECODE_KEY & 1) rc = find_key(d);
    if (!rc && value_named && !d->parts[CNK_DECODE_VALUE].entry) rc = find_value(d, r);
    for (unsigned i = 0; !rc && i < CNK_DECODE_PARTS; i++) {
        const cnk_decode_entry *e = d->parts[i].entry;
        if (!e) continue;
        d->known |= 1u << i;
        d->parts[i].problem = CNK_DECODE_FINE;
        if (e->problem) leave_bytes(d, i, e->problem);
    }
    return rc;
}

/* ---- records -------------------------------------------------------------------------------------------------------- */

/* A damaged envelope stays as it is, and so counts as no JSON. False: no memory. */
static bool read_envelope(cnk_decoder *d, unsigned i, const uint8_t **bytes, int32_t *len) {
    cnk_writer *to = &d->parts[i].text;
    empty(to);

    const bool is_whole = cnk_connect_write(&d->parts[i].envelope, (cnk_text){(const char *)*bytes, (size_t)*len}, to);
    if (pad(to)) return false;

    d->work += to->len;
    if (is_whole && to->len <= INT32_MAX) {
        *bytes = to->data;
        *len = (int32_t)to->len;
    }
    return true;
}

/* False: no memory. */
static inline bool read_part(cnk_decoder *d, unsigned i, bool all, const uint8_t **bytes, int32_t *len) {
    if (!(d->known >> i & 1)) return !(d->converted >> i & 1) || read_envelope(d, i, bytes, len);
    const int rc = decode_part(d, i, all);
    if (rc == CHRONIK_ENOMEM) return false;
    if (rc) {
        leave_bytes(d, i, rc == CHRONIK_ETOOLARGE ? CNK_DECODE_TOO_LARGE : CNK_DECODE_MISFIT);
    } else {
        *bytes = d->parts[i].text.data;
        *len = (int32_t)d->parts[i].text.len;
    }
    return true;
}

/* False: no memory. */
static bool add_hidden(cnk_decoder *d, cnk_record *decoded) {
    int32_t count = 0;
    empty(&d->headers);
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
        const cnk_writer *hidden = &d->parts[i].hidden;
        cnk_text bytes;
        for (size_t at = 0; d->known >> i & 1 && at < hidden->len; at += sizeof bytes, count++) {
            memcpy(&bytes, hidden->data + at, sizeof bytes);
            cnk_search_hidden_put(&d->headers, i == CNK_DECODE_KEY, bytes);
        }
    }
    if (count == 0) return true;
    cnk_write_bytes(&d->headers, decoded->headers, decoded->headers_len);
    if (pad(&d->headers)) return false;
    d->work += d->headers.len;
    decoded->headers = d->headers.data;
    decoded->headers_len = (uint32_t)d->headers.len;
    decoded->header_count += count;
    return true;
}

static const cnk_record *read_record(cnk_decoder *d, const cnk_record *r, bool all) {
    cnk_record *decoded = &d->record;
    if (!d->known && !d->converted) return r;
    if (d->is_read && !(all && d->is_partial)) return decoded;
    d->is_partial = false;
    *decoded = *r;
    d->is_read = read_part(d, CNK_DECODE_KEY, true, &decoded->key, &decoded->key_len) &&
                 read_part(d, CNK_DECODE_VALUE, all, &decoded->value, &decoded->value_len) &&
                 (!d->is_for_search || add_hidden(d, decoded));
    return d->is_read ? decoded : NULL;
}

const cnk_record *cnk_decoder_read(cnk_decoder *d, const cnk_record *r) { return read_record(d, r, !d->wants); }
const cnk_record *cnk_decoder_read_all(cnk_decoder *d, const cnk_record *r) { return read_record(d, r, true); }

int cnk_decoder_decode(cnk_decoder *d, const cnk_record *r, const cnk_record **ret) {
    const int rc = cnk_decoder_find(d, r);
    if (rc) return rc;
    *ret = cnk_decoder_read(d, r);
    return *ret ? 0 : CHRONIK_ENOMEM;
}
