/* See stream.h. */
#include "assembly/multiprocess/stream.h"

#include <errno.h>
#include <sys/socket.h>

#include "platform/base/cancel.h"

enum { READ_BYTES = 64 << 10, KEPT_BYTES_MAX = 4 << 20 /* of an empty buffer */ };

/* ---- frames ------------------------------------------------------------------------------------------------------- */

size_t cnk_shared_frame_begin(cnk_writer *to, shared_frame_kind kind, uint64_t id) {
    const size_t at = to->len;

    cnk_write_le32(to, 0);
    cnk_write_u8(to, (uint8_t)kind);
    cnk_write_le64(to, id);
    return at;
}

void cnk_shared_frame_end(cnk_writer *to, size_t at) {
    if (!to->error) cnk_store_le32(to->data + at, (uint32_t)(to->len - at - FRAME_KIND_AT));
}

void cnk_shared_frame_put(cnk_writer *to, shared_frame_kind kind, uint64_t id) {
    cnk_shared_frame_end(to, cnk_shared_frame_begin(to, kind, id));
}

void cnk_shared_string_write(cnk_writer *to, const char *string) {
    cnk_write_text(to, (cnk_text){string, string ? strlen(string) + 1 : 0});
}

const char *cnk_shared_string_read(cnk_reader *from) {
    const cnk_text text = cnk_read_text(from);
    if (!text.p || (text.len > 0 && text.p[text.len - 1] == 0)) return text.p;

    cnk_reader_fail(from);
    return NULL;
}

/* ---- the stream --------------------------------------------------------------------------------------------------- */

void cnk_shared_stream_init(shared_stream *s, int fd) {
    *s = (shared_stream){.fd = fd, .frame_bytes_max = FRAME_LOGIN_BYTES_MAX};
    cnk_writer_growing(&s->in, 0);
    cnk_writer_growing(&s->out, 0);
}

void cnk_shared_stream_free(shared_stream *s) {
    cnk_writer_free(&s->in);
    cnk_writer_free(&s->out);
    cnk_shared_stream_init(s, -1);
}

/* Drops the bytes before *at once they are the larger part, so that the copying stays linear. */
static void compact(cnk_writer *buffer, size_t *at) {
    if (*at == 0 || *at < buffer->len - *at || buffer->error) return;

    buffer->len -= *at;
    memmove(buffer->data, buffer->data + *at, buffer->len);
    *at = 0;

    if (buffer->len > 0 || buffer->capacity <= KEPT_BYTES_MAX) return;
    const size_t limit = buffer->limit;
    cnk_writer_free(buffer);
    cnk_writer_growing(buffer, limit);
}

int cnk_shared_stream_receive(shared_stream *s) {
    compact(&s->in, &s->in_at);
    if (cnk_writer_reserve(&s->in, READ_BYTES)) return CHRONIK_ENOMEM;

    const ssize_t n = recv(s->fd, s->in.data + s->in.len, s->in.capacity - s->in.len, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return CHRONIK_EAGAIN;
    if (n <= 0) return CHRONIK_ECLOSED;

    s->in.len += (size_t)n;
    s->received_bytes += (size_t)n;
    return 0;
}

int cnk_shared_stream_peek(const shared_stream *s, shared_frame *ret_frame) {
    const size_t left = s->in.len - s->in_at;
    if (left < FRAME_HEAD_BYTES) return 0;

    const uint8_t *head = s->in.data + s->in_at;
    const size_t len = FRAME_KIND_AT + (size_t)cnk_load_le32(head);
    if (len < FRAME_HEAD_BYTES || len > s->frame_bytes_max) return CHRONIK_EPROTO;
    if (len > left) return 0;

    *ret_frame = (shared_frame){head[FRAME_KIND_AT], cnk_load_le64(head + FRAME_KIND_AT + 1),
                                cnk_reader_of(head + FRAME_HEAD_BYTES, len - FRAME_HEAD_BYTES)};
    return 1;
}

void cnk_shared_stream_pass(shared_stream *s) {
    s->in_at += FRAME_KIND_AT + (size_t)cnk_load_le32(s->in.data + s->in_at);
}

/* Returns the bytes that the socket has taken. */
static size_t put(shared_stream *s, const uint8_t *data, size_t len) {
    CNK_DEFER_CANCEL();
    if (s->out.error) return 0;

    const ssize_t n = send(s->fd, data, len, MSG_NOSIGNAL);
    if (n < 0 && errno != EAGAIN && errno != EINTR) s->out.error = CHRONIK_ECLOSED;
    if (n < 0) return 0;

    s->sent_bytes += (size_t)n;
    return (size_t)n;
}

/* After a lost byte the peer must see the end. It then closes, and this side reads all that it had sent before. */
static void end_if_failed(shared_stream *s) {
    if (!s->out.error) return;

    (void)shutdown(s->fd, SHUT_WR);
    s->out.len = s->out_at = 0;
}

void cnk_shared_stream_flush(shared_stream *s) {
    const size_t len = cnk_shared_stream_unsent(s);
    if (len > 0) s->out_at += put(s, s->out.data + s->out_at, len);

    compact(&s->out, &s->out_at);
    end_if_failed(s);
}

void cnk_shared_stream_send(shared_stream *s, const void *data, size_t len) {
    const bool is_first = cnk_shared_stream_unsent(s) == 0;
    const size_t sent = is_first ? put(s, data, len) : 0;

    if (sent < len) cnk_write_bytes(&s->out, (const uint8_t *)data + sent, len - sent);
    cnk_shared_stream_flush(s);
}
