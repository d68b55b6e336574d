/* The questions and answers of forwarded calls. The input is read by the envelope's table, and by both tables of every
 * row. A struct that could be read is written again; those bytes must be read completely, and give the same bytes. */
#include "broker/delivery/forward.h"
#include "broker/request/forward_envelope.h"
#include "broker/request/forward_rows.h"
#include "broker/schedule/scheduler.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int rewrite(cnk_reader *r, const cnk_field *fields, size_t size, cnk_writer *w) {
    cnk_arena arena;
    void *args = cnk_calloc(1, size + 1);
    CNK_ASSERT(args != NULL);
    cnk_arena_init(&arena, CNK_FORWARD_ARENA_CHUNK, CNK_FORWARD_DECODED_MAX);
    const int rc = cnk_request_fields_read(r, fields, &arena, args);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EPROTO || rc == CHRONIK_EUNSUPPORTED);
    cnk_writer_growing(w, 0);
    if (rc == 0) cnk_request_fields_write(w, fields, args);
    cnk_arena_free(&arena);
    cnk_free(args);
    return rc;
}

static void check(cnk_reader r, const cnk_field *fields, size_t size) {
    cnk_writer first, second;
    if (rewrite(&r, fields, size, &first) != 0) return;
    r = cnk_reader_of(first.data, first.len);
    CNK_ASSERT(rewrite(&r, fields, size, &second) == 0 && cnk_reader_left(&r) == 0);
    CNK_ASSERT(first.len == second.len && memcmp(first.data, second.data, first.len) == 0);
    cnk_writer_free(&first);
    cnk_writer_free(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_reader r = cnk_reader_of(data, size);
    check(r, cnk_request_envelope_fields, sizeof(cnk_forward_envelope));
    check(r, cnk_request_outcome_fields, sizeof(cnk_forward_outcome));
    for (unsigned kind = 0; kind < CNK_FORWARD_KINDS; kind++) {
        const cnk_forward_row *row = kind == CNK_FORWARD_SHARE ? &cnk_delivery_row : cnk_request_forward_row(kind);
        if (kind == CNK_FORWARD_SCHEDULE) row = &cnk_schedule_row;
        if (row == NULL) continue;
        check(r, row->asked, row->args_size);
        check(r, row->answered, row->args_size);
    }
    return 0;
}
