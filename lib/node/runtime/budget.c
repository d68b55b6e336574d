/* The table of shares. Each share gets memory by its weight, between its least and its full size. Memory that a full share
 * leaves goes to the others, so a generous budget changes nothing. */
#include "node/runtime/budget.h"

#include <inttypes.h>
#include <stdio.h>

#define MIB (UINT64_C(1) << 20)
#define BYTES_MAX (UINT64_C(1) << 48) /* larger values count as this, so that sums cannot overflow */
#define NO_OPTION CNK_CONF_COUNT

enum {
    BUDGET_BYTES_MIN = 64000000,
    PROGRAM_BYTES = 12 << 20, /* code and stacks */
    UNDIVIDED_PART = 16,      /* of the budget, for partitions, connections and the allocator */
    CATCH_UP_PART = 2,        /* of that, for replicas that catch up */
    HOST_PART = 2,            /* of the cgroup's limit, for a node in a host program */
    FRAME_PART = 4,           /* of the budget, for one request at Kafka's port. The WAL copies it */
    COMPACTION_PART = 16,     /* of the memory, at most */
    SQL_PART = 8              /* likewise */
};

typedef struct share_row {
    unsigned weight; /* about its MiB in a budget of 256 MiB */
    unsigned least_kib;
    unsigned full_mib; /* unless the option gives it */
    cnk_conf_id option;
    uint64_t shard_bytes_min; /* 0: the sizes are the node's, and not each shard's */
} share_row;

/* clang-format off */
static const share_row table[CNK_BUDGET_SHARES] = {
    [CNK_BUDGET_RECEIVE_PRODUCE] = { 8, 2048, 256, CNK_CONF_RECEIVE_MEMORY, CNK_BUDGET_SHARD_BYTES_MIN},
    [CNK_BUDGET_RECEIVE_OTHER]   = { 2,  512, 256, CNK_CONF_RECEIVE_MEMORY, CNK_BUDGET_SHARD_BYTES_MIN},
    [CNK_BUDGET_RECEIVE_BUFFERS] = { 4, 1024,  24, NO_OPTION,               24 * MIB},
    [CNK_BUDGET_FETCH_SESSIONS]  = { 1,  256,  16, NO_OPTION,               16 * MIB},
    [CNK_BUDGET_FETCH_MEMORY]    = { 5, 2048,  64, NO_OPTION,               CNK_BUDGET_SHARD_BYTES_MIN},
    [CNK_BUDGET_FETCH_FILES]     = {16, 4096,  80, NO_OPTION,               CNK_BUDGET_SHARD_COLD_BYTES_MIN},
    [CNK_BUDGET_WAL_CACHE]       = {12, 4096,   0, CNK_CONF_WAL_CACHE,      CNK_BUDGET_SHARD_BYTES_MIN},
    [CNK_BUDGET_WAL_UNSYNCED]    = {10, 2048,   0, CNK_CONF_WAL_UNSYNCED,   CNK_BUDGET_SHARD_BYTES_MIN},
    [CNK_BUDGET_READ_AHEAD]      = { 9, 2048,  64, NO_OPTION,               0},
    [CNK_BUDGET_PACK_WRITERS]    = { 9, 8192,  48, NO_OPTION,               0},
    [CNK_BUDGET_PACK_CACHES]     = { 4, 1024,  72, NO_OPTION,               0},
    [CNK_BUDGET_COMPACTION]      = { 6, 1024,   0, CNK_CONF_CLEANER_MEMORY, 0},
    [CNK_BUDGET_INDEXER]         = {16, 4096,   0, NO_OPTION,               0},
    [CNK_BUDGET_INDEX_CACHE]     = { 3,  512,  64, NO_OPTION,               0},
    [CNK_BUDGET_LINKS]           = { 3, 1024,  64, NO_OPTION,               0},
    [CNK_BUDGET_HOST_RECORDS]    = { 8, 2048,   0, CNK_CONF_CALLS_RECORDS,  0},
    [CNK_BUDGET_HTTP]            = {12, 2048,   0, CNK_CONF_HTTP_MEMORY,    0},
    [CNK_BUDGET_REQUESTS]        = {66, 8192, 256, NO_OPTION,               0},
    [CNK_BUDGET_SQL]             = {41, 8192,   0, CNK_CONF_SQL_MEMORY,     0}};
/* clang-format on */

static uint64_t smaller(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t larger(uint64_t a, uint64_t b) { return a > b ? a : b; }

/* Kafka's default of queued.max.request.bytes is -1, which asks for no size. */
static bool has_size(const cnk_conf *conf, cnk_conf_id option) {
    return option != NO_OPTION && (option != CNK_CONF_RECEIVE_MEMORY || cnk_conf_int(conf, option) > 0);
}

static bool is_set(const cnk_conf *conf, cnk_conf_id option) {
    return has_size(conf, option) && cnk_conf_source_of(conf, option) != CNK_CONF_FROM_DEFAULT;
}

static uint64_t bytes_of(const cnk_conf *conf, cnk_conf_id option) {
    return smaller((uint64_t)cnk_conf_int(conf, option), BYTES_MAX);
}

/* ---- planning ------------------------------------------------------------------------------------------------------- */

static uint64_t full_bytes(cnk_budget_share share, const cnk_conf *conf, const cnk_budget_machine *m) {
    const share_row *row = &table[share];
    const uint64_t bytes = has_size(conf, row->option) ? bytes_of(conf, row->option) : row->full_mib * MIB;

    if (row->shard_bytes_min > 0) {
        uint64_t each = larger(bytes / m->dividing_shards, smaller(bytes, row->shard_bytes_min));
        if (row->option == CNK_CONF_RECEIVE_MEMORY) each = larger(each, bytes_of(conf, CNK_CONF_REQUEST_MAX));
        return each * m->shards;
    }

    switch (share) {
    case CNK_BUDGET_COMPACTION:
        if (is_set(conf, row->option) || m->memory_bytes == 0) return bytes;
        return smaller(bytes, m->memory_bytes / COMPACTION_PART);
    case CNK_BUDGET_INDEXER: return (uint64_t)m->index_threads * CNK_BUDGET_INDEXER_BYTES;
    case CNK_BUDGET_HOST_RECORDS: return cnk_conf_bool(conf, CNK_CONF_EMBEDDED) ? bytes : 0;
    case CNK_BUDGET_SQL:
        return larger(bytes, m->memory_bytes / SQL_PART) + (uint64_t)m->query_threads * CNK_BUDGET_RESPONSE_BYTES;
    default: return bytes;
    }
}

/* Gives each unit of weight so many bytes, and returns the sum of all shares. */
static uint64_t deal(cnk_budget *b, size_t shards, uint64_t unit_bytes) {
    uint64_t sum = 0;
    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++) {
        const uint64_t least = ((uint64_t)table[i].least_kib << 10) * (table[i].shard_bytes_min > 0 ? shards : 1);
        b->shares[i].fair_bytes = smaller(larger(table[i].weight * unit_bytes, least), b->shares[i].full_bytes);
        sum += b->shares[i].fair_bytes;
    }
    return sum;
}

static uint64_t undivided_bytes(const cnk_budget *b) { return PROGRAM_BYTES + b->bytes / UNDIVIDED_PART; }

/* Finds the largest unit that fits, bit by bit. */
static void divide(cnk_budget *b, size_t shards) {
    const uint64_t undivided = undivided_bytes(b);
    uint64_t unit_bytes = 0;
    for (uint64_t bit = BYTES_MAX; bit > 0; bit /= 2)
        if (b->bytes == 0 || undivided + deal(b, shards, unit_bytes + bit) <= b->bytes) unit_bytes += bit;

    (void)deal(b, shards, unit_bytes);
}

/* The option is for one statement, and the share for all. A statement leaves room for two responses, or half of the share. */
static void plan_sql(cnk_budget *b, const cnk_conf *conf) {
    const uint64_t fair = b->shares[CNK_BUDGET_SQL].fair_bytes, responses = UINT64_C(2) * CNK_BUDGET_RESPONSE_BYTES;
    b->statement_bytes = bytes_of(conf, CNK_CONF_SQL_MEMORY);
    if (!is_set(conf, CNK_CONF_SQL_MEMORY))
        b->statement_bytes = smaller(b->statement_bytes, fair - smaller(fair / 2, responses));

    b->shares[CNK_BUDGET_SQL].bytes = larger(fair, b->statement_bytes);
}

/* A batch of message.max.bytes always passes. A loan takes three quarters of the pool, so the node has one at a time, and
 * small requests still pass. */
static void plan_frames(cnk_budget *b, const cnk_conf *conf) {
    const uint64_t full = bytes_of(conf, CNK_CONF_REQUEST_MAX);
    b->frame_bytes = b->frame_own_bytes = full;
    if (b->bytes == 0 || is_set(conf, CNK_CONF_REQUEST_MAX)) return;

    b->frame_own_bytes = smaller(full, larger(b->bytes / FRAME_PART, bytes_of(conf, CNK_CONF_MESSAGE_MAX) + MIB));
    b->frame_loan_bytes = b->shares[CNK_BUDGET_REQUESTS].bytes / 4 * 3;
    b->frame_bytes = smaller(full, b->frame_own_bytes + b->frame_loan_bytes);
}

void cnk_budget_plan(cnk_budget *b, const cnk_conf *conf, const cnk_budget_machine *machine) {
    *b = (cnk_budget){.bytes = bytes_of(conf, CNK_CONF_MEMORY), .cgroup_bytes = machine->cgroup_bytes};
    if (b->bytes == 0) b->bytes = b->cgroup_bytes / (cnk_conf_bool(conf, CNK_CONF_EMBEDDED) ? HOST_PART : 1);

    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++)
        b->shares[i].full_bytes = full_bytes((cnk_budget_share)i, conf, machine);
    divide(b, machine->shards);
    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++)
        b->shares[i].bytes = is_set(conf, table[i].option) ? b->shares[i].full_bytes : b->shares[i].fair_bytes;
    plan_sql(b, conf);
    plan_frames(b, conf);

    cnk_memory_pool_init(&b->requests, b->shares[CNK_BUDGET_REQUESTS].bytes,
                         cnk_budget_reduces(b, CNK_BUDGET_REQUESTS));
    cnk_memory_pool_init(&b->sql, b->shares[CNK_BUDGET_SQL].bytes, true);
}

/* ---- the result ----------------------------------------------------------------------------------------------------- */

bool cnk_budget_reduces(const cnk_budget *b, cnk_budget_share share) {
    return b->shares[share].bytes < b->shares[share].full_bytes;
}

uint64_t cnk_budget_scale(const cnk_budget *b, cnk_budget_share share, uint64_t full) {
    if (!cnk_budget_reduces(b, share)) return full;
    return (uint64_t)((double)full * (double)b->shares[share].bytes / (double)b->shares[share].full_bytes);
}

/* It also gets the memory that full shares leave. A row in the table would lower the limits of requests. */
uint64_t cnk_budget_catch_up_bytes(const cnk_budget *b) {
    uint64_t used = undivided_bytes(b);
    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++) used += b->shares[i].bytes;
    return b->bytes / UNDIVIDED_PART / CATCH_UP_PART + b->bytes - smaller(used, b->bytes);
}

int64_t cnk_budget_option(const cnk_budget *b, const cnk_conf *conf, cnk_conf_id option) {
    const int64_t value = cnk_conf_int(conf, option);
    if (cnk_conf_source_of(conf, option) != CNK_CONF_FROM_DEFAULT) return value;

    switch (option) {
    case CNK_CONF_MEMORY: return (int64_t)b->bytes;
    case CNK_CONF_SQL_MEMORY: return (int64_t)smaller((uint64_t)value, b->sql.limit + b->requests.limit);
    case CNK_CONF_REQUEST_MAX: return (int64_t)b->frame_bytes;
    case CNK_CONF_CLEANER_MEMORY: return (int64_t)b->shares[CNK_BUDGET_COMPACTION].bytes;
    default: break;
    }

    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++)
        if (table[i].option == option) return (int64_t)cnk_budget_scale(b, (cnk_budget_share)i, (uint64_t)value);
    return value;
}

/* Returns whether a set option allows more than the budget would. */
static bool exceeds(const cnk_budget *b, const cnk_conf *conf, cnk_conf_id option) {
    if (option == CNK_CONF_REQUEST_MAX || option == CNK_CONF_MESSAGE_MAX)
        return is_set(conf, option) && bytes_of(conf, option) > b->bytes / FRAME_PART;

    for (size_t i = 0; i < CNK_BUDGET_SHARES; i++)
        if (table[i].option == option) return b->shares[i].bytes > b->shares[i].fair_bytes;
    return false;
}

bool cnk_budget_is_exceeded(const cnk_budget *b, const cnk_conf *conf, char ret_why[CNK_BUDGET_WARNING_BYTES]) {
    if (b->bytes == 0) return false;

    if (b->cgroup_bytes > 0 && b->bytes > b->cgroup_bytes) {
        snprintf(ret_why, CNK_BUDGET_WARNING_BYTES,
                 "memory.bytes exceeds the cgroup's limit of %" PRIu64
                 " MiB, so the kernel may kill this node: leave the "
                 "option out, or raise the limit",
                 b->cgroup_bytes / MIB);
        return true;
    }

    if (b->bytes < BUDGET_BYTES_MIN) {
        snprintf(ret_why, CNK_BUDGET_WARNING_BYTES,
                 "the memory budget is %" PRIu64 " MiB, and a node needs 64 MB: " CNK_BUDGET_REMEDY, b->bytes / MIB);
        return true;
    }

    char names[CNK_BUDGET_WARNING_BYTES / 2] = "";
    size_t len = 0;
    const cnk_conf_option *o;
    for (size_t i = 0; len < sizeof names && (o = cnk_conf_option_at(i)) != NULL; i++)
        if (exceeds(b, conf, o->id))
            len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len ? ", " : "", o->name);
    if (len == 0) return false;

    snprintf(ret_why, CNK_BUDGET_WARNING_BYTES,
             "this node may exceed its memory budget of %" PRIu64
             " MiB, since options are set above their shares (%s): "
             "leave them out, or " CNK_BUDGET_REMEDY,
             b->bytes / MIB, names);
    return true;
}

const char *cnk_budget_why_busy(const cnk_reservation *r) {
    return r->is_over_share ? CNK_SHARE_USED_UP("the node's memory") "; try again" : CNK_BUDGET_BUSY;
}

uint64_t cnk_budget_refusals(const cnk_budget *b) { return b->requests.refusals + b->sql.refusals + b->frames_refused; }
