/* See in_force.h. */
#include "assembly/wiring/in_force.h"

#include <stdio.h>
#include <string.h>

#include "node/datadir/identity.h"
#include "node/runtime/config.h"
#include "assembly/wiring/in_force_file.h"
#include "platform/base/mem.h"
#include "platform/conf/kafka_rules.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"
#include "platform/net/keystore.h"
#include "storage/store/store.h"
#include "platform/io/file_kinds.h"

enum { VALUE_BYTES = 1 << 16, NUMBER_BYTES = 24, PATH_BYTES = 4200 };

typedef struct sources {
    const cnk_conf *conf;
    char *file;  /* the text of in_force_file.h; NULL: there is none */
    bool is_new; /* the next start creates the directory's metadata */
} sources;

typedef struct row {
    cnk_text value;
    const char *origin; /* NULL: the configuration decides */
} row;

static row line_of(const sources *s, cnk_conf_id id, const char *origin) {
    const char *name = cnk_conf_option_at(id)->name;
    const size_t name_len = strlen(name);
    for (const char *line = s->file, *end; line && (end = strchr(line, '\n')) != NULL; line = end + 1) {
        if (strncmp(line, name, name_len) != 0 || line[name_len] != '\t') continue;
        const char *value = line + name_len + 1, *tab = memchr(value, '\t', (size_t)(end - value));
        if (tab && cnk_text_is((cnk_text){tab + 1, (size_t)(end - tab - 1)}, origin))
            return (row){{value, (size_t)(tab - value)}, origin};
    }
    return (row){0};
}

static bool is_set(const sources *s, cnk_conf_id id) {
    return cnk_conf_source_of(s->conf, id) != CNK_CONF_FROM_DEFAULT || line_of(s, id, CNK_IN_FORCE_DYNAMIC).origin;
}

static bool has_tiering(const sources *s) {
    if (!is_set(s, CNK_CONF_STORE_TIERING) && line_of(s, CNK_CONF_STORE_TIERING, CNK_IN_FORCE_DEFAULT).origin)
        return false;
    return cnk_store_wanted(s->conf) && cnk_conf_bool(s->conf, CNK_CONF_STORE_TIERING);
}

static row default_hours(const sources *s, row stored) {
    if (is_set(s, CNK_CONF_RETENTION_MS)) return (row){{"", 0}, "see log.retention.ms"};
    if (is_set(s, CNK_CONF_RETENTION_MINUTES)) return (row){{"", 0}, "see log.retention.minutes"};

    const bool has_size = is_set(s, CNK_CONF_RETENTION_BYTES);
    if (!has_size && has_tiering(s)) return (row){cnk_text_of("-1"), "default with an object store"};
    if (!has_size && stored.origin) return stored;

    const bool is_remembered = line_of(s, CNK_CONF_RETENTION_MS, CNK_IN_FORCE_DEFAULT).origin != NULL;
    return is_remembered ? (row){{"", 0}, "see log.retention.ms"} : (row){0};
}

/* The result may lie in `buffer`. */
static row row_of(const sources *s, cnk_conf_id id, char buffer[NUMBER_BYTES]) {
    if (is_set(s, id)) return line_of(s, id, CNK_IN_FORCE_DYNAMIC);

    const row stored = line_of(s, id, CNK_IN_FORCE_DEFAULT);
    if (id == CNK_CONF_RETENTION_HOURS) return default_hours(s, stored);
    if (id == CNK_CONF_RETENTION_MS && (is_set(s, CNK_CONF_RETENTION_MINUTES) || is_set(s, CNK_CONF_RETENTION_HOURS)))
        return (row){0};
    if (id == CNK_CONF_CLUSTER_ENABLED &&
        (cnk_conf_text(s->conf, CNK_CONF_CLUSTER_PEERS)[0] || cnk_conf_text(s->conf, CNK_CONF_CLUSTER_PATTERN)[0]))
        return (row){cnk_text_of("true"), "default"};
    if (id != CNK_CONF_UNDO_MS || stored.origin) return stored;
    if (!s->is_new) return (row){{"", 0}, "unknown until chronikd starts"};

    (void)cnk_conf_format(s->conf, CNK_CONF_UNDO_FOUNDING, buffer, NUMBER_BYTES);
    return (row){cnk_text_of(buffer), "default"};
}

static sources sources_of(const cnk_conf *conf) {
    cnk_posix_disk disk = {.buffered = true};
    const chronik_io io = {.disk_ops = &cnk_posix_disk_ops, .disk = &disk};
    const char *dir = cnk_conf_text(conf, CNK_CONF_DATA_DIR);
    char path[PATH_BYTES];
    sources s = {.conf = conf};
    snprintf(path, sizeof path, "%s/%s", dir, cnk_file_name(CNK_FILE_IN_FORCE));

    if (cnk_directory_peek(&io, dir, &(cnk_identity){0}) == CHRONIK_ENOTFOUND)
        s.is_new = !cnk_conf_text(conf, CNK_CONF_RECOVER_FROM)[0];
    else
        (void)cnk_net_file_read(&io, path, NULL, &s.file, &(size_t){0});
    return s;
}

int cnk_node_in_force_each(const chronik_config *config,
                           void (*each)(const char *name, const char *value, const char *origin)) {
    const sources s = sources_of(cnk_config_conf(config));
    const cnk_conf_option *o;
    int rc = 0;
    for (size_t i = 0; rc == 0 && (o = cnk_conf_option_at(i)) != NULL; i++) {
        char value[VALUE_BYTES], number[NUMBER_BYTES];
        if (o->flags & CNK_CONF_HIDDEN) continue;

        const row r = row_of(&s, o->id, number);
        if (!r.origin)
            rc = chronik_config_format(config, o->name, value, sizeof value);
        else
            snprintf(value, sizeof value, "%.*s", (int)r.value.len, r.value.p);
        if (rc == 0) each(o->name, value, r.origin ? r.origin : cnk_conf_origin(s.conf, o->id));
    }

    cnk_free(s.file);
    return rc;
}

uint64_t cnk_node_in_force_budget(const chronik_config *config, unsigned nodes) {
    const int64_t option = cnk_conf_int(cnk_config_conf(config), CNK_CONF_MEMORY);
    return option > 0 ? (uint64_t)option : cnk_memory_of_cgroup() / nodes;
}

void cnk_node_in_force_warn(const chronik_config *config, void (*warn)(void *arg, const char *text), void *arg) {
    const cnk_conf *conf = cnk_config_conf(config);
    cnk_conf_rules_warn(conf, cnk_store_wanted(conf), warn, arg);
}
