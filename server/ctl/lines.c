/* A line is text if it is UTF-8, and has no control character but tab, CR, form feed and ESC. Such a line loses a byte order mark and
 * the CR of CR LF. Another control character makes the rest of the input binary, and binary lines never change.
 * Input that begins with a mark is text up to its first NUL. It is UTF-16 only if base/text_file.h accepts all of it. */
#include "lines.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/input.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"
#include "print.h"

#define IF_BINARY "; if it is binary, --raw ends this warning"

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

/* Reads all input, which begins with `first`. Further lines come from memory. False: errno says why not. */
static bool read_whole(ctl_lines *l, cnk_text first) {
    cnk_writer_growing(&l->whole, 0);
    cnk_write_bytes(&l->whole, first.p, first.len);
    if (!input_append(stdin, &l->whole)) return false;

    const cnk_text bytes = {(const char *)l->whole.data, l->whole.len};
    chronik_error why = CHRONIK_ERROR_INIT;
    size_t len = 0;
    const int rc = cnk_text_file_decode(bytes, CNK_TEXT_REFUSED, "standard input", &why, &l->text, &len);
    if (rc == CHRONIK_ENOMEM) {
        errno = ENOMEM;
        return false;
    }

    l->is_raw = rc != 0;
    l->is_marked = rc == 0;
    if (l->is_raw && l->warns) ctl_note("%s. The input is sent unchanged" IF_BINARY, why.text);
    if (l->is_raw || len > 0)
        l->from = l->is_raw ? fmemopen(l->whole.data, bytes.len, "r") : fmemopen(l->text, len, "r");
    return l->from != NULL;
}

static void warn_once(ctl_lines *l, const char *finding) {
    if (l->warns) ctl_note("line %" PRId64 " %s. If the input is text, save it as UTF-8" IF_BINARY, l->number, finding);
    l->warns = false;
}

static void clean(ctl_lines *l, bool is_ended, cnk_text *line) {
    if (l->is_marked ? memchr(line->p, 0, line->len) != NULL : has_controls(*line)) {
        l->is_raw = true;
        warn_once(l, "has a control character, so it and all later lines are sent unchanged, with any CR");
        return;
    }

    if (!ctl_is_utf8(*line)) {
        if (!l->needs_utf8) warn_once(l, "is not UTF-8, and is not converted");
        if (!l->is_marked) return;
    }

    const size_t mark = cnk_text_file_mark(*line) == 3 ? 3 : 0;
    line->len -= is_ended && line->len > 0 && line->p[line->len - 1] == '\r';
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
