/* For the node: the principal of tools. */
#ifndef CNK_CORE_LOOK_H
#define CNK_CORE_LOOK_H

#include "broker/shard/look.h"

#endif
