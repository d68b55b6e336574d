/* A JKS or PKCS #12 file, as a keystore and as a truststore. The corpus has the password "secret". Without the store's password, a JKS
 * file's integrity is not checked, so changed files get further. */
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/tls/store.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const cnk_tls_store_options ways[] = {{.password = "secret", .key_password = ""},
                                                 {.password = "", .key_password = "secret"},
                                                 {.password = "", .key_password = "", .trust = true}};
    const cnk_text file = {(const char *)data, size};
    for (size_t i = 0; cnk_tls_is_store(file) && i < sizeof ways / sizeof *ways; i++) {
        chronik_error err = CHRONIK_ERROR_INIT;
        char *pem = NULL;
        const int rc = cnk_tls_store_read(file, &ways[i], &err, &pem);
        CNK_ASSERT(rc ? rc < 0 && err.text[0] && !pem : !pem[0] || strncmp(pem, "-----BEGIN CERTIFICATE", 22) == 0);
        CNK_ASSERT(rc || !ways[i].trust || !strstr(pem, "PRIVATE KEY"));
        cnk_free(pem);
    }
    return 0;
}
