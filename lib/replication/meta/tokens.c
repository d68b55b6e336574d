/* See tokens.h.
 *
 * TOKEN, a record of the metadata: uuid id · 16 fingerprint · i64 issued · i64 expiry · i64 latest expiry · u32 length · users · u8 source of
 * the owner's password · u8 that of the requester's. The sources may be missing. It replaces the token with that id, and needs level 4 of the
 * feature `security`. A token's password is never written.
 *
 * Images share the array, and arrays share the tokens. */
#include "replication/meta/tokens.h"

#include "platform/base/list.h"
#include "platform/base/mem.h"

typedef struct stored {
    cnk_meta_token token;
    atomic_uint refs;
    char users[];
} stored;

static void token_unref(cnk_meta_token *token) {
    stored *s = CNK_CONTAINER(token, stored, token);
    if (atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) == 1) cnk_free(s);
}

void cnk_meta_tokens_unref(cnk_meta_tokens *tokens) {
    if (!tokens || atomic_fetch_sub_explicit(&tokens->refs, 1, memory_order_acq_rel) > 1) return;
    for (size_t i = 0; i < tokens->count; i++) token_unref(tokens->at[i]);
    cnk_free(tokens);
}

/* ---- one token ----------------------------------------------------------------------------------------------------- */

static cnk_text next_user(cnk_reader *users) {
    const uint8_t len = cnk_read_u8(users);
    const char *name = (const char *)cnk_read_bytes(users, len);
    return users->error ? (cnk_text){NULL, 0} : (cnk_text){name, len};
}

cnk_text cnk_meta_token_user(const cnk_meta_token *token, size_t place) {
    cnk_reader users = cnk_reader_of(token->users.p, token->users.len);
    for (size_t i = 0; i < place; i++) next_user(&users);
    return next_user(&users);
}

bool cnk_meta_token_renews(const cnk_meta_token *token, cnk_text user) {
    cnk_reader users = cnk_reader_of(token->users.p, token->users.len);
    for (size_t place = 0; cnk_reader_left(&users) > 0; place++)
        if (cnk_text_equal(next_user(&users), user) && place != CNK_TOKEN_REQUESTER) return true;
    return false;
}

void cnk_meta_token_write(const cnk_meta_token *t, cnk_writer *out) {
    cnk_write_uuid(out, &t->id);
    cnk_write_bytes(out, t->fingerprint, sizeof t->fingerprint);
    cnk_write_le64(out, (uint64_t)t->issued_ms);
    cnk_write_le64(out, (uint64_t)t->expiry_ms);
    cnk_write_le64(out, (uint64_t)t->max_ms);
    cnk_write_text(out, t->users.p ? t->users : cnk_text_of(""));
    cnk_write_bytes(out, t->sources, sizeof t->sources);
}

int cnk_meta_token_read(cnk_reader *body, cnk_meta_token *t) {
    t->id = cnk_read_uuid(body);
    const uint8_t *fingerprint = cnk_read_bytes(body, sizeof t->fingerprint);
    t->issued_ms = (int64_t)cnk_read_le64(body);
    t->expiry_ms = (int64_t)cnk_read_le64(body);
    t->max_ms = (int64_t)cnk_read_le64(body);
    t->users = cnk_read_text(body);
    for (size_t place = 0; place < CNK_TOKEN_RENEWERS; place++)
        t->sources[place] = cnk_reader_left(body) > 0 ? cnk_read_u8(body) : CNK_PASSWORD_NONE;
    if (body->error || !t->users.p) return CHRONIK_ECORRUPT;
    memcpy(t->fingerprint, fingerprint, sizeof t->fingerprint);
    cnk_reader users = cnk_reader_of(t->users.p, t->users.len);
    size_t count = 0;
    for (; cnk_reader_left(&users) > 0; count++) next_user(&users);
    return users.error || (count > 0 && count < CNK_TOKEN_RENEWERS) ? CHRONIK_ECORRUPT : 0;
}

/* ---- in an image --------------------------------------------------------------------------------------------------- */

/* The place of the first token whose id is not smaller. */
static size_t lower_bound(const cnk_meta_tokens *tokens, const cnk_uuid *id) {
    size_t low = 0;
    for (size_t high = tokens->count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (memcmp(&tokens->at[middle]->id, id, sizeof *id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const cnk_meta_token *cnk_meta_token_find(const cnk_meta_image *image, const cnk_uuid *id) {
    const cnk_meta_tokens *tokens = image->tokens;
    if (!tokens) return NULL;
    const size_t at = lower_bound(tokens, id);
    return at < tokens->count && cnk_uuid_equal(&tokens->at[at]->id, id) ? tokens->at[at] : NULL;
}

const cnk_meta_token *cnk_meta_token_by_fingerprint(const cnk_meta_image *image, const uint8_t *fingerprint) {
    for (size_t i = 0; image->tokens && i < image->tokens->count; i++)
        if (memcmp(image->tokens->at[i]->fingerprint, fingerprint, CNK_DELEGATION_FINGERPRINT_BYTES) == 0)
            return image->tokens->at[i];
    return NULL;
}

/* Returns the image's own array, with room for one more. NULL: no memory. */
static cnk_meta_tokens *own_array(cnk_meta_image *image) {
    cnk_meta_tokens *old = image->tokens;
    if (old && old->count < old->capacity && atomic_load(&old->refs) == 1) return old;
    const size_t capacity = old ? old->count + old->count / 4 + 4 : 4;
    cnk_meta_tokens *own = cnk_calloc(1, sizeof *own + capacity * sizeof(cnk_meta_token *));
    if (!own) return NULL;
    atomic_init(&own->refs, 1);
    own->capacity = capacity;
    own->user_bytes = old ? old->user_bytes : 0;
    for (size_t i = 0; old && i < old->count; i++) {
        atomic_fetch_add_explicit(&CNK_CONTAINER(old->at[i], stored, token)->refs, 1, memory_order_relaxed);
        own->at[own->count++] = old->at[i];
    }
    cnk_meta_tokens_unref(old);
    image->tokens = own;
    return own;
}

int cnk_meta_token_apply(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_token token;
    const int rc = cnk_meta_token_read(body, &token);
    if (rc) return rc;
    cnk_meta_tokens *all = own_array(image);
    if (!all) return CHRONIK_ENOMEM;
    const size_t at = lower_bound(all, &token.id);
    if (at < all->count && cnk_uuid_equal(&all->at[at]->id, &token.id)) {
        all->user_bytes -= all->at[at]->users.len;
        token_unref(all->at[at]);
        memmove(all->at + at, all->at + at + 1, (--all->count - at) * sizeof(cnk_meta_token *));
    }
    if (token.users.len == 0) return 0;
    stored *s = cnk_malloc(sizeof *s + token.users.len);
    if (!s) return CHRONIK_ENOMEM;
    atomic_init(&s->refs, 1);
    s->token = token;
    s->token.users.p = memcpy(s->users, token.users.p, token.users.len);
    memmove(all->at + at + 1, all->at + at, (all->count++ - at) * sizeof(cnk_meta_token *));
    all->at[at] = &s->token;
    all->user_bytes += token.users.len;
    return 0;
}
