/* The part of libcurl's binary interface that transfer.c uses, so that the build needs no headers of it. tests/unit/test_store.c compares
 * it with them. */
#ifndef CNK_STORE_CURL_H
#define CNK_STORE_CURL_H

#include <sys/socket.h>

/* Options (CURLOPT_…). */
enum {
    CNK_CURL_LOW_SPEED_LIMIT = 19,
    CNK_CURL_LOW_SPEED_TIME = 20,
    CNK_CURL_NOPROGRESS = 43,
    CNK_CURL_UPLOAD = 46,
    CNK_CURL_HTTP_VERSION = 84,
    CNK_CURL_NOSIGNAL = 99,
    CNK_CURL_SSL_SESSIONID_CACHE = 150,
    CNK_CURL_TIMEOUT_MS = 155,
    CNK_CURL_CONNECTTIMEOUT_MS = 156,
    CNK_CURL_PATH_AS_IS = 234,
    CNK_CURL_CA_CACHE_TIMEOUT = 321, /* since 7.87 */
    CNK_CURL_WRITEDATA = 10001,
    CNK_CURL_URL = 10002,
    CNK_CURL_PROXY = 10004,
    CNK_CURL_READDATA = 10009,
    CNK_CURL_ERRORBUFFER = 10010,
    CNK_CURL_HTTPHEADER = 10023,
    CNK_CURL_SSLCERT = 10025,
    CNK_CURL_HEADERDATA = 10029,
    CNK_CURL_CUSTOMREQUEST = 10036,
    CNK_CURL_XFERINFODATA = 10057,
    CNK_CURL_CAINFO = 10065,
    CNK_CURL_SSLKEY = 10087,
    CNK_CURL_CAPATH = 10097,
    CNK_CURL_SEEKDATA = 10168,
    CNK_CURL_WRITEFUNCTION = 20011,
    CNK_CURL_READFUNCTION = 20012,
    CNK_CURL_HEADERFUNCTION = 20079,
    CNK_CURL_OPENSOCKETFUNCTION = 20163,
    CNK_CURL_SEEKFUNCTION = 20167,
    CNK_CURL_XFERINFOFUNCTION = 20219,
    CNK_CURL_INFILESIZE_LARGE = 30115
};

/* Values. */
enum {
    CNK_CURL_SEEKFUNC_FAIL = 1,
    CNK_CURL_HTTP_1_1 = 2,
    CNK_CURL_GLOBAL_DEFAULT = 3,
    CNK_CURL_ERROR_SIZE = 256,
    CNK_CURL_READFUNC_ABORT = 0x10000000
};

typedef struct cnk_curl_address { /* struct curl_sockaddr */
    int family, type, protocol;
    unsigned len;
    struct sockaddr address; /* `len` bytes */
} cnk_curl_address;

#endif
