/* A listener's own options: listener.name.SCOPE.OPTION, for the options with the flag LISTENER. A scope is a listener's name, perhaps
 * followed by a mechanism. In a scope, case does not count, and '_', '-' and '.' are the same, because variables cannot tell them apart. */
#ifndef CNK_CONF_SCOPE_H
#define CNK_CONF_SCOPE_H

#include "platform/conf/conf.h"

enum { CNK_CONF_SCOPES_MAX = 64, CNK_CONF_SCOPE_BYTES = 96 };

typedef struct cnk_conf_scope {
    char name[CNK_CONF_SCOPE_BYTES];
    cnk_conf *own; /* options that are not set here have the source DEFAULT */
} cnk_conf_scope;

/* Splits a name in any spelling (load.c). NULL: it names no option that a listener may have. */
const cnk_conf_option *cnk_conf_scope_split(const char *name, char ret_scope[CNK_CONF_SCOPE_BYTES]);
/* Compares at most `len` characters of two scopes. */
bool cnk_conf_scope_equal(const char *a, const char *b, size_t len);
/* Returns whether the option counts for the listener when it is set in this scope. */
bool cnk_conf_scope_applies(const char *scope, cnk_conf_id id, const char *listener);
/* Returns whether it is an option of OAuth, in the scope LISTENER.oauthbearer. */
bool cnk_conf_scope_is_of_tokens(const char *scope, cnk_conf_id id, const char *listener);
/* Returns the index of the mechanism in LISTENER.MECHANISM: a cnk_mechanism, or a larger one for Kafka's others. -1: it has not that form. */
int cnk_conf_scope_mechanism(const char *scope, const char *listener);

/* Returns a scope. This function and the next are in conf.c, with the values. */
const cnk_conf_scope *cnk_conf_scope_at(const cnk_conf *conf, size_t index); /* NULL past the end */
/* Copies one value with its origin; `from` NULL: restores the default. ENOMEM. */
int cnk_conf_assign(cnk_conf *conf, cnk_conf_id id, const cnk_conf *from);
/* Replaces the text of a TEXT option, and keeps its origin. ENOMEM. */
int cnk_conf_rewrite(cnk_conf *conf, cnk_conf_id id, const char *text);

#endif
