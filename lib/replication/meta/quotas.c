/* Quotas: how much users and clients may have.
 *
 * QUOTA, a record of the metadata: u8 parts (1: user, 2: client id; or 4: address) · for each of them u8 length · name (length 0: whoever has none of his own)
 * · u8 count · each: u8 kind (cnk_quota_kind) · f64 value (0: it goes). What it does not name stays. It needs level 3 of the feature `security`.
 * RATE is the same for the kinds from CNK_QUOTA_MUTATIONS on. Releases that do not know them skip it.
 *
 * An image holds all in one array, which images share that have the same. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/internal.h"

void cnk_meta_quotas_unref(cnk_meta_quotas *quotas) {
    if (quotas && atomic_fetch_sub_explicit(&quotas->refs, 1, memory_order_acq_rel) == 1) cnk_free(quotas);
}

/* ---- as bytes ---------------------------------------------------------------------------------------------------- */

void cnk_meta_quota_write(const cnk_meta_quota *q, const bool *changes, cnk_writer *w) {
    uint8_t count = 0;
    for (int k = 0; k < CNK_QUOTA_KINDS; k++)
        if (changes ? changes[k] : q->value[k] > 0) count++;
    cnk_write_u8(w, q->parts);
    for (unsigned i = 0; i < 2; i++) {
        if (!cnk_meta_quota_part(q, i)) continue;
        cnk_write_u8(w, q->len[i]);
        cnk_write_bytes(w, q->name[i], q->len[i]);
    }
    cnk_write_u8(w, count);
    for (int k = 0; k < CNK_QUOTA_KINDS; k++) {
        uint64_t bits;
        if (changes ? !changes[k] : q->value[k] <= 0) continue;

        const double value = q->value[k] < CNK_QUOTA_MAX ? q->value[k] : CNK_QUOTA_STORED_MAX;
        memcpy(&bits, &value, sizeof bits);
        cnk_write_u8(w, (uint8_t)k);
        cnk_write_le64(w, bits);
    }
}

int cnk_meta_quota_read(cnk_reader *r, cnk_meta_quota *q, bool changes[CNK_QUOTA_KINDS]) {
    memset(q, 0, sizeof *q);
    memset(changes, 0, CNK_QUOTA_KINDS * sizeof *changes);
    q->parts = cnk_read_u8(r);
    if (q->parts == 0 || q->parts > CNK_QUOTA_ADDRESS) return CHRONIK_ECORRUPT;
    for (unsigned i = 0; i < 2; i++) {
        if (!cnk_meta_quota_part(q, i)) continue;
        q->len[i] = cnk_read_u8(r);
        const uint8_t *name = cnk_read_bytes(r, q->len[i]);
        if (name) memcpy(q->name[i], name, q->len[i]);
    }
    const uint8_t count = cnk_read_u8(r);
    for (uint8_t i = 0; i < count; i++) {
        const uint8_t kind = cnk_read_u8(r);
        const uint64_t bits = cnk_read_le64(r);
        if (r->error != 0 || kind >= CNK_QUOTA_KINDS ||
            (kind == CNK_QUOTA_CONNECTIONS) != (q->parts == CNK_QUOTA_ADDRESS))
            return CHRONIK_ECORRUPT;
        memcpy(&q->value[kind], &bits, sizeof bits);
        changes[kind] = true;
        if (!(q->value[kind] >= 0 && q->value[kind] < CNK_QUOTA_MAX)) return CHRONIK_ECORRUPT; /* nor is it a number */
    }
    return r->error ? CHRONIK_ECORRUPT : 0;
}

/* ---- in an image ------------------------------------------------------------------------------------------------- */

static int compare(const cnk_meta_quota *a, const cnk_meta_quota *b) {
    if (a->parts != b->parts) return (int)a->parts - (int)b->parts;
    for (int i = 0; i < 2; i++) {
        if (a->len[i] != b->len[i]) return (int)a->len[i] - (int)b->len[i];
        const int order = memcmp(a->name[i], b->name[i], a->len[i]);
        if (order != 0) return order;
    }
    return 0;
}

/* Where it is, or would be. */
static size_t position(const cnk_meta_quotas *quotas, const cnk_meta_quota *q, bool *ret_found) {
    size_t low = 0, high = quotas ? quotas->count : 0;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (compare(&quotas->at[middle], q) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_found = quotas && low < quotas->count && compare(&quotas->at[low], q) == 0;
    return low;
}

const cnk_meta_quota *cnk_meta_quota_find(const cnk_meta_quotas *quotas, const cnk_meta_quota *who) {
    bool found;
    const size_t at = position(quotas, who, &found);
    return found ? &quotas->at[at] : NULL;
}

bool cnk_meta_quota_name(cnk_meta_quota *q, unsigned part, cnk_text name) {
    const unsigned i = part == CNK_QUOTA_CLIENT;
    if (name.len > CNK_USER_BYTES_MAX) return false;
    q->parts |= (uint8_t)part;
    q->len[i] = (uint8_t)name.len;
    if (name.len > 0) memcpy(q->name[i], name.p, name.len);
    return true;
}

/* As Kafka orders them: the most exact first. What a quota names with neither a name nor `ANY` counts for all that share the rest. */
double cnk_meta_quota_of(const cnk_meta_quotas *quotas, cnk_quota_kind kind, cnk_text user, cnk_text client,
                         unsigned *ret_shares) {
    enum { NONE, ANY, NAMED };
    static const struct {
        uint8_t user, client;
    } levels[] = {{NAMED, NAMED}, {NAMED, ANY}, {NAMED, NONE}, {ANY, NAMED},
                  {ANY, ANY},     {ANY, NONE},  {NONE, NAMED}, {NONE, ANY}};
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        cnk_meta_quota who;
        who.parts = who.len[0] = who.len[1] = 0;
        if (levels[i].user &&
            !cnk_meta_quota_name(&who, CNK_QUOTA_USER, levels[i].user == NAMED ? user : (cnk_text){"", 0}))
            continue;
        if (levels[i].client &&
            !cnk_meta_quota_name(&who, CNK_QUOTA_CLIENT, levels[i].client == NAMED ? client : (cnk_text){"", 0}))
            continue;
        const cnk_meta_quota *found = cnk_meta_quota_find(quotas, &who);
        if (!found || found->value[kind] <= 0) continue;
        *ret_shares = found->parts;
        return found->value[kind];
    }
    return 0;
}

double cnk_meta_quota_of_address(const cnk_meta_quotas *quotas, cnk_text address) {
    cnk_meta_quota who = {0};
    const cnk_meta_quota *found =
        cnk_meta_quota_name(&who, CNK_QUOTA_ADDRESS, address) ? cnk_meta_quota_find(quotas, &who) : NULL;
    who.len[0] = 0;
    if (!found) found = cnk_meta_quota_find(quotas, &who);
    return found ? found->value[CNK_QUOTA_CONNECTIONS] : 0;
}

/* The image's own array, with room for one more. */
static int make_room(cnk_meta_image *image) {
    const cnk_meta_quotas *old = image->quotas;
    const size_t count = old ? old->count : 0;
    if (old && count < old->capacity && atomic_load(&old->refs) == 1) return 0;
    const size_t capacity = count + count / 2 + 4;
    cnk_meta_quotas *quotas = cnk_malloc(sizeof *quotas + capacity * sizeof quotas->at[0]);
    if (quotas == NULL) return CHRONIK_ENOMEM;
    atomic_init(&quotas->refs, 1);
    quotas->count = count;
    quotas->capacity = capacity;
    if (count > 0) memcpy(quotas->at, old->at, count * sizeof old->at[0]);
    cnk_meta_quotas_unref(image->quotas);
    image->quotas = quotas;
    return 0;
}

int cnk_meta_quota_apply(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_quota q;
    bool changes[CNK_QUOTA_KINDS], found, any = false;
    int rc = cnk_meta_quota_read(body, &q, changes);
    if (rc == 0) rc = make_room(image);
    if (rc != 0) return rc;
    cnk_meta_quotas *quotas = image->quotas;
    const size_t at = position(quotas, &q, &found);
    cnk_meta_quota *here = &quotas->at[at];
    for (int k = 0; k < CNK_QUOTA_KINDS; k++) {
        if (!changes[k] && found) q.value[k] = here->value[k];
        any |= q.value[k] > 0;
    }
    if (found && !any) memmove(here, here + 1, (--quotas->count - at) * sizeof *here);
    if (!found && any) memmove(here + 1, here, (quotas->count++ - at) * sizeof *here);
    if (any) *here = q;
    if (quotas->count == 0) { /* then nobody is asked for any */
        cnk_meta_quotas_unref(quotas);
        image->quotas = NULL;
    }
    return 0;
}

const char *cnk_meta_quota_key(cnk_quota_kind kind) {
    static const char *const keys[CNK_QUOTA_KINDS] = {[CNK_QUOTA_PRODUCE] = "producer_byte_rate",
                                                      [CNK_QUOTA_FETCH] = "consumer_byte_rate",
                                                      [CNK_QUOTA_TIME] = "request_percentage",
                                                      [CNK_QUOTA_MUTATIONS] = "controller_mutation_rate",
                                                      [CNK_QUOTA_CONNECTIONS] = "connection_creation_rate"};
    return keys[kind];
}
