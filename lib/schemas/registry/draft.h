/* Makes the next image. A draft is an image that one thread still changes; it cannot be searched by id or GUID.
 * cnk_registry_image_unref discards it. Functions return 0 or ENOMEM. */
#ifndef CNK_REGISTRY_DRAFT_H
#define CNK_REGISTRY_DRAFT_H

#include "schemas/registry/version.h"

/* Makes a draft with the contents of `base`, which may be NULL. */
int cnk_registry_draft_new(const cnk_registry_image *base, cnk_registry_image **ret_draft);
/* Copies the version, and replaces one with the same subject and number. A GUID of zero is computed. */
int cnk_registry_draft_put(cnk_registry_image *draft, const cnk_registry_version *version);
/* Removes a version for good, if the draft has it. */
void cnk_registry_draft_remove(cnk_registry_image *draft, const char *subject, int32_t version);
/* Returns a subject's settings for changing, and creates them if needed. Returns NULL if there is no memory. */
cnk_registry_settings *cnk_registry_draft_settings(cnk_registry_image *draft, const char *subject);
/* Builds the indexes by id and GUID. The draft is then an image, and must not change. */
int cnk_registry_draft_finish(cnk_registry_image *draft);

#endif
