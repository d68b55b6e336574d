#include "properties.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "certificates.h"
#include "common/input.h"
#include "context.h"
#include "options.h"
#include "print.h"

enum { PROPERTIES_MAX = 256, TOKEN_BYTES_MAX = 65536 };

#define NO_BREAK_SPACE "\xc2\xa0"
#define TOKEN_PROPERTY "chronik.token.location"

ctl_security ctl_secure = {.mechanism = ""};
const char *ctl_jaas_file;
ctl_property *ctl_properties;
int ctl_property_count;

static struct { const char *brokers, *protocol, *jaas, *store_password, *key_store, *key_store_password; } said;
static const char *jaas_place; /* FILE:LINE, or -X */
static const char *misspelled; /* a sentence about a property whose name is nearly one of the login's; NULL: none */
static ctl_property *all;      /* as they were given */
static size_t all_count;

/* What a property is about. Those of Java and of librdkafka differ in a few names. */
static const struct {
    const char *name, **to;
} texts[] = {
    {"bootstrap.servers", &said.brokers},
    {"security.protocol", &said.protocol},
    {"sasl.mechanism", &ctl_secure.mechanism},
    {"sasl.mechanisms", &ctl_secure.mechanism},
    {"sasl.username", &ctl_secure.user},
    {"sasl.password", &ctl_secure.password},
    {"sasl.jaas.config", &said.jaas},
    {"ssl.truststore.location", &ctl_secure.ca},
    {"ssl.ca.location", &ctl_secure.ca},
    {"ssl.truststore.password", &said.store_password},
    {"ssl.keystore.location", &said.key_store},
    {"ssl.keystore.password", &said.key_store_password},
    {"ssl.certificate.location", &ctl_secure.certificate},
    {"ssl.key.location", &ctl_secure.key},
    {"ssl.key.password", &ctl_secure.key_password},
    {TOKEN_PROPERTY, &ctl_secure.token_file},
};

/* The sentence does not repeat the name: without a proper separator, the password is a part of it. */
static void note_if_misspelled(const char *name, const char *place) {
    static const char *const login[] = {"sasl.username", "sasl.password", "sasl.jaas.config"};
    const char *meant = ctl_nearest(name, login, sizeof login / sizeof *login);
    for (size_t i = 0; i < sizeof login / sizeof *login; i++)
        if (strcasestr(name, login[i])) meant = login[i];
    if (meant && !misspelled)
        misspelled = ctl_text("%s: the name of this property is not known; did you mean %s?%s", place, meant,
                              strstr(name, NO_BREAK_SPACE) ? " It has a no-break space" : "");
}

/* Nobody sees a blank at the end of a line. Only a password may really end with one. */
static const char *trimmed(const char *name, const char *value) {
    size_t len = strlen(value);
    if (strstr(name, "password")) return value;
    for (;;) {
        if (len >= 2 && memcmp(value + len - 2, NO_BREAK_SPACE, 2) == 0)
            len -= 2;
        else if (len > 0 && strchr(" \t\f", value[len - 1]))
            len--;
        else
            return ctl_text("%.*s", (int)len, value);
    }
}

/* place: FILE:LINE, or NULL for -X. */
static void set(const char *name, const char *value, const char *place) {
    const bool typed = !place;
    value = trimmed(name, value);
    all = realloc(all, (all_count + 1) * sizeof *all);
    if (!all) ctl_die(CTL_FAILED, "out of memory");
    all[all_count++] = (ctl_property){name, value, typed};
    if (typed) place = "-X";
    if (strcmp(name, "sasl.jaas.config") == 0) jaas_place = place;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (strcmp(texts[i].name, name) == 0) {
            *texts[i].to = value;
            return;
        }
    if (strcmp(name, "ssl.endpoint.identification.algorithm") == 0) {
        ctl_secure.any_name = strcasecmp(value, "https") != 0;
    } else if (strcmp(name, "enable.ssl.certificate.verification") == 0) {
        ctl_secure.any_certificate = strcasecmp(value, "false") == 0;
    } else {
        note_if_misspelled(name, place);
        if (ctl_property_count == PROPERTIES_MAX)
            ctl_die(CTL_USAGE, "there are more than %d properties", PROPERTIES_MAX);
        if (!ctl_properties) ctl_properties = ctl_alloc(PROPERTIES_MAX, sizeof *ctl_properties);
        ctl_properties[ctl_property_count++] = (ctl_property){name, value, typed};
    }
}

/* ---- files -------------------------------------------------------------------------------------------------------- */

/* A line as java.util.Properties reads it: `name = value`, with a colon or a blank as well; a backslash keeps what follows. */
static void read_line(char *line, const char *place, ctl_property_taker *take) {
    char *p = line + strspn(line, " \t\f"), *to = p, *name = p, *value = NULL;
    if (*p == '#' || *p == '!' || *p == '\0') return;
    for (; *p; p++) {
        if (!value && strchr("=: \t", *p)) {
            p += strspn(p, " \t");
            if (*p == '=' || *p == ':') p++;
            p += strspn(p, " \t");
            *to++ = '\0';
            value = to;
            if (!*p) break;
        }
        if (*p == '\\' && p[1]) p++;
        *to++ = *p;
    }
    *to = '\0';
    take(name, value ? value : "", place);
}

char *ctl_file_text(const char *path) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char *text = input_read(path, CNK_TEXT_WINDOWS_1252, &err);
    if (!text) ctl_die(CTL_USAGE, "%s", err.text);
    return text;
}

const char *ctl_token(void) {
    static _Thread_local char token[TOKEN_BYTES_MAX + 1];
    static const char *first; /* a pipe can be read only once */
    chronik_error err = CHRONIK_ERROR_INIT;
    struct stat st;
    const bool reads = !first || (stat(ctl_secure.token_file, &st) == 0 && S_ISREG(st.st_mode));
    char *text = reads ? input_read(ctl_secure.token_file, CNK_TEXT_WINDOWS_1252, &err) : NULL;
    if (!text && !first) ctl_die(CTL_USAGE, "%s", err.text);
    const char *line = text ? text : "";
    const size_t len = strspn(line, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.=");
    if (len <= TOKEN_BYTES_MAX && memchr(line, '.', len) && (!line[len] || line[len] == '\n'))
        snprintf(token, sizeof token, "%.*s", (int)len, line);
    free(text);
    if (!first && !token[0])
        ctl_die(CTL_USAGE, "%s: its first line is no token (JWT) of up to 64 KiB", ctl_secure.token_file);
    if (!first) first = ctl_text("%s", token);
    return token[0] ? token : first;
}

void ctl_properties_each(const char *path, ctl_property_taker *take) {
    char *whole = ctl_text("%s", "");
    const char *place = path;
    int number = 1;
    for (char *line = ctl_file_text(path), *next; *line; line = next, number++) {
        const size_t n = strcspn(line, "\n");
        size_t slashes = 0;
        next = line + n + (line[n] != '\0');
        while (slashes < n && line[n - 1 - slashes] == '\\') slashes++;
        line[n - slashes % 2] = '\0';
        if (!*whole) place = ctl_text("%s:%d", path, number);
        whole = ctl_text("%s%s", whole, *whole ? line + strspn(line, " \t") : line);
        if (slashes % 2) continue; /* goes on */
        read_line(whole, place, take);
        whole = ctl_text("%s", "");
    }
    if (*whole) read_line(whole, place, take);
}

/* ---- what follows from them --------------------------------------------------------------------------------------- */

/* The value of `name="…"` in a line for Java's login modules. */
static const char *jaas_value(const char *jaas, const char *name) {
    const size_t len = strlen(name);
    for (const char *p = jaas; (p = strstr(p, name)); p += len) {
        const char *value = p + len + strspn(p + len, " ");
        if ((p > jaas && !strchr(" \t", p[-1])) || *value != '=') continue;
        value += 1 + strspn(value + 1, " ");
        const char quote = *value == '"' || *value == '\'' ? *value++ : '\0';
        char *text = ctl_text("%s", value), *to = text;
        for (const char *from = value; *from && (quote ? *from != quote : !strchr(" ;", *from)); from++) {
            if (*from == '\\' && from[1]) from++;
            *to++ = *from;
        }
        *to = '\0';
        return text;
    }
    return NULL;
}

/* The text of the section KafkaClient on one line, without comments. */
static const char *jaas_section(const char *path) {
    char *text = ctl_file_text(path), *to = text, *section = NULL, quote = '\0';
    for (const char *p = text; *p && !(section && !quote && *p == '}'); p++) {
        const bool line = !quote && strncmp(p, "//", 2) == 0, block = !quote && strncmp(p, "/*", 2) == 0;
        if (line || block) p = strstr(p + 2, line ? "\n" : "*/");
        if (!p) break;
        p += block;
        if (!quote && !section && strncmp(p, "KafkaClient", 11) == 0) section = to;
        if (quote && *p == '\\' && p[1])
            *to++ = *p++;
        else if (quote ? *p == quote : *p == '"' || *p == '\'')
            quote = (char)(quote ? '\0' : *p);
        *to++ = (char)(block || (!quote && (unsigned char)*p < ' ') ? ' ' : *p);
    }
    *to = '\0';
    if (!section)
        ctl_die(CTL_USAGE, "%s has no section KafkaClient, and the properties have no sasl.jaas.config", path);
    return section;
}

static void follow_protocol(void) {
    static const struct {
        const char *name;
        bool tls, login;
    } protocols[] = {
        {"PLAINTEXT", false, false}, {"SSL", true, false}, {"SASL_PLAINTEXT", false, true}, {"SASL_SSL", true, true}};
    const bool login = ctl_secure.user != NULL;
    if (!said.protocol) { /* a login or a certificate says enough */
        ctl_secure.login = login;
        ctl_secure.tls = ctl_secure.ca || ctl_secure.certificate;
        return;
    }
    for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++)
        if (strcasecmp(protocols[i].name, said.protocol) == 0) {
            ctl_secure.tls = protocols[i].tls;
            ctl_secure.login = protocols[i].login;
            return;
        }
    ctl_die(CTL_USAGE, "security.protocol is %s, and not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", said.protocol);
}

/* Why a login that the properties seem to have is not whole. NULL: it is whole, or there is no sign of one. */
static const char *login_mistake(void) {
    if (ctl_secure.user && ctl_secure.password) return NULL;
    if (!said.jaas) return misspelled;
    return ctl_text("%s: sasl.jaas.config has no %s=\"…\" with a blank before it%s", jaas_place,
                    ctl_secure.user ? "password" : "username",
                    strstr(said.jaas, NO_BREAK_SPACE) ? "; replace its no-break spaces with blanks" : "");
}

static void follow_login(void) {
    static const char *const known[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"};
    const char *mistake = login_mistake();
    if (strcasecmp(ctl_secure.mechanism, "OAUTHBEARER") == 0 && ctl_secure.login)
        ctl_die(CTL_USAGE, "sasl.mechanism is OAUTHBEARER; name the token with --token-file FILE");
    if (mistake && ctl_secure.login) ctl_die(CTL_USAGE, "%s", mistake);
    if (mistake && !said.protocol) ctl_note("%s", mistake); /* the broker may need no login */
    if (!ctl_secure.login) return;
    if (!*ctl_secure.mechanism) ctl_secure.mechanism = "SCRAM-SHA-512";
    if (!ctl_secure.user || !ctl_secure.password)
        ctl_die(CTL_USAGE,
                "the broker wants a login: -X sasl.username=NAME -X sasl.password=PASSWORD, or both in a file "
                "for --command-config");
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (strcasecmp(known[i], ctl_secure.mechanism) == 0) {
            ctl_secure.mechanism = known[i];
            return;
        }
    ctl_die(CTL_USAGE, "sasl.mechanism is %s; chronik-ctl logs in with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512",
            ctl_secure.mechanism);
}

static void follow_token(void) {
    ctl_secure.login = true;
    ctl_secure.mechanism = "OAUTHBEARER";
    ctl_secure.user = ctl_text("the token in %s", ctl_secure.token_file);
    ctl_token();
}

void ctl_properties_read(ctl *c) {
    const char *file = ctl_value(c, CTL_COMMAND_CONFIG), *typed;
    c->names_broker = ctl_context_is_typed(c);
    c->context = ctl_context_chosen(c);
    if (c->context) ctl_properties_each(ctl_context_file(c->context), set);
    if (!file && !c->context) file = getenv("CHRONIK_COMMAND_CONFIG");
    if (file && *file) ctl_properties_each(file, set);
    for (int it = 0; (typed = ctl_next(c, CTL_PROPERTY, &it));) {
        const char *equals = strchr(typed, '=');
        if (!equals || equals == typed) ctl_die(CTL_USAGE, "-X takes NAME=VALUE, and not '%s'", typed);
        set(ctl_text("%.*s", (int)(equals - typed), typed), equals + 1, NULL);
    }
    bool has_brokers = false; /* -b is stronger, variables are weaker */
    for (int i = 0; i < c->given_count; i++) has_brokers |= c->given[i].option == CTL_BROKERS;
    if (said.brokers && !has_brokers) c->given[c->given_count++] = (struct ctl_given){CTL_BROKERS, said.brokers};
    if (!said.jaas && !ctl_secure.user && ctl_jaas_file && said.protocol && strcasestr(said.protocol, "SASL"))
        said.jaas = jaas_section(jaas_place = ctl_jaas_file);
    if (said.jaas && !ctl_secure.user) ctl_secure.user = jaas_value(said.jaas, "username");
    if (said.jaas && !ctl_secure.password) ctl_secure.password = jaas_value(said.jaas, "password");
    follow_protocol();
    if (ctl_value(c, CTL_TOKEN_FILE)) set(TOKEN_PROPERTY, ctl_value(c, CTL_TOKEN_FILE), NULL);
    if (ctl_secure.token_file)
        follow_token();
    else
        follow_login();
    if (!ctl_secure.tls) return;
    if (ctl_secure.ca) ctl_secure.ca = ctl_pem_read(ctl_secure.ca, said.store_password, true);
    if (said.key_store) ctl_secure.certificate = ctl_secure.key = said.key_store;
    if (!ctl_secure.certificate) return;
    const char *password = said.key_store ? said.key_store_password : NULL;
    const char *key = ctl_secure.key ? ctl_secure.key : ctl_secure.certificate;
    ctl_secure.key = ctl_pem_read(key, password, false);
    ctl_secure.certificate = ctl_pem_read(ctl_secure.certificate, password, false);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static const char *escaped(const char *text, const char *special) {
    char *out = ctl_alloc(strlen(text) + 1, 2), *to = out;
    if (strpbrk(text, "\r\n")) ctl_die(CTL_USAGE, "a property with a line break cannot be saved");
    for (const char *p = text; *p; *to++ = *p++)
        if (strchr(special, *p) || (p == text && strchr(" \t", *p))) *to++ = '\\';
    return out;
}

const char *ctl_properties_text(const ctl *c) {
    const char *text = ctl_text(CTL_BROKERS_LINE "%s\n", escaped(ctl_value(c, CTL_BROKERS), "\\"));
    char *here = getcwd(NULL, 0);
    for (size_t i = 0; i < all_count; i++) {
        const char *name = all[i].name, *value = all[i].value;
        if (strcmp(name, "bootstrap.servers") == 0) continue;
        if (here && strstr(name, ".location") && *value && *value != '/') value = ctl_text("%s/%s", here, value);
        text = ctl_text("%s%s=%s\n", text, escaped(name, "\\=: \t"), escaped(value, "\\"));
    }
    free(here);
    return text;
}

void ctl_file_write(const char *path, const char *text) {
    char *temporary = ctl_text("%s.XXXXXX", path);
    struct stat st;
    if (lstat(path, &st) == 0 && !S_ISREG(st.st_mode)) ctl_die(CTL_FAILED, "%s is not a regular file", path);
    const int fd = mkstemp(temporary);
    if (fd >= 0 && dprintf(fd, "%s", text) >= 0 && fsync(fd) == 0 && close(fd) == 0 && rename(temporary, path) == 0)
        return;
    const int error = errno;
    if (fd >= 0) unlink(temporary);
    ctl_die(CTL_FAILED, "%s cannot be written: %s", path, strerror(error));
}
