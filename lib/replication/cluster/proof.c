/* Proofs: see proof.h. */
#include "replication/cluster/proof.h"

enum { SAID_BYTES_MAX = 4096 };

static int make_one(cnk_text secret, const char *part, cnk_text said, uint8_t ret[CNK_HMAC_BYTES]) {
    uint8_t bytes[SAID_BYTES_MAX];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_bytes(&w, part, strlen(part) + 1);
    cnk_write_bytes(&w, said.p, said.len);
    return w.error ? w.error : cnk_hmac(secret, (cnk_text){(const char *)bytes, w.len}, ret);
}

void cnk_proofs_make(const cnk_secrets *s, const char *part, cnk_text said, cnk_proofs *ret) {
    *ret = (cnk_proofs){0};
    for (size_t i = 0; i < s->count; i++) {
        if (make_one(s->at[i], part, said, ret->at[i]) == 0) continue;
        *ret = (cnk_proofs){0};
        return;
    }
    ret->count = (uint8_t)s->count;
}

bool cnk_proofs_right(const cnk_secrets *s, const char *part, cnk_text said, const cnk_proofs *proofs) {
    cnk_proofs own;
    bool right = false;
    cnk_proofs_make(s, part, said, &own);
    for (size_t i = 0; i < own.count; i++)
        for (size_t j = 0; j < proofs->count; j++) right |= cnk_same_secret(own.at[i], proofs->at[j], CNK_HMAC_BYTES);
    return right;
}

void cnk_proofs_write(cnk_writer *w, const cnk_proofs *proofs) {
    cnk_write_u8(w, proofs->count);
    for (size_t i = 0; i < proofs->count; i++) cnk_write_bytes(w, proofs->at[i], CNK_HMAC_BYTES);
}

void cnk_proofs_read(cnk_reader *r, cnk_proofs *ret) {
    *ret = (cnk_proofs){.count = cnk_read_u8(r)};
    if (ret->count > CNK_SECRETS_MAX) cnk_reader_fail(r);
    for (size_t i = 0; r->error == 0 && i < ret->count; i++) {
        const uint8_t *p = cnk_read_bytes(r, CNK_HMAC_BYTES);
        if (p) memcpy(ret->at[i], p, CNK_HMAC_BYTES);
    }
    if (r->error != 0) *ret = (cnk_proofs){0};
}

cnk_uuid cnk_directory_of_key(const cnk_uuid *key) {
    static const char what[] = "directory";
    uint8_t hash[CNK_HMAC_BYTES];
    cnk_uuid id = {{0}};
    if (cnk_hmac((cnk_text){(const char *)key->bytes, sizeof key->bytes}, (cnk_text){what, sizeof what - 1}, hash) == 0)
        cnk_uuid_make(hash, &id);
    return id;
}
