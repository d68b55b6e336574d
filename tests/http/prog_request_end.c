/* Reads lines with the bytes of a connection in hexadecimal. For each it prints where the server's parser ends the first request, and how long
 * that request's body is; or "-" if no second request would be read. */
#include <stdio.h>
#include <stdlib.h>

#include "platform/http/parse.h"

static void print_end(cnk_text bytes) {
    cnk_http_head head;
    cnk_http_chunks chunks = {0};
    size_t at = 0, body = 0;
    while (at < bytes.len && (bytes.p[at] == '\r' || bytes.p[at] == '\n')) at++;
    const size_t len = cnk_http_head_end((cnk_text){bytes.p + at, bytes.len - at}, 0);
    bool is_kept = len > 0 && !cnk_http_head_parse((cnk_text){bytes.p + at, len}, &head) && head.keeps_alive;
    at += len;
    while (is_kept && head.chunked && !chunks.done) {
        cnk_text data;
        at += cnk_http_chunks_read(&chunks, (cnk_text){bytes.p + at, bytes.len - at}, &data);
        body += data.len;
        is_kept = chunks.done || (!chunks.refusal && at < bytes.len);
    }
    if (is_kept && head.content_length <= bytes.len - at)
        printf("%zu %zu\n", at + (size_t)head.content_length, body + (size_t)head.content_length);
    else
        puts("-");
}

int main(void) {
    static char line[1 << 16], bytes[1 << 15];
    while (fgets(line, sizeof line, stdin)) {
        size_t len = 0;
        for (const char *p = line; p[0] && p[1]; p += 2) bytes[len++] = (char)strtol((char[]){p[0], p[1], 0}, NULL, 16);
        print_end((cnk_text){bytes, len});
    }
    return 0;
}
