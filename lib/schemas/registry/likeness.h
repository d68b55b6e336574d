/* Hashes that are equal if another registry may have stored one text as the other (G8). They are never 0, and are not
 * stored. Functions return 0 or ENOMEM. Any thread; they parse, so they belong in a job. */
#ifndef CNK_REGISTRY_LIKENESS_H
#define CNK_REGISTRY_LIKENESS_H

#include "schemas/registry/version.h"

/* `schema` is the version's, or NULL if its text does not parse. With `stripped`, the hash is that of the text which
 * Karapace makes of a Protobuf descriptor. */
int cnk_registry_likeness(const cnk_registry_version *version, const struct cnk_schema *schema, bool stripped,
                          uint64_t *ret_hash);
/* The same for a version of the image, which remembers the result. */
int cnk_registry_likeness_of(const cnk_registry_image *image, const cnk_registry_version *version, uint64_t *ret_hash);
/* The hash of a setting, of metadata or of rules. Unset members and the property confluent:version do not count. */
uint64_t cnk_registry_likeness_of_setting(const cnk_json_value *value);

#endif
