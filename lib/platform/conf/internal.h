/* What the files of lib/platform/conf share. */
#ifndef CNK_CONF_INTERNAL_H
#define CNK_CONF_INTERNAL_H

#include "platform/conf/conf.h"
#include "platform/conf/link_options.h"

/* Whether `word` is one of `words`, which blanks separate. */
bool cnk_conf_is_among(const char *words, const char *word);

/* "there is no such option", with the one that is perhaps meant. EINVAL. */
int cnk_conf_unknown(const char *where, const char *name, chronik_error *err);

/* Adds a sentence about a source; quiet: for the level debug. ENOMEM. */
int cnk_conf_note(cnk_conf *conf, bool quiet, const char *format, ...) CHRONIK_PRINTF(3, 4);
/* Drops the notes that begin with this variable's name. */
void cnk_conf_note_retract(cnk_conf *conf, const char *variable);

/* environment.c: whether Kubernetes has set this variable for a service. */
bool cnk_conf_is_of_service(const char *name, const char *value);
/* Takes the variables of Chronik Stream's image, such as ADMIN_PORT, which cnk_conf_load_env only names. A value that
 * does not fit becomes a note. ENOMEM. */
int cnk_conf_load_foreign(cnk_conf *conf, char *const *environment);

/* A file names a directory with Kafka's data: cnk_conf_check wants data.dir then. ENOMEM. */
int cnk_conf_set_foreign_dir(cnk_conf *conf, const char *where);
const char *cnk_conf_foreign_dir(const cnk_conf *conf); /* NULL: none */

/* Notes that Kafka's file or variables configure the node. */
void cnk_conf_mark_of_kafka(cnk_conf *conf);

/* entries.c: an entry of "NAME://value,NAME:value,…". False: there is none, or no further one. */
typedef struct cnk_conf_entry {
    const char *name, *value;
    size_t name_len, value_len;
} cnk_conf_entry;
bool cnk_conf_entry_next(const char **list, cnk_conf_entry *ret);
bool cnk_conf_entry_find(const char *list, const char *name, size_t name_len, cnk_conf_entry *ret);
/* The length of an advertised address without a port 0, which Kafka replaces with the port that it listens at. */
size_t cnk_conf_entry_told_len(const cnk_conf_entry *entry);
/* Whether the key begins with listener.name. and this name. */
#define CNK_CONF_LISTENER_PREFIX "listener.name."
bool cnk_conf_key_is_of(const char *key, const char *name, size_t name_len);
/* The protocol of the listener with this name; -1: none is known. */
int cnk_conf_protocol_of(const char *map, const char *name, size_t name_len);

/* enabled.c: the bits of cnk_conf_tls_versions and cnk_conf_mechanisms for any list. */
unsigned cnk_conf_versions_in(const char *list);
bool cnk_conf_has_token_keys(const cnk_conf *conf); /* by a URL, or by an issuer */
unsigned cnk_conf_mechanisms_in(const char *list);
/* EUNSUPPORTED: one of the `protocols` (bits of cnk_conf_protocol) is left without a version or a mechanism. */
int cnk_conf_check_enabled(const cnk_conf *conf, unsigned protocols, chronik_error *err);

/* A line of server.properties that has no counterpart, and may narrow access. */
typedef struct cnk_conf_guard {
    const char *key, *value, *where;
    bool served; /* its listener is one that the file would have served */
} cnk_conf_guard;
int cnk_conf_guard_add(cnk_conf *conf, const cnk_conf_guard *guard);         /* copies it. ENOMEM */
const cnk_conf_guard *cnk_conf_guard_at(const cnk_conf *conf, size_t index); /* NULL past the end */

/* guards.c. EUNSUPPORTED with the remedy: a guard would not hold on the listener, whose options `conf` has. NULL: on the node. */
int cnk_conf_check_guards(const cnk_conf *conf, const cnk_conf_listener *listener, chronik_error *err);

/* hide.c: writes the text without the secrets in it; returns as snprintf does. */
int cnk_conf_hide(const cnk_conf_option *option, const char *text, char *buf, size_t size);
bool cnk_conf_is_key(const cnk_conf_option *option, const char *text); /* pasted where none belongs */
bool cnk_conf_url_has_login(const char *url);

/* secrets.c. EINVAL: an address of the object store holds a secret. */
int cnk_conf_check_secrets(const cnk_conf *conf, chronik_error *err);

int cnk_conf_load_toml(cnk_conf *conf, const char *text, size_t len, const char *path, chronik_error *err);

/* kafka.c: whether this is Kafka's server.properties; and its options. `text` as cnk_text_decode gives it. */
bool cnk_conf_is_kafkas(const char *text, size_t len, const char *path);
int cnk_conf_load_kafkas(cnk_conf *conf, const char *text, const char *path, chronik_error *err);
/* The same for variables, as the source AMBIENT. */
struct cnk_conf_variables;
int cnk_conf_load_variables(cnk_conf *conf, const struct cnk_conf_variables *list, chronik_error *err);

/* Appends the value of one key in a file of properties. EINVAL: it is missing or empty. ENOMEM. */
int cnk_conf_property_write(const char *text, const char *path, const char *key, cnk_writer *out, chronik_error *err);

/* fold.c: turns any spelling of a name into the dotted one. Returns false if it is too long to be a name. */
enum { CNK_CONF_NAME_BYTES = 128 };
bool cnk_conf_fold(const char *name, char folded[CNK_CONF_NAME_BYTES]);

/* link_options.c */
typedef struct cnk_conf_links {
    cnk_conf_link_option *at;
    size_t count, capacity;
} cnk_conf_links;
/* Returns a row with the type and the unit of a link's option, or NULL unless the name begins with "link.". */
const cnk_conf_option *cnk_conf_links_row(const char *name);
/* Does the work of cnk_conf_set for such a name. */
int cnk_conf_links_set(cnk_conf_links *links, const char *name, const char *value, cnk_conf_source source,
                       const char *where, chronik_error *err);
/* Returns the option of this name, in any spelling, or NULL. */
cnk_conf_link_option *cnk_conf_links_find(const cnk_conf_links *links, const char *name);
/* Adds copies of the options to `to`. Returns ENOMEM. */
int cnk_conf_links_copy(const cnk_conf_links *from, cnk_conf_links *to);
/* Frees the options, but not the struct. */
void cnk_conf_links_free(cnk_conf_links *links);
/* link_check.c. EINVAL: a link has no address, or two directions. */
int cnk_conf_check_links(const cnk_conf *conf, chronik_error *err);

/* overrides.c. EINVAL: an entry of max.connections.per.ip.overrides would narrow access, and cannot be applied. */
int cnk_conf_check_overrides(const cnk_conf *conf, chronik_error *err);

#endif
