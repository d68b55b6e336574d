/* Chooses the tool, parses its flags as Java's JOpt Simple does, and connects. */
#include "front.h"

#include <errno.h>
#include <regex.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <librdkafka/rdkafka.h>

#include "ctl/client.h"
#include "ctl/print.h"
#include "ctl/properties.h"
#include "tools.h"

#define KAFKA_VERSION "4.4.0" /* of the tools that the fronts follow */

enum { API_TIMEOUT_MS = 60000, ONE_TRY_MS = 5000 };

static const front_tool *const tools[] = {
    &front_topics,          &front_configs,          &front_api_versions,     &front_acls,
    &front_consumer_groups, &front_console_producer, &front_console_consumer,
};

static const front_flag common_flags[] = {
    {"bootstrap-server", "HOST:PORT", "The brokers to connect to, with commas between them."},
    {"command-config", "FILE", "Client properties, such as those of a login and of TLS."},
    {"help", NULL, "Prints this text."},
    {"version", NULL, "Prints the version of Kafka whose tool this one follows."},
    {0},
};

static const front_tool *tool;
static struct given { const char *name, *value; } * given;
static int given_count;
static const char *arguments = "", *first_call;
static ctl client;

/* ---- failures ----------------------------------------------------------------------------------------------------- */

static _Noreturn void leave(void) {
    if (ctl_last_note) ctl_note("%s", ctl_last_note);
    fflush(stdout);
    _exit(1); /* as ctl_die */
}

static void print_flags(const front_flag *flags) {
    for (const front_flag *f = flags; f->name; f++)
        if (f->doc) fprintf(stderr, "%-40s %s\n", ctl_text("--%s %s", f->name, f->unit ? f->unit : ""), f->doc);
}

void front_usage(const char *format, ...) {
    va_list args;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "\n%-40s Description\n%-40s -----------\n", "Option", "------");
    print_flags(tool->flags);
    print_flags(common_flags);
    leave();
}

void front_throw(const char *exception, const char *format, ...) {
    char *message = NULL;
    va_list args;
    va_start(args, format);
    const int len = vasprintf(&message, format, args);
    va_end(args);
    if (len < 0) leave();
    if (tool->complain)
        tool->complain(exception, message);
    else
        fprintf(stderr, "%s: %s\n", exception, message);
    leave();
}

void front_check(int error, const char *message) {
    if (error) front_throw(front_exception(error), "%s", front_message(error, message));
}

static void on_failure(int error, const char *text) {
    if (error != RD_KAFKA_RESP_ERR__TIMED_OUT) front_check(error, text);
    text = front_replaced(front_replaced(text, "-X ", ""), "--timeout", "default.api.timeout.ms"); /* ctl's own flags */
    if (!error) front_throw("org.apache.kafka.common.KafkaException", "%s", text);
    ctl_last_note = ctl_text("%s", text);
    front_throw(front_exception(RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT),
                "Timed out waiting for a node assignment. Call: %s", first_call ? first_call : "metadata");
}

/* ---- flags -------------------------------------------------------------------------------------------------------- */

const char *front_next(const char *flag, int *it) {
    while (*it < given_count)
        if (strcmp(given[(*it)++].name, flag) == 0) return given[*it - 1].value;
    return NULL;
}

bool front_has(const char *flag) { return front_next(flag, &(int){0}) != NULL; }

const char *front_value(const char *flag) {
    int it = 0;
    const char *value = front_next(flag, &it);
    if (front_next(flag, &it))
        front_throw("joptsimple.MultipleArgumentsForOptionException",
                    "Found multiple arguments for option %s, but you asked for only one", flag);
    return value;
}

int64_t front_number(const char *flag, int64_t fallback) {
    const char *text = front_value(flag);
    char *end;
    if (!text) return fallback;
    errno = 0;
    const int64_t number = strtoll(text, &end, 10);
    if (errno || end == text || *end)
        front_throw("joptsimple.OptionArgumentConversionException", "Cannot parse argument '%s' of option %s", text,
                    flag);
    return number;
}

/* The next of these flags that is given, or NULL. *rest moves on. */
static const char *next_given(char **rest) {
    for (const char *flag; (flag = strsep(rest, " "));)
        if (front_has(flag)) return flag;
    return NULL;
}

int front_count(const char *flags) {
    int count = 0;
    for (char *rest = ctl_text("%s", flags); next_given(&rest);) count++;
    return count;
}

const char *front_arguments(void) { return arguments; }

void front_require(const char *flag) {
    if (!front_has(flag)) front_usage("Missing required argument \"[%s]\"", flag);
}

void front_exclude(const char *flag, const char *others) {
    const char *other = next_given(&(char *){ctl_text("%s", others)});
    if (other && front_has(flag)) front_usage("Option \"[%s]\" can't be used with option \"[%s]\"", flag, other);
}

static const front_flag *flag_among(const front_flag *flags, const char *name) {
    for (const front_flag *f = flags; f->name; f++)
        if (strcmp(f->name, name) == 0) return f;
    return NULL;
}

static const front_flag *flag_of(const char *name) {
    const front_flag *f = flag_among(tool->flags, name);
    if (!f) f = flag_among(common_flags, name);
    if (f && f->doc) return f;
    if (f)
        fprintf(stderr, "Chronik's %s lacks the option --%s; see chronik-kafka-tools(1)\n", tool->name, name);
    else
        fprintf(stderr, "%s is not a recognized option\n", name);
    if (strcmp(name, "zookeeper") == 0)
        ctl_note("there is no ZooKeeper, as in Kafka 4. Name a broker instead: --bootstrap-server HOST:PORT");
    leave();
}

/* One dash does as well as two. Words that are no flags are ignored. */
static void parse(int argc, char **argv) {
    given = ctl_alloc((size_t)argc, sizeof *given);
    for (int i = 0; i < argc; i++) arguments = ctl_text("%s%s%s", arguments, i ? " " : "", argv[i]);
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (argv[i][0] != '-' || !argv[i][1]) continue;
        char *value = ctl_text("%s", argv[i] + 1 + (argv[i][1] == '-'));
        const front_flag *f = flag_of(strsep(&value, "="));
        if (f->unit && f->unit[0] == '[' && !value && (i + 1 == argc || argv[i + 1][0] == '-'))
            value = ctl_text("%s", "");
        if (f->unit && !value && i + 1 == argc) {
            fprintf(stderr, "Option %s requires an argument\n", f->name);
            leave();
        }
        given[given_count++] = (struct given){f->name, !f->unit ? "" : value ? value : argv[++i]};
    }
}

/* ---- the broker --------------------------------------------------------------------------------------------------- */

static void give(ctl_option option, const char *value) {
    client.given = realloc(client.given, (size_t)(client.given_count + 2) * sizeof *client.given); /* ctl adds one */
    if (!client.given) ctl_die(CTL_FAILED, "out of memory");
    client.given[client.given_count++] = (struct ctl_given){option, value};
}

void front_property(const char *name_equals_value) { give(CTL_PROPERTY, name_equals_value); }

static int property_ms(const char *name, int fallback) {
    for (int i = ctl_property_count - 1; i >= 0; i--) {
        if (strcmp(ctl_properties[i].name, name) != 0) continue;
        char *end;
        const long long ms = strtoll(ctl_properties[i].value, &end, 10);
        if (end == ctl_properties[i].value || *end || ms < 0 || ms > INT32_MAX)
            front_throw("org.apache.kafka.common.config.ConfigException",
                        "Invalid value %s for configuration %s: Not a number of type INT", ctl_properties[i].value,
                        name);
        return (int)ms;
    }
    return fallback;
}

static const char *jaas_file(void) {
    static const char flag[] = "-Djava.security.auth.login.config=";
    const char *options = getenv("KAFKA_OPTS"), *path = options ? strstr(options, flag) : NULL;
    if (!path) return NULL;
    path += strlen(flag);
    path += *path == '=';
    return ctl_text("%.*s", (int)strcspn(path, " \t\n"), path);
}

/* Java ignores a listener's name before an address, and takes an address without a host for this machine. */
static const char *with_hosts(const char *addresses) {
    const char *all = "";
    for (char *rest = ctl_text("%s", addresses); rest;) {
        const char *address = front_trimmed(strsep(&rest, ","));
        if (strstr(address, "://")) address = strstr(address, "://") + strlen("://");
        const bool bare = address[0] == ':' && address[1] != ':';
        all = ctl_text("%s%s%s%s", all, bare ? "localhost" : "", address, rest ? "," : "");
    }
    return all;
}

const ctl *front_connect(const char *file, const char *call) {
    if (!file) file = front_value("command-config");
    if (front_has("bootstrap-server")) give(CTL_BROKERS, front_value("bootstrap-server"));
    give(CTL_COMMAND_CONFIG, file ? file : "");
    first_call = call;
    ctl_jaas_file = jaas_file();
    ctl_asks_first_node = true;
    ctl_properties_read(&client);
    for (struct ctl_given *g = client.given; g < client.given + client.given_count; g++)
        if (g->option == CTL_BROKERS) g->value = with_hosts(g->value);
    const int request_ms = property_ms("request.timeout.ms", ONE_TRY_MS);
    if (!call) give(CTL_TIMEOUT, ctl_text("%d", request_ms < 1000 ? 1 : request_ms / 1000));
    ctl_client_init(&client);
    if (call)
        ctl_client_wait(
            property_ms("default.api.timeout.ms", request_ms > API_TIMEOUT_MS ? request_ms : API_TIMEOUT_MS));
    return &client;
}

/* Java's expression in POSIX's form. That form has no (?…) but (?:…), and regcomp refuses the others. */
static char *posix_pattern(const char *java) {
    static const char letters[] = "dws", *const classes[] = {"0-9", "[:alnum:]_", "[:space:]"};
    char *out = ctl_alloc(strlen(java) + 1, 8), *to = out;
    bool in_set = false, dash = false;
    for (const char *p = java; *p; p++) {
        const char *letter = *p == '\\' && p[1] ? strchr(letters, p[1]) : NULL;
        if (letter) {
            to += sprintf(to, in_set ? "%s" : "[%s]", classes[letter - letters]);
            p++;
        } else if (*p == '\\' && p[1]) {
            if (!strchr(".-_*+?()|{}$/", *++p)) return NULL;
            dash |= in_set && *p == '-'; /* it stands for itself only at the end of a set */
            if (!in_set || *p != '-') to += sprintf(to, in_set ? "%c" : "[%c]", *p);
        } else if (in_set && (*p == '[' || *p == '&')) {
            return NULL;
        } else if (!in_set && strchr("*+?}", *p) && p[1] == '+') {
            return NULL; /* possessive */
        } else {
            if (in_set && *p == ']' && dash) *to++ = '-';
            if (*p == '[' || *p == ']') in_set = *p == '[', dash = false;
            if (*p != ' ') *to++ = (char)(*p == ',' ? '|' : *p);
            if (!in_set && strncmp(p, "(?:", 3) == 0)
                p += 2;
            else if (!in_set && strchr("*+?}", *p) && p[1] == '?')
                p++; /* a reluctant quantifier matches the same whole names */
        }
    }
    return out;
}

bool front_matches(const char *pattern, const char *name) {
    static const char *compiled;
    static regex_t expression;
    regmatch_t found;
    if (compiled != pattern) {
        const char *start = pattern + strspn(pattern, "\"'");
        int len = (int)strlen(start);
        while (len > 0 && strchr("\"'", start[len - 1])) len--;
        const char *posix = posix_pattern(ctl_text("%.*s", len, start));
        if (compiled) regfree(&expression);
        if (!posix || regcomp(&expression, posix, REG_EXTENDED)) {
            ctl_last_note = ctl_text("chronik-kafka-tools(1) lists the forms that a pattern may have");
            front_throw("java.lang.RuntimeException", "%s is an invalid regex.", pattern);
        }
        compiled = pattern;
    }
    return regexec(&expression, name, 1, &found, 0) == 0 && found.rm_so == 0 && !name[found.rm_eo];
}

/* ---- the program -------------------------------------------------------------------------------------------------- */

static const front_tool *tool_of(const char *path) {
    const char *name = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    for (size_t i = 0; i < sizeof tools / sizeof tools[0]; i++) {
        const size_t len = strlen(tools[i]->name);
        if (strncmp(name, tools[i]->name, len) == 0 && (!name[len] || strcmp(name + len, ".sh") == 0)) return tools[i];
    }
    return NULL;
}

bool front_main(int argc, char **argv, int *ret_code) {
    int first = 0;
    if (argc == 2 && strcmp(argv[1], "kafka-tools") == 0) {
        for (size_t i = 0; i < sizeof tools / sizeof tools[0]; i++) puts(tools[i]->name);
        *ret_code = CTL_OK;
        return true;
    }
    while (!tool && first < 2 && first < argc) tool = tool_of(argv[first++]);
    if (!tool) return false;
    ctl_on_failure = on_failure;
    parse(argc - first, argv + first);
    if (argc == first || front_has("help")) front_usage("%s", tool->doc);
    if (front_has("version")) puts(KAFKA_VERSION);
    *ret_code = front_has("version") ? CTL_OK : tool->run();
    return true;
}
