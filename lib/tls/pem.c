/* See pem.h. */
#include "tls/pem.h"

#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/port.h"

#define DASHES "-----"
#define JKS_MAGIC 0xfeedfeedu
#define JCEKS_MAGIC 0xcecececeu

enum { LINE_CHARACTERS = 64, DER_SEQUENCE = 0x30, DER_LONG = 0x80 };

int cnk_tls_pem_of_store(cnk_text file, const char *password, chronik_error *err, char **ret_pem) {
    const uint32_t magic = file.len >= 4 ? cnk_load_be32((const uint8_t *)file.p) : 0;
    if (magic == JKS_MAGIC || magic == JCEKS_MAGIC)
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "JKS is not read; convert the file: keytool -importkeystore -srckeystore FILE -destkeystore "
                         "k.p12 -deststoretype PKCS12 && openssl pkcs12 -in k.p12 -nodes -out k.pem");
    if (magic >> 24 == DER_SEQUENCE && (magic >> 16 & DER_LONG))
        return cnk_tls_pem_of_pkcs12(file, password, err, ret_pem);
    char *pem = cnk_calloc(1, file.len + 1);
    if (!pem) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    memcpy(pem, file.p, file.len);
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
