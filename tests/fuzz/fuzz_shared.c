/* The socket of a shared directory. The input is a stream of frames, which arrives in pieces.
 *
 * A call's arguments must keep their bytes when they are written and read again. A reply answers the call whose row is
 * its id. All that the getters of its event give must be readable, and a refused reply must leave an empty event. */
#include <sys/socket.h>
#include <unistd.h>

#include <chronik/sql.h>

#include "assembly/multiprocess/calls.h"
#include "assembly/multiprocess/claim_codec.h"
#include "assembly/multiprocess/reply.h"
#include "assembly/multiprocess/stream.h"
#include "platform/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ITEMS_MAX = 100, PIECE_BYTES_MAX = 2000 };

static volatile uint8_t seen;

static void touch(const void *data, size_t len) {
    if (data && len > 0) seen = ((const uint8_t *)data)[0] ^ ((const uint8_t *)data)[len - 1];
}

static void touch_text(const char *text) { touch(text, text ? strlen(text) : 0); }

static int rewrite(cnk_reader from, cnk_proxy_op op, cnk_writer *to) {
    cnk_argument arguments[SHARED_ARGUMENTS_MAX];
    cnk_arena arena;
    cnk_arena_init(&arena, 64, 16 << 20);
    cnk_writer_growing(to, 0);

    int rc = cnk_shared_arguments_read(&from, op, &arena, arguments);
    if (!rc) rc = cnk_shared_arguments_write(to, op, arguments);
    cnk_arena_free(&arena);
    return rc;
}

static void read_call(cnk_reader body) {
    const cnk_proxy_op op = cnk_read_le16(&body) % CNK_PROXY_OP_COUNT;
    cnk_writer first, second = {0};
    (void)cnk_read_le64(&body);

    if (rewrite(body, op, &first) == 0 && first.len > 0) {
        CNK_ASSERT(rewrite(cnk_reader_of(first.data, first.len), op, &second) == 0);
        CNK_ASSERT(first.len == second.len && memcmp(first.data, second.data, first.len) == 0);
    }
    cnk_writer_free(&first);
    cnk_writer_free(&second);
}

static void rewrite_claims(cnk_reader from, cnk_writer *to) {
    cnk_client_claim *claims = NULL;
    size_t count = 0;
    cnk_writer_growing(to, 0);

    (void)cnk_shared_claims_read(from, &claims, &count);
    for (size_t i = 0; i < count; i++) cnk_shared_claim_write(to, &claims[i]);
    cnk_free(claims);
}

static void read_claims(cnk_reader body) {
    cnk_writer first, second = {0};

    rewrite_claims(body, &first);
    if (first.len > 0) {
        rewrite_claims(cnk_reader_of(first.data, first.len), &second);
        CNK_ASSERT(first.len == second.len && memcmp(first.data, second.data, first.len) == 0);
    }
    cnk_writer_free(&first);
    cnk_writer_free(&second);
}

static int get_records(chronik_event *e) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_peek *peek = NULL;
    size_t len = 0;
    int count = 0;

    const void *data = chronik_event_data(e, 0, &len);
    touch(data, len);
    (void)chronik_event_next_offset(e);
    (void)chronik_event_peek(e, 0, 1 << 16, &peek);
    chronik_peek_free(peek);

    for (; count < ITEMS_MAX && chronik_event_record(e, &r) == 1; count++) {
        touch_text(chronik_event_topic(e));
        touch(r.key, r.key_len);
        touch(r.value, r.value_len);
        for (size_t i = 0; i < r.header_count; i++) {
            touch(r.headers[i].name, r.headers[i].name_len);
            touch(r.headers[i].value, r.headers[i].value_len);
        }
    }
    return count;
}

static int get_rows(chronik_event *e) {
    int count = 0;
    for (size_t i = 0; chronik_event_warning(e, i); i++) touch_text(chronik_event_warning(e, i));

    for (; count < ITEMS_MAX && chronik_event_next_row(e); count++) {
        for (size_t i = 0, len; i < chronik_event_column_count(e); i++) {
            const char *text = chronik_event_column_text(e, i, &len);
            CNK_ASSERT(!text || text[len] == 0);
            touch_text(chronik_event_column_name(e, i));
            (void)chronik_event_column_integer(e, i);
            (void)chronik_event_column_real(e, i);
        }
    }
    return count;
}

static void read_reply(const cnk_reader *body, cnk_proxy_op op) {
    client_call *call = cnk_calloc(1, sizeof *call + 1);
    chronik_event *e = &call->event;
    *e = (chronik_event){.type = cnk_shared_rows[op].event, .fetched = &call->u.fetch.got};
    cnk_arena_init(&call->arena, 64, 0);

    const int rc = cnk_shared_reply_read(body, call, &(cnk_event_tie){0});
    int count = get_records(e) + get_rows(e);
    for (const char *name, *value; chronik_event_next_value(e, &name, &value); count++) {
        CNK_ASSERT(name);
        touch_text(name);
        touch_text(value);
    }

    for (bool has_more = true; has_more; count += has_more) {
        touch_text(chronik_event_text(e));
        touch_text(chronik_event_topic(e));
        has_more = chronik_event_next_partition(e);
    }
    CNK_ASSERT(rc == 0 || count == 0);

    cnk_shared_reply_free(call);
    cnk_arena_free(&call->arena);
    cnk_free(call);
}

/* `rest` is the input behind the frames so far. */
static int read_frames(shared_stream *s, cnk_reader *rest) {
    shared_frame frame;
    int rc;

    while ((rc = cnk_shared_stream_peek(s, &frame)) == 1) {
        const size_t len = cnk_reader_left(&frame.body);
        const uint8_t *sent = cnk_read_bytes(rest, FRAME_HEAD_BYTES + len);
        CNK_ASSERT(sent && memcmp(sent + FRAME_HEAD_BYTES, frame.body.p, len) == 0);

        void *exact = cnk_memdup(frame.body.p, len); /* so that ASan sees a read behind it */
        const cnk_reader body = cnk_reader_of(exact, len);
        if (frame.kind == FRAME_CALL) read_call(body);
        if (frame.kind == FRAME_RECLAIM) read_claims(body);
        if (frame.kind == FRAME_REPLY) read_reply(&body, (cnk_proxy_op)(frame.id % CNK_PROXY_OP_COUNT));
        cnk_free(exact);
        cnk_shared_stream_pass(s);
    }
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static int ends[2] = {-1, -1};
    if (ends[0] < 0) CNK_ASSERT(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);

    cnk_reader rest = cnk_reader_of(data, size);
    shared_stream s;
    cnk_shared_stream_init(&s, ends[0]);

    for (size_t at = 0, len = size % 23; at < size; at += len) {
        len = len * 8 % PIECE_BYTES_MAX + 1;
        if (len > size - at) len = size - at;
        CNK_ASSERT(write(ends[1], data + at, len) == (ssize_t)len && cnk_shared_stream_receive(&s) == 0);
        if (read_frames(&s, &rest)) break;
    }

    cnk_shared_stream_free(&s);
    return 0;
}
