/* Deleted topics that may still have objects in the store.
 *
 * If a topic is deleted while the feature `segments` is in force, its name and id stay in the metadata until its objects are
 * deleted. Another topic may have the name by then.
 *
 * REMAINS, a record of the metadata: 16 topic id · u8 flags (1: nothing is left) · i64 time of the deletion · u16 name length ·
 * name. A snapshot has one for each such topic. A command has one with flag 1, which removes the topic from the list.
 *
 * An image has all of them in one array. Images with the same ones share it. */
#include "platform/base/mem.h"
#include "replication/meta/internal.h"

#define GONE 1u

void cnk_meta_remains_unref(cnk_meta_remains *remains) {
    if (remains && atomic_fetch_sub_explicit(&remains->refs, 1, memory_order_acq_rel) == 1) cnk_free(remains);
}

/* The image's own array of so many, the first of them as they were. */
static int make_own(cnk_meta_image *image, size_t count) {
    const cnk_meta_remains *old = image->remains;
    cnk_meta_remains *remains = cnk_calloc(1, sizeof *remains + count * sizeof remains->at[0]);
    if (remains == NULL) return CHRONIK_ENOMEM;
    atomic_init(&remains->refs, 1);
    remains->count = old && old->count < count ? old->count : old ? count : 0;
    if (remains->count > 0) memcpy(remains->at, old->at, remains->count * sizeof old->at[0]);
    cnk_meta_remains_unref(image->remains);
    image->remains = remains;
    return 0;
}

int cnk_meta_remains_add(cnk_meta_image *image, const cnk_uuid *id, int64_t deleted_ms, const char *name, size_t len) {
    const int rc = make_own(image, (image->remains ? image->remains->count : 0) + 1);
    if (rc != 0) return rc;
    cnk_meta_remain *r = &image->remains->at[image->remains->count++];
    r->id = *id;
    r->deleted_ms = deleted_ms;
    memcpy(r->name, name, len); /* the rest is zero */
    return 0;
}

static int remove_one(cnk_meta_image *image, const cnk_uuid *id) {
    size_t n = 0;
    const size_t count = image->remains ? image->remains->count : 0;
    while (n < count && !cnk_uuid_equal(&image->remains->at[n].id, id)) n++;
    if (n == count) return 0;
    const cnk_meta_remain last = image->remains->at[count - 1];
    const int rc = make_own(image, count - 1);
    if (rc == 0 && n < count - 1) image->remains->at[n] = last;
    return rc;
}

int cnk_meta_remains_apply(cnk_meta_image *image, cnk_reader *body) {
    const cnk_uuid id = cnk_read_uuid(body);
    const uint8_t flags = cnk_read_u8(body);
    const int64_t deleted_ms = (int64_t)cnk_read_le64(body);
    const uint16_t len = cnk_read_le16(body);
    const uint8_t *name = cnk_read_bytes(body, len);
    if (body->error != 0 || len > CNK_TOPIC_NAME_MAX) return CHRONIK_ECORRUPT;
    return flags & GONE ? remove_one(image, &id)
                        : cnk_meta_remains_add(image, &id, deleted_ms, (const char *)name, len);
}

void cnk_meta_remain_write(const cnk_meta_remain *r, bool gone, cnk_writer *out) {
    const size_t len = strlen(r->name);
    cnk_write_uuid(out, &r->id);
    cnk_write_u8(out, gone ? GONE : 0);
    cnk_write_le64(out, (uint64_t)r->deleted_ms);
    cnk_write_le16(out, (uint16_t)len);
    cnk_write_bytes(out, r->name, len);
}
