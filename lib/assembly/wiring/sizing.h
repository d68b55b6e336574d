/* Sizes that follow the machine, with the option sizing=machine. Any thread. */
#ifndef CNK_NODE_SIZING_H
#define CNK_NODE_SIZING_H

#include "platform/conf/conf.h"

unsigned cnk_node_read_threads(const cnk_conf *conf, unsigned processors);

#endif
