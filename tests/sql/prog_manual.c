/* Prints the list of functions that chronik-sql(7) must have, from the table of lib/sql/calls.h. */
#include <stdio.h>
#include <string.h>

#include "sql/calls.h"

static void put_roff(const char *text, size_t len) {
    for (size_t i = 0; i < len; i++) {
        const char *escape = text[i] == '-'    ? "\\-"
                             : text[i] == '\'' ? "\\(aq"
                             : text[i] == '\\' ? "\\e"
                             : text[i] == '~'  ? "\\(ti"
                             : text[i] == '^'  ? "\\(ha"
                                               : NULL;
        if (escape)
            fputs(escape, stdout);
        else
            putchar(text[i]);
    }
}

static void put_text(const char *text) { put_roff(text, strlen(text)); }

/* Rows with the same names share an entry. */
static void put_entry(const sql_function *rows, size_t count) {
    fputs(".TP\n\\fB", stdout);
    for (const char *name = rows->name + (rows->name[0] == ' '); *name; name += *name == ' ') {
        const size_t len = strcspn(name, " ");
        put_roff(name, len);
        name += len;
        fputs(*name ? ", " : "\\fR\n", stdout);
    }
    for (size_t i = 0; i < count; i++) {
        const size_t len = strcspn(rows[i].types, "-");
        fputs(i ? ", (" : "(", stdout);
        put_roff(rows[i].types, len ? len - 1 : 0);
        printf(") %s", rows[i].types + len + strlen("-> "));
    }
    fputs("\n.br\n\\&", stdout);
    put_text(rows->example);
    fputs(" \\(-> ", stdout);
    put_text(rows->answer);
    putchar('\n');
}

int main(void) {
    const sql_section *section;
    for (size_t n = 0; (section = cnk_sql_section_at(n)) != NULL; n++) {
        fputs(".SS ", stdout);
        put_text(section->title);
        putchar('\n');
        for (size_t i = 0, count; i < section->count; i += count) {
            const sql_function *row = &section->rows[i];
            for (count = 1; i + count < section->count && strcmp(row[count].name, row->name) == 0;) count++;
            if (row->answer) put_entry(row, count);
        }
    }
    return 0;
}
