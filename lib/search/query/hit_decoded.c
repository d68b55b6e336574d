/* For each part that names a schema:
 *
 *     u8 part · name 17 · u8 problem · without a problem: u8 format · u32 from · u32 size · text message · text JSON
 *
 * The bytes may come from another node. A part that is malformed counts as absent. */
#include "search/query/hit_decoded.h"

#include "platform/base/json_writer.h"
#include "search/query/document.h"

typedef struct packed_part {
    uint8_t part, problem, format;
    cnk_decode_name name;
    uint32_t from, size;
    cnk_text message, text;
} packed_part;

void cnk_query_decoded_pack(cnk_writer *w, const cnk_decoder *d, int32_t value_from, int32_t value_to) {
    for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
        const cnk_decode_part *p = &d->parts[i];
        if (!p->entry) continue;
        cnk_write_u8(w, (uint8_t)i);
        cnk_write_bytes(w, &p->entry->name, sizeof p->entry->name);
        cnk_write_u8(w, (uint8_t)p->problem);
        if (p->problem) continue;
        const size_t from = i == CNK_DECODE_VALUE ? (size_t)value_from : 0;
        const size_t to = i == CNK_DECODE_VALUE ? (size_t)value_to : p->text.len;
        cnk_write_u8(w, (uint8_t)p->entry->type);
        cnk_write_le32(w, (uint32_t)from);
        cnk_write_le32(w, (uint32_t)p->text.len);
        cnk_write_text(w, cnk_text_of(cnk_decoder_message(d, i)));
        cnk_write_text(w, (cnk_text){(const char *)p->text.data + from, to - from});
    }
}

static bool next_part(cnk_reader *r, packed_part *p) {
    *p = (packed_part){.part = cnk_read_u8(r)};
    const uint8_t *name = cnk_read_bytes(r, sizeof p->name);
    p->problem = cnk_read_u8(r);
    if (r->error || p->problem >= CNK_DECODE_PROBLEMS) return false;
    memcpy(&p->name, name, sizeof p->name);
    if (p->problem) return true;
    p->format = cnk_read_u8(r);
    p->from = cnk_read_le32(r);
    p->size = cnk_read_le32(r);
    p->message = cnk_read_text(r);
    p->text = cnk_read_text(r);
    return !r->error && p->format <= CNK_SCHEMA_JSON && p->text.p;
}

cnk_record cnk_query_decoded_record(const search_hit *hit) {
    cnk_record record = hit->record;
    if (hit->decoded.len == 0) return record;
    cnk_reader r = cnk_reader_of(hit->decoded.p, hit->decoded.len);
    for (packed_part p; next_part(&r, &p);) {
        if (p.problem) continue;
        *(p.part == CNK_DECODE_KEY ? &record.key : &record.value) = (const uint8_t *)p.text.p;
        *(p.part == CNK_DECODE_KEY ? &record.key_len : &record.value_len) = (int32_t)p.text.len;
    }
    return record;
}

static void put_part(cnk_writer *w, const packed_part *p, bool with_text) {
    char name[CNK_DECODE_NAME_TEXT];
    cnk_json_object(w, p->part == CNK_DECODE_KEY ? "key" : "value");
    if (p->problem)
        cnk_json_string(w, "error", cnk_decode_problem_text((cnk_decode_problem)p->problem));
    else
        cnk_json_string(w, "format", cnk_schema_type_name((cnk_schema_type)p->format));
    cnk_decode_name_format(&p->name, name);
    if (p->name.kind == CNK_DECODE_BY_ID) cnk_json_raw(w, "id", name);
    if (p->name.kind == CNK_DECODE_BY_GUID) cnk_json_string(w, "guid", name);
    if (p->message.len > 0) cnk_json_text(w, "message", p->message);
    if (p->text.p && with_text) cnk_json_text(w, "text", p->text);
    if (p->text.p && with_text && p->text.len < p->size) {
        cnk_json_uint(w, "from", p->from);
        cnk_json_uint(w, "size", p->size);
    }
    cnk_json_object_end(w);
}

void cnk_query_decoded_put(cnk_writer *w, const search_hit *hit, unsigned texts) {
    if (hit->decoded.len == 0) return;
    cnk_reader r = cnk_reader_of(hit->decoded.p, hit->decoded.len);
    cnk_json_object(w, "_decoded");
    for (packed_part p; next_part(&r, &p);)
        put_part(w, &p, texts & (p.part == CNK_DECODE_KEY ? SOURCE_KEY : SOURCE_VALUE));
    cnk_json_object_end(w);
}
