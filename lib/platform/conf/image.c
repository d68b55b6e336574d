/* See image.h. variables.c turns the variables into properties, this file holds back those that must not apply, and kafka.c takes the
 * rest as it takes a file's. mounted.c adds the container's files. */
#include "platform/conf/image.h"

#include <string.h>

#include "platform/base/error.h"
#include "platform/base/put.h"
#include "platform/conf/fit.h"
#include "platform/conf/internal.h"
#include "platform/conf/mounted.h"
#include "platform/conf/value.h"
#include "platform/conf/variables.h"
#include "platform/conf/voters.h"

enum { NAMES_BYTES_MAX = 16 << 20, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS };

static int name_unread(cnk_conf *conf, const cnk_conf_variables *list) {
    cnk_writer w;
    if (list->count == 0) return 0;
    cnk_writer_growing(&w, NAMES_BYTES_MAX);
    for (size_t i = 0; i < list->count; i++) {
        if (i > 0) cnk_put(&w, ", ");
        cnk_put(&w, list->items[i].name);
    }
    const int rc = w.error ? CHRONIK_ENOMEM
                           : cnk_conf_note(conf, false,
                                           "Kafka's variables are not read without the option kafka.environment: %.*s",
                                           (int)w.len, (const char *)w.data);
    cnk_writer_free(&w);
    return rc;
}

/* The variables that no option can stand for. */
static int name_impossible(cnk_conf *conf, char *const *environment) {
    static const char jmx[] = "there is no JMX; the metrics are at /metrics on the HTTP port";
    static const char id[] = "Chronik draws its own cluster id";
    static const char *const reasons[][2] = {{"KAFKA_JMX_PORT", jmx}, {"JMX_PORT", jmx}, {"CLUSTER_ID", id}};
    int rc = 0;
    for (; environment && *environment; environment++)
        for (size_t i = 0; !rc && i < sizeof reasons / sizeof *reasons; i++) {
            const size_t len = strlen(reasons[i][0]);
            if (strncmp(*environment, reasons[i][0], len) == 0 && (*environment)[len] == '=')
                rc = cnk_conf_note(conf, false, "%s has no effect: %s", reasons[i][0], reasons[i][1]);
        }
    return rc;
}

/* ---- variables that are held back -------------------------------------------------------------------------------- */

static int64_t retention_ms(const cnk_conf *conf) {
    if (cnk_conf_is_set(conf, CNK_CONF_RETENTION_MS)) return cnk_conf_int(conf, CNK_CONF_RETENTION_MS);
    if (cnk_conf_is_set(conf, CNK_CONF_RETENTION_MINUTES))
        return cnk_conf_int(conf, CNK_CONF_RETENTION_MINUTES) * MINUTE_MS;
    return cnk_conf_int(conf, CNK_CONF_RETENTION_HOURS) * HOUR_MS;
}

/* A negative limit is none. */
static bool is_lower(int64_t limit, int64_t than) { return limit >= 0 && (than < 0 || limit < than); }

static bool deletes_more(const cnk_conf *conf, cnk_conf_id id, int64_t value) {
    if (id == CNK_CONF_RETENTION_HOURS) return is_lower(value * HOUR_MS, retention_ms(conf));
    if (id == CNK_CONF_RETENTION_MINUTES) return is_lower(value * MINUTE_MS, retention_ms(conf));
    if (id == CNK_CONF_RETENTION_MS) return is_lower(value, retention_ms(conf));
    if (id == CNK_CONF_CLEANUP_POLICY) return value != cnk_conf_int(conf, id);
    return (id == CNK_CONF_RETENTION_BYTES || id == CNK_CONF_CLEANER_TOMBSTONES || id == CNK_CONF_OFFSETS_RETENTION) &&
           is_lower(value, cnk_conf_int(conf, id));
}

/* The origin of a stronger value; NULL: none. The three units of the retention count as one option. */
static const char *overridden_by(const cnk_conf *conf, cnk_conf_id id) {
    static const cnk_conf_id units[] = {CNK_CONF_RETENTION_MS, CNK_CONF_RETENTION_MINUTES, CNK_CONF_RETENTION_HOURS};
    const bool retention = id == units[0] || id == units[1] || id == units[2];
    for (size_t i = 0; retention && i < sizeof units / sizeof *units; i++)
        if (cnk_conf_source_of(conf, units[i]) > CNK_CONF_FROM_AMBIENT) return cnk_conf_origin(conf, units[i]);
    if (id == CNK_CONF_LISTENERS && cnk_conf_source_of(conf, CNK_CONF_KAFKA_PORT) > CNK_CONF_FROM_AMBIENT)
        id = CNK_CONF_KAFKA_PORT;
    return cnk_conf_source_of(conf, id) > CNK_CONF_FROM_AMBIENT ? cnk_conf_origin(conf, id) : NULL;
}

static int hold_back(cnk_conf *conf, cnk_conf_variable *v, const cnk_conf_directory *directory) {
    const cnk_conf_option *o = cnk_conf_option_find(v->key);
    const char *dir = cnk_conf_text(conf, CNK_CONF_DATA_DIR), *stronger = o ? overridden_by(conf, o->id) : NULL;
    int64_t number = 0;
    char buf[CNK_CONF_FIT_BYTES];
    const char *fitted = o && directory->earlier ? cnk_conf_fit(o, v->value, buf) : NULL;
    const bool was_ignored = fitted && cnk_value_parse(o, fitted, &number) == 0;
    int rc;
    if (o && o->id == CNK_CONF_DATA_DIR && strstr(dir, CNK_CONF_VOLUME_FOLDER))
        rc = 0; /* volume.c has applied it */
    else if (o && o->id == CNK_CONF_DATA_DIR)
        rc = cnk_conf_note(
            conf, false,
            "%s is not applied: the records are in %s (data.dir), so mount the volume there or correct the variable",
            v->name, dir);
    else if (stronger && o->id == CNK_CONF_LISTENERS) /* a single listener's protocol and address still count */
        return cnk_conf_note(conf, false, "%s yields to %s", v->name, stronger);
    else if (stronger)
        rc = cnk_conf_note(conf, false, "%s yields to %s", v->name, stronger);
    else if (was_ignored && fitted[0] && deletes_more(conf, o->id, number))
        rc = cnk_conf_note(conf, false,
                           "%s is not applied: it could delete records that an earlier release has kept in %s; to "
                           "apply it, set %s by a flag or a CHRONIK_ variable",
                           v->name, dir, o->name);
    else if (was_ignored && o->id == CNK_CONF_NODE_ID && directory->has_id && number != directory->node_id)
        rc = cnk_conf_note(conf, false, "%s is not applied: an earlier release has made %s for node %d", v->name, dir,
                           (int)directory->node_id);
    else if (strstr(v->value, CNK_CONF_JAAS_PROPERTY))
        rc = 0; /* mounted.c reads the file */
    else
        return 0;
    v->key[0] = '\0';
    return rc;
}

/* ---- logins and TLS ---------------------------------------------------------------------------------------------- */

typedef struct protection { /* bits of cnk_conf_protocol */
    unsigned all, any;      /* that all listeners have, and that one has at least */
} protection;

/* False: the listeners are faulty, which cnk_conf_check reports. */
static bool protection_of(const cnk_conf *conf, protection *ret) {
    cnk_conf_listener listeners[CNK_CONF_LISTENERS_MAX];
    size_t count = 0;
    if (cnk_conf_listeners(conf, listeners, &count, NULL)) return false;
    *ret = (protection){.all = CNK_CONF_SASL_SSL};
    for (size_t i = 0; i < count; i++) {
        ret->all &= listeners[i].protocol;
        ret->any |= listeners[i].protocol;
    }
    return true;
}

/* The bits that all of Kafka's listeners for clients have. */
static unsigned protection_in(const cnk_conf_variables *list, const char *listeners) {
    unsigned all = CNK_CONF_SASL_SSL;
    cnk_conf_entry e, unused;
    while (cnk_conf_entry_next(&listeners, &e))
        if (!cnk_conf_entry_find(cnk_conf_variables_value(list, "controller.listener.names"), e.name, e.name_len,
                                 &unused))
            all &= (unsigned)cnk_conf_protocol_of(cnk_conf_variables_value(list, "listener.security.protocol.map"),
                                                  e.name, e.name_len);
    return all;
}

/* Where Chronik's options and Kafka's listeners meet, neither may turn off the other's logins or TLS unnoticed. */
static int check_protection(const cnk_conf *conf, const cnk_conf_variables *list, unsigned before, bool earlier,
                            chronik_error *err) {
    const cnk_conf_variable *v = cnk_conf_variables_find(list, "listeners");
    const bool chosen = overridden_by(conf, CNK_CONF_KAFKA_PROTOCOL) ||
                        cnk_conf_source_of(conf, CNK_CONF_LISTENERS) > CNK_CONF_FROM_AMBIENT;
    protection now;
    if (!v || !protection_of(conf, &now)) return 0;
    const unsigned lost = before & ~(earlier || chosen ? now.all : now.any);
    if (lost)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s would admit clients without the %s that Chronik's own options ask for; change its "
                         "protocols, or set CHRONIK_KAFKA_ENVIRONMENT=false",
                         v->name, lost & CNK_CONF_SASL_PLAINTEXT ? "login" : "TLS");
    if (!chosen && (protection_in(list, v->value) & ~now.all))
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "%s asks for logins or TLS, but %s replaces its listeners; leave that out, or set kafka.protocol", v->name,
            cnk_conf_origin(conf, CNK_CONF_KAFKA_PORT));
    return 0;
}

/* ---- all of it --------------------------------------------------------------------------------------------------- */

static int take(cnk_conf *conf, cnk_conf_variables *list, const cnk_conf_directory *directory, chronik_error *err) {
    protection before = {0};
    (void)protection_of(conf, &before);
    int rc = cnk_conf_variables_translate(list, conf, err);
    for (size_t i = 0; !rc && i < list->count; i++) rc = hold_back(conf, &list->items[i], directory);
    if (!rc) rc = cnk_conf_voters_take(conf, list, directory, err);
    if (!rc) rc = cnk_conf_load_variables(conf, list, err);
    return rc ? rc : check_protection(conf, list, before.all, directory->earlier, err);
}

int cnk_conf_load_image(cnk_conf *conf, char *const *environment, const cnk_conf_directory *directory,
                        chronik_error *err) {
    const bool wanted = cnk_conf_bool(conf, CNK_CONF_KAFKA_ENVIRONMENT);
    cnk_conf_variables list = {.read_file = directory->read_file};
    int rc = cnk_conf_variables_read(&list, environment);
    if (!rc) rc = cnk_conf_variables_note(conf, environment, wanted);
    if (!rc && wanted) rc = cnk_conf_load_foreign(conf, environment);
    if (!rc && wanted) rc = name_impossible(conf, environment);
    if (!rc) rc = wanted ? take(conf, &list, directory, err) : name_unread(conf, &list);
    if (!rc && wanted) rc = cnk_conf_mounted_jaas(&list, conf, environment, err);
    cnk_conf_variables_free(&list);
    return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "Kafka's variables: out of memory") : rc;
}
