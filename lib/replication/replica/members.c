/* Who belongs to a replica's group, as far as its log says: the newest configuration holds, committed or not. Those before it are kept until
 * it is committed, since it may be taken back, and since a checkpoint says what is committed.
 *
 * Raft's core knows members by numbers; here they have their nodes and directories. */
#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "replication/replica/internal.h"

/* A directory's random id stands for its log (R4). */
uint64_t cnk_replica_member(const cnk_voter *voter) {
    uint64_t id = cnk_load_le64(voter->directory.bytes);
    return id ? id : 1;
}

static uint8_t ids_of(const cnk_voters *voters, uint64_t *ids) {
    for (size_t i = 0; i < voters->count; i++) ids[i] = cnk_replica_member(&voters->voter[i]);
    return voters->count;
}

void cnk_members_ids(const cnk_replica_config *config, chronik_raft_config *ret) {
    *ret = (chronik_raft_config){0};
    ret->old_count = ids_of(&config->old, ret->old);
    ret->voter_count = ids_of(&config->new_, ret->voters);
    ret->learner_count = ids_of(&config->learners, ret->learners);
}

unsigned cnk_members_count(const cnk_replica_config *config) {
    return (unsigned)config->old.count + config->new_.count + config->learners.count;
}

const cnk_voter *cnk_members_find(const cnk_replica_config *config, uint64_t member) {
    const cnk_voters *const sets[] = {&config->new_, &config->learners, &config->old};
    for (size_t s = 0; s < sizeof sets / sizeof sets[0]; s++)
        for (size_t i = 0; i < sets[s]->count; i++)
            if (cnk_replica_member(&sets[s]->voter[i]) == member) return &sets[s]->voter[i];
    return NULL;
}

static void named(const cnk_replica_config *now, const cnk_replica_config *wanted, const uint64_t *ids, uint8_t count,
                  cnk_voters *ret) {
    for (uint8_t i = 0; i < count; i++) {
        const cnk_voter *v = cnk_members_find(now, ids[i]);
        if (v == NULL && wanted) v = cnk_members_find(wanted, ids[i]);
        CNK_ASSERT(v != NULL);
        ret->voter[ret->count++] = *v;
    }
}

void cnk_members_named(const cnk_replica *r, const cnk_replica_config *wanted, const chronik_raft_config *ids,
                       cnk_replica_config *ret) {
    const cnk_replica_config *now = cnk_replica_config_of(r);
    *ret = (cnk_replica_config){.old = {.count = 0}};
    named(now, wanted, ids->old, ids->old_count, &ret->old);
    named(now, wanted, ids->voters, ids->voter_count, &ret->new_);
    named(now, wanted, ids->learners, ids->learner_count, &ret->learners);
}

/* ---- those that hold, or did ------------------------------------------------------------------------------------------ */

int cnk_members_ready(cnk_replica *r, const cnk_replica_config *config, cnk_replica_shared **ret_shared) {
    if (cnk_array_reserve((void **)&r->past, &r->past_capacity, r->past_count + 1u, sizeof *r->past) != 0)
        return CHRONIK_ENOMEM;
    return cnk_replica_config_share(r->shard, config, ret_shared);
}

/* A stream's first entry has no predecessor, even if a checkpoint from before its commit has brought a configuration. */
void cnk_members_adopt(cnk_replica *r, cnk_replica_shared *shared, uint64_t index) {
    if (r->config && index > 1)
        r->past[r->past_count++] = (cnk_replica_past){r->config, r->config_index};
    else
        cnk_replica_config_unref(r->config);

    r->config = shared;
    r->config_index = index;
}

void cnk_members_truncated(cnk_replica *r, uint64_t last_index_kept) {
    while (r->config_index > last_index_kept) {
        CNK_ASSERT(r->past_count > 0); /* the first one is committed, or the same in all founders' logs */
        cnk_replica_config_unref(r->config);
        r->config = r->past[--r->past_count].config;
        r->config_index = r->past[r->past_count].index;
    }
}

/* How many of the earlier ones are not needed any more: something that is committed has taken their place. */
static size_t settled(const cnk_replica *r) {
    size_t n = r->past_count;
    if (r->config_index <= r->commit_index) return n;
    while (n > 0 && r->past[n - 1].index > r->commit_index) n--;
    return n > 0 ? n - 1 : 0;
}

void cnk_members_committed(cnk_replica *r) {
    const size_t gone = r->past_count > 0 ? settled(r) : 0;
    if (gone == 0) return;
    for (size_t i = 0; i < gone; i++) cnk_replica_config_unref(r->past[i].config);
    r->past_count -= gone;
    memmove(r->past, r->past + gone, r->past_count * sizeof *r->past);
}

const cnk_replica_config *cnk_members_of_commit(const cnk_replica *r) {
    const size_t n = r->past_count > 0 ? settled(r) : 0;
    return n < r->past_count ? &r->past[n].config->config : cnk_replica_config_of(r);
}

void cnk_members_free(cnk_replica *r) {
    while (r->past_count > 0) cnk_replica_config_unref(r->past[--r->past_count].config);
    cnk_free(r->past);
    cnk_replica_config_unref(r->config);
    r->past = NULL;
    r->past_capacity = 0;
    r->config = NULL;
}

/* ---- what comes from others --------------------------------------------------------------------------------------------- */

int cnk_members_read(const cnk_replica_entry *e, cnk_replica_config *ret) {
    const struct iovec *bytes = &e->payload.iov[0];
    if (bytes->iov_len != e->entry.len || cnk_crc32c(0, bytes->iov_base, bytes->iov_len) != e->payload.crc)
        return CHRONIK_ECORRUPTMESSAGE;
    cnk_reader r = cnk_reader_of(bytes->iov_base, bytes->iov_len);
    return cnk_replica_config_read(&r, ret);
}

int cnk_members_open(chronik_raft_message *m, chronik_raft_config *config, chronik_raft_entry **ret_copy) {
    *ret_copy = NULL;
    for (uint32_t i = 0; m->type == CHRONIK_RAFT_APPEND && i < m->count; i++) {
        const cnk_replica_entry *e = m->entries[i].data;
        cnk_replica_config c;
        if (e->entry.kind != CNK_ENTRY_CONFIG) continue;
        if (*ret_copy) { /* what stands from here on comes again */
            m->count = i;
            return 0;
        }
        const int rc = cnk_members_read(e, &c);
        if (rc != 0) return rc;
        *ret_copy = cnk_memdup(m->entries, m->count * sizeof *m->entries);
        if (*ret_copy == NULL) return CHRONIK_ENOMEM;
        cnk_members_ids(&c, config);
        (*ret_copy)[i].config = config;
        m->entries = *ret_copy;
    }
    return 0;
}

const cnk_replica_config *cnk_replica_config_of(const cnk_replica *r) {
    static const cnk_replica_config none = {.new_ = {.count = 0}};
    return r->config ? &r->config->config : &none;
}

bool cnk_replica_has_member(const cnk_replica *r, uint64_t member) {
    return cnk_members_find(cnk_replica_config_of(r), member) != NULL;
}

const cnk_voter *cnk_replica_partner(const cnk_replica *r) {
    const cnk_replica_config *config = cnk_replica_config_of(r);
    const uint64_t self = cnk_replica_member(&r->shard->options.self);
    if (r->raft == NULL || config->old.count > 0 || config->new_.count != 2) return NULL;
    for (int i = 0; i < 2; i++)
        if (cnk_replica_member(&config->new_.voter[i]) == self) return &config->new_.voter[1 - i];
    return NULL;
}

bool cnk_replica_sole(const cnk_replica *r) {
    const cnk_replica_config *config = cnk_replica_config_of(r);
    const cnk_voter *self = &r->shard->options.self, *voter = &config->new_.voter[0];
    return cnk_members_count(config) == 1 && config->new_.count == 1 && voter->node == self->node &&
           cnk_uuid_equal(&voter->directory, &self->directory);
}
