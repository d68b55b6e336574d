/* See keyring.h. */
#include "replication/cluster/keyring.h"

#include "replication/meta/features.h"

static size_t place_of(const cnk_keyring *keyring, const cnk_uuid *directory) {
    size_t at = 0;
    while (at < keyring->count && !cnk_uuid_equal(&keyring->rows[at].directory, directory)) at++;
    return at;
}

const cnk_uuid *cnk_keyring_find(const cnk_keyring *keyring, const cnk_uuid *directory) {
    const size_t at = place_of(keyring, directory);
    return at < keyring->count ? &keyring->rows[at].key : NULL;
}

bool cnk_keyring_has(const cnk_keyring *keyring, const cnk_uuid *directory, const cnk_uuid *key) {
    const cnk_uuid *recorded = cnk_keyring_find(keyring, directory);
    return recorded && cnk_uuid_equal(recorded, key);
}

void cnk_keyring_set(cnk_keyring *keyring, const cnk_uuid *directory, const cnk_uuid *key) {
    const size_t at = place_of(keyring, directory);
    if (at == CNK_META_NODES_MAX) return;

    keyring->rows[at] = (cnk_keyring_row){*directory, *key};
    if (at == keyring->count) keyring->count++;
}

bool cnk_keyring_equal(const cnk_keyring *a, const cnk_keyring *b) {
    return a->count == b->count && memcmp(a->rows, b->rows, a->count * sizeof a->rows[0]) == 0;
}

void cnk_keyring_of_image(const cnk_meta_image *image, cnk_keyring *ret) {
    ret->count = cnk_meta_has_keys(image) && image->nodes ? image->nodes->count : 0;
    for (size_t i = 0; i < ret->count; i++)
        ret->rows[i] = (cnk_keyring_row){image->nodes->at[i].who.directory, image->nodes->at[i].key};
}

void cnk_keyring_write(const cnk_keyring *keyring, cnk_writer *w) {
    for (const cnk_keyring_row *row = keyring->rows; row < keyring->rows + keyring->count; row++) {
        cnk_write_uuid(w, &row->directory);
        cnk_write_uuid(w, &row->key);
    }
}

int cnk_keyring_read(cnk_reader *r, cnk_keyring *ret) {
    const size_t len = cnk_reader_left(r);
    if (r->error != 0 || len > CNK_KEYRING_BYTES_MAX || len % sizeof(cnk_keyring_row) != 0) return CHRONIK_EPROTO;

    ret->count = len / sizeof(cnk_keyring_row);
    for (cnk_keyring_row *row = ret->rows; row < ret->rows + ret->count; row++) {
        row->directory = cnk_read_uuid(r);
        row->key = cnk_read_uuid(r);
    }
    return 0;
}
