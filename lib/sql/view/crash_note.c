/* The file `view-run` has 8 bytes, little-endian:
 *
 *      0  u32  a hash of the view's id and of the run's name
 *      4  u32  how often that run has begun without an end
 *
 * It is overwritten in place and never synced, since it only has to outlive the process. Views also run without it. */
#include "sql/view/crash_note.h"

#include <stdio.h>

#include "platform/base/bytes.h"

enum { FILE_BYTES = 8, PATH_BYTES = 4200 };

static void load(view_crash_note *note, const chronik_io *io, const char *dir) {
    const unsigned flags = CHRONIK_OPEN_READ | CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE;
    char path[PATH_BYTES];
    uint8_t bytes[FILE_BYTES];
    if (snprintf(path, sizeof path, "%s/view-run", dir) >= PATH_BYTES ||
        io->disk_ops->open(io->disk, path, flags, NULL, &note->file) != 0 ||
        io->disk_ops->read(io->disk, note->file, bytes, sizeof bytes, 0, NULL) != FILE_BYTES)
        return;
    note->run = cnk_load_le32(bytes);
    note->crashes = cnk_load_le32(bytes + 4);
}

static void store(const view_crash_note *note, const chronik_io *io, uint32_t run, uint32_t count) {
    uint8_t bytes[FILE_BYTES];
    cnk_store_le32(bytes, run);
    cnk_store_le32(bytes + 4, count);
    if (note->file) (void)io->disk_ops->write(io->disk, note->file, &(struct iovec){bytes, sizeof bytes}, 1, 0, NULL);
}

bool cnk_view_crash_note_set(view_crash_note *note, const chronik_io *io, const char *dir, uint32_t run) {
    if (!note->file && dir) load(note, io, dir);
    const uint32_t crashes = run == note->run ? note->crashes : 0;
    store(note, io, run, crashes + 1);
    return crashes < VIEW_CRASHES_MAX;
}

void cnk_view_crash_note_clear(view_crash_note *note, const chronik_io *io, uint32_t run) {
    if (run == note->run) note->crashes = 0;
    store(note, io, note->run, note->crashes);
}
