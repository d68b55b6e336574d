/* Prints the functions of sql/engine/calls.h as rows, from which tools/manual/update writes their part of chronik-sql-reference(7). */
#include <stdio.h>
#include <string.h>

#include "sql/engine/calls.h"

/* Rows with the same names share an entry. */
static void put_entry(const sql_function *rows, size_t count) {
    printf("%s\t", rows->name);
    for (size_t i = 0; i < count; i++) {
        const char *types = rows[i].types;
        const int len = (int)strcspn(types, "-");
        printf("%s(%.*s) %s", i ? ", " : "", len ? len - 1 : 0, types, types + len + strlen("-> "));
    }
    printf("\t%s\t%s\n", rows->example, rows->answer);
}

static bool has_entries(const sql_section *section) {
    for (size_t i = 0; i < section->count; i++)
        if (section->rows[i].answer) return true;
    return false;
}

int main(void) {
    const sql_section *section;
    for (size_t n = 0; (section = cnk_sql_section_at(n)) != NULL; n++) {
        if (has_entries(section)) puts(section->title);
        for (size_t i = 0, count; i < section->count; i += count) {
            const sql_function *row = &section->rows[i];
            for (count = 1; i + count < section->count && strcmp(row[count].name, row->name) == 0;) count++;
            if (row->answer) put_entry(row, count);
        }
    }
    return 0;
}
