/* The file `view-run` has 8 bytes for each concurrent run, little-endian. A stored file may have only the first entry.
 *
 *      0  u32  a hash of the view's id and of the run's name
 *      4  u32  how often that run has begun without an end
 *
 * It is overwritten in place, and only has to outlive the process. Views also run without it.
 * A power cut can keep a run's beginning and lose its end. So the end of a repeated run is synced, and such losses do not add up. */
#include "sql/view/crash_note.h"

#include "platform/base/assert.h"
#include "platform/base/bytes.h"
#include "platform/io/small_file.h"

enum { ENTRY_BYTES = 8 };

static void load(view_crash_note *note, const chronik_io *io, const char *dir) {
    uint8_t bytes[CNK_VIEW_THREADS][ENTRY_BYTES];
    const int64_t len = cnk_small_file_read(cnk_small_file_of(io, dir, CNK_FILE_VIEW_RUN), bytes, sizeof bytes, NULL);
    note->dir = dir;
    note->file_entries = len > 0 ? (size_t)len / ENTRY_BYTES : 0;

    for (size_t i = 0; i < note->file_entries; i++)
        note->found[i] = (view_crash_entry){cnk_load_le32(bytes[i]), cnk_load_le32(bytes[i] + 4)};
}

/* The runs under way come first. Those found at the start fill the rest of the file. */
static void store(view_crash_note *note, const chronik_io *io, bool sync) {
    uint8_t bytes[2 * CNK_VIEW_THREADS][ENTRY_BYTES] = {{0}};
    for (size_t i = 0, count = 0; i < sizeof bytes / ENTRY_BYTES; i++) {
        const view_crash_entry it = i < CNK_VIEW_THREADS ? note->running[i] : note->found[i - CNK_VIEW_THREADS];
        if (it.count == 0) continue;

        cnk_store_le32(bytes[count], it.run);
        cnk_store_le32(bytes[count++] + 4, it.count);
        if (i < CNK_VIEW_THREADS && count > note->file_entries) note->file_entries = count;
    }

    cnk_small_file file = cnk_small_file_of(io, note->dir, CNK_FILE_VIEW_RUN);
    file.held = &note->file;
    if (sync) file.flags |= CNK_FILE_SYNC;
    if (note->dir) (void)cnk_small_file_write(file, bytes, note->file_entries * ENTRY_BYTES, NULL);
}

/* Removes the run's entry, and returns its count. */
static uint32_t take(view_crash_entry entries[CNK_VIEW_THREADS], uint32_t run) {
    for (size_t i = 0; i < CNK_VIEW_THREADS; i++) {
        const uint32_t count = entries[i].count;
        if (count == 0 || entries[i].run != run) continue;

        entries[i].count = 0;
        return count;
    }
    return 0;
}

bool cnk_view_crash_note_set(view_crash_note *note, const chronik_io *io, const char *dir, uint32_t run) {
    pthread_mutex_lock(&note->mutex);
    if (!note->dir && dir) load(note, io, dir);

    const uint32_t crashes = take(note->found, run);
    view_crash_entry *unused = &note->running[note->running[0].count > 0];
    CNK_ASSERT(unused->count == 0);
    *unused = (view_crash_entry){run, crashes + 1};

    store(note, io, false);
    pthread_mutex_unlock(&note->mutex);
    return crashes < VIEW_CRASHES_MAX;
}

void cnk_view_crash_note_clear(view_crash_note *note, const chronik_io *io, uint32_t run) {
    pthread_mutex_lock(&note->mutex);
    const bool was_repeated = take(note->running, run) > 1;
    store(note, io, was_repeated);
    pthread_mutex_unlock(&note->mutex);
}
