/* Prints the table of options as rows, from which tools/manual/update writes their part of chronik.toml(5). */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "platform/conf/conf.h"

static void put_flag(const char *name, size_t len) {
    fputs("--", stdout);
    for (size_t i = 0; i < len; i++) putchar(name[i] == '.' ? '-' : name[i]);
}

static void put_others(const char *others) {
    for (const char *p = others; *p; p += strspn(p, " ")) {
        const size_t len = strcspn(p, " ");
        fputs(p == others ? " Also `" : ", `", stdout);
        if (isupper((unsigned char)*p) || *p == '-')
            printf("%.*s", (int)len, p);
        else
            put_flag(p, len);
        putchar('`');
        p += len;
    }
    if (*others) putchar('.');
}

/* A description may name a default of its own. The table's value then holds only for the remaining cases. */
static const char *default_label(const char *doc) {
    if (strstr(doc, "chronikd's default")) return "Default in the library";
    return strstr(doc, "Unset") ? "Default otherwise" : "Default";
}

static void put_option(const cnk_conf_option *o) {
    static const char *const kinds[] = {"", "number", "bytes", "ms", "port", "text", "choice"};
    printf("%s, ", o->name);
    put_flag(o->name, strlen(o->name));
    printf("\t%s\t%s", o->type != CNK_CONF_BOOL && o->unit[0] ? o->unit : kinds[o->type], o->doc);
    if (o->flags & CNK_CONF_DYNAMIC) fputs(" Dynamic.", stdout);
    if (o->fallback[0]) printf(" %s: `%s`.", default_label(o->doc), o->fallback);
    put_others(o->others);
    putchar('\n');
}

/* Prints the options of a section that have an effect, or those without. The title comes before the first, and becomes NULL. */
static void put_section(cnk_conf_section section, bool effective, const char **title) {
    const cnk_conf_option *o;
    for (size_t i = 0; (o = cnk_conf_option_at(i)); i++) {
        if (o->section != section || o->flags & CNK_CONF_HIDDEN) continue;
        if (effective == ((o->flags & CNK_CONF_NO_EFFECT) != 0)) continue;
        if (*title) printf("### %s\n", *title);
        *title = NULL;
        put_option(o);
    }
}

int main(void) {
    for (cnk_conf_section section = 0; section < CNK_CONF_SECTION_COUNT; section++) {
        const char *title = cnk_conf_section_title(section);
        put_section(section, true, &title);
    }
    const char *last = "Accepted, and without effect";
    for (cnk_conf_section section = 0; section < CNK_CONF_SECTION_COUNT; section++) put_section(section, false, &last);
    return 0;
}
