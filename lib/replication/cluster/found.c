/* Founding a cluster: see found.h. */
#include "replication/cluster/found.h"

#include "replication/meta/roles.h"

bool cnk_founding_has(const cnk_founding *f, const cnk_uuid *directory, int32_t *ret_id) {
    for (size_t i = 0; i < f->nodes.count; i++)
        if (cnk_uuid_equal(&f->nodes.voter[i].directory, directory)) {
            *ret_id = f->nodes.voter[i].node;
            return true;
        }
    return false;
}

static bool same_nodes(const cnk_voters *a, const cnk_voters *b) {
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++) {
        size_t at = 0;
        while (at < b->count && !cnk_uuid_equal(&a->voter[i].directory, &b->voter[at].directory)) at++;
        if (at == b->count || a->voter[i].node != b->voter[at].node) return false;
    }
    return true;
}

static bool same_proposal(const cnk_founding *a, const cnk_founding *b) {
    return a->number == b->number && cnk_uuid_equal(&a->cluster_id, &b->cluster_id) && same_nodes(&a->nodes, &b->nodes);
}

/* Not everybody may tell the secret yet. */
static bool knows_more(const cnk_founding *a, const cnk_founding *b) {
    return !cnk_uuid_is_zero(&a->secret) && cnk_uuid_is_zero(&b->secret);
}

/* What others have heard of a beginning holds for all; of two, the newer one.
 *
 * Where this node has agreed to a newer proposal, that one may have begun, too: unless one of its nodes has begun the older one, and so will
 * never agree to it. Else all must be heard first. */
static bool begun(const cnk_uuid *self, const cnk_founding *now, const cnk_found_place *places, size_t count,
                  cnk_founding *ret, cnk_found_why *ret_why) {
    const cnk_found_say *newest = NULL;
    bool all = true;
    int32_t id;
    for (size_t i = 0; i < count; i++) {
        const cnk_found_say *s = &places[i].says;
        all = all && places[i].heard;
        if (places[i].heard && s->founding.stage == CNK_FOUND_BEGUN &&
            (newest == NULL || s->founding.number > newest->founding.number ||
             (s->founding.number == newest->founding.number &&
              (s->place > newest->place ||
               (s->place == newest->place && knows_more(&s->founding, &newest->founding))))))
            newest = s;
    }
    if (newest == NULL) return false;
    *ret = newest->founding;
    *ret_why = cnk_founding_has(ret, self, &id) || newest->place > 0 ? CNK_FOUND_GOES_ON : CNK_FOUND_ELSEWHERE;
    if (newest->place > 0) return true; /* the members have let it in */
    return all || ret->number >= now->number || cnk_founding_has(now, &newest->directory, &id);
}

static cnk_found_why look(const cnk_uuid *self, const cnk_found_place *places, size_t count, size_t *ret_place) {
    bool listed = false;
    for (*ret_place = 0; *ret_place < count; ++*ret_place) {
        const cnk_found_place *p = &places[*ret_place];
        if (!p->heard) return CNK_FOUND_WAITS;
        for (size_t i = 0; i < *ret_place; i++)
            if (cnk_uuid_equal(&places[i].says.directory, &p->says.directory)) return CNK_FOUND_TWICE;
        listed = listed || cnk_uuid_equal(self, &p->says.directory);
    }
    return listed ? CNK_FOUND_GOES_ON : CNK_FOUND_NOT_LISTED;
}

bool cnk_found_step(const cnk_uuid *self, const cnk_founding *now, const cnk_found_place *places, size_t count,
                    const cnk_uuid *spare, cnk_founding *ret, cnk_found_why *ret_why, size_t *ret_place) {
    cnk_voters wanted = {.count = (uint8_t)count};
    const cnk_found_say *first = NULL;
    uint64_t greatest = now->number;
    bool all = now->stage == CNK_FOUND_AGREED, settled = all, prove = true;
    int32_t id;
    *ret_why = CNK_FOUND_GOES_ON;
    if (now->stage == CNK_FOUND_BEGUN) return false;
    if (begun(self, now, places, count, ret, ret_why)) return *ret_why == CNK_FOUND_GOES_ON;
    *ret_why = look(self, places, count, ret_place);
    if (*ret_why != CNK_FOUND_GOES_ON) return false;
    for (size_t i = 0; i < count; i++) {
        const cnk_found_say *s = &places[i].says;
        const cnk_founding *f = cnk_uuid_equal(&s->directory, self) ? now : &s->founding;
        wanted.voter[i] = (cnk_voter){places[i].id, s->directory};
        if (first == NULL || memcmp(s->directory.bytes, first->directory.bytes, sizeof s->directory.bytes) < 0)
            first = s;
        if (f->number > greatest) greatest = f->number;
        prove = prove && s->bits != 0; /* a stored directory without a key has none */
        all = all && f->stage == CNK_FOUND_AGREED && same_proposal(f, now);
        settled = settled && (f->number < now->number || same_proposal(f, now));
    }
    if (all && same_nodes(&now->nodes, &wanted)) {
        *ret = *now;
        ret->stage = CNK_FOUND_BEGUN;
        return true;
    }
    if (!cnk_uuid_equal(&first->directory, self)) {
        *ret = first->founding;
        return ret->stage == CNK_FOUND_AGREED && ret->number > now->number && same_nodes(&ret->nodes, &wanted) &&
               cnk_founding_has(ret, self, &id);
    }
    if (settled && same_nodes(&now->nodes, &wanted)) return false; /* the others have still to agree */
    *ret = (cnk_founding){
        .stage = CNK_FOUND_AGREED, .number = greatest + 1, .cluster_id = *spare, .nodes = wanted, .proofs = prove};
    return true;
}

cnk_found_why cnk_found_select(const cnk_found_place *places, size_t count, size_t founders, const cnk_uuid *expected,
                               cnk_found_place *ret, size_t *ret_count, size_t *ret_place) {
    const bool any_will_do = cnk_uuid_is_zero(expected);
    bool exists = false;
    *ret_count = 0;
    for (size_t i = 0; i < count; i++) {
        const cnk_founding *f = &places[i].says.founding;
        const bool has_begun = places[i].heard && f->stage == CNK_FOUND_BEGUN;
        const bool fits = has_begun && (any_will_do || cnk_uuid_equal(&f->cluster_id, expected));
        exists |= fits;
        if (i >= founders && !fits) continue;
        ret[*ret_count] = places[i];
        if (has_begun && !fits) ret[*ret_count].heard = false;
        ++*ret_count;
    }
    if (exists) return CNK_FOUND_GOES_ON;
    if (!any_will_do) return CNK_FOUND_EXPECTS;
    /* A later node that listens and does not answer may be recovering the cluster's data. */
    for (*ret_place = 0; *ret_place < count; ++*ret_place)
        if (!places[*ret_place].heard && (*ret_place < founders || !places[*ret_place].absent)) return CNK_FOUND_WAITS;
    return CNK_FOUND_GOES_ON;
}

static void write_all_but_proofs(const cnk_found_say *say, cnk_writer *w) {
    const cnk_founding *f = &say->founding;
    cnk_write_u8(w, (uint8_t)f->stage);
    cnk_write_bytes(w, say->directory.bytes, sizeof say->directory.bytes);
    cnk_write_le64(w, f->number);
    cnk_write_bytes(w, f->cluster_id.bytes, sizeof f->cluster_id.bytes);
    cnk_write_u8(w, f->nodes.count);
    for (size_t i = 0; i < f->nodes.count; i++) {
        cnk_write_le32(w, (uint32_t)f->nodes.voter[i].node);
        cnk_write_uuid(w, &f->nodes.voter[i].directory);
    }
    cnk_write_le32(w, say->place);
    cnk_stranger_write(&say->stranger, w);
    if (say->bits == 0) return;
    cnk_write_u8(w, (uint8_t)(say->bits | (f->proofs ? CNK_FOUND_PROOFS : 0u)));
    cnk_write_uuid(w, &say->nonce);
    cnk_write_uuid(w, &say->key);
    cnk_write_uuid(w, &f->secret);
}

void cnk_found_write(const cnk_found_say *say, cnk_writer *w) {
    write_all_but_proofs(say, w);
    if (say->bits != 0) cnk_proofs_write(w, &say->proofs);
    if (say->bits == 0 || (say->stranger.disk_bytes == 0 && !cnk_peer_claim_has_key(&say->claim))) return;

    cnk_write_le64(w, say->stranger.disk_bytes);
    cnk_write_le64(w, say->stranger.free_bytes);
    cnk_peer_claim_write(&say->claim, w);
}

enum { SAID_BYTES_MAX = 1024, RELAY_PROVEN = 1, RELAY_KEY = 2 };

static const char *part_of(bool asks) { return asks ? "asks" : "answers"; }

static cnk_text said(const cnk_found_say *say, const cnk_uuid *nonce, uint8_t bytes[SAID_BYTES_MAX]) {
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, SAID_BYTES_MAX);
    cnk_write_uuid(&w, nonce);
    write_all_but_proofs(say, &w);
    if (say->binds_key) cnk_peer_claim_write(&say->claim, &w);
    return (cnk_text){(const char *)bytes, w.len};
}

void cnk_found_prove(cnk_found_say *say, const cnk_secrets *secrets, bool asks, const cnk_uuid *nonce) {
    uint8_t bytes[SAID_BYTES_MAX];
    cnk_proofs_make(secrets, part_of(asks), said(say, nonce, bytes), &say->proofs);
}

bool cnk_found_proves(const cnk_found_say *say, const cnk_secrets *secrets, bool asks, const cnk_uuid *nonce) {
    uint8_t bytes[SAID_BYTES_MAX];
    return cnk_proofs_right(secrets, part_of(asks), said(say, nonce, bytes), &say->proofs);
}

void cnk_stranger_write(const cnk_stranger *s, cnk_writer *w) {
    cnk_write_le16(w, (uint16_t)strlen(s->host));
    cnk_write_bytes(w, s->host, strlen(s->host));
    cnk_write_le16(w, s->kafka);
    cnk_write_le16(w, s->wal);
    cnk_write_le16(w, s->raft);
}

void cnk_stranger_read(cnk_reader *r, cnk_stranger *s) {
    const uint16_t len = cnk_read_le16(r);
    const uint8_t *host = len < sizeof s->host ? cnk_read_bytes(r, len) : NULL;
    if (host == NULL || memchr(host, 0, len)) {
        cnk_reader_fail(r);
        return;
    }
    memcpy(s->host, host, len);
    s->kafka = cnk_read_le16(r);
    s->wal = cnk_read_le16(r);
    s->raft = cnk_read_le16(r);
}

void cnk_stranger_relay_write(const cnk_stranger *s, cnk_writer *w) {
    const bool has_key = !cnk_uuid_is_zero(&s->key);
    cnk_write_le32(w, (uint32_t)s->who.node);
    cnk_write_uuid(w, &s->who.directory);
    cnk_write_u8(w, (uint8_t)((s->proven ? RELAY_PROVEN : 0) | (has_key ? RELAY_KEY : 0)));
    cnk_write_u8(w, s->role);
    cnk_stranger_write(s, w);
    if (has_key) cnk_write_uuid(w, &s->key);
}

int cnk_stranger_relay_read(cnk_reader *r, cnk_stranger *ret) {
    *ret = (cnk_stranger){.who.node = (int32_t)cnk_read_le32(r), .relayed = true};
    ret->who.directory = cnk_read_uuid(r);
    const uint8_t bits = cnk_read_u8(r);
    ret->proven = bits & RELAY_PROVEN;
    ret->role = cnk_read_u8(r);
    cnk_stranger_read(r, ret);
    if (bits & RELAY_KEY) ret->key = cnk_read_uuid(r);
    return r->error != 0 || ret->who.node < 0 || ret->role > CNK_NODE_QUERY ? CHRONIK_EPROTO : 0;
}

int cnk_found_read(cnk_reader *r, cnk_found_say *ret) {
    cnk_founding *f = &ret->founding;
    *ret = (cnk_found_say){.founding = {.stage = CNK_FOUND_FRESH}};
    const uint8_t stage = cnk_read_u8(r);
    ret->directory = cnk_read_uuid(r);
    f->number = cnk_read_le64(r);
    f->cluster_id = cnk_read_uuid(r);
    f->nodes.count = cnk_read_u8(r);
    if (r->error != 0 || stage > CNK_FOUND_BEGUN || f->nodes.count > CNK_REPLICA_VOTERS_MAX) return CHRONIK_EPROTO;
    f->stage = (cnk_found_stage)stage;
    for (size_t i = 0; i < f->nodes.count; i++) {
        f->nodes.voter[i].node = (int32_t)cnk_read_le32(r);
        f->nodes.voter[i].directory = cnk_read_uuid(r);
    }
    ret->place = cnk_read_le32(r);
    cnk_stranger_read(r, &ret->stranger);
    if (cnk_reader_left(r) > 0 && r->p[0] != 0) {
        ret->bits = cnk_read_u8(r);
        ret->nonce = cnk_read_uuid(r);
        ret->key = cnk_read_uuid(r);
        f->secret = cnk_read_uuid(r);
        cnk_proofs_read(r, &ret->proofs);
        f->proofs = ret->bits & CNK_FOUND_PROOFS;
    }
    if (ret->bits != 0 && cnk_reader_left(r) >= 2 * sizeof(uint64_t)) {
        ret->stranger.disk_bytes = cnk_read_le64(r);
        ret->stranger.free_bytes = cnk_read_le64(r);
        ret->claim = cnk_peer_claim_read(r);
    }
    return r->error ? CHRONIK_EPROTO : 0;
}
