/* See connection_rows.h. */
#include "node/admin_routes/connection_rows.h"

#include <stdio.h>

#include "platform/base/ascii.h"
#include "platform/base/mem.h"

enum { HOST_BYTES_MAX = 64, TEXT_BYTES_MAX = 1024 }; /* a certificate or the host program may give a longer principal */
#define USER_PREFIX "User:"

cnk_connection_key cnk_connection_key_of(const char *name) {
    const char *word = CNK_CONNECTION_KEY_NAMES;

    for (int key = 0; key < CNK_CONNECTION_KEYS; key++) {
        const size_t len = strcspn(word, " ");
        if (cnk_text_is((cnk_text){word, len}, name)) return (cnk_connection_key)key;
        word += len + 1;
    }
    return CNK_BY_BYTES;
}

cnk_text cnk_connection_address(const cnk_net_client *c, char buffer[CNK_CONNECTION_ADDRESS_BYTES]) {
    const int len = c->host.len < HOST_BYTES_MAX ? (int)c->host.len : HOST_BYTES_MAX;
    if (c->port == 0 || len == 0) return c->host;

    const bool is_ipv6 = memchr(c->host.p, ':', c->host.len) != NULL;
    snprintf(buffer, CNK_CONNECTION_ADDRESS_BYTES, is_ipv6 ? "[%.*s]:%u" : "%.*s:%u", len, c->host.p, c->port);
    return cnk_text_of(buffer);
}

/* ---- filters -------------------------------------------------------------------------------------------------------- */

static int compare_texts(cnk_text a, cnk_text b) {
    const size_t len = a.len < b.len ? a.len : b.len;
    const int order = len > 0 ? memcmp(a.p, b.p, len) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

static bool is_wanted(cnk_text wanted, cnk_text text) { return !wanted.p || compare_texts(wanted, text) == 0; }

static bool is_wanted_user(cnk_text wanted, cnk_text user) {
    const size_t prefix = strlen(USER_PREFIX);
    const bool has_prefix = user.len > prefix && memcmp(user.p, USER_PREFIX, prefix) == 0;
    return is_wanted(wanted, user) || (has_prefix && is_wanted(wanted, (cnk_text){user.p + prefix, user.len - prefix}));
}

/* A text may have a NUL, so the C library's searches do not fit. */
static bool contains(cnk_text text, cnk_text part) {
    for (size_t at = 0; at + part.len <= text.len; at++) {
        size_t same = 0;
        while (same < part.len && tolower(text.p[at + same]) == tolower(part.p[same])) same++;
        if (same == part.len) return true;
    }
    return false;
}

bool cnk_connection_matches(const cnk_connection_query *q, const cnk_net_client *c) {
    char buffer[CNK_CONNECTION_ADDRESS_BYTES];

    if (q->only_kafka && c->protocol != CNK_NET_KAFKA) return false;
    if (!is_wanted(q->host, c->host) || !is_wanted(q->client_id, c->client_id)) return false;
    if (!is_wanted_user(q->user, c->user)) return false;
    if (q->listener.p && (q->listener.len != c->listener.len || !contains(c->listener, q->listener))) return false;

    return q->text.len == 0 || contains(c->client_id, q->text) || contains(c->user, q->text) ||
           contains(c->listener, q->text) || contains(c->software, q->text) || contains(c->version, q->text) ||
           contains(cnk_connection_address(c, buffer), q->text);
}

/* ---- order ---------------------------------------------------------------------------------------------------------- */

/* qsort passes no argument to its comparison, so each entry names the query. */
typedef struct entry {
    const cnk_connection_query *query;
    const cnk_connection_row *row;
} entry;

static int compare_numbers(uint64_t a, uint64_t b) { return (a > b) - (a < b); }

static uint64_t figure_of(const cnk_connection_row *row, cnk_connection_key key) {
    const uint64_t *rates = row->rates.per_100_s;

    switch (key) {
    case CNK_BY_RECEIVED: return rates[CNK_NET_RECEIVED];
    case CNK_BY_SENT: return rates[CNK_NET_SENT];
    case CNK_BY_REQUESTS: return rates[CNK_NET_REQUESTS];
    case CNK_BY_AGE: return row->rates.age_ms;
    default: return rates[CNK_NET_RECEIVED] + rates[CNK_NET_SENT];
    }
}

static int compare_by(cnk_connection_key key, const cnk_connection_row *a, const cnk_connection_row *b) {
    const cnk_net_client *x = &a->client, *y = &b->client;
    int order;

    switch (key) {
    case CNK_BY_NODE: return (a->node > b->node) - (a->node < b->node);
    case CNK_BY_LISTENER: return compare_texts(x->listener, y->listener);
    case CNK_BY_USER: return compare_texts(x->user, y->user);
    case CNK_BY_TLS: return compare_numbers(x->tls, y->tls);
    case CNK_BY_CLIENT_ID: return compare_texts(x->client_id, y->client_id);
    case CNK_BY_ADDRESS:
        order = compare_texts(x->host, y->host);
        return order ? order : compare_numbers(x->port, y->port);
    case CNK_BY_SOFTWARE:
        order = compare_texts(x->software, y->software);
        return order ? order : compare_texts(x->version, y->version);
    default: return compare_numbers(figure_of(b, key), figure_of(a, key));
    }
}

static int compare_entries(const void *left, const void *right) {
    const entry *a = left, *b = right;

    int order = compare_by(a->query->key, a->row, b->row);
    if (order == 0) order = compare_by(CNK_BY_NODE, a->row, b->row);
    if (order == 0) order = compare_by(CNK_BY_ADDRESS, a->row, b->row);
    return a->query->reverse ? (order < 0) - (order > 0) : order;
}

int cnk_connection_rows_sort(const cnk_connection_query *query, cnk_connection_row *rows, size_t count) {
    if (count < 2) return 0;

    entry *entries = cnk_calloc(count, sizeof *entries);
    cnk_connection_row *unsorted = cnk_calloc(count, sizeof *unsorted);
    const bool has_memory = entries && unsorted;
    if (has_memory) {
        memcpy(unsorted, rows, count * sizeof *rows);
        for (size_t i = 0; i < count; i++) entries[i] = (entry){query, &unsorted[i]};
        qsort(entries, count, sizeof *entries, compare_entries);
        for (size_t i = 0; i < count; i++) rows[i] = *entries[i].row;
    }

    cnk_free(entries);
    cnk_free(unsorted);
    return has_memory ? 0 : CHRONIK_ENOMEM;
}

/* ---- between nodes -------------------------------------------------------------------------------------------------- */

void cnk_connection_query_write(const cnk_connection_query *q, cnk_writer *to) {
    const cnk_text texts[] = {q->host, q->listener, q->user, q->client_id, q->text};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) cnk_write_text(to, texts[i]);

    cnk_write_u8(to, q->only_kafka);
    cnk_write_u8(to, (uint8_t)q->key);
    cnk_write_u8(to, q->reverse);
    cnk_write_le32(to, q->limit);
}

cnk_connection_query cnk_connection_query_read(cnk_reader *from) {
    cnk_connection_query q = {0};
    cnk_text *const texts[] = {&q.host, &q.listener, &q.user, &q.client_id, &q.text};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) *texts[i] = cnk_read_text(from);

    q.only_kafka = cnk_read_u8(from) != 0;
    const uint8_t key = cnk_read_u8(from);
    q.reverse = cnk_read_u8(from) != 0;
    q.limit = cnk_read_le32(from);

    if (key < CNK_CONNECTION_KEYS && q.limit <= CNK_CONNECTIONS_LIMIT_MAX)
        q.key = (cnk_connection_key)key;
    else
        cnk_reader_fail(from);
    return q;
}

void cnk_connection_row_write(const cnk_connection_row *row, cnk_writer *to) {
    const cnk_net_client *c = &row->client;
    const cnk_text texts[] = {c->host, c->listener, c->user, c->client_id, c->software, c->version};

    cnk_write_u8(to, (uint8_t)c->protocol);
    cnk_write_u8(to, c->tls);
    cnk_write_le16(to, c->port);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        cnk_write_text(to, (cnk_text){texts[i].p, texts[i].len < TEXT_BYTES_MAX ? texts[i].len : TEXT_BYTES_MAX});

    cnk_write_uvarint(to, row->rates.age_ms);
    for (int flow = 0; flow < CNK_NET_FLOWS; flow++) cnk_write_uvarint(to, row->rates.per_100_s[flow]);
}

cnk_connection_row cnk_connection_row_read(cnk_reader *from, int32_t node) {
    cnk_connection_row row = {.node = node};
    cnk_net_client *c = &row.client;
    cnk_text *const texts[] = {&c->host, &c->listener, &c->user, &c->client_id, &c->software, &c->version};

    const uint8_t protocol = cnk_read_u8(from);
    if (protocol < CNK_NET_PROTOCOLS)
        c->protocol = (cnk_net_protocol)protocol;
    else
        cnk_reader_fail(from);

    c->tls = cnk_read_u8(from) != 0;
    c->port = cnk_read_le16(from);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) *texts[i] = cnk_read_text(from);

    row.rates.age_ms = cnk_read_uvarint(from);
    for (int flow = 0; flow < CNK_NET_FLOWS; flow++) row.rates.per_100_s[flow] = cnk_read_uvarint(from);
    return row;
}
