/* See fixture_options.h.
 *
 * The sources, the weakest first: the file of --config, the defaults as variables, the test's flags, and what the fixture owns.
 * A port that the test has fixed belongs to the first node. All other ports come from the kernel, and stay across restarts. */
#include "fixture_options.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/directory.h"
#include "platform/base/error.h"
#include "platform/base/parts.h"
#include "platform/base/port.h"
#include "platform/base/put.h"
#include "platform/conf/kafka_names.h"

enum { START_TIMEOUT_MS = 60000, KEY_BYTES = 16, NAME_BYTES_MAX = 256 };

static char defaults[][48] = {
    "CHRONIK_BIND_ADDR=127.0.0.1",       "CHRONIK_GROUP_INITIAL_REBALANCE_DELAY_MS=0",
    "CHRONIK_SHUTDOWN_TIMEOUT_MS=4000",  /* a node that the majority needs waits for half of it */
    "CHRONIK_UNDO_FOUNDING_MS=0",        /* deletions are final, unless the test sets undo.ms */
    "CHRONIK_WAL_ROTATION_SIZE=8388608", /* each new log file is filled with zeros */
};
enum { DEFAULTS = sizeof defaults / sizeof *defaults };

static int no_memory(chronik_error *err) { return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory"); }

static bool is_default(const chronik_config *config, const char *name) {
    return strcmp(chronik_config_origin(config, name), "default") == 0;
}

/* The value as `chronikd config` prints it. */
static bool has_value(const chronik_config *config, const char *name, const char *value) {
    char plain[32];
    return chronik_config_format(config, name, plain, sizeof plain) == 0 && strcmp(plain, value) == 0;
}

static int number_of(const chronik_config *config, const char *name) {
    char plain[32];
    return chronik_config_format(config, name, plain, sizeof plain) == 0 ? (int)strtol(plain, NULL, 10) : 0;
}

/* ---- the words -------------------------------------------------------------------------------------------------- */

/* Returns -1 unless the text is a number from 1 on. */
static int read_count(const char *text) {
    char *end;
    const long number = strtol(text, &end, 10);

    if (*end || number < 1) return -1;
    return number < INT_MAX ? (int)number : INT_MAX;
}

/* Gives the dotted name of a long flag, or "" for another word. */
static void name_of(const char *word, char ret_name[NAME_BYTES_MAX]) {
    const size_t len = strncmp(word, "--", 2) == 0 ? strcspn(word + 2, "=") : 0;

    ret_name[0] = '\0';
    if (len == 0 || len >= NAME_BYTES_MAX) return;

    for (size_t i = 0; i < len; i++) {
        const char c = word[2 + i];
        ret_name[i] = c;
        if (c == '-' || c == '_') ret_name[i] = '.';
    }
    ret_name[len] = '\0';
}

/* Returns the value of the flag at *at, and moves *at to the flag's last word. */
static const char *take_value(int count, char **words, int *at) {
    const char *equals = strchr(words[*at], '=');

    if (equals) return equals + 1;
    return *at + 1 < count && strncmp(words[*at + 1], "--", 2) != 0 ? words[++*at] : "";
}

static bool is_controller(const fixture_options *o, const char *name, size_t len) {
    for (const char *p = o->controllers; *(p += strspn(p, ", ")); p += strcspn(p, ", "))
        if (strcspn(p, ", ") == len && strncasecmp(p, name, len) == 0) return true;
    return false;
}

static bool is_left_out(const fixture_options *o, const chronik_config *empty, const char *name) {
    static const char prefix[] = "listener.name.";

    if (strcmp(name, "log.dirs") == 0 || strcmp(name, "log.dir") == 0) return true;
    if (!chronik_config_get(empty, name)) return cnk_conf_is_kafka_name(name);
    if (strncmp(name, prefix, strlen(prefix)) != 0) return false;

    const char *listener = name + strlen(prefix);
    return is_controller(o, listener, strcspn(listener, "."));
}

static int leave_out_kafkas(fixture_options *o, chronik_error *err) {
    chronik_config *empty;
    int kept = 1;
    if (chronik_config_new(&empty)) return no_memory(err);

    for (int i = 1; i < o->word_count; i++) {
        char name[NAME_BYTES_MAX];
        const size_t len = strlen(o->left_out);

        name_of(o->words[i], name);
        if (!is_left_out(o, empty, name)) {
            o->words[kept++] = o->words[i];
            continue;
        }

        (void)take_value(o->word_count, o->words, &i);
        snprintf(o->left_out + len, sizeof o->left_out - len, "%s%s", len ? ", " : CNK_CONF_LEFT_OUT, name);
    }

    o->word_count = kept;
    chronik_config_free(empty);
    return 0;
}

int fixture_options_take(fixture_options *o, int count, char **words, chronik_error *err) {
    static char program[] = "chronikd";

    o->nodes = 1;
    o->start_timeout_ms = START_TIMEOUT_MS;
    o->controllers = "";
    o->words = calloc((size_t)count + 2, sizeof *o->words);
    if (!o->words) return no_memory(err);

    o->words[o->word_count++] = program;
    for (int i = 0; i < count; i++) {
        char name[NAME_BYTES_MAX];

        name_of(words[i], name);
        if (strcmp(name, "controller.listener.names") == 0) o->controllers = take_value(count, words, &(int){i});

        if (strcmp(name, "nodes") == 0)
            o->nodes = read_count(take_value(count, words, &i));
        else if (strcmp(name, "start.timeout.ms") == 0)
            o->start_timeout_ms = read_count(take_value(count, words, &i));
        else
            o->words[o->word_count++] = words[i];
    }

    if (o->nodes == 1 || (o->nodes >= 3 && o->nodes <= FIXTURE_NODES_MAX)) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0, "a broker has one node, or at least three and at most %d",
                     FIXTURE_NODES_MAX);
}

/* Loads all sources but the fixture's own choices. */
static int load(const fixture_options *o, chronik_config *config, chronik_error *err) {
    char *variables[DEFAULTS + 1] = {NULL};
    int left = 0;

    char **words = calloc((size_t)o->word_count + 1, sizeof *words);
    if (!words) return no_memory(err);

    memcpy(words, o->words, (size_t)o->word_count * sizeof *words);
    int rc = chronik_config_load_args(config, o->word_count, words, err, &left);
    if (!rc && left > 1)
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "'%.64s' is no option; write -- before a command", words[1]);
    free(words);

    for (int i = 0; i < DEFAULTS; i++) variables[i] = defaults[i];
    if (!rc) rc = chronik_config_load_env(config, variables, err);

    const char *file = chronik_config_get(config, "config");
    return !rc && file[0] ? chronik_config_load_file(config, file, err) : rc;
}

/* ---- ports ------------------------------------------------------------------------------------------------------ */

/* Returns false if the entry is not NAME://host:port. */
static bool read_listener(const char *entry, size_t len, fixture_port *p) {
    const size_t name_len = strcspn(entry, ":,"), host_at = name_len + strlen("://");
    const char *colon = cnk_memrchr(entry, ':', len);
    char *end;

    if (name_len == 0 || name_len >= sizeof p->listener || strncmp(entry + name_len, "://", 3) != 0) return false;
    if (!colon || colon < entry + host_at || (size_t)(colon - entry) - host_at >= sizeof p->host) return false;

    const long port = strtol(colon + 1, &end, 10);
    if (end == colon + 1 || end + strspn(end, " ") != entry + len || port < 0 || port > UINT16_MAX) return false;

    *p = (fixture_port){.fixed = (uint16_t)port};
    memcpy(p->listener, entry, name_len);
    memcpy(p->host, entry + host_at, (size_t)(colon - entry) - host_at);
    return true;
}

/* A list that this cannot read stays as it is, and the node judges it. */
static void plan_listeners(fixture_options *o, const char *list) {
    for (const char *p = list; *(p += strspn(p, ", ")); p += strcspn(p, ",")) {
        if (is_controller(o, p, strcspn(p, ":,"))) continue;

        if (o->port_count == FIXTURE_PORTS_MAX / 2 || !read_listener(p, strcspn(p, ","), &o->ports[o->port_count])) {
            o->port_count = 0;
            return;
        }
        o->port_count++;
    }
}

static void plan_option(fixture_options *o, const chronik_config *config, const char *name) {
    const int fixed = directory_option_is_typed(config, name) ? number_of(config, name) : 0;
    o->ports[o->port_count++] = (fixture_port){.option = name, .fixed = (uint16_t)fixed};
}

/* The default bind.addr does not cover a listener without a host: a test names one so that its containers reach the broker. */
static void widen_listeners(fixture_options *o, const chronik_config *config) {
    if (strcmp(chronik_config_origin(config, "bind.addr"), "CHRONIK_BIND_ADDR") != 0) return;

    for (fixture_port *p = o->ports; p < o->ports + o->port_count; p++)
        if (!p->host[0]) p->host[0] = '*';
}

/* The first port is the one for Kafka's clients. */
static void plan_ports(fixture_options *o, const chronik_config *config) {
    static const char *const optional[] = {"schema.registry.port", "rest.proxy.port", "sql.port", "metrics.port"};
    const bool has_http = !cnk_part_is_left_out(CNK_PART_HTTP);

    if (directory_option_is_typed(config, "listeners")) plan_listeners(o, chronik_config_get(config, "listeners"));
    widen_listeners(o, config);
    if (o->port_count == 0) plan_option(o, config, "kafka.port");
    plan_option(o, config, "wal.port");
    plan_option(o, config, "raft.port");
    if (has_http) plan_option(o, config, "http.port");

    for (size_t i = 0; i < sizeof optional / sizeof *optional; i++)
        if (directory_option_is_typed(config, optional[i]) && chronik_config_get(config, optional[i])[0])
            plan_option(o, config, optional[i]);

    if (has_http && !cnk_part_is_left_out(CNK_PART_REGISTRY) && is_default(config, "schema.registry.port") &&
        !has_value(config, "schema.registry", "off") && has_value(config, "http.enable", "true"))
        plan_option(o, config, "schema.registry.port");
}

/* Binds a socket that does not listen. On Linux a node can bind beside it, while the kernel gives the port to nobody else. */
static int reserve(fixture_options *o, uint16_t *ret_port, chronik_error *err) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof address;

    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd >= 0) o->holders[o->holder_count++] = fd;
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(fd, (struct sockaddr *)&address, len) != 0 || getsockname(fd, (struct sockaddr *)&address, &len) != 0)
        return cnk_error(err, CHRONIK_EIO, errno, "cannot get a free port of 127.0.0.1");

    *ret_port = ntohs(address.sin_port);
    return 0;
}

static int reserve_all(fixture_options *o, chronik_error *err) {
    int rc = 0;

    for (fixture_port *p = o->ports; p < o->ports + o->port_count; p++) {
        p->of_node[0] = p->fixed;
        for (int i = p->fixed ? 1 : 0; !rc && i < o->nodes; i++) rc = reserve(o, &p->of_node[i], err);
    }

#ifndef CNK_LINUX
    /* macOS lets no second socket bind. It hands out ports in turn, so another process rarely gets these. */
    fixture_options_release_ports(o);
#endif
    return rc;
}

void fixture_options_release_ports(fixture_options *o) {
    while (o->holder_count > 0) close(o->holders[--o->holder_count]);
}

/* ---- a node's config -------------------------------------------------------------------------------------------- */

/* Frees the value. An empty one sets nothing. */
static int set_written(chronik_config *config, const char *name, cnk_writer *value, chronik_error *err) {
    int rc = 0;

    cnk_write_u8(value, 0);
    if (value->error)
        rc = no_memory(err);
    else if (value->len > 1)
        rc = chronik_config_set(config, name, (const char *)value->data, err);

    cnk_writer_free(value);
    return rc;
}

static int set_number(chronik_config *config, const char *name, int number, chronik_error *err) {
    char text[16];

    snprintf(text, sizeof text, "%d", number);
    return chronik_config_set(config, name, text, err);
}

/* The other nodes advertise their own port in place of a fixed one. */
static int set_advertised(const fixture_options *o, int index, chronik_config *config, const char *name,
                          chronik_error *err) {
    const char *rest = chronik_config_get(config, name);
    cnk_writer value;

    cnk_writer_growing(&value, 0);
    for (const char *colon = strchr(rest, ':'); colon; colon = strchr(colon + 1, ':')) {
        char *end;
        const long port = strtol(colon + 1, &end, 10);

        for (const fixture_port *p = o->ports; p < o->ports + o->port_count; p++) {
            if (port == 0 || port != p->fixed || !strchr(", ", *end)) continue;

            cnk_write_bytes(&value, rest, (size_t)(colon - rest));
            cnk_putf(&value, ":%u", p->of_node[index]);
            rest = end;
            break;
        }
    }

    if (value.len > 0) cnk_put(&value, rest);
    return set_written(config, name, &value, err);
}

static int set_ports(const fixture_options *o, int index, chronik_config *config, chronik_error *err) {
    const bool keeps_list = !o->ports[0].listener[0] && directory_option_is_typed(config, "listeners");
    cnk_writer listeners;
    int rc = 0;

    cnk_writer_growing(&listeners, 0);
    if (keeps_list) cnk_put(&listeners, chronik_config_get(config, "listeners")); /* so it still outranks kafka.port */

    for (const fixture_port *p = o->ports; !rc && p < o->ports + o->port_count; p++) {
        if (!p->option)
            cnk_putf(&listeners, "%s%s://%s:%u", listeners.len ? "," : "", p->listener, p->host, p->of_node[index]);
        else if (index > 0 || !p->fixed) /* an error about a fixed port names the test's flag */
            rc = set_number(config, p->option, p->of_node[index], err);
    }

    if (!rc) rc = set_written(config, "listeners", &listeners, err);
    cnk_writer_free(&listeners);

    if (!rc && index > 0) rc = set_advertised(o, index, config, "advertised.addr", err);
    if (!rc && index > 0) rc = set_advertised(o, index, config, "advertised.listeners", err);
    return rc;
}

static int set_peers(const fixture_options *o, chronik_config *config, chronik_error *err) {
    const fixture_port *wal = o->ports;
    cnk_writer peers;

    while (!wal->option || strcmp(wal->option, "wal.port") != 0) wal++;
    const fixture_port *raft = wal + 1;

    cnk_writer_growing(&peers, 0);
    for (int i = 0; i < o->nodes; i++)
        cnk_putf(&peers, "%s%d@127.0.0.1:%u:%u:%u", i > 0 ? "," : "", o->first_id + i, o->ports[0].of_node[i],
                 wal->of_node[i], raft->of_node[i]);
    return set_written(config, "cluster.peers", &peers, err);
}

/* test.controls would lower these to 3. Tests that read the internal topics rely on the usual number, which costs no time. */
static int keep_internal_partitions(chronik_config *config, chronik_error *err) {
    static const char *const names[] = {"offsets.topic.num.partitions", "transaction.state.log.num.partitions",
                                        "share.coordinator.state.topic.num.partitions"};
    int rc = 0;

    for (size_t i = 0; !rc && i < sizeof names / sizeof *names; i++)
        if (is_default(config, names[i])) rc = set_number(config, names[i], number_of(config, names[i]), err);
    return rc;
}

static int set_own(const fixture_options *o, int index, chronik_config *config, chronik_error *err) {
    char directory[FIXTURE_PATH_BYTES];

    snprintf(directory, sizeof directory, "%s/node%d", o->directory, o->first_id + index);
    int rc = chronik_config_set(config, "data.dir", directory, err);
    if (!rc) rc = set_number(config, "node.id", o->first_id + index, err);
    if (!rc) rc = chronik_config_set(config, "admin.api.key", o->admin_key, err);
    if (!rc) rc = set_ports(o, index, config, err);
    if (!rc && o->nodes > 1 && !directory_option_is_typed(config, "cluster.peers")) rc = set_peers(o, config, err);
    if (!rc) rc = keep_internal_partitions(config, err);
    if (!rc && !directory_option_is_typed(config, "test.controls"))
        rc = chronik_config_set(config, "test.controls", "auto", err);
    return rc;
}

int fixture_options_config(const fixture_options *o, int index, chronik_error *err, chronik_config **ret_config) {
    chronik_config *config;
    if (chronik_config_new(&config)) return no_memory(err);

    int rc = load(o, config, err);
    if (!rc) rc = set_own(o, index, config, err);
    if (!rc) rc = chronik_config_load_kafka_env(config, NULL, err);
    if (!rc) rc = chronik_config_check(config, err);

    if (rc)
        chronik_config_free(config);
    else
        *ret_config = config;
    return rc;
}

/* ---- settling --------------------------------------------------------------------------------------------------- */

static int choose_key(fixture_options *o, const chronik_config *config, chronik_error *err) {
    const bool is_given = directory_option_is_typed(config, "admin.api.key");
    unsigned char bytes[KEY_BYTES];
    char text[2 * KEY_BYTES + 1];

    if (getentropy(bytes, sizeof bytes) != 0) return cnk_error(err, CHRONIK_EIO, errno, "cannot make an admin key");
    for (size_t i = 0; i < sizeof bytes; i++) snprintf(text + 2 * i, 3, "%02x", bytes[i]);

    o->admin_key = strdup(is_given ? chronik_config_get(config, "admin.api.key") : text);
    return o->admin_key ? 0 : no_memory(err);
}

static int check(const fixture_options *o, chronik_error *err) {
    chronik_config *config = NULL;
    const int rc = fixture_options_config(o, 0, err, &config);

    chronik_config_free(config);
    return rc;
}

static int check_own(const fixture_options *o, const chronik_config *config, chronik_error *err) {
    if (o->start_timeout_ms < 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "--start-timeout-ms takes a number from 1 on");

    if (directory_option_is_typed(config, "data.dir"))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s: a test's broker has a temporary directory; leave the option out, or set TMPDIR",
                         chronik_config_origin(config, "data.dir"));

    if (o->first_id > INT_MAX - (o->nodes - 1))
        return cnk_error(err, CHRONIK_EINVAL, 0, "node.id leaves no ids for the other nodes; give a lower one");
    return 0;
}

int fixture_options_settle(fixture_options *o, const char *directory, chronik_error *err) {
    chronik_config *config;
    if (chronik_config_new(&config)) return no_memory(err);

    o->directory = directory;
    int rc = leave_out_kafkas(o, err);
    if (!rc) rc = load(o, config, err);

    o->first_id = directory_option_is_typed(config, "node.id") ? number_of(config, "node.id") : 1;
    if (!rc) rc = check_own(o, config, err);
    if (!rc) rc = choose_key(o, config, err);

    if (!rc) plan_ports(o, config);
    if (!rc) rc = reserve_all(o, err);
    if (!rc) rc = check(o, err);

    chronik_config_free(config);
    return rc;
}

void fixture_options_free(fixture_options *o) {
    fixture_options_release_ports(o);
    free(o->words);
    free(o->admin_key);
}
