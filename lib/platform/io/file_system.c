/* See file_system.h. Only Linux tells; the numbers are those of statfs(2). */
#include "platform/io/file_system.h"

#include <stddef.h>
#include <stdint.h>
#ifdef __linux__
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#endif

#include "platform/base/port.h"

const char *cnk_file_system_doubt(const char *path) {
#ifdef __linux__
    struct statfs fs;
    if (statfs(path, &fs) != 0) return NULL;

    switch ((uint32_t)fs.f_type) {
    case 0x01021994:
    case 0x858458f6: return "tmpfs or ramfs, which a reboot empties";
    case 0x794c7630: return "overlayfs, which is usually deleted with its container";
    case 0x65735546: return "FUSE, whose fsync depends on its driver";
    case 0x6969:
    case 0xff534d42:
    case 0xfe534d42:
    case 0x01021997: return "NFS, SMB or 9p, whose fsync and locks depend on the server";
    case 0x4d44:
    case 0x2011bab0: return "FAT, which has no journal";
    default: break;
    }
#else
    (void)path;
#endif
    return NULL;
}

uint64_t cnk_file_birth_ns(const char *path) {
#if defined(CNK_LINUX) && defined(STATX_BTIME)
    struct statx st;
    if (statx(AT_FDCWD, path, 0, STATX_BTIME, &st) == 0 && (st.stx_mask & STATX_BTIME))
        return (uint64_t)st.stx_btime.tv_sec * 1000000000 + st.stx_btime.tv_nsec;
#else
    (void)path;
#endif
    return 0;
}
