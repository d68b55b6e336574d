/* At the end of a beat: u8 bits (1: enforced, 2: open, 4: multi.tenant) · u32 token secret · super users · users · u8 count · an i64 for each cnk_keep.
 * A set is u32 sum · u8 count · a u32 for each. */
#include "replication/cluster/guards.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/siphash.h"
#include "replication/cluster/internal.h"

enum { ENFORCED = 1, OPEN = 2, MULTI_TENANT = 4 };

uint32_t cnk_guards_hash(cnk_text text) {
    static const uint64_t key[2] = {0, 0};
    return (uint32_t)cnk_siphash_of(key, text.p, text.len).part[0];
}

bool cnk_name_set_lists(const cnk_name_set *set, cnk_text name) {
    const uint32_t hash = cnk_guards_hash(name);
    for (uint32_t i = 0; i < set->count; i++)
        if (set->hashes[i] == hash) return true;
    return false;
}

void cnk_name_set_add(cnk_name_set *set, cnk_text name) {
    if (cnk_name_set_lists(set, name)) return;
    const uint32_t hash = cnk_guards_hash(name);
    set->sum = (uint32_t)((uint64_t)set->sum + hash);
    if (set->count < CNK_NAME_SET_MAX) set->hashes[set->count++] = hash;
}

static void write_set(const cnk_name_set *set, cnk_writer *out) {
    cnk_write_le32(out, set->sum);
    cnk_write_u8(out, (uint8_t)set->count);
    for (uint32_t i = 0; i < set->count; i++) cnk_write_le32(out, set->hashes[i]);
}

static void read_set(cnk_reader *in, cnk_name_set *ret) {
    ret->sum = cnk_read_le32(in);
    for (unsigned left = cnk_read_u8(in); left > 0; left--) {
        const uint32_t hash = cnk_read_le32(in);
        if (ret->count < CNK_NAME_SET_MAX) ret->hashes[ret->count++] = hash;
    }
}

void cnk_guards_write(const cnk_guards *g, cnk_writer *out) {
    cnk_write_u8(out,
                 (uint8_t)((g->enforced ? ENFORCED : 0) | (g->open ? OPEN : 0) | (g->multi_tenant ? MULTI_TENANT : 0)));
    cnk_write_le32(out, g->token_secret);
    write_set(&g->super_users, out);
    write_set(&g->users, out);
    cnk_write_u8(out, g->keeps_told ? CNK_KEEP_COUNT : 0);
    for (size_t i = 0; g->keeps_told && i < CNK_KEEP_COUNT; i++) cnk_write_le64(out, (uint64_t)g->keeps.value[i]);
}

void cnk_guards_read(cnk_reader *in, cnk_guards *ret) {
    const uint8_t bits = cnk_read_u8(in);
    *ret = (cnk_guards){
        .told = true, .enforced = bits & ENFORCED, .open = bits & OPEN, .multi_tenant = bits & MULTI_TENANT};
    ret->token_secret = cnk_read_le32(in);
    read_set(in, &ret->super_users);
    read_set(in, &ret->users);
    const size_t count = cnk_read_u8(in);
    ret->keeps_told = count >= CNK_KEEP_COUNT;
    for (size_t i = 0; i < count; i++) {
        const int64_t value = (int64_t)cnk_read_le64(in);
        if (i < CNK_KEEP_COUNT) ret->keeps.value[i] = value;
    }
}

bool cnk_guards_differ(const cnk_guards *own, const cnk_guards *its, int32_t node, char ret[CNK_GUARDS_TEXT_BYTES]) {
    const bool both = own->enforced && its->enforced;
    char list[192];
    if (!own->told || !its->told) return false;
    snprintf(list, sizeof list, "%s%s%s%s%s%s",
             own->enforced == its->enforced ? ""
             : own->enforced                ? ", authorizer.class.name (it has none)"
                                            : ", authorizer.class.name (this node has none)",
             own->enforced == its->enforced && own->super_users.sum != its->super_users.sum ? ", super.users" : "",
             both && own->open != its->open ? ", allow.everyone.if.no.acl.found" : "",
             own->multi_tenant != its->multi_tenant ? ", multi.tenant" : "",
             own->users.sum != its->users.sum ? ", the names in sasl.users" : "",
             own->token_secret != its->token_secret ? ", delegation.token.secret.key" : "");
    if (!list[0]) return false;
    snprintf(ret, CNK_GUARDS_TEXT_BYTES,
             "node %d differs from this node in%s. Clients can choose the weaker node: give all nodes the same values",
             (int)node, list + 1);
    return true;
}

void cnk_cluster_guards_set(cnk_cluster *c, const cnk_guards *own) { c->guards = *own; }

const cnk_guards *cnk_cluster_guards(const cnk_cluster *c, int32_t node) {
    static const cnk_guards untold;
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p ? &p->guards : node == c->options.self.node ? &c->guards : &untold;
}

void cnk_peer_guards_heard(cnk_peer *p, const cnk_guards *its, bool restarted) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    const cnk_guards *own = &p->cluster->guards;
    const bool news = restarted || !p->guards.told, first = its->told && !p->guards.told;
    char text[CNK_GUARDS_TEXT_BYTES], keeps[CNK_KEEPS_TEXT_BYTES];
    if (news && cnk_guards_differ(own, its, p->who.node, text)) h->notice(h->arg, CHRONIK_EINVAL, text);
    if (news && own->keeps_told && its->keeps_told && cnk_keeps_differ(&own->keeps, &its->keeps, p->who.node, keeps))
        h->notice(h->arg, CHRONIK_EINVAL, keeps);
    p->guards = *its;
    if (first && !restarted) cnk_cluster_changed(p->cluster);
}
