/* PKCS #12 (RFC 7292) in DER, as keytool and OpenSSL write it. OpenSSL's own reader drops Java's marks of trust, and its static build
 * lacks the cipher of older files.
 *
 *     file     version · content (data) · MacData, which is optional
 *     data     a sequence of contents, each plain or encrypted; each holds a sequence of bags
 *     bag      a key or a certificate, with attributes. Other bags are passed over */
#include <string.h>

#include "platform/tls/store_entries.h"

#define OID_DATA CNK_OID_PKCS "\x07\x01"
#define OID_ENCRYPTED_DATA CNK_OID_PKCS "\x07\x06"
#define OID_BAG CNK_OID_PKCS "\x0c\x0a\x01"
#define OID_LOCAL_KEY_ID CNK_OID_PKCS "\x09\x15"
#define OID_JAVA_TRUSTED "\x60\x86\x48\x01\x86\xf9\x66\xad\xca\x7b\x01\x01"
#define JAVA_ID "Time " /* begins the ids that Java gives to keys */

static cnk_text read_oid(cnk_reader *r) { return cnk_der_text(cnk_der_read(r, CNK_DER_OID)); }

static void read_attributes(cnk_reader *bag, cnk_tls_entry *entry) {
    if (cnk_reader_left(bag) == 0) return;
    cnk_reader all = cnk_der_read(bag, CNK_DER_SET);
    while (cnk_reader_left(&all) > 0) {
        cnk_reader attribute = cnk_der_read(&all, CNK_DER_SEQUENCE);
        const cnk_text oid = read_oid(&attribute);
        cnk_reader values = cnk_der_read(&attribute, CNK_DER_SET);
        if (cnk_text_is(oid, OID_LOCAL_KEY_ID)) entry->id = cnk_der_text(cnk_der_read(&values, CNK_DER_OCTETS));
        if (cnk_text_is(oid, OID_JAVA_TRUSTED)) entry->trusted = true;
        if (values.error) cnk_reader_fail(bag);
    }
}

static int read_bag(cnk_tls_store *store, cnk_reader bag) {
    const cnk_text oid = read_oid(&bag);
    cnk_reader value = cnk_der_read(&bag, CNK_DER_EXPLICIT_0);
    cnk_tls_entry entry = {.der = cnk_der_text(value)};
    read_attributes(&bag, &entry);
    if (bag.error) return CHRONIK_EINVAL;
    if (cnk_text_is(oid, OID_BAG "\x01")) {
        entry.kind = CNK_TLS_OPEN_KEY;
    } else if (cnk_text_is(oid, OID_BAG "\x02")) {
        entry.kind = CNK_TLS_KEY;
    } else if (cnk_text_is(oid, OID_BAG "\x03")) {
        cnk_reader certificate = cnk_der_read(&value, CNK_DER_SEQUENCE);
        read_oid(&certificate);
        cnk_reader wrapped = cnk_der_read(&certificate, CNK_DER_EXPLICIT_0);
        entry.der = cnk_der_text(cnk_der_read(&wrapped, CNK_DER_OCTETS));
        if (wrapped.error) return CHRONIK_EINVAL;
    } else {
        return cnk_text_is(oid, OID_BAG "\x06") ? CHRONIK_EUNSUPPORTED : 0; /* bags in a bag */
    }
    const size_t len = strlen(JAVA_ID);
    store->of_java |= entry.trusted || (entry.id.len > len && memcmp(entry.id.p, JAVA_ID, len) == 0);
    return cnk_tls_store_add(store, entry);
}

/* Replaces `content`, an EncryptedData, with its plain bytes. */
static int decrypt(cnk_tls_store *store, cnk_reader *content, const char *password) {
    cnk_reader outer = cnk_der_read(content, CNK_DER_SEQUENCE);
    cnk_der_read(&outer, CNK_DER_INTEGER);
    cnk_reader info = cnk_der_read(&outer, CNK_DER_SEQUENCE);
    read_oid(&info);
    const cnk_reader algorithm = cnk_der_read(&info, CNK_DER_SEQUENCE);
    const cnk_text data = cnk_der_text(cnk_der_read(&info, CNK_DER_IMPLICIT_0));
    uint8_t *to = info.error ? NULL : cnk_write_space(&store->plain, data.len);
    size_t len = 0;
    const int rc = to ? cnk_tls_pbe_decrypt(algorithm, data, password, to, &len) : CHRONIK_EINVAL;
    if (!rc) *content = cnk_reader_of(to, len);
    return rc;
}

static int read_content(cnk_tls_store *store, cnk_reader info, const char *password) {
    const cnk_text oid = read_oid(&info);
    cnk_reader content = cnk_der_read(&info, CNK_DER_EXPLICIT_0);
    int rc = 0;
    if (cnk_text_is(oid, OID_DATA))
        content = cnk_der_read(&content, CNK_DER_OCTETS);
    else if (cnk_text_is(oid, OID_ENCRYPTED_DATA))
        rc = decrypt(store, &content, password);
    else
        rc = info.error ? CHRONIK_EINVAL : CHRONIK_EUNSUPPORTED;
    cnk_reader bags = cnk_der_read(&content, CNK_DER_SEQUENCE);
    while (!rc && cnk_reader_left(&bags) > 0) rc = read_bag(store, cnk_der_read(&bags, CNK_DER_SEQUENCE));
    return rc || !bags.error ? rc : CHRONIK_EINVAL;
}

int cnk_tls_pkcs12_read(cnk_tls_store *store, cnk_text file, const char *password) {
    cnk_reader all = cnk_reader_of(file.p, file.len), pfx = cnk_der_read(&all, CNK_DER_SEQUENCE);
    cnk_der_read(&pfx, CNK_DER_INTEGER);
    cnk_reader info = cnk_der_read(&pfx, CNK_DER_SEQUENCE);
    const cnk_text oid = read_oid(&info);
    cnk_reader wrapped = cnk_der_read(&info, CNK_DER_EXPLICIT_0), data = cnk_der_read(&wrapped, CNK_DER_OCTETS);
    if (data.error || !cnk_text_is(oid, OID_DATA)) return CHRONIK_EINVAL;
    int rc = 0;
    if (cnk_reader_left(&pfx) > 0)
        rc = cnk_tls_pbe_verify(cnk_der_read(&pfx, CNK_DER_SEQUENCE), cnk_der_text(data), password);
    cnk_reader contents = cnk_der_read(&data, CNK_DER_SEQUENCE);
    while (!rc && cnk_reader_left(&contents) > 0)
        rc = read_content(store, cnk_der_read(&contents, CNK_DER_SEQUENCE), password);
    return rc || !contents.error ? rc : CHRONIK_EINVAL;
}

int cnk_tls_pkcs12_key(cnk_text der, const char *password, uint8_t *to, size_t *ret_len) {
    cnk_reader all = cnk_reader_of(der.p, der.len), info = cnk_der_read(&all, CNK_DER_SEQUENCE);
    const cnk_reader algorithm = cnk_der_read(&info, CNK_DER_SEQUENCE);
    const cnk_text data = cnk_der_text(cnk_der_read(&info, CNK_DER_OCTETS));
    return info.error ? CHRONIK_EINVAL : cnk_tls_pbe_decrypt(algorithm, data, password, to, ret_len);
}
