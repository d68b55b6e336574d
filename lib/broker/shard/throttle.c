/* Who has had more than his quota, and how long he has to wait.
 *
 * An account is one number: the moment at which all that was had would have come at the quota's rate. Each request moves it on by what the
 * request costs. It never lies more than WINDOW_NS back, so whoever has been idle may have that much at once. Whoever is ahead of the clock waits
 * for it. That is Kafka's rule for its eleven samples of a second, without samples. Mutations have the eleven seconds of Kafka's token bucket.
 *
 * Shards share the accounts, in a table that the first quota makes: each place is taken and moved with atomic operations alone. Whoever finds no
 * place among those of his hash shares the last one. Clients choose their ids, so one that changes it gets a new account: only a user's quota
 * holds against that. Client ids and addresses have tables of their own, so that no flood of them pushes users into one account.
 *
 * Each node counts for itself, as Kafka's do. */
#include "broker/shard/shard.h"
#include "broker/shard/throttle.h"
#include "platform/base/mem.h"
#include "platform/base/siphash.h"

enum { ACCOUNTS = 16384, PROBES = 8 };
typedef enum book { USERS, CLIENTS, ADDRESSES, BOOKS } book;
#define WINDOW_NS UINT64_C(10000000000)
#define BUCKET_NS UINT64_C(11000000000)
#define SECOND_NS 1e9

typedef struct account {
    _Atomic uint64_t id, until_ns;
} account;

struct cnk_throttle {
    uint64_t secret[2];
    account accounts[BOOKS][ACCOUNTS];
};

/* NULL: no memory; then nobody waits. */
static cnk_throttle *table(cnk_broker *b) {
    cnk_throttle *t = atomic_load_explicit(&b->throttle, memory_order_acquire), *other = NULL;
    if (t) return t;
    t = cnk_calloc(1, sizeof *t);
    if (!t) return NULL;
    b->io->entropy(b->io->entropy_self, t->secret, sizeof t->secret);
    if (atomic_compare_exchange_strong(&b->throttle, &other, t)) return t;
    cnk_free(t); /* another shard was faster */
    return other;
}

/* One that has been idle is as good as none. */
static account *find(account *accounts, uint64_t id, uint64_t now) {
    account *a = NULL;
    for (uint64_t i = 0; i < PROBES; i++) {
        a = &accounts[(id / 2 + i) % ACCOUNTS];
        if (atomic_load_explicit(&a->id, memory_order_relaxed) == id) return a;
    }
    for (uint64_t i = 0; i < PROBES; i++) {
        a = &accounts[(id / 2 + i) % ACCOUNTS];
        uint64_t old = atomic_load_explicit(&a->id, memory_order_relaxed);
        if (atomic_load_explicit(&a->until_ns, memory_order_relaxed) + BUCKET_NS > now) continue;
        if (atomic_compare_exchange_strong(&a->id, &old, id) || old == id) return a;
    }
    return a;
}

static uint64_t id_of(const cnk_throttle *t, cnk_quota_kind kind, unsigned shares, cnk_text user, cnk_text client) {
    uint8_t bytes[2 + 2 * (CNK_USER_BYTES_MAX + 1)];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, (uint8_t)(kind * 4 + shares));
    for (int i = 0; i < 2; i++) {
        const cnk_text name = i ? client : user;
        const size_t len = name.len < CNK_USER_BYTES_MAX ? name.len : CNK_USER_BYTES_MAX;
        if (!(shares & (i ? CNK_QUOTA_CLIENT : CNK_QUOTA_USER))) continue;
        cnk_write_u8(&w, (uint8_t)len);
        cnk_write_bytes(&w, name.p, len);
    }
    return cnk_siphash_of(t->secret, bytes, w.len).part[0] | 1u; /* 0: nobody's */
}

/* Moves the account on, and returns its debt. With `in_full`, a cost that would run it into debt is not charged. */
static uint64_t charge(account *a, uint64_t now, uint64_t window_ns, double cost, bool in_full) {
    const uint64_t cost_ns = cost < (double)CNK_THROTTLE_NS_MAX ? (uint64_t)cost : CNK_THROTTLE_NS_MAX;
    uint64_t old = atomic_load_explicit(&a->until_ns, memory_order_relaxed), until;
    do until = (old > now - window_ns ? old : now - window_ns) + cost_ns;
    while (!(in_full && until > now) && !atomic_compare_exchange_weak(&a->until_ns, &old, until));
    return until > now ? until - now : 0;
}

static uint64_t now_of(cnk_shard *shard) { return cnk_shard_now_ns(shard) + BUCKET_NS; } /* nothing is less than 0 */

bool cnk_shard_has_quotas(const cnk_shard *shard) { return shard->image->quotas != NULL; }

uint64_t cnk_shard_throttle_ns(cnk_shard *shard, cnk_quota_kind kind, cnk_text user, cnk_text client, uint64_t amount) {
    unsigned shares = 0;
    const double quota = cnk_meta_quota_of(shard->image->quotas, kind, user, client, &shares);
    cnk_throttle *t = quota > 0 ? table(shard->broker) : NULL;
    if (!t) return 0;
    const uint64_t now = now_of(shard);
    const double cost = kind == CNK_QUOTA_TIME ? (double)amount * 100 / quota : (double)amount / quota * SECOND_NS;
    account *a =
        find(t->accounts[shares & CNK_QUOTA_CLIENT ? CLIENTS : USERS], id_of(t, kind, shares, user, client), now);
    return charge(a, now, kind == CNK_QUOTA_MUTATIONS ? BUCKET_NS : WINDOW_NS, cost, false);
}

uint32_t cnk_shard_fetch_quota_bytes(const cnk_shard *shard, cnk_text user, cnk_text client) {
    unsigned shares = 0;
    const double quota = cnk_meta_quota_of(shard->image->quotas, CNK_QUOTA_FETCH, user, client, &shares);
    const double bytes = quota * (double)WINDOW_NS / SECOND_NS;
    if (quota <= 0 || bytes >= UINT32_MAX) return UINT32_MAX;
    return bytes < 1 ? 1 : (uint32_t)bytes;
}

uint64_t cnk_shard_throttle_address_ns(cnk_shard *shard, cnk_text address) {
    const double quota = shard->image->quotas ? cnk_meta_quota_of_address(shard->image->quotas, address) : 0;
    cnk_throttle *t = quota > 0 ? table(shard->broker) : NULL;
    if (!t) return 0;
    const uint64_t now = now_of(shard), id = cnk_siphash_of(t->secret, address.p, address.len).part[0] | 1u;
    return charge(find(t->accounts[ADDRESSES], id, now), now, WINDOW_NS, SECOND_NS / quota, true);
}

void cnk_shard_throttle_free(cnk_broker *broker) { cnk_free(atomic_load(&broker->throttle)); }
