/* The broker as lib/links sees it. */
#ifndef CNK_CORE_LINK_H
#define CNK_CORE_LINK_H

#include "broker/core/broker.h"
#include "broker/request/link_partition.h"

#endif
