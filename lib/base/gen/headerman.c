/* headerman: makes a manual page of a public header. A host program, run at build time:
 *
 *     headerman VERSION HEADER      prints the page
 *
 * It reads headers as clang-format leaves them. The first comment begins like "chronik/log.h: a summary." and is the description. A comment that
 * begins with dashes opens a section. Any other belongs to the declaration on its line, or else to those that follow it without a blank line.
 * Each function gets a line `.\" function NAME`, from which `make install` makes its link. `.\" undocumented` follows if it has no comment. */
#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

enum { HEADER_BYTES_MAX = 1 << 18, CODE_INDENT = 4 };

typedef struct span {
    const char *at, *end;
} span;

static bool begins(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

/* The place of `mark`, or the end of the text. */
static const char *find(const char *text, const char *mark) {
    const char *at = strstr(text, mark);
    return at ? at : text + strlen(text);
}

static const char *behind(const char *text, const char *mark) {
    const char *at = find(text, mark);
    return *at ? at + strlen(mark) : at;
}

/* `squeeze` makes one blank of each run of white space. */
static void put_text(span s, bool squeeze) {
    fputs("\\&", stdout);
    for (const char *p = s.at; p < s.end; p++) {
        if (squeeze && isspace((unsigned char)*p)) {
            if (p + 1 < s.end && !isspace((unsigned char)p[1])) putchar(' ');
        } else if (begins(p, "\\\n"))
            fputs("\n.br\n\\&", stdout);
        else if (*p == '\\')
            fputs("\\e", stdout);
        else if (*p == '-')
            fputs("\\-", stdout);
        else
            putchar(*p);
    }
}

/* ---- comments --------------------------------------------------------------------------------------------------- */

typedef enum layout { PROSE, LIST_ITEM, CODE } layout;

static layout change_layout(layout from, layout to) {
    static const char *const opening[] = {"", ".in +6\n.ti -4\n", ".nf\n"}, *const closing[] = {"", ".in -6\n",
                                                                                                ".fi\n"};
    printf("%s%s", closing[from], opening[to]);
    return to;
}

/* As in "Threads: any." */
static bool has_label(const char *line) { return isupper((unsigned char)*line) && line[strcspn(line, " :")] == ':'; }

/* Behind the star, an indent of 1 to 3 begins an item of a list. A deeper one continues that item, or else is code. */
static void put_comment(span s) {
    layout now = PROSE;
    for (const char *p = s.at; p < s.end; p = behind(p, "\n")) {
        span line = {p + strspn(p, " "), find(p, "\n") < s.end ? find(p, "\n") : s.end};
        if (p != s.at && *line.at == '*' && isspace((unsigned char)line.at[1])) line.at += line.at[1] == ' ' ? 2 : 1;
        if (line.at >= line.end) {
            now = change_layout(now, PROSE);
            if (p != s.at) puts(".sp");
            continue;
        }
        const size_t indent = strspn(line.at, " ");
        if (indent < CODE_INDENT)
            now = change_layout(now, indent ? LIST_ITEM : PROSE);
        else if (now == PROSE)
            now = change_layout(now, CODE);
        if (now != CODE) line.at += indent;
        if (p != s.at && p[-2] == '.' && has_label(line.at)) puts(".br");
        put_text(line, false);
        putchar('\n');
    }
    change_layout(now, PROSE);
}

static span take_comment(const char **p) {
    const span s = {*p + 2, find(*p, "*/")};
    *p = behind(s.end, "\n");
    return s;
}

static void put_section(span s) {
    const char *title = s.at + strspn(s.at, " -");
    fputs(".SS ", stdout);
    putchar(toupper((unsigned char)*title));
    put_text((span){title + 1, find(title, " -") < s.end ? find(title, " -") : s.end}, true);
    putchar('\n');
    s.at = find(title, "\n");
    put_comment(s);
}

/* Prints a comment below its declarations, and forgets it. */
static void explain(span *comment) {
    if (!comment->at) return;
    puts(".RS 4");
    put_comment(*comment);
    puts(".RE");
    comment->at = NULL;
}

/* ---- declarations ----------------------------------------------------------------------------------------------- */

/* A declaration, a member, a macro, or the line that opens or closes a type. */
static span take_code(const char **p) {
    span s = {*p, *p};
    for (int depth = 0; *s.end; s.end++) {
        depth += (*s.end == '(') - (*s.end == ')');
        if (!depth && begins(s.end, "/*")) break;
        if (*s.end == '\n' &&
            (*s.at == '#' ? s.end[-1] != '\\' : !depth && (strchr(";{,", s.end[-1]) || s.end[1] == '}')))
            break;
    }
    *p = *s.end == '\n' ? s.end + 1 : s.end;
    return s;
}

static void put_function(span s, bool documented) {
    span name = {find(s.at, "("), find(s.at, "(")};
    while (isalnum((unsigned char)name.at[-1]) || name.at[-1] == '_') name.at--;
    const int len = (int)(name.end - name.at);
    printf(".\\\" function %.*s\n%s", len, name.at, documented ? "" : ".\\\" undocumented\n");
    put_text((span){behind(s.at, " "), name.at}, true);
    printf("%s\\fB%.*s\\fR", name.at[-1] == '*' ? "" : " ", len, name.at);
    put_text((span){name.end, s.end}, true);
}

static void put_code(span s, bool documented) {
    puts(".in +8\n.ti -8");
    if (begins(s.at, "CHRONIK_API "))
        put_function(s, documented);
    else
        put_text(s, true);
    puts("\n.in -8");
}

/* Passes over a line that means nothing to a reader, with the lines that belong to it. */
static bool skip_directive(const char **p) {
    if (**p != '#' || begins(*p, "#define CHRONIK_")) {
        if (!begins(*p, "/* clang-format") && !begins(*p, "/* NOLINT")) return false;
    } else if (begins(*p, "#ifndef"))
        *p = behind(*p, "\n");
    else if (begins(*p, "#if"))
        *p = find(*p, "#endif");
    *p = behind(*p, "\n");
    return true;
}

static void put_declarations(const char *p) {
    span above[2] = {{0}};             /* the comments of a declaration, and of a member inside it */
    bool inside = false, first = true; /* in a type's braces; behind a blank line or a comment */
    while (*(p += strspn(p, " "))) {
        if (skip_directive(&p)) continue;
        if (*p == '\n' || begins(p, "/*")) {
            explain(&above[inside]);
            first = true;
            if (*p == '\n')
                p++;
            else if (begins(p, "/* ----"))
                put_section(take_comment(&p));
            else
                above[inside] = take_comment(&p);
            continue;
        }
        const span code = take_code(&p);
        span beside = p == code.end && *p ? take_comment(&p) : (span){0};
        if (inside && *code.at == '}' && code.at[-1] == '\n') {
            explain(&above[inside]);
            puts(".RE");
            inside = false;
        }
        if (beside.at && !first) explain(&above[inside]);
        if (first && !inside) puts(".PP");
        first = false;
        put_code(code, beside.at || above[0].at);
        explain(&beside);
        const size_t len = (size_t)(code.end - code.at);
        if (!inside && memchr(code.at, '{', len) && !memchr(code.at, '}', len)) {
            puts(".RS 4");
            inside = true;
        }
    }
}

int main(int argc, char **argv) {
    static char text[HEADER_BYTES_MAX];
    FILE *in = argc == 3 ? fopen(argv[2], "r") : NULL;
    if (!in) {
        fputs("usage: headerman VERSION HEADER\n", stderr);
        return 2;
    }
    const bool whole = fread(text, 1, sizeof text - 1, in) > 0 && feof(in);
    fclose(in);
    if (!whole || !begins(text, "/* chronik/")) {
        fprintf(stderr, "%s must begin with \"/* chronik/NAME.h: summary.\", and have under %d bytes\n", argv[2],
                HEADER_BYTES_MAX);
        return 1;
    }
    const char *p = text, *name = behind(text, "chronik/");
    const int len = (int)(find(name, ":") - name);
    const span top = take_comment(&p), summary = {behind(name, ": "), find(name, "\n") - 1};
    printf(".TH chronik_%.*s 3 \"\" \"chronik %s\" \"Chronik\"\n.SH NAME\nchronik_%.*s \\- ", len, name, argv[1], len,
           name);
    put_text(summary, true);
    printf("\n.SH SYNOPSIS\n.B #include <chronik/%.*s>\n.SH DESCRIPTION\n.ad l\n.nh\n", len, name);
    put_comment((span){find(name, "\n"), top.end});
    puts(".SH DECLARATIONS");
    put_declarations(p);
    puts(".SH SEE ALSO\n.BR libchronik (3)");
    return fclose(stdout) != 0;
}
