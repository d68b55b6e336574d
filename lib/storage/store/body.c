/* The body of an object that is in memory. */
#include <string.h>

#include "platform/base/crc32c.h"
#include "storage/store/store.h"

static int read_memory(void *arg, uint64_t pos, void *buf, size_t len) {
    memcpy(buf, (const uint8_t *)arg + pos, len);
    return 0;
}

chronik_store_body cnk_store_body(const void *bytes, size_t len) {
    return (chronik_store_body){sizeof(chronik_store_body), len, cnk_crc32c(0, bytes, len), read_memory,
                                (void *)(uintptr_t)bytes};
}
