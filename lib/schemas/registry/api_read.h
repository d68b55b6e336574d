/* The handlers that get and list schemas. */
#ifndef CNK_REGISTRY_API_READ_H
#define CNK_REGISTRY_API_READ_H

#include "schemas/registry/request.h"

cnk_registry_handler cnk_registry_get_root;
cnk_registry_handler cnk_registry_get_cluster;
cnk_registry_handler cnk_registry_get_version;
cnk_registry_handler cnk_registry_get_version_text;
cnk_registry_handler cnk_registry_get_schema;
cnk_registry_handler cnk_registry_get_schema_text;
cnk_registry_handler cnk_registry_list_types;
cnk_registry_handler cnk_registry_list_contexts;
cnk_registry_handler cnk_registry_list_subjects;
cnk_registry_handler cnk_registry_list_versions;
cnk_registry_handler cnk_registry_list_schemas;
cnk_registry_handler cnk_registry_list_uses;
cnk_registry_handler cnk_registry_list_ids;
cnk_registry_handler cnk_registry_list_referrers;

/* Answers with this version, in the format that the request names. */
int cnk_registry_answer_version(cnk_registry_request *q, const cnk_registry_version *version);
/* The same for a registration, of which an old client takes only the id. */
int cnk_registry_answer_registered(cnk_registry_request *q, const cnk_registry_version *version);

#endif
