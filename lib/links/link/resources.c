/* What a link's workers and duties share: its client, the log, the node's buffers, and its rate. The shard's thread;
 * the shards share the last two through atomics. */
#include <stdarg.h>
#include <stdio.h>

#include "links/link/frame.h"
#include "platform/base/assert.h"
#include "replication/meta/link_topic.h"

#define SECOND_NS UINT64_C(1000000000)

enum { LINES_PER_MINUTE_MAX = 30, LOG_LINE_BYTES = 1000 };

int cnk_link_client_open(link_local *local) {
    cnk_link *link = &local->link;
    const cnk_kclient_options options = {
        .io = link->io, .loop = link->loop, .config = local->shared->config, .client_id = CNK_LINK_CLIENT_ID};
    return link->client ? 0 : cnk_kclient_new(&options, &link->client);
}

static void on_closed(void *link) { atomic_fetch_sub(((cnk_link *)link)->calls_open, 1); }

void cnk_link_client_close(link_local *local) {
    cnk_link *link = &local->link;
    if (!link->client || local->client_holds > 0) return;
    atomic_fetch_add(link->calls_open, 1);
    cnk_kclient_close(link->client, on_closed, link);
    link->client = NULL;
}

void cnk_link_client_hold(const cnk_link *link) {
    cnk_link_local_of(link)->client_holds++;
    atomic_fetch_add(link->calls_open, 1);
}

void cnk_link_client_release(const cnk_link *link) {
    link_local *local = cnk_link_local_of(link);
    CNK_ASSERT(local->client_holds > 0);
    local->client_holds--;
    if (link->links->shards[cnk_shard_index(link->shard)].stopped) cnk_link_client_close(local);
    atomic_fetch_sub(link->calls_open, 1);
}

void cnk_link_text_clean(char *text) {
    for (; *text; text++)
        if ((unsigned char)*text < ' ' || (unsigned char)*text > '~') *text = '?';
}

void cnk_link_log(const cnk_link *link, bool warning, const char *format, ...) {
    const cnk_links_options *options = &link->links->options;
    char text[LOG_LINE_BYTES];
    const size_t len = link->name[0] ? (size_t)snprintf(text, sizeof text, "link %s: ", link->name) : 0;
    va_list args;
    va_start(args, format);
    vsnprintf(text + len, sizeof text - len, format, args);
    va_end(args);
    cnk_link_text_clean(text);
    if (options->log) options->log(options->arg, warning, text);
}

bool cnk_link_line_take(link_local *local) {
    const uint64_t now = cnk_shard_now_ns(local->link.shard);
    if (now - local->lines_since_ns > 60 * SECOND_NS) {
        local->lines_since_ns = now;
        local->lines = 0;
    }
    if (local->lines == LINES_PER_MINUTE_MAX)
        cnk_link_log(&local->link, true, "more has happened than the log shows; see 'chronik-ctl link status'");
    return local->lines++ < LINES_PER_MINUTE_MAX;
}

bool cnk_link_buffer_take(const cnk_link *link, uint64_t bytes) {
    cnk_links *links = link->links;
    uint64_t used = atomic_load(&links->buffer_used);
    while (used == 0 || used + bytes <= links->options.buffer_bytes)
        if (atomic_compare_exchange_weak(&links->buffer_used, &used, used + bytes)) return true;
    return false;
}

void cnk_link_buffer_give(const cnk_link *link, uint64_t bytes) {
    const uint64_t used = atomic_fetch_sub(&link->links->buffer_used, bytes);
    CNK_ASSERT(used >= bytes);
}

/* Bytes are charged after they have moved, so up to a second before now counts as paid. */
int64_t cnk_link_throttle(const cnk_link *link, uint64_t bytes) {
    if (link->settings.bytes_per_second == 0) return 0;
    _Atomic uint64_t *free_at_ns = &cnk_link_local_of(link)->shared->free_at_ns;
    const uint64_t now = cnk_shard_now_ns(link->shard), earliest = now > SECOND_NS ? now - SECOND_NS : 0;
    const uint64_t cost_ns = bytes * SECOND_NS / link->settings.bytes_per_second;
    uint64_t old = atomic_load(free_at_ns), next;
    do next = (old > earliest ? old : earliest) + cost_ns;
    while (!atomic_compare_exchange_weak(free_at_ns, &old, next));
    return next > now ? (int64_t)((next - now + 999999) / 1000000) : 0;
}
