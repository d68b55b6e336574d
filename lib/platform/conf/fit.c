/* See fit.h. A value is replaced only where that admits no further client and deletes no further record. All others stay as they
 * are, and are refused. tests/diff/test_verdicts.py compares this with Kafka's own check. Pure. */
#include "platform/conf/fit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <chronik/raft.h>

#include "platform/conf/value.h"

enum {
    RAISE = 1, /* a number below the range becomes the lowest */
    LOWER = 2, /* one above it becomes the highest */
    DROP = 4,  /* any other value that does not fit yields to the default */
    LEAVE = 8  /* so does a value that is no number */
};

static const uint8_t ways[CNK_CONF_COUNT] = {
    /* A negative number means no limit, as the lowest does here. */
    [CNK_CONF_IDLE_MS] = RAISE,
    [CNK_CONF_REAUTH_MS] = RAISE,
    [CNK_CONF_RECEIVE_MEMORY] = RAISE,
    [CNK_CONF_RETENTION_BYTES] = RAISE,
    [CNK_CONF_RETENTION_HOURS] = RAISE,
    [CNK_CONF_RETENTION_MINUTES] = RAISE,
    [CNK_CONF_RETENTION_MS] = RAISE,
    /* Times */
    [CNK_CONF_CLEANER_BACKOFF] = LOWER,
    [CNK_CONF_GROUP_DELAY] = RAISE,
    [CNK_CONF_GROUP_MAX_SESSION] = RAISE,
    [CNK_CONF_GROUP_MIN_SESSION] = RAISE,
    [CNK_CONF_OAUTH_BACKOFF] = LOWER | DROP,
    [CNK_CONF_OAUTH_REFRESH] = DROP,
    [CNK_CONF_OFFSETS_CHECK] = LOWER,
    [CNK_CONF_RETENTION_CHECK] = LOWER,
    [CNK_CONF_SASL_FAILED_DELAY] = LOWER,
    /* Sizes and counts */
    [CNK_CONF_MIN_INSYNC] = LOWER,
    [CNK_CONF_NUM_PARTITIONS] = LOWER,
    [CNK_CONF_OFFSETS_METADATA] = RAISE | LOWER,
    [CNK_CONF_OFFSETS_PARTITIONS] = LOWER,
    [CNK_CONF_OFFSETS_SEGMENT] = RAISE,
    [CNK_CONF_REPLICATION_FACTOR] = LOWER | DROP,
    [CNK_CONF_REQUEST_MAX] = RAISE,
    [CNK_CONF_SHARE_PARTITIONS] = LOWER,
    [CNK_CONF_SHARE_SEGMENT] = RAISE,
    [CNK_CONF_TXN_PARTITIONS] = LOWER,
    [CNK_CONF_TXN_SEGMENT] = RAISE,
    /* The leader serves consumers if the selector is unknown, and a keystore's contents decide its type. */
    [CNK_CONF_REPLICA_SELECTOR] = DROP,
    [CNK_CONF_SSL_KEYSTORE_TYPE] = DROP,
    /* Kafka has no such options, so variables with these names may be meant for other programs. */
    [CNK_CONF_LOG_FORMAT] = DROP,
    [CNK_CONF_LOG_LEVEL] = DROP,
    [CNK_CONF_REGISTRY] = DROP,
/* A file of Kafka's may have any of these, so no value of them may stop the start. */
#define CNK_X(id, ...) [CNK_CONF_##id] = DROP | LEAVE,
    CNK_CONF_TOPIC_OPTIONS(CNK_X)
#undef CNK_X
};

/* Kafka reads a list, which may have blanks and repeats. */
static const char *fit_policy(const char *value) {
    for (const char *p = value; *(p += strspn(p, ", ")); p += strcspn(p, ", ")) {
        const cnk_text word = {p, strcspn(p, ", ")};
        if (!cnk_text_is(word, "compact") && !cnk_text_is(word, "delete")) return value;
    }
    if (!strstr(value, "compact")) return strstr(value, "delete") ? "delete" : value;
    return strstr(value, "delete") ? "compact,delete" : "compact";
}

/* Reads a number without regard to the option's range. */
static bool read_number(const cnk_conf_option *o, const char *value, int64_t *ret) {
    cnk_conf_option any = *o;
    any.min = INT64_MIN;
    any.max = INT64_MAX;
    *ret = INT64_MIN;
    return strcmp(value, "-9223372036854775808") == 0 || cnk_value_parse(&any, value, ret) == 0;
}

const char *cnk_conf_fit(const cnk_conf_option *o, const char *value, char buf[CNK_CONF_FIT_BYTES]) {
    const unsigned way = ways[o->id] | (o->flags & CNK_CONF_NO_EFFECT ? RAISE | LOWER : 0u);
    const int64_t highest = o->id == CNK_CONF_REPLICATION_FACTOR ? CHRONIK_RAFT_VOTERS_MAX : o->max;
    int64_t number;
    if (o->type == CNK_CONF_TEXT || o->type == CNK_CONF_CHOICE || o->type == CNK_CONF_BOOL) {
        if (cnk_value_parse(o, value, &number) == 0) return value;
        return o->id == CNK_CONF_CLEANUP_POLICY ? fit_policy(value) : way & DROP ? NULL : value;
    }
    if (!read_number(o, value, &number)) return way & LEAVE ? NULL : value;
    if (number >= o->min && number <= highest) return value;
    if (!(way & (number < o->min ? RAISE : LOWER))) return way & DROP ? NULL : value;
    snprintf(buf, CNK_CONF_FIT_BYTES, "%" PRId64, number < o->min ? o->min : highest);
    return buf;
}
