/* A listener's secrets. The text up to the first NUL is read as a JAAS line and file, as PEM in a property, and as a value with references.
 * The bytes behind it are the file that the references name. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/conf/jaas.h"
#include "platform/conf/references.h"
#include "platform/tls/pem.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int read_file(void *arg, const char *path, chronik_error *err, char **ret_bytes, size_t *ret_len) {
    const cnk_text *file = arg;
    (void)path;
    (void)err;
    *ret_bytes = cnk_memdup(file->p, file->len + 1);
    *ret_len = file->len;
    return *ret_bytes ? 0 : CHRONIK_ENOMEM;
}

static void resolve(const char *text, cnk_text file) {
    const cnk_conf_option *o = cnk_conf_option_at(CNK_CONF_SSL_KEY_PASSWORD);
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_conf *conf;
    CNK_ASSERT(cnk_conf_new(&conf) == 0);
    if (cnk_conf_set(conf, o->name, text, CNK_CONF_FROM_PROGRAM, NULL, NULL) == 0) {
        const int rc = cnk_conf_resolve(conf, o->id, read_file, &file, &err);
        const char *value = cnk_conf_text(conf, o->id);
        CNK_ASSERT(rc ? err.text[0] && strcmp(value, text) == 0 : (int64_t)strlen(value) <= o->max);
    }
    cnk_conf_free(conf);
}

/* The line that a file gives is well formed, unless a password has an escaped NUL. */
static void read_jaas_file(const char *text) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char *line = NULL;
    if (cnk_conf_jaas_line_of_file(text, "file", "OUT", &err, &line) != 0) {
        CNK_ASSERT(err.text[0] && !line);
        return;
    }
    char *users = malloc(2 * strlen(line) + 1);
    CNK_ASSERT(users && !strstr(line, "${"));
    CNK_ASSERT(cnk_conf_jaas_users(line, "line", &err, users) ? strstr(line, "\\0") != NULL : users[0] == ',');
    free(users);
    cnk_free(line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char *text = calloc(1, size + 2);
    CNK_ASSERT(text != NULL);
    if (size) memcpy(text, data, size);
    const size_t len = strlen(text);
    char *users = malloc(2 * len + 1), *pem = cnk_tls_pem_of_property(text);
    CNK_ASSERT(users && pem && strlen(pem) <= 2 * len);
    CNK_ASSERT(cnk_conf_jaas_users(text, "line", &err, users) ? err.text[0] != 0 : strlen(users) <= 2 * len);
    read_jaas_file(text);
    resolve(text, (cnk_text){text + len + 1, len < size ? size - len - 1 : 0});
    cnk_free(pem);
    free(users);
    free(text);
    return 0;
}
