/* LOGOUTS, a record of the metadata: i64 Unix time · u32 logouts, each: 16 id · i64 expiry · u64 owner. It forgets the logouts that expire before
 * that time, and adds its own. The time stands in the record so that all nodes forget the same ones.
 *
 * The record may be skipped, since a release that does not know it accepts no cookie. */
#include "replication/meta/logouts.h"

#include <stdlib.h>

#include "platform/base/mem.h"

enum { LOGOUT_BYTES = 32 };

static int compare_ids(const void *id, const void *logout) { return memcmp(id, logout, sizeof(cnk_uuid)); }

/* The id comes first. The other members only give two logouts of one login a fixed order. */
static int compare_logouts(const void *a, const void *b) { return memcmp(a, b, sizeof(cnk_meta_logout)); }

bool cnk_meta_is_logged_out(const cnk_meta_image *image, const cnk_uuid *id) {
    const cnk_meta_logouts *all = image->logouts;
    return all && bsearch(id, all->at, all->count, sizeof all->at[0], compare_ids) != NULL;
}

void cnk_meta_logout_write(const cnk_meta_logout *logout, cnk_writer *out) {
    cnk_write_uuid(out, &logout->id);
    cnk_write_le64(out, (uint64_t)logout->expiry_ms);
    cnk_write_le64(out, logout->owner);
}

cnk_meta_logout cnk_meta_logout_read(cnk_reader *from) {
    cnk_meta_logout logout = {.id = cnk_read_uuid(from)};
    logout.expiry_ms = (int64_t)cnk_read_le64(from);
    logout.owner = cnk_read_le64(from);
    return logout;
}

void cnk_meta_logouts_write(const cnk_meta_logout *logouts, size_t count, int64_t forget_ms, cnk_writer *out) {
    cnk_write_le64(out, (uint64_t)forget_ms);
    cnk_write_le32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) cnk_meta_logout_write(&logouts[i], out);
}

int cnk_meta_logouts_apply(cnk_meta_image *image, cnk_reader *body) {
    const int64_t forget_ms = (int64_t)cnk_read_le64(body);
    const size_t added = cnk_read_le32(body), before = image->logouts ? image->logouts->count : 0;
    if (body->error || added > cnk_reader_left(body) / LOGOUT_BYTES) return CHRONIK_ECORRUPT;
    cnk_meta_logouts *all = cnk_calloc(1, sizeof *all + (before + added) * sizeof all->at[0]);
    if (!all) return CHRONIK_ENOMEM;
    atomic_init(&all->refs, 1);
    for (size_t i = 0; i < before; i++)
        if (image->logouts->at[i].expiry_ms >= forget_ms) all->at[all->count++] = image->logouts->at[i];
    for (size_t i = 0; i < added; i++) all->at[all->count++] = cnk_meta_logout_read(body);
    qsort(all->at, all->count, sizeof all->at[0], compare_logouts);
    cnk_meta_logouts_unref(image->logouts);
    image->logouts = all;
    return 0;
}

int cnk_meta_logouts_drop(cnk_meta_image *image, const cnk_uuid *id) {
    if (!cnk_meta_is_logged_out(image, id)) return 0;

    const cnk_meta_logouts *old = image->logouts;
    cnk_meta_logouts *all = cnk_calloc(1, sizeof *all + old->count * sizeof all->at[0]);
    if (!all) return CHRONIK_ENOMEM;

    atomic_init(&all->refs, 1);
    for (size_t i = 0; i < old->count; i++)
        if (!cnk_uuid_equal(&old->at[i].id, id)) all->at[all->count++] = old->at[i];
    cnk_meta_logouts_unref(image->logouts);
    image->logouts = all;
    return 0;
}

void cnk_meta_logouts_unref(cnk_meta_logouts *logouts) {
    if (logouts && atomic_fetch_sub_explicit(&logouts->refs, 1, memory_order_acq_rel) == 1) cnk_free(logouts);
}
