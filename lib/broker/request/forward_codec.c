/* See forward_codec.h. All numbers are varints.
 *
 *   struct  its fields by ascending tag · 0
 *   field   tag << 3 | must << 2 | form · value
 *
 *   form  value                         types
 *   0     a number; zigzag if signed    INT, UINT, BOOL, ERROR
 *   1     a length · bytes              TEXT, UUID
 *   2     le32 length · count · structs ARRAY
 *
 * The form lets a reader skip an unknown field. Only the tables nest, so no input deepens the recursion. */
#include "broker/request/forward_codec.h"

#include "platform/base/uuid.h"

enum { FORM_NUMBER, FORM_BYTES, FORM_ITEMS, FORM_MASK = 3, MUST = 4, TAG_SHIFT = 3 };

static unsigned form_of(const cnk_field *f) {
    if (f->type == CNK_FIELD_ARRAY) return FORM_ITEMS;
    return f->type == CNK_FIELD_TEXT || f->type == CNK_FIELD_UUID ? FORM_BYTES : FORM_NUMBER;
}

static bool is_signed(const cnk_field *f) { return f->type == CNK_FIELD_INT || f->type == CNK_FIELD_ERROR; }

/* The member's value, widened to 64 bits. Hosts are little-endian (base/bytes.h). */
static uint64_t number_at(const cnk_field *f, const void *member) {
    const uint64_t sign = is_signed(f) ? UINT64_C(1) << (8 * f->size - 1) : 0;
    uint64_t value = 0;
    memcpy(&value, member, f->size);
    return (value ^ sign) - sign;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void write_key(cnk_writer *w, const cnk_field *f) {
    cnk_write_uvarint(w, (uint64_t)f->tag << TAG_SHIFT | (f->must ? MUST : 0u) | form_of(f));
}

static void write_number(cnk_writer *w, const cnk_field *f, uint64_t value) {
    if (value == 0) return;
    write_key(w, f);
    if (is_signed(f))
        cnk_write_varint(w, (int64_t)value);
    else
        cnk_write_uvarint(w, value);
}

static void write_bytes(cnk_writer *w, const cnk_field *f, const void *member) {
    const cnk_text bytes = f->type == CNK_FIELD_TEXT ? *(const cnk_text *)member : (cnk_text){member, sizeof(cnk_uuid)};
    if (bytes.p == NULL || (f->type == CNK_FIELD_UUID && cnk_uuid_is_zero(member))) return;
    write_key(w, f);
    cnk_write_uvarint(w, bytes.len);
    cnk_write_bytes(w, bytes.p, bytes.len);
}

static void write_items(cnk_writer *w, const cnk_field *f, const char *from) {
    const char *items;
    size_t count;
    memcpy(&items, from + f->offset, sizeof items);
    memcpy(&count, from + f->count_offset, sizeof count);
    if (count == 0) return;
    write_key(w, f);
    cnk_write_le32(w, 0);
    const size_t start = w->len;
    cnk_write_uvarint(w, count);
    for (size_t i = 0; i < count; i++) cnk_request_fields_write(w, f->items, items + i * f->size);
    if (w->error == 0) cnk_store_le32(w->data + start - sizeof(uint32_t), (uint32_t)(w->len - start));
}

void cnk_request_fields_write(cnk_writer *w, const cnk_field *fields, const void *from) {
    for (const cnk_field *f = fields; f && f->type != CNK_FIELD_END; f++) {
        const void *member = (const char *)from + f->offset;
        switch (form_of(f)) {
        case FORM_NUMBER: write_number(w, f, number_at(f, member)); break;
        case FORM_BYTES: write_bytes(w, f, member); break;
        default: write_items(w, f, from);
        }
    }
    cnk_write_u8(w, 0);
}

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* The value of a field that has a length. */
static cnk_reader read_span(cnk_reader *r, unsigned form) {
    const uint32_t len = form == FORM_BYTES ? cnk_read_uvarint32(r) : cnk_read_le32(r);
    const uint8_t *p = cnk_read_bytes(r, len);
    return cnk_reader_of(p, p ? len : 0);
}

static int read_number(cnk_reader *r, const cnk_field *f, void *member) {
    const uint64_t value = is_signed(f) ? (uint64_t)cnk_read_varint(r) : cnk_read_uvarint(r);
    const uint32_t limit = f->type == CNK_FIELD_BOOL ? 2 : f->limit;
    const bool is_code = (int64_t)value <= 0 && (int64_t)value >= INT16_MIN;
    if (number_at(f, &value) != value || (limit != 0 && value >= limit)) return CHRONIK_EPROTO;
    if (f->type == CNK_FIELD_ERROR && !is_code) return CHRONIK_EPROTO;
    memcpy(member, &value, f->size);
    return 0;
}

static int read_bytes(cnk_reader span, const cnk_field *f, cnk_arena *arena, void *member) {
    const size_t len = cnk_reader_left(&span);
    if (f->type == CNK_FIELD_UUID && len != sizeof(cnk_uuid)) return CHRONIK_EPROTO;
    char *copy = f->type == CNK_FIELD_UUID ? member : cnk_arena_alloc(arena, len);
    if (copy == NULL) return CHRONIK_ENOMEM;
    memcpy(copy, span.p, len);
    if (f->type == CNK_FIELD_TEXT) *(cnk_text *)member = (cnk_text){copy, len};
    return 0;
}

static int read_items(cnk_reader span, const cnk_field *f, cnk_arena *arena, char *to) {
    const size_t count = cnk_read_uvarint32(&span);
    if (span.error != 0 || count > cnk_reader_left(&span) || count > SIZE_MAX / f->size) return CHRONIK_EPROTO;
    char *items = cnk_arena_alloc(arena, count * f->size);
    if (items == NULL) return CHRONIK_ENOMEM;
    memset(items, 0, count * f->size);
    memcpy(to + f->offset, &items, sizeof items);
    memcpy(to + f->count_offset, &count, sizeof count);
    for (size_t i = 0; i < count; i++) {
        const int rc = cnk_request_fields_read(&span, f->items, arena, items + i * f->size);
        if (rc != 0) return rc;
    }
    return cnk_reader_left(&span) == 0 ? 0 : CHRONIK_EPROTO;
}

static int read_field(cnk_reader *r, unsigned form, const cnk_field *f, cnk_arena *arena, char *to) {
    if (form != form_of(f)) return CHRONIK_EPROTO;
    if (form == FORM_NUMBER) return read_number(r, f, to + f->offset);
    if (form == FORM_BYTES) return read_bytes(read_span(r, form), f, arena, to + f->offset);
    return read_items(read_span(r, form), f, arena, to);
}

static int skip_field(cnk_reader *r, uint32_t key) {
    const unsigned form = key & FORM_MASK;
    if (form > FORM_ITEMS) return CHRONIK_EPROTO;
    if (form == FORM_NUMBER)
        (void)cnk_read_uvarint(r);
    else
        (void)read_span(r, form);
    return key & MUST ? CHRONIK_EUNSUPPORTED : 0;
}

static void clear(const cnk_field *fields, char *to) {
    for (const cnk_field *f = fields; f->type != CNK_FIELD_END; f++) {
        memset(to + f->offset, 0, f->type == CNK_FIELD_ARRAY ? sizeof(void *) : f->size);
        if (f->type == CNK_FIELD_ARRAY) memset(to + f->count_offset, 0, sizeof(size_t));
    }
}

int cnk_request_fields_read(cnk_reader *r, const cnk_field *fields, cnk_arena *arena, void *to) {
    static const cnk_field none = {0};
    const cnk_field *f = fields ? fields : &none;
    uint32_t last_tag = 0;
    clear(f, to);
    for (uint32_t key; (key = cnk_read_uvarint32(r)) != 0;) {
        const uint32_t tag = key >> TAG_SHIFT;
        if (tag <= last_tag) return CHRONIK_EPROTO;
        last_tag = tag;
        while (f->type != CNK_FIELD_END && f->tag < tag) f++;
        const int rc = f->tag == tag ? read_field(r, key & FORM_MASK, f, arena, to) : skip_field(r, key);
        if (rc != 0) return rc;
    }
    return r->error;
}
