/* The public face of lib/platform/conf: chronik_config and the table of options. */
#include "node/runtime/config.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <unistd.h>

#include "platform/base/cancel.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/conf/kafka_names.h"
#include "platform/conf/link_options.h"
#include "platform/conf/link_settings.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/pattern.h"
#include "platform/conf/test_defaults.h"
#include "platform/io/posix.h"
#include "platform/io/system.h"

enum { FILE_BYTES_MAX = 1 << 20 };

const cnk_conf *cnk_config_conf(const chronik_config *config) { return config->conf; }
cnk_conf *cnk_config_edit(chronik_config *config) { return config->conf; }

int chronik_config_new(chronik_config **ret_config) {
    if (!ret_config) return CHRONIK_EINVAL;
    chronik_config *config = cnk_calloc(1, sizeof *config);
    int rc = config ? cnk_conf_new(&config->conf) : CHRONIK_ENOMEM;
    if (rc)
        cnk_free(config);
    else
        *ret_config = config;
    return rc;
}

void chronik_config_free(chronik_config *config) {
    if (!config) return;
    cnk_conf_free(config->conf);
    cnk_free(config);
}

int chronik_config_set(chronik_config *config, const char *name, const char *value, chronik_error *err) {
    if (!config || !name || !value) return cnk_error(err, CHRONIK_EINVAL, 0, "a config, a name and a value are needed");

    if (cnk_conf_is_for_test(config->conf) && !chronik_config_get(config, name) && cnk_conf_is_kafka_name(name)) {
        const size_t len = strlen(config->left_out);
        snprintf(config->left_out + len, sizeof config->left_out - len, "%s%s", len ? ", " : CNK_CONF_LEFT_OUT, name);
        return 0;
    }

    const int rc = cnk_conf_set(config->conf, name, value, CNK_CONF_FROM_PROGRAM, NULL, err);
    return rc ? rc : cnk_conf_test_address_apply(config->conf, err);
}

/* The options that hold the value: the node's, or a listener's. NULL: there is no such name. */
static const cnk_conf *look_up(const chronik_config *config, const char *name, const cnk_conf_option **ret_option) {
    *ret_option = cnk_conf_option_find(name);
    return *ret_option ? config->conf : cnk_conf_listener_lookup(config->conf, name, ret_option);
}

const char *chronik_config_get(const chronik_config *config, const char *name) {
    if (!config || !name) return NULL;
    const cnk_conf_option *o;
    const cnk_conf *conf = look_up(config, name, &o);
    const cnk_conf_link_option *of_link = cnk_conf_link_option_find(config->conf, name);
    if (of_link) return of_link->value;
    return o ? cnk_conf_text(conf, o->id) : NULL;
}

int chronik_config_load_file(chronik_config *config, const char *path, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!config || !path) return cnk_error(err, CHRONIK_EINVAL, 0, "a config and a path are needed");
    cnk_posix_disk disk = {.buffered = true};
    chronik_file *file = NULL;
    char *text = NULL;
    int rc = cnk_posix_disk_ops.open(&disk, path, CHRONIK_OPEN_READ, err, &file);
    if (rc) goto out;
    /* One byte more than is allowed, so that a file that is too large is seen to be. */
    text = cnk_malloc(FILE_BYTES_MAX + 1);
    if (!text) {
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", path);
        goto out;
    }
    int64_t len = cnk_posix_disk_ops.read(&disk, file, text, FILE_BYTES_MAX + 1, 0, err);
    rc = len < 0 ? (int)len : cnk_conf_load_file(config->conf, text, (size_t)len, path, err);
out:
    cnk_free(text);
    cnk_posix_disk_ops.close(&disk, file);
    return rc;
}

int chronik_config_load_env(chronik_config *config, char *const *environment, chronik_error *err) {
    if (!config) return cnk_error(err, CHRONIK_EINVAL, 0, "a config is needed");
    return cnk_conf_load_env(config->conf, environment ? environment : cnk_environment(), err);
}

int chronik_config_load_args(chronik_config *config, int argc, char **argv, chronik_error *err, int *ret_argc) {
    if (!config || (argc > 0 && !argv) || !ret_argc)
        return cnk_error(err, CHRONIK_EINVAL, 0, "a config and arguments are needed");
    return cnk_conf_load_args(config->conf, argc, argv, err, ret_argc);
}

static int stop_at_identity(void *arg, const char *name) {
    (void)arg;
    return strcmp(name, "identity") == 0;
}

/* Earlier versions took blanks and quotes for a part of the directory's name, and made it. What they stored there must not seem
 * to be gone. */
static int check_typed_dir(const cnk_conf *conf, chronik_error *err) {
    cnk_posix_disk disk = {.buffered = true};
    const char *typed = cnk_conf_typed_dir(conf);
    if (!typed || !typed[0] || cnk_posix_disk_ops.list(&disk, typed, stop_at_identity, NULL, NULL) <= 0) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s: a directory literally named '%s' holds data, but that name now means %s; rename it to that, "
                     "or give its name with a '/' at the end",
                     cnk_conf_origin(conf, CNK_CONF_DATA_DIR), typed, cnk_conf_text(conf, CNK_CONF_DATA_DIR));
}

int cnk_config_for_host(const chronik_config *config, chronik_error *err, cnk_conf **ret_conf) {
    char host[CNK_CONF_HOST_BYTES] = "";
    if (cnk_conf_copy(config->conf, ret_conf)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (gethostname(host, sizeof host - 1) != 0) host[0] = 0;
    int rc = cnk_conf_test_defaults_apply(*ret_conf, err);
    if (!rc) rc = cnk_conf_pattern_apply(*ret_conf, host, err);
    return rc ? rc : cnk_conf_check(*ret_conf, err);
}

int chronik_config_check(const chronik_config *config, chronik_error *err) {
    CNK_DEFER_CANCEL();
    if (!config) return cnk_error(err, CHRONIK_EINVAL, 0, "a config is needed");
    cnk_conf *own = NULL;
    const int rc = cnk_config_for_host(config, err, &own);
    cnk_conf_free(own);
    return rc ? rc : check_typed_dir(config->conf, err);
}

/* The default differs in a cluster. */
static int format_replicas(const cnk_conf *conf, char *buf, size_t size) {
    cnk_conf_peer peers[CNK_CONF_PEERS_MAX];
    size_t nodes;
    if (cnk_conf_peers(conf, peers, CNK_CONF_PEERS_MAX, &nodes, NULL) != 0) nodes = 0;
    return (size_t)snprintf(buf, size, "%d", (int)cnk_conf_replicas(conf, nodes)) < size ? 0 : CHRONIK_ETOOLARGE;
}

static int format_of_link(const cnk_conf_link_option *option, char *buf, size_t size) {
    char link[CNK_LINK_NAME_MAX + 1];
    const bool hidden = cnk_link_option_connects(cnk_link_option_split(option->name, link));
    return (size_t)snprintf(buf, size, "%s", hidden ? "(hidden)" : option->value) < size ? 0 : CHRONIK_ETOOLARGE;
}

int chronik_config_format(const chronik_config *config, const char *name, char *buf, size_t size) {
    if (!config || !name || !buf) return CHRONIK_EINVAL;
    const cnk_conf_option *o;
    const cnk_conf *conf = look_up(config, name, &o);
    const cnk_conf_link_option *of_link = cnk_conf_link_option_find(config->conf, name);
    if (of_link) return format_of_link(of_link, buf, size);
    if (!o) return CHRONIK_EINVAL;
    if ((o->flags & CNK_CONF_SECRET) && cnk_conf_text(conf, o->id)[0])
        return snprintf(buf, size, "(hidden)") < (int)size ? 0 : CHRONIK_ETOOLARGE;
    if (o->id == CNK_CONF_REPLICATION_FACTOR) return format_replicas(config->conf, buf, size);
    return cnk_conf_format(conf, o->id, buf, size);
}

const char *chronik_config_origin(const chronik_config *config, const char *name) {
    if (!config || !name) return NULL;
    const cnk_conf_option *o;
    const cnk_conf *conf = look_up(config, name, &o);
    const cnk_conf_link_option *of_link = cnk_conf_link_option_find(config->conf, name);
    if (of_link) return of_link->origin;
    return o ? cnk_conf_origin(conf, o->id) : NULL;
}

const char *chronik_config_next_note(const chronik_config *config, size_t *it, int *ret_level) {
    if (!config || !it) return NULL;
    bool quiet;
    const char *text = cnk_conf_note_at(config->conf, (*it)++, &quiet);
    if (text && ret_level) *ret_level = quiet ? CHRONIK_LOG_DEBUG : CHRONIK_LOG_WARN;
    return text;
}

const char *chronik_config_next_idle(const chronik_config *config, size_t *it) {
    if (!config || !it) return NULL;
    const cnk_conf_option *o;
    while ((o = cnk_conf_option_at((*it)++)))
        if ((o->flags & CNK_CONF_NO_EFFECT) && cnk_conf_source_of(config->conf, o->id) > CNK_CONF_FROM_AMBIENT)
            return o->name;
    return NULL;
}

/* ---- the table; a chronik_option is a cnk_conf_option ----------------------------------------------------------- */

static const cnk_conf_option *row(const chronik_option *option) {
    return (const cnk_conf_option *)(const void *)option;
}

const chronik_option *chronik_option_next(size_t *it) {
    if (!it) return NULL;
    const cnk_conf_option *o;
    do o = cnk_conf_option_at((*it)++);
    while (o && (o->flags & CNK_CONF_HIDDEN));
    return (const chronik_option *)(const void *)o;
}

const char *chronik_option_name(const chronik_option *option) { return option ? row(option)->name : ""; }
const char *chronik_option_section(const chronik_option *option) {
    return option ? cnk_conf_section_title(row(option)->section) : "";
}
const char *chronik_option_unit(const chronik_option *option) { return option ? row(option)->unit : ""; }
const char *chronik_option_default(const chronik_option *option) { return option ? row(option)->fallback : ""; }
const char *chronik_option_others(const chronik_option *option) { return option ? row(option)->others : ""; }
const char *chronik_option_doc(const chronik_option *option) { return option ? row(option)->doc : ""; }

const char *chronik_option_type(const chronik_option *option) {
    static const char *const names[] = {"bool", "int", "bytes", "ms", "port", "text", "choice"};
    return option ? names[row(option)->type] : "";
}

const char *chronik_option_limits(const chronik_option *option) {
    const unsigned flags = option ? row(option)->flags : 0;
    return flags & CNK_CONF_NO_EFFECT ? "none" : "";
}
