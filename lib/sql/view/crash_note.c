/* The file `view-run` has 8 bytes, little-endian:
 *
 *      0  u32  a hash of the view's id and of the run's name
 *      4  u32  how often that run has begun without an end
 *
 * It is overwritten in place and never synced, since it only has to outlive the process. Views also run without it. */
#include "sql/view/crash_note.h"

#include "platform/base/bytes.h"
#include "platform/io/small_file.h"

enum { FILE_BYTES = 8 };

static void load(view_crash_note *note, const chronik_io *io, const char *dir) {
    uint8_t bytes[FILE_BYTES];
    note->dir = dir;
    if (cnk_small_file_read(cnk_small_file_of(io, dir, CNK_FILE_VIEW_RUN), bytes, sizeof bytes, NULL) != FILE_BYTES)
        return;

    note->run = cnk_load_le32(bytes);
    note->crashes = cnk_load_le32(bytes + 4);
}

static void store(view_crash_note *note, const chronik_io *io, uint32_t run, uint32_t count) {
    uint8_t bytes[FILE_BYTES];
    cnk_store_le32(bytes, run);
    cnk_store_le32(bytes + 4, count);

    cnk_small_file file = cnk_small_file_of(io, note->dir, CNK_FILE_VIEW_RUN);
    file.held = &note->file;
    if (note->dir) (void)cnk_small_file_write(file, bytes, sizeof bytes, NULL);
}

bool cnk_view_crash_note_set(view_crash_note *note, const chronik_io *io, const char *dir, uint32_t run) {
    if (!note->dir && dir) load(note, io, dir);
    const uint32_t crashes = run == note->run ? note->crashes : 0;
    store(note, io, run, crashes + 1);
    return crashes < VIEW_CRASHES_MAX;
}

void cnk_view_crash_note_clear(view_crash_note *note, const chronik_io *io, uint32_t run) {
    if (run == note->run) note->crashes = 0;
    store(note, io, note->run, note->crashes);
}
