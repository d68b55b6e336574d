/* Configuration: byte 0 picks the source: a file, a command line, an environment (words that end with NUL), or a file that is
 * called server.properties. What is refused comes with a sentence; what is taken can be shown, and read again from what is
 * shown. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/conf/conf.h"
#include "platform/conf/image.h"
#include "platform/conf/pattern.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WORDS_MAX = 64 };

static int words_of(char *text, size_t size, char **words) {
    int count = 0;
    for (size_t at = 0; at < size && count < WORDS_MAX; at += strlen(text + at) + 1) words[count++] = text + at;
    words[count] = NULL;
    return count;
}

/* Any answer will do, if a directory always gets the same. */
static cnk_conf_sight look(const char *dir) {
    const size_t len = strlen(dir);
    return (cnk_conf_sight){.node = len % 16 == 1, .kafka = len % 3 == 0, .writable = len % 5 != 0};
}

static void check_shown(const cnk_conf *conf) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_conf *again;
    char text[8192], same[8192];
    CNK_ASSERT(cnk_conf_new(&again) == 0);
    for (size_t i = 0; i < CNK_CONF_COUNT; i++) {
        const cnk_conf_option *o = cnk_conf_option_at(i);
        if (cnk_conf_source_of(conf, o->id) == CNK_CONF_FROM_DEFAULT) continue;
        CNK_ASSERT(cnk_conf_format(conf, o->id, text, sizeof text) >= 0);
        CNK_ASSERT(cnk_conf_set(again, o->name, text, CNK_CONF_FROM_PROGRAM, NULL, &err) == 0);
        CNK_ASSERT(cnk_conf_int(again, o->id) == cnk_conf_int(conf, o->id));
        CNK_ASSERT(cnk_conf_format(again, o->id, same, sizeof same) >= 0 && strcmp(text, same) == 0);
    }
    cnk_conf_free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_conf *conf, *copy;
    char *words[WORDS_MAX + 1];
    if (size == 0) return 0;
    int64_t limit = 0;
    (void)cnk_conf_address_limit((cnk_text){(const char *)data, size}, "127.0.0.1", &limit, &err);
    CNK_ASSERT(limit >= 0 && limit <= INT32_MAX);
    err = (chronik_error)CHRONIK_ERROR_INIT;
    char *text = malloc(size);
    CNK_ASSERT(text != NULL && cnk_conf_new(&conf) == 0);
    memcpy(text, data + 1, size - 1);
    text[size - 1] = '\0'; /* a file has none at its end: its length is given */
    int rc, count = data[0] % 4 % 3 ? words_of(text, size, words) : 0;
    if (data[0] % 4 % 3 == 0)
        rc = cnk_conf_load_file(conf, text, size - 1, data[0] % 4 ? "server.properties" : "file", &err);
    else if (data[0] % 4 == 1)
        rc = cnk_conf_load_args(conf, count, words, &err, &count);
    else
        rc = cnk_conf_load_env(conf, words, &err);
    if (rc == 0 && data[0] % 4 == 2) { /* the next bits describe the data directory, and the last word has the mounts */
        const cnk_conf_container container = {count ? words[count - 1] : "", look};
        const cnk_conf_directory directory = {data[0] & 4, data[0] & 8, data[0] & 16, 1, NULL};
        rc = cnk_conf_choose_volume(conf, words, &container, &err);
        if (rc == 0) rc = cnk_conf_load_image(conf, words, &directory, &err);
    }
    CNK_ASSERT(rc == 0 || err.text[0] || rc == CHRONIK_ENOMEM);
    if (rc == 0) {
        check_shown(conf);
        CNK_ASSERT(cnk_conf_check(conf, &err) == 0 || err.text[0]);
        CNK_ASSERT(cnk_conf_copy(conf, &copy) == 0);
        CNK_ASSERT(cnk_conf_pattern_apply(copy, "pod-2", &err) == 0 || err.text[0]);
        cnk_conf_free(copy);
    }
    cnk_conf_free(conf);
    free(text);
    return 0;
}
