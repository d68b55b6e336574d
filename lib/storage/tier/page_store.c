/* Reads pages from the object store, puts them there, and makes lost ones again. All of it blocks.
 *
 * A page says nothing that its segments do not say of themselves. So a lost page is made from a listing of their keys and the end
 * of each object. The checksum in the page's row tells whether the result is the same page. */
#include <inttypes.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/store/store.h"
#include "storage/tier/internal.h"

#define CANDIDATES_MAX (4 * (size_t)CNK_PAGE_SEGMENTS_MAX)

static int fetch(const chronik_io *io, const char *key, const cnk_segment *page, chronik_error *err,
                 cnk_segment **ret_segments) {
    chronik_file *file = NULL;
    uint8_t *bytes = cnk_malloc((size_t)page->bytes);
    int64_t got = bytes ? io->disk_ops->open(io->disk, key, CHRONIK_OPEN_READ, err, &file) : CHRONIK_ENOMEM;
    if (got == 0) got = io->disk_ops->read(io->disk, file, bytes, (size_t)page->bytes, 0, err);
    const int rc = got < 0 ? (int)got : cnk_page_parse(page, bytes, (size_t)got, ret_segments);
    io->disk_ops->close(io->disk, file);
    cnk_free(bytes);
    return rc;
}

int cnk_tier_page_get(cnk_tier *t, uint64_t group, const cnk_segment_name *name, const cnk_segment *page,
                      chronik_error *err, cnk_segment **ret_segments) {
    chronik_error why = CHRONIK_ERROR_INIT;
    char key[CNK_SEGMENT_KEY_BYTES];
    cnk_segment_key(name, page, key);
    const int rc = fetch(t->options.objects, key, page, &why, ret_segments);
    const bool lost = rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ECORRUPT;
    cnk_tier_lock(t);
    t->stats.page_reads++;
    tier_stored *stored = cnk_map_get(&t->stored, CNK_STREAM_GROUP(group));
    if (lost && cnk_tier_page_locked(t, group, page)) stored->lost_page = page->section.first_index;
    cnk_tier_unlock(t);
    if (lost)
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "%s is %s", key, rc == CHRONIK_ECORRUPT ? "damaged" : "missing");
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

/* The key has the uid, so no other bytes are ever put under it. */
static int put(cnk_tier *t, const cnk_tier_upload *u, const cnk_segment_name *name, const cnk_writer *object,
               chronik_error *err) {
    char key[CNK_SEGMENT_KEY_BYTES];
    cnk_segment *read = NULL;
    if (object->error) return cnk_error(err, object->error, 0, "no memory for a page");
    const chronik_store_body body = cnk_store_body(object->data, object->len);
    cnk_segment_key(name, &u->segment, key);
    int rc = u->store->put(u->store_self, key, &body, 0, err);
    if (rc == 0) rc = cnk_tier_page_get(t, u->group, name, &u->segment, err, &read);
    cnk_free(read);
    return rc;
}

int cnk_tier_page_put(cnk_tier *t, cnk_tier_upload *u, const cnk_segment_name *name, const cnk_segment *segments,
                      uint32_t count, chronik_error *err) {
    cnk_writer object;
    u->segment = (cnk_segment){.term = u->term};
    t->io->entropy(t->io->entropy_self, u->segment.uid, sizeof u->segment.uid);
    cnk_writer_growing(&object, 0);
    cnk_page_write(segments, count, &object, &u->segment);
    const int rc = put(t, u, name, &object, err);
    cnk_writer_free(&object);
    return rc;
}

/* ---- a lost page ---- */

typedef struct candidate {
    cnk_segment row; /* as far as the listing tells */
    int64_t time_ms;
} candidate;

typedef struct remake {
    cnk_segment_name name;
    cnk_segment page;
    size_t count;
    candidate candidates[CANDIDATES_MAX]; /* ascending; one for each first offset */
    cnk_segment segments[CNK_PAGE_SEGMENTS_MAX];
} remake;

/* An upload is repeated only if it was not recorded. So of those that begin at one offset, the list has the last. */
static int note_candidate(void *arg, const chronik_store_object *object) {
    remake *r = arg;
    candidate c = {.time_ms = object->time_ms}, *last = r->count > 0 ? &r->candidates[r->count - 1] : NULL;
    if (!cnk_segment_key_parse(&r->name, object->key, &c.row) || cnk_is_page(&c.row)) return 0;
    if (c.row.section.first_offset >= r->page.section.end_offset) return 1;
    c.row.bytes = object->length;
    if (!last || last->row.section.first_offset != c.row.section.first_offset)
        r->candidates[r->count++] = c;
    else if (c.row.term != last->row.term ? c.row.term > last->row.term : c.time_ms > last->time_ms)
        *last = c;
    return r->count == CANDIDATES_MAX;
}

/* Completes the row from the object's own directory. */
static int describe(const cnk_tier *t, const cnk_segment_name *name, cnk_segment *row, chronik_error *err) {
    char key[CNK_SEGMENT_KEY_BYTES];
    cnk_pack *pack = NULL;
    cnk_segment_key(name, row, key);
    int rc = cnk_pack_open_long(t->options.objects, key, row->bytes, err, &pack);
    if (rc == 0 && pack->section_count != 1) rc = CHRONIK_ECORRUPT;
    if (rc == 0) {
        memcpy(row->uid, pack->uid, sizeof row->uid);
        row->directory_pos = pack->directory_pos;
        row->directory_len = pack->directory_len;
        row->directory_crc = pack->directory_crc;
        row->section = pack->sections[0];
    }
    cnk_pack_unref(pack);
    return rc;
}

static int gather(const cnk_tier *t, const cnk_tier_upload *u, remake *r, chronik_error *err) {
    char after[CNK_SEGMENT_KEY_BYTES];
    uint32_t count = 0;
    snprintf(after, sizeof after, "%s%020" PRId64, r->name.place, r->page.section.first_offset);
    int rc = u->store->list(u->store_self, r->name.place, after, note_candidate, r, err);
    if (rc < 0) return rc;
    for (size_t i = 0; i < r->count && count < r->page.page.count; i++)
        if (count == 0 || r->candidates[i].row.section.first_offset >= r->segments[count - 1].section.end_offset)
            r->segments[count++] = r->candidates[i].row;
    rc = count == r->page.page.count ? 0 : CHRONIK_ECORRUPT;
    for (uint32_t i = 0; rc == 0 && i < count; i++) rc = describe(t, &r->name, &r->segments[i], err);
    return rc;
}

static int make_again(cnk_tier *t, cnk_tier_upload *u, remake *r, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_writer object;
    cnk_writer_growing(&object, 0);
    u->segment = r->page;
    int rc = gather(t, u, r, &why);
    if (rc == 0) cnk_page_write(r->segments, r->page.page.count, &object, &u->segment);
    if (rc == 0 && !object.error && u->segment.page.crc != r->page.page.crc) rc = CHRONIK_ECORRUPT;
    if (rc == 0) rc = put(t, u, &r->name, &object, &why);
    cnk_writer_free(&object);
    if (rc != CHRONIK_ECORRUPT && rc != CHRONIK_ENOTFOUND) return rc ? cnk_error_because(err, rc, &why) : 0;
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "the page of offsets %" PRId64 " to %" PRId64
                     " is lost, and cannot be made from the segments in the store: see chronik-recovery(7)",
                     r->page.section.first_offset, r->page.section.end_offset - 1);
}

int cnk_tier_page_replace(cnk_tier *t, cnk_tier_upload *u, chronik_error *err) {
    remake *r = cnk_calloc(1, sizeof *r);
    if (!r) return cnk_error(err, CHRONIK_ENOMEM, 0, "no memory for a page");
    cnk_tier_lock(t);
    const tier_section *x = cnk_tier_page_lost_locked(t, u->group);
    if (x) {
        r->name = cnk_tier_stored_locked(t, u->group)->name;
        r->page = x->in->page->row;
    }
    cnk_tier_unlock(t);
    const int rc = cnk_is_page(&r->page) ? make_again(t, u, r, err) : CHRONIK_ENOTFOUND;
    /* Also after a failure, so that other looks get their turn. The next reader reports the page again. */
    cnk_tier_lock(t);
    tier_stored *stored = cnk_map_get(&t->stored, u->group);
    if (stored && stored->lost_page == r->page.section.first_index) stored->lost_page = 0;

    tier_page *page = cnk_is_page(&r->page) ? cnk_tier_page_locked(t, u->group, &r->page) : NULL;
    if (page && rc != CHRONIK_EAGAIN && rc != CHRONIK_ENOMEM) page->is_beyond_repair = rc != 0;
    cnk_tier_unlock(t);
    cnk_free(r);
    return rc;
}

const tier_section *cnk_tier_page_lost_locked(const cnk_tier *t, uint64_t group) {
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    const tier_section *x =
        stored && stored->lost_page ? cnk_tier_section_of_locked(t, NULL, group, stored->lost_page) : NULL;
    return x && x->in->page ? x : NULL;
}
