/* Tables, JSON, questions and progress. */
#include "print.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "common/directory.h"
#include "platform/base/base64.h"
#include "common/text.h"
#include "client.h"
#include "options.h"
#include "preview.h"

enum { COLUMNS_MAX = 12, DEPTH_MAX = 8, CELL_LEAST = 8, PROGRESS_MS = 100, BAR = 24 };

bool ctl_json;

/* ---- sentences ---------------------------------------------------------------------------------------------------- */

/* The text may name things of the broker's, so it is shown as one line that commands no terminal. */
static void put_note(const char *format, va_list args) {
    char *text = NULL;
    ctl_progress_end();
    fflush(stdout);
    fputs("chronik-ctl: ", stderr);
    const int len = vasprintf(&text, format, args);
    if (len >= 0) text_put_shown(stderr, text, (size_t)len, false);
    fputc('\n', stderr);
    free(text);
}

char *ctl_last_note;
void (*ctl_on_failure)(int error, const char *text);

void ctl_die(int code, const char *format, ...) {
    char *text = NULL;
    va_list args;
    va_start(args, format);
    if (ctl_on_failure && vasprintf(&text, format, args) >= 0) ctl_on_failure(0, text);
    va_end(args);
    va_start(args, format);
    put_note(format, args);
    va_end(args);
    if (ctl_last_note) ctl_note("%s", ctl_last_note);
    fflush(stdout);
    directory_leave();
    _exit(code); /* librdkafka's threads may be at work, and exit() takes OpenSSL from under them */
}

void ctl_note(const char *format, ...) {
    va_list args;
    va_start(args, format);
    put_note(format, args);
    va_end(args);
}

void ctl_done(const char *format, ...) {
    va_list args;
    va_start(args, format);
    if (isatty(STDERR_FILENO)) put_note(format, args);
    va_end(args);
}

void *ctl_alloc(size_t count, size_t size) {
    void *p = calloc(count ? count : 1, size);
    if (!p) ctl_die(CTL_FAILED, "out of memory");
    return p;
}

void ctl_sort(void *list, int count, size_t size, int (*compare)(const void *, const void *)) {
    if (count > 1) qsort(list, (size_t)count, size, compare);
}

void *ctl_find(const void *wanted, const void *list, int count, size_t size,
               int (*compare)(const void *, const void *)) {
    return count > 0 ? bsearch(wanted, list, (size_t)count, size, compare) : NULL;
}

char *ctl_text(const char *format, ...) {
    char *text = NULL;
    va_list args;
    va_start(args, format);
    const int len = vasprintf(&text, format, args);
    va_end(args);
    if (len < 0) ctl_die(CTL_FAILED, "out of memory");
    return text;
}

cnk_writer ctl_object(void) {
    cnk_writer object;
    cnk_writer_growing(&object, 0);
    cnk_json_object(&object, NULL);
    return object;
}

char *ctl_object_text(cnk_writer *object) {
    cnk_json_object_end(object);
    char *json = text_take(object);
    if (!json) ctl_die(CTL_FAILED, "out of memory");
    return json;
}

const char *ctl_counted(int64_t count, const char *noun) {
    return ctl_text("%" PRId64 " %s%s", count, noun, count == 1 ? "" : "s");
}

const char *ctl_url_encoded(const char *text) {
    char *encoded = ctl_alloc(strlen(text) + 1, 3), *to = encoded;
    for (const unsigned char *p = (const unsigned char *)text; *p; p++)
        to += snprintf(to, 4, isalnum(*p) || strchr("._-", *p) ? "%c" : "%%%02X", *p);
    return encoded;
}

/* ---- JSON --------------------------------------------------------------------------------------------------------- */

static char brackets[DEPTH_MAX];
static int depth;
static bool follows; /* something stands before, in the same brackets */

/* The code point of a character of `len` bytes of UTF-8. */
static unsigned code_of(const char *p, size_t len) {
    unsigned code = (unsigned char)*p & (len == 1 ? 0x7fu : 0x7fu >> len);
    for (size_t i = 1; i < len; i++) code = code << 6 | ((unsigned char)p[i] & 63u);
    return code;
}

static void put_string(const char *text, size_t len) {
    putchar('"');
    for (const char *p = text, *end = text + len; p < end;) {
        const size_t n = text_char(p, (size_t)(end - p));
        if (n == 0)
            fputs("\\ufffd", stdout);
        else if (*p == '"' || *p == '\\')
            printf("\\%c", *p);
        else if (*p == '\n' || *p == '\t' || *p == '\r')
            fputs(*p == '\n' ? "\\n" : *p == '\t' ? "\\t" : "\\r", stdout);
        else if (!text_showable(p, n))
            printf("\\u%04x", code_of(p, n));
        else
            fwrite(p, 1, n, stdout);
        p += n ? n : 1;
    }
    putchar('"');
}

static void put_name(const char *name) {
    if (follows) putchar(',');
    follows = true;
    if (!name) return;
    printf("\"%s\":", name);
}

void ctl_json_open(const char *name, char bracket) {
    put_name(name);
    putchar(bracket);
    if (depth == DEPTH_MAX) abort();
    brackets[depth++] = bracket;
    follows = false;
}

void ctl_json_close(void) {
    putchar(brackets[--depth] == '{' ? '}' : ']');
    follows = depth > 0;
    if (depth == 0) putchar('\n');
}

void ctl_json_text(const char *name, const char *text) {
    put_name(name);
    if (text)
        put_string(text, strlen(text));
    else
        fputs("null", stdout);
}

void ctl_json_plain(const char *name, const char *value) {
    put_name(name);
    fputs(value, stdout);
}

void ctl_json_number(const char *name, int64_t value) {
    put_name(name);
    printf("%" PRId64, value);
}

static void put_base64(const unsigned char *p, size_t len) {
    enum { PIECE = 768 }; /* a multiple of 3, so that only the last piece has padding */
    char text[PIECE / 3 * 4];
    for (size_t at = 0; at < len; at += PIECE)
        fwrite(text, 1, cnk_base64_encode(CNK_BASE64_STANDARD, p + at, len - at < PIECE ? len - at : PIECE, text),
               stdout);
}

bool ctl_is_text(const char *bytes, size_t len) {
    size_t at = 0;
    for (size_t n; at < len && (n = text_char(bytes + at, len - at)); at += n) {
    }
    return at == len;
}

void ctl_json_base64(const char *name, const char *bytes, size_t len) {
    put_name(name);
    putchar('"');
    put_base64((const unsigned char *)bytes, len);
    putchar('"');
}

void ctl_json_bytes(const char *name, const char *bytes, size_t len) {
    char coded[64];
    if (bytes && !ctl_is_text(bytes, len)) {
        snprintf(coded, sizeof coded, "%s_base64", name);
        ctl_json_base64(coded, bytes, len);
        return;
    }
    put_name(name);
    if (bytes)
        put_string(bytes, len);
    else
        fputs("null", stdout);
}

/* ---- tables ------------------------------------------------------------------------------------------------------- */

struct ctl_table {
    int cell_least;                                /* a narrow terminal cuts no cell to less */
    char *titles[COLUMNS_MAX], kinds[COLUMNS_MAX]; /* 'a' text, '#' number, '@' list of numbers */
    int columns, cells, room;
    char **cell;
};

ctl_table *ctl_table_new(const char *columns) {
    ctl_table *t = ctl_alloc(1, sizeof *t);
    char *rest = NULL;
    t->cell_least = CELL_LEAST;
    for (char *title = strtok_r(ctl_text("%s", columns), "|", &rest); title; title = strtok_r(NULL, "|", &rest)) {
        t->kinds[t->columns] = *title == '#' || *title == '@' ? *title++ : 'a';
        t->titles[t->columns++] = title;
    }
    return t;
}

void ctl_table_keep(ctl_table *t, int width) { t->cell_least = width; }

void ctl_cell(ctl_table *t, const char *format, ...) {
    va_list args;
    if (t->cells == t->room) {
        t->room = t->room ? t->room * 2 : 64;
        t->cell = realloc(t->cell, (size_t)t->room * sizeof *t->cell);
        if (!t->cell) ctl_die(CTL_FAILED, "out of memory");
    }
    va_start(args, format);
    const int len = vasprintf(&t->cell[t->cells++], format, args);
    va_end(args);
    if (len < 0) ctl_die(CTL_FAILED, "out of memory");
}

void ctl_cell_number(ctl_table *t, bool known, int64_t number) {
    if (known)
        ctl_cell(t, "%" PRId64, number);
    else
        ctl_cell(t, "%s", "");
}

const char *ctl_list_text(const int32_t *numbers, int count) {
    const char *text = "";
    for (int i = 0; i < count; i++) text = ctl_text("%s%s%" PRId32, text, i ? "," : "", numbers[i]);
    return text;
}

void ctl_cell_age(ctl_table *t, int64_t ms) {
    static const struct {
        int64_t ms;
        char letter;
    } units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}, {1000, 's'}};
    size_t i = 0;
    while (units[i].letter != 's' && ms < 2 * units[i].ms) i++;
    if (ctl_json || ms < 0)
        ctl_cell_number(t, ms >= 0, ms);
    else
        ctl_cell(t, "%" PRId64 "%c", ms / units[i].ms, units[i].letter);
}

static int width_of(const char *text) {
    int width = 0;
    for (; *text; text++) width += ((unsigned char)*text & 0xc0) != 0x80;
    return width;
}

/* Those of the terminal; 0: there is none, so nothing is cut. */
static int columns_of(int fd) {
    struct winsize size;
    const char *variable = getenv("COLUMNS");
    if (!isatty(fd)) return 0;
    if (ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) return size.ws_col;
    return variable && atoi(variable) > 0 ? atoi(variable) : 80;
}

/* Makes the widest columns narrower until all fit. */
static void fit(const ctl_table *t, int *widths) {
    const int room = columns_of(STDOUT_FILENO);
    int sum = (t->columns - 1) * 2;
    for (int i = 0; i < t->columns; i++) sum += widths[i];
    for (; room > 0 && sum > room; sum--) {
        int widest = 0;
        for (int i = 1; i < t->columns; i++)
            if (widths[i] > widths[widest]) widest = i;
        if (widths[widest] <= t->cell_least) return;
        widths[widest]--;
    }
}

static void put_cell(const char *text, int width, bool right, bool last) {
    const int own = width_of(text), blanks = own < width ? width - own : 0;
    size_t len = strlen(text);
    if (right) printf("%*s", blanks, "");
    if (own > width) { /* cut, and marked so */
        const char *p = text, *end = text + len;
        for (int i = 0; i < width - 1; i++) {
            const size_t n = text_char(p, (size_t)(end - p));
            p += n ? n : 1;
        }
        len = (size_t)(p - text);
    }
    text_put_shown(stdout, text, len, false);
    if (own > width) fputs("…", stdout);
    if (!last) printf("%*s", (right ? 0 : blanks) + 2, "");
}

static void print_text(const ctl_table *t) {
    int widths[COLUMNS_MAX] = {0};
    for (int i = 0; i < t->columns; i++) widths[i] = width_of(t->titles[i]);
    for (int i = 0; i < t->cells; i++) {
        const int width = width_of(t->cell[i]), column = i % t->columns;
        if (width > widths[column]) widths[column] = width;
    }
    fit(t, widths);
    for (int i = 0; i < t->columns; i++) {
        char *title = ctl_text("%s", t->titles[i]);
        for (char *p = title; *p; p++) *p = (char)toupper((unsigned char)*p);
        put_cell(title, widths[i], t->kinds[i] == '#', i == t->columns - 1);
        free(title);
    }
    putchar('\n');
    for (int i = 0; i < t->cells; i++) {
        const int column = i % t->columns;
        put_cell(*t->cell[i] ? t->cell[i] : "-", widths[column], t->kinds[column] == '#', column == t->columns - 1);
        if (column == t->columns - 1) putchar('\n');
    }
}

static void print_json(const ctl_table *t, const char *name) {
    ctl_json_open(name, '[');
    for (int i = 0; i < t->cells; i++) {
        const int column = i % t->columns;
        char key[64];
        snprintf(key, sizeof key, "%s", t->titles[column]);
        for (char *p = key; *p; p++) *p = *p == ' ' ? '_' : *p;
        if (column == 0) ctl_json_open(NULL, '{');
        if (t->kinds[column] == '@')
            ctl_json_plain(key, ctl_text("[%s]", t->cell[i]));
        else if (!*t->cell[i])
            ctl_json_plain(key, "null");
        else if (t->kinds[column] == '#')
            ctl_json_plain(key, t->cell[i]);
        else
            ctl_json_text(key, t->cell[i]);
        if (column == t->columns - 1) ctl_json_close();
    }
    ctl_json_close();
}

void ctl_table_print(ctl_table *t, const char *name) {
    if (ctl_json)
        print_json(t, name);
    else
        print_text(t);
    for (int i = 0; i < t->cells; i++) free(t->cell[i]);
    free(t->cell);
    free(t);
}

/* ---- questions ---------------------------------------------------------------------------------------------------- */

bool ctl_can_ask(void) { return isatty(STDIN_FILENO) && isatty(STDERR_FILENO); }

void ctl_confirm(const ctl *c, const char *format, ...) {
    char answer[16] = "";
    va_list args;
    if (ctl_value(c, CTL_YES)) return;
    va_start(args, format);
    char *question = NULL;
    if (vasprintf(&question, format, args) < 0) ctl_die(CTL_FAILED, "out of memory");
    va_end(args);
    fflush(stdout);
    if (c->context && !directory_is_open()) ctl_note("the context is %s, at %s", c->context, ctl_value(c, CTL_BROKERS));
    if (!ctl_can_ask()) ctl_die(CTL_USAGE, "%s? Nothing was changed. --yes does it", question);

    (void)tcflush(STDIN_FILENO, TCIFLUSH); /* a yes that was typed before the preview is no answer to it */
    text_put_shown(stderr, question, strlen(question), false);
    fputs("? [y/N] ", stderr);
    if (!fgets(answer, sizeof answer, stdin) || (answer[0] != 'y' && answer[0] != 'Y'))
        ctl_die(CTL_FAILED, "nothing was changed");
    free(question);
    ctl_preview_check();
}

/* ---- progress ----------------------------------------------------------------------------------------------------- */

static bool shown;

void ctl_progress(const char *what, int64_t done, int64_t total) {
    static int64_t last;
    static int visible = -1;
    if (visible < 0) visible = isatty(STDERR_FILENO);
    const int64_t now = visible ? ctl_now_ms() : 0;
    if (!visible || now - last < PROGRESS_MS) return;
    last = now;
    shown = true;
    if (total <= 0) {
        fprintf(stderr, "\r%" PRId64 " %s", done, what);
        return;
    }
    const double share = done >= total ? 1 : (double)done / (double)total;
    char bar[BAR + 1];
    for (int i = 0; i < BAR; i++) bar[i] = i < (int)(share * (int)BAR) ? '#' : '.';
    bar[BAR] = '\0';
    fprintf(stderr, "\r[%s] %3d %%  %" PRId64 " %s", bar, (int)(share * 100), done, what);
}

void ctl_progress_end(void) {
    if (shown) fputs("\r\033[K", stderr);
    shown = false;
}
