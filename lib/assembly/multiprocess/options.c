/* See options.h. */
#include "assembly/multiprocess/options.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/put.h"
#include "platform/base/text_file.h"
#include "platform/conf/link_options.h"
#include "platform/conf/listener_options.h"
#include "platform/conf/scope.h"
#include "platform/io/system.h"

#define NEW_FILE CNK_SHARED_OPTIONS_FILE ".new"

enum { FILE_BYTES_MAX = 1 << 20, NAME_BYTES = 512 };

/* ---- the named options -------------------------------------------------------------------------------------------- */

static bool is_clients_own(cnk_conf_id id) {
    return id == CNK_CONF_CONFIG || id == CNK_CONF_DATA_DIR || id == CNK_CONF_LOG_LEVEL || id == CNK_CONF_SHARED ||
           id == CNK_CONF_SHARED_PROGRAM || id == CNK_CONF_SHARED_OPTIONS || id == CNK_CONF_SHARED_ON_DEMAND ||
           id == CNK_CONF_LOOK || id == CNK_CONF_CALLS_RECORDS || id == CNK_CONF_CALLS_ANSWERS;
}

static void each_of_table(const cnk_conf *conf, const char *listener, cnk_shared_option_visit *visit, void *arg) {
    char name[NAME_BYTES];

    for (size_t i = 0; i < CNK_CONF_COUNT; i++) {
        const cnk_conf_option *o = cnk_conf_option_at(i);
        if (cnk_conf_source_of(conf, o->id) == CNK_CONF_FROM_DEFAULT || is_clients_own(o->id)) continue;

        if (listener) snprintf(name, sizeof name, "listener.name.%s.%s", listener, o->name);
        visit(arg, listener ? name : o->name, cnk_conf_text(conf, o->id));
    }
}

void cnk_shared_options_each(const cnk_conf *conf, cnk_shared_option_visit *visit, void *arg) {
    const cnk_conf_scope *scope;
    const cnk_conf_link_option *link;

    each_of_table(conf, NULL, visit, arg);
    for (size_t i = 0; (scope = cnk_conf_scope_at(conf, i)); i++) each_of_table(scope->own, scope->name, visit, arg);
    for (size_t i = 0; (link = cnk_conf_link_option_at(conf, i)); i++) visit(arg, link->name, link->value);
}

static void write_line(void *to, const char *name, const char *value) {
    cnk_putf(to, "\"%s\" = \"", name);

    for (const unsigned char *c = (const unsigned char *)value; *c; c++) {
        if (*c < ' ' || *c == 0x7f)
            cnk_putf(to, "\\u%04x", *c);
        else
            cnk_putf(to, "%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c);
    }
    cnk_put(to, "\"\n");
}

void cnk_shared_options_write(const cnk_conf *conf, cnk_writer *to) { cnk_shared_options_each(conf, write_line, to); }

int cnk_shared_options_parse(cnk_text lines, chronik_error *err, cnk_conf **ret_conf) {
    *ret_conf = NULL;
    if (cnk_conf_new(ret_conf)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    return lines.len > 0 ? cnk_conf_load_file(*ret_conf, lines.p, lines.len, CNK_SHARED_OPTIONS_FILE, err) : 0;
}

/* ---- comparing ---------------------------------------------------------------------------------------------------- */

typedef struct option_value {
    const char *text; /* NULL: there is no such option */
    int64_t number;
    bool is_number, is_named;
} option_value;

static option_value value_of(const cnk_conf *conf, const char *name) {
    const cnk_conf_link_option *link = cnk_conf_link_option_find(conf, name);
    if (link) return (option_value){.text = link->value, .is_named = true};

    const cnk_conf_option *o = cnk_conf_option_find(name);
    if (!o) conf = cnk_conf_listener_lookup(conf, name, &o);
    if (!conf || !o) return (option_value){0};

    const bool is_number = o->type != CNK_CONF_TEXT;
    return (option_value){cnk_conf_text(conf, o->id), is_number ? cnk_conf_int(conf, o->id) : 0, is_number,
                          cnk_conf_source_of(conf, o->id) != CNK_CONF_FROM_DEFAULT};
}

/* Kafka has some times in several units, of which the smallest wins. So each replaces the others. */
static bool is_named_in_any_unit(const cnk_conf *named, const char *name) {
    static const char *const units[] = {".ms", ".minutes", ".hours"};
    const cnk_conf_option *o = cnk_conf_option_find(name);
    const char *unit = o ? strrchr(o->name, '.') : NULL;
    bool is_time = false, has_twin = false;

    for (size_t i = 0; unit && i < sizeof units / sizeof *units; i++) {
        char twin[NAME_BYTES];
        snprintf(twin, sizeof twin, "%.*s%s", (int)(unit - o->name), o->name, units[i]);
        is_time |= strcmp(unit, units[i]) == 0;
        has_twin |= value_of(named, twin).is_named;
    }
    return (is_time && has_twin) || value_of(named, name).is_named;
}

typedef struct comparison {
    const cnk_conf *named, *stored;
    bool differs;
} comparison;

static void compare(void *arg, const char *name, const char *text) {
    comparison *c = arg;
    const option_value stored = value_of(c->stored, name);

    if (!stored.is_named)
        c->differs = true;
    else
        c->differs |=
            stored.is_number ? stored.number != value_of(c->named, name).number : strcmp(stored.text, text) != 0;
}

static void find_other_unit(void *arg, const char *name, const char *text) {
    comparison *c = arg;
    (void)text;

    c->differs |= !value_of(c->named, name).is_named && is_named_in_any_unit(c->named, name);
}

static bool changes_stored(const cnk_conf *named, const cnk_conf *stored) {
    comparison c = {named, stored, false};
    cnk_shared_options_each(stored, find_other_unit, &c);
    cnk_shared_options_each(named, compare, &c);
    return c.differs;
}

/* ---- the file ----------------------------------------------------------------------------------------------------- */

/* A volume may belong to root, and be open to a group. */
bool cnk_shared_owner(int directory, struct stat *ret_owner) {
    struct stat identity;
    if (fstatat(directory, ".", ret_owner, 0) != 0) return false;

    if (fstatat(directory, "identity", &identity, AT_SYMLINK_NOFOLLOW) != 0) {
        if (geteuid() != 0) ret_owner->st_uid = geteuid();
    } else if (identity.st_uid != 0) {
        *ret_owner = identity;
    }
    return true;
}

void cnk_shared_give_to_owner(int directory, int fd) {
    struct stat owner;
    if (geteuid() == 0 && cnk_shared_owner(directory, &owner)) (void)!fchown(fd, owner.st_uid, owner.st_gid);
}

static int fail(const char *path, const char *verb, chronik_error *err) {
    return cnk_error(err, cnk_error_from_errno(errno), errno, "cannot %s %s/" CNK_SHARED_OPTIONS_FILE, verb, path);
}

/* The options name files that the server writes, so another user must not choose them. */
static int read_open_file(const char *path, int directory, int fd, cnk_writer *to, chronik_error *err) {
    struct stat file, owner;
    if (fstat(fd, &file) != 0 || !cnk_shared_owner(directory, &owner)) return fail(path, "read", err);
    if (!S_ISREG(file.st_mode) || file.st_size > FILE_BYTES_MAX || (file.st_uid != owner.st_uid && file.st_uid != 0))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s/" CNK_SHARED_OPTIONS_FILE " must be a file of the directory's owner, of up to 1 MiB",
                         path);

    if (cnk_writer_reserve(to, (size_t)file.st_size + 1)) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    errno = EIO;
    if (read(fd, to->data, (size_t)file.st_size) != file.st_size) return fail(path, "read", err);

    to->len = (size_t)file.st_size;
    return 0;
}

/* `to` gets no memory if there is no file. */
static int read_file(const char *path, int directory, cnk_writer *to, chronik_error *err) {
    const int fd = openat(directory, CNK_SHARED_OPTIONS_FILE, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? 0 : fail(path, "read", err);

    const int rc = read_open_file(path, directory, fd, to, err);
    close(fd);
    return rc;
}

/* Only the owner may read it, since options can be passwords. */
static int write_file(const char *path, int directory, const cnk_writer *text, chronik_error *err) {
    (void)unlinkat(directory, NEW_FILE, 0);
    const int fd = openat(directory, NEW_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return fail(path, "write", err);

    cnk_shared_give_to_owner(directory, fd);
    errno = ENOSPC; /* of a short write */
    const bool is_stored =
        (text->len == 0 || write(fd, text->data, text->len) == (ssize_t)text->len) && cnk_fsync(fd) == 0 &&
        renameat(directory, NEW_FILE, directory, CNK_SHARED_OPTIONS_FILE) == 0 && cnk_fsync(directory) == 0;
    const int rc = is_stored ? 0 : fail(path, "write", err);
    close(fd);
    return rc;
}

static bool sets_named(const char *line, size_t len, const cnk_conf *named) {
    char name[NAME_BYTES];
    size_t n = 0;

    for (size_t i = 0; i < len && line[i] != '=' && n + 1 < sizeof name; i++)
        if (!strchr(" \t\"'", line[i])) name[n++] = line[i];
    name[n] = 0;
    return is_named_in_any_unit(named, name);
}

/* The new lines come first, so that they stand in no table of a file that was edited. */
static void merge(cnk_text lines, const cnk_conf *named, cnk_text old, cnk_writer *to) {
    if (lines.len > 0) cnk_write_bytes(to, lines.p, lines.len);

    for (size_t at = 0, len; at < old.len; at += len) {
        const char *line = old.p + at, *end = memchr(line, '\n', old.len - at);
        len = end ? (size_t)(end + 1 - line) : old.len - at;
        if (!sets_named(line, len, named)) cnk_write_bytes(to, line, len);
    }
}

static int rewrite(const char *path, int directory, cnk_text lines, const cnk_conf *named, cnk_text old,
                   chronik_error *err) {
    char *decoded = NULL;
    size_t len = 0;
    int rc = cnk_text_file_decode(old, CNK_TEXT_LATIN_1, CNK_SHARED_OPTIONS_FILE, err, &decoded, &len);
    if (rc) return rc;

    cnk_writer text;
    cnk_conf *merged = NULL;
    cnk_writer_growing(&text, 0);
    merge(lines, named, (cnk_text){decoded, len}, &text);
    cnk_free(decoded);

    rc = text.error ? cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory")
                    : cnk_shared_options_parse((cnk_text){(const char *)text.data, text.len}, err, &merged);
    if (!rc) rc = write_file(path, directory, &text, err);

    cnk_conf_free(merged);
    cnk_writer_free(&text);
    return rc;
}

int cnk_shared_options_store(const char *path, int directory, cnk_text lines, chronik_error *err, cnk_writer *before) {
    cnk_conf *named = NULL, *stored = NULL;

    int rc = read_file(path, directory, before, err);
    const cnk_text old = {(const char *)before->data, before->len};
    if (!rc) rc = cnk_shared_options_parse(old, err, &stored);
    if (!rc) rc = cnk_shared_options_parse(lines, err, &named);

    if (!rc && (!old.p || changes_stored(named, stored))) rc = rewrite(path, directory, lines, named, old, err);

    cnk_conf_free(named);
    cnk_conf_free(stored);
    return rc;
}

void cnk_shared_options_restore(const char *path, int directory, const cnk_writer *before) {
    (void)write_file(path, directory, before, NULL);
}
