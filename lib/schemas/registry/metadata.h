/* A version's metadata, and the settings that another registry has left for it. Texts are JSON objects, or "". Results
 * live in the request's arena. Without memory, the functions refuse the request. */
#ifndef CNK_REGISTRY_METADATA_H
#define CNK_REGISTRY_METADATA_H

#include "schemas/registry/request.h"

/* Returns the metadata of a new version: defaultMetadata, then the request's or else the inherited one, then
 * overrideMetadata. `others` are the subject's other settings, and `number` is the new version's. */
const char *cnk_registry_metadata_for(cnk_registry_request *q, const cnk_json_value *others, const char *own,
                                      int64_t number);
/* Whether both have the same value for the property that compatibilityGroup names. True without that setting. */
bool cnk_registry_same_group(cnk_registry_request *q, const cnk_json_value *others, const char *a, const char *b);
/* Whether two texts of metadata or of rules mean the same. */
bool cnk_registry_alike(cnk_registry_request *q, const char *a, const char *b);

#endif
