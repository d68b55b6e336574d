/* A node's TLS certificates, which are reloaded when their files change. */
#ifndef CNK_NET_CERTIFICATES_H
#define CNK_NET_CERTIFICATES_H

#include <chronik/io.h>

#include "conf/conf.h"
#include "tls/tls.h"

typedef struct cnk_net_certificates cnk_net_certificates;
typedef struct cnk_net_tls cnk_net_tls; /* a counted reference to the TLS context of one use */

typedef enum cnk_net_tls_use {
    CNK_NET_TLS_CLIENTS,  /* to HTTP's clients; there is one if any listener has TLS */
    CNK_NET_TLS_NODES,    /* to nodes that connect */
    CNK_NET_TLS_DIALS,    /* to nodes that this one dials */
    CNK_NET_TLS_LISTENER, /* to Kafka's clients: add the listener's index */
    CNK_NET_TLS_USES = CNK_NET_TLS_LISTENER + CNK_CONF_LISTENERS_MAX
} cnk_net_tls_use;

typedef struct cnk_net_certificates_options { /* all is borrowed */
    const cnk_conf *conf;
    const cnk_conf *of_use[CNK_NET_TLS_USES]; /* the ssl.* options of each use; NULL: it is not wanted */
    const chronik_io *io;
    void (*log)(void *arg, int level, const char *text); /* any thread */
    void *arg;
} cnk_net_certificates_options;

/* Reads the files. EINVAL with the remedy, ENOMEM, errors of files. */
int cnk_net_certificates_open(const cnk_net_certificates_options *options, chronik_error *err,
                              cnk_net_certificates **ret_certificates);

/* These four take NULL for "no TLS". They run on the loop's thread, or while the loop does not run. */
/* Begins to reload, with jobs of `io`. ENOMEM. */
int cnk_net_certificates_watch(cnk_net_certificates *certificates, const chronik_io *io, const chronik_loop *loop);
bool cnk_net_certificates_settle(cnk_net_certificates *certificates); /* ends reloads. True: none is under way */
void cnk_net_certificates_unwatch(cnk_net_certificates *certificates);
void cnk_net_certificates_close(cnk_net_certificates *certificates);

/* Any thread. */
bool cnk_net_tls_has(const cnk_net_certificates *certificates, cnk_net_tls_use use); /* NULL-safe */
/* The newest context of a use that has one. Drop it after its session. */
cnk_net_tls *cnk_net_tls_take(cnk_net_certificates *certificates, cnk_net_tls_use use);
/* Grows whenever a use gets a new context. It takes no lock. */
uint64_t cnk_net_certificates_generation(const cnk_net_certificates *certificates);
void cnk_net_tls_drop(cnk_net_tls *tls); /* NULL-safe */
const cnk_tls_provider *cnk_net_tls_provider(const cnk_net_tls *tls);
cnk_tls_context *cnk_net_tls_context(const cnk_net_tls *tls);

#endif
