/* Sizes that follow the machine, with the option sizing=machine. */
#include "assembly/wiring/sizing.h"

#include <string.h>

enum { READ_THREADS_MIN = 4, READ_THREADS_MAX = 32 };

unsigned cnk_node_read_threads(const cnk_conf *conf, unsigned processors) {
    const unsigned half = strcmp(cnk_conf_text(conf, CNK_CONF_SIZING), "machine") == 0 ? processors / 2 : 0;
    return half < READ_THREADS_MIN ? READ_THREADS_MIN : half > READ_THREADS_MAX ? READ_THREADS_MAX : half;
}
