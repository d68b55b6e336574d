/* Users that log in, as Kafka's tools make them.
 *
 * SCRAM, a record of the metadata: u8 mechanism · u8 name length · name · u32 iterations (0: the credential goes) · u8 salt length · salt ·
 * stored key · server key, of 32 or 64 bytes each. In place of the credential that the user had for the mechanism. It needs the feature
 * `security`. Passwords are never written.
 *
 * PLAIN follows the credential for SCRAM-SHA-256, unless that is superseded by a newer one for SCRAM-SHA-512. A supersession is recorded as a
 * logout (logouts.c) whose id is a hash of the name and the older stored key. Release 0.1.6 keeps logouts in its snapshots and drops unknown
 * fields, so only this form survives a rollback. It names the key, so it cannot apply to a password that 0.1.6 has set since.
 *
 * A user that is no administrator has such a logout too, which expires only after its deletion. The id is a hash of the name alone, so
 * no change of a password affects it, whichever release makes the change. The users that 0.1.6 has added have none.
 *
 * An image holds all credentials in one array, which images share that have the same. */
#include "replication/meta/users.h"

#include "platform/auth/users.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/base/siphash.h"
#include "replication/meta/internal.h"

void cnk_meta_users_unref(cnk_meta_users *users) {
    if (users && atomic_fetch_sub_explicit(&users->refs, 1, memory_order_acq_rel) == 1) cnk_free(users);
}

/* ---- as bytes ---------------------------------------------------------------------------------------------------- */

void cnk_meta_user_write(const cnk_meta_user *u, cnk_writer *w) {
    const cnk_credential *c = &u->credential;
    const size_t len = cnk_mechanism_bytes(c->mechanism);
    cnk_write_u8(w, (uint8_t)c->mechanism);
    cnk_write_u8(w, u->name_len);
    cnk_write_bytes(w, u->name, u->name_len);
    cnk_write_le32(w, c->iterations);
    cnk_write_u8(w, (uint8_t)c->salt_len);
    cnk_write_bytes(w, c->salt, c->salt_len);
    cnk_write_bytes(w, c->stored_key, len);
    cnk_write_bytes(w, c->server_key, len);
}

static void read_bytes(cnk_reader *r, void *to, size_t len, size_t room) {
    const uint8_t *p = len <= room ? cnk_read_bytes(r, len) : NULL;
    if (p)
        memcpy(to, p, len);
    else
        cnk_reader_fail(r);
}

int cnk_meta_user_read(cnk_reader *r, cnk_meta_user *u) {
    *u = (cnk_meta_user){.name_len = 0};
    cnk_credential *c = &u->credential;
    const uint8_t mechanism = cnk_read_u8(r);
    if (mechanism != CNK_SCRAM_SHA_256 && mechanism != CNK_SCRAM_SHA_512) return CHRONIK_ECORRUPT;
    c->mechanism = mechanism;
    u->name_len = cnk_read_u8(r);
    read_bytes(r, u->name, u->name_len, CNK_USER_BYTES_MAX);
    c->iterations = cnk_read_le32(r);
    c->salt_len = cnk_read_u8(r);
    read_bytes(r, c->salt, c->salt_len, sizeof c->salt);
    read_bytes(r, c->stored_key, cnk_mechanism_bytes(c->mechanism), sizeof c->stored_key);
    read_bytes(r, c->server_key, cnk_mechanism_bytes(c->mechanism), sizeof c->server_key);
    return r->error ? CHRONIK_ECORRUPT : 0;
}

/* ---- in an image ------------------------------------------------------------------------------------------------- */

static int compare(const cnk_meta_user *a, const char *name, size_t len, cnk_mechanism mechanism) {
    const size_t shorter = a->name_len < len ? a->name_len : len;
    const int order = shorter > 0 ? memcmp(a->name, name, shorter) : 0;
    if (order != 0) return order;
    if (a->name_len != len) return a->name_len < len ? -1 : 1;
    return (int)a->credential.mechanism - (int)mechanism;
}

/* Where it is, or would be. */
static size_t position(const cnk_meta_users *users, const char *name, size_t len, cnk_mechanism mechanism,
                       bool *ret_found) {
    size_t low = 0, high = users ? users->count : 0;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (compare(&users->at[middle], name, len, mechanism) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_found = users && low < users->count && compare(&users->at[low], name, len, mechanism) == 0;
    return low;
}

static const cnk_credential *find(const cnk_meta_image *image, cnk_text name, cnk_mechanism mechanism) {
    bool found;
    const size_t at = position(image->users, name.p, name.len, mechanism, &found);
    return found ? &image->users->at[at].credential : NULL;
}

static cnk_meta_logout lasting_logout(const uint64_t key[2], cnk_text name) {
    const cnk_siphash hash = cnk_siphash_of(key, name.p, name.len);

    cnk_meta_logout logout = {.expiry_ms = CNK_META_LOGOUT_FOREVER};
    cnk_store_le64(logout.id.bytes, hash.part[0]);
    cnk_store_le64(logout.id.bytes + 8, hash.part[1]);
    return logout;
}

cnk_meta_logout cnk_meta_user_supersession(cnk_text name, const cnk_credential *older) {
    const uint64_t key[2] = {cnk_load_le64(older->stored_key), cnk_load_le64(older->stored_key + 8)};
    return lasting_logout(key, name);
}

cnk_meta_logout cnk_meta_user_restriction(cnk_text name) {
    static const uint64_t key[2] = {0, 1};
    return lasting_logout(key, name);
}

bool cnk_meta_user_is_restricted(const cnk_meta_image *image, cnk_text name) {
    const cnk_meta_logout restriction = cnk_meta_user_restriction(name);
    return cnk_meta_is_logged_out(image, &restriction.id);
}

const cnk_credential *cnk_meta_user_find(const cnk_meta_image *image, cnk_text name, cnk_mechanism mechanism) {
    if (mechanism != CNK_PLAIN) return find(image, name, mechanism);

    const cnk_credential *sha256 = find(image, name, CNK_SCRAM_SHA_256), *sha512 = find(image, name, CNK_SCRAM_SHA_512);
    if (!sha256 || !sha512) return sha256 ? sha256 : sha512;

    const cnk_meta_logout supersession = cnk_meta_user_supersession(name, sha256);
    return cnk_meta_is_logged_out(image, &supersession.id) ? sha512 : sha256;
}

const cnk_credential *cnk_meta_user_choose(const cnk_meta_image *image, const cnk_users *named, cnk_text name,
                                           cnk_mechanism mechanism) {
    const cnk_credential *own = cnk_users_find(named, name, mechanism);
    const cnk_credential *stored = cnk_meta_user_find(image, name, mechanism);
    if (!own || cnk_credential_overrides(stored)) return stored;

    stored = mechanism == CNK_PLAIN ? find(image, name, CNK_SCRAM_SHA_512) : NULL;
    return cnk_credential_overrides(stored) ? stored : own;
}

uint64_t cnk_meta_user_created(const cnk_meta_image *image, cnk_text name) {
    bool found;
    size_t at = position(image->users, name.p, name.len, CNK_SCRAM_SHA_256, &found);
    if (!found) at = position(image->users, name.p, name.len, CNK_SCRAM_SHA_512, &found);
    return found ? image->users->at[at].created : 0;
}

void cnk_meta_users_date(cnk_meta_image *image, const cnk_meta_image *before) {
    for (size_t i = 0; image->users != before->users && i < image->users->count; i++) {
        cnk_meta_user *user = &image->users->at[i];
        if (user->created == 0) user->created = cnk_meta_user_created(before, (cnk_text){user->name, user->name_len});
        if (user->created == 0) user->created = before->version + 1;
    }
}

static bool keeps_password(const cnk_meta_image *image, const cnk_meta_image *before, cnk_text name,
                           cnk_mechanism mechanism) {
    const cnk_credential *is = cnk_meta_user_find(image, name, mechanism);
    const cnk_credential *was = cnk_meta_user_find(before, name, mechanism);
    return is && was && memcmp(is->stored_key, was->stored_key, cnk_mechanism_bytes(mechanism)) == 0;
}

void cnk_meta_users_date_snapshot(cnk_meta_image *image, const cnk_meta_image *before) {
    for (size_t i = 0; image->users && i < image->users->count; i++) {
        cnk_meta_user *user = &image->users->at[i];
        const cnk_text name = {user->name, user->name_len};
        const bool is_same = keeps_password(image, before, name, CNK_SCRAM_SHA_256) ||
                             keeps_password(image, before, name, CNK_SCRAM_SHA_512);
        user->created = is_same ? cnk_meta_user_created(before, name) : image->version + 1;
    }
}

/* The image's own array, with room for one more. */
static int make_room(cnk_meta_image *image) {
    const cnk_meta_users *old = image->users;
    const size_t count = old ? old->count : 0;
    if (old && count < old->capacity && atomic_load(&old->refs) == 1) return 0;
    const size_t capacity = count + count / 2 + 4;
    cnk_meta_users *users = cnk_malloc(sizeof *users + capacity * sizeof users->at[0]);
    if (users == NULL) return CHRONIK_ENOMEM;
    atomic_init(&users->refs, 1);
    users->count = count;
    users->capacity = capacity;
    if (count > 0) memcpy(users->at, old->at, count * sizeof old->at[0]);
    cnk_meta_users_unref(image->users);
    image->users = users;
    return 0;
}

int cnk_meta_user_apply(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_user user;
    bool found;
    int rc = cnk_meta_user_read(body, &user);
    if (rc == 0) rc = make_room(image);
    if (rc != 0) return rc;
    cnk_meta_users *users = image->users;
    const size_t at = position(users, user.name, user.name_len, user.credential.mechanism, &found);
    cnk_meta_user *here = &users->at[at];
    if (found && user.credential.mechanism == CNK_SCRAM_SHA_256) {
        const cnk_meta_logout old = cnk_meta_user_supersession((cnk_text){user.name, user.name_len}, &here->credential);
        rc = cnk_meta_logouts_drop(image, &old.id);
        if (rc != 0) return rc;
    }

    if (user.credential.iterations == 0) {
        if (found) memmove(here, here + 1, (--users->count - at) * sizeof *here);
        return 0;
    }
    if (!found) memmove(here + 1, here, (users->count++ - at) * sizeof *here);
    *here = user;
    return 0;
}
