/* See errors.h. */
#include "node/jobqueue/errors.h"

#include "storage/record/given.h"

static const uint8_t traits[] = {
    [-CHRONIK_ECANCELED] = ERROR_UNCERTAIN,
    [-CHRONIK_ECLOSED] = ERROR_UNCERTAIN,
    [-CHRONIK_ECOORDINATORLOADING] = ERROR_TRANSIENT,
    [-CHRONIK_ECOORDINATORUNAVAILABLE] = ERROR_TRANSIENT,
    [-CHRONIK_EFENCED] = ERROR_UNCERTAIN | ERROR_FATAL,
    [-CHRONIK_EFORKED] = ERROR_UNCERTAIN | ERROR_FATAL, /* the parent may have begun the call */
    [-CHRONIK_EGROUPNOTFOUND] = ERROR_FATAL,
    [-CHRONIK_EINTERNAL] = ERROR_UNCERTAIN,
    [-CHRONIK_EINVAL] = ERROR_FATAL,
    [-CHRONIK_EINVALIDCONFIG] = ERROR_FATAL,
    [-CHRONIK_EINVALIDGROUP] = ERROR_FATAL,
    [-CHRONIK_EINVALIDREQUEST] = ERROR_FATAL,
    [-CHRONIK_EIO] = ERROR_UNCERTAIN,
    [-CHRONIK_ELEADERUNAVAILABLE] = ERROR_TRANSIENT,
    [-CHRONIK_ENOTCONTROLLER] = ERROR_UNCERTAIN | ERROR_TRANSIENT,
    [-CHRONIK_ENOTCOORDINATOR] = ERROR_TRANSIENT,
    [-CHRONIK_EPRODUCERFENCED] = ERROR_UNCERTAIN,
    [-CHRONIK_EPRODUCERMAPPING] = ERROR_UNCERTAIN,
    [-CHRONIK_EPROTO] = ERROR_UNCERTAIN,
    [-CHRONIK_ERECORDSTATE] = ERROR_UNCERTAIN, /* a commit may have stored its other acknowledgements */
    [-CHRONIK_ESHUTDOWN] = ERROR_UNCERTAIN | ERROR_FATAL,
    [-CHRONIK_ESTORAGE] = ERROR_UNCERTAIN | ERROR_TRANSIENT,
    [-CHRONIK_ETIMEDOUT] = ERROR_UNCERTAIN | ERROR_TRANSIENT,
    [-CHRONIK_ETOPICEXISTS] = ERROR_TRANSIENT,
    [-CHRONIK_EUNSUPPORTED] = ERROR_FATAL,
    [-CHRONIK_EUNSUPPORTEDVERSION] = ERROR_FATAL,
};

bool cnk_jobqueue_error_is(int code, unsigned trait) {
    return code < 0 && code > -(int)sizeof traits && (traits[-code] & trait);
}

static bool have_same_key(const chronik_record *a, const chronik_record *b) {
    if (!a->key || !b->key) return a->key == b->key;
    return a->key_len == b->key_len && memcmp(a->key, b->key, a->key_len) == 0;
}

int chronik_may_be_stored(int code, const chronik_record *records, size_t record_count) {
    const bool is_unknown = strcmp(chronik_error_name(code), "?") == 0; /* from a newer server */
    if (code >= 0 || is_unknown || cnk_jobqueue_error_is(code, ERROR_UNCERTAIN)) return 1;

    chronik_record first, other;
    if (!records || record_count == 0 || !cnk_record_take(records, 0, &first)) return 0;

    for (size_t i = 1; i < record_count && cnk_record_take(records, i, &other); i++)
        if (!have_same_key(&first, &other)) return 1;
    return 0;
}
