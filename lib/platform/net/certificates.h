/* Holds a node's TLS certificates, and reloads them when their files change. If new files are invalid, the old
 * certificates stay. A context lives until its last connection has ended. */
#ifndef CNK_NET_CERTIFICATES_H
#define CNK_NET_CERTIFICATES_H

#include <chronik/io.h>

#include "platform/conf/conf.h"
#include "platform/tls/tls.h"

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
    struct cnk_problems *problems;
    void (*log)(void *arg, int level, const char *text); /* any thread */
    void *arg;
} cnk_net_certificates_options;

/* Reads the files. EINVAL with the remedy, ENOMEM, errors of files. */
int cnk_net_certificates_open(const cnk_net_certificates_options *options, chronik_error *err,
                              cnk_net_certificates **ret_certificates);

/* These four take NULL for "no TLS". They run on the loop's thread, or while the loop does not run. */
/* Begins to reload, with jobs of `io`. `host` is the name at which other nodes dial this one, or ""; it is copied. ENOMEM. */
int cnk_net_certificates_watch(cnk_net_certificates *certificates, const chronik_io *io, const chronik_loop *loop,
                               const char *host);
/* Stops further reloads. Returns true if none is under way. */
bool cnk_net_certificates_settle(cnk_net_certificates *certificates);
/* Frees the timer that starts reloads. */
void cnk_net_certificates_unwatch(cnk_net_certificates *certificates);
/* Frees the certificates. A context that was taken lives on until it is dropped. */
void cnk_net_certificates_close(cnk_net_certificates *certificates);

/* Raises a problem for each certificate that ends within a month. NULL-safe; any thread. */
void cnk_net_certificates_survey(cnk_net_certificates *certificates);

/* Returns whether the use has a context. NULL-safe; any thread. */
bool cnk_net_tls_has(const cnk_net_certificates *certificates, cnk_net_tls_use use);
/* Returns a reference to the use's newest context, or NULL if it has none. Drop it after its session. Any thread. */
cnk_net_tls *cnk_net_tls_take(cnk_net_certificates *certificates, cnk_net_tls_use use);
/* Returns a number that grows whenever a use gets a new context. It takes no lock. */
uint64_t cnk_net_certificates_generation(const cnk_net_certificates *certificates);
/* Gives the provider that tls.provider asks for. Returns EUNSUPPORTED with the remedy if that is missing. */
int cnk_net_tls_provider_choose(const cnk_conf *conf, chronik_error *err, const cnk_tls_provider **ret_provider);
/* Returns the versions that ssl.enabled.protocols allows. */
cnk_tls_versions cnk_net_tls_versions(const cnk_conf *conf);
/* Makes a context that belongs to no use, with one reference. The errors are those of the provider's `open`. */
int cnk_net_tls_open(const cnk_tls_provider *provider, const cnk_tls_options *options, chronik_error *err,
                     cnk_net_tls **ret_tls);
/* Returns one more reference. */
cnk_net_tls *cnk_net_tls_hold(cnk_net_tls *tls);
/* Gives a reference back; the last one frees the context. NULL-safe; any thread. */
void cnk_net_tls_drop(cnk_net_tls *tls);
/* Returns the provider that made the context. */
const cnk_tls_provider *cnk_net_tls_provider(const cnk_net_tls *tls);
/* Returns the provider's context, which is valid while the reference is held. */
cnk_tls_context *cnk_net_tls_context(const cnk_net_tls *tls);

#endif
