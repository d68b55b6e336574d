/* A context is a file of properties, NAME.properties. The file `current` names one of them. That one applies only if
 * nothing else names a cluster, so its password never goes to another broker. */
#include "context.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "options.h"
#include "print.h"
#include "properties.h"

#define ENDING ".properties"
#define CURRENT "current"
#define NONE "none"

static const char *variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

/* NULL: the user has no home. */
static const char *folder(void) {
    const char *config = variable("XDG_CONFIG_HOME"), *home = variable("HOME");
    if (!config && home) config = ctl_text("%s/.config", home);
    return config ? ctl_text("%s/chronik/contexts", config) : NULL;
}

static char *path_of(const char *name, const char *ending) {
    const char *in = folder();
    if (!in) ctl_die(CTL_FAILED, "contexts need a folder; set HOME or XDG_CONFIG_HOME");
    return ctl_text("%s/%s%s", in, name, ending);
}

static void check_name(const char *name) {
    bool valid = isalnum((unsigned char)*name) && strcmp(name, NONE) != 0;
    for (const char *p = name; *p; p++) valid &= isalnum((unsigned char)*p) || strchr("._-", *p);
    if (!valid) ctl_die(CTL_USAGE, "'%s' cannot name a context; take a word like prod or eu-1", name);
}

static const char *current(void) {
    if (!folder() || access(path_of(CURRENT, ""), F_OK) != 0) return NONE;
    char *name = ctl_file_text(path_of(CURRENT, ""));
    name[strcspn(name, "\r\n")] = '\0';
    return name;
}

static bool names_cluster(const ctl *c) {
    const char *property;
    for (int it = 0; (property = ctl_next(c, CTL_PROPERTY, &it));)
        if (strncmp(property, CTL_BROKERS_LINE, strlen(CTL_BROKERS_LINE)) == 0) return true;
    return ctl_next(c, CTL_BROKERS, &(int){0}) || ctl_value(c, CTL_COMMAND_CONFIG);
}

static const char *overriding_variable(void) {
    static const char *const names[] = {"CHRONIK_BOOTSTRAP_SERVERS", "KAFKA_BOOTSTRAP_SERVERS",
                                        "CHRONIK_COMMAND_CONFIG"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (variable(names[i])) return names[i];
    return NULL;
}

bool ctl_context_is_typed(const ctl *c) {
    const char *name = ctl_value(c, CTL_CONTEXT);
    return names_cluster(c) || (name && strcmp(name, NONE) != 0);
}

bool ctl_context_is_inherited(const ctl *c) { return c->context || overriding_variable(); }

const char *ctl_context_chosen(const ctl *c) {
    const char *name = ctl_value(c, CTL_CONTEXT), *group = c->command ? c->command->group : "";
    const bool offline =
        strcmp(group, "context") == 0 || strcmp(group, "token") == 0 || strcmp(group, "completion") == 0;
    if (!name) name = offline || names_cluster(c) || overriding_variable() ? NONE : current();
    return strcmp(name, NONE) == 0 ? NULL : name;
}

const char *ctl_context_file(const char *name) {
    check_name(name);
    const char *path = path_of(name, ENDING);
    if (access(path, F_OK) != 0)
        ctl_die(CTL_FAILED, "there is no context %s; 'chronik-ctl context list' names all", name);
    return path;
}

static const char *brokers_in(const char *path) {
    const char *line = strstr(ctl_text("\n%s", ctl_file_text(path)), "\n" CTL_BROKERS_LINE);
    const char *value = line ? line + strlen("\n" CTL_BROKERS_LINE) : "";
    return ctl_text("%.*s", (int)strcspn(value, "\r\n"), value);
}

void ctl_contexts_each(void (*tell)(const char *name, const char *brokers)) {
    struct dirent **files = NULL;
    const int count = scandir(path_of("", ""), &files, NULL, alphasort);
    if (count < 0 && errno != ENOENT) ctl_die(CTL_FAILED, "the contexts cannot be listed: %s", strerror(errno));
    for (int i = 0; i < count; i++) {
        const char *file = files[i]->d_name, *dot = strrchr(file, '.');
        if (dot && strcmp(dot, ENDING) == 0)
            tell(ctl_text("%.*s", (int)(dot - file), file), brokers_in(path_of(file, "")));
        free(files[i]);
    }
    free(files);
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

static ctl_table *listing;

static void put_row(const char *name, const char *brokers) {
    ctl_cell(listing, "%s", name);
    ctl_cell(listing, "%s", brokers);
    ctl_cell(listing, "%s", strcmp(name, current()) == 0 ? "yes" : "");
}

static void note_override(void) {
    const char *name = overriding_variable();
    if (name && strcmp(current(), NONE) != 0) ctl_note("%s is set, so the current context is NOT used; unset it", name);
}

int ctl_context_list(const ctl *c) {
    (void)c;
    listing = ctl_table_new("context|brokers|current");
    ctl_contexts_each(put_row);
    ctl_table_print(listing, NULL);
    note_override();
    return CTL_OK;
}

int ctl_context_add(const ctl *c) {
    const char *name = c->words[0];
    check_name(name);
    char *path = path_of(name, ENDING);
    if (access(path, F_OK) == 0) ctl_confirm(c, "Replace context %s", name);
    for (char *slash = path; (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        if (access(path, F_OK) != 0 && mkdir(path, 0700) != 0) ctl_die(CTL_FAILED, "%s: %s", path, strerror(errno));
    }
    ctl_file_write(path, ctl_properties_text(c));
    ctl_note("saved %s in %s; 'chronik-ctl context use %s' chooses it", ctl_value(c, CTL_BROKERS), path, name);
    return CTL_OK;
}

static void remove_file(const char *path) {
    if (unlink(path) != 0 && errno != ENOENT) ctl_die(CTL_FAILED, "%s: %s", path, strerror(errno));
}

static void use_none(void) {
    remove_file(path_of(CURRENT, ""));
    ctl_note("no context is current");
}

int ctl_context_use(const ctl *c) {
    const char *name = c->words[0];
    if (strcmp(name, NONE) == 0) {
        use_none();
        return CTL_OK;
    }
    const char *brokers = brokers_in(ctl_context_file(name));
    ctl_file_write(path_of(CURRENT, ""), ctl_text("%s\n", name));
    ctl_note("the current context is %s, at %s", name, brokers);
    note_override();
    return CTL_OK;
}

int ctl_context_delete(const ctl *c) {
    const char *name = c->words[0], *path = ctl_context_file(name);
    ctl_confirm(c, "Delete context %s and its login", name);
    remove_file(path);
    ctl_note("deleted context %s", name);
    if (strcmp(name, current()) == 0) use_none();
    return CTL_OK;
}
