/* Locks a data directory, and reads and writes its file `identity`. All functions block. */
#ifndef CNK_DATADIR_IDENTITY_H
#define CNK_DATADIR_IDENTITY_H

#include "node/runtime/runtime.h"

#define CNK_DIRECTORY_RECOVERING "recovering" /* a file that is there until a restore is complete */

/* Makes the directory where it is missing, and locks it. EBUSY, EINVAL (it is Kafka's), EIO. */
int cnk_directory_lock(const chronik_io *io, const char *path, chronik_error *err, chronik_file **ret_lock);
/* Does the same without the lock. */
int cnk_directory_make(const chronik_io *io, const char *dir, chronik_error *err);
/* Makes the directory where it is missing, locks it, and reads or writes its identity; node_id -1: the directory's, or
 * 1 where it is new. *ret_lock is closed by the
 * caller at the very end. EBUSY, EINVAL (another node's directory), ECORRUPT, EIO. */
int cnk_directory_take(const chronik_io *io, const char *path, int32_t node_id, chronik_error *err,
                       chronik_file **ret_lock, cnk_identity *ret_identity);
/* Reads the identity without the lock, and changes nothing. ENOTFOUND, ECORRUPT, EUNSUPPORTED, EIO. */
int cnk_directory_peek(const chronik_io *io, const char *path, cnk_identity *ret_identity);
/* Checks the directory before its log is opened. Returns ECORRUPT if a log was made there, and is missing. */
int cnk_directory_log_check(const chronik_io *io, const char *path, const cnk_identity *identity, chronik_error *err);
/* Notes in the identity that there is a log, and since when records expire, unless it says so already. Call it once the
 * log is open and has a file. It also notes the birth time of wal/, unless that is 0. */
int cnk_directory_log_note(const chronik_io *io, const char *path, cnk_identity *identity, int64_t now_ms,
                           uint64_t birth_ns, chronik_error *err);
/* Returns that birth time, or 0. A recovery and the founding of a cluster drop it. */
uint64_t cnk_directory_noted_birth_ns(const chronik_io *io, const char *path);
/* Records durably the epoch floor of a single node's repair. The founding of a cluster drops it. */
int cnk_directory_epoch_floor_note(const chronik_io *io, const char *path, uint32_t epoch_floor, chronik_error *err);
/* Records the node's protections durably, and then updates `identity`. */
int cnk_directory_protections_note(const chronik_io *io, const char *path, cnk_identity *identity, uint32_t protections,
                                   chronik_error *err);
/* Marks the directory, so that releases which lack this level of the feature `cluster` refuse it. */
int cnk_directory_level_note(const chronik_io *io, const char *path, uint16_t level, chronik_error *err);
/* Writes the founding's state durably to the file, and then updates `identity`. */
int cnk_directory_found(const chronik_io *io, const char *path, cnk_identity *identity, const cnk_founding *founding,
                        chronik_error *err);
/* Checks that this release can read the identity in a backup, and gives it. */
int cnk_directory_check_copied(const char *copied, chronik_error *err, cnk_identity *ret_identity);
/* Writes the identity of a directory that has been made from a copy: the copied one's text, but for the number of
 * recoveries. With `copied` NULL, the directory's own text is taken. */
int cnk_directory_recovered(const chronik_io *io, const char *path, const char *copied, uint32_t recoveries,
                            chronik_error *err);
/* Writes such an identity for a directory that is read-only for good. moment_ms, above 0, is the Unix time of its
 * copy. */
int cnk_directory_recovered_read_only(const chronik_io *io, const char *path, const char *copied, uint32_t recoveries,
                                      int64_t moment_ms, chronik_error *err);
/* Reads that time; it is 0 if the directory is not read-only. */
int cnk_directory_read_only(const chronik_io *io, const char *path, chronik_error *err, int64_t *ret_moment_ms);
/* Deletes the identity after a refused first start, if the directory has no data and no cluster knows it. */
void cnk_directory_forget(const chronik_io *io, const char *path, const cnk_identity *identity);
/* Gives a directory that nobody knows yet another id, which is made of a key. */
int cnk_directory_key(const chronik_io *io, const char *path, cnk_identity *identity, chronik_error *err);

#endif
