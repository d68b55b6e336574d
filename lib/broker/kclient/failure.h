/* Why a call has no response, in parts. It serves programs that word their own messages; others print the call's `why`. */
#ifndef CNK_KCLIENT_FAILURE_H
#define CNK_KCLIENT_FAILURE_H

#include <stdint.h>

#include "platform/base/bytes.h"

enum { CNK_KCLIENT_HOST_BYTES = 256, CNK_KCLIENT_DETAIL_BYTES = 400 };

typedef struct cnk_kclient_address {
    char host[CNK_KCLIENT_HOST_BYTES]; /* printable; "": unknown */
    uint16_t port;
} cnk_kclient_address;

/* The comments say what `detail` holds. */
typedef enum cnk_kclient_cause {
    CNK_KCLIENT_OTHER,         /* a sentence */
    CNK_KCLIENT_UNREACHABLE,   /* the system's reason */
    CNK_KCLIENT_TLS_FAILED,    /* the library's reason */
    CNK_KCLIENT_UNTRUSTED,     /* the flaw of the broker's certificate */
    CNK_KCLIENT_SPEAKS_TLS,    /* nothing */
    CNK_KCLIENT_NOT_KAFKA,     /* nothing */
    CNK_KCLIENT_MALFORMED,     /* the API */
    CNK_KCLIENT_SILENT,        /* the API */
    CNK_KCLIENT_LOST,          /* the API */
    CNK_KCLIENT_TURNED_AWAY,   /* the API; the broker has closed the connection before it was set up */
    CNK_KCLIENT_NO_VERSION,    /* the API */
    CNK_KCLIENT_NO_MECHANISM,  /* the mechanisms that are offered */
    CNK_KCLIENT_NO_LOGIN,      /* the name of `error` */
    CNK_KCLIENT_LOGIN_REFUSED, /* the broker's message */
    CNK_KCLIENT_BAD_CHALLENGE, /* nothing */
    CNK_KCLIENT_BAD_PROOF,     /* nothing */
    CNK_KCLIENT_NO_TOKEN,      /* a sentence */
    CNK_KCLIENT_OTHER_CLUSTER  /* its id */
} cnk_kclient_cause;

typedef struct cnk_kclient_failure {
    cnk_kclient_cause cause;
    int status;    /* CHRONIK_E* */
    int16_t error; /* Kafka's code, if the broker has sent one */
    cnk_kclient_address address;
    char detail[CNK_KCLIENT_DETAIL_BYTES]; /* printable UTF-8 */
} cnk_kclient_failure;

/* Returns a failure with the cause's status, and without an address. `detail` may be foreign text. */
cnk_kclient_failure cnk_kclient_failure_of(cnk_kclient_cause cause, cnk_text detail);
/* Returns a failure of the cause OTHER. Without a sentence, it has the text of the status. */
cnk_kclient_failure cnk_kclient_failure_other(int status, const char *sentence);
/* Returns the failure for the error text of a TLS handshake. */
cnk_kclient_failure cnk_kclient_failure_of_tls(const char *why);
/* Writes the sentence with address, cause and remedy. */
void cnk_kclient_failure_print(const cnk_kclient_failure *failure, char *ret_text, size_t size);

#endif
