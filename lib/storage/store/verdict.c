/* What an answer means, and what to do next: by its status first, since stores invent codes for "later", then by its code. */
#include <string.h>

#include "platform/base/backoff.h"
#include "storage/store/internal.h"

#define ARCHIVED "an object is archived: restore it, and remove the bucket's rule that moves objects"

/* clang-format off */
static const struct known {
    const char *code;
    cnk_verdict verdict;
} codes[] = {
    {"RequestTimeTooSkewed", {CHRONIK_EACCES, CNK_THEN_CLOCK, "this machine's clock is wrong, and the store does not say what time it is"}},
    {"RequestExpired", {CHRONIK_EACCES, CNK_THEN_CLOCK, "this machine's clock is wrong, and the store does not say what time it is"}},
    {"ExpiredToken", {CHRONIK_EACCES, CNK_THEN_KEYS, "the keys have expired: renew S3_ACCESS_KEY, S3_SECRET_KEY and S3_SESSION_TOKEN"}},
    {"TokenRefreshRequired", {CHRONIK_EACCES, CNK_THEN_KEYS, "the keys have expired: renew S3_ACCESS_KEY, S3_SECRET_KEY and S3_SESSION_TOKEN"}},
    {"InvalidToken", {CHRONIK_EACCES, CNK_THEN_KEYS, "the session token is none of this key: check S3_SESSION_TOKEN"}},
    {"SlowDown", {CHRONIK_EAGAIN, CNK_THEN_AGAIN, "the store asks for fewer requests"}},
    {"TooManyRequests", {CHRONIK_EAGAIN, CNK_THEN_AGAIN, "the store asks for fewer requests"}},
    {"RequestTimeout", {CHRONIK_EAGAIN, CNK_THEN_AGAIN, "the store did not get the request in time"}},
    {"ConditionalRequestConflict", {CHRONIK_EAGAIN, CNK_THEN_AGAIN, "others write the same object"}},
    {"OperationAborted", {CHRONIK_EAGAIN, CNK_THEN_AGAIN, "others write the same object"}},
    {"InvalidAccessKeyId", {CHRONIK_EACCES, CNK_THEN_REST, "the store does not know the access key: check S3_ACCESS_KEY"}},
    {"XAdminUserNotFound", {CHRONIK_EACCES, CNK_THEN_REST, "the store does not know the access key: check S3_ACCESS_KEY"}}, /* versitygw */
    {"SignatureDoesNotMatch", {CHRONIK_EACCES, CNK_THEN_REST, "the secret key is not that of the access key: check S3_SECRET_KEY"}},
    {"AccessDenied", {CHRONIK_EACCES, CNK_THEN_END,
                      "the access key may not do that: it needs s3:GetObject, PutObject, DeleteObject and ListBucket"}},
    {"InvalidObjectState", {CHRONIK_EACCES, CNK_THEN_THAW, ARCHIVED}},
    {"NoSuchBucket", {CHRONIK_EACCES, CNK_THEN_REST, "there is no such bucket: make it, or correct its name"}},
    {"NoSuchKey", {CHRONIK_ENOTFOUND, CNK_THEN_END, "there is no such object"}},
    {"BadDigest", {CHRONIK_ECORRUPT, CNK_THEN_END, "the bytes do not fit their checksum"}},
    {"InvalidDigest", {CHRONIK_ECORRUPT, CNK_THEN_END, "the bytes do not fit their checksum"}},
    {"XAmzContentChecksumMismatch", {CHRONIK_ECORRUPT, CNK_THEN_END, "the bytes do not fit their checksum"}},
    {"EntityTooLarge", {CHRONIK_ETOOLARGE, CNK_THEN_END, "the object is larger than the store takes"}},
    {"NotImplemented", {CHRONIK_EUNSUPPORTED, CNK_THEN_END, "the store cannot do that"}},
}, azure_codes[] = {
    {"AuthenticationFailed", {CHRONIK_EACCES, CNK_THEN_KEYS,
                              "the credentials are wrong or have expired: check AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN"}},
    {"InvalidAuthenticationInfo", {CHRONIK_EACCES, CNK_THEN_KEYS, "the store refuses the token: check AZURE_TENANT_ID"}},
    {"AuthorizationFailure", {CHRONIK_EACCES, CNK_THEN_REST,
                              "access is denied: check AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, and the account's network rules"}},
    {"AuthorizationPermissionMismatch", {CHRONIK_EACCES, CNK_THEN_END,
                                         "access is denied: an identity needs the role Storage Blob Data Contributor, a SAS the permissions rwdl"}},
    {"ContainerNotFound", {CHRONIK_EACCES, CNK_THEN_REST, "there is no such container: make it, or correct its name"}},
    {"BlobArchived", {CHRONIK_EACCES, CNK_THEN_THAW, ARCHIVED}},
    {"BlobBeingRehydrated", {CHRONIK_EACCES, CNK_THEN_THAW, ARCHIVED}},
    {"BlobNotFound", {CHRONIK_ENOTFOUND, CNK_THEN_END, "there is no such object"}},
    {"BlobAlreadyExists", {CHRONIK_EEXIST, CNK_THEN_END, "there is such an object already"}},
    {"Md5Mismatch", {CHRONIK_ECORRUPT, CNK_THEN_END, "the bytes do not fit their checksum"}},
    {"RequestBodyTooLarge", {CHRONIK_ETOOLARGE, CNK_THEN_END, "the object is larger than the store takes"}},
};
/* clang-format on */

cnk_verdict cnk_verdict_of_azure(int status, const char *code) {
    for (size_t i = 0; i < sizeof azure_codes / sizeof *azure_codes; i++)
        if (strcmp(azure_codes[i].code, code) == 0) return azure_codes[i].verdict;
    return cnk_verdict_of(status, "");
}

cnk_verdict cnk_verdict_of(int status, const char *code) {
    if (status >= 200 && status < 300) return (cnk_verdict){0, CNK_THEN_END, ""};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (strcmp(codes[i].code, code) == 0) return codes[i].verdict;
    if (strncmp(code, "KMS.", 4) == 0 && status == 400)
        return (cnk_verdict){CHRONIK_EACCES, CNK_THEN_END,
                             "the store cannot use the key that encrypts the object: check its state in KMS"};
    if (status == 412) return (cnk_verdict){CHRONIK_EEXIST, CNK_THEN_END, "there is such an object already"};
    if (status == 307 || status == 408 || status == 429)
        return (cnk_verdict){CHRONIK_EAGAIN, CNK_THEN_AGAIN, "the store is busy"};
    if (status == 501) return (cnk_verdict){CHRONIK_EUNSUPPORTED, CNK_THEN_END, "the store cannot do that"};
    if (status >= 500) return (cnk_verdict){CHRONIK_EAGAIN, CNK_THEN_AGAIN, "the store has trouble"};
    if (status == 401 || status == 403)
        return (cnk_verdict){CHRONIK_EACCES, CNK_THEN_END, "the store does not let us in"};
    return (cnk_verdict){CHRONIK_EIO, CNK_THEN_END, ""};
}

uint32_t cnk_verdict_pause(uint32_t tries, uint32_t min_ms, uint32_t max_ms, uint64_t random) {
    return (uint32_t)(random % (cnk_backoff(min_ms, tries, max_ms) + 1));
}
