/* The log of a scheduling topic. The input is a list of items: a kind, a step of the offset, a key, a length, and a value.
 * The state keeps its invariants whatever the log has, and a command that is read is written again as it was. */
#include <stdlib.h>
#include <string.h>

#include "broker/schedule/state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ITEMS_MAX = 200 };

static void check(bool right) {
    if (!right) abort();
}

static void write_again(const cnk_record *record) {
    cnk_schedule_command command;
    if (cnk_schedule_command_read(record, &command) != 0) return;

    cnk_writer w;
    cnk_batch batch;
    cnk_records records;
    cnk_record again;
    cnk_writer_growing(&w, 0);
    check(cnk_schedule_command_write(CNK_SCHEDULE_DONE, &command, 1, &w) == 0);
    check(cnk_batch_parse(w.data, w.len, &batch) == 0 && cnk_schedule_kind_of(&batch) == CNK_SCHEDULE_DONE);
    check(cnk_records_open(&batch, 0, &records) == 0 && cnk_records_next(&records, &again) == 1);
    check(again.value_len <= record->value_len && memcmp(again.value, record->value, (size_t)again.value_len) == 0);

    cnk_records_close(&records);
    cnk_writer_free(&w);
    cnk_schedule_command_free(&command);
}

/* A MOVED item takes its number from the value's first byte. */
static int apply(cnk_schedule_state *state, cnk_schedule_item item) {
    const size_t len = strlen(CNK_SCHEDULE_HEADER_NUMBER);
    uint8_t header[64];
    if (item.kind == CNK_SCHEDULE_MOVED && item.record.value) {
        cnk_writer w;
        cnk_writer_fixed(&w, header, sizeof header);
        cnk_write_varint(&w, (int64_t)len);
        cnk_write_bytes(&w, CNK_SCHEDULE_HEADER_NUMBER, len);
        cnk_write_varint(&w, sizeof(int64_t));
        cnk_write_be64(&w, item.record.value[0]);

        item.record.headers = header;
        item.record.headers_len = (uint32_t)w.len;
        item.record.header_count = 1;
    }
    return cnk_schedule_state_apply(state, &item);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_schedule_item items[ITEMS_MAX];
    cnk_reader r = cnk_reader_of(data, size);
    size_t count = 0;

    for (int64_t offset = 0; count < ITEMS_MAX; count++, offset++) {
        const uint8_t *head = cnk_read_bytes(&r, 4), *value = head ? cnk_read_bytes(&r, head[3]) : NULL;
        if (r.error != 0 || !head) break;

        offset += head[1];
        items[count] = (cnk_schedule_item){.kind = (cnk_schedule_kind)(head[0] % (CNK_SCHEDULE_HOLE + 1)),
                                           .end = offset + 1,
                                           .record = {.offset = offset,
                                                      .timestamp = head[0] / 8 - 1,
                                                      .key = head[2] ? &head[2] : NULL,
                                                      .key_len = head[2] ? 1 : -1,
                                                      .value = head[3] ? value : NULL,
                                                      .value_len = head[3] ? head[3] : -1}};
        write_again(&items[count].record);
    }

    cnk_schedule_state state = {0};
    for (size_t i = 0; i < count; i++) {
        const int rc = apply(&state, items[i]);
        check(rc == 0 || rc == CNK_SCHEDULE_REPLAY);
        if (rc == CNK_SCHEDULE_REPLAY) {
            cnk_schedule_state_rewind(&state);
            i = SIZE_MAX;
        }
        cnk_schedule_state_check(&state);
    }

    cnk_schedule_state_free(&state);
    return 0;
}
