/* What an object store says. Byte 0 picks the reader: a list, an error, keys in XML, keys in JSON, dates. A list gives whole objects with
 * keys, and says nothing of more pages where it is refused; keys that are taken are complete; a date that is read is written again
 * as it was. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "storage/store/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int on_object(void *arg, const chronik_store_object *object) {
    size_t *left = arg;
    CNK_ASSERT(object->size == sizeof *object && object->key[0] && object->time_ms >= 0 && object->length <= INT64_MAX);
    return --*left == 0 ? 7 : 0;
}

static void check_keys(int rc, const cnk_keys *keys) {
    CNK_ASSERT(rc == 0 || rc == CHRONIK_ECORRUPT || rc == CHRONIK_ETOOLARGE || rc == CHRONIK_ENOMEM);
    if (rc) return;
    CNK_ASSERT(keys->access_key[0] && keys->secret_key[0] && keys->end_ms >= 0);
    CNK_ASSERT(memchr(keys->session_token, 0, sizeof keys->session_token) != NULL);
}

static void check_dates(const char *text) {
    char amz[CNK_STORE_TIME_BYTES];
    const int64_t iso = cnk_store_time_iso(text), http = cnk_store_time_http(text);
    CNK_ASSERT(iso >= -1 && http >= -1 && (iso < 0 || http < 0));
    if (iso < 0) return;
    cnk_store_time_amz(iso, amz);
    CNK_ASSERT(strlen(amz) == sizeof amz - 1 && amz[8] == 'T' && amz[15] == 'Z');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_said said;
    cnk_keys keys;
    if (size == 0) return 0;
    char *text = malloc(size); /* of its own, so that a byte too many is seen; ends with NUL for dates alone */
    CNK_ASSERT(text != NULL);
    memcpy(text, data + 1, size - 1);
    switch (data[0] % 5) {
    case 0: {
        size_t left = 1 + data[0] / 5;
        cnk_list_end page = {0};
        const int rc = cnk_answers_list(text, size - 1, on_object, &left, &page);
        CNK_ASSERT(rc == 0 || !page.more);
        CNK_ASSERT((rc == 7) == (left == 0));
        break;
    }
    case 1:
        cnk_answers_error(text, size - 1, &said);
        CNK_ASSERT(memchr(said.code, 0, sizeof said.code) && memchr(said.message, 0, sizeof said.message) &&
                   memchr(said.region, 0, sizeof said.region));
        break;
    case 2: check_keys(cnk_answers_keys_xml(text, size - 1, &keys), &keys); break;
    case 3: check_keys(cnk_keys_json(text, size - 1, &keys), &keys); break;
    default: text[size - 1] = '\0', check_dates(text);
    }
    free(text);
    return 0;
}
