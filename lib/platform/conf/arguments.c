/* See arguments.h. This runs before any program has parsed its words, so it goes by their form alone:
 *
 *     --NAME VALUE    --NAME=VALUE    -XNAME=VALUE    a=b,NAME=VALUE    scheme://login@host
 *
 * The table of options says whether a NAME is secret. Other names, such as a client's properties, are judged by their end.
 * Every word keeps its place and its length, so the hidden arguments still parse: the image's health check needs that. */
#include "platform/conf/arguments.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/mem.h"
#include "platform/conf/internal.h"
#include "platform/conf/scope.h"

static bool sounds_secret(const char *name) {
    static const char *const ends[] = {"password",   "passwords",   "passphrase",        "secret",
                                       "secret.key", "token",       "key.pem",           "keystore.key",
                                       "user.info",  "jaas.config", "oauthbearer.config"};
    char folded[CNK_CONF_NAME_BYTES];
    if (!cnk_conf_fold(name, folded)) return false;

    const size_t len = strlen(folded);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (len >= strlen(ends[i]) && strcmp(folded + len - strlen(ends[i]), ends[i]) == 0) return true;
    return false;
}

static bool is_secret(const char *name, size_t name_len, const char *value) {
    char text[CNK_CONF_NAME_BYTES], scope[CNK_CONF_SCOPE_BYTES];
    if (name_len >= sizeof text) return false;
    snprintf(text, sizeof text, "%.*s", (int)name_len, name);

    const cnk_conf_option *o = cnk_conf_option_find(text);
    if (!o) o = cnk_conf_scope_split(text, scope);
    if (!o) return sounds_secret(text);

    /* A URL's query may be a signature. */
    return (o->flags & CNK_CONF_SECRET) || cnk_conf_is_key(o, value) || (strstr(value, "://") && strchr(value, '?'));
}

/* Returns where the word's secret begins, or NULL. It reaches to the end of the word. */
static const char *secret_in(const char *before, const char *word) {
    if (before[0] == '-' && !strchr(before, '=') && is_secret(before, strlen(before), word)) return word;

    const char *url = strstr(word, "://"), *login = url && cnk_conf_url_has_login(url) ? url + strlen("://") : NULL;
    for (const char *equals = word; (equals = strchr(equals, '=')) && !(login && login < equals); equals++) {
        const char *name = equals;
        while (name > word && (isalnum((unsigned char)name[-1]) || strchr("._-", name[-1]))) name--;

        if (strncmp(name, "-X", 2) == 0) name += 2;
        if (is_secret(name, (size_t)(equals - name), equals + 1)) return equals + 1;
    }
    return login;
}

char *cnk_conf_arguments_hide(int argc, char **argv) {
    size_t size = 1;
    for (int i = 1; i < argc; i++) size += strlen(argv[i]) + 1;

    char *copies = cnk_malloc(size), *next = copies;
    for (int i = 1; copies && i < argc; i++) {
        char *word = argv[i];
        const char *secret = secret_in(argv[i - 1], word);
        if (!secret) continue;

        const size_t len = strlen(word), kept = (size_t)(secret - word);
        argv[i] = memcpy(next, word, len + 1);
        next += len + 1;
        memset(word + kept, '*', len - kept);
    }
    return copies;
}
