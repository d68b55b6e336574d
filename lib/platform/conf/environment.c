/* Options from the environment: ours, those that the table names as they stand, and those that are told and not read. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/base/suffix.h"
#include "platform/conf/internal.h"
#include "platform/conf/role.h"
#include "platform/conf/text.h"
#include "platform/conf/value.h"

enum { NAME_MAX_BYTES = 128 };

static bool is_url_of_service(const char *value) {
    return strncmp(value, "tcp://", 6) == 0 || strncmp(value, "udp://", 6) == 0 || strncmp(value, "sctp://", 7) == 0;
}

/* NAME_PORT_9092_TCP, NAME_PORT_9092_TCP_ADDR, … */
static bool names_port_of_service(const char *name) {
    const char *port = strstr(name, "_PORT_");
    return port && isdigit((unsigned char)port[6]) &&
           (strstr(port, "_TCP") || strstr(port, "_UDP") || strstr(port, "_SCTP"));
}

/* Kubernetes gives every pod variables for each service; those for chronik, or chronik-kafka, look like ours. */
bool cnk_conf_is_of_service(const char *name, const char *value) {
    return strncmp(name, "CHRONIK_SERVICE_", 16) == 0 || strncmp(name, "CHRONIK_PORT_", 13) == 0 ||
           cnk_ends_with(name, "_SERVICE_HOST") || cnk_ends_with(name, "_SERVICE_PORT") ||
           strstr(name, "_SERVICE_PORT_") || names_port_of_service(name) ||
           (cnk_ends_with(name, "_PORT") && is_url_of_service(value));
}

/* Variables of images that people come from. They may be meant for another program, so only kafka.environment has them read.
 * Otherwise a note names each that differs from the value in force. */
static const struct foreign {
    const char *name, *option;
} foreign[] = {{"KAFKA_LISTENERS", "listeners"},
               {"KAFKA_ADVERTISED_LISTENERS", "advertised.listeners"},
               {"KAFKA_PORT", "kafka.port"},
               {"KAFKA_LOG_DIRS", "data.dir"},
               {"ADMIN_PORT", "http.port"},
               {"METRICS_PORT", "metrics.port"},
               {"STORAGE_BACKEND", "object.store.backend"},
               {"OBJECT_STORE_TYPE", "object.store.backend"},
               {"MAX_MESSAGE_SIZE", "message.max.bytes"},
               {"COMPRESSION_TYPE", "compression.type"},
               {"CHRONIK_PORT", "kafka.port"}};

static const cnk_conf_option *option_of_foreign(const char *name) {
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++)
        if (strcmp(foreign[i].name, name) == 0) return cnk_conf_option_find(foreign[i].option);
    return NULL;
}

/* Chronik Stream has other words for two of our defaults. */
static const char *in_our_words(const cnk_conf_option *o, const char *value) {
    size_t len;
    const char *word = cnk_text_trim(value, true, &len);
    const char *theirs = o->id == CNK_CONF_COMPRESSION_TYPE ? "none"
                         : o->id == CNK_CONF_STORE_BACKEND  ? "embedded"
                                                            : NULL;
    return theirs && len == strlen(theirs) && strncasecmp(word, theirs, len) == 0 ? o->fallback : value;
}

static int note_foreign(cnk_conf *conf, const cnk_conf_option *o, const char *name, const char *value) {
    char plain[NAME_MAX_BYTES], shown[CNK_TEXT_SHOWN_MAX];
    int64_t number;
    size_t len;
    const char *text = cnk_text_trim(value, true, &len);
    if (!len) return 0;
    if (len < sizeof plain && o->type != CNK_CONF_TEXT) {
        memcpy(plain, text, len);
        plain[len] = '\0';
        if (cnk_value_parse(o, in_our_words(o, plain), &number) == 0 && number == cnk_conf_int(conf, o->id)) return 0;
    }
    return cnk_conf_note(conf, false, "%s is '%s', and is not read; the option for that is %s", name,
                         cnk_text_show(text, len, shown), o->name);
}

/* More variables of Chronik Stream's deployments. Other programs use these names too, so none changes an option or stops the start. */
static const struct {
    const char *name, *instead;
} of_stream[] = {
    {"SEARCH_PORT", "searches are served at http.port (CHRONIK_HTTP_PORT)"},
    {"INDEX_PATH", "search indexes are kept in data.dir (CHRONIK_DATA_DIR)"},
    {"MAX_INDEX_SIZE", "search.index.bytes limits the search indexes (CHRONIK_SEARCH_INDEX_BYTES)"},
    {"CONTROLLER_ADDR", "the nodes find each other by cluster.peers (CHRONIK_CLUSTER_PEERS)"},
    {"CONTROLLER_PORT", "the nodes hold their elections at raft.port (CHRONIK_RAFT_PORT)"},
    {"METADATA_STORE", "each node keeps the metadata in data.dir (CHRONIK_DATA_DIR)"},
    {"TIKV_PD_ENDPOINTS", "the nodes in cluster.peers replicate the metadata themselves (CHRONIK_CLUSTER_PEERS)"}};

static int note_unused(cnk_conf *conf, const char *name) {
    for (size_t i = 0; i < sizeof of_stream / sizeof *of_stream; i++)
        if (strcmp(name, of_stream[i].name) == 0)
            return cnk_conf_note(conf, false, "%s has no effect: %s", name, of_stream[i].instead);
    return 0;
}

/* RUST_LOG speaks a language of its own ("info,h2=warn"), and not to us alone: its first plain level counts. */
static int set_rust_log(cnk_conf *conf, const char *value, chronik_error *err) {
    static const char *const levels[] = {"error", "warn", "info", "debug", "trace", NULL};
    size_t len;
    const char *p = cnk_text_trim(value, true, &len), *end = p + len;
    while (p < end) {
        size_t n = strcspn(p, ",");
        if (n > (size_t)(end - p)) n = (size_t)(end - p);
        for (int i = 0; levels[i]; i++)
            if (strlen(levels[i]) == n && strncasecmp(p, levels[i], n) == 0)
                return cnk_conf_set(conf, "log.level", levels[i], CNK_CONF_FROM_AMBIENT, "RUST_LOG", err);
        p += n + (p[n] == ',');
    }
    return 0;
}

static int set_ours(cnk_conf *conf, const char *name, const char *value, chronik_error *err) {
    if (strncmp(name, "CHRONIK_TEST_", 13) == 0) return 0; /* our tests start programs in their own environment */
    if (strcmp(name, "CHRONIK_BOOTSTRAP_SERVERS") == 0 || strcmp(name, "CHRONIK_COMMAND_CONFIG") == 0)
        return 0;                                    /* chronik-ctl's */
    if (strcmp(name, "CHRONIK_ROLE") == 0) return 0; /* it is read last */
    if (cnk_conf_is_of_service(name, value)) return cnk_conf_note(conf, true, "%s is Kubernetes' and not read", name);
    const cnk_conf_option *o = option_of_foreign(name);
    if (o) return note_foreign(conf, o, name, value);
    return cnk_conf_set(conf, name, value, CNK_CONF_FROM_ENV, name, err);
}

/* "" if the variable is unset. */
static const char *value_in(char *const *environment, const char *name, size_t len) {
    for (; *environment; environment++)
        if (strncmp(*environment, name, len) == 0 && (*environment)[len] == '=') return *environment + len + 1;
    return "";
}

/* Of an option's variables, the first in the table that is set counts, whatever the environment's order. */
static bool is_outranked(char *const *environment, const cnk_conf_option *o, const char *name) {
    for (const char *p = o->others; *p;) {
        const size_t n = strcspn(p, " ");
        if (n == strlen(name) && strncmp(p, name, n) == 0) break;
        if (!islower((unsigned char)*p) && value_in(environment, p, n)[0]) return true;
        p += n + strspn(p + n, " ");
    }
    return false;
}

/* A session token belongs to one access key, and must not go to the service of another. */
static bool is_foreign_token(char *const *environment, const char *name) {
    static const char ours[] = "S3_ACCESS_KEY", theirs[] = "AWS_ACCESS_KEY_ID";
    if (strcmp(name, "AWS_SESSION_TOKEN") != 0) return false;
    const char *key = value_in(environment, ours, sizeof ours - 1);
    return key[0] && strcmp(key, value_in(environment, theirs, sizeof theirs - 1)) != 0;
}

/* AWS_ENDPOINT_URL stands for all services, so also for STS. But an address at Amazon is S3's alone, and gives no keys. */
static bool is_also_sts(char *const *environment, const char *name, const char *value) {
    static const char own[] = "AWS_ENDPOINT_URL_STS";
    return strcmp(name, "AWS_ENDPOINT_URL") == 0 && !strstr(value, ".amazonaws.com") &&
           !value_in(environment, own, sizeof own - 1)[0];
}

/* Names without CHRONIK_, which stand in the table as they are. */
static int set_ambient(cnk_conf *conf, char *const *environment, const char *name, const char *value,
                       chronik_error *err) {
    const cnk_conf_option *o = option_of_foreign(name);
    if (o && cnk_conf_is_of_service(name, value))
        return cnk_conf_note(conf, true, "%s is Kubernetes' and not read", name);
    if (o) return note_foreign(conf, o, name, value);
    for (const char *p = name; *p; p++)
        if (islower((unsigned char)*p)) return 0;
    if (is_foreign_token(environment, name))
        return cnk_conf_note(conf, false, "%s is not read, since S3_ACCESS_KEY is set; its token is S3_SESSION_TOKEN",
                             name);
    if (is_also_sts(environment, name, value)) {
        const int rc = cnk_conf_set(conf, "s3.sts.endpoint", value, CNK_CONF_FROM_AMBIENT, name, err);
        if (rc) return rc;
    }
    for (size_t i = 0; (o = cnk_conf_option_at(i)); i++)
        if (cnk_conf_is_among(o->others, name) && !is_outranked(environment, o, name))
            return cnk_conf_set(conf, o->name, value, CNK_CONF_FROM_AMBIENT, name, err);
    return cnk_conf_is_of_service(name, value) ? 0 : note_unused(conf, name);
}

/* It yields to CHRONIK_NODE_ROLE. */
static int set_role(cnk_conf *conf, char *const *environment, chronik_error *err) {
    static const char name[] = "CHRONIK_ROLE";
    const char *value = value_in(environment, name, sizeof name - 1), *role = cnk_conf_role_of(value);
    if (cnk_conf_source_of(conf, CNK_CONF_NODE_ROLE) >= CNK_CONF_FROM_ENV) return 0;
    if (role) return cnk_conf_set(conf, "node.role", role, CNK_CONF_FROM_ENV, name, err);
    const int rc = note_foreign(conf, cnk_conf_option_find("node.role"), name, value);
    return rc ? cnk_error(err, rc, 0, "%s: out of memory", name) : 0;
}

int cnk_conf_load_env(cnk_conf *conf, char *const *environment, chronik_error *err) {
    char *const *all = environment;
    for (; environment && *environment; environment++) {
        const char *equals = strchr(*environment, '=');
        char name[NAME_MAX_BYTES];
        if (!equals || (size_t)(equals - *environment) >= sizeof name) continue;
        memcpy(name, *environment, (size_t)(equals - *environment));
        name[equals - *environment] = '\0';
        const char *value = equals + 1;
        int rc = 0;
        if (strncmp(name, "CHRONIK_", 8) == 0)
            rc = set_ours(conf, name, value, err);
        else if (strcmp(name, "RUST_LOG") == 0)
            rc = set_rust_log(conf, value, err);
        else if (value[0])
            rc = set_ambient(conf, all, name, value, err);
        if (rc == CHRONIK_ENOMEM) return cnk_error(err, rc, 0, "%s: out of memory", name);
        if (rc) return rc;
    }
    return all ? set_role(conf, all, err) : 0;
}

int cnk_conf_load_foreign(cnk_conf *conf, char *const *environment) {
    int rc = 0;
    for (size_t i = 0; environment && !rc && i < sizeof foreign / sizeof *foreign; i++) {
        const char *name = foreign[i].name, *value = value_in(environment, name, strlen(name));
        const cnk_conf_option *o = cnk_conf_option_find(foreign[i].option);
        if (strncmp(name, "KAFKA_", 6) == 0 || strncmp(name, "CHRONIK_", 8) == 0) continue;
        if (!value[0] || cnk_conf_is_of_service(name, value) ||
            cnk_conf_source_of(conf, o->id) != CNK_CONF_FROM_DEFAULT)
            continue;

        chronik_error why = CHRONIK_ERROR_INIT;
        cnk_conf_note_retract(conf, name);
        rc = cnk_conf_set(conf, o->name, in_our_words(o, value), CNK_CONF_FROM_AMBIENT, name, &why);
        if (rc == CHRONIK_EINVAL) /* a shared file of variables may have it for another program */
            rc = cnk_conf_note(conf, false, "%s. The variable is not applied", why.text);
    }
    return rc;
}
