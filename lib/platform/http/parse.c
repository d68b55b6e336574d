/* The parser is strict about where a request ends. A proxy that saw another end would let one client put a request in front of another's.
 *
 * Some sloppy heads are still answered: with bare LF, without a version, without Host. Their connection closes afterwards. */
#include "platform/http/parse.h"

#include <string.h>

#include "platform/base/ascii.h"

#define MALFORMED(name, why) static const cnk_http_refusal name = {400, CNK_HTTP_MALFORMED, why}
MALFORMED(bad_line, "the first line must be like 'GET /path HTTP/1.1'; in a URL, write a blank as %20");
MALFORMED(control_byte, "the request's head has a control byte");
MALFORMED(folded_line, "a header's line begins with a blank; send each header on one line");
MALFORMED(bad_name, "a header must be 'Name: value', without a blank before the colon");
MALFORMED(bad_length, "Content-Length must be one decimal number, given once");
MALFORMED(two_framings, "send Content-Length or Transfer-Encoding, not both");
MALFORMED(old_chunks, "a chunked body needs HTTP/1.1");
MALFORMED(two_hosts, "the request has two Host headers");
MALFORMED(bad_chunk, "a chunk must be its size in hexadecimal, CR LF, its data, and CR LF");
static const cnk_http_refusal bad_version = {505, CNK_HTTP_MALFORMED, "only HTTP/1.1 and HTTP/1.0 are spoken"};
static const cnk_http_refusal bad_coding = {501, CNK_HTTP_MALFORMED,
                                            "Transfer-Encoding must be 'chunked', given once; for gzip, "
                                            "use Content-Encoding"};
static const cnk_http_refusal bad_encoding = {415, CNK_HTTP_MALFORMED,
                                              "Content-Encoding must be gzip or deflate; or send the body as it is"};
static const cnk_http_refusal long_target = {414, CNK_HTTP_TOO_LARGE,
                                             "the URL has more than 2047 bytes; send a long search as a POST's body"};
static const cnk_http_refusal long_head = {431, CNK_HTTP_TOO_LARGE,
                                           "the request's headers have more than 24 KiB; send fewer, or fewer cookies"};
static const cnk_http_refusal long_extras = {431, CNK_HTTP_TOO_LARGE,
                                             "chunk extensions and trailers have more than 24 KiB; leave them out"};

/* ---- text ------------------------------------------------------------------------------------------------------------ */

static bool is_blank(char c) { return c == ' ' || c == '\t'; }
static bool is_control(char c) { return ((unsigned char)c < ' ' && c != '\t') || c == 127; }
static bool is_token(char c) { return isalnum(c) || c == '-' || (c != '\0' && strchr("!#$%&'*+.^_`|~", c)); }

static bool is_word(cnk_text text, const char *word) {
    return text.len == strlen(word) && strncasecmp(text.p, word, text.len) == 0;
}

static cnk_text trimmed(cnk_text text) {
    while (text.len > 0 && is_blank(text.p[0])) text = (cnk_text){text.p + 1, text.len - 1};
    while (text.len > 0 && is_blank(text.p[text.len - 1])) text.len--;
    return text;
}

/* Takes the text before the first `separator` off `rest`, and the separator too. Without one it takes all. */
static cnk_text take_until(cnk_text *rest, char separator) {
    const char *end = memchr(rest->p, separator, rest->len);
    const cnk_text taken = {rest->p, end ? (size_t)(end - rest->p) : rest->len};
    const size_t used = taken.len + (end != NULL);
    *rest = (cnk_text){rest->p + used, rest->len - used};
    return taken;
}

static bool lists(cnk_text list, const char *word) {
    while (list.len > 0)
        if (is_word(trimmed(take_until(&list, ',')), word)) return true;
    return false;
}

/* ---- the head -------------------------------------------------------------------------------------------------------- */

typedef struct head_facts {
    cnk_http_head head;
    bool is_1_1, is_sloppy, asks_to_close;
    bool has_host, host_is_localhost, has_length, has_unknown_encoding;
} head_facts;

size_t cnk_http_head_end(cnk_text bytes, size_t searched) {
    const char *const end = bytes.p + bytes.len;
    const char *at = bytes.p + (searched > 2 ? searched - 2 : 0);
    while (at < end && (at = memchr(at, '\n', (size_t)(end - at))) != NULL) {
        if (++at < end && *at == '\r') at++;
        if (at < end && *at == '\n') return (size_t)(at + 1 - bytes.p);
    }
    return 0;
}

/* A target may be absolute (RFC 9112, 3.2.2). */
static void read_target(cnk_text target, cnk_http_head *head) {
    size_t at = target.len >= 7 && strncasecmp(target.p, "http://", 7) == 0    ? 7
                : target.len >= 8 && strncasecmp(target.p, "https://", 8) == 0 ? 8
                                                                               : 0;
    while (at > 0 && at < target.len && target.p[at] != '/' && target.p[at] != '?') at++;
    head->query = (cnk_text){target.p + at, target.len - at};
    head->path = take_until(&head->query, '?');
    if (at > 0 && head->path.len == 0) head->path = cnk_text_of("/");
}

static const cnk_http_refusal *read_first_line(cnk_text line, head_facts *f) {
    const size_t line_len = line.len;
    const cnk_text method = f->head.method = take_until(&line, ' ');
    line = trimmed(line);
    const cnk_text target = take_until(&line, ' '), version = trimmed(line);
    if (method.len == 0 || method.len >= CNK_HTTP_METHOD_MAX || target.len == 0) return &bad_line;
    for (size_t i = 0; i < method.len; i++)
        if (!isupper(method.p[i])) return &bad_line;
    if (target.len >= CNK_HTTP_TARGET_MAX) return &long_target;
    if (memchr(target.p, '\t', target.len)) return &bad_line;
    f->is_1_1 = cnk_text_is(version, "HTTP/1.1");
    if (!f->is_1_1 && version.len > 0 && !cnk_text_is(version, "HTTP/1.0"))
        return version.len == 8 && memcmp(version.p, "HTTP/", 5) == 0 ? &bad_version : &bad_line;
    f->is_sloppy |= line_len != method.len + target.len + version.len + 2;
    f->asks_to_close = cnk_text_is(method, "CONNECT"); /* a proxy takes the next bytes for a tunnel's */
    read_target(target, &f->head);
    return NULL;
}

static const cnk_http_refusal *read_length(cnk_text value, head_facts *f) {
    uint64_t length = 0;
    if (f->has_length || value.len == 0) return &bad_length;
    for (size_t i = 0; i < value.len; i++) {
        if (!isdigit(value.p[i])) return &bad_length;
        length = length > UINT64_MAX / 10 - 1 ? UINT64_MAX : length * 10 + (uint64_t)(value.p[i] - '0');
    }
    f->has_length = true;
    f->head.content_length = length;
    return NULL;
}

/* Some clients name their character set here by mistake. */
static void read_encoding(cnk_text value, head_facts *f) {
    const bool is_first = !f->head.gzip && !f->head.deflate;
    if (is_first && (is_word(value, "gzip") || is_word(value, "x-gzip")))
        f->head.gzip = true;
    else if (is_first && is_word(value, "deflate"))
        f->head.deflate = true;
    else if (value.len > 0 && !is_word(value, "identity") && !is_word(value, "utf-8") && !is_word(value, "utf8"))
        f->has_unknown_encoding = true;
}

static const cnk_http_refusal *read_header(cnk_text line, head_facts *f) {
    cnk_text name = {line.p, 0};
    if (is_blank(line.p[0])) return &folded_line;
    while (name.len < line.len && is_token(line.p[name.len])) name.len++;
    if (name.len == 0 || name.len == line.len || line.p[name.len] != ':') return &bad_name;
    const cnk_text value = trimmed((cnk_text){line.p + name.len + 1, line.len - name.len - 1});
    if (is_word(name, "Content-Length")) return read_length(value, f);
    if (is_word(name, "Transfer-Encoding")) {
        if (f->head.chunked || !is_word(value, "chunked")) return &bad_coding;
        f->head.chunked = true;
        f->is_sloppy |= line.p[line.len - 1] == '\t'; /* parsers differ on whether that is "chunked" */
    } else if (is_word(name, "Host")) {
        if (f->has_host) return &two_hosts;
        f->has_host = true;
        f->host_is_localhost = cnk_text_is(value, "localhost");
    } else if (is_word(name, "User-Agent")) {
        f->head.agent = value;
    } else if (is_word(name, "Connection")) {
        f->asks_to_close |= lists(value, "close");
    } else if (is_word(name, "Content-Encoding")) {
        read_encoding(value, f);
    } else if (is_word(name, "Expect")) {
        f->head.expects_continue = f->is_1_1 && is_word(value, "100-continue");
    }
    return NULL;
}

static const cnk_http_refusal *read_lines(cnk_text text, head_facts *f) {
    const cnk_http_refusal *refusal = NULL;
    for (bool first = true; !refusal && text.len > 0; first = false) {
        cnk_text line = take_until(&text, '\n');
        const bool has_cr = line.len > 0 && line.p[line.len - 1] == '\r';
        f->is_sloppy |= !has_cr;
        line.len -= has_cr;
        for (size_t i = 0; i < line.len; i++)
            if (is_control(line.p[i])) return &control_byte;
        refusal = first ? read_first_line(line, f) : line.len > 0 ? read_header(line, f) : NULL;
    }
    return refusal;
}

const cnk_http_refusal *cnk_http_head_parse(cnk_text text, cnk_http_head *ret_head) {
    head_facts f = {0};
    const cnk_http_refusal *refusal = read_lines(text, &f);
    if (refusal) return refusal;
    const bool has_body = f.head.chunked || f.head.content_length > 0;
    if (f.head.chunked && f.has_length) return &two_framings;
    if (f.head.chunked && !f.is_1_1) return &old_chunks;
    if (has_body && f.has_unknown_encoding) return &bad_encoding;
    /* chronikd and chronik-ctl send exactly this. They read an answer until the connection ends, and know no chunks. */
    const bool is_own_program = f.host_is_localhost && !f.head.agent.p;
    f.head.takes_chunks = f.is_1_1 && !is_own_program;
    f.head.keeps_alive = f.head.takes_chunks && f.has_host && !f.is_sloppy && !f.asks_to_close;
    *ret_head = f.head;
    return NULL;
}

cnk_http_head cnk_http_head_guess(cnk_text bytes) {
    cnk_text line = take_until(&bytes, '\n');
    cnk_http_head head = {.method = take_until(&line, ' ')};
    line = trimmed(line);
    read_target(take_until(&line, ' '), &head);
    return head;
}

const cnk_http_refusal *cnk_http_head_too_long(cnk_text bytes) {
    cnk_text line = take_until(&bytes, '\n');
    (void)take_until(&line, ' ');
    return take_until(&line, ' ').len >= CNK_HTTP_TARGET_MAX ? &long_target : &long_head;
}

/* ---- chunks (RFC 9112, 7.1) ------------------------------------------------------------------------------------------ */

/*     SIZE [[BLANK] EXTENSION] SIZE_LF ─► DATA DATA_CR DATA_LF ─► SIZE
 *                                 └─ size 0 ─► TRAILER_START ─► TRAILER TRAILER_LF ─► TRAILER_START
 *                                                   └─► LAST_LF ─► done */
enum { SIZE, BLANK, EXTENSION, SIZE_LF, DATA, DATA_CR, DATA_LF, TRAILER_START, TRAILER, TRAILER_LF, LAST_LF, WRONG };

static int read_blank_byte(char byte) { return byte == ';' ? EXTENSION : is_blank(byte) ? BLANK : WRONG; }

static int read_size_byte(cnk_http_chunks *c, char byte) {
    if (!isxdigit(byte)) return c->digits == 0 ? WRONG : byte == '\r' ? SIZE_LF : read_blank_byte(byte);
    if (++c->digits > 16) return WRONG;
    c->left = c->left << 4 | (uint64_t)(isdigit(byte) ? byte - '0' : tolower(byte) - 'a' + 10);
    return SIZE;
}

/* Returns the next state. */
static int read_chunk_byte(cnk_http_chunks *c, char byte) {
    switch (c->state) {
    case SIZE: return read_size_byte(c, byte);
    case BLANK: return read_blank_byte(byte);
    case EXTENSION: return byte == '\r' ? SIZE_LF : is_control(byte) ? WRONG : EXTENSION;
    case SIZE_LF: return byte != '\n' ? WRONG : c->left > 0 ? DATA : TRAILER_START;
    case DATA_CR: return byte == '\r' ? DATA_LF : WRONG;
    case DATA_LF: return byte == '\n' ? SIZE : WRONG;
    case TRAILER_START: return byte == '\r' ? LAST_LF : is_token(byte) ? TRAILER : WRONG;
    case TRAILER: return byte == '\r' ? TRAILER_LF : is_control(byte) ? WRONG : TRAILER;
    case TRAILER_LF: return byte == '\n' ? TRAILER_START : WRONG;
    default: c->done = byte == '\n'; return c->done ? LAST_LF : WRONG;
    }
}

size_t cnk_http_chunks_read(cnk_http_chunks *c, cnk_text bytes, cnk_text *ret_data) {
    size_t used = 0;
    while (used < bytes.len && c->state != DATA && !c->done && !c->refusal) {
        c->state = (uint8_t)read_chunk_byte(c, bytes.p[used++]);
        if (c->state == WRONG) c->refusal = &bad_chunk;
        if ((c->state == BLANK || c->state == EXTENSION || c->state == TRAILER) && ++c->extra_bytes > CNK_HTTP_HEAD_MAX)
            c->refusal = &long_extras;
    }
    *ret_data = (cnk_text){bytes.p + used, 0};
    if (c->state != DATA) return used;
    ret_data->len = c->left < bytes.len - used ? (size_t)c->left : bytes.len - used;
    c->left -= ret_data->len;
    c->digits = 0;
    if (c->left == 0) c->state = DATA_CR;
    return used + ret_data->len;
}
