/* The list that makes a copy whole, and what is known to be stored.
 *
 *     chronik-backup=2
 *     wal/00000000000000000007.wal@5d0c3a7f00000001 0 8388608 1f2e3d4c 9c41d07a22b3      file, position, length, CRC-32C and tag of a part
 *     …
 *     end 90ab12cd                                                                       CRC-32C of the lines before
 *
 * The parts of a file are in order, and have no gaps. Version 1 has no tags. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"

#define HEAD "chronik-backup=2\n"
#define HEAD_1 "chronik-backup=1\n"

enum { LIST_BYTES_MAX = 256 << 20, LINE_BYTES = BACKUP_NAME_BYTES + 80, END_BYTES = 13 };

/* ---- what is stored --------------------------------------------------------------------------------------------------- */

static void file_free(backup_stored *f) {
    cnk_free(f->parts);
    cnk_free(f);
}

void cnk_backup_stock_free(backup_stock *s) {
    size_t it = 0;
    for (backup_stored *f; (f = cnk_map_next(&s->files, &it)) != NULL;) file_free(f);
    cnk_map_free(&s->files);
    *s = (backup_stock){0};
}

backup_stored *cnk_backup_stock_find(const backup_stock *s, const char *name) {
    return cnk_map_get_bytes(&s->files, name, strlen(name));
}

void cnk_backup_stock_remove(backup_stock *s, backup_stored *f) {
    cnk_map_remove_bytes(&s->files, f->name, strlen(f->name));
    file_free(f);
}

int cnk_backup_stock_add(backup_stock *s, const char *name, const backup_part *part, uint32_t list) {
    backup_stored *f = cnk_backup_stock_find(s, name);
    if (!f) {
        f = cnk_calloc(1, sizeof *f);
        if (!f) return CHRONIK_ENOMEM;
        snprintf(f->name, sizeof f->name, "%s", name);
        if (cnk_map_put_bytes(&s->files, f->name, strlen(f->name), f)) {
            cnk_free(f);
            return CHRONIK_ENOMEM;
        }
    }
    f->list = list;
    if (part->pos != f->len || part->len == 0 || part->len > UINT32_MAX) return CHRONIK_ECORRUPT;
    if (cnk_array_reserve((void **)&f->parts, &f->capacity, f->count + 1, sizeof *f->parts)) return CHRONIK_ENOMEM;
    f->parts[f->count++] = *part;
    f->len += part->len;
    return 0;
}

void cnk_backup_part_key(const char *prefix, const char *name, const backup_part *p, char ret_key[BACKUP_KEY_BYTES]) {
    if (p->tag)
        snprintf(ret_key, BACKUP_KEY_BYTES, "%sparts/%s-%" PRIu64 "-%" PRIx64, prefix, name, p->pos, p->tag);
    else
        snprintf(ret_key, BACKUP_KEY_BYTES, "%sparts/%s-%" PRIu64, prefix, name, p->pos);
}

bool cnk_backup_part_name_parse(const char *text, backup_part_name *ret) {
    const char *dash = strchr(text, '-');
    char *end;
    if (!dash) return false;

    snprintf(ret->file, sizeof ret->file, "%.*s", (int)(dash - text), text);
    ret->pos = strtoull(dash + 1, &end, 10);
    ret->tag = *end == '-' ? strtoull(end + 1, &end, 16) : 0;
    ret->suffix = end;
    return true;
}

backup_part *cnk_backup_stock_part(const backup_stock *s, const backup_part_name *name) {
    const backup_stored *f = cnk_backup_stock_find(s, name->file);
    for (size_t i = 0; f && i < f->count; i++)
        if (f->parts[i].pos == name->pos && f->parts[i].tag == name->tag) return &f->parts[i];
    return NULL;
}

/* ---- lists ------------------------------------------------------------------------------------------------------------ */

int cnk_backup_list_write(const backup_stock *s, uint32_t list, cnk_writer *out) {
    char line[LINE_BYTES];
    size_t it = 0;
    cnk_write_bytes(out, HEAD, strlen(HEAD));
    for (const backup_stored *f; (f = cnk_map_next(&s->files, &it)) != NULL;)
        for (size_t i = 0; f->list == list && i < f->count; i++) {
            const backup_part *p = &f->parts[i];
            const int n = snprintf(line, sizeof line, "%s %" PRIu64 " %" PRIu64 " %08" PRIx32 " %" PRIx64 "\n", f->name,
                                   p->pos, p->len, p->crc, p->tag);
            cnk_write_bytes(out, line, (size_t)n);
        }
    if (out->error) return out->error;
    const int n = snprintf(line, sizeof line, "end %08" PRIx32 "\n", cnk_crc32c(0, out->data, out->len));
    cnk_write_bytes(out, line, (size_t)n);
    return out->error;
}

/* A restore writes into the directories of the log and of packs alone. */
static bool is_name(const char *name) {
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz0123456789.@";
    if (strncmp(name, "identity@", 9) == 0) return name[strspn(name, allowed)] == '\0';
    if (strncmp(name, "wal/", 4) != 0 && strncmp(name, "packs/", 6) != 0) return false;
    name = strchr(name, '/') + 1;
    return name[0] && name[0] != '.' && name[0] != '@' && name[strspn(name, allowed)] == '\0';
}

/* A space, and at least one digit. NULL: there is none, or `at` is NULL. */
static const char *number(const char *at, int base, uint64_t *ret_number) {
    char *end;
    if (!at || at[0] != ' ' || strspn(at + 1, base == 10 ? "0123456789" : "0123456789abcdef") == 0) return NULL;
    *ret_number = strtoull(at + 1, &end, base);
    return end;
}

static int parse_line(const char *line, bool tagged, uint32_t list, backup_stock *s) {
    char name[BACKUP_NAME_BYTES];
    backup_part part = {0};
    uint64_t crc = 0;
    const size_t len = strcspn(line, " \n");
    if (len >= sizeof name) return CHRONIK_ECORRUPT;
    memcpy(name, line, len);
    name[len] = '\0';
    const char *at = number(number(number(line + len, 10, &part.pos), 10, &part.len), 16, &crc);
    if (tagged) at = number(at, 16, &part.tag);
    part.crc = (uint32_t)crc;
    return at && *at == '\n' && is_name(name) ? cnk_backup_stock_add(s, name, &part, list) : CHRONIK_ECORRUPT;
}

int cnk_backup_list_parse(const char *text, size_t len, uint32_t list, backup_stock *s) {
    char last[END_BYTES + 2];
    const bool tagged = strncmp(text, HEAD, strlen(HEAD)) == 0;
    if (len < strlen(HEAD) + END_BYTES || strlen(text) != len ||
        (!tagged && strncmp(text, HEAD_1, strlen(HEAD_1)) != 0))
        return CHRONIK_ECORRUPT;
    const char *end = text + len - END_BYTES;
    snprintf(last, sizeof last, "\nend %08" PRIx32 "\n", cnk_crc32c(0, text, len - END_BYTES));
    int rc = strcmp(end - 1, last) == 0 ? 0 : CHRONIK_ECORRUPT;
    for (const char *line = text + strlen(HEAD); !rc && line < end; line = strchr(line, '\n') + 1)
        rc = parse_line(line, tagged, list, s);
    return rc;
}

int cnk_backup_list_read(const chronik_store_ops *store, void *self, const char *key, uint32_t list, backup_stock *s,
                         chronik_error *err) {
    uint64_t len = 0;
    int64_t got = store->get(self, key, 0, NULL, 0, err, &len);
    if (got < 0) return (int)got;
    char *text = len < LIST_BYTES_MAX ? cnk_malloc((size_t)len + 1) : NULL;
    if (!text) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: no memory for its %" PRIu64 " bytes", key, len);
    got = store->get(self, key, 0, text, (size_t)len, err, NULL);
    int rc = got < 0 ? (int)got : 0;
    if (!rc) {
        text[got] = '\0';
        rc = cnk_backup_list_parse(text, (size_t)got, list, s);
        if (rc) cnk_error(err, rc, 0, "%s: %s", key, rc == CHRONIK_ECORRUPT ? "the list is damaged" : "out of memory");
    }
    cnk_free(text);
    return rc;
}
