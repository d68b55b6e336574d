/* A line is text if it has no control character but tab, CR, form feed and ESC. Such a line loses a byte order mark and the CR of CR LF.
 * The first line that is not text makes the rest of the input binary, and binary lines never change.
 * Input that begins with a mark is text in spite of control characters. It is UTF-16 only if it is so up to its end. */
#include "lines.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/input.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"
#include "print.h"

bool ctl_is_utf8(cnk_text text) {
    const uint8_t *p = (const uint8_t *)text.p;
    for (const uint8_t *end = p + text.len; p < end;)
        if (*p < 0x80)
            p++;
        else if (cnk_utf8_next(&p, end) < 0)
            return false;
    return true;
}

static bool is_control(char c) { return (unsigned char)c < ' ' && (!c || !strchr("\t\r\n\f\033", c)); }

static bool has_controls(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (is_control(text.p[i])) return true;
    return false;
}

/* Returns whether the line looks like a piece of UTF-16 or UTF-32: it has their mark, their CR, or text between zeros. */
static bool is_wide(cnk_text line) {
    size_t zeros = 0, len = line.len;
    if (len >= 2 && (memcmp(line.p, "\xff\xfe", 2) == 0 || memcmp(line.p, "\xfe\xff", 2) == 0)) return true;
    while (len > 0 && !line.p[len - 1]) len--;
    if (len > 0 && len < line.len && line.p[len - 1] == '\r') return true;
    for (size_t i = 0; i < line.len; i++) {
        if (line.p[i] && is_control(line.p[i])) return false;
        zeros += !line.p[i];
    }
    return len > 0 && zeros > 0 && zeros >= line.len / 4;
}

/* Returns the line of the first U+0A0D, or 0. No script has that character: it is the CR LF of appended 8-bit text. */
static int64_t find_narrow_line(cnk_text text) {
    const char *found = memmem(text.p, text.len, "\xe0\xa8\x8d", 3);
    int64_t line = 1;
    if (!found) return 0;
    for (const char *p = text.p; p < found; p++) line += *p == '\n';
    return line;
}

/* Reads all input, which begins with `first`. Further lines come from memory. False: errno says why not. */
static bool read_whole(ctl_lines *l, cnk_text first) {
    cnk_writer_growing(&l->whole, 0);
    cnk_write_bytes(&l->whole, first.p, first.len);
    if (!input_append(stdin, &l->whole)) return false;
    const cnk_text bytes = {(const char *)l->whole.data, l->whole.len};
    size_t len = 0;
    /* Random bytes often pass for UTF-16, but text has a blank, a digit or a line end, whose other byte is zero. */
    l->is_raw = (bytes.len > 2 && !memchr(bytes.p, 0, bytes.len)) ||
                cnk_text_file_decode(bytes, CNK_TEXT_REFUSED, "", NULL, &l->text, &len);
    const int64_t narrow = l->is_raw ? 0 : find_narrow_line((cnk_text){l->text, len});
    l->is_raw |= narrow > 0;
    if (l->is_raw)
        ctl_note(
            "the input begins like UTF-16, but %s; its bytes stay as they are. If it is text, save it in one encoding",
            narrow ? ctl_text("line %" PRId64 " is in another encoding", narrow) : "is no such text");
    l->is_marked = !l->is_raw;
    if (l->is_raw || len > 0)
        l->from = l->is_raw ? fmemopen(l->whole.data, bytes.len, "r") : fmemopen(l->text, len, "r");
    return l->from != NULL;
}

static void doubt(ctl_lines *l, ctl_lines_doubt kind, const char *sentence) {
    if (l->told & kind) return;
    l->told |= kind;
    ctl_note("line %" PRId64 " %s; if it is binary, --raw ends this warning", l->number, sentence);
}

static void check_kept(ctl_lines *l, bool has_cr, cnk_text line) {
    if (is_wide(line))
        doubt(l, CTL_LINES_WIDE,
              "looks like UTF-16 or UTF-32, and is sent unchanged. If the input is text, save it as UTF-8");
    else if (l->binary_from && (has_cr || cnk_text_file_mark(line)) && !(l->told & CTL_LINES_KEPT))
        doubt(l, CTL_LINES_KEPT,
              ctl_text("keeps its %s, since line %" PRId64
                       " has a control character. If the input is text, convert it with dos2unix -f",
                       has_cr ? "CR" : "byte order mark", l->binary_from));
}

static void clean(ctl_lines *l, bool is_ended, cnk_text *line) {
    const bool has_cr = is_ended && line->len > 0 && line->p[line->len - 1] == '\r';
    const bool is_text = l->is_marked ? !memchr(line->p, 0, line->len) : !has_controls(*line);
    if (!l->binary_from && !is_text) l->binary_from = l->number;
    if (l->binary_from) {
        check_kept(l, has_cr, *line);
        return;
    }
    const size_t mark = cnk_text_file_mark(*line) == 3 ? 3 : 0;
    if (!ctl_is_utf8(*line)) {
        if (!l->needs_utf8 && (l->is_marked || (!has_cr && !mark)))
            doubt(l, CTL_LINES_NOT_UTF8, "is not UTF-8, and is not converted. If the input is text, save it as UTF-8");
        else if (!l->needs_utf8)
            doubt(l, CTL_LINES_NOT_UTF8_KEPT,
                  "is not UTF-8, and keeps its CR or byte order mark. If the input is text, save it as UTF-8");
        if (!l->is_marked) return;
    }
    line->len -= has_cr;
    l->line[line->len] = '\0';
    *line = (cnk_text){line->p + mark, line->len - mark};
}

int ctl_lines_next(ctl_lines *l, cnk_text *ret_line) {
    const bool is_first = !l->from;
    if (is_first) l->from = stdin;
    ssize_t n = getline(&l->line, &l->room, l->from);
    if (is_first && n > 0 && !l->is_raw && cnk_text_file_mark((cnk_text){l->line, (size_t)n}) == 2) {
        if (!read_whole(l, (cnk_text){l->line, (size_t)n})) return -1;
        n = getline(&l->line, &l->room, l->from);
    }
    if (n <= 0) return feof(l->from) ? 0 : -1;
    const bool is_ended = l->line[n - 1] == '\n';
    l->bytes += n;
    l->line[n -= is_ended] = '\0';
    *ret_line = (cnk_text){l->line, (size_t)n};
    l->number++;
    if (is_first && cnk_text_file_mark(*ret_line) == 3) l->is_marked = true;
    if (!l->is_raw) clean(l, is_ended, ret_line);
    return is_ended || ret_line->len > 0; /* a file may hold only a mark */
}

bool ctl_lines_may_wait(const ctl_lines *l) {
    return l->from == stdin && poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) == 0;
}

void ctl_lines_free(ctl_lines *l) {
    if (l->from && l->from != stdin) fclose(l->from);
    cnk_writer_free(&l->whole);
    cnk_free(l->text);
    free(l->line);
}
