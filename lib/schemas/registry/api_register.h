/* The handlers that take a schema. */
#ifndef CNK_REGISTRY_API_REGISTER_H
#define CNK_REGISTRY_API_REGISTER_H

#include "schemas/registry/request.h"

cnk_registry_handler cnk_registry_register;
cnk_registry_handler cnk_registry_look_up;
cnk_registry_handler cnk_registry_check;

#endif
