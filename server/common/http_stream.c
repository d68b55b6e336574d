/* Reads a response with a length or in chunks (RFC 9112, 6.3 and 7.1). */
#include "http_stream.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "text.h"

enum { KEPT_BYTES_MAX = 16 << 20, LINE_BYTES = 8192 };

typedef struct input {
    ssize_t (*receive)(void *arg, char *to, size_t len);
    void *arg;
    size_t at, len;
    char bytes[65536];
} input;

/* Returns false at the end of the connection. */
static bool fill(input *in) {
    if (in->at < in->len) return true;
    const ssize_t n = in->receive(in->arg, in->bytes, sizeof in->bytes);
    in->at = 0;
    in->len = n > 0 ? (size_t)n : 0;
    return n > 0;
}

/* Reads a line with its end. Returns false if it is cut off or too long. */
static bool read_line(input *in, char line[LINE_BYTES]) {
    size_t len = 0;
    bool ends = false;
    while (!ends && len + 1 < LINE_BYTES && fill(in)) ends = (line[len++] = in->bytes[in->at++]) == '\n';
    line[len] = '\0';
    return ends;
}

/* Appends the lines of a head, or trailers. Returns whether it has found the empty line behind them. */
static bool read_fields(input *in, cnk_writer *to) {
    char line[LINE_BYTES];
    for (bool ends = true; ends && !to->error;) {
        ends = read_line(in, line);
        if (strcmp(line, "\r\n") == 0) return true;
        cnk_write_bytes(to, line, strlen(line));
    }
    return false;
}

static bool pass_bytes(input *in, unsigned long long left, http_stream *stream) {
    while (left > 0 && fill(in)) {
        const size_t len = left < in->len - in->at ? (size_t)left : in->len - in->at;
        if (!stream->take(stream, in->bytes + in->at, len)) return false;
        in->at += len;
        left -= len;
    }
    return left == 0;
}

static bool pass_chunks(input *in, http_stream *stream, cnk_writer *trailers) {
    char line[LINE_BYTES];
    while (read_line(in, line) && isxdigit((unsigned char)line[0])) {
        const unsigned long long len = strtoull(line, NULL, 16);
        if (len == 0) return read_fields(in, trailers);
        if (!pass_bytes(in, len, stream) || !read_line(in, line) || strcmp(line, "\r\n") != 0) break;
    }
    return false;
}

/* `kept` has the head. A body with neither a length nor chunks cannot be known to be whole. */
static void pass_body(input *in, http_stream *stream, cnk_writer *kept) {
    static const char length_name[] = "\nContent-Length:";
    cnk_write_u8(kept, 0);
    if (kept->error) return;
    kept->len--;
    const char *head = (const char *)kept->data, *length = strcasestr(head, length_name);
    stream->is_begun = strncmp(head, "HTTP/1.1 200", 12) == 0 && !strcasestr(head, "\nContent-Type: application/json");
    if (!stream->is_begun) return;
    if (strcasestr(head, "\nTransfer-Encoding: chunked"))
        stream->is_whole = pass_chunks(in, stream, kept);
    else if (length)
        stream->is_whole = pass_bytes(in, strtoull(length + strlen(length_name), NULL, 10), stream);
}

char *http_stream_receive(http_stream *stream, ssize_t (*receive)(void *arg, char *to, size_t len), void *arg) {
    input in = {.receive = receive, .arg = arg};
    cnk_writer kept;
    cnk_writer_growing(&kept, KEPT_BYTES_MAX);
    if (read_fields(&in, &kept)) {
        pass_body(&in, stream, &kept);
        cnk_write_bytes(&kept, "\r\n\r\n", kept.len > 0 && kept.data[kept.len - 1] == '\n' ? 2 : 4);
        for (; !stream->is_begun && !kept.error && fill(&in); in.at = in.len)
            cnk_write_bytes(&kept, in.bytes + in.at, in.len - in.at);
    }
    return text_take(&kept);
}
