/* The handlers that get and list schemas. */
#ifndef CNK_REGISTRY_API_READ_H
#define CNK_REGISTRY_API_READ_H

#include "registry/request.h"

cnk_registry_handler cnk_registry_get_root;
cnk_registry_handler cnk_registry_get_version;
cnk_registry_handler cnk_registry_get_version_text;
cnk_registry_handler cnk_registry_get_schema;
cnk_registry_handler cnk_registry_get_schema_text;
cnk_registry_handler cnk_registry_list_types;
cnk_registry_handler cnk_registry_list_subjects;
cnk_registry_handler cnk_registry_list_versions;
cnk_registry_handler cnk_registry_list_schemas;
cnk_registry_handler cnk_registry_list_uses;
cnk_registry_handler cnk_registry_list_ids;
cnk_registry_handler cnk_registry_list_referrers;

/* Answers with this version, in the format that the request names. */
int cnk_registry_answer_version(cnk_registry_request *q, const cnk_registry_version *version);
/* Whether a version refers directly to one of a subject's versions from `first` to `last`. */
bool cnk_registry_refers(const cnk_registry_version *from, const char *subject, int32_t first, int32_t last);

#endif
