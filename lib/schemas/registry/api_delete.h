/* The handlers that delete, softly or permanently. */
#ifndef CNK_REGISTRY_API_DELETE_H
#define CNK_REGISTRY_API_DELETE_H

#include "schemas/registry/request.h"

cnk_registry_handler cnk_registry_delete_subject;
cnk_registry_handler cnk_registry_delete_version;

#endif
