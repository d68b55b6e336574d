/* See calls.h. */
#include "assembly/multiprocess/calls.h"

#include <chronik/admin.h>
#include <chronik/sql.h>

#include "assembly/multiprocess/stream.h"
#include "storage/record/given.h"

const shared_row cnk_shared_rows[CNK_PROXY_OP_COUNT] = {
#define CNK_X(name, target, event, arguments, traits) {arguments, TARGET_##target, CHRONIK_EVENT_##event, traits},
    CNK_PROXY_CALLS(CNK_X)
#undef CNK_X
};

/* ---- writing: false means that the program's argument is invalid -------------------------------------------------- */

static void write_data(cnk_writer *to, const void *data, size_t len) {
    cnk_write_text(to, (cnk_text){data, data ? len : 0});
}

/* A name without a value ends the list, and the server's function refuses it. */
static void write_settings(cnk_writer *to, const char *const *settings) {
    size_t count = 0;
    while (settings && settings[count]) count++;

    cnk_write_u8(to, settings != NULL);
    cnk_write_uvarint(to, count);
    for (size_t i = 0; i < count; i++) cnk_shared_string_write(to, settings[i]);
}

static bool write_topic_options(cnk_writer *to, const void *given) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    if (given && !cnk_sized_read(&o, sizeof o, given, CNK_SIZED_FIRST(chronik_topic_options, settings))) return false;

    cnk_write_varint(to, o.partitions);
    cnk_write_varint(to, o.replication);
    cnk_write_varint(to, o.timeout_ms);
    write_settings(to, o.settings);
    return true;
}

static void write_fetch_options(cnk_writer *to, const chronik_fetch_options *o) {
    cnk_write_varint(to, o->max_wait_ms);
    cnk_write_varint(to, o->min_bytes);
    cnk_write_varint(to, o->max_bytes);
}

static bool write_records(cnk_writer *to, const chronik_record *records, size_t count) {
    chronik_record r;
    if (!records || count == 0 || !cnk_record_take(records, 0, &r)) return false;

    const size_t guess = r.value && r.value_len < 4096 && count < 4096 ? count * (r.value_len + 32) : 0;
    (void)cnk_writer_reserve(to, guess); /* growing in steps would copy a batch twice */
    cnk_write_uvarint(to, count);

    for (size_t i = 0; i < count; i++) {
        if (!cnk_record_take(records, i, &r) || (r.header_count > 0 && !r.headers)) return false;

        cnk_write_varint(to, r.timestamp_ms);
        write_data(to, r.key, r.key_len);
        write_data(to, r.value, r.value_len);
        cnk_write_uvarint(to, r.header_count);
        for (size_t n = 0; n < r.header_count; n++) {
            write_data(to, r.headers[n].name, r.headers[n].name_len);
            write_data(to, r.headers[n].value, r.headers[n].value_len);
        }
    }
    return true;
}

static bool write_params(cnk_writer *to, const chronik_sql_param *params, size_t count) {
    if (count > 0 && !params) return false;
    cnk_write_uvarint(to, count);

    for (size_t i = 0; i < count; i++) {
        const chronik_sql_param *p = &params[i];
        const bool has_data = p->type == CHRONIK_SQL_TEXT || p->type == CHRONIK_SQL_BLOB;
        if (has_data && !p->data && p->len > 0) return false;

        uint64_t bits = p->type == CHRONIK_SQL_INTEGER ? (uint64_t)p->integer : 0;
        if (p->type == CHRONIK_SQL_REAL) memcpy(&bits, &p->real, sizeof bits);
        cnk_write_varint(to, p->type);
        cnk_write_le64(to, bits);
        write_data(to, has_data ? p->data : NULL, p->len);
    }
    return true;
}

int cnk_shared_arguments_write(cnk_writer *to, cnk_proxy_op op, const cnk_argument *a) {
    bool is_valid = true;

    for (const char *letter = cnk_shared_rows[op].arguments; *letter && is_valid; letter++, a++) {
        switch (*letter) {
        case 't': cnk_shared_string_write(to, a->p); break;
        case 's': write_settings(to, a->p); break;
        case 'o': is_valid = write_topic_options(to, a->p); break;
        case 'f': write_fetch_options(to, a->p); break;
        case 'r': is_valid = write_records(to, a->p, (size_t)a[1].n); break;
        case 'q': is_valid = write_params(to, a->p, (size_t)a[1].n); break;
        case 'b': write_data(to, a->p, (size_t)a[1].n); break;
        case '#': break;
        default: cnk_write_varint(to, a->n);
        }
    }
    return is_valid ? to->error : CHRONIK_EINVAL;
}

/* ---- reading ------------------------------------------------------------------------------------------------------ */

static void *allocate(cnk_reader *from, cnk_arena *arena, size_t size) {
    if (from->error) return NULL;

    void *p = cnk_arena_alloc(arena, size);
    if (p) return memset(p, 0, size);

    cnk_reader_fail(from);
    from->error = CHRONIK_ENOMEM;
    return NULL;
}

void *cnk_shared_array_read(cnk_reader *from, cnk_arena *arena, size_t item_size, size_t *ret_count) {
    const uint64_t count = cnk_read_uvarint(from);
    if (count > cnk_reader_left(from)) cnk_reader_fail(from);

    void *items = allocate(from, arena, ((size_t)count + 1) * item_size);
    *ret_count = items ? (size_t)count : 0;
    return items;
}

static const void *read_data(cnk_reader *from, size_t *ret_len) {
    const cnk_text text = cnk_read_text(from);
    *ret_len = text.p ? text.len : 0;
    return text.p;
}

/* The list has room for pairs, so a name without a value has two NULLs behind it. */
static const char *const *read_settings(cnk_reader *from, cnk_arena *arena) {
    size_t count;
    const bool is_given = cnk_read_u8(from);
    const char **settings = cnk_shared_array_read(from, arena, 2 * sizeof *settings, &count);

    for (size_t i = 0; i < count; i++) settings[i] = cnk_shared_string_read(from);
    return is_given ? settings : NULL;
}

static const void *read_topic_options(cnk_reader *from, cnk_arena *arena) {
    chronik_topic_options *o = allocate(from, arena, sizeof *o);
    if (!o) return NULL;

    o->size = sizeof *o;
    o->partitions = (int32_t)cnk_read_varint(from);
    o->replication = (int16_t)cnk_read_varint(from);
    o->timeout_ms = (int32_t)cnk_read_varint(from);
    o->settings = read_settings(from, arena);
    return o;
}

static const void *read_fetch_options(cnk_reader *from, cnk_arena *arena) {
    chronik_fetch_options *o = allocate(from, arena, sizeof *o);
    if (!o) return NULL;

    o->size = sizeof *o;
    o->max_wait_ms = (int32_t)cnk_read_varint(from);
    o->min_bytes = (uint32_t)cnk_read_varint(from);
    o->max_bytes = (uint32_t)cnk_read_varint(from);
    return o;
}

static void read_headers(cnk_reader *from, cnk_arena *arena, chronik_record *r) {
    if (cnk_reader_left(from) > 0 && from->p[0] == 0) {
        from->p++;
        return;
    }

    chronik_header *headers = cnk_shared_array_read(from, arena, sizeof *headers, &r->header_count);
    for (size_t i = 0; i < r->header_count; i++) {
        headers[i].name = read_data(from, &headers[i].name_len);
        headers[i].value = read_data(from, &headers[i].value_len);
    }
    r->headers = headers;
}

static const void *read_records(cnk_reader *from, cnk_arena *arena, size_t *ret_count) {
    chronik_record *records = cnk_shared_array_read(from, arena, sizeof *records, ret_count);

    for (size_t i = 0; i < *ret_count; i++) {
        chronik_record *r = &records[i];
        r->size = sizeof *r;
        r->timestamp_ms = cnk_read_varint(from);
        r->key = read_data(from, &r->key_len);
        r->value = read_data(from, &r->value_len);
        read_headers(from, arena, r);
    }
    return records;
}

static const void *read_params(cnk_reader *from, cnk_arena *arena, size_t *ret_count) {
    chronik_sql_param *params = cnk_shared_array_read(from, arena, sizeof *params, ret_count);

    for (size_t i = 0; i < *ret_count; i++) {
        chronik_sql_param *p = &params[i];
        p->type = (int)cnk_read_varint(from);
        p->integer = (int64_t)cnk_read_le64(from);
        memcpy(&p->real, &p->integer, sizeof p->real);
        p->data = read_data(from, &p->len);
    }
    return params;
}

int cnk_shared_arguments_read(cnk_reader *from, cnk_proxy_op op, cnk_arena *arena,
                              cnk_argument ret_arguments[SHARED_ARGUMENTS_MAX]) {
    cnk_argument *a = ret_arguments;
    size_t count = 0;

    for (const char *letter = cnk_shared_rows[op].arguments; *letter && !from->error; letter++, a++) {
        switch (*letter) {
        case 't': a->p = cnk_shared_string_read(from); break;
        case 's': a->p = read_settings(from, arena); break;
        case 'o': a->p = read_topic_options(from, arena); break;
        case 'f': a->p = read_fetch_options(from, arena); break;
        case 'r': a->p = read_records(from, arena, &count); break;
        case 'q': a->p = read_params(from, arena, &count); break;
        case 'b': a->p = read_data(from, &count); break;
        case '#': a->n = (int64_t)count; break;
        default: a->n = cnk_read_varint(from);
        }
    }
    return from->error;
}
