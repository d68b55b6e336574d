/* What the readers of JKS and PKCS #12 share. Private to tls. */
#ifndef CNK_TLS_STORE_ENTRIES_H
#define CNK_TLS_STORE_ENTRIES_H

#include "platform/tls/store.h"

#define CNK_TLS_CONVERT                                                                                                \
    "convert the file: keytool -importkeystore -srckeystore FILE -destkeystore k.p12 -deststoretype PKCS12"

enum { CNK_TLS_WRONG_PASSWORD = 1 }; /* a result beside the errors */
enum { CNK_TLS_ENTRIES_MAX = 4096, CNK_TLS_PASSWORD_BYTES_MAX = 1023 };

/* A certificate or an encrypted key. The texts lie in the file, or in the store's `plain`. */
typedef struct cnk_tls_entry {
    enum { CNK_TLS_CERTIFICATE, CNK_TLS_KEY, CNK_TLS_OPEN_KEY } kind;
    cnk_text der;
    cnk_text id;  /* is equal for a key and its own certificate; empty: none */
    bool trusted; /* the store marks the certificate so */
} cnk_tls_entry;

typedef struct cnk_tls_store {
    cnk_tls_entry entries[CNK_TLS_ENTRIES_MAX];
    size_t count;
    bool of_java;     /* Java wrote it, so it may hold several chains */
    cnk_writer plain; /* for decrypted bytes; it has room for twice the file */
} cnk_tls_store;

/* Each format has two functions. The first fills the entries. EINVAL: the file is damaged. WRONG_PASSWORD,
 * EUNSUPPORTED, ETOOLARGE, ENOMEM. The second decrypts a key into `to`, which has room for as many bytes as the entry, with the same errors. */
int cnk_tls_jks_read(cnk_tls_store *store, cnk_text file, const char *password);
int cnk_tls_jks_key(cnk_text der, const char *password, uint8_t *to, size_t *ret_len);
int cnk_tls_pkcs12_read(cnk_tls_store *store, cnk_text file, const char *password);

/* pbe.c. `algorithm` is the content of an AlgorithmIdentifier. */
int cnk_tls_pbe_decrypt(cnk_reader algorithm, cnk_text data, const char *password, uint8_t *to, size_t *ret_len);
/* Checks the MacData of a PKCS #12 file. */
int cnk_tls_pbe_verify(cnk_reader mac_data, cnk_text data, const char *password);
int cnk_tls_pkcs12_key(cnk_text der, const char *password, uint8_t *to, size_t *ret_len);

/* rc2.c: decrypts whole blocks of 8 bytes in CBC mode. All bits of the key, of 1 to 128 bytes, are effective. */
void cnk_tls_rc2_decrypt(cnk_text key, const uint8_t iv[8], cnk_text data, uint8_t *to);

/* ETOOLARGE: the store is full. */
int cnk_tls_store_add(cnk_tls_store *store, cnk_tls_entry entry);
/* Writes the password in UTF-16BE, and returns the number of bytes. Two zero bytes follow. */
size_t cnk_tls_utf16(const char *password, uint8_t to[2 * CNK_TLS_PASSWORD_BYTES_MAX + 2]);

/* ---- DER (X.690) ------------------------------------------------------------------------------------------------- */

enum {
    CNK_DER_LONG = 0x80, /* in a length: the number of its digits follows. The others are tags */
    CNK_DER_INTEGER = 2,
    CNK_DER_OCTETS = 4,
    CNK_DER_OID = 6,
    CNK_DER_SEQUENCE = 0x30,
    CNK_DER_SET = 0x31,
    CNK_DER_IMPLICIT_0 = 0x80,
    CNK_DER_EXPLICIT_0 = 0xa0
};

/* Reads the next element, and returns a reader of its content. With another tag or a bad length, both readers fail. */
cnk_reader cnk_der_read(cnk_reader *r, uint8_t tag);
static inline bool cnk_der_next_is(const cnk_reader *r, uint8_t tag) { return cnk_reader_left(r) > 0 && *r->p == tag; }
static inline cnk_text cnk_der_text(cnk_reader r) { return (cnk_text){(const char *)r.p, cnk_reader_left(&r)}; }

typedef struct cnk_tls_fields {
    cnk_text issuer, subject;
    cnk_reader validity;
} cnk_tls_fields;

/* Returns these fields of a certificate (RFC 5280, section 4.1). They are empty if it is malformed. */
cnk_tls_fields cnk_tls_fields_of(cnk_text certificate);

/* The encoded beginnings of object identifiers. None of ours has a zero byte. */
#define CNK_OID_PKCS "\x2a\x86\x48\x86\xf7\x0d\x01" /* 1.2.840.113549.1 */

#endif
