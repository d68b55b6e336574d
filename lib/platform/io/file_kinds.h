/* Every kind of file in a data directory. The writer of small files, backups, fsck, the damage test and chronikd(1) go by this table.
 * Any thread. */
#ifndef CNK_IO_FILE_KINDS_H
#define CNK_IO_FILE_KINDS_H

/* Only kinds that the code asks for by name have an id. */
typedef enum cnk_file_id {
    CNK_FILE_OTHER,
    CNK_FILE_IDENTITY,
    CNK_FILE_IDENTITY_COPY,
    CNK_FILE_NODE_KEY,
    CNK_FILE_KNOWN_NODES,
    CNK_FILE_CLOCK,
    CNK_FILE_ADMIN_KEY,
    CNK_FILE_JWKS,
    CNK_FILE_IN_FORCE,
    CNK_FILE_VIEW_RUN,
    CNK_FILE_FAILED_RUNS,
    CNK_FILE_RUNNING,
    CNK_FILE_SCRUB,
    CNK_FILE_OLDER,
    CNK_FILE_HALTED,
    CNK_FILE_RECOVERING,
    CNK_FILE_ACCEPT_LOSS,
    CNK_FILE_MANIFEST,
    CNK_FILE_SYNCED,
    CNK_FILE_TORN,
    CNK_FILE_UNCHECKED,
    CNK_FILE_ROSTER,
    CNK_FILE_GAP,
    CNK_FILE_TEST
} cnk_file_id;

enum {
    /* How it is written. */
    CNK_FILE_ATOMIC = 1 << 0, /* under a temporary name, and then renamed */
    CNK_FILE_SYNC = 1 << 1,   /* its bytes are fsynced */
    CNK_FILE_SYNC_DIR =
        1 << 2, /* so is its name. The WAL and the tier do that themselves, since they act on a failure */
    CNK_FILE_PRIVATE = 1 << 3, /* only its owner may read it */

    /* Who has it. */
    CNK_FILE_IN_STORE = 1 << 4, /* a backup in the object store */
    CNK_FILE_IN_COPY = 1 << 5,  /* a backup into a directory */
    CNK_FILE_OPTIONAL = 1 << 6, /* that backup succeeds even if the file is unreadable */

    /* What it shows by being there. */
    CNK_FILE_HISTORY = 1 << 7,   /* it belongs to one history of the log, and must not be mixed with another */
    CNK_FILE_AFTER_LOG = 1 << 8, /* a node writes it only once it has a log, so an earlier one is not its own */
    CNK_FILE_MARK = 1 << 9       /* the next start acts on it, so fsck names it */
};

typedef struct cnk_file_kind {
    cnk_file_id id;
    unsigned flags;
    const char *path; /* below the data directory. N stands for decimal or hexadecimal digits, and * for any text */
    const char *contents;
    const char *loss; /* what follows if it is deleted while the node is stopped; "": nothing */
} cnk_file_kind;

/* The last row has no path. */
extern const cnk_file_kind cnk_file_kinds[];

/* Returns the row with that id. */
const cnk_file_kind *cnk_file_kind_at(cnk_file_id id);
/* Returns the kind's path without its folder. */
const char *cnk_file_name(cnk_file_id id);
/* Finds the kind of a file. `folder` is "" for the data directory itself. NULL: no node writes such a file. */
const cnk_file_kind *cnk_file_kind_find(const char *folder, const char *name);

#endif
