/* Writes the twin of twin.h. Owner: the background job; before that, the opening thread. */
#include "storage/wal/twin.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/wal/read.h"

#define TEMPORARY CNK_WAL_TWIN_SUFFIX ".tmp"

static void unlink_file(cnk_wal *wal, uint64_t number, const char *suffix) {
    char *path = cnk_wal_path(wal, number, suffix);
    if (path) (void)wal->io->disk_ops->unlink(wal->io->disk, path, NULL);
    cnk_free(path);
}

static int open_newest(cnk_wal *wal, const char *suffix, unsigned flags, chronik_file **ret_file) {
    char *path = cnk_wal_path(wal, wal->background.checkpoint_number, suffix);
    const int code = path ? wal->io->disk_ops->open(wal->io->disk, path, flags, NULL, ret_file) : CHRONIK_ENOMEM;
    cnk_free(path);
    return code;
}

static int rename_newest(cnk_wal *wal, const char *from_suffix, const char *to_suffix) {
    char *from = cnk_wal_path(wal, wal->background.checkpoint_number, from_suffix);
    char *to = cnk_wal_path(wal, wal->background.checkpoint_number, to_suffix);
    const int code = from && to ? wal->io->disk_ops->rename(wal->io->disk, from, to, NULL) : CHRONIK_ENOMEM;
    cnk_free(from);
    cnk_free(to);
    return code;
}

void cnk_wal_twin_remove(cnk_wal *wal) {
    if (wal->background.twin.number) unlink_file(wal, wal->background.twin.number, CNK_WAL_TWIN_SUFFIX);
    wal->background.twin.number = 0;
}

void cnk_wal_twin_close(cnk_wal *wal) {
    wal->io->disk_ops->close(wal->io->disk, wal->background.twin.from);
    wal->io->disk_ops->close(wal->io->disk, wal->background.twin.to);
    wal->background.twin.from = wal->background.twin.to = NULL;
    wal->background.twin.pos = 0;
}

static int begin(cnk_wal *wal) {
    cnk_wal_twin_remove(wal);

    const int code = open_newest(wal, ".checkpoint", CHRONIK_OPEN_READ, &wal->background.twin.from);
    return code ? code
                : open_newest(wal, TEMPORARY, CHRONIK_OPEN_WRITE | CHRONIK_OPEN_CREATE, &wal->background.twin.to);
}

/* EAGAIN: there is more. */
static int copy_piece(cnk_wal *wal) {
    const chronik_io *io = wal->io;
    const uint64_t pos = wal->background.twin.pos;
    uint8_t *buf = cnk_malloc(CNK_WAL_CHECKPOINT_STEP_BYTES);
    if (!buf) return CHRONIK_ENOMEM;

    const int64_t got =
        io->disk_ops->read(io->disk, wal->background.twin.from, buf, CNK_WAL_CHECKPOINT_STEP_BYTES, pos, NULL);
    int code = got < 0 ? (int)got : 0;
    if (got > 0) {
        code = io->disk_ops->write(io->disk, wal->background.twin.to, &(struct iovec){buf, (size_t)got}, 1, pos, NULL);
        wal->background.twin.pos += (uint64_t)got;
    }

    cnk_free(buf);
    return code == 0 && got == CNK_WAL_CHECKPOINT_STEP_BYTES ? CHRONIK_EAGAIN : code;
}

bool cnk_wal_twin_step(cnk_wal *wal) {
    int code = wal->background.twin.to ? 0 : begin(wal);
    if (code == 0) code = copy_piece(wal);
    if (code == CHRONIK_EAGAIN) return true;

    if (code == 0) code = wal->io->disk_ops->sync(wal->io->disk, wal->background.twin.to, NULL);
    cnk_wal_twin_close(wal);

    if (code == 0) code = rename_newest(wal, TEMPORARY, CNK_WAL_TWIN_SUFFIX);
    if (code == 0)
        wal->background.twin.number = wal->background.checkpoint_number;
    else
        unlink_file(wal, wal->background.checkpoint_number, TEMPORARY);
    return false;
}

static bool is_sound(cnk_wal *wal) {
    const uint64_t number = wal->background.checkpoint_number;
    cnk_wal_checkpoint_header header;
    uint8_t *data;
    if (wal->background.twin.number != number) return false;
    if (cnk_wal_checkpoint_read(wal, number, CNK_WAL_TWIN_SUFFIX, NULL, &data, &header)) return false;

    const bool is_same = cnk_wal_checkpoint_crc(data) == wal->recovered.checkpoint_crc;
    cnk_free(data);
    return is_same;
}

/* A rename needs no space. It must be durable before the twin's name is used again. */
static int replace_checkpoint(cnk_wal *wal) {
    const int code = rename_newest(wal, CNK_WAL_TWIN_SUFFIX, ".checkpoint");
    if (code) return code;

    wal->background.twin.number = 0;
    return cnk_wal_sync_dir(wal, NULL);
}

bool cnk_wal_twin_enable(cnk_wal *wal, chronik_error *ret_finding) {
    const uint64_t number = wal->background.checkpoint_number;
    const bool was_needed = wal->background.twin.was_needed;
    wal->background.twin.is_enabled = true;
    if (number == 0 || number != wal->recovered.checkpoint_number) return false;

    bool is_due = was_needed ? replace_checkpoint(wal) == 0 : !is_sound(wal);
    while (is_due) is_due = cnk_wal_twin_step(wal);

    if (was_needed)
        cnk_error(ret_finding, CHRONIK_ECORRUPT, 0,
                  "%s/%020llu.checkpoint was damaged or missing; its copy is used, and nothing is lost", wal->dir,
                  (unsigned long long)number);
    return was_needed;
}
