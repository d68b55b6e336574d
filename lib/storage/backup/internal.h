#ifndef CNK_BACKUP_INTERNAL_H
#define CNK_BACKUP_INTERNAL_H

#include "platform/base/map.h"
#include "storage/backup/backup.h"
#include "storage/backup/damage.h"

enum { BACKUP_PIECE_BYTES = 8 << 20, BACKUP_PREFIX_BYTES = 40, BACKUP_NAME_BYTES = 80, BACKUP_KEY_BYTES = 192 };
enum { BACKUP_TAG_BITS = 48 }; /* of a tag, that are random; the number of recoveries stands above them */

void cnk_backup_prefix(const cnk_uuid *directory_id, char ret_prefix[BACKUP_PREFIX_BYTES]); /* of all its objects */
int cnk_backup_put(const chronik_store_ops *store, void *self, const char *key, const void *bytes, size_t len,
                   int only_new, chronik_error *err, uint32_t *ret_crc);
/* The same for a part, which may take minutes. ECANCELED: see of->is_cancelled. */
int cnk_backup_put_part(const cnk_backup_options *of, const char *key, const void *bytes, size_t len,
                        chronik_error *err, uint32_t *ret_crc);
/* Asks the store for a few of the tier's segments. Returns 1 if it has one, 0 if not, or its error. */
int cnk_backup_has_segments(const chronik_store_ops *store, void *self, cnk_tier *tier, chronik_error *err);

/* ---- moment.c ---- */

typedef struct backup_file {
    char name[BACKUP_NAME_BYTES]; /* below the data directory, with its uid: wal/…@… */
    uint64_t len;
    cnk_wal_file *log; /* pinned; or */
    cnk_pack *pack;    /* in use; or */
    uint64_t from;     /* where the file begins in the pack's addresses */
    bool borrowed;     /* the file before gives the pack back */
    uint8_t *bytes;    /* all of it; or */
    chronik_file *handle;
    bool checked, damaged; /* of a pack: damage.c */
} backup_file;

typedef struct backup_moment {
    const cnk_backup_options *of;
    backup_file *files;
    size_t count, capacity;
    uint64_t log_number; /* of the log's newest file */
} backup_moment;

/* EAGAIN without a sentence: it was no moment for it. */
int cnk_backup_moment_take(backup_moment *m, chronik_error *err);
/* Adds a file with a copy of the text, unless that is empty. ENOMEM */
int cnk_backup_moment_add(backup_moment *m, const char *name, uint64_t uid, const cnk_writer *text);
/* Adds an open file that stands beside wal/ and packs/, unless it is the identity of a cluster's node. */
int cnk_backup_moment_add_file(backup_moment *m, const char *path, const char *name, chronik_error *err);
void cnk_backup_moment_drop(backup_moment *m); /* gives back the last file */
void cnk_backup_moment_give(backup_moment *m);
/* Gives back all that the moment holds on the disk. Names, lengths and bytes in memory stay, but no file can be read afterwards. */
void cnk_backup_moment_release(backup_moment *m);
/* `pages` has room for BACKUP_PIECE_BYTES and two pages. *ret_bytes: in there, or elsewhere. */
int cnk_backup_file_read(const backup_moment *m, const backup_file *f, uint64_t pos, size_t len, uint8_t *pages,
                         chronik_error *err, const uint8_t **ret_bytes);

/* ---- segments.c ---- */

#define BACKUP_SEGMENTS "packs/segments" /* the name of its file in a copy */

/* ---- restore.c ---- */

/* The copy's file whose name begins so, with a NUL behind it; to be freed (cnk_free). *ret_text stays if there is none. */
int cnk_backup_file_get(const chronik_store_ops *store, void *self, const cnk_backup_copy *copy, const char *name,
                        chronik_error *err, char **ret_text);

/* ---- list.c ---- */

typedef enum backup_part_state {
    BACKUP_PART_STORED,
    BACKUP_PART_UNSEEN,  /* by an audit, which has not proved a loss */
    BACKUP_PART_MISSING, /* or of another size */
    BACKUP_PART_SUSPECT, /* it has failed its checksum */
    BACKUP_PART_ARCHIVED /* it is there, but cannot be read until somebody restores it */
} backup_part_state;

typedef struct backup_part {
    uint64_t pos, len;
    uint32_t crc;
    backup_part_state state;
    uint64_t tag; /* of the copy that has stored it; 0 in lists of version 1 */
} backup_part;

typedef struct backup_stored { /* a file that the store has, from its front on */
    char name[BACKUP_NAME_BYTES];
    uint64_t len;
    uint32_t list;   /* the newest one that names it, or will */
    uint32_t listed; /* the same without the copy under way; 0: no list names it */
    backup_part *parts;
    size_t count, capacity;
} backup_stored;

typedef struct backup_stock {
    cnk_map files; /* by name */
} backup_stock;

void cnk_backup_stock_free(backup_stock *s);
backup_stored *cnk_backup_stock_find(const backup_stock *s, const char *name);
int cnk_backup_stock_add(backup_stock *s, const char *name, const backup_part *part, uint32_t list);
void cnk_backup_stock_remove(backup_stock *s, backup_stored *f);

typedef struct backup_part_name {
    char file[BACKUP_KEY_BYTES];
    uint64_t pos, tag;
    const char *suffix; /* in the parsed text */
} backup_part_name;

/* Parses a key behind "parts/". Returns false if it has no position. */
bool cnk_backup_part_name_parse(const char *text, backup_part_name *ret_name);
backup_part *cnk_backup_stock_part(const backup_stock *s, const backup_part_name *name); /* or NULL */

int cnk_backup_list_write(const backup_stock *s, uint32_t list, cnk_writer *out); /* ENOMEM */
void cnk_backup_part_key(const char *prefix, const char *name, const backup_part *part, char ret_key[BACKUP_KEY_BYTES]);
/* Both fill an empty stock with what the list names. `text` has a NUL behind its `len` bytes. ECORRUPT, ENOMEM */
int cnk_backup_list_parse(const char *text, size_t len, uint32_t list, backup_stock *s);
int cnk_backup_list_read(const chronik_store_ops *store, void *self, const char *key, uint32_t list, backup_stock *s,
                         chronik_error *err);

/* ---- objects.c ---- */

/* Reads a part into `bytes`, with zeros for those that the store lacks. Returns its state, or the store's error. */
int cnk_backup_part_get(const chronik_store_ops *store, void *self, const char *key, const backup_part *part,
                        uint8_t *bytes, chronik_error *err);
int cnk_backup_part_error(const char *key, backup_part_state state, chronik_error *err); /* ECORRUPT */

/* ---- audit.c ---- */

#define BACKUP_SUSPECT ".suspect"

/* Sets the state of each part of the list `list`. Returns 1 if some are lost, 0, or the store's error. */
int cnk_backup_audit(const chronik_store_ops *store, void *self, const char *prefix, backup_stock *stock, uint32_t list,
                     chronik_error *err);
backup_part *cnk_backup_lost_part(const backup_stored *f); /* the first, or NULL */
/* Reads a stored list, and audits it. An archived part counts as there. Returns 1, 0 or the store's error. */
int cnk_backup_is_whole(const chronik_store_ops *store, void *self, const char *prefix, const char *list_key,
                        chronik_error *err);

/* ---- damage.c ---- */

typedef struct backup_damage { /* of one copy */
    cnk_backup_health health;
    cnk_writer note;
    uint64_t uid; /* of the note, whatever the order of its lines */
} backup_damage;

/* Begins anew with the damage that is known. Stored packs that the tier misses become files of the list `list`. */
int cnk_backup_damage_survey(backup_damage *d, const cnk_backup_options *of, backup_stock *stock, uint32_t list,
                             chronik_error *err);
/* Checks the moment's last file, if it belongs to a pack that the store lacks. Damage is noted, and is no error. */
int cnk_backup_damage_check(backup_damage *d, backup_moment *m, const backup_stock *stock, chronik_error *err);
/* Adds the note to the moment, if there is damage. ENOMEM */
int cnk_backup_damage_note(const backup_damage *d, backup_moment *m);

/* ---- kept.c ---- */

typedef struct backup_kept_list {
    char name[BACKUP_KEY_BYTES]; /* the last part of its key, and of its mark's */
    int64_t moment_ms;
    bool damaged;
} backup_kept_list;

typedef struct backup_kept { /* a node's own kept copies; zeroed: none */
    backup_kept_list *lists;
    size_t count, capacity;
    size_t damaged; /* of the lists */
    cnk_map parts;  /* by key */
} backup_kept;

/* Adds the store's kept copies of from_ms or later. After a failure some may be missing, so nothing may be deleted. */
int cnk_backup_kept_load(backup_kept *k, const cnk_backup_options *of, const char *prefix, int64_t from_ms,
                         chronik_error *err);
/* Puts the mark of a list that is stored, and adds the copy. The list names the stock's files of the number `list`. */
int cnk_backup_kept_add(backup_kept *k, const cnk_backup_options *of, const char *prefix, const char *list_key,
                        int64_t moment_ms, const backup_stock *stock, uint32_t list, chronik_error *err);
/* Marks a stored list as held, unless list_key is "". Then adds all held copies of the store. */
int cnk_backup_kept_hold(backup_kept *held, const cnk_backup_options *of, const char *prefix, const char *list_key,
                         chronik_error *err);
/* Adds a copy without marking it in the store. One whose list is lost or damaged is left out. */
int cnk_backup_kept_spare(backup_kept *k, const cnk_backup_options *of, const char *prefix, const char *list_key,
                          chronik_error *err);
/* Takes the key of a list or of a mark. */
bool cnk_backup_kept_has_list(const backup_kept *k, const char *key);
/* Returns true for every part while a kept list is damaged, since that one may name any. */
bool cnk_backup_kept_has_part(const backup_kept *k, const char *key);
bool cnk_backup_kept_has_period(const backup_kept *k, int64_t moment_ms, int64_t period_ms);
/* Forgets the copies before from_ms. Returns true if there was one: its objects are leftovers now. */
bool cnk_backup_kept_expire(backup_kept *k, int64_t from_ms);
void cnk_backup_kept_free(backup_kept *k);

/* ---- behind.c ---- */

typedef struct backup_log { /* the log's files at one moment, in order; they are not pinned */
    cnk_wal_taken *files;   /* to be freed (cnk_free) */
    size_t count;
} backup_log;

int cnk_backup_log_note(cnk_wal *wal, backup_log *ret_log); /* ENOMEM */
/* EFENCED: the newest list has bytes that the log lacks, or lacked at an unchecked start. Success removes that start's note. */
int cnk_backup_log_compare(const cnk_backup_options *of, const backup_log *log, const backup_stock *newest,
                           chronik_error *err);

/* ---- unchecked.c ---- */

/* Leaves ret_log untouched if there is no valid note. */
int cnk_backup_unchecked_read(const cnk_backup_options *of, chronik_error *err, backup_log *ret_log);
int cnk_backup_unchecked_remove(const cnk_backup_options *of, chronik_error *err);

#endif
