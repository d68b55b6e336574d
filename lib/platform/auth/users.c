/* Credentials, and the users that an option names. */
#include <string.h>

#include "platform/auth/hash.h"
#include "platform/auth/users.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

/* ---- credentials ------------------------------------------------------------------------------------------------- */

int cnk_credential_of_salted(cnk_credential *c, const uint8_t *salted) {
    uint8_t client_key[CNK_HASH_BYTES_MAX];
    const size_t len = cnk_mechanism_bytes(c->mechanism);
    const cnk_text key = {(const char *)salted, len};
    int rc = cnk_auth_hmac(c->mechanism, key, (cnk_text){"Client Key", 10}, client_key);
    if (!rc) rc = cnk_auth_hash(c->mechanism, client_key, len, c->stored_key);
    if (!rc) rc = cnk_auth_hmac(c->mechanism, key, (cnk_text){"Server Key", 10}, c->server_key);
    cnk_wipe(client_key, sizeof client_key);
    return rc;
}

int cnk_credential_hash(cnk_credential *c, cnk_text password) {
    uint8_t salted[CNK_HASH_BYTES_MAX];
    int rc = cnk_auth_salted(c, password, salted);
    if (!rc) rc = cnk_credential_of_salted(c, salted);
    cnk_wipe(salted, sizeof salted);
    return rc;
}

int cnk_credential_unknown(cnk_credential *ret, cnk_mechanism mechanism, cnk_text secret, cnk_text name) {
    uint8_t salt[CNK_HASH_BYTES_MAX];
    const int rc = cnk_auth_hmac(CNK_SCRAM_SHA_256, secret, name, salt);
    *ret = (cnk_credential){.mechanism = mechanism == CNK_PLAIN ? CNK_SCRAM_SHA_256 : mechanism,
                            .iterations = CNK_SCRAM_ITERATIONS_MIN,
                            .salt_len = 16};
    if (!rc) memcpy(ret->salt, salt, ret->salt_len);
    return rc;
}

static const char override_mark[CNK_OVERRIDE_MARK_BYTES + 1] = "\0over sasl.users";

bool cnk_credential_overrides(const cnk_credential *c) {
    return c && c->salt_len > CNK_OVERRIDE_MARK_BYTES &&
           memcmp(c->salt + c->salt_len - CNK_OVERRIDE_MARK_BYTES, override_mark, CNK_OVERRIDE_MARK_BYTES) == 0;
}

size_t cnk_credential_salt_len(const cnk_credential *c) {
    return c->salt_len - (cnk_credential_overrides(c) ? CNK_OVERRIDE_MARK_BYTES : 0);
}

/* ---- the option's users ------------------------------------------------------------------------------------------ */

typedef struct user {
    char *name; /* its memory has the password behind it */
    size_t name_len, password_len;
    cnk_credential credentials[2]; /* SCRAM-SHA-256, SCRAM-SHA-512 */
    uint8_t password_mark[CNK_HMAC_BYTES];
} user;

struct cnk_users {
    user *items;
    size_t count, capacity;
};

void cnk_users_free(cnk_users *users) {
    if (!users) return;
    for (size_t i = 0; i < users->count; i++) {
        cnk_wipe(users->items[i].name, users->items[i].name_len + 1 + users->items[i].password_len);
        cnk_free(users->items[i].name);
    }
    if (users->items) cnk_wipe(users->items, users->count * sizeof *users->items);
    cnk_free(users->items);
    cnk_free(users);
}

/* Copies up to one of `ends`, which is left for the caller. */
static cnk_text read_word(const char **p, const char *ends, char *to) {
    const char *from = to;
    while (**p && !strchr(ends, **p)) {
        if (**p == '\\' && (*p)[1] && strchr(",:\\", (*p)[1])) ++*p;
        *to++ = *(*p)++;
    }
    *to = '\0';
    return (cnk_text){from, (size_t)(to - from)};
}

static int add(cnk_users *users, cnk_text name, cnk_text password, cnk_text secret) {
    void *items = users->items;
    if (cnk_array_reserve(&items, &users->capacity, users->count + 1, sizeof *users->items)) return CHRONIK_ENOMEM;
    users->items = items;
    user *u = &users->items[users->count];
    *u = (user){.name = cnk_malloc(name.len + 1 + password.len), .name_len = name.len, .password_len = password.len};
    if (!u->name) return CHRONIK_ENOMEM;
    memcpy(u->name, name.p, name.len + 1);
    memcpy(u->name + name.len + 1, password.p, password.len);
    users->count++;
    int rc = cnk_hmac(password, name, u->password_mark);
    for (int i = 0; !rc && i < 2; i++) {
        rc = cnk_credential_unknown(&u->credentials[i], (cnk_mechanism)(CNK_SCRAM_SHA_256 + i), secret, name);
        if (!rc) rc = cnk_credential_hash(&u->credentials[i], password);
    }
    return rc;
}

static int read_users(cnk_users *users, const char *text, char *words, cnk_text secret, chronik_error *err) {
    int rc = 0;
    for (size_t n = 1; !rc && *text; n++) {
        text += strspn(text, " ,");
        if (!*text) break;
        const cnk_text name = read_word(&text, ":,", words);
        cnk_text password = {"", 0};
        if (*text == ':') text++, password = read_word(&text, ",", words + name.len + 1);
        if (!name.len || !password.len)
            return cnk_error(err, CHRONIK_EINVAL, 0,
                             "sasl.users: entry %zu has no %s; give name:password, with commas between users, and a "
                             "backslash before a comma or colon that belongs to a word",
                             n, name.len ? "password" : "name");
        if (name.len > CNK_USER_BYTES_MAX || password.len > CNK_USER_BYTES_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0, "sasl.users: a word of entry %zu has more than %d bytes", n,
                             CNK_USER_BYTES_MAX);
        if (cnk_users_find(users, name, CNK_PLAIN))
            return cnk_error(err, CHRONIK_EINVAL, 0, "sasl.users: %s is there twice; leave one", name.p);
        rc = add(users, name, password, secret);
    }
    return rc ? cnk_error(err, rc, 0, "sasl.users: out of memory") : 0;
}

int cnk_users_new(const char *text, cnk_text secret, chronik_error *err, cnk_users **ret_users) {
    const size_t size = strlen(text) + 2;
    cnk_users *users = cnk_calloc(1, sizeof *users);
    char *words = cnk_malloc(size);
    int rc = users && words ? read_users(users, text, words, secret, err)
                            : cnk_error(err, CHRONIK_ENOMEM, 0, "sasl.users: out of memory");
    if (words) cnk_wipe(words, size);
    cnk_free(words);
    if (rc)
        cnk_users_free(users);
    else
        *ret_users = users;
    return rc;
}

static const user *find(const cnk_users *users, cnk_text name) {
    for (size_t i = 0; users && i < users->count; i++)
        if (users->items[i].name_len == name.len && memcmp(users->items[i].name, name.p, name.len) == 0)
            return &users->items[i];
    return NULL;
}

const cnk_credential *cnk_users_find(const cnk_users *users, cnk_text name, cnk_mechanism mechanism) {
    const user *u = find(users, name);
    return u ? &u->credentials[mechanism == CNK_SCRAM_SHA_512] : NULL;
}

int cnk_users_check_credential(const cnk_users *users, cnk_text name, const cnk_credential *credential) {
    const user *u = find(users, name);
    if (!u) return CHRONIK_EACCES;

    cnk_credential own = *credential;
    int rc = cnk_credential_hash(&own, (cnk_text){u->name + u->name_len + 1, u->password_len});
    if (!rc && !cnk_same_secret(own.stored_key, credential->stored_key, cnk_mechanism_bytes(own.mechanism)))
        rc = CHRONIK_EACCES;
    cnk_wipe(&own, sizeof own);
    return rc;
}

const uint8_t *cnk_users_password_mark(const cnk_users *users, cnk_text name) {
    const user *u = find(users, name);
    return u ? u->password_mark : NULL;
}

size_t cnk_users_count(const cnk_users *users) { return users ? users->count : 0; }
cnk_text cnk_users_name(const cnk_users *users, size_t index) {
    return (cnk_text){users->items[index].name, users->items[index].name_len};
}
