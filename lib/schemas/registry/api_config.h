/* Compatibility levels and modes. */
#ifndef CNK_REGISTRY_API_CONFIG_H
#define CNK_REGISTRY_API_CONFIG_H

#include "schemas/registry/request.h"

cnk_registry_handler cnk_registry_get_config;
cnk_registry_handler cnk_registry_set_config;
cnk_registry_handler cnk_registry_delete_config;
cnk_registry_handler cnk_registry_get_mode;
cnk_registry_handler cnk_registry_set_mode;
cnk_registry_handler cnk_registry_delete_mode;

/* The settings in force for the request's subject. */
const char *cnk_registry_level(const cnk_registry_request *q);
const char *cnk_registry_mode(const cnk_registry_request *q);
bool cnk_registry_normalizes(const cnk_registry_request *q);
int cnk_registry_check_writable(cnk_registry_request *q); /* refuses in a read-only mode */
/* The other settings in force for the request's subject, as an object. NULL: there are none, or the request is refused. */
const cnk_json_value *cnk_registry_others(cnk_registry_request *q);
/* Whether such a setting would change a registration, and this registry cannot do that. */
bool cnk_registry_is_unapplied(const cnk_json_value *setting);
/* Refuses a new version if any setting is unapplied. */
int cnk_registry_check_applied(cnk_registry_request *q, const cnk_json_value *others);

#endif
