/* See pem.h. */
#include "platform/tls/pem.h"

#include <string.h>

#include <mbedtls/platform_util.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/port.h"

#define DASHES "-----"

enum { LINE_CHARACTERS = 64, DER_SEQUENCE = 0x30 };

/* OpenSSL reads rarer forms of PKCS #12, such as BER, but drops Java's marks of trust. */
static int read_store(cnk_text file, const cnk_tls_store_options *options, chronik_error *err, char **ret_pem) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_tls_store_read(file, options, &why, ret_pem);
    if (rc == 0) return 0;
    if ((rc == CHRONIK_EINVAL || rc == CHRONIK_EUNSUPPORTED) && file.p[0] == DER_SEQUENCE &&
        cnk_tls_pem_of_pkcs12(file, options->password, NULL, ret_pem) == 0)
        return 0;
    return cnk_error(err, rc, 0, "%s", why.text);
}

int cnk_tls_pem_of_store(cnk_text file, const cnk_tls_store_options *options, chronik_error *err, char **ret_pem) {
    char *pem = NULL;
    int rc = 0;
    if (cnk_tls_is_store(file))
        rc = read_store(file, options, err, &pem);
    else if ((pem = cnk_calloc(1, file.len + 1)) != NULL)
        memcpy(pem, file.p, file.len);
    else
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!pem) return rc;

    rc = cnk_tls_store_check_pem(pem, options, err);
    if (rc) {
        mbedtls_platform_zeroize(pem, strlen(pem));
        cnk_free(pem);
        return rc;
    }
    *ret_pem = pem;
    return 0;
}

/* The length of -----LABEL----- at p; 0: there is none. */
static size_t boundary_at(const char *p) {
    const size_t dashes = strlen(DASHES);
    const char *end = strncmp(p, DASHES, dashes) == 0 ? strstr(p + dashes, DASHES) : NULL;
    return end ? (size_t)(end - p) + dashes : 0;
}

char *cnk_tls_pem_of_property(const char *text) {
    char *pem = cnk_calloc(2, strlen(text) + 1), *to = pem;
    size_t column = 0;
    while (pem && *text) {
        const size_t boundary = boundary_at(text);
        if (column == LINE_CHARACTERS || (boundary && column)) {
            *to++ = '\n';
            column = 0;
        }
        if (boundary) {
            to = cnk_mempcpy(to, text, boundary);
            *to++ = '\n';
            text += boundary;
        } else if (strchr(" \t\r\n\\", *text)) {
            text += text[0] == '\\' && (text[1] == 'n' || text[1] == 'r') ? 2 : 1;
        } else {
            *to++ = *text++;
            column++;
        }
    }
    return pem;
}
